"""No command replaces a pipe or a symbolic link with the file that it was asked to write."""
import os
import pathlib
import subprocess
import tempfile

from support.harness import BIN, main


def autonomy(folder: pathlib.Path, line: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(BIN / "autonomy"), *line.split()], cwd=folder, env={"HOME": str(folder)}, capture_output=True, text=True,
                          timeout=120, check=False)


def test_only_regular_files_are_replaced() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        out, kept = folder / "a.sig", folder / "kept"
        kept.write_text("kept")
        (folder / "source").mkdir()
        (folder / "source/artifact.yaml").write_text('name: tools\nversion: "1"\n')
        (folder / "program").write_text("#!/bin/sh\n")
        for line in ("artifact keygen key", "artifact build source --archive a", "artifact build source --archive a"):
            assert autonomy(folder, line).returncode == 0, line
        for kind, target in (("pipe", None), ("symbolic link", "kept"), ("symbolic link", "missing")):
            if target:
                out.symlink_to(target)
            else:
                os.mkfifo(out)
            before = out.lstat()
            refusal = f"a.sig is a {kind}, so it won't be replaced"
            for line, code, reason in (("artifact build source --archive a.sig", 1, refusal),
                                       ("artifact build program --name x --version 1 --archive a.sig", 1, refusal),
                                       ("artifact build source --archive a --sign key", 1, refusal),
                                       ("artifact sign a --key key", 1, refusal),
                                       ("audit export --audit-dir source --output a.sig", 2, refusal),
                                       ("artifact keygen a.sig", 1, "is there already"),
                                       ("support-bundle generate --output a.sig", 1, "already exists")):
                done = autonomy(folder, line)
                assert done.returncode == code and reason in done.stderr, done
                assert (out.lstat().st_ino, out.lstat().st_mode) == (before.st_ino, before.st_mode), line
            out.unlink()
        assert kept.read_text() == "kept"
        assert sorted(os.listdir(folder)) == ["a", "kept", "key", "program", "source"]


def test_a_linked_configuration_stays_linked() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        assert autonomy(folder, "config set orchestrator.url http://127.0.0.1:1").returncode == 0
        link = folder / ".config/autonomy/config.yaml"
        link.symlink_to(link.rename(folder / "dotfile"))
        assert autonomy(folder, "config set orchestrator.url http://127.0.0.1:2").returncode == 0
        assert link.is_symlink() and "127.0.0.1:2" in (folder / "dotfile").read_text()


if __name__ == "__main__":
    main(globals())
