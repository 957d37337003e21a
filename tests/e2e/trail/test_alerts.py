"""Alerts over real nodes: each arrives, signed and in order, also when its target was away and leaders died; and Alertmanager halts
a rollout once a firing. The receiver is this test's own, on loopback."""
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import shutil
import ssl
import tarfile
import tempfile
import threading
import time
from typing import Any

from support.harness import Cluster, Security, Skip, cli, cli_env, main, wait_for

SECRET = "a secret that nobody may see again"
HIDDEN = "T0KEN-in-the-path"
CONSOLE = "https://autonomy.example.com/console/"


class Receiver(http.server.ThreadingHTTPServer):
    """What came to each path, and what is answered there; it may be away and come back at the same port."""
    daemon_threads = True
    allow_reuse_address = True

    def __init__(self, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.lock = threading.Lock()
        self.heard: dict[str, list[tuple[dict[str, str], bytes]]] = {}
        self.answers: dict[str, tuple[int, dict[str, str]]] = {}
        self.held = threading.Event()
        self.held.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def url(self, path: str) -> str:
        return f"http://127.0.0.1:{self.server_port}{path}"

    def events(self, path: str) -> list[dict[str, Any]]:
        with self.lock:
            return [json.loads(body) for _, body in self.heard.get(path, [])]

    def ids(self, path: str) -> list[str]:
        """Each once, in the order in which they came first."""
        return list(dict.fromkeys(event["id"] for event in self.events(path)))

    def stop(self) -> int:
        self.shutdown()
        self.server_close()
        return self.server_port


class Handler(http.server.BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path.startswith("/slow"):
            self.server.held.wait()
        with self.server.lock:
            self.server.heard.setdefault(self.path, []).append((dict(self.headers), body))
            status, headers = self.server.answers.get(self.path, (204, {}))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


class Alerts:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.env, self.receiver = cluster, cli_env(cluster, AUTONOMY_TIMEOUT="30s"), Receiver()
        self.outputs: list[str] = []
        self.switched = 0

    def run(self, *words: str, check: bool = True) -> Any:
        done = cli(self.env, *words, check=check)
        self.outputs += [done.stdout, done.stderr]
        return done

    def add(self, name: str, *more: str) -> None:
        self.run("alerts", "targets", "add", name, "--url", self.receiver.url(f"/{name}"), "--reason", "a test", *more)

    def switch(self, count: int = 1) -> None:
        """Each time two alerts: a kill switch is activated, and reset."""
        for _ in range(count):
            self.switched += 1
            client = self.cluster.client()
            assert client.change("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": f"round {self.switched}"}).status == 200
            reset = {"reason": "over", "approver": "lead@example.com", "root_cause": "a test"}
            assert client.change("POST", "/v1/kill-switches/DISABLE_NEW/reset", reset).status == 200

    def target(self, name: str) -> dict[str, Any]:
        items = self.cluster.wait_leader().ask("GET", "/v1/alerts/targets").json()["items"]
        return next(item for item in items if item["name"] == name)

    def term(self) -> int:
        return int(self.cluster.wait_leader().ask("GET", "/v1/ha/status").json()["term"])

    def records(self, event: str) -> list[dict[str, Any]]:
        return self.cluster.wait_leader().ask("GET", f"/v1/audit?event_type={event}&order=asc&limit=1000").json()["items"]

    def expected(self, after: int) -> list[str]:
        """The ids of all kill-switch alerts behind this record."""
        records = self.records("killswitch.activated") + self.records("killswitch.reset")
        return [f"{record['seq']}-{record['hash'][:16]}" for record in sorted(records, key=lambda record: record["seq"])
                if record["seq"] > after and record["outcome"] == "success"]


def alerts_arrive_signed_and_in_order(alerts: Alerts) -> None:
    alerts.switch()  # before there is a target: history that it doesn't get
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(SECRET + "\n")
        file.flush()
        alerts.add("signed", "--secret-file", file.name, "--topics", "kill-switch")
    alerts.run("cluster", "set", "--name", "shop", "--url", "https://autonomy.example.com", "--reason", "a test")
    began = alerts.target("signed")["delivered"]
    term = alerts.term()
    told = alerts.run("alerts", "targets", "test", "signed")
    assert "signed took it: it answered 204" in told.stdout, told
    alerts.switch(2)
    wait_for("four alerts", lambda: len(alerts.receiver.ids("/signed")) == 5)
    events = alerts.receiver.events("/signed")
    if alerts.term() != term:  # a new leader repeats what isn't on record as delivered
        events = list({event["id"]: event for event in events}.values())
    assert [event["type"] for event in events] == ["autonomy.alerts.test", *["autonomy.killswitch.activated", "autonomy.killswitch.reset"] * 2]
    assert alerts.receiver.ids("/signed")[1:] == alerts.expected(began)
    event = events[1]
    assert event["specversion"] == "1.0" and event["source"].startswith("/clusters/") and event["subject"] == "DISABLE_NEW", event
    assert event["data"]["severity"] == "critical" and "round 2" in event["data"]["text"], event
    assert event["data"]["now"].startswith("Kill switch DISABLE_NEW is o") and "now" not in events[0]["data"], events
    assert [one["data"]["link"] for one in events[:2]] == [f"{CONSOLE}#/", f"{CONSOLE}#/switch/DISABLE_NEW"], events
    assert event["data"]["record"]["reason"] == "round 2" and event["time"] == event["data"]["record"]["timestamp"], event
    for headers, body in alerts.receiver.heard["/signed"]:
        signature = hmac.new(SECRET.encode(), body, hashlib.sha256).hexdigest()
        assert headers["X-Autonomy-Signature"] == f"sha256={signature}", headers
        assert headers["Content-Type"] == "application/cloudevents+json; charset=UTF-8", headers
        assert headers["X-Autonomy-Event-Id"] == json.loads(body)["id"]
    wait_for("its progress on record", lambda: alerts.target("signed")["waiting"] == 0)


def quiet_cluster_commits_nothing(alerts: Alerts) -> None:
    def index() -> int:
        return alerts.cluster.wait_leader().ask("GET", "/v1/ha/status").json()["applied_index"]
    wait_for("what is under way", lambda: alerts.target("signed")["waiting"] == 0)

    def is_quiet() -> bool:
        before = index()
        time.sleep(2)
        return index() == before
    wait_for("two seconds without an entry, after the last progress or an election", is_quiet)


def text_is_what_chat_systems_take(alerts: Alerts) -> None:
    url = alerts.receiver.url(f"/services/{HIDDEN}")
    alerts.run("alerts", "targets", "add", "chat", "--url", url, "--form", "text", "--topics", "kill-switch", "--reason", "a test")
    alerts.switch()
    wait_for("two texts", lambda: len({event["text"] for event in alerts.receiver.events(f"/services/{HIDDEN}")}) == 2)
    first = alerts.receiver.events(f"/services/{HIDDEN}")[0]
    sentence = f"[critical] shop: Kill switch DISABLE_NEW was activated by {actor(alerts)}: round {alerts.switched}"
    assert first == {"text": f"{sentence}\n{CONSOLE}#/switch/DISABLE_NEW"}, first
    assert "127.0.0.1" in alerts.run("alerts", "targets", "list").stdout
    alerts.run("alerts", "targets", "remove", "chat", "--reason", "enough")


def actor(alerts: Alerts) -> str:
    return alerts.records("killswitch.activated")[-1]["actor"]


def dead_target_delays_nobody_and_misses_nothing(alerts: Alerts) -> None:
    """Away, slow and well ones side by side, while the leader is killed and leadership moves."""
    away = Receiver()
    port = away.stop()
    alerts.run("alerts", "targets", "add", "away", "--url", f"http://127.0.0.1:{port}/away", "--topics", "kill-switch", "--reason", "a test")
    alerts.add("well", "--topics", "kill-switch")
    alerts.add("slow", "--topics", "kill-switch")
    began = {name: alerts.target(name)["delivered"] for name in ("away", "well", "slow")}
    alerts.receiver.held.clear()
    alerts.switch(2)
    wait_for("those of the one that is well", lambda: alerts.receiver.ids("/well") == alerts.expected(began["well"]))
    dead = alerts.cluster.wait_leader()
    dead.kill()
    alerts.cluster.wait_leader(other_than=dead)
    alerts.switch(2)
    dead.start()
    alerts.cluster.wait_ready()
    alerts.run("ha", "failover", "trigger", "--reason", "a test")
    alerts.switch()
    assert alerts.target("away")["waiting"] >= 10
    back = Receiver(port)
    alerts.receiver.held.set()
    for name, receiver in (("away", back), ("well", alerts.receiver), ("slow", alerts.receiver)):
        expected = alerts.expected(began[name])
        assert len(expected) == 10
        wait_for(f"all alerts at {name}", lambda r=receiver, n=name, e=expected: r.ids(f"/{n}") == e)
    for name in ("away", "slow"):
        alerts.run("alerts", "targets", "remove", name, "--reason", "enough")
    back.stop()


def answers_decide_what_follows(alerts: Alerts) -> None:
    answers = {"gone": 410, "picky": 400, "busy": 429, "ill": 500, "moved": 302}
    for name, status in answers.items():
        alerts.receiver.answers[f"/{name}"] = (status, {"Location": alerts.receiver.url("/elsewhere"), "Retry-After": "1"})
        alerts.add(name, "--topics", "kill-switch")
    alerts.add("watching", "--topics", "delivery")
    began = alerts.target("picky")["delivered"]
    failed = alerts.run("alerts", "targets", "test", "ill", check=False)
    assert failed.returncode == 1 and "ill didn't take it: it answered 500" in failed.stderr, failed
    alerts.switch()
    wait_for("the target that is gone", lambda: alerts.target("gone")["off"])
    assert len(alerts.receiver.events("/gone")) == 1
    wait_for("repeats", lambda: all(len(alerts.receiver.events(f"/{name}")) >= 3 for name in ("busy", "ill", "moved")))
    assert b"\nautonomy_alert_targets_failing 4\n" in alerts.cluster.wait_leader().ask("GET", "/metrics").body  # the three and the picky one
    for name in ("busy", "ill", "moved"):
        assert len(alerts.receiver.ids(f"/{name}")) == 1 + (name == "ill"), "the next one has to wait"
        alerts.receiver.answers[f"/{name}"] = (200, {})
    wait_for("the event that is given up", lambda: len(alerts.receiver.ids("/picky")) == 2)
    alerts.receiver.answers["/picky"] = (200, {})
    for name in ("busy", "ill", "moved", "picky"):
        wait_for(f"the end at {name}", lambda n=name: alerts.receiver.ids(f"/{n}")[-2:] == alerts.expected(began))
    assert not alerts.receiver.events("/elsewhere")
    wait_for("both on record", lambda: {event["type"] for event in alerts.receiver.events("/watching")}
             == {"autonomy.alerts.target_off", "autonomy.alerts.undeliverable"})
    record = alerts.records("alert.undeliverable")[0]
    assert record["resource"] == "picky" and record["reason"] == "it answered 400", record
    for name in (*answers, "watching"):
        alerts.run("alerts", "targets", "remove", name, "--reason", "enough")


def bad_targets_are_refused(alerts: Alerts) -> None:
    for url, why in (("ftp://127.0.0.1/x", "must begin with https:// or http://"), ("http://me:word@127.0.0.1/x", "user or a password"),
                     ("http:///x", "names no host")):
        refused = alerts.run("alerts", "targets", "add", "bad", "--url", url, "--reason", "a test", check=False)
        assert refused.returncode == 1 and why in refused.stderr, refused
    words = ("--url", "http://127.0.0.1/", "--topics", "weather", "--reason", "a test")
    refused = alerts.run("alerts", "targets", "add", "bad", *words, check=False)
    assert refused.returncode == 1 and "kill-switch" in refused.stderr, refused
    if alerts.cluster.security:  # a node's certificate is signed by nobody whom the system trusts
        url = f"{alerts.cluster.nodes[0].url}/v1/health"
        alerts.run("alerts", "targets", "add", "stranger", "--url", url, "--topics", "delivery", "--reason", "a test")
        refused = alerts.run("alerts", "targets", "test", "stranger", check=False)
        assert refused.returncode == 1 and "certificate" in refused.stderr, refused
        alerts.run("alerts", "targets", "remove", "stranger", "--reason", "enough")
    missing = alerts.run("alerts", "targets", "test", "nobody", check=False)
    assert missing.returncode == 1 and "autonomy alerts targets list" in missing.stderr, missing


def secrets_stay_secret(alerts: Alerts) -> None:
    node = alerts.cluster.wait_leader()
    outputs = [*alerts.outputs, *(each.log() for each in alerts.cluster.nodes), alerts.run("audit", "export", "--format", "jsonl").stdout,
               *(str(node.ask("GET", path).body) for path in ("/v1/alerts/targets", "/v1/support/configuration", "/metrics", "/openapi.json"))]
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "bundle.tar.gz")
        alerts.run("support-bundle", "generate", "--output", str(path))
        with tarfile.open(path) as archive:
            for member in archive.getmembers():
                file = archive.extractfile(member)
                outputs.append(file.read().decode(errors="replace") if file else "")
    assert len(outputs) > 20
    for output in outputs:
        assert SECRET not in output and HIDDEN not in output and "me:word" not in output, output[:2000]


def news(status: str = "firing", starts_at: str = "", service: str = "checkout") -> dict[str, Any]:
    """What Alertmanager 0.34 posts, with one alert."""
    labels = {"alertname": "HighErrorRate", "service": service, "severity": "page"}
    starts_at = starts_at or time.strftime("%Y-%m-%dT%H:%M:%S.123456789Z", time.gmtime())
    return {"version": "4", "groupKey": '{}:{alertname="HighErrorRate"}', "truncatedAlerts": 0, "status": status, "receiver": "autonomy",
            "groupLabels": {"alertname": "HighErrorRate"}, "commonLabels": labels, "commonAnnotations": {},
            "externalURL": "http://127.0.0.1:9093", "notification_reason": "first", "routeLabels": {},
            "alerts": [{"status": status, "labels": labels, "annotations": {"summary": "too many errors"}, "startsAt": starts_at,
                        "endsAt": "0001-01-01T00:00:00Z", "generatorURL": "http://127.0.0.1:9090/graph", "fingerprint": "c1a2b3c4d5e6f708"}]}


def event_of_a_test_is_sent_once(alerts: Alerts) -> None:
    """The command asks one node after the other, since none of them answers before the target does."""
    alerts.add("slowest")
    alerts.receiver.held.clear()
    tested = threading.Thread(target=alerts.run, args=("alerts", "targets", "test", "slowest", "--timeout", "9s"))
    tested.start()
    time.sleep(4)
    alerts.receiver.held.set()
    tested.join()
    assert "slowest took it: it answered 204 after " in alerts.outputs[-2], alerts.outputs[-2:]
    assert [event["type"] for event in alerts.receiver.events("/slowest")] == ["autonomy.alerts.test"]
    alerts.run("alerts", "targets", "remove", "slowest", "--reason", "enough")


def alertmanager_halts_a_rollout_once(alerts: Alerts) -> None:
    def post(body: Any, status: int = 200) -> Any:
        follower = next(node for node in alerts.cluster.nodes if node is not alerts.cluster.wait_leader())
        answer = follower.ask("POST", "/v1/hooks/alertmanager", body)
        assert answer.status == status, answer
        return answer.json()

    def stage(plan_id: str = "p-1") -> str:
        return alerts.cluster.wait_leader().ask("GET", f"/v1/rollouts/{plan_id}").json()["stages"][0]["stage_phase"]

    words = ("--match", "alertname=HighErrorRate", "--match", "severity=page", "--artifact", "{labels.service}", "--reason", "a test")
    alerts.run("alerts", "rules", "add", "errors", *words)
    assert "HighErrorRate" in alerts.run("alerts", "rules", "list").stdout
    body = news()
    assert post(body) == {"alerts": 1, "halted": [], "ignored": ['HighErrorRate: artifact "checkout" has no rollout']}
    assert "left out 3 alerts" in post({**body, "truncatedAlerts": 3})["ignored"][0]
    wait_for("them to be counted", lambda: b"\nautonomy_alertmanager_truncated_alerts_total 3\n"
             in alerts.cluster.wait_leader().ask("GET", "/metrics").body)
    plan = {"plan_id": "p-1", "artifact": {"name": "checkout", "version": "2"}, "publish": True,
            "stages": [{"stage_id": "s", "gates": [{"kind": "manual"}]}]}
    assert alerts.cluster.client().change("POST", "/v1/rollouts", plan).status == 201
    tried = alerts.run("alerts", "rules", "test", "alertname=HighErrorRate", "severity=page", "service=checkout")
    assert "p-1" in tried.stdout and stage() == "open", tried
    assert post(news("resolved"))["halted"] == [] and post(news(service="other"))["halted"] == []
    body = news()
    assert post(body)["halted"] == [{"plan_id": "p-1", "artifact": "checkout", "rule": "errors"}]
    assert stage() == "halted"
    record = alerts.records("rollout.stage.halted")[-1]
    assert record["reason"].startswith("HighErrorRate fires since ") and record["resource"].startswith("p-1"), record
    assert post(body) == {"alerts": 1, "halted": [], "ignored": ["HighErrorRate: plan p-1 is halted already"]}
    assert alerts.cluster.client().change("POST", "/v1/rollouts", {**plan, "plan_id": "p-2"}).status == 201  # with the mended version
    assert post(body) == {"alerts": 1, "halted": [], "ignored": ["plan p-2: this firing was heard before"]}
    assert stage("p-2") == "open"
    assert "version" in post({**body, "version": "5"}, 422)["detail"] and post({"version": "4"}, 422)
    alerts.run("alerts", "rules", "remove", "errors", "--reason", "enough")


def lost_quorum_is_told_at_once(alerts: Alerts) -> None:
    alerts.add("quorum", "--topics", "quorum")
    alerts.cluster.wait_equal()
    alive, *others = alerts.cluster.nodes
    for node in others:
        node.kill()
    wait_for("the loss", lambda: alerts.receiver.ids("/quorum"))
    lost = alerts.receiver.events("/quorum")[0]
    assert lost["type"] == "autonomy.quorum.lost" and alive.name in lost["data"]["text"], lost
    for node in others:
        node.start()
    alerts.cluster.wait_ready()
    wait_for("its end", lambda: "autonomy.quorum.restored" in [event["type"] for event in alerts.receiver.events("/quorum")])
    losses = {event["id"] for event in alerts.receiver.events("/quorum") if event["type"] == "autonomy.quorum.lost"}
    assert losses == {lost["id"]}, losses


def test_alerts() -> None:
    with Cluster(3) as cluster:
        cluster.wait_ready()
        alerts = Alerts(cluster)
        alerts_arrive_signed_and_in_order(alerts)
        quiet_cluster_commits_nothing(alerts)
        text_is_what_chat_systems_take(alerts)
        answers_decide_what_follows(alerts)
        dead_target_delays_nobody_and_misses_nothing(alerts)
        bad_targets_are_refused(alerts)
        secrets_stay_secret(alerts)
        event_of_a_test_is_sent_once(alerts)
        alertmanager_halts_a_rollout_once(alerts)
        lost_quorum_is_told_at_once(alerts)


def test_a_copy_to_look_at_acts_on_nobody() -> None:
    """Neither on whom it would alert, nor on hosts, nor does it take other nodes in; until somebody says that it is the cluster now."""
    with Cluster(1) as cluster:
        alerts = Alerts(cluster)
        alerts.add("pager")
        backup = json.loads(alerts.run("ha", "backup", "create", "--output", "json").stdout)["backup_id"]
        beside = cluster.folder / "beside"
        alerts.run("ha", "backup", "restore", backup, "--new-cluster", str(beside))
        copy = Cluster(1, folder=cluster.folder / "copy")
        node = copy.nodes[0]
        shutil.rmtree(node.folder)
        node.data, node.security, copy.security = beside, cluster.security, cluster.security  # its key opens the target
        node.configure()
        with copy:
            client, env = copy.client(), cli_env(copy, AUTONOMY_TIMEOUT="30s")
            assert client.change("POST", "/v1/kill-switches/DISABLE_NEW/activate", {"reason": "in the copy"}).status == 200
            assert "COPY: this cluster is a copy to look at" in cli(env, "ha", "status").stdout and node.wait_logged("is a copy to look at")
            host = node.ask("POST", "/v1/hosts/web-1/sync", {"artifacts": []})
            assert "is a copy to look at" in host.json()["hold"], host
            copy.grow()
            wait_for("another node to be refused", lambda: "is a copy to look at" in copy.nodes[1].log())
            assert cli(env, "alerts", "targets", "test", "pager", check=False).returncode == 1
            assert not alerts.receiver.events("/pager")
            cli(env, "backup", "activate", "--reason", "the first one burnt down")
            wait_for("the alert", lambda: [e["data"]["record"]["reason"] for e in alerts.receiver.events("/pager")] == ["in the copy"])
            restored = wait_for("the record of it", lambda: node.ask("GET", "/v1/audit?event_type=ha.backup.restored").json()["items"])
            assert restored[0]["reason"] == "the first one burnt down", restored
            wait_for("the other node to join", lambda: len(node.status()["members"]) == 2)
            assert node.status()["copy"] is None and not (beside / "restored").exists()


def test_https_target_has_to_prove_itself() -> None:
    """The node's host trusts the target's authority, or it doesn't yet: then the alert waits."""
    if os.geteuid() != 0:
        raise Skip("NOT CHECKED: giving a process authorities of its own needs root")
    with tempfile.TemporaryDirectory() as folder, Cluster(1) as cluster:
        authority = Security(pathlib.Path(folder))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(str(authority.certificate("receiver")))
        alerts, node = Alerts(cluster), cluster.nodes[0]
        alerts.receiver.socket = context.wrap_socket(alerts.receiver.socket, server_side=True)
        url = alerts.receiver.url("/safe").replace("http:", "https:")
        alerts.run("alerts", "targets", "add", "safe", "--url", url, "--reason", "a test")
        began = alerts.target("safe")["delivered"]
        doubt = alerts.run("alerts", "targets", "test", "safe", check=False)
        assert doubt.returncode == 1 and "certificate" in doubt.stdout + doubt.stderr, doubt
        alerts.switch()
        assert alerts.target("safe")["waiting"] == 2 and not alerts.receiver.events("/safe")
        node.stop()
        trust = 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"'
        node.start(("unshare", "--mount", "sh", "-c", trust, str(authority.authority)))
        wait_for("both alerts", lambda: alerts.receiver.ids("/safe") == alerts.expected(began))


if __name__ == "__main__":
    main(globals())
