"""tools/chaos checks the seven promises about hosts with real agents, and keeps its list of expected failures true."""
import subprocess
import sys
import tempfile
from unittest import mock

from support.harness import BIN, ROOT, main

sys.path.insert(0, str(ROOT / "chaos/faults"))
import promises  # noqa: E402


def test_every_promise_is_exercised_and_only_the_listed_cases_fail():
    with tempfile.TemporaryDirectory(prefix="chaos-") as folder:
        run = subprocess.run([sys.executable, ROOT / "chaos/faults/main.py", "--bin", BIN, "--out", folder, "--nodes", "3", "--seed", "1",
                              "--minutes", "0.02", "--rate", "100", "--clients", "24", "--faults", "outage,dead-versions", "--each",
                              "--trials", "all"], capture_output=True, text=True, timeout=900, check=False)
    print(run.stdout)
    assert run.returncode == 0, (run.returncode, run.stdout[-1500:], run.stderr[-1000:])
    assert all(f"{title}: held in" in run.stdout for title in promises.PROMISES.values())
    assert run.stdout.count("expected failure") == len(promises.EXPECTED_FAILURES)
    assert "not exercised" not in run.stdout
    assert all(case in run.stdout for case in ("new-host", "dead-destination", "repeated-undo", "broken-apply", "frozen-node", "last-release"))


def test_expected_failure_excuses_only_its_own_case_and_must_fail():
    with mock.patch.dict(promises.EXPECTED_FAILURES, {("stays-up", "known"): "why"}, clear=True):
        for promise, case, faults, violations, line in [("stays-up", "known", ["down"], 0, "known (why): failed: down"),
                                                        ("stays-up", "known", [], 1, "known (why): PASSED UNEXPECTEDLY"),
                                                        ("stays-up", "other", ["down"], 1, "It stays up: BROKEN in 1 of 1"),
                                                        ("comes-back", "known", ["down"], 1, "It stays up: not exercised"),
                                                        ("stays-up", "other", [], 0, "known (why): not exercised")]:
            said = []
            record = promises.Promises(said.append)
            record.judge(promise, case, faults)
            assert len(said) == violations and line in "\n".join(record.describe()), (said, record.describe())


if __name__ == "__main__":
    main(globals())
