"""Encrypted connections are served by their events, so none may be missed, and idle ones cost nothing."""
import contextlib
import pathlib
import signal
import socket
import struct
import subprocess

from support.harness import Cluster, main, wait_for

HALF_A_HELLO = b"\x16\x03\x01\x02\x00\x01"
REQUEST = b"GET /v1/health HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
LAST_REQUEST = REQUEST[:-2] + b"Connection: close\r\n\r\n"


def connect(node):
    return socket.create_connection(("127.0.0.1", node.port), timeout=40)


def count_unread_bytes(node):
    lines = subprocess.check_output(["ss", "-Htn", "state", "established", f"sport = :{node.port}"], text=True).splitlines()
    return sum(int(line.split()[0]) for line in lines)


def test_request_behind_a_key_update_is_answered():
    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]
        for command in b"k\n", b"K\n":
            client = subprocess.Popen(["openssl", "s_client", "-brief", "-connect", f"127.0.0.1:{node.port}"], bufsize=0,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            client.stdin.write(REQUEST)
            assert b"HTTP/1.1 200" in client.stdout.readline()
            node.process.send_signal(signal.SIGSTOP)
            tasks = pathlib.Path(f"/proc/{node.process.pid}/task")
            wait_for("the node to freeze", lambda: all(") T " in stat.read_text() for stat in tasks.glob("*/stat")))
            client.stdin.write(command)
            wait_for("the key update", lambda: count_unread_bytes(node))
            client.stdin.write(LAST_REQUEST)
            wait_for("the request", lambda: count_unread_bytes(node) > len(LAST_REQUEST))
            node.process.send_signal(signal.SIGCONT)
            client.wait(40)
            assert b"HTTP/1.1 200" in client.stdout.read()


def test_unfinished_handshakes_end():
    """By the client, by the deadline, or by the node's stop."""
    with Cluster(1, secure=True) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        reset, closed, urgent, silent = clients = [stack.enter_context(connect(node)) for _ in range(4)]
        for client in clients:
            client.sendall(HALF_A_HELLO)
        wait_for("the node to read them", lambda: count_unread_bytes(node) == 0)
        reset.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        reset.close()
        closed.shutdown(socket.SHUT_WR)
        urgent.send(b"!", socket.MSG_OOB)
        for client in closed, urgent, silent:
            with contextlib.suppress(ConnectionResetError):
                assert b"HTTP" not in client.makefile("rb").read()
        for _ in range(20):
            stack.enter_context(connect(node)).sendall(HALF_A_HELLO)
        assert node.ask("GET", "/v1/health").status == 200
        assert node.stop() == 0


def test_requests_sent_together_are_all_answered():
    with Cluster(1, secure=True) as cluster, contextlib.closing(cluster.nodes[0].connect()) as connection:
        for request in [REQUEST] * 20 + [REQUEST * 1000, LAST_REQUEST]:
            connection.send(request)
        assert connection.sock.makefile("rb").read().count(b"HTTP/1.1 200 ") == 1021


def test_alpn_names_the_newest_protocol_that_the_client_offers():
    with Cluster(1, secure=True) as cluster:
        for offered, chosen in (["h2", "http/1.1"], "h2"), (["http/1.1"], "http/1.1"), (["other"], None):
            context = cluster.security.context()
            context.set_alpn_protocols(offered)
            with context.wrap_socket(connect(cluster.nodes[0]), server_hostname="127.0.0.1") as client:
                assert client.selected_alpn_protocol() == chosen


def time_requests_ns(node):
    def used_ns():
        tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks if (task / "comm").read_text() == "http\n")
    with contextlib.closing(node.connect()) as connection:
        before_ns = used_ns()
        for _ in range(1000):
            connection.request("GET", "/v1/health")
            connection.getresponse().read()
        return used_ns() - before_ns


def test_idle_connections_add_nothing_to_a_request():
    with Cluster(1, secure=True) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        alone_ns = time_requests_ns(node)
        for _ in range(900):
            stack.enter_context(connect(node))
        ratio = time_requests_ns(node) / alone_ns
        print(f"# beside 900 idle connections, a request costs {ratio:.2f} times as much")
        assert ratio < 2.5


if __name__ == "__main__":
    main(globals())
