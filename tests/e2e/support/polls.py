"""Shows that news reached a host by the fast path. Without that path it still arrives, but only once the host's long poll has run out."""
import contextlib
import ssl
import uuid
from collections.abc import Iterator

from support.edge import Host, text_of
from support.harness import Node, wait_for

AGENT_WAIT = "30s"  # WAIT_MS in agent/sync/sync_state.c
UNREACHED_INDEX = 2**53


@contextlib.contextmanager
def outrun_poll(healthy: Node) -> Iterator[None]:
    """The block must finish while a poll without news, as long as an agent's, still waits at this node."""
    with contextlib.closing(healthy.connect()) as connection:
        connection.request("GET", f"/v1/flags?consistency=stale&index={UNREACHED_INDEX}&wait={AGENT_WAIT}", headers=healthy.headers())
        yield
        connection.sock.setblocking(False)
        with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError):
            status = connection.sock.recv(len("HTTP/1.1 200")).decode() or "a closed connection"
            raise AssertionError(f"the news came too late: a long poll that began before it has already ended with {status}")


@contextlib.contextmanager
def outrun_agent_poll(healthy: Node, host: Host) -> Iterator[None]:
    """A new flag first makes the agent poll again, so none of its timeouts can fire before the poll at `healthy` runs out."""
    key = f"poll-{uuid.uuid4().hex[:8]}"
    with outrun_poll(healthy):
        answer = healthy.cluster.client().change("PUT", f"/v1/flags/{key}/definition", {"type": "bool", "default": True, "safe": False})
        assert answer.status in (200, 201), answer
        wait_for("a new flag on the host", lambda: key in text_of(host.state / "flags.json"))
        yield
