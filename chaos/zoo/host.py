"""One host of a case: a real agent, its mocks, and clients that check every answer."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import json
import os
import pathlib
import random
import signal
import subprocess
import time
from typing import TYPE_CHECKING, Any

from processes import SetupError, signal_keepers
from shop import Json, chance

if TYPE_CHECKING:
    from fleet import Fleet

REQUESTS = 240  # for each host and period
ROUTES = {"/item": 79, "/search": 18, "/gone": 2, "/checkout": 1}  # percent of them; /gone is a rightful 404
PATIENCE = 5  # seconds, after which a client gives up


class Host:
    """An agent, and the clients of its services."""

    def __init__(self, fleet: Fleet, number: int) -> None:
        self.fleet, self.name = fleet, f"{fleet.name}-h{number + 1}"
        self.folder = fleet.folder / f"h{number + 1}"
        self.ports = {"shop": fleet.port + 2 * number, "neighbour": fleet.port + 2 * number + 1}
        self.pace: float = 1  # a factor on its traffic
        self.lost: float = 0  # the share of its traffic that never arrives
        self.worlds: dict[str, Json] = {}
        self.idle: dict[str, list[tuple[asyncio.StreamReader, asyncio.StreamWriter]]] = collections.defaultdict(list)
        self.work = self.folder / "work"  # confined workers can't create files beside state_dir
        self.work.mkdir(parents=True)
        values = {"FOLDER": str(self.work), **{role.upper(): str(port) for role, port in self.ports.items()}}
        (self.folder / "edged.yaml").write_text(json.dumps({
            "name": self.name, "labels": {"case": fleet.name}, "urls": [os.environ["AUTONOMY_ORCHESTRATOR_URL"]],
            "state_dir": str(self.folder / "state"), "run_dir": str(self.folder), "log": "file", "values": values,
            "flags": {"listen": "off"}}))

    @property
    def was_reached(self) -> bool:
        return (self.work / "reached").exists()

    @property
    def is_new(self) -> bool:
        name, state = self.fleet.name, self.folder / "state"
        try:
            if self.fleet.via == "settings":
                return (self.work / "shop.setting").read_text() != ""
            if self.fleet.via == "flag":
                flag = json.loads((state / "flags.json").read_bytes())["flags"][name]
                return flag["variants"][flag["defaultVariant"]]
            return json.loads((state / f"artifacts/{self.fleet.artifact}/current/config.json").read_bytes())["version"] == 2
        except (OSError, KeyError):
            return False

    def set(self, role: str = "shop", **world: Any) -> None:
        """Replaces what the mocks do to a service: `failing`, `delay`, `unhealthy`, or a key of the case's own."""
        if world != self.worlds.get(role, {}):
            self.worlds[role] = world
            (self.work / "world.tmp").write_text(json.dumps(world))
            (self.work / "world.tmp").rename(self.work / f"{role}.world")

    def boot(self) -> None:
        self.agent = subprocess.Popen(["edged", "--config", self.folder / "edged.yaml"], start_new_session=True,
                                      stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    async def halt(self) -> None:
        self.agent.kill()
        await asyncio.to_thread(self.agent.wait)
        for connections in self.idle.values():
            for _, writer in connections:
                writer.close()
        self.idle.clear()

    async def reboot(self, seconds: float) -> None:
        await self.halt()
        await signal_keepers(self.folder, signal.SIGKILL)
        await asyncio.sleep(seconds)
        self.boot()

    async def get(self, role: str, target: str) -> tuple[int, bytes]:
        """Returns the status, or 0 without an answer, and the body."""
        idle, writer = self.idle[role], None
        while idle and idle[-1][0].at_eof():
            idle.pop()[1].close()
        try:
            async with asyncio.timeout(PATIENCE):
                reader, writer = idle.pop() if idle else await asyncio.open_connection("127.0.0.1", self.ports[role])
                writer.write(f"GET {target} HTTP/1.1\r\nHost: shop\r\n\r\n".encode())
                head = (await reader.readuntil(b"\r\n\r\n")).split()
                body = await reader.readexactly(int(head[-1]))
        except (OSError, EOFError):
            if writer:
                writer.close()
            return 0, b""
        idle.append((reader, writer))
        return int(head[1]), body

    async def visit(self, role: str, route: str) -> None:
        key, tally = random.randrange(1, 10000), self.fleet.tally
        code, body = (0, b"") if chance(self.lost) else await self.get(role, f"{route}?id={key}")
        tally[code == 404 if route == "/gone" else code == 200 and json.loads(body)["price"] == key * 7] += 1

    async def send_traffic(self, role: str, routes: dict[str, int]) -> None:
        """Arrivals are random, and don't wait for answers."""
        due = time.monotonic()
        while True:
            pace = max(self.pace, 1)
            due += random.expovariate(REQUESTS * pace) * self.fleet.period
            if due > time.monotonic():
                await asyncio.sleep(due - time.monotonic())
            if time.monotonic() > due + self.fleet.period / 5:
                raise SetupError("this machine is too busy to send the traffic; lower --jobs, or raise --prove")
            if chance(self.pace / pace):
                self.fleet.spawn(self.visit(role, random.choices(list(routes), list(routes.values()))[0]))

    async def measure(self, role: str) -> Json:
        """What an agent could know of a service."""
        sample: Json = {"time": self.fleet.now, "host": self.name, "role": role, "is_new": self.is_new,
                        "probe_ok": not self.worlds.get(role, {}).get("unhealthy")}
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.work / f"{role}.pid").read_text())
            process = pathlib.Path(f"/proc/{pid}")
            stat = (process / "stat").read_text().rpartition(")")[2].split()
            sample.update(pid=pid, cpu=(int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK"), threads=int(stat[17]),
                          memory=int(stat[21]) * os.sysconf("SC_PAGESIZE"), files=len(os.listdir(process / "fd")),
                          written=int((process / "io").read_text().split()[3]))
        code, page = await self.get(role, "/metrics")
        series = (line.split() for line in page.decode().splitlines() if line[0] != "#")
        sample.update(metrics={name: float(value) for name, value in series}, probe_ok=sample["probe_ok"] and code == 200)
        self.fleet.samples.append(sample)
        return sample
