#!/usr/bin/env python3
"""An agent that runs with Debian 13's libcurl follows renewed authorities without a restart.

It fetches that library with all that it needs, so it isn't in the gate:  tests/e2e/run newer_libcurl
"""
import pathlib
import shutil
import sysconfig

from support.edge import Archive, manifest
from support.harness import BIN, main, wait_for
from package.machine import CACHE, fetch, mirror, need
from agent.test_edge_fleet import fleet, publish


def loader() -> tuple[str, ...]:
    """The command that runs a program of this machine with Debian 13's libraries first."""
    need("mmdebstrap")
    root, triplet = CACHE / "trixie-libcurl", sysconfig.get_config_var("MULTIARCH")
    if not root.exists():
        fresh = root.with_suffix(".new")
        shutil.rmtree(fresh, ignore_errors=True)
        fresh.mkdir(parents=True)
        fetch(["mmdebstrap", "--variant=extract", "--include=libcurl3t64-gnutls", "trixie", str(fresh), f"deb {mirror()[0]} trixie main"],
              "fetching the libcurl of Debian 13")
        fresh.rename(root)
    libraries = root / "usr/lib" / triplet
    return str(next(libraries.glob("ld-linux*"))), "--library-path", f"{libraries}:/usr/lib/{triplet}"


def test_running_host_follows_new_authorities() -> None:
    """Each renewal ends the connection, as ten minutes would."""
    through = loader()
    with fleet(1, nodes=1, secure=True) as (cluster, (host,)):
        node = cluster.nodes[0]
        host.kill()
        host.start(through=through, program=BIN / "edged")
        for number in range(4):
            if number > 0:
                wait_for("the host's word that it has the last one", lambda: node.ask("POST", "/v1/authority", {"reason": "test"}).status == 200)
                wait_for("the node to show it", lambda: node.log().count("a new authority holds") == number)  # noqa: B023
                shutil.copy(node.folder / "security/authority.pem", cluster.security.authority)
                node.stop()
                node.start()
                cluster.wait_leader()
            archive = Archive(host.folder, manifest("tools", str(number)))
            publish(cluster, archive, None)
            wait_for(f"version {number}", lambda: (host.artifact("tools") / "current").resolve().name == archive.sha256)  # noqa: B023
        assert host.process and "trixie-libcurl/usr/lib" in next(
            line for line in pathlib.Path(f"/proc/{host.process.pid}/maps").read_text().splitlines() if "libcurl" in line)


if __name__ == "__main__":
    main(globals(), own_network=False)
