"""A host with more labels than the cluster takes."""
import subprocess

from support.edge import Host
from support.harness import BIN, Cluster, main, wait_for


def test_the_agent_names_the_labels_that_are_left_out() -> None:
    labels = {f"k{i:02}": "v" for i in reversed(range(34))}
    with Cluster(1, secure=False) as cluster, Host([cluster.nodes[0].url], labels=labels) as host:
        taken = wait_for("the host", lambda: cluster.nodes[0].ask("GET", "/v1/hosts/web-1").json().get("labels"))
        said = subprocess.run([BIN / "edged", "--config", host.config, "--check-config"], capture_output=True, text=True, check=True).stderr
        assert len(taken) == 32 and set(said.split()) & set(labels) == set(labels) - set(taken), said
        host.wait_logged(said.removeprefix("edged: warning: ").strip())


if __name__ == "__main__":
    main(globals())
