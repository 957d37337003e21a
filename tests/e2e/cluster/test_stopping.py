"""Can this node be stopped? Archives, links, clocks and settings, with real nodes."""
import datetime
import json
import os
import signal
import threading

from support.edge import Archive, add_file
from support.harness import Cluster, cli, cli_env, main, wait_for
from cluster.test_clock import at
from cluster.test_sick_nodes import conditions


def check(cluster, *words):
    return cli(cli_env(cluster), "cluster", "check", *words, "--timeout", "30s", check=False)


def kinds(node):
    return {condition for _, condition in conditions(node)}


def test_check_knows_which_node_is_needed():
    with Cluster(3) as cluster:
        assert check(cluster, "--wait").returncode == 0
        assert "no member is named" in check(cluster, "--without", "n9", "--wait", "1h").stderr
        leader = cluster.wait_leader()
        frozen, other = (node for node in cluster.nodes if node is not leader)
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=other.url, AUTONOMY_TIMEOUT="30s")
        frozen.kill(signal.SIGSTOP)
        wait_for("a refusal", lambda: f"{frozen.name} is out of contact" in cli(env, "cluster", "check", check=False).stdout)
        assert cli(env, "cluster", "check", "--without", other.name, "--wait", "1s", check=False).returncode == 1
        thaw = threading.Timer(1, frozen.kill, [signal.SIGCONT])
        thaw.start()
        assert "any one voter" in cli(env, "cluster", "check", "--wait").stdout
        thaw.join()
        frozen.kill(signal.SIGSTOP)
        wait_for("a refusal", lambda: f"{frozen.name} is out of contact" in cli(env, "cluster", "check", check=False).stdout)
        assert json.loads(cli(env, "cluster", "check", "--without", frozen.name, "--output", "json").stdout)["passed"]
        leader.kill()
        wait_for("the loss", lambda: "takes no changes" in cli(env, "cluster", "check", "--without", frozen.name, check=False).stdout)
        cli(env, "cluster", "status")


def test_cluster_of_one_passes_while_it_takes_changes():
    with Cluster(1) as cluster:
        assert check(cluster).returncode == check(cluster, "--without", "n1").returncode == 0


def upload(cluster):
    """An archive that a plan needs."""
    archive = Archive(cluster.folder, {"name": "web", "version": "1"}, lambda tar: add_file(tar, "data", os.urandom(3 << 20)))
    env = cli_env(cluster, AUTONOMY_TIMEOUT="60s")
    cluster.make_people_admins()
    cli(env, "artifact", "upload", archive.path)
    cli(env, "rollout", "create", "--plan-id", "p", "--artifact-file", archive.path, "--artifact-url", f"cluster://{archive.sha256}",
        "--stage", "all:100%", "--reason", "test")
    return archive


def test_replacing_every_node_keeps_the_archives():
    with Cluster(3) as cluster:
        archive = upload(cluster)
        for old in list(cluster.nodes):
            new = cluster.grow("stay_standby: true\n")
            env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=new.url, AUTONOMY_TIMEOUT="60s")
            cli(env, "wait", "settled", "--nodes", new.name)
            assert [file.stat().st_size for file in (new.data / "files").glob("*.web")] == [archive.path.stat().st_size]
            cli(env, "cluster", "members", "replace", old.name, "--with", new.name, "--reason", "test", "--yes")
            old.kill()


def test_last_copies_of_an_archive_are_not_removed():
    with Cluster(1) as cluster:
        upload(cluster)
        env = cli_env(cluster, AUTONOMY_TIMEOUT="60s")
        new = cluster.grow("stay_standby: true\nfiles: {total_bytes: 1}\n")
        wait_for("its first look", lambda: "lacks an archive" in new.log())
        assert "has yet to copy" in cli(env, "wait", "settled", "--nodes", new.name, "--timeout", "2s", check=False).stderr
        refused = cli(env, "cluster", "members", "replace", "n1", "--with", new.name, "--reason", "test", "--yes", check=False)
        assert refused.returncode == 1 and "n2 has yet to copy uploaded archives" in refused.stderr, refused


def test_node_knows_at_once_that_it_lacks_a_new_archive():
    with Cluster(1) as cluster:
        new = cluster.grow("stay_standby: true\nfiles: {total_bytes: 1}\n")
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=new.url, AUTONOMY_TIMEOUT="60s")
        cli(env, "wait", "settled", "--nodes", new.name)
        upload(cluster)
        assert "has yet to copy" in cli(env, "wait", "settled", "--nodes", new.name, "--timeout", "2s", check=False).stderr


def test_one_wrong_clock_moves_no_date_after_a_power_cut():
    with Cluster(3) as cluster:
        wrong, right, late = cluster.nodes
        start_at = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
        plan = {"plan_id": "p", "artifact": {"name": "app", "version": "2"}, "stages": [{}], "publish": True,
                "start_at": start_at.strftime("%Y-%m-%dT%H:%M:%SZ"), "reason": "test"}
        phase = cluster.client().change("POST", "/v1/rollouts", plan).json()["phase"]
        cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        right.config.write_text(right.config.read_text() + "leader_priority: 0\n")
        wrong.start(environment=at("+2d"))
        right.start()
        wait_for("the wrong clock to lead", lambda: (wrong.status() or {}).get("write_ready"), 120)
        wait_for("a warning", lambda: "clocks_disagree" in kinds(right))
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "test"}).status == 200
        late.start()
        wait_for("the wrong clock to be named", lambda: ("clock/n1", "clock_off") in conditions(right))
        wait_for("its own metric", lambda: b'autonomy_node_warning{kind="clock_off"} 1' in wrong.ask("GET", "/metrics").body)
        assert right.ask("GET", "/v1/rollouts/p").json()["phase"] == phase


def test_settings_that_differ_are_named():
    with Cluster(3) as cluster:
        odd = cluster.nodes[2]
        odd.stop()
        odd.config.write_text(odd.config.read_text() + "remove_dead_after: 1h\n")
        odd.start()
        wait_for("a warning", lambda: ("settings/n3", "settings_differ") in conditions(cluster.nodes[0]))
        assert ("settings/n1", "settings_differ") not in conditions(cluster.nodes[0])
        assert "another remove_dead_after" in cli(cli_env(cluster), "status", "--timeout", "30s").stdout


if __name__ == "__main__":
    main(globals())
