"""Chooses the end-to-end jobs of a merge run. A test-second is a second of tiers.txt; about six jobs run at once."""
import collections
import hashlib
import itertools
from collections.abc import Iterable
from typing import NamedTuple

from subjects import EVERY_SUBJECT, subject_of
from tiers import COSTLY_TIERS, Row

BUDGET_S = 2400
ROTATION_S = BUDGET_S // 4  # of the budget, for jobs that the change doesn't select
SANITIZED_SHARE = 0.2  # of the ordinary jobs have security and sanitizers on


class Choice(NamedTuple):
    changed: list[Row]  # new or changed functions, which run even over the budget
    selected: list[Row]
    drawn: list[Row]
    left_out: list[Row]


def count_seconds(rows: Iterable[Row]) -> int:
    return sum(row.seconds for row in rows)


def leave_out(rows: list[Row], unwanted: list[Row]) -> list[Row]:
    names = {row.name for row in unwanted}
    return [row for row in rows if row.name not in names]


def draw_lot(row: Row, seed: object) -> float:
    """From 0 to 1. Each row has its own, so a new test doesn't reorder the others."""
    return int(hashlib.sha256(f"{seed} {row.name}".encode()).hexdigest()[:8], 16) / 2**32


def shuffle_rows(rows: Iterable[Row], seed: object) -> list[Row]:
    return sorted(rows, key=lambda row: draw_lot(row, seed))


def take_at_most(rows: list[Row], seconds: int) -> list[Row]:
    taken = []
    for row in rows:
        if row.seconds <= seconds:
            taken.append(row)
            seconds -= row.seconds
    return taken


def take_at_least(rows: list[Row], seconds: int) -> list[Row]:
    return [row for row, before in zip(rows, itertools.accumulate((row.seconds for row in rows), initial=0)) if before < seconds]


def order_by_turns(rows: list[Row]) -> list[Row]:
    """One job of each subject, then a second of each, and so on."""
    turns: dict[str, itertools.count[int]] = collections.defaultdict(itertools.count)
    return sorted(rows, key=lambda row: next(turns[subject_of(row)]))


def choose_jobs(rows: list[Row], functions: set[str], subjects: set[str], seed: int) -> Choice:
    """`functions` are the changed ones, which have rows of their own. A costly tier runs only if it is among the subjects."""
    changed = [row for row in rows if row.name in functions]
    rest = shuffle_rows(leave_out(rows, changed), seed)
    wanted = [row for row in rest if subjects & {row.program, subject_of(row)}]
    wanted.sort(key=lambda row: (row.program not in subjects, row.seconds))
    others = [row for row in leave_out(rest, wanted) if row.tier not in COSTLY_TIERS]
    drawn = take_at_least(others, ROTATION_S)
    if EVERY_SUBJECT in subjects:
        wanted += order_by_turns(leave_out(others, drawn))
    selected = take_at_most(wanted, BUDGET_S - count_seconds(changed + drawn))
    return Choice(changed, selected, drawn, leave_out(rows, changed + selected + drawn))
