"""tools/mutate finds each condition, breaks exactly one, and tells a break that a test notices from one that none does."""
import os
import pathlib
import runpy
import subprocess
import tempfile
import types

from support.harness import ROOT, main

mutate = types.SimpleNamespace(**runpy.run_path(str(ROOT / "tools/mutate")))
SOURCE = r"""#include <stdio.h>
#define BOTH(a, b) ((a) && \
                    (b))
#define CHECK(condition) (void)(condition)
/* if (comment && more) */
static int decide(int a, int b, int c)
{
    const int in[] = {a, b}, is_any = (in[0] > 0 || b != '(') && c;
    CHECK(a >= 0 && b >= 0);
    if (puts("a && b") < 0)
        return -1;
    return a == 1 ? is_any : a &&
                             b || c;
}
int main(void)
{
    return decide(0, 1, 0);
}
"""


def run_tool(*arguments):
    return subprocess.run([ROOT / "tools/mutate", *arguments], capture_output=True, text=True, check=False)


def test_each_condition_is_found_and_broken_alone():
    conditions = mutate.find_conditions("a.c", SOURCE)
    assert [(found.line, found.text, found.forced) for found in conditions] == [
        (8, "(in[0] > 0 || b != '(')", 1), (8, "in[0] > 0", 0), (8, "b != '('", 0), (8, "c", 1), (10, 'puts("a && b") < 0', -1),
        (12, "a", 1), (13, "b", 1), (13, "c", 0)], conditions
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "a.c").write_text(mutate.add_hooks("a.c", SOURCE, conditions))
        subprocess.run(["cc", "-o", "a", "a.c"], cwd=folder, check=True, env={**os.environ, "LD_PRELOAD": ""})

        def run(**variables):
            return subprocess.run([folder / "a"], env=variables, stdout=subprocess.DEVNULL, check=False).returncode
        assert run(MUTATE_LOG=str(folder / "log")) == 0
        assert (folder / "log").read_text().split() == ["2", "3", "4", "5"]
        assert [run(MUTATE=str(number)) for number in range(8)] == [0, 0, 0, 0, 255, 1, 0, 0]


def test_sample_is_repeatable_and_bad_input_is_refused():
    first, again, other = (run_tool("agent/core/", "--dry-run", "--seed", seed).stdout.splitlines() for seed in "112")
    assert len(first) == 40 and first == again != other
    for line in "", "docs", "/etc", "../main", "agent/core --only (", "agent/core --only no-such", "agent/core --tests no-such":
        ended = run_tool(*line.split())
        assert ended.returncode == 2 and "Traceback" not in ended.stderr, ended


def test_break_survives_only_without_its_test():
    """The same break meets its own test, and one that never calls it."""
    for tests, code, verdict in ("sync/test_second_state", 0, "caught"), ("sync/test_node_choice", 1, "SURVIVED"):
        ended = run_tool("agent/sync", "--only", "drop `lacks_rollback", "--tests", tests)
        assert ended.returncode == code and ended.stdout.startswith(verdict) and f"{code} of 1 breaks survived" in ended.stdout, ended


if __name__ == "__main__":
    main(globals())
