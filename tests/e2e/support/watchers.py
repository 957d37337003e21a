"""Thousands of clients that wait for a change, each on a connection of its own: hosts, flag streams, and etcd's watches.

All kinds are read by the same loop, which only looks for a marker, so that the client costs each side the same."""
import contextlib
import hashlib
import json
import os
import pathlib
import resource
import select
import socket
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from support.harness import PATIENCE_S, wait_for
from support.resident import read_kib

AT_ONCE = 100  # new connections; more would overflow a listener's queue
REFRESH_S = 20  # a node closes a connection that is idle for a minute, and thousands of handshakes can take longer


class Watchers:
    """A kind says how to `greet` the server, `prepare` a change and `make` it; clients wait for `welcome`, and for what `make` returns."""

    def __init__(self, stack, system, count):
        resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
        self.system, self.ports, self.sockets = system, list(system.pids), {}
        self.cpu_s = 0.0  # that the servers used for the last change
        self.poller = stack.enter_context(select.epoll())
        pool = stack.enter_context(ThreadPoolExecutor(16))  # for TLS handshakes
        refreshed = time.monotonic()
        for first in range(0, count, AT_ONCE):
            fresh = [stack.enter_context(client) for client in pool.map(self.open, range(first, min(first + AT_ONCE, count)))]
            for client in fresh:
                self.sockets[client.fileno()] = client
                self.poller.register(client, select.EPOLLIN)
            self.read_until(self.welcome, {client.fileno() for client in fresh})
            if time.monotonic() > refreshed + REFRESH_S:
                self.keep_alive()
                refreshed = time.monotonic()

    def keep_alive(self):
        """For kinds whose connections are idle after the welcome."""

    def open(self, number):
        client = self.connect(self.ports[number % len(self.ports)])
        client.sendall(self.greet(number))
        return client

    def connect(self, port):
        return socket.create_connection(("127.0.0.1", port))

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
        waiting, began, self.cpu_s = set(self.sockets), time.monotonic(), -used_cpu_s(self.system)
        self.read_until(self.make(name), waiting)
        self.cpu_s += used_cpu_s(self.system)
        return (time.monotonic() - began) * 1000


def used_cpu_s(system):
    ticks = [pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13] for pid in system.pids.values()]
    return sum(int(user) + int(kernel) for user, kernel in ticks) / os.sysconf("SC_CLK_TCK")


def resident_kb(system):
    return sum(read_kib(pid, "RssAnon") for pid in system.pids.values())


def ask(node, method, path, body):
    answer = node.ask(method, path, body)
    assert answer.status < 300, answer
    return answer.json()


def define_switch(node, name):
    ask(node, "PUT", f"/v1/flags/{name}/definition", {"type": "bool", "default": True, "safe": False, "reason": "a race"})
    ask(node, "PUT", f"/v1/kill-switches/{name}", {"flags": [name], "reason": "a race"})


def activate_switch(node, name):
    return ask(node, "POST", f"/v1/kill-switches/{name}/activate", {"reason": "a race"})["audit_seq"]


class NodeWatchers(Watchers):
    """With TLS and a token, if the cluster is secure."""

    def __init__(self, stack, system, count):
        self.node, security = system.cluster.nodes[0], system.cluster.security
        self.tls = security and security.context()
        if self.tls:  # checking thousands of certificates would only slow the start
            self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        self.headers = "Host: a\r\n" + (f"Authorization: {self.node.headers()['Authorization']}\r\n" if security else "")
        super().__init__(stack, system, count)

    def connect(self, port):
        client = super().connect(port)
        return self.tls.wrap_socket(client, server_hostname="127.0.0.1") if self.tls else client

    def place(self, number):
        """The host's environment. Each of the three nodes serves all of them."""
        return number // 3 % self.system.environments


class Hosts(NodeWatchers):
    welcome = b"sync_after_ms"

    @classmethod
    def enrol(cls, system, count):
        node = system.cluster.nodes[0]
        with contextlib.closing(node.connect()) as connection:
            for number in range(count):
                connection.request("POST", f"/v1/hosts/h{number}/sync", json.dumps(cls.describe()),
                                   node.headers(**{"Content-Type": "application/json"}))
                assert cls.welcome in connection.getresponse().read()

    @staticmethod
    def describe(**more):
        return {"agent_version": "0.4.0", "lacks_second": True, "labels": {"region": "eu"},
                "artifacts": [{"name": "web", "version": "1"}], **more}

    def report(self, number, **tags):
        return self.describe(**tags, **({"labels": {"env": f"e{self.place(number)}"}} if self.system.environments > 1 else {}))

    def greet(self, number, wait="0s", **tags):
        body = json.dumps(self.report(number, **tags))
        return (f"POST /v1/hosts/h{number}/sync?wait={wait} HTTP/1.1\r\n{self.headers}User-Agent: edged/0.4.0\r\n"
                f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode()

    def keep_alive(self):
        for number, client in enumerate(self.sockets.values()):
            client.sendall(self.greet(number))
        self.read_until(self.welcome, set(self.sockets))

    def prepare(self, name):
        define_switch(self.node, name)
        self.system.cluster.wait_settled()
        self.system.cluster.wait_equal()
        self.begin_waits()

    def begin_waits(self):
        tags = [{"flags": "", "flags_seen": ""} for _ in range(self.system.environments)]
        for place, known in enumerate(tags):
            while "flags" in (answer := ask(self.node, "POST", f"/v1/hosts/h{3 * place}/sync", self.report(3 * place, **known))):
                known["flags_seen" if answer["flags_killed_only"] else "flags"] = hashlib.sha256(answer["flags"].encode()).hexdigest()
        for number, client in enumerate(self.sockets.values()):
            client.sendall(self.greet(number, "30s", **tags[self.place(number)]))
        wait_for("all hosts to wait", lambda: sum(map(count_requests, self.system.cluster.nodes)) >= len(self.sockets))

    def make(self, name):
        activate_switch(self.node, name)
        return name.encode()


class FlagChanges(Hosts):
    def make(self, name):
        ask(self.node, "PUT", f"/v1/flags/{name}", {"value": False, "reason": "a race"})
        return name.encode()


def count_requests(node):
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("autonomy_http_requests_in_flight ")) - 1


class Streams(NodeWatchers):
    welcome = b"refetchEvaluation"

    def greet(self, _):
        return f"GET /ofrep/v1/events HTTP/1.1\r\n{self.headers}\r\n".encode()

    def prepare(self, name):
        define_switch(self.node, name)

    def make(self, name):
        return f'"etag":"{activate_switch(self.node, name)}-'.encode()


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
