"""What a release, a rollback or a move leaves out stays as safe as it was. Real agents, whose workers note each start."""
import json
import time

from support.edge import Archive, steady
from support.harness import cli, cli_env, main, wait_for
from rollout.test_release import describe, release, run, versions
from rollout.test_release_guards import write_plan
from rollout.test_undo import open_shop

PROD, STAGING = ("--labels", "env=prod"), ("--labels", "env=staging")


def wait_partner(cluster, plan_id):
    wait_for("the wait for the partner", lambda: "partner_down" in json.dumps(describe(cluster, plan_id)["blockers"]), 120)


def test_forgotten_settings_are_inherited():
    with open_shop("prod", "prod") as shop:
        cluster, two = shop.cluster, shop.pack("2")
        strict = write_plan(cluster, "guard: {approve_after: [rest]}\nmonitor: {error_rate_bps: 2%, switch: DISABLE_NEW}")
        release(cluster, shop.pack("1"), *strict, "--one-per", "env", code=11)
        wait_for("the last stage", lambda: describe(cluster, "shop-1")["current_stage_id"] == "rest")
        run(cluster, "rollout", "approve", "shop-1", "rest")
        cli(cli_env(cluster), "wait", "plan", "shop-1")
        said = release(cluster, two, "--dry-run")
        for setting in "one_per: env", "approve_after: rest", "error_rate_bps: 200", "switch: DISABLE_NEW":
            assert f"inherited from release shop-1: {setting}\n" in said, said
        nothing = write_plan(cluster, "guard: {approve_after: none, prometheus: none}\nmonitor: {error_rate_bps: none, switch: none}")
        assert "inherited" not in release(cluster, two, *nothing, "--one-per", "none", "--dry-run")

        said = release(cluster, two, "--despite", "policy", "--output", "json")
        assert "shop-1: one_per: env" in said and "approve_after: rest" not in said and versions(shop.hosts, "shop") == ["2", "2"], said
        assert "nothing new is released" in release(cluster, two, "--despite", "policy")
        shop.hosts[0].kill()
        assert "shop-1: approve_after: rest" in release(cluster, shop.pack("3"), "--wait", "1s", code=11)
        wait_partner(cluster, "shop-3")
        assert shop.starts()[1] == "12"


def test_policy_binds_the_rollback_of_an_older_release():
    with open_shop("prod", "prod", "prod") as shop:
        cluster = shop.cluster
        for version in "12":
            release(cluster, shop.pack(version))
        run(cluster, "artifact", "policy", "set", "shop", "--one-per", "env")
        said = shop.undo("--dry-run")
        shop.hosts[0].kill()
        shop.undo()
        wait_for("the stall", lambda: shop.starts()[1:] != ["12", "12"] or describe(cluster, "shop-2")["condition"] == "rollback_stalled", 120)
        assert steady(lambda: shop.starts()[1:] == ["12", "12"], 1), shop.starts()
        assert "one per env" in said, said
        shop.hosts[0].start()
        wait_for("the rollback", lambda: versions(shop.hosts, "shop") == ["1"] * 3, 180)


def test_version_without_its_probe_is_refused():
    with open_shop("prod") as shop:
        cluster = shop.cluster
        release(cluster, shop.pack("1"))
        blind = Archive(cluster.folder, {"name": "shop", "version": "2", "worker": {"command": ["false"]}})
        said = release(cluster, blind, code=1)
        assert "version 1 has a probe" in said and "--despite unchecked" in said and shop.starts() == ["1"], said
        release(cluster, blind, "--despite", "unchecked", code=8)
        assert "nothing new is released" in release(cluster, blind, "--despite", "unchecked", code=8)


def test_file_that_was_rolled_back_in_staging_is_refused():
    with open_shop("staging", "prod") as shop:
        cluster, two = shop.cluster, shop.pack("2")
        release(cluster, shop.pack("1"))
        release(cluster, two, *STAGING)
        shop.undo(*STAGING, "--wait")
        said = release(cluster, two, *PROD, code=1)
        assert "on other hosts, in release shop-2" in said and "--despite withdrawn" in said and shop.starts()[1] == "1", said
        release(cluster, two, *PROD, "--despite", "withdrawn")
        assert "nothing new is released" in release(cluster, two, *PROD)


def test_last_serving_host_stays_in_its_environment():
    with open_shop("staging", "prod", "prod") as shop:
        cluster, staging, moved, other = shop.cluster, "a0", "a1", "a2"

        def move(name, environment, *words, code=0):
            said = run(cluster, "fleet", "label", name, f"env={environment}", "--yes", *words, code=code)
            assert (cluster.wait_leader().ask("GET", f"/v1/hosts/{name}").json()["labels"]["env"] == environment) == (code == 0)
            return said

        run(cluster, "cluster", "set", "--environments", "env=prod,staging")
        release(cluster, shop.pack("1"), "--all-hosts")
        assert "no other host there has shop (override: --despite down" in move(staging, "prod", code=1)
        move(moved, "staging")
        move(moved, "prod")
        shop.hosts[2].kill()  # the cluster still has it on record as healthy
        time.sleep(6)  # its last answer counts for five seconds, and no view shows when that ends
        assert f"since {other} doesn't answer (override: --despite down" in move(moved, "staging", code=1)
        run(cluster, "fleet", "label", moved, "rack=7", "--yes")
        move(moved, "staging", "--despite", "down")


if __name__ == "__main__":
    main(globals())
