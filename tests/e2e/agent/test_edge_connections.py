"""A host with news keeps its connections: it leaves its waiting request open, and sends the next one on a spare."""
import contextlib
import http.server
import json
import socket
import statistics
import threading
import time

from access.test_security import believe
from agent.test_edge_fleet import enrol, on_record, publish
from support.edge import Archive, Host, edgectl, manifest
from flags.test_second_stream import cart, cluster_with_switch, press_and_reset
from support.harness import PATIENCE_S, Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from support.relay import Link

FOLLOWS_S = 600  # by the manual, an agent knows a new authority after this time


class CountingLink(Link):
    """Each connection to a secure node is one handshake."""
    count = 0

    def carry(self, a: socket.socket, b: socket.socket, direction: int, budget: list[int | None]) -> None:
        with self.lock:
            self.count += direction
        super().carry(a, b, direction, budget)


def test_release_costs_one_handshake_and_its_rollback_none() -> None:
    """A machine that stands still for half a second costs another one, so the median of three counts."""
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        link, port, releases, rollbacks = CountingLink(cluster.nodes[0].port), free_port(), [], []

        def wait_for_version(version: str) -> None:
            wait_for(f"version {version} on record", lambda: on_record(cluster).get("version") == version)
        with Host([f"https://127.0.0.1:{link.port}"], name="web-0", **enrol(cluster, "web-0")) as host:
            publish(cluster, Archive(host.folder, manifest("web", "1", port)), None)
            wait_for_version("1")
            for version in "2", "3", "4":
                host.stop()
                host.start()  # without a spare
                wait_for("an answer", lambda: host.read("/v1/status")["control_plane"]["answered"])
                before = link.count
                publish(cluster, Archive(host.folder, manifest("web", version, port)), "1")
                wait_for_version(version)
                releases.append(link.count - before)
                answer = cluster.client().change("POST", f"/v1/rollouts/p-{version}/recover", {"reason": "test", "strategy": "rollback"})
                assert answer.status == 200, answer
                wait_for_version("1")
                rollbacks.append(link.count - before - releases[-1])
    print(f"handshakes for a release: {releases}; for its rollback: {rollbacks}")
    assert statistics.median(releases) <= 1 and statistics.median(rollbacks) == 0


def test_running_agent_follows_a_new_authority() -> None:
    """Nothing closes its connections meanwhile. Had it missed the first renewal, the second would lock it out."""
    with cluster_with_switch(cluster=Cluster(3, secure=True)) as (cluster, token), Host([cluster.nodes[0].url], **token) as host:
        wait_for("flags on the host", lambda: cart(host) is True)
        known = host.state / "authority"

        def renew() -> str:
            """@return "" if it is refused"""
            return str(cli(cli_env(cluster), "access", "renew-authority", "--reason", "test", "--yes", check=False).stdout)
        first = known.read_text()
        believe(cluster, renew())
        began = time.monotonic()
        wait_for("the agent to know the new authority", lambda: known.read_text() != first, FOLLOWS_S + PATIENCE_S)
        print(f"# it followed after {time.monotonic() - began:.0f} s")
        second = known.read_text()
        believe(cluster, wait_for("the host's word that it has the first", renew, FOLLOWS_S))
        host.stop()
        host.start()
        press_and_reset(cluster, cluster.wait_leader(), host)
        assert known.read_text() != second


class Balancer(http.server.ThreadingHTTPServer):
    """Answers only requests that don't wait, as if each connection led to another node. The test may close the others."""
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), BalancerHandler)
        self.seqs: list[int] = []
        self.versions: list[str] = []
        self.waiting: dict[int, socket.socket] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()


class BalancerHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Balancer

    def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
        pass

    def do_POST(self) -> None:  # pylint: disable=invalid-name
        report = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if "/sync" in self.path:
            self.server.seqs.append(report["seq"])
            self.server.versions += [artifact.get("version") for artifact in report["artifacts"]]
        if "/sync" in self.path and "wait=0s" not in self.path:
            self.server.waiting[report["seq"]] = self.connection
            with contextlib.suppress(OSError):
                self.rfile.read(1)
            del self.server.waiting[report["seq"]]
            self.close_connection = True
            return
        text = json.dumps({"cluster_id": "c0ffee", "generation": 1, "index": 1, "hold": None, "offers": [], "sync_after_ms": 100}).encode()
        self.send_response(200 if "/sync" in self.path else 404)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


def test_unanswered_requests_neither_pile_up_nor_hold_back_news() -> None:
    with Balancer() as balancer, Host([f"http://127.0.0.1:{balancer.server_port}"]) as host:
        wait_for("a waiting request", lambda: balancer.waiting)
        for version in "1", "2", "3":
            edgectl(host, "activate", str(Archive(host.folder, manifest("tools", version)).path))
            wait_for("its report", lambda wanted=version: wanted in balancer.versions)
        wait_for("only the last two to wait", lambda: sorted(balancer.waiting) == sorted(balancer.seqs)[-2:])


def test_outdated_report_is_not_sent_again() -> None:
    """libcurl repeats a request if its connection was used before, and is closed without an answer."""
    with Balancer() as balancer, Host([f"http://127.0.0.1:{balancer.server_port}"]) as host:
        first = wait_for("a waiting request", lambda: dict(balancer.waiting))
        edgectl(host, "activate", str(Archive(host.folder, manifest("tools", "1")).path))
        wait_for("a newer request", lambda: max(balancer.seqs) not in first)
        for connection in first.values():
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        edgectl(host, "activate", str(Archive(host.folder, manifest("tools", "2")).path))
        wait_for("its report", lambda: "2" in balancer.versions)
        assert len(set(balancer.seqs)) == len(balancer.seqs), balancer.seqs


if __name__ == "__main__":
    main(globals())
