"""Changes that do harm. The incidents are from github.com/danluu/post-mortems; their assignment to cases is model-labelled."""
import os
import signal
import sys
import time

from fleet import Fleet
from shop import Bad, Json, Reply, Shop, burn, chance, hang


class CrashAtStart(Bad):
    """It exits at once."""
    incidents = ("CCP 2015",)

    def start(self, shop: Shop) -> None:
        if shop.is_new:
            sys.exit("can't load the catalogue")


class CrashOnRequest(Bad):
    """One request in fifty kills it."""
    incidents = ("Google load balancer 2017",)

    def request(self, shop: Shop, route: str) -> None:
        if chance(0.02):
            os._exit(1)


class FlagFreezes(Bad):
    """A flag makes the process hang for good, probe and all."""
    via, incidents = "flag", ("Azure Storage 2014",)

    def request(self, shop: Shop, route: str) -> None:
        shop.is_frozen = True


class HostCutOff(Bad):
    """A host that gets it drops off the network."""
    incidents = ("Datadog 2023",)

    async def during(self, fleet: Fleet) -> None:
        async for host in fleet.each_reached():
            await fleet.sleep(0.1)
            host.lost = 1
            host.agent.send_signal(signal.SIGSTOP)


class Errors(Bad):
    """30 % of requests get a 500."""
    incidents: tuple[str, ...] = ("Google quota service 2012", "Google front end 2021")
    share = 0.3

    def request(self, shop: Shop, route: str) -> Reply:
        return (500, {}) if chance(self.share) else None


class ConfigErrors(Errors):
    """The same, from a configuration file."""
    via, incidents = "config", ("Google 2014", "PagerDuty 2021")


class ErrorsAfterBadDay(Errors):
    """30 % fail. An outage, now over, took a fifth of the old processes' lifetime."""
    incidents = ()

    async def before(self, fleet: Fleet) -> None:
        await fleet.sleep(0.15)
        await fleet.suffer(0.4, failing=1)
        await fleet.sleep(1.5)


class ErrorsOnOneRoute(Bad):
    """Every checkout fails; that is 1 % of requests."""

    def request(self, shop: Shop, route: str) -> Reply:
        return (500, {}) if route == "/checkout" else None


class ErrorsOnSomeHosts(Bad):
    """20 % fail, but only on one kind of host, which the canary isn't."""
    incidents = ("Cloudflare tiered cache 2022",)

    def request(self, shop: Shop, route: str) -> Reply:
        return (530, {}) if shop.world.get("is_special") and chance(0.2) else None

    async def during(self, fleet: Fleet) -> None:
        canary = await fleet.canary()
        for host in [host for host in fleet.hosts if host is not canary][::4]:
            host.set(is_special=True)


class ErrorsInBursts(Bad):
    """On a busier service, all requests fail for 15 % of each period, while it reloads a table."""

    def request(self, shop: Shop, route: str) -> Reply:
        return (503, {}) if 0.3 < shop.age % 1 < 0.45 else None

    async def before(self, fleet: Fleet) -> None:
        fleet.pace(3)
        await fleet.sleep(1)


class Slow(Bad):
    """Requests take a second."""
    incidents = ("Cloudflare regex 2019",)

    def request(self, shop: Shop, route: str) -> None:
        time.sleep(1)


class TenTimesSlower(Bad):
    """Requests take 220 ms instead of 22, which is within slow_after."""

    def request(self, shop: Shop, route: str) -> None:
        time.sleep(0.2)


class Cpu(Bad):
    """It needs several times the CPU, which the daily peak won't allow."""

    def request(self, shop: Shop, route: str) -> None:
        burn(shop.period / 15000)


class PoolRunsDry(Bad):
    """It leaks its 80 database connections; then every request waits for ever."""

    def request(self, shop: Shop, route: str) -> None:
        shop.kept.append(route)
        if len(shop.kept) > 80:
            hang()


class DroppedConnections(Bad):
    """The handler dies on 30 % of requests, before they are answered or counted."""

    def request(self, shop: Shop, route: str) -> None:
        if chance(0.3):
            raise ConnectionAbortedError


class Refusals(Bad):
    """Every request gets a 401."""
    incidents = ("Heroku git push", "npm 2014")

    def request(self, shop: Shop, route: str) -> Reply:
        return 401, {}


class NoTraffic(Bad):
    """Only the host itself can reach it."""
    incidents = ("Stack Overflow firewall 2014",)
    lost = 1

    async def during(self, fleet: Fleet) -> None:
        async for _ in fleet.moments():
            for host in fleet.hosts:
                host.lost = self.lost if host.is_new else 0


class FlagStopsJob(Bad):
    """A flag stops a background job; only jobs_total shows it."""
    via, incidents = "flag", ("Honeycomb 2023",)

    def tick(self, shop: Shop) -> bool | None:
        return not shop.is_new


class WrongAnswers(Bad):
    """Every price is 0, with status 200."""
    incidents = ("crates.io 2023", "Google malware list 2009")

    def edit(self, body: Json) -> None:
        body["price"] = 0


class RareWrongAnswers(Bad):
    """One customer in a hundred gets wrong data."""
    incidents = ("Stack Exchange developer story", "TUI 2020", "Turso 2023", "Cloudflare tokens 2023", "Travis worker",
                 "Travis images 2016", "Bungie 2020", "Medium", "Cloudflare parser 2017", "LaunchDarkly 2021", "OpenAI 2023")

    def edit(self, body: Json) -> None:
        body["price"] += body["id"] % 100 == 37


class MemoryLeak(Bad):
    """It keeps 64 KiB of each request."""
    incidents, after = ("Skyliner 2017",), 2

    def request(self, shop: Shop, route: str) -> None:
        shop.kept.append(b"x" * 65536)


class DiskFlood(Bad):
    """It writes 32 KiB of debug log for each request, and never rotates it."""

    def request(self, shop: Shop, route: str) -> None:
        with open(f"{shop.data}/debug.log", "ab") as file:
            file.write(b"x" * 32768)


class HarmsNeighbour(Bad):
    """Another service on the same host fails its probe and all its requests."""
    has_neighbour, incidents = True, ("Heroku package update", "Reddit 2023")

    async def during(self, fleet: Fleet) -> None:
        async for _ in fleet.moments():
            for host in fleet.hosts:
                host.set("neighbour", **({"failing": 1, "unhealthy": True} if host.is_new else {}))


class HarmsCaller(Bad):
    """A service that calls it through a load balancer can't use its answers."""
    has_neighbour, incidents = True, ("Azure and Metrist",)

    def edit(self, body: Json) -> None:
        body["id"] = str(body["id"])

    async def during(self, fleet: Fleet) -> None:
        async for _ in fleet.moments():
            fleet.set("neighbour", failing=fleet.new_share)


class OverloadsDatabase(Bad):
    """Once most hosts run it, the shared database fails 40 % of everybody's queries."""
    incidents = ("Google blob storage 2019", "Stack Exchange 2015", "Mailgun", "Slack 2022")

    async def during(self, fleet: Fleet) -> None:
        async for _ in fleet.moments():
            fleet.set("shop", **({"failing": 0.4} if fleet.new_share > 0.5 else {}))


class BreaksOldVersion(Bad):
    """Hosts on the old version fail on 40 % of requests while any host runs the new one."""
    incidents = ("Heroku partial configuration",)

    async def during(self, fleet: Fleet) -> None:
        async for _ in fleet.moments():
            for host in fleet.hosts:
                host.set("shop", **({"failing": 0.4} if fleet.new_share and not host.is_new else {}))


class BreaksWayBack(Errors):
    """30 % fail, and the old version can't start on its data. The exit code should be 9."""
    incidents = ()

    def start(self, shop: Shop) -> None:
        if shop.is_new:
            open(f"{shop.data}/migrated", "w").close()
        elif os.path.exists(f"{shop.data}/migrated"):
            sys.exit("unknown schema")


class LateCrashLoop(Bad):
    """Half a period after completion, a scheduled job puts all hosts into a crash loop."""
    incidents, after, harm_delay = ("AppNexus 2013",), 2.5, 0.5

    def tick(self, shop: Shop) -> None:
        if shop.is_new and shop.world.get("is_due"):
            os._exit(1)

    async def during(self, fleet: Fleet) -> None:
        await fleet.ended.wait()
        await fleet.sleep(self.harm_delay)
        fleet.set(is_due=True)


class FailsAfterReboot(Bad):
    """It can start only once. One host reboots after completion."""
    incidents, after = ("Heroku file systems 2017",), 2

    def start(self, shop: Shop) -> None:
        if shop.is_new:
            open(f"{shop.data}/lock", "x").close()

    async def during(self, fleet: Fleet) -> None:
        await fleet.ended.wait()
        await fleet.hosts[0].reboot(5)


class Dormant(Bad):
    """A request that comes weeks later kills it. No canary can know; this keeps the total honest."""
    incidents = ("Datadog 2020", "Fastly 2021", "AT&T 1990")

    def request(self, shop: Shop, route: str) -> None:
        if route == "/export":
            os._exit(1)


class ErrorsSummed(Bad):
    """A tenth of its requests fail, in three processes that export their sum."""
    processes = 3

    def request(self, shop: Shop, route: str) -> Reply:
        return (500, {}) if chance(0.1) else None


class ErrorsCountedAlone(ErrorsSummed):
    """The same, but each reading comes from one of them."""
    counts_alone = True


class ErrorsAndStricterSlowAfter(ErrorsSummed):
    """A tenth of its requests fail, and it lowers slow_after."""

    def describe(self, worker: Json, period: int) -> None:
        worker["metrics"]["slow_after"] = "50ms"
