"""A used-up quota, which no look at the free space shows: as with a full disk, writes are refused, reads go on, and so does the node."""
import pathlib
import subprocess
import time

from support.harness import ROOT, Answer, Cluster, Node, main, wait_for

HELD_S = 30  # longer than a store is waited for while there is space


def define(node: Node, key: str) -> Answer:
    return node.ask("PUT", f"/v1/flags/{key}/definition", {"type": "string", "default": "d", "reason": "quota"}, timeout_s=20)


def start_with_quota(node: Node) -> pathlib.Path:
    """The file that says that it is used up."""
    library, exceeded = node.folder / "quota.so", node.folder / "exceeded"
    if not library.exists():
        subprocess.run(["cc", "-shared", "-fPIC", "-o", str(library), str(ROOT / "tests/support/quota.c"), "-ldl"], check=True)
    node.start(environment={"LD_PRELOAD": str(library), "QUOTA_EXCEEDED": str(exceeded), "QUOTA_FOLDER": str(node.data),
                            "ASAN_OPTIONS": "detect_leaks=0:verify_asan_link_order=0"})
    return exceeded


def test_exceeded_quota_is_a_full_disk_and_ends_like_one() -> None:
    with Cluster(1, extra="snapshot_entries: 32\ntrailing_entries: 16\n") as cluster:
        node = cluster.nodes[0]
        node.stop()
        exceeded = start_with_quota(node)
        cluster.wait_ready()
        acknowledged, refused = ["before"], None
        assert define(node, "before").status == 201
        exceeded.touch()
        for i in range(5000):
            answer = define(node, f"quota{i}")
            if answer.status in (200, 201):
                acknowledged.append(f"quota{i}")
            elif answer.status != 504:  # one that was under way may be unknown
                refused = answer
                break
        assert refused is not None and refused.status == 507, refused
        end = time.monotonic() + HELD_S
        while time.monotonic() < end:
            assert node.ask("GET", f"/v1/flags/{acknowledged[0]}?consistency=stale").status == 200, "reads go on"
            time.sleep(0.5)
        assert "autonomy_disk_full 1" in node.ask("GET", "/metrics").body.decode()
        exceeded.unlink()

        def writes_again() -> bool:
            if node.process.poll() == 70:  # the supervisor's part
                start_with_quota(node)
            status = node.status()
            return bool(status and status["write_ready"]) and define(node, "after").status in (200, 201)
        wait_for("writes to be taken again", writes_again, patience_s=180)
        for key in acknowledged:
            assert node.ask("GET", f"/v1/flags/{key}").status == 200, key


if __name__ == "__main__":
    main(globals())
