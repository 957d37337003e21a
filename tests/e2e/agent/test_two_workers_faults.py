"""With `ports`: agents that die, proxies that restart, hosts that reboot, and the switches that must stop first."""
import os
import signal
import socket

from support.edge import edgectl
from support.harness import main, wait_for
from agent.two_sides import COMPARE, count_failures, list_versions, shop


def slow(name, *command):
    """A hook that says when it runs, and then takes a while."""
    return ["sh", "-c", f'touch "${{ROUTES}}/{name}"; sleep 1; exec "$@"', "sh", *command]


def release_among_kills(own, version, marks):
    """An agent gives a version up once it has been killed three times during that switch."""
    site, about = own.sites[0], own.pack(version).about
    worker = {"command": slow(f"start-{version}", *about["worker"]["command"]), "keep_warm": "4s"}
    own.release(version, "--wait", "0s", worker=worker, before=slow(f"before-{version}", "true"), compare=slow(f"compare-{version}", *COMPARE),
                undrain=slow(f"undrain-{version}", *about["undrain"]), code=11)
    for mark in marks:
        wait_for(mark, (site.routes / f"{mark}-{version}").exists)
        site.host.kill()
        site.host.start()
    wait_for(f"version {version}", lambda: site.now().version == version)
    assert site.count_workers() == 2
    site.host.kill()
    site.host.start()
    wait_for("the release", lambda: "completed" in own.read("rollout", "history", "shop").splitlines()[1])
    wait_for("one worker", lambda: site.count_workers() == 1)


def test_the_agent_is_killed_in_each_state():
    with shop(worker={"keep_warm": "1s"}) as own, own.sites[0].clients() as answers:
        release_among_kills(own, "2", ("before", "start"))
        release_among_kills(own, "3", ("compare", "undrain"))
    assert count_failures(answers) == 0 and list_versions(answers) == ["1", "2", "3"]


def restart_proxy_and_host(kind):
    with shop(kind) as own:
        site = own.sites[0]
        rare_probe = {"http": "http://127.0.0.1:${EDGED_PORT}/health", "every": "5s"}  # the undo comes between two of them
        own.release("2", worker={"probe": rare_probe, "environment": {"START_MS": "1500"}})
        site.proxy.send_signal(signal.SIGKILL)
        site.proxy.wait()
        site.start_proxy()
        assert site.now().version == "2"
        site.host.clean()
        site.host.start()
        wait_for("the reboot", lambda: site.now().version == "2")
        assert site.count_workers() == 1
        with site.clients() as answers:
            own.undo("2")
        assert count_failures(answers) == 0 and answers[-1].version == "1"


def test_haproxy_restarts_and_the_host_reboots():
    restart_proxy_and_host("haproxy")


def test_nginx_restarts_and_the_host_reboots():
    restart_proxy_and_host("nginx")


def test_a_lost_journal_keeps_the_users_on_their_worker():
    with shop() as own:
        site = own.sites[0]
        own.release("2")
        with site.clients() as answers:
            site.host.kill()
            (site.host.artifact("shop") / "journal").write_bytes(b"damaged")
            site.host.start()
            site.host.wait_well("shop")
        assert len({answer[1:] for answer in answers}) == 1 and answers[0].version == "2"


def test_three_hosts_keep_their_budget():
    with shop(hosts=3) as own, own.sites[0].clients() as a, own.sites[1].clients() as b, own.sites[2].clients() as c:
        note = ["sh", "-c", 'date +%s%N >"${ROUTES}/began"; sleep 1']
        own.release("2", before=note)
        began = sorted(int((site.routes / "began").read_text()) for site in own.sites)
        assert all(later - earlier > 1e9 for earlier, later in zip(began, began[1:]))
        own.undo("2")
        assert [site.now().version for site in own.sites] == ["1"] * 3
    assert count_failures(a + b + c) == 0


def test_what_stops_first_says_so():
    with shop() as own:
        site = own.sites[0]

        def expect(version, why):
            assert site.now().version == version and site.count_workers() == 1
            assert why in edgectl(site.host, "status") and why in own.row()["stopped_first"]

        own.release("2")
        own.release("3", has_ports=False)
        expect("3", "same `ports`")
        own.release("4")
        expect("4", "same `ports`")
        own.release("5")
        assert "stops its worker first" in own.release("6", "--dry-run", no_rollback=True)
        own.release("6", no_rollback=True)
        expect("6", "no_rollback")


def test_a_taken_port_and_a_broken_hook_cost_no_request():
    with shop() as own, own.sites[0].clients() as answers:
        site = own.sites[0]
        with socket.create_server(("127.0.0.1", site.ports[1])):
            assert "another program listens" in own.release("2", code=8)
        (site.routes / "edged.sock").unlink()
        site.host.kill()
        site.host.start()
        wait_for("the hook's failure", lambda: "undrain" in (site.host.about("shop")["why"] or ""))
        own.run("release", own.pack("3", fault="sick", worker={"start_within": "2s"}).path, "--prove", "1s", "--wait", "0s", code=11)
        site.host.wait_logged("version 3 failed to start")
    assert count_failures(answers) == 0 and list_versions(answers) == ["1"]


def test_a_fix_reaches_a_frozen_worker():
    with shop() as own:
        os.kill(int(own.sites[0].now().pid), signal.SIGSTOP)
        wait_for("the hang", lambda: not own.sites[0].host.about("shop")["well"])
        own.release("2")
        assert own.sites[0].now().version == "2"


def test_maintenance_stops_both():
    with shop() as own:
        site = own.sites[0]
        own.release("2")
        own.run("fleet", "drain", "web-0", "--despite", "down", "--wait")
        assert site.count_workers() == 0
        own.run("fleet", "undrain", "web-0", "--wait")
        assert site.now().version == "2" and site.count_workers() == 1


if __name__ == "__main__":
    main(globals())
