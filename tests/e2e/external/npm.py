"""The official clients and the linters of tests/npm/package.json, installed once into build/npm."""
import fcntl
import os
import pathlib
import shutil

from support.harness import ROOT, Skip
from support.network import run_package_client

LISTS = ROOT / "tests/npm"
FOLDER = ROOT / "build/npm"


def node_modules() -> pathlib.Path:
    """Installs exactly what package-lock.json names. A script beside the folder that this returns can import it."""
    if not shutil.which("npm"):
        raise Skip("NOT CHECKED: the official clients need Node.js 26 and npm")
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "lock", "w", encoding="utf-8") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        wanted = (LISTS / "package-lock.json").read_text()
        installed = FOLDER / "installed.json"
        if not installed.exists() or installed.read_text() != wanted:
            for name in ("package.json", "package-lock.json"):
                shutil.copy(LISTS / name, FOLDER / name)
            run = run_package_client(["npm", "ci", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund"], FOLDER)
            assert run.returncode == 0, f"npm ci failed (is this Node.js 26, and the npm registry reachable?):\n{run.stdout}{run.stderr}"
            installed.write_text(wanted)
    return FOLDER / "node_modules"


def script(source: pathlib.Path) -> pathlib.Path:
    """A copy of the script, put beside the clients in one step: another test may be starting it right now."""
    path = node_modules().with_name(source.name)
    fresh = path.with_suffix(f".{os.getpid()}")
    shutil.copy(source, fresh)
    return fresh.replace(path)
