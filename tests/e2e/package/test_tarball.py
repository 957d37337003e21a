"""The tarball: its contents, its installer, and a cluster's life from it in roots that have none of its libraries."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import types

from package.emulated import emulated
from support.harness import ROOT, main, wait_for
from package.machine import CACHE, Machine, connect, fetch, mirror, need, place
from package.released_packages import current_package
from support.runbooks import HOME, Shell, add_operator
from external.unpacked import unpacked

# That processor has no pointer authentication, which is very slow to emulate.
ENTER = """ip link set lo up
env -i PYTHONPATH="$1" "$2" -c "$3" "$0/etc"
mount -t proc proc "$0/proc"
for node in null zero urandom; do touch "$0/dev/$node"; mount --bind "/dev/$node" "$0/dev/$node"; done
exec env -i QEMU_CPU=cortex-a72 "$(command -v chroot)" "$0" /bin/sh bare_root.sh >"$0/output" 2>&1"""
SERVE_NAMES = """import os, pathlib, sys, name_server
server = name_server.NameServer(pathlib.Path(sys.argv[1]), {f"n{i}.example.net": "127.0.0.1" for i in "123"}, "127.0.0.53")
if os.fork() == 0:
    server.serve()"""
FLAGS = '{"flags": {"wide": {"state": "ENABLED", "variants": {"a": "größe"}, "defaultVariant": "a", "safe": "a"}}}'


def run(*arguments, code=0):
    ended = subprocess.run(arguments, capture_output=True, text=True, check=False, timeout=120)
    assert ended.returncode == code, ended
    return ended.stdout + ended.stderr


@contextlib.contextmanager
def unpacked_tarball():
    with tempfile.TemporaryDirectory(prefix="autonomy-tarball-") as folder:
        run("tar", "-xf", current_package("--tarball"), "-C", folder)
        (tree,) = pathlib.Path(folder).iterdir()
        yield tree


def test_it_lists_what_it_bundles_and_has_no_icu():
    with unpacked_tarball() as tree:
        libraries = {path.name.split(".")[0] for path in (tree / "lib").glob("*.so.*")}
        assert {"libc", "libraft", "libllhttp", "libgnutls"} <= libraries and not {"libicudata", "libxml2"} & libraries, libraries
        rows = dict(line.split(maxsplit=1) for line in (tree / "COMPONENTS").read_text().partition("LICENCE\n")[2].splitlines())
        assert re.match(r"raft +0\.22\.1-1\S* +LGPL-3", rows["libraft0"]) and "BSD" in rows["libarchive-dev"], rows
        assert len(rows) > 40 and all((tree / "licences" / package).stat().st_size for package in rows)
        versions = {run(program, "--version").removeprefix(program.name) for program in tree.glob("*bin/*")}
        assert len(versions) == 1 and re.fullmatch(r" [\d.]+ \(([0-9a-f]{12}|unknown)\)\n", *versions), versions


def test_the_installer_touches_only_its_own_files():
    with unpacked_tarball() as tree:
        prefix = tree.parent / "prefix"
        install = (tree / "install", "--prefix", prefix)
        for wrong in [], ["all"], ["cli", "cli"], ["cli", "--prefix"], ["cli", "--prefix", f"{prefix} 2"], ["cli", "--prefix", tree]:
            run(*install, *wrong, code=2)
        assert not prefix.exists()
        for _ in range(2):
            run(*install, "cli")
        assert len(list(prefix.glob("lib/autonomy/*"))) == 1 and not (prefix / "sbin").exists()
        assert run(prefix / "bin/autonomy", "--version").startswith("autonomy ") and (prefix / "share/man/man1/autonomy.1").exists()
        run(*prefix.glob("lib/autonomy/*/install"), "--prefix", prefix, "--uninstall", "cli")
        assert all(path.is_dir() for path in prefix.rglob("*"))
        (prefix / "bin/autonomy").write_text("another program")
        assert "belongs to another installation" in run(*install, "cli", code=1)
        assert "isn't installed" in run(*install, "--uninstall", "cli", code=1)
        assert (prefix / "bin/autonomy").read_text() == "another program"


def test_the_installer_can_leave_the_same_files_alone():
    with unpacked_tarball() as tree:
        prefix = tree.parent / "prefix"

        def installs():
            before = {path: path.lstat().st_ctime_ns for path in prefix.rglob("*")}
            said = run(tree / "install", "--prefix", prefix, "--if-needed", "cli")
            changed = before != {path: path.lstat().st_ctime_ns for path in prefix.rglob("*")}
            assert changed != said.startswith("unchanged:"), said
            return changed

        assert installs() and not installs()
        for lost in "share/man/man1/autonomy.1", "lib/autonomy/*/.installed-*":  # as after an interruption
            next(prefix.glob(lost)).unlink()
            assert installs() and not installs()
        (tree / "COMPONENTS").write_text("another build of the same version")
        assert installs() and not installs()


@contextlib.contextmanager
def empty_root():
    need("unshare", "chroot", "ip")
    with tempfile.TemporaryDirectory(prefix="autonomy-bare-", dir=place()) as folder:
        root = pathlib.Path(folder, "root")
        root.mkdir()
        yield root


@contextlib.contextmanager
def debian_11_root():
    """It has glibc 2.31 and systemd 247."""
    need("mmdebstrap")
    archive = CACHE / "bullseye-server.tar"
    with empty_root() as root:
        if not archive.exists():
            CACHE.mkdir(parents=True, exist_ok=True)
            fetch(["mmdebstrap", "--variant=minbase", "--format=tar", "--dpkgopt=force-unsafe-io", "--include=systemd,dbus,sudo",
                   "bullseye", f"{archive}.new", f"deb {mirror()[0]} bullseye main"], "making Debian 11")
            os.rename(f"{archive}.new", archive)
        run("tar", "-xf", archive, "-C", root, "--exclude=./dev/*")
        yield root


def run_cluster_in(root, tarball, start=lambda *command: subprocess.run(command, check=False, timeout=900)):
    for folder in ("applets", "bin", "dev", "etc", "proc", "root", "tmp"):
        (root / folder).mkdir(exist_ok=True)
    shutil.copy(next(unpacked("busybox-static").glob("**/bin/busybox")), root / "bin")
    run("chroot", root, "/bin/busybox", "--install", "-s", "/applets" if (root / "bin/sh").exists() else "/bin")
    for name, text in ("passwd", "root:x:0:0::/root:/bin/sh\n"), ("group", "root:x:0:\n"):
        if not (root / "etc" / name).exists():
            (root / "etc" / name).write_text(text)
    shutil.copy(tarball, root / "autonomy.tar.gz")
    shutil.copy(ROOT / "tests/e2e/package/bare_root.sh", root)
    (root / "utf16.json").write_text(FLAGS, encoding="utf-16")
    start("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec", ENTER, str(root),
          str(ROOT / "chaos/faults"), sys.executable, SERVE_NAMES)
    assert (root / "finished").exists(), "bare_root.sh failed:\n" + (root / "output").read_text(errors="replace")[-9000:]


def test_a_cluster_in_a_busybox_root():
    with empty_root() as root:
        run_cluster_in(root, current_package("--tarball"))


def test_a_cluster_under_an_old_c_library():
    with debian_11_root() as root:
        run_cluster_in(root, current_package("--tarball"))


def test_a_cluster_on_emulated_arm64():
    with empty_root() as root:
        run_cluster_in(root, current_package("--tarball", "--arch", "arm64"), emulated)


def follow_tarball_page(machine):
    """docs/tarball.md as printed, under systemd. The worker outlives the upgrade, and the data outlives the removal."""
    def service_pids():
        return set(machine.run("systemctl", "show", "-p", "MainPID", "--value", "autonomyd", "edged").stdout.split())

    def worker_pid():
        shell.run("sudo edgectl wait settled")
        return wait_for("the worker", lambda: json.loads(shell.run("sudo edgectl status --output json"))["artifacts"][0]["worker"])["pid"]

    *install, upgrade, uninstall = re.findall(r"<!-- on: n1 -->\n```sh\n(.*?)```", (ROOT / "docs/tarball.md").read_text(), re.S)
    connect([machine], "example.net")
    add_operator(machine)
    shutil.copy(current_package("--tarball"), machine.path(HOME))
    shell = Shell(machine)
    shell.run("".join(install))
    shell.run("""printf '#!/bin/sh\\nexec sleep 100000\\n' >nap
        autonomy artifact build nap --name nap --version 1
        autonomy release nap-1.tar.gz --prove 2s --reason test""")
    services, worker = service_pids(), worker_pid()
    assert services == {str(pid) for name in ("autonomyd", "edged") for pid in machine.processes(name)}, "processes have their own names"

    config = machine.path("/etc/autonomy/autonomyd.yaml")
    settings = config.read_text()
    config.write_text(settings + "setting_of_the_future: 1\n")
    assert "nothing was changed" in shell.run("exec 2>&1\n" + upgrade, code=1) and service_pids() == services
    config.write_text(settings)
    shell.run(upgrade)
    assert not service_pids() & {"0", *services} and worker_pid() == worker

    shell.run(uninstall)
    assert not any(machine.processes(name) for name in ("autonomyd", "edged", "edged-keep", "sleep"))
    assert machine.run("find", "/usr/local", "/etc/systemd", "-name", "*autonomy*", "-o", "-name", "edge*").stdout == ""
    shell.run(upgrade + "sudo systemctl start autonomyd\nautonomy rollout status nap --timeout 30s")
    assert config.read_text() == settings


def test_the_page_under_an_old_systemd():
    with debian_11_root() as root, Machine(types.SimpleNamespace(folder=root.parent, layers=lambda _: str(root)), "n1") as machine:
        follow_tarball_page(machine)


if __name__ == "__main__":
    main(globals(), own_network=False)
