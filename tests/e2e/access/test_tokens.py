"""Tokens over the years: agents renew theirs, all others are announced before they end, and a wrong clock ends none for good.

libfaketime moves the clocks. When time passes, all clocks of a node move; when a clock is wrong, only its wall clock does."""
import contextlib
import hashlib
import http.client
import http.server
import json
import os
import pathlib
import random
import re
import socket
import ssl
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from support.edge import Host, edgectl
from support.harness import PATIENCE_S, PEOPLE, Cluster, Security, cli, cli_env, main, wait_for
from support.live_files import text_of
from trail.test_alerts import Receiver
from cluster.test_clock import at

DAY_S = 86400
DOUBT_S = 61  # a node believes a wall clock that has leapt only after a minute
KILLS = int(os.environ.get("TOKEN_KILLS", "3"))
ADMIN = PEOPLE[0]  # who asks, with a token that outlasts every test


class World:
    """A cluster whose clock the test sets, and a receiver of its alerts about tokens."""

    def __init__(self, cluster: Cluster, stack: contextlib.ExitStack) -> None:
        self.cluster, self.stack, self.node = cluster, stack, cluster.nodes[0]
        self.clock = cluster.folder / "clock"
        self.ahead_s = self.pokes = 0
        self.set_clock(0)
        cluster.security.dates = False  # this process has the real clock
        self.receiver = Receiver()
        stack.callback(self.receiver.stop)

    def set_clock(self, ahead_s: int) -> None:
        self.ahead_s = ahead_s
        self.clock.with_suffix(".new").write_text(f"+{ahead_s}\n")
        self.clock.with_suffix(".new").replace(self.clock)

    def environment(self, wall_only: bool = True) -> dict[str, str]:
        rest = {name: value for name, value in at("+0").items() if name != "FAKETIME"}
        return {**rest, "FAKETIME_TIMESTAMP_FILE": str(self.clock), "FAKETIME_NO_CACHE": "1", "DONT_FAKE_MONOTONIC": str(int(wall_only))}

    def restart(self, ahead_s: int, wall_only: bool = False) -> None:
        for node in self.cluster.nodes:
            node.stop()
        self.set_clock(ahead_s)
        for node in self.cluster.nodes:
            node.start(environment=self.environment(wall_only))
        self.cluster.wait_ready()

    def run(self, *words: str, token: str = "") -> Any:
        env = {**cli_env(self.cluster), **at(f"+{self.ahead_s}"), "AUTONOMY_OPERATOR": ""}
        return cli({**env, "AUTONOMY_TOKEN": token or self.cluster.security.tokens[ADMIN]}, *words)

    def change(self, method: str, path: str, **body: Any) -> None:
        answer = self.cluster.client().change(method, path, {"reason": "a test", **body})
        assert answer.status in (200, 201), answer

    def issue(self, who: str, days: int, role: str = "viewer") -> str:
        token = f"aut_{os.urandom(32).hex()}"
        self.change("POST", "/v1/credentials", principal=who, kind="token", digest=digest(token), valid_s=days * DAY_S)
        self.change("PUT", f"/v1/roles/{who}/{role}")
        return token

    def status_of(self, token: str) -> int:
        return int(self.node.ask("GET", "/v1/whoami", None, {"Authorization": f"Bearer {token}", "X-Autonomy-Operator": ""}).status)

    def enrol(self, name: str, life: str) -> str:
        """@return the token and the pin"""
        return str(re.findall(r"echo '(\S+ sha256:\S+)'", self.run("fleet", "add", name, "--for", life).stdout)[0])

    def add_host(self, name: str, life: str) -> Host:
        path = self.cluster.folder / f"{name}.token"
        path.touch(0o600)
        path.write_text(self.enrol(name, life))
        host = Host([node.url for node in self.cluster.nodes], name=name, token_file=str(path))
        self.stack.push(host)
        self.start(host)
        self.wait_answered(host)
        return host

    def start(self, host: Host) -> None:
        host.start(self.environment())

    def wait_polling(self, what: str, condition: Callable[[], bool]) -> None:
        """Changes a flag now and then: hosts get flags, so their long polls end."""
        next_s = 0.0

        def poke_and_look() -> bool:
            nonlocal next_s
            if time.monotonic() >= next_s:
                self.pokes += 1
                self.change("PUT", "/v1/flags/SANDBOX_MODE", value=("none", "all")[self.pokes % 2])
                next_s = time.monotonic() + 0.2
            return condition()
        wait_for(what, poke_and_look)

    def wait_answered(self, *hosts: Host) -> None:
        before = {host: answered_at(host) for host in hosts}
        self.wait_polling("an answer to each host", lambda: all(answered_at(host) != before[host] for host in hosts))

    def wait_renewed(self, host: Host, old: str) -> None:
        self.wait_polling("the next token to end the old one", lambda: token_of(host) != old and self.status_of(old) == 401)
        assert self.status_of(token_of(host)) == 200

    def announcements(self, who: str) -> int:
        return len({event["id"] for event in self.receiver.events("/tokens") if f"{who} (" in json.dumps(event)})

    def ending(self, whose: str) -> int:
        return int(re.findall(rf'^autonomy_tokens_ending{{of="{whose}"}} (\d+)', self.node.ask("GET", "/metrics").body.decode(), re.M)[0])


@contextlib.contextmanager
def world(nodes: int = 1, wall_only: bool = False) -> Iterator[World]:
    at("+0")
    with Cluster(nodes, secure=True) as cluster, contextlib.ExitStack() as stack:
        self = World(cluster, stack)
        old = [cluster.security.tokens[who] for who in PEOPLE]
        cluster.security.tokens[ADMIN] = self.issue(ADMIN, 3650, "admin")
        for each in old:
            self.change("DELETE", f"/v1/credentials/{digest(each)[:16]}")
        self.change("PUT", "/v1/alerts/targets/tokens", url=self.receiver.url("/tokens"), topics=["token"])
        self.restart(0, wall_only)
        yield self


def digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()


def answered_at(host: Host) -> Any:
    with contextlib.closing(http.client.HTTPConnection("edged")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(str(host.state / "ctl.sock"))
        connection.request("GET", "/v1/status")
        return json.load(connection.getresponse())["control_plane"]["answered_at"]


def token_file(host: Host) -> pathlib.Path:
    return pathlib.Path(json.loads(host.config.read_text())["token_file"])


def token_of(host: Host) -> str:
    """The newest that it has."""
    configured, kept = token_file(host).read_text().split()[0], host.state / "token"
    words = text_of(kept).split() or [""]
    return words[1] if words[0] == digest(configured) else configured


def assert_never_refused(host: Host) -> None:
    assert "answered 401" not in host.log() and "aut_" not in host.log(), host.log()
    assert "aut_" not in edgectl(host, "doctor") + edgectl(host, "status", "--output", "json")


def test_a_year_in_two_minutes() -> None:
    with world() as w:
        ends = {"ann@example.com": 90, "bob@example.com": 200, "deployer": 365}  # on which day
        tokens = {who: w.issue(who, days) for who, days in ends.items()}
        lives = {w.add_host("web-1", "90d"): 90, w.add_host("web-2", "365d"): 365}
        renew_on = {host: life * 2 / 3 for host, life in lives.items()}
        away = w.add_host("away", "120d")
        away.stop()
        ends["host:away"], tokens["host:away"] = 120, token_of(away)
        for day in sorted({*range(9, 380, 9), *(end - 14 for end in ends.values()), *(end - 15 for end in ends.values())}):
            before = {host: token_of(host) for host in lives}
            w.set_clock(day * DAY_S)
            w.wait_answered(*lives)
            for host, life in lives.items():
                if day >= renew_on[host]:
                    w.wait_renewed(host, before[host])
                    renew_on[host] = day + life * 2 / 3
                else:
                    assert token_of(host) == before[host], day
            soon = [who for who, end in ends.items() if end - 14 <= day < end]
            for who in soon:
                wait_for(f"an alert about {who}", lambda who=who: w.announcements(who))  # type: ignore[misc]
            assert (w.ending("hosts"), w.ending("others")) == (soon.count("host:away"), len(soon) - soon.count("host:away")), day
            for who, end in ends.items():
                assert w.status_of(tokens[who]) == (200 if day < end else 401), (day, who)
                assert w.announcements(who) == (day >= end - 14), (day, who)
                if end - day in (14, 15) and who != "host:away":
                    assert ("warning: your token expires on" in w.run("whoami", token=tokens[who]).stderr) == (who in soon), (day, who)
        assert w.announcements("host:web-1") == w.announcements("host:web-2") == 0
        assert w.node.log().count("certificate renewed") >= 12
        for host in lives:
            assert_never_refused(host)
            assert "certificate" not in host.log(), host.log()
            assert (host.state / "token").stat().st_mode & 0o777 == 0o600
        w.start(away)
        wait_for("its refusal", lambda: "expired at" in away.log())
        assert "autonomy fleet add away" in edgectl(away, "doctor", code=1)


def check_leap(w: World, leap: Callable[[], None], correct: Callable[[], None]) -> None:
    token, host = w.issue("ann@example.com", 90), w.add_host("web-1", "90d")
    leap()
    wait_for("the token to end", lambda: w.status_of(token) == 401, DOUBT_S + PATIENCE_S)
    w.issue("bob@example.com", 90)  # makes no room by deleting those that have ended
    w.wait_polling("the host to be refused", lambda: "expired at" in host.log())
    wait_for("an alert", lambda: w.announcements("ann@example.com") == 1)
    correct()
    wait_for("the token to be good again", lambda: w.status_of(token) == 200, DOUBT_S + PATIENCE_S)
    w.wait_answered(host)
    edgectl(host, "doctor")
    w.restart(77 * DAY_S)
    wait_for("the alert that is due now", lambda: w.announcements("ann@example.com") == 2)


def test_expiry_of_an_invitation_is_announced_once() -> None:
    """The last one is the sign that the others have had their turn."""
    with world() as self:
        def invite(names: str, life: str) -> str:
            told = self.run("fleet", "invite", "--names", names, "--for", life, "--reason", "r", "--output", "json")
            return str(json.loads(told.stdout)["invitation_id"])

        def announced() -> list[str]:
            events = {event["id"]: json.dumps(event) for event in self.receiver.events("/tokens")}
            return [name for event in events.values() for name, id_ in ids.items() if id_ in event]

        ids = {"month": invite("web-*", "30d"), "short": invite("db-*", "14d"),
               "revoked": invite("old-*", "30d"), "last": invite("late-*", "40d")}
        self.run("fleet", "invitations", "revoke", ids["revoked"], "--reason", "r")
        self.restart(1 * DAY_S)
        self.restart(17 * DAY_S)
        self.wait_polling("the alert", lambda: bool(announced()))
        self.restart(27 * DAY_S)
        self.wait_polling("the last alert", lambda: "last" in announced())
        assert announced() == ["month", "last"]
        assert "for the hosts web-* expires at 20" in json.dumps(self.receiver.events("/tokens"))


def test_clock_leaps_a_year_while_the_cluster_is_off() -> None:
    with world() as w:
        def correct() -> None:
            w.restart(0)
            w.set_clock(DOUBT_S)
        check_leap(w, lambda: w.restart(365 * DAY_S), correct)


def test_clocks_leap_a_year_while_the_cluster_runs() -> None:
    """Nodes doubt each leap for a real minute."""
    with world(3, wall_only=True) as w:
        check_leap(w, lambda: w.set_clock(365 * DAY_S), lambda: w.set_clock(0))


def test_token_from_an_admin_wins_and_ends_the_old_one_at_its_first_use() -> None:
    with world() as w:
        host = w.add_host("web-1", "9d")
        first = token_of(host)
        w.set_clock(7 * DAY_S)
        w.wait_renewed(host, first)
        renewed, proof = token_of(host), w.enrol("web-1", "90d")
        w.wait_answered(host)
        assert w.status_of(renewed) == 200
        token_file(host).write_text(proof)
        w.wait_renewed(host, renewed)

        second, proof = token_of(host), w.enrol("web-1", "90d")  # and while a long poll with the old one waits
        token_file(host).write_text(proof)
        wait_for("the old one to end", lambda: w.status_of(proof.split()[0]) == 200 and w.status_of(second) == 401)
        w.wait_answered(host)
        assert_never_refused(host)


def test_host_falls_back_on_older_tokens() -> None:
    """The cluster doesn't know the newest one: it was restored, or a late renewal has taken that one's place."""
    with world() as w:
        host = w.add_host("web-1", "9d")
        configured, unknown = token_of(host), "aut_" + "0" * 64
        for previous in (False, True):
            good = token_of(host)
            host.stop()
            (host.state / "token").write_text(f"{digest(configured)} {unknown} {good if previous else ''}\n")
            w.set_clock(w.ahead_s + 7 * DAY_S)
            w.start(host)
            wait_for("a renewal", lambda: token_of(host) != unknown)
            w.wait_renewed(host, good)
            assert (host.state / "token").read_text().split()[2:] == [good] * previous
        assert_never_refused(host)


def test_agent_is_killed_around_a_renewal() -> None:
    with world() as w:
        host = w.add_host("web-1", "9d")
        old, obstacle = token_of(host), host.state / "token.fresh"
        obstacle.mkdir()  # the new one is on record, and can't be stored
        w.set_clock(7 * DAY_S)
        w.wait_polling("a failure", lambda: "can't be renewed" in host.log())
        wait_for("the status, which follows the log", lambda: "its token is good until 20" in edgectl(host, "status"))
        assert "state/token" in edgectl(host, "doctor", code=1)
        w.wait_answered(host)
        host.kill()
        obstacle.rmdir()
        w.start(host)
        w.wait_renewed(host, old)
        for number in range(KILLS):
            old = token_of(host)
            host.kill()
            w.set_clock(w.ahead_s + 7 * DAY_S)
            w.start(host)
            deadline_s = time.monotonic() + (random.uniform(0, 0.15) if number % 2 else PATIENCE_S)
            while token_of(host) == old and time.monotonic() < deadline_s:  # some time before it is stored, or right after
                time.sleep(0.0005)
            host.kill()
            assert w.status_of(old) == 200 or token_of(host) != old
            w.start(host)
            w.wait_renewed(host, old)
        assert_never_refused(host)


class Unable(http.server.BaseHTTPRequestHandler):
    """A node that says that the token ends. It refuses the first renewals, and never answers the next."""
    protocol_version = "HTTP/1.1"
    refusals = [(503, {"code": "unavailable"}), (503, {"code": "unavailable"})]
    renewals: list[bytes] = []
    syncs: list[str] = []
    over = threading.Event()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        answer: tuple[int, Any] = 200, {"cluster_id": "c0ffee", "generation": 1, "index": 1, "offers": [], "sync_after_ms": 100}
        if self.path == "/v1/renewal":
            self.renewals.append(body)
            if len(self.renewals) > len(self.refusals):
                self.over.wait()
                return
            answer = self.refusals[len(self.renewals) - 1]
        else:
            self.syncs.append(self.headers["Authorization"])
        text = json.dumps(answer[1]).encode()
        self.send_response(answer[0])
        self.send_header("X-Autonomy-Token-Ends", "2031-02-03T04:05:06.000Z")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


def test_nodes_that_cannot_renew_hold_up_no_sync() -> None:
    with tempfile.TemporaryDirectory() as name, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Unable) as server:
        security, context, path = Security(pathlib.Path(name)), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), pathlib.Path(name) / "token"
        context.load_cert_chain(security.certificate("n1"))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        path.write_text("aut_configured\n")
        try:
            with Host([f"https://127.0.0.1:{server.server_port}"], token_file=str(path), ca_file=str(security.authority)) as host:
                wait_for("the third attempt", lambda: len(Unable.renewals) == 3)
                count = len(Unable.syncs)
                wait_for("more syncs", lambda: len(Unable.syncs) > count + 3)
                assert host.log().count("can't be renewed") == 1, host.log()
                assert re.search("good until 2031-02-03.*a node answered 503", edgectl(host, "doctor", code=1))
                assert len(set(Unable.renewals)) == 1 and set(Unable.syncs) == {"Bearer aut_configured"}
                assert not (host.state / "token").exists()
                assert host.stop() == 0
        finally:
            Unable.over.set()
            server.shutdown()


if __name__ == "__main__":
    main(globals())
