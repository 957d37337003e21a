"""Runs every command of docs/ci.md, taken from the page, with the page's identity and variables and without a terminal.

A shell function adds a plan file to each release: the default proof would take five minutes a stage.
"""
import json
import os
import re
import signal
import subprocess

from harness import BIN, ROOT, cli_env, main, wait_for
from rollout.test_cautions import two_environments
from rollout.test_release import versions

PAGE = (ROOT / "docs/ci.md").read_text()
WITH_PLAN_FILE = 'autonomy() { [ "$1" != release ] || set -- "$@" -f plan.yaml; command autonomy "$@"; }\n'


class Shell:
    def __init__(self, folder, variables):
        self.folder = folder
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("AUTONOMY_", "GIT_", "XDG_"))}
        self.env = {**inherited, "PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(folder), "AUTONOMY_TIMEOUT": "30s", **variables}

    def start(self, script):
        return subprocess.Popen(["bash", "-euo", "pipefail", "-c", WITH_PLAN_FILE + script], cwd=self.folder, env=self.env, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)

    def run(self, script, code=0):
        return finish(self.start(script), code)


def finish(process, code=0):
    try:
        said = process.communicate(timeout=180)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == code, (process.args, process.returncode, said)
    return said[0]


def test_page_runs_as_printed():
    job, identity, check, undo, approve, staged = re.findall(r"^```sh\n(.*?)^```", PAGE, re.M | re.S)
    [status] = set(re.findall(r"`(autonomy [^`]+)`", PAGE)) - {"autonomy release"}
    build = job.splitlines()[0]
    with two_environments(secure=True) as (cluster, hosts):
        folder = cluster.folder / "repository"
        (folder / "checkout").mkdir(parents=True)
        admin = Shell(folder, {name: cli_env(cluster)[name] for name in re.findall(r"^\| `(AUTONOMY_\w+)`", PAGE, re.M)})
        runner = Shell(folder, {**admin.env, "AUTONOMY_TOKEN": admin.run(identity).splitlines()[-1]})

        def commit(version, guard=None, **more):
            (folder / "checkout/artifact.yaml").write_text(json.dumps({"name": "checkout", "version": version, **more}))
            (folder / "plan.yaml").write_text(json.dumps({"guard": {"prove_seconds": 1, **(guard or {})}}))
            admin.env["VERSION"] = runner.env["VERSION"] = version
            runner.run("git init -q; git add checkout; git -c user.name=a -c user.email=a@example.com commit -qm 'Pay on one page'")

        def start_until_approval(version):
            commit(version, {"approve_after": ["canary"]})
            process = runner.start(job)
            wait_for("the canary", lambda: process.poll() is not None or
                     cluster.leader().ask("GET", f"/v1/rollouts/checkout-{version}").json().get("condition") == "approval")
            assert versions(hosts, "checkout").count(version) == 1, finish(process)
            return process

        commit("1")
        assert runner.run(f"{build}\n{check}", code=1).endswith("false\n")  # a first release for both environments
        runner.run(job)
        runner.run(check + job)
        assert versions(hosts, "checkout") == ["1", "1"]

        commit("2", check=["/bin/false"])
        runner.run(f"{build}\n{check}")
        runner.run(job, code=8)

        cancelled = start_until_approval("3")
        os.killpg(cancelled.pid, signal.SIGTERM)
        finish(cancelled, -signal.SIGTERM)
        assert "checkout-3" in runner.run(status)
        runner.run(undo + undo)
        assert versions(hosts, "checkout") == ["1", "1"]

        approved = start_until_approval("4")
        runner.run(approve, code=4)
        admin.run(approve)
        finish(approved)
        assert versions(hosts, "checkout") == ["4", "4"]

        commit("5")
        runner.run(f"{build}\n{staged}")
        assert versions(hosts, "checkout") == ["5", "5"]


if __name__ == "__main__":
    main(globals())
