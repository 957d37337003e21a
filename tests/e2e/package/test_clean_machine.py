"""The README's commands on a machine that has only GCC and CMake: they install what they need, build, and there is a cluster to use. And one
cluster on both Debian releases: each reads what the other has written.

The machines are minimal roots of both supported Debian releases, made by mmdebstrap, with /etc/apt/sources.list as their only source. Each has a
network of its own without a way out, so that no port is anybody else's; apt alone is let out. What a machine fetches and compiles is kept:
packages in CACHE, objects in this machine's own ccache, which has them already where both run the same release. Both are mounted only in the
machine's private namespace, so removing its folder can't reach them.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest.mock
from collections.abc import Iterator
from typing import Any

from support.examples import check_tutorial, tutorial_script
from support.harness import ROOT, Skip, main, wait_for
from package.machine import CACHE, NO_SYSTEMD, Machine, connect, fetch, fetched, mirror, need, place
from package.pods import configure_podman

CONFIG = "/etc/autonomy/autonomyd.yaml"
OUTSIDE = "/run/outside"  # the network of this test
APT = f"""#!/bin/sh
exec nsenter --net={OUTSIDE} "/usr/bin/${{0##*/}}" "$@"
"""


def ccache_setting(name: str) -> str:
    return subprocess.run(["ccache", "-k", name], capture_output=True, text=True, check=True).stdout.strip()


def compiler_cache() -> str:
    folder = ccache_setting("cache_dir")
    os.makedirs(folder, exist_ok=True)
    return folder


def debian_function(*words: str) -> list[str]:
    """The lines that a function of tools/debian.sh prints."""
    return subprocess.check_output(["bash", "-euo", "pipefail", "-c", '. tools/lib.sh; . tools/debian.sh; "$@"', "test", *words],
                                   cwd=ROOT, text=True).splitlines()


class Minimal:
    """A minimal root; machines are layers over it."""

    def __init__(self, codename: str) -> None:
        need("mmdebstrap", "unshare", "nsenter", "setpriv", "ip", "git", "ccache")
        self.codename, self.uri = codename, mirror()[0]
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"autonomy-{codename}-", dir=place()))
        self.root = self.folder / "base"
        self.archives = CACHE / f"{codename}-archives"
        self.tarball = CACHE / f"{codename}-minimal.tar"
        try:
            self.make()
        except BaseException:
            self.remove()
            raise

    def make(self) -> None:
        self.archives.mkdir(parents=True, exist_ok=True)
        if not self.tarball.exists():
            more = ["--include=ca-certificates"] if self.uri.startswith("https:") else []
            fetch(["mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io", *more, self.codename, f"{self.folder}/new.tar",
                   f"deb {self.uri} {self.codename} main"], f"making a minimal {self.codename}", env={**os.environ, "TMPDIR": str(self.folder)})
            shutil.move(f"{self.folder}/new.tar", f"{self.tarball}.new")
            os.rename(f"{self.tarball}.new", self.tarball)
        self.root.mkdir()
        subprocess.run(["tar", "-x", "-C", str(self.root), "--exclude=./dev/*", "-f", str(self.tarball)], check=True)
        self.sources("")
        others = list((self.root / "etc/apt/sources.list.d").iterdir())
        assert not others, others
        shutil.copy("/etc/resolv.conf", self.root / "etc/resolv.conf")
        (self.root / "etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\n")
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (self.root / "etc/ccache.conf").write_text(f"max_size = {ccache_setting('max_size')}\nstats_log = /root/ccache.log\n")
        for name in ("apt", "apt-get"):
            (self.root / "usr/local/bin" / name).write_text(APT)
            (self.root / "usr/local/bin" / name).chmod(0o755)
        debian_function("link_toolchain", str(self.root))

    def sources(self, more: str) -> None:
        (self.root / "etc/apt/sources.list").write_text(f"deb {self.uri} {self.codename} main\n{more}")

    def layers(self, _prepared: bool) -> str:
        return str(self.root)

    @contextlib.contextmanager
    def machine(self, name: str) -> Iterator[Machine]:
        shared = {f"/proc/{os.getpid()}/ns/net": OUTSIDE, str(self.archives): "/var/cache/apt/archives", compiler_cache(): "/root/.cache/ccache"}
        shared |= {folder: folder for folder in debian_function("toolchain_folders")}
        made = Machine(self, name, init=NO_SYSTEMD, shared=shared)
        try:
            yield made
        finally:
            made.end()
            shutil.rmtree(made.folder, ignore_errors=True)

    def remove(self) -> None:
        subprocess.run(["rm", "-rf", "--one-file-system", str(self.folder)], check=False)


def copy_tree(where: Machine) -> None:
    """What git tracks, with what isn't committed yet."""
    listed = subprocess.run(["git", "-C", str(ROOT), "ls-files", "-z", "--cached", "--others", "--exclude-standard"], capture_output=True,
                            text=True, check=False)
    if listed.returncode:
        raise Skip(f"NOT CHECKED: {listed.stderr.strip()}")
    names = "\0".join(name for name in listed.stdout.split("\0") if name and os.path.lexists(ROOT / name))
    copy = where.path(str(ROOT))
    copy.mkdir(parents=True)
    packed = subprocess.run(["tar", "-c", "-C", str(ROOT), "--null", "-T", "-"], input=names.encode(), capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x", "-C", str(copy), "--no-same-owner"], input=packed, check=True)


def clone_tree(where: Machine) -> None:
    """The same with a repository. git would resolve the machine's path to this machine's root, so it clones elsewhere."""
    copy_tree(where)
    subprocess.run(["git", "clone", "--quiet", "--depth", "1", ROOT.as_uri(), where.folder / "clone"], check=True)
    shutil.copytree(where.folder / "clone/.git", where.path(f"{ROOT}/.git"))


def run_in_tree(where: Machine, text: str, patience_s: int = 3600) -> "subprocess.CompletedProcess[str]":
    """The locale is part of ccache's keys, so it is the one that this process was started with. Python may have added LC_CTYPE since."""
    locale = [os.fsdecode(word) for word in pathlib.Path("/proc/self/environ").read_bytes().split(b"\0") if word.startswith((b"LANG=", b"LC_"))]
    return where.run("env", "-u", "LANG", "-u", "DEBIAN_FRONTEND", *locale, "bash", "-ec", f"cd '{ROOT}'\n{text}", check=False,
                     timeout_s=patience_s, environment={"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"})


def shell(where: Machine, text: str, patience_s: int = 1200) -> str:
    """What it prints, typed in the tree."""
    ended = run_in_tree(where, text, patience_s)
    fetched(ended, text)
    return ended.stdout


def timed(what: str, begin: float) -> float:
    now = time.monotonic()
    print(f"{what}: {now - begin:.0f} s", flush=True)
    return now


def type_commands(where: Machine, commands: list[str]) -> list[str]:
    """Types them into one shell, where each must exit with 0. Returns the lines that they printed."""
    began = time.monotonic()
    print(*(f"$ {command}" for command in commands), sep="\n", flush=True)
    ended = run_in_tree(where, "\n".join(["exec 2>&1", *commands]))
    print(*(f"  | {line}" for line in ended.stdout.splitlines()), sep="\n")
    assert ended.returncode == 0, f"exit {ended.returncode} from the commands above"
    timed("that took", began)
    return ended.stdout.splitlines()


def follow_the_readme(codename: str, preset: str = "") -> None:
    up, quick = re.findall(r"^```sh\n(.*?)^```", (ROOT / "README.md").read_text(), re.M | re.S)[0].splitlines()
    exports = [f"export AUTONOMY_PRESET={preset}"] if preset else []
    now = time.monotonic()
    base = Minimal(codename)
    try:
        with base.machine("new") as where:
            clone_tree(where)
            now = timed("a minimal root", now)
            said = type_commands(where, [*exports, up])
            assert len(said) < 40, "the first command's output doesn't fit on a screen"
            assert "backports" not in shell(where, "apt-get indextargets"), "a source was left behind"
            advice = [line.strip() for line in said[said.index(""):] if line.startswith("  ")]
            assert advice[0].startswith(f". {ROOT}/run/env"), advice
            said = type_commands(where, [*exports, *advice, quick])
            assert re.fullmatch(r"[1-9]\d* passed, 0 failed, 0 skipped", said[-1]), said[-1]
            now = time.monotonic()
            assert not where.path("/usr/include/systemd").exists(), "libsystemd-dev can force an upgrade of systemd"
            print(shell(where, "ccache --show-log-stats"), end="")
            check_tutorial(run_in_tree(where, "\n".join([*exports, tutorial_script()])))
            timed("the tutorial", now)
    finally:
        base.remove()


def test_the_readme_and_the_tutorial() -> None:
    """.ci/run runs this. The machine has this one's Debian release, so that their headers are the same.

    It builds the merge run's preset, which then compiles nothing twice. The other tests here build the default one."""
    follow_the_readme(mirror()[1], "optimised")


def test_a_container_builds_the_image_and_the_tarball() -> None:
    """The command finds only podman and a shell's usual tools. Its tarball then runs on a machine that has none of our libraries."""
    need("podman", "runc")
    base = Minimal("trixie")
    try:
        with tempfile.TemporaryDirectory(prefix="autonomy-container-") as name, unittest.mock.patch.dict(os.environ):
            folder = pathlib.Path(name)
            configure_podman(folder)
            (folder / "bin").mkdir()
            for program in "bash basename cat dirname mkdir mktemp mv rm sed tail tar tee podman git".split():
                (folder / "bin" / program).symlink_to(str(shutil.which(program)))
            script = f"""podman import --quiet {base.tarball} localhost/base
                PATH={folder}/bin tools/build-in-container --base localhost/base --cache {compiler_cache()} --to {folder}/out >{folder}/printed
                [ -z "$(podman ps --all --quiet)" ]
                podman run --rm --network none "$(head -n 1 {folder}/printed)" --version"""
            ended = subprocess.run(["unshare", "--mount", "--propagation", "private", "bash", "-ec", script], cwd=ROOT,
                                   capture_output=True, text=True, check=False)
            print(fetched(ended, "tools/build-in-container"))
            image, tarball = (folder / "printed").read_text().splitlines()
            commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=True).stdout[:12]
            version = f"autonomyd {image.split(':')[1]} ({commit})\n"
            assert ended.stdout.endswith(version), ended.stdout
            with base.machine("other") as where:
                shutil.copy(tarball, where.path("/root"))
                assert where.run("sh", "-c", "cd /root && tar -xzf *.tar.gz && */sbin/autonomyd --version").stdout == version
    finally:
        base.remove()


def first_command_to_package(codename: str) -> None:
    now = time.monotonic()
    base = Minimal(codename)
    try:
        now = timed("a minimal root", now)
        with base.machine("first") as where:
            copy_tree(where)
            shell(where, "tools/up")
            now = timed("tools/up", now)
            shell(where, ". run/env && autonomy flags define tried --type string --default out --safe s")
            read = shell(where, ". run/env && autonomy flags get tried --output json")
            assert json.loads(read)["value"] == "out", read
            assert len(where.processes("autonomyd")) == 3
            shell(where, "tools/down")
            wait_for("the nodes to end", lambda: not where.processes("autonomyd"))
            now = timed("a change, and tools/down", now)
            built = shell(where, "tools/package").strip()
            package = base.folder / pathlib.Path(built).name
            shutil.copy(where.path(built), package)
            now = timed("tools/package", now)
        with base.machine("second") as where:
            where.path(str(ROOT)).mkdir(parents=True)
            shutil.copy(package, where.path(str(ROOT)))
            shell(where, f"apt-get -q update && apt-get -q install -y --no-install-recommends ./{package.name}")
            shell(where, "apt-get -q autoclean")  # of what is kept, the versions that the mirror no longer has
            assert where.run("autonomy", "--version").stdout.startswith("autonomy ")
            refused = where.run("autonomyd", "--check-config", "--config", CONFIG, check=False)
            assert refused.returncode == 1 and "bootstrap: true" in refused.stderr, refused
            where.run("sed", "-i", "s/^#bootstrap: true/bootstrap: true/", CONFIG)
            where.run("autonomyd", "--check-config", "--config", CONFIG)
            timed("the package on another machine", now)
    finally:
        base.remove()


def test_the_first_command_and_the_package_on_a_clean_debian_12() -> None:
    first_command_to_package("bookworm")


def test_the_first_command_and_the_package_on_a_clean_debian_13() -> None:
    first_command_to_package("trixie")


# --- one cluster on two Debian releases, whose libraries differ ---

PROGRAMS = f"{ROOT}/build/optimised/bin"
SMALL = {"insecure": True, "snapshot_entries": 64, "trailing_entries": 16, "reserve_bytes": "1MiB", "split_brain_search_ms": 0}
WRITES = 150  # so many that the log no longer reaches back to its beginning


def asking(url: str) -> dict[str, str]:
    return {"AUTONOMY_ORCHESTRATOR_URL": url, "AUTONOMY_OPERATOR": "tester", "AUTONOMY_ASSUME_YES": "1", "AUTONOMY_TIMEOUT": "30s"}


class Place:
    """A machine with the programs built in it, and its address in the network of both."""

    def __init__(self, where: Machine, address: str) -> None:
        self.where, self.address = where, address

    def start(self, program: str, config: dict[str, Any]) -> None:
        name = config["name"]
        self.where.path(f"/root/{name}.json").write_text(json.dumps(config))  # which is YAML, too
        self.where.run("sh", "-c", f"exec setsid {PROGRAMS}/{program} --config /root/{name}.json >>/root/{name}.log 2>&1 </dev/null &")

    def start_node(self, name: str, port: int, join: str = "", data: str = "") -> str:
        """Its URL, once it answers."""
        founds: dict[str, Any] = {"join": [join]} if join else {"bootstrap": True}
        self.start("autonomyd", {"name": name, "data_dir": data or f"/root/{name}", "api": {"listen": f"{self.address}:{port}"},
                                 "wire": {"listen": f"{self.address}:{port + 100}"}, **founds, **SMALL})
        url = f"http://{self.address}:{port}"
        try:
            wait_for("a leader", lambda: (self.autonomy(url, "ha", "status", check=False) or {}).get("leader"))
        except AssertionError as error:
            raise AssertionError(f"{name} on {self.where.name}: {self.log(name)[-3000:]}") from error
        return url

    def log(self, name: str) -> str:
        return self.where.path(f"/root/{name}.log").read_text()

    def autonomy(self, url: str, *words: str, check: bool = True) -> Any:
        ended = self.where.run(f"{PROGRAMS}/autonomy", *words, "--output", "json", check=check, environment=asking(url))
        return json.loads(ended.stdout) if ended.returncode == 0 else None

    def write(self, url: str, first: int, count: int) -> None:
        self.where.run("sh", "-ec", f"for i in $(seq {first} {first + count - 1}); do "
                                    f"{PROGRAMS}/autonomy flags set counted=$i --reason writing >/dev/null; done",
                       timeout_s=600, environment=asking(url))

    def counted(self, url: str) -> Any:
        return self.autonomy(url, "flags", "get", "counted")["value"]

    def end(self, program: str, number: int = 15) -> None:
        for pid in self.where.processes(program):
            self.where.run("kill", f"-{number}", str(pid))
        wait_for(f"{program} to end", lambda: not self.where.processes(program))


def bring(folder: str, here: Place, there: Place, name: str) -> None:
    subprocess.run(["cp", "-a", str(here.where.path(folder)), str(there.where.path(name))], check=True)


def opened_elsewhere(here: Place, there: Place) -> None:
    """A node's folder after `kill -9`, the backup in it and an agent's relay, written here and opened there."""
    url = here.start_node("first", 7000)
    here.autonomy(url, "flags", "define", "counted", "--type", "integer", "--default", "0", "--safe", "0", "--reason", "a test")
    here.write(url, 1, WRITES)
    here.autonomy(url, "ha", "backup", "create", "--reason", "for the other one")
    here.write(url, WRITES + 1, 5)
    here.end("autonomyd", 9)
    bring("/root/first", here, there, "/root/moved")
    assert there.counted(there.start_node("first", 7001, data="/root/moved")) == WRITES + 5
    there.end("autonomyd")
    name, = (path.name for path in there.where.path("/root/moved/backups").iterdir())
    backup = f"/root/moved/backups/{name}"
    for words in (["verify", backup], ["restore", backup, "--new-cluster", "/root/restored"]):
        there.where.run(f"{PROGRAMS}/autonomyd", "backup", *words)
    assert there.counted(there.start_node("restored", 7002)) == WRITES
    there.end("autonomyd")

    agent = {"name": "web-1", "urls": [], "state_dir": "/root/agent", "limits": {"free_bytes": 1},
             "relay": {"peers": [{"name": "hub", "url": "http://127.0.0.1:9"}]}}  # where nobody is
    outbox = here.where.path("/root/agent/outbox/evidence")
    outbox.mkdir(parents=True)
    for number in range(3):
        (outbox / f"report-{number}").write_text(f"{number}")
    here.start("edged", agent)
    wait_for("the relay to take the files", lambda: not list(outbox.iterdir()))
    here.end("edged")
    bring("/root/agent", here, there, "/root/agent-moved")
    there.start("edged", {**agent, "name": "web-1", "state_dir": "/root/agent-moved"})
    status = (f"{PROGRAMS}/edgectl", "--socket", "/root/agent-moved/ctl.sock", "relay", "status", "--output", "json")
    said = wait_for("the agent's answer", lambda: there.where.run(*status, check=False).stdout)
    assert json.loads(said)["queue_depth"]["total"] == 3, said
    there.end("edged")


def cluster_of_both(here: Place, there: Place) -> None:
    """The node there fetches the state from the one here, follows it, and leads it."""
    first = here.start_node("first", 7000)
    second = there.start_node("second", 7003, join=first)
    wait_for("two voters", lambda: [m["role"] for m in here.autonomy(first, "cluster", "status")["members"]] == ["voter"] * 2)
    here.autonomy(first, "ha", "failover", "trigger", "--target-node", "second", "--reason", "a test")
    here.write(first, 1000, WRITES)
    there.autonomy(second, "ha", "failover", "trigger", "--target-node", "first", "--reason", "a test")
    there.write(second, 2000, WRITES)
    assert here.counted(first) == there.counted(second) == 2000 + WRITES - 1

    def digests() -> list[Any]:
        return [(s["applied_index"], s["state_digest"]) for s in (here.autonomy(first, "ha", "status"), there.autonomy(second, "ha", "status"))]
    wait_for("the same state on both", lambda: len(set(digests())) == 1)
    here.end("autonomyd")
    there.end("autonomyd")
    assert "all files are here" in there.log("second"), f"the log led back to the beginning: {there.log('second')[-3000:]}"


def test_each_debian_reads_what_the_other_writes() -> None:
    now = time.monotonic()
    bases = [Minimal(codename) for codename in ("bookworm", "trixie")]
    try:
        with bases[0].machine("older") as older, bases[1].machine("newer") as newer:
            for where in (older, newer):
                copy_tree(where)
            with concurrent.futures.ThreadPoolExecutor() as both:
                build = ". tools/lib.sh && need_packages && build optimised autonomyd autonomy edged edgectl"
                list(both.map(lambda where: shell(where, build, patience_s=3600), (older, newer)))
            now = timed("a build on both", now)
            connect([older, newer], "example.net")
            places = Place(older, "10.77.0.1"), Place(newer, "10.77.0.2")
            for here, there in (places, places[::-1]):
                opened_elsewhere(here, there)
                cluster_of_both(here, there)
                for either in places:
                    either.where.run("sh", "-c", "rm -rf /root/[a-z]*")
                now = timed(f"written on {here.where.name}, read on {there.where.name}", now)
    finally:
        for base in bases:
            base.remove()


if __name__ == "__main__":
    main(globals(), own_network=False)
