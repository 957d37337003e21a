"""Slow disks and narrow links, beside etcd in the same run. Both have three nodes with default timeouts, and the same client and faults."""
import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import signal
import statistics
import subprocess
import tempfile
import time

from harness import Cluster, in_parallel, main, wait_for
from network import free_port
from relay import Link
from tools.test_bench import need_etcd

SLOW_SYNCS = ["strace", "-f", "-qq", "-e", "trace=fsync,fdatasync", "-e", "status=none", "-e", "signal=none",
              "-e", "inject=fsync,fdatasync:delay_enter=400ms", "-p"]  # etcd makes its system calls itself, so nothing can be preloaded
NUMBERS = itertools.count()


def ask(port, method, path, body=None, timeout_s=10):
    """The answer, or None unless the request succeeded."""
    with contextlib.suppress(OSError, http.client.HTTPException), \
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", "X-Autonomy-Operator": "tester@example.com"})
        answer = connection.getresponse()
        return json.load(answer) if answer.status < 300 else None


class Autonomy:
    def __init__(self, stack):
        cluster = Cluster(3, "election_timeout_ms: 300\n", secure=False)
        self.links = [Link(node.wire_port) for node in cluster.nodes]
        for node, link in zip(cluster.nodes, self.links):
            node.config.write_text(node.config.read_text().replace("wire:\n", f"wire:\n  advertise: 127.0.0.1:{link.port}\n"))
        self.pids = {node.port: node.process.pid for node in stack.enter_context(cluster).nodes}

    def leads(self, port):
        return ask(port, "GET", "/v1/health/write-ready")

    def write(self, port, key, value):
        return ask(port, "PUT", f"/v1/flags/{key}/definition", {"type": "string", "default": value, "safe": "", "reason": "load"})


class Etcd:
    def __init__(self, stack):
        need_etcd()
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.links, self.pids = [Link(free_port()) for _ in range(3)], {}
        members = ",".join(f"e{i}=http://127.0.0.1:{link.port}" for i, link in enumerate(self.links))
        for i, link in enumerate(self.links):
            url = f"http://127.0.0.1:{(port := free_port())}"
            process = stack.enter_context(subprocess.Popen(
                ["etcd", "--name", f"e{i}", "--data-dir", folder / str(i), "--listen-client-urls", url, "--advertise-client-urls", url,
                 "--listen-peer-urls", f"http://127.0.0.1:{link.to}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{link.port}",
                 "--initial-cluster", members], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            self.pids[port] = process.pid

    def leads(self, port):
        status = ask(port, "POST", "/v3/maintenance/status", {})
        return status and status.get("leader") == status["header"]["member_id"]

    def write(self, port, key, value):
        body = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value.encode()).decode()}
        return ask(port, "POST", "/v3/kv/put", body)


def find_leader(system):
    return wait_for("a leader", lambda: next(filter(system.leads, system.pids), None))


def commit_once(system):
    wait_for("a change", lambda: system.write(find_leader(system), "key", str(next(NUMBERS))))


def seconds_to_resume(kind):
    with contextlib.ExitStack() as stack:
        system = kind(stack)
        commit_once(system)
        for pid in system.pids.values():
            stack.callback(stack.enter_context(subprocess.Popen([*SLOW_SYNCS, str(pid)])).terminate)
            wait_for("strace", lambda pid=pid: "TracerPid:\t0\n" not in pathlib.Path(f"/proc/{pid}/status").read_text())
        for _ in range(3):
            commit_once(system)
        os.kill(system.pids.pop(find_leader(system)), signal.SIGKILL)
        began = time.monotonic()
        commit_once(system)
        return time.monotonic() - began


def changes_a_second(kind):
    with contextlib.ExitStack() as stack:
        system = kind(stack)
        commit_once(system)
        for link in system.links:
            link.rate, link.late = 2_500_000, 0.04
        port, began, done = find_leader(system), time.monotonic(), []

        def keep_writing(client):
            while time.monotonic() < began + 10:
                done.append(bool(system.write(port, f"key{client}", f"{next(NUMBERS):08000}")))
        in_parallel(128, keep_writing)
        return sum(done) / (time.monotonic() - began)


def compare(measure, what):
    turns = [(measure(Autonomy), measure(Etcd)) for _ in range(3)]
    ours, theirs = map(statistics.median, zip(*turns))
    print(f"# {what}: {ours:.1f}, etcd {theirs:.1f}; turns: {[(round(a, 1), round(b, 1)) for a, b in turns]}")
    return ours / theirs


def test_changes_resume_sooner_on_slow_disks():
    assert compare(seconds_to_resume, "seconds from the leader's death to the next change, at 400 ms a sync") < 1


def test_narrow_links_carry_as_many_changes():
    assert compare(changes_a_second, "changes of 8 KB a second, at 20 Mbit/s and 80 ms") >= 1


if __name__ == "__main__":
    main(globals())
