"""Probes by TCP, by a command and by sd_notify, and versions that take long to start."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import urllib.request
from typing import Any

from support.edge import Archive, Host, Json, edgectl, manifest, steady, text_of
from support.harness import BIN, Skip, main, wait_for
from support.network import free_port
from agent.test_edge_faults import restart


def pack(host: Host, version: str, script: str, name: str = "web", **worker: Any) -> str:
    return str(Archive(host.folder, {**manifest(name, version), "worker": {"command": ["/bin/bash", "-c", script], **worker}}).path)


def status(host: Host) -> Json:
    return host.about("web")


def wait_unwell(host: Host, why: str) -> str:
    """Returns the whole reason."""
    return str(wait_for(why, lambda: not (said := status(host))["well"] and why in (said["why"] or "") and said["why"]))


def test_port_is_probed() -> None:
    """The server is a child of the worker, so the port can close while that runs."""
    port, other = free_port(), free_port()
    serves = "(echo $BASHPID >$EDGED_DATA/pid; exec bin/worker --port ${PORT}) & exec sleep 1000"
    with Host([], values={"PORT": str(port)}) as host:
        edgectl(host, "activate", pack(host, "1", serves, probe={"tcp": "127.0.0.1:${PORT}", "every": "100ms"}))
        why = edgectl(host, "activate", pack(host, "2", serves, probe={"tcp": str(other)}, start_within="3s"), code=1)
        assert f"it wasn't up within 3 s: {other}: Connection refused" in why, why
        why = edgectl(host, "activate", pack(host, "3", serves, probe={"tcp": "${PORT}"}, listen=[str(port)]), code=1)
        assert f"port {port} is in worker.listen" in why, why
        host.wait_well("web")
        os.kill(int((host.artifact("web") / "data/pid").read_text()), signal.SIGKILL)
        wait_unwell(host, f"127.0.0.1:{port}: Connection refused")


def strays(host: Host) -> list[int]:
    """What the probes of this host have left: they have nothing but their name."""
    found = subprocess.run(["pgrep", "-f", f"^{host.folder}/stray"], capture_output=True, text=True, check=False)
    return [int(word) for word in found.stdout.split()]


def test_command_is_bounded_and_leaves_nothing() -> None:
    """Each run forks a process that leaves its session and its environment. A file says what it does then."""
    with Host([], values={"WORD": "value"}) as host:
        data = host.artifact("web") / "data"
        (host.folder / "stray").symlink_to("/bin/sleep")
        asks = f'env -i setsid {host.folder}/stray 1000 & echo "$0 $LEVEL" >>$EDGED_DATA/asked; test -x bin/worker && . $EDGED_DATA/does'
        probe = {"command": ["/bin/bash", "-c", asks, "${WORD}"], "every": "100ms", "timeout": "1s"}
        edgectl(host, "activate", pack(host, "1", "echo true >$EDGED_DATA/does; exec sleep 1000", probe=probe, environment={"LEVEL": "info"}))
        wait_for("many runs", lambda: (data / "asked").read_text().count("value info\n") > 5)
        wait_for("a moment without a stray", lambda: not strays(host))
        for does, why in (("printf 'no \\377\\033answer\\nmore'; exit 3", "its probe ended with exit code 3: no ??answer"),
                          ("yes", "its probe took longer than probe.timeout: y")):
            (data / "does").write_text(does)
            assert wait_unwell(host, why) == why
            assert len(set(strays(host)) & set(strays(host))) <= 1, "what two looks have found did live at the same time"
        (data / "does").write_text("true")
        host.wait_well("web")
        assert status(host)["worker"]["exits"] == 0, "a probe ends no worker"
        (data / "does").write_text("sleep 1000")
        wait_unwell(host, "took longer")
        wait_for("a probe under way", lambda: strays(host))
        keeper = int(pathlib.Path(f"/proc/{status(host)['worker']['pid']}/stat").read_text().split()[3])
        host.kill()
        os.kill(keeper, signal.SIGKILL)
        wait_for("the end of all", lambda: not strays(host) and not host.processes() and not host.processes("keeper"))


# Says what the test writes into a pipe.
NOTIFIES = """cd $EDGED_DATA; env >env; mkfifo -m 600 say; while :; do systemd-notify $(<say); done"""


def say(host: Host, words: str) -> None:
    pipe = host.artifact("web") / "data/say"
    wait_for("the worker's pipe", pipe.exists)
    pipe.write_text(words)


def need_notify() -> None:
    if not shutil.which("systemd-notify"):
        raise Skip("NOT CHECKED: systemd-notify is not installed")


def test_worker_says_when_it_is_ready() -> None:
    """With systemd's own client, also while the agent is away. Each start has to say it anew."""
    need_notify()
    host = Host([])
    with host, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        host.stop()
        supervisor.bind(str(host.folder / "supervisor"))
        host.start({"NOTIFY_SOCKET": str(host.folder / "supervisor"), "WATCHDOG_USEC": "1000000"})
        data = host.artifact("web") / "data"
        loads = pack(host, "0", "systemd-notify STATUS=loading; sleep 1000", probe={"notify": True}, start_within="3s")
        why = edgectl(host, "activate", loads, code=1)
        assert "it wasn't up within 3 s: it hasn't said READY=1: loading" in why, why
        first = "test -e $EDGED_DATA/env || systemd-notify --ready; "
        edgectl(host, "activate", pack(host, "1", first + NOTIFIES, probe={"notify": True}))
        say(host, "STOPPING=1")
        wait_unwell(host, "it has said STOPPING=1")
        variables = dict(line.partition("=")[::2] for line in (data / "env").read_text().splitlines())
        assert variables["NOTIFY_SOCKET"] != str(host.folder / "supervisor") and "WATCHDOG_USEC" not in variables, variables
        host.kill()
        say(host, "READY=1")
        restart(host)
        host.end_worker("web")
        wait_unwell(host, "it hasn't said READY=1")


AS_NOBODY = ("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=keep")


def check_puma_comes_up(host: Host, *through: str) -> pathlib.Path:
    """Also after a keeper was killed and left the socket's file. Returns NOTIFY_SOCKET, which is removed with the worker."""
    if not shutil.which("puma") or subprocess.run(["ruby", "-rsd_notify", "-e", ""], check=False).returncode != 0:
        raise Skip("NOT CHECKED: puma and ruby-sd-notify are not installed")
    port, app = free_port(), host.folder / "config.ru"
    app.write_text('run ->(env) { [200, {}, [ENV["NOTIFY_SOCKET"]]] }')
    app.chmod(0o644)
    script = f"cd /; exec {' '.join(through)} puma --config - --bind tcp://127.0.0.1:{port} {app}"
    edgectl(host, "activate", pack(host, "1", script, probe={"notify": True}))
    first = host.wait_well("web")["worker"]["pid"]
    keeper, = host.processes("keeper")
    os.kill(keeper, signal.SIGKILL)
    wait_for("the next worker", lambda: (now := status(host))["well"] and now["worker"]["pid"] != first)
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/") as answer:
        path = pathlib.Path(answer.read().decode())
    file = path.resolve()
    assert file.is_socket(), path
    edgectl(host, "activate", pack(host, "2", "exec sleep 1000", probe={"command": ["true"]}))
    assert not file.exists(), file
    return path


def test_puma_comes_up_as_another_user_than_the_agent() -> None:
    if os.geteuid() != 0:
        raise Skip("NOT CHECKED: changing the user needs root")
    with Host([]) as host:
        host.folder.chmod(0o755)
        host.state.chmod(0o700)
        check_puma_comes_up(host, *AS_NOBODY)


def test_puma_comes_up_under_an_agent_that_is_not_root_however_long_its_folder() -> None:
    for name, begins in (("short", tempfile.gettempdir()), ("long" * 18, "/proc")):
        host = Host([], pathlib.Path(tempfile.mkdtemp(prefix=name)))
        program = pathlib.Path(shutil.copy(BIN / "edged", host.folder))
        if os.geteuid() == 0:
            shutil.chown(host.folder, "nobody")
        with contextlib.ExitStack() as stack:
            stack.push(host)
            host.start(through=AS_NOBODY if os.geteuid() == 0 else (), program=program)
            assert check_puma_comes_up(host).is_relative_to(begins)


def test_word_of_a_stranger_does_not_count() -> None:
    need_notify()
    if os.geteuid() != 0:
        raise Skip("NOT CHECKED: sending as another user needs root")
    with Host([]) as host:
        edgectl(host, "activate", pack(host, "1", f"systemd-notify --ready; {NOTIFIES}", probe={"notify": True}))
        wait_for("the worker's pipe", (host.artifact("web") / "data/say").exists)
        address = (host.artifact("web") / "data/env").read_text().split("NOTIFY_SOCKET=")[1].split()[0]
        host.wait_well("web")
        subprocess.run(["systemd-notify", "STOPPING=1"], env={**os.environ, "NOTIFY_SOCKET": address}, user="nobody", check=True)
        assert steady(lambda: bool(status(host)["well"]))


def test_watchdog_that_is_not_fed_is_told() -> None:
    feeds = """import os, socket, time
out, address = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), os.environ["NOTIFY_SOCKET"]
out.sendto(b"READY=1\\nSTATUS=serving", address)
while True:
    out.sendto(b"WATCHDOG=1", address)
    time.sleep(int(os.environ["WATCHDOG_USEC"]) / 1e7)"""
    with Host([]) as host:
        edgectl(host, "activate", pack(host, "1", "", command=[sys.executable, "-c", feeds], probe={"notify": True, "watchdog": "1s"}))
        worker = host.wait_well("web")["worker"]["pid"]
        os.kill(worker, signal.SIGSTOP)
        wait_unwell(host, "it hasn't said WATCHDOG=1 in time: serving")
        os.kill(worker, signal.SIGCONT)
        host.wait_well("web")


def test_slow_starter_gets_its_time_also_from_those_that_wait_for_it() -> None:
    slow = "rm -f $EDGED_DATA/up; sleep 2; touch $EDGED_DATA/up; exec sleep 1000"
    probe = {"command": ["/bin/sh", "-c", "test -e $EDGED_DATA/up"], "every": "100ms"}
    with Host([], limits={"start_seconds": 1}) as host:
        assert "it wasn't up within 1 s" in edgectl(host, "activate", pack(host, "1", "exec sleep 1000", "db", probe=probe), code=1)
        edgectl(host, "activate", pack(host, "2", slow, "db", probe=probe, start_within="1m"))
        notes = "ls $EDGED_DATA/../../db/data >>$EDGED_DATA/said; echo . >>$EDGED_DATA/said; exec sleep 1000"
        edgectl(host, "activate", pack(host, "1", notes, probe={"command": ["/bin/true"]}, start_after=["db"], start_within="1m"))
        said = host.artifact("web") / "data/said"
        wait_for("its first start", lambda: "." in text_of(said))
        host.stop()
        host.clean()
        (host.artifact("db") / "data/up").unlink()
        restart(host)
        wait_for("its second start", lambda: said.read_text().count(".") == 2)
        assert said.read_text().split() == ["up", ".", "up", "."]


if __name__ == "__main__":
    main(globals())
