"""Faults of hosts: their agents, keepers, wires and database. What they run is judged at the end (fleet.py)."""
import os
import signal
from contextlib import suppress
from typing import Any

from catalog import fault

NEEDS = ("agents",)


@fault("kill-agent", "fleet", "kill -9 of a host's agent; its worker goes on, and it is started again after a while", NEEDS)
def kill_agent(run: Any) -> None:
    host = run.random().choice(run.fleet.hosts)
    with run.fault("kill-agent", host):
        host.end()
        run.hold(0, 3)
        host.start()


@fault("kill-keeper", "fleet", "kill -9 of a worker's keeper", NEEDS)
def kill_keeper(run: Any) -> None:
    host = run.random().choice(run.fleet.hosts)
    with run.operator.disturbance("kill-keeper"), run.fault("kill-keeper", host):
        for pid in host.keepers_and_workers()[0]:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        run.hold(0, 3)


@fault("pause-agent", "fleet", "SIGSTOP of a host's agent for some seconds, then SIGCONT", NEEDS)
def pause_agent(run: Any) -> None:
    host = run.random().choice(run.fleet.hosts)
    with run.fault("pause-agent", host):
        host.process.send_signal(signal.SIGSTOP)
        run.hold(1, 8)
        host.process.send_signal(signal.SIGCONT)


def hear_only(run: Any, name: str, most_nodes: int) -> None:
    """A host gets answers from so many nodes only."""
    host = run.random().choice(run.fleet.hosts)
    silent = run.random().sample(run.cluster.nodes, len(run.cluster.nodes) - most_nodes)
    with run.network, run.fault(name, host):
        for node in silent:
            run.world.cut(node.number, host.number)
        run.hold(1, 8)
        run.world.open(host.number)


@fault("cut-off-host", "fleet", "a host hears no node", (*NEEDS, "namespaces"))
def cut_off_host(run: Any) -> None:
    hear_only(run, "cut-off-host", 0)


@fault("one-node-host", "fleet", "a host hears one node only, whatever happens to that one", (*NEEDS, "namespaces"))
def one_node_host(run: Any) -> None:
    hear_only(run, "one-node-host", 1)


@fault("outage", "fleet", "the service's database is down: every version exits, and none starts", NEEDS, mixes=False)
def outage(run: Any) -> None:
    run.operator.wait_installed()
    run.hold(0, 8)  # into any stage of a release
    with run.operator.disturbance("outage"), run.fault("outage"), run.operator.service.trouble("outage"):
        run.hold(1, 15)


@fault("dead-versions", "fleet", "an undo while no older version of the service starts, as after a migration", NEEDS, mixes=False)
def dead_versions(run: Any) -> None:
    run.operator.wait_installed()
    service = run.operator.service
    run.hold(0, 8)
    older = [f"dead-{version}" for version in range(1, service.newest)]
    was_steady = run.operator.steady and not run.operator.is_disturbed
    with service.watching() as most_down, run.operator.disturbance("dead-versions"), run.fault("dead-versions"), service.trouble(*older):
        service.undo(str(service.newest), "--wave-timeout", "5s", wait_s=1)
        run.hold(1, 15)
    if was_steady:
        run.promises.judge("stays-up", "dead-versions", service.check_stays_up(most_down))
