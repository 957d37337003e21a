"""Waits never keep a kill switch out: they end when their clients go, and yield when their places are needed."""
import contextlib
import http.client
import json
import re
import selectors
import socket

from support.harness import PATIENCE_S, Node, cli, cli_env, main, wait_for
from api.test_http2 import DATA, FLAG, POLL, Client, get, one_node

WAIT_S = 60  # of each request, which would then have ended by itself


def spell_request(path: str, body: str = "") -> bytes:
    head = f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: {len(body)}"
    return f"{head}\r\n\r\n{body}".encode()


def spell_activation() -> bytes:
    request = spell_request("/v1/kill-switches/DISABLE_NEW/activate", '{"reason": "test"}')
    return request.replace(b"Host:", b"X-Autonomy-Operator: tester@example.com\r\nHost:")


def send(node: Node, stack: contextlib.ExitStack, request: bytes, source: str = "127.0.0.1") -> socket.socket:
    client = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_S, (source, 0)))
    client.sendall(request)
    return client


def wait_requests(node: Node, count: int) -> None:
    pattern = re.compile(rb"^autonomy_http_requests_in_flight %d$" % (count + 1), re.M)
    wait_for(f"{count} open requests", lambda: pattern.search(node.ask("GET", "/metrics").body), WAIT_S / 2)


def read_answer(client: socket.socket) -> http.client.HTTPResponse:
    answer = http.client.HTTPResponse(client)
    answer.begin()
    return answer


def activate(node: Node) -> None:
    cli(cli_env(node.cluster), "kill-switch", "activate", "DISABLE_NEW", "--reason", "test")


def test_every_kind_of_wait_ends_when_its_client_has_gone() -> None:
    with one_node() as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        sync = {"agent_version": "0.7.0", "artifacts": []}
        sync["index"] = node.ask("POST", "/v1/hosts/h/sync?wait=0s", sync).json()["index"]
        requests = [spell_request(POLL), spell_request("/v1/events"), spell_request("/ofrep/v1/events"),
                    spell_request(f"/v1/hosts/h/sync?wait={WAIT_S}s", json.dumps({"agent_version": "0.7.0"})),
                    spell_request(f"/v1/hosts/g/stops?wait={WAIT_S}s", '{"stream": true}')]
        for request in requests:
            client = send(node, stack, request)
            wait_requests(node, 1)
            client.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                client.recv(1 << 16)  # or closing would be a reset, which is easier to notice
            client.close()
            wait_requests(node, 0)
        with contextlib.ExitStack() as inner:
            Client(node, inner).socket.sendall(get(1, POLL) + get(3, "/v1/events"))
            wait_requests(node, 2)
        wait_requests(node, 0)


def test_a_client_that_only_stops_sending_keeps_its_wait() -> None:
    with one_node() as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        index = node.ask("GET", FLAG).headers["X-Autonomy-Index"]
        poll, events = (send(node, stack, spell_request(path)) for path in (f"{FLAG}?index={index}&wait={WAIT_S}s", "/v1/events"))
        wait_requests(node, 2)
        for client in poll, events:
            client.shutdown(socket.SHUT_WR)
        assert poll.recv(100, socket.MSG_PEEK) == b"H"
        assert node.ask("PUT", FLAG, {"value": "full", "reason": "still heard"}).status == 200
        assert read_answer(poll).status == 200 and any(b"still heard" in line for line in read_answer(events))


def test_a_kill_switch_passes_the_waits_of_its_own_address() -> None:
    for path, last_words in (POLL, b"make room"), ("/v1/events", b"event: end"):
        with one_node("connections_per_address: 20") as cluster, contextlib.ExitStack() as stack:
            node, clients = cluster.nodes[0], []
            for count in range(1, 20):
                clients.append(send(node, stack, spell_request(path), "127.0.0.2"))
                wait_requests(node, count)
            send(node, stack, spell_request(path), "127.0.0.2")
            wait_requests(node, 20)
            assert read_answer(send(node, stack, spell_request(path), "127.0.0.2")).status == 429
            assert read_answer(send(node, stack, spell_activation(), "127.0.0.2")).status == 200
            assert last_words in read_answer(clients[0]).read()


def test_a_kill_switch_passes_streams_of_its_own_address_that_never_yield() -> None:
    with one_node("connections_per_address: 4") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        for _ in range(4):
            assert read_answer(send(node, stack, spell_request("/ofrep/v1/events"), "127.0.0.2")).status == 200
        assert read_answer(send(node, stack, spell_request(FLAG), "127.0.0.2")).status == 429
        assert read_answer(send(node, stack, spell_activation(), "127.0.0.2")).status == 200


def test_waits_leave_room_for_a_kill_switch_and_yield_to_hosts() -> None:
    with one_node("connections: 320") as cluster, contextlib.ExitStack() as stack, selectors.DefaultSelector() as answered:
        node = cluster.nodes[0]
        for _ in range(400):
            answered.register(send(node, stack, spell_request(POLL), "127.0.0.2"), selectors.EVENT_READ)
        wait_for("the refusals", lambda: len(answered.select(0)) == 100)
        wait_requests(node, 300)
        activate(node)
        for number in range(100):
            assert read_answer(send(node, stack, spell_request(f"/v1/hosts/h{number}/sync?wait=0s", "{}"), "127.0.0.3")).status == 200
        wait_requests(node, 200)


def test_waits_by_http2_leave_room_too() -> None:
    """Each has a connection of its own, and a refused client doesn't close it."""
    with one_node("connections: 32") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        for count in range(1, 31):
            Client(node, stack).socket.sendall(get(1, POLL))
            wait_requests(node, count)
        for _ in range(10):
            refused = Client(node, stack)
            assert b"no connection left" in refused.ask(1, POLL)
            assert not any(kind == DATA for kind, _, _ in refused.frames()) and refused.was_sent_away
            refused.socket.shutdown(socket.SHUT_RDWR)
        activate(node)


def test_idle_and_unproven_connections_give_way() -> None:
    with one_node("connections: 32\n  header_timeout: 5m") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        shared = Client(node, stack)
        shared.ask(1, "/v1/events")
        for _ in range(40):
            send(node, stack, b"GET /v1/health HTTP/1.1\r\n")
        activate(node)
        for _ in range(10):
            send(node, stack, b"GET /v1/health HTTP/1.1\r\n")
        assert b"PROMPT_MODE" in shared.ask(3, FLAG)


if __name__ == "__main__":
    main(globals())
