"""Agents that relay files to each other, and a link between them that does what the test wants."""
import contextlib
import hashlib
import http.server
import json
import os
import pathlib
import signal
import socket
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from support.edge import Host, edgectl
from support.harness import BIN, wait_for
from support.live_files import files_under
from support.network import free_port

Json = dict[str, Any]
TOKEN = "aut_" + "5" * 32
DIGEST = "sha256:" + hashlib.sha256(TOKEN.encode()).hexdigest()


class Site(Host):
    """A host whose agent relays. `hub` takes from `web-1`."""

    def __init__(self, name: str = "web-1", folder: pathlib.Path | None = None, **relay: Any) -> None:
        limits = relay.pop("limits", {})
        super().__init__([], folder, name=name, relay={"retry_seconds": 1, "settle": "100ms", **relay}, limits=limits)
        self.name = name

    @property
    def inbox(self) -> pathlib.Path:
        return self.state / "inbox"

    def drop(self, name: str | bytes, content: bytes, stream: str = "evidence") -> None:
        """As a program does it: written elsewhere, and renamed."""
        folder, leaf = os.path.split(os.path.join(os.fsencode(self.state / "outbox" / stream), os.fsencode(name)))
        os.makedirs(folder, exist_ok=True)
        fresh = os.path.join(folder, b".fresh-" + os.urandom(6).hex().encode())
        with open(fresh, "wb") as file:
            file.write(content)
        os.rename(fresh, os.path.join(folder, leaf))

    def arrived(self, host: str = "web-1", stream: str = "evidence") -> dict[str, bytes]:
        folder = self.inbox / host / stream
        return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}

    def relay(self, *arguments: str, code: int = 0) -> str:
        return edgectl(self, "relay", *arguments, code=code)

    def status(self) -> Json:
        """What `edgectl relay status --output json` prints."""
        return self.read("/v1/relay/status")

    def queue(self) -> dict[str, int]:
        queue: dict[str, int] = self.status()["queue_depth"]
        return queue

    def put(self, path: str, content: bytes) -> tuple[int, Json]:
        """As a program sends a file over the socket, with its length."""
        run = subprocess.run(["curl", "-s", "--path-as-is", "-w", "\n%{http_code}", "--unix-socket", str(self.state / "ctl.sock"), "-X", "PUT",
                              "--data-binary", "@-", f"http://edged/v1/relay/segments/{path}"], input=content, capture_output=True, check=True)
        body, _, status = run.stdout.decode().rpartition("\n")
        return int(status), json.loads(body)

    def metrics(self) -> str:
        address = json.loads(self.config.read_text())["metrics"]
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as answer:
            return str(answer.read().decode())

    def restart_with_metrics(self) -> None:
        self.config.write_text(json.dumps({**json.loads(self.config.read_text()), "metrics": f"127.0.0.1:{free_port()}"}))
        self.restart()

    def restart(self, number: int = signal.SIGTERM, program: pathlib.Path = BIN / "edged") -> None:
        self.kill(number)
        self.start(program=program)

    def change(self, **relay: Any) -> None:
        """Other settings, from the next start on."""
        settings = json.loads(self.config.read_text())
        settings["relay"] |= relay
        self.config.write_text(json.dumps(settings))

    def copies(self) -> list[pathlib.Path]:
        """What the relay keeps of segments."""
        return files_under(self.state / "relay/segments")

    def wait_outbox(self, *left: str) -> None:
        """Until it holds only these, besides folders. A file is removed after it is on record, and may have arrived by then."""
        outbox = self.state / "outbox"
        wait_for(f"an outbox with {left or 'nothing'}",
                 lambda: {str(path.relative_to(outbox)) for path in files_under(outbox)} == set(left))

    def wait_delivered(self, count: int, patience_s: float = 60) -> None:
        """`count` segments are acknowledged, and nothing waits."""
        wait_for(f"{count} acknowledgements", lambda: (q := self.queue())["acked"] == count and q["total"] == count, patience_s)


class Link:
    """A TCP proxy. Each direction passes `rate` bytes a second; a connection breaks after `cut` bytes; answers come `late` seconds later."""

    def __init__(self, port: int) -> None:
        self.to = port
        self.rate = 0.0
        self.late = 0.0  # seconds, each way
        self.cut: int | None = None
        self.passed = 0  # bytes towards the receiver
        self.returned = 0  # bytes from it
        self.open = True
        self.connections: set[socket.socket] = set()
        self.senders: set[socket.socket] = set()  # whose bytes may still pass
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.port = int(self.listener.getsockname()[1])
        self.free_at = [0.0, 0.0]  # when each direction may send again
        self.lock = threading.Lock()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                if not self.open:
                    near.close()
                    continue
                try:
                    far = socket.create_connection(("127.0.0.1", self.to), 10)
                except OSError:
                    near.close()
                    continue
                far.settimeout(None)
                self.connections |= {near, far}
                if not self.open:  # down() came while this one was being made
                    self.end(near, far)
                    continue
                budget = [self.cut]
                self.senders.add(near)
                for direction, (a, b) in enumerate(((near, far), (far, near))):
                    threading.Thread(target=self.carry, args=(a, b, direction, budget), daemon=True).start()

    def pause(self, direction: int, count: int) -> None:
        """Both directions of all connections share the line, as on a real one."""
        if self.rate:
            with self.lock:
                self.free_at[direction] = max(self.free_at[direction], time.monotonic()) + count / self.rate
                wait = self.free_at[direction] - time.monotonic()
            time.sleep(max(0.0, wait))

    def carry(self, a: socket.socket, b: socket.socket, direction: int, budget: list[int | None]) -> None:
        queue: list[tuple[float, bytes]] = []
        changed = threading.Condition()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                while True:
                    with changed:
                        changed.wait_for(lambda: queue)
                        due, data = queue.pop(0)
                        changed.notify_all()
                    time.sleep(max(0.0, due - time.monotonic()))
                    if not data:
                        break
                    b.sendall(data)
            self.end(a, b)

        threading.Thread(target=deliver, daemon=True).start()
        with contextlib.suppress(OSError):
            while data := a.recv(65536 if not self.rate else max(1, min(65536, int(self.rate / 50)))):
                if direction == 0 and budget[0] is not None:
                    data, budget[0] = data[:budget[0]], max(0, budget[0] - len(data))
                self.pause(direction, len(data))
                self.passed += len(data) if direction == 0 else 0
                self.returned += len(data) if direction == 1 else 0
                with changed:
                    changed.wait_for(lambda: len(queue) < 256, 30)
                    queue.append((time.monotonic() + self.late, data))
                    changed.notify_all()
                if direction == 0 and budget[0] == 0:
                    break
        self.senders.discard(a)
        with changed:
            queue.append((time.monotonic() + self.late, b""))
            changed.notify_all()

    def end(self, *sockets: socket.socket) -> None:
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()
            self.connections.discard(one)

    def break_all(self) -> None:
        self.end(*list(self.connections))

    def down(self) -> None:
        """Nobody gets through until `open` is true again."""
        self.open = False
        self.break_all()

    def close(self) -> None:
        self.listener.close()
        self.down()


class Endpoint:
    """Takes PUT, as any HTTP server might. `answer` says what: a status, or None to break the connection."""

    def __init__(self, answer: Callable[[str], int | None] = lambda _: 201) -> None:
        self.got: list[tuple[str, str, bytes]] = []  # path, Idempotency-Key, content
        self.answer = answer
        self.early = False  # answers before it has read the file
        endpoint = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
                pass

            def reply(self, status: int) -> None:
                with contextlib.suppress(OSError):
                    self.send_response(status)
                    self.send_header("Content-Length", "0")
                    self.end_headers()

            def do_HEAD(self) -> None:  # pylint: disable=invalid-name
                self.reply(404)

            def do_PUT(self) -> None:  # pylint: disable=invalid-name
                size = int(self.headers["Content-Length"])
                if endpoint.early:
                    self.reply(200)
                    self.close_connection = True
                    return
                content = self.rfile.read(size)
                if len(content) < size:
                    self.close_connection = True
                    return
                status = endpoint.answer(self.path)
                if status is None:
                    self.close_connection = True
                    return
                if status < 300:
                    endpoint.got.append((self.path, self.headers["Idempotency-Key"], content))
                self.reply(status)

        class Server(http.server.ThreadingHTTPServer):
            def handle_error(self, request: object, client_address: object) -> None:
                """Connections are broken off."""

        self.server = Server(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.port = int(self.server.server_address[1])
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def peer(self, name: str = "archive") -> Json:
        return {"name": name, "type": "http", "url": f"http://127.0.0.1:{self.port}/in"}

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


@contextlib.contextmanager
def with_endpoint(answer: Callable[[str], int | None] = lambda _: 201, **relay: Any) -> Iterator[tuple[Site, Endpoint]]:
    endpoint = Endpoint(answer)
    try:
        with Site("web-1", peers=[endpoint.peer()], **relay) as here:
            yield here, endpoint
    finally:
        endpoint.close()


class OddAgent:
    """Speaks as another agent does, and says of each segment what the test wants: receipts as msgpack, [outcome, proof, held, why]."""

    WANTED, ARRIVED, LATER, DAMAGED, NEVER = range(5)

    def __init__(self) -> None:
        self.asked: list[tuple[int, bytes, int, str]] = []  # answers to the next questions; then: nothing is here
        self.taken: list[tuple[int, bytes, int, str]] = []  # answers to the next segments
        self.requests = 0
        odd = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
                pass

            def body(self) -> bytes:
                if "Content-Length" in self.headers:
                    return self.rfile.read(int(self.headers["Content-Length"]))
                whole = b""
                while size := int(self.rfile.readline(), 16):
                    whole += self.rfile.read(size)
                    self.rfile.readline()
                self.rfile.readline()
                return whole

            def do_POST(self) -> None:  # pylint: disable=invalid-name
                body = self.body()
                if self.path.endswith("/ask"):
                    receipts = [odd.asked.pop(0) if odd.asked else (odd.WANTED, b"", 0, "") for _ in range(len(body) // 32)]
                else:
                    odd.requests += 1
                    receipts = [odd.taken.pop(0) if odd.taken else (odd.LATER, b"", 0, "that was all")]
                packed = b"".join(b"\x94" + bytes([outcome]) + b"\xc4" + bytes([len(proof)]) + proof + b"\xce" + held.to_bytes(4, "big")
                                  + (bytes([0xa0 | len(why)]) + why.encode() if why else b"\xc0") for outcome, proof, held, why in receipts)
                text = b"\x91" + bytes([0x90 | len(receipts)]) + packed
                self.send_response(200)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

        class Server(http.server.ThreadingHTTPServer):
            def handle_error(self, request: object, client_address: object) -> None:
                """Connections are broken off."""

        self.server = Server(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.port = int(self.server.server_address[1])
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


def hub_settings(port: int, plain: bool = True, **more: Any) -> Json:
    return {"accept": {"listen": f"127.0.0.1:{port}", "plain": plain, "hosts": {"web-1": DIGEST}}, **more}


def peer_settings(folder: pathlib.Path, port: int, **more: Any) -> Json:
    token = folder / "relay.token"
    token.write_text(f"{TOKEN}\n")
    return {"name": "hub", "url": f"http://127.0.0.1:{port}", "token_file": str(token), **more}


@contextlib.contextmanager
def pair(hub: Json | None = None, **relay: Any) -> Iterator[tuple[Site, Site, Link]]:
    """web-1, which sends; hub, which takes; the link between them."""
    port = free_port()
    link = Link(port)
    there = Site("hub", **hub_settings(port, **(hub or {})))
    here = Site("web-1")
    settings = json.loads(here.config.read_text())
    settings["relay"] |= {"peers": [peer_settings(here.folder, link.port)], **relay}
    here.config.write_text(json.dumps(settings))
    try:
        with there, here:
            yield here, there, link
    finally:
        link.close()
