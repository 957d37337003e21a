"""Many requests that reach a node in the same moment."""
import contextlib
import pathlib
import signal

from support.harness import Cluster, Node, main, wait_for
from support.live_files import text_of


def is_stopped(node: Node) -> bool:
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    return all(text_of(thread / "stat").rpartition(") ")[2].startswith("T") for thread in threads)


def test_a_burst_is_answered_although_nothing_follows_it() -> None:
    """The node is stopped while they are sent, so each of its two threads finds its share at once. With 256 that is 128,
    a size at which an event loop may stop to wait for more."""
    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        connections = [stack.enter_context(contextlib.closing(node.connect())) for _ in range(260)]
        for connection in connections:
            connection.request("GET", "/v1/health", headers=node.headers())
            connection.getresponse().read()
        for count in range(252, 261):
            node.kill(signal.SIGSTOP)
            try:
                wait_for("the node to stop", lambda: is_stopped(node))
                for connection in connections[:count]:
                    connection.request("GET", "/v1/health", headers=node.headers())
            finally:
                node.kill(signal.SIGCONT)
            for connection in connections[:count]:
                answer = connection.getresponse()
                assert answer.read() and answer.status == 200, count


if __name__ == "__main__":
    main(globals())
