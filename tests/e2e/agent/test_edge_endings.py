"""Workers that keep ending: a new version goes back, one that had proved itself stays, and everybody hears of it, also on a full disk."""
import datetime
import shutil

from support.edge import Archive, ControlPlane, Host, edgectl, ending_manifest, fleet, get, manifest, steady
from support.harness import main, wait_for
from support.network import free_port
from cluster.test_clock import at
from agent.test_edge_faults import fill_whole, small_folder


def activate(plane: ControlPlane, host: Host, port: int, version: str, *arguments: str) -> None:
    plane.want(Archive(host.folder, manifest("web", version, port, arguments)).offer(version))


def test_version_that_never_runs_for_long_goes_back() -> None:
    """Its three exits take longer than the time that it has to run once."""
    with fleet(limits={"crash_seconds": 8}) as (plane, host):
        port = free_port()
        activate(plane, host, port, "1")
        plane.wait_runs("web", "1")
        plane.want(Archive(host.folder, ending_manifest("web", "2", port, "--exit-after=3000")).offer("2"))
        plane.wait_runs("web", "2")
        host.end_worker("web")
        said = wait_for("the way back", lambda: (s := plane.artifact("web")).get("failed") and s.get("version") == "1" and s)
        assert said["offer_id"] == "2" and "ended 3 times and hasn't once run for 8 s" in said["detail"], said
        assert get(port).startswith("web 1") and "restarts" not in said


def test_clock_that_is_set_changes_no_judgement() -> None:
    """By minutes, in both directions, right after an activation."""
    for minutes in (10, -10):
        host = Host([])
        offset = host.folder / "offset"
        offset.write_text("+0")
        clock = {name: value for name, value in at("+0").items() if name != "FAKETIME"}
        host.start({**clock, "FAKETIME_TIMESTAMP_FILE": str(offset), "FAKETIME_CACHE_DURATION": "1"})
        try:
            port = free_port()
            for version, arguments in (("1", ()), ("2", ("--exit-after=3000",))):
                edgectl(host, "activate", str(Archive(host.folder, manifest("web", version, port, arguments)).path))
            offset.write_text(f"{60 * minutes:+d}")
            wait_for("the way back", lambda: get(port).startswith("web 1"))
            there = datetime.datetime.fromisoformat(host.wait_well("web")["activated_at"])
            assert abs((there - datetime.datetime.now(datetime.UTC)).total_seconds()) > 300, "the clock wasn't set"
        finally:
            host.clean()
            shutil.rmtree(host.folder)


def test_version_that_has_proved_itself_stays_and_is_named() -> None:
    with fleet(limits={"crash_seconds": 1}) as (plane, host):
        port = free_port()
        activate(plane, host, port, "1")
        plane.wait_runs("web", "1")
        activate(plane, host, port, "2", "--exit-after=4000", "--exit-code=7")
        said = wait_for("a word of its exits", lambda: (s := plane.artifact("web")).get("restarts", 0) >= 3 and s)
        assert not said["failed"] and said["restarts_since"], said
        assert "it keeps ending: " in edgectl(host, "status") and "exit code 7" in edgectl(host, "status")
        wait_for("doctor to name it while it runs",
                 lambda: host.about("web")["well"] and "2 runs now, and keeps ending: " in edgectl(host, "doctor", code=1))
        assert host.about("web")["version"] == "2"
        host.kill()
        host.start()
        plane.catch_up()
        assert steady(lambda: plane.artifact("web").get("offer_id") == "2" and not plane.artifact("web")["failed"], 3)


def test_end_that_the_disk_does_not_take_is_told() -> None:
    """The keeper can't write down how its worker does: folders are in the place of its files."""
    with Host([]) as host:
        edgectl(host, "activate", str(Archive(host.folder, {**manifest("nap", "1"), "worker": {"command": ["sleep", "1000"]}}).path))

        host.wait_well("nap")
        for name in ("status", "status.new"):
            (host.artifact("nap") / "worker" / name).unlink()
            (host.artifact("nap") / "worker" / name).mkdir()
        before = host.end_worker("nap")
        now = wait_for("the next one", lambda: (w := host.about("nap")["worker"]) and w["pid"] not in (0, before) and w)
        assert now["exits"] == 1 and "signal 9" in now["last_exit"], now
        assert wait_for("its program", host.processes) == [now["pid"]]


def test_doctor_finds_a_disk_that_takes_no_file() -> None:
    """It has room for bytes, and none for one more file."""
    with small_folder() as folder, Host([], state_dir=str(folder / "state")) as host:
        assert "ok      folder" in edgectl(host, "doctor")
        fill_whole(folder)
        (folder / "filler").write_bytes(b"")
        said = edgectl(host, "doctor", code=1)
        assert "the disk is full" in said and "not ok  folder" in said and "not ok  disk" not in said, said
        host.clean()


if __name__ == "__main__":
    main(globals())
