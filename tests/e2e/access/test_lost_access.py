"""Access that ends during a wait is renewed, or leaves the outcome unknown. It never reads as a refusal of the change."""
import contextlib
import json
import os
import subprocess

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from external.issuer import Signer
from agent.test_edge_fleet import fleet
from drill.test_drills import PATIENT, in_background
from rollout.test_release import describe, pack_rules, release, run, versions
from rollout.test_release_guards import write_plan

ISSUER = "jobs.invalid"  # its keys are on record, so it is never asked


class Jobs(contextlib.ExitStack):
    def __init__(self, cluster, session):
        super().__init__()
        self.cluster, self.signer = cluster, Signer()
        (keys := cluster.folder / "keys.json").write_text(json.dumps(self.signer.keys))
        run(cluster, "access", "issuer", "add", "ci", "--jobs", "--url", ISSUER, "--audience", "a", "--keys", keys, "--session", session)

    def sign(self, name, **claims):
        return self.signer.sign(iss=ISSUER, aud="a", sub=name, **claims)

    def log_in(self, name, by_file=False):
        """@return the job's environment"""
        run(self.cluster, "access", "assign", f"ci:{name}", "--role", "operator")
        (home := self.cluster.folder / name).mkdir()
        (home / "jwt").write_text(self.sign(name))
        env = cli_env(self.cluster, HOME=str(home), XDG_CONFIG_HOME="", AUTONOMY_TOKEN="", AUTONOMY_OPERATOR="", AUTONOMY_TIMEOUT="30s",
                      AUTONOMY_JWT="" if by_file else self.sign(name))
        with contextlib.chdir(home):
            cli(env, "login", *["--jwt-file", "jwt"] * by_file)
        return env

    def start(self, env, *words):
        process = self.enter_context(subprocess.Popen([BIN / "autonomy", *words], env={**os.environ, **env}, text=True,
                                                      stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.callback(process.kill)
        return process

    def release_until_approval(self, env, archive):
        (plan := self.cluster.folder / "plan.yaml").write_text("guard: {prove_seconds: 1, approve_after: [canary]}")
        process = self.start(env, "release", archive.path, "-f", plan, "--wait", "--output", "json")
        assert any("waiting:" in line for line in process.stderr)
        return process


def expect_unknown(process, command):
    """@return stdout and stderr"""
    out, err = process.communicate(timeout=180)
    assert process.returncode == 5 and "outcome unknown" in err and f"and then: autonomy {command}" in err, (process.returncode, out, err)
    return out, err


def count_reach_requests(cluster):
    lines = cluster.leader().ask("GET", "/metrics").body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if "requests_total{" in line and "reach" in line)


def test_revoked_session_leaves_the_outcome_unknown():
    with fleet(1, nodes=1, secure=True) as (cluster, hosts), Jobs(cluster, "1h") as jobs:
        env = jobs.log_in("deploy")
        waiting = jobs.release_until_approval(env, pack_rules(hosts[0], "1"))
        run(cluster, "access", "token", "revoke", "ci:deploy")
        answer = json.loads(expect_unknown(waiting, "wait plan rules-1")[0])
        assert (answer["outcome"], answer["plan_id"]) == ("unknown", "rules-1"), answer
        assert cli(env, "wait", "plan", "rules-1", check=False).returncode == 4  # refused from the start
        cli(env, "login")
        run(cluster, "rollout", "approve", "rules-1", "canary")
        cli(env, "wait", "plan", "rules-1")

        release(cluster, pack_rules(hosts[0], "2"), *write_plan(cluster, "guard: {approve_after: none}"))
        hosts[0].kill()  # so neither wait ends
        undo = jobs.start(env, "rollout", "undo", "rules", "--reason", "r", "--wait", "--output", "json")
        wait_for("the rollback", lambda: describe(cluster, "rules-2")["phase"] == "rolled_back")
        run(cluster, "kill-switch", "activate", "DISABLE_NEW")
        before = count_reach_requests(cluster)
        switch = jobs.start(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "10m")
        wait_for("the switch's wait", lambda: count_reach_requests(cluster) > before + 1)
        run(cluster, "access", "unassign", "ci:deploy", "--role", "operator")
        assert json.loads(expect_unknown(undo, "wait plan rules-2")[0])["wait"]["outcome"] == "unknown"
        expect_unknown(switch, "kill-switch status DISABLE_NEW")


def test_drill_outlasts_its_token():
    with Cluster(3, "drills: on\n", secure=True) as cluster:
        cluster.make_people_admins()
        env = cli_env(cluster, AUTONOMY_TOKEN=cluster.security.tokens["tester@example.com"], AUTONOMY_OPERATOR="", AUTONOMY_TIMEOUT="30s")
        cli(env, "wait", "settled", "--nodes", "n1,n2,n3")
        with in_background(env, "drill", "--fault", "isolate", "--node", "follower", "--for", "60s", *PATIENT, "--reason", "r") as drill:
            assert any(line.startswith("Round 1") for line in drill.stderr)
            run(cluster, "access", "token", "revoke", "tester@example.com")
            expect_unknown(drill, "cluster drill --show")


def test_expired_sessions_are_renewed():
    """The shortest session lasts a minute."""
    with fleet(1, nodes=1, secure=True) as (cluster, hosts), Jobs(cluster, "1m") as jobs:
        archive = pack_rules(hosts[0], "1")
        stream = jobs.start(jobs.log_in("stream"), "events")
        waits = {name: jobs.release_until_approval(jobs.log_in(name, by_file=name != "variable"), archive)
                 for name in ("variable", "file", "gone", "other", "expired")}
        (cluster.folder / "gone/jwt").unlink()
        (cluster.folder / "other/jwt").write_text(jobs.sign("file"))
        (cluster.folder / "expired/jwt").write_text(jobs.sign("expired", iat=1, exp=2))
        for name, why in ("gone", "expired"), ("other", "another job's"), ("expired", "wasn't renewed"):
            assert why in (said := expect_unknown(waits.pop(name), "wait plan rules-1")[1]), said
        run(cluster, "rollout", "approve", "rules-1", "canary")  # the others' sessions were older
        for process in waits.values():
            said = process.communicate(timeout=180)
            assert process.returncode == 0 and json.loads(said[0])["outcome"] == "done", said
        assert versions(hosts) == ["1"] and any("completed" in line for line in stream.stdout)


if __name__ == "__main__":
    main(globals())
