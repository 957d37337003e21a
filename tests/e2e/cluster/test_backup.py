"""Backups of real nodes: what is damaged is found, what is restored is what was backed up, and a crash anywhere leaves one or the other."""
import hashlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import uuid

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for

# A busy disk takes its time for a copy that is read back: longer than the 5 s that a request has by itself.
PATIENT = {"X-Autonomy-Timeout-Ms": "60000"}
FLAG = {"type": "string", "default": "d", "safe": "s", "reason": "backup"}


def act(node, method, path, body, **headers):
    """Asks with patience, and again under the same key while the outcome is unknown or nobody leads."""
    headers = {"Idempotency-Key": uuid.uuid4().hex, **PATIENT, **headers}
    return wait_for(f"an answer to {method} {path}",
                    lambda: (a := node.ask(method, path, body, headers, timeout_s=90)) and a.status not in (503, 504) and a)


def define(node, key, description=""):
    answer = act(node, "PUT", f"/v1/flags/{key}/definition", {**FLAG, "description": description})
    assert answer.status in (200, 201), answer


def has(node, key):
    return node.ask("GET", f"/v1/flags/{key}?consistency=stale").status == 200


def offline(*arguments):
    """autonomyd backup ..., which needs no cluster."""
    return subprocess.run([str(BIN / "autonomyd"), "backup", *map(str, arguments)], capture_output=True, text=True, timeout=60,
                          check=False, env=dict(os.environ, ASAN_OPTIONS="detect_leaks=1"))


def create(node, **headers):
    answer = act(node, "POST", "/v1/ha/backups", {"reason": "trial"}, **headers)
    assert answer.status == 201, answer
    backup = answer.json()
    assert backup["status"] == "verified" and len(backup["checksum"]) == 64 and backup["path"].startswith("/"), backup
    return backup


def records(node, event):
    return node.ask("GET", f"/v1/audit?event_type={event}&consistency=stale").json()["items"]


def trail_is_whole(node):
    verdict = node.ask("GET", "/v1/audit/verify").json()
    assert verdict["valid"], verdict
    lines = [json.loads(line) for path in sorted((node.data / "audit").iterdir()) for line in path.read_text().splitlines()]
    assert [r["seq"] for r in lines] == list(range(1, len(lines) + 1)), "the mirror has a gap"


def test_a_backup_under_load_is_whole_and_any_node_knows_it():
    with Cluster(3) as cluster:
        leader = cluster.wait_leader()
        term = leader.status()["term"]
        followers = [n for n in cluster.nodes if n is not leader]
        over = threading.Event()
        written = []

        def write():
            while not over.is_set():
                key = f"k{len(written) % 1000}"  # a cluster has room for 4,096 flags
                define(leader, key, str(len(written)))
                written.append(key)

        writer = threading.Thread(target=write)
        writer.start()
        wait_for("some writes", lambda: len(written) > 20)
        before = len(written)
        try:
            backup = create(followers[0], **{"Idempotency-Key": "once"})
        finally:
            over.set()
            writer.join()
        assert create(followers[1], **{"Idempotency-Key": "once"})["backup_id"] == backup["backup_id"]
        maker = next(n for n in cluster.nodes if n.name == backup["node"])
        assert maker is leader or cluster.wait_leader().status()["term"] > term, "the leader makes it"
        assert backup["index"] > before and pathlib.Path(backup["path"]).parent == maker.data / "backups", backup
        for node in cluster.nodes:
            rows = wait_for("the backup on record", lambda n=node: n.ask("GET", "/v1/ha/backups").json()["items"])
            assert [r["backup_id"] for r in rows] == [backup["backup_id"]], rows
            checked = act(node, "POST", f"/v1/ha/backups/{backup['backup_id']}/verify", {})
            assert checked.status == 200 and checked.json()["status"] == "verified", checked
            assert checked.json()["checksum"] == backup["checksum"] and checked.json()["bytes"] > 0, checked
            assert node.ask("POST", "/v1/ha/backups/none/verify", {}).status == 404
        assert [r["resource"] for r in records(leader, "ha.backup.created")] == [backup["backup_id"]]
        refused = leader.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/restore", {})
        assert refused.status == 409 and refused.json()["code"] == "has_members", refused


def flip(path):
    data = bytearray(path.read_bytes())
    data[random.randrange(len(data))] ^= 1 << random.randrange(8)
    path.write_bytes(data)


def test_a_request_id_that_is_remembered_for_something_else_costs_no_backup():
    """As that of yesterday's backup is, for a moment."""
    with Cluster(1) as cluster:
        node, key = cluster.nodes[0], {"Idempotency-Key": "daily"}
        assert node.ask("PUT", "/v1/flags/k/definition", FLAG, key).status == 201
        made = create(node, **key)
        assert [r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]] == [made["backup_id"]]
        assert create(node, **key)["backup_id"] == made["backup_id"]


def test_a_backup_that_two_leaders_made_is_answered_with_the_one_on_record():
    """A leader hangs while it makes it, and its successor is asked under the same key."""
    with Cluster(3, extra="election_timeout_ms: 300\n") as cluster:
        for i in range(60):
            assert cluster.client().change("PUT", f"/v1/flags/k{i}/definition", {**FLAG, "description": "x" * 900}).status == 201

        def hang_in_the_middle():
            """The two answers; None when it was over too early."""
            old, key, answers = cluster.wait_leader(), uuid.uuid4().hex, []
            making = old.data / "backups" / f".making-{old.name}"
            thread = threading.Thread(target=lambda: answers.append(create(old, **{"Idempotency-Key": key})))
            thread.start()
            while thread.is_alive() and not making.exists():
                time.sleep(0.001)
            old.kill(signal.SIGSTOP)
            try:
                in_time = making.exists()
                other = in_time and create(cluster.wait_leader(other_than=old), **{"Idempotency-Key": key})
            finally:
                old.kill(signal.SIGCONT)
            thread.join()
            return in_time and (answers[0], other)

        first, second = wait_for("a leader that hangs in the middle", hang_in_the_middle)
        assert first["backup_id"] == second["backup_id"] and first["node"] == second["node"], (first, second)


def test_a_backup_whose_host_is_down_is_no_matter_of_leadership():
    with Cluster(3) as cluster:
        backup = create(cluster.nodes[0])
        maker = next(n for n in cluster.nodes if n.name == backup["node"])
        maker.kill()
        other = cluster.wait_leader(other_than=maker)
        silent = other.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/verify", {}, {"X-Autonomy-Timeout-Ms": "1000"})
        assert silent.status == 409 and silent.json()["code"] == "node_silent", silent
        assert silent.json()["detail"].startswith(f"{maker.name} has this backup and doesn't answer"), silent


def test_every_damage_is_found():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for i in range(20):
            define(node, f"k{i}")
        backup = create(node)
        path = pathlib.Path(backup["path"])
        whole = cluster.folder / "whole"
        shutil.copytree(path, whole)
        manifest = path / "manifest.json"

        def damages():
            for file in sorted(p for p in path.rglob("*") if p.is_file()):
                if file.stat().st_size > 0:
                    yield f"a flipped bit in {file.name}", lambda f=file: flip(f)
                if file.parent.name == "state":
                    yield f"no {file.name}", file.unlink
            yield "a cut manifest", lambda: manifest.write_bytes(manifest.read_bytes()[:-100])
            yield "a longer manifest", lambda: manifest.write_bytes(manifest.read_bytes() + b"\n")
            yield "a stranger's file", lambda: (path / "state" / "000099.log").write_bytes(b"")

        for what, damage in list(damages()):
            damage()
            found = offline("verify", path)
            assert found.returncode == 1 and str(path) in found.stderr, (what, found)
            shutil.rmtree(path)
            shutil.copytree(whole, path)
        assert offline("verify", path).returncode == 0
        flip(next((path / "state").glob("*.sst")))
        answer = act(node, "POST", f"/v1/ha/backups/{backup['backup_id']}/verify", {}).json()
        assert answer["status"] == "damaged" and ".sst" in answer["detail"], answer
        row = f"/v1/ha/backups/{backup['backup_id']}"
        wait_for("the list to say so", lambda: node.ask("GET", row).json()["status"] == "damaged")
        assert ".sst" in records(node, "ha.backup.checked")[0]["reason"]
        restored = act(node, "POST", row + "/restore", {"reason": "trial"})
        assert restored.status == 409 and has(node, "k19"), restored
        cluster.wait_leader()


def test_a_check_that_outlasts_its_request_answers_the_next_one():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        backup = create(node)
        manifest = pathlib.Path(backup["path"]) / "manifest.json"
        text = manifest.read_bytes()
        manifest.unlink()
        os.mkfifo(manifest)  # the check waits for what is in it; a second one would wait for ever

        def verify(key):
            return node.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/verify", {},
                            {"Idempotency-Key": key, "X-Autonomy-Timeout-Ms": "500"})

        wait_for("a check that has begun in time", lambda: verify("long").status == 504)
        other = verify("other")
        assert other.status == 503 and "under way" in other.json()["detail"], other
        with open(manifest, "wb") as pipe:
            pipe.write(text)
        verdict = wait_for("the verdict", lambda: (a := verify("long")).status == 200 and a.json())
        assert verdict["status"] == "verified", verdict


def test_a_single_node_goes_back_to_its_backup():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        define(node, "before")
        backup = create(node)
        define(node, "after")
        old = node.status()["cluster_id"]
        answer = node.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/restore", {"reason": "a bad migration"}, PATIENT, 90)
        assert answer.status == 200 and answer.json()["from_cluster"] == old, answer
        wait_for("a new cluster", lambda: (s := node.status()) and s["write_ready"] and s["cluster_id"] != old)
        assert has(node, "before") and not has(node, "after")
        define(node, "again")
        restored = wait_for("the record of it", lambda: records(node, "ha.backup.restored"))
        assert (restored[0]["actor"], restored[0]["reason"]) == ("tester@example.com", "a bad migration"), restored
        wait_for("the note to be gone", lambda: not (node.data / "restored").exists())
        kept = list(node.data.glob("replaced-*"))
        assert len(kept) == 1 and (kept[0] / "log").is_dir() and (kept[0] / "audit").is_dir(), kept
        rows = wait_for("the backup itself on record again", lambda: node.ask("GET", "/v1/ha/backups").json()["items"])
        assert rows[0]["backup_id"] == backup["backup_id"], rows
        trail_is_whole(node)
        assert node.stop() == 0


def test_a_node_that_starts_again_hears_a_signal():
    """After a restore a node starts again within its process. A signal comes at several moments of that."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        backup = create(node)
        for moment in range(4):
            assert act(node, "POST", f"/v1/ha/backups/{backup['backup_id']}/restore", {"reason": "trial"}).status == 200
            time.sleep(0.04 * moment)
            node.process.send_signal(signal.SIGTERM)
            assert node.process.wait(30) in (0, -signal.SIGTERM), node.log()[-2000:]
            node.start()
            cluster.wait_ready()


def test_a_restore_that_is_repeated_happens_once():
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster)
        define(node, "before")
        backup, other = create(node), create(node)
        restore = ("ha", "backup", "restore", backup["backup_id"], "--request-id", "once")
        cli(env, *restore, "--confirm")
        new = cluster.wait_leader().status()["cluster_id"]
        define(node, "since")
        again = cli(env, *restore, "--confirm")
        assert "restored before" in again.stdout and has(node, "since") and node.status()["cluster_id"] == new, again
        reused = cli(env, "ha", "backup", "restore", other["backup_id"], "--request-id", "once", "--confirm", check=False)
        assert reused.returncode == 1 and backup["backup_id"] in reused.stderr and has(node, "since"), reused
        for _ in range(2):
            cli(env, *restore, "--new-cluster", str(cluster.folder / "beside"))


def test_a_node_that_joins_during_a_restore_keeps_its_cluster():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        define(node, "before")
        backup = create(node)
        define(node, "after")
        old = node.status()["cluster_id"]
        manifest = pathlib.Path(backup["path"]) / "manifest.json"
        text = manifest.read_bytes()
        manifest.unlink()
        os.mkfifo(manifest)  # the restore waits for what is in it
        answers = []
        thread = threading.Thread(target=lambda: answers.append(
            node.ask("POST", f"/v1/ha/backups/{backup['backup_id']}/restore", {"reason": "r"}, PATIENT, 120)))
        thread.start()
        with open(manifest, "wb") as pipe:  # opens when the restore reads
            cluster.grow()
            cluster.wait_ready()
            pipe.write(text)
        thread.join()
        wait_for("the copy to be taken back", lambda: "another node has joined meanwhile" in node.log())
        assert answers[0].status in (409, 503, 504), answers  # the latter when its time was over before
        assert not list(node.data.glob(".restore-*")) and not list(node.data.glob("replaced-*"))
        assert cluster.wait_ready().status()["cluster_id"] == old and has(node, "after")


def test_the_command_line_asks_for_confirm_and_waits_for_the_new_cluster():
    with Cluster(1) as cluster:
        node, env = cluster.nodes[0], cli_env(cluster, AUTONOMY_TIMEOUT="30s")
        define(node, "before")
        made = json.loads(cli(env, "ha", "backup", "create", "--reason", "trial", "--output", "json").stdout)
        assert {"backup_id", "status", "checksum", "path", "index"} <= set(made) and made["status"] == "verified", made
        assert made["backup_id"] in cli(env, "ha", "backup", "list").stdout
        assert "verified" in cli(env, "backup", "verify", made["backup_id"]).stdout
        define(node, "after")
        old = node.status()["cluster_id"]
        refused = cli(env, "ha", "backup", "restore", made["backup_id"], check=False)  # AUTONOMY_ASSUME_YES is set
        assert refused.returncode == 1 and "--confirm" in refused.stderr and has(node, "after"), refused
        assert node.status()["cluster_id"] == old
        restored = cli(env, "ha", "backup", "restore", made["backup_id"], "--confirm")
        assert "Backup restored" in restored.stdout and made["backup_id"] in restored.stdout, restored
        assert node.status()["cluster_id"] != old and has(node, "before") and not has(node, "after")
        flip(next(pathlib.Path(made["path"]).rglob("*.sst")))
        damaged = cli(env, "backup", "verify", made["backup_id"], check=False)
        assert damaged.returncode == 1 and "damaged" in damaged.stdout and ".sst" in damaged.stderr, damaged


def test_a_stopped_cluster_is_restored_and_its_old_members_are_refused():
    with Cluster(3) as cluster:
        first, second, third = cluster.nodes
        define(first, "before")
        backup = create(first)
        define(first, "after")
        old = first.status()["cluster_id"]
        held = offline("restore", backup["path"], "--config", first.config, "--confirm")
        assert held.returncode == 3 and "lock" in held.stderr, held
        first.stop()
        alone = first.folder / "alone.yaml"  # without join:
        alone.write_text(first.config.read_text().split("join:")[0])
        for config in (first.config, alone):
            beside = offline("restore", backup["path"], "--config", config, "--confirm")
            assert beside.returncode == 1 and "refused: n" in beside.stderr and not list(first.data.glob("replaced-*")), beside
        for node in (second, third):
            node.stop()
        refused = offline("restore", backup["path"], "--config", first.config)
        assert refused.returncode == 1 and "--confirm" in refused.stderr and not list(first.data.glob("replaced-*")), refused
        done = offline("restore", backup["path"], "--config", first.config, "--confirm", "--operator", "me", "--reason", "lost")
        assert done.returncode == 0 and "replaced-" in done.stdout, done
        first.start()
        wait_for("a new cluster", lambda: (s := first.status()) and s["write_ready"] and s["cluster_id"] != old)
        assert has(first, "before") and not has(first, "after")
        second.start()  # with what it had
        line = wait_for("the old member to hear that it is a stranger",
                        lambda: next((l for l in second.log().splitlines() if "two clusters meet" in l), None))
        assert old in line, line
        assert [m["name"] for m in first.status()["members"]] == ["n1"], first.status()
        second.kill()
        shutil.rmtree(second.data)
        second.start()
        wait_for("it joins with an empty folder",
                 lambda: {m["name"] for m in (first.status() or {"members": []})["members"] if m["role"] == "voter"} == {"n1", "n2"})
        wait_for("the state there, too", lambda: has(second, "before"))
        assert not has(second, "after")
        trail_is_whole(first)


def test_a_restored_state_that_is_damaged_founds_no_empty_cluster():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        define(node, "before")
        backup = create(node)
        node.stop()

        def restore():
            done = offline("restore", backup["path"], "--config", node.config, "--confirm")
            assert done.returncode == 0, done

        for damage in (lambda state: shutil.rmtree(state), lambda state: flip(next(state.glob("MANIFEST-*")))):
            restore()
            damage(node.data / "state.0")
            for _ in range(2):  # the second start finds an empty store
                run = subprocess.run([str(BIN / "autonomyd"), "--config", str(node.config)], capture_output=True, text=True,
                                     timeout=60, check=False)
                assert run.returncode not in (0, 70) and "Restore the backup again" in run.stderr + run.stdout, run
        restore()
        node.start()
        cluster.log_in_again()
        assert has(node, "before")


def test_a_new_cluster_begins_beside_the_old_one():
    with Cluster(2) as cluster:  # the second node's place is taken by the new cluster
        first, second = cluster.nodes
        define(first, "before")
        backup = create(first)
        beside = cluster.folder / "beside"
        body = {"reason": "a look at yesterday", "new_cluster": str(beside)}
        path = f"/v1/ha/backups/{backup['backup_id']}/restore"
        answer = second.ask("POST", path, body, PATIENT, 90)
        assert answer.status == 200 and answer.json()["path"] == str(beside), answer
        again = act(first, "POST", path, body)
        assert again.status == 409 and "already exists" in again.json()["detail"], again
        assert first.ask("POST", path, {**body, "new_cluster": "relative"}).status == 422
        define(first, "after")
        other = Cluster(1, folder=cluster.folder / "other")
        node = other.nodes[0]
        node.config.write_text(node.config.read_text().replace(str(node.data), str(beside)))
        node.data = beside
        with other:
            assert has(node, "before") and not has(node, "after")
            assert node.status()["cluster_id"] != first.status()["cluster_id"]
            define(node, "own")
        assert has(first, "after") and not has(first, "own")


def folders(node):
    return sorted(p.name for p in (node.data / "backups").iterdir()) if (node.data / "backups").exists() else []


def kill_in_the_middle(node, path, body, sight):
    """Asks for it, and kills the node as soon as `sight` exists, or when it is over."""
    thread = threading.Thread(target=lambda: ignore_errors(lambda: node.ask("POST", path, body, timeout_s=20)))
    thread.start()
    while thread.is_alive() and not sight.exists():
        time.sleep(0.001)
    node.kill()
    thread.join()


def test_a_crash_in_the_middle_of_a_backup_leaves_none_or_a_whole_one():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for i in range(60):
            define(node, f"k{i}", "x" * 900)
        create(node)
        making = node.data / "backups" / ".making-n1"

        def crash(sight):
            """Whether it was in time."""
            kill_in_the_middle(node, "/v1/ha/backups", {}, sight)
            in_time = making.exists()
            for name in folders(node):
                if not name.startswith("."):
                    assert offline("verify", node.data / "backups" / name).returncode == 0, name
            node.start()
            cluster.wait_leader()
            wait_for("what was left to be swept, and the rest on record",
                     lambda: folders(node) == sorted(r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]))
            return in_time

        for sight in (making, making / "state" / "CURRENT"):
            wait_for(f"a crash at {sight}", lambda sight=sight: crash(sight))
        for sight in (making / "manifest.json", making / "none"):
            crash(sight)


def ignore_errors(work):
    try:
        work()
    except Exception:  # pylint: disable=broad-except
        pass


def test_a_crash_in_the_middle_of_a_restore_leaves_the_old_state_or_the_new_one():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for i in range(60):
            define(node, f"k{i}", "x" * 900)
        backup = create(node)
        data = node.data
        outcomes = set()
        for sight in (data / ".restore-making", data / ".restore-making" / "state.0" / "CURRENT", data / ".restore-ready",
                      data / ".restore-moving", data / "none"):
            define(node, "after")
            old, kept = node.status()["cluster_id"], len(list(data.glob("replaced-*")))
            kill_in_the_middle(node, f"/v1/ha/backups/{backup['backup_id']}/restore", {}, sight)
            staged = ((data / ".restore-ready").exists() or (data / ".restore-moving").exists()
                      or len(list(data.glob("replaced-*"))) > kept)
            node.start()
            cluster.wait_leader()
            new = node.status()["cluster_id"] != old
            assert new == staged and has(node, "k59") and has(node, "after") != new, (sight, new, staged)
            outcomes.add(new)
            trail_is_whole(node)
        assert outcomes == {True, False}, outcomes


def test_the_schedule_makes_them_and_keeps_the_newest():
    with Cluster(1, extra="backup:\n  every: 1s\n  keep: 2\n") as cluster:
        node = cluster.nodes[0]
        made = set()

        def enough():
            made.update(r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"])
            return len(made) >= 4

        wait_for("four backups", enough)
        wait_for("two to be left", lambda: len([n for n in folders(node) if n[0] != "."]) <= 2)
        assert records(node, "ha.backup.removed"), "none was removed"
        rows = node.ask("GET", "/v1/ha/backups").json()["items"]
        assert rows and all(r["scheduled"] for r in rows), rows
        text = node.ask("GET", "/metrics").body.decode()
        assert re.search(r"^autonomy_backup_newest_time_seconds [1-9]", text, re.M), text


def test_the_schedule_removes_only_what_it_made_in_this_cluster():
    with tempfile.TemporaryDirectory(prefix="autonomy-e2e-") as shared:
        def there():
            return {path.parent.name for path in pathlib.Path(shared).glob("[0-9]*/manifest.json")}

        extra = f"backup:\n  dir: {shared}\n  every: 1s\n  keep: 1\n"
        with Cluster(1, extra=extra):
            wait_for("a backup of another cluster", there)
        others = there()
        with Cluster(1, extra=extra) as cluster:
            node = cluster.nodes[0]
            made = {create(node)["backup_id"] for _ in range(3)}
            gone = {r["resource"] for r in wait_for("the schedule to remove one", lambda: records(node, "ha.backup.removed"))}
            assert made | others <= there() and not gone & (made | others), (made, others, gone, there())
            rows = {r["backup_id"]: r["scheduled"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]}
            assert not any(rows[i] for i in made) and all(rows[i] for i in others), rows
            listed = cli(cli_env(cluster), "ha", "backup", "list").stdout.splitlines()
            assert "SCHEDULED" in listed[0] and all("false" in line for line in listed if line.split()[0] in made), listed
            text = offline("list", shared).stdout
            assert text.count("on request") == 3 and "by the schedule" in text, text


def copy_as(backup, name, created_at=None):
    """A copy beside it; with created_at one that another clock made."""
    path = pathlib.Path(backup["path"])
    shutil.copytree(path, path.parent / name)
    if created_at:
        manifest = json.loads((path / "manifest.json").read_text())
        del manifest["checksum"]
        manifest.update(backup_id=name, created_at=created_at)
        manifest["checksum"] = hashlib.sha256(json.dumps(manifest, indent=2, sort_keys=True).encode()).hexdigest()
        (path.parent / name / "manifest.json").write_text(json.dumps(manifest, indent=2, sort_keys=True))


def test_what_somebody_renamed_is_never_removed():
    with Cluster(1, extra="backup:\n  every: 1s\n  keep: 1\n") as cluster:
        node = cluster.nodes[0]
        wait_for("a scheduled one", lambda: node.ask("GET", "/v1/ha/backups").json()["items"])
        node.stop()  # else the schedule may remove it while it is copied
        first = {"backup_id": (name := max(folders(node))), "path": str(node.data / "backups" / name)}
        copy_as(first, first["backup_id"] + "-before-upgrade")
        copy_as(first, "0-before-upgrade")
        node.start()
        cluster.wait_leader()
        wait_for("the schedule to remove three", lambda: len(records(node, "ha.backup.removed")) >= 3)
        assert {first["backup_id"] + "-before-upgrade", "0-before-upgrade"} <= set(folders(node)), folders(node)
        node.stop()
        node.start()
        cluster.wait_leader()
        wait_for("the node to look", lambda: "renamed, and not put on record" in node.log())
        assert all(pathlib.Path(r["path"]).name == r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"])


def test_a_clock_that_was_ahead_costs_no_backup():
    with Cluster(1, extra="backup:\n  every: 24h\n  keep: 2\n") as cluster:
        node = cluster.nodes[0]

        def rows():
            return {r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]}

        first = wait_for("a scheduled one", lambda: node.ask("GET", "/v1/ha/backups").json()["items"])[0]
        node.stop()
        ahead = {f"2099010{day}T000000Z-1" for day in (1, 2)}
        for name in ahead:
            copy_as(first, name, f"{name[:4]}-{name[4:6]}-{name[6:8]}T00:00:00.000Z")
        node.start()
        cluster.wait_leader()
        wait_for("those from the future on record", lambda: ahead <= rows())
        time.sleep(2.5)  # the schedule looks every second
        assert rows() == ahead | {first["backup_id"]} and not records(node, "ha.backup.removed"), rows()


def test_what_the_cluster_cannot_take_keeps_nothing_waiting():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        first = create(node)
        node.stop()
        copy_as(first, "odd", "yesterday")
        node.start()
        cluster.wait_leader()
        wait_for("the log to say so", lambda: "the cluster can't take it" in node.log())
        create(node)
        for name, text in (("--reason", "x" * 1025), ("--operator", "x" * 257)):
            refused = offline("restore", first["path"], "--new-cluster", cluster.folder / "beside", name, text)
            assert refused.returncode == 2 and "at most" in refused.stderr and not (cluster.folder / "beside").exists(), refused


def test_a_disk_that_is_not_mounted_takes_no_backup_off_the_record():
    with tempfile.TemporaryDirectory(prefix="autonomy-e2e-") as mounts:
        folder, away = pathlib.Path(mounts) / "backups", pathlib.Path(mounts) / "away"
        folder.mkdir()
        with Cluster(1, extra=f"backup:\n  dir: {folder}\n") as cluster:
            node = cluster.nodes[0]
            made = [create(node)["backup_id"] for _ in range(2)]
            node.stop()
            folder.rename(away)
            node.start()
            cluster.wait_leader()
            wait_for("the warning", lambda: "is their disk mounted?" in node.log())
            refused = act(node, "POST", "/v1/ha/backups", {"reason": "trial"})
            assert refused.status == 409 and refused.json()["code"] == "backup_dir_missing" and not folder.exists(), refused
            folder.touch()  # who may do everything can't write into a file, either
            refused = act(node, "POST", "/v1/ha/backups", {"reason": "trial"})
            assert refused.status == 409 and refused.json()["code"] == "folder_not_writable", refused
            folder.unlink()
            away.rename(folder)
            create(node)
            nowhere = act(node, "POST", f"/v1/ha/backups/{made[0]}/restore", {"new_cluster": f"{mounts}/none/beside"})
            assert nowhere.status == 409 and nowhere.json()["code"] == "folder_not_writable", nowhere
            rows = [r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]]
            assert set(made) < set(rows) and not records(node, "ha.backup.removed"), (made, rows)


def test_a_backup_that_somebody_deleted_leaves_the_list_and_the_record_says_so():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        lost, kept = create(node), create(node)
        node.stop()
        shutil.rmtree(lost["path"])
        node.start()
        cluster.wait_leader()
        record = wait_for("the record", lambda: records(node, "ha.backup.removed"))[0]
        assert record["resource"] == lost["backup_id"] and "doesn't exist" in record["reason"], record
        assert [r["backup_id"] for r in node.ask("GET", "/v1/ha/backups").json()["items"]] == [kept["backup_id"]]


if __name__ == "__main__":
    main(globals())
