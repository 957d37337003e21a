#!/usr/bin/env python3
"""tools/failing-calls, after it has built: arguments, scenarios side by side, the report, exit codes. See chaos/README.md."""
import argparse
import dataclasses
import functools
import json
import multiprocessing
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback

from catalog import SCENARIOS
from fault import MODES
from support.network import can_isolate, isolate
from session import Session

Result = tuple[str, list[dict[str, object]], str]  # a scenario, its plays, and why it proves nothing


def arguments_of(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/failing-calls", add_help=False)
    parser.add_argument("--scenario", action="append", default=[])
    parser.add_argument("--call", default="")
    parser.add_argument("--mode", choices=MODES)
    parser.add_argument("--plays", type=int, default=0)
    parser.add_argument("--minutes", type=float, default=24 * 60)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1, 10**6))
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--report", type=pathlib.Path)
    parser.add_argument("--keep", type=pathlib.Path)
    parser.add_argument("--verbose", action="store_true")
    parser.add_argument("--list", action="store_true")
    arguments = parser.parse_args(words)
    for name, low, high in (("plays", 0, 10**6), ("minutes", 0.01, 24 * 60), ("jobs", 1, 64)):
        if not low <= getattr(arguments, name) <= high:
            parser.error(f"--{name}: within {low} .. {high}")
    if arguments.keep and arguments.keep.exists() and any(arguments.keep.iterdir()):
        parser.error(f"--keep: {arguments.keep} is not empty")
    arguments.deadline = time.monotonic() + arguments.minutes * 60
    for name in arguments.scenario:
        if name not in SCENARIOS:
            parser.error(f"there is no scenario {name}; there are: {', '.join(SCENARIOS)}")
    arguments.scenario = arguments.scenario or list(SCENARIOS)
    return arguments


def play_scenario(arguments: argparse.Namespace, name: str) -> Result:
    """In a process of its own, which ends what it has started."""
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    folder = arguments.keep / name if arguments.keep else pathlib.Path(tempfile.mkdtemp(prefix=f"failing-calls-{name}-"))
    plays, why = [], ""
    try:
        for play in Session(name, arguments, folder).run():
            plays.append(play)
            if play.violations or arguments.verbose:
                print(play, flush=True)
        if not any(play.failed for play in plays) and time.monotonic() < arguments.deadline:
            why = "no call failed"
    except Exception:  # pylint: disable=broad-except  # the harness itself: what it didn't look at proves nothing
        why = traceback.format_exc()
    finally:
        if not arguments.keep:
            shutil.rmtree(folder, ignore_errors=True)
    failed, wrong = sum(play.failed > 0 for play in plays), sum(bool(play.violations) for play in plays)
    print(f"{name}: {failed} failed calls, {wrong} with a violation{'; NOT PROVEN: ' + why if why else ''}", flush=True)
    return name, [dataclasses.asdict(play) for play in plays], why


def main() -> int:
    arguments = arguments_of(sys.argv[1:])
    if arguments.list:
        print("\n".join(f"{name:<18} {scenario.about}" for name, scenario in SCENARIOS.items()))
        return 0
    try:
        with multiprocessing.Pool(arguments.jobs if can_isolate() else 1, maxtasksperchild=1) as pool:  # scenarios use the same ports
            results: list[Result] = list(pool.imap_unordered(functools.partial(play_scenario, arguments), arguments.scenario))
    except KeyboardInterrupt:
        return 130
    plays = [play for _, some, _ in results for play in some]
    failed, wrong = sum(bool(play["failed"]) for play in plays), sum(bool(play["violations"]) for play in plays)
    broken = [name for name, _, why in results if why]
    if arguments.report:
        report = {"seed": arguments.seed, "failed_calls": failed, "violations": wrong, "not_proven": broken, "plays": plays}
        arguments.report.write_text(json.dumps(report, indent=1) + "\n")
    verdict = f"{wrong} violations" if wrong else "no violation"
    print(f"failing-calls: {verdict}: {failed} failed calls in {len(results)} scenarios, seed {arguments.seed}"
          + (f"; not proven: {', '.join(broken)}" if broken else ""))
    return 1 if wrong else 3 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
