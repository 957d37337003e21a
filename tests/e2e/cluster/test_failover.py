"""Handing leadership over under load fails no write of a client that follows; the gaps are printed."""
import contextlib
import json
import signal
import threading
import time

from support.harness import Cluster, cli, cli_env, main, wait_for

ROUNDS = 20


def test_twenty_failovers_under_load_fail_no_write():
    with Cluster(3) as cluster:
        stop, failures, times = threading.Event(), [], []

        def writer(w):
            client, i = cluster.client(), 0
            while not stop.is_set():
                answer = client.change("PUT", "/v1/flags/PROMPT_MODE", {"value": f"load.{w}.{i}", "reason": "load"}, start=w)
                times.append(time.monotonic())
                if answer.status != 200:
                    failures.append(answer)
                i += 1
                time.sleep(0.01)

        threads = [threading.Thread(target=writer, args=(w,)) for w in range(4)]
        for thread in threads:
            thread.start()
        gaps, holders, epochs = [], [], []
        try:
            for number in range(ROUNDS):
                run = cli(cli_env(cluster), "ha", "failover", "trigger", "--operator", "oncall@example.com", "--reason",
                          f"drill {number}", "--output", "json")
                answer = json.loads(run.stdout)
                assert answer["success"] is True, answer
                assert answer["new_holder"] != answer["previous_holder"], answer
                assert answer["new_epoch"] > answer["previous_epoch"], answer
                assert isinstance(answer["write_gap_ms"], int), answer
                gaps.append(answer["write_gap_ms"])
                holders.append(answer["new_holder"])
                epochs.append(answer["new_epoch"])
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        assert not failures, failures[:3]
        assert epochs == sorted(set(epochs)), "epochs rise"
        gaps.sort()
        print(f"failover: {ROUNDS} rounds, {len(times)} writes, 0 failed; write gap ms p50 {gaps[len(gaps) // 2]}, max {gaps[-1]}")
        cluster.wait_equal()
        leaders = wait_for("a leader", lambda: [n for n, s in cluster.statuses().items() if s["write_ready"]])
        assert len(leaders) == 1, leaders


def test_who_has_handed_over_knows_at_once_that_the_cluster_takes_writes():
    with Cluster(3) as cluster:
        for _ in range(5):
            cluster.wait_equal()
            old = cluster.wait_leader()
            answer = old.ask("POST", "/v1/ha/failover", {"reason": "r"}).json()
            status = old.status()
            assert status["leader"]["epoch"] == answer["new_epoch"] and status["leader"]["acquired_at"], status
            assert status["quorum"]["write_ready"], status


def test_failover_leaves_its_records_and_closes_the_epoch():
    with Cluster(3) as cluster:
        old = cluster.wait_leader()
        answer = old.ask("POST", "/v1/ha/failover", {"reason": "records"})
        assert answer.status == 200, answer
        new = cluster.wait_leader(other_than=old)
        items = new.ask("GET", "/v1/audit?category=ha&limit=1000").json()["items"]
        names = [r["event_name"] for r in items]
        assert "ha.failover.triggered" in names and "ha.leader.resigned" in names and "ha.leader.elected" in names, names
        epochs = new.ask("GET", "/v1/ha/epochs").json()["items"]
        assert [e for e in epochs if not e.get("ended_at")] == epochs[:1], "only the newest epoch is open"
        assert epochs[0]["cause"] == "transfer", epochs[0]


def test_a_dead_replica_forbids_no_failover_and_its_best_successor_is_taken():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        dead, alive = [n for n in cluster.nodes if n is not leader]
        dead.kill()
        with contextlib.closing(leader.connect()) as connection:
            for _ in range(1100):  # more than a successor may lack
                connection.request("PUT", "/v1/flags/SANDBOX_MODE", '{"value": "none", "reason": "r"}',
                                   leader.headers(**{"Content-Type": "application/json"}))
                answer = connection.getresponse()
                assert answer.read() and answer.status == 200, answer.status
        refused = leader.ask("POST", "/v1/ha/failover", {"reason": "to the dead", "target_node": dead.name})
        assert refused.status == 409 and dead.name in refused.json()["detail"], refused
        assert cluster.wait_leader() is leader, "a refused failover changes nothing"
        answer = leader.ask("POST", "/v1/ha/failover", {"reason": "to the living"})
        assert answer.status == 200 and answer.json()["new_holder"] == alive.name, answer
        dead.start()
        cluster.wait_ready()
        cluster.wait_equal()


def test_a_killed_leader_is_noticed_by_its_refused_connection():
    """No timer can have done it: they are at ten seconds."""
    with Cluster(3, extra="election_timeout_ms: 10000\n") as cluster:
        for _ in range(3):
            leader = cluster.wait_leader()
            began = time.monotonic()
            leader.kill()
            cluster.wait_leader(other_than=leader)
            took = time.monotonic() - began
            assert took < 9, f"{took:.1f} s without a leader: only the timers noticed"
            leader.start()
            cluster.wait_ready()


def test_a_drill_goes_there_and_back_and_needs_a_whole_cluster():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        env = cli_env(cluster)
        rows = json.loads(cli(env, "cluster", "drill", "--reason", "monthly", "--output", "json").stdout)
        assert [r["previous_holder"] for r in rows] == [leader.name, rows[0]["new_holder"]] and rows[1]["new_holder"] == leader.name, rows
        assert all(r["success"] and isinstance(r["write_gap_ms"], int) for r in rows), rows
        reasons = [r["reason"] for r in leader.ask("GET", "/v1/audit?event_type=ha.failover.triggered&limit=100").json()["items"]]
        assert reasons.count("monthly") >= 2, reasons
        next(n for n in cluster.nodes if n is not leader).kill()
        # A drill that begins before this would hand over, and fail only on its way back.
        wait_for("the dead one to be missed", lambda: (s := leader.status()) and not all(m["reachable"] for m in s["members"]))
        run = cli({**env, "AUTONOMY_ORCHESTRATOR_URL": leader.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""},
                  "cluster", "drill", "--reason", "r", check=False)
        assert run.returncode == 1 and "is not in contact" in run.stderr and "FROM" not in run.stdout, run
        assert cluster.wait_leader() is leader


def test_failover_of_a_hanging_leader_is_answered_by_its_successor():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        follower = next(n for n in cluster.nodes if n is not leader)
        leader.process.send_signal(signal.SIGSTOP)
        try:  # the one node that is asked passes it on to the leader, which says nothing, and must not wait for it to the end
            answer = follower.ask("POST", "/v1/ha/failover?timeout=50s", {"reason": "it hangs"}, timeout_s=60)
            assert answer.status == 200 and answer.json()["success"], answer
            assert answer.json()["new_holder"] != leader.name, answer
        finally:
            leader.process.send_signal(signal.SIGCONT)
        cluster.wait_equal()


def test_a_failover_to_a_node_that_just_died_says_at_once_that_leadership_stays():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        successor = next(n for n in cluster.nodes if n is not leader)
        wait_for("its promotion on record: only a voter may be named", lambda: successor.name in
                 {r["resource"] for r in leader.ask("GET", "/v1/audit?event_type=ha.member.promoted").json()["items"]})
        successor.kill()
        run = cli(cli_env(cluster), "ha", "failover", "trigger", "--target-node", successor.name, "--reason", "r", "--timeout", "60s", check=False)
        assert run.returncode == 1 and f"leadership stays with {leader.name}" in run.stderr, run
        run = cli(cli_env(cluster), "ha", "failover", "trigger", "--target-node", leader.name, "--reason", "r", check=False)
        assert run.returncode == 1 and f"{leader.name} leads already" in run.stderr, run


def test_failover_needs_a_reason_and_a_successor():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        assert node.ask("POST", "/v1/ha/failover", {}).status == 422
        answer = node.ask("POST", "/v1/ha/failover", {"reason": "nobody else"})
        assert answer.status == 409, answer
        assert cluster.wait_leader() is node


main(globals())
