"""All views, waits and alerts give one answer to "does this host serve?". The truth comes from the workers and their machines."""
import concurrent.futures
import contextlib
import signal
import time

from services import outages
from support.harness import cli, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from attention.test_service_status import attention, conditions, offers_no_undo, type_in
from fleet.test_adoption import pack
from rollout.test_release import release, run, set_limits, versions
from trail.test_outage_alerts import BEGAN, Chat


def pack_mail(cluster, version, **more):
    """On one host, the file `sick` fails its probe, and `crash` keeps it from running."""
    worker = {"command": ["sh", "-c", 'until [ -e "$EDGED_DATA/crash" ]; do sleep 0.3; done; exit 1'], "stop_after": "1s",
              "probe": {"command": ["sh", "-c", 'test ! -e "$EDGED_DATA/sick"'], "every": "1s"}, **more}
    return pack(cluster, "mail", version, worker=worker)


def fault(host, name, artifact="mail"):
    return host.artifact(artifact) / "data" / name


def read(node, path):
    return node.ask("GET", f"{path}{'&' if '?' in path else '?'}consistency=stale").json()


def wait_for_verdicts(node, wanted, artifact="mail"):
    """Until `fleet list`, its filter, `status ARTIFACT`, the console's tiles and `status` all say so."""
    unwell = {f"web-{i}": verdict for i, verdict in enumerate(wanted) if verdict != "healthy"}

    def agree():
        rows = " ".join(row["text"] for row in read(node, "/v1/attention")["items"] if row["id"].startswith("hosts/") and row["rank"] == "harm")
        return ([host["artifacts"][0].get("verdict") for host in read(node, "/v1/hosts")["items"]] == wanted
                and {host["host_id"] for host in read(node, "/v1/hosts?troubled=true")["items"]} == set(unwell)
                and {host["host_id"]: host["state"] for host in read(node, f"/v1/services/{artifact}")["sick"]} == unwell
                and {row["host"]["host_id"] for row in read(node, "/v1/fleet")["items"] if row["state"] != "settled"} == set(unwell)
                and all((f"web-{i}" in rows) == (f"web-{i}" in unwell) for i in range(len(wanted))))

    wait_for(f"all views to say {wanted}", agree, 180)


@contextlib.contextmanager
def dead(host):
    """As with a machine that has lost power, its connections stay open."""
    host.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        host.process.send_signal(signal.SIGCONT)


def test_host_that_fails_requests_is_a_problem_and_hides_no_other():
    with outages.shop(nodes=3) as shop:
        chat = Chat(shop)
        fault(shop.hosts[0], "errors-1", "shop").touch()
        for node in shop.cluster.nodes:
            wait_for_verdicts(node, ["errors", "healthy", "healthy"], "shop")
        assert not shop.serves() and conditions(shop) == ["failing"]
        page = chat.wait_text("[critical]")
        assert page.count("%") == 1 and "web-0" in page, page
        for count, host in enumerate(shop.hosts[1:], 2):  # the third doesn't double the outage
            fault(host, "database", "shop").touch()
            wait_for("another alert", lambda count=count: chat.kinds().count(BEGAN) == count, 120)


def test_errors_after_an_ordinary_plan_are_a_problem():
    with outages.shop() as shop:
        shop.set_fault("errors-2")
        run(shop.cluster, "rollout", "create", "--artifact-file", shop.pack("2").path, "--stage", "all:100%", "--publish", "--wait")
        wait_for_verdicts(shop.node, ["errors"] * 3, "shop")
        assert not shop.serves() and attention(shop)["verdict"] == "1 problem"


def test_repeated_release_names_hosts_that_are_down_and_fails_if_none_serves():
    with fleet(2, nodes=1) as (cluster, hosts):
        archive = pack_mail(cluster, "1")
        release(cluster, archive, "--wait")
        fault(hosts[0], "sick").touch()
        wait_for_verdicts(cluster.nodes[0], ["down", "healthy"])
        assert "web-0 (not serving)" in release(cluster, archive, "--wait")
        fault(hosts[1], "sick").touch()
        wait_for_verdicts(cluster.nodes[0], ["down", "down"])
        assert "doesn't serve on web-0, web-1" in release(cluster, archive, "--wait", code=9)
        for i, host in enumerate(hosts):
            host.stop()
            run(cluster, "fleet", "remove", f"web-{i}")
        assert "no host runs its version" in release(cluster, archive, "--wait", code=9)


def test_wait_for_an_old_restart_fails_if_none_serves():
    with fleet(1, nodes=1) as (cluster, hosts):
        set_limits(hosts[0], crash_seconds=1)
        release(cluster, pack_mail(cluster, "1"), "--wait")
        run(cluster, "fleet", "restart", "mail", "--wait")
        fault(hosts[0], "sick").touch()
        wait_for_verdicts(cluster.nodes[0], ["down"])
        assert "serves on 0 of 1 host" in type_in(cluster, "wait", "restart", "mail", code=9).stderr


def test_outage_after_a_canarys_return_blames_neither_version():
    with fleet(1, nodes=1) as (cluster, hosts):
        for version in "12":
            release(cluster, pack_mail(cluster, version), "--wait")
        release(cluster, pack(cluster, "mail", "3", works=False), "--despite", "unchecked", "--wait", code=8)
        fault(hosts[0], "sick").touch()
        wait_for_verdicts(cluster.nodes[0], ["down"])
        service, (row,) = read(cluster.nodes[0], "/v1/services/mail"), read(cluster.nodes[0], "/v1/attention")["items"]
        assert offers_no_undo(service) and "mail-2" not in row.get("suspects", ""), row
        assert "probe" in service["sick"][0]["reason"] and "probe" in row["detail"], (service, row)


def test_wait_sees_that_a_crashed_worker_has_recovered():
    with fleet(1, nodes=1) as (cluster, hosts):
        set_limits(hosts[0], crash_seconds=1)
        run(cluster, "rollout", "create", "--plan-id", "p", "--artifact-file", pack_mail(cluster, "1").path,
            "--stage", "all:100%:health:healthy=5s", "--publish", "--wait")
        fault(hosts[0], "crash").touch()
        wait_for("the crashes", lambda: [row["condition"] for row in read(cluster.nodes[0], "/v1/attention")["items"]] == ["crashing"])
        fault(hosts[0], "crash").unlink()
        type_in(cluster, "wait", "plan", "p", "--timeout", "0s", code=11)
        wait_for_verdicts(cluster.nodes[0], ["healthy"])
        type_in(cluster, "wait", "plan", "p", "--timeout", "30s")


def test_worker_that_recovers_without_a_quorum_stays_healthy():
    with fleet(1) as (cluster, hosts):
        release(cluster, pack_mail(cluster, "1"), "--wait")
        fault(hosts[0], "sick").touch()
        wait_for_verdicts(cluster.nodes[0], ["down"])
        for node in cluster.nodes[1:]:
            node.kill()
        fault(hosts[0], "sick").unlink()
        wait_for_verdicts(cluster.nodes[0], ["healthy"])
        for _ in range(55):  # until the node has forgotten the trouble
            assert read(cluster.nodes[0], "/v1/services/mail")["hosts"]["healthy"] == 1
            time.sleep(1)


def test_dead_machine_fails_an_undo_and_loses_its_tick_before_the_log_knows():
    with fleet(3) as (cluster, hosts):
        for version in "12":
            release(cluster, pack_mail(cluster, version), "--wait")
        undo = ("rollout", "undo", "mail", "--version", "2", "--wait")
        run(cluster, *undo)
        with dead(hosts[1]):
            assert "web-1 (" in run(cluster, *undo, code=9)
            for node in cluster.nodes:
                wait_for_verdicts(node, ["healthy", "silent", "healthy"])
            assert read(cluster.nodes[0], "/v1/services/mail")["health"] == "unknown"
            assert read(cluster.nodes[0], "/v1/settled")["silent_hosts"] == 0
        run(cluster, *undo)


def test_frozen_follower_does_not_fail_a_wait_for_its_hosts():
    with fleet(3) as (cluster, _):
        for version in "12":
            release(cluster, pack_mail(cluster, version), "--wait")
        undo = ("rollout", "undo", "mail", "--version", "2", "--wait", "--orchestrator-url", cluster.wait_leader().url)
        run(cluster, *undo)
        with dead(next(node for node in cluster.nodes if node is not cluster.wait_leader())):
            assert "Not finished" not in run(cluster, *undo)


def test_start_that_hangs_loses_its_tick():
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, pack_mail(cluster, "1"), "--wait")
        release(cluster, pack_mail(cluster, "2", probe={"command": ["false"]}, start_within="10m"), "--wait", "1s", code=11)
        now = wait_for("the late start", lambda: (now := read(cluster.nodes[0], "/v1/services/mail"))["sick"] and now, 180)
        assert (now["health"], now["sick"][0]["reason"]) == ("unknown", "it hasn't come up yet"), now
        run(cluster, "rollout", "undo", "mail", "--version", "2", "--wait")
        assert versions(hosts, "mail") == ["1", "1"] and all(host.processes() for host in hosts)


def test_old_report_does_not_end_the_wait_for_a_rollback():
    """The test delivers what a thawed node would: a report from before the release, which nothing shows to be old."""
    with fleet(1) as (cluster, hosts):
        for version in "12":
            release(cluster, pack_mail(cluster, version), "--wait")
        with dead(hosts[0]):
            run(cluster, "rollout", "undo", "mail", "--pace", "immediate")
            for node in cluster.nodes:
                node.ask("POST", "/v1/hosts/web-0/sync", {"artifacts": [{"name": "mail", "version": "1"}]})
            wait_for("the misled plan", lambda: read(cluster.nodes[0], "/v1/rollouts/mail-2")["outcome"] == "rolled_back")
            assert "web-0 (" in run(cluster, "rollout", "undo", "mail", "--version", "2", "--wait", code=9)
            assert versions(hosts, "mail") == ["2"]


def test_new_leader_knows_its_hosts_without_a_grace_period():
    """With this setting, a leader puts no silence on record for five days."""
    with fleet(3, extra="fleet: {stale_after: 24h}\n") as (cluster, _):
        def know_all(nodes):
            return all("3 of 3 hosts answer" in read(node, "/v1/attention")["basis"] for node in nodes)

        wait_for("the new cluster's verdict", lambda: know_all(cluster.nodes))
        leader = cluster.wait_leader()
        leader.kill()
        wait_for("another leader", lambda: cluster.wait_leader() is not leader)
        wait_for("its verdict", lambda: know_all(node for node in cluster.nodes if node is not leader))


def test_hundred_waits_add_no_log_entries():
    with fleet(3) as (cluster, _):
        release(cluster, pack_mail(cluster, "1"), "--wait")
        type_in(cluster, "wait", "settled")
        leader, env = cluster.wait_leader(), cli_env(cluster, AUTONOMY_TIMEOUT="60s")

        def index():
            return leader.ask("GET", "/v1/hosts").headers["X-Autonomy-Index"]

        before = wait_for("a quiet log", lambda: (first := index(), time.sleep(3))[0] == index() and first)
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            waits = list(pool.map(lambda _: cli(env, "wait", "plan", "mail-1", timeout_s=180), range(100)))
        assert all("web-" not in done.stdout for done in waits) and index() == before


if __name__ == "__main__":
    main(globals())
