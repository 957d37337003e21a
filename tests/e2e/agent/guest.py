"""A small machine under qemu, without a network: Debian's kernel with cgroup v2, this machine's systemd, and the agent's unit as the package
has it. It needs no rights and no hardware support. Commands go over its second serial line."""
import contextlib
import os
import pathlib
import re
import select
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

from support.harness import BIN, ROOT, Skip
from support.released import last_released
from external.unpacked import unpacked

SILENCE_S = 300
PROGRAMS = ("/lib/systemd/systemd", "/lib/systemd/systemd-journald", "/lib/systemd/systemd-executor", "/bin/systemctl", "/bin/journalctl",
            "/bin/systemd-notify", "/bin/bash")
UNITS = "etc/systemd/system"
FILES = {
    # Services can't have mounts of their own while the root is the kernel's first one.
    "init": "#!/bin/sh\nmkdir /new; mount -t tmpfs -o mode=755 root /new; cp -a /bin /etc /lib* /usr /var /new\n"
            "cd /new; mkdir -p dev proc sys run tmp root; ip link set lo up; exec switch_root /new /lib/systemd/systemd\n",
    "etc/passwd": "root:x:0:0::/root:/bin/sh\nedged:x:100:100::/var/lib/edged:/bin/false\n",
    "etc/group": "root:x:0:\nedged:x:100:\nautonomy:x:101:\n",
    "etc/os-release": "ID=debian\n",
    "etc/autonomy/edged.yaml": "name: guest\njournal: true\nmetrics: 127.0.0.1:7478\nlimits: {free_bytes: 1, start_seconds: 200}\n",
    "var/lib/empty": "",
    f"{UNITS}/sysinit.target": "[Unit]\nWants=systemd-journald.service\nAfter=systemd-journald.service\n",
    f"{UNITS}/basic.target": "[Unit]\n",
    f"{UNITS}/default.target": "[Unit]\nWants=shell.service\n",
    f"{UNITS}/systemd-journald.service": "[Unit]\nDefaultDependencies=no\n[Service]\nType=notify\nStandardOutput=null\n"
                                         "ExecStart=/lib/systemd/systemd-journald\n",
    f"{UNITS}/shell.service": "[Service]\nExecStart=/bin/sh /etc/shell\n",
    "etc/shell": 'exec <>/dev/ttyS1 >&0 2>&0; stty raw -echo; echo @@0\n'
                 'while read -r line; do sh -c "$line" </dev/null; echo @@$?; done\n',
}


def copy_program(root: pathlib.Path, program: pathlib.Path, place: str) -> None:
    """With its libraries."""
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout)
    for source, target in ((str(program), place), *((library, library) for library in libraries)):
        path = root / target.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        if not path.exists():
            shutil.copy(source, path)


def make_root(root: pathlib.Path) -> pathlib.Path:
    """Returns the archive that the kernel starts from."""
    busybox = next(unpacked("busybox-static").rglob("bin/busybox"))
    programs = {**{path: pathlib.Path(path) for path in PROGRAMS if os.path.exists(path)}, "/usr/sbin/edged": BIN / "edged",
                "/usr/sbin/edged.released": last_released("edged"), "/bin/edgectl": BIN / "edgectl", "/bin/busybox": busybox}
    for place, program in programs.items():
        copy_program(root, program, place)
    for name in subprocess.check_output([busybox, "--list"], text=True).split():
        if not (root / "bin" / name).exists():
            (root / "bin" / name).symlink_to("busybox")
    unit = (ROOT / "cmake/debian/edged.service.in").read_text()
    for name, value in (("edged_path", "/usr/sbin/edged"), ("edged_config", "/etc/autonomy/edged.yaml"),
                        ("CMAKE_INSTALL_FULL_SYSCONFDIR", "/etc"), ("CMAKE_INSTALL_FULL_DATADIR", "/usr/share")):
        unit = unit.replace(f"@{name}@", value)
    for name, text in {**FILES, f"{UNITS}/edged.service": unit}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "init").chmod(0o755)
    subprocess.run(["sh", "-c", 'chmod -R a+rX . && find . | "$0" cpio -o -H newc -R 0:0 >../root.cpio', busybox], cwd=root, check=True,
                   stderr=subprocess.DEVNULL)
    return root.parent / "root.cpio"


def kernel() -> pathlib.Path:
    depends = subprocess.run(["apt-cache", "depends", "linux-image-cloud-amd64"], capture_output=True, text=True, check=False).stdout
    package = re.search(r"Depends: (linux-image-\S+)", depends)
    if not package:
        raise Skip("NOT CHECKED: apt knows no linux-image-cloud-amd64")
    return next(unpacked(package[1]).glob("boot/vmlinuz-*"))


class Guest:
    def __init__(self, process: "subprocess.Popen[bytes]") -> None:
        assert process.stdin and process.stdout
        self.commands, self.answers = process.stdin.fileno(), process.stdout.fileno()
        self.read_answer()

    def read_answer(self) -> tuple[str, int]:
        text = b""
        while not (end := re.search(rb"@@(\d+)\n", text)):
            block = os.read(self.answers, 65536) if select.select([self.answers], [], [], SILENCE_S)[0] else b""
            assert block, f"the guest is silent after: {text!r}"
            text += block
        return text[:end.start()].decode(errors="replace").strip(), int(end[1])

    def run(self, command: str, code: int | None = 0) -> str:
        """A line for root's shell. With `code` None it may end as it likes."""
        os.write(self.commands, f"{command}\n".encode())
        said, ended = self.read_answer()
        assert code in (None, ended), f"{command}: exit code {ended}\n{said}"
        return said


@contextlib.contextmanager
def booted() -> Iterator[Guest]:
    if not shutil.which("qemu-system-x86_64") or os.uname().machine != "x86_64" or not os.path.exists(PROGRAMS[0]):
        raise Skip("NOT CHECKED: a guest needs the packages qemu-system-x86 and systemd, on x86-64")
    with tempfile.TemporaryDirectory(prefix="autonomy-guest-") as name:
        folder = pathlib.Path(name)
        command = ["qemu-system-x86_64", "-accel", "tcg", "-m", "2048", "-nodefaults", "-nic", "none", "-display", "none", "-no-reboot",
                   "-kernel", str(kernel()), "-initrd", str(make_root(folder / "root")), "-append", "console=ttyS0 panic=-1 quiet",
                   "-serial", f"file:{folder}/console", "-serial", "stdio"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            guest = None
            try:
                guest = Guest(process)
                yield guest
            except AssertionError:
                print(f"--- the guest's console ---\n{(folder / 'console').read_text(errors='replace')[-3000:]}")
                if guest:
                    print(guest.run("journalctl --no-pager -n 20; edgectl status", None))
                raise
            finally:
                process.kill()
