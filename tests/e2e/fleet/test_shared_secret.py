"""A secret that two services share, with real agents and security on. What a worker has is read from its process."""
import contextlib
import json
import pathlib
import subprocess
import sys

from support.edge import Archive, add_file
from support.harness import BIN, cli, cli_env, main, wait_for
from fleet.test_secret_scopes import PROD, open_site
from rollout.test_release import release

WORKER = b'#!/bin/sh\n[ "$DB" != "wrong-for-$NAME" ] && exec sleep 3600\n'
SERVER = b"""import http.server, os, sys, time
began = time.monotonic()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200 if open(sys.argv[2]).read() == os.environ["DB"] else 500)
        self.end_headers()
        self.wfile.write(b"requests_total %d\\nerrors_total 0\\n" % (50 * (time.monotonic() - began)))
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


def passwords(host):
    """Of shop and of jobs."""
    found = {}
    for pid in host.processes():
        with contextlib.suppress(OSError):
            variables = dict(one.split("=", 1) for one in pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0") if one)
            found[variables.get("NAME")] = variables.get("DB")
    return [found.get(name) for name in ("shop", "jobs")]


def set_secret(site, services, value, *words, code=0):
    done = cli(cli_env(site.cluster, AUTONOMY_TIMEOUT="30s"), "settings", "set", services, "--secret", "DB", "--prove", "1s", "--reason", "test",
               *(words if "--labels" in words else PROD + words), stdin=value, check=False, timeout_s=240)
    assert done.returncode == code, done
    return done.stdout if "json" in words else done.stdout + done.stderr


@contextlib.contextmanager
def start_change(site, value, prove):
    """Its caller is killed in the end."""
    words = "settings", "set", "shop,jobs", *PROD, "--secret", "DB", "--prove", prove, "--reason", "test"
    with subprocess.Popen([BIN / "autonomy", *words], env=cli_env(site.cluster), stdin=subprocess.PIPE) as caller:
        try:
            caller.stdin.write(value)
            caller.stdin.close()
            yield
        finally:
            caller.kill()


@contextlib.contextmanager
def open_services():
    with open_site() as site:
        site.declare("env=prod,staging")
        host = site.add_host("prod-1", "env=prod,region=eu")
        for name in "shop", "jobs":
            about = {"name": name, "version": "1", "worker": {"command": ["./serve"], "environment": {"NAME": name}}}
            release(site.cluster, Archive(site.cluster.folder, about, lambda tar: add_file(tar, "serve", WORKER, 0o755)), *PROD, "--wait")
        yield site, host


def test_rotation_forgets_no_service():
    with open_services() as (site, host):
        set_secret(site, "jobs", "own", "--labels", "env=prod,region=eu")
        assert "no service was changed" in set_secret(site, "shop,typo", "first", code=1)
        assert "Nothing was changed" in set_secret(site, "shop,jobs", "first", "--dry-run") and passwords(host) == [None, "own"]
        assert len(json.loads(set_secret(site, "shop,jobs", "first", "--output", "json"))["changes"]) == 2
        assert passwords(host) == ["first", "first"] and not site.condition("secret_split")
        assert "settings set shop,jobs --labels env=prod --secret " in set_secret(site, "shop", "second", code=1)
        site.run("settings", "set", "shop", *PROD, "POOL=5", "--prove", "1s")
        set_secret(site, "shop", "second", code=1)
        assert passwords(host) == ["first", "first"] and not site.condition("secret_split")
        set_secret(site, "shop", "second", "--despite", "shared")
        set_secret(site, "shop", "third")
        assert passwords(host) == ["third", "first"] and not site.condition("secret_split")


def test_hosts_in_no_scope_are_not_left_out():
    with open_services() as (site, host):
        site.add_host("prod-2", "env=prod,region=us").wait_well("jobs")
        set_secret(site, "jobs", "own", "--labels", "env=prod,region=eu")
        assert "leave out 1 host" in set_secret(site, "shop,jobs", "first", code=1) and passwords(host) == [None, "own"]


def test_revoked_password_repairs_both_services_within_the_proof():
    with open_site() as site:
        host, database = site.add_host("prod-1", "env=prod"), site.cluster.folder / "password"
        database.write_text("old")
        for name, port in ("shop", 8001), ("jobs", 8002):
            url = f"http://127.0.0.1:{port}"
            worker = {"command": [sys.executable, "-S", "serve.py", str(port), str(database)], "environment": {"NAME": name, "DB": "old"},
                      "probe": {"http": url, "every": "100ms"}, "metrics": {"url": url, "requests": "requests_total", "errors": "errors_total"}}
            about = {"name": name, "version": "1", "worker": worker}
            archive = Archive(site.cluster.folder, about, lambda tar: add_file(tar, "serve.py", SERVER))
            release(site.cluster, archive, *PROD, "--wait")
        database.write_text("new")
        wait_for("both to be down", lambda: {row["state"] for row in site.describe("prod-1").json()["artifacts"]} == {"unwell"})
        with start_change(site, b"new", "1h"):
            wait_for("both to have the password", lambda: passwords(host) == ["new", "new"])


def test_status_names_the_service_that_a_rotation_has_missed():
    with open_services() as (site, host):
        set_secret(site, "shop,jobs", "first")
        with start_change(site, b"second", "3s"):
            wait_for("the first service to have it", lambda: passwords(host)[0] == "second")
        assert "hasn't reached jobs" in wait_for("the warning", lambda: site.condition("secret_split"))
        worker = host.processes()
        assert "have these values already" in set_secret(site, "shop,jobs", "second")
        assert passwords(host) == ["second", "second"] and set(worker) & set(host.processes()) and not site.condition("secret_split")

        set_secret(site, "shop,jobs", "wrong-for-jobs", code=8)
        assert "hasn't reached jobs" in site.condition("secret_split") and passwords(host) == ["wrong-for-jobs", "second"]
        site.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        assert passwords(host) == ["second", "second"] and not site.condition("secret_split")
        set_secret(site, "shop,jobs", "third")
        site.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        assert "hasn't reached shop" in site.condition("secret_split") and passwords(host) == ["second", "third"]


if __name__ == "__main__":
    main(globals())
