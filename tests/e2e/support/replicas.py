"""Nodes as an orchestrator runs them: one configuration for all, told apart by their environment, with a mounted authority."""
import http.client
import shutil
import uuid
from typing import Any, Optional, Sequence

from support.harness import SECURE, Cluster, Node, wait_for

TIMEOUT_MS = 400  # of elections: the waits of these tests are multiples of it


def is_green(node: Node, probe: str) -> bool:
    """As an orchestrator asks: without a proof."""
    connection = node.connect(5)
    try:
        connection.request("GET", f"/v1/health/{probe}")
        return bool(connection.getresponse().status == 200)
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def wait_joined(*nodes: Node) -> None:
    for node in nodes:
        wait_for(f"{node.name} has joined", lambda node=node: is_green(node, "joined"))


class Replica(Node):
    def configure(self, extra: str = "") -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        self.config = self.cluster.folder / "autonomyd.yaml"

    def start(self, prefix: Sequence[str] = (), environment: Optional[dict[str, str]] = None) -> None:
        own = {"POD": self.name, "API_PORT": str(self.port), "WIRE_PORT": str(self.wire_port)}
        super().start(prefix, {**own, **(environment or {})})


class Replicas(Cluster):
    def __init__(self, count: int, extra: str, secure: bool = SECURE) -> None:
        super().__init__(count, secure=secure)
        self.nodes = [Replica(self, number) for number in range(1, count + 1)]
        self.secret = self.folder / "mounted.key"
        self.written: list[str] = []
        if self.security:
            shutil.copy(self.security.authority.with_suffix(".key"), self.secret)
            extra += f"security: on\ntls: {{authority_key: {self.secret}}}\n"
        for node in self.nodes:
            node.configure()
        self.nodes[0].config.write_text(
            f"name: ${{POD}}\ndata_dir: {self.folder}/${{POD}}/data\nbootstrap: true\nelection_timeout_ms: {TIMEOUT_MS}\n"
            "api: {listen: '127.0.0.1:${API_PORT}', write_timeout: 15s}\nwire: {listen: '127.0.0.1:${WIRE_PORT}'}\n"
            f"join: {[node.url for node in self.nodes[:3]]}\n{extra}")

    def write(self) -> None:
        key = f"k{uuid.uuid4().hex}"
        body = {"type": "string", "default": "d", "safe": "s", "reason": "test"}
        answer = self.client().change("PUT", f"/v1/flags/{key}/definition", body)
        assert answer.status in (200, 201), answer
        self.written.append(key)

    def read(self, path: str, node: Optional[Node] = None) -> Any:
        """Through elections, too."""
        def ask() -> Any:
            answer = (node or self.wait_leader()).ask("GET", path)
            return answer.status not in (503, 504) and answer
        answer = wait_for(path, ask)
        assert answer.status == 200, answer
        return answer.json()

    def check_nothing_is_lost(self, node: Node) -> None:
        for key in self.written:
            self.read(f"/v1/flags/{key}", node)

    def voters(self) -> set[str]:
        return {member["name"] for member in self.read("/v1/ha/status")["members"] if member["role"] == "voter"}

    def removals(self) -> list[tuple[str, str]]:
        """Who was removed and why, as the audit trail has it."""
        records = self.read("/v1/audit?event_type=ha.member.removed")["items"]
        return sorted((record["resource"], record["reason"]) for record in records)
