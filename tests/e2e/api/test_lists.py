"""A page of a search has a budget, and no client takes a spent budget for the end. Urgent commands avoid the lane of lists."""
import csv
import json
import re
import subprocess

from console.browser import Browser
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.hosts import Fleet
from support.live_files import text_of
from support.released import ask, last_released
from cli.test_mcp import Server
from console.test_console import change, enter, publish

BUDGET = 10000
BATCH = 64
SEARCH = "/v1/audit?category=flags&outcome=success&event_type=flags.set&source=cli"
NOTHING = "/v1/audit?category=flags&outcome=failure"
WORDS = "audit", "query", "--event-type", "flags.set", "--source", "cli", "--output", "json"


def add_records(cluster, count):
    """Each changed flag leaves one."""
    flag = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off"}
    change(cluster, "POST", "/v1/flag-definitions", flags={f"f{i}": flag for i in range(BATCH)}, reason="an ordinary day")
    for turn in range(count // BATCH + 1):
        change(cluster, "POST", "/v1/flags", changes=[{"key": f"f{i}", "value": turn % 2 == 0} for i in range(BATCH)], reason="an ordinary day")


def bury_records(cluster, pages):
    """Two records match the search, and more than so many budgets of others lie between them."""
    cli(cli_env(cluster), "flags", "set", "PROMPT_MODE=verbose", "--reason", "the old one")
    add_records(cluster, pages * BUDGET)
    cli(cli_env(cluster), "flags", "set", "PROMPT_MODE=full", "--reason", "the new one")


def reasons(records):
    return [record["reason"] for record in records]


def test_search_continues_beyond_an_empty_page():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        bury_records(cluster, 2)
        first = ask(node, SEARCH)
        second = ask(node, f"{SEARCH}&cursor={first['next_cursor']}")
        third = ask(node, f"{SEARCH}&cursor={second['next_cursor']}")
        assert [reasons(page["items"]) for page in (first, second, third)] == [["the new one"], [], ["the old one"]]
        assert third["next_cursor"] is None
        assert ask(node, f"/v1/audit?cursor={first['next_cursor']}&limit=1")["items"][0]["seq"] == first["items"][0]["seq"] - BUDGET
        lines = node.ask("GET", f"{SEARCH}&format=jsonl&cursor={first['next_cursor']}")
        assert (lines.body, lines.headers["X-Autonomy-Next-Cursor"]) == (b"", second["next_cursor"])

        as_older_command_line = {"X-Autonomy-Source": "cli", "User-Agent": "autonomy/0.7.0"}
        assert node.ask("GET", f"{SEARCH}&cursor={first['next_cursor']}", None, as_older_command_line).json() == third
        assert node.ask("GET", NOTHING, None, as_older_command_line).json() == {"items": [], "next_cursor": None}
        assert node.ask("GET", NOTHING, None, {**as_older_command_line, "User-Agent": "autonomy/0.10.0"}).json()["next_cursor"]

        assert reasons(json.loads(cli(cli_env(cluster), *WORDS).stdout)) == ["the new one", "the old one"]
        exported = cli(cli_env(cluster), "audit", "export", "--event-type", "flags.set", "--source", "cli", "--format", "json").stdout
        assert reasons(json.loads(exported)) == ["the old one", "the new one"]
        with Server(cli_env(cluster)) as server:
            assert "the old one" in json.dumps(server.call("audit_query", event_type="flags.set", source="cli"))


def test_command_line_of_0_7_finds_what_lies_beyond_an_empty_page():
    old = last_released("autonomy", "0.7.0")
    with Cluster(1) as cluster:
        bury_records(cluster, 2)
        found = subprocess.run([old, *WORDS, "--timeout", "60s"], env=cli_env(cluster), capture_output=True, text=True, check=True)
        assert reasons(json.loads(found.stdout)) == ["the new one", "the old one"]


HOLD_EXPORT = """const send = window.fetch, gate = new Promise(open => { window.openGate = open; });
window.fetch = async (url, options) => { if (url.includes("format=csv")) await gate; return send(url, options); };"""


def test_console_finds_and_exports_what_lies_beyond_an_empty_page():
    """Records that come between the click and the export's requests push the second needle out of the newest budget."""
    with Cluster(1) as cluster, Browser() as browser:
        change(cluster, "PUT", "/v1/flags/PROMPT_MODE", value="verbose", reason="a needle")
        add_records(cluster, 8 * BATCH)
        change(cluster, "PUT", "/v1/flags/PROMPT_MODE", value="full", reason="a second needle")
        add_records(cluster, BUDGET - 6 * BATCH)
        enter(browser, cluster.nodes[0])
        browser.go("record?find=needle", "a needle")
        browser.run(HOLD_EXPORT)
        browser.tap("Export this page")
        add_records(cluster, 8 * BATCH)
        change(cluster, "PUT", "/v1/flags/PROMPT_MODE", value="verbose", reason="a late needle")
        browser.run("openGate()")
        wait_for("the file", lambda: "a needle" in text_of(browser.folder / "audit.csv"))
        assert reasons(csv.DictReader(text_of(browser.folder / "audit.csv").splitlines())) == ["a second needle", "a needle"]


def count_lists(node):
    return int(re.search(r'duration_seconds_count\{kind="scan"\} (\d+)', node.ask("GET", "/metrics").body.decode())[1])


def test_urgent_commands_read_nothing_in_the_lane_of_lists():
    """The metric's kind `scan` counts the requests of that lane."""
    with Cluster(1, secure=False) as cluster, Fleet(cluster, 1, "2.4.0") as fleet:
        node, env = cluster.nodes[0], cli_env(cluster)
        before = count_lists(node)
        wait_for("the host on record", lambda: node.ask("GET", "/v1/hosts/h0").status == 200)
        publish(cluster, "2.4.1")
        wait_for("the new version", lambda: fleet.on("2.4.1"))
        cli(env, "status", check=False)
        cli(env, "status", "web", check=False)
        cli(env, "rollout", "pause", "web", "--reason", "errors")
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        cli(env, "kill-switch", "status", "DISABLE_NEW")
        cli(env, "rollout", "undo", "web", "--dry-run")
        cli(env, "rollout", "undo", "web", "--reason", "errors")
        counted = node.ask("GET", "/metrics").body.decode()
        for route in "/v1/attention", "/v1/services/{artifact}", "/v1/rollouts", "/v1/flags", "/v1/hosts", "/v1/artifacts/{artifact}/undo":
            assert f'method="GET",route="{route}",code="200"' in counted, route
        assert count_lists(node) == before
        cli(env, "kill-switch", "list")
        wait_for("an ordinary list in the count", lambda: count_lists(node) == before + 1)


if __name__ == "__main__":
    main(globals())
