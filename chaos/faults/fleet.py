"""Hosts with real agents and workers, and an operator who ships versions to them and takes some back.

What must hold: SETTLED_S after the last fault every host runs one whole version in one worker, none whose plan was rolled back or cancelled;
the next version comes to all of them; and no agent has ended by itself.
"""
import hashlib
import io
import json
import os
import random
import re
import shutil
import signal
import subprocess
import tarfile
import threading
import time
from pathlib import Path
from typing import Any, NamedTuple

from common import Violation
from security import new_token

PROGRAMS = ("edged", "edgectl", "sample-worker")
ARTIFACT = "shop"
SERVICE = "orders"      # a second artifact on the same hosts; see service.py
FIRST_NUMBER = 21       # of the hosts' places; those before it are for nodes
HOSTS_MAX = 19
SETTLED_S = 60
ANSWERED_S = 180        # a change of the operator: the longest fault, and the time to recover from it
SHIP_S = (0.5, 5)       # between two changes
BROKEN = 0.15           # so many versions don't come up; they are taken back always ...
TAKEN_BACK = 0.35       # ... and so many of the others
CANDIDATES = 4          # one of the newest versions is taken back
CRASHES = re.compile(r".*(?:check failed|Sanitizer|runtime error).*")


def can_run(programs: Path) -> bool:
    return all((programs / name).exists() for name in PROGRAMS)


class Version(NamedTuple):
    name: str
    plan_id: str
    archive: Path
    sha256: str


class Host:
    """A place with an agent. Its keepers and workers outlive the agent, so they are found by what stands in /proc."""

    def __init__(self, run: Any, number: int, run_dir: str | None = None, limits: dict[str, int] | None = None) -> None:
        self.world, self.program, self.number, self.name = run.world, run.bin / "edged", FIRST_NUMBER + number, f"h{number + 1}"
        self.world.add(self.number)
        self.folder = run.out / "hosts" / self.name
        self.state = self.folder / "state"
        self.folder.mkdir(parents=True)
        self.process: subprocess.Popen[bytes] | None = None
        self.security = run.cluster.security
        urls = [f"http{'s' if self.security else ''}://{node.api[0]}:{node.api[1]}" for node in run.cluster.nodes]
        first = number % (len(urls) or 1)
        # A socket's path must be short.
        self.run_dir = run_dir or (f"/run/{self.name}" if self.world.isolated else str(self.folder))
        values = {"PORT": str(self.world.api(self.number)[1]), "SERVICE_PORT": str(self.world.wire(self.number)[1]),
                  "HOST": self.name, "ADDRESS": self.world.listen(self.number)}
        (self.folder / "edged.yaml").write_text(json.dumps({
            "name": self.name, "labels": {"site": "lab" if number == 0 else "shop"}, "urls": urls[first:] + urls[:first],
            "state_dir": str(self.state), "run_dir": self.run_dir, "values": values, "flags": {"listen": "off"},
            "limits": {"free_bytes": 1, **(limits or {})}, **({"token_file": str(self.folder / "token")} if self.security else {})}))

    def enrol(self, cluster: Any) -> None:
        """As `autonomy fleet add` does, but for the role: as long as nobody has one, everybody may do all."""
        token = new_token()
        self.security.issue(cluster, f"host:{self.name}", token)
        (self.folder / "token").write_text(f"{token} {self.security.pin}\n")

    def authority(self) -> str:
        """Which one the agent believes; "" before it has met any."""
        try:
            return (self.state / "authority").read_text()
        except FileNotFoundError:
            return ""

    def read_flag(self, key: str) -> Any:
        """As a program on the host does; None if there is no such flag."""
        try:
            flag = json.loads((self.state / "flags.json").read_text())["flags"][key]
        except (FileNotFoundError, KeyError):
            return None
        return flag["variants"][flag["defaultVariant"]]

    def ask_node(self, field: str = "url") -> str:
        """The URL of the node that the agent asked last, or with `second_url`, that of its second stream; "" if there is none."""
        status = subprocess.check_output([self.program.with_name("edgectl"), "--socket", f"{self.run_dir}/ctl.sock",
                                          "status", "--output", "json"])
        return str(json.loads(status)["control_plane"].get(field) or "").rstrip("/")

    def start(self) -> None:
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([*self.world.prefix(self.number), str(self.program), "--config", str(self.folder / "edged.yaml")],
                                            stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def crash(self) -> str | None:
        """What its agent or a keeper died of, without anybody's doing."""
        text = (self.folder / "log").read_text(errors="replace")
        found = CRASHES.search(text)
        if found:
            return found[0]
        code = self.process.poll() if self.process else None
        return None if code is None else f"it ended with {code}: {text[-600:]}"

    def end(self) -> None:
        """kill -9 of the agent alone."""
        why = self.crash()
        if why:
            raise Violation(f"the agent of {self.name} crashed: {why}")
        if self.process:
            self.process.kill()
            self.process.wait()

    def keepers_and_workers(self, below: str = "") -> tuple[list[int], list[int]]:
        """`below` is a pattern for the workers' folders within the state folder."""
        pattern = re.compile((re.escape(f"EDGED_RUN={self.state}/") + below).encode())
        keepers, workers = [], []
        for path in Path("/proc").glob("[0-9]*"):
            try:
                words = (path / "cmdline").read_bytes().split(b"\0")
                if words[:2] == [b"edged", b"keep"]:
                    if str(self.state).encode() in words[2]:
                        keepers.append(int(path.name))
                elif pattern.search((path / "environ").read_bytes()):
                    workers.append(int(path.name))
            except OSError:
                pass  # it has ended
        return keepers, workers

    def service_workers(self) -> list[int]:
        return self.keepers_and_workers(f"artifacts/{SERVICE}/")[1]

    def clean(self) -> None:
        """Ends the agent first, so that it starts nothing again."""
        if self.process:
            self.process.kill()
            self.process.wait()
        for kind in (0, 1):
            for pid in self.keepers_and_workers()[kind]:
                try:
                    os.kill(pid, signal.SIGKILL)
                except ProcessLookupError:
                    pass

    def look(self, versions: dict[str, Version]) -> tuple[str, str | None]:
        """The version that its worker is of; and what is wrong with it."""
        workers = self.keepers_and_workers(f"(?!artifacts/{SERVICE}/)")[1]
        if len(workers) != 1:
            return "nothing", f"has {len(workers)} workers"
        try:
            variables = Path(f"/proc/{workers[0]}/environ").read_text().split("\0")
            name = next((text.removeprefix("EDGED_VERSION=") for text in variables if text.startswith("EDGED_VERSION=")), "nothing")
            current = self.state / "artifacts" / ARTIFACT / "current"
            with tarfile.open(versions[name].archive) as archive:
                for member in archive.getmembers():
                    content = archive.extractfile(member)
                    if not content or content.read() != (current / member.name).read_bytes():
                        return name, f"runs {name}, and its {member.name} is of another version"
        except OSError as error:  # while it changes over
            return "nothing", f"has no whole version: {error}"
        return name, None


class Fleet:
    def __init__(self, run: Any, count: int) -> None:
        self.run, self.random = run, random.Random(f"{run.arguments.seed}/fleet")
        self.folder = run.out / "hosts"
        self.hosts = [Host(run, number) for number in range(count)]
        self.versions: dict[str, Version] = {}
        self.taken_back: set[str] = set()
        self.runs: dict[str, str] = {}
        self.wanted: str | None = None  # once every host must have it
        self.over = threading.Event()
        self.operator = threading.Thread(target=self._operate, daemon=True)

    def start(self) -> None:
        for host in self.hosts:
            if host.security:
                host.enrol(self.run.cluster)
            host.start()
        self.operator.start()

    # --- the operator ---

    def _change(self, path: str, body: dict[str, Any]) -> tuple[int, Any]:
        """By any node, and by the others under the same request id until one has answered."""
        answer: tuple[int, Any] = self.run.cluster.change("POST", path, body, ANSWERED_S, self.random.randrange(len(self.run.cluster.nodes)))
        return answer

    def build(self, name: str, works: bool = True) -> Version:
        worker = {"command": ["bin/shop", "--port", "${PORT}", "--name", ARTIFACT, *([] if works else ["--exit-after=1"])], "stop_after": "2s",
                  "probe": {"http": "http://127.0.0.1:${PORT}/health", "every": "200ms"}}
        files = {"artifact.yaml": json.dumps({"name": ARTIFACT, "version": name, "worker": worker}).encode(), "about": name.encode(),
                 "bin/shop": (self.run.bin / "sample-worker").read_bytes()}
        path = self.folder / f"{ARTIFACT}-{name}.tar"
        with tarfile.open(path, "w") as archive:
            for file, content in files.items():
                entry = tarfile.TarInfo(file)
                entry.size, entry.mode = len(content), 0o755
                archive.addfile(entry, io.BytesIO(content))
        self.versions[name] = Version(name, f"{ARTIFACT}-{name}", path, hashlib.sha256(path.read_bytes()).hexdigest())
        return self.versions[name]

    def _live(self) -> list[str]:
        return [name for name in self.versions if name not in self.taken_back]

    def ship(self, works: bool = True) -> str:
        previous = self._live()[-1:]
        version = self.build(f"1.{len(self.versions)}", works)
        artifact = {"name": ARTIFACT, "version": version.name, "url": f"file://{version.archive}", "sha256": version.sha256,
                    "previous_version": previous[0] if previous else None}
        soon: dict[str, Any] = {"gates": [{"kind": "health"}], "healthy_seconds": 1}  # so that stages pass before the next change
        lab = {"stage_id": "lab", "target": {"labels": {"site": "lab"}}, **soon}
        stages = [*([lab] if previous else []), {"stage_id": "all", **soon}]
        answer = self._change("/v1/rollouts", {"plan_id": version.plan_id, "artifact": artifact, "stages": stages, "publish": True})
        if answer[0] != 201:
            raise Violation(f"{version.name} can't be shipped: {answer}")
        return version.name

    def _take_back(self, name: str) -> None:
        """Sometimes cancelled, if no host runs it yet; else rolled back."""
        version = self.versions[name]
        path, reason = f"/v1/rollouts/{version.plan_id}", {"reason": "chaos"}
        if self.random.random() < 0.5 or self._change(f"{path}/cancel", reason)[0] != 200:
            request: dict[str, Any] = {**reason, "strategy": "rollback"}
            answer = self._change(f"{path}/recover", request)
            if answer[1].get("code") == "needs_override":  # the way back of a newer version
                answer = self._change(f"{path}/recover", {**request, "despite_way_back": True})
            if answer[0] != 200:
                raise Violation(f"{version.name} can't be taken back: {answer}")
        self.taken_back.add(version.name)

    def _operate(self) -> None:
        try:
            while not self.over.is_set():
                works = not self.versions or self.random.random() >= BROKEN
                shipped = self.ship(works)
                self.over.wait(self.random.uniform(*SHIP_S))
                newest = self._live()[1:][-CANDIDATES:]  # the first one has nothing before it
                if not works:
                    self._take_back(shipped)
                elif newest and self.random.random() < TAKEN_BACK:
                    self._take_back(self.random.choice(newest))
        except Violation as violation:
            self.run.violation(f"the operator: {violation}")

    # --- what must hold ---

    def stop_shipping(self) -> None:
        self.over.set()
        self.operator.join()

    def look(self) -> list[str]:
        """What is wrong with the hosts; self.runs has what each runs."""
        wrong = []
        for host in self.hosts:
            self.runs[host.name], why = host.look(self.versions)
            if self.runs[host.name] in self.taken_back:
                why = f"runs {self.runs[host.name]}, which was taken back"
            elif not why and self.wanted not in (None, self.runs[host.name]):
                why = f"runs {self.runs[host.name]}"
            if why:
                wrong.append(f"{host.name} {why}")
        return wrong

    def _wait_right(self, until: float, after: str) -> bool:
        while (wrong := self.look()) and time.monotonic() < until:
            time.sleep(0.2)
        for text in wrong:
            self.run.violation(f"{SETTLED_S} s after {after} {text}")
        return not wrong

    def settle(self, since: float) -> None:
        """The last fault was healed at `since`. No newer version comes to the help of a host before the first look."""
        if self._wait_right(since + SETTLED_S, "the last fault"):
            self.wanted = self.ship()
            self._wait_right(time.monotonic() + SETTLED_S, f"{self.wanted} was shipped")
        for host in self.hosts:
            if why := host.crash():
                self.run.violation(f"the agent of {host.name} crashed: {why}")

    def summary(self) -> dict[str, Any]:
        return {"shipped": len(self.versions), "taken_back": len(self.taken_back), "hosts": self.runs}

    def close(self) -> None:
        self.over.set()
        for host in self.hosts:
            host.clean()

    def erase_data(self) -> None:
        """Only what was said stays."""
        for path in [*self.folder.glob("*.tar"), *self.folder.glob("*/state")]:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
