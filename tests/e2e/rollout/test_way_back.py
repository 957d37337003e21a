"""A host's side of a rollback, its drains and its retries, with real agents. Workers and hooks write down what they do."""
from support.edge import Archive, steady, text_of
from support.harness import main, wait_for
from agent.test_edge_fleet import fleet
from rollout.test_release import release, run, set_limits, versions


def pack(host, version, hooks=(), **more):
    """A file such as `broken-start-2` in the host's folder fails that deed, and `slow-start-2` holds it up."""
    def deed(kind, then="true"):
        detail = "" if kind == "start" else " $EDGED_FROM>$EDGED_TO $EDGED_DIRECTION"
        return ["sh", "-ec", f'cd {host.folder}; echo "{kind} {version}{detail}" >>$EDGED_DATA/deeds; test ! -e broken-{kind}-{version}; '
                             f"while test -e slow-{kind}-{version}; do sleep 0.1; done; {then}"]
    worker = {"command": deed("start", "echo $$ >$EDGED_DATA/serving; exec sleep 3000"), "start_within": "50m",
              "probe": {"command": ["sh", "-c", "kill -0 $(cat $EDGED_DATA/serving)"], "every": "100ms"}}
    return Archive(host.folder, {"name": "rules", "version": version, "worker": worker, **{kind: deed(kind) for kind in hooks}, **more})


def deeds(host):
    return text_of(host.artifact("rules") / "data/deeds").splitlines()


def publish(cluster, archive, plan_id):
    run(cluster, "rollout", "plan", "create", "--plan-id", plan_id, "--artifact-file", archive.path, "--stage", "all:100%", "--publish")


def test_every_planned_stop_is_drained():
    with fleet(1, nodes=1) as (cluster, (host,)):
        for version in "12":
            release(cluster, pack(host, version, ("drain", "undrain")))
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        run(cluster, "fleet", "restart", "--artifact", "rules", "--healthy-for", "1s", "--yes", "--wait")
        (host.folder / "broken-undrain-1").touch()
        run(cluster, "release", "--remove", "rules", "--prove", "1s", "--yes", "--wait", "1s", code=11)
        wait_for("the failed undrain", lambda: len(deeds(host)) >= 12)
        assert deeds(host)[:12] == ["start 1", "drain 1 1>2 forward", "start 2", "undrain 2 1>2 forward",
                                    "drain 2 2>1 back", "start 1", "undrain 1 2>1 back", "drain 1 1>1 stay", "start 1", "undrain 1 1>1 stay",
                                    "drain 1 1> forward", "undrain 1 1> forward"], deeds(host)
        host.kill()
        (host.artifact("rules") / "data/deeds").unlink()
        (host.folder / "broken-undrain-1").unlink()
        host.start()
        wait_for("the drainer's files to go", lambda: not any((host.artifact("rules") / "versions").iterdir()))
        assert set(deeds(host)) == {"undrain 1 1> forward"}, deeds(host)


def test_rollback_waits_for_no_start_and_no_hook_of_the_bad_version():
    with fleet(1, nodes=1) as (cluster, (host,)):
        set_limits(host, check_seconds=3600)
        release(cluster, pack(host, "1"))
        (host.folder / "slow-start-2").touch()
        release(cluster, pack(host, "2"), "--wait", "1s", code=11)
        wait_for("the start", lambda: "start 2" in deeds(host))
        run(cluster, "rollout", "recover", "rules-2", "rollback", "--yes", "--wait")
        assert deeds(host) == ["start 1", "start 2", "start 1"], deeds(host)
        (host.folder / "slow-apply-3").touch()
        release(cluster, pack(host, "3", ("apply",), hooks_within="1s"), code=9)
        host.wait_well("rules")
        assert deeds(host).count("start 1") == 3 and "start 3" not in deeds(host), deeds(host)


def test_host_tries_again_while_nothing_serves():
    with fleet(1, nodes=1) as (cluster, (host,)):
        for version in "12":  # first the host is empty; then its old version no longer starts
            (host.folder / "broken-start-1").touch()
            (outage := host.folder / f"broken-start-{version}").touch()
            publish(cluster, pack(host, version), f"p{version}")
            wait_for("the failure", lambda: f"version {version} failed".encode() in cluster.nodes[0].ask("GET", "/v1/hosts/web-0").body)
            outage.unlink()
            host.wait_well("rules")
            assert versions([host]) == [version]


def assert_stays_down_on_1(host):
    wait_for("three failed starts in a row", lambda: [deed for deed in deeds(host) if deed.startswith("start")][-3:] == ["start 1"] * 3)
    assert deeds(host).count("start 2") == 1, deeds(host)
    (host.folder / "broken-start-1").unlink()
    host.wait_well("rules")
    assert versions([host]) == ["1"]


def test_host_returns_past_an_apply_until_the_undo_is_final():
    with fleet(1, nodes=1) as (cluster, (host,)):
        for version in "12":
            release(cluster, pack(host, version, ("apply",)))
        (host.folder / "broken-start-1").touch()
        assert "--final forbids that" in run(cluster, "rollout", "undo", "rules", "--dry-run")
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait", code=9)
        host.wait_well("rules")
        assert versions([host]) == ["2"]
        (host.artifact("rules") / "data/deeds").write_text("start 2\n")
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--final", "--yes")
        assert_stays_down_on_1(host)
        run(cluster, "rollout", "recover", "rules-2", "rollback", "--policy", "keep", "--yes", code=1)


def test_host_whose_data_was_restored_does_not_return():
    with fleet(1, nodes=1) as (cluster, (host,)):
        for version in "12":
            release(cluster, pack(host, version, ("apply",), restores=True))
        (host.folder / "broken-start-1").touch()
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait", code=9)
        release(cluster, pack(host, "3", ("apply",), restores=True, check=["false"]), code=11)
        assert steady(lambda: deeds(host).count("start 2") == 1, 80), deeds(host)
        assert_stays_down_on_1(host)


if __name__ == "__main__":
    main(globals())
