"""Seeing why, with real agents and workers: the lines that a rollback keeps, `logs`, `rollout history` and `release --canary`."""
import concurrent.futures
import json
import signal
from typing import Any

from support.edge import Archive, text_of
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from rollout.test_release import describe, release, run, versions
from rollout.test_turns import open_site
from trail.test_alerts import Receiver

TALK = r'seq 300; printf "\tv$EDGED_VERSION $KEY \033[2J\377\n"; '
# Each look at its counters finds more requests, of which version 2 has failed a third.
COUNT = """
import http.server, itertools, os, sys
looks, is_bad = itertools.count(), os.environ["EDGED_VERSION"] == "2"
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        look = next(looks)
        print("KeyError" if is_bad else "fine", os.environ["KEY"], flush=True)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"requests_total {300 * look}\\nerrors_total {100 * look * is_bad}\\n".encode())
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Page).serve_forever()
"""


def pack(cluster: Cluster, version: str, script: str = TALK + "exec sleep 900", **worker: Any) -> Archive:
    """Each version has a secret in a file of its own."""
    (secrets := cluster.folder / f"secrets-{version}").write_text(f"KEY=secret-of-{version}\n")
    worker = {"command": ["sh", "-c", script], "environment_file": str(secrets), **worker}
    return Archive(cluster.folder, {"name": "app", "version": version, "worker": worker}, mode="w")


def ask(cluster: Cluster, line: str, code: int = 0, **env: str) -> str:
    done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s", **env), *line.split(), check=False, timeout_s=120)
    assert done.returncode == code, done
    return str(done.stdout + done.stderr)


def read_logs(cluster: Cluster, options: str = "", **env: str) -> dict[str, list[str]]:
    """Each host's lines, without their times."""
    hosts = json.loads(ask(cluster, f"logs app --output json --timeout 60s {options}", 0, **env))["hosts"]
    return {host["host_id"]: [line.split(" ", 1)[-1] for line in host["output"].split("\n")] for host in hosts}


def add_person(cluster: Cluster, name: str, *role: str) -> dict[str, str]:
    token = cluster.security.issue(cluster.nodes[0], name)
    run(cluster, "access", "assign", name, "--role", *role)
    return {"AUTONOMY_TOKEN": token, "AUTONOMY_OPERATOR": name}


def test_logs_cross_nodes_and_need_no_quorum() -> None:
    with fleet(2, nodes=3, secure=True) as (cluster, hosts):
        release(cluster, pack(cluster, "1"), "--canary", "web-1")
        assert describe(cluster, "app-1")["guard"]["canary"] == "web-1" and versions(hosts, "app") == ["1", "1"]
        wanted = dict.fromkeys(["web-0", "web-1"], ["300", "\tv1 ***KEY*** ?[2J?"])
        for node in cluster.nodes:
            assert read_logs(cluster, "--lines 2", AUTONOMY_ORCHESTRATOR_URL=node.url) == wanted
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert list(pool.map(lambda count: len(read_logs(cluster, f"-n {count}")["web-1"]), (1, 7, 200))) == [1, 7, 200]
        assert [line[:10] for line in ask(cluster, "logs app --host web-1").splitlines()] == ["web-1 1 | "] * 20
        assert "app has no previous worker on web-0, web-1" in ask(cluster, "logs app --previous")
        assert "there is no host web-9" in ask(cluster, "logs app --host web-9", 1)
        assert "no host has other" in ask(cluster, "logs other", 1)
        for wrong in "app --lines 0", "app --lines 201", "a/b", "app --host a,b":
            ask(cluster, f"logs {wrong}", 2)
        for grant in "ann viewer", "bob operator --only rollout:other", "cy operator --only rollout:app@env=test":
            assert "only for those who may release it" in ask(cluster, "logs app", 4, **add_person(cluster, *grant.split()))
        owner = add_person(cluster, "dee", "operator", "--only", "rollout:app")
        for node in cluster.nodes[1:]:
            node.stop()
        assert read_logs(cluster, "--lines 2", **owner) == wanted
        hosts[1].stop()
        assert "no answer from web-1" in ask(cluster, "logs app --host web-1 --timeout 2s", 9)


def test_logs_of_a_deleted_version_are_masked_and_bounded() -> None:
    with fleet(1, nodes=1) as (cluster, hosts):
        release(cluster, pack(cluster, "1", TALK + "exit 1"), code=8)
        wait_for("its deletion", lambda: not list(hosts[0].artifact("app").glob("versions/*")))
        hosts[0].stop()
        hosts[0].start()
        assert "\tv1 ***KEY*** ?[2J?" in read_logs(cluster, "--host web-0 --previous")["web-0"]
        assert "app has no worker" in ask(cluster, "logs app --host web-0")
        release(cluster, pack(cluster, "2", r"""head -c 99999 /dev/zero | tr '\0' '"'; exec sleep 900"""))
        assert read_logs(cluster) == {"web-0": ['"' * 16384]}

        def read_index() -> int:
            return int(cluster.nodes[0].ask("GET", "/v1/hosts").headers["X-Autonomy-Index"])
        before = read_index()
        for _ in range(10):
            read_logs(cluster)
        assert read_index() - before < 10  # the release's own ticks may still come
        (cluster.folder / "secrets-2").write_text("A='no end\nno assignment\nKEY=secret-of-2\n")
        assert "(withheld: " in ask(cluster, "logs app")
        (cluster.folder / "secrets-2").unlink()  # the keeper has stored what the file gave
        assert read_logs(cluster) == {"web-0": ['"' * 16384]}
        (hosts[0].artifact("app") / "current/artifact.yaml").unlink()
        assert "the manifest that names it can't be read" in ask(cluster, "logs app")


def test_a_broken_environment_file_withholds_the_output_everywhere() -> None:
    with fleet(1, nodes=1) as (cluster, hosts), Receiver() as chat:
        run(cluster, "alerts", "targets", "add", "chat", "--url", chat.url("/"), "--form", "text")
        probe = {"command": ["sh", "-c", f'echo "probe $KEY"; test ! -e {cluster.folder}/sick'], "every": "1s"}
        release(cluster, pack(cluster, "1", probe=probe), "--wait", prove="1s")
        (cluster.folder / "secrets-1").write_text("rotated today\nKEY=secret-of-1\n")
        (cluster.folder / "sick").touch()
        wait_for("the alert", lambda: any(b"critical" in body for _, body in chat.heard.get("/", [])))
        views = [cli(cli_env(cluster), *line.split(), check=False).stdout for line in ("logs app", "status app", "fleet describe web-0")]
        assert "secret-of-1" not in f"{views} {chat.heard} {text_of(hosts[0].log_path)}"
        assert all("withheld" in view and "secrets-1" in view for view in views[:2]), views
        chat.stop()
        fix = {"name": "app", "version": "2", "check": ["sh", "-c", "echo unknown key; false"], "worker": {"command": ["sleep", "900"]}}
        run(cluster, "rollout", "plan", "create", "--artifact-file", Archive(cluster.folder, fix, mode="w").path, "--publish")
        wait_for("the output of the fix, whatever the old file", lambda: "unknown key" in text_of(hosts[0].log_path))


def test_rollback_for_errors_keeps_the_last_lines() -> None:
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        port, viewer = free_port(), add_person(cluster, "ann", "viewer")
        (program := cluster.folder / "count.py").write_text(COUNT)
        metrics = {"url": f"http://127.0.0.1:{port}/", "requests": "requests_total", "errors": "errors_total"}
        one, two, three = (pack(cluster, version, f"exec python3 {program} {port}", metrics=metrics) for version in "123")
        release(cluster, one, "--wait", prove="5s")
        said = release(cluster, two, "--wait", prove="20s", code=8)
        assert "The last lines of app 2 on web-0:" in said and "| KeyError ***KEY***" in said, said
        assert "KeyError ***KEY***" in read_logs(cluster, "--previous")["web-0"] and "KeyError" not in ask(cluster, "logs app")
        for line in "rollout status app-2", "rollout hosts app-2", "rollout history app", "fleet describe web-0", "status app":
            assert "KeyError" not in cli(cli_env(cluster, **viewer), *line.split(), "--output", "json", check=False).stdout
        assert "KeyError" not in ask(cluster, "audit export --format jsonl") + text_of(hosts[0].log_path)

        release(cluster, three, "--wait")
        hosts[0].stop()
        for line in "rollout status app-2", "rollout hosts app-2 --output json":
            assert "KeyError ***KEY***" in ask(cluster, line) and "KeyError" not in ask(cluster, line, 0, **viewer)
        history = json.loads(ask(cluster, "rollout history app --output json", 0, **viewer))
        rows = [line.split()[:6] for line in ask(cluster, "rollout history app").splitlines()[1:]]
        assert rows == [[f"app-{version}", version, outcome, row["start_at"], "oncall@example.com", "test"]
                        for version, outcome, row in zip("321", ("completed", "rolled_back", "completed"), history, strict=True)], rows
        assert "% of its requests" in ask(cluster, "rollout history app --phase rolled_back --limit 1")
        assert ask(cluster, "rollout history") == ask(cluster, "rollout list")


def test_canary_that_cannot_go_first_has_a_way_out() -> None:
    with open_site(3) as site:
        assert "canary   1 host (region=eu), which" in site.release("2", "--canary", "region=eu", "--dry-run")
        assert "no host matches the canary ring=canary" in site.release("2", "--canary", "ring=canary", code=1)
        assert "a host's name, or LABEL=VALUE" in site.release("2", "--canary", "=x", code=1)
        assert "web-1 is outside this release's scope" in site.release("2", "--canary", "web-1", "--labels", "region=us", code=1)
        run(site.cluster, "fleet", "pin", "web-1", "app")
        assert "web-1 is pinned" in site.release("2", "--canary", "web-1", code=1)
        run(site.cluster, "fleet", "unpin", "web-1", "app")

        site.hosts[2].kill(signal.SIGKILL)
        said = site.release("2", "--canary", "web-2", code=11)
        assert "its chosen canary is offline" in said.lower() and "rollout retry app-2" in said and site.history()[-1] == "111", said
        site.follow_advice("retry app-2")
        site.wait_serving("221")
        site.hosts[2].start()
        site.wait_serving("222")
        wait_for("its switch on record", lambda: site.ask("/v1/hosts/web-2")["artifacts"][0]["version"] == "2")
        site.release("2", "--canary", "web-2", "--wait")

        site.crash(0, 1)
        assert "web-2 is the last host that serves app" in site.release("3", "--canary", "web-2", code=1)


if __name__ == "__main__":
    main(globals())
