"""edged on a host with a full disk, with files that can't be read, with settings that changed: what runs well goes on."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
from collections.abc import Iterator

from support.edge import Archive, Host, Probes, edgectl, fleet, get, manifest, steady
from support.harness import BIN, PATIENCE_S, Skip, main, wait_for
from support.network import free_port
from support.small_disk import fill


@contextlib.contextmanager
def small_folder() -> Iterator[pathlib.Path]:
    """A file system of its own, with room for few bytes and few files."""
    folder = pathlib.Path(f"/tmp/edged-small-{os.getpid()}")
    folder.mkdir()
    try:
        run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m,nr_inodes=400", "tmpfs", str(folder)],
                             capture_output=True, text=True, check=False)
        if run.returncode:
            raise Skip(f"a small file system can't be mounted here: {run.stderr.strip()}")
        yield folder
        subprocess.run(["umount", str(folder)], check=False)
    finally:
        folder.rmdir()


def fill_whole(folder: pathlib.Path) -> None:
    """Neither a byte nor a file goes into it any more."""
    fill(folder)
    with contextlib.suppress(OSError):
        for number in range(1000):
            (folder / f"file-{number}").touch()


def activate(host: Host, port: int, number: str) -> Archive:
    archive = Archive(host.folder, manifest("checkout", number, port))
    edgectl(host, "activate", str(archive.path))
    return archive


def restart(host: Host) -> None:
    host.start()


def is_well(host: Host) -> bool:
    """What the agent says of `checkout`; it must have looked."""
    artifact = wait_for("a look at the worker", lambda: ((now := host.about("checkout"))["well"] or now["why"]) and now)
    return bool(artifact["well"])


def test_full_disk_keeps_no_worker_from_its_way_back() -> None:
    with small_folder() as folder, fleet(state_dir=str(folder / "state")) as (plane, host):
        port = free_port()
        first = activate(host, port, "1")
        activate(host, port, "2")
        fill_whole(folder)
        back = first.offer("back", action="revert")
        plane.want(back)
        said = plane.wait_dealt(back)
        assert said["failed"] is False and get(port).startswith("checkout 1"), said
        old = get(port)
        os.kill(host.processes("keeper")[0], 9)
        wait_for("another keeper", lambda: (now := get(port)).startswith("checkout 1") and now != old)
        plane.wait_runs("checkout", "1")
        edgectl(host, "revert", "checkout", "2")
        assert get(port).startswith("checkout 2")
        host.clean()


def test_unreadable_manifest_is_not_taken_for_no_worker() -> None:
    with Host([]) as host:
        port = free_port()
        activate(host, port, "1")
        worker = get(port)
        host.kill()
        version = (host.artifact("checkout") / "current").resolve()
        text = (version / "artifact.yaml").read_bytes()
        archive = next((host.artifact("checkout") / "archives").iterdir())
        archive.rename(host.folder / "archive")  # so that it can't be put back
        for damaged in (b"name: [", None):
            (version / "artifact.yaml").unlink()
            if damaged:
                (version / "artifact.yaml").write_bytes(damaged)
            restart(host)
            assert not is_well(host) and steady(lambda: get(port) == worker)
            doctor = json.loads(edgectl(host, "doctor", "--output", "json", code=1))
            check = next(check for check in doctor["checks"] if check["name"] == "artifact checkout")
            assert not check["ok"] and "artifact.yaml" in check["detail"] and "--repair" in check["mend"], check
            host.kill()
            (version / "artifact.yaml").write_bytes(text)
        (version / "artifact.yaml").unlink()
        (host.folder / "archive").rename(archive)
        restart(host)
        wait_for("the file to be back", lambda: is_well(host))
        assert (version / "artifact.yaml").read_bytes() == text and get(port) == worker


def test_journal_is_made_of_what_is_there() -> None:
    with Host([]) as host:
        port = free_port()
        activate(host, port, "1")
        activate(host, port, "2")
        worker, folder = get(port), host.artifact("checkout")
        for damage in ("missing", "damaged", "missing, and the link, too"):
            host.kill()
            (folder / "journal").unlink()
            if damage == "damaged":
                (folder / "journal").write_bytes(b"\0" * 8192)
            elif damage != "missing":  # what runs still tells which version it is
                (folder / "current").unlink()
            restart(host)
            assert is_well(host) and get(port) == worker, damage
            assert json.loads(edgectl(host, "status", "--output", "json"))["artifacts"][0]["version"] == "2", damage
        edgectl(host, "revert", "checkout")
        assert get(port).startswith("checkout 1"), "the version before was kept"


def test_offer_that_would_bar_the_way_back_is_refused() -> None:
    with fleet(values={"PORT": str(port := free_port())}) as (plane, host):
        about = manifest("checkout", "1", port)
        about["worker"]["command"][2] = "${PORT}"
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        worker = get(port)
        host.kill()
        settings = json.loads(host.config.read_text())
        host.config.write_text(json.dumps(settings | {"values": {}}))
        restart(host)
        second = Archive(host.folder, manifest("checkout", "2", port))
        offer = second.offer("2")
        plane.want(offer)
        said = plane.wait_dealt(offer)
        assert said["failed"] and "couldn't be started again" in said["detail"] and "PORT" in said["detail"], said
        assert get(port) == worker
        edgectl(host, "activate", str(second.path))  # whoever is there may
        assert get(port).startswith("checkout 2")


def test_host_without_a_way_back_takes_what_is_offered() -> None:
    """A value is gone that the running version needs, and somebody brings another one that fails: now nothing runs. The reason is named,
    and the next version that is offered helps."""
    with fleet(values={"PORT": str(port := free_port())}) as (plane, host):
        about = manifest("checkout", "1", port)
        about["worker"]["command"][2] = "${PORT}"
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        host.kill()
        host.config.write_text(json.dumps(json.loads(host.config.read_text()) | {"values": {}}))
        restart(host)
        sick = Archive(host.folder, manifest("checkout", "2", port, ("--sick", "--exit-after=1")))
        said = edgectl(host, "activate", str(sick.path), code=1)
        assert "2 failed to start" in said and not is_well(host) and "PORT" in edgectl(host, "doctor", code=1), said
        lines = host.log().count("\n")
        assert steady(lambda: host.log().count("\n") < lines + 10, 2), "it says so once, and not all the time"
        plane.want(Archive(host.folder, manifest("checkout", "3", port)).offer("3"))
        plane.wait_runs("checkout", "3")


def test_artifacts_end_with_the_agent_at_the_same_time() -> None:
    """The first one ends a worker that doesn't want to. If the others waited for it, they would ask their probes again and again."""
    stubborn = {"command": ["/bin/sh", "-c", "trap '' TERM; while :; do sleep 0.1; done"], "stop_after": "6s"}
    with Host([]) as host, Probes() as probes:
        for about in ({**manifest("slow", "1"), "worker": stubborn}, *(probes.manifest(f"app-{number}") for number in range(3))):
            edgectl(host, "activate", str(Archive(host.folder, about).path))
        probes.fall_silent()
        with subprocess.Popen([str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "uninstall", "slow"], stderr=subprocess.DEVNULL):
            wait_for("its end to begin", lambda: host.about("slow")["doing"] == "switching")
            assert host.process
            host.process.terminate()
            wait_for("the agent's end to begin", lambda: "stopped; workers keep running" in host.log())
            before = len(probes.asked)
            assert host.process.wait(PATIENCE_S) == 0
        after = probes.asked[before:]
        assert len(after) == len(set(after)), after


SILENT_NAMES = """
import socket, sys, time
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
server.recv(512)
open(sys.argv[1], "w").close()
time.sleep(600)
"""


def test_agent_ends_while_a_name_server_is_silent() -> None:
    """It has a network of its own, with nothing in it but a name server that takes questions and answers none for minutes."""
    host = Host(["http://nodes.example:7101"])
    asked, names = host.folder / "asked", host.folder / "resolv.conf"
    names.write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    into = f"""ip link set lo up && mount --bind {names} /etc/resolv.conf || exit 9
               setpriv --pdeathsig KILL python3 -c '{SILENT_NAMES}' {asked} & exec "$@" """
    if subprocess.run(["unshare", "-nm", "ip", "link", "set", "lo", "up"], capture_output=True, check=False).returncode:
        raise Skip("no network of its own can be made here")
    try:
        host.start(through=("unshare", "-nm", "sh", "-c", into, "sh"))
        wait_for("a question for the name", asked.exists)
        assert host.stop() == 0, host.log()
    finally:
        host.__exit__(None, None, None)


def test_what_a_killed_agent_left_is_swept() -> None:
    """It was unpacking, or had an archive that somebody gave it; nobody wants either any more."""
    with Host([]) as host:
        edgectl(host, "activate", str(Archive(host.folder, manifest("tools", "1")).path))
        host.kill()
        folder = host.artifact("tools")
        left = [folder / "versions/.new/half", folder / f"versions/{'a' * 64}/artifact.yaml", folder / f"archives/{'a' * 64}",
                folder / f"{'b' * 64}.part", host.state / "incoming/upload", host.artifact("never") / "versions/.new/half"]
        for path in left:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
        restart(host)
        wait_for("all of it to go", lambda: not any(path.exists() for path in left))
        assert "tools 1 is as it was unpacked" in edgectl(host, "verify") and not host.artifact("never").exists()


def test_download_that_is_withdrawn_leaves_nothing() -> None:
    with fleet() as (plane, host):
        plane.want(Archive(host.folder, manifest("tools", "1")).offer("a", url=plane.url + "/not-yet"))
        wait_for("the download", lambda: list(host.artifact("tools").glob("*.part")))
        host.kill()
        restart(host)
        assert steady(lambda: bool(list(host.artifact("tools").glob("*.part")))), "it is gone on with"
        plane.want()
        wait_for("its end", lambda: not list(host.artifact("tools").glob("*.part")))
        assert "offer_id" not in plane.artifact("tools"), "it didn't fail"


def test_names_without_versions_make_place() -> None:
    """A host has up to 64 artifacts at once; how many it had before doesn't count."""
    with Host([]) as host:

        def come_and_go(number: int) -> None:
            archive = Archive(host.folder, manifest(f"job-{number}", "1"))
            edgectl(host, "activate", str(archive.path))
            edgectl(host, "uninstall", f"job-{number}")
        with concurrent.futures.ThreadPoolExecutor(8) as people:
            list(people.map(come_and_go, range(64)))
        (host.artifact("job-5") / "data/precious").touch()
        edgectl(host, "activate", str(Archive(host.folder, manifest("job-64", "1")).path))
        host.kill()
        restart(host)
        names = [artifact["name"] for artifact in json.loads(edgectl(host, "status", "--output", "json"))["artifacts"]]
        assert names == ["job-64"] and sorted(path.name for path in host.artifact("").iterdir()) == ["job-5", "job-64"], names
        assert (host.artifact("job-5") / "data/precious").exists()


def test_removed_artifacts_make_place_and_stay_removed() -> None:
    """The control plane had offered 64 artifacts, and somebody has removed them; it still has its offers, and one for another."""
    with fleet() as (plane, host):
        offers = [Archive(host.folder, manifest(f"job-{number}", "1")).offer(str(number)) for number in range(65)]
        plane.catch_up()
        plane.want(*offers[:64])
        wait_for("all of them", lambda: sum("version" in artifact for artifact in plane.reports[-1]["artifacts"]) == 64)
        edgectl(host, "uninstall")
        plane.want(*offers)
        plane.wait_runs("job-64", "1")
        assert steady(lambda: [path.parent.name for path in host.artifact("").glob("*/current")] == ["job-64"]), "nothing came back"


if __name__ == "__main__":
    main(globals())
