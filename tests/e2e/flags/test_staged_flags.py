"""`flags release`, `flags undo` and `needs`, with real agents and workers."""
import json
import random
import time

from support.edge import Archive, Host, edgectl, steady, text_of
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from flags.test_flags import Programs
from rollout.test_release import describe, run, set_limits, versions

MODE = {"variants": {name: name for name in ("old", "new", "bad", "off")}, "defaultVariant": "old", "safe": "off"}
READ = 'jq -r .flags.mode.defaultVariant "$EDGED_DATA/../../../flags.json"'


def write_flags(cluster, **flags):
    path = cluster.folder / "definitions.json"
    path.write_text(json.dumps({"flags": flags}))
    return path


def define(cluster, code=0, **more):
    return run(cluster, "flags", "import", write_flags(cluster, mode={**MODE, **more}, other=MODE), code=code)


def install(cluster, name="shop", version="1", stage="all:100%", script="exec sleep 600"):
    archive = Archive(cluster.folder, {"name": name, "version": version, "worker": {"command": ["sh", "-c", script]}})
    run(cluster, "rollout", "plan", "create", "--artifact-file", archive.path, "--stage", f"{stage}:health:healthy=1s", "--publish", "--wait")
    return archive


def values(hosts, key="mode"):
    return [json.loads(text_of(host.state / "flags.json") or "{}").get("flags", {}).get(key, {}).get("defaultVariant") for host in hosts]


def expect(hosts, *wanted, key="mode"):
    wait_for(f"{key} to be {wanted}", lambda: sorted(map(str, values(hosts, key))) == sorted(wanted))


def stored(cluster, key="mode"):
    return cluster.wait_leader().ask("GET", f"/v1/flags/{key}").json()


def begin(cluster, *words):
    """A change that stays on its canaries. @return its plan"""
    run(cluster, "flags", "release", *words, "--wait", "1s", code=11)
    return stored(cluster)["staged_by"]


def ask_node(cluster, host):
    return cluster.nodes[0].ask("POST", "/ofrep/v1/evaluate/flags/mode", {}, {"Autonomy-Host": host}).json()["value"]


def test_bad_value_stops_at_its_canary_and_a_direct_one_is_named():
    with fleet(3, nodes=1) as (cluster, hosts):
        define(cluster)
        assert "flags set" in run(cluster, "flags", "release", "mode=new", code=1), "no host has a reader"
        install(cluster, version="0")
        install(cluster, script=f'while [ "$({READ})" != bad ]; do sleep 0.5; done; touch "$EDGED_DATA/harmed"; exit 1')
        assert "no program asked an agent" in run(cluster, "flags", "release", "mode=new", "--prove", "1s")
        assert "like that already" in run(cluster, "flags", "release", "mode=new")
        assert "exited 3 times" in run(cluster, "flags", "release", "mode=bad", code=8)
        assert values(hosts) == ["new"] * 3 and stored(cluster)["value"] == "new"
        assert sum((host.artifact("shop") / "data/harmed").exists() for host in hosts) == 1
        assert versions(hosts, "shop") == ["1"] * 3, "the agent has blamed the code"
        wait_for("the plan as a suspect", lambda: "changed flag mode" in cli(cli_env(cluster), "attention", check=False).stdout)
        assert "hides its definition" in run(cluster, "flags", "release", "-f", write_flags(cluster, mode=MODE))
        assert "--despite withdrawn" in run(cluster, "flags", "release", "mode=bad", code=1)
        assert "Nothing was changed" in run(cluster, "flags", "undo", "mode"), "a late responder doesn't undo the good change"
        for _ in range(2):
            run(cluster, "flags", "set", "mode=bad")
        wait_for("the suspect", lambda: "next: autonomy flags undo mode" in cli(cli_env(cluster), "attention", check=False).stdout)
        run(cluster, "flags", "undo", "mode")
        expect(hosts, "new", "new", "new")


def test_each_reader_gets_a_canary_and_it_is_no_artifact():
    with fleet(3, nodes=1) as (cluster, hosts):
        define(cluster)
        install(cluster, stage="all:nodes=web-0,web-1")
        install(cluster, "mail", stage="all:nodes=web-2")
        assert "runs typo" in run(cluster, "flags", "release", "mode=new", "--readers", "shop,typo", code=1)
        assert "canary   2 hosts" in run(cluster, "flags", "release", "mode=new", "--dry-run")
        plan = begin(cluster, "mode=new")
        expect(hosts, "new", "new", "old")
        assert begin(cluster, "mode=new") == plan and values(hosts)[2] == "new"
        assert [ask_node(cluster, name) for name in ("web-0", "web-1", "web-2", "nobody")] == [*values(hosts), "old"]
        for path in "/v1/hosts", "/v1/hosts/web-2", "/v1/artifacts", "/v1/attention", "/metrics":
            assert b"staged-flags" not in cluster.nodes[0].ask("GET", path).body, path
        assert f"ended release {plan}" in run(cluster, "flags", "release", "mode=new", "other=new", "--readers", "mail", "--prove", "1s")
        expect(hosts, "new", "new", "new", key="other")
        run(cluster, "flags", "undo", "other")
        expect(hosts, "old", "old", "old")


def test_other_changes_win_and_a_lone_canary_drops_its_change():
    with fleet(1, nodes=1) as (cluster, hosts):
        define(cluster)
        install(cluster)
        plan = begin(cluster, "-f", write_flags(cluster, mode={**MODE, "defaultVariant": "new"}, other={**MODE, "defaultVariant": "new"}))
        expect(hosts, "new")
        cluster.nodes[0].kill()
        set_limits(hosts[0], canary_seconds=300)
        assert hosts[0].ask("/ofrep/v1/evaluate/flags/mode", {})[1]["value"] == "new", "it survives a restart without the cluster"
        set_limits(hosts[0], canary_seconds=1)
        expect(hosts, "old")
        cluster.nodes[0].start()
        expect(hosts, "new")
        assert f"ended release {plan}" in run(cluster, "flags", "set", "other=off")
        expect(hosts, "old")
        plan = begin(cluster, "mode=new")
        expect(hosts, "new")
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        assert describe(cluster, plan)["phase"] == "rolled_back"
        expect(hosts, "off")
        assert "hides flag" in run(cluster, "flags", "release", "mode=new", "--despite", "DISABLE_NEW", code=1)


def test_import_of_the_old_definition_ends_a_staged_one():
    with fleet(1, nodes=1) as (cluster, hosts):
        define(cluster, defaultVariant="bad")
        define(cluster, staged_only=True)
        install(cluster)
        plan = begin(cluster, "-f", write_flags(cluster, mode={**MODE, "defaultVariant": "new", "staged_only": True}))
        expect(hosts, "new")
        assert f"ended release {plan}" in define(cluster, staged_only=True)
        expect(hosts, "old")
        assert "Nothing was changed" in run(cluster, "flags", "undo", "mode"), "a second responder doesn't undo the change before"
        plan = begin(cluster, "mode=new")
        assert "2 flags unchanged" in define(cluster, staged_only=True)
        assert stored(cluster)["staged_by"] == plan, "an import leaves values alone"


def test_reader_that_stays_unhealthy_is_restarted_after_the_rollback():
    """Both workers hang for good on the bad value, but only one is named as a reader."""
    script = f'touch $EDGED_DATA/up; until [ "$({READ})" = bad ]; do sleep 0.5; done; rm $EDGED_DATA/up; exec sleep 600'
    worker = {"command": ["sh", "-c", script], "probe": {"command": ["sh", "-c", "test -e $EDGED_DATA/up"], "every": "500ms"},
              "start_within": "8s"}
    with fleet(1, nodes=1) as (cluster, (host,)):
        define(cluster)
        for name in "shop", "mail":
            run(cluster, "release", Archive(cluster.folder, {"name": name, "version": "1", "worker": worker}).path, "--prove", "1s")
        other = host.wait_well("mail")["worker"]["pid"]
        begin(cluster, "mode=bad", "--readers", "shop")
        wait_for("the harm", lambda: not host.about("shop")["well"] and not host.about("mail")["well"])
        run(cluster, "flags", "undo", "mode")
        host.wait_well("shop")
        assert steady(lambda: host.about("mail")["worker"]["pid"] == other)


def test_undo_and_staged_only():
    with Cluster(1) as cluster:
        define(cluster)
        run(cluster, "flags", "set", "mode=new", "other=new")
        run(cluster, "flags", "set", "other=bad")
        assert "has changed since" in run(cluster, "flags", "undo", "mode", code=1)
        for _ in range(2):
            run(cluster, "flags", "undo", "other")
            assert stored(cluster, "other")["value"] == "new" == stored(cluster)["value"]
        define(cluster, staged_only=True)
        for words in ("set", "mode=bad"), ("unset", "mode"), ("delete", "mode", "--yes"):
            assert "staged_only" in run(cluster, "flags", *words, code=1)
        define(cluster, defaultVariant="bad", code=1)
        assert "safe value" in run(cluster, "flags", "release", "-f", write_flags(cluster, mode={**MODE, "safe": "bad"}), code=1)
        run(cluster, "flags", "set", "mode=off")
        define(cluster)
        assert "one comparison" in define(cluster, needs={"shop": "2.x"}, code=1)
        define(cluster, needs={"shop": ">=2"})
        exported = cli(cli_env(cluster), "flags", "export").stdout
        assert json.loads(exported)["flags"]["mode"]["defaultVariant"] == "off", "a reader that knows no needs stays safe"
        assert "2 flags unchanged" in cli(cli_env(cluster), "flags", "import", "-", stdin=exported).stderr


def test_old_code_never_sees_a_flag_that_needs_new_code():
    chance = random.Random(1)
    with fleet(1, nodes=1) as (cluster, (host,)):
        define(cluster, needs={"shop": ">=2"})
        expect([host], "off")
        one = install(cluster, script=f'while :; do {READ} >>"$EDGED_DATA/seen"; sleep 0.1; done')
        assert "web-0" in run(cluster, "flags", "set", "mode=new")
        two = install(cluster, version="2")
        expect([host], "new")
        assert [ask_node(cluster, "web-0"), ask_node(cluster, "")] == ["new", "off"]
        assert "also turns mode off on 1 host" in run(cluster, "rollout", "undo", "shop", "--dry-run")
        for archive in (one, two) * 4:
            run(cluster, "rollout", "plan", "create", "--artifact-file", archive.path, "--publish")
            time.sleep(chance.uniform(0, 0.4))
            host.kill()
            host.start()
            wait_for("the version", lambda: versions([host], "shop") == [archive.about["version"]])
            host.wait_well("shop")
            expect([host], "new" if archive is two else "off")
        cluster.nodes[0].kill()
        edgectl(host, "revert", "shop")
        assert values([host]) == ["off"] and set(text_of(host.artifact("shop") / "data/seen").split()) == {"off"}
        cluster.nodes[0].start()


def check_ranges(cluster, host):
    def expect_on(*keys):
        for key in needs:
            expect([host], "old" if key in keys else "off", key=key)
        assert ask_node(cluster, "web-0") == values([host])[0]
    needs = {"mode": "^2.4.3", "tilde": "~2.04.3", "any": ">=1"}
    run(cluster, "flags", "import", write_flags(cluster, **{key: {**MODE, "needs": {"shop": need}} for key, need in needs.items()}))
    watcher = f'while :; do {READ} >>"$EDGED_DATA/seen"; sleep 0.1; done'
    expect_on()
    install(cluster, version="2.5.0")
    expect_on("any", "mode")
    for outside in "3.0.0", "2.4.0":
        install(cluster, version=outside, script=watcher)
        expect_on("any")
    install(cluster, version="2.4.5")
    expect_on("any", "mode", "tilde")
    assert "also turns mode off on 1 host, tilde off" in run(cluster, "rollout", "undo", "shop", "--dry-run")
    begin(cluster, "mode=new")
    expect([host], "new")
    cluster.nodes[0].kill()
    edgectl(host, "revert", "shop")
    assert values([host]) == values([host], "tilde") == ["off"]
    cluster.nodes[0].start()
    assert set(text_of(host.artifact("shop") / "data/seen").split()) == {"off"}


def test_range_in_needs_has_both_bounds():
    with fleet(1, nodes=1) as (cluster, (host,)):
        check_ranges(cluster, host)


def test_dates_meet_needs_and_other_versions_get_a_warning():
    def is_warned(name, version):
        archive = Archive(cluster.folder, {"name": name, "version": version})
        return "can't be compared with the needs of flag mode" in run(cluster, "release", archive.path, "--dry-run")
    with fleet(1, nodes=1) as (cluster, hosts):
        define(cluster, needs={"shop": ">=2026.12.01"})
        install(cluster, version="2027.01.04")
        expect(hosts, "old")
        run(cluster, "flags", "release", "mode=new", "--prove", "1s")
        expect(hosts, "new")
        assert is_warned("shop", "3f9c2ab") and not is_warned("shop", "2027.01.05") and not is_warned("blog", "3f9c2ab")


def test_stream_that_names_a_host_hears_of_its_change():
    def fetch_after_notice():
        notice = json.loads(next(line for line in stream if b"refetchEvaluation" in line).partition(b":")[2])
        answer = node.ask("POST", f"/ofrep/v1/evaluate/flags?flagConfigEtag={notice['etag']}", {}, {"Autonomy-Host": "web-0"}).json()
        assert "host=web-0" in str(answer["eventStreams"])
        return next(flag["value"] for flag in answer["flags"] if flag["key"] == "mode")
    with fleet(1, nodes=1) as (cluster, _):
        define(cluster)
        install(cluster)
        node = cluster.nodes[0]
        connection = node.connect()
        connection.request("GET", "/ofrep/v1/events?host=web-0", headers=node.headers())
        stream = connection.getresponse()
        begin(cluster, "mode=new")
        wait_for("the change", lambda: fetch_after_notice() == "new")
        run(cluster, "flags", "undo", "mode")
        wait_for("its rollback", lambda: fetch_after_notice() == "old")
        connection.close()


def test_official_client_gets_the_staged_value():
    port = free_port()
    with Cluster(1, secure=False) as cluster, Host([cluster.nodes[0].url], flags={"listen": f"127.0.0.1:{port}"}) as host:
        define(cluster)
        expect([host], "old")
        install(cluster)
        begin(cluster, "mode=new")
        expect([host], "new")
        programs, node = Programs(cluster), cluster.nodes[0].url
        with programs.process:
            for url, name, value in (f"http://127.0.0.1:{port}", None, "new"), (node, "web-1", "new"), (node, None, "old"):
                programs.do("server", url, None, name)
                assert programs.do("get", "server", "string", "mode", "", {"targetingKey": "u"})["value"] == value


def test_undo_keeps_a_flag_off_however_it_was_turned_off():
    def split(share):
        return {"fractional": [["on", share], ["off", 100 - share]]}

    def rule(targeting):
        return {**off, **safe, "targeting": targeting}

    def change(key, *definitions):
        for definition in definitions:
            run(cluster, "flags", "import", write_flags(cluster, **{key: {"variants": {"on": True, "off": False}, **definition}}))

    on, off, safe, staff = {"defaultVariant": "on"}, {"defaultVariant": "off"}, {"safe": "off"}, {"var": "staff"}
    texts, disabled = {"variants": {"on": "new", "off": "old"}}, {"state": "DISABLED"}
    with fleet(1, nodes=1) as (cluster, _):
        for key, lit, dark in (("disabled", on | safe, off | safe | disabled), ("only-disabled", on, on | disabled),
                               ("made-safe", on, off | safe), ("no-safe", on, off), ("text", texts | on, texts | off | safe),
                               ("zero", rule(split(50)), rule(split(0))),
                               ("branch", rule({"if": [staff, "on"]}), rule({"if": [staff, "off"]})),
                               ("staff", rule({"if": [staff, "on", split(10)]}), rule({"if": [staff, "on", split(0)]}))):
            change(key, lit, dark)
            kept = stored(cluster, key)["version"]
            assert "--despite safe_value" in run(cluster, "flags", "undo", key, code=1), key
            assert stored(cluster, key)["version"] == kept
            change(key, lit)
            assert "Undone" in run(cluster, "flags", "undo", key), key
        for key, good, bad, said in (("raised", rule(split(10)), rule(split(100)), "gets its earlier definition"),
                                     ("kept-on", off, on | {"safe": "on"}, "goes from true to false"),
                                     ("default", texts | off, texts | on, 'goes from "new" to "old"'),
                                     ("was-safe", off | safe, off | safe | disabled, "goes from disabled to false"),
                                     ("described", on, on | {"description": "new"}, "stays true")):
            change(key, good, bad)
            assert f"{key} {said}" in run(cluster, "flags", "undo", key), key


if __name__ == "__main__":
    main(globals())
