"""A real Prometheus with 2,000 hosts of 50 series each, and an hour of history, judges releases. Its query log says what each check costs."""
import contextlib
import http.server
import json
import pathlib
import subprocess
import threading
import time
from collections.abc import Iterator

from support.edge import Archive, manifest
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.hosts import Waiting
from support.network import free_port
from external.promtool import promtool
from api.test_prometheus import program
from rollout.test_release import release
from rollout.test_release_guards import write_plan
from rollout.test_release_prometheus import PLAN

HOSTS, HISTORY_STEP_S = 2000, 60
SERIES = [(host, code, f'http_requests_total{{job="shop",instance="h{host}.example.com:9100",path="/{path}",code="{code}"}}')
          for host in range(HOSTS) for path in range(10) for code in (200, 204, 302, 404, 500)]
BEGAN = int(time.time()) - 3600


def write_history(folder: pathlib.Path) -> None:
    """Each series counts a request a second, except those of errors."""
    ends = [[f" {rate * age} {BEGAN + age}\n" for age in range(0, 3601, HISTORY_STEP_S)] for rate in (0, 1)]
    with open(folder / "history", "w", encoding="utf-8") as file:
        file.writelines(name + name.join(ends[code != 500]) for _, code, name in SERIES)
        file.write("# EOF\n")
    promtool("tsdb", "create-blocks-from", "openmetrics", "history", "data", cwd=folder)
    (folder / "history").unlink()


@contextlib.contextmanager
def prometheus(folder: pathlib.Path, port: int, fleet: Waiting) -> Iterator[None]:
    class Exporter(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            age = int(time.time()) - BEGAN
            for number, host in enumerate(fleet.hosts):
                errors[number] += 3 * (host.version == "bad")
            self.send_response_only(200)
            self.send_header("Content-Type", "text/plain")
            self.end_headers()
            self.wfile.write("".join(f"{name} {errors[host] if code == 500 else age}\n" for host, code, name in SERIES).encode())

    errors = [0] * HOSTS
    with http.server.HTTPServer(("127.0.0.1", 0), Exporter) as exporter, contextlib.ExitStack() as stack:
        threading.Thread(target=exporter.serve_forever, daemon=True).start()
        stack.callback(exporter.shutdown)
        job = {"job_name": "all", "honor_labels": True, "static_configs": [{"targets": [f"127.0.0.1:{exporter.server_port}"]}]}
        (folder / "prometheus.yml").write_text(json.dumps({"global": {"scrape_interval": "8s", "query_log_file": "queries"},
                                                           "scrape_configs": [job]}))
        words = [program(), "--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{port}",
                 "--log.level=error"]
        stack.callback(stack.enter_context(subprocess.Popen(words, cwd=folder)).kill)
        yield


def check_costs(log: pathlib.Path) -> None:
    """A check is a query for the newest samples, and one for its window. Only a plan's first check, or a dry run, may read every series."""
    queries = [json.loads(line) for line in log.read_text().splitlines()]
    checks = [pair for pair in zip(queries, queries[1:])
              if ["time_of_start" in query["params"]["query"] for query in pair] == [False, True]]
    seconds = sorted(sum(query["stats"]["timings"]["execTotalTime"] for query in check) for check in checks)
    samples: dict[bool, list[int]] = {False: [], True: []}
    for _, window in checks:
        samples["requests_before" in window["params"]["query"]].append(window["stats"]["samples"]["totalQueryableSamples"])
    print(f"{len(checks)} checks: median {seconds[len(seconds) // 2]:.1f} s, slowest {seconds[-1]:.1f} s; "
          f"up to {max(samples[False])} samples, or {max(samples[True])} in the {len(samples[True])} that fetched baselines")
    listings = sum(newest["stats"]["samples"]["totalQueryableSamples"] >= len(SERIES) for newest, _ in checks)
    assert listings < len(checks) / 2, listings
    assert not any("error" in query for query in queries)
    assert len(samples[False]) > len(samples[True]) and max(samples[False]) < 5 * len(SERIES) and max(samples[True]) < 30 * len(SERIES), samples


def test_checks_stay_small_and_a_bad_canary_is_rolled_back() -> None:
    port = free_port()
    with Cluster(3, f"prometheus: {{url: 'http://127.0.0.1:{port}'}}\n") as cluster, Waiting(cluster, HOSTS, "30s") as fleet:
        first, bad, good = (Archive(cluster.folder, manifest("web", version)) for version in ("first", "bad", "good"))
        wait_for("all hosts", lambda: all(host.seen for host in fleet.hosts))
        release(cluster, first)
        write_history(cluster.folder)
        with prometheus(cluster.folder, port, fleet):
            plan = list(map(str, write_plan(cluster, PLAN)))
            wait_for("the dry run", lambda: f"counters for {HOSTS} hosts" in release(cluster, bad, *plan, "--dry-run"), 300)
            said = release(cluster, bad, *plan, prove="40s", code=8)
            assert "1 host went back" in said and "the old version failed 0.0%" in said and fleet.on("first") == HOSTS, said
            done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "release", str(good.path), *plan, "--prove", "40s", "--wait", "10m",
                       timeout_s=700)
            assert "it fails 0.0% of its requests" in done.stdout + done.stderr and fleet.on("good") == HOSTS, done
            log = cluster.folder / "queries"
            wait_for("a survey after completion", lambda: log.read_text().count("offset 18000ms"), 120)
        check_costs(log)


if __name__ == "__main__":
    main(globals())
