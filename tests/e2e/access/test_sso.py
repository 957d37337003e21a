"""People and jobs log in with the JWTs of a real OpenID provider (oidc-provider), at a cluster of three nodes."""
import concurrent.futures
import contextlib
import gzip
import http.server
import json
import os
import re
import socket
import subprocess
import threading
import time
import urllib.error
from collections.abc import Iterator
from typing import Any

from support.gauges import wait_gauge
from support.harness import BIN, Answer, Cluster, Node, cli, cli_env, main, wait_for
from support.live_files import bytes_of, files_under
from external.issuer import Provider, Signer, fetch, sign_in

DEPLOY, PULL_REQUEST = "repo:shop/checkout:environment:production", "repo:shop/checkout:pull_request"
Run = subprocess.CompletedProcess[str]


def ask(node: Node, method: str, path: str, body: object = None, token: str = "", **headers: str) -> Answer:
    """With this token or none. The harness would add its own."""
    with contextlib.closing(node.connect(90)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {}), **headers})
        response = connection.getresponse()
        return Answer(response.status, dict(response.getheaders()), response.read())


def log_in(node: Node, body: dict[str, str], **headers: str) -> Answer:
    """Waits out an election."""
    def attempt() -> Answer | None:
        answer = ask(node, "POST", "/v1/login", body, **headers)
        return None if b"reaches no leader" in answer.body else answer
    answer: Answer = wait_for("a leader for the login", attempt)
    return answer


def session(node: Node, body: dict[str, str], **headers: str) -> str:
    answer = log_in(node, body, **headers)
    assert answer.status == 200, answer
    return str(answer.json()["token"])


def refused(node: Node, body: dict[str, str], why: str, status: int = 403) -> None:
    answer = log_in(node, body)
    assert answer.status == status and why in answer.json()["detail"], answer
    assert answer.json()["leader"] is None and "X-Autonomy-Index" not in answer.headers, answer


class World:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.nodes = cluster, cluster.nodes
        self.provider = Provider(cluster.folder, cluster.base_port + len(cluster.nodes) + 1)
        self.pin = re.findall(r"sha256:\S+", cluster.security.run("pin").stdout)[0]
        self.admin("access", "assign", "oncall@example.com", "--role", "admin", "--reason", "r")
        self.admin("access", "assign", "tester@example.com", "--role", "admin", "--reason", "r")

    def admin(self, *words: str, check: bool = True) -> Run:
        run: Run = cli(cli_env(self.cluster), *words, check=check)
        return run

    def assign(self, who: str, role: str, *more: str) -> None:
        self.admin("access", "assign", who, "--role", role, *more, "--reason", "r")

    def home(self, name: str, **more: str) -> dict[str, str]:
        """Of a user who has no token, no display, and a browser that only notes its URL."""
        home = self.cluster.folder / f"home-{name}"
        home.mkdir(exist_ok=True)
        (home / "browser").write_text(f'#!/bin/sh\necho "$1" >{home}/opened\n')
        (home / "browser").chmod(0o755)
        unset = dict.fromkeys(("DISPLAY", "WAYLAND_DISPLAY", "SSH_CONNECTION", "SSH_TTY", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"), "")
        return {**unset, "HOME": str(home), "BROWSER": str(home / "browser"), "AUTONOMY_TIMEOUT": "30s", **more}

    def login_words(self, *more: str) -> list[str]:
        return ["login", self.nodes[0].url, "--pin", self.pin, *more]

    @contextlib.contextmanager
    def signing_in(self, env: dict[str, str], *words: str) -> Iterator[tuple[subprocess.Popen[str], str]]:
        """@return the command, and the URL that it printed"""
        with subprocess.Popen([BIN / "autonomy", *self.login_words(*words)], env={**os.environ, **env}, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as run:
            try:
                assert run.stderr
                lines = run.stderr.readline() + run.stderr.readline()
                assert lines.startswith("Sign in with okta"), lines
                yield run, lines.split()[-1]
            finally:
                run.kill()

    def sessions_begun(self) -> int:
        return len(self.nodes[0].ask("GET", "/v1/audit?event_type=auth.session.begun&limit=1000").json()["items"])


def person_by_browser(world: World) -> None:
    env = world.home("ann", DISPLAY=":0")
    with world.signing_in(env, "--sso") as (run, url):
        opened = world.cluster.folder / "home-ann/opened"
        wait_for("the browser", lambda: opened.exists() and opened.read_text() == url + "\n")
        back = sign_in(url, "ann")
        with socket.create_connection(("127.0.0.1", int(back.split(":")[2].split("/")[0]))):  # a browser's spare connection
            try:
                fetch(back.replace("state=", "state=x"))
                raise AssertionError("another state was accepted")
            except urllib.error.HTTPError as error:
                assert error.code == 404
            assert b"close this page" in fetch(back).read()
        said = run.communicate(timeout=90)
    assert run.returncode == 0 and re.fullmatch(r"You are ann@example.com until \d\d:\d\d: operator \(okta:sre\)\n", said[0]), said
    cli(env, "flags", "set", "PROMPT_MODE=full", "--reason", "r")
    token = json.loads((world.cluster.folder / "home-ann/.config/autonomy/credentials").read_text())["token"]
    assert "revoked" in cli(env, "logout").stdout
    assert ask(world.nodes[0], "GET", "/v1/whoami", token=token).status == 401


def people_by_device(world: World) -> None:
    with world.signing_in(world.home("ann", DISPLAY=":0", SSH_CONNECTION="x"), "--sso") as (ann, first), \
            world.signing_in(world.home("bob", DISPLAY=":0"), "--device") as (bob, second):
        world.provider.fail_once.touch()
        wait_for("a poll that gets a 502", lambda: not world.provider.fail_once.exists())
        assert sign_in(first, "ann") == "" and sign_in(second, "bob") == ""
        assert "You are ann@example.com until" in ann.communicate(timeout=90)[0]
        assert ("you are bob@example.com, and have no role here. An admin can give one to you, or to a group of yours: okta:staff, okta:web"
                in bob.communicate(timeout=90)[1]) and bob.returncode == 4
    assert not (world.cluster.folder / "home-bob/.config/autonomy/credentials").exists()


def job_deploys_its_own_artifact(world: World) -> None:
    env, file = world.home("job"), world.cluster.folder / "job.jwt"
    file.write_text(world.provider.job(DEPLOY, "deploys") + "\n")
    before = world.sessions_begun()
    run = cli(env, "login", world.nodes[0].url, "--pin", "sha256:" + "0" * 64, "--jwt-file", str(file), check=False)
    assert run.returncode == 4 and "isn't the one with this pin" in run.stderr and world.sessions_begun() == before, run
    assert f"You are ci:{DEPLOY} until" in cli(env, *world.login_words("--jwt-file", str(file))).stdout
    plan = ["rollout", "plan", "create", "--artifact-version", "2", "--previous-version", "1", "--publish", "--artifact"]
    cli(env, *plan, "checkout", "--plan-id", "checkout-2")
    run = cli(env, *plan, "search", "--plan-id", "search-2", check=False)
    assert run.returncode == 4 and "may roll out checkout only, and this plan is for search" in run.stderr, run
    run = cli({**env, "AUTONOMY_JWT": world.provider.job(PULL_REQUEST, "deploys")}, *world.login_words(), check=False)
    assert run.returncode == 4 and f"ci:{PULL_REQUEST} has no role here. An admin can give it one" in run.stderr, run
    assert DEPLOY in cli(env, "whoami").stdout  # the earlier login stays


def refusals_leave_nothing(world: World) -> None:
    node, provider, before = world.nodes[0], world.provider, world.sessions_begun()
    ann, bob, posing = provider.person("ann"), provider.person("bob"), provider.job(DEPLOY, "autonomy")
    refused(node, {"jwt": posing}, "okta is for people, and this JWT has no claim email")
    refused(node, {"jwt": posing, "access_token": ann["access_token"]}, "aren't the same person's")
    refused(node, {"jwt": bob["jwt"], "access_token": ann["access_token"]}, "aren't the same person's")
    refused(node, {"jwt": ann["jwt"], "access_token": "made-up"}, "refuses the access token")
    refused(node, {"jwt": provider.job(DEPLOY, "another-service")}, "audience isn't on record")
    refused(node, provider.person("unverified"), "hasn't verified your address")
    refused(node, provider.person("mallory"), "blocked")
    fetches = provider.asked("/jwks")
    began = time.monotonic()
    for _ in range(30):
        refused(node, {"jwt": ann["jwt"].rsplit(".", 1)[0] + "." + bob["jwt"].rsplit(".", 1)[1]}, "signature is wrong")
    assert 1 <= provider.asked("/jwks") - fetches <= 1 + (time.monotonic() - began) // 30
    assert node.log().count("a login was refused") < 30
    assert world.sessions_begun() == before


def changes_hold_at_once(world: World) -> None:
    node, ann = world.nodes[0], world.provider.person("ann")
    first, token = (session(node, ann, **{"Idempotency-Key": "same"}) for _ in range(2))
    assert first != token and ask(node, "GET", "/v1/flags", token=token).status == 200
    world.admin("access", "unassign", "okta:sre", "--role", "operator", "--reason", "r")
    assert ask(node, "GET", "/v1/flags", token=token).status == 403
    world.assign("okta:sre", "operator")
    world.assign("ann@example.com", "blocked")
    assert ask(node, "GET", "/v1/flags", token=token).status == 403
    refused(node, ann, "blocked")
    world.admin("access", "unassign", "ann@example.com", "--role", "blocked", "--reason", "r")
    with contextlib.closing(node.connect(90)) as poll:
        poll.request("GET", f"/v1/flags?index={1 << 40}&wait=60s", headers={"Authorization": f"Bearer {token}"})
        assert ask(node, "GET", "/v1/flags", token=token).status == 200
        wait_gauge(node, "autonomy_readers_waiting", 1)
        world.admin("access", "token", "revoke", "ann@example.com", "--reason", "r")
        answer = poll.getresponse()
        assert answer.status == 401 and b"while this request waited" in answer.read()


def login_outlives_a_node(world: World, gone: Node, earlier: dict[str, str]) -> None:
    """@param earlier  of a job that has logged in at that node"""
    jwt, other = {"AUTONOMY_JWT": earlier["AUTONOMY_JWT"]}, world.nodes[0].url
    assert "You are ci:" in cli(earlier, "login").stdout  # the saved URL and authority, and the members that it saw
    cli(world.home("list", **jwt), "login", f"{gone.url},{other}", "--pin", world.pin)
    cli(world.home("list"), "whoami")
    fallback = world.home("fallback", AUTONOMY_ORCHESTRATOR_FALLBACK_URLS=other, **jwt)
    assert cli(fallback, "login", gone.url, check=False).returncode == 3  # nothing says that the fallback is the same cluster
    cli(fallback, "login", gone.url, "--pin", world.pin)
    assert cli(fallback, "login", f"{gone.url},{other.replace('https', 'http')}", "--pin", world.pin, check=False).returncode == 2


def node_is_killed_in_a_login(world: World) -> None:
    node, provider = world.nodes[2], world.provider
    earlier = world.home("earlier", AUTONOMY_JWT=provider.job(DEPLOY, "deploys"))
    cli(earlier, "login", node.url, "--pin", world.pin)
    cli(earlier, "ha", "status")
    ann, before, asked = provider.person("ann"), world.sessions_begun(), provider.asked("/me")
    provider.hold.touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        login = pool.submit(log_in, node, ann)
        wait_for("the node's question for userinfo", lambda: provider.asked("/me") > asked)
        node.kill()
        assert login.exception() or login.result().status == 503
    provider.hold.unlink()
    world.cluster.wait_leader()
    assert world.sessions_begun() == before
    login_outlives_a_node(world, node, earlier)


def issuer_goes_and_returns(world: World) -> None:
    """n2 has its keys; n3 starts while the issuer is down, and has none."""
    _, second, third = world.nodes
    old = {"jwt": world.provider.job(DEPLOY, "deploys")}
    token = session(second, old)
    world.provider.stop()
    third.start()
    world.cluster.wait_ready()
    wait_for("n3's report", lambda: "Issuer ci doesn't give its keys to n3" in world.admin("attention", check=False).stdout)
    assert re.search(r"^ci .* failed on n3$", world.admin("access", "issuer", "list").stdout, re.M)
    run = world.admin("access", "issuer", "check", "okta", "--timeout", "30s", check=False)
    assert run.returncode == 1 and len(re.findall(r"n\d +failed .*discovery: ", run.stdout)) == 3, run
    refused(third, old, "ci doesn't answer n3, so nobody can log in here. Sessions go on. "
                        "In an emergency, on a node: sudo autonomyd admin-token", 503)
    assert ask(third, "GET", "/v1/flags", token=token).status == 200
    session(second, old)
    run = cli(world.home("bob"), *world.login_words("--sso"), check=False)
    assert run.returncode == 3 and f"okta ({world.provider.url})" in run.stderr, run
    world.provider.start()
    assert world.admin("access", "issuer", "check", "okta").stdout.count("fetched") == 3
    assert "Issuer okta" not in world.admin("attention", check=False).stdout
    session(second, {"jwt": world.provider.job(DEPLOY, "deploys")})
    refused(second, old, "signature is wrong")
    world.admin("access", "issuer", "remove", "ci", "--reason", "r")
    assert ask(world.nodes[0], "GET", "/v1/flags", token=token).status == 401
    refused(second, {"jwt": world.provider.job(DEPLOY, "deploys")}, "isn't on record")


def secrets_are_kept_nowhere(world: World) -> str:
    ann, bundle = world.provider.person("ann"), world.cluster.folder / "bundle.tar.gz"
    token = session(world.nodes[1], ann)
    cli(cli_env(world.cluster, AUTONOMY_JWT=ann["jwt"]), "support-bundle", "generate", "--output", str(bundle))
    world.cluster.wait_equal()
    files = [path for node in world.nodes for path in (node.log_path, *files_under(node.data)) if path.is_file()]
    kept = gzip.decompress(bundle.read_bytes()) + b"".join(map(bytes_of, files))
    assert b"ann@example.com" in kept
    for secret in (token[4:], ann["access_token"], *ann["jwt"].split(".")):
        assert secret.encode() not in kept, secret
    return token


def no_leader_is_said(world: World, token: str) -> None:
    node, ann = world.nodes[1], world.provider.person("ann")
    world.nodes[0].kill()
    world.nodes[2].kill()
    for answer in (ask(node, "POST", "/v1/login?timeout=1s", ann), ask(node, "GET", "/v1/login?timeout=1s")):
        assert answer.status == 503 and re.search("no leader.*sudo autonomyd admin-token", answer.json()["detail"]), answer
    assert ask(node, "GET", "/v1/flags?consistency=stale", token=token).status == 200


def test_logins_with_a_provider() -> None:
    with Cluster(secure=True) as cluster, contextlib.ExitStack() as stack:
        world = World(cluster)
        stack.callback(world.provider.stop)
        world.provider.start()
        add = ["access", "issuer", "add", "--url", world.provider.url, "--reason", "r"]
        world.admin(*add, "okta", "--client-id", "autonomy", "--domain", "example.com")
        world.admin(*add, "ci", "--jobs", "--audience", "deploys")
        world.assign("okta:sre", "operator")
        world.assign("okta:left", "blocked")
        world.assign(f"ci:{DEPLOY}", "operator", "--only", "rollout:checkout")
        person_by_browser(world)
        people_by_device(world)
        job_deploys_its_own_artifact(world)
        refusals_leave_nothing(world)
        changes_hold_at_once(world)
        node_is_killed_in_a_login(world)
        issuer_goes_and_returns(world)
        no_leader_is_said(world, secrets_are_kept_nowhere(world))


def keys_on_record(world: World) -> None:
    node, signer, url = world.nodes[0], Signer(), f"http://127.0.0.1:{world.provider.port}/nobody-asks"
    record = {"url": url, "audience": "cli", "domain": "example.com", "reason": "r"}
    for keys, why in (({"keys": []}, "no public key"), ({"keys": [{**signer.keys["keys"][0], "d": "AAAA"}]}, "private key")):
        answer = node.ask("PUT", "/v1/issuers/com", {**record, "keys": keys})
        assert answer.status == 422 and why in answer.json()["detail"] and answer.json()["path"] == "keys", answer
    for name in ("com", "org"):
        assert node.ask("PUT", f"/v1/issuers/{name}", {**record, "domain": f"example.{name}", "keys": signer.keys}).status == 201
        world.assign(f"{name}:sre", "viewer")
    ann = {"iss": url, "aud": "cli", "sub": "1", "email": "Ann@Example.com", "groups": "sre"}
    for address, account in (("Ann@Example.com", "1"), ("ann@example.org", "2")):
        assert log_in(node, {"jwt": signer.sign(**{**ann, "email": address, "sub": account})}).json()["principal"] == address.lower()
    for more, why in (({"iat": int(time.time()) - 700}, "older than 10 minutes"), ({"email": "ann@example.net"}, "speaks for addresses at"),
                      ({"email_verified": "false"}, "hasn't verified"), ({"azp": "other"}, "another client"),
                      ({"email": None}, "no claim email"), ({"email": "ann.b@example.org"}, "is known here as ann@example.com"),
                      ({"sub": None}, "the claim sub must identify your account")):
        refused(node, {"jwt": signer.sign(**{**ann, **more})}, why)
    overage = {**{name: value for name, value in ann.items() if name != "groups"}, "_claim_names": {"groups": "src1"}}
    refused(node, {"jwt": signer.sign(**overage)}, "more groups than fit")
    refused(node, {"jwt": Signer().sign(**ann)}, "add it again with --keys")
    run = cli(world.home("ann"), *world.login_words("--sso"), check=False)
    assert run.returncode == 2 and "--issuer: com (example.com), org (example.org)" in run.stderr, run


def claims_of_all_shapes(world: World) -> None:
    node, signer, url, keys = world.nodes[0], Signer(), f"{world.provider.url}/realm", world.cluster.folder / "keys.json"
    keys.write_text(json.dumps(signer.keys))
    world.admin("access", "issuer", "add", "kc", "--url", url, "--client-id", "a", "--domain", "a.test", "--domain", "b.test", "--trust-email",
                "--groups-claim", "access.my.app.roles", "--account-claim", "oid", "--keys", str(keys), "--reason", "r")
    world.assign("kc:sre", "viewer")
    assert 'warning: ck:sre matches no one yet' in world.admin("access", "assign", "ck:sre", "--role", "viewer", "--reason", "r").stderr

    def kim(roles: object, **more: object) -> dict[str, str]:
        claims = {"email": "kim@b.test", "email_verified": False, "oid": "7", "access": {"my.app": {"roles": roles}}}
        return {"jwt": signer.sign(iss=url, aud="a", **{**claims, **more})}

    session(node, kim([f"{number:0100}" for number in range(220)] + ["sre"]))
    assert [one["account"] for one in node.ask("GET", "/v1/credentials").json()["items"] if one.get("issuer") == "kc"] == ["7"]
    assert b"kim@b.test has logged in through kc with the account 7" in node.ask("GET", "/v1/audit?text=true").body
    refused(node, kim(["x" * 100] * 700), "send only the groups of this application")
    refused(node, kim(["web"]), "kc:web. These claims arrived: iat, exp, iss, aud, email, email_verified, oid, access.my.app.roles")
    refused(node, kim(None), "the claim access.my.app.roles is missing")
    world.assign("kim@b.test", "viewer")
    session(node, kim(None))
    for body in (kim({"sre": 1}), kim(["sre", {"name": "left"}]), kim(7), kim(None, access="sre")):
        refused(node, body, "the claim access.my.app.roles can't be read")
    world.assign("kc:left", "blocked")
    refused(node, kim(None), "you might be in a group of kc that is blocked")
    session(node, kim([]))


def faulty_issuers(world: World) -> None:
    """Each would publish the right key, if the node went along with its fault."""
    signer, base = Signer(), world.provider.url
    faults: dict[str, tuple[dict[str, str], str]] = {
        "sound": ({}, ""), "other": ({"issuer": f"{base}/sound"}, "document is about"), "moved": ({"jwks_uri": f"{base}/moved"}, "HTTP 302"),
        "plain": ({"jwks_uri": f"http://localhost:{world.provider.port}/keys"}, "jwks_uri isn't a plain https"),
        "long": ({"padding": "x" * (1 << 20)}, "more than 1048576 bytes")}

    class Pages(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            name = self.path.split("/")[1]
            page = signer.keys if name == "keys" else {"issuer": f"{base}/{name}", "jwks_uri": f"{base}/keys", **faults[name][0]}
            self.send_response(302 if self.path == "/moved" else 200)
            self.send_header("Location", f"{base}/keys")
            self.end_headers()
            with contextlib.suppress(OSError):
                self.wfile.write(json.dumps(page).encode())

        def log_message(self, *_: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", world.provider.port), Pages) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for name, (_, why) in faults.items():
            run = world.admin("access", "issuer", "add", name, "--jobs", "--url", f"{base}/{name}", "--audience", "a", "--reason", "r")
            assert why in run.stderr and ("has no keys" in run.stderr) == bool(why), run
            world.assign(f"{name}:job", "viewer")
            answer = log_in(world.nodes[0], {"jwt": signer.sign(iss=f"{base}/{name}", aud="a", sub="job")})
            assert answer.status == (503 if why else 200) and world.nodes[0].wait_logged(why), (name, answer)
        server.shutdown()


def test_keys_on_record_and_faulty_issuers() -> None:
    with Cluster(1, secure=True) as cluster:
        world = World(cluster)
        keys_on_record(world)
        claims_of_all_shapes(world)
        faulty_issuers(world)


if __name__ == "__main__":
    main(globals())
