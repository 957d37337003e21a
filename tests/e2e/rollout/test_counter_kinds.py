"""Counters as services have them: in several processes of real gunicorn and Node, and defined differently by the next version."""
import concurrent.futures
import contextlib
import json
import random
import re
import shutil
import tarfile
import threading
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host, add_file, edgectl, get
from support.harness import ROOT, Cluster, Skip, cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from rollout.test_release import describe, release, run, versions
from rollout.test_signs import give_port, read_status
from trail.test_pagerduty import add_pager, wait_open

ADVICE = "its counters keep falling, as if each process counted alone; export their sum"
RECIPE = re.findall(r"`shop/counted.py`:\n```python\n(.*?)```", (ROOT / "docs/recipes.md").read_text(), re.S)[0]
# Each process of a bad version fails a tenth of its requests. In all versions, as many are slow, and as many get a 404.
# Nine tenths fail while the file $BROKEN exists. /grow asks gunicorn for another process.
APP = """import itertools, os, prometheus_client, signal
numbers, seconds = itertools.count(1), prometheus_client.Histogram("seconds", "of a request")
def application(request, respond):
    if request["PATH_INFO"] == "/grow":
        os.kill(os.getppid(), signal.SIGTTIN)
    turn = 1 if request["PATH_INFO"] != "/" else next(numbers) % 10
    seconds.observe(0.7 if turn == 7 else 0.01)
    fails = turn != 1 if os.path.exists(os.environ.get("BROKEN", "")) else turn == 3 and "bad" in os.environ["EDGED_VERSION"]
    respond("500 Error" if fails else "404 Gone" if turn == 5 else "200 OK", [])
    return [b"shop"]
"""
NODE = r"""const cluster = require("cluster"), codes = {200: 0, 500: 0};
if (cluster.isPrimary)
    [1, 2, 3].forEach(() => cluster.fork());
else
    require("http").createServer((request, response) => {
        if (request.url === "/")
            codes[response.statusCode = process.env.EDGED_VERSION.includes("bad") && Math.random() < 0.1 ? 500 : 200]++;
        response.end(Object.keys(codes).map(code => `requests_total{code="${code}"} ${codes[code]}\n`).join(""));
    }).listen(process.argv[2], "127.0.0.1");
"""
FILES = {"app.py": APP, "counted.py": RECIPE, "shop.js": NODE,
         "alone.py": re.sub(r"multiprocess\.Multi.*", "from prometheus_client import REGISTRY as registry", RECIPE)}
GUNICORN = ["gunicorn", "--workers", "3", "--bind", "127.0.0.1:${PORT}"]
SHARED = {"command": [*GUNICORN, "counted:application"], "environment": {"PROMETHEUS_MULTIPROC_DIR": "${EDGED_TMP}"}}


def pack(cluster: Cluster, version: str, worker: dict[str, Any], **metrics: str) -> Archive:
    def add_files(tar: tarfile.TarFile) -> None:
        for name, text in FILES.items():
            add_file(tar, name, text.encode())
    if not shutil.which(worker["command"][0]):
        raise Skip(f"NOT CHECKED: {worker['command'][0]} is not installed")
    metrics = {"url": "http://127.0.0.1:${PORT}/metrics", "requests": "requests_total", "errors": 'requests_total{code=~"5.."}', **metrics}
    worker = {**worker, "probe": {"http": "http://127.0.0.1:${PORT}/health"}, "metrics": metrics, "start_within": "60s"}
    return Archive(cluster.folder, {"name": "shop", "version": version, "worker": worker}, add_files)


@contextlib.contextmanager
def visited_hosts() -> Iterator[tuple[Cluster, list[Host]]]:
    def visit(port: int) -> None:
        while not over.wait(random.expovariate(20)):
            get(port)
    over = threading.Event()
    with fleet(2, nodes=1) as (cluster, hosts), concurrent.futures.ThreadPoolExecutor(2) as pool, contextlib.ExitStack() as stack:
        stack.callback(over.set)
        for host in hosts:
            pool.submit(visit, give_port(host, "PORT"))
        yield cluster, hosts


def test_gunicorn_in_multiprocess_mode_is_judged_correctly() -> None:
    with visited_hosts() as (cluster, hosts):
        release(cluster, pack(cluster, "first", SHARED), prove="5s")
        for number in range(3):
            assert "it fails 0.0% of its requests" in release(cluster, pack(cluster, f"good{number}", SHARED), prove="15s")
            assert "the old version failed 0.0%" in release(cluster, pack(cluster, f"bad{number}", SHARED), prove="15s", code=8)
            assert versions(hosts, "shop") == [f"good{number}"] * 2


def test_multiprocess_mode_measures_a_process_that_is_recycled() -> None:
    recycled = {**SHARED, "command": [*GUNICORN, "--workers", "1", "--max-requests", "150", "counted:application"]}
    with visited_hosts() as (cluster, _):
        release(cluster, pack(cluster, "first", recycled), prove="5s")
        assert "it fails 0.0% of its requests" in release(cluster, pack(cluster, "good", recycled), prove="30s")


def check_unmeasured(cluster: Cluster, hosts: list[Host], worker: dict[str, Any], version: str) -> None:
    """A bad version may be rolled back first, for the errors of one process."""
    def has_ended() -> bool:
        return bool(describe(cluster, f"shop-{version}")["phase"] != "active")
    archive = pack(cluster, version, worker)
    release(cluster, archive, "--wait", "1s", prove="10s", code=11)
    wait_for("a verdict", lambda: has_ended() or cluster.nodes[0].ask("GET", f"/v1/monitors/shop-{version}").json().get("unmeasured"), 300)
    if has_ended():
        assert "bad" in version, describe(cluster, f"shop-{version}")["guard"]
        release(cluster, archive, "--wait", code=8)
        return
    canary = hosts[versions(hosts, "shop").index(version)]
    for said in (release(cluster, archive, "--wait", "1s", code=11), release(cluster, pack(cluster, "next", worker), "--dry-run"),
                 read_status(cluster), cli(cli_env(cluster), "status", "shop", check=False).stdout, edgectl(canary, "doctor", code=1)):
        assert ADVICE in " ".join(said.split()), said
    assert f"take it back: autonomy rollout undo shop --version {version}" in " ".join(read_status(cluster).split())
    run(cluster, "rollout", "undo", "shop", "--version", version, "--yes", "--wait")


def check_none_passes(worker: dict[str, Any], rounds: int) -> None:
    with visited_hosts() as (cluster, hosts):
        release(cluster, pack(cluster, "first", SHARED), prove="5s")
        for number in range(rounds):
            for kind in "good", "bad":
                check_unmeasured(cluster, hosts, worker, f"{kind}{number}")


def test_gunicorn_whose_workers_count_alone_never_passes() -> None:
    check_none_passes({"command": [*GUNICORN, "alone:application"]}, 3)


def test_node_whose_workers_count_alone_never_passes() -> None:
    check_none_passes({"command": ["node", "shop.js", "${PORT}"]}, 1)


@contextlib.contextmanager
def unmeasured_hosts() -> Iterator[tuple[Cluster, list[Host]]]:
    """The service passes with one process, and then grows to three."""
    with visited_hosts() as (cluster, hosts):
        worker = {"command": [*GUNICORN, "--workers", "1", "alone:application"], "environment": {"BROKEN": str(cluster.folder / "broken")}}
        release(cluster, pack(cluster, "first", worker), prove="5s")
        for host in hosts * 2:
            assert get(int(json.loads(host.config.read_text())["values"]["PORT"]), "/grow")
        wait_for("falling counters", lambda: all(ADVICE in edgectl(host, "status") for host in hosts), 300)
        yield cluster, hosts


def test_outage_of_an_unmeasured_service_pages_and_ends() -> None:
    with unmeasured_hosts() as (cluster, _):
        alerts = add_pager(cluster, "outage,problem,quorum")
        (cluster.folder / "broken").touch()
        wait_open(alerts, "shop")
        assert "requests" in read_status(cluster)
        (cluster.folder / "broken").unlink()
        wait_open(alerts)
        assert "No problems" in read_status(cluster)


def test_unmeasured_canary_that_fails_is_rolled_back_and_a_fix_passes() -> None:
    with unmeasured_hosts() as (cluster, hosts):
        awful = pack(cluster, "awful", {"command": [*GUNICORN, "alone:application"], "environment": {"BROKEN": "/"}})
        assert "the old version failed 0.0%" in release(cluster, awful, "--wait", prove="2m", code=8)
        assert versions(hosts, "shop") == ["first"] * 2
        release(cluster, pack(cluster, "fixed", SHARED), prove="15s")


def test_only_a_redefined_signal_loses_its_baseline() -> None:
    with visited_hosts() as (cluster, hosts):
        slow = {"duration": "seconds", "slow_after": "500ms"}
        release(cluster, pack(cluster, "first", SHARED), prove="5s")
        assert "the old version failed 0.0%" in release(cluster, pack(cluster, "bad", SHARED, **slow), prove="15s", code=8)
        release(cluster, pack(cluster, "timed", SHARED, **slow), prove="15s")
        respelled = pack(cluster, "respelled", SHARED, errors='requests_total{code="500"}', **slow)
        assert "with no baseline" in release(cluster, respelled, prove="15s")
        release(cluster, pack(cluster, "bad2", SHARED, **slow), "--wait", "1s", prove="15s", code=11)
        wait_for("a person's turn", lambda: "too many errors to pass" in str(describe(cluster, "shop-bad2")), 180)
        assert sorted(versions(hosts, "shop")) == ["bad2", "respelled"]


if __name__ == "__main__":
    main(globals())
