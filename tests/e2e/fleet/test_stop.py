"""Stopping and starting one service, with real agents and security on. What runs is read from the processes."""
import contextlib
import json
import pathlib
import subprocess

from support.edge import Archive, add_file, edgectl, steady
from support.harness import BIN, cli, cli_env, main, wait_for
from cluster.test_restore import make_backup, restore
from fleet.test_secret_scopes import PROD, open_site
from rollout.test_release import release, versions

WORKER = b'#!/bin/sh\necho "$EDGED_VERSION $DB" >>"$EDGED_DATA/starts"\n[ "$DB" != marker-wrong ] && exec sleep 3600\n'


def ship(site, name, version, *words, code=0, prove="1s", **more):
    about = {"name": name, "version": version, "worker": {"command": ["./serve"]},
             "commands": {"migrate": ["echo", "migrated"], "slow": ["sleep", "600"]}, **more}
    archive = Archive(site.cluster.folder, about, lambda tar: add_file(tar, "serve", WORKER, 0o755))
    return release(site.cluster, archive, *PROD, *(words or ["--wait"]), code=code, prove=prove)


def running(*hosts):
    def find(host):
        for pid in host.processes():
            with contextlib.suppress(OSError):
                variables = dict(one.split("=", 1) for one in pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0") if one)
                yield variables["EDGED_ARTIFACT"] + variables["EDGED_VERSION"]
    return [" ".join(sorted(find(host))) for host in hosts]


def starts(host):
    return (host.artifact("shop") / "data/starts").read_text().splitlines()


def harms(site):
    return [row["text"] for row in site.cluster.wait_leader().ask("GET", "/v1/attention").json()["items"] if row["rank"] == "harm"]


def status(site, *words):
    return cli(cli_env(site.cluster), "status", *words, check=False).stdout


@contextlib.contextmanager
def open_shop(count=2, **more):
    with open_site() as site:
        hosts = [site.add_host(f"web-{n + 1}", "env=prod") for n in range(count)]
        ship(site, "shop", "1", **more)
        ship(site, "jobs", "1")
        yield site, hosts


def test_stop_migrate_rotate_start():
    with open_shop() as (site, hosts):
        unasked = cli(cli_env(site.cluster, AUTONOMY_ASSUME_YES=""), "stop", "shop", *PROD, "--reason", "test", check=False)
        assert unasked.returncode == 1 and "--yes" in unasked.stderr, unasked
        assert "stops shop on web-1, web-2" in site.run("stop", "shop", *PROD, "--dry-run") and running(*hosts) == ["jobs1 shop1"] * 2
        for _ in range(2):
            site.run("stop", "shop", *PROD, "--yes")
            assert running(*hosts) == ["jobs1"] * 2
        assert "(test)" in site.condition("stopped") and "stopped on" in status(site, "shop") and not harms(site)
        assert "migrated" in site.run("run", "shop", "migrate", *PROD)
        site.set_secret("new", *PROD, "--wait", "2s", code=11)
        assert not harms(site) and "no host has tried" in site.run("fleet", "restarts", "resume", "shop", code=1)
        with subprocess.Popen([BIN / "autonomy", "run", "shop", "slow", *PROD, "--reason", "test"], env=cli_env(site.cluster)) as caller:
            wait_for("the command", lambda: site.condition("one_off"))
            assert "no host was started" in site.run("start", "shop", *PROD, code=1) and running(hosts[1]) == ["jobs1"]
            site.run("run", "shop", "--stop", *PROD)
            assert caller.wait(timeout=60) == 9
        site.run("start", "shop", *PROD)
        assert running(*hosts) == ["jobs1 shop1"] * 2
        site.set_secret("new", *PROD)
        assert [starts(host)[-1] for host in hosts] == ["1 marker-new"] * 2 and not harms(site) and not site.condition("stopped")
        assert '"host.outage' not in site.read("audit", "query", "--output", "json")


def test_version_that_is_undone_meanwhile_never_starts():
    with open_shop() as (site, hosts):
        ship(site, "shop", "2")
        site.run("stop", "shop", *PROD, "--yes")
        site.run("rollout", "undo", "shop", "--yes", "--wait", "3s", code=11)
        assert "rolled back" in site.run("run", "shop", "migrate", *PROD, code=1) and not harms(site)
        site.run("start", "shop", *PROD)
        assert running(*hosts) == ["jobs1 shop1"] * 2 and [starts(host) for host in hosts] == [["1 ", "2 ", "1 "]] * 2


def test_other_releases_complete_beside_it():
    with open_shop() as (site, hosts):
        site.run("stop", "shop", *PROD, "--yes")
        ship(site, "jobs", "2")
        release(site.cluster, Archive(site.cluster.folder, {"name": "rules", "version": "1"}), *PROD, "--wait")
        site.run("flags", "release", "PROMPT_MODE=full", "--prove", "1s", "--wait")
        site.run("fleet", "drain", "web-1", "--wait")
        site.run("fleet", "undrain", "web-1", "--wait", "--healthy-for", "1s")
        hosts[1].clean()  # a reboot
        hosts[1].start()
        hosts[1].wait_well("jobs")
        assert steady(lambda: running(*hosts) == ["jobs2"] * 2) and not harms(site) and not site.condition("maintenance")
        assert "autonomy start" in edgectl(hosts[0], "restart", "shop", code=1)


def test_files_wait_for_their_stopped_reader():
    with open_shop() as (site, hosts):
        one, two = (Archive(site.cluster.folder, {"name": "rules", "version": version, "readers": ["shop"]}) for version in "12")
        release(site.cluster, one, *PROD, "--wait")
        site.run("stop", "shop", *PROD, "--yes")
        release(site.cluster, two, *PROD, "--wait", "8s", code=11)
        assert versions(hosts) == ["1", "1"] and "autonomy start shop" in status(site) and not harms(site)
        site.run("start", "shop", *PROD)
        release(site.cluster, two, *PROD, "--wait")
        site.run("stop", "shop", *PROD, "--yes")
        site.run("rollout", "undo", "rules", "--yes", "--wait", "3s", code=11)
        site.run("start", "shop", *PROD)
        assert versions(hosts) == ["1", "1"]


def test_one_host_needs_a_turn_and_catches_up():
    with open_shop(3) as (site, hosts):
        site.run("stop", "shop", "--host", "web-1")
        assert "--despite max_parallel" in site.run("stop", "shop", "--host", "web-2", code=9)
        site.run("stop", "jobs", "--host", "web-2")
        ship(site, "shop", "2")
        assert running(*hosts) == ["jobs1", "shop2", "jobs1 shop2"]
        site.run("start", "shop", "--host", "web-1")
        assert starts(hosts[0]) == ["1 ", "2 "]
        ship(site, "shop", "3", "--canary", "web-3", "--wait", "3s", prove="10m", code=11)
        wait_for("the canary", lambda: running(hosts[2]) == ["jobs1 shop3"])
        assert "canary" in site.run("stop", "shop", *PROD, "--yes", code=9) and running(*hosts) == ["jobs1", "", "jobs1 shop3"]


def test_failures_leave_the_worker_running():
    with open_shop(1, drain=["sh", "-c", "echo no balancer; exit 1"]) as (site, hosts):
        assert "still runs" in site.run("stop", "shop", *PROD, "--yes", code=9) and running(*hosts) == ["jobs1 shop1"]
        wait_for("its return", lambda: all("stop" not in row for row in site.describe("web-1").json()["artifacts"]))
        site.run("stop", "shop", *PROD, "--yes", "--despite", "drain")
        assert running(*hosts) == ["jobs1"]
        for name, more, cause in ("rules", {}, "no worker"), ("nginx", {"probe": {"command": ["true"]}}, "runs this service itself"):
            release(site.cluster, Archive(site.cluster.folder, {"name": name, "version": "1", **more}), *PROD, "--wait")
            assert cause in site.run("stop", name, *PROD, "--yes", code=9)


def test_restore_starts_nothing():
    with open_shop(1) as (site, hosts):
        backup = make_backup(site.cluster)
        site.run("stop", "shop", *PROD, "--yes")
        restore(site.cluster, backup)
        wait_for("the record", lambda: site.condition("stopped"))
        site.run("fleet", "adopt", "--yes")
        wait_for("the adoption", lambda: "follows_cluster" not in site.describe("web-1").json())
        assert steady(lambda: running(*hosts) == ["jobs1"])
        answer = json.loads(site.read("start", "shop", *PROD, "--reason", "test", "--output", "json"))
        assert [host["state"] for host in answer["hosts"]] == ["done"] and running(*hosts) == ["jobs1 shop1"]


if __name__ == "__main__":
    main(globals())
