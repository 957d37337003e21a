"""HTTP/2 at a node: who gets it, what works over it, and its bounds."""
import contextlib
import ctypes
import hashlib
import itertools
import json
import os
import re
import signal
import socket
import struct
import subprocess
from collections.abc import Iterator

from support.harness import PATIENCE_S, Cluster, Node, main, wait_for

DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4
REFUSED_STREAM, ENHANCE_YOUR_CALM = 7, 11
MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE, MAX_HEADER_LIST_SIZE = 3, 4, 6
FLAG = "/v1/flags/PROMPT_MODE"
ACTIVATE = "/v1/kill-switches/DISABLE_NEW/activate"
POLL = FLAG + "?index=1000000&wait=60s"


def one_node(api: str = "", secure: bool = False) -> Cluster:
    cluster = Cluster(1, secure=secure)
    config = cluster.nodes[0].config
    config.write_text(config.read_text().replace("api:\n", f"api:\n  {api}\n"))
    return cluster


def header_options(node: Node) -> list[str]:
    return [word for name, value in node.headers().items() for word in ("-H", f"{name}: {value}")]


def curl_command(node: Node, url: str, *more: str) -> list[str]:
    protocol = "--http2" if url.startswith("https") else "--http2-prior-knowledge"
    return ["curl", "-sSkN", "--noproxy", "*", "-m", str(PATIENCE_S), protocol, *header_options(node), *more, url]


def curl(node: Node, path: str, *more: str, body: bytes | None = None, base: str = "") -> tuple[str, bytes]:
    """@return the version with the status, and the body"""
    sending = [] if body is None else ["-X", "PUT", "--data-binary", "@-"]
    command = curl_command(node, (base or node.url) + path, "-w", "%{stderr}%{http_version} %{http_code}", *sending, *more)
    run = subprocess.run(command, input=body, capture_output=True, check=False)
    return run.stderr.decode(), run.stdout


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def field(name: str, value: str) -> bytes:
    return b"\0" + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode()


def get(stream: int, path: str, more: bytes = b"", flags: int = END_STREAM | END_HEADERS) -> bytes:
    return frame(HEADERS, flags, stream, b"\x82\x86" + field(":authority", "x") + field(":path", path) + more)


def begin_post(stream: int, path: str, more: bytes = b"") -> bytes:
    head = b"\x83\x86" + field(":authority", "x") + field(":path", path) + field("content-type", "application/json")
    return frame(HEADERS, END_HEADERS, stream, head + field("x-autonomy-operator", "tester@example.com") + more)


def post(stream: int, path: str, body: bytes) -> bytes:
    return begin_post(stream, path) + frame(DATA, END_STREAM, stream, body)


def number_streams(count: int, first: int = 3) -> range:
    return range(first, first + 2 * count, 2)


def cancel(stream: int) -> bytes:
    return frame(RST_STREAM, 0, stream, bytes(4))


def repeat_field(times: int) -> bytes:
    """A field of 100 bytes enters the compression table, and each further byte repeats it."""
    return b"\x40" + field("a", "b" * 95)[1:] + b"\xbe" * (times - 1)


class Client:
    """Raw frames, without TLS. It has an address of its own: a node counts the harness's connections until it sees them close."""
    was_sent_away = False

    def __init__(self, node: Node, stack: contextlib.ExitStack) -> None:
        self.socket = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_S, ("127.0.0.4", 0)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = stack.enter_context(self.socket.makefile("rb"))
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0))
        said = self.hear(SETTINGS, 0)
        self.settings = dict(struct.iter_unpack(">HI", said))
        self.socket.sendall(frame(SETTINGS, 1, 0) + frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4, "big")))

    def frames(self) -> Iterator[tuple[int, int, bytes]]:
        while head := self.file.read(9):
            self.was_sent_away |= head[3] == GOAWAY
            yield head[3], int.from_bytes(head[5:], "big"), self.file.read(int.from_bytes(head[:3], "big"))

    def hear(self, kind: int, stream: int) -> bytes:
        return next(each[2] for each in self.frames() if each[:2] == (kind, stream))

    def ask(self, stream: int, path: str, more: bytes = b"") -> bytes:
        self.socket.sendall(get(stream, path, more))
        return self.hear(DATA, stream)


def check_polls_and_events(node: Node, base: str = "") -> None:
    index = node.ask("GET", FLAG).headers["X-Autonomy-Index"]
    with (subprocess.Popen(curl_command(node, f"{base or node.url}{FLAG}?index={index}&wait=60s"), stdout=subprocess.PIPE) as poll,
          subprocess.Popen(curl_command(node, f"{base or node.url}/v1/events"), stdout=subprocess.PIPE) as events):
        assert events.stdout and events.stdout.readline() == b": events\n"
        for value in "minimal", "full":
            change = json.dumps({"value": value, "reason": f"now {value}"}).encode()
            answer = curl(node, FLAG, "-H", "Content-Type: application/json", body=change, base=base)
            assert answer[0] == "2 200", answer
            assert any(f"now {value}".encode() in line for line in events.stdout)
        events.terminate()
        assert "value" in json.loads(poll.communicate()[0])


def check_files(node: Node) -> None:
    content, fetched, sent, step = os.urandom(3 << 20), b"", 0, 0
    path, binary = f"/v1/artifacts/web/files/{hashlib.sha256(content).hexdigest()}", ("-H", "Content-Type: application/octet-stream")
    while sent < len(content):
        status, body = curl(node, f"{path}?bytes={len(content)}&offset={sent}", *binary, "-H", "Expect: 100-continue",
                            body=content[sent:sent + step])
        assert status == "2 200", (status, body)
        sent, step = json.loads(body)["received"], json.loads(body)["chunk_bytes"]
    wait_for("the file", lambda: curl(node, path)[0] == "2 200")
    while len(fetched) < len(content):
        status, body = curl(node, f"{path}?offset={len(fetched)}")
        assert status == "2 200" and body, (status, body)
        fetched += body
    assert fetched == content
    for expect in "Expect:", "Expect: 100-continue":
        status, body = curl(node, FLAG, "-H", expect, body=content)
        assert status == "2 413" and b"too_big" in body, (expect, status, body)


def version_of_our_libcurl(url: str) -> str:
    """Released programs use this library with its default protocols."""
    library, version = ctypes.CDLL("libcurl-gnutls.so.4"), ctypes.c_long()
    library.curl_easy_init.restype = ctypes.c_void_p
    handle = ctypes.c_void_p(library.curl_easy_init())
    url_option, proxy, no_body, verify_peer, http_version = 10002, 10004, 44, 64, 0x20002E
    for option, value in (url_option, url.encode()), (proxy, b""), (no_body, ctypes.c_long(1)), (verify_peer, ctypes.c_long(0)):
        assert library.curl_easy_setopt(handle, option, value) == 0
    assert library.curl_easy_perform(handle) == 0
    library.curl_easy_getinfo(handle, http_version, ctypes.byref(version))
    library.curl_easy_cleanup(handle)
    return {2: "1.1", 3: "2"}[version.value]


def test_curl_is_served_with_and_without_tls() -> None:
    for secure in False, True:
        with one_node(secure=secure) as cluster:
            node = cluster.nodes[0]
            check_polls_and_events(node)
            check_files(node)
            assert curl(node, FLAG, "--head")[0] == "2 200"
            assert curl(node, FLAG, "--http1.1")[0] == "1.1 200"
            assert version_of_our_libcurl(node.url + "/v1/health") == "1.1"
            assert (b"https_required" in curl(node, FLAG, base=f"http://127.0.0.1:{node.port}")[1]) == secure
            with subprocess.Popen(curl_command(node, node.url + "/v1/events"), stdout=subprocess.PIPE) as events:
                assert events.stdout and events.stdout.readline()
                node.stop()
                assert b"event: end" in events.stdout.read() and events.wait() == 0


def test_a_setting_turns_it_off() -> None:
    with one_node("http2: false", secure=True) as cluster:
        assert curl(cluster.nodes[0], FLAG)[0] == "1.1 200"
    with one_node("http2: false") as cluster, socket.create_connection(("127.0.0.1", cluster.nodes[0].port), PATIENCE_S) as client:
        client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        assert client.recv(100).startswith(b"HTTP/1.1 505")


def test_a_client_beyond_a_bound_is_dropped_while_others_are_served() -> None:
    excesses = {"resets": b"".join(get(i, POLL) + cancel(i) for i in number_streams(513)),
                "continuations": get(3, FLAG, flags=0) + frame(CONTINUATION, 0, 3) * 9}
    with one_node() as cluster, contextlib.ExitStack() as stack:
        node, streams = cluster.nodes[0], iter(number_streams(100))
        other = Client(node, stack)
        other.ask(1, "/v1/events")
        for name, frames in excesses.items():
            client = Client(node, stack)
            client.ask(1, "/v1/events")
            client.socket.sendall(frames)
            assert [payload[7] for kind, _, payload in client.frames() if kind == GOAWAY] == [ENHANCE_YOUR_CALM], name
            assert b"PROMPT_MODE" in other.ask(next(streams), FLAG)
        client = Client(node, stack)  # it makes the server reset its streams
        for batch in range(9):
            ids = number_streams(513)[57 * batch:57 * (batch + 1)]
            client.socket.sendall(b"".join(get(i, FLAG, field("connection", "close")) for i in ids))
            client.hear(RST_STREAM, ids[-1])
        assert client.hear(GOAWAY, 0)[7] == ENHANCE_YOUR_CALM
        assert b"autonomy_http_connections_cut_total 3\n" in node.ask("GET", "/metrics").body


def test_a_refused_request_fails_alone() -> None:
    with one_node("body_bytes: 64KiB") as cluster, contextlib.ExitStack() as stack:
        client, streams = Client(cluster.nodes[0], stack), iter(number_streams(1000))
        assert client.settings[MAX_HEADER_LIST_SIZE] == 65536
        client.ask(1, "/v1/events")
        for more, problem in ((repeat_field(400), b"headers_too_big"), (field("a", "b\r\nc: d"), b"invalid_header"),
                              (field("host", "y"), b"malformed")):
            assert problem in client.ask(next(streams), FLAG, more)
        client.socket.sendall(get(stream := next(streams), FLAG, repeat_field(1400)))
        client.hear(RST_STREAM, stream)
        client.socket.sendall(get(stream := next(streams), FLAG, flags=END_HEADERS) + frame(DATA, 0, stream, bytes(16000)) * 5)
        client.socket.sendall(frame(DATA, END_STREAM, stream))
        assert b"too_big" in client.hear(DATA, stream)
        for stream in itertools.islice(streams, 600):  # a proxy stops each body that is refused early
            client.socket.sendall(get(stream, FLAG, field("content-length", "999999999"), flags=END_HEADERS))
            assert b"too_big" in client.hear(DATA, stream)
            client.socket.sendall(cancel(stream))
        client.socket.sendall(post(next(streams), ACTIVATE, b'{"reason": "still heard"}'))
        assert b"still heard" in client.hear(DATA, 1) and not client.was_sent_away


def test_a_listed_proxy_outlasts_its_clients_timeouts() -> None:
    """More than the thousand resets that nghttp2 allows by itself."""
    with one_node("proxies: [127.0.0.4]") as cluster, contextlib.ExitStack() as stack:
        node, streams = cluster.nodes[0], number_streams(1500)
        client = Client(node, stack)
        assert MAX_CONCURRENT_STREAMS not in client.settings
        client.ask(1, "/v1/events")
        node.kill(signal.SIGSTOP)
        client.socket.sendall(b"".join(get(i, "/health") + cancel(i) for i in streams))
        node.kill(signal.SIGCONT)
        client.socket.sendall(post(streams.stop, ACTIVATE, b'{"reason": "still heard"}'))
        assert b"still heard" in client.hear(DATA, 1) and not client.was_sent_away


def test_a_kill_switch_passes_any_number_of_open_requests() -> None:
    with one_node() as cluster, contextlib.ExitStack() as stack:
        client, streams = Client(cluster.nodes[0], stack), number_streams(1024, 1)
        assert client.settings[MAX_CONCURRENT_STREAMS] > 1024 + 2
        client.socket.sendall(b"".join(get(i, POLL) for i in streams))
        assert b"api.connections_per_address" in client.ask(streams.stop, POLL)
        client.socket.sendall(post(streams.stop + 2, ACTIVATE, b'{"reason": "test"}'))
        answers = {stream: body for _, stream, body in itertools.islice((each for each in client.frames() if each[0] == DATA), 2)}
        assert b'"active":true' in answers[streams.stop + 2] and b"make room" in answers[1] and not client.was_sent_away, answers


def test_streams_count_as_connections_until_they_are_reset() -> None:
    with one_node("connections_per_address: 8") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        client = Client(node, stack)
        client.socket.sendall(b"".join(get(i, POLL) for i in number_streams(7, 1)))
        client.ask(15, FLAG)
        client.socket.sendall(b"".join(cancel(i) for i in number_streams(7, 1)))
        wait_for("the waits to end", lambda: b"autonomy_http_requests_in_flight 1\n" in node.ask("GET", "/metrics").body, 30)
        client.socket.sendall(b"".join(get(i, FLAG, flags=END_HEADERS) for i in number_streams(41, 17)))
        assert client.hear(RST_STREAM, 97)[3] == REFUSED_STREAM, "only 32 may wait for their 429"
        client.socket.sendall(frame(DATA, END_STREAM, 95))
        assert b"api.connections_per_address" in client.hear(DATA, 95) and not client.was_sent_away


def test_a_burst_is_served_beyond_the_bound_of_its_address() -> None:
    """All heads come before the first body, and no answer can leave before the last."""
    with one_node() as cluster, contextlib.ExitStack() as stack:
        client, streams, path = Client(cluster.nodes[0], stack), number_streams(2000, 1), "/ofrep/v1/evaluate/flags/PROMPT_MODE"
        client.socket.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 0)) + b"".join(begin_post(i, path) for i in streams))
        client.socket.sendall(begin_post(streams.stop, path, field("expect", "100-continue")))
        client.hear(HEADERS, streams.stop)
        client.socket.sendall(b"".join(frame(DATA, END_STREAM, i, b'{"context": {}}') for i in streams))
        client.socket.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 65535)))
        for kind, stream, body in itertools.islice((each for each in client.frames() if each[0] in (DATA, RST_STREAM, GOAWAY)), 2000):
            assert kind == DATA and b'"value"' in body, (kind, stream, body)


def test_the_nodes_own_refusals_cost_no_connection() -> None:
    with one_node("connections_per_address: 8") as cluster, contextlib.ExitStack() as stack:
        client, streams = Client(cluster.nodes[0], stack), number_streams(600, 1)
        client.socket.sendall(b"".join(get(i, FLAG, flags=END_HEADERS) + frame(DATA, 0, i, b" ") for i in streams))
        assert client.hear(RST_STREAM, streams[-1])[3] == REFUSED_STREAM
        client.socket.sendall(frame(DATA, END_STREAM, 1))
        assert b"PROMPT_MODE" in client.hear(DATA, 1) and not client.was_sent_away


def test_a_second_stream_yields_without_its_connection() -> None:
    """As behind a proxy that carries several hosts on one connection."""
    with one_node("connections_per_address: 4") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        client = Client(node, stack)
        for i in 1, 3, 5, 7:
            client.socket.sendall(post(i, f"/v1/hosts/h{i}/stops?wait=60s", b'{"stream": true}'))
            assert b"data: " in client.hear(DATA, i)
        assert b"PROMPT_MODE" in client.ask(9, FLAG)
        wait_for("the stream to end", lambda: re.search(rb"_in_flight [1-4]\n", node.ask("GET", "/metrics").body))
        assert b"PROMPT_MODE" in client.ask(11, FLAG)


if __name__ == "__main__":
    main(globals())
