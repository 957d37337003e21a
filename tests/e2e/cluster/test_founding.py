"""Who makes a cluster, and who doesn't: first nodes with empty folders, alone, together, or before the others."""
import re
import shutil
import subprocess

from support.harness import BIN, Cluster, Node, main, wait_for

SWITCH = "/v1/kill-switches/DISABLE_NEW"


def founds(node: Node) -> bool:
    return bool((node.status() or {}).get("founding"))


def cluster_ids(cluster: Cluster) -> set[str]:
    return {status["cluster_id"] for status in cluster.statuses().values()}


def test_first_node_with_a_lost_folder_founds_nothing() -> None:
    with Cluster(3) as cluster:
        first, *others = cluster.nodes
        cluster.client().change("POST", f"{SWITCH}/activate", {"reason": "an incident"})
        before = cluster_ids(cluster)
        for node in cluster.nodes:
            node.stop()
        shutil.rmtree(first.data)
        first.start()
        wait_for("the first node to ask", lambda: founds(first))
        refused = first.ask("POST", f"{SWITCH}/reset?timeout=2s", {"reason": "r", "approver": "a@example.com", "root_cause": "c"})
        assert refused.status == 503 and "will create a new cluster" in refused.json()["detail"], refused
        assert first.ask("GET", "/v1/kill-switches?consistency=stale").status == 503
        for node in others:
            node.start()
        wait_for("the first node to see the cluster that there is", lambda: "a cluster exists" in first.log() and not founds(first))
        gone = {"reason": "its folder is lost"}
        assert cluster.client().change("DELETE", f"/v1/ha/members/{first.name}", gone, start=1).status == 200
        wait_for("the first node to join", lambda: cluster_ids(cluster) == before)
        switches = cluster.wait_leader().ask("GET", "/v1/kill-switches").json()["items"]
        assert [s["active"] for s in switches if s["name"] == "DISABLE_NEW"] == [True], switches


def test_three_founders_make_one_cluster() -> None:
    cluster = Cluster(3)
    for node in cluster.nodes[1:]:
        node.config.write_text(node.config.read_text() + "bootstrap: true\n")
    with cluster:  # waits until each knows all three as voters
        assert len(cluster_ids(cluster)) == 1


def test_somebody_confirms_that_there_is_no_cluster() -> None:
    cluster = Cluster(2)
    first = cluster.nodes[0]
    try:
        first.start()
        wait_for("the first node to ask", lambda: founds(first))
        wait_for("its log to name whom it waits for", lambda: cluster.nodes[1].url in first.log())
        assert re.search(rf'no status from this node.* url={cluster.nodes[1].url} why=".*connect', first.log()), first.log()
        told = subprocess.run([str(BIN / "autonomyd"), "--found", "--config", str(first.config)], capture_output=True, text=True, check=False)
        assert told.returncode == 0 and "confirmed" in told.stdout, told
        wait_for("its cluster", lambda: first.status() and first.status()["write_ready"])
        assert not (first.data / "found").exists()
        cluster.nodes[1].start()
        cluster.wait_ready()
    finally:
        cluster.__exit__(None, None, None)


if __name__ == "__main__":
    main(globals())
