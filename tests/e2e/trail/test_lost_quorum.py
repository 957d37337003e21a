"""A node without a majority reaches the pager: after a start, and when the pager was away for a long time."""
import time

from support.harness import Cluster, main, wait_for
from trail.test_alerts import Receiver
from trail.test_pagerduty import add_pager, list_pages, wait_open


def test_start_without_a_majority_pages_and_an_ordinary_boot_does_not() -> None:
    with Cluster(3) as cluster:
        cluster.make_people_admins()
        alerts = add_pager(cluster, "quorum")
        alerts.add("chat", "--topics", "quorum")
        cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
            time.sleep(3)  # ten election timeouts
        alerts.run("alerts", "targets", "test", "pager")
        wait_open(alerts, "pager")
        assert len(list_pages(alerts)) == 1 and not alerts.receiver.events("/chat")

        for node in cluster.nodes:
            node.kill()
        cluster.nodes[0].start()
        wait_open(alerts, "pager", "cluster")
        assert "1 of 3 voters is in contact" in list_pages(alerts)[1]
        cluster.nodes[1].start()
        wait_open(alerts, "pager")
        wait_for("the end in the chat", lambda: [event["type"] for event in alerts.receiver.events("/chat")]
                 == ["autonomy.quorum.lost", "autonomy.quorum.restored"])


def test_target_that_returns_after_ten_minutes_is_told_once() -> None:
    with Cluster(3) as cluster:
        cluster.make_people_admins()
        alerts = add_pager(cluster, "quorum")
        cluster.wait_equal()
        port = alerts.receiver.stop()
        for node in cluster.nodes[1:]:
            node.kill()
        time.sleep(600)
        alerts.receiver = Receiver(port)
        wait_open(alerts, "cluster")
        time.sleep(70)  # longer than the longest pause between tries
        assert len(alerts.receiver.events("/pager")) == 1


if __name__ == "__main__":
    main(globals())
