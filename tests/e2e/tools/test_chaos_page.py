"""The page of a chaos run shows what clients and nodes said as text, whatever it is.

A history with planted markup and unseen characters goes through chaos-check; an HTML parser reads the page, and its
script runs in Node.
"""
import html.parser
import json
import pathlib
import shutil
import subprocess
import tempfile

from support.harness import BIN, ROOT, Skip, main

PLANT = "</script><script>alert(1)</script><!--<script>\u202egnp.exe\u0085\x1b[2J&lt;"
SHOWN = r"</script><script>alert(1)</script><!--<script>\u202egnp.exe\u0085\u001b[2J&lt;"
MS = 10**6
LINES = [
    {"type": "history", "about": f"about {PLANT}"},
    {"type": "fault", "name": f"fault {PLANT}", "node": f"node {PLANT}", "begin_ns": 100 * MS, "end_ns": 900 * MS},
    {"type": "damage", "what": f"damage {PLANT}", "node": "n1", "begin_ns": 100 * MS, "detected_ns": 180 * MS},
    {"type": "damage", "what": "unseen", "node": "n1", "begin_ns": 100 * MS},
    {"type": "leader", "node": f"leader {PLANT}", "term": 2, "time_ns": 5 * MS},
    {"type": "violation", "message": f"first {PLANT}"},
    {"type": "violation", "message": f"second {PLANT}"},
    {"type": "op", "client": 1, "kind": "set", "key": f"flag {PLANT}", "value": 1, "version": 1, "outcome": "ok",
     "invoke_ns": MS, "complete_ns": 3 * MS},
    {"type": "op", "client": 2, "kind": "read", "key": f"flag {PLANT}", "value": 7, "version": 1, "outcome": "ok",
     "invoke_ns": 990 * MS, "complete_ns": 999 * MS},
    {"type": "op", "client": 3, "kind": "set", "key": "other", "value": 2, "invoke_ns": 500 * MS, "outcome": "unknown"},
]


class Tags(html.parser.HTMLParser):
    """Every element that the page itself has, before its script runs."""

    def __init__(self, text):
        super().__init__()
        self.names = []
        self.feed(text)
        self.close()

    def handle_starttag(self, tag, attrs):
        self.names.append(tag)


def written(lines):
    """@return the page's text, and the lines that it shows"""
    if not shutil.which("node"):
        raise Skip("NOT CHECKED: no node; tools/test installs Debian's")
    with tempfile.TemporaryDirectory(prefix="autonomy-page-") as folder:
        path = pathlib.Path(folder)
        (path / "history.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
        subprocess.run([str(BIN / "chaos-check"), folder], capture_output=True, timeout=60, check=False)
        shown = subprocess.run(["node", str(ROOT / "tests/e2e/tools/page.mjs"), folder + "/report.html"], capture_output=True,
                               text=True, timeout=60, check=False)
        assert shown.returncode == 0, shown.stderr
        return (path / "report.html").read_text(), shown.stdout.splitlines()


def test_planted_markup_is_shown_as_text():
    page, shown = written(LINES)
    assert page.isascii()
    names = Tags(page).names
    assert names.count("script") == 2 and "svg" not in names, names
    for what in ("about", "fault", "damage", "second"):
        assert f"{what} {SHOWN}" in shown, (what, shown)
    assert f"leader {SHOWN} leads term 2" in shown, shown
    assert any(line.startswith("client 2 read flag </script>") and r"\u202e" in line for line in shown), shown


def test_a_history_with_hardly_anything_has_a_page():
    _, shown = written([{"type": "environment", "message": "no namespaces"}])
    assert shown[0] == "The run could not be made" and "no namespaces" in shown, shown


main(globals())
