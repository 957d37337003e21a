"""Debian 13 has other libraries than 12, and llhttp for a parser. So the gate repeats there the tests that depend on them most."""
import re
import subprocess

from support.harness import ROOT, Skip, main
from package.machine import need
from package.test_clean_machine import follow_the_readme

HTTP = (r"^unit/(base/httpd|node/http|agent/serve)/|^fuzz/(httpd|http2|route|tls)$|"
        r"^e2e/api/(?!test_openapi|.*:)|^e2e/agent/relay/test_relay_endpoints")
SECURITY = r"^unit/base/crypto/|^e2e/access/test_(security|tokens|host_join|mounted_authority)$"
PACKAGES = r"^e2e/package/test_(package|edge_package)"


def pass_in_the_root(pattern: str) -> None:
    need("unshare")
    ended = subprocess.run([ROOT / "tools/in-debian13", "tools/test", "--only", pattern], stdin=subprocess.DEVNULL,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    lines = ended.stdout.splitlines()
    print(*(f"  | {line}" for line in lines), sep="\n")
    if ended.returncode == 3:
        raise Skip(f"NOT CHECKED: {lines[-1]}")
    assert ended.returncode == 0 and re.fullmatch(r"[1-9]\d* passed, 0 failed, 0 skipped", lines[-1]), lines[-1]


def test_the_readme_and_the_tutorial() -> None:
    follow_the_readme("trixie")


def test_http_and_security() -> None:
    pass_in_the_root(f"{HTTP}|{SECURITY}")


def test_packages() -> None:
    pass_in_the_root(PACKAGES)


if __name__ == "__main__":
    main(globals(), own_network=False)
