"""The example files of docs/services.md and the tutorial's commands, as a reader would copy them."""
import re

from harness import ROOT


def example_files(prefix: str, version: str = "v1") -> dict[str, str]:
    """Those whose path begins so, by path."""
    found = re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", (ROOT / "docs/services.md").read_text(), re.S)
    files = {path: text.replace("v1", version) for path, text in found if path.startswith(prefix)}
    assert files, prefix
    return files


def tutorial_script():
    return "".join(re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs/tutorial.md").read_text(), re.M | re.S))


def check_tutorial(run):
    """`run` is the finished shell that ran tutorial_script()."""
    assert run.returncode == 0 and "exit code 8\n" in run.stdout and "hello 1 runs on 3 of 3 hosts" in run.stdout, run
    assert "hello 2 was rolled back automatically" in run.stderr and "DATABASE_URL is not set" in run.stderr, run.stderr
    assert len(re.findall(r"^a\d +failed +canary ", run.stdout, re.M)) == 1 and re.search(r"^hello +1 +3 ", run.stdout, re.M), run.stdout
