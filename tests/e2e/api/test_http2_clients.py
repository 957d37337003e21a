"""h2load, Chromium, Java, Node and nginx speak HTTP/2 to a node."""
import os
import pathlib
import shutil
import subprocess

from console.browser import Browser
from support.harness import Skip, main
from support.network import free_port
from api.test_http2 import FLAG, check_polls_and_events, header_options, one_node
from api.test_proxy import Site, printed, proxy


def test_h2load_gets_every_answer() -> None:
    if not shutil.which("h2load"):
        raise Skip("nghttp2-client is not installed")
    for secure in False, True:
        with one_node(secure=secure) as cluster:
            node, body = cluster.nodes[0], cluster.folder / "body"
            body.write_text('{"value": "full", "reason": "load"}' + " " * 20000)
            for more in [], ["-d", str(body), "-H", ":method: PUT", "-H", "content-type: application/json"]:
                report = subprocess.check_output(["h2load", "-n1000", "-c4", "-m100", *header_options(node), *more, node.url + FLAG], text=True)
                assert "Application protocol: h2" in report and "status codes: 1000 2xx" in report, report


def test_a_small_node_serves_a_crowd_that_connects_at_once() -> None:
    if not shutil.which("h2load"):
        raise Skip("nghttp2-client is not installed")
    cluster = one_node("connections_per_address: 0\n  header_timeout: 5m", secure=True)
    node = cluster.nodes[0]
    node.config.write_text(node.config.read_text() + "memory_bytes: 384MiB\n")
    with cluster:
        report = subprocess.check_output(["prlimit", "--nofile=4096", "h2load", "--h1", "-n1500", "-c1500", *header_options(node),
                                          node.url + FLAG], text=True)
        assert "status codes: 1500 2xx" in report, report


def test_chromium_runs_the_console() -> None:
    with one_node(secure=True) as cluster, Browser() as browser:
        node = cluster.nodes[0]
        browser.enter(node.url, cluster.security.tokens["oncall@example.com"], "switch/DISABLE_NEW")
        assert node.ask("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "seen at once"}).status == 200
        browser.sees("seen at once")
        assert set(browser.run("return performance.getEntriesByType('resource').map(each => each.nextHopProtocol)")) - {""} == {"h2"}


def run_java(source: str) -> str:
    if not shutil.which("javac"):
        raise Skip("default-jdk-headless is not installed")
    with one_node(secure=True) as cluster:
        node, store = cluster.nodes[0], cluster.folder / "trust"
        subprocess.run(["keytool", "-importcert", "-noprompt", "-file", cluster.security.authority, "-keystore", store, "-storepass", "public"],
                       check=True, capture_output=True)
        return subprocess.check_output(["java", "-XX:TieredStopAtLevel=1", f"-Djavax.net.ssl.trustStore={store}",
                                        "-Djavax.net.ssl.trustStorePassword=public", pathlib.Path(__file__).with_name(source), node.url,
                                        node.headers()["Authorization"]], text=True)


def test_java_gets_a_kill_switch_past_its_own_long_polls() -> None:
    said = run_java("ManyPolls.java")
    assert said == "HTTP_2 200, and 0 polls have ended\n", said


def test_java_gets_2000_evaluations_that_it_starts_at_once() -> None:
    """It fails a request beyond the announced limit of streams, where other clients wait."""
    said = run_java("ManyEvaluations.java")
    assert said == "{HTTP_2 200=2000}\n", said


def test_node_gets_2000_evaluations_that_it_starts_at_once() -> None:
    if not shutil.which("node"):
        raise Skip("nodejs is not installed")
    with one_node(secure=True) as cluster:
        node, script = cluster.nodes[0], pathlib.Path(__file__).with_name("many_evaluations.mjs")
        said = subprocess.check_output(["node", script, node.url, node.headers()["Authorization"]], text=True,
                                       env={**os.environ, "NODE_EXTRA_CA_CERTS": str(cluster.security.authority)})
        assert said == '{"200":2000}\n' * 2, said


def test_nginx_passes_it_through_or_speaks_it() -> None:
    """Only its gRPC module speaks HTTP/2 to a server."""
    site = Site(1)
    speaking = ("server { listen 443 ssl http2; ssl_certificate /etc/ssl/autonomy.pem; ssl_certificate_key /etc/ssl/autonomy.key;"
                "location / { grpc_ssl_protocols TLSv1.3; grpc_pass grpcs://n1.example.net:7101; } }")
    with site.cluster as cluster:
        for text in printed("nginx, passing TLS through", "nginx"), speaking:
            port = free_port()
            with proxy("nginx", site.localize(text, port), port, cluster.folder):
                check_polls_and_events(cluster.nodes[0], f"https://127.0.0.1:{port}")


if __name__ == "__main__":
    main(globals())
