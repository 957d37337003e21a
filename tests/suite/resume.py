"""Remembers the end-to-end results of a part of --release, so that correcting one test doesn't repeat hours of others.

A result stands while the committed tree is the same, apart from the suite's two tables and the test programs that this one doesn't import.
A failure that nobody has corrected discards all results of its part, so repeating the command is no way to retry one test.
"""
import hashlib
import json
import re

import passed
from jobs import Job, has_passed

TABLES = (passed.RECORD, "tests/suite/tiers.txt")


def list_imported(program: str) -> list[str]:
    """The program and the modules of tests/e2e that it imports, directly or not."""
    modules, found = list((passed.ROOT / "tests/e2e").rglob("*.py")), [passed.ROOT / program]
    for path in found:
        words = re.findall(r"\w+", " ".join(re.findall(r"^ *(?:from|import) .*", path.read_text(), re.M)))
        found += [module for module in modules if module.stem in words and module not in found]
    return [str(path.relative_to(passed.ROOT)) for path in found]


def digest_inputs(job: Job, tree: list[str], seed: int) -> str:
    imported = list_imported(job.command[1])
    files = [line for line in tree if (path := line.split("\t")[1]) in imported
             or not (path in TABLES or re.fullmatch(r"tests/e2e/.*/test_\w+\.py", path))]
    return hashlib.sha256(repr((files, job.command, job.properties.get("ENVIRONMENT"), seed)).encode()).hexdigest()


class Results:
    """`logs` has the output of each job whose pass stands, and `minutes` the time of the runs that they came from."""

    def __init__(self, part: str, jobs: list[Job], seed: int) -> None:
        tree = passed.git_lines("ls-tree", "-r", "HEAD") or []
        self.path = passed.ROOT / f"build/suite/{part}.json"
        self.digests = {job.name: digest_inputs(job, tree, seed) for job in jobs if job.name.startswith("e2e/")}
        try:
            minutes, saved = json.loads(self.path.read_text())
        except (OSError, ValueError):
            minutes, saved = 0, {}
        logs = {name: saved[digest] for name, digest in self.digests.items() if digest in saved}
        self.logs: dict[str, str] = logs if all(map(has_passed, logs.values())) else {}
        self.minutes: float = minutes if self.logs else 0

    def save(self, logs: dict[str, str], minutes: float) -> None:
        self.minutes += minutes
        self.path.write_text(json.dumps([self.minutes, {digest: logs[name] for name, digest in self.digests.items() if name in logs}]))
