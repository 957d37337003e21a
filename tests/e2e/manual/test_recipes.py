"""The recipes of docs/recipes.md under load, through a release, an undo and a restart. Clients and the servers' own data are the judges."""
import base64
import contextlib
import csv
import http.client
import json
import os
import pathlib
import re
import subprocess
import time
import urllib.request

from support.edge import steady
from support.harness import PATIENCE_S, Skip, cli_env, main, wait_for
from support.live_files import text_of
from services.recipes import ADDRESSES, COMMAND_S, PAGE, SHARED, Recipe, accepts, repeating
from external.unpacked import unpacked

PASSED_OVER_S = 25  # a host that doesn't answer within 15 s is passed over, which must not free the others
SHOP = """import os, time
def application(request, respond):
    time.sleep(0 if request["PATH_INFO"] == "/health" else 0.2)
    respond("200 OK", [])
    return [os.environ["EDGED_VERSION"].encode()]
"""
TASK = """
import time
@app.task
def work(number, folder):
    time.sleep(2)
    with open(f"{folder}/done", "a") as done:
        done.write(f"{number}\\n")
"""
PRODUCER = "import sys, tasks\nfor line in sys.stdin: tasks.work.delay(int(line), sys.argv[1])"
ORDERS = """#!/bin/sh
[ "$EDGED_VERSION" = v1 ] && column=phone || column=contact
while echo "INSERT INTO orders ($column) VALUES ('$EDGED_VERSION');"; do sleep 0.2; done | psql -q --set ON_ERROR_STOP=1 2>>"$EDGED_DATA/errors"
"""


def list_missing(*packages):
    plan = subprocess.run(["apt-get", "--simulate", "install", "--no-install-recommends", *packages], capture_output=True, text=True, check=True)
    return [name for name in re.findall(r"^Inst (\S+) \(", plan.stdout, re.M) if name not in packages]


def check_gunicorn(has_broken_host: bool) -> None:
    def visit():
        with urllib.request.urlopen(f"http://{SHARED}:{recipe.ports[8080]}/", timeout=PATIENCE_S) as answer:
            answers.append(answer.read())
    answers = []
    with Recipe("gunicorn behind HAProxy", 8000, 8080, 9999) as recipe:
        recipe.unpack("haproxy", "haproxy")
        recipe.unpack("socat", "socat")
        recipe.write("shop/app.py", SHOP)
        recipe.start_server(9999, "haproxy", "-q", "-db", "-n", "100", "-f", "haproxy.cfg")
        recipe.start_hosts()

        def read_statistics():
            text = subprocess.check_output(["socat", "-t", "10", "-", f"TCP:{SHARED}:{recipe.ports[9999]}"], input="show stat\n", text=True,
                                           env=recipe.env)
            return [(row["status"], row["wretr"]) for row in csv.DictReader(text.splitlines()) if row["svname"] in ADDRESSES]
        recipe.release("v1")
        wait_for("all hosts in the balancer", lambda: read_statistics() == [("UP", "0")] * 3)
        if has_broken_host:
            recipe.break_host("gunicorn")
            wait_for("the balancer to notice", lambda: read_statistics()[2][0] == "DOWN")
        with repeating(*[visit] * 4):
            recipe.release_undo_restart()
        wait_for("all hosts back, and no failure that HAProxy hid by a retry",
                 lambda: read_statistics().count(("UP", "0")) == recipe.serving)
        assert set(answers) == {b"v1", b"v2"}
        example = re.search(r"```text\n(.*?)```", PAGE, re.S)[1].replace("5m", "1s").replace(", as release ", ", as plan ")  # a pipe
        assert has_broken_host or all(part in recipe.output for part in example.split("...\n")), recipe.output
        print(f"{len(answers)} requests")


def test_gunicorn_behind_haproxy_fails_no_request() -> None:
    check_gunicorn(has_broken_host=False)


def test_gunicorn_fails_no_request_with_one_host_down() -> None:
    check_gunicorn(has_broken_host=True)


def check_celery(has_broken_host: bool) -> None:
    def list_done():
        return sorted(map(int, text_of(recipe.folder / "done").split()))

    def keep_workers_busy():
        if len(sent) < len(list_done()) + 12:  # workers run jobs and have some in reserve, but still ask Redis for more
            print(len(sent), file=producer.stdin, flush=True)
            sent.append(len(sent))
    sent = []
    with Recipe("Celery", 6379) as recipe:
        recipe.unpack("redis-server", "redis-server", "redis-tools")
        root = unpacked("python3-celery", "python3-redis", *list_missing("python3-celery", "python3-redis"))
        recipe.add_program(pathlib.Path("/usr/bin/python3"), PYTHONPATH=root / "usr/lib/python3/dist-packages")
        recipe.write("jobs/tasks.py", TASK, "a")
        recipe.start_server(6379, "redis-server", "--bind", SHARED, "--port", str(recipe.ports[6379]), "--save", "")
        recipe.start_hosts()
        recipe.release("v1")
        if has_broken_host:
            recipe.break_host("python3")
        producer = recipe.spawn(["python3", "-c", PRODUCER, recipe.folder], cwd=recipe.folder / "jobs", stdin=subprocess.PIPE)
        with repeating(keep_workers_busy):
            wait_for("the first job", list_done)
            recipe.release_undo_restart()
        try:
            wait_for("every job, once", lambda: list_done() == sent)
        finally:
            print(f"{len(sent)} jobs, {len(list_done())} results; missing: {sorted(set(sent) - set(list_done()))}")


def test_celery_loses_no_job() -> None:
    check_celery(has_broken_host=False)


def test_celery_loses_no_job_with_one_host_down() -> None:
    check_celery(has_broken_host=True)


class Store(Recipe):
    """The etcd recipe with its first version, and clients that run until the end."""

    def __init__(self):
        super().__init__("Three etcd members", 2379, 2380)
        self.written = 0

    def install(self, tries_canary=False):
        self.unpack("etcd", "etcd-server")
        self.start_hosts()
        self.build("v1")
        if tries_canary:
            said = self.run("release", code=8)
            print(said)
            assert "if it needs a quorum, install it on all members at once" in " ".join(said.split()), said
        self.run("artifact upload")
        self.run("rollout plan create")
        assert "file://" not in self.ask("rollout", "plan", "list", "--output", "json"), "real hosts don't share the operator's files"
        self.enter_context(repeating(self.check_quorum, self.write_key))

    @contextlib.contextmanager
    def machine_down(self, number):
        """Meanwhile, the other members must keep their processes, and take writes."""
        self.hosts[number].clean()
        members = [host.processes() for host in self.hosts if host is not self.hosts[number]]
        yield
        written = self.written
        wait_for("writes to the other two", lambda: self.written > written + 1)
        assert members == [host.processes() for host in self.hosts if host is not self.hosts[number]]
        self.hosts[number].start(self.env)
        self.hosts[number].wait_well("store")

    def check_quorum(self):
        """Members that refuse connections in two rounds were down together between them, which no load can cause."""
        down = list(ADDRESSES.values())
        for _ in range(2):
            down = [address for address in down if not accepts(address, self.ports[2379])]
        assert len(down) < 2, f"{down} were down together"

    def call(self, verb, **fields):
        def ask_member(address):
            try:
                with urllib.request.urlopen(f"http://{address}:{self.ports[2379]}/v3/kv/{verb}", body, timeout=5) as answer:
                    return json.load(answer)
            except (OSError, http.client.HTTPException):
                return None
        body = json.dumps({name: base64.b64encode(value.encode()).decode() for name, value in fields.items()}).encode()
        return wait_for("an answer from any member", lambda: next(filter(None, map(ask_member, ADDRESSES.values())), None))

    def write_key(self):
        self.call("put", key=f"k{self.written}", value="v")
        self.written += 1

    def check_keys(self):
        written = {f"k{number}" for number in range(self.written)}
        assert written and written <= {base64.b64decode(row["key"]).decode() for row in self.call("range", key="k", range_end="l")["kvs"]}


def test_etcd_keeps_its_quorum():
    with Store() as store:
        store.install(tries_canary=True)
        store.release_undo_restart()
        store.check_keys()


def test_etcd_gives_a_fix_to_its_crashed_member_first() -> None:
    with Store() as store:
        store.install()
        store.break_host("etcd", "v1")
        with store.replacing_workers("v2"):
            store.release("v2")
        store.check_keys()


def test_etcd_keeps_its_quorum_when_two_people_drain_at_once() -> None:
    """Both override the budget, so only one_per protects the quorum."""
    with Store() as store:
        store.install()
        drains = {name: store.spawn(["autonomy", "fleet", "drain", name, "--despite", "max_parallel", "--wait", "--reason", "patch day"],
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env={**store.env, **cli_env(store.cluster)})
                  for name in ("a1", "a2")}
        first = wait_for("one of the drains", lambda: next((name for name in drains if drains[name].poll() is not None), None))
        second, = set(drains) - {first}
        store.finish(drains[first])
        written = store.written
        wait_for("writes to the other two", lambda: store.written > written + 30)
        assert drains[second].poll() is None and not accepts(ADDRESSES[first], store.ports[2379])
        store.ask("fleet", "undrain", first, "--wait", "--reason", "patched")
        assert f"{first} is in maintenance" in store.finish(drains[second])
        store.ask("fleet", "undrain", second, "--wait", "--reason", "patched")
        store.check_keys()


def test_etcd_waits_for_a_member_that_is_down():
    """A whole machine dies just before each command, so the cluster still has it on record as healthy."""
    def read_plan():
        return json.loads(store.ask("rollout", "plan", "describe", "store-v2", "--output", "json"))
    with Store() as store:
        store.install()
        store.build("v2")
        with store.replacing_workers("v2"):
            with store.machine_down(0):
                release = store.begin("release")
                assert steady(lambda: release.poll() is None, PASSED_OVER_S)
                wait_for("status to name the member", lambda: time.sleep(0.5) or re.search(r"a1 .*one_per", store.ask("status")))
            store.finish(release)
        with store.replacing_workers("v1"):
            with store.machine_down(1):
                assert "a2" in store.run("rollout undo", code=9)
            wait_for("the undo to resume and end", lambda: time.sleep(0.5) or read_plan()["outcome"] == "rolled_back", COMMAND_S)
        with store.replacing_workers("v1"):
            with store.machine_down(2):
                store.run("fleet restart", code=9)
                assert "a3 is down" in store.ask("fleet", "restarts", "describe", "--artifact", "store")
            store.ask("wait", "settled", "--timeout", f"{PATIENCE_S}s")
            store.run("fleet restarts resume")
            store.run("wait restart")
        store.check_keys()


def start_postgres(recipe):
    """It refuses to run as root. In a user namespace it isn't root, and can still read the checkout."""
    as_user = ["unshare", "--user", "--map-user=65534"] if os.getuid() == 0 else []
    if subprocess.run([*as_user, "true"], check=False).returncode:
        raise Skip("NOT CHECKED: as root, PostgreSQL needs a user namespace")
    major = re.search(r"postgresql-(\d+)", subprocess.check_output(["apt-cache", "depends", "postgresql"], text=True))[1]
    for name in "initdb", "postgres", "psql":
        recipe.unpack(name, f"postgresql-{major}", f"postgresql-client-{major}")
    recipe.env.update(PGHOST=SHARED, PGPORT=str(recipe.ports[5432]), PGUSER="orders")
    assert recipe.spawn([*as_user, "initdb", "-NU", "orders", "-A", "trust", "--no-locale", "database"], stdout=subprocess.DEVNULL).wait() == 0
    recipe.start_server(5432, *as_user, "postgres", "-FD", "database", "-h", SHARED, "-k", "")
    wait_for("PostgreSQL", lambda: recipe.spawn(["psql", "-qc", "CREATE DATABASE orders", "postgres"]).wait() == 0)


def test_shared_migration_fails_no_query():
    def query(text):
        return subprocess.check_output(["psql", "-Atc", text], env=recipe.env, text=True).split()
    with Recipe("A shared migration", 5432) as recipe:
        _, expand, *contract = recipe.blocks
        start_postgres(recipe)
        recipe.write("orders/bin/orders", ORDERS)
        recipe.write("orders/migrate.sql", "CREATE TABLE IF NOT EXISTS orders (phone text);")
        recipe.start_hosts()
        recipe.release("v1")
        recipe.write(*expand)
        recipe.release_undo_restart()

        workers = recipe.list_workers()
        recipe.write("orders/migrate.sql", "DROP TABLE orders; a mistake;", "a")
        recipe.release("v3", code=8)
        assert recipe.list_workers() == workers
        recipe.write(*expand)
        recipe.release("v4")
        for path, text in contract:
            recipe.write(path, text, "a")
        recipe.release("v5")
        assert "no_rollback" in recipe.run("rollout undo", code=1)
        wait_for("rows of each version, in one column", lambda: query("SELECT DISTINCT * FROM orders ORDER BY 1") == ["v2", "v4", "v5"])
        assert not any("ERROR" in (host.artifact("orders") / "data/errors").read_text() for host in recipe.hosts)


if __name__ == "__main__":
    main(globals())
