#!/usr/bin/env python3
"""Records logs with a release's state machine, and keeps those that add coverage of the rollout code, with that release's digests.

  git worktree add --detach /tmp/release COMMIT
  tests/released/record.py /tmp/release tests/released/VERSION/logs.tar.xz

It builds in that checkout, and needs gcc 12 or newer. A second run reuses the recordings in the checkout's build/recorder/logs.
"""
import argparse
import collections
import dataclasses
import io
import json
import os
import pathlib
import re
import struct
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator

HERE = pathlib.Path(__file__).resolve().parent
PERCENT_MIN = 90
EACH = ("guard_hosts.c", "release_score.c", "evidence.c")  # must reach it alone, too
SIMULATOR_SEEDS, STORY_SEEDS = 2, 40
# These have no rollouts, or two histories.
OTHER_SCENARIOS = re.compile(
    "sick|disks|member|voter|searches|leader|fork|drills|second-failure|bad-day|churn|wrong-silence|tight-spot|cross-check")
OTHER_TESTS = re.compile("health/|older/|large|search")  # they apply no log, an old level's, or a very long one
UNSUITED = 3  # exit code of recorder/pin.c
ARC_COUNTERS = 0x01a10000  # tag in a .gcda file


@dataclasses.dataclass
class Log:
    name: str
    data: bytes
    arcs: set[str]


def output(*words: object) -> str:
    return subprocess.check_output([str(word) for word in words], text=True)


def build_programs(checkout: pathlib.Path, build: pathlib.Path) -> list[str]:
    """Returns the unit tests among them."""
    sources = sorted(str(path.relative_to(checkout / "tests")) for path in checkout.glob("tests/unit/fsm/rollout/**/test_*.c"))
    tests = [source.removesuffix(".c").replace("/", "_") for source in sources if not OTHER_TESTS.search(source)]
    if not (build / "build.ninja").exists():
        output("cmake", "-S", checkout, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug",
               f"-DCMAKE_PROJECT_INCLUDE={HERE}/recorder/recorder.cmake")
    subprocess.run(["cmake", "--build", str(build), "-t", "pin", "stories", "sim-whole", *tests], check=True)
    return tests


def list_sources(build: pathlib.Path, tests: list[str]) -> Iterator[tuple[str, list[str]]]:
    """A name and a command for each run."""
    for story in output(build / "bin/stories").split():
        yield f"story/{story}", ["stories", story]
    for scenario in re.findall("Scenarios: (.*)", output(build / "bin/sim-whole", "--help"))[0].split():
        for seed in range(0 if OTHER_SCENARIOS.search(scenario) else SIMULATOR_SEEDS):
            yield f"sim/{scenario}-{seed + 1}", ["sim-whole", "--scenario", scenario, "--seed", str(seed + 1), "--minutes", "2"]
    for seed in range(STORY_SEEDS):
        yield f"random/{seed + 1}", ["stories", str(seed + 1)]
    for test in tests:
        yield f"unit/{test.split('_test_')[1]}", [test]


def record(build: pathlib.Path, command: list[str]) -> list[bytes]:
    """The logs of one run, without those that are the beginning of another."""
    with tempfile.TemporaryDirectory() as folder:
        run = subprocess.run([str(build / "bin" / command[0]), *command[1:]], env={**os.environ, "AUTONOMY_RECORD": folder},
                             cwd=build.parents[1], capture_output=True, text=True, check=False)
        assert run.returncode == 0, f"{command}: {run.stdout[-2000:]}{run.stderr[-2000:]}"
        logs = sorted(path.read_bytes() for path in pathlib.Path(folder).iterdir())
    return [log for log, after in zip(logs, [*logs[1:], b""]) if not after.startswith(log)]


def read_arcs(build: pathlib.Path) -> Iterator[str]:
    """The counters that aren't zero. Running gcov for every log would take much longer."""
    for path in build.glob("fsm/**/*.gcda"):
        data, at, function = path.read_bytes(), 16, 0
        while at + 8 <= len(data):
            tag, length = struct.unpack_from("Ii", data, at)
            length = max(length, 0)  # negative: all are zero, and left out
            if tag == ARC_COUNTERS:
                function += 1
                counts = struct.unpack_from(f"{length // 8}Q", data, at + 8)
                yield from (f"{path.stem}:{function}:{arc}" for arc, count in enumerate(counts) if count)
            at += 8 + length


def clear_counters(build: pathlib.Path) -> None:
    for path in build.glob("fsm/**/*.gcda"):
        path.unlink()


def pin(build: pathlib.Path, log: bytes, *options: str) -> bytes:
    """The log with its digests; empty if it is unsuited."""
    run = subprocess.run([str(build / "bin/pin"), *options], input=log, stdout=subprocess.PIPE, check=False)
    assert run.returncode in (0, UNSUITED), f"pin ended with {run.returncode}"
    return run.stdout


def collect(build: pathlib.Path, name: str, command: list[str]) -> list[Log]:
    cache = build / f"logs/{name}.json"
    if not cache.exists():
        print(f"recording {name}", flush=True)
        found = []
        for log in record(build, command):
            clear_counters(build)
            if pinned := (name.startswith("unit/") and pin(build, log, "--lift")) or pin(build, log):
                found.append((pinned.hex(), list(read_arcs(build))))
        cache.parent.mkdir(parents=True, exist_ok=True)
        cache.write_text(json.dumps(found))
    return [Log(f"{name}.{i}", bytes.fromhex(data), set(arcs)) for i, (data, arcs) in enumerate(json.loads(cache.read_text()), 1)]


def choose(logs: list[Log]) -> list[Log]:
    """The simulator's first, then every fixed story, then the others; always the log that adds the most for its size."""
    chosen: list[Log] = []
    covered: set[str] = set()
    for kinds in ("sim/",), ("story/",), ("random/", "unit/"):
        left = [log for log in logs if log.name.startswith(kinds)]
        while left:
            best = max(left, key=lambda log: len(log.arcs - covered) / len(log.data) ** 0.5)
            chosen.append(best)
            covered |= best.arcs
            left = [log for log in left if log is not best and (log.arcs - covered or "story/" in kinds)]
    return chosen


def measure(build: pathlib.Path, logs: list[Log]) -> bool:
    """Adds these logs to the counters, and prints the coverage of the functions that the linker has kept in `pin`."""
    for log in logs:
        assert pin(build, log.data) == log.data, f"{log.name} gives other digests the second time"
    linked = {line.split()[-1] for line in output("nm", "--defined-only", build / "bin/pin").splitlines()}
    lines: dict[str, list[bool]] = collections.defaultdict(list)
    for report in output("gcov", "--json-format", "--stdout", *build.glob("fsm/**/*.gcda")).splitlines():
        for file in json.loads(report)["files"]:
            if file["file"].endswith(".c"):
                for name in "all", pathlib.Path(file["file"]).name:
                    lines[name] += [line["count"] > 0 for line in file["lines"] if line["function_name"] in linked]
    for name in "all", *EACH:
        print(f"  {name}: {sum(lines[name])} of {len(lines[name])} lines, {sum(lines[name]) / len(lines[name]):.1%}")
    return all(100 * sum(lines[name]) >= PERCENT_MIN * len(lines[name]) for name in ("all", *EACH))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=pathlib.Path, help="of the release's commit")
    parser.add_argument("archive", type=pathlib.Path, help="the file to write")
    arguments = parser.parse_args()
    if arguments.archive.exists():
        sys.exit(f"{arguments.archive} exists, and a release's logs never change; name another file")
    build = (arguments.checkout / "build/recorder").resolve()
    tests = build_programs(arguments.checkout, build)
    chosen = choose([log for name, command in list_sources(build, tests) for log in collect(build, name, command)])
    clear_counters(build)
    print("The simulator's logs:")
    measure(build, [log for log in chosen if log.name.startswith("sim/")])
    print("All logs:")
    if not measure(build, [log for log in chosen if not log.name.startswith("sim/")]):
        sys.exit(f"coverage is below {PERCENT_MIN}%; run gcov in {build} to see what recorder/stories.c should add")
    with tarfile.open(arguments.archive, "w:xz") as tar:
        for log in sorted(chosen, key=lambda log: log.name):
            info = tarfile.TarInfo(log.name)
            info.size = len(log.data)
            tar.addfile(info, io.BytesIO(log.data))
    print(f"{arguments.archive}: {len(chosen)} logs, {arguments.archive.stat().st_size} bytes")


if __name__ == "__main__":
    main()
