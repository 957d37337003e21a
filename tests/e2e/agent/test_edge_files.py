"""edgectl verify, run and doctor: are the files of the version in use what was unpacked, and what follows from it."""
import json
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Callable

from support.edge import Archive, Host, Json, add_file, edgectl, fleet, get, manifest
from support.harness import BIN, main, wait_for
from support.network import free_port

TOOL = b"""#!/bin/sh
echo "$EDGED_ARTIFACT $EDGED_VERSION $EDGED_DATA $PWD $*"
read -r line && echo "read $line"
exit 7
"""


def fill(tar: tarfile.TarFile) -> None:
    add_file(tar, "bin/tool", TOOL, 0o755)
    add_file(tar, "etc/limits", b"10")
    add_file(tar, "etc/odd \\ name", b"odd")
    add_file(tar, "etc/link", b"", type=tarfile.SYMTYPE, linkname="limits")


def tools(host: Host, **about: object) -> pathlib.Path:
    """A host with one artifact, whose files nobody but the test looks at. @return the version's folder"""
    edgectl(host, "activate", str(Archive(host.folder, {**manifest("tools", "1"), **about}, fill).path))
    host.wait_verified("tools")
    return host.artifact("tools") / "current"


def run(host: Host, *arguments: str, cwd: pathlib.Path | None = None, said: str = "") -> "subprocess.CompletedProcess[str]":
    command = [str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "run", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False, cwd=cwd, input=said)


def to_link(path: pathlib.Path) -> None:
    path.unlink()
    path.symlink_to("/etc/hostname")


def to_folder(path: pathlib.Path) -> None:
    path.unlink()
    (path / "below").mkdir(parents=True)


def folder_to_link(path: pathlib.Path) -> None:
    """What lies behind the link looks the same, and isn't the artifact's."""
    elsewhere = pathlib.Path(tempfile.mkdtemp(dir=path.parents[4]))
    path.parent.rename(elsewhere / "etc")
    path.parent.symlink_to(elsewhere / "etc")


def folder_to_file(path: pathlib.Path) -> None:
    shutil.rmtree(path.parent)
    path.parent.write_text("no folder")


CHANGES: dict[str, tuple[str, Callable[[pathlib.Path], object]]] = {
    "other content": ("changed", lambda path: path.write_text("99")),
    "removed": ("missing", pathlib.Path.unlink),
    "a link in its place": ("changed", to_link),
    "a folder in its place": ("changed", to_folder),
    "its folder removed": ("missing", lambda path: shutil.rmtree(path.parent)),
    "a link in its folder's place": ("changed", folder_to_link),
    "a file in its folder's place": ("missing", folder_to_file),
    "all removed": ("missing", lambda path: shutil.rmtree(path.parents[1].resolve())),
    "may be executed": ("changed", lambda path: path.chmod(0o755)),
}


def test_each_change_is_seen_refused_and_mended() -> None:
    with Host([]) as host:
        current = tools(host)
        limits = current / "etc/limits"
        assert "tools 1 is as it was unpacked" in edgectl(host, "verify", "tools")
        assert "nothing to put back" in edgectl(host, "doctor", "--repair")
        host.wait_verified("tools")  # with nothing to put back, it doesn't wait for the look that it asked for
        for name, (fault, change) in CHANGES.items():
            change(limits)
            said = edgectl(host, "verify", code=1)
            assert f"{fault}  {limits}\n" in said and "edgectl doctor --repair" in said, (name, said)
            found = json.loads(edgectl(host, "verify", "tools", "--output", "json", code=1))
            assert not found["intact"] and {"path": str(limits), "kind": "file", "fault": fault} in found["artifacts"][0]["differences"], found
            refused = run(host, "tools", "--", "bin/tool")
            assert refused.returncode == 1 and str(current / "etc") in refused.stderr and "doctor --repair" in refused.stderr, refused
            said = edgectl(host, "doctor", "--repair")
            assert f"put back: {limits}\n" in said and "ok      artifact tools" in said, (name, said)
            assert limits.read_text() == "10" and os.readlink(current / "etc/link") == "limits" and not limits.parent.is_symlink(), name
            assert json.loads(edgectl(host, "verify", "--output", "json"))["intact"]


def test_program_runs_as_if_the_caller_had_started_it() -> None:
    with Host([]) as host:
        current = tools(host)
        ran = run(host, "tools", "--", "bin/tool", "--output", "a  b", "--", "c", cwd=host.folder, said="a line\n")
        assert ran.returncode == 7 and ran.stdout == (
            f"tools 1 {host.artifact('tools')}/data {host.folder} --output a  b -- c\nread a line\n"), ran
        assert run(host, "tools", "--", "/bin/sh", "-c", 'test "$EDGED_ARTIFACT" = tools').returncode == 0
        (current / "etc/own").write_text("added files don't matter")
        assert run(host, "tools", "--", "/bin/true").returncode == 0
        missing = run(host, "tools", "--", "bin/none")
        assert missing.returncode == 1 and "bin/none can't be started" in missing.stderr and "within the artifact" in missing.stderr, missing
        for wrong in (["tools"], ["tools", "bin/tool"], ["tools", "--"], ["--", "bin/tool"], ["tools", "bin/tool", "--", "x"]):
            refused = run(host, *wrong)
            assert refused.returncode == 2 and "run takes a name, `--` and a program" in refused.stderr, (wrong, refused)


def test_unlocked_artifact_is_left_alone() -> None:
    with Host([], limits={"verify_seconds": 1}) as host:
        current = tools(host)
        edgectl(host, "unlock", "tools", "--reason", "a quick look", "--for", "5m")
        (current / "etc/limits").write_text("99")
        assert "it is unlocked until" in edgectl(host, "verify", "tools", code=1)
        assert run(host, "tools", "--", "/bin/true").returncode == 0
        assert "left alone: tools is unlocked until" in edgectl(host, "doctor", "--repair")
        assert (current / "etc/limits").read_text() == "99"


def test_links_are_put_back_but_not_over_what_is_not_ours() -> None:
    with Host([], install_roots=[tempfile.gettempdir()]) as host:
        hook, own = host.folder / "hook", host.folder / "own"
        current = tools(host, links=[{"from": "bin/tool", "to": str(hook)}, {"from": "etc/limits", "to": str(own)}])
        hook.unlink()
        own.unlink()
        own.write_text("somebody's")
        current.unlink()
        said = edgectl(host, "verify", code=1)
        assert f"missing  {hook}\n" in said and f"changed  {own}\n" in said and f"missing  {current}\n" in said, said
        assert run(host, "tools", "--", "/bin/true").returncode == 0, "its own files are what they were"
        said = edgectl(host, "doctor", "--repair", code=1)
        assert f"put back: {hook}\n" in said and f"put back: {current}\n" in said and f"can't be put back: {own};" in said, said
        assert own.read_text() == "somebody's" and hook.read_bytes() == TOOL


def test_place_of_a_link_goes_to_one_artifact() -> None:
    """Both find it free, and are checked at the same time."""
    with Host([], install_roots=[tempfile.gettempdir()]) as host:
        place = host.folder / "hook"
        archives = {name: Archive(host.folder, {**manifest(name, "1", check=["bin/worker", "--self-test=1500"]),
                                                "links": [{"from": "artifact.yaml", "to": str(place)}]}) for name in ("one", "two")}
        asked = {name: subprocess.Popen([str(BIN / "edgectl"), "--socket", str(host.state / "ctl.sock"), "activate", str(archive.path)],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) for name, archive in archives.items()}
        said = {name: run.communicate()[1] for name, run in asked.items()}
        codes = {run.returncode: name for name, run in asked.items()}
        assert set(codes) == {0, 1} and f"{place} is there already" in said[codes[1]], said
        assert os.readlink(place) == f"{host.artifact(codes[0])}/current/artifact.yaml"
        assert not (host.artifact(codes[1]) / "current").exists()


def test_manifest_is_what_sha256sum_reads() -> None:
    with Host([]) as host:
        current = tools(host)
        lines = edgectl(host, "doctor", "--manifest")

        def check() -> "subprocess.CompletedProcess[str]":
            return subprocess.run(["sha256sum", "-c", "--strict"], input=lines, capture_output=True, text=True, check=False)
        assert len(lines.splitlines()) == 4 and check().returncode == 0, (lines, check())
        listed = json.loads(edgectl(host, "doctor", "--manifest", "--output", "json"))["artifacts"][0]
        assert {file["path"] for file in listed["files"]} == {str(current / name) for name in
                                                              ("artifact.yaml", "bin/tool", "etc/limits", "etc/odd \\ name")}, listed
        (current / "etc/limits").write_text("99")
        assert check().returncode == 1 and f"{current}/etc/limits: FAILED" in check().stdout, check()


def test_repair_does_not_wait_for_the_next_version() -> None:
    with fleet() as (plane, host):
        current = tools(host)
        passes = host.folder / "passes"
        check = ["/bin/sh", "-c", f"until test -e {passes}; do sleep 0.1; done"]
        plane.want(Archive(host.folder, manifest("tools", "2", check=check)).offer("a"))
        wait_for("its check to begin", host.processes)
        (current / "etc/limits").unlink()
        assert f"put back: {current}/etc/limits\n" in edgectl(host, "doctor", "--repair")
        assert host.processes() and '"doing": "checking"' in edgectl(host, "status", "--output", "json"), "the check goes on"
        passes.touch()
        plane.wait_runs("tools", "2")
        assert "tools 2 is as it was unpacked" in edgectl(host, "verify")


def test_what_cannot_be_put_back_is_named() -> None:
    with Host([]) as host:
        current = tools(host)
        shutil.rmtree(host.artifact("tools") / "archives")
        (current / "etc/limits").unlink()
        said = edgectl(host, "doctor", "--repair", code=1)
        assert f"can't be put back: {current}/etc/limits; the agent's log says why" in said and host.wait_logged("why="), said
        shutil.rmtree(host.artifact("tools") / "seals")
        for words in (["verify"], ["run", "tools", "--", "/bin/true"], ["doctor", "--manifest"]):
            assert "there is no record of the files of tools 1" in edgectl(host, *words, code=1)


def test_worker_outlives_the_repair_of_its_files() -> None:
    with Host([]) as host:
        port = free_port()
        edgectl(host, "activate", str(Archive(host.folder, manifest("web", "1", port)).path))
        host.wait_verified("web")
        worker = get(port)
        (host.artifact("web") / "current/bin/worker").unlink()
        said: Json = json.loads(edgectl(host, "doctor", "--repair", "--output", "json"))
        assert said["put_back"] == [f"{host.artifact('web')}/current/bin/worker"] and said["left"] == [] and said["healthy"], said
        assert get(port) == worker != ""


def test_wrong_questions_are_answered() -> None:
    with Host([]) as host:
        assert "no artifact has a version in use" in edgectl(host, "verify")
        assert edgectl(host, "doctor", "--manifest") == ""
        tools(host)
        for words in (["verify", "nothing"], ["verify", "a b/ü?&name=tools"], ["run", "nothing", "--", "/bin/true"]):
            assert "there is no artifact" in edgectl(host, *words, code=1)
        for words in (["verify", "--repair"], ["doctor", "--repair", "--manifest"], ["verify", "a", "b"], ["doctor", "tools"]):
            edgectl(host, *words, code=2)
        edgectl(host, "uninstall", "tools")
        for words in (["verify", "tools"], ["run", "tools", "--", "/bin/true"]):
            assert "tools has no version in use; `edgectl activate FILE`" in edgectl(host, *words, code=1)
        host.stop()
        wait_for("the agent's end", lambda: not (host.state / "ctl.sock").exists())
        for words in (["verify"], ["run", "tools", "--", "/bin/true"], ["doctor", "--repair"], ["doctor", "--manifest"]):
            assert "doesn't answer" in edgectl(host, *words, code=3)


if __name__ == "__main__":
    main(globals())
