"""A CI job of one line ships commit after commit to real agents, while leaders are killed and hosts come and go.

Every tenth commit is bad. Each worker notes its start in the host's data folder, so what ran where doesn't depend on the cluster's word.
"""
import contextlib
import os
import random
import threading

from support.edge import Archive, Host, get
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from rollout.test_monitor_hosts import visitors

COMMITS = int(os.environ.get("PIPELINE_COMMITS", "20"))
HOSTS = 4
FAULTS = ["errors", "exits", "no start", "sick", "check"]
ARGUMENTS = {"errors": "--error-rate 60", "exits": "--exit-after 700", "no start": "--no-such-option", "sick": "--sick"}


def pack(folder, version, fault):
    script = f'touch "$EDGED_DATA/{version}"; exec bin/worker --port ${{PORT}} --name web {ARGUMENTS.get(fault, "")}'
    worker = {"command": ["/bin/sh", "-c", script], "start_within": "10s",
              "probe": {"http": "http://127.0.0.1:${PORT}/health", "every": "200ms"},
              "metrics": {"url": "http://127.0.0.1:${PORT}/metrics", "errors": "web_errors_total", "requests": "web_requests_total"}}
    check = ["/bin/sh", "-c", f'touch "$EDGED_DATA/{version}"; exit {int(fault == "check")}']
    return Archive(folder, {"name": "web", "version": version, "worker": worker, "check": check})


@contextlib.contextmanager
def accidents(cluster, hosts):
    over, chance, done = threading.Event(), random.Random(os.environ.get("AUTONOMY_SEED")), []

    def strike():
        while not over.wait(chance.uniform(5, 25)):
            victim = chance.choice(hosts) if len(done) % 2 else cluster.wait_leader()
            victim.kill()
            over.wait(chance.choice([1, 2, 5, 20]))
            victim.start()
            done.append(victim)

    thread = threading.Thread(target=strike)
    thread.start()
    try:
        yield
        assert thread.is_alive() and len(done) >= 2
    finally:
        over.set()
        thread.join()
    print(f"{len(done[::2])} leaders and {len(done[1::2])} agents were killed")


def ship(cluster, hosts, ports, number):
    version, fault = str(number), FAULTS[number // 10 % len(FAULTS)] if number % 10 == 5 else None
    archive = pack(cluster.folder, version, fault)
    job = cli(cli_env(cluster), "release", str(archive.path), "--prove", "2s", "--wait", "5m", check=False, timeout_s=400)
    running = sum(get(port).startswith(f"web {version},") for port in ports)
    print(f"commit {version}: {fault or 'good'}, exit {job.returncode}, runs on {running}", flush=True)
    assert job.returncode == (8 if fault else 0) and (running == 0 if fault else 2 * running >= HOSTS), job.stdout + job.stderr
    assert not fault or sum((host.artifact("web") / "data" / version).exists() for host in hosts) == 1, job.stdout + job.stderr


def test_every_exit_code_is_true():
    ports = [free_port() for _ in range(HOSTS)]
    with Cluster(3) as cluster, contextlib.ExitStack() as stack:
        urls = [node.url for node in cluster.nodes]
        hosts = [stack.enter_context(Host(urls[i:] + urls[:i], name=f"web-{i}", values={"PORT": str(port)})) for i, port in enumerate(ports)]
        for port in ports:
            stack.enter_context(visitors(port))
        cli(cli_env(cluster), "wait", "settled", "--hosts", ",".join(f"web-{i}" for i in range(HOSTS)))
        with accidents(cluster, hosts):
            for number in range(1, COMMITS + 1):
                ship(cluster, hosts, ports, number)
        wait_for("the last commit everywhere", lambda: all(get(port).startswith(f"web {COMMITS},") for port in ports))
        plans = cluster.wait_leader().ask("GET", "/v1/rollouts?limit=1000").json()["items"]
        assert len(plans) == COMMITS and {plan["phase"] for plan in plans} == {"completed", "rolled_back"}, plans


if __name__ == "__main__":
    main(globals())
