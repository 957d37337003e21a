"""Drills and probes on real nodes, with a real agent ."""
import contextlib
import json
import os
import re
import signal
import subprocess
import threading

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.real_faults import has_second_node
from support.released import last_released
from cluster.test_sick_nodes import conditions, host_at
from trail.test_alerts import Receiver

PATIENT = ("--max-gap", "2m", "--max-switch", "2m", "--max-catch-up", "2m")  # no test depends on the machine's speed
FAILED, STOPPED = 12, 13


@contextlib.contextmanager
def supervised_cluster():
    """A thread restarts the nodes that crash, as a service manager would."""
    def restart_crashed():
        while not over.wait(0.2):
            for node in cluster.nodes:
                if node.process and node.process.poll() == -signal.SIGKILL:
                    node.start()
    cluster, over = Cluster(3, "drills: on\n"), threading.Event()
    for node in cluster.nodes:
        node.start = lambda start=node.start: start(environment={"AUTONOMY_SUPERVISED": "1"})
    with cluster:
        thread = threading.Thread(target=restart_crashed)
        thread.start()
        try:
            yield cluster
        finally:
            over.set()
            thread.join()


@contextlib.contextmanager
def in_background(env, *words):
    with subprocess.Popen([BIN / "autonomy", "cluster", *words], env={**os.environ, **env}, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def drill(env, *words, code=0):
    ended = cli(env, "cluster", "drill", *words, check=False, timeout_s=300)
    assert ended.returncode == code, ended
    return ended.stdout if code != 1 else ended.stderr


def records(env):
    return {record["seq"]: record for record in json.loads(cli(env, "audit", "query", "--limit", "500", "--output", "json").stdout)}


def define_cart(env):
    cli(env, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false", "--reason", "test")


def begin_long_fault(env, node, fault):
    """The command line dies, and leaves the drill running."""
    before = node.log().count("injecting a fault")
    with in_background(env, "drill", "--fault", fault, "--node", node.name, "--for", "5m", "--reason", "test") as process:
        wait_for("the fault", lambda: process.poll() is not None or node.log().count("injecting a fault") > before)
        assert process.poll() is None, process.communicate()


def test_leader_survives_each_fault_and_the_report_says_so():
    with supervised_cluster() as cluster:
        env, report = cli_env(cluster), cluster.folder / "drill.html"
        define_cart(env)
        cluster.make_people_admins()
        with host_at(cluster, cluster.nodes) as programs:
            for fault in "handover", "slow-disk", "isolate", "freeze", "crash":
                wait_for("the host to reach two nodes", lambda: has_second_node(programs.host))
                leader = cluster.wait_leader()
                result = json.loads(drill(env, "--fault", fault, "--for", "10s", *PATIENT, "--reason", "<b>Q4</b>", "--report", str(report),
                                          "--output", "json"))
                (one,), (measured,) = result["drill"]["rounds"], result["measurements"]
                waits = {node["name"]: node["longest_wait_ms"] for node in measured["nodes"]}
                print(f"# {fault}: {waits}, switch {measured['switch_ms']} ms, catch-up {measured['catch_up_ms']} ms")
                assert [target["name"] for target in one["targets"]] == [leader.name] != [one["witness"]["name"]], one
                assert measured["hosts"] == 1 and programs.value("cart", {}) is True
                assert fault not in ("isolate", "freeze") or waits[leader.name] >= one["for_ms"] / 2, waits
                assert leader.log().count(f"fault={fault}") == 1
                trail, page = records(env), report.read_text()
                assert trail[one["ended_seq"]]["event_name"] == "ha.drill.round.ended"
                assert trail[result["drill"]["ended_seq"]]["fields"]["verdict"] == "passed"
                assert f"{one['began_seq']} (start)" in page and page.count("<polyline") == 3
                assert re.search("<h1.*kill switch reached 1 host", page) and re.search(r">Test kill switch: \d", page)
                assert "<b>Q4" not in page and not re.search("<script|src=|href=", page)
        assert drill(env, "--list").count("passed") == 5
        assert "changes waited" in drill(env, "--fault", "freeze", "--for", "2s", "--max-gap", "1ms", "--reason", "test", code=FAILED)


def test_operator_kill_switch_and_second_failure_each_stop_a_drill():
    with Cluster(3, "drills: on\n") as cluster:
        pager = Receiver()
        env, (first, second, target) = cli_env(cluster), cluster.nodes
        cli(env, "alerts", "targets", "add", "pager", "--url", pager.url("/"), "--topics", "quorum", "--reason", "test")
        begin_long_fault(env, target, "isolate")
        assert wait_for("an alert", lambda: pager.events("/"))[0]["data"]["drill"] == 1
        assert ("cluster/drill", "drill") in conditions(first)
        assert "drill 1 is running" in drill(env, "--fault", "handover", "--reason", "test", code=1)
        assert drill(env, "--stop") == "Drill 1 is stopped.\n"
        assert "asked for it" in drill(env, "--show", "1", code=STOPPED)
        restored = wait_for("its record", lambda: first.ask("GET", "/v1/audit?event_type=ha.quorum.restored&text=true").json().get("items"))
        assert any(record["text"].startswith(f"During a drill, {target.name} reached no majority") for record in restored), restored

        cluster.wait_equal()
        begin_long_fault(env, target, "unplug")
        define_cart(env)
        cli(env, "kill-switch", "define", "STOP", "--flags", "cart")
        cli(env, "kill-switch", "activate", "STOP", "--reason", "test")
        assert "kill switch STOP was activated" in drill(env, "--show", "2", code=STOPPED)

        cluster.wait_equal()
        begin_long_fault(env, target, "freeze")
        second.kill()
        assert f"{second.name} doesn't answer" in drill(env, "--show", "3", "--timeout", "1m", code=STOPPED)
        define_cart(env)
        assert f"{second.name} doesn't answer" in drill(env, "--fault", "freeze", "--reason", "test", code=1)


def test_unsafe_drills_are_refused():
    cluster = Cluster(3)
    for node, own in zip(cluster.nodes, ("zone: a\ndrills: {faults: on, every: 90d}\n", "zone: a\ndrills: on\n", "zone: b\n")):
        node.config.write_text(node.config.read_text() + own)
    with cluster:
        env = cli_env(cluster)
        for words, why in {"--fault freeze --zone a": "no quorum without zone a", "--fault crash --node n1": "nothing would restart n1",
                           "--fault isolate --node n3": "n3 allows no faults", "--fault freeze --node n9": "no voter is named n9",
                           "--fault freeze --node n1 --for 6m": "5 minutes", "--node follower": "only the leader"}.items():
            assert why in drill(env, *words.split(), "--reason", "test", code=1), words
        assert "freeze n1" in drill(env, "--fault", "freeze", "--node", "n1", "--dry-run")
        drill(env, "--report", str(cluster.folder / "missing/drill.html"), "--reason", "test", code=2)
        assert json.loads(drill(env, "--list", "--output", "json")) == []

        for _ in range(2):
            assert drill(env, *PATIENT, "--reason", "test", "--request-id", "once").startswith("Drill 1 passed")
        assert ("cluster/drill-due", "drill_due") in conditions(cluster.nodes[0])
        drill(env, "--fault", "isolate", "--node", "n2", "--for", "1s", *PATIENT, "--reason", "test")
        wait_for("no drill to be due", lambda: ("cluster/drill-due", "drill_due") not in conditions(cluster.nodes[0]))
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "test")
        assert "DISABLE_NEW is on" in drill(env, "--dry-run", code=1)
        cli(env, "incident", "open", "checkout errors")
        assert "incident 1 is open" in drill(env, "--fault", "handover", "--reason", "test", code=1)


def test_only_an_admin_injects_faults():
    with Cluster(3, "drills: on\n", secure=True) as cluster:
        admin, operator = (cli_env(cluster, AUTONOMY_TOKEN=cluster.security.issue(cluster.wait_leader(), name)) for name in ("ann", "bob"))
        for name, role in ("ann", "admin"), ("bob", "operator"):
            cli(admin, "access", "assign", name, role, "--reason", "test")
        for words in ("--fault", "freeze", "--reason", "test"), ("--all", "--dry-run"):
            drill(operator, *words, code=4)
        assert "nothing would restart n1" in drill(admin, "--all", "--dry-run")
        drill(operator, *PATIENT, "--reason", "test")


def test_power_cut_stops_a_drill_for_good():
    with Cluster(3, "drills: on\n") as cluster:
        env, target = cli_env(cluster), cluster.nodes[2]
        begin_long_fault(env, target, "isolate")
        for node in cluster.nodes:
            node.process.send_signal(signal.SIGSTOP)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        drill(env, "--show", "1", code=STOPPED)
        cluster.wait_equal()
        assert target.log().count("injecting a fault") == 1


def test_probe_sees_a_leader_die_and_leaves_two_records():
    with Cluster(3) as cluster:
        env = cli_env(cluster)
        define_cart(env)
        flags, before, leader = cli(env, "flags", "list").stdout, max(records(env)), cluster.wait_leader()
        with in_background(env, "probe", "--for", "10m", *PATIENT[:4], "--trace", "--output", "json") as probe:
            next(line for line in probe.stderr if line.endswith(f" {leader.name}\n"))
            leader.kill()
            next(line for line in probe.stderr if line.split()[2] != "0")
            probe.send_signal(signal.SIGINT)
            result = json.loads(probe.communicate()[0])
        assert probe.returncode == 0 and result["measurements"][0]["gap_ms"] > 0, result
        assert flags == cli(env, "flags", "list").stdout
        own = [seq for seq, record in records(env).items() if seq > before and not record["event_name"].startswith("ha.leader")]
        assert sorted(own) == [result["probe"]["started_seq"], result["probe"]["ended_seq"]], records(env)


def test_program_that_misses_the_switch_fails_a_probe():
    def fetch_after_notice():
        etag = json.loads(next(line for line in stream if line.startswith(b"data:"))[5:])["etag"]
        return node.ask("POST", f"/ofrep/v1/evaluate/flags?flagConfigEtag={etag}", {}).json()["flags"]
    with Cluster(1) as cluster:
        env, node = cli_env(cluster), cluster.wait_leader()
        connection = node.connect()
        connection.request("GET", "/ofrep/v1/events", headers=node.headers())
        stream = connection.getresponse()
        flags = fetch_after_notice()
        with in_background(env, "probe", "--for", "1s", *PATIENT[:4], "--output", "json") as probe:
            assert fetch_after_notice() == flags
            assert json.loads(probe.communicate()[0])["measurements"][0]["programs"] == 1 and probe.returncode == 0
        ended = cli(env, "cluster", "probe", "--for", "1s", *PATIENT[:2], "--max-switch", "3s", check=False)
        assert ended.returncode == FAILED and "the test switch didn't reach" in ended.stdout, ended


def test_probe_beside_a_rolling_upgrade():
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.program = str(last_released())
    with cluster, in_background(cli_env(cluster), "probe", "--for", "10m", *PATIENT[:2]) as probe:
        assert "Measuring" in probe.stderr.readline()
        for node in cluster.nodes:
            assert node.stop() == 0
            node.program = "autonomyd"
            node.start()
            cluster.wait_ready()
        wait_for("the new level", lambda: cli(cli_env(cluster), "cluster", "upgrade", "finish", "--reason", "test", check=False).returncode == 0)
        probe.send_signal(signal.SIGINT)
        print(probe.communicate()[0])
        assert probe.returncode == 0
        assert not [record for record in records(cli_env(cluster)).values() if "incident" in record["event_name"]]


if __name__ == "__main__":
    main(globals())
