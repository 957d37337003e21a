"""A stream or a long poll lasts no longer than the proof with which it began."""
import contextlib
import http.client
import itertools
import subprocess

from support.harness import BIN, Cluster, Node, cli, cli_env, main, wait_for
from access.test_keys import clock

FLAG = "/v1/flags/PROMPT_MODE"


def open_requests(node: Node, token: str, stack: contextlib.ExitStack) -> list[http.client.HTTPConnection]:
    """An event stream by the token, one by its ticket, and a long poll."""
    proof = {"Authorization": f"Bearer {token}", "X-Autonomy-Operator": ""}
    ticket = node.ask("POST", "/v1/events/ticket", headers=proof).json()["ticket"]
    connections = [stack.enter_context(contextlib.closing(node.connect())) for _ in range(3)]
    connections[0].request("GET", "/v1/events", headers=proof)
    connections[1].request("GET", f"/v1/events?ticket={ticket}")
    connections[2].request("GET", f"{FLAG}?index=1000000&wait=60s", headers=proof)
    return connections


def change(node: Node, reason: str) -> None:
    assert node.ask("PUT", FLAG, {"value": "full", "reason": reason}, {"X-Autonomy-Operator": "oncall@example.com"}).status == 200


def check_ending(node: Node, connections: list[http.client.HTTPConnection], streams: list[http.client.HTTPResponse]) -> None:
    refusal = connections[2].getresponse()
    assert refusal.status == 401 and b"while this request waited" in refusal.read()
    change(node, "too late")
    for stream in streams:
        rest = list(itertools.takewhile(lambda line: b"too late" not in line, stream))
        assert b"you may not read this any more" in b"".join(rest), rest


def test_an_admin_token_expires() -> None:
    with Cluster(1, secure=True) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        token = subprocess.check_output([BIN / "autonomyd", "admin-token", "--dir", cluster.security.folder, "--for", "1m"], text=True,
                                        env=clock("-45")).split()[0]
        connections = open_requests(node, token, stack)
        streams = [connection.getresponse() for connection in connections[:2]]
        assert [stream.status for stream in streams] == [200, 200]
        wait_for("its end", lambda: node.ask("GET", FLAG, headers={"Authorization": f"Bearer {token}"}).status == 401)
        check_ending(node, connections, streams)


def test_the_authority_is_renewed() -> None:
    with Cluster(1, secure=True) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[0]
        kept = open_requests(node, cluster.security.tokens["oncall@example.com"], stack)[0].getresponse()
        connections = open_requests(node, cluster.security.admin, stack)
        streams = [connection.getresponse() for connection in connections[:2]]
        cli(cli_env(cluster), "access", "renew-authority", "--reason", "test", "--yes")
        check_ending(node, connections, streams)
        assert any(b"too late" in line for line in kept), "a token on record stays valid"


if __name__ == "__main__":
    main(globals())
