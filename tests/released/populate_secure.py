"""The part of populate.py that fills a cluster with security on: the files of tests/released/VERSION/secure."""
import contextlib
import json
import pathlib
import shutil
import time
from typing import Any

from support.edge import Archive
from support.harness import BIN, PEOPLE, Cluster, cli, cli_env, wait_for
from external.issuer import Signer
from support.released import ask, keep
from upgrade.released_hosts import end_hosts
from upgrade.released_secure import (CLIENT_ID, CLIENT_SECRET, ENVIRONMENTS, HOOK_PATH, HOOK_SECRET, OUTSIDE_URL, ROUTING_KEY, SECRETS, Hosts,
                                     Outside, pack_agent, sign_in, wait_secrets)
from fleet.test_agent_upgrades import build_of

ROLES = {"operator": ["operator"], "viewer": ["viewer"], "client": ["client"], "roleless": [], "revoked": ["admin"],
         "developer": ["operator", "--only", "rollout:*@env=staging", "--only", "flag:*@env=staging"]}  # no one is a responder
TRIAL_S = 60  # of an upgraded agent


def run(cluster: Cluster, *words: object, stdin: str | None = None) -> str:
    return str(cli(cli_env(cluster), *map(str, words), "--reason", "test data", stdin=stdin, timeout_s=180).stdout)


def read(cluster: Cluster, *words: object) -> Any:
    return json.loads(run(cluster, *words, "--output", "json"))


def write_secret(cluster: Cluster, text: str) -> pathlib.Path:
    path: pathlib.Path = cluster.folder / "secret"
    path.write_text(text + "\n")
    return path


def fill_access(cluster: Cluster) -> dict[str, str]:
    """Returns the tokens by their owners."""
    cluster.make_people_admins()
    tokens = {}
    for name, role in ROLES.items():
        tokens[name] = read(cluster, "access", "token", "issue", name)["token"]
        if role:
            run(cluster, "access", "assign", name, *role)
    run(cluster, "access", "token", "revoke", "revoked")
    run(cluster, "access", "issuer", "add", "okta", OUTSIDE_URL, "--client-id", CLIENT_ID, "--domain", "example.com",
        "--client-secret-file", write_secret(cluster, CLIENT_SECRET))
    run(cluster, "access", "assign", "okta:sre", "viewer")
    return {**tokens, "session": sign_in(cluster), **{name: cluster.security.tokens[name] for name in PEOPLE}}


def fill_alerts(cluster: Cluster) -> None:
    run(cluster, "alerts", "targets", "add", "chat", OUTSIDE_URL + HOOK_PATH, "--secret-file", write_secret(cluster, HOOK_SECRET))
    run(cluster, "alerts", "targets", "add", "pager", f"{OUTSIDE_URL}/pager", "--form", "pagerduty", "--topics", "kill-switch",
        "--labels", "env=prod", "--secret-file", write_secret(cluster, ROUTING_KEY))
    run(cluster, "flags", "define", "CART", "--type", "bool", "--default", "true", "--safe", "false")
    run(cluster, "kill-switch", "define", "cart", "--flags", "CART")


def set_secret(cluster: Cluster, artifact: str, environment: str, name: str, *words: str) -> None:
    scope = ["--labels", f"env={environment}"] if environment else []
    run(cluster, "settings", "set", artifact, *scope, "--secret", name, "--prove", "1s", *words, stdin=SECRETS[artifact, environment][name])


def invite(cluster: Cluster, environment: str) -> str:
    return str(read(cluster, "fleet", "invite", "web-*", "--labels", f"env={environment}")["invitation"])


def renew_authority(cluster: Cluster) -> None:
    shown = cluster.nodes[0].folder / "security/authority.pem"
    run(cluster, "access", "renew-authority")
    wait_for("the new authority", lambda: shown.read_text() != cluster.security.authority.read_text())
    shutil.copy(shown, cluster.security.authority)


def upgrade_agent(cluster: Cluster, hosts: Hosts, key: pathlib.Path) -> None:
    host, version = hosts["web-1"], ask(cluster.nodes[0], "/v1/hosts/web-1")["agent_version"]
    tarball = pack_agent(cluster.folder / "autonomy.tar.gz", version, "released", "${INSTALLED:-true}")  # its check gets no variables
    run(cluster, "fleet", "upgrade", tarball, "--sign", key, "--prove", "1s")
    wait_for("the end of its trial", (host.artifact("edged") / "proven").exists, 2 * TRIAL_S)
    assert build_of(host) == "released"


def fill_fleet(cluster: Cluster, hosts: Hosts) -> None:
    """Environments are declared after the scope without labels is set, since they would refuse it."""
    hosts.join("web-1", invite(cluster, "prod"))
    set_secret(cluster, "report", "", "SHARED", "--despite", "empty")
    run(cluster, "cluster", "set", "--environments", "env=prod,staging")
    set_secret(cluster, "shop", "prod", "BEFORE", "--despite", "empty")
    renew_authority(cluster)
    hosts.join("web-2", invite(cluster, "staging"))
    wait_for("both hosts", lambda: len(ask(cluster.nodes[0], "/v1/hosts")["items"]) == len(hosts))
    set_secret(cluster, "shop", "staging", "AFTER", "--despite", "empty")
    for name in "shop", "report":
        archive = Archive(cluster.folder, {"name": name, "version": "1", "worker": {"command": ["/bin/sleep", "infinity"]}})
        for scope in "env=staging", "env=prod":
            run(cluster, "release", archive.path, "--labels", scope, "--prove", "1s", "--wait")
    set_secret(cluster, "shop", "prod", "AFTER")


def keep_node_and_hosts(cluster: Cluster, hosts: Hosts, out: pathlib.Path, safe: pathlib.Path) -> None:
    """First all are killed. Then they start again, and stop after a backup."""
    node = cluster.nodes[0]
    for state in "killed", "stopped":
        for name, host in hosts.items():
            wait_secrets(host, ENVIRONMENTS[name])
        cluster.wait_settled()
        end_hosts(hosts.values(), state == "killed")
        keep(hosts.folder, out / f"hosts-{state}.tar.xz", *(f"{name}/{part}" for name in hosts for part in ("edged.token", "state")))
        if state == "killed":
            node.kill()
        else:
            run(cluster, "backup", "download", safe / "backup.tar", "--archives")
            run(cluster, "backup", "create")
            assert node.stop() == 0, node.log()[-2000:]
        keep(node.folder, out / f"{state}.tar.xz", "data", "security")
        if state == "killed":
            node.start()
            cluster.wait_ready()
            for name in ENVIRONMENTS:
                hosts.start(name)


def fill_secure(out: pathlib.Path) -> None:
    out.mkdir()
    signer = Signer()
    with Cluster(1, extra="reserve_bytes: 1MiB\n", secure=True) as cluster, Outside(signer, time.time()), contextlib.ExitStack() as stack:
        (safe := cluster.folder / "safe").mkdir()
        agent_key = json.loads(cli(cli_env(cluster), "artifact", "keygen", str(safe / "agent.key"), "--output", "json").stdout)["public_key"]
        hosts = Hosts(stack, cluster, agent_key, BIN / "edged")
        tokens = fill_access(cluster)
        fill_fleet(cluster, hosts)
        fill_alerts(cluster)
        upgrade_agent(cluster, hosts, safe / "agent.key")
        content = {"about": "Test data. These tokens, and the keys in the archives, protect nothing.", "tokens": tokens,
                   "invitation": invite(cluster, "prod"), "agent_key": agent_key, "issuer_keys": signer.keys}
        keep_node_and_hosts(cluster, hosts, out, safe)
        shutil.copy(cluster.nodes[0].folder / "security/authority.key", safe)
        (safe / "issuer.key").write_bytes(signer.pem)
        keep(safe, out / "safe.tar.xz")
    (out / "content.json").write_text(json.dumps(content, indent=1, sort_keys=True) + "\n")
