"""A secure cluster with production and staging, and one service whose workers are those of outages.py."""
import contextlib
import json

from support.edge import Host, text_of
from support.harness import Cluster, cli, cli_env, wait_for
from support.network import free_port
from services.outages import FLAG, SWITCH, Shop
from agent.test_edge_fleet import enrol
from rollout.test_release import release, run

PROD, STAGING = ("--labels", "env=prod"), ("--labels", "env=staging")


class Site:
    def __init__(self, cluster, prod, staging):
        self.cluster, self.prod, self.staging = cluster, prod, staging

    def run(self, *words, code=0):
        return run(self.cluster, *words, code=code)

    def read(self, *words, code=0, **environment):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s", **environment), *words, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def answer(self, **headers):
        """What a node tells a program."""
        answer = self.cluster.wait_leader().ask("POST", f"/ofrep/v1/evaluate/flags/{FLAG}", {"context": {}},
                                                {name.replace("_", "-"): value for name, value in headers.items()})
        assert answer.status == 200, answer
        return answer.json()["value"]


def values(shop):
    """The flag in each host's file."""
    flags = [json.loads(text_of(host.state / "flags.json") or "{}").get("flags", {}).get(FLAG) for host in shop.hosts]
    return [flag and flag["variants"][flag["defaultVariant"]] for flag in flags]


def wait_values(shop, value):
    wait_for(f"{FLAG} to be {value}", lambda: set(values(shop)) == {value})


def add_hosts(stack, cluster, environment, count):
    urls, ports = [node.url for node in cluster.nodes], [free_port() for _ in range(count)]
    hosts = [stack.enter_context(Host(urls[i:] + urls[:i], name=f"{environment}-{i}", labels={"env": environment}, values={"PORT": str(port)},
                                      limits={"crash_seconds": 1}, **enrol(cluster, f"{environment}-{i}"))) for i, port in enumerate(ports)]
    return Shop(cluster, hosts, ports)


@contextlib.contextmanager
def site(nodes=1, count=2):
    with Cluster(nodes=nodes, secure=True) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        made = Site(cluster, add_hosts(stack, cluster, "prod", count), add_hosts(stack, cluster, "staging", count))
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json().get("items", [])) == 2 * count)
        made.run("cluster", "set", "--environments", "env=prod,staging")
        made.run("flags", "define", FLAG, "bool", "--default", "false", "--safe", "false")
        made.run("kill-switch", "define", SWITCH, "--flags", FLAG)
        release(cluster, made.prod.pack("1"), *STAGING, "--wait")
        made.run("release", "shop", "--version", "1", *PROD, "--prove", "1s", "--wait")
        wait_values(made.prod, False)
        yield made
