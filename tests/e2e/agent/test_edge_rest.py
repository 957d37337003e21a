"""An agent with nothing to do sleeps, and what it has to notice wakes it.

Probes and checks of files are an hour apart here, so that only an event can end a rest."""
import contextlib
import json
import os
import pathlib
import signal
import time

from support.edge import Archive, Host, edgectl, fleet, manifest
from support.harness import main, wait_for
from support.network import free_port
from support.relay import with_endpoint

LIMITS = {"crash_seconds": 1, "verify_seconds": 3600}


def count_wakes(pids: list[int]) -> int:
    """How often their threads have gone to sleep."""
    count = 0
    for pid in pids:
        for thread in pathlib.Path(f"/proc/{pid}/task").glob("*"):
            with contextlib.suppress(OSError):
                count += int((thread / "status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
    return count


def wait_for_rest(host: Host, seconds: float, wakes_max: int = 0) -> None:
    """Of the agent and its keepers. A thread that wakes more often never lets this end; a busy machine only delays it."""
    assert host.process
    pids = [host.process.pid, *host.processes("keeper")]
    counts: list[tuple[float, int]] = []

    def rests() -> bool:
        time.sleep(0.08)
        now, count = time.monotonic(), count_wakes(pids)
        counts.append((time.monotonic(), count))
        return any(then <= now - seconds and 0 <= count - before <= wakes_max for then, before in counts)
    wait_for(f"{seconds} s with at most {wakes_max} wake-ups", rests)


def web(host: Host) -> Archive:
    """Its worker doesn't start while there is a file `down` in its data, and it outlives a keeper that is killed."""
    port = free_port()
    about = manifest("web", "1", port, probe={"http": f"http://127.0.0.1:{port}/health", "every": "1h"},
                     command=["/bin/sh", "-c", f'test ! -e "$EDGED_DATA/down" && exec setpriv --pdeathsig clear bin/worker --port {port}'])
    return Archive(host.folder, about)


def is_well(host: Host) -> bool:
    return bool(json.loads(edgectl(host, "status", "--output", "json"))["artifacts"][0]["well"])


def test_connected_agent_sleeps_until_an_offer_comes() -> None:
    with fleet(limits=LIMITS, flags={"listen": f"127.0.0.1:{free_port()}"}) as (plane, host):
        plane.want(web(host).offer("o1"))
        plane.wait_runs("web", "1")
        wait_for_rest(host, 1.2)
        plane.want(Archive(host.folder, manifest("web", "2")).offer("o2"))
        plane.wait_runs("web", "2")


def test_end_of_a_worker_or_its_keeper_ends_the_rest() -> None:
    with Host([], limits=LIMITS) as host:
        edgectl(host, "activate", str(web(host).path))
        wait_for_rest(host, 0.7)
        down = host.artifact("web") / "data/down"
        down.touch()
        os.kill(host.processes()[0], signal.SIGKILL)
        wait_for("the agent to miss the worker", lambda: not is_well(host))
        down.unlink()
        edgectl(host, "restart", "web")

        wait_for_rest(host, 0.7)
        keeper = host.processes("keeper")[0]
        os.kill(keeper, signal.SIGKILL)
        wait_for("another keeper", lambda: set(host.processes("keeper")) - {keeper})


def test_relay_with_nothing_to_send_wakes_once_a_second() -> None:
    with with_endpoint() as (here, _):
        here.drop("first", b"1")
        here.wait_delivered(1)
        wait_for_rest(here, 1.5, wakes_max=3)  # one more is for RocksDB
        here.drop("second", b"2")
        here.wait_delivered(2)
        assert here.stop() == 0


main(globals())
