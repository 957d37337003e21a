"""Readers of streams that come back to a node which has changed meanwhile: it is still catching up, or it was restored."""
import contextlib
import json
import os
import signal
import subprocess
import threading

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from flags.test_flags import define, set_flag
from api.test_proxy import FLAGS, reach, web_client


def test_web_client_is_told_when_its_node_has_caught_up() -> None:
    """A switch is activated while the client's node is dead. The node comes back alone, and refuses to evaluate until the others are there."""
    with Cluster(3) as cluster, contextlib.ExitStack() as stack:
        define(cluster, FLAGS)
        cluster.wait_equal()
        node, others = cluster.nodes[2], cluster.nodes[:2]
        programs = web_client(cluster, node.url, stack)
        wait_for("its stream", lambda: reach(node) == (1, 0))
        node.kill()
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "test"}).status == 200
        for other in others:
            other.stop()
        node.configure("election_timeout_ms: 60000\n")  # it waits that long for a leader before it answers alone
        node.start()
        if not cluster.security:  # else it may not know the client's token again yet
            wait_for("the client to be back, and behind", lambda: node.status() and reach(node) == (1, 1))
            assert node.ask("POST", "/ofrep/v1/evaluate/flags", {}).status == 500
            assert node.ask("GET", "/v1/health/read-ready").status == 503
        for other in others:
            other.start()
        programs.do("wait", "shown", False)
        wait_for("the node to know that it knows", lambda: reach(node) == (1, 0))


def test_kill_switch_reaches_a_node_whose_handshake_is_slow() -> None:
    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]
        node.kill(signal.SIGSTOP)  # its host still takes connections
        threading.Timer(3, node.kill, [signal.SIGCONT]).start()
        cli(cli_env(cluster), "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")


def test_follower_of_events_hears_of_a_restore() -> None:
    """One follower comes back at once. The other is paused until the new history is longer than the old one."""
    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        env = cli_env(cluster)
        stranger = cluster.nodes[0].ask("GET", "/v1/events?last_event_id=1", None, {"X-Autonomy-Cluster": "another"})
        assert stranger.status == 503 and "another cluster" in stranger.json()["detail"], stranger
        backup = json.loads(cli(env, "ha", "backup", "create", "--reason", "test", "--output", "json").stdout)["backup_id"]
        outputs, followers = [cluster.folder / name for name in ("prompt", "paused")], []
        for path in outputs:
            follower = subprocess.Popen([str(BIN / "autonomy"), "events", "--since", "0", "--timeout", "120s"], env={**os.environ, **env},
                                        stdout=stack.enter_context(open(path, "wb")), stderr=subprocess.STDOUT)
            stack.callback(follower.wait)
            stack.callback(follower.kill)
            followers.append(follower)
        lost = max(set_flag(cluster, "PROMPT_MODE", "full") for _ in range(10))
        for path in outputs:
            wait_for("the old history", lambda p=path: f"  {lost}  flags.set" in p.read_text())
        followers[1].send_signal(signal.SIGSTOP)
        cli(env, "ha", "backup", "restore", backup, "--confirm", "--reason", "test")
        cluster.wait_leader()
        while (newest := set_flag(cluster, "PROMPT_MODE", "fixed")) <= lost:
            pass
        followers[1].send_signal(signal.SIGCONT)
        for path in outputs:
            wait_for("the new history", lambda p=path: f"  {newest}  flags.set" in (t := p.read_text()) and "  ha.backup.restored" in t)
            notice, *lines = path.read_text().split("restored from a backup that ends with record ")[1].splitlines()
            shared = int(notice.split(";")[0])
            assert [int(line.split()[1]) for line in lines][:newest - shared] == list(range(shared + 1, newest + 1)), lines
            assert "ha.leader.elected" in lines[0], "the new cluster's first record, which comes before that of the restore"
        plain = cli(env, "events", "--since", str(newest + 100), "--event-type", "ha.backup.restored", "--limit", "1")
        assert "restored from a backup" in plain.stderr and "ha.backup.restored" in plain.stdout, "known by its id alone"


if __name__ == "__main__":
    main(globals())
