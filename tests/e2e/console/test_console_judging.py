"""A release's page shows what it is judged by, and its previews count the hosts that then move. Agents and workers are real."""
from console.browser import Browser
from console.test_console import enter, get
from support.harness import main, wait_for
from agent.test_edge_fleet import fleet
from rollout.test_compare import FREE, pack, running
from rollout.test_release import release
from rollout.test_release_guards import write_plan
from rollout.test_signs import pack_shop, shops


def test_signals_and_the_cross_check_are_drawn():
    with shops() as (cluster, hosts), Browser() as browser:
        release(cluster, pack_shop(hosts[0], "2", 401), code=8, prove="15s")
        enter(browser, cluster.nodes[0], "release/shop-2")
        browser.sees("showed the harm again")
        bars = " ".join(browser.text("[data-id=Cross-check] [data-id=refused_rate_bps]").split())
        assert bars == "4xx answers Before 0 % With the change 100 % Without it 0 % With it again 100 %", bars
        for signal in get(cluster, "/v1/monitors/shop-2")["signals"][1:]:
            assert browser.count(f"[data-id=Signals] [data-id={signal['name']}] path") == 1, signal
        line = browser.run("return document.querySelector('[data-id=refused_rate_bps] .l-harm').getAttribute('d')")
        assert line.count("M") >= 2, "no line bridges the time on the old version"
        browser.look("cross-check")
        assert not (faults := browser.faults()), faults


def test_previews_count_a_stage_and_different_answers_are_shown():
    with fleet(5, nodes=1) as (cluster, hosts), Browser() as browser:
        release(cluster, pack(hosts, "1"))
        release(cluster, pack(hosts, "2"), *write_plan(cluster, "guard: {approve_after: [canary, quarter]}"), code=11)
        enter(browser, cluster.nodes[0], "release/shop-2")
        browser.sees("The answers are the same")
        assert browser.count(".ladder li") == 3 and "Requests that fail" not in browser.text()
        for stage, promise, before in ("canary", "1 host", 1), ("quarter", "3 hosts", 2):
            wait_for("the stage's hosts", lambda before=before: running(hosts).count("2") == before)
            browser.tap(f"Approve {stage}…")
            browser.sheet(f"opens, and {promise} will be offered 2.")
            assert running(hosts).count("2") == before
            browser.type("reason", "fine\n")
            browser.tap("Close")
        wait_for("its end", lambda: get(cluster, "/v1/rollouts/shop-2")["outcome"] == "completed")
        assert running(hosts) == ["2"] * 5
        release(cluster, pack(hosts, "3", prices=FREE), *write_plan(cluster, "guard: {approve_after: none}"), code=11)
        browser.go("release/shop-3", "-2: tea 450\n+2: tea 0")
        browser.look("compare")
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
