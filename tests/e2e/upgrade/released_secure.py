"""What surrounds the secure cluster of tests/released/VERSION/secure: its hosts, its alert targets and its issuer.

populate_secure.py fills that cluster with the release's programs; test_released_secure.py goes on in it with those under test.
"""
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import tarfile
import threading
import urllib.parse
from typing import Any

from support.edge import Host, add_file
from support.harness import BIN, Answer, Cluster, wait_for
from external.issuer import Signer
from fleet.test_agent_upgrades import ARCH, NOBODY, NOT_ROOT

Json = dict[str, Any]
OUTSIDE_PORT = 30900  # it is on record; network.py hands out none between 30800 and 31000
OUTSIDE_URL = f"http://127.0.0.1:{OUTSIDE_PORT}"
HOOK_PATH, HOOK_SECRET, ROUTING_KEY = "/hook/test-data-of-the-path", "test-data-of-the-alert-target", "test0data0of0the0pager0000000000"
CLIENT_ID, CLIENT_SECRET = "console", "test-data-of-the-issuer"
ENVIRONMENTS = {"web-1": "prod", "web-2": "staging"}  # web-1 has joined before the renewal, and its agent was upgraded
# The secrets of `shop` are each environment's own. Those of `report` have a scope without labels.
SECRETS = {("shop", "prod"): {"BEFORE": "test-data-before-the-renewal", "AFTER": "test-data-after-the-renewal"},
           ("shop", "staging"): {"AFTER": "test-data-of-staging"},
           ("report", ""): {"SHARED": "test-data-without-labels"}}


class Outside(http.server.ThreadingHTTPServer):
    """Takes alerts and redeems codes, but only from a node that knows the secrets. `now_s` is the time on that node's clock."""

    def __init__(self, signer: Signer, now_s: float) -> None:
        super().__init__(("127.0.0.1", OUTSIDE_PORT), OutsideHandler)
        self.signer, self.now_s = signer, int(now_s)
        self.signed: list[bytes] = []
        self.paged: list[bytes] = []

    def __enter__(self) -> "Outside":
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class OutsideHandler(http.server.BaseHTTPRequestHandler):
    server: Outside

    def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
        pass

    def reply(self, status: int, body: Json) -> None:
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:  # pylint: disable=invalid-name
        about = {"issuer": OUTSIDE_URL, "jwks_uri": f"{OUTSIDE_URL}/keys", "token_endpoint": f"{OUTSIDE_URL}/token",
                 "authorization_endpoint": f"{OUTSIDE_URL}/auth"}
        self.reply(200, self.server.signer.keys if self.path == "/keys" else about)

    def do_POST(self) -> None:  # pylint: disable=invalid-name
        body, now_s = self.rfile.read(int(self.headers["Content-Length"])), self.server.now_s
        signature = "sha256=" + hmac.new(HOOK_SECRET.encode(), body, hashlib.sha256).hexdigest()
        if self.path == HOOK_PATH and self.headers["X-Autonomy-Signature"] == signature:
            self.server.signed.append(body)
            self.reply(200, {})
        elif self.path == "/pager" and json.loads(body)["routing_key"] == ROUTING_KEY:
            self.server.paged.append(body)
            self.reply(202, {})
        elif self.path == "/token" and urllib.parse.parse_qs(body.decode()).get("client_secret") == [CLIENT_SECRET]:
            jwt = self.server.signer.sign(iss=OUTSIDE_URL, aud=CLIENT_ID, sub="1", email="ann@example.com", email_verified=True, groups=["sre"],
                                          iat=now_s, exp=now_s + 3600)
            self.reply(200, {"id_token": jwt, "access_token": "unused", "token_type": "Bearer"})
        else:
            self.reply(401, {"error": "invalid_client"})


def ask_as(cluster: Cluster, token: str, method: str, path: str, body: Json | None = None) -> Answer:
    answer: Answer = cluster.nodes[0].ask(method, path, body, {"Authorization": f"Bearer {token}", "X-Autonomy-Operator": "anonymous"})
    return answer


def sign_in(cluster: Cluster) -> str:
    """As ann, with a code that the node redeems. Returns the token of her session."""
    code = {"code": "any", "code_verifier": "v" * 43, "redirect_uri": f"{cluster.nodes[0].url}/console/"}
    answer = cluster.nodes[0].ask("POST", "/v1/login/okta", code)
    assert answer.status in (200, 201), answer
    return str(answer.json()["token"])


def find_secrets(host: Host) -> dict[str, dict[str, str]]:
    """What the processes of its workers have, by artifact."""
    found = {}
    for pid in host.processes():
        with contextlib.suppress(OSError):
            text = pathlib.Path(f"/proc/{pid}/environ").read_text(encoding="utf-8")
            for artifact in re.findall(r"EDGED_DATA=[^\0]*/(\w+)/data\0", text):
                found[artifact] = dict(re.findall(r"(\w+)=(test-data[^\0]*)", text))
    return found


def wait_secrets(host: Host, environment: str, **more: str) -> None:
    """Its workers have these, and no others. `more` are further ones of `shop`."""
    wanted = {"shop": {**SECRETS["shop", environment], **more}, "report": SECRETS["report", ""]}
    wait_for(f"{wanted} in {host.folder.name}", lambda: find_secrets(host) == wanted)


def pack_agent(path: pathlib.Path, version: str, build: str, program: str) -> pathlib.Path:
    """A tarball for `fleet upgrade`. Its agent is a script, since a real one would tie the folders to the libraries of today."""
    with tarfile.open(path, "w:gz") as tar:
        add_file(tar, "top/AGENT", f"{version} {ARCH}\nsbin/\nsbin/edged\n".encode())
        add_file(tar, "top/sbin/edged", f'#!/bin/sh\nBUILD={build} exec "{program}" "$@"\n'.encode(), 0o755)
    return path


class Hosts(dict[str, Host]):
    """Hosts below one folder, whose installed agent is `program`. Launchers refuse to run as root, so all belong to another user."""

    def __init__(self, stack: contextlib.ExitStack, cluster: Cluster, agent_key: str, program: pathlib.Path) -> None:
        super().__init__()
        self.stack, self.url, self.agent_key, self.folder = stack, cluster.nodes[0].url, agent_key, cluster.folder / "hosts"
        cluster.folder.chmod(0o755)
        self.program = shutil.copy(program, cluster.folder)  # that user may not reach the build

    def start(self, name: str) -> Host:
        """libfaketime is loaded after the change of user, because it shares memory with its first process."""
        folder = self.folder / name
        settings: Json = {"name": name, "labels": {}, "token_file": str(folder / "edged.token"), "limits": {"crash_seconds": 1},
                          **({"agent_keys": [self.agent_key]} if name == "web-1" else {})}
        host = self[name] = self.stack.push(Host([self.url], folder, **settings))
        for path in (folder, *folder.rglob("*")) if NOT_ROOT else ():
            os.lchown(path, NOBODY, NOBODY)
        through = *NOT_ROOT, "env", f"LD_PRELOAD={os.environ.get('LD_PRELOAD', '')}"
        host.start({"LD_PRELOAD": "", "INSTALLED": self.program}, through, self.program)
        return host

    def join(self, name: str, invitation: str) -> Host:
        """An invitation names the address that the node had."""
        (self.folder / name).mkdir(parents=True)
        subprocess.run([BIN / "edged", "join", "--config", self.folder / name / "edged.yaml", "--name", name,
                        re.sub("https:.*", self.url, invitation)], check=True, stdout=subprocess.DEVNULL)
        return self.start(name)
