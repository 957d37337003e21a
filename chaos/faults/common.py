"""What the modules of the chaos run share: its two kinds of ending badly, waiting, and the clock of the history."""
import time
from collections.abc import Callable

SINGLE_FAULT_GAP_S = 15  # without an acknowledged change, while only one node has a fault


class Environment(Exception):
    """The machine can't do this (no right, no tool, no space): exit 3, never a violation."""


class Violation(Exception):
    """The product broke a promise: exit 1."""


def now_us():
    """CLOCK_MONOTONIC, the one clock of a history; the same in every process of this machine."""
    return time.monotonic_ns() // 1000


def wait_for(what, condition, patience_s):
    """Polls until condition() is true and returns that; a Violation names what did not come."""
    end = time.monotonic() + patience_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise Violation(f"waited {patience_s} s in vain for {what}")
        time.sleep(0.05)


def comes_true(condition: Callable[[], object], patience_s: float) -> bool:
    """For a condition that may stay false."""
    end = time.monotonic() + patience_s
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.25)
    return True
