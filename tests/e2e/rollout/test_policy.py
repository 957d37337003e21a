"""Artifacts' policies, with real agents and the CI identity of docs/ci.md."""
import contextlib
import json
import re
import time

from support.edge import Archive, Host, steady
from support.harness import LEAD, Cluster, cli, cli_env, main, wait_for
from external.issuer import Signer
from agent.test_edge_fleet import enrol
from rollout.test_release import describe, pack_rules, release, run, versions
from rollout.test_release_guards import write_plan
from rollout.test_safeguards import CI, read_trail
from trail.test_alerts import Receiver

# Each route other than GET is classified by its operationId: add it to one of these two lists, or give it a row in list_attempts().
# The job lacks the permission, or the route is for nodes. It must answer 403.
DENIED = """
renew_authority add_credential set_issuer remove_issuer check_issuer rebind_account end_invitations assign_role unassign_role
create_backup activate_copy verify_backup restore_backup begin_download end_download set_cluster prune_audit
start_drill stop_drill start_probe count_probe activate_test_switch end_probe
raise_level begin_migration rehearse_migration trigger_failover join_member change_member remove_member recover_split_brain
forward_change forward_changes confirm_leadership offer_authority exchange_scrub_reports make_checkpoint rejoin_node
tell_local_switches forward_hosts exchange_pulses ask_hosts ask_for_logs forward_samples find_file echo
define_alert_target remove_alert_target test_alert_target define_alert_rule remove_alert_rule
sync_host await_stops report_sample report_node approve_gates acknowledge_monitor set_policy remove_policy
invite_hosts revoke_host_invitation set_retention drain_host undrain_host label_host
""".split()
# Whatever its body, it gives no host another version.
HARMLESS = """
log_in log_in_by_code renew_credential revoke_credential acknowledge_break_glass join_host get_trust get_events_ticket
detect_split_brain find_test_switch_reach preview_change preview_rollback try_prometheus upload_file hear_alertmanager
import_flags set_flags set_flag define_flag unset_flag delete_flag evaluate_flag evaluate_flags release_flags undo_flag
define_kill_switch delete_kill_switch activate_kill_switch activate_kill_switch_here reset_kill_switch approve_kill_switch_reset
open_incident note_incident attach_to_incident close_incident stop_restart resume_restart delete_rollout
set_settings apply_settings undo_settings run_command cancel_run stop_worker start_worker
""".split()


@contextlib.contextmanager
def fleet_of(*environments):
    with Cluster(nodes=1, secure=True) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        hosts = [stack.enter_context(Host([cluster.nodes[0].url], name=f"web-{i}", labels={"env": env, "id": f"web-{i}"},
                                          **enrol(cluster, f"web-{i}"))) for i, env in enumerate(environments)]
        wait_for("the hosts on record", lambda: len(cluster.nodes[0].ask("GET", "/v1/hosts").json()["items"]) == len(hosts))
        run(cluster, "access", "assign", CI, "--role", "operator", "--only", "rollout:rules")
        yield cluster, hosts


def run_as(cluster, who, *words, code=0):
    env = cli_env(cluster, AUTONOMY_OPERATOR=who, AUTONOMY_TOKEN=cluster.security.issue(cluster.nodes[0], who), AUTONOMY_TIMEOUT="30s")
    done = cli(env, *map(str, words), "--reason", "checkout is down for everyone", check=False, timeout_s=180)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def set_policy(cluster, *words, code=0):
    return run(cluster, "artifact", "policy", "set", *words, code=code)


def read_policy(cluster, *words):
    return json.loads(cli(cli_env(cluster), "artifact", "policy", *words, "--output", "json").stdout)


def plan_of(archive, version, target=None, **more):
    return {"artifact": {"name": "rules", "version": version, "url": f"file://{archive.path}", "sha256": archive.sha256},
            "stages": [{"target": target} if target else {}], "publish": True, "reason": "test", **more}


def list_attempts(two, three, other):
    """(operationId, parameters that differ, body, status or words of the refusal), in order. Plan p2 has version 2 on its canary."""
    guard, skip = {"prove_seconds": 1}, {"target": "rollout_stage", "resource": "p2/canary", "strategy": "skip_failed"}
    return [
        *(("create_rollout", {}, plan_of(three, "3", target), "only guarded releases")
          for target in (None, {"percent": 99}, {"nodes": [other]}, {"labels": {"id": other}})),
        ("create_rollout", {}, plan_of(three, "3", guard={**guard, "despite": ["policy"]}), "may not override policy"),
        ("create_rollout", {}, plan_of(three, "3", guard={**guard, "despite": ["DISABLE_NEW"]}), "may not override DISABLE_NEW"),
        ("create_rollout", {}, plan_of(three, "3", guard=guard, artifact={"name": "rules", "version": "3"}), "requires a sha256"),
        ("create_rollout", {}, plan_of(two, "2", {"labels": {"id": other}}, guard=guard), "one canary"),
        ("create_rollout", {}, plan_of(three, "3", guard=guard), "one canary"),
        ("publish_rollout", {"plan_id": "ordinary"}, {}, "only guarded releases"),
        ("publish_rollout", {"plan_id": "hasty"}, {}, "requires prove_seconds"),
        ("publish_rollout", {"plan_id": "exempt"}, {}, "may not override policy"),
        ("resume_rollout", {"plan_id": "paused"}, {}, "may not override an objection"),
        ("recover_rollout", {"plan_id": "paused"}, {"strategy": "retry"}, "may not override an objection"),
        ("stop_monitor", {}, {}, "may not override the monitor"),
        ("recover_rollout", {}, {"strategy": "skip_failed"}, "may not override the gates"),
        ("recover_rollout", {}, {"strategy": "retry", "despite_down": True}, "may not override the wait"),
        ("recover_rollout", {}, {"strategy": "retry", "despite_one_per": True}, "may not override one_per"),
        ("execute_rollback", {}, skip, "may not override the gates"),
        ("pin_host", {}, {}, "may not override the trial"),
        ("pin_host", {"host_id": other}, {}, "may not override the releases of rules with a pin"),
        ("unpin_host", {"host_id": "web-2"}, {}, "may not override the pin"),
        ("start_restart", {}, {"despite_one_per": True}, "may not override one_per"),
        ("start_restart", {}, {"max_parallel": 3}, "may not override max_parallel 1"),
        ("start_restart", {}, {}, 201),
        ("pause_rollout", {}, {}, 200),
        ("resume_rollout", {}, {}, 200),
        ("recover_rollout", {}, {"strategy": "retry"}, 200),
        ("cancel_rollout", {}, {}, 409),
        ("adopt_fleet", {}, {"cluster_id": "lost"}, 403),
        ("begin_break_glass", {}, {}, "may not break glass"),
        ("remove_host", {}, {}, 403),
        ("halt_rollout", {}, {}, 200),
        ("execute_rollback", {}, skip, "may not override the gates"),
    ]


def check_previews(node, job):
    for target, resource, strategy, is_allowed in (
            ("rollout_stage", "p2/canary", "skip_failed", False), ("rollout_plan", "paused", "retry", False),
            ("rollout_plan", "p2", "retry", True), ("rollout_plan", "p2", "rollback", True)):
        choice = {"target": target, "resource": resource, "strategy": strategy}
        preview = node.ask("POST", "/v1/rollback/preview", choice, job).json()
        assert preview["allowed"] == is_allowed and node.ask("POST", "/v1/rollback/preview", choice).json()["allowed"], preview
        if not is_allowed:
            refusal = node.ask("POST", "/v1/rollback/execute", {**choice, "reason": "test"}, job).json()
            assert (preview["code"], preview["refusal"]) == (refusal["code"], refusal["detail"]), (preview, refusal)


def test_no_route_takes_a_second_host_past_the_canary():
    with fleet_of("prod", "prod", "prod") as (cluster, hosts):
        node = cluster.nodes[0]
        routes = {about["operationId"]: (method.upper(), path) for path, methods in node.ask("GET", "/openapi.json").json()["paths"].items()
                  for method, about in methods.items() if method in ("post", "put", "patch", "delete")}
        job = {"Authorization": f"Bearer {cluster.security.issue(node, CI)}"}
        usual = {"plan_id": "p2", "stage_id": "canary", "artifact": "rules", "pattern": "rules", "sha256": "0" * 64}

        def send(operation, parameters, body, expected):
            method, path = routes[operation]
            answer = node.ask(method, re.sub(r"{(\w+)}", lambda found: {**usual, **parameters}.get(found[1], "x"), path),
                              {"reason": "checkout is down for everyone", **body}, job)
            is_refused = isinstance(expected, str) and answer.status >= 400 and expected in answer.json()["detail"]
            assert is_refused or expected in (None, answer.status), (operation, body, answer)

        one, two, three = (pack_rules(hosts[0], version) for version in "123")
        release(cluster, one)
        run(cluster, "fleet", "pin", "web-2", "rules")
        stages = [{"target": {"nodes": ["absent"]}, "gates": [{"kind": "manual"}]}, {}]
        send("create_rollout", {}, plan_of(pack_rules(hosts[0], "4"), "4", plan_id="paused", stages=stages), 201)
        send("pause_rollout", {"plan_id": "paused"}, {}, 200)
        for plan_id, guard in ("ordinary", None), ("hasty", {"prove_seconds": 1}), ("exempt", {"prove_seconds": 1, "despite": ["policy"]}):
            send("create_rollout", {}, plan_of(two, "2", plan_id=plan_id, publish=False, guard=guard), 201)
        assert "pause them: paused." in set_policy(cluster, "rul*", "--labels", "env=prod", "--required", "--prove", "1h")
        hurry = {"prove_seconds": 1, "early_percent": 100, "quarter_percent": 100, "max_parallel": 100}
        send("create_rollout", {}, plan_of(two, "2", plan_id="p2", guard=hurry), 201)
        wait_for("the canary", lambda: describe(cluster, "p2")["guard"]["running"] == 1 and node.ask("GET", "/v1/monitors/p2").status == 200)
        plan, before = describe(cluster, "p2"), versions(hosts)
        assert plan["guard"]["quotas"]["early"] == 0 and plan["stages"][0]["max_parallel"] == 1 and sorted(before) == ["1", "1", "2"], plan
        usual["host_id"] = usual["node_id"] = plan["guard"]["canary"]

        check_previews(node, job)
        attempts = [(name, {}, {}, 403) for name in DENIED] + [(name, {}, {}, None) for name in HARMLESS]
        attempts += list_attempts(two, three, f"web-{before.index('1')}")
        unclassified = set(routes) ^ {attempt[0] for attempt in attempts}
        assert not unclassified, f"classify these routes at the top of {__file__}: {unclassified}"
        for attempt in attempts:
            send(*attempt)
            cluster.wait_settled()
            assert versions(hosts) == before and describe(cluster, "p2")["current_stage_id"] == "canary", attempt
        assert steady(lambda: versions(hosts) == before)
        assert b"only agents" in node.ask("POST", "/v1/rollouts/p2/nodes/web-2", {"state": "activated"}).body

        run(cluster, "rollout", "recover", "p2", "skip_failed")  # only the right was missing
        wait_for("the empty stages to pass", lambda: describe(cluster, "p2")["current_stage_id"] == "rest")
        wait_for("the second host", lambda: versions(hosts) == ["2", "2", "1"])
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        run_as(cluster, CI, "rollout", "undo", "rules", "--version", "2", "--pace", "immediate", "--wait")
        assert versions(hosts) == ["1", "1", "1"]


def test_a_canary_that_cannot_go_back_stays_the_only_one():
    with fleet_of("prod", "prod", "prod") as (cluster, hosts):
        def pack(version, script="exec sleep 3600", **more):
            return Archive(hosts[0].folder, {"name": "rules", "version": version, "worker": {"command": ["sh", "-c", script]}, **more})

        def check_stranded(version):
            cluster.wait_settled()
            assert versions(hosts) == ["1", "1", version]
            said = run_as(cluster, CI, "release", fix.path, "--labels", "id=web-0", code=1)
            assert f"web-2 stays on the withdrawn version {version}" in said, said
            assert "may not override the trial" in run_as(cluster, CI, "fleet", "pin", "web-2", "rules", code=4)

        fix = pack("4")
        release(cluster, pack("1"))
        set_policy(cluster, "rules", "--required", "--prove", "1s")
        plan = plan_of(pack("2", no_rollback=True), "2", {"labels": {"id": "web-2"}}, plan_id="p2", guard={"prove_seconds": 3600})
        plan["artifact"]["no_rollback"] = True
        assert cluster.nodes[0].ask("POST", "/v1/rollouts", plan).status == 201
        wait_for("the canary", lambda: describe(cluster, "p2")["guard"]["running"] == 1)
        run_as(cluster, CI, "rollout", "recover", "p2", "rollback", "--policy", "keep")
        assert "`autonomy rollout recover p2 rollback`" in run_as(cluster, CI, "release", fix.path, "--all-hosts", code=1)
        run_as(cluster, CI, "rollout", "recover", "p2", "rollback")
        check_stranded("2")
        run_as(cluster, CI, "release", pack("2.1", check=["false"]).path, "--all-hosts", code=8)
        check_stranded("2")
        run_as(cluster, CI, "release", pack("3", "exit 1", no_rollback=True).path, "--all-hosts", code=9)
        check_stranded("3")

        run(cluster, "fleet", "pin", "web-2", "rules")
        run_as(cluster, CI, "release", fix.path, "--labels", "id=web-0", "--dry-run")
        run(cluster, "fleet", "unpin", "web-2", "rules")
        run_as(cluster, CI, "release", fix.path, "--all-hosts")
        assert versions(hosts) == ["4", "4", "4"] and describe(cluster, "rules-4")["guard"]["canary"] == "web-2"


def test_the_strictest_value_counts():
    with fleet_of("prod") as (cluster, hosts):
        one = pack_rules(hosts[0], "1")
        file = write_plan(cluster, "one_per: id\nguard: {prove_seconds: 2s, max_parallel: 4}\nmonitor: {error_rate_bps: 2%}")
        assert "error_rate_bps 200" in set_policy(cluster, "rules", *file, "--dry-run") and read_policy(cluster, "list") == []
        run_as(cluster, CI, "artifact", "policy", "set", "rules", *file, "--dry-run", code=4)
        set_policy(cluster, "rules", "--labels", "env=dev", "--prove", "1s")
        assert "healthy for 5m" in run(cluster, "release", one.path, "--dry-run"), "it must not relax anything for other hosts"
        set_policy(cluster, "rules", *file)
        assert "healthy for 1s" in release(cluster, one, "--dry-run")
        assert "policy rules sets one_per: id" in run(cluster, "release", one.path)
        assert describe(cluster, "rules-1")["guard"]["prove_seconds"] == 2 and versions(hosts) == ["1"]

        file = write_plan(cluster, "one_per: env\nguard: {max_parallel: 8, approve_after: [canary]}")
        set_policy(cluster, "*", "--labels", "env=prod", "--required", "--prove", "10m", *file)
        shown = {" ".join(row.values()) for row in read_policy(cluster, "show", "rules")["settings"]}
        assert shown == {"prove_seconds 10m required *@env=prod", "early_percent 5 required (built in)",
                         "quarter_percent 25 required (built in)",
                         "max_parallel 8 required *@env=prod", "max_parallel 4 default rules", "error_rate_bps 200 default rules",
                         "approve_after canary required *@env=prod", "one_per env required *@env=prod"}, shown
        assert read_policy(cluster, "show", "rules", "--labels", "env=dev")["required_by"] is None
        assert "healthy for 10m; then an approval" in run(cluster, "release", "--remove", "rules", "--prove", "1s", "--dry-run")
        for words, fault in (("a*b --required", "pattern"), ("rules", "hold nothing"), ("rules --required --labels env=p*", "without commas"),
                             ("rules --required --one-per id", "different values"), ("rules --labels a=b --after a=b", "own hosts")):
            assert fault in set_policy(cluster, *words.split(), code=1), words
        assert "plan.yaml:1" in set_policy(cluster, "rules", *write_plan(cluster, "guard: {despite: [newer]}"), code=1)
        set_policy(cluster, "rules", "--labels", "env=dev", "--required", "--one-per", "id")
        assert "separate releases" in release(cluster, pack_rules(hosts[0], "2"), code=1)
        run(cluster, "artifact", "policy", "remove", "*", code=1)
        run(cluster, "artifact", "policy", "remove", "*", "--labels", "env=prod")
        assert [row["name"] for row in read_policy(cluster, "list")] == ["rules", "rules@env=dev"]
        assert sorted(row["action"] for row in read_policy(cluster, "history")) == ["remove"] + 4 * ["set"]


def test_production_comes_after_staging_and_a_second_person():
    with fleet_of("staging", "prod") as (cluster, hosts):
        one, two, three = (pack_rules(hosts[0], version) for version in "123")
        staging, prod = ("--labels", "env=staging"), ("--labels", "env=prod")
        file = write_plan(cluster, "after: env=staging\nguard: {prove_seconds: 1, approve_after: [early]}")
        set_policy(cluster, "rules", *prod, "--required", *file)
        assert "first completes a release to env=staging" in release(cluster, one, *prod, code=1)
        release(cluster, one, *staging)
        assert "first completes" in release(cluster, pack_rules(hosts[1], "1", b"other bytes"), *prod, code=1)
        release(cluster, one, *prod, code=11)
        assert "first pass its approvals" in release(cluster, one, "--labels", "env=prod,id=web-1", code=1)
        assert "another person" in run(cluster, "rollout", "approve", "rules-1-2", "early", code=4)
        run_as(cluster, LEAD, "rollout", "approve", "rules-1-2", "early")
        release(cluster, one, *prod, "--wait")
        release(cluster, two, *staging)
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--wait")
        assert "rules-2 was rolled back" in release(cluster, two, *prod, code=1)

        # Staging takes ordinary plans. They prove nothing, and can't name a way back for production.
        decoy = plan_of(one, "1", {"labels": {"env": "nowhere"}})
        decoy["artifact"]["previous_version"] = "3"
        for plan in plan_of(three, "3", {"labels": {"env": "staging"}}, plan_id="p3"), decoy:
            assert cluster.nodes[0].ask("POST", "/v1/rollouts", plan).status == 201
        wait_for("the ordinary plan", lambda: describe(cluster, "p3")["phase"] == "completed")
        assert "first completes" in release(cluster, three, *prod, code=1)
        run_as(cluster, CI, "rollout", "recover", "rules-1-2", "rollback")
        cluster.wait_settled()
        assert steady(lambda: versions(hosts) == ["3", "1"], 2)


def test_an_approval_follows_the_account():
    with fleet_of("prod") as (cluster, hosts):
        node, signer, url = cluster.nodes[0], Signer(), "http://127.0.0.1:1/nobody-asks"
        issuer = {"url": url, "audience": "cli", "domain": "example.org", "keys": signer.keys, "reason": "test"}
        assert node.ask("PUT", "/v1/issuers/org", issuer).status == 201
        run(cluster, "access", "assign", "org:sre", "--role", "admin")

        def log_in(name, account):
            jwt = signer.sign(iss=url, aud="cli", sub=account, email=f"{name}@example.org", groups="sre")
            return cli_env(cluster, AUTONOMY_OPERATOR="", AUTONOMY_TOKEN=node.ask("POST", "/v1/login", {"jwt": jwt}).json()["token"])

        def approve(stage, name, account):
            wait_for(stage, lambda: describe(cluster, "rules-1")["current_stage_id"] == stage)
            return cli(log_in(name, account), "rollout", "approve", "rules-1", stage, "--reason", "test", check=False)

        set_policy(cluster, "rules", "--required", *write_plan(cluster, "guard: {prove_seconds: 1, approve_after: [canary, early, quarter]}"))
        assert cli(log_in("ann", "1"), "release", str(pack_rules(hosts[0], "1").path), check=False, timeout_s=180).returncode == 11
        run(cluster, "access", "rebind", "ann.lee@example.org", "--account", "1")
        assert "another person" in approve("canary", "ann.lee", "1").stderr
        assert approve("canary", "bob", "2").returncode == 0
        run(cluster, "access", "rebind", "robert@example.org", "--account", "2")
        assert approve("early", "robert", "2").returncode == approve("quarter", "kim", "3").returncode == 0
        accounts = {record["fields"]["stage_id"]: record["fields"]["account"]
                    for record in read_trail(cluster, "rollout.gate.approved") if record["outcome"] != "denied"}
        assert accounts["canary"] == accounts["early"] != accounts["quarter"], accounts


def test_an_override_needs_a_right_and_raises_an_alert():
    with fleet_of("prod") as (cluster, hosts):
        pager, sam = Receiver(), "sam@example.com"
        set_policy(cluster, "rules", "--required", "--prove", "1h")
        run(cluster, "alerts", "targets", "add", "pager", "--url", pager.url("/"), "--topics", "policy")
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        hurry = "release", pack_rules(hosts[0], "1").path, "--prove", "1s", "--despite", "DISABLE_NEW,policy"
        run_as(cluster, CI, *hurry, code=4)
        run(cluster, "access", "assign", CI, "--role", "overrider")
        run_as(cluster, CI, *hurry)
        assert versions(hosts) == ["1"]
        assert f"{CI} overrode DISABLE_NEW,policy for rules-1" in wait_for("the alert", lambda: pager.events("/"))[0]["data"]["text"]

        run(cluster, "fleet", "pin", "web-0", "rules")
        for role in "operator", "responder", "approver":
            run(cluster, "access", "assign", sam, "--role", role)
        assert "may not override the gates" in run_as(cluster, sam, "rollout", "monitor", "acknowledge", "rules-1", code=4)
        run_as(cluster, sam, "fleet", "unpin", "web-0", "rules", code=4)
        run_as(cluster, sam, "access", "break-glass")
        run_as(cluster, sam, "fleet", "unpin", "web-0", "rules")
        assert sorted(record["fields"]["overridden"] for record in read_trail(cluster, "policy.overridden")) == [
            "DISABLE_NEW,policy", "the pin of rules by oncall@example.com (test)", "the releases of rules with a pin"]


def list_overrides(cluster: Cluster) -> list[str]:
    return sorted(record["fields"]["overridden"] for record in read_trail(cluster, "policy.overridden"))


def test_a_policy_says_what_it_covers() -> None:
    with fleet_of("production", "production") as (cluster, hosts):
        release(cluster, pack_rules(hosts[0], "1"))
        for more in ["--dry-run"], []:
            said = set_policy(cluster, "rul*", "--labels", "env=prod", "--required", *more)
            assert "covers 0 hosts and 0 artifacts" in said and "is on a host with env=production" in said and "no responder" in said, said
        run(cluster, "access", "assign", LEAD, "--role", "responder")
        assert "no host in its scope has rulez" in set_policy(cluster, "rulez", "--required", "--dry-run")
        said = set_policy(cluster, "rul*", "--labels", "env=production", "--required")
        assert "covers 2 hosts and 1 artifact." in said and "warning" not in said, said
        assert [row["coverage"]["hosts"] for row in read_policy(cluster, "list")] == [0, 2]
        assert "rul*@env=production covers 2 hosts" in cli(cli_env(cluster), "artifact", "policy", "list").stderr


def test_only_a_responder_overrides_by_break_glass() -> None:
    with fleet_of("prod") as (cluster, hosts):
        viewer, billing = "viewer@example.com", "billing@example.com"
        run(cluster, "access", "assign", viewer, "--role", "viewer")
        run(cluster, "access", "assign", billing, "--role", "operator", "--only", "rollout:billing")
        set_policy(cluster, "rules", "--required")
        hurry = "release", pack_rules(hosts[0], "1").path, "--prove", "1s", "--despite", "policy"
        assert "may not break glass" in run_as(cluster, viewer, "access", "break-glass", code=4)
        run_as(cluster, viewer, *hurry, code=4)
        for who in billing, CI:
            run(cluster, "access", "assign", who, "--role", "responder")
            run_as(cluster, who, "access", "break-glass")
        run_as(cluster, billing, *hurry, code=4)
        assert versions(hosts) == [None]
        run_as(cluster, CI, *hurry)
        assert versions(hosts) == ["1"]


def test_restarts_and_freezes_keep_to_the_policy() -> None:
    with fleet_of("prod") as (cluster, hosts):
        release(cluster, Archive(hosts[0].folder, {"name": "rules", "version": "1", "worker": {"command": ["sleep", "900"]}}))
        run_as(cluster, CI, "fleet", "restart", "rules", "--max-parallel", "5", "--healthy-for", "1h")
        run_as(cluster, CI, "fleet", "restarts", "stop", "rules")
        (plan := cluster.folder / "plan.yaml").write_text("guard: {max_parallel: 2}")
        set_policy(cluster, "rules", "--required", "-f", plan)
        assert "may not override max_parallel 2" in run_as(cluster, CI, "fleet", "restarts", "resume", "rules", code=4)
        assert "overrides" not in run_as(cluster, CI, "fleet", "restart", "rules", "--max-parallel", "2", "--dry-run")
        set_policy(cluster, "rules", "--required", "-f", plan, "--one-per", "id")
        assert "this overrides max_parallel 1" in run(cluster, "fleet", "restart", "rules", "--max-parallel", "2")

        def reset(asker: str, approver: str) -> int:
            node = cluster.nodes[0]
            first, second = ({"Authorization": f"Bearer {cluster.security.issue(node, who)}"} for who in (asker, approver))
            body = {"reason": "test", "approver": approver, "root_cause": "none"}
            assert b"approval_pending" in node.ask("POST", "/v1/kill-switches/sale/reset", body, first, approved=False).body
            return int(node.ask("POST", "/v1/kill-switches/sale/approve-reset", {}, second).status)

        other = "other-ci@example.com"
        run(cluster, "access", "assign", other, "--role", "operator", "--only", "rollout:rules")
        assert cluster.nodes[0].ask("PUT", "/v1/kill-switches/sale", {"artifacts": ["rules"], "reason": "test"}).status == 201
        for pair in (CI, LEAD), (LEAD, CI):
            run(cluster, "kill-switch", "activate", "sale")
            assert (reset(CI, other), reset(*pair)) == (403, 200)
        run_as(cluster, CI, "kill-switch", "activate", "sale")
        assert reset(CI, other) == 200
        assert list_overrides(cluster) == ["max_parallel 1", *["the freeze by oncall@example.com"] * 2]
        assert CI not in {record["actor"] for record in read_trail(cluster, "policy.overridden")}


def test_a_termination_hook_removes_a_canary() -> None:
    with fleet_of("prod", "prod", "prod", "prod") as (cluster, hosts):
        hook = "hook@example.com"
        run(cluster, "access", "assign", hook, "--role", "operator")
        release(cluster, pack_rules(hosts[0], "1"))
        run(cluster, "fleet", "pin", "web-3", "rules")
        (plan := cluster.folder / "plan.yaml").write_text("guard: {prove_seconds: 5, approve_after: [canary]}")
        set_policy(cluster, "rules", "--required", "-f", plan)
        assert "may not override the pin" in run_as(cluster, hook, "fleet", "remove", "web-3", code=4)
        run_as(cluster, CI, "release", pack_rules(hosts[0], "2").path, code=11)
        first = describe(cluster, "rules-2")["guard"]["canary"]
        run_as(cluster, hook, "fleet", "remove", first)
        wait_for("the live canary's return", lambda: cluster.wait_leader().ask("GET", f"/v1/hosts/{first}").status == 200)
        wait_for("its new proof", lambda: describe(cluster, "rules-2")["condition"] == "approval")
        assert versions(hosts).count("2") == 1
        hosts.pop(versions(hosts).index("2")).stop()
        removed_s = time.monotonic()
        run_as(cluster, hook, "fleet", "remove", first)
        wait_for("a new canary", lambda: "2" in versions(hosts))
        wait_for("its proof", lambda: describe(cluster, "rules-2")["condition"] == "approval")
        assert sorted(versions(hosts)) == ["1", "1", "2"] and describe(cluster, "rules-2")["guard"]["canary"] != first
        run(cluster, "rollout", "approve", "rules", "canary")
        wait_for("the next host", lambda: versions(hosts) == ["2", "2", "1"])
        assert time.monotonic() - removed_s >= 5, "the new canary has inherited the old one's proof"
        assert list_overrides(cluster) == [f"the trial on {first}"] * 2


if __name__ == "__main__":
    main(globals())
