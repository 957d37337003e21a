#!/usr/bin/env python3
"""Fills a cluster by the public interface of a build, and keeps what that leaves on a node's disk, what the node answers over it, and
the interface itself: the files of tests/released/VERSION/.

  tests/released/populate.py build/release/bin

Three nodes, so that there is a failover on record; two are taken out again, since a sole voter starts from its folder alone.
"""
import argparse
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from typing import Any, Dict, List, Optional, Tuple

HERE = pathlib.Path(__file__).resolve().parent
ANSWERS = ("/v1/policies", "/v1/artifacts/ledger/policy", "/v1/retention", "/v1/settings/shop", "/v1/settings/tiles", "/v1/restarts/shop",
           "/v1/flags/text?scope=env%3Dstaging")  # kept beside what look() takes
COUNTED = "expired", "followed", "pruned", "recent", "index"  # they change with every plan, or entry
WEEK_S, YEAR_S = 7 * 24 * 3600, 365 * 24 * 3600
SETTINGS = {"POOL": "20", "GREETING": "Grüße, \"Welt\"\n  $HOME"}
FILE: Dict[str, Any] = {
    "flags": {
        "new-checkout": {
            "state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off",
            "targeting": {"if": [{"$ref": "staff"}, "on", {"fractional": [["on", 10], ["off", 90]]}]}},
        "ratio": {"state": "ENABLED", "variants": {"half": 0.5, "all": 1}, "defaultVariant": "half", "metadata": {"team": "web"}},
    },
    "$evaluators": {"staff": {"ends_with": [{"var": "email"}, "@example.com"]}},
}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="the folder with the release's autonomyd and autonomy")
    parser.add_argument("--out", type=pathlib.Path, help="instead of a folder beside this script, named for the version")
    arguments = parser.parse_args()
    os.environ["AUTONOMY_BIN"] = str(arguments.bin.resolve())

sys.path.insert(0, str(HERE.parent / "e2e"))
from support.harness import BIN, Cluster, Node, cli, cli_env, make_records, wait_for  # noqa: E402 pylint: disable=wrong-import-position
from upgrade.interface import PRINTED, SERVED, printed  # noqa: E402 pylint: disable=wrong-import-position
from support.network import isolate  # noqa: E402 pylint: disable=wrong-import-position
from support.edge import get  # noqa: E402 pylint: disable=wrong-import-position
from support.released import ask, keep, look, look_at_level_3, printed_fields, without  # noqa: E402 pylint: disable=wrong-import-position
from upgrade.released_hosts import ARTIFACT, BEFORE, FLAG, RUNS, Pair, end_hosts, version  # noqa: E402 pylint: disable=wrong-import-position
from populate_secure import fill_secure  # noqa: E402 pylint: disable=wrong-import-position

Json = Dict[str, Any]


class Operator:
    """Somebody who changes the cluster, through whichever node answers."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.client = cluster, cluster.client()

    def do(self, method: str, path: str, body: Json) -> Json:
        answer = self.client.change(method, path, body)
        assert answer.status in (200, 201), f"{method} {path} {body}: {answer!r}"
        found: Json = answer.json()
        return found

    def run(self, *words: str) -> str:
        said: str = cli(cli_env(self.cluster), *words).stdout
        return said

    def plan(self, plan_id: str, stages: List[Json], version: str = "2.4.1", artifact: str = "checkout", previous: Optional[str] = "2.4.0",
             publish: bool = True, **more: Any) -> None:
        made: Json = {"name": artifact, "version": version}
        if previous:
            made["previous_version"] = previous
        self.do("POST", "/v1/rollouts", {"plan_id": plan_id, "artifact": made, "stages": stages, "publish": publish, **more})

    def report(self, plan_id: str, **nodes: str) -> None:
        """Each node's states, one after the other: n1="offered activated"."""
        for node, states in nodes.items():
            for state in states.split():
                self.do("POST", f"/v1/rollouts/{plan_id}/nodes/{node.replace('_', '-')}", {"state": state, "detail": f"told by {node}"})

    def roll_back(self, plan_id: str, **how: Any) -> None:
        self.do("POST", f"/v1/rollouts/{plan_id}/recover", {"strategy": "rollback", "reason": "INCIDENT: errors on the canary", **how})


def stage(stage_id: str, target: Optional[Json] = None, *gates: Json) -> Json:
    return {"stage_id": stage_id, "gates": list(gates) or [{"kind": "manual"}], **({"target": target} if target else {})}


def nodes(*names: str) -> Json:
    return {"nodes": list(names)}


def fill_flags(operator: Operator) -> None:
    do = operator.do
    standards: Json = {"bool": False, "integer": 1, "string": "", "object": {"empty": {}}}
    flags: List[Tuple[str, str, Any, Json]] = [
        ("CART_NEW", "bool", True, {"safe": False, "description": "the new cart"}),
        ("CART_SIZE", "integer", -7, {"safe": 0}),
        ("greeting", "string", "Grüße, \"Welt\" \u2603", {}),
        ("text", "string", "x" * 1000, {"safe": "safe"}),
        ("limits", "object", {"per_node": {"cpu": 3}, "names": ["a", None, True]}, {"safe": {}}),
        ("weights", "object", {"a": 0.25, "b": 1e300, "c": -1}, {}),
        ("large", "integer", 2 ** 53 - 1, {})]
    for key, kind, value, more in flags:
        do("PUT", f"/v1/flags/{key}/definition", {"type": kind, "default": standards[kind], **more})
        do("PUT", f"/v1/flags/{key}", {"value": value, "reason": "first value"})
    do("PUT", "/v1/flags/only.defined/definition", {"type": "bool", "default": True, "safe": False, "reason": "for later"})
    do("POST", "/v1/flags", {"changes": [{"key": "PROMPT_MODE", "value": "full"}, {"key": "RESEARCH_LAYER", "value": False}], "reason": "both at once"})


def fill_definitions(operator: Operator) -> None:
    """A file of flags with rules, as programs ask for them; a plan that is watched."""
    operator.do("POST", "/v1/flag-definitions", {**FILE, "reason": "a file of a team"})
    operator.plan("watched", [stage("canary", nodes("edge-9")), stage("all")], "7", "mail", "6", monitor={"preset": "staging"})


def fill_level_3(operator: Operator) -> None:
    """The cluster's label, incidents and an alert rule."""
    run = operator.run
    run("cluster", "set", "--name", "shop-eu", "--colour", "blue", "--reason", "production")
    run("incident", "open", "carts are lost")
    run("incident", "note", "the payment provider sees it, too")
    run("incident", "attach", "review=https://wiki.example.com/carts")
    run("incident", "close", "--cause", "a leak in the new worker", "--reason", "the review is on Monday")
    run("incident", "open", "search is slow")
    run("alerts", "rules", "add", "errors", "--match", "alertname=HighErrorRate", "--artifact", "{labels.service}", "--reason", "stop bad releases")


def fill_switches(operator: Operator) -> None:
    do = operator.do
    reset = {"reason": "the fix is out", "approver": "lead@example.com", "root_cause": "a leak in the new worker"}
    do("PUT", "/v1/kill-switches/cart", {"prefix": "CART_", "description": "all of the cart"})
    do("PUT", "/v1/kill-switches/some", {"flags": ["limits", "PROMPT_MODE"]})
    do("PUT", "/v1/kill-switches/never", {"all": True})
    for name in ("DISABLE_NEW", "some"):
        do("POST", f"/v1/kill-switches/{name}/activate", {"reason": "INCIDENT: errors after promotion"})
        do("POST", f"/v1/kill-switches/{name}/reset", {**reset, "force": True})
    do("POST", "/v1/kill-switches/cart/activate", {"reason": "carts are lost"})


def fill_open_plans(operator: Operator) -> None:
    """What is under way: each phase that isn't terminal. Nodes are in several plans of one artifact, in another state in each."""
    plan, report = operator.plan, operator.report
    gates: List[Json] = [{"kind": "time_soak", "seconds": YEAR_S}, {"kind": "manual"}, {"kind": "success_ratio", "min_percent": 90}, {"kind": "health"}]
    plan("draft", [stage("canary", {"percent": 5}, *gates), stage("lab", {"labels": {"site": "lab", "rack": "7"}}), stage("all")],
         "3.0.0", publish=False, reason="release 3")
    plan("waiting", [stage("all", {"percent": 100})], "2.9.0", start_at="2099-01-01T00:00:00Z")
    plan("soaking", [stage("canary", nodes("edge-1", "edge-2", "edge-3", "edge-4"), *gates), stage("all", {"percent": 100})], "2.4.2", previous="2.4.1")
    report("soaking", edge_2="offered", edge_3="offered activated", edge_4="failed")
    plan("halted", [stage("canary", nodes("edge-1", "edge-3")), stage("all")], "2.4.3", previous="2.4.1")
    report("halted", edge_1="offered activated", edge_3="offered")
    operator.run("rollout", "halt", "--plan-id", "halted", "--reason", "INCIDENT: looking into errors", "--yes")
    plan("paused", [stage("first", nodes("edge-5")), stage("all", None, {"kind": "time_soak", "seconds": YEAR_S}, {"kind": "manual"})],
         "5", "search", "4")
    report("paused", edge_5="activated")
    operator.run("rollout", "gate", "approve", "--plan-id", "paused", "--stage-id", "first", "--reason", "metrics are fine")
    report("paused", edge_6="offered")
    operator.run("rollout", "plan", "pause", "--plan-id", "paused", "--reason", "looking at latency")


def fill_ended_plans(operator: Operator) -> None:
    plan, report, do = operator.plan, operator.report, operator.do
    plan("completed", [stage("some", nodes("edge-1", "edge-2")), stage("lab", {"labels": {"site": "lab"}}), stage("all")], "2.4.0", previous=None)
    report("completed", edge_1="offered activated", edge_2="offered failed offered activated")
    do("POST", "/v1/rollouts/completed/nodes/edge-7", {"state": "activated", "version": "2.4.0", "labels": {"site": "lab"}})
    do("POST", "/v1/rollouts/completed/stages/some/gates/approve", {"reason": "good"})
    do("POST", "/v1/rollouts/completed/halt", {"reason": "the lab is closed"})
    do("POST", "/v1/rollouts/completed/recover", {"strategy": "skip_failed", "reason": "without the lab"})
    do("POST", "/v1/rollouts/completed/stages/all/gates/approve", {"reason": "good"})
    report("completed", edge_3="activated", edge_4="offered", edge_8="failed")
    plan("cancelled", [stage("all", nodes("edge-1"))], "2.5.0")
    operator.run("rollout", "plan", "cancel", "--plan-id", "cancelled", "--reason", "wrong artifact", "--yes")


def fill_plans_rolled_back(operator: Operator) -> None:
    """Each way that a revert can stand, a wave that waits for a dead node included."""
    plan, report, roll_back = operator.plan, operator.report, operator.roll_back
    two = [stage("first", nodes("edge-1", "edge-2")), stage("second", nodes("edge-3", "edge-4"))]
    for plan_id in ("back-waits", "back-done", "back-failed", "back-kept"):
        plan(plan_id, two, artifact=plan_id)  # a plan has its nodes until a newer one of the same artifact gets them
        report(plan_id, edge_1="activated", edge_2="activated failed", edge_3="activated")
    roll_back("back-waits", pace="staged", wave_seconds=WEEK_S)
    report("back-waits", edge_2="reverted")  # edge-1 is dead: edge-3 waits for its answer
    roll_back("back-done")
    report("back-done", edge_1="reverted", edge_2="reverted", edge_3="reverted")
    roll_back("back-failed", pace="staged")
    report("back-failed", edge_1="revert_failed", edge_2="revert_failed revert_offered reverted", edge_3="reverted")
    roll_back("back-kept", policy="keep")
    plan("back-nowhere", two, "1", "search", None)
    report("back-nowhere", edge_1="activated")
    operator.run("rollback", "execute", "--target", "rollout_plan", "--resource", "back-nowhere", "--strategy", "rollback", "--yes",
                 "--reason", "it never worked")
    plan("back-unused", [stage("all")], "2", "search", "1")
    roll_back("back-unused")


def hand_over(cluster: Cluster, successor: Node) -> None:
    """A promoted voter counts at once; that it may lead stands in the state a moment later."""
    wait_for("voters on record", lambda: {m["role"] for m in ask(successor, "/v1/ha/level")["members"]} == {"voter"})
    if cluster.wait_leader() is not successor:
        cli(cli_env(cluster), "ha", "failover", "trigger", "--reason", "a drill", "--target-node", successor.name)
        wait_for(f"{successor.name} to lead", lambda: cluster.leader() is successor)


def leave_one(cluster: Cluster, operator: Operator) -> Node:
    """The first node is the only one left."""
    first = cluster.nodes[0]
    hand_over(cluster, cluster.nodes[1])
    operator.run("ha", "backup", "create", "--reason", "on a node that is about to leave")
    hand_over(cluster, first)
    for node in cluster.nodes[:0:-1]:
        operator.run("cluster", "members", "remove", node.name, "--reason", "one is enough", "--force", "--yes")
        node.kill()
    del cluster.nodes[1:]
    return first


def run_versions(operator: Operator, pair: Pair, folder: pathlib.Path) -> None:
    """A plan, then a guarded release of an uploaded file, so that there is a way back, and a worker with data."""
    def wait_running(number: str) -> None:
        wait_for(f"{ARTIFACT} {number}", lambda: get(pair.port).startswith(f"{ARTIFACT} {number}"))
        wait_for("the cluster to hear of it", lambda: (ARTIFACT, number) in [
            (a["name"], a["version"]) for host in ask(operator.cluster.nodes[0], "/v1/hosts")["items"] for a in host["artifacts"]])

    archive = version(folder, BEFORE)
    artifact = {"name": ARTIFACT, "version": BEFORE, "url": f"file://{archive.path}", "sha256": archive.sha256}
    operator.do("POST", "/v1/rollouts", {"plan_id": f"{ARTIFACT}-{BEFORE}", "artifact": artifact, "stages": [stage("all")], "publish": True})
    wait_running(BEFORE)
    operator.run("release", str(version(folder, RUNS).path), "--prove", "1s", "--reason", "pay on one page", "--yes")
    wait_running(RUNS)
    (pair.web.artifact(ARTIFACT) / "data/kept").write_text("by every version")


def fill_level_4(operator: Operator) -> None:
    """A staged change of a flag, a pin, and a guarded release that waits for a freeze. It needs a running host."""
    run = operator.run
    run("flags", "release", "ratio=all", "--readers", ARTIFACT, "--prove", "1s", "--reason", "half went well")
    run("fleet", "pin", "web-1", ARTIFACT, "--reason", "trade fair")
    operator.plan("frozen", [{"target": {"labels": {"site": "bank"}}}], "2", "billing", None, guard={"prove_seconds": 300})
    run("kill-switch", "define", "year-end", "--artifacts", "billing*")
    operator.do("POST", "/v1/kill-switches/year-end/activate", {"reason": "no changes over the holidays"})


def fill_level_5(operator: Operator) -> None:
    """Policies, a release that one has tightened, a retention, and a paused rollback. It needs a host on record."""
    run = operator.run
    run("artifact", "policy", "set", "ledger*", "--labels", "site=bank", "--required", "--prove", "10m", "--one-per", "shard",
        "--reason", "prove every change")
    run("artifact", "policy", "set", "report", "--prove", "2m", "--after", "env=staging", "--reason", "the team's defaults")
    artifact = {"name": "ledger", "version": "2", "url": "https://example.com/ledger-2.tar.gz", "sha256": "5" * 64}
    operator.do("POST", "/v1/rollouts", {"plan_id": "tightened", "artifact": artifact, "stages": [{"target": {"labels": {"site": "bank"}}}],
                                         "guard": {"prove_seconds": 60}, "publish": True, "reason": "a new ledger"})
    run("rollout", "retention", "set", "--keep", "365d", "--reason", "a year is enough", "--yes")
    operator.plan("back-paused", [stage("first", nodes("edge-1")), stage("second", nodes("edge-2"))], artifact="back-paused")
    operator.report("back-paused", edge_1="activated", edge_2="activated")
    operator.roll_back("back-paused", pace="staged", wave_seconds=WEEK_S)
    operator.do("POST", "/v1/rollouts/back-paused/pause", {"reason": "the old version may not start"})


def fill_level_6(operator: Operator) -> None:
    """A host in maintenance, whose reports are made up so that the real agents stay in service, and a release with a chosen canary."""
    def report(**more: str) -> None:
        operator.do("POST", "/v1/hosts/spare/sync?wait=0s", {"agent_version": "0.6.0", "labels": {"site": "depot"}, **more})

    def is_known(state: str) -> bool:
        hosts = ask(operator.cluster.nodes[0], "/v1/hosts")["items"]
        return any(host["host_id"] == "spare" and host.get("maintenance", {}).get("state", "") == state for host in hosts)

    report()
    wait_for("the spare host", lambda: is_known(""))
    artifact = {"name": "tiles", "version": "2", "url": "https://example.com/tiles-2.tar.gz", "sha256": "6" * 64}
    operator.do("POST", "/v1/rollouts", {"plan_id": "chosen", "artifact": artifact, "stages": [{"target": {"labels": {"site": "depot"}}}],
                                         "guard": {"prove_seconds": 60, "canary": "spare"}, "start_at": "2099-01-01T00:00:00Z",
                                         "publish": True, "reason": "new tiles"})
    operator.run("fleet", "drain", "spare", "--reason", "a new disk")
    report(drain="finished")
    wait_for("its maintenance", lambda: is_known("out"))


def fill_level_7(operator: Operator) -> None:
    """Environments, a flag's own value in one, fixed labels, and settings: completed, taken back, and set before a first release."""
    run = operator.run
    run("settings", "set", "tiles", "ZOOM=12", "--despite", "empty", "--reason", "before its first release")
    run("cluster", "set", "--environments", "env=prod,staging", "--reason", "keep staging apart")
    run("flags", "set", "text=of staging", "--labels", "env=staging", "--reason", "try it")
    run("fleet", "label", "web-1", "env=prod", "--reason", "it serves customers")
    run("fleet", "label", "spare", "env=staging", "--reason", "production no longer needs it")
    scope = ARTIFACT, "--labels", "env=prod", "--prove", "1s"
    run("settings", "set", *scope, *(f"{name}={value}" for name, value in SETTINGS.items()), "--reason", "no more ssh")
    run("settings", "set", *scope, "POOL=900", "--unset", "GREETING", "--reason", "more connections")
    run("settings", "undo", *scope, "--reason", "too many")


def fill_hosts(operator: Operator, out: pathlib.Path) -> Json:
    """Killed while files wait, and stopped while others do. What has arrived by then, and what has not."""
    folder, picture, files = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-hosts-")), {}, {}
    pair = Pair(folder, [node.url for node in operator.cluster.nodes])
    with pair.running():
        run_versions(operator, pair, folder)
        fill_level_4(operator)
        fill_level_5(operator)
        fill_level_6(operator)
        fill_level_7(operator)
        wait_for("flags on the host", lambda: FLAG in (pair.web.state / "flags.json").read_text())
        for state in ("killed", "stopped"):
            for name in ("arrived", "waits"):
                files[f"{state}-{name}"] = f"{state}, {name}: " + "x" * 1000
                pair.web.drop(f"{state}-{name}", files[f"{state}-{name}"].encode())
                if name == "arrived":
                    wait_for("what was sent", lambda: len(pair.hub.arrived()) == len(files) and not pair.web.queue()["scheduled"])
                    pair.hub.kill(signal.SIGKILL if state == "killed" else signal.SIGTERM)
            wait_for("the relay to take it", lambda: not list((pair.web.state / "outbox/evidence").iterdir()))
            end_hosts([pair.hub, pair.web], state == "killed")
            keep(folder, out / f"hosts-{state}.tar.xz", "web-1/state", "hub/state")
            picture[state] = {"files": dict(files), "arrived": sorted(pair.hub.arrived()), "settings": SETTINGS}
            for host in (pair.hub, pair.web):
                host.start()
        end_hosts([pair.hub, pair.web], killed=False)
    shutil.rmtree(folder)
    return picture


def settings() -> Dict[str, List[str]]:
    """Of each setting the lowest, the standard and the highest value that the release takes, or all of its words."""
    numbers = {"MIB": 1 << 20, "GIB": 1 << 30, "HOUR_MS": 3600 * 1000, "NAME_BYTES_MAX": 128}
    one = {"NAME": "n1", "TEXT": "/tmp", "ADDRESS": "127.0.0.1:7101", "URL": "https://n1.example.net:7101"}
    words = {"SECURITY": ["on"],  # other settings ask for it
             "BOOL": ["false", "true"], "LEVEL": ["error", "warn", "info", "debug"]}

    def number(text: str) -> int:
        if "/" in text:
            dividend, divisor = text.split("/")
            return number(dividend) // number(divisor)
        product = 1
        for factor in text.split("*"):
            factor = factor.strip()
            product *= numbers[factor] if factor in numbers else int(factor.rstrip("ul"))
        return product

    found = {"join": ["https://n2.example.net:7101"]}
    table = (HERE.parents[1] / "node/config.c").read_text()
    row = r'SETTING\("([\w.]+)",\s+KIND_(\w+),\s+[\w.]+,\s+\w+,\s+([^,]+),\s+([^,]+),\s+(?:"([^"]*)"|NULL),\s+\w+\)'
    for path, kind, low, high, standard in re.findall(row, table):
        unit = "ms" if kind == "DURATION" else ""
        found[path] = words.get(kind) or ([one[kind]] if kind in one else [f"{number(low)}{unit}", standard, f"{number(high)}{unit}"])
    found |= {"outside.proxy": ["http://proxy.example.net:3128", "http://nodes:open%40sesame@proxy.example.net:3128"],
              "outside.no_proxy": ["prometheus,example.net,10.0.0.5"]}  # texts with a syntax
    rows = table.count("\n    SETTING(")
    assert len(found) == rows + 1, f"{len(found) - 1} settings were read of {rows}"
    return found


def keep_interface(node: Node, out: pathlib.Path) -> None:
    """What the release says of itself, byte by byte."""
    out.mkdir(exist_ok=True)
    for name, path in SERVED.items():
        answer = node.ask("GET", path)
        assert answer.status == 200, f"{path}: {answer!r}"
        (out / name).write_bytes(answer.body)
    for name, words in PRINTED.items():
        (out / name).write_text(printed(words))
    (out / "settings.json").write_text(json.dumps(settings(), indent=1) + "\n")


def main(out: Optional[pathlib.Path]) -> None:
    version = subprocess.run([str(BIN / "autonomyd"), "--version"], capture_output=True, text=True, check=True).stdout.strip()
    number = re.fullmatch(r"autonomyd (\S+) \((\S+)\)", version)
    assert number, version
    out = out or HERE / number[1]
    if (out / "content.json").exists():
        sys.exit(f"{out} is there already, and what a release left never changes; --out FOLDER writes elsewhere")
    out.mkdir(exist_ok=True, parents=True)
    with Cluster(3, extra="reserve_bytes: 1MiB\n") as cluster:
        operator = Operator(cluster)
        node = leave_one(cluster, operator)
        make_records(cluster, 120)
        operator.run("audit", "prune", "--before-seq", "20", "--reason", "retention policy", "--yes")
        fill_flags(operator)
        fill_ended_plans(operator)
        fill_open_plans(operator)
        fill_plans_rolled_back(operator)
        fill_switches(operator)
        fill_definitions(operator)
        fill_level_3(operator)
        agents = fill_hosts(operator, out)
        picture = {"build": version, "node": node.name, **look(node), **look_at_level_3(node), "audit": ask(node, "/v1/audit/verify"),
                   "agents": agents, "answers": {path: without(ask(node, path), *COUNTED) for path in ANSWERS}}
        node.kill()
        keep(node.data, out / "killed.tar.xz")
        node.start()
        cluster.wait_ready()
        operator.run("ha", "backup", "create", "--reason", "before the upgrade")
        picture["printed"] = printed_fields(node)
        keep_interface(node, out / "interface")
        assert node.stop() == 0, node.log()[-2000:]
        keep(node.data, out / "stopped.tar.xz")
    (out / "content.json").write_text(json.dumps(picture, indent=1, ensure_ascii=False, sort_keys=True) + "\n")
    fill_secure(out / "secure")


if __name__ == "__main__":
    isolate()
    main(arguments.out)
