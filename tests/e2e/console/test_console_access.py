"""The console with security on: tokens, tabs and roles; at tls.listen, and behind nginx."""
import subprocess

from console.browser import Browser
from support.harness import Cluster, Skip, main, wait_for
from support.hosts import Fleet
from support.network import free_port
from console.test_console import change, get, publish, records
from api.test_proxy import NAME, Site, own_port, printed, proxy

ONE_NAME = "console.test"


def eight_tabs_need_one_login(browser: Browser, url: str) -> None:
    """A browser has six connections to a server, and a stream takes one."""
    for _ in range(7):
        browser.driver.switch_to.new_window("tab")
        browser.open(url, "cluster")
        browser.sees("n1 leads")
        browser.sees("As of", "header")
    browser.driver.switch_to.window(browser.driver.window_handles[0])
    browser.verdict("No ")


def two_people_reset_a_switch(browser: Browser, cluster: Cluster) -> None:
    change(cluster, "POST", "/v1/kill-switches/DISABLE_NEW/activate", reason="errors")
    request = {"reason": "mended", "root_cause": "a leak", "approver": "oncall@example.com"}
    asked = cluster.nodes[0].ask("POST", "/v1/kill-switches/DISABLE_NEW/reset", request, approved=False)
    assert asked.json()["code"] == "approval_pending", asked
    browser.go("switch/DISABLE_NEW", "tester@example.com asks for its reset: mended")
    browser.tap("Approve the reset…")
    wait_for("the preview", lambda: browser.run("return document.querySelector('dialog .exposes')")).click()
    browser.sheet("Kill switch DISABLE_NEW is reset")
    browser.tap("Close")


def test_a_link_from_an_alert_ends_a_release_behind_nginx() -> None:
    site, port = Site(1), free_port()
    url, text = f"https://{NAME}:{port}", site.localize(printed("nginx, ending TLS", "nginx"), port)
    with site.cluster as cluster, proxy("nginx", text, port, cluster.folder), Browser() as browser:
        node, tokens = cluster.nodes[0], cluster.security.tokens
        for who, role in (("tester@example.com", "admin"), ("oncall@example.com", "operator"), ("lead@example.com", "viewer")):
            change(cluster, "PUT", f"/v1/roles/{who}/{role}", reason="r")
        with Fleet(cluster, 2, "2.4.0") as fleet:
            browser.open(url)
            browser.type("answer", "aut_wrong\n")
            wait_for("the refusal", lambda: browser.text("[role=alert]"))
            browser.look("login")
            browser.enter(url, tokens["oncall@example.com"])
            assert "oncall@example.com (operator)" in browser.text("footer") and browser.run("return localStorage.length") == 0
            eight_tabs_need_one_login(browser, url)
            publish(cluster, "2.5.0")
            wait_for("the canary", lambda: fleet.on("2.5.0") == 2)

            browser.driver.switch_to.new_window("tab")  # the first tap
            browser.size(375)
            browser.open(url, "release/web-2.5.0")
            browser.tap("Roll back to 2.4.0…")
            browser.tap("Roll back 2 hosts in")
            browser.sheet("2 of 2 hosts are back on 2.4.0")
            assert [record["actor"] for record in records(cluster, "rollout.recovered")] == ["oncall@example.com"]
            browser.tap("Close")
            two_people_reset_a_switch(browser, cluster)
            browser.tap("Log out")
            browser.verdict("Log in to")

            publish(cluster, "2.6.0")
            browser.enter(node.url, tokens["lead@example.com"], "release/web-2.6.0")
            browser.tap("Halt…")
            browser.sheet("Nothing has changed")
            assert "operator" in browser.text("dialog") and not get(cluster, "/v1/rollouts/web-2.6.0")["halted"], "it says who may"
            browser.go("", "Recent changes")
            browser.sees("Not known:", "[data-id='Recent changes']")  # a viewer may not read the trail, and that is not "no changes"
            change(cluster, "DELETE", "/v1/credentials/lead@example.com", reason="a lost phone")
            browser.verdict("Log in to")
        assert not (faults := browser.faults()), faults


def test_one_name_for_three_nodes_outlives_one() -> None:
    if subprocess.run(["unshare", "--map-current-user", "--keep-caps", "--mount", "true"], check=False, capture_output=True).returncode != 0:
        raise Skip("NOT CHECKED: no mount namespace, in which a name has three addresses")
    site, port = Site(3), free_port()
    names = site.cluster.folder / "hosts"
    names.write_text("".join(f"127.0.0.{node.number} {ONE_NAME}\n" for node in site.cluster.nodes))
    for node in site.cluster.nodes:
        text = node.config.read_text().replace(f"127.0.0.1:{own_port(node)}", f"127.0.0.{node.number}:{port}")
        node.config.write_text(text.replace(NAME, ONE_NAME).replace("  connections_per_address: 1\n", ""))
    through = f"""unshare --map-current-user --keep-caps --mount sh -c 'mount --bind {names} /etc/hosts && exec "$@"' sh"""
    with site.cluster as cluster, Browser(through) as browser:
        browser.enter(f"https://{ONE_NAME}:{port}", cluster.security.tokens["oncall@example.com"], "switches")
        (first,) = [node for node in cluster.nodes if browser.text("#age").endswith(node.name)]
        first.kill()
        wait_for("another node", lambda: not browser.text("#age").endswith(first.name))
        cluster.wait_leader()
        browser.tap("Turn on…", "DISABLE_NEW")
        browser.type("reason", "errors\n")
        browser.sheet("Kill switch DISABLE_NEW is on")
        wait_for("its record", lambda: records(cluster, "killswitch.activated"))


if __name__ == "__main__":
    main(globals())
