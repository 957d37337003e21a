"""Artifacts share a small disk, a tmpfs in this program's own mount namespace. The files on it show what has made room."""
import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile
import threading

from support.edge import Archive, ControlPlane, Host, add_file, edgectl, fleet, manifest
from support.harness import Cluster, cli, cli_env, main, wait_for
from agent.own_mounts import enter_own_mounts, tmpfs
from agent.test_edge_fleet import enrol

MIB = 1 << 20
LIMITS = {"free_bytes": MIB, "verify_seconds": 1}
ADVICE = "for an urgent fix delete the previous version"


@contextlib.contextmanager
def small_disk():
    enter_own_mounts()
    with tempfile.TemporaryDirectory() as folder, tmpfs(folder, "size=64m,nr_inodes=2000"):
        yield pathlib.Path(folder)


def leave_free(disk, mebibytes=None, inodes=None):
    about = os.statvfs(disk)
    if mebibytes is not None:
        with open(disk / "filler", "ab") as filler:
            os.posix_fallocate(filler.fileno(), filler.tell(), about.f_bavail * about.f_frsize - mebibytes * MIB)
    for _ in range(0 if inodes is None else about.f_favail - inodes):
        os.close(tempfile.mkstemp(dir=disk, prefix="filler-")[0])


def pack(host, name, version, mebibytes=0, files=0):
    """Its zeros take room only once they are unpacked."""
    def fill(tar):
        add_file(tar, "content", bytes(mebibytes * MIB))
        for number in range(files):
            add_file(tar, f"file-{number}", b"")
    return Archive(host.folder, manifest(name, version), fill)


def pack_noise(host, version, mebibytes=3):
    return Archive(host.folder, manifest("shop", version), lambda tar: add_file(tar, "content", os.urandom(mebibytes * MIB)), "w")


def offer(plane: ControlPlane, archive, **changes):
    wanted = archive.offer(f"offer-{plane.index}", **changes)
    plane.want(wanted)
    return plane.wait_dealt(wanted)


def install(plane, host, name, versions, **size):
    archives = {version: pack(host, name, version, **size) for version in versions}
    for archive in archives.values():
        assert not (said := offer(plane, archive))["failed"], said
    return archives


def on_disk(host, archives):
    return "".join(version for version, archive in archives.items()
                   if (host.artifact(archive.about["name"]) / "versions" / archive.sha256 / "content").exists())


def test_a_release_takes_spare_versions_of_others_but_not_their_way_back():
    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=LIMITS) as (plane, host):
        rules, maps = (install(plane, host, name, "123", mebibytes=6) for name in ("rules", "maps"))
        assert not offer(plane, maps["2"], action="revert")["failed"]
        leave_free(disk, mebibytes=3)
        assert "the disk is full" in offer(plane, pack(host, "shop", "huge", mebibytes=15))["detail"]
        assert "the disk is full" in edgectl(host, "activate", str(pack(host, "cart", "huge", mebibytes=15).path), code=1)
        assert (on_disk(host, rules), on_disk(host, maps)) == ("123", "123"), "it wouldn't have been enough"

        old = host.artifact("rules") / "versions" / rules["1"].sha256 / "content"
        with open(old, "rb") as content, subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[content.fileno()]):
            content.close()
            assert "the disk is full" in offer(plane, pack(host, "shop", "early", mebibytes=10))["detail"]
            assert old.exists(), "a process has it open"
        install(plane, host, "shop", "1", mebibytes=10)
        assert (on_disk(host, rules), on_disk(host, maps)) == ("23", "12"), "maps 3 was rolled back, so its way back is 1"

        plane.want()
        plane.catch_up()
        assert host.stop() == 0
        host.start()
        host.wait_well("rules")
        assert [version["version"] for version in host.about("rules")["versions"]] == ["3", "2"]
        assert "rules 2 is active" in edgectl(host, "revert", "rules")


def test_inodes_are_counted_and_some_stay_free():
    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=LIMITS) as (plane, host):
        rules = install(plane, host, "rules", "123", files=200)
        leave_free(disk, inodes=150)  # 100 of them are kept free
        assert "too few free inodes" in offer(plane, pack(host, "shop", "huge", files=400))["detail"]
        assert on_disk(host, rules) == "123"
        install(plane, host, "shop", "1", files=100)
        assert on_disk(host, rules) == "23" and os.statvfs(disk).f_favail >= 100
        assert (host.artifact("rules") / "archives" / rules["2"].sha256).exists(), "an archive frees next to no inodes"


def test_a_download_and_a_prefetch_take_spare_versions():
    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=LIMITS | {"versions": 4}) as (plane, host):
        rules = install(plane, host, "rules", "1234", mebibytes=8)
        leave_free(disk, mebibytes=2)
        assert not (said := offer(plane, pack_noise(host, "1")))["failed"], said
        assert on_disk(host, rules) == "234"
        coming = {name: value for name, value in pack_noise(host, "2").offer("").items() if name in ("name", "version", "url", "sha256")}
        plane.answer = lambda *request: {**ControlPlane.answer(plane, *request), "prefetches": [coming]}
        plane.catch_up()  # the request that was open has had the old answer
        plane.answer_now()
        host.wait_logged("ahead of its turn")
        assert "not fetched" not in host.log() and on_disk(host, rules) == "34"


def test_an_artifact_in_a_long_check_gives_room_to_an_upload():
    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=LIMITS) as (plane, host):
        rules = install(plane, host, "rules", "123", mebibytes=8)
        go = host.folder / "go"
        check = ["/bin/sh", "-c", f"until [ -e {go} ]; do sleep 0.1; done"]
        slow = Archive(host.folder, manifest("rules", "4"), mode="w")
        with tarfile.open(slow.path, "w") as tar:  # without the sample worker, which may be large
            add_file(tar, "artifact.yaml", json.dumps(manifest("rules", "4", check=check)).encode())
        plane.want(wanted := slow.offer("slow"))
        wait_for("the check", lambda: host.about("rules")["doing"] == "checking")
        leave_free(disk, mebibytes=2)
        assert "shop 1 is active" in edgectl(host, "activate", str(pack_noise(host, "1").path))
        assert on_disk(host, rules) == "23" and host.about("rules")["doing"] == "checking"
        go.touch()
        assert not plane.wait_dealt(wanted)["failed"]


def test_a_release_leaves_the_previous_version_until_a_person_deletes_it():
    def find_advice():
        checks = host.read("/v1/doctor")["checks"]
        return next((check["mend"] for check in checks if check["name"] == "room for rules"), None)

    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=LIMITS) as (plane, host):
        rules = install(plane, host, "rules", "12", mebibytes=6)
        leave_free(disk, mebibytes=3)
        advice = wait_for("the warning", find_advice)
        fix = pack(host, "rules", "3", mebibytes=6)
        for refusal in offer(plane, fix)["detail"], edgectl(host, "activate", str(fix.path), code=1):
            assert ADVICE in refusal, refusal
        assert on_disk(host, rules) == "12"

        shutil.rmtree(re.search(r"way back to 1: delete (\S+)", advice)[1])
        wait_for("the agent to notice", lambda: [kept["version"] for kept in host.about("rules")["versions"]] == ["2"])
        assert not (host.artifact("rules") / "archives" / rules["1"].sha256).exists()
        assert not (said := offer(plane, fix))["failed"], said
        assert not (said := offer(plane, rules["1"], action="revert"))["failed"], said
        assert on_disk(host, rules) == "1", "a rollback downloads it again, and may take the previous version for that"


def test_a_guessed_size_deletes_no_version():
    class Unsized(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            with contextlib.suppress(OSError):
                self.wfile.write(large.path.read_bytes())

        def log_message(self, *_):
            pass

    limits = LIMITS | {"archive_bytes": 7 * MIB}
    with small_disk() as disk, fleet(state_dir=str(disk / "state"), limits=limits) as (plane, host):
        rules = install(plane, host, "rules", "123", mebibytes=14)
        large = pack_noise(host, "1", mebibytes=6)
        leave_free(disk, mebibytes=3)
        with http.server.HTTPServer(("127.0.0.1", 0), Unsized) as server:
            threading.Thread(target=server.handle_request, daemon=True).start()
            assert ADVICE in offer(plane, large, url=f"http://127.0.0.1:{server.server_port}/")["detail"]
        assert on_disk(host, rules) == "123"
        assert not (said := offer(plane, large))["failed"], said
        assert on_disk(host, rules) == "23"


def test_an_uploaded_archive_gets_room_by_its_real_size():
    def release(version, mebibytes):
        path = pack_noise(host, version, mebibytes).path
        return cli(cli_env(cluster), "release", str(path), "--prove", "1s", "--wait", "60s", check=False, timeout_s=90)

    with small_disk() as disk, Cluster(1) as cluster:
        cluster.make_people_admins()
        with Host([cluster.nodes[0].url], state_dir=str(disk / "state"), limits=LIMITS, **enrol(cluster, "web-1")) as host:
            rules = {version: pack(host, "rules", version, mebibytes=15 if version == "1" else 0) for version in "123"}
            for archive in rules.values():
                edgectl(host, "activate", str(archive.path))
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            leave_free(disk, mebibytes=4)
            ended = release("huge", 12)
            assert ADVICE in ended.stdout + ended.stderr and on_disk(host, rules) == "123", ended
            ended = release("tight", 8)
            assert ended.returncode == 0 and on_disk(host, rules) == "23", ended


def test_status_warns_before_a_release_fails():
    def status():
        return cli(cli_env(cluster), "status", check=False).stdout

    def is_warned():
        return any(row["id"] == "hosts/no_room" for row in cluster.wait_leader().ask("GET", "/v1/attention").json()["items"])

    with small_disk() as disk, Cluster(1) as cluster:
        cluster.make_people_admins()
        with Host([cluster.nodes[0].url], state_dir=str(disk / "state"), limits=LIMITS, **enrol(cluster, "web-1")) as host:
            edgectl(host, "activate", str(pack(host, "rules", "1", mebibytes=6).path))
            leave_free(disk, mebibytes=5)
            wait_for("the warning", is_warned)
            assert "has no disk space for the next release: web-1" in status()
            assert "room for rules" in edgectl(host, "doctor", code=1)
            (disk / "filler").unlink()
            wait_for("its end", lambda: not is_warned())


if __name__ == "__main__":
    main(globals())
