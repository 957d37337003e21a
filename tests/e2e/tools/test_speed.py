"""Reads and changes are as fast as in the last release, and hosts as small: both builds run here in turns, and only their ratio counts."""
import contextlib
import os
import subprocess

from harness import ROOT, main
from released import git, last_release, last_released
from resident import without_huge_pages
from rivals import Autonomy
from watchers import Hosts, resident_kb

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
    for secure in False, True:
        now, old = (measure_waiting_host_kib(program, secure) for program in ("autonomyd", last_released(preset="release")))
        print(f"# {'with' if secure else 'without'} TLS: {now:.1f} KiB for each host; in the last release {old:.1f}")
        assert now < 1.1 * old


main(globals())
