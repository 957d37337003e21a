"""Agents of 0.5.0, which ask for no lease, share one budget with current agents. The workers record when they serve."""
import contextlib
import time
from collections.abc import Iterator

from harness import main, wait_for
from released import last_released
from rollout.test_release import describe, run, versions
from rollout.test_turns import Site, open_site


@contextlib.contextmanager
def open_mixed_site(*old: int, hosts: int = 4) -> Iterator[Site]:
    """Each start takes long enough for two turns to overlap."""
    program = last_released("edged", "0.5.0")
    with open_site(hosts=hosts, releases="") as site:
        for number in old:
            site.hosts[number].stop()
            site.hosts[number].start(program=program)
        site.release("1", "--wait")
        assert {site.ask(f"/v1/hosts/web-{number}")["agent_version"] for number in old} == {"0.5.0"}
        site.set("slow-all", text="2")
        yield site


def test_release_undo_and_restart_stop_one_host_at_a_time() -> None:
    with open_mixed_site(0, 2) as site, site.keeps_serving(3):
        site.release("2", "--wait", check=["sleep", "2"])
        site.undo()
        run(site.cluster, "fleet", "restart", "app", "--healthy-for", "1s", "--yes", "--wait")
        assert site.history()[-1] == "1111"


def test_changes_that_overtake_each_other_stop_one_host_at_a_time() -> None:
    with open_mixed_site(1, 3) as site, site.keeps_serving(3):
        site.start_release("2", check=["sleep", "2"])
        site.wait_serving("2-11")
        run(site.cluster, "rollout", "undo", "app", "--version", "2", "--yes", "--wait")
        run(site.cluster, "fleet", "restart", "app", "--healthy-for", "1s", "--yes")
        site.release("3", "--wait")
        site.wait_serving("3333")


def test_host_that_is_down_lets_no_second_serving_host_stop() -> None:
    with open_mixed_site(1, 3) as site, site.keeps_serving(2):
        site.crash(0)
        site.release("2", "--wait")
        assert site.history()[-1] == "-222"


def test_long_outage_leaves_a_host_behind_if_none_could_return() -> None:
    with open_mixed_site(0, 1, hosts=2) as site:
        plan = site.work / "plan.yaml"
        plan.write_text("guard: {approve_after: [rest]}\n")
        site.start_release("2", "-f", plan)
        wait_for("the last stage", lambda: describe(site.cluster, "app-2")["condition"] == "approval")
        site.set("nostart-1", "crash-all")
        site.wait_status("could not be rolled back", 240)
        time.sleep(90)  # the outage outlasts the minute for which a rollback waits anyway
        assert "2" in versions(site.hosts, "app")
        site.clear("crash-all")
        wait_for("a host to serve", lambda: "2" in site.history()[-1], 120)


if __name__ == "__main__":
    main(globals())
