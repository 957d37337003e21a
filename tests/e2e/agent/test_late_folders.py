"""A folder is mounted or created beside the agent's files after a confined worker's start, in this program's own mount namespace."""
import contextlib
import http.server
import os
import pathlib
import shlex
import tempfile
import threading

from support.edge import ControlPlane, edgectl, text_of
from support.harness import Cluster, Skip, cli, cli_env, main, wait_for
from agent.own_mounts import enter_own_mounts, tmpfs
from agent.test_default_confinement import TOKEN, need_landlock
from agent.test_edge_confine import AS_USER, NOBODY, WORKER, Site
from agent.test_edge_fleet import enrol


@contextlib.contextmanager
def packaged(url, **settings):
    """As in /var/lib, only root can write to the folder above state_dir. @return the host, and that folder"""
    with tempfile.TemporaryDirectory() as folder:
        lib = pathlib.Path(folder)
        lib.chmod(0o755)
        (lib / "edged").mkdir()
        os.chown(lib / "edged", NOBODY, NOBODY)
        with Site([url], confine=None, state_dir=str(lib / "edged"), limits={"verify_seconds": 1, "crash_seconds": 1}, **settings) as site:
            need_landlock(site)
            yield site, lib


def prepare():
    if not AS_USER or not os.path.isdir("/srv"):
        raise Skip("NOT CHECKED: it needs root, and /srv as a mount point")
    enter_own_mounts()


def test_status_names_the_folder_and_the_restart_that_opens_it():
    def find_row():
        rows = cluster.wait_leader().ask("GET", "/v1/attention").json()["items"]
        return next((str(row) for row in rows if row["id"] == "hosts/late_folder"), "")

    prepare()
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        env = cli_env(cluster)
        with packaged(cluster.nodes[0].url, **enrol(cluster, "web-1")) as (site, lib):
            cli(env, "wait", "settled", "--hosts", "web-1")
            cli(env, "release", site.pack("shop", worker={"probe": {"tcp": cluster.nodes[0].url.split("/")[2], "every": "1s"}}),
                "--prove", "1s", "--wait", "60s", timeout_s=90)
            worker = site.wait_well("shop")["worker"]["pid"]
            (lib / "private").mkdir(0o750)
            (lib / "uploads").mkdir()
            (lib / "uploads").chmod(0o755)
            wait_for("the warning", lambda: f"{lib}/uploads was mounted or created" in find_row())
            (lib / "uploads").rmdir()
            wait_for("its end", lambda: not find_row())
            with tmpfs("/srv", "mode=777"):
                wait_for("the warning", lambda: "/srv was mounted or created" in find_row())
                assert "Permission denied" in site.run("shop", "echo >/srv/file", code=2)
                assert "edgectl restart shop" in edgectl(site, "doctor", code=1)
                assert site.about("shop")["worker"]["pid"] == worker, "it serves, so a person decides"
                remedy = "fleet restart shop --host web-1 --reason REASON"
                assert remedy in cli(env, "status", check=False).stdout
                cli(env, *shlex.split(remedy))
                wait_for("the next worker", lambda: text_of(site.artifact("shop") / "data/pid").strip() not in ("", str(worker)))
                wait_for("the warning's end", lambda: not find_row())
                site.run("shop", f"echo >/srv/file && cat /srv/file && ! {TOKEN}")


def test_a_worker_that_waits_for_a_late_mount_comes_up():
    prepare()
    with contextlib.closing(ControlPlane()) as plane, packaged(plane.url) as (site, lib):
        nfs = lib / "nfs"
        nfs.mkdir()
        script = f'echo >"$EDGED_DATA/began"; until [ -d {nfs}/up ] && echo >{nfs}/file; do sleep 0.1; done; systemd-notify --ready; {WORKER}'
        began = site.artifact("shop") / "data/began"
        with tmpfs(nfs, "mode=777"):
            (nfs / "up").mkdir()
            offer = site.make_archive("shop", worker={"command": ["sh", "-c", script]}).offer("1", confine=True)
            plane.want(offer)
            assert not plane.wait_dealt(offer)["failed"]
            site.run("shop", TOKEN, code=1)
            site.clean()  # the power fails
        began.unlink()
        site.config.write_text(site.config.read_text().replace('"start_seconds": 20', '"start_seconds": 1'))
        site.__enter__()  # pylint: disable=unnecessary-dunder-call
        wait_for("the worker's start", began.exists)
        with tmpfs(nfs, "mode=777"):
            (nfs / "up").mkdir()
            wait_for("the worker to use the folder", (nfs / "file").exists)
            site.wait_well("shop")
            site.run("shop", TOKEN, code=1)
            assert "restarting a worker that can't read a new folder" in site.log()


def test_a_new_agent_leaves_a_worker_that_may_have_served():
    class Probe(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(answer)
            self.send_response(answer)
            self.end_headers()

        def log_message(self, *_):
            pass

    def fail_probes(count):
        enough = len(asked) + count
        wait_for("failed probes", lambda: len(asked) >= enough)

    prepare()
    asked, answer = [], 200
    server = http.server.HTTPServer(("127.0.0.1", 0), Probe)
    with server, contextlib.closing(ControlPlane()) as plane, packaged(plane.url) as (site, lib):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        probe = {"http": f"http://127.0.0.1:{server.server_port}/", "every": "200ms"}
        plane.want(offer := site.make_archive("shop", worker={"probe": probe}).offer("1", confine=True))
        assert not plane.wait_dealt(offer)["failed"]
        worker = site.wait_well("shop")["worker"]["pid"]
        wait_for("the worker's pid", lambda: text_of(site.artifact("shop") / "data/pid").strip() == str(worker))
        answer = 500
        site.restart(limits={"free_bytes": 1, "verify_seconds": 1, "crash_seconds": 1, "start_seconds": 1})
        (lib / "first").mkdir()
        (lib / "first").chmod(0o755)
        site.wait_logged(f"{lib}/first")
        fail_probes(5)  # past its time to start, and the next look for folders
        assert site.about("shop")["worker"]["pid"] == worker and "restarting a worker" not in site.log()

        os.kill(worker, 9)
        wait_for("the next worker", lambda: text_of(site.artifact("shop") / "data/pid").strip() not in ("", str(worker)))
        (lib / "second").mkdir()
        (lib / "second").chmod(0o755)
        site.wait_logged("restarting a worker that can't read a new folder")
        server.shutdown()


if __name__ == "__main__":
    main(globals())
