"""Debian's LemonLDAP::NG on loopback, with its demonstration accounts, set up as docs/sso.md says."""
import contextlib
import json
import os
import pathlib
import re
import ssl
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator

from api.test_proxy import Site, listens, proxy
from support.harness import wait_for
from support.network import free_port
from external.unpacked import unpacked

PORTAL, COMMON = "liblemonldap-ng-portal-perl", "liblemonldap-ng-common-perl"
RECOMMENDED = ("libio-string-perl", "libstring-random-perl", "libemail-sender-perl", "libmime-tools-perl")
USER, DOMAIN, GROUP = "dwho", "badwolf.org", "timelords"
SERVE = """use HTTP::Server::PSGI; use Lemonldap::NG::Portal::Main;
HTTP::Server::PSGI->new(host => '127.0.0.1', port => $ARGV[0])->run(Lemonldap::NG::Portal::Main->run({}))"""


def unpack_portal() -> pathlib.Path:
    """With the modules that it needs and this machine lacks."""
    plan = subprocess.check_output(["apt-get", "-s", "install", "--no-install-recommends", PORTAL, *RECOMMENDED], text=True)
    return unpacked(PORTAL, COMMON, *re.findall(r"^Inst (lib\S+-perl) \(", plan, re.M))


def configure(root: pathlib.Path, folder: pathlib.Path, url: str, redirects: str) -> None:
    for name in ("conf", "cache", "notifications", "sessions/lock", "psessions/lock"):
        (folder / name).mkdir(parents=True)
    shipped = (root / "var/lib/lemonldap-ng/conf/lmConf-1.json").read_text()
    key = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
    client = {"ClientID": "autonomy", "Public": 1, "RequirePKCE": 1, "IDTokenSignAlg": "RS256", "RedirectUris": redirects, "BypassConsent": 1}
    (folder / "conf/lmConf-1.json").write_text(json.dumps({
        **json.loads(shipped.replace("/var/lib/lemonldap-ng", str(folder))), "portal": url, "domain": "127.0.0.1",
        "captcha": "::UserDB::Null",  # any module that does nothing: logins use no captcha, and the real one needs ImageMagick
        "issuerDBOpenIDConnectActivation": 1, "oidcServiceKeyIdSig": "k", "oidcServicePrivateKeySig": key,
        "oidcServicePublicKeySig": subprocess.check_output(["openssl", "pkey", "-pubout"], input=key, text=True),
        "oidcRPMetaDataOptions": {"autonomy": {f"oidcRPMetaDataOptions{name}": value for name, value in client.items()}},
        "oidcRPMetaDataExportedVars": {"autonomy": {"email": "mail", "groups": "groups"}}}))
    (folder / "ini").write_text(f"[all]\nlogLevel = error\nlogger = Lemonldap::NG::Common::Logger::Std\n"
                                f"[configuration]\ntype = File\ndirName = {folder}/conf\n"
                                f"[portal]\nstaticPrefix = /static\nlanguages = en\n"
                                f"templateDir = {root}/usr/share/lemonldap-ng/portal/templates\n")


@contextlib.contextmanager
def portal(site: Site, redirects: str) -> Iterator[str]:
    """Behind nginx, with a certificate of the site's company. @return its URL"""
    folder, port, front = site.cluster.folder / "lemonldap", free_port(), free_port()
    url = f"https://127.0.0.1:{front}/"
    nginx = f"""server {{ listen 127.0.0.1:{front} ssl; ssl_certificate {site.ssl}/autonomy.pem; ssl_certificate_key {site.ssl}/autonomy.key;
                          location /static/ {{ return 404; }}
                          location / {{ proxy_pass http://127.0.0.1:{port}; proxy_set_header Host $http_host; }} }}"""
    root = unpack_portal()
    configure(root, folder, url, redirects)
    modules = ":".join(map(str, (root / "usr/share/perl5", *root.glob("usr/lib/*/perl5/5.*"))))
    env = {**os.environ, "PERL5LIB": modules, "LLNG_DEFAULTCONFFILE": str(folder / "ini")}
    with proxy("nginx", nginx, front, folder), subprocess.Popen(["perl", "-e", SERVE, str(port)], env=env) as process:
        try:
            wait_for("LemonLDAP::NG", lambda: process.poll() is not None or listens(port))
            assert process.poll() is None, "LemonLDAP::NG doesn't start"
            yield url
        finally:
            process.kill()


def sign_in(url: str, authority: pathlib.Path) -> None:
    """Submits the login form, and follows it to the command line's callback."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(),
                                         urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=authority)))
    opener.addheaders = [("Accept", "text/html")]
    form = dict(re.findall(r'<input[^>]* type="hidden"[^>]* name="(\w+)"[^>]* value="([^"]*)"', opener.open(url, timeout=60).read().decode()))
    page = opener.open(url, urllib.parse.urlencode({**form, "user": USER, "password": USER}).encode(), timeout=60).read()
    assert b"close this page" in page, page
