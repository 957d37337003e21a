"""Prometheus' own Alertmanager, with the configuration of docs/alerts.md: an alert halts its rollout without delay, whatever else is firing.

Only the address and the paths of the printed configuration are replaced."""
import datetime
import http.client
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import Any

from support.harness import ROOT, Cluster, Skip, main, wait_for
from support.network import free_port

UNPACKED = ROOT / "build/prometheus-alertmanager"  # by tools/test
STORM = 600  # alerts of 2 KiB each: together more than a request body may hold


def command() -> list[str]:
    """Debian's looks for its templates in /usr/share: the unpacked one gets a namespace in which they are there."""
    installed = shutil.which("prometheus-alertmanager") or shutil.which("alertmanager")
    if installed:
        return [installed]
    if not UNPACKED.exists() or not shutil.which("unshare"):
        raise Skip("NOT CHECKED: no Alertmanager; tools/test unpacks Debian's, or install the package prometheus-alertmanager")
    return ["unshare", "--mount", "--map-root-user", "sh", "-c", 'mount --bind "$0" /usr/share && exec "$@"', str(UNPACKED / "usr/share"),
            str(UNPACKED / "usr/bin/prometheus-alertmanager")]


class Alertmanager:
    def __init__(self, folder: pathlib.Path, cluster: Cluster) -> None:
        program = command()
        page = (ROOT / "docs/alerts.md").read_text()
        documented = re.search(r"```yaml\n(route:.*?)```", page, re.S)
        assert documented, "docs/alerts.md has no configuration of Alertmanager"
        configuration = documented[1].replace("https://10.0.0.1:7101", cluster.nodes[0].url)
        assert cluster.nodes[0].url in configuration and "http_config" in configuration, configuration
        if cluster.security:
            (folder / "autonomy.token").write_text(cluster.security.issue(cluster.wait_leader(), "alertmanager"))
            shutil.copy(cluster.security.authority, folder / "authority.pem")
            configuration = configuration.replace("/etc/alertmanager", str(folder))
        else:
            configuration = configuration[:configuration.index("        http_config")]
        file = folder / "alertmanager.yml"
        file.write_text(configuration)
        self.port = free_port()
        self.log = (folder / "alertmanager.log").open("w")
        self.process = subprocess.Popen([*program, f"--config.file={file}", f"--storage.path={folder}/data", "--cluster.listen-address=",
                                         f"--web.listen-address=127.0.0.1:{self.port}"], stdout=self.log, stderr=subprocess.STDOUT)

    def ask(self, method: str, path: str, body: Any = None) -> str:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        connection.request(method, path, json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read().decode()
        assert answer.status == 200, (answer.status, text)
        return text

    def is_ready(self) -> bool:
        assert self.process.poll() is None, pathlib.Path(self.log.name).read_text()
        try:
            return bool(self.ask("GET", "/-/ready"))
        except OSError:
            return False

    def count(self, name: str) -> int:
        found = re.search(rf'^alertmanager_{name}{{integration="webhook".*}} (\d+)$', self.ask("GET", "/metrics"), re.M)
        return int(found[1]) if found else 0

    def count_overloads(self) -> int:
        """Its metrics don't say why a notification has failed."""
        log = pathlib.Path(self.log.name).read_text()
        return len(re.findall("Notify for alerts failed.*(?:deadline exceeded|timeout|urn:autonomy:problem:busy)", log))

    def fire(self, labels: list[dict[str, str]]) -> None:
        now = datetime.datetime.now(datetime.timezone.utc)
        times = {"startsAt": now.isoformat(), "endsAt": (now + datetime.timedelta(hours=1)).isoformat()}
        self.ask("POST", "/api/v2/alerts", [{"labels": one, "annotations": {"description": "x" * 2048}, **times} for one in labels])

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.log.close()


def publish(cluster: Cluster, plan_id: str, artifact: str) -> None:
    plan = {"plan_id": plan_id, "artifact": {"name": artifact, "version": "2"}, "publish": True,
            "stages": [{"stage_id": "canary", "gates": [{"kind": "manual"}]}]}
    assert cluster.client().change("POST", "/v1/rollouts", plan).status == 201


def halts(cluster: Cluster) -> list[Any]:
    return cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollout.stage.halted").json()["items"]


def test_alertmanager_halts_a_rollout() -> None:
    """Each wait is far shorter than Alertmanager's default group_interval of five minutes."""
    with Cluster(3) as cluster, tempfile.TemporaryDirectory() as folder:
        cluster.wait_ready()
        manager = Alertmanager(pathlib.Path(folder), cluster)
        try:
            rule = {"match": {"alertname": "HighErrorRate"}, "artifact": "{labels.service}", "reason": "a test"}
            assert cluster.client().change("PUT", "/v1/alerts/rules/errors", rule).status == 201
            publish(cluster, "p", "checkout")
            publish(cluster, "q", "search")
            wait_for("Alertmanager", manager.is_ready)
            manager.fire([{"alertname": "DiskFillsUp", "service": "wiki"}])
            wait_for("the other alert to be sent", lambda: manager.count("notifications_total"))
            manager.fire([{"alertname": "HighErrorRate", "service": "checkout"}])
            wait_for("a halt while another alert fires", lambda: halts(cluster))
            storm = [{"alertname": "HighErrorRate", "service": "checkout", "instance": f"a{i}"} for i in range(STORM)]
            manager.fire([*storm, {"alertname": "HighErrorRate", "service": "search", "instance": "z"}])  # a group would list it last
            wait_for("a halt among many alerts", lambda: len(halts(cluster)) > 1)
            wait_for("all notifications", lambda: manager.count("notifications_total") >= STORM + 3)
            # On a busy machine, some time out or find the node busy, and are sent again. None may fail in another way.
            wait_for("no failure but by overload", lambda: manager.count("notifications_failed_total") == manager.count_overloads())
            found = halts(cluster)
            assert len(found) == 2 and all(one["actor"] == "alertmanager" and "HighErrorRate" in one["reason"] for one in found), found
        finally:
            manager.stop()


if __name__ == "__main__":
    main(globals())
