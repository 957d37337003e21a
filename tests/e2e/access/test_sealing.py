"""Stored secrets through a raise, restores, renewals and a key that is encoded again: backups lose them, and the cluster doesn't."""
import functools
import hashlib
import hmac
import json
import pathlib
import shutil
import subprocess
import urllib.parse
import uuid
from typing import Any

from support.backup_search import CURRENT, download, read_backup, read_files
from support.harness import BIN, ROOT, Answer, Cluster, Node, Security, cli, cli_env, main, wait_for
from external.issuer import Provider, base64url, sign_in
from support.network import free_port
from support.released import last_released
from rollout.test_release import run
from trail.test_alerts import Receiver

PATH, SIGNING, ROUTING, CLIENT = "/T0KEN-of-the-chat", "a-secret-that-signs", "R0UTING-" + "k" * 24, "local-test-secret"
SECRETS = {PATH, SIGNING, ROUTING, CLIENT}
UNREADABLE = {"target_unreadable", "issuer_unreadable", "secrets_lost"}


class Secrets:
    """A cluster's chat, pager and issuer."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.receiver, self.rounds = cluster, Receiver(), 0

    @functools.cached_property
    def provider(self) -> Provider:
        return Provider(self.cluster.folder, free_port())

    def write(self, text: str) -> pathlib.Path:
        (file := self.cluster.folder / "secret").write_text(text + "\n")
        return file

    def add_targets(self) -> None:
        run(self.cluster, "alerts", "targets", "add", "chat", "--url", self.receiver.url(PATH), "--secret-file", self.write(SIGNING))
        run(self.cluster, "alerts", "targets", "add", "pager", "--url", self.receiver.url("/pager"), "--form", "pagerduty",
            "--topics", "incident,quorum", "--secret-file", self.write(ROUTING))

    def add_issuer(self) -> None:
        run(self.cluster, "access", "issuer", "add", "sso", "--url", self.provider.url, "--client-id", "web", "--domain", "example.com",
            "--client-secret-file", self.write(CLIENT))
        run(self.cluster, "access", "assign", "ann@example.com", "--role", "viewer")

    def raise_alert(self) -> str:
        self.rounds += 1
        title = f"round {self.rounds}."
        assert self.cluster.client().change("POST", "/v1/incidents", {"title": title}).status == 201
        return title

    def wait_heard(self, text: str) -> None:
        def find(path: str) -> Any:
            return next((heard for heard in list(self.receiver.heard.get(path, [])) if text.encode() in heard[1]), None)
        headers, body = wait_for(f"{text} in the chat", lambda: find(PATH))
        assert headers["X-Autonomy-Signature"] == "sha256=" + hmac.new(SIGNING.encode(), body, "sha256").hexdigest()
        assert json.loads(wait_for(f"{text} at the pager", lambda: find("/pager"))[1])["routing_key"] == ROUTING

    def log_in(self, node: Node) -> Answer:
        verifier, redirect = "v" * 43, "http://127.0.0.1:8250/callback"
        query = {"client_id": "web", "redirect_uri": redirect, "response_type": "code", "scope": "openid email groups",
                 "code_challenge_method": "S256", "code_challenge": base64url(hashlib.sha256(verifier.encode()).digest())}
        back = sign_in(f"{self.provider.url}/auth?{urllib.parse.urlencode(query)}", "ann")
        code = urllib.parse.parse_qs(back.split("?")[1])["code"][0]
        answer: Answer = node.ask("POST", "/v1/login/sso", {"code": code, "code_verifier": verifier, "redirect_uri": redirect})
        return answer

    def check_all_work(self) -> None:
        self.wait_heard(self.raise_alert())
        assert (answer := self.log_in(self.cluster.wait_leader())).status == 200, answer
        assert not name_unreadable(self.cluster.wait_leader())

    def find_in_backup(self) -> set[str]:
        return find_secrets(b"".join(read_backup(download(self.cluster, uuid.uuid4().hex)).values()))

    def wait_sealed(self) -> None:
        """The very first backup that has them sealed must not have their earlier values."""
        def read_sealed() -> bytes:
            places = read_backup(download(self.cluster, uuid.uuid4().hex))
            return b"" if find_secrets(places[CURRENT]) else b"".join(places.values())
        assert not find_secrets(wait_for("the sealing", read_sealed))


def find_secrets(text: bytes) -> set[str]:
    return {secret for secret in SECRETS if secret.encode() in text}


def name_unreadable(node: Node) -> dict[str, str]:
    rows = wait_for("its status", lambda: node.look("/v1/attention")).json()["items"]
    return {row["id"]: json.dumps(row) for row in rows if row["condition"] in UNREADABLE}


def cluster_of_0_7(nodes: int) -> Cluster:
    cluster = Cluster(nodes, secure=True)
    for node in cluster.nodes:
        node.program = last_released(version="0.7.0")
    return cluster


def restart(node: Node, program: Any = "autonomyd") -> None:
    node.stop()
    node.program = program
    node.start()
    node.cluster.wait_ready()


def raise_level(cluster: Cluster) -> None:
    wait_for("the raise", lambda: cluster.client().change("POST", "/v1/ha/level", {"level": 8, "reason": "test"}).status == 200)


def key_of(node: Node) -> pathlib.Path:
    return node.folder / "security/authority.key"


def encode_again(node: Node) -> None:
    key_of(node).write_bytes(subprocess.check_output(["openssl", "pkey", "-in", key_of(node)]))


def renew(cluster: Cluster) -> None:
    before = cluster.security.authority.read_text()
    run(cluster, "access", "renew-authority")
    shown = [node.folder / "security/authority.pem" for node in cluster.nodes]
    wait_for("the new authority", lambda: all(file.read_text() != before for file in shown))
    shutil.copy(shown[0], cluster.security.authority)
    shutil.copy(key_of(cluster.nodes[0]), cluster.security.authority.with_suffix(".key"))
    cluster.security.admin = cluster.security.run("admin-token").stdout.split()[0]


def restore(node: Node, file: pathlib.Path) -> str:
    node.stop()
    said = subprocess.check_output([BIN / "autonomyd", "backup", "restore", file, "--config", node.config, "--confirm"], text=True)
    node.start()
    node.cluster.log_in_again()
    return said


def change_of(password: str, **more: Any) -> dict[str, Any]:
    return {"values": [{"name": "PASSWORD", "value": password, "secret": True}], "reason": "test", **more}


def set_secret(node: Node, artifact: str) -> None:
    assert (answer := node.ask("POST", f"/v1/settings/{artifact}", change_of("right"))).status == 201, answer
    wait_for("the change's end", lambda: b'"completed"' in node.ask("GET", f"/v1/restarts/{artifact}").body)


def test_raise_seals_what_is_stored_and_no_alert_is_lost() -> None:
    with cluster_of_0_7(3) as cluster, (secrets := Secrets(cluster)).provider:
        cluster.make_people_admins()
        secrets.add_issuer()
        for node in cluster.nodes[:2]:
            restart(node)
        secrets.add_targets()  # through a new node, and the old one must read them
        cluster.wait_equal()
        restart(cluster.nodes[2])
        assert secrets.find_in_backup() == SECRETS
        secrets.receiver.answers[PATH] = 503, {}
        waiting, leader = secrets.raise_alert(), cluster.wait_leader()
        raise_level(cluster)
        leader.kill()
        cluster.wait_leader(other_than=leader)
        restart(leader)
        secrets.wait_sealed()
        secrets.receiver.heard.pop(PATH, None)
        secrets.receiver.answers.clear()
        secrets.wait_heard(waiting)
        secrets.check_all_work()
        renew(cluster)
        for node in cluster.nodes:
            restart(node)
        secrets.check_all_work()
        assert not secrets.find_in_backup()
        cluster.wait_equal()
        last = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        for node in set(cluster.nodes) - {last}:
            node.kill()
        secrets.wait_heard("autonomy.quorum.lost")


def test_restore_of_an_older_backup_is_sealed_too() -> None:
    with cluster_of_0_7(1) as cluster, (secrets := Secrets(cluster)).provider:
        node = cluster.nodes[0]
        cluster.make_people_admins()
        secrets.add_targets()
        secrets.add_issuer()
        set_secret(node, "shop")
        old, first_key, first_authority = download(cluster, "old"), key_of(node).read_bytes(), cluster.security.authority.read_bytes()
        restart(node)
        raise_level(cluster)
        renew(cluster)
        assert "Mind" not in restore(node, old)
        assert node.record()["level"] == 8
        secrets.wait_sealed()
        secrets.check_all_work()

        node.stop()  # all is lost but the first key, which a tool has encoded again
        shutil.rmtree(node.data)
        key_of(node).write_bytes(first_key)
        encode_again(node)
        cluster.security.authority.write_bytes(first_authority)
        shutil.copy(key_of(node), cluster.security.authority.with_suffix(".key"))
        cluster.security.admin = cluster.security.run("admin-token").stdout.split()[0]
        assert "decrypted" not in restore(node, old)
        assert node.record()["level"] == 7
        secrets.check_all_work()
        raise_level(cluster)
        secrets.wait_sealed()
        secrets.check_all_work()


def test_new_secrets_reach_no_disk_and_lost_ones_are_named() -> None:
    with Cluster(1, secure=True) as cluster, (secrets := Secrets(cluster)).provider:
        node = cluster.nodes[0]
        cluster.make_people_admins()
        secrets.add_targets()
        secrets.add_issuer()
        secrets.check_all_work()
        assert not find_secrets(read_files(node.data)) and b"round 1." in read_files(node.data)
        check_refusals_and_previews(node)
        file = download(cluster, "backup")

        node.stop()
        shutil.rmtree(node.data)
        shutil.rmtree(node.folder / "security")
        other = Security(cluster.folder / "other")
        other.tokens = cluster.security.tokens
        node.security = cluster.security = other
        node.configure()
        said = restore(node, file)
        assert all(f"{who} can't be decrypted" in said for who in ("Alert target chat", "Alert target pager", "Issuer sso")), said
        rows = name_unreadable(node)
        assert rows.keys() == {"target/chat", "target/pager", "issuer-secret/sso"}, rows
        assert "--form pagerduty --secret-file FILE --topics incident,quorum" in rows["target/pager"]
        assert "Alert target pager gets no alerts" in cli(cli_env(cluster), "status", check=False).stdout
        assert "can't decrypt" in cli(cli_env(cluster), "alerts", "targets", "test", "chat", check=False).stderr
        assert b"can't decrypt the client secret" in secrets.log_in(node).body
        backup_id = json.loads(run(cluster, "backup", "create", "--output", "json"))["backup_id"]
        said = run(cluster, "backup", "restore", backup_id, "--confirm")
        assert "Alert target pager can't be decrypted" in said and "Issuer sso" in said, said

        waiting = secrets.raise_alert()
        node.wait_logged("can't decrypt its URL")
        secrets.add_targets()
        secrets.add_issuer()
        secrets.wait_heard(waiting)
        secrets.check_all_work()


def check_refusals_and_previews(node: Node) -> None:
    path, body = "/v1/alerts/targets/other", {"url": "http://127.0.0.1:1/T0KEN", "topics": ["token"], "reason": "test"}
    for more, reason in (({"url": "http://127.0.0.1:1/T0KEN{"}, "url: holds a character"), ({"secret": "T0KEN"}, "secret"),
                         ({"url": "http://ann:T0KEN@127.0.0.1:1/"}, "password"), ({"sealed_secret": "00" * 73}, "only nodes encrypt"),
                         ({"form": "pagerduty", "secret": "T0KEN" * 7}, "32 characters")):
        answer = node.ask("PUT", path, {**body, **more})
        assert answer.status == 422 and reason in answer.json()["detail"] and b"T0KEN" not in answer.body, answer
    token = node.ask("POST", "/v1/preview", {"method": "PUT", "path": path, "body": body}).json()["token"]
    headers = {"X-Autonomy-Preview": token, "Idempotency-Key": "twice"}
    assert [node.ask("PUT", path, body, headers).status for _ in range(2)] == [201, 201]
    assert node.ask("DELETE", path, {"reason": "test"}).status == 200


def test_targets_are_sealed_once_every_node_has_security() -> None:
    with Cluster(2, secure=False) as cluster:
        secrets = Secrets(cluster)
        secrets.add_targets()
        secrets.wait_heard(secrets.raise_alert())
        assert secrets.find_in_backup() == SECRETS - {CLIENT}
        for node in cluster.nodes:
            node.stop()
        cluster.secure()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        secrets.wait_sealed()
        secrets.wait_heard(secrets.raise_alert())


def test_key_that_is_encoded_again_opens_every_secret() -> None:
    with cluster_of_0_7(3) as cluster:
        first, second, third = cluster.nodes
        cluster.make_people_admins()
        set_secret(first, "by-first")
        original = key_of(second).read_bytes()
        encode_again(second)
        restart(second, second.program)
        set_secret(second, "by-second")
        restart(third)
        set_secret(third, "by-third")
        assert [len(name_unreadable(node)) for node in (first, second)] == [1, 2], "0.7.0 opens what a node with the same file has sealed"
        restart(first)
        restart(second)
        wait_for("every node's report", lambda: first.ask("GET", "/v1/ha/level").json().get("possible") == 8)
        second.stop()  # the only node with its key misses the raise
        raise_level(cluster)
        restart(second)
        wait_for("each node to open them all", lambda: not any(map(name_unreadable, cluster.nodes)))
        set_secret(first, "at-level-8")
        key_of(second).write_bytes(original)
        encode_again(first)
        for node in first, second:
            restart(node)
        assert not any(map(name_unreadable, cluster.nodes))
        renew(cluster)
        for node in cluster.nodes:
            encode_again(node)
            restart(node)
        assert not any(map(name_unreadable, cluster.nodes))
        cluster.wait_equal()


def test_no_answer_tells_whether_a_guess_is_right() -> None:
    def guess(password: str, who: str = "tester", is_preview: bool = False, headers: Any = None, **more: Any) -> tuple[int, Any]:
        path, body = "/v1/settings/shop", change_of(password, **more)
        answer = node.ask("POST", *(("/v1/preview", {"method": "POST", "path": path, "body": body}) if is_preview else (path, body)),
                          {"X-Autonomy-Operator": f"{who}@example.com", **(headers or {})})
        return answer.status, {name: value for name, value in answer.json().items() if name not in ("request_id", "index", "audit_seq")}

    def check_alike(status: int, **how: Any) -> None:
        right, wrong = guess("right", **how), guess("wrong", **how)
        assert right == wrong and right[0] == status, (how, right, wrong)

    def set_with_cli(password: str, *words: str) -> str:
        return str(cli(cli_env(cluster), "settings", "set", "shop", "--secret", "PASSWORD", "--despite", "empty", "--reason", "test", *words,
                       stdin=password).stdout)

    with Cluster(1, secure=True) as cluster:
        node = cluster.nodes[0]
        cluster.make_people_admins()
        for who, grant in ("viewer", ["viewer"]), ("billing", ["operator", "--only", "rollout:billing"]):
            cluster.security.issue(node, f"{who}@example.com")
            run(cluster, "access", "assign", f"{who}@example.com", "--role", *grant)
        set_secret(node, "shop")
        assert set_with_cli("right", "--dry-run") == set_with_cli("wrong", "--dry-run")
        for who in "tester", "viewer", "billing":
            check_alike(200, who=who, is_preview=True)
        check_alike(403, who="viewer")
        check_alike(403, who="billing")
        check_alike(422, unset=["NOTHING"])
        check_alike(409, headers={"X-Autonomy-Preview": "0" * 32})

        assert set_with_cli("right").startswith("Nothing was changed") and json.loads(set_with_cli("right", "-o", "json"))["unchanged"]
        both = {"values": [*change_of("right")["values"], {"name": "POOL", "value": "2"}]}
        headers = {"Idempotency-Key": "twice", "X-Autonomy-Preview": guess("", is_preview=True, **both)[1]["token"]}
        first, again = (guess("", headers=headers, **both) for _ in range(2))
        assert first == again and first[1]["message"].endswith("sets POOL"), (first, again)
        wait_for("the change's end", lambda: b'"completed"' in node.ask("GET", "/v1/restarts/shop").body)

        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        check_alike(409)


def test_the_runbooks_copy_asks_for_a_token() -> None:
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        secrets, copy = Secrets(cluster), Node(cluster, 2)
        secrets.add_targets()
        backup_id = json.loads(run(cluster, "backup", "create", "--output", "json"))["backup_id"]
        run(cluster, "backup", "restore", backup_id, "--new-cluster", cluster.folder / "yesterday")
        printed = (ROOT / "docs/runbooks/backup-restore.md").read_text().split("autonomy-copy.yaml >/dev/null <<END\n")[1].split("END\n")[0]
        for example, value in {"$YESTERDAY": cluster.folder / "yesterday", ":9171": f":{copy.port}", ":9172": f":{copy.wire_port}",
                               "/var/lib/autonomy/security/authority.key": key_of(cluster.nodes[0])}.items():
            printed = printed.replace(example, str(value))
        copy.folder.mkdir()
        copy.config.write_text("".join(line for line in printed.splitlines(True) if not line.startswith(("security", "tls"))))
        cluster.nodes.append(copy)
        copy.start()
        assert copy.process.wait(60) != 0 and "set `security: on`" in copy.log(), copy.log()
        copy.config.write_text(printed)
        copy.start()
        wait_for("the copy", lambda: (copy.status() or {}).get("write_ready"))
        assert copy.ask("GET", "/v1/flags", None, {"Authorization": ""}).status == 401
        cluster.nodes.pop(0).stop()
        cli(cli_env(cluster), "flags", "list")
        run(cluster, "backup", "activate")
        secrets.wait_heard(secrets.raise_alert())


if __name__ == "__main__":
    main(globals())
