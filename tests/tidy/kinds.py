#!/usr/bin/env python3
"""Releases, changes of settings and restarts stay one engine.

Only fsm/rollout/kinds knows a plan's kind; other code asks a row of its table. The table stays short, and the ways into the engine
that level 7 needs only get fewer.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "fsm", "node", "tools")
KINDS, OLDER = "fsm/rollout/kinds/", "fsm/fleet/older/"
STORED = {f"fsm/rollout/record/{name}" for name in ("plan.h", "plan_schema.c", "plan_invariants.c")}  # they define a sound record
ROWS_MAX = 12
WAYS_MAX = 12

PROSE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""", re.S)
# A plan that lacks a version or a revision shows its kind as well.
KIND_TEST = re.compile(r"\bPLAN_KIND_\w+|\bplan(?:\.|->)kind\b|\bplan_kind\([^()]*\) [!=]="
                       r"|\bplan(?:\.|->)(?:artifact\.version|start\.revision) [!=]= NULL")


def find_kind_tests(text: str) -> list[str]:
    return KIND_TEST.findall(PROSE.sub("", text))


def count_rows(header: str) -> int:
    table = header.split("struct plan_kind {")[1].split("/* Wording")[0]
    return PROSE.sub("", table).count(";")


def find_ways(files: dict[str, str]) -> set[str]:
    """The functions of the level 7 engine that are called from outside its folder."""
    offered = set(re.findall(r"\b(older_\w+)\(", PROSE.sub("", files[f"{OLDER}older.h"])))
    return {name for path, text in files.items() if not path.startswith((OLDER, "fsm/retired/"))
            for name in re.findall(r"\bolder_\w+", text) if name in offered}


def self_test() -> list[str]:
    planted = ("if (plan->kind == 1) x();", "case PLAN_KIND_RESTART:", "return plan_kind(a) == plan_kind(b);",
               "if (seat->plan->artifact.version == NULL) x();", "return plan.start.revision != NULL;")
    harmless = ("if (plan_kind(plan)->has_signs) x();", "/* plan->kind */ event->kind == 1")
    return ([f"self test: `{text}` was not found" for text in planted if not find_kind_tests(text)]
            + [f"self test: `{text}` was found" for text in harmless if find_kind_tests(text)])


def main() -> int:
    files = {str(path.relative_to(ROOT)): path.read_text() for folder in FOLDERS for path in sorted((ROOT / folder).rglob("*.[ch]"))}
    rows, ways = count_rows(files[f"{KINDS}kinds.h"]), find_ways(files)
    errors = self_test() + [f"{path} tests a plan's kind: {test}; ask a row of {KINDS}kinds.h" for path, text in files.items()
                            if not path.startswith(KINDS) and path not in STORED for test in find_kind_tests(text)]
    if not 0 < rows <= ROWS_MAX:
        errors.append(f"the table of kinds has {rows} rows, and may have {ROWS_MAX}; make the kinds more alike")
    if not 0 < len(ways) <= WAYS_MAX:
        errors.append(f"{len(ways)} functions of {OLDER} are called from outside, and {WAYS_MAX} may be: {', '.join(sorted(ways))}")
    for error in errors:
        print(error)
    print(f"{'not ok' if errors else 'ok'} - kinds: {len(files)} files searched; {rows} rows, {len(ways)} ways into {OLDER}")
    return 1 if errors else 0


sys.exit(main())
