"""A small cluster with its own hosts, on which one function of trials.py provokes a case. All trials run at the same time."""
import itertools
import shutil
import threading
import traceback
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import world
from common import Violation, comes_true
from fleet import Host
from nodes import Cluster
from service import DONE, PATIENCE_S, Service, expect_exit


class Ports(world.Loopback):
    """One trial's share of a range of ports on loopback."""

    def __init__(self, shared: Any, places: Iterator[int]) -> None:
        self.shared, self.places = shared, places
        self.own: dict[int, int] = {}

    def add(self, number: int) -> None:
        self.own[number] = next(self.places)
        self.shared.add(self.own[number])

    def api(self, number: int) -> Any:
        return self.shared.api(self.own[number])

    def wire(self, number: int) -> Any:
        return self.shared.wire(self.own[number])


class Script(NamedTuple):
    play: Callable[["Trial"], None]
    hosts: int
    nodes: int = 1
    limits: dict[str, int] | None = None  # of the agents


class Trial:
    def __init__(self, run: Any, name: str, script: Script, ports: Ports) -> None:
        self.run, self.name, self.script, self.world = run, name, script, ports
        self.bin, self.out, self.judge = run.bin, run.out / "trials" / name, run.promises.judge
        self.cluster: Any = Cluster(ports, self.out / "nodes", self.bin / "autonomyd", script.nodes, "reserve_bytes: 16MiB\n")
        self.hosts = [Host(self, number, f"/run/{name}-{number}" if run.world.isolated else None, script.limits)
                      for number in range(script.hosts)]
        self.service = Service(self, self.hosts)
        self.thread = threading.Thread(target=self._play, daemon=True)

    def command(self, *words: str) -> str:
        return expect_exit(self.service.command(*words), DONE).out

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        if not comes_true(condition, 2 * PATIENCE_S):
            raise Violation(f"timed out waiting for {what}")

    def start_hosts(self, hosts: list[Host] | None = None) -> None:
        for host in hosts or self.hosts:
            host.start()
        self.command("wait", "settled", "--hosts", ",".join(host.name for host in hosts or self.hosts), "--timeout", f"{PATIENCE_S}s")

    def install(self, **manifest: Any) -> str:
        """Releases a new version to all hosts."""
        version = self.service.build(**manifest)
        expect_exit(self.service.release(version), DONE)
        self.wait_for(f"all hosts to serve {version}", lambda: self.service.all_serve(version))
        return version

    def _play(self) -> None:
        try:
            self.cluster.start()
            self.script.play(self)
            for host in self.hosts:
                host.end()  # reports a crash
            self.run.say(f"trial {self.name} has ended")
        except Violation as violation:
            self.run.violation(f"trial {self.name}: {violation}")
        except Exception:
            self.run.failures.append(f"trial {self.name}: {traceback.format_exc()}")
        finally:
            self.close()

    def close(self) -> None:
        self.service.over.set()
        for host in self.hosts:
            host.clean()
        self.cluster.end()

    def erase_data(self) -> None:
        self.cluster.erase_data()
        self.service.erase_data()
        for host in self.hosts:
            shutil.rmtree(host.state, ignore_errors=True)


def prepare_trials(run: Any, scripts: dict[str, Script]) -> list[Trial]:
    shared, places = world.Loopback(), itertools.count(1)
    return [Trial(run, name, script, Ports(shared, places)) for name, script in scripts.items()]
