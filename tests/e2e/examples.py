"""The example files of docs/services.md, as a reader would copy them."""
import re

from harness import ROOT


def example_files(prefix: str, version: str = "v1") -> dict[str, str]:
    """Those whose path begins so, by path."""
    found = re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", (ROOT / "docs/services.md").read_text(), re.S)
    files = {path: text.replace("v1", version) for path, text in found if path.startswith(prefix)}
    assert files, prefix
    return files
