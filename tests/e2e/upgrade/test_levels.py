"""Two builds in one cluster: nodes are replaced one by one under load, back and forth, until the level is raised.

autonomyd-next is the same program one level further: from that level on a flag that is set leaves one more record, so that a node
which behaves by its build instead of by the committed level shows as another digest.
"""
import re
import threading

from support.harness import ROOT, Client, Cluster, cli, cli_env, main, make_records, wait_for
from support.released import pages

OLD, NEXT = "autonomyd", "autonomyd-next"
LEVEL = max(map(int, re.findall(r"#define LEVEL_(\d+)", (ROOT / "base/levels.h").read_text())))
NEXT_LEVEL = LEVEL + 1
SMALL = "snapshot_entries: 256\ntrailing_entries: 64\n"


class Load:
    """Four clients that each set a flag of their own, version by version, until told to stop; nothing acknowledged may be lost."""

    def __init__(self, cluster, pause_s=0):
        self.pause_s = pause_s
        self.cluster, self.stop, self.written, self.errors = cluster, threading.Event(), {}, []
        for i in range(4):
            answer = cluster.wait_leader().ask("PUT", f"/v1/flags/load{i}/definition", {"type": "integer", "default": 0, "safe": 0})
            assert answer.status in (200, 201), answer
        self.threads = [threading.Thread(target=self.run, args=(i,)) for i in range(4)]

    def run(self, i):
        client, value = Client(self.cluster), 0
        try:
            while not self.stop.wait(self.pause_s):
                value += 1
                answer = client.change("PUT", f"/v1/flags/load{i}", {"value": value, "reason": "load"}, start=i)
                assert answer.status == 200, answer
                self.written[i] = value
        except BaseException as error:  # pylint: disable=broad-except
            self.errors.append(error)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        if self.errors:
            raise self.errors[0]

    def goes_on(self):
        """Every client has written since."""
        before = dict(self.written)
        wait_for("the load to go on", lambda: self.errors or all(self.written.get(i, 0) > before.get(i, 0) + 2 for i in range(4)))

    def check(self):
        for i in range(4):
            flag = self.cluster.wait_leader().ask("GET", f"/v1/flags/load{i}").json()
            assert flag["value"] == self.written[i], (flag, self.written)


def understood(cluster):
    answer = cluster.wait_leader().ask("GET", "/v1/ha/level")
    assert answer.status == 200, answer
    return {m["name"]: m["level"] for m in answer.json()["members"]}


def replace(node, program):
    """Stops a node in good order and starts its folder with another build; done when the cluster knows of it."""
    cluster = node.cluster
    assert node.stop() == 0, node.log()[-2000:]
    node.program = program
    node.start()
    cluster.wait_ready()
    wait_for(f"{node.name} to report its build", lambda: understood(cluster)[node.name] == (NEXT_LEVEL if program == NEXT else LEVEL))


def replace_all(cluster, program, load):
    """The leader comes last, as the runbook says."""
    leader = cluster.wait_leader()
    for node in [n for n in cluster.nodes if n is not leader] + [leader]:
        replace(node, program)
        load.goes_on()


def events(cluster, event):
    return cluster.wait_leader().ask("GET", f"/v1/audit?event_type={event}").json()["items"]


def records_of_next(cluster):
    """Only the next build writes these, so no filter knows their name."""
    return [r for r in pages(cluster.wait_leader(), "/v1/audit?category=flags") if r["event_name"] == "next.flag.set"]


def raise_level(cluster, *more, check=True):
    return cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "cluster", "upgrade", "finish", "--reason", "all run the next build", *more, check=check)


def test_upgrade_downgrade_and_raise_under_load():
    with Cluster(3, extra=SMALL) as cluster:
        with Load(cluster) as load:
            replace_all(cluster, NEXT, load)
            assert not records_of_next(cluster), "the next build behaves by the committed level"
            replace_all(cluster, OLD, load)  # until the raise every step can be taken back
            replace_all(cluster, NEXT, load)
            assert f"from level {LEVEL} to {NEXT_LEVEL}" in raise_level(cluster, "--dry-run").stdout
            assert not events(cluster, "system.level.raised")
            raise_level(cluster)
            load.goes_on()
        load.check()
        cluster.wait_equal()
        assert records_of_next(cluster), "the next level holds"
        raised = events(cluster, "system.level.raised")
        assert [(r["outcome"], r["fields"]["level"]) for r in raised] == [("success", str(NEXT_LEVEL))], raised
        assert "nothing to raise" in raise_level(cluster).stdout
        old_build_stays_out(cluster)


def old_build_stays_out(cluster):
    """A member that goes back refuses to start; one that would join is told why not."""
    node = next(n for n in cluster.nodes if n is not cluster.wait_leader())
    node.stop()
    node.program = OLD
    node.start()
    assert node.process.wait(60) == 1, node.log()[-2000:]
    assert f"level {NEXT_LEVEL}, this build understands" in node.log().splitlines()[-1], node.log()[-2000:]
    joiner = {"node_id": 4711, "name": "n9", "address": "127.0.0.1:9", "level": LEVEL}
    answer = cluster.wait_leader().ask("POST", "/v1/ha/members", joiner, as_node="n9")
    assert answer.status == 409 and answer.json()["code"] == "level_too_low", answer
    node.program = NEXT
    node.start()
    cluster.wait_ready()
    cluster.wait_equal()


def plans(cluster, count):
    plan = {"artifact": {"name": "app", "version": "2"}, "stages": [{"stage_id": "all", "target": {"percent": 100}}], "reason": "r"}
    client = cluster.client()
    for _ in range(count):
        assert client.change("POST", "/v1/rollouts", plan).status == 201


def migrate(cluster, *words, check=True):
    return cli(cli_env(cluster, AUTONOMY_TIMEOUT="30s"), "migrate", *words, check=check)


def test_the_stored_state_is_migrated_as_the_runbook_says():
    """docs/runbooks/upgrade.md, steps 3 and 4, where there is something to raise and to migrate."""
    with Cluster(3) as cluster:
        plans(cluster, 20)
        for node in cluster.nodes:
            replace(node, NEXT)
        assert f"Not yet: at level {LEVEL}" in migrate(cluster, "plan").stdout
        assert "records" in migrate(cluster, "rehearse", "--reason", "before the raise").stdout.lower()
        first, again = [cluster.client().change("POST", "/v1/ha/migration/rehearsal", {"reason": "asked twice"}, key="twice", start=i)
                        for i in range(2)]
        assert first.status == again.status == 200 and first.json() == again.json(), (first, again)
        early = migrate(cluster, "apply", "--reason", "too early", check=False)
        assert early.returncode == 1 and "autonomy cluster upgrade finish" in early.stderr, early
        raise_level(cluster)
        assert "Not yet: no backup" in migrate(cluster, "plan").stdout
        cli(cli_env(cluster), "ha", "backup", "create", "--reason", "before the migration")
        assert "Ready" in migrate(cluster, "plan").stdout
        assert "up to date: the state has schema 4" in migrate(cluster, "apply", "--reason", "release 2").stdout
        cluster.wait_equal()
        assert "up to date" in migrate(cluster, "apply", "--reason", "again").stdout
        assert "nothing to rehearse" in migrate(cluster, "rehearse").stdout
        done = events(cluster, "system.schema.migrated")
        assert [(r["fields"]["records"], r["fields"]["schema"], r["actor"]) for r in done] == [("20", "4", "oncall@example.com")], done
        for node in cluster.nodes:
            assert node.ask("GET", "/v1/ha/migration?consistency=stale").json()["schema"] == 4
        old_build_stays_out(cluster)


def test_an_old_member_holds_the_level_also_when_it_is_away():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        first, last = [n for n in cluster.nodes if n is not leader]
        replace(first, NEXT)
        replace(leader, NEXT)
        refused = raise_level(cluster, check=False)
        assert refused.returncode == 1 and f"{last.name} understands level {LEVEL}" in refused.stderr, refused
        last.stop()
        answer = cluster.wait_leader().ask("POST", "/v1/ha/level", {"level": NEXT_LEVEL, "reason": "too early"})
        assert answer.status == 409 and answer.json()["code"] == "level_too_low" and last.name in answer.json()["detail"], answer
        assert [r["outcome"] for r in events(cluster, "system.level.raised")] == ["denied"]
        last.start()
        cluster.wait_ready()
        cluster.wait_equal()


def test_a_member_that_went_back_unnoticed_stops_at_the_raise():
    """It reported the next build, was stopped and got the old one: it must not go on past what it doesn't understand."""
    with Cluster(3) as cluster:
        for node in cluster.nodes:
            replace(node, NEXT)
        away = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        away.stop()
        raise_level(cluster)
        away.program = OLD
        away.start()
        assert away.process.wait(60) == 1, away.log()[-2000:]
        assert "this build understands" in away.log().splitlines()[-1], away.log()[-2000:]
        away.program = NEXT
        away.start()
        cluster.wait_ready()
        cluster.wait_equal()


def test_an_old_build_that_the_log_no_longer_reaches_ends_too():
    """It would have to fetch the state, which it doesn't understand: it must not ask the others for it for ever."""
    with Cluster(3, extra=SMALL) as cluster:
        for node in cluster.nodes:
            replace(node, NEXT)
        away = next(n for n in cluster.nodes if n is not cluster.wait_leader())
        away.stop()
        raise_level(cluster)
        make_records(cluster, 1000)
        away.program = OLD
        away.start()
        assert away.process.wait(60) == 1, away.log()[-2000:]
        assert "this build can't apply what the cluster committed" in away.log().splitlines()[-1], away.log()[-2000:]
        away.program = NEXT
        away.start()
        cluster.wait_ready()
        cluster.wait_equal()


if __name__ == "__main__":
    main(globals())
