"""What an orchestrator's probes are told: while nodes come back at new addresses, lose their quorum, or hang."""
import http.client
import os
import sys
import threading
import time
from typing import Any

from support.harness import ROOT, Cluster, Node, Skip, main, wait_for
from support.replicas import is_green, wait_joined
from package.test_service import FLAG, held, supervised

sys.path.insert(0, str(ROOT / "chaos/faults"))
from common import Environment  # noqa: E402
from name_server import NameServer  # noqa: E402

FRESH_S, DOUBT_S = 5, 0.1  # for so long base/net/resolver.h believes an address that works, and one that doesn't


class CountingServer(NameServer):
    asked_for_n1: list[float] = []

    def answer(self, query: bytes) -> bytes:
        if b"\x02n1\x08autonomy\x04test\x00\x00\x01" in query:  # its IPv4 address
            self.asked_for_n1.append(time.monotonic())
        return bytes(super().answer(query))


def check_lookups_of_n1(times: list[float]) -> None:
    """By two nodes, while it is down: one of them makes three of the next five. A slow machine only puts off a quick five."""
    began = len(times)

    def spans_s() -> list[float]:
        return [times[at + 4] - times[at] for at in range(began, len(times) - 4)]

    wait_for("five look-ups, sooner than answers expire", lambda: any(span < 2 * FRESH_S - DOUBT_S for span in spans_s()))
    assert min(spans_s()) > DOUBT_S, spans_s()


class Moving(Node):
    """Has another address at every start, and a name that follows it."""
    names: CountingServer
    starts = 0

    @property
    def address(self) -> str:
        return f"127.0.{self.number}.{self.starts}"

    def connect(self, timeout_s: float = 30, as_node: str = "") -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.address, self.port, timeout=timeout_s)

    def start(self, *_: Any) -> None:
        self.starts += 1
        host = f"{self.name}.autonomy.test"
        self.names.addresses[host] = self.address
        self.config.write_text(
            f"name: {self.name}\ndata_dir: {self.data}\nbootstrap: true\nelection_timeout_ms: 1500\n"
            f"api: {{listen: '{self.address}:{self.port}', advertise_url: 'http://{host}:{self.port}', write_timeout: 15s}}\n"
            f"wire: {{listen: '{self.address}:{self.wire_port}', advertise: '{host}:{self.wire_port}'}}\n"
            f"join: {[f'http://{node.name}.autonomy.test:{node.port}' for node in self.cluster.nodes]}\n")
        super().start(self.names.prefix())


def test_a_rolling_restart_to_new_addresses_waits_for_no_old_answer() -> None:
    cluster = Cluster(3, secure=False)
    cluster.nodes = [Moving(cluster, number) for number in (1, 2, 3)]
    try:
        Moving.names = CountingServer(cluster.folder, {}, f"127.0.99.{1 + os.getpid() % 250}")
        Moving.names.prefix()
    except Environment as error:
        raise Skip(f"NOT CHECKED: {error}") from error
    with cluster:
        for node in cluster.nodes:
            node.stop()
            assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}).status == 200
            written = cluster.wait_leader().status()["applied_index"]
            if node.name == "n1":
                check_lookups_of_n1(Moving.names.asked_for_n1)
            node.start()
            wait_joined(node)
            assert node.status()["applied_index"] >= written
    Moving.names.close()


def test_joined_outlasts_the_quorum_but_not_a_restart() -> None:
    with Cluster(2, "election_timeout_ms: 300\n") as cluster:
        node, other = cluster.nodes
        wait_joined(node, other)
        other.kill()
        wait_for("a lost quorum", lambda: node.ask("GET", "/v1/health/quorum").json().get("quorum_health") == "lost")
        assert is_green(node, "joined") and is_green(node, "live")
        node.stop()
        node.start()
        wait_for("stale reads", lambda: is_green(node, "read-ready"))
        assert "no leader has reached" in node.ask("GET", "/v1/health/joined").json()["reason"]
        assert not is_green(node, "joined") and is_green(node, "live")
        other.start()
        wait_joined(node, other)


def test_live_ends_while_the_loop_or_the_disk_hangs() -> None:
    with supervised(1.0) as (_, node):
        def verdict() -> str:
            answer = node.ask("GET", "/v1/health/live")
            return str(answer.json()["reason"]) if answer.status == 503 else ""

        wait_joined(node)
        with held(node, "epoll_wait,epoll_pwait", whole_process=False):
            wait_for("a loop that hangs", lambda: "loop" in verdict())
            assert node.ask("GET", "/v1/health").status == 200
        wait_for("life", lambda: is_green(node, "live"))
        writer = threading.Thread(target=lambda: node.ask("PUT", "/v1/flags/held/definition", FLAG, timeout_s=100))
        with held(node, "fsync,fdatasync,sync_file_range", whole_process=True):
            writer.start()
            wait_for("a disk that hangs", lambda: "disk" in verdict())
        writer.join()
        wait_for("life", lambda: is_green(node, "live"))


if __name__ == "__main__":
    main(globals())
