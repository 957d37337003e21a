"""Decides which jobs a run has, and on which build each of them runs. Builds what they need."""
import re
import subprocess
import sys
from typing import NamedTuple

import budget
import changes
import jobs
import simulations
import subjects
import tiers
from jobs import Job, call_shell
from tiers import COSTLY_TIERS, MERGE_TIERS, ORDINARY, RELEASE_TIERS, ROOT, SCHEDULED_TIERS, Row

QUICK_PROGRAMS = ["autonomyd", "autonomy", "edged", "edgectl", "sample-worker", "sim"]
ALL_PROGRAMS = [*QUICK_PROGRAMS, "sim-whole", "model", "autonomyd-next", "chaos-workload", "chaos-check", "autonomy_bench", "audit_bench",
                "state_edit", "slow-disk", "failing-calls"]
REFERENCES = ("unit/tools/autonomy/test_reference", "unit/node/api/test_reference", "unit/node/api/test_metrics")  # of generated pages
QUARTER_TIERS = ORDINARY, ("long",), ("upgrades",)
STRESS_ROUNDS = 3


class Run(NamedTuple):
    tiers: tuple[str, ...]
    only: str = ""
    preset: str = "dev"  # of unit tests, and of the end-to-end tests that get the sanitizers
    fast: str = "optimised"  # the preset of the others
    sanitized: str = "all"  # which end-to-end tests get the sanitizers: all, quarter or few
    secure: bool = False  # those have security on, too
    slow: bool = False
    tsan: bool = False
    lint_all: bool = False
    choice: str = "all"  # of the tiers' jobs: all, budget (a merge run) or stress (the changed functions)
    has_readme: bool = False  # the README's commands run beside it, and with them the quick tests


class Plan(NamedTuple):
    rows: list[Row]  # all that exist
    chosen: list[Row]
    left_out: list[Row]


GATE = Run((*ORDINARY, *RELEASE_TIERS), fast="release", sanitized="quarter", tsan=True)
GATE_PARTS = {"ordinary": GATE._replace(tiers=ORDINARY), **{tier: GATE._replace(tiers=(tier,), tsan=False) for tier in RELEASE_TIERS}}
SCHEDULED_PARTS = {
    "secure": Run((*ORDINARY, "console", "interop", "long", "upgrades"), secure=True),
    "slow-calls": Run((*ORDINARY, "console", "interop", "long", "chaos"), slow=True),
    **{tier: Run((tier,), fast="optimised" if tier == "sweeps" else "release") for tier in SCHEDULED_TIERS},
    "lint": Run(ORDINARY, only="^tidy/lint$", lint_all=True),
}
PARTS = GATE_PARTS | SCHEDULED_PARTS
MERGE = Run(MERGE_TIERS, sanitized="few", tsan=True, choice="budget")


def is_end_to_end(row: Row) -> bool:
    return row.program.startswith("e2e/")


def can_be_secure(row: Row) -> bool:
    return is_end_to_end(row) and "plain" not in row.marks


def list_rows(run: Run, apart: set[str]) -> list[Row]:
    """Every job that exists. Long programs are split, and the functions in `apart` get rows of their own."""
    programs = [*jobs.list_cmake_jobs(run.preset), *simulations.list_jobs(0, run.fast), *jobs.list_end_to_end_programs()]
    rows = tiers.assign_tiers(tiers.TABLE.read_text(), programs)
    split, programs_apart = [], {name.partition(":")[0] for name in apart}
    for row in rows:
        is_long = row.seconds > tiers.SPLIT_S and row.tier in MERGE_TIERS
        if is_end_to_end(row) and not row.function and not row.variables and (is_long or row.program in programs_apart):
            functions = tiers.list_own_functions(row, rows, changes.list_functions(row.program))
            split += tiers.split_row(row, functions, [name for name in functions if is_long or f"{row.program}:{name}" in apart])
        else:
            split.append(row)
    return split


def choose_rows(run: Run, rows: list[Row]) -> list[Row]:
    chosen = [row for row in rows if row.tier in run.tiers and re.search(run.only, row.name)]
    return [row for row in chosen if (can_be_secure(row) or not run.secure) and (is_end_to_end(row) or not run.slow)]


def choose_within_budget(run: Run, rows: list[Row], base: str, functions: set[str], seed: int) -> Plan:
    subjects.check_table(changes.list_files())
    concerned = subjects.list_subjects(changes.changed_since(base) or [])
    rows_of_run = choose_rows(run, rows)
    always = [row for row in rows_of_run if row.tier in ORDINARY and not is_end_to_end(row)]
    always += [row for row in rows_of_run if row.tier == "quick" and is_end_to_end(row) and not run.has_readme]
    able = [row for row in rows_of_run if is_end_to_end(row) and row.tier != "quick" and (row.tier not in COSTLY_TIERS or row.tier in concerned)]
    choice = budget.choose_jobs(able, functions, concerned, seed)
    names = sorted(name for name in concerned if "/" not in name)
    print(f"== the change concerns {', '.join(names) or 'no subject'}")
    for kind, some in ("changed functions", choice.changed), ("selected by the change", choice.selected), ("drawn by the seed", choice.drawn):
        print(f"==   {kind}: {len(some)} jobs, {budget.count_seconds(some)} test-seconds")
    for row in rows:
        if row.name in functions and row.tier != "quick" and row not in able and not row.variables:
            print(f"==   not run, although it has changed: {row.name}, of the tier {row.tier}")
    return Plan(rows, [*always, *choice.changed, *choice.selected, *choice.drawn], choice.left_out)


def make_plan(run: Run, base: str, seed: int) -> Plan:
    """Raises ValueError if a table is wrong, or nothing would run."""
    functions = changes.list_changed_functions(base) if run.choice != "all" else set()
    rows = list_rows(run, functions)
    if run.choice == "budget":
        return choose_within_budget(run, rows, base, functions, seed)
    chosen = [row for row in choose_rows(run, rows) if run.choice == "all" or row.name in functions]
    if not chosen and run.choice == "stress":
        raise ValueError("no end-to-end function has changed since the base; tools/test --slow-calls --only NAME runs any other")
    if not chosen:
        raise ValueError(f"no test of this run matches {run.only}; tests/suite/tiers.txt has the names")
    return Plan(rows, chosen, [])


def choose_sanitized_rows(run: Run, chosen: list[Row], seed: int) -> set[Row]:
    """Sanitizers multiply a test's processor time. So a merge run keeps them for a few jobs, and the gate for a quarter of its large tiers."""
    able = budget.shuffle_rows(filter(can_be_secure, chosen), f"{seed} sanitized")
    if run.sanitized == "few":  # a job's own lot decides, so a fix that selects other jobs takes the sanitizers from none
        return {row for row in able if row.tier in ORDINARY and budget.draw_lot(row, f"{seed} sanitized") < budget.SANITIZED_SHARE}
    sanitized = set(chosen)
    for group in QUARTER_TIERS if run.sanitized == "quarter" else ():
        some = [row for row in able if row.tier in group]
        sanitized -= {row for row in chosen if row.tier in group} - set(some[:(len(some) + 3) // 4])
    return sanitized


def choose_slots(run: Run, row: Row) -> int:
    """An end-to-end test computes for half of its time under the sanitizers, and for less than a quarter on the optimised build."""
    is_mostly_fast = run.sanitized != "all" and any(row.tier in group for group in QUARTER_TIERS)
    return jobs.SLOTS_PER_CORE // (3 if is_mostly_fast else 2)


def build_released_programs(chosen: list[Row]) -> None:
    """Builds the last release for the tests of upgrades, so that no compiler runs beside a test."""
    if any(row.tier == "upgrades" for row in chosen):
        if subprocess.run(["nice", ROOT / "tests/e2e/run", "released"], check=False).returncode:
            sys.exit(1)


def list_targets(run: Run, chosen: list[Row]) -> list[str]:
    """What a run of named tests needs. An empty list means everything."""
    if not run.only or run.slow or any(row.program == "fuzz/decoders" for row in chosen):
        return []
    own = {row.program.replace("/", "_") for row in chosen if re.match("unit/|fuzz/(?!unpack)", row.program)}
    return [*ALL_PROGRAMS, *sorted(own)]


def build_for(run: Run, chosen: list[Row]) -> None:
    if run.preset == run.fast:  # the quick tests
        call_shell("build", run.fast, *QUICK_PROGRAMS, *(row.program.replace("/", "_") for row in chosen if row.program.startswith("unit/")))
        return
    for tier, packages in (("containers",) * 2, ("machines", "containers"), ("packages", "lintian"), ("benchmarks", "zookeeper")):
        if any(row.tier == tier for row in chosen):
            call_shell("need_packages", packages)
    call_shell("build", "dev", *list_targets(run, chosen))
    if run.tsan:
        call_shell("build", "tsan", "tsan_tests")
    if not run.only or any("optimised" in row.marks for row in chosen):  # last: the clean root has put these objects into the cache by then
        call_shell("build", run.fast, *ALL_PROGRAMS)
    build_released_programs(chosen)


def narrow_lint(job: Job, run: Run, base: str) -> Job:
    if run.lint_all:
        return job._replace(command=[*job.command, "--all"])
    changed = changes.changed_since(base)
    return job if changed is None else job._replace(command=[*job.command, "--changed", *changed])


def add_fixtures(made: list[Job], known: dict[str, Job]) -> None:
    """Adds the jobs that prepare something for the chosen ones."""
    for job in made:
        needed, names = set(job.properties.get("FIXTURES_REQUIRED", [])), {other.name for other in made}
        made += [other for other in known.values() if other.name not in names and needed & set(other.properties.get("FIXTURES_SETUP", []))]


def add_variables(job: Job, run: Run, seed: int) -> Job:
    """A merge run plays a fifth of the longest unit tests' histories: see tests/support/histories.h."""
    variables = [f"AUTONOMY_SEED={seed}", f"AUTONOMY_PRESET={run.fast}", f"AUTONOMY_TEST_FIFTH={seed % 5 if run.choice == 'budget' else ''}"]
    return job._replace(properties={**job.properties, "ENVIRONMENT": [*job.properties.get("ENVIRONMENT", []), *variables]})


def make_jobs(run: Run, plan: Plan, base: str, seed: int) -> list[Job]:
    """A unit test has a command only once it is built."""
    known = {**jobs.list_cmake_jobs(run.preset), **simulations.list_jobs(seed, run.fast)}
    known["tidy/lint"] = narrow_lint(known["tidy/lint"], run, base)
    sanitized, made = choose_sanitized_rows(run, plan.chosen, seed), []
    for row in plan.chosen:
        preset = run.preset if row in sanitized and "optimised" not in row.marks else run.fast
        is_secure = run.secure or (run.sanitized != "all" and row in sanitized and row.tier in ORDINARY)
        job = known.get(row.program) or jobs.make_end_to_end_job(row, plan.rows, preset, is_secure, run.slow)
        made.append(jobs.schedule_job(job, row, choose_slots(run, row)))
    made = [add_variables(job, run, seed) for job in made]
    if run.choice == "stress":
        return [job._replace(name=f"{job.name}.{number + 1}") for job in made for number in range(STRESS_ROUNDS)]
    return made


def make_tsan_jobs(run: Run, plan: Plan) -> list[Job]:
    threaded = [job for job in jobs.list_cmake_jobs("tsan").values() if "tsan" in job.properties.get("LABELS", [])]
    assert threaded, "no test has the label tsan"
    row_of = {row.program: row for row in plan.rows}
    return [jobs.schedule_job(job._replace(name=f"tsan/{job.name}"), row_of[job.name], choose_slots(run, row_of[job.name])) for job in threaded]
