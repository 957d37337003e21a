"""A site has pointed its own name at a node or an agent. Its pages read nothing, while programs keep working under any name."""
import http.client
import socket
import urllib.parse

from support.edge import Host
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port

PAGE = {"User-Agent": "Mozilla/5.0", "Accept-Encoding": "gzip, deflate", "Accept-Language": "en"}
SCRAPER = {"User-Agent": "Prometheus/2.42.0", "Accept-Encoding": "gzip"}


def ask(port, name, path, headers, body=None):
    """The status. Only these headers are sent."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.putrequest("POST" if body else "GET", path, skip_host=True, skip_accept_encoding=True)
        for header, value in {"Host": f"{name}:{port}", "Content-Length": len(body or ""), **headers}.items():
            connection.putheader(header, value)
        connection.endheaders(body)
        return connection.getresponse().status
    finally:
        connection.close()


def test_node_refuses_reads_through_a_foreign_name():
    with Cluster(1, secure=False) as cluster:
        port = urllib.parse.urlsplit(cluster.nodes[0].url).port
        forged = {**PAGE, "User-Agent": "edged/0.7.0", "X-Autonomy-Forwarded": "1", "Accept-Language": ""}
        for path in "/v1/flags", "/v1/audit", "/v1/events", "/metrics", "/v1/health/leader":
            for headers in PAGE, forged:
                assert ask(port, "evil.example", path, headers) == 403, (path, headers)
            for name in "127.0.0.1", "[::1]", "localhost", socket.gethostname().upper():
                assert ask(port, name, path, PAGE) == 200, (path, name)
        assert ask(port, "localhost.evil.example", "/v1/flags", {"User-Agent": "curl/8"}) == 403
        for path in "/metrics", "/health", "/v1/health/read-ready", "/v1/health/quorum", "/ofrep/v1/events":
            assert ask(port, "alias.example", path, SCRAPER) == 200, path
        assert ask(port, "alias.example", "/ofrep/v1/evaluate/flags", SCRAPER, b'{"context": {}}') == 200


def test_own_programs_come_by_any_name():
    with Cluster(1, secure=False) as cluster:
        alias = cluster.nodes[0].url.replace("127.0.0.1", "alias.localhost")  # libcurl resolves it without DNS
        assert ask(urllib.parse.urlsplit(alias).port, "alias.localhost", "/v1/hosts", PAGE) == 403
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": alias}
        with Host([alias], name="web-0"):
            wait_for("the host", lambda: "web-0" in cli(env, "fleet", "describe", "web-0", check=False).stdout)


def test_agent_refuses_pages_through_a_foreign_name():
    flags, metrics = free_port(), free_port()
    ports = {"flags": {"listen": f"127.0.0.1:{flags}"}, "metrics": f"127.0.0.1:{metrics}"}
    with Cluster(1, secure=False) as cluster, Host([cluster.nodes[0].url], **ports):
        question = "/ofrep/v1/evaluate/flags", b'{"context": {}}'
        wait_for("flags", lambda: ask(flags, "host.docker.internal", question[0], {**SCRAPER, "Accept-Language": "*"}, question[1]) == 200)
        assert ask(flags, "evil.example", question[0], {**PAGE, "Origin": f"http://evil.example:{flags}"}, question[1]) == 403
        assert ask(metrics, "evil.example", "/metrics", PAGE) == 403
        assert ask(metrics, "web-0.example", "/metrics", SCRAPER) == ask(metrics, "127.0.0.1", "/metrics", PAGE) == 200


if __name__ == "__main__":
    main(globals())
