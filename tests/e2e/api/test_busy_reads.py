"""Forty clients ask one read route without pause, and so for each route. A kill switch, `status` and an undo's preview stay quick.

  AUTONOMY_BIN=build/optimised/bin tests/e2e/run test_busy_reads
  BUSY_HOSTS=50 BUSY_RECORDS=2000 BUSY_ROUTES=/v1/hosts ...    smaller, and only the routes that begin so
"""
import asyncio
import contextlib
import json
import multiprocessing
import os
import re
import statistics
import time

from support.harness import PATIENCE_S, Cluster, cli, cli_env, main, wait_for
from support.hosts import Waiting
from support.released import ask
from api.test_lists import add_records
from console.test_console import change

HOSTS, RECORDS = int(os.environ.get("BUSY_HOSTS", "1000")), int(os.environ.get("BUSY_RECORDS", "200000"))
ONLY = os.environ.get("BUSY_ROUTES", "/")
CLIENTS = 40
CALM_TURNS, BUSY_TURNS = 15, 3
COMMANDS = {"kill switch": ("kill-switch", "activate", "stop", "--reason", "errors"),
            "status": ("status",),
            "undo's preview": ("rollout", "undo", "web", "--dry-run")}
NAMES = {"plan_id": "web-2", "artifact": "web", "host_id": "h0", "node_id": "h0", "stage_id": "all", "key": "f0", "name": "stop",
         "incident_id": "1", "file": "record.js"}
# The dearest question, where that isn't the plain one.
QUERIES = {"/v1/audit": ["limit=1000&text=true", "category=flags&outcome=failure", "find=needle"],
           "/v1/audit/verify": ["limit=20000"], "/v1/audit/prune": [f"before_seq={RECORDS // 2}"],
           "/v1/kill-switches/{name}/reach": ["names=true"], "/v1/incidents/related": ["since=2020-01-01T00:00:00Z"]}
PREVIEWS = [("POST", "/v1/rollback/preview", {"target": "rollout_plan", "resource": "web-2", "strategy": "rollback"}),
            ("POST", "/v1/preview", {"method": "POST", "path": "/v1/rollouts/web-2/recover", "body": {"strategy": "rollback", "reason": "r"}}),
            ("POST", "/ofrep/v1/evaluate/flags", {"context": {"targetingKey": "u"}})]


def list_reads(node):
    """Every read of the OpenAPI document, except streams, those between nodes, and those of things that this cluster lacks."""
    reads, left_out = list(PREVIEWS), []
    document = ask(node, "/openapi.json")
    for route, methods in document["paths"].items():
        if "get" not in methods or route.startswith("/v1/internal/") or route.endswith("/events"):
            continue
        path = re.sub(r"\{(\w+)\}", lambda found: NAMES.get(found[1], "none"), route)
        limit = next((one["schema"].get("maximum") for one in methods["get"]["parameters"] if one.get("name") == "limit"), None)
        for query in QUERIES.get(route, [f"limit={limit}" if limit else ""]):
            target = f"{path}?{query}".rstrip("?")
            if node.ask("GET", target).status == 200:
                reads.append(("GET", target, None))
            else:
                left_out.append(route)
    print(f"# nothing to read at: {' '.join(left_out)}")
    return [read for read in reads if read[1].startswith(ONLY)]


async def keep_asking(port, request, sent, answers):
    """From an address of its own, since the hosts take nearly all connections of theirs."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=("127.0.0.2", 0), limit=1 << 22)
    writer.write(request)
    sent.release()
    while True:
        head = await reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 200") or (b"/split-brain" in request and head.startswith(b"HTTP/1.1 503")), head  # it has few places
        await reader.readexactly(int(re.search(rb"content-length: (\d+)", head.lower())[1]))
        answers.value += 1
        writer.write(request)


def run_clients(*arguments):
    async def gather():
        await asyncio.gather(*(keep_asking(*arguments) for _ in range(CLIENTS)))
    asyncio.run(gather())


@contextlib.contextmanager
def busy(node, method, path, body):
    """The clients have the operator's own name. They run in another process, so that they don't hold up this one's clock."""
    text = json.dumps(body) if body else ""
    request = (f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Autonomy-Operator: oncall@example.com\r\n"
               f"Content-Type: application/json\r\nContent-Length: {len(text)}\r\n\r\n{text}").encode()
    context = multiprocessing.get_context("forkserver")
    sent, answers = context.Semaphore(0), context.RawValue("q", 0)
    clients = context.Process(target=run_clients, args=(node.port, request, sent, answers))
    clients.start()
    try:
        assert all(sent.acquire(timeout=PATIENCE_S) for _ in range(CLIENTS))
        yield answers
        wait_for(f"an answer to {path}", lambda: answers.value > 0 or not clients.is_alive())
        assert clients.is_alive(), f"{path} was refused"
    finally:
        clients.kill()
        clients.join()


def time_commands_ms(cluster, turns):
    """The median of each. The switch is reset in between, so every turn meets a new state."""
    times = {name: [] for name in COMMANDS}
    for _ in range(turns):
        for name, words in COMMANDS.items():
            began = time.monotonic()
            cli(cli_env(cluster), *words)
            times[name].append((time.monotonic() - began) * 1000)
        change(cluster, "POST", "/v1/kill-switches/stop/reset", reason="over", approver="lead@example.com", root_cause="a test")
    return {name: statistics.median(each) for name, each in times.items()}


def fill(cluster, hosts):
    node = cluster.nodes[0]
    wait_for("all hosts on record", lambda: hosts.answers >= HOSTS)
    change(cluster, "POST", "/v1/incidents", title="errors")
    add_records(cluster, RECORDS)
    change(cluster, "PUT", "/v1/kill-switches/stop", prefix="f")
    for version in "1", "2":
        change(cluster, "POST", "/v1/rollouts", plan_id=f"web-{version}", publish=True, stages=[{"stage_id": "all"}],
               artifact={"name": "web", "version": version, "url": "http://127.0.0.1:1/web.tar", "sha256": version * 64})
        wait_for(f"version {version}", lambda plan=f"/v1/rollouts/web-{version}?nodes=false": ask(node, plan)["phase"] == "completed", 120)


def show(times):
    return "".join(f"{ms:16.0f}" for ms in times.values())


def test_urgent_commands_stay_quick():
    with Cluster(1, secure=False) as cluster, Waiting(cluster, HOSTS) as hosts:
        node = cluster.nodes[0]
        fill(cluster, hosts)
        reads = list_reads(node)
        assert reads, f"no route begins with {ONLY}"
        calm = time_commands_ms(cluster, CALM_TURNS)
        print(f"# {HOSTS} hosts, {ask(node, '/v1/audit?limit=1')['items'][0]['seq']} records, {len(reads)} reads; medians in ms")
        print(f"# {''.join(f'{name:>16}' for name in COMMANDS)}  answers\n# {show(calm)}           calm")
        measured = {}
        for method, path, body in reads:
            with busy(node, method, path, body) as answers:
                measured[path] = time_commands_ms(cluster, BUSY_TURNS)
            print(f"# {show(measured[path])} {answers.value:8}  {method} {path}", flush=True)
    for name in COMMANDS:
        ms, path = max((times[name], path) for path, times in measured.items())
        print(f"# {name}: {calm[name]:.0f} ms when calm, and at most {ms:.0f} ms, beside {path}")
    slow = [(path, name) for path, times in measured.items() for name in COMMANDS if times[name] > 3 * calm[name] + 100]
    assert not slow, f"more than three times as long as when calm, plus 100 ms: {slow}"


if __name__ == "__main__":
    main(globals())
