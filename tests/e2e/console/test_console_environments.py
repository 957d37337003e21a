"""The console with staging beside production: each value, button and history belongs to one of them. The hosts' files tell what has happened."""
import contextlib
import re

from services import staging
from console.browser import Browser
from console.test_console import enter, get
from console.test_console_conditions import assert_same_remedies
from support.harness import main, wait_for
from services.outages import FLAG, SWITCH
from services.redis_shop import environment_of
from rollout.test_monitor_hosts import visitors
from rollout.test_release import release, versions
from rollout.test_why import add_person
from services.staging import PROD, STAGING, wait_values

LIMIT = "limit"


def wait_limits(site, prod, staging_):
    def limits(shop):
        return {host.ask(f"/ofrep/v1/evaluate/flags/{LIMIT}", {"context": {}})[1].get("value") for host in shop.hosts}
    wait_for(f"{prod} and {staging_} on the hosts", lambda: (limits(site.prod), limits(site.staging)) == ({prod}, {staging_}))


def set_at_once(browser, environment, value):
    browser.tap("Change…")
    if environment:
        assert browser.value("environment") == "", "none is chosen beforehand"
        browser.choose("environment", environment)
    browser.type("value", str(value))
    browser.choose("pace", "Everywhere")
    browser.tap("Show what would happen")
    browser.type("reason", "a trial")
    browser.type("guard", LIMIT + "\n")


def the_last_change_is_undone_where_it_was_made(browser, site):
    browser.go(f"flag/{LIMIT}", "In staging it is 99")
    browser.verdict("limit is 20 in prod")
    browser.look("flag-environments")
    browser.tap("Undo the last change…")
    browser.sheet("Undo it in staging of ")
    browser.look("flag-undo")
    browser.type("reason", "too many\n")
    browser.sheet("The change is undone")
    wait_limits(site, 20, 20)
    browser.tap("Close")


def a_change_goes_to_the_chosen_environment(browser, site):
    set_at_once(browser, "staging", 50)
    browser.sheet("limit is set in staging")
    wait_limits(site, 20, 50)
    browser.tap("Close")
    for change in "limit was set from 10 to 20", "limit@staging was set from 20 to 50":
        browser.sees(change, "[data-id=History]")
    browser.go("record?find=limit@staging", "a trial")
    browser.tap("limit@staging")
    browser.verdict("limit is 50 in staging")
    browser.tap("Undo in prod…")
    browser.sheet("Undo it in prod of ")
    browser.type("reason", "too many\n")
    wait_limits(site, 10, 50)
    browser.tap("Close")


def a_limited_operator_changes_only_staging(browser, site):
    token = add_person(site.cluster, "paul", "operator", "--only", "flag:*@env=staging")["AUTONOMY_TOKEN"]
    browser.tap("Log out")
    browser.verdict("Log in to")
    browser.enter(site.cluster.nodes[0].url, token, f"flag/{LIMIT}")
    set_at_once(browser, "staging", 60)
    browser.sheet("limit is set in staging")
    browser.tap("Close")
    browser.tap("Change in prod…")
    browser.tap("Show what would happen")
    browser.sheet("Nothing has changed")
    wait_limits(site, 10, 60)


def test_flags_belong_to_an_environment():
    with staging.site(count=1) as site, Browser() as browser:
        site.run("flags", "define", LIMIT, "integer", "--default", "10", "--safe", "0")
        site.run("flags", "set", f"{LIMIT}=20", *PROD)
        enter(browser, site.cluster.nodes[0], f"flag/{LIMIT}@staging")
        browser.sees("Undo in prod…")
        assert not browser.find("Undo in staging…") and not browser.find("Undo the last change…"), "staging only follows"
        site.run("flags", "set", f"{LIMIT}=99", *STAGING)
        wait_limits(site, 20, 99)
        the_last_change_is_undone_where_it_was_made(browser, site)
        a_change_goes_to_the_chosen_environment(browser, site)

        site.run("flags", "set", f"{FLAG}=true", *STAGING)
        wait_values(site.staging, True)
        browser.go("flags", f"{FLAG} is false in prod: its default; in staging it is true")
        site.run("kill-switch", "activate", SWITCH)
        wait_values(site.staging, False)
        browser.sees("held by kill switch cart; in staging it is false")
        browser.look("flags-environments")
        browser.go(f"flag/{FLAG}", "In staging it is false")
        a_limited_operator_changes_only_staging(browser, site)
        assert not (faults := browser.faults()), faults


def test_a_staged_change_goes_by_its_flag():
    with staging.site(count=1) as site, Browser() as browser:
        enter(browser, site.cluster.nodes[0], f"flag/{FLAG}@staging")
        browser.tap("Change…")
        browser.tap("Show what would happen")
        browser.sheet(f"Change {FLAG} to true in staging, in stages?")
        browser.type("reason", "a trial\n")
        browser.verdict(f"The change of flag {FLAG}@staging")
        plan_id = browser.driver.current_url.rpartition("/")[2]
        wait_values(site.staging, True)
        site.run("rollout", "pause", plan_id)
        for place, words in ((f"release/{plan_id}", "is paused"), ("", "is paused"), ("releases", "Under way"), ("hosts", "staging-0"),
                             ("host/staging-0", "What it runs"), ("artifact/shop", "Its releases"), (f"flag/{FLAG}", "Under way"),
                             ("record", f"The change of flag {FLAG}@staging was paused")):
            browser.go(place, words)
            assert not (leaks := re.findall(r".*(?:staged-flags|flags-\d).*", re.sub(r"autonomy .*", "", browser.text()))), (place, leaks)
        browser.tap("The change of flag", "was paused")
        browser.verdict("is paused")
        browser.go(f"flag/{FLAG}", "a change to true is under way")
        site.run("flags", "set", f"{FLAG}=true", *PROD)
        browser.sees("In prod it is true")
        browser.tap("Undo the last change…")
        browser.sheet("Undo it in prod of ")
        browser.type("reason", "that one is newer\n")
        wait_values(site.prod, False)
        assert staging.values(site.staging) == [True]
        browser.tap("Close")
        browser.tap("Undo in staging…")
        browser.type("reason", "enough\n")
        wait_values(site.staging, False)
        assert staging.values(site.prod) == [False] and not (faults := browser.faults()), faults


def test_each_scope_shows_its_own_change_of_settings():
    with staging.site() as site, Browser() as browser, contextlib.ExitStack() as stack:
        for port in site.prod.ports:
            stack.enter_context(visitors(port))
        scopes = "env=prod,shard=a", "env=prod,shard=b"
        for number, scope in enumerate(scopes):
            site.run("fleet", "label", f"prod-{number}", scope)
            site.run("settings", "set", "shop", "--labels", scope, "POOL=7", "--prove", "5m", "--wait", "1s", code=11)
        wait_for("both changes", lambda: [environment_of(host).get("POOL") for host in site.prod.hosts] == ["7", "7"])
        enter(browser, site.cluster.nodes[0])
        for place in "artifact/shop", "":
            for scope in scopes:
                browser.go(place, f"The change of settings of shop for {scope} is on its way")
        browser.tap("Undo the settings…", scopes[1])
        browser.type("reason", "too many\n")
        wait_for("one undo", lambda: [environment_of(host).get("POOL") for host in site.prod.hosts] == ["7", None])
        assert not (faults := browser.faults()), faults


def test_a_release_to_all_environments_says_so():
    with staging.site(count=1) as site, Browser() as browser, contextlib.ExitStack() as stack:
        for port in site.prod.ports + site.staging.ports:
            stack.enter_context(visitors(port))
        release(site.cluster, site.prod.pack("2"), "--all-hosts", "--wait")
        enter(browser, site.cluster.nodes[0])
        browser.tap("Roll back 2 in all environments…", "env=staging")
        browser.tap("Roll back 2 hosts in all environments of")
        wait_for("version 1 everywhere", lambda: versions([*site.prod.hosts, *site.staging.hosts], "shop") == ["1", "1"])
        assert not (faults := browser.faults()), faults


def test_a_release_belongs_to_an_environment():
    with staging.site() as site, Browser() as browser, contextlib.ExitStack() as stack:
        for port in site.prod.ports + site.staging.ports:
            stack.enter_context(visitors(port))
        release(site.cluster, site.prod.pack("2"), *STAGING, "--wait")
        site.run("release", "shop", "--version", "2", *PROD, "--prove", "1s", "--wait")
        release(site.cluster, site.prod.pack("3"), *STAGING, "--wait")
        enter(browser, site.cluster.nodes[0])
        for environment, version in ("prod", 2), ("staging", 3):
            for words in f"Version {version}", f"Roll back {version}…":
                browser.sees(words, f"[data-id='shop env={environment}']")
        assert not browser.count("#screen .safer"), "nothing is advised"
        browser.look("now-environments")
        browser.go("releases", "prod: 2 on 2 hosts; staging: 3 on 2 hosts")
        browser.sees("shop 3 for env=staging is on 2 hosts")

        site.staging.set_fault("database")
        site.prod.hosts[0].artifact("shop").joinpath("data/database").touch()
        (plan,) = [one for one in get(site.cluster, "/v1/releases?artifact=shop")["items"] if one["subject"] == "shop 2 for env=prod"]
        browser.go(f"release/{plan['plan_id']}", "shop for env=prod serves on 1 of 2 hosts")
        assert "staging" not in browser.text() and "Version 3" not in browser.text()
        browser.look("release-environment")
        browser.go("artifact/shop", "shop for env=staging serves on 0 of 2 hosts")
        browser.look("artifact-environments")
        assert_same_remedies(browser, site.cluster, "shop")
        site.staging.set_fault("database", False)
        site.prod.hosts[0].artifact("shop").joinpath("data/database").unlink()

        browser.go("", "shop for env=prod serves on 2 of 2 hosts")
        browser.tap("Roll back 2…", "env=prod")
        browser.sheet("env=prod")
        browser.tap("Roll back 2 hosts")
        browser.sheet("2 of 2 hosts are back on 1")
        assert versions(site.prod.hosts + site.staging.hosts, "shop") == ["1", "1", "3", "3"]
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
