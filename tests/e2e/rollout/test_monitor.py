"""Health monitors over real nodes: hosts say what they count, and the cluster decides, also while its leader dies."""
import contextlib
import http.client
import json
import threading
import time
from typing import Any

from support.harness import Answer, Cluster, cli, cli_env, main, wait_for

SETTINGS = {"interval_ms": 900, "watch_ms": 5000}
LONG_WATCH_MS = 600_000  # for a watch that something other than its time is to end


class Host:
    """A host without our agent: it posts its counters to whichever node answers."""

    def __init__(self, cluster: Cluster, plan_id: str, name: str, error_percent: int) -> None:
        self.cluster, self.plan_id, self.name, self.error_percent = cluster, plan_id, name, error_percent
        self.requests = self.errors = self.seq = 0
        self.probe_ok = True
        self.silent = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self) -> None:
        process = str(time.time_ns())
        while not self.silent.wait(0.15):
            self.seq += 1
            self.requests += 100
            self.errors += self.error_percent
            body = {"host": self.name, "process": process, "seq": self.seq, "errors": self.errors, "requests": self.requests,
                    "probe_ok": self.probe_ok, "memory_mb": 100}
            for turn in range(len(self.cluster.nodes)):
                node = self.cluster.nodes[(self.seq + turn) % len(self.cluster.nodes)]
                try:
                    if node.ask("POST", f"/v1/rollouts/{self.plan_id}/samples", body, timeout_s=2).status == 200:
                        break
                except (OSError, http.client.HTTPException):  # it may be killed in the middle of its answer
                    continue

    def stop(self) -> None:
        self.silent.set()
        self.thread.join()


class Fleet:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.env = cluster, {**cli_env(cluster), "AUTONOMY_ASSUME_YES": "1"}
        self.node = cluster.wait_leader()

    def run(self, *words: str, check: bool = True, **more: str) -> Any:
        return cli({**self.env, **more}, *words, check=check)

    def create(self, plan_id: str, activate: bool = True, gates: tuple[str, ...] = (), **settings: Any) -> None:
        plan = {"plan_id": plan_id, "artifact": {"name": plan_id, "version": "2", "previous_version": "1"}, "publish": True,
                "stages": [{"stage_id": "canary", "target": {"nodes": ["e1"]}, "gates": [{"kind": gate} for gate in gates]},
                           {"stage_id": "all"}], "monitor": {**SETTINGS, **settings}}
        assert self.cluster.client().change("POST", "/v1/rollouts", plan).status == 201
        if activate:
            self.activate(plan_id, "e1")

    def activate(self, plan_id: str, host: str) -> None:
        assert self.cluster.client().change("POST", f"/v1/rollouts/{plan_id}/nodes/{host}", {"state": "activated"}).status == 200

    def get(self, path: str) -> Any:
        """From the node that answered last, while it lives and has a leader."""
        def ask() -> Answer | None:
            with contextlib.suppress(OSError):
                if (answer := self.node.ask("GET", path)).status not in (503, 504):
                    return answer
            self.node = self.cluster.wait_leader()
            return None
        return wait_for(f"an answer to GET {path}", ask).json()

    def phase(self, plan_id: str) -> str:
        return self.get(f"/v1/rollouts/{plan_id}")["phase"]

    def checks(self, plan_id: str) -> int:
        return self.get(f"/v1/monitors/{plan_id}").get("checks", 0)


def bad_canary_is_rolled_back_through_the_death_of_a_leader(fleet: Fleet) -> None:
    fleet.create("bad", watch_ms=LONG_WATCH_MS)
    host = Host(fleet.cluster, "bad", "e1", error_percent=1)
    wait_for("the first checks", lambda: fleet.checks("bad") >= 1)
    host.error_percent = 60
    # It is degraded for a few fast checks, which a slow test may miss. The export shows that it was.
    wait_for("a degraded check", lambda: fleet.get("/v1/monitors/bad")["decision"] in ("degrade", "rollback"))
    dead = fleet.cluster.wait_leader()
    before = fleet.checks("bad")
    dead.kill()
    wait_for("the rollback", lambda: fleet.phase("bad") == "rolled_back")
    host.stop()
    monitor = fleet.get("/v1/monitors/bad")
    assert monitor["state"] == "rolled_back" and monitor["checks"] >= before, monitor
    assert fleet.get("/v1/kill-switches/DISABLE_NEW")["active"]
    dead.start()
    for line in ("Starting post-promotion health monitoring", "CRITICAL: Executing automatic rollback", "Flag update: DISABLE_NEW=1"):
        wait_for(line, lambda line=line: any(line in node.log() for node in fleet.cluster.nodes))


def exports_show_the_decision(fleet: Fleet) -> None:
    rows = [json.loads(line) for line in fleet.run("audit", "export", "--format", "rollback-jsonl").stdout.splitlines()]
    decisions = [row["decision"] for row in rows if row["plan"] == "bad"]
    assert decisions[0] == "degrade" and decisions.count("rollback") == 1, decisions
    last = next(row for row in rows if row["decision"] == "rollback")
    assert last["reason"].startswith("High error rate (") and last["actor"] == "system" and last["status"] == "executed", last
    assert 0.2 < last["errorRate"] <= 1 and last["failureCount"] >= 3 and last["evidence"]["checks"], last
    log = fleet.run("audit", "export", "--format", "kill-switch-log").stdout
    assert 'ACTIVATED reason="High error rate (' in log and 'actor="system"' in log, log


def healthy_rollout_completes_by_itself(fleet: Fleet) -> None:
    fleet.create("good", activate=False)
    old = {"host": "e1", "process": "of the version before", "probe_ok": False}
    for seq in (1, 2):  # its errors are not the new version's
        said = {**old, "seq": seq, "errors": 900 * seq, "requests": 1000 * seq}
        assert fleet.cluster.wait_leader().ask("POST", "/v1/rollouts/good/samples", said).status == 200
    fleet.activate("good", "e1")
    host = Host(fleet.cluster, "good", "e1", error_percent=1)
    wait_for("both stages to pass", lambda: fleet.phase("good") == "completed")
    host.stop()
    monitor = fleet.get("/v1/monitors/good")
    assert monitor["state"] == "passed", monitor
    decisions = fleet.get("/v1/audit?event_type=monitor.decision&resource=good")["items"]
    assert not decisions, decisions
    settings = monitor["settings"]  # of the plan, the configuration and its preset
    assert (settings["interval_ms"], settings["memory_warn_mb"], settings["error_rate_bps"]) == (900, 300, 2500), settings
    assert "passed" in fleet.run("rollout", "monitor", "list").stdout
    assert "error_rate_bps" in fleet.run("rollout", "monitor", "describe", "good").stdout


def silent_host_pauses_the_plan(fleet: Fleet) -> None:
    fleet.run("kill-switch", "reset", "DISABLE_NEW", "--reason", "test", "--root-cause", "test", "--approver", "b@t", "--force", check=False)
    fleet.create("mute", watch_ms=LONG_WATCH_MS)
    wait_for("the plan to pause", lambda: fleet.phase("mute") == "paused")
    monitor = fleet.get("/v1/monitors/mute")
    assert monitor["state"] == "escalated" and "no_sample" in monitor["reason"], monitor
    assert not fleet.get("/v1/kill-switches/DISABLE_NEW")["active"], "a switch was activated though nothing was measured"
    host = Host(fleet.cluster, "mute", "e1", error_percent=0)
    fleet.run("rollout", "plan", "resume", "--plan-id", "mute")
    wait_for("a new watch", lambda: fleet.get("/v1/monitors/mute")["state"] == "watching" and fleet.checks("mute") > 0)
    fleet.run("rollout", "monitor", "stop", "mute", "--reason", "seen enough")
    assert fleet.phase("mute") == "active" and fleet.get("/v1/monitors/mute")["state"] == "stopped"
    host.stop()


def degraded_stage_waits_for_somebody(fleet: Fleet) -> None:
    fleet.create("weak")
    host = Host(fleet.cluster, "weak", "e1", error_percent=10)
    wait_for("the end of the watch", lambda: fleet.get("/v1/monitors/weak").get("state") == "expired_degraded")
    assert fleet.get("/v1/rollouts/weak")["current_stage_id"] == "canary"
    fleet.run("rollout", "monitor", "acknowledge", "weak", "--reason", "known errors")
    assert fleet.get("/v1/rollouts/weak")["current_stage_id"] == "all"
    host.stop()


def passed_stage_that_waits_for_its_approval_is_still_watched(fleet: Fleet) -> None:
    fleet.create("late", gates=("manual",), switch="none")
    host = Host(fleet.cluster, "late", "e1", error_percent=0)
    wait_for("the monitor to pass", lambda: fleet.get("/v1/monitors/late").get("state") == "passed")
    checks = fleet.checks("late")
    wait_for("more checks", lambda: fleet.checks("late") > checks + 1)
    assert fleet.get("/v1/monitors/late")["state"] == "passed"
    host.error_percent = 90
    wait_for("the rollback", lambda: fleet.phase("late") == "rolled_back")
    host.stop()


def errors_of_a_newer_version_are_its_own(fleet: Fleet) -> None:
    client = fleet.cluster.client()
    for plan_id, version, hosts in (("old", "2", ["e1", "e2"]), ("new", "3", ["e1"])):
        plan = {"plan_id": plan_id, "artifact": {"name": "shared", "version": version, "previous_version": "1"}, "publish": True,
                "stages": [{"stage_id": "all", "target": {"nodes": hosts}, "gates": [{"kind": "manual"}]}],
                "monitor": {**SETTINGS, "switch": "none"}}
        assert client.change("POST", "/v1/rollouts", plan).status == 201
        for host in hosts:
            fleet.activate(plan_id, host)
    hosts = [Host(fleet.cluster, "old", "e2", error_percent=0), Host(fleet.cluster, "new", "e1", error_percent=60)]
    wait_for("the rollback", lambda: fleet.phase("new") == "rolled_back")
    wait_for("a later check", lambda: fleet.checks("old") >= 5)
    assert fleet.phase("old") == "active" and fleet.get("/v1/monitors/old")["decision"] == "healthy", fleet.get("/v1/monitors/old")
    for host in hosts:  # only now: silence isn't healthy
        host.stop()


def settings_come_from_the_environment(fleet: Fleet) -> None:
    words = ("rollout", "plan", "create", "--artifact", "env", "--artifact-version", "2")
    told = fleet.run(*words, WVO_ROLLBACK_ERROR_THRESHOLD="0.15")
    assert "--monitor default adds one" in told.stderr, told
    refused = fleet.run(*words, "--monitor", "production", check=False, WVO_ROLLBACK_GRACE_PERIOD_MS="1000")
    assert refused.returncode != 0 and "never fill it" in refused.stderr, refused
    told = fleet.run(*words, "--monitor", "production", "--dry-run", WVO_ROLLBACK_ERROR_THRESHOLD="0.15")
    assert "its health monitor, which activates kill switch DISABLE_NEW if it rolls back" in told.stdout, told


def test_monitor() -> None:
    with Cluster(3, "rollout: {monitor: staging memory_warn_mb=300}\n") as cluster:
        cluster.wait_ready()
        fleet = Fleet(cluster)
        bad_canary_is_rolled_back_through_the_death_of_a_leader(fleet)
        exports_show_the_decision(fleet)
        healthy_rollout_completes_by_itself(fleet)
        silent_host_pauses_the_plan(fleet)
        degraded_stage_waits_for_somebody(fleet)
        passed_stage_that_waits_for_its_approval_is_still_watched(fleet)
        errors_of_a_newer_version_are_its_own(fleet)
        settings_come_from_the_environment(fleet)


if __name__ == "__main__":
    main(globals())
