#!/usr/bin/env python3
"""Outside the `retired` folders, the product names no level, schema or agent's version at or below the floor.

KEPT counts the lines that still do, by file. A count may only fall, and CONTRIBUTING.md says when it does.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "base", "consensus", "fsm", "node", "tools")
LEVELS = ROOT / "base/levels.h"
KEPT = {
    "for good: an empty state is below the floor until its first election": {
        "fsm/cluster/leadership.c": 1, "fsm/cluster/level.c": 2, "fsm/fsm.c": 1, "fsm/request.c": 1, "fsm/trail/audit_index.c": 1},
    "for good: the floor is where migrations and fetched states begin": {
        "fsm/cluster/migration.c": 1, "node/state/transfer.c": 1},
    "for good: operators are told of agents below the floor, and nothing waits for those": {
        "fsm/attention/conditions.c": 1, "fsm/attention/fleet_conditions.c": 1, "fsm/drill/drill_view.c": 1, "fsm/fleet/host_view.c": 2,
        "fsm/rollout/view/budget_view.c": 2, "node/api/fleet/routes_logs.c": 2},
    "until the next release: what 0.7.0's nodes and agents need": {
        "node/api/rollout/routes_rollback.c": 1, "node/fleet/sync.c": 1},
    "until the next release: level 7 obeys the rules of a plan's creation, which schema 3 rewrites": {
        "fsm/migrations/schema_3.c": 5, "fsm/rollout/commands/plan_create.c": 1, "fsm/rollout/commands/plan_history.c": 2,
        "fsm/rollout/commands/plan_monitor.c": 1, "fsm/rollout/gates/plan_pace.c": 1, "fsm/rollout/hosts/plan_follow.c": 2,
        "fsm/rollout/hosts/plan_lineup.c": 1, "fsm/rollout/record/plan.h": 1, "fsm/rollout/record/plan_facts.c": 2,
        "fsm/rollout/record/record.h": 1, "fsm/rollout/wanted/seat.c": 2},
    "until the floor no longer does it: the state machine guesses what an old agent can do": {
        "base/semver.h": 1, "fsm/fleet/drain.c": 1, "fsm/fleet/host.c": 2, "fsm/fleet/lease.c": 1, "fsm/fleet/restart_request.c": 2,
        "fsm/fleet/settings/settings_hosts.c": 1, "fsm/rollout/commands/flag_release.c": 1, "fsm/rollout/turns/witness.c": 2},
}


def compile_old() -> re.Pattern[str]:
    """The floor comes from base/levels.h."""
    def numbers(name: str, pattern: str) -> str:
        found = re.search(rf"^#define {name} +{pattern}", LEVELS.read_text(), re.M)
        assert found, f"{LEVELS} has no {name}"
        return "|".join(str(number) for number in range(1, int(found[1]) + 1))

    levels, schemas, minors = numbers("LEVEL_FLOOR", r"LEVEL_(\d+)"), numbers("SCHEMA_FLOOR", r"(\d+)"), numbers("AGENT_FLOOR", r'"0\.(\d+)')
    older = minors.rpartition("|")[0]
    return re.compile("|".join((
        rf"LEVEL_({levels})\b", r"\b(LEVEL|SCHEMA|AGENT)_FLOOR\b",
        rf"level (?:[<>]=?|[=!]=) ({levels})u?\b", rf"schema (?:[<>]=?|[=!]=) ({schemas})u?\b",
        rf'"[<>=^~]+0\.({minors})\b', rf"(?:before|older than|agents? of|release) 0\.({older})\.\d",
        r"\bplan_has_old_rules\(", r"\bSEMVER_AGENTS\b")))


def count_lines(old: re.Pattern[str]) -> dict[str, int]:
    paths = [path.relative_to(ROOT) for folder in FOLDERS for path in sorted((ROOT / folder).rglob("*"))
             if path.suffix in (".c", ".h", ".def", ".js") and path != LEVELS]
    counts = {str(path): sum(bool(old.search(line)) for line in (ROOT / path).read_text().splitlines())
              for path in paths if "retired" not in path.parts}
    return {path: count for path, count in counts.items() if count}


def main() -> int:
    old = compile_old()
    for planted in "apply->level >= LEVEL_5", "meta->level < 3", "state.schema == 1", 'semver_meets(version, ">=0.6.0")':
        assert old.search(planted), planted
    assert not old.search('level >= LEVEL_99 && semver_meets(version, ">=0.99.0")')
    found = count_lines(old)
    kept = {path: count for files in KEPT.values() for path, count in files.items()}
    wrong = [path for path in sorted(found | kept) if found.get(path) != kept.get(path)]
    for path in wrong:
        advice = "move that into a `retired` folder, or drop it" if found.get(path, 0) > kept.get(path, 0) else "lower its count in KEPT"
        print(f"{path}: {found.get(path, 0)} lines name the floor or what is older, and {kept.get(path, 0)} may; {advice}")
    print(f"{'not ok' if wrong else 'ok'} - levels: {sum(found.values())} lines in {len(found)} files name the floor or what is older")
    return 1 if wrong else 0


sys.exit(main())
