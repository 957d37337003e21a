"""In each incident of outages.py the console shows the cause, and its one filled button does the right thing."""
from services import outages
from console.browser import Browser
from console.test_console import enter
from support.harness import ROOT, main, wait_for
from rollout.test_release import run, versions


def is_red(browser, picture):
    return browser.count(f"{picture} :is(.f-harm, .l-harm)") and not browser.count(f"{picture} :is(.f-new, .l-new, .f-runs, .f-wash)")


def shows(browser, place, picture, *causes):
    browser.go(place, "shop")
    for cause in causes:
        browser.sees(cause)
    assert browser.count("h1[data-state=harm]") == 1
    if picture:
        browser.look(picture)


def cure(browser, shop, remedy, deed):
    """Two taps, and nothing to type."""
    assert not shop.serves()
    browser.tap(remedy)
    browser.tap(deed)
    wait_for("good answers from all workers", shop.serves)
    browser.tap("Close")
    assert not (faults := browser.faults()), faults


def test_errors_after_completion():
    with outages.shop() as shop, Browser() as browser:
        enter(browser, shop.node)
        browser.sees("shop serves on 3 of 3 hosts", ".lead")
        browser.look("healthy-now")
        outages.errors_after_completion(shop)
        for place, picture in ("release/shop-2", "errors-release"), ("artifact/shop", "errors-artifact"), ("hosts", None), ("", "errors-now"):
            shows(browser, place, picture, "version 2 fails", "(baseline 0 %, limit ", "after release shop-2 changed shop")
            assert "Stage early" not in browser.text(".events"), "it was omitted"
        wait_for("three red tiles", lambda: browser.texts(".tiles .failing") == ["web-0", "web-1", "web-2"])
        cure(browser, shop, "Roll back…", "Roll back 3 hosts")
        assert versions(shop.hosts, "shop") == ["1"] * 3
        browser.verdict("No ")


def test_failing_canary():
    with outages.shop() as shop, Browser() as browser:
        enter(browser, shop.node)
        outages.failing_canary(shop)
        run(shop.cluster, "rollout", "pause", "shop-2")  # or its monitor may be faster than the browser
        canary = f"web-{versions(shop.hosts, 'shop').index('2')}"
        shows(browser, "release/shop-2", "canary-release", "version 2 fails", "Version 1 serves on 2 of 2 hosts")
        wait_for("the canary's red tile", lambda: browser.texts(".tiles .failing") == [canary])
        assert browser.count(".ladder li") == 2
        assert is_red(browser, ".ladder") and is_red(browser, ".axes")
        shows(browser, "artifact/shop", "canary-artifact", "version 2 fails")
        for picture in ".lanes li:last-child", ".groups", "[data-id=shop-2] .reach":
            assert is_red(browser, picture), picture
        assert not browser.count(".lanes li:first-child .f-harm"), "the old version is healthy"
        shows(browser, "", "canary-now", "after release shop-2 changed shop", "Stage 1 of 2")
        assert is_red(browser, ".stairs")
        browser.go("hosts?state=failing", "1 host is failing")
        assert browser.texts(".hosts tbody th") == [canary]
        cure(browser, shop, "Roll back…", "Roll back 1 host")
        assert versions(shop.hosts, "shop") == ["1"] * 3


def test_flag_that_crashes_workers():
    with outages.shop() as shop, Browser() as browser:
        enter(browser, shop.node)
        outages.flag_crashes_workers(shop)
        browser.go("flags", "Undo NEW_CART…")
        shows(browser, "host/web-1", "flag-host", outages.CRASH_LINE)
        for place, picture in ("release/shop-1", None), ("artifact/shop", None), ("hosts", "flag-hosts"), ("", "flag-now"):
            shows(browser, place, picture, "serves on 0 of 3 hosts", "set NEW_CART", outages.CRASH_LINE)
            assert browser.texts("#screen .safer") == ["Undo NEW_CART…"]
        cure(browser, shop, "Undo NEW_CART…", "Undo")
        browser.verdict("No ")


def test_database_outage():
    with outages.shop() as shop, Browser() as browser:
        enter(browser, shop.node)
        outages.database_outage(shop)
        for place, picture in ("release/shop-2", None), ("", "database-now"), ("artifact/shop", "database-artifact"):
            shows(browser, place, picture, "serves on 0 of 3 hosts", "hosts without it fail too", outages.DATABASE_LINE)
            assert not browser.texts("#screen .safer")
        shop.set_fault("database", False)
        wait_for("good answers from all workers", shop.serves)
        browser.verdict("shop serves on 3 of 3 hosts")
        assert sorted(versions(shop.hosts, "shop")) == ["1", "1", "2"]
        assert not (faults := browser.faults()), faults


def test_bad_flag_without_a_quorum():
    with outages.shop(nodes=3) as shop, Browser() as browser:
        outages.bad_flag_without_quorum(shop)
        enter(browser, shop.node)
        for place, picture in ("", "quorum-now"), ("cluster", "quorum-cluster"):
            shows(browser, place, picture, "serves on 0 of 3 hosts", "no majority", "set NEW_CART", outages.CRASH_LINE, "Open the runbook")
            assert browser.texts("#screen .safer") == ["Turn on kill switch cart…"]
        assert not browser.find("Start a drill")
        runbook = browser.run("return fetch(arguments[0].href).then(answer => answer.text())", browser.find("Open the runbook"))
        assert runbook == (ROOT / "docs/runbooks/quorum-loss.md").read_text()
        cure(browser, shop, "Turn on kill switch cart…", "Turn it on without a majority")
        browser.go("", "shop serves on 3 of 3 hosts")


def test_global_switch_leads_without_a_quorum_only_if_a_service_is_down():
    with outages.shop(nodes=3, host_count=1) as shop, Browser() as browser:
        shop.cluster.wait_equal()
        for node in shop.cluster.nodes[1:]:
            node.kill()
        enter(browser, shop.node)
        for place in "cluster", "":
            browser.go(place, "Kill switches still work")
            assert browser.find("Turn on…", "DISABLE_NEW") and not browser.texts("#screen .safer")
        browser.look("quorum-serving")
        shop.set_fault("database")
        shop.wait_down()
        for place in "cluster", "":
            browser.go(place, "serves on 0 of 1 host")
            assert browser.count("#screen .safer") == browser.count("[data-id=DISABLE_NEW] .safer") == 1
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
