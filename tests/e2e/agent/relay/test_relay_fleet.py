"""Dead letters of a host's relay, seen and dealt with from the control plane."""
import contextlib
import json
import os
from collections.abc import Iterator

from support.edge import Host, edgectl
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.relay import Endpoint, Site, with_endpoint
from agent.test_edge_fleet import enrol


@contextlib.contextmanager
def fleet() -> Iterator[tuple[Cluster, Site, Endpoint, list[int]]]:
    """A host whose peer refuses what `refuses` says."""
    refuses = [422]
    endpoint = Endpoint(lambda _: refuses[0])
    try:
        with Cluster(1) as cluster:
            cluster.make_people_admins()
            cluster.wait_leader()
            site = Site("web-1", peers=[endpoint.peer()])
            settings = json.loads(site.config.read_text())
            site.config.write_text(json.dumps({**settings, "urls": [cluster.nodes[0].url], **enrol(cluster, "web-1")}))
            with site:
                wait_for("the host on record", lambda: cluster.wait_leader().ask("GET", "/v1/hosts/web-1").status == 200)
                yield cluster, site, endpoint, refuses
    finally:
        endpoint.close()


def test_dead_letter_is_seen_and_sent_again_from_afar() -> None:
    with fleet() as (cluster, site, endpoint, refuses):
        env = cli_env(cluster)
        site.drop("report", b"content")

        def letters() -> list[dict[str, str]]:
            found = json.loads(cli(env, "relay", "status", "--output", "json").stdout)
            return found[0]["letters"] if found else []  # type: ignore[no-any-return]

        wait_for("the dead letter", lambda: site.queue()["deadletter"] == 1)
        letter = wait_for("it on record", letters)[0]
        assert letter["peer_id"] == "archive" and letter["why"] == "it answers 422", letter
        resource = f"web-1/{letter['segment_id'][:16]}/archive"
        preview = json.loads(cli(env, "rollback", "preview", "--target", "relay_deadletter", "--resource", resource, "--output", "json").stdout)
        assert preview["orchestrated"] is True and preview["segment_id"] == letter["segment_id"] and preview["why"] == letter["why"], preview

        def execute(strategy: str) -> None:
            cli(env, "rollback", "execute", "--target", "relay_deadletter", "--resource", resource, "--strategy", strategy,
                "--reason", "the archive is mended", "--yes")

        def outcomes() -> list[str]:
            items = cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollback.executed").json()["items"]
            return sorted(f"{item['fields']['strategy']} {item['outcome']}" for item in items)

        refuses[0] = 201
        execute("retry")
        site.wait_delivered(1)
        wait_for("the outcome on record", lambda: outcomes() == ["retry success"])
        assert [content for _, _, content in endpoint.got] == [b"content"]
        execute("force")  # it is delivered: that can't be taken back
        wait_for("its failure on record", lambda: outcomes() == ["force failure", "retry success"])
        wait_for("a clean host", lambda: not letters())


def test_retry_of_a_dropped_segment_ends_as_a_failure() -> None:
    with fleet() as (cluster, site, _, _refuses):
        env = cli_env(cluster)
        site.drop("report", b"content")
        wait_for("the host", lambda: json.loads(cli(env, "relay", "status", "--output", "json").stdout))
        site.relay("suspend")
        site.change(store_bytes=1000, when_full="drop_oldest")
        site.restart()
        segment = site.put("evidence/old", bytes(900))[1]["segment_id"]
        assert site.put("evidence/new", bytes(900))[0] == 201
        cli(env, "rollback", "execute", "--target", "relay_deadletter", "--resource", f"web-1/{segment}/archive", "--strategy", "retry",
            "--reason", "it is wanted", "--yes")
        executed = wait_for("its outcome", lambda: cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollback.executed").json()["items"])
        assert executed[0]["outcome"] == "failure" and "is dropped" in json.dumps(executed), executed


def test_purge_from_afar_is_done_once_over_restarts() -> None:
    with fleet() as (cluster, site, _, _refuses):
        env = cli_env(cluster)
        site.drop("report", b"content")
        wait_for("the dead letter", lambda: site.queue()["deadletter"] == 1)
        segment = json.loads(site.relay("deadletter", "list", "--output", "json"))["entries"][0]["segment_id"]
        wait_for("the host", lambda: json.loads(cli(env, "relay", "status", "--output", "json").stdout))
        site.kill()
        cli(env, "rollback", "execute", "--target", "relay_deadletter", "--resource", f"web-1/{segment[:16]}/archive", "--strategy", "purge",
            "--reason", "not wanted", "--yes")
        assert "OPEN ORDERS" in cli(env, "relay", "status").stdout
        site.start()
        wait_for("the purge", lambda: site.queue()["total"] == 0)
        assert not site.copies()
        executed = wait_for("its outcome", lambda: cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollback.executed").json()["items"])
        assert len(executed) == 1 and executed[0]["outcome"] == "success", executed


def test_orders_that_no_host_can_do_end_as_failures() -> None:
    """A segment that never was, a host without a relay, and one that is taken out of the fleet."""
    with fleet() as (cluster, _, _, _refuses):
        env = cli_env(cluster)

        def purge(host: str) -> None:
            cli(env, "rollback", "execute", "--target", "relay_deadletter", "--resource", f"{host}/0123456789/archive", "--strategy", "purge",
                "--reason", "test", "--yes")

        def details() -> list[str]:
            items = cluster.wait_leader().ask("GET", "/v1/audit?event_type=rollback.executed").json()["items"]
            assert all(item["outcome"] == "failure" for item in items), items
            return sorted(item["fields"]["detail"] for item in items)
        purge("web-1")
        assert "there is no segment" in wait_for("the first outcome", details)[0]
        with Host([cluster.nodes[0].url], name="web-2", **enrol(cluster, "web-2")):
            wait_for("the second host", lambda: cluster.wait_leader().ask("GET", "/v1/hosts/web-2").status == 200)
            purge("web-2")
            wait_for("the second outcome", lambda: any("no relay runs" in detail for detail in details()))
        purge("web-2")
        cli(env, "fleet", "remove", "web-2", "--reason", "scrapped", "--yes")
        assert any("was removed" in detail for detail in details()), details()


def test_status_of_the_agent_on_this_machine() -> None:
    with with_endpoint() as (site, _):
        env = {"PATH": os.environ["PATH"]}
        status = json.loads(cli(env, "relay", "status", "--socket", str(site.state / "ctl.sock"), "--output", "json").stdout)
        assert set(status) == {"enabled", "workers", "success", "suspended", "queue", "bandwidth", "queried_at"}, status
        assert edgectl(site, "relay", "status").startswith("Relay Status")


if __name__ == "__main__":
    main(globals())
