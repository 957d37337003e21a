"""Whatever one flag, one host or one artifact is like, the others get what is theirs: kill switches first of all."""
import json
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.edge import edgectl
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.hosts import Host
from flags.test_flags import RESET
from flags.test_host_flags import cluster_and_host

DEEP = 30  # levels of a value; with those of the file around it, more than hosts read
NAME_BYTES = 128
LARGE = "\x01" * 16000  # six times as long in JSON


def put(cluster: Cluster, key: str, value: Any, kind: str = "bool", safe: Any = None) -> None:
    body = {"type": kind, "default": value, "safe": value if safe is None else safe, "reason": "test"}
    answer = cluster.wait_leader().ask("PUT", f"/v1/flags/{key}/definition", body)
    assert answer.status in (200, 201), answer


def nested(depth: int) -> Any:
    value: Any = 1
    for _ in range(depth):
        value = {"a": value}
    return value


def test_no_flag_keeps_a_kill_switch_from_hosts() -> None:
    """One flag is too deep for hosts, and together they are too large. A switch turns off both a small one and one that hosts don't have; its
    reset arrives, too, and the host says what is missing."""
    with cluster_and_host(1) as (cluster, programs):
        put(cluster, "deep", nested(DEEP), "object")
        put(cluster, "checkout", True, safe=False)
        wait_for("the flag that came after the deep one", lambda: programs.value("checkout", {}) is True)
        assert "deep is nested deeper than hosts can read" in edgectl(programs.host, "doctor", code=1)
        programs.host.stop()  # else it gets all of them after each
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda i: put(cluster, f"large-{i:02}", LARGE, "string"), range(50)))
        put(cluster, "last", True)
        programs.host.start()
        wait_for("the last flag", lambda: programs.value("last", {}) is True, 60)
        missing = [key for i in range(50) if programs.ask({}, key := f"large-{i:02}")[0] == 404]
        assert 0 < len(missing) < 15, missing
        assert json.loads(edgectl(programs.host, "status", "--output", "json"))["flags"]["left_out"].startswith("deep is nested")
        env = cli_env(cluster)
        cli(env, "kill-switch", "define", "stop", "--flags", f"checkout,deep,{missing[0]}")
        cli(env, "kill-switch", "activate", "stop", "--reason", "errors")
        reached = json.loads(cli(env, "kill-switch", "status", "stop", "--wait", "60s", "--output", "json", timeout_s=90).stdout)["nodes"][0]
        assert (reached["hosts"], reached["hosts_behind"]) == (1, 0), reached
        assert programs.value("checkout", {}) is False
        for key in ("deep", missing[0]):
            assert programs.ask({}, key)[1]["metadata"]["killSwitch"] == "stop", key
        assert cluster.client().change("POST", "/v1/kill-switches/stop/reset", RESET).status == 200
        wait_for("the end of the switch", lambda: programs.value("checkout", {}) is True, 60)


def test_hosts_with_long_names_fall_silent_together() -> None:
    """More of them than one command takes."""
    with Cluster(1, extra="fleet: {stale_after: 1s}\n") as cluster:
        node = cluster.wait_leader()
        hosts = [Host(cluster, f"host-{i:03}".ljust(NAME_BYTES, "x"), "1") for i in range(600)]
        with ThreadPoolExecutor(8) as pool:
            assert all(answer.status == 200 for answer in pool.map(lambda host: host.ask(node, "0s"), hosts))

        def silent() -> int:
            answer = node.ask("GET", "/v1/hosts?limit=1000").json()
            return sum(bool(host["silent_since"]) for host in answer["items"])
        wait_for("their silence on record", lambda: silent() == len(hosts), 60)


def artifacts(count: int, **more: Any) -> list[dict[str, Any]]:
    return [{"name": f"svc-{i:03}", "version": "1", **more} for i in range(count)]


def test_large_reports_are_on_record() -> None:
    """Reports that no command could take, or with more artifacts than a record has: the long texts are cut, and what is missing is named."""
    with Cluster(1) as cluster:
        node = cluster.wait_leader()
        reports = {
            "details": {"artifacts": artifacts(64, detail="€" * 333)},
            "names": {"artifacts": [{**artifact, "name": artifact["name"].ljust(NAME_BYTES, "n")}
                                    for artifact in artifacts(64, version="v" * 128, detail="x" * 1000)]},
            "labels": {"artifacts": artifacts(1), "labels": {f"label-{i:02}": "v" * 2500 for i in range(40)}},
            "many": {"artifacts": artifacts(66)},
            "ordinary": {"artifacts": artifacts(1)}}

        def say_all() -> int:
            """@return how many entries that made"""
            before = node.ask("GET", "/v1/ha/status").json()["applied_index"]
            for name, report in reports.items():
                assert node.ask("POST", f"/v1/hosts/{name}/sync?wait=0s", report).status == 200, name
            time.sleep(0.3)
            return int(node.ask("GET", "/v1/ha/status").json()["applied_index"]) - before
        say_all()
        for name, report in reports.items():
            known = wait_for(f"host {name} on record", lambda n=name: (a := node.ask("GET", f"/v1/hosts/{n}")).status == 200 and a.json())
            assert len(known["artifacts"]) == min(len(report["artifacts"]), 64), name
        wait_for("reports that are on record to change nothing", lambda: say_all() == 0)
        last = node.ask("GET", "/v1/hosts/many").json()["artifacts"][-1]
        assert last["detail"] == "the host has 66 artifacts, and 64 are on record; missing: svc-064, ...", last


if __name__ == "__main__":
    main(globals())
