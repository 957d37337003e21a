"""Agents upgrade themselves under real systemd, with security on, default times, and a confined worker under traffic on each host.

The hosts have this tree's agent: two from its package, one from its tarball. The newer release is a second build, with the next version.
Which agent runs is read from its process.
"""
import contextlib
import functools
import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import time

from support.edge import steady
from support.harness import ROOT, main, wait_for
from support.live_files import text_of
from package.machine import Machine, connect, plug_in
from package.test_afternoon import base_with, form_cluster, shell, write_files
from package.released_packages import current_package

OLD = re.findall(r"project\(autonomy VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]
NEW = re.sub(r"\d+$", lambda patch: str(int(patch[0]) + 1), OLD)
SECOND_TREE = ROOT / "build/next-version"
FOLDER = "/var/lib/edged/artifacts/edged"
PACKAGES = "busybox-static", "iproute2"
INSTALLED = "0" * 64
VISIT = "while :; do curl -fsm 10 http://127.0.0.1:8080/ || echo failed; sleep 0.05; done >>/root/answers"
SHOP = """name: shop
version: {version}
worker:
  command: [/bin/busybox, httpd, -f, -p, "8080"]
  probe: {{http: "http://127.0.0.1:8080/"}}
{limits}drain: [sh, -c, 'echo drained >>$EDGED_DATA/hooks']
"""
JOB = "name: job\nversion: {version}\nworker: {{command: [sleep, infinity]}}\n" \
      "before: [sh, -c, 'while [ -e $EDGED_DATA/wait ]; do sleep 0.1; done']\n"
OTHER_SETTINGS = "sed '{edit}' $2 >/run/edged/other.yaml; echo '{more}' >>/run/edged/other.yaml; set -- --config /run/edged/other.yaml"


@functools.cache
def next_package(*options):
    for name in subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines():
        copy, content = SECOND_TREE / name, (ROOT / name).read_bytes()
        content = content.replace(f"(autonomy VERSION {OLD}".encode(), f"(autonomy VERSION {NEW}".encode())
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)
            shutil.copymode(ROOT / name, copy)
    built = subprocess.run([SECOND_TREE / "tools/package", "--on", "here", "--to", tempfile.mkdtemp(dir=base_with(*PACKAGES).folder), *options],
                           capture_output=True, text=True, check=False)
    assert built.returncode == 0, built.stderr[-3000:]
    return SECOND_TREE / built.stdout.splitlines()[-1]


def install(machine, package):
    shutil.copy(package, machine.path("/root"))
    if package.suffix == ".deb":
        shell(machine, f"dpkg -i {package.name}")
    else:
        shell(machine, f"tar -xf {package.name}; {package.name.removesuffix('.tar.gz')}/install agent; ln -sf /usr/local/bin/edgectl /usr/bin")


def find_agent(host):
    """Its process, and the digest of the copy that it has mapped; None between two agents."""
    with contextlib.suppress(OSError, IndexError):
        pid = int(text_of(host.path("/var/lib/edged/lock")).split()[0])
        maps = host.path(f"/proc/{pid}/maps").read_text()
        if re.search(r"/edged\b(?!/)", maps):
            return pid, (re.findall(r"([0-9a-f]{64})/\w+/lib/edged", maps) or [INSTALLED])[0]
    return None


def running(host):
    def read():
        agent = find_agent(host)
        return agent and re.findall(r'version: "?([^"\n]+)', shell(host, f"cat {FOLDER}/versions/{agent[1]}/artifact.yaml"))[0]
    return wait_for("an agent", read)


def private_kb(host, pid):
    return sum(map(int, re.findall(r"^(?:Private_Dirty|Swap): +(\d+)", host.path(f"/proc/{pid}/smaps_rollup").read_text(), re.M)))


class Site:
    def __init__(self, stack, count):
        base = base_with(*PACKAGES)
        names = ["n1", *(f"web-{i}" for i in range(count))]
        self.node, *self.hosts = (stack.enter_context(Machine(base, name, prepared=True)) for name in names)
        self.tarball = next_package("--tarball")
        install(self.node, current_package())
        shutil.copy(self.tarball, self.node.path("/root"))
        for host in self.hosts:
            install(host, current_package("--tarball", "--on", "here") if host.name == "web-1" else current_package("--edge"))
        connect([self.node, *self.hosts], "example.net")
        form_cluster(self.node, [self.node])
        self.key, self.release_key = (json.loads(self.run(f"artifact keygen {name}.key -o json"))["public_key"] for name in ("agent", "release"))
        self.invitation = self.run("fleet invite --names 'web-*' --labels role=web --reason test").strip()

    def run(self, words, code=0):
        return shell(self.node, f"autonomy {words}", code)

    def status(self):
        return self.node.run("autonomy", "status", check=False).stdout

    def join(self, host, opts_in=True):
        shell(host, f"echo 'trusted_keys: [\"{self.release_key}\"]' >>/etc/autonomy/edged.yaml; PATH=$PATH:/usr/local/sbin;"
                    f"edged join --confine {f'--agent-key {self.key}' if opts_in else ''} {self.invitation}")
        self.run(f"wait settled --hosts {host.name}")

    def release(self, name, manifest, words=""):
        write_files(self.node, {f"{name}/artifact.yaml": manifest, f"{name}/index.html": "ok\n"})
        self.run(f"artifact build {name} --archive {name}.tar.gz --sign release.key")
        return self.run(f"release {name}.tar.gz --prove 1s {words}")

    def serve(self):
        self.has_limits = "memory" in shell(self.hosts[0], "cat /sys/fs/cgroup/system.slice/edged.service/cgroup.controllers")
        if not self.has_limits:
            print("NOT CHECKED: the workers' limits, since these machines have no memory controller")
        self.release("shop", SHOP.format(version=1, limits="  limits: {memory: 64MiB}\n" if self.has_limits else ""))
        for host in self.hosts:
            host.run("systemd-run", "--unit=visit", "sh", "-c", VISIT)
        self.workers = self.list_workers()

    def list_workers(self):
        def describe(host):
            pid = wait_for("its worker", lambda: min(host.processes("busybox"), default=None))  # the others answer one request each
            return shell(host, f"echo {pid}; cat /sys/fs/cgroup$(sed -n s/^0:://p /proc/{pid}/cgroup)/memory.max || true").split()
        return [describe(host) for host in self.hosts]

    def check_service(self):
        assert self.list_workers() == self.workers and all(len(worker) == 1 + self.has_limits for worker in self.workers), self.workers
        answers = [line for host in self.hosts for line in text_of(host.path("/root/answers")).splitlines()]
        assert set(answers) == {"ok"}, set(answers)
        print(f"{len(answers)} requests, and none failed")

    def upgrade_nodes(self):
        install(self.node, next_package())
        wait_for("the newer node", lambda: NEW in self.node.run("autonomy", "cluster", "members", "list", "-o", "json", check=False).stdout)

    def vary(self, build, before):
        """The real tarball, with a line in the script that starts its agent."""
        name = f"{build}.tar.gz"
        line = f'[ "$1" = --check-config ] || {{ touch /var/lib/edged/ran-{build}; {before}; }}\n'
        folder = self.node.path("/root") / build
        with tarfile.open(self.tarball) as tar:
            tar.extractall(folder)
        tree, = folder.iterdir()
        (tree / "sbin/edged").write_text((tree / "sbin/edged").read_text().replace("\n", f"\n{line}", 1))
        (tree / "AGENT").write_text((tree / "AGENT").read_text().replace(NEW, f"{NEW}+{build}", 1))
        shell(self.node, f"tar -cf - -C {build} {tree.name} | gzip -1 >{name}; rm -r {build}")
        return name

    def upgrade(self, file=None, words="--prove 2s", code=0):
        return self.run(f"fleet upgrade {file or self.tarball.name} --sign agent.key --reason test {words} 2>&1", code)

    def versions(self):
        return [running(host) for host in self.hosts]

    def wait_proven(self, host):
        wait_for("its proof", lambda: host.run("grep", "-qa", find_agent(host)[1], f"{FOLDER}/proven", check=False).returncode == 0, 150)

    def boot(self, host):
        host.boot_again()
        plug_in(host, self.node, self.hosts.index(host) + 2)
        wait_for("its worker", lambda: host.run("curl", "-fs", "http://127.0.0.1:8080/", check=False).stdout == "ok\n", 150)
        self.run(f"wait settled --hosts {host.name}")

    def cut_power(self, host):
        host.end()
        self.boot(host)


@contextlib.contextmanager
def site(count, is_ready=True):
    with contextlib.ExitStack() as stack:
        made = Site(stack, count)
        if is_ready:
            made.upgrade_nodes()
            for host in made.hosts:
                made.join(host)
            made.serve()
        try:
            yield made
        except BaseException:
            for host in made.hosts:
                print(host.name, host.run("journalctl", "-u", "edged", "-n", "40", "-o", "cat", check=False).stdout)
            raise


def test_upgrade_undo_upgrade_and_a_shutdown():
    with site(3) as here:
        here.upgrade()
        assert here.versions() == [NEW] * 3
        here.run("rollout undo edged --yes --reason test --wait")
        assert here.versions() == ["installed"] * 3
        here.upgrade(words="--prove 2s --despite withdrawn")
        assert here.versions() == [NEW] * 3 and here.run("fleet list -o json").count(f'"{NEW}"') >= 3
        here.check_service()
        for host, (worker, *_) in zip(here.hosts[:2], here.workers):
            launcher = private_kb(host, shell(host, "systemctl show --value -p MainPID edged").strip())
            keeper = private_kb(host, re.findall(r"PPid:\s+(\d+)", host.path(f"/proc/{worker}/status").read_text())[0])
            print(f"{host.name}: private memory of the launcher {launcher} kB, of a keeper {keeper} kB")
            assert launcher <= keeper + 1000
        host, hooks = here.hosts[0], "/var/lib/edged/artifacts/shop/data/hooks"
        assert not host.path(hooks).exists()
        host.run("systemctl", "poweroff", check=False)
        here.boot(host)
        assert text_of(host.path(hooks)) == "drained\n" and running(host) == NEW


def test_bad_agents_stop_at_the_canary():
    faults = {"crash": ("kill -SEGV $$", "died of signal 11"),
              "hang": ("(sleep 0.02; kill -STOP $$) & true", "hung for 30 s"),
              "folder": (OTHER_SETTINGS.format(edit="/^state_dir:/d", more="state_dir: /root/edged"), "exited with code 3"),
              "alone": (OTHER_SETTINGS.format(edit="s/:7101/:9/g", more="listed_urls_only: true"), "no node accepted its report")}
    with site(3) as here:
        for build, (before, reason) in faults.items():
            said = here.upgrade(here.vary(build, before), "--despite failures", code=8)
            assert reason in said and here.versions() == ["installed"] * 3, said
            assert sum(host.path(f"/var/lib/edged/ran-{build}").exists() for host in here.hosts) == 1
        here.check_service()


def test_power_cuts_at_each_step():
    """The steps are seen from outside. Agents of both builds finish switches that the other one began."""
    def link():
        return os.readlink(host.path(f"{FOLDER}/current"))[-64:]

    def is_reported():
        return not re.search(r"switching|returning", host.run("edgectl", "status", check=False).stdout or "switching")

    def cut_at(condition):
        deadline = time.monotonic() + 120
        while not condition():
            assert time.monotonic() < deadline
        here.cut_power(host)

    with site(1) as here:
        host, = here.hosts
        steps = {"download": lambda: any(host.path(FOLDER).glob("*.part")),
                 "unpacking": lambda: any(host.path("/var/lib/edged").glob("for-workers/*/versions/.new")),
                 "link": lambda: link() != before, "start": lambda: (agent := find_agent(host)) and agent[1] != before,
                 "report": lambda: link() != before and is_reported()}
        for name, step in steps.items():
            before = INSTALLED
            file = here.vary(name, "true")
            here.upgrade(file, "--prove 2s --wait 1ms", code=11)
            cut_at(step)
            here.upgrade(file)
            assert running(host) == f"{NEW}+{name}"
            before = link()
            here.run("rollout undo edged --yes --reason test")
            if name not in ("download", "unpacking"):
                cut_at(step)
            wait_for("the installed agent", lambda: running(host) == "installed" and "No problems" in here.status(), 120)

        here.release("job", JOB.format(version=1))
        here.upgrade()
        shell(host, "touch /var/lib/edged/artifacts/job/data/wait")
        write_files(here.node, {"job/artifact.yaml": JOB.format(version=2)})
        here.run("artifact build job --sign release.key; autonomy release job-2.tar.gz --prove 1s --wait 1ms", code=11)
        wait_for("the job's switch", lambda: "switching" in shell(host, "edgectl status || true"))
        shell(host, f"kill -KILL {find_agent(host)[0]}; rm /var/lib/edged/artifacts/job/data/wait")
        here.run("release job-2.tar.gz --prove 1s")
        assert running(host) == "installed"


def test_lost_cluster_changes_nothing_and_a_crash_loop_falls_back():
    with site(1) as here:
        host, = here.hosts
        for file in here.vary("first", "true"), None:
            here.upgrade(file)
            here.wait_proven(host)
        agent = find_agent(host)
        shell(here.node, "systemctl stop autonomyd")
        assert steady(lambda: find_agent(host) == agent, 600)
        shell(here.node, "systemctl start autonomyd")
        for _ in range(3):
            assert running(host) == NEW
            pid = find_agent(host)[0]
            shell(host, f"kill -SEGV {pid}")
            wait_for("the next agent", lambda pid=pid: (agent := find_agent(host)) and agent[0] != pid)
        assert running(host) == f"{NEW}+first"
        wait_for("status", lambda: "its third failure in ten minutes" in here.status(), 120)
        here.run("rollout undo edged --yes --reason test --wait")
        assert running(host) == f"{NEW}+first" and "given up" not in here.status()
        here.check_service()


def test_only_signed_files_run():
    def repack(version, change, key):
        """The archive that the host has, with a valid signature as a whole."""
        shell(here.node, f"rm -rf copy; mkdir copy; tar -xf good.tar.gz -C copy; cd copy; {change};"
                         f"sed -i 's/^version:.*/version: {version}/' artifact.yaml")
        here.run(f"artifact build copy {key}")
        return here.run(f"release edged-{version}.tar.gz --prove 1s --despite failures,newer --reason test 2>&1", code=8)

    with site(1) as here:
        host, = here.hosts
        here.upgrade()
        agent = find_agent(host)
        shutil.copy(host.path(f"{FOLDER}/archives/{agent[1]}"), here.node.path("/root/good.tar.gz"))
        assert "agent_keys" in repack("unsigned", "true", "") and "agent_keys" in repack("trusted", "true", "--sign release.key")
        for version, change in ("truncated", "truncate -s -1000 */lib/edged"), ("added", "(cd */lib; cp libc.so.6 libextra.so)"):
            assert "its files aren't those" in repack(version, change, "--sign agent.key")
        assert find_agent(host) == agent

        attack = f"ln -sfn versions/{INSTALLED} {FOLDER}/current; touch {FOLDER}/current/new; touch $EDGED_DATA/tried; exec sleep infinity"
        here.release("job", json.dumps({"name": "job", "version": "1", "worker": {"command": ["sh", "-c", attack]}}))
        assert host.path("/var/lib/edged/artifacts/job/data/tried").exists() and find_agent(host) == agent
        shell(host, f"test ! -e {FOLDER}/current/new; readlink {FOLDER}/current | grep {agent[1]}")

        shell(host, f"systemctl stop edged; cd {FOLDER}/current/*/lib; cp libc.so.6 libextra.so; systemctl start edged")
        wait_for("the reason", lambda: "its files aren't those" in host.run("edgectl", "doctor", check=False).stdout)
        assert running(host) == "installed"
        here.check_service()


def test_newer_package_wins_and_others_are_refused_or_untouched():
    with site(3, is_ready=False) as here:
        for host in here.hosts:
            here.join(host, opts_in=host.name != "web-2")
        here.serve()
        assert "Upgrade all nodes first" in here.upgrade(code=1)
        shell(here.node, f"tar -xf {here.tarball.name} --one-top-level=arm;"
                         f"sed -i '1s/.*/{OLD} riscv64/' arm/*/AGENT; tar -cf arm.tar -C arm $(ls arm)")
        assert "there is no agent for web-0, web-1" in here.upgrade("arm.tar", code=1)
        same = current_package("--tarball", "--on", "here")
        shutil.copy(same, here.node.path("/root"))
        untouched = find_agent(here.hosts[2])
        here.upgrade(same.name, "--canary web-0 --prove 20s --wait 1ms", code=11)
        wait_for("the trial", lambda: running(here.hosts[0]) == OLD)
        here.upgrade_nodes()
        install(here.hosts[0], next_package("--edge"))
        here.upgrade(same.name)
        assert [running(host) for host in here.hosts[:2]] == ["installed", OLD] and NEW in shell(here.hosts[0], "edgectl status")
        install(here.hosts[1], here.tarball)
        assert running(here.hosts[1]) == "installed" and find_agent(here.hosts[2]) == untouched
        wait_for("no problem", lambda: "No problems" in here.status())
        here.check_service()


if __name__ == "__main__":
    main(globals(), own_network=False)
