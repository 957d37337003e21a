"""HTTP endpoints as sites have them: signed URLs, passwords, S3, redirects, pauses, refusals with a reason, and quotas."""
import base64
import contextlib
import dataclasses
import email.message
import hashlib
import hmac
import http.server
import json
import os
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

from support.edge import edgectl, steady
from support.examples import check_output, shown_examples
from support.harness import BIN, main, wait_for
from support.relay import Json, Site

SECRET = "s3cr3t-word"


@dataclasses.dataclass
class Put:
    path: str
    headers: email.message.Message
    at: float
    content: bytes | None = None  # None: it was answered before it was sent


@dataclasses.dataclass
class Answer:
    status: int = 201
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    body: bytes = b""


class Server(http.server.ThreadingHTTPServer):
    """Answers each PUT as `decide` says from its head; a refusal comes before the content if the sender asks first."""
    daemon_threads = True

    def __init__(self, decide: Callable[[Put], Answer] = lambda _: Answer()) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.decide = decide
        self.puts: list[Put] = []
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """Connections are broken off."""

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Server

    def log_message(self, *_: object) -> None:  # pylint: disable=arguments-differ
        pass

    def handle_expect_100(self) -> bool:
        return True  # do_PUT says it

    def reply(self, answer: Answer) -> None:
        self.send_response(answer.status)
        for name, value in {**answer.headers, "Content-Length": str(len(answer.body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer.body)

    def do_HEAD(self) -> None:  # pylint: disable=invalid-name
        self.reply(Answer(403))  # who may write often may not read

    def do_PUT(self) -> None:  # pylint: disable=invalid-name
        put = Put(self.path, self.headers, time.monotonic())
        answer = self.server.decide(put)
        if self.headers["Expect"] and answer.status >= 300:
            self.close_connection = True
        else:
            if self.headers["Expect"]:
                super().handle_expect_100()
            put.content = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.puts.append(put)
        self.reply(answer)


@contextlib.contextmanager
def sending_to(url: str, files: dict[str, str] | None = None, peer: Json | None = None, **relay: Any) -> Iterator[Site]:
    """`files`: settings of the peer that name a file, and what is in it."""
    site = Site("web-1")
    for setting, text in (files or {}).items():
        (site.folder / setting).write_text(text)
    site.change(peers=[{"name": "archive", "type": "http", "url": url, **(peer or {}),
                        **{setting: str(site.folder / setting) for setting in files or {}}}], **relay)
    with site:
        yield site
        for shown in (site.log(), site.relay("status", "--output", "json"), site.relay("deadletter", "list", "--output", "json")):
            assert SECRET not in shown, shown


def peer_of(site: Site) -> Json:
    peer: Json = site.status()["peers"][0]
    return peer


def reasons(site: Site, state: str = "deadletter") -> dict[str, str]:
    return {entry["name"]: entry["why"]
            for entry in json.loads(site.relay("deadletter", "list", "--state", state, "--output", "json"))["entries"]}


def test_signed_url_headers_password_and_the_time_of_the_file() -> None:
    files = {"headers_file": f"\ufeff# of the site\r\nX-Api-Key: {SECRET}\r\n\r\nx-ms-blob-type: BlockBlob  \r\n",
             "password_file": f"ann:{SECRET}\r\n"}
    with Server() as server, sending_to(f"{server.url}/in/?sv=2&sig={SECRET}%3D", files) as site:
        folder = site.state / "outbox/evidence"
        folder.mkdir(parents=True)
        (folder / ".fresh").write_bytes(b"old")
        os.utime(folder / ".fresh", (1_000_000_000, 1_000_000_000))
        (folder / ".fresh").rename(folder / "a b?.jpg")
        site.wait_delivered(1)
        put, = server.puts
        assert put.path == f"/in/evidence/a%20b%3F.jpg?sv=2&sig={SECRET}%3D" and put.content == b"old", put
        assert put.headers["X-Api-Key"] == SECRET and put.headers["x-ms-blob-type"] == "BlockBlob", put.headers
        assert put.headers["Authorization"] == "Basic " + base64.b64encode(f"ann:{SECRET}".encode()).decode()
        assert put.headers["Last-Modified"] == "Sun, 09 Sep 2001 01:46:40 GMT", put.headers


def test_proof_that_has_ended_is_named_and_renewed_without_a_restart() -> None:
    def decide(put: Put) -> Answer:
        return Answer() if put.path.endswith("?sig=new") else Answer(403, body=b'<?xml version="1.0"?>\n<Error><Code>Expired</Code></Error>')
    with Server(decide) as server, sending_to(server.url, {"query_file": f"https://elsewhere.example/in?sig={SECRET}\n"}) as site:
        site.drop("report", b"content")
        wait_for("the refusal", lambda: (peer := peer_of(site))["denied"] and peer["why"] == "it answers 403: Expired")
        assert "archive doesn't let this host in" in edgectl(site, "doctor", code=1)
        (site.folder / "query_file").unlink()
        wait_for("the missing file", lambda: site.relay("resume") and "query_file" in (peer_of(site)["why"] or ""))
        (site.folder / "query_file").write_text("?sig=new")
        site.relay("resume")
        site.wait_delivered(1)
        wait_for("a peer that is well", lambda: not peer_of(site)["denied"])


def s3_signature(put: Put, secret: str) -> str:
    """As Amazon's documents describe it."""
    fields = dict(part.strip().split("=", 1) for part in put.headers["Authorization"].removeprefix("AWS4-HMAC-SHA256 ").split(","))
    scope = fields["Credential"].split("/", 1)[1]
    names = sorted(fields["SignedHeaders"].split(";"))
    assert {name.lower() for name in put.headers if name.lower().startswith("x-amz-")} | {"host"} <= set(names), names
    headers = "".join(f"{name}:{put.headers[name]}\n" for name in names)
    path = urllib.parse.quote(urllib.parse.unquote_to_bytes(put.path))
    request = "\n".join(["PUT", path, "", headers, ";".join(names), put.headers["x-amz-content-sha256"]])
    key = f"AWS4{secret}".encode()
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{put.headers['x-amz-date']}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def test_s3_gets_a_signature_over_the_content_also_where_it_redirects() -> None:
    with Server() as there, Server(lambda put: Answer(307, {"Location": there.url + put.path})) as first, \
            sending_to(f"{first.url}/bucket", {"password_file": f"KEY7:{SECRET}/+\n"}, {"s3_region": "eu-central-1"}) as site:
        site.drop("größe 1+1.bin", os.urandom(300_000))
        site.drop("empty", b"")
        site.wait_delivered(2)
        for put in first.puts + there.puts:
            proof = put.headers["Authorization"]
            assert "Credential=KEY7/" in proof and "/eu-central-1/s3/" in proof and proof.endswith(s3_signature(put, f"{SECRET}/+")), put.headers
        assert all(put.content is not None and put.headers["x-amz-content-sha256"] == hashlib.sha256(put.content).hexdigest()
                   for put in there.puts)
        assert len(there.puts) == 2


def s3_error(status: int, code: str) -> Answer:
    return Answer(status, body=f'<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>{code}</Code></Error>'.encode())


def test_s3_with_kms_object_lock_and_a_session_token_that_expires() -> None:
    """One refusal would make a dead letter. The large file is refused before it is sent, the empty one after."""
    def decide(put: Put) -> Answer:
        if not put.headers["Authorization"].endswith(s3_signature(put, SECRET)):
            return s3_error(403, "SignatureDoesNotMatch")
        return Answer(200) if put.headers["x-amz-security-token"] == "renewed" else s3_error(400, "ExpiredToken")
    headers = "x-amz-server-side-encryption: aws:kms\nx-amz-server-side-encryption-aws-kms-key-id: alias/reports\nx-amz-security-token: "
    contents = {"empty": b"", "large": os.urandom(300_000)}
    files = {"password_file": "KEY7:wrong", "headers_file": headers + SECRET}
    with Server(decide) as server, sending_to(f"{server.url}/bucket/site=web-1", files, {"s3_region": "eu-central-1"}, retries=1) as site:
        def wait_denied(why: str) -> None:
            wait_for(why, lambda: (peer := peer_of(site))["denied"] and peer["why"] == f"it answers {why}")
        for name, content in contents.items():
            site.drop(name, content)
        wait_denied("403: SignatureDoesNotMatch")
        (site.folder / "password_file").write_text(f"KEY7:{SECRET}")
        site.relay("resume")
        wait_denied("400: ExpiredToken")
        (site.folder / "headers_file").write_text(headers + "renewed")
        site.relay("resume")
        site.wait_delivered(2)
        stored = {put.path: (put.content, put.headers["Content-MD5"]) for put in server.puts if put.headers["x-amz-security-token"] == "renewed"}
        assert stored == {f"/bucket/site%3Dweb-1/evidence/{name}": (content, base64.b64encode(hashlib.md5(content).digest()).decode())
                          for name, content in contents.items()}, list(stored)


def test_redirects_keep_the_file_and_give_no_secret_away() -> None:
    with Server() as other:
        def decide(put: Put) -> Answer:
            places = {"near": (308, "/moved"), "far": (307, f"{other.url}/far?sig={SECRET}"), "login": (302, f"/login?back={SECRET}"),
                      "circle": (307, put.path)}
            status, place = places.get(put.path.rsplit("/", 1)[1], (201, ""))
            return Answer(status, {"Location": place} if place else {})
        with Server(decide) as server, sending_to(server.url, {"token_file": SECRET, "headers_file": f"X-Api-Key: {SECRET}"}, retries=1) as site:
            for name in ("near", "far", "login", "circle"):
                site.drop(name, name.encode())
            wait_for("all four", lambda: (queue := site.queue())["acked"] == 2 and queue["deadletter"] == 2)
            moved, = (put for put in server.puts if put.path == "/moved")
            assert moved.content == b"near" and moved.headers["X-Api-Key"] == SECRET and moved.headers["Authorization"] == f"Bearer {SECRET}"
            far, = other.puts
            assert far.content == b"far" and SECRET not in str(far.headers), far.headers
            assert reasons(site)["login"] == f"it answers 302, a redirect that isn't followed: {server.url}/login"
            assert sum(put.path.endswith("/circle") for put in server.puts) == 4


def test_redirect_needs_room_in_the_quota_for_one_copy() -> None:
    with Server(lambda put: Answer() if put.path == "/moved" else Answer(307, {"Location": "/moved"})) as server, \
            sending_to(server.url, daily_quota_bytes=150_000) as site:
        site.drop("report", bytes(100_000))
        site.wait_delivered(1)
        bandwidth = json.loads(site.relay("config", "get", "--output", "json"))["bandwidth"]
        assert (len(server.puts), bandwidth["daily_used_bytes"], bandwidth["daily_wasted_bytes"]) == (2, 100_000, 100_000), bandwidth


def test_refusal_that_quotes_a_secret_is_cut_and_ends_with_its_file() -> None:
    with Server(lambda put: Answer(403, body=f"no route for PUT {put.path}".encode())) as server, \
            sending_to(f"{server.url}?sig={SECRET}") as site:
        site.drop("a", b"content")
        wait_for("the refusal", lambda: peer_of(site)["why"] == "it answers 403: no route for PUT /evidence/a?sig=...")
        site.relay("suspend")
        entry = wait_for("the file",
                         lambda: json.loads(site.relay("deadletter", "list", "--state", "scheduled", "--output", "json"))["entries"])[0]
        site.relay("deadletter", "force", entry["segment_id"], "archive")
        site.relay("resume")
        wait_for("an end of the refusal", lambda: not peer_of(site)["denied"])


def test_pause_that_is_asked_for_is_kept() -> None:
    answers = [Answer(429, {"Retry-After": "3"})]
    with Server(lambda _: answers.pop() if answers else Answer()) as server, sending_to(server.url) as site:
        site.drop("report", b"content")
        site.wait_delivered(1)
        assert server.puts[1].at - server.puts[0].at > 2.9  # by itself it comes again within a second


def test_first_line_of_a_refusal_is_the_reason() -> None:
    pages = {"page": b"<html>\r\n<head><title>413 Too Large</title></head>\r\n<body>more", "json": b'{\n  "error": "no such camera"\n}',
             "long": b"\x1b[2Jno \xff good\n" + b"x" * 1_000_000}
    with Server(lambda put: Answer(422, body=pages[put.path.rsplit("/", 1)[1]])) as server, sending_to(server.url) as site:
        for name in pages:
            site.drop(name, b"content")
        wait_for("the dead letters", lambda: site.queue()["deadletter"] == 3)
        assert reasons(site) == {"page": "it answers 422: 413 Too Large", "json": 'it answers 422: "error": "no such camera"',
                                 "long": "it answers 422: [2Jno ? good"}, reasons(site)


def test_full_endpoint_gets_no_content_and_waste_uses_no_quota() -> None:
    status = [507]
    with Server(lambda _: Answer(status[0])) as server, sending_to(server.url, daily_quota_bytes="1MB") as site:
        def counted() -> tuple[int, int]:
            bandwidth = json.loads(site.relay("config", "get", "--output", "json"))["bandwidth"]
            return bandwidth["daily_used_bytes"], bandwidth["daily_wasted_bytes"]
        site.drop("large", bytes(600_000))
        wait_for("a refusal", lambda: server.puts and peer_of(site)["why"] == "it answers 507")
        assert server.puts[0].content is None
        status[0] = 201
        site.relay("resume")
        site.wait_delivered(1)
        used, wasted = counted()
        assert used == 600_000
        status[0] = 422
        site.drop("refused", bytes(200_000))
        site.drop("huge", bytes(1_000_001))
        wait_for("the dead letters", lambda: site.queue()["deadletter"] == 2)
        assert counted() == (600_000, wasted + 200_000) and "larger than the daily quota" in reasons(site)["huge"]
        status[0], before = 201, len(server.puts)
        site.drop("next", bytes(500_000))
        wait_for("the reason", lambda: "the quota has no room for the next file; it resumes at" in (peer_of(site)["why"] or ""))
        assert steady(lambda: len(server.puts) == before, 0.5)
        site.relay("config", "set-bandwidth", "--bytes-per-second", "0", "--daily-quota-bytes", "2MB")
        wait_for("the file", lambda: site.queue()["acked"] == 2)


def test_settings_that_cannot_work_are_refused_without_their_secret() -> None:
    cases: list[tuple[Json, str]] = [
        ({"url": f"https://ann:{SECRET}@example.org"}, "password_file"),
        ({"url": f"ftp://example.org?sig={SECRET}"}, "isn't where a peer listens"),
        ({"type": "agent", "url": f"https://example.org?sig={SECRET}"}, "need `type: http`"), ({"s3_region": "eu-1"}, "KEY_ID:SECRET_KEY"),
        ({"token_file": "/a", "password_file": "/b"}, "choose one"),
        ({"bandwidth": [{"from": "22:00", "to": "06:00", "rate": 0}]}, "peers[0].bandwidth[0].rate"),
        ({"bandwidth": [{"from": "10pm", "to": "06:00", "rate": "1MB/s"}]}, "isn't a time of day")]
    with Site("web-1") as site:
        for peer, words in cases:
            site.change(peers=[{"name": "archive", "type": "http", "url": "https://example.org", **peer}])
            run = subprocess.run([str(BIN / "edged"), "--check-config", "--config", str(site.config)],
                                 capture_output=True, text=True, check=False)
            assert run.returncode != 0 and words in run.stderr and SECRET not in run.stderr, run


def test_first_example_of_the_manual() -> None:
    command, shown = shown_examples("relay.md")[0]
    with Server() as server, sending_to(f"{server.url}/in") as site:
        site.drop("monday.csv", b"orders,17\n", "reports")
        site.wait_delivered(1)
        assert [put.path for put in server.puts] == ["/in/reports/monday.csv"]
        check_output(shown, edgectl(site, *command.split()[1:]))


if __name__ == "__main__":
    main(globals())
