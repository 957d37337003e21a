"""Copies of the nodes' folders run beside the real cluster, as in a restore rehearsal with snapshots of machines."""
import contextlib
import shutil
import signal

from harness import Cluster, cli, cli_env, main, wait_for
from cluster.test_split_brain import extra_node, found, look


def change_at(node):
    return node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "test"}).status == 200


def copy_node(stack, cluster, node):
    copy = extra_node(cluster, node.name)
    node.kill(signal.SIGSTOP)
    shutil.copytree(node.data, copy.data)
    node.kill(signal.SIGCONT)
    stack.callback(copy.kill)
    return copy


def assert_whole(cluster):
    for node in cluster.nodes:
        wait_for(f"a change at {node.name}", lambda node=node: change_at(node))
    assert not any(node.status()["fenced"] for node in cluster.nodes)
    leader = cluster.wait_leader()
    wait_for("a spare voter", lambda: all(member["can_stop"] for member in cluster.wait_leader().status()["members"]))
    leader.kill()
    survivor = cluster.wait_leader(other_than=leader)
    wait_for("a change without the leader", lambda: change_at(survivor))


def test_copies_displace_no_connected_member():
    with Cluster(3) as cluster:
        with contextlib.ExitStack() as stack:
            copies = [copy_node(stack, cluster, node) for node in cluster.nodes]
            wait_for("a later change", lambda: change_at(cluster.wait_leader()))
            for copy in copies:
                copy.start()
            for node in cluster.nodes:
                found(node, "cloned_node")
                wait_for("a change beside the copies", lambda node=node: change_at(node))
                assert not any("resync" in evidence["next"] for evidence in look(node)["evidence"])
        assert_whole(cluster)


def test_node_returns_after_a_copy_has_taken_its_place():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        away = next(node for node in cluster.nodes if node is not leader)
        away.stop()
        with contextlib.ExitStack() as stack:
            copy = extra_node(cluster, away.name)
            shutil.copytree(away.data, copy.data)
            stack.callback(copy.kill)
            copy.start()
            wait_for("the copy to follow", lambda: (copy.status() or {}).get("quorum", {}).get("write_ready"))
            wait_for("a change that the copy acknowledges", lambda: change_at(copy))
            away.start()
            found(leader, "cloned_node")
            assert all("runs twice" in member["needed_because"] for member in leader.status()["members"])
            assert f"{away.name} runs twice" in cli(cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=leader.url), "cluster", "quorum").stdout
        assert_whole(cluster)


if __name__ == "__main__":
    main(globals())
