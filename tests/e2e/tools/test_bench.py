"""tools/bench measures what it says: a short run ends without errors, its figures agree, and failures are counted as such."""
import base64
import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import urllib.request

from support.harness import BIN, PRESET, ROOT, Cluster, Skip, main, wait_for
from support.network import free_port
from support.released import last_released, releases

WORKLOADS = ("flag-set", "plan-create", "read", "stale-read", "mixed")


def bench(*arguments, check=True):
    environment = dict(os.environ, AUTONOMY_BENCH_PRESET=PRESET)
    run = subprocess.run([str(ROOT / "tools/bench"), *arguments], capture_output=True, text=True, timeout=300, check=False, env=environment)
    if check and run.returncode:
        raise AssertionError(f"tools/bench {' '.join(arguments)}: exit {run.returncode}\n{run.stdout}\n{run.stderr}")
    return run


def sane(figures, connections, nodes):
    latency = figures["latency_us"]
    assert figures["errors"] == 0 and not any(figures["failures"].values()), figures
    assert figures["operations"] > 0 and figures["operations"] == sum(figures["statuses"].values()), figures
    assert figures["connections"] == connections and len(figures["targets"]) == nodes, figures
    assert abs(figures["ops_per_s"] * figures["elapsed_s"] - figures["operations"]) <= figures["operations"] * 0.01 + 1, figures
    assert 0 < latency["p50"] <= latency["p99"] <= latency["p999"] <= latency["max"], figures
    # A closed loop: no more than `connections` latencies fit beside each other into the time.
    assert figures["operations"] * latency["p50"] / 2 <= connections * (figures["elapsed_s"] + 1) * 1e6, figures
    assert figures["client_cpu_s"] >= 0


def test_every_workload_runs_without_errors():
    with Cluster(3) as cluster:
        urls = ",".join(n.url for n in cluster.nodes)
        pids = ",".join(str(n.process.pid) for n in cluster.nodes)
        for workload in WORKLOADS:
            run = bench("--url", urls, "--pid", pids, "--workload", workload, "--connections", "7", "--duration", "1s",
                        "--warmup", "100ms", "--output", "json")
            figures = json.loads(run.stdout)
            sane(figures, 7, 3)
            assert figures["workload"] == workload
            assert figures["server_cpu_s"] > 0, figures
        shared = bench("--url", urls, "--workload", "mixed", "--connections", "7", "--sockets", "3", "--duration", "1s", "--output", "json")
        sane(json.loads(shared.stdout), 7, 3)
        flag = cluster.wait_leader().ask("GET", "/v1/flags/bench-0").json()
        assert len(flag["value"]) == 200, flag
        leader = cluster.wait_leader().url
        figures = json.loads(bench("--url", urls, "--leader", "--workload", "plan-create", "--duration", "300ms", "--connections", "2", "--output", "json").stdout)
        assert figures["targets"] == [leader] and figures["server_cpu_s"] is None, figures
        text = bench("--url", urls, "--duration", "300ms", "--connections", "2").stdout
        assert "p999" in text and "errors      0" in text, text


def test_plans_come_while_hosts_ask():
    with Cluster(3) as cluster:
        urls = ",".join(n.url for n in cluster.nodes)
        run = bench("--url", urls, "--workload", "fleet", "--hosts", "20", "--plan-every", "500ms", "--connections", "7", "--duration", "2s",
                    "--output", "json")
        sane(json.loads(run.stdout), 7, 3)
        told = re.search(r"(\d+) changes, within .*\n.* (\d+) plans, each published within .* ms; (\d+) other changes", run.stderr)
        assert told and all(int(count) > 1 for count in told.groups()), run.stderr


def test_the_check_of_the_audit_trail_is_measured():
    figures = json.loads(bench("verify", "--records", "3000", "--output", "json").stdout)
    for side in ("state", "folder"):
        assert figures[side]["records"] == 3000 and figures[side]["seconds"] > 0 and figures[side]["times_sha256sum"] > 0, figures
    assert figures["sha256sum"]["bytes"] > 3000 * 300, figures
    assert bench("verify", "--clients", "3", check=False).returncode == 2
    assert bench("--records", "3", check=False).returncode == 2


def test_without_a_cluster_it_brings_its_own_and_takes_it_away():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-bench-test-"))
    try:
        figures = json.loads(bench("--work", str(folder), "--duration", "1s", "--connections", "4", "--output", "json").stdout)
        sane(figures, 4, 3)
        assert figures["server_cpu_s"] > 0
        assert list(folder.iterdir()) == [], "nothing stays"
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def test_failures_are_counted_and_never_as_operations():
    class Refusing(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        count = 0

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            Refusing.count += 1
            if Refusing.count % 3 == 0:
                self.wfile.write(b"HTTP/1.0 nonsense\r\n\r\n")
            elif Refusing.count % 3 == 1:
                self.send_response(503)
                self.send_header("Content-Length", "0")
                self.end_headers()
            self.close_connection = Refusing.count % 3 != 1

        def log_message(self, *arguments):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refusing) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            run = bench("--url", f"http://127.0.0.1:{server.server_port}", "--workload", "plan-create", "--connections", "1",
                        "--duration", "1s", "--warmup", "0", "--output", "json", check=False)
        finally:
            server.shutdown()
    assert run.returncode == 1, run
    figures = json.loads(run.stdout)
    assert figures["operations"] == 0 and figures["latency_us"]["max"] == 0, figures
    assert figures["statuses"].keys() == {"503"} and figures["failures"]["closed"] > 0 and figures["failures"]["malformed"] > 0, figures
    assert figures["errors"] == figures["statuses"]["503"] + sum(figures["failures"].values()), figures
    assert figures["failures"]["connect"] == figures["failures"]["timeout"] == 0, figures


def need_etcd():
    os.environ["PATH"] += f":{ROOT}/build/etcd/usr/bin"
    if not shutil.which("etcd"):
        raise Skip("NOT CHECKED: no etcd; tools/test unpacks Debian's, or install the package etcd-server")


def test_grpc_calls_count_only_if_etcd_did_them():
    """etcd refuses a call with HTTP status 200, too. Its JSON gateway shows what it really stored."""
    need_etcd()
    url, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))

    def ask(path, **body):
        with contextlib.suppress(OSError), urllib.request.urlopen(f"{url}/v3/{path}", json.dumps(body).encode(), timeout=30) as answer:
            return json.load(answer)
        return None

    def stored(prefix):
        key, end = (base64.b64encode(text.encode()).decode() for text in (f"{prefix}/", f"{prefix}0"))
        return [len(base64.b64decode(row["value"])) for row in ask("kv/range", key=key, range_end=end)["kvs"]]

    def load(workload, check=True):
        return bench("--url", url, "--workload", workload, "--connections", "20", "--value-bytes", "8192", "--warmup", "0", "--duration", "500ms",
                     "--output", "json", check=check)

    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            ["etcd", "--data-dir", folder, "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer,
             "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"], stderr=subprocess.DEVNULL) as etcd:
        try:
            wait_for("etcd", lambda: ask("kv/range", key="eA=="))
            figures = json.loads(load("etcd-txn").stdout)
            sane(figures, 20, 1)
            assert stored("audit") == [300] * figures["operations"] and set(stored("flag")) == {8192}
            assert ask("auth/user/add", name="root", password="secret") and ask("auth/role/add", name="root")
            assert ask("auth/user/grant", user="root", role="root") and ask("auth/enable")
            refused = json.loads(load("etcd-put", check=False).stdout)
            assert refused["operations"] == 0 < refused["errors"], refused
            assert "refused 64 calls" in load("etcd-read", check=False).stderr
        finally:
            etcd.kill()


def test_compare_prints_ratios():
    need_etcd()
    run = bench("compare", "--clients", "4", "--pairs", "txn,put,read,stale-read", "--rounds", "1", "--duration", "500ms", "--output", "json")
    rows = json.loads(run.stdout)["rows"]
    assert {(r["pair"], r["connections"], r["sockets"]) for r in rows} == {(p, 4, 4) for p in ("txn", "put", "read", "stale-read")}, rows
    for row in rows:
        assert row["autonomy"]["errors"] == 0 and row["etcd"]["errors"] == 0, row
        for ratio in ("ops", "p50", "p99", "server_cpu"):
            assert row["ratios"][ratio] > 0, row


def test_compare_shows_each_shape_beside_the_last_release():
    need_etcd()
    last_released()
    run = bench("compare", "--released", "--clients", "6", "--sockets", "3,6", "--pairs", "txn", "--rounds", "1", "--duration", "300ms",
                "--output", "json")
    rows = json.loads(run.stdout)["rows"]
    assert [row["sockets"] for row in rows] == [3, 6], rows
    for row in rows:
        assert row["released"]["label"] == releases()[-1].name and row["released"]["errors"] == 0, row
        assert row["released_ratios"]["ops"] == row["autonomy"]["ops_per_s"] / row["released"]["ops_per_s"], row


def test_downtime_is_measured():
    last_released("edged")
    lines = bench("downtime", "--processes", "20", "--switches", "1").stdout.splitlines()
    assert len(lines) == 3 and all(float(word) > 0 for line in lines[1:] for word in line.split()[-3:]), lines


def test_compare_with_zookeeper():
    if not shutil.which("java") or not os.path.exists("/usr/share/java/zookeeper.jar"):
        raise Skip("libzookeeper-java is not installed; tools/bench compare --with zookeeper installs it")
    run = bench("compare", "--with", "zookeeper", "--leader", "--clients", "4", "--pairs", "txn,read", "--rounds", "1", "--jvm-warmup", "500ms",
                "--warmup", "0", "--duration", "1s", "--output", "json")
    compared = json.loads(run.stdout)
    assert [row["zookeeper"]["workload"] for row in compared["rows"]] == ["zookeeper-read", "zookeeper-txn"], compared
    for figures in compared["runs"]:
        sane(figures, 4, 1)


def test_rest_is_measured():
    figures = json.loads(bench("idle", "--warmup", "0s", "--duration", "1s", "--output", "json").stdout)
    for side, processes in ("nodes", 3), ("agent", 2):
        assert figures[side]["processes"] == processes and figures[side]["threads"] > processes, figures
    assert figures["nodes"]["core_percent"] > 0 and figures["nodes"]["wakes_per_s"] > 0, figures
    for arguments in (["idle", "--clients", "3"], ["idle", "--duration", "soon"], ["idle", "--with", "etcd"], ["compare", "--with", "none"],
                      ["compare", "--with", "zookeeper", "--secure"], ["compare", "--jvm-warmup", "1s"]):
        assert bench(*arguments, check=False).returncode == 2, arguments


def test_a_real_fleet_is_measured():
    """Both sides are this build, so their bytes must agree."""
    hosts = 6
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        run = bench("fleet", "--hosts", str(hosts), "--history", "3", "--rounds", "1", "--bin", str(BIN), "--released-bin", str(BIN),
                    "--work", folder, "--output", "json")
        assert not os.listdir(folder) and subprocess.run(["pgrep", "-f", folder], check=False).returncode == 1
    figures = json.loads(run.stdout)
    assert len(figures["rows"]) == 11 and all(row["title"] in run.stderr for row in figures["rows"].values()), run
    for name in "flag_kb", "idle_mb":
        assert 0.8 < figures["rows"][name]["hosts"][str(hosts)]["ratio"] < 1.25, figures["rows"][name]
    for side in figures["runs"]:
        windows = {name: turns[0] for name, turns in side["windows"].items()}
        assert all(window["cpu_s"] > 0 for window in windows.values()), windows
        assert windows["idle"]["connections"] == 2 and windows["idle"]["answers"] == windows["idle"]["idle_answers"] > hosts, windows
        for name, answers in ("flag", 2), ("switch", 4), ("young", 4), ("old", 4), ("ten", 2):
            assert windows[name]["answers"] >= answers * hosts, (name, windows)
    for arguments in (["--hosts", "0"], ["--hosts", "many"], ["--rows", "none"], ["--sides", "etcd"], ["--history-percent", "101"]):
        assert bench("fleet", *arguments, check=False).returncode == 2, arguments
    assert bench("fleet", "--sides", "tree", "--bin", "/nonexistent", check=False).returncode == 3


def test_a_transfer_under_load_is_measured():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-bench-test-"))
    try:
        run = bench("transfer", "--state", "3000000", "--log-entries", "200", "--duration", "1s", "--work", str(folder))
        figures = json.loads(run.stdout)
        assert figures["transfers"] >= 1 and figures["received_bytes"] > 2000000, figures
        assert figures["during"]["ops_per_s"] > 0, figures
        assert not list(folder.iterdir())
    finally:
        shutil.rmtree(folder)


def test_wrong_usage_and_a_missing_server_are_told_apart():
    for arguments in (["--what"], ["--connections"], ["--output", "xml"], ["--workload", "none"], ["--connections", "0"],
                      ["--duration", "0"], ["--value-bytes", "99999"], ["compare", "--pairs", "none"], ["compare", "--dir", "x"], ["--clients", "1"], ["--state", "1"]):
        url = [] if arguments[0] == "compare" else ["--url", "http://127.0.0.1:9"]
        run = bench(*arguments[:1], *url, *arguments[1:], check=False) if arguments[0] == "compare" else bench(*url, *arguments, check=False)
        assert run.returncode == 2 and run.stderr, (arguments, run)
    assert bench("--url", "127.0.0.1:9", check=False).returncode == 2
    assert bench("--url", "http://127.0.0.1:9", check=False).returncode == 3
    assert bench("--dir", "/nonexistent", check=False).returncode == 3
    assert bench("against", check=False).returncode == 2
    assert bench("against", "HEAD", "--at-least", "all", check=False).returncode == 2
    unknown = bench("against", "no-such-revision", check=False)
    assert unknown.returncode == 3 and "no-such-revision" in unknown.stderr, unknown
    assert "tools/bench" in bench("--help").stdout


if __name__ == "__main__":
    main(globals())
