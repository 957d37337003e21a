"""Either agent is killed at random moments while files go from one to the other: each one arrives once, whole, and the ledger says so.
Some are in subfolders, and those of one name get their numbers in order.

RELAY_KILLS says how many times (1000 is what must hold); RELAY_SEED repeats a run.
"""
import os
import random
import signal
import time

from support.harness import main, wait_for
from support.relay import Site, pair

KILLS = int(os.environ.get("RELAY_KILLS", "12"))
SEED = int(os.environ.get("RELAY_SEED", str(time.time_ns() % 1_000_000)))


def again(site: Site) -> None:
    site.kill(signal.SIGKILL)
    site.start(wait=False)  # the next kill may hit its start


def test_killed_at_random_moments_everything_arrives_once() -> None:
    chance = random.Random(SEED)
    print(f"# RELAY_KILLS={KILLS} RELAY_SEED={SEED}")
    with pair(workers=3) as (here, there, link):
        link.rate = 3_000_000
        contents: dict[str, bytes] = {}
        versions = 0
        for number in range(KILLS):
            for _ in range(chance.randrange(1, 30)):
                name = chance.choice(("", "", f"day-{number // 50}/")) + f"f-{len(contents)}"
                contents[name] = chance.randbytes(chance.choice((0, 10, 1000, 1000, 100_000)) + len(contents) % 7)
                here.drop(name, contents[name])
            if not (here.state / "outbox/evidence/state.json").exists():  # else it would be replaced before it is taken
                versions += 1
                contents[f"state~{versions}.json" if versions > 1 else "state.json"] = b"%d" % versions
                here.drop("state.json", b"%d" % versions)
            if number % 25 == 0:
                contents[f"large-{number}"] = chance.randbytes(4_000_000)
                here.drop(f"large-{number}", contents[f"large-{number}"])
            time.sleep(chance.random() * chance.choice((0.05, 0.4, 1.2)))
            again(chance.choice((here, there)))
        here.wait_started()
        wait_for("all of them", lambda: here.queue()["acked"] >= len(contents), 300)
        here.wait_delivered(len(contents))
        arrived = there.arrived()
        assert sorted(arrived) == sorted(contents), sorted(set(arrived) ^ set(contents))[:20]
        assert arrived == contents
        here.wait_outbox()
        assert not here.copies()
        print(f"# {KILLS} kills, {len(contents)} segments, each one arrived once")


if __name__ == "__main__":
    main(globals())
