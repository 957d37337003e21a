"""All nodes are lost, and the backup is older than what has happened since. docs/runbooks/backup-restore.md is run as printed."""
import contextlib
import json
import os
import re
import shutil
import subprocess

os.environ["AUTONOMY_SECURITY"] = "on"

# pylint: disable=wrong-import-position
from services import redis_shop  # noqa: E402
from support.edge import Archive, Host, steady  # noqa: E402
from support.harness import PEOPLE, Cluster, cli, cli_env, main, wait_for  # noqa: E402
from services.redis_shop import NEW, OLD, PROD, environment_of  # noqa: E402
from access.test_invitations import follow_section_5, install, invite, set_up, status_of  # noqa: E402
from agent.test_edge_fleet import fleet  # noqa: E402
from cluster.test_restore import define, make_backup, restore  # noqa: E402
from fleet.test_adoption import ADOPT, PREVIEW, as_printed, conditions, flags, offline, pack, reset, wait_differences  # noqa: E402
from fleet.test_settings import back_up, restore_and_adopt  # noqa: E402
from rollout.test_release import describe, release, run, versions  # noqa: E402

ROLES = {"mallory": "admin", "deploy": "operator", "offsite": "backup", "shop": "client", "prometheus": "scraper"}


def ask_node(node, token):
    """What a program gets that has no agent. People must see the same."""
    who = {"Authorization": f"Bearer {token}"} if token else {}
    answer = node.ask("POST", "/ofrep/v1/evaluate/flags", {"context": {}}, who).json()
    values = {flag["key"]: flag["value"] for flag in answer["flags"] if flag["key"].islower()}
    assert values == {key: node.ask("GET", f"/v1/flags/{key}", None, {"X-Autonomy-Operator": "root"}).json()["value"] for key in values}
    return values


def write_settings(cluster, text):
    (cluster.folder / "FILE").write_text(text)


def add_host(cluster):
    script = cli(cli_env(cluster), "fleet", "add", "web-1", "--labels", "env=prod").stdout
    token = cluster.folder / "web-1.token"
    token.write_text(re.search(r"echo '(\S+ sha256:\S+)'", script)[1] + "\n")
    return Host([node.url for node in cluster.nodes], name="web-1", token_file=str(token), labels={"env": "prod"}, limits={"crash_seconds": 1})


def set_up_shop(cluster):
    for key in "cart", "search", "help":
        define(cluster, key)
    run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
    run(cluster, "kill-switch", "define", "NEW", "--flags", "search")
    write_settings(cluster, f"PASSWORD={OLD}\nPOOL=5\n")
    run(cluster, "settings", "set", "shop", *PROD, "--from-file", cluster.folder / "FILE", "--despite", "empty")
    worker = {"command": ["sleep", "3000"], "stop_after": "1s"}
    release(cluster, Archive(cluster.folder, {"name": "shop", "version": "1", "worker": worker}), *PROD)


def renew_authority(cluster):
    """And puts the new key into the safe."""
    run(cluster, "access", "renew-authority")
    own, safe = cluster.nodes[0].data / "security", cluster.security.authority
    wait_for("the new authority", lambda: (own / "authority.pem").read_text() != safe.read_text())
    shutil.copy(own / "authority.pem", safe)
    shutil.copy(own / "authority.key", safe.with_suffix(".key"))
    cluster.security.admin = cluster.security.run("admin-token", "--for", "1d").stdout.split()[0]


def follow(cluster, env, commands):
    return subprocess.check_output(["bash", "-ec", commands], env=env, cwd=cluster.folder, text=True, timeout=180)


def test_nothing_comes_back_unannounced():
    cluster = Cluster()
    install(cluster)
    with cluster, contextlib.ExitStack() as stack:
        first = cluster.nodes[0]
        for name, role in {**dict.fromkeys((*PEOPLE, "you@example.com"), "admin"), **ROLES}.items():
            assert cluster.client().change("PUT", f"/v1/roles/{name}/{role}", {"reason": "test"}).status == 200
        tokens = {name: cluster.security.issue(first, name) for name in ROLES}
        host = stack.enter_context(add_host(cluster))
        set_up_shop(cluster)
        wait_for("the first password", lambda: environment_of(host).get("PASSWORD") == OLD)
        run(cluster, "backup", "download", cluster.folder / "Mon.tar", "--archives")

        run(cluster, "kill-switch", "activate", "STOP")
        for name in "mallory", "deploy":
            run(cluster, "access", "token", "revoke", name)
        write_settings(cluster, f"PASSWORD={NEW}\n")
        run(cluster, "settings", "set", "shop", *PROD, "--from-file", cluster.folder / "FILE", "--prove", "1s")
        renew_authority(cluster)
        assert environment_of(host)["PASSWORD"] == NEW and flags(host) == {"cart": False, "search": True}
        worker = host.processes()
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.folder)
            node.folder.mkdir()

        env, said = follow_section_5(cluster, has_key=True)
        assert {name for name, token in tokens.items() if status_of(first, token) != 401} == {"shop", "prometheus"}
        assert set(re.findall(r"^  \w+  (\S+)$", said.partition("stay valid")[2], re.M)) == {"shop", "prometheus"}, said
        assert ask_node(first, tokens["shop"]) == {"cart": False, "search": False, "help": True}
        preview = wait_for("the host's report", lambda: "STOP holds cart" in (text := follow(cluster, env, PREVIEW)) and text, 90)
        assert "The settings of shop for env=prod are newer on 1 host" in preview and "first activate" in preview, preview
        assert flags(host) == {"cart": False, "search": True}, "a host never gets the safe values of programs"

        cli(env, "kill-switch", "activate", "NEW", "--reason", "test")
        wait_for("the new switch, before the adoption", lambda: flags(host) == {"cart": False, "search": False})
        follow(cluster, env, re.search(r"autonomy kill-switch activate STOP .*", preview)[0])
        follow(cluster, env, ADOPT)
        wait_for("the host to follow", lambda: "No host waits" in follow(cluster, env, PREVIEW))
        assert ask_node(first, tokens["shop"]) == {"cart": False, "search": False, "help": True}

        advice = re.search(r"autonomy settings set .*", preview)[0] + " --prove 1s"
        write_settings(cluster, "POOL=6\n")
        refused = subprocess.run(["bash", "-c", advice], env=env, cwd=cluster.folder, capture_output=True, text=True, check=False)
        assert refused.returncode == 1 and "older value: PASSWORD" in refused.stderr and host.processes() == worker, refused
        write_settings(cluster, f"PASSWORD={NEW}\nPOOL=6\n")
        follow(cluster, env, advice)
        assert [environment_of(host)[name] for name in ("PASSWORD", "POOL")] == [NEW, "6"]

        words = invite(first, "--nodes", "2")
        for node in cluster.nodes[1:]:
            set_up(node, "join", *words)
            node.start()
            cli(env, "wait", "settled", "--nodes", node.name)
            assert status_of(node, tokens["mallory"]) == 401 and ask_node(node, tokens["shop"])["cart"] is False
        assert flags(host) == {"cart": False, "search": False}


def test_no_change_of_settings_brings_an_old_password_back():
    """Neither the printed advice nor the API, and not while the host has yet to report."""
    with redis_shop.shop(1) as shop:
        assert shop.change_user(f">{NEW}")
        copy, (host,) = back_up(shop.cluster), shop.hosts
        shop.set_password(NEW)
        restore_and_adopt(shop, copy)
        advice = re.search(r"autonomy settings set [^\"\n]*", shop.read("status"))[0]
        write_settings(shop.cluster, "POOL=6\n")
        said = as_printed(shop.cluster, f"{advice} --prove 1s 2>&1 || true")
        assert shop.passwords() == [NEW], shop.passwords()
        assert "older value: PASSWORD" in said, said
        change = {"labels": {"env": "prod"}, "reason": "test"}
        for path, body in ("", {"values": [{"name": "POOL", "value": "6"}]}), ("/undo", {}):
            assert shop.cluster.client().change("POST", f"/v1/settings/shop{path}", {**change, **body}).status == 409

        host.stop()
        restore(shop.cluster, copy)
        assert "hasn't reported since the recovery" in shop.run("settings", "set", "shop", *PROD, "POOL=6", code=1)


def test_settings_that_the_backup_lacks_are_named_and_no_undo_drops_them():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, Archive(cluster.folder, {"name": "shop", "version": "1", "worker": {"command": ["sleep", "3600"]}}))
        backup = make_backup(cluster)
        run(cluster, "settings", "set", "shop", "POOL=5", "--prove", "1s")
        restore(cluster, backup)
        wait_differences(cluster, 1)
        assert "settings of shop" in as_printed(cluster, "autonomy fleet adopt --dry-run")
        run(cluster, "fleet", "adopt")
        wait_for("the advice", lambda: "settings set shop --from-file" in cli(cli_env(cluster), "status", check=False).stdout)
        run(cluster, "settings", "set", "shop", "POOL=6", "--despite", "adopted", "--prove", "1s")
        assert "older values" in run(cluster, "settings", "undo", "shop", code=1) and environment_of(host)["POOL"] == "6"


def test_host_that_is_ahead_lacks_only_the_switch_that_it_saw_reset():
    with fleet(1, nodes=1) as (cluster, (host,)):
        (node,) = cluster.nodes
        for name, key in ("OLD", "cart"), ("NEW", "search"):
            define(cluster, key)
            run(cluster, "kill-switch", "define", name, "--flags", key)
        run(cluster, "kill-switch", "activate", "OLD")
        wait_for("the old switch", lambda: flags(host) == {"cart": False, "search": True})
        backup = make_backup(cluster)
        reset(cluster, "OLD")
        wait_for("its reset", lambda: flags(host) == {"cart": True, "search": True})
        restore(cluster, backup)
        wait_differences(cluster, 1)
        run(cluster, "kill-switch", "activate", "NEW")
        node.stop()
        node.start()
        cluster.wait_ready()
        cli(cli_env(cluster), "kill-switch", "status", "NEW", "--wait", "60s", timeout_s=90)
        assert node.ask("GET", "/v1/kill-switches/OLD/reach").json()["lagging"] == ["web-0"]
        assert flags(host) == {"cart": True, "search": False}
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        for name in "DISABLE_NEW", "NEW":
            cli(cli_env(cluster), "kill-switch", "status", name, "--wait", "60s", timeout_s=90)
        assert flags(host) == {"cart": False, "search": False}


def test_programs_get_safe_values_until_the_adoption_even_without_hosts():
    with Cluster(1) as cluster:
        (node,) = cluster.nodes
        for key in "cart", "help":
            define(cluster, key)
        restore(cluster, make_backup(cluster))
        assert "cluster/restored" not in conditions(cluster), "no switch but DISABLE_NEW covers a flag"
        run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
        assert ask_node(node, None) == {"cart": True, "help": True}

        restore(cluster, make_backup(cluster))
        assert steady(lambda: ask_node(node, None) == {"cart": False, "help": True}, 1)
        assert "safe values" in conditions(cluster)["cluster/restored"]["detail"]
        with contextlib.closing(node.connect(30)) as connection:
            connection.request("GET", "/ofrep/v1/events", headers=node.headers())
            stream = connection.getresponse()
            etags = (json.loads(line[6:])["etag"] for line in stream if b"refetchEvaluation" in line)
            fetched = next(etags)
            assert node.ask("POST", f"/ofrep/v1/evaluate/flags?flagConfigEtag={fetched}", {"context": {}}).status == 200
            assert "flags of STOP" in as_printed(cluster, PREVIEW)
            as_printed(cluster, ADOPT)
            assert any(etag != fetched for etag in etags), "programs are told to ask again"
        assert ask_node(node, None) == {"cart": True, "help": True} and "cluster/restored" not in conditions(cluster)


@contextlib.contextmanager
def paused_releases(recover, nodes):
    """For all that the cluster knows, shop 2 was taken back in a lost history, and the scheduled mail 1 was cancelled."""
    with fleet(2, nodes=nodes) as (cluster, hosts):
        release(cluster, pack(cluster, "shop", "1"))
        release(cluster, pack(cluster, "shop", "2"), "--wait", "0s", code=11, prove="1h")
        wait_for("the canary", lambda: sorted(versions(hosts, "shop")) == ["1", "2"])
        canary, other = sorted(hosts, key=lambda host: versions([host], "shop"), reverse=True)
        other.stop()
        release(cluster, pack(cluster, "mail", "1"), "--start-at", "5s", "--wait", "0s", code=11, prove="1h")
        recover(cluster)
        for plan_id in "shop-2", "mail-1":
            wait_for(f"the pause of {plan_id}", lambda plan_id=plan_id: describe(cluster, plan_id)["phase"] == "paused")
        assert "cluster was recovered" in conditions(cluster)["rollout/shop-2"]["detail"]
        run(cluster, "rollout", "undo", "shop", "--version", "2")
        wait_for("the rollback", lambda: versions([canary], "shop") == ["1"])
        yield cluster, other


def test_restore_pauses_releases_but_no_rollback():
    def recover(cluster):
        restore(cluster, make_backup(cluster))
        wait_differences(cluster, 1)
        as_printed(cluster, ADOPT)

    with paused_releases(recover, nodes=1) as (cluster, _):
        run(cluster, "rollout", "resume", "mail-1")
        assert steady(lambda: describe(cluster, "mail-1")["phase"] == "active", 2)


def test_forced_quorum_pauses_releases_and_a_rollback_waits_for_all_hosts():
    def recover(cluster):
        node, lost = cluster.nodes
        cluster_id = node.status()["cluster_id"]
        lost.kill()
        node.kill()
        offline(node, "recover", "force-quorum", "--cluster-id", cluster_id)
        node.start()
        cluster.wait_leader()

    with paused_releases(recover, nodes=2) as (cluster, away):
        undo = "rollout", "undo", "shop", "--version", "2", "--wait"
        assert "hasn't reported since the recovery" in run(cluster, *undo, code=9)
        away.start()
        wait_for("its report", lambda: not describe(cluster, "shop-2")["awaited"])
        run(cluster, *undo)


if __name__ == "__main__":
    main(globals())
