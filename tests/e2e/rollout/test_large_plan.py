"""A plan and its rollback reach 100,000 hosts, and other changes get through meanwhile. `tools/bench race rollback` runs it."""
import contextlib
import os
import signal
import statistics
import subprocess
import time

from support.harness import BIN, Cluster, main, wait_for
from fleet.test_hosts import act

HOSTS = int(os.environ.get("PLAN_HOSTS", "100000"))
TURNS = int(os.environ.get("PLAN_TURNS", "1"))


def count_hosts(node):
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("autonomy_hosts{"))


def time_change_ms(node):
    began = time.monotonic()
    answer = node.ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "a test"})
    assert answer.status == 200, answer
    return (time.monotonic() - began) * 1000


class LargeFleet:
    """The hosts stand still while something is timed, since they would take the nodes' cores."""

    def __init__(self, stack):
        self.cluster = stack.enter_context(Cluster(3, secure=False))
        self.leader = self.cluster.wait_leader()
        self.hosts = stack.enter_context(subprocess.Popen([BIN / "autonomy_bench", "--url", self.leader.url, "--workload", "fleet",
                                                           "--hosts", str(HOSTS), "--duration", "1h", "--connections", "8"]))
        stack.callback(self.hosts.kill)
        self.seconds, self.waits_ms = {}, {}
        self.run_hosts_until("all hosts on record", lambda: count_hosts(self.leader) == HOSTS)

    def run_hosts_until(self, what, is_done):
        self.hosts.send_signal(signal.SIGCONT)
        wait_for(what, lambda: is_done() or time.sleep(0.3), 600)
        self.hosts.send_signal(signal.SIGSTOP)
        self.cluster.wait_equal()

    def plan(self, version):
        return self.leader.ask("GET", f"/v1/rollouts/p{version}").json()

    def measure(self, what, start, is_done):
        def change_and_look():
            for node in self.cluster.nodes[:2]:
                self.waits_ms.setdefault((what, "the leader" if node is self.leader else "a follower"), []).append(time_change_ms(node))
            return is_done()
        began = time.monotonic()
        start()
        wait_for(what, change_and_look, 300)
        self.seconds.setdefault(what, []).append(time.monotonic() - began)

    def publish(self, version):
        artifact = {"name": "bench", "version": str(version), "previous_version": "0", "url": "http://127.0.0.1:1/bench.tar"}
        answer = self.leader.ask("POST", "/v1/rollouts", {"plan_id": f"p{version}", "artifact": artifact, "publish": True,
                                                          "stages": [{"stage_id": "all", "gates": [{"kind": "manual"}]}]})
        assert answer.status == 201, answer

    def release_and_roll_back(self, version):
        self.measure("a plan", lambda: self.publish(version), lambda: self.plan(version)["nodes_total"] == HOSTS)
        self.run_hosts_until("all hosts on the version", lambda: self.plan(version)["stages"][0]["nodes"]["activated"] == HOSTS)
        self.measure("a rollback", lambda: act(self.cluster, f"p{version}/recover", strategy="rollback", pace="immediate"),
                     lambda: self.plan(version)["revert"]["offered"] == HOSTS)
        if version < TURNS:
            self.run_hosts_until("all hosts back", lambda: self.plan(version)["revert"]["reverted"] == HOSTS)


def test_rollback():
    with contextlib.ExitStack() as stack:
        fleet = LargeFleet(stack)
        for version in range(1, TURNS + 1):
            fleet.release_and_roll_back(version)
    for what, seconds in fleet.seconds.items():
        print(f"# {what} was offered to {HOSTS} hosts in {statistics.median(seconds):.1f} s; turns: {[round(one, 1) for one in seconds]}")
    for (what, node), waits in fleet.waits_ms.items():
        print(f"# {len(waits)} changes through {node} during {what}: median {statistics.median(waits):.0f} ms, longest {max(waits):.0f} ms, "
              f"{sum(wait > 50 for wait in waits)} over 50 ms")
        assert max(waits) < statistics.median(fleet.seconds[what]) * 1000 / 10, "a change waited for a large part of it"


if __name__ == "__main__":
    main(globals())
