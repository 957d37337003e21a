"""Who votes: promoting, demoting, replacing, through dead nodes and leaders that die in the middle."""
import json

from support.harness import Cluster, cli, cli_env, main, wait_for
from support.relay import Link

STANDBY = "stay_standby: true\n"


def wait_margin(cluster):
    """A node that has just started may lack archives, as far as the leader knows."""
    leader = cluster.wait_leader()
    wait_for("a voter to spare", lambda: cli(cli_env(cluster), "cluster", "check", "--server", leader.url, check=False).returncode == 0)
    return leader


def roles(cluster):
    """{name: role} as the leader has it."""
    status = cluster.wait_leader().status() or {"members": []}
    return {m["name"]: m["role"] for m in status["members"]}


def records(cluster, event):
    items = cluster.wait_leader().ask("GET", f"/v1/audit?event_type={event}&limit=1000").json()["items"]
    return [(r["resource"], r["actor"], r["reason"]) for r in reversed(items)]


def change(cluster, method, name, body, patience_s=60):
    """Until somebody has an answer, under one request id; what it was."""
    return cluster.client().change(method, f"/v1/ha/members/{name}", {"reason": "trial", **body}, patience_s=patience_s)


def test_a_demoted_member_stays_standby_until_it_is_promoted():
    with Cluster(3) as cluster:
        env = cli_env(cluster)
        leader = wait_margin(cluster)
        name = next(n.name for n in cluster.nodes if n is not leader)
        run = cli(env, "cluster", "members", "demote", name, "--reason", "a new disk", "--dry-run")
        assert "Nothing was changed" in run.stdout and f"{name} becomes a standby" in run.stdout, run.stdout
        assert roles(cluster)[name] == "voter"
        run = cli(env, "cluster", "members", "demote", name, "--reason", "a new disk")
        assert "Member demoted" in run.stdout, run.stdout
        assert roles(cluster)[name] == "standby"
        cluster.wait_settled()
        assert roles(cluster)[name] == "standby"
        again = leader.ask("PATCH", f"/v1/ha/members/{name}", {"role": "standby", "reason": "again"})
        assert again.status == 200 and again.json()["voters"] == 2, again
        cli(env, "cluster", "members", "promote", name, "--reason", "the disk is in")
        assert roles(cluster)[name] == "voter"
        assert records(cluster, "ha.member.demoted") == [(name, "oncall@example.com", "a new disk")]
        assert records(cluster, "ha.member.promoted")[-1] == (name, "oncall@example.com", "the disk is in")


def test_a_leader_that_is_taken_out_hands_over_first():
    with Cluster(3) as cluster:
        leader = wait_margin(cluster)
        answer = leader.ask("PATCH", f"/v1/ha/members/{leader.name}", {"role": "standby", "reason": "trial"})
        assert answer.status == 200 and answer.json()["role"] == "standby", answer
        next_leader = cluster.wait_leader(other_than=leader)
        assert roles(cluster)[leader.name] == "standby"
        answer = next_leader.ask("DELETE", f"/v1/ha/members/{next_leader.name}", {"reason": "trial", "dry_run": True})
        assert answer.status == 200 and "hands leadership over" in answer.json()["steps"][0], answer
        answer = next_leader.ask("DELETE", f"/v1/ha/members/{next_leader.name}", {"reason": "trial"})
        assert answer.status == 200 and answer.json()["role"] == "removed", answer
        last = cluster.wait_leader(other_than=next_leader)
        now = roles(cluster)
        assert next_leader.name not in now, now
        for verb, body in (("DELETE", {}), ("PATCH", {"role": "standby"})):  # forced or not
            refused = last.ask(verb, f"/v1/ha/members/{last.name}", {"reason": "trial", "force": True, **body})
            assert refused.status == 409 and "only voter" in refused.json()["detail"], refused


def test_a_leader_that_removes_itself_gets_the_answer_over_a_slow_link():
    """With security, the next leader refuses a removed node, so it must not remove it before the request has arrived."""
    cluster, links = Cluster(3, secure=True), []
    for node in cluster.nodes:
        links.append(Link(node.port))
        node.config.write_text(node.config.read_text().replace("api:\n", f"api:\n  advertise_url: https://127.0.0.1:{links[-1].port}\n"))
    with cluster:
        leader = cluster.wait_leader()
        for link in links:
            link.late = 0.1
        answer = leader.ask("DELETE", f"/v1/ha/members/{leader.name}", {"reason": "trial"})
        assert answer.status == 200 and answer.json()["role"] == "removed", answer


def check_removed(env, node):
    """It says of itself that it was removed: to probes, to people, and once in its log."""
    def not_ready():
        answer = node.ask("GET", "/v1/health/read-ready")
        return answer.status == 503 and "was removed from the cluster" in answer.json()["reason"]
    wait_for("it to be out of the balancer's reach", not_ready)
    assert "was removed" in node.ask("GET", "/v1/health/write-ready").json()["reason"]
    stale = node.ask("GET", "/v1/flags?consistency=stale")  # what it had, marked as such
    assert stale.status == 200 and stale.headers["X-Autonomy-Age-Ms"] == "unknown", stale.headers
    said = cli({**env, "AUTONOMY_ORCHESTRATOR_URL": node.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}, "ha", "status").stdout
    assert "REMOVED: " in said and "empty data folder" in said and "bring back" not in said, said
    quorum = node.ask("GET", "/v1/ha/quorum").json()
    assert quorum["quorum_health"] == "lost" and "was removed" in quorum["quorum_loss_reason"], quorum
    answer = node.ask("GET", "/v1/ha/members")  # those of another time: the command line asks the next node
    assert answer.status == 503 and "was removed" in answer.json()["detail"], answer
    members = json.loads(cli({**env, "AUTONOMY_ORCHESTRATOR_URL": f"{node.url},{env['AUTONOMY_ORCHESTRATOR_URL']}"},
                             "cluster", "members", "list", "--output", "json").stdout)
    assert node.name not in [m["name"] for m in members], members


def test_a_removed_node_that_still_runs_says_so():
    with Cluster(3) as cluster:
        env = cli_env(cluster)
        voter = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        standby = cluster.grow(STANDBY)  # never stands for election: it says nothing by itself
        wait_for("a standby that knows the members",
                 lambda: standby.name in [m["name"] for m in (standby.status() or {"members": []})["members"]])
        for node in (standby, voter):
            cli(env, "cluster", "members", "remove", node.name, "--reason", "its host is needed elsewhere")
            check_removed(env, node)
            node.kill()
            node.start()
            wait_for("it to answer", node.status)
            check_removed(env, node)
            assert node.log().count("a member refuses this node as removed") == 2, node.log()  # once each start
        stayed = [n for n in cluster.nodes if n not in (standby, voter)]
        assert all(n.status()["removed"] is None for n in stayed), [n.status() for n in stayed]


def test_a_dead_voter_is_replaced():
    with Cluster(3) as cluster:
        env = cli_env(cluster)
        dead = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        new = cluster.grow()
        cluster.wait_ready()  # a fourth voter, also in the state's record, which the next command goes by
        change(cluster, "PATCH", new.name, {"role": "standby"})
        dead.kill()
        wait_for("its absence to be seen", lambda: not next(
            m for m in cluster.wait_leader().status()["members"] if m["name"] == dead.name)["reachable"])
        refused = cli(env, "cluster", "members", "promote", new.name, "--reason", "too early", check=False)
        assert refused.returncode == 1 and f"{dead.name} is unreachable" in refused.stderr, refused
        run = cli(env, "cluster", "members", "replace", dead.name, "--with", new.name, "--reason", "its host burnt", "--dry-run")
        assert run.stdout.index("taken out") < run.stdout.index("becomes a voter"), run.stdout
        cli(env, "cluster", "members", "replace", dead.name, "--with", new.name, "--reason", "its host burnt")
        now = roles(cluster)
        assert now[new.name] == "voter" and dead.name not in now, now
        assert records(cluster, "ha.member.removed") == [(dead.name, "oncall@example.com", "its host burnt")]
        size = len(dead.log())
        dead.start()  # with its old folder and its old id
        wait_for("the old id to be refused", lambda: "removed" in dead.log()[size:])
        cluster.wait_settled()
        now = roles(cluster)
        assert dead.name not in now, now
        assert not dead.status()["write_ready"], dead.status()


main(globals())
