"""What a team meets on its first days: jobs that release together, a folder of root's, a new host, and a service that counts its probes."""
import os
import shutil
import sys

from support.edge import Archive, Host, add_file, edgectl, manifest
from support.harness import BIN, Cluster, cli, cli_env, in_parallel, main, wait_for
from support.network import free_port
from agent.test_edge_confine import AS_USER, NOBODY
from agent.test_edge_fleet import enrol, fleet
from rollout.test_release import release, run, versions

# It answers 503 while it warms up, and counts every request but those for its metrics.
WARMING = b"""
import collections, http.server, sys, time
began, codes = time.monotonic(), collections.Counter({200: 0, 503: 0})
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        code = 503 if time.monotonic() < began + float(sys.argv[2]) and self.path != "/metrics" else 200
        codes[code] += self.path != "/metrics"
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write("".join(f'requests{{code="{code}"}} {count}\\n' for code, count in codes.items()).encode())
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


def test_jobs_that_release_one_archive_together_all_succeed() -> None:
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        urls, scopes = [cluster.nodes[0].url], ("staging", "prod")
        with Host(urls, name="staging", labels={"env": "staging"}, **enrol(cluster, "staging")) as staging, \
                Host(urls, name="prod", labels={"env": "prod"}, **enrol(cluster, "prod")) as prod:
            cli(cli_env(cluster), "wait", "settled", "--hosts", ",".join(scopes))
            archive = Archive(cluster.folder, manifest("rules", "1"), lambda tar: add_file(tar, "noise", os.urandom(4 << 20)))
            in_parallel(4, lambda i: release(cluster, archive, "--labels", f"env={scopes[i % 2]}"))
            assert versions([staging, prod]) == ["1", "1"]
            assert [plan["plan_id"] for plan in cluster.nodes[0].ask("GET", "/v1/rollouts").json()["items"]] == ["rules-1", "rules-1-2"]


def test_doctor_names_a_folder_of_root_and_the_next_release_works() -> None:
    """Root can write anywhere, so the agent is another user then. Otherwise the folder's mode keeps it out."""
    with Cluster(1, secure=False) as cluster:
        host = Host([cluster.nodes[0].url])
        folder = host.artifact("rules")
        (folder / "data").mkdir(parents=True)
        program = shutil.copy(BIN / "edged", host.folder)
        for path in (host.folder, host.state, folder.parent, folder, folder / "data") if AS_USER else ():
            os.chown(path, NOBODY, NOBODY)
        folder.chmod(0o555)
        host.start(through=AS_USER, program=host.folder / program)
        try:
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            assert f"the agent can't write in {folder}" in edgectl(host, "doctor", code=1)
            assert "see `edgectl doctor`" in release(cluster, Archive(cluster.folder, manifest("rules", "1")), code=8)
            folder.chmod(0o755)
            release(cluster, Archive(cluster.folder, manifest("rules", "2")))
            edgectl(host, "doctor")
        finally:
            host.__exit__(*sys.exc_info())


def test_new_host_that_lacks_a_value_has_just_joined() -> None:
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        urls = [cluster.nodes[0].url]
        with Host(urls, name="old", values={"PAUSE": "600"}, **enrol(cluster, "old")):
            cli(cli_env(cluster), "wait", "settled", "--hosts", "old")
            for version in "1", "2":
                release(cluster, Archive(cluster.folder, {"name": "app", "version": version, "worker": {"command": ["sleep", "${PAUSE}"]}}))
            for name in "new", "newer":
                with Host(urls, name=name, **enrol(cluster, name)):
                    said = wait_for("a suspect",
                                    lambda: "It began" in (text := cli(cli_env(cluster), "status", "app", check=False).stdout) and text)
                    assert f"after {name} joined" in " ".join(said.split()) and "a rollback" not in said, said
                run(cluster, "fleet", "remove", name, "--yes")
                if name == "new":
                    run(cluster, "rollout", "undo", "app", "--yes", "--wait")


def test_probes_of_a_warming_version_are_not_its_errors() -> None:
    with fleet(1, nodes=1) as (cluster, _):
        url = f"http://127.0.0.1:{(port := free_port())}"

        def pack(version: str, warm_s: int, scheme: str = "http") -> Archive:
            metrics = {"url": f"{url}/metrics".replace("http", scheme), "requests": "requests", "errors": 'requests{code="503"}'}
            worker = {"command": [sys.executable, "-S", "app.py", str(port), str(warm_s)], "probe": {"http": url, "every": "200ms"},
                      "metrics": metrics}
            return Archive(cluster.folder, {"name": "app", "version": version, "worker": worker}, lambda tar: add_file(tar, "app.py", WARMING))
        release(cluster, pack("1", 0))
        release(cluster, pack("2", 6), prove="10s")
        assert "metrics.url must begin with http://" in release(cluster, pack("3", 0, "https"), "--dry-run")


def test_build_refuses_an_https_page_and_a_release_says_which_unit_is_assumed() -> None:
    with fleet(1, nodes=1) as (cluster, _):
        folder = cluster.folder / "app"
        folder.mkdir()
        for scheme, code in ("https", 1), ("http", 0):
            metrics = f"{{url: '{scheme}://127.0.0.1:1/', requests: r, errors: e, duration: took, slow_after: 1s}}"
            (folder / "artifact.yaml").write_text(f"{{name: app, version: '1', worker: {{command: [sleep, '9'], metrics: {metrics}}}}}")
            built = cli(cli_env(cluster), "artifact", "build", str(folder), "--archive", f"{folder}.tar.gz", check=False)
            assert built.returncode == code and ("must begin with http://" in built.stderr) == bool(code), built
        assert "took states no unit, so hosts assume seconds" in run(cluster, "release", f"{folder}.tar.gz", "--dry-run")


if __name__ == "__main__":
    main(globals())
