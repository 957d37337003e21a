"""Nodes find a state that differs from the others', and damage that nobody reads, and repair both.
Method: folders of real nodes are changed from outside; what counts is what the nodes then serve, and what their disks hold."""
import json
import re
import subprocess
import threading

from support.harness import BIN, Cluster, cli, cli_env, main, make_records, wait_for
from agent.test_edge_fleet import fleet
from cluster.test_backup import records
from cluster.test_sick_nodes import SickCluster
from rollout.test_release import release
from rollout.test_uploads import pack_large, stored, wait_everywhere

OFTEN = "scrub: {compare_every: 600ms}\n"
NEVER = "scrub: {compare_every: 0s}\n"
PASSES = "scrub: {every: 1s, compare_every: 0s}\n"
SHORT_LOG = "snapshot_entries: 32\ntrailing_entries: 8\n"
SLOW_TRANSFER = "transfer_bytes_per_s: 10\n"


def metric(node, name):
    answer = node.look("/metrics")
    return float(re.findall(rf"^autonomy_{re.escape(name)} (\S+)", answer.body.decode(), re.M)[0]) if answer else 0


def comparisons(node, verdict="agrees"):
    return metric(node, f'state_comparisons_total{{verdict="{verdict}"}}')


def wait_agreed(nodes, more=1):
    for node, before in [(node, comparisons(node)) for node in nodes]:
        wait_for(f"{node.name} to agree with a majority", lambda n=node, b=before: comparisons(n) >= b + more)


def assert_no_alarm(cluster):
    assert not [node.name for node in cluster.nodes if "differ" in node.log()]


def conditions(node):
    answer = node.look("/v1/attention")
    return {row["condition"]: row for row in answer.json()["items"]} if answer else {}


def troubles(node):
    return {row["node"]: row["kind"] for row in (node.status() or {"scrub": {"troubles": []}})["scrub"]["troubles"]}


def state_folder(node):
    folder, = [path for path in node.data.glob("state.*") if "corrupt" not in path.name]
    return folder


def kill_flag(cluster):
    env = cli_env(cluster)
    cli(env, "flags", "define", "checkout", "--type", "bool", "--default", "false", "--safe", "false", "--reason", "r")
    cli(env, "flags", "set", "checkout", "true", "--reason", "r")
    for name in ("stop", "spare"):
        cli(env, "kill-switch", "define", name, "--flags", "checkout")
    cli(env, "kill-switch", "activate", "stop", "--reason", "r")
    cluster.wait_equal()


def evaluate(node):
    """The flag's value for a program; None: the node doesn't say."""
    try:
        answer = node.ask("POST", "/ofrep/v1/evaluate/flags/checkout", {"context": {}})
    except OSError:
        return None
    return answer.json()["value"] if answer.status == 200 else None


def lose_key(node, key, settings):
    assert node.stop() == 0
    subprocess.run([BIN / "state_edit", state_folder(node), "--delete", key], check=True)
    node.configure(settings)
    node.start()


def assert_serves_nothing(node):
    assert evaluate(node) is None
    for path in ("/v1/flags?consistency=stale", "/v1/health/read-ready", "/v1/health/current", "/v1/health/write-ready"):
        assert node.ask("GET", path).status == 503, path
    assert node.ask("POST", "/v1/hosts/h1/sync", {}).status == 503


def test_leader_that_lacks_a_key_stops_serving_and_is_repaired():
    with Cluster(3, extra=NEVER, secure=True) as cluster:
        first, second, third = cluster.nodes
        kill_flag(cluster)
        favoured = OFTEN + "leader_priority: 9\n"
        lose_key(third, "Kstop", favoured + SLOW_TRANSFER)
        wait_for("the killed flag to be on", lambda: evaluate(third) is True)
        wait_for("n3 to lead", lambda: cluster.leader() is third)
        assert "differ" not in third.log(), "without answers there is no difference"
        for node in (first, second):
            node.stop()
            node.configure(OFTEN)
            node.start()
            wait_for(f"{node.name} to be back", lambda n=node: n.look("/v1/health/joined"))
        for restarts in (False, True):
            if restarts:
                third.kill()
                third.start()
            wait_for("n3 to say that it differs", lambda: troubles(third) == {"n3": "differs"})
            leader = cluster.wait_leader(other_than=third)
            assert_serves_nothing(third)
        assert wait_for("the row", lambda: conditions(leader).get("state_differs"))["subject"] == "Node n3"

        assert third.ask("POST", "/v1/kill-switches/spare/activate-here", {"reason": "r"}).status == 200
        wait_for("the switch on record", lambda: (a := leader.look("/v1/kill-switches/spare")) and a.json()["active"])

        other = second if leader is first else first
        other.kill()
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "n3 still votes"},
                                       start=leader.number - 1).status == 200
        other.start()

        third.stop()
        third.configure(favoured)
        third.start()
        wait_for("the repair", lambda: evaluate(third) is False)
        wait_agreed(cluster.nodes)
        wait_for("the row to go", lambda: not any(troubles(node) for node in cluster.nodes))
        assert list(third.data.glob("state.*.corrupt-*")), "the old state is kept"
        repair, = wait_for("the record", lambda: records(first, "ha.node.repaired"))
        assert repair["resource"] == "n3" and "differs" in repair["reason"], repair


def prepare_transfer_from_wrong_leader(cluster):
    """n1 leads and lacks a key. n3 is stopped, and too far behind for the log."""
    first, _, third = cluster.nodes
    kill_flag(cluster)
    third.stop()
    make_records(cluster)
    lose_key(first, "Kstop", OFTEN + SHORT_LOG)
    SickCluster.make_leader(cluster, first)


def test_disputed_state_is_fetched_only_for_an_operator():
    with Cluster(3, extra=OFTEN + SHORT_LOG) as cluster:
        first, second, third = cluster.nodes
        prepare_transfer_from_wrong_leader(cluster)
        wait_for("the dispute", lambda: troubles(first) == {"n1": "disputed", "n2": "disputed"})
        folder = state_folder(third)
        third.start()
        third.wait_logged("an operator must choose")
        SickCluster.make_leader(cluster, second)
        third.stop()
        folder.rename(third.folder / "state-kept")
        third.start()
        wait_for("the chosen state everywhere", lambda: all(evaluate(node) is False for node in cluster.nodes))


def test_copy_has_no_vote_against_a_state_that_it_never_met():
    with Cluster(3, extra=NEVER + SHORT_LOG) as cluster:
        _, second, third = cluster.nodes
        prepare_transfer_from_wrong_leader(cluster)
        third.configure(OFTEN + SHORT_LOG)
        third.start()
        wait_agreed([third])
        assert evaluate(third) is True
        for node in third, second:
            node.stop()
            node.configure(OFTEN + SHORT_LOG)
            node.start()
            cluster.wait_ready()
        wait_for("the dispute", lambda: all(comparisons(node, "disputed") >= 3 for node in cluster.nodes))
        assert evaluate(second) is False


def test_difference_without_a_majority_pages_and_changes_nothing():
    with Cluster(3, extra=OFTEN) as cluster:
        first, second, third = cluster.nodes
        env = cli_env(cluster)
        kill_flag(cluster)
        first.stop()
        lose_key(second, "kspare", OFTEN)
        wait_for("two nodes to notice", lambda: comparisons(second, "disputed") and comparisons(third, "disputed"))
        lose_key(third, "Kstop", OFTEN)
        first.start()
        cluster.wait_ready()
        folders = [state_folder(node) for node in cluster.nodes]
        for node in cluster.nodes:
            wait_for("further comparisons", lambda n=node: comparisons(n, "disputed") >= 3)
            assert conditions(node)["states_disputed"]["rank"] == "harm"
            wait_for("it to serve", lambda n=node: n.look("/v1/health/read-ready"))
        assert folders == [state_folder(node) for node in cluster.nodes]
        said = cli(env, "status", check=False).stdout
        assert "no majority agrees" in said and not re.search("No (known )?problems", said), said
        wait_for("n3 to have the wrong value in its cache", lambda: evaluate(third) is True)

        # As docs/runbooks/damage.md says:
        if cluster.wait_leader() is not first:
            assert cluster.client().change("POST", "/v1/ha/failover", {"reason": "r", "target_node": "n1"}).status == 200
        second.stop()
        state_folder(second).rename(second.folder / "state-kept")
        second.start()
        wait_for("n3 to be outvoted and repaired", lambda: evaluate(third) is False)
        wait_for("the page to end", lambda: not any(troubles(node) for node in cluster.nodes))
        assert all(node.look("/v1/kill-switches/spare") for node in cluster.nodes)


def test_equal_states_agree_when_idle_under_load_and_after_a_transfer():
    with Cluster(3, extra=OFTEN + SHORT_LOG) as cluster:
        cluster.wait_settled()
        cluster.wait_equal()
        index = cluster.wait_leader().status()["commit_index"]
        wait_agreed(cluster.nodes, 3)
        assert cluster.wait_leader().status()["commit_index"] == index, "comparisons add no entries"

        over = threading.Event()

        def write(number):
            while not over.is_set():
                cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}, start=number)
        writers = [threading.Thread(target=write, args=(number,)) for number in range(8)]
        for writer in writers:
            writer.start()
        try:
            wait_agreed(cluster.nodes, 4)
            away = next(node for node in cluster.nodes if node is not cluster.wait_leader())
            index = away.status()["commit_index"]
            away.kill()
            wait_agreed([node for node in cluster.nodes if node is not away])
            wait_for("the log to move on", lambda: cluster.wait_leader().status()["snapshot_index"] > index + 200)
            away.start()
            wait_agreed(cluster.nodes, 2)
        finally:
            over.set()
            for writer in writers:
                writer.join()
        assert away.wait_logged("installed")
        assert_no_alarm(cluster)


def wait_pass(node):
    before = metric(node, "scrub_passed_time_seconds")
    wait_for(f"a pass at {node.name}", lambda: metric(node, "scrub_passed_time_seconds") > before)


def test_pass_finds_damage_in_old_records_and_outlives_restarts():
    with Cluster(3, extra=NEVER + SHORT_LOG) as cluster:
        node = cluster.nodes[2]
        cli(cli_env(cluster), "flags", "set", "SANDBOX_MODE", "none", "--reason", "an old record")
        make_records(cluster, 200)
        cluster.wait_equal()
        node.stop()
        node.configure(PASSES + SHORT_LOG)
        node.start()
        wait_pass(node)
        table = next(path for path in state_folder(node).glob("*.sst") if b"an old record" in path.read_bytes())
        with open(table, "r+b") as file:
            file.seek(table.read_bytes().index(b"an old record"))
            file.write(b"A")
        wait_for("the repair", lambda: list(node.data.glob("state.*.corrupt-*")))
        wait_pass(node)
        assert node.ask("GET", "/v1/audit/verify?consistency=stale").json()["valid"]

        node.stop()
        node.configure("scrub: {every: 24h}\n")
        node.start()
        shown = wait_for("the status", node.status)["scrub"]
        assert shown["passed_at"] and shown["pass_bytes"] > 0, "the last pass is remembered"
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": node.url}
        assert json.loads(cli(env, "ha", "status", "--output", "json").stdout)["scrub"]["passed_at"] == shown["passed_at"]
        assert re.search(rf"Last Pass: +{shown['passed_at']}", cli(env, "ha", "status").stdout)


def spoil(path):
    with open(path, "r+b") as file:
        file.write(b"rot")


def test_damaged_archive_is_fetched_again_or_pages():
    with fleet(1, extra=PASSES) as (cluster, _):
        archive, node = pack_large(cluster, "1", 1), cluster.nodes[1]
        release(cluster, archive)
        wait_everywhere(cluster, archive)
        spoil(stored(node, archive))
        wait_for("the repair", lambda: "archive is corrupt" in node.log() and not stored(node, archive, "!").exists())
        assert stored(node, archive).read_bytes() == archive.path.read_bytes()

        for each in cluster.nodes:
            each.stop()
        for each in cluster.nodes:
            spoil(stored(each, archive))
            each.start()
        wait_for("the page", lambda: list(troubles(node).values()) == ["beyond_repair"] * 3)
        assert "autonomy artifact upload" in wait_for("the row", lambda: conditions(node).get("damage_unrepaired"))["detail"]
        assert all(stored(each, archive, "!").exists() for each in cluster.nodes), "no copy is dropped without a replacement"
        release(cluster, archive)
        wait_everywhere(cluster, archive)
        wait_for("the page to end", lambda: not any(troubles(each) for each in cluster.nodes))


if __name__ == "__main__":
    main(globals())
