#!/usr/bin/env python3
"""Every decoder of the tree has a fuzz target, and the stored corpus gets through it: a new schema, route or reader without one fails.

  decoders.py REACHED      a folder with what each target's replay reached (fuzz_NAME --reached FILE)

Tables of fields (SCHEMA) and routes are found in the source, and some input must have got through each. A file that reads bytes in another
way than through a table says in a comment how it is covered, and so does a table or route that no input can reach:

  /* Fuzzed by: route, state */
  /* Not fuzzed. Input: numbers that the kernel has written */
  /* Not fuzzed as "finding": nodes only show it */
"""
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
READERS = (r"\b(json_parse\w*|json_load\w*|schema_peek_u64|value_to_json|value_get_\w+|cyaml_load\w*|yaml_parser_\w+|parse_u64|parse_duration_ms|"
           r"time_parse\w*|get_u(?:16|32|64)|strto[a-z]+|sscanf|getline|fread|disk_small_read|httpd_header|nghttp2_session_mem_recv|"
           r"request_header|reader_next|"
           r"serve_header|\w+_decode|command_inspect)\s*\(")
# Beyond tables and routes: that an input got to where only a sound one gets.
MARKS = ["configuration taken", "manifest taken", "backup taken", "trail verified", "cursor taken", "line without a tree", "hello answered", "authority read",
         "tar unpacked", "zip unpacked", "program unpacked", "program doubted", "backup file taken", "difference applied"]


def sources():
    for folder in ("agent", "base", "consensus", "fsm", "node", "tools"):
        yield from sorted((ROOT / folder).rglob("*.c"))


def readers(text):
    return set(re.findall(READERS, re.sub(r"/\*.*?\*/", "", text, flags=re.S)))


def tables(text):
    """Names of the schemas that this text defines, by SCHEMA() or by hand."""
    names = re.findall(r'=\s*SCHEMA\("([^"]+)"', text)
    return names + re.findall(r'const struct schema \w+ = \{\s*\.name = "([^"]+)"', text)


def check_file(path, text, targets):
    note = re.search(r"^/\* (?:Fuzzed by: ([\w, ]+) \*/|Not fuzzed\. Input: \S)", text, re.M)
    if readers(text) and not note:
        yield f"{path} reads with {', '.join(sorted(readers(text)))}; add a line /* Fuzzed by: TARGET */ or /* Not fuzzed. Input: WHAT */"
    if note and not readers(text):
        yield f"{path} no longer reads anything; remove its comment about fuzzing"
    if note and note[1]:
        yield from (f"{path}: there is no target {name}" for name in note[1].split(", ") if name not in targets)


def check_reached(names, unread, lines, marks):
    schemas = {line[7:] for line in lines if line.startswith("schema ")}
    table = {line[6:] for line in lines if line.startswith("table ")}
    served = {" ".join(line.split()[1:3]) for line in lines if line.startswith("route ") and line.split()[3][0] == "2"}
    yield from (f"no input of any corpus is accepted as a \"{name}\"" for name in sorted(set(names) - schemas - unread))
    yield from (f"a comment says that \"{name}\" isn't fuzzed, but it is, or it doesn't exist"
                for name in sorted(unread & (schemas | served) | unread - set(names) - table))
    yield from (f"no request of corpus/route succeeds on {route}" for route in sorted(table - served - unread))
    yield from (f"no input of any corpus says \"{mark}\"" for mark in marks if mark not in lines)
    if not table:
        yield "fuzz_route names no routes"


def self_test():
    """What is missing is found."""
    text = 'static const struct schema x = SCHEMA("new", struct x, x_fields);\n/* json_parse( */ y = parse_u64(z);'
    planted = [
        (readers(text) == {"parse_u64"} and tables(text) == ["new"], "a reader or a table in a source"),
        (list(check_file("x.c", text, [])), "a reader without a comment"),
        (list(check_file("x.c", "/* Fuzzed by: gone */\n" + text, ["text"])), "an unknown target"),
        (list(check_file("x.c", "/* Fuzzed by: text */\n", ["text"])), "a comment without a reader"),
        (list(check_reached(["new"], set(), {"table GET /a", "route GET /a 200"}, [])), "a table that nothing was accepted by"),
        (list(check_reached([], set(), {"table GET /a", "route GET /a 404"}, [])), "a route that nothing succeeded on"),
        (list(check_reached(["a"], {"a"}, {"schema a", "table GET /a", "route GET /a 200"}, [])), "a table that is read after all"),
        (not list(check_reached(["a", "b"], {"b"}, {"schema a", "table GET /a", "route GET /a 200", "m"}, ["m"])), "nothing, where all is there"),
    ]
    return [f"self test: not found: {what}" for good, what in planted if not good]


def main():
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__.strip())
        return 0 if sys.argv[1:] in (["-h"], ["--help"]) else 2
    errors = self_test()
    targets = sorted(path.stem[5:] for path in HERE.glob("fuzz_*.c"))
    found, names, unread, lines = [], [], set(), set()
    for path in sources():
        text = path.read_text()
        names += tables(text)
        unread |= set(re.findall(r'/\* Not fuzzed as "([^"]+)": \S', text))
        errors += check_file(path.relative_to(ROOT), text, targets)
        if readers(text):
            found.append(path)
    for name in targets:
        reached = pathlib.Path(sys.argv[1]) / name
        if not reached.exists():
            errors.append(f"{reached} isn't there: was fuzz/{name} run?")
        else:
            lines |= set(reached.read_text().splitlines())
    errors += check_reached(names, unread, lines, MARKS)
    for error in errors:
        print(error)
    if errors or not found or not names:
        print(f"not ok - decoders: {len(errors)} errors; {len(found)} files, {len(names)} tables")
        return 1
    print(f"ok - {len(found)} files that read have a target, {len(set(names))} tables and all routes are reached by the corpora")
    print("ok - every planted gap is found")
    return 0


sys.exit(main())
