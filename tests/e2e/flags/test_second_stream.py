"""Real agents with two nodes each: kill switches, resets and rollbacks arrive while the home node is frozen, and hosts outlive their `urls`."""
import contextlib
import json
import time

from edge import Host, steady, text_of
from harness import Cluster, cli, cli_env, main, wait_for
from real_faults import stopped
from agent.test_edge_fleet import enrol
from flags.test_flags import RESET

SWITCH = "/v1/kill-switches/STOP"


def change(cluster, node, method, path, body):
    answer = cluster.client().change(method, path, body, start=node.number - 1)
    assert answer.status in (200, 201), answer


@contextlib.contextmanager
def cluster_with_switch(nodes=3):
    """Yields the cluster, and the settings with web-1's token."""
    with Cluster(nodes) as cluster:
        cluster.make_people_admins()
        change(cluster, cluster.nodes[0], "PUT", "/v1/flags/cart/definition", {"type": "bool", "default": True, "safe": False})
        change(cluster, cluster.nodes[0], "PUT", SWITCH, {"flags": ["cart"]})
        token = enrol(cluster, "web-1")
        cluster.wait_equal()
        yield cluster, token


def cart(host):
    flag = json.loads(text_of(host.state / "flags.json") or "{}").get("flags", {}).get("cart")
    return flag and flag["variants"][flag["defaultVariant"]]


def contact(host):
    return host.read("/v1/status")["control_plane"]


def wait_for_two_nodes(host):
    wait_for("flags on the host", lambda: cart(host) is True)
    wait_for("its second stream", lambda: contact(host)["second_url"])


def press_and_reset(cluster, node, host):
    for verb, body, value in ("activate", {"reason": "test"}, False), ("reset", {**RESET, "force": True}, True):
        change(cluster, node, "POST", f"{SWITCH}/{verb}", body)
        began = time.monotonic()
        wait_for(f"{verb} on the host", lambda value=value: cart(host) is value)
        print(f"# {verb} arrived after {time.monotonic() - began:.2f} s")


def test_switch_and_reset_pass_a_frozen_home_node():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        wait_for_two_nodes(host)
        with stopped(cluster.nodes[2]):
            press_and_reset(cluster, cluster.nodes[0], host)
        assert "moved to the second node" in host.log() and "Timeout" not in host.log()
        change(cluster, cluster.nodes[0], "POST", f"{SWITCH}/activate", {"reason": "test"})
        cli(cli_env(cluster), "kill-switch", "status", "STOP", "--wait", "60s", timeout_s=90)


def test_restarted_agent_finds_the_nodes_that_it_has_learned():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        wait_for("the stored addresses", lambda: cluster.nodes[0].url in text_of(host.state / "nodes"))
        host.kill()
        cluster.nodes[2].kill()
        host.start()
        press_and_reset(cluster, cluster.nodes[0], host)


def test_refused_twin_gets_the_switch_and_counts_until_then():
    def is_everywhere():
        return json.loads(cli(cli_env(cluster), "kill-switch", "status", "STOP", "--output", "json").stdout)["everywhere"]

    with cluster_with_switch(1) as (cluster, token), Host([cluster.nodes[0].url], **token) as first:
        node = cluster.nodes[0]
        wait_for("flags on the host", lambda: cart(first) is True)
        with Host([node.url], **token) as second:
            wait_for("the twins on record", lambda: "hosts/twins" in node.ask("GET", "/v1/attention").body.decode())
            twin = wait_for("a refused twin's stream", lambda: next((host for host in (first, second) if contact(host)["second_url"]), None))
            with stopped(twin):
                change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
                wait_for("the switch on the other one", lambda: False in (cart(first), cart(second)))
                assert steady(lambda: not is_everywhere())
            wait_for("the switch on both", lambda: cart(first) is False and cart(second) is False)
            wait_for("the status to say so", is_everywhere)


if __name__ == "__main__":
    main(globals())
