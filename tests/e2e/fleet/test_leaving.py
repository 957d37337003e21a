"""Hosts that leave the fleet: by `fleet remove`, or because they were invited with --forget-after."""
import json
import shutil
import signal
import subprocess

from support.edge import Host
from support.harness import BIN, cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from fleet.test_adoption import offline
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
        return json.loads(cli(cli_env(cluster), "fleet", "remove", *words, "--reason", "test", "--output", "json").stdout)["removed"]
    with fleet(4, nodes=1, secure=True, extra=QUICK) as (cluster, hosts):
        for host in hosts[2:]:
            host.kill()
        wait_for("silence", lambda: names(cluster, silent=True) == ["web-2", "web-3"], 90)
        for words in ((), ("--revoke",), ("--labels", ""), ("--labels", ","), ("--labels", "region"), ("--silent-for", "")):
            run(cluster, "fleet", "remove", *words, "--yes", code=2)
        preview = cli(cli_env(cluster), "fleet", "remove", "--silent-for", "1ms", "--revoke", "--dry-run").stdout
        print(preview)
        assert "web-3" in preview and "web-1" not in preview and "removes 2 hosts and revokes their tokens" in preview
        assert "2 hosts still in touch" in run(cluster, "fleet", "remove", "--labels", "region=eu", "--dry-run")
        assert "still in touch" not in run(cluster, "fleet", "remove", "--silent-for", "1ms", "--dry-run")
        assert remove("--silent-for", "1h") == remove("--labels", "region=eu,rack=7") == remove("web-0", "--silent-for", "1ms") == []
        assert len(names(cluster)) == len(token_owners(cluster)) == 4

        run(cluster, "access", "token", "revoke", "host:web-2", "--yes")  # as after an interrupted removal
        assert remove("--silent-for", "1ms", "--labels", "region=eu", "--revoke") == ["web-2", "web-3"]
        assert remove("web-1", "--revoke") == ["web-1"]
        wait_for("the refusal of a running agent", lambda: "answered 401" in hosts[1].log())
        assert names(cluster) == ["web-0"] and token_owners(cluster) == ["host:web-0"]
        roles = cli(cli_env(cluster), "access", "list").stdout
        assert "host:web-0" in roles and "host:web-1" not in roles


def join(cluster, name, forget_after, config):
    made = cli(cli_env(cluster), "fleet", "invite", "--names", name, "--forget-after", forget_after, "--reason", "test", "--output", "json")
    subprocess.run([BIN / "edged", "join", "--config", config, "--name", name, json.loads(made.stdout)["invitation"]],
                   check=True, capture_output=True, timeout=120)


def invited_host(cluster, name, forget_after):
    host = Host([], spread=True)
    host.config.write_text(f"state_dir: {host.state}\nlimits: {{free_bytes: 1}}\n")
    join(cluster, name, forget_after, host.config)
    return host


def test_invited_host_is_forgotten_and_returns_or_is_erased():
    """web-0 and web-1 weren't invited. vm-back misses an undo, vm-gone stays away for 100 periods, and vm-never starts no agent."""
    with (fleet(2, nodes=1, secure=True, extra=QUICK) as (cluster, hosts),
          invited_host(cluster, "vm-back", "3s") as back, invited_host(cluster, "vm-gone", "200ms") as gone):
        join(cluster, "vm-never", "200ms", cluster.folder / "never/edged.yaml")
        wait_for("the invited hosts", lambda: len(names(cluster)) == 4)
        for version in "12":
            release(cluster, pack_rules(hosts[0], version))
        wait_for("version 2", lambda: versions([back, gone]) == ["2", "2"])
        for host in (hosts[1], back, gone):
            host.kill()
        wait_for("forgetting", lambda: names(cluster) == ["web-0", "web-1"] and names(cluster, silent=True) == ["web-1"], 120)
        wait_for("erasing", lambda: token_owners(cluster) == ["host:vm-back", "host:web-0", "host:web-1"], 120)
        run(cluster, "fleet", "remove", "web-1", "--yes")
        assert "may still run on forgotten hosts: vm-back." in run(cluster, "rollout", "undo", "rules", "--yes", "--wait")
        run(cluster, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false")
        run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
        assert "forgotten hosts" in cli(cli_env(cluster), "kill-switch", "status", "STOP").stdout
        back.start()
        gone.start()
        wait_for("the rollback that it has missed", lambda: versions([back]) == ["1"])
        wait_for("the refusal", lambda: "answered 401" in gone.log())
        assert names(cluster) == ["vm-back", "web-0"] and versions([gone]) == ["2"]
        assert "forgotten hosts" not in cli(cli_env(cluster), "kill-switch", "status", "STOP").stdout
        gone.stop()
        (gone.folder / "edged.token").unlink()
        join(cluster, "vm-gone", "1h", gone.config)
        gone.start()
        wait_for("the host that has joined again", lambda: versions([gone]) == ["1"])


def test_service_that_loses_all_its_hosts_stays_a_problem():
    """The hosts of plan p die together, while others have `rules` by an older and a newer plan. The end of vm-late's token shows that
    both were due."""
    with (fleet(2, nodes=1, secure=True, extra=QUICK) as (cluster, _),
          invited_host(cluster, "vm-1", "1s") as first, invited_host(cluster, "vm-2", "1s") as second):
        wait_for("the invited hosts", lambda: len(names(cluster)) == 4)
        for plan_id, version, scope in ("old", "0", "web-0,web-1,vm-1,vm-2"), ("p", "1", "vm-1,vm-2"), ("staging", "2", "web-0"):
            run(cluster, "rollout", "create", "--plan-id", plan_id, "--artifact-file", pack_rules(first, version).path,
                "--stage", f"all:nodes={scope}", "--publish", "--wait")
        first.kill()
        second.kill()
        wait_for("forgetting", lambda: len(names(cluster)) < 4, 120)
        # A dead host counts as heard until its open poll ends.
        wait_for("the other's silence", lambda: set(names(cluster)) - set(names(cluster, silent=True)) == {"web-0", "web-1"}, 120)
        join(cluster, "vm-late", "50ms", cluster.folder / "late/edged.yaml")
        wait_for("a later timer", lambda: "host:vm-late" not in token_owners(cluster), 120)
        assert cli(cli_env(cluster), "status").stdout.startswith("1 problem.")
        assert "serves on 2 of 3 hosts; 1 is silent" in cli(cli_env(cluster), "status", "rules").stdout


def test_new_machine_inherits_no_pin_and_keeps_its_token_in_a_restore():
    with (fleet(1, nodes=1, secure=True, extra=QUICK) as (cluster, hosts),
          invited_host(cluster, "vm-back", "3s") as back, invited_host(cluster, "vm-reused", "3s") as old):
        wait_for("the invited hosts", lambda: len(names(cluster)) == 3)
        release(cluster, pack_rules(hosts[0], "1"))
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        copy = shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])
        for name, host in ("vm-back", back), ("vm-reused", old):
            run(cluster, "fleet", "pin", name, "rules")
            host.kill()
        wait_for("forgetting", lambda: names(cluster) == ["web-0"], 120)
        back.start()
        with invited_host(cluster, "vm-reused", "1h") as new:
            wait_for("the new machine's version", lambda: versions([new]) == ["1"] and len(names(cluster)) == 3)
            assert [host["host_id"] for host in items(cluster, "/v1/hosts") if "pinned_by" in host["artifacts"][0]] == ["vm-back"]
        tokens, node = items(cluster, "/v1/credentials"), cluster.nodes[0]
        node.kill()  # so that the join is only in its log
        offline(node, "backup", "restore", copy, "--confirm")
        node.start()
        assert items(cluster, "/v1/credentials") == tokens


if __name__ == "__main__":
    main(globals())
