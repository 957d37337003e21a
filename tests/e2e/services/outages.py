"""Five incidents of one service, with real nodes, agents, workers and clients.

    with outages.shop() as shop:          # version 1 serves on three hosts; add alert targets or open a browser now
        outages.failing_canary(shop)      # returns once GET /v1/services/shop shows it

Each needs a shop of its own, because the changes of one would be suspects in the next."""
import contextlib
import json
import sys

from support.edge import Archive, Host, add_file, get
from support.harness import Cluster, wait_for
from support.network import free_port
from agent.test_edge_fleet import enrol
from rollout.test_monitor_hosts import visitors
from rollout.test_release import release, run

FLAG, SWITCH = "NEW_CART", "cart"
CRASH_LINE, DATABASE_LINE = "panic: NEW_CART needs the table carts_v2", "error: db.internal:5432 refuses connections"

WORKER = f'''
import collections, http.server, json, os, pathlib, sys
faults, version, codes = pathlib.Path(os.environ["EDGED_DATA"]), os.environ["EDGED_VERSION"], collections.Counter({{200: 0}})
def is_flag_on():
    flag = json.loads((faults.parents[2] / "flags.json").read_text())["flags"].get("{FLAG}")
    return flag and flag["variants"][flag["defaultVariant"]]
def look_at_flag():
    if (faults / "carts").exists() and is_flag_on():
        print("{CRASH_LINE}", flush=True)
        os._exit(1)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        code = 503 if (faults / "database").exists() and self.path != "/metrics" else 200
        if self.path == "/":
            code = 500 if (faults / f"errors-{{version}}").exists() and codes.total() % 3 == 0 else code
            codes[code] += 1
        else:
            look_at_flag()
            if code == 503:
                print("{DATABASE_LINE}", flush=True)
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write("".join(f'requests_total{{{{code="{{code}}"}}}} {{count}}\\n' for code, count in codes.items()).encode())
print("shop", version, "is starting", flush=True)
look_at_flag()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
'''.encode()


class Shop:
    def __init__(self, cluster, hosts, ports):
        self.cluster, self.hosts, self.ports = cluster, hosts, ports
        self.node = cluster.nodes[0]  # it survives every incident

    def pack(self, version):
        url = "http://127.0.0.1:${PORT}"
        worker = {"command": [sys.executable, "-S", "shop.py", "${PORT}"], "probe": {"http": f"{url}/health", "every": "500ms"},
                  "metrics": {"url": f"{url}/metrics", "requests": "requests_total", "errors": 'requests_total{code=~"5.."}'}}
        return Archive(self.hosts[0].folder, {"name": "shop", "version": version, "worker": worker},
                       lambda tar: add_file(tar, "shop.py", WORKER))

    def set_fault(self, name, is_on=True):
        for host in self.hosts:
            path = host.artifact("shop") / "data" / name
            (path.touch if is_on else path.unlink)()

    def service(self, node=None):
        return (node or self.node).ask("GET", "/v1/services/shop?consistency=stale").json()

    def wait_until(self, what, holds):
        try:
            return wait_for(what, lambda: holds(now := self.service()) and now, 180)
        except AssertionError:
            print(json.dumps(self.service(), indent=1))
            raise

    def wait_down(self):
        self.wait_until("all workers to be down",
                        lambda now: [host["state"] for host in now["sick"] if host["output"]] == ["down"] * len(self.hosts))

    def serves(self):
        """By the workers' own answers."""
        return all(get(port) for port in self.ports for _ in range(12))

    def start_canary(self):
        release(self.cluster, self.pack("2"), "--wait", "1s", code=11, prove="100s")
        self.wait_until("the canary", lambda now: {each["version"]: each["serving"] for each in now["versions"]} == {"1": 2, "2": 1})

    def set_flag(self):
        run(self.cluster, "flags", "define", FLAG, "bool", "--default", "false", "--safe", "false")
        run(self.cluster, "kill-switch", "define", SWITCH, "--flags", FLAG)
        run(self.cluster, "flags", "set", f"{FLAG}=true")
        wait_for("the flag on all hosts", lambda: all(has_flag(host) for host in self.hosts))


def has_flag(host):
    flag = json.loads((host.state / "flags.json").read_text())["flags"].get(FLAG)
    return flag and flag["variants"][flag["defaultVariant"]]


@contextlib.contextmanager
def shop(nodes=1, host_count=3, **more):
    with Cluster(nodes=nodes, **more) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        urls, ports = [node.url for node in cluster.nodes], [free_port() for _ in range(host_count)]
        hosts = [stack.enter_context(Host(urls[i:] + urls[:i], name=f"web-{i}", values={"PORT": str(port)}, limits={"crash_seconds": 1},
                                          **enrol(cluster, f"web-{i}"))) for i, port in enumerate(ports)]
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json().get("items", [])) == len(hosts))
        for port in ports:
            stack.enter_context(visitors(port))
        made = Shop(cluster, hosts, ports)
        release(cluster, made.pack("1"), "--wait", prove="2s")
        yield made


def errors_after_completion(self):
    """The row `release_regressed` and its alert follow about a minute later."""
    release(self.cluster, self.pack("2"), "--wait", prove="2s")
    self.set_fault("errors-2")
    self.wait_until("errors on all hosts", lambda now: now["hosts"]["errors"] == 3)


def failing_canary(self):
    """Returns after the first bad check. The third, 40 s later, rolls it back."""
    self.set_fault("errors-2")
    self.start_canary()
    self.wait_until("a bad check", lambda now: now["release"]["condition"] == "errors" and now["hosts"]["errors"] == 1)


def flag_crashes_workers(self):
    self.set_fault("carts")
    self.set_flag()
    self.wait_down()


def database_outage(self):
    """It begins while an innocent canary is on trial. set_fault("database", False) ends it."""
    self.start_canary()
    self.set_fault("database")
    self.wait_down()


def bad_flag_without_quorum(self):
    """Needs shop(nodes=3). The workers crash only after the quorum is lost, so no record says so."""
    self.set_flag()
    self.cluster.wait_equal()
    for node in self.cluster.nodes[1:]:
        node.kill()
    self.wait_until("the loss of the quorum", lambda now: "no quorum" in (now["doubt"] or ""))
    self.set_fault("carts")
    self.wait_down()
