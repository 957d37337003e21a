"""A cluster of one node for one case.

Cases can't share one: `autonomy status` has a single row for all crashing workers, which names only the first one's artifact.
"""
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import time

from processes import SetupError
from shop import Json

NODE_PORTS = 2
ANSWER_S = 10


class Node:
    def __init__(self, folder: pathlib.Path, port: int) -> None:
        self.folder, self.port = folder, port

    def start(self) -> None:
        """Also points this process's commands at the node, and away from any other cluster."""
        for name in [name for name in os.environ if name.startswith("AUTONOMY_")]:
            del os.environ[name]
        config, log = self.folder / "node.yaml", self.folder / "node.log"
        os.environ.update(AUTONOMY_ORCHESTRATOR_URL=f"http://127.0.0.1:{self.port}", AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="",
                          AUTONOMY_CONFIG_FILE=str(config), AUTONOMY_OPERATOR="zoo@localhost", AUTONOMY_TIMEOUT="30s")
        name = f"zoo-{os.getpid()}"  # another cluster may have the port
        config.write_text(json.dumps({"name": name, "data_dir": str(self.folder / "data"), "bootstrap": True,
                                      "api": {"listen": f"127.0.0.1:{self.port}"}, "wire": {"listen": f"127.0.0.1:{self.port + 1}"}}))
        with log.open("wb") as file:
            process = subprocess.Popen(["autonomyd", "--config", config], stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        while process.poll() is None:
            with contextlib.suppress(SetupError):
                status = self.get("/v1/ha/status")
                if status["write_ready"] and status["members"][0]["name"] == name:
                    return
            time.sleep(0.2)
        raise SetupError(f"the node exited: {log.read_text()[-400:]}")

    def get(self, path: str) -> Json:
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=ANSWER_S)) as connection:
                connection.request("GET", path)
                answer = connection.getresponse()
                if answer.status != 200:
                    raise SetupError(f"the node answers {path} with {answer.status}")
                return json.load(answer)
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise SetupError(f"the node doesn't answer {path}: {error}") from error

    def list_plans(self) -> set[str]:
        return {plan["plan_id"] for plan in self.get("/v1/rollouts")["items"]}

    def list_changes(self) -> set[str]:
        """The ids of plans, and of changes of settings."""
        return self.list_plans() | {change["restart_id"] for change in self.get("/v1/restarts")["items"]}

    def describe_waits(self) -> list[str]:
        """A line for each plan that hasn't finished."""
        try:
            plans = [self.get(f"/v1/rollouts/{plan_id}") for plan_id in sorted(self.list_plans())]
            changes = [self.get(f"/v1/restarts/{change['artifact']}") for change in self.get("/v1/restarts")["items"]]
        except SetupError as error:
            return [str(error)]
        waits = [describe_wait(plan) for plan in plans if plan["outcome"] is None]
        return waits + [describe_change(change) for change in changes if change["phase"] == "running"] or ["no plan is waiting"]


def describe_wait(plan: Json) -> str:
    reasons = [blocker["text"] for blocker in plan["blockers"]] + [plan["awaited"], plan["detail"]]
    return f"plan {plan['plan_id']} {plan['text']}; " + "; ".join(filter(None, reasons))


def describe_change(change: Json) -> str:
    hosts = "; ".join(f"{host['host_id']}: {host['detail']}" for host in change["current_hosts"] + change["failed_hosts"])
    return f"the change of settings has reached {change['restarted']} hosts; {hosts}"
