"""The backups that a node makes without being asked: when, how many, and that they hold up neither pruning nor a disk."""
import contextlib
import os
import subprocess

from support.fast_clock import DAY_S, Clock, read
from support.harness import Cluster, Skip, cli, cli_env, main, make_records, wait_for

MIB = 1 << 20


def on_disk(node):
    return sorted(path.name for path in (node.data / "backups").glob("2*"))


def on_record(node):
    return sorted(row["backup_id"] for row in wait_for("the list", lambda: read(node, "/v1/ha/backups"))["items"])


def is_overdue(node):
    return "backup_overdue" in str(wait_for("the status", lambda: read(node, "/v1/attention")))


def wait_for_next(clock, seconds):
    before = on_record(clock.node)
    clock.advance(seconds)
    made, = wait_for("the next backup", lambda: set(on_record(clock.node)) - set(before))
    wait_for("the record to match the disk", lambda: on_disk(clock.node) == on_record(clock.node))
    return made


def test_one_a_day_and_two_are_kept():
    with Cluster(1, secure=False) as cluster:  # tokens would expire
        node, clock = cluster.nodes[0], Clock(cluster.nodes[0])
        clock.restart(days_later=0)
        made = [wait_for_next(clock, 601)]
        asked = node.ask("POST", "/v1/ha/backups", {}).json()["backup_id"]
        made += [wait_for_next(clock, DAY_S + 60) for _ in range(2)]
        assert on_disk(node) == [asked, *made[1:]] and not is_overdue(node), made
        cli(cli_env(cluster), "backup", "verify", made[-1])

        node.configure("backup: {every: 24h}\n")
        clock.restart(days_later=0)
        own = [wait_for_next(clock, DAY_S + 60) for _ in range(3)]
        assert on_disk(node) == [asked, *made[1:], *own], "a schedule that was set keeps seven"

        node.configure("")
        clock.restart(days_later=0)
        made.append(wait_for_next(clock, DAY_S + 60))
        assert on_disk(node) == [asked, made[2], *own, made[3]], "the default schedule removes only its own"

        node.configure("backup: {every: 0}\n")
        clock.restart(days_later=0)
        clock.advance(3 * DAY_S)
        wait_for("an answer", lambda: read(node, "/v1/ha/backups"))
        make_records(cluster, 20)
        assert not is_overdue(node) and "\nautonomy_backup_schedule_seconds 0" in node.ask("GET", "/metrics").body.decode()
        assert len(on_disk(node)) == 6


def test_pruning_does_not_wait_for_them():
    """One is on record, and then they fail."""
    with Cluster(1, "audit: {keep: 30d}\n", secure=False) as cluster:
        node, clock = cluster.nodes[0], Clock(cluster.nodes[0])
        make_records(cluster, 240)
        clock.restart(days_later=0)
        made = wait_for_next(clock, 601)
        (node.data / "backups").rename(node.data / "away")
        (node.data / "backups").touch()
        clock.restart(days_later=40)
        wait_for("a look", lambda: "has led for an hour" in str(read(node, "/v1/health/audit")))
        clock.advance(3700)
        wait_for("the prune", lambda: (page := read(node, "/v1/audit?event_type=system.audit.pruned")) and page["items"])
        wait_for("the status to say that they fail", lambda: is_overdue(node))
        assert on_record(node) == [made]


@contextlib.contextmanager
def small_disk(node):
    assert node.stop() == 0
    disk = node.folder / "disk"
    disk.mkdir()
    run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", str(disk)], capture_output=True, text=True, check=False)
    if run.returncode:
        raise Skip(f"a small file system can't be mounted here: {run.stderr.strip()}")
    try:
        node.data = disk / "data"
        node.configure("reserve_bytes: 8MiB\n")
        node.start()
        node.cluster.wait_ready()
        yield disk
    finally:
        node.stop()
        subprocess.run(["umount", "--lazy", str(disk)], check=False)


def leave_free(disk, free_bytes):
    (disk / "filler").unlink(missing_ok=True)
    about = os.statvfs(disk)
    with open(disk / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, about.f_bavail * about.f_frsize - free_bytes)


def test_they_go_first_when_room_is_needed():
    with Cluster(1, secure=False) as cluster, small_disk(cluster.nodes[0]) as disk:
        node, clock = cluster.nodes[0], Clock(cluster.nodes[0])
        clock.restart(days_later=0)
        asked = node.ask("POST", "/v1/ha/backups", {}).json()["backup_id"]
        wait_for_next(clock, DAY_S + 60)
        wait_for_next(clock, DAY_S + 60)
        assert len(on_disk(node)) == 3
        leave_free(disk, 60 * MIB)
        wait_for("both to go", lambda: on_disk(node) == [asked] == on_record(node))
        clock.advance(DAY_S)
        assert node.wait_logged("are needed: make space")
        wait_for("the status to say so", lambda: is_overdue(node))
        assert on_disk(node) == [asked]
        (disk / "filler").unlink()
        wait_for_next(clock, 601)
        wait_for("the status to be quiet", lambda: not is_overdue(node))


if __name__ == "__main__":
    main(globals())
