"""Reads tiers.txt, which gives every test its tier, and checks it against the tests that exist."""
import fnmatch
import pathlib
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = ROOT / "tests/suite/tiers.txt"
ORDINARY = ("quick", "ordinary")
CORE = ["consensus/*", "fsm/*", "agent/*"]
# Each of these is a part of --release. A change to one of its paths pulls it into the ordinary run.
RELEASE_TIERS = {
    "console": ["node/console/*", "tests/e2e/browser.py", "tests/e2e/console/test_console*"],
    "interop": ["docs/metrics/*", "docs/examples/client.*", "docs/proxy.md", "docs/sso.md", "node/api/openapi*"],
    "recipes": ["docs/recipes.md", "tests/e2e/*recipes.py", "agent/core/drain.c", "agent/confine/*"],
    "long": [],
    "chaos": CORE,
    "failing-calls": CORE,
    "upgrades": CORE,
    "speed": [],
    "packages": ["cmake/debian/*", "cmake/*package*", "cmake/install.cmake", "tools/package", "tests/e2e/package/test_*package.py",
                 "cmake/portable/*", "tools/portable.sh", "base/process/portable.*", "tests/e2e/package/test_tarball.py",
                 "tests/e2e/package/bare_root.sh"],
    "containers": ["tools/Containerfile", "tools/image", "docs/examples/containers/*", "tests/e2e/package/test_containers*"],
    "sites": [],
}
COSTLY_TIERS = ("packages", "containers", "recipes")  # too slow to join every run until the next release
SCHEDULED_TIERS = ("sizes", "machines")
MARKS = {"plain", "alone", "heavy", "optimised"}


class Row(NamedTuple):
    program: str  # such as e2e/flags/test_flags
    function: str  # "": all that have no row of their own
    tier: str
    seconds: int
    marks: frozenset[str]
    variables: tuple[str, ...]  # NAME=VALUE

    @property
    def name(self) -> str:
        return self.program + (f":{self.function}" if self.function else "")


def parse_row(line: str) -> Row:
    words = line.split()
    if len(words) < 3 or not words[2].isdigit():
        raise ValueError(f"a row needs a test, a tier and seconds: {line}")
    program, _, function = words[0].partition(":")
    marks = frozenset(word for word in words[3:] if "=" not in word)
    if words[1] not in (*ORDINARY, *RELEASE_TIERS, *SCHEDULED_TIERS) or marks - MARKS:
        raise ValueError(f"unknown tier or mark: {line}")
    if program.startswith("e2e/") and "*" in program:
        raise ValueError(f"each end-to-end test needs a row of its own: {line}")
    return Row(program, function, words[1], int(words[2]), marks, tuple(word for word in words[3:] if "=" in word))


def read_rows(text: str) -> list[Row]:
    return [parse_row(line) for line in text.splitlines() if line.strip() and not line.startswith("#")]


def assign_tiers(text: str, programs: list[str]) -> list[Row]:
    """The rows with patterns expanded. Raises ValueError if a program has no row, or a row has no program."""
    written = read_rows(text)
    if unused := [row.name for row in written if not fnmatch.filter(programs, row.program)]:
        raise ValueError(f"no such test: {', '.join(unused)}")
    rows = [row for row in written if row.function or row.variables]
    whole = [row for row in written if row not in rows]
    for program in programs:
        found = next((row for row in whole if fnmatch.fnmatch(program, row.program)), None)
        if found is None:
            raise ValueError(f"{program} has no tier; add a row for it")
        rows.append(found._replace(program=program))
    return rows


def function_arguments(row: Row, rows: list[Row]) -> list[str]:
    """The arguments that make an end-to-end program run this row's functions. A row with variables is an additional run."""
    if row.function:
        return [row.function]
    return [f"-{other.function}" for other in rows if other.program == row.program and other.function and not other.variables]


def list_pulled_in(changed: list[str] | None, with_costly: bool) -> list[str]:
    """The tiers that these paths add to the ordinary run. None means that any path may have changed."""
    return [tier for tier, patterns in RELEASE_TIERS.items() if (with_costly or tier not in COSTLY_TIERS)
            and any(changed is None or fnmatch.filter(changed, pattern) for pattern in patterns)]
