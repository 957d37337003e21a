"""A cluster of an earlier release is upgraded as docs/runbooks/upgrade.md says, in the middle of rollouts and rollbacks, and every host
ends where its operator wants it.

Method: the nodes are the release's own at first. Each artifact has four hosts and a story, told by what they run: "2111" is a canary of
version 2. The hosts ask all the time, also while nodes are replaced.
"""
import contextlib
import re
from typing import Any

from harness import Cluster, Node, cli, cli_env, in_parallel, main, wait_for
from hosts import Host
from released import last_released, releases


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
        self.act(version, "recover", strategy="rollback", **how)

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

    def begin(self, level: int) -> None:
        self.canary.hosts[3].away = True
        self.canary.publish("2", "1")
        self.canary.wait("2111")
        self.paused.publish("2", "1")
        self.paused.wait("2111")
        self.paused.act("2", "pause")
        self.gave_up.hosts[1].broken = {"2"}
        self.gave_up.ship("2", "1", "2122")
        self.by_hand.ship("2", "1", "2222")
        vars(self.by_hand.hosts[1]).update(version="x", by_hand=level >= 3)  # both at once: its thread reports meanwhile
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
        self.twice.take_back("2")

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
    """The released leader takes forwarded changes one at a time, and is asked for nothing else."""
    def work(_: int) -> None:
        for _ in range(4):
            answer = follower.cluster.client().change("PUT", "/v1/flags/PROMPT_MODE", {"value": "full", "reason": "r"},
                                                      start=follower.number - 1)
            assert answer.status == 200, answer
    in_parallel(16, work)
    assert not re.search(r'route="none",code="404"} [1-9]', leader.ask("GET", "/metrics").body.decode())


def raise_level(cluster: Cluster) -> None:
    def builds() -> set[tuple[str, int]]:
        return {(member["version"], member["level"]) for member in cluster.wait_leader().ask("GET", "/v1/ha/level").json()["members"]}
    wait_for("all nodes to report their build", lambda: len(builds()) == 1)
    cli(cli_env(cluster), "ha", "level", "raise", "--reason", "all nodes run the new version", "--yes")
    cluster.wait_equal()


def upgrade_under_way(version: str) -> None:
    cluster = Cluster(3)
    for node in cluster.nodes:
        node.program = str(last_released(version=version))
    with cluster, Stories(cluster) as stories:
        stories.begin(cluster.wait_leader().ask("GET", "/v1/ha/level").json()["level"])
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


def test_rollouts_and_rollbacks_go_on_from_0_2() -> None:
    upgrade_under_way("0.2.0")


def test_rollouts_and_rollbacks_go_on_from_0_3() -> None:
    upgrade_under_way("0.3.0")


def test_rollouts_and_rollbacks_go_on_from_the_last_release() -> None:
    upgrade_under_way(releases()[-1].name)


if __name__ == "__main__":
    main(globals())
