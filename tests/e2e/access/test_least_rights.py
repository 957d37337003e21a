"""Nobody gains a right that no admin gave: neither by break-glass, nor by undoing another's change."""
import json
import shutil

from support.harness import Cluster, cli, cli_env, main, wait_for
from support.released import last_released
from fleet.test_adoption import offline

REASON = "--reason", "nobody else answers tonight"


def add_person(cluster, name, *role):
    """Returns a function that runs the command line as that person."""
    if role:
        cli(cli_env(cluster), "access", "assign", name, "--role", *role, *REASON)
    token = cli(cli_env(cluster), "access", "token", "issue", name, *REASON).stdout.strip()
    env = cli_env(cluster, AUTONOMY_TOKEN=token, AUTONOMY_OPERATOR=name, AUTONOMY_TIMEOUT="30s")
    return lambda *words: cli(env, *words, *REASON, check=False)


def may_change(person):
    code = person("flags", "set", "SANDBOX_MODE=none").returncode
    assert code in (0, 4), code
    return code == 0


def test_only_responders_break_glass():
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        for person in add_person(cluster, "wall", "viewer"), add_person(cluster, "guest"):
            refused = person("access", "break-glass")
            assert refused.returncode == 4 and "admin-token" in refused.stderr and not may_change(person), refused
        cli(cli_env(cluster), "access", "break-glass", *REASON)
        responder = add_person(cluster, "ann", "responder")
        assert not may_change(responder) and responder("access", "break-glass").returncode == 0 and may_change(responder)


def test_upgrade_lists_who_loses_break_glass():
    cluster = Cluster(1, secure=True)
    node = cluster.nodes[0]
    node.program = last_released(version="0.7.0")
    with cluster:
        cluster.make_people_admins()
        viewer = add_person(cluster, "wall", "viewer")
        for person in ("guest",), ("olga", "operator"), ("page", "client"):
            add_person(cluster, *person)
        node.stop()
        node.program = "autonomyd"
        node.start()
        cluster.wait_ready()
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        copy = shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])
        assert viewer("access", "break-glass").returncode == 0 and may_change(viewer)
        wait_for("the node's report", lambda: node.ask("GET", "/v1/ha/level").json()["possible"] > 7)
        for words in ("--dry-run",), ():
            said = cli(cli_env(cluster), "cluster", "upgrade", "finish", *words, *REASON).stderr
            assert {line.strip() for line in said.splitlines() if line.startswith("  ")} == {"wall", "guest"}, said
        assert not may_change(viewer) and viewer("access", "break-glass").returncode == 4
        node.stop()
        offline(node, "backup", "restore", copy, "--confirm")
        node.start()
        cluster.wait_ready()
        assert viewer("access", "break-glass").returncode == 4


def test_role_for_production_undoes_values_but_no_definition():
    with Cluster(1, secure=True) as cluster:
        cluster.make_people_admins()
        env, path = cli_env(cluster), cluster.folder / "flags.json"
        cli(env, "cluster", "set", "--environments", "env=prod,staging", *REASON)
        limited = add_person(cluster, "paul", "operator", "--only", "flag:*@env=prod")

        def staging_has():
            return json.loads(cli(env, "flags", "evaluate", "cart", "--labels", "env=staging", "-o", "json").stdout)["value"]

        for default in "off", "on":
            flag = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": default}
            path.write_text(json.dumps({"flags": {"cart": flag}}))
            cli(env, "flags", "import", str(path), *REASON)
        refused = limited("flags", "undo", "cart", "--labels", "env=prod")
        assert refused.returncode == 4 and "definition of the flag cart" in refused.stderr and staging_has() is True, refused
        cli(env, "flags", "undo", "cart", *REASON)
        assert staging_has() is False
        assert limited("flags", "set", "cart=on", "--labels", "env=prod").returncode == 0
        assert limited("flags", "undo", "cart", "--labels", "env=prod").returncode == 0


if __name__ == "__main__":
    main(globals())
