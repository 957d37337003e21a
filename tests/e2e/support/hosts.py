"""Hosts whose agent is a thread: each asks the cluster what to run, as the interface says, and does it at once."""
import asyncio
import http.client
import json
import re
import secrets
import threading
import time
from typing import Any

from support.harness import Cluster, Node


class Host(threading.Thread):
    """Runs versions of one artifact by remembering their names."""

    def __init__(self, cluster: Cluster, name: str, version: str = "", artifact: str = "web", labels: dict[str, str] | None = None,
                 wait: str = "5s") -> None:
        super().__init__(daemon=True, name=name)
        self.cluster, self.version, self.artifact, self.wait = cluster, version, artifact, wait
        self.labels = labels or {}
        self.offer = ""
        self.failed = False
        self.by_hand = False  # an operator chose the version on the host
        self.broken: set[str] = set()  # versions that don't come up here
        self.seen: dict[str, Any] = {}
        self.hold: str | None = None
        self.incarnation = secrets.token_hex(8)
        self.requests = 0
        self.over = threading.Event()
        self.away = False  # it asks nothing, and what it hears is lost

    def body(self) -> dict[str, Any]:
        has = {"name": self.artifact, "version": self.version, "offer_id": self.offer, "failed": self.failed}
        if self.by_hand:
            has["by_hand"] = True
        self.requests += 1
        return {"incarnation": self.incarnation, "seq": self.requests, "labels": self.labels, "seen": self.seen,
                "artifacts": [has] if self.version or self.offer else []}

    def ask(self, node: Node, wait: str | None = None) -> Any:
        return node.ask("POST", f"/v1/hosts/{self.name}/sync?wait={wait or self.wait}", self.body(), timeout_s=30)

    def obey(self, answer: dict[str, Any]) -> None:
        self.hold = answer["hold"]
        if not self.hold:
            self.seen = {key: answer[key] for key in ("cluster_id", "generation", "index")}
        for offer in answer["offers"]:
            self.offer = offer["offer_id"]
            self.failed = offer["version"] in self.broken
            if not self.failed:
                self.version, self.by_hand = offer["version"], False

    def run(self) -> None:
        at = hash(self.name)
        while not self.over.is_set():
            try:
                answer = None if self.away else self.ask(self.cluster.nodes[at % len(self.cluster.nodes)])
            except (OSError, http.client.HTTPException):
                answer = None
            if answer is None or self.away or answer.status != 200:
                at += 1
                self.over.wait(0.2)
                continue
            self.obey(answer.json())
            at += bool(self.hold)
            if not answer.json()["offers"]:  # else it has a result to report
                self.over.wait(answer.json()["sync_after_ms"] / 1000 if not self.hold else 0.5)


class Fleet:
    """So many hosts, asking until the end of the block."""

    def __init__(self, cluster: Cluster, count: int, version: str = "1") -> None:
        self.hosts = [Host(cluster, f"h{i}", version, labels={"site": "lab" if i < 2 else "shop"}) for i in range(count)]

    def __enter__(self) -> "Fleet":
        for host in self.hosts:
            host.start()
        return self

    def __exit__(self, *_: object) -> None:
        for host in self.hosts:
            host.over.set()
        end = time.monotonic() + 30
        for host in self.hosts:
            host.join(max(0.0, end - time.monotonic()))

    def on(self, version: str) -> int:
        return sum(host.version == version for host in self.hosts)


class Waiting:
    """So many hosts in one thread, each with a connection of its own and, after a first answer, a request that waits longer than an agent's."""

    def __init__(self, cluster: Cluster, count: int, wait: str = "50s") -> None:
        self.wait = wait
        self.hosts = [Host(cluster, f"h{i}", "1", wait="0s") for i in range(count)]
        self.answers = 0
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_until_complete, args=(self.run(),), daemon=True)
        self.over = asyncio.Event()

    async def follow(self, host: Host, port: int) -> None:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        while True:
            body = json.dumps(host.body()).encode()
            writer.write(f"POST /v1/hosts/{host.name}/sync?wait={host.wait} HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
                         f"Content-Length: {len(body)}\r\n\r\n".encode() + body)
            head = await reader.readuntil(b"\r\n\r\n")
            length = re.search(rb"content-length: (\d+)", head.lower())
            assert head.startswith(b"HTTP/1.1 200") and length, head
            host.obey(json.loads(await reader.readexactly(int(length[1]))))
            self.answers += 1
            host.wait = self.wait

    async def run(self) -> None:
        ports = [node.port for node in self.hosts[0].cluster.nodes]
        tasks = [asyncio.ensure_future(self.follow(host, ports[i % len(ports)])) for i, host in enumerate(self.hosts)]
        await self.over.wait()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def __enter__(self) -> "Waiting":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.loop.call_soon_threadsafe(self.over.set)
        self.thread.join(30)

    def on(self, version: str) -> int:
        return sum(host.version == version for host in self.hosts)
