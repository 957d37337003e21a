"""Remembers which jobs of the release gate have passed on this source, so that runs add up and an interruption costs little."""
import hashlib
import re

import changes
from jobs import Job
from tiers import ROOT

PASSED = ROOT / "build/gate-passed"  # holds the commit, for tools/release
MARKS = ROOT / "build/gate"
DOCUMENT = re.compile(r"\t(?!docs/runbooks/quorum-loss\.md).*\.md$")  # that runbook is compiled into the console
READS_DOCUMENTS = re.compile(r"\bdocs/|\"docs\"|\.md\b|^from (examples|recipes|runbooks|released_packages) ", re.M)


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def reads_documents(job: Job) -> bool:
    """Errs towards yes: a program that only mentions a page counts."""
    name = job.name.removeprefix("tsan/").replace("/secure_", "/").partition(":")[0]
    sources = [path for suffix in ("c", "py") if (path := ROOT / f"tests/{name}.{suffix}").exists()]
    return name.startswith("tidy/") or any(READS_DOCUMENTS.search(path.read_text()) for path in sources)


class Record:
    """It is empty and stays so unless the working tree equals a commit."""

    def __init__(self, seed: int) -> None:
        self.commit, self.seed = changes.committed_head(), seed
        files = changes.git_lines("ls-tree", "-r", "HEAD") or []
        self.source, self.code = hash_text(str(files)), hash_text(str([line for line in files if not DOCUMENT.search(line)]))

    def name_mark(self, job: Job) -> str:
        return hash_text(f"{self.source if reads_documents(job) else self.code} {self.seed} {job.name}")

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
