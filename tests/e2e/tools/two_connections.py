"""Thousands of hosts that wait as current agents do: with a sync at one node, and a second stream at the next.

A host has a kill switch when either has brought it. Another process holds the syncs, because one may not have enough files for both."""
import contextlib
import functools
import hashlib
import json
import multiprocessing
import time
from collections.abc import Callable, MutableSequence
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.connection import Connection
from typing import Any

from support.harness import PATIENCE_S, Node, wait_for
from support.real_faults import stopped
from support.watchers import Hosts, NodeWatchers, Watchers, activate_switch, ask, count_requests, define_switch, used_cpu_s


def note_arrivals(clients: Watchers, marker: bytes, times: MutableSequence[float], is_over: Callable[[], bool],
                  reply: Callable[[int, bytes], bytes] | None = None) -> None:
    """Sets the time of each host that has none yet."""
    numbers, deadline = {fd: number for number, fd in enumerate(clients.sockets)}, time.monotonic() + PATIENCE_S
    while not is_over():
        assert time.monotonic() < deadline, f"some hosts never got {marker!r}"
        time.sleep(0.001)
        for fd, _ in clients.poller.poll(0):
            data = clients.sockets[fd].recv(16384)
            if not data:  # as a stale node does after its answer
                clients.poller.unregister(fd)
            if marker in data and not times[numbers[fd]]:
                times[numbers[fd]] = time.monotonic()
            if reply and (request := reply(numbers[fd], data)):
                clients.sockets[fd].sendall(request)


class Syncs(Hosts):
    """A host that gets only the killed flags asks for all of them, which competes with the switch on its way to others."""

    def report(self, number: int, **tags: object) -> Any:
        return {**super().report(number, **tags), "agent_version": "0.6.0", "lacks_second": False}

    def serve(self, orders: Connection, times: MutableSequence[float]) -> None:
        orders.send(None)
        while name := orders.recv():
            self.begin_waits()
            orders.send(None)
            self.follow_switch(name, times)
            orders.send(None)

    def follow_switch(self, name: str, times: MutableSequence[float]) -> None:
        finished = set()

        @functools.cache
        def find_tag(quoted: bytes) -> str:
            return hashlib.sha256(json.loads(quoted).encode()).hexdigest()

        def reply(number: int, data: bytes) -> bytes:
            if b'"flags_killed_only":true' not in data or b"Connection: close" in data:
                finished.add(number)
                return b""
            return self.greet(number, "1s&pause=250ms", flags="", flags_seen=find_tag(data.rpartition(b',"flags":')[2].rstrip()[:-1]))
        note_arrivals(self, name.encode(), times, lambda: len(finished) == len(times), reply)


def hold_syncs(system: Any, orders: Connection, times: MutableSequence[float]) -> None:
    with contextlib.ExitStack() as stack:
        Syncs(stack, system, len(times)).serve(orders, times)


class Agents(NodeWatchers):
    welcome = b"switch_tag"

    def __init__(self, stack: contextlib.ExitStack, system: Any, count: int) -> None:
        forking = multiprocessing.get_context("fork")
        self.times: Any = forking.RawArray("d", count)
        self.syncs, orders = forking.Pipe()
        process = forking.Process(target=hold_syncs, args=(system, orders, self.times))
        process.start()
        orders.close()
        stack.callback(process.join)
        stack.callback(process.kill)
        super().__init__(stack, system, count)
        self.syncs.recv()

    def connect(self, port: int) -> Any:
        return super().connect(self.ports[self.ports.index(port) - 1])

    def greet(self, number: int, wait: str = "0s", **members: object) -> bytes:
        body = json.dumps(members)
        return (f"POST /v1/hosts/h{number}/stops?wait={wait} HTTP/1.1\r\n{self.headers}User-Agent: edged/0.6.0\r\n"
                f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode()

    keep_alive = Hosts.keep_alive

    def prepare(self, name: str) -> None:
        """The streams' wait is short, since the next turn begins only after it."""
        define_switch(self.node, name)
        self.system.cluster.wait_settled()
        self.system.cluster.wait_equal()
        self.syncs.send(name)
        self.syncs.recv()
        tags = []
        for path in (f"/v1/hosts/h{3 * place}/stops" for place in range(self.system.environments)):
            first = ask(self.node, "POST", path, {})
            second = ask(self.node, "POST", path, {"switch_tag": first["switch_tag"]})
            tags.append({key: value for key, value in second.items() if key.endswith("_tag")})
        seen = {key: first[key] for key in ("cluster_id", "generation", "index", "history")}
        for number, client in enumerate(self.sockets.values()):
            client.sendall(self.greet(number, f"{5000 + len(self.sockets) // 2}ms", stream=True, seen=seen, **tags[self.place(number)]))
        wait_for("all hosts to wait", lambda: sum(map(count_requests, self.system.cluster.nodes)) >= 2 * len(self.sockets))

    def time_switch_ms(self, name: str, frozen: Node | None = None) -> tuple[float, float]:
        """Until the last host has read it: from sending it, and from its acknowledgement. No turn can follow a frozen one."""
        first_lacking = 0

        def has_arrived() -> bool:
            nonlocal first_lacking
            while first_lacking < len(self.times) and self.times[first_lacking]:
                first_lacking += 1
            return first_lacking == len(self.times)

        def activate() -> float:
            activate_switch(next(node for node in self.system.cluster.nodes if node is not frozen), name)
            return time.monotonic()

        self.times[:] = [0] * len(self.times)
        self.prepare(name)
        time.sleep(1)  # each side starts from rest
        with stopped(frozen) if frozen else contextlib.nullcontext(), ThreadPoolExecutor() as pool:
            began, self.cpu_s = time.monotonic(), -used_cpu_s(self.system)
            activation = pool.submit(activate)
            note_arrivals(self, name.encode(), self.times, has_arrived)
            acknowledged = activation.result()
        if not frozen:
            self.end_turn()
        self.cpu_s += used_cpu_s(self.system)
        return (max(self.times) - began) * 1000, max(max(self.times) - acknowledged, 0) * 1000

    def end_turn(self) -> None:
        self.syncs.recv()
        wait_for("the streams to end", lambda: sum(map(count_requests, self.system.cluster.nodes)) == 0)
        while events := self.poller.poll(0):
            assert all(self.sockets[fd].recv(65536) for fd, _ in events), "the server closed a connection"

    def time_change_ms(self, name: str) -> float:
        return self.time_switch_ms(name)[0]
