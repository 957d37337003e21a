"""Decides what became of a change."""
import dataclasses
import re

from shop import Case, Good, Json

CHECKS_PER_PERIOD = 5
IDLE_POLL_S = 30  # an agent without a release in progress reports this seldom
REGRESSED = "release_regressed"
WORKER_CONDITIONS = ("crashing", "unwell", "not_running")  # their detail begins with the artifact
ROLLED_BACK = (8, 9)  # exit codes


@dataclasses.dataclass
class Result:
    verdict: str
    notes: list[str] = dataclasses.field(default_factory=list)
    exit: int | None = None  # None: --limit ran out
    reached: int = 0  # hosts
    released: float = 0  # when the command began, in periods
    ended: float = 0
    said: str = ""
    status: str = ""
    failed: list[float] = dataclasses.field(default_factory=list)  # the share of requests, before the change and since
    has_false_alarm: bool = False


def judge_release(case: Case, code: int | None, new_share: float) -> str:
    is_stopped = code in ROLLED_BACK or new_share == 0
    if isinstance(case, Good):
        return "STOPPED" if is_stopped else "passed" if code == 0 else "HELD"
    if code == 0:
        return "undone" if is_stopped else "MISSED"
    return "caught" if is_stopped else "held" if new_share < 1 else "MISSED"


def naming_limit_s(period: int) -> float:
    return 3 * period / CHECKS_PER_PERIOD + IDLE_POLL_S


def names_change(row: Json, worker: str, plan_ids: set[str]) -> bool:
    """Is this row of /v1/attention a problem that names the change's plan or its worker? A host's name or an older plan isn't enough."""
    if row["rank"] != "harm" and row["condition"] != REGRESSED:
        return False
    if row["condition"] in WORKER_CONDITIONS and row["detail"].startswith(f"{worker} "):
        return True
    text = " ".join(row.get(key, "") for key in ("id", "subject", "text", "detail", "suspects"))
    return any(re.search(rf"(?<![\w-]){re.escape(plan_id)}(?![\w-])", text) for plan_id in plan_ids)


def judge_problems(result: Result, case: Case, period: int, problems: list[tuple[float, Json]]) -> None:
    """Amends the result of a completed release. `problems` has the rows that named it, each with its seconds since completion."""
    harm_s = case.harm_delay * period
    for seconds, row in problems:
        words = " ".join(filter(None, (row["subject"], row["text"] + ".", row["detail"], row.get("suspects"))))
        if isinstance(case, Good) and row["condition"] == REGRESSED:
            result.has_false_alarm = True
            result.notes.append(f"{REGRESSED}, {seconds:.0f} s after completion: {words}")
            return
        if result.verdict == "MISSED" and seconds >= harm_s:
            if seconds - harm_s <= naming_limit_s(period):
                result.verdict = "named"
            result.notes.append(f"{row['condition']} after {seconds - harm_s:.0f} s ({naming_limit_s(period):.0f} s are allowed): {words}")
            return
