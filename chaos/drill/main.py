#!/usr/bin/env python3
"""tools/drill, after it has built: arguments, the private namespaces, the table at the end, exit codes. See chaos/README.md."""
import argparse
import json
import math
import os
import pathlib
import shutil
import sys
import time
import traceback

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "faults"))

import world  # pylint: disable=wrong-import-position
from common import Environment, Violation  # pylint: disable=wrong-import-position
from drills import DRILLS  # pylint: disable=wrong-import-position
from nodes import Cluster  # pylint: disable=wrong-import-position

PERCENTILES = {"p50": 50, "p90": 90, "p99": 99, "max": 100}
NEVER = ("lost", "stale")  # whatever the bounds are
SAY_EVERY_S = 15           # where nobody watches a terminal


def bound_of(text):
    """[DRILL.]NAME=NUMBER as (drill or None, name, number)."""
    name, _, number = text.partition("=")
    drill, _, figure = name.rpartition(".")
    return drill or None, figure, float(number)


def arguments_of(words):
    parser = argparse.ArgumentParser(prog="tools/drill", add_help=False)
    parser.add_argument("drills", nargs="*", default=[])
    parser.add_argument("--rounds", type=int)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--bound", action="append", type=bound_of, default=[])
    parser.add_argument("--every", type=float, default=2)
    parser.add_argument("--cut", type=float, default=60)
    parser.add_argument("--records", type=int, default=1000000)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--output", choices=("text", "json"), default="text")
    parser.add_argument("--out")
    parser.add_argument("--no-namespaces", action="store_true")
    parser.add_argument("--secure", action="store_true")
    parser.add_argument("--bin", required=True)
    parser.add_argument("--inner", choices=("network", "loopback"))
    arguments = parser.parse_args(words)
    arguments.drills = arguments.drills or ["graceful", "kill", "pause", "isolate"]
    for name in arguments.drills:
        if name not in DRILLS:
            parser.error(f"there is no drill {name}; there are: {', '.join(DRILLS)}")
    for name, low, high in (("rounds", 1, 100000), ("nodes", 3, 9), ("every", 0.1, 1000), ("cut", 0.1, 3600),
                            ("records", 1000, 100000000), ("seconds", 1, 3600)):
        value = getattr(arguments, name)
        if value is not None and not low <= value <= high:
            parser.error(f"--{name}: within {low} .. {high}")
    for drill, figure, _ in arguments.bound:
        if not any(figure in PERCENTILES or figure in DRILLS[d].counts for d in arguments.drills if drill in (None, d)):
            parser.error(f"--bound: nothing that runs measures {drill + '.' if drill else ''}{figure}")
    arguments.out = str(pathlib.Path(arguments.out or f"run/drill/{time.strftime('%Y%m%d-%H%M%S')}").absolute())
    return arguments


class Progress:
    """One line, drawn anew on a terminal; elsewhere a line now and then."""

    def __init__(self):
        self.live, self.said = sys.stderr.isatty(), time.monotonic()

    def show(self, text):
        if self.live:
            print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)
        elif time.monotonic() > self.said + SAY_EVERY_S:
            self.said = time.monotonic()
            print(text, file=sys.stderr, flush=True)

    def say(self, text):
        print(f"{chr(13) + chr(27) + '[K' if self.live else ''}{text}", file=sys.stderr, flush=True)

    def done(self):
        if self.live:
            print("\r\033[K", end="", file=sys.stderr, flush=True)


class Run:
    """One drill on a cluster of its own: what the functions of drills.py are given."""

    def __init__(self, arguments, drill, where, cluster, progress):
        self.arguments, self.drill, self.world, self.cluster, self.progress = arguments, drill, where, cluster, progress
        self.out, self.bin = pathlib.Path(arguments.out), pathlib.Path(arguments.bin)
        self.samples, self.counts, self.violations = [], dict.fromkeys(drill.counts, 0), []

    def rounds(self):
        count = self.arguments.rounds or self.drill.rounds
        for number in range(count):
            last = f"; last: {self.samples[-1]:.1f}" if self.samples else ""
            self.progress.show(f"{self.drill.name}: round {number + 1} of {count}{last}")
            yield number

    def sample(self, value):
        self.samples.append(value)

    def count(self, name, more):
        self.counts[name] += more

    def say(self, text):
        self.progress.say(f"{self.drill.name}: {text}")

    def result(self):
        ordered = sorted(self.samples)
        figures = {name: round(ordered[max(0, math.ceil(len(ordered) * share / 100) - 1)], 2) if ordered else None
                   for name, share in PERCENTILES.items()}
        violations = self.violations + [f"{self.counts[n]} {n}" for n in NEVER if self.counts.get(n)]
        return {"drill": self.drill.name, "measures": self.drill.measures, "rounds": len(ordered), **figures, **self.counts,
                "violations": violations, "samples": [round(s, 2) for s in self.samples]}


def exceeded(result, bounds):
    """The bounds that this result doesn't keep, in words."""
    found = []
    for drill, figure, most in bounds:
        if drill not in (None, result["drill"]) or figure not in result:
            continue
        if result[figure] is None or result[figure] > most:
            found.append(f"{result['drill']}: {figure} is {result[figure]}, allowed are {most:g}")
    return found


def table(results):
    rows = [["drill", "rounds", *PERCENTILES, "measured", "besides"]]
    for result in results:
        besides = ", ".join(f"{result[n]} {n}" for n in DRILLS[result["drill"]].counts)
        rows.append([result["drill"], str(result["rounds"]), *(str(result[p]) for p in PERCENTILES), result["measures"], besides])
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in rows)


def one(arguments, drill, where, cluster, progress):
    """A drill on a new cluster; its result."""
    run = Run(arguments, drill, where, cluster, progress)
    cluster.settings = drill.settings
    try:
        cluster.start()
        cluster.begin_tokens()
        drill.function(run)
    except Violation as violation:
        run.violations.append(str(violation))
    finally:
        if where.isolated:
            where.open()
        cluster.end()
    result = run.result()
    for text in result["violations"]:
        run.say(f"VIOLATION: {text}")
    if not result["violations"]:
        cluster.erase_data()
    for node in cluster.nodes:  # the next drill begins anew, and the logs of this one stay
        if node.log_path.exists():
            node.log_path.rename(node.folder / f"log.{drill.name}")
        if node.data.exists():  # after a violation
            node.data.rename(node.folder / f"data.{drill.name}")
    return result


def inner(arguments):
    """In the namespaces: the drills themselves."""
    progress, results, out = Progress(), [], pathlib.Path(arguments.out)
    cluster = None
    try:
        with world.ending_with_the_input():
            where = world.Network() if arguments.inner == "network" else world.Loopback()
            cluster = Cluster(where, out / "nodes", pathlib.Path(arguments.bin) / "autonomyd", arguments.nodes, "", arguments.secure)
            for drill in (DRILLS[name] for name in arguments.drills):
                for need in drill.needs:
                    if not (where.isolated if need == "namespaces" else shutil.which(need)):
                        raise Environment(f"{drill.name} needs {need}")
                results.append(one(arguments, drill, where, cluster, progress))
    except KeyboardInterrupt:
        return 130
    except Environment as error:
        progress.say(f"tools/drill: the environment: {error}")
        return 3
    except Exception:  # the harness itself: what it didn't look at proves nothing
        progress.say(f"tools/drill: the harness itself failed:\n{traceback.format_exc()}")
        return 3
    finally:
        progress.done()
        if cluster:
            cluster.end()
    over = [text for result in results for text in exceeded(result, arguments.bound)]
    summary = {"nodes": arguments.nodes, "load_average": os.getloadavg()[0], "processors": os.cpu_count(), "drills": results, "exceeded": over}
    (out / "result.json").write_text(json.dumps(summary, indent=1) + "\n")
    print(json.dumps(summary, indent=1) if arguments.output == "json" else table(results), flush=True)
    for text in over:
        progress.say(f"tools/drill: {text}")
    return 1 if over or any(r["violations"] for r in results) else 0


def main():
    words = sys.argv[1:]
    if "--list" in words:
        for drill in DRILLS.values():
            print(f"{drill.name:<13} {drill.text}: {drill.measures} ({drill.rounds} rounds)")
        return 0
    arguments = arguments_of(words)
    if arguments.inner:
        return inner(arguments)
    out = pathlib.Path(arguments.out)
    if out.exists() and any(out.iterdir()):
        print(f"tools/drill: {out} is not empty", file=sys.stderr)
        return 2
    out.mkdir(parents=True, exist_ok=True)
    prefix, why = (None, "as asked") if arguments.no_namespaces else world.isolation()
    if prefix is None:
        print(f"tools/drill: no network namespaces ({why}): on loopback", file=sys.stderr, flush=True)
    return world.run_inside(prefix, [__file__, *words, "--out", arguments.out])


sys.exit(main())
