#!/usr/bin/env python3
"""The package autonomy-edge on a clean machine: its agent under systemd, whose workers don't notice a restart, and its removal."""
import json
import pathlib
import shutil
import subprocess

from edge import Archive, manifest
from harness import ROOT, Skip, main, wait_for
from machine import Base, Machine

CONFIG = "/etc/autonomy/edged.yaml"


def build() -> pathlib.Path:
    if not shutil.which("dpkg-shlibdeps") or not shutil.which("cpack"):
        raise Skip("NOT CHECKED: building a package needs cpack and dpkg-dev")
    run = subprocess.run([str(ROOT / "tools/package"), "--edge"], capture_output=True, text=True, timeout=900, check=False)
    if run.returncode == 3:
        raise Skip(f"NOT CHECKED: {run.stderr.strip().splitlines()[-1]}")
    assert run.returncode == 0, run.stderr[-4000:]
    return pathlib.Path(run.stdout.strip().splitlines()[-1])


def test_install_run_restart_remove() -> None:
    package = build()
    base = Base(package)
    machine = Machine(base, "edge")
    try:
        shutil.copy(package, machine.path("/root"))
        machine.run("dpkg", "-i", f"/root/{package.name}", check=False)  # it lacks what it depends on; apt has fetched that
        said = machine.run("apt-get", "-q", "-f", "install", "-y", "--no-download").stdout
        assert "systemctl enable --now edged" in said, said
        machine.run("sed", "-i", "s/^#name: web-1/name: web-1/", CONFIG)
        machine.run("systemctl", "start", "edged")
        archive = Archive(pathlib.Path(machine.path("/srv")), {**manifest("nap", "1"), "worker": {"command": ["/bin/sleep", "100000"]}})
        wait_for("the socket", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
        machine.run("edgectl", "activate", f"/srv/{archive.path.name}")

        def worker() -> int:
            status = json.loads(machine.run("edgectl", "status", "--output", "json").stdout)
            return int((status["artifacts"][0]["worker"] or {"pid": 0})["pid"])

        before = wait_for("its first look", worker)
        assert machine.run("stat", "-c", "%U", f"/proc/{before}").stdout.strip() == "edged"
        assert "/edged.service/edged-" in machine.run("cat", f"/proc/{before}/cgroup").stdout, "it has a control group"
        machine.run("systemctl", "restart", "edged")
        wait_for("the agent again", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
        assert wait_for("the next agent's first look", worker) == before
        machine.run("touch", "/var/lib/edged/artifacts/nap/data/precious")
        machine.run("apt-get", "-q", "remove", "-y", "autonomy-edge")
        assert machine.run("test", "-e", f"/proc/{before}", check=False).returncode != 0, "the worker ends with the package"
        machine.run("test", "-e", "/var/lib/edged/artifacts/nap/data/precious")
        machine.run("apt-get", "-q", "purge", "-y", "autonomy-edge")
        assert machine.run("test", "-e", "/var/lib/edged", check=False).returncode != 0
    finally:
        machine.end()
        base.remove()


if __name__ == "__main__":
    main(globals())
