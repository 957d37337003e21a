"""Real agents with two nodes each: kill switches, resets and rollbacks arrive while the home node is frozen, and hosts outlive their `urls`."""
import contextlib
import hashlib
import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from support.edge import Host, steady, text_of
from support.harness import Cluster, Skip, cli, cli_env, main, wait_for
from support.network import free_port
from support.polls import outrun_agent_poll
from support.real_faults import stopped
from support.relay import Link
from agent.test_edge_faults import small_folder
from agent.test_edge_fleet import enrol
from api.test_proxy import Site, printed, proxy
from flags.test_flags import RESET, define, set_flag
from rollout.test_release import pack_rules, release, versions

SWITCH = "/v1/kill-switches/STOP"


def change(cluster, node, method, path, body):
    answer = cluster.client().change(method, path, body, start=node.number - 1)
    assert answer.status in (200, 201), answer


@contextlib.contextmanager
def cluster_with_switch(nodes=3, cluster=None):
    """Yields the cluster, and the settings with web-1's token."""
    cluster = cluster or Cluster(nodes)
    with cluster:
        cluster.make_people_admins()
        change(cluster, cluster.nodes[0], "PUT", "/v1/flags/cart/definition", {"type": "bool", "default": True, "safe": False})
        change(cluster, cluster.nodes[0], "PUT", SWITCH, {"flags": ["cart"]})
        token = enrol(cluster, "web-1")
        cluster.wait_equal()
        yield cluster, token


def cart(host):
    flag = json.loads(text_of(host.state / "flags.json") or "{}").get("flags", {}).get("cart")
    return flag and flag["variants"][flag["defaultVariant"]]


def contact(host):
    return host.read("/v1/status")["control_plane"]


def wait_for_two_nodes(host):
    wait_for("flags on the host", lambda: cart(host) is True)
    wait_for("its second stream", lambda: contact(host)["second_url"])


def press_and_reset(cluster, node, host):
    for verb, body, value in ("activate", {"reason": "test"}, False), ("reset", {**RESET, "force": True}, True):
        change(cluster, node, "POST", f"{SWITCH}/{verb}", body)
        began = time.monotonic()
        wait_for(f"{verb} on the host", lambda value=value: cart(host) is value)
        print(f"# {verb} arrived after {time.monotonic() - began:.2f} s")


def test_switch_and_reset_pass_a_frozen_home_node():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        wait_for_two_nodes(host)
        with outrun_agent_poll(cluster.nodes[0], host), stopped(cluster.nodes[2]):
            press_and_reset(cluster, cluster.nodes[0], host)
        assert host.wait_logged("moved to the second node") and "Timeout" not in host.log()
        change(cluster, cluster.nodes[0], "POST", f"{SWITCH}/activate", {"reason": "test"})
        cli(cli_env(cluster), "kill-switch", "status", "STOP", "--wait", "60s", timeout_s=90)


def test_switch_arrives_after_the_nodes_have_lost_the_requests_that_an_agent_repeats():
    def count_refusals():
        lines = "".join(node.ask("GET", "/metrics").body.decode() for node in cluster.nodes).splitlines()
        return {route: sum(int(line.split()[-1]) for line in lines if f'/{route}"' in line and 'code="412"' in line)
                for route in ("sync", "stops")}

    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        wait_for_two_nodes(host)
        press_and_reset(cluster, cluster.nodes[0], host)
        assert count_refusals() == {"sync": 0, "stops": 0}
        for turn in range(1, 21):  # a request that is under way may replace what was lost
            for node in cluster.nodes:
                for route in "sync", "stops":
                    assert node.ask("POST", f"/v1/hosts/web-1/{route}", {"repeats": "0123456789abcdef"}).status == 412
            press_and_reset(cluster, cluster.nodes[0], host)
            if has_missed := min(count_refusals().values()) > turn * len(cluster.nodes):
                break
        assert has_missed and "no answer" not in host.log()


def test_unchanged_answer_is_not_sent_again():
    def digest(body):
        return hashlib.sha256(body).hexdigest()[:16]

    def ask_again(before, answer):
        body = {"repeats": digest(json.dumps(before).encode()), "has": digest(answer.body)}
        return body, node.ask("POST", path, body)

    def settle():
        answer = node.ask("POST", path, whole)
        body, again = ask_again(whole, answer)
        return again.status == 204 and (body, answer)

    with cluster_with_switch(1) as (cluster, _):
        node, path = cluster.nodes[0], "/v1/hosts/web-1/sync?wait=0s"
        whole = {"repeats": "", "flags": ""}
        whole["flags"] = hashlib.sha256(node.ask("POST", path, whole).json()["flags"].encode()).hexdigest()
        last = wait_for("an answer without a body", settle)
        change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
        assert "STOP" in ask_again(*last)[1].json()["flags"]
        assert ask_again(*last)[1].json()["code"] == "unknown_body"


def test_restarted_agent_finds_the_nodes_that_it_has_learned():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        wait_for("the stored addresses", lambda: cluster.nodes[0].url in text_of(host.state / "nodes"))
        host.kill()
        cluster.nodes[2].kill()
        host.start()
        press_and_reset(cluster, cluster.nodes[0], host)


def test_one_of_500_flags_costs_a_difference():
    """Counts the bytes from each node, with HTTP and TLS. A heartbeat or a handshake may add to a change, so the cheapest of a kind counts."""
    flag = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off", "safe": "off",
            "targeting": {"fractional": [["on", 10], ["off", 90]]}}
    with cluster_with_switch(cluster=Cluster(3, secure=True)) as (cluster, token):
        for first in range(0, 500, 50):
            define(cluster, {"flags": {f"feature-{first + i}": flag for i in range(50)}})
        nodes, links = list(cluster.nodes), [Link(node.port) for node in cluster.nodes]
        urls = [f"https://127.0.0.1:{link.port}" for link in links]

        def has_the_file():
            """These requests are those of an old agent, which gets the whole file although the node knows its own."""
            own = text_of(host.state / "flags.json")
            answers = [node.ask("POST", "/v1/hosts/old/sync?wait=0s", {"flags": first_tag}).json() for node in nodes]
            return all(answer.get("flags") == own for answer in answers)

        def cost(action, *arguments):
            before = [link.returned for link in links]
            action(*arguments)
            cluster.wait_equal()
            wait_for("the cluster's file on the host", has_the_file)
            return [link.returned - count for link, count in zip(links, before)]

        def find_home():
            return urls.index(contact(host)["url"])

        def turn_on(*numbers):
            for number in numbers:
                set_flag(cluster, f"feature-{number}", True)

        def edit(old, new):
            path = host.state / "flags.json"
            path.write_text(path.read_text().replace(old, new, 1))

        with Host(urls, **token) as host:
            wait_for_two_nodes(host)
            first_tag = hashlib.sha256((host.state / "flags.json").read_bytes()).hexdigest()
            cost(turn_on, 1)
            costs = {"flag": [sum(cost(turn_on, number)) for number in (2, 3, 4)], "activate": [], "reset": []}
            for verb, body in [("activate", {"reason": "test"}), ("reset", {**RESET, "force": True})] * 3:
                by_node = cost(change, cluster, nodes[0], "POST", f"{SWITCH}/{verb}", body)
                costs[verb].append(by_node[find_home()])  # the second stream repeats the switch
                print(f"# bytes from each node for {verb}: {by_node}")
            print(f"# bytes: {costs}")
            assert all(0 < min(each) < 2000 and max(each) < 30000 for each in costs.values()), costs

            edit('"off":false', '"off":true')
            assert sum(cost(turn_on, 5)) < 30000, "a running agent doesn't depend on its disk"
            host.stop()
            turn_on(0, 250, 99)
            assert sum(cost(host.start)) < 30000, "after a restart, three changes behind"
            for damage in ('"off":false', '"off":true'), ("{", ""):
                host.stop()
                edit(*damage)
                assert sum(cost(host.start)) > 80000, "no node knows that file"
            nodes.pop(find_home()).kill()
            assert sum(cost(turn_on, 6)) < 30000, "at another node"
            assert "whole flag file" not in host.log()


def test_node_that_missed_a_reset_kills_only_by_a_new_activation():
    with cluster_with_switch() as (cluster, token):
        first, second, behind = cluster.nodes
        change(cluster, first, "POST", f"{SWITCH}/activate", {"reason": "test"})
        cluster.wait_equal()
        behind.stop()
        change(cluster, first, "POST", f"{SWITCH}/reset", {**RESET, "force": True})
        with Host([behind.url, first.url], listed_urls_only=True, **token) as host:
            wait_for("flags on the host", lambda: cart(host) is True)
            host.stop()
            try:
                os.setxattr(host.config, "user.test", b"")
            except OSError as error:
                raise Skip("NOT CHECKED: this file system has no extended attributes") from error
            first.kill()
            second.kill()
            behind.start()
            wait_for("the stale node", behind.status)
            host.start()
            wait_for("its answer", lambda: "has seen a newer state" in json.dumps(contact(host)))
            assert steady(lambda: cart(host) is True)
            assert behind.ask("POST", f"{SWITCH}/activate-here", {"reason": "again"}).status == 200
            wait_for("the new activation", lambda: cart(host) is False)


def test_node_that_has_just_booted_confirms_no_host_that_it_has_not_heard():
    if subprocess.run(["unshare", "--time", "true"], check=False).returncode != 0:
        raise Skip("NOT CHECKED: a node with a short uptime needs a time namespace")
    with cluster_with_switch(1) as (cluster, token), Host([cluster.nodes[0].url], **token) as host:
        node = cluster.nodes[0]
        wait_for("flags on the host", lambda: cart(host) is True)
        wait_for("the host on record, which may come later", lambda: node.ask("GET", "/v1/hosts").json()["items"])
        with stopped(host):
            node.kill()
            node.start(prefix=("unshare", "--time", "--monotonic", str(2 - int(time.monotonic()))))
            cluster.wait_ready()
            change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
            done = cli(cli_env(cluster), "kill-switch", "status", "STOP", "--wait", "2s", check=False)
            assert done.returncode == 1 and cart(host) is True, done


def test_refused_twin_gets_the_switch_and_counts_until_then():
    def is_everywhere():
        return json.loads(cli(cli_env(cluster), "kill-switch", "status", "STOP", "--output", "json").stdout)["everywhere"]

    with cluster_with_switch(1) as (cluster, token), Host([cluster.nodes[0].url], **token) as first:
        node = cluster.nodes[0]
        wait_for("flags on the host", lambda: cart(first) is True)
        with Host([node.url], **token) as second:
            wait_for("the twins on record", lambda: "hosts/twins" in node.ask("GET", "/v1/attention").body.decode())
            twin = wait_for("a refused twin's stream", lambda: next((host for host in (first, second) if contact(host)["second_url"]), None))
            with stopped(twin):
                change(cluster, node, "POST", f"{SWITCH}/activate", {"reason": "test"})
                wait_for("the switch on the other one", lambda: False in (cart(first), cart(second)))
                assert steady(lambda: not is_everywhere())
            wait_for("the switch on both", lambda: cart(first) is False and cart(second) is False)
            wait_for("the status to say so", is_everywhere)


def warnings(cluster):
    return {row["id"] for row in cluster.wait_leader().ask("GET", "/v1/attention?consistency=stale").json()["items"]}


def test_status_names_a_host_with_one_node_and_no_flag_file():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[0].url], listed_urls_only=True, **token) as host:
        wait_for("flags on the host", lambda: cart(host) is True)
        (obstacle := host.state / "flags.json.fresh").mkdir()
        change(cluster, cluster.nodes[0], "POST", f"{SWITCH}/activate", {"reason": "test"})
        wait_for("a warning about the file", lambda: "hosts/flags_unwritten" in warnings(cluster))
        obstacle.rmdir()
        wait_for("a warning about the node", lambda: "hosts/one_node" in warnings(cluster))
        wait_for("the file", lambda: cart(host) is False and "hosts/flags_unwritten" not in warnings(cluster))


def test_switch_reaches_the_file_on_a_full_disk():
    with cluster_with_switch(1) as (cluster, token), small_folder() as disk, \
            Host([cluster.nodes[0].url], state_dir=disk / "state", **token) as host:
        wait_for("flags and their reserve", lambda: cart(host) is True and text_of(host.state / "flags.json.reserve"))
        for _ in range(2):
            with contextlib.suppress(OSError), open(disk / "filler", "ab", buffering=0) as filler:
                while True:
                    filler.write(bytes(4096))
            press_and_reset(cluster, cluster.nodes[0], host)


def test_rollback_passes_a_frozen_home_node():
    with cluster_with_switch() as (cluster, token), Host([cluster.nodes[2].url], **token) as host:
        cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1", "--timeout", "50s")
        for version in "12":
            release(cluster, pack_rules(host, version))
        wait_for_two_nodes(host)
        home = next(node for node in cluster.nodes if node.url == contact(host)["url"])
        healthy = cluster.nodes[home.number % 3]
        with outrun_agent_poll(healthy, host), stopped(home):
            change(cluster, healthy, "POST", "/v1/rollouts/rules-2/recover", {"strategy": "rollback", "reason": "test"})
            began = time.monotonic()
            wait_for("the old version", lambda: versions([host]) == ["1"])
            print(f"# the rollback was done after {time.monotonic() - began:.2f} s")
        assert host.wait_logged("moved to the second node")


def test_two_waiting_syncs_of_one_host_do_not_fill_the_log():
    """Each would report again when the other's report is recorded, until its wait is over."""
    with Cluster(2, secure=False) as cluster, ThreadPoolExecutor() as pool:
        def sync(node, wait):
            report = {"incarnation": "a", "seq": node.number, "labels": {"at": node.name}}
            return node.ask("POST", f"/v1/hosts/h/sync?wait={wait}", report).json()["index"]
        first, second = cluster.nodes
        before = sync(first, "0s")
        abandoned = pool.submit(sync, first, "3s")
        wait_for("the host on record", lambda: first.look("/v1/hosts/h"))
        assert max(sync(second, "3s"), abandoned.result()) < before + 15


def test_report_that_a_frozen_node_has_held_replaces_no_newer_one():
    def sync(node, host, seq, version, seen):
        report = {"incarnation": "a", "seq": seq, "seen": seen, "artifacts": [{"name": "web", "version": version}]}
        answer = node.ask("POST", f"/v1/hosts/{host}/sync?wait=0s", report, timeout_s=60).json()
        return {key: answer[key] for key in ("cluster_id", "generation", "index")}

    def on_record(host):
        return [row["version"] for row in leader.ask("GET", f"/v1/hosts/{host}").json().get("artifacts", [])]

    with Cluster(3, secure=False) as cluster, ThreadPoolExecutor() as pool:
        leader = cluster.wait_leader()
        frozen, third = (node for node in cluster.nodes if node is not leader)
        seen = sync(leader, "h", 1, "1", {})
        wait_for("the first report", lambda: on_record("h") == ["1"])
        with stopped(frozen):
            held = pool.submit(sync, frozen, "h", 2, "2", seen)
            sync(leader, "h", 3, "3", seen)
            wait_for("the newest report", lambda: on_record("h") == ["3"])
        held.result()
        sync(frozen, "other", 1, "1", seen)  # a node passes reports on in their order
        wait_for("the report behind the late one", lambda: on_record("other") == ["1"])
        assert on_record("h") == ["3"]

        # A machine that runs from a snapshot counts from there, and is heard once it has had an answer.
        wait_for("the report of a snapshot", lambda: sync(third, "h", 2, "2", sync(third, "h", 2, "2", seen)) and on_record("h") == ["2"])


def test_host_behind_nginx_holds_two_nodes():
    site, port = Site(3), free_port()
    with cluster_with_switch(cluster=site.cluster) as (cluster, token), \
            proxy("nginx", site.localize(printed("nginx, ending TLS", "nginx"), port), port, cluster.folder), \
            Host([f"https://127.0.0.1:{port}"], ca_file=str(site.both), listed_urls_only=True, **token) as host:
        wait_for_two_nodes(host)
        home = wait_for("its home node",
                        lambda: next((node for node in cluster.nodes if node.ask("GET", f"{SWITCH}/reach").json()["hosts"]), None))
        healthy = cluster.nodes[home.number % 3]
        with outrun_agent_poll(healthy, host), stopped(home):
            press_and_reset(cluster, healthy, host)
        assert "Timeout" not in host.log()


if __name__ == "__main__":
    main(globals())
