"""One section of docs/recipes.md on a cluster with three confined hosts: its files, its commands, and Debian's programs."""
import concurrent.futures
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import threading
import time

from support.edge import Host
from support.harness import BIN, PATIENCE_S, ROOT, Cluster, cli, cli_env, wait_for
from support.live_files import text_of
from support.network import free_port
from external.unpacked import library_folders, unpacked
from agent.test_edge_fleet import enrol

PAGE = (ROOT / "docs/recipes.md").read_text()
SHARED = "127.0.0.10"
ADDRESSES = {f"a{number}": f"127.0.0.{number}" for number in (1, 2, 3)}
COMMAND_S = 300


def accepts(address, port):
    with socket.socket() as client:
        return client.connect_ex((address, port)) == 0


@contextlib.contextmanager
def repeating(*actions):
    """Each action runs again and again in a thread of its own. One that raises fails the test."""
    def repeat(action):
        while not over.wait(0.1):
            action()
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        results = [pool.submit(repeat, action) for action in actions]
        try:
            yield
        finally:
            over.set()
            for result in results:
                result.result()


class Recipe(contextlib.ExitStack):
    def __init__(self, heading, *ports):
        super().__init__()
        text = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        self.ports = {port: free_port() for port in ports}
        text = re.sub(r"\b\d{4}\b", lambda found: str(self.ports.get(int(found[0]), found[0])), text.replace("10.0.0.", "127.0.0."))
        text = re.sub(r"(--prove |--healthy-for |healthy=)\d+m", r"\g<1>1s", text)
        self.blocks = re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", text, re.S)
        self.commands = re.findall(r"^autonomy .*", text.replace("\\\n", ""), re.M)
        self.hosts, self.version, self.output = [], "", ""
        self.serving = len(ADDRESSES)  # so many of the first hosts can run a new worker

    def __enter__(self):
        self.cluster = self.enter_context(Cluster(1))
        self.folder = self.cluster.folder / "recipe"
        self.env = {**os.environ, "PATH": f"{self.folder}/programs:{BIN}:{os.environ['PATH']}"}
        for path, text in reversed(self.blocks):  # a later block for the same file is an addition
            self.write(path, text)
        return self

    def write(self, path, text, mode="w"):
        file = self.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open(mode) as out:
            out.write(text)
        file.chmod(0o755)

    def add_program(self, path, **variables):
        """Puts it in PATH, with what it needs because it isn't installed."""
        words = [f"{name}={value}" for name, value in variables.items()]
        self.write(f"programs/{path.name}", f'#!/bin/sh\nexec env {shlex.join([*words, str(path)])} "$@"\n')

    def unpack(self, name, *packages):
        self.add_program(next(unpacked(*packages).glob(f"usr/**/*bin/{name}")),
                         LD_LIBRARY_PATH=":".join(folder for package in packages for folder in library_folders(package)))

    def spawn(self, words, **more):
        process = self.enter_context(subprocess.Popen(words, **{"cwd": self.folder, "env": self.env, "text": True, **more}))
        self.callback(process.terminate)
        return process

    def start_server(self, port, *words):
        self.spawn(words, stdout=subprocess.DEVNULL)
        wait_for(words[0], lambda: accepts(SHARED, self.ports[port]))

    def start_hosts(self):
        self.cluster.make_people_admins()
        for name, address in ADDRESSES.items():
            host = Host([self.cluster.nodes[0].url], name=name, labels={"quorum": "main"}, values={"HOST": name, "ADDRESS": address},
                        limits={"start_seconds": 60}, confine=True, writable=[str(self.folder)], **enrol(self.cluster, name))
            self.hosts.append(self.push(host))
            host.start(self.env)
        self.push(self.show_logs)
        self.ask("wait", "settled", "--hosts", ",".join(ADDRESSES), "--timeout", f"{PATIENCE_S}s")

    def show_logs(self, failure, *_):
        for host in self.hosts if failure else []:
            for path in host.state.glob("artifacts/*/*/log"):
                print(f"--- {path} ---\n{text_of(path)[-1000:]}")

    def ask(self, *words):
        """A command that isn't on the page."""
        return cli(cli_env(self.cluster), *words).stdout

    def begin(self, verb):
        """Starts the page's command, for the version that was built last."""
        line, = (line for line in self.commands if line.startswith(f"autonomy {verb} "))
        line = re.sub(r"-v\d+\.tar", f"-{self.version}.tar", line)
        return self.spawn(["sh", "-c", f"exec {line}"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env={**self.env, **cli_env(self.cluster, AUTONOMY_TIMEOUT="30s")})

    @staticmethod
    def finish(process, code=0):
        said = process.communicate(timeout=COMMAND_S)[0]
        assert process.returncode == code, (process.args, process.returncode, said)
        return said

    def run(self, verb, code=0):
        began = time.monotonic()
        said = self.finish(self.begin(verb), code)
        self.output += said
        print(f"{verb}: {time.monotonic() - began:.0f} s")
        return said

    def build(self, version):
        path, = self.folder.glob("*/artifact.yaml")
        path.write_text(re.sub(r"version: \w+", f"version: {version}", path.read_text()))
        self.version = version
        self.run("artifact build")

    def release(self, version, code=0):
        self.build(version)
        return self.run("release", code)

    def list_workers(self):
        """The pid of each host's main process."""
        return [(artifact.get("worker") or {}).get("pid") for host in self.hosts for artifact in host.read("/v1/status")["artifacts"]]

    @contextlib.contextmanager
    def replacing_workers(self, version):
        """Afterwards, every host must have a new process of this version."""
        before = self.list_workers()
        yield
        after = self.list_workers()[:self.serving]
        assert len(after) == self.serving and all(after) and not set(before) & set(after), (before, after)
        for pid in after:
            assert re.search(r"Max file locks +0 +0 ", text_of(pathlib.Path(f"/proc/{pid}/limits"))), "it has the mark of confinement"
            with open(f"/proc/{pid}/cwd/artifact.yaml", encoding="utf-8") as manifest:
                assert f"version: {version}\n" in manifest.read()

    def release_undo_restart(self):
        self.build("v2")
        for verb, version in ("release", "v2"), ("rollout undo", "v1"), ("fleet restart", "v1"):
            with self.replacing_workers(version):
                is_short = verb != "release" and self.serving < len(ADDRESSES)
                said = self.run(verb, 9 if is_short else 0)
                assert self.serving == len(ADDRESSES) or "a3" in said, said

    def break_host(self, program: str, version: str = "*") -> None:
        """The last host's worker exits, and this version of it can't start there. The agent keeps running."""
        host = self.hosts[-1]
        real = shutil.copy(shutil.which(program, path=self.env["PATH"]), self.folder)
        self.write(f"programs/{program}",
                   f'#!/bin/sh\ncase $EDGED_VERSION:$EDGED_DATA in {version}:{host.state}/*) exit 1; esac\nexec {real} "$@"\n')
        os.kill(self.list_workers()[-1], signal.SIGTERM)
        wait_for("the host to be down", lambda: self.cluster.nodes[0].ask("GET", "/v1/hosts/a3").json()["artifacts"][0]["verdict"] == "down")
        self.serving = len(ADDRESSES) - (version == "*")
