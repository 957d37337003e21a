"""docs/sso.md as printed, with oidc-provider and with LemonLDAP::NG; and the settings for clients, authorities and proxies."""
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

from external import lemonldap
from access.test_sso import World, log_in
from api.test_proxy import Site, listens
from support.harness import BIN, ROOT, Cluster, cli, cli_env, main, wait_for
from external.issuer import base64url, fetch, sign_in
from support.network import free_port
from support.terminal import Terminal
from external.unpacked import unpacked


def run_section(world: World, heading: str, local: dict[str, str], browse: Callable[[str], object] = print) -> str:
    """Runs its commands, with local values for the examples. @param browse  gets the URL of a sign-in @return their output"""
    section = (ROOT / "docs/sso.md").read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    script = "".join(re.findall(r"```sh\n(.*?)```", section, re.S))
    for example, value in local.items():
        assert example in script, example
        script = script.replace(example, value)
    env = {**os.environ, **cli_env(world.cluster), **world.home("reader", DISPLAY=":0"), "PATH": f"{BIN}:{os.environ['PATH']}"}
    output = ""
    with subprocess.Popen(["bash", "-euo", "pipefail", "-c", script], env=env, cwd=world.cluster.folder, text=True, start_new_session=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as run:
        try:
            for line in run.stdout or ():
                output += line
                if "code_challenge=" in line:
                    browse(line.strip())
        except BaseException:
            os.killpg(run.pid, signal.SIGKILL)
            raise
    assert script and run.returncode == 0, output
    return output


def as_ann(url: str) -> None:
    fetch(sign_in(url, "ann"))


def secret_stays_on_the_nodes(world: World) -> None:
    (world.cluster.folder / "run").mkdir()
    assert "operator (local:sre)" in run_section(world, "Try it locally", {"http://127.0.0.1:9000": world.provider.url}, as_ann)
    for path in ("/v1/login", "/v1/login/local", "/v1/issuers", "/v1/audit?limit=1000"):
        answer = world.nodes[0].ask("GET", path)
        assert answer.status == 200 and b"local-test-secret" not in answer.body, answer
    assert "has a client secret" in cli(world.home("ann"), *world.login_words("--device"), check=False).stderr
    world.admin("access", "issuer", "remove", "local", "--reason", "r")


def client_lacks_a_scope_and_the_device_grant(world: World) -> None:
    add = ["access", "issuer", "add", "okta", "--url", world.provider.url, "--client-id", "narrow", "--domain", "example.com", "--reason", "r"]
    world.admin(*add)
    with world.signing_in(world.home("ann", DISPLAY=":0"), "--sso") as (run, url):
        as_ann(url)
        assert re.search("invalid_scope.*access issuer add --scopes", run.communicate(timeout=90)[1], re.S)
    world.admin(*add, "--scopes", "openid email")
    world.assign("ann@example.com", "viewer")
    with Terminal(world.login_words("--sso"), world.home("ann"), lenient=True) as terminal:
        terminal.wait_for_raw("Paste that page's address here", "the offer to paste")
        back = sign_in(re.findall(r"http\S+code_challenge\S+", terminal.plain())[0], "ann")
        terminal.type(back.replace("state=", "state=x") + "\n")
        terminal.wait_for_raw("isn't from this login", "the refusal of another state")
        terminal.type(back + "\n")
        assert terminal.end() == 0 and "You are ann@example.com" in terminal.plain(), terminal.plain()


def kubernetes_has_no_url(world: World) -> None:
    folder, subject = world.cluster.folder, "system:serviceaccount:production:deployer"
    subprocess.run("openssl genrsa -out sa.key 2048 && openssl pkey -in sa.key -pubout -out sa.pub", shell=True, cwd=folder, check=True)
    run_section(world, "Kubernetes with an issuer that isn't a URL", {})
    world.assign(f"k8s:{subject}", "viewer")
    kid = base64url(hashlib.sha256(base64.b64decode((folder / "sa.pub").read_text().split("-----")[2])).digest())  # as Kubernetes derives it
    now = int(time.time())
    claims = {"iss": "kubernetes.default.svc", "aud": ["https://autonomy.example.net"], "sub": subject, "iat": now, "exp": now + 600}
    text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": kid}, claims))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", folder / "sa.key"], input=text.encode())
    answer = log_in(world.nodes[0], {"jwt": f"{text}.{base64url(signature)}"})
    assert answer.status == 200, answer


def test_the_page_with_oidc_provider() -> None:
    with Cluster(1, secure=True) as cluster, (world := World(cluster)).provider as provider:
        secret_stays_on_the_nodes(world)
        local = {"https://example.okta.com": provider.url, "0oa1b2": "autonomy", "https://autonomy.example.net": world.nodes[0].url}
        assert "operator (okta:sre)" in run_section(world, "People", local, as_ann)
        assert re.search(r"n1 +fetched +2", run_section(world, "When something goes wrong", {}))
        assert "00u7x9" in run_section(world, "When an address changes", {})
        client_lacks_a_scope_and_the_device_grant(world)
        kubernetes_has_no_url(world)


@contextlib.contextmanager
def egress_proxy(folder: pathlib.Path, port: int, settings: str = "") -> Iterator[None]:
    (folder / "tinyproxy.conf").write_text(f"Listen 127.0.0.1\nPort {port}\nTimeout 60\nLogLevel Error\n{settings}")
    with subprocess.Popen([unpacked("tinyproxy-bin") / "usr/bin/tinyproxy", "-d", "-c", folder / "tinyproxy.conf"]) as process:
        try:
            wait_for("tinyproxy", lambda: listens(port))
            yield
        finally:
            process.kill()


def authority_and_proxy_are_obeyed(world: World, url: str, ssl: pathlib.Path) -> None:
    add = ["access", "issuer", "add", "lemon", "--url", url, "--client-id", "autonomy", "--domain", lemonldap.DOMAIN, "--reason", "r"]
    for other in (["--ca", str(ssl / "authority.pem")], []):
        assert re.search("n1 has no keys of lemon: .*certificate", world.admin(*add, *other).stderr)
    (ssl / "with-key.pem").write_text((ssl / "company.pem").read_text() + (ssl / "company.key").read_text())
    assert "no private key" in world.admin(*add, "--ca", str(ssl / "with-key.pem"), check=False).stderr
    port = free_port()
    assert f"port {port}" in world.admin(*add, "--ca", str(ssl / "company.pem"), "--proxy", f"http://127.0.0.1:{port}").stderr
    with egress_proxy(world.cluster.folder, port):
        world.admin("access", "issuer", "check", "lemon")


def test_the_page_with_lemonldap() -> None:
    site = Site(1)
    with site.cluster as cluster, lemonldap.portal(site, "http://127.0.0.1:8250/callback") as url:
        world, authority = World(cluster), site.ssl / "company.pem"
        local = {"https://auth.example.com/": url, "example.com": lemonldap.DOMAIN, "company.pem": str(authority), ":sre": f":{lemonldap.GROUP}",
                 "https://autonomy.example.net": world.nodes[0].url}
        output = run_section(world, "LemonLDAP::NG", local, lambda page: lemonldap.sign_in(page, authority))
        assert re.search(r"You are dwho@badwolf.org until .*: operator \(lemon:timelords\)", output), output
        authority_and_proxy_are_obeyed(world, url, site.ssl)


if __name__ == "__main__":
    main(globals())
