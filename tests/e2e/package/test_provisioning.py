"""docs/provisioning.md as printed, on clean machines whose network has no way out: by hand, with Debian's Ansible over ssh, and for cloud-init.

cloud-init only validates its file. It would ask a metadata service, so the test carries out the file's steps itself.
"""
import atexit
import contextlib
import functools
import json
import re
import shutil
import subprocess
import tempfile

from support.harness import ROOT, main, wait_for
from package.machine import Base, Machine, connect
from package.released_packages import current_package
from support.runbooks import HOME, THREE_VOTERS, USER, Shell, add_operator
from external.unpacked import unpacked

PAGE = (ROOT / "docs/provisioning.md").read_text()
*BY_HAND, FOR_AUTOSCALING = re.findall(r"^<!-- on: ([^\n]*) -->\n```sh\n(.*?)^```", PAGE, re.M | re.S)
PLAYBOOK, USER_DATA = re.findall(r"^```yaml\n(.*?)^```", PAGE, re.M | re.S)
INVITATION = "invite-aut_0f3c..."
NODES = ["n1", "n2", "n3"]
CLOUD_NAME = "ip-10-0-1-23"
# Runs a command, and holds dpkg's lock until that has complained about it.
WHILE_LOCKED = """
import fcntl, subprocess, sys
lock = open("/var/lib/dpkg/lock-frontend", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
command = subprocess.Popen(sys.argv[1], shell=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
for line in command.stdout:
    print(line, end="")
    if "Could not get lock" in line:
        lock.close()
assert command.wait() == 0 and lock.closed == ("apt-get" in sys.argv[1])
"""


@functools.cache
def base():
    made = Base(current_package(), more=("sudo", "dbus", "curl", "jq", "ansible-core", "openssh-server", "python3-apt", "xz-utils"))
    atexit.register(made.remove)
    return made


@contextlib.contextmanager
def site(*names):
    with contextlib.ExitStack() as stack:
        machines = {name: stack.enter_context(Machine(base(), name, prepared=True)) for name in names}
        connect(list(machines.values()), "example.net")
        for machine in machines.values():
            add_operator(machine)
            machine.run("sh", "-ec", "! dpkg-query -W | grep '~bpo'")
            for name in set(re.findall(r"autonomy[\w.-]*\.deb", PAGE)):
                shutil.copy(current_package("--edge") if "edge" in name else current_package(), machine.path(f"{HOME}/{name}"))
        yield machines


def check_fleet(machines, hosts):
    shell = Shell(machines["n1"])
    shell.run("export AUTONOMY_TOKEN=$(sudo autonomyd admin-token)")
    shell.wait(THREE_VOTERS)
    wait_for("all hosts", lambda: {row["host_id"]: row["labels"] for row in json.loads(shell.run("autonomy fleet list --output json"))}
             == {name: {"role": "web"} for name in hosts})
    for name in *NODES, *hosts:
        unit = "autonomyd" if name in NODES else "edged"
        machines[name].run("systemctl", "is-enabled", unit)
        assert machines[name].processes(unit), name


def follow_user_data(machine, invitation):
    text = USER_DATA.replace(INVITATION, invitation).replace("https://packages.example.net", f"file://{HOME}")
    data = json.loads(machine.run("python3", "-c", "import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.stdin)))", stdin=text).stdout)
    for file in data["write_files"]:
        machine.path(file["path"]).write_text(file["content"])
    machine.path("/etc/apt/sources.list").write_text("")  # it can reach no mirror
    for command in data["runcmd"]:
        machine.run("python3", "-c", WHILE_LOCKED, command)
    before = footprint(machine)
    assert machine.run("sh", "-ec", data["runcmd"][-1]).stdout.startswith("unchanged:") and footprint(machine) == before


def footprint(machine):
    return machine.run("sh", "-ec", "systemctl show -p InvocationID autonomyd edged; find /etc/autonomy -printf '%p %i %C@\\n'").stdout


def test_three_nodes_and_ten_hosts_take_at_most_twenty_commands():
    hosts, said, count = [f"web-{number}" for number in range(1, 11)], "", 0
    with site(*NODES, *hosts, CLOUD_NAME) as machines:
        for names, block in BY_HAND:
            block = block.replace("\\\n", "")
            assert not re.search("[;&]", block), "one command a line"
            for pasted in r"--invitation \S+", r"--pin \S+", r"invite-aut_[^\s']+":
                if found := re.search(pasted, said):
                    block = re.sub(pasted, found[0], block)
            for name in names.split():
                said += Shell(machines[name]).run(block)
                count += len(block.splitlines())
        assert count <= 20 and f"in {count} commands" in PAGE, count
        check_fleet(machines, hosts)
        follow_user_data(machines[CLOUD_NAME], Shell(machines["n1"]).run(FOR_AUTOSCALING[1]).strip())
        check_fleet({**machines, f"web-{CLOUD_NAME}": machines[CLOUD_NAME]}, [*hosts, f"web-{CLOUD_NAME}"])


def run_playbook(laptop, hosts, *limit):
    """@return the machines that it has changed"""
    lines = [name if name[0] == "[" else f"{name}.example.net" for name in ("[nodes]", *NODES, "[web]", *hosts)]
    laptop.path(f"{HOME}/inventory").write_text("\n".join(lines))
    laptop.path(f"{HOME}/site.yaml").write_text(PLAYBOOK)
    option = "--limit " + ",".join(f"{name}.example.net" for name in limit) if limit else ""
    said = laptop.run(*Shell(laptop).login(f"LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=1 ansible-playbook -i inventory site.yaml {option}"),
                      timeout_s=900).stdout
    recap = re.findall(r"^(\S+)\.example\.net +: ok=[1-9]\d* +changed=(\d+)", said, re.M)
    assert len(recap) == len(limit or [*NODES, *hosts]), said
    return {name for name, changed in recap if changed != "0"}


def test_the_playbook_changes_nothing_the_second_time():
    hosts = ["web-1", "web-2"]
    with site("laptop", *NODES, *hosts, "web-3") as machines:
        laptop = machines.pop("laptop")
        key = Shell(laptop).run("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub\n"
                                "echo 'StrictHostKeyChecking accept-new' >.ssh/config")
        for machine in machines.values():
            machine.run("runuser", "--login", USER, "--command", "umask 077; mkdir .ssh; cat >.ssh/authorized_keys", stdin=key)

        def state():
            trail = Shell(machines["n1"]).run("export AUTONOMY_TOKEN=$(sudo autonomyd admin-token)\n"
                                              "autonomy audit query --category auth --output json")
            assert "auth.host.joined" in trail
            return trail, [footprint(machines[name]) for name in (*NODES, *hosts)]

        assert run_playbook(laptop, hosts, "n1", "n2", *hosts) == {"n1", "n2", *hosts}
        assert run_playbook(laptop, hosts, "n3") == {"n3"}
        check_fleet(machines, hosts)
        before = state()
        assert run_playbook(laptop, hosts) == set() and state() == before
        assert "web-3" in run_playbook(laptop, [*hosts, "web-3"], "web-3") and state()[1] == before[1]
        check_fleet(machines, [*hosts, "web-3"])


def test_the_validator_of_cloud_init_accepts_the_file():
    needs = "configobj jinja2 markupsafe jsonpatch json-pointer requests urllib3 idna certifi chardet charset-normalizer six netifaces serial"
    root = unpacked("cloud-init", *(f"python3-{name}" for name in needs.split()))

    def validate(text):
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            return subprocess.run(["unshare", "--net", "/usr/bin/python3", root / "usr/bin/cloud-init", "schema", "--config-file", file.name],
                                  env={"PYTHONPATH": root / "usr/lib/python3/dist-packages"}, capture_output=True, text=True, check=False)

    good, bad = validate(USER_DATA), validate(USER_DATA.replace("permissions:", "rights:"))
    assert good.returncode == 0 and "Valid" in good.stdout, good
    assert bad.returncode == 1 and "rights" in bad.stderr, bad


main(globals(), own_network=False)
