"""A node with 384 MiB survives the worst that clients without a token can send, and takes kill switches meanwhile.

Method: each flood comes from many addresses of the loopback, and keeps its connections open. The kernel reports the node's peak."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import resource
import socket
import ssl
from collections.abc import Iterator
from typing import NamedTuple

from support.harness import PATIENCE_S, Cluster, Node, cli, cli_env, main, wait_for
from api.test_http2 import CONTINUATION, DATA, END_HEADERS, END_STREAM, HEADERS, SETTINGS, field, frame, get, number_streams, repeat_field

CAP_BYTES = 384 << 20
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0) + frame(SETTINGS, 1, 0)
NO_WINDOW = frame(SETTINGS, 0, 0, b"\0\4" + bytes(4))
LONG_HEAD = b"Host: x\r\nCookie: " + b"x" * 32000 + b"\r\n"
REPEATS = b"\xbe" * 300  # 30 KB of headers, after repeat_field()


class Flood(NamedTuple):
    connections: int
    text: bytes
    is_encrypted: bool = True


def begin_login(length: int) -> bytes:
    return b"POST /v1/login HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n" % length


def login_stream(stream: int, body: bytes, flags: int) -> bytes:
    head = b"\x83\x87" + field(":authority", "x") + field(":path", "/v1/login") + field("content-type", "application/json")
    pieces = b"".join(frame(DATA, 0, stream, body[at:at + 16000]) for at in range(0, len(body), 16000))
    return frame(HEADERS, END_HEADERS, stream, head) + pieces + frame(DATA, flags, stream)


def many_heads(count: int, more: bytes, flags: int) -> bytes:
    return get(1, "/health", repeat_field(1)) + b"".join(get(i, "/v1/flags", REPEATS + more, flags) for i in number_streams(count))


HANDSHAKE = b"\x01\x01\xf0\x00" + bytes(120000)
FLOODS_1 = {
    "logins of 1 MB": Flood(480, begin_login(1000000) + bytes(999999)),
    "logins just within their limit": Flood(2000, begin_login(270000) + bytes(269999)),
    "unfinished heads": Flood(16000, b"GET / HTTP/1.1\r\n" + LONG_HEAD, False),
    "unfinished handshakes": Flood(4000, b"".join(b"\x16\3\1\x3e\x80" + HANDSHAKE[at:at + 16000] for at in range(0, 112000, 16000)), False),
    "idle connections": Flood(3000, b"GET /health HTTP/1.1\r\n" + LONG_HEAD + b"\r\n"),
    "answers that nobody reads": Flood(1000, b"GET /console/ HTTP/1.1\r\nHost: x\r\n\r\n" * 2000),
}
FLOODS_2 = {
    "unfinished logins": Flood(600, PREFACE + b"".join(login_stream(i, bytes(260000), 0) for i in number_streams(4))),
    "compressed heads": Flood(100, PREFACE + many_heads(500, b"", END_HEADERS)),
    "wrong tokens": Flood(100, PREFACE + NO_WINDOW + many_heads(500, field("authorization", "Bearer x"), END_HEADERS | END_STREAM)),
    "unfinished header blocks": Flood(3000, PREFACE + get(1, "/", b"\0\1a\x7f\xe1\xd3\x03" + b"x" * 16000, 0) +
                                      frame(CONTINUATION, 0, 1, b"x" * 16000) * 2),
    "bodies that grow when parsed": Flood(30, PREFACE + NO_WINDOW + b"".join(login_stream(i, b'{"a":[' + b"[]," * 86000 + b"[]]}", END_STREAM)
                                                                            for i in number_streams(4))),
    "many small streams": Flood(100, PREFACE + b"".join(get(i, "/health", flags=END_HEADERS) for i in number_streams(1000))),
}


@contextlib.contextmanager
def cap_memory(node: Node) -> Iterator[None]:
    """Only where this process may make a control group beneath its own. The peak is checked everywhere."""
    own = re.search(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    parent = pathlib.Path(f"/sys/fs/cgroup/memory{own[1]}") if own else None
    if parent is None or not os.access(parent, os.W_OK):
        print("# the kernel enforces no cap here")
        yield
        return
    (group := parent / f"autonomy-test-{os.getpid()}").mkdir()
    try:
        (group / "memory.limit_in_bytes").write_text(str(CAP_BYTES))
        (group / "cgroup.procs").write_text(str(node.process.pid))
        yield
    finally:
        node.stop()
        group.rmdir()


def pour(node: Node, flood: Flood, stack: contextlib.ExitStack) -> None:
    context = node.security.context()
    for number in range(flood.connections):
        client = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_S, (f"127.0.1.{1 + number % 200}", 0)))
        with contextlib.suppress(ConnectionError, ssl.SSLError):  # the node may cut it at any time
            if flood.is_encrypted:
                client = stack.enter_context(context.wrap_socket(client, server_hostname="127.0.0.1"))
            client.sendall(flood.text)


def read_peak_mib(node: Node) -> int:
    found = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())
    assert found, "the node has died"
    return int(found[1]) >> 10


def withstand(floods: dict[str, Flood]) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    numbers = itertools.count()
    with Cluster(1, "memory_bytes: 384MiB\n", secure=True) as cluster, cap_memory(node := cluster.nodes[0]):
        for name, flood in floods.items():
            with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor() as pool:
                pouring, is_over = pool.submit(pour, node, flood, stack), False
                while not is_over:
                    is_over = bool(concurrent.futures.wait([pouring], 1).done)
                    switch = f"stop-{next(numbers)}"
                    cli(cli_env(cluster), "kill-switch", "define", switch, "--artifacts", "web", "--reason", name)
                    cli(cli_env(cluster), "kill-switch", "activate", switch, "--reason", name)
                pouring.result()
            print(f"# {name}: the peak so far is {read_peak_mib(node)} MiB", flush=True)
            assert read_peak_mib(node) << 20 < CAP_BYTES


def test_floods_by_http1() -> None:
    withstand(FLOODS_1)


def test_floods_by_http2() -> None:
    withstand(FLOODS_2)


def count_cut(node: Node) -> int:
    return int(re.findall(rb"^autonomy_http_connections_cut_total (\d+)", node.ask("GET", "/metrics").body, re.M)[0])


def test_large_answers_that_nobody_reads() -> None:
    """Without security, every client counts as proven. Each flood asks for 600 MB."""
    path = "/v1/flags?limit=1000"
    head = b"\x82\x86" + field(":authority", "127.0.0.1") + field(":path", path)
    by_http2 = PREFACE + NO_WINDOW + b"".join(frame(HEADERS, END_HEADERS | END_STREAM, i, head) for i in number_streams(20))
    with Cluster(1, "memory_bytes: 384MiB\n") as cluster:
        node = cluster.nodes[0]
        for number in range(200):
            definition = {"type": "string", "default": "x" * 4000, "safe": "y" * 4000, "reason": "r"}
            assert node.ask("PUT", f"/v1/flags/f{number}/definition", definition).status in (200, 201)
        page = node.ask("GET", path).body
        assert len(page) > 1500000
        for count, text in (400, f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode()), (20, by_http2):
            with contextlib.ExitStack() as stack:
                enough = count_cut(node) + 300
                for number in range(count):
                    client = stack.enter_context(socket.socket())
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
                    client.connect(("127.0.0.1", node.port))
                    client.sendall(text)
                    assert number % 10 or node.ask("GET", path).body == page, "a client that reads gets its answer"
                wait_for("most answers to be cut", lambda enough=enough: count_cut(node) >= enough)
                assert read_peak_mib(node) << 20 < CAP_BYTES


def test_open_routes_take_only_small_bodies() -> None:
    with Cluster(1, secure=True) as cluster:
        for path in "/v1/login", "/v1/invitations/join", "/v1/internal/trust":
            answer = cluster.nodes[0].ask("POST", path, {"jwt": "x" * 271000})
            assert answer.status == 413 and "270336 bytes" in answer.json()["detail"], answer


if __name__ == "__main__":
    main(globals())
