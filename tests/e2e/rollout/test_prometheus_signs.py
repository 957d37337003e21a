"""A real Prometheus scrapes workers whose agents count no requests. It supplies their signs, and their errors after completion."""
import contextlib
import json
import re
import subprocess

from support.harness import main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from api.test_prometheus import program
from rollout.test_monitor_hosts import visitors
from rollout.test_release import release, versions
from rollout.test_release_guards import write_plan
from rollout.test_signs import give_port, outage, pack_shop, read_status

PLAN = r"""guard: {prometheus: {errors: 'requests_total{job=~"shop|a\\.\"",code=~"5.."}', requests: requests_total, host_label: instance}}"""


@contextlib.contextmanager
def scraped_shops():
    """Yields the cluster, its hosts, and a function that releases a version."""
    def ship(version, status, *more, **expected):
        return release(cluster, pack_shop(hosts[0], version, status, counts=False), *write_plan(cluster, PLAN), *more, **expected)

    address = f"127.0.0.1:{free_port()}"
    with fleet(2, nodes=1, extra=f"prometheus: {{url: 'http://{address}'}}\n") as (cluster, hosts), contextlib.ExitStack() as stack:
        ports = [give_port(host, "PORT") for host in hosts]
        targets = [{"targets": [f"127.0.0.1:{port}"], "labels": {"instance": f"web-{i}"}} for i, port in enumerate(ports)]
        (cluster.folder / "prometheus.yml").write_text(
            json.dumps({"scrape_configs": [{"job_name": "shop", "scrape_interval": "1s", "static_configs": targets}]}))
        process = subprocess.Popen([program(), f"--web.listen-address={address}", "--config.file=prometheus.yml", "--storage.tsdb.path=samples",
                                    "--log.level=error"], cwd=cluster.folder)
        stack.callback(stack.enter_context(process).kill)
        for port in ports:
            stack.enter_context(visitors(port))
        release(cluster, pack_shop(hosts[0], "1", counts=False))
        wait_for("a baseline",
                 lambda: re.search(r"2 hosts .* of [5-9]\d\d requests|2 hosts .* of \d{4,} requests", ship("next", 200, "--dry-run")), 120)
        yield cluster, hosts, ship


def test_version_that_refuses_everyone_is_cross_checked_and_rolled_back():
    with scraped_shops() as (_, hosts, ship):
        signals = json.loads(ship("next", 401, "--dry-run", "--output", "json"))["signals"]
        assert [signal["name"] for signal in signals if signal["needs"]] == ["latency", "CPU"], signals
        said = ship("2", 401, code=8, prove="20s")
        assert "answered 0% of its requests with 4xx on 1, 100% on 2, 0% on 1 again, and 100% on 2 again" in said, said
        assert sorted((host.artifact("shop") / "data/starts").read_text().split() for host in hosts) == [["1"], ["1", "2", "1", "2", "1"]]


def test_errors_after_completion_are_named_until_they_end():
    with scraped_shops() as (cluster, hosts, ship):
        ship("2", 200, "--wait", prove="15s")
        with outage(hosts):
            wait_for("the problem", lambda: "shop 2 began to fail" in read_status(cluster), 180)
        wait_for("its end", lambda: "No problems" in read_status(cluster), 180)
        assert versions(hosts, "shop") == ["2", "2"]


if __name__ == "__main__":
    main(globals())
