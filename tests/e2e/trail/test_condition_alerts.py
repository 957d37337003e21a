"""Rows of `attention` are alerts when they begin and end, also across a failover; a drill marks those that it causes."""
from typing import Any

from console.test_console import change, get, publish
from support.harness import Cluster, main, wait_for
from support.hosts import Fleet
from trail.test_alerts import CONSOLE, Alerts


def heard(alerts: Alerts, target: str, kind: str, subject: str) -> list[Any]:
    events = {event["id"]: event for event in alerts.receiver.events(f"/{target}")}.values()
    return [event["data"] for event in events if (event["type"], event["subject"]) == (f"autonomy.{kind}", subject)]


def await_alert(alerts: Alerts, target: str, kind: str, subject: str) -> Any:
    return wait_for(f"{kind} of {subject}", lambda: heard(alerts, target, kind, subject))[0]


def test_conditions_alert_once_across_a_failover() -> None:
    with Cluster(3) as cluster, Fleet(cluster, 3, "2.4.0") as fleet:
        alerts, plan = Alerts(cluster), "rollout/web-2.5.0"
        change(cluster, "PUT", "/v1/cluster", url=CONSOLE, reason="links")
        alerts.add("all")
        alerts.add("pager", "--topics", "problem")
        alerts.add("chat", "--topics", "progress")
        wait_for("the hosts", lambda: get(cluster, "/v1/fleet")["total"] == 3)
        publish(cluster, "2.5.0")
        assert await_alert(alerts, "chat", "progress.stage_opened", "web-2.5.0/canary")["link"] == f"{CONSOLE}#/release/web-2.5.0"
        assert "waits for approval" in await_alert(alerts, "all", "waiting.began", plan)["text"]

        wait_for("the canary", lambda: get(cluster, "/v1/releases/web-2.5.0")["summary"]["running"] == 2)
        fleet.hosts[0].away = True
        change(cluster, "POST", "/v1/rollouts/web-2.5.0/recover", strategy="rollback", reason="errors")
        began = await_alert(alerts, "pager", "problem.began", plan)
        assert (began["severity"], began["link"]) == ("critical", f"{CONSOLE}#/release/web-2.5.0") and "being rolled back" in began["text"]
        await_alert(alerts, "all", "waiting.ended", plan)

        leader = cluster.wait_leader()
        leader.kill()
        away = await_alert(alerts, "all", "waiting.began", f"node/{leader.name}")
        assert away["link"] == f"{CONSOLE}#/cluster" and "drill" not in away
        fleet.hosts[0].away = False
        await_alert(alerts, "pager", "problem.ended", plan)
        assert len(heard(alerts, "pager", "problem.began", plan)) == 1
        assert not heard(alerts, "pager", "waiting.began", plan) and not heard(alerts, "all", "progress.stage_opened", "web-2.5.0/canary")


def test_a_drill_marks_the_alerts_about_its_target() -> None:
    with Cluster(3, "drills: on\n") as cluster:
        alerts = Alerts(cluster)
        alerts.add("chat", "--topics", "waiting")
        change(cluster, "POST", "/v1/ha/drills", fault="isolate", node="n3", for_ms=300000, reason="a test")
        assert await_alert(alerts, "chat", "waiting.began", "node/n3")["drill"] == 1
        change(cluster, "POST", "/v1/ha/drills/stop", reason="enough")
        assert await_alert(alerts, "chat", "waiting.ended", "node/n3")["drill"] == 1


if __name__ == "__main__":
    main(globals())
