"""Reads and writes passed.txt: the commit at which each part of `tools/test --release` last passed."""
import datetime
import subprocess

from tiers import ROOT

RECORD = "tests/suite/passed.txt"
HEAD = "# Written by tools/test --release; commit it. Part, commit, date, minutes, skipped checks.\n"


def git_lines(*arguments: str) -> list[str] | None:
    """None outside a checkout, or if its history lacks a commit."""
    try:
        return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    except (OSError, subprocess.CalledProcessError):
        return None


def read_record() -> dict[str, list[str]]:
    rows = [line.split() for line in (ROOT / RECORD).read_text().splitlines() if line.strip() and not line.startswith("#")]
    return {row[0]: row[1:] for row in rows}


def changed_since(commit: str) -> list[str] | None:
    """The paths of the working tree that differ from this commit; None if git can't tell."""
    changed, new = git_lines("diff", "--name-only", "--no-renames", commit, "--"), git_lines("ls-files", "--others", "--exclude-standard")
    return None if changed is None or new is None else [path for path in changed + new if path != RECORD]


def changed_since_passed(part: str) -> list[str] | None:
    row = read_record().get(part)
    return changed_since(row[0]) if row else None


def changed_since_baseline(part: str) -> list[str] | None:
    """Since its last pass or, if it has none, since the record was created."""
    commits = read_record().get(part) or git_lines("log", "--format=%H", "--diff-filter=A", "--", RECORD)
    return changed_since(commits[0]) if commits else None


def committed_head() -> str | None:
    """The commit that the working tree equals, if there is one."""
    head = git_lines("rev-parse", "--short=12", "HEAD")
    return head[0] if head and changed_since(head[0]) == [] else None


def record_pass(part: str, commit: str, minutes: float, skipped: int) -> None:
    rows = {**read_record(), part: [commit, datetime.date.today().isoformat(), f"{minutes:.1f}", str(skipped)]}
    (ROOT / RECORD).write_text(HEAD + "".join(f"{name:14}{'  '.join(row)}\n" for name, row in sorted(rows.items())))


def describe_age(part: str) -> str:
    row = read_record().get(part)
    if not row:
        return "has never passed"
    commit, date, _, skipped = row
    count = git_lines("rev-list", "--count", f"{commit}..HEAD")
    age = "not in this history" if not count else "this code" if changed_since(commit) == [] else f"{count[0]} commits ago"
    return f"passed on {date} at {commit} ({age})" + (f", with {skipped} skipped" if int(skipped) else "")
