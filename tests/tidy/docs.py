#!/usr/bin/env python3
"""What documents and comments name exists: files, sections, tests. The reference pages name every setting and code.

The routes of http-api.md, cli.md and the tables of metrics.md and rollouts.md are printed from the program, and
compared by its unit tests.
"""
import fnmatch
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
ELSEWHERE = {"raft.h", "jobs/tasks.py", "shop/counted.py"}  # libraft's, and those that the reader of a recipe writes
LATER = {("fsm/fsm.h", "interface.md")}

SOURCE = r"(?:c|h|py|md|mjs|sh)"
FILE = re.compile(rf"(?<![\w./*{{}}$<-])([\w*./-]*[\w*]\.{SOURCE})(?![\w(/*-]|\.\w)")
TEST = re.compile(r"(?<![\w.-])(?!autonomy_)[a-z0-9]+(?:_[a-z0-9]+){3,}(?![\w-])")
SPANS = {  # where a file names others
    ".md": re.compile(r"`([^`\n]+)`"),
    ".c": re.compile(r"/\*(.*?)\*/|//([^\n]*)", re.S),
    ".h": re.compile(r"/\*(.*?)\*/|//([^\n]*)", re.S),
    ".py": re.compile(r'"""(.*?)"""|#([^\n]*)', re.S),
}


def tree():
    """Every file of the tree but for what .gitignore leaves out, relative to it."""
    ignored = {line.strip("/") for line in (ROOT / ".gitignore").read_text().splitlines()} | {".git"}
    for path in sorted(ROOT.iterdir()):
        if path.name not in ignored:
            files = [path] if path.is_file() else sorted(path.rglob("*"))
            yield from (p for p in files if p.is_file() and "__pycache__" not in p.parts)


# --- names ---

class Names:
    def __init__(self, paths):
        self.files = {str(p.relative_to(ROOT)) for p in paths}
        self.ends = {f[i + 1:] for f in self.files for i, c in enumerate(f) if c == "/"} | self.files
        self.words = set()
        for path in paths:
            if path.suffix in (".c", ".h", ".py"):
                self.words.update(re.findall(r"\w+", path.read_text()))

    def file(self, name):
        if "*" in name:
            return bool(fnmatch.filter(self.ends, name))
        return name in ELSEWHERE or name.removeprefix("../") in self.ends

    def test(self, name):
        return name in self.words or re.sub(r"^unit_.*?(?=test_)", "", name) + ".c" in self.ends


def sections(path):
    """Anchors as GitHub makes them of headings."""
    text = re.sub(r"^```.*?^```", "", path.read_text(), flags=re.M | re.S)
    return {re.sub(r"[^\w -]", "", h.lower()).replace(" ", "-") for h in re.findall(r"^#+ (.*?)\s*$", text, re.M)}


def wrong_links(page, text):
    """@return how many links there are, and what is wrong with them"""
    links, errors = re.findall(r"\]\(([^)\s]*)\)", text), []
    for link in links:
        file, _, section = link.partition("#")
        target = (page.parent / file).resolve() if file else page
        if re.match(r"\w+:", link):
            continue
        if not target.exists():
            errors.append(f"{page.relative_to(ROOT)}: {link} leads nowhere")
        elif section and section not in sections(target):
            errors.append(f"{page.relative_to(ROOT)}: {file or 'this page'} has no section #{section}")
    return len(links), errors


def wrong_names(paths):
    names, looked_at, errors = Names(paths), 0, []
    for path in paths:
        where = str(path.relative_to(ROOT))
        if path.suffix not in SPANS or where.startswith("tests/released/"):
            continue
        text = path.read_text()
        for span in SPANS[path.suffix].finditer(text):
            words = span[1] or span[span.re.groups] or ""
            files = FILE.findall(words)
            tests = TEST.findall(words) if path.suffix == ".md" else []
            looked_at += len(files) + len(tests)
            wrong = [n for n in files if not names.file(n) and (where, n) not in LATER]
            wrong += [n for n in tests if not names.test(n)]
            errors += [f"{where}:{text.count(chr(10), 0, span.start()) + 1}: there is no {n}" for n in wrong]
        if path.suffix == ".md":
            count, wrong = wrong_links(path, text)
            looked_at += count
            errors += wrong
    return looked_at, errors


def missing_folders():
    page = (ROOT / "README.md").read_text()
    folders = {p.relative_to(ROOT).parts[0] for p in tree() if len(p.relative_to(ROOT).parts) > 1}
    return [f"README.md doesn't say what {folder}/ is" for folder in sorted(folders)
            if f"`{folder}`" not in page and not folder.startswith(".")]


def missing_summaries():
    mapped = subprocess.run([ROOT / "tools/map"], cwd=ROOT, capture_output=True, text=True, check=False)
    return [f"tools/map: {mapped.stderr.strip()}"] if mapped.returncode else []


# --- hidden waits ---

def is_wait(comment):
    """Quoted text is data, such as the script of a worker."""
    return bool(re.search(r"(?<![\w-])(until|while|sleep|wait|--wait|--watch|--retry)\b", re.sub(r"'[^']*'|\"[^\"]*\"", "", comment)))


def hidden_waits(paths):
    """A reader doesn't see comments, so a page that needs a wait has to show it."""
    assert is_wait("until: true") and is_wait("test: a; sleep 1") and not is_wait("test: echo 'sleep 1'")
    comments = [(path, comment) for path in paths if path.suffix == ".md"
                for comment in re.findall(r"^\s*<!-- *(\w+:.*?)-->", path.read_text(), re.M | re.S)]
    return [f"{path.relative_to(ROOT)}: a hidden wait; show `autonomy wait` or `edgectl wait` instead: {comment[:80]}"
            for path, comment in comments if is_wait(comment)] if comments else ["no comment was found in the documents"]


# --- reference pages ---

def settings():
    """(path, default or "") of each row of the table of settings."""
    text = "".join(f.read_text() for f in sorted((ROOT / "node").rglob("config*.c")))
    rows = re.findall(r'SETTING\(("[^)]*)\)', text)
    return [(texts[0], texts[1] if len(texts) > 1 else "") for texts in (re.findall(r'"([^"]*)"', row) for row in rows)]


def codes():
    return re.findall(r'X\(RESULT_[A-Z_]+, "([a-z_]+)"', (ROOT / "fsm/result.h").read_text())


def problems():
    """Codes that a node answers with by itself."""
    texts = "".join(f.read_text() for f in sorted((ROOT / "node").rglob("*.c")))
    return sorted(set(re.findall(r'problem_(?:answer|members)\(request, \d+,\s*"([a-z_]+)"', texts)))


def wrong_reference():
    errors, page = [], (ROOT / "docs/reference/configuration.md").read_text()
    rows = dict(re.findall(r"^\| `([a-z0-9_.]+)` \| (.*?) \|", page, re.M))
    for path, default in settings():
        if path not in rows:
            errors.append(f"configuration.md lacks {path}")
        elif default and f"`{default}`" != rows[path]:
            errors.append(f"configuration.md: {path} is {rows[path]}, the source says {default}")
    page = (ROOT / "docs/reference/http-api.md").read_text()
    errors += [f"http-api.md lacks the code {code}" for code in codes() if f"`{code}`" not in page]
    hints = (ROOT / "tools/autonomy/cli/hints.c").read_text()
    errors += [f"tools/autonomy/cli/hints.c has no next step for {code}" for code in problems()
               if f'{{"{code}",' not in hints]
    if len(settings()) < 10 or len(codes()) < 30 or len(problems()) < 10:
        errors.append("hardly any settings, codes or problems were found in the source")
    return len(settings()) + len(codes()) + len(problems()), errors


def main():
    named, errors = wrong_names(list(tree()))
    counted, wrong = wrong_reference()
    errors += wrong + missing_folders() + missing_summaries() + hidden_waits(tree())
    if named < 500:
        errors.append(f"only {named} names were found in documents and comments")
    for error in errors:
        print(error)
    print(f"{'not ok' if errors else 'ok'} - documents: {named} names of files, sections and tests, "
          f"{counted} settings and codes looked at")
    return 1 if errors else 0


sys.exit(main())
