"""Once a node has acknowledged a change, each kind of read from that node includes it. Nothing here waits."""
import json
import os
import re
import types

from support.harness import Client, Cluster, main

ROUNDS = int(os.environ.get("OWN_WRITES_ROUNDS", "200"))


def metric(node, name):
    return float(re.search(rf"^{name} (\S+)$", node.ask("GET", "/metrics").body.decode(), re.M)[1])


def read(node, path):
    answer = node.ask("GET", path)
    assert answer.status == 200, answer
    return answer.json()


def evaluate(node):
    return node.ask("POST", "/ofrep/v1/evaluate/flags/turn", {}).json()["value"]


# Each gets a node and the answer to its last change. Only the first read after a change can be stale, so they take turns.
READS = {
    "flag": lambda node, change: read(node, "/v1/flags/turn")["value"] == change["value"],
    "stale flag": lambda node, change: read(node, "/v1/flags/turn?consistency=stale")["value"] == change["value"],
    "OFREP": lambda node, change: evaluate(node) == change["value"],
    "status": lambda node, change: read(node, "/v1/ha/status")["applied_index"] >= change["index"],
    "members": lambda node, change: int(node.ask("GET", "/v1/ha/members").headers["X-Autonomy-Index"]) >= change["index"],
    "quorum": lambda node, change: int(node.ask("GET", "/v1/ha/quorum").headers["X-Autonomy-Index"]) >= change["index"],
    "audit health": lambda node, change: read(node, "/v1/health/audit")["mirror_seq"] >= change["audit_seq"],
    "audit trail": lambda node, change: change["audit_seq"] in [
        record["seq"] for record in read(node, "/v1/audit?resource=turn&limit=1&order=desc&consistency=stale")["items"]],
    "metrics": lambda node, change: metric(node, "autonomy_applied_index") >= change["index"],
}


def change_at(node, method, path, body):
    """Makes a change that this very node acknowledges. After an election, the same request is sent to it again."""
    answer = Client(types.SimpleNamespace(nodes=[node])).change(method, path, {**body, "reason": "test"})
    assert answer.status in (200, 201), answer
    return answer.json()


def test_each_kind_of_read_includes_the_last_change():
    with Cluster(3) as cluster:
        change_at(cluster.nodes[0], "PUT", "/v1/flags/turn/definition", {"type": "integer", "default": 0})
        for turn in range(ROUNDS):
            node = cluster.nodes[turn // len(READS) % 3]
            kind = list(READS)[turn % len(READS)]
            change = change_at(node, "PUT", "/v1/flags/turn", {"value": turn + 1})
            assert READS[kind](node, change), f"{kind} on {node.name} lacks {json.dumps(change)}"


def test_metrics_count_a_kill_switch_at_once():
    with Cluster(3) as cluster:
        for turn, node in enumerate(cluster.nodes * 3):
            change_at(node, "PUT", f"/v1/kill-switches/K{turn}", {"prefix": f"k{turn}."})
            change_at(node, "POST", f"/v1/kill-switches/K{turn}/activate", {})
            assert metric(node, "autonomy_kill_switches_active") == turn + 1


if __name__ == "__main__":
    main(globals())
