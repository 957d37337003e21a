"""An entry that ends every node that applies it, and `autonomyd recover skip-entry`, as docs/runbooks/skip-entry.md says.

autonomyd-next ends when a flag with a certain name is defined (tests/next/build.c); autonomyd survives it.
"""
import contextlib
import http.client
import os
import re
import subprocess
from collections.abc import Iterator

from support.harness import BIN, Cluster, Node, main, wait_for

NEXT, DEADLY = "autonomyd-next", "ends.every.node"
DEFINITION = {"type": "string", "default": "d", "safe": "s", "reason": "test"}


def skip(node: Node, index: int, *arguments: str, code: int = 0) -> str:
    run = subprocess.run([str(BIN / node.program), "recover", "skip-entry", str(index), "--config", str(node.config), *arguments],
                         env=dict(os.environ, ASAN_OPTIONS="detect_leaks=1"), capture_output=True, text=True, timeout=120, check=False)
    assert run.returncode == code, run
    return run.stdout + run.stderr


def force_quorum(node: Node) -> str:
    run = subprocess.run([str(BIN / NEXT), "recover", "force-quorum", "--config", str(node.config), "--dry-run"], capture_output=True, text=True,
                         timeout=120, check=True)
    return run.stdout


def tell(node: Node, index: int, reason: str, *more: str) -> None:
    assert "Done on this node" in skip(node, index, "--operator", "oncall@example.com", "--reason", reason, "--yes", *more)


@contextlib.contextmanager
def ended_cluster() -> Iterator[tuple[Cluster, int]]:
    """Its nodes are stopped, and each start would end at the entry with that index. The first node has crashed there; the second
    has the entry, but may not have reached it; the last is behind, and hasn't got it yet."""
    with Cluster(3) as cluster:
        assert cluster.client().change("PUT", "/v1/flags/kept/definition", DEFINITION).status == 201
        for node in cluster.nodes:
            node.kill()
            node.program = NEXT
        for node in cluster.nodes[:2]:
            node.start()
        leader = cluster.wait_ready()
        with contextlib.suppress(OSError, http.client.HTTPException):
            leader.ask("PUT", f"/v1/flags/{DEADLY}/definition", DEFINITION, {"Idempotency-Key": "deadly"}, timeout_s=20)
        wait_for("the leader to end", lambda: leader.process.poll() is not None)
        last = leader.log().splitlines()[-2]  # the signal has the last line
        found = re.search(r"ended while it applied entry (\d+)\. .*autonomyd recover skip-entry \1 --config", last)
        assert found, last
        for node in cluster.nodes:
            node.kill()
            node.log_path.unlink()  # the harness takes a failed check for a fault
        cluster.nodes.sort(key=lambda node: node is not leader)
        yield cluster, int(found[1])


def events(cluster: Cluster) -> list[tuple[str, str, str]]:
    found = cluster.wait_leader().ask("GET", "/v1/audit?event_type=system.entry.skipped&order=asc").json()["items"]
    return [(record["outcome"], record["actor"], record["reason"]) for record in found]


def test_a_cluster_that_one_entry_ends_starts_again_without_it() -> None:
    with ended_cluster() as (cluster, index):
        *told, behind = cluster.nodes
        first = told[0]
        assert any(f"recover skip-entry {index} " in force_quorum(node) for node in cluster.nodes), "it would help nothing"
        shown = skip(first, index, "--dry-run")
        assert "flag.define" in shown and "tester@example.com" in shown and "deadly" in shown, shown
        assert "the log has no entry" in skip(first, index + 1000, "--dry-run", code=1)
        assert "--reason TEXT is required" in skip(first, index, "--yes", code=2)
        tell(first, index, f"it ends {first.name}")
        tell(told[1], index, f"it ends {told[1].name}", "--force")  # in other words
        assert "was behind and needs nothing" in skip(behind, index, "--operator", "oncall@example.com", "--reason", "too", "--yes", code=1)
        assert "is skipped already" in skip(first, index, "--dry-run")
        for node in cluster.nodes:
            node.start()
        leader = cluster.wait_ready()
        assert "lock" in skip(leader, index, "--dry-run", code=3)
        wait_for("all reasons on record", lambda: len(events(cluster)) == 3)
        assert events(cluster)[0] == ("denied", "tester@example.com", None)
        assert {event[2] for event in events(cluster)[1:]} == {f"it ends {node.name}" for node in told}
        cluster.wait_equal()
        assert leader.ask("GET", "/v1/flags/kept").status == 200 and leader.ask("GET", f"/v1/flags/{DEADLY}").status == 404
        again = leader.ask("PUT", f"/v1/flags/{DEADLY}/definition", DEFINITION, {"Idempotency-Key": "deadly"})
        assert again.status == 422 and again.json()["code"] == "request_reused", again
        assert leader.stop() == 0
        assert "has applied entry" in skip(leader, index, "--dry-run", code=1)


def test_an_entry_without_a_crash_is_skipped_only_by_force() -> None:
    with Cluster(1) as cluster:
        node = cluster.wait_ready()
        answer = node.ask("PUT", "/v1/flags/acknowledged/definition", DEFINITION)
        assert answer.status == 201
        index = answer.json()["index"]
        node.kill()  # before its store is flushed: only the log has the entry
        assert "--reason TEXT is required" in skip(node, index, "--operator", "oncall@example.com", "--reason", " ", "--yes", code=2)
        for arguments in (("--dry-run",), ("--operator", "oncall@example.com", "--reason", "a typo", "--yes")):
            refused = skip(node, index, *arguments, code=1)
            assert f"no record of a crash at entry {index}" in refused and "--force" in refused, refused
        assert "is skipped already" not in skip(node, index, "--dry-run", "--force")
        tell(node, index, "I mean it", "--force")
        tell(node, index, "a repeat needs no force")
        node.start()
        assert cluster.wait_ready().ask("GET", "/v1/flags/acknowledged").status == 404


def test_a_node_that_was_not_told_is_fenced() -> None:
    with ended_cluster() as (cluster, index):
        told, forgotten, behind = cluster.nodes
        tell(told, index, "it ends them all")
        told.start()
        wait_for("the one that was told to answer", told.status)
        late = skip(forgotten, index, "--operator", "oncall@example.com", "--reason", "late", "--yes", code=1)
        assert " answers (" in late and "stop every node first" in late, late
        forgotten.program = "autonomyd"  # which survives the entry
        behind.start()
        wait_for("a leader without the one that was forgotten", cluster.leader)
        forgotten.start()
        wait_for("the fence", lambda: "this node is fenced" in forgotten.log())
        assert forgotten.wait_logged(f"entry {index} was skipped on n")
        leader = wait_for("the others to go on", cluster.leader)
        assert leader in (told, behind) and leader.ask("GET", f"/v1/flags/{DEADLY}").status == 404


main(globals())
