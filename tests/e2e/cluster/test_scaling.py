"""A cluster that an orchestrator shrinks, grows and gives new volumes keeps its members in order, and loses nothing."""
import json
import re
import shutil
import signal

from support.harness import Node, cli, cli_env, main, wait_for
from support.replicas import TIMEOUT_MS, Replicas, is_green, wait_joined

SETTINGS = f"remove_dead_after: {10 * TIMEOUT_MS}ms\nrejoin_when_removed: true\n"


def archives(node: Node) -> int:
    return len(list(node.data.glob("archived-*/log")))


def test_five_become_three_and_five_again() -> None:
    """One of the two is stopped, the other only stands still."""
    with Replicas(5, SETTINGS) as cluster:
        stopped, frozen = cluster.nodes[3:]
        wait_joined(*cluster.nodes)
        cluster.write()
        stopped.stop()
        frozen.kill(signal.SIGSTOP)
        cluster.nodes.remove(frozen)  # each question to it would wait
        try:
            wait_for("three voters", lambda: cluster.voters() == {"n1", "n2", "n3"} and len(cluster.removals()) == 2)
            assert all("out of contact for" in why and "remove_dead_after" in why for _, why in cluster.removals())
            cluster.write()
        finally:
            cluster.nodes.append(frozen)
        frozen.kill(signal.SIGCONT)
        stopped.start()
        wait_for("both have set their data aside", lambda: archives(stopped) == archives(frozen) == 1)
        wait_joined(stopped, frozen)
        wait_for("five voters", lambda: len(cluster.voters()) == 5)
        for node in stopped, frozen:
            cluster.check_nothing_is_lost(node)


def test_a_leader_leaves_and_stays_out_until_it_is_started_again() -> None:
    with Replicas(4, SETTINGS) as cluster:
        wait_joined(*cluster.nodes)
        node = cluster.wait_leader()
        others = [other for other in cluster.nodes if other is not node]
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=node.url, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS=others[0].url)
        leave = ("cluster", "members", "leave", "--reason", "scaling down")
        assert cli(env, *leave, "--orchestrator-url", f"{node.url},{others[0].url}", check=False).returncode == 2
        assert f"{node.name} is taken out for good" in cli(env, *leave, "--dry-run").stdout
        assert json.loads(cli(env, *leave, "--output", "json").stdout)["member"] == node.name
        assert cluster.removals() == [(node.name, "scaling down")]
        wait_for("it knows", lambda: "joins again only when it is started again" in node.log())
        assert not is_green(node, "joined") and is_green(node, "live") and archives(node) == 0
        assert "has left already" in cli(env, *leave).stdout

        node.stop()
        assert cli(env, *leave, "--timeout", "300ms", check=False).returncode == 3, "no other node leaves in its place"
        assert cluster.voters() == {other.name for other in others}
        node.start()
        wait_joined(node)
        assert archives(node) == 1


def test_a_node_that_has_lost_its_volume_takes_its_place_as_a_new_member() -> None:
    """The leader's volume, with `bootstrap: true` on all; long before a dead voter would go."""
    with Replicas(3, "remove_dead_after: 1h\n") as cluster:
        cluster.write()
        node = cluster.wait_leader()
        cluster_id = node.status()["cluster_id"]
        node.kill()
        shutil.rmtree(node.data)
        node.start()
        cluster.write()
        wait_joined(node)
        assert node.status()["cluster_id"] == cluster_id
        (name, why), = cluster.removals()
        assert name == node.name and "its data is lost" in why
        next(other for other in cluster.nodes if other is not node).kill()
        cluster.write()  # green meant that it votes
        cluster.check_nothing_is_lost(node)


def test_nodes_that_are_returning_let_nobody_found_a_second_cluster() -> None:
    """All of `join` are without a cluster: two were removed, and the third has lost its volume."""
    with Replicas(5, "remove_dead_after: 1h\nrejoin_when_removed: true\n") as cluster:
        *removed, emptied, paused, last = cluster.nodes
        wait_joined(*cluster.nodes)
        for node in removed:
            old_id = wait_for("its status", node.status)["member_id"]
            node.stop()
            cli(cli_env(cluster), "cluster", "members", "remove", old_id, "--reason", "test", "--force")
        cluster.wait_equal()
        emptied.kill()
        paused.kill()  # so the last one can refuse the two, but not let them in
        shutil.rmtree(emptied.data)
        for node in removed:
            node.start()
        wait_for("both have set their data aside", lambda: all("the old data is archived" in node.log() for node in removed))
        for node in removed:
            node.kill()
            node.start()
        before = len(emptied.log())
        emptied.start()
        decision = wait_for("its decision", lambda: re.search("creating a new cluster|returning to a cluster", emptied.log()[before:]))
        assert decision[0] == "returning to a cluster"

        emptied.kill()
        last.kill()
        removed[1].kill()
        emptied.config = cluster.folder / "alone.yaml"
        emptied.config.write_text(re.sub(r"(?m)^(join|rejoin_when_removed):.*\n", "", last.config.read_text()))
        emptied.start()
        wait_joined(emptied)
        removed[0].kill()
        removed[0].start()  # so that it asks without long pauses
        wait_for("it refuses the other cluster", lambda: "and this node returns to" in removed[0].log())


if __name__ == "__main__":
    main(globals())
