"""`autonomy wait`, --wait and `edgectl wait`, with real agents. After exit code 0 the effect is read once, without polling.

A wait that has to run out gets a goal that can't be reached, and a wait in progress is recognised by its line on a terminal.
"""
import contextlib
import json
import pathlib
import re
import signal
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host, edgectl, get, manifest
from support.harness import BIN, PATIENCE_S, Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from support.terminal import Terminal

LONG, SHORT = f"{int(PATIENCE_S)}s", "1ms"


def run(cluster: Cluster, line: str, code: int = 0) -> Any:
    done = cli(cli_env(cluster, AUTONOMY_TIMEOUT=LONG), *line.split(), check=False, timeout_s=2 * PATIENCE_S)
    assert done.returncode == code, done
    return done


@contextlib.contextmanager
def fleet(nodes: int = 1, extra: str = "") -> Iterator[tuple[Cluster, Host]]:
    with Cluster(nodes, extra) as cluster:
        settings: dict[str, Any] = {}
        if cluster.security:
            cluster.make_people_admins()
            (cluster.folder / "token").write_text(re.findall(r"echo '(\S+ sha256:\S+)'", run(cluster, "fleet add web-1").stdout)[0])
            settings["token_file"] = str(cluster.folder / "token")
        with Host([node.url for node in cluster.nodes], **settings) as host:
            run(cluster, "wait settled --hosts web-1")
            yield cluster, host


def create(host: Host, version: str, stage: str = "all:100%", **more: Any) -> str:
    archive = Archive(host.folder, manifest("web", version, **more), mode="w")
    return (f"rollout plan create --plan-id p{version} --artifact web --artifact-version {version} --stage {stage} "
            f"--artifact-url file://{archive.path} --artifact-sha256 {archive.sha256}")


def blocked_check(host: Host) -> list[str]:
    """A check that creates the file `checking`, and passes once the test has created `go`."""
    return ["/bin/sh", "-c", f"touch $EDGED_DATA/checking; until test -e {host.folder}/go; do sleep 0.05; done"]


def test_changes_return_when_the_host_has_done_them() -> None:
    with fleet() as (cluster, host):
        port = free_port()
        assert "web 1 is on 1 host" in run(cluster, create(host, "1", port=port) + " --publish --wait").stdout
        assert get(port)
        run(cluster, create(host, "2", port=port))
        answer = json.loads(run(cluster, f"rollout plan publish p2 --wait {LONG} --output json").stdout)
        assert (answer["plan_id"], answer["wait"]["outcome"], host.about("web")["version"]) == ("p2", "done", "2")
        assert "superseded" in run(cluster, "wait plan p1", 10).stderr

        run(cluster, "rollout undo web --reason errors --wait")
        assert host.about("web")["version"] == "1"
        run(cluster, "rollout undo web --version 2 --reason repeated --wait")
        assert json.loads(run(cluster, "wait plan p2 --output json", 8).stdout)["outcome"] == "rolled_back"
        run(cluster, "rollout plan describe p2 --watch")

        pid = host.about("web")["worker"]["pid"]
        assert "1 restarted" in run(cluster, "fleet restart web --healthy-for 1s --reason password --wait").stdout
        assert host.about("web")["worker"]["pid"] != pid
        run(cluster, "fleet restart web --healthy-for 1s --reason password")
        run(cluster, "wait settled")
        assert json.loads(run(cluster, "fleet restarts describe web --output json").stdout)["phase"] == "completed"
        assert "1 restarted" in run(cluster, "wait restart web").stdout

        with Terminal("fleet restart web --healthy-for 1h --reason password --wait".split(), cli_env(cluster, AUTONOMY_TIMEOUT=LONG)) as waiting:
            waiting.wait_for("web-1 hasn't finished")
            run(cluster, f"wait restart web --timeout {SHORT}", 11)
            run(cluster, "fleet restarts stop web --reason enough")
            assert waiting.end() == 9


def test_failures_are_not_success() -> None:
    with fleet() as (cluster, host):
        run(cluster, create(host, "0", check=["/bin/false"]) + " --publish --wait", 9)
        run(cluster, "rollout recover p0 rollback --reason broken --wait")
        run(cluster, "wait settled")
        assert "web-1" in run(cluster, create(host, "1", check=["/bin/test", "-e", f"{host.folder}/go"]) + " --publish --wait", 9).stderr
        run(cluster, "rollout recover p1 retry --reason unchanged --wait", 9)
        (host.folder / "go").touch()
        run(cluster, "rollout recover p1 retry --reason fixed --wait")
        assert host.about("web")["version"] == "1"
        assert "still runs it" in run(cluster, "rollout recover p1 rollback --reason errors --wait", 9).stderr

        run(cluster, create(host, "2", "all:100%:manual") + " --publish")
        run(cluster, "wait settled")
        assert "waits for approval" in run(cluster, f"wait plan p2 --timeout {SHORT}", 11).stderr
        run(cluster, "rollout recover p2 skip_failed --reason fine --wait")
        run(cluster, "rollout recover p2 rollback --policy keep --reason stop --wait")
        run(cluster, "wait plan p2", 9)

        run(cluster, "wait plan unknown", 1)
        run(cluster, create(host, "3") + " --wait", 2)
        run(cluster, create(host, "3") + " --publish --dry-run --wait", 2)
        assert "hasn't enrolled" in run(cluster, f"wait settled --hosts web-9 --timeout {SHORT}", 11).stderr


def test_silent_host_never_completes_a_plan() -> None:
    with fleet(extra="fleet:\n  stale_after: 1s\n") as (cluster, host):
        host.stop()
        run(cluster, create(host, "1") + f" --publish --wait {SHORT}", 11)
        assert "1 host is silent" in run(cluster, "wait settled").stdout
        assert "web-1" in run(cluster, f"wait plan p1 --timeout {SHORT}", 11).stderr
        run(cluster, f"wait settled --hosts web-1 --timeout {SHORT}", 11)
        host.start()
        run(cluster, "wait plan p1")
        run(cluster, "wait settled --hosts web-1")


def test_plan_is_not_done_while_its_hosts_change_to_a_newer_one() -> None:
    with fleet() as (cluster, host):
        run(cluster, create(host, "1") + " --publish --wait")
        run(cluster, create(host, "2", check=blocked_check(host)) + " --publish")
        with Terminal(["wait", "plan", "p1"], cli_env(cluster)) as waiting:
            waiting.wait_for("web-1 (changing)")
            (host.folder / "go").touch()
            assert waiting.end() == 10


def test_plan_names_a_silent_host_that_was_offered_a_newer_one() -> None:
    with fleet(extra="fleet:\n  stale_after: 1s\n") as (cluster, host):
        run(cluster, create(host, "1") + " --publish --wait")
        run(cluster, create(host, "2", check=blocked_check(host)) + " --publish")
        wait_for("the host to begin the change", (host.artifact("web") / "data/checking").exists)
        with Terminal(["wait", "plan", "p1"], cli_env(cluster)) as waiting:
            waiting.wait_for("Not finished: web-1 (")
            host.stop()
            waiting.wait_for("web-1 (silent")
            (host.folder / "go").touch()
            host.start()
            assert waiting.end() == 10


def test_rollback_is_not_done_while_a_host_is_lost_in_its_switch() -> None:
    with fleet() as (cluster, host):
        port = free_port()
        run(cluster, create(host, "1", port=port) + " --publish --wait")
        probe = {"command": ["/bin/test", "-e", f"{host.folder}/go"], "every": "200ms"}
        run(cluster, create(host, "2", port=port, probe=probe, start_within="1h") + " --previous-version 1 --publish")
        wait_for("the host to report its switch",
                 lambda: cluster.nodes[0].ask("GET", "/v1/hosts/web-1").json()["artifacts"][0]["version"] is None)
        host.kill()
        said = run(cluster, "rollout recover p2 rollback --reason errors --wave-timeout 1s --wait", 9).stderr
        assert "may still run on web-1" in said and "No answer in time" in said, said
        (host.folder / "go").touch()
        host.start()
        run(cluster, "wait settled --hosts web-1")
        run(cluster, "wait plan p2", 8)
        assert host.about("web")["version"] == "1"


def check_that_wait_outlasts_worker(had_version: bool, starts: bool, undoes: bool = True) -> None:
    """Version 2 ignores SIGTERM, so it lives until it is killed. Unless it `starts`, the undo comes before its probe has passed."""
    with fleet() as (cluster, host):
        port, pid_file = free_port(), host.artifact("web") / "data/pid"
        if had_version:
            run(cluster, create(host, "1", port=port) + " --publish --wait")
        command = ["/bin/sh", "-c", f"trap '' TERM; echo $$ >{pid_file}; exec sleep 600"]
        probe = {"command": ["/bin/true" if starts else "/bin/false"], "every": "200ms"}
        archive = Archive(host.folder, manifest("web", "2", port, command=command, probe=probe, start_within="6s", stop_after="3s"))
        run(cluster, f"release {archive.path} --reason new --wait {SHORT}", 11)
        pid = wait_for("the worker of version 2", lambda: pid_file.exists() and pid_file.read_text().strip())
        if starts:
            wait_for("its report", lambda: cluster.nodes[0].ask("GET", "/v1/rollouts/web-2").json()["guard"]["running"])
        else:
            published = cluster.nodes[0].ask("GET", "/v1/rollouts/web-2").json()["published_at"]
            wait_for("the report of its switch", lambda: any((row["since"] or "") > published
                                                             for row in cluster.nodes[0].ask("GET", "/v1/hosts/web-1").json()["artifacts"]))
        said = run(cluster, "rollout undo web --version 2 --reason errors --wait") if undoes else run(cluster, "wait plan web-2", 8)
        assert not pathlib.Path("/proc", pid).exists(), (said, cluster.nodes[0].ask("GET", "/v1/hosts/web-1").json())
        assert not had_version or get(port)


def test_undo_waits_for_a_slow_stop() -> None:
    check_that_wait_outlasts_worker(had_version=True, starts=True)


def test_undo_waits_for_a_slow_start() -> None:
    check_that_wait_outlasts_worker(had_version=True, starts=False)


def test_undo_waits_for_the_slow_stop_of_a_first_release() -> None:
    check_that_wait_outlasts_worker(had_version=False, starts=True)


def test_undo_waits_for_the_slow_start_of_a_first_release() -> None:
    check_that_wait_outlasts_worker(had_version=False, starts=False)


def test_automatic_rollback_waits_for_a_worker_that_failed_to_start() -> None:
    check_that_wait_outlasts_worker(had_version=True, starts=False, undoes=False)


def test_undo_without_a_quorum_says_that_nothing_happened() -> None:
    with Cluster(3) as cluster:
        cluster.nodes[1].kill()
        cluster.nodes[2].kill()
        wait_for("the loss of the quorum", lambda: "no quorum" in cluster.nodes[0].ask("GET", "/v1/settled").json().get("detail", ""))
        done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="2s"), "rollout", "undo", "web", "--reason", "errors", "--wait", check=False)
        assert done.returncode != 0 and "nothing was rolled back" in done.stderr, done
        assert "edgectl revert web" in done.stderr and "DISABLE_NEW --local" in done.stderr, done


def test_plan_without_hosts_says_what_it_lacks() -> None:
    with fleet() as (cluster, host):
        run(cluster, create(host, "1", "all:label=site=mistyped:soak=1s") + " --publish")
        run(cluster, "rollout recover p1 skip_failed --reason stuck")
        run(cluster, "wait settled")
        assert "check which hosts its stages select" in run(cluster, f"wait plan p1 --timeout {SHORT}", 11).stderr


def test_skipping_every_host_says_that_none_runs_the_version() -> None:
    with fleet() as (cluster, host):
        run(cluster, create(host, "1", "all:100%:soak=1h", check=["/bin/sh", "-c", "echo no db; exit 1"]) + " --publish")
        run(cluster, "wait settled")
        assert "last lines: no db" in run(cluster, "rollout plan describe p1").stdout
        assert "no host runs it now" in run(cluster, "rollout recover p1 skip_failed --reason stuck --wait").stdout


def test_dead_host_is_waited_for_before_the_cluster_calls_it_silent() -> None:
    with fleet() as (cluster, host):
        host.stop()
        node = cluster.nodes[0]
        node.stop()
        node.start()
        run(cluster, "wait settled")
        assert "has heard from host web-1" in run(cluster, f"wait settled --hosts web-1 --timeout {SHORT}", 11).stderr
        host.start()
        run(cluster, "wait settled --hosts web-1")


def test_host_is_found_beside_a_dead_node_which_is_named_if_it_is_not() -> None:
    with fleet(3) as (cluster, host):
        cluster.nodes[0].kill()
        run(cluster, "wait settled --hosts web-1")
        host.stop()
        for node in cluster.nodes[1:]:
            node.stop()
            node.start()
        run(cluster, "wait settled")
        assert "web-1 lately; n1 can't tell" in run(cluster, f"wait settled --hosts web-1 --timeout {SHORT}", 11).stderr


def test_node_says_whether_one_host_polls_it() -> None:
    with fleet() as (cluster, _):
        path = "/v1/kill-switches/DISABLE_NEW/reach?names=true&host="
        answers = [cluster.nodes[0].ask("GET", path + name).json() for name in ("web-1", "web-2")]
        assert [(answer["hosts"], answer["heard"]) for answer in answers] == [(1, ["web-1"]), (0, [])]
        assert cluster.nodes[0].ask("GET", path + "%ff").status in (400, 422)


def test_wait_survives_the_loss_of_the_only_node_that_it_was_given() -> None:
    with fleet(3) as (cluster, host):
        run(cluster, create(host, "1", check=blocked_check(host)) + " --publish")
        leader = cluster.wait_leader()
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=leader.url, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="", HOME=str(host.folder))
        with Terminal(["wait", "plan", "p1"], env) as plan, Terminal(["wait", "settled"], env) as settled:
            plan.wait_for("web-1")
            settled.wait_for("1 host is changing: web-1")
            settled.signal(signal.SIGINT)
            assert settled.end() == 130
            wait_for("the members to be remembered", (host.folder / ".cache/autonomy/members").exists)
            leader.kill()
            (host.folder / "go").touch()
            assert plan.end() == 0
        assert host.about("web")["version"] == "1"
        run(cluster, "wait settled")
        assert "isn't ready" in run(cluster, f"wait settled --nodes {leader.name} --timeout {SHORT}", 11).stderr
        leader.start()
        run(cluster, "wait settled --nodes n1,n2,n3")


def test_wait_outlasts_a_start_and_a_promotion() -> None:
    with Cluster(1) as cluster:
        first, second = cluster.nodes[0], cluster.grow()
        first.stop()
        second.kill()
        run(cluster, f"wait settled --timeout {SHORT}", 3)
        with Terminal(["wait", "settled", "--nodes", "n2"], cli_env(cluster)) as waiting:
            waiting.wait_for("127.0.0.1")
            first.start()
            second.start()
            assert waiting.end() == 0
        assert [member["role"] for member in first.record()["members"]] == ["voter", "voter"]


def test_standby_that_cannot_be_promoted_is_settled() -> None:
    with Cluster(3) as cluster:
        cluster.nodes[2].kill()
        cluster.grow()
        run(cluster, "wait settled --nodes n4")
        run(cluster, "cluster members replace n3 --with n4 --reason gone")


def test_wait_without_a_token_is_refused() -> None:
    with Cluster(1, secure=True) as cluster:
        assert cli(cli_env(cluster, AUTONOMY_TOKEN=""), "wait", "settled", check=False).returncode == 4


def test_edgectl_waits_for_the_agent() -> None:
    with Host([]) as host:
        archive = Archive(host.folder, manifest("web", "1", free_port(), check=blocked_check(host)))
        assert "still working on web" in edgectl(host, "activate", "--wait", SHORT, str(archive.path), code=11)
        edgectl(host, "wait", "settled", "--timeout", SHORT, code=11)
        (host.folder / "go").touch()
        edgectl(host, "wait", "settled", "--timeout", LONG)
        assert host.about("web")["version"] == "1"
        assert "is on version 1" in edgectl(host, "wait", "artifact", "web", "2", "--timeout", SHORT, code=11)
        edgectl(host, "restart", "--wait", "web")
        edgectl(host, "wait", "artifact", code=2)
        edgectl(host, "wait", "artifact", "web", "", code=2)

        host.stop()
        edgectl(host, "wait", "settled", "--timeout", SHORT, code=3)
        with Terminal([], {"EDGED_SOCKET": str(host.state / "ctl.sock")}, program=[BIN / "edgectl", "wait", "artifact", "web", "1"]) as waiting:
            waiting.wait_for("the agent doesn't answer")
            host.start()
            assert waiting.end() == 0
        assert json.loads(edgectl(host, "wait", "settled", "--output", "json"))["outcome"] == "done"
    with Host([f"http://127.0.0.1:{free_port()}"]) as host:
        assert "waiting for the cluster" in edgectl(host, "wait", "settled", "--timeout", SHORT, code=11)


main(globals())
