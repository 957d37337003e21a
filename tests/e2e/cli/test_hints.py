"""`next:` works when it is typed, and commands say what holds: about slow nodes, empty fleets, old failures and long trails.

harness.cli() parses each hint that any test provokes; here they are run.
"""
import contextlib
import http.server
import json
import os
import re
import subprocess
import threading
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import parse_qs, urlsplit

from support.harness import BIN, PATIENCE_S, ROOT, Cluster, cli, cli_env, hinted_commands, in_parallel, main, wait_for
from support.hosts import Host
from support.terminal import Terminal

Reply = Callable[[str], tuple[int, Any]]
ALONE = {"HOME": "/nonexistent", "AUTONOMY_OPERATOR": "ann@example.com", "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}


@contextlib.contextmanager
def stand_in(reply: Reply) -> Iterator[str]:
    """A server that answers as reply(path) says; its URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, answer = (404, {}) if self.path.startswith("/v1/ha/status") else reply(self.path)
            body = json.dumps(answer).encode()
            with contextlib.suppress(OSError):  # the client may have left
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        do_POST = do_DELETE = do_GET

        def log_message(self, *arguments: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def publish(env: dict[str, str], version: str) -> None:
    cli(env, "rollout", "plan", "create", "--plan-id", f"web-{version}", "--artifact", "web", "--artifact-version", version,
        "--previous-version", "0", "--stage", "canary:hosts=h1:manual", "--stage", "rest:100%:manual", "--publish")


# --- every hint of the table ---

# The command that meets a refusal, where it isn't one about a plan.
PROVOKED_BY = {"preview_stale": "rollback execute rollout_plan web-1", "not_orchestrated": "rollback execute rollout_plan web-1",
               "version_mismatch": "flags unset PROMPT_MODE", "restart_phase": "fleet restarts stop web",
               "approver_is_actor": "kill-switch reset DISABLE_NEW --approver me --root-cause bug"}
# What these ask for isn't there in a healthy cluster of one node. It is the node that says so: the line itself is right.
REFUSED_HERE = ("cluster failover", "cluster members remove", "cluster upgrade finish", "kill-switch reset", "access ", "whoami",
                "kill-switch approve DISABLE_NEW",
                "rollout monitor describe", "fleet restarts describe", "cluster upgrade rehearse", "cluster split-brain recover", "login")


def hints_of_the_table() -> list[list[str]]:
    codes = re.findall(r'^    \{"(\w+)",', (ROOT / "tools/autonomy/cli/hints.c").read_text(), re.M)
    assert len(codes) > 80, codes
    found: dict[str, list[list[str]]] = {}
    with stand_in(lambda path: (409, {"code": path.split("/")[1], "detail": "refused"})) as url:
        def provoke(first: int) -> None:
            for code in codes[first::2]:
                env = dict(ALONE, AUTONOMY_ORCHESTRATOR_URL=f"{url}/{code}", ASAN_OPTIONS="detect_leaks=0")
                line = [str(BIN / "autonomy"), *PROVOKED_BY.get(code, "rollout plan pause web-1").split(), "--yes", "--reason", "it's bad; very"]
                said = subprocess.run([*line, "--timeout=60s"], env=env, capture_output=True, text=True, check=False).stderr
                found[code] = hinted_commands(said)
                assert "refused\nnext: " in said and len(found[code]) == said.count("autonomy "), said

        in_parallel(2, provoke)
    return [list(words) for words in dict.fromkeys(tuple(words) for code in codes for words in found[code])]


def shows_something(env: dict[str, str], words: list[str]) -> bool:
    with subprocess.Popen([str(BIN / "autonomy"), *words, "--timeout=60s"], env={**os.environ, **env}, stdout=subprocess.PIPE) as watch:
        assert watch.stdout
        line = watch.stdout.readline()
        watch.kill()
    return bool(line)


def test_every_hint_of_the_table_runs() -> None:
    """A stand-in refuses with each code; what the program says then is typed at a real cluster."""
    hints = sorted(hints_of_the_table(), key=lambda words: ("assign" in words, words[-1] == "staged"))  # these lock out, and end the plan
    assert len(hints) > 30, hints
    with Cluster(1) as cluster, contextlib.chdir(cluster.folder):
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        publish(env, "1")
        for words in hints:
            words = [cluster.nodes[0].url if word == "URL" else word for word in words]
            if "--watch" in words:
                assert shows_something(env, words), words
                continue
            run = cli(env, *words, check=False, stdin="")
            may_be_refused = " ".join(words).startswith(REFUSED_HERE)
            assert run.returncode == 0 or (may_be_refused and (run.returncode in (1, 4) or words[0] == "login")), run


def test_hints_stay_with_the_cluster_and_the_plan_that_were_named() -> None:
    """No variable names the cluster or the operator; plans are named by a file and by a resource."""
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        named = ["--orchestrator-url", env.pop("AUTONOMY_ORCHESTRATOR_URL"), "--operator", env.pop("AUTONOMY_OPERATOR")]
        plan = cluster.folder / "plan.yaml"
        plan.write_text("plan_id: web-1\nartifact: {name: web, version: '1'}\nstages: [{stage_id: all, gates: [{kind: manual}]}]\n")
        for line in (f"rollout plan create -f {plan}", f"rollout plan create -f {plan}", "rollback execute rollout_stage web-1/none --reason r"):
            hint, = hinted_commands(cli(env, *line.split(), *named, check=False).stderr)
            kept = named[:2] if cluster.security else named  # a token says who you are
            assert hint[-len(kept):] == kept, hint  # before it is run: it would ask whatever listens at the standard port
            assert "web-1" in cli(env, *hint).stdout


# --- slow isn't dead ---

def test_a_slow_node_is_heard_after_the_next_one_was_asked() -> None:
    """The first node answers only when the second one has the request, which never answers."""
    second_asked, over, asked = threading.Event(), threading.Event(), []

    def slow(path: str) -> tuple[int, Any]:
        asked.append(path)
        second_asked.wait(PATIENCE_S)
        return 200, {"phase": "paused"}

    def silent(_: str) -> tuple[int, Any]:
        second_asked.set()
        over.wait(PATIENCE_S)
        return 503, {}

    with stand_in(slow) as first, stand_in(silent) as second:
        urls = [first, second, *(f"{second}/{more}" for more in range(14))]  # so that a share is short, and the deadline isn't
        run = cli(ALONE, "rollout", "plan", "pause", "--plan-id", "p", "--orchestrator-url", ",".join(urls), "--timeout", "16s", check=False)
        over.set()
    assert run.returncode == 0 and "paused" in run.stdout and len(asked) == 1, (run, asked)


def test_the_hint_for_a_slow_node_allows_more_time() -> None:
    patient = threading.Event()

    def slow(_: str) -> tuple[int, Any]:
        patient.wait(PATIENCE_S)
        return 200, {"items": []}

    with stand_in(slow) as url:
        run = cli(ALONE, "flags", "list", "--orchestrator-url", url, "--timeout", "2s", check=False)
        patient.set()
        assert run.returncode == 3 and "systemctl" not in run.stderr, run
        hint, = hinted_commands(run.stderr)
        assert hint == ["flags", "list", "--orchestrator-url", url, "--timeout", "30s"], hint
        cli(ALONE, *hint)


# --- what holds ---

def test_fleet_commands_say_what_holds() -> None:
    with Cluster(1, secure=False) as cluster:  # these hosts have no tokens
        env, node, host = cli_env(cluster, AUTONOMY_TIMEOUT="30s"), cluster.nodes[0], Host(cluster, "h1")
        assert "install an agent" in cli(env, "fleet", "status").stderr
        wait_for("the host to be known", lambda: host.ask(node, "0s") and node.ask("GET", "/v1/hosts/h1").status == 200)
        assert cli(env, "fleet", "status").stderr.startswith("1 host has an agent, and no artifact yet")

        publish(env, "1")
        offer = wait_for("an offer", lambda: host.ask(node, "0s").json()["offers"])[0]
        why = "the worker ended at once, and its last words were rather more than a small terminal has room for: no database"
        report = dict(host.body(), artifacts=[{"name": "web", "offer_id": offer["offer_id"], "failed": True, "detail": why}])
        assert node.ask("POST", "/v1/hosts/h1/sync?wait=0s", report).status == 200
        wait_for("the failure", lambda: why in cli(env, "fleet", "describe", "h1").stdout)
        with Terminal(["fleet", "describe", "h1"], env, 24, 80) as terminal:
            assert terminal.end() == 0
            assert why in " ".join(terminal.plain().split()) and "…" not in terminal.plain(), terminal.plain()

        publish(env, "2")
        shown = wait_for("the new plan", lambda: "changing" in (text := cli(env, "fleet", "describe", "h1").stdout) and text)
        assert "web-2" in shown and "no database" not in shown, shown


def test_a_new_host_gets_the_url_that_was_asked_while_none_is_on_record() -> None:
    with stand_in(lambda _: (200, {"items": [{"name": "n1", "url": None}]})) as url:
        assert f'urls: ["{url}"]\n' in cli(ALONE, "fleet", "add", "h1", "--orchestrator-url", url).stdout
        for words, is_set in ((), False), (("--confine",), True):
            assert ("\nconfine: true\nEND\n" in cli(ALONE, "fleet", "add", "h1", "--orchestrator-url", url, *words).stdout) == is_set


def test_a_new_host_gets_the_typed_urls_unless_one_is_malformed() -> None:
    with stand_in(lambda _: (200, {"items": [{"name": "n1", "url": "http://n1.invalid:7101"}]})) as url:
        add = ("fleet", "add", "h1", "--orchestrator-url", url, "--url")
        assert 'urls: ["https://a.invalid", "http://[::1]:1"]\n' in cli(ALONE, *add, "https://a.invalid/,http://[::1]:1").stdout
        for wrong in ("", ",", "a.invalid", "https://", "https://:1", "https://a'b", "https://a\nb", "https://u@a", ",".join([url] * 17)):
            refused = cli(ALONE, *add, wrong, check=False)
            assert (refused.returncode, refused.stdout) == (2, "") and "--url" in refused.stderr, refused


def test_a_query_without_a_limit_prints_more_than_is_ever_held() -> None:
    count = 100_001

    def page(path: str) -> tuple[int, Any]:
        first = int(parse_qs(urlsplit(path).query).get("cursor", ["0"])[0])
        last = min(first + 20_000, count)
        return 200, {"items": [{"actor": str(n)} for n in range(first, last)], "next_cursor": str(last) if last < count else None}

    with stand_in(page) as url:
        query = ["audit", "query", "--limit", "0", "--since", "24h", "--orchestrator-url", url]
        assert [r["actor"] for r in json.loads(cli(ALONE, *query, "--output", "json").stdout)] == [str(n) for n in range(count)]
        count = 10_001
        assert [line.split()[2] for line in cli(ALONE, *query).stdout.splitlines()] == ["ACTOR", *map(str, range(count))]


main(globals())
