"""A kill switch gets through nodes that are frozen or full, or whose disk or log output hangs."""
import contextlib
import fcntl
import functools
import json
import os
import re
import signal

from support.harness import Cluster, cli, cli_env, main, wait_for
from support.real_faults import Fleet, unplugged
from cluster.test_sick_nodes import HANGS_MS, SickCluster, cart_at, conditions, host_at, set_sync_ms

SWITCH = "/v1/kill-switches/DISABLE_NEW"
ACTIVATE = ("kill-switch", "activate", "DISABLE_NEW", "--reason", "test")
RESET = {"reason": "fixed", "approver": "lead@example.com", "root_cause": "an index"}
EXIT_UNKNOWN = 5


def metric(node, name):
    return float(re.search(rf"^autonomy_{name} (\S+)$", node.ask("GET", "/metrics").body.decode(), re.M)[1])


def stored_acts(node):
    return list((node.data / "switches").glob("*.act"))


def with_api(cluster, setting):
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text().replace("api:\n", f"api:\n  {setting}\n"))
    return cluster


def connect_agent(stack, node):
    """The answer to an agent's request; its connection stays open and idle."""
    connection = stack.enter_context(contextlib.closing(node.connect()))
    connection.request("GET", "/v1/health", headers={"User-Agent": "edged/0.4.0"})
    answer = connection.getresponse()
    answer.read()
    return answer


def test_hung_disks_hold_up_only_the_answer():
    with SickCluster(extra="") as cluster, host_at(cluster, cluster.nodes[1:2]) as programs:
        env = cli_env(cluster)
        try:
            for node in cluster.nodes:
                set_sync_ms(node, HANGS_MS)

            def says_not_stored():
                run = cli(env, *ACTIVATE, "--local", check=False)
                assert run.returncode != 0, run
                return run.returncode == EXIT_UNKNOWN and "but not stored" in run.stderr
            wait_for("a node's answer", says_not_stored)
            wait_for("every node to obey", lambda: all(cart_at(node)["value"] is False for node in cluster.nodes))
            wait_for("the host to obey", lambda: programs.value("cart", {}) is False)
            set_sync_ms(cluster.nodes[2], 0)
            cli(env, *ACTIVATE, "--local")
            assert stored_acts(cluster.nodes[2])
        finally:
            for node in cluster.nodes:
                set_sync_ms(node, 0)


def test_failed_write_is_forwarded_and_retried():
    with SickCluster(extra="") as cluster:
        cluster.wait_equal()
        node, hung, dead = cluster.nodes
        dead.kill()
        set_sync_ms(hung, HANGS_MS)
        try:
            (node.data / "switches").touch()  # a file in the folder's place
            for _ in range(40):  # more than a node has room for
                answer = node.ask("POST", f"{SWITCH}/activate-here", {"reason": "test"})
                assert (answer.status, answer.json()["code"]) == (504, "not_stored"), answer
            assert cart_at(node)["value"] is False
            wait_for("the other node to obey", lambda: cart_at(hung)["value"] is False)
            (node.data / "switches").unlink()
            wait_for("the retry", lambda: stored_acts(node))
        finally:
            set_sync_ms(hung, 0)


def test_request_at_a_frozen_leader_does_not_undo_the_reset():
    with SickCluster() as cluster:
        frozen, other, _ = cluster.nodes
        cluster.make_leader(frozen)
        cluster.wait_equal()
        env, local = cli_env(cluster), (*ACTIVATE, "--local", "--request-id", "once")
        without_frozen = {**env, "AUTONOMY_ORCHESTRATOR_URL": other.url}
        frozen.kill(signal.SIGSTOP)
        try:
            for command in (ACTIVATE, local):
                cli(env, *command, "--timeout", "10m")  # a third of that would outlast the test
                wait_for("the record", lambda: (now := other.ask("GET", SWITCH).json()).get("active") and "local" not in now)
                cluster.change("POST", f"{SWITCH}/reset", RESET)
        finally:
            frozen.kill(signal.SIGCONT)
        cluster.wait_equal()
        assert cli(without_frozen, *local, "--timeout", "30s", check=False).returncode != 0
        wait_for("the flag to be on", lambda: all(cart_at(node)["value"] is True for node in cluster.nodes))


def test_late_request_does_not_undo_the_reset_of_its_local_activation():
    with SickCluster() as cluster:
        env, once = cli_env(cluster, AUTONOMY_TIMEOUT="30s"), (*ACTIVATE, "--request-id", "once")
        node = cluster.nodes[0]
        cli(env, *once, "--local")
        wait_for("the record", lambda: "local" not in node.ask("GET", SWITCH).json())
        cluster.change("POST", f"{SWITCH}/reset", RESET)
        assert "was reset after this request" in cli(env, *once, check=False).stderr
        assert not node.ask("GET", SWITCH).json()["active"]


def test_local_switch_at_an_isolated_node_reaches_the_others():
    with contextlib.ExitStack() as stack:
        fleet = Fleet(stack, Cluster(3))
        fleet.cluster.wait_equal()
        isolated, other, dead = fleet.cluster.nodes
        env = cli_env(fleet.cluster, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="")
        dead.kill()
        with unplugged(isolated.port, isolated.wire_port, only_from_servers=True):
            assert "not every node" in cli(env, *ACTIVATE, "--local", "--timeout", "30s").stderr
            wait_for("the other node to obey", lambda: other.ask("GET", f"{SWITCH}/reach").json()["active"])


def test_one_command_works_without_a_quorum():
    with SickCluster() as cluster:
        cluster.change("PUT", "/v1/kill-switches/FREEZE", {"artifacts": ["web"]})
        cluster.wait_equal()
        env = cli_env(cluster, AUTONOMY_TIMEOUT="12s")
        for node in cluster.nodes:
            node.wire.down()
        wait_for("the loss", lambda: not any(node.status()["quorum"]["write_ready"] for node in cluster.nodes))
        assert cli(env, "kill-switch", "activate", "FREEZE", "--reason", "test", "--timeout", "4s", check=False).returncode not in (0, 2)
        assert not any(stored_acts(node) for node in cluster.nodes)
        run = cli(env, *ACTIVATE, "--until", "1h", "--output", "json")
        answer = json.loads(run.stdout)
        assert (sorted(answer["obeyed_by"]), answer["majority"], answer["recorded"]) == (["n1", "n2", "n3"], True, False), answer
        assert "--until was lost" in run.stderr, run
        assert all(cart_at(node)["value"] is False for node in cluster.nodes)
        for node in cluster.nodes[1:]:
            node.kill()
        run = cli(env, *ACTIVATE, check=False)
        assert run.returncode == EXIT_UNKNOWN and "only, which is no majority" in run.stdout, run


def test_hosts_leave_room_for_people():
    with with_api(Cluster(2), "connections: 80") as cluster:
        full, other = cluster.nodes
        with contextlib.ExitStack() as stack:
            assert all(connect_agent(stack, full).status == 200 for _ in range(60))
            wait_for("a warning at the other node", lambda: ("node/n1", "node_crowded") in conditions(other))
            assert all(connect_agent(stack, full).status == 200 for _ in range(10))
            refused = connect_agent(stack, full)
            assert (refused.status, refused.will_close) == (503, True)
            cli(cli_env(cluster, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS=""), *ACTIVATE)
        wait_for("the warning to end", lambda: ("node/n1", "node_crowded") not in conditions(other))


def hold_stream(stack, node, host):
    """A second stream that waits for news; None if it was refused."""
    connection = stack.enter_context(contextlib.closing(node.connect()))
    path, headers, tags = f"/v1/hosts/{host}/stops", {**node.headers(), "Content-Type": "application/json"}, {}
    for _ in range(2):  # the second answer has all tags
        connection.request("POST", path, json.dumps(tags), headers)
        answer = connection.getresponse()
        if answer.status in (429, 503):
            return None
        assert answer.status == 200, answer.read()
        tags = {name: value for name, value in json.load(answer).items() if name.endswith("_tag")}
    connection.request("POST", f"{path}?wait=30s", json.dumps(tags), headers)
    return connection


def test_second_streams_yield_first():
    for setting, room, refusal in (("connections: 16", 14, 503), ("connections_per_address: 8", 8, 429)):
        with with_api(Cluster(1), setting) as cluster:
            node = cluster.nodes[0]
            with contextlib.ExitStack() as stack:
                for i in range(room):
                    wait_for("room for a stream", functools.partial(hold_stream, stack, node, f"h{i}"))
                assert hold_stream(stack, node, "late") is None
                assert all(connect_agent(stack, node).status == 200 for _ in range(room))
                assert connect_agent(stack, node).status == refusal
            wait_for("room again", lambda n=node: n.ask("GET", "/metrics").status == 200 and metric(n, "http_host_connections") == 0)
            assert metric(node, "http_second_streams_closed_total") == room


@contextlib.contextmanager
def blocked_log(daemon):
    """Restarts a node or an agent with a full pipe as its output. It must also stop that way."""
    daemon.stop()
    file, daemon.log_path = daemon.log_path, daemon.log_path.with_name("pipe")
    os.mkfifo(daemon.log_path)
    with open(daemon.log_path, "r+b", buffering=0) as pipe:
        pipe.write(bytes(fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ)))
        try:
            daemon.start()
        finally:
            daemon.log_path = file
        yield
        assert daemon.kill(signal.SIGTERM) == 0


def test_blocked_log_stops_neither_node_nor_agent():
    with SickCluster(extra="log_level: debug\n") as cluster, host_at(cluster, cluster.nodes[:1]) as programs:
        with blocked_log(cluster.nodes[0]), blocked_log(programs.host):
            cluster.wait_ready()
            cli(cli_env(cluster), *ACTIVATE)
            wait_for("the node to obey", lambda: cart_at(cluster.nodes[0]).get("value") is False)
            wait_for("the host to obey", lambda: programs.value("cart", {}) is False)


if __name__ == "__main__":
    main(globals())
