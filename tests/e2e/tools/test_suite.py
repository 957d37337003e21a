"""The suite loses no test, takes no failure for a pass, and keeps test programs apart."""
import contextlib
import io
import os
import pathlib
import select
import socket
import subprocess
import sys
import tempfile
from unittest import mock

from support.harness import BIN, ROOT, Skip, main
from support.network import can_isolate, free_port
from suite_fixture import by_name, changes, checkout, commit, gate, jobs, plan, plan_jobs, run_scripts, tiers, write

TABLE = "unit/* ordinary 1\ne2e/test_a quick 5\ne2e/test_a:test_slow long 50\ne2e/test_a:test_big sizes 90 N=9\n"
PROGRAMS = ["unit/test_u", "e2e/test_a"]


def refusal(table, programs):
    try:
        tiers.assign_tiers(table, programs)
    except ValueError as error:
        return str(error)
    return ""


def run_program(text, *arguments, **variables):
    script = f"import os, signal, socket\nfrom support import harness\n{text}\nharness.main(globals())"
    return subprocess.run([sys.executable, "-c", script, *arguments], cwd=ROOT / "tests/e2e", env={**os.environ, **variables},
                          capture_output=True, text=True, timeout=60, check=False)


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
    assert {row for run in plan.PARTS.values() for row in plan.choose_rows(run, rows)} == set(rows)


def test_seed_chooses_the_sanitized_quarter():
    rows = [tiers.parse_row(f"e2e/test_{number} ordinary 1 {'plain' * (number >= 20)}") for number in range(24)]
    drawn = [plan.choose_sanitized_rows(plan.GATE, rows, seed) for seed in (0, *range(40))]
    assert drawn[0] == drawn[1] and all(len(some) == 5 for some in drawn)
    assert {row for some in drawn for row in some} == set(rows[:20])


def test_gate_is_its_parts_in_one_run():
    whole, parts = by_name(plan_jobs("--release")[0]), by_name(plan_jobs("--release", *plan.GATE_PARTS)[0])
    assert whole == parts and {name.split("/")[0] for name in whole} == {"unit", "tsan", "fuzz", "tidy", "sim", "e2e"}
    assert "e2e/package/test_clean_machine" not in whole and "LD_PRELOAD" not in str(whole)


def test_every_kind_of_run_has_unique_names_and_its_fixtures():
    for line in ("", "--all", "--quick", "--release", "--scheduled", "--secure", "--slow-calls", "--machines", "--containers",
                 "--only fuzz/decoders"):
        runs, _ = plan_jobs(*line.split())
        assert runs and (line != "--scheduled" or [name for name, _ in runs] == list(plan.SCHEDULED_PARTS)), line
        for _, run in runs:
            needed, made = ({name for job in run for name in job.properties.get(f"FIXTURES_{key}", [])} for key in ("REQUIRED", "SETUP"))
            assert len({job.name for job in run}) == len(run) > 0 and needed <= made, line


def test_gate_passes_only_whole_and_on_one_commit():
    good = "echo 'ok - a'"
    with checkout() as root:
        for bad, merge_code in (("echo 'skip - b: why'", 0), ("echo '[  SKIPPED ] b'", 0), ("echo 'not ok - b'", 1), ("kill -9 $$", 1),
                                ("true", 1)):
            assert run_scripts([good], "--release") == 0 and gate.PASSED.read_text().strip() == changes.committed_head()
            for _ in range(2):
                assert run_scripts([good, bad], "--release") == 1 and not gate.PASSED.exists(), bad
            assert run_scripts([good, bad]) == merge_code, bad
        assert run_scripts([good], "--release", "chaos") == 0 and not gate.PASSED.exists()
        for change in "touch", "rm":
            assert run_scripts([good, f"{change} {root}/stray; {good}"], "--release") == 0 and not gate.PASSED.exists()


def test_gate_repeats_only_what_a_commit_concerns():
    def run_gate(*parts):
        (root / "build/ran").write_text("")
        assert run_scripts({name: f"echo {name} >>{root}/build/ran; echo 'ok - a'" for name in names}, "--release", *parts) == 0
        return sorted((root / "build/ran").read_text().split())

    with checkout() as root:
        write("tests/e2e/test_code.py", 'HINT = "no curl; tools/test installs it"')
        write("tests/e2e/test_page.py", "from api.test_proxy import PAGE")
        write("tests/e2e/api/test_proxy.py", 'PAGE = ROOT / "docs/page.md"')
        write("build/ran")
        commit()
        names = ["e2e/test_code"]
        assert run_gate("chaos") == names and not gate.PASSED.exists()
        names += ["e2e/test_page", "tidy/docs"]
        assert run_gate() == names[1:] and run_gate() == []
        for path, repeated in (("docs/page.md", names[1:]), ("docs/other.md", names[2:]), ("docs/runbooks/quorum-loss.md", names),
                               ("fsm/fsm.c", names), ("tests/e2e/test_other.py", names[2:]), ("tests/e2e/support/harness.py", names),
                               ("tests/e2e/api/test_proxy.py", names[1:])):
            write(path)
            assert run_gate() == names and not gate.PASSED.exists(), "a change that isn't committed"
            head = commit()
            assert run_gate() == repeated and gate.PASSED.read_text().strip() == head, path


def test_job_that_finds_its_documents_depends_on_all():
    files = {path: path for path in ("docs/a.md", "docs/runbooks/b.md", "docs/security.md")}
    with checkout():
        for text, read in (('ROOT / "docs" / "a.md"', ["docs/a.md"]), ("curl_with_token(cluster)", ["docs/security.md"]),
                           ('rglob("*.md")', [*files]), ('f"docs/runbooks/{name}.md"', [*files]), ('copy(ROOT / "docs")', [*files])):
            write("tests/e2e/test_a.py", text)
            assert gate.list_inputs(jobs.Job("e2e/test_a", [], {}), files) == read, text


def test_gate_compares_speed_before_its_tests():
    runs, _ = plan_jobs("--release")
    assert [name for name, _ in runs] == ["checks", "references", "speed", "release"]
    assert [job.name for job in runs[2][1]] == ["e2e/tools/test_speed"] and "e2e/tools/test_speed" not in by_name(runs[3:])


def test_deadline_of_a_computing_job_counts_processor_time():
    def run_job(script):
        with mock.patch.object(jobs, "deadline_s", lambda _: 1), mock.patch.multiple(jobs, CLEAN_UP_S=0, STARVED_FACTOR=600):
            job = jobs.schedule_job(jobs.Job("sim/a", ["sh", "-c", script], {}), tiers.parse_row("sim/a ordinary 1"), 1)
        return jobs.has_passed(jobs.run_jobs([job], "deadline")["sim/a"])

    with checkout(), contextlib.redirect_stdout(io.StringIO()):
        assert run_job("sleep 2; echo 'ok - a'")
        assert not run_job("while :; do :; done")


def test_failure_shows_while_its_program_runs():
    with checkout() as root, open(root / "shown", "w", buffering=1) as shown:
        script = f"printf 'the reason \\377\\nnot ok - b\\n'; until grep -q 'test_1: not ok - b' {shown.name}; do sleep 0.1; done; echo seen"
        assert run_scripts(["true", script], output=shown) == 1
        assert (root / "build/suite/merge/e2e.test_1.log").read_text().endswith("the reason \ufffd\nnot ok - b\nseen\n")


def test_silence_is_no_pass():
    assert jobs.count_cases("ok - a\n[  PASSED  ] 3 test(s).\nskip - b: why\n", False) == (4, 0, 1)
    assert jobs.count_cases("ok - a\n", True).failed == 1
    assert jobs.count_cases("ok - a\nnot ok - b\n", False).failed == 1
    assert jobs.count_cases("skip - b: why\n", False).failed == 1


def test_hang_ends_at_the_deadline_and_says_where():
    ended = run_program("def test_hangs(): signal.pause()", AUTONOMY_DEADLINE_S="1")
    assert ended.returncode == 1 and "in test_hangs" in ended.stdout and "not ok - test_hangs: still running" in ended.stdout, ended


def test_shell_settings_reach_no_test():
    """The shell names a cluster in each way that the command line knows. Nothing but this test keeps the programs from its socket."""
    with tempfile.TemporaryDirectory() as home, socket.create_server(("127.0.0.1", 0)) as own_cluster:
        url, config = f"http://127.0.0.1:{own_cluster.getsockname()[1]}", pathlib.Path(home, ".config")
        for name, text in ("autonomy/config.yaml", f"orchestrator:\n  url: {url}\n"), ("git/config", "[user]\nname = Kept\n"):
            (config / name).parent.mkdir(parents=True)
            (config / name).write_text(text)
        ask = f"{BIN}/autonomy ha status --timeout 1s 2>&1 | grep 'no server is configured'"
        check = f"{ask} && [ -z $AUTONOMY_OPERATOR$EDGED_SOCKET ] && echo 'ok - a'"
        shell = {"AUTONOMY_OPERATOR": "me", "EDGED_SOCKET": f"{home}/ctl.sock", "AUTONOMY_ORCHESTRATOR_URL": url}
        for variables in shell, {"HOME": home}, {"XDG_CONFIG_HOME": str(config)}:
            git = "" if variables is shell else "git config --get-all user.name | grep Kept && "
            program = f"import os, sys; from support import harness; sys.exit(bool(os.system({git + check!r})))"
            ended = subprocess.run([sys.executable, "-c", program], cwd=ROOT / "tests/e2e", env={**os.environ, **variables}, check=False)
            assert ended.returncode == 0, variables
            with checkout(), mock.patch.dict(os.environ, variables):
                assert run_scripts([git + check], "--quick") == 0, variables
        assert not select.select([own_cluster], [], [], 0)[0]
        for variables in shell, {"HOME": home}:  # without the harness, they do reach it
            subprocess.run(ask, shell=True, env={**os.environ, **variables}, check=False)
            assert select.select([own_cluster], [], [], 0)[0], variables
            while select.select([own_cluster], [], [], 0)[0]:
                own_cluster.accept()[0].close()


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
