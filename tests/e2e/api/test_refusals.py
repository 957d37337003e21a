"""A refusal never claims more than is known: not after a lost answer between nodes, and not for a request id that is too old."""
import contextlib
import http.server
import json
import threading
import time
import uuid

from support.harness import Cluster, cli, cli_env, main, wait_for
from api.test_forward import PADDING

BUSY = json.dumps({"type": "urn:autonomy:problem:unavailable", "code": "unavailable",
                   "detail": "no quorum, so nothing was changed: n3 is missing"}).encode()


class Relay(http.server.ThreadingHTTPServer):
    """Stands between the other nodes and the leader, and keeps connections. `fault` says what becomes of forwarded changes:
    "proxy": each is passed on, and answered with a proxy's 503;
    "cut": the next is passed on, and its connection is closed; then "busy": each gets a node's 503."""

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), RelayHandler)
        self.node, self.fault = node, None
        node.config.write_text(node.config.read_text().replace("api:\n", f"api:\n  advertise_url: http://127.0.0.1:{self.server_port}\n"))
        threading.Thread(target=self.serve_forever, daemon=True).start()


class RelayHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault if self.headers["X-Autonomy-Forwarded"] and "confirm" not in self.path else None
        if fault == "busy":
            self.answer(503, BUSY)
            return
        answer = self.server.node.ask(self.command, self.path, body, dict(self.headers))
        if fault == "cut":
            self.server.fault, self.close_connection = "busy", True  # pylint: disable=attribute-defined-outside-init
        elif fault == "proxy":
            self.answer(503, b'{"message": "upstream reset"}')
        else:
            self.answer(answer.status, answer.body)

    do_GET = do_POST = relay

    def answer(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        with contextlib.suppress(ConnectionError):  # the follower's deadline has passed
            self.end_headers()
            self.wfile.write(body)


def generated_id(age_s):
    return f".{int((time.time() - age_s) * 1000):012x}{uuid.uuid4().hex[:20]}"


def set_flag(node, value, headers=None, query=""):
    return node.ask("PUT", f"/v1/flags/PROMPT_MODE{query}", {"value": value, "reason": "test"}, headers)


def flag_value(node):
    return node.ask("GET", "/v1/flags/PROMPT_MODE").json()["value"]


def count_backups(node):
    return len(node.ask("GET", "/v1/ha/backups").json()["items"])


def check_unknown(answer):
    assert answer.status == 504 and b"nothing was changed" not in answer.body, answer


def test_forwarded_change_that_took_effect_is_never_refused():
    cluster = Cluster(2, secure=False)
    leader, follower = cluster.nodes
    with Relay(leader) as relay, cluster:
        assert cluster.wait_leader() is leader
        for count, fault in enumerate(("cut", "proxy"), count_backups(leader) + 1):
            relay.fault = None
            assert set_flag(follower, f"before{PADDING}").status == 200  # and its connection is kept
            relay.fault = fault
            check_unknown(set_flag(follower, fault + PADDING, query="?timeout=3s"))
            wait_for("the change", lambda value=fault + PADDING: flag_value(leader) == value)

            relay.fault = fault
            check_unknown(follower.ask("POST", "/v1/ha/backups?timeout=3s", {"reason": "test"}))
            wait_for("the backup", lambda n=count: count_backups(leader) == n)


def test_id_that_is_too_old_is_refused():
    with Cluster(1) as cluster:
        node, old = cluster.nodes[0], generated_id(age_s=3 * 10**8)
        assert set_flag(node, "fresh").status == 200
        answer = set_flag(node, "late", {"Idempotency-Key": old})
        check_unknown(answer)
        assert answer.json()["code"] == "request_too_old", answer
        run = cli(cli_env(cluster), "flags", "set", "PROMPT_MODE=late", "--reason", "test", "--request-id", old,
                  "--timeout", "30s", check=False)
        assert run.returncode == 5 and "too old" in run.stderr, run
        assert flag_value(node) == "fresh"


main(globals())
