"""A plan reaches 100,000 hosts, and other changes get through meanwhile. It prints the figures of docs/benchmarks.md."""
import os
import statistics
import subprocess
import time

from harness import BIN, Cluster, main, wait_for
from fleet.test_hosts import publish

HOSTS = int(os.environ.get("PLAN_HOSTS", "100000"))


def count_hosts(node):
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("autonomy_hosts{"))


def enrol_hosts(node):
    """Each run of the generator starts with the first host, so each is longer than the last."""
    for seconds in (20, 40, 80, 160):
        subprocess.run([BIN / "autonomy_bench", "--url", node.url, "--workload", "fleet", "--hosts", str(HOSTS), "--warmup", "0s",
                        "--duration", f"{seconds}s"], capture_output=True, check=True)
        if count_hosts(node) == HOSTS:
            return
    raise AssertionError(f"only {count_hosts(node)} of {HOSTS} hosts are on record")


def time_change_ms(node):
    began = time.monotonic()
    answer = node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "a test"})
    assert answer.status == 200, answer
    return (time.monotonic() - began) * 1000


def test_changes_get_through_while_a_plan_finds_its_hosts():
    with Cluster(3, secure=False) as cluster:
        leader = cluster.wait_leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        enrol_hosts(leader)
        cluster.wait_equal()
        waits_ms = {"the leader": [], "a follower": []}

        def has_all_hosts():
            for node, waits in zip((leader, follower), waits_ms.values()):
                waits.append(time_change_ms(node))
            return leader.ask("GET", "/v1/rollouts/p").json()["nodes_total"] == HOSTS

        began = time.monotonic()
        publish(cluster, "p", "2", "1")
        wait_for("an offer for each host", has_all_hosts, 300)
        took_s = time.monotonic() - began
        print(f"# {HOSTS} hosts had their offer after {took_s:.1f} s")
        for name, waits in waits_ms.items():
            print(f"# {len(waits)} changes through {name}: median {statistics.median(waits):.0f} ms, longest {max(waits):.0f} ms, "
                  f"{sum(wait > 50 for wait in waits)} over 50 ms")
            assert max(waits) < took_s * 1000 / 10, "a change waited for a large part of the plan"


if __name__ == "__main__":
    main(globals())
