"""The image of tools/image under the manifests of docs/containers.md, with podman and runc; the commands are those of the page.

It isn't in the gate:  tools/test --containers
"""
import contextlib
import itertools
import json
import re
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from support.harness import ROOT, main, wait_for
from package.manifests import kubernetes_object, parse
from package.pods import NAMESPACE, Client, Compose, StatefulSet, isolate, run

FIRST = ["autonomy-0", "autonomy-1", "autonomy-2"]
GAP_S = 0.5  # between two writes, during a rolling restart
FLAG = "/v1/flags/counter"


def printed(words: str) -> str:
    """The page's first command with these words."""
    blocks = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/containers.md").read_text(), re.S)
    return next(line for line in "".join(blocks).replace("\\\n", "").splitlines() if words in line)


def page(pods: StatefulSet | Compose, words: str, pod: str = "", variable: str = "") -> str:
    """Runs that command by podman instead of kubectl or Compose. @return what it prints"""
    line = printed(words)
    line = re.sub(r"^kubectl exec (\S+) --", lambda found: f"podman exec {pod or found[1]}", line.replace("docker compose exec", "podman exec"))
    line = line.replace("podman run", f"podman run --network none --cgroup-parent /{pods.folder.parent.name}")
    return run("sh", "-ec", f"cd {pods.folder}\n{variable}\n" + re.sub(r"registry\.example\.com/autonomy:\S+", pods.image, line)).stdout


def store_secret(pods: StatefulSet) -> None:
    pods.project("authority", {"authority.key": (pods.folder / "authority.key").read_text()})


def read_file(pod: str, path: str) -> str:
    return run("podman", "exec", pod, "cat", f"/var/lib/autonomy/{path}").stdout


def client_of(pods: StatefulSet) -> Client:
    token = json.loads(read_file("autonomy-0", ".config/autonomy/credentials"))["token"]
    return Client(pods, token, read_file("autonomy-0", "node/security/authority.pem"))


def wait_voters(client: Client, count: int) -> str:
    """Until the members are the first pods, all voters and in contact. @return the cluster's id"""
    def settled() -> str | None:
        status = client.ask("GET", "/v1/ha/status")
        if not status or not status["write_ready"]:  # only the leader knows who is in contact
            client.disconnect()
            return None
        members = status["members"]
        well = sorted(member["name"] for member in members if member["role"] == "voter" and member["reachable"])
        return status["cluster_id"] if len(members) == count and well == [f"autonomy-{i}" for i in range(count)] else None
    return str(wait_for(f"{count} voters", settled, 120))


def write(client: Client, value: int) -> None:
    client.insist("PUT", FLAG, {"value": value, "reason": "test"})


def read(client: Client) -> int:
    return int(client.insist("GET", FLAG)["value"])


@contextlib.contextmanager
def cluster(remove_dead_after: str = "") -> Iterator[tuple[StatefulSet, Client]]:
    """Set up as the page says. The flag is 0 when it begins."""
    with StatefulSet() as pods:
        if remove_dead_after:
            text = kubernetes_object("ConfigMap", "autonomy")["data"]["autonomyd.yaml"]
            pods.project("config", {"autonomyd.yaml": re.sub(r"(remove_dead_after:) \S+", rf"\1 {remove_dead_after}", text)})
        page(pods, "autonomyd init")
        store_secret(pods)
        pods.scale(pods.spec["replicas"])
        page(pods, "autonomy login")
        client = client_of(pods)
        wait_voters(client, 3)
        client.insist("PUT", f"{FLAG}/definition", {"type": "integer", "default": -1, "safe": -1, "reason": "test"})
        write(client, 0)
        yield pods, client


def test_start_and_new_addresses_for_all_at_once() -> None:
    with cluster() as (pods, client):
        assert page(pods, "autonomy-0 -- autonomy cluster members list").count("voter") == 3
        assert run("podman", "exec", "autonomy-0", "sh", "-c", "id -u; echo $HOME").stdout.split() == ["65532", "/var/lib/autonomy"]
        cluster_id = wait_voters(client, 3)
        for service in ("autonomy-api", f"autonomy-api.{NAMESPACE}", f"autonomy-api.{NAMESPACE}.svc"):
            client.connect(pods.address["autonomy-0"], service)
            assert client.ask("GET", FLAG), service
        for value, end in enumerate((pods.stop, pods.remove), 1):  # in good order, then killed
            write(client, value)
            client.disconnect()
            for name in FIRST:
                end(name)
            pods.start_all(FIRST)
            pods.wait_ready(FIRST)
            assert wait_voters(client, 3) == cluster_id and read(client) == value


def test_lost_quorum_leaves_the_last_pod_alive_and_ready() -> None:
    with cluster() as (pods, client):
        pods.stop_all(FIRST[1:])
        client.disconnect()
        wait_for("it to notice", lambda: not client.insist("GET", "/v1/ha/status")["quorum"]["write_ready"])
        assert pods.probe("autonomy-0", "livenessProbe") and pods.probe("autonomy-0", "readinessProbe")


def longest_gap(client: Client, values: Iterator[int], end: threading.Event) -> float:
    """Writes until `end`, and once more."""
    times = [time.monotonic()]
    for value in values:
        last = end.is_set()
        write(client, value)
        times.append(time.monotonic())
        if last:
            assert read(client) == value
            break
        time.sleep(0.02)
    return max(after - before for before, after in zip(times, times[1:]))


def test_rolling_restart_under_a_writer() -> None:
    """A busy machine stretches every step, so the bound grows with the longest gap that is seen without a restart. A node that is reached too
    late spoils every round; a moment in which the machine stands still spoils one."""
    with cluster() as (pods, client), ThreadPoolExecutor(1) as writer:
        values = itertools.count(1)
        for _ in range(3):
            gaps = []
            for work in (lambda: time.sleep(5), pods.restart_in_turn):
                end = threading.Event()
                gap = writer.submit(longest_gap, client, values, end)
                try:
                    work()
                finally:
                    end.set()
                gaps.append(gap.result())
            quiet, rolling = gaps
            print(f"longest gap between writes: {rolling * 1000:.0f} ms during a rolling restart, {quiet * 1000:.0f} ms without")
            if rolling <= GAP_S + 3 * quiet:
                return
        raise AssertionError("writes stood still in every round")


def lose_volume(pods: StatefulSet, name: str) -> None:
    pods.remove(name)
    shutil.rmtree(pods.claim(f"data-{name}"))
    pods.start(name)
    pods.wait_ready([name])


def test_lost_volume() -> None:
    """Of each pod in turn, so also of the leader and of the one that founded the cluster."""
    with cluster() as (pods, client):
        cluster_id = wait_voters(client, 3)
        for value, name in enumerate(FIRST, 1):
            write(client, value)
            client.disconnect()
            lose_volume(pods, name)
            client.connect(pods.address[name])
            assert client.ask("GET", f"{FLAG}?consistency=stale")["value"] == value, "it was ready before it had the data"
            assert wait_voters(client, 3) == cluster_id


@contextlib.contextmanager
def rescue(pods: StatefulSet, client: Client) -> Iterator[None]:
    """Steps 1 and 3 of the page, for autonomy-1."""
    client.disconnect()
    pods.scale(0)
    pods.start_pod(parse(run("env", "-C", str(ROOT), "sh", "-c", printed("rescue.yaml").partition("|")[0]).stdout)[0])
    yield
    pods.remove(printed("kubectl delete pod").split()[-1])
    for claim in re.findall(r"data-\S+", printed("kubectl delete pvc")):
        shutil.rmtree(pods.folder / claim)
    pods.scale(3)


def replace_with_empty(pods: StatefulSet, names: list[str]) -> None:
    for name in names:
        pods.remove(name)
        shutil.rmtree(pods.claim(f"data-{name}"))
    pods.start_all(names)
    wait_for("the new pods", lambda: all(pods.probe(name, "startupProbe") for name in names))


def test_rescue_after_a_lost_majority() -> None:
    with cluster() as (pods, client):
        cluster_id = wait_voters(client, 3)
        client.connect(pods.address["autonomy-1"])
        write(client, 1)
        assert read(client) == 1
        replace_with_empty(pods, ["autonomy-0", "autonomy-2"])
        with rescue(pods, client):
            assert cluster_id in page(pods, "force-quorum --dry-run")
            page(pods, "--cluster-id", variable=f"CLUSTER_ID={cluster_id}")
        assert wait_voters(client, 3) == cluster_id and read(client) == 1
        write(client, 2)
        page(pods, "autonomy login")
        assert page(pods, "autonomy-0 -- autonomy cluster members list").count("voter") == 3


def test_backup_outlives_all_data_volumes() -> None:
    with cluster() as (pods, client):
        wait_for("a scheduled backup", lambda: client.insist("GET", "/v1/ha/backups")["items"], 120)
        client.connect(pods.address["autonomy-1"])
        if not client.insist("GET", "/v1/ha/status")["write_ready"]:
            client.insist("POST", "/v1/ha/failover", {"target_node": "autonomy-1", "reason": "test"})
        backup_id = json.loads(run(*"podman exec autonomy-0 autonomy backup create --output json".split()).stdout)["backup_id"]
        write(client, 1)
        replace_with_empty(pods, FIRST)
        pods.wait_ready(FIRST)
        with rescue(pods, client):
            assert backup_id in page(pods, "backup list")
            page(pods, "backup restore", variable=f"BACKUP_ID={backup_id}")
        wait_voters(client, 3)
        assert read(client) == 0


def test_three_to_five_to_three() -> None:
    """Down by `leave`, as the page says; up again on the old volumes."""
    with cluster() as (pods, client):
        for value in (1, 2):
            pods.scale(5)
            wait_voters(client, 5)
            write(client, value)
            for name in ("autonomy-4", "autonomy-3"):
                page(pods, "members leave", name)
            client.disconnect()
            pods.scale(3)
            wait_voters(client, 3)
            assert read(client) == value


def test_scaling_down_without_leaving() -> None:
    with cluster(remove_dead_after="20s") as (pods, client):
        for replicas in (5, 3, 5):
            client.disconnect()
            pods.scale(replicas)
            wait_voters(client, replicas)
        assert read(client) == 0


def test_renewal_with_its_secret() -> None:
    with cluster() as (pods, client):
        old = (pods.folder / "authority.key").read_text()
        page(pods, "renew-authority")
        wait_for("the new key on every node", lambda: all(read_file(name, "node/security/authority.key") != old for name in FIRST))
        pods.restart_in_turn()  # the old Secret brings nothing back
        page(pods, "-- cat ")
        assert (pods.folder / "authority.key").read_text() != old
        store_secret(pods)
        lose_volume(pods, "autonomy-2")
        pods.scale(4)
        client = client_of(pods)
        wait_voters(client, 4)
        assert read(client) == 0


def test_compose() -> None:
    with Compose() as nodes:
        for _ in range(2):
            nodes.start_all(nodes.services)
            wait_for("three voters",
                     lambda: run(*"podman exec n1 autonomy cluster members list".split(), check=False).stdout.count("voter") == 3)
            run(*"podman exec n2 autonomy flags set PROMPT_MODE verbose --reason test --operator you --timeout 60s".split())
            page(nodes, "docker compose exec")
            nodes.stop_all(nodes.services)


if __name__ == "__main__":
    isolate()
    main(globals(), own_network=False)
