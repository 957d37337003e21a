"""Updates that wait for a hold or a window, and restarts of a fleet: real agents, and a real control plane."""
import functools
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any

from support import edge
from support.edge import Archive, Host, Json, Probes, edgectl, manifest, steady
from support.harness import Cluster, Skip, cli, cli_env, main, wait_for
from support.live_files import text_of
from agent.test_edge_fleet import enrol, fleet, on_record, publish

# A worker notes each of its starts, and ends at once where there is a file `broken`; `busy` is what its hold says.
WORKER = 'echo $$ >>"$EDGED_DATA/starts"; test -e "$EDGED_DATA/broken" && { echo no database; exit 1; }; exec sleep 1000'
HOLD = 'echo >>"$EDGED_DATA/asks"; ! cat "$EDGED_DATA/busy" 2>/dev/null'
probes = functools.cache(Probes)  # without one, each start takes two seconds


def version(folder: pathlib.Path, number: str, hold: list[str] | None = None) -> Archive:
    worker = {**probes().manifest("web")["worker"], "command": ["sh", "-c", WORKER]}
    return Archive(folder, {**manifest("web", number), "worker": worker, "hold": hold or ["sh", "-c", HOLD]}, mode="w")


def data(host: Host, name: str) -> pathlib.Path:
    return host.artifact("web") / "data" / name


def lines(host: Host, name: str) -> list[str]:
    return text_of(data(host, name)).splitlines()


def say_busy(host: Host, text: str) -> None:
    data(host, "fresh").write_text(text + "\nand more\n")
    data(host, "fresh").rename(data(host, "busy"))


def status(host: Host) -> Json:
    return host.about("web")


def wait_runs(host: Host, number: str) -> None:
    wait_for(f"version {number}", lambda: (now := status(host)).get("version") == number and now["well"] and now["doing"] == "resting")


def set_window(host: Host, is_open: bool) -> str:
    """Restarts the agent with a window of two hours. Returns when that opens."""
    hour = time.localtime().tm_hour + (0 if is_open else 6)
    window = {"from": f"{hour % 24:02}:00", "to": f"{(hour + 2) % 24:02}:00"}
    host.stop()
    host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "window": [window]}))
    host.start()
    return window["from"]


def read(cluster: Cluster, path: str) -> Any:
    return cluster.wait_leader().ask("GET", path).json()


def change(cluster: Cluster, path: str, **body: Any) -> None:
    answer = cluster.client().change("POST", path, {"reason": "test", **body})
    assert answer.status in (200, 201), answer


def syncs(cluster: Cluster) -> int:
    text = cluster.nodes[0].ask("GET", "/metrics").body.decode()
    return sum(int(line.split()[-1]) for line in text.splitlines() if line.startswith("autonomy_http_requests_total") and "sync" in line)


def test_update_waits_while_busy_and_then_for_the_window() -> None:
    with fleet(1, nodes=1) as (cluster, (host,)):
        def told() -> Any:
            return on_record(cluster).get("waits")

        publish(cluster, version(host.folder, "1"), None)
        wait_runs(host, "1")
        say_busy(host, "3 calls are active")
        second = version(host.folder, "2")
        publish(cluster, second, "1")
        wait_for("the reason on record", lambda: told() == "busy: 3 calls are active")
        assert "version 2 waits: busy: 3 calls are active" in edgectl(host, "status")
        assert "busy: 3 calls are active" in cli(cli_env(cluster), "fleet", "describe", "web-0").stdout
        assert "busy: 3 calls are active" in cli(cli_env(cluster), "rollout", "hosts", "--plan-id", "p-2").stdout

        asks, requests, began = len(lines(host, "asks")), syncs(cluster), time.monotonic()
        say_busy(host, "2 calls are active")
        wait_for("two more questions", lambda: len(lines(host, "asks")) >= asks + 2 and status(host)["waits"] == "busy: 2 calls are active")
        assert told() == "busy: 3 calls are active", "other words are no reason to write"
        assert 0 < requests and syncs(cluster) <= requests + 1 + (time.monotonic() - began) // 25, "it waits in long polls"

        change(cluster, "/v1/rollouts/p-2/pause")
        wait_for("the end of the wait", lambda: told() is None and not (host.artifact("web") / "versions" / second.sha256).exists())
        change(cluster, "/v1/rollouts/p-2/resume")
        wait_for("the next wait", told)
        cluster.nodes[0].kill()
        data(host, "busy").unlink()
        wait_for("its doubt", lambda: "has yet to confirm" in (status(host)["waits"] or ""))
        assert len(lines(host, "starts")) == 1
        cluster.nodes[0].start()
        wait_runs(host, "2")

        opens = set_window(host, is_open=False)
        change(cluster, "/v1/rollouts/p-2/recover", strategy="rollback")
        say_busy(host, "never mind")
        wait_runs(host, "1")
        data(host, "busy").unlink()
        publish(cluster, version(host.folder, "3"), "1")
        wait_for("the window on record", lambda: told() == f"outside the window; it resumes at {opens}")
        set_window(host, is_open=True)
        wait_runs(host, "3")


def test_window_follows_a_change_of_the_time_zone() -> None:
    """The agent gets an /etc of its own, in which the link is replaced as timedatectl does it."""
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode != 0:
        raise Skip("NOT CHECKED: this user can't create a mount namespace")
    hour = time.gmtime().tm_hour + 6
    with edge.fleet(window=[{"from": f"{hour % 24}:00", "to": f"{(hour + 2) % 24}:00"}]) as (plane, host):
        etc = host.folder / "etc"
        etc.mkdir()
        (etc / "localtime").symlink_to("/usr/share/zoneinfo/Etc/UTC")
        host.stop()
        host.start(through=("unshare", "-rm", "sh", "-c", f'mount --bind {etc} /etc && exec env -u TZ "$@"', "sh"))
        edgectl(host, "activate", str(version(host.folder, "1").path))
        plane.want(version(host.folder, "2").offer("o2"))
        wait_for("the wait", lambda: "outside the window" in (status(host)["waits"] or ""))
        (etc / "new").symlink_to("/usr/share/zoneinfo/Etc/GMT-6")
        (etc / "new").rename(etc / "localtime")
        wait_runs(host, "2")


def test_person_on_the_host_does_not_wait() -> None:
    """And `revert` goes back from what runs, also while the next version has waited for hours."""
    with edge.fleet() as (plane, host):
        edgectl(host, "activate", str(version(host.folder, "1").path))
        say_busy(host, "a call")
        edgectl(host, "activate", str(version(host.folder, "2").path))
        plane.want(version(host.folder, "3").offer("o3"))
        wait_for("the wait", lambda: (now := status(host))["waits"] and now["doing"] == "resting")
        wait_for("its report", lambda: plane.artifact("web").get("waiting_id") == "o3")
        assert "web 1 is active" in edgectl(host, "revert", "web")
        wait_for("the end of the wait", lambda: not status(host)["waits"])


def test_rollback_that_leads_to_a_newer_plan_does_not_wait() -> None:
    with fleet(1, nodes=1) as (cluster, (host,)):
        for number, before in (("1", None), ("2", "1")):
            publish(cluster, version(host.folder, number), before)
            wait_for("it on record", lambda number=number: on_record(cluster).get("version") == number)
            cli(cli_env(cluster), "rollout", "gate", "approve", "--plan-id", f"p-{number}", "--stage-id", "all", "--reason", "test")
        say_busy(host, "a call")
        publish(cluster, version(host.folder, "3"), "2")
        wait_for("the wait on record", lambda: on_record(cluster).get("waits"))
        change(cluster, "/v1/rollouts/p-2/recover", strategy="rollback")
        wait_runs(host, "3")


def test_restart_that_does_not_come_up_is_not_well_and_gives_way_to_a_person() -> None:
    with fleet(0, nodes=1) as (cluster, _), \
            Host([cluster.nodes[0].url], name="web-0", limits={"crash_seconds": 1}, **enrol(cluster, "web-0")) as host:
        slow = {"command": ["sleep", "1000"], "probe": {"command": ["sh", "-c", '! test -e "$EDGED_DATA/broken"']}, "start_within": "30m"}
        for about in (probes().manifest("web"), {**manifest("web", "2"), "worker": slow}):
            edgectl(host, "activate", str(Archive(host.folder, about, mode="w").path))
        wait_for("it on record", lambda: on_record(cluster).get("version") == "2")
        wait_for("the end of its trial", lambda: steady(lambda: status(host)["well"], 2))
        data(host, "broken").touch()
        change(cluster, "/v1/restarts/web", healthy_seconds=1)
        wait_for("the restart", lambda: (now := status(host))["doing"] == "switching" and not now["well"])
        wait_for("the truth on record", lambda: on_record(cluster)["version"] is None)
        assert "web 1 is active" in edgectl(host, "revert", "web")


def test_doctor_tells_sizes_with_units() -> None:
    with Host([], limits={"free_bytes": "1536KiB"}) as host:
        assert re.search(r"\d [MGT]iB are free in .*; 1.5 MiB stay free", edgectl(host, "doctor"))


def test_offer_without_a_digest_waits_over_a_restart_of_the_agent() -> None:
    with edge.fleet() as (plane, host):
        plane.want(version(host.folder, "1").offer("o1"))
        wait_runs(host, "1")
        say_busy(host, "a call")
        plane.want(version(host.folder, "2").offer("o2", sha256=None))
        wait_for("the wait", lambda: status(host)["waits"])
        host.stop()
        data(host, "busy").unlink()
        host.start()
        wait_runs(host, "2")


def test_hold_that_hangs_is_ended_and_passed_over() -> None:
    with edge.fleet(limits={"check_seconds": 3}) as (plane, host):
        hangs = ["sh", "-c", 'echo >>"$EDGED_DATA/asks"; setsid sleep 1000 & sleep 1000']
        plane.want(version(host.folder, "1", hangs).offer("o1"))
        wait_runs(host, "1")
        plane.want(version(host.folder, "2").offer("o2"))
        wait_runs(host, "2")
        assert len(lines(host, "asks")) == 3
        assert host.wait_logged("gives no answer: took longer than")
        assert host.processes() == [status(host)["worker"]["pid"]]


def test_broken_version_is_not_held() -> None:
    with edge.fleet(limits={"crash_seconds": 1}) as (plane, host):
        plane.want(version(host.folder, "1").offer("o1"))
        wait_runs(host, "1")
        say_busy(host, "a call")
        plane.want(Archive(host.folder, manifest("web", "2")).offer("o2"))
        wait_for("the wait", lambda: status(host)["waits"])
        data(host, "broken").touch()
        os.kill(status(host)["worker"]["pid"], signal.SIGKILL)
        wait_runs(host, "2")


def test_fleet_is_restarted_once_through_failures() -> None:
    """All are busy at first. web-0 loses its agent in the middle; the leader dies; web-1 doesn't come up; web-2 follows after `resume`."""
    with fleet(0) as (cluster, _):
        urls = [node.url for node in cluster.nodes]
        first, second, third = hosts = [Host(urls, name=f"web-{i}", limits={"crash_seconds": 1}, **enrol(cluster, f"web-{i}")) for i in range(3)]

        def autonomy(*arguments: str, code: int = 0) -> str:
            run = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "fleet", *arguments, check=code == 0)
            assert run.returncode == code, run
            return str(run.stdout + run.stderr)

        def wait_restart(what: str, holds: Callable[[Json], Any]) -> Json:
            found: Json = wait_for(what, lambda: holds(now := read(cluster, "/v1/restarts/web")) and now)
            return found

        with first, second, third:
            publish(cluster, version(first.folder, "1"), None)
            wait_for("version 1",
                     lambda: [a["version"] for h in read(cluster, "/v1/hosts").get("items", []) for a in h["artifacts"]] == ["1"] * 3)
            assert 'no host has "wbe"' in autonomy("restart", "--artifact", "wbe", "--dry-run", code=1)
            assert "on 3 hosts, one at a time" in autonomy("restart", "--artifact", "web", "--dry-run")
            for host in hosts:
                say_busy(host, "a call")
            data(second, "broken").touch()
            autonomy("restart", "--artifact", "web", "--healthy-for", "2s", "--labels", "region=eu", "--reason", "test", "--yes")
            wait_for("the reason", lambda: on_record(cluster).get("waits") == "busy: a call")
            wait_for("it in the restart", lambda: "busy: a call" in autonomy("restarts", "describe", "--artifact", "web"))
            assert "a restart waits: busy: a call" in autonomy("describe", "web-0")
            assert "still running" in autonomy("restart", "--artifact", "web", "--reason", "test", "--yes", code=1)
            data(first, "busy").unlink()
            wait_for("its new worker", lambda: len(lines(first, "starts")) == 2)
            first.kill()
            leader = cluster.wait_leader()
            leader.kill()
            first.start()
            data(second, "busy").unlink()

            stopped = wait_restart("the stop", lambda now: now.get("phase") == "stopped")
            assert stopped["restarted"] == 1 and "web-1" in stopped["why_stopped"] and "no database" in stopped["why_stopped"], stopped
            data(third, "busy").unlink()
            assert steady(lambda: len(lines(third, "starts")) == 1)
            data(second, "broken").unlink()
            autonomy("restarts", "resume", "--artifact", "web", "--reason", "mended")
            done = wait_restart("the end", lambda now: now.get("phase") == "completed")
            assert (done["restarted"], done["failed"], done["skipped"]) == (2, 1, 0), done
            assert [len(lines(host, "starts")) for host in (first, third)] == [2, 2]
            assert [host.log().count("a restart begins") for host in hosts] == [1, 1, 1]
            assert [node["state"] for node in read(cluster, "/v1/rollouts/p-1/nodes")["items"]] == ["activated"] * 3
            assert "completed" in autonomy("restarts", "list")
            leader.start()


def test_agent_that_dies_before_the_worker_ends_finishes_the_restart() -> None:
    """The old worker's keeper is frozen, so the agent has written the restart down and can't get any further."""
    with fleet(0, nodes=1) as (cluster, _), Host([cluster.nodes[0].url], limits={"crash_seconds": 1}, **enrol(cluster, "web-1")) as host:
        publish(cluster, version(host.folder, "1"), None)
        wait_for("version 1", lambda: [a for a in read(cluster, "/v1/hosts/web-1").get("artifacts", []) if a["version"]])
        wait_for("its first start", lambda: lines(host, "starts"))  # the probe passes before the worker has noted it
        keeper, = host.processes("keeper")
        os.kill(keeper, signal.SIGSTOP)
        change(cluster, "/v1/restarts/web", healthy_seconds=1)
        wait_for("the beginning", lambda: "a restart begins" in host.log())
        host.kill()
        host.start()
        wait_for("the next agent to go on", lambda: host.log().count("agent started") == 2 and status(host)["doing"] == "switching")
        os.kill(keeper, signal.SIGCONT)
        wait_for("the end", lambda: read(cluster, "/v1/restarts/web")["phase"] == "completed" and len(lines(host, "starts")) >= 2)
        assert read(cluster, "/v1/restarts/web")["restarted"] == 1 and len(lines(host, "starts")) == 2


if __name__ == "__main__":
    main(globals())
