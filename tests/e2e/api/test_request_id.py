"""The same request id, sent twice, has one effect and one answer: across nodes, a leader change and a restart of all."""
import subprocess

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.released import last_released

PLAN = {"plan_id": "once", "artifact": {"name": "checkout", "version": "2.4.1", "previous_version": "2.4.0"},
        "stages": [{"stage_id": "canary", "target": {"percent": 5}, "gates": [{"kind": "manual"}]}], "reason": "once"}


def same(first, second):
    assert first.status == second.status, (first, second)
    assert first.json() == second.json(), (first.json(), second.json())
    assert first.headers["X-Autonomy-Index"] == second.headers["X-Autonomy-Index"]


def records(node, request_id):
    items = node.ask("GET", "/v1/audit?limit=1000").json()["items"]
    return [r for r in items if r["request_id"] == request_id]


def test_same_request_id_across_a_leader_change_has_one_effect_and_one_answer():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        headers = {"Idempotency-Key": "the-one"}
        first = leader.ask("POST", "/v1/rollouts?publish=true", PLAN, headers)
        assert first.status == 201, first
        before = records(leader, "the-one")
        leader.kill()
        successor = cluster.wait_leader(other_than=leader)
        second = successor.ask("POST", "/v1/rollouts?publish=true", PLAN, headers)
        same(first, second)
        follower = next(n for n in cluster.nodes if n not in (leader, successor))
        same(first, follower.ask("POST", "/v1/rollouts?publish=true", PLAN, headers))
        assert records(successor, "the-one") == before, "a repeat left a record"
        leader.start()
        cluster.wait_ready()
        same(first, leader.ask("POST", "/v1/rollouts?publish=true", PLAN, headers))


def test_same_request_id_with_another_body_is_refused():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        headers = {"Idempotency-Key": "reused"}
        assert node.ask("POST", "/v1/rollouts", PLAN, headers).status == 201
        answer = node.ask("POST", "/v1/rollouts", dict(PLAN, plan_id="other"), headers)
        assert answer.status == 422 and answer.json()["code"] == "request_reused", answer
        assert node.ask("GET", "/v1/rollouts/other").status == 404


def test_refusal_is_remembered_too():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        first = node.ask("POST", "/v1/rollouts/once/halt", {"reason": "r"}, {"Idempotency-Key": "early"})
        assert first.status == 404, first
        assert node.ask("POST", "/v1/rollouts?publish=true", PLAN).status == 201
        again = node.ask("POST", "/v1/rollouts/once/halt", {"reason": "r"}, {"Idempotency-Key": "early"})
        assert again.status == 404, "a retry must get the first answer"


def test_full_table_blocks_no_operator():
    """At 0.7.0 the command line gets around a full table, even to raise the level. From level 8 on, other clients find room too."""
    cluster = Cluster(1)
    node = cluster.nodes[0]
    node.program = last_released(version="0.7.0")

    def change(key):
        return node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}, {"Idempotency-Key": key})

    def start(program):
        node.program = program
        node.start()
        cluster.wait_ready()
        wait_for("a node that dates its ids", lambda: not node.ask("GET", "/v1/health").headers["X-Request-Id"].startswith(".ffff"))

    with cluster:
        env = cli_env(cluster)
        cli(env, "flags", "define", "speed", "--type", "integer", "--default", "1", "--safe", "0")
        assert node.stop() == 0
        subprocess.run([BIN / "state_edit", *node.data.glob("state.*"), "--requests", "1000000"], check=True)
        start(node.program)
        assert change("mine").json()["code"] == "requests_full"
        typed = cli(env, "flags", "set", "speed=2", "--reason", "r", "--request-id", "typed", check=False)
        assert typed.returncode == 1 and "without --request-id" in typed.stderr, typed
        for words in ("flags set speed=2", "flags undo speed", "kill-switch activate DISABLE_NEW"):
            assert "lasts two minutes" in cli(env, *words.split(), "--reason", words).stderr
        reasons = [record.get("reason") for record in node.ask("GET", "/v1/audit?limit=1000").json()["items"]]
        assert "flags undo speed" in reasons and reasons.count("kill-switch activate DISABLE_NEW") == 1, reasons

        assert node.stop() == 0
        start("autonomyd")
        assert change("mine").json()["code"] == "requests_full"
        cli(env, "kill-switch", "define", "slow", "--flags", "speed", "--reason", "r")
        said = cli(env, "kill-switch", "activate", "slow", "--reason", "typed stop", "--request-id", "stop").stdout
        assert "is on at" in said and "without --request-id" in said and "quorum" not in said, said
        assert node.ask("POST", "/ofrep/v1/evaluate/flags/speed", {"context": {}}).json()["value"] == 0
        assert b"killswitch.activated" not in node.ask("GET", "/v1/audit?resource=slow").body
        cli(env, "kill-switch", "activate", "slow", "--reason", "typed stop")
        assert b"killswitch.activated" in node.ask("GET", "/v1/audit?resource=slow").body
        wait_for("the node's new level", lambda: node.ask("GET", "/v1/ha/level").json().get("possible", 0) > 7)
        cli(env, "cluster", "upgrade", "finish", "--reason", "r")
        first = change("mine")
        assert first.status == 200, first
        same(first, change("mine"))


main(globals())
