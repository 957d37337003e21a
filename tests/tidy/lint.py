#!/usr/bin/env python3
"""The usual linters pass on every file that is new since before.txt was written.

  tests/tidy/lint.py [FILE...]            only these files, new or not
  tests/tidy/lint.py --changed PATH...    only new files that are among these paths; all of them if .clang-tidy is
  tests/tidy/lint.py --all                all new files

Without arguments, it checks all new files. Then, and with --changed, clang's analyzer follows fewer paths through each function,
in a third of the time.

A C file that passed isn't looked at again until it, a header of the tree that it includes, the linter or its settings change.
What passed is noted in ~/.cache/autonomy/lint, so that a fresh clone knows it, too.

before.txt names the files that stood before, each with a sketch of its lines. The sketch tells a moved file from a
new one, under whatever name, without history: nobody has to keep the list. A file of which less than a third is left
after its move is new; to exempt it all the same, add a line with its path.

clang-tidy needs a configured build with compile_commands.json: $AUTONOMY_BUILD, else build/dev.
"""
import concurrent.futures
import functools
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import zlib
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("AUTONOMY_BUILD", ROOT / "build/dev"))
BEFORE = ROOT / "tests/tidy/before.txt"
PASSED = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "autonomy/lint")
NO_SOURCE = {"build", "run"}  # folders at the top that git ignores; names with a dot are left out everywhere, except .ci
SUFFIXES = {".c": "C", ".h": "C", ".py": "Python", ".sh": "shell", ".js": "JavaScript", ".mjs": "JavaScript", ".cjs": "JavaScript"}
SKETCH_LINES = 12
CHANGED = {ROOT / path for path in sys.argv[2:]} if sys.argv[1:2] == ["--changed"] else None
ARGUMENTS = sys.argv[1:] if CHANGED is None else []
AS_GCC = ["--extra-arg=-Wno-missing-field-initializers", "--extra-arg=-Wno-enum-enum-conversion"]  # tables and tallies rely on both
FEWER_PATHS = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=50000")]  # of 225,000


class Linter(NamedTuple):
    name: str
    kind: str
    arguments: list[str]
    planted: str  # a text that must be refused ...
    rule: str  # ... by this rule
    tests: bool = True  # whether it looks at tests, too


LINTERS = [
    Linter("clang-tidy-22", "C", ["--quiet", f"-p={BUILD}", *AS_GCC, *([] if ARGUMENTS else FEWER_PATHS)],
           '#include <string.h>\nint f(const char *a);\nint f(const char *a)\n{\n    return strcmp(a, "b") == -1;\n}\n',
           "bugprone-suspicious-string-compare"),
    # It reads no headers from outside the tree, and must be told which of their macros are loops.
    Linter("cppcheck", "C", [
        "--quiet", "--std=c11", "--language=c", "--enable=warning,performance", "--inline-suppr", "--error-exitcode=1",
        "--suppress=preprocessorErrorDirective", f"-I{ROOT}", f"-I{ROOT}/tests", "-D_GNU_SOURCE",
        "-Djson_array_foreach(a,i,v)=while(i=json_array_size(a),v=json_array_get(a,i))",
        "-Djson_object_foreach(o,k,v)=while(k=json_object_iter_key(o),v=json_object_get(o,k))"],
           "int f(void);\nint f(void)\n{\n    int a[2] = {0};\n    return a[2];\n}\n", "arrayIndexOutOfBounds"),
    Linter("shellcheck", "shell", ["--external-sources", "--source-path=SCRIPTDIR", "--exclude=SC2015,SC2317"],
           "#!/bin/sh\nrm -r $1/data\n", "SC2086"),
    Linter("flake8", "Python", ["--max-line-length=145", "--extend-ignore=E127,E128"], "import os\n", "F401"),
    Linter("mypy", "Python", [
        "--disallow-untyped-defs", "--no-implicit-optional", "--ignore-missing-imports", "--follow-imports=silent",
        "--no-error-summary", f"--cache-dir={BUILD}/mypy"], "def f(a):\n    return a\n", "no-untyped-def", tests=False),
    Linter("eslint", "JavaScript", ["--config=tests/npm/eslint.config.mjs", "--max-warnings=0"], "missing();\n", "no-undef"),
    Linter("tsc", "JavaScript", [
        "--allowJs", "--checkJs", "--noEmit", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "preserve",
        "--moduleDetection", "force", "--typeRoots", "build/npm/node_modules/@types"], 'Math.abs("a");\n', "TS2345", tests=False),
]


def install_npm_linters() -> None:
    """Puts ESLint and tsc on the PATH, in the versions of tests/npm."""
    sys.path.append(str(ROOT / "tests/e2e"))
    from external.npm import node_modules
    os.environ["PATH"] = f"{node_modules()}/.bin:{os.environ['PATH']}"


def kind_of(path: pathlib.Path) -> str | None:
    """The language of a file that a linter may look at."""
    if path.suffix:
        return SUFFIXES.get(path.suffix)
    with path.open("rb") as file:
        line = file.readline(80).decode("ascii", "replace").rstrip()
    if not line.startswith("#!"):
        return None
    return "Python" if "python" in line else "shell" if line.endswith("sh") else None


def source_files() -> dict[str, str]:
    """Every path in the tree with its language."""
    found = {}
    for folder, folders, names in os.walk(ROOT):
        unwanted = NO_SOURCE if folder == str(ROOT) else set()
        folders[:] = sorted(name for name in folders if (name[0] != "." or name == ".ci") and name not in unwanted)
        for name in sorted(names):
            path = pathlib.Path(folder, name)
            if name[0] != "." and path.is_file() and (kind := kind_of(path)):
                found[str(path.relative_to(ROOT))] = kind
    return found


def sketch(text: str) -> str:
    """The lowest checksums of its lines, 6 digits each: two files share as much of them as they share lines.

    Short lines are left out, since they are everywhere, and includes, since a move changes them.
    """
    lines = {line.strip() for line in text.splitlines()}
    sums = {zlib.crc32(line.encode()) >> 8 for line in lines if len(line) >= 12 and not line.startswith("#include")}
    return "".join(f"{number:06x}" for number in sorted(sums)[:SKETCH_LINES])


def split_sketch(digits: str) -> set[str]:
    return {digits[i:i + 6] for i in range(0, len(digits), 6)}


def alike(a: set[str], b: set[str]) -> bool:
    return 3 * len(a & b) >= max(len(a), len(b), 1)


def new_files(texts: dict[str, str], before: dict[str, str]) -> list[str]:
    """Those that neither stood before nor were moved from where a file stood."""
    gone = [split_sketch(old) for path, old in before.items() if path not in texts]
    unknown = {path: split_sketch(sketch(text)) for path, text in texts.items() if path not in before}
    return [path for path, sums in unknown.items() if not any(alike(sums, old) for old in gone)]


def read_before() -> dict[str, str]:
    rows = [line.split() for line in BEFORE.read_text().splitlines() if line and line[0] != "#"]
    return {row[0]: "".join(row[1:]) for row in rows}


def settings_of(linter: Linter) -> bytes:
    """What a verdict depends on beside the file: the linter, its arguments wherever the tree lies, its settings."""
    version = subprocess.run([linter.name, "--version"], capture_output=True, check=True).stdout
    arguments = " ".join(linter.arguments).replace(str(ROOT), "")
    return version + arguments.encode() + (ROOT / ".clang-tidy").read_bytes()


@functools.cache
def content_of(path: pathlib.Path) -> bytes:
    return path.read_bytes() if path.is_file() else b""


def seen_with(path: pathlib.Path) -> list[pathlib.Path]:
    """The file and all headers of the tree that it includes, directly or not."""
    found = [path]
    for file in found:
        for name in re.findall(rb'^#include "([^"]+)"', content_of(file), re.MULTILINE):
            header = next((place for folder in (ROOT, ROOT / "tests", file.parent)
                           if (place := folder / name.decode()).is_file()), None)
            if header and header not in found:
                found.append(header)
    return found


def mark_of(settings: bytes, path: pathlib.Path) -> pathlib.Path:
    """The file that exists once a linter with these settings let this content pass."""
    digest = hashlib.sha256(settings + str(path.relative_to(ROOT)).encode())
    for file in seen_with(path):
        digest.update(hashlib.sha256(content_of(file)).digest())
    return PASSED / digest.hexdigest()


def drop_imported_errors(output: str, path: pathlib.Path) -> str:
    """tsc also checks the JavaScript that a file imports, which is either exempt or checked separately."""
    own = re.escape(str(path.relative_to(ROOT)))
    return re.sub(rf"^(?!{own}\()\S+js\(\d+,\d+\): error .*\n(?: .*\n)*", "", output, flags=re.MULTILINE)


def findings(linter: Linter, path: pathlib.Path) -> str:
    """What the linter has against a file; empty when it passes. For a header, clang-tidy guesses the include folders from a file of a
    similar name, and may miss that of the tests."""
    ended = subprocess.run([linter.name, *linter.arguments, str(path)], cwd=ROOT, capture_output=True, text=True,
                           check=False, env=dict(os.environ, MYPYPATH=str(path.parent), CPATH=str(ROOT / "tests")))
    if ended.returncode == 0:
        return ""
    if linter.name == "tsc" and ended.stdout and not ended.stderr:
        return drop_imported_errors(ended.stdout, path).strip()
    return (ended.stdout + ended.stderr).replace(f"{ROOT}/", "").strip() or f"{path}: exit {ended.returncode}"


def self_test(linters: list[Linter]) -> Iterator[str]:
    """Each linter refuses what is planted for it; a moved file is known, and a new one isn't taken for it."""
    (ROOT / "build").mkdir(exist_ok=True)  # within the tree, whose .clang-tidy counts
    with tempfile.TemporaryDirectory(prefix="lint-", dir=ROOT / "build") as folder:
        for linter in linters:
            suffix = next(suffix for suffix, kind in SUFFIXES.items() if kind == linter.kind)
            path = pathlib.Path(folder, linter.name.replace("-", "_") + suffix)
            path.write_text(linter.planted)
            said = findings(linter, path)
            if linter.rule not in said:
                yield f"self test: {linter.name} doesn't find {linter.rule}: {said}"
    old, new = ("\n".join(f"static int {name}_{i}(void);" for i in range(90)) for name in ("old", "new"))
    moved = f"#include <stdio.h>\n{old}\n{new[:1500]}"
    texts = {"stays.c": old, "moved/renamed.c": moved, "new.c": new}
    found = new_files(texts, {"stays.c": sketch(new), "old.c": sketch(old)})
    if found != ["new.c"]:
        yield f"self test: only new.c is new, not {found}"


def check(linter: Linter, paths: list[str]) -> bool:
    """Prints what the linter says, and how many files it looked at."""
    settings = settings_of(linter)
    marks = {path: mark_of(settings, ROOT / path) for path in paths} if linter.kind == "C" else {}
    due = [path for path in paths if path not in marks or not marks[path].exists()]

    def look(path: str) -> str:
        said = findings(linter, ROOT / path)
        if not said and path in marks:
            marks[path].touch()
        return said
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        said = [text for text in pool.map(look, due) if text]
    print(*said, sep="\n", end="\n" if said else "")
    print(f"{'not ok' if said else 'ok'} - {linter.name}: {len(paths) or 'no'} new {linter.kind} files, "
          f"{len(said) or 'none'} with findings; {len(paths) - len(due)} passed before")
    return not said


def choose_files(files: dict[str, str], before: dict[str, str]) -> list[str]:
    if named := [argument for argument in ARGUMENTS if argument != "--all"]:
        return [str(pathlib.Path(path).resolve().relative_to(ROOT)) for path in named]
    new = new_files({path: (ROOT / path).read_text() for path in files}, before)
    return new if CHANGED is None or ROOT / ".clang-tidy" in CHANGED else [path for path in new if ROOT / path in CHANGED]


def main() -> int:
    files, before = source_files(), read_before()
    chosen = choose_files(files, before)
    linters = [linter for linter in LINTERS if linter.kind in map(files.get, chosen)]
    if any(linter.kind == "JavaScript" for linter in linters) and shutil.which("npm"):
        install_npm_linters()
    errors = [f"{linter.name} isn't installed; tools/test installs it, and for JavaScript needs Node.js 26 with npm"
              for linter in linters if not shutil.which(linter.name)]
    if not (BUILD / "compile_commands.json").exists():
        errors.append(f"{BUILD} isn't configured: cmake --preset dev")
    errors += [f"there is no {kind} file in the tree" for kind in set(SUFFIXES.values()) - set(files.values())]
    if not before:
        errors.append(f"{BEFORE} names no file")
    errors = errors or list(self_test(linters))
    if errors:
        print(*errors, sep="\n")
        print(f"not ok - lint: {len(errors)} errors, and no file was looked at")
        return 1
    print(f"ok - {len(chosen)} of {len(files)} files are due, and each of their {len(linters)} linters finds what is planted for it")
    PASSED.mkdir(parents=True, exist_ok=True)
    good = [check(linter, [path for path in chosen if files.get(path) == linter.kind
                           and (linter.tests or not path.startswith("tests/"))]) for linter in linters]
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
