"""Mounts that no other test sees, and that go with the test's last process."""
import contextlib
import ctypes
import os
import subprocess
from collections.abc import Iterator

from support.harness import Skip

CLONE_NEWNS = 0x20000


def enter_own_mounts() -> None:
    """For this thread, and the threads and processes that it starts from now on."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise Skip(f"NOT CHECKED: no mount namespace can be made here: {os.strerror(ctypes.get_errno())}")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


@contextlib.contextmanager
def tmpfs(folder: str | os.PathLike[str], options: str) -> Iterator[None]:
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
