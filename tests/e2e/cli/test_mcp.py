"""`autonomy mcp` on a real cluster, used by the official clients of the Model Context Protocol, and by scripts."""
import json
import os
import pathlib
import shutil
import subprocess

from external import npm
from support.harness import BIN, ROOT, Cluster, Skip, cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from support.edge import Archive, manifest
from support.network import free_port
from rollout.test_release import pack_rules, release, run, versions

PATIENT = {"AUTONOMY_TIMEOUT": "30s"}  # most commands have 2 s otherwise


class Server:
    """One `autonomy mcp`, asked line by line."""

    def __init__(self, env: dict[str, str], *arguments: str) -> None:
        self.process = subprocess.Popen([str(BIN / "autonomy"), "mcp", *arguments], env={**os.environ, **PATIENT, **env}, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.count = 0
        self.ask("initialize", protocolVersion="2025-11-25")

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.close()
        assert (self.process.wait(60), self.process.stdout.read()) == (0, "")
        self.process.stdout.close()

    def ask(self, method: str, member: str = "result", **params: object) -> dict:
        assert self.process.stdin and self.process.stdout
        self.count += 1
        print(json.dumps({"jsonrpc": "2.0", "id": self.count, "method": method, "params": params}), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        assert answer["id"] == self.count, answer
        return answer[member]

    def call(self, tool: str, **arguments: object) -> dict:
        """What it answers, where it must."""
        result = self.ask("tools/call", name=tool, arguments=arguments)
        assert "isError" not in result, result
        return result.get("structuredContent", result)

    def refused(self, tool: str, **arguments: object) -> str:
        result = self.ask("tools/call", name=tool, arguments=arguments)
        assert result.get("isError"), result
        return result["content"][0]["text"]


def plan(env: dict[str, str], name: str) -> str:
    cli(env, "rollout", "plan", "create", "--plan-id", name, "--artifact", "checkout", "--artifact-version", "2", "--publish")
    return name


def test_official_clients() -> None:
    """The client that says `initialize` and the one that doesn't read, preview, execute, and execute once only."""
    if not shutil.which("node"):
        raise Skip("NOT CHECKED: no node for the official clients; tools/test installs it")
    script = npm.script(pathlib.Path(__file__).with_name("mcp_client.mjs"))
    with Cluster() as cluster:
        env = cli_env(cluster, **PATIENT)
        for kind in ("older", "newer"):
            run = subprocess.run(["node", str(script), kind, str(BIN / "autonomy"), plan(env, kind)], env={**os.environ, **env}, text=True,
                                 capture_output=True, timeout=300, check=False)
            assert (run.returncode, run.stdout) == (0, "done\n"), f"{kind}: {run.stdout}{run.stderr}"
        halts = json.loads(cli(env, "audit", "query", "--event-type", "rollout.stage.halted", "--output", "json").stdout)
        assert [record["resource"] for record in halts] == ["newer/all", "older/all"], halts


def test_kill_switch_goes_on_at_once_and_off_by_its_reset() -> None:
    with Cluster(1) as cluster, Server(cli_env(cluster)) as server:
        assert json.loads(server.refused("mcp_admin_flags", action="set", flags={"DISABLE_NEW": "perhaps"}))["code"] == "invalid_input"
        assert server.call("flags_get", key="DISABLE_NEW")["value"] is False
        assert server.call("mcp_admin_flags", action="set", flags={"DISABLE_NEW": True})["updated_flags"] == ["DISABLE_NEW"]
        assert server.call("mcp_admin_flags", action="get", flag="DISABLE_NEW")["value"] is True
        for arguments in ({"action": "reset", "flag": "DISABLE_NEW"}, {"action": "set", "flags": {"DISABLE_NEW": 0}}):
            refusal = json.loads(server.refused("mcp_admin_flags", **arguments))
            assert (refusal["ok"], refusal["code"]) == (False, "use_reset_workflow"), refusal
            assert refusal["command"].startswith("autonomy kill-switch reset DISABLE_NEW "), refusal
        assert server.call("flags_get", key="DISABLE_NEW")["value"] is True


def test_every_question_is_answered() -> None:
    """Each reading tool that needs no arguments answers on a fresh cluster, and so does each preview of a plan's change."""
    with Cluster(1) as cluster:
        env = cli_env(cluster)
        with Server(env) as server:
            tools = [tool for tool in server.ask("tools/list")["tools"]
                     if not tool["name"].endswith("_execute") and tool["name"] != "mcp_admin_flags"]
            plain = [tool["name"] for tool in tools if not tool["inputSchema"]["required"]]
            of_plans = [tool["name"] for tool in tools if tool["inputSchema"]["required"] == ["plan_id"]]
            assert len(plain) > 15 and len(of_plans) > 5, (plain, of_plans)
            cli(env, "incident", "open", "errors")  # which its tools are about
            for name in plain:
                if name not in ("rollout_plan_create_preview", "flags_release_preview"):  # they need a change, which a file could name
                    server.call(name)
            name = plan(env, "checkout-2")
            for tool in of_plans:
                server.call(tool, plan_id=name)


def outcome_of(server: Server, plan_id: str) -> str:
    return wait_for("the plan's end", lambda: server.call("rollout_plan_describe", plan_id=plan_id)["outcome"])


def documented_options() -> list[str]:
    """Of the manual's entry for clients, without its address."""
    entry = json.loads((ROOT / "docs/reference/mcp.md").read_text().split("```json")[1].split("```")[0])
    return list(entry["mcpServers"]["autonomy"]["args"][1:-2])


def test_short_list_ships_a_version_and_takes_it_back() -> None:
    with fleet(1, nodes=1) as (cluster, hosts), Server(cli_env(cluster, AUTONOMY_ASSUME_YES=""), *documented_options()) as server:
        names = [tool["name"] for tool in server.ask("tools/list")["tools"]]
        assert len(names) == 16 and "verdict" in server.call("status"), names
        assert "no such tool" in server.ask("tools/call", "error", name="mcp_admin_flags", arguments={"action": "get"})["message"]
        path = str(pack_rules(hosts[0], "1").path)
        stale = server.call("release_preview", file=path, prove="1s")["token"]
        pack_rules(hosts[0], "1", b"built again")
        assert "no longer the change" in server.refused("release_execute", token=stale, reason="r")
        token = server.call("release_preview", file=path, prove="2s")["token"]
        assert server.call("rollout_plan_list")["items"] == []
        started = server.call("release_execute", token=token, reason="r")
        assert server.call("release_execute", token=token, reason="r") == started
        assert outcome_of(server, started["plan_id"]) == "completed" and versions(hosts) == ["1"]
        assert server.call("release_preview", file=path)["token"] is None

        two = pack_rules(hosts[0], "2")
        assert server.call("release_preview", file=str(two.path), prove="1s")["would_happen"]["cautions"][0]["kind"] == "judged_by_less"
        release(cluster, two)
        stale = server.call("rollout_undo_preview", artifact="rules")["token"]
        token = server.call("release_preview", file=str(pack_rules(hosts[0], "3").path), prove="1h")["token"]
        assert server.call("release_execute", token=token, reason="r")["outcome"] == "under_way"
        wait_for("version 3", lambda: server.call("rollout_plan_describe", plan_id="rules-3")["guard"]["running"] == 1)
        assert "no longer the change" in server.refused("rollout_undo_execute", token=stale, reason="r")
        server.call("rollout_undo_execute", token=server.call("rollout_undo_preview", artifact="rules")["token"], reason="r")
        assert outcome_of(server, "rules-3") == "rolled_back" and versions(hosts) == ["2"]
        assert server.call("rollout_undo_preview", artifact="rules", version="3")["token"] is None


def test_flag_is_released_and_undone() -> None:
    with fleet(1, nodes=1) as (cluster, hosts), Server(cli_env(cluster)) as server:
        def preview(value: str, prove: str = "1s") -> str:
            return server.call("flags_release_preview", key_value=[f"PROMPT_MODE={value}"], prove=prove)["token"]

        release(cluster, Archive(hosts[0].folder, manifest("web", "1", free_port())))
        stale = preview("full")
        run(cluster, "flags", "set", "PROMPT_MODE=other")
        assert "no longer the change" in server.refused("flags_release_execute", token=stale, reason="r")
        assert preview("other") is None
        for prove in "1h", "1s":  # the undo of a running plan, and of a completed one
            stale = server.call("flags_undo_preview", key="PROMPT_MODE")["token"]
            plan_id = server.call("flags_release_execute", token=preview(f"for-{prove}", prove), reason="r")["plan_id"]
            assert prove == "1h" or outcome_of(server, plan_id) == "completed"
            wait_for("the value on the host", lambda prove=prove: f"for-{prove}" in (hosts[0].state / "flags.json").read_text())
            assert "no longer the change" in server.refused("flags_undo_execute", token=stale, reason="r")
            assert "goes from" in cli(cli_env(cluster), "flags", "undo", "PROMPT_MODE", "--dry-run").stdout
            assert server.call("flags_undo_execute", token=server.call("flags_undo_preview", key="PROMPT_MODE")["token"], reason="r")["changed"]
            wait_for("the earlier value", lambda prove=prove: f"for-{prove}" not in (hosts[0].state / "flags.json").read_text())
        assert "NO_SUCH" in server.refused("flags_undo_preview", key="NO_SUCH")


def test_undo_without_agents() -> None:
    with Cluster(1) as cluster, Server(cli_env(cluster)) as server:
        run(cluster, *"rollout create --plan-id p --artifact web --artifact-version 2 --previous-version 1 --publish".split())
        server.call("rollout_undo_execute", token=server.call("rollout_undo_preview", artifact="web")["token"], reason="r")
        assert server.call("rollout_plan_describe", plan_id="p")["phase"] == "rolled_back"


def test_roles_hold() -> None:
    """A reader's program reads, and is refused a change, also where he could take an operator's role in an emergency."""
    with Cluster(1, secure=True) as cluster:
        assert cluster.security
        env = cli_env(cluster)
        cli(env, "access", "assign", "oncall@example.com", "--role", "admin", "--reason", "r")
        cli(env, "access", "assign", "tester@example.com", "--role", "viewer", "--reason", "r")
        reader = cli_env(cluster, AUTONOMY_TOKEN=cluster.security.tokens["tester@example.com"], AUTONOMY_OPERATOR="",
                         AUTONOMY_RBAC_BREAK_GLASS="1")
        with Server(reader) as server:
            assert server.call("rbac_whoami")["principal"] == "tester@example.com"
            assert server.call("flags_get", key="PROMPT_MODE")["value"] == "compact"
            token = server.call("flags_set_preview", key_value=["PROMPT_MODE=full"])["token"]
            assert "tester@example.com" in server.refused("flags_set_execute", token=token, reason="nobody else answers tonight")
            assert "tester@example.com" in server.refused("mcp_admin_flags", action="set", flags={"PROMPT_MODE": "full"})
            assert server.call("flags_get", key="PROMPT_MODE")["value"] == "compact"


if __name__ == "__main__":
    main(globals())
