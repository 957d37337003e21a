"""Real nodes on loopback for the end-to-end tests: start, kill, ask, and a client that follows the leader.

Standard library only. A test is a function whose name begins with test_; main() runs them all and prints one line each:
`ok - name (time)`, `not ok - name: why`, `skip - name: why`. Every wait has a bound; no assertion is about absolute speed.
"""
import hashlib
import http.client
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import uuid

from support.network import free_base_port, isolate
from support.settings import drop_inherited

drop_inherited()
ROOT = pathlib.Path(__file__).resolve().parents[3]
BIN = pathlib.Path(os.environ.get("AUTONOMY_BIN", ROOT / "build/dev/bin")).absolute()
PATIENCE_S = 60  # for anything that must happen; only a hang takes that long
DEADLINE_S = int(os.environ.get("AUTONOMY_DEADLINE_S", "0"))  # of the whole program; tools/test sets it
# A test machine may stand still for a second anywhere: that alone must depose no leader and refuse no write.
UNHURRIED = {"election_timeout_ms": 1500}
LEAD = "lead@example.com"  # who approves
PEOPLE = ("tester@example.com", "oncall@example.com", LEAD)  # who asks in tests
SEED = int(os.environ.get("AUTONOMY_SEED") or random.randrange(10**6))  # of what tests draw; tools/test takes it from the base
PRESET = BIN.parent.name if BIN.parent.name in ("quick", "optimised", "release") else "dev"
UP_BUILD = "--checked" if PRESET == "dev" else f"--{PRESET}"  # makes tools/up start the build under test
SECURE = os.environ.get("AUTONOMY_SECURITY") == "on"  # the same tests with encryption and proven identities


class Skip(Exception):
    """The environment can't do this; the reason is printed."""


def find_libfaketime() -> str:
    """Fails rather than skips without the library, because the tests of stored data depend on it."""
    found = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    assert found, "libfaketime is not installed; tools/test installs it"
    return str(found)


def wait_for(what, condition, patience_s=PATIENCE_S):
    """Polls until condition() is true (and returns that), fails loudly otherwise. A long wait polls less often, to spare the processors."""
    began = time.monotonic()
    end = began + patience_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"waited {patience_s} s in vain for: {what}")
        time.sleep(min(max(0.02, (time.monotonic() - began) / 40), 0.25))


class Answer:
    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    def json(self):
        return json.loads(self.body)

    def __repr__(self):
        return f"{self.status} {self.body[:300]!r}"


class Security:
    """The authority of a cluster, and tokens for those who use it."""

    def __init__(self, folder):
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.first = folder / "security", folder / "first"
        self.run("init", "--name", "n1", "--host", "127.0.0.1", "--data-dir", str(self.first))
        self.admin = self.run("admin-token", "--for", "1d").stdout.split()[0]
        self.tokens = {}
        self.dates = True  # are certificates refused that aren't valid today?

    def run(self, verb, *arguments):
        return subprocess.run([str(BIN / "autonomyd"), verb, "--dir", str(self.folder), *arguments], check=True, capture_output=True, text=True)

    @property
    def authority(self):
        return self.first / "security/authority.pem"

    def admit(self, node):
        """Gives a node the authority, as autonomyd join does; once, since the node may get another one later."""
        if not (node.folder / "security").exists():
            shutil.copytree(self.authority.parent, node.folder / "security")

    def context(self, node=""):
        """@param node  it proves to be this one, which has the authority's key"""
        context = ssl.create_default_context(cafile=str(self.authority))
        if not self.dates:
            context.verify_flags |= 0x200000  # X509_V_FLAG_NO_CHECK_TIME
        if node:
            context.load_cert_chain(str(self.certificate(node)))
        return context

    def certificate(self, node):
        """What a node makes itself with the authority's key: a certificate with its name and host, and the key."""
        path = self.folder / f"{node}.pem"
        if not path.exists():
            run = subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                                  "-subj", f"/CN={node}", "-addext", f"subjectAltName=URI:urn:autonomy:node:{node},IP:127.0.0.1",
                                  "-addext", "basicConstraints=critical,CA:FALSE", "-CA", str(self.authority),
                                  "-CAkey", str(self.authority.with_suffix(".key")), "-keyout", "/dev/stdout"], check=True, capture_output=True, text=True)
            path.write_text(run.stdout)
        return path

    def put_on_record(self, node, who, token, **headers):
        body = {"principal": who, "kind": "token", "digest": hashlib.sha256(token.encode()).hexdigest(), "valid_s": 365 * 86400, "reason": "test"}
        return node.ask("POST", "/v1/credentials", body, {"Idempotency-Key": uuid.uuid4().hex, **headers})

    def issue(self, node, who):
        """A token on record for this one; later calls give the same one."""
        if who not in self.tokens:
            token = f"aut_{uuid.uuid4().hex}"
            answer = self.put_on_record(node, who, token)
            assert answer.status in (200, 201), answer
            self.tokens[who] = token
        return self.tokens[who]

    def prove(self, headers):
        """Whoever has no token yet is an admin for the moment, under that name."""
        token = None if "Authorization" in headers else self.tokens.get(headers.get("X-Autonomy-Operator"))
        if not token:
            headers.pop("X-Autonomy-Operator", None)
        headers.setdefault("Authorization", f"Bearer {token or self.admin}")
        return headers


class Node:
    def __init__(self, cluster, number):
        self.cluster, self.number, self.name, self.security = cluster, number, f"n{number}", cluster.security
        self.folder = cluster.folder / self.name
        self.data = self.folder / "data"
        self.config = self.folder / "config.yaml"
        self.port, self.wire_port = cluster.base_port + number, cluster.base_port + 100 + number
        self.program = "autonomyd"
        self.process = None
        self.log_path = self.folder / "log"

    @property
    def url(self):
        return f"http{'s' if self.security else ''}://127.0.0.1:{self.port}"

    def configure(self, extra=""):
        self.folder.mkdir(parents=True, exist_ok=True)
        others = [n.url for n in self.cluster.nodes if n is not self and n.security is self.security]
        first = "bootstrap: true\n" if self.number == 1 else ""
        if others:
            first += "join:\n" + "".join(f"  - {u}\n" for u in others)
        if self.security:
            self.security.admit(self)
            first += f"security: on\ntls:\n  dir: {self.folder / 'security'}\n"
        first += "".join(f"{name}: {value}\n" for name, value in UNHURRIED.items() if name not in extra)
        self.config.write_text(
            f"name: {self.name}\ndata_dir: {self.data}\napi:\n  listen: 127.0.0.1:{self.port}\n  write_timeout: 15s\n"
            f"wire:\n  listen: 127.0.0.1:{self.wire_port}\n" + first + extra)

    def start(self, prefix=(), environment=None):
        assert self.process is None or self.process.poll() is not None
        log = open(self.log_path, "ab")
        env = {**os.environ, "ASAN_OPTIONS": "detect_leaks=1", "UBSAN_OPTIONS": "print_stacktrace=1", **(environment or {})}
        self.process = subprocess.Popen([*prefix, str(BIN / self.program), "--config", str(self.config)], stdout=log, stderr=log,
                                        stdin=subprocess.DEVNULL, env=env)
        log.close()

    def kill(self, sig=signal.SIGKILL):
        if self.process and self.process.poll() is None:
            self.process.send_signal(sig)
            if sig in (signal.SIGKILL, signal.SIGTERM):
                return self.process.wait(PATIENCE_S)
        return None

    def stop(self):
        """Graceful; the exit code."""
        self.kill(signal.SIGTERM)
        return self.process.returncode if self.process else 0

    def confirm_move(self) -> None:
        subprocess.run([str(BIN / "autonomyd"), "recover", "confirm-move", "--config", str(self.config)], check=True, stdout=subprocess.DEVNULL)

    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def wait_logged(self, words: str) -> bool:
        """A thread of its own writes the log, so a line may follow the answer that it explains."""
        return bool(wait_for(f"{words!r} in the log of {self.name}", lambda: words in self.log()))

    def connect(self, timeout_s=30, as_node=""):
        if self.security:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=timeout_s, context=self.security.context(as_node))
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout_s)

    def headers(self, **more):
        """Who asks, proven where it has to be."""
        headers = {"X-Autonomy-Operator": "tester@example.com", **more}
        return self.security.prove(headers) if self.security else headers

    def ask(self, method, path, body=None, headers=None, timeout_s=30, as_node="", approved=True):
        """@param as_node  another node's name: it asks, for what people can't
        @param approved  somebody else agrees at once where that is needed"""
        connection = self.connect(timeout_s, as_node)
        try:
            data = body if body is None or isinstance(body, (bytes, str)) else json.dumps(body)
            kind = {} if data is None else {"Content-Type": "application/json"}
            all_headers = {**kind, **(headers or {})}
            if not as_node:
                all_headers = self.headers(**all_headers)
            connection.request(method, path, body=data, headers=all_headers)
            response = connection.getresponse()
            answer = Answer(response.status, dict(response.getheaders()), response.read())
        finally:
            connection.close()
        if approved and answer.status == 409 and b'"approval_pending"' in answer.body:
            return self.ask("POST", path.replace("/reset", "/approve-reset"), {}, {"X-Autonomy-Operator": LEAD})
        if method != "GET" or answer.status != 503 or b"admin-token" not in answer.body:
            return answer
        # it has no state yet, or is alone and was killed just after the token was issued: as the answer says, root may look
        return self.ask(method, path, body, {**(headers or {}), "Authorization": f"Bearer {self.security.admin}"}, timeout_s)

    def look(self, path):
        """Its answer; None unless that is 200."""
        try:
            answer = self.ask("GET", path, timeout_s=5)
            if answer.status == 401:  # it has a cluster of its own by now, where nobody has a token: root looks
                answer = self.ask("GET", path, None, {"Authorization": f"Bearer {self.security.admin}"}, 5)
            return answer if answer.status == 200 else None
        except (OSError, http.client.HTTPException, ValueError):
            return None

    def status(self):
        return (answer := self.look("/v1/ha/status")) and answer.json()

    def record(self):
        """Members and index as its state has them at this moment, which its status may not show yet; None while it doesn't tell."""
        answer = self.look("/v1/ha/level?consistency=stale")
        return answer and {**answer.json(), "index": int(answer.headers["X-Autonomy-Index"])}


class Cluster:
    def __init__(self, nodes=3, extra="", folder=None, secure=SECURE):
        self.folder = pathlib.Path(folder or tempfile.mkdtemp(prefix="autonomy-e2e-"))
        self.base_port = free_base_port()
        self.security = Security(self.folder) if secure else None
        self.nodes = []
        for number in range(1, nodes + 1):
            self.nodes.append(Node(self, number))
        for node in self.nodes:
            node.configure(extra)

    def secure(self, extra=""):
        """From the next start on with encryption and proven identities."""
        self.security = Security(self.folder)
        for node in self.nodes:
            node.security = self.security
            node.configure(extra)

    def grow(self, extra=""):
        """One more node, started; it asks the others to be let in."""
        node = Node(self, len(self.nodes) + 1)
        self.nodes.append(node)
        node.configure(extra)
        node.start()
        return node

    def __enter__(self):
        for node in self.nodes:
            node.start()
        try:
            self.wait_ready()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, value, trace):
        for node in self.nodes:
            node.kill()
        reports = [(n.name, n.log()) for n in self.nodes]
        for name, text in reports:
            if "Sanitizer" in text or "runtime error" in text or "check failed" in text:
                print(f"--- {name} ---\n{text[-6000:]}")
                kind = kind or AssertionError
                if value is None:
                    shutil.rmtree(self.folder, ignore_errors=True)
                    raise AssertionError(f"{name} broke a check or met a sanitizer")
        if kind is not None:
            for name, text in reports:
                print(f"--- {name}, last lines ---\n" + "\n".join(text.splitlines()[-25:]))
        shutil.rmtree(self.folder, ignore_errors=True)

    def statuses(self):
        return {n: s for n in self.nodes if (s := n.status())}

    def leader(self):
        """The write-ready node, None while there is none."""
        for node, status in self.statuses().items():
            if status["write_ready"]:
                return node
        return None

    def wait_leader(self, other_than=None):
        return wait_for("a write-ready leader", lambda: (n := self.leader()) is not other_than and n)

    def wait_ready(self):
        """A write-ready leader that has every living node in contact, and all of them know of each other as voters: a leader
        lists a new voter before the others have heard of it, and would leave too few who know it if it died then. Commands
        go by the state's record of the roles, which follows later still."""
        alive = {n.name for n in self.nodes if n.process and n.process.poll() is None}

        def ready():
            for node in self.nodes:
                if node.process and node.process.poll() is not None and node.name in alive:
                    raise AssertionError(f"{node.name} ended with {node.process.returncode}")
            leader = self.leader()
            if not leader:
                return None
            voters = {n.name: {m["name"]: m["reachable"] for m in (n.status() or {}).get("members", []) if m["role"] == "voter"}
                      for n in self.nodes if n.name in alive}
            in_contact = all(voters[leader.name].get(name) for name in alive)
            known = in_contact and all(alive <= set(seen) for seen in voters.values())
            record = known and leader.record()
            return leader if record and alive <= {m["name"] for m in record["members"] if m["role"] == "voter"} else None

        leader = wait_for("every node a voter in contact", ready)
        if self.security:
            for who in PEOPLE:
                self.security.issue(leader, who)
        return leader

    def wait_equal(self):
        """Every living node applied the same index and has the same digest there, and it is no older than what any of them has now."""
        def living():
            return [n for n in self.nodes if n.process and n.process.poll() is None]

        records = wait_for("the index of each node", lambda: all(found := [n.record() for n in living()]) and found)
        newest = max(record["index"] for record in records)
        seen = {}  # a watched release keeps the log moving, so the nodes may show an index in different rounds

        def equal():
            statuses, needed = self.statuses(), set(living())
            for node, status in statuses.items():
                seen.setdefault((status["applied_index"], status["state_digest"]), set()).add(node)
            return needed <= set(statuses) and any(index >= newest and needed <= nodes for (index, _), nodes in seen.items())
        wait_for("equal digests on all nodes", equal)

    def wait_settled(self):
        """The barrier that users have: whatever the cluster does without a person or a timer, it has done."""
        cli(cli_env(self), "wait", "settled", "--timeout", f"{PATIENCE_S}s", timeout_s=2 * PATIENCE_S)

    def log_in_again(self):
        """A restore without today's data revokes people's tokens. This puts the same ones on record again, so environments stay good."""
        leader = self.wait_leader()
        for who, token in self.security.tokens.items() if self.security else ():
            if not who.startswith("host:"):
                assert self.security.put_on_record(leader, who, token, Authorization=f"Bearer {self.security.admin}").status in (200, 201)

    def make_people_admins(self):
        """A secure cluster needs this before a host is added: with the first role, whoever has none may do nothing."""
        for person in PEOPLE if self.security else ():
            answer = self.client().change("PUT", f"/v1/roles/{person}/admin", {"reason": "test"})
            assert answer.status in (200, 201), answer

    def client(self):
        return Client(self)


class Unknown(Exception):
    """The outcome stayed unknown until the client's patience ended."""


class Client:
    """Goes on with the next node, under the same request id, when one does not answer or has no leader."""

    def __init__(self, cluster):
        self.cluster = cluster

    def change(self, method, path, body, key=None, patience_s=PATIENCE_S, start=0):
        key = key or uuid.uuid4().hex
        end = time.monotonic() + patience_s
        attempt = start
        while time.monotonic() < end:
            node = self.cluster.nodes[attempt % len(self.cluster.nodes)]
            attempt += 1
            try:
                answer = node.ask(method, path, body, {"Idempotency-Key": key}, timeout_s=10)
            except (OSError, http.client.HTTPException):
                time.sleep(0.01)
                continue
            if answer.status in (503, 504):
                time.sleep(0.02)
                continue
            return answer
        raise Unknown(key)


HINTED = re.compile(r"(?:^ *|: |\()(autonomy (?:'[^']*'|\\.|[^'\\;)\n])*)", re.M)  # as tools/autonomy/cli/hints.h has it
PARSED = set()


def hinted_commands(stderr):
    """The commands after `next:`, as lists of arguments."""
    hint = f"\n{stderr}".partition("\nnext: ")[2]
    return [shlex.split(line)[1:] for line in HINTED.findall(hint)]


def check_hints(env, stderr):
    """Each command of a hint must be one that the program takes, but for words in capitals, which people replace."""
    for words in hinted_commands(stderr):
        shape = tuple(word for at, word in enumerate(words) if word.startswith("-") or not words[at - 1].startswith("-"))
        if shape in PARSED or "COMMAND" in words:
            continue
        PARSED.add(shape)
        run = subprocess.run([str(BIN / "autonomy"), "--parse", *words], env={**env, "ASAN_OPTIONS": "detect_leaks=0", "LD_PRELOAD": ""},
                             capture_output=True, text=True, errors="replace", timeout=PATIENCE_S, check=False)
        assert run.returncode == 0 or re.search(r', not "[A-Z_]+"\n', run.stderr), f"a hint that doesn't work:\n{stderr}\n{run.stderr}"


def cli(cluster_env, *arguments, check=True, timeout_s=60, stdin=None):
    """Runs the autonomy command line; returns the completed process. What must succeed is given time."""
    env = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "ASAN_OPTIONS": "detect_leaks=1", **cluster_env}
    if check:
        env["AUTONOMY_TIMEOUT"] = "30s"
    run = subprocess.run([str(BIN / "autonomy"), *arguments], env=env, capture_output=True, text=True, timeout=timeout_s,
                         check=False, input=stdin)
    check_hints(env, run.stderr)
    if run.returncode == 1 and "autonomy kill-switch approve" in run.stderr and env.get("LEAD_TOKEN"):
        return cli({**cluster_env, "AUTONOMY_TOKEN": env["LEAD_TOKEN"], "AUTONOMY_OPERATOR": LEAD}, "kill-switch", "approve", arguments[2])
    if check and run.returncode != 0:
        raise AssertionError(f"autonomy {' '.join(arguments)}: exit {run.returncode}\n{run.stdout}\n{run.stderr}")
    return run


def cli_env(cluster, **more):
    urls = [n.url for n in cluster.nodes]
    if cluster.security:
        more = {"AUTONOMY_CA_FILE": str(cluster.security.authority), "NODE_EXTRA_CA_CERTS": str(cluster.security.authority),
                "AUTONOMY_TOKEN": cluster.security.tokens.get("oncall@example.com", cluster.security.admin),
                "LEAD_TOKEN": cluster.security.tokens.get(LEAD, ""), **more}
    return {"AUTONOMY_ORCHESTRATOR_URL": urls[0], "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ",".join(urls[1:]),
            "AUTONOMY_OPERATOR": "oncall@example.com", "AUTONOMY_AUDIT_DIR": str(cluster.nodes[0].data / "audit"),
            "AUTONOMY_ASSUME_YES": "1", "HOME": str(cluster.folder), **more}


def as_root(cluster):
    """For cli_env(): somebody on the node's host, whom it lets in even when it knows no tokens."""
    return {"AUTONOMY_TOKEN": cluster.security.admin} if cluster.security else {}


def as_nobody(env):
    """The environment of somebody who doesn't say who they are."""
    return {name: value for name, value in env.items() if name not in ("AUTONOMY_OPERATOR", "AUTONOMY_TOKEN")}


def curl_with_token(cluster, env):
    """The line that docs/security.md has for those who log in and use curl; "" where nobody has to."""
    if not cluster.security:
        return ""
    cli({name: value for name, value in env.items() if name != "AUTONOMY_TOKEN"}, "login", cluster.wait_leader().url, stdin=env["AUTONOMY_TOKEN"])
    approve = """autonomy() {
        command autonomy "$@" && return
        local code=$?
        [ "${1-} ${2-}" = "kill-switch reset" ] || return $code
        AUTONOMY_TOKEN=$LEAD_TOKEN AUTONOMY_OPERATOR=lead@example.com command autonomy kill-switch approve "$3"
    }
    """  # somebody else agrees at once
    return approve + re.search(r"^curl\(\) .*\n", (ROOT / "docs/security.md").read_text(), re.M)[0]


def make_records(cluster, count=120):
    """So many audit records, in little time: the newest hundred are never pruned."""
    def work(i):
        for _ in range(count // 8):
            assert cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "r"}, start=i).status == 200

    in_parallel(8, work)


def in_parallel(count, work):
    """work(i) in `count` threads; the first exception comes out."""
    errors = []

    def guarded(i):
        try:
            work(i)
        except BaseException as error:  # pylint: disable=broad-except
            errors.append(error)

    threads = [threading.Thread(target=guarded, args=(i,)) for i in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


class Overdue(BaseException):
    """The program's deadline has passed. It isn't an Exception, so that no test catches it."""


def raise_overdue(_number, _frame):
    raise Overdue(f"still running at the deadline of {DEADLINE_S} s")


def main(namespace, own_network=True):
    """Runs the tests that the arguments name, or all but those that are named as -NAME.
    @param own_network  False: the tests fetch whole systems, and make their networks themselves"""
    tests = {n: f for n, f in namespace.items() if n.startswith("test_") and callable(f)}
    unknown = [name for name in sys.argv[1:] if name.lstrip("-") not in tests]
    wanted = [name for name in tests if name in sys.argv] or [name for name in tests if f"-{name}" not in sys.argv]
    if unknown or not wanted:
        print(f"not ok - no test was run; unknown names: {unknown}")
        sys.exit(1)
    if own_network:
        isolate()
    signal.signal(signal.SIGALRM, raise_overdue)
    signal.alarm(DEADLINE_S)
    failed = False
    for name in wanted:
        began = time.monotonic()
        try:
            tests[name]()
            print(f"ok - {name} ({time.monotonic() - began:.1f} s)", flush=True)
        except Skip as skip:
            print(f"skip - {name}: {skip}", flush=True)
        except BaseException as error:  # pylint: disable=broad-except
            traceback.print_exc(file=sys.stdout)  # after the nodes' logs, before the closing line
            failed = True
            why = str(error).splitlines()[0] if str(error) else type(error).__name__
            print(f"not ok - {name}: {why} ({time.monotonic() - began:.1f} s)", flush=True)
            if isinstance(error, (Overdue, KeyboardInterrupt)):
                break
    used = os.times()
    print(f"# processor time: {used.user + used.system + used.children_user + used.children_system:.0f} s")
    sys.exit(1 if failed else 0)
