"""Everybody sees what waits: on the host, in metrics, from the control plane, in alerts; and deals with many dead letters at once."""
import json
import re
import socket
import threading
import time
import urllib.request

from support.edge import edgectl, steady
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from support.relay import Endpoint, Json, Site, hub_settings, pair
from agent.test_edge_fleet import enrol
from agent.relay.test_relay_fleet import fleet


def peers_of(site: Site) -> dict[str, Json]:
    return {peer["peer_id"]: peer for peer in site.status()["peers"]}


def test_one_dead_peer_is_seen_beside_one_that_takes_all() -> None:
    good, denied, port = Endpoint(), Endpoint(lambda _: 401), free_port()
    dead = {"name": "dead", "type": "http", "url": f"http://127.0.0.1:{free_port()}"}
    site = Site("web-1", peers=[dead, denied.peer("denied"), good.peer("good")], alert_seconds=1, priority=["alarms"])
    site.config.write_text(json.dumps({**json.loads(site.config.read_text()), "metrics": f"127.0.0.1:{port}"}))
    try:
        with site:
            site.drop("old", bytes(1000), "logs")
            oldest = wait_for("the first file", lambda: peers_of(site)["dead"]["oldest_at"])
            site.drop("urgent", bytes(536), "alarms")
            wait_for("the good peer's files", lambda: site.queue()["acked"] == 2)
            for _ in range(2):  # the second time as it is counted after a start
                peers = wait_for("the trouble", lambda: (now := peers_of(site))["dead"]["stalled"] and now["denied"]["denied"] and now)
                assert [peers["dead"][name] for name in ("files", "bytes", "oldest_at", "seconds_left")] == [2, 1536, oldest, None], peers
                assert [peers["good"][name] for name in ("files", "bytes", "oldest_at", "stalled", "why")] == [0, 0, None, False, None], peers
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
                    metrics = answer.read().decode()
                for line in ('stalled{peer="dead"} 1', 'stalled{peer="good"} 0', 'denied{peer="denied"} 1', 'waiting_bytes{peer="dead"} 1536'):
                    assert f"edged_relay_peer_{line}\n" in metrics, (line, metrics)
                assert "2 files wait, 1.5 KiB, the oldest for " in site.relay("status")
                assert "dead has taken nothing for" in edgectl(site, "doctor", code=1)
                site.restart()
    finally:
        good.close()
        denied.close()


def test_hours_and_quota_say_when_it_goes_on() -> None:
    begin, end = (time.strftime("%H:%M", time.localtime(time.time() + hours * 3600)) for hours in (-2, 2))
    with pair(bandwidth=[{"from": begin, "to": end, "rate": "paused"}], alert_seconds=1) as (here, there, link):
        here.drop("report", bytes(300_000))
        wait_for("the reason", lambda: peers_of(here)["hub"]["why"] == f"`bandwidth` pauses it; it resumes at {end}")
        assert steady(lambda: link.passed < 10_000, 1.5)
        wait_for("a pause that isn't the peer's fault", lambda: not peers_of(here)["hub"]["stalled"])  # by now it would stay stalled
        here.change(bytes_per_second=2, bandwidth=[{"from": begin, "to": end, "rate": "unlimited"}], daily_quota_bytes="200kB")
        here.restart()
        wait_for("the quota", lambda: (peers_of(here)["hub"]["why"] or "").startswith("the quota is used up; it resumes at "))
        here.restart()
        assert steady(lambda: link.passed < 230_000, 1) and here.queue()["acked"] == 0
        here.relay("config", "set-bandwidth", "--bytes-per-second", "0", "--daily-quota-bytes", "1MB")
        here.wait_delivered(1)
        assert there.arrived() == {"report": bytes(300_000)}


def test_quota_holds_on_a_link_that_hangs() -> None:
    with pair(daily_quota_bytes="1MB", ack_timeout_seconds=1) as (here, _, link):
        hung = threading.Event()

        def hang_once(direction: int, _: int) -> None:
            if direction == 0 and link.passed > 600_000 and not hung.is_set():
                hung.set()
                time.sleep(20)
        link.pause = hang_once  # type: ignore[assignment]
        link.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        here.drop("large", bytes(1_500_000))
        wait_for("the link to hang", hung.is_set)  # the quota is charged before the bytes leave, so it may read as used up earlier
        wait_for("the end of the quota",
                 lambda: (peers_of(here)["hub"]["why"] or "").startswith("the quota is used up") and here.queue()["inflight"] == 0)
        assert link.passed < 1_050_000 and here.queue()["acked"] == 0, link.passed


def test_dead_letters_by_peer_by_stream_and_all() -> None:
    status = [422]
    one, other = Endpoint(lambda _: status[0]), Endpoint(lambda _: status[0])
    try:
        with Site("web-1", peers=[one.peer("one"), other.peer("other")]) as site:
            for stream in ("logs", "bills", "video"):
                for i in range(3):
                    site.drop(f"f{i}", b"12345", stream)
            wait_for("the dead letters", lambda: site.queue()["deadletter"] == 18)
            listed = site.relay("deadletter", "list", "--peer-id", "other", "--stream", "bills", "--limit", "2")
            assert len(re.findall(r"bills/f\d: it answers 422", listed)) == 2 and "(showing 2 of 3)" in listed and " one " not in listed, listed
            for wrong in (["--peer-id", "one"], ["--all", "--stream", ""], ["--all", "--segment-id", ""]):  # a script's empty variable
                site.relay("deadletter", "purge", *wrong, "--force", code=2)
            site.relay("deadletter", "force", "--all", code=1)
            assert site.relay("deadletter", "purge", "--all").startswith("would purge 18 dead letters, 90 B; nothing was changed")
            assert site.relay("deadletter", "purge", "--all", "--stream", "video", "--force") == "purged 6 dead letters, 30 B\n"
            assert site.relay("deadletter", "purge", "--all", "--stream", "logs", "--peer-id", "one", "--force").startswith("purged 3 ")
            assert len(site.copies()) == 6
            status[0] = 201
            assert site.relay("deadletter", "retry", "--all", "--peer-id", "other").startswith("retried 6 ")
            wait_for("these six", lambda: len(other.got) == 6 and site.queue()["acked"] == 6)
            site.change(peers=[other.peer("other")])
            site.restart()
            assert "retried 0 dead letters, 0 B; 3 stay" in site.relay("deadletter", "retry", "--all")
            site.relay("deadletter", "purge", "--all", "--force")
            site.restart()
            assert not one.got and not site.copies() and site.queue()["total"] == 6
    finally:
        one.close()
        other.close()


def test_many_dead_letters_from_afar_and_none_that_came_later_is_purged() -> None:
    with fleet() as (cluster, site, endpoint, refuses):
        env = cli_env(cluster)

        def execute(resource: str, strategy: str) -> None:
            cli(env, "rollback", "execute", "--target", "relay_deadletter", "--resource", resource, "--strategy", strategy,
                "--reason", "test", "--yes")

        def details() -> list[str]:
            items = cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollback.executed").json()["items"]
            return sorted(item["fields"]["detail"] for item in items)
        for stream in ("logs", "bills"):
            site.drop("report", b"12345", stream)
        wait_for("the dead letters", lambda: site.queue()["deadletter"] == 2)
        wait_for("them on record", lambda: cli(env, "relay", "status", "--host", "web-1").stdout.count("it answers 422") == 2)
        refuses[0] = 201
        execute("web-1/stream=bills/archive", "retry")
        wait_for("the bill", lambda: [path for path, _, _ in endpoint.got] == ["/in/bills/report"]
                 and details() == ["retried 1 dead letter, 5 B"])
        refuses[0], settings = 422, site.config.read_text()
        site.config.write_text(json.dumps({**json.loads(settings), "urls": []}))
        site.restart()
        execute("web-1/all", "purge")
        site.drop("later", b"12345", "logs")
        wait_for("one more", lambda: site.queue()["deadletter"] == 2)
        site.config.write_text(settings)
        site.restart()
        wait_for("the purge", lambda: "purged 1 dead letter, 5 B" in details())
        assert "logs/later" in site.relay("deadletter", "list")


def test_control_plane_shows_the_worst_first_and_has_each_trouble_on_record() -> None:
    with fleet() as (cluster, site, _, refuses):
        env = cli_env(cluster)
        hub = Site("hub", limits={"free_bytes": 1 << 40}, **hub_settings(free_port()))
        away = Site("web-2", peers=[{"name": "hub", "url": f"http://127.0.0.1:{free_port()}"}], alert_seconds=1)
        for one in (hub, away):
            one.config.write_text(json.dumps({**json.loads(one.config.read_text()), "urls": [cluster.nodes[0].url], **enrol(cluster, one.name)}))
        with hub, away:
            refuses[0] = 401
            for one in (site, away):
                one.drop("report", bytes(2048))

            def states() -> list[tuple[str, str]]:
                return [(row["host_id"], row["worst"]) for row in json.loads(cli(env, "relay", "status", "--output", "json").stdout)]
            wait_for("the troubles", lambda: peers_of(site)["archive"]["denied"] and peers_of(away)["hub"]["stalled"])
            wait_for("all three", lambda: states() == [("web-1", "denied"), ("web-2", "stalled"), ("hub", "inbox low")])
            lines = cli(env, "relay", "status").stdout.splitlines()
            assert "archive" in lines[1] and "1, 2 KiB" in lines[1] and lines[1].endswith("it answers 401"), lines
            assert "move files out of" in edgectl(hub, "doctor", code=1)
            refuses[0] = 201
            site.relay("resume")
            wait_for("one less", lambda: states() == [("web-2", "stalled"), ("hub", "inbox low")])
            items = cluster.wait_leader().ask("GET", "/v1/audit?event_type=relay.trouble.detected").json()["items"]
            assert sorted("; ".join(item["fields"]["troubles"] for item in items).split("; ")) == [
                "hub: its inbox is nearly full", "web-1: archive doesn't let it in", "web-2: hub takes nothing"], items


if __name__ == "__main__":
    main(globals())
