"""Issuers for tests: oidc-provider on loopback with a person at its pages, and a key that signs whatever a test wants.

`tests/e2e/run issuer` starts the provider on port 9000, for a cluster of tools/up.
"""
import base64
import hashlib
import html
import http.cookiejar
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from typing import Any

from external import npm
from support.harness import wait_for

LOOPBACK = "http://127.0.0.1:"
PROVIDER = pathlib.Path(__file__).with_name("issuer.mjs")


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Signer:
    """An Ed25519 key, for issuers whose keys are on record."""

    def __init__(self) -> None:
        self.pem = subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, check=True).stdout
        public = subprocess.run(["openssl", "pkey", "-pubout", "-outform", "der"], input=self.pem, capture_output=True, check=True).stdout
        self.keys = {"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": base64url(public[-32:])}]}

    def sign(self, **claims: object) -> str:
        parts = ({"alg": "EdDSA", "kid": "k"}, {"iat": int(time.time()), "exp": int(time.time()) + 3600, **claims})
        text = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        with tempfile.NamedTemporaryFile() as file:
            file.write(text.encode())
            file.flush()
            run = subprocess.run(["openssl", "pkeyutl", "-sign", "-rawin", "-keyform", "pem", "-inkey", "/dev/stdin", "-in", file.name],
                                 input=self.pem, capture_output=True, check=True)
        return f"{text}.{base64url(run.stdout)}"


class Redirects(urllib.request.HTTPRedirectHandler):
    """Stays on loopback, and stops before the callback: the test decides what arrives there."""

    def http_error_303(self, req: Any, fp: Any, code: int, msg: str, headers: Any) -> Any:
        target = urllib.parse.urljoin(req.full_url, headers["Location"])
        assert target.startswith(LOOPBACK), target
        return fp if "/callback?" in target else super().http_error_302(req, fp, code, msg, headers)


def fetch(url: str, form: dict[str, str] | None = None, cookies: http.cookiejar.CookieJar | None = None) -> Any:
    assert url.startswith(LOOPBACK), url
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(cookies), Redirects())
    return opener.open(url, None if form is None else urllib.parse.urlencode(form).encode(), timeout=60)


def sign_in(url: str, name: str) -> str:
    """A person who submits each form. @return where the browser is sent afterwards; "" for a device code"""
    cookies = http.cookiejar.CookieJar()
    page = fetch(url, cookies=cookies)
    for _ in range(10):
        text = page.read().decode()
        action = re.search(r'<form[^>]* action="([^"]+)"', text)
        if page.status == 303 or not action:
            return str(page.headers.get("Location", ""))
        form = dict(re.findall(r'<input type="hidden" name="([^"]+)" value="([^"]*)"', text))
        person = {"login": name, "password": "any"} if 'name="login"' in text else {}
        page = fetch(urllib.parse.urljoin(page.url, html.unescape(action[1])), {**form, **person}, cookies)
    raise AssertionError(f"the forms of {url} have no end")


class Provider:
    def __init__(self, folder: pathlib.Path, port: int, *consoles: str) -> None:
        self.port, self.url, self.consoles = port, f"{LOOPBACK}{port}", consoles
        self.log, self.hold, self.fail_once = folder / "issuer.log", folder / "hold-userinfo", folder / "fail-once"
        self.script = npm.script(PROVIDER)
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with self.log.open("w") as log:
            process = self.process = subprocess.Popen(["node", self.script, str(self.port), *self.consoles], stdout=log, stderr=log,
                                                      env={**os.environ, "HOLD_USERINFO": str(self.hold), "FAIL_ONCE": str(self.fail_once)})
        wait_for("the issuer", lambda: "listening" in self.log.read_text() or process.poll() is not None)
        assert process.poll() is None, self.log.read_text()

    def stop(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def __enter__(self) -> "Provider":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def asked(self, path: str) -> int:
        """How often, since its start."""
        return self.log.read_text().count(f"asked {path}\n")

    def job(self, name: str, audience: str) -> str:
        form = {"grant_type": "client_credentials", "client_id": name, "client_secret": "test", "resource": f"urn:audience:{audience}"}
        return str(json.load(fetch(f"{self.url}/token", form))["access_token"])

    def code(self, name: str) -> dict[str, str]:
        """@return the body of POST /v1/login/ISSUER"""
        verifier, redirect = "v" * 43, f"{LOOPBACK}{self.port}/callback"
        query = {"client_id": "autonomy", "redirect_uri": redirect, "response_type": "code", "scope": "openid email groups",
                 "code_challenge_method": "S256", "code_challenge": base64url(hashlib.sha256(verifier.encode()).digest())}
        back = sign_in(f"{self.url}/auth?{urllib.parse.urlencode(query)}", name)
        return {"code": urllib.parse.parse_qs(back.split("?")[1])["code"][0], "code_verifier": verifier, "redirect_uri": redirect}

    def person(self, name: str) -> dict[str, str]:
        """@return the body of POST /v1/login"""
        tokens = json.load(fetch(f"{self.url}/token", {"client_id": "autonomy", "grant_type": "authorization_code", **self.code(name)}))
        return {"jwt": tokens["id_token"], "access_token": tokens["access_token"]}


if __name__ == "__main__":
    os.execlp("node", "node", npm.script(PROVIDER), "9000", "https://127.0.0.1:7101/console/")
