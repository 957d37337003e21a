"""A few rounds of each quick drill on this build, without bounds."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
from contextlib import contextmanager

from support.harness import BIN, ROOT, main

sys.path.insert(0, str(ROOT / "chaos/faults"))
import world  # pylint: disable=wrong-import-position


@contextmanager
def folder():
    path = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-drill-"))
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


def drill(*words, timeout_s=400):
    with folder() as out:
        return subprocess.run([sys.executable, str(ROOT / "chaos/drill/main.py"), *words, "--bin", str(BIN), "--out", str(out / "run")],
                              capture_output=True, text=True, timeout=timeout_s, check=False)


def test_leaders_go_in_every_way_and_nothing_is_lost():
    wanted = ["graceful", "kill", "stop", "pause"] + (["isolate", "rejoin"] if world.isolation()[0] else [])
    run = drill(*wanted, "--rounds", "2", "--cut", "2", "--output", "json")
    assert run.returncode == 0, run
    results = json.loads(run.stdout)["drills"]
    assert [r["drill"] for r in results] == wanted
    for result in results:
        print({k: v for k, v in result.items() if k not in ("samples", "violations")})
        assert result["rounds"] == 2 and result["writes"] > 0 and result["lost"] == 0 and 0 < result["p50"] <= result["max"], result
        assert "reads" not in result or (result["reads"] > 0 and result["stale"] == 0), result


def test_secure_cluster_is_drilled():
    run = drill("kill", "--rounds", "1", "--secure")
    assert run.returncode == 0, run


def test_a_bound_that_is_not_kept_fails_and_is_named():
    run = drill("kill", "--rounds", "1", "--no-namespaces", "--bound", "kill.p99=0.001")
    assert run.returncode == 1, run
    assert "kill: p99 is " in run.stderr and "allowed are 0.001" in run.stderr, run


def test_wrong_usage_is_told():
    for words in (["nonsense"], ["kill", "--bound", "refused=0"], ["--bound", "p99"], ["--rounds", "0"], ["graceful", "--bound", "kill.p99=1"]):
        run = drill(*words)
        assert run.returncode == 2 and run.stderr, (words, run)


main(globals())
