"""Reads and changes are as fast as in the last release, and hosts as small: both builds run here in turns, and only their ratio counts."""
import concurrent.futures
import contextlib
import os
import statistics
import subprocess
import time

from support.harness import ROOT, Cluster, Node, main, wait_for
from support.released import git, last_release, last_released
from support.resident import without_huge_pages
from external.rivals import Autonomy
from support.watchers import Hosts, resident_kb

HOSTS = 2700
AT_LEAST = "0.85"  # of the release's operations a second, in one of three rounds


def test_reads_and_changes_are_as_fast_as_in_the_last_release() -> None:
    commit = last_release()
    run = subprocess.run(
        [str(ROOT / "tools/bench"), "against", commit, "--at-least", AT_LEAST, "--duration", "2s"],
        env=dict(os.environ, AUTONOMY_BENCH_PRESET="release"), capture_output=True, text=True, timeout=1400,
        check=False)
    print(run.stdout)
    assert run.returncode == 0, run.stderr[-2000:]
    assert "| read | 64 |" in run.stdout and "| flag-set | 64 |" in run.stdout, run.stdout
    assert "build/against" not in git("worktree", "list").stdout, "the release's tree is gone again"


def build_both_nodes() -> tuple[object, object]:
    """This tree's node and the last release's, built alike. The suite's own build may have sanitizers, which multiply time and memory."""
    subprocess.run(["bash", "-ec", ". tools/lib.sh; build release autonomyd"], cwd=ROOT, check=True)
    return ROOT / "build/release/bin/autonomyd", last_released(preset="release")


def measure_waiting_host_kib(program: object, secure: bool) -> float:
    with without_huge_pages(), contextlib.ExitStack() as stack:
        system = Autonomy(stack, program=program, secure=secure)
        Hosts.enrol(system, HOSTS)  # their records aren't memory of a connection
        before_kb = resident_kb(system)
        hosts = Hosts(stack, system, HOSTS)
        hosts.time_change_ms("stop")
        hosts.prepare("last")
        return float(resident_kb(system) - before_kb) / HOSTS


def test_a_waiting_host_takes_at_most_a_tenth_more_memory_than_in_the_last_release() -> None:
    programs = build_both_nodes()
    for secure in False, True:
        now, old = (measure_waiting_host_kib(program, secure) for program in programs)
        print(f"# {'with' if secure else 'without'} TLS: {now:.1f} KiB for each host; in the last release {old:.1f}")
        assert now < 1.1 * old


def start_large_fleet(stack: contextlib.ExitStack, program: object) -> Node:
    """Returns a follower. Each host has three workers, and never falls silent."""
    cluster = Cluster(3, "fleet: {stale_after: 24h}\n", secure=False)
    for node in cluster.nodes:
        node.program = program
    leader = stack.enter_context(cluster).wait_leader()
    sample = {"process": "1", "seq": 9, "probe_ok": True, "counts": True, "requests": 100}
    report = {"artifacts": [{"name": name, "version": "1", "sample": sample} for name in ("web", "mail", "jobs")]}
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda i: cluster.nodes[i % 3].ask("POST", f"/v1/hosts/h{i}/sync", report), range(10000)))
    wait_for("all hosts", lambda: leader.ask("GET", "/v1/attention").json()["hosts"]["total"] == 10000)
    return next(node for node in cluster.nodes if node is not leader)


def time_status_ms(node: Node, change: int | None) -> float:
    if change is not None:
        assert node.ask("PUT", f"/v1/flags/f{change}/definition", {"type": "bool", "default": True, "safe": False}).status < 300
    began = time.perf_counter()
    assert node.ask("GET", "/v1/attention").status == 200
    return 1000 * (time.perf_counter() - began)


def test_status_of_a_large_fleet_is_as_fast_as_in_the_last_release() -> None:
    with contextlib.ExitStack() as stack:
        nodes = [start_large_fleet(stack, program) for program in build_both_nodes()]
        for changes in True, False:
            rounds = [[time_status_ms(node, i if changes else None) for node in nodes] for i in range(200)]
            now, old = map(statistics.median, zip(*rounds))
            print(f"# status {'after a change' if changes else 'again'}: {now:.2f} ms; in the last release {old:.2f}")
            assert now * float(AT_LEAST) < old


main(globals())
