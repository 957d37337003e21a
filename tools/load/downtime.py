"""tools/bench downtime: how long a service is down in a switch, on a host with six processes and with many, beside the last release.

It runs as the first process of its own namespace, so it knows how many there are. A client asks the worker every millisecond."""
import argparse
import collections
import contextlib
import pathlib
import statistics
import subprocess
import time
from collections.abc import Iterator

from support import released
from support.edge import Archive, Host, get, manifest
from support.harness import BIN
from support.network import free_port, isolate

FEW = 6
TURNS = 3


@contextlib.contextmanager
def crowd(count: int) -> Iterator[None]:
    """Fills the host up to `count` processes, with edgectl as one of them."""
    missing = count - 1 - len(list(pathlib.Path("/proc").glob("[0-9]*")))
    with contextlib.ExitStack() as stack:
        for _ in range(missing):
            stack.callback(stack.enter_context(subprocess.Popen(["sleep", "infinity"])).kill)
        yield


def measure_switch(host: Host, port: int, version: str) -> float:
    """From the old worker's last answer to the new one's first, in ms."""
    archive = Archive(host.folder, manifest("web", version, port))
    old, last_s = get(port), time.monotonic()
    with subprocess.Popen([BIN / "edgectl", "--socket", host.state / "ctl.sock", "activate", archive.path], stdout=subprocess.DEVNULL) as switch:
        while (answer := get(port)) in ("", old):
            if switch.poll():
                raise SystemExit(f"bench: version {version} wasn't activated:\n{host.log()}")
            last_s = time.monotonic() if answer else last_s
            time.sleep(0.001)
        return 1000 * (time.monotonic() - last_s)


def measure_turn(program: pathlib.Path, count: int, switches: int) -> list[float]:
    host, port = Host([]), free_port()
    with contextlib.ExitStack() as stack:
        stack.push(host)
        host.start(program=program)
        measure_switch(host, port, "0")
        with crowd(count):
            times = [measure_switch(host, port, str(number + 1)) for number in range(switches)]
        subprocess.run([BIN / "edgectl", "--socket", host.state / "ctl.sock", "uninstall", "web"], stdout=subprocess.DEVNULL, check=True)
    return times


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/bench downtime", description=__doc__)
    parser.add_argument("--processes", type=int, choices=range(FEW + 1, 10001), metavar="N", default=1500)
    parser.add_argument("--switches", type=int, choices=range(1, 101), metavar="N", default=7, help=f"in each of {TURNS} turns")
    options = parser.parse_args()
    sides = {"this tree": BIN / "edged", released.releases()[-1].name: released.last_released("edged")}
    isolate()
    times: dict[tuple[str, int], list[float]] = collections.defaultdict(list)
    for _ in range(TURNS):
        for count in FEW, options.processes:
            for side, program in sides.items():
                times[side, count] += measure_turn(program, count, options.switches)
    print(f"{'median downtime, ms':20}{f'{FEW} processes':>16}{f'{options.processes} processes':>16}{'ratio':>8}")
    for side in sides:
        few, many = (statistics.median(times[side, count]) for count in (FEW, options.processes))
        print(f"{side:20}{few:16.1f}{many:16.1f}{many / few:8.2f}")


if __name__ == "__main__":
    main()
