"""What arrives: subfolders, times and names; what stays in the outbox is told; a full hub costs next to nothing; other releases."""
import json
import os
import pathlib
import shutil
import tempfile
import time

from support.edge import edgectl
from support.harness import Skip, main, wait_for
from support.live_files import size_of
from support.relay import Json, Link, Site, pair

RECORDED_NS = 1_500_000_000_123_000_000


def drop_old_recording(here: Site, name: str) -> None:
    path = here.folder / "recording"
    path.write_bytes(b"long ago")
    os.utime(path, ns=(RECORDED_NS, RECORDED_NS))
    (here.state / "outbox/evidence").mkdir(exist_ok=True)
    path.rename(here.state / "outbox/evidence" / name)


def entries(here: Site, state: str) -> list[dict[str, str]]:
    found: list[dict[str, str]] = json.loads(here.relay("deadletter", "list", "--state", state, "--output", "json"))["entries"]
    return found


def test_subfolders_are_part_of_the_name() -> None:
    deepest, longest = "d/" * 16 + "f", "l" * 200 + "/" + "f" * 54
    with pair(priority=["evidence"]) as (here, there, _):
        outbox = here.state / "outbox/evidence"
        wanted = {name: name.encode() for name in ("top", "2026/12/21/clip.jpg", "2026/12/22/clip.jpg", deepest, longest)}
        for name, content in wanted.items():
            here.drop(name, content)
        for folder in (here.folder / "whole", outbox / ".hidden", outbox / "upload.tmp"):
            for i in range(70 if folder.name == "whole" else 1):  # more folders than a batch holds open
                (folder / f"{i}").mkdir(parents=True)
                (folder / f"{i}/file").write_bytes(b"%d" % i)
        (here.folder / "whole").rename(outbox / "whole")
        assert here.put("evidence/by/socket", b"sent")[0] == 201
        wanted |= {f"whole/{i}/file": b"%d" % i for i in range(70)} | {"by/socket": b"sent"}
        here.wait_delivered(len(wanted))
        assert there.arrived() == wanted
        here.wait_outbox("evidence/.hidden/0/file", "evidence/upload.tmp/0/file")
        assert (outbox / "2026/12/21").is_dir(), "a program may write there again"
        assert here.status()["outbox_trouble"] is None
        for name in ("a/../b", "a/%2e%2e/b", "a//b", "/a", "a/", "a/.b/c", "d/" + deepest, longest + "f"):
            assert here.put(f"evidence/{name}", b"x")[0] == 400, name


def test_what_stays_for_ever_is_told_with_the_words_of_put() -> None:
    with pair() as (here, there, _):
        peers = json.loads(here.config.read_text())["relay"]["peers"]
        here.change(peers=[{**peers[0], "streams": ["cam"]}])
        here.restart_with_metrics()
        outbox = here.state / "outbox"
        for folder in ("cam", "lost+found", "empty"):
            (outbox / folder).mkdir()
        (here.folder / "elsewhere").mkdir()
        (here.folder / "elsewhere/secret").write_text("not for the hub")
        deep = "cam/" + "d/" * 17

        def expect(count: int, *words: str) -> None:
            wait_for(f"{count} files, and {words}", lambda: (now := here.status())["outbox_stuck_files"] == count
                     and all(word in (now["outbox_trouble"] or "") for word in words))

        def make(name: str) -> pathlib.Path:
            (outbox / name).parent.mkdir(parents=True, exist_ok=True)
            (outbox / name).write_text("x")
            return outbox / name

        for name in ("sound/a/b.wav", "front door/a.jpg", "cam/" + "l" * 200 + "/" + "f" * 55):
            path = make(name)
            expect(1, name[:100], here.put(name.replace(" ", "%20"), b"x")[1]["detail"])
            path.unlink()
        make("no-stream.jpg")
        expect(1, "no-stream.jpg stays in the outbox: it is in no stream")
        (outbox / "no-stream.jpg").unlink()
        (outbox / "cam/link").symlink_to(here.folder / "elsewhere")
        expect(1, "cam/link stays in the outbox: it is a symbolic link")
        os.mkfifo(outbox / "cam/pipe")
        make(deep + "f")
        here.drop("good", b"good", "cam")
        here.wait_delivered(1)
        expect(3, "3 files there will never be taken")
        assert there.arrived(stream="cam") == {"good": b"good"}
        assert "3 files there" in here.relay("status") and "3 files there" in edgectl(here, "doctor", code=1)
        assert "edged_relay_outbox_blocked 1\n" in here.metrics() and "edged_relay_outbox_stuck_files 3\n" in here.metrics()
        shutil.rmtree(outbox / "cam")
        wait_for("an end of the trouble", lambda: "edged_relay_outbox_blocked 0\n" in here.metrics())
        there.drop("from a host without peers", b"x")
        wait_for("a word of the hub", lambda: "no peer takes" in (there.status()["outbox_trouble"] or ""))


def test_file_keeps_its_time_and_later_ones_of_its_name_are_numbered_in_order() -> None:
    with pair() as (here, there, link):
        link.down()
        drop_old_recording(here, "clip.jpg")
        wait_for("the recording in the store", lambda: here.queue()["total"] == 1)
        later = {f"clip~{i}.jpg": bytes(200_000) if i % 2 else b"small" for i in range(2, 12)}  # repeats travel in many requests
        for content in later.values():
            assert here.put("evidence/clip.jpg", content)[0] == 201
        here.restart()
        link.open = True
        here.wait_delivered(11)
        assert there.arrived() == {"clip.jpg": b"long ago", **later}
        assert (there.inbox / "web-1/evidence/clip.jpg").stat().st_mtime_ns == RECORDED_NS
        assert (there.inbox / "web-1/evidence/clip~2.jpg").stat().st_mtime >= here.config.stat().st_mtime, "PUT has no time of its own"


def full_hub() -> Json:
    """It is to keep more room free than its disk has."""
    if shutil.disk_usage(tempfile.gettempdir()).free >= 2**40:
        raise Skip("NOT CHECKED: this disk has more room than limits.free_bytes can ask for")
    return {"limits": {"free_bytes": 2**40}}


def set_room(there: Site, free_bytes: int) -> None:
    settings = json.loads(there.config.read_text())
    settings["limits"]["free_bytes"] = free_bytes
    there.config.write_text(json.dumps(settings))


def expect_growing_pauses(here: Site) -> None:
    """With pauses of 0.2 s there would be 20 attempts in 4 s; with 0.5 s, 1 s, 2 s and so on there are few, however long it takes."""
    def attempts() -> int:
        return max((int(entry["attempt_count"]) for state in ("scheduled", "inflight") for entry in entries(here, state)), default=0)

    wait_for("an attempt", attempts)
    began = time.monotonic()
    time.sleep(4)
    assert attempts() <= 4 + (time.monotonic() - began) / 2


def expect_full_hub_to_cost_little(here: Site, link: Link) -> None:
    for i in range(3):
        here.drop(f"clip-{i}", os.urandom(3_000_000))
    wait_for("the reason", lambda: "disk is full" in (here.status()["peers"][0]["why"] or ""))
    assert link.passed < 20_000, link.passed


def test_full_hub_says_so_before_content_is_sent() -> None:
    with pair(hub=full_hub(), workers=1) as (here, there, link):
        expect_full_hub_to_cost_little(here, link)
        expect_growing_pauses(here)
        assert link.passed < 20_000, link.passed
        set_room(there, 1)
        there.restart()
        here.relay("resume")
        here.wait_delivered(3)


def test_pauses_grow_when_connections_end_and_nothing_gets_through() -> None:
    """Each connection is cut before the first byte of content."""
    with pair(workers=1) as (here, there, link):
        link.cut = 450
        here.restart()
        here.drop("n" * 250, bytes(100_000))
        expect_growing_pauses(here)
        assert not any(size_of(path) for path in (there.inbox / ".partial").iterdir())
        link.cut = None
        here.relay("resume")
        here.wait_delivered(1)


if __name__ == "__main__":
    main(globals())
