"""What a user of kubectl, systemctl or nomad types either works, or is answered with the command that they meant."""
import json
import re
import subprocess

from support.harness import BIN, Cluster, check_hints, cli, cli_env, hinted_commands, main, wait_for
from support.terminal import Terminal

ALONE = {"HOME": "/nonexistent", "AUTONOMY_OPERATOR": "ann@example.com", "ASAN_OPTIONS": "detect_leaks=0"}
# What was typed, and the command that runs.
WORKS = {
    "get pods -l env=prod": "fleet list",
    "get hosts -o json": "fleet list",
    "get deployments -ojson": "fleet status",
    "get events -o=json": "audit query",
    "describe host web-1": "fleet describe",
    "cluster-info": "cluster status",
    "auth whoami": "whoami",
    "list-units": "fleet status",
    "job status web": "status",
    "deployment list": "rollout list",
    "server members": "cluster members list",
    "releases web": "rollout list",
    "history web": "rollout history",
    "logs web -n 50 --previous": "logs",
    "artifact list web": "fleet status",
    "status web -y": "status",
    "rollout undo web -y -l env=prod --reason r": "rollout undo",
    "deploy web-2.tar.gz -l env=prod": "release",
}
# What was typed, and the beginning of every command that is offered.
ADVISED = {
    "apply -f web.yaml": ["release FILE"],
    "job run web.nomad": ["release FILE"],
    "set image deployment/web web=2": ["release FILE"],
    "diff": ["release FILE --dry-run"],
    "plan": ["release FILE --dry-run"],
    "scale web": ["release FILE --labels"],
    "rollout abort web": ["rollout undo web", "rollout pause web", "rollout cancel web"],
    "rollout restart deployment/web": ["fleet restart web"],
    "restart web.service": ["fleet restart web"],
    "reload": ["fleet restart ARTIFACT"],
    "job stop web": ["stop web", "rollout pause web", "rollout undo web", "release web --remove"],
    "job revert web 3": ["rollout undo web"],
    "rollback web": ["rollout undo web"],
    "deployment promote web": ["release web --version", "rollout approve web"],
    "secrets set web": ["settings set web", "settings show web"],
    "label web-1": ["fleet label web-1"],
    "describe deployment web": ["status web", "fleet describe HOST"],
    "is-active web": ["status web", "fleet describe HOST"],
    "get nodes": ["fleet list", "cluster members list"],
    "delete node web-1": ["fleet remove web-1"],
    "cordon web-1": ["fleet drain web-1"],
    "node drain web-1": ["fleet drain web-1"],
    "uncordon web-1": ["fleet undrain web-1"],
    "alloc logs web": ["logs web"],
    "kill-switch deactivate k": ["kill-switch reset"],
    "pause web": ["rollout pause"],
    "rollback exeute": ["rollback execute"],
    "fleat": ["fleet"],
    "rbac break-glass": ["access"],
    "monitor stop web": ["rollout monitor"],
    "ha members remove n2": ["cluster"],
    "ha level raise": ["cluster upgrade"],
    "exec web -- sh": ["run web"],
    "rollout remove web": [],
    "port-forward web": [],
    "edit web": [],
    "cat web": [],
}


def parse(line: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BIN / "autonomy", "--parse", *line.split()], env=ALONE, capture_output=True, text=True, check=False)


def test_guesses_work_or_name_what_was_meant() -> None:
    for line, name in WORKS.items():
        assert parse(line).returncode == 0 and f"Usage:\n  autonomy {name} " in parse(f"{line} --help").stdout, parse(line)
    for line, meant in ADVISED.items():
        run = parse(line)
        hints = hinted_commands(re.sub("list the commands: .*", "", run.stderr))
        offered = re.findall(r"did you mean: autonomy (.*)\?", run.stderr) + [" ".join(words) for words in hints]
        assert run.returncode == 2 and len(offered) == len(meant) and all(map(str.startswith, offered, meant)), run
        check_hints(ALONE, run.stderr)
    for line in "release f -labels=env=prod", "status -o yaml", "status -oyaml", "rollout undo web --reason r -y=no", "rollout list -l a=b":
        assert parse(line).returncode == 2, line


def test_a_removed_spelling_is_an_unknown_command() -> None:
    for line in "rbac list", "monitor list", "ha members remove n2", "ha level raise", "ha backup verify b", "rollout plan delete p":
        run = parse(line)
        assert run.returncode == 2 and "there is no command" in run.stderr, run
        check_hints(ALONE, run.stderr)


def test_help_leads_with_daily_work() -> None:
    shown, more = parse("rollout --help").stdout.split("  more: ")
    assert "rollout undo" in shown and "create" not in shown and more.startswith("create "), shown
    assert "Example:\n  autonomy release " in more and "rollout create" in parse("help all rollout").stdout
    shown, more = parse("release --help").stdout.split("Flags:")[1].split("  more: ")
    assert "--prove" in shown and "--despite" not in shown and "--despite" in more, shown
    assert "\n  --despite " in parse("help all release").stdout


def test_lists_take_an_artifact_and_labels() -> None:
    def listed(line: str, member: str) -> list[str]:
        return sorted(row[member] for row in json.loads(cli(env, *line.split(), "-o", "json").stdout))

    with Cluster(1, secure=False) as cluster:  # the hosts have no tokens
        env = cli_env(cluster, AUTONOMY_ASSUME_YES="", AUTONOMY_TIMEOUT="30s")
        for host, site, names in ("h1", "eu", ["web", "db"]), ("h2", "eu2", ["web"]), ("web", "eu", ["web-api"]):
            report = {"agent_version": "0.5.0", "labels": {"site": site, "id": host},
                      "artifacts": [{"name": name, "version": "1"} for name in names]}
            assert cluster.nodes[0].ask("POST", f"/v1/hosts/{host}/sync?wait=0s", report).status == 200
        wait_for("the hosts", lambda: len(listed("fleet list", "host_id")) == 3)
        assert listed("fleet list web", "host_id") == ["h1", "h2"] and "db" not in cli(env, "fleet", "list", "web").stdout
        assert listed("fleet list -l site=eu", "host_id") == ["h1", "web"]
        assert listed("fleet list web -l site=eu", "host_id") == listed("fleet list -l site=eu,id=h1", "host_id") == ["h1"]
        assert listed("fleet list -l host_id=h1", "host_id") == []
        assert [line.split()[:3] for line in cli(env, "fleet", "status", "web").stdout.splitlines()[1:]] == [["web", "1", "2"]]
        for wrong in "site", "site=", "site!=eu", "site==eu", "site=eu,":
            assert cli(env, "fleet", "list", "-l", wrong, check=False).returncode == 2, wrong

        for name in "web", "web-api":
            for line in (f"fleet restart {name}", f"rollout create --plan-id {name}-2 --artifact {name} --artifact-version 2",
                         f"alerts rules add {name} --match a=b --artifact {name}"):
                cli(env, *line.split(), "-y", "--reason", "r")
        for name in "rollout", "fleet restarts", "alerts rules":
            assert listed(f"{name} list web", "artifact") == ["web"], name
        for line in ("artifact policy set w* --prove 1m", "artifact policy set db --prove 1m", "kill-switch define a --artifacts w*",
                     "kill-switch define b --artifacts db", "kill-switch define c --all", "kill-switch activate c", "rollout cancel web-2"):
            cli(env, *line.split(), "-y", "--reason", "r")
        assert listed("artifact policy list web", "name") == ["w*"]
        assert listed("kill-switch list web", "name") == ["DISABLE_NEW", "a", "c"]
        assert listed("flags list prompt_mode", "key") == ["PROMPT_MODE"]

        assert 'plan "web-2"' in cli(env, "rollout", "pause", "web-2", check=False).stderr
        with Terminal(["rollout", "pause", "web-2"], env) as terminal:
            assert terminal.end() == 1 and 'release "web-2"' in terminal.plain(), terminal.plain()


def test_a_refusal_of_the_state_machine_has_the_current_spelling() -> None:
    with Cluster(1, secure=True) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        cli(env, "access", "assign", "lead@example.com", "admin", "--reason", "r")
        refused = cli(env, "flags", "set", "PROMPT_MODE=x", "--reason", "r", check=False)
        assert "autonomy access assign" in refused.stderr and "rbac" not in refused.stderr, refused


main(globals())
