"""Sockets that a worker takes (`worker.listen`): no client is refused while versions change, workers crash and the agent is restarted."""
import os
import signal
import socket
import threading
import time
from collections import Counter

from support.edge import Archive, Host, edgectl, get, manifest
from support.harness import PATIENCE_S, main, wait_for
from support.network import free_port
from agent.test_edge_faults import restart
from agent.test_edge_processes import worker


class Client:
    """Asks again as soon as it is answered, up to 100 times a second."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.answers: Counter[str] = Counter()
        self.faults: list[str] = []
        self.ended = threading.Event()
        self.asking = threading.Lock()
        self.thread = threading.Thread(target=self.run)

    def run(self) -> None:
        while not self.ended.wait(0.01):
            try:
                with self.asking, socket.create_connection(("127.0.0.1", self.port), PATIENCE_S) as connection:
                    connection.sendall(b"GET / HTTP/1.1\r\nHost: worker\r\n\r\n")
                    text = b"".join(iter(lambda c=connection: c.recv(4096), b"")).decode()  # type: ignore[misc]
                self.answers[text.split("\r\n\r\n")[1].split(",")[0]] += 1
            except (OSError, IndexError) as fault:
                self.faults.append(repr(fault))

    def __enter__(self) -> "Client":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.thread.join()


def revert(host: Host, version: str) -> None:
    """Returns before it is done, as edgectl doesn't."""
    wait_for("the agent to be done with the one before", lambda: host.ask("/v1/revert", {"name": "web", "version": version})[0] == 202)


def test_no_client_is_refused() -> None:
    """During 20 updates; then the agent ends in the middle of one, and the worker is killed; then the next agent updates once more."""
    with Host([]) as host:
        port = free_port()
        for version in ("1", "2"):
            edgectl(host, "activate", str(Archive(host.folder, manifest("web", version, port, listen=[f"127.0.0.1:{port}"])).path))
        with Client(port) as client:
            begin = time.monotonic()
            for number in range(20):
                revert(host, "12"[number % 2])
                wait_for("its end", lambda number=number: host.log().count(" activated ") == number + 3)
            print(f"20 updates in {time.monotonic() - begin:.1f} s, {client.answers.total()} answers")
            revert(host, "1")
            wait_for("the beginning of the next one", lambda: host.log().count(" an offer ") == 23)
            host.stop()
            assert host.processes("keeper"), "an agent that leaves during an update has started the next worker"
            old = wait_for("its first process", lambda: worker(host))
            with client.asking:  # a connection that it has accepted would end with it
                os.kill(old, signal.SIGKILL)
                wait_for("its end", lambda: worker(host) != old)
            wait_for("the next worker", lambda: worker(host) not in (0, old))
            restart(host)
            last = "1" if host.wait_well("web")["version"] == "2" else "2"  # the update may have ended before the agent did
            edgectl(host, "revert", "web", last)
            count = client.answers[f"web {last}"]
            wait_for("an answer of the last one", lambda: client.answers[f"web {last}"] > count)
        assert not client.faults and set(client.answers) == {"web 1", "web 2"}, (client.faults, client.answers)
        edgectl(host, "uninstall", "web")
        wait_for("the end of the socket", lambda: not connects(port))


def test_address_in_use_is_named() -> None:
    """Somebody else listens there: the activation fails with the reason, and the version before keeps its own socket."""
    with Host([]) as host, socket.create_server(("127.0.0.1", 0)) as other:
        port, taken = free_port(), other.getsockname()[1]
        first, second = (Archive(host.folder, manifest("web", version, port, listen=[f"127.0.0.1:{number}" for number in numbers]))
                         for version, numbers in (("1", (port,)), ("2", (port, taken))))
        edgectl(host, "activate", str(first.path))
        said = edgectl(host, "activate", str(second.path), code=1)
        assert f"worker.listen: 127.0.0.1:{taken}: Address already in use" in said, said
        assert get(port).startswith("web 1,")


def test_sample_worker_answers_beside_a_client_that_sends_nothing() -> None:
    """The demo freezes agents, possibly between the connect and the request of a probe."""
    with Host([]) as host:
        port = free_port()
        edgectl(host, "activate", str(Archive(host.folder, manifest("web", "1", port)).path))
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as idle:
            wait_for("an answer beside the idle client", lambda: get(port))
            idle.sendall(b"GET / HTTP/1.0\r\n\r\n")
            assert b"web 1," in idle.makefile("rb").read()


def connects(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


if __name__ == "__main__":
    main(globals())
