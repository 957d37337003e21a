"""A secure cluster of 0.7.0 is upgraded, and no worker stops because of the default confinement.

The hosts are clean machines with systemd and the agent's service. Those named pod-* run the manual's podman example with real podman.
The others would confine. Some versions of shop and blog keep a file in the agent's home, so they exit at once if they are confined.
Each worker serves a page with its version and whether it could read the host's token, and notes each of its starts.
"""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from support.harness import BIN, ROOT, main, wait_for
from support.live_files import text_of
from package.machine import NO_SYSTEMD, Base, Machine, connect, plug_in
from package.manifests import EXAMPLES
from package.test_containers_worker import PACKAGES, REGISTRY, page_commands
from support.released import git, last_release, last_released
from package.released_packages import install_unattended

OLD = "0.7.0"
ADDRESS = "10.77.0.1"
PORTS = {"checkout": 8080, "shop": 8081, "blog": 8082}
SERVE = """#!/bin/sh
set -e
echo $EDGED_VERSION >>$EDGED_DATA/starts
{needs}
if grep -qs . /etc/autonomy/edged.token; then how=free; else how=confined; fi
echo $EDGED_VERSION $how >$EDGED_DATA/health
exec busybox httpd -f -p {port} -h $EDGED_DATA
"""
NEEDS_HOME = "date >>/var/lib/edged/.$EDGED_ARTIFACT"
PLACES = {"@edged_path@": "/usr/sbin/edged", "@edged_config@": "/etc/autonomy/edged.yaml", "@CMAKE_INSTALL_FULL_SYSCONFDIR@": "/etc",
          "@CMAKE_INSTALL_FULL_DATADIR@": "/usr/share"}
# The machine is a container itself, so a part of its /proc is covered, and podman may mount none until a whole one is in sight.
WHOLE_PROC = """[Unit]
Before=edged.service
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'mkdir -p /run/proc; mount -t proc proc /run/proc'
[Install]
WantedBy=multi-user.target
"""


def pack_agent(folder, version, program, read):
    """The agent's package, from programs that are built already. @param read  gives a file of that version's source"""
    tree = folder / f"agent-{version}"
    files = {"lib/systemd/system/edged.service": re.sub("|".join(PLACES), lambda found: PLACES[found[0]], read("cmake/debian/edged.service.in")),
             "usr/share/autonomy-edge/edged.yaml": read("cmake/debian/edged.yaml"),
             "usr/share/doc/autonomy-edge/examples/containers/worker/podman.conf": read("docs/examples/containers/worker/podman.conf"),
             **{f"DEBIAN/{name}": read(f"cmake/debian/edge/{name}") for name in ("postinst", "prerm", "postrm")}, "debian/control": ""}
    for name, text in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
        (tree / name).chmod(0o755 if name.startswith("DEBIAN") else 0o644)
    for source, name in (program, "usr/sbin/edged"), (BIN / "edgectl", "usr/bin/edgectl"):
        subprocess.run(["install", "-Ds", source, tree / name], check=True)
    needs = subprocess.run(["dpkg-shlibdeps", "-O", "usr/sbin/edged", "usr/bin/edgectl"], cwd=tree, capture_output=True, text=True, check=True)
    shutil.rmtree(tree / "debian")
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    (tree / "DEBIAN/control").write_text(f"Package: autonomy-edge\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: test\n"
                                         f"Description: the agent\nDepends: adduser, {needs.stdout.strip().partition('=')[2]}\n")
    subprocess.run(["dpkg-deb", "-Znone", "--build", tree, f"{tree}.deb"], check=True, capture_output=True)
    return pathlib.Path(f"{tree}.deb")


class Site:
    """The node and the command line are this machine's programs, in the network of the machine `hub`, which also has the registry."""

    def __init__(self, stack, folder):
        self.stack, self.folder = stack, folder
        self.old = pack_agent(folder, OLD, last_released("edged", OLD), lambda name: git("show", f"{last_release(OLD)}:{name}").stdout)
        self.new = pack_agent(folder, "999", BIN / "edged", lambda name: (ROOT / name).read_text())
        self.base = Base(self.new, PACKAGES)
        stack.callback(self.base.remove)
        self.hub = stack.enter_context(Machine(self.base, "hub", init=NO_SYSTEMD))
        connect([self.hub], "example.net")
        self.programs = last_released("autonomyd", OLD).parent
        self.hosts, self.node = {}, None
        self.serves, self.starts, self.pids = {}, {}, {}  # by host and service: what is expected, and what ran at the last look
        self.trust_registry(self.hub)
        self.hub.path("/root/registry.yml").write_text(
            "version: 0.1\nstorage: {filesystem: {rootdirectory: /run/registry}}\nhttp: {addr: ':80'}\n")
        self.hub.run("sh", "-c", "setsid docker-registry serve /root/registry.yml >/dev/null 2>&1 &")

    @staticmethod
    def trust_registry(machine):
        machine.path("/etc/hosts").write_text(f"127.0.0.1 localhost\n{ADDRESS} {REGISTRY}\n")
        machine.path("/etc/containers/registries.conf.d/test.conf").write_text(f'[[registry]]\nlocation = "{REGISTRY}"\ninsecure = true\n')

    def spawn(self, program, *words, **more):
        clean = {name: value for name, value in os.environ.items() if not name.startswith(("AUTONOMY_", "XDG_")) and "proxy" not in name.lower()}
        return subprocess.Popen(["nsenter", f"--net=/proc/{self.hub.pid}/ns/net", self.programs / program, *words], cwd=self.folder, text=True,
                                env={**clean, "HOME": str(self.folder), "AUTONOMY_TIMEOUT": "60s"}, **more)

    def run(self, words, program="autonomy", stdin=""):
        with self.spawn(program, *words.split(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            said, complaint = process.communicate(stdin)
        assert process.returncode == 0, (words, process.returncode, said, complaint)
        return said

    def start_node(self):
        with open(self.folder / "node.log", "ab") as log:
            self.node = self.spawn("autonomyd", "--config", "node/autonomyd.yaml", stdout=log, stderr=log)
        self.stack.callback(self.node.wait)
        self.stack.callback(self.node.kill)
        wait_for("the node", lambda: self.hub.run("busybox", "nc", ADDRESS, "7101", check=False, stdin="").returncode == 0)

    def found_cluster(self):
        self.run(f"init --dir {self.folder}/node --data-dir {self.folder}/data --name n1 --host {ADDRESS}", "autonomyd")
        self.start_node()
        token, pin = (self.run(f"{verb} --dir {self.folder}/node", "autonomyd").strip() for verb in ("admin-token", "pin"))
        self.run(f"login --operator you@example.com https://{ADDRESS}:7101 --pin {pin}", stdin=token)

    def upgrade_node(self):
        self.node.terminate()
        self.node.wait()
        self.programs = BIN
        self.start_node()

    def add_host(self, name, package):
        state = self.base.folder / f"{name}-state"  # podman can't put its overlay on the machine's
        state.mkdir()
        host = self.hosts[name] = self.stack.enter_context(Machine(self.base, name, prepared=True, shared={state: "/var/lib/edged"}))
        plug_in(host, self.hub, len(self.hosts) + 1)
        install_unattended(host, package)
        kind = name.partition("-")[0]
        if kind == "pod":
            self.trust_registry(host)
            host.path("/etc/systemd/system/whole-proc.service").write_text(WHOLE_PROC)
            host.run("systemctl", "enable", "--now", "whole-proc")
            host.run("sh", "-ec", page_commands().replace("systemctl restart", "systemctl try-restart"))
        host.run("mkdir", "-p", "/etc/autonomy")
        host.run("sh", stdin=self.run(f"fleet add {name} --labels kind={kind}"))
        self.run(f"wait settled --hosts {name}")

    def install(self, package, *names):
        for name in names:
            install_unattended(self.hosts[name], package, "--allow-downgrades")
            program = (package.with_suffix("") / "usr/sbin/edged").read_bytes()
            pid = self.hosts[name].run("systemctl", "show", "-p", "MainPID", "--value", "edged").stdout.strip()
            assert self.hosts[name].path(f"/proc/{pid}/exe").read_bytes() == program
        self.run(f"wait settled --hosts {','.join(names)}")

    def reboot(self, *names):
        for name in names:
            self.hosts[name].run("systemctl", "poweroff", check=False)
        for name in names:
            self.hosts[name].boot_again()
            wait_for("its old link to go", lambda name=name: f"to-{name}@" not in self.hub.run("busybox", "ip", "link").stdout)
            plug_in(self.hosts[name], self.hub, list(self.hosts).index(name) + 2)
            for (host, service), page in self.serves.items():
                if host == name:
                    self.expect(service, page, host)

    def publish(self, name, version, labels):
        self.run(f"artifact build {name}")
        self.run(f"release {name}-{version}.tar.gz --prove 2s --wait 5m --reason test {labels}")

    def release(self, name, version, needs=""):
        folder = self.folder / name
        folder.mkdir(exist_ok=True)
        (folder / "serve").write_text(SERVE.format(needs=needs, port=PORTS[name]))
        (folder / "serve").chmod(0o755)
        (folder / "artifact.yaml").write_text(
            f"name: {name}\nversion: '{version}'\nworker: {{command: [./serve], probe: {{http: 'http://127.0.0.1:{PORTS[name]}/health'}}}}\n")
        self.publish(name, version, "--labels kind=plain" if name == "blog" else "--all-hosts")

    def release_example(self, version):
        """Only the image's digest and the version differ from the manual."""
        podman = "podman --root /run/builder --storage-driver vfs"
        serve = '["/busybox", "sh", "-c", "trap exit TERM; /busybox httpd -f -p 8080 -h / & wait"]'
        self.hub.run("sh", "-ec", f"""mkdir -p /srv/{version}; cd /srv/{version}; cp /bin/busybox .; echo {version} >health
            tar -c . | {podman} import --change 'CMD {serve}' - {REGISTRY}/checkout:{version}
            {podman} push --digestfile /srv/digest {REGISTRY}/checkout:{version}""")
        folder = self.folder / "checkout"
        folder.mkdir(exist_ok=True)
        text = re.sub(r"sha256:\w+", self.hub.path("/srv/digest").read_text(), (EXAMPLES / "worker/artifact.yaml").read_text())
        (folder / "artifact.yaml").write_text(text.replace("2.4.1", version))
        shutil.copy(EXAMPLES / "worker/podman", folder)
        self.publish("checkout", version, "--labels kind=pod")

    def expect(self, service, page, *names):
        """It starts once on each of these hosts, and then serves this page."""
        for name in names:
            self.serves[name, service] = page
            self.starts.setdefault((name, service), []).append(page.split()[0])
            self.pids.pop((name, service), None)

    def find_server(self, name, service):
        """The oldest one: it forks for each request."""
        host = self.hosts[name]
        words = f"-p\0{PORTS[service]}\0"
        return min((pid for pid in host.processes("busybox") if words in text_of(host.path(f"/proc/{pid}/cmdline"))), default=0)

    def check(self, step):
        for (name, service), page in self.serves.items():
            host, url = self.hosts[name], f"http://127.0.0.1:{PORTS[service]}/health"
            said = wait_for(f"{service} on {name} after {step}",
                            lambda host=host, url=url: host.run("busybox", "wget", "-qO-", url, check=False).stdout.strip(), 180)
            assert said == page, (step, name, service, said)
            pid = self.find_server(name, service)
            assert pid and self.pids.setdefault((name, service), pid) == pid, (step, name, service, "has been restarted")
            starts = text_of(host.path(f"/var/lib/edged/artifacts/{service}/data/starts")).split()
            assert service == "checkout" or starts == self.starts[name, service], (step, name, service, starts)
        self.run(f"wait settled --hosts {','.join(self.hosts)}")
        print(f"# {step}: {len(self.serves)} workers serve", flush=True)


def set_up_and_upgrade(site):
    site.found_cluster()
    for name in "pod-1", "pod-2", "plain-1":
        site.add_host(name, site.old)
    site.release_example("2.4.1")
    site.expect("checkout", "2.4.1", "pod-1", "pod-2")
    for service, names in ("shop", site.hosts), ("blog", ["plain-1"]):
        site.release(service, "1", NEEDS_HOME)
        site.expect(service, "1 free", *names)
    site.check("the first releases")
    site.upgrade_node()
    site.install(site.new, *site.hosts)
    site.run("cluster upgrade finish --yes --reason test")
    assert '"level": 8' in site.run("cluster upgrade status --output json")
    site.check("the upgrade")
    site.reboot(*site.hosts)
    site.check("the reboot")


def fix_and_roll_back(site):
    site.release_example("2.4.2")
    site.expect("checkout", "2.4.2", "pod-1", "pod-2")
    site.release("shop", "2")
    site.expect("shop", "2 free", "pod-1", "pod-2")
    site.release("blog", "2")
    for service in "shop", "blog":
        site.expect(service, "2 confined", "plain-1")
    site.check("the fix")
    assert "this host is exempt" in site.hosts["pod-1"].run("edgectl", "doctor").stdout
    assert "workers, hooks and probes are confined" in site.hosts["plain-1"].run("edgectl", "doctor").stdout
    site.run("rollout undo shop --yes --reason test --wait 5m")
    site.expect("shop", "1 free", *site.hosts)
    site.check("the rollback")


def add_hosts_and_fall_back(site):
    for name, service, page in ("pod-3", "checkout", "2.4.2"), ("plain-2", "blog", "2 confined"):
        site.add_host(name, site.new)
        site.expect(service, page, name)
        site.expect("shop", "1 free", name)
    site.check("the new hosts")
    site.install(site.old, "pod-1", "plain-1")
    site.check("the fallback")
    site.serves["plain-1", "blog"] = "2 free"
    site.reboot("pod-1", "plain-1")
    site.check("a reboot with the old agent")
    site.install(site.new, "pod-1", "plain-1")
    site.check("the agent's return")
    site.serves["plain-1", "blog"] = "2 confined"
    site.reboot("pod-1", "plain-1")
    site.check("the last reboot")


def test_no_worker_stops_because_of_the_default_confinement():
    with contextlib.ExitStack() as stack:
        site = Site(stack, pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="autonomy-e2e-"))))
        try:
            set_up_and_upgrade(site)
            fix_and_roll_back(site)
            add_hosts_and_fall_back(site)
        except BaseException:
            print(text_of(site.folder / "node.log")[-2000:])
            for name, host in site.hosts.items():
                print(name, host.run("sh", "-c", "journalctl -u edged -n 15 -o cat; tail /var/lib/edged/artifacts/*/*/log", check=False).stdout)
            raise


if __name__ == "__main__":
    main(globals(), own_network=False)
