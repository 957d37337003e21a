"""Faults of proofs, with --secure: tokens that are revoked and expire, new authorities, and somebody who has none of them."""
import http.client
import json
import signal
import time
from typing import Any

from catalog import fault
from common import Violation, wait_for
from security import new_token

PATIENCE_S = 60  # for whoever is proven: no longer than that is he locked out, whatever else fails
TRY_S = 2        # for whoever isn't any more


def change_as(node: Any, token: str, key: str) -> int:
    """The status of a change with this token; 0 when there is no answer."""
    connection = node.connect(3)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json", "Idempotency-Key": key}
    try:
        connection.request("PUT", "/v1/flags/SANDBOX_MODE", body=json.dumps({"value": "none", "reason": "chaos"}), headers=headers)
        return int(connection.getresponse().status)
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()


def refused(run: Any, token: str, why: str) -> None:
    """Nobody takes a change with it, a node that lags behind included."""
    until, number = time.monotonic() + TRY_S, 0
    while time.monotonic() < until:
        for node in run.cluster.nodes:
            number += 1
            if change_as(node, token, f"{token[4:20]}-{number}") in (200, 201):
                raise Violation(f"{node.name} took a change with a token that {why}")


@fault("revoke-token", "security", "a token is issued, works, and is revoked: nobody takes a change with it afterwards", needs=("security",))
def revoke_token(run: Any) -> None:
    token, owner = new_token(), f"guest-{time.monotonic_ns()}@chaos"
    with run.fault("revoke-token"):
        run.cluster.security.issue(run.cluster, owner, token)
        wait_for("a new token to be good", lambda: any(change_as(n, token, token[4:36]) == 200 for n in run.cluster.nodes), PATIENCE_S)
        answer = run.cluster.change("DELETE", f"/v1/credentials/{owner}", {"reason": "chaos"})
        if answer[0] != 200:
            raise Violation(f"the token of {owner} can't be revoked: {answer}")
        refused(run, token, "was revoked")


@fault("expired-token", "security", "a token reaches its end", needs=("security",))
def expired_token(run: Any) -> None:
    token = new_token()
    with run.fault("expired-token"):
        run.cluster.security.issue(run.cluster, "short@chaos", token, 60)
        run.hold(62, 64)
        change = {"value": "none", "reason": "r"}
        wait_for("the cluster's clock to go on", lambda: run.cluster.change("PUT", "/v1/flags/SANDBOX_MODE", change)[0] == 200, PATIENCE_S)
        refused(run, token, "has expired")


# A node that loses its data at that moment has to be invited anew.
@fault("new-authority", "security", "the cluster's authority is replaced", needs=("security",), mixes=False)
def new_authority(run: Any) -> None:
    hosts = run.fleet.hosts if run.fleet else []
    with run.fault("new-authority"):
        before = [host.authority() for host in hosts]
        # The hosts' files have shown that each has the last one, but their reports may still be on the way.
        answer = run.cluster.change("POST", "/v1/authority?timeout=10s", {"reason": "chaos", "despite": ["hosts"]}, 2 * PATIENCE_S)
        if answer[0] != 200:
            raise Violation(f"no new authority: {answer}")
        # Each is known by the one before, so nobody may miss one. An agent learns of it with its next connection, which may be ten minutes away.
        # test_edge_connections.py waits that long; here the nodes close the connections, and the agents keep running.
        for node in run.cluster.nodes if hosts else []:
            node.end(signal.SIGTERM)
            node.start()
            run.cluster.wait_well(f"the restart of {node.name}")
        wait_for("every host to know the new authority", lambda: all(host.authority() != old for host, old in zip(hosts, before)), PATIENCE_S)


@fault("stranger", "security", "somebody without a proof, and one with that of another cluster, ask all nodes", needs=("security",))
def stranger(run: Any) -> None:
    with run.fault("stranger"):
        refused(run, new_token(), "nobody has issued")
        refused(run, run.cluster.strange_token, "another cluster's node has made")
