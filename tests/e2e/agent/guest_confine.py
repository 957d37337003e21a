#!/usr/bin/env python3
"""`confine: true` on Debian's own kernel, under the packaged unit, with the token in /etc. Too long for the gate:

  tests/e2e/run guest_confine
"""
import json

from agent.guest import booted
from agent.guest_limits import DATA, NOTIFY, activate, status, until
from support.harness import main

TOKEN = "/etc/autonomy/edged.token"
WORKER = f"""cd $EDGED_DATA; systemd-notify --ready; until test -e go; do sleep 1; done
try() {{ name=$1; shift; "$@" >&2 && echo $name >>can; }}
try token cat {TOKEN}
try data cat {DATA.format('billing')}/ledger
try command edgectl uninstall billing
try signals kill -0 $PPID
try files cat /var/lib/edged/artifacts/billing/current/artifact.yaml
try status edgectl status
try resolver cat /etc/resolv.conf
try temporary mktemp
mv can result; sleep 1000"""


def test_the_packaged_service_confines_workers() -> None:
    with booted() as guest:
        def start_agent() -> None:
            guest.run("systemctl restart edged")
            until("the agent", lambda: "ARTIFACT" in guest.run("edgectl status", None))
        guest.run(f"printf 'confine: true\\ntoken_file: {TOKEN}\\n' >>/etc/autonomy/edged.yaml; umask 077; echo example >{TOKEN}")
        start_agent()
        activate(guest, "shop", WORKER, probe=NOTIFY)
        activate(guest, "billing", "echo example >$EDGED_DATA/ledger; systemd-notify --ready; sleep 1000", probe=NOTIFY)
        start_agent()
        assert guest.run(f"cat {TOKEN}; stat -Lc '%U %a' {TOKEN}").split() == ["example", "edged", "600"]
        guest.run(f"echo >/etc/resolv.conf; touch {DATA.format('shop')}/go")
        can = until("the worker's result", lambda: guest.run(f"sleep 1; cat {DATA.format('shop')}/result 2>/dev/null", None))
        gaps = {gap["kind"] for gap in json.loads(guest.run("edgectl status --output json"))["confinement_gaps"]}
        assert gaps <= {"truncate", "signals", "sockets"}, gaps
        assert set(can.split()) == {"files", "status", "resolver", "temporary"} | gaps & {"signals"}, can
        assert status(guest, "billing")["well"]
        print(guest.run("uname -r; edgectl status; edgectl doctor"))


if __name__ == "__main__":
    main(globals())
