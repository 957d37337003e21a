"""Whose processes a worker's are: also those that have left its session, its parents and its environment; and each may end in good order."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host, edgectl, fleet, get, manifest
from support.harness import BIN, Skip, main, wait_for
from package.machine import cgroup_home
from support.network import free_port
from support.released import last_released, releases
from agent.test_edge_faults import restart

# What a server does that writes a title over its environment, or is started by sudo.
STRAY = "env -i setsid bin/worker --port {port} --name web-{version} --exit-after 60000 & exec sleep 100000"


def stray(host: Host, port: int, version: str) -> str:
    command = ["/bin/sh", "-c", STRAY.format(port=port, version=version)]
    return str(Archive(host.folder, manifest("web", version, port, command=command, stop_after="2s")).path)


def children(pid: int) -> list[int]:
    return [int(word) for word in subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True, check=False).stdout.split()]


def worker(host: Host) -> int:
    """The first process of the only one."""
    found = [pid for keeper in host.processes("keeper") for pid in children(keeper)]
    return found[0] if found else 0


def answers(port: int, version: str, other_than: str = "") -> bool:
    answer = get(port)
    return answer.startswith(f"web-{version} ") and answer != other_than


def test_stray_process_goes_with_its_worker() -> None:
    """When the first process was killed, when another version comes, and when the artifact is removed."""
    with Host([]) as host:
        port = free_port()
        edgectl(host, "activate", stray(host, port, "1"))
        old = get(port)
        host.end_worker("web")
        wait_for("the next one", lambda: answers(port, "1", old))
        edgectl(host, "activate", stray(host, port, "2"))
        assert answers(port, "2"), get(port)
        edgectl(host, "uninstall", "web")
        assert get(port) == ""


@contextlib.contextmanager
def group_for(host: Host) -> Iterator[pathlib.Path]:
    """A control group that the agent may divide, as its service has one. It has no controllers."""
    home = cgroup_home()
    if not home or os.geteuid() != 0:
        raise Skip("NOT CHECKED: no control groups of version 2 here that can be written")
    group = home / f"autonomy-test-{os.getpid()}/agent"
    group.mkdir(parents=True)
    try:
        assert host.process
        (group / "cgroup.procs").write_text(str(host.process.pid))
        yield group
    finally:
        host.clean()
        (group / "cgroup.kill").write_text("1")
        wait_for("the group to be empty", lambda: "populated 0" in (group / "cgroup.events").read_text())
        for folder in (*(path for path in group.iterdir() if path.is_dir()), group, group.parent):
            folder.rmdir()


def test_stray_process_goes_after_its_keeper_was_killed() -> None:
    """Only a control group says whose it was."""
    with Host([]) as host, group_for(host) as group:
        port = free_port()
        edgectl(host, "activate", stray(host, port, "1"))
        old = get(port)
        os.kill(host.processes("keeper")[0], signal.SIGKILL)
        wait_for("the next one", lambda: answers(port, "1", old))
        edgectl(host, "uninstall", "web")
        assert get(port) == "" and not [path for path in group.iterdir() if path.is_dir()]


def test_groups_that_a_worker_made_go_with_it() -> None:
    """As container tools make them."""
    inner = f"{cgroup_home()}$(sed -n 's/^0:://p' /proc/self/cgroup)/inner"
    command = ["/bin/bash", "-c", f'mkdir "{inner}" && (echo $BASHPID >"{inner}/cgroup.procs"; exec sleep 1000) & exec sleep 1000']
    with Host([]) as host, group_for(host) as group:
        edgectl(host, "activate", str(Archive(host.folder, {**manifest("web", "1"), "worker": {"command": command}}).path))
        wait_for("a group within the worker's", lambda: [path for path in group.glob("*/inner/cgroup.procs") if path.read_text()])
        edgectl(host, "uninstall", "web")
        assert not host.processes() and not [path for path in group.iterdir() if path.is_dir()]


def test_sample_counts_all_processes() -> None:
    """The first one is a shell that waits. One of the others has few descriptors left, and one much memory."""
    files = "ulimit -n 64; for i in {1..50}; do exec {fd}</dev/null; done; sleep 1000"
    memory = "x=$(head -c 60000000 /dev/zero | tr '\\0' x); sleep 1000; true"  # else the shell becomes the last command
    command = ["/bin/bash", "-c", 'bash -c "$0" & bash -c "$1" & sleep 1000', files, memory]
    with fleet() as (plane, host), group_for(host):
        offer = Archive(host.folder, {**manifest("web", "1"), "worker": {"command": command}}).offer("1")
        plane.want(offer)

        def sample() -> Any:
            plane.catch_up()  # a new sample alone is no reason to report
            said = plane.artifact("web").get("sample")
            return said and said["memory_mb"] >= 57 and said["fd_used"] > 50 and said
        said = wait_for("both", sample)
        assert said["fd_limit"] == 64, said


def test_program_after_a_shell_ends_in_its_own_time() -> None:
    """The shell dies of SIGTERM at once. The program after it has until `stop_after`, and not longer."""
    saves = "trap 'sleep 1; echo $EDGED_VERSION >>$EDGED_DATA/saved; exit' TERM"
    stays = "trap : TERM"
    probe = {"command": ["/bin/sh", "-c", "test -e $EDGED_DATA/up-$EDGED_VERSION"]}
    with Host([]) as host:
        for version, trap, stop_after in (("1", saves, "20s"), ("2", stays, "3s"), ("3", saves, "20s")):
            command = ["/bin/bash", "-c", 'bash -c "$0"; true', f"{trap}; touch $EDGED_DATA/up-{version}; while :; do sleep 0.1; done"]
            about = {**manifest("web", version), "worker": {"command": command, "probe": probe, "stop_after": stop_after}}
            began = time.monotonic()
            edgectl(host, "activate", str(Archive(host.folder, about).path))
            assert version != "3" or time.monotonic() - began > 3, "version 2 had its time"
        edgectl(host, "uninstall", "web")
        assert (pathlib.Path(host.artifact("web")) / "data/saved").read_text().split() == ["1", "3"]
        assert not host.processes()


def test_stop_signal_reaches_only_the_main_process() -> None:
    """Its child gets SIGTERM afterwards. That holds for an agent that ignores the signal, its successor, and a killed keeper's successor."""
    loop = "while :; do sleep 0.1; done"
    script = f"""cd $EDGED_DATA; trap 'sleep 0.5; echo main >>stops; exit' HUP
                 (trap 'echo child >>stops; exit' HUP TERM; touch up-$$; {loop}) & {loop}"""
    about = {**manifest("web", "1"), "worker": {"command": ["/bin/bash", "-c", script], "stop_signal": "HUP", "stop_after": "30s"}}

    def wait_for_traps(earlier: int = 0) -> int:
        return int(wait_for("a worker with its traps", lambda: (pid := (host.about("web").get("worker") or {}).get("pid")) != earlier
                            and (host.artifact("web") / f"data/up-{pid}").exists() and pid))
    with Host([]) as host:
        host.stop()
        host.start(through=("nohup",))
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        first = wait_for_traps()
        host.kill()
        host.start()
        edgectl(host, "restart", "web")
        second = wait_for_traps(first)
        os.kill(host.processes("keeper")[0], signal.SIGKILL)
        wait_for_traps(second)
        edgectl(host, "uninstall", "web")
        assert (host.artifact("web") / "data/stops").read_text().split() == ["main", "child"] * 2 and not host.processes()


RUNNER = """
import os, signal, subprocess, sys, time
os.chdir(os.environ["EDGED_DATA"])
def note(word):
    with open("events", "a") as file:
        print(word, file=file)
def start(name):
    script = (f"trap 'echo {name}-signalled >>events; exit' TERM; touch {name}; "
              f"until [ -e finish ]; do sleep 0.1; done; echo {name}-done >>events")
    child = subprocess.Popen(["sh", "-c", script])
    while not os.path.exists(name):
        time.sleep(0.05)
    return child
signal.signal(signal.SIGTERM, lambda *_: note("main"))
job = start("job")
time.sleep(0.1)
open("ready", "w").close()
while not os.path.exists("events"):
    time.sleep(0.05)
if sys.argv[1] == "finishes":
    open("finish", "w").close()
else:
    start("cleanup")
job.wait()
time.sleep(0.5)
note("exit")
"""


def test_main_process_gets_sigterm_first() -> None:
    """A runner lets its job finish. If it doesn't stop the job, the agent does; but it signals the runner once, and spares its cleanup."""
    with Host([]) as host:
        for name, stop_after, expected in (("finishes", "60s", ["main", "job-done", "exit"]),
                                           ("waits", "10s", ["main", "job-signalled", "exit", "cleanup-signalled"])):
            worker = {"command": [sys.executable, "-S", "-c", RUNNER, name], "stop_after": stop_after}
            edgectl(host, "activate", str(Archive(host.folder, {**manifest(name, "1"), "worker": worker}).path))
            wait_for("the job", (host.artifact(name) / "data/ready").exists)
            edgectl(host, "uninstall", name)
            assert (host.artifact(name) / "data/events").read_text().split() == expected and not host.processes()


def test_worker_that_ignores_its_stop_signal_is_killed() -> None:
    worker = {"command": ["/bin/sh", "-c", "sleep 1000 & wait"], "stop_signal": "WINCH", "stop_after": "300ms"}
    with Host([]) as host:
        edgectl(host, "activate", str(Archive(host.folder, {**manifest("web", "1"), "worker": worker}).path))
        edgectl(host, "uninstall", "web")
        assert not host.processes()


def test_worker_of_many_processes_ends_in_good_order() -> None:
    """They are more than the files that the agent may open."""
    many = "trap 'echo $EDGED_VERSION >>$EDGED_DATA/saved; exit' TERM; for i in {1..1100}; do sleep 1000 & done; wait"
    with Host([]) as host:
        host.stop()
        host.start(through=("prlimit", "--nofile=1024"))
        about = {**manifest("web", "1"), "worker": {"command": ["/bin/bash", "-c", many], "stop_after": "20s"}}
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        wait_for("all of them", lambda: len(host.processes()) > 1100)
        edgectl(host, "uninstall", "web")
        assert (host.artifact("web") / "data/saved").read_text() == "1\n" and not host.processes()


def test_switch_looks_at_no_other_process() -> None:
    """Unless a keeper was killed: then only the environment tells what it has left."""
    if not shutil.which("strace") or not os.path.exists(f"/proc/self/task/{os.getpid()}/children"):
        raise Skip("NOT CHECKED: no strace, or the kernel doesn't list children")
    with Host([]) as host:
        def activate(version: str) -> None:
            about = {**manifest("web", version, check=["/bin/true"]), "worker": {"command": ["/bin/sh", "-c", "sleep 1000 & exec sleep 999"]}}
            edgectl(host, "activate", str(Archive(host.folder, about).path))
            wait_for("both processes", lambda: len(host.processes()) == 2)

        def count_looks() -> int:
            return trace.read_text().count(f'"/proc/{os.getpid()}/environ"')
        host.stop()
        trace = host.folder / "trace"
        host.start({"ASAN_OPTIONS": "detect_leaks=0"}, through=("strace", "-Dfq", "-e", "trace=openat", "-o", str(trace)))
        activate("1")
        before = count_looks()
        activate("2")
        activate("3")
        assert count_looks() == before
        left = set(host.processes())
        os.kill(host.processes("keeper")[0], signal.SIGKILL)
        wait_for("the next worker alone", lambda: len(now := set(host.processes())) == 2 and not now & left)
        assert count_looks() > before


def test_child_of_a_thread_is_asked_to_exit() -> None:
    """The kernel lists the children of each thread separately. This one has no mark, and its parent waits for it."""
    child = 'trap "echo saved >$0/saved; exit" TERM; touch $0/up; while :; do sleep 0.1; done'
    parent = ("import os, signal, subprocess, sys, threading; signal.signal(signal.SIGTERM, lambda *_: None); "
              "threading.Thread(target=subprocess.run, args=(['env', '-i', '/bin/sh', '-c', sys.argv[1], os.environ['EDGED_DATA']],)).start()")
    about = {**manifest("web", "1"), "worker": {"command": ["/usr/bin/python3", "-c", parent, child], "stop_after": "20s"}}
    with Host([]) as host:
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        wait_for("its trap", (host.artifact("web") / "data/up").exists)
        edgectl(host, "uninstall", "web")
        assert (host.artifact("web") / "data/saved").exists()


def test_killed_check_leaves_nothing() -> None:
    """What it had forked has no keeper any more. The agent lives on, or was killed, too, and starts again."""
    checks = ["/bin/sh", "-c", "sleep 1000 & exec sleep 999"]
    for agent_dies in (False, True):
        with Host([]) as host:
            command = [str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "activate",
                       str(Archive(host.folder, {**manifest("web", "1"), "check": checks}).path)]
            with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
                wait_for("its processes", lambda: len(host.processes()) == 2)
                if agent_dies:
                    host.kill()
                os.kill(host.processes("keeper")[0], signal.SIGKILL)
            if agent_dies:
                restart(host)
            wait_for("their end", lambda: not host.processes())


def take_over_keeper(release_of: str) -> None:
    """A keeper lives on when the agent is upgraded. Its worker isn't touched, and leaves nothing when another version comes."""
    old = last_released("edged", release_of)
    host = Host([])
    try:
        host.start(program=old)
        port = free_port()
        edgectl(host, "activate", stray(host, port, "1"))
        before, keepers = get(port), host.processes("keeper")
        host.stop()
        restart(host)
        host.wait_well("web")
        assert get(port) == before and host.processes("keeper") == keepers
        edgectl(host, "activate", stray(host, port, "2"))
        assert answers(port, "2"), get(port)
    finally:
        host.clean()
        shutil.rmtree(host.folder)


def test_keeper_of_the_last_release_is_understood() -> None:
    take_over_keeper(releases()[-1].name)


if __name__ == "__main__":
    main(globals())
