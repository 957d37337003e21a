"""An authority that comes from a read-only mount: where it can be renewed and how, and where that is refused."""
import pathlib
import shutil
import subprocess

from support.harness import Cluster, Skip, cli, cli_env, main, wait_for
from support.replicas import Replicas, is_green, wait_joined

RENEW = ("access", "renew-authority", "--reason", "yearly")


def read_only(path: pathlib.Path) -> tuple[str, ...]:
    """What a program is started with to find this file or folder mounted read-only."""
    words = ("unshare", "-rm", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"', str(path))
    tried = subprocess.run([*words, "true"], capture_output=True, text=True, check=False)
    if tried.returncode:
        raise Skip(f"NOT CHECKED: no mounts of its own for a program: {tried.stderr.strip()}")
    return words


def key_in(path: pathlib.Path) -> bytes:
    """Without the certificate, which each node makes anew."""
    return path.read_bytes().partition(b"-----END")[0]


def test_renewal_is_refused_when_a_node_cannot_keep_the_key() -> None:
    with Cluster(3, secure=True) as cluster:
        keys = [node.folder / "security/authority.key" for node in cluster.nodes]
        before, node, env = keys[0].read_bytes(), cluster.nodes[2], cli_env(cluster)
        for mounted, leader, why in (keys[2], "n1", "is mounted there"), (keys[2].parent, "n3", "Read-only file system"):
            prefix = read_only(mounted)
            node.stop()
            node.start(prefix)
            if cluster.wait_ready().name != leader:
                cli(env, "ha", "failover", "trigger", "--target-node", leader, "--reason", "test")
            told = cli(env, *RENEW, "--timeout", "30s", check=False)
            assert told.returncode == 1 and all(words in told.stderr for words in ("n3 can't keep", why, "tls.authority_key")), told
        assert all(key.read_bytes() == before for key in keys)
        assert "auth.authority.renewed" not in cli(env, "audit", "query", "--output", "json").stdout


def test_a_mounted_key_is_renewed_and_then_replaced() -> None:
    """A node that loses its volume between the two waits, and is let in once the mounted file is the new one."""
    with Replicas(3, "remove_dead_after: 1h\n", secure=True) as cluster:
        def authorities() -> list[bytes]:
            return [key_in(node.data / "security/authority.key") for node in cluster.nodes]

        old = key_in(cluster.secret)
        assert authorities() == [old] * 3
        cluster.write()
        cli(cli_env(cluster), *RENEW)
        wait_for("the new one on all", lambda: old not in authorities())
        new = authorities()[0]

        first, restarted, emptied = cluster.nodes
        restarted.stop()
        restarted.start()
        wait_joined(restarted)
        emptied.kill()
        shutil.rmtree(emptied.data)
        emptied.start()
        wait_for("it runs", lambda: is_green(emptied, "live"))
        assert authorities() == [new, new, old] and not is_green(emptied, "joined")
        shutil.copy(first.data / "security/authority.key", cluster.folder / "next.key")
        (cluster.folder / "next.key").rename(cluster.secret)
        wait_joined(emptied)
        assert authorities() == [new] * 3
        cluster.check_nothing_is_lost(emptied)


def test_a_key_that_was_retired_long_ago_does_not_replace_a_nodes_own() -> None:
    with Replicas(1, "", secure=True) as cluster:
        node, = cluster.nodes
        own = node.data / "security/authority.key"
        for _ in range(2):
            before = key_in(own)
            cli(cli_env(cluster, AUTONOMY_CA_FILE=str(own.with_name(cluster.security.authority.name))), *RENEW)
            wait_for("a new one", lambda before=before: key_in(own) != before)
        node.stop()
        current = key_in(own)
        node.data.rename(node.folder / "old")
        shutil.copytree(node.folder / "old/security", own.parent)  # as `autonomyd join` leaves it
        node.config.write_text(node.config.read_text().replace("bootstrap: true\n", ""))
        node.start()
        wait_for("its look at the mounted key", lambda: "may be outdated" in node.log() or key_in(own) != current)
        assert key_in(own) == current


if __name__ == "__main__":
    main(globals())
