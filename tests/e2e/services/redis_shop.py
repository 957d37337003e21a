"""A service that needs a real Redis and its password, on hosts whose labels the cluster has fixed. Its probe passes whatever the password is."""
import collections
import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading

from support.edge import Archive, Host, add_file, get
from support.harness import Cluster, cli, cli_env, wait_for
from support.network import free_port
from external.unpacked import library_folders, unpacked
from agent.test_edge_fleet import enrol
from rollout.test_release import release, run

PROD = "--labels", "env=prod"
OLD, NEW, WRONG = (f"marker-{word}-7f3a9c" for word in ("old", "new", "wrong"))

WORKER = b'''
import collections, http.server, os, signal, socket, sys, threading, time
codes, password = collections.Counter({200: 0}), os.environ["PASSWORD"]
print("connecting with", password, flush=True)
if os.path.exists(os.environ["EDGED_DATA"] + "/broken"):
    sys.exit("this host's disk is broken")
if os.path.exists(os.environ["EDGED_DATA"] + "/small") and "POOL" in os.environ:
    sys.exit("out of memory")
if password.endswith("!"):
    sys.exit("the password is malformed")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        code = 200
        if self.path == "/":
            with socket.create_connection(("127.0.0.1", int(sys.argv[2]))) as redis:
                redis.sendall(f"AUTH shop {password}\\r\\n".encode())
                code = 200 if redis.recv(100).startswith(b"+OK") else 500
            codes[code] += 1
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write("".join(f'requests_total{{code="{code}"}} {count}\\n' for code, count in codes.items()).encode())
server = http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
def note(event):
    with open(os.environ["EDGED_DATA"] + "/events", "a") as events:
        events.write(f"{time.monotonic_ns()} {event}\\n")
def stop(*_):
    note("down")
    threading.Thread(target=server.shutdown).start()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
signal.signal(signal.SIGTERM, stop)
note("up")
signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
server.serve_forever(0.05)
'''


def environment_of(host):
    """Of the worker that runs; {} if none does."""
    for pid in host.processes():
        with contextlib.suppress(OSError):
            return dict(one.split("=", 1) for one in pathlib.Path(f"/proc/{pid}/environ").read_bytes().decode().split("\0") if one)
    return {}


class Shop:
    def __init__(self, stack, cluster):
        self.stack, self.cluster, self.hosts, self.ports = stack, cluster, [], []
        self.redis_port, self.answers = free_port(), collections.Counter()
        server = next(unpacked("redis-server", "redis-tools").glob("usr/bin/redis-server"))
        libraries = ":".join(library_folders("redis-tools"))
        redis = stack.enter_context(subprocess.Popen([server, "--bind", "127.0.0.1", "--port", str(self.redis_port), "--save", ""],
                                                     env={**os.environ, "LD_LIBRARY_PATH": libraries}, stdout=subprocess.DEVNULL))
        stack.callback(redis.terminate)
        wait_for("Redis", lambda: self.change_user("on", "+@all", f">{OLD}"))

    def change_user(self, *rules):
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", self.redis_port)) as redis:
            redis.sendall(f"ACL SETUSER shop {' '.join(rules)}\r\n".encode())
            return redis.recv(100).startswith(b"+OK")
        return False

    def add_host(self, name, is_fixed=True, labels=None, **more):
        port = free_port()
        host = self.stack.enter_context(Host([node.url for node in self.cluster.nodes], name=name, labels=labels or {"env": "prod"},
                                             values={"PORT": str(port)}, limits={"crash_seconds": 1}, **enrol(self.cluster, name), **more))
        wait_for("the host on record", lambda: self.cluster.wait_leader().ask("GET", f"/v1/hosts/{name}").status == 200)
        if is_fixed:
            self.run("fleet", "label", name, "env=prod")
        self.hosts.append(host)
        self.ports.append(port)
        return host

    def pack(self, version, **more):
        url = "http://127.0.0.1:${PORT}"
        worker = {"command": [sys.executable, "-S", "shop.py", "${PORT}", str(self.redis_port)],
                  "probe": {"http": f"{url}/health", "every": "300ms"},
                  "metrics": {"url": f"{url}/metrics", "requests": "requests_total", "errors": 'requests_total{code=~"5.."}'}}
        return Archive(self.cluster.folder, {"name": "shop", "version": version, "worker": worker, **more},
                       lambda tar: add_file(tar, "shop.py", WORKER))

    def run(self, *words, code=0):
        return run(self.cluster, *words, code=code)

    def read(self, *words):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), *words, check=False)
        return done.stdout + done.stderr

    def set_password(self, password, *words, code=0, prove="2s"):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), "settings", "set", "shop", *PROD, "--secret", "PASSWORD",
                   "--prove", prove, *words,
                   "--reason", "test", stdin=password + "\n", check=False, timeout_s=240)
        assert done.returncode == code and "marker" not in done.stdout + done.stderr, done
        return done.stdout + done.stderr

    def passwords(self):
        return [environment_of(host).get("PASSWORD") for host in self.hosts]

    def pids(self):
        return [host.processes() for host in self.hosts]

    def outages(self):
        """The hosts that were out after each start and stop. The workers note these, since hosts can't all be read at one moment."""
        events = [(int(line.split()[0]), line.split()[1], number) for number, host in enumerate(self.hosts)
                  for line in (host.artifact("shop") / "data/events").read_text().splitlines()]
        out, history = set(range(len(self.hosts))), []
        for _, event, number in sorted(events):
            out = out - {number} if event == "up" else out | {number}
            history.append(out)
        return history

    def conditions(self):
        return {row["condition"]: json.dumps(row) for row in self.cluster.wait_leader().ask("GET", "/v1/attention").json()["items"]}

    def visit(self):
        """As a load balancer does: a host that takes no connection is passed over."""
        def ask(port):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return connection.makefile("rb").read()[9:12].decode()
            return ""

        def loop():
            for turn in itertools.takewhile(lambda _: not is_over.wait(0.01), itertools.count()):
                ports = list(self.ports)
                self.answers[next(filter(None, (ask(ports[(turn + i) % len(ports)]) for i in range(len(ports)))), "nobody")] += 1

        is_over, thread = threading.Event(), threading.Thread(target=loop)
        thread.start()
        self.stack.callback(thread.join)
        self.stack.callback(is_over.set)


@contextlib.contextmanager
def shop(count=3, nodes=1, release_words=()):
    with Cluster(nodes=nodes, secure=True) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        made = Shop(stack, cluster)
        for number in range(count):
            made.add_host(f"web-{number}", labels={"env": "prod", "shard": "ab"[number // 2 % 2]})
        assert "nothing tests these values" in made.set_password(OLD, "--despite", "empty")
        release(cluster, made.pack("1"), *PROD, *release_words, "--wait")
        assert made.passwords() == [OLD] * count and all(get(port) for port in made.ports)
        made.visit()
        yield made
