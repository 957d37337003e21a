#!/usr/bin/env python3
"""tools/bench idle, after it has started three nodes and an agent: gives that a worker, and measures what they take at rest."""
import argparse
import contextlib
import ctypes
import json
import pathlib
import subprocess
import sys
import tarfile
import time

MANIFEST = {"name": "idle", "version": "1",
            "worker": {"command": ["bin/worker", "--port", "${PORT}"], "probe": {"http": "http://127.0.0.1:${PORT}/health"}}}


def seconds(text: str) -> float:
    number = text.rstrip("ms")
    return int(number) * {"ms": 0.001, "s": 1, "m": 60}[text[len(number):]]


def processor_s(pid: int) -> float:
    """To the nanosecond, with threads that have ended; /proc/PID/stat counts in steps of 10 ms."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        sys.exit(f"bench: process {pid} has ended")
    return time.clock_gettime(clock.value)


def count_sleeps(pids: list[int]) -> dict[pathlib.Path, int]:
    """Of each thread."""
    counts = {}
    for pid in pids:
        for status in pathlib.Path(f"/proc/{pid}/task").glob("*/status"):
            with contextlib.suppress(OSError):
                counts[status] = int(status.read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
    return counts


class Meter:
    """What some processes take from now on."""

    def __init__(self, pids: list[int]) -> None:
        self.pids, self.began_s = pids, time.monotonic()
        self.used_s, self.sleeps = sum(map(processor_s, pids)), count_sleeps(pids)

    def read(self) -> dict[str, float]:
        now = Meter(self.pids)
        elapsed_s = now.began_s - self.began_s
        wakes = sum(count - self.sleeps.get(thread, 0) for thread, count in now.sleeps.items())
        return {"processes": len(self.pids), "threads": len(now.sleeps), "wakes_per_s": round(wakes / elapsed_s, 2),
                "core_percent": round(100 * (now.used_s - self.used_s) / elapsed_s, 4)}


def start_worker(programs: pathlib.Path, host: pathlib.Path) -> list[int]:
    """Returns the agent and its keeper."""
    (host / "artifact.yaml").write_text(json.dumps(MANIFEST))
    with tarfile.open(host / "idle.tar", "w") as tar:
        tar.add(host / "artifact.yaml", "artifact.yaml")
        tar.add(programs / "sample-worker", "bin/worker")
    subprocess.run([programs / "edgectl", "--socket", host / "ctl.sock", "activate", host / "idle.tar"], stdout=sys.stderr, check=True)
    agent = (host / "pid").read_text().strip()
    keeper = subprocess.run(["pgrep", "--parent", agent], capture_output=True, text=True, check=True).stdout
    return [int(agent), int(keeper)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--host", type=pathlib.Path, required=True, help="the agent's folder")
    parser.add_argument("--nodes", required=True, help="their processes: P,P,P")
    parser.add_argument("--duration", type=seconds, default=60)
    parser.add_argument("--warmup", type=seconds, default=65)
    parser.add_argument("--output", choices=("text", "json"), default="text")
    options = parser.parse_args()
    agent = start_worker(options.bin, options.host)
    print(f"waiting {options.warmup:g} s, then measuring for {options.duration:g} s", file=sys.stderr)
    time.sleep(options.warmup)
    meters = {"nodes": Meter([int(pid) for pid in options.nodes.split(",")]), "agent": Meter(agent)}
    time.sleep(options.duration)
    figures = {name: meter.read() for name, meter in meters.items()}
    if options.output == "json":
        print(json.dumps({"duration_s": options.duration, **figures}, indent=2))
        return
    for name, title in ("nodes", "three nodes"), ("agent", "agent and keeper"):
        row = figures[name]
        print(f"{title:17} {row['core_percent']:6.3f} % of a core  {row['wakes_per_s']:7.1f} wake-ups a second  {row['threads']:3} threads")


if __name__ == "__main__":
    main()
