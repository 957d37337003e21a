"""A team's first afternoon, from the packages and with security on: the examples of docs/services.md, and a large archive for 20 hosts."""
import atexit
import contextlib
import functools
import json
import shutil
import statistics
from concurrent.futures import ThreadPoolExecutor

from support.examples import example_files
from support.harness import main, wait_for
from support.live_files import text_of
from package.machine import Base, Machine, connect
from package.released_packages import current_package

HOSTS = 20


@functools.cache
def base_with(*packages):
    base = Base(current_package(), ("curl", *packages))
    atexit.register(base.remove)
    return base


def shell(machine, script, code=0):
    ended = machine.run("bash", "-eo", "pipefail", "-c", f"cd /root; {script}", check=False, timeout_s=900)
    assert ended.returncode == code, (machine.name, script, ended.returncode, ended.stdout, ended.stderr)
    return ended.stdout if code == 0 else ended.stdout + ended.stderr


def write_files(machine, files):
    for path, text in files.items():
        machine.run("sh", "-c", f"cd /root; mkdir -p $(dirname {path}); cat >{path}", stdin=text)


def form_cluster(laptop, nodes):
    first = nodes[0]
    shell(first, "autonomyd init --name n1 --host n1.example.net; systemctl start autonomyd")
    shell(first, "autonomyd admin-token | autonomy login --operator you@example.com")
    pin = shell(first, "autonomyd pin").strip()
    for node in nodes[1:]:
        write_files(node, {"invitation": shell(first, "autonomyd invite")})
        shell(node, f"autonomyd join --name {node.name} --host {node.name}.example.net --invitation-file invitation --pin {pin} "
                    "https://n1.example.net:7101; systemctl start autonomyd")
    shell(first, f"autonomy wait settled --nodes {','.join(node.name for node in nodes)}")
    write_files(laptop, {"token": shell(first, "autonomyd admin-token")})
    shell(laptop, f"autonomy login --operator you@example.com https://n1.example.net:7101 --pin {pin} <token")


@contextlib.contextmanager
def site(node_count, host_count, *packages):
    """@return the laptop, the nodes and the hosts"""
    def boot(name, package):
        machine = stack.enter_context(Machine(base_with(*packages), name, prepared=True))
        shutil.copy(package, machine.path("/root"))
        shell(machine, f"dpkg -i {package.name}")
        return machine
    with contextlib.ExitStack() as stack:
        laptop, *nodes = (boot(name, current_package()) for name in ["laptop", *(f"n{i + 1}" for i in range(node_count))])
        hosts = [boot(f"web-{i}", current_package("--edge")) for i in range(host_count)]
        connect([laptop, *nodes, *hosts], "example.net")
        form_cluster(laptop, nodes)
        for host in hosts:
            shell(host, shell(laptop, f"autonomy fleet add {host.name}"))
        shell(laptop, f"autonomy wait settled --hosts {','.join(host.name for host in hosts)}")
        yield laptop, nodes, hosts


def release(laptop, name, version, files, code=0):
    write_files(laptop, {**example_files(f"{name}/", version), **files})
    return shell(laptop, f"chmod -R 755 {name}; autonomy artifact build {name}; autonomy release {name}-{version}.tar.gz --prove 3s", code)


def answers(hosts, address):
    return [shell(host, f"curl -fs http://127.0.0.1:{address} || true").strip() for host in hosts]


def serve(version, port):
    return f"echo {version} >/tmp/index.html; exec /bin/busybox httpd -f -p {port} -h /tmp"


def check_nginx(laptop, hosts):
    release(laptop, "site", "v1", {})
    for version, broken in ("v2", "server { lisen 8080; }"), ("v3", "server { listen 8080; return 500; }"):
        release(laptop, "site", version, {"site/site.conf": broken}, code=8)
        assert answers(hosts, "8080/health/v1") == ["v1", "v1"]
        assert sum(f"artifact=site version={version}" in shell(host, "journalctl -u edged") for host in hosts) == 1
    for words in "stop nginx", "reload dbus":
        assert "Failed" in shell(hosts[0], f"runuser -u edged -- systemctl --no-ask-password {words} 2>&1 || true")


def check_missing_image_stops_nothing(laptop, hosts):
    def list_starts():
        return [shell(host, "docker inspect --format '{{.State.StartedAt}}' $(docker ps -q)") for host in hosts]
    before = list_starts()
    release(laptop, "blog", "v3", {}, code=8)
    assert list_starts() == before


def check_restarted_service(laptop, hosts, name, port):
    for version in "v1", "v2":
        release(laptop, name, version, {"shop/bin/serve": f"#!/bin/sh\n{serve(version, port)}"})
        assert answers(hosts, port) == [version, version]
    shell(laptop, f"autonomy rollout undo {name} --yes --reason test --wait")
    assert answers(hosts, port) == ["v1", "v1"]
    if name == "blog":
        check_missing_image_stops_nothing(laptop, hosts)
    shell(laptop, f"autonomy release --remove {name} --yes --prove 3s")
    assert answers(hosts, port) == ["", ""]


def start_docker(host):
    """This machine is a container itself. The images are only in a registry on its loopback."""
    settings = {"storage-driver": "vfs", "iptables": False, "bridge": "none", "ip-forward": False}
    registry = "{version: 0.1, storage: {inmemory: {}}, http: {addr: '127.0.0.2:80'}}"
    shell(host, "echo 127.0.0.2 registry.example.com >>/etc/hosts; rm /etc/nginx/sites-enabled/default; systemctl restart nginx")
    write_files(host, {"registry.yml": registry, "/etc/docker/daemon.json": json.dumps(settings)})
    shell(host, "systemd-run docker-registry serve /root/registry.yml; curl -fs --retry 8 --retry-connrefused http://127.0.0.2/v2/")
    shell(host, "systemctl reset-failed; systemctl restart docker; mkdir -p image/bin image/tmp; cp /bin/busybox image/bin")
    for version in "v1", "v2":
        image = f"registry.example.com/blog:{version}"
        command = json.dumps(["/bin/busybox", "sh", "-c", serve(version, 8082)])
        shell(host, f"tar -c -C image . | docker import --change 'CMD {command}' - {image}; docker push {image}; docker rmi {image}")


def test_examples_of_existing_services():
    with site(1, 2, "nginx", "polkitd", "dbus", "busybox-static", "docker.io", "docker-compose", "docker-registry") as (laptop, _, hosts):
        for host in hosts:
            write_files(host, example_files("/etc/"))
            start_docker(host)
        check_restarted_service(laptop, hosts, "shop", 8081)
        check_restarted_service(laptop, hosts, "blog", 8082)
        check_nginx(laptop, hosts)


def time_switch(laptop, host, name):
    """From the start of the command until the host has the safe value on its disk, in seconds."""
    def default():
        return json.loads(text)["flags"].get(name, {}).get("defaultVariant") if (text := text_of(flags)) else None
    flags = host.path("/var/lib/edged/flags.json")
    shell(laptop, f"autonomy flags define {name} --type bool --default true --safe false; autonomy kill-switch define {name} --flags {name}")
    before = wait_for("the flag", default)
    began = float(shell(laptop, f"sleep 1.2; date +%s.%N; autonomy kill-switch activate {name} --reason test >said"))
    wait_for("the safe value", lambda: default() != before)
    return flags.stat().st_mtime - began


def find_with_file(machines, folder, pattern):
    return [machine for machine in machines if list(machine.path(folder).glob(pattern))]


def test_large_archive_reaches_all_hosts_while_nodes_are_killed():
    """All machines share the cores, so the idle cluster is a second one, timed in turn with the busy one."""
    with site(3, HOSTS) as (laptop, nodes, hosts), site(3, HOSTS) as (idle_laptop, _, idle_hosts), ThreadPoolExecutor() as pool:
        write_files(laptop, {"maps/artifact.yaml": "{name: maps, version: v1}"})
        digest = shell(laptop, "head -c 200M /dev/urandom >maps/tiles; tar -cf maps.tar maps; sha256sum <maps/tiles")
        job = pool.submit(shell, laptop, "autonomy release maps.tar --prove 3s --wait")
        first = wait_for("the upload", lambda: find_with_file(nodes, "/var/lib/autonomy/files", "*-maps"))[0]
        shell(first, "systemctl kill -s KILL autonomyd")
        wait_for("a download", lambda: find_with_file(hosts, "/var/lib/edged/artifacts/maps", "*.part"), 300)
        shell(next(node for node in nodes if node is not first), "systemctl kill -s KILL autonomyd")
        idle, busy = [], []
        while not job.done():
            idle.append(time_switch(idle_laptop, idle_hosts[len(idle) % HOSTS], f"idle{len(idle)}"))
            busy.append(time_switch(laptop, hosts[len(busy) % HOSTS], f"busy{len(busy)}"))
        job.result()
        wait_for("all hosts", lambda: len(find_with_file(hosts, "/var/lib/edged/artifacts/maps", "current")) == HOSTS, 300)
        assert {shell(host, "sha256sum </var/lib/edged/artifacts/maps/current/tiles") for host in hosts} == {digest}
        for name, times in ("on the idle cluster", idle), ("on the one that serves the downloads", busy):
            print(f"# {len(times)} kill switches, {name}: median {statistics.median(times):.3f} s, longest {max(times):.3f} s")
        assert statistics.median(busy) < 1.5 * statistics.median(idle)


if __name__ == "__main__":
    main(globals(), own_network=False)
