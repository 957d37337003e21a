"""Nodes as `autonomyd init` and `join` make them: invitations that are used, raced for and ended, and the runbook "Go back"."""
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import time

os.environ["AUTONOMY_SECURITY"] = "on"

# pylint: disable=wrong-import-position
from support.edge import Archive, Host, manifest  # noqa: E402
from support.harness import BIN, PEOPLE, ROOT, UNHURRIED, Cluster, Node, cli, cli_env, main, wait_for  # noqa: E402
from services.recipes import accepts  # noqa: E402

Run = subprocess.CompletedProcess[str]
RUNBOOK = (ROOT / "docs/runbooks/backup-restore.md").read_text()
SUDO = "sudo -u autonomy "


def autonomyd(*arguments: object, code: int | None = 0) -> Run:
    run = subprocess.run([str(BIN / "autonomyd"), *map(str, arguments)], capture_output=True, text=True, timeout=60, check=False)
    assert code is None or run.returncode == code, run
    return run


def join_words(printed: str) -> list[str]:
    """Invitation, pin and URL."""
    found = re.search(r"--invitation \S+ +--pin \S+ +\S+", printed.replace("\\\n", ""))
    assert found, printed
    return found[0].split()


def invite(node: Node, *arguments: str) -> list[str]:
    run = autonomyd("invite", "--dir", node.folder, *arguments)
    assert not run.stderr, run
    return join_words(run.stdout)


def set_up(node: Node, verb: str, *words: object) -> str:
    """Its configuration, with the keys inside the data folder as on a real host."""
    run = autonomyd(verb, "--dir", node.folder, "--data-dir", node.data, "--name", node.name, "--host", "127.0.0.1",
                    "--api-port", node.port, "--wire-port", node.wire_port, *words)
    node.config = node.folder / "autonomyd.yaml"
    with node.config.open("a") as config:
        config.writelines(f"{name}: {value}\n" for name, value in UNHURRIED.items())
    return run.stdout


def install(cluster: Cluster) -> list[str]:
    """As docs/install.md says: the one invitation that init prints serves the two other nodes. @return its words"""
    first = cluster.nodes[0]
    words = join_words(set_up(first, "init", "--authority", cluster.security.authority.with_suffix(".key")))
    first.start()
    cluster.wait_leader()
    for node in cluster.nodes[1:]:
        set_up(node, "join", *words)
    first.stop()  # the cluster's `with` starts them all
    return words


def try_join(cluster: Cluster, name: str, words: list[str], code: int | None = 0) -> Run:
    """A host that only fetches the authority."""
    folder = cluster.folder / name
    run = autonomyd("join", "--dir", folder, "--data-dir", folder / "data", "--name", name, "--host", "127.0.0.1", *words, code=code)
    assert (folder / "data/security/authority.key").exists() == (run.returncode == 0), run
    return run


def one_of_a_race_wins(cluster: Cluster) -> None:
    words = invite(cluster.nodes[1])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = list(pool.map(lambda node: try_join(cluster, f"via-{node.name}", [*words[:-1], node.url], None), cluster.nodes))
    assert sorted(run.returncode for run in runs) == [0, 1, 1], runs
    assert all("used up (by via-n" in run.stderr for run in runs if run.returncode), runs
    assert not list(cluster.folder.glob("via-*/join.key"))


def interrupted_join_is_repeated(cluster: Cluster) -> None:
    """It has used the invitation when it finds that it can't write its configuration."""
    words, in_the_way = invite(cluster.nodes[0]), cluster.folder / "cut/autonomyd.yaml"
    in_the_way.mkdir(parents=True)
    assert try_join(cluster, "cut", words, None).returncode != 0
    twin = cluster.folder / "twin"
    assert "used up (by cut at" in autonomyd("join", "--dir", twin, "--data-dir", twin / "data", "--name", "cut", "--host", "127.0.0.1",
                                             *words, code=1).stderr
    in_the_way.rmdir()
    try_join(cluster, "cut", words)


def all_are_ended(cluster: Cluster) -> None:
    words = invite(cluster.nodes[0], "--nodes", "3", "--for", "1d")
    said = autonomyd("invite", "--dir", cluster.nodes[2].folder, "--end-all", "--reason", "pasted into a chat").stdout
    query = said.splitlines()[0].split(": autonomy ")[1]
    assert "auth.host.joined" in query and "auth.invitation.used" in cli(cli_env(cluster), *query.split()).stdout, said
    assert "was ended" in try_join(cluster, "late", words, 1).stderr
    try_join(cluster, "late", invite(cluster.nodes[2]))
    trail = cli(cli_env(cluster), "audit", "query", "--event-type", "auth.invitations.ended", "--output", "json").stdout
    assert "admin-token@n3" in trail and "pasted into a chat" in trail, trail


def no_leader_is_said(cluster: Cluster) -> None:
    for node in cluster.nodes[1:]:
        node.kill()
    first = cluster.nodes[0]
    wait_for("the loss of the quorum", lambda: "no quorum" in first.ask("PUT", "/v1/flags/PROMPT_MODE?timeout=1s", {"value": "a"}).body.decode())
    words = invite(first)
    assert "needs a leader" in try_join(cluster, "patient", words, 3).stderr
    assert "may still be good" in autonomyd("invite", "--dir", first.folder, "--end-all", code=3).stderr
    assert "n2 can't be asked" in autonomyd("invite", "--dir", cluster.nodes[1].folder).stderr
    cluster.nodes[1].start()
    cluster.wait_ready()
    try_join(cluster, "patient", words)


def test_invitations() -> None:
    cluster = Cluster()
    first = install(cluster)
    with cluster:
        assert "used up (by n" in try_join(cluster, "third", first, 1).stderr
        one_of_a_race_wins(cluster)
        interrupted_join_is_repeated(cluster)
        all_are_ended(cluster)
        no_leader_is_said(cluster)


# --- the runbook ---

def as_printed(begin: str, code: int = 0, **variables: object) -> Run:
    """Runs the runbook's line that begins so, for the node with the configuration AUTONOMY_CONFIG_FILE."""
    line = next(line.removeprefix(SUDO) for line in RUNBOOK.splitlines() if line.startswith(SUDO + begin))
    words = [str(variables[word[1:]]) if word.startswith("$") else word for word in shlex.split(line)]
    return autonomyd(*words[1:], "--config", variables["AUTONOMY_CONFIG_FILE"], code=code)


def status_of(node: Node, token: str) -> int:
    return int(node.ask("GET", "/v1/whoami", None, {"Authorization": f"Bearer {token}"}).status)


def go_back(cluster: Cluster, backup: str) -> None:
    """Restored on n2. n1, whose configuration names no other node, rejoins; the data folder of n3 is moved away."""
    first, restored, moved = cluster.nodes
    cluster.wait_equal()
    rejoin = {"RESTORED_URL": restored.url, "AUTONOMY_CONFIG_FILE": first.config}
    as_printed("autonomyd recover rejoin", 3, **rejoin)  # it still runs
    for node in cluster.nodes:
        node.stop()
    as_printed("autonomyd backup restore", BACKUP=backup, AUTONOMY_CONFIG_FILE=restored.config)
    assert "start the node at" in as_printed("autonomyd recover rejoin", 3, **rejoin).stderr
    restored.start()
    cluster.wait_leader()
    autonomyd("recover", "rejoin", restored.url, "--config", first.config, code=1)
    assert (first.data / "log").exists() and not (first.data / "rejoin").exists()
    as_printed("autonomyd recover rejoin", **rejoin)
    assert len(list(first.data.glob("archived-*/log"))) == 1 and not (first.data / "log").exists()
    first.start()
    before = moved.data.rename(moved.folder / "data.before")
    assert "copy its folder `security` back" in autonomyd("--config", moved.config, code=1).stderr
    shutil.copytree(before / "security", moved.data / "security")
    moved.start()
    cluster.wait_ready()


def add_host(cluster: Cluster) -> Host:
    script = cli(cli_env(cluster), "fleet", "add", "web-1").stdout
    token = cluster.folder / "web-1.token"
    token.write_text(re.findall(r"echo '(\S+ sha256:\S+)'", script)[0] + "\n")
    return Host([node.url for node in cluster.nodes], token_file=str(token))


def publish(cluster: Cluster, host: Host, version: str) -> pathlib.Path:
    """@return what the host has once it has got it"""
    archive = Archive(host.folder, manifest(f"tools-{version}", version))
    artifact = {"name": f"tools-{version}", "version": version, "url": f"file://{archive.path}", "sha256": archive.sha256}
    plan = {"plan_id": f"p-{version}", "artifact": artifact, "stages": [{"stage_id": "all", "target": {"percent": 100}}], "publish": True}
    answer = cluster.client().change("POST", "/v1/rollouts", plan)
    assert answer.status == 201, answer
    return host.artifact(f"tools-{version}") / "current"


def host_is_adopted(cluster: Cluster, host: Host, old_cluster: str) -> None:
    env, command = cli_env(cluster), f'autonomy fleet adopt {old_cluster} --reason "restored from a backup"'
    assert command.replace(old_cluster, '"$OLD_CLUSTER_ID"') in RUNBOOK
    wait_for("fleet status to name the command", lambda: command in cli(env, "fleet", "status").stdout)
    assert json.loads(cli(env, "fleet", "status", "--output", "json").stdout)["to_adopt"] == [{"cluster_id": old_cluster, "hosts": 1}]
    installed = publish(cluster, host, "2")
    wait_for("the plan to name it", lambda: command in cli(env, "rollout", "plan", "describe", "p-2").stdout)
    wait_for("the reason of its stall to name it",
             lambda: json.dumps(command)[1:-1].encode() in cluster.nodes[0].ask("GET", "/v1/rollouts/stuck?threshold_seconds=1").body)
    assert not installed.exists()
    cli(env, *shlex.split(command)[1:])
    assert "adopt" not in cli(env, "fleet", "status").stdout
    wait_for("the host to follow", installed.exists)


def test_go_back_on_three_nodes() -> None:
    cluster = Cluster()
    install(cluster)
    with cluster:
        env, leader = cli_env(cluster), cluster.wait_leader()
        for person in PEOPLE:
            assert leader.ask("PUT", f"/v1/roles/{person}/admin", {"reason": "r"}).status == 200
        stolen = cluster.security.issue(leader, "bob")
        backup = json.loads(cli(env, "ha", "backup", "create", "--output", "json").stdout)["path"]
        cli(env, "access", "token", "revoke", "bob", "--reason", "stolen")
        today = json.loads(cli(env, "access", "token", "issue", "carol", "--reason", "new", "--output", "json").stdout)["token"]
        ended = invite(leader)
        autonomyd("invite", "--dir", leader.folder, "--end-all")
        used, unused = invite(leader), invite(leader)
        try_join(cluster, "n4", used)
        with add_host(cluster) as host:
            wait_for("the host to follow this cluster", publish(cluster, host, "1").exists)
            old_cluster = leader.status()["cluster_id"]
            go_back(cluster, backup)
            for node in cluster.nodes:
                assert (status_of(node, today), status_of(node, stolen)) == (200, 401)
                assert node.ask("GET", "/v1/rollouts/p-1").status == 404
            assert "was ended" in try_join(cluster, "n5", ended, 1).stderr and "used up" in try_join(cluster, "n5", used, 1).stderr
            try_join(cluster, "n5", unused)
            host_is_adopted(cluster, host, old_cluster)


def follow_section_5(cluster: Cluster, has_key: bool) -> tuple[dict[str, str], str]:
    """Runs its block on n1, whose folder stands in for the machine. @return the environment of the person who has logged in, and the output"""
    node, said = cluster.nodes[0], ""
    env = {"HOME": str(node.folder), "AUTONOMY_ASSUME_YES": "1", "AUTONOMY_TIMEOUT": "30s", "PATH": f"{BIN}:{os.environ['PATH']}"}
    shutil.copy(cluster.security.authority.with_suffix(".key"), cluster.folder / "authority.key")
    for line in RUNBOOK.split("## 5. ")[1].split("```")[1].splitlines()[1:]:
        line = re.sub(r"sudo (-u autonomy )?|-o autonomy |/var/tmp/", "", line)
        if line.startswith("autonomyd init"):
            set_up(node, "init", *(["--authority", cluster.folder / line.split("--authority ")[1]] if has_key else []))
        elif line.startswith("systemctl"):
            node.start()
            wait_for("the node", lambda: accepts("127.0.0.1", node.port))
        else:
            line = line.replace("--confirm", f"--confirm --config {node.config}").replace("admin-token", f"admin-token --dir {node.folder}")
            said += subprocess.check_output(["bash", "-eo", "pipefail", "-c", line], env=env, cwd=cluster.folder, text=True)
    return env, said


def check_total_loss(has_key: bool) -> None:
    cluster = Cluster()
    install(cluster)
    with cluster:
        env, leader = cli_env(cluster), cluster.wait_leader()
        for person in *PEOPLE, "you@example.com":
            assert leader.ask("PUT", f"/v1/roles/{person}/admin", {"reason": "r"}).status == 200
        with add_host(cluster) as host:
            cli(env, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false")
            cli(env, "backup", "download", str(cluster.folder / "Mon.tar"))
            cli(env, "flags", "set", "cart", "false", "--reason", "it pays twice")
            wait_for("the flag", lambda: read_cart(host) is False)
            for node in cluster.nodes:
                node.kill()
                shutil.rmtree(node.folder)
                node.folder.mkdir()
            env, _ = follow_section_5(cluster, has_key)
            if not has_key:
                script = cli(env, "fleet", "add", "web-1").stdout
                (cluster.folder / "web-1.token").write_text(re.findall(r"echo '(\S+ sha256:\S+)'", script)[0] + "\n")
            cli(env, "artifact", "policy", "list")
            wait_for("the lost flag", lambda: time.sleep(1) or "cart" in cli(env, "fleet", "adopt", "--dry-run", check=False).stdout)
            cli(env, "fleet", "adopt", "--reason", "recovered")
            words = invite(cluster.nodes[0], "--nodes", "2")
            for node in cluster.nodes[1:]:
                set_up(node, "join", *words)
                node.start()
                cli(env, "wait", "settled", "--nodes", node.name)
            assert read_cart(host) is False
            cli(env, "fleet", "adopt", "--accept-flags", "--reason", "it was fixed")
            wait_for("the host to follow", lambda: read_cart(host))


def read_cart(host: Host) -> object:
    return host.ask("/ofrep/v1/evaluate/flags/cart", {})[1].get("value")


def test_everything_is_lost() -> None:
    check_total_loss(has_key=True)


def test_everything_is_lost_and_the_key_too() -> None:
    check_total_loss(has_key=False)


if __name__ == "__main__":
    main(globals())
