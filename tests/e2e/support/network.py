"""A network of its own for each test program: it has only loopback, so every port is free and no packet leaves the machine.

Where the kernel allows no namespace, the program stays in the machine's network, and tools/test runs such programs one at a time.
Run as a script, this file runs its arguments in a new network. Without any, it exits with 0 if namespaces work.
"""
import ctypes
import fcntl
import itertools
import multiprocessing.connection
import os
import pathlib
import signal
import socket
import struct
import subprocess
import sys
import threading
from typing import Any

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
PORTS = itertools.cycle(range(31000, 32768))  # below the ports of outgoing connections
BASE_PORTS = itertools.cycle([block + offset for block in range(10400, 30800, 400) for offset in range(0, 100, 20)])

fetcher: multiprocessing.connection.Connection | None = None  # to a process that stayed in the machine's network
fetcher_lock = threading.Lock()


def unshare_network() -> bool:
    uid, gid = os.geteuid(), os.getegid()
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | (CLONE_NEWUSER if uid else 0)) != 0:
        return False
    if uid:
        for name, text in ("uid_map", f"{uid} {uid} 1"), ("setgroups", "deny"), ("gid_map", f"{gid} {gid} 1"):
            pathlib.Path("/proc/self", name).write_text(text)
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    return True


def can_isolate() -> bool:
    """A child tries it, because some kernels make the namespace and then refuse to configure it."""
    if (child := os.fork()) == 0:
        try:
            os._exit(0 if unshare_network() else 1)
        finally:
            os._exit(1)
    return os.waitpid(child, 0)[1] == 0


def serve_fetches(requests: multiprocessing.connection.Connection) -> None:
    while True:
        arguments, options = requests.recv()
        try:
            requests.send(subprocess.run(arguments, **options))
        except (OSError, subprocess.SubprocessError) as error:
            requests.send(subprocess.CompletedProcess(arguments, 1, "", str(error)))


def isolate() -> None:
    """Moves this process into a new network, if the kernel allows it. Call it before any thread starts."""
    global fetcher
    assert threading.active_count() == 1, "a server that starts at import would stay in the machine's network; start it in a test"
    if not can_isolate():
        return
    fetcher, requests = multiprocessing.connection.Pipe()
    if os.fork() == 0:
        try:
            fetcher.close()
            serve_fetches(requests)
        finally:
            os._exit(0)  # the test has exited
    requests.close()
    if not unshare_network():
        raise OSError("can't enter a network namespace")


def run_package_client(arguments: list[str], folder: str | pathlib.Path) -> "subprocess.CompletedProcess[str]":
    """Runs apt-get or npm in the machine's network."""
    options: dict[str, Any] = {"cwd": folder, "capture_output": True, "text": True, "timeout": 600}
    if fetcher is None:
        return subprocess.run(arguments, **options)
    with fetcher_lock:
        fetcher.send((arguments, options))
        return fetcher.recv()


def free_port() -> int:
    return next(PORTS)


def free_base_port() -> int:
    """A base P for up to 19 nodes and agents, which use P+1.., P+101.., P+201.. and P+301..."""
    return next(BASE_PORTS)


def exec_isolated(command: list[str]) -> None:
    if not unshare_network():
        raise OSError("can't enter a network namespace")
    for ignored_by_python in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execvp(command[0], command)


if __name__ == "__main__":
    if sys.argv[1:]:
        exec_isolated(sys.argv[1:])
    sys.exit(0 if can_isolate() else 1)
