"""The first hour: what somebody meets who knows the program's name, on a small terminal and in pipes."""
import datetime
import http.server
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading

from support.examples import check_tutorial, tutorial_script
from support.harness import BIN, ROOT, UP_BUILD, Cluster, cli, cli_env, hinted_commands, main, make_records, wait_for
from support.hosts import Host
from support.network import free_base_port, free_port
from support.terminal import Terminal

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
        return terminal.lasting_lines()


def answered_look(env):
    """The lines of one look of top; None if the node took more than the second that it has, whatever the timeout is."""
    with Terminal(["top", "--count", "1"], env, ROWS, COLUMNS) as terminal:
        code = terminal.end()
        assert code == 0 or (code == 3 and "no node answers" in terminal.plain()), terminal.raw
        return None if code else terminal.lasting_lines()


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

        done = on_terminal(env, *command, typed=[("Type checkout to continue: ", "checkout")])
        assert "2.4.1 to 2.4.0 on 2 hosts" in "".join(done), done
        nodes = cluster.nodes[0].ask("GET", "/v1/rollouts/checkout-2.4.1").json()["nodes"]
        assert {n["node_id"]: n["state"] for n in nodes} == {"edge-1": "revert_offered", "edge-2": "revert_offered"}


def test_the_tutorial_runs_as_printed():
    """One shell runs all its blocks. The test only chooses the ports and the build of tools/up."""
    script = tutorial_script()
    with tempfile.TemporaryDirectory(prefix="autonomy-tutorial-") as name:
        tools = pathlib.Path(name, "tools")
        tools.mkdir()
        for tool, more in ("up", f"--base-port {free_base_port()} {UP_BUILD}"), ("down", ""):
            (tools / tool).write_text(f'#!/bin/sh\nexec {ROOT}/tools/{tool} "$@" {more}\n')
            (tools / tool).chmod(0o755)
        env = dict(os.environ, HOME=name)
        try:
            run = subprocess.run(["bash", "-ec", script], cwd=name, env=env, text=True, capture_output=True, timeout=900, check=False)
        finally:
            subprocess.run([tools / "down"], cwd=name, env=env, capture_output=True, check=False)
    check_tutorial(run)


def said(env, line, code=0):
    """What a small terminal showed, with its lines joined."""
    return " ".join(" ".join(on_terminal({**env, "LC_ALL": "C"}, *line.split(), code=code)).split())


def test_a_change_says_what_is_true_now():
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s", TZ="EAST-5")
        publish(env, "p")
        publish(env, "other", "search")
        report(cluster, "p", "edge-1", "activated")
        assert re.match(r"1 release: 1 active\. .* 1 so far", said(env, "rollout list --find artifact=checkout"))
        assert [p["plan_id"] for p in json.loads(cli(env, *"rollout list --find CHECK --limit 1 --output json".split()).stdout)] == ["p"]
        for verb, state in ("pause", "paused"), ("resume", "1 host"), ("retry", "1 host"), ("halt", "halted"):
            text = said(env, f"rollout {verb} p --reason r")
            assert text.startswith("Release p: checkout 2.4.1 ") and state in text and "active" not in text, text
        plan = json.loads(said(env, "rollout status checkout --output json"))
        local = datetime.datetime.fromisoformat(plan["created_at"]) + datetime.timedelta(hours=5)
        text = said(env, "rollout status p")
        assert text.split(" ", 1)[1].startswith(f"{plan['subject']} {plan['text']}.") and f" {local:%H:%M}" in text, text

        assert "PROMPT_MODE" not in said(env, "flags list") and "PROMPT_MODE" in said(env, "flags list --all")
        assert said(env, "kill-switch activate DISABLE_NEW --reason r") == "Kill switch DISABLE_NEW is on; it covers all flags."
        assert said(env, "flags set PROMPT_MODE=long --reason r") == (
            'Flag PROMPT_MODE is "compact" (held by kill switch DISABLE_NEW). After the reset it will be "long".')
        assert "PROMPT_MODE" in said(env, "flags list") and "On purpose" in said(env, "status")
        assert "Flag PROMPT_MODE was set" in said(env, "audit query --category flags")
        assert "Audit Seq:" in said(env, "flags unset PROMPT_MODE --reason r --output text")


def test_views_start_with_their_verdict():
    with Cluster(3, secure=False) as cluster:  # the host has no token
        follower = next(node for node in cluster.nodes if node is not cluster.wait_leader())
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s", AUTONOMY_ORCHESTRATOR_URL=follower.url)
        wait_for("all voters", lambda: said(env, "cluster status").startswith("ok The cluster takes changes, and survives the loss of 1 voter."))
        assert re.match(r"\S+ The cluster takes changes.* Role: follower .* Write-Ready: ", said(env, "ha status")), "the runbook's lines stay"
        note, piped = f"The first lines are about {follower.name} alone", cli(env, "ha", "status")
        assert note in said(env, "ha status") and note in piped.stderr and piped.stdout.startswith("Role:"), piped

        host = Host(cluster, "edge-1", labels={"rack_id": "b7"})
        publish(env, "p")
        offer = wait_for("an offer", lambda: host.ask(follower, "0s").json()["offers"])[0]
        failure = {"name": "checkout", "offer_id": offer["offer_id"], "failed": True, "detail": "exit code 1; last lines:\nError:\n  in main"}
        assert follower.ask("POST", "/v1/hosts/edge-1/sync?wait=0s", dict(host.body(), artifacts=[failure])).status == 200
        wait_for("the failure", lambda: said(env, "fleet status").startswith("!! 1 host needs attention: edge-1."))
        assert re.match(r"!! edge-1 has given up on checkout 2.4.1\..* rack_id=b7", said(env, "fleet describe edge-1"))
        assert "edge-1" in said(env, "hosts --troubled --find rack_id=b7")
        assert said(env, "hosts --find rack_id=b") == "nothing matches the filter"
        cluster.wait_settled()
        for line in "fleet describe edge-1", "rollout status p", "rollout hosts p":
            assert "     |   in main" in on_terminal(env, *line.split()), line

        for node in cluster.nodes:
            if node is not follower:
                node.kill()
        wait_for("the lost quorum", lambda: said(env, "cluster status").startswith("!! The cluster takes no changes"))


def test_guesses_and_the_short_flag_are_understood():
    source = (ROOT / "tools/autonomy/commands.c").read_text().partition("guesses[][2]")[2].partition("};")[0]
    guesses = re.findall(r'\{"(.*?)", "(.*?)"\}', source)
    assert len(guesses) > 15
    for typed, name in guesses:
        assert f'"autonomy {name}" has no flag' in cli({}, "--parse", *typed.split(), "--no-such", check=False).stderr, typed
    assert "cluster members remove" in cli({}, "cluster", "members", "--help").stdout
    hint, = hinted_commands(cli({}, "--parse", "rollout", "halt", "p", "--server", "http://127.0.0.1:1", check=False).stderr)
    assert "--server" in hint and "--orchestrator-url" not in hint, hint


def test_lists_fit_a_small_terminal_and_are_whole_in_a_pipe():
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        publish(env, "payments-api-quarterly-upgrade-of-2026", "payments-api", "11.20.3-rc.1+build.77")
        publish(env, "web-9", "web")
        reason = "INC-4411: the error rate doubled in eu-west after the canary began, and support is called"
        cli(env, "rollout", "halt", "--plan-id", "web-9", "--reason", reason)
        for command in ("rollout plan list", "rollout stuck --threshold 1s", "audit query", "flags list",
                        "kill-switch list", "cluster members list", "cluster upgrade status"):
            arguments = command.split()
            lines = on_terminal(env, *arguments)
            assert lines and max(map(len, lines)) <= COLUMNS, (arguments, lines)
        halted = next(line for line in on_terminal(env, "rollout", "plan", "list")[1:] if "halted" in line)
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
