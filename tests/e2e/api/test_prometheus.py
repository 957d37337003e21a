"""Prometheus itself, with the configuration of docs/reference/metrics.md, scrapes a real cluster and an agent: shipped rules fire while there
is a cause, and end after it.

Its copy of the rules has one change: each minute of a window lasts a second, and `for` is one second everywhere. Rules whose cause can't be made
so fast are left to promtool: PLAYED names them."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.parse
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host, manifest
from support.harness import LEAD, ROOT, Cluster, Skip, cli, cli_env, main, wait_for
from support.hosts import Host as Played
from support.network import free_port
from agent.test_edge_fleet import fleet, publish

METRICS = ROOT / "docs/metrics"
UNPACKED = ROOT / "build/prometheus/usr/bin/prometheus"  # by tools/test

# One after the other: what is wrong, and which rules say so.
ALONE = {"EdgedWorkerKeepsEnding", "AutonomyHostsSilent", "AutonomyKillSwitchActive", "AutonomyPlanWaits", "AutonomyAlertsNotDelivered",
         "AutonomyBackupOverdue"}
ONE_NODE_LEFT = {"AutonomyNodeDown", "AutonomyNoWriteAuthority", "AutonomyQuorumLost", "AutonomyErrors"}
ONE_NODE_LOST = {"AutonomyNodeDown", "AutonomyQuorumDegraded"}
# Only in alerts_test.yaml and edge_alerts_test.yaml: slow disks, full ones, lost states, days of waiting, and what must never be.
PLAYED = {"AutonomySplitBrain", "AutonomyLeadershipUnsteady", "AutonomyTwoLeadersInOneTerm", "AutonomyChangesUnknown", "AutonomyChangesSlow",
          "AutonomyLogSyncSlow", "AutonomyLoopStalls", "AutonomyFollowerBehind", "AutonomyStateLost", "AutonomyDiskFull", "AutonomyFenced",
          "AutonomyBreakGlass", "AutonomyAlertsTruncated", "AutonomyAuditMirrorBehind", "AutonomyDescriptorsScarce", "AutonomyTokensEnding",
          "AutonomyDataBeyondRepair", "AutonomyStatesDisputed", "AutonomyDataRepairing", "AutonomyScrubOverdue",
          "AutonomyServiceDown", "AutonomyServiceDegraded",
          "AutonomySignalExceeded", "AutonomyRolledBack", "AutonomyRollbackStalled", "AutonomyNodeStale", "AutonomyDrillFailed",
          "AutonomyDrillDue",
          "EdgedRelayDeadLetters", "EdgedRelayBehind", "EdgedRelayStoreNearlyFull", "EdgedRelaySuspended", "EdgedRelayDenied",
          "EdgedRelayInboxNearlyFull", "EdgedRelayDropsFiles"}


def program() -> str:
    found = shutil.which("prometheus") or (str(UNPACKED) if UNPACKED.exists() else None)
    if found is None:
        raise Skip("NOT CHECKED: no Prometheus; tools/test unpacks Debian's, or install the package prometheus")
    return found


def shortened(rules: str) -> str:
    return re.sub(r"\bfor: \w+", "for: 1s", re.sub(r"\[(\d+)m\]", r"[\1s]", rules))


class Prometheus:
    def __init__(self, folder: pathlib.Path, cluster: Cluster, agent_port: int) -> None:
        self.folder = folder
        page = (ROOT / "docs/reference/metrics.md").read_text()
        blocks = re.findall(r"```yaml\n(.*?)```", page, re.S)
        assert len(blocks) == 2, "docs/reference/metrics.md has a configuration, and what it needs with security on"
        nodes = ", ".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)
        text = blocks[0].replace("127.0.0.1:7101, 127.0.0.1:7102, 127.0.0.1:7103", nodes).replace("127.0.0.1:7478", f"127.0.0.1:{agent_port}")
        assert nodes in text and f":{agent_port}]" in text, text
        if cluster.security:
            (folder / "autonomy.token").write_text(cluster.security.issue(cluster.wait_leader(), "prometheus"))
            answer = cluster.client().change("PUT", "/v1/roles/prometheus/viewer", {"reason": "test"})
            assert answer.status in (200, 201), answer
            shutil.copy(cluster.security.authority, folder / "authority.pem")
            text = text.replace("  - job_name: autonomy\n", "  - job_name: autonomy\n" + blocks[1].replace("/etc/prometheus", str(folder)))
        (folder / "prometheus.yml").write_text("global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}\n" + text)
        for name in ("alerts.yaml", "edge_alerts.yaml"):
            (folder / name).write_text(shortened((METRICS / name).read_text()))
        self.port = free_port()
        self.log = (folder / "prometheus.log").open("w")
        self.process = subprocess.Popen([program(), f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data",
                                         f"--web.listen-address=127.0.0.1:{self.port}"], stdout=self.log, stderr=subprocess.STDOUT)

    def ask(self, path: str) -> Any:
        assert self.process.poll() is None, pathlib.Path(self.log.name).read_text()
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        connection.request("GET", path)
        return json.loads(connection.getresponse().read())["data"]

    def count_up(self) -> int:
        try:
            return sum(sample["value"][1] == "1" for sample in self.ask("/api/v1/query?query=up")["result"])
        except (OSError, ValueError):  # it has yet to begin
            return 0

    def firing(self) -> set[str]:
        return {alert["labels"]["alertname"] for alert in self.ask("/api/v1/alerts")["alerts"] if alert["state"] == "firing"}

    def wait_firing(self, alerts: set[str]) -> None:
        wait_for(f"{', '.join(sorted(alerts))} to fire", lambda: alerts <= self.firing())

    def wait_silent(self, alerts: set[str]) -> None:
        wait_for(f"{', '.join(sorted(alerts))} to end", lambda: not alerts & self.firing())

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.log.close()


@contextlib.contextmanager
def watched() -> Iterator[tuple[Cluster, Host, Prometheus]]:
    """Three nodes, an agent with a worker, and Prometheus, which has seen all of them well."""
    port = free_port()
    program()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        extra = f"fleet: {{stale_after: 1s}}\nbackup: {{dir: {folder}/backups, every: 1d}}\n"
        with fleet(1, extra=extra) as (cluster, hosts):
            settings = json.loads(hosts[0].config.read_text())
            hosts[0].config.write_text(json.dumps({**settings, "metrics": f"127.0.0.1:{port}"}))
            hosts[0].stop()
            hosts[0].start()
            prometheus = Prometheus(folder, cluster, port)
            try:
                wait_for("all to be scraped", lambda: prometheus.count_up() == 4)
                yield cluster, hosts[0], prometheus
            finally:
                prometheus.stop()


def act(cluster: Cluster, method: str, path: str, **body: Any) -> None:
    answer = cluster.client().change(method, path, {"reason": "a test", **body})
    assert answer.status in (200, 201, 202), answer


def test_every_rule_is_seen_by_prometheus_or_promtool() -> None:
    seen = ALONE | ONE_NODE_LEFT | ONE_NODE_LOST
    for rules in ("alerts", "edge_alerts"):
        alerts = set(re.findall(r"- alert: (\w+)", (METRICS / f"{rules}.yaml").read_text()))
        tested = set(re.findall(r"alertname: (\w+)", (METRICS / f"{rules}_test.yaml").read_text()))
        assert alerts and alerts <= seen | (PLAYED & tested), alerts - seen - (PLAYED & tested)


def test_rules_fire_for_their_cause_and_end_after_it() -> None:
    with watched() as (cluster, host, prometheus):
        versions = [Archive(host.folder, manifest("web", number, free_port())) for number in ("1", "2")]
        lost = Played(cluster, "lost", "1")
        assert lost.ask(cluster.wait_leader(), "0s").status == 200
        act(cluster, "PUT", "/v1/alerts/targets/nobody", url=f"http://127.0.0.1:{free_port()}/", topics=["kill-switch"])
        act(cluster, "POST", "/v1/kill-switches/DISABLE_NEW/activate")
        publish(cluster, versions[0], None)
        wait_for("version 1 to run", lambda: [a["version"] for a in cluster.nodes[0].ask("GET", "/v1/hosts/web-0").json()["artifacts"]] == ["1"])
        for _ in range(3):
            pid = wait_for("the worker", host.processes)[0]
            os.kill(pid, signal.SIGKILL)
            wait_for("its end", lambda pid=pid: pid not in host.processes())
        act(cluster, "POST", "/v1/rollouts/p-1/pause")
        prometheus.wait_firing(ALONE)

        lost.start()
        act(cluster, "POST", "/v1/rollouts/p-1/resume")
        publish(cluster, versions[1], "1")
        cli(cli_env(cluster), "kill-switch", "reset", "DISABLE_NEW", "--reason", "a test", "--approver", LEAD, "--root-cause", "a test")
        act(cluster, "DELETE", "/v1/alerts/targets/nobody")
        (prometheus.folder / "backups").mkdir()
        act(cluster, "POST", "/v1/ha/backups")
        prometheus.wait_silent(ALONE)
        lost.over.set()

        last = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not last]
        others[0].kill()
        prometheus.wait_firing(ONE_NODE_LOST)
        others[1].kill()
        wait_for("changes to fail, and all to be told",
                 lambda: last.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "a test"}).status == 503
                 and ONE_NODE_LEFT <= prometheus.firing())
        for node in others:
            node.start()
        cluster.wait_ready()
        prometheus.wait_silent(ONE_NODE_LEFT | ONE_NODE_LOST)


def read_colours(prometheus: Prometheus, panel: dict[str, Any]) -> set[str]:
    """By Grafana's rules for thresholds, and for the mapping of no data."""
    rules, values = panel["fieldConfig"]["defaults"], []
    for target in panel["targets"]:
        assert target["instant"] and not target["range"], f"{panel['title']} would show the last value of its time range"
        query = urllib.parse.quote(target["expr"].replace("$job", "autonomy").replace("$instance", ".*"))
        values += [float(series["value"][1]) for series in prometheus.ask(f"/api/v1/query?query={query}")["result"]]
    return ({[step["color"] for step in rules["thresholds"]["steps"] if value >= (step["value"] or 0)][-1] for value in values}
            or {mapping["options"]["result"]["color"] for mapping in rules["mappings"] if "null" in mapping["options"]["match"]})


def test_dashboard_turns_red_as_nodes_stop() -> None:
    def list_red() -> set[str]:
        return {panel["title"] for panel in panels if "red" in read_colours(prometheus, panel)}

    panels = [panel for panel in json.loads((METRICS / "dashboard.json").read_text())["panels"] if panel["type"] == "stat"]
    with watched() as (cluster, _, prometheus):
        wait_for("no red panel", lambda: not list_red())
        for node in cluster.nodes[1:]:
            node.kill()
        wait_for("the lost quorum", lambda: list_red() >= {"Write authority", "Quorum", "Leader"})
        cluster.nodes[0].kill()
        wait_for("only red panels", lambda: len(list_red()) == len(panels))


if __name__ == "__main__":
    main(globals())
