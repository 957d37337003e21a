"""What came of a run, in words: chaos-check judges the history, which holds all that clients, faults and nodes said."""
import json
import pathlib
import subprocess
from typing import Any

from common import SINGLE_FAULT_GAP_S

REQUIRED = "flags,plans,switches,prefix,session,audit,bank,events,leaders,final,recovery,faults"


def check(arguments, outcome):
    """chaos-check's exit code and its verdict.json, None if it wrote none."""
    out = pathlib.Path(arguments.out)
    words = [str(pathlib.Path(arguments.bin) / "chaos-check"), str(out)]
    if outcome["count"]:  # the run came to its end: every check must have had something to look at
        words += ["--require", REQUIRED + (",damage" if outcome["damages"] else "")]
    run = subprocess.run(words, capture_output=True, text=True, check=False)
    (out / "check.log").write_text(run.stdout + run.stderr)
    print(run.stdout.strip())
    verdict = out / "verdict.json"
    return run.returncode, json.loads(verdict.read_text()) if verdict.exists() else None


def table(rows):
    for row in rows:
        share = f"{100 * row['decided'] / row['changes']:.2f}" if row["changes"] else "-"
        print(f"  {row['fault'] or 'before the first':<18} {row['times']:3} times, {row['alone']:3} alone  {row['total_ms'] / 1000:7.1f} s  "
              f"{row['changes']:7} changes, {share:>6} % decided, longest gap {row['longest_gap_ms']} ms")


def find_long_gaps(rows: list[dict[str, Any]], is_single: dict[str, bool]) -> list[str]:
    return [f"{row['fault']} hit one node, and no change was acknowledged for {row['longest_gap_ms']} ms"
            for row in rows if is_single.get(row["fault"]) and row["longest_gap_ms"] > SINGLE_FAULT_GAP_S * 1000]


def judge(arguments, outcome):
    """Prints the verdict's sentence; the exit code. A run that didn't come to its end has proven nothing."""
    out = pathlib.Path(arguments.out)
    checked, verdict = check(arguments, outcome)
    rows = verdict["availability"] if verdict else []
    damages = verdict["damages"] if verdict else []
    if outcome["count"]:
        outcome["violations"] += find_long_gaps(rows, outcome["is_single"])
    table(rows)
    print(*outcome["promises"], sep="\n")
    for violation in outcome["violations"]:
        print(f"violation: {violation}")
    for failure in outcome["failures"]:
        print(f"THE HARNESS ITSELF FAILED:\n{failure}")
    whole = checked == 0 and outcome["count"] and not outcome["failures"]
    code = 1 if checked == 1 or outcome["violations"] else 0 if whole else 3
    name = {0: "no violation", 1: "VIOLATION", 3: "NOT PROVEN"}[code]
    summary = {"seed": arguments.seed, "nodes": arguments.nodes, "minutes": arguments.minutes, "clients": outcome["count"],
               "verdict": name, "notes": outcome["notes"], "failures": outcome["failures"], "checked": checked, "fleet": outcome["fleet"],
               "promises": outcome["promises"], "comparisons": outcome["comparisons"], "old_nodes": arguments.old_nodes}
    (out / "chaos.json").write_text(json.dumps(summary, indent=1) + "\n")
    if outcome["fleet"]:
        hosts = ", ".join(f"{host} runs {version}" for host, version in outcome["fleet"]["hosts"].items())
        print(f"fleet: {outcome['fleet']['shipped']} versions shipped, {outcome['fleet']['taken_back']} taken back; {hosts or 'nobody looked at the hosts'}")
    print(f"states: {outcome['comparisons']} comparisons concluded")
    faults = [row for row in rows if row["fault"]]
    print(f"chaos: {name}: {arguments.nodes} nodes, {arguments.minutes:g} minutes, {sum(row['times'] for row in faults)} faults of "
          f"{len(faults)} kinds, {sum(d['detected'] for d in damages)} of {len(damages)} damages detected, {outcome['count']}, "
          f"seed {arguments.seed}; {out}")
    return code
