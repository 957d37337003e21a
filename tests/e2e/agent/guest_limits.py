#!/usr/bin/env python3
"""`worker.limits` and `journal` with a kernel that has the controllers, and the agent's unit under systemd. Too long for the gate:

  tests/e2e/run guest_limits
"""
import base64
import json
import re
import shlex
import time
from collections.abc import Callable
from typing import Any

from support.edge import Json
from fleet.test_agent_upgrades import fleet
from agent.guest import SILENCE_S, Guest, booted
from support.harness import main, wait_for

HOME = "/sys/fs/cgroup/system.slice/edged.service"
DATA = "/var/lib/edged/artifacts/{}/data"
NOTIFY = {"notify": True}
KILLED = "an out-of-memory kill at its limit of 64 MiB"
# Each file "take" makes a child of the worker hold so many more MiB.
TAKES = """cd $EDGED_DATA; echo started; systemd-notify --ready
while sleep 0.5; do if test -e take; then size=$(<take); rm take; dd if=/dev/zero bs="$size"M count=1 | sleep 1000 & fi; done"""


def activate(guest: Guest, name: str, script: str, **worker: Any) -> None:
    about = {"name": name, "version": "1", "worker": {"command": ["/bin/bash", "-c", script], **worker}}
    guest.run(f"cd /tmp && printf %s {shlex.quote(json.dumps(about))} >artifact.yaml && tar cf new.tar artifact.yaml")
    guest.run("edgectl activate /tmp/new.tar")


def until(what: str, condition: Callable[[], Any]) -> Any:
    return wait_for(what, condition, SILENCE_S)


def status(guest: Guest, name: str) -> Json:
    """Once the agent answers, and has looked at it."""
    def ask() -> Any:
        said = guest.run("edgectl status --output json", None)
        artifacts = json.loads(said)["artifacts"] if said.startswith("{") else []
        return next((found for found in artifacts if found["name"] == name and found["worker"]), None)
    found: Json = until(f"a look at {name}", ask)
    return found


def group_of(guest: Guest, name: str) -> str:
    pid = until(f"{name} to be well", lambda: (said := status(guest, name))["well"] and said["worker"]["pid"])
    return "/sys/fs/cgroup" + guest.run(f"cut -d: -f3 /proc/{pid}/cgroup")


def take(guest: Guest, mib: int) -> None:
    guest.run(f"cd {DATA.format('eats')} && echo {mib} >new && chmod a+r new && mv new take")


def wait_sampled(guest: Guest, mib: int) -> None:
    def sampled() -> bool:
        found = re.search(r'edged_worker_memory_bytes{artifact="eats"} (\d+)', guest.run("wget -qO- http://127.0.0.1:7478/metrics"))
        return found is not None and mib <= int(found[1]) >> 20 < mib + 10
    until(f"a sample of {mib} MiB", sampled)


def wait_killed(guest: Guest, exits: int) -> None:
    worker = until("its end", lambda: (worker := status(guest, "eats")["worker"])["exits"] == exits and worker)
    assert worker["last_exit"] == KILLED, worker


def upgrade_agent(guest: Guest) -> None:
    """The worker `plain` and its keeper are the last release's."""
    guest.run("cd /usr/sbin; mv edged edged.new; mv edged.released edged; systemctl start edged")
    until("the agent", lambda: "guest" in guest.run("edgectl status", None))
    activate(guest, "plain", "exec sleep 100000")
    guest.run("mv /usr/sbin/edged.new /usr/sbin/edged; systemctl restart edged")


def check_memory(guest: Guest) -> None:
    """Only a child takes too much, and all of the worker ends."""
    activate(guest, "eats", TAKES, probe=NOTIFY, limits={"memory": "64MiB"})
    assert guest.run(f"cat {group_of(guest, 'eats')}/memory.max") == str(64 << 20)
    take(guest, 40)
    wait_sampled(guest, 40)
    take(guest, 40)
    wait_killed(guest, 1)


def check_cpu(guest: Guest) -> None:
    activate(guest, "spins", "systemd-notify --ready; while :; do :; done", probe=NOTIFY, limits={"cpu": "20%"})
    measure = f"head -1 {group_of(guest, 'spins')}/cpu.stat | cut -d' ' -f2; cut -d' ' -f1 /proc/uptime"
    used, began, used_then, ended = map(float, guest.run(f"{measure}; sleep 10; {measure}").split())
    share = (used_then - used) / 1e6 / (ended - began)
    print(f"# with cpu: 20% it got {share:.1%}", flush=True)
    assert 0.1 < share < 0.25, share


def check_restart(guest: Guest, command: str, exits: int) -> None:
    """Workers stay, and so do their limits; memory from before the restart still counts."""
    groups = [group_of(guest, name) for name in ("eats", "spins")]
    take(guest, 40)
    wait_sampled(guest, 40)
    workers, agent = guest.run(f"cat {groups[1]}/cgroup.procs"), guest.run("cat /run/edged/pid")
    guest.run(command)
    until("the next agent", lambda: (pid := guest.run("cat /run/edged/pid", None)).isdigit() and pid != agent)
    assert [group_of(guest, name) for name in ("eats", "spins")] == groups and guest.run(f"cat {groups[1]}/cgroup.procs") == workers
    assert guest.run(f"cat {groups[0]}/memory.max {groups[1]}/cpu.max").split() == [str(64 << 20), "20000", "100000"]
    print(f"# after `{command}` the kernel counts {int(guest.run(f'cat {groups[0]}/memory.current')) >> 20} MiB", flush=True)
    time.sleep(3)
    wait_sampled(guest, 40)
    take(guest, 40)
    wait_killed(guest, exits)


def check_stopped(guest: Guest, exits: int) -> None:
    """Without the agent the kernel has no limits, and the keeper holds the one on memory."""
    group_of(guest, "eats")
    guest.run("systemctl stop edged")
    take(guest, 80)
    until("its end", lambda: guest.run("head -1 /var/lib/edged/artifacts/eats/worker/status").split()[2] == str(exits))
    guest.run("systemctl start edged")
    wait_killed(guest, exits)


def test_limits_hold_under_systemd() -> None:
    with booted() as guest:
        print(f"# Linux {guest.run('uname -r')}, {guest.run('systemctl --version | head -1')}", flush=True)
        upgrade_agent(guest)
        assert guest.run(f"cat {HOME}/cgroup.subtree_control") == "", "nothing is turned on until a worker has limits"
        check_memory(guest)
        check_cpu(guest)
        check_restart(guest, "systemctl restart edged", 2)
        check_restart(guest, "kill -9 $(cat /run/edged/pid)", 3)
        check_stopped(guest, 4)
        assert status(guest, "plain")["worker"]["exits"] == 0
        assert "started" in guest.run("journalctl --no-pager -t eats -o cat").splitlines()
        guest.run("edgectl uninstall --all")
        assert guest.run(f"cd {HOME}; ls -d */ | grep -v '^edged-agent/'", None) == ""


def test_limits_outlast_a_change_of_the_agent() -> None:
    """The guest has no node, so the copy's trial fails. The kernel keeps counting the worker's memory throughout."""
    with fleet(1) as cluster:
        cluster.program = f"$(ls /usr/sbin/edged {cluster.program} 2>&- | head -1)"  # in the guest, or here
        cluster.upgrade(cluster.tarball("a"))
        archive, = cluster.hosts[0].artifact("edged").glob("archives/*")
        plan = cluster.cluster.nodes[0].ask("GET", f"/v1/rollouts/edged-{cluster.version}_a").json()
        content = base64.b64encode(archive.read_bytes()).decode()
    with booted() as guest:
        guest.run(f"echo 'agent_keys: [\"{cluster.key}\"]' >>/etc/autonomy/edged.yaml; systemctl start edged")
        guest.run(f"cd /tmp; echo {content} | base64 -d >copy.tar.gz; echo {plan['artifact']['signature']} >copy.tar.gz.sig")
        until("the agent", lambda: "guest" in guest.run("edgectl status", None))
        activate(guest, "eats", TAKES, probe=NOTIFY, limits={"memory": "64MiB"})
        group, worker = group_of(guest, "eats"), status(guest, "eats")["worker"]["pid"]
        take(guest, 40)
        wait_sampled(guest, 40)
        guest.run("edgectl activate /tmp/copy.tar.gz", None)
        until("the fallback", lambda: "no node accepted its report" in guest.run("journalctl --no-pager -t edged"))
        assert status(guest, "eats")["worker"]["pid"] == worker and guest.run(f"cat {group}/memory.max") == str(64 << 20)
        assert int(guest.run(f"cat {group}/memory.current")) >> 20 >= 40
        guest.run("systemctl restart edged")
        assert group_of(guest, "eats") == group


if __name__ == "__main__":
    main(globals(), own_network=False)
