"""Single sign-on in the console, with real providers: at a node, behind nginx, and when a session ends in the middle of a change."""
from external import lemonldap
from access.test_sso import ask
from api.test_proxy import NAME, Site, printed, proxy
from console.browser import Browser
from console.test_console import change, records
from support.harness import Cluster, main, wait_for
from external.issuer import Provider
from support.network import free_port

# The node gets the next change, and the page doesn't get its answer until the test lets it fail.
LOSE_ANSWER = """const real = fetch;
window.fetch = async (url, options) => {
  const response = await real(url, options);
  if (!options.headers["Idempotency-Key"]) return response;
  window.fetch = real;
  await new Promise((_, reject) => { window.loseAnswer = reject; });
};"""


def add_issuer(cluster: Cluster, group: str, **settings: object) -> None:
    change(cluster, "PUT", "/v1/roles/tester@example.com/admin", reason="r")
    change(cluster, "PUT", "/v1/issuers/company", audience="autonomy", reason="r", **settings)
    change(cluster, "PUT", f"/v1/roles/company:{group}/operator", reason="r")


def sign_in(browser: Browser, name: str) -> None:
    browser.tap("Sign in with company")
    browser.type("login", name)
    browser.type("password", "any\n")
    browser.tap("Continue")


def log_in_again(browser: Browser) -> None:
    """The provider still knows the person, and the new tab closes itself."""
    driver, first = browser.driver, browser.driver.current_window_handle
    browser.tap("Log in again as ann@example.com")
    driver.switch_to.window(wait_for("a new tab", lambda: set(driver.window_handles) - {first}).pop())
    browser.sees("Your session has expired")
    browser.tap("Sign in with company")
    browser.tap("Continue")
    wait_for("that tab to close", lambda: driver.window_handles == [first])
    driver.switch_to.window(first)


def is_valid(cluster: Cluster, token: str) -> bool:
    return bool(ask(cluster.nodes[0], "GET", "/v1/whoami", token=token).status != 401)


def refusals_are_shown(browser: Browser, url: str) -> None:
    browser.open(url)
    browser.tap("Sign in with company")
    browser.sees("Sign-in", "body")
    browser.driver.get(f"{url}/console/?code=c&state=another")
    browser.sees("This sign-in didn't begin in this tab")
    sign_in(browser, "bob")
    browser.sees("You are bob@example.com, and have no role here")
    browser.look("sign-in")
    browser.devtools("Network.clearBrowserCookies")


def session_ends_before_and_after_sending(browser: Browser, cluster: Cluster) -> None:
    token = browser.run("return sessionStorage.token")
    browser.tap("Turn on…", "DISABLE_NEW")
    browser.type("reason", "errors at checkout")
    wait_for("the session to expire", lambda: not is_valid(cluster, token), patience_s=180)
    browser.sees("Unknown since", "#doubt")
    browser.tap("Turn")
    browser.sheet("Nothing has changed")
    log_in_again(browser)
    browser.sheet("It goes on record")
    assert not records(cluster, "killswitch.activated")

    browser.run(LOSE_ANSWER)
    browser.tap("Turn")
    wait_for("the change", lambda: browser.run("return Boolean(window.loseAnswer)"))
    change(cluster, "DELETE", "/v1/credentials/ann@example.com", reason="r")
    browser.run("loseAnswer()")
    browser.sheet("Once you have logged in again, the sheet asks again")
    log_in_again(browser)
    browser.sheet("Kill switch DISABLE_NEW is on")
    assert [(one["actor"], one["reason"]) for one in records(cluster, "killswitch.activated")] == [("ann@example.com", "errors at checkout")]
    browser.tap("Close")


def test_a_phone_signs_in_behind_nginx() -> None:
    site, port = Site(1), free_port()
    url, text = f"https://{NAME}:{port}", site.localize(printed("nginx, ending TLS", "nginx"), port)
    with site.cluster as cluster, proxy("nginx", text, port, cluster.folder), Browser() as browser, \
            Provider(cluster.folder, free_port(), f"{url}/console/") as provider:
        add_issuer(cluster, "sre", url=provider.url, domain="example.com", session_s=60)
        refusals_are_shown(browser, url)
        browser.size(375)
        browser.open(url, "switches")
        sign_in(browser, "ann")
        browser.sees("You are ann@example.com (operator)", "footer")
        assert browser.driver.current_url == f"{url}/console/#/switches"
        add_issuer(cluster, "sre", url=provider.url, domain="example.com")  # only the first session is short
        session_ends_before_and_after_sending(browser, cluster)
        token = browser.run("return sessionStorage.token")
        browser.tap("Log out")
        browser.verdict("Log in to")
        assert not is_valid(cluster, token)
        assert not (faults := [fault for fault in browser.faults() if not fault.startswith(provider.url)]), faults


def test_lemonldap_signs_in_at_a_node() -> None:
    site = Site(1)
    with site.cluster as cluster, Browser() as browser, lemonldap.portal(site, f"{cluster.nodes[0].url}/console/") as url:
        add_issuer(cluster, lemonldap.GROUP, url=url, domain=lemonldap.DOMAIN, ca=(site.ssl / "company.pem").read_text())
        browser.open(cluster.nodes[0].url)
        browser.tap("Sign in with company")
        browser.type("user", lemonldap.USER)
        browser.type("password", lemonldap.USER + "\n")
        browser.sees("You are dwho@badwolf.org (operator)", "footer")


main(globals())
