"""Debian's packages that tests need and mustn't install, since that would start a service or change how the machine boots."""
import pathlib
import shutil
import subprocess
import tempfile

from harness import ROOT, Skip


def unpacked(package: str) -> pathlib.Path:
    """The root of its files; it is fetched once."""
    folder = ROOT / "build/unpacked" / package
    if folder.exists():
        return folder
    if not shutil.which("apt-get"):
        raise Skip(f"NOT CHECKED: fetching {package} needs apt-get")
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as place:
        fetched = subprocess.run(["apt-get", "-q", "download", package], cwd=place, capture_output=True, text=True, timeout=600, check=False)
        if fetched.returncode:
            raise Skip(f"NOT CHECKED: {package} can't be fetched: {fetched.stderr.strip()[-200:]}")
        subprocess.run(["dpkg-deb", "-x", *pathlib.Path(place).glob("*.deb"), f"{place}/root"], check=True)
        pathlib.Path(place, "root").rename(folder)
    return folder
