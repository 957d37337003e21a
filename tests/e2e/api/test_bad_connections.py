"""Aborted, slow and frozen connections leave nothing behind in a node or an agent, and a kill switch passes meanwhile.

  BAD_CONNECTIONS=100000 tests/e2e/run test_bad_connections
"""
import collections
import contextlib
import os
import random
import resource
import socket
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

from agent.test_edge_fleet import enrol
from support.edge import Host, get, text_of
from support.harness import BIN, SEED, Cluster, main, wait_for
from support.network import free_port
from support.resident import read_kib, without_huge_pages
from support.watchers import activate_switch, define_switch

COUNT = int(os.environ.get("BAD_CONNECTIONS", "3000"))
HELD = 300  # at once; an agent takes 500
HALF_A_HELLO = b"\x16\x03\x01\x02\x00\x01"


def list_openings(path, token):
    head = f"GET {path} HTTP/1.1\r\nHost: a\r\n{token}".encode()
    post = f"POST /v1/hosts/h/sync?wait=2s HTTP/1.1\r\nHost: a\r\n{token}Content-Type: application/json\r\n".encode()
    return [b"", head[:9], head, head + b"\r\n", (head + b"\r\n") * 300, head + b"Cookie: " + b"c" * 70000, b"\x00\xff\r\n" * 9,
            b"GET /v1/health?" + b"x" * 15800 + b" HTTP/1.0\r\n\r\n\r\n",
            post + b"Content-Length: 100000\r\n\r\n" + b" " * 50000, post + b"Transfer-Encoding: chunked\r\n\r\n9\r\n{",
            post + b"Content-Length: 2\r\n\r\n{}", post + b"Expect: 100-continue\r\nContent-Length: 2\r\n\r\n",
            f"GET /v1/events HTTP/1.1\r\nHost: a\r\n{token}\r\n".encode()]


def open_badly(port, tls, openings, draw):
    """A connection that has said something, and reads nothing. On a TLS port, two thirds never finish a handshake."""
    client = socket.socket()
    client.settimeout(60)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", draw.random() < 0.8, 0))  # ends with a reset
    client.bind((f"127.0.1.{draw.randrange(1, 250)}", 0))
    client.connect(("127.0.0.1", port))
    way = draw.randrange(3) if tls else 0
    if way == 1:
        client = tls.wrap_socket(client, server_hostname="127.0.0.1")
    client.setblocking(False)
    with contextlib.suppress(OSError):
        client.send(HALF_A_HELLO if way == 2 else draw.choice(openings))
    return client


def misbehave(port, tls, openings, count, draw):
    """Half of the connections end at once. The others stay for a while, and some of those send a byte now and then.
    Returns the last ones, still open."""
    held = collections.deque()
    for _ in range(count):
        held.append(open_badly(port, tls, openings, draw))
        with contextlib.suppress(OSError):
            draw.choice(held).send(b"a")
        if draw.random() < 0.5:
            held.pop().close()
        if len(held) > HELD:
            held.popleft().close()
    return held


def count_sockets(pid, port):
    listed = subprocess.check_output(["ss", "-Htnp", "state", "connected", f"sport = :{port}"], text=True)
    return sum(f"pid={pid}," in line for line in listed.splitlines())


def count_descriptors(pid):
    """Without the files of its stores, which come and go."""
    links = []
    for name in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(OSError):
            links.append(os.readlink(f"/proc/{pid}/fd/{name}"))
    return sum(not link.startswith("/") for link in links)


def check_memory(name, pid, settled_kib, count):
    """The allocator keeps what the peak needed, so a round of the same kind comes first. A sanitizer reports leaks itself, at the exit."""
    grown_kib = read_kib(pid, "RssAnon") - settled_kib
    print(f"# {name}: {grown_kib} KiB more after {count} connections")
    assert BIN.parent.name == "dev" or grown_kib < 8192


def test_a_node_and_its_agent_shrug_them_off():
    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
    draw, metrics_port = random.Random(SEED), free_port()
    with without_huge_pages(), Cluster(1, secure=True) as cluster, ThreadPoolExecutor() as pool:
        node = cluster.nodes[0]
        cluster.make_people_admins()
        with Host([node.url], metrics=f"127.0.0.1:{metrics_port}", **enrol(cluster, "web-1")) as host:
            define_switch(node, "first")
            wait_for("the host's flags", lambda: "first" in text_of(host.state / "flags.json"))
            token = f"Authorization: {node.headers()['Authorization']}\r\n"
            for name, process, port, tls, openings in (
                    ("node", node.process, node.port, cluster.security.context(), list_openings("/v1/flags", token)),
                    ("agent", host.process, metrics_port, None, list_openings("/metrics", ""))):
                descriptors, sockets = count_descriptors(process.pid), count_sockets(process.pid, port)

                def wait_until_all_are_gone():
                    wait_for("the connections to end", lambda: count_sockets(process.pid, port) <= sockets + 2, 120)
                    wait_for("their descriptors to close", lambda: count_descriptors(process.pid) <= descriptors + 2)

                for client in misbehave(port, tls, openings, 1500, draw):
                    client.close()
                settled_kib = read_kib(process.pid, "RssAnon")
                define_switch(node, name)
                flood, switches = pool.submit(misbehave, port, tls, openings, COUNT, draw), 0
                while switches == 0 or not flood.done():
                    switches += 1
                    define_switch(node, switch := f"{name}{switches}")
                    activate_switch(node, switch)
                    wait_for("the kill switch on the host", lambda: f'"killSwitch":"{switch}"' in text_of(host.state / "flags.json"))
                    with contextlib.suppress(TimeoutError):
                        flood.result(60)  # each switch takes some memory too
                for client in flood.result():
                    client.close()
                wait_until_all_are_gone()
                check_memory(name, process.pid, settled_kib, COUNT)
                print(f"# {name}: {switches} kill switches passed meanwhile")
            assert "edged_" in get(metrics_port, "/metrics")
            assert host.stop() == 0
        assert node.stop() == 0


if __name__ == "__main__":
    main(globals())
