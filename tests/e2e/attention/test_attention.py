"""What needs someone, from real nodes and hosts: the routes, and the command line that says the same."""
import datetime
import json
import socket
import tempfile
import time
from typing import Any

from support.edge import Archive, manifest
from support.harness import Cluster, Node, cli, cli_env, in_parallel, main, wait_for
from support.hosts import Fleet
from agent.test_edge_fleet import fleet, publish

QUICK = "fleet: {stale_after: 1s}\n"
CANARY = [{"stage_id": "lab", "target": {"labels": {"site": "lab"}}, "gates": [{"kind": "manual"}]}, {"stage_id": "all"}]


def read(node: Node, path: str = "/v1/attention?consistency=stale") -> Any:
    answer = node.ask("GET", path)
    assert answer.status == 200, answer
    return answer.json()


def row(node: Node, row_id: str, text: str) -> Any:
    """Waits until the row reads so."""
    return wait_for(f"{row_id}: {text}", lambda: next((r for r in read(node)["items"] if r["id"] == row_id and r["text"] == text), None))


def change(cluster: Cluster, path: str, body: dict[str, Any]) -> None:
    answer = cluster.client().change("POST", path, body)
    assert answer.status in (200, 201), answer


def a_release_waits_and_is_rolled_back(cluster: Cluster, hosts: Fleet, node: Node) -> None:
    env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=node.url, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="")
    change(cluster, "/v1/rollouts", {"plan_id": "p", "artifact": {"name": "web", "version": "2", "previous_version": "1"}, "stages": CANARY,
                                     "publish": True})
    waiting = row(node, "rollout/p", "waits for approval of stage lab, on 2 hosts so far")
    plan = read(node, "/v1/rollouts/p?nodes=false")
    assert all(plan[key] == waiting[key] for key in ("subject", "rank", "text", "detail")), (plan, waiting)
    assert plan["nodes"] == [] and plan["nodes_cut"] and read(node, "/v1/rollouts/p")["nodes"], plan
    (listed,) = read(node, "/v1/artifacts?find=WE")["items"]
    assert listed["versions"] == [{"version": "2", "hosts": 2}, {"version": "1", "hosts": 1}], listed
    assert listed["newest"]["text"] == waiting["text"], listed
    assert read(node, "/v1/artifacts?find=db")["items"] == []

    sentence = f"web 2 {waiting['text']}"
    assert sentence in cli(env, "attention").stdout
    wait_for("the same in top", lambda: sentence in cli(env, "top", "--interval", "500ms", check=False).stdout)
    assert waiting["text"] in [r["text"] for r in json.loads(cli(env, "attention", "--output", "json").stdout)["items"]]
    alone = wait_for("an answer in time", lambda: (run := cli(env, check=False)) and sentence in run.stderr and run)
    assert alone.returncode == 2 and alone.stdout == "" and alone.stderr.index(sentence) < alone.stderr.index("When something is wrong"), alone

    hosts.hosts[0].away = True
    change(cluster, "/v1/rollouts/p/recover", {"strategy": "rollback", "reason": "errors"})
    assert row(node, "rollout/p", "is being rolled back: 1 of 2 hosts still runs it")["rank"] == "harm"
    assert row(node, "hosts/silent", "is silent: h0")["subject"] == "1 of 3 hosts"
    hosts.hosts[0].away = False
    wait_for("calm", lambda: (now := read(node))["verdict"] == "No problems" and not now["items"])


def many_readers_see_their_own_change(cluster: Cluster, node: Node) -> None:
    def reader(i: int) -> None:
        for turn in range(3):
            change(cluster, "/v1/rollouts", {"plan_id": f"r{i}-{turn}", "artifact": {"name": f"a{i}", "version": str(turn)}, "publish": True,
                                             "stages": [{"stage_id": "one", "target": {"nodes": ["x"]}, "gates": [{"kind": "manual"}]}]})
            assert f"rollout/r{i}-{turn}" in [r["id"] for r in read(node, "/v1/attention")["items"]]
            assert read(node, f"/v1/artifacts?find=a{i}")["items"][0]["newest"]["version"] == str(turn)
    in_parallel(8, reader)


def nodes_die(cluster: Cluster, node: Node) -> None:
    first, second = (n for n in cluster.nodes if n is not node)
    first.kill()
    assert "If one more fails" in row(node, f"node/{first.name}", "doesn't answer")["detail"]
    second.kill()
    assert row(node, "cluster", "has no majority: nothing can be changed")["rank"] == "harm"
    assert node.ask("POST", "/v1/kill-switches/DISABLE_NEW/activate-here", {"reason": "no quorum"}).status == 200
    assert row(node, "switch/DISABLE_NEW", f"is on at node {node.name}, and not on record yet")["rank"] == "held"
    now = read(node)
    assert now["nodes"] == {"total": 3, "reachable": 1} and not now["hosts"]["known"] and "may be out of date" in now["basis"], now
    assert "has no majority" in cli(cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=node.url), "attention").stdout


def test_from_calm_to_no_majority() -> None:
    with Cluster(extra=QUICK) as cluster, Fleet(cluster, 3) as hosts:
        leader = cluster.wait_leader()
        node = next(n for n in cluster.nodes if n is not leader)
        wait_for("calm", lambda: read(node)["basis"] == "3 of 3 nodes and 3 of 3 hosts answer. No release is under way.")
        a_release_waits_and_is_rolled_back(cluster, hosts, node)
        many_readers_see_their_own_change(cluster, node)
        nodes_die(cluster, node)


def test_a_follower_dates_the_loss_of_another() -> None:
    """Followers exchange no Raft messages, so their last one is from the election."""
    with Cluster() as cluster:
        leader = cluster.wait_leader()
        node, lost = (n for n in cluster.nodes if n is not leader)
        time.sleep(2)  # `since` has whole seconds
        alive = time.time()
        time.sleep(8)  # for several pulses
        lost.kill()
        assert datetime.datetime.fromisoformat(row(node, f"node/{lost.name}", "doesn't answer")["since"]).timestamp() > alive


def test_a_worker_that_does_not_start_just_after_an_election() -> None:
    with fleet(1, nodes=1) as (cluster, hosts):
        node = cluster.wait_leader()
        publish(cluster, Archive(hosts[0].folder, manifest("tools", "1")), None, [{"stage_id": "all"}])
        wait_for("version 1", lambda: read(node, "/v1/rollouts/p-1")["text"] == "is on 1 host")
        broken = manifest("tools", "2", check=["/bin/sh", "-c", "echo no such table; exit 3"])
        publish(cluster, Archive(hosts[0].folder, broken), "1")
        detail = row(node, "rollout/p-2", "doesn't start on 1 of 1 host")["detail"]
        assert detail.startswith("It still runs 1. web-0: ") and detail.endswith(": no such table."), detail
        (failure,) = read(node, "/v1/rollouts/p-2?nodes=false")["failures"]
        assert failure["names"] == ["web-0"] and "no such table" in failure["output"] and "no such table" not in failure["detail"], failure
        wait_for("the verdict", lambda: "1 of 1 host answer" in read(node)["basis"])


def test_the_name_alone_shows_help_without_a_cluster() -> None:
    with tempfile.TemporaryDirectory() as home, socket.socket() as mute:
        nothing = {"HOME": home, "XDG_CONFIG_HOME": "", "AUTONOMY_ORCHESTRATOR_URL": "", "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        plain = cli(nothing, check=False)
        assert plain.returncode == 2 and plain.stderr.startswith("When something is wrong"), plain
        mute.bind(("127.0.0.1", 0))
        mute.listen()
        run = cli({**nothing, "AUTONOMY_ORCHESTRATOR_URL": f"http://127.0.0.1:{mute.getsockname()[1]}"}, check=False)
        assert run.returncode == 2 and run.stderr.startswith("The cluster's state is unknown") and "rollout undo" in run.stderr, run


if __name__ == "__main__":
    main(globals())
