#!/usr/bin/env python3
"""tools/bench scrub, after it has started three nodes: the same load while all of them read their data through, and while none does."""
import argparse
import json
import pathlib
import sys
from typing import Any

from transfer import Node, fill, leader_of, load, say, summary

SETTINGS = {"without": "scrub: {every: 0s, compare_every: 0s}\n",
            "with": "scrub: {every: 1ms, compare_every: 1s}\n"}  # no rest between passes; the rate is the default
TURNS = ("without", "with", "with", "without") * 2  # the load makes the state grow, and this order favours neither
SLICES = 3  # of one turn


def restart(nodes: list[Node], configs: list[str], settings: str) -> Node:
    for node, config in zip(nodes, configs):
        node.stop()
        (node.folder / "config.yaml").write_text(config + settings)
    for node in nodes:
        node.start()
    leader: Node = leader_of(nodes)
    return leader


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in ("--dir", "--bench"):
        parser.add_argument(name, required=True)
    parser.add_argument("--bytes", type=int, required=True)
    parser.add_argument("--connections", type=int, default=64)
    parser.add_argument("--duration", default="5s")
    arguments = parser.parse_args()
    nodes = [Node(p) for p in sorted(pathlib.Path(arguments.dir).glob("n[1-9]"))]
    configs = [(node.folder / "config.yaml").read_text() for node in nodes]
    leader = restart(nodes, configs, SETTINGS["without"])
    fill(leader, arguments.bytes)
    size = leader.state_bytes()
    slices: dict[str, list[Any]] = {name: [] for name in SETTINGS}
    passing, comparing = [], []
    for name in TURNS:
        leader = restart(nodes, configs, SETTINGS[name])
        load(arguments, leader.url)  # warms the caches
        for _ in range(SLICES):
            slices[name].append(load(arguments, leader.url))
            say(f"{name} a scrub: p99 {slices[name][-1]['latency_us']['p99'] / 1000:.1f} ms")
            if name == "with":
                passing += [node.metric("scrub_running") for node in nodes]
                comparing += [node.metric("state_comparing") for node in nodes]
    if not any(passing):
        sys.exit("no node was seen scrubbing")
    rows = {name: summary(measured) for name, measured in slices.items()}
    print(json.dumps({"state_bytes": size, **rows,
                      "seen_passing": round(sum(passing) / len(passing), 2), "seen_comparing": round(sum(comparing) / len(comparing), 2),
                      "p99_with_to_without": round(rows["with"]["p99_ms"] / rows["without"]["p99_ms"], 2),
                      "ops_with_to_without": round(rows["with"]["ops_per_s"] / rows["without"]["ops_per_s"], 2)}, indent=1))


main()
