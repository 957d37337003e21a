"""Plays one scenario: lists the calls of a run without faults, draws those that fail, and has each of them fail once."""
import argparse
import dataclasses
import pathlib
import random
import sys
import time
from collections.abc import Iterator

from catalog import SCENARIOS
from fault import Call

NAMING = ("rename", "link", "symlink", "mkdir", "create")
SAY_EVERY_S = 15


@dataclasses.dataclass
class Play:
    """One failed call, and what came of it."""
    scenario: str
    call: str
    mode: str
    way: str
    failed: int  # calls: 0 when this run had no such call
    outcome: str
    violations: list[str]
    seconds: float

    def __str__(self) -> str:
        verdict = "VIOLATION" if self.violations else "held" if self.failed else "not met"
        lines = [f"{verdict}: {self.scenario}: {f'{self.call} {self.mode}' if self.call else 'without a failed call'}: {self.outcome}"]
        if self.violations:
            same = f" --call '{self.call}' --mode {self.mode}" if self.call else ""
            lines += [*(f"    {sentence}" for sentence in self.violations), f"    the way: {self.way}",
                      f"    again: tools/failing-calls --scenario {self.scenario}{same}"]
        return "\n".join(lines)


def rank(calls: list[Call]) -> dict[Call, int]:
    """The sync of a folder with a new name comes first: when that fails, the name is there all the same, and the next start finds it. Then come
    the names themselves and other syncs, then all else; and last the stores' own files, which RocksDB looks after."""
    ranks, changed = {}, set[str]()  # folders
    for call in calls:
        own = "kv_" not in call.way and call.function != "library"
        ranks[call] = (0 if call.call == "fsync" and call.path in changed else 1 if call.call in (*NAMING, "fsync") else 2) + (0 if own else 10)
        if call.call in NAMING:
            changed.add(call.path.rpartition("/")[0] or ".")
    return ranks


def draw(calls: list[Call], modes: tuple[str, ...], ranked: bool, rng: random.Random) -> list[tuple[Call, str]]:
    """Of each name the first call, the last one and one more, in every mode that it takes.

    @param ranked  the most important ones come first"""
    ranks, names = rank(calls), dict[str, list[Call]]()
    for call in calls:
        names.setdefault(call.kind, []).append(call)
    chosen = [call for same in names.values() for call in dict.fromkeys((same[0], same[-1], rng.choice(same)))]
    rng.shuffle(chosen)
    plays = [(ranks[call] + 2 * turn, call, mode) for call in chosen for turn, mode in enumerate(m for m in modes if call.takes(m))]
    if ranked:
        plays.sort(key=lambda play: play[0])
    return [(call, mode) for _, call, mode in plays]


class Session:
    def __init__(self, name: str, arguments: argparse.Namespace, folder: pathlib.Path) -> None:
        self.name, self.arguments = name, arguments
        self.scenario = SCENARIOS[name](folder)

    def play(self, call: Call | None, mode: str = "eio") -> Play:
        """@param call  None: all calls are made, and listed"""
        scenario, began = self.scenario, time.monotonic()
        scenario.fault.choose(call, mode)
        scenario.outcome, scenario.wrong = "", []
        scenario.play()
        met = scenario.fault.calls()
        return Play(self.name, call.name if call else "", mode, met[0].way if met else "", scenario.fault.hits if call else 0,
                    scenario.outcome, scenario.wrong, round(time.monotonic() - began, 1))

    def draw(self) -> list[tuple[Call, str]]:
        wanted, scenario = self.arguments.call, self.scenario
        modes = (self.arguments.mode,) if self.arguments.mode else scenario.modes
        calls = scenario.fault.calls()
        if wanted.count(":") == 2 and all(wanted.split(":")):
            calls = [Call.parse(wanted)]
        elif wanted:
            calls = [call for call in calls if wanted in call.name]
        elif not scenario.reads:
            calls = [call for call in calls if call.call != "read"]
        return draw(calls, modes, self.arguments.plays > 0, random.Random(f"{self.arguments.seed} {self.name}"))

    def run(self) -> Iterator[Play]:
        """Until a violation, with --keep. What another thread called in the run without faults may not come again: such a play counts for
        nothing, and the next call takes its place."""
        said, wrong, met, missed = time.monotonic(), 0, 0, set[Call]()
        if time.monotonic() > self.arguments.deadline:
            return
        try:
            self.scenario.prepare()
            clean = self.play(None)
            if clean.violations:
                yield clean
            plays = self.draw()
            most = min(self.arguments.plays or len(plays), len(plays))
            for call, mode in plays:
                if met == most or time.monotonic() > self.arguments.deadline:
                    return
                if self.arguments.plays and call in missed:
                    continue
                if time.monotonic() > said + SAY_EVERY_S:
                    said = time.monotonic()
                    print(f"{self.name}: {met} of {most} calls, {wrong} with a violation", file=sys.stderr, flush=True)
                play = self.play(call, mode)
                wrong += bool(play.violations)
                met += bool(play.failed)
                if not play.failed:
                    missed.add(call)
                yield play
                if play.violations and self.arguments.keep:
                    return
        finally:
            self.scenario.close()
