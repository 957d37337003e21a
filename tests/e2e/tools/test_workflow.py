"""The GitHub workflow has a job for each scheduled part, and time left to upload its logs."""
import collections
import json
import re
import subprocess
import sys

from support.harness import ROOT, main

WORKFLOW = (ROOT / ".github/workflows/ci.yml").read_text()


def test_each_scheduled_part_is_a_job() -> None:
    parts = subprocess.check_output([sys.executable, "-Bc", "import plan; print(*plan.SCHEDULED_PARTS)"], cwd=ROOT / "tests/suite", text=True)
    assert json.dumps(parts.split()) in WORKFLOW and "tools/test --release ${{ matrix.part }}" in WORKFLOW and "fail-fast: false" in WORKFLOW


def test_logs_are_uploaded_after_a_timeout() -> None:
    job, *steps = WORKFLOW.split("\n      - ")
    minutes: collections.Counter[str] = collections.Counter()
    for step in steps:
        if re.search(r"\.ci/run|tools/test", step):
            minutes[re.findall(r"TASK == '(\w+)'", step)[0]] += int(re.findall(r"timeout-minutes: (\d+)", step)[0])
    assert max(minutes.values()) + 15 <= int(re.findall(r"timeout-minutes: (\d+)", job)[0]), minutes
    assert steps[-1].startswith("if: always()") and "matrix.part" in steps[-1]


if __name__ == "__main__":
    main(globals())
