"""Changes to a fleet that is sick already. The workers themselves write down when they begin and cease to serve."""
import contextlib
import json
import signal
import time

from support.edge import Archive, Host, steady, text_of
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from support.real_faults import stopped
from agent.test_edge_fleet import fleet
from agent.test_edge_updates import set_window
from flags.test_second_stream import contact
from rollout.test_release import describe, release, run, set_limits, versions

# The file nostart-X keeps it from starting, crash-X also ends it, and slow-X holds the seconds that its start takes.
# With frail-X it exits soon after each start. X is a host, a version, HOST-VERSION or "all".
SERVE = """host=$(grep -o 'web-[0-9]*' "$EDGED_DATA/../../../../edged.yaml" | head -n 1)
has() { for x in "$host" "$EDGED_VERSION" "$host-$EDGED_VERSION" all; do found=$WORK/$1-$x; [ ! -e "$found" ] || return 0; done; return 1; }
trap 'rm -f "$EDGED_DATA/ready"; echo "$EDGED_DATA" >>"$WORK/events"' EXIT
trap exit TERM
if has nostart || has crash; then exit 1; fi
if has slow; then sleep "$(cat "$found")" & wait; fi
echo "$EDGED_DATA $EDGED_VERSION" >>"$WORK/events"
touch "$EDGED_DATA/ready"
if has frail; then sleep 4; exit 1; fi
until has crash; do sleep 0.5 & wait; done
exit 1"""


class Site:
    def __init__(self, cluster, hosts):
        self.cluster, self.hosts, self.work = cluster, hosts, cluster.folder / "work"
        self.archives = {}
        self.work.mkdir()

    def release(self, version, *words, name="app", probe="true", code=0, prove="1s", start_after=None, **more):
        worker = {"command": ["sh", "-c", SERVE], "environment": {"WORK": str(self.work)}, "stop_after": "2s",
                  "probe": {"command": ["sh", "-c", f'test -e "$EDGED_DATA/ready" && {probe}'], "every": "1s"}}
        if start_after:
            worker["start_after"] = start_after
        if (name, version) not in self.archives:
            self.archives[name, version] = Archive(self.cluster.folder, {"name": name, "version": version, "worker": worker, **more})
        return release(self.cluster, self.archives[name, version], *words, code=code, prove=prove)

    def start_release(self, version, *words, **more):
        self.release(version, *words, "--wait", "1s", code=11, **more)

    def set(self, *faults, text=""):
        for fault in faults:
            (self.work / fault).write_text(text)

    def clear(self, *faults):
        for fault in faults:
            (self.work / fault).unlink()

    def history(self, name="app"):
        """What each host served after each event; "-" is nothing."""
        now, states = {}, []
        for line in text_of(self.work / "events").splitlines():
            data, _, version = line.partition(" ")
            now[data] = version
            states.append("".join(now.get(str(host.artifact(name) / "data")) or "-" for host in self.hosts))
        return states

    def wait_serving(self, wanted, seconds=120):
        wait_for(f"the hosts to serve {wanted}", lambda: self.history()[-1] == wanted, seconds)

    @contextlib.contextmanager
    def keeps_serving(self, fewest):
        known = len(self.history())
        yield
        assert all(len(state) - state.count("-") >= fewest for state in self.history()[known - 1:]), self.history()

    def crash(self, *numbers):
        self.set(*(f"crash-web-{i}" for i in numbers))
        for i in numbers:
            wait_for("the crash on record", lambda i=i: self.ask(f"/v1/hosts/web-{i}")["artifacts"][0]["verdict"] == "down")

    def ask(self, path):
        return self.cluster.wait_leader().ask("GET", path).json()

    def wait_status(self, words, seconds=120):
        def read():
            status = " ".join(cli(cli_env(self.cluster), "status", check=False).stdout.split())
            return words in status and status
        return wait_for(f"`status` to say {words!r}", read, seconds)

    def follow_advice(self, ending):
        command = self.wait_status(ending).split(ending)[0].rsplit("autonomy ", 1)[1] + ending
        run(self.cluster, *command.split(), "--yes")

    def undo(self, name="app", code=0):
        return run(self.cluster, "rollout", "undo", name, "--yes", "--wait", "150s", code=code)


@contextlib.contextmanager
def open_site(hosts=3, releases="1", nodes=1, secure=False, **more):
    """The agents' own trial of a version is short, so that the hosts are past it as they would be after a real release."""
    with fleet(hosts, nodes=nodes, secure=secure) as (cluster, made):
        site = Site(cluster, made)
        for host in made:
            set_limits(host, free_bytes=1, crash_seconds=1, start_seconds=20)
        for version in releases:
            site.release(version, "--wait", **more)
        yield site


def reach_last_stage(site, **more):
    plan = site.work / "plan.yaml"
    plan.write_text("guard: {approve_after: [rest]}\n")
    site.start_release("2", "-f", plan, **more)
    wait_for("the last stage", lambda: describe(site.cluster, "app-2")["condition"] == "approval")


def crash_version_on_two_hosts(site, version):
    site.crash(0, 1)
    site.set(f"nostart-{version}")
    site.clear("crash-web-0", "crash-web-1")


def test_fix_and_undo_begin_on_a_host_that_is_down():
    with open_site() as site, site.keeps_serving(1):
        crash_version_on_two_hosts(site, "1")
        site.release("2", "--wait")
        site.clear("nostart-1")
        crash_version_on_two_hosts(site, "2")
        site.undo()
        assert site.history()[-1] == "111"


def test_fix_begins_on_a_new_machine_that_has_failed_to_install():
    with open_site(hosts=1) as site, site.keeps_serving(1):
        site.set("nostart-1")
        with Host([site.cluster.nodes[0].url], name="web-1") as new:
            site.hosts.append(new)
            site.wait_status("failed to start")
            assert "no other host can serve app" in run(site.cluster, "fleet", "drain", "web-0", "--yes", code=1)
            site.release("2", "--wait")
            assert site.history()[-1] == "22"


def test_chosen_canary_that_stays_sick_can_be_replaced():
    with open_site() as site, site.keeps_serving(1):
        site.crash(1)
        site.start_release("2", "--canary", "web-1")
        site.follow_advice("rollout retry app-2")
        site.wait_serving("2-2")


def test_host_that_is_down_gets_its_try_although_its_node_is_frozen():
    with open_site(hosts=2, nodes=3) as site, site.keeps_serving(1):
        for host, node in zip(site.hosts, site.cluster.nodes[::2]):
            host.stop()
            host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "urls": [node.url]}))
            host.start()
            wait_for("a second node", lambda host=host: contact(host).get("second_url"))
        (site.hosts[1].artifact("app") / "data/ready").unlink()
        site.wait_status("web-1")
        time.sleep(5)  # until its requests wait long again
        with stopped(site.cluster.nodes[2]):
            site.release("2", "--wait")
        assert site.history()[-4:] == ["1-", "12", "-2", "22"]


def test_restart_begins_on_a_host_that_is_down():
    with open_site(hosts=2) as site:
        (site.hosts[1].artifact("app") / "data/ready").unlink()
        site.wait_status("web-1")
        known = len(site.history())
        run(site.cluster, "fleet", "restart", "app", "--healthy-for", "1s", "--yes", "--wait")
        assert site.history()[known:] == ["1-", "11", "-1", "11"]


def test_last_host_waits_for_a_person_once_the_others_have_tried():
    with open_site() as site:
        site.crash(0, 1)
        with site.keeps_serving(1):
            site.start_release("2")
            site.wait_status("web-2 is the last host that serves")
        site.follow_advice("retry app-2 --despite down")
        wait_for("the release to complete", lambda: describe(site.cluster, "app-2")["phase"] == "completed", 120)
        assert site.history()[-1] == "--2"


def test_sick_host_stops_neither_an_undo_nor_the_fix():
    with open_site(releases="12") as site, site.keeps_serving(1):
        site.crash(0)
        assert "web-0" in site.undo(code=9)
        assert site.history()[-1] == "-11"
        assert "web-0" in site.release("3", "--wait")
        assert site.history()[-1] == "-33"


def test_undo_in_an_outage_gets_past_a_broken_host():
    with open_site(releases="12") as site:
        site.crash(0, 1, 2)
        site.set("nostart-2")
        site.clear("crash-web-1", "crash-web-2")
        site.undo(code=9)
        assert site.history()[-1] == "-11"


def fail_peer_during_check(site, *words):
    """The canary's `check` lasts until its peer is down."""
    site.start_release("2", *words, check=["sh", "-c", f"touch {site.work}/checking; until [ -e {site.work}/checked ]; do sleep 0.3; done"])
    wait_for("the canary's check", (site.work / "checking").exists)
    site.crash(1)
    site.set("checked")


def test_host_asks_again_after_its_check():
    with open_site(hosts=2) as site, site.keeps_serving(1):
        fail_peer_during_check(site)
        wait_for("web-1's try", lambda: "version=2" in site.hosts[1].log())


def test_partner_that_fails_during_a_check_keeps_the_quorum():
    with open_site() as site, site.keeps_serving(2):
        fail_peer_during_check(site, "--one-per", "region")
        wait_for("web-1's try", lambda: "version=2" in site.hosts[1].log(), 120)


def check_undo_stops_at_the_first_host_that_it_breaks(site, name):
    site.set("old-is-broken")
    said, installed = site.undo(name, code=9), versions(site.hosts, name)
    assert sorted(installed) == ["a", "b", "b"] and f"web-{installed.index('a')}" in said, (installed, said)


def needs_new(name):
    return f"""{{ [ ! -e "$WORK/old-is-broken" ] || grep -q '"b"' "$EDGED_DATA/../../{name}/current/artifact.yaml"; }}"""


def test_undo_of_settings_waits_for_their_readers():
    with open_site(probe=needs_new("settings")) as site:
        for version in "ab":
            release(site.cluster, Archive(site.cluster.folder, {"name": "settings", "version": version, "readers": ["app"]}), "--wait")
        check_undo_stops_at_the_first_host_that_it_breaks(site, "settings")


def test_undo_of_a_proxy_waits_for_its_neighbour():
    with open_site(probe=needs_new("proxy")) as site:
        for version in "ab":
            site.release(version, "--wait", name="proxy")
        check_undo_stops_at_the_first_host_that_it_breaks(site, "proxy")


def test_undo_of_a_proxy_watches_its_neighbour_after_the_turn():
    with open_site(probe=needs_new("proxy")) as site:
        site.release("a", "--wait", name="proxy")
        site.release("b", "--wait", name="proxy", prove="15s")
        run(site.cluster, "rollout", "undo", "proxy", "--yes", "--wait", "1s", code=11)
        wait_for("the first host's return", lambda: "a" in site.history("proxy")[-1])
        time.sleep(4)  # the app passes some probes first
        site.set("old-is-broken")
        site.wait_status("could not be rolled back")
        assert sorted(versions(site.hosts, "proxy")) == ["a", "b", "b"]


def test_settings_are_judged_by_the_readers_that_serve():
    def release_settings(version, code, prove):
        archive = Archive(site.cluster.folder, {"name": "settings", "version": version, "readers": ["app", "cron"]})
        release(site.cluster, archive, "--wait", "1s" if code else "120s", code=code, prove=prove)

    with open_site() as site:
        site.release("c", "--wait", name="cron")
        release_settings("a", 0, "1s")
        site.set("crash-c")
        site.wait_status("keeps crashing")
        release_settings("b", 11, "5m")
        wait_for("the canary", lambda: "b" in versions(site.hosts, "settings"))
        time.sleep(8)  # the app is slow to read them
        assert sorted(versions(site.hosts, "settings")) == ["a", "a", "b"]
        site.set(f"crash-web-{versions(site.hosts, 'settings').index('b')}")
        wait_for("the rollback", lambda: "b" not in versions(site.hosts, "settings"), 200)


def test_rollback_does_not_wait_for_another_hosts_neighbour():
    with open_site(hosts=2, releases="12") as site:
        site.release("c", "--wait", name="cron")
        (site.hosts[1].artifact("cron") / "data/ready").unlink()
        site.wait_status("web-1")
        site.undo()
        assert site.history()[-4:] == ["2-", "21", "-1", "11"]


def test_restart_stops_when_it_takes_a_neighbour_down():
    with open_site(hosts=2, probe='! grep -qx "$(cd $EDGED_DATA/../.. && pwd)/proxy/data" "$WORK/events"') as site:
        site.release("a", "--wait", name="proxy")
        said = run(site.cluster, "fleet", "restart", "proxy", "--healthy-for", "1s", "--yes", "--wait", code=9)
        assert "app has gone down" in said and site.history("proxy")[-3:] == ["aa", "-a", "aa"], said


def test_restart_watches_its_neighbour_after_the_turn():
    with open_site() as site:
        site.release("a", "--wait", name="proxy")
        run(site.cluster, "fleet", "restart", "proxy", "--healthy-for", "25s", "--yes")
        wait_for("the first restart", lambda: site.history("proxy")[-2:] == ["-aa", "aaa"])
        time.sleep(4)  # the app passes some probes first
        (site.hosts[0].artifact("app") / "data/ready").unlink()
        site.wait_status("app has gone down")
        assert site.history("proxy")[-2:] == ["-aa", "aaa"]


def test_proxy_spares_the_last_host_whose_app_serves():
    with open_site(hosts=2, probe='[ ! -e "$EDGED_DATA/sick" ]') as site:
        site.release("a", "--wait", name="proxy", start_after=["app"])
        sick = site.hosts[1].artifact("app") / "data/sick"
        sick.touch()
        site.wait_status("web-1")
        site.start_release("b", name="proxy", start_after=["app"])
        site.wait_status("app is down on web-1, and web-0 is the last host that serves it")
        assert site.history("proxy")[-1] == "ab"
        sick.unlink()
        wait_for("the last host's turn", lambda: site.history("proxy")[-1] == "bb", 120)


def test_two_releases_leave_one_host_whole():
    with open_site(hosts=2) as site:
        site.release("a", "--wait", name="proxy")
        known = len(site.history())
        site.set("slow-all", text="4")
        site.start_release("2")
        site.release("b", "--wait", name="proxy")
        site.wait_serving("22")
        for app, proxy in list(zip(site.history(), site.history("proxy"), strict=True))[known:]:
            assert "-" not in app[0] + proxy[0] or "-" not in app[1] + proxy[1], (app, proxy)


def test_skipping_stages_lifts_no_limit_and_completes_nothing():
    with open_site() as site, site.keeps_serving(2):
        site.set("slow-2", text="600")
        site.start_release("2")
        site.wait_serving("-11")
        run(site.cluster, "rollout", "recover", "app-2", "skip_failed", "--yes")
        wait_for("the empty stages to pass", lambda: describe(site.cluster, "app-2")["current_stage_id"] == "rest")
        assert "has started on no host" in run(site.cluster, "rollout", "recover", "app-2", "skip_failed", "--yes", code=1)
        assert "has started on no host" in run(site.cluster, "rollout", "monitor", "acknowledge", "app-2", "--yes", code=1)
        site.wait_serving("111")


def test_broken_drain_names_its_override():
    with open_site(hosts=2, drain=["false"]) as site:
        assert "--despite drain" in site.release("2", "--wait", code=8)
        site.release("3", "--despite", "drain", "--wait")
        assert site.history()[-1] == "33"


def test_fix_reaches_a_down_host_outside_its_window():
    with open_site(hosts=2) as site:
        for host in site.hosts:
            set_window(host, is_open=False)
        site.crash(0)
        site.set("nostart-1")
        site.clear("crash-web-0")
        site.start_release("2", "--despite", "window")
        site.hosts[1].wait_logged("outside the window")
        site.wait_serving("21")


def test_release_that_waits_for_a_down_hosts_window_names_the_override():
    with open_site(hosts=2) as site, site.keeps_serving(1):
        set_window(site.hosts[0], is_open=False)
        site.crash(0)
        site.set("nostart-1")
        site.clear("crash-web-0")
        site.start_release("2")
        site.follow_advice("retry app-2 --despite window")
        site.wait_serving("22")


def test_fix_outlasts_the_outage_in_which_it_was_released():
    with open_site(hosts=2) as site:
        site.crash(0, 1)
        site.set("nostart-1")
        assert "rollout retry app-2" in site.release("2", code=11)
        site.clear("crash-web-0", "crash-web-1")
        site.wait_serving("22")
        wait_for("the release to complete", lambda: describe(site.cluster, "app-2")["phase"] == "completed")


def test_bad_version_without_a_way_back_strands_only_one_host():
    with open_site() as site:
        site.crash(0, 1, 2)
        site.set("nostart-2")
        site.release("2", "--wait", no_rollback=True, code=9)
        site.clear("crash-web-0", "crash-web-1", "crash-web-2")
        site.wait_serving("-11")


def test_host_that_kept_crashing_before_fails_no_release():
    with open_site(hosts=2) as site:
        set_limits(site.hosts[0], free_bytes=1)
        site.set("frail-web-0")
        site.crash(0)
        site.clear("crash-web-0")
        site.wait_status("keeps crashing")
        site.start_release("2", prove="20s")
        wait_for("the healthy host's turn", lambda: site.history()[-1][1] == "2", 240)
        assert describe(site.cluster, "app-2")["phase"] != "rolled_back"


def test_dead_canary_is_not_the_next_attempts_canary():
    with open_site() as site:
        plan = site.work / "plan.yaml"
        plan.write_text("guard: {approve_after: [canary]}\n")
        site.start_release("2", "-f", plan)
        wait_for("the canary's proof", lambda: describe(site.cluster, "app-2")["condition"] == "approval")
        site.hosts[0].kill(signal.SIGKILL)
        run(site.cluster, "rollout", "recover", "app-2", "rollback", "--pace", "staged", "--yes")
        plan.write_text("guard: {approve_after: none}\n")
        site.start_release("2", "-f", plan, "--despite", "withdrawn")
        site.wait_serving("222", 240)


def test_slow_start_gets_more_time_with_each_try():
    with open_site(hosts=2) as site:
        set_limits(site.hosts[1], free_bytes=1, start_seconds=2)
        site.set("nostart-1")
        site.set("slow-web-1", text="6")
        site.start_release("2")
        site.wait_serving("22")
        assert "wasn't up within 4 s" in site.hosts[1].log()


def test_stranded_hosts_return_to_the_version_that_served():
    with open_site() as site:
        reach_last_stage(site)
        site.set("nostart-1", "crash-all")
        wait_for("a host on its way back", lambda: "1" in versions(site.hosts, "app"))
        site.clear("crash-all")
        site.wait_status("could not be rolled back")
        site.wait_serving("222", 400)
        site.clear("nostart-1")
        site.follow_advice("rollback --pace staged")
        with site.keeps_serving(2):
            site.wait_serving("111")


def test_stranded_host_returns_although_the_destination_serves_elsewhere():
    """Its first try fails, so it has to download the version again."""
    with open_site(hosts=2, secure=True) as site:
        reach_last_stage(site)
        site.set("nostart-web-1-1", "crash-2")
        site.wait_serving("1-", 240)
        wait_for("a failed return", lambda: "version 2 failed to start" in site.hosts[1].log(), 240)
        site.clear("crash-2")
        with site.keeps_serving(1):
            site.wait_serving("12", 400)


def follow_advice_while_stranded(ending):
    with open_site(hosts=2) as site:
        reach_last_stage(site)
        site.set("nostart-1", "crash-2")
        site.wait_status("The rollback is stalled")
        site.follow_advice(ending)
        site.clear("crash-2")
        site.wait_serving("22", 400)


def test_stranded_hosts_return_after_the_rollback_is_repeated():
    follow_advice_while_stranded("rollback --pace staged")


def test_stranded_hosts_return_after_the_rollback_is_given_up():
    follow_advice_while_stranded("--policy keep")


def test_stranded_host_returns_after_a_fix_that_served_for_a_moment():
    with open_site(hosts=1) as site:
        set_limits(site.hosts[0], free_bytes=1, start_seconds=20)
        reach_last_stage(site)
        site.set("nostart-1", "crash-2")
        site.undo(code=9)
        site.start_release("3", prove="5m")
        wait_for("the fix on record", lambda: site.ask("/v1/hosts/web-0")["artifacts"][0]["version"] == "3")
        site.set("crash-3")
        site.clear("crash-2")
        site.wait_serving("2", 400)


def test_stranded_host_returns_after_a_fix_that_died_late():
    with open_site(hosts=1) as site:
        reach_last_stage(site)
        site.set("nostart-1", "crash-2")
        wait_for("the rollback", lambda: describe(site.cluster, "app-2")["phase"] == "rolled_back")
        site.start_release("3", "-f", site.work / "plan.yaml")
        site.wait_serving("3")
        assert steady(lambda: site.history()[-1] == "3", 65)
        site.set("crash-3")
        site.clear("crash-2")
        site.wait_serving("2", 400)
        assert describe(site.cluster, "app-3")["phase"] == "rolled_back"


def test_no_host_returns_to_a_version_whose_no_rollback_was_overridden():
    with open_site(hosts=1) as site:
        reach_last_stage(site, no_rollback=True)
        site.set("nostart-1", "crash-2")
        wait_for("the rollback", lambda: describe(site.cluster, "app-2")["phase"] == "rolled_back")
        run(site.cluster, "rollout", "recover", "app-2", "rollback", "--pace", "staged", "--despite", "no_rollback", "--yes")
        wait_for("the failed start", lambda: "version 1 failed to start" in site.hosts[0].log())
        site.clear("crash-2")
        assert steady(lambda: site.history()[-1] == "-", 150)


def test_undo_gets_past_a_machine_that_died_in_maintenance():
    with open_site(hosts=2, releases="12") as site:
        run(site.cluster, "fleet", "drain", "web-1", "--wait")
        site.hosts[1].kill(signal.SIGKILL)
        run(site.cluster, "fleet", "undrain", "web-1")
        run(site.cluster, "rollout", "undo", "app", "--yes", "--wave-timeout", "1h")
        site.wait_serving("1-")


def test_fix_that_is_still_checking_gives_way_to_a_rollback():
    """Its canary is also the only other host that serves."""
    with open_site(hosts=2, releases="12") as site:
        set_limits(site.hosts[0], free_bytes=1, check_seconds=600)
        check = f"touch {site.work}/checking; until test -e {site.work}/checked; do sleep 0.5; done"
        site.start_release("3", "--canary", "web-0", check=["sh", "-c", check])
        wait_for("the check", (site.work / "checking").exists)
        with site.keeps_serving(1):
            run(site.cluster, "rollout", "undo", "app", "--version", "2", "--yes")
            site.wait_serving("21")
            site.set("checked")
            site.wait_serving("33")


def test_advice_brings_back_a_host_that_is_down_and_cannot_download_its_fix():
    with open_site(hosts=1, releases="12") as site:
        site.set("crash-2")
        site.wait_serving("-")
        site.start_release("3", "--url", f"http://127.0.0.1:{free_port()}/app-3.tar")
        wait_for("the offer", lambda: "version=3" in site.hosts[0].log())
        run(site.cluster, "rollout", "undo", "app", "--version", "2", "--yes")
        site.follow_advice("--version 3")
        site.wait_serving("1")


def test_wait_for_an_undone_release_fails_if_none_serves():
    with open_site(hosts=1, releases="12") as site:
        site.undo()
        site.release("2", "--wait", code=8)
        site.crash(0)
        site.release("2", "--wait", code=9)


def test_automatic_rollback_gets_past_a_broken_first_host():
    """A host whose data was restored never returns, so only time ends the wait for an outage to pass."""
    with open_site(hosts=2) as site:
        reach_last_stage(site, before=["true"], apply=["true"])
        site.set("nostart-1", "crash-2")
        wait_for("a host on its way back", lambda: "1" in versions(site.hosts, "app"))
        first = versions(site.hosts, "app").index("1")
        site.set(f"nostart-web-{first}")
        site.clear("nostart-1")
        wait_for("the other host to serve", lambda: "1" in site.history()[-1], 300)


def test_status_prints_the_command_that_continues_a_release():
    with open_site(hosts=2) as site:
        plan = site.work / "plan.yaml"
        plan.write_text("guard: {approve_after: [canary]}\n")
        site.start_release("2", "-f", plan)
        run(site.cluster, "rollout", "pause", "app-2")
        site.follow_advice("resume app-2")
        site.follow_advice("approve app-2 canary")
        site.wait_serving("22")


def test_refusal_lists_all_obstacles():
    with open_site(hosts=1) as site:
        for version in "234":
            site.set(f"nostart-{version}")
            site.release(version, "--wait", code=8)
        run(site.cluster, "artifact", "policy", "set", "app", "--after", "env=staging", "--required", "--yes")
        run(site.cluster, "kill-switch", "define", "holiday", "--artifacts", "app")
        run(site.cluster, "kill-switch", "activate", "holiday")
        assert "--despite failures,policy,holiday" in site.release("5", code=1)
        site.release("5", "--despite", "failures,policy,holiday", "--wait")


if __name__ == "__main__":
    main(globals())
