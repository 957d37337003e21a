"""Thousands of clients that wait for a change, each on a connection of its own: hosts, flag streams, and etcd's watches.

All kinds are read by the same loop, which only looks for a marker, so that the client costs each side the same."""
import hashlib
import json
import resource
import select
import socket
import struct
import time

from harness import PATIENCE_S, wait_for
from rivals import ask

AT_ONCE = 100  # new connections; more would overflow a listener's queue


class Watchers:
    """A kind says how to `greet` the server, `prepare` a change and `make` it; clients wait for `welcome`, and for what `make` returns."""

    def __init__(self, stack, system, count):
        resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
        self.system, self.ports, self.sockets = system, list(system.pids), {}
        self.poller = stack.enter_context(select.epoll())
        for first in range(0, count, AT_ONCE):
            numbers = range(first, min(first + AT_ONCE, count))
            fresh = [stack.enter_context(socket.create_connection(("127.0.0.1", self.ports[i % 3]))) for i in numbers]
            for number, client in zip(numbers, fresh):
                client.sendall(self.greet(number))
                self.sockets[client.fileno()] = client
                self.poller.register(client, select.EPOLLIN)
            self.read_until(self.welcome, {client.fileno() for client in fresh})

    def read_until(self, marker, waiting):
        deadline = time.monotonic() + PATIENCE_S
        while waiting:
            assert time.monotonic() < deadline, f"{len(waiting)} clients never got {marker}"
            time.sleep(0.001)  # or the server would pay for waking this thread with each answer
            for fd, _ in self.poller.poll(0):
                data = self.sockets[fd].recv(16384)
                assert data, "the server closed a connection"
                if marker in data:
                    waiting.discard(fd)

    def time_change_ms(self, name):
        """From sending the change until the last client has read it."""
        self.prepare(name)
        time.sleep(1)  # each side starts from rest
        for fd, _ in self.poller.poll(0, len(self.sockets)):
            self.sockets[fd].recv(65536)
        waiting, began = set(self.sockets), time.monotonic()
        self.read_until(self.make(name), waiting)
        return (time.monotonic() - began) * 1000


def define_switch(port, name):
    assert ask(port, "PUT", f"/v1/flags/{name}/definition", {"type": "bool", "default": True, "safe": False, "reason": "a race"})
    assert ask(port, "PUT", f"/v1/kill-switches/{name}", {"flags": [name], "reason": "a race"})


def activate_switch(port, name):
    return ask(port, "POST", f"/v1/kill-switches/{name}/activate", {"reason": "a race"})["audit_seq"]


class Hosts(Watchers):
    welcome = b"sync_after_ms"

    @classmethod
    def enrol(cls, system, count):
        for number in range(count):
            assert ask(next(iter(system.pids)), "POST", f"/v1/hosts/h{number}/sync", cls.describe())

    @staticmethod
    def describe(**more):
        return {"agent_version": "0.4.0", "labels": {"region": "eu"}, "artifacts": [{"name": "web", "version": "1"}], **more}

    def greet(self, number, wait="0s", **tags):
        body = json.dumps(self.describe(**tags))
        return (f"POST /v1/hosts/h{number}/sync?wait={wait} HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}").encode()

    def prepare(self, name):
        define_switch(self.ports[0], name)
        self.system.cluster.wait_settled()
        self.system.cluster.wait_equal()
        tags = {"flags": "", "flags_seen": ""}
        while "flags" in (answer := ask(self.ports[0], "POST", "/v1/hosts/h0/sync", self.describe(**tags))):
            tags["flags_seen" if answer["flags_killed_only"] else "flags"] = hashlib.sha256(answer["flags"].encode()).hexdigest()
        for number, client in enumerate(self.sockets.values()):
            client.sendall(self.greet(number, "30s", **tags))
        wait_for("all hosts to wait", lambda: sum(map(count_requests, self.system.cluster.nodes)) >= len(self.sockets))

    def make(self, name):
        activate_switch(self.ports[0], name)
        return name.encode()


def count_requests(node):
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("autonomy_http_requests_in_flight ")) - 1


class Streams(Watchers):
    welcome = b"refetchEvaluation"

    def greet(self, _):
        return b"GET /ofrep/v1/events HTTP/1.1\r\nHost: a\r\n\r\n"

    def prepare(self, name):
        define_switch(self.ports[0], name)

    def make(self, name):
        return f'"etag":"{activate_switch(self.ports[0], name)}-'.encode()


def http2_frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


class Watches(Watchers):
    """gRPC's Watch of one key."""
    welcome = b"\x18\x01"  # created: true

    def greet(self, _):
        headers = {b":method": b"POST", b":scheme": b"http", b":authority": b"a", b":path": b"/etcdserverpb.Watch/Watch",
                   b"content-type": b"application/grpc", b"te": b"trailers"}
        block = b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in headers.items())
        create = b"\x0a\x08\x0a\x06switch"
        return (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(4, 0, 0) + http2_frame(1, 4, 1, block) +
                http2_frame(0, 0, 1, struct.pack(">BI", 0, len(create)) + create))

    def prepare(self, name):
        pass

    def make(self, name):
        assert self.system.write(self.ports[0], "switch", name)
        return name.encode()
