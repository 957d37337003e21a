"""Asks git what has changed, which decides the files to lint and the parts that join the ordinary run."""
import json
import re
import subprocess

from tiers import ROOT


def git_lines(*arguments: str) -> list[str] | None:
    """None outside a checkout, or if its history lacks a commit."""
    if not (ROOT / ".git").exists():  # an unpacked archive may be inside another repository
        return None
    try:
        return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    except (OSError, subprocess.CalledProcessError):
        return None


def find_release_commit() -> str:
    """The commit that the newest release was built from."""
    newest = max((ROOT / "tests/released").glob("*/content.json"), key=lambda path: [int(n) for n in re.findall(r"\d+", path.parent.name)])
    return re.findall(r"\((\w+)\)", json.loads(newest.read_text())["build"])[0]


def changed_since(base: str) -> list[str] | None:
    """The paths of the working tree that differ from this commit, or from the newest release if it is empty. None if git can't tell."""
    changed = git_lines("diff", "--name-only", "--no-renames", "--end-of-options", base or find_release_commit(), "--")
    new = git_lines("ls-files", "--others", "--exclude-standard")
    return None if changed is None or new is None else changed + new


def committed_head() -> str | None:
    """The commit that the working tree equals, if there is one."""
    head = git_lines("rev-parse", "HEAD")
    return head[0] if head and changed_since(head[0]) == [] else None
