"""Waiting until a node has a request that it doesn't answer yet."""
import re

from support.harness import Node, wait_for


def wait_gauge(node: Node, name: str, at_least: int) -> None:
    def read() -> int:
        return int(re.findall(rf"^{name} (\d+)", node.ask("GET", "/metrics").body.decode(), re.M)[0])
    wait_for(f"{name} to reach {at_least}", lambda: read() >= at_least)
