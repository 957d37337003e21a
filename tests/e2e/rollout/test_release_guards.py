"""`autonomy release` beyond its defaults: plan files, first releases, and a canary without contact."""
import os
import pty
import subprocess

from support.edge import Archive, ending_manifest, get, manifest
from support.harness import BIN, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from rollout.test_monitor_hosts import visitors
from rollout.test_release import describe, pack_rules, release, run, set_limits, versions


def write_plan(cluster, text):
    path = cluster.folder / "plan.yaml"
    path.write_text(text)
    return "-f", path


def pack_web(host, version, port, *arguments, errors="web_errors_total"):
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": errors, "requests": "web_requests_total"}
    return Archive(host.folder, manifest("web", version, port, arguments, metrics=metrics))


def active_switches(cluster):
    return [row["name"] for row in cluster.wait_leader().ask("GET", "/v1/kill-switches").json()["items"] if row["active"]]


def test_approvals_hold_even_an_omitted_stage():
    with fleet(2, nodes=1) as (cluster, hosts):
        one = pack_rules(hosts[0], "1")
        for text, code, words in (("guard: {approve_after: [canry]}", 1, "takes canary"), ("stages: []", 2, "guard and monitor"),
                                  ("guard:\n  max_paralel: 2", 1, "plan.yaml:2"), ("monitor: {watch_ms: 600000}", 1, "only switch"),
                                  ("guard: {early_percent: 50%}", 1, "above quarter_percent"), ("monitor: {switch: x}", 1, "no kill switch")):
            assert words in release(cluster, one, *write_plan(cluster, text), code=code), text
        assert "quarter  1 host" in release(cluster, one, *write_plan(cluster, "guard: {quarter_percent: 60}"), "--dry-run")
        for stage in "canary", "early":
            output = release(cluster, one, *write_plan(cluster, "guard: {approve_after: [canary, early]}"), code=11)
            assert f"rollout approve rules-1 {stage}" in output
            assert versions(hosts).count("1") == 1
            run(cluster, "rollout", "monitor", "acknowledge", "rules-1", code=1)
            run(cluster, "rollout", "gate", "approve", "rules-1", stage)
        release(cluster, one)
        assert versions(hosts) == ["1", "1"]
        assert "no host can leave 1" in run(cluster, "rollout", "undo", "rules", "--yes", code=1), "a proven release isn't uninstalled"


def test_ceiling_rolls_back_and_activates_the_named_switch():
    port = free_port()
    with fleet(1, nodes=1) as (cluster, hosts), visitors(port):
        plan = write_plan(cluster, "monitor: {error_rate_bps: 1%, switch: DISABLE_NEW}")
        release(cluster, pack_web(hosts[0], "1", port), *plan, "--url", "file:///missing", code=8)
        assert active_switches(cluster) == [], "a failed download harms no program"
        assert "the plan allows 1.0%" in release(cluster, pack_web(hosts[0], "2", port, "--error-rate", "15"), *plan, code=8, prove="15s")
        assert active_switches(cluster) == ["DISABLE_NEW"] and versions(hosts, "web") == [None]


def test_first_release_that_crashes_is_uninstalled():
    port = free_port()
    with fleet(1, nodes=1) as (cluster, (host,)):
        run(cluster, "kill-switch", "define", "web", "--prefix", "web.")
        for version in "1", "2":
            frail = Archive(host.folder, ending_manifest("web", version, port, "--exit-after", "1"))
            said = release(cluster, frail, *write_plan(cluster, "monitor: {switch: web}"), "--wait", "1s", code=11, prove="5m")
            assert "would uninstall it" in said and "web counts no requests" in said, said
            host.end_worker("web")
            assert "no host runs it" in release(cluster, frail, code=8)
            assert versions([host], "web") == [None] and not host.processes("keeper")
            assert (host.artifact("web") / f"data/ran-{version}").exists() and active_switches(cluster) == ["web"]
        cli(cli_env(cluster), "wait", "settled")
        release(cluster, Archive(host.folder, manifest("web", "3", port)))
        assert get(port).startswith("web 3,")


def test_canary_without_contact_reverts_and_is_offered_it_again():
    with fleet(1, nodes=1) as (cluster, hosts):
        set_limits(hosts[0], canary_seconds=1)
        for before, version in (None, "1"), ("1", "2"):
            archive = pack_rules(hosts[0], version)
            release(cluster, archive, *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
            hosts[0].kill()  # what it knows must survive a reboot
            cluster.nodes[0].kill()
            hosts[0].start()
            wait_for("the version before", lambda: versions(hosts) == [before])
            cluster.nodes[0].start()
            wait_for("the new version again", lambda: versions(hosts) == [version])
            run(cluster, "rollout", "gate", "approve", f"rules-{version}", "canary")
            release(cluster, archive)
        release(cluster, Archive(hosts[0].folder, manifest("other", "1")), *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        cluster.nodes[0].kill()
        wait_for("only the unproven artifact to go", lambda: versions(hosts, "other") == [None])
        assert versions(hosts) == ["2"]
        cluster.nodes[0].start()


def test_passed_watch_is_logged_once_while_it_awaits_an_approval():
    with fleet(1, nodes=1) as (cluster, hosts):
        def count_checks():
            return cluster.nodes[0].ask("GET", "/v1/monitors/other-1").json()["checks"]

        release(cluster, Archive(hosts[0].folder, manifest("other", "1")), *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        wait_for("the watch to pass", lambda: "state=passed" in cluster.nodes[0].log())
        before = count_checks()
        wait_for("further checks", lambda: count_checks() > before + 2)
        assert cluster.nodes[0].log().count("state=passed") == 1


def test_download_that_is_retried_is_shown():
    with fleet(1, nodes=1) as (cluster, hosts):
        release(cluster, pack_rules(hosts[0], "1"), "--url", f"http://127.0.0.1:{free_port()}/rules.tar", "--wait", "1s", code=11)
        wait_for("the reason", lambda: "web-0 is still trying: download of" in (describe(cluster, "rules-1")["guard"]["progress"] or ""))


def test_terminal_shows_the_stages():
    with fleet(2, nodes=1) as (cluster, hosts):
        for version, locale, row in ("1", "C.UTF-8", f"✓  rest         1 host   {'█' * 20}"), ("2", "C", f"ok rest         1 host   {'#' * 20}"):
            ours, theirs = pty.openpty()
            command = [BIN / "autonomy", "release", pack_rules(hosts[0], version).path, "--prove", "1s"]
            with subprocess.Popen(command, stdout=theirs, stderr=theirs, env={**cli_env(cluster), "TERM": "xterm", "LC_ALL": locale}):
                os.close(theirs)
                shown = b""
                while b"runs on 2 of 2" not in shown:
                    shown += os.read(ours, 4096)
            os.close(ours)
            last = shown.decode().rpartition("\033[J")[2]
            assert row in last and last.count("canary") == 1 and "early" not in last, last


if __name__ == "__main__":
    main(globals())
