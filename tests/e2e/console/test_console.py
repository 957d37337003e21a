"""The console in a real browser, against real nodes.

  CONSOLE_PICTURES=DIR tests/e2e/run test_console    also saves a picture of each screen
"""
import re
import signal
from typing import Any

from console.browser import Browser
from support.harness import ROOT, Cluster, Node, in_parallel, main, wait_for
from support.live_files import text_of
from support.hosts import Fleet, Host
from rollout.test_monitor import Host as Counter
from rollout.test_undo import open_shop

MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"
CANARY = [{"stage_id": "canary", "target": {"labels": {"site": "lab"}}, "gates": [{"kind": "manual"}]}, {"stage_id": "all"}]
PATIENT = {"interval_ms": 900, "watch_ms": 3600000, "error_rate_bps": 6000, "degraded_bps": 500, "consecutive_failures": 100, "switch": "none"}

# Runs before the page's own scripts.
NOTE_REQUESTS = """window.requests = {asked: [], open: 0};
const counted = call => function (...given) {
  requests.open++;
  return call.apply(this, given).finally(() => requests.open--);
};
const realFetch = counted(fetch.bind(window));
window.fetch = (url, options) => (requests.asked.push(url), realFetch(url, options));
Response.prototype.json = counted(Response.prototype.json);"""

# A reading takes several requests, and one that has begun is finished. After that, this counts for two of the sheet's pauses.
# The page's timers fire in order, however slow the machine is.
ASKED = """const [part, hidden, done] = arguments;
const hide = value => {
  Object.defineProperty(document, "hidden", {value, configurable: true});
  document.dispatchEvent(new Event("visibilitychange"));
};
function count() {
  if (requests.open > 0) return setTimeout(count, 10);
  requests.asked = [];
  setTimeout(() => { done(requests.asked.filter(url => url.includes(part))); hide(false); }, 1500);
}
hide(hidden);
count();"""


def change(cluster: Cluster, method: str, path: str, **body: Any) -> Any:
    answer = cluster.client().change(method, path, body)
    assert answer.status in (200, 201), answer
    return answer.json()


def publish(cluster: Cluster, version: str, artifact: str = "web", reason: str = "faster baskets", **more: Any) -> None:
    about = {"name": artifact, "version": version, "previous_version": "2.4.0", "url": "https://files.example.com/a.tar", "sha256": "5e" * 32}
    plan = {"plan_id": f"{artifact}-{version}", "artifact": about, "publish": True, "reason": reason, "stages": CANARY, **more}
    change(cluster, "POST", "/v1/rollouts", **plan)


def get(cluster: Cluster, path: str) -> Any:
    return cluster.wait_leader().ask("GET", path).json()


def records(cluster: Cluster, name: str) -> list[Any]:
    return list(get(cluster, f"/v1/audit?event_type={name}&outcome=success")["items"])


def enter(browser: Browser, node: Node, place: str = "") -> None:
    browser.enter(node.url, node.security.tokens["oncall@example.com"] if node.security else "oncall@example.com", place)


def test_files_are_few_and_strictly_served() -> None:
    files = [path for path in (ROOT / "node/console").iterdir() if path.suffix != ".md"]
    assert sum(path.stat().st_size for path in files) < 280_000
    with Cluster(1) as cluster:
        connection = cluster.nodes[0].connect()

        def fetch(path: str, **headers: str) -> tuple[Any, bytes]:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response, response.read()

        page, text = fetch("/console/")
        assert {"default-src 'none'", "trusted-types 'none'"} <= set(page.getheader("Content-Security-Policy").split("; "))
        asked_at_once = set(re.findall(r'(?:href|src)="([\w.]+)"', text.decode()))
        assert asked_at_once == {path.name for path in files} - {"index.html"}
        socket = connection.sock
        for path in files:
            response, body = fetch(f"/console/{path.name}")
            assert body == path.read_bytes() and response.getheader("Cache-Control") == "no-cache", path
            again, _ = fetch(f"/console/{path.name}", **{"If-None-Match": response.getheader("ETag")})
            assert (again.status, again.getheader("Content-Length")) == (304, None), path
        assert connection.sock is socket, "one connection serves all"
        assert fetch("/console/..%2Fconfig.yaml")[0].status == 404
        assert b'href="console/"' in fetch("/console")[1]


def block(browser: Browser, *patterns: str) -> None:
    """Only requests like these fail from now on."""
    browser.devtools("Network.enable")
    browser.devtools("Network.setBlockedURLs", urls=patterns)


def keys_end_a_bad_release(browser: Browser, cluster: Cluster, fleet: Fleet) -> None:
    publish(cluster, "2.5.0", monitor=PATIENT)
    wait_for("the canary", lambda: fleet.on("2.5.0") == 2)
    counter = Counter(cluster, "web-2.5.0", "h0", error_percent=15)
    browser.verdict("% of its requests with errors")
    browser.sees("1 problem")
    assert re.fullmatch("▲ web 2.5.0 .* - shop-eu", browser.driver.title) and browser.text("#spoken").startswith("web 2.5.0 ")
    browser.sees("15 % new", ".glance")
    browser.sees("2 of 4", ".stairs")
    browser.look("now")
    browser.go("release/web-2.5.0", "A person must approve")
    browser.sees("60 % limit", ".axes")
    assert "Stage canary" in browser.text(".events") and browser.count(".tiles .trying") == 2 and "2 without it" in browser.text()
    assert browser.count(".ladder .f-harm") and not browser.count(".ladder .f-runs, .axes .l-new"), "red, even below the limit"
    browser.look("release")
    browser.go("", "Recent changes")

    counter.error_percent = 0  # the last checks are good ones, and the verdict doesn't flip
    wait_for("a good check", lambda: get(cluster, "/v1/monitors/web-2.5.0")["recent_checks"][-1]["errors"] == 0)
    assert get(cluster, "/v1/attention")["verdict"] == "1 problem"
    counter.error_percent = 15

    browser.press("Roll back…")
    browser.sheet("h0, h1")
    assert browser.run("return document.activeElement.id") == "sheet-title"
    browser.look("sheet")
    fleet.hosts[1].away = True
    browser.press("Roll back 2 hosts in shop-eu")
    browser.sheet("1 of 2 hosts is back on 2.4.0")
    assert browser.driver.execute_async_script(ASKED, "/v1/", True) == [], "a hidden tab asks nothing"
    fleet.hosts[1].away = False
    browser.sheet("2 of 2 hosts are back on 2.4.0")
    assert browser.driver.execute_async_script(ASKED, "/v1/rollouts/", False) == [], "there is nothing left to follow"
    counter.stop()
    (record,) = records(cluster, "rollout.recovered")
    assert fleet.on("2.4.0") == 4 and record["actor"] == "oncall@example.com" and record["reason"].startswith("web 2.5.0 "), record
    browser.sheet("On record as number")
    browser.press("Close")
    browser.verdict("No ")


def an_incident_is_opened_and_closed(browser: Browser, cluster: Cluster) -> None:
    browser.go("release/web-2.5.0", "The rollback")
    browser.tap("Open an incident…")
    browser.tap("Open it in shop-eu")
    browser.verdict("Incident 1: web 2.5.0 was rolled back")
    for button, field, text, deed in (("Note…", "text", MARKUP, "Note it"),
                                      ("Attach…", "attach", "review=https://wiki.example.com/7", "Attach it")):
        browser.tap(button)
        browser.type(field, text)
        browser.tap(deed)
        browser.sheet("It is ")
        browser.tap("Close")
        browser.sees(text.removeprefix("review="))
    for check, answer in (("stopped", "met"), ("review", "met"), ("fixed", "open")):
        browser.sees(answer, f"[data-id={check}] strong")
    browser.look("incident")
    browser.tap("Close…")
    browser.sheet("fixed")
    browser.type("cause", "a leak")
    browser.type("reason", "the fix comes on Monday\n")
    browser.sheet("Incident 1 is closed")
    assert get(cluster, "/v1/incidents/1")["cause"] == "a leak"
    browser.go("incidents", "Closed. a leak")


def a_switch_is_turned_on_and_reset(browser: Browser, cluster: Cluster) -> None:
    change(cluster, "PUT", "/v1/flags/limit/definition", type="integer", default=20, safe=0, reason="r")
    change(cluster, "PUT", "/v1/kill-switches/checkout", flags=["limit"], reason="r")
    browser.go("flags", "limit is 20: its default")
    browser.tap("Turn on…", "checkout")
    browser.type("reason", MARKUP + "\n")
    browser.sheet("Kill switch checkout is on")
    browser.tap("Close")
    browser.sees("limit is 0: held by kill switch checkout")
    assert not browser.find("Reset"), "a list offers only what makes things safer"
    browser.look("flags")
    browser.go("switches?find=LIMI", "No kill switch has")
    assert "limit is 0" in browser.text() and "SANDBOX_MODE" not in browser.text()
    browser.go("switch/checkout", "Who knows")
    assert MARKUP in browser.text()
    browser.look("switch")
    browser.tap("Reset…")
    browser.type("reason", "mended")
    browser.type("root_cause", "a leak")
    browser.type("approver", "lead@example.com\n")
    browser.sheet("It waits for a second person" if cluster.security else "Kill switch checkout is reset")


def failures_and_the_record_are_shown(browser: Browser, cluster: Cluster, fleet: Fleet) -> None:
    class Failing(Host):
        def body(self) -> dict[str, Any]:
            said = super().body()
            if self.failed:
                said["artifacts"][0]["detail"] = f"it ended with 1; last lines:\n{MARKUP}"
            return said

    for host in fleet.hosts:
        host.__class__, host.broken = Failing, {"2.6.0"}
    publish(cluster, "2.6.0", reason=MARKUP)
    browser.go("release/web-2.6.0", "2 hosts: h0, h1")
    assert MARKUP in browser.text("pre") and MARKUP in browser.text("dl")
    assert not browser.run("return document.querySelector('main img, main :is(pre, dl, .verdict) b')")
    browser.look("failed")
    browser.tap("Skip…")
    browser.type("reason", "let's see\n")
    browser.sheet("This skips a guard")
    assert get(cluster, "/v1/rollouts/web-2.6.0")["current_stage_id"] == "canary", "not without the name"
    browser.go("releases", "2.4.0 on 4 hosts")
    browser.look("releases")
    browser.go("hosts", "2 hosts are failing")
    browser.look("hosts")
    browser.type("find", "h2")
    browser.sees("1 of 4, the worst first")
    browser.sees("web 2.4.0", "[data-id=h2]")
    browser.go("record?category=flags", "the filter hides")

    def hidden() -> str:
        newest, shown = get(cluster, "/v1/audit?limit=1")["items"][0]["seq"], len(get(cluster, "/v1/audit?category=flags")["items"])
        return f"1 to {newest} the filter hides {newest - shown}."
    wait_for("the count of what is hidden", lambda: hidden() in browser.text())
    browser.tap("Verify the chain")
    browser.sees("The chain is whole")
    browser.look("record")
    browser.tap("Export this page")
    wait_for("the file", lambda: "killswitch.activated" in text_of(browser.folder / "audit.csv"))
    browser.go("release/none", "That isn't here")


def test_a_day_with_a_bad_release() -> None:
    with Cluster(1) as cluster, Fleet(cluster, 4, "2.4.0") as fleet, Browser() as browser:
        change(cluster, "PUT", "/v1/cluster", name="shop-eu", colour="blue", reason="a name")
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=NOTE_REQUESTS)
        enter(browser, cluster.nodes[0])
        browser.sees("4 hosts")
        browser.verdict("No problems")
        browser.look("calm")
        block(browser, "*/v1/incidents*")
        browser.sees("Not known: ", "[data-id='Open incidents']")
        block(browser)
        keys_end_a_bad_release(browser, cluster, fleet)
        an_incident_is_opened_and_closed(browser, cluster)
        a_switch_is_turned_on_and_reset(browser, cluster)
        failures_and_the_record_are_shown(browser, cluster, fleet)
        assert not (faults := browser.faults()), faults


def rows_that_arrive_take_no_click(browser: Browser, cluster: Cluster) -> None:
    """The click comes in the very turn in which the row does, so no speed matters."""
    browser.go("releases", "Releases")
    browser.run("""new MutationObserver((_, observer) => {
        const link = document.querySelector("[data-id^=new-] a");
        if (!link) return;
        observer.disconnect();
        window.taken = link.dispatchEvent(new MouseEvent("click", {bubbles: true, cancelable: true, detail: 1}));
    }).observe(document.body, {childList: true, subtree: true})""")
    stages = [{"stage_id": "all", "target": {"nodes": ["x"]}}]
    in_parallel(4, lambda i: [publish(cluster, "2.5.0", f"new-{i}-{k}", stages=stages) for k in range(12)])
    wait_for("48 rows", lambda: browser.count(".stacks [data-id^=new-]") == 48)
    assert browser.run("return [window.taken, location.hash]") == [False, "#/releases"]
    browser.tap("new-0-0 2")
    browser.sees("About it")


def what_has_moved_is_shown_first(browser: Browser, cluster: Cluster, fleet: Fleet) -> None:
    browser.go("release/web-2.5.0", "2 of 2 hosts run it")
    browser.tap("Roll back to 2.4.0…")
    browser.tap("All hosts at once…")
    browser.sheet("the service will be down")
    browser.tap("Do nothing")
    browser.tap("Roll back to 2.4.0…")
    browser.sheet("Roll back 2 hosts")
    change(cluster, "POST", "/v1/rollouts/web-2.5.0/stages/canary/gates/approve", reason="fine")
    wait_for("all hosts", lambda: fleet.on("2.5.0") == 4 and get(cluster, "/v1/rollouts/web-2.5.0")["phase"] == "completed")
    browser.tap("Roll back 2 hosts")
    browser.sheet("Something has changed meanwhile")
    browser.sheet("Roll back 4 hosts")
    assert get(cluster, "/v1/rollouts/web-2.5.0")["phase"] == "completed"


def test_the_state_moves_and_the_leader_dies_under_the_finger() -> None:
    with Cluster(3) as cluster, Fleet(cluster, 4, "2.4.0") as fleet, Browser() as browser:
        leader = cluster.wait_leader()
        enter(browser, next(node for node in cluster.nodes if node is not leader))
        wait_for("the hosts", lambda: len(get(cluster, "/v1/hosts")["items"]) == 4)
        publish(cluster, "2.5.0")
        what_has_moved_is_shown_first(browser, cluster, fleet)
        others = [node for node in cluster.nodes if node.url not in browser.driver.current_url]
        for node in others:  # nothing can be decided until the page has said so
            node.kill(signal.SIGSTOP)
        browser.tap("Roll back 4 hosts")
        browser.sheet("Not known yet whether it happened")
        leader.kill()
        for node in others:
            node.kill(signal.SIGCONT)
        browser.sheet("4 of 4 hosts are back on 2.4.0")
        assert [record["fields"]["pace"] for record in records(cluster, "rollout.recovered")] == ["staged"]
        browser.tap("Close")
        rows_that_arrive_take_no_click(browser, cluster)
        assert not (faults := browser.faults()), faults


def test_a_stalled_undo_of_two_zones_is_paused_continued_and_given_up() -> None:
    with open_shop("east", "east", "west") as shop, Browser() as browser:
        for version in "12":
            shop.ship(version, "west", "east")
        (shop.cluster.folder / "broken-1").touch()
        assert "recover east-2 rollback --with west-2 --policy keep" in (said := shop.undo("--pace", "staged", "--wait", "90s", code=9)), said
        enter(browser, shop.cluster.nodes[0])
        browser.go("release/east-2", "1 no longer starts on a0")
        assert not browser.find("Resume")
        for verb, state in ("Pause", "is paused in its rollback"), ("Resume", "could not be rolled back"):
            browser.tap(f"{verb}…")
            browser.sheet(f"{verb} the rollback of shop 2?")
            browser.type("reason", "test\n")
            browser.tap("Close")
            browser.sees(state)
        browser.tap("Continue anyway…")
        browser.type("reason", "test")
        browser.type("guard", "shop\n")
        browser.tap("Close")
        wait_for("the next failure", lambda: "no longer starts on a1" in shop.status())
        browser.tap("Give up…")
        browser.sheet("Give up the rollback of shop 2?")
        browser.type("reason", "test\n")
        wait_for("the other zone", lambda: get(shop.cluster, "/v1/rollouts/west-2")["outcome"] == "kept")
        assert shop.starts()[2] == "12"
        assert not (faults := browser.faults()), faults


def test_an_automatic_rollback_offers_an_incident_and_a_silent_host_is_seen() -> None:
    with Cluster(1, "fleet:\n  stale_after: 2s\n") as cluster, Fleet(cluster, 3, "2.4.0") as fleet, Browser() as browser:
        enter(browser, cluster.nodes[0])
        wait_for("the hosts", lambda: len(get(cluster, "/v1/hosts")["items"]) == 3)
        publish(cluster, "2.5.0", monitor={"interval_ms": 900, "consecutive_failures": 60})  # or a late first sample would pause it
        wait_for("the canary", lambda: fleet.on("2.5.0") == 2)
        counter = Counter(cluster, "web-2.5.0", "h0", error_percent=60)
        browser.tap("Open an incident…")
        counter.stop()
        browser.tap("Open it")
        browser.verdict("Incident 1")
        assert {one["name"] for one in get(cluster, "/v1/incidents/1")["attached"]} == {"plan/web-2.5.0", "switch/DISABLE_NEW"}
        fleet.hosts[2].away = True
        browser.go("", "silent: h2")
        browser.tap("1 of 3 hosts")
        browser.sees("Last ran web 2.4.0", "[data-id=h2]")
        browser.look("silent")
        browser.press("h2")
        browser.verdict("h2 is silent")


def test_it_is_never_calm_when_it_does_not_know() -> None:
    with Cluster(3) as cluster, Browser() as browser:
        here, *others = cluster.nodes
        enter(browser, here)
        browser.verdict("No ")
        browser.look("empty")
        browser.run("window.notReloaded = true")
        here.kill(signal.SIGSTOP)
        browser.verdict("Unknown since")
        assert "Unknown since" in browser.driver.title and "Last backup" in browser.text("#screen"), "nothing is wiped"
        assert "problems" not in browser.text() and "Under way" not in browser.text()
        assert browser.find("n2").get_attribute("href") == f"{others[0].url}/console/#/"
        browser.look("unknown")
        here.kill(signal.SIGCONT)
        browser.verdict("No ")
        assert browser.run("return window.notReloaded")

        for node in others:
            node.kill()
        browser.driver.refresh()
        browser.verdict("no majority")
        wait_for("the missing nodes", lambda: "n2" in browser.text(".alarm") and "n3" in browser.text(".alarm"))
        browser.sees("Try the command line.", "#doubt")
        assert not browser.count("#doubt a"), "dead nodes are no place to go"
        browser.look("no-majority")
        browser.go("switches", "Kill switch DISABLE_NEW is not on")
        browser.sees("n1 has no majority", "#doubt")
        browser.tap("Turn on…", "DISABLE_NEW")
        browser.sheet("without a majority")
        block(browser, "*/activate-here")
        browser.type("reason", "errors\n")
        browser.sheet("Asking again. Each try turns it on, even after a reset in between")
        block(browser)
        browser.sheet("Kill switch DISABLE_NEW is on")
        assert here.ask("GET", "/v1/kill-switches/DISABLE_NEW/reach").json()["active"]
        browser.go("", "On purpose")
        browser.sees("Kill switch DISABLE_NEW is on")
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
