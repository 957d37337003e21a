"""Plans of a real control plane, carried out by real agents with real workers."""
import contextlib
import os
import re
import shutil
import tarfile
from collections.abc import Iterator
from typing import Any

from support.edge import Archive, Host, Json, add_file, edgectl, get, manifest
from support.harness import Cluster, cli, cli_env, main, wait_for
from support.live_files import text_of
from support.network import free_port

STAGES = [{"stage_id": "all", "gates": [{"kind": "manual"}]}]


def publish(cluster: Cluster, archive: Archive, previous: str | None, stages: list[dict[str, Any]] | None = None,
            monitor: dict[str, Any] | None = None) -> None:
    artifact = {"name": archive.about["name"], "version": archive.about["version"], "url": f"file://{archive.path}", "sha256": archive.sha256}
    body: dict[str, Any] = {"plan_id": f"p-{archive.about['version']}", "artifact": {**artifact, "previous_version": previous},
                            "stages": stages or STAGES, "monitor": monitor, "publish": True}
    answer = cluster.client().change("POST", "/v1/rollouts", body)
    assert answer.status == 201, answer


def enrol(cluster: Cluster, name: str) -> dict[str, str]:
    """What `autonomy fleet add` writes on a host: its token, and the pin of the authority."""
    if not cluster.security:
        return {}
    script = cli(cli_env(cluster), "fleet", "add", name).stdout
    proof = re.search(r"echo '(\S+ sha256:\S+)' >/etc/autonomy/edged.token", script)
    assert proof, script
    path = cluster.folder / f"{name}.token"
    path.write_text(proof[1] + "\n")
    return {"token_file": str(path)}


def on_record(cluster: Cluster, host: str = "web-0") -> Json:
    """The host's first artifact as the cluster has it; {} until the host has reported one."""
    return next(iter(cluster.wait_leader().ask("GET", f"/v1/hosts/{host}").json().get("artifacts", [])), {})


def wait_doubt(host: Host, words: str) -> None:
    """The log has it first, and then edgectl."""
    wait_for("its doubt", lambda: words in (host.read("/v1/status")["control_plane"]["note"] or ""))
    assert host.wait_logged(words)


@contextlib.contextmanager
def fleet(count: int, **more: Any) -> Iterator[tuple[Cluster, list[Host]]]:
    with Cluster(**more) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        urls = [node.url for node in cluster.nodes]
        names = [f"web-{i}" for i in range(count)]
        hosts = [stack.enter_context(Host(urls[i:] + urls[:i], name=name, **enrol(cluster, name))) for i, name in enumerate(names)]
        wait_for("the hosts on record", lambda: len(cluster.wait_leader().ask("GET", "/v1/hosts").json().get("items", [])) == count)
        yield cluster, hosts


def test_host_with_a_token_of_its_own() -> None:
    """Its agent believes the nodes by the pin that came with the token, and speaks for no other host."""
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        archive = Archive(hosts[0].folder, manifest("tools", "1"))
        publish(cluster, archive, None)
        wait_for("version 1", (hosts[0].artifact("tools") / "current").exists)
        proof = cluster.folder / "web-0.token"
        with Host([cluster.nodes[0].url], name="web-9", token_file=str(proof)) as thief:
            wait_for("the refusal", lambda: "403" in thief.log() or "401" in thief.log())
        wrong = cluster.folder / "wrong.token"
        wrong.write_text(re.sub("sha256:(.)", lambda pin: "sha256:" + ("1" if pin[1] == "0" else "0"), proof.read_text()))
        with Host([cluster.nodes[0].url], name="web-0", token_file=str(wrong)) as stranger:
            wait_doubt(stranger, "isn't the one that this host trusts")
            assert "autonomy fleet add web-0" in edgectl(stranger, "doctor", code=1)
            assert "answered" not in stranger.log(), "the token went to somebody who isn't the pinned one"
        other_name = cluster.nodes[0].url.replace("127.0.0.1", "[::ffff:127.0.0.1]")
        with Host([other_name], name="web-0", ca_file=str(cluster.security.authority)) as misled:
            wait_doubt(misled, "another name")
            assert "set this host's clock, or fix `urls`" in edgectl(misled, "doctor", code=1)


def test_host_follows_new_authorities() -> None:
    """The pin in its token file is the first one's. It knows each next authority by the one before, also when its agent is new."""
    with fleet(1, nodes=1, secure=True) as (cluster, hosts):
        for number in ("1", "2", "3"):
            wait_for("the host's word that it has the last one",
                     lambda: cluster.nodes[0].ask("POST", "/v1/authority", {"reason": "test"}).status == 200)
            wait_for("the node to show it", lambda number=number: cluster.nodes[0].log().count("a new authority holds") == int(number))
            shutil.copy(cluster.nodes[0].folder / "security/authority.pem", cluster.security.authority)
            hosts[0].kill()
            hosts[0].start()
            archive = Archive(hosts[0].folder, manifest("tools", number))
            publish(cluster, archive, None)
            wait_for(f"version {number}", lambda sha256=archive.sha256: (hosts[0].artifact("tools") / "current").resolve().name == sha256)


def test_rollout_reaches_hosts_and_its_rollback_too() -> None:
    with fleet(2) as (cluster, hosts):
        versions = [Archive(hosts[0].folder, manifest("tools", number)) for number in ("1", "2")]

        def on(number: str) -> bool:
            links = [host.artifact("tools") / "current" for host in hosts]
            return all(f'"version": "{number}"' in text_of(link / "artifact.yaml") for link in links)

        publish(cluster, versions[0], None)
        wait_for("version 1 on both", lambda: on("1"))
        publish(cluster, versions[1], "1")
        wait_for("version 2 on both", lambda: on("2"))
        leader = cluster.wait_leader()
        leader.kill()
        answer = cluster.client().change("POST", "/v1/rollouts/p-2/recover", {"reason": "test", "strategy": "rollback"})
        assert answer.status == 200, answer
        wait_for("version 1 on both again", lambda: on("1"))
        leader.start()


def test_version_that_fails_is_told_with_its_last_lines() -> None:
    with fleet(1) as (cluster, hosts):
        port = free_port()
        good, bad = (Archive(hosts[0].folder, manifest("web", number, port, arguments))
                     for number, arguments in (("1", ()), ("2", ("--say=no database", "--sick", "--exit-after=1"))))
        publish(cluster, good, None)
        wait_for("version 1", lambda: get(port).startswith("web 1,"))
        publish(cluster, bad, "1")
        node = wait_for("its failure", lambda: (n := cluster.wait_leader().ask("GET", "/v1/rollouts/p-2/nodes/web-0").json())
                        .get("state") == "failed" and n)
        assert "no database" in node["detail"], node
        wait_for("version 1 again", lambda: get(port).startswith("web 1,"))


def test_version_that_dies_later_stays_in_its_canary() -> None:
    """It comes up, and ends again and again: no other host gets it, and the first one isn't offered it again."""
    with fleet(2) as (cluster, hosts):
        good, bad = (Archive(hosts[0].folder, {**manifest("web", number), "worker": {"command": ["sleep", seconds]}})
                     for number, seconds in (("1", "1000"), ("2", "1.5")))
        publish(cluster, good, None)
        wait_for("version 1", lambda: all((host.artifact("web") / "current").exists() for host in hosts))
        publish(cluster, bad, "1", [{"stage_id": "canary", "target": {"nodes": ["web-0"]}, "gates": [{"kind": "health"}]}, {"stage_id": "all"}])
        leader = cluster.wait_leader()
        wait_for("its failure", lambda: leader.ask("GET", "/v1/rollouts/p-2/nodes/web-0").json().get("state") == "failed")
        wait_for("the way back", lambda: on_record(cluster).get("version") == "1")
        publish(cluster, Archive(hosts[0].folder, manifest("tools", "3")), None)
        wait_for("something else, offered later", lambda: all((host.artifact("tools") / "current").exists() for host in hosts))
        assert hosts[0].log().count("an offer artifact=web version=2") == 1, hosts[0].log()
        assert "artifact=web version=2" not in hosts[1].log()
        assert leader.ask("GET", "/v1/rollouts/p-2").json()["current_stage_id"] == "canary"


def test_changed_file_is_on_record_once() -> None:
    """Somebody changes a file on a host, and once more when it was put back: that is one record, from which alerts are made."""
    with fleet(1) as (cluster, hosts):
        odd = os.fsdecode(b"caf\xe9")  # a name that is no text

        def fill(tar: tarfile.TarFile) -> None:
            add_file(tar, "motd", b"good day")
            add_file(tar, odd, b"au lait")

        archive = Archive(hosts[0].folder, manifest("tools", "1"), fill)
        publish(cluster, archive, None)
        file = hosts[0].artifact("tools") / "current/motd"
        wait_for("version 1", file.exists)

        def told() -> list[dict[str, Any]]:
            answer = cluster.wait_leader().ask("GET", "/v1/audit?event_type=host.file.changed")
            return list(answer.json()["items"])

        wait_for("its record", lambda: on_record(cluster).get("version") == "1")
        hosts[0].wait_verified("tools")
        for path in (file, file.with_name(odd), file):
            before = path.read_text()
            path.write_text("go away")
            edgectl(hosts[0], "doctor", "--repair")
            assert path.read_text() == before
            wait_for("the record", told)
        records = told()
        assert len(records) == 1 and records[0]["resource"] == "web-0", records
        assert records[0]["fields"]["artifact"] == "tools" and "motd" in records[0]["fields"]["detail"], records


def test_change_by_hand_is_on_record_until_somebody_ends_it() -> None:
    """A host leaves its plan's version, and a retry brings it back; it takes a bad version again, and a repeated rollback removes that."""
    with fleet(1) as (cluster, hosts):
        versions = [Archive(hosts[0].folder, manifest("tools", number)) for number in ("1", "2")]

        def wait_on(version: str, by_hand: bool) -> None:
            wait_for(f"version {version}", lambda: [(a["version"], a["state"] == "by_hand") for a in cluster.wait_leader().ask(
                "GET", "/v1/hosts/web-0").json().get("artifacts", [])] == [(version, by_hand)])

        def recover(strategy: str) -> None:
            answer = cluster.client().change("POST", "/v1/rollouts/p-2/recover", {"reason": "test", "strategy": strategy})
            assert answer.status == 200, answer

        for archive, previous in zip(versions, (None, "1")):
            publish(cluster, archive, previous)
            wait_on(archive.about["version"], False)
        edgectl(hosts[0], "revert", "tools")
        wait_on("1", True)
        node = cluster.wait_leader().ask("GET", "/v1/rollouts/p-2/nodes/web-0").json()
        assert (node["state"], node["detail"]) == ("failed", "it was changed on the host"), node
        recover("retry")
        wait_on("2", False)
        recover("rollback")
        wait_on("1", False)
        edgectl(hosts[0], "activate", str(versions[1].path))
        wait_on("2", True)
        recover("rollback")
        wait_on("1", False)
        records = cluster.wait_leader().ask("GET", "/v1/audit?event_type=host.version.changed&order=asc").json()["items"]
        ways = [(r["resource"], r["fields"]["artifact"], r["fields"]["from"], r["fields"]["to"]) for r in records]
        assert ways == [("web-0", "tools", "2", "1"), ("web-0", "tools", "1", "2")], records


if __name__ == "__main__":
    main(globals())
