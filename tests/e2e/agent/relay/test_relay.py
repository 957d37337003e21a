"""Files that a site drops arrive whole at another agent, once, whatever they are called and whoever is at the other end."""
import contextlib
import hashlib
import http.client
import itertools
import json
import os
import random
import resource
import shutil
import socket
import subprocess
import threading
import time

from support.edge import Host, edgectl, steady
from support.harness import BIN, main, wait_for
from support.network import free_port
from support.relay import DIGEST, TOKEN, Endpoint, OddAgent, Site, pair, peer_settings, with_endpoint


def test_file_arrives_and_is_acknowledged() -> None:
    with pair() as (here, there, _):
        here.drop("report.txt", b"all is well\n")
        wait_for("the file", lambda: there.arrived() == {"report.txt": b"all is well\n"})
        here.wait_delivered(1)
        here.wait_outbox()
        assert not here.copies(), "nobody needs the copy any more"


def test_names_with_every_character_stay_in_their_folder() -> None:
    every = bytes(c for c in range(1, 256) if c not in b"/.")
    names = [every[:200], every[150:] + b"...", b"a b", "übung ☃".encode(), b"-rf", b"~", b"a..b", b"x" * 255, b"%2e%2e%2fpasswd", b"\\..\\x"]
    with pair() as (here, there, _):
        for name in names:
            here.drop(name, b"of " + name)
        here.wait_delivered(len(names))
        folder = os.fsencode(there.inbox / "web-1/evidence")
        assert sorted(os.listdir(folder)) == sorted(names)
        for name in names:
            with open(os.path.join(folder, name), "rb") as file:
                assert file.read() == b"of " + name
        assert json.loads(here.relay("status", "--output", "json"))["outbox_trouble"] is None


def test_same_name_replaces_nothing_and_the_same_content_is_a_new_file() -> None:
    with pair() as (here, there, _):
        for content in (b"monday", b"tuesday", b"monday"):
            here.drop("report.txt", content)
            wait_for("the agent to take it", lambda: not (here.state / "outbox/evidence/report.txt").exists())
        here.wait_delivered(3)
        found = there.arrived()
        assert sorted(found.values()) == [b"monday", b"monday", b"tuesday"], found
        assert sorted(found) == ["report.txt", "report~2.txt", "report~3.txt"], found
        assert not here.copies()


def test_file_that_finds_no_room_holds_up_no_other() -> None:
    """The disk has no room for two of them, which take none themselves; and the log says it once."""
    with pair(store_bytes=2**50, priority=["evidence"]) as (here, there, _):
        names = [f"small-{i}" for i in range(30)]
        for name in ("large", "larger"):
            with open(here.state / "outbox/evidence" / name, "wb") as file:
                file.truncate(2**41)
        wait_for("a word of them", lambda: here.status()["outbox_trouble"])
        for name in names:
            here.drop(name, b"small")
        here.wait_delivered(len(names))
        assert sorted(there.arrived()) == sorted(names)
        assert steady(lambda: "large" in here.status()["outbox_trouble"])
        assert here.log().count("a file isn't taken in") < 5, here.log()


def test_file_that_has_no_place_holds_up_no_other() -> None:
    """Something lies at the hub where the folder of one stream should be."""
    with pair() as (here, there, _):
        (there.inbox / "web-1").mkdir()
        (there.inbox / "web-1/blocked").write_text("no folder")
        here.drop("first", b"1", "blocked")
        wait_for("a refusal", lambda: here.queue()["failed"] == 1)
        here.drop("second", b"2")
        wait_for("the other one", lambda: there.arrived() == {"second": b"2"})
        (there.inbox / "web-1/blocked").unlink()
        there.restart()
        here.wait_delivered(2)
        assert there.arrived(stream="blocked") == {"first": b"1"}


def test_what_is_no_finished_file_is_left_alone() -> None:
    with pair() as (here, there, _):
        folder = here.state / "outbox/evidence"
        here.drop("first", b"1")
        here.wait_delivered(1)
        (folder / ".hidden").write_text("still being written")
        (folder / "folder").mkdir()
        (folder / "link").symlink_to("/etc/hostname")
        os.mkfifo(folder / "pipe")
        (here.state / "outbox/no stream").mkdir()
        (here.state / "outbox/no stream/x").write_text("x")
        here.drop("second", b"2")
        here.wait_delivered(2)
        assert sorted(there.arrived()) == ["first", "second"]
        here.wait_outbox("evidence/.hidden", "evidence/link", "evidence/pipe", "no stream/x")
        assert (folder / "folder").is_dir()


def test_file_that_changes_while_it_is_taken_in_arrives_as_it_ends() -> None:
    with pair() as (here, there, _):
        folder = here.state / "outbox/evidence"
        folder.mkdir(parents=True)
        with open(folder / "growing", "wb") as file:
            for _ in range(30):
                file.write(os.urandom(3_000_000))
                file.flush()
        # What was read in a quiet moment is a file of its own; the last state must be among what arrives, whole.
        final = b"the end" * 100_000
        with open(folder / "final", "wb") as file:
            for at in range(0, len(final), 70_000):
                file.write(final[at:at + 70_000])
                file.flush()
        wait_for("the end", lambda: any(path.read_bytes() == final for path in there.inbox.glob("web-1/evidence/final*")))
        here.wait_outbox()


def test_file_is_taken_when_its_writer_is_done() -> None:
    with pair(settle="300ms") as (here, there, _):
        folder = here.state / "outbox/evidence"
        folder.mkdir(parents=True)
        with open(folder / "clip", "wb", buffering=0) as clip:
            for part in (b"the beginning, ", b"a pause, ", b"the end"):
                clip.write(part)
                assert steady((folder / "clip").exists)
        here.wait_delivered(1)
        assert there.arrived() == {"clip": b"the beginning, a pause, the end"}


def test_upload_under_way_stays_until_it_has_its_name() -> None:
    uploads = ["a.part", "b.filepart", "c.tmp", "d.crdownload"]
    with pair() as (here, there, _):
        folder = here.state / "outbox/evidence"
        folder.mkdir(parents=True)
        for name in uploads:
            (folder / name).write_text(name)
        here.drop("first", b"1")
        here.wait_delivered(1)
        assert steady(lambda: all((folder / name).exists() for name in uploads))
        for name in uploads:
            (folder / name).rename(folder / name[0])
        here.wait_delivered(1 + len(uploads))
        assert there.arrived() == {"first": b"1", **{name[0]: name.encode() for name in uploads}}


def test_renamed_file_needs_not_settle() -> None:
    with pair(settle="1h", priority=["evidence"]) as (here, there, _):
        link = here.state / "outbox/evidence/link"
        link.symlink_to("nowhere")
        wait_for("the agent to watch the folder", lambda: here.status()["outbox_trouble"])  # it sees no rename before that
        link.unlink()
        (here.state / "outbox/evidence/written there").write_text("who knows what follows")
        here.drop("renamed", b"whole")
        here.wait_delivered(1)
        assert there.arrived() == {"renamed": b"whole"}
        here.wait_outbox("evidence/written there")


def test_last_state_is_what_an_endpoint_has_in_the_end() -> None:
    """It refuses some on their way, which come again later; others of their name wait for them."""
    requests = itertools.count()

    def answer(_: str) -> int:
        time.sleep(random.random() / 20)
        return 500 if next(requests) % 9 == 4 else 201

    with with_endpoint(answer) as (here, endpoint):
        here.relay("suspend")
        states = [(f"door-{i % 2}", b"open" if i % 4 < 2 else b"closed") for i in range(30)]
        for name, state in states:
            here.drop(name, state)
            wait_for("the agent to take it", lambda: not list((here.state / "outbox/evidence").glob("door-*")))
        here.relay("resume")
        here.wait_delivered(len(states))
        for name in ("door-0", "door-1"):
            assert [content for path, _, content in endpoint.got if path.endswith(name)] == [state for other, state in states if other == name]
        assert len({key for _, key, _ in endpoint.got}) == len(states), "each has a key of its own"


def test_program_sends_a_file_over_the_socket() -> None:
    with pair(store_bytes=100_000) as (here, there, link):
        def put(path: str, content: bytes, *more: str) -> tuple[int, dict[str, str]]:
            run = subprocess.run(["curl", "-s", *more, "-w", "\n%{http_code}", "--unix-socket", str(here.state / "ctl.sock"), "-T", "-",
                                  f"http://edged/v1/relay/segments/{path}"], input=content, capture_output=True, check=True)
            body, _, status = run.stdout.decode().rpartition("\n")
            return int(status), json.loads(body)

        status, answer = put("results/a%20b.txt", b"result")
        assert status == 201 and len(answer["segment_id"]) == 64, answer
        here.wait_delivered(1)
        assert there.arrived(stream="results") == {"a b.txt": b"result"}
        keyed = [put("results/keyed", b"once", "--header", "Idempotency-Key: 17") for _ in range(2)]
        assert keyed[0] == keyed[1] and keyed[0][0] == 201, keyed
        here.wait_delivered(2)
        link.down()
        assert put("results/large", bytes(90_000))[0] == 201
        status, answer = put("results/larger", bytes(20_000))
        assert status == 507 and "store_bytes" in answer["detail"], answer
        here.drop("waits", bytes(20_000))
        wait_for("the reason", lambda: "store_bytes" in (here.status()["outbox_trouble"] or ""))
        assert (here.state / "outbox/evidence/waits").exists(), "nothing is thrown away"
        for path, code in (("results/..%2f..%2fx", 400), ("results/.x", 400), ("results", 400), ("a%20b/x", 400)):
            assert put(path, b"x")[0] == code, path
        link.open = True
        here.wait_delivered(4)
        assert there.arrived()["waits"] == bytes(20_000)


def test_encrypted_with_a_pin_and_refused_without_proof() -> None:
    with pair(hub={"plain": False}) as (here, there, link):
        pin = (there.state / "relay/identity").read_text().split()[1]
        token = here.folder / "relay.token"
        url = f"https://127.0.0.1:{link.port}"
        here.change(peers=[{"name": "hub", "url": url, "token_file": str(token)}])
        here.restart()
        here.drop("secret", b"for the hub")

        def refused(words: str) -> None:
            wait_for(words, lambda: words in (here.status()["peers"][0]["why"] or ""))
            wait_for("the file to wait for its next try", lambda: here.queue()["scheduled"] == 1)
            assert not there.arrived()

        refused("certificate")  # nobody vouches for the hub
        token.write_text(f"{TOKEN} sha256:{'ab' * 32}\n")
        refused("key")  # it isn't the one that was meant
        token.write_text(f"aut_{'6' * 32} {pin}\n")
        refused("it answers 401")
        token.write_text(f"{TOKEN} {pin}\n")
        here.wait_delivered(1)
        assert there.arrived() == {"secret": b"for the hub"}


def test_401_names_the_scheme_which_may_come_in_any_case() -> None:
    with pair() as (_, _, link):
        def ask(proof: str) -> tuple[int, str | None]:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", link.port)) as connection:
                connection.request("GET", "/", headers={"Authorization": proof, "X-Relay-Agent": "0" * 32})
                answer = connection.getresponse()
                return answer.status, answer.headers["WWW-Authenticate"]
        assert ask("") == ask("Bearer wrong") == (401, "Bearer")
        assert ask(f"bearer {TOKEN}") == (404, None)


def test_invitation_says_what_both_sides_write() -> None:
    with pair(hub={"plain": False}) as (here, there, link):
        invitation = json.loads(there.relay("invite", "web-1", "--output", "json"))
        text = there.relay("invite", "web-1")
        assert "relay.token" in text and "accept" in text and "sha256:" in text, text
        there.change(accept={"listen": invitation["listen"], "hosts": {"web-1": invitation["digest"]}})
        there.restart()
        token = here.folder / "relay.token"
        token.write_text(f"{invitation['token']} {invitation['pin']}\n")
        here.change(peers=[{"name": "hub", "url": f"https://127.0.0.1:{link.port}", "token_file": str(token)}])
        here.restart()
        here.drop("x", b"x")
        here.wait_delivered(1)


def test_two_agents_of_one_name_lose_nothing() -> None:
    with pair() as (here, there, link):
        with Site("web-1", peers=[peer_settings(there.folder, link.port)]) as twin:
            for i in range(4):
                here.drop(f"report-{i}", b"mine %d" % i)
                here.wait_delivered(i + 1)
                twin.drop(f"report-{i}", b"mine %d" % i if i % 2 else b"of the twin %d" % i)
                twin.wait_delivered(i + 1)
            assert len(there.arrived()) == 8, there.arrived()
            assert there.wait_logged("two agents send under one name")


def test_damaged_copy_is_a_dead_letter_and_dropping_it_again_mends_it() -> None:
    with pair() as (here, there, link):
        link.down()
        contents = {"flipped": b"a" * 5000, "cut": b"b" * 5000, "gone": b"c" * 5000, "sound": b"d" * 5000}
        for name, content in contents.items():
            here.drop(name, content)
        wait_for("four segments", lambda: here.queue()["scheduled"] == 4)
        for path in here.copies():
            data = path.read_bytes()
            if contents["flipped"] in data:
                path.write_bytes(data.replace(b"aaaa", b"aaab", 1))
            elif contents["cut"] in data:
                path.write_bytes(data[:2000])
            elif contents["gone"] in data:
                path.unlink()
        link.open = True
        wait_for("an end of all", lambda: (q := here.queue())["deadletter"] == 3 and q["acked"] == 1)
        assert there.arrived() == {"sound": contents["sound"]}
        entries = json.loads(here.relay("deadletter", "list", "--output", "json"))["entries"]
        assert sorted(entry["name"] for entry in entries) == ["cut", "flipped", "gone"]
        entry = json.loads(here.relay("deadletter", "inspect", entries[0]["segment_id"], "hub", "--output", "json"))
        assert entry["attempts"][-1]["outcome"] == "segment_missing" and entry["attempts"][-1]["error"], entry
        assert here.log().count("a segment is a dead letter") == 3, "it is told"
        for name in ("flipped", "cut", "gone"):
            here.drop(name, contents[name])
        here.wait_delivered(4)
        assert there.arrived() == contents


def test_segment_that_its_peer_has_had_is_sent_again_anyway() -> None:
    """A second peer, which nobody runs, keeps the content here."""
    with pair() as (here, there, _):
        peers = json.loads(here.config.read_text())["relay"]["peers"]
        here.change(peers=[*peers, {"name": "away", "url": f"http://127.0.0.1:{free_port()}"}])
        here.restart()
        here.drop("report", b"needed again")
        wait_for("the report", lambda: here.queue()["acked"] == 1)
        (there.inbox / "web-1/evidence/report").unlink()
        segment = json.loads(here.relay("deadletter", "list", "--state", "acked", "--output", "json"))["entries"][0]["segment_id"]
        assert "the peer has it" in here.relay("deadletter", "retry", segment, "hub", code=1)
        here.relay("deadletter", "retry", segment, "hub", "--anyway")
        wait_for("the report again", lambda: there.arrived() == {"report": b"needed again"})
        here.relay("deadletter", "force", segment, "away")
        here.relay("deadletter", "purge", segment, "away", "--force")
        assert "drop the file again" in here.relay("deadletter", "retry", segment, "hub", "--anyway", code=1)


def test_damaged_ledger_is_made_anew_and_nothing_comes_twice() -> None:
    with pair() as (here, there, link):
        for i in range(20):
            here.drop(f"early-{i}", b"early %d" % i)
        here.wait_delivered(20)
        link.down()
        for i in range(20):
            here.drop(f"late-{i}", b"late %d" % i)
        here.wait_outbox()
        assert len(here.copies()) == 20
        here.kill()
        tables = sorted((here.state / "relay/ledger").glob("*.log")) + sorted((here.state / "relay/ledger").glob("MANIFEST*"))
        for path in tables:
            data = bytearray(path.read_bytes())
            data[len(data) // 3:len(data) // 3 + 40] = os.urandom(40)
            path.write_bytes(data)
        here.start()
        link.open = True
        wait_for("the late ones", lambda: len(there.arrived()) == 40)
        wait_for("an empty queue", lambda: (q := here.queue())["acked"] == q["total"])
        assert here.wait_logged("is rebuilt")
        assert steady(lambda: len(there.arrived()) == 40)
        assert not here.copies()


def test_endpoint_gets_whole_files_with_a_key() -> None:
    with with_endpoint() as (here, endpoint):
        here.drop("a b/?#%.txt".replace("/", "_"), b"content")
        here.drop("empty", b"")
        here.drop("large", bytes(3_000_000))
        here.wait_delivered(3)
        got = {path: content for path, _, content in endpoint.got}
        assert got == {"/in/evidence/a%20b_%3F%23%25.txt": b"content", "/in/evidence/empty": b"", "/in/evidence/large": bytes(3_000_000)}
        assert len({key for _, key, _ in endpoint.got}) == 3 and all(len(key) == 64 for _, key, _ in endpoint.got)


def test_endpoint_that_refuses_is_slow_to_decide_or_lies() -> None:
    answers = {"never": [422], "often": [500] * 3, "full": [507, 503], "breaks": [None, None]}

    def answer(path: str) -> int | None:
        left = answers.get(path.rpartition("/")[2], [])
        return left.pop(0) if left else 201  # type: ignore[attr-defined, no-any-return]

    with with_endpoint(answer, retries=3, workers=1) as (here, endpoint):
        for name in answers:
            here.drop(name, name.encode())
        wait_for("an end of all", lambda: (q := here.queue())["acked"] == 2 and q["deadletter"] == 2)
        assert sorted(path.rpartition("/")[2] for path, _, _ in endpoint.got) == ["breaks", "full"]
        entries = {e["name"]: e for e in json.loads(here.relay("deadletter", "list", "--output", "json"))["entries"]}
        assert entries["never"]["attempt_count"] >= 1 and entries["often"]["attempt_count"] >= 3
        endpoint.early = True
        here.drop("early", bytes(5_000_000))
        wait_for("a third dead letter", lambda: here.queue()["deadletter"] == 3)
        assert here.wait_logged("acknowledges what it hasn't got")
        assert here.queue()["acked"] == 2, "an answer before the file is no acknowledgement"


def test_peer_that_hangs_holds_up_no_other() -> None:
    """It has more files than all workers take at a time, and each request to it stays open."""
    over = threading.Event()
    hanging, good = Endpoint(lambda _: 201 if over.wait() else None), Endpoint()
    peers = [{**hanging.peer("hanging"), "streams": ["clips"]}, {**good.peer("good"), "streams": ["reports"]}]
    try:
        with Site("web-1", peers=peers, ack_timeout_seconds=600) as here:
            for i in range(80):
                here.drop(f"clip-{i}", b"clip", "clips")
            wait_for("requests that hang", lambda: here.queue()["inflight"] > 0)
            assert steady(lambda: here.queue()["inflight"] > 0), "by now it has all the workers that it may have"
            here.drop("report", b"report", "reports")
            wait_for("the report", lambda: [content for _, _, content in good.got] == [b"report"])
    finally:
        over.set()
        hanging.close()
        good.close()


def test_agent_that_lies_is_full_or_changes_its_mind() -> None:
    odd = OddAgent()
    proof = hashlib.sha256(b"content").digest()[:8]
    odd.taken = [(odd.ARRIVED, bytes(8), 0, ""),            # it can't know the content
                 (odd.LATER, b"", 0, "the disk is full"),   # uses up nothing
                 (odd.LATER, b"", 0, "the disk is full"),
                 (odd.WANTED, b"", 0, ""),                  # it said that it had 3 bytes
                 (odd.ARRIVED, proof, 0, "")]
    odd.asked = [(odd.WANTED, b"", 0, "")] * 3 + [(odd.WANTED, b"", 3, "")]
    try:
        with Site("web-1", workers=1, retries=3, peers=[{"name": "odd", "url": f"http://127.0.0.1:{odd.port}"}]) as here:
            here.drop("x", b"content")
            here.wait_delivered(1)
            segment = json.loads(here.relay("deadletter", "list", "--state", "acked", "--output", "json"))["entries"][0]["segment_id"]
            attempts = json.loads(here.relay("deadletter", "inspect", segment, "odd", "--output", "json"))["attempts"]
            assert [a["outcome"] for a in attempts] == ["failed", "abandoned", "abandoned", "failed", "ack"], attempts
            assert "acknowledges what it hasn't got" in attempts[0]["error"] and "full" in attempts[1]["error"], attempts
            odd.taken = [(odd.NEVER, b"", 0, "not this one")]
            here.drop("y", b"content")
            wait_for("the dead letter", lambda: here.queue()["deadletter"] == 1)
            odd.taken = [(odd.ARRIVED, bytes(8), 0, "")] * 3
            here.drop("z", b"content")
            wait_for("the end of its patience", lambda: here.queue()["deadletter"] == 2)
            assert "couldn't be delivered" in edgectl(here, "doctor", code=1)
    finally:
        odd.close()


def test_port_that_is_taken_is_told_and_tried_again() -> None:
    with pair() as (here, there, link):
        listen = json.loads(there.config.read_text())["relay"]["accept"]["listen"]
        there.stop()
        with socket.create_server(("127.0.0.1", int(listen.rpartition(":")[2]))):
            there.start()
            assert "somebody else" in edgectl(there, "doctor", code=1) or "in use" in edgectl(there, "doctor", code=1)
        here.drop("x", b"x")
        here.wait_delivered(1)


def test_many_files_in_one_folder() -> None:
    """RELAY_FOLDER is how many; 1000000 is what must hold. Memory doesn't grow with them."""
    count = int(os.environ.get("RELAY_FOLDER", "5000"))
    with pair(store_bytes=count * 4) as (here, there, link):
        link.down()
        folder = here.folder / "many"
        folder.mkdir()
        for i in range(count):
            (folder / f"{i}").write_bytes(b"%d" % i)
        (here.state / "outbox").mkdir(exist_ok=True)
        folder.rename(here.state / "outbox/many")
        wait_for("a full store", lambda: here.status()["outbox_trouble"] or here.queue()["scheduled"] == count, 3600)
        link.open = True
        wait_for("all of them", lambda: here.queue()["acked"] == count, 3600)
        assert sum(1 for _ in os.scandir(there.inbox / "web-1/many")) == count
        assert here.process
        peak = next(line for line in open(f"/proc/{here.process.pid}/status") if line.startswith("VmHWM"))
        print(f"# {count} files; memory at most {int(peak.split()[1]) // 1024} MiB")


def test_agent_without_descriptors_waits() -> None:
    """It may open a few files more, or none: nothing is taken for lost, and all arrives once it may again."""
    with pair() as (here, there, link):
        here.drop("first", b"first")
        here.wait_delivered(1)
        assert here.process
        pid, sent = here.process.pid, 1
        soft, hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        for more in range(8):
            link.down()
            for i in range(5):
                here.drop(f"{more}-{i}", b"%d of %d" % (i, more))
            wait_for("the files in the store", lambda: not list((here.state / "outbox/evidence").iterdir()))
            used = max(int(name) for name in os.listdir(f"/proc/{pid}/fd")) + 1
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (used + more, hard))
            link.open = True
            time.sleep(1.2)  # it tries every second
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (soft, hard))
            sent += 5
            here.wait_delivered(sent)
        assert len(there.arrived()) == sent


def test_wrong_settings_are_refused_with_a_sentence() -> None:
    host = {"name": "w", "url": "http://127.0.0.1:1"}
    for relay, words in ({"peers": [{**host, "url": "http://hub.example:1"}]}, "plain: true"), \
            ({"peers": [{**host, "url": "http://127.0.0.1.example:1"}]}, "plain: true"), \
            ({"peers": [host, host]}, "twice"), ({"peers": [{**host, "url": "ftp://x"}]}, "isn't where a peer listens"), \
            ({"accept": {"listen": "127.0.0.1:1", "hosts": {"w": "secret"}}}, "edgectl relay invite"), \
            ({"accept": {"hosts": {"w": DIGEST}}}, "relay.accept.listen"), ({"outbox": "here"}, "whole path"):
        site = Host([], relay=relay)
        run = subprocess.run([str(BIN / "edged"), "--check-config", "--config", str(site.config)],
                             capture_output=True, text=True, check=False)
        assert run.returncode == 1 and words in run.stderr, (relay, run)
        shutil.rmtree(site.folder)


def test_agent_without_a_relay_says_so() -> None:
    with Host([]) as host:
        assert edgectl(host, "relay", "status").startswith("relay: disabled")
        assert "no relay" in edgectl(host, "relay", "resume", code=1)


if __name__ == "__main__":
    main(globals())
