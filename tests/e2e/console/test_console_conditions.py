"""The console knows no less than `autonomy status`: each condition's remedies, a failed change of settings, and a worker's last lines."""
import concurrent.futures
import contextlib
import http.server
import json
import re
import threading

from services import outages
from services import redis_shop
from console.browser import Browser
from console.test_console import enter, get
from fleet import test_agent_upgrades
from fleet.test_settings import crash_until_it_returns
from support.harness import ROOT, Cluster, cli, cli_env, main, wait_for
from services.redis_shop import NEW, OLD, WRONG

# By the first word of a condition's constant: the id of its row, and the screen that has it besides Now.
PLACES = {"RELEASE": ("rollout/{}", None), "HOSTS": ("hosts/{}", "hosts"), "SWITCH": ("switch/{}", None), "RESTART": ("restart/{}", None),
          "SETTINGS": ("settings/{}/all", None), "SECRET": ("split/{}/all", None)}
ANSWER_FOR_NODE = """const real = fetch;
window.fetch = (url, options) =>
  url.includes("/v1/attention") && window.attention ? Promise.resolve(Response.json(attention)) : real(url, options);"""


def list_commands(text):
    return sorted({found[1] for found in re.finditer(r"^\s*next: .*?(autonomy .*)$", text, re.M)})


def assert_same_remedies(browser, cluster, *artifact):
    """For a real condition, whose remedies may still change."""
    def have_all():
        done = cli(cli_env(cluster), "status", *artifact)
        advised = list_commands(done.stdout + done.stderr)
        return advised and set(advised) <= set(browser.texts(".remedy code"))
    wait_for("the remedies of `status` on the screen", have_all)


def make_rows():
    """One for each condition of the node's table that has a rank."""
    table = re.findall(r'\[([A-Z]+)\w*\] += \{"(\w+)", RANK_(HARM|WAITS|HELD)', (ROOT / "fsm/attention/conditions.c").read_text())
    for kind, name, rank in table:
        id_, place = PLACES.get(kind, ("node/{}", "cluster"))
        yield place, {"id": id_.format(name), "condition": name, "rank": rank.lower(), "subject": name, "text": "holds", "detail": "",
                      "since": None, "undo": False, "undo_flag": f"{name}@staging",
                      "remedies": [f"see why: autonomy fleet describe {name}", f"if so, {name}: autonomy rollout undo {name} --reason REASON"]}


@contextlib.contextmanager
def node_that_answers(attention):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200 if self.path.startswith("/v1/attention") else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(attention).encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_every_condition_has_the_remedies_of_status():
    """No cluster has all conditions at once, so the command line and the page are given the same made-up answer."""
    places, rows = zip(*make_rows())
    assert len(rows) > 90
    with Cluster(1, secure=False) as cluster, Browser() as browser:
        calm = get(cluster, "/v1/attention")

        def answer(items):
            return {**calm, "items": items, "counts": {rank: sum(row["rank"] == rank for row in items) for rank in calm["counts"]}}
        with node_that_answers(answer(rows)) as url:
            printed = list_commands(cli(cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=url), "status").stdout)
        assert len(printed) == 3 * len(rows)

        def shows(place, items):
            browser.run("window.attention = arguments[0]", answer(items))
            browser.go(f"{place}?first={items[0]['condition']}", items[0]["condition"])
            names = {row["condition"] for row in items}
            wanted = [command for command in printed if names & set(re.split("[ @]", command)[3:4])]
            wait_for(f"the remedies on {place!r}", lambda: sorted(browser.texts(".remedy code")) == wanted)
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=ANSWER_FOR_NODE)
        enter(browser, cluster.nodes[0])
        shows("", rows)
        for place in "hosts", "cluster":
            shows(place, [row for row, its in zip(rows, places) if its == place])
        for heading in {row["id"].split("/")[0]: row for row in rows if row["rank"] == "harm"}.values():
            shows("", [heading])
        assert not (faults := browser.faults()), faults


def test_a_change_of_settings_fails_on_its_first_host():
    with redis_shop.shop(2) as shop, Browser() as browser:
        enter(browser, shop.cluster.nodes[0])
        shop.set_password(WRONG, code=8, prove="5m")
        assert shop.passwords() == [OLD] * 2
        card = "[data-id^='Changes of settings']"
        for words in ("The change of settings of shop for env=prod has failed, and was rolled back", "web-0: ", "of its first",
                      "autonomy settings set shop --labels env=prod"):
            browser.sees(words, card)
        browser.sees("connecting with", f"{card} .output")
        browser.sees("A change of settings of shop was rolled back", "[data-id='Recent changes']")
        browser.look("settings-rolled-back")

        shop.set_password(WRONG + "!", code=8)
        browser.sees("the password is malformed", f"{card} .output")
        browser.tap("The change of settings")
        for words in "PASSWORD", "a secret", "Revision 3 sets PASSWORD (secret): rolled back":
            browser.sees(words, "[data-id=settings]")
        assert "marker" not in browser.text() and not (faults := browser.faults()), faults


def test_a_change_of_settings_fails_on_a_later_host():
    with redis_shop.shop() as shop, Browser() as browser, concurrent.futures.ThreadPoolExecutor(1) as pool:
        enter(browser, shop.cluster.nodes[0])
        assert shop.change_user(f">{NEW}")
        change = pool.submit(shop.set_password, NEW, code=9, prove="6s")
        browser.sees("The change of settings of shop for env=prod is on its way")
        wait_for("the second host", lambda: shop.passwords()[1] == NEW, 90)
        crash_until_it_returns(shop, 1, NEW, OLD)
        change.result()
        assert shop.passwords() == [NEW, OLD, OLD]
        browser.sees("web-1: ", "[data-id^='settings/shop']")
        assert_same_remedies(browser, shop.cluster)
        browser.look("settings-stopped")
        browser.tap("shop for env=prod has a change of settings")
        browser.sees("has stopped after 2 hosts")
        assert browser.find("Resume…")
        browser.look("settings-artifact")
        browser.go("", "has a change of settings that has stopped")
        browser.tap("Undo the settings…")
        browser.sheet("Undo revision 2 of the settings of shop?")
        browser.look("settings-undo")
        browser.tap("Undo it in env=prod of")
        wait_for("the earlier password on all hosts", lambda: shop.passwords() == [OLD] * 3)
        assert not (faults := browser.faults()), faults


def test_last_lines_of_a_worker_that_only_fails_requests():
    with outages.shop(host_count=1) as shop, Browser() as browser:
        enter(browser, shop.node)
        shop.set_fault("errors-1")
        shop.wait_until("its errors", lambda now: now["hosts"]["errors"] == 1)
        assert not shop.serves()
        for place in "", "host/web-0":
            browser.go(place, "web-0")
            browser.sees("shop 1 is starting", ".output")
        browser.look("last-lines")
        assert not (faults := browser.faults()), faults


def test_an_upgrade_of_the_agents_is_followed_and_rolled_back():
    with test_agent_upgrades.fleet(2) as fleet, Browser() as browser:
        enter(browser, fleet.cluster.nodes[0])
        fleet.upgrade(fleet.tarball("a"))
        fleet.upgrade(fleet.tarball("b"), "--wait", "1s", prove="10m", code=11)
        browser.sees("1 of 2", ".stairs")
        wait_for("the canary's agent", lambda: sorted(fleet.builds()) == ["a", "b"])
        browser.look("agent-upgrade")
        browser.tap(f"edged {fleet.version}+b", "Stage 1")
        browser.sees("1 of 1 host runs it")
        browser.tap("Roll back")
        browser.tap("Roll back 1 host")
        browser.sheet(f"1 of 1 host is back on {fleet.version}+a")
        assert fleet.builds() == ["a", "a"]
        browser.tap("Close")
        fleet.upgrade(fleet.tarball("crash", "exit 7"), code=8)
        browser.go("artifact/edged", f"{fleet.version}+a is on 2 hosts")
        browser.tap(f"{fleet.version}+crash")
        browser.sees("it exited with code 7")
        assert fleet.builds() == ["a", "a"] and not (faults := browser.faults()), faults


if __name__ == "__main__":
    main(globals())
