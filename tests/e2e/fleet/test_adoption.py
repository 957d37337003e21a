"""A secure cluster goes back in time in each of three ways, under real agents that are ahead of it. docs/runbooks/adopt-hosts.md is run as
printed. Workers write down each start, and flags are read on the hosts."""
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import types

from support.edge import Archive, Host, steady, text_of
from support.harness import BIN, ROOT, cli, cli_env, main, make_records, wait_for
from support.relay import Link
from agent.test_edge_fleet import enrol, fleet
from cluster.test_download import balancer
from rollout.test_release import release, run, versions

PAGE = (ROOT / "docs/runbooks/adopt-hosts.md").read_text()
PREVIEW, ADOPT, ACCEPT = re.findall(r"^```sh\n(.*?)^```$", PAGE, re.M | re.S)


def pack(cluster, name, version, works=True, **more):
    then = "exec sleep 3000" if works else "exit 1"
    worker = {"command": ["sh", "-c", f'echo $(date +%s%N) {name} {version} >>"$EDGED_DATA/starts"; {then}'], "stop_after": "1s"}
    return Archive(cluster.folder, {"name": name, "version": version, "worker": worker, **more})


def starts(hosts):
    def read(host):
        return sorted("".join(map(text_of, host.state.glob("artifacts/*/data/starts"))).splitlines())
    return [[line.partition(" ")[2] for line in read(host)] for host in hosts]


def flags(host):
    values = json.loads(text_of(host.state / "flags.json") or "{}").get("flags", {})
    return {key: flag["variants"][flag["defaultVariant"]] for key, flag in values.items() if key in ("cart", "search", "limit")}


def as_printed(cluster, commands):
    env = {**os.environ, **cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "PATH": f"{BIN}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-ec", commands], env=env, cwd=cluster.folder, capture_output=True, text=True, check=False, timeout=180)
    assert done.returncode == 0, (commands, done.stdout, done.stderr)
    return done.stdout


def conditions(cluster):
    return {row["id"]: row for row in cluster.wait_leader().ask("GET", "/v1/attention").json()["items"]}


def wait_differences(cluster, count):
    def find():
        histories = cluster.wait_leader().ask("GET", "/v1/fleet/adoption").json().get("histories", [])
        return sum(one["hosts"] - one["hosts_without_details"] for one in histories) == count
    wait_for("the hosts to say how they differ", find)


def reset(cluster, name):
    cli(cli_env(cluster), "kill-switch", "reset", name, "--reason", "test", "--approver", "lead@example.com", "--root-cause", "none")


def prepare(cluster, hosts):
    for key, kind, default, safe in ("cart", "bool", "true", "false"), ("search", "bool", "true", "false"), ("limit", "integer", "1", "0"):
        run(cluster, "flags", "define", key, "--type", kind, "--default", default, "--safe", safe)
    run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
    run(cluster, "kill-switch", "define", "OLD", "--flags", "search")
    for name, version in ("shop", "1"), ("mail", "1"), ("mail", "2"):
        release(cluster, pack(cluster, name, version))
    run(cluster, "kill-switch", "activate", "OLD")
    wait_for("the switch", lambda: all(flags(host).get("search") is False for host in hosts))
    cluster.wait_equal()


def get_ahead(cluster, hosts):
    """By a release with no_rollback, a rollback, a flag, an activation and a reset. Returns a check that all of it holds."""
    archive = pack(cluster, "shop", "2", no_rollback=True)
    shutil.copy(archive.path, cluster.folder / "shop-2.tar.gz")
    release(cluster, archive)
    run(cluster, "rollout", "undo", "mail", "--yes", "--wait")
    run(cluster, "flags", "set", "limit=5")
    reset(cluster, "OLD")
    run(cluster, "kill-switch", "activate", "STOP")
    expected = {"cart": False, "search": True, "limit": 5}
    wait_for("the flags", lambda: all(flags(host) == expected for host in hosts))
    started = starts(hosts)
    assert started[0] == ["shop 1", "mail 1", "mail 2", "shop 2", "mail 1"], started
    return lambda: starts(hosts) == started and all(flags(host) == expected for host in hosts)


def copy_disks(cluster, nodes):
    for node in nodes:
        node.stop()
    for node in nodes:
        shutil.copytree(node.data, node.folder / "snapshot")
        node.start()
    cluster.wait_ready()


def revert_disks(cluster, nodes):
    for node in cluster.nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data)
        (node.folder / "snapshot").rename(node.data)


def offline(node, *words):
    done = subprocess.run([BIN / "autonomyd", *words, "--config", node.config, "--reason", "test", "--operator", "oncall@example.com"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def follow_the_page(cluster, hosts, is_unmoved):
    wait_differences(cluster, len(hosts))
    assert {"hosts/ahead", "hosts/foreign"} & set(conditions(cluster)) and is_unmoved()
    preview = as_printed(cluster, PREVIEW)
    for words in ("shop is 2 on 2 hosts, and 1 in the plans", "mail is 1 on 2 hosts, and 2 in the plans", "Flag limit is 5 on 2 hosts",
                  "STOP holds cart on 2 hosts, but not in the cluster", "OLD holds search in the cluster", "shop-1.tar.gz --despite adopted"):
        assert words in preview, (words, preview)
    as_printed(cluster, ADOPT)
    assert "hosts/ahead" in conditions(cluster) and steady(is_unmoved, 3)
    for command in re.findall(r"^ +(autonomy (?:kill-switch activate|flags set) .*)$", preview, re.M):
        as_printed(cluster, command)
    assert is_unmoved()
    return preview


def wait_followed(cluster):
    wait_for("the hosts to follow", lambda: not cluster.wait_leader().ask("GET", "/v1/fleet/adoption").json()["histories"])


def test_restore():
    with fleet(2, secure=True) as (cluster, hosts), contextlib.ExitStack() as stack:
        prepare(cluster, hosts)
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        copy = shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])
        is_unmoved = get_ahead(cluster, hosts)
        newcomer = stack.enter_context(Host([cluster.nodes[0].url], name="web-9", **enrol(cluster, "web-9")))
        newcomer.wait_well("shop")
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.data)
        first = cluster.nodes[0]
        offline(first, "backup", "restore", copy, "--confirm")
        first.start()
        cluster.log_in_again()
        assert "cluster/restored" in conditions(cluster)
        preview = follow_the_page(cluster, hosts, is_unmoved)
        reset(cluster, "OLD")
        wait_followed(cluster)
        assert "web-9" in wait_for("the refusal", lambda: conditions(cluster).get("hosts/refused"))["text"]
        assert "hosts/adopted" in conditions(cluster) and is_unmoved()

        run(cluster, "rollout", "retry", "shop-1")  # no_rollback is in the way
        release(cluster, pack(cluster, "shop", "3", works=False), code=8)
        assert versions(hosts, "shop") == ["2", "2"] and all(started.count("shop 1") == 1 for started in starts(hosts))
        started = starts(hosts)
        (command,) = re.findall(r"^ +(autonomy release shop-2.tar.gz .*)$", preview, re.M)
        as_printed(cluster, command + " --prove 1s")
        assert starts(hosts) == started


def test_reverted_disks():
    with fleet(2, secure=True) as (cluster, hosts):
        prepare(cluster, hosts)
        copy_disks(cluster, cluster.nodes)
        is_unmoved = get_ahead(cluster, hosts)
        lost_index = cluster.wait_leader().status()["applied_index"]
        for host in hosts:  # they return only when the log is as long as before
            host.stop()
        revert_disks(cluster, cluster.nodes)
        for node in cluster.nodes:
            node.start()
        while cluster.wait_leader().status()["applied_index"] <= lost_index:
            cluster.client().change("POST", "/v1/incidents", {"title": "other work"})
        for host in hosts:
            host.start()
        follow_the_page(cluster, hosts, is_unmoved)
        as_printed(cluster, ACCEPT)
        wait_for("the cluster's flags", lambda: all(flags(host) == {"cart": False, "search": False, "limit": 5} for host in hosts))
        wait_followed(cluster)
        assert "kept mail 1" in refused(cluster, "rollout", "undo", "mail", "--yes")
        assert versions(hosts, "mail") == ["1", "1"]
        run(cluster, *shlex.split("rollout retry mail-2"))
        wait_for("the planned version", lambda: versions(hosts, "mail") == ["2", "2"])
        assert versions(hosts, "shop") == ["2", "2"]


def test_hosts_that_are_ahead_go_back_under_one_per():
    """Their partners must answer first. The second pair has a dead member, so its other one stays."""
    with fleet(0, nodes=1) as (cluster, _), contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(Host([cluster.nodes[0].url], name=f"db-{i}", labels={"shard": str(i // 2)}, **enrol(cluster, f"db-{i}")))
                 for i in range(4)]
        wait_for("the hosts", lambda: len(cluster.nodes[0].ask("GET", "/v1/hosts").json()["items"]) == 4)
        for version in "1", "2":
            release(cluster, pack(cluster, "shop", version), "--one-per", "shard")
        copy_disks(cluster, cluster.nodes)
        run(cluster, "flags", "define", "limit", "--type", "integer", "--default", "5", "--safe", "0")
        wait_for("the flag", lambda: all(flags(host) == {"limit": 5} for host in hosts))
        revert_disks(cluster, cluster.nodes)
        cluster.nodes[0].start()
        wait_differences(cluster, 4)
        hosts[3].stop()
        run(cluster, "rollout", "undo", "shop", "--yes")
        wait_for("the first pair to go back", lambda: versions(hosts[:2], "shop") == ["1", "1"], 120)
        assert steady(lambda: versions(hosts[2:], "shop") == ["2", "2"], 12)
        hosts[3].start()
        wait_for("the second pair", lambda: versions(hosts, "shop") == ["1"] * 4, 120)
        assert all(flags(host) == {"limit": 5} for host in hosts)


def test_delayed_request_does_not_vouch_for_a_partner():
    """The partner's request waits in a proxy while its agent is frozen, and arrives after the rollback has begun."""
    with fleet(0, nodes=1) as (cluster, _), contextlib.ExitStack() as stack:
        link = Link(cluster.nodes[0].port)
        stack.callback(link.down)
        partner, mover = (stack.enter_context(Host([url], name=name, labels={"shard": "0"}))
                          for name, url in (("db-0", f"http://127.0.0.1:{link.port}"), ("db-1", cluster.nodes[0].url)))
        wait_for("the hosts", lambda: len(cluster.nodes[0].ask("GET", "/v1/hosts").json()["items"]) == 2)
        release(cluster, pack(cluster, "shop", "1"), "--one-per", "shard")
        run(cluster, "fleet", "pin", "db-0", "shop")  # so it needs no turn itself
        release(cluster, pack(cluster, "shop", "2"), "--one-per", "shard")
        copy_disks(cluster, cluster.nodes)
        run(cluster, "flags", "define", "limit", "--type", "integer", "--default", "5", "--safe", "0")
        wait_for("the flag", lambda: all(flags(host) == {"limit": 5} for host in (partner, mover)))
        revert_disks(cluster, cluster.nodes)
        cluster.nodes[0].start()
        wait_differences(cluster, 2)
        partner.stop()
        (partner.state / "nodes").unlink()  # it has learned a way around the proxy
        link.rate, earlier = 1e9, set(link.senders)
        with link.lock:  # with a rate, no byte passes meanwhile
            partner.start()
            wait_for("the connection", lambda: link.senders - earlier)
            assert steady(lambda: versions([partner, mover], "shop") == ["1", "2"], 1)
            partner.process.send_signal(signal.SIGSTOP)
            run(cluster, "rollout", "undo", "shop", "--version", "2")
            assert steady(lambda: versions([mover], "shop") == ["2"], 3)
        assert steady(lambda: versions([mover], "shop") == ["2"], 8)
        partner.process.send_signal(signal.SIGCONT)
        wait_for("the rollback", lambda: versions([mover], "shop") == ["1"], 120)


def test_forced_quorum():
    with fleet(2, secure=True) as (cluster, hosts):
        prepare(cluster, hosts)
        survivor, cluster_id = cluster.nodes[0], cluster.wait_leader().status()["cluster_id"]
        survivor.stop()
        is_unmoved = get_ahead(cluster, hosts)
        for node in cluster.nodes:
            node.kill()
        offline(survivor, "recover", "force-quorum", "--cluster-id", cluster_id)
        survivor.start()
        follow_the_page(cluster, hosts, is_unmoved)
        run(cluster, "kill-switch", "define", "NEW", "--flags", "limit")
        run(cluster, "kill-switch", "activate", "NEW")
        wait_for("the new switch", lambda: all(flags(host) == {"cart": False, "search": True, "limit": 0} for host in hosts))
        assert "hosts/ahead" in conditions(cluster) and versions(hosts, "shop") == ["2", "2"]


def refused(cluster, *words):
    done = subprocess.run([BIN / "autonomy", *words, "--reason", "test"], env={**os.environ, **cli_env(cluster)},
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1, done
    return done.stderr


def test_no_command_claims_to_have_moved_hosts_from_a_lost_version():
    with fleet(1, nodes=1) as (cluster, hosts):
        (node,) = cluster.nodes
        run(cluster, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false")
        run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
        release(cluster, pack(cluster, "shop", "1"))
        planned = pack(cluster, "shop", "2")
        release(cluster, planned)
        run(cluster, "backup", "download", str(cluster.folder / "backup.tar"), "--archives")
        release(cluster, pack(cluster, "shop", "3", no_rollback=True))
        release(cluster, pack(cluster, "pay", "1"))
        node.kill()
        shutil.rmtree(node.data)
        offline(node, "backup", "restore", cluster.folder / "backup.tar", "--confirm")
        node.start()
        cluster.log_in_again()
        run(cluster, "kill-switch", "activate", "STOP")
        wait_for("the switch, before the adoption", lambda: flags(hosts[0]) == {"cart": False})
        wait_differences(cluster, 1)
        preview = as_printed(cluster, PREVIEW)
        assert "kill-switch reset" not in preview, preview
        assert "autonomy release pay-1.tar.gz" in preview, preview
        as_printed(cluster, ADOPT)
        wait_followed(cluster)
        assert flags(hosts[0]) == {"cart": False}

        assert "kept shop 3" in refused(cluster, "rollout", "undo", "shop", "--yes")
        assert "another digest" in refused(cluster, "release", pack(cluster, "shop", "3", works=False).path)
        assert "--despite adopted" in refused(cluster, "release", planned.path)
        assert "this version is older" in refused(cluster, "release", pack(cluster, "shop", "2.5").path)
        assert versions(hosts, "shop") == ["3"]
        run(cluster, "release", str(planned.path), "--despite", "adopted", "--prove", "1s")
        assert versions(hosts, "shop") == ["2"] and "hosts/adopted" not in conditions(cluster)


def test_release_takes_no_unknown_for_none_and_searches_only_after_a_recovery():
    answers, asked = {}, []

    def meddle(path, answer):
        asked.append(path.partition("?")[0])
        if asked[-1] not in answers:
            return answer
        status, body = answers[asked[-1]]
        return types.SimpleNamespace(status=status, body=json.dumps(body).encode())

    with fleet(1, nodes=1) as (cluster, _), balancer(cluster, [meddle]) as env:
        words = "release", str(pack(cluster, "shop", "1").path), "--prove", "1s", "--reason", "test"
        cli(env, *words, timeout_s=180)
        answers["/v1/fleet/recovery"] = 200, {"may_keep_versions": True}
        run(cluster, "kill-switch", "define", "STOP", "--all")
        cli(env, "kill-switch", "activate", "STOP", "--reason", "test")
        assert "/v1/fleet/adoption" not in asked
        uncompared = {"artifact": "shop", "has": "2", "hosts": 1, "is_compared": False}
        for answer in (500, {"code": "internal", "detail": "damaged"}), (200, {"is_kept_cut": True}), (200, {"kept": [uncompared]}):
            answers["/v1/fleet/adoption"] = answer
            done = cli(env, *words, check=False)
            assert done.returncode != 0 and "--despite adopted" in done.stderr, done
            assert "as plan shop-1-2" in cli(env, *words, "--despite", "adopted", "--dry-run").stdout


def test_an_old_decision_doesnt_cover_a_second_recovery():
    with fleet(1, nodes=1) as (cluster, (host,)):
        def go_back():
            revert_disks(cluster, cluster.nodes)
            cluster.nodes[0].start()
            wait_differences(cluster, 1)

        run(cluster, "flags", "define", "cart", "--type", "bool", "--default", "true", "--safe", "false")
        run(cluster, "kill-switch", "define", "STOP", "--flags", "cart")
        copy_disks(cluster, cluster.nodes)
        run(cluster, "flags", "set", "cart=false")
        wait_for("the flag", lambda: flags(host) == {"cart": False})
        go_back()
        host.stop()
        as_printed(cluster, ACCEPT)
        copy_disks(cluster, cluster.nodes)
        host.start()
        wait_followed(cluster)
        wait_for("the cluster's flag", lambda: flags(host) == {"cart": True})
        run(cluster, "kill-switch", "activate", "STOP")
        wait_for("the switch", lambda: flags(host) == {"cart": False})
        go_back()
        wait_for("the switch in the preview", lambda: "STOP holds cart on 1 host" in as_printed(cluster, PREVIEW))
        assert steady(lambda: flags(host) == {"cart": False}, 3)


def phases(cluster):
    return [plan["phase"] for plan in cluster.wait_leader().ask("GET", "/v1/rollouts").json()["items"]]


def limits(hosts):
    return sorted(flags(host).get("limit", 0) for host in hosts)


def stage_flag(cluster, hosts):
    run(cluster, "flags", "define", "limit", "--type", "integer", "--default", "1", "--safe", "0")
    release(cluster, pack(cluster, "shop", "1"))
    run(cluster, "flags", "release", "limit=7", "--prove", "10m", "--wait=1s", code=11)
    wait_for("the canary", lambda: limits(hosts) == [1, 7])


def test_a_staged_flag_whose_undo_was_lost_reaches_no_other_host():
    with fleet(2, nodes=1) as (cluster, hosts):
        stage_flag(cluster, hosts)
        copy_disks(cluster, cluster.nodes)
        run(cluster, "flags", "undo", "limit")
        wait_for("the undo", lambda: limits(hosts) == [1, 1])
        revert_disks(cluster, cluster.nodes)
        cluster.nodes[0].start()
        wait_for("the pause", lambda: "paused" in phases(cluster))
        assert steady(lambda: limits(hosts) == [1, 1], 3)
        preview = as_printed(cluster, PREVIEW)
        assert "autonomy flags undo KEY" in preview and "archive" not in preview, preview
        run(cluster, "flags", "undo", "limit")
        wait_followed(cluster)
        assert limits(hosts) == [1, 1]


def test_adoption_completes_no_staged_flag():
    with fleet(2, nodes=1) as (cluster, hosts):
        (node,) = cluster.nodes
        stage_flag(cluster, hosts)
        run(cluster, "backup", "download", cluster.folder / "backup.tar")
        node.kill()
        shutil.rmtree(node.data)
        offline(node, "backup", "restore", cluster.folder / "backup.tar", "--confirm")
        node.start()
        cluster.log_in_again()
        wait_differences(cluster, 2)
        (retry,) = re.findall(r"^ +(autonomy rollout retry .*)$", as_printed(cluster, PREVIEW), re.M)
        as_printed(cluster, ADOPT)
        wait_followed(cluster)
        assert "paused" in phases(cluster) and limits(hosts) == [1, 7]
        as_printed(cluster, retry)
        assert "active" in phases(cluster)


def test_pruning_the_trail_frees_no_host():
    with fleet(2, nodes=1) as (cluster, (sleeper, ahead)):
        run(cluster, "flags", "define", "limit", "--type", "integer", "--default", "1", "--safe", "0")
        wait_for("the flag", lambda: flags(sleeper) == {"limit": 1})
        sleeper.stop()
        copy_disks(cluster, cluster.nodes)
        run(cluster, "flags", "set", "limit=5")
        wait_for("the flag", lambda: flags(ahead) == {"limit": 5})
        ahead.stop()
        revert_disks(cluster, cluster.nodes)
        cluster.nodes[0].start()
        cluster.wait_leader()
        run(cluster, "flags", "set", "limit=2")
        make_records(cluster, 240)
        run(cluster, "audit", "prune", "--before-seq", "120", "--yes")
        sleeper.start()
        ahead.start()
        wait_differences(cluster, 1)
        wait_for("the host that was only behind", lambda: flags(sleeper) == {"limit": 2})
        assert steady(lambda: flags(ahead) == {"limit": 5}, 3)


if __name__ == "__main__":
    main(globals())
