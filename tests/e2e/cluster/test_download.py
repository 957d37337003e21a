"""Backups that leave the machine: one file brings the cluster back, and a bad download or a bad file harms nothing."""
import contextlib
import hashlib
import http.client
import http.server
import itertools
import json
import os
import pathlib
import random
import re
import select
import shlex
import shutil
import signal
import subprocess
import tarfile
import threading
from collections.abc import Callable, Iterator
from typing import Any

from support.edge import Host, Json
from support.harness import BIN, PATIENCE_S, SEED, Answer, Cluster, Node, cli, cli_env, main, wait_for
from support.resident import peak_mib, without_huge_pages
from support.runbooks import Page
from agent.test_edge_fleet import enrol, fleet, on_record
from cluster.test_backup import define, has, offline, records
from rollout.test_release import pack_rules, release, run, versions
from rollout.test_uploads import pack_large, stored, wait_everywhere

ROUTE = "/v1/ha/downloads"


def download(env: dict[str, str], path: pathlib.Path, *words: str) -> Json:
    found: Json = json.loads(cli(env, "backup", "download", str(path), *words, "--output", "json", timeout_s=300).stdout)
    assert (found["sha256"], found["bytes"]) == (hashlib.sha256(path.read_bytes()).hexdigest(), path.stat().st_size), found
    return found


def wait_cleared(*nodes: Node) -> None:
    wait_for("the nodes to drop their copies", lambda: not any(list(node.data.glob("checkpoints/download-*")) for node in nodes))
    assert not any(list(node.data.glob("backups/*")) for node in nodes)


def upload(cluster: Cluster, mib: int) -> Any:
    """An archive that a draft needs."""
    archive = pack_large(cluster, str(mib), mib)
    cli(cli_env(cluster), "artifact", "upload", str(archive.path), timeout_s=300)
    artifact = {"name": "rules", "version": str(mib), "url": f"cluster://{archive.sha256}", "sha256": archive.sha256}
    answer = cluster.client().change("POST", "/v1/rollouts", {"plan_id": f"p{mib}", "artifact": artifact, "stages": [{"stage_id": "all"}]})
    assert answer.status == 201, answer
    wait_everywhere(cluster, archive)
    return archive


def lose_machines(cluster: Cluster, safe_key: pathlib.Path) -> None:
    """Only the configuration is made again, and the authority from the key in the safe."""
    for node in cluster.nodes:
        node.kill()
        for folder in node.data, node.folder / "security":
            shutil.rmtree(folder)
    fresh = cluster.folder / "fresh"
    subprocess.run([BIN / "autonomyd", "init", "--dir", fresh / "etc", "--data-dir", fresh, "--name", "n1", "--host", "127.0.0.1",
                    "--authority", safe_key], check=True, capture_output=True)
    for node in cluster.nodes:
        shutil.copytree(fresh / "security", node.folder / "security")


def test_three_lost_machines_come_back_from_one_file_and_roll_back() -> None:
    with fleet(1, secure=True) as (cluster, hosts), contextlib.ExitStack() as stack:
        env, file, first = cli_env(cluster), cluster.folder / "offsite.tar", cluster.nodes[0]
        key = pathlib.Path(shutil.copy(first.folder / "security/authority.key", cluster.folder / "safe.key"))
        archives = [pack_rules(hosts[0], version, version.encode()) for version in "12"]
        for archive in archives:
            release(cluster, archive)
            wait_everywhere(cluster, archive)
        late = stack.enter_context(Host([node.url for node in cluster.nodes], name="late", **enrol(cluster, "late")))
        hosts.append(late)
        wait_for("the late host's report", lambda: on_record(cluster, "late").get("version") == "2" and versions(hosts) == ["2", "2"])
        cluster.wait_settled()
        made = download(env, file, "--archives")
        assert sorted(row["version"] for row in made["archives"]) == ["1", "2"] and made["needs_authority_key"], made
        assert not any(line in file.read_bytes() for line in key.read_bytes().splitlines() if not line.startswith(b"-") and len(line) > 20)

        lose_machines(cluster, key)
        old_sha256 = archives[0].sha256
        for archive in archives:
            archive.path.unlink()
        assert not list(late.state.rglob(f"*{old_sha256}*")), "it can get version 1 only from the cluster"
        restored = offline("restore", file, "--config", first.config, "--confirm")
        assert restored.returncode == 0 and "archives: 2 in the file" in restored.stdout, restored
        assert not list(first.data.glob(".restore-*"))
        first.start()
        cluster.log_in_again()
        for node in cluster.nodes[1:]:
            node.start()
        cluster.wait_ready()
        to_adopt = [{"cluster_id": made["cluster_id"], "hosts": 2}]
        wait_for("both hosts", lambda: json.loads(cli(env, "fleet", "status", "--output", "json").stdout).get("to_adopt") == to_adopt)
        late.stop()  # so that the rollback comes before it has heard of the adoption
        run(cluster, "fleet", "adopt", made["cluster_id"], "--yes")
        assert versions(hosts) == ["2", "2"]
        run(cluster, "rollout", "undo", "rules", "--yes")
        late.start()
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--yes", "--wait")
        assert [(host.artifact("rules") / "current/content").read_bytes() for host in hosts] == [b"1", b"1"]
        wait_for("the old archive at each node", lambda: all((node.data / f"files/{old_sha256}.rules").exists() for node in cluster.nodes))


Meddler = Callable[[str, Answer], Answer | None]


@contextlib.contextmanager
def balancer(cluster: Cluster, meddle: list[Meddler]) -> Iterator[dict[str, str]]:
    """Gives each request to the next node. meddle[0] may change an answer, or drop the connection with None."""
    turns = itertools.cycle(cluster.nodes)

    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_: object) -> None:
            pass

        def pass_on(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
            with contextlib.suppress(OSError, http.client.HTTPException):
                node = next(node for node in turns if node.process.poll() is None)
                if answer := meddle[0](self.path, node.ask(self.command, self.path, body, dict(self.headers), timeout_s=90)):
                    self.send_response(answer.status)
                    self.send_header("Content-Length", str(len(answer.body)))
                    self.end_headers()
                    self.wfile.write(answer.body)

        do_GET = do_POST = do_PUT = do_DELETE = pass_on

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=f"http://127.0.0.1:{server.server_port}", AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="",
                          XDG_CACHE_HOME=str(cluster.folder / "no-members"))
        finally:
            server.shutdown()


def is_later_chunk(path: str) -> bool:
    return "/content" in path and "offset=0&" not in path


@contextlib.contextmanager
def stalled_download(env: dict[str, str], file: pathlib.Path, meddle: list[Meddler]) -> Iterator["subprocess.Popen[bytes]"]:
    """Its second chunk is held back until the block ends. Its terminal shows how far it is."""
    reached, freed = threading.Event(), threading.Event()

    def hold(path: str, answer: Answer) -> Answer:
        if is_later_chunk(path) and not reached.is_set():
            reached.set()
            freed.wait(PATIENCE_S)
        return answer

    meddle[0] = hold
    screen, terminal = os.openpty()
    shown = bytearray()

    def shows_progress() -> bool:
        shown.extend(os.read(screen, 4096) if select.select([screen], [], [], 0)[0] else b"")
        return bool(re.search(rb"downloading [\d.]+ MiB: [1-9]\d%", shown))

    def drain_screen() -> None:
        with contextlib.suppress(OSError), open(screen, "rb") as rest:
            rest.read()

    with subprocess.Popen([BIN / "autonomy", "backup", "download", file, "--archives"], env={**env, "TERM": "xterm"}, stderr=terminal) as job:
        os.close(terminal)
        try:
            wait_for("its progress", shows_progress)
            threading.Thread(target=drain_screen, daemon=True).start()
            assert reached.wait(PATIENCE_S)
            yield job
        finally:
            freed.set()
            job.wait(5 * PATIENCE_S)


def test_downloads_behind_a_balancer_are_whole_or_change_nothing() -> None:
    meddle: list[Meddler] = [lambda _, answer: answer]
    with Cluster(secure=False) as cluster, balancer(cluster, meddle) as env:
        archive, file, count = upload(cluster, 3), cluster.folder / "out/b.tar", itertools.count()
        file.parent.mkdir()
        meddle[0] = lambda path, answer: (answer, None, answer)[next(count) % 3] if "/content" in path else answer
        made = download(env, file, "--archives", "--reason", "nightly")
        with tarfile.open(file) as tar:
            packed = tar.extractfile(f"archives/rules/{archive.sha256}")
            assert packed and packed.read() == archive.path.read_bytes()
        assert file.stat().st_mode & 0o777 == 0o600
        wait_cleared(*cluster.nodes)
        cluster.wait_equal()
        record, = records(cluster.nodes[0], "ha.backup.downloaded")
        assert (record["actor"], record["resource"], record["reason"]) == ("oncall@example.com", made["backup_id"], "nightly"), record
        assert record["fields"]["checksum"] == made["checksum"], record
        good = file.read_bytes()

        meddle[0] = lambda path, answer: Answer(200, {}, bytes([answer.body[0] ^ 1]) + answer.body[1:]) if is_later_chunk(path) else answer
        flipped = cli(env, "backup", "download", str(file), "--archives", check=False)
        assert flipped.returncode == 1 and "damaged on its way" in flipped.stderr, flipped
        with stalled_download(env, file, meddle) as job:
            assert "another download" in cli(env, "backup", "download", str(file), check=False).stderr
            job.send_signal(signal.SIGINT)
            assert job.wait(PATIENCE_S) == 130
        assert os.listdir(file.parent) == ["b.tar"] and file.read_bytes() == good
        wait_cleared(*cluster.nodes)

        with stalled_download(env, file, meddle) as job:  # its node dies
            holder = next(node for node in cluster.nodes if list(node.data.glob("checkpoints/download-*")))
            holder.kill()
            holder.start()
            cluster.wait_ready()
        assert job.returncode == 0 and offline("verify", file).returncode == 0
        wait_cleared(*cluster.nodes)

        good = file.read_bytes()
        with stalled_download(env, file, meddle) as job:
            job.kill()
        assert file.read_bytes() == good and "truncated" in offline("verify", f"{file}.partial").stderr
        download(env, file)
        assert os.listdir(file.parent) == ["b.tar"]
        (link := file.with_name("link")).symlink_to(file)
        assert cli(env, "backup", "download", str(link), check=False).returncode == 2 and link.is_symlink()


def with_manifest(content: bytes, change: Callable[[Json], None]) -> bytes:
    """The file with another manifest, whose checksum is right."""
    length = int(content[124:135], 8)
    about = json.loads(content[512:512 + length])
    del about["checksum"]
    change(about)
    checksum = hashlib.sha256(json.dumps(about, indent=2, sort_keys=True).encode()).hexdigest()
    text = json.dumps({**about, "checksum": checksum}, indent=2, sort_keys=True).encode()
    return content[:124] + b"%011o" % len(text) + content[135:512] + text + bytes(-len(text) % 512) + content[512 + length + -length % 512:]


def test_bad_files_are_refused_and_missing_archives_are_named() -> None:
    with Cluster(1, secure=False) as cluster:
        node, env, file, bad = cluster.nodes[0], cli_env(cluster), cluster.folder / "b.tar", cluster.folder / "bad.tar"
        archive = upload(cluster, 1)
        download(env, file, "--archives")
        define(node, "later")
        good, draw = file.read_bytes(), random.Random(SEED)
        with tarfile.open(file) as tar:
            places = [at for entry in tar for at in (entry.offset + draw.randrange(512), entry.offset_data + draw.randrange(entry.size + 1))]
        files = [good[:at] + bytes([good[at] ^ 1 << draw.randrange(8)]) + good[at + 1:] for at in (*places, len(good) - 1)]
        files += [b"", good[:700], good[:-1024], good[:-1], good + bytes(512)]
        escapes = [with_manifest(good, lambda about: about["files"][0].update(name="../../../escaped")),
                   with_manifest(good, lambda about: about["archives"][0].update(artifact="a/../../../escaped"))]
        node.stop()
        before = sorted(node.data.rglob("*"))
        for content in files + escapes:
            bad.write_bytes(content)
            for refused in offline("verify", bad), offline("restore", bad, "--config", node.config, "--confirm"):
                assert refused.returncode == 1 and (content not in escapes or re.search("is no file|invalid name", refused.stderr)), refused
        assert sorted(node.data.rglob("*")) == before
        assert offline("restore", file, "--new-cluster", cluster.folder / "copy").returncode == 0
        assert [path.read_bytes() for path in cluster.folder.glob("copy*/files/*")] == [archive.path.read_bytes()]
        assert len(list(cluster.folder.glob("copy*"))) == 1

        node.start()
        cluster.wait_ready()
        assert has(node, "later")
        assert "lacks 1 archive that" in cli(env, "backup", "download", str(file)).stderr
        stored(node, archive).write_bytes(b"rot")
        file.unlink()
        lacking = cli(env, "backup", "download", str(file), "--archives", check=False)
        assert lacking.returncode == 9 and "lacks the archive of rules 1" in lacking.stderr, lacking
        assert (node.data / f"files/{archive.sha256}!rules").exists()  # set aside, to be fetched again
        node.stop()
        shutil.rmtree(node.data)
        assert "lacks 1" in offline("restore", file, "--config", node.config, "--confirm").stdout
        node.start()
        cluster.wait_ready()
        said = cli(env, "status", check=False).stdout
        assert "Missing: rules 1." in said and "autonomy artifact upload FILE" in said, said
        cli(env, "artifact", "upload", str(archive.path))
        assert "Missing" not in cli(env, "status", check=False).stdout


def follow_timer_section(cluster: Cluster) -> list[pathlib.Path]:
    """Runs the runbook's blocks under a folder, and then does systemd's part. test_package.py has the real one. @return the backups"""
    root, page = cluster.folder / "offsite", Page("backup-restore")
    (root / "etc/systemd/system").mkdir(parents=True)
    (root / ".config/autonomy").mkdir(parents=True)
    shutil.copy(cluster.security.authority, root / ".config/autonomy")
    text = re.sub(r"(?<![\w~])/(etc|var)/", rf"{root}/\1/", "".join(page.sections["6"]))
    for node in cluster.nodes:
        text = text.replace(f"https://{node.name}.example.net:7101", node.url)
    stand_ins = 'sudo() { "$@"; }; useradd() { :; }; systemctl() { :; }\n'
    path = {"PATH": f"{BIN}:{os.environ['PATH']}"}
    subprocess.run(["bash", "-euo", "pipefail", "-c", stand_ins + text], env={**cli_env(cluster), **path, "HOME": str(root)}, check=True)
    unit = dict(re.findall(r"^(\w+)=(.*)", service := (root / "etc/systemd/system/autonomy-backup.service").read_text(), re.M))
    token_file = pathlib.Path(unit["EnvironmentFile"])
    assert token_file.stat().st_mode & 0o077 == 0
    env = dict(line.split("=", 1) for line in re.findall(r"^Environment=(.*)", service, re.M) + token_file.read_text().splitlines())
    folder = pathlib.Path(unit["WorkingDirectory"])
    assert folder == root / "var/lib" / unit["StateDirectory"]
    folder.mkdir(parents=True)
    subprocess.run(shlex.split(unit["ExecStart"].replace("%%", "%").replace("$$", "$")), env={**env, **path}, cwd=folder, check=True)
    return list(folder.iterdir())


def test_only_admins_and_the_timers_role_may_download() -> None:
    with Cluster(secure=True) as cluster:
        cluster.make_people_admins()
        env, file, (first, second, _) = cli_env(cluster), cluster.folder / "b.tar", cluster.nodes
        nightly, = follow_timer_section(cluster)
        assert "lacks the authority's key" in offline("verify", nightly).stdout
        cluster.wait_equal()
        assert sorted(row["actor"] for row in records(first, "ha.backup.downloaded")) == ["offsite", "oncall@example.com"]
        assert not records(first, "auth.access.denied")

        run(cluster, "access", "assign", "bob", "--role", "operator")
        as_bob = {**env, "AUTONOMY_TOKEN": cluster.security.issue(first, "bob"), "AUTONOMY_OPERATOR": "bob"}
        refused = cli(as_bob, "backup", "download", str(file), check=False)
        assert refused.returncode == 4 and "the role backup" in refused.stderr and not list(cluster.folder.glob("b.tar*")), refused
        assert "lacks the authority's key" in cli(env, "backup", "download", str(file)).stderr

        begun = cluster.client().change("POST", ROUTE, {})
        path = f"{ROUTE}/{begun.json()['download_id']}"
        wait_for("the backup", lambda: second.ask("GET", path).json().get("ready"))
        for node in first, second:
            assert node.ask("GET", f"{path}/content").body.startswith(b"manifest.json")
            of_another_admin = node.ask("GET", f"{path}/content", None, {"X-Autonomy-Operator": "oncall@example.com"})
            assert of_another_admin.status == 404, "it would leave no record in that name"
        assert [node.stop() for node in cluster.nodes] == [0, 0, 0]
        wait_cleared(*cluster.nodes)


def test_memory_does_not_grow_with_the_file() -> None:
    meddle: list[Meddler] = [lambda _, answer: answer]
    small = {"ASAN_OPTIONS": "quarantine_size_mb=1"}  # freed memory would count as growth
    with without_huge_pages(), Cluster(2, "files: {bytes_per_s: 1GiB}\n", secure=False) as cluster, balancer(cluster, meddle) as env:
        file, peaks = cluster.folder / "b.tar", []
        upload(cluster, 80)
        for node in cluster.nodes:
            node.stop()
            node.start(environment=small)
        cluster.wait_ready()
        download(env, file)
        before = [peak_mib(node.process.pid) for node in cluster.nodes]

        def measure(path: str, answer: Answer) -> Answer:
            if "/content" in path:
                peaks.append(peak_mib(job.pid))
            return answer

        meddle[0] = measure
        with subprocess.Popen([BIN / "autonomy", "backup", "download", file, "--archives"], env={**env, **small}) as job:
            assert job.wait(5 * PATIENCE_S) == 0 and len(peaks) > 80
        grown = [peaks[-1] - peaks[0], *(peak_mib(node.process.pid) - mib for node, mib in zip(cluster.nodes, before))]
        print(f"# peak memory grew by {grown} MiB")
        assert max(grown) < 48


if __name__ == "__main__":
    main(globals())
