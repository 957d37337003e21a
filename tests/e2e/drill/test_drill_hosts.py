"""Which hosts fail a drill or a probe, and how a drill spares releases."""
import signal

from support.harness import Cluster, cli, cli_env, main, wait_for
from support.edge import Host
from agent.test_edge_fleet import enrol
from cluster.test_sick_nodes import conditions
from drill.test_drills import FAILED, PATIENT, STOPPED, begin_long_fault, define_cart, drill, in_background


def change(cluster, path, body):
    answer = cluster.client().change("POST", path, body)
    assert answer.status in (200, 201), answer


def test_host_that_misses_the_switch_fails_drills_and_probes():
    with Cluster(3, "drills: on\n") as cluster:
        env, home = cli_env(cluster), cluster.nodes[2]
        define_cart(env)
        cluster.make_people_admins()
        token = enrol(cluster, "web-1")
        cluster.wait_equal()
        with Host([home.url], listed_urls_only=True, **token) as host:
            file = host.state / "flags.json"
            wait_for("the host", lambda: file.exists() and home.look("/v1/hosts/web-1"))
            said = drill(env, "--fault", "unplug", "--node", home.name, "--for", "1s", *PATIENT, "--reason", "test", code=FAILED)
            assert "didn't reach host web-1 while the fault lasted" in said, said
            assert "reached 1 host within" in drill(env, *PATIENT, "--reason", "test")
            wait_for("the failure to stay", lambda: ("cluster/drill", "drill_failed") in conditions(home))

            cli(env, "kill-switch", "define", "STOP", "--flags", "cart")
            begin_long_fault(env, home, "unplug")
            cli(env, "kill-switch", "activate", "STOP", "--reason", "test")
            wait_for("a real switch to end the fault, and arrive", lambda: '"killSwitch":"STOP"' in file.read_text())
            cluster.wait_equal()

            home.kill(signal.SIGSTOP)
            cluster.client().change("PUT", "/v1/flags/SANDBOX_MODE", {"value": "none", "reason": "waits for a leader"})
            ended = cli(env, "cluster", "probe", "--for", "1s", *PATIENT[:2], "--max-switch", "2s", check=False)
            assert ended.returncode == FAILED and "the test switch didn't reach" in ended.stdout, ended
            home.kill(signal.SIGCONT)
            cli(env, "cluster", "probe", "--for", "1s", *PATIENT[:4])

            file.unlink()
            file.mkdir()
            ended = cli(env, "cluster", "probe", "--for", "1s", *PATIENT[:2], "--max-switch", "2s", check=False)
            assert ended.returncode == FAILED and "the test switch didn't reach" in ended.stdout, ended


def test_probe_tests_the_switch_when_a_node_fails():
    def read_activation():
        return first.ask("POST", "/v1/ha/probes/reach", {}).json()["test_switch"]
    with Cluster(3) as cluster, in_background(cli_env(cluster), "probe", "--for", "25s", *PATIENT[:4]):  # one regular test
        first = cluster.nodes[0]
        before = wait_for("the first test", read_activation)
        cluster.nodes[2].kill(signal.SIGSTOP)
        wait_for("another test", lambda: read_activation() > before)


def test_absent_host_is_left_out_and_releases_come_first():
    with Cluster(3, "drills: on\n") as cluster:
        env = cli_env(cluster)
        change(cluster, "/v1/hosts/gone/sync", {"agent_version": "0.7.0"})
        wait_for("its record", lambda: cluster.nodes[0].look("/v1/hosts/gone"))
        said = drill(env, *PATIENT, "--reason", "test")
        assert "not tested on any host" in said and "left out 1 host" in said, said
        cluster.wait_equal()
        begin_long_fault(env, cluster.nodes[2], "unplug")
        for name, more in {"timed": {"stages": [{"stage_id": "all", "deadline_seconds": 600}]},
                           "watched": {"stages": [{"stage_id": "all"}], "monitor": {"watch_ms": 600000}}}.items():
            change(cluster, "/v1/rollouts", {"plan_id": name, "artifact": {"name": name, "version": "2"}, "publish": True, **more})
            assert "release timed is watching" in drill(env, "--show", "2", code=STOPPED)
            assert f"release {name} is watching" in drill(env, "--fault", "freeze", "--dry-run", code=1)
            change(cluster, f"/v1/rollouts/{name}/pause", {"reason": "test"})
        wait_for("paused rollouts to allow it",
                 lambda: cli(env, "cluster", "drill", "--fault", "freeze", "--dry-run", check=False).returncode == 0)


main(globals())
