"""What a plan decides arrives on the hosts, and nobody who was cut off brings a bad version back."""
import functools
import json
import os
import pathlib
import shlex
import threading
import time
from typing import Any

from support.gauges import wait_gauge
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.hosts import Fleet, Host, Waiting
from support.polls import outrun_poll

STAGES = [{"stage_id": "canary", "target": {"labels": {"site": "lab"}}, "gates": [{"kind": "health"}, {"kind": "manual"}], "healthy_seconds": 1},
          {"stage_id": "all", "gates": [{"kind": "health"}], "healthy_seconds": 1}]


def publish(cluster: Cluster, plan_id: str, version: str, previous: str, stages: list[dict[str, Any]] | None = None) -> None:
    artifact = {"name": "web", "version": version, "previous_version": previous, "url": f"http://127.0.0.1:1/web-{version}.tar"}
    answer = cluster.client().change("POST", "/v1/rollouts", {"plan_id": plan_id, "artifact": artifact, "publish": True,
                                                             "stages": stages or [{"stage_id": "all", "gates": [{"kind": "manual"}]}]})
    assert answer.status == 201, answer


def act(cluster: Cluster, path: str, **body: str) -> Any:
    answer = cluster.client().change("POST", f"/v1/rollouts/{path}", {"reason": "test", **body})
    assert answer.status == 200, answer
    return answer.json()


def phase(cluster: Cluster, plan_id: str) -> str:
    return cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}").json().get("phase", "")


def test_hosts_follow_plans() -> None:
    """Stage after stage, through a rollback, and with the leader killed on the way."""
    with Cluster() as cluster, Fleet(cluster, 12) as fleet:
        wait_for("all hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json().get("items", [])) == 12)
        publish(cluster, "p2", "2", "1", STAGES)
        wait_for("the lab on version 2", lambda: fleet.on("2") == 2)
        act(cluster, "p2/stages/canary/gates/approve")
        wait_for("all on version 2", lambda: fleet.on("2") == 12)
        wait_for("the plan's end", lambda: phase(cluster, "p2") == "completed")

        publish(cluster, "p3", "3", "2", [{"stage_id": name, "target": {"percent": percent}, "gates": [{"kind": "manual"}]}
                                          for name, percent in (("quarter", 25), ("all", 100))])
        wait_for("a quarter on version 3", lambda: fleet.on("3") == 3)
        act(cluster, "p3/stages/quarter/gates/approve")
        wait_for("more on version 3", lambda: fleet.on("3") > 3)
        leader = cluster.wait_leader()
        leader.kill()
        act(cluster, "p3/recover", strategy="rollback")
        wait_for("all back on version 2", lambda: fleet.on("2") == 12)
        leader.start()
        wait_for("the way back's end",
                 lambda: cluster.wait_leader().ask("GET", "/v1/rollouts/p3").json().get("revert", {}).get("state") == "done")
        described = cluster.wait_leader().ask("GET", "/v1/hosts/h0").json()
        assert [(a["version"], a["wanted_version"], a["state"]) for a in described["artifacts"]] == [("2", "2", "current")], described


def test_undo_takes_back_what_hosts_run() -> None:
    """In a canary it asks which version is meant, and the commands that it prints do what they say; the next one goes a step further."""
    with Cluster() as cluster, Fleet(cluster, 8) as fleet:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")

        def undo(question: str) -> list[str]:
            refused = cli(env, "rollout", "undo", "web", "--reason", "INC 7", "--yes", check=False)
            assert refused.returncode == 1 and question in refused.stderr, refused
            return [line.strip() for line in refused.stderr.splitlines() if line.startswith("  autonomy ")]
        publish(cluster, "p2", "2", "1")
        wait_for("all on version 2", lambda: fleet.on("2") == 8)
        publish(cluster, "p3", "3", "2", STAGES)
        wait_for("the canary on version 3", lambda: fleet.on("3") == 2 and
                 cluster.wait_leader().ask("GET", "/v1/artifacts/web/undo?version=3").json().get("effect") ==
                 "2 hosts go from 3 to 2, 6 stay on 2")
        newest, most = undo("3 on 2 hosts (plan p3), or 2 on 6 (plan p2)?")
        assert newest.endswith(" --version 3") and most.endswith(" --version 2"), (newest, most)
        cli(env, *shlex.split(newest)[1:])
        wait_for("all back on version 2", lambda: fleet.on("2") == 8)
        wait_for("the way back's end", lambda: cluster.wait_leader().ask("GET", "/v1/artifacts/web/undo").json().get("plans"))
        again, = undo("oncall@example.com took 3 back at ")
        cli(env, *shlex.split(again)[1:])
        wait_for("all back on version 1", lambda: fleet.on("1") == 8)


def test_retention_deletes_old_host_records_and_keeps_the_way_back() -> None:
    """Hosts follow 64 ended plans, so two of 66 can expire."""
    with Cluster() as cluster:
        env, leader, host = cli_env(cluster, AUTONOMY_TIMEOUT="30s"), cluster.wait_leader(), Host(cluster, "h0", "0")

        def arrives(version: int) -> bool:
            for _ in range(2):  # the second request reports the result
                answer = host.ask(leader, "0s")
                if answer.status == 200:
                    host.obey(answer.json())
            return leader.ask("GET", f"/v1/rollouts/p{version}/nodes/h0").json().get("state") == "activated"

        def retention(*words: str) -> Any:
            return json.loads(cli(env, "rollout", "retention", *words, "--output", "json").stdout)
        for version in range(1, 67):
            publish(cluster, f"p{version}", str(version), "")
            wait_for("the host on the version", lambda: arrives(version))
            act(cluster, f"p{version}/stages/all/gates/approve")
        two = {"rollouts": 2, "host_records": 2}
        wait_for("two expired plans", lambda: retention("set", "--keep", "1s", "--dry-run")["expired"] == two)
        assert retention("show")["recent"] == two and "forever" in cli(env, "rollout", "retention", "show").stdout

        assert retention("set", "--keep", "1s", "--reason", "r", "--yes")["keep_seconds"] == 1
        wait_for("two pruned plans", lambda: retention("show")["pruned"] == two)
        assert "The retention deleted the records of its 1 host" in cli(env, "rollout", "plan", "describe", "p1").stdout
        assert leader.ask("GET", "/v1/releases/p1").json()["groups"][0]["counts"] == {"settled": 1}
        assert "retention has deleted" in leader.ask("GET", "/v1/rollouts/p1/nodes/h0").json()["detail"]
        for words in ("plan nodes p1", "recover p1 rollback --reason r --yes"):
            refused = cli(env, "rollout", *words.split(), check=False)
            assert refused.returncode == 1 and "retention has deleted" in refused.stderr, refused
        records = leader.ask("GET", "/v1/audit?event_type=rollout.retention.set,rollout.plan.pruned").json()["items"]
        assert sorted(record["resource"] for record in records) == ["p1", "p2", "rollouts"], records

        cli(env, "rollout", "undo", "web", "--reason", "r", "--yes")
        wait_for("the way back", lambda: arrives(65))
        assert retention("unset", "--reason", "r")["keep_seconds"] == 0
        cluster.wait_equal()


def test_watch_waits_for_hosts_that_return_to_an_older_plan() -> None:
    """The plan names no previous version."""
    with Cluster(1) as cluster, Fleet(cluster, 4) as fleet:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")

        def activated(plan_id: str) -> int:
            return int(cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}").json()["stages"][0]["nodes"]["activated"])
        for version in "23":
            publish(cluster, f"p{version}", version, "")
            wait_for("all on the version", lambda: activated(f"p{version}") == 4)
        kept = cli(env, "rollout", "recover", "p3", "rollback", "--policy", "keep", "--dry-run", "--output", "json")
        assert json.loads(kept.stdout)["message"] == "hosts would keep what they run", kept
        act(cluster, "p3/recover", strategy="rollback")
        last = cli(env, "rollout", "plan", "describe", "p3", "--watch", "--output", "json").stdout.splitlines()[-1]
        revert = json.loads(last)["revert"]
        assert fleet.on("2") == 4 and revert["converged"] and revert["version"] == "2", revert


def test_cut_off_node_activates_nothing() -> None:
    """Reverts go out without a quorum; activations don't, and not to a host that has seen a newer state either."""
    with Cluster() as cluster:
        silent, away = Host(cluster, "silent", "1"), Host(cluster, "away", "1")
        for host in (silent, away):
            assert host.ask(cluster.nodes[0], "0s").status == 200
        publish(cluster, "p2", "2", "1", [{"stage_id": "all", "gates": [{"kind": "manual"}], "max_parallel": 2}])
        wait_for("an offer", lambda: silent.ask(cluster.nodes[0], "5s").json()["offers"])
        away.obey(wait_for("another", lambda: (a := away.ask(cluster.nodes[0], "5s").json())["offers"] and a))
        assert away.version == "2"
        wait_for("its report", lambda: not away.ask(cluster.nodes[0], "1s").json()["offers"]
                 and cluster.wait_leader().ask("GET", "/v1/rollouts/p2/nodes/away").json().get("state") == "activated")
        cluster.wait_equal()
        cut_off = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        others = [node for node in cluster.nodes if node is not cut_off]
        for node in others:
            node.kill()
        away.seen["index"] += 100  # what the others did meanwhile, and it heard of
        for host in (silent, away):
            answer = host.ask(cut_off, "0s").json()
            assert answer["hold"] and not answer["offers"], (host.name, answer)
        for node in others:
            node.start()
        act(cluster, "p2/recover", strategy="rollback", pace="immediate")
        away.seen["index"] -= 100
        away.obey(wait_for("the way back", lambda: (a := away.ask(cluster.wait_leader(), "5s").json())["offers"] and a))
        assert (away.version, silent.ask(cluster.wait_leader(), "1s").json()["offers"]) == ("1", [])


def test_hosts_of_another_cluster_wait_until_they_are_adopted() -> None:
    with Cluster(1) as cluster:
        node, host = cluster.nodes[0], Host(cluster, "old", "1")
        host.seen = {"cluster_id": "c0ffee", "generation": 7, "index": 100000}
        publish(cluster, "p2", "2", "1")
        answer = host.ask(node, "1s").json()
        assert "fleet adopt c0ffee" in answer["hold"] and not answer["offers"], answer
        assert cluster.client().change("POST", "/v1/fleet/adopt", {"cluster_id": "c0ffee", "reason": "restored"}).status == 200
        host.obey(wait_for("an offer", lambda: (a := host.ask(node, "5s").json())["offers"] and a))
        assert host.version == "2" and host.seen["cluster_id"] != "c0ffee"


def test_silent_hosts_are_on_record_until_they_ask() -> None:
    with Cluster(extra="fleet: {stale_after: 1s}\n") as cluster, Fleet(cluster, 3) as fleet:
        lost = Host(cluster, "lost", "1")
        follower = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        assert lost.ask(follower, "0s").status == 200

        def silent() -> list[str]:
            answer = wait_for("the list of hosts", lambda: cluster.wait_leader().look("/v1/hosts")).json()
            return [host["host_id"] for host in answer["items"] if host["silent_since"]]
        wait_for("the silent host on record", lambda: silent() == ["lost"])
        # As an agent does: the follower may hear of the silence after the first time.
        wait_for("its return", lambda: lost.ask(follower, "0s").status == 200 and silent() == [])
        assert fleet.on("1") == 3


def test_two_agents_of_one_name() -> None:
    """The one that came first is told; a restarted agent isn't."""
    with Cluster(1) as cluster:
        first, second = Host(cluster, "twin", "1"), Host(cluster, "twin", "1")
        assert first.ask(cluster.nodes[0], "0s").status == 200
        assert second.ask(cluster.nodes[0], "0s").status == 200
        refused = first.ask(cluster.nodes[0], "0s")
        assert (refused.status, refused.json()["code"]) == (409, "host_name_taken"), refused
        assert second.ask(cluster.nodes[0], "0s").status == 200


def test_request_that_was_given_up_does_not_wait_on() -> None:
    """An agent asks anew when its host has changed: the older request ends, and tells the log nothing more."""
    with Cluster(1) as cluster:
        node, host = cluster.wait_leader(), Host(cluster, "h", "1")
        assert host.ask(node, "0s").status == 200
        older = threading.Thread(target=host.ask, args=(node, "25s"))
        wait_for("the host on record", lambda: node.ask("GET", "/v1/hosts/h").status == 200)
        older.start()
        wait_for("the older request to be made", lambda: host.requests == 2)
        wait_gauge(node, "autonomy_http_requests_in_flight", 2)  # with the question for it
        host.version = "2"
        assert host.ask(node, "2s").status == 200
        older.join(10)
        assert not older.is_alive(), "the older request still waits"
        wait_for("the newer report", lambda: [r for r in node.ask("GET", "/v1/hosts/h").json()["artifacts"] if r["version"] == "2"])
        assert node.ask("GET", "/v1/ha/status").json()["applied_index"] < 50


def test_host_that_installs_something_asks_less_often() -> None:
    """A fleet gets an offer at once, and has nothing to say until it is fetched and checked."""
    with Cluster(nodes=1) as cluster:
        host = Host(cluster, "busy", "1")
        idle = host.ask(cluster.nodes[0], "0s").json()
        publish(cluster, "p2", "2", "1")
        busy = wait_for("an offer", lambda: (a := host.ask(cluster.nodes[0], "5s").json())["offers"] and a)
        assert busy["sync_after_ms"] > 4 * idle["sync_after_ms"], (idle, busy)


def test_artifact_that_is_named_twice_is_refused() -> None:
    with Cluster(1) as cluster:
        node = cluster.wait_leader()
        answer = node.ask("POST", "/v1/hosts/odd/sync", {"artifacts": [{"name": "web", "version": "1"}, {"name": "web", "version": "2"}]})
        assert (answer.status, answer.json()["code"]) == (422, "invalid_field") and "web" in answer.json()["detail"], answer
        assert node.ask("GET", "/v1/hosts/odd").status == 404


def test_hosts_that_wait_are_told_at_once() -> None:
    """They cost nothing while they wait, and a plan reaches all of them."""
    count = int(os.environ.get("HOSTS_WAITING", "150"))
    with Cluster(3, secure=False) as cluster, Waiting(cluster, count) as fleet:
        for host in fleet.hosts:
            wait_for(f"{host.name} on record", functools.partial(cluster.nodes[0].look, f"/v1/hosts/{host.name}"))
        wait_for("all to wait", lambda: (before := fleet.answers) >= count and not time.sleep(1) and fleet.answers == before)
        before = fleet.answers
        time.sleep(2)
        assert fleet.answers == before, "somebody was answered, and nothing had happened"
        began = time.monotonic()
        with outrun_poll(cluster.nodes[0]):
            publish(cluster, "p2", "2", "1")
            wait_for("version 2 on all", lambda: fleet.on("2") == count)
        told_s = time.monotonic() - began
        pages = [int(pathlib.Path(f"/proc/{node.process.pid}/statm").read_text().split()[1]) for node in cluster.nodes]
        memory = [number * os.sysconf("SC_PAGESIZE") // 2**20 for number in pages]
        print(f"# {count} waiting hosts, told within {told_s:.2f} s; nodes with {memory} MB", flush=True)


if __name__ == "__main__":
    main(globals())
