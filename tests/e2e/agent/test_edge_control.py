"""edgectl on a host: what runs, activation and revert by hand, with and without a control plane."""
import contextlib
import json
import os
import pty
import re
import socket
import subprocess

from support.edge import Archive, Host, Json, add_file, edgectl, fleet, get, manifest
from support.harness import BIN, PATIENCE_S, main, wait_for
from support.network import free_port


def ask(host: Host, word: str) -> Json:
    answer: Json = json.loads(edgectl(host, word, "--output", "json"))
    return answer


def test_host_on_its_own() -> None:
    with Host([]) as host:
        port = free_port()
        first, second, sick = (Archive(host.folder, manifest("checkout", number, port, arguments))
                               for number, arguments in (("1", ()), ("2", ()), ("3", ("--sick", "--exit-after=1"))))
        assert "none" in edgectl(host, "status")
        first.path = first.path.rename(host.folder / "the first #1 ä.tar")
        assert "checkout 1 is active" in edgectl(host, "activate", str(first.path))
        assert "checkout 2 is active" in edgectl(host, "activate", str(second.path))
        assert get(port).startswith("checkout 2,")
        assert "3 failed to start" in edgectl(host, "activate", str(sick.path), code=1)
        assert "checkout 1 is active" in edgectl(host, "revert", "checkout")
        assert get(port).startswith("checkout 1,")
        assert "checkout 2 is active" in edgectl(host, "revert", "checkout", "2")
        artifact = ask(host, "status")["artifacts"][0]
        assert artifact["well"] and not artifact["failed"] and [v["version"] for v in artifact["versions"]] == ["2", "1"], artifact
        edgectl(host, "unlock", "checkout", "--reason", "two versions are here", "--for", "1s")
        assert "no version 7" in edgectl(host, "revert", "checkout", "7", code=1)
        assert "no artifact" in edgectl(host, "revert", "nothing", code=1)
        assert "can't be read" in edgectl(host, "activate", "/dev/null", code=1)
        wait_for("nothing to stay of what was refused", lambda: not list((host.state / "incoming").iterdir()))
        assert int((host.state / "pid").read_text()) == host.process.pid if host.process else False
        assert os.readlink(host.state / "rpc.sock") == "ctl.sock"
        assert host.stop() == 0 and not (host.state / "ctl.sock").exists() and get(port).startswith("checkout 2,")
        assert "doesn't answer" in edgectl(host, "status", code=3)


def test_worker_is_well_as_soon_as_its_activation_returns() -> None:
    """Also when the agent's look at it takes long, here because its metrics never answer."""
    with Host([]) as host, socket.create_server(("127.0.0.1", 0)) as mute:
        metrics = {"url": f"http://127.0.0.1:{mute.getsockname()[1]}/", "errors": "errors_total", "requests": "requests_total"}
        edgectl(host, "activate", str(Archive(host.folder, manifest("web", "1", free_port(), metrics=metrics)).path))
        assert host.about("web")["well"]


def test_restart_waits_until_the_worker_is_well() -> None:
    """It fails when the worker doesn't come up, and says why; the worker is then started again as after any other end."""
    with Host([]) as host:
        port = free_port()
        command = ["/bin/sh", "-c", f'test ! -e "$EDGED_DATA/broken" && exec bin/worker --port {port} --name web']
        for archive in (Archive(host.folder, manifest("web", "1", port, command=command)), Archive(host.folder, manifest("files", "1"))):
            edgectl(host, "activate", str(archive.path))
        old = get(port)
        assert "web 1 was restarted, and is well" in edgectl(host, "restart", "web")
        assert get(port).startswith("web 1,") and get(port) != old
        broken = host.artifact("web") / "data/broken"
        broken.touch()
        assert "1 failed to restart: it stopped with exit code 1" in edgectl(host, "restart", "web", code=1)
        broken.unlink()
        wait_for("the worker", lambda: get(port).startswith("web 1,"))
        assert "files 1 has no worker" in edgectl(host, "restart", "files", code=1)
        assert "no artifact" in edgectl(host, "restart", "nothing", code=1)
        edgectl(host, "restart", code=2)


def type_uninstall(host: Host, answer: str, code: int) -> str:
    """What a terminal shows, where somebody answers the question."""
    outer, inner = pty.openpty()
    command = [BIN / "edgectl", "--socket", host.state / "ctl.sock", "uninstall"]
    with subprocess.Popen(command, stdin=inner, stdout=inner, stderr=inner) as program:
        os.write(outer, answer.encode())
        assert program.wait(PATIENCE_S) == code
    os.close(inner)
    shown = b""
    with open(outer, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # EIO is a terminal's end
        while part := terminal.read(4096):
            shown += part
    return shown.decode()


def test_uninstall_keeps_data_and_says_so() -> None:
    with Host([]) as host:
        port = free_port()
        for archive in (Archive(host.folder, manifest("web", "0", port)), Archive(host.folder, manifest("web", "1", port)),
                        Archive(host.folder, manifest("files", "1"))):
            edgectl(host, "activate", str(archive.path))
        data = host.artifact("web") / "data"
        (data / "customers").write_text("precious")
        edgectl(host, "uninstall", "web", "--all", code=2)
        assert "not confirmed" in type_uninstall(host, "yes\n", 1) and get(port).startswith("web 1,")
        said = edgectl(host, "uninstall")
        assert "web is removed" in said and "files is removed" in said and said.count("kept:") == 1 and str(data) in said, said
        assert not host.processes() and not get(port) and (data / "customers").read_text() == "precious"
        assert not list((host.artifact("web") / "versions").iterdir()) and not (host.artifact("web") / "current").exists()
        edgectl(host, "activate", str(host.folder / "web-1.tar"))
        assert get(port).startswith("web 1,")
        said = type_uninstall(host, "all\n", 0)
        assert "host: web\r\n" in said and "web is removed" in said and not get(port), said
        edgectl(host, "activate", str(host.folder / "web-1.tar"))
        assert "web is removed" in edgectl(host, "uninstall", "--all")


def test_changed_files_are_put_back_unless_unlocked() -> None:
    with fleet(limits={"verify_seconds": 1}) as (plane, host):
        port = free_port()
        archive = Archive(host.folder, manifest("web", "1", port), lambda tar: add_file(tar, "etc/limits", b"10"))
        plane.want(archive.offer("a"))
        plane.wait_runs("web", "1")
        worker, current = get(port), host.artifact("web") / "current"
        (current / "etc/limits").write_text("99")
        (current / "bin/worker").unlink()  # the agent may have looked in between
        (current / "etc/own").write_text("a worker may add files")
        wait_for("both files", lambda: (current / "etc/limits").read_text() == "10" and (current / "bin/worker").exists())
        said = wait_for("a word about it", lambda: (s := plane.artifact("web")).get("detail") and s)
        assert not said["failed"] and re.match(r"([12]) files of 1 were changed on the host, \1 are put back", said["detail"]), said
        assert (current / "etc/own").exists() and get(port) == worker
        current.unlink()
        wait_for("the link", current.exists)
        assert "say why" in edgectl(host, "unlock", "web", code=1)
        edgectl(host, "unlock", "web", "--reason", "a quick look", "--for", "8s")
        (current / "etc/limits").write_text("11")
        wait_for("the reason", lambda: "a quick look" in plane.artifact("web")["detail"])
        assert (current / "etc/limits").read_text() == "11"
        wait_for("the end of it", lambda: (current / "etc/limits").read_text() == "10")


def test_change_by_hand_is_told() -> None:
    with fleet() as (plane, host):
        first, second = (Archive(host.folder, manifest("tools", number)) for number in ("1", "2"))
        plane.want(first.offer("a"))
        plane.wait_runs("tools", "1")
        assert "by_hand" not in plane.artifact("tools")
        edgectl(host, "activate", str(second.path))
        said = plane.wait_runs("tools", "2")
        assert said["by_hand"] and said["offer_id"] == "a" and said["failed"] and "on the host itself" in said["detail"], said
        host.kill()
        host.start()
        plane.want(Archive(host.folder, manifest("tools", "3"), mode="w").offer("b", sha256="0" * 64))
        said = plane.wait_dealt({"offer_id": "b", "name": "tools"})
        assert said["by_hand"] and said["failed"], f"it was refused, and what runs is still what somebody gave the host: {said}"
        plane.want(first.offer("c"))
        said = plane.wait_runs("tools", "1")
        assert "by_hand" not in said and said["offer_id"] == "c" and not said["failed"], said
        edgectl(host, "uninstall", "tools")
        said = wait_for("the removal", lambda: (s := plane.artifact("tools")).get("by_hand") and s)
        assert "version" not in said and "on" not in said, said


def test_change_by_hand_comes_before_an_offer_that_waits() -> None:
    """What a person does holds until the control plane says something newer: what it had offered before isn't taken afterwards."""
    with fleet() as (plane, host):
        first, second, third = (Archive(host.folder, manifest("tools", number)) for number in ("1", "2", "3"))
        plane.want(first.offer("a"))
        plane.wait_runs("tools", "1")
        plane.want(second.offer("b", url=plane.url + "/not-yet"))
        wait_for("the download", lambda: host.about("tools")["doing"] == "fetching")
        edgectl(host, "activate", str(third.path))
        said = plane.wait_dealt({"offer_id": "b", "name": "tools"})
        assert said["by_hand"] and said["failed"] and "3 was activated on the host itself" in said["detail"], said


def test_revert_goes_one_version_back_from_what_comes_up() -> None:
    """The version that is being started isn't in use yet, so the one before it is the one that ran a moment ago."""
    with fleet() as (plane, host):
        port = free_port()
        first, second, sick = (Archive(host.folder, manifest("web", number, port, arguments))
                               for number, arguments in (("1", ()), ("2", ()), ("3", ("--sick",))))
        for archive in (first, second):
            edgectl(host, "activate", str(archive.path))
        plane.want(sick.offer("a"))
        wait_for("its worker", lambda: get(port).startswith("web 3,"))
        assert "web 2 is active" in edgectl(host, "revert", "web") and get(port).startswith("web 2,")
        plane.catch_up()  # an earlier report says that 3 didn't come up
        said = plane.artifact("web")
        assert said["offer_id"] == "a" and said["by_hand"] and said["failed"] and "2 was activated on the host itself" in said["detail"], said


def test_what_a_person_confirms_is_not_overrun() -> None:
    """Somebody keeps the version in use while another one is being checked: that one is left, as with any other change."""
    with fleet() as (plane, host):
        first, second = (Archive(host.folder, manifest("tools", number)) for number in ("1", "2"))
        for archive in (first, second):
            edgectl(host, "activate", str(archive.path))
        for offer_id, words in (("a", ("activate", str(second.path))), ("b", ("revert", "tools"))):
            plane.want(Archive(host.folder, manifest("tools", "3", check=["bin/worker", "--self-test=60000"])).offer(offer_id))
            wait_for("its check", host.processes)
            assert "tools 2 is active" in edgectl(host, *words)
            said = plane.wait_dealt({"offer_id": offer_id, "name": "tools"})
            assert said["by_hand"] and said["failed"] and said["version"] == "2", said
        plane.catch_up()  # `revert` counts from the offer until the host has dropped that
        assert "tools 1 is active" in edgectl(host, "revert", "tools")


def test_doctor_names_what_mends() -> None:
    with Host(["http://127.0.0.1:1"], limits={"free_bytes": 1 << 39}) as host:
        wait_for("the first try", lambda: host.read("/v1/status")["control_plane"]["note"])
        doctor = json.loads(edgectl(host, "doctor", "--output", "json", code=1))
        assert any("127.0.0.1:1" in check["detail"] for check in doctor["checks"]), doctor
        wrong = {check["name"]: check["mend"] for check in doctor["checks"] if not check["ok"]}
        assert set(wrong) == {"disk", "control plane"} and all(wrong.values()), doctor
        assert "mend it:" in edgectl(host, "doctor", code=1)


def test_doctor_says_why_the_control_plane_has_nothing() -> None:
    """It answered a moment ago, so it isn't away: the token has ended, the name is another host's, or the URLs lead to another cluster."""
    with fleet() as (plane, host):
        plane.catch_up()
        assert "ok      control plane" in edgectl(host, "doctor")

        def told(mend: str) -> bool:
            plane.answer_now()
            checks = host.read("/v1/doctor")["checks"]
            return any(check["name"] == "control plane" and not check["ok"] and mend in check["mend"] for check in checks)
        for plane.failing, mend in ((401, "autonomy fleet add web-1"), (409, "`name` of its own")):
            wait_for(mend, lambda mend=mend: told(mend))
        plane.hold, plane.cluster_id, plane.failing = "this is another cluster", "decaf", 0
        wait_for("the other cluster", lambda: told("autonomy fleet adopt c0ffee"))
        assert "autonomy fleet adopt c0ffee" in edgectl(host, "doctor", code=1)


if __name__ == "__main__":
    main(globals())
