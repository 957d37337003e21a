"""What health says of the quorum is true at every moment: with voters killed, frozen, and a leader that thaws."""
import signal
import time

from support.harness import Cluster, cli, cli_env, main, wait_for

FLAG = {"type": "string", "default": "d", "safe": "s", "reason": "quorum"}
PATIENT = {"X-Autonomy-Timeout-Ms": "60000"}


def quorum(node):
    return node.ask("GET", "/v1/health/quorum").json()


def assert_lost(node, missing, losses_before):
    """The reason has names, and nobody waits for it until a deadline of a minute."""
    now = wait_for("the loss to be seen and counted",
                   lambda: (q := quorum(node)) and q["quorum_health"] == "lost" and q["detected_loss_count"] > losses_before and q)
    assert now["last_lost_at"] and all(n.name in now["quorum_loss_reason"] for n in missing), now
    assert now["write_block_active"] and not now["write_ready"] and not now["can_accept_protected_writes"], now
    ready = node.ask("GET", "/v1/health/write-ready")
    assert ready.status == 503 and ready.json()["reason"], ready
    assert node.ask("GET", "/v1/health/read-ready").status == 200
    began = time.monotonic()
    for method, path, body in (("PUT", "/v1/flags/refused/definition", FLAG), ("GET", "/v1/flags", None),
                               ("POST", "/v1/ha/failover", {"reason": "r"})):
        answer = node.ask(method, path, body, PATIENT, timeout_s=70)
        assert answer.status == 503 and missing[0].name in answer.json()["detail"], answer
    assert time.monotonic() - began < 20, "refused at once, not at the deadline"
    assert node.ask("GET", "/v1/flags?consistency=stale").status == 200
    change = refusal_s(node, "kill-switch", "reset", "DISABLE_NEW", "--approver", "bob", "--root-cause", "a drill")
    for words in (("ha", "failover", "trigger"), ("cluster", "members", "remove", missing[0].name)):
        assert refusal_s(node, *words) < 5 * change, f"{words} tries on as if it had begun"


def refusal_s(node, *words):
    """How long the command line takes to say that nothing happened."""
    began = time.monotonic()
    refused = cli({**cli_env(node.cluster), "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": "", "AUTONOMY_ORCHESTRATOR_URL": node.url},
                  *words, "--reason", "drill", check=False)
    assert refused.returncode == 1 and "no quorum, so nothing was changed" in refused.stderr, refused
    return time.monotonic() - began


def lose_and_find(how, back):
    with Cluster(3) as cluster:
        for cycle in (1, 2):
            leader = cluster.wait_leader()
            others = [n for n in cluster.nodes if n is not leader]
            wait_for("health", lambda: quorum(leader)["quorum_health"] == "healthy")
            before = quorum(leader)["detected_loss_count"]
            for node in others:
                how(node)
            assert_lost(leader, others, before)
            for node in others:
                back(node)
            cluster.wait_ready()
            now = wait_for("health again", lambda: (q := quorum(leader)) and q["quorum_health"] == "healthy" and q)
            assert now["detected_loss_count"] > before and now["last_restored_at"] >= now["last_lost_at"], now
            wait_for("losses on record", lambda: len(cluster.wait_leader().ask(
                "GET", "/v1/audit?event_type=ha.quorum.lost").json()["items"]) >= cycle)
        assert cluster.wait_leader().ask("GET", "/v1/flags/refused").status == 404, "what was refused never happens"


def test_killed_voters_are_missed_at_once():
    lose_and_find(lambda node: node.kill(), lambda node: node.start())


def test_frozen_voters_are_missed_too():
    lose_and_find(lambda node: node.kill(signal.SIGSTOP), lambda node: node.kill(signal.SIGCONT))


def test_a_node_that_starts_alone_does_not_know_how_old_its_state_is():
    with Cluster(3) as cluster:
        node = cluster.nodes[0]
        for other in cluster.nodes:
            other.kill()
        node.start()
        answer = wait_for("a stale answer", lambda: node.status() and node.ask("GET", "/v1/flags?consistency=stale"))
        assert answer.status == 200 and answer.headers["X-Autonomy-Age-Ms"] == "unknown", answer.headers


def test_a_failover_is_no_loss_of_quorum():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        others = [n for n in cluster.nodes if n is not leader]
        leader.kill()
        seen = set()

        def next_leader():
            seen.update(quorum(n)["quorum_health"] for n in others)
            return cluster.leader()

        wait_for("the next leader", next_leader)
        assert "lost" not in seen, seen
        assert [quorum(n)["detected_loss_count"] for n in others] == [0, 0]


def test_a_leader_that_thaws_claims_nothing():
    with Cluster(3) as cluster:
        frozen = cluster.wait_leader()
        frozen.kill(signal.SIGSTOP)
        try:
            others = [n for n in cluster.nodes if n is not frozen]
            wait_for("another leader", lambda: any((s := n.status()) and s["write_ready"] for n in others))
        finally:
            frozen.kill(signal.SIGCONT)
        claims = [frozen.ask("GET", "/v1/health/write-ready").status for _ in range(30)]
        assert 200 not in claims, claims


def test_a_cluster_of_one_that_stood_still_takes_writes_at_once():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        before = node.status()["term"]

        def ready_after_a_stop():
            node.kill(signal.SIGSTOP)
            time.sleep(1.5)  # longer than an election takes
            node.kill(signal.SIGCONT)
            assert node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}, PATIENT).status == 200
            return node.status()["write_ready"]  # what was said before the write may still be what was known before the stop

        assert any(ready_after_a_stop() for _ in range(5)), "one that doubts itself says no each time"
        assert node.status()["term"] == before


main(globals())
