#!/usr/bin/env python3
"""tools/zoo, after it has built: the arguments and the exit code. See chaos/README.md."""
import argparse
import fnmatch
import os
import pathlib
import signal
import sys
import tempfile

from catalog import find_cases, kind_of
from fleet import name_of
from jobs import run_jobs
from report import Report


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/zoo", usage="tools/zoo [CASE...] [OPTION...]; see tools/zoo --help", add_help=False)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--prove", type=int, default=60)
    parser.add_argument("--hosts", type=int, default=4)
    parser.add_argument("--jobs", type=int, default=18)
    parser.add_argument("--limit", type=float, default=12)
    parser.add_argument("--deadline", type=float)
    parser.add_argument("--port", type=int, default=os.environ.get("PORT", "21000"))
    parser.add_argument("--compare", action="store_true")
    parser.add_argument("--as-settings", action="store_true")
    parser.add_argument("--more", type=pathlib.Path, action="append", default=[])
    parser.add_argument("--record", type=pathlib.Path)
    parser.add_argument("--bin", type=pathlib.Path)
    options = parser.parse_intermixed_args()
    for name, value in vars(options).items():
        if type(value) in (int, float) and not value > 0:
            parser.error(f"--{name} must be above 0")
    if options.as_settings and options.compare:
        parser.error("--compare needs a new version, so it can't go with --as-settings")
    try:
        known, options.cases = find_cases(options.more), []
    except (OSError, SyntaxError) as error:
        parser.error(f"--more: {error}")
    known = [case for case in known if not (options.as_settings and case.needs_version)]
    for pattern in options.names or ["*"]:
        found = [case for case in known if pattern == kind_of(case) or fnmatch.fnmatch(name_of(case), pattern)]
        if not found:
            parser.error(f"no case matches {pattern}; see --list")
        options.cases += [case for case in found if case not in options.cases]
    if not options.list and not (options.bin and all((options.bin / name).is_file() for name in ("autonomyd", "autonomy", "edged"))):
        parser.error("--bin must name a folder with autonomyd, autonomy and edged")
    return options


def main() -> int:
    options = parse_options()
    if options.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        for case in options.cases:
            print(f"{name_of(case):23} {kind_of(case):6}{case.__doc__}", *(f"[{name}]" for name in case.incidents))
        if any(case.incidents for case in options.cases):
            print("\nThe incidents in brackets are from github.com/danluu/post-mortems. Their kinds are model-labelled.")
        return 0
    if options.record:
        options.record.mkdir(parents=True, exist_ok=True)
    os.environ["PATH"] = f"{options.bin.resolve()}:{os.environ['PATH']}"
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    report = Report(options.hosts)
    try:
        with tempfile.TemporaryDirectory(prefix="zoo") as folder:
            run_jobs(options, pathlib.Path(folder), report.add_result)
    except KeyboardInterrupt:
        return 130
    report.print_totals()
    return report.exit_code()


if __name__ == "__main__":
    sys.exit(main())
