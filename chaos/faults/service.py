"""A service that depends on a database: its versions, the commands that release them, and its clients.

The checks here ask the workers and the process table. They read the cluster's answers only as the claims to be checked.
"""
import http.client
import json
import os
import re
import subprocess
import sys
import tarfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from common import Violation, comes_true
from fleet import SERVICE, Host
from nodes import OPERATOR

PATIENCE_S = 100  # well above the longest backoff of an agent or a keeper
DONE, REFUSED, ROLLED_BACK, FAILED, UNDER_WAY = 0, 1, 8, 9, 11  # exit codes
DOWN = ""


class Said(NamedTuple):
    code: int
    out: str
    errors: str


class Service:
    def __init__(self, site: Any, hosts: list[Host]) -> None:
        """`site` is a run or a trial."""
        self.site, self.hosts = site, hosts
        self.folder: Path = site.out / SERVICE
        self.folder.mkdir()
        (self.folder / "starts").touch()
        self.newest = 0
        self.earlier_starts = 0          # before the current operation
        self.most_down: list[str] = []   # at one moment of it
        self.over = threading.Event()

    # --- commands ---

    def command(self, *words: str) -> Said:
        """Runs the command line on the first host, which can resolve the nodes' names."""
        cluster = self.site.cluster
        variables = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "AUTONOMY_ASSUME_YES": "1", "AUTONOMY_OPERATOR": OPERATOR,
                     "AUTONOMY_TIMEOUT": "30s", "AUTONOMY_ORCHESTRATOR_URL": ",".join(node.url for node in cluster.nodes)}
        if cluster.security:
            variables.update(AUTONOMY_TOKEN=cluster.security.token, AUTONOMY_CA_FILE=str(cluster.nodes[0].folder / "security/authority.pem"))
        with subprocess.Popen([*self.site.world.prefix(self.hosts[0].number), self.site.bin / "autonomy", *words], env=variables, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            while True:
                try:
                    out, errors = process.communicate(timeout=0.2)
                    break
                except subprocess.TimeoutExpired:
                    if self.over.is_set():
                        process.kill()
        with open(self.folder / "commands.log", "a", encoding="utf-8") as log:
            log.write(f"$ autonomy {' '.join(words)}\n{out}{errors}exit {process.returncode}\n")
        return Said(process.returncode, out, errors)

    def build(self, works: bool = True, **manifest: Any) -> str:
        self.newest += 1
        version = str(self.newest)
        worker = {"command": [sys.executable, "-IS", "worker.py", str(self.folder), "${HOST}", "${ADDRESS}", "${SERVICE_PORT}"],
                  "probe": {"http": "http://127.0.0.1:${SERVICE_PORT}/", "every": "500ms"}}
        (self.folder / "artifact.yaml").write_text(json.dumps({"name": SERVICE, "version": version, "worker": worker, **manifest}))
        with tarfile.open(self.folder / f"{version}.tar", "w") as archive:
            archive.add(self.folder / "artifact.yaml", "artifact.yaml")
            archive.add(Path(__file__).with_name("service_worker.py"), "worker.py")
        if not works:
            (self.folder / f"broken-{version}").touch()
        return version

    def release(self, version: str, *words: str, wait_s: int = 2 * PATIENCE_S) -> Said:
        archive = self.folder / f"{version}.tar"
        return self.command("release", str(archive), "--url", f"file://{archive}", "--prove", "1s", "--reason", "chaos",
                            "--wait", f"{wait_s}s", "--output", "json", *words)

    def undo(self, version: str, *words: str, wait_s: int = 2 * PATIENCE_S) -> Said:
        return self.command("rollout", "undo", SERVICE, "--version", version, "--reason", "chaos", "--wait", f"{wait_s}s",
                            "--output", "json", *words)

    def read_plan(self, version: str) -> Any:
        return self.site.cluster.change("GET", f"/v1/rollouts/{SERVICE}-{version}", None, 2 * PATIENCE_S)[1]

    # --- trouble ---

    @contextmanager
    def trouble(self, *names: str) -> Iterator[None]:
        """With `outage`, every version exits; `outage-HOST` and `outage-HOST-VERSION` narrow that.
        With `dead-VERSION`, that one keeps running, but hangs when it starts."""
        for name in names:
            (self.folder / name).touch()
        try:
            yield
        finally:
            for name in names:
                (self.folder / name).unlink()

    # --- what clients see ---

    def ask_version(self, host: Host) -> str | None:
        """DOWN only if the host refuses the connection, which no load can cause. None: unknown."""
        address, port = self.site.world.wire(host.number)
        connection = http.client.HTTPConnection(address, port, timeout=10)
        try:
            connection.request("GET", "/")
            return connection.getresponse().read().decode() or None
        except ConnectionRefusedError:
            return DOWN
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def all_serve(self, version: str) -> bool:
        return all(self.ask_version(host) == version for host in self.hosts)

    def read_starts(self) -> list[list[str]]:
        """The host and version of each worker that has started since the operation began."""
        return [line.split() for line in (self.folder / "starts").read_text().splitlines()[self.earlier_starts:]]

    def _watch_hosts(self, ended: threading.Event, most_down: list[str]) -> None:
        """Hosts that are down in two rounds were down together between them."""
        while not ended.wait(0.1):
            down = self.hosts
            for _ in range(2):
                down = [host for host in down if self.ask_version(host) == DOWN]
            if len(down) > len(most_down):
                most_down[:] = [host.name for host in down]

    @contextmanager
    def watching(self) -> Iterator[list[str]]:
        """The list holds the most hosts that have been down together."""
        most_down: list[str] = []
        ended = threading.Event()
        client = threading.Thread(target=self._watch_hosts, args=(ended, most_down), daemon=True)
        client.start()
        try:
            yield most_down
        finally:
            ended.set()
            client.join()

    @contextmanager
    def operation(self) -> Iterator[None]:
        """The period that the checks below are about."""
        self.earlier_starts += len(self.read_starts())
        with self.watching() as self.most_down:
            yield

    # --- checks: each returns what is wrong ---

    def check_comes_back(self) -> list[str]:
        missing = list(self.hosts)

        def have_all_served() -> bool:
            missing[:] = [host for host in missing if not self.ask_version(host)]
            return not missing
        comes_true(have_all_served, PATIENCE_S)
        return [f"{host.name} doesn't serve, and has {len(host.service_workers())} workers" for host in missing]

    def check_stays_up(self, most_down: list[str] | None = None) -> list[str]:
        """By default, a fleet of this size switches one host at a time."""
        down = self.most_down if most_down is None else most_down
        return [f"{' and '.join(down)} were down together"] if len(down) > 1 else []

    def check_one_served(self) -> list[str]:
        return ["the last host that served was stopped"] if len(self.most_down) == len(self.hosts) else []

    def check_destination(self, left: str, destination: str) -> list[str]:
        return sorted({f"{host} started {version} on its way from {left} to {destination}"
                       for host, version in self.read_starts() if version not in (left, destination)})

    def check_green(self, said: Said, version: str) -> list[str]:
        """After exit 0 or 8, no host is down, and those that moved serve `version`. Only exit 0 may name exceptions."""
        if said.code not in (DONE, ROLLED_BACK):
            return []
        answer = json.loads(said.out)
        named = re.findall(r"\w+", answer.get("wait", answer)["message"]) if said.code == DONE else []
        moved = {host for host, _ in self.read_starts()}
        return [f"the wait exited with {said.code} while {host.name} served {serves or 'nothing'}" for host in self.hosts
                if (serves := self.ask_version(host)) == DOWN or (host.name in moved and serves not in (version, None))
                if host.name not in named]

    def erase_data(self) -> None:
        for path in self.folder.glob("*.tar"):
            path.unlink()


def expect_exit(said: Said, *codes: int) -> Said:
    if said.code not in codes:
        raise Violation(f"a command exited with {said.code}: {said.out[-400:]}{said.errors[-400:]}")
    return said
