"""A secure cluster of a release keeps its access and its secrets in the build under test: opened, replayed, raised and restored.

Method: the folders in tests/released/VERSION/secure, with real nodes and agents whose clocks are set back. The truth comes from outside:
what each token may do, what the workers' processes have, and what reaches the alert targets and the issuer.
"""
import contextlib
import shutil
import subprocess

from support.backup_search import download, read_backup
from support.harness import BIN, PEOPLE, Cluster, cli, cli_env, main, wait_for
from external.issuer import Signer
from support.released import ask, clock_after, content, last_released, releases, unpack
from upgrade.released_secure import (CLIENT_SECRET, ENVIRONMENTS, HOOK_PATH, HOOK_SECRET, ROUTING_KEY, Hosts, Outside, ask_as, pack_agent,
                                     sign_in, wait_secrets)
from fleet.test_adoption import offline, wait_differences, wait_followed
from fleet.test_agent_upgrades import build_of
from rollout.test_release import run

REQUESTS = {"evaluate": ("POST", "/ofrep/v1/evaluate/flags/CART", {"context": {}}),
            "read": ("GET", "/v1/settings/shop"),
            "staging": ("PUT", "/v1/flags/CART", {"value": True, "scope": {"env": "staging"}, "reason": "test"}),
            "production": ("PUT", "/v1/flags/CART", {"value": True, "reason": "test"}),
            "assign": ("PUT", "/v1/roles/bob/viewer", {"reason": "test"})}
MAY = {PEOPLE[0]: "evaluate read staging production assign", "operator": "evaluate read staging production",
       "developer": "evaluate read staging", "viewer": "evaluate read", "session": "evaluate read",
       "client": "evaluate", "roleless": "", "revoked": ""}
VERSION = subprocess.check_output([BIN / "edged", "--version"], text=True).split()[1]


class Site:
    """The node's folder is unpacked, and nothing has started yet."""

    def __init__(self, stack, release, state, agent):
        folder = release / "secure"
        now_s = stack.enter_context(clock_after(folder))
        self.stack, self.content, self.cluster = stack, content(folder), Cluster(1, secure=True)
        stack.push(self.cluster)
        self.node, self.safe, security = self.cluster.nodes[0], self.cluster.folder / "safe", self.cluster.security
        shutil.rmtree(self.node.folder)
        unpack(folder, f"{state}.tar.xz", self.node.folder)
        self.node.configure()
        shutil.copy(self.node.folder / "security/authority.pem", security.authority)
        security.dates = False  # this process has today's clock
        security.tokens = {name: self.content["tokens"][name] for name in PEOPLE}
        security.admin = security.tokens[PEOPLE[0]]
        unpack(folder, "safe.tar.xz", self.safe)
        signer = Signer()
        signer.pem, signer.keys = (self.safe / "issuer.key").read_bytes(), self.content["issuer_keys"]
        self.outside = stack.enter_context(Outside(signer, now_s))
        self.hosts = Hosts(stack, self.cluster, self.content["agent_key"], agent)
        unpack(folder, f"hosts-{state}.tar.xz", self.hosts.folder)

    def start_node(self):
        self.node.start()
        self.cluster.wait_ready()

    def start_hosts(self):
        for name in ENVIRONMENTS:
            self.hosts.start(name)

    def stop_node(self):
        assert self.node.stop() == 0, self.node.log()[-2000:]

    def raise_level(self):
        """And restarts the node, so that it has only what it has stored."""
        wait_for("the node's report", lambda: [member["version"] for member in ask(self.node, "/v1/ha/level")["members"]] == [VERSION])
        before = ask(self.node, "/v1/ha/level")["level"]
        run(self.cluster, "cluster", "upgrade", "finish")
        assert ask(self.node, "/v1/ha/level")["level"] > before
        self.cluster.wait_settled()
        self.stop_node()
        self.start_node()

    def restore(self, backup):
        offline(self.node, "backup", "restore", backup, "--confirm")
        self.start_node()

    def restore_in_place(self):
        backup = min((self.node.data / "backups").iterdir())
        self.stop_node()
        self.restore(shutil.copytree(backup, self.cluster.folder / backup.name))

    def adopt(self):
        wait_differences(self.cluster, len(self.hosts))
        run(self.cluster, "fleet", "adopt")
        wait_followed(self.cluster)

    def wait_agent(self, version, build):
        wait_for(f"the report of agent {version}", lambda: ask(self.node, "/v1/hosts/web-1")["agent_version"] == version)
        assert build_of(self.hosts["web-1"]) == build


def for_each_release(play, state="stopped", has_its_agent=False):
    found = [release for release in releases() if (release / "secure").exists()]
    assert found
    for release in found:
        with contextlib.ExitStack() as stack:
            play(Site(stack, release, state, last_released("edged", release.name) if has_its_agent else BIN / "edged"), release)


def check_access(site):
    tokens = {**site.content["tokens"], "new session": sign_in(site.cluster)}
    for name, wanted in {**MAY, "new session": MAY["session"]}.items():
        statuses = {what: ask_as(site.cluster, tokens[name], *request).status for what, request in REQUESTS.items()}
        refusal = 401 if name == "revoked" else 403
        assert all(status in ((200, 201) if what in wanted.split() else (refusal,)) for what, status in statuses.items()), (name, statuses)


def check_alerts(site):
    run(site.cluster, "kill-switch", "activate", "cart")
    for name, alerts in ("chat", site.outside.signed), ("pager", site.outside.paged):
        wait_for(f"the alert at {name}", lambda alerts=alerts: any(b"cart" in alert for alert in alerts))


def check_secrets(site):
    """Existing hosts may have them from their own disks. A new one, and a new revision, need the node to decrypt them."""
    for name, environment in ENVIRONMENTS.items():
        wait_secrets(site.hosts[name], environment)
    wait_secrets(site.hosts.join("web-3", site.content["invitation"]), "prod")
    cli(cli_env(site.cluster), "settings", "set", "shop", "--labels", "env=prod", "--secret", "LATER", "--prove", "1s", "--reason", "test",
        stdin="test-data-of-today", timeout_s=180)
    for name in "web-1", "web-3":
        wait_secrets(site.hosts[name], "prod", LATER="test-data-of-today")
    wait_secrets(site.hosts["web-2"], "staging")


def check(site):
    """This build is the hosts' package, and wins over the older copy that web-1 was upgraded to."""
    check_access(site)
    check_secrets(site)
    site.wait_agent(VERSION, "installed")
    check_alerts(site)


def check_backup(site):
    found = b"".join(read_backup(download(site.cluster, "today")).values())
    assert [secret for secret in (HOOK_PATH, HOOK_SECRET, ROUTING_KEY, CLIENT_SECRET) if secret.encode() in found] == []


def open_and_check(site, _):
    site.start_node()
    site.start_hosts()
    check(site)


def test_a_stopped_cluster_goes_on():
    for_each_release(open_and_check)


def test_a_killed_cluster_goes_on():
    for_each_release(open_and_check, "killed")


def test_its_level_is_raised():
    def play(site, _):
        site.start_node()
        site.start_hosts()
        site.raise_level()
        check(site)
        check_backup(site)

    for_each_release(play)


def test_its_backup_is_restored_after_the_raise():
    def play(site, _):
        site.start_node()
        site.raise_level()
        site.restore_in_place()
        site.start_hosts()
        site.adopt()
        check(site)
        check_backup(site)

    for_each_release(play)


def test_the_safe_is_enough_after_a_total_loss():
    """As docs/runbooks/backup-restore.md says: a new machine gets the authority's key and the downloaded backup."""
    def play(site, _):
        machine = site.cluster.folder / "machine"
        subprocess.run([BIN / "autonomyd", "init", "--dir", machine / "settings", "--data-dir", machine / "data", "--name", "n1",
                        "--host", "127.0.0.1", "--authority", site.safe / "authority.key"], check=True, stdout=subprocess.DEVNULL)
        shutil.rmtree(site.node.data)
        shutil.rmtree(site.node.folder / "security")
        shutil.copytree(machine / "data/security", site.node.folder / "security")
        offline(site.node, "backup", "restore", site.safe / "backup.tar", "--confirm")
        token = subprocess.check_output([BIN / "autonomyd", "admin-token", "--dir", machine / "settings"], text=True)
        site.cluster.security.admin = token.split()[0]
        site.node.start()
        leader, tokens = site.cluster.wait_leader(), site.content["tokens"]
        assert {name for name in MAY if ask_as(site.cluster, tokens[name], "GET", "/v1/whoami", None).status != 401} == {"client"}
        site.cluster.log_in_again()
        for name in "operator", "developer", "viewer", "roleless":
            assert site.cluster.security.put_on_record(leader, name, tokens[name]).status == 201
        tokens["session"] = sign_in(site.cluster)
        site.start_hosts()
        site.adopt()
        check(site)

    for_each_release(play)


def test_its_launcher_starts_the_upgraded_agent_and_takes_this_build():
    """The hosts still have the release's package."""
    def reboot(site, version, build):
        site.hosts["web-1"].clean()
        wait_secrets(site.hosts.start("web-1"), "prod")
        site.wait_agent(version, build)

    def play(site, release):
        site.start_node()
        site.start_hosts()
        reboot(site, release.name, "released")
        site.raise_level()
        reboot(site, release.name, "released")
        site.restore_in_place()
        site.adopt()
        reboot(site, release.name, "released")
        check_secrets(site)
        program = shutil.copy(BIN / "edged", site.cluster.folder / "edged.new")
        tarball = pack_agent(site.cluster.folder / "autonomy.tar.gz", VERSION, "new", program)
        run(site.cluster, "fleet", "upgrade", tarball, "--sign", site.safe / "agent.key", "--prove", "1s")
        site.wait_agent(VERSION, "new")

    for_each_release(play, has_its_agent=True)


if __name__ == "__main__":
    main(globals())
