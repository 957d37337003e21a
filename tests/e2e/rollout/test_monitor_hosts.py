"""What a health monitor makes of real workers on real hosts: counters that can't be read are no health."""
import contextlib
import json
import pathlib
import re
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, edgectl, get, manifest
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet, publish

MONITOR = {"interval_ms": 900, "watch_ms": 5000, "switch": "none"}
CANARY = [{"stage_id": "canary", "target": {"nodes": ["web-0"]}}, {"stage_id": "all"}]
SHOP = """
import sys, time, prometheus_client
requests = prometheus_client.Counter("http_requests_total", "Requests.", ["method", "code"])
prometheus_client.start_http_server(int(sys.argv[1]), "127.0.0.1")
while True:
    requests.labels("get", 200).inc(775)
    requests.labels("get", 500).inc(225)
    time.sleep(0.01)
"""


@contextlib.contextmanager
def visitors(port: int) -> Iterator[None]:
    over = threading.Event()

    def visit() -> None:
        while not over.wait(0.01):
            get(port)

    thread = threading.Thread(target=visit, daemon=True)
    thread.start()
    yield
    over.set()
    thread.join()


def monitor(cluster: Cluster) -> Any:
    return cluster.wait_leader().ask("GET", "/v1/monitors/p-2").json()


def test_counter_with_another_name_lets_no_stage_pass() -> None:
    port = free_port()
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": "web_errors_total", "requests": "web_requests_total"}
    with fleet(1, nodes=1) as (cluster, hosts), visitors(port):
        good, blind = (Archive(hosts[0].folder, manifest("web", version, port, metrics={**metrics, "errors": errors}))
                       for version, errors in (("1", "web_errors_total"), ("2", "web_failures_total")))
        publish(cluster, good, None)
        wait_for("version 1", lambda: get(port).startswith("web 1,"))
        publish(cluster, blind, "1", CANARY, MONITOR)
        seen = wait_for("the end of its time", lambda: (m := monitor(cluster)) and m.get("unmeasured")
                        and m["recent_checks"][-1]["time"] > m["watch_until"] and m)
        assert seen["state"] == "watching" and "no number for web_failures_total" in seen["reason"], seen
        described = cli(cli_env(cluster), "rollout", "monitor", "describe", "p-2").stdout
        assert re.search(r"Decision: +unmeasured", described) and not re.search(r"healthy|0\.0%| 0 +0 ", described), described
        assert "no number for web_failures_total" in edgectl(hosts[0], "status")
        assert "metrics of web" in edgectl(hosts[0], "doctor", code=1)
        answer = cluster.client().change("POST", "/v1/monitors/p-2/acknowledge", {"reason": "test"})
        assert answer.status == 200, answer
        wait_for("the next stage", lambda: cluster.wait_leader().ask("GET", "/v1/rollouts/p-2").json()["current_stage_id"] == "all")


def test_labelled_errors_just_above_the_threshold_roll_back() -> None:
    """A worker with Prometheus' own client library fails 22.5 % of its requests; the default threshold is 20 %."""
    port = free_port()
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": 'http_requests_total{code=~"5.."}', "requests": "http_requests_total"}
    shop = manifest("web", "2", port, command=["/usr/bin/python3", "-c", SHOP, str(port)], metrics=metrics)
    with fleet(1, nodes=1) as (cluster, hosts):
        publish(cluster, Archive(hosts[0].folder, shop), None, monitor=MONITOR)
        seen = wait_for("the rollback", lambda: (m := monitor(cluster)).get("state") == "rolled_back" and m)
        assert 2200 < seen["error_rate_bps"] < 2300, seen
        listed = r'metrics.errors of web: 1 of 2 series of http_requests_total: {code="500",method="get"}'
        assert listed in edgectl(hosts[0], "doctor")


def test_build_refuses_a_query_as_a_counter() -> None:
    metrics = {"url": "http://127.0.0.1:1/metrics", "errors": "sum(errors_total)", "requests": "requests_total"}
    with tempfile.TemporaryDirectory() as name:
        source, archive = pathlib.Path(name, "source"), pathlib.Path(name, "web.tar.gz")
        source.mkdir()
        (source / "artifact.yaml").write_text(json.dumps(manifest("web", "1", 1, metrics=metrics)))
        run = cli({}, "artifact", "build", str(source), "--archive", str(archive), check=False)
        assert run.returncode == 1 and "worker.metrics.errors: expected only a name" in run.stderr and not archive.exists(), run


if __name__ == "__main__":
    main(globals())
