"""One outage is one alert, and one more at its end. In each incident of outages.py, the alert's commands show the cause and cure it."""
import json
import re

from services import outages
from support.harness import main, wait_for
from external.promtool import promtool
from attention.test_service_status import cure, diagnose
from rollout.test_release import run
from trail.test_alerts import CONSOLE, Alerts

BEGAN, ENDED = "outage.began", "outage.ended"


class Chat:
    def __init__(self, shop):
        self.shop, self.alerts = shop, Alerts(shop.cluster)
        run(shop.cluster, "cluster", "set", "--name", "shop-eu", "--url", CONSOLE)
        self.alerts.add("chat", "--form", "text", "--topics", "outage,problem,waiting,rollback,escalation,kill-switch,quorum,host")
        self.alerts.add("all")
        self.alerts.add("named", "--topics", "problem,host")

    def kinds(self, target="all"):
        events = {event["id"]: event for event in self.alerts.receiver.events(f"/{target}")}
        return [event["type"].removeprefix("autonomy.") for event in events.values()]

    def texts(self):
        return [event["text"] for event in self.alerts.receiver.events("/chat")]

    def wait_text(self, part):
        return wait_for(f"an alert with '{part}'", lambda: [text for text in self.texts() if part in text], 240)[0]

    def read_page(self, *causes, early=None):
        """Returns the command that it offers after `status`, if any. `early` is the cause in a page that precedes the hosts' own signs."""
        text = self.wait_text("[critical]")
        print(text)
        assert all(cause in text for cause in causes) or (early and early in text), text
        assert text.endswith(f"\n{CONSOLE}#/artifact/shop"), text
        look, *remedy = [command.split() for command in re.findall(r"`autonomy (.*?)`", text)]
        assert look == ["status", "shop"]
        diagnose(self.shop, *causes)
        return remedy[0] if remedy else None

    def wait_end(self, release_resumes=False):
        """Returns all kinds that came."""
        count, text = len(self.shop.hosts), self.wait_text("The outage is over")
        if release_resumes:
            assert re.search(f"serves on ({count} of {count} hosts|{count - 1} of {count} hosts; 1 is switching)\n", text), self.texts()
            wait_for("good answers from all workers", self.shop.serves)
        else:
            assert f"shop serves on {count} of {count} hosts\n" in text and self.shop.serves(), self.texts()
        wait_for("the end as an event", lambda: ENDED in self.kinds())
        assert not any("output" in event["data"] for event in self.alerts.receiver.events("/all")), "it names no topic"
        print(*self.texts()[1:], f"({len(self.texts())} alerts; {len(self.kinds('named'))} with --topics problem,host)", sep="\n")
        return self.kinds()


def wait_metrics(node, *samples):
    def read():
        page = node.ask("GET", "/metrics").body.decode()
        return all(f"\nautonomy_{sample}" in page for sample in samples) and page

    page = wait_for(f"the metrics {samples}", read)
    assert not promtool("check", "metrics", stdin=page).strip()
    return page


def test_errors_after_completion():
    with outages.shop() as shop:
        chat = Chat(shop)
        outages.errors_after_completion(shop)
        remedy = chat.read_page("version 2 fails", "after release shop-2 changed shop")
        signal = '{artifact="shop",version="2",signal="error_rate_bps"}'
        wait_metrics(shop.node, f"service_signal_exceeded{signal} 1", f"service_signal_limit{signal} 100\n",
                     f"service_signal_baseline{signal} 0", 'condition{condition="release_regressed",subject="rollout/shop-2"} 1')
        cure(shop, remedy)
        assert chat.wait_end() == [BEGAN, ENDED]
        assert "automatic_rollback_time_seconds{" not in wait_metrics(shop.node, 'service_serving_hosts{artifact="shop",version="1"} 3')


def test_failing_canary_needs_no_one():
    with outages.shop() as shop:
        chat = Chat(shop)
        outages.failing_canary(shop)
        remedy = chat.read_page("version 2 fails", "after release shop-2 changed shop", early="requests with errors. It runs on 1 host.")
        assert remedy[:3] == ["rollout", "undo", "shop"]
        assert chat.wait_end() == [BEGAN, "rollout.rolled_back", ENDED]
        wait_metrics(shop.node, 'automatic_rollback_time_seconds{plan="shop-2"} ')


def test_flag_that_crashes_eight_hosts_and_a_failover():
    with outages.shop(nodes=3, host_count=8) as shop:
        chat = Chat(shop)
        outages.flag_crashes_workers(shop)
        remedy = chat.read_page("of 8 hosts", "set NEW_CART", outages.CRASH_LINE)
        assert chat.texts()[0].count(outages.CRASH_LINE) == 1
        leader, down = shop.cluster.wait_leader(), 'service_hosts{artifact="shop",state="down"} 8'
        wait_metrics(leader, down)
        run(shop.cluster, "ha", "failover", "trigger")
        wait_metrics(wait_for("another leader", lambda: (now := shop.cluster.wait_leader()) is not leader and now), down)
        assert "service_hosts{" not in wait_metrics(leader, "leader 0")
        cure(shop, remedy)
        assert chat.wait_end() == [BEGAN, ENDED]
        assert set(chat.kinds("named")) == {"problem.began", "problem.ended", "host.worker_ending"}


def test_database_outage():
    with outages.shop(secure=True) as shop:
        chat = Chat(shop)
        outages.database_outage(shop)
        remedy = chat.read_page("serves on 0 of 3 hosts", "hosts without it fail too", outages.DATABASE_LINE)
        assert remedy in (None, ["rollout", "status", "shop-2"])
        trail = json.dumps(shop.node.ask("GET", "/v1/audit?limit=1000").json())
        assert BEGAN in trail and outages.DATABASE_LINE not in trail
        shop.wait_until("the canary to be held", lambda now: now["release"]["condition"] == "suspect")
        shop.set_fault("database", False)
        assert chat.wait_end(release_resumes=True) == [BEGAN, ENDED]


def test_bad_flag_without_a_quorum():
    with outages.shop(nodes=3) as shop:
        chat = Chat(shop)
        outages.bad_flag_without_quorum(shop)
        print(chat.wait_text("`autonomy status ARTIFACT`"))
        cure(shop, diagnose(shop, "set NEW_CART", outages.CRASH_LINE))


if __name__ == "__main__":
    main(globals())
