"""A cluster with `security: on`: how it is set up, who is let in, and what can be read on the way.

The other tests run with it, too: tools/test --secure.
"""
import collections
import concurrent.futures
import contextlib
import functools
import gzip
import hashlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time

os.environ["AUTONOMY_SECURITY"] = "on"

# pylint: disable=wrong-import-position
from support.edge import Json  # noqa: E402
from support.gauges import wait_gauge  # noqa: E402
from support.harness import (BIN, PEOPLE, ROOT, UP_BUILD, Answer, Cluster, Node, Security, Skip, cli, cli_env, main,  # noqa: E402
                             wait_for)
from support.live_files import bytes_of, files_under  # noqa: E402
from support.network import free_base_port, free_port  # noqa: E402
from support.released import pages  # noqa: E402
from cluster.test_clock import clock_of, set_clock  # noqa: E402

SECRETS = [b"planted-plan-name", b"planted-reason", b"planted-flag-value"]


class Capture:
    """Everything that goes over loopback from or to these ports, as it is on the wire."""

    def __init__(self, ports):
        self.ports, self.bytes, self.ended = ports, bytearray(), threading.Event()
        try:
            self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))
        except PermissionError:
            raise Skip("capturing packets needs CAP_NET_RAW") from None
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
        self.socket.bind(("lo", 0))
        self.socket.settimeout(0.2)
        self.thread = threading.Thread(target=self.work)

    def work(self):
        while not self.ended.is_set():
            try:
                packet = self.socket.recv(1 << 17)
            except TimeoutError:
                continue
            start = (packet[0] & 15) * 4
            if packet[9] == socket.IPPROTO_TCP and {int.from_bytes(packet[start + at:start + at + 2], "big") for at in (0, 2)} & self.ports:
                self.bytes += packet[start + (packet[start + 12] >> 4) * 4:]

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        self.socket.close()


def autonomyd(*arguments):
    return subprocess.run([str(BIN / "autonomyd"), *arguments], capture_output=True, text=True, timeout=60, check=False)


def test_nothing_readable_leaves_a_node():
    """Planted words in a plan, a reason and a flag go to the leader, over a follower, and to all disks: none is seen on the way."""
    with Cluster() as cluster:
        ports = {p for n in cluster.nodes for p in (n.port, n.wire_port)}
        follower = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        with Capture(ports) as capture:
            env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=follower.url)
            cli(env, "rollout", "plan", "create", "--plan-id", "planted-plan-name", "--artifact", "checkout", "--artifact-version", "2",
                "--previous-version", "1", "--reason", "planted-reason", "--publish")
            cli(env, "flags", "define", "SECRET", "--type", "string", "--default", "planted-flag-value", "--safe", "-")
            assert "planted-flag-value" in cli(env, "flags", "list").stdout
            cluster.wait_equal()
        assert len(capture.bytes) > 20000, "the capture saw next to nothing"
        assert not [word for word in SECRETS if word in capture.bytes]

        with socket.create_server(("127.0.0.1", 0)) as server, Capture({server.getsockname()[1]}) as control:
            with socket.create_connection(server.getsockname()) as client:
                client.sendall(SECRETS[0])
                wait_for("the capture to see what isn't encrypted", lambda: SECRETS[0] in control.bytes)


def ask(node, token=None, path="/v1/ha/status", method="GET", headers=None, context=None):
    context = context or node.cluster.security.context()
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", node.port, timeout=10, context=context)) as connection:
        return ask_over(connection, token, path, method, headers)


def ask_over(connection, token, path, method="GET", headers=None, body=None):
    """A stream closes the connection; the next request opens it again."""
    connection.request(method, path, None if body is None else json.dumps(body),
                       {**({"Authorization": f"Bearer {token}"} if token else {}), **(headers or {})})
    answer = connection.getresponse()
    if answer.getheader("Content-Type", "").startswith("text/event-stream"):
        answer.close()
        connection.close()
        return answer.status, ""
    return answer.status, answer.read().decode()


def test_only_the_proven_are_served():
    """Each way of not being who one should be, with its answer; health is for everybody."""
    with Cluster(1) as cluster:
        node, security = cluster.nodes[0], cluster.security
        tester, env = security.tokens["tester@example.com"], cli_env(cluster)
        other = Security(cluster.folder / "other")
        short = autonomyd("admin-token", "--dir", str(security.folder), "--for", "1m").stdout.split()[0]
        late = short.replace(short.split("-")[1], "1700000000")
        ticket = json.loads(ask(node, tester, "/v1/events/ticket", "POST")[1])["ticket"]
        assert ask(node, tester)[0] == ask(node, short)[0] == 200
        assert json.loads(ask(node, None, "/v1/health")[1]).keys() == {"status", "cluster", "colour"}
        for token, path, headers, status, code in [
                (None, "/v1/ha/status", {}, 401, "unproven"), (None, "/metrics", {}, 401, "unproven"),
                (None, "/v1/ha/status", {"Authorization": "Basic YTpi"}, 401, "unproven"),
                ("aut_0000", "/v1/ha/status", {}, 401, "unproven"), (other.admin, "/v1/ha/status", {}, 401, "unproven"),
                (late, "/v1/ha/status", {}, 401, "unproven"), (ticket, "/v1/ha/status", {}, 401, "unproven"),
                (None, "/v1/internal/statement", {}, 401, "unproven"), (tester, "/v1/internal/statement", {}, 403, "denied"),
                (None, "/v1/internal/addresses", {}, 401, "unproven"),
                (tester, "/v1/ha/status", {"X-Autonomy-Forwarded": "1"}, 403, "denied"),
                (tester, "/v1/ha/status", {"X-Autonomy-Operator": "boss@example.com"}, 403, "other_identity")]:
            got, body = ask(node, token, path, headers=headers)
            assert got == status and f'"code":"{code}"' in body, (path, headers, got, body)
            assert status != 401 or node.name not in body, f"a stranger is told: {body}"

        member = {"node_id": 4711, "name": "n9", "address": "127.0.0.1:1", "url": "http://127.0.0.1:1"}
        taken = node.ask("POST", "/v1/ha/members", member)
        assert taken.status == 403 and b"a node asks for this itself" in taken.body, taken

        bob = cluster.folder / "bob.pem"
        cli(env, "access", "token", "issue", "bob@example.com", "--certificate", bob, "--reason", "r")
        context = security.context()
        context.load_cert_chain(str(bob))
        assert '"bob@example.com"' in ask(node, None, "/v1/whoami", context=context)[1]
        cli(env, "access", "token", "revoke", "bob@example.com", "--reason", "r")
        assert ask(node, None, "/v1/whoami", context=context)[0] == 401

        plain = http.client.HTTPConnection("127.0.0.1", node.port, timeout=10)
        plain.request("GET", "/v1/health")
        answer = plain.getresponse()
        assert answer.status == 400 and "https://" in answer.read().decode()
        try:
            ask(node, context=ssl.create_default_context())
            raise AssertionError("a node was believed that the world's authorities don't know")
        except ssl.SSLCertVerificationError:
            pass


def test_log_in_work_and_lose_a_laptop():
    """From the first admin to a revoked token: what he types, and nothing else; no secret is found in anything that was written."""
    with Cluster(1) as cluster:
        node, security, home = cluster.nodes[0], cluster.security, cluster.folder / "ann"
        env = {"HOME": str(home), "XDG_CONFIG_HOME": ""}
        (security.folder / "autonomyd.yaml").write_text(node.config.read_text())
        admin = autonomyd("admin-token", "--dir", str(security.folder)).stdout
        pin = admin.split()[1]
        wrong = cli(env, "login", "--pin", "sha256:" + "0" * 64, "--operator", "ann@example.com", check=False, stdin=admin)
        assert wrong.returncode == 4 and "an attacker in between" in wrong.stderr, wrong
        assert "admin-token@n1" in cli({"AUTONOMY_TOKEN": admin, **env}, "whoami").stdout
        cli(env, "login", "--operator", "ann@example.com", stdin=admin)
        assert (home / ".config/autonomy/credentials").stat().st_mode & 0o777 == 0o600
        whoami = json.loads(cli(env, "whoami", "--output", "json").stdout)
        assert (whoami["principal"], whoami["roles"], whoami["enforced"]) == ("ann@example.com", ["admin"], True), whoami
        issued = cli(env, "access", "token", "issue", "bob@example.com", "--reason", "on call").stdout.strip()
        bob = {"HOME": str(cluster.folder / "bob"), "AUTONOMY_ASSUME_YES": "1", "AUTONOMY_TIMEOUT": "30s"}
        cli(bob, "login", node.url, "--pin", pin, stdin=issued)
        denied = cli(bob, "flags", "set", "SANDBOX_MODE=none", "--reason", "r", check=False)
        assert denied.returncode == 4 and re.search("bob@example.com may not .* ann@example.com can give the role", denied.stderr), denied
        cli(env, "access", "assign", "bob@example.com", "--role", "responder", "--reason", "on call")
        cli(bob, "access", "break-glass", "--reason", "nobody else answers tonight")
        cli(bob, "flags", "set", "SANDBOX_MODE=none", "--reason", "r")
        wait_for("the status to name him", lambda: "bob@example.com" in cli(env, "ha", "status").stdout)
        cli(env, "access", "acknowledge", "bob@example.com")
        assert cli(bob, "flags", "set", "SANDBOX_MODE=none", "--reason", "r", check=False).returncode == 4
        hurry = {"AUTONOMY_RBAC_BREAK_GLASS": "1", **bob}
        short = cli(hurry, "flags", "set", "SANDBOX_MODE=all", "--reason", "r", check=False)
        assert short.returncode == 4 and "no break-glass: " in short.stderr and "reason" in short.stderr, short
        wide = cli(hurry, "access", "assign", "bob@example.com", "--role", "admin", "--reason", "nobody else answers tonight", check=False)
        assert wide.returncode == 4 and "they may not do this either" in wide.stderr, wide
        assert cli(bob, "flags", "set", "SANDBOX_MODE=none", "--reason", "r", check=False).returncode == 4, "a role was taken for nothing"
        cli(hurry, "flags", "set", "SANDBOX_MODE=all", "--reason", "nobody else answers tonight, again")
        cli(env, "access", "acknowledge", "bob@example.com")
        marked = json.loads(cli(env, "audit", "query", "--actor", "bob@example.com", "--event-type", "flags.set", "--output", "json").stdout)
        assert [r["fields"].get("break_glass") for r in marked] == ["true"] * 2, marked
        cli(env, "support-bundle", "generate", "--output", str(home / "bundle.tar.gz"), "--config-file", str(node.config))
        assert cli(bob, "login", node.url, "--pin", pin, check=False, stdin="aut_" + "0" * 64).returncode == 4
        assert "bob@example.com" in cli(bob, "whoami").stdout, "a login that failed has ended the earlier one"
        cli({"AUTONOMY_TOKEN": admin, **bob}, "logout")
        assert ask(node, issued)[0] == 401, "another token than the one that login has kept was revoked"
        secrets = [word.encode() for word in (issued, security.admin, json.loads((home / ".config/autonomy/credentials").read_text())["token"])]
        secrets.append((node.folder / "security/authority.key").read_bytes().split(b"\n")[1])
        written = [p for p in files_under(cluster.folder) if p.is_file() and p.name not in ("authority.key", "credentials", "node.key")]
        content = b"".join(gzip.decompress(bytes_of(p)) if p.suffix == ".gz" else bytes_of(p) for p in written)
        assert len(written) > 10 and b"SANDBOX_MODE" in content
        assert not [word for word in secrets if word in content], "a secret was written"


def test_a_stolen_token_breaks_no_glass():
    """Neither that of a web page, of an agent or of a host; and two people who act by it confirm nothing to each other."""
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)

        def act(who, method, path):
            body = {"reason": "nobody else answers tonight"} if path == "/v1/break-glass" else {}
            return node.ask(method, path, body, {"X-Autonomy-Operator": who})

        for who in ("page", "ci", "host:web-1", "bob", "carol"):
            cluster.security.issue(node, who)
        cli(env, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        for who, role in (("page", "client"), ("ci", "agent"), ("host:web-1", "agent"), ("carol", "approver"),
                          *((who, "responder") for who in ("page", "ci", "bob", "carol"))):
            cli(env, "access", "assign", who, "--role", role, "--reason", "r")
        for who in ("page", "ci", "host:web-1"):
            refused = act(who, "POST", "/v1/break-glass")
            assert refused.status == 403 and "break-glass is for people" in refused.json()["detail"], (who, refused)
        assert [act(who, "POST", "/v1/break-glass").status for who in ("bob", "carol")] == [201, 201]
        refused = act("carol", "POST", "/v1/kill-switches/DISABLE_NEW/approve-reset")
        assert refused.status == 403 and "approves nothing" in refused.json()["detail"] and refused.json()["operators_may"] is False, refused
        refused = act("carol", "DELETE", "/v1/break-glass/bob")
        assert refused.status == 403 and "has used break-glass, too" in refused.json()["detail"], refused
        cli(env, "access", "acknowledge", "carol")
        assert act("carol", "DELETE", "/v1/break-glass/bob").status == 200


def test_a_node_that_was_away_refuses_nobody_it_has_not_heard_of():
    """Clients take 401 and 403 as final, whichever node says it. Alone it can't tell, and says who gets in."""
    with Cluster() as cluster:
        away = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        away.kill()
        cluster.security.issue(cluster.wait_leader(), "ann")
        assert cluster.client().change("PUT", "/v1/roles/ann/admin", {"reason": "r"}).status == 200
        token = cluster.security.tokens["ann"]
        others = [n for n in cluster.nodes if n is not away]
        for node in others:
            node.kill()
        away.start()
        status, body = wait_for("an answer", lambda: answer_of(away, token))
        assert status == 503 and "admin-token" in body, (status, body)
        assert ask(away, cluster.security.admin)[0] == 200
        for node in others:
            node.start()
        seen = set()
        wait_for("it to know the token", lambda: seen.add((answer_of(away, token) or (0, ""))[0]) or 200 in seen)
        assert seen <= {0, 503, 200}, seen
        assert ask(away, "aut_0000")[0] == 401


def answer_of(node, token):
    try:
        return ask(node, token)
    except (OSError, http.client.HTTPException):
        return None


def company_certificate(folder, host):
    """An authority of the operator's own, and what it has signed for this host: both as files."""
    folder.mkdir(exist_ok=True)
    make = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    if not (folder / "ca.pem").exists():
        subprocess.run([*make, "-subj", "/CN=company", "-keyout", str(folder / "ca.key"), "-out", str(folder / "ca.pem"),
                        "-addext", "keyUsage=keyCertSign"], check=True, capture_output=True)
    subprocess.run([*make, "-subj", f"/CN={host}", "-addext", f"subjectAltName=IP:{host}", "-addext", "basicConstraints=critical,CA:FALSE",
                    "-CA", str(folder / "ca.pem"), "-CAkey", str(folder / "ca.key"), "-keyout", str(folder / "new.key"),
                    "-out", str(folder / "new.pem")],
                   check=True, capture_output=True)
    (folder / "new.key").rename(folder / "node.key")
    (folder / "new.pem").rename(folder / "node.pem")
    return folder / "ca.pem", folder / "node.pem"


def test_a_certificate_of_ones_own():
    """At a port of its own; people prove themselves as elsewhere, it is replaced without a restart, and nobody is a node there."""
    cluster = Cluster(1)
    node, company = cluster.nodes[0], cluster.folder / "company"
    authority, certificate = company_certificate(company, "127.0.0.1")
    port = free_port()
    own = f"tls:\n  listen: 127.0.0.1:{port}\n  certificate: {certificate}\n  key: {company / 'node.key'}\n"
    node.config.write_text(node.config.read_text().replace("tls:\n", own))
    with cluster:
        clock = cluster.folder / "clock"  # a node looks at the files every 30 s: the test skips that time
        node.stop()
        node.start(environment=clock_of(clock, wall_only=False))
        cluster.wait_ready()
        url, home = f"https://127.0.0.1:{port}", {"HOME": str(cluster.folder / "ann"), "XDG_CONFIG_HOME": ""}
        stranger = cli(home, "login", url, check=False, stdin=cluster.security.admin)
        assert stranger.returncode == 4 and "AUTONOMY_CA_FILE" in stranger.stderr, stranger
        cli({"AUTONOMY_CA_FILE": str(authority), **home}, "login", url, "--operator", "ann", stdin=cluster.security.admin)
        cli(home, "flags", "set", "SANDBOX_MODE=none", "--reason", "r")

        def shown():
            with socket.create_connection(("127.0.0.1", port), 10) as plain:
                with ssl.create_default_context(cafile=str(authority)).wrap_socket(plain, server_hostname="127.0.0.1") as secured:
                    return secured.getpeercert(binary_form=True)

        before = shown()
        (company / "node.pem").write_text("half a certif")
        set_clock(clock, "+30")
        wait_for("half a certificate seen", lambda: "the certificate from before is still shown" in node.log_path.read_text(), 90)
        assert shown() == before
        company_certificate(company, "127.0.0.1")
        set_clock(clock, "+60")
        wait_for("the new one", lambda: shown() != before, 90)
        cli(home, "flags", "set", "SANDBOX_MODE=all", "--reason", "r")
        assert (cluster.folder / "ann/.config/autonomy/authority.pem").read_bytes() == authority.read_bytes()


def test_a_stream_ends_with_its_token():
    """A reader's token is revoked: its stream ends at once, others go on. A ticket opens one without a header."""
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)
        token = cli(env, "access", "token", "issue", "eve@example.com", "--reason", "r").stdout.strip()
        ticket = json.loads(ask(node, token, "/v1/events/ticket", "POST")[1])["ticket"]
        streams = []
        for path, headers in (("/v1/events", {"Authorization": f"Bearer {token}"}), (f"/v1/events?ticket={ticket}", {})):
            connection = http.client.HTTPSConnection("127.0.0.1", node.port, timeout=30, context=cluster.security.context())
            connection.request("GET", path, headers=headers)
            streams.append(connection.getresponse())
        assert [stream.status for stream in streams] == [200, 200]
        cli(env, "access", "token", "revoke", "eve@example.com", "--reason", "r")
        for stream in streams:
            rest = stream.read().decode()
            assert "you may not read this any more" in rest and "auth.credential.revoked" not in rest, rest
        assert ask(node, None, f"/v1/events?ticket={ticket}")[0] == 403


ROLES = ("viewer", "operator", "approver", "auditor", "agent", "admin", "client", "alertmanager", "scraper", "backup", "blocked",
         "limited", None, "responder")
OPEN = {"join_host", "get_health", "get_health_alias", "get_live", "get_joined", "get_read_ready", "get_write_ready", "get_current",
        "get_login", "log_in", "start_login", "log_in_by_code", "get_console", "get_console_file", "find_console"}


def test_a_long_poll_ends_with_its_token():
    """And not with what came later."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        leaver = cluster.security.issue(node, "leaver@example.com")
        index = json.loads(ask(node, leaver)[1])["applied_index"]
        with contextlib.closing(node.connect(90)) as poll:
            poll.request("GET", f"/v1/flags/PROMPT_MODE?index={index + 100}&wait=60s", headers={"Authorization": f"Bearer {leaver}"})
            wait_gauge(node, "autonomy_readers_waiting", 1)
            cli(cli_env(cluster), "access", "token", "revoke", "leaver@example.com", "--reason", "they left")
            answer = poll.getresponse()
            assert answer.status == 401 and b"while this request waited" in answer.read(), answer.status


def test_an_agents_poll_ends_with_its_access():
    """The node would answer 401 at the end of the wait, too. So an older poll of the same length must still be open."""
    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        node, admin = cluster.nodes[0], cli_env(cluster)
        owners = {"stays": "host:stays", "revoked": "host:revoked", "unassigned": "host:unassigned", "shared": "agents"}
        tokens, polls = {host: cluster.security.issue(node, owner) for host, owner in owners.items()}, {}
        for owner in ("oncall@example.com", *owners.values()):
            cli(admin, "access", "assign", owner, "--role", "admin" if "@" in owner else "agent", "--reason", "r")
        for host, token in tokens.items():
            poll = polls[host] = stack.enter_context(contextlib.closing(node.connect(90)))
            headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
            poll.request("POST", f"/v1/hosts/{host}/sync", "{}", headers)
            answer = json.load(poll.getresponse())
            seen = {key: answer[key] for key in ("cluster_id", "generation", "index")}
            poll.request("POST", f"/v1/hosts/{host}/sync?wait=60s", json.dumps({"seen": seen, "labels": {"is": "polling"}}), headers)
            wait_for("its report", lambda: "polling" in ask(node, admin["AUTONOMY_TOKEN"], f"/v1/hosts/{host}")[1])
        for host, words in {"revoked": ("token", "revoke"), "unassigned": ("unassign", "--role=agent"), "shared": ("token", "revoke")}.items():
            cli(admin, "access", *words, owners[host], "--reason", "r")
            assert polls[host].getresponse().status == 401, host
        cli(admin, "access", "token", "revoke", "host:stays", "--reason", "r")
        assert polls["stays"].getresponse().status == 401


def test_each_role_may_do_what_its_permissions_say():
    """Every route with every role against a real node: refused exactly where the role lacks what the route asks for."""
    with Cluster(1) as cluster:
        node, security = cluster.nodes[0], cluster.security
        admin, token = cli_env(cluster, AUTONOMY_TIMEOUT="30s"), security.tokens["oncall@example.com"]
        assert "first role must be admin" in cli(admin, "access", "assign", "x", "--role", "viewer", "--reason", "r", check=False).stderr
        people = {role: security.issue(node, f"{role}@example.com") for role in ROLES}
        cli(admin, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        operations = [(method.upper(), path, operation) for path, methods in json.loads(ask(node, token, "/openapi.json")[1])["paths"].items()
                      for method, operation in methods.items() if "x-internal" not in operation]
        looked_at = refused = 0
        began = time.monotonic()
        for role, own in people.items():
            if role:
                given = ("operator", "--only", "rollout:a") if role == "limited" else (role,)
                cli(admin, "access", "assign", f"{role}@example.com", "--role", *given, "--reason", "r")
            may = json.loads(ask(node, own, "/v1/whoami")[1]).get("permissions", [])
            assert bool(may) == (role not in (None, "responder", "blocked")), (role, may)
            assert ("ha:write" in may) == (role in ("operator", "admin")), (role, may)
            connection = node.connect()  # a handshake costs more than a request
            for method, path, operation in operations:
                wanted, name = operation.get("x-permission"), operation["operationId"]
                status, body = ask_over(connection, own, re.sub(r"{\w+}", "x", path), method, {"Content-Type": "application/json"})
                forbidden = status == 403 and '"code":"forbidden"' in body
                no_responder = role not in ("responder", "admin") and name == "begin_break_glass"
                is_beyond = role == "limited" and status == 403 and "a only, and" in body
                barred = no_responder or (role == "blocked" and name not in OPEN) or is_beyond
                assert role != "limited" or status >= 400 or method == "GET" or wanted in ("flags:read", "audit:read"), (method, path, body)
                assert forbidden == (barred or (wanted is not None and wanted not in may)), (role, method, path, wanted, status, body)
                looked_at, refused = looked_at + 1, refused + forbidden
            connection.close()
        assert looked_at > 300 and refused > 100, (looked_at, refused)
        denied = json.loads(ask(node, token, "/v1/audit?event_type=auth.access.denied&limit=1000")[1])["items"]
        assert 0 < len(denied) <= 100 * (2 + (time.monotonic() - began) // 60), f"{len(denied)} records of {refused} refusals"


def test_repeated_refusals_are_merged():
    """A client that is refused fifty times hides no other refusal, and a node that stops records what it has counted."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        viewer, guest = (cluster.security.issue(node, f"{name}@example.com") for name in ("viewer", "guest"))
        cluster.make_people_admins()

        def read_records():
            return node.ask("GET", "/v1/audit?event_type=auth.access.denied&text=true").json()["items"]

        def count_refusals():
            counts = collections.Counter()
            for record in read_records():
                counts[record["actor"], record["action"]] += 1 + int(record.get("fields", {}).get("unrecorded", 0))
            return counts

        with contextlib.closing(node.connect()) as connection:
            for token, path in [(viewer, "/v1/flags")] * 50 + [(guest, "/v1/flags"), (viewer, "/v1/rollouts")]:
                assert ask_over(connection, token, path)[0] == 403
        wait_for("a record of each kind", lambda: len(count_refusals()) == 3)
        assert node.stop() == 0
        node.start()
        cluster.wait_ready()
        assert count_refusals() == {("viewer@example.com", "list_flags"): 50, ("guest@example.com", "list_flags"): 1,
                                    ("viewer@example.com", "list_rollouts"): 1}
        records = read_records()
        assert len(records) < 10 and any("earlier refusals left no record" in record["text"] for record in records), records


def test_last_node_logs_the_refusals_that_it_cannot_record():
    """It has two repeats to write, and no quorum. The first refusal counts too if its record was slow."""
    with Cluster(3) as cluster:
        node = cluster.wait_leader()
        viewer = cluster.security.issue(node, "viewer@example.com")
        cluster.make_people_admins()
        assert [ask(node, viewer, "/v1/flags")[0] for _ in range(3)] == [403] * 3
        wait_for("the first record", lambda: node.ask("GET", "/v1/audit?event_type=auth.access.denied").json().get("items"))
        assert [other.stop() for other in cluster.nodes if other is not node] == [0, 0]
        assert node.stop() == 0
        assert re.search("audit trail name=viewer@example.com action=list_flags permission=read count=[23]$", node.log(), re.M)


# All that a host's token is good for, beside the open routes: the operation, and the body that it takes.
FOR_HOSTS: dict[str, dict[str, object] | None] = {
    "await_stops": {},
    "sync_host": {}, "report_node": {"state": "activated", "version": "2"}, "report_sample": {"process": "p", "probe_ok": True},
    "get_host": None, "get_whoami": None, "list_rollouts": None, "list_stuck_rollouts": None, "get_rollout": None, "get_gates": None,
    "list_rollout_nodes": None, "get_rollout_node": None, "get_artifact_rollout": None, "evaluate_flag": {}, "evaluate_flags": {},
    "follow_flags": None, "renew_credential": {"digest": "ab" * 32}, "revoke_credential": {"reason": "r"}}


def request_naming(host: str, api: Json, path: str, operation: Json) -> tuple[str, dict[str, object] | None]:
    """A path and a body with the host's name in each parameter, query argument and field that can take one."""
    def resolve(item: Json) -> Json:
        return functools.reduce(dict.get, item["$ref"].split("/")[1:], api) if "$ref" in item else item

    def names_host(name: str) -> bool:
        return re.fullmatch(r"(.*_)?(host|node)(_id|_name)?", name) is not None

    values = {"plan_id": "pay", "artifact": "pay", "stage_id": "all", "key": "PROMPT_MODE", "credential": f"host:{host}",
              "sha256": "ab" * 32}
    values |= {"artifact": "never-offered"} if operation["operationId"] == "download_file" else {}
    path = re.sub(r"{(\w+)}", lambda found: values.get(found[1], host), path)
    query = [f"{one['name']}={host}" for one in map(resolve, operation["parameters"]) if one["in"] == "query" and names_host(one["name"])]
    schema = resolve(operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {}))
    body = {**(FOR_HOSTS.get(operation["operationId"]) or {}), **{name: host for name in schema.get("properties", {}) if names_host(name)}}
    return path + ("?" + "&".join(query) if query else ""), body if schema else None


def test_a_host_speaks_for_itself_and_reads_only_plans() -> None:
    """Every route of /openapi.json with a host's token and another host's name, before and after the first role is assigned."""
    with Cluster(1) as cluster:
        node, admin = cluster.nodes[0], cli_env(cluster)
        token, api = cluster.security.issue(node, "host:web-1"), node.ask("GET", "/openapi.json").json()
        for host in ("web-1", "web-2"):
            assert node.ask("POST", f"/v1/hosts/{host}/sync", {}).status == 200
        plan = {"plan_id": "pay", "artifact": {"name": "pay", "version": "2", "previous_version": "1"}, "publish": True,
                "stages": [{"stage_id": "all", "target": {"nodes": ["web-1", "web-2"]}, "gates": [{"kind": "manual"}]}]}
        assert node.ask("POST", "/v1/rollouts", plan).status == 201
        operations = {operation["operationId"]: (method.upper(), path, operation) for path, methods in api["paths"].items()
                      for method, operation in methods.items() if operation["operationId"] not in {*OPEN, "get_trust"}}
        assert len(operations) > 100

        def send(connection: http.client.HTTPConnection, name: str, host: str) -> tuple[bool, int, str]:
            method, path, operation = operations[name]
            path, body = request_naming(host, api, path, operation)
            return host in f"{path}{body}", *ask_over(connection, token, path, method, {"Content-Type": "application/json"}, body)

        def walk() -> None:
            with contextlib.closing(node.connect()) as connection:
                answers = {name: send(connection, name, "web-2") for name in operations}
            for name, (names_other, status, body) in answers.items():
                assert status in ((403,) if names_other or name not in FOR_HOSTS else (200, 201)), (name, body)
                assert status != 403 or ('"other_identity"' in body) == (name in FOR_HOSTS) and "oncall" not in body, (name, body)

        walk()
        cli(admin, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        cli(admin, "access", "assign", "host:web-1", "--role", "agent", "--reason", "r")
        walk()
        with contextlib.closing(node.connect()) as connection:
            for name in FOR_HOSTS:  # the last one revokes the token
                _, status, body = send(connection, name, "web-1")
                assert status in (200, 201), (name, body)


def test_limits_hold_also_where_no_log_judges() -> None:
    """A kill switch at one node, the flags that a client evaluates, and the leader's resignation as a rollback."""
    with Cluster(1) as cluster:
        node, admin, as_bob = cluster.nodes[0], cli_env(cluster), {"X-Autonomy-Operator": "bob"}

        def act(who: str, path: str, body: dict[str, object]) -> Answer:
            return node.ask("POST", path, body, {"X-Autonomy-Operator": who})

        for who in ("bob", "page"):
            cluster.security.issue(node, who)
        for team in ("checkout", "search"):
            cli(admin, "flags", "define", f"{team}-new", "--type", "bool", "--default", "true", "--safe", "false")
            cli(admin, "kill-switch", "define", team, "--prefix", f"{team}-", "--reason", "r")
        cli(admin, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        cli(admin, "access", "assign", "bob", "--role", "operator", "--only", "flag:checkout-*", "--only", "rollout:*", "--reason", "r")
        cli(admin, "access", "assign", "page", "--role", "client", "--only", "flag:checkout-*", "--reason", "r")
        assert "operator of flag:checkout-*, operator of rollout:*" in cli(admin, "access", "list").stdout
        assert [flag["key"] for flag in act("page", "/ofrep/v1/evaluate/flags", {}).json()["flags"]] == ["checkout-new"]
        assert [act(who, "/ofrep/v1/evaluate/flags/search-new", {}).status for who in ("page", "bob")] == [404, 200]
        refused = act("bob", "/v1/kill-switches/search/activate-here", {"reason": "r"})
        assert refused.status == 403 and refused.json()["detail"].endswith("only, and the kill switch search covers search-*"), refused
        assert act("bob", "/v1/kill-switches/checkout/activate-here", {"reason": "r"}).status == 200
        wait_for("the switch on record", lambda: node.ask("GET", "/v1/kill-switches/checkout", None, as_bob).json()["active"])
        assert act("bob", "/ofrep/v1/evaluate/flags/search-new", {}).json()["value"] is True
        assert act("bob", "/v1/rollback/execute", {"target": "ha_leader_resign", "reason": "r"}).status == 403


def test_dry_runs_and_monitors_keep_to_limits():
    with Cluster(1) as cluster:
        node, admin = cluster.nodes[0], cli_env(cluster)

        def as_bob(path, body):
            return node.ask("POST", path, body, {"X-Autonomy-Operator": "bob"})

        cluster.security.issue(node, "bob")
        cli(admin, "kill-switch", "define", "checkout", "--prefix", "checkout-", "--reason", "r")
        cli(admin, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        cli(admin, "access", "assign", "bob", "--role", "operator", "--only", "rollout:checkout@env=staging", "--reason", "r")
        cli(admin, "rollout", "plan", "create", "--plan-id", "s", "--artifact", "search", "--artifact-version", "2", "--publish")
        plan = {"plan_id": "p", "artifact": {"name": "checkout", "version": "2"}, "monitor": {}, "publish": True}
        assert as_bob("/v1/rollouts?dry_run=true", {**plan, "stages": [{}]}).status == 403
        assert as_bob("/v1/rollback/preview", {"target": "rollout_plan", "resource": "s"}).json()["code"] == "forbidden"
        plan["stages"] = [{"target": {"labels": {"env": "staging"}}}]
        assert "activates no kill switch" in as_bob("/v1/rollouts?dry_run=true", plan).json()["stages"][0]["waits_for"]
        assert as_bob("/v1/rollouts", plan).status == 201
        wait_for("its monitor", lambda: cli(admin, "rollout", "monitor", "describe", "p", check=False).returncode == 0)
        assert json.loads(cli(admin, "rollout", "monitor", "describe", "p", "--output", "json").stdout)["kill_switch"] is None


def test_two_people_end_a_kill_switch():
    """Whoever asks for a reset can't approve it. The switch holds until somebody else does; a repeat says what has become of it, and a new
    activation asks for both again."""
    with Cluster(3) as cluster:
        node, switch = cluster.nodes[1], "/v1/kill-switches/DISABLE_NEW"
        body, key = {"reason": "mended", "approver": "lead@example.com", "root_cause": "an index"}, {"Idempotency-Key": "reset-1"}
        assert node.ask("POST", f"{switch}/activate", {"reason": "errors"}).status == 200
        asked = node.ask("POST", f"{switch}/reset", body, key, approved=False)
        said = asked.json()
        assert (asked.status, said["code"], said["command"]) == (409, "approval_pending", "autonomy kill-switch approve DISABLE_NEW")
        shown = node.ask("GET", switch).json()
        assert shown["active"] and shown["reset_asked"]["by"] == "tester@example.com", shown
        own = node.ask("POST", f"{switch}/approve-reset", {})
        assert (own.status, own.json()["code"]) == (409, "approver_is_actor"), own
        assert node.ask("POST", f"{switch}/reset", body, key, approved=False).status == 409, "nobody has approved it yet"
        lead = {"X-Autonomy-Operator": "lead@example.com"}
        done = node.ask("POST", f"{switch}/approve-reset", {}, lead)
        assert done.status == 200 and not done.json()["active"], done
        assert (done.json()["last_reset"]["reset_by"], done.json()["last_reset"]["approver"]) == ("tester@example.com", "lead@example.com")
        assert node.ask("POST", f"{switch}/reset", body, key, approved=False).status == 200, "the repeat doesn't know of the approval"
        assert node.ask("POST", f"{switch}/activate", {"reason": "again"}).status == 200
        late = node.ask("POST", f"{switch}/approve-reset", {}, lead)
        assert (late.status, late.json()["code"]) == (409, "no_reset_asked"), late


def test_what_is_taken_back_stops_what_is_on_its_way():
    """A node that hasn't heard of it lets a change pass; the log doesn't: a role, then a token. A new node still joins."""
    with Cluster() as cluster:
        admin = cli_env(cluster)
        cli(admin, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "the first")
        cli(admin, "access", "assign", "tester@example.com", "--role", "operator", "--reason", "r")
        lagging = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        change = {"value": "none", "reason": "r"}

        def change_behind(key, *taken_back, method="PUT", path="/v1/flags/SANDBOX_MODE", body=change):
            cluster.wait_equal()
            lagging.kill(signal.SIGSTOP)
            cli(admin, "access", *taken_back, "--reason", "r")
            answers = []
            late = threading.Thread(
                target=lambda: answers.append(lagging.ask(method, path, body, {"Idempotency-Key": key})))
            late.start()
            lagging.kill(signal.SIGCONT)
            late.join()
            return answers[0]

        refused = change_behind("late", "unassign", "tester@example.com", "--role", "operator")
        assert refused.status == 403 and b"tester@example.com may not change flags" in refused.body, refused
        cli(admin, "access", "assign", "tester@example.com", "--role", "operator", "--reason", "again")
        cluster.wait_equal()
        assert lagging.ask("PUT", "/v1/flags/SANDBOX_MODE", change, {"Idempotency-Key": "late"}).status == 200, "the refusal was remembered"
        revoked = change_behind("later", "token", "revoke", "tester@example.com")
        assert revoked.status in (401, 403) and b"was revoked" in revoked.body, revoked
        cluster.security.tokens.pop("tester@example.com")
        cluster.security.issue(cluster.wait_leader(), "tester@example.com")
        revoked = change_behind("latest", "token", "revoke", "tester@example.com", method="POST", path="/v1/ha/failover", body={"reason": "r"})
        assert revoked.status in (401, 403) and b"was revoked" in revoked.body, revoked
        cluster.security.tokens.pop("tester@example.com")
        cluster.grow()
        cluster.wait_ready()
        assert ask(cluster.nodes[3], cluster.security.tokens["oncall@example.com"])[0] == 200


def test_a_dead_kept_connection_is_not_used():
    """One node has asked another, which is killed: then it is known that nothing happened, and a restarted one is reached at once."""
    with Cluster(3) as cluster:
        backup = cluster.nodes[0].ask("POST", "/v1/ha/backups", {"reason": "r"}).json()
        maker = next(n for n in cluster.nodes if n.name == backup["node"])
        other = next(n for n in cluster.nodes if n is not maker)

        def verify(timeout="15s"):
            return other.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/verify?timeout={timeout}", {})

        assert verify().status == 200
        maker.kill()
        cluster.wait_leader(other_than=maker)
        dead = verify("3s")  # it is answered at the deadline
        assert dead.status == 409 and dead.json()["code"] == "node_silent", dead
        maker.start()
        cluster.wait_ready()
        assert verify().status == 200
        maker.kill()
        maker.start()
        cluster.wait_ready()
        again = verify()
        assert again.status == 200, again


def test_half_a_handshake_holds_nobody_up():
    """100 clients that stop in the middle of their hello: others are served meanwhile, and the threads don't spin."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        halves = [socket.create_connection(("127.0.0.1", node.port)) for _ in range(100)]
        for half in halves:
            half.sendall(b"\x16\x03\x01\x02\x00\x01")

        def busy_ticks():
            fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
            return int(fields[11]) + int(fields[12])

        before = busy_ticks()
        assert all(ask(node, cluster.security.admin)[0] == 200 for _ in range(5))
        threading.Event().wait(3)
        assert busy_ticks() - before < 0.5 * 3 * os.sysconf("SC_CLK_TCK"), "a thread turns while handshakes wait"
        for half in halves:
            half.close()


def test_a_node_joins_by_its_invitation_only():
    """A wrong code and a wrong pin get nothing; the right ones make a member; nothing that is there is overwritten."""
    with Cluster(1) as cluster:
        folder = cluster.folder / "n9"
        (cluster.security.folder / "autonomyd.yaml").write_text(cluster.nodes[0].config.read_text())
        words = autonomyd("invite", "--dir", str(cluster.security.folder)).stdout.replace("\\", " ").split()
        code, pin, url = (words[words.index("--invitation") + 1], words[words.index("--pin") + 1], words[-1])
        base = free_base_port()

        def join(code, pin):
            return autonomyd("join", "--dir", str(folder), "--data-dir", str(folder / "data"), "--name", "n9", "--host", "127.0.0.1",
                             "--api-port", str(base + 1), "--wire-port", str(base + 101), "--invitation", code, "--pin", pin, url)

        wrong_code, wrong_pin = join(code[:-1] + ("0" if code[-1] != "0" else "1"), pin), join(code, "sha256:" + "0" * 64)
        assert wrong_code.returncode == 1 and "isn't one of this cluster" in wrong_code.stderr, wrong_code
        assert wrong_pin.returncode == 1 and "another cluster, or somebody in between" in wrong_pin.stderr, wrong_pin
        assert not (folder / "data").exists()
        mistaken = autonomyd("init", "--dir", str(folder), "--data-dir", str(folder / "data"), "--name", "n9", "--host", "127.0.0.1")
        assert mistaken.returncode == 0 and (folder / "data/found").exists(), mistaken
        (folder / "data/security/authority.key").unlink()
        joined = join(code, pin)
        assert not (folder / "data/found").exists(), "with the first node away, it would make a cluster of its own"
        assert joined.returncode == 0, joined
        assert (folder / "data/security/authority.key").stat().st_mode & 0o777 == 0o600
        again = join(code, pin)
        assert again.returncode == 1 and "nothing was changed" in again.stderr, again
        with open(folder / "log", "wb") as log, subprocess.Popen([str(BIN / "autonomyd"), "--config", str(folder / "autonomyd.yaml")],
                                                                 stdout=log, stderr=log) as process:
            try:
                wait_for("n9 to be a voter", lambda: ("n9", "voter") in {(m["name"], m["role"]) for m in cluster.nodes[0].status()["members"]})
            finally:
                process.terminate()
                assert process.wait(60) == 0, (folder / "log").read_text()


def test_tools_up_secure():
    """The local cluster with security on, and its own words for what to do next."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-secure-"))
    up = [str(ROOT / "tools/up"), UP_BUILD, "--secure", "--nodes", "2", "--dir", str(folder), "--base-port", str(free_base_port())]
    try:
        subprocess.run(up, check=True, capture_output=True, timeout=600)
        shell = (f". {folder}/env; export AUTONOMY_TIMEOUT=30s; "
                 "autonomy ha failover trigger --reason 'it works' && autonomy audit query --event-type ha.failover.triggered")
        run = subprocess.run(["bash", "-c", shell], check=True, capture_output=True, text=True, timeout=60)
        assert "@localhost" in run.stdout, run.stdout
    finally:
        subprocess.run([str(ROOT / "tools/down"), "--dir", str(folder)], check=False, capture_output=True, timeout=120)
        shutil.rmtree(folder, ignore_errors=True)


def test_a_cluster_is_turned_over_with_its_data():
    """Stopped without encryption, started with it: members, state and trail go on."""
    with Cluster(secure=False) as cluster:
        assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "before"}).status == 200
        before = cluster.nodes[0].status()["cluster_id"]
        for node in cluster.nodes:
            node.stop()
        cluster.secure()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        assert cluster.nodes[0].status()["cluster_id"] == before
        wait_for("the members' new URLs", lambda: all(m["url"].startswith("https://") for m in cluster.nodes[2].status()["members"]))
        assert ask(cluster.nodes[1], cluster.security.admin, "/v1/flags/SANDBOX_MODE")[1].count('"value":"none"') == 1


class Writer(threading.Thread):
    """Changes one flag after the other, each until it is acknowledged."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.done, self.lost, self.ended = cluster, [], [], threading.Event()

    def run(self):
        while not self.ended.wait(0.02):
            key = f"W{len(self.done)}"
            body = {"type": "string", "default": key, "safe": "-", "reason": "r"}
            answer = self.cluster.client().change("PUT", f"/v1/flags/{key}/definition", body, key=key)
            if answer.status not in (200, 201):
                self.lost.append(answer)
                return
            self.done.append(key)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.join()


def keys(cluster):
    """The authority's keys that the nodes keep."""
    return {(n.folder / "security/authority.key").read_text().split("-----END")[0] for n in cluster.nodes}


def pin(certificate: pathlib.Path) -> str:
    key = subprocess.run(["openssl", "x509", "-in", str(certificate), "-noout", "-pubkey"], check=True, capture_output=True).stdout
    der = subprocess.run(["openssl", "pkey", "-pubin", "-outform", "der"], input=key, check=True, capture_output=True).stdout
    return f"sha256:{hashlib.sha256(der).hexdigest()}"


def believe(cluster: Cluster, told: str) -> None:
    """Waits until all nodes have the authority that `told` names, and believes it: a client can follow one renewal, not two."""
    shown = [n.folder / "security/authority.pem" for n in cluster.nodes]
    wait_for("all to show the new authority", lambda: all(pin(certificate) in told for certificate in shown))
    shutil.copy(shown[0], cluster.security.authority)


def plainly(connection, path):
    connection.request("GET", path)
    answer = connection.getresponse()
    return answer.status, answer.read()


def wait_without_sending(node):
    """A host without TLS shuts down its side while its request waits. The node must survive that end on a socket that it has moved."""
    with socket.create_connection(("127.0.0.1", node.port), timeout=30) as plain:
        plain.sendall(b"GET /v1/flags?index=999999&wait=1s HTTP/1.1\r\nHost: localhost\r\n\r\n")
        plain.shutdown(socket.SHUT_WR)
        assert plain.makefile("rb").read(12) == b"HTTP/1.1 200"


def test_a_cluster_is_turned_over_while_it_serves():
    """One node after the other gets encryption; writes go on, a repeated request is known, and at the end nobody comes without."""
    with Cluster(secure=False) as cluster:
        change = {"value": "none", "reason": "r"}
        assert cluster.nodes[0].ask("PUT", "/v1/flags/SANDBOX_MODE", change, {"Idempotency-Key": "once"}).status == 200
        security = Security(cluster.folder)
        with Writer(cluster) as writer:
            for i, node in enumerate(cluster.nodes[:3]):
                node.stop()
                node.security = security
                node.configure()
                node.start()
                cluster.wait_ready()
                for who in PEOPLE:
                    security.issue(node, who)
                before = len(writer.done)
                wait_for("writes to go on", lambda: len(writer.done) > before + 3 or writer.lost)  # pylint: disable=cell-var-from-loop
                for each in cluster.nodes:  # whichever of them speak TLS, and whoever leads
                    again = each.ask("PUT", "/v1/flags/SANDBOX_MODE", change, {"Idempotency-Key": "once"})
                    assert again.status == 200 and again.headers.get("X-Autonomy-Repeated") == "true", (i, each.name, again)
                    assert each.ask("GET", "/v1/flags/SANDBOX_MODE").status == 200
                if i == 0:
                    wait_without_sending(node)
                    kept = http.client.HTTPConnection("127.0.0.1", node.port, timeout=10)
                    assert plainly(kept, "/v1/flags/SANDBOX_MODE")[0] == 200
                    assert plainly(kept, "/v1/internal/authority")[0] == 400, "the authority's key went over the wire in clear"
                    cluster.wait_leader().ask("POST", "/v1/ha/failover", {"reason": "so that a node without TLS leads", "target_node": "n3"})
                    late = Node(cluster, 4)
                    late.security = security
                    late.configure()
                    late.start()
                    cluster.nodes.append(late)  # it may come to lead
                    wait_for("a new node to join meanwhile", lambda: any(
                        m["name"] == "n4" and m["role"] == "voter" for m in cluster.nodes[1].status()["members"]))
        assert not writer.lost and len(writer.done) > 10, writer.lost
        cluster.security = security
        assert set(writer.done) <= {flag["key"] for flag in pages(cluster.nodes[2], "/v1/flags")}
        for port in [node.port for node in cluster.nodes]:
            wait_for("nobody to be served without encryption",
                     lambda at=port: plainly(http.client.HTTPConnection("127.0.0.1", at, timeout=10), "/v1/health")[0] == 400)
        assert plainly(kept, "/v1/flags/SANDBOX_MODE")[0] == 400, "who came before the end goes on without a proof"


def test_a_new_authority_while_it_serves():
    """Renewed under writes with one node away, which gets it later; who believed the old one goes on; old invitations end."""
    with Cluster() as cluster:
        env, away = cli_env(cluster), next(n for n in cluster.nodes if n is not cluster.wait_leader())
        first, old = keys(cluster), cluster.security.admin
        assert len(first) == 1
        away.kill()
        with Writer(cluster) as writer:
            told = cli(env, "access", "renew-authority", "--reason", "the disk of n3 was stolen", "--request-id", "renew-1").stdout
            assert away.name in told, told
            again = cli(env, "access", "renew-authority", "--reason", "the disk of n3 was stolen", "--request-id", "renew-1").stdout
            assert again.splitlines()[0] == told.splitlines()[0], (told, again)
            wait_for("both to take it", lambda: len(keys(cluster) - first) == 1 and len(keys(cluster)) == 2)
            away.start()
            wait_for("the third to take it", lambda: len(keys(cluster)) == 1)
            cluster.wait_ready()
            wait_for("writes to go on", lambda: len(writer.done) > 10 or writer.lost)
        assert not writer.lost and len(writer.done) > 10, writer.lost
        assert keys(cluster) != first
        wait_for("old invitations to end", lambda: all(ask(n, old)[0] == 401 for n in cluster.nodes))
        believe(cluster, told)

        # a leader that dies in the middle: the old one or the new one holds, the same for all, and it can be repeated
        for i in range(3):
            leader = cluster.wait_leader()
            renewal = threading.Thread(
                target=lambda i=i: cli(env, "access", "renew-authority", "--reason", "r", "--request-id", f"half-{i}", check=False))
            renewal.start()
            threading.Event().wait(0.02 + 0.05 * i)
            leader.kill()
            renewal.join()
            leader.start()
            cluster.wait_ready()
            believe(cluster, cli(env, "access", "renew-authority", "--reason", "r", "--request-id", f"half-{i}").stdout)
            assert len(keys(cluster)) == 1
        node, before = cluster.nodes[0], keys(cluster)
        in_the_way = node.folder / "security/authority.key.fresh"
        in_the_way.mkdir()
        cli(env, "access", "renew-authority", "--reason", "the last one")
        wait_for("one to say that it can't write it", lambda: "the new authority can't be written; this is tried again" in node.log())
        in_the_way.rmdir()
        wait_for("all to have it", lambda: len(keys(cluster)) == 1 and keys(cluster) != before)
        cli(env, "flags", "set", "SANDBOX_MODE=none", "--reason", "r", "--request-id", "used")
        used = cli(env, "access", "renew-authority", "--reason", "r", "--request-id", "used", "--timeout", "30s", check=False)
        assert used.returncode == 1 and "another request" in used.stderr, used

        # root's way in believes the pin, however many there were; so does whoever logs in
        (cluster.security.folder / "autonomyd.yaml").write_text(cluster.nodes[0].config.read_text())
        admin = autonomyd("admin-token", "--dir", str(cluster.security.folder)).stdout
        home = {"HOME": str(cluster.folder / "ann"), "XDG_CONFIG_HOME": ""}
        cli(home, "login", "--operator", "ann@example.com", stdin=admin)
        kept = cluster.folder / "ann/.config/autonomy/authority.pem"
        assert kept.read_bytes() == cluster.nodes[0].folder.joinpath("security/authority.pem").read_bytes()
        assert kept.read_text().count("BEGIN CERTIFICATE") == 1, "a replaced authority would still be believed"
        ssl.create_default_context(cafile=str(kept)).wrap_socket(
            socket.create_connection(("127.0.0.1", cluster.nodes[0].port), 10), server_hostname="127.0.0.1").close()


def test_a_deposed_leader_leaves_the_renewal_to_its_successor():
    """The leader freezes after its offer, and wakes when the next one has offered another under the same request id."""
    def offered(node):
        return bytes_of(node.folder / "security/offered/authority.key").split(b"-----END")[0]

    with Cluster(5) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        old = cluster.wait_leader()
        silent, *others = (node for node in cluster.nodes if node is not old)
        silent.kill(signal.SIGSTOP)  # each leader waits for its answer before it commits
        asked = pool.submit(cluster.client().change, "POST", "/v1/authority", {"reason": "r"}, start=others[0].number - 1)
        wait_for("the first offer", lambda: asked.done() or all(map(offered, others)))
        old.status()  # by now it has read their answers
        old.kill(signal.SIGSTOP)
        first = offered(old)
        wait_for("the second offer", lambda: asked.done() or all(offered(node) not in (b"", first) for node in others))
        old.kill(signal.SIGCONT)
        assert asked.result().status == 200, asked.result()
        silent.kill(signal.SIGCONT)
        believe(cluster, asked.result().json()["pin"])


def test_a_new_authority_outlives_a_crash_of_all():
    """The only node is killed as soon as it has answered, before it could take the new one."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        answer = node.ask("POST", "/v1/authority", {"reason": "the key was stolen"})
        node.kill()
        assert answer.status == 200, answer
        node.start()
        (cluster.security.folder / "autonomyd.yaml").write_text(node.config.read_text())
        wait_for("the node to have what it said",
                 lambda: answer.json()["pin"] in autonomyd("invite", "--dir", str(cluster.security.folder)).stdout)


def test_lost_key_files():
    """A node without its own key makes another one and stays a member; one without the authority's says what to do."""
    with Cluster() as cluster:
        node = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        key, authority = node.data / "node.key", node.folder / "security/authority.key"
        before = key.read_bytes()
        node.stop()
        key.unlink()
        node.start()
        cluster.wait_ready()
        assert key.read_bytes() != before
        node.stop()
        authority.rename(authority.with_suffix(".away"))
        node.start()
        assert node.process.wait(60) == 1
        assert node.wait_logged("authority.key") and node.wait_logged("autonomyd join")
        authority.with_suffix(".away").rename(authority)
        key.write_text("half a ke")
        node.start()
        assert node.process.wait(60) == 1 and f"{key} is damaged: remove it" in node.log(), node.log()[-600:]
        key.unlink()
        node.start()
        cluster.wait_ready()


def test_everything_is_lost():
    """But for a backup and the copy of authority.key: whoever used the cluster goes on with his token, and believes the new node."""
    with Cluster(1) as cluster:
        node, security, safe, new = cluster.nodes[0], cluster.security, cluster.folder / "safe", cluster.folder / "new"
        security.issue(node, "ann")
        who = {"X-Autonomy-Operator": "ann"}
        assert node.ask("PUT", "/v1/roles/ann/admin", {"reason": "r"}).status == 200
        assert node.ask("PUT", "/v1/flags/PROMPT_MODE", {"value": "kept"}, who).status == 200
        made = node.ask("POST", "/v1/ha/backups", {"reason": "r"}, who).json()
        shutil.copytree(made["path"], safe / made["backup_id"])
        shutil.copy(node.folder / "security/authority.key", safe)
        node.kill()
        shutil.rmtree(node.folder)
        node.folder.mkdir()
        damaged = autonomyd("init", "--name", "n1", "--host", "127.0.0.1", "--dir", new, "--data-dir", new / "data", "--authority", os.devnull)
        assert damaged.returncode == 1 and not (new / "data/security").exists(), damaged
        begun = autonomyd("init", "--name", "n1", "--host", "127.0.0.1", "--dir", new, "--data-dir", new / "data",
                          "--api-port", str(node.port), "--wire-port", str(node.wire_port), "--authority", safe / "authority.key")
        assert begun.returncode == 0 and f"admin-token --dir {new} |" in begun.stdout, begun
        node.config = new / "autonomyd.yaml"
        restored = autonomyd("backup", "restore", safe / made["backup_id"], "--config", node.config, "--confirm", "--reason", "a fire")
        assert restored.returncode == 0, restored
        node.start()
        wait_for("it to serve", lambda: "ready=yes" in node.log())
        assert node.ask("GET", "/v1/whoami", None, who).status == 401
        cluster.log_in_again()
        assert node.ask("GET", "/v1/flags/PROMPT_MODE", None, who).json()["value"] == "kept"
        assert node.ask("GET", "/v1/whoami", None, who).json()["roles"] == ["admin"]


def test_a_restore_brings_no_revoked_token_back():
    """Tokens and roles stay as they are: while the cluster runs, after a kill -9, from the log alone. Otherwise they are revoked."""
    with Cluster(1) as cluster:
        node, env, security = cluster.nodes[0], cli_env(cluster), cluster.security
        admin = security.issue(node, "ann")
        thief = security.issue(node, "bob")
        cli(env, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "r")
        cli(env, "access", "assign", "ann", "--role", "admin", "--reason", "r")
        made = json.loads(cli(env, "ha", "backup", "create", "--output", "json").stdout)
        cli(env, "access", "token", "revoke", "bob", "--reason", "stolen")
        cli(env, "access", "unassign", "ann", "--role", "admin", "--reason", "she moved")
        cli(env, "access", "assign", "ann", "--role", "viewer", "--reason", "she moved")

        def look(**roles):
            wait_for("a new cluster", lambda: '"write_ready": true' in cli(env, "ha", "status", "--output", "json", check=False).stdout)
            assert ask(node, thief)[0] == 401
            for token, expected in ((admin, roles["ann"]), (security.tokens["oncall@example.com"], ["admin"])):
                assert json.loads(ask(node, token, "/v1/whoami")[1])["roles"] == expected

        cli(env, "ha", "backup", "restore", made["backup_id"], "--confirm")
        look(ann=["viewer"])
        cli(env, "access", "unassign", "ann", "--role", "viewer", "--reason", "she left")
        node.kill()
        restored = autonomyd("backup", "restore", made["path"], "--config", node.config, "--confirm")
        assert restored.returncode == 0 and "Mind" not in restored.stdout, restored
        node.start()
        look(ann=[])
        beside = autonomyd("backup", "restore", made["path"], "--new-cluster", cluster.folder / "beside")
        assert beside.returncode == 0 and "the tokens of people and jobs are revoked" in beside.stdout, beside
        host = cli(env, "access", "token", "issue", "host:web-1", "--reason", "r").stdout.strip()
        until = ("--issued-before", "2100-01-01T00:00:00Z", "--reason", "r")
        older = cli(env, "access", "token", "list", "--output", "json").stdout
        revoked = json.loads(cli(env, "access", "token", "revoke", *until, "--output", "json").stdout)
        assert revoked == {"revoked": len(json.loads(older)) - 2, "kept_of_hosts": 1}, (revoked, older)
        assert (ask(node, admin)[0], ask(node, host, "/v1/whoami")[0]) == (401, 200), "whoever revokes keeps his own, and hosts do"


def test_a_removed_node_stays_out():
    """It has the authority's key, its own key, and all addresses; nobody listens."""
    with Cluster() as cluster:
        gone = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        cluster.wait_equal()
        gone.kill()
        cli(cli_env(cluster), "cluster", "members", "remove", gone.name, "--reason", "stolen", "--yes")
        cluster.nodes.remove(gone)
        cluster.wait_ready()
        gone.start()
        try:
            wait_for("it to be refused", lambda: f"{gone.name} was removed from the cluster" in "".join(n.log() for n in cluster.nodes))
            assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}).status == 200
        finally:
            gone.kill()


if __name__ == "__main__":
    main(globals())
