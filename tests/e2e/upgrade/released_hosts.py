"""Two hosts as a release leaves them in tests/released/VERSION/hosts-*.tar.xz: `web-1` runs a worker and relays files, `hub` takes them.

populate.py makes the folders with the release's programs; test_released.py goes on in them with those under test.
"""
import contextlib
import json
import os
import pathlib
import signal
from collections.abc import Iterable, Iterator
from typing import Any

from support.edge import Archive, Host, manifest
from support.harness import wait_for
from support.network import free_port
from support.relay import Site, hub_settings, peer_settings

ARTIFACT, RUNS, BEFORE = "shop", "2", "1"
FLAG = "new-checkout"
STATES = "stopped", "killed"


def version(folder: pathlib.Path, number: str) -> Archive:
    about = json.dumps(manifest(ARTIFACT, number, 1))
    return Archive(folder, json.loads(about.replace("127.0.0.1:1/", "127.0.0.1:${PORT}/").replace('"--port", "1"', '"--port", "${PORT}"')))


def end_hosts(hosts: Iterable[Host], killed: bool) -> None:
    """Each one's agent first; then whatever else runs there."""
    for host in hosts:
        if killed:
            host.clean()
        elif host.process and host.process.poll() is None:
            assert host.stop() == 0, host.log()[-2000:]
        for keeper in host.processes("keeper"):
            os.kill(keeper, signal.SIGTERM)
        wait_for("keepers and workers to end", lambda h=host: not h.processes("keeper") + h.processes())


class Pair:
    """Both hosts below one folder, with ports that are free now."""

    def __init__(self, folder: pathlib.Path, urls: list[str]) -> None:
        for name in ("web-1", "hub"):
            (folder / name).mkdir(parents=True, exist_ok=True)
        port, self.port, self.flags_port = free_port(), free_port(), free_port()
        self.hub = Site("hub", folder / "hub", **hub_settings(port))
        self.web = Site("web-1", folder / "web-1", peers=[peer_settings(folder / "web-1", port)])
        settings: dict[str, Any] = json.loads(self.web.config.read_text())
        settings |= {"urls": urls, "values": {"PORT": str(self.port)}, "flags": {"listen": f"127.0.0.1:{self.flags_port}"}}
        self.web.config.write_text(json.dumps(settings))

    @contextlib.contextmanager
    def running(self) -> Iterator["Pair"]:
        with self.hub, self.web:
            yield self
