"""What a renewal of the authority must not cost: hosts, the secrets of older backups, and a retired key left on disk."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import time

from access.test_sealing import cluster_of_0_7, key_of, name_unreadable, raise_level, renew, restart, restore, set_secret
from access.test_tokens import answered_at
from agent.test_edge_fleet import enrol
from support.backup_search import download
from support.edge import Host
from support.harness import BIN, PATIENCE_S, Answer, Cluster, main, wait_for
from support.released import last_released
from rollout.test_release import run

RENEW = ("access", "renew-authority")


def ask_to_renew(cluster: Cluster) -> Answer:
    return cluster.nodes[0].ask("POST", "/v1/authority", {"reason": "test"})


def trust_the_new_one(cluster: Cluster) -> None:
    shown = cluster.nodes[0].folder / "security/authority.pem"
    wait_for("the new authority", lambda: shown.read_text() != cluster.security.authority.read_text())
    shutil.copy(shown, cluster.security.authority)
    shutil.copy(key_of(cluster.nodes[0]), cluster.security.authority.with_suffix(".key"))
    cluster.security.admin = cluster.security.run("admin-token").stdout.split()[0]


def wait_on_record(cluster: Cluster, count: int) -> None:
    wait_for("the hosts on record", lambda: len(cluster.nodes[0].ask("GET", "/v1/hosts").json()["items"]) == count)


def reconnect(host: Host, program: pathlib.Path = BIN / "edged") -> None:
    """A new connection meets the new authority, as one does within ten minutes."""
    host.stop()
    host.start(program=program)
    wait_for("an answer", lambda: answered_at(host))


def test_second_renewal_waits_for_the_hosts() -> None:
    """One host follows by its pin. The other has a file, which only a person replaces."""
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        node, ca_file = cluster.nodes[0], shutil.copy(cluster.security.authority, cluster.folder / "ca.pem")
        with Host([node.url], name="pinned", **enrol(cluster, "pinned")) as pinned, \
                Host([node.url], name="filed", ca_file=str(ca_file), **enrol(cluster, "filed")) as filed:
            wait_on_record(cluster, 2)
            renew(cluster)
            key = key_of(node).read_bytes()
            assert "could lock out filed, pinned: " in run(cluster, *RENEW, code=1)
            assert "name hosts, secrets or both" in run(cluster, *RENEW, "--despite", "host", code=1)
            reconnect(pinned)
            reconnect(filed)
            wait_for("one to have it", lambda: "could lock out filed: " in ask_to_renew(cluster).json()["detail"])
            assert key_of(node).read_bytes() == key

            shutil.copy(cluster.security.authority, ca_file)
            reconnect(filed)
            answer = wait_for("the second renewal", lambda: (answer := ask_to_renew(cluster)).status == 200 and answer)
            assert answer.json()["locked_out"] == []
            trust_the_new_one(cluster)
            reconnect(pinned)
            wait_for("one to have that, too", lambda: "could lock out filed: " in ask_to_renew(cluster).json()["detail"])

            assert "Hosts that may be locked out now: filed\n" in run(cluster, *RENEW, "--despite", "hosts")
            trust_the_new_one(cluster)
            reconnect(pinned)
            filed.stop()
            filed.start()
            wait_for("the other to be locked out", lambda: "its certificate has another authority" in filed.log())
            assert b"(despite hosts)" in node.ask("GET", "/v1/audit?event_type=auth.authority.renewed").body


def test_agent_of_0_7_gets_ten_minutes() -> None:
    """The leader takes the renewal's time from its key's file."""
    old_agent = last_released("edged", version="0.7.0")
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        node = cluster.nodes[0]
        with contextlib.ExitStack() as stack:
            host = stack.push(Host([node.url], **enrol(cluster, "web-1")))
            host.start(program=old_agent)
            wait_on_record(cluster, 1)
            renew(cluster)
            reconnect(host, old_agent)
            assert "could lock out web-1: " in run(cluster, *RENEW, code=1)
            os.utime(key_of(node), (time.time() - 602,) * 2)
            renew(cluster)
            reconnect(host, old_agent)


def test_newest_key_opens_every_older_backup() -> None:
    with cluster_of_0_7(1) as cluster:
        node, old_node = cluster.nodes[0], cluster.nodes[0].program
        cluster.make_people_admins()
        set_secret(node, "by-0-7")
        backups = [download(cluster, "first")]
        restart(node)
        renew(cluster)
        assert b"OLDER KEYS" in key_of(node).read_bytes()
        assert b"PRIVATE KEY" in subprocess.check_output(["openssl", "pkey", "-in", key_of(node)])
        restart(node, old_node)
        assert not name_unreadable(node)
        restart(node)
        raise_level(cluster)
        set_secret(node, "at-level-8")
        backups.append(download(cluster, "second"))
        renew(cluster)
        for backup in backups:
            node.stop()  # all is lost but the newest key
            shutil.rmtree(node.data)
            restore(node, backup)
            assert b"PASSWORD" in node.ask("GET", "/v1/settings/by-0-7").body and not name_unreadable(node)
        assert "looks for the authority" not in node.log() and ask_to_renew(cluster).status == 200
        trust_the_new_one(cluster)
        restart(node)
        assert not name_unreadable(node)


def test_renewal_that_would_lose_secrets_is_refused() -> None:
    """The node has an outdated key. It first looks for the right one for half a minute."""
    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]
        cluster.make_people_admins()
        key, certificate, admin = key_of(node).read_bytes(), cluster.security.authority.read_bytes(), cluster.security.admin
        renew(cluster)
        set_secret(node, "shop")
        node.stop()
        key_of(node).write_bytes(key)
        cluster.security.authority.write_bytes(certificate)
        cluster.security.admin = admin
        restart(node)
        answer = wait_for("a verdict", lambda: (answer := ask_to_renew(cluster)).status != 503 and answer, 30 + PATIENCE_S)
        assert answer.status == 409 and "--despite secrets" in answer.json()["detail"], answer
        assert name_unreadable(node) and key_of(node).read_bytes() == key
        run(cluster, *RENEW, "--despite", "secrets")
        trust_the_new_one(cluster)


def test_retired_key_is_removed_at_the_start() -> None:
    """The files are as a kill leaves them, just after the new key and the old one have changed places."""
    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]
        retired = key_of(node).read_bytes()
        renew(cluster)
        node.stop()
        key_of(node).with_suffix(".key.fresh").write_bytes(retired)
        restart(node)
        assert not [path for path in key_of(node).parent.rglob("*") if path.is_file() and path.read_bytes() == retired]


if __name__ == "__main__":
    main(globals())
