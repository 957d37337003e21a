"""Rollbacks that name no pace, and ordinary plans that set no limit. The workers write down when they serve."""
from support.harness import Cluster, main, wait_for
from support.released import last_released
from fleet.test_hosts import act
from rollout.test_release import describe, run
from rollout.test_safeguards import fleet_founded_by, read_trail
from rollout.test_turns import open_site
from upgrade.test_upgrade import raise_level


def roll_back_to_a_broken_version(order):
    with open_site(releases="12") as site, site.keeps_serving(2):
        site.set("nostart-1")
        known = len(site.history())
        assert "rolled_back" in str(order(site.cluster))
        wait_for("a host to try 1, and to return", lambda: site.history()[known:][-1:] == ["222"], 120)
        site.wait_status("no longer starts")


def test_rollback_execute_tries_one_host():
    line = "rollback execute --target rollout_plan --resource app-2 --strategy rollback"
    roll_back_to_a_broken_version(lambda cluster: run(cluster, *line.split()))


def test_rollback_execute_is_staged_before_the_raise():
    with fleet_founded_by(last_released("autonomyd", "0.7.0"), 0, nodes=1) as (cluster, _):
        node, client = cluster.nodes[0], cluster.client()
        assert node.ask("GET", "/v1/ha/level").json()["level"] == 7
        for name in "app", "web":
            run(cluster, "rollout", "create", "--plan-id", name, "--artifact", name, "--artifact-version", "2", "--previous-version", "1",
                "--stage", "all:100%:manual", "--publish")
            assert client.change("POST", f"/v1/rollouts/{name}/nodes/h1", {"state": "activated", "version": "2"}).status == 200

        def order(name):
            asked = {"target": "rollout_plan", "resource": name}
            return {**asked, "reason": "test", "preview_token": node.ask("POST", "/v1/rollback/preview", asked).json()["preview_token"]}

        stale = order("app")
        run(cluster, "rollout", "pause", "app")
        assert client.change("POST", "/v1/rollback/execute", stale).json()["code"] == "preview_stale"
        fresh = order("app")
        first, again = (node.ask("POST", "/v1/rollback/execute", fresh, {"Idempotency-Key": "once"}).json() for _ in range(2))
        assert first == again and {"new_phase": "rolled_back", "resource": "app", "kind": "KindRolloutPlan"}.items() <= first.items(), again
        assert "rolled_back" in run(cluster, "rollback", "execute", "--target", "rollout_plan", "--resource", "web")
        assert [describe(cluster, name)["revert"]["pace"] for name in ("app", "web")] == ["staged"] * 2


def test_rollback_execute_is_repeated_across_the_upgrade():
    cluster = Cluster(1)
    node = cluster.nodes[0]
    node.program = last_released("autonomyd", "0.7.0")

    def execute(name, reason="test"):
        body = {"target": "rollout_plan", "resource": name, "reason": reason}
        return node.ask("POST", "/v1/rollback/execute", body, {"Idempotency-Key": f"job-{name}"})

    def expect_repeats():
        for name, answer in first.items():
            again = execute(name)
            assert (again.status, again.json()) == (200, answer), again.body
            assert execute(name, "another reason").json()["code"] == "request_reused"

    with cluster:
        for name in "app", "web":
            run(cluster, "rollout", "create", "--plan-id", name, "--artifact", name, "--artifact-version", "2", "--previous-version", "1",
                "--stage", "all:100%:manual", "--publish")
        first = {"app": execute("app").json()}
        node.stop()
        node.program = "autonomyd"
        node.start()
        cluster.wait_ready()
        first["web"] = execute("web").json()
        expect_repeats()
        raise_level(cluster)
        expect_repeats()
        assert [len(read_trail(cluster, event)) for event in ("rollback.executed", "rollout.recovered")] == [1, 2]


def test_rollout_recover_tries_one_host():
    roll_back_to_a_broken_version(lambda cluster: run(cluster, *"rollout recover --plan-id app-2 --strategy rollback".split()))


def test_api_tries_one_host():
    roll_back_to_a_broken_version(lambda cluster: act(cluster, "app-2/recover", strategy="rollback"))


def publish(site, stage):
    site.release("2", "--dry-run")  # for its archive
    run(site.cluster, "rollout", "create", "--plan-id", "app-2", "--artifact-file", site.archives["app", "2"].path,
        "--stage", stage, "--publish")


def test_ordinary_plan_and_its_undo_stop_one_host_at_a_time():
    with open_site() as site, site.keeps_serving(2):
        site.set("slow-1", "slow-2", text="1")
        publish(site, "all:100%:health:healthy=1s")
        wait_for("the plan's end", lambda: describe(site.cluster, "app-2")["phase"] == "completed", 120)
        assert "Pace: 1 host at a time" in site.undo()
        assert site.history()[-1] == "111"


def test_dead_host_holds_up_no_ordinary_plan():
    with open_site() as site:
        site.hosts[0].stop()
        publish(site, "all:100%:health:healthy=1s")
        wait_for("the other hosts", lambda: site.history()[-1] == "122", 150)


def test_hosts_that_wait_for_their_turn_miss_no_deadline():
    """Each start takes longer than the deadline. A host that had missed it without an offer would need a retry."""
    with open_site() as site, site.keeps_serving(2):
        site.set("slow-2", text="3")
        publish(site, "all:100%:manual:deadline=2s")
        site.wait_serving("222")


if __name__ == "__main__":
    main(globals())
