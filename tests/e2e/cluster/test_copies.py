"""Copies of the nodes' folders run beside the real cluster, as in a restore rehearsal with snapshots of machines.

At a new address a node votes only once a person has confirmed its move."""
import contextlib
import os
import re
import shutil
import signal
import subprocess

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.released import last_released
from support.runbooks import Page
from cluster.test_recover import move
from cluster.test_split_brain import extra_node, found, look, records


def change_at(node):
    with contextlib.suppress(OSError):  # it is starting
        return node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "test"}).status == 200
    return False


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


def wait_waiting(node):
    return wait_for(f"{node.name} to wait", lambda: (node.status() or {}).get("unconfirmed_move"))


def ask_only(node, *words):
    env = cli_env(node.cluster, AUTONOMY_ORCHESTRATOR_URL=node.url, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="")
    return cli(env, *words, check=False)


def test_copy_takes_no_stopped_nodes_place():
    with Cluster(3) as cluster, contextlib.ExitStack() as stack:
        leader = cluster.wait_leader()
        other, away = (node for node in cluster.nodes if node is not leader)
        away.stop()
        copy = copy_node(stack, cluster, away)
        copy.start()
        wait_waiting(copy)
        wait_for("the copy to hear that it is behind", lambda: "other nodes have a quorum" in (copy.status()["stale"] or ""))
        refused = ask_only(leader, "cluster", "check", "--without", other.name)
        assert refused.returncode == 1 and f"{away.name} is out of contact" in refused.stdout, refused
        for words in ("status",), ("cluster", "status"), ("cluster", "check"), ("cluster", "quorum"):
            said = ask_only(copy, *words)
            assert "autonomyd recover confirm-move" in said.stdout and "bring back" not in said.stdout, said
        assert ask_only(copy, "cluster", "check").returncode == 1
        assert copy.ask("GET", "/v1/health/joined").status == 503
        other.stop()
        assert not change_at(leader) and not change_at(copy)
        away.start()  # the copy isn't in its way
        wait_for("a change with the original", lambda: change_at(away))
        assert wait_waiting(copy)


def test_moved_node_serves_flags_until_one_command_lets_it_vote():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        other, moved = (node for node in cluster.nodes if node is not leader)
        assert leader.ask("PUT", "/v1/flags/new/definition", {"type": "bool", "default": True, "safe": False, "reason": "r"}).status == 201
        cluster.wait_equal()
        moved.stop()
        other.stop()
        former = moved.wire_port
        move(moved)
        moved.start()
        command = re.findall(r"`(.*?)`", wait_waiting(moved))[0]
        moved.wait_logged(f"was=127.0.0.1:{former} is=127.0.0.1:{moved.wire_port}")
        assert all(command in Page(name).text for name in ("replace-node", "quorum-loss"))

        def value():
            answer = moved.ask("POST", "/ofrep/v1/evaluate/flags/new", {"context": {}})
            return answer.status == 200 and [answer.json()["value"]]
        assert wait_for("a flag's value", value) == [True]
        ask_only(moved, "kill-switch", "activate", "DISABLE_NEW", "--local", "--reason", "r")
        assert value() == [False]
        moved.kill()
        moved.start()
        wait_waiting(moved)  # a restart confirms nothing
        subprocess.run([BIN / "autonomyd", *command.split()[1:]], env={**os.environ, "AUTONOMY_CONFIG_FILE": str(moved.config)}, check=True)
        wait_for("a change with its vote", lambda: change_at(moved))
        wait_for("its switch on record", lambda: records(cluster, "killswitch.activated"))
        moved.kill()  # its state may not have the new record yet
        moved.start()
        wait_for("a change after a crash", lambda: change_at(moved))


def test_folders_of_the_last_release_go_by_their_record():
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.program = last_released(version="0.7.0")
    with cluster, contextlib.ExitStack() as stack:
        node = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        node.stop()
        move(node)  # Raft's configuration keeps the first address
        node.start()
        wait_for("the new address on record", lambda: any(row["url"] == node.url for row in (node.status() or {}).get("members", [])))
        node.stop()
        copy = copy_node(stack, cluster, node)
        copy.start()
        wait_waiting(copy)
        node.program = "autonomyd"
        node.start()
        cluster.wait_ready()


def test_sole_voter_moves_without_a_confirmation():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.stop()
        move(node)
        node.start()
        cluster.wait_ready()
        cluster.grow()
        cluster.wait_ready()
        node.kill()  # it is at home there, now that it is no longer alone
        node.start()
        cluster.wait_ready()


def test_turning_security_on_confirms_the_new_address():
    with Cluster(3, secure=False) as cluster:
        node = cluster.nodes[0]
        node.stop()
        move(node)
        place = "--name", node.name, "--host", "127.0.0.1", "--api-port", str(node.port), "--wire-port", str(node.wire_port)
        subprocess.run([BIN / "autonomyd", "init", "--dir", node.folder, "--data-dir", node.data, *place], check=True, capture_output=True)
        node.config = node.folder / "autonomyd.yaml"
        node.start()
        cluster.nodes[1].stop()
        wait_for("a change with its vote", lambda: change_at(cluster.nodes[2]))


def test_confirmation_needs_a_nodes_data():
    with Cluster(1) as cluster:
        empty = extra_node(cluster, "n2", "bootstrap: true\n")
        for words, code, why in ((), 1, "has no node's data"), (("n2",), 2, "takes only --config"):
            run = subprocess.run([BIN / "autonomyd", "recover", "confirm-move", "--config", empty.config, *words],
                                 capture_output=True, text=True, check=False)
            assert run.returncode == code and why in run.stderr, run


def test_confirmed_copies_displace_no_connected_member():
    with Cluster(3) as cluster:
        with contextlib.ExitStack() as stack:
            copies = [copy_node(stack, cluster, node) for node in cluster.nodes]
            wait_for("a later change", lambda: change_at(cluster.wait_leader()))
            for copy in copies:
                copy.confirm_move()
                copy.start()
            for node in cluster.nodes:
                found(node, "cloned_node")
                wait_for("a change beside the copies", lambda node=node: change_at(node))
                assert not any("resync" in evidence["next"] for evidence in look(node)["evidence"])
        assert_whole(cluster)


def test_node_returns_after_a_confirmed_copy_has_taken_its_place():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        away = next(node for node in cluster.nodes if node is not leader)
        away.stop()
        with contextlib.ExitStack() as stack:
            copy = extra_node(cluster, away.name)
            shutil.copytree(away.data, copy.data)
            stack.callback(copy.kill)
            copy.confirm_move()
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
