"""After a restore, the commands that move adopted hosts say what really happens on them, and their advice works."""
import contextlib
import json
import shutil

from support.edge import Archive, edgectl
from support.harness import cli, cli_env, main, wait_for
from support.hosts import Host
from agent.test_edge_fleet import fleet
from fleet.test_adoption import conditions, flags, offline, pack, wait_differences, wait_followed
from rollout.test_release import describe, release, run, versions


@contextlib.contextmanager
def lost_history(cluster, returning_hosts):
    backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
    copy = shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])
    yield
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.data)
    offline(cluster.nodes[0], "backup", "restore", copy, "--confirm")
    cluster.nodes[0].start()
    cluster.log_in_again()
    wait_differences(cluster, len(returning_hosts))


def adopt(cluster):
    said = run(cluster, "fleet", "adopt")
    wait_followed(cluster)
    return said


def expect(words, said):
    assert words in said, (words, said)


def pack_breakable(cluster, version):
    worker = {"command": ["sh", "-c", 'test ! -e "$EDGED_DATA/broken" && exec sleep 3000'], "stop_after": "1s"}
    return Archive(cluster.folder, {"name": "shop", "version": version, "worker": worker})


def test_retry_can_fail_without_a_restore():
    with fleet(2) as (cluster, hosts):
        second = pack_breakable(cluster, "2")
        release(cluster, pack(cluster, "shop", "1"))
        release(cluster, second)
        edgectl(hosts[1], "revert", "shop")
        (hosts[1].artifact("shop") / "data/broken").touch()
        wait_for("the report", lambda: describe(cluster, "shop-2")["guard"]["running"] == 1)
        expect("Not finished: web-1", run(cluster, "rollout", "retry", "shop-2", "--wait", code=9))
        expect("Not finished: web-1", release(cluster, second, code=9))
        assert versions(hosts, "shop") == ["2", "1"]


def test_retry_waits_for_the_hosts():
    with fleet(2, secure=True) as (cluster, hosts):
        first = pack_breakable(cluster, "1")
        release(cluster, first)
        run(cluster, "flags", "define", "limit", "--type", "integer", "--default", "1", "--safe", "0")
        with lost_history(cluster, hosts):
            release(cluster, pack(cluster, "shop", "2"))
            run(cluster, "flags", "set", "limit=5")
            wait_for("the flag", lambda: all(flags(host) == {"limit": 5} for host in hosts))
        broken = hosts[1].artifact("shop") / "data/broken"
        broken.touch()
        expect("Adoption changes no version.", run(cluster, "fleet", "adopt"))
        run(cluster, "rollout", "retry", "shop-1", "--wait", "2s", code=11)
        expect("it is adopted, but its flags differ", cli(cli_env(cluster), "rollout", "describe", "shop-1", "--output", "json").stdout)
        run(cluster, "fleet", "adopt", "--accept-flags")
        expect("Not finished: web-1", run(cluster, "rollout", "retry", "shop-1", "--wait", code=9))
        assert versions(hosts, "shop") == ["1", "2"]
        expect("--despite adopted", release(cluster, first, code=1))
        broken.unlink()
        expect("shop 1 is on 2 hosts", run(cluster, "rollout", "retry", "shop-1", "--wait"))
        assert versions(hosts, "shop") == ["1", "1"]


def test_undo_repeats_a_rollback_from_before_the_restore():
    with fleet(2, secure=True) as (cluster, hosts):
        second = pack(cluster, "shop", "2")
        release(cluster, pack(cluster, "shop", "1"))
        release(cluster, second)
        run(cluster, "rollout", "undo", "shop", "--wait")
        with lost_history(cluster, hosts):
            release(cluster, second, "--despite", "withdrawn")
        expect("Adoption changes no version and no flag.", run(cluster, "fleet", "adopt", "--dry-run"))
        expect("has kept it since the recovery", conditions(cluster)["rollout/shop-2"]["detail"])
        run(cluster, "rollout", "undo", "shop", "--version", "2")
        expect("Adoption lets hosts make the moves", adopt(cluster))
        run(cluster, "rollout", "undo", "shop", "--version", "2", "--wait")
        assert versions(hosts, "shop") == ["1", "1"]


def test_undo_names_hosts_that_have_not_reported_since_the_restore():
    with fleet(5, secure=True) as (cluster, hosts):
        second = pack(cluster, "shop", "2")
        release(cluster, pack(cluster, "shop", "1"))
        with lost_history(cluster, hosts[:1]):
            release(cluster, second)
            for host in hosts[1:]:
                host.stop()
        adopt(cluster)
        release(cluster, second, "--wait", "0s", code=11)
        wait_for("the host in the new plan", lambda: describe(cluster, "shop-2")["guard"]["running"] == 1)
        said = run(cluster, "rollout", "undo", "shop", "--version", "2", "--wait", code=9)
        assert versions(hosts, "shop") == ["1", "2", "2", "2", "2"]
        expect("web-2 (hasn't reported since the recovery), web-3 (hasn't reported since the recovery) and others", said)
        for name in "web-1", "web-3", "web-4":
            run(cluster, "fleet", "remove", name)
        hosts[2].start()
        wait_for("the late host's rollback", lambda: versions(hosts, "shop")[2] == "1")
        assert "Not finished" not in run(cluster, "rollout", "undo", "shop", "--version", "2", "--wait")


def enrol_and_leave(cluster, *names):
    """These hosts run nothing, and are outside region=eu."""
    for name in names:
        assert Host(cluster, name, labels={"region": "us"}).ask(cluster.nodes[0], "0s").status == 200
    wait_for("the last one's record", lambda: cluster.nodes[0].ask("GET", f"/v1/hosts/{names[-1]}").status == 200)


def test_undo_names_an_unheard_host_that_was_empty_in_the_backup():
    with fleet(1, nodes=1, secure=False) as (cluster, hosts):
        release(cluster, pack(cluster, "shop", "1"), "--labels", "region=eu")
        enrol_and_leave(cluster, "empty")
        with lost_history(cluster, hosts):
            release(cluster, second := pack(cluster, "shop", "2"), "--labels", "region=eu")
        adopt(cluster)
        release(cluster, second, "--all-hosts", "--wait", "0s", code=11)
        wait_for("the host in the new plan", lambda: describe(cluster, "shop-2")["guard"]["running"] == 1)
        run(cluster, "rollout", "undo", "shop", "--version", "2")
        wait_for("the rollback", lambda: versions(hosts, "shop") == ["1"])
        wait_for("its name", lambda: "empty (hasn't reported since the recovery)" in (describe(cluster, "shop-2")["awaited"] or ""))


def test_wait_says_when_too_many_hosts_are_unheard_to_check_them():
    with fleet(1, nodes=1, secure=False) as (cluster, hosts):
        release(cluster, pack(cluster, "shop", "1"), "--labels", "region=eu")
        enrol_and_leave(cluster, *(f"a{number}" for number in range(1030)))
        with lost_history(cluster, hosts):
            pass
        expect("too many to check", describe(cluster, "shop-1")["awaited"] or "")


def test_report_after_a_second_restore_counts_although_it_has_no_news():
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        release(cluster, pack(cluster, "shop", "1"))
        for _ in range(2):
            with lost_history(cluster, hosts):
                pass
        wait_for("the host's report", lambda: not describe(cluster, "shop-1").get("awaited"))


def test_undo_of_two_plans_reports_both():
    with fleet(1) as (cluster, _):
        for version in "123":
            release(cluster, pack(cluster, "shop", version))
        said = run(cluster, "rollout", "undo", "shop", "--to", "1", "--wait")
        expect("Plan shop-2: shop 2 was", said)
        expect("Plan shop-3: shop 3 was", said)


def test_lost_barrier_is_named():
    with fleet(1, secure=True) as (cluster, hosts):
        first, third = pack(cluster, "shop", "1"), pack(cluster, "shop", "3")
        release(cluster, first)
        with lost_history(cluster, hosts):
            release(cluster, pack(cluster, "shop", "2", no_rollback=True))
            release(cluster, third)
        adopt(cluster)
        expect("web-0 (has kept 3 since the recovery)", run(cluster, "rollout", "retry", "shop-1", "--wait", code=9))
        release(cluster, third)
        expect("--despite adopted", run(cluster, "rollout", "undo", "shop", "--version", "3", code=1))
        advice = "release 1 with --despite adopted"
        expect(advice, run(cluster, "rollout", "recover", "shop-3", "rollback", "--wait", code=9))
        expect(advice, wait_for("the status", lambda: conditions(cluster).get("hosts/adopted"))["detail"])
        release(cluster, first, "--despite", "adopted")
        assert versions(hosts, "shop") == ["1"]


def test_advice_for_a_lost_first_release_works():
    with fleet(1, nodes=1) as (cluster, hosts):
        first = pack(cluster, "shop", "1")
        with lost_history(cluster, hosts):
            release(cluster, first)
        adopt(cluster)
        release(cluster, first, "--wait", "0s", code=11, prove="1h")
        wait_for("the host in the new plan", lambda: describe(cluster, "shop-1")["guard"]["running"] == 1)
        expect("run edgectl uninstall shop on it", run(cluster, "rollout", "recover", "shop-1", "rollback", "--wait", code=9))
        edgectl(hosts[0], "uninstall", "shop")
        wait_for("the end of the rollback", lambda: describe(cluster, "shop-1")["outcome"] == "rolled_back")
        assert versions(hosts, "shop") == [None]


if __name__ == "__main__":
    main(globals())
