"""A kill switch stops releases, and rollbacks always pass."""
from support.edge import Host
from support.harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import enrol, fleet
from rollout.test_release import describe, pack_rules, release, run, versions
from rollout.test_release_guards import active_switches, write_plan


def test_freeze_holds_releases_but_not_rollbacks_or_new_hosts():
    with fleet(2, nodes=1) as (cluster, hosts):
        one, two, fix = (pack_rules(hosts[0], version) for version in "123")
        release(cluster, one)
        release(cluster, two, *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        run(cluster, "kill-switch", "define", "sale", "--artifacts", "r*s", code=1)
        run(cluster, "kill-switch", "define", "sale", "--artifacts", "other,rul*")
        run(cluster, "kill-switch", "activate", "sale", "--until", "1h")
        run(cluster, "rollout", "gate", "approve", "rules-2", "canary")
        assert "frozen" in release(cluster, two, code=11)
        assert "freezes releases of" in cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "attention", check=False).stdout
        for words in (), ("--dry-run",), ("--start-at", "30m"):
            assert 'activated sale: "test"' in release(cluster, fix, *words, code=1)
        assert "frozen until 20" in run(cluster, "rollout", "plan", "create", "--artifact-file", fix.path, "--publish", code=1)
        release(cluster, fix, "--start-at", "2h", "--dry-run")
        with Host([cluster.nodes[0].url], name="new", **enrol(cluster, "new")) as new:
            wait_for("the completed version", lambda: versions([new]) == ["1"])
            assert sorted(versions(hosts)) == ["1", "2"]
            run(cluster, "rollout", "undo", "rules", "--version", "2", "--yes", "--wait")
            assert versions(hosts) == ["1", "1"]
            release(cluster, fix, "--despite", "sale", *write_plan(cluster, "guard: {approve_after: none}"))
            assert versions([*hosts, new]) == ["3"] * 3


def test_freeze_ends_by_itself_unless_it_covers_flags():
    with fleet(2, nodes=1) as (cluster, hosts):
        one = pack_rules(hosts[0], "1")
        release(cluster, one, *write_plan(cluster, "guard: {approve_after: [canary]}"), code=11)
        run(cluster, "kill-switch", "define", "sale", "--artifacts", "*")
        run(cluster, "kill-switch", "activate", "sale", "--until", "8s")
        run(cluster, "rollout", "gate", "approve", "rules-1", "canary")
        wait_for("the release to continue", lambda: describe(cluster, "rules-1")["phase"] == "completed")
        wait_for("the end of the freeze", lambda: not active_switches(cluster))
        assert "covers flags" in run(cluster, "kill-switch", "activate", "DISABLE_NEW", "--until", "1h", code=1)
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        assert "until the switch is reset" in release(cluster, pack_rules(hosts[0], "2"), code=1)
        run(cluster, "rollout", "plan", "create", "--artifact-file", pack_rules(hosts[0], "3").path, "--publish")
        wait_for("an ordinary plan to pass, as released", lambda: versions(hosts) == ["3", "3"])


if __name__ == "__main__":
    main(globals())
