"""Flags in production and staging, with real agents and security on. The values are read from the hosts' files and asked of programs' routes."""
import concurrent.futures
import contextlib
import json
import re
import shutil
import threading

from services import staging
from support.edge import Archive, manifest, steady
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from services.outages import FLAG, SWITCH
from support.released import last_released
from services.staging import PROD, STAGING, values, wait_values
from agent.test_edge_fleet import publish
from fleet.test_adoption import as_printed, offline, reset, wait_followed
from rollout.test_monitor_hosts import SHOP


@contextlib.contextmanager
def production_stays_off(site):
    """Looks all the time, in each way that production can learn a value."""
    is_over = threading.Event()

    def watch():
        looks = 0
        while not is_over.wait(0.02):
            seen = [*values(site.prod), site.answer(), site.answer(Autonomy_Host="prod-0"), site.answer(Autonomy_Labels="env=typo"),
                    *(host.ask(f"/ofrep/v1/evaluate/flags/{FLAG}", {"context": {}})[1]["value"] for host in site.prod.hosts)]
            assert set(seen) == {False}, seen
            looks += 1
        return looks

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(watch)
        try:
            yield
        finally:
            is_over.set()
        assert watcher.result() > 0


def test_staging_never_changes_what_production_is_told():
    with staging.site() as site:
        for shop in site.prod, site.staging:
            shop.hosts[1].stop()
            shop.hosts[1].start(program=last_released("edged"))
        with production_stays_off(site):
            site.run("flags", "set", f"{FLAG}=true", *STAGING)
            wait_values(site.staging, True)
            assert site.answer(Autonomy_Host="staging-0") is site.answer(Autonomy_Labels="env=staging") is True
            refusal = site.run("flags", "undo", FLAG, code=1)
            assert "--labels env=staging" in refusal and "--labels env=prod" in refusal, refusal
            site.run("flags", "undo", FLAG, *STAGING)
            wait_values(site.staging, False)
            assert "on 2 of 2 hosts" in site.run("flags", "release", f"{FLAG}=true", *STAGING, "--prove", "1s", "--wait")
            wait_values(site.staging, True)
            site.run("flags", "unset", FLAG, *STAGING)
            wait_values(site.staging, False)
            old = site.cluster.wait_leader().ask(
                "POST", "/v1/flag-releases", {"changes": [{"key": FLAG, "value": True}], "labels": {"env": "staging"}, "reason": "r",
                                             "guard": {"prove_seconds": 1}})
            assert old.status in (400, 422) and "scope" in old.json()["detail"], old
        site.run("flags", "set", f"{FLAG}=true")
        wait_values(site.prod, True)
        wait_values(site.staging, True)  # it has no value of its own any more


def test_both_stage_one_flag_and_a_switch_covers_both():
    with staging.site() as site, concurrent.futures.ThreadPoolExecutor(1) as pool:
        site.run("flags", "set", f"{FLAG}=false", *STAGING)  # or it would follow production
        site.staging.set_fault("carts")
        good = pool.submit(site.run, "flags", "release", f"{FLAG}=true", *PROD, "--prove", "8s", "--wait")
        wait_for("production's canary", lambda: True in values(site.prod))
        site.run("flags", "release", f"{FLAG}=true", *STAGING, "--prove", "8s", "--wait", code=8)
        wait_values(site.staging, False)
        assert "on 2 of 2 hosts" in good.result()
        wait_values(site.prod, True)
        assert steady(lambda: values(site.staging) == [False, False], 2), "staging got the value that it had just rolled back"
        site.staging.set_fault("carts", False)
        site.run("flags", "set", f"{FLAG}=true", *STAGING)
        wait_values(site.staging, True)
        site.run("kill-switch", "activate", SWITCH)
        for shop in site.prod, site.staging:
            wait_values(shop, False)
        reset(site.cluster, SWITCH)
        for shop in site.prod, site.staging:
            wait_values(shop, True)


def write_ramp(site, percent, **more):
    path = site.cluster.folder / f"ramp-{percent}.json"
    flag = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off",
            "targeting": {"fractional": [["on", percent], ["off", 100 - percent]]}, **more}
    path.write_text(json.dumps({"flags": {FLAG: flag}}))
    return path


def wait_shares(site, production, in_staging):
    """Of 200 users, in percent, at the node and at each agent."""
    def count(ask):
        return sum(ask(f"/ofrep/v1/evaluate/flags/{FLAG}", {"context": {"targetingKey": f"user-{user}"}})["value"] for user in range(200)) / 2
    for shop, percent in (site.prod, production), (site.staging, in_staging):
        name = json.loads(shop.hosts[0].config.read_text())["name"]
        share = count(lambda *question, name=name: site.prod.node.ask("POST", *question, {"Autonomy-Host": name}).json())
        assert abs(share - percent) <= (8 if percent else 0), (name, share)
        for host in shop.hosts:
            wait_for(f"{share} % on the host", lambda host=host, share=share: count(lambda *question: host.ask(*question)[1]) == share)


def test_staging_has_its_own_targeting():
    with staging.site(count=1) as site:
        site.staging.hosts[0].stop()
        site.staging.hosts[0].start(program=last_released("edged"))
        site.staging.hosts[0].wait_started()
        site.run("access", "assign", "dev@example.com", "operator", "--only", "flag:*@env=staging")
        developer = {"AUTONOMY_TOKEN": site.cluster.security.issue(site.prod.node, "dev@example.com"), "AUTONOMY_OPERATOR": "dev@example.com"}
        site.run("flags", "import", write_ramp(site, 10))
        for words in (), PROD:
            site.read("flags", "import", str(write_ramp(site, 50)), *words, "--reason", "r", code=4, **developer)
        site.read("flags", "import", str(write_ramp(site, 50)), *STAGING, "--reason", "r", **developer)
        wait_shares(site, 10, 50)
        assert "1 flag unchanged" in site.run("flags", "import", write_ramp(site, 50), *STAGING)
        assert "share `safe`" in site.run("flags", "import", write_ramp(site, 60, safe="on"), *STAGING, code=1)
        assert "leave out --labels" in site.run("flags", "delete", FLAG, *PROD, code=1)
        assert "flags delete" in site.run("cluster", "set", "--environments", "none", code=1)
        site.run("flags", "set", f"{FLAG}=false")
        wait_shares(site, 0, 50)
        site.run("flags", "unset", FLAG)
        site.run("kill-switch", "activate", SWITCH)
        wait_shares(site, 0, 0)
        reset(site.cluster, SWITCH)

        site.run("flags", "release", "-f", write_ramp(site, 30), *PROD, "--prove", "1h", "--wait", "1s", code=11)
        site.run("flags", "release", "-f", write_ramp(site, 80), *STAGING, "--prove", "1s", "--wait")
        site.run("flags", "import", write_ramp(site, 90), *STAGING)
        site.read("flags", "undo", FLAG, *STAGING, "--reason", "r", **developer)
        assert "staged_by" in json.loads(site.read("flags", "get", FLAG, "--output", "json"))
        site.run("flags", "undo", FLAG, *PROD)
        wait_shares(site, 10, 80)

        site.run("flags", "import", write_ramp(site, 10, staged_only=True))
        assert json.loads(site.read("flags", "get", FLAG, *STAGING, "--output", "json"))["set_aside"] == "staged_only"
        wait_shares(site, 10, 10)
        site.run("flags", "import", write_ramp(site, 10))
        site.read("flags", "delete", FLAG, *STAGING, "--reason", "r", **developer)
        wait_shares(site, 10, 10)
        site.run("flags", "set", f"{FLAG}=false")
        site.run("flags", "import", write_ramp(site, 10), *STAGING)
        wait_shares(site, 0, 10)


def test_monitor_in_staging_activates_no_switch():
    with staging.site(count=1) as site:
        for version, environment, is_active in ("2", "staging", False), ("3", "prod", True):
            port = free_port()
            metrics = {"url": f"http://127.0.0.1:{port}/metrics", "errors": 'http_requests_total{code=~"5.."}',
                       "requests": "http_requests_total"}
            failing = manifest("web", version, port, command=["/usr/bin/python3", "-c", SHOP, str(port)], metrics=metrics)
            publish(site.cluster, Archive(site.cluster.folder, failing), None, [{"stage_id": "all", "target": {"labels": {"env": environment}}}],
                    {"interval_ms": 900, "watch_ms": 5000})
            wait_for("the rollback", lambda v=version: site.prod.node.ask("GET", f"/v1/monitors/p-{v}").json().get("state") == "rolled_back")
            assert site.prod.node.ask("GET", "/v1/kill-switches/DISABLE_NEW").json()["active"] is is_active


def test_developer_is_kept_to_staging():
    with staging.site(count=1) as site:
        site.run("access", "assign", "dev@example.com", "operator", "--only", "flag:*@env=staging", "--only", "rollout:shop@env=staging")
        developer = {"AUTONOMY_TOKEN": site.cluster.security.issue(site.prod.node, "dev@example.com"), "AUTONOMY_OPERATOR": "dev@example.com"}
        with production_stays_off(site):
            site.read("flags", "set", f"{FLAG}=true", *STAGING, "--reason", "r", **developer)
            wait_values(site.staging, True)
            for words in (("flags", "set", f"{FLAG}=true"), ("flags", "set", f"{FLAG}=true", *PROD), ("flags", "release", f"{FLAG}=true"),
                          ("flags", "undo", FLAG, *PROD), ("flags", "delete", FLAG), ("kill-switch", "activate", SWITCH),
                          ("fleet", "label", "prod-0", "env=staging"), ("fleet", "restart", "shop", "--host", "prod-0"),
                          ("cluster", "set", "--environments", "env=staging,prod")):
                site.read(*words, "--reason", "r", code=4, **developer)
        lines = site.read("logs", "shop", **developer)
        assert re.findall(r"(?m)^(\S+) 1 \|.* is starting", lines) == ["staging-0"] and "doesn't cover prod-0" in lines, lines
        for words in PROD, ("--host", "prod-0"):
            assert "is starting" not in site.read("logs", "shop", *words, code=4, **developer)
        assert site.answer(Authorization=f"Bearer {developer['AUTONOMY_TOKEN']}", X_Autonomy_Operator="dev@example.com") is True


def test_adoption_after_a_restore_leaves_production_alone():
    with staging.site() as site:
        cluster, node = site.cluster, site.prod.node
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        copy = shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])
        site.run("flags", "set", f"{FLAG}=true", *STAGING)
        wait_values(site.staging, True)
        node.kill()
        shutil.rmtree(node.data)
        offline(node, "backup", "restore", copy, "--confirm")
        node.start()
        cluster.log_in_again()
        wait_for("a difference", lambda: FLAG in cli(cli_env(cluster), "fleet", "adopt", "--dry-run", check=False).stdout)
        with production_stays_off(site):
            preview = site.read("fleet", "adopt", "--dry-run")
            (command,) = re.findall(r"^ +(autonomy flags set .*)$", preview, re.M)
            site.run("fleet", "adopt")
            as_printed(cluster, command)
            wait_followed(cluster)
            assert steady(lambda: values(site.staging) == [True, True], 2)


def test_bad_declarations_and_scopes_change_nothing():
    with staging.site(count=1) as site:
        site.run("flags", "set", f"{FLAG}=true", *STAGING)
        before = site.read("flags", "list", *STAGING), site.read("flags", "list")
        for words, reason in ((("flags", "set", f"{FLAG}=true", "--labels", "env=qa"), "env=prod,staging"),
                              (("flags", "release", f"{FLAG}=true", "--labels", "env=qa"), "env=prod,staging"),
                              (("flags", "set", "DISABLE_NEW=1", *STAGING), "the whole cluster"),
                              (("alerts", "targets", "add", "qa", "http://127.0.0.1:1/", "--labels", "env=qa"), "env=prod,staging"),
                              (("cluster", "set", "--environments", "env=prod,staging,c,d,e,f,g,h,i"), "8"),
                              (("cluster", "set", "--environments", "env=prod,qa"), f"flags unset {FLAG} --labels env=staging"),
                              (("cluster", "set", "--environments", "none"), f"flags unset {FLAG} --labels env=staging")):
            assert reason in (said := site.run(*words, code=1)), said
        assert before == (site.read("flags", "list", *STAGING), site.read("flags", "list"))
        assert values(site.prod) == [False] and values(site.staging) == [True]
        site.run("flags", "unset", FLAG, *STAGING)
        site.run("cluster", "set", "--environments", "none")
        wait_values(site.staging, False)


if __name__ == "__main__":
    main(globals())
