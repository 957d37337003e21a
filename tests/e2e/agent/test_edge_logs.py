"""What a worker prints: with times and bounded in its log, and in a journal that may be absent or stall."""
import datetime
import os
import pathlib
import re
import socket
import subprocess
import time

from support.edge import Host, edgectl
from support.harness import BIN, PATIENCE_S, Skip, cli_env, main, wait_for
from agent.test_edge_fleet import fleet
from agent.test_edge_probes import pack, status

TIMED = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3})Z (.*)")
UP = {"command": ["/bin/sh", "-c", "test -e $EDGED_DATA/up"], "every": "100ms"}
NEVER_UP = {"command": ["/bin/false"]}  # without a probe, a worker that takes two seconds to end is up


def timed_lines(text: str) -> list[tuple[float, str]]:
    found = [TIMED.fullmatch(line) for line in text.splitlines()]
    assert all(found), text[:1000]
    return [(datetime.datetime.fromisoformat(f"{line[1]}+00:00").timestamp(), line[2]) for line in found if line]


def test_each_line_has_its_time_and_reasons_have_none() -> None:
    with Host([]) as host:
        began = time.time()
        says = "printf 'one '; sleep 0.3; printf 'line\\n\\n'; echo two >&2; printf 'no\\0end'"
        why = edgectl(host, "activate", pack(host, "1", f"{says}; exit 1", probe=NEVER_UP), code=1)
        assert "last lines:\none line\n\ntwo\nno?end" in why, why
        log = host.artifact("web") / "worker/log"
        lines = timed_lines(log.read_text())[:4]
        assert [text for _, text in lines] == ["one line", "", "two", "no\0end"], lines
        assert began - 0.001 <= lines[0][0] <= lines[2][0] <= time.time(), lines
        edgectl(host, "activate", pack(host, "2", "printf half; touch $EDGED_DATA/up; exec sleep 1000", probe=UP))
        host.end_worker("web")
        wait_for("a line for each start", lambda: [text for _, text in timed_lines(log.read_text())] == ["half", "half"])


def test_log_stays_within_its_size() -> None:
    with Host([], limits={"log_bytes": "100KiB"}) as host:
        why = edgectl(host, "activate", pack(host, "1", "seq 100000; exit 1", probe=NEVER_UP), code=1)
        assert why.endswith("last lines:\n" + "".join(f"{number}\n" for number in range(99951, 100001))), why
        older, newer = ((host.artifact("web") / "worker" / name).read_text() for name in ("log.1", "log"))
        assert 64 * 1024 < len(older) <= 100 * 1024 and len(newer) <= 100 * 1024
        numbers = [int(text) for _, text in timed_lines((older + newer).split("\n", 1)[1])]
        assert numbers == list(range(numbers[0], 100001))


def start_with_own_journal(host: Host) -> pathlib.Path:
    """The agent sees a folder of the test in the place of systemd's. Returns where its socket is looked for."""
    if os.geteuid() != 0:
        raise Skip("NOT CHECKED: a mount namespace needs root")
    (host.folder / "journal").mkdir()
    mounts = f'mount -t tmpfs tmpfs /run && mount --mkdir --bind {host.folder}/journal /run/systemd/journal && exec "$@"'
    host.stop()
    host.start(through=("unshare", "--mount", "--propagation", "private", "sh", "-c", mounts, "sh"))
    return host.folder / "journal/stdout"


def read_until(stream: socket.socket, words: bytes) -> bytes:
    stream.settimeout(PATIENCE_S)
    got = b""
    while words not in got:
        block = stream.recv(1 << 20)
        assert block, got[-300:]
        got += block
    return got


def test_journal_that_is_absent_stalls_or_ends_holds_up_no_worker() -> None:
    """The worker ticks, and prints more than any queue holds when a file tells it to."""
    ticks = """cd $EDGED_DATA; touch up; while sleep 0.1; do echo tick
               if test -e flood; then yes $(printf %01000d 0) | head -c 30000000; rm flood; fi; done"""
    with Host([], journal=True) as host, socket.socket(socket.AF_UNIX) as journal:
        place = start_with_own_journal(host)
        edgectl(host, "activate", pack(host, "1", ticks, probe=UP))
        wait_for("a word of it", lambda: "there is no journal" in host.log())
        journal.bind(str(place))
        journal.listen()
        journal.settimeout(PATIENCE_S)
        flood = host.artifact("web") / "data/flood"
        with journal.accept()[0] as stream:
            assert read_until(stream, b"\ntick\n").startswith(b"web\n\n6\n1\n0\n0\n0\n")
            flood.touch()
            wait_for("the end of the flood", lambda: not flood.exists())
            read_until(stream, b"bytes of output went only to worker/log\n")
        with journal.accept()[0] as stream:
            assert read_until(stream, b"\ntick\n").startswith(b"web\n")
        assert status(host)["worker"]["exits"] == 0
        why = edgectl(host, "activate", pack(host, "2", "echo no such table; exit 1", probe=NEVER_UP), code=1)
        assert "last lines:\nno such table" in why, why


def test_follow_prints_each_line_once_and_outlasts_its_node() -> None:
    with fleet(1, nodes=1) as (cluster, (host,)):
        said, log, node = host.folder / "said", host.artifact("web") / "data/log", cluster.nodes[0]
        edgectl(host, "activate", pack(host, "1", "cd $EDGED_DATA; seq 5 >log; touch up; exec tail -f log", probe=UP))
        wait_for("the host's report", lambda: "web" in str(node.ask("GET", "/v1/hosts").json()))

        def wait_printed(*lines: str) -> None:
            wait_for(f"{lines}", lambda: tuple(line.split()[-1] for line in said.read_text().splitlines()) == lines)

        with said.open("w") as out, subprocess.Popen([BIN / "autonomy", "logs", "web", "-f", "-n", "2", "--timeout", "1s"], stdout=out,
                                                     env=cli_env(cluster)) as follower:
            try:
                wait_printed("4", "5")
                node.kill()
                with log.open("a") as more:
                    more.write("5\n5\n6\n")
                node.start()
                wait_printed("4", "5", "5", "5", "6")
            finally:
                follower.terminate()


if __name__ == "__main__":
    main(globals())
