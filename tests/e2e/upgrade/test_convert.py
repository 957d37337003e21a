"""A cluster below the floor is converted by exactly one node, and loses nothing (docs/runbooks/convert.md).

Method: the last release's programs run a folder of an older release, and so stay at its level. Two more nodes join.
"""
import contextlib
import json
import pathlib
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator

from support.harness import BIN, PATIENCE_S, SECURE, Cluster, Node, Skip, as_root, cli, cli_env, main, wait_for
from support.hosts import Host
from support.released import RELEASED, ask, last_released, trail, unpack
from support.small_disk import RESERVE, fill

OLD_DATA, OLD_LEVEL, FLOOR = RELEASED / "0.6.0", 6, 7
SWITCH = "/v1/kill-switches/converted"


@contextlib.contextmanager
def old_cluster(secure: bool = SECURE, extra: str = "", prepare=lambda cluster: None) -> Iterator[Cluster]:
    cluster = Cluster(3, extra=extra, secure=secure)
    prepare(cluster)
    unpack(OLD_DATA, "stopped.tar.xz", cluster.nodes[0].data)
    for node in cluster.nodes:
        node.program = str(last_released())
    with cluster:
        assert level(cluster) == OLD_LEVEL
        change(cluster, "POST", "/v1/rollouts", plan_id="converted", publish=True,
               artifact={"name": "converted", "version": "2", "previous_version": "1", "url": "http://127.0.0.1:1/2.tar"},
               stages=[{"stage_id": "all", "target": {"labels": {"artifact": "converted"}}, "gates": [{"kind": "manual"}]}])
        for flag in "converted", "switched":
            change(cluster, "PUT", f"/v1/flags/{flag}/definition", type="integer", default=0, safe=0)
        change(cluster, "PUT", SWITCH, flags=["switched"])
        cluster.wait_equal()
        yield cluster


def change(cluster: Cluster, method: str, path: str, **body) -> None:
    answer = cluster.client().change(method, path, {"reason": "test", **body})
    assert answer.status in (200, 201), (path, answer)


def write(cluster: Cluster, value: int) -> None:
    change(cluster, "PUT", "/v1/flags/converted", value=value)


def level(cluster: Cluster) -> int:
    return ask(cluster.wait_leader(), "/v1/ha/level")["level"]


def lead(cluster: Cluster, node: Node) -> None:
    if cluster.wait_leader() is not node:
        body = {"reason": "test", "target_node": node.name}
        wait_for(f"{node.name} to lead", lambda: cluster.client().change("POST", "/v1/ha/failover", body).status == 200)


def stop(*nodes: Node) -> None:
    for node in nodes:
        assert node.stop() == 0, node.log()[-2000:]


def start(*nodes: Node, old: bool = False) -> None:
    for node in nodes:
        node.program = str(last_released()) if old else "autonomyd"
        node.start()


def autonomyd(node: Node, *words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([str(BIN / "autonomyd"), *words, "--config", str(node.config)], capture_output=True, text=True, check=False)


def wait_told(node: Node, words: str) -> str:
    return wait_for(f"{words!r} from {node.name}", lambda: words in (said := (node.status() or {}).get("conversion") or "") and said)


def converters(cluster: Cluster) -> list[Node]:
    wait_for("a conversion in a log", lambda: any(" converted index=" in node.log() for node in cluster.nodes))
    return [node for node in cluster.nodes if " converted index=" in node.log()]


def check_converted(cluster: Cluster, before: list[dict]) -> None:
    """Every running node has the same state, and the trail goes on from what the old programs recorded."""
    cluster.wait_ready()
    assert level(cluster) == FLOOR
    change(cluster, "PUT", "/v1/flags/afterwards/definition", type="integer", default=0, safe=0)
    cluster.wait_equal()
    for node, status in cluster.statuses().items():
        assert not status.get("conversion")
        assert [r["hash"] for r in trail(node)[:len(before)]] == [r["hash"] for r in before]


def sync(host: Host) -> dict:
    """One request of its agent, which also returns the history that it has seen."""
    answer = host.ask(host.cluster.wait_leader(), "0s")
    assert answer.status == 200, answer
    said = answer.json()
    said["offers"] = [offer for offer in said["offers"] if offer["name"] == host.artifact]  # the old data has plans for all hosts
    host.obey(said)
    if not host.hold:
        host.seen["history"] = said["history"]
    return said


def make_host(cluster: Cluster) -> Host:
    host = Host(cluster, "converted-1", "1", "converted", {"artifact": "converted"})
    wait_for("the release on the host", lambda: sync(host) and host.version == "2")
    sync(host)
    return host


def crash_unstored(cluster: Cluster, host: Host | None = None) -> tuple[list[dict], int]:
    """Kills the running nodes after a rollback and a kill switch that no state has stored. The trail, and its last stored seq."""
    nodes = [node for node in cluster.nodes if node.process.poll() is None]
    stop(*nodes)
    for node in nodes:
        shutil.copytree(state_folder(node), node.folder / "stored")
    stored = max(json.loads(segment(node).read_text().splitlines()[-1])["seq"] for node in nodes)
    start(*nodes, old=True)
    write(cluster, 7)
    change(cluster, "POST", "/v1/rollouts/converted/recover", strategy="rollback")
    change(cluster, "POST", f"{SWITCH}/activate")
    if host:
        wait_for("the rollback on the host", lambda: sync(host) and host.version == "1")
        sync(host)
    records = trail(cluster.wait_leader())
    wait_for("the records in each audit folder", lambda: all(records[-1]["hash"] in segment(n).read_text() for n in nodes))
    for node in nodes:
        node.kill()
    for node in nodes:  # in case it has just flushed
        folder = state_folder(node)
        shutil.rmtree(folder)
        (node.folder / "stored").rename(folder)
    return records, stored


def state_folder(node: Node) -> pathlib.Path:
    folder, = node.data.glob("state.*")
    return folder


def segment(node: Node) -> pathlib.Path:
    return max((node.data / "audit").glob("*.jsonl"))


def cut_audit_folder(node: Node, last_seq: int) -> None:
    """As a power cut may."""
    text = segment(node).read_text()
    segment(node).write_text(text[:text.index("\n", text.index(f'{{"seq":{last_seq},')) + 1])


def check_emergency_holds(cluster: Cluster) -> None:
    leader = cluster.wait_leader()
    assert ask(leader, "/v1/rollouts/converted")["phase"] == "rolled_back"
    assert ask(leader, SWITCH)["active"]
    assert ask(leader, "/v1/flags/converted")["value"] == 7


def test_a_stopped_secure_cluster_converts_once_and_takes_a_new_node():
    with old_cluster(secure=True) as cluster:
        n1, n2, n3 = cluster.nodes
        refused = autonomyd(n1, "--check-config")
        assert refused.returncode == 1 and "stop all nodes" in refused.stderr, refused
        stop(n3)  # so it is some entries behind
        write(cluster, 1)
        before = trail(cluster.wait_leader())
        stop(n1, n2)
        start(n1, n2)
        wait_told(n1, "It waits for n3")
        shown = cli(cli_env(cluster), "status", check=False)
        assert "--without n3" in " ".join((shown.stdout + shown.stderr).split()), shown
        reason = wait_for("the loss of the quorum", lambda: ask(n1, "/v1/ha/quorum")["quorum_loss_reason"])
        assert "has yet to be converted" in reason and "missing" not in reason, "n2 runs, so nobody should force a quorum"
        unstored = cli(cli_env(cluster, AUTONOMY_TOKEN="aut_issued_just_before_a_crash"), "cluster", "status", check=False)
        assert "It waits for n3" in " ".join(unstored.stderr.split()), unstored
        start(n3)
        check_converted(cluster, before)
        converter, = converters(cluster)
        assert converter is not n3 and (converter.data / "unconverted").is_dir()
        assert all(autonomyd(node, "--check-config").returncode == 0 for node in cluster.nodes)
        assert "No host waits" in cli(cli_env(cluster, **as_root(cluster)), "fleet", "adopt", "--dry-run").stdout
        cluster.grow()  # the log still begins with the old entries
        check_converted(cluster, before)
        assert converters(cluster) == [converter]


def test_the_only_node_that_has_recorded_an_emergency_converts():
    with old_cluster() as cluster:
        witness, *others = sorted(cluster.nodes, key=lambda node: re.search(r"started name=\S+ node=(\S+)", node.log())[1])  # it loses a tie
        host = make_host(cluster)
        before, stored = crash_unstored(cluster, host)
        for node in others:
            cut_audit_folder(node, stored)
        start(*cluster.nodes)
        witness.wait_logged("converting a copy")
        witness.kill()  # before the switch, or just after
        start(witness)
        check_converted(cluster, before)
        check_emergency_holds(cluster)
        assert converters(cluster) == [witness]
        assert not sync(host)["offers"] and not host.hold


def test_the_furthest_node_converts_although_a_member_has_not_heard_of_it():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        stop(n3)
        n4 = Node(cluster, 4)
        cluster.nodes.append(n4)
        n4.configure()
        start(n4, old=True)
        wait_for("the new member's state", lambda: n4.look("/v1/flags/converted"))
        before, stored = crash_unstored(cluster)
        for node in n1, n2:
            cut_audit_folder(node, stored)
        start(*cluster.nodes)
        check_converted(cluster, before)
        check_emergency_holds(cluster)
        assert converters(cluster) == [n4]


def test_nodes_that_have_stored_nothing_convert_their_log():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        before, stored = crash_unstored(cluster)
        for node in cluster.nodes:
            shutil.rmtree(state_folder(node))
        n1.confirm_move()  # only its state knew that it has left the release's address
        cut_audit_folder(n1, stored)
        n1.config.write_text(re.sub(r"join:\n(  - .*\n)+", "", n1.config.read_text()))  # as a founder has it
        start(n2)
        wait_told(n2, "It waits for")
        assert autonomyd(n2, "--check-config").returncode == 1
        start(n1, n3)
        check_converted(cluster, before)
        check_emergency_holds(cluster)
        assert converters(cluster) in ([n2], [n3])


def test_damaged_audit_folders_lose_no_change_and_move_no_host():
    with old_cluster() as cluster:
        host = make_host(cluster)
        before, stored = crash_unstored(cluster, host)
        damaged = next(r for r in before if r["seq"] > stored and r["event_name"].startswith("flag"))
        for node in cluster.nodes[:2]:
            segment(node).write_text(segment(node).read_text().replace(f'"hash":"{damaged["hash"]}', '"hash":"' + "0" * 64))
        shutil.rmtree(cluster.nodes[2].data / "audit")
        start(*cluster.nodes)
        check_converted(cluster, before[:before.index(damaged)])
        check_emergency_holds(cluster)
        converter, = converters(cluster)
        assert "the audit folder is damaged" in converter.log()
        cli(cli_env(cluster), "audit", "verify")
        assert not sync(host)["offers"] and host.version == "1"


def test_short_audit_folders_move_no_host():
    with old_cluster() as cluster:
        host = make_host(cluster)
        before, stored = crash_unstored(cluster, host)
        for node in cluster.nodes:
            cut_audit_folder(node, stored)
        start(*cluster.nodes)
        check_converted(cluster, [record for record in before if record["seq"] <= stored])
        check_emergency_holds(cluster)
        assert not sync(host)["offers"] and host.version == "1"


def test_an_absent_member_is_given_up_and_its_old_program_stops():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        before = trail(cluster.wait_leader())
        stop(*cluster.nodes)
        files = {path: path.stat().st_mtime_ns for path in n1.data.rglob("*")}
        assert autonomyd(n1, "--check-config").returncode == 1
        assert files == {path: path.stat().st_mtime_ns for path in n1.data.rglob("*")}, "the package runs the check as root"
        start(n1)
        wait_told(n1, "force-quorum")
        assert "majority" in autonomyd(n1, "recover", "convert", "--without", "n2,n3").stderr
        start(n2)
        advice = shlex.split(re.search("`autonomyd (.*?)`", wait_told(n1, "--without n3"))[1])
        n1.wait_logged("--without n3")
        for name, why in ("n2", "is running"), ("n9", "no member n9"):
            refused = autonomyd(n1, "recover", "convert", "--without", name)
            assert refused.returncode == 1 and why in refused.stderr, refused
        assert autonomyd(n1, *advice).returncode == 0
        check_converted(cluster, before)
        start(n3, old=True)
        assert n3.process.wait(PATIENCE_S) == 1 and "install the version that the other nodes run" in n3.log()
        start(n3)
        check_converted(cluster, before)
        assert len(converters(cluster)) == 1


def test_a_given_up_member_that_has_stored_the_raise_fetches_the_converted_state():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        lead(cluster, n1)
        before = trail(n1)
        for node in n2, n3:
            stop(node)
            start(node)
            wait_told(node, "No converted state can be had from")
        change(cluster, "POST", "/v1/ha/level", level=FLOOR)
        stop(n2, n3, n1)
        start(n2, n3)
        wait_told(n2, "--without n1")
        assert autonomyd(n2, "recover", "convert", "--without", "n1").returncode == 0
        check_converted(cluster, before)
        start(n1)
        check_converted(cluster, before)
        assert "states differ" not in n1.log()
        cli(cli_env(cluster), "audit", "verify")


def test_an_old_program_does_not_stay_the_leader_of_a_converted_cluster():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        lead(cluster, n3)
        before = trail(n3)
        cluster.wait_equal()
        stop(*cluster.nodes)  # the leader last, so that its log is the longest
        for node in n1, n2:
            node.configure("election_timeout_ms: 60000\n")  # so that neither campaigns
        start(n1, n2)
        wait_told(n1, "--without n3")
        assert autonomyd(n1, "recover", "convert", "--without", "n3").returncode == 0
        for node in n1, n2:
            node.wait_logged("this node has the converted state")
        start(n3, old=True)
        assert n3.process.wait(PATIENCE_S) == 1 and "install the version that the other nodes run" in n3.log()
        assert "calls an election" in n1.log() + n2.log()
        check_converted(cluster, before)


def test_a_forced_quorum_converts_without_the_majority():
    with old_cluster() as cluster:
        survivor, cluster_id = cluster.nodes[1], cluster.wait_leader().status()["cluster_id"]
        before, _ = crash_unstored(cluster)
        start(survivor)
        wait_told(survivor, "force-quorum --dry-run")
        stop(survivor)
        for words in ("--dry-run",), ("--cluster-id", cluster_id, "--reason", "test", "--operator", "oncall@example.com"):
            forced = autonomyd(survivor, "recover", "force-quorum", *words)
            assert forced.returncode == 0, forced
        start(survivor)
        survivor.wait_logged("converting a copy")
        stop(survivor)  # during the conversion, or just after
        start(survivor)
        check_converted(cluster, before)
        check_emergency_holds(cluster)


def test_a_node_that_a_forced_quorum_gave_up_rejoins_by_its_name():
    """The old data has an earlier, removed n3 at another URL."""
    with old_cluster(secure=True) as cluster:
        _, n2, n3 = cluster.nodes
        before, cluster_id = trail(cluster.wait_leader()), n2.status()["cluster_id"]
        stop(*cluster.nodes)
        forced = autonomyd(n2, "recover", "force-quorum", "--cluster-id", cluster_id, "--reason", "test", "--operator", "oncall@example.com")
        assert forced.returncode == 0, forced
        start(n2)
        cluster.wait_ready()
        start(n3)
        n3.wait_logged("--strategy resync-node --node n3")
        cli(cli_env(cluster), "cluster", "split-brain", "recover", "--strategy", "resync-node", "--node", "n3", "--reason", "test",
            "--orchestrator-url", n2.url)
        check_converted(cluster, before)


def test_one_upgraded_node_harms_nothing_and_can_be_taken_back():
    with old_cluster() as cluster:
        n1, n2, n3 = cluster.nodes
        lead(cluster, n1)
        stop(n3)
        start(n3)
        wait_told(n3, "No converted state can be had from")
        for refused in n3.ask("GET", "/v1/flags"), n3.ask("PUT", "/v1/flags/converted", {"value": 9, "reason": "test"}):
            assert refused.status == 503 and b"has yet to be converted" in refused.body, refused
        wait_for("its pulse at the old leader", lambda: "n3 has lost" in str(n1.status()["can_lose"]["flaw"]))
        n2.kill()
        write(cluster, 1)  # only n3 can acknowledge it
        n1.kill()
        start(n2, old=True)  # with a shorter log than n3, which must pass its own on
        assert cluster.wait_leader() is n2
        assert ask(n2, "/v1/flags/converted")["value"] == 1
        start(n1, old=True)
        write(cluster, 2)
        assert not [made for node in (n1, n2) for made in node.data.glob("checkpoints/*")]
        stop(n3)
        start(n3, old=True)
        cluster.wait_ready()
        cluster.wait_equal()
        assert level(cluster) == OLD_LEVEL and " converting " not in n3.log()


def test_a_follower_that_missed_the_raise_fetches_from_the_last_release():
    with old_cluster() as cluster:
        n1, _, n3 = cluster.nodes
        stop(n3)
        change(cluster, "POST", "/v1/ha/level", level=FLOOR)
        cluster.wait_equal()
        assert autonomyd(n1, "--check-config").returncode == 0, "though its state may not have stored the raise yet"
        start(n3)
        check_converted(cluster, trail(cluster.wait_leader()))
        assert " converting " not in n3.log()


def test_a_full_disk_leaves_the_original():
    def mount(cluster: Cluster) -> None:
        node = cluster.nodes[0]
        node.folder.rename(cluster.folder / "settings")
        node.folder.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", str(node.folder)], check=False).returncode:
            raise Skip("a small file system can't be mounted here")
        mounts.callback(subprocess.run, ["umount", "--lazy", str(node.folder)], check=False)
        shutil.copytree(cluster.folder / "settings", node.folder, dirs_exist_ok=True)
        node.log_path = cluster.folder / "n1.log"

    with contextlib.ExitStack() as mounts, old_cluster(extra=RESERVE, prepare=mount) as cluster:
        n1, n2, n3 = cluster.nodes
        before, stored = crash_unstored(cluster)
        for node in n2, n3:
            cut_audit_folder(node, stored)
        start(n1)
        wait_told(n1, "It waits for")
        filler = fill(n1.folder)
        start(n2, n3)
        wait_told(n1, "Make space on its disk")
        wait_told(n2, "n1 converts it")
        for node in cluster.nodes:
            node.kill()
        filler.unlink()
        start(*cluster.nodes, old=True)
        cluster.wait_ready()
        cluster.wait_equal()
        assert level(cluster) == OLD_LEVEL and trail(n1)[:len(before)] == before
        check_emergency_holds(cluster)


if __name__ == "__main__":
    main(globals())
