"""The suite loses no test, takes no failure for a pass, and keeps test programs apart."""
import contextlib
import io
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
from unittest import mock

from harness import ROOT, Skip, main
from network import can_isolate, free_port

sys.path.insert(0, str(ROOT / "tests/suite"))
import jobs  # noqa: E402
import main as suite  # noqa: E402
import passed  # noqa: E402
import tiers  # noqa: E402

TABLE = "unit/* ordinary 1\ne2e/test_a quick 5\ne2e/test_a:test_slow long 50\ne2e/test_a:test_big sizes 90 N=9\n"
PROGRAMS = ["unit/test_u", "e2e/test_a"]


def refusal(table, programs):
    try:
        tiers.assign_tiers(table, programs)
    except ValueError as error:
        return str(error)
    return ""


def run_program(text, *arguments, **variables):
    script = f"import os, signal, socket, harness\n{text}\nharness.main(globals())"
    return subprocess.run([sys.executable, "-c", script, *arguments], cwd=ROOT / "tests/e2e", env={**os.environ, **variables},
                          capture_output=True, text=True, timeout=60, check=False)


def write(path, text="# new\n"):
    (passed.ROOT / path).parent.mkdir(parents=True, exist_ok=True)
    (passed.ROOT / path).write_text(text)


def commit():
    for words in ("init", "add .", "-c user.name=Test -c user.email=test@example.com commit --allow-empty -m change"):
        assert passed.git_lines(*words.split()) is not None, words


def test_table_and_tests_must_agree():
    assert refusal(TABLE, PROGRAMS) == ""
    assert "e2e/test_new has no tier" in refusal(TABLE, [*PROGRAMS, "e2e/test_new"])
    assert "e2e/test_new has no tier" in refusal(TABLE + "e2e/test_new:test_one long 1", [*PROGRAMS, "e2e/test_new"])
    assert "no such test: e2e/test_gone" in refusal(TABLE + "e2e/test_gone long 1", PROGRAMS)
    assert "unknown tier" in refusal(TABLE.replace("long", "lnog"), PROGRAMS)
    assert "a row of its own" in refusal(TABLE + "e2e/* long 1", PROGRAMS)


def test_each_function_runs_in_its_tier():
    rows = tiers.assign_tiers(TABLE, PROGRAMS)
    text = "def test_fast(): pass\ndef test_slow(): pass\ndef test_big(): pass"
    ran = {row.tier: [word for word in run_program(text, *tiers.function_arguments(row, rows)).stdout.split() if word.startswith("test_")]
           for row in rows if row.program == "e2e/test_a"}
    assert ran == {"quick": ["test_fast", "test_big"], "long": ["test_slow"], "sizes": ["test_big"]}, ran
    assert run_program(text, "-test_renamed").returncode == 1
    assert {row for run in suite.PARTS.values() for row in suite.choose_rows(run, rows)} == set(rows)


def test_seed_chooses_the_secure_quarter():
    rows = [tiers.parse_row(f"e2e/test_{number} ordinary 1 {'plain' * (number >= 20)}") for number in range(24)]
    drawn = [suite.choose_secure_rows(suite.Run(tiers.ORDINARY, secure="quarter"), rows, seed) for seed in (0, *range(40))]
    assert drawn[0] == drawn[1] and all(len(some) == 5 for some in drawn)
    assert {row for some in drawn for row in some} == set(rows[:20])


def test_change_pulls_a_part_in_until_it_has_passed():
    with tempfile.TemporaryDirectory() as name, mock.patch.object(passed, "ROOT", pathlib.Path(name)):
        def is_pulled_in():
            return tiers.is_pulled_in("console", passed.changed_since_baseline("console"))

        write(passed.RECORD)
        assert is_pulled_in(), "without a history, anything may have changed"
        commit()
        assert not is_pulled_in()
        write("node/console/page.js")
        commit()
        assert is_pulled_in() and passed.describe_age("console") == "has never passed"
        passed.record_pass("console", passed.committed_head(), 1, 0)
        commit()
        assert "(this code)" in passed.describe_age("console")
        write("node/node.c")
        assert passed.committed_head() is None
        commit()
        assert not is_pulled_in() and "(2 commits ago)" in passed.describe_age("console")
        write("node/console/app.js")
        assert is_pulled_in()


def test_part_resumes_only_after_a_correction_to_a_test():
    def run_after(path, text):
        """Returns the programs that ran, and whether the part passed."""
        write(path, text)
        commit()
        write("build/ran", "")
        with contextlib.redirect_stdout(io.StringIO()):
            suite.run_tests("long", suite.PARTS["long"], 1, record=True)
        return "".join(sorted((root / "build/ran").read_text())), passed.changed_since_passed("long") == []

    def program(name, last_line=""):
        return f"if __name__ == '__main__': open('../../ran', 'a').write('{name}')\nprint('ok - it')\n{last_line}\n"

    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        a, b, c = paths = [f"tests/e2e/some/test_{name}.py" for name in "abc"]
        made = [jobs.Job(path.removeprefix("tests/"), [sys.executable, str(root / path)], {}) for path in paths]
        with mock.patch.object(passed, "ROOT", root), mock.patch.object(jobs, "ROOT", root), mock.patch.object(suite, "prepare_jobs") as prepare:
            prepare.return_value = made
            write("tools/lib.sh", "show_failures() { true; }")
            write(".gitignore", "build\n__pycache__\n")
            write(passed.RECORD)
            write(a, program("a"))
            write(b, program("b", "import test_a"))
            assert run_after(c, program("c", "exit(1)")) == ("abc", False)
            assert run_after(c, program("c", "exit(1)")) == ("abc", False), "a test was retried by itself"
            assert run_after(c, program("c")) == ("c", True)
            assert run_after(a, program("a", "pass")) == ("ab", True)
            assert run_after("node/main.c", "changed") == ("abc", True)


def test_silence_is_no_pass():
    assert jobs.count_cases("ok - a\n[  PASSED  ] 3 test(s).\nskip - b: why\n", False) == (4, 0, 1)
    assert jobs.count_cases("ok - a\n", True).failed == 1
    assert jobs.count_cases("ok - a\nnot ok - b\n", False).failed == 1
    assert jobs.count_cases("skip - b: why\n", False).failed == 1


def test_hang_ends_at_the_deadline_and_says_where():
    ended = run_program("def test_hangs(): signal.pause()", AUTONOMY_DEADLINE_S="1")
    assert ended.returncode == 1 and "in test_hangs" in ended.stdout and "not ok - test_hangs: still running" in ended.stdout, ended


def test_programs_share_no_port():
    if not can_isolate():
        raise Skip("NOT CHECKED: this kernel allows no network namespaces")
    address = ("127.0.0.1", free_port())
    text = f"def test_listens():\n    with socket.create_server({address}): socket.create_connection({address})"
    with socket.create_server(address):
        ended = run_program(text)
    assert ended.returncode == 0, ended


if __name__ == "__main__":
    main(globals())
