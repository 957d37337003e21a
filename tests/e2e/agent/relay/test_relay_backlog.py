"""What piles up in an outage, with `keep`, `order` and `when_full` as the settings have them."""
import json
import os

from support.harness import main, wait_for
from support.relay import Endpoint, Site, pair, with_endpoint
from agent.relay.test_relay_links import fill, small_disks


def test_endpoint_gets_the_newest_first_and_only_the_last_of_a_name() -> None:
    endpoint = Endpoint()
    try:
        with Site("web-1", workers=1, peers=[{**endpoint.peer(), "keep": "newest", "order": "newest first"}]) as here:
            here.relay("suspend")
            for version in range(1, 21):
                assert here.put("state/latest.json", b"version %d" % version)[0] == 201
            folder = here.folder / "clips"
            folder.mkdir()
            for age, name in enumerate("cadbe"):  # found at one look, they go by their own times
                (folder / name).write_text(name)
                os.utime(folder / name, (1000 - age, 1000 - age))
            here.stop()
            folder.rename(here.state / "outbox/clips")
            here.change(settle="0s")
            here.restart()
            wait_for("the clips", lambda: here.queue()["scheduled"] == 6)
            assert len(here.copies()) == 6
            here.relay("resume")
            here.wait_delivered(6)
            assert [content for _, _, content in endpoint.got] == [b"c", b"a", b"d", b"b", b"e", b"version 20"]
            assert here.status()["dropped"] == {"segments": 0, "bytes": 0, "superseded": 19}
    finally:
        endpoint.close()


def test_full_store_drops_the_oldest_and_tells() -> None:
    with pair(store_bytes=3000, when_full="drop_oldest", priority=["evidence"]) as (here, there, _):
        here.relay("suspend")
        for name in ("evidence/proof", "clips/1", "clips/2", "clips/3"):
            assert here.put(name, bytes(1000))[0] == 201
        here.drop("4", bytes(1000), "clips")
        wait_for("room for a dropped file", lambda: here.status()["dropped"]["segments"] == 2 and here.queue()["scheduled"] == 3)
        assert here.put("clips/large", bytes(2001))[0] == 507, "only the proof would make room for it"
        assert here.log().count("its oldest files are dropped") == 1
        here.restart_with_metrics()
        assert "edged_relay_dropped_total 2\n" in here.metrics()
        assert "Dropped When Full: 2" in here.relay("status")
        dropped = json.loads(here.relay("deadletter", "list", "--state", "dropped", "--output", "json"))["entries"]
        assert sorted(entry["name"] for entry in dropped) == ["1", "2"]
        assert "the store was full" in here.relay("deadletter", "inspect", dropped[0]["segment_id"], "hub")
        here.relay("resume")
        here.wait_delivered(3)
        assert sorted(there.arrived(stream="clips")) == ["3", "4"] and sorted(there.arrived()) == ["proof"]


def test_outbox_that_holds_more_than_the_store_keeps_its_newest() -> None:
    with pair(store_bytes=10_000, when_full="drop_oldest") as (here, there, _):
        here.relay("suspend")
        here.stop()
        names = [f"camera-{i % 3}/{99 - i}" for i in range(40)]
        for age, name in enumerate(names):
            here.drop(name, bytes(1000))
            os.utime(here.state / "outbox/evidence" / name, (1000 - age, 1000 - age))
        here.restart()
        wait_for("all of them", lambda: here.status()["dropped"]["segments"] == 30)
        here.relay("resume")
        here.wait_delivered(10)
        assert sorted(there.arrived()) == sorted(names[:10])


def wait_for_reason(here: Site, words: str) -> None:
    wait_for("the reason", lambda: words in (here.status()["peers"][0]["why"] or ""))


def test_small_file_passes_one_that_the_quota_has_no_room_for() -> None:
    with with_endpoint(daily_quota_bytes=100_000, workers=1) as (here, endpoint):
        for name, size in (("first", 50_000), ("large", 60_000), ("large", 1), ("small", 1)):
            assert here.put(f"evidence/{name}", bytes(size))[0] == 201
        wait_for("the small one", lambda: here.queue()["acked"] == 2)
        wait_for_reason(here, "the quota has no room for the next file")
        here.relay("config", "set-bandwidth", "--bytes-per-second", "0", "--daily-quota-bytes", "1MB")
        here.wait_delivered(4)
        got = [(path[-5:], len(content)) for path, _, content in endpoint.got]
        assert got == [("first", 50_000), ("small", 1), ("large", 60_000), ("large", 1)]


def test_small_file_passes_one_that_the_hub_has_no_room_for() -> None:
    with pair(workers=1) as (here, there, link), small_disks(there):
        filler = fill(there)
        os.truncate(filler, filler.stat().st_size - 2_000_000)
        assert here.put("evidence/large", bytes(8_000_000))[0] == 201
        assert here.put("evidence/small", b"small")[0] == 201
        wait_for("the small one", lambda: "small" in there.arrived())
        wait_for_reason(here, "larger files wait")
        assert link.passed < 100_000
        filler.unlink()
        here.wait_delivered(2)


if __name__ == "__main__":
    main(globals())
