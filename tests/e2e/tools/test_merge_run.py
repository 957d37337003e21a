"""A merge run counts changes from the right commit, runs what they concern within its budget, and names all that it leaves out."""
import collections
import io
import os
import re
from unittest import mock

from support.harness import BIN, main
from suite_fixture import by_name, changes, checkout, commit, plan, plan_jobs, run_scripts, suite, tiers, write, write_release

import budget
import subjects
import times

HEADER = "fsm/rollout/record/plan.h"


def name_end_to_end_jobs(runs):
    return {name.replace("/secure_", "/"): job for name, job in by_name(runs).items() if name.startswith("e2e/")}


def count_seconds(jobs):
    return sum(job.properties["COST"] for job in jobs)


def test_base_is_named_or_the_fork_or_before_the_last_day():
    with checkout() as root:
        release = changes.find_release_commit()
        assert changes.find_base() == (release, "the last release")
        old, yesterday = commit("2030-01-02T12:00Z"), commit("2030-01-03T23:00Z")
        assert changes.find_base()[0] == old
        commit("2030-01-04T01:00Z")
        assert changes.find_base()[0] == old, "midnight must not hide the last hours"
        morning = commit("2030-01-04T08:00Z")
        commit("2030-01-04T20:00Z")
        assert changes.find_base()[0] == yesterday
        for main_is_at, base in ("HEAD", yesterday), (morning, morning):
            changes.git_lines("update-ref", "refs/remotes/origin/main", main_is_at)
            assert changes.find_base()[0] == base
        for named, base in (old[:8], old), ("0" * 40, ""), ("--all", ""):
            with mock.patch.dict(os.environ, AUTONOMY_TEST_BASE=named):
                assert changes.find_base()[0] == base
        changes.git_lines("update-ref", "-d", "refs/remotes/origin/main")
        write_release("0.11.0", morning)
        assert changes.find_base()[0] == morning
        (root / ".git").rename(root / "history")
        assert changes.find_base()[0] == "" and changes.changed_since("") is None


def test_run_without_a_base_leaves_nothing_out():
    assert by_name(plan_jobs(base="orgin/main")[0]).keys() == by_name(plan_jobs("--all")[0]).keys()


def test_fix_redraws_nothing():
    with checkout():
        seeds = []
        for date in "2030-01-01T13:00Z", "2030-01-01T18:00Z", "2030-01-02T18:00Z":
            write("fsm/fsm.c", date)
            commit(date)
            seeds.append(changes.choose_seed(changes.find_base()[0]))
        assert seeds[0] == seeds[1] != seeds[2], seeds


def test_function_counts_as_changed_if_its_code_differs():
    with checkout():
        write("tests/e2e/api/test_a.py", "def test_same(): pass\ndef test_edited(): pass\ndef test_gone(): pass\n")
        write("tests/e2e/api/test_gone.py", "def test_b(): pass\n")
        base = commit()
        (changes.ROOT / "tests/e2e/api/test_gone.py").unlink()
        write("tests/e2e/api/test_a.py", "def helper(): pass\ndef test_same():\n    pass  # why\ndef test_edited(): helper()\n")
        write("tests/e2e/agent/relay/test_new.py", "def test_c(): pass\n")
        assert changes.list_changed_functions(base) == {"e2e/api/test_a:test_edited", "e2e/agent/relay/test_new:test_c"}
        write("node/größe/a.c")
        assert "node/größe/a.c" in changes.changed_since(base)


def test_each_folder_has_its_subjects():
    for path, names in (("fsm/rollout/hosts/slot_state.c", "rollout"), ("node/api/rollout/a.c", "rollout"), ("fsm/trail/a.c", "trail"),
                        ("base/kv/kv.c", "cluster failing-calls chaos"), ("agent/core/core.c", "agent fleet flags"), ("node/http/a.c", "api"),
                        ("docs/proxy.md", "manual interop"), ("README.md", "manual"), ("fsm/rollout/README.md", ""),
                        ("base/levels.h,tests/unit/a.c", "upgrade upgrades *"), ("tests/e2e/api/test_burst.py", "e2e/api/test_burst api")):
        assert subjects.list_subjects(path.split(",")) == {name.replace("*", subjects.EVERY_SUBJECT) for name in names.split()}, path
    for path in "support/harness.py", "external/npm.py", "services/outages.py":
        assert subjects.EVERY_SUBJECT in subjects.find_subjects(f"tests/e2e/{path}"), path
    rows = tiers.read_rows(tiers.TABLE.read_text())
    named = {name for _, names in subjects.ROWS for name in names} - {subjects.EVERY_SUBJECT}
    assert named <= {subjects.subject_of(row) for row in rows if plan.is_end_to_end(row)}, "a row names a subject that has no test"
    for path in "node/novel/a.c", "base/novel/a.c", "novel/a.c":
        try:
            subjects.check_table(["fsm/fsm.c", path])
        except ValueError as error:
            assert f"no row for {path[:-4]};" in str(error)
        else:
            raise AssertionError(f"{path} has no row")


def test_change_selects_its_subject_within_the_budget():
    everything = name_end_to_end_jobs(plan_jobs("--all")[0])
    quick = set(name_end_to_end_jobs(plan_jobs("--quick")[0]))
    spent, secure = {}, {}
    for path, subject in (HEADER, "e2e/rollout/"), ("docs/edge.md", "e2e/manual/"), ("base/arena.c", "e2e/"):
        runs, left_out = plan_jobs("--readme", changed=[path])
        ran = name_end_to_end_jobs(runs)
        assert [name for name, _ in runs] == ["checks", "references", "merge"]
        assert sorted([*ran, *left_out, *quick]) == sorted(everything), "each job runs, is listed, or runs in the clean root"
        spent[path] = count_seconds(ran.values())
        assert spent[path] <= budget.BUDGET_S
        for name, job in ran.items():
            is_secure = "AUTONOMY_SECURITY=on" in job.properties["ENVIRONMENT"]
            assert secure.setdefault(name, is_secure) == is_secure, "another change must not take a job's sanitizers"
        if subject != "e2e/":
            assert not [name for name in left_out if name.startswith(subject) and everything[name].properties["COST"] < 60]
            assert count_seconds(job for name, job in ran.items() if not name.startswith(subject)) >= budget.ROTATION_S
    assert {name.split("/")[1] for name in ran} == {name.split("/")[1] for name in set(everything) - quick}, "shared code concerns all"
    able = name_end_to_end_jobs(plan_jobs("--secure")[0]).keys() & name_end_to_end_jobs(plan_jobs("--release", "ordinary")[0]).keys()
    drawn = ["AUTONOMY_SECURITY=on" in job.properties["ENVIRONMENT"] for seed in range(10)  # one seed's share varies too much
             for name, job in name_end_to_end_jobs(plan_jobs("--readme", changed=["base/arena.c"], seed=seed)[0]).items() if name in able]
    assert len(drawn) / 10 < sum(drawn) < len(drawn) / 3, (sum(drawn), len(drawn))
    assert spent["docs/edge.md"] < spent[HEADER] / 2
    assert quick <= set(name_end_to_end_jobs(plan_jobs()[0])), "without the clean root, the quick tests run here"


def test_changed_functions_run_even_over_the_budget():
    rows = [tiers.parse_row(f"e2e/api/test_a:test_{number} ordinary 100") for number in range(70)]
    choice = budget.choose_jobs(rows, {row.name for row in rows[:50]}, {"cli"}, 1)
    assert choice.changed == rows[:50] and budget.count_seconds(choice.drawn) == budget.ROTATION_S and not choice.selected
    assert len(choice.left_out) == 20 - budget.ROTATION_S // 100
    function = "e2e/cluster/test_faults:" + next(iter(changes.list_functions("e2e/cluster/test_faults")))
    assert function in name_end_to_end_jobs(plan_jobs(functions=[function])[0])
    stressed = by_name(plan_jobs("--stress", functions=[function])[0])
    assert sorted(stressed) == [f"{function}.{number}" for number in (1, 2, 3)] and all("LD_PRELOAD" in str(job) for job in stressed.values())


def test_rotation_reaches_every_job_and_no_costly_one():
    with mock.patch.object(plan.jobs, "list_cmake_jobs", return_value=plan.jobs.list_cmake_jobs(BIN.parent.name)):
        rows = [row for row in plan.list_rows(plan.MERGE, set()) if plan.is_end_to_end(row) and row.tier in plan.MERGE_TIERS + plan.COSTLY_TIERS]
    drawn = {row for seed in range(300) for row in budget.choose_jobs(rows, set(), set(), seed).drawn}
    assert drawn == {row for row in rows if row.tier in tiers.MERGE_TIERS}
    for base, is_run in ("", False), ("HEAD", True):
        assert ("e2e/package/test_install" in by_name(plan_jobs(changed=["tools/package"], base=base)[0])) == is_run


def test_gate_runs_every_function_of_every_merge_run_once():
    def list_played(runs):
        played = collections.Counter()
        for name, job in name_end_to_end_jobs(runs).items():
            program = name.partition(":")[0]
            words = job.command[2:]
            played.update((program, function) for function in changes.list_functions(program)
                          if function in words or not (":" in name or f"-{function}" in words))
        return played
    gate_runs, _ = plan_jobs("--release")
    all_runs, _ = plan_jobs("--all")
    by_gate, by_all = list_played(gate_runs), list_played(all_runs)
    assert set(by_all) < set(by_gate) and set(by_gate.values()) == {1} and len(by_all) > 500
    merge = {name for name in by_name(plan_jobs()[0]) if not name.startswith("e2e/")}
    assert merge <= set(by_name(gate_runs)) and {"sim/drawn_bad_days", "sim/pinned_lost_uninstall", "tidy/lint"} <= merge
    assert not [job for job in by_name(gate_runs + all_runs).values() if re.search(r"FIFTH=\d", str(job.properties))]
    assert not [job for name, job in by_name(gate_runs).items() if name.startswith(("e2e", "sim")) and "build/optimised" in str(job)]


def test_failed_check_ends_the_run():
    with checkout() as root:
        later = f"touch {root}/ran; echo 'ok - a'"
        for first in "tidy/format", plan.REFERENCES[0]:
            assert run_scripts({first: "echo 'not ok - a'; false", "unit/test_a": later}) == 1 and not (root / "ran").exists()
        assert run_scripts({"tidy/format": "echo 'ok - a'", "unit/test_a": later}) == 0 and (root / "ran").exists()


def test_clean_root_must_pass_and_may_not_skip():
    with checkout():
        for script, total in ("echo 'ok - a'", "2 passed, 0"), ("echo 'skip - a: why'", "1 passed, 1"), ("echo 'ok - a'; false", "1 passed, 1"):
            with mock.patch.object(suite, "README_TEST", ["sh", "-c", script]):
                code = run_scripts(["echo 'ok - b'"], "--readme", output=(output := io.StringIO()))
            assert code == int(total[-1]) and output.getvalue().endswith(f"\n{total} failed, 0 skipped\n"), output.getvalue()


def test_times_come_from_jobs_that_passed():
    def log(lines, seconds, verdict="Passed"):
        return f"{lines}\n<end of output>\nTest time = {seconds} sec\nTest {verdict}.\n"
    table = ("# unit/test_a quick 1\nunit/test_a  ordinary   1\nunit/test_b  ordinary  10\nunit/test_c  ordinary  10\n"
             "e2e/test_a   ordinary 200  plain\ne2e/test_a:test_3 long  9\ne2e/test_b   ordinary  50\n")
    logs = {"unit/test_a": log("", 30.2), "unit/test_b": log("", 11), "unit/test_c": log("", 90, "Failed"),
            "e2e/test_a:test_1": log("ok - test_1 (30.0 s)", 31), "e2e/test_a:test_2": log("ok - test_2 (40.0 s)", 41),
            "e2e/test_b:test_1": log("ok - test_1 (1.0 s)", 2)}
    with mock.patch.object(changes, "list_functions", return_value=["test_1", "test_2", "test_3"]):
        assert times.rewrite_table(table, logs) == table.replace("ordinary   1", "ordinary  30").replace("200", " 70")


if __name__ == "__main__":
    main(globals())
