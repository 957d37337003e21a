"""The runbooks as their reader has them: on installed nodes, as an ordinary user with sudo, in a fresh login shell.

Only a page's visible blocks are run. The functions below cause the trouble that each page is about, and do what its prose asks for.
"""
import json
import pathlib
import re
import shlex
import struct

from support.harness import ROOT, wait_for
from package.machine import Machine

USER = "oncall"
HOME = f"/home/{USER}"
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.M | re.S)
WRITE_READY = "autonomy ha status --output json | jq -e .quorum.write_ready"
THREE_VOTERS = "autonomy cluster members list --output json | jq -e 'map(select(.role == \"voter\" and .reachable)) | length == 3'"
HEALTHY = "autonomy ha quorum status --output json | jq -e '.quorum_health == \"healthy\"'"
A_FOLLOWER = "autonomy ha status --output json | jq -r '[.members[] | select(.leader | not)][0].name'"
Hosts = dict[str, Machine]


def assigned_variables(commands: str) -> set[str]:
    return set(re.findall(r"^\s*(?:export )?([A-Z][A-Z0-9_]*)=", commands, re.M))


def unexplained_variables(page: str) -> set[str]:
    """Variables that a page's commands use, but don't set, and that its prose doesn't mention."""
    visible = re.sub(r"^<!--.*-->$", "", page, flags=re.M)
    commands, prose = "".join(BLOCK.findall(visible)), BLOCK.sub("", visible)
    looped = " ".join(re.findall(r"\b(?:for|read -r) ([A-Z_ ]+)", commands)).split()
    used = set(re.findall(r"\$\{?([A-Z][A-Z0-9_]*)", commands))
    return used - assigned_variables(commands) - set(looped) - set(re.findall(r"`\$?([A-Z][A-Z0-9_]*)[`=]", prose))


def in_a_checkout(commands: str, data: pathlib.Path) -> str:
    """A runbook's commands for a node that isn't installed."""
    return re.sub(r"^sudo ", "", commands, flags=re.M).replace("/var/lib/autonomy", str(data))


def add_operator(machine: Machine) -> None:
    machine.run("useradd", "--create-home", "--shell", "/bin/bash", USER)
    machine.path(f"/etc/sudoers.d/{USER}").write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n")


class Shell:
    """The operator's login on one machine. Variables and functions last from one block to the next."""

    def __init__(self, machine: Machine) -> None:
        self.machine, self.earlier = machine, ""

    def login(self, commands: str) -> tuple[str, ...]:
        return "runuser", "--login", USER, "--command", f"set -euo pipefail\n{self.earlier}\n{commands}"

    def run(self, commands: str, code: int = 0) -> str:
        keep = "".join(f"declare -p {name}; " for name in assigned_variables(commands))
        ended = self.machine.run(*self.login(f"{commands}\nprintf '\\0'; {keep}declare -f"), check=False)
        said, _, kept = str(ended.stdout).partition("\0")
        assert ended.returncode == code, f"{self.machine.name}: exit {ended.returncode}\n{commands}\n{said[-2000:]}\n{ended.stderr[-2000:]}"
        self.earlier += kept
        return said

    def wait(self, condition: str) -> None:
        wait_for(f"{self.machine.name}: {condition}", lambda: self.machine.run(*self.login(condition), check=False).returncode == 0)


class Page:
    """A runbook's blocks, by their heading, or its number. Leaving the `with` checks that all were run, except in the `others` sections."""

    def __init__(self, name: str, others: tuple[str, ...] = ()) -> None:
        self.name, self.text = name, (ROOT / f"docs/runbooks/{name}.md").read_text()
        self.sections = {re.split(r"[.\n]", text)[0]: BLOCK.findall(text) for text in re.split(r"^## ", self.text, flags=re.M)[1:]}
        self.left = {block for key, blocks in self.sections.items() if key not in others for block in blocks}
        assert self.left, name

    def __enter__(self) -> "Page":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        assert failure or not self.left, f"{self.name}.md: never run: {self.left}"

    def run(self, shell: Shell, section: str, *numbers: int, code: int = 0) -> str:
        """Runs the section's blocks with these numbers, or all of them."""
        blocks = [self.sections[section][number] for number in numbers] or self.sections[section]
        self.left -= set(blocks)
        return "".join(shell.run(block, code) for block in blocks)

    def set(self, shell: Shell, name: str, value: str) -> None:
        """Sets a variable that the page tells its reader to set."""
        assert re.search(rf"`{name}[`=]", self.text), f"{self.name}.md doesn't mention {name}"
        shell.run(f"export {name}={shlex.quote(value)}")


def shell_with_curl(machine: Machine) -> Shell:
    shell = Shell(machine)
    shell.run(re.findall(r"^curl\(\) .*", (ROOT / "docs/security.md").read_text(), re.M)[0])
    return shell


def make_n1_lead(hosts: Hosts) -> None:
    shell = Shell(hosts["n1"])
    for condition in (THREE_VOTERS, HEALTHY):
        shell.wait(condition)
    shell.wait("autonomy ha status --output json | jq -e '.leader.holder_id == \"n1\"' || "
               "autonomy ha failover trigger --target-node n1 --reason test")


def systemctl(hosts: Hosts, verb: str, *names: str) -> None:
    for name in names:
        hosts[name].run("systemctl", verb, "autonomyd")


def check_actor(shell: Shell, event: str) -> None:
    records = json.loads(shell.run(f"autonomy audit query --event-type {event} --output json"))
    assert USER in [record["actor"] for record in records], records


def routine_pages(hosts: Hosts) -> None:
    """The pages whose commands also work on a healthy cluster. test_docs.py and test_runbook.py run them in the trouble that they describe."""
    shell = shell_with_curl(hosts["n1"])
    with Page("disk-full") as page:
        assert page.run(shell, "1").count("autonomy_disk_full 0") == 3
        page.run(shell, "2")
        page.run(shell, "3")
    with Page("failover", others=("5",)) as page:
        for section in "1234":
            page.run(shell, section)
        page.run(shell, "5", 0)
    with Page("replace-node", others=("2", "3", "4")) as page:
        make_n1_lead(hosts)
        for section in "156":
            page.run(shell, section)
    with Page("split-brain") as page:
        make_n1_lead(hosts)
        page.run(shell, "Detect")
        page.set(shell, "AUTONOMY_ASSUME_YES", "1")  # there is no terminal
        page.run(shell, "Recover", 0, 1)
        page.set(shell, "NODE", shell.run(A_FOLLOWER).strip())
        page.run(shell, "Recover", 2)


def emergency_rollback(hosts: Hosts) -> None:
    shell, colleague = Shell(hosts["n1"]), Shell(hosts["n2"])

    def create_plan(artifact: str, version: str, options: str = "--publish") -> None:
        colleague.run(f"autonomy rollout plan create --plan-id {artifact}-{version} --artifact {artifact} --artifact-version {version} "
                      f"--previous-version 1 --stage canary:5%:manual --stage all:100% {options}")

    with Page("emergency-rollback") as page, Page("translation") as older:
        procedure = "The emergency rollback procedure"
        older.set(shell, "AUTONOMY_ASSUME_YES", "1")  # there is no terminal
        create_plan("checkout", "2.4.1")
        page.run(shell, "You don't know the cause")
        create_plan("cart", "7")
        page.run(shell, "A release is bad")
        assert re.search(r'"new_phase": *"rolled_back"', older.run(shell, procedure, 0))
        shell.run("autonomy rollout describe checkout-2.4.1 --output json | jq -e '.phase == \"rolled_back\"'")
        create_plan("checkout", "2.4.2")
        older.run(shell, procedure, 1)
        create_plan("checkout", "2.4.3")
        page.run(shell, "A release looks suspicious", 0)
        create_plan("checkout", "2.4.4")
        only_curl = shell_with_curl(hosts["n1"])
        older.set(only_curl, "AUTONOMY_ORCHESTRATOR_URL", "https://n1.example.net:7101")
        assert json.loads(older.run(only_curl, procedure, 2))["stage_phase"] == "halted"
        create_plan("checkout", "2.4.5", "")
        page.run(shell, "A release looks suspicious", 1)
        page.run(shell, "A flag is bad", 0)
        page.run(shell, "A flag is bad", 1, code=1)
        colleague.run("export AUTONOMY_TOKEN=$(autonomy access token issue lead@example.com --reason test)")
        shell.run("autonomy access assign lead@example.com --role approver --reason test")
        colleague.run("export AUTONOMY_CA_FILE=~/.config/autonomy/authority.pem")
        colleague.run(re.findall(r"`(autonomy kill-switch approve .*?)`", page.text)[0])
        page.run(shell, "The leader is overloaded")
        page.run(shell, "The outage is over")
        assert "configuration/1-autonomyd.yaml" in shell.run("tar -tf /tmp/incident-*.tar.gz")
        shell.run("sudo autonomy audit verify --audit-dir /var/lib/autonomy/audit")


def skip_entry(hosts: Hosts) -> None:
    """No entry crashes the packaged program, so the nodes are killed, and get the note that a crash leaves.
    test_skip_entry.py has real crashes."""
    shells = [Shell(host) for host in hosts.values()]
    shells[0].run("autonomy flags define doomed --type bool --default false --safe false --reason test")
    index = shells[0].run("autonomy audit query --resource doomed --output json | jq '[.. | .index? // empty][0]'").strip()
    for shell in shells:
        shell.wait("autonomy flags get doomed --consistency stale")
    for host in hosts.values():
        host.run("systemctl", "kill", "--signal", "STOP", "autonomyd")
    for host in hosts.values():
        host.run("sh", "-c", "systemctl kill --signal KILL autonomyd; systemctl stop autonomyd")
        with host.path("/var/lib/autonomy/applying").open("r+b") as note:
            note.write(struct.pack("Q", int(index)))
    with Page("skip-entry") as page:
        for shell in shells:
            page.set(shell, "INDEX", index)
        for section in "123":
            for shell in shells:
                page.run(shell, section, 0)
        shells[0].wait("autonomy audit query --event-type system.entry.skipped | grep 'it ends every node'")
        page.run(shells[0], "3", 1)
    check_actor(shells[0], "system.entry.skipped")


def backup_restore(hosts: Hosts) -> None:
    shell = Shell(hosts["n1"])
    old_id = shell.run("autonomy ha status --output json | jq -r .cluster_id").strip()
    with Page("backup-restore") as page:
        for section in "1236":
            page.run(shell, section)
        shell.run("sudo sh -c 'autonomyd backup verify /var/lib/autonomy-backup/???.tar'; sudo systemctl disable --now autonomy-backup.timer")
        page.run(shell, "4", 0)
        systemctl(hosts, "stop", *hosts)
        restored_url = re.findall(r"recover rejoin (\S+)", page.run(shell, "4", 1))[0]
        systemctl(hosts, "start", "n1")
        shell.wait(WRITE_READY)
        page.run(shell, "4", 2)
        check_actor(shell, "ha.backup.restored")
        for name in ("n2", "n3"):
            other = Shell(hosts[name])
            page.set(other, "RESTORED_URL", restored_url)
            page.run(other, "4", 3)
            systemctl(hosts, "start", name)
        shell.wait(THREE_VOTERS)
        page.run(shell, "4", 4)
        page.set(shell, "OLD_CLUSTER_ID", old_id)
        page.set(shell, "AUTONOMY_ASSUME_YES", "1")  # there is no terminal
        page.run(shell, "4", 5)
        for name in ("n2", "n3"):  # the last block is for a cluster of one node
            shell.run(f"autonomy cluster members remove {name} --reason test --yes --force")
        systemctl(hosts, "stop", "n2", "n3")
        page.run(shell, "4", 6)


def quorum_loss(hosts: Hosts) -> None:
    shell = Shell(hosts["n1"])
    systemctl(hosts, "stop", "n2", "n3")
    shell.wait("autonomy ha quorum status --output json | jq -e '.quorum_health == \"lost\"'")
    with Page("quorum-loss") as page:
        page.run(shell, "1")
        page.set(shell, "CLUSTER_ID", re.findall(r"^ *cluster +(\S+)", page.run(shell, "3", 0), re.M)[0])
        page.run(shell, "3", 1)
        shell.wait(WRITE_READY)
        page.run(shell, "4")
        check_actor(shell, "ha.split_brain.recovered")
        systemctl(hosts, "start", "n2", "n3")
        for name in ("n2", "n3"):
            Shell(hosts[name]).wait("sudo journalctl -u autonomyd | grep 'this node is fenced'")
        page.set(shell, "AUTONOMY_ASSUME_YES", "1")  # there is no terminal
        page.run(shell, "5")
        shell.wait(THREE_VOTERS)


def follow_runbooks(hosts: Hosts) -> None:
    for follow in (routine_pages, emergency_rollback, skip_entry, quorum_loss, backup_restore):
        make_n1_lead(hosts)
        follow(hosts)
