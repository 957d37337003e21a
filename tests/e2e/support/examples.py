"""The example files of docs/services.md and the guides' commands, as a reader would copy them."""
import re

from support.harness import ROOT


def example_files(prefix: str, version: str = "v1") -> dict[str, str]:
    """Those whose path begins so, by path."""
    found = re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", (ROOT / "docs/services.md").read_text(), re.S)
    files = {path: text.replace("v1", version) for path, text in found if path.startswith(prefix)}
    assert files, prefix
    return files


def shown_examples(page: str) -> list[tuple[str, str]]:
    """The commands of a guide that are followed by their output, each with that output."""
    found = re.findall(r"^```sh\n([^`]*)```\n```text\n([^`]*)```", (ROOT / "docs" / page).read_text(), re.M)
    assert found, page
    return found


def check_output(shown: str, printed: str) -> None:
    """The lines of an example must be printed in that order. They may be wrapped differently, and `...` stands for any text."""
    shown = shown.replace(", as release ", ", as plan ")  # the guides show a terminal, and a pipe keeps the released word
    pattern = ".*".join(re.escape(" ".join(line.split())) for line in shown.splitlines() if line != "...")
    assert re.search(pattern, " ".join(printed.split())), f"the guide has\n{shown}\nbut the command printed\n{printed}"


def tutorial_script():
    return "".join(re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs/tutorial.md").read_text(), re.M | re.S))


def check_tutorial(run):
    """`run` is the finished shell that ran tutorial_script()."""
    assert run.returncode == 0 and run.stdout.count("exit code 8\n") == 2 and "hello 1 for env=prod runs on 2 of 2 hosts" in run.stdout, run
    assert "hello 2 for env=prod was rolled back automatically" in run.stderr and "DATABASE_URL is not set" in run.stderr, run.stderr
    assert "the database refused the password" in run.stderr and "opensesame" not in run.stdout + run.stderr, run
    assert run.stdout.count("rolled back the settings of hello") == 1, "staging's status doesn't show production's change"
    assert len(re.findall(r"^a\d +failed +canary ", run.stdout, re.M)) == 1 and re.search(r"^hello +1 +3 ", run.stdout, re.M), run.stdout
