"""Where nodes are, and whose their folders are: what moves is found, and what can't work is refused with the way out."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from support.harness import BIN, Cluster, Node, Skip, cli, cli_env, main, wait_for
from support.network import free_port


def move(node: Node) -> None:
    """It comes back with its wire on another port."""
    node.stop()
    moved = free_port()
    node.config.write_text(node.config.read_text().replace(f":{node.wire_port}\n", f":{moved}\n"))
    node.wire_port = moved
    node.confirm_move()
    node.start()


def test_moved_nodes_find_each_other_without_the_third() -> None:
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        others = [node for node in cluster.nodes if node is not leader]
        for node in others:
            if cluster.wait_leader() is node:  # it took over from the one before
                leader.ask("POST", "/v1/ha/failover", {"reason": "test", "target_node": leader.name})
            move(node)
            cluster.wait_ready()
        health = wait_for("a healthy quorum", lambda: (q := leader.ask("GET", "/v1/ha/quorum").json())["quorum_health"] == "healthy" and q)
        assert health["quorum_warning"] == "", health
        leader.kill()
        cluster.wait_leader()


def test_cluster_whose_nodes_all_moved_finds_itself() -> None:
    """Each has the address that another one had, as after a power cut with DHCP; `join:` names one node, and one stays away."""
    with Cluster(3) as cluster:
        before = [(node.port, node.wire_port) for node in cluster.nodes]
        assert cluster.wait_leader().ask("PUT", "/v1/flags/SANDBOX_MODE", {"value": "kept", "reason": "r"}).status == 200
        for node in cluster.nodes:
            node.kill()
        for node, (port, wire_port) in zip(cluster.nodes, before[1:] + before[:1]):
            text = re.sub(r"join:\n(  - .*\n)+", "", node.config.read_text())
            text = text.replace(f":{node.port}\n", f":{port}\n").replace(f":{node.wire_port}\n", f":{wire_port}\n")
            node.port, node.wire_port = port, wire_port
            node.config.write_text(text)
        known, absent, asks = cluster.nodes
        for node in (absent, asks):
            node.config.write_text(node.config.read_text() + f"join:\n  - {known.url}\n")
        known.start()
        asks.start()
        for node in (known, asks):
            node.wait_logged("waiting for a confirmation")
            node.confirm_move()
        leader = cluster.wait_leader()
        assert leader.ask("GET", "/v1/flags/SANDBOX_MODE").json()["value"] == "kept"
        absent.start()
        absent.confirm_move()
        cluster.wait_ready()

        def members() -> str:
            return cli(cli_env(cluster), "cluster", "members", "list").stdout
        wait_for("the new addresses on record", lambda: all(node.url in members() for node in cluster.nodes))
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:  # what is on record now is enough
            node.config.write_text(re.sub(r"join:\n(  - .*\n)+", "", node.config.read_text()))
            node.start()
        cluster.wait_ready()


def test_node_that_fetches_its_state_is_said_to() -> None:
    small = "snapshot_entries: 16\ntrailing_entries: 0\n"
    with Cluster(1, extra=small) as cluster:
        leader = cluster.wait_leader()
        assert leader.ask("PUT", "/v1/flags/BIG/definition", {"type": "string", "default": "x", "safe": "x", "reason": "r"}).status == 201
        for _ in range(60):
            assert leader.ask("PUT", "/v1/flags/BIG", {"value": os.urandom(3000).hex(), "reason": "r"}).status == 200
        cluster.grow(small + "transfer_bytes_per_s: 2000\n")  # minutes, if nobody ended it
        wait_for("the new node as a standby", lambda: "n2" in cli(cli_env(cluster), "cluster", "members", "list").stdout)

        def refusal() -> str:
            return cli(cli_env(cluster), "cluster", "members", "promote", "n2", "--reason", "r", check=False).stderr
        wait_for("the leader to know how far it is", lambda: re.search(r"n2 is still fetching the state \([0-9]+%\)", refusal()))


def test_printed_configurations_hold() -> None:
    with Cluster(1, secure=False) as cluster:  # with encryption, `autonomyd join` makes them: test_security.py
        wait_for("a member with a URL", lambda: cluster.nodes[0].url in cli(cli_env(cluster), "cluster", "members", "list").stdout)
        for host, lines in (("fd77::4", ("advertise_url: http://[fd77::4]:7101", "advertise: '[fd77::4]:7201'")),
                            ("[fd77::4]", ("advertise: '[fd77::4]:7201'",)), ("n4.example.net", ("advertise: n4.example.net:7201",))):
            printed = cli(cli_env(cluster), "cluster", "members", "add", "n4", "--host", host)
            assert all(line in printed.stdout for line in lines), printed.stdout
            file = cluster.folder / "n4.yaml"
            file.write_text(printed.stdout)
            subprocess.run([str(BIN / "autonomyd"), "--check-config", "--config", str(file)], check=True)
        refused = cli(cli_env(cluster), "cluster", "members", "add", "n4", "--host", "0.0.0.0", "--timeout", "30s", check=False)
        assert refused.returncode == 1 and "means every address of this host" in refused.stderr, refused


def start_as(user: str, config: pathlib.Path) -> subprocess.CompletedProcess[str]:
    """A start that has to be refused; one that isn't is ended."""
    words = ["timeout", "8", "setpriv", f"--reuid={user}", "--clear-groups", str(BIN / "autonomyd"), "--config", str(config)]
    return subprocess.run(words, capture_output=True, text=True, check=False)


def test_folder_of_another_user_is_refused_with_what_mends_it() -> None:
    if os.geteuid() != 0:
        raise Skip("NOT CHECKED: acting as two users needs root")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-e2e-"))
    try:
        config, data = folder / "config.yaml", folder / "data"
        ports = "api: {listen: '127.0.0.1:9191'}\nwire: {listen: '127.0.0.1:9192'}\n"
        config.write_text(f"name: n1\ndata_dir: {data}\nbootstrap: true\n{ports}")
        folder.chmod(0o777)
        data.mkdir()
        (data / "lost+found").mkdir(0o700)  # of a disk's own: no node makes it, and none needs it
        (data / "lock").touch(0o600)  # as a start by root leaves it
        for owner in ("root", "nobody"):
            shutil.chown(data, owner)
            refused = start_as("nobody", config)
            assert refused.returncode == 1 and f"sudo chown -R nobody: {data}" in refused.stderr, refused
        (data / "lock").unlink()
        started = start_as("nobody", config)  # until its time is over
        assert started.returncode in (0, 124) and "node started" in started.stderr, started
        refused = start_as("root", config)
        assert refused.returncode == 1 and "belongs to user nobody" in refused.stderr, refused
    finally:
        shutil.rmtree(folder)


if __name__ == "__main__":
    main(globals())
