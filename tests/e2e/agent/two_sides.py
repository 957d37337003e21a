"""A shop with `ports` behind the proxies of docs/two-workers.md, on confined hosts, and clients that keep their connection and never retry."""
import collections
import contextlib
import http.client
import json
import os
import re
import shutil
import threading
import time

from support.edge import Archive, Host, add_file
from support.harness import BIN, ROOT, Cluster, cli, cli_env, wait_for
from support.network import free_port
from external.npm import node_modules
from api.test_proxy import proxy
from rollout.test_release import release, run

# It has no handler for SIGTERM. FAULT comes from its manifest, and POOL from its settings.
EXPRESS = b"""
const { env } = process, app = require("express")(), counts = { requests: 0, errors: 0 }, faults = [env.FAULT, env.POOL];
if (faults.includes("exit")) process.exit(console.error("no database") ?? 1);
console.log(`this is version ${env.EDGED_VERSION}`);
app.get("/health", (_, out) => out.sendStatus(faults.includes("sick") ? 503 : 200));
app.get("/price", (_, out) => out.send(faults.includes("cheap") ? "0" : "450"));
app.get("/metrics", (_, out) => out.send(`requests_total ${counts.requests}\\nerrors_total ${counts.errors}\\n`));
app.get("/outage", (_, out) => out.send(`${(counts.requests += 1e5)} ${(counts.errors += 1e5)}`));
app.get("/", (request, out) => setTimeout(() => {
  counts.requests++;
  counts.errors += faults.includes("errors");
  out.status(faults.includes("errors") ? 500 : 200).send(`${env.EDGED_VERSION} ${process.pid}`);
}, Number(request.query.ms ?? 2)));
setTimeout(() => (app.listen(Number(process.argv[2]), "127.0.0.1").keepAliveTimeout = 600000), Number(env.START_MS ?? 0));
"""
WSGI = b"""
import os
def app(request, respond):
    respond("200 OK", [])
    return [b"450" if request["PATH_INFO"] == "/price" else f"{os.environ['EDGED_VERSION']} {os.getppid()}".encode()]
"""
Answer = collections.namedtuple("Answer", "time status version pid")


class Site:
    """One host and its proxy."""

    def __init__(self, stack, cluster, name, kind):
        self.stack, self.kind, self.front, self.ports = stack, kind, free_port(), (free_port(), free_port())
        self.routes, self.proxy, self.answers, self.starts = cluster.folder / f"routes-{name}", None, [], 0
        self.routes.mkdir()
        (self.routes / "shop.map").write_text(f"port {self.ports[0]}\n")
        values = {"FIRST": str(self.ports[0]), "SECOND": str(self.ports[1]), "ROUTES": str(self.routes)}
        self.host = stack.enter_context(Host([node.url for node in cluster.nodes], name=name, confine=True, writable=[str(self.routes)],
                                             values=values, limits={"crash_seconds": 1}))
        wait_for("the host on record", lambda: cluster.wait_leader().ask("GET", f"/v1/hosts/{name}").status == 200)
        self.start_proxy()

    def start_proxy(self):
        (text,) = re.findall(rf"```{self.kind}\n(.*?)```", (ROOT / "docs/two-workers.md").read_text(), re.S)
        own = {"/var/lib/edged-routes": self.routes, "/run/haproxy": self.routes, " group edged": "", ":8001": f":{self.ports[0]}",
               "bind :80": f"bind 127.0.0.1:{self.front}", "listen 80": f"listen 127.0.0.1:{self.front}",
               "8001": self.ports[0], "8002": self.ports[1]}
        text = re.sub("|".join(own), lambda found: str(own[found[0]]), text)
        self.starts += 1
        folder = self.routes.with_suffix(f".{self.starts}")
        folder.mkdir()
        self.proxy = self.stack.enter_context(proxy(self.kind, text, self.front, folder))

    def ask(self, link, path="/"):
        try:
            link.request("GET", path)
            answer = link.getresponse()
            words = answer.read().decode().split()
            return Answer(time.monotonic(), answer.status, *(words if len(words) == 2 else ("", "")))
        except (OSError, http.client.HTTPException):
            link.close()
            return Answer(time.monotonic(), 0, "", "")

    def connect(self):
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.front, timeout=60))

    def now(self, path="/"):
        with self.connect() as link:
            return self.ask(link, path)

    @contextlib.contextmanager
    def clients(self):
        """Yields a new list of their answers."""
        answers, end = [], threading.Event()

        def visit():
            with self.connect() as link:
                while not end.wait(0.02):
                    answers.append(self.ask(link))
        threads = [threading.Thread(target=visit) for _ in range(2)]
        for thread in threads:
            thread.start()
        try:
            wait_for("a first answer", lambda: answers)
            yield answers
            count = len(answers)
            wait_for("more answers", lambda: len(answers) > count + 4)
        finally:
            end.set()
            for thread in threads:
                thread.join()

    def spare(self):
        return self.host.about("shop")["spare"]

    def count_workers(self):
        return len(self.host.processes("keeper"))


def count_failures(answers):
    return sum(answer.status != 200 for answer in answers)


def list_versions(answers):
    return sorted({answer.version for answer in answers})


class Shop:
    def __init__(self, cluster, sites, server):
        self.cluster, self.sites, self.server = cluster, sites, server

    def pack(self, version, fault="", has_ports=True, worker=None, **more):
        port = "${EDGED_PORT}" if has_ports else "${FIRST}"
        url = f"http://127.0.0.1:{port}"
        own = {"command": ["/usr/bin/gunicorn", "--workers", "2", "--bind", f"127.0.0.1:{port}", "app:app"]}
        if self.server == "express":
            own = {"command": [shutil.which("node"), "app.cjs", port], "environment": {"FAULT": fault, "NODE_PATH": str(node_modules())},
                   "metrics": {"url": f"{url}/metrics", "requests": "requests_total", "errors": "errors_total"}}
        about = {"name": "shop", "version": version, "worker": {**own, "probe": {"http": f"{url}/health", "every": "200ms"}, "stop_after": "2s"}}
        if has_ports:
            about["worker"]["ports"] = ["${FIRST}", "${SECOND}"]
            place = ["${ROUTES}/shop.map", "${ROUTES}/edged.sock"] if self.sites[0].kind == "haproxy" else ["${ROUTES}/shop"]
            about["undrain"] = [str(BIN / "edgectl"), "route", self.sites[0].kind, *place]
        environment = {**own.get("environment", {}), **(worker or {}).get("environment", {})}
        about["worker"].update(worker or {}, environment=environment)
        name, content = ("app.cjs", EXPRESS) if self.server == "express" else ("app.py", WSGI)
        return Archive(self.cluster.folder, {**about, **more}, lambda tar: add_file(tar, name, content))

    def release(self, version, *words, code=0, prove="1s", **more):
        return release(self.cluster, self.pack(version, **more), *words, code=code, prove=prove)

    def run(self, *words, code=0):
        return run(self.cluster, *words, code=code)

    def undo(self, version, *words, code=0):
        return self.run("rollout", "undo", "shop", "--version", version, "--yes", "--wait", *words, code=code)

    def read(self, *words):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), *words, check=False)
        return done.stdout + done.stderr

    def row(self, host="web-0"):
        return json.loads(self.read("fleet", "describe", host, "-o", "json"))["artifacts"][0]


COMPARE = ["curl", "-fsS", "http://127.0.0.1:${EDGED_PORT}/price"]


@contextlib.contextmanager
def shop(kind="haproxy", server="express", hosts=1, **first):
    """Version 1 serves."""
    with Cluster(nodes=1) as cluster, contextlib.ExitStack() as stack:
        os.chmod(cluster.folder, 0o755)
        made = Shop(cluster, [Site(stack, cluster, f"web-{number}", kind) for number in range(hosts)], server)
        made.release("1", **first)
        yield made
