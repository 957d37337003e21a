"""Runs commands, and ends the processes that a case has started."""
import asyncio
import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36


class SetupError(Exception):
    """The case couldn't be played, so it says nothing about the product."""


async def run(*words: object, check: bool = True, seconds: float = 300) -> tuple[int | None, str]:
    """Returns the exit code, or None if the time ran out, and the output."""
    process = await asyncio.create_subprocess_exec(*map(str, words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                                   stderr=subprocess.STDOUT)
    assert process.stdout
    output = asyncio.create_task(process.stdout.read())
    try:
        code = await asyncio.wait_for(process.wait(), seconds)
    except asyncio.TimeoutError:
        code = None
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
    text = (await output).decode(errors="replace").strip()
    if check and code != 0:
        raise SetupError(f"{' '.join(map(str, words[:3]))}: {text[-400:]}")
    return code, text


async def signal_keepers(folder: pathlib.Path, how: int) -> None:
    """Keepers outlive their agents, and name their folder. Workers end with them."""
    _, keepers = await run("pgrep", "-f", f"^edged .*keep {folder}/", check=False)
    for pid in keepers.split():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), how)


def become_supervisor() -> None:
    """From now on, orphaned descendants become this process's children, and it gets SIGTERM when its parent exits."""
    os.setsid()  # Ctrl-C reaches only the parent
    libc = ctypes.CDLL(None)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, int(signal.SIGTERM), 0, 0, 0)


def reap_children() -> list[int]:
    exited = []
    with contextlib.suppress(ChildProcessError):
        while pid := os.waitpid(-1, os.WNOHANG)[0]:
            exited.append(pid)
    return exited


def list_children() -> list[int]:
    children = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):
            if int(pathlib.Path("/proc", name, "stat").read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                children.append(int(name))
    return children


def kill_descendants() -> None:
    """One generation at a time. When it returns, their ports are free for the next case."""
    while children := list_children():
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        for pid in children:
            os.waitpid(pid, 0)
