"""A cluster of the last release is upgraded as docs/runbooks/upgrade.md says, in the middle of rollouts and rollbacks, and every host
ends where its operator wants it.

Method: the nodes are the release's own at first. Each artifact has four hosts and a story, told by what they run: "2111" is a canary of
version 2. The hosts ask all the time, also while nodes are replaced. The secure upgrades have real agents and workers instead.
"""
import contextlib
import fcntl
import pathlib
import re
import subprocess
from typing import Any

from support import edge
from support.harness import PATIENCE_S, Cluster, Node, cli, cli_env, in_parallel, main, wait_for
from support.hosts import Host
from support.network import free_port
from support.released import last_released, releases
from agent.test_edge_fleet import enrol
from rollout.test_release import describe, run
from upgrade.test_levels import Load


class Story:
    def __init__(self, cluster: Cluster, artifact: str) -> None:
        self.cluster, self.artifact = cluster, artifact
        self.hosts = [Host(cluster, f"{artifact}-{i}", "1", artifact, {"artifact": artifact, "site": "shop" if i else "lab"}) for i in range(4)]

    def change(self, path: str, **body: Any) -> None:
        answer = self.cluster.client().change("POST", f"/v1/rollouts{path}", {"reason": "test", **body})
        assert answer.status in (200, 201), (path, answer)

    def publish(self, version: str, previous: str) -> None:
        """The canary waits for its host and for an approval; then come the others."""
        canary = {"stage_id": "canary", "target": {"labels": {"artifact": self.artifact, "site": "lab"}},
                  "gates": [{"kind": "health"}, {"kind": "manual"}], "healthy_seconds": 1}
        rest = {"stage_id": "all", "target": {"labels": {"artifact": self.artifact}}, "gates": [{"kind": "manual"}]}
        artifact = {"name": self.artifact, "version": version, "previous_version": previous, "url": f"http://127.0.0.1:1/{version}.tar"}
        self.change("", plan_id=f"{self.artifact}-{version}", artifact=artifact, stages=[canary, rest], publish=True)

    def act(self, version: str, verb: str, **body: str) -> None:
        self.change(f"/{self.artifact}-{version}/{verb}", **body)

    def approve(self, version: str) -> None:
        self.act(version, "stages/canary/gates/approve")

    def ship(self, version: str, previous: str, until: str) -> None:
        """Returns when the plan has the hosts' reports too: a rollback paces only the hosts that it knows to run the version."""
        self.publish(version, previous)
        self.approve(version)
        self.wait(until)
        wait_for(f"the reports of {self.artifact} on {until}", lambda: self.count_activated(version) == until.count(version))

    def count_activated(self, version: str) -> int:
        nodes = self.cluster.wait_leader().ask("GET", f"/v1/rollouts/{self.artifact}-{version}/nodes").json()["items"]
        return sum(node["state"] == "activated" for node in nodes)

    def take_back(self, version: str, **how: Any) -> None:
        self.act(version, "recover", strategy="rollback", **{"pace": "immediate", **how})

    def runs(self) -> str:
        return "".join(host.version for host in self.hosts)

    def wait(self, versions: str) -> None:
        wait_for(f"{self.artifact} on {versions}", lambda: self.runs() == versions)


class Stories(contextlib.ExitStack):
    """What is under way when the upgrade begins."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self.canary, self.paused, self.back, self.staged, self.twice, self.by_hand, self.gave_up = self.all = [
            Story(cluster, name) for name in ("canary", "paused", "back", "staged", "twice", "by-hand", "gave-up")]
        for host in self.hosts():
            host.start()
            self.callback(host.join, 30)
        self.callback(lambda: [host.over.set() for host in self.hosts()])
        wait_for("the hosts on record",
                 lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts?limit=100").json()["items"]) == len(self.hosts()))

    def hosts(self) -> list[Host]:
        return [host for story in self.all for host in story.hosts]

    def begin(self) -> None:
        self.canary.hosts[3].away = True
        self.canary.publish("2", "1")
        self.canary.wait("2111")
        self.paused.publish("2", "1")
        self.paused.wait("2111")
        self.paused.act("2", "pause")
        self.gave_up.hosts[1].broken = {"2"}
        self.gave_up.ship("2", "1", "2122")
        self.by_hand.ship("2", "1", "2222")
        vars(self.by_hand.hosts[1]).update(version="x", by_hand=True)  # both at once: its thread reports meanwhile
        self.back.ship("2", "1", "2222")
        self.back.hosts[3].away = True
        self.back.take_back("2")
        self.back.wait("1112")
        self.staged.ship("2", "1", "2222")
        self.staged.hosts[0].away = True
        self.staged.take_back("2", pace="staged", wave_seconds=3600)
        self.twice.ship("2", "1", "2222")
        self.twice.hosts[2].away = True
        self.twice.ship("3", "2", "3323")
        self.twice.hosts[3].away = True
        self.twice.take_back("2", despite_way_back=True)

    def check(self) -> None:
        """As long as nobody comes back and nobody decides anything."""
        found = [story.runs() for story in self.all]
        assert found == ["2111", "2111", "1112", "2222", "1123", "2x22", "2122"], found

    def end(self) -> None:
        for host in self.hosts():
            host.away = False
        for story in self.back, self.staged, self.twice:
            story.wait("1111")
        assert (self.canary.runs(), self.paused.runs()) == ("2111", "2111")
        self.canary.approve("2")
        self.canary.wait("2222")
        self.paused.act("2", "resume")
        self.paused.approve("2")
        self.paused.wait("2222")
        self.gave_up.hosts[1].broken = set()
        self.gave_up.act("2", "recover", strategy="retry")
        self.gave_up.wait("2222")
        assert self.by_hand.runs() == "2x22"
        for story in self.all:
            story.ship("4", "1", "4444")


def upgrade(node: Node) -> None:
    assert node.stop() == 0, node.log()[-2000:]
    node.program = "autonomyd"
    node.start()
    node.cluster.wait_ready()
    node.cluster.wait_equal()


def change_side_by_side(follower: Node, leader: Node) -> None:
    """The released leader takes forwarded changes one at a time: it has no route for several."""
    def count_unknown_routes() -> list[str]:
        return re.findall(r'route="none",code="404"} (\d+)', leader.ask("GET", "/metrics").body.decode())

    def work(_: int) -> None:
        for _ in range(4):
            answer = follower.cluster.client().change("PUT", "/v1/flags/PROMPT_MODE", {"value": "full", "reason": "r"},
                                                      start=follower.number - 1)
            assert answer.status == 200, answer
    before = count_unknown_routes()  # a node that took long to find the leader has asked where the members are
    in_parallel(16, work)
    assert count_unknown_routes() == before


def raise_level(cluster: Cluster) -> None:
    def builds() -> set[tuple[str, int]]:
        return {(member["version"], member["level"]) for member in cluster.wait_leader().ask("GET", "/v1/ha/level").json()["members"]}
    wait_for("all nodes to report their build", lambda: len(builds()) == 1)
    cli(cli_env(cluster), "cluster", "upgrade", "finish", "--reason", "all nodes run the new version", "--yes")
    cluster.wait_equal()


def upgrade_under_way(version: str) -> None:
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.program = str(last_released(version=version))
    with cluster, Stories(cluster) as stories:
        stories.begin()
        leader = cluster.wait_leader()
        first, second = (node for node in cluster.nodes if node is not leader)
        upgrade(first)
        change_side_by_side(first, leader)
        stories.twice.take_back("3")
        stories.twice.wait("1123")
        upgrade(second)
        upgrade(leader)
        stories.check()
        raise_level(cluster)
        asked = {host: host.requests for host in stories.hosts() if not host.away}
        wait_for("each host to get an answer at the new level", lambda: all(host.requests > count + 1 for host, count in asked.items()))
        stories.check()
        stories.end()
        cluster.wait_equal()


def test_rollouts_and_rollbacks_go_on_from_the_last_release() -> None:
    upgrade_under_way(releases()[-1].name)


SERVICES = "web", "api", "jobs"


class Fleet(contextlib.ExitStack):
    """Three agents of a release, with a worker for each service. Each worker records its start, and then passes a gate before it serves."""

    def __init__(self, cluster: Cluster, release_of: str) -> None:
        super().__init__()
        self.cluster, self.release_of = cluster, release_of
        self.gate = self.enter_context(open(cluster.folder / "gate", "wb"))
        self.ports = [{name: free_port() for name in SERVICES} for _ in range(3)]
        self.hosts: list[edge.Host] = []

    def start(self) -> None:
        self.cluster.make_people_admins()
        urls = [node.url for node in self.cluster.nodes]
        for i, ports in enumerate(self.ports):
            settings: edge.Json = {"values": {name.upper(): str(port) for name, port in ports.items()},
                                   "limits": {"start_seconds": 600, "crash_seconds": 1}, **enrol(self.cluster, f"host-{i}")}
            self.hosts.append(self.push(edge.Host(urls[i:] + urls[:i], name=f"host-{i}", **settings)))
            self.hosts[i].start(program=last_released("edged", self.release_of))
        wait_for("the hosts on record", lambda: len(self.cluster.wait_leader().ask("GET", "/v1/hosts").json()["items"]) == len(self.hosts))

    def run_old(self, *words: str, code: int = 0) -> None:
        done = subprocess.run([str(last_released("autonomy", self.release_of)), *words, "--reason", "test", "--timeout", "30s"],
                              env=cli_env(self.cluster), capture_output=True, text=True, timeout=3 * PATIENCE_S, check=False)
        assert done.returncode == code, done

    def release(self, name: str, version: str, *words: str, code: int = 0) -> None:
        port = f"${{{name.upper()}}}"
        script = (f'printf {version} >>"$EDGED_DATA/starts"; rmdir "$1/ticket" 2>/dev/null || flock -s "$1/gate" true; '
                  f"exec bin/worker --port $2 --name {name}")
        worker = {"command": ["/bin/sh", "-c", script, "sh", str(self.cluster.folder), port],
                  "probe": {"http": f"http://127.0.0.1:{port}/health", "every": "500ms"}}
        archive = edge.Archive(self.cluster.folder, {"name": name, "version": version, "worker": worker})
        self.run_old("release", str(archive.path), "--prove", "1s", *words, code=code)

    def let_only_one_pass(self) -> None:
        (self.cluster.folder / "ticket").mkdir()
        fcntl.flock(self.gate, fcntl.LOCK_EX)

    def serves(self, name: str) -> str:
        """By the workers' own answers; "-" is one that gives none."""
        return "".join(edge.get(ports[name]).removeprefix(f"{name} ")[:1] or "-" for ports in self.ports)

    def starts(self, name: str) -> list[str]:
        return sorted((host.artifact(name) / "data/starts").read_text() for host in self.hosts)

    def count_with_pool(self) -> int:
        """How many hosts run a process that has the setting POOL."""
        def has_pool(pid: int) -> bool:
            with contextlib.suppress(OSError):
                return b"POOL=5" in pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
            return False
        return sum(any(map(has_pool, host.processes())) for host in self.hosts)

    def stop_a_change_of_settings(self) -> None:
        self.run_old("settings", "set", "jobs", "POOL=5", "--prove", "8s", "--wait", "1s", code=11)
        wait_for("the first host's setting", self.count_with_pool)
        self.run_old("fleet", "restarts", "stop", "jobs")
        wait_for("the end of its turn", lambda: self.cluster.wait_leader().ask("GET", "/v1/restarts/jobs").json()["restarted"] == 1)

    def look(self) -> tuple[object, ...]:
        return *map(self.serves, SERVICES), [sorted(host.processes()) for host in self.hosts]

    def catch_up(self, step: str) -> None:
        """Returns when each agent has followed an answer from after this step."""
        self.run_old("flags", "define", step, "--type", "bool", "--default", "true", "--safe", "false")
        wait_for(f"{step} on all hosts", lambda: all(step in (host.state / "flags.json").read_text() for host in self.hosts))


def upgrade_beside_workers(version: str) -> None:
    """The canary of `web` waits for an approval. In the rollback of `api`, one host has arrived, one is starting, and one awaits its turn.
    A change of the settings of `jobs` was stopped after its first host. Four clients make changes all the time."""
    cluster = Cluster(3, secure=True)
    for node in cluster.nodes:
        node.program = str(last_released(version=version))
    with cluster, Fleet(cluster, version) as fleet:
        fleet.start()
        in_parallel(3, lambda i: fleet.release(SERVICES[i], "1", "--wait"))
        fleet.stop_a_change_of_settings()
        fleet.release("api", "2", "--wait")
        (plan := cluster.folder / "plan.yaml").write_text("guard: {approve_after: [canary]}\n")
        fleet.release("web", "2", "-f", str(plan), code=11)
        fleet.let_only_one_pass()
        fleet.run_old("rollout", "undo", "api", "--pace", "staged", "--wave-timeout", "1h")
        wait_for("the middle of both", lambda: fleet.starts("api") == ["12", "121", "121"] and
                 sorted(fleet.serves("api")) == list("-12") and sorted(fleet.serves("web")) == list("112"))
        fleet.catch_up("BEFORE")
        before = fleet.look()

        def check(step: str) -> None:
            fleet.catch_up(step)
            load.goes_on()
            assert edge.steady(lambda: fleet.look() == before), (step, before, fleet.look())

        with Load(cluster, pause_s=0.3) as load:
            leader = cluster.wait_leader()
            for node in sorted(cluster.nodes, key=lambda each: each is leader):
                upgrade(node)
                check(f"NEW_NODE_{node.number}")
            waiting = fleet.hosts[fleet.serves("api").index("2")]
            assert waiting.stop() == 0
            waiting.start()
            check("NEW_AGENT")
            raise_level(cluster)
            check("NEW_LEVEL")
            cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "cluster", "upgrade", "rehearse")
            run(cluster, "backup", "create")
            run(cluster, "cluster", "upgrade", "migrate", "--yes")
            check("NEW_SCHEMA")
        load.check()
        cluster.wait_equal()

        fleet.gate.close()
        run(cluster, "rollout", "undo", "api", "--version", "2", "--wait")
        assert fleet.serves("api") == "111" and describe(cluster, "web-2")["current_stage_id"] == "canary"
        answer = cluster.client().change("POST", "/v1/rollouts/web-2/stages/canary/gates/approve", {"reason": "test"})
        assert answer.status == 200, answer
        cli(cli_env(cluster), "wait", "plan", "web-2", timeout_s=3 * PATIENCE_S)
        assert fleet.serves("web") == "222"
        assert (fleet.starts("web"), fleet.starts("api"), fleet.starts("jobs")) == (["12"] * 3, ["121"] * 3, ["1", "1", "11"])
        run(cluster, "fleet", "restarts", "resume", "jobs")
        cli(cli_env(cluster), "wait", "restart", "jobs", timeout_s=3 * PATIENCE_S)
        assert fleet.count_with_pool() == 3 and fleet.serves("jobs") == "111"
        cluster.wait_equal()


def test_secure_upgrade_from_the_last_release_changes_no_worker() -> None:
    upgrade_beside_workers(releases()[-1].name)


if __name__ == "__main__":
    main(globals())
