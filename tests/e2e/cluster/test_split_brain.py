"""Each class of split brain is made for real, and found from the right nodes with the right evidence."""
import glob
import json
import os
import shutil
import socket
import subprocess
import threading
import time

from support.harness import BIN, Cluster, Node, cli, cli_env, main, wait_for
from support.network import free_port

KEYS = {"split_brain_detected", "detected_at", "complete", "risk", "recommended_action", "epoch_divergence", "holder_mismatch",
        "unclosed_epochs", "state_divergence", "cluster_id_mismatch", "membership_mismatch", "evidence", "unanswered", "committed"}


def look(node):
    """What a node finds, without leaving a record."""
    answer = node.ask("GET", "/v1/ha/split-brain")
    assert answer.status == 200, answer
    return answer.json()


def found(node, kind, about=None, patience_s=30, where=lambda report, evidence: True):
    """Waits until `node` has evidence of this class; that piece of it.
    @param where  what else must hold in the same report. Any report may lack a node that took more than a second to answer."""
    def search():
        try:
            seen.append(look(node))
        except (OSError, AssertionError):  # a node that hears of a later generation starts anew, and ends what it was asked
            return None
        return next((e for e in seen[-1]["evidence"] if e["class"] == kind and about in (None, e["node"]) and where(seen[-1], e)), None)
    seen = []
    try:
        return wait_for(f"{node.name} to find {kind}", search, patience_s)
    except AssertionError as error:
        raise AssertionError(f"{error}; last: {json.dumps(seen[-1:])}") from None


def records(cluster, event):
    answer = cluster.client().change("GET", f"/v1/audit?event_type={event}", None)
    return answer.json()["items"]


def extra_node(cluster, name, text=""):
    """A node beside those of the cluster, at ports of its own."""
    node = Node(cluster, 1)
    node.name, node.folder = name, cluster.folder / f"extra-{name}"
    node.data, node.config, node.log_path = node.folder / "data", node.folder / "config.yaml", node.folder / "log"
    node.port, node.wire_port = free_port(), free_port()
    node.folder.mkdir(parents=True)
    if cluster.security:
        cluster.security.admit(node)
        text += f"security: on\ntls:\n  dir: {node.folder / 'security'}\n"
    node.config.write_text(f"name: {name}\ndata_dir: {node.data}\napi:\n  listen: 127.0.0.1:{node.port}\n"
                           f"wire:\n  listen: 127.0.0.1:{node.wire_port}\n{text}")
    return node


class Wires:
    """What nodes send to each other over the wire goes through here, so that some can be kept apart while HTTP works.

    A node advertises a port of ours. The kernel knows whose process dials it: that tells the side it is on.
    """

    def __init__(self, cluster):
        self.nodes = {}    # advertised port: its node
        self.side = {}     # advertised port: on which side its node is
        self.ports = {}    # (side of who dials, dialled port): the wire port behind it
        self.open = []     # (who dials, dialled port, sockets)
        self.lock = threading.Lock()
        self.listeners = []
        for node in cluster.nodes:
            self.add(node, "a")

    def add(self, node, side, at=None):
        """`node` advertises a port of ours; whoever is on its side finds it there, and behind that of the node `at`."""
        port = free_port()
        text = node.config.read_text()
        listen = f"  listen: 127.0.0.1:{node.wire_port}\n"
        assert listen in text, text
        node.config.write_text(text.replace(listen, f"{listen}  advertise: 127.0.0.1:{port}\n"))
        self.nodes[port], self.side[port] = node, side
        self.ports[port, side] = node.wire_port
        if at:
            self.ports[self.advertised(at), side] = node.wire_port
        listener = socket.create_server(("127.0.0.1", port), backlog=64)
        self.listeners.append(listener)
        threading.Thread(target=self.accept, args=(listener, port), daemon=True).start()

    def advertised(self, node):
        return next(port for port, one in self.nodes.items() if one is node)

    def accept(self, listener, port):
        while True:
            try:
                dialled, _ = listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(dialled, port), daemon=True).start()

    def who_dials(self, port):
        """The advertised port of the node that a connection comes from; None when that has ended."""
        local = f"0100007F:{port:04X}"
        inode = next((row[9] for row in map(str.split, open("/proc/net/tcp", encoding="ascii")) if row[1] == local), None)
        for advertised, node in self.nodes.items():
            for descriptor in glob.glob(f"/proc/{node.process.pid}/fd/*") if node.process else []:
                try:
                    if os.readlink(descriptor) == f"socket:[{inode}]":
                        return advertised
                except OSError:
                    pass  # it was closed meanwhile
        return None

    def serve(self, dialled, port):
        try:
            sender = self.who_dials(dialled.getpeername()[1])
            with self.lock:
                target = self.ports.get((port, self.side.get(sender)))
                if target is None:
                    dialled.close()
                    return
                onward = socket.create_connection(("127.0.0.1", target), 5)
                onward.settimeout(None)
                self.open.append((sender, port, dialled, onward))
            threading.Thread(target=self.pump, args=(onward, dialled), daemon=True).start()
            self.pump(dialled, onward)
        except OSError:
            dialled.close()

    @staticmethod
    def pump(source, sink):
        try:
            while data := source.recv(65536):
                sink.sendall(data)
        except OSError:
            pass
        for end in (source, sink):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def move(self, node, side):
        """The node is alone with those of that side from now on."""
        port = self.advertised(node)
        with self.lock:
            before, self.side[port] = self.side[port], side
            self.ports[port, side] = self.ports.pop((port, before))
            for sender, target, dialled, onward in self.open:
                for end in (dialled, onward) if port in (sender, target) else ():
                    try:
                        end.shutdown(socket.SHUT_RDWR)
                    except OSError:
                        pass
            self.open = [wire for wire in self.open if port not in wire[:2]]

    def close(self):
        for listener in self.listeners:
            listener.close()


def test_healthy_cluster_is_clean():
    with Cluster(3) as cluster:
        for node in cluster.nodes:
            seen = wait_for("everybody's answer", lambda node=node: (s := look(node))["complete"] and s)
            assert set(seen) >= KEYS, KEYS - set(seen)
            assert not seen["split_brain_detected"] and seen["risk"] == "none", seen
            assert seen["recommended_action"] == "none" and seen["unclosed_epochs"] == 1 and seen["evidence"] == [], seen
        env = cli_env(cluster)
        text = wait_for("a verdict", lambda: not (run := cli(env, "ha", "split-brain", "detect", check=False)).returncode and run.stdout)
        for label in ("Split-Brain Detected", "Epoch Divergence", "Holder Mismatch", "Unclosed Epochs"):
            assert label in text, text
        assert not records(cluster, "ha.split_brain.detected")
        watched = subprocess.run(["bash", "-c", f"{BIN}/autonomy ha split-brain detect --watch=500ms --output json | head -n 1"],
                                 env={**os.environ, **env}, capture_output=True, text=True, timeout=60, check=True)
        assert json.loads(watched.stdout)["risk"] == "none", watched
        cluster.nodes[2].kill()  # silence is "unknown", never "clean"

        def missed():
            seen = look(cluster.nodes[0])
            return [u["url"] for u in seen["unanswered"]] == [cluster.nodes[2].url] and seen

        seen = wait_for("n3 alone to be missed", missed)
        assert seen["risk"] == "none" and not seen["complete"], seen
        run = cli(env, "ha", "split-brain", "detect", "--output", "json", check=False)
        assert run.returncode == 6 and json.loads(run.stdout)["complete"] is False, run
        cluster.nodes[1].kill()  # and without a quorum it answers, too
        run = cli(env, "ha", "split-brain", "detect", check=False)
        assert run.returncode == 6 and "unknown: " in run.stdout, run


def test_cloned_folder():
    with Cluster(3) as cluster:
        first, _, third = cluster.nodes
        clone = extra_node(cluster, "n3", f"join:\n  - {first.url}\n")
        third.stop()
        shutil.copytree(third.data, clone.data)
        clone.confirm_move()
        third.start()
        clone.start()
        try:
            evidence = found(first, "cloned_node")
            assert evidence["risk"] == "detected" and evidence["next"], evidence

            def is_committed():  # a search waits only two seconds for its record, and not at all during an election
                run = cli(cli_env(cluster), "ha", "split-brain", "detect", "--output", "json", check=False)
                assert run.returncode in (6, 7), run
                return run.returncode == 7 and json.loads(run.stdout)["committed"]

            wait_for("the finding on record", is_committed)
            cli(cli_env(cluster), "ha", "split-brain", "detect", check=False)
            assert len(records(cluster, "ha.split_brain.detected")) == 1, "the same finding has two records"
        finally:
            clone.kill()


def test_nodes_look_by_themselves():
    """Nobody asks; the record and the metric are there all the same."""
    with Cluster(3, extra="split_brain_search_ms: 300\n") as cluster:
        first, _, third = cluster.nodes
        third.stop()
        third.config.write_text(third.config.read_text().replace("split_brain_search_ms: 300", "split_brain_search_ms: 0"))
        clone = extra_node(cluster, "n3", f"join:\n  - {first.url}\n")
        shutil.copytree(third.data, clone.data)
        clone.confirm_move()
        third.start()
        clone.start()
        try:
            wait_for("a record of the clone", lambda: records(cluster, "ha.split_brain.detected"))
            wait_for("a metric of it", lambda: any(
                b"\nautonomy_split_brain_findings %d" % n in first.ask("GET", "/metrics").body for n in (1, 2)))
        finally:
            clone.kill()


def test_older_copy_of_a_folder():
    with Cluster(3) as cluster:
        first, _, third = cluster.nodes
        third.stop()
        copy = cluster.folder / "copy"
        shutil.copytree(third.data, copy)
        third.start()
        cluster.wait_ready()
        for _ in range(5):
            assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}).status == 200
        cluster.wait_equal()
        time.sleep(0.1)
        third.kill()
        shutil.rmtree(third.data)
        copy.rename(third.data)
        third.start()
        evidence = found(cluster.wait_leader(), "rolled_back_node", "n3")  # not only who refuses it
        assert "resync-node --node n3" in evidence["next"], evidence
        cli(cli_env(cluster), "ha", "split-brain", "recover", "--strategy", "resync-node", "--node", "n3", "--reason", "an old copy")
        cluster.wait_ready()
        wait_for("all to be well", lambda: (s := look(first))["complete"] and s["risk"] == "none")
        assert first.status()


def test_removed_node_that_runs_on():
    with Cluster(3) as cluster:
        cluster.wait_ready()
        leader = cluster.wait_leader()
        gone = next(n for n in cluster.nodes if n is not leader)
        gone.kill()
        assert cluster.client().change("DELETE", f"/v1/ha/members/{gone.name}", {"reason": "its host is gone"}).status == 200
        seen = look(leader)
        assert seen["risk"] == "none", seen
        gone.start()  # it isn't, and nobody tells it
        evidence = found(leader, "membership_mismatch", gone.name, patience_s=60)  # with encryption it is believed when it comes again
        assert evidence["risk"] == "possible", evidence
        assert cli(cli_env(cluster), "ha", "split-brain", "detect", check=False).returncode == 6


def test_second_cluster_at_a_known_address():
    with Cluster(3) as cluster:
        first, _, third = cluster.nodes
        third.stop()
        shutil.rmtree(third.data)
        third.config.write_text("\n".join(line for line in third.config.read_text().splitlines() if "://" not in line and line != "join:")
                                + "\nbootstrap: true\n")
        third.start()
        wait_for("n3 to lead a cluster of its own", lambda: (s := third.status()) and s["write_ready"])
        ours, theirs = first.status()["cluster_id"], third.status()["cluster_id"]
        found(first, "two_clusters", where=lambda seen, e: seen["cluster_id_mismatch"] and ours in e["detail"] and theirs in e["detail"])


def test_quorum_forced_beside_a_majority():
    """n3 is forced to go on alone while the others are down; then they are back, two of three."""
    with Cluster(3) as cluster:
        first, second, third = cluster.nodes
        cluster_id = first.status()["cluster_id"]
        for node in cluster.nodes:
            node.kill()
        subprocess.run([BIN / "autonomyd", "recover", "force-quorum", "--config", third.config, "--cluster-id", cluster_id,
                        "--operator", "oncall@example.com", "--reason", "a mistake"], check=True, capture_output=True)
        for node in cluster.nodes:
            node.start()
        wait_for("n3 to lead alone", lambda: (s := third.status()) and s["write_ready"])
        for node in (third, first):  # the losing side finds it, too
            for loser in (first, second):
                evidence = found(node, "forced_fork", loser.name)
                assert f"resync-node --node {loser.name}" in evidence["next"], evidence
        found(third, "forced_fork", where=lambda seen, _: seen["epoch_divergence"] and seen["recommended_action"] == "resync_node")


def test_store_with_a_changed_value():
    with Cluster(3, extra="scrub:\n  compare_every: 0s\n") as cluster:
        third = cluster.nodes[2]
        setting = {"value": "none", "reason": "r"}
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", setting).status == 200
        cluster.wait_equal()
        assert third.stop() == 0
        state, = glob.glob(f"{third.data}/state.*")
        subprocess.run([BIN / "state_edit", state, "SANDBOX_MODE"], check=True)
        third.start()
        cluster.wait_ready()
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", setting).status == 200  # what was changed takes effect
        for node in cluster.nodes:
            evidence = found(node, "diverged_state", "n3")
            assert "--node n3 --force" in evidence["next"], evidence
        found(cluster.nodes[0], "diverged_state", where=lambda seen, _: seen["state_divergence"] and seen["recommended_action"] == "resync_node")
        cli(cli_env(cluster), "ha", "split-brain", "recover", "--strategy", "resync-node", "--node", "n3", "--force", "--reason", "its store is damaged")
        cluster.wait_ready()
        cluster.wait_equal()
        wait_for("all to be well", lambda: (s := look(cluster.nodes[0]))["complete"] and s["risk"] == "none")


def test_leader_that_does_not_step_down():
    """n1 is cut off, and believes in itself for far longer than the others wait."""
    cluster = Cluster(3)
    wires = Wires(cluster)
    first = cluster.nodes[0]
    first.config.write_text(first.config.read_text().replace("election_timeout_ms: 1500\n", "election_timeout_ms: 30000\n"))
    with cluster:
        if cluster.wait_leader() is not first:
            assert cluster.client().change("POST", "/v1/ha/failover", {"reason": "r", "target_node": "n1"}).status == 200
        wait_for("n1 to lead", lambda: cluster.leader() is first)
        wires.move(first, "alone")
        newer = wait_for("another leader", lambda: next((n for n in cluster.nodes[1:] if (n.status() or {}).get("write_ready")), None))
        evidence = found(newer, "stale_leader", "n1", patience_s=25, where=lambda seen, _: (
            seen["epoch_divergence"] and seen["unclosed_epochs"] == 2 and seen["recommended_action"] == "force_failover"))
        assert evidence["witness"] in ("n2", "n3"), evidence
        follower = next(n for n in cluster.nodes[1:] if n is not newer)  # it passes the limits on
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": follower.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        recover = ("ha", "split-brain", "recover", "--strategy", "promote-leader", "--reason", "two leaders")

        def recoveries():
            return [r["outcome"] for r in newer.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]]

        hasty = cli(env, *recover, "--timeout", "1s", check=False)  # no time for the second round, which would find it
        assert hasty.returncode == 1 and "not known whether somebody leads on" in hasty.stderr, hasty
        failed = wait_for("a search that n1 answers in time",  # nobody mends the wire
                          lambda: "not known whether" not in (r := cli(env, *recover, "--timeout", "6s", check=False)).stderr and r)
        assert failed.returncode == 1 and "n1 still leads in an older epoch" in failed.stderr, failed
        assert recoveries() == ["failure", "pending"], recoveries()

        def mend():  # until then no word reaches it
            wait_for("the recovery on record", lambda: len(recoveries()) > 2)
            wires.move(first, "a")

        mended = threading.Thread(target=mend)
        mended.start()
        run = cli(env, *recover, "--timeout", "60s", "--request-id", "recover-1")
        assert f"{newer.name} leads epoch" in run.stdout and "n1 has stepped down" in run.stdout, run.stdout
        mended.join()
        wait_for("n1 to follow", lambda: (look(newer)["risk"] == "none"))
        again = cli(env, *recover, "--request-id", "recover-1")
        assert again.stdout == run.stdout, "a repeat finds nothing to end any more, and has to tell what became of it"
        other = cli(env, *recover[:-1], "another reason", "--request-id", "recover-1", check=False)
        assert other.returncode == 1 and "stepped down" not in other.stdout + other.stderr, other
    wires.close()


def test_change_that_may_be_committed_is_not_denied():
    """A majority is lost while the leader carries out a change that another node passed on: it isn't true that nothing happened."""
    cluster = Cluster(4)
    wires = Wires(cluster)
    standby = cluster.nodes.pop()
    standby.config.write_text(standby.config.read_text() + "stay_standby: true\n")
    standby.start()  # the first node waits for it, too
    with cluster:
        cluster.nodes.append(standby)
        wait_for("a standby", lambda: any(m["name"] == "n4" and m["reachable"] for m in cluster.wait_leader().status()["members"]))
        dead = next(n for n in cluster.nodes[:3] if n is not cluster.wait_leader())
        dead.kill()
        standby.kill()
        wait_for("their absence to be seen", lambda: sum(not m["reachable"] for m in cluster.wait_leader().status()["members"]) == 2)
        answers = []

        def change(node):
            answers.append(node.ask("PATCH", "/v1/ha/members/n4", {"role": "voter", "force": True, "reason": "it may be back"},
                                    {"X-Autonomy-Timeout-Ms": "60000"}, timeout_s=70))

        asked = cluster.wait_leader()
        assert asked.ask("POST", "/v1/ha/failover", {"reason": "r"}).status == 200
        leader = cluster.wait_leader(other_than=asked)  # a new one gives n4 a second to come back, before it refuses
        asking = threading.Thread(target=change, args=(asked,))
        asking.start()
        wait_for("the change on record", lambda: leader.ask("GET", "/v1/audit?event_type=ha.member.change").json()["items"])
        wires.move(leader, "alone")
        for node in (leader, asked):
            wait_for("the quorum to be lost", lambda node=node: node.ask("GET", "/v1/ha/quorum").json()["quorum_health"] == "lost")
        time.sleep(4)  # an election timeout: the one has stepped down, the other one refuses what it knows to be in no log
        wires.move(leader, "a")
        asking.join()
        assert answers[0].status == 409 and "no majority of the" in answers[0].json()["detail"], answers
    wires.close()


def test_two_copies_of_a_whole_cluster():
    """All folders are copied, and the copies run where they can't hear the originals: both sides have a quorum, and commit."""
    cluster = Cluster(3)
    wires = Wires(cluster)
    with cluster:
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}).status == 200
        for node in cluster.nodes:
            assert node.stop() == 0
        copies = []
        for node in cluster.nodes:
            copy = extra_node(cluster, node.name, f"join:\n  - {node.url}\n")
            shutil.copytree(node.data, copy.data)
            wires.add(copy, "b", at=node)
            copy.confirm_move()
            copies.append(copy)
        try:
            for node in cluster.nodes + copies:
                node.start()
            cluster.wait_ready()
            second = wait_for("the copies to have a leader", lambda: next((c for c in copies if (c.status() or {}).get("write_ready")), None))
            # by chance both sides may have elected the same node in the same term: one more epoch tells them apart
            assert second.ask("POST", "/v1/ha/failover", {"reason": "another history"}).status == 200

            def passed():
                assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}).status == 200
                return cluster.wait_leader().status()["commit_index"] > max(c.status()["commit_index"] for c in copies)

            wait_for("the originals to get past its index", passed)
            evidence = found(copies[0], "dual_commit",
                             where=lambda seen, _: seen["epoch_divergence"] and any(e["class"] == "cloned_node" for e in seen["evidence"]))
            assert evidence["risk"] == "detected", evidence
        finally:
            for copy in copies:
                copy.kill()
    wires.close()


if __name__ == "__main__":
    main(globals())
