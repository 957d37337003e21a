"""What a release stored opens whole in the build under test: converted if it is older than the floor, idle, replayed, restored and raised.

Goal: no upgrade loses or changes anything that is on record. Method: the data folders that populate.py kept of each release, opened by
real nodes; what they answer is compared with what the release answered (tests/released/VERSION/content.json).
The folders hold timers that run out, so the clocks of nodes and the command line are set back to the day on which each folder was made.
"""
import contextlib
import datetime
import itertools
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import urllib.request
from typing import Any, Callable, Dict, Iterator, List

from support.edge import edgectl, get
from support.harness import BIN, PATIENCE_S, Cluster, Node, cli, cli_env, main, wait_for
from services.redis_shop import environment_of
from support.released import (RELEASED, ask, clock_after, content, differences, is_retired, look, look_at_level_3, pages, printed_fields,
                              releases, trail, unpack)
from upgrade.released_hosts import ARTIFACT, BEFORE, FLAG, RUNS, STATES, Pair

THIS, NEXT = "autonomyd", "autonomyd-next"
CHANGES_MAX = 400  # of one client while a state is migrated
ALONE = "split_brain_search_ms: 0\n"  # the addresses of former members are somebody else's now
DAY_S = 24 * 3600


def make_lone_node() -> Node:
    cluster = Cluster(1, extra=ALONE)
    if cluster.security:
        cluster.security.dates = False  # this process has today's clock
    return cluster.nodes[0]


@contextlib.contextmanager
def opened(release: pathlib.Path, archive: str = "stopped.tar.xz", after_s: int = 1,
           harm: Callable[[pathlib.Path], object] = lambda data: None) -> Iterator[Node]:
    """A node of this build over a folder of that release, under the name that it had, with an address of its own."""
    with clock_after(release, after_s):
        node = make_lone_node()
        assert node.name == content(release)["node"]
        unpack(release, archive, node.data)
        harm(node.data)
        with node.cluster:
            yield node


def restart(node: Node, program: str) -> None:
    assert node.stop() == 0, node.log()[-2000:]
    node.program = program
    node.start()
    node.cluster.wait_ready()


def run(node: Node, *words: str) -> str:
    said: str = cli(cli_env(node.cluster), *words).stdout
    return said


def stored_records(release: pathlib.Path, folder: pathlib.Path, first_seq: int) -> List[Dict[str, Any]]:
    """The audit trail as the release's node wrote it into its folder."""
    unpack(release, "stopped.tar.xz", folder)
    lines = [line for segment in sorted((folder / "audit").glob("*.jsonl")) for line in segment.read_text().splitlines()]
    return [record for record in map(json.loads, lines) if record["seq"] >= first_seq]


# In data of 0.1.0 and 0.2.0, older plans let go of a host that runs a newer plan's version. Its state there, what is counted of it, and
# when the plan was touched are all that may differ.
LET_GO = re.compile(r"/rollout(s|_rows)/([^/]+)/(updated_at|revert/(converged|ended_at|failed|offered|state|waiting)|stages/[^/]+/nodes/\w+"
                    r"|nodes/[^/]+/(state|updated_at))\b")


# Earlier releases named a withdrawn version as the destination of this rollback.
CORRECTED = ["/rollouts/back-unused/revert/version was '1', and is None"]
# As docs/reference/versions.md says, a release counts hosts that have left its scope with its version, and is named with its labels.
CORRECTED += ["/rollouts/shop-2/guard/hosts was 0, and is 1"]
LABELLED = re.compile(r"/rollouts/[^/]+/subject was '(.+)', and is '\1 for site=\w+'")
# From 0.7.0 on, remedies say what they cost or need, and print the same commands.
COSTS = re.compile(", though [^:]*(?=: autonomy )|(?<=continue), once the cause is fixed")
# Earlier levels could do less with a rollback.
ADDED = ["/rollouts/back-failed/actions was [], and is ['repeat', 'give_up']",
         "/rollouts/back-waits/actions was ['rollback'], and is ['rollback', 'pause']"]
# A restored cluster waits for its hosts to report.
UNHEARD = re.compile(r"/rollouts/[^/]+/awaited was None, and is .((spare|web-1) \(hasn't reported since the recovery\)(, )?)+.")

# Until its adoption, it serves the safe values of flags that a kill switch covers.
HELD = re.compile(r"(/answers//v1)?/flags\S*/(reason|switch|value)[ /]")


def let_go(node: Node, difference: str) -> bool:
    place = LET_GO.match(difference)
    return bool(place) and any(n["state"] == "superseded" for n in ask(node, f"/v1/rollouts/{place[2]}")["nodes"])


def is_retimed(difference: str) -> bool:
    """Today's rules keep the changes of one millisecond apart, so a replay moves a plan's times a little."""
    times = re.fullmatch(r"/rollout\S+_at was '(.+)Z', and is '(.+)Z'", difference)
    return bool(times) and abs(datetime.datetime.fromisoformat(times[1]) - datetime.datetime.fromisoformat(times[2])).total_seconds() < 0.1


def list_reverts(picture: Dict[str, Any], states: set[str]) -> set[tuple[str, str, str]]:
    return {(plan["plan_id"], host["node_id"], host["state"])
            for plan in picture["rollouts"] for host in plan["nodes"] if host["state"] in states}


def key_settings(answer: Dict[str, Any]) -> Dict[str, Any]:
    """A policy's settings by their names, since differences() would tell them apart by `kind`."""
    return {**answer, "settings": {row["setting"]: row for row in answer["settings"]}} if "policies" in answer else answer


def read_answers(release: pathlib.Path) -> Dict[str, Any]:
    was = content(release)
    return {**was, "answers": {path: key_settings(answer) for path, answer in was.get("answers", {}).items()}}


def check(node: Node, release: pathlib.Path, *besides: str, raised: bool = False, replayed: bool = False, restored: bool = False,
          held: bool = False) -> None:
    """All is there as it was, but for what stands under `besides`; and the audit trail says the same, hash by hash."""
    was = read_answers(release)
    for scope in was["answers"].get("/v1/settings/tiles", {}).get("scopes", ()) if raised else ():
        scope["scope"] = scope["scope"] or "env=prod"  # from level 8 on, a scope without labels is production's
    now = {**look(node), **(look_at_level_3(node) if "incidents" in was else {})}
    now["answers"] = {path: key_settings(ask(node, path)) for path in was["answers"]}
    now = now if COSTS.search(json.dumps(was)) else json.loads(COSTS.sub("", json.dumps(now)))
    found = list(differences({k: v for k, v in was.items() if k not in ("build", "node", "audit", "printed", "agents", *besides)}, now))
    found = [one for one in found if not (is_retired(release) and one in ADDED) and one not in CORRECTED]
    found = [one for one in found if not (release.name in ("0.1.0", "0.2.0") and let_go(node, one))]
    found = [one for one in found if not (replayed and is_retired(release) and is_retimed(one))]
    found = [one for one in found if not (restored and UNHEARD.fullmatch(one)) and not LABELLED.fullmatch(one)]
    found = [one for one in found if not (held and HELD.match(one))]
    assert not found, "\n".join(found)
    states = {"reverted", "revert_failed"} if replayed else {"reverted"}  # the migration lets go of a host that couldn't go back
    assert list_reverts(was, states) and list_reverts(was, states) <= list_reverts(now, states), list_reverts(now, states)
    assert "a recorded change is missing" not in node.log(), node.log()[-2000:]
    was, now = was["audit"], ask(node, "/v1/audit/verify")
    assert now["valid"] and now["anchor"] == was["anchor"] and now["first_seq"] == was["first_seq"], now
    records = {record["seq"]: record for record in trail(node)}
    old = [record for seq, record in records.items() if seq <= was["last_seq"]]
    assert len(old) == was["records"] > 100 and old[-1]["hash"] == was["last_hash"], (len(old), old[-1], was)
    for name in ("category", "event_name", "actor", "resource"):  # each has an index of its own
        value = old[-1][name]
        found = pages(node, f"/v1/audit?order=asc&{'event_type' if name == 'event_name' else name}={value}")
        listed = [record["seq"] for record in found if record["seq"] in records]  # the node goes on writing
        stages = f"{value}/" if name == "resource" else ()  # a plan's records include those of its stages
        expected = [seq for seq, record in records.items() if record[name] == value or record[name].startswith(stages)]
        assert listed == expected, f"{name}={value}: {listed}"


def go_on(node: Node) -> None:
    """What was under way when the release stopped continues. In 0.1.0's folders, the hosts of the waiting rollback run newer plans' versions."""
    def change(method: str, path: str, **body: Any) -> Any:
        answer = node.cluster.client().change(method, path, body)
        assert answer.status in (200, 201), f"{method} {path} {body}: {answer!r}"
        return answer.json()

    def states(plan_id: str) -> Dict[str, str]:
        return {n["node_id"]: n["state"] for n in ask(node, f"/v1/rollouts/{plan_id}")["nodes"]}

    if ask(node, "/v1/rollouts/back-waits")["artifact"]["name"] == "checkout":  # which other plans have, too
        wait_for("the rollback to end", lambda: ask(node, "/v1/rollouts/back-waits")["revert"]["state"] == "done")
    else:
        assert states("back-waits") == {"edge-1": "revert_offered", "edge-2": "reverted", "edge-3": "activated", "edge-4": "pending"}
        change("POST", "/v1/rollouts/back-waits/nodes/edge-1", state="revert_failed", detail="it is dead")
        wait_for("the wave to reach the next stage", lambda: states("back-waits")["edge-3"] == "revert_offered")
    change("POST", "/v1/rollouts/draft/publish", reason="go on")
    change("POST", "/v1/rollouts/paused/resume", reason="go on")
    change("POST", "/v1/rollouts/soaking/nodes/edge-2", state="activated")
    change("POST", "/v1/rollouts/halted/recover", strategy="rollback", reason="it was bad")
    change("POST", "/v1/kill-switches/cart/reset", reason="mended", approver="lead@example.com", root_cause="a leak", force=True)
    assert ask(node, "/v1/flags/CART_SIZE")["value"] == -7, "what was set before the switch holds again"
    assert change("PUT", "/v1/flags/greeting", value="hello", reason="go on")["value"] == "hello"
    assert ask(node, "/v1/audit/verify")["valid"]
    assert "valid" in run(node, "audit", "verify", "--audit-dir", str(node.data / "audit"))


def test_a_stopped_node_of_a_release_opens_whole() -> None:
    for release in releases():
        with opened(release) as node:
            check(node, release)
            was = content(release)["audit"]
            stored = stored_records(release, node.folder / "before", was["first_seq"])
            found = list(differences(stored, trail(node)))
            assert len(stored) >= was["records"] and not found, "\n".join(found)
            now = printed_fields(node)
            gone = {line: set(fields) - set(now[line]) for line, fields in content(release)["printed"].items()}
            assert not any(gone.values()), f"gone from what commands print: {gone}"
            made = {folder.name for folder in (node.data / "backups").iterdir()}
            assert made and made <= {backup["backup_id"] for backup in pages(node, "/v1/ha/backups")}, made
            go_on(node)


def test_a_killed_node_of_a_release_applies_its_log_again() -> None:
    """The commands of the release, by this build's handlers: they must come to the same state, records and hashes."""
    for release in releases():
        with opened(release, "killed.tar.xz") as node:
            check(node, release, replayed=True)
            go_on(node)


def rewrite_trail(data: pathlib.Path, change: Callable[[List[str]], List[str]]) -> None:
    newest = max((data / "audit").glob("*.jsonl"))
    newest.write_text("".join(change(newest.read_text().splitlines(keepends=True))))


HARMS: Dict[str, Callable[[pathlib.Path], object]] = {
    "short": lambda data: rewrite_trail(data, lambda lines: [*lines[:-20], lines[-20][:40]]),
    "changed": lambda data: rewrite_trail(data, lambda lines: [*lines[:-20], lines[-20].replace('"actor":"', '"actor":"x'), *lines[-19:]]),
    "gone": lambda data: shutil.rmtree(data / "audit")}


def sync_after_lost_rollback(node: Node, release: pathlib.Path) -> Dict[str, Any]:
    """The answer to a made-up host that has seen the release's whole trail, and has gone back to the version before."""
    was = content(release)
    history = f"{was['audit']['last_seq']:x}.{was['audit']['last_hash'][:16]}.1"
    seen = {"cluster_id": was["cluster_id"], "generation": ask(node, "/v1/ha/status")["generation"], "index": 1, "history": history}
    report = {"agent_version": "0.7.0", "labels": {"region": "eu"}, "artifacts": [{"name": ARTIFACT, "version": BEFORE}], "seen": seen}
    answer = node.ask("POST", "/v1/hosts/web-2/sync?wait=0s", report)
    assert answer.status == 200, answer
    return dict(answer.json())


def test_a_killed_node_opens_without_its_last_records_and_moves_no_host() -> None:
    """Today's rules write other records than 0.4.0 did, and the same as 0.6.0. A host that has seen the lost ones is held."""
    outcomes = set()
    for release, (name, harm) in itertools.product([RELEASED / "0.4.0", RELEASED / "0.6.0"], HARMS.items()):
        with opened(release, "killed.tar.xz", harm=harm) as node:
            assert ask(node, "/v1/audit/verify")["valid"], name
            assert ask(node, "/v1/rollouts/soaking")["phase"] == "paused", (release.name, name)
            unpack(release, "hosts-killed.tar.xz", node.folder / "hosts")
            with Pair(node.folder / "hosts", [node.url]).running() as pair:
                wait_for("the worker", lambda p=pair: get(p.port).startswith(f"{ARTIFACT} {RUNS}"))
                worker = pair.web.processes()
                wait_for("the host's report", lambda n=node, r=release: ask(n, "/v1/hosts/web-1")["agent_version"] != r.name)
                node.cluster.wait_settled()
                assert pair.web.processes() == worker and get(pair.port).startswith(f"{ARTIFACT} {RUNS}"), name
            is_lost = content(release)["audit"]["last_hash"] not in [record["hash"] for record in trail(node)]
            answer = sync_after_lost_rollback(node, release)
            assert ("ahead" in answer) == is_lost and not (is_lost and answer["offers"]), (release.name, name, answer)
            outcomes.add(is_lost)
    assert outcomes == {False, True}


def test_a_timer_that_ran_out_while_the_node_was_stopped_takes_effect() -> None:
    """The rollback was told to wait a week for its dead host."""
    with opened(releases()[-1], after_s=8 * DAY_S) as node:
        wait_for("the rollback to stop waiting", lambda: ask(node, "/v1/rollouts/back-waits")["revert"]["silent"] == 1)
        node.cluster.wait_settled()
        hosts = {host["node_id"]: host for host in ask(node, "/v1/rollouts/back-waits")["nodes"]}
        assert hosts["edge-1"]["silent"] and hosts["edge-3"]["state"] == "revert_offered", hosts


def test_a_backup_of_a_release_is_restored() -> None:
    for release in releases():
        with clock_after(release):
            node = make_lone_node()
            unpack(release, "stopped.tar.xz", node.folder / "before")
            backup, = (node.folder / "before/backups").iterdir()
            for words in (["verify", backup], ["restore", backup, "--new-cluster", node.data]):
                subprocess.run([str(BIN / THIS), "backup", *map(str, words)], check=True, capture_output=True, timeout=PATIENCE_S)
            with node.cluster:
                check(node, release, "cluster_id", "members", "label", restored=True)
                run(node, "backup", "activate", "--reason", "the old cluster is gone", "--yes")  # a restored copy does no work before
                check(node, release, "cluster_id", "members", restored=True, held=True)
                if ask(node, "/v1/fleet/adoption")["histories"]:  # its plans and its flags wait for this
                    run(node, "fleet", "adopt", "--reason", "restored", "--yes")
                assert not list(differences(content(release)["flags"], look(node)["flags"]))
                go_on(node)


class Load:
    """Two clients that set a flag and make plans until they are told to stop, or have done enough."""

    def __init__(self, node: Node) -> None:
        self.node, self.stop = node, threading.Event()
        self.errors: List[BaseException] = []
        self.written = {"load0": 0, "load1": 0}
        self.threads = [threading.Thread(target=self.run, args=(key,)) for key in self.written]

    def run(self, key: str) -> None:
        client = self.node.cluster.client()
        plan: Dict[str, Any] = {"artifact": {"name": key, "version": "2"}, "stages": [{"stage_id": "all"}], "publish": True, "reason": "load"}
        try:
            definition = {"type": "integer", "default": 0, "safe": 0, "reason": "load"}
            assert client.change("PUT", f"/v1/flags/{key}/definition", definition).status == 201
            for value in range(1, CHANGES_MAX):
                if self.stop.is_set():
                    return
                answers = [client.change("PUT", f"/v1/flags/{key}", {"value": value, "reason": "load"}),
                           client.change("POST", "/v1/rollouts", {**plan, "plan_id": f"{key}-{value}"})]
                assert [a.status for a in answers] == [200, 201], answers
                self.written[key] = value
        except BaseException as error:  # pylint: disable=broad-except
            self.errors.append(error)

    def __enter__(self) -> "Load":
        for thread in self.threads:
            thread.start()
        wait_for("the first change of each", lambda: all(self.written.values()) or self.errors)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join()
        if self.errors:
            raise self.errors[0]

    def check(self) -> None:
        there = {plan["plan_id"] for plan in pages(self.node, "/v1/rollouts")}
        for key, value in self.written.items():
            assert value > 0 and ask(self.node, f"/v1/flags/{key}")["value"] == value, self.written
            assert {f"{key}-{i}" for i in range(1, value + 1)} <= there


def understands_more(node: Node) -> bool:
    """The build has a level that the cluster is not at yet. Until the node has reported it, the state has the release's."""
    version = subprocess.run([str(BIN / node.program), "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
    wait_for("the node's report", lambda: [member["version"] for member in ask(node, "/v1/ha/level")["members"]] == [version])
    level = ask(node, "/v1/ha/level")
    return bool(level["possible"] > level["level"])


def raise_and_migrate(node: Node) -> None:
    """docs/runbooks/upgrade.md, steps 3 and 4."""
    migrates = bool(ask(node, "/v1/ha/migration")["steps"])
    if migrates:
        run(node, "migrate", "rehearse")
    run(node, "cluster", "upgrade", "finish", "--reason", "all nodes run the new version", "--yes")
    node.cluster.wait_ready()
    if migrates:
        run(node, "ha", "backup", "create", "--reason", "before the migration")
        run(node, "migrate", "apply", "--reason", "release notes say so", "--yes")
    now, plan = ask(node, "/v1/ha/level"), ask(node, "/v1/ha/migration")
    assert now["level"] == now["possible"] > 1 and plan["schema"] == plan["target"] and not plan["steps"], (now, plan)


@contextlib.contextmanager
def upgraded(release: pathlib.Path) -> Iterator[Node]:
    """Opened by a build that has more to turn on: by this one, or else by the one after it."""
    with opened(release) as node:
        if not understands_more(node):
            restart(node, NEXT)
            wait_for("the node to report its build", lambda: understands_more(node))
        yield node


def test_its_level_is_raised_and_its_state_migrated() -> None:
    for release in releases():
        with upgraded(release) as node:
            raise_and_migrate(node)
            check(node, release, raised=True)
            restart(node, node.program)
            check(node, release, raised=True)
            go_on(node)


def test_its_level_is_raised_and_its_state_migrated_under_load() -> None:
    for release in releases():
        with upgraded(release) as node:
            with Load(node) as load:
                raise_and_migrate(node)
            load.check()
            check(node, release, raised=True)
            go_on(node)


def value_on_host(port: int, email: str) -> Any:
    """Of a flag, as a program on the host gets it; None while nobody answers."""
    body = json.dumps({"context": {"targetingKey": "u1", "email": email}}).encode()
    asked = urllib.request.Request(f"http://127.0.0.1:{port}/ofrep/v1/evaluate/flags/{FLAG}", body, {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(asked, timeout=10) as answer:
            return json.load(answer)["value"]
    except OSError:
        return None


def test_hosts_of_a_release_go_on() -> None:
    """Without a control plane: the version in use, the one before it, settings, flags, and every file that was dropped."""
    found = [release for release in releases() if "agents" in content(release)]
    assert found
    for release, state in itertools.product(found, STATES):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-hosts-"))
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, folder, ignore_errors=True)
            unpack(release, f"hosts-{state}.tar.xz", folder / "hosts")
            was = content(release)["agents"][state]
            pair = Pair(folder / "hosts", [])
            before = sorted(pair.hub.arrived())
            assert before == was["arrived"] and set(before) < set(was["files"]), "nothing was left to do"
            stack.enter_context(pair.running())
            wait_for("the worker", lambda p=pair: get(p.port).startswith(f"{ARTIFACT} {RUNS}"))
            assert was.get("settings", {}).items() <= environment_of(pair.web).items()
            edgectl(pair.web, "verify", ARTIFACT)
            assert value_on_host(pair.flags_port, "ann@example.com") is True, "staff has it"
            wait_for("the files", lambda p=pair, w=was: {name: text.decode() for name, text in p.hub.arrived().items()} == w["files"])
            wait_for("the acknowledgements", lambda p=pair: not any(p.web.queue()[kind] for kind in ("scheduled", "inflight", "failed")))
            assert not pair.web.copies(), "what has arrived is kept twice"
            edgectl(pair.web, "revert", ARTIFACT)
            wait_for("the version before", lambda p=pair: get(p.port).startswith(f"{ARTIFACT} {BEFORE}"))
            assert (pair.web.artifact(ARTIFACT) / "data/kept").read_text() == "by every version"


def test_what_is_lost_or_changed_is_seen() -> None:
    was = read_answers(releases()[-1])

    def seen(change: Callable[[Any], object]) -> List[str]:
        now = json.loads(json.dumps(was))
        change(now)
        return list(differences(was, now))

    assert not seen(lambda now: [now["rollouts"].insert(0, {"plan_id": "new"}), now["flags"][0].update(new=1), now["epochs"].reverse()])
    assert seen(lambda now: now["rollouts"].pop(3)) == [f"/rollouts/{was['rollouts'][3]['plan_id']} is gone"]
    assert seen(lambda now: now["flags"][0].pop("safe")) == [f"/flags/{was['flags'][0]['key']}/safe is gone"]
    assert len(seen(lambda now: now["rollouts"][0]["nodes"][1].update(state="pending"))) == 1
    assert len(seen(lambda now: now["kill_switches"][0].update(active=1))) == 1, "1 is not true"


main(globals())
