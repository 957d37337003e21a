"""The worker of docs/workers.md that is a container, on a clean machine: the agent's package under systemd with the example's drop-in, podman
without root, and a registry on the machine's loopback. Only the image's digest and version differ from the example.

It isn't in the gate:  tools/test --containers
"""
import json
import re
import shutil

from support.harness import ROOT, main, wait_for
from package.machine import Base, Machine
from package.manifests import EXAMPLES
from package.test_edge_package import CONFIG, build

PACKAGES = ("podman", "runc", "uidmap", "docker-registry", "busybox-static")
REGISTRY = "registry.example.com"
AS_EDGED = ("setpriv", "--reuid=edged", "--regid=edged", "--clear-groups", "env", "-C", "/", "HOME=/var/lib/edged", "EDGED_ARTIFACT=checkout",
            "EDGED_DATA=/var/lib/edged/artifacts/checkout/data")


def page_commands() -> str:
    """What the page has you type on a host."""
    section = (ROOT / "docs/workers.md").read_text().partition("## A container as a worker")[2]
    return re.findall(r"```sh\n(.*?)```", section, re.S)[0].replace("sudo ", "").replace("apt install", "apt-get --no-download install")


def set_up(machine: Machine, package: str) -> None:
    machine.run("sh", "-c", f"dpkg -i {package}; apt-get -q -f install -y --no-download")
    machine.run("sed", "-i", "s/^#name: web-1/name: web-1/", CONFIG)
    # This machine is a container itself: its root is an overlay, and a part of its /proc is covered.
    machine.run("sh", "-ec", "mkdir -p /var/lib/edged /run/proc; mount -t tmpfs tmpfs /var/lib/edged; mount -t proc proc /run/proc")
    machine.path("/etc/hosts").write_text(f"127.0.0.1 localhost {REGISTRY}\n")
    machine.path("/etc/containers/registries.conf.d/test.conf").write_text(f'[[registry]]\nlocation = "{REGISTRY}"\ninsecure = true\n')
    machine.path("/root/registry.yml").write_text(
        "version: 0.1\nstorage: {filesystem: {rootdirectory: /run/registry}}\nhttp: {addr: '127.0.0.1:80'}\n")
    machine.run("systemd-run", "docker-registry", "serve", "/root/registry.yml")
    machine.run("sh", "-ec", page_commands())
    wait_for("the agent", lambda: machine.run("edgectl", "status", check=False).returncode == 0)


def release(machine: Machine, version: str) -> str:
    """Pushes an image that answers with its version, and that ends on SIGTERM. @return the artifact's archive"""
    podman = "podman --root /run/builder --storage-driver vfs"
    serve = json.dumps(["/busybox", "sh", "-c", "trap exit TERM; /busybox httpd -f -p 8080 -h / & wait"])
    machine.run("sh", "-ec", f"""mkdir -p /srv/{version}/root; cd /srv/{version}; cp /bin/busybox root; echo {version} >root/health
        tar -c -C root . | {podman} import --change 'CMD {serve}' - {REGISTRY}/checkout:{version}""")
    wait_for("the registry", lambda: machine.run("sh", "-c", f"{podman} push --digestfile /srv/digest {REGISTRY}/checkout:{version}",
                                                 check=False).returncode == 0)
    text = re.sub(r"sha256:\w+", machine.path("/srv/digest").read_text(), (EXAMPLES / "worker/artifact.yaml").read_text())
    machine.path(f"/srv/{version}/artifact.yaml").write_text(text.replace("2.4.1", version))
    shutil.copy(EXAMPLES / "worker/podman", machine.path(f"/srv/{version}"))
    machine.run("tar", "-cf", f"/srv/{version}.tar", "-C", f"/srv/{version}", "artifact.yaml", "podman")
    return f"/srv/{version}.tar"


def answer(machine: Machine) -> str:
    return str(machine.run("busybox", "wget", "-qO-", "http://127.0.0.1:8080/health", check=False).stdout.strip())


def test_example_worker_is_updated_killed_and_removed() -> None:
    package = build()
    base = Base(package, PACKAGES)
    machine = Machine(base, "edge")
    try:
        shutil.copy(package, machine.path("/root"))
        set_up(machine, f"/root/{package.name}")
        for version in ("2.4.1", "2.4.2"):
            machine.run("edgectl", "activate", release(machine, version))
            assert answer(machine) == version
        first = machine.processes("busybox")
        machine.run("systemctl", "restart", "edged")
        assert first and set(first) <= set(machine.processes("busybox")), "it doesn't notice the agent's restart"
        for victim in ("podman", "edged-keep"):
            before = set(machine.processes("busybox"))
            machine.run("sh", "-c", f"kill -KILL {' '.join(map(str, machine.processes(victim)))}")
            wait_for(f"a new container after a kill of {victim}",
                     lambda: not before & set(machine.processes("busybox")) and answer(machine) == "2.4.2")  # noqa: B023
        machine.run("edgectl", "revert", "checkout")
        assert answer(machine) == "2.4.1"
        machine.run("sh", "-c", f"kill -STOP {' '.join(map(str, machine.processes('conmon')))}")  # so --rm can't clean up
        machine.run("edgectl", "uninstall", "checkout")
        assert not machine.processes("busybox") and "after_stop failed" not in machine.run("journalctl", "-u", "edged").stdout
        assert machine.run(*AS_EDGED, "/srv/2.4.1/podman", "ps", "--all", "--quiet").stdout == "", "after_stop has removed the container"
    except AssertionError:
        print(machine.run("sh", "-c", "journalctl -u edged -n 30; tail /var/lib/edged/artifacts/checkout/*/log*", check=False).stdout)
        raise
    finally:
        machine.end()
        base.remove()


if __name__ == "__main__":
    main(globals(), own_network=False)
