"""Settings and secrets with real agents, security on, and a real Redis. What a worker has is read from its process."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import tarfile
import threading

from attention.test_verdict import dead
from services import redis_shop
from support.edge import Archive, get, steady
from support.harness import ROOT, Cluster, cli, cli_env, main, wait_for
from services.redis_shop import NEW, OLD, PROD, WRONG, environment_of
from fleet.test_adoption import as_printed, offline, wait_differences, wait_followed
from rollout.test_release import fleet, release, run, versions


@contextlib.contextmanager
def watching(look):
    """Yields the set of all that `look` has returned so far."""
    seen, is_over = set(), threading.Event()

    def loop():
        while not is_over.wait(0.02):
            seen.add(look())

    thread = threading.Thread(target=loop)
    thread.start()
    try:
        yield seen
    finally:
        is_over.set()
        thread.join()


def find_holders(shop, password):
    return {number for number, present in enumerate(shop.passwords()) if present == password}


def crash_until_it_returns(shop, number, password, earlier):
    """As in a release, a single exit only begins a host's proof again."""
    def has_returned():
        pids, present = shop.pids()[number], shop.passwords()[number]
        if pids and present == password:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pids[0], signal.SIGKILL)
        return present == earlier

    wait_for("its return", has_returned, 90)


def test_wrong_passwords_reach_one_host_which_returns():
    with redis_shop.shop() as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        first, others = shop.hosts[0], shop.pids()[1:]
        said = shop.set_password(WRONG, code=8, prove="5m")
        assert re.search(r"rolled back.*web-0 failed.*failed \d+ of its first \d+ requests", said, re.S), said
        assert shop.passwords() == [OLD] * 3
        said = shop.set_password(WRONG + "!", code=8, prove="5m")
        assert "the password is malformed" in said and "***PASSWORD***" in said and shop.passwords() == [OLD] * 3, said
        assert "rolled back" in shop.run("fleet", "restarts", "resume", "shop", code=1)
        assert "taken back already" in shop.run("settings", "undo", "shop", *PROD, code=1)

        change = pool.submit(shop.set_password, WRONG, code=8, prove="5m")
        wait_for("the canary", lambda: shop.passwords()[0] == WRONG, 60)
        first.kill()
        first.start()
        change.result()
        assert shop.passwords() == [OLD] * 3 and shop.pids()[1:] == others
        assert not shop.conditions().keys() & {"settings_unfinished", "old_settings"}
        history = shop.read("rollout", "history", "shop")
        assert len(re.findall(r"settings +r\d +rolled_back .* It sets PASSWORD \(secret\)", history)) == 3, history
        assert "rolled back the settings of shop" in shop.read("status", "shop", "-o", "json")


def test_rotation_fails_no_request_and_outlasts_an_undo_of_the_code():
    with redis_shop.shop() as shop:
        release(shop.cluster, shop.pack("2"), "--wait")
        assert shop.change_user(f">{NEW}")
        shop.set_password(NEW)
        assert shop.passwords() == [NEW] * 3 and shop.change_user(f"<{OLD}")
        shop.run("rollout", "undo", "shop", "--yes", "--wait")
        assert versions(shop.hosts, "shop") == ["1"] * 3 and shop.passwords() == [NEW] * 3
        assert shop.answers.keys() == {"200"} and shop.answers["200"] > 500, shop.answers

        workers = shop.pids()
        assert "Nothing was changed" in shop.set_password(NEW) and shop.pids() == workers
        assert "no host there" in shop.run("settings", "set", "shop", "--labels", "env=prd", "POOL=1", code=1)
        for _ in range(2):  # Redis no longer takes the old one
            assert "rolled back" in shop.run("settings", "undo", "shop", *PROD, code=8) and shop.passwords() == [NEW] * 3


def test_right_password_completes_after_the_old_one_was_revoked():
    with redis_shop.shop() as shop:
        assert shop.change_user(f"<{OLD}", f">{NEW}")
        wait_for("the outage", lambda: "failing" in shop.conditions(), 120)
        shop.set_password(NEW)
        assert shop.passwords() == [NEW] * 3 and all(get(port) for port in shop.ports)


def test_later_failure_waits_for_a_person_and_undo_returns_the_others():
    with redis_shop.shop() as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert shop.change_user(f">{NEW}")
        change = pool.submit(shop.set_password, NEW, code=9, prove="6s")
        wait_for("the second host", lambda: shop.passwords()[1] == NEW, 90)
        assert "--despite settings" in release(shop.cluster, shop.pack("2"), code=1)
        crash_until_it_returns(shop, 1, NEW, OLD)
        change.result()
        assert shop.passwords() == [NEW, OLD, OLD]
        status = shop.read("status")
        assert "fleet restarts resume shop" in status and "unfinished" in shop.run("settings", "apply", "shop", *PROD, code=1), status
        assert "sets PASSWORD" in shop.run("settings", "set", "shop", *PROD, "POOL=5", code=1)
        untouched = shop.pids()[1:]
        as_printed(shop.cluster, re.search(r"autonomy settings undo .*", status)[0] + " --prove 1s")
        assert shop.passwords() == [OLD] * 3 and shop.pids()[1:] == untouched and "settings_unfinished" not in shop.conditions()
        assert "--despite withdrawn" in shop.set_password(NEW, code=1) and shop.passwords() == [OLD] * 3


def test_file_that_settings_have_replaced_can_be_deleted():
    with fleet(1, nodes=1) as (cluster, (host,)):
        file = cluster.folder / "app.env"
        file.write_text(f"KEY={OLD}\nPOOL=1\n")

        def pack(version):
            worker = {"command": ["sh", "-c", 'echo "key $KEY"; exec sleep 900'], "environment_file": str(file),
                      "probe": {"command": ["printenv", "POOL"], "every": "300ms"}}
            return Archive(cluster.folder, {"name": "app", "version": version, "check": ["printenv", "POOL"], "worker": worker})

        def read_logs():
            return cli(cli_env(cluster), "logs", "app", check=False).stdout
        release(cluster, pack("1"), "--wait", prove="1s")
        run(cluster, "settings", "set", "app", "POOL=2", "--prove", "1s")
        file.unlink()
        os.kill(host.wait_well("app")["worker"]["pid"], signal.SIGKILL)
        wait_for("the name that is lacking", lambda: "it gave KEY, which the settings lack" in read_logs())
        assert "key ***KEY***" in read_logs() and OLD not in read_logs()

        file.write_text(f"KEY={OLD}\nPOOL=1\n")
        host.wait_well("app")
        run(cluster, "settings", "set", "app", "KEY=new", "--plain", "KEY", "--prove", "1s")
        file.unlink()
        release(cluster, pack("2"), "--wait", prove="1s")
        assert versions([host], "app") == ["2"] and {("KEY", "new"), ("POOL", "2")} <= environment_of(host).items()
        assert "key new" in read_logs()


def test_freeze_stops_a_change_but_no_undo():
    with redis_shop.shop(2) as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert shop.change_user(f">{NEW}")
        change = pool.submit(shop.set_password, NEW, code=9, prove="6s")
        wait_for("the canary", lambda: shop.passwords()[0] == NEW, 90)
        shop.run("kill-switch", "activate", "DISABLE_NEW")
        assert "DISABLE_NEW freezes it" in change.result() and shop.passwords() == [NEW, OLD]
        shop.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        assert shop.passwords() == [OLD] * 2
        shop.set_password(NEW, "--despite", "DISABLE_NEW,withdrawn")
        assert shop.passwords() == [NEW] * 2


def test_required_policy_holds_for_settings():
    with redis_shop.shop(2) as shop:
        assert shop.change_user(f">{NEW}")
        shop.run("artifact", "policy", "set", "shop", *PROD, "--required", "--prove", "1h")
        assert "requires a proof of 3600 s" in shop.set_password(NEW, code=1) and shop.passwords() == [OLD] * 2
        shop.set_password(NEW, "--despite", "policy")
        assert shop.passwords() == [NEW] * 2


def test_broken_host_vetoes_nothing_and_a_repeated_undo_continues():
    with redis_shop.shop() as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert shop.change_user(f">{NEW}")
        broken = pathlib.Path(environment_of(shop.hosts[0])["EDGED_DATA"], "broken")
        broken.touch()
        os.kill(shop.pids()[0][0], signal.SIGKILL)
        wait_for("its crashes", lambda: "this host's disk is broken" in shop.read("logs", "shop") and not get(shop.ports[0]))
        assert "2 restarted, 0 failed, 1 skipped" in shop.set_password(NEW) and shop.passwords()[1:] == [NEW] * 2
        broken.unlink()
        wait_for("its recovery", lambda: get(shop.ports[0]), 120)
        shop.run("settings", "apply", "shop", *PROD, "--prove", "1s")  # its worker may have started before it heard of the change
        assert shop.passwords() == [NEW] * 3

        undo = pool.submit(shop.run, "settings", "undo", "shop", *PROD, "--prove", "6s", code=9)
        first = wait_for("the first host", lambda: find_holders(shop, OLD))  # one that has just crashed isn't chosen
        assert "on its way already" in shop.run("settings", "undo", "shop", *PROD, "--wait", "1s", code=11)
        (later,) = wait_for("a later host", lambda: find_holders(shop, OLD) - first - {0}, 90)  # its crashes would excuse host 0
        crash_until_it_returns(shop, later, OLD, NEW)
        undo.result()
        assert "continues" in shop.run("settings", "undo", "shop", *PROD, "--prove", "1s") and shop.passwords() == [OLD] * 3


def test_drain_hook_that_the_settings_break_stops_no_undo_and_no_fix():
    with redis_shop.shop() as shop:
        def set_token(token, *words, code=0):
            said = shop.run("settings", "set", "shop", *PROD, f"BALANCER={token}", "--prove", "1s", *words, code=code)
            return said, {environment_of(host).get("BALANCER") for host in shop.hosts}

        release(shop.cluster, shop.pack("2", drain=["sh", "-c", 'test "$BALANCER" != gone']), *PROD, "--wait")
        assert set_token("gone")[1] == {"gone"}
        shop.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        assert not any("BALANCER" in environment_of(host) for host in shop.hosts)
        set_token("gone", "--despite", "withdrawn")
        said, tokens = set_token("new", code=8)
        assert "`drain` hook" in said and tokens == {"gone"}, said
        assert "drian is no check" in set_token("new", "--despite", "drian", code=1)[0]
        assert set_token("new", "--despite", "drain")[1] == {"new"}


def test_host_that_was_passed_keeps_what_works_and_a_drained_one_shows_no_secret():
    with redis_shop.shop() as shop:
        assert shop.change_user(f">{NEW}")
        small = pathlib.Path(environment_of(shop.hosts[1])["EDGED_DATA"], "small")
        small.touch()
        shop.run("fleet", "drain", "web-2", "--wait")
        shop.set_password(NEW)
        stored = shop.hosts[2].artifact("shop") / "settings"
        wait_for("the drained host to have it", lambda: find_markers(stored, NEW))
        shop.run("settings", "set", "shop", *PROD, "POOL=900", "--prove", "1s", code=9)
        shop.run("fleet", "restarts", "resume", "shop")
        assert "web-1" in wait_for("its refusal", lambda: shop.conditions().get("lack_settings"), 90)
        worker = shop.pids()[1]
        os.kill(worker[0], signal.SIGKILL)
        wait_for("the next worker", lambda: shop.pids()[1] not in ([], worker) and get(shop.ports[1]))
        assert "POOL" not in environment_of(shop.hosts[1])
        wait_for("the drained host to drop the old one", lambda: not find_markers(stored, OLD) and find_markers(stored, NEW))
        assert "marker" not in shop.read("logs", "shop") and "***PASSWORD***" in shop.read("logs", "shop", "--host", "web-2", "-n", "200")
        small.unlink()
        shop.run("settings", "apply", "shop", *PROD, "--prove", "1s")
        assert environment_of(shop.hosts[1])["POOL"] == "900"
        wait_for("a clean status", lambda: not shop.conditions().keys() & {"lack_settings", "old_settings"})


def test_beside_a_rollback_one_host_is_out_at_most():
    with redis_shop.shop(4, release_words=("--one-per", "shard")) as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        release(shop.cluster, shop.pack("2"), "--one-per", "shard", "--wait")
        assert shop.change_user(f">{NEW}")
        known = len(shop.outages())
        undo = pool.submit(shop.run, "rollout", "undo", "shop", "--yes", "--wait")
        wait_for("the first host to go back", lambda: "1" in versions(shop.hosts, "shop"))
        done = cli(cli_env(shop.cluster), "settings", "set", "shop", *PROD, "POOL=20", "--prove", "1s", "--reason", "r",
                   check=False, timeout_s=240)
        undo.result()
        seen = shop.outages()[known:]
        assert done.returncode in (0, 8, 9), done  # a host that gets another version during its turn fails that turn
        assert max(map(len, seen)) == 1 and set().union(*seen) == {0, 1, 2, 3}, seen
        assert shop.answers.keys() == {"200"}, shop.answers
        assert versions(shop.hosts, "shop") == ["1"] * 4


def test_new_drained_absent_and_crashing_workers_get_the_right_revision():
    with redis_shop.shop(4) as shop:
        assert shop.change_user(f">{NEW}")
        shop.run("fleet", "drain", "web-1", "--wait")
        shop.hosts[2].stop()
        wait_for("its silence", lambda: shop.cluster.wait_leader().ask("GET", "/v1/hosts/web-2").json()["silent_since"], 120)
        assert "2 restarted, 0 failed, 2 skipped" in shop.set_password(NEW)
        with watching(lambda: (shop.passwords()[1], *shop.passwords()[4:])) as seen:
            shop.run("fleet", "undrain", "web-1", "--wait")
            shop.add_host("web-4").wait_well("shop")
        assert OLD not in {password for look in seen for password in look} and shop.passwords() == [NEW, NEW, OLD, NEW, NEW], seen

        others = shop.pids()
        shop.hosts[2].start()
        wait_for("its late turn", lambda: shop.passwords() == [NEW] * 5 and get(shop.ports[2]))
        shop.run("settings", "apply", "shop", *PROD, "--prove", "1s")
        assert [one != other for one, other in zip(shop.pids(), others)] == [False, False, True, False, False]
        os.kill(others[0][0], signal.SIGKILL)
        wait_for("the next worker", lambda: shop.pids()[0] not in ([], others[0]) and shop.passwords()[0] == NEW)


def test_unchanged_revision_adds_few_bytes_and_no_entry():
    """SETTINGS_HOSTS=10000 plays a large fleet."""
    count = int(os.environ.get("SETTINGS_HOSTS", "200"))
    with Cluster(1) as cluster, contextlib.closing(cluster.wait_leader().connect()) as connection:
        def sync(number, artifact, **told):
            report = json.dumps({"agent_version": "0.7.0", "takes_staged": True, "labels": {"env": "prod"},
                                 "artifacts": [{"name": artifact, "version": "1", **told}]})
            connection.request("POST", f"/v1/hosts/h{number}/sync", report, cluster.nodes[0].headers(**{"Content-Type": "application/json"}))
            text = connection.getresponse().read()
            return json.loads(text), len(report) + len(text)

        cli(cli_env(cluster), "settings", "set", "shop", *PROD, "LARGE=" + "x" * 16000, "--despite", "empty", "--reason", "a test")
        for number in range(count):
            sync(number, "shop")
        for number in range(count):
            revision = wait_for("its revision", lambda number=number: sync(number, "shop")[0].get("settings"))[0]["revision"]
            sync(number, "shop", revision=revision)
        sync("none", "shed")
        wait_for("the reports to be stored", lambda: cluster.nodes[0].ask("GET", "/v1/hosts/hnone").status == 200)
        first, plain_bytes = sync("none", "shed")
        added = [sync(number, "shop", revision=revision)[1] - plain_bytes for number in range(count)]
        entries = sync("none", "shed")[0]["index"] - first["index"]
        print(f"# {count} hosts: {max(added)} more bytes, {entries} entries")
        assert max(added) <= 50 and entries == 0


def find_markers(folder, marker="marker-"):
    """The files that have it. An agent may delete a file or a folder meanwhile, so callers must not read them again."""
    found = []
    for path in (pathlib.Path(parent, name) for parent, _, names in os.walk(folder) for name in names):
        with contextlib.suppress(FileNotFoundError):
            content = path.read_bytes() if path.is_file() else b""
            found += [path] * (marker.encode() in content or marker.encode().hex().encode() in content)
    return found


def test_secrets_stay_on_their_own_hosts():
    with redis_shop.shop(2, nodes=3) as shop:
        cluster = shop.cluster
        with watching(lambda: any(b"marker-" in line for line in command_lines())) as seen:
            shop.set_password(WRONG + "!", code=8)
        backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
        cli(cli_env(cluster), "support-bundle", "generate", "--output", str(cluster.folder / "bundle.tar.gz"))
        with tarfile.open(cluster.folder / "bundle.tar.gz") as bundle:
            bundle.extractall(cluster.folder / "bundle")
        views = [shop.read(*words.split()) for words in ("logs shop", "logs shop --previous", "audit query", "settings show shop -o json",
                                                         "settings history shop", "fleet describe web-0", "fleet restarts describe shop")]
        assert "***PASSWORD***" in views[0] and "marker" not in "".join(views + [host.log() for host in shop.hosts]), views
        assert seen == {False} and find_markers(cluster.folder) == [] == find_markers(pathlib.Path(backup["path"]))
        assert {path.stat().st_mode & 0o777 for path in find_markers(shop.hosts[0].artifact("shop") / "settings")} == {0o600}

        claimant = shop.add_host("staging-1", is_fixed=False)
        assert "fleet label staging-1 env=prod" in wait_for("its name in the status", lambda: shop.conditions().get("lack_settings"))
        assert steady(lambda: not claimant.processes() and not find_markers(claimant.state), 3)
        report = {"agent_version": "0.7.0", "takes_staged": True, "labels": {"env": "prod"}, "artifacts": [{"name": "shop", "version": "1"}]}
        claimant.stop()
        for name in "staging-1", "web-0":  # with an admin's token
            assert b"marker" not in cluster.wait_leader().ask("POST", f"/v1/hosts/{name}/sync", report).body
        shop.run("fleet", "remove", "staging-1", "--yes")

        moved = shop.hosts[1]
        assert "PASSWORD of shop" in shop.run("fleet", "label", "web-1", "env=staging", code=1) and find_markers(moved.state)
        shop.run("fleet", "drain", "web-1", "--wait")
        assert "PASSWORD of shop" in shop.run("fleet", "label", "web-1", "env=staging")
        with watching(lambda: environment_of(moved).get("PASSWORD")) as seen:
            shop.run("fleet", "undrain", "web-1")
            wait_for("its return", lambda: not (moved.state / "maintenance").exists())
            assert steady(lambda: not find_markers(moved.state), 3)
        assert seen == {None}


def command_lines():
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            yield path.read_bytes()


def back_up(cluster):
    backup = json.loads(cli(cli_env(cluster), "backup", "create", "--output", "json").stdout)
    return shutil.copytree(backup["path"], cluster.folder / backup["backup_id"])


def restore_and_adopt(shop, copy):
    node = shop.cluster.nodes[0]
    node.stop()
    offline(node, "backup", "restore", copy, "--confirm")
    node.start()
    wait_for("the hosts that are ahead", lambda: shop.conditions().keys() & {"ahead", "foreign"})
    wait_differences(shop.cluster, len(shop.hosts))
    shop.run("fleet", "adopt")
    wait_followed(shop.cluster)


def test_restore_revives_no_change_that_was_taken_back():
    """The agents stand still until the backup is made. A later backup would know the canary's arrival, and roll back at its return."""
    def is_running():
        return any(row["phase"] == "running" for row in shop.cluster.wait_leader().ask("GET", "/v1/restarts").json()["items"])

    with redis_shop.shop(2) as shop, concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert shop.change_user(f">{NEW}")
        with contextlib.ExitStack() as frozen:
            for host in shop.hosts:
                frozen.enter_context(dead(host))
            pool.submit(shop.set_password, NEW, prove="8s")
            wait_for("the change", is_running)
            copy = back_up(shop.cluster)
        wait_for("the canary", lambda: NEW in shop.passwords(), 90)
        shop.run("settings", "undo", "shop", *PROD, "--prove", "1s")
        restore_and_adopt(shop, copy)
        assert "restored from a backup" in shop.conditions()["settings_unfinished"] and steady(lambda: shop.passwords() == [OLD] * 2)
        shop.run("fleet", "restarts", "resume", "shop")
        wait_for("the change's end", lambda: shop.passwords() == [NEW] * 2, 120)


def test_host_whose_label_is_lost_gets_no_other_secret():
    def move(environment):
        shop.run("fleet", "drain", "web-1", "--wait")
        shop.run("fleet", "label", "web-1", f"env={environment}")
        shop.run("fleet", "undrain", "web-1")
        wait_for("its worker", lambda: environment_of(shop.hosts[1]))

    with redis_shop.shop(2) as shop:
        shop.run("settings", "set", "shop", "--labels", "env=staging", "PASSWORD=staging", "--despite", "empty")
        copy = back_up(shop.cluster)
        move("staging")
        wait_for("staging's settings", lambda: shop.passwords() == [OLD, "staging"])
        restore_and_adopt(shop, copy)
        assert "labels that were lost" in shop.conditions()["lack_settings"]
        assert steady(lambda: not find_markers(shop.hosts[1].artifact("shop") / "settings"))
        move("prod")
        wait_for("production's settings", lambda: shop.passwords() == [OLD] * 2)
        assert "lack_settings" not in shop.conditions()


def test_drained_host_is_told_its_new_version_and_takes_no_migration_along():
    with redis_shop.shop(2) as shop:
        shop.run("fleet", "drain", "web-1", "--wait")
        shop.run("fleet", "label", "web-1", "env=staging")
        shop.run("fleet", "undrain", "web-1")
        for version, more, code, text in (("2", {}, 0, "shop goes from 2 to 1"), ("3", {"no_rollback": True}, 1, "would take shop 3 along")):
            worker = {"command": ["/bin/sleep", "600"]}
            release(shop.cluster, Archive(shop.cluster.folder, {"name": "shop", "version": version, "worker": worker, **more}),
                    "--labels", "env=staging", "--wait")
            shop.run("fleet", "drain", "web-1", "--wait")
            said = shop.run("fleet", "label", "web-1", "env=prod", "--dry-run", code=code)
            assert text in said, said
            shop.run("fleet", "undrain", "web-1", "--wait")


def test_older_backup_serves_a_new_host_after_a_renewal():
    with redis_shop.shop(2) as shop:
        cluster, node = shop.cluster, shop.cluster.nodes[0]
        copy = back_up(cluster)
        assert shop.change_user(f">{NEW}")
        shop.set_password(NEW)
        told = shop.run("access", "renew-authority")
        assert "Put a copy of its authority.key" in told and "earlier key" not in told, told
        shown = node.folder / "security/authority.pem"
        wait_for("the new authority", lambda: shown.read_text() != cluster.security.authority.read_text())
        shutil.copy(shown, cluster.security.authority)
        before = shop.pids()
        restore_and_adopt(shop, copy)
        shop.add_host("web-2").wait_well("shop")
        assert shop.passwords() == [NEW, NEW, OLD] and get(shop.ports[2]) and shop.pids()[:2] == before
        assert "keeps settings that the cluster has lost" in shop.conditions()["lack_settings"]
        assert "--despite adopted" in shop.set_password(NEW, code=1)
        shop.set_password(NEW, "--despite", "adopted")
        assert shop.passwords() == [NEW] * 3 and "lack_settings" not in shop.conditions()


def test_values_arrive_unchanged_and_bad_ones_change_nothing():
    with redis_shop.shop(1) as shop:
        folder, before = shop.cluster.folder, shop.pids()
        for name, content in ("nul", b"a\0b"), ("binary", b"\xff\xfe"), ("large", b"x" * 16385), ("full", b"x" * 16384), ("empty", b"\n"):
            (folder / name).write_bytes(content)
        (folder / "many").write_text("".join(f"K{number}=1\n" for number in range(200)))
        for words, code, reason in ((["--secret", f"A=@{folder}/nul"], 2, "NUL"), (["--secret", f"A=@{folder}/binary"], 2, "UTF-8"),
                                    (["--secret", f"A=@{folder}/large"], 2, "16 KiB"), (["--secret", f"A=@{folder}/empty"], 2, "empty"),
                                    (["--secret", f"A=@{folder}/full", "--secret", f"B=@{folder}/full"], 2, "32 KiB"),
                                    (["--from-file", f"{folder}/many"], 1, "201 settings"), (["--secret", "A=hunter2"], 2, "standard input"),
                                    (["1A=1"], 2, "no name"), (["EDGED_DATA=/"], 2, "no name"), (["A=1", "A=2"], 2, "twice"),
                                    ([], 2, "say what"),
                                    (["--unset", "NOTHING"], 1, "no setting"), (["PASSWORD=open", "--plain", "PASSWORD"], 1, "is a secret")):
            said = shop.run("settings", "set", "shop", *PROD, *words, code=code)
            assert reason in said and "hunter2" not in said, said
        assert "same label keys" in shop.run("settings", "set", "shop", "A=1", "--labels", "shard=a", code=1)
        assert shop.pids() == before and len(shop.read("settings", "history", "shop").splitlines()) == 2
        odd = "line \"one\"\n  'two' $HOME \\ \té€😀\n"
        (folder / "odd").write_text(odd)
        (folder / "env").write_bytes("\ufeff# moved over\r\nPOOL = 20\r\nQUOTED='a b'\r\nNOTHING=\r\n".encode())
        shop.run("settings", "set", "shop", *PROD, f"PLAIN={odd}", "--secret", f"ODD=@{folder}/odd", "--secret", f"FULL=@{folder}/full",
                 "--from-file", f"{folder}/env", "--plain", "POOL", "--prove", "1s")
        expected = {"PLAIN": odd, "ODD": odd, "FULL": "x" * 16384, "POOL": "20", "QUOTED": "a b", "NOTHING": "", "PASSWORD": OLD}
        assert expected.items() <= environment_of(shop.hosts[0]).items()
        (scope,) = json.loads(shop.read("settings", "show", "shop", "-o", "json"))["scopes"]
        assert {row["name"]: row["value"] for row in scope["values"]} == {**dict.fromkeys(expected), "PLAIN": odd, "POOL": "20"}
    with Cluster(1, secure=False) as cluster:
        done = cli(cli_env(cluster), "settings", "set", "shop", "--secret", "A", "--reason", "r", stdin="x", check=False)
        assert done.returncode == 1 and "security: on" in done.stderr, done


def test_host_with_trusted_keys_takes_only_listed_names():
    with redis_shop.shop(1) as shop:
        host, before = shop.hosts[0], shop.pids()
        key = json.loads(shop.read("artifact", "keygen", str(shop.cluster.folder / "release.key"), "-o", "json"))["public_key"]
        host.stop()
        host.config.write_text(json.dumps({**json.loads(host.config.read_text()), "trusted_keys": [key],
                                           "settings_names": ["PASSWORD", "SHOP_*"]}))
        host.start()
        said = shop.run("settings", "set", "shop", *PROD, "LD_PRELOAD=/tmp/x.so", code=8)
        assert "LD_PRELOAD isn't among the settings_names" in said and shop.pids() == before, said
        shop.run("settings", "set", "shop", *PROD, "SHOP_POOL=2", "--prove", "1s")
        assert environment_of(host)["SHOP_POOL"] == "2"


def test_the_page_as_printed():
    with redis_shop.shop(2) as shop:
        (shop.cluster.folder / "url.txt").write_text("redis://shop:s3cret@10.0.0.10\n")
        (shop.cluster.folder / "shop.env").write_text("POOL=10\nAPI_KEY=abcdef123\n")
        for block in re.findall(r"^```sh\n(.*?)^```$", (ROOT / "docs/settings.md").read_text(), re.M | re.S):
            as_printed(shop.cluster, block)
        assert [environment_of(host)["API_KEY"] for host in shop.hosts] == ["abcdef123"] * 2


if __name__ == "__main__":
    main(globals())
