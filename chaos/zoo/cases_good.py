"""Changes that do no harm, although most of them look as if they did."""
import os
import random
import time

from fleet import Fleet
from host import Host
from shop import MIB, Good, Json, Shop, burn, chance


class Plain(Good):
    """Nothing special."""


class FlagPlain(Good):
    """A harmless flag."""
    via = "flag"


class ConfigPlain(Good):
    """A harmless configuration file."""
    via = "config"


class SlowStart(Good):
    """It listens after a quarter of a period, as start_within allows."""

    def start(self, shop: Shop) -> None:
        time.sleep(shop.is_new * shop.period / 4)

    def describe(self, worker: Json, period: int) -> None:
        worker["start_within"] = f"{period + 60}s"


class WarmUpUndeclared(Good):
    """Half of its requests are slow for 0.3 periods, three times its warm_up."""

    def request(self, shop: Shop, route: str) -> None:
        time.sleep(0.7 * (shop.age < 0.3 and chance(0.5)))


class WarmUp(WarmUpUndeclared):
    """The same, and warm_up says so."""

    def describe(self, worker: Json, period: int) -> None:
        worker["metrics"]["warm_up"] = f"{period * 350}ms"


class ColdAfterRestart(Good):
    """After any switch, in either direction, empty caches make a host six times slower for 1.5 periods."""

    def mark(self, host: Host, is_fresh: bool) -> None:
        host.set(delay=0.11 * is_fresh)

    async def during(self, fleet: Fleet) -> None:
        seen = {host: (False, -9.0) for host in fleet.hosts}
        async for _ in fleet.moments():
            for host in fleet.hosts:
                if host.is_new != seen[host][0]:
                    seen[host] = host.is_new, fleet.now
                self.mark(host, fleet.now < seen[host][1] + 1.5)


class CacheFills(Good):
    """A new cache grows like a leak for one and a half periods, and then is full."""
    after = 2

    def request(self, shop: Shop, route: str) -> None:
        if len(shop.kept) < 360:
            shop.kept.append(b"x" * 65536)


class MoreMemory(Good):
    """It needs 30 % more memory."""

    def start(self, shop: Shop) -> None:
        shop.kept.append(b"x" * (4 * MIB * shop.is_new))


class BatchCpu(Good):
    """A new batch job runs once a period."""

    def tick(self, shop: Shop) -> None:
        if shop.is_new and shop.jobs % 60 == 30:
            burn(shop.period / 150)


class BitSlower(Good):
    """A new feature costs 40 % more time and CPU."""

    def request(self, shop: Shop, route: str) -> None:
        burn(0.0002)
        time.sleep(0.009)


class ChattyLog(Good):
    """It logs a harmless warning for each request."""

    def request(self, shop: Shop, route: str) -> None:
        os.write(2, b"WARNING: the option error_page is deprecated, and will be removed in a later version\n")


class NewField(Good):
    """Answers get another field."""

    def edit(self, body: Json) -> None:
        body["served_at"] = time.time()


class RenamedMetric(Good):
    """Its metrics have new names, also in artifact.yaml."""
    needs_version = True

    def start(self, shop: Shop) -> None:
        shop.prefix = "shop" if shop.is_new else "http"

    def describe(self, worker: Json, period: int) -> None:
        worker["metrics"] = {key: text.replace("http_", "shop_") for key, text in worker["metrics"].items()}


class ChildrenRecycle(Good):
    """It replaces a child process six times a period."""

    def tick(self, shop: Shop) -> None:
        if shop.is_new and shop.jobs % 10 == 0:
            if shop.kept:
                os.waitpid(shop.kept.pop(), 0)
            shop.kept.append(os.posix_spawnp("sleep", ["sleep", str(shop.period / 7)], dict[str, str]()))


class ProcessRecycles(Good):
    """Like the old version, it exits with 0 every 0.8 periods to be restarted, as queue workers do."""
    period_min = 100

    def tick(self, shop: Shop) -> None:
        if shop.age > 0.8:
            os._exit(0)


class OutageAtCanary(Good):
    """The shared database fails half of all queries for a period, during the first stage."""
    period_min = 200

    async def during(self, fleet: Fleet) -> None:
        await fleet.canary()
        await fleet.sleep(0.3)
        await fleet.suffer(1, failing=0.5)


class OutageAtLastStage(Good):
    """The same for 0.7 periods, during the last stage."""

    async def during(self, fleet: Fleet) -> None:
        await fleet.last_stage()
        await fleet.sleep(0.2)
        await fleet.suffer(0.7, failing=0.5)


class OutageFailsProbes(Good):
    """The database is down for 150 seconds, and /health says so on all hosts, old and new."""
    period_min = 200

    async def during(self, fleet: Fleet) -> None:
        await fleet.canary()
        await fleet.sleep(0.3)
        await fleet.suffer(150 / fleet.period, failing=1, unhealthy=True)


class OutageAfterwards(Good):
    """The database fails half of all queries for a period, soon after completion."""
    after = 2.5

    async def during(self, fleet: Fleet) -> None:
        await fleet.ended.wait()
        await fleet.sleep(0.5)
        await fleet.suffer(1, failing=0.5)


class Blip(Good):
    """The canary alone loses the database for a tenth of a period."""

    async def during(self, fleet: Fleet) -> None:
        canary = await fleet.canary()
        await fleet.sleep(0.4)
        canary.set(failing=1)
        await fleet.sleep(0.1)
        canary.set()


class FlakyHost(Good):
    """One host has always failed 10 % of its requests."""

    async def before(self, fleet: Fleet) -> None:
        fleet.hosts[0].set(failing=0.1)
        await fleet.sleep(1)


class HostBreaks(Good):
    """During the last stage one host's disk goes bad, and half of its requests fail with any version."""

    async def during(self, fleet: Fleet) -> None:
        await fleet.last_stage()
        await fleet.sleep(0.3)
        fleet.hosts[-1].set(failing=0.5)


class FixForBrokenFleet(Good):
    """The old version refuses everything at once; the new one works, and so is slower."""

    def start(self, shop: Shop) -> None:
        if not shop.is_new:
            shop.answer = lambda route, key: (500, {})  # type: ignore


class AlwaysNoisy(Good):
    """Both versions fail 8 % of requests."""

    async def before(self, fleet: Fleet) -> None:
        fleet.set(failing=0.08)
        await fleet.sleep(1)


class CanaryReboots(Good):
    """The canary loses power for 40 seconds."""
    seconds = 40

    async def during(self, fleet: Fleet) -> None:
        canary = await fleet.canary()
        await fleet.sleep(0.3)
        await canary.reboot(self.seconds)


class CanaryRebootsSlowly(CanaryReboots):
    """The same for 160 seconds, as a physical server takes."""
    seconds = 160


class BurstyTraffic(Good):
    """Each host's traffic jumps between a tenth and three times the usual."""

    async def before(self, fleet: Fleet) -> None:
        fleet.spawn(self.vary(fleet))
        await fleet.sleep(1)

    async def vary(self, fleet: Fleet) -> None:
        while True:
            for host in fleet.hosts:
                host.pace = random.choice((0.1, 0.1, 1, 3))
            await fleet.sleep(0.2)


class LittleTraffic(Good):
    """A host gets five requests in a period."""

    async def before(self, fleet: Fleet) -> None:
        fleet.pace(0.02)
        await fleet.sleep(1)


class UnevenTraffic(Good):
    """One host has ten times the traffic of each other one."""

    async def before(self, fleet: Fleet) -> None:
        fleet.pace(0.25)
        fleet.hosts[-1].pace = 2.5
        await fleet.sleep(1)


class CanaryShopCloses(Good):
    """The canary's own customers go home during its stage."""

    async def during(self, fleet: Fleet) -> None:
        canary = await fleet.canary()
        await fleet.sleep(0.3)
        canary.pace = 0


class StricterSlowAfter(Good):
    """It lowers slow_after, so that 4 % of its requests count as slow. Three processes export their sum."""
    processes = 3

    def describe(self, worker: Json, period: int) -> None:
        worker["metrics"]["slow_after"] = "50ms"
