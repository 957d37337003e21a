"""Real faults of one server on loopback, and a cluster with agents whose files show when a kill switch arrives."""
import contextlib
import itertools
import json
import os
import select
import shutil
import signal
import subprocess
import time

from support import network
from support.edge import Host, text_of
from support.harness import BIN, Skip, wait_for
from agent.test_edge_fleet import enrol
from cluster.test_sick_nodes import HANGS_MS, set_sync_ms

NUMBERS = itertools.count()


def nft(rules):
    if network.fetcher is None or os.geteuid() != 0 or not shutil.which("nft"):
        raise Skip("NOT CHECKED: dropping packets needs root, nft and a network namespace")
    subprocess.run(["nft", rules], check=True)


def marked(port):
    """A prefix for the command of the server at this port. The port becomes its group, and the mark of the connections that it opens."""
    nft("add table ip marks; add chain ip marks out { type filter hook output priority 0; }; "
        f"add rule ip marks out ct state new meta skgid {port} ct mark set {port}")
    return ["setpriv", "--regid", str(port), "--clear-groups"]


@contextlib.contextmanager
def dropping(*matches):
    nft("add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "
        + "; ".join(f"add rule ip cut in {match} drop" for match in matches))
    try:
        yield
    finally:
        nft("delete table ip cut")


def unplugged(port, peer_port, only_from_servers=False):
    """Drops the packets of a marked server in both directions."""
    ports, whose = f"{{ {port}, {peer_port} }}", "ct mark != 0" if only_from_servers else ""
    return dropping(f"ct mark {port}", f"{whose} tcp dport {ports}", f"{whose} tcp sport {ports}")


@contextlib.contextmanager
def stopped(server):
    server.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        server.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def killed(server):
    server.process.kill()
    server.process.wait()
    yield
    server.start()


@contextlib.contextmanager
def slow_disk(node, sync_ms=HANGS_MS):
    set_sync_ms(node, sync_ms)
    yield
    set_sync_ms(node, 0)


@contextlib.contextmanager
def full(node):
    """Adds waiting hosts until the node refuses one."""
    with contextlib.ExitStack() as stack:
        waiting = {}
        for number in range(900):
            connection = stack.enter_context(contextlib.closing(node.connect()))
            connection.request("POST", f"/v1/hosts/filler-{number}/sync?wait=30s", "{}", node.headers(**{"Content-Type": "application/json"}))
            waiting[connection.sock] = connection
            if any(waiting.pop(answered).getresponse().status == 503 for answered in select.select(list(waiting), [], [], 0)[0]):
                break
        else:
            raise AssertionError(f"{node.name} never refused a host")
        yield


def wait_for_text(paths, text, limit_s):
    """When the last file had it; None if one still lacks it after `limit_s`."""
    deadline = time.monotonic() + limit_s
    for path in paths:
        while text not in text_of(path):
            if time.monotonic() > deadline:
                return None
            time.sleep(0.001)
    return time.monotonic()


class Fleet:
    """Starts the cluster so that its nodes can have each of the faults."""

    def __init__(self, stack, cluster):
        for node in cluster.nodes:
            environment = {"LD_PRELOAD": str(BIN / "slow-disk.so"), "SLOW_DISK_FILE": str(node.folder / "sync-ms"),
                           "ASAN_OPTIONS": "verify_asan_link_order=0", "AUTONOMY_SUPERVISED": "1"}
            prefix = [*marked(node.port), "env", *(f"{name}={value}" for name, value in environment.items())]
            node.start = lambda start=node.start, prefix=prefix: start(prefix)
        self.stack, self.cluster, self.hosts = stack, stack.enter_context(cluster), []
        cluster.make_people_admins()

    def add_hosts(self, count, urls, **settings):
        tokens = {f"web-{number}": enrol(self.cluster, f"web-{number}") for number in range(count)}
        self.cluster.wait_equal()
        self.hosts = [self.stack.enter_context(Host(urls, name=name, spread=True, **token, **settings)) for name, token in tokens.items()]

    def change(self, method, path, body, start=0):
        answer = self.cluster.client().change(method, path, body, start=start)
        assert answer.status in (200, 201), answer

    def files(self):
        return [host.state / "flags.json" for host in self.hosts]

    def prepare_switch(self):
        """The name of a new switch, once the cluster is whole and every host has its flag."""
        name = f"stop{next(NUMBERS):03}"
        self.cluster.wait_ready()
        self.change("PUT", f"/v1/flags/{name}/definition", {"type": "bool", "default": True, "safe": False})
        self.change("PUT", f"/v1/kill-switches/{name}", {"flags": [name]})
        self.cluster.wait_equal()
        assert wait_for_text(self.files(), name, 120), "a host doesn't get flags from a healthy cluster"
        return name

    def wait_for_second_nodes(self):
        wait_for("each host to reach two nodes", lambda: all(map(has_second_node, self.hosts)))

    def wait_for_switch(self, name, limit_s):
        return wait_for_text(self.files(), f'"killSwitch":{json.dumps(name)}', limit_s)


def has_second_node(host):
    return host.read("/v1/status")["control_plane"].get("second_url")
