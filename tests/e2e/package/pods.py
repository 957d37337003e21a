"""What Kubernetes and Compose do with the manifests of docs/containers.md, done with podman: stable names, a new address at every start,
volumes, probes and grace. Whatever a manifest says of these is taken from it.

Everything happens in namespaces that end with the test: isolate() makes those for mounts and processes, and once the image is built,
one for the network, without a way out. Images and containers are in a store of their own. With AUTONOMY_IMAGE, a file from
`podman save` is tested instead of a new image.
"""
import contextlib
import ctypes
import functools
import http.client
import itertools
import json
import os
import pathlib
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterable
from typing import Any

from support.harness import PATIENCE_S, ROOT, Skip, in_parallel, wait_for
from package.machine import fetched, need
from package.manifests import EXAMPLES, Json, documents, kubernetes_object

NETWORK = "10.77.7"
GATEWAY = f"{NETWORK}.1"  # the test itself, and the name server
NAMESPACE = "control"
SERVICES = f"{NAMESPACE}.svc.cluster.local"
CLONE_NEWNET = 0x40000000
zone: dict[str, str] = {}
addresses = (f"{NETWORK}.{number}" for number in itertools.cycle(range(2, 250)))


def run(*arguments: str, check: bool = True, stdin: str = "") -> subprocess.CompletedProcess[str]:
    ended = subprocess.run(arguments, capture_output=True, text=True, timeout=300, check=False, input=stdin)
    assert not check or ended.returncode == 0, f"{' '.join(arguments)}: exit {ended.returncode}\n{ended.stdout[-2000:]}\n{ended.stderr[-3000:]}"
    return ended


def isolate() -> None:
    """Runs this program again in namespaces of its own. Where that can't be done it returns, and image() says why."""
    unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if "AUTONOMY_PODS" in os.environ or not shutil.which("unshare") or run(*unshare, "true", check=False).returncode:
        return
    with tempfile.TemporaryDirectory(prefix="autonomy-pods-") as folder:
        init = ["sh", "-c", '"$@"; exit', "init"]  # it reaps what podman leaves
        code = subprocess.run([*unshare, *init, sys.executable, *sys.argv], env={**os.environ, "AUTONOMY_PODS": folder}, check=False).returncode
        for group in pathlib.Path("/sys/fs/cgroup").glob(f"**/{os.path.basename(folder)}"):
            for inner, _, _ in os.walk(group, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(inner)
    sys.exit(code)


def configure_podman(folder: pathlib.Path) -> None:
    (folder / "containers.conf").write_text(f"""[containers]\ndefault_ulimits = ["nofile=8192:8192", "nproc=4096:4096"]
        [engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\ntmp_dir = "{folder}/engine"\n""")
    (folder / "storage.conf").write_text(f'[storage]\ndriver = "overlay"\ngraphroot = "{folder}/store"\nrunroot = "{folder}/run"\n')
    os.environ.update(CONTAINERS_CONF=str(folder / "containers.conf"), CONTAINERS_STORAGE_CONF=str(folder / "storage.conf"))


def serve_names(server: socket.socket) -> None:
    """Answers from `zone`; no other name exists."""
    while True:
        question, client = server.recvfrom(1500)
        labels, at = [], 12
        while question[at]:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        address = zone.get(".".join(labels).lower())
        wants_ipv4 = question[at + 1:at + 3] == b"\0\1"
        record = b"\xc0\x0c" + struct.pack(">HHIH", 1, 1, 5, 4) + socket.inet_aton(address) if address and wants_ipv4 else b""
        head = struct.pack(">HHHHH", 0x8580 if address else 0x8583, 1, bool(record), 0, 0)
        with contextlib.suppress(OSError):
            server.sendto(question[:2] + head + question[12:at + 5] + record, client)


def enter_network() -> None:
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise Skip("NOT CHECKED: no network namespace can be made here")
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "-batch", "-", stdin="link set lo up\nlink add pods address 02:00:00:00:07:01 type bridge\n"
        f"addr add {GATEWAY}/24 dev pods\nlink set pods up\n")
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((GATEWAY, 53))
    threading.Thread(target=serve_names, args=(server,), daemon=True).start()


def build_image() -> str:
    built = subprocess.run([ROOT / "tools/image", "--no-registry"], capture_output=True, text=True, check=False, timeout=3000)
    if built.returncode == 3:
        raise Skip(f"NOT CHECKED: {built.stderr.strip().splitlines()[-1]}")
    fetched(built, "tools/image")
    return built.stdout.strip()


@functools.cache
def prepare() -> str | BaseException:
    """The image's name, or why there is none."""
    try:
        need("podman", "runc", "mmdebstrap", "ip")
        if "AUTONOMY_PODS" not in os.environ:
            raise Skip("NOT CHECKED: no namespaces can be made here")
        configure_podman(pathlib.Path(os.environ["AUTONOMY_PODS"]))
        saved = os.environ.get("AUTONOMY_IMAGE")
        name = run("podman", "load", "--quiet", "--input", saved).stdout.split()[-1] if saved else build_image()
        enter_network()
        return name
    except (Skip, AssertionError) as why:
        return why


def image() -> str:
    prepared = prepare()
    if isinstance(prepared, BaseException):
        raise prepared
    return prepared


class Containers:
    """Nodes in containers, known by their host names."""
    domain = ""
    grace_s = 0

    def __init__(self) -> None:
        self.image = image()
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=os.environ["AUTONOMY_PODS"]))
        self.address: dict[str, str] = {}
        (self.folder / "resolv.conf").write_text(f"nameserver {GATEWAY}\n")

    def options(self, name: str) -> list[str]:
        raise NotImplementedError

    def start(self, name: str, hostname: str = "", options: list[str] | None = None) -> None:
        hostname = hostname or name
        address = next(addresses)
        link = f"to-{address.rpartition('.')[2]}"
        run("ip", "netns", "add", name)
        run("ip", "-batch", "-", stdin=f"link add {link} type veth peer name eth0 netns {name}\nlink set {link} master pods up\n")
        run("ip", "-n", name, "-batch", "-", stdin=f"link set lo up\naddr add {address}/24 dev eth0\nlink set eth0 up\n")
        (self.folder / f"{name}.hosts").write_text(f"127.0.0.1 localhost\n{address} {hostname}{self.domain} {hostname}\n")
        run("podman", "run", "--detach", "--name", name, "--hostname", hostname, "--network", f"ns:/run/netns/{name}", "--http-proxy=false",
            "--cgroup-parent", f"/{self.folder.parent.name}", "--read-only-tmpfs=false", "--volume", f"{self.folder}/{name}.hosts:/etc/hosts:ro",
            "--volume", f"{self.folder}/resolv.conf:/etc/resolv.conf:ro", *(options or self.options(name)), self.image)
        self.address[name] = zone[name + self.domain] = address

    def stop(self, name: str) -> None:
        """It must end as asked, within its grace. Its address leads nowhere afterwards."""
        run("podman", "stop", "--time", str(self.grace_s), name)
        assert run("podman", "inspect", "--format", "{{.State.ExitCode}}", name).stdout.strip() == "0", f"{name} didn't end cleanly"
        self.remove(name)

    def remove(self, name: str) -> None:
        log = run("podman", "logs", name, check=False)
        with open(self.folder / f"{name}.log", "a", encoding="utf-8") as file:
            file.write(log.stdout + log.stderr)
        run("podman", "rm", "--force", "--time", "0", "--volumes", name)
        del zone[name + self.domain], self.address[name]
        run("ip", "netns", "delete", name)

    def start_all(self, names: Iterable[str]) -> None:
        for name in names:
            self.start(name)

    def stop_all(self, names: Iterable[str]) -> None:
        listed = list(names)
        in_parallel(len(listed), lambda i: self.stop(listed[i]))

    def __enter__(self) -> Any:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for name in list(self.address):
            self.remove(name)
        for log in sorted(self.folder.glob("*.log")) if kind else ():
            print(f"--- {log.name}, last lines ---", *log.read_text().splitlines()[-25:], sep="\n")


class Compose(Containers):
    def __init__(self) -> None:
        super().__init__()
        self.services = documents("compose.yaml")[0]["services"]
        self.grace_s = int(self.services["n1"]["stop_grace_period"].removesuffix("s"))

    def options(self, name: str) -> list[str]:
        service = self.services[name]
        assert (service["hostname"], service["image"]) == (name, self.image)
        return [f"--read-only={service['read_only']}", f"--memory={service['mem_limit']}",
                *(f"--cap-drop={dropped}" for dropped in service["cap_drop"]),
                *(f"--security-opt={option}" for option in service["security_opt"]),
                *(f"--env={key}={value}" for key, value in service["environment"].items()),
                *(f"--volume={volume.replace('./', f'{EXAMPLES}/')}" for volume in service["volumes"])]


class StatefulSet(Containers):
    def __init__(self) -> None:
        super().__init__()
        self.spec = kubernetes_object("StatefulSet", "autonomy")["spec"]
        self.pod = self.spec["template"]["spec"]
        (self.container,) = self.pod["containers"]
        service = kubernetes_object("Service", self.spec["serviceName"])["spec"]
        assert service["publishNotReadyAddresses"] and self.spec["podManagementPolicy"] == "Parallel", "nothing else is played here"
        self.domain, self.grace_s = f".{self.spec['serviceName']}.{SERVICES}", self.pod["terminationGracePeriodSeconds"]
        self.endpoints: list[str] = []  # the pods that are ready
        self.replicas = 0
        (self.folder / "resolv.conf").write_text(f"search {SERVICES} svc.cluster.local cluster.local\nnameserver {GATEWAY}\noptions ndots:5\n")
        self.project("config", kubernetes_object("ConfigMap", "autonomy")["data"])

    def project(self, volume: str, files: dict[str, str]) -> None:
        """A ConfigMap or a Secret, as the kubelet lays it out and replaces it: root's files, after two links."""
        source = next(found for found in self.pod["volumes"] if found["name"] == volume)
        folder = self.folder / volume
        folder.mkdir(exist_ok=True)
        version = pathlib.Path(tempfile.mkdtemp(prefix="..", dir=folder))
        version.chmod(0o755)
        for name, text in files.items():
            (version / name).write_text(text)
            (version / name).chmod(source.get("secret", {}).get("defaultMode", 0o644))
            os.chown(version / name, 0, self.pod["securityContext"]["fsGroup"])
            with contextlib.suppress(FileExistsError):
                (folder / name).symlink_to(f"..data/{name}")
        (folder / "..new").symlink_to(version.name)
        (folder / "..new").rename(folder / "..data")

    def claim(self, name: str) -> pathlib.Path:
        """The volume of this claim; a new one is an empty file system that fsGroup may write."""
        volume = self.folder / name
        if not volume.exists():
            (volume / "lost+found").mkdir(0o700, parents=True)
            os.chown(volume, 0, self.pod["securityContext"]["fsGroup"])
            volume.chmod(0o2775)
        return volume

    def options(self, name: str) -> list[str]:
        volumes = (claim["metadata"]["name"] for claim in self.spec["volumeClaimTemplates"])
        return self.pod_options(self.pod, {volume: self.claim(f"{volume}-{name}") for volume in volumes})

    def start_pod(self, manifest: Json) -> None:
        """A pod outside the set. Its claims must exist."""
        spec = manifest["spec"]
        assert spec["subdomain"] == self.spec["serviceName"]
        claims = {one["name"]: self.folder / claim["claimName"] for one in spec["volumes"] if (claim := one.get("persistentVolumeClaim"))}
        command = json.dumps(spec["containers"][0]["command"])
        self.start(manifest["metadata"]["name"], spec["hostname"], [*self.pod_options(spec, claims), f"--entrypoint={command}"])

    def pod_options(self, spec: Json, claims: dict[str, pathlib.Path]) -> list[str]:
        (container,) = spec["containers"]
        pod, own = spec["securityContext"], container["securityContext"]
        fields = {"metadata.namespace": NAMESPACE}
        return [f"--user={pod['runAsUser']}:{pod['runAsGroup']}", f"--group-add={pod['fsGroup']}",
                f"--read-only={own['readOnlyRootFilesystem']}", f"--security-opt=no-new-privileges={not own['allowPrivilegeEscalation']}",
                f"--memory={container['resources']['limits']['memory'].replace('Mi', 'm')}",
                *(f"--cap-drop={dropped}" for dropped in own["capabilities"]["drop"]),
                *(f"--env={variable['name']}={variable.get('value') or fields[variable['valueFrom']['fieldRef']['fieldPath']]}"
                  for variable in container["env"]),
                *(f"--volume={claims.get(mount['name'], self.folder / mount['name'])}:{mount['mountPath']}:"
                  f"{'ro' if mount.get('readOnly') else 'rw'}" for mount in container["volumeMounts"])]

    def probe(self, name: str, kind: str) -> bool:
        """As the kubelet asks: by address, believing any certificate."""
        wanted = self.container[kind]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == wanted["port"])
        assert wanted["scheme"] == "HTTPS"
        connection = http.client.HTTPSConnection(self.address[name], port, timeout=2, context=ssl._create_unverified_context())
        try:
            connection.request("GET", wanted["path"])
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def wait_ready(self, names: Iterable[str]) -> None:
        """Much more often than the kubelet asks, which could only hide a probe that passes too early."""
        for name in names:
            wait_for(f"{name} to be ready", lambda: self.probe(name, "startupProbe") and self.probe(name, "readinessProbe"),  # noqa: B023
                     2 * PATIENCE_S)
            assert self.probe(name, "livenessProbe")
            self.endpoints = [*self.endpoints, self.address[name]]

    def remove(self, name: str) -> None:
        self.endpoints = [address for address in self.endpoints if address != self.address[name]]
        super().remove(name)

    def scale(self, replicas: int) -> None:
        new, surplus = ([f"autonomy-{i}" for i in range(*span)] for span in ((self.replicas, replicas), (replicas, self.replicas)))
        self.replicas = replicas
        self.stop_all(surplus)
        self.start_all(new)
        self.wait_ready(new)

    def restart_in_turn(self) -> None:
        for name in (f"autonomy-{i}" for i in reversed(range(self.replicas))):
            self.stop(name)
            self.start(name)
            self.wait_ready([name])


class Client:
    """A program in the cluster: it asks the Service autonomy-api, checks that name, and connects anew after a failure."""

    def __init__(self, pods: StatefulSet, token: str, authority: str) -> None:
        self.pods, self.token, self.context = pods, token, ssl.create_default_context(cadata=authority)
        self.connection: http.client.HTTPConnection | None = None
        self.turns = itertools.count()

    def connect(self, address: str, service: str = f"autonomy-api.{SERVICES}") -> http.client.HTTPConnection:
        self.disconnect()
        plain = socket.create_connection((address, 7101), timeout=10)
        connection = http.client.HTTPConnection(service, 7101)
        connection.auto_open = 0
        connection.sock = self.context.wrap_socket(plain, server_hostname=connection.host)
        self.connection = connection
        return connection

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """The answer; None: it failed."""
        endpoints = self.pods.endpoints
        try:
            connection = self.connection or self.connect(endpoints[next(self.turns) % len(endpoints)])
            headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
            connection.request(method, path, body and json.dumps(body), headers)
            answer = connection.getresponse()
            text = answer.read()
            assert answer.status < 300 or answer.status >= 500, f"{method} {path}: {answer.status} {text!r}"
            if answer.status < 300:
                return json.loads(text)
        except ssl.SSLCertVerificationError:
            raise
        except (OSError, http.client.HTTPException):
            pass
        self.disconnect()
        return None

    def insist(self, method: str, path: str, body: Any = None) -> Any:
        return wait_for(f"an answer to {method} {path}", lambda: self.ask(method, path, body))
