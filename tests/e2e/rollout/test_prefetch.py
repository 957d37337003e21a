"""Once a canary serves, the plan's other hosts download the version ahead of their turn."""
import contextlib
import json
import os
import shutil

from support.edge import Archive, Host, add_file, manifest
from support.harness import Cluster, main, wait_for
from agent.test_edge_fleet import enrol
from external.rivals import NUMBERS
from rollout.test_downloads import count_chunks
from rollout.test_release import describe, pack_rules, release, set_limits, versions
from rollout.test_uploads import pack_large
from support.watchers import ask

FETCHED = "unit fetched ahead of its turn artifact=rules version=2"
SEAL = ""  # in list_files(), since a seal is named by its digest alone


@contextlib.contextmanager
def serving_fleet(*regions, **more):
    """One host in each of these, with version 1."""
    with Cluster(1, **more) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        node = cluster.nodes[0]
        hosts = [stack.enter_context(Host([node.url], name=f"web-{i}", labels={"region": region}, **enrol(cluster, f"web-{i}")))
                 for i, region in enumerate(regions)]
        wait_for("the hosts on record", lambda: len(node.ask("GET", "/v1/hosts").json().get("items", [])) == len(hosts))
        release(cluster, pack_rules(hosts[0], "1"))
        yield cluster, hosts


def release_to_canary(cluster, hosts, archive):
    """In the region eu. It waits for an approval after web-0."""
    settings = cluster.folder / "plan.yaml"
    settings.write_text(json.dumps({"guard": {"approve_after": ["canary"]}}))
    release(cluster, archive, "--labels", "region=eu", "--canary", "web-0", "--file", settings, code=11)
    assert [version == "2" for version in versions(hosts[:2])] == [True, False]


def end_waits(cluster):
    """A changed flag spares the test up to 30 s."""
    ask(cluster.nodes[0], "PUT", f"/v1/flags/f{next(NUMBERS)}/definition", {"type": "bool", "default": True, "safe": False, "reason": "a test"})


def approve(cluster):
    ask(cluster.nodes[0], "POST", "/v1/rollouts/rules-2/stages/canary/gates/approve", {"reason": "a test"})


def roll_back(cluster):
    ask(cluster.nodes[0], "POST", "/v1/rollouts/rules-2/recover", {"strategy": "rollback", "reason": "a test"})
    end_waits(cluster)


def list_files(host, archive):
    return sorted(path.name.removeprefix(archive.sha256) for path in host.artifact("rules").rglob(f"{archive.sha256}*"))


def ask_for_chunk(cluster, name, sha256):
    token = (cluster.folder / f"{name}.token").read_text().split()[0]
    with contextlib.closing(cluster.nodes[0].connect()) as connection:
        connection.request("GET", f"/v1/artifacts/rules/files/{sha256}?prefetch=true", headers={"Authorization": f"Bearer {token}"})
        return connection.getresponse().status


def test_turn_downloads_nothing_and_only_the_scope_fetches():
    with serving_fleet("eu", "eu", "us", "eu", secure=True) as (cluster, hosts):
        waiting, checked = hosts[1], hosts[1].artifact("rules") / "data/checked"
        ask(cluster.nodes[0], "PUT", "/v1/hosts/web-3/pins/rules", {"reason": "a test"})
        archive = Archive(cluster.folder, manifest("rules", "2", check=["check"]),
                          lambda tar: add_file(tar, "check", b'#!/bin/sh\ntouch "$EDGED_DATA/checked"\n', 0o755))
        release_to_canary(cluster, hosts, archive)
        end_waits(cluster)
        wait_for("the unpacked version", lambda: FETCHED in waiting.log())
        assert ".ahead" in list_files(waiting, archive) and not checked.exists() and versions(hosts) == ["2", "1", "1", "1"]
        assert [ask_for_chunk(cluster, f"web-{i}", archive.sha256) for i in (1, 2, 3)] == [200, 403, 403]
        assert ask_for_chunk(cluster, "web-1", "0" * 64) == 403
        chunks = count_chunks(cluster.nodes)
        waiting.kill()
        waiting.start()
        wait_for("its next answer", lambda: waiting.log().count(FETCHED) == 2)
        approve(cluster)
        wait_for("its turn", lambda: versions([waiting]) == ["2"])
        assert checked.exists() and count_chunks(cluster.nodes) == chunks
        assert (waiting.artifact("rules") / "archives" / archive.sha256).exists()
        assert not list_files(hosts[2], archive) + list_files(hosts[3], archive)


def test_it_yields_to_an_offer_and_goes_with_its_plan():
    with serving_fleet("eu", "eu", "us", secure=True, extra="files: {bytes_per_s: 1MiB}\n") as (cluster, hosts):
        archive = pack_large(cluster, "2", 2)
        release_to_canary(cluster, hosts, archive)
        end_waits(cluster)
        wait_for("the download", lambda: list_files(hosts[1], archive))
        wait_for("a chunk", lambda: ask_for_chunk(cluster, "web-1", archive.sha256) == 200)
        artifact = {"name": "rules", "version": "2", "url": f"cluster://{archive.sha256}", "sha256": archive.sha256}
        ask(cluster.nodes[0], "POST", "/v1/rollouts",
            {"plan_id": "us", "artifact": artifact, "publish": True, "stages": [{"stage_id": "all", "target": {"labels": {"region": "us"}}}]})
        wait_for("a refusal", lambda: ask_for_chunk(cluster, "web-1", archive.sha256) == 503)
        wait_for("the offered host", lambda: versions(hosts[2:]) == ["2"])
        roll_back(cluster)
        wait_for("the download to go", lambda: not list_files(hosts[1], archive))
        wait_for("the end of the permission", lambda: ask_for_chunk(cluster, "web-1", archive.sha256) == 403)


def test_short_disk_costs_neither_a_kept_version_nor_the_release():
    with serving_fleet("eu", "eu") as (cluster, hosts):
        short = hosts[1]
        release(cluster, pack_rules(hosts[0], "1.5"))
        set_limits(short, free_bytes=shutil.disk_usage(short.state).free * 3 // 4)
        kept = set(os.listdir(short.artifact("rules") / "versions"))
        archive = pack_large(cluster, "2", 5)
        release_to_canary(cluster, hosts, archive)
        end_waits(cluster)
        wait_for("the failure", lambda: "disk" in short.log().partition("not fetched ahead of its turn")[2])
        assert len(kept) == 2 and set(os.listdir(short.artifact("rules") / "versions")) == kept and not list_files(short, archive)
        approve(cluster)
        wait_for("the release's end", lambda: describe(cluster, "rules-2")["phase"] == "completed")
        assert versions(hosts) == ["2", "2"]


def test_files_that_were_changed_meanwhile_are_unpacked_again():
    with serving_fleet("eu", "eu") as (cluster, hosts):
        archive = Archive(cluster.folder, manifest("rules", "2", check=["check"]), lambda tar: add_file(tar, "check", b"#!/bin/sh\n", 0o755))
        release_to_canary(cluster, hosts, archive)
        end_waits(cluster)
        wait_for("the unpacked version", lambda: FETCHED in hosts[1].log())
        (hosts[1].artifact("rules") / f"versions/{archive.sha256}.ahead/check").write_text("#!/bin/sh\nexit 1\n")
        approve(cluster)
        wait_for("its turn", lambda: versions(hosts) == ["2", "2"])


def test_it_gives_its_room_to_another_artifact():
    def pack_other(version, mebibytes):
        return Archive(cluster.folder, manifest("other", version), lambda tar: add_file(tar, "data", os.urandom(mebibytes << 20)))

    with serving_fleet("eu", "eu") as (cluster, hosts):
        short = hosts[1]
        for version in "12":
            release(cluster, pack_other(version, 1))
        archive, coming = pack_large(cluster, "2", 5), pack_other("3", 1)
        release_to_canary(cluster, hosts, archive)
        end_waits(cluster)
        wait_for("the unpacked version", lambda: FETCHED in short.log())
        assert list_files(short, archive) == [SEAL, ".ahead", ".ahead.part"]
        kept = set(os.listdir(short.artifact("other") / "versions"))
        set_limits(short, free_bytes=shutil.disk_usage(short.state).total)
        release(cluster, coming, "--canary", "web-1", code=8)
        assert "ahead of its turn makes room" in short.log() and list_files(short, archive) == [SEAL]
        assert set(os.listdir(short.artifact("other") / "versions")) == kept
        roll_back(cluster)
        wait_for("the seal to go with its plan", lambda: not list_files(short, archive))


if __name__ == "__main__":
    main(globals())
