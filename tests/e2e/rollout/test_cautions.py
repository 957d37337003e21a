"""A release warns where it is less careful than its history or the fleet suggests, and is silent elsewhere. Real agents, in two environments."""
import contextlib
import json

from support.edge import Host
from support.harness import Cluster, cli, cli_env, main
from agent.test_edge_fleet import enrol, fleet
from rollout.test_release import pack_rules, release, run, versions

STAGING, PRODUCTION = ("--labels", "env=staging"), ("--labels", "env=production")


@contextlib.contextmanager
def two_environments(**more):
    with Cluster(1, **more) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        hosts = [stack.enter_context(Host([cluster.nodes[0].url], name=name, labels={"env": name}, **enrol(cluster, name)))
                 for name in ("staging", "production")]
        cli(cli_env(cluster), "wait", "settled", "--hosts", "staging,production")
        yield cluster, hosts


def cautions(cluster, archive, *words, prove="1s", dry=True):
    """(kind, plan) of each. Their sentences must be on stderr, and only there."""
    words = ("release", str(archive.path), "--prove", prove, *words, *["--dry-run"] * dry)
    done = cli(cli_env(cluster), *words, "--output", "json")
    found = json.loads(done.stdout)["cautions"]
    assert all(f"autonomy: warning: {one['text']}\n" in done.stderr for one in found), done
    if dry and found:
        plain = cli(cli_env(cluster), *words)
        print(plain.stderr, end="")
        assert all(one["text"] in plain.stderr and one["text"] not in plain.stdout for one in found), plain
    return [(one["kind"], one["plan_id"]) for one in found]


def test_each_scope_has_its_own_history():
    with two_environments() as (cluster, hosts):
        one, two, three = (pack_rules(hosts[0], version) for version in "123")
        assert cautions(cluster, one) == [("whole_fleet", None)]
        assert cautions(cluster, one, *PRODUCTION, prove="2s", dry=False) == []
        assert cautions(cluster, one, *STAGING, dry=False) == []
        for scope in PRODUCTION, ["--all-hosts"]:
            assert cautions(cluster, two, *scope) == [("judged_by_less", "rules-1")]

        release(cluster, two, *STAGING, "--url", f"file://{two.path}.missing", code=8)
        release(cluster, two, *STAGING, "--skip-promote")
        assert cautions(cluster, two, *PRODUCTION, prove="2s") == []
        release(cluster, two, *STAGING)
        run(cluster, "rollout", "undo", "rules", "--version", "2", "--wait")
        found = cautions(cluster, two, *PRODUCTION, "--despite", "withdrawn", "--reason", "test", prove="2s")
        assert found == [("rolled_back_elsewhere", "rules-2-3")]
        assert cautions(cluster, three, *PRODUCTION, prove="2s") == []

        release(cluster, two, *STAGING, "--despite", "withdrawn")
        assert cautions(cluster, two, *PRODUCTION, dry=False) == [("judged_by_less", "rules-1")] and versions(hosts) == ["2", "2"]
        assert cautions(cluster, three, "--all-hosts") == []
        run(cluster, "rollout", "undo", "rules", "--version", "2", *PRODUCTION, "--wait")
        assert cautions(cluster, three, "--all-hosts") == [("judged_by_less", "rules-1")]


def test_every_weaker_setting_is_named():
    guard = {"prove_seconds": 600, "approve_after": ["canary", "early"], "early_percent": 2, "quarter_percent": 10, "has_compare": True,
             "prometheus": {"errors": "errors_total", "requests": "requests_total", "host_label": "host"}}
    strict = {"one_per": "region", "guard": guard, "monitor": {"error_rate_bps": 200, "switch": "DISABLE_NEW"}}
    lax = {"one_per": "none", "monitor": {"switch": "none"},
           "guard": {"prove_seconds": 300, "max_parallel": 2, "without": ["approve_after", "prometheus", "error_rate_bps"]}}
    with fleet(2, nodes=1) as (cluster, hosts):
        def send(version, query, settings):
            artifact = {"name": "rules", "version": version, "url": f"file://{pack_rules(hosts[0], version).path}"}
            plan = {"plan_id": f"p{version}", "artifact": artifact, "stages": [{}], **settings}
            answer = cluster.leader().ask("POST", f"/v1/rollouts?{query}", plan)
            assert answer.status in (200, 201), answer
            return answer.json()

        def losses(settings):
            return {one["setting"]: one["text"].removeprefix("plan p1 had ") for one in send("2", "dry_run=true", settings)["cautions"]}

        assert losses(strict) == {}  # all hosts have the same labels
        send("1", "publish=true", strict)
        assert losses(strict) == losses({**strict, "guard": {**guard, "prove_seconds": 900, "early_percent": 1, "max_parallel": 1}}) == {}
        assert (found := losses(lax)) == {
            "guard.prove_seconds": "a proof time of 10m, and this release has 5m",
            "guard.prometheus": "Prometheus judged release p1, but won't judge this one",
            "guard.has_compare": "`compare` in its artifact.yaml, and this release doesn't",
            "guard.approve_after": "an approval after canary and early, and this release doesn't",
            "guard.early_percent": "early_percent: 2, and this release has 5",
            "guard.quarter_percent": "quarter_percent: 10, and this release has 25",
            "guard.max_parallel": "max_parallel: 1, and this release has 2",
            "monitor.error_rate_bps": "an error ceiling of 2.00%, and this release doesn't",
            "monitor.switch": "kill switch DISABLE_NEW for its rollback, and this release doesn't",
            "one_per": "one_per: region, and this release doesn't"}, found
        for ceiling, expected in (100, []), (300, ["monitor.error_rate_bps"]):
            assert list(losses({**strict, "monitor": {**strict["monitor"], "error_rate_bps": ceiling}})) == expected


if __name__ == "__main__":
    main(globals())
