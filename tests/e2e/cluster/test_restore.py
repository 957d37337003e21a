"""What a restore keeps, names and locks out, with security on. Printed commands are run as they are."""
import json
import pathlib
import re
import shutil

from support.edge import steady
from support.harness import Cluster, Security, cli, cli_env, main, wait_for
from agent.test_edge_fleet import enrol, fleet
from cluster.test_backup import offline
from fleet.test_adoption import ADOPT, PREVIEW, as_printed, flags, pack, reset, wait_differences, wait_followed
from rollout.test_release import release, run


def define(cluster: Cluster, key: str) -> None:
    run(cluster, "flags", "define", key, "--type", "bool", "--default", "true", "--safe", "false")


def make_backup(cluster: Cluster) -> pathlib.Path:
    run(cluster, "backup", "download", cluster.folder / "backup.tar")
    return pathlib.Path(cluster.folder / "backup.tar")


def restore(cluster: Cluster, backup: pathlib.Path) -> str:
    node = cluster.nodes[0]
    node.kill()
    done = offline("restore", backup, "--config", node.config, "--confirm")
    assert done.returncode == 0, done
    node.start()
    cluster.wait_ready()
    return str(done.stdout)


def test_wider_switch_hides_nothing_and_the_printed_commands_bring_all_back() -> None:
    with fleet(1, nodes=1, secure=True) as (cluster, (host,)):
        define(cluster, "cart")
        run(cluster, "kill-switch", "define", "ALL", "--all")
        run(cluster, "kill-switch", "activate", "ALL")
        backup = make_backup(cluster)
        run(cluster, "flags", "set", "cart=false")
        define(cluster, "search")
        run(cluster, "kill-switch", "define", "STOP", "--flags", "search")
        run(cluster, "kill-switch", "activate", "STOP")
        wait_for("the whole file", lambda: '"STOP"' in (text := (host.state / "flags.json").read_text()) and "$held" not in text)
        restore(cluster, backup)
        wait_differences(cluster, 1)
        preview = as_printed(cluster, PREVIEW)
        assert "Flag cart is false" in preview and "STOP holds search" in preview, preview
        as_printed(cluster, ADOPT)
        for command in re.findall(r"^ +(autonomy .*)$", preview, re.M):
            as_printed(cluster, command.replace("VALUE", "false"))
        wait_followed(cluster)
        reset(cluster, "ALL")
        wait_for("the reset", lambda: '"ALL"' not in (host.state / "flags.json").read_text())
        assert flags(host) == {"cart": False, "search": False}


def test_policies_stay_and_a_cancelled_release_is_named() -> None:
    with fleet(1, nodes=1, secure=True) as (cluster, _):
        run(cluster, "artifact", "policy", "set", "old", "--prove", "1m")
        release(cluster, pack(cluster, "shop", "1"), "--start-at", "2h", code=11)
        backup = make_backup(cluster)
        run(cluster, "rollout", "cancel", "shop-1")
        run(cluster, "artifact", "policy", "remove", "old")
        run(cluster, "artifact", "policy", "set", "new", "--required", "--prove", "10m")
        policies = json.loads(cli(cli_env(cluster), "artifact", "policy", "list", "--output", "json").stdout)
        assert "locked out" not in restore(cluster, backup)
        assert json.loads(cli(cli_env(cluster), "artifact", "policy", "list", "--output", "json").stdout) == policies
        command, = re.findall(r"^ +(autonomy rollout cancel shop-1 .*)$", as_printed(cluster, PREVIEW), re.M)
        as_printed(cluster, command)
        assert "shop-1" not in as_printed(cluster, PREVIEW)


def test_hosts_come_back_after_a_restore_without_the_key() -> None:
    with fleet(1, nodes=1, secure=True) as (cluster, (host,)):
        node = cluster.nodes[0]
        define(cluster, "cart")
        wait_for("the flag", lambda: flags(host))
        backup = make_backup(cluster)
        node.kill()
        shutil.rmtree(node.folder)
        cluster.security = node.security = Security(cluster.folder / "new")
        node.configure()
        said = restore(cluster, backup)
        assert said.index("every host is locked out") < said.index("restored into"), said
        assert steady(lambda: "has reported yet" in as_printed(cluster, PREVIEW), 2)
        enrol(cluster, "web-0")
        host.stop()
        host.start()
        wait_differences(cluster, 1)
        as_printed(cluster, ADOPT)
        wait_followed(cluster)
        cli(cli_env(cluster), "wait", "settled", "--nodes", "n1")
        run(cluster, "flags", "set", "cart=false")
        wait_for("the change", lambda: flags(host) == {"cart": False})


if __name__ == "__main__":
    main(globals())
