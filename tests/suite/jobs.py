"""Turns rows of the table into jobs, has ctest run them side by side, and counts their cases."""
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from tiers import ROOT, Row, function_arguments

sys.path.append(str(ROOT / "tests/e2e"))
from support import settings  # noqa: E402

DEADLINE_FACTOR, DEADLINE_S_MIN = 8, 600  # only a hang takes so much longer than usual
STARVED_FACTOR = 10  # on the deadline of a job that gives way, by the clock: it only ends one that is stuck without computing
CLEAN_UP_S = 60  # for an end-to-end program to stop its processes and print their logs
SLOTS_PER_CORE = 6
BUSY_FACTOR = 2  # on the slots of a short job that hardly waits
HEAVY_SLOTS, HEAVY_COST = 4, 100_000  # the cost is above that of any other job
COMPUTING = ("sim/", "fuzz/", "tidy/", "unit/fsm/")  # jobs that never wait, and read no real clock
NETWORK = [sys.executable, "-S", str(ROOT / "tests/e2e/support/network.py")]
# Gives a program a /tmp of its own, in memory. That would hide a checkout in /tmp, so the program's path must be relative.
OWN_TMP = ["unshare", "--mount", *["--map-current-user", "--keep-caps"] * (os.geteuid() != 0),
           "sh", "-c", 'mount -t tmpfs tmpfs /tmp && TMPDIR=/tmp exec "$0"']
SLOW_CALLS = ROOT / "build/dev/bin/slow-calls.so"
CTEST_LOG = "Testing/Temporary/LastTest.log"
SKIPPED = re.compile(r"^(?:skip - |\[ +SKIPPED +\] (?=\w+$))(.*)", re.M)
CASE = re.compile(r"^(?:ok|not ok|skip) - |\[ +(?:OK|FAILED|SKIPPED) +\]", re.M)
FAILED = re.compile(r"not ok - |\[ +FAILED +\] \w+$")


class Job(NamedTuple):
    name: str
    command: list[str]
    properties: dict[str, Any]  # ctest's


class Counts(NamedTuple):
    passed: int
    failed: int
    skipped: int


def call_shell(*words: str) -> None:
    """Calls a function of tools/lib.sh, and exits as it does if it fails. A build gives way to the tests that run beside it."""
    command = ["nice", "bash", "-euo", "pipefail", "-c", '. tools/lib.sh; "$@"', "test", *words]
    if code := subprocess.run(command, cwd=ROOT, check=False).returncode:
        sys.exit(code)


def list_cmake_jobs(preset: str) -> dict[str, Job]:
    """Unit tests, fuzz replays and checks of the tree. A program that isn't built has no command."""
    listed = subprocess.run(["ctest", "--show-only=json-v1"], cwd=ROOT / "build" / preset, capture_output=True, check=True).stdout
    return {test["name"]: Job(test["name"], test.get("command", []), {item["name"]: item["value"] for item in test["properties"]})
            for test in json.loads(listed)["tests"]}


def list_end_to_end_programs() -> list[str]:
    return [str(path.relative_to(ROOT / "tests").with_suffix("")) for path in sorted((ROOT / "tests/e2e").rglob("test_*.py"))]


@functools.cache
def has_namespaces() -> bool:
    works = subprocess.run(NETWORK, check=False).returncode == 0
    if not works:
        print("== this kernel allows no network namespaces, so end-to-end tests run one at a time")
    return works


@functools.cache
def can_mount_tmp() -> bool:
    """Some systems allow a network namespace and refuse the mount. Tests then use the real /tmp, which is only slower."""
    return has_namespaces() and subprocess.run([*NETWORK, *OWN_TMP, "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0


def deadline_s(row: Row) -> int:
    return max(DEADLINE_S_MIN, DEADLINE_FACTOR * row.seconds)


def schedule_job(job: Job, row: Row, slots: int) -> Job:
    """Long jobs start first. The short unit tests come late, when no waiting test is left to share a processor with.
    Jobs that run alone come last, so that most failures show early. Jobs that only compute give way to those that run in real time,
    so their deadline counts processor time."""
    is_alone = "alone" in row.marks
    timing = {"COST": 0 if is_alone else row.seconds, "TIMEOUT": deadline_s(row) + CLEAN_UP_S, "RUN_SERIAL": is_alone,
              "PROCESSORS": slots * BUSY_FACTOR if row.program.startswith("unit/") and row.seconds < 10 else slots}
    if "heavy" in row.marks:  # fewer tests run beside their builds
        timing |= {"COST": HEAVY_COST + row.seconds, "PROCESSORS": HEAVY_SLOTS}
    is_isolated = row.program.startswith("unit/") and has_namespaces()  # an end-to-end test isolates itself
    command = job.command
    if row.program.startswith("unit/fsm/") and can_mount_tmp():  # they test rules, and would spend most of their time on syncs
        command = OWN_TMP + [os.path.relpath(program, ROOT) for program in command]
    command = NETWORK * is_isolated + command
    if row.program.startswith(COMPUTING):
        command = ["nice", "prlimit", f"--cpu={deadline_s(row)}", *command]
        timing["TIMEOUT"] = STARVED_FACTOR * deadline_s(row)
    return job._replace(command=command, properties={**job.properties, **timing})


def make_end_to_end_job(row: Row, rows: list[Row], preset: str, secure: bool, slow: bool) -> Job:
    variables = [f"AUTONOMY_BIN={ROOT}/build/{preset}/bin", f"PYTHONPATH={ROOT}/tests/e2e", *row.variables,
                 f"AUTONOMY_DEADLINE_S={deadline_s(row)}", f"AUTONOMY_SECURITY={'on' if secure else 'off'}"]
    properties = {"ENVIRONMENT": variables + [f"LD_PRELOAD={SLOW_CALLS}"] * slow, "RESOURCE_LOCK": [] if has_namespaces() else ["ports"]}
    name = row.name.replace("/test_", "/secure_test_") if secure else row.name
    return Job(name, [sys.executable, f"{ROOT}/tests/{row.program}.py", *function_arguments(row, rows)], properties)


def write_ctest_file(jobs: list[Job], folder: pathlib.Path) -> None:
    def quote(value: Any) -> str:
        return f"[=[{';'.join(value) if isinstance(value, list) else value}]=]"

    lines = []
    for job in jobs:
        properties = " ".join(f"{key} {quote(value)}" for key, value in job.properties.items() if value)
        lines.append(f"add_test({quote(job.name)} {' '.join(map(quote, job.command))})\n")
        lines.append(f"set_tests_properties({quote(job.name)} PROPERTIES {properties})\n")
    (folder / "CTestTestfile.cmake").write_text("".join(lines))


def count_cases(log: str, has_failed: bool) -> Counts:
    """Counts by cmocka's closing lines and the other programs' own. A program that died before them is a failure, and so is no test at all."""
    passed, failed, skipped = (sum(map(int, re.findall(rf"\[ +{word} +\] (\d+) test", log))) + len(re.findall(f"^{prefix} - ", log, re.M))
                               for word, prefix in (("PASSED", "ok"), ("FAILED", "not ok"), ("SKIPPED", "skip")))
    return Counts(passed, failed or int(has_failed or passed == 0), skipped)


def has_passed(log: str) -> bool:
    return "\nTest Passed.\n" in log.rpartition("<end of output>")[2] and "\nnot ok - " not in log


def is_flawless(output: str) -> bool:
    return count_cases(output, False)[1:] == (0, 0) and not SKIPPED.search(output)


def count_all(jobs: list[Job], logs: dict[str, str]) -> Counts:
    """Also prints what was skipped. A job without a log has failed, and so has one that reports no case."""
    skips = [f"skip - {name}: {case}\n" for name, log in logs.items() for case in dict.fromkeys(SKIPPED.findall(log))]
    print(*skips, sep="", end="")
    silent = [job.name for job in jobs if not CASE.search(logs.get(job.name, ""))]
    print(*(f"not ok - {name} reported no test\n" for name in silent), sep="", end="")
    counts = count_cases("".join(logs.values()), bool(silent) or not all(has_passed(logs[job.name]) for job in jobs))
    return counts._replace(skipped=max(counts.skipped, len(skips)))


def follow_ctest(lines: Iterable[str], jobs: list[Job], folder: pathlib.Path, on_pass: Callable[[Job], None]) -> None:
    """Prints results, failed cases and skips as they happen. Each job's output, which ctest prefixes with its number, goes to its own file."""
    def log_of(number: str) -> pathlib.Path:
        return folder / (re.sub("[/:]", ".", jobs[int(number) - 1].name) + ".log")

    for line in lines:
        if output := re.match(r"(\d+): (.*)", line):
            with log_of(output[1]).open("a") as log:
                print(output[2], file=log)
            if FAILED.match(output[2]) or SKIPPED.match(output[2]):
                print(f"!! {jobs[int(output[1]) - 1].name}: {output[2][:300]}")
        elif result := re.match(r" *\d+/\d+ Test +#(\d+)", line):
            print(re.sub(r"\.{4,}", "...", line), end="")
            if " Passed " not in line:
                print(f"!! see {log_of(result[1])}")
            elif is_flawless(log_of(result[1]).read_text()):
                on_pass(jobs[int(result[1]) - 1])


def run_jobs(jobs: list[Job], name: str, on_pass: Callable[[Job], None] = lambda _: None) -> dict[str, str]:
    """Prints each job's result and time, then why anything failed. Returns each job's log; they also stay in build/suite/NAME."""
    assert len({job.name for job in jobs}) == len(jobs), "two jobs have the same name, so one log would hide the other"
    folder = ROOT / "build/suite" / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    write_ctest_file(jobs, folder)
    at_once = SLOTS_PER_CORE * len(os.sched_getaffinity(0))
    command = ["ctest", "--verbose", "-j", str(at_once)]
    with subprocess.Popen(command, cwd=folder, env=settings.make_environment(), stdout=subprocess.PIPE) as ctest:
        follow_ctest((line.decode(errors="replace") for line in ctest.stdout or ()), jobs, folder, on_pass)
    call_shell("show_failures", str(folder / CTEST_LOG))
    return read_logs(folder / CTEST_LOG)


def read_seconds(log: str) -> float:
    """A job that couldn't start has no time."""
    return float([0, *re.findall(r"^Test time = +([\d.]+)", log, re.M)][-1])


def read_logs(path: pathlib.Path) -> dict[str, str]:
    return {log.split()[0]: log for log in re.split(r"^\d+/\d+ Testing: ", path.read_text(errors="replace"), flags=re.M)[1:]}
