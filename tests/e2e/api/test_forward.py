"""Many clients at a follower: their changes go to the leader together, and each is still a change of its own."""
import re
import time

from support.harness import Cluster, Node, in_parallel, main, wait_for

CLIENTS, ROUNDS = 16, 8
PADDING = "x" * 5000  # a change with it is too large for the wire


def count_together(node: Node) -> int:
    """HTTP requests with several changes that this node has answered."""
    text = node.ask("GET", "/metrics").body.decode()
    return sum(int(count) for count in re.findall(r'^autonomy_http_requests_total\S+route="/v1/internal/changes"\S+ (\d+)', text, re.M))


def check_own_answers(by_http: bool) -> None:
    """Odd clients ask for what the state refuses. The leader is killed in the middle, and every change happens once."""
    padding = PADDING if by_http else ""
    with Cluster() as cluster:
        leader = cluster.wait_leader()
        follower = next(i for i, node in enumerate(cluster.nodes) if node is not leader)
        client, done = cluster.client(), [0] * CLIENTS
        for number in range(0, CLIENTS, 2):
            assert client.change("PUT", f"/v1/flags/f{number}/definition", {"type": "string", "default": ""}).status == 201

        def change(number: int) -> None:
            done[number] += 1
            value = f"{done[number]}{padding}"
            answer = client.change("PUT", f"/v1/flags/f{number}", {"value": value, "reason": "r"}, start=follower)
            if number % 2:
                assert answer.status == 404 and f'"f{number}"' in answer.json()["detail"], answer
            else:
                said = answer.json()
                assert (said["key"], said["value"], said["version"]) == (f"f{number}", value, done[number] + 1), answer

        def went_together() -> bool:
            before = sum(map(count_together, cluster.nodes))
            in_parallel(CLIENTS, change)
            return sum(map(count_together, cluster.nodes)) > before

        def work(number: int) -> None:
            for turn in range(ROUNDS):
                change(number)
                if number == 0 and turn == ROUNDS // 2:
                    leader.kill()

        if by_http:
            wait_for("changes that went together", went_together)
        else:
            assert not went_together()
        in_parallel(CLIENTS, work)
        cluster.wait_equal()


def test_each_gets_its_own_answer_also_when_the_leader_dies() -> None:
    check_own_answers(by_http=False)


def test_each_gets_its_own_answer_by_http() -> None:
    check_own_answers(by_http=True)


def test_large_changes_go_by_http() -> None:
    """On the wire, Raft's messages would wait behind them."""
    with Cluster() as cluster:
        leader = cluster.wait_leader()
        follower = next(node for node in cluster.nodes if node is not leader)

        def work(number: int) -> None:
            value = {"number": number, "padding": "x" * 15000}
            assert follower.ask("PUT", f"/v1/flags/f{number}/definition", {"type": "object", "default": value}).status == 201
            assert follower.ask("GET", f"/v1/flags/f{number}?consistency=stale").json()["value"] == value

        in_parallel(4 * CLIENTS, work)
        assert 'route="/v1/internal/change' in leader.ask("GET", "/metrics").body.decode()


def test_a_generated_id_is_known_after_every_node_was_killed() -> None:
    """Changes without a key go on while the leader dies. Each that was acknowledged is then repeated under the id that it got."""
    begun_ms = time.time() * 1000
    with Cluster() as cluster:
        leader = cluster.wait_leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        client = cluster.client()
        acknowledged: list[tuple[str, int, int]] = []
        assert client.change("PUT", "/v1/flags/f/definition", {"type": "integer", "default": 0}).status == 201

        def work(number: int) -> None:
            for value in range(number * ROUNDS, (number + 1) * ROUNDS):
                answer = follower.ask("PUT", "/v1/flags/f", {"value": value, "reason": "r"})
                if answer.status == 200:
                    acknowledged.append((answer.headers["X-Request-Id"], value, answer.json()["version"]))
                if value == ROUNDS // 2:
                    leader.kill()

        in_parallel(CLIENTS, work)
        assert len(acknowledged) > CLIENTS, acknowledged
        assert begun_ms <= int(acknowledged[-1][0][1:13], 16) <= time.time() * 1000 + 1000, "it begins with the cluster's time"
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        for key, value, version in acknowledged:
            again = client.change("PUT", "/v1/flags/f", {"value": value, "reason": "r"}, key=key, start=value)
            assert (again.headers.get("X-Autonomy-Repeated"), again.json()["version"]) == ("true", version), again
        cluster.wait_equal()


if __name__ == "__main__":
    main(globals())
