"""Links that break, are narrow, slow or late, and disks that are full: every segment arrives once, whole, and the ledger says so.

RELAY_MB is the size of the large segment (2048 is what must hold), RELAY_FILES the number of small ones beside rsync (200000).
"""
import contextlib
import hashlib
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator

from support.edge import steady
from support.harness import Skip, main, wait_for
from support.live_files import size_of
from support.network import free_port
from support.relay import Link, Site, pair

LARGE_MB = int(os.environ.get("RELAY_MB", "48"))
FILES = int(os.environ.get("RELAY_FILES", "1500"))


def drop_some(here: Site, count: int, size: int = 2000) -> dict[str, bytes]:
    contents = {f"f-{size}-{i}": os.urandom(size) for i in range(count)}
    for name, content in contents.items():
        here.drop(name, content)
    return contents


def test_link_that_is_cut_after_some_bytes() -> None:
    with pair() as (here, there, link):
        link.cut = 30_000
        contents = drop_some(here, 100) | drop_some(here, 1, 400_000)
        here.wait_delivered(len(contents), 120)
        assert there.arrived() == contents


def test_narrow_link_with_late_answers() -> None:
    with pair() as (here, there, link):
        link.rate, link.late = 200_000, 0.5
        contents = drop_some(here, 200)
        here.wait_delivered(200, 120)
        assert there.arrived() == contents


def test_answer_that_comes_too_late_brings_nothing_twice() -> None:
    with pair(ack_timeout_seconds=1) as (here, there, link):
        link.late = 1.5
        contents = drop_some(here, 5)
        here.wait_delivered(5, 120)
        assert there.arrived() == contents


def test_large_segment_over_a_link_that_breaks_never_begins_anew() -> None:
    size = LARGE_MB * 1_000_000
    with pair() as (here, there, link):
        path = here.state / "outbox/video"
        path.mkdir(parents=True)
        digest = hashlib.sha256()
        with open(path / ".fresh", "wb") as file:
            for _ in range(LARGE_MB):
                digest.update(block := os.urandom(1_000_000))
                file.write(block)
        link.rate = size / 16
        (path / ".fresh").rename(path / "recording")
        breaks = 0
        while here.queue()["acked"] == 0:
            time.sleep(2)
            link.break_all()
            breaks += 1
            assert breaks < 1000
        arrived = there.inbox / "web-1/video/recording"
        with open(arrived, "rb") as file:
            assert hashlib.file_digest(file, "sha256").digest() == digest.digest() if hasattr(hashlib, "file_digest") \
                else hashlib.sha256(file.read()).digest() == digest.digest()
        assert breaks > 3 and link.passed < size * 1.3, f"{link.passed} bytes for {size} after {breaks} breaks"


def test_suspended_while_in_flight_restarted_and_resumed() -> None:
    for arguments in (("suspend",), ("suspend", "--drain"), ("config", "set-bandwidth", "--bytes-per-second", "1")):
        with pair() as (here, there, link):
            link.rate = 300_000
            contents = drop_some(here, 40, 50_000)
            wait_for("some to be under way", lambda: here.queue()["inflight"] > 0 and link.passed > 100_000)
            here.relay(*arguments)
            wait_for("nothing under way", lambda: here.queue()["inflight"] == 0)
            here.restart()
            assert here.status()["suspended"] is True
            wait_for("the line to be empty", lambda: not link.senders)
            passed = link.passed
            assert steady(lambda: link.passed == passed and here.queue()["inflight"] == 0)
            assert here.queue()["acked"] < 40 or "--drain" in arguments
            here.relay(*(("config", "set-bandwidth", "--bytes-per-second", "0") if arguments[0] == "config" else ("resume",)))
            link.rate = 0
            here.wait_delivered(40)
            assert there.arrived() == contents


def test_bandwidth_is_kept_and_changes_at_once() -> None:
    with pair(bytes_per_second=100_000) as (here, there, link):
        begin = time.monotonic()
        contents = drop_some(here, 1, 400_000)
        here.wait_delivered(1)
        slow = time.monotonic() - begin
        assert slow > 2, slow
        contents |= drop_some(here, 1, 40_000_000)
        wait_for("it to be under way", lambda: here.queue()["inflight"] == 1)
        assert here.status()["bandwidth"] == {"unlimited": False, "bytes_per_second": 100_000, "daily_quota_bytes": 0}
        here.relay("config", "set-bandwidth", "--bytes-per-second", "0")
        here.wait_delivered(2)
        assert "Throttle Count:    0" not in here.relay("config", "get")


def test_important_streams_go_first_and_old_files_before_new_ones() -> None:
    with pair(priority=["alarms"], workers=1) as (here, there, link):
        link.down()
        for i in range(5):
            here.drop(f"{i}", bytes(70_000), "video")
            wait_for("its turn", lambda n=i: here.queue()["scheduled"] == n + 1)  # type: ignore[misc]
        here.drop("alarm", bytes(70_000), "alarms")
        wait_for("the alarm", lambda: here.queue()["scheduled"] == 6)
        here.relay("config", "set-bandwidth", "--bytes-per-second", "300000")
        link.open = True
        here.wait_delivered(6)
        order = sorted((path.stat().st_ctime_ns, path.name) for path in (there.inbox / "web-1").rglob("*") if path.is_file())
        assert order[0][1] == "alarm", order


@contextlib.contextmanager
def small_disks(*sites: Site) -> Iterator[None]:
    """The agents begin anew on disks of 60 MB."""
    for site in sites:
        site.stop()
        shutil.rmtree(site.state)
        site.state.mkdir()
        run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=60m", "tmpfs", str(site.state)], capture_output=True, text=True, check=False)
        if run.returncode:
            raise Skip(f"a small file system can't be mounted here: {run.stderr.strip()}")
    try:
        for site in sites:
            site.start()
        yield
    finally:
        for site in sites:
            site.clean()
            subprocess.run(["umount", "-l", str(site.state)], check=False)


def fill(site: Site) -> pathlib.Path:
    """Nothing more can be written there until this file is removed."""
    path = site.state / "filler"
    file = os.open(path, os.O_WRONLY | os.O_CREAT)
    for size in (1 << 20, 4096, 1):
        with contextlib.suppress(OSError):
            while True:
                os.write(file, bytes(size))
    os.close(file)
    return path


def test_full_disks_on_either_side_only_take_time() -> None:
    with tempfile.TemporaryDirectory() as outbox, pair(outbox=outbox) as (here, there, _), small_disks(here, there):
        contents: dict[str, bytes] = {}

        def drop(count: int) -> None:
            """The last one can't fit into what earlier ones leave when they are deleted, which may be after the disk was filled."""
            folder = pathlib.Path(outbox) / "evidence"
            folder.mkdir(exist_ok=True)
            for size in [20_000] * (count - 1) + [100_000 + 2 * sum(map(len, contents.values()))]:
                name = f"f-{len(contents)}"
                contents[name] = os.urandom(size)
                (folder / f".{name}").write_bytes(contents[name])
                (folder / f".{name}").rename(folder / name)

        drop(5)
        here.wait_delivered(5)
        for site in (there, here):
            filler = fill(site)
            drop(5)
            if site is here:
                wait_for("the reason", lambda: here.status()["outbox_trouble"])
            assert steady(lambda: here.queue()["deadletter"] == 0 and len(there.arrived()) < len(contents), 3), here.queue()
            filler.unlink()
            here.wait_delivered(len(contents))
            assert there.arrived() == contents


def test_disk_that_fills_up_under_a_transfer_ends_it() -> None:
    size = 40_000_000
    with pair() as (here, there, link), small_disks(there):
        link.rate = 200_000
        here.drop("large", bytes(size))
        wait_for("its beginning", lambda: any(size_of(path) for path in (there.inbox / ".partial").iterdir()))
        filler = fill(there)
        link.rate = 0
        wait_for("the reason", lambda: "disk is full" in (here.status()["peers"][0]["why"] or ""))
        assert link.passed < size * 3 / 4, "no more than buffers hold"
        filler.unlink()
        here.wait_delivered(1)
        assert there.arrived() == {"large": bytes(size)}


def test_small_segments_beside_rsync() -> None:
    """At least 0.8 of its rate over the same narrow link; both send the same files."""
    if not shutil.which("rsync"):
        raise Skip("NOT CHECKED: rsync isn't installed")
    rate = min(1_000_000, max(150_000, FILES * 1000 / 60))
    with pair(workers=4) as (here, there, link):
        source = here.folder / "files"
        source.mkdir()
        for i in range(FILES):
            (source / f"report-{i:06}.txt").write_bytes(os.urandom(1000))
        config = here.folder / "rsyncd.conf"
        port = free_port()
        config.write_text(f"port = {port}\nuse chroot = no\naddress = 127.0.0.1\n[in]\npath = {there.folder / 'rsync'}\nread only = no\n"
                          f"uid = {os.getuid()}\ngid = {os.getgid()}\n")
        (there.folder / "rsync").mkdir()
        with subprocess.Popen(["rsync", "--daemon", "--no-detach", f"--config={config}"]) as daemon:
            line = Link(port)
            line.rate = rate
            wait_for("rsync", lambda: socket.socket().connect_ex(("127.0.0.1", port)) == 0)
            begin = time.monotonic()
            subprocess.run(["rsync", "-r", f"{source}/", f"rsync://127.0.0.1:{line.port}/in/"], check=True)
            theirs = time.monotonic() - begin
            daemon.terminate()
            line.close()
        link.rate = rate
        (here.state / "outbox").mkdir(exist_ok=True)
        begin = time.monotonic()
        source.rename(here.state / "outbox/reports")
        wait_for("all", lambda: here.queue()["acked"] == FILES, 60 + 3 * theirs)
        ours = time.monotonic() - begin
        assert len(list((there.inbox / "web-1/reports").iterdir())) == FILES
        memory = [int(next(line for line in pathlib.Path(f"/proc/{site.process.pid}/status").read_text().splitlines()  # type: ignore[union-attr]
                           if line.startswith("VmHWM")).split()[1]) // 1024 for site in (here, there)]
        print(f"# {FILES} files at {rate:.0f} bytes/s: rsync {theirs:.1f} s, relay {ours:.1f} s, {theirs / ours:.2f} of its rate; "
              f"memory at most {memory[0]} and {memory[1]} MiB")
        assert theirs / ours >= 0.8


if __name__ == "__main__":
    threading.stack_size(256 * 1024)
    main(globals())
