"""The console on the cluster that tools/demo leaves behind, with real agents and workers. This also makes the README's picture:

  CONSOLE_README=docs/console.png tests/e2e/run test_console_demo
"""
import os
import pathlib
import runpy
import subprocess
import tempfile
import threading
from typing import Any

from console.browser import Browser
from support.harness import PRESET, ROOT, main, wait_for
from support.network import free_base_port

DEMO = runpy.run_path(str(ROOT / "tools/demo"))
PICTURE = os.environ.get("CONSOLE_README")
AGENTS = 20 if PICTURE else 6
CHECKS = 3


def a_flag_is_changed_in_stages(browser: Browser, demo: Any) -> None:
    demo.run("kill-switch", "reset", "DISABLE_NEW", "--reason", "fixed", "--approver", "lead@example.com", "--root-cause", "1.1", "--force")
    demo.run("flags", "define", "one-page-pay", "--type", "bool", "--default", "false", "--safe", "false")
    browser.go("flag/one-page-pay", "one-page-pay is false")
    browser.tap("Change…")
    browser.tap("Show what would happen")
    browser.sheet("Change one-page-pay to true, in stages?")
    browser.type("reason", "fewer clicks\n")
    browser.verdict("The change of flag one-page-pay")
    browser.sees("1 with the change")
    browser.sees("It sets one-page-pay = true.")
    browser.sees("at the earliest", ".ladder")
    browser.look("demo-flag-release")
    browser.tap("one-page-pay")
    browser.sees("sets flag one-page-pay to true", "[data-id=History]")
    browser.sees("a change to true is under way")
    browser.look("demo-flag")
    browser.tap("Undo the last change…")
    browser.type("reason", "after the next release\n")
    browser.sheet("The change is undone")


def a_release_is_rolled_back(browser: Browser, demo: Any) -> None:
    archive = demo.build("1.2", "--error-rate", "12")["archive"]
    run = subprocess.run([demo.bin / "autonomy", "release", archive, "--prove", "30s", "--reason", "Pay on one page"],
                         env=demo.env, capture_output=True, text=True, check=False)
    assert run.returncode == 8, run
    browser.go("release/checkout-1.2", "was rolled back")
    browser.photograph(ROOT / PICTURE if PICTURE else demo.folder / "console.png", height_max=795)


def a_release_fails_below_its_limit(browser: Browser, demo: Any) -> None:
    gates = [{"kind": "health"}, {"kind": "time_soak", "seconds": 90}, {"kind": "manual"}]
    stages = [{"stage_id": name, "target": {"percent": share}, "gates": gates, "healthy_seconds": 1}
              for name, share in (("canary", 20), ("half", 50), ("rest", 100))]
    monitor = {**DEMO["MONITOR"], "interval_ms": 3000, "fast_interval_ms": 3000, "watch_ms": 300000, "error_rate_bps": 3000,
               "degraded_bps": 500}
    demo.plan("third", demo.build("1.3", "--error-rate", "12"), stages, "1.0", monitor=monitor, reason="Pay on one page")
    browser.go("release/third", "of its requests with errors")
    wait_for("its checks", lambda: browser.count("details tbody tr") >= CHECKS, patience_s=180)
    wait_for("two reports of the old version", lambda: "0 % old" in browser.text(".axes"), patience_s=180)
    browser.sees("30 % limit", ".axes")
    browser.look("demo-release")
    for name, place, words in (("now", "", "Not before"), ("artifact", "artifact/checkout", "Was rolled back by its monitor"),
                               ("hosts", "hosts", "Trying a change")):
        browser.go(place, words)
        browser.look(f"demo-{name}")


def test_the_demo_is_shown() -> None:
    with tempfile.TemporaryDirectory(prefix="autonomy-demo-") as folder, Browser() as browser:
        demo = DEMO["Demo"](pathlib.Path(folder) / "run", AGENTS, free_base_port(), preset=PRESET)
        try:
            demo.up()
            demo.env.update(AUTONOMY_ASSUME_YES="1", AUTONOMY_OPERATOR="ci@example.com", AUTONOMY_TIMEOUT="30s")
            demo.run("cluster", "set", "--name", "shop-eu", "--colour", "violet", "--reason", "a name")
            DEMO["rollback"](demo, kill_leader=False, unplug=False)
            browser.enter(f"http://127.0.0.1:{demo.base_port + 1}", "oncall@example.com", "release/second")
            browser.verdict("was rolled back by its monitor")
            browser.sees("20 % limit", ".axes")
            browser.look("demo-rolled-back")
            demo.over.clear()
            threading.Thread(target=demo.traffic, daemon=True).start()
            a_flag_is_changed_in_stages(browser, demo)
            a_release_is_rolled_back(browser, demo)
            a_release_fails_below_its_limit(browser, demo)
            assert not (faults := browser.faults()), faults
        finally:
            demo.over.set()
            subprocess.run([ROOT / "tools/down", "--dir", demo.folder], check=False, capture_output=True)


if __name__ == "__main__":
    main(globals())
