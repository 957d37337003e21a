"""Neither idle connections nor a crowd's handshakes keep the operator out."""
import contextlib
import os
import re
import resource
import select
import shutil
import signal
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator

from support.harness import Cluster, Skip, cli, cli_env, main, wait_for
from api.test_http2 import DATA, FLAG, POLL, Client, get, header_options, one_node
from api.test_room import activate, read_answer, send, spell_request, wait_requests


def allow_many_files() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def ask_on(client: socket.socket, path: str, body: str = "") -> int:
    client.sendall(spell_request(path, body))
    answer = read_answer(client)
    answer.read()
    return answer.status


def test_the_operator_passes_1100_idle_connections_of_the_same_address() -> None:
    allow_many_files()
    with one_node("header_timeout: 5m") as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        for _ in range(1100):
            send(node, stack, b"")
        activate(node)
        assert "DISABLE_NEW" in cli(cli_env(cluster), "kill-switch", "list").stdout


def test_only_idle_connections_give_way_at_the_bound_of_an_address() -> None:
    """The two idle ones are the youngest. The request that HTTP/2 has open isn't the one that counts as its connection."""
    with one_node("connections_per_address: 8") as cluster, contextlib.ExitStack() as stack:
        node, source, sync = cluster.nodes[0], "127.0.0.4", "/v1/hosts/h/sync?wait=0s"
        between_polls, upload = send(node, stack, b"", source), send(node, stack, spell_request(sync, "{}")[:-1], source)
        assert ask_on(between_polls, sync, "{}") == 200
        events = send(node, stack, spell_request("/ofrep/v1/events"), source)
        send(node, stack, spell_request(POLL), source)
        shared = Client(node, stack)
        shared.socket.sendall(get(1, FLAG) + get(3, "/v1/events"))
        wait_requests(node, 4)
        rested, rested_http2 = send(node, stack, b"", source), Client(node, stack)
        assert ask_on(rested, FLAG) == 200 and b"PROMPT_MODE" in rested_http2.ask(1, FLAG)

        def begin_wait() -> bool:
            """Unlike a brief request, a wait can't take the place of another wait."""
            return read_answer(send(node, stack, spell_request("/v1/events"), source)).status == 200
        for _ in range(2):
            wait_for("the place of an idle connection", begin_wait)
        assert rested.recv(1) == b""
        assert not any(kind == DATA for kind, _, _ in rested_http2.frames()) and rested_http2.was_sent_away
        assert not begin_wait()
        wait_requests(node, 6)
        upload.sendall(b"}")
        assert [read_answer(upload).status, ask_on(between_polls, sync, "{}"), read_answer(events).status] == [200] * 3
        assert b"autonomy_http_connections_displaced_total 2\n" in node.ask("GET", "/metrics").body


def spell_hello() -> bytes:
    said = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), said, server_hostname="x").do_handshake()
    return said.read()


def was_answered(client: socket.socket) -> bool:
    with contextlib.suppress(ConnectionResetError):
        return client.recv(1) != b""
    return False


def watch(clients: list[socket.socket], stack: contextlib.ExitStack) -> select.epoll:
    """The kernel reports each client once, in the order in which they become readable."""
    watcher = stack.enter_context(select.epoll())
    for client in clients:
        watcher.register(client, select.EPOLLIN | select.EPOLLONESHOT)
    return watcher


def test_a_new_handshake_passes_a_crowd_and_none_is_spent_on_a_client_that_has_gone() -> None:
    with one_node("threads: 1\n  header_timeout: 5m", secure=True) as cluster, contextlib.ExitStack() as stack:
        node, hello = cluster.nodes[0], spell_hello()
        clients = [send(node, stack, b"") for _ in range(200)]
        watcher = watch(clients, stack)
        assert node.ask("GET", FLAG).status == 200  # so the node has taken them all
        stack.callback(node.kill, signal.SIGCONT)
        node.kill(signal.SIGSTOP)
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
        for client in clients:
            client.sendall(hello)
        for client in clients[50:150]:
            client.shutdown(socket.SHUT_WR)
        node.kill(signal.SIGCONT)
        wait_for("all answers", lambda: len(select.select(clients, [], [], 0)[0]) == len(clients))
        numbers = {client.fileno(): number for number, client in enumerate(clients)}
        order = [numbers[fd] for fd, _ in watcher.poll(0) if was_answered(clients[numbers[fd]])]
        assert sorted(order) == [*range(50), *range(150, 200)] and {0, 199} <= set(order[:20]), order


def test_a_client_whose_hello_was_answered_outlasts_the_header_timeout() -> None:
    with one_node("header_timeout: 3s", secure=True) as cluster, contextlib.ExitStack() as stack:
        node, context = cluster.nodes[0], cluster.security.context()
        greeted = stack.enter_context(context.wrap_socket(send(node, stack, b""), server_hostname="127.0.0.1"))
        for silent in [send(node, stack, b"") for _ in range(2)]:  # one in each thread
            assert silent.recv(1) == b""
        assert ask_on(greeted, "/v1/health") == 200


@contextlib.contextmanager
def starve(processes: list[subprocess.Popen]) -> Iterator[None]:
    """They run for 6 ms in every 100."""
    is_over = threading.Event()

    def throttle() -> None:
        while not is_over.wait(0.006):
            for process in processes:
                process.send_signal(signal.SIGSTOP)
            is_over.wait(0.094)
            for process in processes:
                process.send_signal(signal.SIGCONT)
    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def test_a_kill_switch_passes_1500_handshakes_at_each_of_three_starved_nodes() -> None:
    allow_many_files()
    cluster = Cluster(3, secure=True)
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text().replace("api:\n", "api:\n  header_timeout: 5m\n"))
    with cluster, contextlib.ExitStack() as stack:
        hello = spell_hello()
        clients = [send(node, stack, b"", f"127.0.1.{1 + number % 200}") for number in range(1500) for node in cluster.nodes]
        watcher = watch(clients, stack)
        for node in cluster.nodes:
            stack.callback(node.kill, signal.SIGCONT)
            node.kill(signal.SIGSTOP)
        for client in clients:
            client.sendall(hello)
        with starve([node.process for node in cluster.nodes]):
            activate(cluster.nodes[0])
            answered = len(watcher.poll(0, len(clients)))
        print(f"# the kill switch came after {answered} of {len(clients)} handshakes")
        assert answered < len(clients) / 2


def test_a_starved_node_serves_a_starved_crowd() -> None:
    """h2load finishes nearly all of its handshakes before it asks on any connection. It may be too late with some hellos."""
    if not shutil.which("h2load"):
        raise Skip("nghttp2-client is not installed")
    with one_node("connections_per_address: 0", secure=True) as cluster:
        node = cluster.nodes[0]
        command = ["prlimit", "--nofile=4096", "h2load", "--h1", "-n1500", "-c1500", *header_options(node), node.url + FLAG]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as crowd, starve([node.process, crowd]):
            report = crowd.communicate()[0]
        served = int(re.findall(r"status codes: (\d+) 2xx", report)[0])
        print(f"# {served} of 1,500 were served")
        assert served > 0, report


if __name__ == "__main__":
    main(globals())
