"""Debian's nginx, gunicorn and sudo as workers, through updates and kill -9 of their first process, their keeper and the agent:
never two starts of one worker at once, and never a process left.

  tests/e2e/run test_edge_servers                   a short slice
  EDGE_KILLS=300 tests/e2e/run test_edge_servers    as many moments as you like; AUTONOMY_SEED=N plays a run again

The test doesn't find processes as the agent does: a worker's are those whose working folder is a version, and its session tells the start.
"""
import contextlib
import os
import pathlib
import random
import shutil
import signal
import threading
import time
from collections.abc import Iterator

from support.edge import Archive, ControlPlane, Host, add_file, edgectl, fleet, get, manifest
from support.harness import BIN, SEED, Skip, main, wait_for
from support.network import free_port
from agent.test_edge_processes import group_for
from external.unpacked import unpacked

KILLS = int(os.environ.get("EDGE_KILLS", "6"))
NAMES = ("nginx", "gunicorn", "sudo")

NGINX = """daemon off; worker_processes 2; pid {data}/pid; events {{}}
http {{
  access_log off; client_body_temp_path {data}; proxy_temp_path {data}; fastcgi_temp_path {data}; uwsgi_temp_path {data}; scgi_temp_path {data};
  server {{ listen 127.0.0.1:{port}; return 200 "v{version} "; }}
}}"""
APP = "def app(_, start):\n    start('200 OK', [])\n    return [b'v{version} ']\n"


def pack(host: Host, name: str, version: str, port: int) -> Archive:
    """Each answers with its version."""
    command, file, text = {
        "nginx": ([str(unpacked("nginx") / "usr/sbin/nginx"), "-e", "stderr", "-p", ".", "-c", "nginx.conf"], "nginx.conf", NGINX),
        "gunicorn": (["/usr/bin/gunicorn", "--workers", "2", "--bind", f"127.0.0.1:{port}", "app:app"], "app.py", APP),
        "sudo": (["/usr/bin/sudo", "-u", "nobody", str(host.folder / "worker"), "--port", str(port), "--name", f"v{version}"], "empty", ""),
    }[name]
    content = text.format(data=host.artifact(name) / "data", port=port, version=version).encode()
    return Archive(host.folder, manifest(name, version, port, command=command, stop_after="2s"), lambda tar: add_file(tar, file, content))


def look(host: Host) -> dict[int, tuple[str, str, int]]:
    """Of each process of a worker: artifact, version and session."""
    found = {}
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError, ValueError):
            name, _, version = pathlib.PurePath(os.readlink(f"/proc/{pid}/cwd")).relative_to(host.state / "artifacts").parts
            found[pid] = (name, version, os.getsid(pid))
    return found


@contextlib.contextmanager
def watched(host: Host) -> Iterator[set[tuple[str, str, int]]]:
    """Yields the starts that were seen. Processes that two looks in a row have found did live at the same time."""
    starts: set[tuple[str, str, int]] = set()
    doubles: list[object] = []
    end = threading.Event()

    def watch() -> None:
        before: dict[int, tuple[str, str, int]] = {}
        while not end.wait(0.01):
            now = look(host)
            together = {start for pid, start in now.items() if before.get(pid) == start}
            if len(together) > len({name for name, _, _ in together}):
                doubles.append(now)
            starts.update(together)
            before = now
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield starts
    finally:
        end.set()
        thread.join()
        assert not doubles, f"two at once: {doubles[0]}"


def start_in(host: Host, group: pathlib.Path) -> None:
    """As a service manager does. Its host name is one that sudo asks no name server for."""
    host.start(through=("unshare", "--uts", "sh", "-c", f'echo $$ >{group}/cgroup.procs && hostname localhost && exec "$@"', "sh"))


def kill_some(host: Host, group: pathlib.Path, chance: random.Random) -> None:
    victims = chance.sample(("master", "keeper", "agent"), chance.choice((1, 1, 2, 3)))
    pids = {"master": [pid for pid, (_, _, session) in look(host).items() if pid == session], "keeper": host.processes("keeper"), "agent": []}
    for victim in victims:
        for pid in pids[victim]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if victim == "agent":
            host.kill()
            start_in(host, group)


def wait_answers(plane: ControlPlane, name: str, port: int) -> str:
    """Returns the version that the host reports, once that is the one that answers."""
    return str(wait_for(f"{name} to answer",
                        lambda: (runs := plane.artifact(name).get("version")) and get(port).startswith(f"v{runs} ") and runs))


def play(plane: ControlPlane, host: Host, group: pathlib.Path, chance: random.Random) -> int:
    """Returns how many updates came up."""
    ports = {name: free_port() for name in NAMES}
    archives = {(name, version): pack(host, name, version, ports[name]) for name in NAMES for version in "12"}
    runs = dict.fromkeys(NAMES, "2")
    kills = rounds = updates = 0
    while kills < KILLS:
        offers = [archives[name, "1" if runs[name] == "2" else "2"].offer(f"{name}-{rounds}") for name in NAMES]
        plane.want(*offers)
        for _ in range(min(chance.randrange(1, 4), KILLS - kills) if rounds > 1 else 0):
            time.sleep(chance.uniform(0, chance.choice((0.1, 0.5, 1.5))))
            kill_some(host, group, chance)
            kills += 1
        came_up = [not plane.wait_dealt(offer)["failed"] for offer in offers]
        assert rounds > 1 or all(came_up), plane.reports[-1]
        runs = {name: wait_answers(plane, name, ports[name]) for name in NAMES}
        updates += sum(came_up)
        rounds += 1
    return updates


def test_servers_run_once_and_leave_nothing() -> None:
    for program in ("/usr/bin/gunicorn", "/usr/bin/sudo"):
        if not os.path.exists(program):
            raise Skip(f"NOT CHECKED: {program} is not installed")
    print(f"# AUTONOMY_SEED={SEED} EDGE_KILLS={KILLS}", flush=True)
    with fleet() as (plane, host), group_for(host) as group, watched(host) as starts:
        host.folder.chmod(0o755)
        shutil.copy(BIN / "sample-worker", host.folder / "worker")
        host.stop()
        start_in(host, group)
        updates = play(plane, host, group, random.Random(SEED))
        edgectl(host, "uninstall", "--all")
        assert not look(host), look(host)
        assert host.process and [pid for path in group.rglob("cgroup.procs") for pid in path.read_text().split()] == [str(host.process.pid)]
        assert len({start[:2] for start in starts}) == 2 * len(NAMES), "each version was seen"
        print(f"# {updates} updates came up, {len(starts)} starts were seen", flush=True)


if __name__ == "__main__":
    main(globals())
