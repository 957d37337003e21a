"""Phase 3 of the emergency runbook as it is printed: on /run/edged/rpc.sock of a real agent, and on the sockets of `tools/up --agents 2`."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from support.harness import BIN, ROOT, UP_BUILD, Skip, main, wait_for
from support.live_files import text_of
from support.network import free_base_port
from support.relay import Endpoint, with_endpoint

# The lines of the runbook. SEG-ID and PEER-ID are what its reader fills in; the first step gets something to look at.
PHASE_3 = """
edgectl relay config set-bandwidth \\
--bytes-per-second 1 \\
--socket /run/edged/rpc.sock
edgectl relay status --socket /run/edged/rpc.sock
edgectl relay config set-bandwidth --bytes-per-second 0 --socket /run/edged/rpc.sock
# Inspect the entry first
edgectl relay deadletter inspect SEG-ID PEER-ID --socket /run/edged/rpc.sock
edgectl relay deadletter purge \\
--segment-id SEG-ID \\
--peer-id PEER-ID \\
--force \\
--socket /run/edged/rpc.sock
# 4. Confirm relay delivery queue is draining
edgectl relay status --socket /run/edged/rpc.sock
"""
ENVIRONMENT = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"}


def check_said(said: str) -> None:
    for words in ("applied=true rate=1 bytes/s; ", "taken for a suspension", "Suspended:", "the relay resumes",
                  "Deadletter Entry", "Attempt History", "purged segment", "Relay Status", "Queue Depth", "Deadletter:        0"):
        assert words in said, (words, said)


def test_phase_3_on_the_socket_that_the_runbook_names() -> None:
    """In a mount namespace of its own /run is empty, whatever this machine has there."""
    if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode:
        raise Skip("NOT CHECKED: this machine allows no mount namespace")
    endpoint = Endpoint(lambda _: 422)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="edged-runbook-"))
    (folder / "e.yaml").write_text(json.dumps({"name": "web-1", "state_dir": str(folder / "state"), "run_dir": "/run/edged",
                                               "relay": {"peers": [endpoint.peer("hub")]}}))
    script = f"""set -euo pipefail
mount -t tmpfs tmpfs /run
edged --config {folder}/e.yaml 2>{folder}/log & agent=$!
trap 'kill $agent; wait $agent' EXIT
until edgectl relay status >/dev/null 2>&1; do sleep 0.1; done
mkdir -p {folder}/state/outbox/logs && echo x >{folder}/state/outbox/logs/.x && mv {folder}/state/outbox/logs/.x {folder}/state/outbox/logs/x
until SEG=$(edgectl relay deadletter list --output json | jq -re '.entries[0].segment_id'); do sleep 0.1; done
""" + PHASE_3.replace("SEG-ID", '"$SEG"').replace("PEER-ID", "hub")
    try:
        run = subprocess.run(["unshare", "-m", "bash", "-c", script], capture_output=True, text=True, timeout=100, check=False, env=ENVIRONMENT)
        assert run.returncode == 0, (run, (folder / "log").read_text())
        check_said(run.stdout)
    finally:
        endpoint.close()
        shutil.rmtree(folder)


def test_manual_holds() -> None:
    """docs/relay.md: its settings are taken, and its commands run on a hub."""
    text = (ROOT / "docs/relay.md").read_text()
    blocks = re.findall(r"^```(yaml|sh)\n(.*?)^```", text, re.M | re.S)
    assert [kind for kind, _ in blocks] == ["yaml", "yaml", "yaml", "sh", "yaml", "yaml", "sh"], blocks
    with with_endpoint() as (site, _):
        for kind, block in blocks:
            if kind == "yaml":
                config = site.folder / "manual.yaml"
                config.write_text(f"name: x\nstate_dir: {site.folder}\n" + block.replace("sha256:...", "sha256:" + "ab" * 32))
                subprocess.run([str(BIN / "edged"), "--check-config", "--config", str(config)], check=True, capture_output=True)
            else:
                run = subprocess.run(["bash", "-euc", block], env={**ENVIRONMENT, "EDGED_SOCKET": str(site.state / "ctl.sock")},
                                     capture_output=True, text=True, check=False)
                assert run.returncode == 0 and "Relay Status" in run.stdout, run


def test_a_purged_file_never_arrives() -> None:
    """The steps of docs/reference/relay.md, under "Dead letters"."""
    with with_endpoint() as (site, _):
        site.relay("suspend")
        site.drop("debug.log", b"x", "logs")
        entry, = wait_for("its segment",
                          lambda: json.loads(site.relay("deadletter", "list", "--state", "scheduled", "--output", "json"))["entries"])
        site.relay("deadletter", "force", entry["segment_id"], entry["peer_id"])
        assert "purged segment" in site.relay("deadletter", "purge", entry["segment_id"], entry["peer_id"], "--force")
        assert site.queue()["total"] == 0
        site.relay("resume")
        site.drop("later.log", b"y", "logs")
        site.wait_delivered(1)
        delivered = json.loads(site.relay("deadletter", "list", "--state", "acked", "--output", "json"))["entries"]
        assert [one["name"] for one in delivered] == ["later.log"]


def test_agents_of_tools_up_relay_to_each_other() -> None:
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-up-"))
    where = folder / "run"
    try:
        subprocess.run([str(ROOT / "tools/up"), "--dir", str(where), "--nodes", "1", "--agents", "2", "--base-port", str(free_base_port()),
                        UP_BUILD],
                       check=True, capture_output=True, text=True, timeout=400)
        for here, there in (("a1", "a2"), ("a2", "a1")):
            socket = where / here / "rpc.sock"
            wait_for("its agent", socket.exists)
            outbox = where / here / "state/outbox/logs"
            outbox.mkdir(parents=True, exist_ok=True)
            (outbox / ".x").write_text(f"from {here}")
            (outbox / ".x").rename(outbox / "x")
            arrived = where / there / f"state/inbox/{here}/logs/x"
            wait_for("the file", lambda path=arrived: text_of(path))
            assert arrived.read_text() == f"from {here}"

            def ask(*arguments: str, at: pathlib.Path = socket) -> str:
                return subprocess.run(["edgectl", "relay", *arguments, "--socket", str(at)], capture_output=True, text=True, check=True,
                                      env=ENVIRONMENT).stdout

            wait_for("its acknowledgement", lambda: json.loads(ask("status", "--output", "json"))["queue_depth"]["acked"] == 1)  # noqa: B023
            ask("config", "set-bandwidth", "--bytes-per-second", "1")
            (outbox / ".y").write_text("harmful")
            (outbox / ".y").rename(outbox / "y")
            wait_for("it to wait", lambda: json.loads(ask("status", "--output", "json"))["queue_depth"]["scheduled"] == 1)  # noqa: B023
            run = subprocess.run(["bash", "-euc", f"""
SEG=$(edgectl relay deadletter list --state scheduled --output json --socket /run/edged/rpc.sock | jq -r '.entries[0].segment_id')
edgectl relay deadletter force "$SEG" {there} --socket /run/edged/rpc.sock
{PHASE_3.replace("SEG-ID", '"$SEG"').replace("PEER-ID", there)}""".replace("/run/edged/rpc.sock", str(socket))],
                                 capture_output=True, text=True, check=False, env=ENVIRONMENT, timeout=60)
            assert run.returncode == 0, run
            check_said(run.stdout)
            assert not (arrived.parent / "y").exists()
    finally:
        subprocess.run([str(ROOT / "tools/down"), "--dir", str(where)], check=False, capture_output=True, timeout=120)
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main(globals())
