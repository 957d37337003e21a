"""A kill switch that says yes has turned its flags off: whatever later imports leave out, on every host, and whatever a node's clock shows."""
import json
import subprocess
from typing import Any

from support import hosts
from support.harness import Cluster, Node, cli, cli_env, main, wait_for
from support.real_faults import dropping
from support.released import last_released
from cluster.test_clock import at
from flags.test_flags import RESET, evaluate
from flags.test_host_flags import cluster_and_host
from flags.test_flag_input import ON, ask, load

OFF = {**ON, "defaultVariant": "off"}
REASON = ("--reason", "test")
EXIT_NOT_EVERYWHERE = 9
SWITCH = "/v1/kill-switches/DISABLE_NEW"


def try_import(env: dict[str, str], flags: dict[str, Any], *more: str) -> subprocess.CompletedProcess[str]:
    return cli(env, "flags", "import", "-", *REASON, *more, stdin=json.dumps({"flags": flags}), check=False)


def test_what_a_definition_leaves_out_stays() -> None:
    with Cluster(1) as cluster:
        env, node = cli_env(cluster), cluster.nodes[0]
        page = {"variants": {"on": "new", "off": "old"}, "defaultVariant": "off"}
        load(env, {"flags": {"cart": OFF, "page": page}}, "--safe", "off")
        cli(env, "flags", "define", "plain", "--type", "bool", "--default", "false", "--safe", "false")
        cli(env, "kill-switch", "define", "stop", "--flags", "cart,page,plain")
        later = {"flags": {"cart": ON, "page": {"variants": {"on": "new", "old": "newer"}, "defaultVariant": "on"}}}
        assert load(env, later)["stays_on"] == []
        for same in later, cli(env, "flags", "export").stdout:
            assert {row["key"] for row in load(env, same, "--dry-run")["flags"] if row["outcome"] == "unchanged"} == {"cart", "page"}
        assert node.ask("PUT", "/v1/flags/plain/definition", {"type": "bool", "default": True, "reason": "test"}).status == 200
        assert [evaluate(node, key)["value"] for key in ("cart", "page", "plain")] == [True, "new", True]
        assert ask(env, "kill-switch", "activate", "stop", *REASON)["stays_on"] == []
        assert [evaluate(node, key)["value"] for key in ("cart", "page", "plain")] == [False, "old", False]


def test_no_command_leaves_a_flag_on_under_a_switch() -> None:
    with Cluster(1) as cluster:
        env, node = cli_env(cluster), cluster.nodes[0]
        load(env, {"flags": {"pay-old": ON, "pay-dark": OFF, "other": ON}})
        for scope in ("--flags", "pay-old"), ("--prefix", "pay-"), ("--all",):
            refused = cli(env, "kill-switch", "define", "pay", *scope, check=False)
            assert refused.returncode == 1 and "pay-old" in refused.stderr and "--safe off" in refused.stderr, refused
        load(env, {"flags": {"pay-old": {**ON, "description": "second"}}}, "--safe", "off")
        cli(env, "kill-switch", "define", "pay", "--prefix", "pay-")
        for key in "pay-dark", "pay-new":
            for more in ("--dry-run",), ():
                refused = try_import(env, {"first": OFF, key: ON}, *more)
                assert refused.returncode == 1 and f'"{key}" would stay on under kill switch "pay"' in refused.stderr, refused
            assert node.ask("POST", "/v1/flag-definitions", {"flags": {"first": OFF, key: ON}, "reason": "test"}).status == 422
        assert node.ask("GET", "/v1/flags/first").status == 404
        assert node.ask("PUT", "/v1/flags/pay-plain/definition", {"type": "bool", "default": True}).status == 422
        cli(env, "flags", "define", "pay-plain", "--type", "bool", "--default", "true", "--safe", "true")
        load(env, {"flags": {"pay-banner": {**ON, "safe": "on"}}})
        cli(env, "flags", "undo", "pay-old", *REASON)
        assert ask(env, "flags", "get", "pay-old")["description"] is None

        assert ask(env, "kill-switch", "activate", "pay", *REASON)["stays_on"] == []
        assert [evaluate(node, f"pay-{key}")["value"] for key in ("old", "dark", "plain", "banner")] == [False, False, True, True]
        for flags in {"pay-dark": {**OFF, "safe": "on"}}, {"pay-banner": {**ON, "safe": "off"}}:
            assert "reset the switch first" in try_import(env, flags).stderr
        assert ask(env, "kill-switch", "activate", "DISABLE_NEW", *REASON)["stays_on"] == ["other"]


def test_missing_safe_value_reaches_hosts_under_an_active_switch() -> None:
    with cluster_and_host(3) as (cluster, programs):
        env = cli_env(cluster)
        load(env, {"flags": {"cart": {**ON, "staged_only": True}}})
        cli(env, "kill-switch", "activate", "DISABLE_NEW", *REASON, "--timeout", "30s")
        wait_for("the switch on the host", lambda: programs.value("cart", {}) and "killSwitch" in programs.ask({}, "cart")[1]["metadata"])
        load(env, {"flags": {"cart": {**ON, "staged_only": True}}}, "--safe", "off")
        wait_for("the safe value on the host", lambda: programs.value("cart", {}) is False)


def test_switch_from_0_7_0_activates_and_says_what_stays_on() -> None:
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.program = last_released(version="0.7.0")
    with cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="8s")
        assert load(env, {"flags": {"cart": ON, "pay": {**ON, "safe": "off"}}})["stays_on"] == ["cart"]
        for name in "first", "local", "alone":
            cli(env, "kill-switch", "define", name, "--flags", "cart,pay")
        for node in cluster.nodes:
            node.stop()
            node.program = "autonomyd"
            node.start()
        cluster.wait_ready()
        node = cluster.nodes[0]

        def activate(name: str, *more: str) -> None:
            run = cli(env, "kill-switch", "activate", name, *REASON, *more, "--output", "json", check=False)
            assert (run.returncode, json.loads(run.stdout)["stays_on"]) == (EXIT_NOT_EVERYWHERE, ["cart"]) and "is active" in run.stderr, run
            wait_for("the switch", lambda: node.ask("GET", f"/v1/kill-switches/{name}/reach").json()["active"])
            assert [evaluate(node, key)["value"] for key in ("cart", "pay")] == [True, False]
        activate("first")
        wait_for("the nodes' reports", lambda: node.ask("GET", "/v1/ha/level").json().get("possible", 0) > 7)
        cli(env, "cluster", "upgrade", "finish", *REASON, "--timeout", "60s")
        activate("local", "--local")
        cluster.wait_equal()
        with dropping(*(f"tcp dport {each.wire_port}" for each in cluster.nodes)):
            activate("alone")
        cluster.wait_ready()
        load(env, {"flags": {"cart": ON}}, "--safe", "off")
        wait_for("the safe value", lambda: evaluate(node, "cart")["value"] is False)


def test_wait_names_silent_hosts() -> None:
    with Cluster(1, extra="fleet: {stale_after: 1s}\n") as cluster:
        env, node = cli_env(cluster), cluster.nodes[0]
        assert hosts.Host(cluster, "lost", "1").ask(node, "0s").status == 200
        wait_for("the silence", lambda: [host for host in node.ask("GET", "/v1/hosts").json()["items"] if host["silent_since"]])
        cli(env, "kill-switch", "activate", "DISABLE_NEW", *REASON, "--timeout", "30s")
        wait = ("kill-switch", "status", "DISABLE_NEW", "--wait", "2m", "--output", "json")
        run = cli(env, *wait, check=False, timeout_s=150)
        assert run.returncode == EXIT_NOT_EVERYWHERE and "1 silent host: lost" in run.stderr, run
        assert (json.loads(run.stdout)["everywhere"], json.loads(run.stdout)["silent_host_ids"]) == (False, ["lost"])
        cli(env, "fleet", "remove", "lost", "--yes", *REASON)
        assert json.loads(cli(env, *wait).stdout)["everywhere"]


def is_active_once_recorded(cluster: Cluster, lone: Node) -> bool:
    """Starts the other nodes again."""
    for node in cluster.nodes[:2]:
        node.start()
    cluster.wait_ready()
    wait_for("the record", lambda: (now := lone.look(SWITCH)) and "local" not in now.json())
    return wait_for("an answer", lambda: lone.look(SWITCH)).json()["active"]


def test_activation_at_a_slow_clock_is_put_in_order() -> None:
    """The lone node has missed a reset, and has heard no leader since its start. It is restarted after each activation."""
    with Cluster(3) as cluster:
        lone = cluster.nodes[2]

        def activate_alone() -> None:
            for node in cluster.nodes[:2]:
                node.kill()
            lone.start(environment=at("-1h"))
            wait_for("the activation", lambda: lone.status() and lone.ask("POST", f"{SWITCH}/activate-here", {"reason": "alone"}).status == 200)
            lone.kill()

        def activate_and_reset() -> None:
            for verb, body in ("activate", {"reason": "test"}), ("reset", {**RESET, "asked_at": "2999-01-01T00:00:00Z"}):
                assert cluster.client().change("POST", f"{SWITCH}/{verb}", body).status == 200
        cluster.wait_equal()
        lone.kill()
        activate_and_reset()
        activate_alone()
        lone.start(environment=at("-1h"))
        assert is_active_once_recorded(cluster, lone), "the newest activation counted as reset later"

        assert cluster.client().change("POST", f"{SWITCH}/reset", RESET).status == 200
        cluster.wait_equal()
        lone.kill()
        activate_alone()
        for node in cluster.nodes[:2]:
            node.start()
        activate_and_reset()
        for node in cluster.nodes[:2]:
            node.kill()
        lone.start(environment=at("-1h"))
        assert not is_active_once_recorded(cluster, lone), "an activation from before the reset came back"


if __name__ == "__main__":
    main(globals())
