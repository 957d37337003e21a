"""Reads and changes are as fast as in the last release: both builds run here in turns, and only their ratio counts."""
import os
import subprocess

from harness import ROOT, main
from released import git, last_release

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


main(globals())
