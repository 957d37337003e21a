#!/usr/bin/env python3
"""Only base/rate.c and fsm/rollout/health compare errors with a limit. Folders named `older` keep the previous release's rules.

Other files ask those for a grade or a verdict. This finds comparisons of a count or rate of errors, and calls of the functions that
make such a comparison with any limit.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("agent", "base", "consensus", "fsm", "node", "tools")
JUDGES = re.compile(r"^base/rate\.c$|^fsm/rollout/health/|/older/")

PROSE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|^#include.*?$""", re.S | re.M)
CALLS = re.compile(r"\b(?:release_is_excess|release_is_burst|monitor_above)\b")
CLAUSE_END = re.compile(r"&&|\|\||[;?:{}]|(?<![<>=!])=(?!=)|\b(?:if|return)\b")
RELATION = re.compile(r"(?<![-<>])[<>]=?(?![<>])")
LITERAL = re.compile(r"\(struct \w+\)\{([^{}]*)\}")
ERRORS = re.compile(r"\b(?:errors|error_rate_bps|release_rate_bps)\b(?!\.|->)")
# No limit: zero, everything, the same counter at another time, and the number of requests.
NO_LIMIT = re.compile(r"0|MONITOR_BPS|(?:[\w.\[\]]|->)*\b(?:errors|requests)")


def take_operand(text: str, opening: str, closing: str) -> str:
    """Up to the comma or bracket that ends it."""
    depth = 0
    for place, character in enumerate(text):
        depth += (character == opening) - (character == closing)
        if depth < 0 or (depth == 0 and character == ","):
            return text[:place].strip()
    return text.strip()


def find_comparisons(text: str) -> list[str]:
    code = LITERAL.sub(r"(\1)", PROSE.sub("", text))
    found = CALLS.findall(code)
    for clause in CLAUSE_END.split(code):
        for relation in RELATION.finditer(clause):
            sides = take_operand(clause[:relation.start()][::-1], ")", "(")[::-1], take_operand(clause[relation.end():], "(", ")")
            is_plain = "MONITOR_BPS" in sides or all(NO_LIMIT.fullmatch(side) for side in sides)
            if any(ERRORS.search(side) for side in sides) and not is_plain:
                found.append(" ".join(f" {relation[0]} ".join(sides).split()))
    return found


def self_test() -> list[str]:
    planted = ("if (errors < ERRORS_MIN) x();", "return 2 * worker->errors > worker->requests;", "fails = now.errors >= requests / 5;",
               "return limit_bps < watch->error_rate_bps;", "return release_rate_bps((struct monitor_counts){a, b}) > 2000;",
               "return release_is_excess(counts, 2000);", "x = monitor_above(a, b, c);",
               "if (counted->errors >= limit_bps * n / 10000 + 5) x();")
    harmless = ("if (lately.errors > 0) x();", "if (now->errors < last->errors) x();", "/* errors > limit */ f(errors, a < b);")
    return ([f"self test: `{text}` was not found" for text in planted if not find_comparisons(text)]
            + [f"self test: `{text}` was found" for text in harmless if find_comparisons(text)])


def main() -> int:
    found = {str(path.relative_to(ROOT)): find_comparisons(path.read_text())
             for folder in FOLDERS for path in sorted((ROOT / folder).rglob("*.[ch]"))}
    errors = self_test() + [f"{path} compares errors with a limit: {what}; ask base/rate.h or fsm/rollout/health"
                            for path, all_found in found.items() if not JUDGES.search(path) for what in all_found]
    if not found["base/rate.c"]:
        errors.append("not even the comparisons in base/rate.c were found")
    for error in errors:
        print(error)
    print(f"{'not ok' if errors else 'ok'} - rates: {len(found)} files were searched for comparisons of errors with a limit")
    return 1 if errors else 0


sys.exit(main())
