"""What edged does with archives that it had better not run, and with workers that don't behave.

Each is offered to a host on which a good version runs. It must be refused for the right reason, leave nothing behind, and the good
version must go on.
"""
import contextlib
import hashlib
import http.server
import io
import json
import os
import pathlib
import subprocess
import tarfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from support.edge import Archive, ControlPlane, Host, Json, add_file, edgectl, fleet, get, manifest, steady
from support.harness import BIN, Skip, main, wait_for
from support.network import free_port


def add_link(tar: tarfile.TarFile, name: str, target: str, kind: bytes = tarfile.SYMTYPE) -> None:
    entry = tarfile.TarInfo(name)
    entry.type, entry.linkname = kind, target
    tar.addfile(entry)


def refuse(plane: Any, host: Host, offer: Json, *reasons: str) -> None:
    """The offer fails for one of the reasons, and what runs isn't touched."""
    plane.want(offer)
    plane.wait_dealt(offer)
    # A worker that forks away may answer its probe before its end is noticed: then it goes after three tries.
    said = wait_for(f"{offer['offer_id']} to fail", lambda: (said := plane.artifact(offer["name"]))["failed"] and said)
    assert any(reason in said["detail"] for reason in reasons), (offer["offer_id"], said)
    plane.wait_runs(offer["name"], "good")
    left = sorted(path.name for path in (host.artifact(offer["name"]) / "versions").iterdir())
    assert len(left) == 1 and not list(host.artifact(offer["name"]).glob("*.part")), left


def begin(plane: Any, host: Host, name: str = "tools") -> Archive:
    good = Archive(host.folder, manifest(name, "good"))
    plane.want(good.offer("good"))
    plane.wait_runs(name, "good")
    return good


def test_archives_that_reach_out() -> None:
    outside = pathlib.Path(f"/tmp/edged-outside-{os.getpid()}")

    def through_a_link(tar: tarfile.TarFile) -> None:
        add_link(tar, "sub", ".")
        add_file(tar, "sub/x", b"x")

    def hard_link_to_a_link(tar: tarfile.TarFile) -> None:
        add_link(tar, "a/b/link", "../..")
        add_link(tar, "link", "a/b/link", tarfile.LNKTYPE)

    hostile: dict[str, tuple[Callable[[tarfile.TarFile], None], str]] = {
        "absolute": (lambda tar: add_file(tar, str(outside), b"x"), "is an absolute path"),
        "up": (lambda tar: add_file(tar, f"a/../../../../../../..{outside}", b"x"), "leads out of its folder"),
        "link": (lambda tar: add_link(tar, "out", "/etc"), "link to an absolute path"),
        "link-up": (lambda tar: add_link(tar, "a/out", "../../b"), "link out of the archive's folder"),
        "link-round": (lambda tar: add_link(tar, "out", "a/b/.."), '".." behind a name'),
        "through-link": (through_a_link, "below what is no folder"),
        "hard-link": (lambda tar: add_link(tar, "out", "/etc/passwd", tarfile.LNKTYPE), "is an absolute path"),
        "hard-link-link": (hard_link_to_a_link, "another name for what is no file"),
        "device": (lambda tar: add_link(tar, "null", "", tarfile.CHRTYPE), "a device"),
        "pipe": (lambda tar: add_link(tar, "pipe", "", tarfile.FIFOTYPE), "a pipe"),
        "twice": (lambda tar: add_file(tar, "artifact.yaml", b"name: other"), "twice"),
    }
    with fleet() as (plane, host):
        begin(plane, host)
        for name, (fill, reason) in hostile.items():
            refuse(plane, host, Archive(host.folder, manifest("tools", name), fill).offer(name), reason)
        assert not outside.exists()


def test_python_environment_with_holes_arrives_as_it_was() -> None:
    """Its interpreter is the host's, by an absolute link. GNU tar leaves holes out of the archive: one at a file's end counts, too."""
    with fleet(links_to=["/usr/bin"]) as (plane, host):
        source, archive = host.folder / "source", host.folder / "made.tar.gz"
        (source / "bin").mkdir(parents=True)
        (source / "artifact.yaml").write_text("name: tools\nversion: '1'\n")
        (source / "bin/python").symlink_to("/usr/bin/python3")
        for name, start in (("hole", b""), ("tail", b"x" * 8192)):
            (source / name).write_bytes(start)
            os.truncate(source / name, 1 << 20)
        build = [str(BIN / "autonomy"), "artifact", "build", str(source), "--archive", str(archive)]
        for number, command in enumerate((build, ["tar", "-C", str(source), "-S", "-czf", str(archive), "."])):
            subprocess.run(command, check=True, capture_output=True)
            offer = {"offer_id": str(number), "name": "tools", "version": "1", "url": f"file://{archive}", "sha256": None, "signature": None,
                     "action": "activate"}
            plane.want(offer)
            assert not plane.wait_dealt(offer)["failed"], plane.artifact("tools")
            current = host.artifact("tools") / "current"
            assert os.readlink(current / "bin/python") == "/usr/bin/python3"
            assert all((current / name).read_bytes() == (source / name).read_bytes() for name in ("hole", "tail")), command
            edgectl(host, "uninstall", "tools")


def test_archives_that_grow() -> None:
    def many_files(tar: tarfile.TarFile) -> None:
        for i in range(3000):
            tar.addfile(tarfile.TarInfo(f"f/{i}"))

    with fleet(limits={"files": 2000, "unpacked_bytes": 64 << 20, "archive_bytes": 8 << 20}) as (plane, host):
        begin(plane, host)
        refuse(plane, host, Archive(host.folder, manifest("tools", "files"), many_files).offer("files"), "more than 2000 files")
        bomb = Archive(host.folder, manifest("tools", "bomb"), lambda tar: add_file(tar, "zeros", bytes(40 << 20)))
        assert bomb.path.stat().st_size * 100 < 40 << 20
        refuse(plane, host, bomb.offer("bomb"), "100 times its size")
        noise = Archive(host.folder, manifest("tools", "large"), lambda tar: add_file(tar, "noise", os.urandom(9 << 20)))
        refuse(plane, host, noise.offer("large"), "limits.archive_bytes")


def test_archives_that_are_not_what_was_offered() -> None:
    with fleet() as (plane, host):
        good = begin(plane, host)
        other = Archive(host.folder, manifest("tools", "other"))
        refuse(plane, host, other.offer("digest", sha256=good.sha256[::-1]), "was offered")
        refuse(plane, host, other.offer("version", version="another"), "the archive holds tools other")
        refuse(plane, host, other.offer("gone", url=f"file://{host.folder}/nothing"), "download of")
        broken = host.folder / "broken"
        broken.write_bytes(other.path.read_bytes()[:-200])
        digest = hashlib.sha256(broken.read_bytes()).hexdigest()
        refuse(plane, host, other.offer("broken", url=f"file://{broken}", sha256=digest), "can't be read")
        broken.write_bytes(b"no archive at all")
        digest = hashlib.sha256(broken.read_bytes()).hexdigest()
        refuse(plane, host, other.offer("text", url=f"file://{broken}", sha256=digest), "can't be read")
        bare = host.folder / "bare.tar"
        with tarfile.open(bare, "w") as tar:
            add_file(tar, "x", b"x")
        digest = hashlib.sha256(bare.read_bytes()).hexdigest()
        refuse(plane, host, other.offer("bare", url=f"file://{bare}", sha256=digest), "artifact.yaml")


def test_nothing_unsigned_runs_on_a_host_with_keys() -> None:
    def autonomy(*arguments: str) -> Json:
        run = subprocess.run([str(BIN / "autonomy"), "artifact", *arguments, "--output", "json"], capture_output=True, text=True, check=True)
        made: Json = json.loads(run.stdout)
        return made

    keys = Host([])
    public = {name: autonomy("keygen", str(keys.folder / name))["public_key"] for name in ("ours", "theirs")}
    with fleet(trusted_keys=[public["ours"]]) as (plane, host):
        for number, key in (("good", "ours"), ("foreign", "theirs"), ("unsigned", "")):
            source = host.folder / number
            source.mkdir()
            (source / "artifact.yaml").write_text(f"name: tools\nversion: {number}\n")
            archive = host.folder / f"{number}.tar.gz"
            made = autonomy("build", str(source), "--archive", str(archive), *(["--sign", str(keys.folder / key)] if key else []))
            offer = {"offer_id": number, "name": "tools", "version": number, "url": f"file://{archive}", "sha256": made["sha256"],
                     "signature": made["signature"], "action": "activate"}
            if number == "good":
                plane.want(offer)
                plane.wait_runs("tools", "good")
                good = offer
            else:
                refuse(plane, host, offer, "isn't signed by any", "isn't signed;")
                refuse(plane, host, {**offer, "offer_id": f"{number}-2", "signature": good["signature"]}, "isn't signed by any")
        command = [str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "activate"]
        by_hand = [subprocess.run([*command, str(host.folder / f"{number}.tar.gz")], capture_output=True, text=True, check=False)
                   for number in ("unsigned", "foreign", "good")]
        assert [run.returncode for run in by_hand] == [1, 1, 0] and "isn't signed" in by_hand[0].stderr, by_hand
    keys.__exit__(None, None, None)


def test_failed_download_shows_no_password() -> None:
    """What is told of it goes to the agent's log, to the control plane, and from there to everybody who may look at hosts."""
    with fleet(limits={"fetch_seconds": 1}) as (plane, host):
        url = plane.url.replace("://", "://deploy:s3cret@")
        for number, wrong in enumerate((f"{url}/none.tgz?proof=s3cret", url.replace("s3cret", "s3cret/"), url.replace("://", ":/"))):
            offer = Archive(host.folder, manifest("tools", "1")).offer(str(number), url=wrong)
            plane.want(offer)
            said = plane.wait_dealt(offer)
            assert said["failed"] and "download of" in said["detail"] and "s3cret" not in said["detail"] + host.log(), said


def test_download_that_trickles_ends() -> None:
    """A byte comes now and then, so the server isn't silent; but it isn't done within limits.fetch_seconds either."""
    class Trickles(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
            pass

        def do_GET(self) -> None:  # pylint: disable=invalid-name
            self.send_response(200)
            self.send_header("Content-Length", "1000000")
            self.end_headers()
            with contextlib.suppress(OSError):
                while True:
                    self.wfile.write(b"x")
                    time.sleep(0.1)

    with fleet(limits={"fetch_seconds": 2}) as (plane, host):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Trickles)
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        offer = Archive(host.folder, manifest("tools", "1")).offer("1", url=f"http://127.0.0.1:{server.server_address[1]}/a.tar.gz")
        plane.want(offer)
        said = plane.wait_dealt(offer)
        assert said["failed"] and "limits.fetch_seconds" in said["detail"] and "timed out" in said["detail"], said
        server.shutdown()
        server.server_close()


def test_half_a_download_is_gone_on_with() -> None:
    ranges: list[str | None] = []

    class Halves(http.server.BaseHTTPRequestHandler):
        content = b""

        def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
            pass

        def do_GET(self) -> None:  # pylint: disable=invalid-name
            asked = self.headers["Range"]
            ranges.append(asked)
            begin_at = int(asked.split("=")[1].rstrip("-")) if asked else 0
            self.send_response(206 if asked else 200)
            self.send_header("Content-Length", str(len(self.content) - begin_at))
            if asked:
                self.send_header("Content-Range", f"bytes {begin_at}-{len(self.content) - 1}/{len(self.content)}")
            self.end_headers()
            end_at = len(self.content) // 2 if not asked else len(self.content)
            self.wfile.write(self.content[begin_at:end_at])

    with fleet() as (plane, host):
        archive = Archive(host.folder, manifest("tools", "1"), lambda tar: add_file(tar, "noise", os.urandom(1 << 20)))
        Halves.content = archive.path.read_bytes()
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Halves)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        plane.want(archive.offer("1", url=f"http://127.0.0.1:{server.server_address[1]}/a.tar.gz"))
        plane.wait_runs("tools", "1")
        assert ranges == [None, f"bytes={len(Halves.content) // 2}-"], ranges
        server.shutdown()
        server.server_close()


@contextlib.contextmanager
def small_disk() -> Iterator[tuple[ControlPlane, Host]]:
    """A host whose state has 24 MB, of which 4 stay free."""
    folder = pathlib.Path(f"/tmp/edged-small-{os.getpid()}")
    folder.mkdir()
    run = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=24m", "tmpfs", str(folder)], capture_output=True, text=True, check=False)
    if run.returncode:
        folder.rmdir()
        raise Skip(f"a small file system can't be mounted here: {run.stderr.strip()}")
    try:
        with fleet(state_dir=str(folder / "state"), limits={"free_bytes": 4 << 20}) as (plane, host):
            yield plane, host
    finally:
        subprocess.run(["umount", str(folder)], check=False)
        folder.rmdir()


def test_full_disk_refuses_and_keeps_what_runs() -> None:
    with small_disk() as (plane, host):
        begin(plane, host)
        large = Archive(host.folder, manifest("tools", "large"), lambda tar: add_file(tar, "noise", os.urandom(30 << 20)))
        refuse(plane, host, large.offer("download"), "the disk is full")
        zeros = Archive(host.folder, manifest("tools", "zeros"), lambda tar: add_file(tar, "zeros", bytes(15 << 20) + os.urandom(6 << 20)))
        refuse(plane, host, zeros.offer("unpacking"), "the disk is full")


def test_old_versions_make_room_for_a_new_one() -> None:
    """Each has 4 MB, packed and unpacked: there is room for three versions and one archive."""
    with small_disk() as (plane, host):
        for number in "12345":
            archive = Archive(host.folder, manifest("tools", number), lambda tar: add_file(tar, "noise", os.urandom(4 << 20)))
            plane.want(archive.offer(number))
            said = plane.wait_dealt({"offer_id": number, "name": "tools"})
            assert not said["failed"], said
        assert host.wait_logged("an old version makes room")
        plane.catch_up()  # `revert` counts from the offer until the host has dropped that
        edgectl(host, "revert", "tools")
        plane.wait_runs("tools", "4")


def test_old_versions_make_room_for_what_a_person_brings() -> None:
    with small_disk() as (_, host):
        for number in "12345":
            archive = Archive(host.folder, manifest("tools", number), lambda tar: add_file(tar, "noise", os.urandom(4 << 20)))
            assert f"tools {number} is active" in edgectl(host, "activate", str(archive.path))
        assert "tools 4 is active" in edgectl(host, "revert", "tools")


def test_version_that_never_fits_costs_no_old_one() -> None:
    """Its archive is too large, or only what it unpacks to; a control plane offers it, or a person brings it."""
    def bring(content: bytes, number: str) -> Archive:
        return Archive(host.folder, manifest("tools", number), lambda tar: add_file(tar, "content", content))

    with small_disk() as (plane, host):
        for number in "123":
            plane.want(bring(os.urandom(2 << 20), number).offer(number))
            plane.wait_runs("tools", number)
        for number, content in (("large", os.urandom(30 << 20)), ("zeros", bytes(16 << 20) + os.urandom(3 << 20))):
            archive = bring(content, number)
            offer = archive.offer(number)
            plane.want(offer)
            said = plane.wait_dealt(offer)
            assert said["failed"] and "the disk is full" in said["detail"], said
            assert "the disk is full" in edgectl(host, "activate", str(archive.path), code=1)
        assert "makes room" not in host.log()
        assert len(list((host.artifact("tools") / "archives").iterdir())) == 3
        edgectl(host, "revert", "tools", "1")


def test_checks_and_workers_that_do_not_end() -> None:
    with fleet(limits={"check_seconds": 1}) as (plane, host):
        port = free_port()
        good = Archive(host.folder, manifest("web", "good", port, ("--ignore-term",), stop_after="300ms"))
        plane.want(good.offer("good"))
        plane.wait_runs("web", "good")
        worker = host.processes()
        hangs = Archive(host.folder, manifest("web", "hangs", port, check=["bin/worker", "--self-test=600000"]))
        refuse(plane, host, hangs.offer("hangs"), "limits.check_seconds")
        assert host.processes() == worker
        for name, arguments, reason in (("forks", ("--fork-away",), "stay in the foreground"), ("missing", (), "can't be started")):
            about = manifest("web", name, port, arguments)
            if name == "missing":
                about["worker"]["command"][0] = "bin/nothing"
            refuse(plane, host, Archive(host.folder, about).offer(name), reason)
            assert steady(lambda: len(host.processes()) == 1), "what forked away is gone"
            assert get(port).startswith("web good")
        # A worker that ignores SIGTERM was ended each time, and its port is free again.
        plane.want(Archive(host.folder, manifest("web", "next", port)).offer("next"))
        plane.wait_runs("web", "next")
        assert wait_for("one worker", lambda: len(host.processes()) == 1)


def test_names_beyond_ascii_and_every_compression() -> None:
    with fleet() as (plane, host):
        for mode in ("w:", "w:gz", "w:bz2", "w:xz"):
            number = mode[2:] or "plain"
            archive = Archive(host.folder, manifest("tools", number), lambda tar: add_file(tar, "übung/日本", io.BytesIO(b"x").getvalue()), mode)
            plane.want(archive.offer(number))
            plane.wait_runs("tools", number)
            assert (host.artifact("tools") / "current/übung/日本").read_bytes() == b"x"


if __name__ == "__main__":
    main(globals())
