"""Programs in every language get the value that the cluster means, from a node and from an agent. providers.py has their rules."""
import functools
import os
import time
from typing import Any

from support.harness import cli, cli_env, main, wait_for
from flags.providers import DEFAULT, PROVIDERS, resolve
from flags.test_flags import define, set_flag
from flags.test_host_flags import PATH, Programs, cluster_and_host

ON = {"variants": {"on": True, "off": False}, "defaultVariant": "on", "safe": "off"}
FLAGS = {
    "new cart": ON,
    "ratio": {"variants": {"half": 0.5, "all": 1}, "defaultVariant": "all", "safe": 0},
    "greeting": {"variants": {"set": "hi", "safe": "hello"}, "defaultVariant": "set", "safe": "good day"},  # both spare names are taken
    "leased": {**ON, "on_lease_loss": "safe"},
    "needy": {**ON, "needs": {"shop": ">=2.0.0"}},
    "later": {**ON, "state": "DISABLED"},
}
CALM = {"new cart": True, "ratio": 1.0, "greeting": "hi", "leased": True, "needy": False, "later": DEFAULT, "SIZE": 1, "missing": DEFAULT}


def ask_host(programs: Programs, key: str) -> tuple[int, Any]:
    try:
        return programs.ask({}, key)[:2]
    except OSError:
        return 0, {}  # the agent isn't there yet


def expect(ask: Any, wanted: dict[str, Any]) -> dict[str, Any]:
    """Returns the variant of each flag."""
    for key, value in wanted.items():
        for language, provider in PROVIDERS.items():
            wait_for(f"{value!r} for {key} in {language}", lambda k=key, v=value, p=provider: resolve(p, type(v), *ask(p.escape(k))) == v)
    answers = {key: ask(PROVIDERS["Go"].escape(key))[1] for key in wanted}
    assert all("metadata" in answer for answer in answers.values()), "Java's provider needs it in refusals too"
    return {key: answer.get("variant") for key, answer in answers.items()}


def test_every_provider_gets_set_values_and_safe_values() -> None:
    with cluster_and_host(1) as (cluster, programs):
        def ask_node(key: str) -> tuple[int, Any]:
            answer = cluster.nodes[0].ask("POST", f"{PATH}/{key}", {"context": {}})
            return answer.status, answer.json()

        def expect_both(wanted: dict[str, Any]) -> None:
            assert expect(ask_node, wanted) == expect(functools.partial(ask_host, programs), wanted)

        env = cli_env(cluster)
        define(cluster, {"flags": FLAGS})
        cli(env, "flags", "define", "SIZE", "--type", "integer", "--default", "1", "--safe", "0")
        expect_both(CALM)
        changed = {"SIZE": 7, "ratio": 2, "greeting": "good evening"}
        for key, value in changed.items():
            set_flag(cluster, key, value)
        expect_both({**CALM, **changed, "ratio": 2.0})
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        expect_both({**CALM, "new cart": False, "ratio": 0.0, "greeting": "good day", "leased": False, "SIZE": 0, "DISABLE_NEW": True})
        assert ask_host(programs, "leased")[1]["metadata"]["killSwitch"] == "DISABLE_NEW"


def test_every_provider_gets_the_safe_value_after_a_lost_lease() -> None:
    with cluster_and_host(1) as (cluster, programs):
        define(cluster, {"flags": FLAGS})
        expect(functools.partial(ask_host, programs), {"leased": True})
        programs.host.stop()
        cluster.nodes[0].kill()
        os.utime(programs.host.state / "flags.json", (time.time() - 3600,) * 2)
        programs.host.start()
        expect(functools.partial(ask_host, programs), {"leased": False, "new cart": True})


if __name__ == "__main__":
    main(globals())
