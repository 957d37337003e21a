"""audit.keep and audit.compress on a real node, whose days pass quickly: both of its clocks are moved on together."""
import gzip
import json

from support.fast_clock import Clock, read
from support.harness import Cluster, Node, cli, cli_env, main, make_records, wait_for


def wait_for_reason(node: Node, reason: str) -> None:
    health = wait_for(reason, lambda: (h := read(node, "/v1/health/audit")) and reason in (h["prune_wait"] or "") and h)
    assert health["prune_waiting"] >= 100 and health["status"] in ("ok", "behind"), health
    assert node.wait_logged(reason)


def check_copy_prunes_nothing(clock: Clock, backup_id: str) -> None:
    """It doesn't even look for expired records, until it is made the cluster."""
    node, copy = clock.node, clock.node.folder / "copy"
    answer = node.ask("POST", f"/v1/ha/backups/{backup_id}/restore", {"new_cluster": str(copy), "reason": "to look at"})
    assert answer.status == 200, answer
    node.data, earlier = copy, len(node.log())
    node.configure("audit: {keep: 30d}\n")
    clock.restart(days_later=1)
    make_records(node.cluster, 8)
    assert read(node, "/v1/health/audit")["prune_wait"] is None and "expired audit records" not in node.log()[earlier:]
    answer = node.ask("POST", "/v1/ha/activate", {"reason": "it is the cluster now"})
    assert answer.status == 200, answer
    wait_for_reason(node, "has led for an hour")


def test_old_records_are_compressed_and_pruned_after_a_backup() -> None:
    with Cluster(1, "audit: {segment_bytes: 8KiB}\n", secure=False) as cluster:  # tokens would expire
        node, env = cluster.nodes[0], cli_env(cluster)
        folder, backups, clock = node.data / "audit", cluster.folder / "backups", Clock(node)
        backups.mkdir()
        node.configure(f"audit: {{keep: 30d, compress: true, segment_bytes: 8KiB}}\nbackup: {{dir: {backups}}}\n")
        make_records(cluster, 240)
        before = b"".join(path.read_bytes() for path in sorted(folder.glob("*.jsonl")))

        clock.restart(days_later=40)
        wait_for("all but two segments to be compressed", lambda: len(list(folder.glob("*.jsonl"))) <= 3 and "compressed segments" in node.log())
        after = b"".join(gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes() for path in sorted(folder.glob("0*")))
        assert after.startswith(before) and (folder / "0000000001.jsonl.gz").exists()
        assert cli(env, "audit", "export", "--audit-dir", str(folder), "--format", "jsonl").stdout.encode().startswith(before)
        wait_for_reason(node, "no backup was made")

        backup = node.ask("POST", "/v1/ha/backups", {}).json()
        clock.advance(61)
        wait_for_reason(node, "has led for an hour")
        clock.advance(3600)
        record, = wait_for("the prune", lambda: (page := read(node, "/v1/audit?event_type=system.audit.pruned")) and page["items"])
        assert (record["actor"], record["reason"]) == ("system", "audit.keep is 30d on n1"), record
        assert 140 <= int(record["fields"]["count"]) <= record["seq"] - 101, record
        wait_for("nothing to wait", lambda: (h := read(node, "/v1/health/audit")) and h["prune_wait"] is None)
        wait_for("pruned segments to go", lambda: "removed pruned segments" in node.log())
        assert not (folder / "0000000001.jsonl.gz").exists() and list(folder.glob("*.gz"))
        report = json.loads(cli(env, "audit", "verify", "--audit-dir", str(folder), "--output", "json").stdout)
        assert report["valid"] and report["anchor"]["record_seq"] == record["seq"], report
        check_copy_prunes_nothing(clock, backup["backup_id"])
        assert node.stop() == 0


if __name__ == "__main__":
    main(globals())
