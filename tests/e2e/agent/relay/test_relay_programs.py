"""Real programs write straight into the outbox, slowly: each file arrives once and whole, and no upload fails.

RELAY_RECORD_S is how long the recorder writes (60 is what must hold).
"""
import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator

from support.harness import Skip, main, wait_for
from support.network import free_port
from support.relay import pair

RECORD_S = int(os.environ.get("RELAY_RECORD_S", "2"))
RECORDED_S = 1_500_000_000
SFTP_SERVER = "/usr/lib/openssh/sftp-server"
KB_PER_S = 200  # the large file takes many times as long as files need to settle


def need(there: object, package: str) -> None:
    if not there:
        raise Skip(f"NOT CHECKED: install the package {package}")


@contextlib.contextmanager
def serving(command: list[str], port: int) -> Iterator[None]:
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            wait_for(command[0], listens)
            yield
        finally:
            server.kill()


def expect_upload_to_arrive(upload: Callable[[pathlib.Path, pathlib.Path], None], keeps_times: bool) -> None:
    """`upload` brings a folder into that of a stream."""
    files = {"day/12/clip.mp4": os.urandom(KB_PER_S * 1500), "day/note.txt": b"a note", "day/empty": b""}
    with pair(priority=["evidence"]) as (here, there, _):
        for name, content in files.items():
            (here.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (here.folder / name).write_bytes(content)
            os.utime(here.folder / name, (RECORDED_S, RECORDED_S))
        upload(here.folder / "day", here.state / "outbox/evidence")
        here.wait_delivered(len(files))
        assert there.arrived() == files
        here.wait_outbox()
        assert not keeps_times or {(there.inbox / "web-1/evidence" / name).stat().st_mtime for name in files} == {RECORDED_S}


def test_recorder_that_pauses_between_its_writes() -> None:
    with pair(priority=["evidence"]) as (here, there, _):
        (here.state / "outbox/evidence/today").mkdir()
        parts = [os.urandom(100_000) for _ in range(RECORD_S)]
        with open(here.state / "outbox/evidence/today/clip.mp4", "wb", buffering=0) as clip:
            clip.write(bytes(8))
            for part in parts:
                time.sleep(1)
                clip.write(part)
            assert here.queue()["total"] == 0
            clip.seek(0)
            clip.write(b"its head")  # as recorders do at the end
        here.wait_delivered(1)
        assert there.arrived() == {"today/clip.mp4": b"its head" + b"".join(parts)}


def test_upload_by_rsync() -> None:
    need(shutil.which("rsync"), "rsync")

    def upload(source: pathlib.Path, stream: pathlib.Path) -> None:
        port, settings = free_port(), source.with_name("rsyncd.conf")
        owner = "uid = 0\ngid = 0\n" if os.geteuid() == 0 else ""
        settings.write_text(f"use chroot = no\nlog file = /dev/null\n{owner}[outbox]\npath = {stream}\nread only = no\n")
        with serving(["rsync", "--daemon", "--no-detach", "--address=127.0.0.1", f"--port={port}", f"--config={settings}"], port):
            subprocess.run(["rsync", "-a", f"--bwlimit={KB_PER_S}", str(source), f"rsync://127.0.0.1:{port}/outbox/"], check=True, timeout=120)

    expect_upload_to_arrive(upload, keeps_times=True)


def test_upload_by_scp() -> None:
    """scp starts the program that sshd would start, which writes the files."""
    need(shutil.which("scp") and os.path.exists(SFTP_SERVER), "openssh-sftp-server")

    def upload(source: pathlib.Path, stream: pathlib.Path) -> None:
        subprocess.run(["scp", "-q", "-r", "-p", "-l", str(KB_PER_S * 8), "-D", SFTP_SERVER, str(source), f"127.0.0.1:{stream}"],
                       check=True, timeout=120)

    expect_upload_to_arrive(upload, keeps_times=True)


def test_upload_by_ftp() -> None:
    need(os.path.exists("/usr/lib/python3/dist-packages/pyftpdlib"), "python3-pyftpdlib")

    def upload(source: pathlib.Path, stream: pathlib.Path) -> None:
        port = free_port()
        server = ["/usr/bin/python3", "-m", "pyftpdlib", "--interface=127.0.0.1", f"--port={port}", "--write", f"--directory={stream}"]
        with serving(server, port):
            for path in filter(pathlib.Path.is_file, source.rglob("*")):
                subprocess.run(["curl", "-sS", "--noproxy", "*", "--ftp-create-dirs", "--limit-rate", f"{KB_PER_S}k", "-T", str(path),
                                f"ftp://127.0.0.1:{port}/{path.relative_to(source.parent)}"], check=True, timeout=120)

    expect_upload_to_arrive(upload, keeps_times=False)


if __name__ == "__main__":
    main(globals())
