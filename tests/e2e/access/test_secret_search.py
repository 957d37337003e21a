"""Sets and rotates every kind of secret, and searches each place that people and programs without the right can read.

SHOWN is no secret. It takes the same ways, and must be found in each place, so that a search can't pass by reading nothing.
"""
import contextlib
import itertools
import json
import pathlib
import re
import tarfile
from collections.abc import Iterator

from support.backup_search import download, read_backup, read_files
from support.edge import Archive, Host
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import enrol
from rollout.test_release import release, run
from trail.test_alerts import Receiver

SHOWN = "SHOWN-7f3a9c"
TARGETS = {"plain": ["--form", "cloudevents"], "chat": ["--form", "text", "--topics", "outage,kill-switch"],
           "pager": ["--form", "pagerduty"], "outages": ["--topics", "outage,kill-switch"]}
# Routes come from the node's OpenAPI document, so a new one is searched too. A parameter that isn't named here gets "1".
PARAMETERS = {"plan_id": ["shop-1"], "artifact": ["shop"], "host_id": ["web-1"], "node_id": ["web-1"], "stage_id": ["canary"],
              "name": ["DISABLE_NEW", "sso", "chat"], "key": ["DISABLE_NEW"], "issuer": ["sso"], "principal": ["job@example.com"]}
STREAMS = "/v1/events", "/ofrep/v1/events"  # the first is the trail; the other has no text
WORKER = 'until [ -e "$BROKEN" ]; do sleep 0.2; done; echo "last words: $PASSWORD $KEY" >&2; exit 1'


class Scene:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.node, self.receiver = cluster, cluster.nodes[0], Receiver()
        self.file, self.broken, self.port = cluster.folder / "shop.env", cluster.folder / "broken", free_port()
        self.secrets: set[str] = set()

    def make(self, kind: str) -> str:
        """As long as PagerDuty's keys are."""
        self.secrets.add(secret := f"hidden-{kind}-{len(self.secrets)}-".ljust(32, "x"))
        return secret

    def write(self, kind: str) -> pathlib.Path:
        (file := self.cluster.folder / "secret").write_text(self.make(kind))
        return file

    def set_proxy(self) -> None:
        self.node.stop()
        self.node.configure(f"outside:\n  proxy: http://ann:{self.make('proxy')}@127.0.0.1:{self.port}\n")
        self.node.start()
        self.cluster.wait_ready()

    def set_in_cluster(self) -> None:
        for name, words in TARGETS.items():
            url = self.receiver.url(f"/{name}/{self.make('path')}?k={self.make('query')}")
            run(self.cluster, "alerts", "targets", "add", name, "--url", url, "--secret-file", self.write("signing"), *words)
        run(self.cluster, "alerts", "targets", "add", "away", "--url", f"http://127.0.0.1:{self.port}/{self.make('path')}")
        run(self.cluster, "access", "issuer", "add", "sso", "--url", "https://sso.example", "--client-id", "web", "--domain", "example.com",
            "--client-secret-file", self.write("client"))  # only the proxy is asked, and it is down
        run(self.cluster, "settings", "set", "shop", "--secret", f"PASSWORD=@{self.write('setting')}", f"NOTE={SHOWN}", "--prove", "1s",
            "--despite", "empty")
        assert self.node.ask("GET", "/v1/whoami", None, {"Authorization": f"Bearer {self.issue('job')}"}).status == 200

    def issue(self, who: str) -> str:
        token: str = cli(cli_env(self.cluster), "access", "token", "issue", f"{who}@example.com", "--reason", "test").stdout.split()[0]
        self.secrets.add(token[4:])
        return token

    def set_in_file(self) -> None:
        self.file.write_text(f"KEY={self.make('file')}\n")

    def heard(self, target: str) -> bytes:
        """Without what the target gets in order to check the sender: its own URL, and PagerDuty's key."""
        events = [event for path in list(self.receiver.heard) if path.startswith(f"/{target}/") for event in self.receiver.events(path)]
        return json.dumps([{**event, "routing_key": None} for event in events]).encode()

    def read_routes(self, token: str) -> Iterator[tuple[str, bytes]]:
        for template, methods in self.node.ask("GET", "/openapi.json").json()["paths"].items():
            names = re.findall(r"{(\w+)}", template)
            for values in itertools.product(*(PARAMETERS.get(name, ["1"]) for name in names)) if "get" in methods else ():
                path = template.format(**dict(zip(names, values, strict=True)))
                if path not in STREAMS:
                    with contextlib.closing(self.node.connect()) as connection:  # ask() would repeat some as an admin
                        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
                        yield path, connection.getresponse().read()

    def read_stream(self, last_hash: str) -> bytes:
        with contextlib.closing(self.node.connect()) as connection:
            connection.request("GET", "/v1/events?last_event_id=0&status=true", headers=self.node.headers())
            return b"".join(itertools.takewhile(lambda line: last_hash.encode() not in line, connection.getresponse()))

    def read_bundle(self) -> bytes:
        """An admin's, which has the most."""
        bundle = self.cluster.folder / "bundle.tar.gz"
        cli(cli_env(self.cluster), "support-bundle", "generate", "--output", str(bundle), "--log-file", str(self.node.log_path),
            "--config-file", str(self.node.config))
        with tarfile.open(bundle) as files:
            return b"".join(file.read() for one in files if (file := files.extractfile(one)))

    def read_places(self, viewer: str) -> dict[str, bytes]:
        places = read_backup(download(self.cluster, "backup"))
        trail = cli(cli_env(self.cluster), "audit", "export", "--format", "jsonl").stdout
        routes = dict(self.read_routes(viewer))
        assert all(SHOWN.encode() in routes[path] for path in ("/v1/settings/shop", "/v1/kill-switches")), routes
        assert b"chat" in routes["/v1/alerts/targets"] and b"sso" in routes["/v1/issuers"] and b"failed" in routes["/v1/issuers/sso/keys"]
        return {**places, "the bundle": self.read_bundle(), "the trail": trail.encode(), "the mirror": read_files(self.node.data / "audit"),
                "the stream": self.read_stream(json.loads(trail.splitlines()[-1])["hash"]),
                "a viewer's routes": b"".join(routes.values()), **{f"alerts to {name}": self.heard(name) for name in TARGETS}}


def find(text: bytes, secrets: set[str]) -> list[str]:
    """Answers show bytes as hex."""
    return sorted(secret for secret in secrets if secret.encode() in text or secret.encode().hex().encode() in text)


def test_no_place_has_a_secret_after_a_rotation() -> None:
    with Cluster(1, secure=True) as cluster:
        scene = Scene(cluster)
        cluster.make_people_admins()
        for who in "viewer", "job":
            run(cluster, "access", "assign", f"{who}@example.com", "--role", "viewer")
        scene.set_proxy()
        scene.set_in_file()
        proof = enrol(cluster, "web-1")
        scene.secrets |= {pathlib.Path(proof["token_file"]).read_text("utf-8").split()[0][4:], cluster.security.admin}
        with Host([scene.node.url], name="web-1", limits={"crash_seconds": 1}, **proof):
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            run(cluster, "fleet", "label", "web-1", "env=prod")
            scene.set_in_cluster()
            worker = {"command": ["sh", "-c", WORKER.replace("$BROKEN", str(scene.broken))], "environment_file": str(scene.file)}
            release(cluster, Archive(cluster.folder, {"name": "shop", "version": "1", "worker": worker}), "--wait")
            download(cluster, "before")  # now the first secrets are in the store's files

            run(cluster, "access", "token", "revoke", "job@example.com")
            scene.set_proxy()
            scene.set_in_cluster()
            scene.set_in_file()  # the worker still has the earlier one
            scene.broken.touch()
            wait_for("the outage", lambda: all(b"last words" in scene.heard(name) for name in ("chat", "outages")))
            cli(cli_env(cluster), "kill-switch", "activate", "DISABLE_NEW", "--reason", SHOWN)
            wait_for("the last alerts", lambda: all(SHOWN.encode() in scene.heard(name) for name in TARGETS))
            places = scene.read_places(scene.issue("viewer"))

        unread = [name for name, text in places.items() if not find(text, {SHOWN})]
        leaks = {name: find(text, scene.secrets) for name, text in places.items()}
        assert not unread and not any(leaks.values()), (unread, leaks)
        assert not find(scene.node.log().encode(), scene.secrets)
        assert b"***PASSWORD*** ***KEY***" in places["alerts to outages"]
        assert b"outage.began" in places["alerts to plain"] and b"last words" not in places["alerts to plain"], "it names no topic"


if __name__ == "__main__":
    main(globals())
