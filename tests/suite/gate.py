"""Remembers which jobs of the release gate have passed on this source, so that runs add up and an interruption costs little."""
import hashlib
import pathlib
import re

import changes
from jobs import Job
from tiers import ROOT

PASSED = ROOT / "build/gate-passed"  # holds the commit, for tools/release
MARKS = ROOT / "build/gate"
DOCUMENT = re.compile(r"(?!docs/runbooks/quorum-loss\.md).*\.md$")  # that runbook is compiled into the console
READS_ANY_DOCUMENT = re.compile(r"""[*}\\]\.md|["/]docs"(?! /)|tools/(package|image)""")  # by a pattern, a variable, the folder or a package
DOCUMENT_NAME = re.compile(r"[\w-]+\.md\b")
TEST = re.compile(r"tests/e2e/(.*/)?test_\w+\.py$")
READS_TESTS = re.compile(r"""["}]/?tests("|/e2e)|["/]tools/test["']""")  # as a path, and not in a sentence
IMPORT = re.compile(r"^ *(?:from ([\w.]+) )?import (\w+)", re.M)


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def list_sources(program: pathlib.Path) -> list[pathlib.Path]:
    """The program and the modules of the tests that it imports, directly or not. The harness reads a page only in curl_with_token()."""
    found = [program]
    for path in found:
        for package, name in IMPORT.findall(path.read_text()) if path.suffix == ".py" else ():
            modules = {package.replace(".", "/"), f"{package}/{name}".lstrip("/")} - {"support/harness"}
            places = [folder / f"{module}.py" for folder in (path.parent, ROOT / "tests/e2e") for module in modules]
            found += [place for place in dict.fromkeys(places) if place.exists() and place not in found]
    return found


def list_inputs(job: Job, files: dict[str, str]) -> list[str]:
    """Git's lines for the files that the job may depend on: all but the documents and the end-to-end tests that it doesn't read."""
    if job.name.startswith("tidy/"):
        return list(files.values())
    name = job.name.removeprefix("tsan/").replace("/secure_", "/").partition(":")[0]
    programs = [path for suffix in ("c", "py") if (path := ROOT / f"tests/{name}.{suffix}").exists()]
    own = {str(path.relative_to(ROOT)): path.read_text() for program in programs for path in list_sources(program)}
    text = "\n".join(own.values()).replace("curl_with_token", "security.md")
    pages, reads_any, reads_tests = set(DOCUMENT_NAME.findall(text)), READS_ANY_DOCUMENT.search(text), READS_TESTS.search(text)

    def is_read(path: str) -> bool:
        if DOCUMENT.match(path):
            return bool(reads_any) or path.rpartition("/")[2] in pages
        return path in own or bool(reads_tests) or not TEST.match(path)

    return [line for path, line in files.items() if is_read(path)]


class Record:
    """It is empty and stays so unless the working tree equals a commit."""

    def __init__(self, seed: int) -> None:
        self.commit, self.seed = changes.committed_head(), seed
        self.files = {line.partition("\t")[2]: line for line in changes.git_lines("ls-tree", "-r", "HEAD") or []}

    def name_mark(self, job: Job) -> str:
        return hash_text(f"{list_inputs(job, self.files)} {self.seed} {job.name}")

    def is_current(self) -> bool:
        return self.commit is not None and self.commit == changes.committed_head()

    def has_passed(self, job: Job) -> bool:
        return self.commit is not None and (MARKS / self.name_mark(job)).exists()

    def note_pass(self, job: Job) -> None:
        if self.is_current():
            MARKS.mkdir(parents=True, exist_ok=True)
            (MARKS / self.name_mark(job)).touch()

    def close(self, is_passed: bool) -> None:
        """Ends a run of the whole gate."""
        if not self.is_current():
            print("== release: tools/release won't accept this run, because the tree has changes that aren't committed, or changed during it")
        elif is_passed:
            PASSED.write_text(f"{self.commit}\n")
