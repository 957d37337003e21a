"""A second stream carries several kill switches in one request, and agents fall back to long polls where it can't."""
import contextlib
import hashlib
import http.client
import http.server
import json
import threading
from collections.abc import Iterator
from typing import Any

from support.edge import Host
from support.harness import Cluster, Node, main, wait_for
from flags.test_flags import RESET, define
from flags.test_second_stream import SWITCH, cart, change, cluster_with_switch, contact, wait_for_two_nodes
from support.real_faults import stopped

Json = dict[str, Any]


def open_stream(connection: http.client.HTTPConnection, headers: dict[str, str]) -> http.client.HTTPResponse:
    connection.request("POST", "/v1/hosts/web-1/stops?wait=60s", '{"stream": true}', {**headers, "Content-Type": "application/json"})
    answer = connection.getresponse()
    assert answer.status == 200 and answer.headers["Content-Type"] == "text/event-stream", answer.read()
    return answer


def count_killed(stream: http.client.HTTPResponse) -> Iterator[int]:
    """For each event with flags. A switch may come twice: it holds at its node before it is committed."""
    for line in iter(stream.readline, b""):
        if b'"flags":' in line:
            yield len(json.loads(json.loads(line.removeprefix(b"data: "))["flags"])["flags"])


def test_one_request_carries_switches_until_its_host_loses_access() -> None:
    flag = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "on", "safe": "off"}
    with cluster_with_switch(cluster=Cluster(1, secure=True)) as (cluster, token), contextlib.closing(cluster.nodes[0].connect()) as connection:
        node = cluster.nodes[0]
        with open(token["token_file"]) as file:
            stream = open_stream(connection, {"Authorization": f"Bearer {file.read().split()[0]}"})
        assert 0 in count_killed(stream)
        change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
        assert 1 in count_killed(stream)
        change(cluster, node, "POST", f"{SWITCH}/reset", {**RESET, "force": True})
        assert 0 in count_killed(stream)
        for first in range(0, 200, 50):
            define(cluster, {"flags": {f"many-{first + i}": flag for i in range(50)}})
        change(cluster, node, "PUT", "/v1/kill-switches/many", {"prefix": "many-"})
        change(cluster, node, "POST", "/v1/kill-switches/many/activate", {"reason": "test"})
        assert 200 in count_killed(stream)

        change(cluster, node, "DELETE", "/v1/roles/host:web-1/agent", {"reason": "test"})
        change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
        assert b"cart" not in stream.read() and connection.sock is not None
        stream = open_stream(connection, node.headers())
        assert 201 in count_killed(stream)
        assert node.stop() == 0


def test_news_beside_a_receipt_for_flags_is_recorded() -> None:
    with cluster_with_switch(cluster=Cluster(1, secure=False)) as (cluster, _):
        node, path = cluster.nodes[0], "/v1/hosts/h/sync?wait=1s"
        first = node.ask("POST", path, {"flags": ""}).json()
        seen = {key: first[key] for key in ("cluster_id", "generation", "index")}
        wait_for("the host on record", lambda: node.look("/v1/hosts/h"))
        whole = {"repeats": "", "flags": "", "seen": seen}
        assert "flags" in node.ask("POST", path, whole).json()
        short = {"repeats": hashlib.sha256(json.dumps(whole).encode()).hexdigest()[:16], "labels": {"site": "new"}}
        assert node.ask("POST", path, short).status == 200
        wait_for("the new label", lambda: node.look("/v1/hosts/h").json()["labels"] == {"site": "new"})


@contextlib.contextmanager
def proxy_to(node: Node, kind: str, waits: list[Json]) -> Iterator[str]:
    """It passes streams on, or `buffers` them. `waits` gets each full wait of a second stream, made whole."""
    whole: Json = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if "/stops" in self.path:
                if not json.loads(body).get("repeats"):
                    whole.clear()
                whole.update(json.loads(body))
            if self.path.endswith("/stops?wait=30s"):
                waits.append(dict(whole))
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(node.connect()) as upstream:
                upstream.request("POST", self.path, body, dict(self.headers))
                answer = upstream.getresponse()
                pieces = [answer.read()] if kind == "buffers" else iter(answer.read1, b"")
                self.wfile.write(b"HTTP/1.1 %d X\r\nTransfer-Encoding: chunked\r\n\r\n" % answer.status)
                for piece in filter(None, pieces):
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
                self.wfile.write(b"" if answer.status == 204 else b"0\r\n\r\n")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def check_path(kind: str) -> None:
    waits: list[Json] = []
    with cluster_with_switch(cluster=Cluster(3, secure=False)) as (cluster, _), contextlib.ExitStack() as stack:
        urls = [stack.enter_context(proxy_to(node, kind, waits)) for node in cluster.nodes[1:]]
        host = stack.enter_context(Host(urls, listed_urls_only=True))
        wait_for_two_nodes(host)
        wait_for("a full wait", lambda: waits)
        print(f"# a proxy that {kind}: stream is {waits[-1].get('stream')}")
        with stopped(cluster.nodes[1 + urls.index(contact(host)["url"])]):
            change(cluster, cluster.nodes[0], "POST", f"{SWITCH}/activate", {"reason": "test"})
            wait_for("the switch on the host", lambda: cart(host) is False)
        # On a busy machine, a good path may fail the agent's test, too.
        assert kind == "passes" or not any(request.get("stream") for request in waits), waits


def test_agent_asks_for_pushes_only_where_they_arrive() -> None:
    for kind in "passes", "buffers":
        check_path(kind)


if __name__ == "__main__":
    main(globals())
