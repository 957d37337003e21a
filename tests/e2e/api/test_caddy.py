"""Debian's Caddy, with its defaults, carries all its clients on one HTTP/2 connection. One of them must not harm the others."""
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import resource
import subprocess
import time
from collections.abc import Iterator

from support.harness import PATIENCE_S, Cluster, main, wait_for
from support.network import free_port
from external.unpacked import unpacked
from api.test_http2 import FLAG
from api.test_proxy import listens

ABUSE_S = 60
JSON = {"Content-Type": "application/json"}
Request = tuple[str, str, bytes | None, dict[str, str]]


@contextlib.contextmanager
def caddy(cluster: Cluster) -> Iterator[int]:
    port, folder = free_port(), str(cluster.folder)
    (cluster.folder / "Caddyfile").write_text(
        f"{{\nadmin off\nauto_https off\n}}\nhttp://:{port} {{\nbind 127.0.0.1\nreverse_proxy {cluster.nodes[0].url} {{\n"
        f"transport http {{\ntls_trusted_ca_certs {cluster.security.authority}\n}}\n}}\n}}\n")
    process = subprocess.Popen([unpacked("caddy") / "usr/bin/caddy", "run"], cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                               env={"HOME": folder, "XDG_DATA_HOME": folder, "XDG_CONFIG_HOME": folder, "PATH": os.defpath})
    try:
        wait_for("Caddy to listen", lambda: listens(port))
        yield port
    finally:
        process.kill()
        process.wait()


def connect(port: int) -> "contextlib.closing[http.client.HTTPConnection]":
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S))


def ask(port: int, request: Request) -> int:
    """@return 0: Caddy has closed the connection, as it may before a body is sent"""
    with connect(port) as connection, contextlib.suppress(ConnectionError):
        connection.request(*request)
        answer = connection.getresponse()
        answer.read()
        return answer.status
    return 0


def list_refused(proof: dict[str, str]) -> list[Request]:
    large = bytes(2 << 20)
    return [*(("GET", "/v1/health", None, {"Cookie": "a=" + "X" * size}) for size in (40000, 65000, 70000, 500000)),
            ("GET", "/v1/health", None, {f"X-{number}": "x" * 30 for number in range(1500)}),
            ("GET", "/" + "x" * 5000, None, {}), ("GET", "/v1/health?" + "x" * 70000, None, {}), ("GET", "/%00", None, {}),
            ("GET", "/nothing", None, {}), ("BREW", "/v1/health", None, {}), ("GET", FLAG, None, {**proof, "X-Autonomy-Operator": "eve"}),
            ("GET", FLAG, None, {}), ("GET", FLAG, None, {"Authorization": "Bearer aut_wrong"}), ("GET", "/v1/events?ticket=x", None, {}),
            ("PUT", FLAG, large, JSON), ("PUT", FLAG, large, {**JSON, "Authorization": "Bearer aut_wrong"}), ("POST", "/v1/login", large, JSON),
            ("PUT", FLAG, large, {**JSON, **proof}), ("PUT", FLAG, large, {**JSON, **proof, "Expect": "100-continue"}),
            ("PUT", FLAG, b"{", {**JSON, **proof}),
            ("PUT", FLAG, b"x", {**proof, "Content-Type": "text/plain"}), ("POST", "/v1/invitations/join", b"{}", JSON)]


def abuse(port: int, requests: list[Request], until: float) -> collections.Counter[int]:
    timely = itertools.takewhile(lambda _: time.monotonic() < until, itertools.cycle(requests))
    return collections.Counter(ask(port, request) for request in timely)


def test_one_clients_refusals_harm_no_other() -> None:
    with Cluster(1, secure=True) as cluster, caddy(cluster) as port, connect(port) as events, concurrent.futures.ThreadPoolExecutor() as pool:
        node = cluster.nodes[0]
        proof = node.headers()
        events.request("GET", "/v1/events?category=flags", headers=proof)
        stream, until = events.getresponse(), time.monotonic() + ABUSE_S
        abusers = [pool.submit(abuse, port, list_refused(proof), until) for _ in range(2)]
        for number in itertools.takewhile(lambda _: time.monotonic() < until, itertools.count()):
            index = node.ask("GET", FLAG).headers["X-Autonomy-Index"]
            poll = pool.submit(ask, port, ("GET", f"{FLAG}?index={index}&wait=60s", None, proof))
            assert ask(port, ("POST", "/ofrep/v1/evaluate/flags", b"{}", {**JSON, **proof})) == 200
            change = json.dumps({"value": ("full", "minimal")[number % 2], "reason": f"change {number}."}).encode()
            assert ask(port, ("PUT", FLAG, change, {**JSON, **proof})) == 200 and poll.result() == 200
            assert any(f"change {number}.".encode() in line for line in stream)
        refusals = sum((abuser.result() for abuser in abusers), collections.Counter[int]())
        print(f"# {number + 1} rounds succeeded beside these answers: {dict(refusals)}")
        assert {400, 401, 403, 404, 405, 413, 414, 431} <= set(refusals) and 200 not in refusals


def test_slow_strangers_keep_no_kill_switch_out() -> None:
    """First they have many places, and then much memory. The kill switch's own body is late too."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    body = b'{"reason": "test"}'
    for count, path, sent in (1100, "/v1/kill-switches/x/activate", 1), (300, "/v1/login", 139000):
        with Cluster(1, "memory_bytes: 256MiB\n", secure=True) as cluster, caddy(cluster) as port, contextlib.ExitStack() as stack:
            proof = cluster.nodes[0].headers()
            stop = stack.enter_context(connect(port))
            stop.request("POST", "/v1/kill-switches/DISABLE_NEW/activate", body[:1], {**JSON, **proof, "Content-Length": str(len(body))})
            assert ask(port, ("GET", FLAG, None, proof)) == 200
            for _ in range(count):
                stack.enter_context(connect(port)).request("POST", path, bytes(sent), {**JSON, "Content-Length": "139200"})
            wait_for("strangers to give way", lambda: b"connections_cut_total 0" not in cluster.nodes[0].ask("GET", "/metrics").body)
            stop.send(body[1:])
            assert stop.getresponse().status == 200 and ask(port, ("GET", FLAG, None, proof)) == 200


if __name__ == "__main__":
    main(globals())
