"""Services in production and staging, with real agents and security on: pages, promotion, one host's restart, and a host that moves."""
import json
import re
import shutil
import subprocess

from services import staging
from support.edge import Archive, Host, add_file, manifest, steady
from support.harness import BIN, ROOT, Cluster, cli, main, wait_for
from support.network import free_port
from services.outages import FLAG
from services.staging import PROD, STAGING
from agent.test_edge_fleet import enrol
from fleet.test_adoption import as_printed
from rollout.test_release import release, versions
from trail.test_pagerduty import add_pager, wait_open


def test_each_environment_has_its_own_page_across_a_failover():
    with staging.site(nodes=3) as site:
        alerts = add_pager(site.cluster, "outage")
        alerts.add("production", "--topics", "outage", *PROD)
        site.staging.set_fault("database")
        wait_open(alerts, "shop@staging")
        verdicts = re.findall(r"shop for (\S+) serves on (\d) of 2", site.read("status", "shop"))
        assert verdicts == [("env=prod", "2"), ("env=staging", "0")] and "staging" not in site.read("status", "shop", *PROD), verdicts
        site.prod.set_fault("database")
        wait_open(alerts, "shop", "shop@staging")
        site.cluster.wait_leader().kill()
        site.staging.set_fault("database", False)
        wait_open(alerts, "shop")
        site.prod.set_fault("database", False)
        wait_open(alerts)
        pages = {(event["payload"]["component"], event["payload"]["severity"], event["dedup_key"])
                 for event in alerts.receiver.events("/pager") if event["event_action"] == "trigger"}
        assert sorted(page[:2] for page in pages) == [("shop", "critical"), ("shop@staging", "warning")], pages
        wait_for("production's alerts", lambda: len(alerts.receiver.ids("/production")) == 2)
        assert "staging" not in json.dumps(alerts.receiver.events("/production"))


def test_views_name_the_scope_and_restarts_run_side_by_side():
    with staging.site() as site:
        release(site.cluster, site.prod.pack("2"), *STAGING, "--wait")
        assert "env=staging" in site.run("rollout", "undo", "shop", *STAGING, "--dry-run")
        history = json.loads(site.read("rollout", "history", "shop", *PROD, "-o", "json"))
        assert [(row["version"], row["scope"]) for row in history] == [("1", "env=prod")], history
        hosts = site.prod.hosts + site.staging.hosts
        before = [host.wait_well("shop")["worker"]["pid"] for host in hosts]
        site.run("fleet", "restart", "shop", *STAGING, "--healthy-for", "10m")
        site.run("fleet", "restart", "shop", "--host", "prod-1", "--healthy-for", "1s", "--wait")
        wait_for("staging's first host", lambda: hosts[2].wait_well("shop")["worker"]["pid"] != before[2])
        assert [host.wait_well("shop")["worker"]["pid"] != pid for host, pid in zip(hosts, before)] == [False, True, True, False]


def test_the_page_as_printed():
    """Its last block needs two clusters, and the next test has that."""
    with staging.site(count=1) as site, Host([site.prod.node.url], name="web-3", labels={"env": "prod"}, values={"PORT": str(free_port())},
                                             **enrol(site.cluster, "web-3")) as moved:
        moved.wait_well("shop")
        shutil.copy(site.prod.pack("2").path, site.cluster.folder / "shop-2.tar.gz")
        for block in re.findall(r"^```sh\n(.*?)^```$", (ROOT / "docs/environments.md").read_text(), re.M | re.S):
            as_printed(site.cluster, block)
        assert versions(site.prod.hosts + site.staging.hosts, "shop") == ["2", "2"]
        for shop in site.prod, site.staging:
            staging.wait_values(shop, True)


def log_in(home, cluster, name):
    (cluster.security.folder / "autonomyd.yaml").write_text(cluster.nodes[0].config.read_text())
    admin = subprocess.check_output([BIN / "autonomyd", "admin-token", "--dir", cluster.security.folder], text=True)
    cli(home, "login", cluster.nodes[0].url, "--cluster", name, "--operator", "oncall@example.com", stdin=admin)


def invite(home, login, name):
    host = Host([], spread=True)
    answer = cli(home, "fleet", "invite", "--cluster", login, "--names", name, "--labels", "env=prod,shard=a", "--reason", "r", "-o", "json")
    host.config.write_text(f"state_dir: {host.state}\nvalues: {{PORT: '{free_port()}'}}\nlimits: {{free_bytes: 1}}\n")
    subprocess.run([BIN / "edged", "join", "--config", host.config, "--name", name, json.loads(answer.stdout)["invitation"]], check=True)
    return host


def pack(folder, name, version):
    return Archive(folder, manifest(name, version), lambda tar: add_file(tar, "content", version.encode()))


def test_two_logins_promote_without_the_file_and_move_an_invited_host():
    with staging.site(count=1) as site, Cluster(1, secure=True) as other:
        other.make_people_admins()
        home = {"HOME": str(other.folder / "ann"), "XDG_CONFIG_HOME": "", "AUTONOMY_ASSUME_YES": "1"}
        log_in(home, other, "lab")
        log_in(home, site.cluster, "main")
        with invite(home, "main", "web-1") as invited, invite(home, "lab", "web-2"):
            invited.wait_well("shop")
            wait_for("the lab's host", lambda: "web-2" in cli(home, "fleet", "list", "--cluster", "lab").stdout)
            archive = pack(other.folder, "rules", "7")
            cli(home, "release", str(archive.path), "--prove", "1s", "--cluster", "lab", "--reason", "r")
            archive.path.unlink()
            cli({**home, "AUTONOMY_CLUSTER": "main"}, "release", "rules", "--version", "7", "--from", "lab", *PROD,
                "--prove", "1s", "--reason", "r")
            assert versions([invited, *site.prod.hosts, *site.staging.hosts]) == ["7", "7", None]

            release(site.cluster, site.prod.pack("2"), *STAGING, "--wait")
            site.run("flags", "set", f"{FLAG}=true", *STAGING)
            preview = site.run("fleet", "label", "web-1", "env=staging", "--dry-run")
            assert all(words in preview for words in ("shop goes from 1 to 2", "rules 7 keeps running", FLAG)), preview
            assert versions([invited], "shop") == ["1"]
            site.run("fleet", "label", "web-1", "env=staging")
            wait_for("staging's version", lambda: versions([invited], "shop") == ["2"])
            wait_for("staging's flag", lambda: invited.ask(f"/ofrep/v1/evaluate/flags/{FLAG}", {"context": {}})[1]["value"])
            assert site.prod.node.ask("GET", "/v1/hosts/web-1").json()["labels"] == {"env": "staging", "shard": "a"}
            status = wait_for("the leftover", lambda: "no release covers" in (said := site.read("status")) and said)
            assert "web-1" in status and "rules" in status and steady(lambda: versions([invited]) == ["7"], 1), status
            (command,) = re.findall(r"autonomy release --remove .*", status)
            as_printed(site.cluster, command + " --prove 1s")
            assert versions([invited, *site.prod.hosts]) == [None, "7"]
            site.run("fleet", "label", "web-1", "--reset")
            wait_for("production's versions", lambda: versions([invited], "shop") == ["1"] and versions([invited]) == ["7"])


if __name__ == "__main__":
    main(globals())
