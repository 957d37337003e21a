#!/usr/bin/env python3
"""tools/bench transfer, after it has started three nodes: one of them falls far behind, and catches up under full load."""
import argparse
import http.client
import json
import os
import pathlib
import re
import signal
import statistics
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
import uuid

PATIENCE_S = 1800  # for the node that was behind
NAMES = 400  # of 120 bytes, in one command
TRAILING_ENTRIES = 8192  # the standard: so far behind a snapshot does the log reach
READY_S = 60


class Node:
    def __init__(self, folder):
        self.name, self.folder, self.process = folder.name, folder, None
        self.url = (folder / "url").read_text().strip()

    def get(self, path):
        try:
            with urllib.request.urlopen(self.url + path, timeout=10) as answer:
                return answer.read().decode()
        except (urllib.error.URLError, OSError):
            return ""

    def status(self):
        return json.loads(self.get("/v1/ha/status") or "{}")

    def metric(self, name):
        found = re.search(rf"^autonomy_{name} (\S+)", self.get("/metrics"), re.M)
        return float(found[1]) if found else 0

    def stop(self):
        pid = int((self.folder / "data/lock").read_text().split()[0])
        self.command = pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
        os.kill(pid, signal.SIGTERM)
        while self.process is None and pathlib.Path(f"/proc/{pid}").exists():
            time.sleep(0.1)
        if self.process:  # our own child now
            self.process.wait()

    def add_settings(self, text):
        config = self.folder / "config.yaml"
        config.write_text(config.read_text() + text)

    def start(self):
        """As it was; tools/down ends it like the others."""
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)
        (self.folder / "pid").write_text(f"{self.process.pid}\n")

    def state_bytes(self):
        return sum(p.stat().st_size for p in self.folder.glob("data/state.*/*"))


def fill(leader, wanted):
    """Plans that name many nodes, until the state has that size."""
    def work():
        host, port = leader.url.removeprefix("http://").split(":")
        connection = http.client.HTTPConnection(host, int(port), timeout=60)
        while not enough.is_set():
            names = [os.urandom(60).hex() for _ in range(NAMES)]
            plan = {"plan_id": f"big-{uuid.uuid4().hex}", "artifact": {"name": "bench", "version": "1"}, "reason": "load",
                    "stages": [{"stage_id": "all", "target": {"nodes": names}}]}
            connection.request("POST", "/v1/rollouts", json.dumps(plan), {"Content-Type": "application/json", "X-Autonomy-Operator": "bench@localhost"})
            answer = connection.getresponse()
            body = answer.read()
            if answer.status not in (201, 503):
                failures.append(f"{answer.status} {body[:300]}")
                return
    enough, failures = threading.Event(), []
    threads = [threading.Thread(target=work, daemon=True) for _ in range(8)]
    for thread in threads:
        thread.start()
    while leader.state_bytes() < wanted and not failures:
        say(f"filling: {leader.state_bytes() >> 20} of {wanted >> 20} MiB")
        time.sleep(min(10, wanted / (100 << 20)))
    enough.set()
    for thread in threads:
        thread.join()
    if failures:
        sys.exit(f"the state can't be filled: {failures[0]}")


def load(arguments, url):
    run = subprocess.run([arguments.bench, "--url", url, "--output", "json", "--connections", str(arguments.connections),
                          "--duration", arguments.duration],
                         capture_output=True, text=True, check=False)
    if run.returncode > 1:  # 1: nothing was answered in this slice; that is a figure, too
        sys.exit(f"the load generator ended with {run.returncode}: {run.stderr.strip()}")
    return json.loads(run.stdout)


def summary(slices):
    """Medians of the slices, and the worst one."""
    return {"slices": len(slices), "ops_per_s": round(statistics.median(s["ops_per_s"] for s in slices)),
            "p50_ms": round(statistics.median(s["latency_us"]["p50"] for s in slices) / 1000, 1),
            "p99_ms": round(statistics.median(s["latency_us"]["p99"] for s in slices) / 1000, 1),
            "worst_p99_ms": round(max(s["latency_us"]["p99"] for s in slices) / 1000, 1), "errors": sum(s["errors"] for s in slices)}


def say(text):
    print(text, file=sys.stderr, flush=True)


def leader_of(nodes):
    end = time.monotonic() + READY_S
    while time.monotonic() < end:
        for node in nodes:
            status = node.status()
            if status.get("write_ready") and sum(m["reachable"] for m in status["members"]) == len(nodes):
                return node
        time.sleep(0.2)
    sys.exit(f"no leader within {READY_S} s that has every node in contact")


def main():
    parser = argparse.ArgumentParser()
    for name in ("--dir", "--bench"):
        parser.add_argument(name, required=True)
    parser.add_argument("--bytes", type=int, required=True)
    parser.add_argument("--bytes-per-s", default="0")
    parser.add_argument("--connections", type=int, default=64)
    parser.add_argument("--duration", default="5s")
    parser.add_argument("--log-entries", type=int, default=0)
    arguments = parser.parse_args()
    nodes = [Node(p) for p in sorted(pathlib.Path(arguments.dir).glob("n[1-9]"))]
    for node in nodes if arguments.log_entries else ():
        node.stop()
        node.add_settings(f"snapshot_entries: {arguments.log_entries}\ntrailing_entries: {arguments.log_entries}\n")
        node.start()
    leader = leader_of(nodes)
    late = next(n for n in nodes if n is not leader)
    missed_from = late.status()["applied_index"]
    late.stop()
    late.add_settings(f"transfer_bytes_per_s: {arguments.bytes_per_s}\n")
    fill(leader, arguments.bytes)
    while leader.status()["snapshot_index"] < missed_from + 2 * (arguments.log_entries or TRAILING_ENTRIES):
        say("writing until the log doesn't reach back")
        load(arguments, leader.url)
    say("before")
    before = [load(arguments, leader.url) for _ in range(3)]
    size, began = leader.state_bytes(), time.monotonic()
    say(f"{late.name} starts, {size >> 20} MiB behind")
    late.start()
    during, caught_up = [], None
    while not caught_up:
        during.append(load(arguments, leader.url))
        applied, wanted = late.status().get("applied_index", 0), leader.status().get("applied_index", 0)
        say(f"{late.name}: {int(late.metric('state_transfer_received_bytes_total')) >> 20} MiB received, {wanted - applied} entries behind")
        if late.metric("state_transfers_total") > 0 and applied + 5000 > wanted:
            caught_up = time.monotonic() - began
        elif time.monotonic() - began > PATIENCE_S:
            sys.exit(f"{late.name} has not caught up within {PATIENCE_S} s")
    after = [load(arguments, leader.url) for _ in range(3)]
    rows = {"before": summary(before), "during": summary(during), "after": summary(after)}
    print(json.dumps({"state_bytes": size, "bytes_per_s": arguments.bytes_per_s, "caught_up_s": round(caught_up, 1),
                      "received_bytes": int(late.metric("state_transfer_received_bytes_total")),
                      "transfers": int(late.metric("state_transfers_started_total")), **rows,
                      "p99_during_to_before": round(rows["during"]["p99_ms"] / rows["before"]["p99_ms"], 2),
                      "ops_during_to_before": round(rows["during"]["ops_per_s"] / rows["before"]["ops_per_s"], 2)}, indent=1))


if __name__ == "__main__":
    main()
