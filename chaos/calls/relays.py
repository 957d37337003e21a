"""Files on their way from one agent to another, while the disk of one of them fails."""
import signal

from support.network import free_port
from support.relay import Site, hub_settings, peer_settings
from scenario import Scenario


class Sender(Scenario):
    """A file that was dropped arrives once, and whole."""
    about = "an agent takes a file and sends it"
    program = "edged"
    modes = ("eio", "enospc", "partial", "enospc-on")
    victim = 0
    number = 0

    def prepare(self) -> None:
        port = free_port()
        (self.folder / "hub").mkdir()
        (self.folder / "web").mkdir()
        self.hub = Site("hub", self.folder / "hub", **hub_settings(port))
        self.web = Site("web-1", self.folder / "web", peers=[peer_settings(self.folder, port)])
        self.sites = (self.web, self.hub)
        self.failing = self.sites[self.victim]
        for site in self.sites:
            self.start(site)

    def close(self) -> None:
        for site in self.sites:
            site.clean()

    def start(self, site: Site) -> None:
        site.start(self.fault.environment(site.state) if site is self.failing else None, wait=False)
        assert self.until(site.listens, 20), site.log()

    def arrived(self, content: bytes) -> int:
        """How many files have it."""
        return sum(one == content for one in self.hub.arrived().values())

    def play(self) -> None:
        self.number += 1
        content = f"the content of {self.number}\n".encode() * 20_000
        with self.fault.armed():
            self.web.drop(f"report-{self.number}", content)
            there = self.until(lambda: self.arrived(content), 2)
            self.until(lambda: not self.web.copies(), 1)  # what the other end has is forgotten here
        self.outcome = "arrived" if there else "not yet there"
        assert self.failing.process
        code = self.failing.process.poll()
        self.must(code is None or code >= 0, f"CRASHED: {code}: {self.failing.log()[-600:]}")
        if code is None:
            self.failing.kill(signal.SIGKILL if self.fault.mode.startswith("eio") else signal.SIGTERM)
        self.start(self.failing)
        self.must(self.until(lambda: self.arrived(content), 15), f"LOST: {self.web.relay('status')}")
        self.until(lambda: not self.web.copies(), 5)
        self.must(self.arrived(content) == 1, f"TWICE: {sorted(self.hub.arrived())}")


class Receiver(Sender):
    about = "an agent takes a file from another one"
    victim = 1
