"""`autonomy release` with real agents and workers: every exit code, and what the hosts run then."""
import json
import subprocess

from support.edge import Archive, add_file, edgectl, manifest, text_of
from support.harness import BIN, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from agent.test_edge_updates import set_window
from rollout.test_monitor_hosts import visitors
from trail.test_alerts import Receiver

PROXY = b'#!/bin/sh\nwhile ! grep -qs BAD "$EDGED_DATA/../../rules/current/content"; do sleep 0.1; done; exit 1\n'


def pack_rules(host, version, content=b"good"):
    return Archive(host.folder, manifest("rules", version), lambda tar: add_file(tar, "content", content))


def run(cluster, *words, code=0):
    done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), *map(str, words), "--reason", "test", check=False, timeout_s=180)
    assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
    return done.stdout + done.stderr


def release(cluster, archive, *words, code=0, prove="1s"):
    return run(cluster, "release", archive.path, "--prove", prove, *words, code=code)


def versions(hosts, name="rules"):
    return [json.loads(text_of(host.artifact(name) / "current/artifact.yaml") or "{}").get("version") for host in hosts]


def describe(cluster, plan_id):
    return cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}").json()


def set_limits(host, **limits):
    host.stop()
    host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "limits": limits}))
    host.start()


def test_repeated_jobs_get_the_true_result():
    with fleet(2, nodes=1) as (cluster, hosts):
        one, two = pack_rules(hosts[0], "1"), pack_rules(hosts[0], "2")
        assert "autonomy artifact build" in run(cluster, "release", hosts[0].folder, code=2)
        assert "nothing was released" in release(cluster, one, "--labels", "env=typo", code=1)
        assert "1 host, which must stay healthy" in release(cluster, one, "--dry-run")
        assert "runs on 2 of 2 hosts" in release(cluster, one) and versions(hosts) == ["1", "1"]
        assert "nothing new is released" in release(cluster, one)
        assert "download" in release(cluster, two, "--url", f"file://{two.path}.missing", code=8)
        assert "as plan rules-2-2" in release(cluster, two)
        assert "; rules-2-2 has released it again" in describe(cluster, "rules-2")["text"]
        release(cluster, one, code=10)
        other = pack_rules(hosts[1], "2", b"other bytes")
        assert "another digest" in (said := release(cluster, other, code=1)) and "correct that field" not in said, said
        assert "another digest" in run(cluster, "rollout", "plan", "create", "--artifact-file", other.path, code=1)
        assert "has the version 2" in run(cluster, "rollout", "plan", "create", "--artifact-file", two.path, "--artifact-version", "3", code=2)
        assert versions(hosts) == ["2", "2"]
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        assert versions(hosts) == ["1", "1"] and describe(cluster, "rules-2-2")["revert"]["pace"] == "staged"
        edgectl(hosts[0], "revert", "rules", code=1)  # 2 is on its disk, but was rolled back
        release(cluster, two, code=8)
        release(cluster, two, "--despite", "withdrawn")
        assert versions(hosts) == ["2", "2"]


def test_a_suggested_command_survives_the_shell() -> None:
    with fleet(1, nodes=1) as (cluster, hosts):
        for version in "1", "2;rc'$1":
            release(cluster, pack_rules(hosts[0], version))
        command = run(cluster, "rollout", "undo", "rules", "--version", "1", code=1).split("`")[1]
        subprocess.run(["bash", "-c", f"{BIN}/{command} --reason test --wait"], env=cli_env(cluster, AUTONOMY_TIMEOUT="30s"), check=True)
        assert versions(hosts) == ["1"]


def test_file_that_crashes_its_reader_stops_at_the_canary():
    with fleet(2, nodes=1) as (cluster, hosts):
        for host in hosts:  # the proxy is past its own trial, as it would be a minute later
            set_limits(host, crash_seconds=1)
        proxy = {"name": "proxy", "version": "1", "worker": {"command": ["read-rules"], "stop_after": "1s"}}
        release(cluster, Archive(hosts[0].folder, proxy, lambda tar: add_file(tar, "read-rules", PROXY, 0o755)))
        release(cluster, pack_rules(hosts[0], "1"))
        pager = Receiver()
        run(cluster, "alerts", "targets", "add", "pager", "--url", pager.url("/"), "--topics", "rollback")
        said = release(cluster, pack_rules(hosts[0], "2", b"BAD"), code=8, prove="5m")
        assert "the worker of proxy exited 3 times" in said and "1 host went back to 1" in said, said
        assert "exited 3 times" in wait_for("the alert", lambda: pager.events("/"))[0]["data"]["text"]
        assert cluster.leader().ask("GET", "/v1/releases/rules-2").json()["summary"]["reached"] == 1
        assert versions(hosts) == ["1", "1"]


def test_four_percent_of_errors_are_rolled_back():
    port = free_port()
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": "web_errors_total", "requests": "web_requests_total"}
    with fleet(1, nodes=1) as (cluster, hosts), visitors(port):
        release(cluster, Archive(hosts[0].folder, manifest("web", "1", port, metrics=metrics)), "--wait", prove="3s")
        bad = Archive(hosts[0].folder, manifest("web", "2", port, ("--error-rate", "4"), metrics=metrics))
        assert "the old version failed 0.0%" in release(cluster, bad, code=8, prove="15s")
        assert versions(hosts, "web") == ["1"]


def test_odds_meet_the_targets():
    def odds(hosts, requests, errors, old, *words):
        watches = "40000" if hosts == 1 and requests == 5 else "4000"  # its 0.05 % is too near the target for fewer
        back, passed, waits = json.loads(cli({}, "rollout", "monitor", "simulate", "--preset", "release", "--hosts", str(hosts),
                                             "--requests", str(requests),
                                             "--errors", errors, "--old-errors", old, "--watches", watches, "--output", "json", *words).stdout)
        return back, passed, waits
    for case in (1, 5), (3, 5), (20, 5), (20, 10000):
        for usual in "0.3%", "8%":
            assert odds(*case, usual, usual)[0]["percent"] <= 0.1, (case, usual)
            back, _, waits = odds(*case, usual, usual, "--noisy")
            assert back["percent"] <= 1 and waits["percent"] <= 1, (case, usual, back, waits)
        assert odds(*case, "30%", "0.3%")[0]["at_canary_percent"] >= 99, case
    assert odds(400, 5, "0.3%", "0.3%")[1]["minutes"] < 30
    assert odds(1, 10000, "4%", "0%")[0]["percent"] == 100


def test_hosts_outside_their_window_are_left_out():
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, pack_rules(hosts[0], "1"))
        set_window(hosts[0], is_open=False)
        assert "Left out so far: web-0" in release(cluster, pack_rules(hosts[0], "2"), "--wait", prove="3s")
        set_window(hosts[1], is_open=False)
        assert "update window" in release(cluster, pack_rules(hosts[0], "3"), code=11, prove="5m")
        assert versions(hosts) == ["1", "2"] and describe(cluster, "rules-3")["condition"] == "stuck"
        run(cluster, "rollout", "monitor", "acknowledge", "rules-3")
        assert describe(cluster, "rules-3")["current_stage_id"] == "early"


def test_rollback_ignores_a_previous_version_that_never_reached_the_host():
    with fleet(2, nodes=1) as (cluster, hosts):
        def ship(version, *words):
            run(cluster, "rollout", "plan", "create", "--plan-id", f"p{version}", "--artifact-file", pack_rules(hosts[0], version).path,
                "--publish", *words)
        ship("1", "--stage", "all:100%", "--wait")
        ship("2", "--stage", "canary:hosts=web-0:manual", "--stage", "rest:100%")
        wait_for("the canary", lambda: describe(cluster, "p2")["stages"][0]["nodes"]["activated"])
        for version, previous in ("3", "2"), ("4", "typo"):
            ship(version, "--previous-version", previous, "--stage", "all:100%", "--wait")
            assert describe(cluster, "p2")["superseded_by"] == "p3"
            run(cluster, "rollout", "undo", "rules", "--version", version, "--yes", "--wait")
            assert versions(hosts) == ["2", "1"], versions(hosts)


if __name__ == "__main__":
    main(globals())
