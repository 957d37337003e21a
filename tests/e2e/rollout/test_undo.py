"""`rollout undo` with real agents: destinations, labels, stalls, and the printed remedies. Workers write down each of their starts."""
import contextlib
import json
import re
import shlex

from support.edge import Archive, Host, get, manifest, text_of
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import enrol
from rollout.test_release import describe, run
from rollout.test_safeguards import preview

SERVE = 'echo $0 >>"$EDGED_DATA/starts"; [ ! -e "$1/broken-$0" ] || exit 1; echo $0 >"$EDGED_DATA/up"; exec sleep 900'


class Shop:
    def __init__(self, cluster, hosts):
        self.cluster, self.hosts = cluster, hosts

    def pack(self, version, **more):
        worker = {"command": ["/bin/sh", "-c", SERVE, version, str(self.cluster.folder)],
                  "probe": {"command": ["/bin/sh", "-c", f'grep -qx {version} "$EDGED_DATA/up"'], "every": "1s"}}
        return Archive(self.cluster.folder, {"name": "shop", "version": version, "worker": worker, **more})

    def ship(self, version, *environments, words=(), **more):
        archive = self.pack(version, **more)
        for name in environments or ["prod"]:
            run(self.cluster, "rollout", "create", "--plan-id", f"{name}-{version}", "--artifact-file", archive.path,
                "--stage", f"all:label=env={name}", "--publish", "--wait", *words)

    def undo(self, *words, code=0):
        return run(self.cluster, "rollout", "undo", "shop", *words, code=code)

    def starts(self):
        return ["".join(text_of(host.artifact("shop") / "data/starts").split()) for host in self.hosts]

    def status(self):
        return cli(cli_env(self.cluster), "status", check=False).stdout

    def follow(self, said, purpose, code=0):
        """Runs a printed remedy."""
        line = next(line for line in said.splitlines() if f"next: {purpose}" in line)
        words = shlex.split(line.split(": autonomy ")[1].replace("VERSION", "1").replace("--reason REASON", ""))
        return run(self.cluster, *words, "--wait", code=code)


@contextlib.contextmanager
def open_shop(*environments, **more):
    with Cluster(1, **more) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        hosts = [stack.enter_context(Host([cluster.nodes[0].url], name=f"a{i}", labels={"env": name}, **enrol(cluster, f"a{i}")))
                 for i, name in enumerate(environments)]
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json()["items"]) == len(hosts))
        yield Shop(cluster, hosts)


def test_release_and_undo_with_the_settings_that_users_get():
    """Nodes, agents and commands have their default timeouts, and nothing is confirmed or approved for the operator."""
    def type_command(*words):
        done = cli(env, *words, check=False, timeout_s=180)  # `check` would lengthen the command's timeout
        assert done.returncode == 0, done

    def expect_served(version):
        answers = [get(port) for port in ports]
        assert all(answer.startswith(f"shop {version},") for answer in answers), answers

    cluster, ports = Cluster(3), [free_port(), free_port()]
    for node in cluster.nodes:
        node.config.write_text(re.sub(r"(?m)^ *\w*timeout\w*: .*\n", "", node.config.read_text()))
    with cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        for i, port in enumerate(ports):
            host = Host([node.url for node in cluster.nodes], name=f"a{i}", values={"PORT": str(port)}, **enrol(cluster, f"a{i}"))
            host.config.write_text(json.dumps({name: value for name, value in json.loads(host.config.read_text()).items() if name != "limits"}))
            stack.enter_context(host)
        env = {name: value for name, value in cli_env(cluster).items() if name not in ("AUTONOMY_ASSUME_YES", "LEAD_TOKEN")}
        type_command("wait", "settled", "--hosts", "a0,a1")
        for version in "12":
            archive = Archive(cluster.folder, manifest("shop", version, "${PORT}"))
            type_command("release", str(archive.path), "--prove", "1s", "--reason", "test")
            expect_served(version)
        type_command("rollout", "undo", "shop", "--reason", "test", "--yes", "--wait")
        expect_served("1")


def test_several_releases_back_in_one_environment():
    with open_shop("prod", "test", secure=True) as shop:
        for version in "123":
            shop.ship(version, "test", "prod")
        said = shop.undo("--dry-run")
        assert "Scope: env=prod; env=test." in said and "Pace: 1 host at a time" in said and "it takes about" in said, said
        assert "the service will be down" in shop.undo("--dry-run", "--pace", "immediate")
        assert "--to 1" in shop.undo("--version", "1", code=1)
        assert "no release came after 3" in shop.undo("--to", "3", code=1)
        assert "no release of shop" in shop.undo("--labels", "env=typo", code=1)
        shop.undo("--labels", "", code=2)

        run(shop.cluster, "access", "assign", "team@example.com", "operator", "--only", "rollout:shop@env=test")
        team = cli_env(shop.cluster, AUTONOMY_OPERATOR="team@example.com", AUTONOMY_TIMEOUT="30s",
                       AUTONOMY_TOKEN=shop.cluster.security.issue(shop.cluster.nodes[0], "team@example.com"))
        for words in "undo shop --to 1", "recover test-3 rollback --with prod-3":
            done = cli(team, "rollout", *words.split(), "--reason", "test", check=False)
            assert done.returncode == 4 and "env=prod" in done.stderr, done
        answers = [json.loads(cli(team, *"rollout undo shop --to 1 --labels env=test --reason test --wait --output json".split()).stdout)
                   for _ in range(2)]
        assert [plan["plan_id"] for plan in answers[0]["older_plans"]] == ["test-2"], answers
        assert shop.starts() == ["123", "1231"]
        run(shop.cluster, "rollout", "recover", "prod-3", "rollback", "--with", "test-3")
        assert cli(team, "rollout", "pause", "test-3", check=False).returncode == 4, "a pause holds every plan of the undo"


def test_piped_undo_uses_the_manuals_words():
    with open_shop("prod") as shop:
        for version in "1234":
            shop.ship(version)
        said = shop.undo()
        assert "of 1 host;" in said and "1 node" not in said and "autonomy rollout status --plan-id prod-4 --watch" in said, said
        shop.undo("--version", "4", "--wait")
        said = shop.undo("--to", "1")
        assert "Older Plans: prod-2" in " ".join(said.split()) and "{" not in said, said


def test_stalled_rollback_and_its_remedies():
    with open_shop("prod", "prod", "prod") as shop:
        shop.ship("1")
        shop.ship("2")
        shop.ship("3", words=["--one-per", "env"])
        assert "inherited from release prod-3: one_per: env" in run(shop.cluster, "release", shop.pack("4").path, "--dry-run")
        assert "stage by stage" in preview(shop.cluster, "/v1/rollouts/prod-3/recover", strategy="rollback")["text"]
        (shop.cluster.folder / "broken-2").touch()
        said = shop.undo("--wait", code=9)
        assert "one per env" in said and "2 no longer starts on a" in said and "the others stay on 3" in said, said
        assert "no longer starts" in shop.undo("--wait", code=9), "a second responder changes nothing"
        assert shop.starts().count("123") == 2
        shop.follow(shop.status(), "continue", code=9)
        assert shop.starts().count("123") == 1

        run(shop.cluster, "rollout", "pause", "prod-3")
        assert "next: continue, once the cause is fixed: autonomy rollout resume prod-3" in shop.undo("--version", "3")
        shop.follow(said, "give up")
        assert describe(shop.cluster, "prod-3")["outcome"] == "kept" and all(starts.endswith("3") for starts in shop.starts())
        assert "--to VERSION --labels env=prod" in said
        shop.follow(said, "go further back")
        assert "1231" in shop.starts() and all(starts.endswith("31") for starts in shop.starts()), shop.starts()


def test_failed_hooks_are_no_success():
    with open_shop("prod") as shop:
        fault = shop.cluster.folder / "fault"
        hook = ["/bin/sh", "-c", f'[ ! -e "{fault}" ]']
        shop.ship("1")
        shop.ship("2", apply=hook)
        fault.touch()
        assert "the apply hook failed on the way back on a0" in shop.undo("--wait", code=9)
        assert shop.starts() == ["121"]

        shop.ship("3", drain=["/bin/true"], undrain=hook)
        said = shop.undo("--pace", "staged", "--wait", code=9)
        assert "undrain fails on a0" in said and "no longer starts" not in said, said
        assert "still drained" in shop.status() and "autonomy fleet describe a0" in shop.status()
        assert "1 of 1 host is down already" in run(shop.cluster, "release", shop.pack("4").path, "--dry-run")
        fault.unlink()
        wait_for("the undrain", lambda: describe(shop.cluster, "prod-3")["outcome"] == "rolled_back")


if __name__ == "__main__":
    main(globals())
