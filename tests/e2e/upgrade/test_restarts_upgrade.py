"""Changes of settings and restarts across the upgrade from 0.7.0, with its real programs. What a worker has is read from its process."""
import contextlib
import json
import re

from support.edge import steady
from support.harness import Cluster, main, wait_for
from services.redis_shop import environment_of
from support.released import last_released
from fleet.test_adoption import as_printed
from fleet.test_secret_scopes import PROD, Site, open_site, secrets


def upgrade_node(site, node):
    node.stop()
    node.program = "autonomyd"
    node.start()
    site.cluster.wait_ready()


def raise_level(site, code=0):
    wait_for("the nodes' reports", lambda: site.cluster.wait_leader().ask("GET", "/v1/ha/level").json()["possible"] > 7)
    return site.run("cluster", "upgrade", "finish", code=code)


def describe(site):
    return json.loads(site.read("fleet", "restarts", "describe", "shop", "-o", "json"))


def add_host(site, name):
    """At level 7, `fleet add` fixes no labels."""
    host = site.add_host(name, "env=prod")
    site.run("fleet", "label", name, "env=prod")
    return host


def add_old_host(site, name):
    host = add_host(site, name)
    host.stop()
    host.start(program=last_released("edged", "0.7.0"))
    wait_for("the old agent's report", lambda: site.describe(name).json()["agent_version"] == "0.7.0")
    return host


def list_pools(hosts):
    return [environment_of(host).get("POOL") for host in hosts]


@contextlib.contextmanager
def open_old_site():
    with open_site(last_released(version="0.7.0")) as site:
        hosts = [add_old_host(site, f"web-{n}") for n in (1, 2, 3)]
        site.release("1", *PROD, "--wait")
        site.set_secret("first", *PROD)
        yield site, hosts


def stop_change_and_raise(site, hosts):
    """Only the first host has POOL afterwards."""
    site.run("settings", "set", "shop", *PROD, "POOL=5", "--prove", "8s", "--wait", "1s", code=11)
    wait_for("the first host", lambda: list_pools(hosts)[0])
    site.run("fleet", "restarts", "stop", "shop")
    wait_for("the end of its turn", lambda: describe(site)["restarted"] == 1)
    workers = [host.processes() for host in hosts]
    upgrade_node(site, site.cluster.nodes[0])
    raise_level(site)
    wait_for("the conversion", lambda: describe(site).get("cause") == "paused")
    assert steady(lambda: [host.processes() for host in hosts] == workers, 5) and list_pools(hosts) == ["5", None, None]
    return site.condition("settings_unfinished")


def test_raise_is_refused_during_a_restart():
    with open_old_site() as (site, hosts):
        before = [host.processes() for host in hosts]
        site.run("fleet", "restart", "shop", "--healthy-for", "1h", "--yes")
        wait_for("the first host", lambda: hosts[0].processes() not in ([], before[0]))
        upgrade_node(site, site.cluster.nodes[0])
        refusal = raise_level(site, code=1)
        assert site.cluster.nodes[0].ask("GET", "/v1/ha/level").json()["level"] == 7
        as_printed(site.cluster, re.search(r"autonomy fleet restarts stop .* REASON", refusal)[0])
        raise_level(site)
        assert steady(lambda: [host.processes() for host in hosts[1:]] == before[1:], 3) and describe(site)["phase"] == "stopped"
        site.run("fleet", "restart", "shop", "--healthy-for", "1s", "--yes", "--wait")
        assert all(host.processes() not in ([], old) for host, old in zip(hosts, before))


def test_stopped_change_can_be_resumed_after_the_raise():
    with open_old_site() as (site, hosts):
        as_printed(site.cluster, re.search(r'autonomy fleet restarts resume [^"]*', stop_change_and_raise(site, hosts))[0])
        as_printed(site.cluster, "autonomy wait restart shop")
        assert list_pools(hosts) == ["5"] * 3 and secrets(*hosts) == ["first"] * 3 and not site.condition("settings_unfinished")


def test_stopped_change_can_be_undone_after_the_raise():
    with open_old_site() as (site, hosts):
        advice, others = stop_change_and_raise(site, hosts), [host.processes() for host in hosts[1:]]
        as_printed(site.cluster, re.search(r'autonomy settings undo [^"]*', advice)[0] + " --prove 1s")
        assert list_pools(hosts) == [None] * 3 and secrets(*hosts) == ["first"] * 3 and not site.condition("settings_unfinished")
        assert [host.processes() for host in hosts[1:]] == others


def test_change_that_was_rolled_back_stays_so_after_the_raise():
    with open_old_site() as (site, hosts):
        site.set_secret("wrong", *PROD, code=8)
        wait_for("its return", lambda: secrets(*hosts) == ["first"] * 3)
        workers = [host.processes() for host in hosts]
        upgrade_node(site, site.cluster.nodes[0])
        raise_level(site)
        assert "rolled back" in site.run("fleet", "restarts", "resume", "shop", code=1)
        assert steady(lambda: [host.processes() for host in hosts] == workers, 3) and not site.condition("settings_unfinished")


def test_old_agents_follow_a_change_at_level_8():
    with open_site() as site:
        hosts = [add_old_host(site, "web-1"), site.add_host("web-2", "env=prod"), add_old_host(site, "web-3")]
        site.release("1", *PROD, "--wait")
        site.set_secret("first", *PROD)
        others = [host.processes() for host in hosts[1:]]
        assert "rolled back" in site.set_secret("wrong", *PROD, code=8)
        assert secrets(*hosts) == ["first"] * 3 and [host.processes() for host in hosts[1:]] == others
        site.set_secret("second", *PROD)
        assert secrets(*hosts) == ["second"] * 3
        site.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        assert secrets(*hosts) == ["first"] * 3


def test_mixed_cluster_changes_settings_under_either_leader():
    cluster = Cluster(3, secure=True)
    for node in cluster.nodes:
        node.program = last_released(version="0.7.0")
    with cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        site = Site(stack, cluster)
        hosts = [add_old_host(site, "web-1"), add_host(site, "web-2")]
        site.release("1", *PROD, "--wait")
        upgrade_node(site, cluster.nodes[1])
        for number, leader in enumerate(cluster.nodes[:2]):
            if cluster.wait_leader() is not leader:
                site.run("cluster", "failover", "--target-node", leader.name, "--yes")
            site.set_secret(f"good{number}", *PROD)
            assert "rolled back" in site.set_secret("wrong", *PROD, code=8)
            wait_for("its return", lambda number=number: secrets(*hosts) == [f"good{number}"] * 2)
            assert cluster.wait_leader() is leader
        cluster.wait_equal()


if __name__ == "__main__":
    main(globals())
