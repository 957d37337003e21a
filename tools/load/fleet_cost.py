"""tools/bench fleet: what a real fleet costs its nodes and its links, beside the last release. docs/benchmarks.md has the method."""
import argparse
import asyncio
import asyncio.sslproto
import contextlib
import json
import pathlib
import resource
import signal
import statistics
import subprocess
import sys
import tempfile

from support import released
from support.harness import ROOT, Skip
from light_host import WAIT_S, Json
from support.network import isolate
from real_fleet import ARTIFACTS, OLD, YOUNG, Fleet

MEASUREMENTS = ("idle", "flag", "history", "ten", "switch")
REST_S = 8
DAY_MB = 86400 / WAIT_S / 1e6  # from the bytes of one poll
# name, title, the windows that it is the median of, their figure, and a factor
ROWS = (("flag_kb", "to a host for one changed flag, kB", "flag", "received_bytes", 0.001),
        ("flag_cpu_s", "CPU for a flag change, s", "flag", "added_cpu_s", 1),
        ("switch_cpu_s", "CPU for a kill switch, s", "switch", "added_cpu_s", 1),
        ("idle_mb", "an idle host's traffic, MB a day", "idle", "payload_bytes", DAY_MB),
        ("idle_packets_mb", "  with TCP and IP headers", "idle", "packet_bytes", DAY_MB),
        ("idle_cpu_s", "CPU with idle hosts, s a minute", "idle", "cores", 60),
        ("rest_cpu_s", "CPU without hosts, s a minute", "rest", "cores", 60),
        ("young_cpu_s", "CPU for a release and its rollback, s", "young", "added_cpu_s", 1),
        ("old_cpu_s", "  after earlier releases", "old", "added_cpu_s", 1),
        ("history_ratio", "  as a multiple of the new artifact's", "old", "of_young", 1),
        ("ten_cpu_s", "CPU for ten releases at once, s", "ten", "added_cpu_s", 1))
Windows = dict[str, list[Json]]


async def measure_idle(fleet: Fleet) -> Json:
    """The window has a later request on each connection after a change: the first two aren't typical."""
    fleet.shared.spreads = True
    await fleet.change_flag()
    fleet.shared.spreads = False
    await asyncio.sleep(2 * WAIT_S + 3)
    fleet.say("idle begins")
    return await fleet.count_traffic(fleet.measure(asyncio.sleep(WAIT_S)))


async def measure_changes(fleet: Fleet, options: argparse.Namespace) -> Windows:
    """Kill switches come last, because they stay active."""
    windows: Windows = {"flag": [], "switch": []}
    for _ in range(options.rounds if "flag" in options.rows else 0):
        await fleet.restart_waits()
        windows["flag"].append(await fleet.count_traffic(fleet.measure_change("flag", fleet.change_flag())))
    if "history" in options.rows:
        for title, name in ("young", YOUNG), ("old", OLD):
            await fleet.restart_waits()
            windows[title] = [await fleet.measure_change(title, fleet.release_and_roll_back(name))]
        windows["old"][0]["of_young"] = divide(windows["old"][0]["added_cpu_s"], windows["young"][0]["added_cpu_s"])
    if "ten" in options.rows:
        await fleet.restart_waits()
        windows["ten"] = [await fleet.measure_change("ten", fleet.release(ARTIFACTS))]
    for turn in range(options.rounds if "switch" in options.rows else 0):
        await fleet.restart_waits()
        activation = fleet.change("POST", f"/v1/kill-switches/stop-{turn}/activate")
        windows["switch"].append(await fleet.measure_change("switch", fleet.deliver_flags(activation)))
    return windows


async def prepare(fleet: Fleet, options: argparse.Namespace) -> Windows:
    await asyncio.sleep(2)
    rest = await fleet.measure(asyncio.sleep(REST_S))
    fleet.rest_cores = rest["cores"]
    await fleet.prepare(options.history, max(1, fleet.size * options.history_percent // 100))
    for turn in range(options.rounds):
        await fleet.change("PUT", f"/v1/kill-switches/stop-{turn}", flags=[f"feature-{2 * turn + 1}"])
    await fleet.settle()
    return {"rest": [rest]}


async def measure_fleets(programs: dict[str, pathlib.Path], options: argparse.Namespace) -> list[Json]:
    """All are prepared and left idle at the same time. They take turns for the changes, the largest first, and each stops after its turn."""
    async with contextlib.AsyncExitStack() as stack:
        fleets = [Fleet(await stack.enter_async_context(contextlib.AsyncExitStack()), side, size, folder, options.bin / "sample-worker")
                  for size in reversed(options.hosts) for side, folder in programs.items()]
        results = await asyncio.gather(*(prepare(fleet, options) for fleet in fleets))
        if "idle" in options.rows:
            for windows, idle in zip(results, await asyncio.gather(*map(measure_idle, fleets))):
                windows["idle"] = [idle]
        for windows, fleet in zip(results, fleets):
            windows.update(await measure_changes(fleet, options))
            await fleet.wait_for_agent()
            await fleet.stack.aclose()
    return [{"side": fleet.side, "hosts": fleet.size, "version": fleet.shared.version, "windows": windows}
            for windows, fleet in zip(results, fleets)]


def divide(above: float | None, below: float | None) -> float | None:
    return above / below if above is not None and below else None


def summarise(runs: list[Json], sizes: list[int], sides: list[str]) -> Json:
    rows = {}
    for name, title, window, figure, factor in ROWS:
        if not runs[0]["windows"].get(window):
            continue
        cells: Json = {str(size): {} for size in sizes}
        for run in runs:
            values = [one[figure] * factor for one in run["windows"][window] if one.get(figure) is not None]
            cells[str(run["hosts"])][run["side"]] = statistics.median(values) if values else None
        for cell in cells.values() if len(sides) > 1 else ():
            cell["ratio"] = divide(cell["tree"], cell["released"])
        growth = {side: divide(cells[str(sizes[-1])][side], cells[str(sizes[0])][side]) for side in sides if len(sizes) > 1}
        rows[name] = {"title": title, "hosts": cells, "growth": growth}
    return rows


def print_table(rows: Json) -> None:
    for number, row in enumerate(rows.values()):
        groups = {**{f"{size} hosts": cell for size, cell in row["hosts"].items()}, "growth": row["growth"]}
        if number == 0:
            print(" " * 38 + "".join(f"{title:>{10 * len(cell)}}" for title, cell in groups.items() if cell))
            print(" " * 38 + "".join(f"{side:>10}" for cell in groups.values() for side in cell))
        values = [value for cell in groups.values() for value in cell.values()]
        print(f"{row['title']:38}" + "".join(f"{'?':>10}" if value is None else f"{value:10.3f}" for value in values))


def read_options() -> argparse.Namespace:
    def numbers(text: str) -> list[int]:
        return sorted({int(word) for word in text.split(",")})

    def words(text: str) -> list[str]:
        return list(dict.fromkeys(text.split(",")))

    def folder(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()
    parser = argparse.ArgumentParser(prog="tools/bench fleet", usage="see tools/bench --help", add_help=False)
    parser.add_argument("--hosts", type=numbers, default=[200, 2000])
    parser.add_argument("--rows", type=words, default=MEASUREMENTS)
    parser.add_argument("--sides", type=words, default=["tree", "released"])
    parser.add_argument("--history", type=int, default=64)
    parser.add_argument("--history-percent", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--output", choices=("text", "json"), default="text")
    for name in "--bin", "--released-bin", "--work":
        parser.add_argument(name, type=folder)
    options = parser.parse_args()
    for name, given, known in ("rows", options.rows, MEASUREMENTS), ("sides", options.sides, ("tree", "released")):
        if not set(given) <= set(known):
            parser.error(f"--{name} takes {', '.join(known)}")
    for name, counts, most in (("hosts", options.hosts, 10000), ("history", [options.history], 1000), ("rounds", [options.rounds], 50),
                               ("history-percent", [options.history_percent], 100)):
        if not all(1 <= count <= most for count in counts):
            parser.error(f"--{name} is not within 1 .. {most}")
    return options


def find_programs(options: argparse.Namespace) -> dict[str, pathlib.Path]:
    if not options.bin:
        build = ". tools/lib.sh; need_packages; build release autonomyd edged sample-worker"
        subprocess.run(["bash", "-ec", build, "bench"], cwd=ROOT, stdout=sys.stderr, check=True)
        options.bin = ROOT / "build/release/bin"
    if "released" in options.sides and not options.released_bin:
        options.released_bin = released.last_released("edged", preset="release").parent
    return {side: options.bin if side == "tree" else options.released_bin for side in options.sides}


def main() -> None:
    options = read_options()
    programs = find_programs(options)
    isolate()
    if options.work:
        options.work.mkdir(parents=True, exist_ok=True)
        tempfile.tempdir = str(options.work)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    setattr(asyncio.sslproto.SSLProtocol, "max_size", 32768)  # else each connection has a buffer of 256 KiB
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.redirect_stdout(sys.stderr):
        runs = asyncio.run(measure_fleets(programs, options))
    rows = summarise(runs, options.hosts, options.sides)
    with contextlib.redirect_stdout(sys.stderr if options.output == "json" else sys.stdout):
        print_table(rows)
    if options.output == "json":
        print(json.dumps({"history": options.history, "history_percent": options.history_percent, "rows": rows, "runs": runs}, indent=2))


try:
    main()
except KeyboardInterrupt:
    sys.exit(130)
except (OSError, EOFError, RuntimeError, Skip, subprocess.CalledProcessError) as error:
    print(f"bench: {error}", file=sys.stderr)
    sys.exit(3)
