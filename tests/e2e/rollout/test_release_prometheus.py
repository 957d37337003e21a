"""A real Prometheus, with a password and a private authority, judges releases."""
import collections
import contextlib
import functools
import http.client
import http.server
import itertools
import json
import pathlib
import re
import ssl
import subprocess
import tempfile
import threading
import time

from support.examples import example_files
from support.harness import Cluster, main, wait_for
from support.network import free_port
from support.openapi import Document
from agent.test_edge_fleet import fleet
from api.test_prometheus import program
from rollout.test_release import describe, pack_rules, release, run, versions
from rollout.test_release_guards import write_plan
from rollout.test_signs import read_status

PLAN = example_files("plan.yaml")["plan.yaml"]
SECRET_HASH = "$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # bcrypt of "secret"


class Shop(http.server.BaseHTTPRequestHandler):
    """A thousand requests between two scrapes. The series of errors appears with the first one, as client libraries have it."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        counts, pages, now = self.server.counts, self.server.pages, time.time()
        version, = versions([self.server.host])
        served, failed = {"bad": (960, 40), "broken": (0, 1000), "deaf": (0, 0)}.get(version, (1000, 0))
        counts.update({200: counts[200] + served, 500: counts[500] + failed})
        stamp = f" {int(now * 1000)}" if self.server.lag_s else ""  # as with federation
        if version != "frozen":
            pages.append((now, "".join(f'http_requests_total{{code="{code}"}} {count}{stamp}\n' for code, count in counts.items() if count)))
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write([page for at, page in pages if at <= now - self.server.lag_s][-1].encode())
        self.wfile.write(self.server.more().encode())


@contextlib.contextmanager
def prometheus(folder, port, host, lag_s=0, names=("web-0.example.com:9100",), interval="500ms", more=str, **settings):
    with http.server.HTTPServer(("127.0.0.1", 0), Shop) as shop:
        shop.host, shop.counts, shop.pages, shop.lag_s, shop.more = host, {200: 0, 500: 0}, [(0, "")], lag_s, more
        threading.Thread(target=shop.serve_forever, daemon=True).start()
        targets = [{"targets": [f"127.0.0.1:{shop.server_port}"], "labels": {"instance": name}} for name in names]
        (folder / "prometheus.yml").write_text(json.dumps({**settings, "scrape_configs": [
            {"job_name": "shop", "scrape_interval": interval, "static_configs": targets}]}))
        (folder / "web.yml").write_text(json.dumps({"tls_server_config": {"cert_file": "ca.pem", "key_file": "ca.key"},
                                                    "basic_auth_users": {"autonomy": SECRET_HASH}}))
        with subprocess.Popen([program(), "--config.file=prometheus.yml", "--web.config.file=web.yml", "--storage.tsdb.path=data",
                               f"--web.listen-address=127.0.0.1:{port}", "--log.level=error"], cwd=folder) as process:
            try:
                yield
            finally:
                process.kill()
                shop.shutdown()


def expect_unmeasured(cluster, host, version, plan, why):
    def is_still_watched():
        answer = cluster.nodes[0].ask("GET", f"/v1/monitors/rules-{version}")
        return answer.json().get("checks", 0) > 20 and why in answer.body.decode()
    archive = pack_rules(host, version)
    release(cluster, archive, *write_plan(cluster, plan), "--wait", "1s", code=11)
    wait_for("four periods without a pass", is_still_watched)
    wait_for("the reason, which a check between two scrapes lacks", lambda: why in release(cluster, archive, "--wait", "1s", code=11))
    assert describe(cluster, f"rules-{version}")["phase"] == "active"
    run(cluster, "rollout", "undo", "rules", "--version", version, "--yes", "--wait")


def check_trial_against_openapi(node):
    counters = {"errors": 'http_requests_total{code="500"}', "requests": "http_requests_total", "host_label": "instance"}
    answer = node.ask("POST", "/v1/prometheus/trial", counters)
    assert answer.status == 200, answer
    Document(node.ask("GET", "/openapi.json").body).check_answer("POST", "/v1/prometheus/trial", answer)


@contextlib.contextmanager
def judged_host(**more):
    """Yields a cluster, its host, and a function that starts their Prometheus."""
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=test -addext subjectAltName=IP:127.0.0.1",
                       shell=True, cwd=folder, check=True, capture_output=True)
        settings = {"url": f"https://autonomy:secret@127.0.0.1:{port}", "ca_file": f"{folder}/ca.pem", **more}
        with fleet(1, nodes=1, extra=f"prometheus: {json.dumps(settings)}\n") as (cluster, (host,)):
            yield cluster, host, functools.partial(prometheus, pathlib.Path(folder), port, host)


def dry_run(cluster, host, plan=PLAN):
    return release(cluster, pack_rules(host, "next"), *write_plan(cluster, plan), "--dry-run")


def await_baseline(cluster, host, plan=PLAN):
    wait_for("the first scrapes", lambda: re.search(r"web-0\): \d+ of \d{4,} requests", dry_run(cluster, host, plan)))


def judge(cluster, host, version, plan=PLAN, prove="5s", code=0):
    """The wait is bounded, so that a release which hangs says what it waits for."""
    return release(cluster, pack_rules(host, version), *write_plan(cluster, plan), "--wait", "170s", prove=prove, code=code)


def test_errors_roll_back_and_silence_never_passes():
    with judged_host() as (cluster, host, start):
        with start():
            wait_for("the first scrapes", lambda: "counters for 1 host (web-0)" in dry_run(cluster, host))
            check_trial_against_openapi(cluster.nodes[0])
            assert "doesn't know the metric" in dry_run(cluster, host, PLAN.replace("code=", "status="))
            assert "no host's name: shop" in dry_run(cluster, host, PLAN.replace("instance", "job"))
            judge(cluster, host, "good")
            assert "requests failed" in judge(cluster, host, "bad", prove="10s", code=8)
            expect_unmeasured(cluster, host, "empty", PLAN.replace("shop", "typo"), "no fresh series")
        expect_unmeasured(cluster, host, "down", PLAN, "Prometheus")
        assert versions([host]) == ["good"] and "secret" not in dry_run(cluster, host) + cluster.nodes[0].log()


def test_late_samples_count_for_the_version_that_made_them():
    with judged_host() as (cluster, host, start), start(lag_s=3):
        release(cluster, pack_rules(host, "first"))
        await_baseline(cluster, host)
        assert "requests failed" in judge(cluster, host, "bad", code=8) and versions([host]) == ["first"]
        release(cluster, pack_rules(host, "broken"), *write_plan(cluster, "guard: {prometheus: none}"))
        assert "it fails 0.0% of its requests" in judge(cluster, host, "fixed"), "the old version's errors were still arriving"
        expect_unmeasured(cluster, host, "frozen", PLAN, "no new sample")


def test_late_samples_show_errors_after_completion():
    def export():
        counts.update({200: 100, 500: 100 * is_failing})
        return "".join(f'late_total{{code="{code}"}} {count} {int(time.time() * 1000) - 45000}\n' for code, count in counts.items())

    counts, is_failing, plan = collections.Counter(), False, PLAN.replace("http_requests_total", "late_total")
    with judged_host() as (cluster, host, start), start(more=export):
        await_baseline(cluster, host, plan)
        judge(cluster, host, "good", plan)
        is_failing = True
        wait_for("the problem", lambda: "rules good began to fail" in read_status(cluster), 180)


def test_late_errors_never_pass_and_ended_ones_do():
    def logged():
        """The series that has ended leaves Prometheus' lookback of five minutes soon after the start."""
        times = {"ended": began - 288, "late": time.time() - 130}
        return "".join(f'logged_total{{kind="{kind}"}} 0 {int(at * 1000)}\n' for kind, at in times.items())

    plan = "guard: {prometheus: {errors: 'logged_total{kind=\"%s\"}', requests: http_requests_total, host_label: instance}}"
    with judged_host() as (cluster, host, start):
        began = time.time()
        with start(more=logged):
            await_baseline(cluster, host)
            assert "it fails 0.0% of its requests" in judge(cluster, host, "good", plan % "ended")
            expect_unmeasured(cluster, host, "bad", plan % "late", "over two minutes old")


def test_no_requests_wait_only_after_a_busy_hour():
    with judged_host() as (cluster, host, start):
        release(cluster, pack_rules(host, "first"))
        with start():
            await_baseline(cluster, host)
            expect_unmeasured(cluster, host, "deaf", PLAN, "busy in the hour before")
            # a series that never rises stands for a service without traffic
            idle = "guard: {prometheus: {errors: 'up{job=\"none\"}', requests: 'scrape_samples_scraped', host_label: instance}}"
            assert "traffic is too low" in judge(cluster, host, "idle", idle, prove="2s")


def test_scrapes_may_be_rarer_than_checks():
    with judged_host() as (cluster, host, start), start(interval="3s"):
        await_baseline(cluster, host)
        assert "it fails 0.0% of its requests" in judge(cluster, host, "good")
        assert "requests failed" in judge(cluster, host, "bad", code=8) and versions([host]) == ["good"]


def test_partial_answer_never_passes():
    missing_store = {"url": f"http://127.0.0.1:{free_port()}/read", "read_recent": True}
    with judged_host() as (cluster, host, start), start(remote_read=[missing_store]):
        wait_for("the warning", lambda: "its answer is partial" in dry_run(cluster, host))
        expect_unmeasured(cluster, host, "good", PLAN, "its answer is partial")


def test_two_domains_are_ambiguous_and_two_ports_are_not():
    with judged_host() as (cluster, host, start), start(names=("web-0.eu:9100", "web-0.us:9100", "web-0.us:9200")):
        wait_for("the warning", lambda: "web-0 is ambiguous" in dry_run(cluster, host))
        narrowed = PLAN.replace('job="shop"', 'instance=~"web-0.us.*"')
        assert "it fails 0.0% of its requests" in judge(cluster, host, "good", narrowed)
        expect_unmeasured(cluster, host, "both", PLAN, "web-0 is ambiguous")


def test_error_type_may_appear_with_the_first_error():
    def export():
        counts[""] += 1000
        counts['{error_type="500"}'] += 100 * (versions([host]) == ["bad"])
        return "".join(f"took_seconds_count{labels} {count}\n" for labels, count in counts.items() if count)

    counts = collections.Counter()
    plan = """guard: {prometheus: {errors: 'took_seconds_count{error_type!=""}', requests: took_seconds_count, host_label: instance}}"""
    with judged_host() as (cluster, host, start), start(more=export):
        await_baseline(cluster, host, plan)
        for right, wrong in ("error_type", "error_typ"), ("error_type", 'jop="shop",error_type'), ("'took", "'tok"):
            assert "doesn't know the metric" in dry_run(cluster, host, plan.replace(right, wrong)), wrong
        assert "it fails 0.0% of its requests" in judge(cluster, host, "good", plan)
        assert "requests failed" in judge(cluster, host, "bad", plan, prove="10s", code=8) and versions([host]) == ["good"]


def test_counters_of_several_processes_never_pass():
    def export():
        counts[process := next(turns)] += 100
        return f'alone_total{{code="200"}} {counts[process] + 1000 * process}\n'

    counts, turns, plan = collections.Counter(), itertools.cycle((2, 1, 0)), PLAN.replace("http_requests_total", "alone_total")
    with judged_host() as (cluster, host, start), start(more=export):
        release(cluster, pack_rules(host, "first"))
        await_baseline(cluster, host, plan)
        release(cluster, pack_rules(host, "alone"), *write_plan(cluster, plan), "--wait", "1s", prove="10s", code=11)
        wait_for("the reason", lambda: "counters keep falling" in read_status(cluster), 180)
        assert describe(cluster, "rules-alone")["phase"] == "active"


def test_every_query_names_the_tenant():
    """Prometheus itself has no tenants, so a gateway in front of it notes the header."""
    class Gateway(Shop):
        def do_POST(self):
            tenants.add(self.headers["X-Scope-OrgID"])
            body = self.rfile.read(int(self.headers["Content-Length"]))
            trust = ssl.create_default_context(cafile=folder / "ca.pem")
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, context=trust)) as store:
                store.request("POST", self.path, body, dict(self.headers))
                answer = store.getresponse()
                self.send_response(answer.status)
                self.end_headers()
                self.wfile.write(answer.read())

    tenants = set()
    with http.server.HTTPServer(("127.0.0.1", 0), Gateway) as gateway:
        threading.Thread(target=gateway.serve_forever, daemon=True).start()
        with judged_host(url=f"http://autonomy:secret@127.0.0.1:{gateway.server_port}", tenant="shop|eu") as (cluster, host, start), start():
            folder, port, _ = start.args
            await_baseline(cluster, host)
            assert "it fails 0.0% of its requests" in judge(cluster, host, "good") and tenants == {"shop|eu"}, tenants
        gateway.shutdown()


def test_token_is_read_from_its_file_for_each_query():
    """Prometheus itself checks no tokens; a proxy in front of it does."""
    class Proxy(Shop):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            shown.append(self.headers["Authorization"])
            self.send_error(403)

    shown = []
    with http.server.HTTPServer(("127.0.0.1", 0), Proxy) as proxy, tempfile.NamedTemporaryFile() as file:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        with Cluster(1, f"prometheus: {{url: 'http://127.0.0.1:{proxy.server_port}', token_file: {file.name}}}\n") as cluster:
            for token in "first-secret", "second-secret":
                pathlib.Path(file.name).write_text(token + "\n")
                answer = cluster.nodes[0].ask("POST", "/v1/prometheus/trial", {"errors": "a", "requests": "b", "host_label": "instance"})
                assert f"Bearer {token}" in shown and b"403" in answer.body, (shown, answer)
                assert token not in answer.body.decode() + cluster.nodes[0].log()
        proxy.shutdown()


if __name__ == "__main__":
    main(globals())
