"""`restart_after` with workers that really hang. Each notes its starts in a file."""
import os
import signal

from support.edge import Archive, Host, add_file, edgectl, has_ended, steady, text_of
from support.harness import cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import fleet
from rollout.test_release import release

SERVER = b"""import http.server, os, pathlib, signal, sys, time
data, version = pathlib.Path(os.environ["EDGED_DATA"]), os.environ["EDGED_VERSION"]
with open(data / "starts", "a") as starts:
    print(version, file=starts)
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
class Handler(http.server.BaseHTTPRequestHandler):
    answers = 0
    def do_GET(self):
        Handler.answers += 1
        while (data / "blocks").exists() or (version == "hangs" and Handler.answers > 40):
            time.sleep(0.1)
        self.send_response_only(503 if (data / "refuses").exists() else 200)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


def pack(host, name, version="1", **changes):
    port = free_port()
    url = f"http://127.0.0.1:{port}/"
    probe = {"command": ["curl", "-f", "--noproxy", "*", url], "timeout": "2s"} if name == "command" else {"http": url}
    worker = {"command": ["/usr/bin/python3", "server.py", str(port)], "probe": {**probe, "every": "200ms"}, "stop_after": "1s", **changes}
    return Archive(host.folder, {"name": name, "version": version, "worker": worker}, lambda tar: add_file(tar, "server.py", SERVER), mode="w")


def starts(host, name):
    return text_of(host.artifact(name) / "data/starts").split()


def test_only_silence_restarts_a_worker_and_it_serves_after_the_outage():
    def count_starts():
        return [len(starts(host, name)) for name in names]

    def set_database(state):
        for name in names:
            for file in "refuses", "blocks":
                path = host.artifact(name) / "data" / file
                path.touch() if file == state else path.unlink(missing_ok=True)
    names = "http", "command", "default"
    with Host([], limits={"start_seconds": 600}) as host:
        for name in names:
            edgectl(host, "activate", str(pack(host, name, **({} if name == "default" else {"restart_after": "1s"})).path))
        set_database("refuses")
        wait_for("failing probes", lambda: not any(host.about(name)["well"] for name in names))
        assert steady(lambda: count_starts() == [1, 1, 1], 4)
        set_database("blocks")
        wait_for("the restarts", lambda: count_starts() == [2, 2, 1])
        assert steady(lambda: count_starts() == [2, 2, 1], 6), "a worker that starts has start_within"
        set_database("up")
        workers = [host.wait_well(name)["worker"] for name in names]
        assert [(worker["exits"], worker["last_exit"]) for worker in workers] == [(1, "a hang (restart_after)")] * 2 + [(0, None)], workers


def test_frozen_worker_is_killed_also_by_the_next_agent():
    script = "systemd-notify --ready; while sleep 0.2; do systemd-notify WATCHDOG=1; done"
    with Host([], limits={"start_seconds": 5}) as host:
        edgectl(host, "activate", str(pack(host, "jobs", command=["sh", "-c", script], probe={"notify": True, "watchdog": "2s"},
                                           restart_after="1s", after_stop=["touch", "${EDGED_DATA}/cleaned"]).path))
        pid = host.wait_well("jobs")["worker"]["pid"]
        host.kill()
        os.kill(pid, signal.SIGSTOP)
        host.start()
        wait_for("the end of the frozen worker", lambda: has_ended(pid))
        assert host.wait_well("jobs")["worker"]["pid"] != pid and (host.artifact("jobs") / "data/cleaned").exists()


def test_hanging_canary_is_rolled_back_and_not_restarted():
    with fleet(1, nodes=1) as (cluster, (host,)):
        release(cluster, pack(host, "web"))
        hanging = pack(host, "web", "hangs", restart_after="1ms", start_within="10m")
        done = cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "release", str(hanging.path), "--prove", "40s", "--reason", "test",
                   check=False, timeout_s=400)
        print(done.stderr)
        assert done.returncode == 8, done
        assert starts(host, "web") == ["1", "hangs", "1"] and "a worker that hangs" not in host.log(), starts(host, "web")


if __name__ == "__main__":
    main(globals())
