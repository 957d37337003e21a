"""Settings, restarts, one-off commands and stopped services on a large fleet. It prints each command's CPU time, with the node's.

  LARGE_SCALE=10 AUTONOMY_BIN=build/optimised/bin tests/e2e/run test_large_services    the sizes of docs/benchmarks.md
"""
import json

from console.browser import Browser
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.released import ask
from cli.test_large import HOSTS, PATIENT, measure
from console.test_console import enter

SCOPES = HOSTS // 20
WHY = "--reason", "r"
UNDER_WAY = 11  # these hosts carry out no order


def enrol_hosts(cluster):
    node = cluster.nodes[0]
    sample = {"process": "p", "seq": 1, "version": "1", "probe_ok": True}
    workers = [{"name": f"svc{each}", "version": "1", "sample": sample} for each in range(10)]
    first = json.loads(node.ask("POST", "/v1/hosts/empty/sync", {}).body)
    seen = {key: first[key] for key in ("cluster_id", "generation", "index")}
    for number in range(HOSTS):
        body = {"incarnation": "ab", "seq": 1, "labels": {"env": "prod", "group": f"g{number % SCOPES}"}, "agent_version": "0.8.0",
                "artifacts": workers, "seen": seen}
        assert node.ask("POST", f"/v1/hosts/h{number}/sync", body).status == 200
    wait_for("all hosts on record", lambda: ask(node, "/v1/fleet?limit=1")["total"] == HOSTS + 1)


def run(cluster, *words, code=0):
    done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="60s"), *words, "--output", "json", check=False, timeout_s=600)
    assert done.returncode == code, done
    wait_for("the node's own work", lambda: not ask(cluster.nodes[0], "/v1/hosts?limit=1")["pending"], 600)
    return json.loads(done.stdout)


def run_measured(cluster, *words, code=0):
    return measure(" ".join(words), lambda: run(cluster, *words, code=code), *cluster.nodes)


def name_scope(number):
    return "svc1", "--labels", f"env=prod,group=g{number}", "--wait", "0s", *WHY


def open_changes(cluster):
    run(cluster, "cluster", "set", "--environments", "env=prod,staging", *WHY)
    enrol_hosts(cluster)
    for number in range(SCOPES):
        (run_measured if number in (0, SCOPES - 1) else run)(cluster, "settings", "set", *name_scope(number), "POOL=5", code=UNDER_WAY)


def check_console(cluster):
    with Browser() as browser:
        enter(browser, cluster.nodes[0], "incidents")
        for place, text in ("releases", "svc1"), ("artifact/svc1", "POOL"):
            measure(f"the console's page {place}", lambda place=place, text=text: browser.go(place, text), *cluster.nodes)
        assert not (faults := browser.faults()), faults


def test_commands_beside_many_open_changes():
    with Cluster(1, PATIENT, secure=False) as cluster:
        open_changes(cluster)
        for verb in "show", "history":
            assert len(run_measured(cluster, "settings", verb, "svc1")["scopes"]) == SCOPES
        assert run_measured(cluster, "status", "svc1")["hosts"]["total"] == HOSTS
        check_console(cluster)
        run_measured(cluster, "fleet", "restart", "svc2", *WHY)
        assert {row["artifact"] for row in run_measured(cluster, "fleet", "restarts", "list")} == {"svc1", "svc2"}
        assert run_measured(cluster, "run", "svc3", "job", "--labels", "env=prod", "--dry-run")["host_id"] == "h0"
        hosts = run_measured(cluster, "stop", "svc4", "--labels", "env=prod", "--dry-run")["hosts"]
        assert [host["state"] for host in hosts] == ["unordered"] * HOSTS


if __name__ == "__main__":
    main(globals())
