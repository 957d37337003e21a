"""A bad release rolls itself back in front of everybody: tools/demo, with its leader killed and a host cut off."""
import pathlib
import subprocess
import tempfile

from support.harness import ROOT, main
from support.network import free_base_port


def demo(*words: str) -> str:
    with tempfile.TemporaryDirectory(prefix="autonomy-demo-") as folder:
        where = ["--dir", str(pathlib.Path(folder) / "run")]
        try:
            done = subprocess.run([ROOT / "tools/demo", "--debug", "--agents", "6", *where, "--base-port", str(free_base_port()), *words],
                                  capture_output=True, text=True, check=False)
        except BaseException:  # at the program's deadline, the demo is killed before it can stop its cluster
            subprocess.run([ROOT / "tools/down", *where], check=False)
            raise
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


def test_rollback_happens_by_itself_though_the_leader_dies() -> None:
    shown = demo("rollback", "--kill-leader")
    for words in ("the leader, is killed", "the plan is rolled_back: High error rate", "kill switch came on: DISABLE_NEW",
                  "1.0 is back on 6 hosts", "monitor.decision", "rollout.node.reverted"):
        assert words in shown, (words, shown)


def test_rollback_reaches_a_host_that_was_cut_off() -> None:
    shown = demo("rollback", "--unplug")
    assert "1.0 is back on 5 hosts" in shown and "1.0 is back on all 6" in shown, shown


def test_no_request_fails_with_two_workers():
    assert "* 0 of " in demo("two-workers")


def test_outages_stop_at_one_host():
    assert "exit code 9" in demo("crowdstrike")
    assert "last three releases" in demo("cloudflare")


def test_fleet_serves_again_after_a_database_outage():
    shown = demo("database-outage")
    for words in "the database goes down", "exit code 11", "no host serves", "all 6 hosts serve again":
        assert words in shown, (words, shown)
    assert "No problems" not in shown, shown


def test_outages_by_flags():
    assert "exit code 9" in demo("crowdstrike", "--flag")
    assert "next: autonomy flags undo policy" in demo("google")
    assert "too old: a1." in demo("knight")


if __name__ == "__main__":
    main(globals())
