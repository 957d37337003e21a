"""Prints a row for each case as it finishes, and the totals."""
import collections
import re

from catalog import kind_of
from fleet import name_of
from shop import Case
from verdict import IDLE_POLL_S, REGRESSED, Result

UNJUDGED = ("BROKEN", "OVERDUE")
HEADLINES = [("bad", "stopped, or named within three checks after completion", ("caught", "held", "undone", "DOWN", "named")),
             ("good", "stopped or held", ("STOPPED", "HELD"))]


def print_row(*cells: object) -> None:
    print("{:23} {:6}{:9}{:6}{:7}{:9}{:13}{}".format(*map(str, cells)).rstrip(), flush=True)


class Report:
    def __init__(self, hosts: int) -> None:
        self.hosts = hosts
        self.results: dict[type[Case], Result] = {}
        print_row("CASE", "KIND", "VERDICT", "EXIT", "HOSTS", "PERIODS", "USERS", "IT SAID")

    def add_result(self, case: type[Case], result: Result) -> None:
        self.results[case] = result
        cells = [""] * 5
        if result.verdict not in UNJUDGED:
            reason = "".join(re.findall(r"^(?!next:).*", result.said, re.M)[-1:]) if result.exit != 0 else ""
            cells = ["-" if result.exit is None else str(result.exit), f"{result.reached}/{self.hosts}",
                     f"{result.ended - result.released:.1f}", "{:.0%} > {:.0%}".format(*result.failed),
                     reason.rpartition("The reason: ")[2][:150]]
        print_row(name_of(case), kind_of(case), result.verdict, *cells)
        for note in result.notes:
            print(f"    {note}", flush=True)

    def print_totals(self) -> None:
        totals: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
        for case, result in self.results.items():
            totals[f"{kind_of(case)} changes"][result.verdict] += 1
            totals["public incidents of these kinds (from danluu/post-mortems, model-labelled)"][result.verdict] += len(case.incidents)
        print()
        for title, counts in sorted(totals.items()):
            if counts.total():
                print(f"{counts.total()} {title}: " + ", ".join(f"{n} {verdict}" for verdict, n in (+counts).most_common()))
        print()
        for kind, words, verdicts in HEADLINES:
            if counts := totals[f"{kind} changes"]:
                unjudged = sum(counts[verdict] for verdict in UNJUDGED)
                print(f"{kind} changes that are {words}: {sum(counts[verdict] for verdict in verdicts)} of {counts.total()}",
                      *[f"({unjudged} not judged)"] * bool(unjudged))
        if totals["bad changes"]["named"]:
            print(f"note: `named` allows {IDLE_POLL_S} s more than three checks, for the agents' idle poll")
        if alarms := sorted(name_of(case) for case, result in self.results.items() if result.has_false_alarm):
            print(f"note: good changes that got the problem {REGRESSED}: {', '.join(alarms)}")

    def exit_code(self) -> int:
        verdicts = {result.verdict for result in self.results.values()}
        return 3 if verdicts.intersection(UNJUDGED) else int(any(verdict.isupper() for verdict in verdicts))
