"""Promotions, resets and new hosts, with real agents and security on. What a worker has is read from its process."""
import contextlib
import json
import socket
import tarfile
import urllib.request

from support.edge import Archive, Host, add_file, steady
from support.harness import cli, cli_env, main, wait_for
from services.redis_shop import environment_of
from agent.test_edge_fleet import enrol
from fleet.test_secret_scopes import PROD, open_site
from rollout.test_release import release, versions
from rollout.test_why import add_person

FLAG_PORT = 7479
READER = b"""import json, os, sys, time, urllib.request
while True:
    question = urllib.request.Request(os.environ["EDGED_FLAGS_URL"] + "/ofrep/v1/evaluate/flags/FATAL", b'{"context": {}}',
                                      {"Content-Type": "application/json"})
    if json.load(urllib.request.urlopen(question))["value"]:
        sys.exit(1)
    time.sleep(0.2)
"""


def add_plain_host(site, name):
    """Its file says nothing of flags."""
    host = site.stack.enter_context(Host([site.cluster.nodes[0].url], name=name, flags={"listen": None}, limits={"crash_seconds": 1},
                                         **enrol(site.cluster, name)))
    wait_for("the host on record", lambda: site.describe(name).status == 200)
    return host


def test_promotion_stays_at_home():
    with open_site() as site:
        site.declare("env=prod,staging")
        database, web, staging = (site.add_host(*host) for host in (("db-1", "env=prod,role=db"), ("web-1", "env=prod,role=web"),
                                                                    ("web-2", "env=staging,role=web")))
        assert "--labels or --all-hosts" in site.release("1", code=1)
        site.release("1", "--labels", "env=prod,role=web", "--wait")
        site.release("2", "--labels", "env=staging,role=web", "--wait")
        promotion = "release", "shop", "--version", "2", "--prove", "1s", "--wait"
        assert "--labels env=prod,role=web" in site.run(*promotion, *PROD, code=1)
        site.run(*promotion, code=1)
        assert versions([database, web, staging], "shop") == [None, "1", "2"]
        for _ in range(2):  # a job that is retried
            site.run(*promotion, "--labels", "env=prod,role=web")
        assert versions([database, web], "shop") == [None, "2"]
        site.run(*promotion, *PROD, "--despite", "scope")
        assert versions([database], "shop") == ["2"]


def test_next_region_keeps_the_labels_of_its_environment():
    with open_site() as site:
        site.declare("env=prod,staging")
        hosts = [site.add_host(*host) for host in (("try-1", "env=staging"), ("web-eu", "env=prod,region=eu,role=web"),
                                                   ("web-us", "env=prod,region=us,role=web"), ("db-us", "env=prod,region=us,role=db"))]
        for labels, code in (("env=staging", 0), ("env=prod,role=web,region=eu", 0), ("env=prod,region=us", 1),
                             ("env=prod,role=web,region=us", 0)):
            site.release("1", "--labels", labels, "--wait", code=code)
        assert versions(hosts, "shop") == ["1", "1", "1", None]


def test_only_an_admin_resets_a_switch_alone():
    def run_as(person, *words):
        return cli(cli_env(site.cluster, AUTONOMY_TIMEOUT="30s", LEAD_TOKEN="", **person), "kill-switch", *words, check=False)

    def is_active():
        return site.cluster.wait_leader().ask("GET", "/v1/kill-switches/DISABLE_NEW").json()["active"]
    with open_site() as site:
        operator = add_person(site.cluster, "olga", "operator")
        request = "reset", "DISABLE_NEW", "--reason", "fixed", "--root-cause", "a leak"
        site.run("kill-switch", "activate", "DISABLE_NEW")
        run_as(operator, *request, "--approver", "made-up@example.com")
        assert run_as(operator, "approve", "DISABLE_NEW", "--despite", "approver").returncode != 0 and is_active()
        assert "kill-switch approve" in run_as({}, *request).stderr
        assert "--despite approver" in run_as({}, "approve", "DISABLE_NEW").stderr and is_active()
        assert run_as({}, "approve", "DISABLE_NEW", "--despite", "approver").returncode == 0 and not is_active()
        trail = site.read("audit", "query", "--resource", "DISABLE_NEW", "--output", "json")
        assert "approved alone" in trail and "made-up" not in trail, trail


def test_fresh_canary_catches_a_fatal_flag():
    with open_site() as site:
        host = add_plain_host(site, "web-1")
        site.run("flags", "define", "FATAL", "bool", "--default", "false", "--safe", "false")
        wait_for("the flag on the host", lambda: host.ask("/ofrep/v1/evaluate/flags/FATAL", {"context": {}})[0] == 200)
        about = {"name": "shop", "version": "1", "worker": {"command": ["python3", "-S", "reader.py"]}}
        release(site.cluster, Archive(host.folder, about, lambda tar: add_file(tar, "reader.py", READER)), "--wait")
        assert [environment_of(host)[f"EDGED_{name}"] for name in ("HOST", "LABELS")] == ["web-1", "region=eu"]
        site.run("flags", "release", "FATAL=true", "--prove", "20s", "--wait", code=8)
        site.run("fleet", "label", "web-1", "role=web")
        site.run("fleet", "restart", "shop", "--healthy-for", "1s", "--wait")
        assert environment_of(host)["EDGED_LABELS"] == "region=eu,role=web"
        host.stop()
        host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "flags": {"listen": "127.0.0.1:7480"}}))
        host.start()
        wait_for("the new address", lambda: environment_of(host).get("EDGED_FLAGS_URL") == "http://127.0.0.1:7480")  # the old worker exits


def test_taken_flag_port_stops_nothing():
    with open_site() as site:
        with socket.create_server(("127.0.0.1", FLAG_PORT)):
            host = add_plain_host(site, "web-1")
            site.release("1", "--wait")
            assert "web-1" in wait_for("the warning", lambda: site.condition("flag_port_taken"))
            assert "no host" in site.run("flags", "release", "PROMPT_MODE=full", code=1)
        worker = host.processes()
        host.stop()
        host.start()
        wait_for("the warning's end", lambda: not site.condition("flag_port_taken"))
        with contextlib.closing(urllib.request.urlopen(f"http://127.0.0.1:{FLAG_PORT}/ofrep/v1/evaluate/flags", b'{"context": {}}')) as answer:
            assert answer.status == 200 and steady(lambda: host.processes() == worker)


def test_build_with_a_version_and_its_own_path():
    with open_site() as site:
        host, folder = site.add_host("web-1", "env=prod"), site.cluster.folder / "shop"
        (folder / "bin").mkdir(parents=True)
        (folder / "bin/python3").write_text("#!/bin/sh\nOWN=yes exec sleep 600\n")
        (folder / "bin/python3").chmod(0o755)
        (folder / "artifact.yaml").write_text("name: shop\nversion: ${VERSION}\nworker:\n  command: [python3]\n  stop_after: 1s\n"
                                              "  environment: {PATH: 'bin:/usr/bin', RATIO: 2.40, ZIP: 007}\n")
        build = "artifact", "build", str(folder), "--archive", str(site.cluster.folder / "shop.tar.gz")
        refusal = cli(cli_env(site.cluster), *build, check=False)
        assert refusal.returncode == 1 and "--version" in refusal.stderr, refusal
        assert json.loads(site.read(*build, "--version", "1.10", "--output", "json"))["version"] == "1.10"
        with tarfile.open(build[-1]) as tar:
            assert tar.getnames().count("artifact.yaml") == 1
        site.run("release", build[-1], "--prove", "1s", "--wait")
        assert [environment_of(host)[name] for name in ("OWN", "EDGED_VERSION", "RATIO", "ZIP")] == ["yes", "1.10", "2.40", "007"]


def test_failing_undrain_shows_its_output():
    with open_site() as site:
        host = site.add_host("web-1", "env=prod")
        hook = ["sh", "-c", '[ ! -e "$EDGED_DATA/broken" ] || { echo the balancer refuses; exit 1; }']
        about = {"name": "shop", "version": "1", "worker": {"command": ["sleep", "600"]}, "drain": ["true"], "undrain": hook}
        release(site.cluster, Archive(host.folder, about), "--wait")
        site.run("fleet", "drain", "web-1", "--despite", "down", "--wait")
        (host.artifact("shop") / "data/broken").touch()
        ended = cli(cli_env(site.cluster), "fleet", "undrain", "web-1", "--wait", "10s", "--reason", "r", check=False)
        assert ended.returncode in (9, 11) and "the balancer refuses" in ended.stdout, ended
        (host.artifact("shop") / "data/broken").unlink()
        wait_for("the failure's end", lambda: "drain_failure" not in site.describe("web-1").json()["artifacts"][0])


def test_tab_completes_every_page_with_security_on():
    with open_site() as site:
        flag = {"state": "ENABLED", "variants": {"off": False}, "defaultVariant": "off"}
        keys = [f"flag-{number:04}" for number in range(1100)]
        (site.cluster.folder / "flags.json").write_text(json.dumps({"flags": dict.fromkeys(keys, flag)}))
        site.run("flags", "import", site.cluster.folder / "flags.json")
        assert wait_for("a name of the last page", lambda: site.read("--complete", "bash", "autonomy flags get flag-1099").split()) == keys[-1:]


if __name__ == "__main__":
    main(globals())
