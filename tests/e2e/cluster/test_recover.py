"""A majority that is lost for good: one node is forced to go on alone, and the old ones come back as nobody's rivals."""
import http.client
import http.server
import json
import os
import re
import shutil
import signal
import subprocess
import threading
import time

from support.harness import BIN, Cluster, Node, as_root, cli, cli_env, main, wait_for
from support.network import free_port

FLAG = {"type": "string", "default": "d", "safe": "s", "reason": "recover"}
REASON = ("--operator", "oncall@example.com", "--reason", "both other hosts burnt down")


def define(node, key):
    answer = node.ask("PUT", f"/v1/flags/{key}/definition", FLAG)
    assert answer.status in (200, 201), answer


def recover(node, *arguments, code=0):
    """autonomyd recover force-quorum on a node's host."""
    run = subprocess.run([str(BIN / "autonomyd"), "recover", "force-quorum", "--config", str(node.config), *arguments],
                         env=dict(os.environ, ASAN_OPTIONS="detect_leaks=1"), capture_output=True, text=True, timeout=120,
                         check=False)
    assert run.returncode == code, (run.returncode, run.stdout, run.stderr)
    return run


def test_quorum_is_forced_only_when_nobody_else_lives():
    with Cluster(3) as cluster:
        first, second, third = cluster.nodes
        assert "--reason TEXT" in recover(first, "--cluster-id", "any", "--operator", "ann", "--reason", " ", code=2).stderr
        define(cluster.wait_leader(), "kept")
        cluster.wait_equal()
        cluster_id = first.status()["cluster_id"]

        held = recover(first, "--dry-run", code=3)  # it runs
        assert "lock" in held.stderr, held.stderr
        first.stop()
        refused = recover(first, "--cluster-id", cluster_id, *REASON, code=1)
        assert re.search(r"n[23] answers .*two histories", refused.stderr), refused.stderr
        third.kill()
        second.kill(signal.SIGSTOP)  # it answers nothing, and lives
        refused = recover(first, "--dry-run", code=1)
        assert "n2 answers" in refused.stderr and "n3 (voter): doesn't answer" in refused.stdout, refused
        second.kill()

        recover(first, "--cluster-id", cluster_id, code=2)
        wrong = recover(first, "--cluster-id", "0" * 32, *REASON, code=1)
        assert "doesn't belong to cluster 0000" in wrong.stderr, wrong.stderr
        if os.geteuid() == 0:  # root's files would keep the service from starting
            os.chown(first.data, 1, 1)
            assert "run this as `sudo -u " in recover(first, "--dry-run", code=1).stderr
            os.chown(first.data, 0, 0)
        first.data.rename(first.folder / "aside")
        assert "there is no log" in recover(first, "--dry-run", code=1).stderr and not first.data.exists()
        (first.folder / "aside").rename(first.data)
        for pending, why in (("rejoin", "is to join anew"), (".restore-ready", "a restore is staged")):
            (first.data / pending).mkdir()
            assert why in recover(first, "--dry-run", code=1).stderr
            assert why in recover(first, "--cluster-id", cluster_id, *REASON, code=1).stderr
            (first.data / pending).rmdir()
        plan = recover(first, "--dry-run").stdout
        assert cluster_id in plan and "in generation 2 (now 1)" in plan and "May be lost" in plan, plan
        assert "Done" in recover(first, "--cluster-id", cluster_id, *REASON).stdout
        again = recover(first, "--cluster-id", cluster_id, *REASON, code=1)
        assert "the only voter already" in again.stderr, again.stderr

        first.start()
        assert cluster.wait_leader() is first
        status = first.status()
        assert status["cluster_id"] == cluster_id and status["generation"] == 2, status
        assert first.ask("GET", "/v1/flags/kept").status == 200
        define(first, "new")
        records = first.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]
        assert len(records) == 1 and records[0]["actor"] == "oncall@example.com", records
        assert records[0]["fields"]["lost"] == "n2, n3" and records[0]["fields"]["generation"] == "2", records
        assert first.ask("GET", "/v1/audit/verify").status == 200


def test_sound_state_is_enough_when_every_log_is_lost():
    with Cluster(3) as cluster:
        first, second, third = cluster.nodes
        define(cluster.wait_leader(), "kept")
        cluster.wait_equal()
        cluster_id = first.status()["cluster_id"]
        assert [node.stop() for node in cluster.nodes] == [0] * 3
        assert "log is sound" in recover(first, "--from-state", "--dry-run", code=1).stderr
        for manifest in (first.data / "log").glob("MANIFEST-*"):
            manifest.write_bytes(b"\xff" * manifest.stat().st_size)
        shutil.rmtree(second.data / "log")
        shutil.rmtree(third.data / "log")
        (third.data / "mark").unlink()
        (third.data / "state.0").rename(third.data / "state.3")  # as after three transfers
        for node in cluster.nodes:
            node.start()
            assert node.process.wait(60) == 1
            assert node.log().splitlines()[-1].endswith("autonomyd recover force-quorum --from-state"), node.log()[-1500:]
            assert "--from-state" in recover(node, "--dry-run", code=1).stderr
            assert "in generation 2 (now 1)" in recover(node, "--from-state", "--dry-run").stdout

        for table in (second.data / "state.0").glob("*.sst"):
            table.write_bytes(table.read_bytes().replace(b"kept", b"lost"))
        recover(second, "--from-state", "--cluster-id", cluster_id, *REASON, code=1)

        assert "Done" in recover(first, "--from-state", "--cluster-id", cluster_id, *REASON).stdout
        first.start()
        assert cluster.wait_leader() is first
        status = first.status()
        assert status["cluster_id"] == cluster_id and status["generation"] == 2, status
        records = first.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]
        assert len(records) == 1 and records[0]["fields"]["lost"] == "n2, n3", records
        for node in (second, third):
            node.data.rename(node.folder / "aside")
            node.start()
        cluster.wait_ready()
        define(first, "new")
        cluster.wait_equal()
        assert third.ask("GET", "/v1/flags/kept").status == 200


def force_first(cluster):
    """All three are killed, n1 goes on alone; what the others have stays on their disks."""
    first = cluster.nodes[0]
    cluster_id = first.status()["cluster_id"]
    for node in cluster.nodes:
        node.kill()
    recover(first, "--cluster-id", cluster_id, *REASON)
    first.start()
    assert cluster.wait_leader() is first
    return first


def resync(cluster, node, *more, check=True):
    return cli(cli_env(cluster), "ha", "split-brain", "recover", "--strategy", "resync-node", "--node", node.name,
               "--reason", "its quorum was forced elsewhere", *more, check=check)


def check_fenced(cluster, node):
    status = wait_for(f"{node.name} to be fenced", lambda: (s := node.status()) and s["fenced"] and s)
    assert not status["write_ready"] and "a quorum was forced there" in status["fenced"], status
    assert node.ask("PUT", "/v1/flags/lost/definition", FLAG).status == 503
    assert node.ask("GET", "/v1/flags/kept").status == 503
    assert node.ask("GET", "/v1/flags?consistency=stale").status == 200  # what its store had when it was killed
    assert "FENCED" in cli({**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": node.url, **as_root(cluster)}, "ha", "status").stdout
    ready = node.ask("GET", "/v1/health/read-ready")
    assert ready.status == 503 and "forced" in ready.json()["reason"], ready


def check_joined_anew(cluster, node):
    first = cluster.nodes[0]
    assert f"{node.name} has archived its data and joined again" in resync(cluster, node).stdout
    archive, = node.data.glob("archived-*")
    assert (archive / "fence").exists() and (archive / "log").is_dir() and (archive / "mark").exists()
    wait_for(f"{node.name} to be a voter again", lambda: any(
        m["name"] == node.name and m["role"] == "voter" and m["reachable"] for m in (first.status() or {"members": []})["members"]))


def test_old_majority_that_comes_back_is_fenced_and_joins_anew():
    with Cluster(3) as cluster:
        define(cluster.wait_leader(), "kept")
        cluster.wait_equal()
        first = force_first(cluster)
        second, third = cluster.nodes[1:]
        silent = resync(cluster, second, check=False)  # it could be starting: this takes some seconds
        assert silent.returncode == 1 and "doesn't answer" in silent.stderr, silent
        for node in (second, third):  # together they would have a majority of the old generation
            node.start()
        for node in (second, third):
            check_fenced(cluster, node)
        first.kill()  # nobody is left who could tell them
        for node in (second, third):
            node.kill()
            assert "this node is fenced" in recover(node, "--dry-run", code=1).stderr
            node.start()
        for node in (second, third):
            check_fenced(cluster, node)
        first.start()
        assert cluster.wait_leader() is first
        for node in (second, third):
            check_joined_anew(cluster, node)
        cluster.wait_equal()
        assert not (second.data / "rejoin").exists() and not second.status()["fenced"]
        assert second.ask("GET", "/v1/flags/kept").status == 200
        records = first.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]
        assert [r["outcome"] for r in records] == ["success", "pending", "success", "pending", "success"], records
        second.kill()
        second.start()  # an ordinary member: nothing is archived again
        cluster.wait_ready()
        assert len(list(second.data.glob("archived-*"))) == 1


def test_rebuilt_namesake_of_a_node_that_comes_back_is_left_alone():
    with Cluster(3) as cluster:
        first, old = force_first(cluster), cluster.nodes[1]
        new = Node(cluster, 4)  # n2 was rebuilt on another host
        new.name = "n2"
        cluster.nodes.append(new)
        new.configure()
        new.start()

        def is_in():
            return any(m["name"] == "n2" and m["reachable"] for m in (first.status() or {"members": []})["members"])

        wait_for("the new n2 to join", is_in)
        old.start()
        check_fenced(cluster, old)

        def search():
            evidence = first.ask("GET", "/v1/ha/split-brain").json()["evidence"]
            return next((e for e in evidence if e["class"] == "forced_fork" and e["node"] == "n2"), None)

        evidence = wait_for("the old n2 to be found", search)
        assert f"--node {evidence['node_id']} " in evidence["next"], evidence
        assert "no evidence against it" in resync(cluster, new, check=False).stderr
        old.name = evidence["node_id"]
        assert "another member has the same name" in resync(cluster, old).stdout
        wait_for("the old one's archive", lambda: list(old.data.glob("archived-*")))
        assert is_in() and not list(new.data.glob("archived-*"))


def move(node, wire_only=False):
    """Other ports from now on: nobody who knew it finds it there any more."""
    port, wire_port = node.port if wire_only else free_port(), free_port()
    text = node.config.read_text().replace(f"listen: 127.0.0.1:{node.wire_port}\n", f"listen: 127.0.0.1:{wire_port}\n")
    node.config.write_text(text.replace(f"listen: 127.0.0.1:{node.port}\n", f"listen: 127.0.0.1:{port}\n"))
    node.port, node.wire_port = port, wire_port


def fork(cluster, wire_only=False):
    """n1 was forced; where its wire was there is nobody, so the others go on in the old generation. Their leader."""
    first, others = cluster.nodes[0], cluster.nodes[1:]
    cluster_id = first.status()["cluster_id"]
    for node in cluster.nodes:
        node.kill()
    recover(first, "--cluster-id", cluster_id, *REASON)
    move(first, wire_only)
    for node in cluster.nodes:
        node.start()
    wait_for("the forced one to lead", lambda: (s := first.status()) and s["write_ready"])
    return wait_for("the old majority to lead itself", lambda: next((n for n in others if (s := n.status()) and s["write_ready"]), None))


def test_old_majority_finds_out_by_looking():
    with Cluster(3) as cluster:
        old = fork(cluster, wire_only=True)
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": old.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        run = wait_for("a search that n1 answers in time",
                       lambda: (r := cli(env, "ha", "split-brain", "detect", "--output", "json", check=False)).returncode != 6 and r)
        assert run.returncode == 7 and "forced_fork" in run.stdout, run
        assert "was forced without" in wait_for("it to be fenced", lambda: (s := old.status()) and s["fenced"])


def test_old_majority_that_nobody_told_gives_way():
    with Cluster(3) as cluster:
        define(cluster.wait_leader(), "kept")
        cluster.wait_equal()
        first, others, old = cluster.nodes[0], cluster.nodes[1:], fork(cluster)
        define(old, "lost")
        found = wait_for("the fork to be found", lambda: (r := cli(cli_env(cluster), "ha", "split-brain", "detect", "--output", "json",
                                                                 check=False)).returncode == 7 and json.loads(r.stdout))
        assert {e["class"] for e in found["evidence"]} >= {"forced_fork"}, found
        plan = json.loads(cli(cli_env(cluster), "ha", "split-brain", "recover", "--strategy", "manual-reconcile", "--reason", "r").stdout)
        step = next(s for s in plan["steps"] if s["class"] == "forced_fork")
        assert "resync-node" in step["do"] and "archive" in step["loses"], plan
        resync(cluster, old)  # it leads a majority, of a generation that is over
        resync(cluster, next(n for n in others if n is not old))
        assert cluster.wait_ready() is first
        for node in cluster.nodes:
            assert node.ask("GET", "/v1/flags/kept").status == 200 and node.ask("GET", "/v1/flags/lost").status == 404
        assert '"lost"' in "".join(p.read_text() for p in old.data.glob("archived-*/audit/*.jsonl"))


def promote(cluster, node, *more, check=True):
    env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": node.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
    return cli(env, "ha", "split-brain", "recover", "--strategy", "promote-leader", "--reason", "two leaders", *more, check=check)


def test_thawed_leader_gives_way_to_the_newer_one():
    with Cluster(3) as cluster:
        older = cluster.wait_leader()
        older.kill(signal.SIGSTOP)
        newer = wait_for("another leader", lambda: next((n for n in cluster.nodes if n is not older and (s := n.status())
                                                         and s["write_ready"]), None))
        older.kill(signal.SIGCONT)
        run = promote(cluster, older, "--force")  # asked of the node that believed in itself a moment ago
        assert f"{newer.name} leads epoch" in run.stdout, run.stdout
        assert not older.status()["write_ready"] and cluster.wait_leader() is newer
        records = newer.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]
        assert [r["outcome"] for r in records] == ["success", "pending"], records


def test_healthy_cluster_has_nothing_to_recover():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        term = leader.status()["term"]
        refused = wait_for("a search that all answer in time",
                           lambda: "not known whether" not in (r := promote(cluster, cluster.nodes[1], check=False)).stderr and r)
        assert refused.returncode == 1 and "--force" in refused.stderr, refused
        assert "nothing had to be changed" in promote(cluster, cluster.nodes[1], "--force").stdout
        assert cluster.wait_leader() is leader and leader.status()["term"] == term
        plan = cli(cli_env(cluster), "ha", "split-brain", "recover", "--strategy", "manual-reconcile", "--reason", "looking").stdout
        assert json.loads(plan)["steps"] == [] and json.loads(plan)["changed"] is False, plan
        follower = next(n for n in cluster.nodes if n is not leader)
        assert "no evidence against it" in resync(cluster, follower, check=False).stderr
        assert "joined again" in resync(cluster, follower, "--force").stdout
        cluster.wait_ready()
        for node in cluster.nodes:
            if node is not leader:
                node.kill()
        plan = cli({**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": leader.url}, "ha", "split-brain", "recover", "--strategy",
                   "manual-reconcile", "--reason", "without a quorum").stdout
        assert json.loads(plan)["complete"] is False and len(json.loads(plan)["unanswered"]) == 2, plan


def test_node_that_has_no_cluster_yet_is_no_stranger():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        node = next(n for n in cluster.nodes if n is not leader)
        node.kill()
        shutil.rmtree(node.data)
        node.config.write_text(re.sub(r"(https?)://127\.0\.0\.1:\d+", r"\1://127.0.0.1:1", node.config.read_text()).replace("bootstrap: true\n", ""))
        node.start()
        refused = resync(cluster, node, "--force", check=False)
        assert refused.returncode == 1 and "doesn't belong to a cluster yet" in refused.stderr, refused


def lose_orders(node, count, delivered):
    """Others reach the node's API through a proxy, which hangs up on so many orders to join anew. @return it, and the orders"""
    orders = []

    class Proxy(http.server.BaseHTTPRequestHandler):
        def pass_on(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
            is_order = self.path.startswith("/v1/internal/rejoin")
            is_lost = is_order and len(orders) < count
            orders.extend([body] if is_order else [])
            if is_lost and not delivered:
                return
            try:
                answer = node.ask(self.command, self.path, body, dict(self.headers))
            except (OSError, http.client.HTTPException):
                return
            if not is_lost:
                self.send_response_only(answer.status)
                self.end_headers()
                self.wfile.write(answer.body)
        do_GET = do_POST = pass_on

    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    node.config.write_text(node.config.read_text().replace("api:\n", f"api:\n  advertise_url: http://127.0.0.1:{proxy.server_port}\n"))
    return proxy, orders


def test_order_to_join_anew_that_got_no_answer_is_repeated_and_obeyed_once():
    for delivered in (False, True):
        cluster = Cluster(3, secure=False)
        node = cluster.nodes[2]
        proxy, orders = lose_orders(node, 1, delivered)
        with cluster:
            assert "n3 has archived its data and joined again" in resync(cluster, node, "--force").stdout
            cluster.wait_ready()
            assert len(orders) > 1 and len(list(node.data.glob("archived-*"))) == 1, orders
        proxy.shutdown()


def test_order_to_join_anew_that_never_gets_an_answer_is_not_said_to_go_on():
    cluster = Cluster(3, secure=False)
    proxy, _ = lose_orders(cluster.nodes[2], 1000, delivered=False)
    with cluster:
        told = resync(cluster, cluster.nodes[2], "--force", "--timeout", "8s", check=False)
        assert told.returncode != 0 and "didn't answer. Repeat this" in told.stderr, told
    proxy.shutdown()


def test_kill_in_the_middle_leaves_the_old_state_or_the_new_one():
    with Cluster(3) as cluster:
        first = cluster.nodes[0]
        cluster.wait_equal()
        cluster_id = first.status()["cluster_id"]
        for node in cluster.nodes:
            node.kill()
        forced = 0
        for delay_s in [0.002 * i for i in range(20)] + [0.04 * 2**i for i in range(9)]:  # a busy disk needs the long ones
            run = subprocess.Popen([str(BIN / "autonomyd"), "recover", "force-quorum", "--config", str(first.config),
                                    "--cluster-id", cluster_id, *REASON], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            for line in run.stdout:
                if line.startswith("Compare before"):  # the write is next
                    break
            time.sleep(delay_s)
            run.kill()
            run.communicate()
            plan = recover(first, "--dry-run").stdout
            forced = int(re.search(r"in generation \d+ \(now (\d)\)", plan)[1]) - 1
            assert ("(voter): doesn't answer" in plan) != bool(forced), plan  # all of it, or nothing
            if forced:
                break
        assert forced == 1, "it was never done"
        first.start()
        assert cluster.wait_leader() is first
        assert first.status()["generation"] == 2
        assert len(first.ask("GET", "/v1/audit?event_type=ha.split_brain.recovered").json()["items"]) == 1


if __name__ == "__main__":
    main(globals())
