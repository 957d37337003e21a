"""A copy of the past keeps no schedule until it is activated; test_alerts.py has what it tells others."""
import time

from support.harness import Cluster, Node, cli, cli_env, main, wait_for


def plan_that_starts_soon(node: Node) -> tuple[str, float]:
    """@return its path, and when it is due. A plan that is due before it is made starts at once, so another is made then."""
    for seconds in (2, 8, 32):
        due = time.time() + seconds
        plan = {"plan_id": f"in-{seconds}", "artifact": {"name": f"app-{seconds}", "version": "2"}, "publish": True,
                "stages": [{"stage_id": "all", "target": {"percent": 100}}], "start_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(due))}
        answer = node.ask("POST", "/v1/rollouts", plan)
        if answer.status == 201 and answer.json()["phase"] == "published":
            return f"/v1/rollouts/in-{seconds}", due
    raise AssertionError(answer)


def test_schedules_rest_in_a_copy() -> None:
    with Cluster(1) as cluster:
        node, beside = cluster.nodes[0], cluster.folder / "beside"
        backup = node.ask("POST", "/v1/ha/backups", {"reason": "r"}).json()["backup_id"]
        cli(cli_env(cluster), "ha", "backup", "restore", backup, "--new-cluster", str(beside))
        node.stop()
        node.data = beside
        node.configure("backup:\n  every: 1s\n")
        node.start()
        cluster.wait_leader()
        plan, due = plan_that_starts_soon(node)
        wait_for("both schedules to be overdue", lambda: time.time() > due + 2)
        assert node.ask("GET", plan).json()["phase"] == "published"
        assert not list(beside.glob("backups/*/manifest.json"))
        cli(cli_env(cluster), "backup", "activate", "--reason", "the other one is lost")
        wait_for("the plan to start", lambda: node.ask("GET", plan).json()["phase"] != "published")
        wait_for("a scheduled backup", lambda: list(beside.glob("backups/*/manifest.json")))


main(globals())
