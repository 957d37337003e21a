"""How much memory a process holds."""
import contextlib
import ctypes
import pathlib
import re
from collections.abc import Iterator

PR_SET_THP_DISABLE = 41


def read_kib(pid: int, field: str) -> int:
    return int(re.findall(rf"{field}:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[0])


def peak_mib(pid: int) -> int:
    return read_kib(pid, "VmHWM") // 1024


@contextlib.contextmanager
def without_huge_pages() -> Iterator[None]:
    """For the processes that start meanwhile, in a test of how memory grows. A node asks for huge pages in one heap, and the kernel
    adds up to 28 MiB of them at a time of its own choosing."""
    def disable(value: int) -> None:
        assert ctypes.CDLL(None).prctl(PR_SET_THP_DISABLE, *map(ctypes.c_ulong, (value, 0, 0, 0))) == 0

    disable(1)
    try:
        yield
    finally:
        disable(0)
