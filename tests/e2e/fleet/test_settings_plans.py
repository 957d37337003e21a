"""Changes of settings beside outages, restarts and each other, and what `status` advises. What a worker has is read from its process."""
import concurrent.futures
import json
import os
import pathlib
import re
import signal
import time

from services import redis_shop
from support.edge import Archive, get, steady
from support.harness import main, wait_for
from services.redis_shop import NEW, OLD, PROD, environment_of
from fleet.test_adoption import as_printed
from fleet.test_secret_scopes import open_site, secrets
from fleet.test_settings import watching
from rollout.test_release import fleet, release, run


def describe(site, *words):
    return json.loads(site.read("fleet", "restarts", "describe", "shop", *words, "-o", "json"))


def list_advice(site):
    """All that `status` says, of the cluster and of the service."""
    return site.read("status", "-o", "json") + site.read("status", "shop", "-o", "json")


def move_window(host, hours):
    """It opens in that many hours, for four."""
    hour = time.localtime().tm_hour + hours
    host.stop()
    window = {"from": f"{hour % 24}:00", "to": f"{(hour + 4) % 24}:00"}
    host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "window": [window]}))
    host.start()
    host.wait_well("shop")


def repair(shop, numbers):
    """The database changes first. Those hosts serve again while the first one's five minutes of proof still run."""
    assert shop.change_user(f"<{OLD}", f">{NEW}")
    wait_for("the outage", lambda: "failing" in shop.conditions(), 120)
    with watching(lambda: "settings undo" in list_advice(shop)) as advised:
        shop.set_password(NEW, "--wait", "1s", prove="5m", code=11)
        wait_for("the repair", lambda: all(shop.passwords()[n] == NEW and get(shop.ports[n]) for n in numbers), 200)
    assert advised == {False} and describe(shop)["phase"] == "running"


def test_repair_hurries_past_a_drained_host():
    with redis_shop.shop(4) as shop:
        shop.run("fleet", "drain", "web-0", "--wait")
        repair(shop, (1, 2, 3))
        shop.run("fleet", "restarts", "stop", "shop")
        assert "settings undo" not in list_advice(shop) and "restarts resume shop" in shop.conditions()["settings_unfinished"]


def test_revoked_password_is_replaced_outside_the_window():
    with redis_shop.shop(count=2) as shop:
        for host in shop.hosts:
            move_window(host, 6)
        assert shop.change_user(f">{NEW}", f"<{OLD}")
        shop.set_password(NEW, "--wait", "5s", code=11)
        assert shop.passwords() == [OLD] * 2
        shop.set_password(NEW, "--despite", "window")
        assert shop.passwords() == [NEW] * 2 and all(get(port) for port in shop.ports)


def test_repair_passes_a_closed_window_and_status_names_its_host():
    with redis_shop.shop(4) as shop:
        move_window(shop.hosts[0], 6)
        repair(shop, (1, 2, 3))
        assert shop.passwords()[0] == OLD
        assert re.search("web-0.*window", wait_for("the host that waits", lambda: shop.conditions().get("old_settings")))
        move_window(shop.hosts[0], -2)
        wait_for("its turn", lambda: shop.passwords()[0] == NEW and get(shop.ports[0]), 120)


def test_restart_of_one_host_leaves_a_stopped_change_as_it_is():
    with redis_shop.shop() as shop:
        small = pathlib.Path(environment_of(shop.hosts[1])["EDGED_DATA"], "small")
        small.touch()
        shop.run("settings", "set", "shop", *PROD, "POOL=900", "--prove", "1s", code=9)
        change, worker = describe(shop), shop.pids()[2]
        shop.run("fleet", "restart", "shop", "--host", "web-2", "--healthy-for", "1s", "--yes", "--wait")
        assert shop.pids()[2] != worker and [environment_of(host).get("POOL") for host in shop.hosts] == ["900", None, None]
        assert (describe(shop)["restart_id"], describe(shop)["cause"]) == (change["restart_id"], "failure")
        advice = shop.conditions()["settings_unfinished"]
        assert "settings undo shop" in advice
        as_printed(shop.cluster, re.search(r'autonomy fleet restarts resume [^"]*', advice)[0])
        wait_for("its end", lambda: describe(shop, "--id", change["restart_id"])["phase"] == "completed", 120)
        assert [environment_of(host).get("POOL") for host in shop.hosts] == ["900", None, "900"]

        small.unlink()
        advice = wait_for("the host that was passed", lambda: shop.conditions().get("lack_settings"))
        as_printed(shop.cluster, re.search(r'autonomy settings apply [^"]*', advice)[0] + " --prove 1s")
        assert environment_of(shop.hosts[1])["POOL"] == "900"


def test_undo_is_advised_for_the_change_that_sick_hosts_have():
    """Neither a later change in another scope nor the restart of one host takes the blame."""
    with redis_shop.shop(2) as shop:
        assert shop.change_user(f">{NEW}")
        shop.set_password(NEW)
        shop.run("settings", "set", "shop", "--labels", "env=qa", "POOL=1", "--despite", "empty")
        shop.run("fleet", "restart", "shop", "--host", "web-0", "--healthy-for", "1s", "--yes", "--wait")
        assert shop.change_user(f"<{NEW}")
        advice = wait_for("both hosts to fail", lambda: re.search(".*2 of 2 hosts.*", shop.conditions().get("failing", "")), 120)[0]
        command = json.loads(shop.read("status", "shop", "-o", "json"))["next"]["command"]
        assert command == "autonomy settings undo shop --labels env=prod --revision 2 --reason REASON" and command in advice, (command, advice)
        as_printed(shop.cluster, command + " --prove 1s")
        assert shop.passwords() == [OLD] * 2 and all(get(port) for port in shop.ports)


def test_first_host_that_is_down_on_both_revisions_costs_no_other():
    with redis_shop.shop() as shop:
        others, broken = shop.pids()[1:], pathlib.Path(environment_of(shop.hosts[0])["EDGED_DATA"], "broken")
        broken.touch()
        shop.run("settings", "set", "shop", *PROD, "POOL=5", "--prove", "1s", code=9)
        remedies = json.loads(shop.conditions()["settings_unfinished"])["remedies"]
        assert "fleet describe web-0" in json.dumps(remedies[0]) and re.search("may stay down too.*resume", json.dumps(remedies[-1])), remedies
        assert steady(lambda: shop.pids()[1:] == others, 3)
        as_printed(shop.cluster, re.search(r'autonomy settings undo [^"]*', json.dumps(remedies))[0] + " --prove 1s --wait 1s || true")
        assert steady(lambda: shop.pids()[1:] == others, 3)
        broken.unlink()
        wait_for("its recovery", lambda: get(shop.ports[0]) and "settings_unfinished" not in shop.conditions(), 120)
        assert "POOL" not in environment_of(shop.hosts[0]) and shop.pids()[1:] == others


def test_first_host_whose_worker_keeps_exiting_rolls_the_change_back():
    """The worker comes up each time, so only its exits show the fault."""
    worker = {"command": ["sh", "-c", '[ -z "$POOL" ] || { sleep 3; exit 1; }; exec sleep 900']}
    with fleet(2, nodes=1) as (cluster, hosts):
        release(cluster, Archive(cluster.folder, {"name": "shop", "version": "1", "worker": worker}), "--wait")
        other = hosts[1].processes()
        run(cluster, "settings", "set", "shop", "POOL=5", "--prove", "1m", code=8)
        assert hosts[0].wait_well("shop") and "POOL" not in environment_of(hosts[0]) and hosts[1].processes() == other


def test_two_scopes_change_side_by_side():
    with open_site() as site, concurrent.futures.ThreadPoolExecutor(1) as pool:
        hosts = [site.add_host(f"{zone}-{n}", f"zone={zone}") for zone in ("east", "west") for n in (1, 2)]
        site.release("1", "--wait")
        east = pool.submit(site.run, "settings", "set", "shop", "--labels", "zone=east", "POOL=5", "--prove", "1h", code=10)
        wait_for("east's first host", lambda: environment_of(hosts[0]).get("POOL"), 90)
        assert "blamed on the new settings" in site.run("cluster", "drill", "--fault", "freeze", "--dry-run", code=1)
        assert [row["plan_id"] for row in json.loads(site.read("rollout", "monitor", "list", "-o", "json"))] == ["shop-1"]
        assert "rolled back" in site.set_secret("wrong", "--labels", "zone=west", code=8)
        site.set_secret("west", "--labels", "zone=west")
        assert secrets(*hosts) == ["", "", "west", "west"] and not east.done()
        assert [environment_of(host).get("POOL") for host in hosts] == ["5", None, None, None]
        site.run("settings", "undo", "shop", "--labels", "zone=east", "--prove", "1s")
        east.result()
        assert secrets(*hosts) == ["", "", "west", "west"] and not any("POOL" in environment_of(host) for host in hosts)


def test_secret_can_be_set_after_a_failed_first_release():
    with open_site() as site:
        hosts = [site.add_host(f"web-{n}", "env=prod") for n in (1, 2)]
        site.set_secret("wrong", *PROD, "--despite", "empty")
        site.release("1", *PROD, "--wait", code=8)
        site.set_secret("right", *PROD, "--despite", "empty")
        site.release("2", *PROD, "--wait")
        assert secrets(*hosts) == ["right"] * 2


def test_worker_that_exits_in_its_proof_stops_a_restart_until_it_is_resumed():
    with redis_shop.shop(2) as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        before = shop.pids()
        broken = pathlib.Path(environment_of(shop.hosts[0])["EDGED_DATA"], "broken")
        restart = pool.submit(shop.run, "fleet", "restart", "shop", "--healthy-for", "20s", "--yes", "--wait", code=9)
        worker = wait_for("the first new worker", lambda: shop.pids()[0] != before[0] and get(shop.ports[0]) and shop.pids()[0], 90)
        broken.touch()
        os.kill(worker[0], signal.SIGKILL)
        restart.result()
        broken.unlink()
        wait_for("its recovery", lambda: get(shop.ports[0]), 120)
        assert shop.pids()[1] == before[1]
        as_printed(shop.cluster, re.search(r'autonomy fleet restarts resume [^"]*', shop.conditions()["restart_stopped"])[0])
        wait_for("the second host's turn", lambda: shop.pids()[1] not in ([], before[1]), 120)


if __name__ == "__main__":
    main(globals())
