"""Commands on a large cluster or archive do no needless work, and say the same as the long way round. Each test prints its CPU times.

  LARGE_SCALE=10 AUTONOMY_BIN=build/optimised/bin tests/e2e/run test_large    the sizes of docs/benchmarks.md
"""
import csv
import io
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import tarfile
import tempfile

from support.edge import add_file
from support.harness import BIN, ROOT, Cluster, cli, cli_env, main, wait_for
from support.released import ask, last_released
from api.test_lists import add_records
from cli.test_mcp import Server
from console.test_console import change

SCALE = int(os.environ.get("LARGE_SCALE", "1"))
RECORDS, HOSTS, PLANS, FILES, MEGABYTES = 20_500 * SCALE, 100 * SCALE, 200 * SCALE, 5_000 * SCALE, 20 * SCALE
PATIENT = "fleet: {stale_after: 24h}\n"  # the hosts report only once
FORMATS = "jsonl", "csv", "csv-raw", "rollback-jsonl", "kill-switch-log"
FILTERS = ((), ("svc3",), ("-l", "site=s1,rack=r1"), ("svc1", "-l", "site=s2"), ("none",), ("no name",), ("--find", "H7"), ("--find", "rack=r3"),
           ("--find", "state=pending"), ("svc1", "--find", "svc2"), ("--find", "x" * 3000))


def read_cpu_s(*nodes):
    """Of those nodes, and of all programs that have ended."""
    used = os.times()
    stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in nodes]
    return used.children_user + used.children_system + sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def measure(what, work, *nodes):
    before = read_cpu_s(*nodes)
    result = work()
    print(f"# {read_cpu_s(*nodes) - before:6.2f} s  {what}", flush=True)
    return result


def run_measured(cluster, *words):
    return measure(" ".join(words), lambda: cli(cli_env(cluster), *words, timeout_s=600), *cluster.nodes)


def read_metric(node, name):
    return sum(map(int, re.findall(rf"^autonomy_{re.escape(name)}\S* (\d+)$", node.ask("GET", "/metrics").body.decode(), re.M)))


def count_reads(node, route):
    return read_metric(node, f'http_requests_total{{method="GET",route="{route}",code="200"')


def add_plan(cluster, name, artifact, **more):
    about = {"name": artifact, "version": name, "url": "http://127.0.0.1:1/a.tar", "sha256": "5e" * 32}
    change(cluster, "POST", "/v1/rollouts", plan_id=name, artifact=about, stages=[{"stage_id": "all"}], **more)


def add_hosts(cluster, count, artifacts=10, versions=3):
    node = cluster.nodes[0]
    for number in range(count):
        body = {"incarnation": "ab", "seq": 1, "labels": {"site": f"s{number % 7}", "rack": f"r{number % 10}"},
                "agent_version": f"0.{7 + number % 4}.0",
                "artifacts": [{"name": f"svc{each}", "version": f"1.{number % versions}"} for each in range(artifacts)]}
        assert node.ask("POST", f"/v1/hosts/h{number}/sync", body).status == 200
    wait_for("all hosts on record", lambda: ask(node, "/v1/fleet?limit=1")["total"] == count)


def add_decisions(cluster, name):
    change(cluster, "POST", "/v1/kill-switches/DISABLE_NEW/activate", reason='two\nlines, "quoted"')
    change(cluster, "POST", "/v1/kill-switches/DISABLE_NEW/reset", reason="over", approver="lead@example.com", root_cause="a test")
    add_plan(cluster, name, name, publish=True)
    change(cluster, "POST", f"/v1/rollouts/{name}/recover", strategy="rollback", reason="errors")


def check_exports(cluster):
    """The node's pages add up to what its folder gives, and the command counts their records."""
    env, file, node = cli_env(cluster), cluster.folder / "export", cluster.nodes[0]
    last = ask(node, "/v1/audit?limit=1")["items"][0]
    wait_for("the mirror", lambda: any(last["hash"].encode() in one.read_bytes() for one in (node.data / "audit").glob("*.jsonl")))
    for form in FORMATS:
        words = "audit", "export", "--format", form, "--end-time", last["timestamp"], "--output", str(file)
        said, text = cli(env, *words, timeout_s=600).stderr, file.read_bytes()
        assert (said, text) == (cli(env, *words, "--audit-dir", str(node.data / "audit"), timeout_s=600).stderr, file.read_bytes()), form
        records = len(list(csv.reader(io.StringIO(text.decode(), newline="")))) - 1 if "csv" in form else text.count(b"\n")
        assert records > 0 and said.startswith(f"{records} records"), said


def test_node_writes_and_filters_an_export():
    with Cluster(1, PATIENT, secure=False) as cluster:
        node = cluster.nodes[0]
        add_decisions(cluster, "early")
        add_records(cluster, RECORDS)
        add_decisions(cluster, "late")
        run_measured(cluster, "audit", "verify")
        for form, lines in ("kill-switch-log", 4), ("rollback-jsonl", 2):
            before = count_reads(node, "/v1/audit")
            assert run_measured(cluster, "audit", "export", "--format", form).stdout.count("\n") == lines
            assert wait_for("its request in the count", lambda: count_reads(node, "/v1/audit") - before) == 1
        resets = cli(cli_env(cluster), "audit", "export", "--format", "kill-switch-log", "--event-type", "killswitch.reset").stdout
        assert re.findall(r"^\S+ (\w+)", resets, re.M) == ["RESET"] * 2
        run_measured(cluster, "audit", "export", "--format", "jsonl")
        check_exports(cluster)


def fill_fleet(cluster, count):
    add_hosts(cluster, count)
    add_plan(cluster, "2", "svc3", publish=True)
    wait_for("the offers", lambda: not ask(cluster.nodes[0], "/v1/hosts?limit=1")["pending"])


def list_answers(env, program=BIN / "autonomy"):
    lines = [("fleet", command, *words, "--output", form) for command in ("status", "list") for words in FILTERS for form in ("text", "json")]
    return {line: subprocess.run([program, *line, "--timeout", "60s"], env=env, capture_output=True, check=True).stdout for line in lines}


def test_node_counts_and_filters_hosts():
    with Cluster(1, PATIENT, secure=False) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)
        fill_fleet(cluster, HOSTS)
        before = count_reads(node, "/v1/hosts")
        status = json.loads(run_measured(cluster, "fleet", "status", "--output", "json").stdout)
        assert count_reads(node, "/v1/hosts") == before
        assert status["hosts"] == HOSTS and len(status["artifacts"]) == 30 and any(row["changing"] for row in status["artifacts"])
        assert [row["version"] for row in status["agents"]] == ["0.10.0", "0.9.0", "0.8.0", "0.7.0"]
        for words in FILTERS[:5]:  # with --find, the command counts the list
            assert len({cli(env, "fleet", "status", *words, *more, "--output", "json").stdout for more in ((), ("--find", "h"))}) == 1, words

        found = json.loads(run_measured(cluster, "fleet", "list", "--find", "host_id=h7", "--output", "json").stdout)
        assert [host["host_id"] for host in found] == ["h7"] and ask(node, "/v1/hosts?contains=host_id%3Dh7")["items"] == found
        narrowed = ask(node, "/v1/hosts?artifact=svc1&labels=rack%3Dr1&limit=1000")["items"]
        assert [[row["name"] for row in host["artifacts"]] for host in narrowed] == [["svc1"]] * (HOSTS // 10)


def test_status_has_more_versions_than_a_node_counts():
    with Cluster(1, PATIENT, secure=False) as cluster:
        add_hosts(cluster, 340, artifacts=30, versions=340)
        assert ask(cluster.nodes[0], "/v1/fleet/status")["truncated"]
        status = json.loads(cli(cli_env(cluster), "fleet", "status", "--output", "json").stdout)
        assert (status["hosts"], len(status["artifacts"])) == (340, 340 * 30)


def read_pages(server, tool, **arguments):
    pages = [server.call(tool, **arguments)]
    while pages[-1]["next_page"]:
        pages.append(server.call(tool, **arguments, page=pages[-1]["next_page"]))
    assert all(page["summary"] == pages[0]["summary"] for page in pages)
    return pages


def check_host_pages(env):
    with Server(env) as server:
        for arguments, words in ({}, ()), ({"labels": "site=s1"}, ("-l", "site=s1")), ({"find": "rack=r3"}, ("--find", "rack=r3")):
            pages = read_pages(server, "fleet_list", **arguments)
            assert all(len(page["items"]) == 10 for page in pages[:-1]) and len(pages[-1]["items"]) <= 10
            assert [host for page in pages for host in page["items"]] == json.loads(cli(env, "fleet", "list", *words, "--output", "json").stdout)
            assert pages[0]["summary"] == json.loads(cli(env, "fleet", "status", *words, "--output", "json").stdout)


def test_assistant_gets_a_summary_and_a_page():
    with Cluster(1, PATIENT, secure=False) as cluster:
        env = cli_env(cluster)
        fill_fleet(cluster, HOSTS)
        for number in range(PLANS):
            add_plan(cluster, f"p{number}", f"app{number % 2}")
        check_host_pages(env)
        with Server(env) as server:
            for tool in "fleet_list", "rollout_plan_list":
                print(f"# {len(json.dumps(server.call(tool), separators=(',', ':'))) / 1000:6.1f} kB {tool}")
                assert "next_page" in server.refused(tool, page="2")
            pages = read_pages(server, "rollout_plan_list")
            assert pages[0]["summary"] == {"releases": PLANS + 1, "phases": {"draft": PLANS, "active": 1}} and len(pages[0]["items"]) == 50
            assert [plan for page in pages for plan in page["items"]] == json.loads(cli(env, "rollout", "list", "--output", "json").stdout)
            pages = read_pages(server, "rollout_plan_list", artifact="app1", phase="draft", limit=PLANS // 4)
            assert [len(page["items"]) for page in pages] == [PLANS // 4] * 2


def test_either_program_may_be_of_0_7():
    cluster = Cluster(1, PATIENT, secure=False)
    node = cluster.nodes[0]
    node.program, old = last_released("autonomyd", "0.7.0"), last_released("autonomy", "0.7.0")
    with cluster:
        env = cli_env(cluster)
        add_decisions(cluster, "early")
        add_records(cluster, 2500)
        fill_fleet(cluster, 25)
        check_exports(cluster)
        check_host_pages(env)
        assert list_answers(env) == list_answers(env, old)
        for number in range(512):
            change(cluster, "PUT", "/v1/flags/PROMPT_MODE", value="verbose" if number % 2 else "full", reason="a long log")
        new = cluster.grow()
        cluster.wait_ready()
        cluster.wait_equal()
        assert read_metric(new, "state_transfers_total") == 1
        node.stop()
        node.program = "autonomyd"
        node.start()
        cluster.wait_ready()
        assert list_answers(env) == list_answers(env, old)


def restore_backup(cluster):
    env, file, node = cli_env(cluster), cluster.folder / "backup.tar", cluster.nodes[0]
    cli(env, "backup", "download", str(file), "--reason", "to compare")
    for one in cluster.nodes:
        one.stop()
    command = BIN / "autonomyd", "backup", "restore", file, "--config", node.config, "--confirm", "--reason", "r"
    measure("a restore", lambda: subprocess.run(command, env=env, capture_output=True, check=True))


def test_new_node_fetches_the_state():
    with Cluster(1, PATIENT) as cluster:
        first = cluster.nodes[0]
        add_hosts(cluster, HOSTS)
        for number in range(PLANS):
            add_plan(cluster, f"p{number}", f"app{number % 20}")
        add_records(cluster, RECORDS)
        status, before = first.status(), read_cpu_s(first)
        assert status["snapshot_index"] == 0, "the log begins with its first entry"
        new = cluster.grow()
        wait_for("the new node", lambda: (new.status() or {}).get("applied_index", 0) >= status["applied_index"], 600)
        print(f"# {read_cpu_s(first, new) - before:6.2f} s  a join after {status['applied_index']} entries, on both nodes")
        assert read_metric(new, "state_transfers_total") == 1
        cluster.wait_ready()
        change(cluster, "PUT", "/v1/flags/PROMPT_MODE", value="verbose", reason="afterwards")
        new.kill()
        new.start()
        cluster.wait_ready()
        cluster.wait_equal()
        restore_backup(cluster)


def make_service(folder, files, megabytes):
    """The small files are pieces of source, ten in a folder. The large one repeats a program."""
    source, draw = b"".join(file.read_bytes() for file in sorted(ROOT.glob("fsm/*/*.c"))), random.Random(1)
    (folder / "bin").mkdir(parents=True)
    (folder / "artifact.yaml").write_text("{name: web, version: '1', worker: {command: [bin/worker]}}")
    shutil.copy(shutil.which("true"), folder / "bin/worker")
    for number in range(files):
        file, at = folder / f"node_modules/p{number // 100}/d{number // 10 % 10}/f{number}.js", draw.randrange(len(source))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(source[at:at + draw.randrange(200, 4000)])
    program = (BIN / "autonomyd").read_bytes()
    (folder / "data").write_bytes((program * (megabytes * 10**6 // len(program) + 1))[:megabytes * 10**6])


def check_archive(cluster, archive):
    """No file may grow beyond 32 kB meanwhile."""
    return subprocess.run(["prlimit", "--fsize=32000", BIN / "autonomy", "release", archive, "--dry-run", "--reason", "r", "--timeout", "60s"],
                          env={**os.environ, **cli_env(cluster)}, capture_output=True, text=True, check=False)


def test_release_checks_an_archive_without_writing_its_files():
    with Cluster(1, PATIENT, secure=False) as cluster:
        add_hosts(cluster, 1)
        for files, megabytes in (FILES, 0), (0, MEGABYTES):
            folder, archive = cluster.folder / f"service-{files}", cluster.folder / "web.tar.gz"
            make_service(folder, files, megabytes)
            print(f"# {files} files, {megabytes} MB")
            measure("tar czf", lambda: subprocess.run(["tar", "czf", archive, "-C", folder, "."], check=True))
            measure("artifact build", lambda: cli(cli_env(cluster), "artifact", "build", str(folder), "--archive", str(archive), timeout_s=600))
            measure("tar tzf, sha256sum", lambda: subprocess.check_output(["sh", "-c", 'tar tzf "$0" && sha256sum "$0"', archive]))
            done = measure("release --dry-run", lambda: check_archive(cluster, archive))
            assert done.returncode == 0 and "wasn't checked" not in done.stderr, done


def test_release_reads_an_archive_at_most_three_times():
    """Once for its digest, once up to the manifest, and once for the check. A folder before the manifest may hold everything."""
    with Cluster(1, PATIENT, secure=False) as cluster:
        add_hosts(cluster, 1)
        archive, trace = cluster.folder / "web.tar", cluster.folder / "trace"
        env = {**os.environ, **cli_env(cluster, AUTONOMY_TIMEOUT="60s", ASAN_OPTIONS="detect_leaks=0")}
        for names in ("app/data", "artifact.yaml"), ("web/artifact.yaml", "web/data"):
            with tarfile.open(archive, "w") as tar:
                for name in names:
                    add_file(tar, name, bytes(8 << 20) if "data" in name else b"{name: web, version: '1', worker: {command: ['true']}}")
            subprocess.run(["strace", "-o", trace, "-P", archive, "-e", "trace=read,pread64", BIN / "autonomy", "release", archive, "--dry-run"],
                           env=env, capture_output=True, check=True)
            assert round(sum(map(int, re.findall(r"= (\d+)$", trace.read_text(), re.M))) / archive.stat().st_size) == 3, names


def test_files_that_are_not_written_still_count():
    script, manifest = b"#!/bin/sh\n", {"name": "web", "version": "1", "worker": {"command": ["true"]}}

    def pack(path, entries, **about):
        with tarfile.open(path, "w") as tar:
            for name, *rest in entries:
                if name == "MANIFEST":
                    add_file(tar, rest[0], b" " * 300 + json.dumps({**manifest, **about}).encode())
                elif isinstance(rest[-1], bytes):
                    add_file(tar, name, rest[-1], 0o755)
                else:
                    add_file(tar, name, b"", type=rest[0], linkname=rest[1])
        return path

    own, venv = ("MANIFEST", "artifact.yaml"), [("v/bin/app", b"#!/home/ci/v/bin/python\n"), ("v/pyvenv.cfg", b"")]
    cases = [("twice", [("a/b", script), ("c", script), ("a/b", script)], {}),
             ("twice", [("a/b", script), ("a", script)], {}),
             ("twice", [("a", script), ("a", tarfile.SYMTYPE, "b")], {}),
             ("below what is no folder", [("a/b", script), ("a/b/c/d", script)], {}),
             ("Windows line endings", [("a/b", b"#!/bin/sh\r\n"), ("c", tarfile.LNKTYPE, "a/b")], {"check": ["./c"]}),
             ("where its venv was built", [*venv, ("bin", tarfile.SYMTYPE, "v/bin")], {"check": ["bin/app"]}),
             ("the archive has no a/c", [("a/b", script)], {"links": [{"from": "a/c", "to": "/opt/a"}]}),
             ("Nothing was changed", [("a/b", script), ("c", tarfile.SYMTYPE, "a/b")], {"links": [{"from": "c", "to": "/opt/a"}]})]
    with Cluster(1, PATIENT, secure=False) as cluster, tempfile.TemporaryDirectory() as folder:
        add_hosts(cluster, 1)
        archive, key, env = pathlib.Path(folder, "web.tar"), f"{folder}/key", cli_env(cluster)
        for expected, entries, about in cases:
            done = check_archive(cluster, pack(archive, [own, *entries], **about))
            assert expected in done.stdout + done.stderr, (entries, done)
        cli(env, "artifact", "keygen", key)
        for kind in tarfile.SYMTYPE, tarfile.LNKTYPE:
            cli(env, "artifact", "sign", str(pack(archive, [("MANIFEST", "a/real"), ("artifact.yaml", kind, "a/real")])), "--key", key)


if __name__ == "__main__":
    main(globals())
