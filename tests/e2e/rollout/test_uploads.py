"""The cluster carries the archive: uploads, copies between nodes, downloads, and what goes wrong on the way."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import tarfile
import time

from support.edge import Archive, Host, add_file, manifest
from support.harness import BIN, Cluster, Skip, cli, cli_env, main, wait_for
from support.resident import peak_mib, without_huge_pages
from agent.test_edge_fleet import enrol, fleet
from rollout.test_release import pack_rules, release, run, versions

MIB = 1 << 20


def pack_large(cluster, version, mib):
    return Archive(cluster.folder, manifest("rules", version), lambda tar: add_file(tar, "content", os.urandom(MIB) * mib), "w")


def stored(node, archive, kind="."):
    return node.data / "files" / f"{archive.sha256}{kind}rules"


def start_release(cluster, archive):
    return subprocess.Popen([BIN / "autonomy", "release", archive.path, "--prove", "1s", "--wait", "3m"], env=cli_env(cluster))


def wait_everywhere(cluster, archive):
    wait_for("a copy at each node", lambda: all(stored(node, archive).exists() for node in cluster.nodes))


def late_host(cluster, name, node):
    return Host([node.url], name=name, listed_urls_only=True, **enrol(cluster, name))


def test_nodes_are_killed_during_the_upload_and_the_download():
    with fleet(2, secure=True, extra="files: {bytes_per_s: 1MiB}\n") as (cluster, hosts):
        archive = pack_large(cluster, "1", 3)
        with start_release(cluster, archive) as job:
            first = wait_for("the upload", lambda: next((node for node in cluster.nodes if stored(node, archive, "-").exists()), None))
            first.kill()
            wait_for("the plan", lambda: cluster.wait_leader().ask("GET", "/v1/rollouts/rules-1").status == 200)
            assert all(stored(node, archive).exists() for node in cluster.nodes if node is not first), "a majority has it before the plan"
            first.start()
            wait_for("a download", lambda: any(list(host.artifact("rules").glob("*.part")) for host in hosts))
            second = next(node for node in cluster.nodes if node is not first)
            second.kill()
        assert job.returncode == 0
        second.start()
        wait_for("both hosts", lambda: versions(hosts) == ["1", "1"])
        wait_everywhere(cluster, archive)


def test_corrupt_and_lost_files_come_back():
    with fleet(1) as (cluster, hosts):
        archive, node = pack_large(cluster, "1", 1), cluster.nodes[1]
        release(cluster, archive)
        wait_everywhere(cluster, archive)
        with open(stored(node, archive), "r+b") as file:
            file.write(b"rot")
        with late_host(cluster, "late-1", node) as host:
            wait_for("the version", lambda: versions([host]) == ["1"])
        assert node.wait_logged("a stored archive is corrupt") and stored(node, archive).read_bytes() == archive.path.read_bytes()
        for each in cluster.nodes:
            shutil.rmtree(each.data / "files")  # as after a restore
        with late_host(cluster, "late-2", node) as host:
            wait_for("the reason", lambda: b"uploads it again" in node.ask("GET", "/v1/hosts/late-2").body)
            release(cluster, archive)
            wait_for("the version", lambda: versions([host]) == ["1"])


def test_limits_refuse_before_anything_is_sent():
    with fleet(1, nodes=1, extra="files: {bytes: 3MiB, total_bytes: 4MiB}\n") as (cluster, hosts):
        node = cluster.nodes[0]
        for words in (), ("--dry-run",):
            assert "files.bytes allows 3" in release(cluster, pack_large(cluster, "1", 4), *words, code=1)
        release(cluster, pack_large(cluster, "2", 2), "--dry-run")
        assert not (node.data / "files").exists()
        release(cluster, pack_large(cluster, "2", 2))
        assert "files.total_bytes" in release(cluster, pack_large(cluster, "3", 2), code=1)
        assert len(list((node.data / "files").iterdir())) == 1 == len(node.ask("GET", "/v1/rollouts").json()["items"])


def test_disk_that_fills_during_an_upload_loses_nothing():
    with fleet(1, nodes=1, extra="reserve_bytes: 1MiB\n") as (cluster, hosts):
        archive, node = pack_large(cluster, "2", 2), cluster.nodes[0]
        (node.data / "files").mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", node.data / "files"], check=False).returncode != 0:
            raise Skip("NOT CHECKED: a small disk can't be mounted")
        try:
            release(cluster, pack_large(cluster, "1", 1))
            content, filler = archive.path.read_bytes(), node.data / "files/filler"
            assert node.ask("PUT", f"/v1/artifacts/rules/files/{archive.sha256}?bytes={len(content)}", content[:1000]).status == 200
            filler.write_bytes(bytes(shutil.disk_usage(filler.parent).free))
            assert re.search("disk|space", release(cluster, archive, code=1)) and versions(hosts) == ["1"]
            filler.unlink()
            release(cluster, archive)
        finally:
            subprocess.run(["umount", "--lazy", node.data / "files"], check=True)


def test_upload_that_was_cut_off_continues():
    with fleet(1, nodes=1) as (cluster, hosts):
        archive, node = pack_large(cluster, "1", 1), cluster.nodes[0]
        content = archive.path.read_bytes()
        route = f"/v1/artifacts/rules/files/{archive.sha256}?bytes={len(content)}"
        assert node.ask("PUT", route, b"wrong").json()["received"] == 5
        assert node.ask("PUT", f"{route}&offset=9", b"a gap").json()["received"] == 5
        assert "instead of" in release(cluster, archive, code=1), "it continued after the five bytes"
        assert node.ask("PUT", route, content[:1000]).json()["received"] == 1000
        release(cluster, archive)
        assert versions(hosts) == ["1"]
        for path in (f"/v1/artifacts/rules/files/{name}" for name in ("..?bytes=1", "0" * 64, "0" * 64 + "?bytes=1")):
            assert node.ask("PUT", path, b"xy").status in (400, 404, 422), path


def test_any_node_takes_a_chunk_but_copies_bad_bytes_only_once():
    with Cluster(2) as cluster:
        archive, (first, second) = pack_large(cluster, "1", 0), cluster.nodes
        content, route = archive.path.read_bytes(), f"/v1/artifacts/rules/files/{archive.sha256}"

        def put(node, offset, chunk):
            return node.ask("PUT", f"{route}?bytes={len(content)}&offset={offset}", chunk)

        put(first, 0, b"wrong")
        wait_for("the second chunk", lambda: put(second, 5, content[5:9]).json()["received"] == 9)
        assert second.ask("GET", route).status == 404, "hosts get only whole files"
        assert b"instead of" in put(second, 9, content[9:]).body
        assert put(second, 5, content[5:9]).json()["received"] == 0
        assert put(second, 0, content).json()["stored"]


def pack_scripts(cluster, version, symlinks=None, **about):
    def fill(tar):
        for name, line in ("good", "#!/bin/sh"), ("crlf", "#!/bin/sh\r"), ("env", "#!/usr/bin/env sh\r"), ("bom", "\ufeff#!/bin/sh"):
            add_file(tar, f"bin/{name}", f"{line}\nexit 0\n".encode(), 0o755)
        add_file(tar, "bin/perl", b"#!/usr/bin/perl -w\r\nexit 0;\r\n", 0o755)
        add_file(tar, "bin/plain", b"#!/bin/sh\n")
        for name, target in {"sbin": "bin", "link": "sbin/good", "dangling": "bin/none", "loop": "loop", **(symlinks or {})}.items():
            add_file(tar, name, b"", type=tarfile.SYMTYPE, linkname=target)
    return Archive(cluster.folder, {**manifest("rules", version), **about}, fill, "w")


def test_broken_archives_are_refused_before_the_upload():
    with fleet(1, nodes=1) as (cluster, _):
        def check_refused(archive, cause):
            for words in (), ("--dry-run",), ("--url", f"file://{archive.path}"):
                assert cause in release(cluster, archive, *words, code=1)

        for mode in "w", "w:gz":
            archive = Archive(cluster.folder, manifest("rules", "1"), lambda tar: add_file(tar, "content", os.urandom(MIB)), mode)
            os.truncate(archive.path, MIB - 1000)
            check_refused(archive, "runcated")
        for program, cause in (("bin/none", "isn't in the archive"), ("./dangling", "isn't in the archive"), ("./loop", "isn't in the archive"),
                               ("./bin", "is a folder"), ("sbin/plain", "isn't executable"), ("bin/crlf", "has Windows"),
                               ("bin/env", "has Windows")):
            check_refused(pack_scripts(cluster, "1", worker={"command": [program]}), f"worker.command: {program} {cause}")
        for hook in "check", "before", "apply":
            check_refused(pack_scripts(cluster, "1", **{hook: ["bin/plain"]}), f"{hook}: bin/plain isn't executable")
        check_refused(pack_scripts(cluster, "1", apply=["true"], probe={"command": ["bin/crlf"]}), "probe.command: bin/crlf")
        check_refused(pack_scripts(cluster, "1", check=["true"], worker={"command": ["bin/plain"]}), "isn't executable")
        node = cluster.nodes[0]
        assert not (node.data / "files").exists() and node.ask("GET", "/v1/rollouts").json()["items"] == []


def test_archives_that_may_work_are_released():
    with fleet(1, nodes=1) as (cluster, hosts):
        def list_warnings(archive, tmpdir=cluster.folder):
            done = cli({**cli_env(cluster), "TMPDIR": str(tmpdir)}, "release", str(archive.path), "--dry-run", "--output", "json", timeout_s=180)
            assert not list(cluster.folder.glob("autonomy-check-*"))
            return "\n".join(warning for warning in json.loads(done.stdout)["warnings"] if warning in done.stderr)

        for program in "true", "/opt/none", "bin/${ARCH}", "../../data/tool", "./link", "via/tool":
            assert not list_warnings(pack_scripts(cluster, "1", {"host": "/opt/none", "via": "host/bin"}, check=[program])), program
        assert not list_warnings(pack_scripts(cluster, "1", {"host": "/opt/none"}, links=[{"from": "host/a", "to": "/opt/a"}]))
        assert "wasn't checked" in list_warnings(pack_scripts(cluster, "1"), cluster.folder / "none")
        assert "hold: bin/none" in list_warnings(pack_scripts(cluster, "1", hold=["bin/none"]))

        def fill(tar):
            entry = tarfile.TarInfo(".")  # counts as a file does, and is quick to unpack
            entry.type = tarfile.DIRTYPE
            tar.fileobj.write(entry.tobuf() * 110_000)

        assert re.search("110001 files.*limits.files", list_warnings(Archive(cluster.folder, manifest("rules", "1"), fill, "w")))
        made = pack_scripts(cluster, "2", check=["sh", "-c", "cp bin/good made; chmod +x bin/plain"], before=["bin/plain"], apply=["./made"])
        assert "warning: apply: ./made isn't in the archive" in release(cluster, made) and versions(hosts) == ["2"]
        said = release(cluster, pack_scripts(cluster, "3", check=["bin/perl"], before=["bin/bom"]))
        assert "CRLF" in said and "byte order mark" in said and versions(hosts) == ["3"]


def test_only_files_that_may_be_needed_are_kept():
    with fleet(1, nodes=1, extra="files: {bytes: 1MiB}\n") as (cluster, hosts):
        archives, node = [pack_rules(hosts[0], str(version)) for version in range(7)], cluster.nodes[0]
        for archive in archives[:6]:
            release(cluster, archive)
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        release(cluster, archives[6], "--start-at", "2h", code=11)
        node.stop()
        for archive in archives[1:]:
            os.utime(stored(node, archive), (1, 1))
        os.utime(stored(node, archives[0]), (time.time() - 13 * 86400,) * 2)
        node.start()
        wait_for("the sweep", lambda: node.log().count("deleted an archive") == 2)
        assert [version for version, archive in enumerate(archives) if stored(node, archive).exists()] == [0, 2, 3, 4, 6]
        assert "no node has the archive of 1" in run(cluster, "rollout", "undo", "rules", "--to", "1", code=1)
        assert "goes from 4 to 0" in run(cluster, "rollout", "undo", "rules", "--to", "0", "--dry-run")
        node.stop()
        node.config.write_text(node.config.read_text().replace("bytes: 1MiB", "bytes: 1MiB, total_bytes: 2MiB"))
        node.start()
        wait_for("the spare file to make room", lambda: not stored(node, archives[0]).exists())
        assert "nothing new is released" in release(cluster, archives[1], code=10)
        run(cluster, "rollout", "undo", "rules", "--to", "1", "--wait")
        assert versions(hosts) == ["1"]


def upload(cluster, archive):
    return cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "artifact", "upload", str(archive.path), check=False, timeout_s=180)


def make_old(cluster, *archives):
    for archive in archives:
        wait_everywhere(cluster, archive)
        for node in cluster.nodes:
            os.utime(stored(node, archive), (time.time() - 86400,) * 2)


def test_spare_archive_makes_room_for_a_fix_but_an_uninstalled_service_keeps_its_ways_back():
    """Three archives fit, and two nodes must have each. No node restarts, so no timer helps."""
    with fleet(1, nodes=2, extra="files: {bytes: 1100KiB, total_bytes: 3500KiB}\n") as (cluster, hosts):
        first, last, waiting, late = (pack_large(cluster, version, 1) for version in "1234")
        fix = Archive(cluster.folder, manifest("fix", "1"), lambda tar: add_file(tar, "content", os.urandom(MIB)), "w")
        node, other = cluster.nodes
        assert upload(cluster, waiting).returncode == 0
        for archive in first, last:
            release(cluster, archive)

        def list_warned():
            return sorted(row["id"] for row in node.ask("GET", "/v1/attention").json()["items"] if row["condition"] == "archives_full")

        run(cluster, "release", "--remove", "rules", "--prove", "1s", "--yes")
        wait_for("the warnings", lambda: list_warned() == ["uploads/n1", "uploads/n2"])
        assert "running out of room for archives" in cli(cli_env(cluster), "status", check=False).stdout
        wait_for("the count", lambda: b"\nautonomy_archives 3\n" in node.ask("GET", "/metrics").body)
        assert b'autonomy_node_warning{kind="archives_full"} 1' in node.ask("GET", "/metrics").body
        for archive in waiting, first:
            wait_everywhere(cluster, archive)
        wait_for("the nodes to stop renewing each other's copies",
                 lambda: all(stored(each, archive).stat().st_mtime < time.time() - 6 for each in cluster.nodes for archive in (waiting, first)))
        make_old(cluster, last, first, waiting)
        release(cluster, fix, "--dry-run")
        assert all(stored(each, waiting).exists() for each in cluster.nodes)
        release(cluster, fix)
        assert "files.total_bytes" in upload(cluster, late).stderr
        for each in cluster.nodes:
            assert [stored(each, archive).exists() for archive in (first, last, waiting)] == [True, True, False]
        run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        assert versions(hosts) == ["2"]
        changes = " ".join(cli(cli_env(cluster), "status", "rules", check=False).stdout.partition("Recent changes")[2].split())
        assert "The removal of rules was rolled back" in changes and "The removal of rules was started by" in changes, changes
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--yes", "--wait")
        assert versions(hosts) == ["1"]
        other.kill()
        wait_for("the node to be stale", lambda: b"\nautonomy_stale 1\n" in node.ask("GET", "/metrics").body)
        refused = node.ask("PUT", f"/v1/artifacts/rules/files/{late.sha256}?bytes={MIB}", b"a chunk")
        assert refused.status == 503 and b"can't tell which" in refused.body and stored(node, first).exists(), refused.body


def test_restored_cluster_deletes_no_archive_until_its_hosts_are_adopted():
    with fleet(1, nodes=1, extra="files: {bytes: 1100KiB, total_bytes: 1500KiB}\n") as (cluster, _):
        node, (lost, new) = cluster.nodes[0], (pack_large(cluster, version, 1) for version in "12")
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        release(cluster, lost)
        cli(cli_env(cluster, AUTONOMY_TIMEOUT="60s"), "backup", "restore", backup["backup_id"], "--confirm", timeout_s=180)
        cluster.wait_ready()
        make_old(cluster, lost)
        assert "autonomy fleet adopt" in upload(cluster, new).stderr and stored(node, lost).exists()
        wait_for("the host", lambda: json.loads(cli(cli_env(cluster), "fleet", "status", "--output", "json").stdout).get("to_adopt"))
        run(cluster, "fleet", "adopt", backup["cluster_id"], "--yes")
        assert upload(cluster, new).returncode == 0 and not stored(node, lost).exists()


def test_rights():
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        archive, node = pack_rules(hosts[0], "1"), cluster.nodes[0]
        release(cluster, archive)
        run(cluster, "access", "assign", "team@example.com", "operator", "--only", "rollout:other@region=eu")
        team, host = cluster.security.issue(node, "team@example.com"), (cluster.folder / "web-0.token").read_text().split()[0]
        for token, method, artifact, status in ((team, "PUT", "other", 200), (team, "PUT", "rules", 403), (team, "GET", "rules", 403),
                                                (host, "GET", "rules", 200), (host, "GET", "other", 403), (host, "PUT", "rules", 403)):
            connection = node.connect()
            connection.request(method, f"/v1/artifacts/{artifact}/files/{archive.sha256}{'?bytes=9' if method == 'PUT' else ''}",
                               headers={"Authorization": f"Bearer {token}"})
            assert connection.getresponse().status == status, (method, artifact, token == team)
            connection.close()


def test_host_may_download_after_a_drain_has_dropped_its_offer():
    """It may have to retry a version, for which it gets no new offer."""
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        archive, node = pack_rules(hosts[0], "1"), cluster.nodes[0]
        release(cluster, archive)
        plan = {"plan_id": "p", "artifact": {"name": "rules", "version": "2", "url": "http://127.0.0.1:1/rules.tar", "sha256": "0" * 64},
                "publish": True, "stages": [{}]}
        assert node.ask("POST", "/v1/rollouts", plan).status == 201
        wait_for("a failed download", lambda: "still trying" in node.ask("GET", "/v1/hosts/web-0").body.decode())
        run(cluster, "fleet", "drain", "web-0", "--despite", "down,max_parallel", "--wait")
        with contextlib.closing(node.connect()) as connection:
            token = (cluster.folder / "web-0.token").read_text().split()[0]
            connection.request("GET", f"/v1/artifacts/rules/files/{archive.sha256}", headers={"Authorization": f"Bearer {token}"})
            assert connection.getresponse().status == 200


def test_memory_does_not_grow_with_the_file():
    with without_huge_pages(), fleet(1, nodes=2, extra="files: {bytes_per_s: 1GiB}\n") as (cluster, hosts):
        pids = [each.process.pid for each in (*cluster.nodes, *hosts)]
        release(cluster, pack_large(cluster, "1", 8))
        before = list(map(peak_mib, pids))
        with start_release(cluster, pack_large(cluster, "2", 128)) as job:
            wait_for("the plan", lambda: cluster.wait_leader().ask("GET", "/v1/rollouts/rules-2").status == 200)
            assert peak_mib(job.pid) < 64
        grown = [peak_mib(pid) - mib for pid, mib in zip(pids, before)]
        print(f"# peak memory grew by {grown} MiB")
        assert job.returncode == 0 and max(grown) < 32


if __name__ == "__main__":
    main(globals())
