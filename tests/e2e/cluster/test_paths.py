"""API ports that a firewall blocks while Raft works. The nodes have the default election timeout."""
import contextlib
import time
from collections.abc import Iterator

from support.edge import steady
from support.harness import Cluster, Node, cli, cli_env, main, wait_for
from support.real_faults import Fleet, dropping, nft
from cluster.test_backup import records
from cluster.test_sick_nodes import DEFAULT_TIMEOUT, SickCluster, conditions, health
from rollout.test_release import pack_rules, release, versions


@contextlib.contextmanager
def fleet_led_by_n1(hosts: int) -> Iterator[Fleet]:
    with contextlib.ExitStack() as stack:
        fleet = Fleet(stack, Cluster(3, DEFAULT_TIMEOUT, secure=True))
        fleet.add_hosts(hosts, [node.url for node in fleet.cluster.nodes])
        SickCluster.make_leader(fleet.cluster, fleet.cluster.nodes[0])
        yield fleet


def blocked(node: Node) -> set[str]:
    return {row_id for row_id, condition in conditions(node) if condition == "path_blocked"}


def count_handovers(node: Node) -> int:
    return sum(row["actor"] == "system" for row in records(node, "ha.failover.triggered"))


def test_leader_that_cannot_be_called_hands_over() -> None:
    with fleet_led_by_n1(2) as fleet:
        first, second, _ = fleet.cluster.nodes
        for match in f"tcp dport {first.port}", f"tcp dport {first.port} meta length > 1400", f"tcp sport {first.port} meta length > 1400":
            switch, before = fleet.prepare_switch(), count_handovers(second)
            fleet.wait_for_second_nodes()
            SickCluster.make_leader(fleet.cluster, first)
            with dropping(match):
                began = time.monotonic()
                said = cli(cli_env(fleet.cluster), "kill-switch", "activate", switch, "--reason", "test", check=False)  # at its default timeout
                assert said.returncode == 0, said.stderr
                wait_for("another leader", lambda: 200 in (health(node, "write-ready") for node in fleet.cluster.nodes[1:]))
                print(f"# {match}: another node led after {time.monotonic() - began:.1f} s")
                assert fleet.wait_for_switch(switch, 120)
                wait_for("the row", lambda: blocked(second) == {"path/n1"})
                assert count_handovers(second) > before
            wait_for("the row to go", lambda: not blocked(first))


def change_and_read(node: Node) -> float:
    """Each has a single attempt. Returns the seconds that both took."""
    began, value = time.monotonic(), time.monotonic_ns() // 1000
    for answer in node.ask("PUT", "/v1/flags/count", {"value": value, "reason": "test"}), node.ask("GET", "/v1/flags/count"):
        assert answer.status == 200 and answer.json()["value"] == value, answer
    return time.monotonic() - began


def test_changes_do_not_wait_for_ports_that_are_blocked_one_after_the_other() -> None:
    """A follower's port, then the leader's. Last comes the successor's, after which no handover could help."""
    with fleet_led_by_n1(0) as fleet:
        first, second, third = nodes = fleet.cluster.nodes
        rules = [f"ct mark != 0 tcp dport {node.port}" for node in nodes]
        assert first.ask("PUT", "/v1/flags/count/definition", {"type": "integer", "default": 0}).status == 201
        waits = []

        def has_third_taken_over() -> bool:
            waits.extend(change_and_read(node) for node in (second, third))
            return health(third, "write-ready") == 200

        with dropping(rules[1]):
            wait_for("n2's row", lambda: blocked(first) == {"path/n2"})
            nft(f"add rule ip cut in {rules[0]} drop")
            wait_for("n3 to lead", has_third_taken_over)
            print(f"# {len(waits)} changes, each with a read, until n3 led; the longest took {max(waits):.2f} s")
            nft(f"add rule ip cut in {rules[2]} drop")
            change_and_read(first)
            change_and_read(second)


def test_follower_that_cannot_reach_the_wire_forwards_by_http() -> None:
    """It still hears its leader. The first change goes into the dead connection, and is repeated once that has ended."""
    with fleet_led_by_n1(0) as fleet:
        first, _, third = fleet.cluster.nodes
        assert first.ask("PUT", "/v1/flags/count/definition", {"type": "integer", "default": 0}).status == 201
        with dropping(f"ct mark {third.port} tcp dport {first.wire_port}"):
            change_and_read(third)
        assert first.ask("GET", "/v1/flags/count").json()["version"] == 2


def test_leader_stays_if_no_node_can_be_called() -> None:
    with fleet_led_by_n1(0) as fleet:
        nodes = fleet.cluster.nodes
        with dropping(*(f"ct mark != 0 tcp dport {node.port}" for node in nodes)):
            wait_for("a row for each node", lambda: len(blocked(nodes[0])) == 3)
            assert steady(lambda: count_handovers(fleet.cluster.wait_leader()) == 0, 6)


def test_path_is_named_early_and_its_node_sends_hosts_away_once_it_matters() -> None:
    with fleet_led_by_n1(4) as fleet:
        cluster = fleet.cluster
        _, second, third = cluster.nodes
        with dropping(f"ct mark {third.port} tcp dport {second.port}"):
            wait_for("status to name it", lambda: "n2 can't be called by n3" in cli(cli_env(cluster), "status", check=False).stdout)
            SickCluster.make_leader(cluster, second)
            wait_for("n3 to be stale", lambda: b"can't call the API of the leader" in third.ask("GET", "/v1/health/read-ready").body)
            assert blocked(third) == {"path/n2"}
            release(cluster, pack_rules(cluster, "1"))
            assert versions(fleet.hosts) == ["1"] * 4 and count_handovers(second) == 0
        wait_for("n3 to be current", lambda: health(third, "current") == 200)


if __name__ == "__main__":
    main(globals())
