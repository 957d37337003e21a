"""A drill's verdict equals what a real kill switch does under the real fault. The truth comes from the hosts' files."""
import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

from support.harness import Cluster, cli, cli_env, main, wait_for
from support.real_faults import Fleet, dropping, killed, slow_disk, stopped, unplugged
from cluster.test_sick_nodes import DEFAULT_TIMEOUT, SickCluster

FAULT_S = 6


@contextlib.contextmanager
def handed_over(node):
    SickCluster.make_leader(node.cluster, node.cluster.nodes[1])
    yield


REAL = {"handover": handed_over, "slow-disk": lambda node: slow_disk(node, 400),
        "isolate": lambda node: unplugged(node.port, node.wire_port, only_from_servers=True), "freeze": stopped,
        "unplug": lambda node: unplugged(node.port, node.wire_port), "crash": killed,
        "block-api": lambda node: dropping(f"tcp dport {node.port}", f"tcp sport {node.port}")}


def drill_passes(fleet, fault, _switch):
    node = fleet.cluster.nodes[0]
    words = "cluster", "drill", "--fault", fault, "--node", node.name, "--for", f"{FAULT_S}s", "--max-gap", "1m", "--output", "json"
    wait_for("a cluster that allows the drill", lambda: cli(cli_env(fleet.cluster), *words, "--dry-run", check=False).returncode == 0)
    with ThreadPoolExecutor() as pool:
        running = pool.submit(cli, cli_env(fleet.cluster), *words, "--reason", "test", check=False, timeout_s=300)
        wait_for("the drill to end, or the node to crash", lambda: running.done() or node.process.poll() is not None, 300)
        if node.process.poll() is not None:
            node.start()  # at once: a quick restart must not hide that hosts depend on this node
        ended = running.result()
    assert ended.returncode in (0, 12), ended
    (measured,) = json.loads(ended.stdout)["measurements"]
    assert measured["hosts"] == len(fleet.hosts) and ("missed" in measured) == (ended.returncode == 12), ended
    return ended.returncode == 0


def switch_arrives(fleet, fault, switch):
    with REAL[fault](fleet.cluster.nodes[0]):
        fleet.change("POST", f"/v1/kill-switches/{switch}/activate", {"reason": "test"}, start=1)
        return fleet.wait_for_switch(switch, FAULT_S) is not None


def compare_verdicts(node_count, host_count, survived):
    """Each fault hits the first node while it leads."""
    with contextlib.ExitStack() as stack:
        fleet = Fleet(stack, Cluster(3, DEFAULT_TIMEOUT + "drills: on\n"))
        fleet.add_hosts(host_count, [node.url for node in fleet.cluster.nodes[:node_count]], listed_urls_only=True)
        for fault in REAL:
            for judge in drill_passes, switch_arrives:
                switch = fleet.prepare_switch()
                if node_count > 1:
                    fleet.wait_for_second_nodes()
                SickCluster.make_leader(fleet.cluster, fleet.cluster.nodes[0])
                verdict = judge(fleet, fault, switch)
                print(f"# {fault}: {judge.__name__} is {verdict}", flush=True)
                assert verdict == (fault in survived), (fault, judge.__name__)


def test_sound_cluster():
    compare_verdicts(3, 6, survived=REAL)


def test_hosts_that_reach_one_node():
    compare_verdicts(1, 1, survived=("handover", "slow-disk"))


main(globals())
