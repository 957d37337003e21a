"""What a waiting host costs a node: memory, and header bytes."""
import contextlib
import email.utils

from support.harness import Cluster, main
from support.resident import without_huge_pages
from external.rivals import Autonomy
from support.watchers import Hosts, Streams, resident_kb

COUNT = 900


def measure_kib(kind, header_bytes):
    with without_huge_pages(), contextlib.ExitStack() as stack:
        system = Autonomy(stack, api=f"  header_bytes: {header_bytes}\n")
        before_kb = resident_kb(system)
        watchers = kind(stack, system, COUNT)
        watchers.time_change_ms("stop")
        return (resident_kb(system) - before_kb) / COUNT


def test_room_for_large_headers_takes_no_memory():
    """If the buffers were resident, the difference would be 28 KiB for hosts, and 16 for streams."""
    for kind in Hosts, Streams:
        large, small = measure_kib(kind, "32KiB"), measure_kib(kind, "4KiB")
        print(f"# {kind.__name__}: {large:.1f} KiB; with small buffers {small:.1f}")
        assert large < small + 9


def test_large_and_small_headers_share_a_connection():
    """The requests are sent together, so each has arrived while the one before it waits."""
    with Cluster(1, secure=False) as cluster:
        for first in range(3):
            headers = [f"Authorization: Bearer {'t' * 30000}", "A: 1", f"Cookie: a={'c' * 14000}", "A: 1", "Connection: close"][first:]
            with contextlib.closing(cluster.nodes[0].connect()) as connection:
                connection.send("".join(f"POST /v1/hosts/h/sync?wait=10ms HTTP/1.1\r\nHost: a\r\n{line}\r\n\r\n" for line in headers).encode())
                assert connection.sock.makefile("rb").read().count(b"HTTP/1.1 200 ") == len(headers), first


def test_only_agents_polls_lack_the_common_headers():
    common = {"Date", "Content-Type", "X-Content-Type-Options", "X-Autonomy-Index", "X-Autonomy-Term", "X-Request-Id", "Cache-Control"}
    agent = {"User-Agent": "edged/0.4.0"}
    with Cluster(1, secure=False) as cluster:
        node = cluster.nodes[0]
        for path in "/v1/hosts/h/stops", "/v1/hosts/h/sync":
            assert set(node.ask("POST", path, {}, agent).headers) == {"Content-Length"}
            for answer in node.ask("POST", path, {}), node.ask("POST", path, {"seq": "x"}, agent), node.ask("GET", "/v1/hosts", None, agent):
                assert common <= set(answer.headers)
                date = answer.headers["Date"]
                assert email.utils.format_datetime(email.utils.parsedate_to_datetime(date), usegmt=True) == date


if __name__ == "__main__":
    main(globals())
