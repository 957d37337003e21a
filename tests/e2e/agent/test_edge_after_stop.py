"""A worker's `after_stop` runs whatever ended the worker, before the next one starts; it is bounded in time, and its failure is said.

Workers and commands write what they do into one file, which shows the order."""
import contextlib
import json
import os
import signal
from typing import Any

from support.edge import Archive, Host, edgectl
from support.harness import main, wait_for

NOTE = 'echo {what} $EDGED_VERSION >>"$EDGED_DATA/events"'
AFTER = 'grep -qs sleep /proc/$(cat "$EDGED_DATA/pid")/cmdline && echo too early >>"$EDGED_DATA/events"; ' + NOTE.format(what="$0")


def activate(host: Host, version: str, after: str | None = AFTER, **worker: Any) -> None:
    worker["command"] = ["/bin/sh", "-c", f'echo $$ >"$EDGED_DATA/pid"; {NOTE.format(what="start")}; exec sleep 100000']
    worker["probe"] = {"command": ["/bin/sh", "-c", 'tail -n 1 "$EDGED_DATA/events" | grep -q "^start $EDGED_VERSION"']}
    if after:
        worker["after_stop"] = ["/bin/sh", "-c", after, "${WORD}"]
    edgectl(host, "activate", str(Archive(host.folder, {"name": "web", "version": version, "worker": worker}).path))


def new_host() -> Host:
    return Host([], values={"WORD": "after"})


def take_events(host: Host, *wanted: str) -> None:
    path = host.artifact("web") / "data/events"
    wait_for(f"the events {wanted}", lambda: len(path.read_text().splitlines()) >= len(wanted))
    assert tuple(path.read_text().splitlines()) == wanted, path.read_text()
    path.write_text("")


def kill_keeper(host: Host) -> None:
    for pid in host.processes("keeper"):
        with contextlib.suppress(ProcessLookupError):  # a probe's runner looks like one
            os.kill(pid, signal.SIGKILL)


def failure(host: Host) -> str | None:
    said: str | None = json.loads(edgectl(host, "status", "--output", "json"))["artifacts"][0]["after_stop_failure"]
    return said


def test_it_runs_once_whatever_ended_the_worker() -> None:
    with new_host() as host:
        activate(host, "1")
        take_events(host, "start 1")
        os.kill(int((host.artifact("web") / "data/pid").read_text()), signal.SIGKILL)
        take_events(host, "after 1", "start 1")
        kill_keeper(host)
        take_events(host, "after 1", "start 1")
        host.clean()  # as a power cut does
        host.start()
        take_events(host, "after 1", "start 1")
        host.stop()  # the worker doesn't notice
        host.start()
        activate(host, "2")
        take_events(host, "after 1", "start 2")
        edgectl(host, "uninstall", "web")
        take_events(host, "after 2")
        activate(host, "3", after=None)
        take_events(host, "start 3")


def test_it_runs_for_a_version_that_never_starts_again() -> None:
    """The command kills its keeper the first time: no other keeper of that version would come."""
    once = 'mkdir "$EDGED_DATA/$EDGED_VERSION" 2>/dev/null && { kill -KILL $PPID; exec sleep 100000; }; echo said by it; ' + AFTER
    with new_host() as host:
        activate(host, "1", once)
        activate(host, "2", once)
        take_events(host, "start 1", "after 1", "start 2")
        assert "said by it" in (host.artifact("web") / "worker/log.before").read_text()
        edgectl(host, "uninstall", "web")
        take_events(host, "after 2")
        assert not host.processes() and not host.processes("keeper")


def test_its_failure_is_said_and_holds_nothing_up() -> None:
    with new_host() as host:
        activate(host, "1", 'echo no such container; test -e "$EDGED_DATA/mended" || exit 7')
        edgectl(host, "restart", "web")
        assert "after_stop failed: exit code 7" in edgectl(host, "status")
        assert "its last run failed: exit code 7" in edgectl(host, "doctor", code=1)
        log = (host.artifact("web") / "worker/log.before").read_text()
        assert "no such container" in log and "after_stop failed: exit code 7" in log and host.wait_logged("after_stop failed"), log
        (host.artifact("web") / "data/mended").touch()
        activate(host, "2", "trap '' TERM; setsid sleep 100001 & exec sleep 100002", stop_after="300ms")
        assert failure(host) is None
        edgectl(host, "uninstall", "web")
        assert host.wait_logged("took longer than stop_after") and not host.processes()
        activate(host, "3", after=None)
        assert failure(host) is None


if __name__ == "__main__":
    main(globals())
