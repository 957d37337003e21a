"""The Debian packages of this tree, and those of the last release, built from its commit with its own packaging.

The latter are compiled without optimisation, which takes a fraction of the time, and kept in build/released/.
"""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from support.harness import ROOT, Skip
from package.machine import Machine
from support.released import content, git

NODE, AGENT = "autonomy", "autonomy-edge"
TARGETS = {NODE: ("autonomy", "autonomyd", "autonomy_printed"), AGENT: ("edged", "edgectl")}
CPACK = {NODE: "CPackConfig.cmake", AGENT: "CPackEdge.cmake"}


@functools.cache
def current_package(*options: str) -> pathlib.Path:
    """The file that tools/package builds from this tree."""
    if not shutil.which("dpkg-shlibdeps") or not shutil.which("cpack"):
        raise Skip("NOT CHECKED: building a package needs cpack and dpkg-dev")
    folder = ROOT / "build/package/for-tests" / pathlib.Path(sys.argv[0]).stem  # so that no other test rewrites a file in use
    run = subprocess.run([ROOT / "tools/package", *options, "--to", folder], capture_output=True, text=True, timeout=1800, check=False)
    if run.returncode == 3:
        raise Skip(f"NOT CHECKED: {run.stderr.strip().splitlines()[-1]}")
    assert run.returncode == 0, run.stderr[-4000:]
    return pathlib.Path(run.stdout.strip().splitlines()[-1])


def commit_of(release: pathlib.Path) -> str:
    commit = re.findall(r"\(([0-9a-f]+)\)", content(release)["build"])[0]
    if git("cat-file", "-e", f"{commit}^{{commit}}").returncode:
        raise Skip(f"NOT CHECKED: this checkout has no history with {commit}, the commit of {release.name}")
    return str(commit)


def released_package(release: pathlib.Path, name: str) -> pathlib.Path:
    commit = commit_of(release)
    package = ROOT / f"build/released/packages/{name}-{commit}.deb"
    if package.exists():
        return package
    package.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="autonomy-release-") as tree:
        script = f"""umask 022
            git -C "$1" archive {commit} | tar -x
            cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_INSTALL_PREFIX=/usr -DAUTONOMY_SERVICE=ON -DAUTONOMY_TESTS=OFF
            cmake --build build --target {' '.join(TARGETS[name])}
            cd build && cpack --config {CPACK[name]}"""
        built = subprocess.run(["bash", "-eo", "pipefail", "-c", script, "build", str(ROOT)], cwd=tree, capture_output=True, text=True,
                               check=False)
        assert built.returncode == 0, built.stdout[-3000:] + built.stderr[-3000:]
        (made,) = pathlib.Path(tree, "build").glob("*.deb")
        pathlib.Path(shutil.copy(made, package.with_suffix(f".{os.getpid()}.new"))).rename(package)
    return package


def install_unattended(machine: Machine, package: pathlib.Path, *options: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
    """Installs as `ssh HOST sudo apt install -y` does: there is no terminal, and no one answers questions."""
    shutil.copy(package, machine.path("/tmp"))
    return machine.run("env", "-u", "DEBIAN_FRONTEND", "apt", "install", "-y", *options, f"/tmp/{package.name}", check=check)
