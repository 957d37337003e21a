"""A store damaged where opening it doesn't look: the node comes back by itself with the right state, or says what to do.

The table holds several hundred flags, so that most of its blocks are read only when somebody asks for what is in them.
"""
import ctypes
import ctypes.util
import pathlib
import re

from harness import Cluster, Node, main, wait_for

FLAGS = 320
SHORT_LOG = "snapshot_entries: 256\ntrailing_entries: 16\n"  # it doesn't reach back to the beginning


def define(node: Node, key: str, value: str = "") -> int:
    body = {"type": "string", "default": value or f"default of {key}", "description": "x" * 400, "reason": "test"}
    return int(node.ask("PUT", f"/v1/flags/{key}/definition", body).status)


def define_many(node: Node) -> None:
    """Backwards, so that the audit trail has them the other way round."""
    for i in reversed(range(FLAGS)):
        assert define(node, f"stored-{i:03}") in (200, 201)


def longest_run(table: bytes) -> list[tuple[str, int]]:
    """Flags and where their records stand: only there one follows the other; the audit trail has them the other way round."""
    runs: list[list[tuple[str, int]]] = [[]]
    for found in re.finditer(rb"default of (stored-(\d{3}))", table):
        key = found[1].decode()
        if runs[-1] and key == runs[-1][-1][0]:
            continue  # a record names its default twice
        if runs[-1] and int(found[2]) != int(runs[-1][-1][0][-3:]) + 1:
            runs.append([])
        runs[-1].append((key, found.start()))
    return max(runs, key=len)


def merge_tables(folder: pathlib.Path) -> None:
    """A node writes a table every few seconds, so the machine's speed decides how many there are and when the node merges them."""
    rocksdb, pointer = ctypes.CDLL(ctypes.util.find_library("rocksdb")), ctypes.c_void_p
    rocksdb.rocksdb_options_create.restype = rocksdb.rocksdb_open.restype = pointer
    options, error = pointer(rocksdb.rocksdb_options_create()), ctypes.c_char_p()
    rocksdb.rocksdb_options_set_compression(options, 0)
    rocksdb.rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 0)
    store = pointer(rocksdb.rocksdb_open(options, bytes(folder), ctypes.byref(error)))
    assert not error.value, error.value
    rocksdb.rocksdb_compact_range(store, None, ctypes.c_size_t(0), None, ctypes.c_size_t(0))
    rocksdb.rocksdb_close(store)
    rocksdb.rocksdb_options_destroy(options)


def damage(node: Node) -> str:
    """Flips a bit in the record of the middle flag of the stopped node, far from the blocks that opening reads. The flag's key."""
    folder = next(p for p in node.data.glob("state.*") if "corrupt" not in p.name)
    merge_tables(folder)
    (table,) = folder.glob("*.sst")
    data = table.read_bytes()
    run = longest_run(data)
    assert len(run) > FLAGS // 4, "the flags are in a table after a graceful stop"
    victim, at = run[len(run) // 2]
    table.write_bytes(data[:at] + b"D" + data[at + 1:])
    return victim


def set_aside(node: Node) -> list[pathlib.Path]:
    return list(node.data.glob("state.*.corrupt-*"))


def restart_damaged(node: Node) -> str:
    """It doesn't notice when it starts, though a leader may soon after. The flag that can't be read."""
    assert node.stop() == 0
    before = len(set_aside(node))
    victim = damage(node)
    node.start()
    node.cluster.wait_ready()
    assert len(set_aside(node)) == before or node.cluster.wait_leader() is node, "opening the store reads no flag"
    return victim


def follower_of(cluster: Cluster) -> Node:
    leader = cluster.wait_leader()
    return next(n for n in cluster.nodes if n is not leader)


def comes_back(cluster: Cluster, node: Node, victim: str) -> None:
    wait_for("the damaged store to be set aside", lambda: set_aside(node))
    cluster.wait_ready()  # fails when a process has ended
    cluster.wait_equal()
    answer = node.ask("GET", f"/v1/flags/{victim}?consistency=stale")
    assert answer.status == 200, answer
    assert node.log().count("damaged, and set aside") == 1, "once"


def test_follower_that_applies_into_damage_fetches_its_state_anew() -> None:
    with Cluster(3, extra=SHORT_LOG) as cluster:
        define_many(cluster.wait_leader())
        node = follower_of(cluster)
        victim = restart_damaged(node)
        assert define(cluster.wait_leader(), victim, "another") == 200
        comes_back(cluster, node, victim)
        assert "transfer" in node.log()


def test_reader_that_meets_damage_is_enough() -> None:
    """The leader hands over first; nobody changes what is damaged."""
    with Cluster(3) as cluster:
        define_many(cluster.wait_leader())
        node = follower_of(cluster)
        victim = restart_damaged(node)
        wait_for("its office", lambda: cluster.wait_leader().ask("POST", "/v1/ha/failover", {"reason": "test", "target_node": node.name}).status == 200)
        cluster.wait_ready()
        answer = node.ask("GET", f"/v1/flags/{victim}?consistency=stale")
        assert answer.status == 500 or "damaged" in node.log(), answer  # something else may have met it before it led
        comes_back(cluster, node, victim)
        before = node.log().split("restarts without it")[0]
        assert answer.status != 500 or "role=follower" in before[before.rindex("node leadership"):], "it led no more"


def test_single_node_with_its_whole_log_fills_a_new_store() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        define_many(node)
        victim = restart_damaged(node)
        define(node, victim, "another")  # perhaps without an answer
        comes_back(cluster, node, victim)


def test_only_copy_is_served_until_it_is_applied_to() -> None:
    with Cluster(1, extra=SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        define_many(node)
        victim = restart_damaged(node)
        assert node.ask("GET", f"/v1/flags/{victim}").status == 500
        wait_for("what to do", lambda: "backup restore" in node.log())
        assert node.ask("GET", "/v1/flags/stored-001").status == 200, "what isn't damaged is served"
        define(node, victim, "another")
        assert node.process.wait(60) == 1, "no supervisor starts it again"
        assert not set_aside(node), "nobody else has what is in it"
        assert "backup restore" in node.log().splitlines()[-1], node.log()[-600:]


def test_damage_that_only_a_copy_shows_is_told_by_whose_it_is() -> None:
    """The other node has lost its state, and what it fetches is damaged: only the source can say that nobody has a whole one."""
    with Cluster(2, extra=SHORT_LOG) as cluster:
        define_many(cluster.wait_leader())
        cluster.wait_equal()
        source, other = cluster.nodes
        other.stop()
        next(other.data.glob("state.*")).rename(other.data / "moved")
        source.stop()
        damage(source)
        source.start()
        other.start()
        wait_for("the source to know", lambda: "backup restore" in source.log())
        wait_for("the other one to say so", lambda: "the source's store is damaged" in other.log())
        assert source.ask("GET", "/v1/flags/stored-001?consistency=stale").status == 200
        assert not set_aside(source)


def test_disk_that_damages_the_new_store_too_is_named() -> None:
    with Cluster(3) as cluster:
        define_many(cluster.wait_leader())
        node = follower_of(cluster)
        for time in range(2):
            victim = restart_damaged(node)
            assert define(cluster.wait_leader(), victim, f"another {time}") == 200
            if time == 0:
                comes_back(cluster, node, victim)
                define_many(cluster.wait_leader())  # as they were
        assert node.process is not None and node.process.wait(60) == 70
        assert "on another disk" in node.log().splitlines()[-1], node.log()[-600:]
        assert len(set_aside(node)) == 1


if __name__ == "__main__":
    main(globals())
