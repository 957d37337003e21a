"""Releases, undos, restarts and settings with `ports`. The truth is what the proxy's clients get."""
import concurrent.futures
import os
import signal

from support.edge import edgectl, has_ended, steady
from support.harness import main, wait_for
from agent.two_sides import COMPARE, count_failures, list_versions, shop


def release_and_undo(kind, server):
    with shop(kind, server) as own, own.sites[0].clients() as answers:
        site, first = own.sites[0], own.sites[0].now()
        own.release("2")
        assert site.now().version == "2" and site.spare()["pid"] == int(first.pid)
        assert "spare: version 1" in edgectl(site.host, "status") and own.row()["spare"] == "1"
        assert "spare" in own.read("fleet", "describe", "web-0")
        own.undo("2")
        assert site.now()[1:] == first[1:]
        wait_for("the end of the withdrawn version", lambda: site.count_workers() == 1)
    assert count_failures(answers) == 0 and list_versions(answers) == ["1", "2"]


def test_undo_behind_haproxy_with_express():
    release_and_undo("haproxy", "express")


def test_undo_behind_haproxy_with_gunicorn():
    release_and_undo("haproxy", "gunicorn")


def test_undo_behind_nginx_with_express():
    release_and_undo("nginx", "express")


def test_undo_behind_nginx_with_gunicorn():
    release_and_undo("nginx", "gunicorn")


def test_no_user_meets_a_bad_version_or_a_rehearsal():
    with shop() as own:
        site, first = own.sites[0], own.sites[0].now()
        with site.clients() as answers:
            assert "no database" in own.release("2", fault="exit", code=8)
            assert "wasn't up within" in own.release("3", fault="sick", worker={"start_within": "3s"}, code=8)
            assert "gets no users" in own.release("4", "--skip-promote", compare=COMPARE)
            assert "--despite compare" in own.release("5", fault="cheap", compare=COMPARE, code=8)
            wait_for("one worker", lambda: site.count_workers() == 1)
        assert {answer[1:] for answer in answers} == {first[1:]}
        with site.clients() as answers:
            own.release("6", "--despite", "failures", compare=COMPARE)
            own.release("7", "--despite", "compare", fault="cheap", compare=COMPARE)
        assert count_failures(answers) == 0 and list_versions(answers) == ["1", "6", "7"]
        assert "this is version 7" in own.read("logs", "shop", "--host", "web-0")
        assert "this is version 6" in own.read("logs", "shop", "--host", "web-0", "--previous")


def test_restarts_and_settings():
    with shop() as own:
        site = own.sites[0]
        with site.clients() as answers:
            own.run("fleet", "restart", "shop", "--healthy-for", "1s", "--yes", "--wait")
            own.run("settings", "set", "shop", "POOL=5", "--prove", "1s")
            own.run("settings", "set", "shop", "POOL=exit", "--prove", "1s", code=8)
            good = site.now()
        assert count_failures(answers) == 0 and len({answer.pid for answer in answers}) == 4
        with site.clients() as answers:
            own.run("settings", "set", "shop", "POOL=errors", "--prove", "30s", code=8)
        assert count_failures(answers) > 0 and site.now()[1:] == good[1:]


def test_a_broken_hook_leaves_the_users_where_they_are():
    with shop() as own, own.sites[0].clients() as answers:
        site, first = own.sites[0], own.sites[0].now()
        own.release("2", "--wait", "1s", undrain=["false"], worker={"keep_warm": "1s", "stop_after": "1s"}, code=11)
        wait_for("its failure", lambda: "undrain" in (site.host.about("shop")["why"] or ""))
        assert steady(lambda: not has_ended(int(first.pid)), 3)
        own.undo("2")
    assert {answer[1:] for answer in answers} == {first[1:]}


def test_doctor_notices_a_hook_that_moves_nobody():
    with shop() as own, own.sites[0].clients():
        host = own.sites[0].host
        assert "route of shop" in edgectl(host, "doctor")
        own.release("2", "--wait", "1s", undrain=["true"], prove="10m", code=11)
        wait_for("version 2", lambda: host.about("shop")["version"] == "2" and host.wait_well("shop"))
        wait_for("the doctor's complaint",
                 lambda: any(not one["ok"] and one["name"] == "route of shop" for one in host.read("/v1/doctor")["checks"]))


def test_a_frozen_spare_is_replaced():
    with shop() as own, own.sites[0].clients() as answers:
        site = own.sites[0]
        own.release("2")
        frozen = site.spare()["pid"]
        assert steady(lambda: site.now().version == "2", 0.3)
        os.kill(frozen, signal.SIGSTOP)
        own.undo("2")
        assert site.now().version == "1" and has_ended(frozen)
    assert count_failures(answers) == 0


def test_old_errors_of_a_spare_are_no_baseline():
    with shop() as own, own.sites[0].clients():
        site = own.sites[0]
        own.release("2")
        spare = site.spare()
        with site.connect() as link:
            link.port = spare["port"]
            assert site.ask(link, "/outage").status == 200
        own.undo("2")
        assert site.now().pid == str(spare["pid"]) and "No problems" in own.read("status")
        site.host.kill()
        site.host.start()
        own.release("3", fault="errors", prove="30s", code=8)
        assert site.now().pid == str(spare["pid"])


def test_a_long_request_outlasts_two_releases():
    slow = {"worker": {"stop_after": "15s"}}
    with shop(**slow) as own, own.sites[0].clients() as answers, concurrent.futures.ThreadPoolExecutor() as pool:
        request = pool.submit(own.sites[0].now, "/?ms=12000")
        own.release("2", **slow)
        own.release("3", **slow)
        assert request.result()[1:3] == (200, "1")
    assert count_failures(answers) == 0


def test_a_spare_is_retired():
    with shop(worker={"keep_warm": "3s"}) as own, own.sites[0].clients() as answers:
        own.release("2", worker={"keep_warm": "3s"})
        wait_for("its end", lambda: own.sites[0].count_workers() == 1 and "spare" not in own.row())
        own.undo("2")
    assert count_failures(answers) == 0 and answers[-1].version == "1"


if __name__ == "__main__":
    main(globals())
