"""Incidents over real nodes and agents: the kill-switch runbook from the alarm to the review, and what a lost leader or quorum does to them."""
import hashlib
import json
import os
import signal
from typing import Any

from support.edge import Archive, get, manifest
from support.harness import LEAD, Cluster, cli, cli_env, hinted_commands, main, wait_for
from support.network import free_port
from support.terminal import Terminal
from trail.test_alerts import Receiver
from cluster.test_clock import at
from agent.test_edge_fleet import fleet, publish
from rollout.test_monitor_hosts import visitors

Json = dict[str, Any]
CANARY = [{"stage_id": "canary", "target": {"nodes": ["web-0"]}}]
MONITOR = {"interval_ms": 500, "consecutive_failures": 60}  # only errors count: a slow machine fails probes
REVIEW = "https://wiki.example.com/web_1220"


def checks(cluster: Cluster, number: int = 1) -> dict[str, Json]:
    return {check["name"]: check for check in cluster.client().change("GET", f"/v1/incidents/{number}", None).json()["checks"]}


def wait_met(cluster: Cluster, name: str) -> Json:
    try:
        return wait_for(f"the check {name}", lambda: (check := checks(cluster)[name])["answer"] == "met" and check)
    except AssertionError as error:
        raise AssertionError(f"{error}; it says: {checks(cluster)[name]['text']}") from error


def has_passed(cluster: Cluster, plan_id: str) -> bool:
    """A watch that a slow machine has spoiled begins anew."""
    ask = cluster.client().change
    state = ask("GET", f"/v1/monitors/{plan_id}", None).json().get("state")
    if state in ("expired_degraded", "escalated"):
        for verb in ("pause", "resume"):
            ask("POST", f"/v1/rollouts/{plan_id}/{verb}", {"reason": "once more"})
    return bool(state == "passed")


def records(env: dict[str, str], event_name: str) -> list[Json]:
    return json.loads(cli({**env, "AUTONOMY_AUDIT_DIR": ""}, "audit", "query", "--event-type", event_name, "--output", "json").stdout)


def in_order(text: str, *parts: str) -> None:
    rest = text
    for part in parts:
        assert part in rest, f"{part!r} is missing, or too early:\n{text}"
        rest = rest.partition(part)[2]


def test_kill_switch_runbook_from_alarm_to_review() -> None:
    port, pager = free_port(), Receiver()
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": "web_errors_total", "requests": "web_requests_total"}
    with fleet(2, nodes=1) as (cluster, hosts), visitors(port):
        env = cli_env(cluster)
        good, bad, mended = (Archive(hosts[0].folder, manifest("web", version, port, ("--error-rate", rate), metrics=metrics))
                             for version, rate in (("1", "0"), ("2", "90"), ("3", "0")))
        cli(env, "alerts", "targets", "add", "pager", "--url", pager.url("/pager"), "--reason", "on call")
        publish(cluster, good, None, CANARY)
        wait_for("version 1", lambda: get(port).startswith("web 1,"))

        # The alarm. One host is frozen, and doesn't get the switch.
        hosts[1].process.send_signal(signal.SIGSTOP)
        publish(cluster, bad, "1", CANARY, {**MONITOR, "watch_ms": 600000})
        wait_for("the page", lambda: any(event["type"] == "autonomy.killswitch.activated" for event in pager.events("/pager")))
        assert "plan/p-2" in (opened := cli(env, "incident", "open", "web errors").stdout) and "switch/DISABLE_NEW" in opened, opened
        wait_for("word of the frozen host", lambda: any(word in checks(cluster)["stopped"]["text"] for word in ("web-1", "1 silent host")))
        assert checks(cluster)["stopped"]["answer"] != "met"
        hosts[1].process.send_signal(signal.SIGCONT)
        assert "2 hosts" in wait_met(cluster, "stopped")["text"]
        assert "pager" in wait_met(cluster, "told")["text"]
        lacking = [name for name, check in checks(cluster).items() if check["answer"] != "met"]
        assert lacking == ["evidence", "cause", "fixed", "back", "quiet", "review"], checks(cluster)

        bundle = cluster.folder / "evidence.tar.gz"
        cli(env, "support-bundle", "generate", "--incident", "--output", str(bundle))
        cli(env, "incident", "note", "the provider | sees <it>, too")
        publish(cluster, mended, "1", CANARY, {**MONITOR, "watch_ms": 3000, "switch": "none"})
        wait_for("the monitor of the fix", lambda: has_passed(cluster, "p-3"))
        assert "plan p-3" in wait_met(cluster, "fixed")["text"]
        wait_met(cluster, "stopped")  # the end of p-3 has the hosts compared again
        cli(env, "kill-switch", "reset", "DISABLE_NEW", "--reason", "3 is out", "--approver", LEAD, "--root-cause", "a leak", "--force")
        cli(env, "incident", "attach", f"review={REVIEW}")

        refused = cli({**env, "AUTONOMY_TIMEOUT": "30s"}, "incident", "close", check=False)
        assert refused.returncode == 1 and refused.stderr.startswith("quiet ") and "1 check isn't met" in refused.stderr, refused
        cli(env, *hinted_commands(refused.stderr)[0])
        closed, = records(env, "incident.closed")
        assert closed["reason"] == "REASON" and closed["fields"]["lacking"] == "quiet", closed
        assert sum(value.startswith("met: ") for key, value in closed["fields"].items() if key.startswith("check_")) == 7, closed
        wait_for("the all-clear", lambda: any(event["type"] == "autonomy.incident.closed" for event in pager.events("/pager")))
        in_order(cli(env, "incident", "show", "--format", "markdown").stdout, "# Incident 1: web errors", f"<{REVIEW}>", "## Timeline", "p-2",
                 "DISABLE_NEW was activated", "Incident 1 was opened", hashlib.sha256(bundle.read_bytes()).hexdigest(),
                 r"**Note:** the provider \| sees \<it\>, too", "p-3", "DISABLE_NEW was reset", "Incident 1 was closed",
                 "| cause | met |", "a leak")
        in_order(cli(env, "incident", "show").stdout, "Incident 1 (closed): web errors", "Closed Without:", "Note: the", "review    met")
    pager.stop()


def test_open_looks_an_hour_back_and_commands_find_the_incident() -> None:
    """The client's clock says how late it is."""
    with Cluster(1) as cluster:
        env = {**cli_env(cluster), "AUTONOMY_TIMEOUT": "30s"}
        for path, body in [("/v1/rollouts", {"plan_id": name, "artifact": {"name": name, "version": "2"}, "publish": True,
                                             "stages": [{"gates": [{"kind": "manual"}]}]}) for name in ("halted", "retried")] + [
                ("/v1/rollouts/halted/halt", {"reason": "r"}), ("/v1/rollouts/retried/recover", {"strategy": "retry", "reason": "r"})]:
            assert cluster.client().change("POST", path, body).status < 300
        assert "no incident is open" in cli(env, "incident", "note", "early", check=False).stderr

        def attached(clock: str, *more: str) -> list[str]:
            opened = cli({**env, **at(clock)}, "incident", "open", clock, "--output", "json", *more).stdout
            return [one["name"] for one in json.loads(opened)["attached"]]
        assert attached("+50m") == ["plan/halted"] and attached("+70m") == [] and attached("+70m", "--since", "2h") == ["plan/halted"]
        assert attached("+1m", "--no-search", "--attach", "incident/1") == ["incident/1"]
        several = cli(env, "incident", "check", check=False)
        assert several.returncode == 1 and "4 incidents are open" in several.stderr and "  2  +70m" in several.stderr, several

        (cluster.folder / "graph.png").write_bytes(b"no bundle")
        cli(env, "incident", "attach", "--incident", "2", "--file", str(cluster.folder / "graph.png"))
        assert checks(cluster, 2)["evidence"]["answer"] == "open"
        with Terminal(["incident", "close", "2"], {**env, "AUTONOMY_ASSUME_YES": ""}) as terminal:
            terminal.wait_for("Why do you close it")
            terminal.type("a false alarm\n")
            assert terminal.end() == 0
        closed, = json.loads(cli(env, "incident", "list", "--state", "closed", "--output", "json").stdout)
        assert closed["id"] == 2 and closed["close_reason"] == "a false alarm" and closed["attached"][0]["size"] == 9, closed
        assert "was closed at" in cli(env, "incident", "close", "2", check=False).stderr


def test_answers_are_equal_and_outlive_quorum_and_leader() -> None:
    with Cluster(3) as cluster:
        env = cli_env(cluster)
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        cli(env, "incident", "open", "errors")
        wait_met(cluster, "stopped")

        def answers() -> list[Json]:
            def ask(node: Any) -> Any:
                return wait_for("an answer", lambda: (answer := node.ask("GET", "/v1/incidents/1")).status == 200 and answer.json())
            # A lost quorum is news for `quiet`, and a loaded machine may lose it at any time.
            return [{check["name"]: check["answer"] if check["name"] == "quiet" else check for check in ask(node)["checks"]}
                    for node in cluster.nodes]
        before = answers()
        assert before[0] == before[1] == before[2], before

        for node in cluster.nodes[1:]:
            node.kill()
        wait_for("the loss of the quorum", lambda: (status := cluster.nodes[0].status()) and not status["write_ready"])
        failed = cli({**env, "AUTONOMY_TIMEOUT": "1s"}, "incident", "note", "two nodes are down", check=False)
        repeat, = hinted_commands(failed.stderr)
        assert failed.returncode != 0 and "--at" in repeat, failed
        assert "Incident 1 (open)" in cli(env, "incident", "check", "--consistency", "stale").stdout
        for node in cluster.nodes[1:]:
            node.start()
        leader = cluster.wait_ready()
        assert answers() == before
        cli(env, *repeat)
        note, = [item for item in json.loads(cli(env, "incident", "show", "--output", "json").stdout)["timeline"] if item["kind"] == "note"]
        assert note["timestamp"] == repeat[repeat.index("--at") + 1] < note["written"], note

        # The leader has the closing command in its log, and dies before it hears from anybody.
        others = [node for node in cluster.nodes if node is not leader]
        for node in others:
            node.kill(signal.SIGSTOP)
            os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)  # its threads run on until one takes the signal
        lost = leader.ask("POST", "/v1/incidents/1/close?timeout=300ms", {"reason": "over"},
                          {"Idempotency-Key": "close-1", "X-Autonomy-Operator": "oncall@example.com"})
        assert lost.status in (503, 504), lost
        leader.kill()
        for node in others:
            node.kill(signal.SIGCONT)
        for _ in range(2):
            assert "is closed" in cli(env, "incident", "close", "1", "--reason", "over", "--request-id", "close-1").stdout
        leader.start()
        cluster.wait_ready()
        cluster.wait_equal()
        assert len(records(env, "incident.closed")) == 1


if __name__ == "__main__":
    main(globals())
