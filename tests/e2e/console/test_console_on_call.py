"""The stop button, a failover and the Record in the console, with three nodes and real agents."""
import json

from services import staging
from console.browser import Browser
from console.test_console import NOTE_REQUESTS, change, enter, get
from support.harness import LEAD, Cluster, cli, cli_env, main, wait_for
from services.outages import FLAG, SWITCH
from support.real_faults import stopped
from rollout.test_why import add_person
from services.staging import values, wait_values


def turn_on(browser):
    browser.go("search?find=CAR", f"Kill switch {SWITCH} is not on")
    browser.tap("Turn on…", SWITCH)
    browser.type("reason", "errors\n")


def two_people_reset_it(browser, site):
    browser.tap("Close")
    browser.go(f"switch/{SWITCH}", "Who knows")
    browser.tap("Reset…")
    two_people_confirm(browser, site)


def two_people_confirm(browser, site):
    browser.type("reason", "mended")
    browser.type("root_cause", "a leak\n")
    browser.sheet("It waits for a second person")
    browser.tap("Close")
    site.read("kill-switch", "approve", SWITCH, AUTONOMY_TOKEN=site.cluster.security.tokens[LEAD], AUTONOMY_OPERATOR=LEAD)
    for shop in site.prod, site.staging:
        wait_values(shop, True)


def test_a_switch_is_counted_over_the_fleet():
    with staging.site(nodes=3, count=3) as site, Browser() as browser:
        here, *others = site.cluster.nodes
        site.run("flags", "set", f"{FLAG}=true", *staging.PROD)
        wait_values(site.staging, True)
        enter(browser, here)
        turn_on(browser)
        browser.sheet("It has reached 6 of 6 hosts")
        assert values(site.prod) + values(site.staging) == [False] * 6
        two_people_reset_it(browser, site)
        for search in f"find={LEAD}", f"actor={LEAD}":
            browser.go(f"record?{search}&category=flags", f"oncall@example.com, approved by {LEAD}")
        browser.look("record-approval")

        frozen = site.prod.hosts[1]  # it asks another node than the page does
        with stopped(frozen):
            turn_on(browser)
            browser.sheet("It has reached 5 of 6 hosts")
            browser.sheet(": prod-1")
            assert values(site.prod) == [False, True, False]
            assert browser.run("const bar = document.querySelector('progress'); return bar.value < bar.max")
            told = json.loads(cli(cli_env(site.cluster), "kill-switch", "status", SWITCH, "--output", "json").stdout)
            assert (told["hosts_reached"], told["lagging"] + told["missing_hosts"], told["everywhere"]) == (5, ["prod-1"], False), told
            browser.look("switch-lagging")
        browser.sheet("It has reached 6 of 6 hosts")
        two_people_reset_it(browser, site)

        site.cluster.wait_equal()
        for node in others:
            node.kill()
        browser.sees("has no majority", "#doubt")
        turn_on(browser)
        wait_values(site.prod, False)
        browser.sheet("but not on record: other nodes and their hosts may not know. It has reached")
        browser.sheet("Node n2 doesn't answer")
        browser.look("switch-alone")
        for node in others:
            node.start()
        wait_for("the warning to end with the record", lambda: "not on record" not in browser.text("dialog"))
        assert get(site.cluster, f"/v1/kill-switches/{SWITCH}")["active"] and not (faults := browser.faults()), faults


def test_a_node_that_has_missed_a_reset_vouches_for_no_host():
    with staging.site(nodes=3, count=1) as site, Browser() as browser:
        *others, late = site.cluster.nodes
        site.run("flags", "set", f"{FLAG}=true", *staging.PROD)
        site.run("kill-switch", "activate", SWITCH)
        site.cluster.wait_equal()
        late.stop()  # after a crash, it might not know that the activation was committed
        enter(browser, others[0], f"switch/{SWITCH}")
        browser.tap("Reset…")
        two_people_confirm(browser, site)
        for node in others:
            node.kill()
        late.start()
        wait_for("the late node to listen", late.status)
        enter(browser, late, f"switch/{SWITCH}")
        wait_for("both hosts at that node",
                 lambda: late.ask("GET", f"/v1/kill-switches/{SWITCH}/reach").json().get("hosts") == 2)
        browser.sees("Not confirmed yet: ")
        browser.sees("It has reached 0 of 2 hosts")
        assert (held := values(site.prod) + values(site.staging)) == [True] * 2, held
        browser.tap("Turn on again…")
        browser.type("reason", "errors\n")
        wait_values(site.prod, False)
        browser.sheet("It has reached 2 of 2 hosts")


def test_leadership_is_handed_to_a_chosen_node_during_an_incident():
    with Cluster(3) as cluster, Browser() as browser:
        change(cluster, "POST", "/v1/incidents", title="rack 4 is dark")
        enter(browser, cluster.nodes[0], "cluster")
        for _ in range(2):
            leader = cluster.wait_leader()
            chosen = [node for node in cluster.nodes if node is not leader][-1]  # not the first choice
            browser.sees(f"{leader.name} leads")
            browser.tap("Hand over leadership…")
            browser.choose("target", chosen.name)
            browser.tap("Show what would happen")
            browser.look("failover")
            browser.type("reason", "its rack is hot\n")
            browser.sheet(f"{chosen.name} leads now")
            assert cluster.wait_leader() is chosen
            browser.tap("Close")

        change(cluster, "POST", "/v1/incidents/1/notes", text="tried:\n- the switch\n- a restart")
        browser.go("incident/1", "Timeline")
        browser.sees("tried:\n- the switch\n- a restart", "[data-id=Notes]")
        assert browser.texts("#screen h2")[0] == "Notes"
        browser.look("notes")
        browser.go("record", "rack 4 is dark")
        browser.devtools("Runtime.evaluate", expression=NOTE_REQUESTS)
        browser.choose("last", "hour")
        wait_for("a question about that hour", lambda: any("start_time" in url for url in browser.run("return requests.asked")))
        browser.sees("rack 4 is dark")
        assert not (faults := browser.faults()), faults


def test_a_viewer_is_refused_nothing():
    with Cluster(1, secure=True) as cluster, Browser() as browser:
        cluster.make_people_admins()
        change(cluster, "POST", "/v1/incidents", title="rack 4 is dark")
        token = add_person(cluster, "vera", "viewer")["AUTONOMY_TOKEN"]
        browser.open(cluster.nodes[0].url)
        browser.type("answer", f"{token[:20]}…\n")
        browser.sees('That has the character "…"')
        browser.enter(cluster.nodes[0].url, f"“{token[:20]}\u200b{token[20:]}” ")
        for place in "", "flag/DISABLE_NEW", "switch/DISABLE_NEW", "incident/1", "record":
            browser.go(place, "Your role can't read the audit trail")
        for place, words in ("releases", "Artifacts"), ("flags", "Kill switches"), ("hosts", "No host"), ("cluster", "Backups"):
            browser.go(place, words)
        assert not (refused := [entry for entry in browser.driver.get_log("browser") if "403" in entry["message"]]), refused
        assert not get(cluster, "/v1/audit?outcome=denied&actor=vera")["items"]


if __name__ == "__main__":
    main(globals())
