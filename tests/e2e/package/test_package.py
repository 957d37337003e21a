"""The Debian package: what is in it, and its life on clean machines: install, run, upgrade, remove, install again, purge.

The machines are real Debian roots with their own systemd (machine.py). Two versions of the package are built by tools/package, as
anybody would. What the environment can't do is skipped, by name.
"""
import atexit
import contextlib
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading

from support.examples import check_tutorial, tutorial_script
from support.harness import BIN, ROOT, Skip, in_parallel, main, wait_for
from package.machine import NO_SYSTEMD, Base, Machine, connect
from package.test_tarball import follow_tarball_page
from support.released import releases
from package.released_packages import NODE, current_package, install_unattended, released_package
from support.runbooks import HEALTHY, HOME, THREE_VOTERS, Shell, add_operator, follow_runbooks

URL = "http://127.0.0.1:7101"
CLI = {"AUTONOMY_ORCHESTRATOR_URL": URL, "AUTONOMY_OPERATOR": "tester@example.com", "AUTONOMY_ASSUME_YES": "1"}
CONFIG = "/etc/autonomy/autonomyd.yaml"
NODES = ("n1", "n2", "n3")


@functools.cache
def packages():
    """(the package, the same with a higher version), built once."""
    built = [current_package(), current_package("--version", field(current_package(), "Version") + "+newer")]
    assert built[0] != built[1] and all(b.exists() for b in built), built
    return built


@functools.cache
def base():
    """One for all machines: each has a layer of its own over it."""
    made = Base(packages()[0], more=("sudo", "dbus", "curl", "jq", "procps", "python3"))
    atexit.register(made.remove)
    return made


@contextlib.contextmanager
def machine(name, **more):
    made = Machine(base(), name, **more)
    try:
        yield made
    finally:
        made.end()


def field(package, name):
    return subprocess.run(["dpkg-deb", "-f", str(package), name], capture_output=True, text=True, check=True).stdout.strip()


def install(where, package, check=True):
    """dpkg -i, then apt for what is missing: of what was fetched before, since the machine has no way out."""
    shutil.copy(package, where.path("/root"))
    ended = where.run("dpkg", "-i", f"/root/{package.name}", check=False)
    if ended.returncode and "dependency problems" in ended.stderr:
        where.run("apt-get", "-q", "-f", "install", "-y", "--no-download")
    elif check and ended.returncode:
        raise AssertionError(ended.stdout + ended.stderr)
    assert where.run("dpkg-query", "-W", "-f", "${Status} ${Version}", "autonomy").stdout == f"install ok installed {field(package, 'Version')}"
    return ended.stdout + ended.stderr


def bootstrap(where):
    where.run("sed", "-i", "s/^#bootstrap: true/bootstrap: true/", CONFIG)


def flag(where, key, environment=None):
    ended = where.run("autonomy", "flags", "get", key, "--output", "json", "--timeout", "30s", environment=environment or CLI, check=False)
    return json.loads(ended.stdout)["value"] if ended.returncode == 0 else None


def define(where, key, value):
    wait_for("a flag to be defined", lambda: where.run(
        "autonomy", "flags", "define", key, "--type", "string", "--default", value, "--safe", "s", "--request-id", f"define-{key}", environment=CLI, check=False).returncode == 0)
    assert flag(where, key) == value


def exists(where, path):
    return where.run("test", "-e", path, check=False).returncode == 0


def check_gone(where):
    """After a purge: nothing of it is left, but the user, and drop-ins that are the administrator's own."""
    for path in ("/var/lib/autonomy", "/etc/autonomy", "/usr/sbin/autonomyd", "/usr/lib/systemd/system/autonomyd.service",
                 "/etc/systemd/system/multi-user.target.wants/autonomyd.service"):
        assert not exists(where, path), path
    left = where.run("find", "/usr", "/etc", "/var/lib", "-xdev", "-name", "*autonomy*").stdout.split()
    assert not [p for p in left if not p.startswith(("/var/lib/dpkg/", "/etc/systemd/system/autonomyd.service.d"))], left
    assert "unknown" in where.run("sh", "-c", "dpkg-query -W -f '${Status}' autonomy 2>&1 || echo unknown").stdout
    assert where.run("getent", "passwd", "autonomy").returncode == 0, "the user stays"


# --- what is in it

def test_package_says_what_it_is_and_needs():
    package, newer = packages()
    assert field(package, "Package") == "autonomy"
    assert subprocess.run(["dpkg", "--compare-versions", field(package, "Version"), "lt", field(newer, "Version")], check=False).returncode == 0
    depends = field(package, "Depends")
    for library in ("libc6", "librocksdb", "libuv1", "libsystemd0", "adduser"):
        assert library in depends, (library, depends)
    assert re.search("libllhttp|libhttp-parser", depends) and not re.search("libraft|microhttpd", depends), depends
    summary, *description = field(package, "Description").splitlines()
    assert len(summary) < 80 and all(re.match(r" \S", line) for line in description), description


def test_package_holds_everything_and_nothing_of_the_build():
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["dpkg-deb", "-R", str(packages()[0]), folder], check=True)
        root = pathlib.Path(folder)
        files = {"/" + str(p.relative_to(root)) for p in root.rglob("*") if p.is_file()}
        wanted = {"/usr/bin/autonomy", "/usr/sbin/autonomyd", "/usr/share/autonomy/autonomyd.yaml", "/usr/lib/systemd/system/autonomyd.service", "/usr/share/man/man1/autonomy.1.gz",
                  "/usr/share/man/man8/autonomyd.8.gz", "/usr/share/bash-completion/completions/autonomy", "/usr/share/zsh/vendor-completions/_autonomy",
                  "/usr/share/fish/vendor_completions.d/autonomy.fish", "/usr/share/doc/autonomy/copyright", "/usr/share/doc/autonomy/changelog.gz",
                  "/usr/share/doc/autonomy/libraft.copyright", "/usr/share/doc/autonomy/README.md", "/usr/share/doc/autonomy/docs/install.md"}
        assert wanted <= files and "/usr/sbin/edged" not in files, wanted - files
        assert not [name for name in files if name.startswith(("/etc/", "/DEBIAN/conffiles"))], "`autonomyd init` writes the settings"
        notes = (root / "usr/share/doc/autonomy/copyright").read_text()
        assert all(words in notes for words in ("Apache-2.0", "libraft", "LGPL-3", "GnuTLS", "LGPL-2.1")), notes
        for name in files:
            path = root / name[1:]
            mode = path.stat().st_mode & 0o7777
            runs = name.startswith(("/usr/bin/", "/usr/sbin/", "/usr/share/autonomy/tools/", "/usr/share/doc/autonomy/docs/examples/")) or re.match(r"/DEBIAN/p(ost|re)", name)
            runs = runs and not name.endswith((".yaml", ".conf", "/lib.sh"))
            assert mode == (0o755 if runs else 0o644), (name, oct(mode))
            assert str(ROOT).encode() not in path.read_bytes(), f"{name} names the folder it was built in"
        for script in ("postinst", "prerm", "postrm"):
            assert subprocess.run(["sh", "-n", str(root / "DEBIAN" / script)], check=False).returncode == 0, script


def test_package_pleases_lintian():
    if not shutil.which("lintian"):
        raise Skip("NOT CHECKED: lintian is not installed")
    ended = subprocess.run(["lintian", "--fail-on", "error", "--allow-root", str(packages()[0])], capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout


# --- without systemd: what the package promises by itself

def test_the_node_survives_another_revision_of_libraft():
    """The system's libraft is a newer one that can't even be loaded."""
    with machine("revised", init=NO_SYSTEMD) as where:
        install(where, packages()[0])
        where.run("sh", "-ec", """cd /root; mkdir -p raft/DEBIAN raft/usr/lib/$(uname -m)-linux-gnu
            echo another library >raft/usr/lib/$(uname -m)-linux-gnu/libraft.so.0
            printf '%s\\n' 'Package: libraft0' 'Version: 0.22.1-2' 'Architecture: all' 'Maintainer: x' 'Description: x' >raft/DEBIAN/control
            dpkg-deb -b raft raft.deb; apt-get -q install -y ./raft.deb""")
        bootstrap(where)
        run_by_hand(where, lambda: define(where, "kept", "through-all"))


def test_installed_upgraded_removed_and_purged_where_no_systemd_runs():
    package, newer = packages()
    with machine("plain", init=NO_SYSTEMD) as where:
        said = install(where, package)
        assert not where.processes("autonomyd"), "nothing is started"
        assert re.match(r"autonomyd \d", where.run("autonomyd", "--version").stdout)
        refused = where.run("autonomyd", "--check-config", "--config", CONFIG, check=False)
        assert refused.returncode == 1 and "bootstrap: true" in refused.stderr, refused
        assert "dependency problems" in said or "no node was started" in said, said
        page = where.run("sh", "-c", "man autonomyd | cat; man autonomy-flags | cat").stdout
        assert "one node of the control plane" in page and "flags define" in page, page[:500]
        bootstrap(where)
        where.run("autonomyd", "--check-config", "--config", CONFIG)

        run_by_hand(where, lambda: define(where, "kept", "through-all"))
        assert where.run("stat", "-c", "%U:%G %a", "/var/lib/autonomy").stdout.strip() == "autonomy:autonomy 750"
        install(where, newer)
        assert "bootstrap: true\n" in where.path(CONFIG).read_text(), "an upgrade keeps the configuration"
        run_by_hand(where, lambda: flag_is_there(where))

        where.run("dpkg", "--remove", "autonomy")
        assert exists(where, "/var/lib/autonomy/log") and exists(where, CONFIG) and not exists(where, "/usr/sbin/autonomyd")
        install(where, package)
        run_by_hand(where, lambda: flag_is_there(where))
        where.run("dpkg", "--purge", "autonomy")
        check_gone(where)
        install(where, newer)
        assert where.run("ls", "-A", "/var/lib/autonomy").stdout == "", "a new life begins with an empty folder"


def upgrade_after_init(release):
    with machine("released", init=NO_SYSTEMD, prepared=True) as where:
        install_unattended(where, released_package(release, NODE))
        where.run("autonomyd", "init", "--name", "n1", "--host", "127.0.0.1")
        settings = where.path(CONFIG).read_text()
        install_unattended(where, packages()[0])
        assert where.path(CONFIG).read_text() == settings and where.run("dpkg", "--audit").stdout == ""
        assert f"{CONFIG} is valid" in where.run("autonomyd", "--check-config").stdout
        where.run("dpkg", "--purge", "autonomy")
        check_gone(where)


def test_unattended_upgrade_from_the_last_release_keeps_what_init_wrote():
    upgrade_after_init(releases()[-1])


def test_the_command_line_alone_and_beside_a_node():
    with machine("laptop", init=NO_SYSTEMD) as where:
        install_unattended(where, current_package("--cli"))
        where.run("sh", "-ec", "autonomy --version; man -w autonomy; test -s /usr/share/doc/autonomy-cli/copyright")
        assert not re.findall("libraft|librocksdb", where.run("dpkg-query", "-W").stdout) and not exists(where, "/usr/sbin/autonomyd")
        install_unattended(where, packages()[0])
        install_unattended(where, current_package("--cli"), "--reinstall")
        where.run("dpkg", "--purge", "autonomy-cli")
        assert where.run("dpkg", "--verify", "autonomy").stdout == "", "the node's package has all its files"


def test_the_tutorial_runs_as_printed_from_the_packages():
    (start,) = re.findall(r"`(ln -s [^`]*)`", (ROOT / "docs/tutorial.md").read_text())
    with machine("tutorial", init=NO_SYSTEMD, prepared=True) as where:
        for package in packages()[0], current_package("--edge"):
            install_unattended(where, package)
        add_operator(where)
        check_tutorial(where.run(*Shell(where).login(f"{start}\n{tutorial_script()}"), check=False, timeout_s=600))


def flag_is_there(where):
    wait_for("the flag of before", lambda: flag(where, "kept") == "through-all")


def run_by_hand(where, work):
    """The installed node as its user, for as long as work() takes; it must end well."""
    where.run("sh", "-c", f"setpriv --reuid autonomy --regid autonomy --init-groups autonomyd --config {CONFIG} >/root/node.log 2>&1 & echo $! >/root/pid")
    pid = where.path("/root/pid").read_text().strip()
    wait_for("the node to run", lambda: where.processes("autonomyd") == [int(pid)])
    try:
        work()
    finally:
        where.run("sh", "-c", f"kill {pid}")
    wait_for("the node to end", lambda: not where.processes("autonomyd"))
    log = where.path("/root/node.log").read_text()
    assert "info node stopped" in log, log[-3000:]


# --- with systemd: a service

def prop(where, name):
    return where.run("systemctl", "show", "-p", name, "--value", "autonomyd").stdout.strip()


def active(where):
    return where.run("systemctl", "is-active", "autonomyd", check=False).stdout.strip()


def drop_in(where, text):
    where.run("mkdir", "-p", "/run/systemd/system/autonomyd.service.d")
    where.path("/run/systemd/system/autonomyd.service.d/test.conf").write_text(text)
    where.run("systemctl", "daemon-reload")


def journal(where):
    lines = where.run("journalctl", "-u", "autonomyd", "-o", "json", "--no-pager").stdout.splitlines()
    return [(int(row["PRIORITY"]), row["MESSAGE"]) for row in map(json.loads, lines) if row.get("SYSLOG_IDENTIFIER") == "autonomyd"]


def test_service_runs_hardened_restarts_when_it_must_and_is_upgraded_in_order():
    package, newer = packages()
    with machine("service", prepared=True) as where:
        install(where, package)
        assert active(where) == "inactive" and prop(where, "UnitFileState") == "disabled", "nothing is started unasked"
        unconfigured_stays_down(where)
        bootstrap(where)
        where.run("systemctl", "enable", "--now", "autonomyd")
        define(where, "kept", "through-all")
        runs_as_promised(where)
        comes_back_after_a_kill_and_a_hang(where)
        upgrade(where, newer)
        where.run("dpkg", "--remove", "autonomy")
        assert active(where) == "inactive" and exists(where, "/var/lib/autonomy/log") and exists(where, CONFIG)
        assert not where.processes("autonomyd")
        install(where, newer)
        where.run("systemctl", "start", "autonomyd")
        flag_is_there(where)
        where.run("dpkg", "--purge", "autonomy")
        assert not where.processes("autonomyd")
        check_gone(where)


def test_the_tarball_runs_as_a_service():
    with machine("n1") as where:
        follow_tarball_page(where)


def unconfigured_stays_down(where):
    assert where.run("systemctl", "start", "autonomyd", check=False).returncode != 0
    assert (active(where), prop(where, "Result"), prop(where, "ExecMainStatus"), prop(where, "NRestarts")) == ("failed", "exit-code", "1", "0")
    wait_for("the reason in the journal", lambda: any(p == 3 and "bootstrap: true" in m for p, m in journal(where)))


def runs_as_promised(where):
    assert active(where) == "active"
    wait_for("the role", lambda: re.fullmatch(r"leads; term \d+, members 1", prop(where, "StatusText")))
    status = where.path(f"/proc/{prop(where, 'MainPID')}/status").read_text()
    fields = dict(line.split(":", 1) for line in status.splitlines() if ":" in line)
    user = where.run("id", "-u", "autonomy").stdout.strip()
    assert set(fields["Uid"].split()) == {user} and int(fields["CapEff"], 16) == int(fields["CapBnd"], 16) == 0, status
    assert fields["NoNewPrivs"].strip() == "1" and fields["Seccomp"].strip() == "2", status
    files = where.run("find", "/var/lib/autonomy", "-perm", "/o=rwx", "-o", "!", "-user", "autonomy").stdout
    assert files == "", files
    seen = journal(where)
    assert any(p == 6 and " info node started " in m for p, m in seen), seen
    assert where.run("systemd-analyze", "verify", "autonomyd.service").stderr == ""


def comes_back_after_a_kill_and_a_hang(where):
    drop_in(where, "[Service]\nRestartSec=100ms\nWatchdogSec=5s\nTimeoutAbortSec=1s\n")
    where.run("systemctl", "restart", "autonomyd")
    for signal, result in (("KILL", "signal"), ("STOP", "watchdog")):
        flag_is_there(where)
        before = prop(where, "MainPID")
        where.run("sh", "-c", f"kill -{signal} {before}")
        wait_for(f"another process after SIG{signal}", lambda: active(where) == "active" and prop(where, "MainPID") not in ("0", before))
        flag_is_there(where)
        said = where.run("journalctl", "-u", "autonomyd", "--no-pager").stdout
        assert f"Failed with result '{result}'" in said, said[-2000:]
    drop_in(where, "")
    where.run("systemctl", "restart", "autonomyd")  # else the short watchdog stays, and ends a node that waits for a busy disk


def upgrade(where, newer):
    """A node that runs is restarted, once and in good order; one whose configuration the new version refuses goes on as it was."""
    before, text = prop(where, "MainPID"), where.path(CONFIG).read_text()
    where.path(CONFIG).write_text(text + "setting_of_the_future: 1\n")
    said = install(where, newer)
    assert prop(where, "MainPID") == before and "setting_of_the_future" in said and "systemctl restart autonomyd" in said, said
    flag_is_there(where)
    where.path(CONFIG).write_text(text)
    where.run("dpkg", "-i", f"/root/{newer.name}")
    after = prop(where, "MainPID")
    assert after not in ("0", before) and active(where) == "active"
    stopped = [m for _, m in journal(where) if f" info node " in m][-20:]
    assert any(" info node stopped " in m for m in stopped), stopped
    flag_is_there(where)


# --- three hosts: docs/install.md, with docs/security.md and docs/runbooks/upgrade.md before a node is taken out

def blocks(page):
    """(hosts, commands before, the block) of each sh block that says on which hosts it runs."""
    hosts, before, lines = None, [], None
    for number, line in enumerate((ROOT / "docs" / page).read_text().splitlines(), 1):
        comment = re.match(r"<!-- (on|before): (.*) -->$", line)
        if comment and comment[1] == "on":
            hosts = comment[2].split()
        elif comment:
            before.append(comment[2])
        elif line == "```sh":
            assert hosts or page != "install.md", f"{page}:{number}: on which hosts?"
            lines = []
        elif line.startswith("```") and lines is not None:
            if hosts:
                yield hosts, before, "\n".join(lines)
            hosts, before, lines = None, [], None
        elif lines is not None:
            lines.append(line)
        else:
            assert not re.match(r"\s*(sudo|autonomy|autonomyd|systemctl) ", line), f"{page}:{number}: a command outside of a block"


class Writer(threading.Thread):
    """Defines one flag after the other, each with the patience of a program that retries, as long as the block runs."""

    def __init__(self, network):
        super().__init__()
        self.network, self.done, self.lost, self.ending = network, [], [], threading.Event()
        self.token = network.run("autonomyd", "admin-token", "--for", "1h").stdout

    def define(self, key):
        urls = "https://10.77.0.1:7101,https://10.77.0.2:7101"
        return subprocess.run(["nsenter", f"--net=/proc/{self.network.pid}/ns/net", str(BIN / "autonomy"), "flags", "define", key, "--type", "string", "--default", key, "--safe", "s",
                               "--request-id", key, "--timeout", "1m"], capture_output=True, text=True, check=False, env={**os.environ, **CLI, "AUTONOMY_TOKEN": self.token, "AUTONOMY_ORCHESTRATOR_URL": urls})

    def run(self):
        while not self.ending.wait(0.1):
            key = f"w{len(self.done)}"
            ended = self.define(key)
            if ended.returncode:
                self.lost.append(ended.stderr)
                return
            self.done.append(key)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join()


def split_at(page, words):
    """(the blocks before the first one with these words, the rest)"""
    at = next(i for i, (_, _, block) in enumerate(page) if words in block)
    return page[:at], page[at:]


def paste(page, pattern, said):
    """Replaces the page's example of an invitation with the one that a command has printed."""
    printed = re.search(pattern, said.replace("\\\n", " "))[0]
    return [(on, before, re.sub(pattern, printed, block)) for on, before, block in page]


def install_cluster(hosts):
    """Follows install.md until the cluster runs. @return the rest of the page"""
    page, rest = split_at(list(blocks("install.md")), "fleet invite")
    first, others = split_at(page, "autonomyd join")
    download(hosts, page, packages()[0])
    said = follow(hosts, first, at_once=True)
    follow(hosts, paste(others, r"--invitation \S+ +--pin \S+", said), at_once=True)
    return rest


def follow_first_release(hosts, page):
    """Follows install.md from the hosts' invitation. @return the removal of a node"""
    (invite, *page), removal = split_at(page, "members remove")
    download(hosts, page, current_package("--edge"))
    said = follow(hosts, paste(page, r"invite-aut_\S+", follow(hosts, [invite])))
    assert "shop for env=prod serves on 2 of 2 hosts" in said and "shop 2 for env=prod runs on 2 of 2 hosts" in said, said
    return removal


def served_version(host):
    """The example service serves its own folder."""
    return re.search(r"version\W+(\d+)", host.run("curl", "-fsS", "http://127.0.0.1:8080/artifact.yaml").stdout)[1]


def download(hosts, page, package):
    """Puts the package into the operator's home, under the name that the page uses."""
    (name,) = set(re.findall(r"autonomy\S+_amd64\.deb", "".join(block for _, _, block in page)))
    for host in hosts.values():
        shutil.copy(package, host.path(f"{HOME}/{name}"))


def test_the_runbooks_work_as_printed_on_installed_nodes():
    with three_hosts() as hosts:
        install_cluster(hosts)
        follow_runbooks(hosts)


def test_the_pages_make_a_cluster_of_three_hosts_and_upgrade_it_under_writes():
    security, upgrade = list(blocks("security.md")), list(blocks("runbooks/upgrade.md"))
    assert len(security) >= 4, security
    with three_hosts("web-1", "web-2") as machines:
        hosts = {name: machines[name] for name in NODES}
        removal = follow_first_release(machines, install_cluster(hosts))
        download(hosts, upgrade, packages()[1])
        pin = hosts["n1"].run("autonomyd", "pin").stdout
        follow(hosts, security)
        for host in hosts.values():  # the page ends with a renewal, which ends an admin token that is made before a node has switched
            wait_for(f"{host.name} to use the new authority", lambda host=host: host.run("autonomyd", "pin").stdout != pin)
        ids = {name: prop(host, "MainPID") for name, host in hosts.items()}
        with Writer(hosts["n1"]) as writer:
            follow(hosts, upgrade)
        assert not writer.lost and len(writer.done) > 5, (writer.lost, len(writer.done))
        assert all(prop(host, "MainPID") not in ("0", ids[name]) for name, host in hosts.items()), "each node was restarted"
        for key in writer.done:
            assert flag(hosts["n2"], key, {"HOME": HOME}) == key, f"{key} was acknowledged"
        follow(hosts, removal)
        check_gone(hosts["n3"])
        assert served_version(machines["web-1"]) == served_version(machines["web-2"]) == "1"


def upgrade_and_go_back_under_writes(release):
    def install_on_each(package):
        for host in hosts.values():
            before = prop(host, "MainPID")
            install_unattended(host, package, "--allow-downgrades")
            assert prop(host, "MainPID") not in ("0", before) and host.run("dpkg", "--audit").stdout == ""
            assert host.run("autonomy", "--version").stdout.split()[1] == field(package, "Version")
            admin.wait(f"{THREE_VOTERS} && {HEALTHY}")
            written = len(writer.done)
            wait_for("more writes", lambda: writer.lost or len(writer.done) > written + 2)
        acknowledged = set(writer.done)
        listed = json.loads(admin.run("autonomy flags list --output json"))
        assert not writer.lost and acknowledged <= {row["key"] for row in listed if row["value"] == row["key"]}, writer.lost

    older = released_package(release, NODE)
    with three_hosts() as hosts:
        admin, invitation = Shell(hosts["n1"]), ""
        for name, host in hosts.items():
            install_unattended(host, older)
            names = ("--name", name, "--host", f"{name}.example.net")
            if invitation:
                pin = hosts["n1"].run("autonomyd", "pin").stdout.strip()
                host.run("autonomyd", "join", *names, "--invitation-file", "-", "--pin", pin, "https://n1.example.net:7101", stdin=invitation)
            else:
                invitation = host.run("autonomyd", "init", *names).stdout
            Shell(host).run("sudo systemctl enable --now autonomyd; sudo autonomyd admin-token | autonomy login --operator you@example.com")
        admin.wait(THREE_VOTERS)
        with Writer(hosts["n1"]) as writer:
            for package in packages()[0], older, packages()[0]:
                install_on_each(package)
            admin.run("autonomy wait settled --nodes n1,n2,n3; autonomy cluster upgrade finish --reason upgraded --yes")
        assert not writer.lost, writer.lost
        admin.run("autonomy audit verify")
        print(f"# {len(writer.done)} writes were acknowledged")


def test_unattended_from_the_last_release_and_back_under_writes():
    upgrade_and_go_back_under_writes(releases()[-1])


@contextlib.contextmanager
def three_hosts(*more):
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(machine(name, prepared=True)) for name in (*NODES, *more)}
        connect(list(hosts.values()), "example.net")
        for host in hosts.values():
            add_operator(host)
        yield hosts


def follow(hosts, page, at_once=False):
    """@return what the blocks have printed"""
    shells, said = {name: Shell(host) for name, host in hosts.items()}, []

    def on_host(name, before, block):
        for text in (*before, block):
            said.append(shells[name].run(text))

    for on, before, block in page:
        if at_once:
            in_parallel(len(on), lambda i: on_host(on[i], before, block))
        else:
            for name in on:
                on_host(name, before, block)
    return "".join(said)


main(globals(), own_network=False)
