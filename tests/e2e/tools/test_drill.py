"""A few rounds of each quick drill on this build, without bounds; and that a drill finds what it looks for."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import types
from contextlib import contextmanager

from harness import BIN, ROOT, main

for folder in ("faults", "drill"):
    sys.path.insert(0, str(ROOT / "chaos" / folder))
import drills  # pylint: disable=wrong-import-position
import world  # pylint: disable=wrong-import-position
from nodes import Cluster  # pylint: disable=wrong-import-position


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


def test_a_bound_that_is_not_kept_fails_and_is_named():
    run = drill("kill", "--rounds", "1", "--no-namespaces", "--bound", "kill.p99=0.001")
    assert run.returncode == 1, run
    assert "kill: p99 is " in run.stderr and "allowed are 0.001" in run.stderr, run


def test_wrong_usage_is_told():
    for words in (["nonsense"], ["kill", "--bound", "stale=0"], ["--bound", "p99"], ["--rounds", "0"], ["graceful", "--bound", "kill.p99=1"]):
        run = drill(*words)
        assert run.returncode == 2 and run.stderr, (words, run)


def test_a_write_that_is_in_no_trail_is_lost():
    with folder() as out:
        cluster = Cluster(world.Loopback(), out / "nodes", BIN / "autonomyd", 3, "")
        said = []
        run = types.SimpleNamespace(cluster=cluster, out=out, arguments=types.SimpleNamespace(every=2), say=said.append)
        try:
            cluster.start()
            writes = drills.Writes(run)
            writes.resumed(time.monotonic_ns())
            told = writes.end()
            assert told and writes.lost() == 0 and not said
            told.append(told[-1]._replace(number=told[-1].number + 1))
            assert writes.lost() == 1 and len(said) == 3, said
        finally:
            cluster.end()


main(globals())
