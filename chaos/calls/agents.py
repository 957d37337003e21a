"""Hosts: versions come and go back, and flags arrive, while the disk fails under an agent or its keepers."""
import contextlib
import functools
import http.client
import http.server
import json
import os
import signal
import threading

from support.edge import Archive, ControlPlane, Host, add_file, get, manifest
from support.network import free_port
from scenario import FLAG, SETTINGS, Cluster, Json, Scenario, ask, leads

NAME = "shop"


class Agent(Scenario):
    """A host with a worker, which serves all the time: a version that can't come leaves the one before."""
    about = "a host gets a new version"
    program = "edged"
    modes = ("eio", "enospc", "partial", "enospc-on")
    word = "--config"  # the agent's own calls; its keepers have another first argument

    def prepare(self) -> None:
        self.plane, self.port, self.offers = ControlPlane(), free_port(), 0
        self.host = Host([self.plane.url], self.folder)
        self.start()
        self.running = self.next_version()
        self.plane.want(self.running.offer("first"))
        assert self.until(lambda: self.runs(self.running), 20), self.host.log()

    def close(self) -> None:
        self.host.clean()
        self.plane.close()

    def start(self) -> None:
        (self.host.state / "ctl.sock").unlink(missing_ok=True)
        self.host.start(self.fault.environment(self.host.state, self.word), wait=False)

    def next_version(self) -> Archive:
        self.offers += 1
        return Archive(self.folder, manifest(NAME, str(self.offers), self.port))

    def runs(self, archive: Archive) -> bool:
        return get(self.port).startswith(f"{NAME} {archive.about['version']},")

    def next_offer(self) -> tuple[Archive, Json]:
        archive = self.next_version()
        return archive, archive.offer(str(self.offers))

    def told(self, offer: Json) -> str:
        """What the host says of it."""
        said = self.plane.artifact(offer["name"])
        return "unknown" if said.get("offer_id") != offer["offer_id"] else "refused" if said["failed"] else "done"

    def disturb(self) -> None:
        """What else happens while the disk fails."""

    def play(self) -> None:
        archive, offer = self.next_offer()
        with self.fault.armed():
            self.plane.want(offer)
            self.disturb()
            self.until(lambda: self.told(offer) != "unknown" or self.has_ended(), 6)
            self.must(self.until(lambda: get(self.port), 5), "DOWN: nothing serves while the disk fails")
        first = self.told(offer)
        self.outcome = f"{first}: {self.plane.artifact(NAME).get('detail', '')[:200]}"
        self.restart()
        self.must(self.until(lambda: self.told(offer) != "unknown", 20), f"NEVER TOLD: {self.host.log()[-900:]}")
        told = self.told(offer)
        self.must(first in ("unknown", told), f"told {first}, and after a restart {told}")
        wanted = self.running if told == "refused" else archive
        self.must(self.until(lambda: self.runs(wanted), 10), f"WRONG VERSION: {get(self.port)!r}, told {told}")
        self.running = wanted

    def has_ended(self) -> bool:
        return self.host.process is not None and self.host.process.poll() is not None

    def restart(self) -> None:
        """On a disk that is well again."""
        assert self.host.process
        code, heard = self.host.process.poll(), len(self.plane.reports)
        self.must(code is None or code >= 0, f"CRASHED: {code}: {self.host.log()[-600:]}")
        if code is None:
            self.host.kill(signal.SIGKILL if self.fault.mode.startswith("eio") else signal.SIGTERM)
        self.start()
        self.until(lambda: len(self.plane.reports) > heard + 1, 10)


class Revert(Agent):
    about = "a host goes back to the version before"

    def prepare(self) -> None:
        super().prepare()
        second, offer = super().next_offer()
        self.versions = (self.running, second)
        self.plane.want(offer)
        assert self.until(lambda: self.runs(second) and self.told(offer) == "done", 20), self.host.log()
        self.running = second

    def next_offer(self) -> tuple[Archive, Json]:
        self.offers += 1
        wanted = next(version for version in self.versions if version is not self.running)
        return wanted, wanted.offer(f"back-{self.offers}", action="revert", url=None, sha256=None)


class Keeper(Agent):
    """The worker is killed, too: the keeper starts it again, and writes down how it ended."""
    about = "the keeper of a worker can't write"
    word = "keep"

    def disturb(self) -> None:
        for worker in self.host.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker, signal.SIGKILL)


class Restart(Agent):
    about = "an agent starts again, and its worker runs on"
    reads = True

    def play(self) -> None:
        self.restart()
        serving, said = get(self.port), self.plane.artifact(NAME)
        self.host.kill()
        with self.fault.armed():
            heard = len(self.plane.reports)
            self.start()
            self.until(lambda: len(self.plane.reports) > heard + 1 or self.has_ended(), 5)
            self.must(get(self.port) == serving, f"DISTURBED: {serving!r} served, now {get(self.port)!r}")
        self.outcome = "ended" if self.has_ended() else f"told {self.plane.artifact(NAME).get('version')}"
        self.restart()
        self.must(self.until(lambda: self.plane.artifact(NAME).get("version") == said["version"], 10), f"FORGOTTEN: {self.plane.artifact(NAME)}")
        self.must(get(self.port) == serving, f"DISTURBED: {serving!r} served, now {get(self.port)!r}")


class Download(Agent):
    """Files alone, over HTTP: they are whole, or not there."""
    about = "a host downloads files"

    def prepare(self) -> None:
        super().prepare()
        handler = functools.partial(QuietHandler, directory=str(self.folder))
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        super().close()
        self.server.shutdown()
        self.server.server_close()

    def play(self) -> None:
        self.offers += 1
        content = os.urandom(300_000)
        archive = Archive(self.folder, manifest("files", str(self.offers)), lambda tar: add_file(tar, "data", content))
        offer = archive.offer(str(self.offers), url=f"http://127.0.0.1:{self.server.server_address[1]}/{archive.path.name}")
        current = self.host.artifact("files") / "current/data"
        with self.fault.armed():
            self.plane.want(offer)
            self.until(lambda: self.told(offer) != "unknown" or self.has_ended(), 6)
        first = self.told(offer)
        self.outcome = f"{first}: {self.plane.artifact('files').get('detail', '')[:200]}"
        self.restart()
        self.must(self.until(lambda: self.told(offer) != "unknown", 20), f"NEVER TOLD: {self.host.log()[-900:]}")
        try:
            there = current.read_bytes() == content
        except FileNotFoundError:
            there = False
        self.must((self.told(offer) == "done") == there, f"{'HAPPENED' if there else 'LOST'}: told {first}, then {self.told(offer)}")


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
        pass


class Flags(Scenario):
    """A kill switch that a host is said to have holds there after a restart, though no node answers then."""
    about = "a kill switch reaches a host"
    program = "edged"
    number = 0

    def prepare(self) -> None:
        self.cluster, self.port = Cluster(1, SETTINGS, self.folder / "cluster", secure=False), free_port()
        self.node = self.cluster.nodes[0]
        self.node.start()
        assert self.until(lambda: leads(self.node), 20), self.node.log()
        self.host = Host([self.node.url], self.folder, flags={"listen": f"127.0.0.1:{self.port}"})
        self.host.start(self.fault.environment(self.host.state), wait=False)

    def close(self) -> None:
        self.host.clean()
        self.node.kill()

    def value(self, key: str) -> str:
        """What a program of the host gets; "": no answer yet."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=5)
        try:
            connection.request("POST", f"/ofrep/v1/evaluate/flags/{key}", json.dumps({"context": {}}))
            return str(json.loads(connection.getresponse().read()).get("value", ""))
        except (OSError, ValueError, http.client.HTTPException):
            return ""
        finally:
            connection.close()

    def reached(self, switch: str) -> bool:
        reach = ask(self.node, "GET", f"/v1/kill-switches/{switch}/reach").body
        return bool(reach["active"] and reach["hosts"] == 1 and reach["hosts_behind"] == 0)

    def play(self) -> None:
        self.number += 1
        key = f"p{self.number}"
        assert ask(self.node, "PUT", f"/v1/flags/{key}.x/definition", FLAG).kind == "done"
        assert ask(self.node, "PUT", f"/v1/kill-switches/{key}", {"prefix": f"{key}.", "reason": "r"}).kind == "done"
        assert self.until(lambda: self.value(f"{key}.x") == "d", 20), self.host.log()
        with self.fault.armed():
            assert ask(self.node, "POST", f"/v1/kill-switches/{key}/activate", {"reason": "r"}).kind == "done"
            told = self.until(lambda: self.reached(key), 2)
            self.must(not told or self.value(f"{key}.x") == "s", "LOST at once")
        self.outcome = "told as there" if told else "not told as there"
        assert self.host.process
        code = self.host.process.poll()
        self.must(code is None or code >= 0, f"CRASHED: {code}: {self.host.log()[-600:]}")
        if code is None:
            self.host.kill()
        self.node.process.send_signal(signal.SIGSTOP)
        (self.host.state / "ctl.sock").unlink(missing_ok=True)
        self.host.start(self.fault.environment(self.host.state), wait=False)
        self.until(lambda: self.value(f"{key}.x"), 10)
        self.must(not told or self.value(f"{key}.x") == "s", f"LOST after a restart: {self.value(f'{key}.x')!r}")
        self.node.process.send_signal(signal.SIGCONT)
        self.must(self.until(lambda: self.value(f"{key}.x") == "s", 20), f"NEVER THERE: {self.host.log()[-600:]}")
