"""A kill switch to the last of 20 agents while one node has a fault, beside etcd's watches. `tools/bench race faults` prints its table."""
import contextlib
import math
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from support.harness import BIN, cli_env, main, wait_for
from support.network import free_port
from support.real_faults import NUMBERS, Fleet, full, killed, marked, slow_disk, stopped, unplugged, wait_for_text
from external.rivals import ask
from external.unpacked import unpacked
from api.test_proxy import Site, printed, proxy
from cluster.test_sick_nodes import DEFAULT_TIMEOUT

HOSTS, LIMIT_S = 20, 25
TURNS = int(os.environ.get("RACE_TURNS", "1"))
SIDES = os.environ.get("RACE_SIDES", "directly,nginx,etcd").split(",")
FAULTS = {"calm": contextlib.nullcontext, "killed": killed, "stopped by SIGSTOP": stopped,
          "unplugged": lambda server: unplugged(server.port, server.wire_port), "with a hung disk": slow_disk, "full": full}
ROWS = [("", "calm")] + [(role, fault) for fault in list(FAULTS)[1:] for role in ("follower", "leader")]
ETCD_ROWS = ROWS[:7]


def run_until_acknowledged(command, env):
    """When the command began to print its success, which is earlier than its exit. A command that fails is repeated."""
    deadline = time.monotonic() + 60
    while True:
        with subprocess.Popen(["stdbuf", "-o0", *command], env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            process.stdout.read(1)
            printed_at, errors = time.monotonic(), process.communicate()[1]
        if process.returncode == 0:
            return printed_at
        assert time.monotonic() < deadline, errors


def time_command(command, env, wait_for_hosts):
    """Milliseconds to the last host: from the command's start, and from its acknowledgement."""
    with ThreadPoolExecutor() as pool:
        began, arrival = time.monotonic(), pool.submit(wait_for_hosts)
        acknowledged, arrived = run_until_acknowledged(command, env), arrival.result() or math.inf
    return (arrived - began) * 1000, max(arrived - acknowledged, 0) * 1000


def take_turns(side, rows, measure):
    results = {}
    for row in rows:
        began, turns = time.monotonic(), [measure(*row) for _ in range(TURNS if row[0] else max(TURNS, 3))]
        print(f"# {side}, {' '.join(row).strip()}: {' / '.join(map(format_cell, turns))} (in {time.monotonic() - began:.0f} s)", flush=True)
        results[row] = [statistics.median(values) for values in zip(*turns)]
    return results


def race_agents(side):
    def measure(role, fault):
        switch = fleet.prepare_switch()
        fleet.wait_for_second_nodes()
        time.sleep(1)  # each side starts from rest
        leader = cluster.wait_leader()
        busiest = max((node for node in cluster.nodes if node is not leader), key=count_hosts)
        if role == "leader" and count_hosts(busiest) > count_hosts(leader):  # earlier faults have moved its hosts away
            fleet.change("POST", "/v1/ha/failover", {"reason": "a race", "target_node": busiest.name})
            leader = cluster.wait_ready()
        victim = leader if role == "leader" else busiest
        urls = balancer or [node.url for node in sorted(cluster.nodes, key=lambda node: node is not victim)]
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=",".join(urls), AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="", AUTONOMY_CA_FILE=str(site.both))
        with FAULTS[fault](victim):
            return time_command([BIN / "autonomy", "kill-switch", "activate", switch, "--reason", "a race"], env,
                                lambda: fleet.wait_for_switch(switch, LIMIT_S))

    def count_hosts(node):
        return node.ask("GET", "/v1/kill-switches/DISABLE_NEW/reach").json()["hosts"]

    with contextlib.ExitStack() as stack:
        site, port = Site(3, DEFAULT_TIMEOUT), free_port()
        cluster, balancer = site.cluster, [f"https://127.0.0.1:{port}"] if side == "nginx" else []
        for node in cluster.nodes:
            node.config.write_text(node.config.read_text().replace("  write_timeout: 15s\n", "  connections: 256\n"))
        fleet = Fleet(stack, cluster)
        if balancer:
            stack.enter_context(proxy("nginx", site.localize(printed("nginx, ending TLS", "nginx"), port), port, cluster.folder))
            fleet.add_hosts(HOSTS, balancer, ca_file=str(site.both), listed_urls_only=True)
        else:
            fleet.add_hosts(HOSTS, [node.url for node in cluster.nodes])
        return take_turns(side, ROWS, measure)


class EtcdServer:
    def __init__(self, stack, folder, servers):
        self.stack, self.folder, self.servers, self.process = stack, folder, servers, None
        self.port, self.wire_port = free_port(), free_port()
        self.url, self.peer_url = f"http://127.0.0.1:{self.port}", f"http://127.0.0.1:{self.wire_port}"

    def start(self):
        self.process = spawn(self.stack, [
            *marked(self.port), unpacked("etcd-server") / "usr/bin/etcd", "--name", str(self.port), "--data-dir", self.folder / str(self.port),
            "--listen-client-urls", self.url, "--advertise-client-urls", self.url, "--listen-peer-urls", self.peer_url,
            "--initial-advertise-peer-urls", self.peer_url, "--initial-cluster", ",".join(f"{one.port}={one.peer_url}" for one in self.servers)])

    def leads(self):
        status = ask(self.port, "POST", "/v3/maintenance/status", {})
        return bool(status) and status.get("leader") == status["header"]["member_id"]


def spawn(stack, command, output=subprocess.DEVNULL):
    process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL, env={"PATH": os.environ["PATH"]}))
    stack.callback(process.kill)
    return process


def race_etcd(side):
    def etcdctl(first, *words):
        urls = [server.url for server in servers[first:] + servers[:first]]
        return [unpacked("etcd-client") / "usr/bin/etcdctl", "--endpoints", ",".join(urls), *words]

    def measure(role, fault):
        key, files = f"key{next(NUMBERS):03}", [folder / f"watch-{number}" for number in range(HOSTS)]
        wait_for("a healthy etcd", lambda: all(ask(server.port, "POST", "/v3/kv/put", {"key": "YQ=="}, 1) for server in servers))
        subprocess.run(etcdctl(0, "put", key, "running"), env={}, check=True, capture_output=True)
        with contextlib.ExitStack() as watchers:
            for number, file in enumerate(files):
                spawn(watchers, etcdctl(number % 3, "watch", "--rev", "1", key), watchers.enter_context(file.open("wb")))
            assert wait_for_text(files, "running", 60), "a watcher doesn't start"
            time.sleep(1)
            victim = wait_for("that role", lambda: next((one for one in servers if one.leads() == (role == "leader")), None))
            with FAULTS[fault](victim):
                return time_command(etcdctl(servers.index(victim), "put", key, "stopped"), {}, lambda: wait_for_text(files, "stopped", LIMIT_S))

    with contextlib.ExitStack() as stack:
        folder, servers = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())), []
        servers += [EtcdServer(stack, folder, servers) for _ in range(3)]
        for server in servers:
            server.start()
        print("# etcd", wait_for("etcd to start", lambda: ask(servers[0].port, "GET", "/version"))["etcdserver"])
        return take_turns(side, ETCD_ROWS, measure)


def format_cell(times):
    return "" if times is None else f"over {LIMIT_S} s" if math.inf in times else "{:,.0f}; {:,.0f} ms".format(*times)


def test_faults():
    results = {side: (race_etcd if side == "etcd" else race_agents)(side) for side in SIDES}
    titles = {"directly": "directly", "nginx": "behind nginx", "etcd": "etcd's watch"}
    print("\nTo the last host: from the command's start; from its acknowledgement.\n")
    print(f"| fault | {' | '.join(titles[side] for side in SIDES)} |\n|{' --- |' * (len(SIDES) + 1)}")
    for row in ROWS:
        print(f"| {' '.join(row).strip()} | {' | '.join(format_cell(results[side].get(row)) for side in SIDES)} |")
    missed = [(side, row) for side in SIDES if side != "etcd" for row in ROWS if math.inf in results[side][row]]
    assert not missed, f"the switch didn't arrive while the fault lasted: {missed}"


main(globals())
