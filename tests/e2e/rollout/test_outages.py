"""Trouble that no version has caused: a database is down, or a node is frozen. What hosts run is read from the process table.

The tests of rollbacks run twice: on this build, and on its nodes at the level of the last release, with its agents."""
import contextlib
import json
import pathlib
import signal

from support.edge import Archive, Host, text_of
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.released import last_released, releases
from agent.test_edge_fleet import enrol
from rollout.test_release import describe, release, run
from upgrade.test_upgrade import upgrade


class Shop:
    def __init__(self, cluster, hosts):
        self.cluster, self.hosts, self.outage = cluster, hosts, cluster.folder / "database-is-down"

    def release(self, version, *words, needs_database=True, code=0, **more):
        script = f'echo {version} >>"$EDGED_DATA/starts"; while [ ! -e "{self.outage if needs_database else ""}" ]; do sleep 0.3; done; exit 1'
        about = {"name": "shop", "version": version, "worker": {"command": ["/bin/sh", "-c", script, f"shop={version}"]}, **more}
        return release(self.cluster, Archive(self.cluster.folder, about), *words, code=code)

    def hold_in_last_stage(self, version):
        plan = self.cluster.folder / "plan.yaml"
        plan.write_text("guard: {approve_after: [rest]}\n")
        self.release(version, "-f", plan, "--wait", "1s", code=11)
        wait_for("the last stage", lambda: describe(self.cluster, f"shop-{version}")["condition"] == "approval")

    def undo(self, version, code=0):
        return run(self.cluster, "rollout", "undo", "shop", "--version", version, "--pace", "immediate", "--yes", "--wait", code=code)

    def starts(self):
        return [text_of(host.artifact("shop") / "data/starts").split() for host in self.hosts]

    def wait_running(self, *versions):
        def runs(host):
            lines = [text_of(pathlib.Path(f"/proc/{pid}/cmdline")) for pid in host.processes()]
            return any(line.endswith(f"shop={version}\0") for line in lines for version in versions)
        wait_for(f"every host to run one of {versions}", lambda: all(map(runs, self.hosts)))

    def status(self):
        return " ".join(cli(cli_env(self.cluster), "status", check=False).stdout.split())


@contextlib.contextmanager
def open_shop(release_of="", nodes=1, hosts=2, **limits):
    """With `release_of`, the agents are of that release, and so is the cluster's level."""
    cluster = Cluster(nodes)
    if release_of:
        cluster.nodes[0].program = str(last_released(version=release_of))
    with cluster, contextlib.ExitStack() as stack:
        if release_of:
            upgrade(cluster.nodes[0])
        cluster.make_people_admins()
        made = [Host([node.url for node in cluster.nodes], name=f"a{i}", limits=limits, **enrol(cluster, f"a{i}")) for i in range(hosts)]
        for host in made:
            stack.push(host)
            host.start(program=last_released("edged", release_of) if release_of else BIN / "edged")
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json()["items"]) == hosts)
        yield Shop(cluster, made)


def release_into_an_outage(shop, code):
    """Needs crash_seconds=1, so that the hosts are past their own trial, as they are for most of a stage's five minutes."""
    shop.release("1", "--wait")
    shop.release("2", "--wait")
    shop.hold_in_last_stage("3")
    shop.outage.touch()
    waited = cli(cli_env(shop.cluster), "wait", "plan", "shop-3", check=False, timeout_s=300)
    assert waited.returncode == code, waited


def check_outage_during_a_release(release_of):
    with open_shop(release_of, crash_seconds=1) as shop:
        release_into_an_outage(shop, code=9)
        assert "could not be rolled back" in shop.status(), shop.status()
        shop.outage.unlink()
        shop.wait_running("2", "3")
        shop.undo("3")
        shop.wait_running("2")
        assert all(starts.count("1") == 1 for starts in shop.starts()), shop.starts()


def check_outage_after_an_undo(release_of):
    with open_shop(release_of) as shop:
        shop.release("1", "--wait")
        shop.release("2", "--wait", needs_database=False)
        shop.undo("2")
        shop.outage.touch()
        wait_for("a start after the third exit", lambda: all(len(starts) >= 6 for starts in shop.starts()))
        shop.outage.unlink()
        assert all(starts.count("2") == 1 for starts in shop.starts()), shop.starts()
        shop.wait_running("1")


def check_withdrawn_release_is_not_uninstalled(release_of):
    with open_shop(release_of, hosts=1) as shop:
        shop.release("1", "--wait")
        run(shop.cluster, "rollout", "recover", "shop-1", "rollback", "--yes")
        shop.hold_in_last_stage("2")
        run(shop.cluster, "rollout", "recover", "shop-2", "rollback", "--yes")
        assert cli(cli_env(shop.cluster), "wait", "plan", "shop-2", check=False).returncode == 9
        shop.wait_running("2")


def check_outage_keeps_a_proven_first_release(release_of):
    with open_shop(release_of, crash_seconds=1) as shop:
        shop.hold_in_last_stage("1")
        shop.outage.touch()
        assert cli(cli_env(shop.cluster), "wait", "plan", "shop-1", check=False, timeout_s=420).returncode == 9
        shop.outage.unlink()
        shop.wait_running("1")
        run(shop.cluster, "rollout", "recover", "shop-1", "rollback", "--yes")
        wait_for("the uninstall that a person has asked for", lambda: not any(host.processes() for host in shop.hosts))


def test_undo_waits_for_a_host_that_has_just_come_up_again():
    with open_shop(crash_seconds=1) as shop:
        def serves(name):
            return shop.cluster.nodes[0].ask("GET", f"/v1/hosts/{name}").json()["artifacts"][0]["version"] == "2"

        release_into_an_outage(shop, code=9)
        late = wait_for("a third start of 2", lambda: [i for i, starts in enumerate(shop.starts()) if starts[-3:] == ["2"] * 3])[0]
        shop.hosts[late].process.send_signal(signal.SIGSTOP)
        shop.outage.unlink()
        run(shop.cluster, "rollout", "undo", "shop", "--version", "3", "--pace", "immediate", "--yes")
        wait_for("the other host", lambda: serves(f"a{1 - late}"))
        wait_for("the wait's patience to end", lambda: describe(shop.cluster, "shop-3")["outcome"] == "failed")
        shop.hosts[late].process.send_signal(signal.SIGCONT)
        wait_for("the late host", lambda: serves(f"a{late}"))
        shop.undo("3")


def test_rollbacks_do_no_harm(release_of=""):
    check_outage_during_a_release(release_of)
    check_outage_after_an_undo(release_of)
    check_outage_keeps_a_proven_first_release(release_of)
    check_withdrawn_release_is_not_uninstalled(release_of)


def test_rollbacks_do_no_harm_before_the_raise():
    test_rollbacks_do_no_harm(releases()[-1].name)


def test_crashing_host_leaves_a_frozen_node():
    with open_shop(nodes=3, hosts=1) as shop:
        def is_on():
            flag = json.loads(text_of(shop.hosts[0].state / "flags.json"))["flags"]["pay"]
            return flag["variants"][flag["defaultVariant"]]
        run(shop.cluster, "flags", "define", "pay", "--type", "bool", "--default", "true", "--safe", "false")
        run(shop.cluster, "kill-switch", "define", "stop", "--flags", "pay")
        shop.release("1", "--wait")
        assert is_on()
        asked = shop.hosts[0].read("/v1/status")["control_plane"]["url"]
        home = next(node for node in shop.cluster.nodes if node.url in asked)
        home.kill(signal.SIGSTOP)
        shop.outage.touch()
        others = ",".join(node.url for node in shop.cluster.nodes if node is not home)
        run(shop.cluster, "kill-switch", "activate", "stop", "--orchestrator-url", others, "--timeout", "60s")
        wait_for("the kill switch on the host", lambda: not is_on(), patience_s=120)


if __name__ == "__main__":
    main(globals())
