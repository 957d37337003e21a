"""`compare` and `release --skip-promote` with real agents: wrong answers stop at the canary, and a rehearsal never leaves it."""
import json
import sys

from support.edge import Archive, add_file, text_of
from support.harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from rollout.test_release import describe, release, run, versions

SHOP = b"""import http.server, os, pathlib
server = http.server.HTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
pathlib.Path(os.environ["EDGED_DATA"], "port").write_text(str(server.server_port))
server.serve_forever()
"""
ASK = 'curl -f --noproxy "*" -w "status %{http_code}\\n" "http://127.0.0.1:$(cat "$EDGED_DATA/port")/prices"'
READ = 'cat "$EDGED_DATA/../current/prices"'
IS_AFTER = '[ . -ef "$EDGED_DATA/../current" ]'
HANGS = 'touch "$EDGED_DATA/hangs-$EDGED_TO"; sleep 1000'
WORKER = {"command": [sys.executable, "serve"], "probe": {"command": ["/bin/sh", "-c", ASK], "every": "500ms"}}
FREE = b"tea 0\nmug 0\n"


def pack(hosts, version, script=READ, prices=b"tea 450\nmug 1200\n", **more):
    def fill(tar):
        add_file(tar, "serve", SHOP)
        add_file(tar, "prices", prices)
        add_file(tar, "ask", f'#!/bin/sh\necho "$EDGED_TO" >>"$EDGED_DATA/runs"\ndate\n{script}\n'.encode(), 0o755)
    return Archive(hosts[0].folder, {"name": "shop", "version": version, "compare": ["./ask"], **more}, fill)


def count_runs(hosts, version):
    return sorted(text_of(host.artifact("shop") / "data/runs").split().count(version) for host in hosts)


def running(hosts):
    return sorted(versions(hosts, "shop"))


def start(cluster, archive, *words):
    """The command line exits, and the plan stays in its canary stage."""
    release(cluster, archive, *words, "--wait", "100ms", code=11, prove="10m")


def acknowledge(cluster, plan_id):
    wait_for("the monitor", lambda: describe(cluster, plan_id)["monitor"]["state"])
    run(cluster, "rollout", "monitor", "acknowledge", plan_id)


def undo(cluster, version):
    run(cluster, "rollout", "undo", "shop", "--version", version, "--yes", "--wait")


def test_prices_of_zero_wait_for_a_person():
    with fleet(2, nodes=1) as (cluster, hosts):
        assert "nothing to compare" in release(cluster, pack(hosts, "1", ASK, worker=WORKER))
        free = pack(hosts, "2", ASK, FREE, worker=WORKER)
        diff = "(4 lines: 2 removed, 2 added, 1 ignored as noise)\n  -2: tea 450\n  +2: tea 0\n  -3: mug 1200\n  +3: mug 0\n"
        assert diff in (said := release(cluster, free, code=11)) and "accept that" in said, said
        wait_for("other gates", lambda: [row["name"] for row in describe(cluster, "shop-2")["blockers"]] == ["compare_gate", "answers_differ"])
        assert running(hosts) == ["1", "2"]
        assert diff in cli(cli_env(cluster), "rollout", "describe", "shop-2").stdout
        shown = json.loads(cli(cli_env(cluster), "release", str(free.path), "--output", "json", check=False).stdout)
        assert shown["comparison"] == describe(cluster, "shop-2")["guard"]["comparison"]
        acknowledge(cluster, "shop-2")
        release(cluster, free)
        assert running(hosts) == ["2", "2"] and count_runs(hosts, "1") == [0, 0] and count_runs(hosts, "2") == [0, 3]


def test_same_wrong_answers_again_are_no_match():
    with fleet(1, nodes=1) as (cluster, hosts):
        release(cluster, pack(hosts, "1", ASK, worker=WORKER))
        release(cluster, pack(hosts, "2", ASK, FREE, worker=WORKER), code=11)
        assert "hasn't been accepted either" in release(cluster, pack(hosts, "3", ASK, FREE, worker=WORKER), code=11)


def test_failed_comparison_never_passes():
    with fleet(1, nodes=1) as (cluster, hosts):
        release(cluster, pack(hosts, "1"))
        for version, script, limit, words in (("2", "echo refused >&2; exit 7", "1m", "exit code 7; refused"),
                                              ("3", HANGS, "1s", "longer than 1 s"), ("4", "", "1m", "only noise"),
                                              ("5", "head -c 2000000 /dev/zero", "1m", "more than 1 MiB"),
                                              ("6", f"{READ}; ! {IS_AFTER}", "1m", "after the switch")):
            said = release(cluster, pack(hosts, version, script, hooks_within=limit), code=11, prove="10m")
            assert words in said and "couldn't be compared" in said, said
            acknowledge(cluster, f"shop-{version}")
            plan = describe(cluster, f"shop-{version}")
            assert plan["current_stage_id"] == "canary" and plan["guard"]["waits"] is None, "it still has to prove itself"
            undo(cluster, version)


def test_rollback_and_restart_interrupt_the_command():
    with fleet(1, nodes=1) as (cluster, hosts):
        release(cluster, pack(hosts, "1"))
        for version, when in ("2", "true"), ("3", IS_AFTER), ("4", IS_AFTER):
            archive = pack(hosts, version, f"{READ}; if {when}; then {HANGS}; fi", hooks_within="30m")
            start(cluster, archive)
            wait_for("the command", (hosts[0].artifact("shop") / f"data/hangs-{version}").exists)
            if version == "4":
                hosts[0].kill()
                hosts[0].start()
                assert "may have restarted" in release(cluster, archive, code=11)
            undo(cluster, version)
            assert running(hosts) == ["1"]
        assert count_runs(hosts, "1") == [0]


def test_rehearsal_stays_on_one_host_and_withdraws_nothing():
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, one := pack(hosts, "1"))
        assert "too late" in release(cluster, one, "--skip-promote", code=1)
        assert "no_rollback" in release(cluster, pack(hosts, "9", no_rollback=True), "--skip-promote", code=1)
        assert "+2: tea 0" in release(cluster, pack(hosts, "2", prices=FREE), "--skip-promote", code=8)
        for version, way in ("3", "skip"), ("4", "pin"):
            start(cluster, archive := pack(hosts, version, compare=[]), "--skip-promote")
            wait_for("the canary", lambda plan=f"shop-{version}": describe(cluster, plan)["guard"]["running"])
            assert "is rehearsing" in release(cluster, archive, code=1)
            canary = describe(cluster, f"shop-{version}")["guard"]["canary"]
            if way == "skip":
                run(cluster, "rollout", "recover", "shop-3", "skip_failed", "--yes")
            else:
                run(cluster, "fleet", "pin", canary, "shop")
            wait_for("its end", lambda plan=f"shop-{version}": describe(cluster, plan)["outcome"] == "rolled_back")
            assert running(hosts) == ["1", "1"] and sum(f"artifact=shop version={version} " in host.log() for host in hosts) == 1
        run(cluster, "fleet", "unpin", canary, "shop")
        broken = pack(hosts, "5", before=["false"], compare=[])
        for _ in range(3):
            assert "failed on its canary" in release(cluster, broken, "--skip-promote", code=8)
        said = release(cluster, good := pack(hosts, "6"), "--skip-promote")
        assert "passed its rehearsal" in said and ": same (" in said and "signal" in said.lower(), said
        assert running(hosts) == ["1", "1"]
        release(cluster, good)
        assert running(hosts) == ["6", "6"]


if __name__ == "__main__":
    main(globals())
