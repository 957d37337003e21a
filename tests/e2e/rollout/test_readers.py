"""Staged flags and released files are judged by their readers: with real agents, workers and clients."""
import contextlib
import json
import os
import signal
import sys
import threading
import time

from support.edge import Archive, add_file, steady, text_of
from support.harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from flags.test_staged_flags import define, stored
from rollout.test_monitor_hosts import get
from rollout.test_release import describe, pack_rules, release, run
from rollout.test_signs import give_port

# Its mode is the content of the files, or else the flag. It logs each start, and each change of mode.
SHOP = rb'''
import http.server, json, os, pathlib, sys, time
data, codes, modes, leaked = pathlib.Path(os.environ["EDGED_DATA"]), {200: 0, 401: 0, 500: 0}, [], []
def note(mode):
    if modes[-1:] != [mode]:
        modes.append(mode)
        with open(data / "story", "a") as story:
            print(mode, file=story)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        flag = json.loads((data / "../../../flags.json").read_text())["flags"]["mode"]
        content = (data / "../../rules/current/content").read_text()
        note(content if content != "old" else flag["variants"][flag["defaultVariant"]])
        code = 503 if "freezes" in modes or (data / "sick").exists() else 200
        if self.path == "/":
            code = 401 if modes[-1] == "refuses" or "poisons" in modes or (data / "refuses").exists() else 200
            code = 500 if "wrecks" in modes else code
            codes[code] += 1
        if modes[-1] == "leaks" and sum(codes.values()) % 3 == 0:
            leaked.append(os.dup(0))
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write("".join(f'requests_total{{code="{code}"}} {count}\n' for code, count in codes.items()).encode())
note("start")
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
'''


@contextlib.contextmanager
def visitors(port):
    """Twenty requests a second by the clock, so that a busy machine isn't a sign of harm."""
    def visit():
        due = time.monotonic()
        while not over.wait((due := due + 0.05) - time.monotonic()):
            get(port)

    over, thread = threading.Event(), threading.Thread(target=visit, daemon=True)
    thread.start()
    yield
    over.set()
    thread.join()


@contextlib.contextmanager
def shops(count=2):
    url = "http://127.0.0.1:${PORT}/metrics"
    worker = {"command": [sys.executable, "shop.py", "${PORT}"], "probe": {"http": url, "every": "500ms"}, "start_within": "16s",
              "metrics": {"url": url, "requests": "requests_total", "errors": 'requests_total{code=~"5.."}'}}
    with fleet(count, nodes=1) as (cluster, hosts), contextlib.ExitStack() as stack:
        define(cluster)
        for host in hosts:
            stack.enter_context(visitors(give_port(host, "PORT")))
        release(cluster, pack_rules(hosts[0], "1", b"old"))
        shop = Archive(cluster.folder, {"name": "shop", "version": "1", "worker": worker}, lambda tar: add_file(tar, "shop.py", SHOP))
        release(cluster, shop, prove="5s")
        yield cluster, hosts


def by_flag(cluster, mode, *words, code):
    return run(cluster, "flags", "release", f"mode={mode}", "--prove", "15s", *words, code=code)


def by_files(cluster, mode, *words, code):
    return release(cluster, pack_rules(cluster, mode, mode.encode()), *words, prove="15s", code=code)


def story(host):
    return " ".join(text_of(host.artifact("shop") / "data/story").split()[2:])


def await_story(hosts, wanted):
    return wait_for(f"a reader to see: {wanted}", lambda: next((host for host in hosts if story(host) == wanted), None), 180)


def begin(change, cluster, mode):
    change(cluster, mode, "--wait", "1s", code=11)
    return stored(cluster)["staged_by"] if change is by_flag else f"rules-{mode}"


def await_end(cluster, plan):
    wait_for("an outcome", lambda: describe(cluster, plan).get("outcome"), 300)
    return describe(cluster, plan)


def roll_back(cluster, plan):
    run(cluster, "rollout", "recover", plan, "rollback")
    return await_end(cluster, plan)


def status(cluster):
    return cli(cli_env(cluster), "status", check=False).stdout


def await_unhealthy(cluster, host):
    wait_for("the report", lambda: not host.about("shop")["well"] and "shop 1 on" in status(cluster))


def crash_reader(host):
    path = host.artifact("shop") / "data/story"
    path.unlink()
    os.kill(host.about("shop")["worker"]["pid"], signal.SIGKILL)
    wait_for("its next start", lambda: text_of(path) == "start\nold\n")
    host.wait_well("shop")


def check_frozen_reader(change, has_neighbour=False, earlier_crashes=0):
    with shops(1) as (cluster, (host,)):
        for _ in range(earlier_crashes):
            crash_reader(host)
        if has_neighbour:
            release(cluster, Archive(cluster.folder, {"name": "mail", "version": "1", "worker": {"command": ["sleep", "600"]}}))
        plan = begin(change, cluster, "freezes")
        await_unhealthy(cluster, host)
        assert roll_back(cluster, plan)["outcome"] == "rolled_back"
        assert story(host) == "freezes old start old", story(host)


def test_flag_is_rolled_back_only_once_its_reader_serves():
    check_frozen_reader(by_flag)


def test_files_are_rolled_back_only_once_their_reader_serves():
    check_frozen_reader(by_files)
    check_frozen_reader(by_files, has_neighbour=True)
    check_frozen_reader(by_files, has_neighbour=True, earlier_crashes=3)


def test_reader_that_is_sick_for_another_reason_ends_the_wait():
    with shops(1) as (cluster, (host,)):
        first = begin(by_flag, cluster, "new")
        await_story([host], "new")
        (sick := host.artifact("shop") / "data/sick").touch()
        await_unhealthy(cluster, host)
        end = roll_back(cluster, first)
        assert end["outcome"] == "failed" and "its reader shop doesn't serve on web-0" in end["text"], end
        second = begin(by_flag, cluster, "newer")
        await_story([host], "new old start old newer")
        end = roll_back(cluster, second)
        assert (end["outcome"], end["awaited"]) == ("rolled_back", "web-0 (shop is unhealthy)"), end
        sick.unlink()
        wait_for("the recovery", lambda: describe(cluster, first)["outcome"] == "rolled_back")
        wait_for("the seat to go", lambda: not cluster.wait_leader().ask("GET", f"/v1/rollouts/{first}").json().get("nodes"))


def check_cross_check(change, mode, wanted, reason):
    with shops() as (cluster, hosts):
        plan = begin(change, cluster, mode)
        await_story(hosts, f"{mode} old")
        assert "cross-check" in status(cluster), status(cluster)
        end = await_end(cluster, plan)
        assert end["outcome"] == "rolled_back" and reason in end["last_reason"], end
        await_story(hosts, wanted)
        assert sorted(map(story, hosts)) == ["", wanted]


def test_flag_is_cross_checked_without_a_restart():
    check_cross_check(by_flag, "refuses", "refuses old refuses old", "without the change again, and 100% with it again")


def test_files_are_cross_checked_without_a_restart():
    check_cross_check(by_files, "refuses", "refuses old refuses old", "on 1 again, and 100% on refuses again")


def test_lasting_harm_of_a_flag_is_cured_by_a_restart():
    check_cross_check(by_flag, "poisons", "poisons old start old", "only after a restart")


def test_lasting_harm_of_files_is_cured_by_a_restart():
    check_cross_check(by_files, "poisons", "poisons old start old", "only after a restart")


def check_lasting_errors(change):
    with shops() as (cluster, hosts):
        plan = begin(change, cluster, "wrecks")
        wait_for("the problem", lambda: "still fail on 1 of" in " ".join(status(cluster).split()), 240)
        assert "is_cause_uncertain" not in describe(cluster, plan)["guard"]
        assert sorted(map(story, hosts)) == ["", "wrecks old"]
        run(cluster, "fleet", "restart", "shop")
        wait_for("its end", lambda: status(cluster).startswith("No "), 240)


def test_errors_that_a_flag_leaves_on_its_canary_are_named():
    check_lasting_errors(by_flag)


def test_errors_that_files_leave_on_their_canary_are_named():
    check_lasting_errors(by_files)


def test_good_flag_passes_its_cross_check_through_a_pause_and_crashes():
    with shops() as (cluster, hosts):
        plan = begin(by_flag, cluster, "new")
        canary = await_story(hosts, "new")
        (trouble := canary.artifact("shop") / "data/refuses").touch()
        await_story(hosts, "new old")
        trouble.unlink()
        run(cluster, "rollout", "pause", plan)
        for process in cluster.nodes[0], canary:
            process.kill()
            process.start()
        assert steady(lambda: story(canary) == "new old")
        run(cluster, "rollout", "resume", plan)
        await_story(hosts, "new old new")
        assert stored(cluster)["value"] == "old" and await_end(cluster, plan)["outcome"] == "completed"


def test_canary_that_falls_sick_while_back_names_the_new_plan():
    with shops() as (cluster, hosts):
        begin(by_files, cluster, "refuses")
        canary = await_story(hosts, "refuses old")
        (canary.artifact("shop") / "data/sick").touch()
        await_unhealthy(cluster, canary)
        said = " ".join(status(cluster).split())
        assert "release rules-refuses changed" in said and "plan rules-1" not in said, said


def test_files_with_a_hook_wait_for_a_person():
    with shops() as (cluster, hosts):
        rules = Archive(cluster.folder, {"name": "rules", "version": "2", "apply": ["true"]}, lambda tar: add_file(tar, "content", b"refuses"))
        assert "100% on 2" in release(cluster, rules, prove="15s", code=11)
        assert sorted(map(story, hosts)) == ["", "refuses"]


def test_leak_in_a_reader_waits_for_a_person():
    for change in by_flag, by_files:
        with shops(1) as (cluster, _):
            signals = json.loads(change(cluster, "leaks", "--dry-run", "--output", "json", code=0))["signals"]
            assert {"name": "leaks", "needs": None, "readers_need": "a worker with metrics.requests"} in signals, signals
            said = change(cluster, "leaks", code=11)
            assert "open files, and that keeps growing" in said, said


if __name__ == "__main__":
    main(globals())
