"""In each incident of outages.py, `status shop` shows the cause, and the command that it prints does the right thing."""
import signal
import time

from services import outages
from support.harness import Cluster, cli, cli_env, hinted_commands, main, wait_for
from support.terminal import Terminal
from agent.test_edge_fleet import fleet
from fleet.test_adoption import pack
from rollout.test_release import release, run, versions


def type_in(cluster, *words, code=0, **env):
    """Also prints a transcript."""
    done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s", **env), *words, check=False)
    print(f"$ autonomy {' '.join(words)}\n{done.stdout}{done.stderr}")
    assert done.returncode == code, done
    return done


def diagnose(shop, *causes):
    """Returns the one command that it prints, if any."""
    done = type_in(shop.cluster, "status", "shop")
    assert all(cause in " ".join(done.stdout.split()) for cause in causes), causes
    assert sum(len(line) // 81 + 1 for line in (done.stdout + done.stderr).splitlines()) <= 24, "it fits one screen"
    (command,) = hinted_commands(done.stderr) or [None]
    return command


def cure(shop, command):
    assert not shop.serves()
    type_in(shop.cluster, *command)
    wait_for("good answers from all workers", shop.serves)


def attention(shop):
    return shop.node.ask("GET", "/v1/attention").json()


def conditions(shop):
    return [row["condition"] for row in attention(shop)["items"]]


def offers_no_undo(service):
    assert not service["next"] or "undo" not in service["next"]["command"], service
    return True


def test_new_leader_shows_no_tick_for_hosts_that_it_has_not_heard():
    with fleet(2, nodes=1) as (cluster, hosts):
        def service():
            return cluster.wait_leader().ask("GET", "/v1/services/mail").json()

        release(cluster, pack(cluster, "mail", "1"))
        assert service()["health"] == "healthy"
        hosts[1].stop()
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        now = wait_for("the first host", lambda: "1 of 2 hosts has yet to answer" in ((now := service()).get("doubt") or "") and now)
        assert now["health"] == "unknown", now
        hosts[1].start()
        wait_for("the tick", lambda: service()["health"] == "healthy")


def test_switching_worker_does_not_stand_in_for_one_that_a_new_leader_has_not_heard():
    with fleet(2, nodes=1) as (cluster, hosts):
        def service():
            return cluster.wait_leader().ask("GET", "/v1/services/mail").json()

        release(cluster, pack(cluster, "mail", "1"))
        hosts[1].stop()
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        wait_for("the first host", lambda: "1 of 2 hosts has yet to answer" in (service().get("doubt") or ""))
        never_ready = {"command": ["sleep", "3000"], "probe": {"command": ["false"]}, "start_within": "10m"}
        run(cluster, "rollout", "create", "--plan-id", "p", "--artifact-file", pack(cluster, "mail", "2", worker=never_ready).path,
            "--stage", "all:nodes=web-0", "--publish")
        now = wait_for("its switch", lambda: (now := service())["hosts"]["changing"] == 1 and now)
        assert now["health"] == "unknown", now


def test_errors_after_completion():
    with outages.shop(nodes=3) as shop:
        outages.errors_after_completion(shop)
        for node in shop.cluster.nodes:  # each hears only one host
            wait_for("its copy of the pulses", lambda node=node: shop.service(node)["hosts"]["errors"] == 3)
        cure(shop, diagnose(shop, "version 2 fails", "(baseline 0 %, limit 1 %)", "after release shop-2 changed shop"))
        assert versions(shop.hosts, "shop") == ["1"] * 3
        shop.wait_until("health", lambda now: now["health"] == "healthy" and now["next"] is None)
        type_in(shop.cluster, "status", "shop")
        wait_for("the confirmed recovery", lambda: not attention(shop)["recovery_unconfirmed"], 180)
        assert not conditions(shop)
        leader = shop.cluster.wait_leader()
        leader.process.send_signal(signal.SIGSTOP)
        try:
            assert shop.service(next(node for node in shop.cluster.nodes if node is not leader))["hosts"]["serving"] == 3
        finally:
            leader.process.send_signal(signal.SIGCONT)


def test_flag_that_ends_errors_is_no_suspect():
    with outages.shop() as shop:
        release(shop.cluster, shop.pack("2"), "--wait", prove="2s")
        shop.set_flag()
        shop.set_fault("errors-2")
        time.sleep(15)  # less than an idle agent takes to report
        run(shop.cluster, "flags", "set", f"{outages.FLAG}=false")
        shop.set_fault("errors-2", False)
        offers_no_undo(shop.wait_until("the errors", lambda now: now["hosts"]["errors"] == 3))
        shop.wait_until("health", lambda now: offers_no_undo(now) and now["health"] == "healthy")


def test_new_leader_does_not_suspect_a_mitigation():
    with outages.shop(nodes=3) as shop:
        shop.set_fault("errors-1")
        shop.wait_until("the errors", lambda now: now["hosts"]["errors"] == 3 and now["versions"][0]["signals"][0]["value"] > 3000)
        shop.set_flag()
        leader = shop.cluster.wait_leader()
        run(shop.cluster, "ha", "failover", "trigger")
        wait_for("another leader", lambda: shop.cluster.wait_leader() is not leader)
        offers_no_undo(shop.wait_until("the errors again", lambda now: now["hosts"]["errors"] == 3 and not now["doubt"]))


def test_errors_that_outlast_an_undo():
    with outages.shop() as shop:
        for version in "23":
            release(shop.cluster, shop.pack(version), "--wait", prove="2s")
        for version in "234":
            shop.set_fault(f"errors-{version}")
        run(shop.cluster, "rollout", "undo", "shop", "--wait")
        assert "after the rollback of shop 3" in type_in(shop.cluster, "status").stdout or conditions(shop)
        now = shop.wait_until("a verdict", lambda now: now["hosts"]["errors"] == 3 or now["health"] == "healthy")
        assert now["health"] == "degraded" and offers_no_undo(now) and "after a rollback" in now["suspect"]["text"], now
        wait_for("the leader's verdict", lambda: not attention(shop)["recovery_unconfirmed"], 180)
        assert "shop 3 was rolled back, but" in type_in(shop.cluster, "status").stdout and offers_no_undo(shop.service())
        release(shop.cluster, shop.pack("4"), "--wait", prove="2s")  # its baseline has these errors
        now = shop.wait_until("a verdict", lambda now: now["health"] != "unknown")
        assert now["health"] == "degraded" and offers_no_undo(now), now


def test_repeated_rollback_leaves_a_completed_environment_alone():
    with outages.shop(host_count=1) as shop:
        release(shop.cluster, shop.pack("2"), "--labels", "region=eu", "--wait", prove="2s")
        (command,) = hinted_commands(run(shop.cluster, "rollout", "recover", "shop", "--strategy", "rollback", code=1))
        assert "shop-2" in type_in(shop.cluster, *command).stdout and "web-0" in type_in(shop.cluster, "rollout", "hosts", "shop").stdout
        assert shop.node.ask("GET", "/v1/rollouts/shop-2").json()["phase"] == "completed"


def test_failing_canary():
    with outages.shop() as shop:
        outages.failing_canary(shop)
        assert conditions(shop) == ["errors", "failing"]
        assert "healthy (" not in cli(cli_env(shop.cluster), "rollout", "status", "shop").stdout
        cure(shop, diagnose(shop, "version 2 fails", "Version 1: 2 of 2 serving", "after release shop-2 changed shop"))
        assert versions(shop.hosts, "shop") == ["1"] * 3


def test_flag_that_crashes_workers():
    with outages.shop() as shop:
        outages.flag_crashes_workers(shop)
        wait_for("three exits", lambda: conditions(shop) == ["crashing"])
        assert "see: autonomy status shop" in type_in(shop.cluster, "status").stdout
        assert shop.node.ask("GET", "/v1/rollouts/shop-1").json()["condition"] == "workers_down"
        cure(shop, diagnose(shop, "serves on 0 of 3 hosts", "set NEW_CART", outages.CRASH_LINE))
        shop.wait_until("health", lambda now: now["health"] == "healthy")
        assert not conditions(shop) and shop.node.ask("GET", "/v1/rollouts/shop-1").json()["condition"] == "completed"
        assert not shop.node.ask("GET", "/v1/fleet?state=failing").json()["items"]
        type_in(shop.cluster, "status", "shop")


def test_database_outage():
    with outages.shop(secure=True) as shop:
        outages.database_outage(shop)
        command = diagnose(shop, "serves on 0 of 3 hosts", "hosts without it fail too", outages.DATABASE_LINE)
        assert shop.service()["suspect"] is None and command in (None, ["rollout", "status", "shop-2"])  # once its monitor has noticed
        with Terminal(["fleet", "describe", "web-2"], cli_env(shop.cluster, AUTONOMY_TIMEOUT="30s")) as terminal:
            terminal.wait_for(outages.DATABASE_LINE)
        for who, sees, *role in (("vic", False, "viewer"), ("sam", False, "operator", "--only", "rollout:search"),
                                 ("eve", False, "operator", "--only", "rollout:shop@env=staging"),
                                 ("sue", True, "operator", "--only", "rollout:shop")):
            run(shop.cluster, "access", "assign", who, *role)
            env = cli_env(shop.cluster, AUTONOMY_TOKEN=shop.cluster.security.issue(shop.node, who), AUTONOMY_OPERATOR=who)
            assert (outages.DATABASE_LINE in cli(env, "status", "shop", "--output", "json").stdout) == sees, who
        shop.set_fault("database", False)
        wait_for("good answers from all workers", shop.serves)
        assert sorted(versions(shop.hosts, "shop")) == ["1", "1", "2"]


def test_bad_flag_without_a_quorum():
    with outages.shop(nodes=3) as shop:
        outages.bad_flag_without_quorum(shop)
        cure(shop, diagnose(shop, "serves on 0 of 3 hosts", "no quorum", "set NEW_CART", outages.CRASH_LINE))
        assert shop.wait_until("three serving hosts", lambda now: now["hosts"]["healthy"] == 3)["health"] == "unknown"
        assert diagnose(shop, "serves on 3 of 3 hosts") == ["cluster", "status"]


def test_healthy_release_says_what_it_waits_for():
    with outages.shop() as shop:
        shop.start_canary()
        canary = versions(shop.hosts, "shop").index("2")
        shop.wait_until("the trial", lambda now: now["release"]["detail"].startswith(f"web-{canary} must stay healthy for"))
        assert diagnose(shop, "serves on 3 of 3 hosts.") == ["rollout", "status", "shop-2"]
        assert "shop 2 is on its way" in type_in(shop.cluster, "status").stdout
        run(shop.cluster, "rollout", "undo", "shop-2", "--wait")
        assert versions(shop.hosts, "shop") == ["1"] * 3


def test_verbs_take_an_artifact_and_guesses_lead_somewhere():
    with Cluster(nodes=1) as cluster:
        def create(plan_id, *more):
            run(cluster, "rollout", "create", "--plan-id", plan_id, "--artifact", "shop", "--artifact-version", plan_id,
                "--stage", "all:100%:manual", *more)

        def phase(plan_id):
            return cluster.nodes[0].ask("GET", f"/v1/rollouts/{plan_id}").json()["phase"]

        cluster.make_people_admins()
        create("one")
        for verb, after in ("publish", "active"), ("pause", "paused"), ("hosts", "paused"), ("resume", "active"):
            type_in(cluster, "rollout", verb, "shop")
            assert phase("one") == after
        type_in(cluster, "rollout", "pause", "--plan-id", "shop", code=1)
        create("two", "--publish")
        choices = hinted_commands(type_in(cluster, "rollout", "pause", "shop", code=1).stderr)
        assert choices == [["rollout", "pause", "one"], ["rollout", "pause", "two"]] and phase("one") == phase("two") == "active"
        assert "autonomy fleet status" in type_in(cluster, "status", "shpo", code=1).stderr

        for word in "releases", "history":
            assert "two" in type_in(cluster, word).stdout and "two" in type_in(cluster, word, "shop").stdout
        assert hinted_commands(type_in(cluster, "rollback", "shop", code=2).stderr) == [["rollout", "undo", "shop", "--reason", "REASON"]]
        for guess in "changes", "changes shop", "freeze shop":
            commands = hinted_commands(type_in(cluster, *guess.split(), code=2).stderr.replace("ARTIFACT", "shop"))
            assert commands and all(type_in(cluster, *command).stdout for command in commands)
        assert "freezes releases of shop" in type_in(cluster, "status").stdout


if __name__ == "__main__":
    main(globals())
