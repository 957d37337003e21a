"""One-off commands, with real agents and security on. Each command counts its own starts in the data folder."""
import contextlib
import http.server
import json
import os
import re
import signal
import subprocess
import threading

from support.edge import Archive, Host, add_file, steady
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from cluster.test_restore import make_backup, restore
from fleet.test_secret_scopes import PROD, Site, open_site
from rollout.test_release import release
from rollout.test_why import add_person

HOST = "--host", "web-1"
MANIFEST = """name: shop
version: "%s"
worker: {command: [sleep, 3600], stop_after: 2s}
commands:
  show: [./show, 007, "${EDGED_VERSION}", "..."]
  wait: [./wait]
  count: [seq, 1000]
"""
SHOW = b'#!/bin/sh\necho show >>"$EDGED_DATA/starts"\nprintf "<%s>\\n" "$@" "$DB"\n[ "$3" != fail ] || exit 3\n'
# It ends well on SIGTERM, and leaves a child that ignores it.
WAIT = b"""#!/bin/sh
echo wait >>"$EDGED_DATA/starts"
trap 'exit 0' TERM
(trap '' TERM; exec sleep 987) &
echo waiting
until [ -e "$EDGED_DATA/go" ]; do sleep 0.1; done
rm "$EDGED_DATA/go"
echo went
"""


def ship(site, version, *words, code=0):
    folder = site.cluster.folder / "shop"
    folder.mkdir(exist_ok=True)
    (folder / "artifact.yaml").write_text(MANIFEST % version)
    for name, text in ("show", SHOW), ("wait", WAIT):
        (folder / name).write_bytes(text)
        (folder / name).chmod(0o755)
    archive = site.cluster.folder / f"shop-{version}.tar.gz"
    site.read("artifact", "build", str(folder), "--archive", str(archive))
    return site.run("release", archive, "--prove", "1s", *words, code=code)


def call(site, *words, code=0, **person):
    done = cli(cli_env(site.cluster, AUTONOMY_TIMEOUT="30s", **person), "run", "shop", "--reason", "test", *words, check=False, timeout_s=120)
    assert done.returncode == code, done
    return done


@contextlib.contextmanager
def calling(site, *words):
    with subprocess.Popen([BIN / "autonomy", "run", "shop", "--reason", "test", *words], env=cli_env(site.cluster), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as caller:
        try:
            yield caller
        finally:
            caller.kill()


def end_of(caller, code):
    output = caller.communicate(timeout=120)[0]
    assert caller.returncode == code, (caller.returncode, output)
    return output


def starts(host):
    path = host.artifact("shop") / "data/starts"
    return path.read_text().split() if path.exists() else []


def state(site):
    return site.describe("web-1").json()["artifacts"][0].get("run", {}).get("state")


def is_on(host, version):
    return f'version: "{version}"' in (host.artifact("shop") / "current/artifact.yaml").read_text()


def let_go(host):
    (host.artifact("shop") / "data/go").touch()


@contextlib.contextmanager
def open_shop():
    with open_site() as site:
        host = site.add_host("web-1", "env=prod")
        ship(site, "1", *PROD, "--wait")
        yield site, host


def test_command_gets_settings_and_arguments_and_shows_no_secret():
    with open_shop() as (site, host):
        site.declare("env=prod,staging")
        others = site.add_host("web-2", "env=prod"), site.add_host("try-1", "env=staging")
        site.set_secret("first", *PROD)
        words = "a b", "--help", "\u201cx\u201d", "$(id)"
        done = call(site, "show", *PROD, "--", *words)
        assert done.stdout.splitlines() == [f"<{word}>" for word in ("007", "1", *words, "***DB***")] and "exit code 0" in done.stderr, done
        failed = json.loads(call(site, "show", "fail", *HOST, "--output", "json", code=9).stdout)
        assert (failed["state"], failed["exit_code"], failed["version"]) == ("failed", 3, "1") and "marker" not in failed["output"]
        assert "it has count, show, wait" in call(site, "sh", *HOST, code=1).stderr
        assert "takes no arguments" in call(site, "wait", "x", *HOST, code=1).stderr
        assert "1024 bytes" in call(site, "show", "x" * 600, "y" * 600, *HOST, code=1).stderr
        assert "say where" in call(site, "show", code=2).stderr
        assert "Nothing was changed" in call(site, "show", *PROD, "--dry-run").stdout
        for role in ("viewer",), ("operator", "--only", "rollout:*@env=staging"):
            call(site, "show", *HOST, code=4, **add_person(site.cluster, role[0], *role))
        flood = call(site, "count", *HOST)
        assert flood.stdout.split()[-1] == "1000" and "may be missing" in flood.stderr
        assert [starts(one) for one in (host, *others)] == [["show"] * 2, [], []]
        trail = site.read("audit", "query", "--resource", "web-1", "--output", "json")
        assert "exit code 3" in trail and "$(id)" in trail and "<007>" not in trail


def test_labels_name_one_environment():
    with open_site() as site:
        site.declare("env=prod,staging")
        hosts = site.add_host("try-1", "env=staging,role=web"), site.add_host("web-1", "env=prod,role=web")
        ship(site, "1", "--all-hosts", "--wait")
        assert "in staging and in prod" in call(site, "show", "--labels", "role=web", code=1).stderr
        assert "in staging and in prod" in site.run("stop", "shop", "--labels", "role=web", "--yes", code=1)
        call(site, "show", "--labels", "role=web,env=prod")
        assert [starts(host) for host in hosts] == [[], ["show"]]


@contextlib.contextmanager
def losing_answers(node):
    """A proxy that passes each order on, and drops its answer."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            with contextlib.closing(node.connect()) as upstream:
                upstream.request(self.command, self.path, body or None, dict(self.headers))
                answer = upstream.getresponse()
                text = answer.read()
            if "/runs/" not in self.path:
                self.send_response_only(answer.status)
                self.send_header("Content-Type", "application/json")
                self.end_headers()
                self.wfile.write(text)
        do_POST = do_GET
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_order_without_an_answer_is_repeated_on_its_host():
    with Cluster(1, secure=False) as cluster, contextlib.ExitStack() as stack:
        site, node = Site(stack, cluster), cluster.nodes[0]
        hosts = [stack.enter_context(Host([node.url], name=name, labels={"env": "prod"})) for name in ("web-1", "web-2")]
        wait_for("the hosts", lambda: len(node.ask("GET", "/v1/hosts").json()["items"]) == 2)
        ship(site, "1", *PROD, "--wait")
        with losing_answers(node) as url:
            lost = call(site, "wait", *PROD, "--timeout", "3s", code=5, AUTONOMY_ORCHESTRATOR_URL=url)
        wait_for("its start", lambda: starts(hosts[0]))
        call(site, "wait", *PROD, code=11)
        let_go(hosts[0])
        again = re.search(r"autonomy (run .*--request-id \w+)", lost.stderr)[1]
        assert "went" in site.read(*again.split()) and [starts(host) for host in hosts] == [["wait"], []]


def test_release_waits_and_an_undo_stops_it():
    with open_shop() as (site, host):
        with calling(site, "wait", *PROD) as caller:
            wait_for("its start", lambda: state(site) == "running")
            assert "already" in call(site, "wait", *PROD, code=11).stderr and "--stop" in call(site, "show", *HOST, code=1).stderr
            assert "--stop" in site.run("fleet", "drain", "web-1", code=1) and "--stop" in site.run("stop", "shop", *HOST, code=9)
            site.run("fleet", "restart", "shop", "--healthy-for", "1s", "--wait")
            site.set_secret("next", *PROD)
            ship(site, "2", *PROD, "--wait", "1s", code=11)
            host.wait_logged("a one-off command runs")
            assert "Releases of shop wait on web-1" in site.condition("one_off")
            assert steady(lambda: is_on(host, "1") and state(site) == "running")
            let_go(host)
            assert "waiting\nwent\n" in end_of(caller, 0)
        ship(site, "2", *PROD, "--wait")
        with calling(site, "wait", *PROD) as caller:
            wait_for("its start", lambda: len(starts(host)) == 2)
            site.run("rollout", "undo", "shop", "--yes", "--wait")
            assert "was stopped" in end_of(caller, 9)
        assert is_on(host, "1") and len(host.processes()) == 1 and starts(host) == ["wait"] * 2


def test_deadline_and_stop_end_all_its_processes():
    with open_shop() as (site, host):
        worker = host.processes()
        assert "longer than 1 s" in call(site, "wait", *HOST, "--within", "1s", code=9).stderr and host.processes() == worker
        with calling(site, "wait", *HOST):
            wait_for("its start", lambda: len(starts(host)) == 2)
        assert "was stopped" in call(site, "--stop", *PROD).stderr and host.processes() == worker
        call(site, "--stop", *PROD, code=1)


def test_it_outlives_the_leader_the_agent_and_its_caller():
    with Cluster(3, secure=True) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        site = Site(stack, cluster)
        host = site.add_host("web-1", "env=prod")
        ship(site, "1", "--wait")
        with calling(site, "wait", *HOST) as caller:
            wait_for("its start", lambda: starts(host))
            cluster.wait_leader().kill()
            host.kill()
            host.start()
            host.wait_well("shop")
            assert steady(lambda: caller.poll() is None, 5)
        host.kill()
        let_go(host)
        wait_for("its end", lambda: len(host.processes("keeper")) == 1)
        host.start()
        assert site.read("logs", "shop", "--run", *PROD) == "waiting\nwent\n" and starts(host) == ["wait"]


def test_only_the_agent_that_had_the_order_says_not_started():
    with open_shop() as (site, host):
        node = site.cluster.nodes[0]
        host.process.send_signal(signal.SIGSTOP)
        node.kill()  # which ends the agent's poll, so that no order waits in its socket
        node.start()
        site.cluster.wait_ready()
        with calling(site, "show", *HOST) as caller:
            wait_for("the order", lambda: state(site) == "ordered")
            assert steady(lambda: state(site) == "ordered", 11)
            host.process.send_signal(signal.SIGCONT)
            assert "didn't start" in end_of(caller, 1)
        host.kill()
        with calling(site, "show", *HOST) as caller:
            wait_for("the order", lambda: state(site) == "ordered")
            host.start()
            assert "may have run" in end_of(caller, 9)
        assert not starts(host)
        with calling(site, "wait", *HOST) as caller:
            wait_for("its start", lambda: starts(host))
            host.clean()  # a power cut
            host.start()
            assert "may have run" in end_of(caller, 9)
        assert steady(lambda: starts(host) == ["wait"])


def test_restore_repeats_no_command_and_denies_none():
    with open_shop() as (site, host):
        os.kill(host.process.pid, signal.SIGSTOP)
        with calling(site, "show", *HOST) as caller:
            wait_for("the order", lambda: state(site) == "ordered")
            backup = make_backup(site.cluster)
            os.kill(host.process.pid, signal.SIGCONT)
            end_of(caller, 0)
        with calling(site, "wait", *HOST):
            wait_for("its start", lambda: len(starts(host)) == 2)
        restore(site.cluster, backup)
        wait_for("the command that the cluster has lost", lambda: state(site) == "running")
        site.run("fleet", "adopt", "--yes")
        wait_for("the adoption", lambda: "follows_cluster" not in site.describe("web-1").json())
        call(site, "--stop", *HOST)
        ends = site.read("audit", "query", "--event-type", "host.run.ended", "--output", "json")
        assert starts(host) == ["show", "wait"] and "unknown" in ends and "not_started" not in ends


def test_manifest_says_what_is_wrong_with_its_commands():
    with open_site() as site:
        for commands, cause in (({"a": "bin/a"}, "list of 1 to"), ({"a b": ["x"]}, "a name has only"), ({"a": ["x", "...", "y"]}, "last word"),
                                ({"a": ["..."]}, "last word"), (["x"], "by their names"), ({"a": [["x"]]}, "list of 1 to")):
            archive = Archive(site.cluster.folder, {"name": "shop", "version": "1", "commands": commands}, lambda tar: add_file(tar, "x", b""))
            assert cause in release(site.cluster, archive, code=2)


if __name__ == "__main__":
    main(globals())
