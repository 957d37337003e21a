"""Which files of a folder `artifact build` packs. The truth is the archive."""
import contextlib
import pathlib
import subprocess
import tarfile
import tempfile

from support.harness import BIN, main


class Project:
    def __init__(self, folder):
        self.folder = folder
        self.set_version(1)

    def set_version(self, version):
        (self.folder / "artifact.yaml").write_text(f"name: app\nversion: {version}\n")

    def add(self, *names):
        for name in names:
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text("hunter2\n")

    def run(self, *words, code=0):
        done = subprocess.run([BIN / "autonomy", "artifact", *words], cwd=self.folder, capture_output=True, text=True)
        assert done.returncode == code and "hunter2" not in done.stdout + done.stderr, done
        return done.stderr

    def pack(self, *words):
        self.run("build", ".", "--archive", "../out.tar.gz", *words)
        with tarfile.open(self.folder / "../out.tar.gz") as tar:
            return {entry.name for entry in tar if not entry.isdir()} - {"artifact.yaml"}


@contextlib.contextmanager
def project():
    with tempfile.TemporaryDirectory() as top:
        pathlib.Path(top, "app").mkdir()
        yield Project(pathlib.Path(top, "app"))


def test_env_files_are_refused_until_they_are_named():
    with project() as app:
        app.add(".env", ".env.example", "api/.env.production")
        assert "--exclude .env," in app.run("build", ".", code=1)
        assert "api/.env.production" in app.run("build", ".", "--exclude", ".env", code=1)
        assert "api/.env.production" in app.run("build", ".", "--include", ".env", "--include", "api", code=1)
        assert not list(app.folder.glob("*.tar.gz*"))
        assert app.pack("--exclude", ".env", "--exclude", ".env.production") == {".env.example"}
        assert app.pack("--include", "./.env", "--exclude", "api/") == {".env", ".env.example"}
        (app.folder / ".env").unlink()
        (app.folder / ".env").symlink_to("/etc/app/.env")
        assert app.pack("--exclude", "api") == {".env", ".env.example"}


def test_git_and_earlier_archives_are_left_out():
    with project() as app:
        app.add(".git/config", "vendor/lib/.git", ".gitignore", "dist/readme")
        with tarfile.open(app.folder / "app-assets.tar.gz", "w:gz") as tar:
            tar.add(app.folder / ".gitignore", "logo")
        wanted = {".gitignore", "app-assets.tar.gz", "dist/readme"}
        assert app.pack() == wanted
        first = (app.folder / "../out.tar.gz").read_bytes()
        app.run("keygen", "../key")
        assert ".git is left out" in app.run("build", ".", "--sign", "../key")
        app.run("build", ".", "--archive", "dist/nightly.tgz")
        app.add("app-0.tar.gz.partial")
        assert app.pack() == wanted and (app.folder / "../out.tar.gz").read_bytes() == first
        app.set_version(2)
        assert app.pack() == wanted
        assert app.pack("--include", "./.git", "--include", "app-1.tar.gz") == wanted | {".git/config", "app-1.tar.gz"}


def test_patterns_name_files_or_paths():
    with project() as app:
        app.add("a.log", "keep.log", "lib/b.log", "tests/one", "lib/tests/two")
        assert app.pack("--exclude", "*.log", "--include", "keep.log", "--exclude", "./tests") == {"keep.log", "lib/tests/two"}
        assert app.pack("--exclude", "tests", "--exclude", "lib/*.log") == {"a.log", "keep.log"}
        assert app.pack("--exclude", "*") == set()
        assert "matches nothing" in app.run("build", ".", "--exclude", "tests", "--include", "tests/one", code=1)
        assert "app/a.log matches nothing" in app.run("build", ".", "--exclude", "app/a.log")


if __name__ == "__main__":
    main(globals())
