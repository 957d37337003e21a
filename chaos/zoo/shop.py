"""The service that runs on the hosts, and the base classes of the cases that change it.

write_program() copies these classes into the artifact, with the case's own. Their code can use only the names that it provides.
"""
from __future__ import annotations

import json
import os
import random
import socket
import threading
import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fleet import Fleet

MIB = 1 << 20
Json = dict[str, Any]
Reply = tuple[int, Json] | None


class Shop:
    """A threaded HTTP service. Like common middleware, it counts a request when it has answered it."""

    BUCKETS = (0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, float("inf"))

    def __init__(self, case: Case, role: str, port: str, folder: str, period: str) -> None:
        self.case, self.role, self.folder, self.port, self.period = case, role, folder, int(port), float(period)
        self.began = time.monotonic()
        self.data = os.environ["EDGED_DATA"]
        self.prefix = "http"
        self.lock = threading.Lock()
        self.codes = [{("/item", 200): 0} for _ in range(case.processes)]
        self.buckets, self.seconds, self.jobs = [0] * len(self.BUCKETS), 0.0, 0
        self.kept: list[Any] = []  # whatever a case holds on to
        self.is_frozen = self.is_new = False
        self.look()

    @property
    def age(self) -> float:
        return (time.monotonic() - self.began) / self.period

    def read(self, name: str) -> Json:
        try:
            with open(f"{self.folder}/{name}", "rb") as file:
                return json.load(file)
        except (OSError, ValueError):
            return {}

    def look(self) -> None:
        """Reads the state of the mocks, and whether the change is in force here."""
        self.world = self.read(f"{self.role}.world")
        name = os.environ["EDGED_ARTIFACT"]
        if "SHOP_CHANGE" in os.environ:
            self.is_new = True
        elif self.case.via == "flag":
            flag = self.read("../state/flags.json").get("flags", {}).get(name)
            self.is_new = bool(flag and flag["variants"][flag["defaultVariant"]])
        elif self.case.via == "config":
            self.is_new = self.read(f"../state/artifacts/{name}-config/current/config.json").get("version") == 2
        else:
            self.is_new = os.environ["EDGED_VERSION"] == "2"
        if self.is_new and not os.path.exists(f"{self.folder}/reached"):
            open(f"{self.folder}/reached", "w").close()

    def answer(self, route: str, key: int) -> tuple[int, Json]:
        time.sleep(random.lognormvariate(-3.9, 0.5) + self.world.get("delay", 0))  # the database takes about 20 ms
        if random.random() < self.world.get("failing", 0.003):
            return 503, {"error": "database"}
        return (404, {}) if route == "/gone" else (200, {"id": key, "price": key * 7})

    def count(self, route: str, code: int, seconds: float) -> None:
        with self.lock:
            codes = random.choice(self.codes)
            codes[route, code] = codes.get((route, code), 0) + 1
            if route != "/health":
                self.seconds += seconds
                self.buckets = [n + (seconds <= le) for n, le in zip(self.buckets, self.BUCKETS)]

    def metrics(self) -> str:
        total, duration = f"{self.prefix}_requests_total", f"{self.prefix}_request_duration_seconds"
        with self.lock:
            lines = [f"# TYPE {total} counter"]
            shown = [random.choice(self.codes)] if self.is_new and self.case.counts_alone else self.codes
            sums = {key: sum(codes.get(key, 0) for codes in shown) for one in shown for key in one}
            lines += [f'{total}{{path="{route}",code="{code}"}} {n}' for (route, code), n in sums.items()]
            lines += [f"# TYPE {duration} histogram"]
            lines += [f'{duration}_bucket{{le="{le}"}} {n}'.replace("inf", "+Inf") for le, n in zip(self.BUCKETS, self.buckets)]
            lines += [f"{duration}_sum {self.seconds}", f"{duration}_count {self.buckets[-1]}"]
        return "\n".join(lines + ["# TYPE jobs_total counter", f"jobs_total {self.jobs}", ""])

    def respond(self, target: str) -> tuple[int, str]:
        route, _, key = target.partition("?id=")
        began = time.monotonic()
        if self.is_frozen:
            hang()
        if route == "/metrics":
            return 200, self.metrics()
        body: Json
        if route == "/health":
            code, body = 503 if self.world.get("unhealthy") else 200, {}
        else:
            code, body = (self.is_new and self.case.request(self, route)) or self.answer(route, int(key or 0))
            if self.is_new and code == 200:
                self.case.edit(body)
            os.write(1, f"GET {target} {code}\n".encode())
        self.count(route, code, time.monotonic() - began)
        return code, json.dumps(body)

    def talk(self, client: socket.socket) -> None:
        try:
            while head := client.recv(4096):
                code, body = self.respond(head.split()[1].decode())
                client.sendall(f"HTTP/1.1 {code} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except OSError:
            pass
        finally:
            client.close()

    def work(self) -> None:
        while not self.is_frozen:
            time.sleep(self.period / 60)
            self.look()
            self.jobs += self.case.tick(self) is not False

    def serve(self) -> None:
        with open(f"{self.folder}/{self.role}.pid", "w") as file:
            file.write(str(os.getpid()))
        with open(f"{self.folder}/{self.role}.setting", "w") as file:
            file.write(os.environ.get("SHOP_CHANGE", ""))
        self.case.start(self)
        server = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.work, daemon=True).start()
        while True:
            threading.Thread(target=self.talk, args=server.accept()[:1], daemon=True).start()


class Case:
    """A change that changes nothing."""

    via = "version"  # or "flag", or "config"
    incidents: tuple[str, ...] = ()  # public ones of this kind: from danluu/post-mortems at 696669c9, and model-labelled
    needs_version = False  # its code and artifact.yaml must change together, so --as-settings leaves it out
    has_neighbour = False  # a second service on each host
    processes = 1  # sets of counters, as if so many processes took the requests
    counts_alone = False  # with the change, each page has one set in place of their sum
    period_min = 0  # seconds, where a shorter period would be unfair because of the product's fixed timers
    after: float = 0.5  # periods to keep watching once the command has exited
    harm_delay: float = 0  # periods from then until the harm begins
    seconds: float = 0  # of a wait that doesn't shrink with the period

    # In the service:

    def start(self, shop: Shop) -> None:
        """Before it listens, with or without the change."""

    def tick(self, shop: Shop) -> bool | None:
        """60 times a period, with or without the change. False: its background job wasn't done."""

    def request(self, shop: Shop, route: str) -> Reply:
        """For each request, with the change. May return (code, body) in place of the usual answer."""

    def edit(self, body: Json) -> None:
        """For each good answer, with the change."""

    # In the zoo:

    def describe(self, worker: Json, period: int) -> None:
        """Adjusts the new version's `worker` in artifact.yaml."""

    async def before(self, fleet: Fleet) -> None:
        """Plays the world until the release."""
        await fleet.sleep(1)

    async def during(self, fleet: Fleet) -> None:
        """Plays the world from then on."""


class Bad(Case):
    """A change that should be stopped."""


class Good(Case):
    """A change that should reach all hosts."""


def chance(share: float) -> bool:
    return random.random() < share


def hang() -> None:
    threading.Event().wait()


def burn(seconds: float) -> None:
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass
