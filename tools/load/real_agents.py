"""tools/bench agents: what real agents cost the nodes, beside as many of the light hosts that tools/bench fleet uses in their place.

There are only a few flags and one artifact, so that the cost of each host isn't lost in that of the change itself."""
import argparse
import asyncio
import contextlib
import json
import secrets
import statistics
from collections.abc import Awaitable

from support.edge import Host, text_of
from support.harness import BIN, PEOPLE
from light_host import Json
from support.network import free_port, isolate
from real_fleet import YOUNG, Fleet, define_flag

ROUNDS = 3
SETTLE_S = 2.5  # longer than a pause after an offer


class LightFleet(Fleet):
    async def settle(self) -> None:
        """Until most hosts have stopped asking."""
        while True:
            syncs = self.count_syncs()
            await asyncio.sleep(SETTLE_S)
            if self.count_syncs() <= syncs + self.size // 5:
                return

    def count_syncs(self) -> int:
        lines = "".join(node.ask("GET", "/metrics").body.decode() for node in self.cluster.nodes).splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith("autonomy_http_requests_total") and '/sync"' in line)

    async def measure_hosts(self, change: Awaitable[None]) -> Json:
        async def change_and_settle() -> None:
            await change
            await self.settle()
        syncs = self.count_syncs()
        figures = await self.measure(change_and_settle())
        return {"syncs": (self.count_syncs() - syncs) / self.size, "CPU, ms": 1000 * figures["added_cpu_s"] / self.size}

    async def measure_all(self) -> dict[str, list[Json]]:
        await self.change("PUT", f"/v1/roles/{PEOPLE[0]}/admin")
        await self.change("POST", "/v1/flag-definitions", flags={f"feature-{i}": define_flag(i) for i in range(2 * ROUNDS + 1)})
        for turn in range(ROUNDS):
            await self.change("PUT", f"/v1/kill-switches/stop-{turn}", flags=[f"feature-{2 * turn + 1}"])
        await self.settle()
        self.rest_cores = (await self.measure(self.settle()))["cores"]
        self.stack.push_async_callback(self.stop_hosts)
        await self.grow(self.size)
        await self.release([YOUNG])
        await self.settle()
        self.shared.hurries = False
        return {"a flag": [await self.measure_hosts(self.change_flag()) for _ in range(ROUNDS)],
                "a kill switch": [await self.measure_hosts(self.deliver_flags(self.change("POST", f"/v1/kill-switches/stop-{turn}/activate")))
                                  for turn in range(ROUNDS)],
                "a release and its rollback": [await self.measure_hosts(self.release_and_roll_back(YOUNG))]}


class RealFleet(LightFleet):
    def find_port(self, name: str) -> str:
        return "${PORT}"

    async def grow(self, count: int) -> None:
        self.agents = []
        for number in range(count):
            name, token = f"web-{number:05}", f"aut_{secrets.token_hex(32)}"
            async with self.connect() as link:
                await self.enrol(link, name, token)
            (path := self.cluster.folder / f"{name}.token").touch(0o600)
            path.write_text(token)
            self.agents.append(self.stack.enter_context(Host([node.url for node in self.cluster.nodes], name=name, token_file=str(path),
                                                             ca_file=str(self.cluster.security.authority), values={"PORT": str(free_port())})))
        await self.wait_for("the agents' first flags", lambda: "" not in self.read_flags())

    def read_flags(self) -> set[str]:
        return {text_of(host.state / "flags.json") for host in self.agents}

    async def deliver_flags(self, change: Awaitable[None]) -> None:
        before = self.read_flags()
        await change
        await self.wait_for("new flags on all hosts", lambda: not before & self.read_flags())

    async def converge(self) -> None:
        def has_arrived(host: Host) -> bool:
            return bool(json.loads(text_of(host.artifact(YOUNG) / "current/artifact.yaml") or "{}").get("version") == self.running[YOUNG])
        await self.wait_for(f"all hosts to run {self.running}", lambda: all(map(has_arrived, self.agents)), 0.2)


async def measure_side(kind: type[LightFleet], size: int) -> dict[str, list[Json]]:
    async with contextlib.AsyncExitStack() as stack:
        windows = await kind(stack, kind.__name__, size, BIN, BIN / "sample-worker").measure_all()
    return windows


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/bench agents", description=__doc__)
    parser.add_argument("--hosts", type=int, choices=range(1, 201), metavar="N", default=50)
    size = parser.parse_args().hosts
    isolate()
    sides = [asyncio.run(measure_side(kind, size)) for kind in (LightFleet, RealFleet)]
    print(f"{'for each host':38}{'light':>10}{'real':>10}")
    for title, windows in sides[0].items():
        for figure in windows[0]:
            print(f"{title + ': ' + figure:38}" + "".join(f"{statistics.median(one[figure] for one in side[title]):10.2f}" for side in sides))


if __name__ == "__main__":
    main()
