"""A host with a real edged, archives for it, and a control plane that says what the test wants."""
import contextlib
import functools
import hashlib
import http.client
import http.server
import io
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from support.harness import BIN, PATIENCE_S, wait_for
from support.live_files import text_of  # noqa: F401 (for the tests that read a worker's files)

Json = dict[str, Any]


def seen_index(report: Json) -> int:
    return int(report.get("seen", {}).get("index", 0))


class ControlPlane:
    """Speaks the sync interface for one host: `offers` is what it wants, `reports` what it heard."""

    def __init__(self) -> None:
        self.offers: list[Json] = []
        self.hold: str | None = None
        self.index = 1
        self.reports: list[Json] = []
        self.paths: list[str] = []
        self.failing = 0  # the status with which it refuses to answer
        self.cluster_id = "c0ffee"
        self.changed = threading.Condition()
        plane = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
                pass

            def do_POST(self) -> None:  # pylint: disable=invalid-name
                report = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                failing = 404 if "/stops" in self.path else plane.failing  # it serves no second stream
                status, body = (failing, {"detail": "not now"}) if failing else (200, plane.answer(self.path, report))
                text = json.dumps(body).encode()
                with contextlib.suppress(OSError):  # it was given up
                    self.send_response(status)
                    self.send_header("Content-Length", str(len(text)))
                    self.end_headers()
                    self.wfile.write(text)

        class Server(http.server.ThreadingHTTPServer):
            def handle_error(self, request: object, client_address: object) -> None:
                """A host that was killed breaks its connection."""

        self.server = Server(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def open_offers(self) -> list[Json]:
        done = {a.get("offer_id") for a in self.reports[-1]["artifacts"]}
        return [offer for offer in self.offers if offer["offer_id"] not in done]

    def is_overtaken(self, report: Json) -> bool:
        """A request that the host gave up has its own thread here, which may run after that of the next one."""
        return any(last["incarnation"] == report["incarnation"] and last["seq"] > report["seq"] for last in self.reports[-1:])

    def answer(self, path: str, report: Json) -> Json:
        path, _, pause = path.partition("&pause=")
        with self.changed:
            if not self.is_overtaken(report):
                self.paths.append(path)
                self.reports.append(report)
                self.changed.notify_all()
            self.changed.wait_for(lambda: self.reports[-1] is not report, int(pause.removesuffix("ms") or 0) / 1000)
            self.changed.wait_for(lambda: self.open_offers() or self.reports[-1] is not report or seen_index(report) != self.index,
                                  1 if path.endswith("wait=1s") else 10)
            return {"cluster_id": self.cluster_id, "generation": 1, "index": self.index, "hold": self.hold, "offers": self.open_offers(),
                    "sync_after_ms": 100, "of_a_newer_version": {"left": "aside"}}

    def answer_now(self) -> int:
        """Ends the wait of a request. Returns the index that the answers have from now on."""
        with self.changed:
            self.index += 1
            self.changed.notify_all()
            return self.index

    def catch_up(self) -> None:
        """Waits for a report that the host has written after this call began. Not during a `hold`: the host takes no index then."""
        index = self.answer_now()
        wait_for("a new report", lambda: self.reports and seen_index(self.reports[-1]) >= index)

    def want(self, *offers: Json) -> None:
        with self.changed:
            self.offers = list(offers)
            self.answer_now()

    def artifact(self, name: str) -> Json:
        """What the host said last about it. That may be older than what edgectl has just done: see catch_up()."""
        found = [a for a in self.reports[-1]["artifacts"] if a["name"] == name] if self.reports else []
        return found[0] if found else {}

    def wait_dealt(self, offer: Json) -> Json:
        def dealt() -> Json | None:
            said = self.artifact(offer["name"])
            return said if said.get("offer_id") == offer["offer_id"] else None
        return wait_for(f"the end of offer {offer['offer_id']}", dealt)

    def wait_runs(self, name: str, version: str | None) -> Json:
        return wait_for(f"{name} {version} to run well",
                        lambda: (said := self.artifact(name)) and said.get("version") == version and said)

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()


def manifest(name: str, version: str, port: int | None = None, arguments: tuple[str, ...] = (), check: list[str] | None = None,
             **worker: Any) -> Json:
    """artifact.yaml as JSON, which is YAML, too."""
    text: Json = {"name": name, "version": version}
    if port:
        text["worker"] = {"command": ["bin/worker", "--port", str(port), "--name", name, *arguments],
                          "probe": {"http": f"http://127.0.0.1:{port}/health", "every": "200ms"}, "stop_after": "5s", **worker}
    if check:
        text["check"] = check
    return text


def ending_manifest(name: str, version: str, port: int, *arguments: str) -> Json:
    """Its worker gets the arguments from its second start on. The first one runs until end_worker(), so it is sure to come up."""
    script = f'mkdir "$EDGED_DATA/ran-{version}" 2>/dev/null && set --; exec bin/worker --port {port} --name {name} "$@"'
    return manifest(name, version, port, command=["/bin/sh", "-c", script, "sh", *arguments])


class Archive:
    """A tar archive with an artifact.yaml, and whatever else the test puts into it."""

    def __init__(self, folder: pathlib.Path, about: Json, fill: Callable[[tarfile.TarFile], None] | None = None, mode: str = "w:gz") -> None:
        self.about = about
        self.path = folder / f"{about['name']}-{about['version']}.tar"
        with tarfile.open(self.path, mode) as tar:  # type: ignore[call-overload]
            add_file(tar, "artifact.yaml", json.dumps(about).encode())
            if "worker" in about or "check" in about:
                tar.add(BIN / "sample-worker", "bin/worker")
            if fill:
                fill(tar)

    @property
    def sha256(self) -> str:
        return hashlib.sha256(self.path.read_bytes()).hexdigest()

    def offer(self, offer_id: str, **changes: Any) -> Json:
        return {"offer_id": offer_id, "name": self.about["name"], "version": self.about["version"], "url": f"file://{self.path}",
                "sha256": self.sha256, "signature": None, "action": "activate", **changes}


def add_file(tar: tarfile.TarFile, name: str, content: bytes, mode: int = 0o644, **fields: Any) -> None:
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode = len(content), mode
    for key, value in fields.items():
        setattr(entry, key, value)
    tar.addfile(entry, io.BytesIO(content))


def has_ended(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[0] == b"Z"
    except OSError:
        return True


def listens(path: pathlib.Path) -> bool:
    """A socket's file is there before anybody listens, and stays when its owner is killed: only a connection tells."""
    with socket.socket(socket.AF_UNIX) as client:
        return client.connect_ex(str(path)) == 0


def in_order(urls: list[str], name: str) -> list[str]:
    """The list that makes the agent with this name try `urls` from first to last."""
    start, backwards = divmod(int.from_bytes(hashlib.sha256(name.encode()).digest()[:2], "big"), 2)
    return [urls[(start - place if backwards else place - start) % len(urls)] for place in range(len(urls))]


def make_flag_address() -> str:
    """The default port, at a loopback address of its own, since hosts share this machine."""
    return f"127.{'.'.join(str(1 + byte % 254) for byte in os.urandom(3))}:7479"


class Host:
    """A folder with an edged in it. Whatever it leaves running is ended with the test. It begins at the first URL, unless it may `spread`."""

    def __init__(self, urls: list[str], folder: pathlib.Path | None = None, spread: bool = False, **settings: Any) -> None:
        urls = urls if spread else in_order(urls, settings.get("name", "web-1"))
        self.folder = folder or pathlib.Path(tempfile.mkdtemp(prefix="edged-e2e-"))
        self.state = pathlib.Path(settings.pop("state_dir", self.folder / "state"))
        self.config = self.folder / "edged.yaml"
        self.log_path = self.folder / "edged.log"
        self.process: subprocess.Popen[bytes] | None = None
        limits = {"free_bytes": 1, "start_seconds": 20, **settings.pop("limits", {})}
        settings["flags"] = {"listen": make_flag_address(), **settings.get("flags", {})}
        self.config.write_text(json.dumps({"name": "web-1", "labels": {"region": "eu"}, "urls": urls, "state_dir": str(self.state),
                                           "limits": limits, **settings}))

    def start(self, environment: dict[str, str] | None = None, through: tuple[str, ...] = (),
              program: pathlib.Path = BIN / "edged", wait: bool = True) -> None:
        """Returns when the agent listens or has ended; without `wait`, at once. `through` is a command that becomes the one that follows it."""
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([*through, str(program), "--config", str(self.config)], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL,
                                            env={**os.environ, "UBSAN_OPTIONS": "print_stacktrace=1", **(environment or {})})
        if wait:
            self.wait_started()

    def listens(self) -> bool:
        """The socket opens last, after the ports."""
        return listens(self.state / "ctl.sock")

    def wait_started(self) -> None:
        wait_for("the agent to listen, or to end", lambda: self.listens() or self.process and self.process.poll() is not None)

    def kill(self, number: int = signal.SIGKILL) -> int:
        assert self.process
        self.process.send_signal(number)
        return self.process.wait(PATIENCE_S)

    def stop(self) -> int:
        return self.kill(signal.SIGTERM)

    def log(self) -> str:
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def wait_logged(self, words: str) -> bool:
        """As Node.wait_logged()."""
        return bool(wait_for(f"{words!r} in the agent's log", lambda: words in self.log()))

    def artifact(self, name: str) -> pathlib.Path:
        return self.state / "artifacts" / name

    def ask(self, path: str, body: Json | None = None) -> tuple[int, Json]:
        """Over the agent's socket, as edgectl asks; this costs no process, so it suits polling. With a body it is a POST."""
        with contextlib.closing(http.client.HTTPConnection("edged")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(PATIENCE_S)
            connection.sock.connect(str(self.state / "ctl.sock"))
            connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body).encode())
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())

    def read(self, path: str) -> Json:
        status, answer = self.ask(path)
        assert status == 200, (path, status, answer)
        return answer

    def about(self, name: str) -> Json:
        """The artifact as `edgectl status` has it; {} if there is none."""
        return next((artifact for artifact in self.read("/v1/status")["artifacts"] if artifact["name"] == name), {})

    def wait_well(self, name: str) -> Json:
        found: Json = wait_for(f"{name} to be well", lambda: (now := self.about(name)).get("well") and now)
        return found

    def wait_verified(self, name: str) -> None:
        """The agent compares the files of a first version just after its activation; after this, not for limits.verify_seconds."""
        assert self.ask("/v1/repair", {})[0] == 202
        wait_for(f"a look at the files of {name}", lambda: not self.read(f"/v1/verify?name={name}")["repairing"])
        self.wait_well(name)

    def end_worker(self, name: str) -> int:
        """Kills its first process, once that is well. Returns which one it was."""
        pid = int(self.wait_well(name)["worker"]["pid"])
        os.kill(pid, signal.SIGKILL)
        return pid

    def processes(self, kind: str = "worker") -> list[int]:
        """Keepers or workers of this host that live, by their command lines."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                words = (path / "cmdline").read_bytes().split(b"\0")
                mark = f"EDGED_RUN={self.state}/".encode() in (path / "environ").read_bytes()
                words = words[2:] if b"qemu-" in words[0] else words  # see emulated.py
                keeps = words[:2] == [b"edged", b"keep"] and str(self.state).encode() in words[2]
                if keeps if kind == "keeper" else mark and not keeps:
                    found.append(int(path.name))
        return found

    def clean(self) -> None:
        """Ends the agent, then the keepers, then what they left."""
        if self.process and self.process.poll() is None:
            self.kill()
        for kind in ("keeper", "worker"):
            for pid in self.processes(kind):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
                    if kind == "keeper":  # the next agent believes it as long as it has its lock
                        wait_for("the end of a keeper", functools.partial(has_ended, pid))

    def __enter__(self) -> "Host":
        self.start()
        return self

    def __exit__(self, kind: object, value: object, trace: object) -> None:
        self.clean()
        text = self.log()
        broken = any(word in text for word in ("Sanitizer", "runtime error", "check failed"))
        if kind or broken:
            print(f"--- edged, last lines ---\n{text[-6000:]}")
        shutil.rmtree(self.folder, ignore_errors=True)
        assert kind or not broken, "edged broke a check or met a sanitizer"


def edgectl(host: Host, *arguments: str, code: int = 0) -> str:
    command = [str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), *arguments]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    assert run.returncode == code, (arguments, run)
    return run.stdout if code == 0 else run.stdout + run.stderr


@contextlib.contextmanager
def fleet(**settings: Any) -> Iterator[tuple[ControlPlane, Host]]:
    """A control plane and one host that asks it."""
    plane = ControlPlane()
    try:
        with Host([plane.url], **settings) as host:
            yield plane, host
    finally:
        plane.close()


class Probes:
    """Answers the probes of workers that have no port, until it falls silent: then each question waits as long as the agent does."""

    def __init__(self) -> None:
        self.asked: list[str] = []  # by which artifact
        self.silence = threading.Event()
        self.end = threading.Event()
        probes = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
                pass

            def do_GET(self) -> None:  # pylint: disable=invalid-name
                probes.asked.append(self.path[1:])
                if probes.silence.is_set():
                    probes.end.wait()
                else:
                    self.send_response(200)
                    self.end_headers()

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def manifest(self, name: str) -> Json:
        return {"name": name, "version": "1", "worker": {
            "command": ["/bin/sleep", "1000"], "probe": {"http": f"http://127.0.0.1:{self.server.server_address[1]}/{name}", "every": "100ms"}}}

    def fall_silent(self) -> None:
        """Returns when the agent waits for each artifact's answer."""
        names = set(self.asked)
        self.silence.set()
        self.asked.clear()
        wait_for("a question for each", lambda: set(self.asked) == names)

    def __enter__(self) -> "Probes":
        return self

    def __exit__(self, *_: object) -> None:
        self.end.set()
        self.server.shutdown()
        self.server.server_close()


def get(port: int, path: str = "/") -> str:
    """What the worker answers, "" when it doesn't."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=5) as answer:
            return str(answer.read().decode())
    except (OSError, http.client.HTTPException):  # it may be stopped in the middle of its answer
        return ""


def steady(condition: Callable[[], bool], seconds: float = 1.0) -> bool:
    """Whether it holds for a while."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if not condition():
            return False
        time.sleep(0.05)
    return True
