"""Calls tests/suite in a scratch repository, or with the real table and nothing built."""
import contextlib
import io
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from unittest import mock

from support.harness import BIN, ROOT

sys.path.insert(0, str(ROOT / "tests/suite"))
import changes  # noqa: E402
import gate  # noqa: E402
import jobs  # noqa: E402
import main as suite  # noqa: E402
import plan  # noqa: E402
import tiers  # noqa: E402


def write(path, text="# new\n"):
    (changes.ROOT / path).parent.mkdir(parents=True, exist_ok=True)
    (changes.ROOT / path).write_text(text)


def commit(date="2030-01-01T12:00Z"):
    with mock.patch.dict(os.environ, GIT_COMMITTER_DATE=date):
        for words in ("add .", "-c user.name=Test -c user.email=test@example.com commit --allow-empty -m change"):
            assert changes.git_lines(*words.split()) is not None, words
    return changes.committed_head()


def write_release(version, built_from):
    write(f"tests/released/{version}/content.json", json.dumps({"build": f"autonomyd {version} ({built_from})"}))


@contextlib.contextmanager
def checkout():
    """A repository whose first commit is its newest release."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        with (mock.patch.object(changes, "ROOT", root), mock.patch.object(jobs, "ROOT", root),
              mock.patch.multiple(gate, ROOT=root, PASSED=root / "build/gate-passed", MARKS=root / "build/gate"),
              mock.patch.multiple(suite, LEFT_OUT=root / "build/left-out.txt", README_LOG=root / "build/readme.log"),
              mock.patch.dict(os.environ, AUTONOMY_TEST_BASE="", AUTONOMY_SEED="")):
            subprocess.run(["git", "init", "-q", folder], check=True)
            write("tools/lib.sh", "".join(f"{name}() {{ true; }}\n" for name in ("show_failures", "need_test_tools", "need_packages", "build")))
            write(".gitignore", "build\n")
            write_release("0.9.0", "0" * 12)
            write_release("0.10.0", commit())
            commit()
            yield root


def call_suite(*arguments, output=None):
    with mock.patch.object(sys, "argv", ["test", *arguments]), contextlib.redirect_stdout(output or io.StringIO()):
        return suite.main()


def run_scripts(scripts, *arguments, output=None):
    """Has the real ctest run shell scripts instead of the tests: a list of them, or a dictionary by name."""
    named = scripts if isinstance(scripts, dict) else {f"e2e/test_{number}": script for number, script in enumerate(scripts)}
    rows = [tiers.parse_row(f"{name} ordinary 1") for name in named]

    def make_jobs(_run, part, _base, _seed):
        return [jobs.Job(row.name, ["sh", "-c", named[row.name]], {"TIMEOUT": 60}) for row in part.chosen]
    with mock.patch.multiple(plan, make_plan=lambda *_: plan.Plan(rows, rows, []), make_jobs=make_jobs, make_tsan_jobs=lambda *_: [],
                             build_for=mock.Mock()):
        return call_suite(*arguments, output=output)


def plan_jobs(*arguments, changed=(), functions=(), seed=7, base=""):
    """The jobs of each ctest run by its name, and the names of those left out. The build under test stands in for each preset."""
    known, runs = jobs.list_cmake_jobs(BIN.parent.name), []
    with (mock.patch.multiple(suite, call_shell=mock.Mock(), report_left_out=(report := mock.Mock()), readme_beside=mock.MagicMock()),
          mock.patch.multiple(changes, changed_since=lambda _: list(changed), list_changed_functions=lambda _: set(functions),
                              find_base=lambda: ("c0ffee" if base in ("", "HEAD") else "", "the test")),
          mock.patch.multiple(jobs, list_cmake_jobs=lambda _: known, count_all=lambda *_: jobs.Counts(1, 0, 0),
                              run_jobs=lambda made, name, _: runs.append((name, made)) or {}),
          mock.patch.multiple(gate, PASSED=mock.Mock(), MARKS=pathlib.Path("/nonexistent")), mock.patch.object(plan, "build_for"),
          mock.patch.object(gate, "list_inputs"),
          mock.patch.dict(os.environ, AUTONOMY_TEST_BASE=base, AUTONOMY_SEED=str(seed))):
        assert call_suite(*arguments) == 0
    return runs, {row.name for call in report.call_args_list for row in call.args[0]}


def by_name(runs):
    return {job.name: job for _, made in runs for job in made}
