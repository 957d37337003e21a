"""A firewall that forgets a connection says nothing. The next try must use a new one, also if the target speaks HTTP/2."""
import os
import shutil
import subprocess

from support.harness import Cluster, Security, Skip, cli, main, wait_for
from trail.test_alerts import Alerts


def test_alert_arrives_after_its_connection_was_forgotten():
    if os.geteuid() != 0 or not shutil.which("node"):
        raise Skip("NOT CHECKED: it needs nodejs, and root to give a process authorities of its own")
    with Cluster(1) as cluster:
        authority, heard, node = Security(cluster.folder / "target"), cluster.folder / "heard", cluster.nodes[0]
        node.stop()
        trust = 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"'
        node.start(("unshare", "--mount", "sh", "-c", trust, str(authority.authority)))
        cluster.wait_leader()
        words = ["node", os.path.join(os.path.dirname(__file__), "forgetful_target.mjs"), authority.certificate("receiver")]
        with heard.open("w") as out, subprocess.Popen(words, stdin=subprocess.PIPE, stdout=out, bufsize=0) as target:
            wait_for("the target's port", lambda: "\n" in heard.read_text())
            alerts, url = Alerts(cluster), f"https://127.0.0.1:{heard.read_text().split()[0]}"
            alerts.run("alerts", "targets", "add", "pager", "--url", url, "--topics", "kill-switch", "--reason", "a test")
            alerts.run("alerts", "targets", "test", "pager")
            target.stdin.write(b"\n")
            wait_for("the firewall to forget", lambda: "forgot\n" in heard.read_text())
            alerts.run("kill-switch", "activate", "DISABLE_NEW", "--reason", "the second")
            wait_for("the alert", lambda: "the second" in heard.read_text(), 90)
            assert "not delivered" in node.log(), "the forgotten connection wasn't tried"

            # The command line and the agent prepare their calls with the same function.
            env = {"AUTONOMY_ORCHESTRATOR_URL": url, "AUTONOMY_CA_FILE": str(authority.authority)}
            cli(env, "alerts", "targets", "list", check=False)
            wait_for("the command line's request", lambda: " \n" in heard.read_text())
            assert "HTTP/2" not in heard.read_text()


if __name__ == "__main__":
    main(globals())
