#!/usr/bin/env python3
"""The packages for arm64 under qemu-user: the unit tests of the agent and of base/, and end-to-end tests with the packages' programs.

The kernel starts the emulator for these programs only in a user namespace of the test's own, which takes Linux 6.7.
It isn't in the gate:  tests/e2e/run emulated
"""
import functools
import os
import pathlib
import re
import shutil
import subprocess

from support.harness import ROOT, Skip, main, wait_for
from package.machine import fetch, need

FOLDER, SYSROOT = ROOT / "build/tests-arm64", ROOT / "build/sysroot-arm64"
UNITS = r"unit/(base|agent)/"
SUITES = "edge edge_after_stop edge_archives edge_control edge_fleet edge_formats edge_probes edge_sockets edge_workers relay".split()
NOT_EMULATED = {"test_word_of_a_stranger_does_not_count": "the emulator keeps descriptors open that the kernel would drop from a message"}
ELF = r"\x7fELF\x02\x01\x01" + r"\x00" * 9 + r"\x02\x00\xb7\x00"
MASK = r"\xff" * 7 + r"\x00" + r"\xff" * 8 + r"\xfe\xff\xff\xff"
REGISTER = 'mount -t binfmt_misc none /proc/sys/fs/binfmt_misc && printf %s "$0" >/proc/sys/fs/binfmt_misc/register && exec "$@"'


def run_as_root_inside(command: list[str], environment: dict[str, str]) -> bool:
    """In a user namespace in which every user is who they are outside."""
    waiting = ["unshare", "--user", "--mount", "sh", "-c", 'read -r _ && exec "$@"', "sh"]
    with subprocess.Popen([*waiting, *command], stdin=subprocess.PIPE, env=environment, cwd=ROOT) as process:
        wait_for("the namespace", lambda: os.readlink(f"/proc/{process.pid}/ns/user") != os.readlink("/proc/self/ns/user"))
        for name in ("uid_map", "gid_map"):
            pathlib.Path(f"/proc/{process.pid}/{name}").write_text("0 0 65536")
        process.communicate(b"\n")
    return process.returncode == 0


def emulated(*command: str) -> bool:
    """Whether it ended well. Before version 9, the emulator doesn't let a keeper adopt processes."""
    need("unshare")
    fetch([ROOT / "tools/in-debian13", "bash", "-ec", ". tools/lib.sh; need_packages cross; cp -u /usr/bin/qemu-aarch64 build"],
          "fetching the emulator of Debian 13")
    emulator = ROOT / "build/debian13/qemu-aarch64"
    inside = ["sh", "-c", REGISTER, f":arm64:M::{ELF}:{MASK}:{emulator}:PF"]
    if not run_as_root_inside([*inside, "true"], dict(os.environ)):
        raise Skip("NOT CHECKED: this kernel has no binfmt_misc in user namespaces")
    environment = {**os.environ, "QEMU_LD_PREFIX": str(SYSROOT), "AUTONOMY_BIN": str(FOLDER / "packaged")}
    return run_as_root_inside([*inside, *command], environment)


@functools.cache
def packages() -> list[str]:
    built = [subprocess.run([str(ROOT / "tools/package"), "--arch", "arm64", *more], stdout=subprocess.PIPE, text=True, check=False)
             for more in ([], ["--edge"])]
    if any(run.returncode == 3 for run in built):
        raise Skip("NOT CHECKED: tools/package lacks something")
    assert all(run.returncode == 0 for run in built)
    subprocess.run(["cmake", "--preset", "release", "-B", FOLDER, "--toolchain", ROOT / "cmake/arm64.cmake"], cwd=ROOT, check=True)
    return [run.stdout.strip() for run in built]


def test_packages_are_for_arm64_and_name_their_libraries() -> None:
    for package in packages():
        fields = subprocess.run(["dpkg-deb", "-f", package, "Architecture", "Depends"], capture_output=True, text=True, check=True).stdout
        assert "Architecture: arm64" in fields and "adduser" in fields and "libc6 (>=" in fields, fields
        assert "libuv1" in fields and "libraft0" not in fields, fields


def test_units() -> None:
    packages()
    sources = (str(path.relative_to(ROOT / "tests").with_suffix("")) for path in (ROOT / "tests/unit").rglob("test_*.c"))
    targets = [name.replace("/", "_") for name in sources if re.match(UNITS, name)]
    subprocess.run(["cmake", "--build", FOLDER, "--target", *targets], check=True)
    assert emulated("ctest", "--test-dir", str(FOLDER), "-R", UNITS, "--output-on-failure", "--no-tests=error")


def run_suite(script: pathlib.Path) -> bool:
    names = re.findall(r"^def (test_\w+)", script.read_text(), re.M)
    return emulated(str(ROOT / "tests/e2e/run"), script.stem, *(name for name in names if name not in NOT_EMULATED))


def test_end_to_end() -> None:
    """The sample worker is this machine's: a keeper doesn't pass on where the emulator finds libraries."""
    root, programs = FOLDER / "root", FOLDER / "packaged"
    for package in packages():
        subprocess.run(["dpkg-deb", "-x", package, root], check=True)
    programs.mkdir(exist_ok=True)
    for program in root.glob("usr/*bin/*"):
        shutil.copy(program, programs)
    subprocess.run(["cc", "-D_GNU_SOURCE", "-o", programs / "sample-worker", ROOT / "tests/support/sample_worker.c"], check=True)
    for name, why in NOT_EMULATED.items():
        print(f"skip - {name}: {why}", flush=True)
    failed = [suite for suite in SUITES if not run_suite(next((ROOT / "tests/e2e").rglob(f"test_{suite}.py")))]
    assert not failed, failed


if __name__ == "__main__":
    main(globals(), own_network=False)
