"""The console's pages for artifacts, hosts, flags, the record and the cluster, and what becomes of typed text."""
import re

from console.browser import Browser
from console.test_console import block, change, enter, get, publish, records
from support.harness import Cluster, main, wait_for
from support.hosts import Fleet

# The times that leave the window or touch another, on axes of a minute to a month that begin at each of the next 100 hours.
CROWDED = """return import("./chart.js").then(({ chart, timeAxis }) => {
  const crowded = [], place = document.querySelector(".stairs thead .when");
  for (const minutes of [1, 5, 55, 350, 1000, 4000, 43000]) for (let hours = 0; hours < 100; hours++) {
    const from = Date.now() + hours * 3607000, axis = place.appendChild(chart("", null, timeAxis(from, from + minutes * 60000)));
    let taken = 0;
    for (const text of axis.children) {
      const { left, right, width } = text.getBoundingClientRect();
      if (width && (left < taken || right > document.documentElement.clientWidth)) crowded.push(text.textContent);
      taken = Math.max(taken, right);
    }
    axis.remove();
  }
  return crowded;
})"""


def the_node_says_what_a_plan_allows(browser: Browser, cluster: Cluster) -> None:
    publish(cluster, "2.7.0")
    browser.go("release/web-2.7.0", "2 of 2 hosts run it")
    for action, outcome in ("Pause…", "is paused"), ("Resume…", "is resumed"), ("Halt…", "is halted"):
        browser.press(action)
        browser.type("reason", "a closer look\n")
        browser.sheet(f"web 2.7.0 {outcome}")
        browser.press("Close")
    browser.verdict("is halted")
    assert browser.find("Skip…") and not any(map(browser.find, ("Try again…", "Approve", "Pause…")))


def hosts_are_filtered(browser: Browser) -> None:
    for name, choice, host in ("runs", "web 2.7.0", "h0"), ("label", "site=shop", "h2"), ("state", "trying", "h1"):
        browser.go("hosts", "4 of 4, the worst first")
        browser.choose(name, choice)
        browser.sees("2 of 4, the worst first")
        assert browser.text(f"[data-id={host}]") and browser.count("tbody tr") == 2
    browser.press("Clear")
    wait_for("an empty filter", lambda: browser.value("state") == "")
    browser.type("jump", "2.7\n")
    browser.verdict("Results for")
    browser.look("search")
    browser.press("h1")
    browser.sees("Host h1 has joined the fleet")
    browser.look("host")


def an_artifact_goes_back(browser: Browser, cluster: Cluster, fleet: Fleet) -> None:
    browser.go("artifact/web", "2.7.0 is on 2 hosts. 2.6.0 is on 2 hosts.")
    browser.tap("Roll back 2.7.0…")
    browser.tap("Roll back 2 hosts")
    browser.sheet("2 of 2 hosts are back on 2.6.0")
    browser.tap("Close")
    browser.sees("Version 2.6.0 serves on 4 of 4 hosts")
    browser.verdict("web serves on 4 of 4 hosts")
    assert browser.find("Roll back 2.6.0…") and not browser.find("Go back to 2.7.0")
    browser.look("artifact")
    browser.press("Go back to 2.5.0…")
    browser.type("reason", "2.6.0 leaks\n")
    browser.verdict("web 2.5.0 ")
    wait_for("its canary", lambda: fleet.on("2.5.0") == 1)


def a_flag_is_set(browser: Browser, cluster: Cluster) -> None:
    change(cluster, "PUT", "/v1/flags/limit/definition", type="integer", default=20, safe=0, reason="r")
    browser.go("flag/limit", "limit is 20")
    browser.press("Change…")
    browser.type("value", "many\n")
    browser.sheet("That value can't be used")
    browser.look("flag-sheet")
    browser.type("value", "30\n")
    browser.sheet("No host runs a worker")  # so it was tried in stages
    browser.tap("Set it everywhere at once…")
    browser.sheet("from 20 to 30")
    browser.type("reason", "Black Friday")
    browser.type("guard", "limit\n")
    browser.sheet("limit is set")
    browser.tap("Close")
    browser.sees("to 30: Black Friday", "[data-id=History]")
    browser.look("flag")
    browser.tap("Undo the last change…")
    browser.type("reason", "too many\n")
    browser.verdict("limit is 20")


def the_record_is_searched(browser: Browser, cluster: Cluster) -> None:
    (record,) = get(cluster, "/v1/audit?find=black%20fri")["items"]
    day = record["timestamp"][:10]
    for search in "to=2001-01-01", "actor=ann", "from=2999-01-01":
        browser.go(f"record?find=black&from={day}&to={day}&actor=oncall@example.com", "Black Friday")
        assert browser.count(".log li") == 1
        browser.go(f"record?find=black&{search}", "Record")
        wait_for("no record", lambda: browser.count(".log li") == 0)
    browser.go("record?find=black", record["timestamp"][11:19] + "Z")
    browser.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Tokyo")
    browser.press("Use local time")
    browser.sees(f"{(int(record['timestamp'][11:13]) + 9) % 24:02}{record['timestamp'][13:19]}", ".log")
    browser.press("limit")
    browser.verdict("limit is 20")


def typed_text_is_kept(browser: Browser, cluster: Cluster) -> None:
    change(cluster, "POST", "/v1/incidents", title="rack 4 is dark")
    browser.go("incident/1", "rack 4")
    browser.tap("Note…")
    browser.type("text", "called the data centre")
    browser.tap("Do nothing")
    browser.tap("Note…")
    block(browser, "*/notes")
    browser.tap("Note it")
    browser.sheet("Not known yet")
    browser.tap("Close")
    browser.run("delete localStorage.operator; if (sessionStorage.token) sessionStorage.token = 'aut_expired'")
    browser.driver.refresh()
    block(browser)
    enter(browser, cluster.nodes[0], "incident/1")
    browser.tap("Note…")
    browser.tap("Note it")
    browser.sheet("It is noted")
    assert [one["fields"]["text"] for one in records(cluster, "incident.noted")] == ["called the data centre"]
    browser.tap("Close")
    browser.tap("Note…")
    assert browser.value("text") == ""


def test_pages_of_things() -> None:
    with Cluster(1) as cluster, Fleet(cluster, 4, "2.4.0") as fleet, Browser() as browser:
        enter(browser, cluster.nodes[0])
        browser.sees("4 settled")
        for version in "2.5.0", "2.6.0":
            about = {"name": "web", "version": version, "url": "https://files.example.com/a.tar", "sha256": version[2] * 64}
            change(cluster, "POST", "/v1/rollouts", plan_id=version, artifact=about, publish=True, stages=[{"stage_id": "all"}])
            wait_for("its end", lambda version=version: get(cluster, f"/v1/rollouts/{version}")["outcome"] == "completed")
        the_node_says_what_a_plan_allows(browser, cluster)
        hosts_are_filtered(browser)
        an_artifact_goes_back(browser, cluster, fleet)
        a_flag_is_set(browser, cluster)
        the_record_is_searched(browser, cluster)
        typed_text_is_kept(browser, cluster)
        assert not (faults := browser.faults()), faults


def test_times_of_other_days_fit_a_phone() -> None:
    with Cluster(1) as cluster, Fleet(cluster, 4, "2.4.0"), Browser() as browser:
        publish(cluster, "2.5.0", stages=[{"stage_id": "all", "gates": [{"kind": "time_soak", "seconds": 2 * 86400}]}])
        enter(browser, cluster.nodes[0])
        browser.sees("4 of 4", ".stairs")
        assert re.search(r"Not before \d{4}-", browser.text(".stairs"))
        browser.look("long-release")
        browser.size(320)
        assert not (crowded := browser.run(CROWDED)), crowded[:5]


def draw_errors(browser: Browser, *percents: int | None) -> tuple[int, str]:
    """The new version's dots and line, for checks 20 s apart. None is a check without requests."""
    dots, line = browser.run("""return import("./errors.js").then(({ errorCard }) => {
        const at = i => new Date(1e12 + i * 20000).toISOString();
        const points = arguments[0].map((rate, i) =>
            ({ from: at(i), to: at(i + 1), hosts: 1, requests: rate === null ? 0 : 100, rate_bps: rate * 100, limit_bps: 100 }));
        const card = errorCard({ points, summary: { hosts: 3 } }, {});
        return [card.querySelectorAll("circle.f-harm").length, card.querySelector(".l-harm").getAttribute("d")];
    })""", percents)
    return dots, line


def test_a_sample_is_a_point_and_never_a_ramp() -> None:
    with Cluster(1) as cluster, Browser() as browser:
        enter(browser, cluster.nodes[0])
        assert draw_errors(browser, 33) == draw_errors(browser, None, 33) == (1, "")
        assert draw_errors(browser, 0, None, None, None, 33) == (2, ""), "no line bridges a gap"
        assert draw_errors(browser, *[0] * 40, None, None, None, 33)[0] == 1, "a lone sample stays visible among many"
        dots, line = draw_errors(browser, 0, 33)
        corners = [corner.split(",") for corner in line.replace("h0", "").lstrip("M").split("L")]
        assert dots == 2 and len({y for _, y in corners}) == 2, line
        assert all(a[0] == b[0] or a[1] == b[1] for a, b in zip(corners, corners[1:], strict=False)), line


def test_the_cluster_is_drilled_and_loses_a_node() -> None:
    cluster = Cluster(3)
    for node, zone in zip(cluster.nodes, ("ams", "ams", "fra")):
        node.configure(f"drills: on\nzone: {zone}\n")
    with cluster, Browser() as browser:
        change(cluster, "POST", "/v1/ha/backups", reason="before the drill")
        enter(browser, cluster.nodes[0], "cluster")
        browser.verdict("survives the loss of 1 node")
        browser.sees("If zone ams fails, changes stop")
        browser.sees("If zone fra fails, changes continue")
        assert "KB, on n" in browser.text() and "Damaged" not in browser.text()
        browser.press("Start a drill…")
        browser.press("Show what would happen")
        browser.sheet("Hand over leadership: ")
        browser.type("reason", "the monthly drill\n")
        browser.sees("; the kill switch ")
        browser.sees("acknowledged changes lost")
        browser.sees(f"waited up to {get(cluster, '/v1/ha/drills/1')['measurements'][0]['gap_ms']:,} ms")
        browser.press("As a list")
        browser.sees("took over by a handover")
        browser.look("cluster")

        change(cluster, "POST", "/v1/ha/drills", fault="isolate", node="n3", for_ms=300000, reason="a long one")
        browser.go("cluster", "Drill 2 is running")
        for node in cluster.nodes[:2]:  # only one of them is the witness
            wait_for("the running round", lambda node=node: node.ask("GET", "/v1/ha/drills/2/live").json()["measurement"])
        browser.sees("Running; changes waited up to")
        so_far = browser.text("[data-id^=Drill] .end")
        wait_for("more changes", lambda: browser.text("[data-id^=Drill] .end") not in ("", so_far))
        leader = cluster.wait_leader(other_than=cluster.nodes[2])  # the isolated node may still think that it leads
        assert not leader.ask("GET", "/v1/ha/drills/2").json()["measurements"]
        browser.look("live-drill")
        browser.tap("Stop the drill…")
        browser.tap("Stop it")
        browser.sees("Drill 2 was stopped")
        browser.tap("Close")
        cluster.nodes[2].kill()
        browser.sees("n3 doesn't answer", ".zones")
        browser.verdict("survives no node failure")
        assert browser.count(".links .l-away") == browser.count(".links .l-new") == 1
        browser.look("node-away")
        browser.press("Wall mode")
        browser.sees("2 of 3 answer")
        browser.verdict("1 of 3 nodes doesn't answer")
        assert not browser.find("Releases")
        browser.look("wall")
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
