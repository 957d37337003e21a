"""Flags on the hosts of real agents: programs there get what a node would answer, kill switches arrive, and nothing old turns anything on."""
import contextlib
import http.client
import json
import os
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support.edge import ControlPlane, Host, edgectl, steady
from support.harness import Cluster, Node, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import enrol
from flags.test_flags import FILE, RESET, define, set_flag

PATH = "/ofrep/v1/evaluate/flags"
STAFF = {"targetingKey": "u1", "email": "ann@example.com"}
CONTEXTS: list[dict[str, Any]] = [{}, STAFF, *({"targetingKey": f"user-{i}"} for i in range(20))]
CAREFUL: dict[str, Any] = {"flags": {**FILE["flags"], "new-checkout": {**FILE["flags"]["new-checkout"], "on_lease_loss": "safe"}},
                           "$evaluators": FILE["$evaluators"]}


class Programs:
    """Whoever asks the agent of this host."""

    def __init__(self, host: Host, port: int) -> None:
        self.host, self.port = host, port

    def ask(self, context: dict[str, Any], key: str = "", headers: dict[str, str] | None = None) -> tuple[int, Any, str]:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        connection.request("POST", PATH + (f"/{key}" if key else ""), json.dumps({"context": context}), headers or {})
        answer = connection.getresponse()
        text = answer.read()
        return answer.status, json.loads(text) if text else None, answer.headers.get("ETag", "")

    def value(self, key: str, context: dict[str, Any]) -> Any:
        try:
            status, answer, _ = self.ask(context, key)
        except OSError:
            return None  # the agent isn't there yet
        return answer.get("value") if status == 200 else None

    def file(self) -> Any:
        return json.loads((self.host.state / "flags.json").read_text())


@contextlib.contextmanager
def cluster_and_host(nodes: int, urls: slice = slice(None)) -> Iterator[tuple[Cluster, Programs]]:
    with Cluster(nodes) as cluster:
        cluster.make_people_admins()
        port = free_port()
        with Host([node.url for node in cluster.nodes[urls]], flags={"listen": f"127.0.0.1:{port}"}, **enrol(cluster, "web-1")) as host:
            yield cluster, Programs(host, port)


def by_node(node: Node, context: dict[str, Any]) -> Any:
    return node.ask("POST", PATH, {"context": context}).json()["flags"]


def told(answers: list[dict[str, Any]]) -> list[tuple[Any, ...]]:
    return [(a["key"], a["reason"], a.get("value"), a["metadata"].get("killSwitch"), a["metadata"].get("team")) for a in answers]


def assert_alike(cluster: Cluster, programs: Programs) -> None:
    """For everybody, as soon as the host has the newest file."""
    for context in CONTEXTS:
        wanted = told(by_node(cluster.nodes[0], context))
        wait_for("the host to answer as a node does", lambda c=context, w=wanted: told(programs.ask(c)[1]["flags"]) == w)


def test_host_answers_as_a_node_does() -> None:
    """Targeting, shares, a setting, a kill switch and their ends: the same answers, over TCP and over the agent's socket."""
    with cluster_and_host(1) as (cluster, programs):
        define(cluster, FILE)
        wait_for("flags on the host", lambda: programs.value("greeting", {}) == "hi")
        assert_alike(cluster, programs)
        set_flag(cluster, "new-checkout", True)
        set_flag(cluster, "greeting", "good evening")
        assert_alike(cluster, programs)
        env = cli_env(cluster)
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        reached = json.loads(cli(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "30s", "--output", "json").stdout)["nodes"][0]
        assert (reached["hosts"], reached["hosts_behind"], reached["lagging"]) == (1, 0, []), reached
        assert programs.value("new-checkout", STAFF) is False, "the host is counted, and doesn't have it"
        killed = programs.file()["flags"]["new-checkout"]  # what any reader of the format makes of it
        assert "targeting" not in killed and killed["variants"][killed["defaultVariant"]] is False, killed
        assert_alike(cluster, programs)
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", RESET).status == 200
        assert_alike(cluster, programs)

        status, _, tag = programs.ask(STAFF)
        assert status == 200 and programs.ask(STAFF, headers={"If-None-Match": tag})[0] == 304
        assert programs.ask({}, "nope")[0] == 404 and programs.ask({"targetingKey": 1})[0] == 400
        with socket.socket(socket.AF_UNIX) as local:
            local.connect(str(programs.host.state / "ctl.sock"))
            body = json.dumps({"context": STAFF}).encode()
            head = f"POST {PATH}/greeting HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
            local.sendall(head.encode() + body)
            assert b'"good evening"' in b"".join(iter(lambda: local.recv(65536), b""))
        assert "flags" in edgectl(programs.host, "doctor")


def test_only_a_kill_switch_ends_a_pause() -> None:
    with Cluster(1, secure=False) as cluster, ThreadPoolExecutor() as pool:
        node = cluster.nodes[0]
        define(cluster, FILE)

        def sync(pause: str) -> Any:
            return node.ask("POST", f"/v1/hosts/web-1/sync?pause={pause}", {"flags": "", "flags_seen": ""}).json()
        paused = pool.submit(sync, "60s")
        wait_for("the host on record", lambda: node.look("/v1/hosts/web-1"))
        set_flag(cluster, "greeting", "good evening")
        cluster.wait_equal()
        cli(cli_env(cluster), "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        assert paused.result()["flags_killed_only"] and "new-checkout" in paused.result()["flags"]
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", RESET).status == 200
        assert "good evening" in sync("200ms")["flags"], "what was held comes at the pause's end"


def test_kill_switch_ends_the_pause_of_a_host_that_is_ahead_of_its_node() -> None:
    with Cluster(1, secure=False) as cluster, ThreadPoolExecutor() as pool:
        node = cluster.nodes[0]
        define(cluster, FILE)
        known = node.ask("POST", "/v1/hosts/web-0/sync?wait=0s", {}).json()
        seen = {"cluster_id": known["cluster_id"], "generation": known["generation"], "index": known["index"] + 1000}
        paused = pool.submit(node.ask, "POST", "/v1/hosts/web-1/sync?pause=60s", {"flags": "other", "flags_seen": "", "seen": seen})
        wait_for("the host on record", lambda: node.look("/v1/hosts/web-1"))
        cli(cli_env(cluster), "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors")
        answer = paused.result().json()
        assert answer["hold"] and answer["flags_killed_only"] and "new-checkout" in answer["flags"], answer


def test_agent_pauses_at_the_node_and_never_spins() -> None:
    """This node ignores the pause, so only the agent's own limit of 20 requests a second is left. A held host must hear switches, too."""
    class HastyPlane(ControlPlane):
        def answer(self, path: str, report: dict[str, Any]) -> dict[str, Any]:
            self.paths.append(path)
            return {"cluster_id": self.cluster_id, "generation": 1, "index": 1, "offers": [], "node_level": 4, "sync_after_ms": 20000,
                    "hold": hold}

    for hold in None, "this node is behind":
        began = time.monotonic()
        with contextlib.closing(HastyPlane()) as plane, Host([plane.url]):
            wait_for("requests with a pause", lambda: sum("&pause=" in path for path in plane.paths) > 30)
            assert len(plane.paths) < 10 + 20 * (time.monotonic() - began)


def test_wrong_difference_brings_the_whole_file_without_a_pause() -> None:
    """Each difference of this node is a valid file with another digest. In the end, it sends one even when the agent asks for none."""
    class WrongPlane(ControlPlane):
        def answer(self, path: str, report: dict[str, Any]) -> dict[str, Any]:
            self.paths.append(path)
            self.reports.append(report)
            answer = {"cluster_id": self.cluster_id, "generation": 1, "index": 1, "offers": [], "node_level": 5, "sync_after_ms": 20000}
            if "takes_differences" in report or len(self.reports) > 3:
                return {**answer, "flags_difference": ['{"flags":{"wrong":{}}}'], "flags_tag": "0" * 64}
            return {**answer, "flags": json.dumps({"flags": {f"whole-{len(self.reports)}": {}}})}

    with contextlib.closing(WrongPlane()) as plane, Host([plane.url]) as host:
        wait_for("the agent to back off", lambda: "didn't ask for" in host.log())
        assert ["takes_differences" in report for report in plane.reports[:5]] == [False, True, False, True, False]
        assert "pause" not in plane.paths[2] and plane.reports[2]["flags"] == plane.reports[1]["flags"]
        assert Programs(host, 0).file() == {"flags": {"whole-3": {}}}


def test_local_kill_switch_reaches_hosts_without_a_quorum() -> None:
    """Two of three nodes are dead. A switch that is activated at the third one turns flags off on its hosts, and neither an agent that starts
    anew nor anything but the reset turns them on again."""
    with cluster_and_host(3, slice(2, 3)) as (cluster, programs):
        define(cluster, FILE)
        wait_for("flags on the host", lambda: programs.value("new-checkout", STAFF) is True)
        for other in cluster.nodes[:2]:
            other.kill()
        node = cluster.nodes[2]
        wait_for("the loss to be noticed", lambda: node.ask("GET", "/v1/flags/greeting").status == 503)
        assert node.ask("POST", "/v1/kill-switches/DISABLE_NEW/activate-here", {"reason": "errors"}).status == 200
        wait_for("safe values on the host", lambda: programs.value("new-checkout", STAFF) is False)
        programs.host.kill()
        programs.host.start()
        wait_for("the agent again", lambda: programs.value("new-checkout", STAFF) is False)
        for other in cluster.nodes[:2]:
            other.start()
        cluster.wait_ready()
        assert steady(lambda: programs.value("new-checkout", STAFF) is False)
        path = "/v1/kill-switches/DISABLE_NEW"
        wait_for("the activation on record", lambda: (switch := node.ask("GET", path).json()).get("active") and "local" not in switch)
        assert cluster.client().change("POST", f"{path}/reset", RESET).status == 200
        wait_for("the new checkout again", lambda: programs.value("new-checkout", STAFF) is True)


def test_same_kill_switch_reaches_hosts_again() -> None:
    """A switch is activated, reset, and activated once more, when two of three nodes are dead: the host has seen the very same news before."""
    with cluster_and_host(3, slice(2, 3)) as (cluster, programs):
        define(cluster, FILE)
        wait_for("flags on the host", lambda: programs.value("new-checkout", STAFF) is True)
        path = "/v1/kill-switches/DISABLE_NEW"
        assert cluster.client().change("POST", f"{path}/activate", {"reason": "errors"}).status == 200
        wait_for("safe values on the host", lambda: programs.value("new-checkout", STAFF) is False)
        assert cluster.client().change("POST", f"{path}/reset", RESET).status == 200
        wait_for("the new checkout again", lambda: programs.value("new-checkout", STAFF) is True)
        for other in cluster.nodes[:2]:
            other.kill()
        node = cluster.nodes[2]
        wait_for("the loss to be noticed", lambda: node.ask("GET", "/v1/flags/greeting").status == 503)
        assert node.ask("POST", f"{path}/activate-here", {"reason": "errors"}).status == 200
        wait_for("safe values on the host again", lambda: programs.value("new-checkout", STAFF) is False)


def test_host_that_nobody_reaches_falls_back() -> None:
    """A host comes back after longer than its lease, and no node answers: the flag that wants it has its safe value, the others hold. With the
    nodes back everything is as they say."""
    with cluster_and_host(1) as (cluster, programs):
        define(cluster, CAREFUL)
        wait_for("flags on the host", lambda: programs.value("new-checkout", STAFF) is True)
        set_flag(cluster, "greeting", "good evening")
        wait_for("the setting", lambda: programs.value("greeting", {}) == "good evening")
        programs.host.stop()
        cluster.nodes[0].kill()
        long_ago = time.time() - 3600
        os.utime(programs.host.state / "flags.json", (long_ago, long_ago))
        programs.host.start()
        wait_for("the safe value", lambda: programs.value("new-checkout", STAFF) is False)
        assert programs.value("greeting", {}) == "good evening"
        assert "safe values hold" in edgectl(programs.host, "doctor", code=1)
        assert programs.file()["flags"]["new-checkout"]["defaultVariant"] == "off"
        cluster.nodes[0].start()
        cluster.wait_ready()
        env = cli_env(cluster)  # the node knows no host yet: it mustn't say that all of them have the switch
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "errors", "--timeout", "30s")
        cli(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "60s", timeout_s=90)
        assert programs.value("new-checkout", STAFF) is False and not programs.ask(STAFF, "new-checkout")[1]["metadata"].get("leaseLost")
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", RESET).status == 200
        wait_for("its rule again", lambda: programs.value("new-checkout", STAFF) is True)


if __name__ == "__main__":
    main(globals())
