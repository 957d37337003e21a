"""Chooses the tests of a run, builds what they need and runs them. tools/test has the help."""
import argparse
import os
import random
import re
import sys
import time
import zlib
from typing import NamedTuple

import changes
import jobs
from jobs import Counts, Job, call_shell
from tiers import ORDINARY, RELEASE_TIERS, ROOT, SCHEDULED_TIERS, TABLE, Row, assign_tiers, list_pulled_in

SEED_FOLDERS = ["agent", "base", "consensus", "fsm", "node", "tools/autonomy"]
QUICK_PROGRAMS = ["autonomyd", "autonomy", "edged", "edgectl", "sample-worker", "sim"]
RELEASE_PROGRAMS = [*QUICK_PROGRAMS, "sim-whole", "autonomyd-next", "chaos-workload", "chaos-check", "autonomy_bench", "audit_bench",
                    "state_edit", "slow-disk", "failing-calls"]
GATE_PASSED = ROOT / "build/gate-passed"  # holds the commit, for tools/release


class Run(NamedTuple):
    tiers: tuple[str, ...]
    secure: str = "none"  # which end-to-end tests have security on: none, quarter or all
    slow: bool = False
    tsan: bool = False
    preset: str = "dev"
    only: str = ""
    lint_all: bool = False
    base: str = ""  # the commit that changes are counted from; "" is the newest release


GATE = Run((*ORDINARY, *RELEASE_TIERS), secure="quarter", tsan=True)
GATE_PARTS = {"ordinary": GATE._replace(tiers=ORDINARY), **{tier: Run((tier,)) for tier in RELEASE_TIERS}}
SCHEDULED_PARTS = {
    "secure": Run((*ORDINARY, "console", "interop", "long", "upgrades"), secure="all"),
    "slow-calls": Run((*ORDINARY, "console", "interop", "long", "chaos"), slow=True),
    **{tier: Run((tier,)) for tier in SCHEDULED_TIERS},
    "lint": Run(ORDINARY, only="^tidy/lint$", lint_all=True),
}
PARTS = GATE_PARTS | SCHEDULED_PARTS


def choose_rows(run: Run, rows: list[Row]) -> list[Row]:
    chosen = [row for row in rows if row.tier in run.tiers and re.search(run.only, row.name)]
    if run.secure == "all":
        return [row for row in chosen if can_be_secure(row)]
    if run.slow:
        return [row for row in chosen if row.program.startswith("e2e/")]
    return chosen


def can_be_secure(row: Row) -> bool:
    return row.program.startswith("e2e/") and "plain" not in row.marks


def choose_secure_rows(run: Run, chosen: list[Row], seed: int) -> list[Row]:
    able = [row for row in chosen if can_be_secure(row) and (run.secure == "all" or row.tier in ORDINARY)]
    able.sort(key=lambda row: random.Random(f"{seed} {row.name}").random())
    return {"none": [], "quarter": able[:(len(able) + 3) // 4], "all": able}[run.secure]


def choose_preset(run: Run, row: Row, secure: bool) -> str:
    """Sanitizers multiply a test's processor time, so the ordinary run keeps them for the quick tests and the secure quarter."""
    saves_time = run.secure == "quarter" and row.tier == "ordinary" and not secure
    return "optimised" if saves_time or "optimised" in row.marks else run.preset


def choose_slots(run: Run, row: Row) -> int:
    """An end-to-end test computes for half of its time under the sanitizers, and for less than a quarter on the optimised build."""
    return jobs.SLOTS_PER_CORE // (3 if run.secure == "quarter" and row.tier in ORDINARY else 2)


def build_for(run: Run, chosen: list[Row]) -> None:
    if run.preset == "optimised":
        call_shell("build", "optimised", *QUICK_PROGRAMS, *(row.program.replace("/", "_") for row in chosen if row.program.startswith("unit/")))
        return
    for tier, packages in ("containers", "containers"), ("machines", "containers"), ("packages", "lintian"), ("speed", "zookeeper"):
        if tier in run.tiers:
            call_shell("need_packages", packages)
    if not run.only or any("optimised" in row.marks for row in chosen):
        call_shell("build", "optimised", *RELEASE_PROGRAMS)
    call_shell("build", "dev")
    if run.tsan:
        call_shell("build", "tsan", "tsan_tests")


def narrow_lint(job: Job, run: Run) -> Job:
    if run.lint_all:
        return job._replace(command=[*job.command, "--all"])
    changed = changes.changed_since(run.base)
    return job if changed is None else job._replace(command=[*job.command, "--changed", *changed])


def add_fixtures(made: list[Job], known: dict[str, Job]) -> None:
    """Adds the jobs that prepare something for the chosen ones."""
    for job in made:
        needed, names = set(job.properties.get("FIXTURES_REQUIRED", [])), {other.name for other in made}
        made += [other for other in known.values() if other.name not in names and needed & set(other.properties.get("FIXTURES_SETUP", []))]


def prepare_jobs(run: Run, seed: int) -> list[Job]:
    call_shell("build", run.preset, "build.ninja")  # only configures
    simulations = jobs.list_simulator_jobs(seed)
    try:
        rows = assign_tiers(TABLE.read_text(), [*jobs.list_cmake_jobs(run.preset), *simulations, *jobs.list_end_to_end_programs()])
    except ValueError as error:
        sys.exit(f"test: {TABLE.relative_to(ROOT)}: {error}")
    if not (chosen := choose_rows(run, rows)):
        sys.exit(f"test: no test of this run matches {run.only}; {TABLE.relative_to(ROOT)} has the names")
    build_for(run, chosen)
    known, secure = {**jobs.list_cmake_jobs(run.preset), **simulations}, choose_secure_rows(run, chosen, seed)
    known["tidy/lint"] = narrow_lint(known["tidy/lint"], run)
    made = []
    for row in chosen:
        preset = choose_preset(run, row, row in secure)
        job = known.get(row.program) or jobs.make_end_to_end_job(row, rows, preset, row in secure, run.slow)
        made.append(jobs.schedule_job(job, row, choose_slots(run, row)))
    add_fixtures(made, known)
    if run.tsan:
        threaded = [job for job in jobs.list_cmake_jobs("tsan").values() if "tsan" in job.properties.get("LABELS", [])]
        assert threaded, "no test has the label tsan"
        row_of = {row.program: row for row in rows}
        made += [jobs.schedule_job(job._replace(name=f"tsan/{job.name}"), row_of[job.name], choose_slots(run, row_of[job.name]))
                 for job in threaded]
    return made


def run_tests(name: str, run: Run, seed: int, refuses_skips: bool = False) -> Counts:
    print(f"== {name}: building")
    began = time.monotonic()
    made = prepare_jobs(run, seed)
    print(f"== {name}: built in {(time.monotonic() - began) / 60:.1f} minutes; running {len(made)} programs with seed {seed}")
    counts = jobs.count_all(made, jobs.run_jobs(made, name))
    if refuses_skips and counts.skipped:
        print(f"== {name}: a skipped check fails this run. Provide what the lines above ask for, and run it again")
        counts = counts._replace(failed=counts.failed or 1)
    print(f"== {name}: {'FAILED after' if counts.failed else 'passed in'} {(time.monotonic() - began) / 60:.1f} minutes")
    return counts


def run_gate(seed: int) -> Counts:
    GATE_PASSED.unlink(missing_ok=True)
    if not (commit := changes.committed_head()):
        print("== release: tools/release won't accept this run, because the tree has changes that aren't committed")
    counts = run_tests("release", GATE, seed, refuses_skips=True)
    if commit and commit != changes.committed_head():
        print("== release: tools/release won't accept this run, because the tree changed during it")
    elif commit and not counts.failed:
        GATE_PASSED.write_text(f"{commit}\n")
    return counts


def print_status() -> None:
    print("the parts of --release:  ", *GATE_PARTS)
    print("the parts of --scheduled:", *SCHEDULED_PARTS)
    print(f"the gate passed on {GATE_PASSED.read_text()[:12]}" if GATE_PASSED.exists() else "the gate hasn't passed in this checkout")


def choose_run(options: argparse.Namespace) -> tuple[str, Run]:
    base = os.environ.get("AUTONOMY_TEST_BASE", "")
    if options.quick:
        return "quick", Run(("quick",), preset="optimised", only=options.only)
    if options.part:
        return options.part, PARTS[options.part]._replace(only=options.only, slow=options.slow_calls)
    if options.only:
        tiers = (*ORDINARY, *(tier for tier in RELEASE_TIERS if tier != "containers"))
        return "only", Run(tiers, only=options.only, slow=options.slow_calls, base=base)
    if options.slow_calls:
        return "slow-calls", Run(ORDINARY, secure="quarter", slow=True)
    changed = changes.changed_since(base)
    if pulled := list_pulled_in(changed, with_costly=bool(base)):
        why = "git can't tell what has changed" if changed is None else "the code that they test has changed"
        print(f"== also running {', '.join(pulled)}: {why} since {base or 'the last release'}")
    return "ordinary", Run((*ORDINARY, *pulled), secure="quarter", tsan=not options.no_tsan, base=base)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/test", usage="see tools/test --help", add_help=False, allow_abbrev=False)
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--quick", action="store_true")
    kinds.add_argument("--release", nargs="*", choices=list(PARTS), metavar="PART")
    kinds.add_argument("--scheduled", action="store_true")
    kinds.add_argument("--status", action="store_true")
    for part in ("secure", "machines", "containers"):
        kinds.add_argument(f"--{part}", dest="part", action="store_const", const=part)
    parser.add_argument("--only", default="")
    parser.add_argument("--slow-calls", action="store_true")
    parser.add_argument("--no-tsan", action="store_true")
    options = parser.parse_args()
    if (options.release is not None or options.scheduled) and (options.only or options.slow_calls or options.no_tsan):
        parser.error("--release and --scheduled run whole parts, and take no other option")
    if options.quick and options.slow_calls:
        parser.error("--quick can't be combined with --slow-calls")
    try:
        re.compile(options.only)
    except re.error as error:
        parser.error(f"--only needs a regular expression: {error}")
    if "secure_" in options.only and not options.part:  # the name under which such a test was printed
        options.part = "secure"
    options.only = options.only.replace("secure_", "")
    return options


def choose_seed() -> int:
    """The seed follows from the product's committed source, so each change to it meets new cases, and a corrected test meets the same."""
    trees = changes.git_lines("rev-parse", *(f"HEAD:{folder}" for folder in SEED_FOLDERS))
    seed = int(os.environ.get("AUTONOMY_SEED") or (zlib.crc32("".join(trees).encode()) >> 4 if trees else random.randrange(1 << 28)))
    os.environ["AUTONOMY_SEED"] = str(seed)
    return seed


def main() -> int:
    options = parse_options()
    if options.status:
        print_status()
        return 0
    call_shell("need_packages" if options.quick else "need_test_tools")
    seed = choose_seed()
    if options.release or options.scheduled:
        results = [run_tests(part, PARTS[part], seed, refuses_skips=True) for part in options.release or SCHEDULED_PARTS]
    elif options.release is not None:
        results = [run_gate(seed)]
    else:
        results = [run_tests(*choose_run(options), seed)]
    total = Counts(*map(sum, zip(Counts(0, 0, 0), *results)))
    print(f"{total.passed} passed, {total.failed} failed, {total.skipped} skipped")
    return 1 if total.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
