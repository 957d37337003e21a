"""The speeds that users feel, each beside a reference in the same run. `tools/bench race NAME` runs test_NAME."""
import contextlib
import json
import os
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from support.edge import Archive, Host, add_file, text_of
from support.harness import BIN, cli, cli_env, main, wait_for
from support.released import last_released
from external.rivals import NUMBERS, Autonomy, Etcd, commit_once, find_leader
from rollout.test_downloads import MIB, download, downloading_fleet, upload
from tools.two_connections import Agents
from support.watchers import FlagChanges, Hosts, Streams, Watches, activate_switch, ask, define_switch, resident_kb

TURNS = int(os.environ.get("RACE_TURNS", "5"))
WATCHERS = int(os.environ.get("RACE_WATCHERS", "10000"))
ARCHIVE_MIB = int(os.environ.get("RACE_ARCHIVE_MIB", "200"))  # the nodes' rate is in proportion; 200 gives their default
TURN_MB = int(os.environ.get("RACE_TURN_MB", "500"))
FROZEN = os.environ.get("RACE_FROZEN", "follower,leader").split(",")
PROMISED_MS = 2000  # from a kill switch's acknowledgement to the last host
PATIENT_MS = 2000  # an election timeout that outlasts thousands of handshakes on shared cores
ROOMY = "  connections: 18000\n  connections_per_address: 0\n"


def take_turns(unit, **sides):
    """Prints and returns the median of each side."""
    turns = [[measure() for measure in sides.values()] for _ in range(TURNS)]
    for name, values in zip(sides, zip(*turns)):
        print(f"# {name.replace('_', ' ')}: {statistics.median(values):.1f} {unit}; turns: {[round(value, 1) for value in values]}")
    return [statistics.median(values) for values in zip(*turns)]


def test_switch():
    """Until the last of 20 agents has the safe value in its file."""
    def wait_for_files(text):
        deadline = time.monotonic() + 60
        for host in hosts:
            while text not in text_of(host.state / "flags.json"):
                assert time.monotonic() < deadline, f"a host never got {text}"
                time.sleep(0.001)

    def time_switch_ms(rest_s):
        name = f"stop{next(NUMBERS):03}"
        define_switch(leader, name)
        wait_for_files(name)
        time.sleep(rest_s)
        began = time.monotonic()
        activate_switch(leader, name)
        wait_for_files(f'"killSwitch":"{name}"')
        return (time.monotonic() - began) * 1000

    with contextlib.ExitStack() as stack:
        system = Autonomy(stack)
        leader = system.cluster.wait_leader()
        hosts = [stack.enter_context(Host([system.cluster.nodes[i % 3].url], name=f"web-{i}")) for i in range(20)]
        calm, busy = take_turns("ms", calm=lambda: time_switch_ms(1.5), just_after_a_flag_change=lambda: time_switch_ms(0))
        assert busy < 3 * calm


def time_watchers_ms(label, start, kind):
    """The sides don't take turns, because one process may not have enough files for all of them."""
    with contextlib.ExitStack() as stack:
        system = start(stack)
        if kind is Watches:
            commit_once(system)
        if kind is Hosts:  # their records aren't memory of a connection
            Hosts.enrol(system, WATCHERS)
        before_kb = resident_kb(system)
        watchers = kind(stack, system, WATCHERS)
        took_ms, = take_turns("ms", **{label: lambda: watchers.time_change_ms(f"stop{next(NUMBERS):03}")})
        watchers.prepare("last")
        print(f"# {label}: {(resident_kb(system) - before_kb) / WATCHERS:.1f} KiB for each of {WATCHERS}")
        return took_ms


def test_watchers():
    theirs = time_watchers_ms("etcd's watches", Etcd, Watches)
    for kind, ratio_max in (Hosts, 2), (Streams, 1):
        label = kind.__name__.lower()
        assert time_watchers_ms(label, lambda stack: Autonomy(stack, api=ROOMY), kind) < ratio_max * theirs
        time_watchers_ms(f"{label} with TLS", lambda stack: Autonomy(stack, api=ROOMY, secure=True), kind)


def test_push():
    """Hosts with both connections of an agent, beside etcd's watches; neither has TLS. Real clients have cores of their own, so
    each side is timed again with its servers at a lower priority than the clients."""
    def time_both_ms(label, watchers):
        for priority in 0, 10:
            for thread in (name for pid in watchers.system.pids.values() for name in os.listdir(f"/proc/{pid}/task")):
                with contextlib.suppress(ProcessLookupError):
                    os.setpriority(os.PRIO_PROCESS, int(thread), os.getpriority(os.PRIO_PROCESS, int(thread)) + priority)
            yield from take_turns("ms", **{f"{label}, servers at nice {priority}": lambda: watchers.time_change_ms(f"stop{next(NUMBERS):03}")})

    with contextlib.ExitStack() as stack:
        commit_once(etcd := Etcd(stack))
        theirs = list(time_both_ms("etcd's watches", Watches(stack, etcd, WATCHERS)))
    with contextlib.ExitStack() as stack:
        ours = list(time_both_ms("hosts", Agents(stack, Autonomy(stack, api=ROOMY, election_ms=PATIENT_MS), WATCHERS)))
    print(f"# ratios: {ours[0] / theirs[0]:.2f}; with the clients first: {ours[1] / theirs[1]:.2f}")
    assert ours[0] < 2 * theirs[0]


def test_frozen():
    """The same hosts with TLS and a token. The node stays frozen until all of them have the switch."""
    def time_ms(role):
        leader = system.cluster.wait_leader()
        frozen = {"no node": None, "follower": system.cluster.nodes[leader.number % 3], "leader": leader}[role]
        sent_ms, acknowledged_ms = agents.time_switch_ms(f"stop{next(NUMBERS):03}", frozen)
        print(f"# {role} frozen, {WATCHERS} hosts: {sent_ms:.0f} ms from the request, {acknowledged_ms:.0f} ms from its acknowledgement")
        return acknowledged_ms

    times_ms = []
    for faulty in FROZEN:
        with contextlib.ExitStack() as stack:
            system = Autonomy(stack, api=ROOMY, secure=True)
            agents = Agents(stack, system, WATCHERS)
            times_ms += [time_ms("no node"), time_ms(faulty)]
    assert max(times_ms) < PROMISED_MS, "promise 4 is broken"


def test_environments():
    """The nodes' CPU time for a change that reaches all hosts, in one environment and in three with different flags."""
    def measure_cpu_s(kind, count):
        with contextlib.ExitStack() as stack:
            system = Autonomy(stack, api=ROOMY, election_ms=PATIENT_MS)
            system.environments, node = count, system.cluster.nodes[0]
            ask(node, "PUT", "/v1/flags/own/definition", {"type": "integer", "default": 0, "safe": 0, "reason": "a race"})
            if count > 1:
                ask(node, "PUT", "/v1/cluster", {"environments": "env=" + ",".join(f"e{i}" for i in range(count)), "reason": "a race"})
            for i in range(1, count):
                ask(node, "PUT", "/v1/flags/own", {"value": i, "scope": {"env": f"e{i}"}, "reason": "a race"})
            hosts = kind(stack, system, WATCHERS)
            times_ms, used_s = zip(*((hosts.time_change_ms(f"stop{next(NUMBERS):03}"), hosts.cpu_s) for _ in range(TURNS)))
            print(f"# {kind.__name__} in {count}: {statistics.median(used_s):.2f} s of CPU time; the slowest took {max(times_ms):.0f} ms")
            return statistics.median(used_s)

    for kind in FlagChanges, Agents:
        ratio = measure_cpu_s(kind, 3) / measure_cpu_s(kind, 1)
        print(f"# ratio: {ratio:.2f}")
        assert ratio < 1.2


def test_archive():
    """Twelve agents download one archive just after its upload."""
    def measure_rate(label, listed, programs=(BIN / "autonomyd", BIN / "edged")):
        with downloading_fleet(12, listed, ARCHIVE_MIB * MIB // 8, programs) as (cluster, hosts):
            archive = upload(cluster, ARCHIVE_MIB)
            total_mib, began = len(hosts) * ARCHIVE_MIB, time.monotonic()
            shares = download(cluster.nodes, hosts, archive)
            rate = total_mib / (time.monotonic() - began)
            print(f"# {label}: {rate:.1f} MiB/s; MiB from each node: {[round(share * total_mib) for share in shares]}")
            return rate

    old = measure_rate("released, agents list three nodes", 3, [last_released(name, preset="release") for name in ("autonomyd", "edged")])
    assert measure_rate("agents list three nodes", 3) > 0.7 * old
    assert measure_rate("agents list one node", 1) > 0.7 * old


def test_turn():
    """A service goes to a canary, and then to two hosts, one after the other. The canary's watch ends once both have fetched
    the version, and at the latest after its default five minutes."""
    def count_serving(version):
        return sum(host.about("web").get("version") == version and host.about("web")["well"] for host in hosts)

    def publish(version, megabytes, stages):
        def fill(tar):
            add_file(tar, "serve", b"#!/bin/sh\nexec sleep 3600\n", 0o755)
            add_file(tar, "content", os.urandom(10**6) * megabytes)
        archive = Archive(cluster.folder, {"name": "web", "version": version, "worker": {"command": ["serve"]}}, fill, "w")
        cli(cli_env(cluster), "artifact", "upload", str(archive.path), timeout_s=180)
        sha256 = archive.sha256
        artifact = {"name": "web", "version": version, "url": f"cluster://{sha256}", "sha256": sha256}
        ask(node, "POST", "/v1/rollouts", {"plan_id": f"web-{version}", "artifact": artifact, "stages": stages, "publish": True})
        return sha256

    def wait_activated(version, count):
        wait_for("the hosts' turns", lambda: count_serving(version) == count, 300)

    def time_turn_s(version, megabytes):
        canary = {"stage_id": "canary", "target": {"nodes": ["web-0"]}, "gates": [{"kind": "manual"}], "healthy_seconds": 1}
        sha256 = publish(version, megabytes, [canary, {"stage_id": "rest", "max_parallel": 1, "healthy_seconds": 1}])
        wait_activated(version, 1)
        began = time.monotonic()
        wait_for("the downloads", lambda: all((host.artifact("web") / f"versions/{sha256}.ahead").exists() for host in hosts[1:]), 300)
        fetched = time.monotonic()
        ask(node, "POST", f"/v1/rollouts/web-{version}/stages/canary/gates/approve", {"reason": "a race"})
        wait_activated(version, 3)
        turn_s = (time.monotonic() - fetched) / 2
        print(f"# {megabytes} MB: {turn_s:.1f} s for a turn; the hosts had it {fetched - began:.0f} s after the canary served")
        return turn_s

    with downloading_fleet(3, 3, 25 * MIB, limits={"crash_seconds": 1}) as (cluster, hosts):
        node = cluster.nodes[0]
        publish("1", 0, [{"stage_id": "all", "healthy_seconds": 1}])
        wait_activated("1", 3)
        empty_s = time_turn_s("2", 0)
        assert time_turn_s("3", TURN_MB) < empty_s + 2


def changes_a_second(system, at_leader):
    for link in system.links:
        link.late = 0
    leader = find_leader(system)
    port = leader if at_leader else next(port for port in system.pids if port != leader)
    with subprocess.Popen([BIN / "autonomy_bench", "--url", f"http://127.0.0.1:{port}", "--workload", system.workload, "--connections", "256",
                           "--warmup", "1500ms", "--duration", "3s", "--output", "json"], stdout=subprocess.PIPE) as load:
        time.sleep(0.7)  # it first makes its flags one by one, which only takes longer with the delay
        for link in system.links:
            link.late = 0.04
        return json.load(load.stdout)["ops_per_s"]


def test_follower():
    """256 clients, with 80 ms between the nodes. Through a follower a change takes two round trips instead of one."""
    with contextlib.ExitStack() as stack:
        ours, theirs = Autonomy(stack, linked=True), Etcd(stack, linked=True)
        leader, follower, _ = take_turns("changes a second", at_the_leader=lambda: changes_a_second(ours, True),
                                         through_a_follower=lambda: changes_a_second(ours, False),
                                         through_a_follower_of_etcd=lambda: changes_a_second(theirs, False))
        assert follower > 0.45 * leader


def handover_gap_ms(system):
    """The longest time without an acknowledged change, for a client of the leader that hands over."""
    commit_once(system)
    leader = find_leader(system)
    time.sleep(1)  # each side starts from rest
    with ThreadPoolExecutor() as pool:
        times = [time.monotonic()]
        handover = pool.submit(system.hand_over, leader, next(port for port in system.pids if port != leader))
        while len(times) < 20 or not handover.done():
            assert time.monotonic() < times[-1] + 60, "changes never resumed"
            if system.write(leader, "key", str(next(NUMBERS))):
                times.append(time.monotonic())
        assert handover.result() is not None
    wait_for("another leader", lambda: find_leader(system) != leader)
    return max(later - earlier for earlier, later in zip(times, times[1:])) * 1000


def test_handover():
    with contextlib.ExitStack() as stack:
        now, old, theirs = Autonomy(stack), Autonomy(stack, program=last_released(preset="release")), Etcd(stack)
        gap, old_gap, _ = take_turns("ms", **{"this build": lambda: handover_gap_ms(now), "released": lambda: handover_gap_ms(old),
                                              "etcd": lambda: handover_gap_ms(theirs)})
        assert gap < 3 * old_gap


if __name__ == "__main__":
    main(globals())
