"""kill -9 of the agent and of keepers, anywhere: a whole version runs, in one worker, and every offer comes to an end.

  tests/e2e/run test_edge_kills                   a short slice
  EDGE_KILLS=500 tests/e2e/run test_edge_kills    as many kills as you like; AUTONOMY_SEED=N plays a run again
"""
import contextlib
import os
import random
import signal
import time

from support.edge import Archive, ControlPlane, Host, Json, fleet, get, manifest
from support.harness import SEED, main, wait_for
from support.network import free_port

KILLS = int(os.environ.get("EDGE_KILLS", "25"))


def kill_somebody(host: Host, chance: random.Random) -> str:
    """The agent, a keeper, or both; the agent starts again."""
    victims = chance.choice(("agent", "keeper", "both"))
    if victims != "keeper":
        host.kill()
    if victims != "agent":
        for pid in host.processes("keeper"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
    if victims != "keeper":
        time.sleep(chance.choice((0, 0, 0.2)))
        host.start(wait=False)  # the next kill may hit its start
    return victims


def check_host(host: Host, port: int, versions: dict[str, Archive], offer: Json) -> None:
    """The version that runs is whole, it is the one that `current` leads to, and nobody else runs."""
    current = (host.artifact("checkout") / "current").resolve()
    running = [number for number, archive in versions.items() if archive.sha256 == current.name]
    assert running and (current / "artifact.yaml").read_text() and (current / "bin/worker").stat().st_size > 0, current
    wait_for(f"{running[0]} to answer, after {offer}", lambda: get(port).startswith(f"checkout {running[0]},"))
    wait_for("one worker and one keeper", lambda: len(host.processes()) == 1 and len(host.processes("keeper")) == 1)


def play(plane: ControlPlane, host: Host, chance: random.Random) -> None:
    port = free_port()
    versions = {number: Archive(host.folder, manifest("checkout", number, port, arguments, start_within="2s" if number == "sick" else "20s"))
                for number, arguments in (("1", ()), ("2", ()), ("sick", ("--sick",)), ("dies", ("--exit-after=1",)))}
    plane.want(versions["1"].offer("first"))
    plane.wait_runs("checkout", "1")
    kills = number = 0
    runs = "1"
    while kills < KILLS:
        number += 1
        wanted = chance.choice([name for name in versions if name != runs])
        action = "activate" if wanted == "dies" else chance.choice(("activate", "revert"))  # a revert that comes up stays
        offer = versions[wanted].offer(str(number), action=action)
        plane.want(offer)
        for _ in range(chance.randrange(1, 4)):
            time.sleep(chance.uniform(0, 0.7))
            kill_somebody(host, chance)
            kills += 1
        said = plane.wait_dealt(offer)
        # The third kill during one switch may send a good version back. A bad one never stays: "dies" may answer its probe
        # once, and goes when it has ended three times.
        if wanted not in ("1", "2"):
            said = wait_for(f"{wanted} to fail", lambda: (said := plane.artifact("checkout"))["failed"] and said)
        if action == "revert" and said.get("on") == wanted:  # a kill came first, so the host wasn't serving, and stays on the destination
            plane.want(rescue := versions[runs].offer(f"{number}-again", action="revert"))
            plane.wait_dealt(rescue)
        runs = runs if said["failed"] else wanted
        plane.wait_runs("checkout", runs)
        check_host(host, port, versions, offer)


def test_kills_leave_one_whole_version_in_one_worker() -> None:
    print(f"# AUTONOMY_SEED={SEED} EDGE_KILLS={KILLS}", flush=True)
    with fleet() as (plane, host):
        play(plane, host, random.Random(SEED))


if __name__ == "__main__":
    main(globals())
