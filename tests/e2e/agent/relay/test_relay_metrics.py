"""What Prometheus hears of a host's relay, and the rules over it."""
import json
import re
import urllib.error
import urllib.request

from support.harness import ROOT, main
from support.network import free_port
from external.promtool import promtool
from support.relay import pair


def test_metrics_count_and_the_rules_ask_for_what_there_is() -> None:
    with pair() as (here, _, __):
        port = free_port()
        settings = json.loads(here.config.read_text())
        here.config.write_text(json.dumps({**settings, "metrics": f"127.0.0.1:{port}"}))
        here.restart()
        here.drop("report", b"content")
        here.wait_delivered(1)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
            text = answer.read().decode()
        assert "edged_relay_delivered_total 1\n" in text and 'edged_relay_segments{state="deadletter"} 0\n' in text, text
        names = set(re.findall(r"^# TYPE (\w+)", text, re.M))
        for document in ("docs/metrics/edge_alerts.yaml", "docs/reference/relay.md"):
            asked = set(re.findall(r"\bedged_\w+", (ROOT / document).read_text()))
            assert asked and asked <= names, (document, asked - names)
        try:
            urllib.request.urlopen(f"http://127.0.0.1:{port}/v1/status", timeout=10)
            raise AssertionError("only /metrics is there")
        except urllib.error.HTTPError as error:
            assert error.code == 404
        promtool("check", "metrics", stdin=text)


def test_alert_rules_hold() -> None:
    promtool("test", "rules", "docs/metrics/edge_alerts_test.yaml", cwd=ROOT)


if __name__ == "__main__":
    main(globals())
