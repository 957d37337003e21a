"""Faults that last: hung and slow disks, cut and long links. Nodes have the default election timeout unless a test needs its leader to stay."""
import contextlib
import json
import re
import signal
import time

from support.edge import Host
from support.harness import BIN, Cluster, cli, cli_env, in_parallel, main, wait_for
from support.network import free_port
from support.polls import outrun_agent_poll
from support.relay import Link
from agent.test_edge_fleet import enrol
from flags.test_host_flags import Programs

DEFAULT_TIMEOUT = "election_timeout_ms: 300\n"
HANGS_MS = 3_600_000
ALL_FLAGS = "/ofrep/v1/evaluate/flags"


class SickCluster(Cluster):
    """Other nodes reach each node through two proxies, `wire` and `api`. Clients and hosts reach it directly."""

    def __init__(self, *settings, extra=DEFAULT_TIMEOUT):
        super().__init__(3, extra)
        for node, own in zip(self.nodes, settings or ("", "", "")):
            node.wire, node.api = Link(node.wire_port), Link(node.port)
            url = node.url.replace(f":{node.port}", f":{node.api.port}")
            text = node.config.read_text().replace("wire:\n", f"wire:\n  advertise: 127.0.0.1:{node.wire.port}\n")
            node.config.write_text(text.replace("api:\n", f"api:\n  advertise_url: {url}\n") + own)
            disk = {"LD_PRELOAD": str(BIN / "slow-disk.so"), "SLOW_DISK_FILE": str(node.folder / "sync-ms"),
                    "ASAN_OPTIONS": "verify_asan_link_order=0"}
            node.start = lambda start=node.start, disk=disk: start(environment=disk)

    def __enter__(self):
        super().__enter__()
        self.make_people_admins()
        self.change("PUT", "/v1/flags/cart/definition", {"type": "bool", "default": True, "safe": False})
        self.writes = 0
        return self

    def change(self, method, path, body, start=1):
        answer = self.client().change(method, path, body, start=start)
        assert answer.status in (200, 201), answer

    def write(self):
        self.writes += 1
        self.change("PUT", f"/v1/flags/f{self.writes}/definition", {"type": "integer", "default": 0, "safe": 0})

    def make_leader(self, node):
        def leads():
            if (leader := self.wait_leader()) is not node:
                leader.ask("POST", "/v1/ha/failover", {"reason": "test", "target_node": node.name})
            return leader is node
        wait_for(f"{node.name} to lead", leads)

    def press_new_switch(self):
        """A sick node lacks even its definition."""
        self.change("PUT", "/v1/kill-switches/STOP", {"flags": ["cart"]})
        self.change("POST", "/v1/kill-switches/STOP/activate", {"reason": "test"})


def set_sync_ms(node, ms):
    (node.folder / "sync-ms.new").write_text(str(ms))
    (node.folder / "sync-ms.new").rename(node.folder / "sync-ms")


def health(node, check):
    return node.ask("GET", f"/v1/health/{check}").status


def conditions(node):
    return {(row["id"], row["condition"]) for row in node.ask("GET", "/v1/attention?consistency=stale").json()["items"]}


def member(node, name):
    return next(row for row in wait_for("a status", node.status)["members"] if row["name"] == name)


def cart_at(node):
    return node.ask("POST", f"{ALL_FLAGS}/cart", {"context": {}}).json()


@contextlib.contextmanager
def host_at(cluster, nodes):
    """The host must start at the first node, so that node has to know its token and all flags."""
    settings = enrol(cluster, "web-1")
    cluster.wait_equal()
    port = free_port()
    with Host([node.url for node in nodes], flags={"listen": f"127.0.0.1:{port}"}, listed_urls_only=True, **settings) as host:
        programs = Programs(host, port)
        wait_for("flags on the host", lambda: programs.value("cart", {}) is True)
        cluster.wait_equal()
        yield programs


def expect_switch_then_move(cluster, programs, fault):
    cluster.press_new_switch()
    began = time.monotonic()
    wait_for("the switch on the host", lambda: programs.value("cart", {}) is False)
    print(f"# {fault}: the host had the switch after {time.monotonic() - began:.1f} s")
    cluster.write()
    wait_for("a flag that only current nodes have", lambda: programs.value(f"f{cluster.writes}", {}) == 0)


def test_follower_notices_a_frozen_follower():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        asked, frozen = (node for node in cluster.nodes if node is not leader)
        wait_for("its pulse", lambda: member(asked, frozen.name)["round_trip_ms"] is not None)
        frozen.process.send_signal(signal.SIGSTOP)
        wait_for("the other follower to miss it", lambda: not member(asked, frozen.name)["reachable"])
        wait_for("attention to name it", lambda: any(name == f"node/{frozen.name}" for name, _ in conditions(asked)))
        frozen.process.send_signal(signal.SIGCONT)
        wait_for("its return", lambda: member(asked, frozen.name)["reachable"])


def test_follower_with_a_hung_disk():
    with SickCluster() as cluster, host_at(cluster, cluster.nodes) as programs:
        sick, healthy, _ = cluster.nodes
        cluster.make_leader(healthy)
        with outrun_agent_poll(healthy, programs.host):
            tag = wait_for("a current answer", lambda: "stale" not in (tag := sick.ask("POST", ALL_FLAGS, {}).headers["ETag"]) and tag)
            set_sync_ms(sick, HANGS_MS)
            cluster.write()
            wait_for("read-ready to fail", lambda: health(sick, "read-ready") == 503)
            assert sick.ask("POST", ALL_FLAGS, {}, {"If-None-Match": tag}).json()["metadata"]["stale"] is True
            expect_switch_then_move(cluster, programs, "hung disk, already stale")
        wait_for("the switch at the sick node", lambda: cart_at(sick)["value"] is False)
        wait_for("attention to name it", lambda: ("node/n1", "node_stale") in conditions(healthy))
        wait_for("no margin", lambda: (healthy.status() or {}).get("can_lose", {}).get("voters") == 0)
        assert "stale: n1" in cli(cli_env(cluster), "kill-switch", "status", "STOP", "--wait", "40s").stdout

        cli(cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=healthy.url), "kill-switch", "reset", "STOP", "--reason", "fixed",
            "--approver", "lead@example.com", "--root-cause", "a test")
        wait_for("the reset on the host", lambda: programs.value("cart", {}) is True)
        assert cart_at(sick)["value"] is False, "a stale node turned a flag on"
        set_sync_ms(sick, 0)
        wait_for("the node to recover", lambda: health(sick, "current") == 200 and cart_at(sick)["value"] is True)
        wait_for("attention to clear", lambda: ("node/n1", "node_stale") not in conditions(healthy))


def test_leader_with_a_hung_disk():
    """It can't store its successor's term, and must still answer its hosts."""
    with SickCluster() as cluster, host_at(cluster, cluster.nodes) as programs:
        cluster.make_leader(cluster.nodes[0])
        with outrun_agent_poll(cluster.nodes[1], programs.host):
            set_sync_ms(cluster.nodes[0], HANGS_MS)
            expect_switch_then_move(cluster, programs, "hung leader")
        wait_for("read-ready to fail", lambda: health(cluster.nodes[0], "read-ready") == 503)


def test_host_that_knows_only_a_half_cut_node():
    with SickCluster() as cluster, host_at(cluster, cluster.nodes[:1]) as programs:
        sick, healthy, _ = cluster.nodes
        cluster.make_leader(healthy)
        with outrun_agent_poll(healthy, programs.host):
            sick.wire.down()
            cluster.press_new_switch()
            began = time.monotonic()
            wait_for("the switch on the host", lambda: programs.value("cart", {}) is False)
            print(f"# half-cut: the host had the switch after {time.monotonic() - began:.1f} s")
        wait_for("the node to know that it is cut off", lambda: ("node/n1", "node_cut_off") in conditions(sick))
        wait_for("its host to count as behind for a switch that it may lack",
                 lambda: sick.ask("GET", "/v1/kill-switches/DISABLE_NEW/reach").json()["lagging"] == ["web-1"])


def test_node_that_hears_no_other():
    """It can't tell this from a lost quorum. The host and the command line can."""
    with SickCluster() as cluster, host_at(cluster, cluster.nodes) as programs:
        sick, healthy, third = cluster.nodes
        cluster.make_leader(healthy)
        with outrun_agent_poll(healthy, programs.host):
            for link in sick.wire, healthy.api, third.api:
                link.down()
            expect_switch_then_move(cluster, programs, "isolated")
        wait_for("the strict check to fail", lambda: health(sick, "current") == 503)
        assert health(sick, "read-ready") == 200 and cart_at(sick)["metadata"]["stale"] is True

        def second_opinion():
            said = cli(cli_env(cluster), "attention")
            return f"{sick.url} is cut off" in said.stderr and "no majority" not in said.stdout and "Node n1" in said.stdout
        wait_for("attention to ask the others", second_opinion)


def test_visit_to_a_current_node_undoes_no_local_switch():
    """The other nodes never hear of the local switch. The host keeps it, and gets theirs too."""
    with SickCluster(extra="") as cluster:
        sick, healthy, third = cluster.nodes
        for flag, switch in ("search", "LOCAL"), ("later", "LATER"):
            cluster.change("PUT", f"/v1/flags/{flag}/definition", {"type": "bool", "default": True, "safe": False})
            cluster.change("PUT", f"/v1/kill-switches/{switch}", {"flags": [flag]})
        with host_at(cluster, cluster.nodes) as programs:
            cluster.make_leader(healthy)
            for link in healthy.api, third.api:
                link.down()
            assert sick.ask("POST", "/v1/kill-switches/LOCAL/activate-here", {"reason": "test"}).status == 200
            wait_for("the local switch on the host", lambda: programs.value("search", {}) is False)
            sick.wire.down()
            cluster.press_new_switch()
            wait_for("the majority's switch on the host", lambda: programs.value("cart", {}) is False)
            cluster.change("POST", "/v1/kill-switches/LATER/activate", {"reason": "test"})
            wait_for("a later visit", lambda: programs.value("later", {}) is False)
            assert programs.value("search", {}) is False


def test_slow_disks_elect_a_leader():
    with SickCluster() as cluster:
        for node in cluster.nodes:
            set_sync_ms(node, 400)
        cluster.write()
        cluster.wait_leader().kill()
        began = time.monotonic()
        cluster.write()
        print(f"# 400 ms a sync: changes resumed after {time.monotonic() - began:.1f} s")


def test_slow_leader_hands_over():
    with SickCluster(extra="") as cluster:
        slow = cluster.wait_leader()
        set_sync_ms(slow, 400)
        wait_for("another leader", lambda: cluster.write() or cluster.leader() not in (slow, None), 180)


def test_burst_crosses_a_narrow_link_once():
    with SickCluster(extra="") as cluster:
        leader = cluster.wait_leader()
        for node in cluster.nodes:
            node.wire.rate, node.wire.late, node.wire.passed = 2_500_000, 0.04, 0
        big = {"type": "string", "default": "x" * 8000, "safe": ""}
        in_parallel(125, lambda i: cluster.change("PUT", f"/v1/flags/big{i}/definition", big, start=leader.number - 1))
        cluster.wait_equal()
        most = max(node.wire.passed for node in cluster.nodes)
        print(f"# a burst of 1 MB sent {most / 1e6:.2f} MB to a follower")
        assert 1_000_000 < most < 1_500_000, most


def test_zones_priority_and_round_trips():
    with SickCluster("zone: a\nleader_priority: 0\n", "zone: b\n", "zone: a\n", extra="") as cluster:
        reluctant, far, _ = cluster.nodes
        cluster.wait_leader(other_than=reluctant)
        far.wire.late = 0.08
        wait_for("the round trip", lambda: (member(reluctant, "n2")["round_trip_ms"] or 0) >= 75)
        margin = {"voters": 1, "zones": ["b"], "critical_zones": ["a"]}
        env = cli_env(cluster)
        wait_for("the margin", lambda: margin.items() <= json.loads(cli(env, "ha", "status", "--output", "json").stdout)["can_lose"].items())
        wait_for("it in words", lambda: "The cluster does not survive the loss of zone a." in cli(env, "ha", "status").stdout)
        wait_for("it as a metric", lambda: re.search(rb'^autonomy_can_lose_zone{zone="a"} 0$', far.ask("GET", "/metrics").body, re.M))


if __name__ == "__main__":
    main(globals())
