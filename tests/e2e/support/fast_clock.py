"""A node whose days pass quickly: both of its clocks are moved on together."""
import http.client
import os
import typing

from support.harness import Node, find_libfaketime

DAY_S = 86400


class Clock:
    """The wall clock and the monotonic clock of one node."""

    def __init__(self, node: Node) -> None:
        self.node, self.file, self.ahead_s = node, node.folder / "clock", 0

    def restart(self, days_later: int) -> None:
        assert self.node.stop() == 0
        self.advance(days_later * DAY_S)
        self.node.start(environment={"LD_PRELOAD": find_libfaketime(), "FAKETIME_TIMESTAMP_FILE": str(self.file), "FAKETIME_NO_CACHE": "1",
                                     "ASAN_OPTIONS": "detect_leaks=1:verify_asan_link_order=0"})
        self.node.cluster.wait_ready()

    def advance(self, seconds: int) -> None:
        self.ahead_s += seconds
        self.file.with_suffix(".next").write_text(f"+{self.ahead_s}\n")
        os.replace(self.file.with_suffix(".next"), self.file)


def read(node: Node, path: str) -> typing.Any:
    """None when the connection's time ran out because the clock moved."""
    try:
        answer = node.ask("GET", path)
    except (OSError, http.client.HTTPException):
        return None
    return answer.json() if answer.status == 200 else None
