"""Many agents download one uploaded archive at once."""
import contextlib
import re
import signal

from support.edge import Host
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from agent.test_edge_fleet import enrol
from rollout.test_release import versions
from rollout.test_uploads import MIB, pack_large, stored, wait_everywhere


@contextlib.contextmanager
def downloading_fleet(count, listed, bytes_per_s, programs=(BIN / "autonomyd", BIN / "edged"), secure=False, **settings):
    """Each agent has the first `listed` nodes in its `urls`."""
    cluster = Cluster(3, f"files: {{bytes_per_s: {bytes_per_s}}}\n", secure=secure)
    for node in cluster.nodes:
        node.program = programs[0]
    with cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        urls = [node.url for node in cluster.nodes[:listed]]
        hosts = [stack.push(Host(urls, spread=True, name=f"web-{i}", **enrol(cluster, f"web-{i}"), **settings)) for i in range(count)]
        for host in hosts:
            host.start(program=programs[1])
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json().get("items", [])) == count)
        yield cluster, hosts


def upload(cluster, mib):
    archive = pack_large(cluster, "1", mib)
    cli(cli_env(cluster), "artifact", "upload", str(archive.path), timeout_s=180)
    return archive


def count_chunks(nodes):
    pattern = r'^autonomy_http_requests_total\{method="GET",route="/v1/artifacts/\S+/files/\S+",code="200"\} (\d+)'
    return [sum(map(int, re.findall(pattern, node.ask("GET", "/metrics").body.decode(), re.M))) for node in nodes]


def has_downloaded(host, sha256, size):
    with contextlib.suppress(FileNotFoundError):
        return (host.artifact("rules") / f"{sha256}.part").stat().st_size == size
    return versions([host]) == ["1"]


def download(nodes, hosts, archive):
    """Offers it to all hosts at once. Returns each node's share of the chunks."""
    before = count_chunks(nodes)
    sha256, size = archive.sha256, archive.path.stat().st_size  # hashing at each look would take a core from the downloads
    artifact = {"name": "rules", "version": "1", "url": f"cluster://{sha256}", "sha256": sha256}
    plan = {"plan_id": "p-1", "artifact": artifact, "stages": [{"stage_id": "all"}], "publish": True}
    answer = nodes[0].cluster.client().change("POST", "/v1/rollouts", plan)
    assert answer.status == 201, answer
    wait_for("all downloads", lambda: all(has_downloaded(host, sha256, size) for host in hosts), 300)
    chunks = [now - then for now, then in zip(count_chunks(nodes), before)]
    return [count / sum(chunks) for count in chunks]


def test_all_nodes_serve_even_one_that_must_first_copy_it():
    with downloading_fleet(12, 1, MIB, secure=True) as (cluster, hosts):
        archive = upload(cluster, 4)
        wait_everywhere(cluster, archive)
        stored(cluster.nodes[2], archive).unlink()
        shares = download(cluster.nodes, hosts, archive)
        assert max(shares) < 0.7 and min(shares) > 0, shares
        wait_for("the version", lambda: set(versions(hosts)) == {"1"})


def test_frozen_node_fails_no_download():
    with downloading_fleet(6, 1, MIB, limits={"fetch_seconds": 20}) as (cluster, hosts):
        archive = upload(cluster, 2)
        frozen = next(node for node in cluster.nodes[1:] if node is not cluster.wait_leader())
        frozen.kill(signal.SIGSTOP)
        download(cluster.nodes[:1], hosts, archive)
        wait_for("the version", lambda: set(versions(hosts)) == {"1"})
        assert not any("download of the archive" in host.log() for host in hosts)


def test_agents_may_keep_to_their_listed_node():
    with downloading_fleet(4, 1, 2 * MIB, listed_urls_only=True) as (cluster, hosts):
        archive = upload(cluster, 2)
        wait_everywhere(cluster, archive)
        assert download(cluster.nodes, hosts, archive)[0] > 0.99


if __name__ == "__main__":
    main(globals())
