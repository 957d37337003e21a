#!/usr/bin/env python3
"""docs/reference/disk-format.md describes every kind of key in the state, and no others.

The kinds come from the list at the head of fsm/store.h and from the calls in fsm/ that build keys.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "docs/reference/disk-format.md"
KINDS_MIN = 30
LISTED = re.compile(r"""^ \*   '(\w)'(?: "(\w+)")?""", re.M)
BUILT = re.compile(r"""store_key(?:1|_u64)\('(\w)',(?:\s*span_text\("(\w+)"\))?""")
DOCUMENTED = re.compile(r"^\| `(\w)`(?: `(\w+)`)?", re.M)


def find_kinds(pattern: re.Pattern[str], text: str) -> set[str]:
    """Each prefix, and for a key with a fixed name also both together: "m", "m meta"."""
    return {kind for prefix, name in pattern.findall(text) for kind in (prefix, f"{prefix} {name}".strip())}


def main() -> int:
    listed = find_kinds(LISTED, (ROOT / "fsm/store.h").read_text())
    built = find_kinds(BUILT, "".join(path.read_text() for path in (ROOT / "fsm").rglob("*.c")))
    section = (ROOT / PAGE).read_text().partition("\n## The state\n")[2].partition("\n## ")[0]
    documented = find_kinds(DOCUMENTED, section)
    errors = [f"{PAGE} lacks the key {kind}" for kind in sorted((listed | built) - documented)]
    errors += [f"{PAGE} has the key {kind}, which fsm/ doesn't use" for kind in sorted(documented - listed - built)]
    if min(len(listed), len(built)) < KINDS_MIN:
        errors.append(f"only {len(listed)} kinds of keys were found in fsm/store.h, and {len(built)} in the code")
    for error in errors:
        print(error)
    print(f"{'not ok' if errors else 'ok'} - store keys: {len(listed | built)} kinds looked at")
    return 1 if errors else 0


sys.exit(main())
