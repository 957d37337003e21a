"""Which hosts get a secret or a version, with real agents and security on. What a worker has is read from its process."""
import contextlib
import json
import re

from support.edge import Archive, Host, add_file, steady
from support.harness import Cluster, cli, cli_env, main, wait_for
from services.redis_shop import environment_of
from support.released import last_released
from fleet.test_adoption import as_printed
from fleet.test_settings import find_markers, watching
from rollout.test_release import release, run, versions

PROD, STAGING = ("--labels", "env=prod"), ("--labels", "env=staging")
# A version doesn't start while the data folder has a file that names it.
WORKER = b"""#!/bin/sh
echo "$SHOP_VERSION" >>"$EDGED_DATA/starts"
[ "${DB#*-}" != wrong ] && [ ! -e "$EDGED_DATA/broken-$SHOP_VERSION" ] && exec sleep 3600
"""


class Site:
    def __init__(self, stack, cluster):
        self.stack, self.cluster = stack, cluster

    def run(self, *words, code=0):
        return run(self.cluster, *words, code=code)

    def read(self, *words):
        return cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), *words).stdout

    def add_host(self, name, labels, claims=None):
        """As the printed commands set it up, unless it `claims` other labels."""
        script = cli(cli_env(self.cluster), "fleet", "add", name, "--labels", labels).stdout
        token = self.cluster.folder / f"{name}.token"
        token.write_text(re.search(r"echo '(\S+ sha256:\S+)'", script)[1] + "\n")
        host = self.stack.enter_context(Host([self.cluster.nodes[0].url], name=name, token_file=str(token), limits={"crash_seconds": 1},
                                             labels=claims or json.loads(re.search(r"^labels: (.*)", script, re.M)[1])))
        wait_for("the host on record", lambda: self.describe(name).status == 200)
        return host

    def describe(self, name):
        return self.cluster.wait_leader().ask("GET", f"/v1/hosts/{name}")

    def release(self, version, *words, code=0):
        about = {"name": "shop", "version": version, "worker": {"command": ["./serve"], "environment": {"SHOP_VERSION": version}}}
        return release(self.cluster, Archive(self.cluster.folder, about, lambda tar: add_file(tar, "serve", WORKER, 0o755)), *words, code=code)

    def set_secret(self, value, *words, code=0):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), "settings", "set", "shop", *words, "--secret", "DB", "--prove", "1s",
                   "--reason", "test", stdin=f"marker-{value}\n", check=False, timeout_s=240)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def condition(self, name):
        rows = self.cluster.wait_leader().ask("GET", "/v1/attention").json()["items"]
        return next((json.dumps(row) for row in rows if row["condition"] == name), "")

    def declare(self, environments, code=0):
        return self.run("cluster", "set", "--environments", environments, code=code)


@contextlib.contextmanager
def open_site(program=None):
    cluster = Cluster(1, secure=True)
    cluster.nodes[0].program = program or cluster.nodes[0].program
    with cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        yield Site(stack, cluster)


def secrets(*hosts):
    return [environment_of(host).get("DB", "").removeprefix("marker-") for host in hosts]


def restart_worker(host):
    before = host.end_worker("shop")
    wait_for("the next worker", lambda: host.processes() not in ([], [before]) and environment_of(host).get("SHOP_VERSION"))


def test_staging_that_is_declared_later_keeps_what_it_has_and_gets_nothing_more():
    with open_site() as site:
        prod, first, second = site.add_host("prod-1", "env=prod"), *(site.add_host(f"staging-{n}", "env=staging") for n in (1, 2))
        site.release("1", "--wait")
        site.set_secret("shared", "LOG=debug")
        site.declare("env=prod,staging")
        assert re.search(r"staging-1.*rotate these secrets: DB", wait_for("the advice", lambda: site.condition("shared_settings")))
        restart_worker(first)
        new = site.add_host("staging-3", "env=staging")
        new.wait_well("shop")
        assert secrets(prod, first, second, new) == ["shared"] * 3 + [""] and not find_markers(new.state)

        workers = first.processes(), second.processes()
        site.run("settings", "set", "shop", "POOL=5", "--prove", "1s")
        assert environment_of(prod)["POOL"] == "5" and (first.processes(), second.processes()) == workers
        assert "still use production's DB" in site.run("settings", "set", "shop", *STAGING, "POOL=1", code=1)
        assert "rolled back" in site.set_secret("wrong", *STAGING, code=8)
        wait_for("its return", lambda: secrets(prod, first, second, new) == ["shared"] * 3 + [""])
        site.set_secret("staging", *STAGING)
        assert secrets(prod, first, second, new) == ["shared"] + ["staging"] * 3 and environment_of(first)["LOG"] == "debug"
        assert not site.condition("shared_settings") and "DB" in site.condition("secrets_exposed")
        site.set_secret("rotated", *PROD)
        assert secrets(prod, first) == ["rotated", "staging"] and environment_of(prod)["POOL"] == "5" and not site.condition("secrets_exposed")
        assert not any(find_markers(host.state, "marker-rotated") for host in (first, second, new))
        assert "removes DB" in site.run("settings", "undo", "shop", *STAGING, "--prove", "1s")
        assert secrets(first) == [""] and environment_of(first)["LOG"] == "debug"


def test_typo_and_reused_name_bring_no_host_into_production():
    with open_site() as site:
        site.add_host("prod-1", "env=prod")
        typo = site.add_host("staging-1", "role=web", claims={"env": "staging"})
        site.release("1", "--wait")
        site.set_secret("shared")
        site.declare("env=prod,staging")
        site.set_secret("rotated")
        typo.stop()
        typo.config.write_text(typo.config.read_text().replace('"env": "staging"', '"env": "stage"'))
        typo.start()
        assert "fleet label staging-1 env=prod" in wait_for("its name in the status", lambda: site.condition("lack_settings"))
        assert steady(lambda: not find_markers(typo.state, "marker-rotated"))

        site.add_host("web-2", "env=prod").stop()
        site.run("fleet", "remove", "web-2", "--revoke")
        successor = site.add_host("web-2", "role=web", claims={"env": "staging"})
        successor.wait_well("shop")
        assert secrets(successor) == [""] and site.describe("web-2").json()["labels"]["env"] == "staging"


def test_advice_to_rotate_outlives_the_host_and_a_url_is_a_secret():
    with open_site() as site:
        prod, staging = site.add_host("prod-1", "env=prod"), site.add_host("staging-1", "env=staging")
        site.release("1", "--wait")
        site.run("settings", "set", "shop", "DB=postgres://shop:marker-url@db/shop", "HOME_PAGE=http://shop:80/@ann", "--prove", "1s")
        shown = cli(cli_env(site.cluster), "settings", "show", "shop").stdout
        assert "marker" not in shown and "@ann" in shown and "marker-url" in secrets(prod)[0], shown
        site.declare("env=prod,staging")
        staging.stop()
        site.run("fleet", "remove", "staging-1", "--revoke")
        assert "DB" in site.condition("secrets_exposed")


def test_raising_the_level_takes_nothing_from_staging():
    with open_site(last_released(version="0.7.0")) as site:
        prod, staging = site.add_host("prod-1", "env=prod"), site.add_host("staging-1", "env=staging")
        site.release("1", "--wait")
        site.set_secret("shared")
        site.declare("env=prod,staging")
        node = site.cluster.nodes[0]
        node.stop()
        node.program = "autonomyd"
        node.start()
        site.cluster.wait_ready()
        wait_for("the node's report", lambda: node.ask("GET", "/v1/ha/level").json()["possible"] > 7)
        site.run("cluster", "upgrade", "finish")
        wait_for("the advice", lambda: site.condition("shared_settings"))
        site.set_secret("rotated")
        restart_worker(staging)
        assert secrets(prod, staging) == ["rotated", "shared"] and not site.condition("secrets_exposed")


def test_host_that_moves_to_staging_gives_up_the_secret_and_no_declaration_brings_it_back():
    with open_site() as site:
        prod, moved = site.add_host("prod-1", "env=prod"), site.add_host("prod-2", "env=prod")
        site.release("1", "--wait")
        site.set_secret("production")
        site.declare("env=prod,staging")
        assert "DB of shop" in site.run("fleet", "label", "prod-2", "env=staging", code=1)
        site.run("fleet", "drain", "prod-2", "--wait")
        site.run("fleet", "label", "prod-2", "env=staging")
        site.run("fleet", "undrain", "prod-2", "--wait")
        assert secrets(prod, moved) == ["production", ""] and not find_markers(moved.state)

        for declaration in "none", "env=prod,qa", "env=staging,prod":
            assert "prod-2 would count as a production host" in site.declare(declaration, code=1)
        site.set_secret("staging", *STAGING)
        site.run("fleet", "remove", "prod-2", "--revoke")
        assert "shop for env=staging has settings" in site.declare("env=prod", code=1)
        site.run("settings", "set", "shop", *STAGING, "--unset", "DB", "--despite", "empty")
        site.declare("env=prod")


def test_fleet_add_fixes_labels_and_moves_no_host():
    with open_site() as site:
        site.declare("env=prod,staging")
        prod, liar = site.add_host("web-1", "env=prod"), site.add_host("web-2", "env=staging", claims={"env": "prod"})
        site.release("1", "--all-hosts", "--wait")
        site.set_secret("production", *PROD)
        assert secrets(prod, liar) == ["production", ""] and site.describe("web-2").json()["labels"] == {"env": "staging"}
        for name, labels, words in ("web-2", "env=prod", "fleet label web-2 env=prod"), ("web-3", "env=stagign", "not an environment"):
            done = cli(cli_env(site.cluster), "fleet", "add", name, "--labels", labels, check=False)
            assert done.returncode == 1 and words in done.stderr and done.stdout == "", done


def test_removed_host_that_returns_gets_no_new_secret():
    with open_site() as site:
        stays, removed, rebuilt = (site.add_host(f"web-{n}", "env=prod") for n in (1, 2, 3))
        site.release("1", *PROD, "--wait")
        site.set_secret("first", *PROD)
        for host, name in (removed, "web-2"), (rebuilt, "web-3"):
            host.stop()
            site.run("fleet", "remove", name)
        site.set_secret("second", *PROD)
        removed.start()
        advice = wait_for("its name in the status", lambda: site.condition("lack_settings"))
        restart_worker(removed)
        assert secrets(stays, removed) == ["second", "first"]
        assert steady(lambda: not find_markers(removed.state, "marker-second"))
        assert "web-2: it was removed" in site.set_secret("third", *PROD, code=1)

        successor = site.add_host("web-3", "env=prod")
        wait_for("the secret on a new machine of that name", lambda: secrets(successor) == ["second"], 90)
        as_printed(site.cluster, re.search(r'autonomy fleet label [^"]*', advice)[0])
        worker = stays.processes()
        wait_for("its late turn", lambda: secrets(removed) == ["second"])
        wait_for("a clean status", lambda: not site.condition("old_settings") + site.condition("lack_settings"))
        assert stays.processes() == worker


def test_moved_host_does_not_fall_back_to_the_version_of_staging():
    with open_site() as site:
        site.declare("env=prod,staging")
        _, moved = site.add_host("prod-1", "env=prod"), site.add_host("web-2", "env=staging")
        site.release("1", *PROD, "--wait")
        site.release("2", *STAGING, "--wait")
        broken, starts = (moved.artifact("shop") / "data" / name for name in ("broken-1", "starts"))
        broken.touch()
        site.run("fleet", "label", "web-2", "env=prod", "--despite", "down")
        wait_for("its failures", lambda: len(starts.read_text().split()) > 4, 120)
        broken.unlink()
        wait_for("production's version", lambda: moved.wait_well("shop") and versions([moved], "shop") == ["1"], 120)
        assert starts.read_text().split().count("2") == 1, starts.read_text()


def test_rollback_borrows_no_version_from_another_scope():
    with open_site() as site:
        east, west = site.add_host("east-1", "env=prod,site=east"), site.add_host("west-1", "env=prod,site=west")
        site.release("1", "--labels", "env=prod,site=east", "--wait")
        site.release("2", *PROD, "--despite", "scope", "--wait")
        with watching(lambda: versions([west], "shop")[0]) as seen:
            cli(cli_env(site.cluster), "rollout", "undo", "shop", "--despite", "way_back", "--reason", "test")
            wait_for("the rollback", lambda: versions([east], "shop") == ["1"], 90)
            site.cluster.wait_settled()
        assert seen == {"2"}, seen


if __name__ == "__main__":
    main(globals())
