"""The hosts of one case, and what the case can do to them."""
import argparse
import asyncio
import collections
import json
import pathlib
import re
import time
from collections.abc import AsyncIterator, Coroutine
from typing import Any

from artifact import COMPARE, describe_worker, write_program
from host import Host
from processes import SetupError, run
from shop import Case, Json

START_S = 120  # for all agents to reach the node, and again for all workers to answer


def name_of(case: type[Case]) -> str:
    return re.sub(r"(?<=.)(?=[A-Z])", "-", case.__name__).lower()


def period_of(case: type[Case], options: argparse.Namespace) -> int:
    return max(options.prove, case.period_min)


class Fleet:
    """One run of one case."""

    def __init__(self, case: type[Case], options: argparse.Namespace, folder: pathlib.Path, port: int) -> None:
        self.case, self.name, self.options = case(), name_of(case), options
        self.period = period_of(case, options)
        self.folder, self.port = folder, port
        self.via = "settings" if options.as_settings else case.via
        self.artifact = self.name + "-config" * (self.via == "config")
        self.roles = ["shop"] + ["neighbour"] * case.has_neighbour
        self.hosts = [Host(self, number) for number in range(options.hosts)]
        self.ended = asyncio.Event()  # the command has exited
        self.tally: collections.Counter[bool] = collections.Counter()  # requests, by whether they went well
        self.began = time.monotonic()
        self.tasks: set[asyncio.Task[Any]] = set()
        self.samples: list[Json] = []
        self.failure: BaseException | None = None

    # For cases:

    @property
    def now(self) -> float:
        return round((time.monotonic() - self.began) / self.period, 3)

    @property
    def new_share(self) -> float:
        return sum(host.is_new for host in self.hosts) / len(self.hosts)

    def spawn(self, work: Coroutine[Any, Any, Any]) -> None:
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.reap)

    def set(self, role: str = "shop", **world: Any) -> None:
        for host in self.hosts:
            host.set(role, **world)

    def pace(self, pace: float) -> None:
        for host in self.hosts:
            host.pace = pace

    async def sleep(self, periods: float) -> None:
        await asyncio.sleep(periods * self.period)

    async def suffer(self, periods: float, role: str = "shop", **world: Any) -> None:
        self.set(role, **world)
        await self.sleep(periods)
        self.set(role)

    async def moments(self) -> AsyncIterator[None]:
        while True:
            yield
            await self.sleep(1 / 60)

    async def each_reached(self) -> AsyncIterator[Host]:
        waiting = list(self.hosts)
        async for _ in self.moments():
            for host in [host for host in waiting if host.was_reached]:
                waiting.remove(host)
                yield host

    async def canary(self) -> Host:
        return await anext(self.each_reached())

    async def last_stage(self) -> None:
        async for _ in self.moments():
            if self.new_share > 0.5:
                return

    # The run:

    def reap(self, task: asyncio.Task[Any]) -> None:
        self.tasks.discard(task)
        self.failure = (not task.cancelled() and task.exception()) or self.failure

    async def pack(self, role: str, version: int) -> list[str]:
        """Builds an archive, and returns the command that releases it."""
        name = self.name if role == "shop" else f"{self.name}-{role}"
        folder = self.folder / f"{role}-{version}"
        manifest: Json = {"name": name, "version": str(version)}
        folder.mkdir()
        if role == "config":
            manifest["readers"] = [self.name]
        else:
            manifest["worker"] = describe_worker(role, self.period)
            if version == 2 or (self.via == "settings" and role == "shop"):
                self.case.describe(manifest["worker"], self.period)
            if version == 2 and self.options.compare:
                manifest["compare"] = COMPARE
            (folder / "shop.py").write_text(write_program(type(self.case) if role == "shop" else Case))
        (folder / "config.json").write_text(json.dumps({"version": version}))
        (folder / "artifact.yaml").write_text(json.dumps(manifest))
        await run("autonomy", "artifact", "build", folder, "--archive", f"{folder}.tar.gz")
        return ["autonomy", "release", f"{folder}.tar.gz", "--labels", f"case={self.name}"]

    async def boot(self) -> None:
        for host in self.hosts:
            host.boot()
        deadline = time.monotonic() + START_S
        for host in self.hosts:
            while (await run("autonomy", "fleet", "describe", host.name, check=False))[0] != 0:
                if time.monotonic() > deadline or host.agent.poll() is not None:
                    raise SetupError(f"the agent of {host.name} hasn't reached the node")
                await asyncio.sleep(1)

    async def await_service(self, role: str) -> None:
        """A release may complete without some hosts, and the case needs the old version on all."""
        deadline = time.monotonic() + START_S
        for host in self.hosts:
            while (await host.get(role, "/metrics"))[0] == 0:
                if time.monotonic() > deadline:
                    raise SetupError(f"the old version doesn't answer on {host.name}")
                await asyncio.sleep(1)

    async def install(self) -> list[str]:
        """Starts the old version everywhere, and returns the command that releases the change.

        There is no traffic yet and the mocks are healthy, so only a case's start() and tick() can affect this."""
        for role in self.roles + ["config"] * (self.via == "config"):
            await run(*await self.pack(role, 1), "--prove", "1s", "--wait", "4m")
        for role in self.roles:
            await self.await_service(role)
        if self.via == "settings":
            return ["autonomy", "settings", "set", self.name, "--labels", f"case={self.name}", "SHOP_CHANGE=on"]
        if self.via != "flag":
            return await self.pack("config" if self.via == "config" else "shop", 2)
        await run("autonomy", "flags", "define", self.name, "--type", "bool", "--default", "false", "--safe", "false")
        return ["autonomy", "flags", "release", f"{self.name}=on", "--readers", self.name]

    async def release(self, command: list[str]) -> tuple[int | None, str]:
        return await run(*command, "--prove", f"{self.period}s", "--reason", "zoo", check=False,
                         seconds=self.options.limit * self.period + 150)

    async def record(self) -> None:
        while True:
            for host in self.hosts:
                for role in self.roles:
                    self.spawn(host.measure(role))
            await self.sleep(0.1)
