"""Runs every command of docs/policy.md and then of docs/ci.md on one secure cluster, with the page's identity and without a terminal.

The policies' proofs last seconds instead of minutes, unless PROOF_UNIT=m.
"""
import json
import os
import re
import signal
import subprocess

from support.harness import BIN, ROOT, cli_env, main, wait_for
from rollout.test_policy import fleet_of
from rollout.test_release import versions

PAGE = (ROOT / "docs/ci.md").read_text()
POLICY_PAGE = re.sub(r"(?<=\d)m\b", os.environ.get("PROOF_UNIT", "s"), (ROOT / "docs/policy.md").read_text())
PROOF_PATIENCE_S = 900 if "PROOF_UNIT" in os.environ else 180


class Shell:
    def __init__(self, folder, variables):
        self.folder = folder
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("AUTONOMY_", "GIT_", "XDG_"))}
        self.env = {**inherited, "PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(folder), "AUTONOMY_TIMEOUT": "30s", **variables}

    def start(self, script):
        return subprocess.Popen(["bash", "-euo", "pipefail", "-c", script], cwd=self.folder, env=self.env, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)

    def run(self, script, code=0):
        return finish(self.start(script), code)


def finish(process, code=0):
    try:
        said = process.communicate(timeout=PROOF_PATIENCE_S)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == code, (process.args, process.returncode, said)
    return said[0]


def follow_policy_page(admin):
    plan, setting, table, reading = re.findall(r"^```\w*\n(.*?)^```", POLICY_PAGE, re.M | re.S)
    (admin.folder / "plan.yaml").write_text(plan)
    assert (said := admin.run(setting)).endswith(table), said
    admin.run(reading)


def test_pages_run_as_printed():
    job, identity, check, undo, production, approve = re.findall(r"^```sh\n(.*?)^```", PAGE, re.M | re.S)
    [status] = set(re.findall(r"`(autonomy [^`]+)`", PAGE)) - {"autonomy release"}
    build = job.splitlines()[0]
    with fleet_of("staging", "prod") as (cluster, hosts):
        folder = cluster.folder / "repository"
        (folder / "checkout").mkdir(parents=True)
        admin = Shell(folder, {name: cli_env(cluster)[name] for name in re.findall(r"^\| `(AUTONOMY_\w+)`", PAGE, re.M)})
        runner = Shell(folder, {**admin.env, "AUTONOMY_TOKEN": admin.run(identity).splitlines()[-1]})

        def commit(version, **more):
            (folder / "checkout/artifact.yaml").write_text(json.dumps({"name": "checkout", "version": version, **more}))
            admin.env["VERSION"] = runner.env["VERSION"] = version
            runner.run("git init -q; git add checkout; git -c user.name=a -c user.email=a@example.com commit -qm 'Pay on one page'")

        commit("1")
        everywhere = check.replace(" --labels env=staging", "")
        assert runner.run(f"{build}\n{everywhere}", code=1).endswith("false\n")  # a first release for both environments
        follow_policy_page(admin)
        runner.run(production, code=1)
        runner.run(job)
        runner.run(check + job)
        assert versions(hosts, "checkout") == ["1", None]
        approved = runner.start(production)
        wait_for("the canary's proof", lambda: approved.poll() is not None or
                 cluster.leader().ask("GET", "/v1/artifacts/checkout/rollout").json().get("condition") == "approval", PROOF_PATIENCE_S)
        runner.run(approve, code=4)
        admin.run(approve)
        finish(approved)
        assert versions(hosts, "checkout") == ["1", "1"]

        commit("2", check=["/bin/false"])
        runner.run(f"{build}\n{check}")
        runner.run(job, code=8)

        commit("3")
        runner.run(job)
        cancelled = runner.start(production)
        wait_for("the canary", lambda: versions(hosts, "checkout") == ["3", "3"])
        os.killpg(cancelled.pid, signal.SIGTERM)
        finish(cancelled, 130)
        assert "checkout-3" in runner.run(status)
        runner.run(undo + undo)
        assert versions(hosts, "checkout") == ["1", "1"]


if __name__ == "__main__":
    main(globals())
