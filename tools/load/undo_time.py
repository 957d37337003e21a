"""tools/bench undo: failed requests in a release and its undo, and the time from `rollout undo` to the first good answer."""
import concurrent.futures
import time

from support.harness import wait_for
from agent.two_sides import count_failures, shop

START_MS = 5000


def measure(has_ports: bool) -> str:
    manifest = {"has_ports": has_ports, "worker": {"environment": {"START_MS": str(START_MS)}}}
    with shop(**manifest) as own, concurrent.futures.ThreadPoolExecutor() as pool:
        with own.sites[0].clients() as release:
            own.release("2", **manifest)
        with own.sites[0].clients() as undo:
            began = time.monotonic()
            done = pool.submit(own.undo, "2")
            first = wait_for("version 1", lambda: next((answer for answer in undo if answer.version == "1"), None))
            done.result()
    good = [answer.time for answer in release if answer.status == 200]
    gap = max(later - earlier for earlier, later in zip(good, good[1:]))
    return f"| {'with' if has_ports else 'without'} `ports` | {count_failures(release + undo)} | {gap:.2f} s | {first.time - began:.2f} s |"


if __name__ == "__main__":
    print("| | failed requests | longest gap in a release | from `rollout undo` to the first good answer |\n| --- | --- | --- | --- |")
    for ports in False, True:
        print(measure(ports), flush=True)
