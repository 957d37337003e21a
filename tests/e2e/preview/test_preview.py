"""POST /v1/preview tells what a change would get, changes nothing, and its token holds the change to what was told."""
import hashlib
from typing import Any

from support.harness import LEAD, Cluster, Node, main, wait_for
from support.hosts import Fleet

Json = dict[str, Any]
RECOVER = "/v1/rollouts/p/recover"
ROLLBACK = {"strategy": "rollback", "reason": "a stand-in"}
REASON = {"reason": "a test"}
PLAN = {"plan_id": "p", "artifact": {"name": "web", "version": "2", "previous_version": "1"}, **REASON,
        "stages": [{"stage_id": "canary", "target": {"labels": {"site": "lab"}}, "gates": [{"kind": "manual"}]}, {"stage_id": "all"}]}
SOME_TOKEN = {"X-Autonomy-Preview": "0" * 32}


def preview(node: Node, method: str, path: str, body: Json | None = None, headers: Json | None = None) -> Json:
    answer = node.ask("POST", "/v1/preview", {"method": method, "path": path, "body": body}, headers)
    assert answer.status == 200, answer
    return dict(answer.json())


def records(node: Node, event: str) -> list[Json]:
    return list(node.ask("GET", f"/v1/audit?limit=1000&event_type={event}").json()["items"])


def refusal(answer: Any) -> tuple[int, str]:
    return answer.status, answer.json().get("code")


def check_verdict(node: Node, method: str, path: str, body: Json | None, code: str | None, headers: Json | None = None) -> None:
    """The change is sent after its preview, with the token if there is one, and gets what was told."""
    told = preview(node, method, path, body, headers)
    token = {"X-Autonomy-Preview": told["token"]} if told["token"] else {}
    answer = node.ask(method, path, body, {**(headers or {}), **token}, approved=False)
    assert told["code"] == code == (answer.json()["code"] if answer.status >= 400 else None), (path, told, answer)
    assert told["allowed"] is (code in (None, "approval_pending")) and bool(token) == told["allowed"], (path, told)
    assert told["refusal"] == (None if told["allowed"] else answer.json()["detail"]), (path, told, answer)
    assert told["title"] and told["text"], told


def test_rollback_at_a_follower_happens_as_told_and_once() -> None:
    with Cluster(3) as cluster, Fleet(cluster, 4) as fleet:
        client, leader = cluster.client(), cluster.wait_leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        wait_for("the hosts", lambda: len(follower.ask("GET", "/v1/hosts").json().get("items", [])) == 4)
        assert client.change("POST", "/v1/rollouts?publish=true", PLAN).status == 201
        wait_for("the canary", lambda: len(follower.ask("GET", "/v1/rollouts/p/nodes?state=activated").json().get("items", [])) == 2)
        told = preview(follower, "POST", RECOVER, ROLLBACK)
        assert told == {"allowed": True, "code": None, "refusal": None, "title": "Roll web back to 1?", "deed": "Roll back 2 hosts",
                        "text": told["text"], "reversible": False, "hosts": {"total": 2, "names": ["h0", "h1"]}, "token": told["token"]}, told
        assert told["text"].split(" Judging by")[0] == "2 hosts will stop running 2 stage by stage: h0, h1. Pace: 1 host at a time.", told

        assert client.change("POST", "/v1/rollouts/p/pause", REASON).status == 200
        stale = follower.ask("POST", RECOVER, ROLLBACK, {"X-Autonomy-Preview": told["token"]})
        assert refusal(stale) == (409, "preview_stale"), stale
        assert follower.ask("GET", "/v1/rollouts/p").json()["phase"] == "paused" and not records(follower, "rollout.recovered")

        headers = {"X-Autonomy-Preview": preview(follower, "POST", RECOVER, ROLLBACK)["token"], "Idempotency-Key": "the-tap"}
        body = {**ROLLBACK, "reason": "typed afterwards"}
        first, second = (node.ask("POST", RECOVER, body, headers) for node in (follower, leader))
        assert first.status == second.status == 200 and first.json() == second.json(), (first, second)
        assert [record["reason"] for record in records(follower, "rollout.recovered")] == ["typed afterwards"]
        wait_for("the hosts to go back", lambda: fleet.on("1") == 4)

        for node in cluster.nodes:
            if node is not follower:
                node.kill()
        question = {"method": "POST", "path": "/v1/kill-switches/DISABLE_NEW/activate", "body": REASON}
        assert follower.ask("POST", "/v1/preview?timeout=200ms", question).status in (503, 504)
        assert follower.ask("POST", "/v1/preview?consistency=stale", question).json()["title"] == "Turn kill switch DISABLE_NEW on?"


def test_verdict_is_the_one_that_the_change_gets() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        unnamed = {key: value for key, value in PLAN.items() if key != "plan_id"}
        cases: list[tuple[str, str, Json | None, str | None]] = [
            ("POST", RECOVER, ROLLBACK, "plan_not_found"),
            ("POST", "/v1/rollouts?publish=true", PLAN, None),
            ("POST", "/v1/rollouts", PLAN, "plan_exists"),
            ("POST", "/v1/rollouts", unnamed, None),
            ("POST", "/v1/rollouts?publish=perhaps", unnamed, "invalid_field"),
            ("POST", "/v1/rollouts?colour=red", unnamed, "invalid_field"),
            ("POST", "/v1/rollouts?publish=true&publish=true", unnamed, "malformed"),
            ("POST", RECOVER, {"strategy": "rollback"}, "invalid_field"),
            ("POST", RECOVER, {**ROLLBACK, "plan_id": "other"}, "invalid_field"),
            ("POST", "/v1/rollouts/p/resume", REASON, "plan_phase"),
            ("POST", "/v1/rollback/execute", {"target": "rollout_plan", "resource": "p", "strategy": "", **REASON}, "invalid_field"),
            ("POST", "/v1/rollback/execute", {"target": "rollout_plan", "resource": "p", **REASON}, None),
            ("PUT", "/v1/flags/a%2Fb/definition", {"type": "bool", "default": True, "safe": False, **REASON}, None),
            ("DELETE", "/v1/flags/a%2Fb?reason=a+typing%20error&expected_version=99", None, "version_mismatch"),
            ("DELETE", "/v1/flags/a%2Fb?reason=a+typing%20error", None, None),
            ("POST", "/v1/kill-switches/DISABLE_NEW/activate", REASON, None),
            ("POST", "/v1/kill-switches/DISABLE_NEW/activate", REASON, "kill_switch_active")]
        for case in cases:
            check_verdict(node, *case)


def test_every_change_has_a_preview_that_leaves_no_trace() -> None:
    """With the example of each operation of the OpenAPI document."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        before = node.ask("GET", "/v1/audit?limit=1000").json()["items"]
        verdicts = []
        for template, operations in node.ask("GET", "/openapi.json").json()["paths"].items():
            for method, operation in operations.items():
                parameters = [one.get("name") or one["$ref"].split("/")[-1] for one in operation["parameters"]]
                if method == "get" or "consistency" in parameters:
                    continue
                path = "/".join("x" if part.startswith("{") else part for part in template.split("/"))
                example = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("example")
                told = preview(node, method.upper(), path, example)
                assert (told["allowed"] is not None) == ("Preview" in parameters) or told["code"] == "denied", (path, told)
                assert bool(told["token"]) == (told["allowed"] is True), (path, told)
                verdicts.append(told["allowed"])
        assert min(verdicts.count(verdict) for verdict in (True, False, None)) >= 5, verdicts
        after = node.ask("GET", "/v1/audit?limit=1000").json()["items"]
        assert [record for record in after if record not in before and record["actor"] != "system"] == []
        assert node.ask("GET", "/v1/rollouts").json()["items"] == []


def test_header_is_refused_where_it_cannot_be_honoured() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for method, path, body in (("POST", "/v1/ha/backups", REASON), ("POST", "/v1/rollouts?dry_run=true", PLAN),
                                   ("POST", "/v1/rollback/execute", {"target": "ha_leader_resign", **REASON}),
                                   ("POST", "/v1/kill-switches/DISABLE_NEW/activate-here", REASON)):
            told = preview(node, method, path, body)
            assert told["allowed"] is None and told["token"] is None and "can't be foretold" in told["text"], told
            assert refusal(node.ask(method, path, body, SOME_TOKEN)) == (400, "invalid_header"), path
        assert refusal(node.ask("GET", "/v1/rollouts", None, SOME_TOKEN)) == (400, "invalid_header")
        for token in ("", "null", "0" * 33):
            assert refusal(node.ask("POST", "/v1/rollouts", PLAN, {"X-Autonomy-Preview": token})) == (400, "invalid_header"), token
        assert refusal(node.ask("POST", "/v1/rollouts", PLAN, SOME_TOKEN)) == (409, "preview_stale")
        assert node.ask("GET", "/v1/rollouts").json()["items"] == []
        assert not node.ask("GET", "/v1/kill-switches/DISABLE_NEW").json()["active"]

        for question in ({"method": "GET", "path": "/v1/rollouts"}, {"method": "POST", "path": "/v1/preview"},
                         {"method": "POST", "path": "/v1/none"}, {"method": "POST", "path": "/v1/%zz"},
                         {"method": "POST", "path": RECOVER, "body": [1]}):
            assert refusal(node.ask("POST", "/v1/preview", question)) == (422, "invalid_field"), question
        foreign = node.ask("POST", "/v1/preview", {"method": "POST", "path": RECOVER}, {"Origin": "https://elsewhere.example"})
        assert refusal(foreign) == (403, "denied"), foreign


def test_roles_and_limits_hold_for_previews() -> None:
    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]

        def person(name: str, role: str, **more: Any) -> Json:
            cluster.security.issue(node, name)
            answer = node.ask("PUT", f"/v1/roles/{name}/{role}", {**REASON, **more})
            assert answer.status in (200, 201), answer
            return {"X-Autonomy-Operator": name}

        person("tester@example.com", "admin")
        viewer, client, lead = person("vi", "viewer"), person("program", "client"), person(LEAD, "approver")
        of_db, of_web = person("dba", "operator", only=["rollout:db"]), person("web-team", "operator", only=["rollout:web"])
        assert node.ask("POST", "/v1/rollouts?publish=true", PLAN).status == 201

        told = preview(node, "POST", RECOVER, ROLLBACK, viewer)
        assert (told["allowed"], told["code"], told["token"]) == (False, "forbidden", None) and "an operator or admin" in told["refusal"], told
        assert preview(node, "POST", RECOVER, ROLLBACK, of_db)["code"] == "forbidden"
        assert preview(node, "POST", "/v1/ha/failover", REASON, viewer)["code"] == "forbidden"
        assert preview(node, "POST", "/v1/rollback/execute", {"target": "ha_leader_resign", **REASON}, of_web)["code"] == "forbidden"
        assert preview(node, "POST", "/v1/internal/change")["code"] == "denied"
        new_token = {"principal": "bob", "kind": "token", "digest": hashlib.sha256(b"a secret").hexdigest(), "valid_s": 600, **REASON}
        told = preview(node, "POST", "/v1/credentials", new_token)
        assert told["allowed"] and str(new_token["digest"])[:8] not in str(told), told
        assert node.ask("GET", "/v1/whoami", None, {"Authorization": "Bearer a secret"}).status == 401
        check_verdict(node, "POST", "/v1/kill-switches/DISABLE_NEW/activate", REASON, None)  # a record of a denial would be in the log by now
        assert not records(node, "auth.access.denied")

        assert refusal(node.ask("POST", "/v1/preview", {"method": "POST", "path": RECOVER, "body": ROLLBACK}, client)) == (403, "forbidden")
        borrowed = {"X-Autonomy-Preview": preview(node, "POST", RECOVER, ROLLBACK)["token"]}
        for who in (viewer, of_db):
            assert refusal(node.ask("POST", RECOVER, ROLLBACK, {**who, **borrowed})) == (403, "forbidden"), who
            check_verdict(node, "POST", RECOVER, ROLLBACK, "forbidden", who)
        check_verdict(node, "POST", RECOVER, ROLLBACK, None, of_web)
        check_verdict(node, "POST", "/v1/kill-switches/DISABLE_NEW/reset", {**REASON, "approver": LEAD, "root_cause": "c"}, "approval_pending")
        check_verdict(node, "POST", "/v1/kill-switches/DISABLE_NEW/approve-reset", {}, "approver_is_actor")
        check_verdict(node, "POST", "/v1/kill-switches/DISABLE_NEW/approve-reset", {}, None, lead)


main(globals())
