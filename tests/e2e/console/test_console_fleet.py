"""The console with more than fits on a screen: lists stay short, and the node finds the rest. It prints how long each screen takes.

  CONSOLE_HOSTS=10000 CONSOLE_PLANS=500 AUTONOMY_BIN=build/release/bin tests/e2e/run test_console_fleet
"""
import os
import statistics

from console.browser import Browser
from support.harness import Cluster, in_parallel, main
from support.hosts import Host
from console.test_console import change, enter, publish

HOSTS, PLANS = int(os.environ.get("CONSOLE_HOSTS", "210")), int(os.environ.get("CONSOLE_PLANS", "210"))
TURNS = 5 if "CONSOLE_HOSTS" in os.environ else 1
WORKERS = 30
# Until the screen's last answer, and from there until it is painted.
TIMED = """const [place, done] = arguments, began = performance.now();
performance.clearResourceTimings();
new MutationObserver((changes, observer) => {
  if (!changes.some(change => [...change.addedNodes].some(node => node.querySelector?.("h1")))) return;
  observer.disconnect();
  const answered = Math.max(began, ...performance.getEntriesByType("resource").map(entry => entry.responseEnd));
  requestAnimationFrame(() => setTimeout(() => done([answered - began, performance.now() - answered])));
}).observe(document.querySelector("#screen"), {childList: true});
location.hash = place;"""


def fill(cluster: Cluster) -> None:
    """Each host runs one artifact, whose new version waits for approval. One more rollout is for all hosts."""
    def enrol(worker: int) -> None:
        for i in range(worker, HOSTS, WORKERS):
            host = Host(cluster, f"h{i:05}", "2.4.0", f"app-{i % PLANS:03}", {"app": str(i % PLANS)})
            assert host.ask(cluster.nodes[0], "1ms").status == 200

    def release(worker: int) -> None:
        for i in range(worker, PLANS, WORKERS):
            stage = {"stage_id": "all", "target": {"labels": {"app": str(i)}}, "gates": [{"kind": "manual"}]}
            publish(cluster, "2.5.0", f"app-{i:03}", stages=[stage])

    in_parallel(WORKERS, enrol)
    in_parallel(WORKERS, release)
    publish(cluster, "2.5.0", "base", stages=[{"stage_id": "all", "gates": [{"kind": "manual"}]}])


def test_lists_stay_short_and_the_node_finds_the_rest() -> None:
    with Cluster(1) as cluster, Browser() as browser:
        change(cluster, "POST", "/v1/incidents", title="many releases")
        fill(cluster)
        enter(browser, cluster.nodes[0], "incidents")
        browser.sees("many releases")
        places = ("", "releases", "release/app-000-2.5.0", "release/base-2.5.0", "artifact/app-000", "flags", "flag/SANDBOX_MODE", "hosts",
                  "host/h00001", "cluster", "record", "hosts?find=h", "incident/1")
        times: dict[str, list[list[float]]] = {place: [] for place in places}
        for place in places * TURNS:
            change(cluster, "PUT", "/v1/flags/SANDBOX_MODE", value="none", reason="the node can't answer from its last walk")
            times[place].append(browser.driver.execute_async_script(TIMED, f"#/{place}"))
            longest = browser.run("return Math.max(0, ...[...document.querySelectorAll('ul, ol, tbody')].map(list => list.children.length))")
            assert 0 < longest <= 200, (place, longest)
        for place, turns in times.items():
            answer, paint = (statistics.median(part) for part in zip(*turns))
            print(f"# {place or 'now':<24} {answer:4.0f} ms until the answer, {paint:4.0f} ms from there")
        browser.go("releases", "Next page")
        browser.tap("Next page")
        browser.sees("app-050 2.5.0")
        browser.go("releases", "app-000")
        browser.type("find", f"APP-{PLANS - 1}")
        browser.sees(f"app-{PLANS - 1} 2.5.0")
        browser.go("hosts", "h00049")
        browser.tap("Next page")
        browser.sees("h00050")
        browser.go(f"hosts?find={HOSTS - 1:05}", f"h{HOSTS - 1:05}")
        assert cluster.nodes[0].ask("POST", "/v1/hosts/old-1/sync?wait=1ms", {"agent_version": "0.3.0"}).status == 200
        browser.go("hosts", f"Agents: 0.3.0 on 1 host, unknown on {HOSTS:,} hosts")
        browser.tap("0.3.0 on 1 host")
        browser.sees(f"1 of {HOSTS + 1:,}, the worst first")
        browser.sees("old-1")
        assert not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
