"""The package autonomy-edge on a clean machine: its agent under systemd, whose workers don't notice a restart, its upgrade from
the last release, and its removal."""
import atexit
import functools
import json
import pathlib
import shutil

from support.edge import Archive, manifest
from support.harness import PEOPLE, Cluster, cli, cli_env, main, wait_for
from package.machine import Base, Machine
from support.released import releases
from package.released_packages import AGENT, current_package, install_unattended, released_package

CONFIG, TOKEN = "/etc/autonomy/edged.yaml", "/etc/autonomy/edged.token"


def build() -> pathlib.Path:
    return current_package("--edge")


@functools.cache
def base() -> Base:
    made = Base(build())
    atexit.register(made.remove)
    return made


def test_install_run_restart_remove() -> None:
    package = build()
    with Machine(base(), "edge") as machine:
        shutil.copy(package, machine.path("/root"))
        machine.run("dpkg", "-i", f"/root/{package.name}", check=False)  # it lacks what it depends on; apt has fetched that
        said = machine.run("apt-get", "-q", "-f", "install", "-y", "--no-download").stdout
        assert "systemctl enable --now edged" in said, said
        assert machine.run("dpkg-query", "-W", "-f", "${Conffiles}", "autonomy-edge").stdout == "", "`fleet add` writes the settings"
        machine.run("sed", "-i", "s/^#name: web-1/name: web-1/", CONFIG)
        machine.run("systemctl", "start", "edged")
        archive = Archive(pathlib.Path(machine.path("/srv")), {**manifest("nap", "1"), "worker": {"command": ["/bin/sleep", "100000"]}})
        wait_for("the socket", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
        machine.run("edgectl", "activate", f"/srv/{archive.path.name}")

        def worker() -> int:
            status = json.loads(machine.run("edgectl", "status", "--output", "json").stdout)
            return int((status["artifacts"][0]["worker"] or {"pid": 0})["pid"])

        before = wait_for("its first look", worker)
        assert machine.run("stat", "-c", "%U", f"/proc/{before}").stdout.strip() == "edged"
        assert "/edged.service/edged-" in machine.run("cat", f"/proc/{before}/cgroup").stdout, "it has a control group"
        machine.run("systemctl", "restart", "edged")
        wait_for("the agent again", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
        assert wait_for("the next agent's first look", worker) == before
        machine.run("touch", "/var/lib/edged/artifacts/nap/data/precious")
        machine.run("apt-get", "-q", "remove", "-y", "autonomy-edge")
        assert machine.run("test", "-e", f"/proc/{before}", check=False).returncode != 0, "the worker ends with the package"
        machine.run("test", "-e", "/var/lib/edged/artifacts/nap/data/precious")
        assert "\nname: web-1\n" in machine.path(CONFIG).read_text()
        purge_leaves_nothing(machine)


def set_up_by_fleet_add(machine: Machine, script: str) -> dict[str, str]:
    """@return the files that the script wrote, with their texts"""
    machine.run("sh", stdin=script)
    wait_for("the agent", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
    return settings_of(machine)


def settings_of(machine: Machine) -> dict[str, str]:
    return {name: machine.run("cat", name).stdout for name in (CONFIG, TOKEN)}  # the token becomes a link


def agent_pid(machine: Machine) -> str:
    return str(machine.run("systemctl", "show", "-p", "MainPID", "--value", "edged").stdout.strip())


def upgrade_keeps_settings(machine: Machine, settings: dict[str, str]) -> None:
    before = agent_pid(machine)
    install_unattended(machine, build())
    assert machine.run("dpkg", "--audit").stdout == "" and settings_of(machine) == settings
    wait_for("the new agent", lambda: machine.run("edgectl", "status", check=False).returncode == 0)
    assert agent_pid(machine) not in ("0", before)


def purge_leaves_nothing(machine: Machine) -> None:
    machine.run("apt-get", "-q", "purge", "-y", "autonomy-edge")
    left = machine.run("find", "/etc", "/usr/share", "/var/lib", "-xdev", "(", "-name", "autonomy*", "-o", "-name", "edged*", ")").stdout
    assert left == "", left


def test_unattended_upgrade_from_the_last_release_keeps_the_settings() -> None:
    package = released_package(releases()[-1], AGENT)
    with Cluster(1, secure=True) as cluster:
        for person in PEOPLE:
            cluster.wait_leader().ask("PUT", f"/v1/roles/{person}/admin", {"reason": "test"})
        script = cli(cli_env(cluster), "fleet", "add", "web-1").stdout
    with Machine(base(), "upgraded", prepared=True) as machine:
        install_unattended(machine, package)
        settings = set_up_by_fleet_add(machine, script)
        upgrade_keeps_settings(machine, settings)
        install_unattended(machine, package, "--allow-downgrades")
        assert settings_of(machine) == settings, "going back keeps them, too"
        upgrade_keeps_settings(machine, settings)
        purge_leaves_nothing(machine)


if __name__ == "__main__":
    main(globals(), own_network=False)
