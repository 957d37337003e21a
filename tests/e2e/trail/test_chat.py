"""Alerts reach Slack, Mattermost, Teams and Discord with `--form text`, and what people typed stays plain text.

Each mock refuses or drops what the service's documents say that it refuses or drops. None of this has met the real services."""
import http.server
import json
import re
import threading
import time
import urllib.parse

from support.harness import Cluster, main, wait_for
from trail.test_alerts import CONSOLE, Alerts

GAP = "\u200b"
DISCORD = "/api/webhooks/123456789012345678/to-ken_1"
MARKUP = "@everyone <!channel> <@U1> [a](https://e.example) https://e.example *b* :fire: ``` {{DATE(2020-01-01T00:00:00Z)}}\n# c"
TOO_MANY = b"Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429 with ContextId 1"


class Refused(Exception):
    """Its arguments are the status and the body."""


def require(condition, status, why):
    if not condition:
        raise Refused(status, why.encode())


def units(text):
    return len(text.encode("utf-16-le")) // 2


# Each service returns its status and body, the text that it shows literally, and the text in which it reads markup.
def slack(message, size, query):
    require(message.get("text") or message.get("blocks"), 400, "no_text")
    texts = [block["text"] for block in message.get("blocks", [])] or [{"type": "mrkdwn", "text": message["text"]}]
    require("blocks" not in message or all(0 < units(text["text"]) <= 3000 for text in texts), 400, "invalid_blocks")
    plain = "".join(text["text"] for text in texts if text["type"] == "plain_text" and text.get("emoji") is False)
    marked = "".join(text["text"] for text in texts if text["type"] == "mrkdwn") + "".join(re.findall("<.*?>", message["text"] + plain))
    return 200, b"ok", plain.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"), marked.strip("<>")


def split_code(text):
    parts = text.split("```")
    return ("".join(parts[1::2]).strip(), "".join(parts[::2]).strip()) if len(parts) % 2 else ("", text)


def mattermost(message, size, query):
    require(message.get("text"), 400, "No text specified")
    return 200, b"ok", *split_code(re.sub("<!(channel|here|all)>", r"@\1", message["text"])[:4000])


def discord(message, size, query):
    require(message.get("content"), 400, '{"message": "Cannot send an empty message", "code": 50006}')
    require(units(message["content"]) <= 2000, 400, '{"message": "Invalid Form Body", "code": 50035}')
    plain, marked = split_code(message["content"])
    return 200 if query.get("wait") == ["true"] else 204, b"", plain, marked + ("" if message.get("allowed_mentions") == {"parse": []} else "@")


def read_cards(message):
    cards = [each["content"] for each in message["attachments"] if each["contentType"] == "application/vnd.microsoft.card.adaptive"]
    elements = [element for card in cards if card["type"] == "AdaptiveCard" for element in card["body"]]
    plain = "".join(run["text"] for element in elements if element["type"] == "RichTextBlock" for run in element["inlines"])
    marked = [element.get("text", "") for element in elements] + re.findall(r"\{\{(?:DATE|TIME).*?}}", plain)
    return plain, "".join(marked + [action["url"] for card in cards for action in card.get("actions", [])])


def workflow(message, size, query):
    """It answers before it runs, so it accepts what it can't show."""
    require(message.get("type") == "message" and message.get("attachments") and size <= 28000, 202, "")
    return 202, b"", *read_cards(message)


def connector(message, size, query):
    require(size <= 28000, 200, "Microsoft Teams endpoint returned HTTP error 413")
    return 200, b"1", *(read_cards(message) if "attachments" in message else ("", message["text"]))


SERVICES = {slack: "/services/T0AB/B0CD/x1Y2", mattermost: "/chat/hooks/abcdefghijklmnopqrstuvwx12", discord: DISCORD + "?thread_id=7",
            workflow: "/powerautomate/automations/direct/workflows/0a1b/triggers/manual/paths/invoke?api-version=1&sig=x",
            connector: "/webhookb2/0a@1b/IncomingWebhook/2c/3d"}


class Chat(http.server.HTTPServer):
    def __init__(self, service):
        super().__init__(("127.0.0.1", 0), Handler)
        self.service, self.shown, self.bodies, self.is_busy, self.busy_until, self.too_early = service, [], [], False, 0.0, 0
        self.wait_s = 2
        self.url = f"http://127.0.0.1:{self.server_port}{SERVICES[service]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take(self, path, body):
        self.too_early += time.monotonic() < self.busy_until
        if self.is_busy:
            self.is_busy = False
            if self.service is connector:
                raise Refused(200, TOO_MANY)
            self.busy_until = time.monotonic() + self.wait_s - 1
            raise Refused(429, b"")
        asked, own = urllib.parse.urlsplit(path), urllib.parse.urlsplit(self.url)
        require(asked.path == own.path and asked.query.startswith(own.query), 404, "")
        status, answer, plain, marked = self.service(json.loads(body), len(body), urllib.parse.parse_qs(asked.query))
        self.bodies.append(json.loads(body))
        self.shown.append((plain.replace(GAP, ""), marked))
        return status, answer


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            require(self.headers["Content-Type"] == "application/json", 400, "")
            status, answer = self.server.take(self.path, body)
        except Refused as refusal:
            status, answer = refusal.args
        self.send_response(status)
        if status == 429:
            self.send_header("Retry-After", str(self.server.wait_s))
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, format, *arguments):
        pass


def test_each_service_shows_alerts_as_plain_text():
    chats = {service.__name__: Chat(service) for service in SERVICES}
    with Cluster(1) as cluster:
        alerts = Alerts(cluster)
        alerts.run("cluster", "set", "--name", "shop._eu_.com", "--url", "https://autonomy.example.com", "--reason", "a test")
        for name, chat in chats.items():
            alerts.run("alerts", "targets", "add", name, "--url", chat.url, "--form", "text", "--topics", "kill-switch", "--reason", "r")
        assert "it answered 200" in alerts.run("alerts", "targets", "test", "discord").stdout
        chats["discord"].shown.clear()
        chats["connector"].is_busy = True
        assert "didn't take it: it answered 429" in alerts.run("alerts", "targets", "test", "connector", check=False).stderr
        for chat in chats.values():
            chat.is_busy = True
        alerts.run("kill-switch", "activate", "DISABLE_NEW", "--reason", MARKUP)
        reset = {"reason": "&" * 1024, "approver": "lead@example.com", "root_cause": "a test"}
        assert cluster.client().change("POST", "/v1/kill-switches/DISABLE_NEW/reset", reset).status == 200
        for name, chat in chats.items():
            wait_for(f"both alerts in {name}", lambda: len(chat.shown) == 2)
            text = chat.shown[0][0]
            assert text.startswith("[critical] shop._eu_.com: Kill switch DISABLE_NEW was activated"), (name, text)
            assert text.endswith(MARKUP.replace("\n", " ")), (name, text)
            assert [marked for _, marked in chat.shown] == [f"{CONSOLE}#/switch/DISABLE_NEW"] * 2, (name, chat.shown)
            assert chat.too_early == 0, name
        assert chats["slack"].shown[1][0].endswith("…"), chats["slack"].shown
        assert "DISABLE_NEW was activated" in chats["workflow"].bodies[0]["text"]


def test_lost_quorum_waits_as_long_as_the_service_asks():
    chat = Chat(slack)
    with Cluster(3) as cluster:
        Alerts(cluster).run("alerts", "targets", "add", "chat", "--url", chat.url, "--form", "text", "--topics", "quorum", "--reason", "r")
        cluster.wait_equal()
        chat.is_busy, chat.wait_s = True, 5
        for node in cluster.nodes[1:]:
            node.kill()
        wait_for("the alert", lambda: chat.shown, 90)
        assert chat.too_early == 0 and not chat.is_busy


if __name__ == "__main__":
    main(globals())
