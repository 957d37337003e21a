"""Agents of the last release share one budget with current agents. The workers record when they serve."""
import contextlib
from collections.abc import Iterator

from support.harness import main
from support.released import last_released, releases
from rollout.test_release import run
from rollout.test_turns import Site, open_site


@contextlib.contextmanager
def open_mixed_site(*old: int) -> Iterator[Site]:
    """Each start takes long enough for two turns to overlap."""
    program = last_released("edged")
    with open_site(hosts=4, releases="") as site:
        for number in old:
            site.hosts[number].stop()
            site.hosts[number].start(program=program)
        site.release("1", "--wait")
        assert {site.ask(f"/v1/hosts/web-{number}")["agent_version"] for number in old} == {releases()[-1].name}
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


if __name__ == "__main__":
    main(globals())
