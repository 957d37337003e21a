"""Files that people have already: zip archives, archives with one top folder, single programs. What `autonomy artifact sign` and a
host make of them, and what they say when they refuse one."""
import hashlib
import io
import json
import os
import pathlib
import shutil
import stat
import subprocess
import tarfile
import tempfile
import zipfile
from typing import Any

from support.edge import ControlPlane, Host, Json, add_file, edgectl, fleet, get
from support.harness import BIN, main, wait_for
from support.live_files import text_of
from support.network import free_port

Entry = tuple[str, int, bytes]  # name, mode with its kind, content or where a link leads
FILE, LINK = stat.S_IFREG | 0o644, stat.S_IFLNK | 0o777
SCRIPT = b'#!/bin/sh\necho "$EDGED_VERSION" >"$EDGED_DATA/ran"\nexec sleep 1000\n'
COMPOSED, DECOMPOSED = "caf\u00e9-\ud55c", "cafe\u0301-\u1112\u1161\u11ab"
UNIX, DOS, NTFS = 3, 0, 10  # on which system a zip archive was made


def autonomy(*arguments: object, code: int = 0, **environment: str) -> Any:
    """What it prints, or with another exit code what it says."""
    words = [str(word) for word in arguments]
    run = subprocess.run([str(BIN / "autonomy"), "artifact", words[0], "--output", "json", *words[1:]], capture_output=True, text=True,
                         check=False, env={**os.environ, **environment})
    assert run.returncode == code, run
    return run.stderr if code else json.loads(run.stdout)


def about(version: str, more: str = "", top: str = "") -> Entry:
    return top + "artifact.yaml", FILE, f"name: tools\nversion: '{version}'\n{more}".encode()


def zipped(*entries: Entry, system: int = UNIX) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, mode, content in entries:
            entry = zipfile.ZipInfo(name)
            entry.create_system, entry.external_attr = system, mode << 16 if system == UNIX else 0x20
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return out.getvalue()


def tarred(*entries: Entry) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz") as tar:
        for name, mode, content in entries:
            if mode == LINK:
                add_file(tar, name, b"", type=tarfile.SYMTYPE, linkname=content.decode())
            else:
                add_file(tar, name, content, stat.S_IMODE(mode))
    return out.getvalue()


def offer_of(path: pathlib.Path, version: str, **changes: Any) -> Json:
    return {"offer_id": path.name, "name": "tools", "version": version, "url": f"file://{path}", "signature": None, "action": "activate",
            "sha256": hashlib.sha256(path.read_bytes()).hexdigest(), **changes}


def write(path: pathlib.Path, content: bytes) -> pathlib.Path:
    path.write_bytes(content)
    return path


def refusal(plane: ControlPlane, offer: Json) -> str:
    """Why the host refuses it; "" if it doesn't."""
    plane.want(offer)
    said = plane.wait_dealt(offer)
    return str(said["detail"]) if said["failed"] else ""


def wait_ran(host: Host, version: str) -> None:
    ran = host.artifact("tools") / "data/ran"
    wait_for(f"the script of {version}", lambda: text_of(ran) == f"{version}\n")


def check_files_are_put_back(host: Host, *names: str) -> None:
    host.wait_verified("tools")
    paths = [host.artifact("tools") / "current" / name for name in names]
    before = [(path.read_bytes(), path.stat().st_mode) for path in paths]
    for path in paths:
        path.unlink()
    edgectl(host, "verify", code=1)
    edgectl(host, "doctor", "--repair")
    assert [(path.read_bytes(), path.stat().st_mode) for path in paths] == before
    edgectl(host, "verify")


def test_zip_archive_keeps_modes_and_links() -> None:
    with fleet() as (plane, host):
        archive = write(host.folder / "1.zip", zipped(
            about("1"), ("keys/", stat.S_IFDIR | 0o700, b""), ("keys/secret", stat.S_IFREG | 0o600, b"s"), ("übung/日本", FILE, b"x"),
            ("run", stat.S_IFREG | 0o4777, b"x"), ("again", LINK, b"keys/secret")))
        assert not refusal(plane, offer_of(archive, "1"))
        current = host.artifact("tools") / "current"
        modes = [stat.S_IMODE((current / name).stat().st_mode) for name in ("keys", "keys/secret", "übung/日本", "run")]
        assert modes == [0o700, 0o600, 0o644, 0o755], modes
        assert os.readlink(current / "again") == "keys/secret"
        check_files_are_put_back(host, "again", "keys/secret")


def spelled(version: str, name: str) -> list[Entry]:
    return [about(version), (f"{name}/{name}.txt", FILE, b"text"), ("link", LINK, f"{name}/{name}.txt".encode())]


def test_names_arrive_byte_for_byte() -> None:
    """macOS writes accents as characters of their own (NFD). A name and its composed twin are two files."""
    with fleet() as (plane, host):
        current, source = host.artifact("tools") / "current", host.folder / "source"
        for version in ("zip", "tar", "built"):
            entries = [*spelled(version, DECOMPOSED), (COMPOSED, FILE, b"twin"),
                       (f"{DECOMPOSED}/{DECOMPOSED}.lnk", LINK, f"{DECOMPOSED}.txt".encode())]
            archive = write(host.folder / f"{version}.archive", (zipped if version == "zip" else tarred)(*entries))
            if version == "built":
                source.mkdir()
                subprocess.run(["tar", "-xf", archive, "-C", source], check=True)
                autonomy("build", source, "--archive", archive)
                with tarfile.open(archive) as built:
                    assert set(built.getnames()) == {DECOMPOSED, *(entry[0] for entry in entries)}
            assert not refusal(plane, offer_of(archive, version))
            assert set(os.listdir(current)) == {"artifact.yaml", "link", COMPOSED, DECOMPOSED}, version
            assert (current / "link").read_text() == (current / DECOMPOSED / f"{DECOMPOSED}.lnk").read_text() == "text"
        check_files_are_put_back(host, "link", f"{DECOMPOSED}/{DECOMPOSED}.txt")


def test_version_whose_names_an_older_agent_composed_stays_as_it_is() -> None:
    """Agents before 0.4.0 left composed names in the folder and the seal, and decomposed ones in the archive."""
    with fleet() as (plane, host):
        offer = offer_of(write(host.folder / "1.tgz", tarred(*spelled("1", COMPOSED))), "1")
        assert not refusal(plane, offer)
        (host.artifact("tools") / "archives" / offer["sha256"]).write_bytes(tarred(*spelled("1", DECOMPOSED)))
        check_files_are_put_back(host, "link")
        check_files_are_put_back(host, f"{COMPOSED}/{COMPOSED}.txt")


def test_zip_archive_from_windows_runs() -> None:
    """It has no modes, and backslashes; libarchive mends these for one kind of system only."""
    with fleet() as (plane, host):
        for system in (DOS, NTFS):
            archive = write(host.folder / f"{system}.zip", zipped(
                about(str(system), "worker: {command: [bin/run]}\r\n", "tools\\"), ("tools\\bin\\", 0, b""), ("tools\\bin\\run", 0, SCRIPT),
                ("tools\\bin\\notes", 0, b"text"), system=system))
            assert not refusal(plane, offer_of(archive, str(system)))
            wait_ran(host, str(system))
            assert (host.artifact("tools") / "current/bin/notes").stat().st_mode == FILE
        check_files_are_put_back(host, "bin/run")


def test_one_top_folder_is_left_out() -> None:
    """GNU tar writes the second name of a file as a link to the first, with the top folder. macOS adds files beside that folder."""
    with fleet() as (plane, host):
        current = host.artifact("tools") / "current"
        archive = write(host.folder / "0.tgz", tarred(about("inner", top="tools/"), about("0")))
        assert not refusal(plane, offer_of(archive, "0"))
        assert sorted(os.listdir(current)) == ["artifact.yaml", "tools"]
        source = host.folder / "tools-1"
        (source / "bin").mkdir(parents=True)
        write(source / "artifact.yaml", about("1")[2])
        os.link(write(source / "bin/a", b"a"), source / "bin/b")
        write(host.folder / "._tools-1", b"x")
        subprocess.run(["tar", "-czf", "1.tgz", "./._tools-1", "./tools-1"], cwd=host.folder, check=True)
        assert "tools 1 is active" in edgectl(host, "activate", str(host.folder / "1.tgz"))
        assert sorted(os.listdir(current)) == ["artifact.yaml", "bin"] and (current / "bin/a").samefile(current / "bin/b")
        check_files_are_put_back(host, "bin/a", "artifact.yaml")
        archive = write(host.folder / "2.zip", zipped(("tools/x", FILE, b"x"), about("2", top="tools/"), ("__MACOSX/tools/._x", FILE, b"x")))
        assert "tools 2 is active" in edgectl(host, "activate", str(archive))
        assert sorted(os.listdir(current)) == ["artifact.yaml", "x"]


def test_attributes_from_macos_are_left_out() -> None:
    """Where an older agent has sealed them, they are still put back."""
    attributes = b"\x00\x05\x16\x07\x00\x02\x00\x00Mac OS X"
    with fleet() as (plane, host):
        current = host.artifact("tools") / "current"
        entries = about("1"), ("lib/._x.pth", FILE, attributes), ("lib/x.pth", FILE, b"x"), ("lib/._own", FILE, b"a file of its own")
        assert not refusal(plane, offer_of(write(host.folder / "1.tgz", tarred(*entries)), "1"))
        assert sorted(os.listdir(current / "lib")) == ["._own", "x.pth"]
        assert not refusal(plane, offer_of(write(host.folder / "2.zip", zipped(about("2"), ("__MACOSX/._x", FILE, attributes))), "2"))
        assert os.listdir(current) == ["artifact.yaml"]
        kept = about("3"), ("__MACOSX/x", FILE, b"x"), (DECOMPOSED, FILE, b"x")
        assert not refusal(plane, offer := offer_of(write(host.folder / "3.tgz", tarred(*kept)), "3"))  # only a zip file loses that folder
        (host.artifact("tools") / "archives" / offer["sha256"]).write_bytes(zipped(*kept))
        check_files_are_put_back(host, "__MACOSX/x", DECOMPOSED)


def test_program_for_another_platform_is_named_and_a_bare_script_runs() -> None:
    elf = pathlib.Path("/bin/true").read_bytes()
    programs = {"another processor": elf[:18] + b"\x01\x00" + elf[20:], "Windows": b"MZ\x90\x00" * 40, "macOS": b"\xcf\xfa\xed\xfe" + bytes(60),
                "": SCRIPT.partition(b"\n")[2]}
    with fleet() as (plane, host):
        for version, (platform, program) in enumerate(programs.items()):
            archive = write(host.folder / f"{version}.tgz", tarred(about(str(version), "worker: {command: [./run]}"), ("run", 0o755, program)))
            said = refusal(plane, offer_of(archive, str(version)))
            assert f"./run is built for {platform}, which this host can't run" in said if platform else not said, said
        wait_ran(host, "3")
        portable = b"MZqFpD='\n\0\0'\n" + programs[""]  # as llamafile begins
        archive = write(host.folder / "4.tgz", tarred(about("4", "worker: {command: [./run]}"), ("run", 0o755, portable)))
        assert not refusal(plane, offer_of(archive, "4"))
        wait_ran(host, "4")


def refused_everywhere() -> dict[str, tuple[bytes, str]]:
    """Files that no host takes, and why."""
    good = zipped(about("1"), ("noise", FILE, bytes(range(256))))
    encrypted = bytearray(good)
    for head, flags_at in ((b"PK\3\4", 6), (b"PK\1\2", 8)):
        encrypted[good.rindex(head) + flags_at] |= 1
    damaged = bytearray(good)
    damaged[good.index(b"noise") + 100] ^= 1
    liar = zipped(about("1"), ("zeros", FILE, bytes(20 << 20)))
    return {
        "up.zip": (zipped(about("1"), ("a\\..\\..\\x", FILE, b"x"), system=NTFS), "leads out of its folder"),
        "absolute.zip": (zipped(about("1"), ("/x", FILE, b"x")), "is an absolute path"),
        "link.zip": (zipped(about("1"), ("out", LINK, b"../x")), "link out of the archive's folder"),
        "through.zip": (zipped(about("1"), ("sub", LINK, b"."), ("sub/x", FILE, b"x")), "below what is no folder"),
        "device.zip": (zipped(about("1"), ("null", stat.S_IFCHR | 0o666, b"")), "a device"),
        "twice.zip": (zipped(about("1"), about("2", top="./")), "twice"),
        "bomb.zip": (liar, "more than 16 MiB, which is over 100 times its size"),
        "liar.zip": (liar.replace((20 << 20).to_bytes(4, "little"), (1).to_bytes(4, "little")), "100 times its size"),
        "encrypted.zip": (bytes(encrypted), "is encrypted"),
        "damaged.zip": (bytes(damaged), "can't be read"),
        "cut.zip": (good[:-30], "whose end is missing"),
        "codepage.zip": (good.replace(b"noise", b"n\x94ise"), "isn't UTF-8"),
        "top-link.tgz": (tarred(about("1", top="a/"), ("a/out", LINK, b"../a")), "link out of the archive's folder"),
        "two-tops.tgz": (tarred(about("1", top="a/"), ("b/x", FILE, b"x")), "has no artifact.yaml at its root, nor in a top folder"),
        "long.tgz": (tarred(about("1", "#" * 70000)), "artifact.yaml is larger than 64 KiB"),
        "odd.tgz": (tarred(about("1", "workers: 1")), "artifact.yaml:3"),
        "links.tgz": (tarred(about("1", "links: [{from: hook, to: /srv/hook}]")), "the archive has no hook"),
        "page.html": (b"<html>Please log in</html>", "neither tar nor zip"),
        "empty": (b"", "neither tar nor zip"),
    }


def test_sign_refuses_what_a_host_refuses_and_both_name_the_file() -> None:
    with fleet() as (plane, host):
        key, scratch = host.folder / "key", host.folder / "scratch"
        scratch.mkdir()
        autonomy("keygen", key)
        for name, (content, reason) in refused_everywhere().items():
            path = write(host.folder / name, content)
            answers = {f"file://{path}: ": refusal(plane, offer_of(path, "1")),
                       f"edgectl: {path}: ": edgectl(host, "activate", str(path), code=1),
                       f"autonomy: {path}: ": autonomy("sign", path, "--key", key, code=1, TMPDIR=str(scratch))}
            for start, said in answers.items():
                assert said.startswith(start) and reason in said, (name, said)
                assert str(host.state) not in said and str(scratch) not in said, said
        assert not list(host.folder.glob("*.sig")) and not list(scratch.iterdir())
        assert not list((host.artifact("tools") / "versions").iterdir())


def test_key_within_the_folder_is_not_packed() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name) / "tools"
        folder.mkdir()
        write(folder / "artifact.yaml", about("1")[2])
        autonomy("keygen", folder / "key")
        archive = folder.parent / "tools.tar.gz"
        assert "every host would get the secret key" in autonomy("build", folder, "--sign", folder / "key", "--archive", archive, code=1)
        assert not archive.exists()
        autonomy("build", folder, "--sign", (folder / "key").rename(f"{folder}.key"), "--archive", archive)


def test_limits_of_the_host_hold_for_zip_archives_and_programs() -> None:
    """The list of a zip archive is in memory before its first file is counted."""
    with fleet(limits={"files": 10, "unpacked_bytes": "1MiB", "archive_bytes": "8MiB"}) as (plane, host):
        for name, content, reason in (
                ("files", zipped(about("1"), *((f"{i}", FILE, b"") for i in range(10))), "more than 10 files (limits.files)"),
                ("list", zipped(about("1"), *((f"{i:0200}", FILE, b"") for i in range(8000))), "list of files is too long"),
                ("unpacked", SCRIPT + bytes(1 << 20), "more than 1 MiB (limits.unpacked_bytes)"),
                ("large", SCRIPT + bytes(8 << 20), "larger than 8 MiB (limits.archive_bytes)")):
            said = refusal(plane, offer_of(write(host.folder / name, content), "1"))
            assert said.startswith(f"file://{host.folder}/{name}: ") and reason in said, said


def test_fault_of_the_disk_names_the_url_and_logs_the_path() -> None:
    with fleet() as (plane, host):
        assert not refusal(plane, offer_of(write(host.folder / "1.zip", zipped(about("1"))), "1"))
        shutil.rmtree(host.artifact("tools") / "seals")
        (host.artifact("tools") / "seals").touch()
        said = refusal(plane, offer_of(write(host.folder / "2.zip", zipped(about("2"))), "2"))
        assert said.startswith(f"file://{host.folder}/2.zip: this host can't store it") and str(host.state) not in said, said
        assert host.wait_logged(f"{host.artifact('tools')}/seals")


def test_signed_files_run_on_a_host_with_keys() -> None:
    """An archive by hand, and two single programs by a plan; then the way back, without a download."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        key = folder / "key"
        with fleet(trusted_keys=[autonomy("keygen", key)["public_key"]]) as (plane, host):
            archive = write(folder / "1.zip", zipped(about("1")))
            assert "autonomy artifact sign FILE" in edgectl(host, "activate", str(archive), code=1)
            made = autonomy("sign", archive, "--key", key)
            assert made == {"name": "tools", "version": "1", "archive": str(archive), "sha256": offer_of(archive, "1")["sha256"],
                            "signature": (folder / "1.zip.sig").read_text()}
            assert "tools 1 is active" in edgectl(host, "activate", str(archive))
            for version in ("2.10", '3"x'):  # as numbers and quotes are in YAML; a zip archive at its end doesn't make it one
                program = write(folder / f"tools-{version[0]}", SCRIPT + version.encode() + archive.read_bytes())
                signature = autonomy("sign", program, "--key", key, "--name", "tools", "--version", version)["signature"]
                for number, url in enumerate(("https://deploy:s3cret@127.0.0.1:1/t?s3cret", "https://deploy:s3cret/@127.0.0.1:1/t")):
                    said = refusal(plane, offer_of(program, "other", offer_id=f"{version[0]}-{number}", signature=signature, url=url))
                    assert said.startswith(("https://127.0.0.1:1/t: ", "a URL: ")[number]) and "isn't signed by any" in said, said
                assert not refusal(plane, offer_of(program, version, signature=signature))
                wait_ran(host, version)
                check_files_are_put_back(host, "bin/tools", "artifact.yaml")
                assert "autonomy artifact build FILE --name" in edgectl(host, "activate", str(program), code=1)
                program.unlink()
            assert "tools 2.10 is active" in edgectl(host, "revert", "tools")
            wait_ran(host, "2.10")
            assert "s3cret" not in host.log()


def test_program_that_ends_is_taken_back_and_one_file_is_one_version() -> None:
    with fleet() as (plane, host):
        good = write(host.folder / "good", SCRIPT)
        assert not refusal(plane, offer_of(good, "1"))
        for number, changes in enumerate(({}, {"sha256": None})):
            said = refusal(plane, offer_of(good, "2", offer_id=str(number), **changes))
            assert "this host has the same file as tools 1" in said and str(host.state) not in said, said
        plane.want(offer_of(write(host.folder / "bad", pathlib.Path("/bin/false").read_bytes()), "3"))
        wait_for("its failure", lambda: (said := plane.artifact("tools"))["offer_id"] == "bad" and said["failed"])
        plane.wait_runs("tools", "1")
        check_files_are_put_back(host, "bin/tools", "artifact.yaml")


def test_program_is_packed_with_its_arguments_and_probe() -> None:
    port, words = free_port(), 'a "b": \\c\n# ü'
    with fleet(values={"PORT": str(port)}) as (_, host):
        program, archive = host.folder / "link", host.folder / "web.tar.gz"
        program.symlink_to(BIN / "sample-worker")
        build = ("build", program, "--name", "web", "--version", "2.10", "--archive", archive, "--probe", "http://127.0.0.1:${PORT}/health",
                 "--", "--port", "${PORT}", "--name", "web", "--say", words)
        assert autonomy(*build) == autonomy(*build)
        assert "web 2.10 is active" in edgectl(host, "activate", str(archive))
        assert get(port).startswith("web 2.10")
        assert words.encode() in pathlib.Path(f"/proc/{host.processes()[0]}/cmdline").read_bytes().split(b"\0")
        assert "http://127.0.0.1:${PORT}/health" in (host.artifact("web") / "current/artifact.yaml").read_text()


def test_wrong_command_lines_say_what_to_do() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        source, key, out = folder / "source", folder / "key", ("--archive", folder / "out")
        source.mkdir()
        write(source / "artifact.yaml", about("1")[2])
        program, archive = write(folder / "run", SCRIPT), write(folder / "1.zip", zipped(about("1")))
        named = ("--name", "tools", "--version", "1")
        autonomy("keygen", key)
        for arguments, code, reason in (
                (("build", program, *out), 2, "needs --name NAME and --version VERSION"),
                (("build", program, *out, "--name", "../x", "--version", "1"), 2, "--name takes"),
                (("build", program, *out, "--name", "x", "--version", "1 2"), 2, "--version takes"),
                (("build", program, *out, *named, "--probe", "localhost"), 2, "--probe takes"),
                (("build", program, archive, *out, *named), 2, "its arguments go after --"),
                (("build", source, *out, *named), 2, "takes no --name"),
                (("build", archive, *out), 1, "see `autonomy artifact sign`"),
                (("build", source, "--archive", folder / "none/out"), 1, f"autonomy: {folder}/none/out: No such file"),
                (("build", source, "--archive", source), 1, f"autonomy: {source} is a folder"),
                (("sign", program, "--key", key), 2, "needs --name NAME and --version VERSION"),
                (("sign", archive, "--key", key, *named), 2, "takes no --name"),
                (("sign", source, "--key", key), 2, "is a folder"),
                (("sign", folder / "none", "--key", key), 1, f"autonomy: {folder}/none: it can't be read"),
                (("sign", archive, "--key", program), 1, f"autonomy: {program}: this is no key")):
            said = autonomy(*arguments, code=code)
            assert reason in said and "cluster" not in said, said
        assert "set TMPDIR" in autonomy("sign", archive, "--key", key, code=1, TMPDIR=str(folder / "none"))
        assert sorted(os.listdir(folder)) == ["1.zip", "key", "run", "source"]


def test_pasted_manifest_is_not_packed_but_runs_from_an_archive() -> None:
    """Releases up to 0.7.0 packed such a manifest, and removed its marks each time that they read it."""
    text = ("```yaml\nname: \u201ctools\u201d\nversion:\u00a01\nworker:\n\u00a0 command: [\u201c/bin/sh\u201d, -c, \u201csh run\u201d]\n"
            "  environment: {MODE: \u201clive\u201d\u200b}\n```\n")
    script = b'echo "$MODE" >>"$EDGED_DATA/modes"\nexec sleep 1000\n'
    with Host([]) as host:
        source, archive, modes = host.folder / "source", host.folder / "tools.zip", host.artifact("tools") / "data/modes"
        source.mkdir()
        for pasted, cause in (text, "remove ``` lines"), ("name: tools\nversion: \u201c1\u201d\n", ":2:10: this text has typographic quotes"):
            (source / "artifact.yaml").write_text(pasted, encoding="utf-8")
            assert cause in autonomy("build", source, "--archive", host.folder / "built.tar.gz", code=1)
        archive.write_bytes(zipped(("artifact.yaml", FILE, text.encode()), ("run", FILE, script)))
        edgectl(host, "activate", str(archive))
        worker = host.wait_well("tools")["worker"]["pid"]
        wait_for("the worker's line", lambda: text_of(modes) == "live\n")
        assert host.stop() == 0
        host.start()
        assert host.end_worker("tools") == worker
        wait_for("the next worker's line", lambda: text_of(modes) == "live\nlive\n")


if __name__ == "__main__":
    main(globals())
