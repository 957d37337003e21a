"""The agents' versions in the command line and the metrics, and the commands of docs/runbooks/upgrade-agents.md."""
import json
import os
import re
import subprocess

from support.edge import Archive
from support.harness import BIN, ROOT, Cluster, Node, cli, cli_env, main, wait_for
from support.terminal import Terminal


def report(node: Node, host: str, version: str | None) -> None:
    assert node.ask("POST", f"/v1/hosts/{host}/sync?wait=1ms", {"agent_version": version}).status == 200
    wait_for(f"{host} on record", lambda: node.ask("GET", f"/v1/hosts/{host}").json().get("agent_version", "") == version)


def wait_counts(node: Node, counts: dict[str, int]) -> None:
    def scrape() -> dict[str, int]:
        found = re.findall(r'^autonomy_agents\{version="(.*)"\} (\d+)$', node.ask("GET", "/metrics").body.decode(), re.M)
        return {version: int(hosts) for version, hosts in found}
    wait_for(f"the metric to show {counts}", lambda: scrape() == counts)


def sync_twice(node: Node, host: str, wait: str = "1ms", **body: object) -> dict:
    """The second request says that it has seen the first answer, as a plan wants to know before it offers anything."""
    path = f"/v1/hosts/{host}/sync?wait={wait}"
    first = node.ask("POST", path, body).json()
    return node.ask("POST", path, {**body, "seen": {key: first[key] for key in ("cluster_id", "generation", "index", "history")}}).json()


def start_release(cluster: Cluster, **manifest: object) -> None:
    archive = Archive(cluster.folder, {"name": "shop", "version": "1", **manifest})
    assert cli(cli_env(cluster), "release", str(archive.path), "--reason", "test", "--yes", "--wait", "1s", check=False).returncode == 11


def test_a_first_request_leaves_a_host_unconfined() -> None:
    """It asks for no wait, and lacks `is_unconfined`, since the agent doesn't know the node's level yet."""
    def is_offer_confined(wait: str, **more: bool) -> bool:
        offers = wait_for("an offer", lambda: sync_twice(node, "a", wait, agent_version="0.8.0", takes_staged=True, **more)["offers"])
        return offers[0].get("confine", False)

    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        report(node, "a", "0.8.0")
        start_release(cluster, worker={"command": ["sleep", "900"]})
        wait_for("an offer without confinement", lambda: not is_offer_confined("1s", is_unconfined=True))
        assert not is_offer_confined("0s")
        report(node, "b", "0.8.0")  # reports are committed in order
        assert not is_offer_confined("0s")
        wait_for("an offer with confinement", lambda: is_offer_confined("1s"))


def test_old_agent_is_named_and_still_gets_orders_and_kill_switches() -> None:
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)
        report(node, "old", "0.6.0")
        report(node, "current", "0.7.0")
        said = " ".join(cli(env, "status", check=False).stdout.split())
        assert "1 of 2 hosts has an agent older than 0.7.0: old" in said and "apt install" in said, said
        cli(env, "fleet", "remove", "current", "--reason", "test", "--yes")
        start_release(cluster)
        wait_for("its offer", lambda: [offer["name"] for offer in sync_twice(node, "old", agent_version="0.6.0")["offers"]] == ["shop"])
        assert "too old, so read worker/log on old" in cli(env, "logs", "shop", "--host", "old", check=False).stderr
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "test", check=False)
        assert "DISABLE_NEW" in sync_twice(node, "old", agent_version="0.6.0", flags="")["flags"]
        report(node, "old", "0.7.0")
        assert "older than" not in cli(env, "status", check=False).stdout


def test_versions_are_counted_and_old_ones_explained() -> None:
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)
        for host, version in ("a", "0.3.0"), ("b", "0.10.0"), ("c", "0.1.0"), ("d", "0.3.0"), ("e", None):
            report(node, host, version)
        counts = {"unknown": 1, "0.10.0": 1, "0.3.0": 2, "0.1.0": 1}
        wait_counts(node, counts)
        rows = json.loads(cli(env, "fleet", "status", "--output", "json").stdout)["agents"]
        assert rows == [{"version": version, "hosts": hosts, "silent": 0} for version, hosts in counts.items()], rows
        piped = cli(env, "fleet", "status")
        assert "Agent 0.3.0: 2 hosts\n" in piped.stderr and "Agent" not in piped.stdout, piped
        with Terminal(["fleet", "status"], env) as terminal:
            assert terminal.end() == 0 and "Agent 0.3.0: 2 hosts" in terminal.plain(), terminal.plain()
        for command in ("cluster upgrade status", "cluster upgrade finish --reason test --dry-run"):
            old, older, unknown = re.findall("warning: the agent's .*", cli(env, *command.split()).stderr)
            assert "0.3.0 on 2 hosts" in old and "Upgrade them first" in old, old
            assert "0.1.0 on 1 host." in older and "Upgrade them first" in older and "unknown on 1 host" in unknown, (older, unknown)
        node.stop()
        node.start()
        cluster.wait_ready()
        wait_counts(node, counts)
        report(node, "c", "0.10.0")
        cli(env, "fleet", "remove", "e", "--reason", "test", "--yes")
        wait_counts(node, {"0.10.0": 2, "0.3.0": 2})


def test_a_first_request_without_facts_changes_no_status() -> None:
    """An agent of 0.7.0 that has just started or moved doesn't know the node's level yet. An older one's report is recorded as it is."""
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)

        def sync(version: str, artifact: dict, **more: bool) -> int:
            body = {"agent_version": version, "artifacts": [{"name": "web", **artifact}], **more}
            return node.ask("POST", "/v1/hosts/a/sync?wait=1ms", body).status

        def statuses() -> list[dict]:
            return [row["status"] for row in node.ask("GET", "/v1/hosts/a").json().get("artifacts", [])]
        failed = {"offer_id": "1.1", "failed": True, "detail": "download of settings finished"}
        codes = {"health": "unhealthy", "activity": "idle", "failure": "crash"}
        known = [{"version": "1", "origin": "own", **codes}]
        assert sync("0.7.0", {"facts": {"health": "fine"}}) in (400, 422)
        assert sync("0.7.0", {**failed, "facts": {"installed": "1", **codes}}, takes_staged=True) == 200
        wait_for("the facts on record", lambda: statuses() == known)
        with Terminal(["fleet", "describe", "a"], env) as terminal:
            assert terminal.end() == 0 and "runs web 1, which is unhealthy" in terminal.plain(), terminal.plain()
        assert sync("0.7.0", failed) == 200
        report(node, "b", "0.7.0")  # reports are committed in order
        assert statuses() == known
        assert sync("0.6.0", failed) == 200
        wait_for("a guess after the downgrade", lambda: statuses()[0]["failure"] == "download")


def test_the_metric_names_at_most_16_versions() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for i in range(17):
            report(node, f"h{i}", f"1.{i}.0")
        named = {f"1.{i}.0": 1 for i in range(1, 16)}
        wait_counts(node, {**named, "1.0.0": 1, "other": 1})
        report(node, "h0", "1.16.0")  # a place is free now, but the version's count must not be split
        wait_counts(node, {**named, "other": 2})
        report(node, "h0", "1.70000.0")
        report(node, "h16", "2.0.0")
        wait_counts(node, {**named, "2.0.0": 1, "unknown": 1})


def test_waves_take_each_old_host_once() -> None:
    """A script takes the place of ssh, and prints the host's name. test_edge_package.py installs real packages."""
    *_, choose, install, check = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/runbooks/upgrade-agents.md").read_text(), re.S)
    version, = re.findall(r"^VERSION=(\S+)", choose, re.M)
    with Cluster(1) as cluster:
        (cluster.folder / "ssh").write_text('#!/bin/sh\necho "$2"\n')
        (cluster.folder / "ssh").chmod(0o755)
        env = {**os.environ, **cli_env(cluster), "PATH": f"{cluster.folder}:{BIN}:{os.environ['PATH']}", "PACKAGE": "p.deb", "VERSION": version}

        def hosts_printed(script: str) -> list[str]:
            text = subprocess.check_output(["bash", "-euo", "pipefail", "-c", script], env=env, cwd=cluster.folder, text=True)
            return sorted(re.findall(r"^h\d$", text, re.M))

        for i in range(7):
            report(cluster.nodes[0], f"h{i}", "0.3.0")
        for size in (5, 2, 0):
            wave = hosts_printed(choose + install)
            assert len(wave) == size and hosts_printed(check) == wave, wave
            for host in wave:
                report(cluster.nodes[0], host, version)
            assert not hosts_printed(check)


if __name__ == "__main__":
    main(globals())
