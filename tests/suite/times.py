#!/usr/bin/env python3
"""Rewrites the seconds in tiers.txt from the logs of a run.

  tests/suite/times.py [RUN]    a folder of build/suite; by default `all`, which tools/test --all writes

A row changes only if all its tests have passed there, and by more than a fifth. Jobs with security on don't count: they had the sanitizers.
"""
import collections
import re
import sys

import changes
import jobs
import tiers


def measure_rows(rows: list[tiers.Row], logs: dict[str, str]) -> dict[str, float]:
    """The seconds of each row, by its name. A row's functions may have run in several jobs."""
    passed = {name: log for name, log in logs.items() if jobs.has_passed(log)}
    measured = {name: jobs.read_seconds(log) for name, log in passed.items() if not name.startswith("e2e/")}
    functions: dict[str, dict[str, float]] = collections.defaultdict(dict)
    for name, log in passed.items():
        functions[name.partition(":")[0]] |= {function: float(took) for function, took in re.findall(r"^ok - (\w+) \(([\d.]+) s\)$", log, re.M)}
    for row in rows:
        if row.program.startswith("e2e/") and not row.variables:
            own = tiers.list_own_functions(row, rows, changes.list_functions(row.program))
            if own and set(own) <= set(functions[row.program]):
                measured[row.name] = sum(functions[row.program][function] for function in own)
    return measured


def rewrite_table(text: str, logs: dict[str, str]) -> str:
    measured = measure_rows(tiers.read_rows(text), logs)

    def rewrite_row(line: re.Match[str]) -> str:
        row = tiers.parse_row(line[0])
        seconds = max(1, round(measured.get(row.name, row.seconds)))
        return line[0] if row.variables or 5 * abs(seconds - row.seconds) <= row.seconds else f"{line[1]} {seconds:{len(line[2])}}{line[3]}"
    return re.sub(r"^([^#\s]\S* +\S+) ( *\d+)(.*)$", rewrite_row, text, flags=re.M)


def main() -> int:
    if len(sys.argv) > 2 or sys.argv[-1].startswith("-"):
        print(__doc__.strip())
        return 0 if sys.argv[1:] in (["-h"], ["--help"]) else 2
    path = tiers.ROOT / "build/suite" / [*sys.argv[1:], "all"][0] / jobs.CTEST_LOG
    if not path.exists():
        sys.exit(f"times: {path} doesn't exist; run tools/test --all first, or name another folder of build/suite")
    old = tiers.TABLE.read_text()
    tiers.TABLE.write_text(new := rewrite_table(old, jobs.read_logs(path)))
    print(f"{sum(a != b for a, b in zip(old.splitlines(), new.splitlines()))} rows of {tiers.TABLE} have changed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
