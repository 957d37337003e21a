"""Workers that get no port or no variables, answer too late, or run out of descriptors: their host notices, and says so."""
import contextlib
import http.server
import os
import pathlib
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Iterator

from support.edge import Archive, Host, Json, edgectl, fleet, get, manifest, steady, text_of
from support.harness import BIN, main, wait_for
from support.network import free_port
from external.promtool import promtool
from agent.test_edge_faults import restart


@contextlib.contextmanager
def listener() -> Iterator[int]:
    """Takes connections, and never says a word."""
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        server.listen(64)
        yield int(server.getsockname()[1])


def test_port_that_somebody_else_has() -> None:
    with fleet() as (plane, host):
        with listener() as port:
            archive = Archive(host.folder, manifest("web", "1", port))
            offer = archive.offer("taken")
            plane.want(offer)
            said = plane.wait_dealt(offer)
            assert said["failed"] and f"port {port}: Address already in use" in said["detail"], said
        plane.want(archive.offer("free"))
        plane.wait_runs("web", "1")


def test_probe_that_never_answers() -> None:
    """The old version stays, and the agent still hears what else is wanted."""
    with fleet() as (plane, host), listener() as mute:
        port = free_port()
        plane.want(Archive(host.folder, manifest("web", "1", port)).offer("1"))
        plane.wait_runs("web", "1")
        about = manifest("web", "2", port, start_within="3s")
        about["worker"]["probe"]["http"] = f"http://127.0.0.1:{mute}/health"
        late, tools = Archive(host.folder, about).offer("2"), Archive(host.folder, manifest("tools", "1")).offer("3")
        plane.want(late, tools)
        assert not plane.wait_dealt(tools)["failed"]
        said = plane.wait_dealt(late)
        assert said["failed"] and "it wasn't up within 3 s" in said["detail"], said
        plane.wait_runs("web", "1")
        assert get(port).startswith("web 1")


def test_descriptors_that_run_out_are_counted() -> None:
    """A monitor decides by these numbers."""
    with fleet() as (plane, host):
        port = free_port()
        leak = f"ulimit -n 64; for i in {{1..50}}; do exec {{fd}}</dev/null; done; exec bin/worker --port {port} --name web"
        plane.want(Archive(host.folder, manifest("web", "1", port, command=["/bin/bash", "-c", leak])).offer("1"))
        plane.wait_runs("web", "1")
        sample = wait_for("its sample", lambda: plane.artifact("web").get("sample"))
        assert sample["fd_limit"] == 64 and sample["fd_used"] > 50, sample
        assert steady(lambda: len(host.processes()) == 1)


def test_metrics_tell_how_workers_do() -> None:
    port, shown = free_port(), free_port()

    def says(*lines: str) -> bool:
        text = get(shown, "/metrics")
        return all(f"\n{line}\n" in text for line in lines)

    with fleet(metrics=f"127.0.0.1:{shown}") as (plane, host):
        plane.want(Archive(host.folder, manifest("web", "1", port)).offer("1"))
        plane.wait_runs("web", "1")
        wait_for("a worker that is well", lambda: says("edged_control_plane_up 1", 'edged_artifact_well{artifact="web"} 1',
                                                       'edged_artifact_failed{artifact="web"} 0', 'edged_worker_exits_total{artifact="web"} 0'))
        for exits, restarts in ((1, 0), (2, 0), (3, 3)):
            os.kill(wait_for("the worker", host.processes)[0], signal.SIGKILL)
            wait_for("its exit", lambda: says(f'edged_worker_exits_total{{artifact="web"}} {exits}',
                                                f'edged_worker_restarts{{artifact="web"}} {restarts}'))
        promtool("check", "metrics", stdin=get(shown, "/metrics"))


def test_warm_up_that_ends_unseen_counts_for_nobody() -> None:
    """The counters can't be read before it is over."""
    class Page(http.server.BaseHTTPRequestHandler):
        readable = False

        def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
            pass

        def do_GET(self) -> None:  # pylint: disable=invalid-name
            self.send_response(200 if Page.readable else 503)
            self.end_headers()
            self.wfile.write(b"errors_total 50\nrequests_total 60\n")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page) as server, fleet() as (plane, host):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        metrics = {"url": f"http://127.0.0.1:{server.server_address[1]}/", "errors": "errors_total", "requests": "requests_total",
                   "warm_up": "1s"}
        plane.want(Archive(host.folder, manifest("web", "1", free_port(), metrics=metrics)).offer("1"))
        plane.wait_runs("web", "1")
        time.sleep(2)
        Page.readable = True

        def counted() -> Json | None:
            plane.catch_up()  # a new sample alone is no reason to report
            said: Json = plane.artifact("web").get("sample", {})
            return said if said.get("counts") and "unmeasured" not in said else None
        sample = wait_for("counters", counted)
        assert sample["errors"] == 0 and sample["requests"] == 0, sample
        server.shutdown()


def test_variables_of_the_artifact_and_of_the_host() -> None:
    """The host's file is read at each start, counts first, and a fault in it is told without its content."""
    with Host([]) as host:
        secrets = host.folder / "web.env"
        secrets.write_text("# the host's own\nPASSWORD='two words'\n\nLEVEL=debug\n")
        show = 'test "$LEVEL" = debug && echo "$PASSWORD, $SITE" >$EDGED_DATA/said'
        about = {**manifest("web", "1"), "check": ["/bin/sh", "-c", show],
                 "worker": {"command": ["/bin/sh", "-c", f"{show}; exec sleep 1000"], "environment": {"LEVEL": "info", "SITE": "a=b"},
                            "environment_file": str(secrets)}}
        edgectl(host, "activate", str(Archive(host.folder, about).path))
        said = host.artifact("web") / "data/said"
        wait_for("its variables", lambda: said.read_text() == "two words, a=b\n")
        secrets.write_text("LEVEL=debug\nPASSWORD=new\n")
        host.end_worker("web")
        wait_for("the next start", lambda: said.read_text() == "new, a=b\n")
        secrets.write_text("PASSWORD=new\nhunter2\n")
        why = edgectl(host, "activate", str(Archive(host.folder, {**about, "version": "2"}).path), code=1)
        assert f"{secrets}: line 2 isn't NAME=VALUE" in why and "hunter2" not in why, why


def test_worker_starts_after_those_that_it_needs() -> None:
    """When the host starts: all keepers are gone, and what is needed takes a while."""
    with Host([]) as host:
        port, slow, said = free_port(), host.folder / "slow", host.artifact("app") / "data/said"
        starts = f"while test -e {slow}; do sleep 0.1; done; exec bin/worker --port {port} --name db"
        needed = manifest("db", "1", port, command=["/bin/sh", "-c", starts])
        note = f"(: </dev/tcp/127.0.0.1/{port}) && echo after >>$EDGED_DATA/said || echo before >>$EDGED_DATA/said; exec sleep 1000"
        for about in (needed, {**manifest("app", "1"), "worker": {"command": ["/bin/bash", "-c", note], "start_after": ["db", "elsewhere"]}}):
            edgectl(host, "activate", str(Archive(host.folder, about).path))
        wait_for("its first start", lambda: text_of(said))
        host.stop()
        host.clean()
        slow.touch()
        restart(host)
        wait_for("a worker that waits", lambda: host.about("app")["why"] == "it waits for db")
        assert "why: it waits for db" in edgectl(host, "status")
        slow.unlink()
        wait_for("its start", lambda: said.read_text().split() == ["after", "after"])


def keeper_of(host: Host, name: str) -> int:
    """0: it has none."""
    return next((pid for pid in host.processes("keeper") if f"/{name}\0".encode() in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()), 0)


def test_agent_ends_while_a_worker_waits() -> None:
    """What it needs is closed first, and the next artifact takes its time, since its worker doesn't want to end."""
    stubborn = {"command": ["/bin/sh", "-c", "trap '' TERM; while :; do sleep 0.1; done"], "stop_after": "5s"}
    waits = {"command": ["/bin/sleep", "1000"], "start_after": ["db"]}
    with Host([], limits={"start_seconds": 60}) as host:
        slow, app = ({**manifest(name, "1"), "worker": worker} for name, worker in (("slow", stubborn), ("app", waits)))
        for about in (manifest("db", "1", free_port()), slow, app):
            edgectl(host, "activate", str(Archive(host.folder, about).path))
        os.kill(host.wait_well("db")["worker"]["pid"], signal.SIGSTOP)
        wait_for("a probe without an answer", lambda: not host.about("db")["well"])
        os.kill(keeper_of(host, "app"), signal.SIGKILL)
        wait_for("a worker that waits", lambda: host.about("app")["why"] == "it waits for db")
        with subprocess.Popen([str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "uninstall", "slow"], stderr=subprocess.DEVNULL):
            wait_for("its end to begin", lambda: host.about("slow")["doing"] == "switching")
            assert host.stop() == 0
        assert keeper_of(host, "app") == 0, "it was started as if what it needs ran"


if __name__ == "__main__":
    main(globals())
