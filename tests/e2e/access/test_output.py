"""Plants a secret in a worker's output for each way of failing, and searches all that each role and alert target can get.

PRIVATE is a secret that no agent can recognise. MASKED is in the environment_file, or is a URL's password.
"""
import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import re
import tarfile
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host
from support.harness import Cluster, cli, cli_env, main, wait_for
from agent.test_edge_fleet import enrol
from cli.test_mcp import Server
from rollout.test_release import release, run
from trail.test_alerts import Receiver

FAILED_RELEASES = "start", "check", "before", "probe", "notify"
WAYS = *FAILED_RELEASES, "crash", "restart", "settings", "hold", "compare", "sick", "watched"
SEES = {"admin": set(WAYS), "operator": set(WAYS), "own": {"start"}}
# Routes come from the node's OpenAPI document, so a new one is searched too. A new parameter needs its values here.
PARAMETERS = {"plan_id": [f"{way}-2" for way in WAYS], "artifact": list(WAYS), "host_id": list(WAYS), "node_id": list(WAYS),
              "stage_id": ["canary"], "name": ["DISABLE_NEW"], "key": ["DISABLE_NEW"], "sha256": ["0" * 64],
              **dict.fromkeys("""incident_id backup_id download_id drill_id probe_id issuer file principal role credential invitation_id
                              pattern member""".split(), ["1"])}
UNSENT = {"begin_download", "create_backup"}  # a backup has the output
Request = tuple[str, str, Any]


def say(way: str) -> str:
    return f'echo "PRIVATE-{way} $KEY db://u:MASKED-url@db" >&2'


def find_ways(text: str) -> set[str]:
    return set(re.findall(r"PRIVATE-(\w+)", text))


class Scene:
    """A host and an artifact for each way of failing, and an alert target for each form."""

    def __init__(self, cluster: Cluster, hosts: list[Host]) -> None:
        self.cluster, self.hosts, self.node, self.receiver = cluster, hosts, cluster.nodes[0], Receiver()
        self.broken, self.secrets = cluster.folder / "broken", cluster.folder / "secrets"
        self.secrets.write_text("KEY=MASKED-value\n")

    def add_targets(self) -> list[str]:
        described = self.node.ask("GET", "/openapi.json").body.decode()
        forms: list[str] = json.loads(re.findall(r'\["cloudevents"[^]]*\]', described)[0])
        for form, topics in itertools.product(forms, ("outage", "rollback,progress,problem,waiting,host,policy")):
            name = f"{form}-{topics.split(',', maxsplit=1)[0]}"
            (key := self.cluster.folder / "key").write_text("k" * 32)
            run(self.cluster, "alerts", "targets", "add", name, "--url", self.receiver.url(f"/{name}"), "--form", form, "--topics", topics,
                "--secret-file", key)
        return forms

    def pack(self, way: str, version: str, script: str = "exec sleep 900", worker: Any = None, **more: Any) -> Archive:
        worker = {"command": ["sh", "-c", script], "environment_file": str(self.secrets), **(worker or {})}
        return Archive(self.cluster.folder, {"name": way, "version": version, "worker": worker, **more}, mode="w")

    def release(self, archive: Archive, **more: Any) -> str:
        return str(release(self.cluster, archive, "--labels", f"way={archive.about['name']}", **more))

    def start_plan(self, archive: Archive, **more: Any) -> None:
        name = archive.about["name"]
        artifact = {"name": name, "version": "2", "url": f"file://{archive.path}", "sha256": archive.sha256}
        answer = self.node.ask("POST", "/v1/rollouts", {"plan_id": f"{name}-2", "artifact": artifact, "publish": True, **more,
                                                        "stages": [{"target": {"labels": {"way": name}}}]})
        assert answer.status == 201, answer

    def wait_for_text(self, path: str, text: str) -> None:
        wait_for(f"{text} at {path}", lambda: text in self.node.ask("GET", path).body.decode())

    def fail(self, way: str) -> None:
        marker = pathlib.Path(f"{self.broken}-{way}")
        failing, later = f"{say(way)}; exit 1", f"[ ! -e {marker} ] || {{ {say(way)}; exit 1; }}"
        hook, probe = {way: ["sh", "-c", failing]}, {"probe": {"command": ["sh", "-c", later], "every": "1s"}}
        if way in FAILED_RELEASES:
            script, worker, hooks = {
                "start": (failing, {}, {}),
                "probe": ("exec sleep 900", {"probe": {"command": hook[way]}, "start_within": "4s"}, {}),
                "notify": (f'systemd-notify --status="$( ({say(way)}) 2>&1)"; exec sleep 900',
                           {"probe": {"notify": True}, "start_within": "4s"}, {}),
            }.get(way, ("exec sleep 900", {}, hook))
            self.release(self.pack(way, "1"))
            said = self.release(self.pack(way, "2", script, worker, **hooks), prove="1m", code=8)
            assert way in find_ways(said), said
        elif way == "crash":
            self.release(self.pack(way, "1"))
            self.start_plan(self.pack(way, "2", f"until [ -e {marker} ]; do sleep 0.2; done; {failing}"))
            self.wait_for_text("/v1/rollouts/crash-2/nodes", '"activated"')
            marker.touch()
            self.wait_for_text("/v1/hosts/crash", "hasn't once run")
        elif way == "restart":
            self.release(self.pack(way, "2", f"{later}; exec sleep 900"))
            marker.touch()
            run(self.cluster, "fleet", "restart", way, "--wait", code=9)
        elif way == "settings":
            self.release(self.pack(way, "2", f'[ -z "$POOL" ] || {{ {failing}; }}; exec sleep 900'))
            said = run(self.cluster, "settings", "set", way, "--labels", f"way={way}", "POOL=5", "--prove", "1m", code=8)
            assert way in find_ways(said), said
        elif way == "hold":
            self.release(self.pack(way, "1", **hook))
            self.start_plan(self.pack(way, "2"))
        elif way == "compare":
            self.release(self.pack(way, "1"))
            self.start_plan(self.pack(way, "2", **hook), guard={"prove_seconds": 1, "has_compare": True})
        elif way == "sick":
            self.release(self.pack(way, "2", f"{say(way)}; exec sleep 900", probe))
            marker.touch()
        else:
            self.start_plan(self.pack(way, "2", worker=probe), monitor={"interval_ms": 1000, "fast_interval_ms": 1000})
            wait_for("a check", lambda: self.node.ask("GET", "/v1/monitors/watched-2").json().get("checks"))
            marker.touch()
            self.wait_for_text("/v1/audit?limit=1000", "the probe failed (its probe")

    def fail_in_all_ways(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(WAYS)) as pool:
            list(pool.map(self.fail, WAYS[:-1]))
        self.fail(WAYS[-1])  # its monitor freezes all releases
        cli(cli_env(self.cluster), "incident", "open", "everything fails")
        self.wait_for_output()

    def wait_for_output(self) -> None:
        for way in WAYS:
            path = f"/v1/services/{way}" if way in ("restart", "sick", "watched") else f"/v1/rollouts/{way}-2"
            self.wait_for_text(f"/v1/restarts/{way}" if way == "settings" else path, f"PRIVATE-{way}")

    def issue_tokens(self) -> dict[str, str]:
        roles = json.loads(re.findall(r'\["viewer",[^]]*\]', self.node.ask("GET", "/openapi.json").body.decode())[0])
        grants = {"admin": ["admin"], **{role: [role] for role in roles}, "billing": ["operator", "--only", "rollout:billing"],
                  "staging": ["operator", "--only", "rollout:*@env=staging"], "own": ["operator", "--only", "rollout:start"]}
        tokens = {name: self.cluster.security.issue(self.node, f"{name}@example.com") for name in grants}
        for name, grant in grants.items():
            run(self.cluster, "access", "assign", f"{name}@example.com", "--role", *grant)
        return {**tokens, "host": pathlib.Path(enrol(self.cluster, "kiosk-1")["token_file"]).read_text(encoding="utf-8").split()[0]}

    def list_requests(self) -> tuple[list[Request], list[Request]]:
        """Reads and previews; changes."""
        reads: list[Request] = []
        changes: list[Request] = []
        for template, methods in self.node.ask("GET", "/openapi.json").json()["paths"].items():
            names = re.findall(r"{(\w+)}", template)
            known = [["1"] if template.startswith("/v1/internal/") and name not in PARAMETERS else PARAMETERS[name] for name in names]
            for place, (method, about) in itertools.product(range(max(map(len, known), default=1)), methods.items()):
                path = template.format(**{name: values[place % len(values)] for name, values in zip(names, known, strict=True)})
                body = {"reason": "test", **({"strategy": "rollback"} if path.endswith("/recover") else {})}
                if method == "get" and path not in ("/v1/events", "/ofrep/v1/events"):  # see read_trail(); the other has no text
                    reads.append(("GET", path, None))
                elif method in ("post", "put", "patch", "delete") and about["operationId"] not in UNSENT:
                    changes.append((method.upper(), path, body))
                    if "plan_id" in names:
                        reads.append(("POST", "/v1/preview", {"method": method.upper(), "path": path, "body": body}))
        for way in WAYS:
            reads.append(("POST", "/v1/rollback/preview", {"target": "rollout_plan", "resource": f"{way}-2", "strategy": "rollback"}))
            reads.append(("POST", "/v1/rollouts?dry_run=true", {"artifact": {"name": way, "version": "2"}, "reason": "test",
                          "stages": [{"target": {"labels": {"env": "staging"}}}], "guard": {"prove_seconds": 1, "despite": ["DISABLE_NEW"]}}))
        return reads, changes

    def send(self, token: str, requests: list[Request]) -> Iterator[tuple[str, str]]:
        with contextlib.closing(self.node.connect()) as connection:
            for method, path, body in requests:
                connection.request(method, path, body and json.dumps(body),
                                   {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
                yield f"{method} {path} {body}", connection.getresponse().read().decode(errors="replace")

    def use_tools(self, who: str, token: str) -> Iterator[tuple[str, str]]:
        env, bundle = cli_env(self.cluster, AUTONOMY_TOKEN=token, AUTONOMY_OPERATOR=f"{who}@example.com"), self.cluster.folder / f"{who}.tar.gz"
        cli(env, "support-bundle", "generate", "--output", str(bundle), "--log-file", str(self.node.log_path))
        with tarfile.open(bundle) as files:
            yield from ((f"bundle {one.name}", file.read().decode()) for one in files if (file := files.extractfile(one)))
        with Server(env) as server:
            yield "MCP", json.dumps([server.call("rollout_plan_describe", plan_id=f"{way}-2") for way in WAYS])

    def read_trail(self) -> str:
        trail = cli(cli_env(self.cluster), "audit", "export", "--format", "jsonl").stdout
        last = json.loads(trail.splitlines()[-1])["hash"]
        with contextlib.closing(self.node.connect()) as connection:
            connection.request("GET", "/v1/events?last_event_id=0&status=true", headers=self.node.headers())
            stream = b"".join(itertools.takewhile(lambda line: last.encode() not in line, connection.getresponse())).decode()
        assert "failed to start" in trail and "failed to start" in stream
        return str(trail + stream)

    def search(self) -> None:
        tokens, (reads, changes) = self.issue_tokens(), self.list_requests()
        in_turns = zip(self.send(tokens["admin"], reads), self.send(tokens["viewer"], reads), strict=True)  # nodes keep some answers briefly
        check_answers("viewer", dict(second for _, second in in_turns))
        for who, token in tokens.items():
            answers = dict(self.send(token, reads))
            if who in ("admin", "viewer", "billing"):
                answers.update(self.use_tools(who, token))
            assert check_answers(who, answers) == SEES.get(who, set()), who
        [node] = json.loads(next(self.send(tokens["viewer"], [("GET", "/v1/rollouts/start-2/nodes", None)]))[1])["items"]
        assert node["detail"] == "version 2 failed to start: it stopped with exit code 1" and "output" not in node, node
        [whole] = self.node.ask("GET", "/v1/rollouts/start-2/nodes").json()["items"]
        assert whole["detail"] == f"{node['detail']}; last lines:\n{whole['output']}", whole
        assert whole["output"].endswith("PRIVATE-start ***KEY*** db://u:***@db")
        for who in sorted(set(tokens) - set(SEES)):
            check_answers(who, dict(self.send(tokens[who], changes)))


def check_answers(who: str, answers: dict[str, str]) -> set[str]:
    leaks = {where: re.findall(r".{0,80}(?:PRIVATE|MASKED)-\w+", text)[0] for where, text in answers.items()
             if "MASKED" in text or find_ways(text) - SEES.get(who, set())}
    assert not leaks, (who, leaks)
    return find_ways("".join(answers.values()))


@contextlib.contextmanager
def open_scene() -> Iterator[Scene]:
    with Cluster(1, secure=True) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        hosts = [stack.enter_context(Host([cluster.nodes[0].url], name=way, labels={"way": way}, **enrol(cluster, way),
                                          limits={"crash_seconds": 1} if way in ("restart", "settings") else {}))
                 for way in WAYS]
        cli(cli_env(cluster), "wait", "settled", "--hosts", ",".join(WAYS))
        yield Scene(cluster, hosts)


def fail_and_search(scene: Scene) -> None:
    forms = scene.add_targets()
    scene.fail_in_all_ways()

    def heard(target: str) -> str:
        return json.dumps(scene.receiver.events(f"/{target}"))
    wait_for("the outages", lambda: "PRIVATE-sick" in heard("text-outage") and all("sick" in heard(f"{form}-outage") for form in forms))
    wait_for("the symptoms",
             lambda: "failed to start" in heard("text-rollback") and all("crash 2" in heard(f"{form}-rollback") for form in forms))
    scene.search()
    check_answers("admin", {"logs": "".join(host.log() for host in scene.hosts), **{form: heard(f"{form}-outage") for form in forms}})
    check_answers("anyone", {"trail": scene.read_trail(), "log": scene.node.log(), **{form: heard(f"{form}-rollback") for form in forms}})


def test_output_reaches_only_those_who_may_release() -> None:
    with open_scene() as scene:
        fail_and_search(scene)


if __name__ == "__main__":
    main(globals())
