"""`event: status` and the cluster's label over real nodes: what a page hears while nodes die, who may listen, and where alerts link to."""
import contextlib
import json
import time
from typing import Any, Callable, Dict, Iterator, Tuple

from support.harness import PATIENCE_S, Cluster, Node, cli, cli_env, main, wait_for

Event = Tuple[str, Dict[str, Any]]


@contextlib.contextmanager
def listen(node: Node, query: str, **headers: str) -> Iterator[Iterator[Event]]:
    with contextlib.closing(node.connect()) as connection:
        connection.request("GET", f"/v1/events?{query}", headers=node.headers(**headers))
        answer = connection.getresponse()
        assert answer.status == 200, answer.read()

        def events() -> Iterator[Event]:
            name = ""
            for line in iter(lambda: answer.readline().decode(), ""):
                if line.startswith("event: "):
                    name = line[7:].strip()
                elif line.startswith("data: "):
                    yield name, json.loads(line[6:])
        yield events()


def status_with(events: Iterator[Event], condition: Callable[[Dict[str, Any]], Any]) -> Dict[str, Any]:
    """Nothing but `status` may come before it."""
    until = time.monotonic() + PATIENCE_S
    for name, data in events:
        assert name == "status" and time.monotonic() < until, (name, data)
        if condition(data):
            return data
    raise AssertionError("the stream has ended")


def change(node: Node, value: str) -> int:
    answer = node.cluster.client().change("PUT", "/v1/flags/PROMPT_MODE", {"value": value, "reason": "a test"})
    assert answer.status == 200, answer
    return int(answer.headers["X-Autonomy-Index"])


def test_status_follows_the_cluster_until_it_has_no_majority() -> None:
    cluster = Cluster(3, secure=False)
    n1, n2, n3 = cluster.nodes
    n2.configure("tls:\n  advertise_url: https://n2.example.com:8443/\n")
    with cluster, listen(n1, "status=only", **{"Last-Event-ID": "0"}) as events:
        first = status_with(events, lambda status: status["quorum"] and not status["missing"] and len(status["others"]) == 2)
        assert first["node"] == "n1" and first["colour"] == "grey" and first["cluster"] == "cluster-" + n1.status()["cluster_id"][:8], first
        others = {"n2": "https://n2.example.com:8443", "n3": n3.url}
        status_with(events, lambda status: {other["name"]: other["url"] for other in status["others"]} == others)
        with listen(cluster.wait_leader(), "status=only") as leaders:
            status_with(leaders, lambda status: status["age_ms"] == 0 or status["leader"] != status["node"])

        shown = cli(cli_env(cluster), "cluster", "set", "--name", "shop-eu", "--colour", "blue", "--reason", "a test").stdout
        assert "shop-eu" in shown and "blue" in cli(cli_env(cluster), "cluster", "show").stdout, shown
        status_with(events, lambda status: (status["cluster"], status["colour"]) == ("shop-eu", "blue"))
        assert n1.ask("GET", "/v1/health").json() == {"status": "ok", "cluster": "shop-eu", "colour": "blue"}

        n2.kill()
        n3.kill()
        alone = status_with(events, lambda status: not status["quorum"] and sorted(status["missing"]) == ["n2", "n3"] and not status["leader"])
        status_with(events, lambda status: status["age_ms"] > alone["age_ms"] + 1000)
        assert n1.ask("GET", "/v1/cluster?consistency=stale").json()["name"] == "shop-eu"


def test_status_comes_only_on_request_and_four_times_a_second_at_most() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        began = time.monotonic()
        with listen(node, "status=only") as only, listen(node, "status=true&category=flags") as both, listen(node, "category=flags") as plain:
            assert next(both)[0] == "status"
            index = [change(node, f"v{number}") for number in range(40)][-1]
            heard = 0
            while (event := next(only))[1]["index"] < index:
                assert event[0] == "status", event
                heard += 1
            assert heard <= 4 * (time.monotonic() - began), heard
            assert [next(plain)[0] for _ in range(40)] == ["flags.set"] * 40
            assert next(data for name, data in both if name != "status")["fields"]["value"] == "v0"


def test_a_viewer_hears_the_status_until_their_token_ends() -> None:
    with Cluster(1, secure=True) as cluster:
        node, viewer = cluster.nodes[0], "viewer@example.com"
        for role in ("tester@example.com/admin", f"{viewer}/viewer"):
            given = node.ask("PUT", f"/v1/roles/{role}", {"reason": "a test"})
            assert given.status in (200, 201), given
        token = {"Authorization": f"Bearer {cluster.security.issue(node, viewer)}", "X-Autonomy-Operator": viewer}
        assert node.ask("GET", "/v1/events?status=true", headers=token).status == 403
        for who in (token, {"Authorization": "Bearer aut_unknown"}):  # the node has to ask its leader about either
            assert node.ask("GET", "/v1/events?status=only&status=true", headers=who).status in (400, 422)
        with listen(node, "status=only&last_event_id=0", **token) as events:
            index = change(node, "secret")
            status_with(events, lambda status: status["index"] >= index)
            assert node.ask("DELETE", f"/v1/credentials/{viewer}", {"reason": "a test"}).status == 200
            wait_for("the stream to end", lambda: next(events)[0] == "end")


main(globals())
