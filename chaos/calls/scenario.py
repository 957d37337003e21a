"""What a scenario is, and what the scenarios with nodes share."""
import collections
import dataclasses
import http.client
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import urllib.parse
from collections.abc import Callable, Iterable
from typing import Any, ClassVar

from fault import Fault
from support.harness import BIN, Cluster, Node


Json = dict[str, Any]
SETTINGS = "reserve_bytes: 1MiB\nsplit_brain_search_ms: 0\nelection_timeout_ms: 600\n"
# Small, so that flushes, new files and their deletion are among the calls.
SMALL = SETTINGS + "snapshot_entries: 24\ntrailing_entries: 16\naudit: {segment_bytes: 8KiB}\n"
FLAG = {"type": "string", "default": "d", "safe": "s", "reason": "a trial"}
BROKEN = ("Sanitizer", "runtime error:", "check failed")


class Scenario:
    """One thing that is asked of a program while a call of one process fails. What was told must hold after the next start."""
    about: ClassVar[str]
    program: ClassVar[str] = "autonomyd"  # whose calls fail
    modes: ClassVar[tuple[str, ...]] = ("eio", "enospc", "partial", "eio-on")
    reads: ClassVar[bool] = False  # whether reading may fail, too

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.fault = Fault(folder / "fault", BIN / "failing-calls.so", BIN / self.program)
        self.outcome, self.wrong = "", list[str]()

    def prepare(self) -> None:
        """Once, before all plays."""

    def play(self) -> None:
        """Once for each call: arms the fault around what meets it, and judges."""
        raise NotImplementedError

    def close(self) -> None:
        """Ends every process."""

    def must(self, holds: object, sentence: str) -> bool:
        if not holds:
            self.wrong.append(sentence)
        return bool(holds)

    def until(self, condition: Callable[[], object], patience_s: float) -> bool:
        """@return false: it never came"""
        end = time.monotonic() + patience_s
        while not condition():
            if time.monotonic() > end:
                return False
            time.sleep(0.02)
        return True


@dataclasses.dataclass(frozen=True)
class Told:
    """What a request or a command was told."""
    kind: str  # done, refused, or unknown: then both is right
    detail: str
    body: Json = dataclasses.field(default_factory=dict)

    def __str__(self) -> str:
        return f"{self.kind}: {self.detail[:240]}" if self.detail else self.kind


def ask(node: Node, method: str, path: str, body: Json | None = None, timeout_ms: int = 8000) -> Told:
    try:
        answer = node.ask(method, path, body, {"X-Autonomy-Timeout-Ms": str(timeout_ms)}, timeout_s=timeout_ms / 1000 + 4, approved=False)
        said = answer.json()
    except (OSError, ValueError, http.client.HTTPException) as error:
        return Told("unknown", f"no answer ({type(error).__name__})")
    if answer.status < 300:
        return Told("done", "", said)
    unknown = answer.status == 504 or "unknown" in said.get("code", "")
    return Told("unknown" if unknown else "refused", f"{answer.status} {said.get('code')}: {said.get('detail')}", said)


def run(words: Iterable[object], environment: dict[str, str]) -> Told:
    """A command of autonomyd; exit code 1 with "unknown" in its last line says that it doesn't know."""
    done = subprocess.run([str(BIN / "autonomyd"), *map(str, words)], capture_output=True, text=True, timeout=90, check=False,
                          env={**os.environ, **environment})
    last = (done.stderr.strip().splitlines() or [""])[-1]
    if done.returncode == 0:
        return Told("done", "", {"text": done.stdout})
    return Told("unknown" if "unknown" in last else "refused", f"exit {done.returncode}: {last}", {"text": done.stdout + done.stderr})


def items(node: Node, path: str, stale: bool = True) -> list[Json]:
    """All items of a list, page by page."""
    found: list[Json] = []
    cursor = ""
    while cursor is not None:
        more = {"limit": "1000", **({"consistency": "stale"} if stale else {}), **({"cursor": cursor} if cursor else {})}
        answer = node.ask("GET", f"{path}?{urllib.parse.urlencode(more)}", timeout_s=10)
        assert answer.status == 200, answer
        page = answer.json()
        found += page["items"]
        cursor = page["next_cursor"]
    return found


def leads(node: Node) -> bool:
    return bool((node.status() or {}).get("write_ready"))


class Nodes(Scenario):
    """Scenarios with real nodes on loopback."""
    count: ClassVar[int] = 1
    victim: ClassVar[int] = 0  # which one's disk fails
    settings: ClassVar[str] = SETTINGS

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.cluster = Cluster(self.count, self.settings, folder / "cluster", secure=False)
        self.node: Node = self.cluster.nodes[self.victim]
        self.seen = collections.Counter[str]()  # how much of each log was looked at
        self.template = folder / "template"

    def close(self) -> None:
        for node in self.cluster.nodes:
            node.kill()

    def news(self, node: Node | None = None) -> str:
        """What a node's log has got since the last time."""
        node = node or self.node
        text = str(node.log())[self.seen[node.name]:]
        self.seen[node.name] += len(text)
        return text

    def keep(self) -> None:
        """The data of the nodes, which have stopped, is where each play begins."""
        shutil.rmtree(self.template, ignore_errors=True)
        for node in self.cluster.nodes:
            if node.data.exists():
                shutil.copytree(node.data, self.template / node.name, symlinks=True)

    def renew(self) -> None:
        """Every node is down, and its data as it was kept."""
        for node in self.cluster.nodes:
            node.kill()
            shutil.rmtree(node.data, ignore_errors=True)
            if (self.template / node.name).exists():
                shutil.copytree(self.template / node.name, node.data, symlinks=True)

    def start_failing(self, below: str = "") -> None:
        """@param below  only calls below this folder of the node count"""
        self.node.start(environment=self.fault.environment(self.node.data / below))

    def serves(self, node: Node | None = None, patience_s: float = 20) -> bool:
        """Whether it comes to lead, before it ends or the time is over."""
        one = node or self.node
        self.until(lambda: one.process.poll() is not None or leads(one), patience_s)
        return one.process.poll() is None and leads(one)

    def end(self) -> None:
        """After errors by a kill, when only the disk has what was told; otherwise in good order."""
        if self.fault.mode.startswith("eio"):
            self.node.kill()
        elif self.node.kill(signal.SIGTERM) not in (None, 0):
            self.outcome += f", stopped with {self.node.process.returncode}"

    def look_at_end(self, node: Node | None = None) -> None:
        """A node may end by itself; it doesn't crash."""
        node = node or self.node
        assert node.process
        code, text = node.process.poll(), self.news(node)
        if code is not None:
            self.outcome += f", ended with {code}"
        broken = [line for line in text.splitlines() if any(word in line for word in BROKEN)]
        self.must((code is None or code >= 0) and not broken, f"CRASHED: exit {code}; {broken[:2] or text[-400:]}")

    def comes_back(self) -> bool:
        """Starts it on a disk that is well again. @return whether it serves"""
        self.news()
        self.node.start()
        serves = self.serves()
        return self.must(serves, f"NO WAY BACK: {'' if serves else self.news()[-900:]}")


class Ledger:
    """What was asked of nodes, what they told, and whether it is so."""

    def __init__(self) -> None:
        self.told: dict[str, Told] = {}

    def ask(self, node: Node, thing: str, method: str, path: str, body: Json) -> Told:
        self.told[thing] = ask(node, method, path, body, 1500)
        return self.told[thing]

    def change(self, node: Node, tag: str, flags: int = 2) -> None:
        """Changes of each kind, under names with this tag."""
        for i in range(flags):
            self.ask(node, f"flag {tag}.{i}", "PUT", f"/v1/flags/{tag}.{i}/definition", {**FLAG, "reason": "x" * 600})
        plan = {"plan_id": tag, "artifact": {"name": tag, "version": "1"}, "stages": [{"stage_id": "s", "gates": [{"kind": "manual"}]}]}
        self.ask(node, f"plan {tag}", "POST", "/v1/rollouts?publish=true", plan)
        if self.ask(node, f"switch {tag}", "PUT", f"/v1/kill-switches/{tag}", {"prefix": tag, "reason": "r"}).kind == "done":
            self.ask(node, f"active {tag}", "POST", f"/v1/kill-switches/{tag}/activate", {"reason": "r"})

    @staticmethod
    def there(node: Node) -> set[str]:
        switches = items(node, "/v1/kill-switches")
        flags, plans = items(node, "/v1/flags"), items(node, "/v1/rollouts")
        return ({f"flag {flag['key']}" for flag in flags} | {f"plan {plan['plan_id']}" for plan in plans}
                | {f"switch {one['name']}" for one in switches} | {f"active {one['name']}" for one in switches if one["active"]})

    def judge(self, scenario: Scenario, nodes: Iterable[Node]) -> None:
        """Each thing is told once."""
        for node in nodes:
            there = self.there(node)
            for thing, told in list(self.told.items()):
                lost, happened = told.kind == "done" and thing not in there, told.kind == "refused" and thing in there
                if lost or happened:
                    scenario.must(False, f"{'LOST' if lost else 'HAPPENED'} at {node.name}: {thing}, told {told}")
                    del self.told[thing]

    def __str__(self) -> str:
        return json.dumps(collections.Counter(told.kind for told in self.told.values()))
