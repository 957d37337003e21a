"""Sites come back at once to a hub behind one narrow line: order, shares, and the time that each says is left.

RELAY_SITES and RELAY_FILES are how many; what must hold is 10 with 10000 each, on a line of 1 MB/s.
"""
import contextlib
import hashlib
import json
import os
import socket
import statistics
import time

from support.harness import main, wait_for
from support.network import free_port
from support.relay import Link, Site

SITES = int(os.environ.get("RELAY_SITES", "3"))
FILES = int(os.environ.get("RELAY_FILES", "300"))
FULL_SIZE = SITES * FILES >= 100_000
FILE_BYTES = 2_000 if FULL_SIZE else 10_000
RATE = 1_000_000 if FULL_SIZE else 500_000  # slow enough that the line is the bound on a busy machine, too
URGENT = FILES // 10
WORKERS = 2 if FULL_SIZE else 1  # at the small size one batch can hold half of the files, and overtake another


def make_site(name: str, port: int) -> Site:
    site = Site(name)
    (site.folder / "token").write_text(token_of(name))
    site.change(peers=[{"name": "hub", "url": f"http://127.0.0.1:{port}", "token_file": str(site.folder / "token")}],
                priority=["alarms"], workers=WORKERS)
    return site


def token_of(name: str) -> str:
    return "aut_" + hashlib.sha256(name.encode()).hexdigest()[:32]


def watch(sites: list[Site]) -> tuple[dict[str, list[tuple[float, int]]], dict[str, float]]:
    """What each site foretold and when, and when it had delivered all; in seconds from now."""
    told: dict[str, list[tuple[float, int]]] = {site.name: [] for site in sites}
    ended: dict[str, float] = {}
    begin = time.monotonic()
    while len(ended) < len(sites):
        assert time.monotonic() - begin < 60 + 5 * SITES * FILES * FILE_BYTES / RATE, ended
        for site in sites:
            peer = site.status()["peers"][0]
            if peer["files"] == 0:
                ended.setdefault(site.name, time.monotonic() - begin)
            elif peer["seconds_left"]:
                told[site.name].append((time.monotonic() - begin, peer["seconds_left"]))
        time.sleep(2 if FULL_SIZE else 0.3)
    return told, ended


def check_order(hub: Site, name: str) -> None:
    """Workers send side by side, so it is the tenths that come in their order."""
    def arrival(stream: str, numbers: range) -> float:
        return statistics.median((hub.inbox / name / stream / f"{i:06}").stat().st_ctime for i in numbers)
    assert len(hub.arrived(name, "alarms")) == URGENT and len(hub.arrived(name, "logs")) == FILES - URGENT
    times = [arrival("alarms", range(URGENT)), arrival("logs", range(4 * URGENT, 5 * URGENT)), arrival("logs", range(8 * URGENT, 9 * URGENT))]
    assert times == sorted(times), (name, times)


def test_sites_share_the_line_and_know_how_long_it_takes() -> None:
    port, names = free_port(), [f"site-{i}" for i in range(SITES)]
    hosts = {name: "sha256:" + hashlib.sha256(token_of(name).encode()).hexdigest() for name in names}
    with contextlib.ExitStack() as stack:
        link = stack.enter_context(contextlib.closing(Link(port)))
        link.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)  # a line holds no megabytes
        link.rate = RATE
        hub = stack.enter_context(Site("hub", accept={"listen": f"127.0.0.1:{port}", "plain": True, "hosts": hosts}))
        sites = [stack.enter_context(make_site(name, link.port)) for name in names]
        for site in sites:
            site.relay("suspend")
            for i in range(FILES - URGENT):
                site.drop(f"{i:06}", os.urandom(FILE_BYTES), "logs")
                if i % URGENT == URGENT - 1:  # tenths are taken in their order
                    wait_for("the intake", lambda: site.queue()["scheduled"] == i + 1, 300)  # noqa: B023
            for i in range(URGENT):
                site.drop(f"{i:06}", os.urandom(FILE_BYTES), "alarms")
            wait_for("the intake", lambda: site.queue()["scheduled"] == FILES, 300)  # noqa: B023
        for site in sites:
            site.relay("resume")
        told, ended = watch(sites)
        errors = {name: statistics.median(abs(at + left - ended[name]) / (ended[name] - at) for at, left in told[name]
                                          if 0.2 < at / ended[name] < 0.6) for name in names}
        print(json.dumps({"ended_s": [round(ended[name]) for name in names], "error_percent": [round(100 * errors[name]) for name in names]}))
        for name in names:
            check_order(hub, name)
        assert min(ended.values()) > 0.7 * max(ended.values()), ended
        assert statistics.median(errors.values()) < 0.2 and max(errors.values()) < (0.2 if FULL_SIZE else 0.5), errors


if __name__ == "__main__":
    main(globals())
