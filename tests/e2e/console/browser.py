"""The console in Debian's Chromium, used as a person uses it: by what it says, with the pointer and with keys."""
import base64
import itertools
import os
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable
from typing import Any

from support.harness import PATIENCE_S, Skip, wait_for
from external.npm import node_modules

sys.path.append("/usr/lib/python3/dist-packages")  # for another python than Debian's own
try:
    from selenium import webdriver
    from selenium.common.exceptions import WebDriverException
    from selenium.webdriver.chrome.service import Service
except ImportError:
    webdriver = None

PICTURES = os.environ.get("CONSOLE_PICTURES")  # a folder for a picture of each screen that is looked at
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--no-proxy-server", "--disable-dev-shm-usage", "--disable-features=AsyncDns",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*, EXCLUDE *.localhost, EXCLUDE *.test"]
FIND = """const [words, within] = arguments, scope = document.querySelector("dialog[open]") ?? document;
return [...scope.querySelectorAll("a, button, summary")].find(one => one.textContent.startsWith(words) && one.checkVisibility()
    && (one.closest("li, tr") ?? one).textContent.includes(within)) ?? null"""
WATCH_TAP = """const [aim] = arguments;
window.refused = false;
onclick = event => { window.refused = event.defaultPrevented || !event.composedPath().includes(aim); };"""


class Browser:
    def __init__(self, through: str = "") -> None:
        """@param through  a shell command that becomes the one that follows it"""
        chromium, driver = shutil.which("chromium"), shutil.which("chromedriver")
        if not (webdriver and chromium and driver):
            raise Skip("NOT CHECKED: no chromium, chromium-driver and python3-selenium; tools/test installs Debian's")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-browser-"))
        program = self.folder / "chromium"
        program.write_text(f'#!/bin/sh\nexec {through} {chromium} "$@"\n')
        program.chmod(0o755)
        options = webdriver.ChromeOptions()
        options.binary_location = str(program)
        options.accept_insecure_certs = True  # of the tests' own authorities
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        for flag in (*FLAGS, f"--user-data-dir={self.folder / 'profile'}", *["--no-sandbox"] * (os.geteuid() == 0)):
            options.add_argument(flag)
        self.driver = webdriver.Chrome(service=Service(driver), options=options)
        self.driver.set_script_timeout(PATIENCE_S)
        self.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(self.folder))
        self.size(1280)

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        try:
            if kind:
                print(f"--- the page ---\n{self.text('body')[:3000]}\n--- its log ---", *self.driver.get_log("browser")[-10:], sep="\n")
        finally:
            self.driver.quit()
            shutil.rmtree(self.folder, ignore_errors=True)

    def run(self, script: str, *arguments: Any) -> Any:
        return self.driver.execute_script(script, *arguments)

    def devtools(self, command: str, **parameters: Any) -> Any:
        return self.driver.execute_cdp_cmd(command, parameters)

    def size(self, width: int, scheme: str = "light") -> None:
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=800 if width > 600 else 700, deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def open(self, url: str, place: str = "") -> None:
        self.driver.get(f"{url}/console/#/{place}")

    def enter(self, url: str, answer: str, place: str = "") -> None:
        """Opens the page, and gives it the token or the name that it asks for."""
        self.open(url, place)
        self.type("answer", answer + "\n")
        self.sees("You are", "footer")
        self.sees(", from ", "header")

    def go(self, place: str, words: str) -> None:
        self.run("location.hash = arguments[0]", f"#/{place}")
        # The previous screen stays until the new one is read, and may have the same words.
        wait_for(f"the screen {place}", lambda: self.run("return document.querySelector('#screen').dataset.address === location.hash"))
        self.sees(words)

    def text(self, selector: str = "main") -> str:
        try:
            return str(self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector))
        except WebDriverException:  # it is being loaded
            return ""

    def sees(self, words: str, selector: str = "#screen") -> None:
        wait_for(f"{words!r} in {selector}", lambda: words in self.text(selector))

    def verdict(self, words: str) -> None:
        self.sees(words, "main h1")

    def sheet(self, words: str) -> None:
        self.sees(words, "dialog[open]")

    def find(self, words: str, within: str = "") -> Any:
        """The link or button that begins so, in the row that has `within`; in the sheet while that is open."""
        return self.run(FIND, words, within)

    def tap(self, words: str, within: str = "") -> None:
        """Again if its row has just moved, or the tap went beside it, as a person would."""
        def taken() -> bool:
            found = self.find(words, within)
            if not (found and self.attempt(lambda: self.run(WATCH_TAP, found)) and self.attempt(found.click)):
                return False
            try:
                return not self.run("return window.refused")
            except WebDriverException:  # the tap loads the page anew
                return True
        wait_for(f"{words!r} to take a tap", taken)

    def type(self, name: str, text: str) -> None:
        def typed() -> None:
            field = self.driver.find_element("css selector", f"[name={name}]")
            field.clear()
            field.send_keys(text)
        wait_for(f"the field {name}", lambda: self.attempt(typed))

    def choose(self, name: str, words: str) -> None:
        """With keys alone: the choice that begins so."""
        wait_for(f"the choice {words}", lambda: words in self.text(f"select[name={name}]"))
        self.driver.find_element("css selector", f"select[name={name}]").send_keys(words)

    def texts(self, selector: str) -> list[str]:
        return list(self.run("return [...document.querySelectorAll(arguments[0])].map(one => one.textContent)", selector))

    def count(self, selector: str) -> int:
        return int(self.run("return document.querySelectorAll(arguments[0]).length", selector))

    def value(self, name: str) -> str:
        return str(wait_for(f"the field {name}", lambda: self.run(f"return document.querySelector('[name={name}]')")).get_property("value"))

    @staticmethod
    def attempt(act: Callable[[], None]) -> bool:
        try:
            act()
            return True
        except WebDriverException:  # not there yet, or not any more
            return False

    def press(self, words: str) -> None:
        """With keys alone: Tab until the focus is on it, then Enter."""
        def reached() -> bool:
            webdriver.ActionChains(self.driver).send_keys("\t").perform()
            return str(self.run("return document.querySelector(':is(a, button, summary):focus')?.textContent ?? ''")).startswith(words)
        wait_for(f"the focus on {words!r}", reached)
        webdriver.ActionChains(self.driver).send_keys("\n").perform()

    def faults(self) -> list[str]:
        """What the browser has logged, but for its own pages, and requests that failed: the tests make them fail."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["source"] != "network" and not entry["message"].startswith("chrome://")]

    def look(self, name: str) -> None:
        """The screen as it is: axe finds nothing in light and dark, and nothing scrolls sideways on the smallest phone."""
        if not self.run("return window.axe !== undefined"):
            self.devtools("Runtime.evaluate", expression=(node_modules() / "axe-core/axe.min.js").read_text())
        for width, scheme in ((320, "dark"), (1280, "light")):
            self.size(width, scheme)
            found = self.driver.execute_async_script("axe.run({preload: false, resultTypes: ['violations']}).then(arguments[0])")["violations"]
            assert not found, (name, scheme, [(rule["id"], [node["html"] for node in rule["nodes"][:3]]) for rule in found])
            wide = self.run("return [document.documentElement, document.querySelector('dialog')].some(one => one.scrollWidth > one.clientWidth)")
            assert not wide, f"{name} scrolls sideways at {width} pixels"
        for width, scheme in itertools.product((375, 1280), ("dark", "light")) if PICTURES else ():
            self.size(width, scheme)
            self.photograph(pathlib.Path(PICTURES, f"{name}-{width}-{scheme}.png"))

    def photograph(self, path: pathlib.Path, height_max: int = 8000) -> None:
        """The whole page, or the window while a sheet is open."""
        width, height = self.run("return [innerWidth, document.body.scrollHeight]")
        whole = {"captureBeyondViewport": True, "clip": {"x": 0, "y": 0, "width": width, "height": min(height, height_max), "scale": 1}}
        path.write_bytes(base64.b64decode(self.devtools("Page.captureScreenshot", **{} if self.text("dialog[open]") else whole)["data"]))
