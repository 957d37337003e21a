"""One call for the disk fails, and what was told holds: the most important calls of each kind, and proof that a lie is found.

`tools/failing-calls` plays all of them.
"""
import os
import random
import subprocess
import sys

from support.harness import BIN, ROOT, SEED, main

# What decides something at the next start is played each time; of the others some, as long as there is time.
ALWAYS = ["backup-offline", "force-quorum", "activate-here", "relay-receiver", "agent-activate"]
SOMETIMES = ["changes-single", "changes-follower", "changes-leader", "start-first", "start-next", "stop", "join-log", "join-state",
             "join-source", "backup-create", "backup-restore", "backup-beside", "found", "rejoin", "security-init", "security-join",
             "security-leftover", "security-renewal", "agent-revert", "agent-start", "agent-download", "agent-flags", "keeper",
             "relay-sender", "level", "migration"]


def play(*words: str) -> "subprocess.CompletedProcess[str]":
    run = subprocess.run([sys.executable, str(ROOT / "chaos/calls/main.py"), *words], capture_output=True, text=True, timeout=600, check=False,
                         env={**os.environ, "AUTONOMY_BIN": str(BIN), "PYTHONPATH": str(ROOT / "tests/e2e")})
    print(run.stdout[-6000:])
    return run


def chosen(names: list[str]) -> list[str]:
    return [word for name in names for word in ("--scenario", name)]


def test_what_was_told_holds_when_a_call_fails() -> None:
    drawn = random.Random(SEED).sample(SOMETIMES, 3)
    run = play(*chosen(ALWAYS + drawn), "--plays", "3", "--jobs", "3", "--minutes", "0.8", "--seed", str(SEED), "--verbose")
    assert run.returncode == 0, run.stdout.splitlines()[-1:] + [run.stderr]


def test_joining_node_with_a_failing_disk_leaves_checkpoints_for_others() -> None:
    run = play("--scenario", "join-state", "--call", ":create:state.#/SOURCE.new", "--plays", "1", "--mode", "eio-on")
    assert run.returncode == 0, run


def test_relay_survives_a_disk_that_is_full_for_one_write() -> None:
    run = play("--scenario", "relay-receiver", "--call", ":write:relay/arrived/#.log", "--plays", "2", "--mode", "enospc")
    assert run.returncode == 0, run


def test_agent_keeps_a_refusal_that_its_disk_could_not_take() -> None:
    run = play("--scenario", "agent-revert", "--call", ":write:artifacts/shop/journal", "--plays", "1", "--mode", "enospc-on")
    assert run.returncode == 0, run


def test_keeper_starts_on_a_disk_that_takes_no_write() -> None:
    run = play("--scenario", "keeper", "--call", ":create:artifacts/shop/worker/status.new", "--plays", "1", "--mode", "enospc-on")
    assert run.returncode == 0, run


def test_names_that_a_refusal_leaves_behind_are_found() -> None:
    run = play("--scenario", "found", "--call", ":fsync:.", "--plays", "1", "--mode", "names-stay")
    assert run.returncode == 1 and "HAPPENED" in run.stdout, run


def test_what_is_acknowledged_and_lost_is_found() -> None:
    run = play("--scenario", "backup-create", "--call", "rename:backups/#-#", "--plays", "1", "--mode", "in-vain")
    assert run.returncode == 1 and "LOST" in run.stdout, run


def test_what_proves_nothing_is_no_success() -> None:
    assert play("--scenario", "force-quorum", "--call", "no_such_function").returncode == 3
    for words in (["--scenario", "nonsense"], ["--mode", "nonsense"], ["--plays", "-1"], ["--jobs", "0"]):
        run = play(*words)
        assert run.returncode == 2 and run.stderr, (words, run)


if __name__ == "__main__":
    main(globals())
