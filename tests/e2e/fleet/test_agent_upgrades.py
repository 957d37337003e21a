"""`fleet upgrade` with real nodes, launchers and workers. A tarball's agent is a script that starts this build, or fails.

package/test_launchers.py has the real tarball under systemd, and the faults that take minutes.
"""
import contextlib
import json
import os
import pathlib
import platform
import re
import shutil
import signal
import subprocess
import tarfile

from support.edge import Archive, Host, add_file, edgectl, get, has_ended, manifest, text_of
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from support.released import last_released
from rollout.test_monitor_hosts import visitors
from rollout.test_release import release, run

ARCH = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
NOBODY = 65534
NOT_ROOT = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups") if os.geteuid() == 0 else ()


class Fleet:
    def __init__(self, stack, cluster):
        self.stack, self.cluster, self.hosts, self.folder = stack, cluster, [], cluster.folder
        self.folder.chmod(0o755)
        self.program = pathlib.Path(shutil.copy(BIN / "edged", self.folder))  # another user may not reach the build
        self.version = subprocess.check_output([self.program, "--version"], text=True).split()[1]
        self.key = self.make_key("agent.key")

    def make_key(self, name):
        return json.loads(self.read("artifact", "keygen", self.folder / name, "-o", "json"))["public_key"]

    def read(self, *words):
        done = cli(cli_env(self.cluster, AUTONOMY_TIMEOUT="30s"), *map(str, words), check=False)
        return done.stdout + done.stderr

    def start(self, host):
        host.start(through=NOT_ROOT, program=self.program)

    def add_host(self, **settings):
        name = f"web-{len(self.hosts)}"
        host = Host([self.cluster.nodes[0].url], name=name, values={"PORT": str(free_port())}, **settings)
        self.stack.push(host)
        if NOT_ROOT:
            os.chown(host.folder, NOBODY, NOBODY)
        self.start(host)
        wait_for("the host on record", lambda: self.cluster.nodes[0].ask("GET", f"/v1/hosts/{name}").status == 200)
        self.hosts.append(host)
        return host

    def tarball(self, build, before="", arch=ARCH, version=None):
        """`before` runs unless the agent only checks its settings."""
        version = f"{version or self.version}+{build}"
        script = f'#!/bin/sh\n[ "$1" = --check-config ] || {{ :; {before}\n}}\nBUILD={build} exec {self.program} "$@"\n'
        path = self.folder / f"autonomy-{version}-linux-{arch}.tar.gz"
        with tarfile.open(path, "w:gz") as tar:
            add_file(tar, "top/AGENT", f"{version} {arch}\nsbin/\nsbin/edged\n".encode())
            add_file(tar, "top/sbin/edged", script.encode(), 0o755)
        return path

    def upgrade(self, *words, code=0, key="agent.key", prove="1s"):
        return run(self.cluster, "fleet", "upgrade", *words, "--sign", self.folder / key, "--prove", prove, code=code)

    def builds(self):
        return [build_of(host) for host in self.hosts]


def agent_of(host):
    """The process that holds the folder."""
    return int(text_of(host.state / "lock").split()[0])


def build_of(host):
    """The build of its agent, or "none" between two agents, when the lock is empty or names the one that has ended."""
    try:
        variables = pathlib.Path(f"/proc/{agent_of(host)}/environ").read_bytes()
    except (IndexError, FileNotFoundError, ProcessLookupError):
        return "none"
    found = re.search(rb"(?:^|\0)BUILD=(\w+)", variables)
    return found[1].decode() if found else "installed"


@contextlib.contextmanager
def fleet(count):
    with Cluster(nodes=1) as cluster, contextlib.ExitStack() as stack:
        made = Fleet(stack, cluster)
        for _ in range(count):
            made.add_host(agent_keys=[made.key])
        yield made


def test_agents_are_upgraded_and_undone_while_workers_stay():
    with fleet(2) as all_:
        all_.add_host()
        release(all_.cluster, Archive(all_.folder, manifest("web", "1", "${PORT}")))
        workers = [host.processes() for host in all_.hosts]
        said = all_.upgrade(all_.tarball("a"))
        assert "no agent_keys: web-2" in said and all_.builds() == ["a", "a", "installed"], said
        assert "nothing new is released" in all_.upgrade(all_.tarball("a"))
        said = all_.upgrade(all_.tarball("crash", "echo $$ >>$(dirname $2)/ran; exit 7"), code=8)
        assert "it exited with code 7" in said and sum((host.folder / "ran").exists() for host in all_.hosts) == 1, said
        host = all_.hosts[0]
        host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "labels": {"edited": "later"}}))
        run(all_.cluster, "rollout", "undo", "edged", "--version", f"{all_.version}+a", "--yes", "--wait")
        assert all_.builds() == ["installed"] * 3 and "No problems" in all_.read("status")
        assert [host.processes() for host in all_.hosts] == workers and all(workers)

        assert "edited" in all_.read("fleet", "describe", "web-0", "-o", "json")
        assert "it is the agent" in edgectl(host, "uninstall", "edged", code=1)
        edgectl(host, "uninstall", "--all")
        assert not host.processes() and host.about("edged")["version"] == "installed"
        agent = agent_of(host)
        assert int(text_of(host.state / "pid")) == host.process.pid != agent
        host.kill()
        wait_for("the agent to die with its launcher", lambda: has_ended(agent))


def test_what_cannot_work_is_refused():
    with fleet(0) as all_:
        good = all_.tarball("a")
        assert "no host has opted in" in all_.upgrade(good, code=1)
        host = all_.add_host(agent_keys=[all_.key], trusted_keys=[all_.make_key("release.key")])
        assert "Upgrade all nodes first" in all_.upgrade(all_.tarball("a", version="99.0.0"), code=1)
        assert f"no agent for web-0. Also give the tarball for {ARCH}" in all_.upgrade(all_.tarball("a", arch="riscv64"), code=1)
        assert "second tarball" in all_.upgrade(good, good, code=1) and "first tarball" in all_.upgrade(good, all_.tarball("b"), code=1)
        assert "isn't a tarball of autonomy" in all_.upgrade(Archive(all_.folder, manifest("web", "1")).path, code=1)
        assert "have a newer agent" in all_.upgrade(all_.tarball("a", version="0.1.0"), code=1)
        assert "agent_keys" in all_.upgrade(good, key="release.key", code=8)
        unsigned = Archive(all_.folder, {"name": "edged", "version": "9", "agent": True})
        assert "agent_keys" in release(all_.cluster, unsigned, code=8) and all_.builds() == ["installed"]
        hooked = Archive(all_.folder, {"name": "edged", "version": "10", "agent": True, "apply": ["true"]})
        assert "nothing else" in release(all_.cluster, hooked, code=2)
        all_.upgrade(good)
        both = good, all_.tarball("a", arch="riscv64")
        assert "another digest" in all_.upgrade(*both, code=1) and all_.upgrade(*both, "--build", "a b", code=2)
        assert "+a.2 goes to" in all_.upgrade(*both, "--build", "2", "--dry-run")
        host.stop()

        settings = json.loads(host.config.read_text())
        (host.folder / "link").symlink_to(host.state)
        for folder in "/", host.folder / "link/artifacts", host.state / "artifacts/edged/versions/new":
            host.config.write_text(json.dumps({**settings, "writable": [str(folder)]}))
            all_.start(host)
            assert host.process.wait() == 1 and f"with {folder}, workers could change" in host.log()
        host.config.write_text(json.dumps(settings))
        if NOT_ROOT:
            host.start()
            assert host.process.wait() == 1 and "must not run as root" in host.log()


def test_a_later_fallback_shows_in_status_and_can_be_undone():
    with fleet(1) as all_:
        host, = all_.hosts
        port = int(json.loads(host.config.read_text())["values"]["PORT"])
        release(all_.cluster, Archive(all_.folder, manifest("web", "1", "${PORT}")))
        all_.upgrade(all_.tarball("a"))
        edgectl(host, "unlock", "web", "--reason", "a key that only the newer agent knows")
        about = host.artifact("web") / "current/artifact.yaml"
        known = about.read_text()
        about.write_text(json.dumps({**json.loads(known), "of_tomorrow": True}))
        os.kill(agent_of(host), signal.SIGKILL)
        said = wait_for("both in status", lambda: "fell back" in (said := all_.read("status")) and "newer agent" in said and said)
        assert "it died of signal 9" in said and "rollout undo edged" in edgectl(host, "doctor", code=1), said
        assert all_.builds() == ["installed"] and get(port)
        about.write_text(known)
        wait_for("the worker", lambda: "newer agent" not in all_.read("status"))
        run(all_.cluster, "release", "--remove", "web", "--prove", "1s")
        all_.add_host(agent_keys=[all_.key])
        for verb in "drain", "undrain":  # the agent has no budget, and is no service that has to come back
            run(all_.cluster, "fleet", verb, "web-1", *["--wait"] * (verb == "drain"))
            run(all_.cluster, "fleet", verb, "web-0", "--wait")
        run(all_.cluster, "rollout", "undo", "edged", "--yes", "--wait")
        assert "fell back" not in all_.read("status")

        host.stop()
        host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "agent_keys": []}))
        all_.start(host)
        assert agent_of(host) == host.process.pid and not host.about("edged")


def test_an_agent_is_judged_by_itself_and_by_the_workers_that_were_up():
    with fleet(3) as all_:
        worker = {"command": ["sleep", "1000"], "probe": {"command": ["sh", "-c", "test ! -e $EDGED_DATA/down"], "every": "200ms"}}
        release(all_.cluster, Archive(all_.folder, {"name": "web", "version": "1", "worker": worker}))
        downs = [host.artifact("web") / "data/down" for host in all_.hosts]
        for down in downs:
            down.touch()
        wait_for("the outage", lambda: "3 of 3 hosts have a worker" in all_.read("status"))
        assert "given up" not in all_.read("status")
        all_.upgrade(all_.tarball("crash", "echo $$ >>$(dirname $2)/ran; exit 7"), code=8)
        assert sum((host.folder / "ran").exists() for host in all_.hosts) == 1
        all_.upgrade(all_.tarball("a"))
        all_.upgrade(all_.tarball("b"))
        assert all_.builds() == ["b"] * 3

        assert "can't be without its agent" in run(all_.cluster, "release", "--remove", "edged", code=1)
        run(all_.cluster, "rollout", "undo", "edged", "--to", "installed", "--yes", "--wait")
        assert all_.builds() == ["installed"] * 3

        for down in downs:
            down.unlink()
        wait_for("the recovery", lambda: "No problems" in all_.read("status"))
        harmful = all_.tarball("c", "touch $(dirname $2)/state/artifacts/web/data/down")
        all_.upgrade(harmful, "--wait", "15s", prove="5s", code=11)
        assert sorted(all_.builds()) == ["c", "installed", "installed"]


def test_an_agent_is_proven_beside_a_worker_and_outlasts_an_outage():
    with fleet(1) as all_:
        for _ in range(2):
            all_.add_host(agent_keys=[all_.key], labels={"role": "app"})
        worker = {"command": ["sleep", "1000"], "probe": {"command": ["sh", "-c", "test ! -e $EDGED_DATA/down"], "every": "200ms"}}
        release(all_.cluster, Archive(all_.folder, {"name": "web", "version": "1", "worker": worker}), "--labels", "role=app")
        all_.upgrade(all_.tarball("a"), "--wait", "1s", prove="10s", code=11)
        wait_for("the canary", lambda: "1 host runs it" in all_.read("status"))
        assert all_.builds()[0] == "installed"
        for host in all_.hosts[1:]:
            (host.artifact("web") / "data/down").touch()
        all_.upgrade(all_.tarball("a"), prove="10s")
        said = all_.read("status")
        assert all_.builds() == ["a"] * 3 and "2 of 3 hosts have a worker" in said and "edged" not in said, said


def test_a_fallback_on_the_canary_ends_the_upgrade_at_once():
    with fleet(1) as all_:
        all_.upgrade(all_.tarball("a"), "--wait", "1s", prove="10m", code=11)
        wait_for("its trial", lambda: "1 host runs it" in all_.read("status"))
        os.kill(agent_of(all_.hosts[0]), signal.SIGKILL)
        said = all_.upgrade(all_.tarball("a"), prove="10m", code=8)
        assert "its launcher fell back" in said, said


def pack_with_ports(folder, version, ports):
    about = manifest("web", version, "${EDGED_PORT}", ports=ports)
    return Archive(folder, {**about, "undrain": ["sh", "-c", 'cd "$EDGED_DATA" && echo "$EDGED_PORT" >next && mv next port']})


def test_users_stay_on_the_second_side_through_a_fallback_and_an_undo():
    with fleet(1) as all_:
        (host,), ports = all_.hosts, [free_port(), free_port()]
        all_.upgrade(all_.tarball("a"))
        for version in "12":
            release(all_.cluster, pack_with_ports(all_.folder, version, ports))
        workers = host.processes()
        os.kill(agent_of(host), signal.SIGKILL)
        wait_for("the fallback", lambda: "fell back" in all_.read("status"))
        run(all_.cluster, "rollout", "undo", "edged", "--yes", "--wait")
        assert host.wait_well("web")["port"] == ports[1] == int(text_of(host.artifact("web") / "data/port"))
        assert host.processes() == workers and len(workers) == 2


def test_a_host_that_may_fall_back_on_0_7_takes_no_ports_commands_or_stops():
    with fleet(0) as all_:
        newest, all_.program = all_.program, pathlib.Path(shutil.copy(last_released("edged"), all_.folder / "released"))
        all_.add_host(agent_keys=[all_.key])
        all_.program = newest
        all_.upgrade(all_.tarball("a"))
        assert "upgrade its package" in release(all_.cluster, pack_with_ports(all_.folder, "1", [free_port(), free_port()]), code=8)
        about = manifest("jobs", "1", free_port())
        assert "upgrade its package" in release(all_.cluster, Archive(all_.folder, {**about, "commands": {"a": ["true"]}}), code=8)
        release(all_.cluster, Archive(all_.folder, {**about, "version": "2"}))
        workers = all_.hosts[0].processes()
        assert "upgrade its package" in run(all_.cluster, "stop", "jobs", "--host", "web-0", code=9)
        assert all_.hosts[0].processes() == workers


def test_a_service_that_fails_its_requests_is_no_fault_of_the_agent():
    port = free_port()
    metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": "web_errors_total", "requests": "web_requests_total"}
    with fleet(1) as all_, visitors(port):
        release(all_.cluster, Archive(all_.folder, manifest("web", "1", port, metrics=metrics)))
        all_.upgrade(all_.tarball("a"), "--wait", "5s", prove="10m", code=11)
        release(all_.cluster, Archive(all_.folder, manifest("web", "2", port, ("--error-rate", "60"), metrics=metrics)), code=8, prove="30s")
        assert all_.cluster.nodes[0].ask("GET", f"/v1/rollouts/edged-{all_.version}_a").json()["phase"] == "active"
        assert all_.builds() == ["a"] and "agent" not in all_.read("status") and "fails" not in all_.read("status", "edged")


if __name__ == "__main__":
    main(globals())
