"""Reads tiers.txt, which gives every test its tier, and checks it against the tests that exist."""
import fnmatch
import pathlib
from collections.abc import Iterable
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = ROOT / "tests/suite/tiers.txt"
ORDINARY = ("quick", "ordinary")
ROTATING_TIERS = ("console", "interop", "chaos", "failing-calls", "upgrades")
COSTLY_TIERS = ("recipes", "packages", "containers")  # join a merge run only for a change to them since a named base
MERGE_TIERS = (*ORDINARY, *ROTATING_TIERS)
RELEASE_TIERS = (*ROTATING_TIERS, *COSTLY_TIERS, "long", "speed", "sites", "debian13")  # each is a part of --release
SCHEDULED_TIERS = ("sweeps", "benchmarks", "sizes", "machines")
SPLIT_S = 150  # a longer program of MERGE_TIERS runs as one job for each function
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
        raise ValueError(f"tests/suite/tiers.txt names no such test: {', '.join(unused)}")
    rows = [row for row in written if row.function or row.variables]
    whole = [row for row in written if row not in rows]
    for program in programs:
        found = next((row for row in whole if fnmatch.fnmatch(program, row.program)), None)
        if found is None:
            raise ValueError(f"{program} has no tier; add a row for it to tests/suite/tiers.txt")
        rows.append(found._replace(program=program))
    return rows


def function_arguments(row: Row, rows: list[Row]) -> list[str]:
    """The arguments that make an end-to-end program run this row's functions. A row with variables is an additional run."""
    if row.function:
        return [row.function]
    return [f"-{other.function}" for other in rows if other.program == row.program and other.function and not other.variables]


def list_own_functions(row: Row, rows: list[Row], functions: Iterable[str]) -> list[str]:
    """Those of its program's functions that this row runs."""
    return [row.function] if row.function else [name for name in functions if f"-{name}" not in function_arguments(row, rows)]


def split_row(row: Row, functions: list[str], apart: list[str]) -> list[Row]:
    """Gives some of a row's functions rows of their own, each with an equal share of the seconds."""
    share = max(1, round(row.seconds / max(1, len(functions))))
    own = [row._replace(function=name, seconds=share) for name in apart]
    return own if own and len(own) == len(functions) else [*own, row._replace(seconds=max(1, row.seconds - share * len(own)))]
