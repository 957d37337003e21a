"""Nodes that know each other by name, while the name servers are dead: nothing waits for a look-up that nobody answers."""
import re
import signal
import subprocess
import sys
import time

from support.harness import BIN, ROOT, Cluster, Node, Skip, cli_env, main

sys.path.insert(0, str(ROOT / "chaos/faults"))
from common import Environment  # pylint: disable=wrong-import-position
from name_server import SILENCE_S, NameServer  # pylint: disable=wrong-import-position

ADDRESS = "127.0.0.99"  # of this machine alone; port 53 there is rarely anybody's
SILENT_FOR_S = 25  # more than two look-ups of each name


def by_name(node: Node) -> None:
    """It says and is told names instead of addresses, and one that nobody answers for; the founder waits for all of them."""
    text, scheme = node.config.read_text(), node.url.partition(":")[0]
    for other in node.cluster.nodes:
        text = text.replace(f"://127.0.0.1:{other.port}", f"://{other.name}.autonomy.test:{other.port}")
    if "bootstrap" not in text:
        text = text.replace("join:\n", f"join:\n  - {scheme}://gone.autonomy.test:7101\n")
    text = text.replace(f"listen: 127.0.0.1:{node.port}\n", f"listen: 127.0.0.1:{node.port}\n  advertise_url: {scheme}://{node.name}.autonomy.test:{node.port}\n")
    text = text.replace(f"listen: 127.0.0.1:{node.wire_port}\n",
                        f"listen: 127.0.0.1:{node.wire_port}\n  advertise: {node.name}.autonomy.test:{node.wire_port}\n")
    node.config.write_text(text + "split_brain_search_ms: 2000\n")


def switch_times(follower: Node, for_s: float) -> list[float]:
    """How long each kill switch took that was pulled through a follower, which asks the leader by name."""
    times = []
    end = time.monotonic() + for_s
    while time.monotonic() < end:
        for act, body in (("activate", {"reason": "drill"}),
                          ("reset", {"reason": "over", "approver": "second@example.com", "root_cause": "none"})):
            began = time.monotonic()
            answer = follower.ask("POST", f"/v1/kill-switches/DISABLE_NEW/{act}", body)
            times.append(time.monotonic() - began)
            assert answer.status == 200, answer
        time.sleep(0.05)
    return sorted(times)


def slow_turns_ms(node: Node) -> list[float]:
    return [float(ms) for ms in re.findall(r"a slow turn of the loop.*turn_ms=([0-9.]+)", node.log())]


def test_dead_name_servers_hold_nothing() -> None:
    cluster = Cluster(3)
    try:
        names = NameServer(cluster.folder, {f"{node.name}.autonomy.test": "127.0.0.1" for node in cluster.nodes}, ADDRESS)
        prefix = names.prefix()
    except Environment as error:
        raise Skip(f"NOT CHECKED: {error}") from error
    for node in cluster.nodes:
        by_name(node)
        start = node.start
        node.start = lambda start=start: start(prefix=prefix)
    with cluster:
        leader = cluster.wait_leader()
        followers = [node for node in cluster.nodes if node is not leader]
        term = leader.status()["term"]
        before = switch_times(followers[0], 3)
        names.silent = True
        asked = names.asked
        during = switch_times(followers[0], SILENT_FOR_S)
        assert names.asked > asked, "nobody looked a name up: this proves nothing"
        assert leader.status()["term"] == term, "an election, only because names aren't found"
        assert during[len(during) // 2] < 5 * before[len(before) // 2], (before, during)
        assert during[-1] < SILENCE_S / 5, f"one took {during[-1]:.1f} s"
        for node in cluster.nodes:
            assert all(ms < SILENCE_S * 1000 / 5 for ms in slow_turns_ms(node)), slow_turns_ms(node)

        began = time.monotonic()
        told = subprocess.run([*prefix, str(BIN / "autonomy"), "ha", "status", "--timeout", "2s", "--orchestrator-url", "http://gone.autonomy.test:7101"],
                              env=cli_env(cluster, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS=""), capture_output=True, text=True, check=False)
        assert told.returncode == 3, told
        assert time.monotonic() - began < SILENCE_S * 0.7, "the command line outstays its time limit"

        began = time.monotonic()
        assert followers[1].kill(signal.SIGTERM) == 0
        assert time.monotonic() - began < SILENCE_S * 0.7, "a stop waits for a look-up"
        followers[0].kill()
        for node in followers:  # no majority was left, and both know the others by name only
            node.start()
        cluster.wait_ready()
    names.close()


if __name__ == "__main__":
    main(globals())
