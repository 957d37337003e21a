"""One side of tools/bench fleet: three secure nodes, their flags and releases, the light hosts, and one real agent."""
import asyncio
import collections
import contextlib
import io
import json
import os
import pathlib
import re
import secrets
import signal
import subprocess
import sys
import tarfile
import time
from collections.abc import Awaitable, Callable

from support import harness
from idle import processor_s
from light_host import AT_ONCE, WAIT_S, Json, LightHost, Link, Shared, digest, encode

ARTIFACTS = [f"service-{number}" for number in range(10)]
OLD, YOUNG = ARTIFACTS[:2]  # only the first has earlier releases
FLAGS = 500
AGENT = "real-host"
PATIENCE_S = 600
PACKET_HEADER_BYTES = 52  # IPv4, and TCP with timestamps
# All hosts have one address, and share the nodes' cores.
SETTINGS = "election_timeout_ms: 5000\n"
API_SETTINGS = "api:\n  connections: 16384\n  connections_per_address: 0\n  header_timeout: 300s\n"
NO_SCRUB = "scrub: {every: 0, compare_every: 0}\n"  # it would be charged to whichever change it meets
# A sample has no `cpu_ms` until its worker has used a clock tick, which takes an idle one minutes.
START_SCRIPT = '#!/bin/sh\ni=0\nwhile [ $i -lt 30000 ]; do i=$((i + 1)); done\nexec "${0%/*}/worker" "$@"\n'


def define_flag(number: int) -> Json:
    flag: Json = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off"}
    if number % 2:
        companies = [f"c{number * 7919 + i * 104729}" for i in range(5)]
        flag["targeting"] = {"if": [{"in": [{"var": "company"}, companies]}, "on", {"fractional": [["on", 10], ["off", 90]]}]}
    return flag


class Fleet:
    def __init__(self, stack: contextlib.AsyncExitStack, side: str, size: int, programs: pathlib.Path, worker: pathlib.Path) -> None:
        self.stack, self.side, self.size, self.programs, self.worker = stack, side, size, programs, worker
        harness.BIN = programs
        version = subprocess.check_output([programs / "edged", "--version"], text=True).split()[1]
        self.cluster = harness.Cluster(3, SETTINGS + NO_SCRUB, secure=True)
        for node in self.cluster.nodes:
            node.config.write_text(node.config.read_text().replace("api:\n", API_SETTINGS))
        stack.enter_context(self.cluster)
        self.pids = [node.process.pid for node in self.cluster.nodes]
        self.shared = Shared([node.port for node in self.cluster.nodes], self.cluster.security.context(), version)
        self.hosts: list[LightHost] = []
        self.tasks: list[asyncio.Task[None]] = []
        self.newest: collections.Counter[str] = collections.Counter()
        self.running: dict[str, str] = {}
        self.flag_changes, self.rest_cores, self.began_s = 0, 0.0, time.monotonic()
        self.say(f"the nodes are processes {','.join(map(str, self.pids))}, in {self.cluster.folder}")

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began_s:4.0f} s  {self.side}, {self.size} hosts: {text}", file=sys.stderr)

    def connect(self) -> Link:
        return Link(self.shared, 0, self.cluster.security.admin)

    async def change(self, method: str, path: str, **body: object) -> None:
        async with self.connect() as link:
            await link.call(method, path, encode({**body, "reason": "a benchmark"}))

    async def wait_for(self, what: str, is_done: Callable[[], bool], every_s: float = 0.03) -> None:
        end_s = time.monotonic() + PATIENCE_S
        while True:
            for task in self.tasks:
                if task.done():
                    task.result()
            if is_done():
                return
            if time.monotonic() > end_s:
                raise RuntimeError(f"{self.side}: waited {PATIENCE_S} s for {what}")
            await asyncio.sleep(every_s)

    # --- hosts ---

    async def enrol(self, link: Link, name: str, token: str) -> None:
        credential = {"principal": f"host:{name}", "kind": "token", "digest": digest(token.encode()), "valid_s": 365 * 86400}
        await link.call("POST", "/v1/credentials", encode({**credential, "reason": "a benchmark"}))
        await link.call("PUT", f"/v1/roles/host:{name}/agent", encode({"reason": "a benchmark"}))

    async def grow(self, count: int) -> None:
        """New hosts come with the current versions, as from an image."""
        fresh = (LightHost(self.shared, number) for number in range(len(self.hosts), count))

        async def add_hosts() -> None:
            async with self.connect() as link:
                for host in fresh:
                    await self.enrol(link, host.name, host.token)
                    host.take_offers([{"name": name, "version": version, "offer_id": ""} for name, version in self.running.items()])
                    self.hosts.append(host)
        first = len(self.hosts)
        await asyncio.gather(*(add_hosts() for _ in range(AT_ONCE)))
        await asyncio.sleep(0.5)  # followers learn the last tokens
        for start in range(first, count, AT_ONCE):
            group = self.hosts[start:start + AT_ONCE]
            self.tasks += [asyncio.create_task(host.sync()) for host in group]
            self.tasks += [asyncio.create_task(host.await_stops()) for host in group]
            await self.wait_for("new hosts' first answers", lambda: all(host.is_known.is_set() for host in group))

    async def stop_hosts(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)

    async def start_agent(self) -> None:
        folder, token = self.cluster.folder / AGENT, f"aut_{secrets.token_hex(32)}"
        async with self.connect() as link:
            await self.enrol(link, AGENT, token)
        folder.mkdir()
        (folder / "token").touch(0o600)
        (folder / "token").write_text(token)
        settings = {"name": AGENT, "urls": [node.url for node in self.cluster.nodes], "labels": {"site": "shop"}, "log": "file",
                    "token_file": folder / "token", "ca_file": self.cluster.security.authority, "state_dir": folder / "state", "run_dir": folder}
        (folder / "edged.yaml").write_text(json.dumps(settings, default=str))
        self.agent = subprocess.Popen([self.programs / "edged", "--config", folder / "edged.yaml"], stdout=sys.stderr, start_new_session=True)
        self.stack.callback(self.stop_agent)

    def stop_agent(self) -> None:
        """Its keepers would outlive it."""
        self.agent.send_signal(signal.SIGSTOP)
        keepers = subprocess.run(["pgrep", "--parent", str(self.agent.pid)], capture_output=True, check=False).stdout.split()
        for keeper in keepers:
            os.kill(int(keeper), signal.SIGTERM)
        harness.wait_for("the keepers to exit", lambda: all(b") Z " in pathlib.Path(f"/proc/{int(pid)}/stat").read_bytes() for pid in keepers))
        self.agent.kill()
        self.agent.wait()

    def has_agent_arrived(self) -> bool:
        if self.agent.poll() is not None:
            raise RuntimeError(f"{self.side}: the agent has exited with {self.agent.returncode}")
        artifacts = self.cluster.nodes[0].ask("GET", f"/v1/hosts/{AGENT}").json().get("artifacts", [])
        if failed := [one for one in artifacts if one.get("failed")]:
            raise RuntimeError(f"{self.side}: the agent has failed: {failed}")
        return {one["name"]: one["version"] for one in artifacts} == self.running

    async def wait_for_agent(self) -> None:
        await self.wait_for("the agent's workers", self.has_agent_arrived, 0.5)

    def read_sockets(self) -> dict[str, dict[str, int]]:
        """The kernel's counters for each of the agent's connections to a node."""
        ports = " or ".join(f"dport = :{port}" for port in self.shared.ports)
        lines = subprocess.check_output(["ss", "-HtinpO", "state", "established", f"( {ports} )"], text=True).splitlines()
        return {line.split()[2]: {name: int(count) for name, count in re.findall(r" (\w+):(\d+)", line)}
                for line in lines if f"pid={self.agent.pid}," in line}

    async def count_traffic(self, work: Awaitable[Json]) -> Json:
        before = await asyncio.to_thread(self.read_sockets)
        figures = await work
        after = await asyncio.to_thread(self.read_sockets)
        if not after or not after.keys() <= before.keys():  # an idle spare may have been closed
            self.say("the agent has changed its connections, so its bytes are unknown")
            return figures
        received, sent, *packets = (sum(after[one].get(name, 0) - before[one].get(name, 0) for one in after)
                                    for name in ("bytes_received", "bytes_acked", "segs_in", "segs_out"))
        return {**figures, "connections": len(after), "received_bytes": received, "payload_bytes": received + sent,
                "packet_bytes": received + sent + sum(packets) * PACKET_HEADER_BYTES}

    # --- changes; each returns when all light hosts have it ---

    def find_port(self, name: str) -> str:
        return str(self.cluster.base_port + 201 + ARTIFACTS.index(name))

    def pack(self, name: str, version: str) -> Json:
        port = self.find_port(name)
        url, archive = f"http://127.0.0.1:{port}", self.cluster.folder / f"{name}-{version}.tar"
        worker = {"command": ["bin/start", "--port", port, "--name", "work"], "probe": {"http": f"{url}/health"},
                  "metrics": {"url": f"{url}/metrics", "errors": "work_errors_total", "requests": "work_requests_total"}}
        files = {"artifact.yaml": encode({"name": name, "version": version, "worker": worker}), "bin/start": START_SCRIPT.encode(),
                 "bin/worker": self.worker.read_bytes()}
        with tarfile.open(archive, "w") as tar:
            for path, content in files.items():
                entry = tarfile.TarInfo(path)
                entry.size, entry.mode = len(content), 0o755
                tar.addfile(entry, io.BytesIO(content))
        return {"name": name, "version": version, "url": archive.as_uri(), "sha256": digest(archive.read_bytes())}

    async def converge(self) -> None:
        await self.wait_for(f"all hosts to run {self.running}", lambda: all(host.runs(self.running) for host in self.hosts))

    async def release(self, names: list[str]) -> None:
        plans = []
        for name in names:
            self.newest[name] += 1
            artifact = self.pack(name, str(self.newest[name]))
            if name in self.running:
                artifact["previous_version"] = self.running[name]
            self.running[name] = artifact["version"]
            plans.append({"plan_id": f"{name}-{self.newest[name]}", "artifact": artifact, "publish": True,
                          "stages": [{"stage_id": "all", "max_parallel": len(self.hosts)}]})
        await asyncio.gather(*(self.change("POST", "/v1/rollouts", **plan) for plan in plans))
        await self.converge()

    async def release_and_roll_back(self, name: str) -> None:
        before = self.running[name]
        await self.release([name])
        await self.settle()
        await self.change("POST", f"/v1/rollouts/{name}-{self.newest[name]}/recover", strategy="rollback", pace="immediate")
        self.running[name] = before
        await self.converge()

    async def deliver_flags(self, change: Awaitable[None]) -> None:
        first = self.hosts[0]
        before = first.flags
        await change
        await self.wait_for("new flags on all hosts", lambda: first.flags != before and all(host.has_flags(first.flags) for host in self.hosts))

    async def change_flag(self) -> None:
        self.flag_changes += 1
        await self.deliver_flags(self.change("PUT", f"/v1/flags/feature-{2 * self.flag_changes}", value=True))

    async def prepare(self, history: int, history_hosts: int) -> None:
        await self.change("PUT", f"/v1/roles/{harness.PEOPLE[0]}/admin")
        for first in range(0, FLAGS, 50):
            await self.change("POST", "/v1/flag-definitions", flags={f"feature-{i}": define_flag(i) for i in range(first, first + 50)})
        self.stack.push_async_callback(self.stop_hosts)
        await self.grow(history_hosts)
        for _ in range(history - 1):
            await self.release([OLD])
        await self.release(ARTIFACTS)
        self.say(f"{history} releases have reached {history_hosts} hosts")
        await self.start_agent()
        await self.wait_for_agent()
        await self.grow(self.size)
        await self.settle()
        self.shared.hurries = False
        self.say(f"all hosts have joined; the nodes have used {self.cpu_s():.0f} s of CPU time")

    # --- the nodes' CPU time ---

    def cpu_s(self) -> float:
        return sum(map(processor_s, self.pids))

    async def measure(self, work: Awaitable[None]) -> Json:
        cpu_s, began_s, answers, idle_answers = self.cpu_s(), time.monotonic(), self.shared.answers, self.shared.idle_answers
        await work
        cpu_s, elapsed_s = self.cpu_s() - cpu_s, time.monotonic() - began_s
        return {"cpu_s": cpu_s, "added_cpu_s": cpu_s - self.rest_cores * elapsed_s, "cores": cpu_s / elapsed_s, "elapsed_s": elapsed_s,
                "answers": self.shared.answers - answers, "idle_answers": self.shared.idle_answers - idle_answers}

    async def settle(self) -> None:
        """Waits for a time without news that is longer than a host's short wait and its pause after flags."""
        answers, since_s = -1, 0.0

        def is_quiet() -> bool:
            nonlocal answers, since_s
            if answers != self.shared.answers - self.shared.idle_answers:
                answers, since_s = self.shared.answers - self.shared.idle_answers, time.monotonic()
            return time.monotonic() > since_s + 1.3
        await self.wait_for("all hosts to wait", is_quiet)
        await self.wait_for_nodes()

    async def wait_for_nodes(self) -> None:
        """Until they have read all requests and applied all reports. Idle polls may keep them busy, but add nothing to the log."""
        before = None
        while True:
            for _ in range(15):
                if (await self.measure(asyncio.sleep(0.2)))["cores"] < 0.05 + 2 * self.rest_cores:
                    return
            indexes = [status["applied_index"] for status in self.cluster.statuses().values()]
            if indexes == before:
                return
            before = indexes

    async def restart_waits(self) -> None:
        """A flag change answers every poll, so that none is due for half a minute. Streams keep their pace, at the change's cost."""
        links = [host.home for host in self.hosts]
        if min(link.due_s for link in links) < time.monotonic() + WAIT_S * 2 / 3:
            await self.change_flag()
            await self.settle()

    async def measure_change(self, title: str, change: Awaitable[None]) -> Json:
        async def change_and_settle() -> None:
            await change
            await self.settle()
        self.say(f"{title} begins")
        figures = await self.measure(change_and_settle())
        self.say(f"{title} took {figures['added_cpu_s']:.3f} s of CPU time, with {figures['answers']} answers, {figures['idle_answers']} idle")
        await self.wait_for_agent()
        return figures
