#!/usr/bin/env python3
"""In a table of fields, nothing is `required` from the first field with a `level` on.

Older records end before that field, and schema_unpack() doesn't look past it for missing ones.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "base", "consensus", "fsm", "node", "tools")
TABLES_MIN = 30
PROSE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'""", re.S)
MACRO = re.compile(r"^#define (\w+)((?:.*\\\n)*.*)", re.M)
TABLE = re.compile(r"struct field (\w+)\[\w*\] = \{(.*?)\};", re.S)
BRACKETS = re.compile(r"[({]([^(){}]*)[)}]")


def match_setting(member: str, macros: list[tuple[str, str]]) -> re.Pattern[str]:
    """Matches the member, and the macros that set it, also through other macros."""
    pattern = rf"\.{member} = (?!false)"
    while more := [name for name, body in macros if re.search(pattern, body) and not re.search(pattern, name)]:
        pattern += "".join(rf"|\b{name}\b" for name in more)
    return re.compile(pattern)


def split_rows(table: str) -> list[str]:
    while BRACKETS.search(table):
        table = BRACKETS.sub(lambda inner: f" {inner[1].replace(',', ' ')} ", table)
    return table.split(",")


def main() -> int:
    paths = [path for folder in FOLDERS for path in sorted((ROOT / folder).rglob("*.[ch]"))]
    texts = {path: PROSE.sub("", text) for path in paths if re.search("struct field |FIELD_|ROW", text := path.read_text())}
    shared = [macro for path, text in texts.items() if path.suffix == ".h" for macro in MACRO.findall(text) if "(" in macro[1]]
    errors, count = [], 0
    for path, text in texts.items():
        if not (tables := TABLE.findall(text)):
            continue
        level, required = (match_setting(member, shared + MACRO.findall(text)) for member in ("level", "required"))
        for name, table in tables:
            is_later = False
            for number, row in enumerate(split_rows(table), 1):
                is_later = is_later or bool(level.search(row))
                if is_later and required.search(row):
                    errors.append(f"{path.relative_to(ROOT)}: row {number} of {name} is required, but older records lack it")
            count += is_later
    if count < TABLES_MIN:
        errors.append(f"only {count} tables with a level were found")
    for error in errors:
        print(error)
    print(f"{'not ok' if errors else 'ok'} - later fields: {count} tables looked at")
    return 1 if errors else 0


sys.exit(main())
