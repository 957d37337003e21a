"""Pinned hosts, removal of an artifact, and cloned or replaced machines."""
import shutil

from support.edge import Archive, Host, manifest
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from rollout.test_release import pack_rules, release, run, versions


def attention(cluster):
    return cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "attention", check=False).stdout


def test_pinned_host_misses_releases_but_not_rollbacks():
    with fleet(2, nodes=1) as (cluster, hosts):
        for version in "12":
            release(cluster, pack_rules(hosts[0], version))
        run(cluster, "fleet", "pin", "web-1", "rulez", code=1)
        run(cluster, "fleet", "pin", "web-1", "rules")
        release(cluster, pack_rules(hosts[0], "3"))
        assert versions(hosts) == ["3", "2"] and "is pinned: web-1" in attention(cluster)
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--yes", "--wait")
        assert versions(hosts) == ["3", "1"]
        run(cluster, "fleet", "unpin", "web-1", "rules")
        wait_for("the newest version", lambda: versions(hosts) == ["3", "3"])


def test_removal_keeps_the_data_and_can_be_undone():
    def pack(version):
        return Archive(host.folder, manifest("web", version, port))

    def remove():
        run(cluster, "release", "--remove", "web", "--prove", "1s", "--yes")
        assert versions([host], "web") == [None] and not host.processes() and (host.artifact("web") / "data/precious").exists()
        assert attention(cluster).startswith(("No problems", "No known problems"))
    port = free_port()
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack("1"))
        (host.artifact("web") / "data/precious").touch()
        run(cluster, "release", "--remove", "wep", "--yes", code=1)
        remove()
        host.stop()
        host.start()
        release(cluster, pack("2"))
        remove()
        run(cluster, "rollout", "undo", "web", "--yes", "--wait")
        assert versions([host], "web") == ["2"]


def test_cloned_machine_is_refused_and_proves_nothing():
    with fleet(1, nodes=1, secure=False) as (cluster, (host,)), Host([cluster.nodes[0].url], name="web-0") as twin:
        wait_for("the warning", lambda: "shares its name" in attention(cluster))
        release(cluster, pack_rules(host, "1"), "--wait", "3s", code=11)
        assert versions([host, twin]) == [None, None]


def test_replaced_machine_gets_what_its_predecessor_gave_up():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack_rules(host, "1"))
        (host.artifact("rules") / "data/broken").touch()
        two = Archive(host.folder, manifest("rules", "2", check=["sh", "-c", 'test ! -e "$EDGED_DATA/broken"']))
        run(cluster, "rollout", "plan", "create", "--artifact-file", two.path, "--publish")
        wait_for("the failure", lambda: b"check didn't pass" in cluster.nodes[0].ask("GET", "/v1/hosts/web-0").body)
        host.kill()
        shutil.rmtree(host.state)
        host.start()
        wait_for("the newest version", lambda: versions([host]) == ["2"])


if __name__ == "__main__":
    main(globals())
