"""A node that is too far behind gets the state of another one, whatever happens meanwhile, and no byte of it twice."""
import os
import re
import shutil
import subprocess

from support.harness import Cluster, Skip, in_parallel, main, wait_for

FLAG = {"type": "string", "default": "d", "safe": "s", "reason": "transfer"}
SMALL = "snapshot_entries: 64\ntrailing_entries: 16\n"
SLOW = SMALL + "transfer_bytes_per_s: 512KiB\n"  # ten seconds: time to do something meanwhile
FLAGS = 320  # of 16,000 random bytes each: a state of more than 5 MB


def fill(leader):
    """A state that no log reaches back to, while the third node is down."""
    def work(i):
        for number in range(i, FLAGS, 4):
            assert leader.ask("PUT", f"/v1/flags/big{number}/definition", FLAG | {"default": os.urandom(7990).hex()}).status == 201
    in_parallel(4, work)
    wait_for("a snapshot", lambda: leader.status()["snapshot_index"] > FLAGS // 2)  # the last entries may still wait for theirs


def received(node):
    """Bytes of others' states since its start; None when it doesn't answer."""
    try:
        found = re.search(r"^autonomy_state_transfer_received_bytes_total (\d+)", node.ask("GET", "/metrics", timeout_s=5).body.decode(), re.M)
        return int(found[1])
    except OSError:
        return None


def attempts(node):
    """(bytes that were there in the end, bytes received for it) of each attempt, as the node told them."""
    return [(int(b), int(r)) for b, r in re.findall(r"(?:all files are here|interrupted) source=\S+ bytes=(\d+) received=(\d+)", node.log())]


def whole(cluster, node):
    cluster.wait_ready()
    cluster.wait_equal()
    assert node.wait_logged("state installed")
    assert node.ask("GET", f"/v1/flags/big{FLAGS - 1}?consistency=stale").status == 200
    wait_for("one store to be left", lambda: [p.name for p in node.data.glob("state.*")] == ["state.1"])
    assert not (node.data / "state.1/SOURCE").exists()


def behind(cluster, settings=SLOW):
    """The third node, stopped, and the others far ahead."""
    third = cluster.nodes[2]
    third.kill()
    fill(cluster.wait_leader())
    third.configure(settings)
    return third


def test_a_killed_receiver_goes_on_where_it_was():
    with Cluster(3, extra=SMALL) as cluster:
        third = behind(cluster)
        third.start()
        wait_for("a part of the state", lambda: (received(third) or 0) > 5 << 18)
        third.kill()
        before = sum(p.stat().st_size for p in (third.data / "state.1").iterdir())
        assert before > 1 << 20
        third.configure(SMALL)
        third.start()
        whole(cluster, third)
        assert third.wait_logged("kept what was fetched in part")
        size, again = attempts(third)[-1]  # all of it only where the source has merged its tables since: test_transfer.c counts the bytes
        assert 5 << 20 < size and again <= size, (size, again, before)


def test_a_killed_leader_that_was_the_source_loses_nobody():
    """Leader change and a dead sender at once. It comes back, so nothing depends on whose files are taken in the end."""
    with Cluster(3, extra=SMALL) as cluster:
        third = behind(cluster)
        third.start()
        wait_for("a part of the state", lambda: (received(third) or 0) > 1 << 20)
        source = next(n for n in cluster.nodes if n.url == re.findall(r"fetching source=(\S+)", third.log())[-1])
        source.kill()
        source.start()
        whole(cluster, third)
        size = attempts(third)[-1][0]
        assert size > 5 << 20 and sum(r for _, r in attempts(third)) < 2 * size, attempts(third)


def test_a_leader_change_does_not_disturb_a_transfer():
    """The receiver would be the best successor, if it had the state."""
    with Cluster(3, extra=SMALL) as cluster:
        third = behind(cluster, SLOW + "leader_priority: 5\n")
        third.start()
        wait_for("a part of the state", lambda: (received(third) or 0) > 1 << 20)
        old = cluster.wait_leader()
        answer = old.ask("POST", "/v1/ha/failover", {"reason": "test"})
        assert answer.status == 200, answer
        assert cluster.wait_leader() is not old
        whole(cluster, third)
        assert len(attempts(third)) == 1, attempts(third)


def test_a_receiver_without_space_says_so_and_goes_on_when_there_is_some():
    cluster = Cluster(3, extra=SMALL)
    third = cluster.nodes[2]
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", str(third.folder)], capture_output=True, text=True, check=False)
    if mounted.returncode:
        shutil.rmtree(cluster.folder)
        raise Skip(f"a small file system can't be mounted here: {mounted.stderr.strip()}")
    try:
        third.configure(SMALL)
        with cluster:
            behind(cluster, SMALL)
            filler = third.folder / "filler"
            free = shutil.disk_usage(third.folder).free
            filler.write_bytes(b"\0" * (free - (66 << 20)))  # the log has what it needs, the state no room
            third.start()
            wait_for("a line that says what is missing", lambda: re.search(r"MiB are free.*go_on=.free space", third.log()))
            assert third.process.poll() is None
            filler.unlink()
            whole(cluster, third)
    finally:
        subprocess.run(["umount", str(third.folder)], check=False)
        shutil.rmtree(cluster.folder, ignore_errors=True)


main(globals())
