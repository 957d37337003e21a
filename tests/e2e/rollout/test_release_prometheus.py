"""A real Prometheus, with a password and a private authority, judges releases."""
import contextlib
import http.server
import json
import pathlib
import subprocess
import tempfile
import threading

from examples import example_files
from harness import Cluster, main, wait_for
from network import free_port
from openapi import Document
from agent.test_edge_fleet import fleet
from api.test_prometheus import program
from rollout.test_release import describe, pack_rules, release, run, versions
from rollout.test_release_guards import write_plan

PLAN = example_files("plan.yaml")["plan.yaml"]
SECRET_HASH = "$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # bcrypt of "secret"


class Shop(http.server.BaseHTTPRequestHandler):
    """A thousand requests between two scrapes. The series of errors appears with the first one, as client libraries have it."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        counts = self.server.counts
        failed = 40 if versions([self.server.host]) == ["bad"] else 0
        counts.update({200: counts[200] + 1000 - failed, 500: counts[500] + failed})
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write("".join(f'http_requests_total{{code="{code}"}} {count}\n' for code, count in counts.items() if count).encode())


@contextlib.contextmanager
def prometheus(folder, port, host):
    with http.server.HTTPServer(("127.0.0.1", 0), Shop) as shop:
        shop.host, shop.counts = host, {200: 0, 500: 0}
        threading.Thread(target=shop.serve_forever, daemon=True).start()
        target = {"targets": [f"127.0.0.1:{shop.server_port}"], "labels": {"instance": "web-0.example.com:9100"}}
        (folder / "prometheus.yml").write_text(json.dumps({"scrape_configs": [
            {"job_name": "shop", "scrape_interval": "500ms", "static_configs": [target]}]}))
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
    assert why in (said := release(cluster, archive, "--wait", "1s", code=11)), said
    assert describe(cluster, f"rules-{version}")["phase"] == "active"
    run(cluster, "rollout", "undo", "rules", "--version", version, "--yes", "--wait")


def check_trial_against_openapi(node):
    counters = {"errors": 'http_requests_total{code="500"}', "requests": "http_requests_total", "host_label": "instance"}
    answer = node.ask("POST", "/v1/prometheus/trial", counters)
    assert answer.status == 200, answer
    Document(node.ask("GET", "/openapi.json").body).check_answer("POST", "/v1/prometheus/trial", answer)


def test_errors_roll_back_and_silence_never_passes():
    def dry_run(plan):
        return release(cluster, pack_rules(host, "next"), *write_plan(cluster, plan), "--dry-run")
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=test -addext subjectAltName=IP:127.0.0.1",
                       shell=True, cwd=folder, check=True, capture_output=True)
        settings = f"prometheus: {{url: 'https://autonomy:secret@127.0.0.1:{port}', ca_file: {folder}/ca.pem}}\n"
        with fleet(1, nodes=1, extra=settings) as (cluster, (host,)):
            with prometheus(pathlib.Path(folder), port, host):
                wait_for("the first scrapes", lambda: "counters for 1 host (web-0)" in dry_run(PLAN))
                check_trial_against_openapi(cluster.nodes[0])
                assert "doesn't know the metric" in dry_run(PLAN.replace("code=", "status="))
                assert "no host's name: shop" in dry_run(PLAN.replace("instance", "job"))
                release(cluster, pack_rules(host, "good"), *write_plan(cluster, PLAN), "--wait", prove="5s")
                assert "requests failed" in release(cluster, pack_rules(host, "bad"), *write_plan(cluster, PLAN), "--wait", prove="10s", code=8)
                expect_unmeasured(cluster, host, "empty", PLAN.replace("shop", "typo"), "no fresh series")
            expect_unmeasured(cluster, host, "down", PLAN, "Prometheus")
            assert versions([host]) == ["good"] and "secret" not in dry_run(PLAN) + cluster.nodes[0].log()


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
