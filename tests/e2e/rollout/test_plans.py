"""What plans do to a fleet, typed as an operator types it: what surprises at three in the morning has its right value here."""
from typing import Any

from support.harness import SECURE, Cluster, as_nobody, cli, cli_env, main, wait_for


class Fleet:
    """A new cluster, the command line, and nodes that report by hand."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.env = cluster, cli_env(cluster, AUTONOMY_TIMEOUT="30s")

    def run(self, *words: str, check: bool = True, **more: str) -> Any:
        return cli({**self.env, **more}, *words, check=check)

    def plan(self, plan_id: str, *words: str, version: str = "9", artifact: str = "web") -> None:
        self.run("rollout", "plan", "create", "--plan-id", plan_id, "--artifact", artifact, "--artifact-version", version,
                 "--previous-version", "8", "--publish", *words)

    def tell(self, plan_id: str, node: str, state: str) -> Any:
        return self.cluster.client().change("POST", f"/v1/rollouts/{plan_id}/nodes/{node}", {"state": state})

    def get(self, plan_id: str) -> Any:
        return self.cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}").json()

    def node(self, plan_id: str, node: str) -> str:
        answer = self.cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}/nodes/{node}")
        return answer.json()["state"] if answer.status == 200 else "unknown"

    def stuck(self) -> list[str]:
        answer = self.cluster.wait_leader().ask("GET", "/v1/rollouts/stuck?threshold_seconds=1")
        return [row["plan_id"] for row in answer.json()["stuck_plans"]]


def completed_plan_is_rolled_back(fleet: Fleet) -> None:
    fleet.plan("f2", "--stage", "all:100%")
    assert fleet.get("f2")["phase"] == "completed"
    assert fleet.tell("f2", "x", "activated").status == 200
    fleet.run("rollout", "recover", "--plan-id", "f2", "--strategy", "rollback", "--reason", "bad")
    assert fleet.node("f2", "x") == "revert_offered"
    assert fleet.tell("f2", "y", "offered").status == 409


def one_success_of_four_promotes_nothing(fleet: Fleet) -> None:
    fleet.plan("f4", "--stage", "canary:nodes=a,b,c,d:success=95", "--stage", "all:100%:manual", artifact="four")
    fleet.tell("f4", "a", "activated")
    assert fleet.get("f4")["current_stage_id"] == "canary"


def halt_reaches_nobody_else(fleet: Fleet) -> None:
    fleet.plan("f5", "--stage", "canary:nodes=a,b:manual", "--stage", "all:100%:manual", artifact="five")
    fleet.run("rollout", "gate", "approve", "--plan-id", "f5", "--stage-id", "canary", "--reason", "ok")
    fleet.run("rollout", "halt", "--plan-id", "f5", "--reason", "INC")
    refused = fleet.tell("f5", "b", "offered")
    assert refused.status == 409 and refused.json()["code"] == "stage_halted", refused
    fleet.run("rollout", "plan", "pause", "--plan-id", "f5")
    plan = fleet.get("f5")
    assert (plan["phase"], plan["halted"]) == ("paused", True), plan


def dead_node_holds_no_rollback(fleet: Fleet) -> None:
    fleet.plan("f7", "--stage", "canary:nodes=dead:manual", "--stage", "all:100%:manual", artifact="seven")
    fleet.tell("f7", "dead", "activated")
    fleet.run("rollout", "gate", "approve", "--plan-id", "f7", "--stage-id", "canary", "--reason", "ok")
    fleet.tell("f7", "b", "activated")
    fleet.run("rollout", "recover", "--plan-id", "f7", "--strategy", "rollback", "--reason", "bad", "--pace", "staged", "--wave-timeout", "5s")
    assert fleet.node("f7", "b") == "activated"
    wait_for("the wave to go on without the dead node", lambda: fleet.node("f7", "b") == "revert_offered")
    wait_for("the silent node to show as a stall", lambda: "f7" in fleet.stuck())
    assert "dead" in fleet.run("rollout", "hosts", "--plan-id", "f7", "--state", "revert_offered").stdout
    silent = fleet.cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollout.node.silent").json()["items"]
    assert silent[-1]["fields"]["node_ids"] == "dead", silent
    fleet.run("rollout", "recover", "--plan-id", "f7", "--strategy", "rollback", "--reason", "faster", "--pace", "immediate")
    assert fleet.get("f7")["revert"]["pace"] == "immediate"


def cancelled_while_it_installs(fleet: Fleet) -> None:
    fleet.plan("f8", "--stage", "c:nodes=a:manual", artifact="eight")
    fleet.tell("f8", "a", "offered")
    fleet.run("rollout", "plan", "cancel", "--plan-id", "f8")
    fleet.tell("f8", "a", "activated")
    assert fleet.node("f8", "a") == "revert_offered"


def waiting_as_told_is_no_stall(fleet: Fleet) -> None:
    fleet.plan("f9", "--stage", "c:5%:soak=24h", artifact="nine")
    fleet.plan("f10", "--start-at", "2099-01-01T00:00:00Z", artifact="ten")
    fleet.plan("late", "--stage", "all:100%:manual", artifact="late")
    wait_for("a plan that waits for somebody to be stuck", lambda: "late" in fleet.stuck())
    assert not {"f9", "f10"} & set(fleet.stuck())


def older_rollback_and_undo(fleet: Fleet) -> None:
    fleet.plan("o1", "--stage", "all:100%:manual", artifact="shop")
    fleet.tell("o1", "x", "activated")
    fleet.run("rollout", "plan", "create", "--plan-id", "o2", "--artifact", "shop", "--artifact-version", "10", "--previous-version", "9", "--publish")
    fleet.tell("o2", "x", "activated")
    fleet.run("rollout", "recover", "--plan-id", "o1", "--strategy", "rollback", "--reason", "bad")
    assert fleet.node("o2", "x") == "activated" and fleet.node("o1", "x") == "activated"
    assert "o2 (active): shop goes from 10 to 9 on 1 host" in fleet.run("rollout", "undo", "shop", "--reason", "bad", "--dry-run").stdout
    fleet.run("rollout", "undo", "shop", "--reason", "bad")
    assert fleet.node("o2", "x") == "revert_offered"
    assert "has been rolled back since" in fleet.run("rollout", "undo", "shop", "--reason", "bad").stdout
    fleet.tell("o2", "x", "reverted")
    wait_for("the older plan's way back", lambda: fleet.node("o1", "x") == "revert_offered")


def dry_run_names_what_each_stage_would_hit(fleet: Fleet) -> None:
    said = fleet.run("rollout", "plan", "create", "--plan-id", "tried", "--artifact", "shop", "--artifact-version", "11", "--dry-run",
                     "--stage", "canary:nodes=x,new:success=95:min=2:deadline=10m", "--stage", "all:100%").stdout
    assert "of the hosts known today: 1 (x)" in said and "nothing was changed" in said, said
    assert fleet.get("tried")["code"] == "plan_not_found"


def what_says_nothing_is_refused(fleet: Fleet) -> None:
    refused = fleet.run("rollout", "plan", "create", "--plan-id", "f1", "--artifact", "one", "--artifact-version", "1", "--publish",
                        "--stage", "canary:label=:manual", check=False)
    assert refused.returncode == 2 and "unset" in refused.stderr, refused
    assert fleet.get("f1")["code"] == "plan_not_found"


def killed_feature_stays_off(fleet: Fleet) -> None:
    fleet.run("flags", "define", "PAY", "--type", "bool", "--default", "false", "--safe", "false")
    fleet.run("kill-switch", "activate", "DISABLE_NEW", "--reason", "INC")
    refused = fleet.run("flags", "define", "PAY", "--type", "bool", "--default", "true", "--safe", "true", check=False, AUTONOMY_OPERATOR="")
    assert refused.returncode == 1 and "kill-switch reset DISABLE_NEW" in refused.stderr, refused
    assert fleet.cluster.wait_leader().ask("GET", "/v1/flags/PAY").json()["value"] is False


def approval_needs_a_name(fleet: Fleet) -> None:
    refused = cli(as_nobody(fleet.env), "rollout", "gate", "approve", "--plan-id", "f4", "--stage-id", "canary", "--reason", "ok", check=False)
    assert refused.returncode != 0 and ("autonomy login" if SECURE else "AUTONOMY_OPERATOR") in refused.stderr, refused


def test_plans_mean_what_an_operator_thinks() -> None:
    with Cluster(1) as cluster:
        fleet = Fleet(cluster)
        for check in (completed_plan_is_rolled_back, one_success_of_four_promotes_nothing, halt_reaches_nobody_else,
                      dead_node_holds_no_rollback, cancelled_while_it_installs, waiting_as_told_is_no_stall, older_rollback_and_undo,
                      dry_run_names_what_each_stage_would_hit, what_says_nothing_is_refused, killed_feature_stays_off, approval_needs_a_name):
            print(check.__name__, flush=True)
            check(fleet)


main(globals())
