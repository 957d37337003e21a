"""Debian's packages that tests need and mustn't install, since that would start a service or change how the machine boots."""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from support.harness import ROOT, Skip
from support.network import run_package_client


def unpacked(package: str, *more: str) -> pathlib.Path:
    """The root of its files, and of those of `more`; it is fetched once."""
    folder = ROOT / "build/unpacked" / package
    if folder.exists():
        return folder
    if not shutil.which("apt-get"):
        raise Skip(f"NOT CHECKED: fetching {package} needs apt-get")
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as place:
        fetched = run_package_client(["apt-get", "-q", "download", package, *more], place)
        if fetched.returncode:
            raise Skip(f"NOT CHECKED: {package} can't be fetched: {fetched.stderr.strip()[-200:]}")
        for file in list(pathlib.Path(place).glob("*.deb")):
            subprocess.run(["dpkg-deb", "-x", file, f"{place}/root"], check=True)
        try:
            pathlib.Path(place, "root").rename(folder)
        except OSError:  # another test was faster
            if not folder.exists():
                raise
    return folder


@functools.cache
def library_folders(package: str) -> frozenset[str]:
    """For LD_LIBRARY_PATH: where the libraries are unpacked that a package depends on and this machine lacks."""
    listed = subprocess.run(["apt-cache", "depends", package], capture_output=True, text=True, check=True, env={**os.environ, "LC_ALL": "C"})
    folders: set[str] = set()
    for library in re.findall(r"^ +Depends: (lib\S+)", listed.stdout, re.M):
        state = subprocess.run(["dpkg-query", "-W", "-f", "${Status}", library], capture_output=True, text=True, check=False)
        if "ok installed" not in state.stdout:
            folders |= {str(file.parent) for file in unpacked(library).rglob("*.so.*")} | library_folders(library)
    return frozenset(folders)
