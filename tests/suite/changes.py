"""Asks git what has changed since the base. That decides the seed, the files to lint and the tests of a merge run."""
import ast
import functools
import json
import os
import random
import re
import subprocess
import zlib

from tiers import ROOT

HOUR_S, DAY_S = 3600, 86400
RECENT_S_MIN = 6 * HOUR_S  # the last day's commits include at least these, also just after midnight


def git_lines(*arguments: str) -> list[str] | None:
    """None outside a checkout, or if its history lacks a commit."""
    if not (ROOT / ".git").exists():  # an unpacked archive may be inside another repository
        return None
    try:
        command = ["git", "-c", "core.quotePath=false", *arguments]
        return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, errors="surrogateescape", check=True).stdout.splitlines()
    except (OSError, subprocess.CalledProcessError):
        return None


def git_line(*arguments: str) -> str:
    return "".join(git_lines(*arguments) or [])


def find_commit(name: str) -> str:
    """Its full hash, or "" if the history lacks it."""
    return git_line("rev-parse", "--verify", "--end-of-options", f"{name}^{{commit}}")


def find_release_commit() -> str:
    """The commit that the newest release was built from."""
    newest = max((ROOT / "tests/released").glob("*/content.json"), key=lambda path: [int(n) for n in re.findall(r"\d+", path.parent.name)])
    return find_commit(re.findall(r"\((\w+)\)", json.loads(newest.read_text())["build"])[0])


def find_commit_before_last_day() -> str:
    """The day is HEAD's and begins at midnight, so the answer doesn't move with the clock, and seldom with a fix.
    Commits up to a release have passed the gate, and don't count."""
    if not (committed_s := git_line("log", "-1", "--format=%ct")):
        return ""
    midnight_s = (int(committed_s) - RECENT_S_MIN) // DAY_S * DAY_S
    before, release = git_line("rev-list", "-1", "--first-parent", f"--min-age={midnight_s}", "HEAD"), find_release_commit()
    is_recent = release in (git_lines("rev-list", f"{before}..HEAD" if before else "HEAD") or [])
    return release if is_recent else before


def find_base() -> tuple[str, str]:
    """The commit that changes count from, and how it was chosen. The commit is "" if git can't tell; then a merge run leaves nothing out."""
    if named := os.environ.get("AUTONOMY_TEST_BASE"):
        return (commit := find_commit(named)), "AUTONOMY_TEST_BASE" if commit else f"git doesn't have AUTONOMY_TEST_BASE={named}"
    if (fork := git_line("merge-base", "HEAD", "origin/main")) not in ("", find_commit("HEAD")):
        return fork, "the merge base with origin/main"
    if before := find_commit_before_last_day():
        return before, "the last release" if before == find_release_commit() else "before the last day's commits"
    return "", "git has too little history here"


def choose_seed(base: str) -> int:
    """The seed follows from the base, so a fix redraws nothing, and CI runs what the developer ran."""
    commit = base or find_commit("HEAD")
    return int(os.environ.get("AUTONOMY_SEED") or (zlib.crc32(commit.encode()) >> 4 if commit else random.randrange(1 << 28)))


def list_files() -> list[str]:
    """What git tracks or would add. Empty outside a checkout."""
    return [path for path in git_lines("ls-files", "--cached", "--others", "--exclude-standard") or [] if (ROOT / path).exists()]


def changed_since(base: str) -> list[str] | None:
    """The paths of the working tree that differ from this commit. None if git can't tell."""
    changed = git_lines("diff", "--name-only", "--no-renames", "--end-of-options", base, "--") if base else None
    new = git_lines("ls-files", "--others", "--exclude-standard")
    return None if changed is None or new is None else changed + new


@functools.cache
def parse_functions(path: str, text: str) -> dict[str, str]:
    """The test functions of an end-to-end program, each with its code without layout and comments."""
    return {node.name: ast.dump(node) for node in ast.parse(text, path).body
            if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")}


def list_functions(program: str) -> dict[str, str]:
    return parse_functions(path := f"tests/{program}.py", (ROOT / path).read_text())


def list_changed_functions(base: str) -> set[str]:
    """The end-to-end functions that are new or differ, as PROGRAM:FUNCTION."""
    found = set()
    for path in changed_since(base) or []:
        if (program := re.fullmatch(r"tests/(e2e/(?:.*/)?test_\w+)\.py", path)) and (ROOT / path).exists():
            old = parse_functions(path, "\n".join(git_lines("show", f"{base}:{path}") or []))
            found |= {f"{program[1]}:{name}" for name, code in list_functions(program[1]).items() if old.get(name) != code}
    return found


def committed_head() -> str | None:
    """The commit that the working tree equals, if there is one."""
    head = find_commit("HEAD")
    return head if changed_since(head) == [] else None
