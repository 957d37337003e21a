"""Three of our nodes or three of etcd's, with default timeouts and the same methods, for races in one run.

With `linked`, all traffic between the nodes passes `links`, which can delay and throttle it."""
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import subprocess
import tempfile

from support.harness import Cluster, wait_for
from support.network import free_port
from support.relay import Link
from tools.test_bench import need_etcd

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
    workload = "flag-set"
    environments = 1

    def __init__(self, stack, linked=False, api="", program="autonomyd", secure=False, election_ms=300):
        self.cluster, self.links = Cluster(3, f"election_timeout_ms: {election_ms}\n", secure=secure), []
        for node in self.cluster.nodes:
            settings = node.config.read_text().replace("api:\n", f"api:\n{api}")
            if linked:
                self.links += [Link(node.wire_port), Link(node.port)]
                settings = settings.replace("wire:\n", f"wire:\n  advertise: 127.0.0.1:{self.links[-2].port}\n")
                settings = settings.replace("api:\n", f"api:\n  advertise_url: http://127.0.0.1:{self.links[-1].port}\n")
            node.config.write_text(settings)
            node.program = program
        self.pids = {node.port: node.process.pid for node in stack.enter_context(self.cluster).nodes}

    def hand_over(self, leader, successor):
        name = next(node.name for node in self.cluster.nodes if node.port == successor)
        return ask(leader, "POST", "/v1/ha/failover", {"reason": "a race", "target_node": name})

    def leads(self, port):
        return ask(port, "GET", "/v1/health/write-ready")

    def write(self, port, key, value):
        return ask(port, "PUT", f"/v1/flags/{key}/definition", {"type": "string", "default": value, "safe": "", "reason": "load"})


class Etcd:
    workload = "etcd-txn"

    def __init__(self, stack, linked=False):
        need_etcd()
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.links, self.pids = [Link(free_port()) for _ in range(3)], {}
        peers = [f"http://127.0.0.1:{link.port if linked else link.to}" for link in self.links]
        members = ",".join(f"e{i}={peer}" for i, peer in enumerate(peers))
        for i, link in enumerate(self.links):
            url = f"http://127.0.0.1:{(port := free_port())}"
            process = stack.enter_context(subprocess.Popen(
                ["etcd", "--name", f"e{i}", "--data-dir", folder / str(i), "--listen-client-urls", url, "--advertise-client-urls", url,
                 "--listen-peer-urls", f"http://127.0.0.1:{link.to}", "--initial-advertise-peer-urls", peers[i],
                 "--initial-cluster", members], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            self.pids[port] = process.pid

    def hand_over(self, leader, successor):
        member = ask(successor, "POST", "/v3/maintenance/status", {})["header"]["member_id"]
        return ask(leader, "POST", "/v3/maintenance/transfer-leadership", {"targetID": member})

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
