"""Where many hosts wait, a kill switch goes to the second streams first, and each sync then gets one answer."""
import contextlib
import http.client
import json

from support.harness import PATIENCE_S, main
from external.rivals import Autonomy
from support.watchers import Hosts, activate_switch, ask

CROWD = 300
ALONE = 1  # a host without a second stream


class Crowd(Hosts):
    """All at one node."""

    def connect(self, port):
        return super().connect(self.ports[0])

    def report(self, number, **tags):
        return {**super().report(number, **tags), "lacks_second": number == ALONE}

    def list_killed_only(self, name, activate=activate_switch):
        """The hosts whose first answer has only the killed flags. All must have the switch."""
        self.prepare(name)
        activate(self.node, name)
        answers = []
        for client in self.sockets.values():
            client.settimeout(PATIENCE_S)
            with http.client.HTTPResponse(client) as response:
                response.begin()
                answers.append(json.load(response))
        assert all(f'"killSwitch":"{name}"' in answer["flags"] for answer in answers)
        return [number for number, answer in enumerate(answers) if answer["flags_killed_only"]]


def activate_here(node, name):
    ask(node, "POST", f"/v1/kill-switches/{name}/activate-here", {"reason": "a test"})


def test_only_a_crowd_with_streams_gets_one_answer():
    with contextlib.ExitStack() as stack:
        system = Autonomy(stack, api="  connections_per_address: 0\n", election_ms=2000)
        with contextlib.ExitStack() as few:
            assert len(Crowd(few, system, 10).list_killed_only("few")) == 10
        crowd = Crowd(stack, system, CROWD)
        assert crowd.list_killed_only("many") == [ALONE]
        assert len(crowd.list_killed_only("local", activate_here)) == CROWD


def test_long_file_stays_behind_the_killed_flags():
    with contextlib.ExitStack() as stack:
        crowd = Crowd(stack, Autonomy(stack, api="  connections_per_address: 0\n", election_ms=2000), CROWD)
        for i in range(20):
            ask(crowd.node, "PUT", f"/v1/flags/f{i}/definition", {"type": "string", "default": "x" * 1000, "safe": "", "reason": "a test"})
        assert len(crowd.list_killed_only("stop")) == CROWD


if __name__ == "__main__":
    main(globals())
