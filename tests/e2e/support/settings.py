"""Keeps the product's settings out of the tests: after `. run/env` or `autonomy login`, they name the developer's own cluster."""
import atexit
import os
import pathlib
import re
import shutil
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
PRODUCT = re.compile(r"(AUTONOMY|EDGED|WATCHDOG)_.*|JOURNAL_STREAM|NOTIFY_SOCKET|NO_COLOR|SUDO_USER|XDG_(CONFIG|CACHE)_HOME")
TESTS = re.compile(r"AUTONOMY_(BIN|BUILD|CHAOS_CGROUP|DEADLINE_S|DEBIAN_CACHE|FUZZ_\w+|IMAGE|MEMORY_\w+|PODS|\w*PRESET|SECURITY|SEED|TEST_\w+"
                   r"|WRITE_REFERENCE)")


def find_user_folder(variable: str, default: str) -> pathlib.Path:
    return pathlib.Path(os.environ.get(variable) or pathlib.Path.home() / default)


def make_home(config: pathlib.Path, cache: pathlib.Path) -> str:
    """A home with links to everything but the product's settings, since ccache, git and npm still need theirs."""
    home = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-home-"))
    atexit.register(shutil.rmtree, home, ignore_errors=True)
    (home / ".config").mkdir()
    cache.mkdir(parents=True, exist_ok=True)
    links = {entry.name: entry for entry in pathlib.Path.home().glob("*") if entry.name != ".config"} | {".cache": cache}
    links |= {f".config/{entry.name}": entry for entry in config.glob("*") if entry.name != "autonomy"}
    for name, target in links.items():
        (home / name).symlink_to(target.absolute())
    return str(home)


def make_environment() -> dict[str, str]:
    """This process's environment, as a test may have it."""
    kept = {name: value for name, value in os.environ.items() if TESTS.fullmatch(name) or not PRODUCT.fullmatch(name)}
    kept["PATH"] = ":".join(folder for folder in os.get_exec_path() if not pathlib.Path(folder).match(f"{ROOT}/build/*/bin"))
    kept["AUTONOMY_STRICT"] = "1"  # a node aborts if it breaks an invariant
    config, cache = find_user_folder("XDG_CONFIG_HOME", ".config"), find_user_folder("XDG_CACHE_HOME", ".cache")
    if os.path.exists(config / "autonomy") or os.environ.get("XDG_CONFIG_HOME") or os.environ.get("XDG_CACHE_HOME"):
        kept["HOME"] = make_home(config, cache)
    return kept


def drop_inherited() -> None:
    kept = make_environment()
    os.environ.clear()
    os.environ.update(kept)
