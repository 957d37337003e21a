"""`worker.limits` on a host that can't apply them: that is never silent. guest_limits.py shows them where they hold."""
import json

from support.edge import Host, edgectl
from support.harness import main, wait_for
from agent.test_edge_probes import pack, status, wait_unwell
from agent.test_edge_processes import group_for

UP = {"command": ["/bin/true"]}


def test_limits_that_cannot_be_applied_are_never_silent() -> None:
    """Without controllers a new version is refused, and what runs isn't touched. One that is in use already runs on, isn't well, and
    is still killed for its memory."""
    grows = "cd $EDGED_DATA; until test -e grow; do sleep 0.1; done; rm grow; x=$(head -c 40000000 /dev/zero | tr '\\0' x); sleep 1000; true"
    with Host([]) as host, group_for(host):
        edgectl(host, "activate", pack(host, "1", grows, probe=UP))
        worker = host.wait_well("web")["worker"]["pid"]
        for version, limit, value in (("2", "memory", "20MiB"), ("3", "cpu", "50%")):
            why = edgectl(host, "activate", pack(host, version, grows, limits={limit: value}), code=1)
            assert f"worker.limits can't be applied: the agent's control group has no {limit} controller" in why, why
        assert status(host)["worker"]["pid"] == worker

        edgectl(host, "unlock", "web", "--reason", "as if the host had lost its controllers")
        path = host.artifact("web") / "current/artifact.yaml"
        about = json.loads(path.read_text())
        about["worker"]["limits"] = {"memory": "20MiB"}
        path.write_text(json.dumps(about))
        edgectl(host, "restart", "web")
        wait_unwell(host, "it runs without worker.limits")
        assert "has no memory controller" in edgectl(host, "doctor", code=1)
        (host.artifact("web") / "data/grow").touch()
        wait_for("its end", lambda: status(host)["worker"]["last_exit"] == "an out-of-memory kill at its limit of 20 MiB")


if __name__ == "__main__":
    main(globals())
