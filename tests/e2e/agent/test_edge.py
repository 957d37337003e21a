"""edged on a host, with a real worker: versions come, fail, go back, and survive restarts of the agent."""
import pathlib
import tempfile

from support.edge import Archive, ControlPlane, Host, add_file, edgectl, ending_manifest, fleet, get, manifest, steady
from support.harness import main, wait_for
from support.network import free_port


def version(host: Host, port: int, number: str, *arguments: str, **more: object) -> Archive:
    return Archive(host.folder, manifest("checkout", number, port, arguments, **more))  # type: ignore[arg-type]


def activate(plane: ControlPlane, archive: Archive, offer_id: str) -> None:
    offer = archive.offer(offer_id)
    plane.want(offer)
    said = plane.wait_dealt(offer)
    assert said["failed"] is False, said
    plane.wait_runs("checkout", archive.about["version"])


def test_activation_replacement_and_revert() -> None:
    with fleet() as (plane, host):
        port = free_port()
        first, second = version(host, port, "2.4.0"), version(host, port, "2.4.1")
        activate(plane, first, "1")
        assert get(port).startswith("checkout 2.4.0")
        activate(plane, second, "2")
        assert get(port).startswith("checkout 2.4.1")
        assert (host.artifact("checkout") / "current").resolve().name == second.sha256
        back = first.offer("3", action="revert", url=None, sha256=None)
        plane.want(back)
        assert plane.wait_dealt(back)["failed"] is False
        plane.wait_runs("checkout", "2.4.0")
        assert get(port).startswith("checkout 2.4.0")
        assert len(host.processes()) == 1
        report = plane.reports[-1]
        assert report["labels"] == {"region": "eu"} and len(report["incarnation"]) == 16
        assert report["seen"]["cluster_id"] == "c0ffee", report
        wait_for("a request that waits", lambda: plane.paths[-1] == "/v1/hosts/web-1/sync?wait=30s")


def test_versions_that_fail_leave_the_old_one_running() -> None:
    with fleet() as (plane, host):
        port = free_port()
        activate(plane, version(host, port, "1"), "1")
        failures = {"sick": ("--sick", "answered 503"), "dies": ("--exit-after=1", "it stopped with"),
                    "mute": ("--say=no database", "no database")}
        for number, (name, (argument, reason)) in enumerate(failures.items()):
            arguments = (argument, "--sick", "--exit-code=7")  # even one that ends at once may answer a probe first
            offer = version(host, port, name, *arguments, start_within="20s" if name == "dies" else "3s").offer(f"bad-{number}")
            plane.want(offer)
            said = plane.wait_dealt(offer)
            assert said["failed"] is True and reason in said["detail"], said
            plane.wait_runs("checkout", "1")
            assert get(port).startswith("checkout 1"), get(port)
        refused = version(host, port, "checked", check=["bin/worker", "--self-test=1", "--exit-code=9", "--say=no schema"]).offer("checked")
        worker = host.processes()
        plane.want(refused)
        said = plane.wait_dealt(refused)
        assert said["failed"] and "exit code 9" in said["detail"] and "no schema" in said["detail"], said
        assert host.processes() == worker, "what runs isn't touched before the check has passed"
        assert len(list((host.artifact("checkout") / "versions").iterdir())) == 1, "what failed doesn't stay"


def test_first_version_that_fails_leaves_nothing() -> None:
    with fleet() as (plane, host):
        offer = version(host, free_port(), "1", "--sick", "--exit-after=1").offer("1")
        plane.want(offer)
        said = plane.wait_dealt(offer)
        assert said["failed"] and "version" not in said, said
        assert not host.processes() and not (host.artifact("checkout") / "current").exists()


def slow(host: Host, port: int, number: str) -> Archive:
    return version(host, port, number, command=["/bin/sh", "-c", f"sleep 1.5; exec bin/worker --port {port} --name checkout"])


def test_unlocking_interrupts_no_start() -> None:
    with fleet() as (plane, host):
        first = slow(host, free_port(), "1").offer("1")
        plane.want(first)
        wait_for("its worker", host.processes)
        edgectl(host, "unlock", "checkout", "--reason", "a look")
        assert not plane.wait_dealt(first)["failed"]


def test_newer_version_waits_until_the_one_before_is_up() -> None:
    """A host that gave up the first for a second that fails would be left with nothing."""
    with fleet() as (plane, host):
        port = free_port()
        first = slow(host, port, "1").offer("1")
        second = version(host, port, "2", "--sick", "--exit-after=1").offer("2")
        plane.want(first)
        wait_for("its worker", host.processes)
        plane.want(second)
        assert plane.wait_dealt(second)["failed"]
        plane.wait_runs("checkout", "1")
        assert get(port).startswith("checkout 1")


def test_version_taken_back_while_it_comes_up_goes_at_once() -> None:
    with fleet() as (plane, host):
        port = free_port()
        first, sick = version(host, port, "1"), version(host, port, "2", "--sick")
        activate(plane, first, "1")
        plane.want(sick.offer("2"))
        wait_for("its worker", lambda: get(port).startswith("checkout 2"))
        back = first.offer("3", action="revert", url=None, sha256=None)
        plane.want(back)
        plane.wait_dealt(back)
        assert host.wait_logged("another version was requested during its startup")
        plane.wait_runs("checkout", "1")


def test_worker_outlives_its_agent() -> None:
    with fleet() as (plane, host):
        port = free_port()
        activate(plane, version(host, port, "1"), "1")
        worker = get(port)
        assert host.stop() == 0, host.log()[-2000:]
        assert get(port) == worker
        old = plane.reports[-1]["incarnation"]
        host.start()
        first = wait_for("a word of the new agent", lambda: [report for report in plane.reports if report["incarnation"] != old])[0]
        assert first["artifacts"][0]["version"] == "1", "its first word knows how the worker does"
        assert first["seen"]["cluster_id"] == "c0ffee"
        assert get(port) == worker, "it was left alone"


def test_worker_that_crashes_in_a_loop_is_reverted() -> None:
    with fleet() as (plane, host):
        port = free_port()
        activate(plane, version(host, port, "1"), "1")
        activate(plane, Archive(host.folder, ending_manifest("checkout", "2", port, "--exit-after=500", "--exit-code=4")), "2")
        host.end_worker("checkout")
        said = wait_for("the way back", lambda: (s := plane.artifact("checkout")).get("failed") and s.get("version") == "1" and s)
        assert said["offer_id"] == "2" and "ended 3 times" in said["detail"] and "exit code 4" in said["detail"], said
        assert get(port).startswith("checkout 1")


def test_files_alone_and_withdrawn_offers() -> None:
    with fleet() as (plane, host):
        files = Archive(host.folder, manifest("hooks", "1"))
        plane.want(files.offer("1"))
        plane.wait_runs("hooks", "1")
        assert (host.artifact("hooks") / "current/artifact.yaml").exists()
        slow = Archive(host.folder, manifest("hooks", "2", check=["bin/worker", "--self-test=60000"]))
        plane.want(slow.offer("2"))
        wait_for("the check to run", host.processes)
        wait_for("a request that would hear of a withdrawal", lambda: plane.paths[-1].endswith("wait=1s"))
        plane.want()
        wait_for("the check to end", lambda: not host.processes())
        wait_for("one that waits again", lambda: plane.paths[-1].endswith("wait=30s"))
        said = plane.wait_runs("hooks", "1")
        assert said["offer_id"] == "1" and not said["failed"], said


def test_links_follow_the_version() -> None:
    def hooks(host: Host, number: str, *names: str) -> Archive:
        about = {**manifest("hooks", number), "links": [{"from": f"hooks/{name}", "to": str(host.folder / "repo" / name)} for name in names]}
        return Archive(host.folder, about, lambda tar: [add_file(tar, f"hooks/{name}", number.encode(), 0o755) for name in names] and None)

    folder = pathlib.Path(tempfile.mkdtemp(prefix="edged-e2e-"))
    with fleet(folder=folder, install_roots=[str(folder / "repo")]) as (plane, host):
        repo = folder / "repo"
        repo.mkdir()
        (repo / "mine").write_text("a person's own")
        for number, names in (("1", ("commit", "push")), ("2", ("commit", "merge"))):
            plane.want(hooks(host, number, *names).offer(number))
            plane.wait_runs("hooks", number)
            assert {path.name: path.read_text() for path in repo.iterdir()} == {**dict.fromkeys(names, number), "mine": "a person's own"}
        taken = hooks(host, "3", "mine")
        up, beyond = (Archive(folder, {**manifest("hooks", number), "links": [{"from": source, "to": str(folder / "beyond")}]})
                      for number, source in (("4", "../up"), ("5", "artifact.yaml")))
        for archive, reason in ((taken, "isn't ours"), (up, "must lie within"), (beyond, "install_roots")):
            offer = archive.offer(archive.about["version"])
            plane.want(offer)
            said = plane.wait_dealt(offer)
            assert said["failed"] and reason in said["detail"], said
        assert (repo / "commit").read_text() == "2" and (repo / "mine").read_text() == "a person's own"


def wait_for_requests(plane: ControlPlane, count: int) -> None:
    heard = len(plane.reports)
    wait_for(f"{count} more requests", lambda: len(plane.reports) >= heard + count)


def test_next_url_is_asked_and_hold_lets_only_the_way_back_pass() -> None:
    first, second = ControlPlane(), ControlPlane()
    first.failing = 503
    with Host([first.url, second.url]) as host:
        wait_for("the second node to hear it", lambda: second.reports)
        files = [Archive(host.folder, manifest("hooks", number)) for number in ("1", "2")]
        for archive in files:
            second.want(archive.offer(archive.about["version"]))
            second.wait_runs("hooks", archive.about["version"])
        seen = second.reports[-1]["seen"]
        second.hold = "no contact with the leader"
        second.want(files[0].offer("3", action="revert", url=None))
        second.wait_runs("hooks", "1")
        second.want(files[1].offer("4"))
        wait_for_requests(second, 4)
        assert second.artifact("hooks")["version"] == "1" and second.reports[-1]["seen"] == seen, second.reports[-1]
        assert (host.artifact("hooks") / "current").resolve().name == files[0].sha256
        second.hold = None
        second.wait_runs("hooks", "2")
    first.close()
    second.close()


def test_version_that_was_withdrawn_while_held_is_not_activated() -> None:
    with fleet() as (plane, host):
        first = Archive(host.folder, manifest("tools", "1"))
        passes = host.folder / "passes"
        second = Archive(host.folder, manifest("tools", "2", check=["/bin/sh", "-c", f"until rm {passes}; do sleep 0.1; done"]))
        plane.want(first.offer("1"))
        plane.wait_runs("tools", "1")
        for offer_id, withdrawn in (("2", True), ("3", False)):
            plane.hold = None
            plane.want(second.offer(offer_id))
            wait_for("the check to begin", host.processes)
            plane.hold = "the leader is lost"
            wait_for("the host to hear of it", lambda: host.read("/v1/status")["control_plane"]["note"] == plane.hold)
            wait_for_requests(plane, 2)
            passes.touch()
            wait_for("the check to end", lambda: not passes.exists() and not host.processes("keeper"))
            wait_for_requests(plane, 4)
            assert plane.artifact("tools")["version"] == "1"
            if withdrawn:
                plane.want()
            plane.hold = None
            plane.catch_up()
            if withdrawn:
                assert steady(lambda: plane.artifact("tools")["version"] == "1")
        plane.wait_runs("tools", "2")


def test_damaged_journal_is_made_of_what_runs() -> None:
    with fleet() as (plane, host):
        port = free_port()
        activate(plane, version(host, port, "1"), "1")
        worker = get(port)
        plane.want()
        host.kill()
        (host.artifact("checkout") / "journal").write_bytes(b"\0" * 8192)
        host.start()
        said = wait_for("its word", lambda: (s := plane.artifact("checkout")) and "offer_id" not in s and s.get("version") == "1" and s)
        assert not said["failed"] and get(port) == worker
        activate(plane, version(host, port, "2"), "2")


def test_settings_that_make_no_sense_are_refused() -> None:
    for text, reason in (("urls: [nowhere]", "isn't the URL of a node"), ("state_dir: here", "whole path"),
                         ("trusted_keys: [abc]", "no public key"), ("labls: {}", "did you mean labels?")):
        host = Host([])
        host.config.write_text(text)
        host.start()
        assert host.process and host.process.wait(60) == 1 and reason in host.log(), host.log()
        host.clean()
        pathlib.Path(host.config).unlink()


if __name__ == "__main__":
    main(globals())
