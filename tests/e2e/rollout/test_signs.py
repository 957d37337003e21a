"""Harm that no error rate shows during the release, with real agents, workers and clients."""
import contextlib
import json
import sys
import time

from support.edge import Archive, add_file
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from flags.test_staged_flags import define, values
from rollout.test_monitor_hosts import visitors
from rollout.test_release import release, run, set_limits, versions
from rollout.test_release_guards import write_plan

SHOP = rb'''
import collections, http.server, os, pathlib, sys
data, version, codes = pathlib.Path(os.environ["EDGED_DATA"]), os.environ["EDGED_VERSION"], collections.Counter({200: 0})
with open(data / "starts", "a") as starts:
    print(version, file=starts)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        code, body = 200, "".join(f'requests_total{{code="{code}"}} {count}\n' for code, count in codes.items())
        if self.path == "/":
            code = 500 if (data / f"fails-{version}").exists() or (data / "fails").exists() else int(sys.argv[2])
            codes[code] += 1
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write(body.encode())
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
'''


def pack_shop(host, version, status=200, counts=True):
    url = "http://127.0.0.1:${PORT}/metrics"
    worker = {"command": [sys.executable, "shop.py", "${PORT}", str(status)], "probe": {"http": url},
              "metrics": {"url": url, "requests": "requests_total", "errors": 'requests_total{code=~"5.."}'}}
    if not counts:
        del worker["metrics"]
    return Archive(host.folder, {"name": "shop", "version": version, "worker": worker}, lambda tar: add_file(tar, "shop.py", SHOP))


def give_port(host, name):
    host.stop()
    settings = json.loads(host.config.read_text())
    settings.setdefault("values", {})[name] = str(port := free_port())
    host.config.write_text(json.dumps(settings))
    host.start()
    return port


@contextlib.contextmanager
def shops():
    with fleet(2, nodes=1) as (cluster, hosts), contextlib.ExitStack() as stack:
        for host in hosts:
            stack.enter_context(visitors(give_port(host, "PORT")))
        release(cluster, pack_shop(hosts[0], "1"), prove="5s")
        yield cluster, hosts


def test_version_that_refuses_everyone_is_cross_checked_and_rolled_back():
    with shops() as (cluster, hosts):
        refusing = pack_shop(hosts[0], "2", 401)
        signals = json.loads(release(cluster, refusing, "--dry-run", "--output", "json", prove="15s"))["signals"]
        assert [signal["name"] for signal in signals if signal["needs"]] == ["latency"], signals
        said = release(cluster, refusing, code=8, prove="15s")
        assert "answered 0% of its requests with 4xx on 1, 100% on 2, 0% on 1 again, and 100% on 2 again" in said, said
        assert sorted((host.artifact("shop") / "data/starts").read_text().split() for host in hosts) == [["1"], ["1", "2", "1", "2", "1"]]


def test_errors_after_completion_are_named_and_nothing_moves():
    with shops() as (cluster, hosts):
        def status():
            return read_status(cluster)

        release(cluster, pack_shop(hosts[0], "2"), "--wait")
        for host in hosts:
            (host.artifact("shop") / "data/fails-2").touch()
        wait_for("the problem", lambda: "shop 2 began to fail" in status(), 180)
        assert "autonomy rollout undo shop --version 2 --reason" in status() and versions(hosts, "shop") == ["2", "2"], status()
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        cluster.wait_leader()
        assert "shop 2 began to fail" in status(), "a leader without readings must not take the release for healthy"
        run(cluster, "rollout", "undo", "shop", "--version", "2", "--yes", "--wait")
        assert "began to fail" not in status() and versions(hosts, "shop") == ["1", "1"]


def read_status(cluster):
    return cli(cli_env(cluster), "status", check=False).stdout


@contextlib.contextmanager
def outage(hosts):
    for host in hosts:
        (host.artifact("shop") / "data/fails").touch()
    yield
    for host in hosts:
        (host.artifact("shop") / "data/fails").unlink()


def test_errors_after_a_flag_change_name_only_the_latest_one():
    with shops() as (cluster, hosts):
        define(cluster)
        for change in "other=new", "mode=new":
            run(cluster, "flags", "release", change, "--prove", "2s")
        with outage(hosts):
            wait_for("the problem", lambda: "autonomy flags undo mode" in read_status(cluster), 180)
            assert "undo other" not in read_status(cluster) and values(hosts) == ["new", "new"]
            run(cluster, "flags", "undo", "mode")
            assert "undo mode" not in read_status(cluster)


def test_errors_that_outlast_a_rollback_leave_the_version_releasable():
    with shops() as (cluster, hosts):
        archive = pack_shop(hosts[0], "2")
        release(cluster, archive, "--wait", "1s", code=11, prove="20s")
        wait_for("the last stage", lambda: versions(hosts, "shop") == ["2", "2"], 180)
        with outage(hosts):
            wait_for("the doubt", lambda: "the cause is uncertain" in read_status(cluster), 240)
            assert versions(hosts, "shop") == ["1", "1"]
        wait_for("its end", lambda: "No problems" in read_status(cluster), 240)
        release(cluster, archive, "--wait")
        assert versions(hosts, "shop") == ["2", "2"]


def test_errors_that_end_with_a_rollback_keep_the_version_withdrawn():
    with shops() as (cluster, hosts):
        archive = pack_shop(hosts[0], "2")
        release(cluster, archive, "--wait", "1s", code=11, prove="20s")
        wait_for("the last stage", lambda: versions(hosts, "shop") == ["2", "2"], 180)
        for host in hosts:
            (host.artifact("shop") / "data/fails-2").touch()
        release(cluster, archive, "--wait", code=8)
        time.sleep(100)  # three reports of idle agents
        with outage(hosts):
            wait_for("the later outage", lambda: "shop 1 began to fail" in read_status(cluster), 240)
            assert "undo shop --version 1" not in read_status(cluster)
            assert "uncertain" not in read_status(cluster)
            said = release(cluster, archive, code=9)
            assert "--despite withdrawn" in said and "Check web-0 (fails requests)" in said, said


def test_failing_old_hosts_hold_the_stage_through_a_restart_of_the_node():
    with shops() as (cluster, hosts):
        def monitor():
            return cluster.wait_leader().ask("GET", "/v1/monitors/shop-2").json()

        plan = write_plan(cluster, "guard: {approve_after: [canary]}")
        release(cluster, pack_shop(hosts[0], "2"), *plan, code=11, prove="5s")
        for host in hosts:
            (host.artifact("shop") / "data/fails-1").touch()
        wait_for("the hold", lambda: "old version have begun to fail" in monitor()["reason"], 180)
        run(cluster, "rollout", "gate", "approve", "shop-2", "canary")
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        checks = monitor()["checks"]
        wait_for("two more periods", lambda: monitor()["checks"] > checks + 10 or versions(hosts, "shop") == ["2", "2"])
        status = read_status(cluster)
        assert sorted(versions(hosts, "shop")) == ["1", "2"] and "undo shop --version 2" in status and "--version 1" not in status, status
        run(cluster, "rollout", "monitor", "acknowledge", "shop-2")
        wait_for("the fix on both hosts", lambda: versions(hosts, "shop") == ["2", "2"])


def test_clean_exits_are_excused_only_if_the_old_version_had_them():
    with fleet(1, nodes=1) as (cluster, (host,)):
        def pack(name, version, script):
            return Archive(host.folder, {"name": name, "version": version, "worker": {"command": ["/bin/sh", "-c", script]}})

        set_limits(host, crash_seconds=10)  # as the manual requires for such short runs
        recycles = 'echo >>"$EDGED_DATA/starts"; sleep 11'
        release(cluster, pack("steady", "1", "sleep 1000"))
        release(cluster, pack("queue", "1", recycles))
        wait_for("a restart", lambda: len((host.artifact("queue") / "data/starts").read_text()) > 1)
        release(cluster, changed := pack("steady", "2", recycles), "--wait", "1s", code=11, prove="40s")
        release(cluster, pack("queue", "2", recycles), "--wait", prove="40s")
        assert "exited 3 times" in release(cluster, changed, "--wait", code=8)


if __name__ == "__main__":
    main(globals())
