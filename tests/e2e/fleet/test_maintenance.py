"""Hosts that are taken out for maintenance. The workers themselves write down when they begin and cease to serve."""
import json
import signal
import time

from support.edge import Archive, Host, edgectl, text_of
from support.harness import cli, cli_env, main, wait_for
from rollout.test_release import release, run
from rollout.test_turns import Site, open_site
from rollout.test_why import add_person


def fleet(site: Site, *words: str, code: int = 0) -> str:
    if words[0] == "undrain" and code == 0:
        words += "--healthy-for", "1s"
    ended = cli(cli_env(site.cluster), "fleet", *words, "--reason", "patch day", check=False)
    print(ended.stdout + ended.stderr)
    assert ended.returncode == code, ended
    return str(ended.stdout + ended.stderr)


def test_a_host_stays_out_until_it_is_undrained() -> None:
    with open_site(2) as site, site.keeps_serving(1):
        time.sleep(5)  # so that the hosts must be asked again
        assert "Nothing was changed" in fleet(site, "drain", "web-0", "--dry-run")
        assert json.loads(fleet(site, "drain", "web-0", "--wait", "--output", "json", "--request-id", "r1"))["state"] == "out"
        assert site.history()[-1] == "-1"
        refusal = fleet(site, "drain", "web-1", code=1)
        assert all(words in refusal for words in ("web-0 is in maintenance", "--despite max_parallel", "--despite down"))
        assert "web-0 is in maintenance" in fleet(site, "drain", "web-1", "--wait", "1s", code=11)
        assert "fleet undrain web-0" in site.wait_status("is in maintenance: web-0")
        assert "serves on 1 of 2 hosts; 1 is in maintenance" in site.ask("/v1/services/app")["text"]

        events = len(site.history())
        site.hosts[0].clean()
        site.cluster.wait_leader().ask("DELETE", "/v1/hosts/web-0?reason=lost")
        site.hosts[0].start()
        wait_for("the host to say that it is out", lambda: site.ask("/v1/hosts/web-0").get("maintenance", {}).get("state") == "out")
        assert len(site.history()) == events
        fleet(site, "undrain", "web-0", "--wait")
        assert site.history()[-1] == "11"


def test_a_host_returns_on_the_version_that_it_should_have() -> None:
    with open_site(3) as site, site.keeps_serving(1):
        for change, during, after in (lambda: site.release("2", "--wait"), "-22", "222"), (site.undo, "-11", "111"):
            fleet(site, "drain", "web-0", "--wait")
            change()
            fleet(site, "undrain", "web-0", "--wait")
            assert site.history()[-2:] == [during, after], site.history()


def test_files_and_their_reader_leave_and_return_together() -> None:
    def release_files(version: str) -> None:
        check = ["sh", "-c", 'sleep 2; cd "$EDGED_DATA"; stat ../../app/data && { ls -d ../../app/data/ready >seen || true; }']
        files = {"name": "conf", "version": version, "readers": ["app"], "check": check}
        release(site.cluster, Archive(site.cluster.folder, files), "--wait", prove="1s")
    with open_site(3) as site, site.keeps_serving(2):
        release_files("1")
        fleet(site, "drain", "web-0", "--wait")
        release_files("2")
        assert "No problems" in site.wait_status("is in maintenance: web-0")
        fleet(site, "undrain", "web-0", "--wait")
        assert site.hosts[0].about("conf")["version"] == "2" and site.history()[-1] == "111"
        assert "ready" not in (site.hosts[0].artifact("conf") / "data/seen").read_text(), "the reader has waited for its files"


def test_a_host_returns_on_the_completed_version_during_a_later_release() -> None:
    with open_site(3) as site:
        fleet(site, "drain", "web-0", "--wait")
        site.release("2", "--wait")
        site.start_release("3", prove="10m")
        wait_for("the canary", lambda: "3" in site.history()[-1])
        fleet(site, "undrain", "web-0", "--wait")
        assert [state[0] for state in site.history()[-2:]] == ["-", "2"]


def test_a_new_version_waits_for_its_start_after() -> None:
    def release_client(version: str) -> None:
        worker = {"command": ["sh", "-c", 'test -e "$EDGED_DATA/../../app/data/ready" && exec sleep 9999'], "start_after": ["app"]}
        release(site.cluster, Archive(site.cluster.folder, {"name": "client", "version": version, "worker": worker}), "--wait", prove="1s")
    with open_site(3) as site:
        release_client("1")
        fleet(site, "drain", "web-0", "--wait")
        release_client("2")
        site.set("slow-web-0", text="3")
        fleet(site, "undrain", "web-0", "--wait")
        assert site.hosts[0].about("client")["version"] == "2"


def test_an_undrain_fails_without_the_wanted_version_or_a_steady_worker() -> None:
    with open_site(3) as site:
        fleet(site, "drain", "web-0", "--wait")
        site.release("2", "--wait")
        site.set("nostart-2")
        assert "has given up on app 2" in fleet(site, "undrain", "web-0", "--wait", code=9)
        site.clear("nostart-2")
        fleet(site, "drain", "web-1", "--wait")
        site.set("frail-web-1")
        fleet(site, "undrain", "web-1", "--wait", code=9)


def test_an_undrain_asks_only_about_what_served_before_the_drain() -> None:
    """web-0 has given up an update of one artifact and the installation of another, and a third is down there."""
    def publish(name: str, version: str, command: str) -> None:
        archive = Archive(site.cluster.folder, {"name": name, "version": version, "worker": {"command": ["sh", "-c", command]}})
        run(site.cluster, "rollout", "plan", "create", "--artifact-file", archive.path, "--publish")
        wait_for(f"{name} {version} to have its turn", lambda: (name, "failed" if command == "false" else "current") in list_states())

    def list_states() -> list[tuple[str, str]]:
        return [(row["name"], row["state"]) for row in site.ask("/v1/hosts/web-0")["artifacts"]]
    with open_site(1) as site:
        publish("mail", "1", "exec sleep 600")
        publish("mail", "2", "false")
        publish("never", "1", "false")
        publish("logs", "1", f"while [ ! -e {site.work}/no-logs ]; do sleep 0.2; done; exit 1")
        time.sleep(2)  # past the agent's trial
        site.set("no-logs")
        wait_for("logs to be down", lambda: ("logs", "unwell") in list_states())
        fleet(site, "drain", "web-0", "--wait", "--despite", "down")
        for _ in range(2):
            said = fleet(site, "undrain", "web-0", "--wait")
            assert "logs doesn't serve there, and didn't before the drain" in said and site.history()[-1] == "1"
        site.set("crash-web-0")
        wait_for("app to be down", lambda: ("app", "unwell") in list_states())
        assert "the state of app is" in fleet(site, "undrain", "web-0", "--wait", code=9)


def test_a_shutdown_is_reported_and_a_dead_host_ends_no_wait() -> None:
    with open_site(2) as site:
        assert site.hosts[0].kill(signal.SIGPWR) == 0
        wait_for("its last report", lambda: site.ask("/v1/hosts/web-0")["artifacts"][0]["version"] is None)
        assert "maintenance" not in site.ask("/v1/hosts/web-0")
        fleet(site, "undrain", "web-1", "--wait")
        site.hosts[1].kill()
        fleet(site, "undrain", "web-1", "--wait", "3s", "--healthy-for", "1s", code=11)


def test_a_second_drain_excuses_nothing_that_the_first_has_broken() -> None:
    with open_site(2) as site:
        fleet(site, "drain", "web-0", "--wait")
        site.set("nostart-web-0")
        fleet(site, "undrain", "web-0", "--wait", code=9)
        fleet(site, "drain", "web-0", "--wait")
        assert "is in service" not in fleet(site, "undrain", "web-0", "--wait", code=9)


def test_a_release_spares_the_last_host_and_names_the_way_out() -> None:
    with open_site(2) as site, site.keeps_serving(1):
        fleet(site, "drain", "web-0", "--wait")
        assert "is in maintenance" in str(site.release("2", "--canary", "web-0", "--dry-run", code=1))
        site.start_release("2")
        print(site.wait_status("its maintenance is done: autonomy fleet undrain web-0"))
        fleet(site, "undrain", "web-0", "--wait")
        site.wait_serving("22")


def test_a_broken_drain_keeps_the_worker_until_it_is_overridden() -> None:
    with open_site(1, drain=["false"]) as site:
        assert "No other host has app" in fleet(site, "drain", "web-0", "--wait", code=9)
        assert site.history()[-1] == "1"
        wait_for("the host to give up its turn", lambda: "maintenance" not in site.ask("/v1/hosts/web-0"))
        fleet(site, "drain", "web-0", "--despite", "drain", "--wait")
        assert site.history()[-1] == "-" and site.ask("/v1/services/app")["health"] == "down"
        site.wait_status("app serves nowhere")
        site.start_release("2")
        assert "anyway" not in site.wait_status("its maintenance is done: autonomy fleet undrain web-0")


def test_a_broken_drain_shows_its_output_to_those_who_may_release() -> None:
    with open_site(1, secure=True, drain=["sh", "-c", "echo the balancer refuses password=hunter2; exit 3"]) as site:
        for _ in range(2):
            said = fleet(site, "drain", "web-0", "--wait", code=9)
            assert "| the balancer refuses password=***" in said and "app couldn't be drained" in said and "exit code 3" in said
            wait_for("the host to give up its turn", lambda: "maintenance" not in site.ask("/v1/hosts/web-0"))
        seen = cli(cli_env(site.cluster, **add_person(site.cluster, "ann", "viewer")), "fleet", "describe", "web-0", "--output", "json").stdout
        assert "exit code 3" in seen and "balancer" not in seen, seen
        assert "balancer" not in cli(cli_env(site.cluster), "audit", "export", "--format", "jsonl").stdout


def test_a_shutdown_drains_all_workers_and_stops_them_in_order() -> None:
    with Host([]) as host:
        log = host.state / "events"

        def install(name: str, stop_s: float, needs: list[str], **hooks: list[str]) -> None:
            script = f"trap 'sleep {stop_s}; echo {name} >>{log}; exit' TERM; while :; do sleep 1 & wait; done"
            worker = {"command": ["sh", "-c", script], "start_after": needs, "probe": {"command": ["true"], "every": "1s"}}
            edgectl(host, "activate", str(Archive(host.folder, {"name": name, "version": "1", "worker": worker, **hooks}).path))
        install("store", 0, [])
        install("app", 0.5, ["store"], drain=["sh", "-c", f"sleep 0.5; echo drain >>{log}; false"],
                undrain=["sh", "-c", f"echo undrain >>{log}"])
        assert host.process
        host.process.send_signal(signal.SIGPWR)
        host.process.terminate()  # as systemd does
        assert host.process.wait(60) == 0 and text_of(log).split() == ["drain", "app", "store"]
        host.start()
        host.wait_well("app")
        assert text_of(log).split()[3:] == ["undrain"]


if __name__ == "__main__":
    main(globals())
