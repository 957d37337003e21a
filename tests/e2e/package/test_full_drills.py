"""Full drills from the packages, under systemd, with security on and real agents."""
import json
import re

from support.harness import ROOT, main
from package.test_afternoon import shell, site


def printed_blocks(page, where):
    found = re.findall(rf"<!-- on: {where} -->\n```sh\n(.*?)```", (ROOT / "docs" / page).read_text(), re.S)
    assert found, (page, where)
    return "".join(found)


def allow_drills(laptop, nodes, hosts):
    for node in nodes:
        shell(node, printed_blocks("runbooks/failover.md", "each node").replace("sudo ", ""))
        shell(laptop, "autonomy wait settled")
    for host in hosts:  # a drill times only those that are back after the restarts
        shell(host, "edgectl wait settled")


def check_last_drill(laptop, rounds, hosts):
    number = json.loads(shell(laptop, "autonomy cluster drill --list --output json"))[0]["id"]
    print(shell(laptop, f"autonomy cluster drill --show {number}"))
    result = json.loads(shell(laptop, f"autonomy cluster drill --show {number} --output json"))
    assert result["drill"]["left_out"] is None and [measured["hosts"] for measured in result["measurements"]] == [len(hosts)] * rounds


def test_runbook_on_three_nodes():
    with site(3, 3) as (laptop, nodes, hosts):
        allow_drills(laptop, nodes, hosts)
        shell(laptop, printed_blocks("runbooks/failover.md", "your machine"))
        check_last_drill(laptop, 1 + 6 * 3, hosts)
        assert laptop.path("/root/drill.html").read_text().count("<svg") == 1 + 6 * 3
        assert all(shell(node, "systemctl show -P NRestarts autonomyd") == "1\n" for node in nodes)
        shell(laptop, printed_blocks("drills.md", "your machine"))


def test_five_nodes_in_three_zones():
    with site(5, 3) as (laptop, nodes, hosts):
        for node, zone in zip(nodes, "aabbc"):
            shell(node, f"echo 'zone: {zone}' >>/etc/autonomy/autonomyd.yaml")
        allow_drills(laptop, nodes, hosts)
        shell(laptop, "autonomy cluster drill --all --for 6s --reason test")
        check_last_drill(laptop, 1 + 6 * (5 + 2), hosts)


main(globals(), own_network=False)
