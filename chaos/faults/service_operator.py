"""An operator who makes guarded releases of the service and undoes some, one at a time, while a run makes its faults."""
import random
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from common import Violation, comes_true
from service import DONE, FAILED, PATIENCE_S, REFUSED, ROLLED_BACK, Said, Service

BROKEN = 0.2  # the share of versions that never start
UNDONE = 0.5  # of the others
REPEATED = 0.5  # of the undos that stall; the next release inherits the others
WAIT_S = 60   # then the operator continues with the next version


class ServiceOperator:
    def __init__(self, run: Any) -> None:
        self.run, self.random = run, random.Random(f"{run.arguments.seed}/service")
        self.service = Service(run, run.fleet.hosts)
        self.is_installed = False
        self.steady: str | None = None  # the version that an undisturbed operation has left on all hosts
        self.is_disturbed = False       # a fault has stopped workers since the last operation began
        self.hands_off = threading.Lock()
        self.thread = threading.Thread(target=self._operate, daemon=True)

    @contextmanager
    def disturbance(self, name: str) -> Iterator[None]:
        """Around a fault that stops workers. The operator begins nothing until the hosts serve again."""
        with self.hands_off:
            self.is_disturbed, was_installed = True, self.is_installed
            yield
            if was_installed:
                self.run.promises.judge("comes-back", name, self.service.check_comes_back())

    def wait_installed(self) -> None:
        if not comes_true(lambda: self.is_installed, 3 * PATIENCE_S):
            raise Violation(f"no release has reached all hosts; see {self.service.folder}/commands.log")

    def _wait_for_turn(self) -> bool:
        with self.hands_off:
            if self.is_disturbed:
                self.steady, self.is_disturbed = None, False
        return not self.service.over.is_set()

    def _judge(self, case: str, said: Said, version: str | None) -> None:
        """Hosts that a fault or an unfinished operation has taken down aren't held against this one."""
        is_green = said.code in (DONE, ROLLED_BACK)
        untrue = self.service.check_green(said, version) if version else []
        if self.steady and not self.is_disturbed and self.service.read_starts():
            self.run.promises.judge("stays-up", case, self.service.check_stays_up())
            if is_green:
                self.run.promises.judge("green-is-true", case, untrue)
        self.steady = version if is_green and version and self.service.all_serve(version) else None
        self.is_installed |= self.steady is not None

    def _ship(self, version: str, wait_s: int) -> Said:
        with self.service.operation():
            said = self.service.release(version, wait_s=wait_s)
            if said.code == REFUSED:
                said = self.service.release(version, "--despite", "failures", wait_s=wait_s)
        return said

    def _release(self) -> str:
        version = self.service.build(works=not self.steady or self.random.random() >= BROKEN)
        said = self._ship(version, WAIT_S)
        self._judge("release", said, version if said.code == DONE else self.steady)
        return version

    def _undo(self, version: str) -> None:
        destination = self.service.read_plan(version)["rollback_to"]
        with self.service.operation():
            said = self.service.undo(version, wait_s=WAIT_S)
            if said.code == FAILED and self.random.random() < REPEATED and self._wait_for_turn():
                said = self.service.undo(version, wait_s=WAIT_S)
        if self.service.read_starts():
            self.run.promises.judge("goes-where-said", "undo", self.service.check_destination(version, destination))
        self._judge("undo", said, destination)

    def _operate(self) -> None:
        try:
            while not self.service.over.wait(1) and self._wait_for_turn():
                before = self.steady
                version = self._release()
                if before and self.random.random() < UNDONE and self._wait_for_turn() and self.steady == version:
                    self._undo(version)
        except Violation as violation:
            self.run.violation(f"the service's operator: {violation}")
        except Exception:
            self.run.failures.append(f"the service's operator: {traceback.format_exc()}")

    def stop(self) -> None:
        self.service.over.set()
        self.thread.join()

    def settle(self) -> None:
        """A stalled rollback or a leaked slot that blocked all releases would pass every other check, so one more must reach all hosts."""
        if not self.is_installed:
            return
        self.run.promises.judge("comes-back", "last-fault", self.service.check_comes_back())
        self.service.over.clear()
        said = self._ship(version := self.service.build(), 3 * PATIENCE_S)
        self.run.promises.judge("green-is-true", "last-release", self.service.check_green(said, version))
        if said.code != DONE or not comes_true(lambda: self.service.all_serve(version), PATIENCE_S):
            self.run.violation(f"after the last fault, a release didn't reach all hosts; see {self.service.folder}/commands.log")
