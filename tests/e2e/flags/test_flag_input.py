"""Flags as people write and type them and as programs ask for them; commands say what programs really get."""
import json
import os
import pathlib
import shlex
import subprocess
import urllib.parse
from typing import Any

from external import npm
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from flags.test_flags import Programs, define, evaluate
from flags.test_host_flags import cluster_and_host
from cli.test_mcp import Server

ON: dict[str, Any] = {"variants": {"on": True, "off": False}, "defaultVariant": "on"}


def ask(env: dict[str, str], *arguments: str, stdin: str | None = None) -> Any:
    return json.loads(cli(env, *arguments, "--output", "json", stdin=stdin).stdout)


def load(env: dict[str, str], file: str | dict[str, Any], *more: str) -> Any:
    return ask(env, "flags", "import", "-", "--reason", "test", *more, stdin=file if isinstance(file, str) else json.dumps(file))


def targeted(condition: Any) -> dict[str, Any]:
    return {**ON, "defaultVariant": "off", "targeting": {"if": [condition, "on", "off"]}}


def test_flags_that_stay_on_are_named() -> None:
    """Import and activate name the flags that DISABLE_NEW leaves on, and no others; --safe off makes the switch work."""
    file = {"flags": {"pay-new": ON, "pay-words": {"variants": {"yes": True, "no": False}, "defaultVariant": "yes"},
                      "pay-page": {"variants": {"on": "new", "old": "old"}, "defaultVariant": "on"},
                      "pay-banner": {**ON, "safe": "on"}, "pay-later": {**ON, "state": "DISABLED"}, "other": ON}}
    with Cluster(1) as cluster:
        env = cli_env(cluster)
        told = cli(env, "flags", "import", "-", "--reason", "test", "--dry-run", stdin=json.dumps(file)).stderr
        assert "stay on under a kill switch: pay-new, pay-words, pay-page, other\n" in told and "--safe off" in told, told
        load(env, file)
        assert load(env, file, "--safe", "off")["stays_on"] == ["pay-page"]
        assert 'has the value "new"' in cli(env, "flags", "set", "pay-page", "on", "--reason", "test").stderr
        assert cluster.nodes[0].ask("PUT", "/v1/flags/pay-plain/definition", {"type": "bool", "default": True}).status == 201
        told = cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors").stderr
        assert "stay on under a kill switch: pay-page, pay-plain\n" in told, told
        assert [evaluate(cluster.nodes[0], key)["value"] for key in ("pay-new", "pay-words", "pay-banner")] == [False, False, True]


def test_odd_contexts_and_keys_reach_nodes_and_hosts() -> None:
    """OpenFeature's client, which escapes no key, gets the same from a node and from an agent; the command line handles such keys, too."""
    keys = ["shop:pay", "shop/cart/new", "shop new look"]
    with cluster_and_host(1) as (cluster, host), Programs(cluster) as programs:
        env, node = cli_env(cluster), cluster.nodes[0]
        rule = {"and": [{">": [{"var": "id"}, 1e18]}, {"starts_with": [{"var": "name"}, "ann"]}, {"!=": [{"var": "name"}, "ann"]}]}
        load(env, {"flags": {"odd": targeted(rule), **{key: {**ON, "safe": "off"} for key in keys}}})
        wait_for("the flags on the host", lambda: host.value("odd", {}) is False)
        for connect in (lambda: programs.connect("server", node), lambda: programs.do("server", f"http://127.0.0.1:{host.port}", "")):
            connect()
            for context in ({"id": 2 ** 63, "name": "ann\ud83d"}, {"id": 2 ** 64, "name": "ann\0", "\0": 1}):
                assert programs.do("get", "server", "boolean", "odd", False, context)["value"] is True, context
            for key in keys:
                assert programs.do("get", "server", "boolean", key, False, {})["value"] is True, key

        made = node.ask("PUT", "/v1/flags/a%2Fb%20c/definition", {"type": "bool", "default": False})
        assert node.ask("GET", made.headers["Location"]).json()["key"] == "a/b c", made
        page = node.ask("GET", "/v1/flags?limit=6").json()
        assert page["items"][-1]["key"] == "a/b c", page
        assert node.ask("GET", f"/v1/flags?cursor={page['next_cursor']}").json()["items"][0]["key"] == "odd"
        cli(env, "flags", "delete", "a/b c", "--reason", "test")
        assert ask(env, "flags", "set", keys[2], "off", "--reason", "test")["value"] is False
        assert ask(env, "flags", "unset", keys[2], "--reason", "test")["value"] is True
        for name, scope in (("listed", ("--flags", f"{keys[0]},{keys[2]}")), ("below", ("--prefix", "shop/"))):
            cli(env, "kill-switch", "define", name, *scope)
            cli(env, "kill-switch", "activate", name, "--reason", "test")
        for key in keys:
            assert ask(env, "flags", "evaluate", key)["value"] is False, key
            wait_for("the switch on the host", lambda k=key: host.value(urllib.parse.quote(k, safe=""), {}) is False)
        assert {row["outcome"] for row in load(env, cli(env, "flags", "export").stdout)["flags"]} == {"unchanged"}


YAML = """
x-usual: &usual {state: ENABLED, variants: {on: True, off: False}, defaultVariant: off}
flags:
  caps: {<<: *usual, description: 1.10, owner: 0x1F, tags: [True, +5]}
  half: {variants: {low: .25, high: .5}, defaultVariant: high}
  hex: {variants: {a: 0x1F, b: +5}, defaultVariant: a}
  named: {variants: {True: a, False: b}, defaultVariant: False, safe: False, targeting: {if: [{"==": [{var: beta}, True]}, True, False]}}
  sim: {<<: *usual, targeting: {if: [{in: [{var: sim}, [89490200001234567890]]}, on, off]}}
  newer:
    <<: *usual
    targeting: {if: [{and: [{sem_ver: [{var: version}, ">=", 1.10]}, {starts_with: [{var: phone}, +49]}]}, on, off]}
"""


def test_files_mean_what_they_say() -> None:
    """An empty export can be imported. YAML has its types and anchors, and what the format takes as a text stays as it was written."""
    with Cluster(1) as cluster:
        env, node = cli_env(cluster), cluster.nodes[0]
        assert load(env, cli(env, "flags", "export").stdout)["flags"] == []
        assert node.ask("POST", "/v1/flag-definitions", {"flags": {}}).json() == {"flags": [], "stays_on": [], "room": 4096}
        assert cli(env, "flags", "import", "-", stdin="flags:\n", check=False).returncode == 2
        load(env, YAML)
        assert [evaluate(node, key)["value"] for key in ("caps", "half", "hex", "named")] == [False, 0.5, 31, "b"]
        assert evaluate(node, "named", {"beta": True})["value"] == "a"
        assert [evaluate(node, "newer", {"version": v, "phone": "+4930"})["value"] for v in ("1.9.0", "1.10.0")] == [False, True]
        assert evaluate(node, "sim", {"sim": "89490200001234567890"})["value"] is True
        caps = ask(env, "flags", "get", "caps")["definition"]
        assert (caps["description"], caps["owner"], caps["tags"]) == ("1.10", "0x1F", ["True", "+5"]), caps


def test_typed_words_get_the_flags_types() -> None:
    """--context is what the rule compares with, or JSON after :=; `flags set` takes plain words and names of variants."""
    with Cluster(1) as cluster:
        env = cli_env(cluster)
        define(cluster, {"flags": {"texts": targeted({"$ref": "near"}), "numbers": targeted({"in": [{"var": "zip"}, [99999, 1.5]]}),
                                   "begins": targeted({"starts_with": [{"var": "user.zip"}, "99"]}), "beta": targeted({"var": "beta"}),
                                   "rate": {"variants": {"low": 1, "high": 9}, "defaultVariant": "low"}},
                         "$evaluators": {"near": {"in": [{"var": "zip"}, ["99999", "01234"]]}}})
        for key, context, value in (("texts", "zip=99999", True), ("texts", "zip=01234", True), ("texts", "zip:=99999", False),
                                    ("numbers", "zip=99999", True), ("numbers", "zip=1.5", True), ("numbers", 'zip:="99999"', False),
                                    ("begins", "user.zip=99999", True), ("beta", "beta=false", False)):
            assert ask(env, "flags", "evaluate", key, "--context", context)["value"] is value, (key, context)
        assert cli(env, "flags", "evaluate", "texts", "--context", "zip:=abc", check=False).returncode == 2

        for key, word, result in (("beta", "on", True), ("RESEARCH_LAYER", "off", False), ("rate", "high", 9), ("PROMPT_MODE", "on", "on")):
            assert ask(env, "flags", "set", key, word, "--reason", "test")["value"] == result, key
        assert cli(env, "flags", "set", "PROMPT_MODE", "rate=1", "--reason", "test", check=False).returncode == 2, "a value was forgotten"
        refused = cli({**env, "AUTONOMY_TIMEOUT": "30s"}, "flags", "set", "rate", "hihg", "--reason", "test", check=False)
        assert refused.returncode == 2 and "or a variant: high, low" in refused.stderr, refused
        with Server({**env, "AUTONOMY_TIMEOUT": "30s"}) as server:
            assert server.call("flags_set_preview", key_value=["rate", "low"])["would_run"].endswith("--expected-version=2 rate=low")


def test_without_a_quorum_commands_say_what_programs_get() -> None:
    """The official MCP client previews and activates; a refused command names the line that works; lists agree with evaluations."""
    script = npm.script(pathlib.Path(__file__).with_name("mcp_no_quorum.mjs"))
    with cluster_and_host(3, slice(2, 3)) as (cluster, host):
        node = cluster.nodes[2]
        define(cluster, {"flags": {"pay": {**ON, "safe": "off"}, "cart": {**ON, "safe": "off"}}})
        cli(cli_env(cluster), "kill-switch", "define", "checkout", "--flags", "pay")
        cluster.wait_equal()
        wait_for("the flags on the host", lambda: host.value("cart", {}))
        env = {**cli_env(cluster), "AUTONOMY_ORCHESTRATOR_URL": node.url, "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS": ""}
        for other in cluster.nodes[:2]:
            other.kill()
        wait_for("the loss to be noticed", lambda: node.ask("GET", "/v1/flags/pay").status == 503)
        run = subprocess.run(["node", str(script), str(BIN / "autonomy"), "checkout", "pay"], text=True, capture_output=True,
                             env={**os.environ, **env, "AUTONOMY_TIMEOUT": "30s"}, timeout=300, check=False)
        assert (run.returncode, run.stdout) == (0, "done\n"), run

        def assert_lists_agree(killed: dict[str, str]) -> None:
            listed = ask(env, "flags", "list", "--consistency", "stale")
            assert {row["key"]: row["value"] for row in listed} == {row["key"]: evaluate(node, row["key"])["value"] for row in listed}
            assert killed.items() <= {row["key"]: row["switch"] for row in listed}.items(), listed
        assert_lists_agree({"pay": "checkout"})
        assert ask(env, "flags", "get", "pay", "--consistency", "stale")["value"] is False
        assert "true (local)" in cli(env, "kill-switch", "list", "--consistency", "stale").stdout

        line = "autonomy kill-switch activate DISABLE_NEW --local --reason 'no quorum'"
        wait_for("a refusal with the line that works",  # a slow node is given up before it refuses
                 lambda: f"next: {line}\n" in cli(env, "flags", "set", "DISABLE_NEW", "1", "--reason", "no quorum", check=False).stderr)
        cli(env, *shlex.split(line)[1:])
        assert_lists_agree({"pay": "checkout", "cart": "DISABLE_NEW"})
        assert evaluate(node, "DISABLE_NEW")["value"] is True
        wait_for("the host to know", lambda: (host.value("cart", {}), host.value("DISABLE_NEW", {})) == (False, True))


def test_a_file_with_too_many_flags_changes_nothing() -> None:
    with Cluster(1) as cluster:
        env = cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        load(env, {"flags": {"f0": ON}})
        flags = {f"f{i}": ON for i in range(4096)}
        load(env, {"flags": flags}, "--dry-run")
        for more in ["--dry-run"], []:
            done = cli(env, "flags", "import", "-", *more, stdin=json.dumps({"flags": {**flags, "extra": ON}}), check=False)
            assert done.returncode == 1 and "4096 new flags, and the cluster has room for 4095" in done.stderr, done
        assert list(cluster.nodes[0].ask("GET", "/v1/flag-definitions").json()["flags"]) == ["f0"]


if __name__ == "__main__":
    main(globals())
