"""lint.py refuses bad JavaScript in a new file, and leaves older files alone. It runs on a small copy of the tree."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from support.harness import BIN, ROOT, main
from external.npm import node_modules

COPIED = ".clang-tidy base/arena.c tools/lib.sh node/console tests/tidy tests/npm " + " ".join(
    f"tests/e2e/{name}.py" for name in ("external/npm", "support/harness", "support/network", "support/settings"))
UNTYPED = "export const twice = (n) => 2 * n;\n"
NEW = {
    "node/console/good.js": 'import { clock } from "./words.js";\n/** @param {number} ms */\nexport const at = (ms) => clock(ms) + origin;\n',
    "node/console/unused.js": "const unused = 1;\nexport {};\n",
    "node/console/untyped.js": UNTYPED,
    "tests/e2e/fine.mjs": UNTYPED,
    "tests/e2e/undefined.mjs": "missing();\n",
}


def test_only_bad_new_javascript_is_refused():
    with tempfile.TemporaryDirectory() as folder:
        tree = pathlib.Path(folder)
        subprocess.run(["cp", "-r", "--parents", *COPIED.split(), tree], cwd=ROOT, check=True)
        (tree / "build/dev").mkdir(parents=True)
        (tree / "build/npm").symlink_to(node_modules().parent)
        shutil.copy(BIN.parent / "compile_commands.json", tree / "build/dev")
        for path, text in NEW.items():
            (tree / path).write_text(text)
        ended = subprocess.run([sys.executable, tree / "tests/tidy/lint.py", "--changed", *NEW, "node/console/words.js"],
                               env={**os.environ, "LD_PRELOAD": ""}, capture_output=True, text=True, check=False)
    named = {pathlib.Path(path).stem for path in (*NEW, "words.js") if path in ended.stdout}
    assert ended.returncode == 1 and named == {"unused", "untyped", "undefined"}, ended


if __name__ == "__main__":
    main(globals())
