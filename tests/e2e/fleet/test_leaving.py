"""Hosts that leave the fleet: by `fleet remove`, or because they were invited with --forget-after."""
import json
import signal

from harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from rollout.test_release import pack_rules, release, run, versions

QUICK = "fleet: {stale_after: 1s}\n"


def items(cluster, path):
    return cluster.wait_leader().ask("GET", path).json()["items"]


def names(cluster, silent=False):
    return [host["host_id"] for host in items(cluster, "/v1/hosts") if host["silent_since"] or not silent]


def token_owners(cluster):
    return sorted(token["principal"] for token in items(cluster, "/v1/credentials") if token["principal"].startswith("host:"))


def test_parked_poll_does_not_enrol_a_removed_host():
    """A frozen agent leaves its poll open, as a machine that lost power does. The release takes long enough for it to report."""
    with fleet(3) as (cluster, hosts):
        release(cluster, pack_rules(hosts[0], "1"))
        for number in (1, 2):
            hosts[number].process.send_signal(signal.SIGSTOP)
            run(cluster, "fleet", "remove", f"web-{number}", "--yes")
        release(cluster, pack_rules(hosts[0], "2"), "--wait", "30s")
        assert names(cluster) == ["web-0"]
        for host in hosts[1:]:
            host.process.send_signal(signal.SIGCONT)
        wait_for("agents that ask again", lambda: versions(hosts) == ["2"] * 3)


def test_remove_selects_previews_and_revokes():
    def remove(*words):
        return json.loads(run(cluster, "fleet", "remove", *words, "--yes", "--output", "json"))["removed"]
    with fleet(4, nodes=1, secure=True, extra=QUICK) as (cluster, hosts):
        for host in hosts[2:]:
            host.kill()
        wait_for("silence", lambda: names(cluster, silent=True) == ["web-2", "web-3"], 90)
        for words in ((), ("--revoke",), ("--labels", ""), ("--labels", ","), ("--labels", "region"), ("--silent-for", "")):
            run(cluster, "fleet", "remove", *words, "--yes", code=2)
        preview = cli(cli_env(cluster), "fleet", "remove", "--silent-for", "1ms", "--revoke", "--dry-run").stdout
        print(preview)
        assert "web-3" in preview and "web-1" not in preview and "removes 2 hosts and revokes their tokens" in preview
        assert remove("--silent-for", "1h") == remove("--labels", "region=eu,rack=7") == remove("web-0", "--silent-for", "1ms") == []
        assert len(names(cluster)) == len(token_owners(cluster)) == 4

        run(cluster, "rbac", "token", "revoke", "host:web-2", "--yes")  # as after an interrupted removal
        assert remove("--silent-for", "1ms", "--labels", "region=eu", "--revoke") == ["web-2", "web-3"]
        assert remove("web-1", "--revoke") == ["web-1"]
        wait_for("the refusal of a running agent", lambda: "401" in hosts[1].log())
        assert names(cluster) == ["web-0"] and token_owners(cluster) == ["host:web-0"]
        roles = cli(cli_env(cluster), "access", "list").stdout
        assert "host:web-0" in roles and "host:web-1" not in roles


if __name__ == "__main__":
    main(globals())
