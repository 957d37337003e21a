"""The form `pagerduty`, against a receiver on loopback with the rules of Events API v2.

The rules are from docs/events-API-v2 in github.com/PagerDuty/developer-docs. No test calls the real service."""
import datetime
import json
from typing import Any

from services import outages
from support.harness import LEAD, Cluster, main, wait_for
from trail.test_alerts import CONSOLE, Alerts

KEY = "0123456789abcdefROUTINGKEY456789"


def add_pager(cluster: Cluster, topics: str) -> Alerts:
    alerts = Alerts(cluster)
    (cluster.folder / "key").write_text(KEY + "\r\n")
    alerts.receiver.answers["/pager"] = 202, {}
    alerts.run("cluster", "set", "--url", CONSOLE, "--reason", "a test")
    alerts.add("pager", "--form", "pagerduty", "--secret-file", str(cluster.folder / "key"), "--topics", topics)
    return alerts


def check_rules(event: dict[str, Any]) -> None:
    payload = event["payload"]
    assert event["routing_key"] == KEY and event["event_action"] in ("trigger", "resolve") and 0 < len(event["dedup_key"]) <= 255, event
    assert 0 < len(payload["summary"]) <= 1024 and payload["source"] and payload["severity"] in ("critical", "error", "warning", "info"), event
    assert isinstance(payload["custom_details"], dict) and event["links"][0]["href"].startswith(CONSOLE), event
    datetime.datetime.fromisoformat(payload["timestamp"])


def wait_open(alerts: Alerts, *components: str) -> None:
    def list_open() -> list[str]:
        latest = {}
        for headers, body in list(alerts.receiver.heard.get("/pager", [])):
            assert headers["Content-Type"] == "application/json" and "X-Autonomy-Signature" not in headers, headers
            check_rules(event := json.loads(body))
            latest[event["dedup_key"]] = event
        return sorted(event["payload"]["component"] for event in latest.values() if event["event_action"] == "trigger")
    wait_for(f"the open alerts {components}", lambda: list_open() == sorted(components), 240)


def list_pages(alerts: Alerts) -> list[str]:
    """The triggers that notify a person. One whose key is open is only logged."""
    pages, keys = [], set()
    for event in alerts.receiver.events("/pager"):
        if event["event_action"] == "resolve":
            keys.discard(event["dedup_key"])
        elif event["dedup_key"] not in keys:
            keys.add(event["dedup_key"])
            pages.append(event["payload"]["summary"])
    return pages


def test_each_end_resolves_its_own_alert_and_the_key_stays_secret() -> None:
    with Cluster(3) as cluster:
        cluster.make_people_admins()
        alerts = add_pager(cluster, "kill-switch,quorum")
        refused = alerts.run("alerts", "targets", "add", "keyless", "--url", alerts.receiver.url("/"), "--form", "pagerduty",
                             "--reason", "a test", check=False)
        assert refused.returncode != 0 and "routing key" in refused.stderr, refused
        alerts.run("kill-switch", "activate", "DISABLE_NEW", "--reason", "x" * 1000)
        wait_open(alerts, "DISABLE_NEW")
        leader = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not leader]
        for node in others:
            node.kill()
        wait_open(alerts, "DISABLE_NEW", "cluster")
        for node in others:
            node.start()
        wait_open(alerts, "DISABLE_NEW")
        alerts.run("kill-switch", "reset", "DISABLE_NEW", "--reason", "over", "--approver", LEAD, "--root-cause", "a test")
        wait_open(alerts)
        alerts.run("alerts", "targets", "test", "pager")
        wait_open(alerts, "pager")
        assert not alerts.target("pager")["signed"]
        assert KEY not in str([alerts.outputs, alerts.target("pager"), alerts.records("alert.target.defined"),
                               [node.log() for node in cluster.nodes]])


def test_lost_quorum_that_stays_open_does_not_swallow_the_next() -> None:
    with Cluster(3) as cluster:
        cluster.make_people_admins()
        alerts = add_pager(cluster, "quorum")
        first = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not first]
        for node in others:
            node.kill()
        wait_open(alerts, "cluster")
        first.kill()
        for node in others:
            node.start()
        second = cluster.wait_leader()
        alerts.run("cluster", "set", "--url", CONSOLE, "--reason", "both have a quorum")
        third = next(node for node in others if node is not second)
        third.kill()
        wait_open(alerts, "cluster", "cluster")
        third.start()
        wait_open(alerts, "cluster")
        first.start()
        wait_open(alerts)


def test_each_node_resolves_its_own_lost_quorum() -> None:
    with Cluster(5) as cluster:
        cluster.make_people_admins()
        alerts = add_pager(cluster, "quorum")
        wait_for("the target", lambda: all("pager" in str(node.ask("GET", "/v1/alerts/targets?consistency=stale").json())
                                           for node in cluster.nodes))
        for node in cluster.nodes[2:]:
            node.kill()
        wait_for("both survivors' alerts", lambda: len(alerts.receiver.events("/pager")) >= 2)
        cluster.nodes[2].start()
        wait_open(alerts)


def test_outage_pages_again_when_it_gets_worse_and_hides_the_workers_output() -> None:
    with outages.shop() as shop:
        alerts = add_pager(shop.cluster, "outage,problem,quorum")
        faults = [host.artifact("shop") / "data/database" for host in shop.hosts]
        faults[0].touch()
        wait_open(alerts, "shop")
        for fault in faults[1:]:
            fault.touch()
        wait_for("a page about all hosts", lambda: any("It got worse" in page and "0 of 3" in page for page in list_pages(alerts)), 240)
        for fault in faults:
            fault.unlink()
        wait_open(alerts)
        assert outages.DATABASE_LINE not in str(alerts.receiver.events("/pager"))


if __name__ == "__main__":
    main(globals())
