"""A damaged state or log: the node repairs itself, or keeps serving what it can read and says what to do.

The table holds several hundred flags, so that most of its blocks are read only when somebody asks for what is in them.
"""
import ctypes
import ctypes.util
import pathlib
import re
import shutil
from collections.abc import Callable

from support.harness import Cluster, Node, cli, cli_env, main, wait_for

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


def damage(node: Node, eighths: int = 4) -> str:
    """Flips a bit in the record of a flag near the middle of the stopped node, far from the blocks that opening reads. The flag's key."""
    folder = next(p for p in node.data.glob("state.*") if "corrupt" not in p.name)
    merge_tables(folder)
    (table,) = folder.glob("*.sst")
    data = table.read_bytes()
    run = longest_run(data)
    assert len(run) > FLAGS // 4, "the flags are in a table after a graceful stop"
    victim, at = run[len(run) * eighths // 8]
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


def make_leader(cluster: Cluster, node: Node) -> None:
    failover = {"reason": "test", "target_node": node.name}
    wait_for("its office", lambda: cluster.wait_leader().ask("POST", "/v1/ha/failover", failover).status == 200)
    cluster.wait_ready()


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
        assert node.wait_logged("transfer")


def test_reader_that_meets_damage_is_enough() -> None:
    """The leader hands over first; nobody changes what is damaged."""
    with Cluster(3) as cluster:
        define_many(cluster.wait_leader())
        node = follower_of(cluster)
        victim = restart_damaged(node)
        make_leader(cluster, node)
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


def define_switch(cluster: Cluster) -> None:
    cli(cli_env(cluster), "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false", "--reason", "test")
    cli(cli_env(cluster), "kill-switch", "define", "STOP", "--flags", "cart", "--reason", "test")


def cart_at(node: Node) -> object:
    """None while the node doesn't serve it."""
    try:
        return node.ask("POST", "/ofrep/v1/evaluate/flags/cart", {}).json().get("value")
    except OSError:
        return None


def record_incidents(node: Node) -> dict[str, str]:
    """Old records that flags don't depend on, laid out like those of define_many(). Their paths, by what damage() returns."""
    paths = {}
    for i in reversed(range(FLAGS // 2)):
        opened = node.ask("POST", "/v1/incidents", {"title": f"default of stored-{i:03}"})
        path = paths[f"stored-{i:03}"] = f"/v1/incidents/{opened.json()['id']}"
        assert node.ask("POST", path + "/close", {"cause": "x" * 900, "reason": "test"}).status == 200
    return paths


def add_note(node: Node, path: str) -> None:
    """The command is committed, and may get no answer."""
    try:
        node.ask("POST", path + "/notes", {"text": "it needs the damaged record"})
    except OSError:
        pass


def local_switch_works(cluster: Cluster) -> None:
    for node in cluster.nodes:
        wait_for(f"{node.name} to halt", lambda n=node: "can't be applied to the damaged state" in n.log())
        wait_for(f"{node.name} to serve flags", lambda n=node: cart_at(n) is True)
    cli(cli_env(cluster), "kill-switch", "activate", "STOP", "--local", "--reason", "test")
    assert False in [cart_at(node) for node in cluster.nodes]
    assert not any(set_aside(node) for node in cluster.nodes), "no node has a replacement"


def test_only_copy_is_served_even_when_a_command_needs_the_damage() -> None:
    with Cluster(1, extra=SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        define_switch(cluster)
        paths = record_incidents(node)
        victim = paths[restart_damaged(node)]
        assert node.ask("GET", victim).status == 500
        wait_for("what to do", lambda: "backup restore" in node.log())
        assert node.ask("GET", paths["stored-001"]).status == 200, "what isn't damaged is served"
        add_note(node, victim)
        local_switch_works(cluster)


def test_read_that_failed_once_is_forgotten_at_a_restart() -> None:
    with Cluster(1, extra=SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        define_many(node)
        victim = restart_damaged(node)
        assert node.ask("GET", f"/v1/flags/{victim}").status == 500
        wait_for("what to do", lambda: "backup restore" in node.log())
        assert node.stop() == 0
        for table in node.data.glob("state.*/*.sst"):
            table.write_bytes(table.read_bytes().replace(b"Default of stored", b"default of stored"))
        node.start()
        assert define(cluster.wait_leader(), victim, "another") == 200
        assert not list(node.data.glob("state.*/DAMAGED"))


def test_merge_that_meets_damage_does_not_end_changes() -> None:
    """Each stop writes a table, and eight of them start a merge."""
    with Cluster(1, extra=SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        define_many(node)
        restart_damaged(node)
        for i in range(10):
            cluster.client().change("PUT", f"/v1/flags/new-{i}/definition", {"type": "bool", "default": True, "reason": "test"})
            assert node.stop() == 0
            node.start()
            cluster.wait_leader()
        wait_for("what to do", lambda: "backup restore" in node.log())
        assert define(cluster.wait_leader(), "newest") == 201
        assert all(node.ask("GET", f"/v1/flags/new-{i}").status == 200 for i in range(10))


def test_every_copy_is_kept_while_all_are_damaged() -> None:
    """Each node has lost another record. Changes work until they need what the last node can't read."""
    with Cluster(3, extra=SHORT_LOG) as cluster:
        define_switch(cluster)
        paths = record_incidents(cluster.wait_leader())
        cluster.wait_equal()
        assert [node.stop() for node in cluster.nodes] == [0] * 3
        victims = [paths[damage(node, eighths)] for node, eighths in zip(cluster.nodes, (2, 4, 6))]
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        for node, victim in zip(cluster.nodes, victims):
            assert node.ask("GET", f"{victim}?consistency=stale").status == 500
        for node in cluster.nodes:
            wait_for("what to do", lambda n=node: "If every copy is damaged, restore" in n.log())
        assert [cart_at(node) for node in cluster.nodes] == [True] * 3
        assert define(cluster.wait_leader(), "while-damaged") == 201

        first = cluster.wait_leader()
        add_note(first, victims[cluster.nodes.index(first)])
        second = cluster.wait_leader(other_than=first)
        add_note(second, victims[cluster.nodes.index(second)])
        (last,) = set(cluster.nodes) - {first, second}
        wait_for("the last node that can apply to lead", lambda: cluster.leader() is last)
        wait_for("a change", lambda: define(last, "with-two-halted") in (200, 201))
        add_note(last, victims[cluster.nodes.index(last)])
        local_switch_works(cluster)
        assert all(node.log().count("transfer fetching") <= 2 for node in cluster.nodes), "no source sends a damaged copy twice"


def test_leader_replaces_its_state_while_it_serves() -> None:
    """The transfer is slow and changes go on, so the copy is behind when it arrives."""
    with Cluster(3, extra=SHORT_LOG + "transfer_bytes_per_s: 1048576\n") as cluster:
        define_many(cluster.wait_leader())
        node = follower_of(cluster)
        victim = restart_damaged(node)
        make_leader(cluster, node)
        node.ask("GET", f"/v1/flags/{victim}?consistency=stale")
        written = []

        def write_and_read() -> bool:
            written.append(f"during-{len(written)}")
            cluster.client().change("PUT", f"/v1/flags/{written[-1]}/definition", {"type": "bool", "default": True, "reason": "test"})
            assert node.ask("GET", f"/v1/flags/{written[-1]}").status == 200
            return bool(set_aside(node))
        wait_for("the replacement", write_and_read)
        comes_back(cluster, node, victim)
        assert all(node.ask("GET", f"/v1/flags/{key}?consistency=stale").status == 200 for key in written)
        assert "restarts" not in node.log()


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
        wait_for("what to do", lambda: "on another disk" in node.log())
        wait_for("what isn't damaged", lambda: node.look("/v1/flags/stored-001?consistency=stale"))
        (kept,) = set_aside(node)
        shutil.rmtree(kept)  # the operator trusts the disk
        wait_for("the second replacement", lambda: set_aside(node))
        cluster.wait_equal()


# --- the log ---

def damage_log(node: Node, pattern: str, key: str, count: int) -> None:
    """Flips a bit in each of so many bytes of the entry that defined the flag."""
    needle = f"default of {key}".encode()
    (path,) = [p for p in (node.data / "log").glob(pattern) if needle in p.read_bytes()]
    data = bytearray(path.read_bytes())
    at = data.index(needle)
    data[at:at + count] = bytes(byte ^ 4 for byte in data[at:at + count])
    with open(path, "r+b") as file:
        file.write(data)


def restart_all(cluster: Cluster, while_stopped: Callable[[Node], None] = lambda node: None) -> None:
    assert [node.stop() for node in cluster.nodes] == [0] * len(cluster.nodes)
    for node in cluster.nodes:
        while_stopped(node)
        node.start()
    cluster.wait_ready()


def keeps_flags_and_works(cluster: Cluster, count: int) -> None:
    assert define(cluster.wait_leader(), "afterwards") == 201
    cluster.wait_equal()
    for node in cluster.nodes:
        assert all(node.ask("GET", f"/v1/flags/kept-{i:03}?consistency=stale").status == 200 for i in range(count))


def define_kept(node: Node, count: int) -> None:
    for i in range(count):
        assert define(node, f"kept-{i:03}") == 201


def test_flipped_bit_in_the_newest_entry_of_every_log_is_corrected() -> None:
    with Cluster(3) as cluster:
        define_kept(cluster.wait_leader(), 3)
        cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            damage_log(node, "*.log", "kept-002", 1)
            node.start()
        keeps_flags_and_works(cluster, 3)
        assert all(node.wait_logged("corrected a flipped bit") for node in cluster.nodes)


def test_applied_entries_that_are_damaged_on_every_node_are_dropped() -> None:
    """In the write-ahead log, and in a table: in its only block, which also names the state folder. Node ids stay."""
    for pattern in ("*.log", "*.sst"):
        with Cluster(3) as cluster:
            define_kept(cluster.wait_leader(), 6)
            cluster.wait_equal()
            if pattern == "*.sst":
                restart_all(cluster)
                cluster.wait_equal()
            before = {name: (status["member_id"], status["term"]) for name, status in cluster.statuses().items()}
            restart_all(cluster, lambda node, p=pattern: damage_log(node, p, "kept-002", 8))
            keeps_flags_and_works(cluster, 6)
            assert all(node.wait_logged("the damaged log was repaired") for node in cluster.nodes)
            for name, status in cluster.statuses().items():
                assert status["member_id"] == before[name][0] and status["term"] > before[name][1], (before, status)
            assert not list(cluster.nodes[0].data.glob("log.[mr]*"))

            def crash_between_the_renames(node: Node) -> None:
                (node.data / "log").rename(node.data / "log.ready")
            restart_all(cluster, crash_between_the_renames)


def test_running_leader_repairs_its_log() -> None:
    """The node knows from its last run that a read of the log has failed. It doesn't restart, and loses no change."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        define_kept(node, 6)
        restart_all(cluster, lambda _: (node.data / "log" / "DAMAGED").touch())
        wait_for("the repair", lambda: "the damaged log was repaired" in node.log())
        assert define(cluster.wait_leader(), "kept-006") == 201
        assert (node.data / "log.corrupt").is_dir() and "restarts" not in node.log()
        node.kill()
        node.start()
        keeps_flags_and_works(cluster, 7)


def test_follower_that_needs_a_dropped_entry_gets_the_state() -> None:
    with Cluster(3) as cluster:
        behind = follower_of(cluster)
        assert behind.stop() == 0
        define_kept(cluster.wait_leader(), 6)
        cluster.wait_equal()
        others = [node for node in cluster.nodes if node is not behind]
        assert [node.stop() for node in others] == [0, 0]
        for node in others:
            damage_log(node, "*.log", "kept-002", 8)
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        keeps_flags_and_works(cluster, 6)
        assert behind.wait_logged("fetched and verified")


if __name__ == "__main__":
    main(globals())
