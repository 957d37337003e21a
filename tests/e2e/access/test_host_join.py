"""Hosts that join with an invitation, and set-up that is repeated, also after it was killed at each of its writes."""
import concurrent.futures
import hashlib
import itertools
import json
import os
import re
import subprocess

os.environ["AUTONOMY_SECURITY"] = "on"

# pylint: disable=wrong-import-position
from support.edge import Host  # noqa: E402
from support.harness import BIN, PEOPLE, Cluster, cli, cli_env, main, wait_for  # noqa: E402


def run(*words, code=0, stdin=""):
    ended = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=120, check=False, input=stdin)
    assert code in (None, ended.returncode) and "Sanitizer" not in ended.stderr, ended
    return ended


def ask(cluster, *words):
    return json.loads(cli(cli_env(cluster), *words, "--output", "json").stdout)


def invite(cluster, *options):
    return ask(cluster, "fleet", "invite", "--names", "web-*", "--labels", "role=web", "--reason", "r", *options)["invitation"]


def join_command(folder, name, *words):
    return BIN / "edged", "join", "--config", folder / "edged.yaml", "--name", name, *words


def join(cluster, name, *words, machine=None, code=0):
    ended = run(*join_command(cluster.folder / (machine or name), name, *words), code=code)
    return ended.stdout + ended.stderr


def footprint(folder):
    return {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in (folder, *folder.rglob("*"))}


def status_of(cluster, folder, path="/v1/whoami", body=None):
    token = (folder / "edged.token").read_text().split()[0]
    headers = {"Authorization": f"Bearer {token}", "X-Autonomy-Operator": "anonymous"}
    return cluster.wait_leader().ask("POST" if body else "GET", path, body, headers).status


def host_keeps_to_its_terms(cluster):
    invitation, host = invite(cluster, "--forget-after", "30m"), Host([], spread=True)
    own = f"# mine\r\nstate_dir: {host.state}"
    host.config.write_bytes(own.encode())
    run(*join_command(host.folder, "web-1", "--check"), code=1)
    run(*join_command(host.folder, "web-1", "--invitation-file", "-"), stdin=f'\ufeff"{invitation}"\r\n')
    assert host.config.read_bytes().startswith(own.encode()) and (host.folder / "edged.token").stat().st_mode & 0o777 == 0o600
    before = footprint(host.folder)
    for again in invitation, "--check":
        assert run(*join_command(host.folder, "web-1", again)).stdout.startswith("unchanged:")
    for other in ("web-2", invitation), ("web-1", "--confine", invitation), ("web-1", with_other_pin(invitation)):
        assert "nothing was changed" in run(*join_command(host.folder, *other), code=1).stderr
    assert footprint(host.folder) == before
    edited, count = re.subn('"role": "web"', '"role": "db", "ring": "canary"', host.config.read_text())
    host.config.write_text(edited)
    with host:
        (row,) = wait_for("the host", lambda: ask(cluster, "fleet", "list"))
        assert count == 1 and row["labels"] == {"role": "web"}, row
        assert "has a host web-1" in join(cluster, "web-1", invitation, code=1)
        assert (status_of(cluster, host.folder), status_of(cluster, host.folder, "/v1/invitations/hosts")) == (200, 403)
        assert status_of(cluster, host.folder, "/v1/renewal", {"digest": hashlib.sha256(b"next").hexdigest()}) == 201
    tokens = [row for row in ask(cluster, "access", "token", "list") if row["principal"] == "host:web-1"]
    assert [(row["forget_after_ms"], row["labels"]) for row in tokens] == [(1800000, {"role": "web"})] * 2, tokens


def with_other_pin(invitation):
    return re.sub(r"sha256:\w+", "sha256:" + "0" * 64, invitation)


def mistakes_use_nothing_up(cluster):
    invitation = invite(cluster, "--hosts", "1")
    assert "named web-*" in join(cluster, "db-1", invitation, machine="web-2", code=1)
    assert "nothing was sent" in join(cluster, "web-2", with_other_pin(invitation), code=3)
    assert "incomplete" in join(cluster, "web-2", invitation[:100], code=1)
    config = cluster.folder / "web-2/edged.yaml"
    for wrong in "jornal: true", '{"journal": true}', "urls: [https://127.0.0.1:1]":
        config.write_text(wrong)
        assert str(config) in join(cluster, "web-2", invitation, code=1)
    config.write_text("# only a comment")
    join(cluster, "web-2", "--confine", invitation)
    assert "\nconfine: true\n" in config.read_text()
    assert "used up" in join(cluster, "web-3", invitation, code=1)
    assert re.search("role=web +never +1 of 1", cli(cli_env(cluster), "fleet", "invitations", "list").stdout)


def a_name_has_one_machine(cluster):
    invitation = invite(cluster)
    commands = [join_command(cluster.folder / f"via-{node.name}", "web-4", re.sub("https:.*", node.url, invitation)) for node in cluster.nodes]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda words: run(*words, code=None).returncode, commands)) == [0, 1, 1]
    join(cluster, "web-5", invite(cluster, "--forget-after", "2s"))
    join(cluster, "web-5", "--wait", "1m", invitation, machine="successor")
    assert [status_of(cluster, cluster.folder / name) for name in ("web-5", "successor")] == [401, 200]


def run_advice(cluster: Cluster, said: str) -> None:
    for command in re.findall(r"autonomy (fleet remove .* REASON)", said):
        cli(cli_env(cluster), *command.split())


def advice_frees_a_name_and_evicts_strangers(cluster: Cluster) -> None:
    made = ask(cluster, "fleet", "invite", "--names", "*", "--reason", "r")
    run_advice(cluster, join(cluster, "web-1", made["invitation"], code=1))
    for name in "web-1", "lurker":  # the second one never reports
        join(cluster, name, made["invitation"])
    assert status_of(cluster, cluster.folder / "web-1", "/v1/hosts/web-1/sync", {"labels": {}, "artifacts": []}) == 200
    wait_for("the host", lambda: ask(cluster, "fleet", "list"))
    run_advice(cluster, cli(cli_env(cluster), "fleet", "invitations", "revoke", made["invitation_id"], "--reason", "r").stderr)
    assert [status_of(cluster, cluster.folder / name) for name in ("web-1", "lurker", "web-2")] == [401, 401, 200]
    assert not ask(cluster, "fleet", "list")


def test_hosts_join_on_the_terms_of_their_invitation():
    with Cluster(3) as cluster:
        for person in PEOPLE:
            assert cluster.wait_leader().ask("PUT", f"/v1/roles/{person}/admin", {"reason": "r"}).status == 200
        host_keeps_to_its_terms(cluster)
        mistakes_use_nothing_up(cluster)
        a_name_has_one_machine(cluster)
        advice_frees_a_name_and_evicts_strangers(cluster)
        made = ask(cluster, "fleet", "invite", "--names", "*", "--reason", "r")
        next(node for node in cluster.nodes if node.url == made["invitation"].split(",")[2]).kill()
        join(cluster, "web-6", "--wait", "1m", made["invitation"])
        assert ask(cluster, "fleet", "invitations", "revoke", made["invitation_id"], "--reason", "r")["joined"] == 1
        assert "was revoked" in join(cluster, "web-7", "--wait", "1h", made["invitation"], code=1)


def killed_at_each_sync(cluster, label, command_for):
    """Yields the folder of each attempt, after it was killed and repeated."""
    for number in itertools.count(1):
        folder = cluster.folder / f"{label}-{number}"
        command = command_for(folder)
        first = run("strace", "-E", "ASAN_OPTIONS=detect_leaks=0", "-e", "trace=fsync", "-e", f"inject=fsync:signal=KILL:when={number}",
                    *command, code=None)
        if first.returncode == 0:
            assert number > 4 and not first.stdout.startswith("unchanged:"), first
            return
        assert first.returncode == -9, first
        run(*command)
        before = footprint(folder)
        assert run(*command).stdout.startswith("unchanged:") and footprint(folder) == before
        yield folder


def test_a_set_up_that_was_killed_is_finished_by_repeating_it():
    """Each invitation serves one machine, so a repeat fails if the cluster takes it for another one."""
    def node_command(folder, verb="init", *words):
        return (BIN / "autonomyd", verb, "--if-needed", "--dir", folder, "--data-dir", folder / "data",
                "--name", "n9", "--host", "127.0.0.1", *words)

    def node_invitation():
        return re.search(r"--invitation.*", cluster.security.run("invite").stdout.replace("\\\n", ""))[0].split()

    with Cluster(1) as cluster:
        (cluster.security.folder / "autonomyd.yaml").write_text(cluster.nodes[0].config.read_text())
        for folder in killed_at_each_sync(cluster, "web", lambda folder: join_command(folder, folder.name, invite(cluster, "--hosts", "1"))):
            assert status_of(cluster, folder) == 200 and not (folder / "edged.token.joining").exists()
            assert f"host {folder.name}, 1 URLs" in run(BIN / "edged", "--check-config", "--config", folder / "edged.yaml").stdout
        for folder in killed_at_each_sync(cluster, "join", lambda folder: node_command(folder, "join", *node_invitation())):
            assert run(BIN / "autonomyd", "pin", "--dir", folder).stdout.strip() in node_invitation() and not (folder / "data/found").exists()
        for folder in killed_at_each_sync(cluster, "init", node_command):
            assert (folder / "data/found").exists() and (folder / "data/security/authority.pem").exists()
        folder = cluster.folder / "init-1"
        before = footprint(folder)
        for other in ("init", "--name", "n8"), ("init", "--api-port", "1"), ("join", *node_invitation()):
            assert "another" in run(*node_command(folder, *other), code=1).stderr
        run(*(word for word in node_command(folder) if word != "--if-needed"), code=1)
        assert footprint(folder) == before


main(globals())
