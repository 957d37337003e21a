"""Flags as programs live by them: defined in a file, asked for by OpenFeature's own clients, told of a change, with and without a quorum."""
import contextlib
import email.utils
import functools
import json
import os
import pathlib
import re
import resource
import selectors
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from external import npm
from support.harness import PATIENCE_S, Cluster, Node, cli, cli_env, main, wait_for

FILE: dict[str, Any] = {
    "$schema": "https://flagd.dev/schema/v0/flags.json",
    "flags": {
        "new-checkout": {
            "state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off",
            "targeting": {"if": [{"$ref": "staff"}, "on", {"fractional": [["on", 10], ["off", 90]]}]}},
        "greeting": {"state": "ENABLED", "variants": {"short": "hi", "long": "good morning"}, "defaultVariant": "short",
                     "metadata": {"team": "web"}},
        "limits": {"state": "ENABLED", "variants": {"low": {"rate": 0.5}, "high": {"rate": 10}}, "defaultVariant": "low"},
        "ratio": {"state": "ENABLED", "variants": {"half": 0.5, "all": 1}, "defaultVariant": "half"},
        "later": {"state": "DISABLED", "variants": {"on": True, "off": False}, "defaultVariant": "on"},
    },
    "$evaluators": {"staff": {"ends_with": [{"var": "email"}, "@example.com"]}},
}


def evaluate(node: Node, key: str, context: dict[str, Any] | None = None) -> Any:
    """A node that has just started refuses until its leader has confirmed that it has everything."""
    def ask() -> Any:
        answer = node.ask("POST", f"/ofrep/v1/evaluate/flags/{key}", {"context": context or {}})
        return None if b"still catching up" in answer.body else answer

    answer = wait_for("the node to catch up", ask)
    assert answer.status == 200, answer
    assert answer.json()["reason"] in ("STATIC", "TARGETING_MATCH", "SPLIT", "DISABLED", "UNKNOWN"), "OFREP allows no other reason"
    return answer.json()


def define(cluster: Cluster, file: dict[str, Any]) -> Any:
    answer = cluster.client().change("POST", "/v1/flag-definitions", {**file, "reason": "test"})
    assert answer.status in (200, 201), answer
    for node in cluster.nodes:
        ask = functools.partial(node.ask, "POST", "/ofrep/v1/evaluate/flags", {})
        wait_for("the node to answer programs", lambda a=ask: a().status == 200)
    return answer.json()


def set_flag(cluster: Cluster, key: str, value: Any) -> int:
    """@return the number of its record, which is the id of the event about it"""
    answer = cluster.client().change("PUT", f"/v1/flags/{key}", {"value": value, "reason": "test"})
    assert answer.status == 200, answer
    return int(answer.json()["audit_seq"])


class Programs:
    """A process with OpenFeature's own clients."""

    def __init__(self, cluster: Cluster, authorities: pathlib.Path | None = None) -> None:
        script = npm.script(pathlib.Path(__file__).with_name("ofrep.mjs"))
        self.cluster = cluster
        env = {**os.environ, **({"NODE_EXTRA_CA_CERTS": str(authorities or cluster.security.authority)} if cluster.security else {})}
        self.process = subprocess.Popen(["node", script], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def do(self, *command: Any) -> Any:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(json.dumps(command) + "\n")
        self.process.stdin.flush()
        answer = json.loads(self.process.stdout.readline() or '{"error": "the process has ended"}')
        assert "error" not in answer, (command, answer)
        return answer["ok"]

    def connect(self, kind: str, node: Node, context: dict[str, Any] | None = None) -> None:
        token = node.headers().get("Authorization", "").removeprefix("Bearer ")
        self.do(kind, node.url, token, context or {})

    def __enter__(self) -> "Programs":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def news(node: Node, last: str = "") -> Iterator[list[dict[str, str]]]:
    """The events of a stream as they come."""
    events: list[dict[str, str]] = []
    streams = wait_for("the node to answer programs", lambda: node.ask("POST", "/ofrep/v1/evaluate/flags", {}).json().get("eventStreams"))
    connection = node.connect(timeout_s=60)
    headers = {"Last-Event-ID": last} if last else {}
    connection.request("GET", streams[0]["endpoint"]["requestUri"], headers=headers)
    response = connection.getresponse()
    assert response.status == 200, response.read()

    def read() -> None:
        event: dict[str, str] = {}
        with contextlib.suppress(OSError, ValueError, AttributeError):
            while line := response.readline().decode():
                name, _, value = line.rstrip("\n").partition(": ")
                if name:
                    event[name] = value
                    continue
                if "data" in event:
                    events.append(event)
                event = {}
    thread = threading.Thread(target=read, daemon=True)
    thread.start()
    try:
        yield events
    finally:
        if connection.sock:
            connection.sock.close()
        connection.close()


def test_no_match_has_a_reason_that_ofrep_allows() -> None:
    with Cluster(1) as cluster:
        define(cluster, {"flags": {"beta": {"variants": {"on": True, "off": False}, "defaultVariant": "off",
                                            "targeting": {"if": [{"var": "beta"}, "on", None]}}}})
        assert evaluate(cluster.nodes[0], "beta")["reason"] == "UNKNOWN"
        assert json.loads(cli(cli_env(cluster), "flags", "evaluate", "beta", "--output", "json").stdout)["reason"] == "DEFAULT"


def test_official_clients_evaluate_and_hear_of_changes() -> None:
    """The server's client gets each type, and the default in its code where the flag has none; the web client gets a change by itself."""
    with Cluster(3) as cluster, Programs(cluster) as programs:
        define(cluster, FILE)
        follower = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        wait_for("the flags on the follower", lambda: follower.ask("GET", "/v1/flags/later?consistency=stale").status == 200)
        programs.connect("server", follower)
        staff = {"targetingKey": "u1", "email": "ann@example.com"}
        for kind, key, fallback, context, value, reason in (
                ("boolean", "new-checkout", False, staff, True, "TARGETING_MATCH"),
                ("string", "greeting", "?", {}, "hi", "STATIC"),
                ("object", "limits", {}, {}, {"rate": 0.5}, "STATIC"),
                ("number", "ratio", 0, {}, 0.5, "STATIC")):
            details = programs.do("get", "server", kind, key, fallback, context)
            assert (details["value"], details["reason"]) == (value, reason), details
        assert programs.do("get", "server", "boolean", "later", False, {})["value"] is False
        assert programs.do("get", "server", "boolean", "missing", True, {})["errorCode"] == "FLAG_NOT_FOUND"

        programs.connect("web", follower, {"targetingKey": "u2"})
        before = programs.do("get", "web", "boolean", "new-checkout", False, None)
        set_flag(cluster, "new-checkout", not before["value"])
        programs.do("wait", "new-checkout", not before["value"])


def test_every_node_tells_of_every_change() -> None:
    """A stream on each node gets an event for each change, and one at once when it comes back, with whatever id."""
    with Cluster(3) as cluster, contextlib.ExitStack() as stack:
        streams = [stack.enter_context(news(node)) for node in cluster.nodes]
        for stream in streams:
            wait_for("the event that every stream begins with", lambda s=stream: len(s) >= 1)
        define(cluster, FILE)
        for round_number in range(3):
            seq = set_flag(cluster, "greeting", f"hello {round_number}")
            for node, stream in zip(cluster.nodes, streams):
                wait_for("news of the change", lambda s=stream, n=seq: int(s[-1]["id"]) >= n)
                assert evaluate(node, "greeting")["value"] == f"hello {round_number}", "an event came before the node had the change"
        last = streams[0][-1]["id"]
        with news(cluster.nodes[0], last) as again, news(cluster.nodes[0], "1") as old:
            wait_for("an event for each", lambda: old and again)
            seq = set_flag(cluster, "greeting", "bye")
            wait_for("the next change", lambda: all(s and int(s[-1]["id"]) >= seq for s in (old, again)))


class Streams:
    """Many idle streams in one thread: when each event came."""

    def __init__(self, node: Node, count: int) -> None:
        self.selector, self.sockets, self.heard = selectors.DefaultSelector(), [], [0] * count
        uri = node.ask("POST", "/ofrep/v1/evaluate/flags", {}).json()["eventStreams"][0]["endpoint"]["requestUri"]
        context = node.security.context() if node.security else None
        for i in range(count):  # one address may open only so many connections
            s: socket.socket = socket.create_connection(("127.0.0.1", node.port), timeout=60, source_address=(f"127.0.0.{2 + i // 1000}", 0))
            s = context.wrap_socket(s, server_hostname="127.0.0.1") if context else s
            s.sendall(f"GET {uri} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            self.sockets.append(s)
            self.selector.register(s, selectors.EVENT_READ, i)
        self.wait(0)

    def wait(self, seq: int) -> float:
        """@return when the last one had heard of that record"""
        missing = sum(1 for heard in self.heard if heard < max(seq, 1))
        end = time.monotonic() + PATIENCE_S
        while missing:
            assert time.monotonic() < end, f"{missing} of {len(self.heard)} streams have not heard of record {seq}"
            for key, _ in self.selector.select(1):
                assert isinstance(key.fileobj, socket.socket)
                ids = re.findall(rb"id: (\d+)\nevent: message", key.fileobj.recv(65536))
                before = self.heard[key.data]
                self.heard[key.data] = max([before, *map(int, ids)])
                missing -= before < max(seq, 1) <= self.heard[key.data]
        return time.monotonic()

    def close(self) -> None:
        for s in self.sockets:
            s.close()
        self.selector.close()


def test_changes_reach_all_clients_of_a_node() -> None:
    """Idle clients of a follower, a steady pace of changes at the leader: each client hears of each. Prints how late, and the node's memory.
    FLAG_STREAMS=10000 FLAG_CHANGES=1000 for the figures of docs/benchmarks.md."""
    streams, changes = int(os.environ.get("FLAG_STREAMS", "100")), int(os.environ.get("FLAG_CHANGES", "20"))
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text().replace("api:\n", f"api:\n  connections: {2 * streams + 1000}\n"))
    with cluster:
        define(cluster, FILE)
        leader = cluster.wait_leader()
        follower = next(n for n in cluster.nodes if n is not leader)
        wait_for("the flags on the follower", lambda: follower.ask("GET", "/v1/flags/later?consistency=stale").status == 200)
        clients, late = Streams(follower, streams), []
        try:
            for i in range(changes):
                began = time.monotonic()
                answer = cluster.client().change("PUT", "/v1/flags/greeting", {"value": f"hello {i}", "reason": "test"}, start=leader.number - 1)
                committed = time.monotonic()
                late.append(clients.wait(answer.json()["audit_seq"]) - committed)
                time.sleep(max(0, 0.06 - (time.monotonic() - began)))  # a thousand a minute
            kib = int(re.findall(r"VmRSS:\s+(\d+)", pathlib.Path(f"/proc/{follower.process.pid}/status").read_text())[0])
        finally:
            clients.close()
        late.sort()
        print(f"flags: {streams} streams, {changes} changes: the last client heard {late[len(late) // 2] * 1000:.1f} ms (median) and "
              f"{late[int(len(late) * 0.99)] * 1000:.1f} ms (p99) after the leader's answer; the node has {kib // 1024} MiB")


def test_evaluation_goes_on_without_a_quorum() -> None:
    """Two of three nodes are dead: the third one answers as before, and says how old that may be."""
    with Cluster(3) as cluster:
        define(cluster, FILE)
        cluster.wait_equal()
        node = cluster.nodes[2]
        fresh = evaluate(node, "greeting")
        for other in cluster.nodes[:2]:
            other.kill()
        wait_for("the loss to be noticed", lambda: node.ask("GET", "/v1/flags/greeting").status == 503)
        answer = evaluate(node, "greeting")
        assert answer["value"] == fresh["value"] == "hi"
        assert answer["metadata"]["team"] == "web" and "age_ms" in answer["metadata"], answer
        # After a stall the first answer was old already.
        wait_for("a greater age", lambda: evaluate(node, "greeting")["metadata"]["age_ms"] > fresh["metadata"]["age_ms"])
        everything = node.ask("POST", "/ofrep/v1/evaluate/flags", {"context": {"targetingKey": "u1"}})
        assert everything.status == 200 and len(everything.json()["flags"]) == len(FILE["flags"]) + 5


def test_local_kill_switch_holds_without_a_quorum_and_is_on_record_afterwards() -> None:
    """Two of three nodes are dead. A switch is activated at the third one: its clients hear of it and get safe values, also after a kill. With
    the others back it is on record under the person's name, holds everywhere, and a reset that was decided before can't undo it."""
    with Cluster(3) as cluster:
        define(cluster, FILE)
        cluster.wait_equal()
        node, staff = cluster.nodes[2], {"targetingKey": "u1", "email": "ann@example.com"}
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": node.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        for other in cluster.nodes[:2]:
            other.kill()
        wait_for("the loss to be noticed", lambda: node.ask("GET", "/v1/flags/greeting").status == 503)
        decided = node.ask("GET", "/v1/flags/greeting?consistency=stale").headers["Date"]
        with news(node) as events:
            wait_for("the event that every stream begins with", lambda: events)
            assert evaluate(node, "new-checkout", staff)["value"] is True
            assert cli(env, *"kill-switch activate none --local --reason errors --timeout 30s".split(), check=False).returncode == 1
            cli(env, "kill-switch", "activate", "DISABLE_NEW", "--local", "--reason", "errors")
            answer = evaluate(node, "new-checkout", staff)
            assert (answer["value"], answer["metadata"]["killSwitch"]) == (False, "DISABLE_NEW"), answer
            wait_for("news of the switch", lambda: len(events) >= 2)

            def reach() -> Any:
                """Whatever the timeout is, a node that takes more than a second is listed with a problem."""
                run = cli(env, *"kill-switch status DISABLE_NEW --wait 1s --timeout 30s --output json".split(), check=False)
                found = {row["node"]: row for row in json.loads(run.stdout)["nodes"]}
                return "problem" not in found["n3"] and (run, found)
            told, rows = wait_for("an answer of the living node", reach)
            assert told.returncode == 1 and (rows["n3"]["active"], rows["n3"]["clients"], rows["n3"]["behind"]) == (True, 1, 1), rows
            assert "problem" in rows["n1"], "a dead node counts as one that has it"
        node.kill()
        node.start()
        wait_for("the node to be back", node.status)
        everything = node.ask("GET", "/v1/kill-switches?consistency=stale").json()["items"]
        assert [s["local"]["reason"] for s in everything if s["name"] == "DISABLE_NEW"] == ["errors"], everything
        for other in cluster.nodes[:2]:
            other.start()
        cluster.wait_ready()

        def on_record() -> Any:
            found = cluster.nodes[0].ask("GET", "/v1/kill-switches/DISABLE_NEW")
            return found.status == 200 and found.json()["active"] and "local" not in found.json() and found.json()
        assert wait_for("the activation on record", on_record)["activated_by"] == "oncall@example.com"
        cli(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "30s")
        for each in cluster.nodes:
            wait_for("every node to obey", lambda n=each: evaluate(n, "new-checkout", staff)["value"] is False)
        asked_at = email.utils.parsedate_to_datetime(decided).strftime("%Y-%m-%dT%H:%M:%SZ")
        reset = {"reason": "mended", "approver": "lead@example.com", "root_cause": "an index"}
        late = cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", {**reset, "asked_at": asked_at})
        assert late.status == 409 and "stays active" in late.json()["detail"], late
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", reset).status == 200
        wait_for("the file of the activation to be gone", lambda: not any((node.data / "switches").iterdir()))
        cluster.wait_equal()  # the reset was sent to another node
        assert evaluate(node, "new-checkout", staff)["value"] is True


RESET = {"reason": "mended", "approver": "lead@example.com", "root_cause": "an index"}


def test_reset_ends_all_local_activations() -> None:
    """The same switch is pressed again and again at one node, and by somebody else at another one. One reset ends it for good, everywhere,
    and the nodes have nothing more to tell each other. What a crash or a bad disk left in a node's folder doesn't keep it from starting."""
    with Cluster(3) as cluster:
        define(cluster, FILE)
        cluster.wait_equal()
        path = "/v1/kill-switches/DISABLE_NEW"
        for node, reason in [(cluster.nodes[0], "errors")] * 5 + [(cluster.nodes[1], "more errors")]:
            assert node.ask("POST", f"{path}/activate-here", {"reason": reason}).status == 200
        for node in cluster.nodes:
            seen = functools.partial(node.ask, "GET", path)
            wait_for("all activations on record", lambda s=seen: (now := s().json()).get("active") and "local" not in now)
        assert cluster.client().change("POST", f"{path}/reset", RESET).status == 200
        for node in cluster.nodes:
            wait_for("the files to be gone", lambda n=node: not any((n.data / "switches").iterdir()))
        cluster.wait_equal()
        for node in cluster.nodes:
            assert evaluate(node, "new-checkout", {"targetingKey": "u1", "email": "ann@example.com"})["value"] is True
            assert not node.ask("GET", path).json()["active"]
        node = cluster.nodes[2]
        node.stop()
        for name in ("a1.act.new", "a2.act"):
            (node.data / "switches" / name).write_bytes(b"cut off")
        node.start()
        wait_for("the node to be back", node.status)
        assert [each.name for each in (node.data / "switches").iterdir()] == ["a2.act"]


def test_node_that_starts_says_nothing_old() -> None:
    """A switch is activated while a node is dead, or just before: once it answers again, it knows."""
    with Cluster(3) as cluster:
        define(cluster, FILE)
        staff = {"context": {"targetingKey": "u1", "email": "ann@example.com"}}
        leader = cluster.wait_leader()
        node = next(n for n in cluster.nodes if n is not leader)
        cluster.wait_equal()
        node.kill()
        for i in range(300):
            set_flag(cluster, "greeting", f"hello {i}")
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "test"}).status == 200
        node.start()
        wait_for("the node to listen", node.status)

        def answered() -> Any:
            answer = node.ask("POST", "/ofrep/v1/evaluate/flags/new-checkout", staff)
            assert answer.status in (200, 500, *([503] if cluster.security else [])), answer  # it may not know this token yet
            return answer.status == 200 and answer.json()
        assert wait_for("an answer", answered)["value"] is False


def test_kill_switch_and_setting_come_before_targeting() -> None:
    """A set value wins over targeting until it is unset; a kill switch wins over both, with the safe variant and its name."""
    with Cluster(1) as cluster:
        node, staff = cluster.nodes[0], {"targetingKey": "u1", "email": "ann@example.com"}
        define(cluster, FILE)
        assert evaluate(node, "new-checkout", staff)["variant"] == "on"
        set_flag(cluster, "new-checkout", False)
        answer = evaluate(node, "new-checkout", staff)
        assert (answer["value"], answer["variant"], answer["reason"]) == (False, "off", "STATIC")
        assert node.ask("DELETE", "/v1/flags/new-checkout/value", {"reason": "test"}).status == 200
        assert evaluate(node, "new-checkout", staff)["variant"] == "on"
        assert node.ask("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "test"}).status == 200
        answer = evaluate(node, "new-checkout", staff)
        assert (answer["value"], answer["reason"], answer["metadata"]["killSwitch"]) == (False, "STATIC", "DISABLE_NEW")
        for command in "evaluate", "get":
            assert json.loads(cli(cli_env(cluster), "flags", command, "new-checkout", "--output", "json").stdout)["reason"] == "DISABLED"
        assert "value" not in evaluate(node, "later"), "a flag that is off leaves programs to their own default"


def test_an_answer_is_sent_once() -> None:
    """The tag of an answer is good until a flag that the context sees has changed."""
    with Cluster(1) as cluster:
        node, path = cluster.nodes[0], "/ofrep/v1/evaluate/flags"
        define(cluster, FILE)
        body = {"context": {"targetingKey": "u1"}}
        first = node.ask("POST", path, body)
        tag = first.headers["ETag"]
        same = node.ask("POST", path, body, {"If-None-Match": f'W/"other", W/{tag}'})
        if not cluster.security:  # there the tag also ends with the stream's ticket
            assert (same.status, same.body) == (304, b""), same
        set_flag(cluster, "greeting", "changed")
        assert node.ask("POST", path, body, {"If-None-Match": tag}).status == 200
        assert node.ask("POST", path, {"context": {"targetingKey": "u1", "email": "ann@example.com"}}).headers["ETag"] != tag


def test_pages_of_listed_sites_may_ask() -> None:
    """A browser's question before the question, and the question itself, from a site that is listed and from one that isn't."""
    with Cluster(1, extra="ofrep:\n  origins: https://shop.example.com\n") as cluster:
        node, path = cluster.nodes[0], "/ofrep/v1/evaluate/flags"
        for origin, status in (("https://shop.example.com", 200), ("https://elsewhere.example.com", 403)):
            before = node.ask("OPTIONS", path, None, {"Origin": origin, "Access-Control-Request-Method": "POST"})
            answer = node.ask("POST", path, {}, {"Origin": origin})
            allowed = [a.headers.get("Access-Control-Allow-Origin") for a in (before, answer)]
            assert answer.status == status and allowed == ([origin] * 2 if status == 200 else [None] * 2), (before, answer, allowed)
        preflight = node.ask("OPTIONS", path, None, {"Origin": "https://shop.example.com"})
        may_send = set(preflight.headers["Access-Control-Allow-Headers"].split(", "))
        assert may_send >= {"Autonomy-Labels", "Autonomy-Host", "Authorization", "X-API-Key", "Content-Type", "If-None-Match", "Last-Event-ID"}
        assert node.ask("PUT", "/v1/flags/PROMPT_MODE", {"value": "full"}, {"Origin": "https://shop.example.com"}).status == 403


def test_bad_questions_get_answers_that_clients_know() -> None:
    """Contexts of the wrong type, broken JSON, unknown flags and keys with every character: 400 or 404 with a code, as OFREP has it."""
    with Cluster(1) as cluster:
        node, path = cluster.nodes[0], "/ofrep/v1/evaluate/flags"
        define(cluster, FILE)
        for body, code in ((b"{", "PARSE_ERROR"), (b'{"context": NaN}', "PARSE_ERROR"), (b"[]", "INVALID_CONTEXT"),
                           (b'{"context": []}', "INVALID_CONTEXT"), (b'{"context": {"targetingKey": 7}}', "INVALID_CONTEXT"),
                           (b'{"context": {"a": ' + b"[" * 50 + b"]" * 50 + b"}}", "PARSE_ERROR"),
                           (b'{"context": {"a": [' + b"0," * 70000 + b"0]}}", "INVALID_CONTEXT")):
            for where in (path, f"{path}/greeting"):
                answer = node.ask("POST", where, body)
                assert answer.status == 400 and answer.json()["errorCode"] == code, (body[:40], answer)
        for key in ("nothing", "a%20b", "%C3%A9", "..", "a%2Fb", "x" * 300):
            answer = node.ask("POST", f"{path}/{key}", {})
            assert answer.status == 404 and answer.json()["errorCode"] == "FLAG_NOT_FOUND", (key, answer)
        assert node.ask("POST", f"{path}/greeting", b"").status == 200, "a client may send nothing"


def test_command_line_imports_exports_and_evaluates() -> None:
    """A file goes in and comes out as it was; a second import changes nothing, and a mistake in it nothing either."""
    with Cluster(1) as cluster, tempfile.TemporaryDirectory() as folder:
        env, path = cli_env(cluster, AUTONOMY_TIMEOUT="30s"), pathlib.Path(folder) / "flags.json"
        many = {f"flag-{i}": {"state": "ENABLED", "variants": {"a": "x" * 900, "b": ""}, "defaultVariant": "a"} for i in range(150)}
        whole = {**FILE, "flags": {**FILE["flags"], **many}}  # more than one command holds
        path.write_text(json.dumps(whole))
        tried = cli(env, "flags", "import", str(path), "--dry-run", "--output", "json")
        assert {f["outcome"] for f in json.loads(tried.stdout)["flags"]} == {"created"}
        assert cli(env, "flags", "get", "greeting", check=False).returncode != 0, "the dry run has defined it"
        built_in = cluster.folder / "built-in.json"
        built_in.write_text(json.dumps({**FILE, "flags": {**FILE["flags"], "PROMPT_MODE": {"variants": {"a": "b"}, "defaultVariant": "a"}}}))
        refused = cli(env, "flags", "import", str(built_in), "--dry-run", check=False)
        assert refused.returncode != 0 and "built in" in refused.stderr, refused.stderr
        assert "greeting" in cli(env, "flags", "import", str(path), "--reason", "new").stdout
        assert "155 flags unchanged" in cli(env, "flags", "import", str(path), "--reason", "new").stderr
        assert json.loads(cli(env, "flags", "export").stdout) == whole

        whole["flags"]["greeting"]["defaultVariant"] = "long"
        whole["flags"]["flag-149"]["targeting"] = {"if": [{"var": "a"}, "c"]}
        path.write_text(json.dumps(whole))
        refused = cli(env, "flags", "import", str(path), "--reason", "new", check=False)
        assert refused.returncode == 1 and 'flags.flag-149: targeting: it ends with "c", and there is no such variant' in refused.stderr
        assert "Value:          hi" in cli(env, "flags", "evaluate", "greeting").stdout, "half of the file was imported"
        path.write_text('{"email": "ann@example.com"}')
        told = cli(env, "flags", "evaluate", "new-checkout", "--context-file", str(path), "--context", "targetingKey=17", "--output", "json")
        assert json.loads(told.stdout)["variant"] == "on"


if __name__ == "__main__":
    main(globals())
