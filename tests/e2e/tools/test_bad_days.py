"""Slow disks and narrow links, beside etcd in the same run. Both have three nodes with default timeouts, and the same client and faults."""
import contextlib
import os
import pathlib
import signal
import statistics
import subprocess
import time

from support.harness import in_parallel, main, wait_for
from external.rivals import NUMBERS, Autonomy, Etcd, commit_once, find_leader

SLOW_SYNCS = ["strace", "-f", "-qq", "-e", "trace=fsync,fdatasync", "-e", "status=none", "-e", "signal=none",
              "-e", "inject=fsync,fdatasync:delay_enter=400ms", "-p"]  # etcd makes its system calls itself, so nothing can be preloaded


def seconds_to_resume(kind):
    with contextlib.ExitStack() as stack:
        system = kind(stack, linked=True)
        commit_once(system)
        for pid in system.pids.values():
            stack.callback(stack.enter_context(subprocess.Popen([*SLOW_SYNCS, str(pid)])).terminate)
            wait_for("strace", lambda pid=pid: "TracerPid:\t0\n" not in pathlib.Path(f"/proc/{pid}/status").read_text())
        for _ in range(3):
            commit_once(system)
        os.kill(system.pids.pop(find_leader(system)), signal.SIGKILL)
        began = time.monotonic()
        commit_once(system)
        return time.monotonic() - began


def changes_a_second(kind):
    with contextlib.ExitStack() as stack:
        system = kind(stack, linked=True)
        commit_once(system)
        for link in system.links:
            link.rate, link.late = 2_500_000, 0.04
        port, began, done = find_leader(system), time.monotonic(), []

        def keep_writing(client):
            while time.monotonic() < began + 10:
                done.append(bool(system.write(port, f"key{client}", f"{next(NUMBERS):08000}")))
        in_parallel(128, keep_writing)
        return sum(done) / (time.monotonic() - began)


def compare(measure, what):
    turns = [(measure(Autonomy), measure(Etcd)) for _ in range(3)]
    ours, theirs = map(statistics.median, zip(*turns))
    print(f"# {what}: {ours:.1f}, etcd {theirs:.1f}; turns: {[(round(a, 1), round(b, 1)) for a, b in turns]}")
    return ours / theirs


def test_changes_resume_sooner_on_slow_disks():
    assert compare(seconds_to_resume, "seconds from the leader's death to the next change, at 400 ms a sync") < 1


def test_narrow_links_carry_as_many_changes():
    assert compare(changes_a_second, "changes of 8 KB a second, at 20 Mbit/s and 80 ms") >= 1


if __name__ == "__main__":
    main(globals())
