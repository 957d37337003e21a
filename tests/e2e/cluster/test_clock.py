"""A machine whose wall clock is set to tomorrow, for good: records follow it after a minute, soaks don't notice."""
import datetime
import json
import pathlib
import time

from support.harness import Cluster, cli, cli_env, find_libfaketime, main, wait_for

SOAK_S = 80  # longer than the minute in which the node doubts its clock
PLAN = {"plan_id": "p", "artifact": {"name": "app", "version": "2"}, "stages": [{"gates": [{"kind": "time_soak", "seconds": SOAK_S}]}],
        "publish": True, "reason": "r"}


def at(when: str) -> dict[str, str]:
    """The environment of a process whose wall clock is that far off: "+100d"."""
    return {"LD_PRELOAD": find_libfaketime(), "FAKETIME": when, "DONT_FAKE_MONOTONIC": "1", "ASAN_OPTIONS": "detect_leaks=0:verify_asan_link_order=0"}


def set_clock(file: pathlib.Path, when: str) -> None:
    """In one step: the node may be reading it."""
    file.with_suffix(".new").write_text(f"{when}\n")
    file.with_suffix(".new").replace(file)


def clock_of(file: pathlib.Path, when: str = "+0", wall_only: bool = True) -> dict[str, str]:
    """The environment of a node whose clock follows set_clock() within a second."""
    set_clock(file, when)
    return {"LD_PRELOAD": at(when)["LD_PRELOAD"], "FAKETIME_TIMESTAMP_FILE": str(file), "FAKETIME_CACHE_DURATION": "1",
            "DONT_FAKE_MONOTONIC": str(int(wall_only)), "ASAN_OPTIONS": "detect_leaks=1:verify_asan_link_order=0"}


def test_cluster_that_was_off_for_100_days_comes_back() -> None:
    """Certificates are good for 30 days, and nobody has renewed any. Then one clock is a year off: nodes don't mind, people do."""
    later, wrong = at("+100d"), at("+400d")
    with Cluster(3, secure=True) as cluster:
        token = cluster.security.issue(cluster.wait_leader(), "ann")
        env = {**cli_env(cluster), "AUTONOMY_TOKEN": token}
        cluster.security.dates = False  # this process has the old clock
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:
            node.start(environment=later)
        cluster.wait_ready()
        cli({**env, **later}, "flags", "set", "SANDBOX_MODE=none", "--reason", "100 days later")
        third = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        third.stop()
        third.start(environment=wrong)
        cluster.wait_ready()
        assert third.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "all", "reason": "handed on"}).status == 200
        only = {**env, **later, "AUTONOMY_ORCHESTRATOR_URL": third.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        refused = cli({**only, "HOME": str(cluster.folder / "nobody")}, "ha", "status", check=False)
        assert refused.returncode == 3 and "certificate verification failed" in refused.stderr, refused
        cluster.wait_equal()


def test_certificate_follows_a_clock_that_is_set() -> None:
    """The node starts a year ahead and is corrected; then its clock leaps ahead again. Clients with either clock connect."""
    with Cluster(1, secure=True) as cluster:
        node, clock = cluster.nodes[0], cluster.folder / "clock"

        def connects(when: str, timeout: str = "2s") -> bool:
            run = cli({**cli_env(cluster), **at(when)}, "ha", "status", "--timeout", timeout, check=False)
            return run.returncode != 3 and "certificate verification failed" not in run.stderr

        node.stop()
        node.start(environment=clock_of(clock, "+365d"))
        wait_for("a client that is a year ahead, too", lambda: connects("+365d"))
        assert not connects("+0")
        set_clock(clock, "+0")
        wait_for("a client with the right time", lambda: connects("+0"))
        set_clock(clock, "+730d")
        wait_for("a client that is two years ahead", lambda: connects("+730d"))
        assert connects("+365d", "30s")


def test_clock_set_to_tomorrow_ends_no_soak() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        clock = node.folder / "clock"
        node.stop()
        node.start(environment=clock_of(clock))
        cluster.wait_ready()
        began_s = time.monotonic()
        assert node.ask("POST", "/v1/rollouts", PLAN).status == 201
        set_clock(clock, "+86400")
        index = "0"

        def is_over() -> bool:
            nonlocal index
            answer = node.ask("GET", f"/v1/rollouts/p?index={index}&wait=20s")
            index = answer.headers["X-Autonomy-Index"]
            return bool(answer.json()["phase"] == "completed")
        wait_for("the plan to be over", is_over, 3 * SOAK_S)
        assert time.monotonic() - began_s >= SOAK_S, "the soak ended early"
        records = [json.loads(line) for line in node.ask("GET", "/v1/audit?order=asc&limit=1000&format=jsonl").body.splitlines()]
        names = [r["event_name"] for r in records]
        assert names.index("system.clock.set") < names.index("rollout.plan.completed"), names
        seconds = records[names.index("system.clock.set")]["fields"]["seconds"]
        assert 86390 < int(seconds) < 86410, seconds
        made, over = (datetime.datetime.fromisoformat(records[names.index(f"rollout.plan.{event}")]["timestamp"]) for event in ("published", "completed"))
        assert over - made > datetime.timedelta(days=1), (made, over)


if __name__ == "__main__":
    main(globals())
