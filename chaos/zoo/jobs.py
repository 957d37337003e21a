"""Runs cases side by side, each under a deadline.

A case has two processes. The player runs its event loop. The supervisor runs none of the case's code, so it can always report a player
that is stuck, and kill everything that the player has started.
"""
import argparse
import asyncio
import dataclasses
import faulthandler
import json
import multiprocessing
import os
import pathlib
import shutil
import signal
import time
import traceback
from collections.abc import Callable

from catalog import kind_of
from fleet import Fleet, name_of, period_of
from node import NODE_PORTS, Node
from play import play_case
from processes import SetupError, become_supervisor, kill_descendants, reap_children
from shop import Case, Good, Json
from verdict import Result

FORK = multiprocessing.get_context("fork")
AWAITED = (signal.SIGCHLD, signal.SIGALRM, signal.SIGTERM)  # by a supervisor
POLL_S = 0.25
START_GAP_S = 2  # between cases, since starting one takes the most CPU


def estimate_s(case: type[Case], options: argparse.Namespace) -> float:
    """Only the order matters. A good change passes all stages, and a bad one often ends in the first."""
    return ((5 if issubclass(case, Good) else 4) + case.after) * period_of(case, options) + case.seconds


class Job:
    def __init__(self, case: type[Case], options: argparse.Namespace, folder: pathlib.Path, slot: int) -> None:
        self.case, self.options, self.folder = case, options, folder / name_of(case)
        self.period = period_of(case, options)
        self.deadline_s = options.deadline or 600 + (options.limit + 5 + case.after) * self.period
        self.node = Node(self.folder, options.port + slot * (NODE_PORTS + 2 * options.hosts))
        self.step, self.stack, self.outcome = (self.folder / name for name in ("step", "stack", "outcome.json"))
        self.folder.mkdir()
        self.step.write_text("starting the node")
        self.supervisor = FORK.Process(target=self.supervise)

    def save_result(self, result: Result, samples: list[Json]) -> None:
        draft = self.folder / f"outcome.{os.getpid()}"
        draft.write_text(json.dumps([dataclasses.asdict(result), samples]))
        draft.rename(self.outcome)

    # In the player:

    def play(self) -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, AWAITED)
        faulthandler.register(signal.SIGUSR1, self.stack.open("w"), all_threads=False)
        samples = []
        try:
            self.node.start()
            fleet = Fleet(self.case, self.options, self.folder, self.node.port + NODE_PORTS)
            samples = fleet.samples
            # asyncio.run() would wait for the tasks that remain
            result = asyncio.new_event_loop().run_until_complete(play_case(fleet, self.node, self.step.write_text))
        except Exception as error:
            why = str(error) if isinstance(error, SetupError) else traceback.format_exc()
            result = Result("BROKEN", [f"it failed while {self.step.read_text()}", *why.splitlines()])
        self.save_result(result, samples)
        os._exit(0)

    # In the supervisor:

    def describe_overdue(self, player: int) -> Result:
        os.kill(player, signal.SIGUSR1)
        notes = [f"the deadline of {self.deadline_s:.0f} s passed while {self.step.read_text()}", *self.node.describe_waits()]
        time.sleep(1)  # for the player to write its stack
        frames = self.stack.read_text().splitlines()[1:] if self.stack.exists() else []
        place = frames[0].strip() if frames else "an unknown place"
        notes.append("the zoo's event loop was idle" if place.endswith(" in select") else f"the zoo was at {place}")
        return Result("OVERDUE", notes)

    def supervise(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, AWAITED)  # so that they can't interrupt the cleanup
        become_supervisor()
        signal.setitimer(signal.ITIMER_REAL, self.deadline_s)
        player = FORK.Process(target=self.play)
        try:
            player.start()
            assert player.pid
            while player.pid not in reap_children() and (number := signal.sigwait(AWAITED)) != signal.SIGTERM:
                if number == signal.SIGALRM:
                    self.save_result(self.describe_overdue(player.pid), [])
                    break
        finally:
            kill_descendants()

    # In the main process:

    def collect_result(self) -> Result:
        if not self.outcome.exists():
            self.save_result(Result("BROKEN", [f"its process exited while {self.step.read_text()}"]), [])
        result, samples = json.loads(self.outcome.read_text())
        if self.options.record:
            (self.options.record / f"{name_of(self.case)}.json").write_text(json.dumps(
                {**result, "kind": kind_of(self.case), "incidents": self.case.incidents, "period": self.period, "samples": samples}))
        shutil.rmtree(self.folder, ignore_errors=True)
        return Result(**result)


def run_jobs(options: argparse.Namespace, folder: pathlib.Path, report: Callable[[type[Case], Result], None]) -> None:
    """The longest cases start first, so that none of them runs alone at the end."""
    waiting = sorted(options.cases, key=lambda case: -estimate_s(case, options))
    running: dict[int, Job] = {}
    next_start = 0.0
    try:
        while waiting or running:
            for slot in [slot for slot, job in running.items() if not job.supervisor.is_alive()]:
                job = running.pop(slot)
                report(job.case, job.collect_result())
            if waiting and len(running) < options.jobs and time.monotonic() >= next_start:
                slot = min(set(range(options.jobs)) - set(running))
                running[slot] = Job(waiting.pop(0), options, folder, slot)
                running[slot].supervisor.start()
                next_start = time.monotonic() + START_GAP_S
            time.sleep(POLL_S)
    finally:
        for supervisor in FORK.active_children():
            supervisor.terminate()
        for supervisor in FORK.active_children():
            supervisor.join()
