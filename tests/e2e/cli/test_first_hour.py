"""The first hour: what somebody meets who knows the program's name, on a small terminal and in pipes."""
import http.server
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading

from harness import BIN, ROOT, SECURE, UP_BUILD, Cluster, cli, cli_env, main, make_records, wait_for
from network import free_base_port, free_port
from terminal import Terminal

ROWS, COLUMNS = 24, 80


def publish(env, plan_id, artifact="checkout", version="2.4.1"):
    cli(env, "rollout", "plan", "create", "--plan-id", plan_id, "--artifact", artifact, "--artifact-version", version,
        "--previous-version", "2.4.0", "--stage", "canary:nodes=edge-1,edge-2:soak=10", "--stage", "rest:100%:manual",
        "--publish")


def report(cluster, plan_id, node, state):
    answer = cluster.client().change("POST", f"/v1/rollouts/{plan_id}/nodes/{node}", {"state": state})
    assert answer.status == 200, answer


def on_terminal(env, *arguments, code=0, typed=None):
    """What a small terminal showed, as lines."""
    with Terminal(list(arguments), env, ROWS, COLUMNS) as terminal:
        for wanted, answer in typed or []:
            terminal.wait_for_raw(wanted, "a question")
            terminal.type(answer + "\n")
        assert terminal.end() == code, terminal.raw
        return terminal.plain().replace("\r\n", "\n").splitlines()


def answered_look(env):
    """The lines of one look of top; None if the node took more than the second that it has, whatever the timeout is."""
    with Terminal(["top", "--count", "1"], env, ROWS, COLUMNS) as terminal:
        code = terminal.end()
        assert code == 0 or (code == 3 and "no node answers" in terminal.plain()), terminal.raw
        return None if code else terminal.plain().splitlines()


def test_three_commands_from_a_bad_version_to_hosts_on_the_way_back():
    """Each one is found in what the one before has printed."""
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        publish(env, "checkout-2.4.1")
        for node in ("edge-1", "edge-2"):
            report(cluster, "checkout-2.4.1", node, "activated")
        del env["AUTONOMY_ASSUME_YES"], env["AUTONOMY_OPERATOR"]

        start = on_terminal(env, code=2)
        assert len(start) <= ROWS - 2, start
        found = next(line for line in start if "Take a bad version of an artifact back" in line)
        command = found.split("  ")[1].replace("ARTIFACT", "checkout").split()

        asked = on_terminal(env, *command, code=2)
        found = "".join(asked).partition("next: autonomy ")[2]
        command = found.replace("REASON", "errors").replace("ID", "ann@example.com").split()

        done = on_terminal(env, *command, typed=[("Type checkout to go on: ", "checkout")])
        assert "2.4.1 to 2.4.0 on 2 hosts" in "".join(done), done
        nodes = cluster.nodes[0].ask("GET", "/v1/rollouts/checkout-2.4.1").json()["nodes"]
        assert {n["node_id"]: n["state"] for n in nodes} == {"edge-1": "revert_offered", "edge-2": "revert_offered"}


SERVICE = """#!/bin/sh
exec python3 -m http.server --bind 127.0.0.1 "$1"
"""
PLAN = """artifact: {name: hello}
stages:
  - {stage_id: canary, target: {labels: {site: lab}}, healthy_seconds: 1s, gates: [{kind: success_ratio, min_percent: 100}]}
  - {stage_id: rest, healthy_seconds: 1s}
"""
FIRST_HOUR = """tools/up --agents 2
. run/env
autonomy artifact build hello --name hello --version 1 --probe 'http://127.0.0.1:${PORT}/' -- '${PORT}'
autonomy rollout plan create -f plan.yaml --plan-id hello-1 --artifact-version 1 --artifact-file hello-1.tar.gz --publish
autonomy rollout plan describe hello-1 --watch
autonomy artifact build hello --name hello --version 2 -- no-port
autonomy rollout plan create -f plan.yaml --plan-id hello-2 --artifact-version 2 --artifact-file hello-2.tar.gz --publish
autonomy fleet describe a1
autonomy rollout undo hello --version 2 --reason "version 2 doesn't start" --yes
autonomy fleet status
autonomy audit query --since 1h
tools/down
"""


def test_own_service_own_plan_and_a_bad_release():
    """Twelve commands, and none is refused. The test adds only its ports, and the time that a person takes to look."""
    lines = FIRST_HOUR.splitlines()
    assert len(lines) <= 12 and all(text in (ROOT / "README.md").read_text() for text in (SERVICE, PLAN, FIRST_HOUR))
    with tempfile.TemporaryDirectory(prefix="autonomy-first-hour-") as name:
        folder = pathlib.Path(name)
        (folder / "hello").write_text(SERVICE)
        (folder / "plan.yaml").write_text(PLAN)

        def type_in(line):
            line = re.sub("^tools/", f"{ROOT}/tools/", line)
            env = dict(os.environ, HOME=name, AUTONOMY_TIMEOUT="30s")
            run = subprocess.run(["bash", "-c", f"test ! -e run/env || . run/env; {line}"], cwd=folder, env=env, text=True,
                                 capture_output=True, timeout=600, check=False)
            assert run.returncode == 0, run
            return run.stdout

        def hosts():
            return [(a["version"], a["state"]) for h in json.loads(type_in("autonomy fleet list --output json")) for a in h["artifacts"]]

        lines[0] += f" --nodes 1 --base-port {free_base_port()}" + " --secure" * SECURE + f" {UP_BUILD}"
        try:
            for line in lines[:7]:
                type_in(line)
            wait_for("the canary to give version 2 up", lambda: hosts() == [("1", "failed"), ("1", "current")])
            assert "no-port" in type_in(lines[7]), "it shows the worker's last words"
            type_in(lines[8])
            wait_for("all hosts to be well", lambda: hosts() == [("1", "current")] * 2)
            assert re.search(r"^hello +1 +2 +0 +0 +0$", type_in(lines[9]), re.M)
            assert "version 2 doesn't start" in type_in(lines[10])
        finally:
            type_in(lines[11])


def test_lists_fit_a_small_terminal_and_are_whole_in_a_pipe():
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        publish(env, "payments-api-quarterly-upgrade-of-2026", "payments-api", "11.20.3-rc.1+build.77")
        publish(env, "web-9", "web")
        reason = "INC-4411: the error rate doubled in eu-west after the canary began, and support is called"
        cli(env, "rollout", "halt", "--plan-id", "web-9", "--reason", reason)
        for command in ("rollout plan list", "rollout stuck --threshold 1s", "audit query", "flags list",
                        "kill-switch list", "ha members list", "ha level show"):
            arguments = command.split()
            lines = on_terminal(env, *arguments)
            assert lines and max(map(len, lines)) <= COLUMNS, (arguments, lines)
        halted = next(line for line in on_terminal(env, "rollout", "plan", "list") if "halted" in line)
        assert "canary" in halted, halted
        assert reason in cli(env, "audit", "query").stdout, "a pipe gets every character"
        lines = wait_for("a look that is answered in time", lambda: answered_look(env))
        assert max(map(len, lines)) <= COLUMNS, lines
        assert len(lines) < ROWS, "the picture and the prompt fit"


def test_pipes_that_close_end_quietly():
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        make_records(cluster, 400)  # more than a pipe holds
        commands = ["audit export", "audit export --format csv", "events --since 0", "audit query", "top --output json",
                    "flags list --watch", "flags watch --since 0", "help all",
                    f"audit export --audit-dir {env['AUTONOMY_AUDIT_DIR']}"]
        shell_env = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", **env)
        for command in commands:
            run = subprocess.run(["bash", "-c", f"{{ autonomy {command}; echo $? >&2; }} | head -n 1"], env=shell_env,
                                 text=True, capture_output=True, timeout=60, check=False)
            late = command.startswith("top") and '"answered":false' in run.stdout  # the node has a second for a look
            assert run.stdout.count("\n") == 1 and run.stderr in ("3\n" if late else "0\n", "141\n"), (command, run)


class Stranger(http.server.BaseHTTPRequestHandler):
    """Another program at the port that was meant for a node."""

    def do_GET(self):
        self.send_error(404)

    def log_message(self, *arguments):
        pass


def test_wrong_addresses_are_blamed_as_such():
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="", AUTONOMY_TIMEOUT="30s")
        url = cluster.nodes[0].url
        for path in ("/v1", "/v1/rollouts", "/ui"):
            wrong = cli(env, "ha", "status", "--orchestrator-url", url + path, check=False)
            assert wrong.returncode == 1 and f"{url}{path} has a path" in wrong.stderr, wrong
            assert f"--orchestrator-url {url}\n" in wrong.stderr, wrong
    with http.server.HTTPServer(("127.0.0.1", 0), Stranger) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        env = {"AUTONOMY_ORCHESTRATOR_URL": f"http://127.0.0.1:{server.server_port}", "HOME": "/nonexistent", "AUTONOMY_TIMEOUT": "30s"}
        wrong = cli(env, "ha", "status", check=False)
        assert wrong.returncode == 1 and "is an autonomyd listening there?" in wrong.stderr, wrong
        server.shutdown()


def test_numbers_keep_their_look():
    with Cluster(1) as cluster:
        env = cli_env(cluster)
        value = '{"name":"0.10000000000000001","rates":[0.7,12.5,1.0],"share":0.1}'
        cli(env, "flags", "define", "limits", "--type", "object", "--default", value, "--safe", "{}")
        assert f'"default":{value}' in cluster.nodes[0].ask("GET", "/v1/flags/limits").body.decode()
        assert re.search(r"^Default: +" + re.escape(value), cli(env, "flags", "get", "limits").stdout, re.M)
        answer = cli(env, "rollout", "plan", "create", "--plan-id", "p", "--artifact", "a", "--artifact-version", "1",
                     "--stage", "canary:5%:soak=10", "--stage", "all:100%:soak=90m").stdout
        assert "time_soak 10s" in answer and "time_soak 90m" in answer, answer


def leader_url(env):
    """What the node says of itself, once it leads and has told the others."""
    run = cli(env, "ha", "status", "--output", "json", check=False)
    status = json.loads(run.stdout) if run.returncode == 0 else {}
    return status.get("write_ready") and status["members"][0]["url"]


def test_development_node_takes_a_port():
    with Cluster(1) as cluster:  # for its folder
        port = free_port()
        command = [str(BIN / "autonomyd"), "--dev", "--port", str(port), "--data-dir", str(cluster.folder / "dev")]
        env = {"AUTONOMY_ORCHESTRATOR_URL": f"http://127.0.0.1:{port}", "HOME": str(cluster.folder)}
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as node:
            try:
                assert wait_for("it leads", lambda: leader_url(env)) == env["AUTONOMY_ORCHESTRATOR_URL"]
            finally:
                node.terminate()
            assert node.wait(60) == 0


main(globals())
