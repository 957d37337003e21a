"""Makes a case's program, and its entry in artifact.yaml."""
import inspect
import sys

from shop import MIB, Case, Json, Shop, burn, chance, hang

# Annotations name classes that stay in the zoo. Further imports would add to the memory that some cases are scaled to.
HEAD = f"""from __future__ import annotations
import json, os, random, socket, sys, threading, time
MIB = {MIB}
"""
COMPARE = ["sh", "-c", "for id in 1 2 3; do curl -fsS --retry 3 http://127.0.0.1:${SHOP}/item?id=$id || exit; echo; done"]


def write_program(case: type[Case]) -> str:
    functions = [inspect.getsource(chance), inspect.getsource(hang), inspect.getsource(burn)]
    classes = [inspect.getsource(part) for part in (Shop, *reversed(case.__mro__[:-1]))]
    return "\n".join([HEAD, *functions, *classes, f"Shop({case.__name__}(), *sys.argv[1:]).serve()\n"])


def describe_worker(role: str, period: int) -> Json:
    """What a careful reader of docs/workers.md writes. There are no `limits`, since they need a pure cgroup v2 host."""
    port = "${%s}" % role.upper()
    return {
        "command": [sys.executable, "-IS", "shop.py", role, port, "${FOLDER}", str(period)],
        "probe": {"http": f"http://127.0.0.1:{port}/health", "every": f"{max(period // 30, 2)}s"},
        "metrics": {
            "url": f"http://127.0.0.1:{port}/metrics",
            "requests": 'http_requests_total{path!="/health"}',
            "errors": 'http_requests_total{code=~"5..",path!="/health"}',
            "duration": "http_request_duration_seconds",
            "slow_after": "500ms",
            "warm_up": f"{period * 100}ms",
        },
    }
