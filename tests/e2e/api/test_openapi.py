"""/openapi.json: public validators accept it, and the node keeps to it: every answer, and every refusal."""
import hashlib
import http.client
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import uuid

from external import issuer
from support.harness import PATIENCE_S, ROOT, Cluster, Skip, main, make_records, wait_for
from support.network import free_port
from support.openapi import Document, jsonschema, need_jsonschema, spoiled

OAI_SCHEMA = pathlib.Path("/usr/share/openapi-specification/schemas/v3.0/schema.json")
JSON_VALIDATOR = """
use JSON::Validator;
my $schema = JSON::Validator->new->schema($ARGV[0])->schema;
my $errors = $schema->errors;
print "$_\\n" for @$errors;
printf "%s: %d operations\\n", ref $schema, scalar @{$schema->routes};
exit(@$errors ? 1 : 0);
"""


def document_of(node):
    answer = node.ask("GET", "/openapi.json")
    assert answer.status == 200, answer
    return Document(answer.body)


def by_the_standards_schema(raw):
    need_jsonschema()
    if not OAI_SCHEMA.exists():
        raise Skip("NOT CHECKED: no package openapi-specification; tools/test installs Debian's")
    validator = jsonschema.Draft4Validator(json.loads(OAI_SCHEMA.read_text()))
    return [f"{'/'.join(map(str, e.absolute_path))}: {e.message[:200]}" for e in validator.iter_errors(raw)]


def by_json_validator(raw):
    """What perl's JSON::Validator says; it also follows every reference."""
    if not shutil.which("perl") or subprocess.run(["perl", "-MJSON::Validator", "-e1"], capture_output=True, check=False).returncode:
        raise Skip("NOT CHECKED: no libjson-validator-perl; tools/test installs Debian's")
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "openapi.json"
        path.write_text(json.dumps(raw))
        run = subprocess.run(["perl", "-e", JSON_VALIDATOR, str(path)], capture_output=True, text=True, timeout=120, check=False)
    return run.returncode, run.stdout + run.stderr


def check_document(raw):
    operations = sum(len(item) for item in raw["paths"].values())
    errors = by_the_standards_schema(raw)
    assert not errors, errors[:5]
    code, said = by_json_validator(raw)
    assert code == 0 and f"OpenAPIv3: {operations} operations" in said, said[-2000:]

    damaged = json.loads(json.dumps(raw))  # a validator that refuses nothing would prove nothing
    damaged["paths"]["/v1/flags"]["get"]["responses"] = {"fine": 1}
    assert by_the_standards_schema(damaged), "the standard's schema takes anything"
    assert by_json_validator(damaged)[0] != 0, "JSON::Validator takes anything"
    damaged = json.loads(json.dumps(raw))
    del damaged["components"]["schemas"]["Flag"]
    assert by_json_validator(damaged)[0] != 0, "a reference to nothing is taken"


def check_shape(document):
    names = [operation["operationId"] for _, _, operation in document.operations]
    assert len(set(names)) == len(names) > 40, names
    for method, path, operation in document.operations:
        stated = {p["name"] for p in document.resolve(operation["parameters"]) if p["in"] == "path"}
        assert stated == set(re.findall(r"{(\w+)}", path)), path
        assert operation["summary"].endswith("."), path
        schema = document.body_schema(operation)
        if schema:
            example = operation["requestBody"]["content"]["application/json"].get("example")
            assert example is not None, f"{method} {path} has no example"
            errors = document.errors(schema, example)
            assert not errors, f"the example of {method} {path}: {errors}"


def codes_in_sources():
    """(status, code) of every problem that the sources name."""
    found = set()
    for path in sorted((ROOT / "node").rglob("*.c")):
        text = path.read_text()
        for call in re.findall(r"(?:problem_answer|operation_refuse|problem_members)\(\s*\w+,\s*(\d{3}),\s*\"(\w+)\"", text):
            found.add((int(call[0]), call[1]))
    assert len(found) > 15, found
    return found


def check_codes(document):
    for status, code in codes_in_sources():
        response = document.resolve(document.raw["components"]["responses"][f"Problem{status}"])
        known = response["content"]["application/problem+json"]["schema"]["allOf"][1]["properties"]["code"]["enum"]
        assert code in known, f"code {code} of status {status} is missing in node/http/problem.c"
    page = (ROOT / "docs/reference/http-api.md").read_text()
    for name, response in document.raw["components"]["responses"].items():
        schema = document.resolve(response)["content"]["application/problem+json"]["schema"]
        for code in schema["allOf"][1]["properties"]["code"]["enum"]:
            assert f"`{code}`" in page, f"docs/reference/http-api.md doesn't know the code {code} ({name})"


class Judge:
    """A client whose every answer is held against the document."""

    def __init__(self, node, document):
        self.node, self.document, self.seen = node, document, set()

    def ask(self, method, path, body=None, status=None, headers=None):
        """Where a status is wanted, a cluster that has lost its leader for a moment is asked again, under the same key."""
        headers = {"Idempotency-Key": uuid.uuid4().hex, **(headers or {})}
        end = time.monotonic() + PATIENCE_S
        while True:
            answer = self.node.ask(method, path, body, headers)
            operation = self.document.check_answer(method, path, answer)
            self.seen.add((operation["operationId"], answer.status))
            if status is None or answer.status not in (503, 504) or time.monotonic() > end:
                assert status in (None, answer.status), f"{method} {path}: {answer!r}"
                return answer
            time.sleep(0.05)

    def until(self, method, path, body, status):
        """Asks again while the cluster isn't as far; every answer is looked at."""
        return wait_for(f"{method} {path} to answer {status}",
                        lambda: (a := self.ask(method, path() if callable(path) else path, body)).status == status and a)


def plan(name, **more):
    return {"plan_id": name, "artifact": {"name": "checkout", "version": "2", "previous_version": "1"},
            "stages": [{"stage_id": "canary", "target": {"percent": 5}, "gates": [{"kind": "manual"}, {"kind": "time_soak", "seconds": 1},
                                                                                {"kind": "success_ratio", "min_percent": 90}]},
                       {"stage_id": "lab", "target": {"labels": {"site": "lab"}}}, {"target": {"nodes": ["edge-1", "edge-2"]}}], **more}


def use_rollouts(judge):
    ask = judge.ask
    ask("GET", "/v1/rollouts", status=200)
    ask("GET", "/v1/rollouts/none", status=404)
    ask("POST", "/v1/rollouts?dry_run=true", plan("draft"), 200)
    ask("POST", "/v1/rollouts", plan("draft"), 201)
    ask("POST", "/v1/rollouts", plan("draft"), 409)
    ask("POST", "/v1/rollouts?dry_run=true", plan("draft"), 409)
    ask("POST", "/v1/rollouts?dry_run=true", {**plan("other"), "stages": [{"stage_id": "a"}, {"stage_id": "a"}]}, 422)
    ask("POST", "/v1/rollouts", plan("mistaken"), 201)
    ask("DELETE", "/v1/rollouts/mistaken", {"reason": "r"}, 200)
    ask("DELETE", "/v1/rollouts/mistaken?reason=r", None, 404)
    ask("GET", "/v1/rollouts/draft", status=200)
    ask("POST", "/v1/rollouts/draft/publish", {}, 200)
    ask("DELETE", "/v1/rollouts/draft", None, 409)
    for verb, status in (("pause", 200), ("pause", 409), ("resume", 200)):
        ask("POST", f"/v1/rollouts/draft/{verb}", {"reason": "r"}, status)
    ask("GET", "/v1/rollouts/draft/stages/canary/gates", status=200)
    ask("GET", "/v1/rollouts/draft/stages/none/gates", status=404)
    ask("POST", "/v1/rollouts/draft/nodes/edge-1", {"state": "offered"}, None)
    ask("POST", "/v1/rollouts/draft/nodes/edge-1", {"state": "activated"}, None)
    for path, status in (("rollouts/draft/nodes", 200), ("rollouts/draft/nodes?state=activated&limit=1", 200), ("rollouts/none/nodes", 404),
                         ("rollouts/draft/nodes/edge-1", 200), ("rollouts/draft/nodes/none", 404), ("rollouts/none/nodes/edge-1", 404),
                         (f"artifacts/{plan('draft')['artifact']['name']}/rollout", 200), ("artifacts/none/rollout", 404)):
        ask("GET", f"/v1/{path}", status=status)
    ask("POST", "/v1/rollouts/draft/stages/canary/gates/approve", {"reason": "good"}, 200)
    ask("POST", "/v1/rollouts/draft/halt", {"reason": "r"}, 200)
    ask("POST", "/v1/rollouts/draft/stages/canary/gates/approve", {"reason": "good"}, 409)
    ask("GET", "/v1/rollouts/stuck?threshold_seconds=0", status=200)
    has = {"name": plan("draft")["artifact"]["name"], "version": "0", "offer_id": "7", "failed": True, "detail": "it didn't come up"}
    ask("POST", "/v1/hosts/edge-9/sync?wait=1s", {"incarnation": "a", "labels": {"site": "lab"}, "artifacts": [has]}, 200)
    ask("POST", "/v1/hosts/edge-9/sync", {"artifacts": [{"version": "1"}]}, 422)
    ask("POST", "/v1/hosts/edge-9/stops", {"incarnation": "a", "seq": 1}, 200)
    ask("GET", "/v1/hosts", status=200)
    ask("GET", "/v1/hosts/edge-9", status=200)
    ask("GET", "/v1/hosts/none", status=404)
    ask("GET", "/v1/artifacts/none/undo", status=404)
    web = {**plan("web-2"), "artifact": {"name": "web", "version": "2"}, "stages": [{"stage_id": "all"}]}
    ask("POST", "/v1/rollouts?publish=true", web, 201)
    ask("POST", "/v1/hosts/edge-9/sync", {"incarnation": "a", "artifacts": [{"name": "web", "version": "2"}]}, 200)
    wait_for("the host's word on record", lambda: judge.node.ask("GET", "/v1/artifacts/web/undo").status == 200)
    ask("GET", "/v1/artifacts/web/undo?version=2", status=200)
    ask("GET", "/v1/artifacts?find=web", status=200)
    ask("GET", "/v1/attention", status=200)
    for path in "/v1/releases", "/v1/releases?artifact=web", "/v1/services/web", "/v1/fleet", "/v1/incidents/related":
        ask("GET", path, status=200)
    ask("GET", "/v1/settled", status=200)
    ask("POST", "/v1/hosts/edge-8/sync?wait=1s", {"agent_version": "0.3.0", "artifacts": [{"name": "shop", "version": "1"}]}, 200)
    ask("GET", "/v1/restarts/shop", status=404)
    ask("POST", "/v1/restarts/shop?dry_run=true", {"reason": "r"}, 200)
    wait_for("the host on record", lambda: judge.node.ask("GET", "/v1/hosts/edge-8").status == 200)
    ask("POST", "/v1/restarts/shop", {"reason": "r"}, 201)
    ask("POST", "/v1/hosts/edge-8/sync?wait=10s", {"agent_version": "0.3.0", "artifacts": [{"name": "shop", "version": "1"}]}, 200)
    ask("POST", "/v1/restarts/shop/resume", {"reason": "r"}, 409)
    ask("POST", "/v1/restarts/shop/stop", {"reason": "r"}, 200)
    ask("POST", "/v1/restarts/shop/resume", {"reason": "r"}, 200)
    ask("GET", "/v1/restarts/shop", status=200)
    ask("GET", "/v1/restarts", status=200)
    ask("DELETE", "/v1/hosts/edge-8", {"reason": "r"}, 200)
    ask("GET", "/v1/fleet/adoption", None, 200)
    ask("GET", "/v1/fleet/recovery", None, 200)
    ask("GET", "/v1/fleet/status", None, 200)
    ask("GET", "/v1/fleet/status?labels=site", None, 422)
    ask("POST", "/v1/fleet/adopt", {"cluster_id": "c0ffee", "reason": "r"}, 200)
    ask("DELETE", "/v1/hosts/edge-9", {"reason": "r"}, 200)
    ask("DELETE", "/v1/hosts/edge-9?reason=r", None, 404)
    ask("POST", "/v1/rollouts/draft/recover", {"strategy": "rollback", "reason": "r"}, 200)
    ask("POST", "/v1/rollouts/draft/recover", {"strategy": "retry", "reason": "r"}, 409)
    ask("GET", "/v1/rollouts/draft", status=200)
    ask("POST", "/v1/rollouts?publish=true", plan("second"), 201)
    ask("POST", "/v1/rollouts/second/cancel", {"reason": "r"}, 200)
    ask("GET", "/v1/rollouts?phase=cancelled&limit=1", status=200)
    ask("POST", "/v1/rollouts/none/halt", {"reason": "r"}, 404)


def use_monitors(judge):
    ask = judge.ask
    watched = plan("watched", artifact={"name": "watched", "version": "2"}, stages=[{"stage_id": "all"}], publish=True,
                   monitor={"watch_ms": 1000, "interval_ms": 300, "window_checks": 3, "switch": "none"})
    ask("POST", "/v1/rollouts", {**watched, "monitor": {"interval": 1}}, 422)
    ask("GET", "/v1/monitors/watched", status=404)
    ask("POST", "/v1/rollouts", watched, 201)
    ask("POST", "/v1/rollouts/watched/nodes/edge-1", {"state": "activated"}, 200)
    judge.until("POST", "/v1/monitors/watched/stop", {"reason": "r"}, 200)
    ask("POST", "/v1/monitors/watched/acknowledge", {"reason": "r"}, 409)
    for verb in ("pause", "resume"):  # which begins a new watch
        ask("POST", f"/v1/rollouts/watched/{verb}", {"reason": "r"}, 200)
    ask("POST", "/v1/rollouts/none/samples", {"host": "edge-1", "process": "1", "probe_ok": True}, 404)

    def expired(number=iter(range(1, 1 << 30))):
        seq = next(number)
        ask("POST", "/v1/rollouts/watched/samples",
            {"host": "edge-1", "process": "1", "seq": seq, "errors": 10 * seq, "requests": 100 * seq, "probe_ok": True}, 200)
        return ask("GET", "/v1/monitors/watched", status=200).json()["state"] == "expired_degraded"
    wait_for("the end of the watch", expired)
    ask("POST", "/v1/monitors/watched/acknowledge", {"reason": "r"}, 200)
    ask("GET", "/v1/monitors", status=200)
    assert ask("GET", "/v1/releases/watched", status=200).json()["points"]
    ask("GET", "/v1/releases/none", status=404)
    ask("GET", "/v1/rollouts/watched", status=200)


def use_alerts(judge):
    ask = judge.ask
    target = {"url": f"{judge.node.url}/v1/health", "topics": ["quorum"], "secret": "0123456789abcdef", "reason": "r"}  # which takes no POST
    ask("PUT", "/v1/alerts/targets/own", {**target, "url": "nowhere"}, 422)
    ask("PUT", "/v1/alerts/targets/own", target, 201)
    ask("PUT", "/v1/alerts/targets/own", target, 200)
    ask("POST", "/v1/alerts/targets/own/test", {}, 200)
    ask("POST", "/v1/alerts/targets/none/test", {}, 404)
    ask("GET", "/v1/alerts/targets", status=200)
    ask("DELETE", "/v1/alerts/targets/own", {"reason": "r"}, 200)
    ask("DELETE", "/v1/alerts/targets/own?reason=r", None, 404)
    ask("PUT", "/v1/alerts/rules/errors", {"match": {"alertname": "A"}, "artifact": "{labels.service}", "reason": "r"}, 201)
    ask("GET", "/v1/alerts/rules", status=200)
    alert = {"status": "firing", "labels": {"alertname": "A", "service": "watched"}, "startsAt": "2100-01-01T00:00:00Z"}
    ask("POST", "/v1/hooks/alertmanager", {"version": "4", "alerts": [alert]}, 200)
    ask("POST", "/v1/hooks/alertmanager", {"version": "3", "alerts": []}, 422)
    ask("DELETE", "/v1/alerts/rules/errors", {"reason": "r"}, 200)
    ask("DELETE", "/v1/alerts/rules/errors?reason=r", None, 404)


def use_incidents(judge):
    ask = judge.ask
    ask("POST", "/v1/incidents", {"title": "errors", "attach": ["switch/DISABLE_NEW"]}, 201)
    ask("POST", "/v1/incidents/1/notes", {"text": "seen"}, 200)
    ask("POST", "/v1/incidents/1/attachments", {"attach": ["review=there"], "files": [{"name": "a", "size": 1, "sha256": 64 * "0"}]}, 200)
    ask("POST", "/v1/incidents/1/close", {}, 422)
    ask("POST", "/v1/incidents/1/close", {"reason": "r"}, 200)
    ask("POST", "/v1/incidents/1/close", {"reason": "r"}, 409)
    for path in ("", "?state=closed", "/1", "/1/timeline"):
        ask("GET", f"/v1/incidents{path}", status=200)
    ask("GET", "/v1/incidents/2", status=404)


def use_rollback(judge):
    ask = judge.ask
    ask("GET", "/v1/rollback/targets", status=200)
    ask("POST", "/v1/rollouts?publish=true", plan("third"), 201)
    for body in ({"target": "rollout_plan"}, {"target": "rollout_plan", "resource": "third"},
                 {"target": "rollout_plan", "resource": "third", "strategy": "cancel"},
                 {"target": "rollout_stage", "resource": "third/canary"}, {"target": "rollout_plan", "resource": "draft"},
                 {"target": "ha_leader_resign"}, {"target": "relay_deadletter", "resource": "s"}):
        ask("POST", "/v1/rollback/preview", body, 200)
    ask("POST", "/v1/rollback/preview", {"target": "rollout_plan", "resource": "none"}, 404)
    execute = {"target": "rollout_stage", "resource": "third/canary", "reason": "r"}
    for path, body in (("/v1/rollback/execute", execute), ("/v1/rollback/execute", {}), ("/v1/ha/backups", {})):
        ask("POST", "/v1/preview", {"method": "POST", "path": path, "body": body}, 200)
    ask("POST", "/v1/rollback/execute", {**execute, "preview_token": "0" * 32}, 409)
    ask("POST", "/v1/rollback/execute", execute, 200)
    ask("POST", "/v1/rollback/execute", {**execute, "target": "relay_deadletter"}, 422)


def use_flags(judge):
    ask = judge.ask
    ask("GET", "/v1/flags?limit=2", status=200)
    ask("GET", "/v1/flags/none", status=404)
    assert ask("PUT", "/v1/flags/mine/definition", {"type": "integer", "default": 1, "safe": 0}, 201).headers["Location"] == "/v1/flags/mine"
    ask("PUT", "/v1/flags/mine/definition", {"type": "integer", "default": 2, "safe": 0}, 422)  # it is there: why?
    ask("PUT", "/v1/flags/mine/definition", {"type": "integer", "default": 2, "safe": 0, "reason": "r"}, 200)
    ask("PUT", "/v1/flags/mine", {"value": 7, "reason": "r"}, 200)
    ask("PUT", "/v1/flags/mine", {"value": 8, "expected_version": 1}, 409)
    ask("PUT", "/v1/flags/mine", {"value": "text"}, 422)
    ask("POST", "/v1/flags", {"changes": [{"key": "mine", "value": 9}, {"key": "PROMPT_MODE", "value": "full"}]}, 200)
    ask("GET", "/v1/flags/mine", status=200)
    ask("GET", "/v1/kill-switches", status=200)
    ask("GET", "/v1/kill-switches/none", status=404)
    ask("PUT", "/v1/kill-switches/stop", {"flags": ["mine"]}, 201)
    ask("PUT", "/v1/kill-switches/stop", {"prefix": "mi"}, 200)
    ask("GET", "/v1/kill-switches/stop/reach", status=200)
    ask("GET", "/v1/kill-switches/stop/reach?fleet=true", status=200)
    ask("GET", "/v1/kill-switches/none/reach", status=404)
    ask("POST", "/v1/kill-switches/stop/approve-reset", {}, 409)  # needs two people who prove who they are
    ask("POST", "/v1/kill-switches/none/activate-here", {"reason": "r"}, 404)
    ask("POST", "/v1/kill-switches/stop/activate-here", {"reason": "r"}, 200)
    wait_for("the activation on record", lambda: ask("GET", "/v1/kill-switches/stop", status=200).json()["active"])
    ask("POST", "/v1/kill-switches/stop/reset", {"reason": "r", "approver": "lead@example.com", "root_cause": "c"}, 200)
    ask("POST", "/v1/kill-switches/stop/activate", {"reason": "r"}, 200)
    ask("POST", "/v1/kill-switches/stop/activate", {"reason": "r"}, 409)
    ask("GET", "/v1/flags/mine", status=200)
    reset = {"reason": "r", "approver": "lead@example.com", "root_cause": "c"}
    ask("POST", "/v1/kill-switches/stop/reset", {**reset, "approver": "tester@example.com"}, 409)
    ask("POST", "/v1/kill-switches/stop/reset", reset, 200)
    ask("GET", "/v1/kill-switches/stop", status=200)
    ask("DELETE", "/v1/flags/mine/value?expected_version=1", {"reason": "r"}, 409)
    ask("DELETE", "/v1/flags/mine/value?reason=r", status=200)
    ask("PUT", "/v1/flags/typo/definition", {"type": "bool", "default": False}, 201)
    ask("PUT", "/v1/kill-switches/tpyo", {"flags": ["typo"]}, 201)
    ask("DELETE", "/v1/flags/typo", {"reason": "r"}, 409)
    ask("DELETE", "/v1/kill-switches/tpyo", {"reason": "r"}, 200)
    ask("DELETE", "/v1/flags/typo?reason=r", status=200)
    ask("DELETE", "/v1/flags/typo", {"reason": "r"}, 404)
    file = {"flags": {"shared": {"variants": {"on": True, "off": False}, "targeting": {"fractional": [["on", 1], ["off", 9]]}}}}
    ask("POST", "/v1/flag-definitions?dry_run=true", file, 200)
    ask("POST", "/v1/flag-definitions", file, 201)
    ask("POST", "/v1/flag-definitions", {"flags": {"shared": {}}}, 422)
    ask("GET", "/v1/flag-definitions", status=200)
    ask("POST", "/ofrep/v1/evaluate/flags/shared", {"context": {"targetingKey": "u1"}}, 200)
    ask("POST", "/ofrep/v1/evaluate/flags", {"context": {"targetingKey": "u1"}}, 200)
    ask("PUT", "/v1/flags/DISABLE_NEW", {"value": "1", "reason": "r"}, 200)
    ask("PUT", "/v1/flags/DISABLE_NEW", {"value": "0"}, 409)


def use_the_rest(judge):
    ask = judge.ask
    ask("GET", "/v1/whoami", status=200)
    ask("GET", "/v1/roles?limit=2", status=200)
    ask("PUT", "/v1/roles/ann@example.com/admin", {"reason": "r"}, 409)
    ask("DELETE", "/v1/roles/ann@example.com/admin?reason=r", None, 409)
    for path in ("/health", "/v1/health", "/v1/health/read-ready", "/v1/health/write-ready", "/v1/health/quorum", "/v1/health/leader",
                 "/v1/health/live", "/v1/health/joined", "/v1/health/current",
                 "/v1/health/audit", "/v1/version", "/v1/support/configuration", "/metrics", "/openapi.json", "/v1/ha/status",
                 "/v1/ha/quorum", "/v1/ha/members", "/v1/ha/epochs?limit=1", "/v1/audit/verify", "/v1/cluster",
                 "/console", "/console/", "/console/main.js"):
        ask("GET", path, status=200)
    for form in judge.document.find("GET", "/v1/audit")["parameters"]:
        for word in form.get("schema", {}).get("enum", []):
            ask("GET", f"/v1/audit?{form['name']}={word}", status=200)
    ask("GET", "/v1/audit?limit=1&order=asc", status=200)
    for path in ("/v1/flags?surprise=1", "/v1/flags?limit=0", "/v1/flags?limit=1001", "/v1/audit?category=none", "/v1/flags?wait=61s&index=1",
                 "/v1/rollouts?phase=none", "/v1/flags?consistency=maybe", "/v1/flags?cursor=zz", "/v1/audit?start_time=yesterday"):
        ask("GET", path, status=422)
    ask("GET", "/v1/flags", status=400, headers={"X-Autonomy-Timeout-Ms": "60001"})
    ask("GET", "/v1/flags", status=400, headers={"Idempotency-Key": "two words"})
    ask("GET", "/v1/flags?limit=%zz", status=400)
    ask("PUT", "/v1/flags/mine", "{", 400)
    ask("PUT", "/v1/flags/mine", "[]", 422)
    ask("PUT", "/v1/flags/mine", "x=1", 415, {"Content-Type": "application/x-www-form-urlencoded"})
    ask("PUT", "/v1/flags/mine", json.dumps({"value": "v" * (1 << 20)}), 413)
    ask("PUT", "/v1/flags/mine", {"value": 1}, 403, {"Origin": "https://elsewhere.example"})
    key = uuid.uuid4().hex
    ask("PUT", "/v1/flags/mine", {"value": 1}, 200, {"Idempotency-Key": key})
    repeated = ask("PUT", "/v1/flags/mine", {"value": 1}, 200, {"Idempotency-Key": key})
    assert repeated.headers.get("X-Autonomy-Repeated") == "true", repeated.headers
    ask("PUT", "/v1/flags/mine", {"value": 2}, 422, {"Idempotency-Key": key})
    ask("DELETE", "/v1/ha/members/none", {"reason": "r"}, 404)
    ask("POST", "/v1/ha/members", {"node_id": 4711, "name": "n1", "address": "127.0.0.1:1"}, 409)
    ask("POST", "/v1/ha/members", {"node_id": 4711, "name": "ghost", "address": "127.0.0.1:1", "url": "http://127.0.0.1:1"}, 201)
    ask("GET", "/v1/ha/members", status=200)
    ask("GET", "/v1/ha/split-brain", status=200)
    ask("POST", "/v1/ha/split-brain/recover", {"strategy": "promote-leader", "force": True, "reason": "r"}, 200)
    level = ask("GET", "/v1/ha/level", status=200).json()["level"]
    ask("POST", "/v1/ha/level", {"level": level, "reason": "r"}, 200)
    ask("PUT", "/v1/cluster", {"colour": "blue", "reason": "r"}, 200)
    ask("PUT", "/v1/cluster", {"name": "shop", "url": "https://shop.example.com", "reason": "r"}, 200)
    schema = ask("GET", "/v1/ha/migration", status=200).json()["schema"]
    ask("POST", "/v1/ha/migration/rehearsal", {"reason": "r"}, 200)
    ask("POST", "/v1/ha/migration", {"schema": schema, "reason": "r"}, 200)
    ask("POST", "/v1/ha/split-brain/detect", {}, 200)
    ask("GET", "/v1/internal/statement?digest_to=5000", status=200)
    ask("GET", "/v1/internal/addresses", status=200)
    ask("POST", "/v1/internal/echo", {"padding": "x"}, 200)
    ask("GET", "/v1/internal/active-switches", status=200)
    judge.until("DELETE", "/v1/ha/members/ghost", {"reason": "r"}, 200)


def use_backups(judge, folder):
    ask = judge.ask
    made = ask("POST", "/v1/ha/backups", {"reason": "r"}, 201).json()
    path = f"/v1/ha/backups/{made['backup_id']}"
    ask("GET", "/v1/ha/backups", status=200)
    ask("GET", path, status=200)
    ask("GET", "/v1/ha/backups/none", status=404)
    ask("POST", path + "/verify", {}, 200)
    ask("POST", path + "/restore", {"reason": "r"}, 409)
    ask("POST", path + "/restore", {"reason": "r", "new_cluster": str(folder / "beside")}, 200)
    ask("POST", "/v1/ha/activate", {"reason": "it acts already"}, 200)
    path = "/v1/ha/downloads/" + ask("POST", "/v1/ha/downloads", {"archives": True}, 201).json()["download_id"]
    wait_for("the download", lambda: ask("GET", path, status=200).json()["ready"])
    ask("GET", path + "/content?offset=512", status=200)
    ask("DELETE", path, status=200)
    ask("GET", path, status=404)


def use_what_is_between_nodes(judge):
    ask = judge.ask
    ask("POST", "/v1/internal/confirm", status=200)
    ask("POST", "/v1/internal/samples", {"readings": [{"artifact": "a", "host": "h", "process": "1", "probe_ok": True}]}, 200)
    ask("POST", "/v1/internal/scrub", {"node_id": "0123456789abcdef"}, 200)
    ask("POST", "/v1/internal/pulses", {"contacts": [{"host": "h", "ago_ms": 5}]}, 200)
    ask("POST", "/v1/internal/questions", {"hosts": ["h"], "asked_ms": 5}, 200)
    ask("POST", "/v1/internal/logs", {"hosts": ["h"], "logs": {"id": "q", "artifact": "a", "lines": 5}}, 200)
    ask("GET", "/v1/artifacts/a/logs?hosts=h&question=q", status=200)
    ask("POST", "/v1/internal/heard", {"node_id": "1", "hosts": ["h"]}, 200)
    act = {"act_id": "a1", "name": "gone", "reason": "r", "actor": "ann", "at": "2026-01-02T03:04:05Z"}
    ask("POST", "/v1/internal/local-switches", {"acts": [act]}, 200)
    ask("POST", "/v1/internal/trust", {"invitation": "none"}, 409)  # nodes without security have no authority
    ask("POST", "/v1/internal/change", b"x", 400, {"Content-Type": "application/msgpack"})
    ask("POST", "/v1/internal/changes", b"x", 400, {"Content-Type": "application/msgpack"})
    made = ask("POST", "/v1/internal/checkpoints", status=201).json()
    file = next(f for f in made["files"] if f["bytes"] > 1)
    path = f"/v1/internal/checkpoints/{made['checkpoint_id']}/files/{file['name']}"
    assert ask("POST", f"/v1/internal/checkpoints?again={made['checkpoint_id']}", status=201).json() == made
    assert ask("POST", "/v1/internal/checkpoints?again=none", status=201).json()["checkpoint_id"] != made["checkpoint_id"]
    assert len(ask("GET", path, status=200).body) == file["bytes"]
    assert len(ask("GET", path, status=206, headers={"Range": "bytes=0-0"}).body) == 1
    ask("GET", path, status=416, headers={"Range": f"bytes={file['bytes']}-"})
    ask("GET", "/v1/internal/checkpoints/none/files/none", status=404)


def use_prune(judge, cluster):
    ask = judge.ask
    make_records(cluster)
    ask("GET", "/v1/audit/prune?before_seq=4", status=200)
    ask("GET", "/v1/audit/prune", status=422)
    ask("GET", "/v1/audit/prune?before_seq=4&keep_days=1", status=422)
    cursor = ask("GET", "/v1/audit?limit=1&order=asc", status=200).json()["next_cursor"]
    ask("POST", "/v1/audit/prune", {"before_seq": 4, "reason": "r"}, 200)
    ask("GET", f"/v1/audit?limit=1&order=asc&cursor={cursor}", status=410)
    ask("GET", "/v1/audit/verify", status=200)
    ask("GET", "/v1/audit/verify?limit=2", status=200)
    ask("GET", "/v1/audit?text=true", status=200)
    ask("GET", "/v1/changes", status=200)


def check_events(judge, path, operation, wanted):
    """The data of events is what the document says of them."""
    content = judge.document.find("GET", path.split("?")[0])["responses"]["200"]["content"]
    (kind, media), = content.items()
    connection = http.client.HTTPConnection("127.0.0.1", judge.node.port, timeout=30)
    connection.request("GET", path, headers={"Last-Event-ID": "0"})
    stream, count = connection.getresponse(), 0
    assert stream.getheader("Content-Type") == kind, stream.getheaders()
    while count < wanted:
        line = stream.readline().decode()
        if line.startswith("data: "):
            errors = judge.document.errors(media["schema"]["x-event-data"], json.loads(line[6:]), closed=True)
            assert not errors, f"{errors}: {line}"
            count += 1
    connection.close()
    judge.seen.add((operation, 200))


def with_names(path):
    """What stands in it has no influence on whether a body or an argument is taken."""
    return re.sub(r"{\w+}", "spoiled", path.replace("{role}", "viewer"))


# Taken only where people prove who they are.
PROOFS = ("/v1/roles", "/v1/break-glass", "/v1/credentials", "/v1/authority", "/v1/invitations", "/v1/issuers", "/v1/login", "/v1/renewal",
          "/v1/accounts")


def check_spoiled_bodies(judge, secure):
    """A body that the document refuses is refused by the node; so is an argument."""
    count = 0
    for method, path, operation in judge.document.operations:
        schema = judge.document.body_schema(operation)
        if not schema or path.startswith(PROOFS) is not secure:
            continue
        schema = judge.document.resolve(schema)
        if "additionalProperties" not in schema:
            continue  # its clients may send more
        example = operation["requestBody"]["content"]["application/json"]["example"]
        for what, body in spoiled(schema, example):
            assert judge.document.errors(schema, body), f"{path}: the document takes it: {what}: {body}"
            answer = judge.ask(method, with_names(path), body)
            assert answer.status == 422, f"{method} {path}: {what}: {answer!r}"
            assert answer.json().get("path", "").split(".")[0].split("[")[0] in {"surprise", *schema["properties"]}, answer
            count += 1
    assert count > (30 if secure else 300), count
    return count


def check_spoiled_arguments(judge):
    count = 0
    for method, path, operation in judge.document.operations:
        for parameter in judge.document.resolve(operation["parameters"]):
            schema = parameter["schema"]
            bad = ["surprise"] if "enum" in schema or schema["type"] in ("integer", "boolean") or "pattern" in schema else []
            bad += [schema["minimum"] - 1] if "minimum" in schema else []
            bad += [schema["maximum"] + 1] if schema.get("maximum", 2 ** 63) < 2 ** 62 else []
            if parameter["in"] != "query" or method != "GET" or path.startswith("/v1/internal") or parameter["name"] == "index":
                continue
            for value in bad:
                answer = judge.ask(method, with_names(path) + f"?{parameter['name']}={value}")
                assert answer.status == 422, f"{path}: {parameter['name']}={value}: {answer!r}"
                count += 1
    assert count > 60, count
    return count


def check_cluster(cluster, document):
    """What needs more than one node: a failover, forwarding, a node that can't write."""
    leader = cluster.wait_leader()
    other = next(n for n in cluster.nodes if n is not leader)
    judge = Judge(other, document)
    judge.until("GET", "/v1/health/write-ready", None, 503)
    judge.until("PUT", "/v1/flags/PROMPT_MODE", {"value": "full"}, 200)
    judge.ask("GET", "/v1/ha/status", status=200)
    judge.until("POST", "/v1/ha/failover", {"reason": "r", "target_node": "nobody"}, 404)
    judge.until("POST", "/v1/ha/failover", {"reason": "r"}, 200)
    cluster.wait_leader()
    judge.until("PATCH", f"/v1/ha/members/{other.name}", {"role": "standby", "reason": "r", "dry_run": True}, 200)
    judge.until("PATCH", f"/v1/ha/members/{other.name}", {"role": "voter", "reason": "r"}, 200)  # it is one
    judge.until("POST", "/v1/rollback/execute", {"target": "ha_leader_resign", "reason": "r"}, 200)
    leader = cluster.wait_leader()
    gone = next(n for n in cluster.nodes if n not in (leader, other))
    gone.kill()
    judge.until("DELETE", lambda: f"/v1/ha/members/{cluster.wait_leader().name}", {"reason": "r"}, 409)
    judge.ask("DELETE", f"/v1/ha/members/{gone.name}?reason=r", {"reason": "r"}, 422)
    judge.ask("DELETE", f"/v1/ha/members/{gone.name}?reason=", None, 422)
    judge.until("DELETE", f"/v1/ha/members/{gone.name}?reason=its+host+is+gone", None, 200)
    assert judge.ask("GET", "/v1/audit?event_type=ha.member.removed", status=200).json()["items"][0]["reason"] == "its host is gone"
    third = next(n for n in cluster.nodes if n not in (other, gone))
    third.kill()
    judge.ask("GET", "/v1/flags?timeout=300ms", status=None)
    judge.ask("PUT", "/v1/flags/PROMPT_MODE?timeout=300ms", {"value": "a"}, status=None)
    judge.ask("GET", "/v1/flags?consistency=stale", status=200)
    judge.ask("GET", "/v1/health/quorum", status=200)
    assert any(status in (503, 504) for _, status in judge.seen), judge.seen
    return judge


def use_logins(judge):
    ask, signer = judge.ask, issuer.Signer()
    jobs = {"url": "https://ci.example.net", "jobs": True, "audience": "autonomy", "keys": signer.keys, "reason": "r"}
    ask("PUT", "/v1/issuers/ci", jobs, 201)
    ask("PUT", "/v1/issuers/ci", jobs, 200)
    ask("PUT", "/v1/issuers/staff", {**jobs, "jobs": False, "audience": "cli", "domain": "example.org"}, 201)
    ask("GET", "/v1/issuers", status=200)
    assert len(ask("GET", "/v1/login", status=200).json()["issuers"]) == 1
    login = {"jwt": signer.sign(iss=jobs["url"], aud="autonomy", sub="deploy")}
    ask("POST", "/v1/login", login, 403)
    ask("PUT", "/v1/roles/ci:deploy/viewer", {"reason": "r"}, 200)
    ask("GET", "/v1/whoami", None, 200, {"Authorization": "Bearer " + ask("POST", "/v1/login", login, 200).json()["token"],
                                         "X-Autonomy-Operator": "ci:deploy"})
    ask("GET", "/v1/credentials", status=200)
    ask("DELETE", "/v1/issuers/ci?reason=r", None, 200)
    ask("DELETE", "/v1/issuers/ci?reason=r", None, 404)
    with issuer.Provider(judge.node.cluster.folder, free_port()) as provider:
        ask("PUT", "/v1/issuers/okta", {"url": provider.url, "audience": "autonomy", "domain": "example.com", "reason": "r"}, 201)
        ask("POST", "/v1/issuers/okta/check", {}, 200)
        ask("PUT", "/v1/roles/okta:sre/viewer", {"reason": "r"}, 200)
        ask("PUT", "/v1/accounts/ann@example.com", {"account": "ann", "reason": "r"}, 200)
        ask("GET", "/v1/login/okta", status=200)
        ask("POST", "/v1/login/okta", {**provider.code("ann"), "code_verifier": "w" * 43}, 403)
        ask("POST", "/v1/login/okta", provider.code("ann"), 200)
        ask("GET", "/v1/issuers/okta/keys", status=200)
        ask("DELETE", "/v1/issuers/okta?reason=r", None, 200)
    ask("GET", "/v1/issuers/okta/keys", status=404)
    ask("GET", "/v1/login/okta", status=404)


def use_renewal(judge):
    token = "aut_" + "1" * 64
    judge.ask("POST", "/v1/credentials", {"principal": "host:web-1", "kind": "token", "digest": hashlib.sha256(token.encode()).hexdigest(),
                                          "valid_s": 600, "reason": "r"}, 201)
    judge.ask("POST", "/v1/renewal", {"digest": "cd" * 32}, 201, {"Authorization": f"Bearer {token}", "X-Autonomy-Operator": "host:web-1"})


def use_proofs(judge, security):
    """What only a cluster with encryption and proven names does."""
    ask = judge.ask
    security.issue(judge.node, "bob@example.com")
    bob = {"X-Autonomy-Operator": "bob@example.com"}
    ask("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "r"}, 200)
    reset = {"reason": "r", "approver": "bob@example.com", "root_cause": "c"}
    assert judge.node.ask("POST", "/v1/kill-switches/DISABLE_NEW/reset", reset, approved=False).status == 409
    ask("POST", "/v1/kill-switches/DISABLE_NEW/approve-reset", {}, 200, bob)
    ask("PUT", "/v1/roles/tester@example.com/admin", {"reason": "r"}, 200)
    ask("PUT", "/v1/roles/carol@example.com/viewer", {"reason": "r"}, 200)
    ask("DELETE", "/v1/roles/carol@example.com/viewer?reason=r", None, 200)
    ask("GET", "/v1/flags", status=403, headers=bob)
    for who in ("bob", "tester"):
        ask("PUT", f"/v1/roles/{who}@example.com/responder", {"reason": "r"}, 200)
    ask("POST", "/v1/break-glass", {"reason": "nobody else answers tonight"}, 201, bob)
    ask("POST", "/v1/events/ticket", {}, 200, bob)
    ask("GET", "/v1/break-glass", status=200)
    ask("DELETE", "/v1/break-glass/bob@example.com", {}, 200)
    ask("DELETE", "/v1/break-glass/bob@example.com", {}, 404)
    ask("POST", "/v1/credentials", {"principal": "eve", "kind": "token", "digest": "ab" * 32, "valid_s": 600, "reason": "r"}, 201)
    ask("GET", "/v1/credentials", status=200)
    ask("DELETE", "/v1/credentials/eve?reason=r", None, 200)
    ask("DELETE", "/v1/credentials/eve?reason=r", None, 404)
    assert "X-Autonomy-Index" in ask("GET", "/v1/whoami", status=200).headers
    ask("GET", "/v1/whoami", status=401, headers={"Authorization": "Bearer aut_" + "0" * 64})
    use_logins(judge)
    use_renewal(judge)
    (security.folder / "autonomyd.yaml").write_text(judge.node.config.read_text())
    ask("DELETE", "/v1/invitations", {"reason": "r"}, 200)
    ask("GET", "/v1/invitations", status=200)
    terms = {"digest": hashlib.sha256(b"test").hexdigest(), "names": "web-*", "labels": {"role": "web"}, "valid_s": 3600, "reason": "r"}
    invited = ask("POST", "/v1/invitations/hosts", terms, 201).json()
    for name, digit, status in ("web-77", "c", 200), ("web-77", "d", 409), ("db", "d", 403):
        ask("POST", "/v1/invitations/join", {"invitation": "test", "host_id": name, "token": "aut_" + digit * 64}, status)
    ask("GET", "/v1/invitations/hosts", status=200)
    ask("DELETE", f"/v1/invitations/hosts/{invited['invitation_id']}", {"reason": "r"}, 200)
    invitation = re.search(r"--invitation (\S+)", security.run("invite").stdout)[1]
    ask("POST", "/v1/internal/trust", {"invitation": invitation}, 200)
    ask("GET", "/v1/internal/authority", status=403)
    ask("POST", "/v1/authority", {"reason": "r"}, 200)


def use_files(judge):
    content = b"an archive"
    digest = hashlib.sha256(content).hexdigest()
    path = f"/v1/artifacts/shop/files/{digest}"
    judge.ask("PUT", f"{path}?bytes={len(content)}", content, 200, {"Content-Type": "application/octet-stream"})
    assert judge.until("GET", path, None, 200).body == content
    assert judge.ask("GET", f"/v1/artifacts/shop/archives/{digest}", status=200).body == content
    judge.ask("POST", f"/v1/internal/files/shop/{digest}", status=200)
    judge.ask("GET", f"/v1/internal/files/shop/{digest}", status=200)


def use_staged_flags_and_pins(judge):
    ask, reason = judge.ask, {"reason": "r"}
    sample = {"process": "p", "seq": 1, "version": "1", "probe_ok": True}
    report = {"agent_version": "0.4.0", "incarnation": "a", "artifacts": [{"name": "shop", "version": "1", "sample": sample}]}
    answer = ask("POST", "/v1/hosts/edge-1/sync", report, 200).json()
    report["seen"] = {name: answer[name] for name in ("cluster_id", "generation", "index")}
    ask("PUT", "/v1/flags/limit/definition", {"type": "integer", "default": 1, "safe": 0, **reason}, 201)
    change = {"changes": [{"key": "limit", "value": 2}], "guard": {"prove_seconds": 600}, **reason}
    wait_for("a host that can take part", lambda: ask("POST", "/v1/hosts/edge-1/sync", report, 200)  # an agent repeats its report, too
             and ask("POST", "/v1/flag-releases?dry_run=true", change).status == 200)
    assert ask("POST", "/v1/flag-releases", change).status < 300
    ask("GET", "/v1/flags/limit/hosts", status=200)
    ask("POST", "/v1/flags/limit/undo", reason, 200)
    ask("POST", "/v1/hosts/spare/sync?wait=0s", {"agent_version": "0.6.0"}, 200)
    wait_for("the spare host", lambda: ask("POST", "/v1/hosts/spare/drain", reason).status == 200)
    ask("GET", "/v1/hosts/spare", status=200)
    ask("POST", "/v1/hosts/spare/undrain", reason, 200)
    ask("PUT", "/v1/hosts/spare/labels", {"labels": {"env": "staging"}, **reason}, 200)
    ask("DELETE", "/v1/hosts/spare", reason, 200)
    ask("PUT", "/v1/hosts/edge-1/pins/shop", reason, 200)
    ask("DELETE", "/v1/hosts/edge-1/pins/shop", reason, 200)
    ask("PUT", "/v1/policies/shop", {"required": True, "guard": {"prove_seconds": 60}, **reason}, 200)
    ask("GET", "/v1/policies", status=200)
    ask("GET", "/v1/artifacts/shop/policy?labels=env=prod", status=200)
    ask("DELETE", "/v1/policies/shop", reason, 200)
    ask("PUT", "/v1/retention", {"keep_seconds": 86400, **reason}, 200)
    for query, status in (("", 200), ("?keep_seconds=60", 200), ("?keep_seconds=0", 422)):
        ask("GET", f"/v1/retention{query}", status=status)


def use_one_service(judge):
    ask, reason = judge.ask, {"reason": "r"}
    sample = {"process": "p", "seq": 1, "version": "1", "probe_ok": True}
    report = {"agent_version": "0.8.0", "incarnation": "a", "artifacts": [{"name": "jobs", "version": "1", "sample": sample}]}
    answer = ask("POST", "/v1/hosts/runner/sync?wait=0s", {"agent_version": "0.8.0"}, 200).json()
    report["seen"] = {name: answer[name] for name in ("cluster_id", "generation", "index")}
    for host, action, body in ("runner", "runs/jobs", {"command": "manage", **reason}), ("idler", "stop/jobs", reason):
        wait_for(f"{action} on {host}", lambda: ask("POST", f"/v1/hosts/{host}/sync?wait=0s", report, 200)
                 and ask("POST", f"/v1/hosts/{host}/{action}", body).status < 300)
    ask("POST", "/v1/hosts/runner/runs/jobs/cancel", reason, 200)
    ask("POST", "/v1/hosts/idler/start/jobs", reason, 200)
    ask("POST", "/v1/hosts/idler/runs/jobs/cancel", reason, 409)


def use_settings(judge):
    """No host has the service, so a change ends without a restart."""
    path, reason = "/v1/settings/cart", {"reason": "r"}
    judge.ask("POST", path, {"values": [{"name": "POOL", "value": "20"}], **reason}, 201)
    wait_for("the change to end", lambda: judge.ask("GET", f"{path}?scope=all", status=200).json()["scopes"][0]["revision"] == 1)
    judge.ask("POST", f"{path}/apply", reason, 201)
    wait_for("the restart to end", lambda: judge.ask("GET", "/v1/restarts/cart", status=200).json()["phase"] != "running")
    judge.ask("POST", f"{path}/undo", reason, 201)


def use_drills(judge):
    ask, patient = judge.ask, {"gap_ms": 120000, "switch_ms": 120000}
    judge.until("POST", "/v1/ha/drills", {"reason": "r", "bounds": patient}, 200)
    wait_for("the drill's result", lambda: ask("GET", "/v1/ha/drills/1", status=None).json().get("measurements"))
    judge.until("POST", "/v1/ha/drills", {"reason": "r", "fault": "slow-disk", "node": "follower", "for_ms": 300000}, 200)
    wait_for("the running round", lambda: ask("GET", "/v1/ha/drills/2/live", status=200).json()["measurement"])
    assert ask("GET", "/v1/internal/drills/1/live", status=200).json()["measurement"] is None
    judge.until("POST", "/v1/ha/drills/stop", {}, 200)
    judge.until("GET", "/v1/ha/drills", None, 200)
    ask("GET", "/v1/internal/roll-call", status=200)
    ask("POST", "/v1/ha/probes/reach", {}, 200)
    probe = f"/v1/ha/probes/{ask('POST', '/v1/ha/probes', {}, 200).json()['index']}"
    ask("GET", f"{probe}/sample", status=200)
    for verb in "count", "switch", "end":
        ask("GET", probe, status=200)
        ask("POST", f"{probe}/{verb}", {}, 200)
    ask("GET", probe, status=404)


def test_validators_accept_the_document():
    with Cluster(1) as cluster:
        document = document_of(cluster.wait_leader())
        check_shape(document)
        check_codes(document)
        check_document(document.raw)


def test_answers_and_refusals_are_as_the_document_says():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        document = document_of(leader)
        judge = Judge(leader, document)
        use_flags(judge)
        use_rollouts(judge)
        use_monitors(judge)
        use_alerts(judge)
        use_incidents(judge)
        use_rollback(judge)
        use_the_rest(judge)
        use_backups(judge, cluster.folder)
        use_what_is_between_nodes(judge)
        check_events(judge, "/v1/events", "follow_events", 10)
        check_events(judge, "/v1/events?status=only", "follow_events", 1)
        check_events(judge, "/ofrep/v1/events", "follow_flags", 1)
        use_prune(judge, cluster)
        bodies, arguments = check_spoiled_bodies(judge, False), check_spoiled_arguments(judge)
        seen = judge.seen | check_cluster(cluster, document).seen
    with Cluster(1, secure=True) as cluster:
        judge = Judge(cluster.wait_leader(), document)
        use_proofs(judge, cluster.security)
        bodies += check_spoiled_bodies(judge, True)
        seen |= judge.seen
    with Cluster(1, secure=False) as cluster:
        judge = Judge(cluster.wait_leader(), document)
        use_files(judge)
        use_staged_flags_and_pins(judge)
        use_settings(judge)
        use_one_service(judge)
        seen |= judge.seen
    with Cluster(3, "drills: on\n", secure=False) as cluster:
        judge = Judge(cluster.wait_leader(), document)
        use_drills(judge)
        seen |= judge.seen
    done = {name for name, status in seen if status < 300}
    missing = {o["operationId"] for _, _, o in document.operations} - done - {  # for nodes only
        "forward_change", "forward_changes", "rejoin_node", "get_authority", "offer_authority"}
    missing -= {"try_prometheus"}  # test_release_prometheus.py has a Prometheus, and checks that answer
    assert not missing, f"never seen to succeed: {missing}"
    print(f"{len(seen)} kinds of answers of {len(done)} operations, {bodies} spoiled bodies, {arguments} spoiled arguments")


main(globals())
