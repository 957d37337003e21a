"""Has failing_calls.c list the calls of one process, and make one of them fail.

A call's name is FUNCTION:CALL:PATH, as in `disk_move:fsync:backups/#`: the program's innermost function on the way to it, what is called,
and the path below the folder, with # for each word that has a digit in it. @2 at the end is the second call of that name in a run.
"""
import bisect
import contextlib
import dataclasses
import mmap
import pathlib
import struct
import subprocess
from collections.abc import Iterator
from typing import ClassVar

MODES = ("eio", "enospc", "partial", "eio-on", "enospc-on", "names-stay", "in-vain")  # as enum mode
TAKES_NO_SPACE = ("open", "read", "unlink", "rmdir", "truncate")
CONTROL = struct.Struct("<6I2Q32s256s")  # as struct control
IDLE, LISTS, FAILS = range(3)
SEEN, FAILED = 12, 16  # where these two are in it
NOBODY = "library"  # a thread of a library, without any function of the program


@dataclasses.dataclass(frozen=True)
class Call:
    """One call of a run, by its name."""
    function: str
    call: str
    path: str
    at: int = 1
    way: str = ""  # all functions that led to it

    @classmethod
    def parse(cls, name: str) -> "Call":
        kind, _, at = name.partition("@")
        function, call, path = kind.split(":")
        return cls(function, call, path, int(at or 1), name)

    @property
    def kind(self) -> str:
        return f"{self.function}:{self.call}:{self.path}"

    @property
    def name(self) -> str:
        return self.kind if self.at == 1 else f"{self.kind}@{self.at}"

    def takes(self, mode: str) -> bool:
        """Whether it can fail like that."""
        if mode == "partial":
            return self.call == "write"
        if mode == "in-vain":
            return self.call in ("rename", "link", "mkdir")
        return not mode.startswith("enospc") or self.call not in TAKES_NO_SPACE


class Functions:
    """Where a program's functions are."""
    met: ClassVar[set[tuple[pathlib.Path, int]]] = set()  # where those begin that were on the way to a call

    def __init__(self, program: pathlib.Path) -> None:
        run = subprocess.run(["nm", "--defined-only", "--numeric-sort", str(program)], capture_output=True, text=True, check=True)
        rows = [line.split() for line in run.stdout.splitlines()]
        code = [(int(row[0], 16), row[2]) for row in rows if len(row) == 3 and row[1] in "tTwW"]
        self.program = program
        self.starts, self.names = [row[0] for row in code], [row[1] for row in code]

    def name(self, offset: int) -> str:
        """Without what the compiler appends to the parts of a function."""
        at = bisect.bisect_right(self.starts, offset) - 1
        self.met.add((self.program, self.starts[at]))
        return self.names[at].split(".")[0]

    def ranges(self, name: str) -> list[tuple[int, int]]:
        """Files may have functions of the same name. Those that were met come first."""
        ends = [*self.starts[1:], 2**63]
        found = [(self.starts[i], ends[i]) for i, one in enumerate(self.names) if one.split(".")[0] == name]
        return sorted(found, key=lambda one: (self.program, one[0]) not in self.met)


class Fault:
    """What one process meets: nothing until a play arms it."""

    def __init__(self, folder: pathlib.Path, library: pathlib.Path, program: pathlib.Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.library, self.functions = library, Functions(program)
        self.path, self.log = folder / "control", folder / "calls"
        self.path.write_bytes(bytes(CONTROL.size))
        self.log.touch()
        with open(self.path, "r+b") as file:
            self.map = mmap.mmap(file.fileno(), CONTROL.size)
        self.call: Call | None = None  # None: the calls are listed
        self.mode = "eio"

    def environment(self, folder: pathlib.Path, word: str = "") -> dict[str, str]:
        """For the process whose calls below the folder count. @param word  its first argument, if it has children that don't count"""
        return {"LD_PRELOAD": str(self.library), "ASAN_OPTIONS": "detect_leaks=1:verify_asan_link_order=0",
                "FAILING_CALLS": str(self.path), "FAILING_CALLS_FOLDER": str(folder.resolve()), "FAILING_CALLS_LOG": str(self.log),
                **({"FAILING_CALLS_WORD": word} if word else {})}

    def choose(self, call: Call | None, mode: str = "eio") -> None:
        self.call, self.mode = call, mode
        self.log.write_text("")

    def arm(self) -> None:
        if self.call is None:
            self.map[:] = CONTROL.pack(LISTS, 0, 0, 0, 0, 0, 0, 0, b"", b"")
            return
        ranges = [(0, 0)] if self.call.function == NOBODY else self.functions.ranges(self.call.function)
        assert ranges, f"the program has no function {self.call.function}"
        chosen = (*ranges[0], self.call.call.encode(), self.call.path.encode())
        self.map[:] = CONTROL.pack(IDLE, MODES.index(self.mode), self.call.at, 0, 0, 0, *chosen)
        self.map[:4] = struct.pack("<I", FAILS)

    def disarm(self) -> None:
        self.map[:4] = struct.pack("<I", IDLE)

    @contextlib.contextmanager
    def armed(self) -> Iterator[None]:
        self.arm()
        try:
            yield
        finally:
            self.disarm()

    @property
    def hits(self) -> int:
        """How many calls have failed since it was armed."""
        return int(struct.unpack_from("<I", self.map, FAILED)[0])

    def calls(self) -> list[Call]:
        """What the log has, in order, since the call was chosen."""
        seen: dict[str, int] = {}
        found = []
        for line in self.log.read_text(errors="replace").splitlines():
            _, call, path, *offsets = line.split(" ")
            way = [self.functions.name(int(offset, 16)) for offset in offsets] or [NOBODY]
            one = Call(way[0], call, path)
            seen[one.kind] = seen.get(one.kind, 0) + 1
            found.append(dataclasses.replace(one, at=seen[one.kind], way=" < ".join(way)))
        return found
