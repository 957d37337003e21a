"""Runs the tests: the checks first, then the builds, then the rest. tools/test has the help."""
import argparse
import collections
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

import budget
import changes
import gate
import jobs
import plan
from jobs import Counts, Job, call_shell
from plan import GATE_PARTS, MERGE, PARTS, SCHEDULED_PARTS, Plan, Run
from tiers import COSTLY_TIERS, MERGE_TIERS, ORDINARY, RELEASE_TIERS, ROOT, Row

README_TEST = [str(ROOT / "tests/e2e/run"), "test_clean_machine", "test_the_readme_and_the_tutorial"]
README_LOG = ROOT / "build/suite/readme.log"
LEFT_OUT = ROOT / "build/suite/left-out.txt"


def add_counts(*results: Counts) -> Counts:
    return Counts(*map(sum, zip(Counts(0, 0, 0), *results)))


def count_processor_s() -> float:
    """Of this process and the children that it has waited for."""
    return sum(os.times()[:4])


@contextlib.contextmanager
def timed(part: str, times: list[str]) -> Iterator[None]:
    print(f"== {part}")
    began, used = time.monotonic(), count_processor_s()
    yield
    times.append(f"{(time.monotonic() - began) / 60:7.1f} {(count_processor_s() - used) / 60:10.1f}  {part}")


@contextlib.contextmanager
def readme_beside(is_wanted: bool, results: list[Counts], times: list[str]) -> Iterator[None]:
    """Has the README's commands and the tutorial run in a clean root meanwhile. A skip is a failure there."""
    if not is_wanted:
        yield
        return
    print(f"== the README and the tutorial run on a new machine meanwhile; see {README_LOG}")
    README_LOG.parent.mkdir(parents=True, exist_ok=True)
    with (README_LOG.open("w") as log,  # in its own session, so that no second interrupt cuts its clean-up short
          subprocess.Popen(README_TEST, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True) as test):
        try:
            yield
            with timed("waiting for the new machine, with all its processor time", times):
                test.wait()
        finally:
            test.send_signal(signal.SIGINT)  # if it still runs
            test.wait()
    said = README_LOG.read_text(errors="replace")
    has_passed = test.returncode == 0 and re.search("^ok - ", said, re.M) is not None
    print(*(line for line in said.splitlines()[-80:] if not has_passed or re.match(r"[$a-z]", line)), sep="\n")
    print(f"== the new machine {'passed' if has_passed else 'FAILED'}")
    results.append(Counts(int(has_passed), int(not has_passed), 0))


def run_jobs(name: str, made: list[Job], record: gate.Record | None) -> Counts:
    due = [job for job in made if not (record and record.has_passed(job))]
    if len(due) < len(made):
        print(f"== {len(made) - len(due)} of {len(made)} jobs have passed on this source already; remove {gate.MARKS} to repeat them")
    if not due:
        return Counts(0, 0, 0)
    plan.add_fixtures(due, jobs.list_cmake_jobs("dev") if any("FIXTURES_REQUIRED" in job.properties for job in due) else {})
    logs = jobs.run_jobs(due, name, record.note_pass if record else lambda _: None)
    seconds: dict[str, float] = collections.defaultdict(float)
    for job, log in logs.items():
        seconds[job.split("/")[0]] += jobs.read_seconds(log)
    print(f"== {len(due)} jobs; test-seconds:", ", ".join(f"{kind} {total:.0f}" for kind, total in sorted(seconds.items())))
    return jobs.count_all(due, logs)


def report_left_out(left_out: list[Row]) -> None:
    LEFT_OUT.parent.mkdir(parents=True, exist_ok=True)
    LEFT_OUT.write_text("".join(sorted(f"{row.name}\n" for row in left_out)))
    command = "tools/test --release" if any(row.tier in COSTLY_TIERS for row in left_out) else "tools/test --all"
    print(f"== left out {len(left_out)} jobs of {budget.count_seconds(left_out)} test-seconds, listed in {LEFT_OUT}; {command} runs them")


def run_parts(name: str, run: Run, whole: Plan, base: str, seed: int, record: gate.Record | None, times: list[str]) -> Counts:
    """The checks, the generated references and the comparison of speed come first. A failure there ends the run, since its fix would
    reopen every job of the gate. A run of named tests is one part."""
    def run_rows(part: str, rows: list[Row], more: list[Job]) -> Counts:
        return run_jobs(part, plan.make_jobs(run, whole._replace(chosen=rows), base, seed) + more, record)

    checks = [row for row in whole.chosen if row.program.startswith("tidy/") and not run.only]
    references = [row for row in whole.chosen if row.program in plan.REFERENCES and not run.only]
    results = []
    for part, rows in ("checks", checks), ("references", references):
        if rows:
            with timed(part, times):
                call_shell("build", run.preset, "build.ninja", *(row.program.replace("/", "_") for row in rows if row in references))
                results.append(run_rows(part, rows, []))
            if results[-1].failed:
                print(f"== nothing else was run, because the {part} failed. tools/regenerate formats the source and rewrites the references")
                return add_counts(*results)
    speed = [row for row in whole.chosen if row.tier == "speed" and len(run.tiers) > 1 and not run.only]
    if speed:
        with timed("speed", times):
            plan.build_for(run, speed)
            results.append(run_rows("speed", speed, []))
        if results[-1].failed:
            print("== nothing else was run, because the comparison of speed failed")
            return add_counts(*results)
    with readme_beside(run.has_readme, results, times):
        with timed("builds", times):
            plan.build_for(run, whole.chosen)
        with timed("tests", times):
            rest = [row for row in whole.chosen if row not in checks + references + speed]
            results.append(run_rows(name, rest, plan.make_tsan_jobs(run, whole) if run.tsan else []))
    if run.choice == "budget":
        report_left_out(whole.left_out)
    return add_counts(*results)


def run_tests(name: str, run: Run, refuses_skips: bool = False) -> Counts:
    began, times = time.monotonic(), ["minutes  processor"]
    is_gate = refuses_skips and name in ("release", *GATE_PARTS)
    base, why = (changes.find_release_commit(), "the last release") if is_gate else changes.find_base()
    seed = changes.choose_seed(base)
    print(f"== {name}, with seed {seed}")
    if "ordinary" in run.tiers:
        print(f"== changes count from {base[:12]} ({why})" if base else f"== every file and test counts as changed, because {why}")
    call_shell("build", run.preset, "build.ninja")  # only configures
    record = gate.Record(seed) if is_gate else None
    counts = run_parts(name, run, plan.make_plan(run, base, seed), base, seed, record, times)
    if refuses_skips and counts.skipped:
        print(f"== {name}: a skipped check fails this run. Provide what the lines above ask for, and run it again")
        counts = counts._replace(failed=counts.failed or 1)
    if record and name == "release":
        record.close(not counts.failed)
    print(*times, sep="\n")
    print(f"== {name}: {'FAILED after' if counts.failed else 'passed in'} {(time.monotonic() - began) / 60:.1f} minutes, with seed {seed}")
    return counts


def print_status() -> None:
    print("the parts of --release:  ", *GATE_PARTS)
    print("the parts of --scheduled:", *SCHEDULED_PARTS)
    print(f"the gate passed on {gate.PASSED.read_text()[:12]}" if gate.PASSED.exists() else "the gate hasn't passed in this checkout")


def choose_run(options: argparse.Namespace) -> tuple[str, Run]:
    named_tiers = (*ORDINARY, *(tier for tier in RELEASE_TIERS if tier != "containers"), "benchmarks")
    if options.quick:
        preset = os.environ.get("AUTONOMY_PRESET", "quick")  # as in tools/up
        return "quick", Run(("quick",), preset=preset, fast=preset, only=options.only)
    if options.part:
        return options.part, PARTS[options.part]._replace(only=options.only, slow=options.slow_calls)
    if options.stress:
        return "stress", Run(named_tiers, only=options.only, slow=True, choice="stress")
    if options.only:
        return "only", Run(MERGE_TIERS if options.all else named_tiers, only=options.only, slow=options.slow_calls)
    if options.slow_calls:
        return "slow-calls", Run(MERGE_TIERS if options.all else ORDINARY, sanitized="quarter", slow=True)
    if options.all or not changes.find_base()[0]:
        return "all", Run(MERGE_TIERS, sanitized="quarter", tsan=not options.no_tsan)
    costly = COSTLY_TIERS if os.environ.get("AUTONOMY_TEST_BASE") else ()
    return "merge", MERGE._replace(tiers=(*MERGE_TIERS, *costly), tsan=not options.no_tsan)


def list_runs(options: argparse.Namespace) -> list[tuple[str, Run]]:
    if options.release or options.scheduled:
        return [(part, PARTS[part]) for part in options.release or SCHEDULED_PARTS]
    return [choose_run(options) if options.release is None else ("release", plan.GATE)]


def print_plan(run: Run) -> None:
    base, _ = changes.find_base()
    call_shell("build", run.preset, "build.ninja")
    print(*(f"{row.name} {row.seconds}" for row in plan.make_plan(run, base, changes.choose_seed(base)).chosen), sep="\n")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/test", usage="see tools/test --help", add_help=False, allow_abbrev=False)
    kinds = parser.add_mutually_exclusive_group()
    for kind in "quick", "all", "stress", "scheduled", "status":
        kinds.add_argument(f"--{kind}", action="store_true")
    kinds.add_argument("--release", nargs="*", choices=list(PARTS), metavar="PART")
    for part in ("secure", "machines", "containers"):
        kinds.add_argument(f"--{part}", dest="part", action="store_const", const=part)
    parser.add_argument("--only", default="")
    for option in "slow-calls", "no-tsan", "readme", "dry-run":
        parser.add_argument(f"--{option}", action="store_true")
    options = parser.parse_args()
    if (options.release is not None or options.scheduled) and (options.only or options.slow_calls or options.no_tsan):
        parser.error("--release and --scheduled run whole parts, and take no other option")
    if options.quick and options.slow_calls:
        parser.error("--quick can't be combined with --slow-calls")
    if not re.fullmatch(r"[0-9]{0,12}", os.environ.get("AUTONOMY_SEED", "")):
        parser.error("AUTONOMY_SEED needs a number of at most 12 digits")
    try:
        re.compile(options.only)
    except re.error as error:
        parser.error(f"--only needs a regular expression: {error}")
    if "secure_" in options.only and not options.part:  # the name under which such a test was printed
        options.part = "secure"
    options.only = options.only.replace("secure_", "")
    return options


def main() -> int:
    options = parse_options()
    if options.status:
        print_status()
        return 0
    call_shell("need_packages" if options.quick or options.dry_run else "need_test_tools")
    runs = [(name, run._replace(has_readme=options.readme and number == 0)) for number, (name, run) in enumerate(list_runs(options))]
    try:
        if options.dry_run:
            for _, run in runs:
                print_plan(run)
            return 0
        if options.release == []:
            gate.PASSED.unlink(missing_ok=True)
        total = add_counts(*(run_tests(name, run, options.release is not None or options.scheduled) for name, run in runs))
    except (ValueError, SyntaxError) as error:
        sys.exit(f"test: {error}")
    print(f"{total.passed} passed, {total.failed} failed, {total.skipped} skipped")
    return 1 if total.failed else 0


if __name__ == "__main__":
    for ending in signal.SIGTERM, signal.SIGHUP:  # these stop the clean root, too
        signal.signal(ending, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
