#!/usr/bin/env python3
"""The manual and the programs' messages use the common word for each thing.

It reads the prose of every Markdown file, and the string literals of the programs and the console. words_known.txt counts older
findings by file and rule, and can only shrink: a count that is too high fails too.

  words.py --shrink    lower the counts after fixing findings
  words.py --list      print the known findings too
  words.py --rewrite   accept all findings, after adding a rule or merging a branch that is older than one
"""
import collections
import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
KNOWN = ROOT / "tests/tidy/words_known.txt"
PROGRAMS = ("agent", "base", "consensus", "fsm", "node", "tools/autonomy")
BE = r"(?:is|are|was|were|be|been|isn't|aren't|wasn't|stays?|not)"
# name: (what to find, what to write instead)
RULES = {
    "whoever": (r"whoever|somebody|nobody", "name the actor: the operator, a client, no client"),
    "goes-on": (r"(?:go|goes|going|gone|went) on(?! (?:the|an?|record|top)\b)", "continues, resumes"),
    "stands-in": (r"(?:stands?|stood|lies?) in(?! for\b)", "is in"),
    "anew": (r"anew", "again"),
    "mend": (r"mend(?:s|ed|ing)?", "fix"),
    "ends": (r"(?:process|worker|token|certificate)(?:e?s)? (?:that |has |have )?(?:ends?|ended)|(?:keeps?|kept) ending", "exits, expires"),
    "well": (rf"unwell|{BE} well(?! (?:below|above|over|under|within|known)\b)", "healthy, unhealthy"),
    "believes": (r"believe[sd]?", "trusts"),
    "without-bound": (r"without bounds?", "unlimited"),
    "by-itself": (r"by (?:itself|themselves)", "automatically"),
}
PATTERN = re.compile(r"(?<![\w-])(?:" + "|".join(f"({find})" for find, _ in RULES.values()).replace(" ", r"\s+") + r")(?![\w-])", re.I)
STRING = r'"(?:[^"\\\n]|\\.)*"'
TOKEN = re.compile(rf"/\*.*?\*/|//[^\n]*|'(?:[^'\\\n]|\\.)*'|({STRING}(?:[\s\\]*{STRING})*|`[^`]*`)", re.S)


def passages(text: str, suffix: str) -> Iterator[tuple[int, str]]:
    """(offset, words) of what a user reads. Code in a document, and a literal of one word, are names."""
    if suffix == ".md":
        yield 0, re.sub(r"```.*?```|`[^`]*`|<!--.*?-->|\]\([^)]*\)", lambda code: "#" * len(code[0]), text, flags=re.S)
        return
    for token in TOKEN.finditer(text):
        if token[1] and " " in token[1]:
            yield token.start(), re.sub(r'(?<!\\)"[\s\\]*"', "", token[1]).replace("\\n", "  ")


def findings(text: str, suffix: str) -> list[tuple[int, str, str]]:
    """(line, rule, the words that were found)"""
    return [(text.count("\n", 0, offset + match.start()) + 1, list(RULES)[(match.lastindex or 0) - 1], " ".join(match[0].split()))
            for offset, words in passages(text, suffix) for match in PATTERN.finditer(words)]


def files() -> list[pathlib.Path]:
    pages = [*ROOT.glob("*.md"), ROOT / "tests/README.md",
             *(page for folder in ("docs", "chaos", *PROGRAMS) for page in (ROOT / folder).rglob("*.md"))]
    sources = [path for folder in PROGRAMS for path in (ROOT / folder).rglob("*") if path.suffix in (".c", ".h", ".def", ".js")]
    return sorted(pages + sources)


def main(mode: str = "") -> int:
    assert findings('/* "mend it" */ f("unwell", \'"\', "it goes "\n"on");', ".c") == [(1, "goes-on", "goes on")]
    assert findings("`nobody` may amend it as well.\nIt starts by\nitself.", ".md") == [(2, "by-itself", "by itself")]
    paths = files()
    assert len(paths) > 500 and mode in ("", "--shrink", "--list", "--rewrite"), __doc__
    found: dict[tuple[str, str], list[str]] = collections.defaultdict(list)
    for path in paths:
        name = str(path.relative_to(ROOT))
        for line, rule, words in findings(path.read_text(), path.suffix):
            found[name, rule].append(f'{name}:{line}: "{words}"; instead: {RULES[rule][1]}')
    counts = collections.Counter({key: len(lines) for key, lines in found.items()})
    known = collections.Counter({(name, rule): int(count) for name, rule, count in map(str.split, KNOWN.read_text().splitlines())})
    if mode in ("--shrink", "--rewrite"):
        known = counts if mode == "--rewrite" else known & counts
        KNOWN.write_text("".join(f"{name} {rule} {count}\n" for (name, rule), count in sorted(known.items())))
    for key in counts if mode == "--list" else counts - known:
        print("\n".join(found[key]))
    for name, rule in known - counts:
        print(f"{name} has fewer findings of {rule} than are listed: run tests/tidy/words.py --shrink")
    print(f"{'ok' if counts == known else 'not ok'} - words: {len(paths)} files, {sum(known.values())} older findings")
    return int(counts != known)


sys.exit(main(*sys.argv[1:]))
