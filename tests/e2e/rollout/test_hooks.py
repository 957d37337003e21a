"""`before`, `apply` and `no_rollback`, with real agents."""
import contextlib
import os
import random
import sqlite3
import time

from support import edge
from support.edge import Archive, Host, edgectl, text_of
from support.examples import example_files
from support.harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import enrol, fleet
from rollout.test_release import release, run, set_limits, versions

KILLS = int(os.environ.get("HOOK_KILLS", "20"))


def pack_service(host, version, before="true", apply="true", **more):
    """The service is the file `serving`, which is empty while it is drained or reloading."""
    note = 'cd "$EDGED_DATA"; echo "$0 $EDGED_FROM>$EDGED_TO $EDGED_DIRECTION" >>calls; : >serving'
    return Archive(host.folder, {"name": "rules", "version": version, "before": ["sh", "-ec", f"{note}; {before}", "before"],
                                 "apply": ["sh", "-ec", f'{note}; {apply}; printf %s "$EDGED_TO" >serving', "apply"],
                                 "probe": {"command": ["sh", "-c", f"grep -qx {version} {host.artifact('rules')}/data/serving"],
                                           "every": "100ms"},
                                 **more})


def take_calls(host):
    path = host.artifact("rules") / "data/calls"
    calls = text_of(path).splitlines()
    path.unlink(missing_ok=True)
    return calls


def test_hooks_are_told_the_versions_and_the_direction():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack_service(host, "1"))
        assert take_calls(host) == ["before >1 forward", "apply >1 forward"]
        assert "no room" in release(cluster, pack_service(host, "2", before="echo no room; false"), code=8)
        assert take_calls(host) == ["before 1>2 forward", "apply 2>1 stay"]
        assert "`apply` hook didn't pass" in release(cluster, pack_service(host, "3", apply="false"), code=8)
        assert take_calls(host) == ["before 1>3 forward", "apply 1>3 forward", "apply 3>1 back"]
        release(cluster, pack_service(host, "4"))
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        assert take_calls(host)[2:] == ["apply 4>1 back"]
        run(cluster, "release", "--remove", "rules", "--prove", "1s", "--yes")
        assert take_calls(host) == ["apply 1> forward"] and not host.processes()


def test_pause_and_rollback_end_a_slow_before_hook():
    with fleet(1, nodes=1) as (cluster, (host,)):
        set_limits(host, check_seconds=3600)
        release(cluster, pack_service(host, "1"))
        release(cluster, pack_service(host, "2", before="touch draining; sleep 3000"), "--wait", "1s", code=11)
        draining = host.artifact("rules") / "data/draining"
        wait_for("the hook", draining.exists)
        draining.unlink()
        run(cluster, "rollout", "plan", "pause", "--plan-id", "rules-2")
        wait_for("the service", lambda: text_of(draining.with_name("serving")) == "1")
        run(cluster, "rollout", "plan", "resume", "--plan-id", "rules-2")
        wait_for("the hook again", draining.exists)
        run(cluster, "rollout", "recover", "--plan-id", "rules-2", "--strategy", "rollback", "--yes", "--wait")
        wait_for("the service", lambda: text_of(draining.with_name("serving")) == "1")
        assert take_calls(host)[2:] == ["before 1>2 forward", "apply 2>1 stay"] * 2


def test_failed_way_back_is_unhealthy_until_it_works():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack_service(host, "1", apply="test ! -e broken"))
        run(cluster, "rollout", "plan", "create", "--artifact-file", pack_service(host, "2", apply="touch broken; false").path, "--publish")
        wait_for("the warning", lambda: "not healthy" in cli(cli_env(cluster), "attention", check=False).stdout)
        host.kill()
        (host.artifact("rules") / "data/broken").unlink()
        host.start()
        host.wait_well("rules")
        assert text_of(host.artifact("rules") / "data/serving") == "1"


def test_agent_killed_in_the_hooks_leaves_one_version():
    chance, good, pause = random.Random(KILLS), "0", "flock -n lock sleep 0.05 || touch overlap"
    with edge.fleet() as (plane, host):
        data = host.artifact("rules") / "data"
        for version in map(str, range(KILLS + 1)):
            failing = chance.choice(["", "before", "apply"]) if version != "0" else ""
            offer = pack_service(host, version, **{hook: f"{pause}; test {hook} != '{failing}'" for hook in ("before", "apply")}).offer(version)
            plane.want(offer)
            calls = chance.randint(1, 3 if failing == "apply" else 2)
            wait_for("a hook", lambda: len(text_of(data / "calls").splitlines()) >= calls)
            time.sleep(chance.uniform(0, 0.05))
            host.kill()
            host.start()
            plane.wait_dealt(offer)
            host.wait_well("rules")
            good, seen = good if failing else version, take_calls(host)
            assert versions([host]) == [good] == [text_of(data / "serving")] and not (data / "overlap").exists(), seen
            assert seen == sorted(seen, key=lambda call: call.startswith("apply")), "`before` ran after the switch"


def test_database_example_is_restored_by_a_rollback():
    def tables(name):
        with contextlib.closing(sqlite3.connect(host.artifact("ledger") / "data" / name, timeout=30)) as database:
            return [row[0] for row in database.execute("select name from sqlite_master")]
    with fleet(1, nodes=1) as (cluster, (host,)):
        (host.folder / "ledger/bin").mkdir(parents=True)
        for version in "v1", "v2", "v3":
            worker = f'#!/bin/sh\nsqlite3 "$EDGED_DATA/ledger.db" ".timeout 30000" "create table if not exists {version} (n)"; exec sleep 600\n'
            for path, text in {**example_files("ledger/", version), "ledger/bin/ledger": worker}.items():
                (host.folder / path).write_text(text)
            (host.folder / "ledger/bin/ledger").chmod(0o755)
            cli({}, "artifact", "build", f"{host.folder}/ledger", "--archive", f"{host.folder}/{version}.tar.gz")
            run(cluster, "release", host.folder / f"{version}.tar.gz", "--prove", "1s")
            wait_for("the migration", lambda: version in tables("ledger.db"))
        for version, left in ("v3", ["v1", "v2"]), ("v2", ["v1"]):
            run(cluster, "rollout", "undo", "ledger", "--version", version, "--yes", "--wait")
            abandoned, = (host.artifact("ledger") / "data").glob(f"abandoned-{version}-*.db")
            assert tables("ledger.db") == left and tables(abandoned.name) == [*left, version]


def test_failed_one_way_version_stays_until_a_person_insists():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack_service(host, "1"))
        assert "no_rollback" in release(cluster, pack_service(host, "2", apply="false", no_rollback=True), code=9)
        edgectl(host, "revert", "rules", code=1)
        assert versions([host]) == ["2"] and not any("back" in call for call in take_calls(host))
        run(cluster, "rollout", "recover", "--plan-id", "rules-2", "--strategy", "rollback", "--despite", "no_rollback", "--yes", "--wait")
        assert versions([host]) == ["1"]
        release(cluster, pack_service(host, "3", apply="false", no_rollback=True), code=9)
        release(cluster, pack_service(host, "4"))


def test_host_that_skipped_the_one_way_version_does_not_go_back_across_it():
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, pack_service(hosts[0], "1", probe={}))
        run(cluster, "fleet", "pin", "web-1", "rules")
        release(cluster, pack_service(hosts[0], "2", probe={}, no_rollback=True))
        release(cluster, pack_service(hosts[0], "3", probe={}, apply="test ! -e broken"))
        (hosts[1].artifact("rules") / "data/broken").touch()
        run(cluster, "fleet", "unpin", "web-1", "rules")
        wait_for("the failure", lambda: b"hook" in cluster.nodes[0].ask("GET", "/v1/hosts/web-1").body)
        assert versions(hosts) == ["3", "3"]
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        assert versions(hosts) == ["2", "2"]
        assert "no_rollback" in run(cluster, "rollout", "undo", "rules", "--version", "2", "--yes", code=1)
        run(cluster, "rollout", "recover", "--plan-id", "rules-2", "--strategy", "rollback", "--yes", "--wait", code=9)
        with Host([cluster.nodes[0].url], name="new", **enrol(cluster, "new")) as new:
            cli(cli_env(cluster), "wait", "settled", "--hosts", "new")
            assert versions([*hosts, new]) == ["2", "2", None], "version 1 must not meet the migrated data"


def test_stranded_host_is_named_when_the_operator_tries_to_go_back():
    with fleet(2, nodes=1) as (cluster, hosts):
        for version in "12":
            release(cluster, good := pack_service(hosts[0], version, probe={"command": ["true"]}))
            wait_for("both hosts", lambda: versions(hosts) == [version, version])
        release(cluster, pack_service(hosts[0], "3", apply="false", no_rollback=True), code=9)
        assert f"web-{versions(hosts).index('3')} (a later release has it)" in (said := release(cluster, good)), said
        assert "3 stays on 1 host because of no_rollback" in (said := run(cluster, "rollout", "undo", "rules", "--yes", code=1)), said


def test_fix_goes_to_the_stranded_host_first():
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, pack_service(hosts[0], "1", probe={"command": ["true"]}))
        for version in "23":
            release(cluster, pack_service(hosts[0], version, apply="false", no_rollback=True), code=9)
        assert sorted(versions(hosts)) == ["1", "3"]


if __name__ == "__main__":
    main(globals())
