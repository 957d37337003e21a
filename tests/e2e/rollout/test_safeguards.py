"""Commands that would destroy the way back, leave a safe value or skip an approval, with real agents.
Each story runs at the newest level, and at the last release's."""
import contextlib
import json

from support.edge import Archive, Host
from support.harness import Cluster, cli, cli_env, in_parallel, main, wait_for
from support.released import last_released
from agent.test_edge_fleet import enrol, on_record
from flags.test_staged_flags import define, expect, install, stored
from rollout.test_release import describe, pack_rules, release, run, set_limits, versions
from rollout.test_release_guards import write_plan

CI = "ci@example.com"


@contextlib.contextmanager
def fleet_founded_by(program, count, **more):
    """The cluster keeps the level of the program that has founded it."""
    cluster = Cluster(**more)
    for node in cluster.nodes:
        node.program = program
    with cluster, contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            if node.program != "autonomyd":
                node.stop()
                node.program = "autonomyd"
                node.start()
                cluster.wait_ready()
        cluster.make_people_admins()
        urls = [node.url for node in cluster.nodes]
        hosts = [stack.enter_context(Host(urls, name=f"web-{i}", **enrol(cluster, f"web-{i}"))) for i in range(count)]
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json()["items"]) == count)
        yield cluster, hosts


def read_trail(cluster, event):
    return cluster.wait_leader().ask("GET", f"/v1/audit?event_type={event}&text=true").json()["items"]


def expect_override(cluster, event, name, program):
    found = [record for record in read_trail(cluster, event) if record["text"].endswith(f"test (despite {name})")]
    assert len(found) == 1, read_trail(cluster, event)
    assert found[0]["fields"].get("despite") == name, (program, found)


def preview(cluster, path, **body):
    return cluster.wait_leader().ask("POST", "/v1/preview", {"method": "POST", "path": path, "body": {"reason": "test", **body}}).json()


def test_way_back_is_kept(program="autonomyd"):
    with fleet_founded_by(program, 1, nodes=1) as (cluster, hosts):
        for version in "123":
            release(cluster, pack_rules(hosts[0], version))
        for words in ("rollout undo rules --version 2", "rollout undo rules --version 2 --dry-run", "rollout recover rules-2 rollback",
                      "rollback execute --target rollout_plan --resource rules-2"):
            assert "autonomy rollout undo rules --version 3" in run(cluster, *words.split(), code=1), words
        assert preview(cluster, "/v1/rollouts/rules-2/recover", strategy="rollback")["code"] == "needs_override"
        for policy, refused in ("revert", True), ("keep", False):
            assert ("needs_override" in run(cluster, "rollout", "recover", "rules-2", "rollback", "--policy", policy, "--dry-run")) == refused
        run(cluster, "rollout", "undo", "rules", "--version", "3", "--wait")
        assert versions(hosts) == ["2"]

        release(cluster, pack_rules(hosts[0], "4"))
        for more in ["--dry-run"], []:
            run(cluster, "rollout", "undo", "rules", "--version", "2", "--despite", "way_back", *more)
        expect_override(cluster, "rollout.recovered", "way_back", program)
        assert describe(cluster, "rules-2")["phase"] == "rolled_back" and versions(hosts) == ["4"]

        # An unfinished plan can be the way back, too. Version 1 then isn't any more.
        for version in "56":
            run(cluster, "rollout", "plan", "create", "--plan-id", f"p{version}", "--artifact-file", pack_rules(hosts[0], version).path,
                "--stage", "all:100%:manual", "--publish")
            wait_for("its report", lambda plan=f"p{version}": describe(cluster, plan)["stages"][0]["nodes"]["activated"] == 1)
        assert "--version 6" in run(cluster, "rollout", "plan", "cancel", "p5", code=1)
        assert "--to 1" in run(cluster, "rollout", "undo", "rules", "--version", "1", code=1)
        run(cluster, "rollout", "recover", "rules-1", "rollback")


def test_way_back_of_a_crashing_worker_is_kept(program="autonomyd"):
    with fleet_founded_by(program, 1, nodes=1) as (cluster, hosts):
        fault = cluster.folder / "fault"
        for version, script in ("1", "exec sleep 600"), ("2", f"while [ ! -e {fault} ]; do sleep 0.2; done; exit 1"):
            release(cluster, Archive(cluster.folder, {"name": "shop", "version": version, "worker": {"command": ["sh", "-c", script]}}))
        set_limits(hosts[0], crash_seconds=1)  # the agent's own trial is over
        hosts[0].wait_verified("shop")
        fault.touch()
        wait_for("the crashes", lambda: on_record(cluster)["state"] == "unwell")
        assert "--version 2" in run(cluster, "rollout", "undo", "shop", "--version", "1", code=1)
        run(cluster, "rollout", "undo", "shop", "--version", "2", "--wait")
        assert versions(hosts, "shop") == ["1"]


def test_older_version_that_hosts_run_is_rolled_back(program="autonomyd"):
    with fleet_founded_by(program, 2, nodes=1) as (cluster, hosts):
        for version in "12":
            release(cluster, pack_rules(hosts[0], version))
        release(cluster, pack_rules(hosts[0], "3"), *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        assert "1 host goes from 2 to 1" in run(cluster, "rollout", "undo", "rules", "--version", "2", "--dry-run")
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--wait")
        assert sorted(versions(hosts)) == ["1", "3"]


def test_undo_keeps_a_safe_value(program="autonomyd"):
    path = "/v1/flags/mode/undo"
    with fleet_founded_by(program, 1, nodes=3) as (cluster, hosts):
        leader = cluster.wait_leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        define(cluster)
        run(cluster, "flags", "set", "mode=bad")
        for _ in range(2):
            assert follower.ask("POST", path, {"reason": "test"}, {"Idempotency-Key": "first"}).json()["changed"]
            run(cluster, "flags", "set", "mode=off")  # the retry gets its first answer all the same

        run(cluster, "flags", "set", "mode=bad")
        seen = preview(cluster, path)
        assert seen["text"] == 'mode goes from "bad" to "off".', seen
        run(cluster, "flags", "set", "mode=off", "other=new")
        assert follower.ask("POST", path, {"reason": "test"}, {"X-Autonomy-Preview": seen["token"]}).status == 409
        assert preview(cluster, path)["code"] == "needs_override"
        for key in "mode", "other":
            said = run(cluster, "flags", "undo", key, code=1)
            assert 'oncall@example.com set mode to its safe value, "off"' in said and 'back to "bad"' in said, said
        expect(hosts, "off")

        steps = (lambda: leader.ask("PUT", "/v1/flags/mode", {"value": "off", "reason": "test"}),
                 lambda: follower.ask("POST", path, {"reason": "test"}),
                 lambda: leader.ask("POST", path, {"reason": "test"}))
        for _ in range(30):
            assert leader.ask("PUT", "/v1/flags/mode", {"value": "bad", "reason": "test"}).status == 200
            in_parallel(len(steps), lambda i: steps[i]())
            assert stored(cluster)["value"] == "off", "responders have cancelled each other out"

        for value in "new", "off":
            run(cluster, "flags", "set", f"mode={value}")
        assert preview(cluster, path, despite_safe_value=True)["allowed"]
        assert 'mode goes from "off" to "new".' in run(cluster, "flags", "undo", "mode", "--despite", "safe_value")
        assert "Nothing was changed" in run(cluster, "flags", "undo", "mode")
        expect(hosts, "new")
        expect_override(cluster, "flags.set", "safe_value", program)


def test_only_an_approver_skips_an_approval(program="autonomyd"):
    with fleet_founded_by(program, 2, nodes=1, secure=True) as (cluster, hosts):
        run(cluster, "access", "assign", CI, "--role", "operator", "--only", "rollout:rules")
        job = cli_env(cluster, AUTONOMY_OPERATOR=CI, AUTONOMY_TOKEN=cluster.security.issue(cluster.nodes[0], CI), AUTONOMY_TIMEOUT="30s")

        def expect_refusals():
            for words in ("rollout recover rules-2 skip_failed",
                          "rollback execute --target rollout_stage --resource rules-2/canary --strategy skip_failed"):
                done = cli(job, *words.split(), "--reason", "hurry", check=False)
                assert done.returncode == 4 and "would skip its approval" in done.stderr, done
            assert describe(cluster, "rules-2")["current_stage_id"] == "canary" and sorted(versions(hosts)) == ["1", "2"]

        release(cluster, pack_rules(hosts[0], "1"))
        release(cluster, pack_rules(hosts[0], "2"), *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        expect_refusals()
        wait_for("the denial on record", lambda: "rollout:approve" in json.dumps(read_trail(cluster, "auth.access.denied")))
        cli(job, "rollout", "halt", "rules-2", "--reason", "hurry")
        run(cluster, "access", "assign", CI, "--role", "approver", "--only", "rollout:other")
        expect_refusals()
        run(cluster, "rollout", "recover", "rules-2", "skip_failed")
        wait_for("the next stage", lambda: versions(hosts) == ["2", "2"])
        if program == "autonomyd":
            expect_override(cluster, "rollout.recovered", "approval", program)

        run(cluster, "rollout", "plan", "create", "--plan-id", "p3", "--artifact", "rules", "--artifact-version", "3",
            "--stage", "first:nodes=absent:soak=1h", "--stage", "second:nodes=away:manual", "--publish")
        codes = [cli(job, "rollout", "recover", "p3", strategy, "--reason", "hurry", check=False).returncode
                 for strategy in ("skip_failed", "skip_failed", "rollback")]
        assert codes == [0, 4, 0], "a job may still skip other gates, and roll back"


def test_overrides_are_recorded(program="autonomyd"):
    with fleet_founded_by(program, 1, nodes=1) as (cluster, hosts):
        define(cluster)
        install(cluster)
        release(cluster, pack_rules(hosts[0], "1"))
        run(cluster, "flags", "release", "mode=new", "--prove", "1s", "--despite", "withdrawn")
        expect_override(cluster, "rollout.flag.staged", "withdrawn", program)
        cli(cli_env(cluster), "kill-switch", "define", "year-end", "--artifacts", "rules")
        run(cluster, "kill-switch", "activate", "year-end")
        release(cluster, pack_rules(hosts[0], "2"), "--despite", "year-end,newer")
        expect_override(cluster, "rollout.plan.created", "year-end,newer", program)
        run(cluster, "rollout", "recover", "rules-2", "rollback", "--despite", "no_rollback")
        expect_override(cluster, "rollout.recovered", "no_rollback", program)


def test_nodes_do_the_same_before_the_raise():
    for story in (test_way_back_is_kept, test_older_version_that_hosts_run_is_rolled_back, test_undo_keeps_a_safe_value,
                  test_only_an_approver_skips_an_approval, test_way_back_of_a_crashing_worker_is_kept, test_overrides_are_recorded):
        story(last_released())


if __name__ == "__main__":
    main(globals())
