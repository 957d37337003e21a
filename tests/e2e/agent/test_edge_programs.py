"""Ordinary programs on a host with default settings: a venv, a jar, and nginx with virtual hosts."""
import json
import os
import shutil
import subprocess

from support.edge import Archive, Host, add_file, edgectl, get, text_of
from support.harness import BIN, Skip, cli, cli_env, main, wait_for
from support.network import free_port
from external.unpacked import unpacked
from agent.test_edge_fleet import fleet

APP = """import pip, sys
def app(_, start):
    start("200 OK", [])
    return [sys.prefix.encode()]
"""
JAVA = """public class Shop { public static void main(String[] words) throws Exception {
    System.out.println(java.io.File.createTempFile("upload", null)); } }"""
NGINX = """daemon off; master_process off; pid FOLDER/nginx.pid; events {}
http { access_log off; client_body_temp_path FOLDER; proxy_temp_path FOLDER; fastcgi_temp_path FOLDER;
  uwsgi_temp_path FOLDER; scgi_temp_path FOLDER;
  server { listen 127.0.0.1:PORT default_server; return 400; }
  server { listen 127.0.0.1:PORT; server_name shop.test; return 200 "errors 0\nrequests 7\n"; } }"""


def pack(host, version, command, fill=None, check=(), **worker):
    about = {"name": "web", "version": version, "check": list(check), "worker": {"command": command, **worker}}
    return str(Archive(host.folder, about, fill, mode="w").path)


def start_with_read_only_tmp(host):
    """As ProtectSystem=strict does, in a mount namespace of the agent's own."""
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode:
        raise Skip("NOT CHECKED: a read-only /tmp needs a mount namespace")
    script = 'mount --bind "$0" "$0" && mount --rbind /tmp /tmp && mount -o remount,bind,ro /tmp && exec env -u TMPDIR "$@"'
    host.stop()
    host.start(through=("unshare", "-rm", "sh", "-c", script, str(host.folder)))


def test_venv_needs_no_setting_and_only_real_changes_raise_the_alarm():
    def build(*command):
        worker = {"command": command, "probe": {"http": f"http://127.0.0.1:{port}/"}}
        (source / "artifact.yaml").write_text(json.dumps({"name": "web", "version": "1", "worker": worker}))
        subprocess.run([BIN / "autonomy", "artifact", "build", source, "--archive", archive], check=True, capture_output=True)
        done = cli(cli_env(cluster), "release", str(archive), "--dry-run", timeout_s=180)
        return done.stdout + done.stderr
    with fleet(1, nodes=1) as (cluster, (host,)):
        source, archive, port = host.folder / "source", host.folder / "web.tar.gz", free_port()
        subprocess.run(["/usr/bin/python3", "-m", "venv", "--system-site-packages", source / "venv"], check=True)
        for unused in list(source.glob("venv/lib/*/site-packages/pip/_[iv]*")):  # a thousand files that would only cost time
            shutil.rmtree(unused)
        (source / "app.py").write_text(APP)
        assert "where its venv was built" in build("venv/bin/pip")
        assert "venv" not in build("venv/bin/python", "-m", "gunicorn", "--bind", f"127.0.0.1:{port}", "app:app")
        shutil.rmtree(source)
        edgectl(host, "activate", str(archive))
        current = (host.artifact("web") / "current").resolve()
        assert get(port) == str(current / "venv")
        edgectl(host, "run", "web", "--", "venv/bin/python", "-c", "import pip")
        host.wait_verified("web")
        assert "files were changed" not in host.log()

        compiled, = current.glob("venv/lib/*/site-packages/pip/__pycache__/__init__.*.pyc")
        original = compiled.read_bytes()
        compiled.write_bytes(original + b"x")
        host.wait_verified("web")
        assert compiled.name in host.about("web")["detail"] and compiled.read_bytes() == original


def test_own_variables_fill_commands_and_change_none_that_worked():
    with Host([], values={"EDGED_ARTIFACT": "from the host"}) as host:
        data = host.artifact("web") / "data"
        script = """printf '%s\\n' "$0" "$EDGED_ARTIFACT" '$EDGED_DATA' "$PLACE" >"${EDGED_DATA}/said"; exec sleep 1000"""
        edgectl(host, "activate", pack(host, "1", ["sh", "-c", script, "${EDGED_ARTIFACT}"], check=["touch", "${EDGED_DATA}/v${EDGED_VERSION}"],
                                       environment={"PLACE": "${EDGED_DATA}/db"}))
        assert text_of(data / "said").splitlines() == ["from the host", "web", "$EDGED_DATA", f"{data}/db"] and (data / "v1").exists()
        (data / "env").write_text("A=b\n")
        edgectl(host, "activate", pack(host, "2", ["sleep", "1000"], check=["printenv", "A"], environment_file="${EDGED_DATA}/env"))
        assert "leave out the braces" in edgectl(host, "activate", pack(host, "3", ["sh", "-c", "echo ${HOME}"]), code=1)


def test_temporary_files_last_as_long_as_their_worker():
    script = 'ln -s "$EDGED_DATA" "$EDGED_TMP/link"; mktemp >>"$EDGED_DATA/made" && exec sleep 1000'
    with Host([]) as host:
        def made():
            return text_of(host.artifact("web") / "data/made").split()
        start_with_read_only_tmp(host)
        edgectl(host, "activate", pack(host, "1", ["sh", "-c", script], check=["mktemp"]))
        start_with_read_only_tmp(host)
        edgectl(host, "activate", pack(host, "2", ["true"], check=["false"]), code=1)
        assert os.path.exists(made()[0]), "an agent's restart and a check leave the worker's files alone"
        host.end_worker("web")
        wait_for("the next start", lambda: len(made()) == 2)
        assert [os.path.exists(path) for path in made()] == [False, True]
        host.stop()
        host.start({"TMPDIR": str(host.folder)})
        edgectl(host, "restart", "web")
        wait_for("a start with a writable TMPDIR", lambda: len(made()) == 3)
        assert os.path.dirname(made()[2]) == str(host.folder)


def test_jar_is_given_the_temporary_folder():
    if not shutil.which("javac"):
        raise Skip("javac not found; install default-jdk-headless")
    with Host([]) as host:
        def pack_jar(version, *options):
            return pack(host, version, ["sleep", "1000"], lambda tar: tar.add(host.folder / "shop.jar", "shop.jar"),
                        check=["java", *options, "-jar", "shop.jar"])
        (host.folder / "Shop.java").write_text(JAVA)
        subprocess.run("javac Shop.java && jar cfe shop.jar Shop Shop.class", shell=True, cwd=host.folder, check=True)
        start_with_read_only_tmp(host)
        assert "Read-only file system" in edgectl(host, "activate", pack_jar("1"), code=1), "Java ignores TMPDIR"
        edgectl(host, "activate", pack_jar("2", "-Djava.io.tmpdir=${EDGED_TMP}"))
        assert "/check/tmp/upload" in text_of(host.artifact("web") / "check/log") and not os.listdir(host.artifact("web") / "check/tmp")


def test_probe_and_metrics_reach_a_virtual_host():
    with Host([], values={"SITE": "shop.test"}) as host:
        def pack_nginx(version, start_within, **header):
            return pack(host, version, command, lambda tar: add_file(tar, "nginx.conf", settings.encode()), start_within=start_within,
                        probe={"http": url, **header}, metrics={"url": url, "errors": "errors", "requests": "requests", **header})
        port = free_port()
        url, settings = f"http://127.0.0.1:{port}/", NGINX.replace("PORT", str(port)).replace("FOLDER", str(host.folder))
        command = [str(unpacked("nginx") / "usr/sbin/nginx"), "-e", "stderr", "-p", ".", "-c", "nginx.conf"]
        edgectl(host, "activate", pack_nginx("1", "1m", host="${SITE}"))
        host.wait_well("web")
        assert [check["ok"] for check in host.read("/v1/doctor")["checks"] if "metrics" in check["name"]] == [True, True]
        assert "answered 400" in edgectl(host, "activate", pack_nginx("2", "3s"), code=1)


if __name__ == "__main__":
    main(globals())
