"""tools/zoo on this build: its list, its verdicts and its deadline."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from support.harness import BIN, ROOT, main
from support.network import free_base_port

sys.path.insert(0, str(ROOT / "chaos/zoo"))
from artifact import write_program  # noqa: E402
from cases_bad import LateCrashLoop  # noqa: E402
from cases_good import Plain  # noqa: E402
from catalog import find_cases  # noqa: E402
from verdict import Result, judge_problems, names_change  # noqa: E402

STUCK = '''
class Stuck(Good):
    """It blocks the event loop once its plan is under way."""

    async def before(self, fleet):
        pass

    async def during(self, fleet):
        while not fleet.hosts[0].was_reached:
            await asyncio.sleep(0.1)
        os.kill(os.getppid(), signal.SIGALRM)  # the deadline, however long this machine took to get here
        while True:
            time.sleep(1)
'''


def list_processes(folder):
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if folder.encode() in (words := pathlib.Path("/proc", pid, "cmdline").read_bytes()):
                found.append(words)
    return found


def zoo(*words, more="", code=0):
    """Returns the output and the records. Every run must clean up after itself."""
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "more").write_text(more)
        run = subprocess.run([ROOT / "tools/zoo", "--bin", BIN, "--port", str(free_base_port()), "--more", f"{folder}/more",
                              "--record", folder, *words], env={**os.environ, "TMPDIR": folder}, capture_output=True, text=True)
        assert run.returncode == code, run
        assert not list_processes(folder) and not list(pathlib.Path(folder).glob("zoo*")), list_processes(folder)
        return run.stdout + run.stderr, {path.stem: json.loads(path.read_text()) for path in pathlib.Path(folder).glob("*.json")}


def test_cases_are_listed_and_wrong_usage_is_refused():
    listed, _ = zoo("--list", more=STUCK)
    assert re.search(r"^errors +bad ", listed, re.M) and re.search(r"^stuck +good ", listed, re.M) and "model-labelled" in listed, listed
    assert not re.search(r"^\S+ +bad ", zoo("good", "--list")[0], re.M)
    for words in ["nonsense"], ["--jobs", "0"], ["--bin", ROOT / "docs"], ["--more", ROOT / "README.md"]:
        assert "error: " in zoo(*words, code=2)[0]


def test_every_program_loads_without_the_zoo():
    cases = find_cases([])
    assert len(cases) > 60
    for case in cases:
        exec(write_program(case).rpartition("\nShop(")[0], {})


def test_only_a_timely_problem_about_the_change_names_it():
    def judge(case, verdict, seconds, row):
        result = Result(verdict)
        judge_problems(result, case(), 60, [(seconds, row)] * names_change(row, "web", {"web-2"}))
        return result.verdict, len(result.notes)

    regressed = {"id": "rollout/web-2", "condition": "release_regressed", "rank": "harm", "subject": "", "text": "", "detail": ""}
    crashing = {**regressed, "id": "hosts/crashing", "condition": "crashing", "detail": "web 2 on web-h1: it has ended 3 times."}
    for row in regressed, crashing:  # the harm begins at 30 s
        assert [judge(LateCrashLoop, "MISSED", seconds, row) for seconds in (29, 96, 97)] == [("MISSED", 0), ("named", 1), ("MISSED", 1)]
    for row in {**regressed, "id": "rollout/web-1"}, {**crashing, "detail": "web-neighbour 1 on web-h1"}, {**crashing, "rank": "held"}:
        assert judge(LateCrashLoop, "MISSED", 40, row) == ("MISSED", 0), row
    assert [judge(Plain, "passed", 40, row) for row in (regressed, crashing)] == [("passed", 1), ("passed", 0)]


def test_deadline_ends_a_stuck_case_and_all_its_processes():
    said, records = zoo("plain", "--hosts", "1", "--deadline", "2", code=3)
    assert records["plain"]["verdict"] == "OVERDUE" and "0 of 1 (1 not judged)" in said, said
    said, _ = zoo("stuck", "--hosts", "1", "--prove", "300", more=STUCK, code=3)
    assert " in during" in said and "while releasing the change" in said and "plan stuck-2 " in said, said


def test_bad_change_is_caught_and_good_one_passes():
    said, records = zoo("errors", "plain", "--hosts", "2", "--prove", "20")
    assert records["errors"]["verdict"] == "caught" and records["errors"]["reached"] == 1, said
    assert records["plain"]["verdict"] == "passed" and records["plain"]["samples"], said
    assert "after completion: 1 of 1\n" in said and "stopped or held: 0 of 1\n" in said, said


if __name__ == "__main__":
    main(globals())
