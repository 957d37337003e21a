"""The first host of a change of settings returns to its earlier ones if it loses contact, and keeps its version."""
from support.edge import Archive
from support.harness import main, wait_for
from services.redis_shop import environment_of
from rollout.test_release import fleet, release, run, set_limits, versions


def test_first_host_without_contact_returns_to_its_earlier_settings() -> None:
    with fleet(1, nodes=1) as (cluster, (host,)):
        node = cluster.nodes[0]
        set_limits(host, canary_seconds=1, crash_seconds=1)
        worker = {"command": ["sleep", "900"], "probe": {"command": ["true"], "every": "300ms"}}
        for version in "1", "2":
            release(cluster, Archive(cluster.folder, {"name": "app", "version": version, "worker": worker}), "--wait")
        run(cluster, "settings", "set", "app", "POOL=1", "--prove", "1s")
        run(cluster, "settings", "set", "app", "POOL=2", "--prove", "5m", "--wait", "1s", code=11)
        wait_for("the new settings", lambda: environment_of(host).get("POOL") == "2", 60)
        wait_for("the end of the turn", lambda: host.log().count("a restart has ended") == 2)

        host.kill()  # its trial must survive a crash
        node.kill()
        host.start()
        wait_for("the earlier settings", lambda: environment_of(host).get("POOL") == "1")
        assert versions([host], "app") == ["2"]

        node.start()
        cluster.wait_leader()
        wait_for("the rollback", lambda: node.ask("GET", "/v1/restarts/app").json().get("settings") == "rolled_back", 90)
        assert "reached no node" in node.ask("GET", "/v1/restarts/app").json()["why_stopped"]
        assert environment_of(host)["POOL"] == "1"


if __name__ == "__main__":
    main(globals())
