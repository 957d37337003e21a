"""Each trial provokes a case that random faults would seldom hit, or that would destroy the history of the run's own cluster."""
import json
import re
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from common import comes_true
from fleet import SERVICE, Host
from nodes import OPERATOR
from service import DONE, DOWN, FAILED, PATIENCE_S, REFUSED, ROLLED_BACK, UNDER_WAY, expect_exit
from trial import Script, Trial

LINGER_S = 5  # how long a trial watches for a move that must not come

# --- releases and rollbacks ---


def play_undo(trial: Trial) -> None:
    """a release and its undo, a version that never starts, and an undo across no_rollback"""
    service = trial.service
    trial.start_hosts()
    trial.install()
    with service.operation():
        said = expect_exit(service.release(version := service.build()), DONE)
    trial.judge("green-is-true", "release", service.check_green(said, version))
    trial.judge("stays-up", "release", service.check_stays_up())
    trial.wait_for("hosts that were left out", lambda: service.all_serve(version))
    destination = service.read_plan(version)["rollback_to"]
    with service.operation():
        said = expect_exit(service.undo(version), DONE)
    trial.judge("green-is-true", "undo", service.check_green(said, destination))
    trial.judge("stays-up", "undo", service.check_stays_up())
    trial.judge("goes-where-said", "undo", service.check_destination(version, destination))
    with service.operation():
        said = expect_exit(service.release(version := service.build(works=False)), ROLLED_BACK)
    trial.judge("green-is-true", "bad-release", service.check_green(said, destination))
    trial.judge("stays-up", "bad-release", service.check_stays_up())
    trial.judge("goes-where-said", "bad-release", service.check_destination(version, destination))
    version = trial.install(no_rollback=True)
    with service.operation():
        expect_exit(service.undo(version, wait_s=LINGER_S), DONE, REFUSED, FAILED, UNDER_WAY)
        comes_true(service.read_starts, LINGER_S)
    trial.judge("goes-where-said", "no-rollback", service.check_destination(version, version))


def play_outage(trial: Trial) -> None:
    """the database is down from a release's last stage until its rollback has stalled"""
    service = trial.service
    trial.start_hosts()
    trial.install()
    trial.install()
    (service.folder / "plan.yaml").write_text("guard: {approve_after: [rest]}\n")
    expect_exit(service.release(version := service.build(), "-f", str(service.folder / "plan.yaml"), wait_s=1), UNDER_WAY)
    trial.wait_for("the last stage", lambda: service.read_plan(version)["condition"] == "approval" and service.all_serve(version))
    destination = service.read_plan(version)["rollback_to"]
    with service.operation():
        with service.trouble("outage"):
            said = service.command("wait", "plan", f"{SERVICE}-{version}", "--timeout", f"{3 * PATIENCE_S}s", "--output", "json")
            trial.judge("green-is-true", "outage", service.check_green(expect_exit(said, ROLLED_BACK, FAILED), destination))
            trial.wait_for("all hosts to be down", lambda: service.all_serve(DOWN))
            is_shown = comes_true(lambda: json.loads(trial.command("status", "--output", "json"))["counts"]["harm"], PATIENCE_S)
            trial.judge("green-is-true", "status", [] if is_shown else ["status shows no problem while no host serves"])
        trial.judge("comes-back", "outage", service.check_comes_back())
    trial.judge("goes-where-said", "outage", service.check_destination(version, destination))


def play_canary_outage(trial: Trial) -> None:
    """the database goes down in a canary's first minute, so the release waits for a person, who takes it back"""
    service = trial.service
    trial.start_hosts()
    old = trial.install()
    (service.folder / "plan.yaml").write_text("guard: {approve_after: [canary]}\n")
    expect_exit(service.release(version := service.build(), "-f", str(service.folder / "plan.yaml"), wait_s=1), UNDER_WAY)
    trial.wait_for("the canary", lambda: version in map(service.ask_version, trial.hosts))
    with service.operation():
        with service.trouble("outage"):
            said = service.command("wait", "plan", f"{SERVICE}-{version}", "--timeout", f"{2 * PATIENCE_S}s", "--output", "json")
            trial.judge("green-is-true", "canary-outage", service.check_green(expect_exit(said, UNDER_WAY, ROLLED_BACK, FAILED), old))
        trial.judge("comes-back", "canary-outage", service.check_comes_back())
        trial.judge("green-is-true", "canary-outage", service.check_green(expect_exit(service.undo(version), DONE), old))
    trial.judge("goes-where-said", "canary-outage", service.check_destination(version, old))


def play_new_host(trial: Trial) -> None:
    """a host joins while the database is down"""
    service, (old, new) = trial.service, trial.hosts
    trial.start_hosts([old])
    expect_exit(service.release(version := service.build()), DONE)

    def has_failed() -> bool:
        starts = service.read_starts().count([new.name, version])
        return starts > 3 or (starts > 0 and not any(new.keepers_and_workers()))
    old.clean()  # the case is only about the new host
    old.process = None
    service.hosts = [new]
    with service.trouble("outage"):
        new.start()
        trial.wait_for("the new host to give up, or to keep trying", has_failed)
    trial.judge("comes-back", "new-host", service.check_comes_back())


def play_dead_destination(trial: Trial) -> None:
    """an undo to a version that no longer starts, and its repetition once that version starts again"""
    service = trial.service
    trial.start_hosts()
    old, new = trial.install(), trial.install()
    with service.operation(), service.trouble(f"dead-{old}"):
        said = expect_exit(service.undo(new, "--wave-timeout", "5s"), DONE, FAILED)
        trial.judge("green-is-true", "dead-destination", service.check_green(said, old))
        comes_true(lambda: service.check_stays_up() or service.all_serve(new), PATIENCE_S)
        comes_true(service.check_stays_up, 2 * LINGER_S)  # past another wave timeout
        tried = sorted({host for host, _ in service.read_starts()})
        trial.judge("stays-up", "stalled", [f"{' and '.join(tried)} tried a version that started nowhere"] if len(tried) > 1 else [])
        trial.judge("comes-back", "stalled", service.check_comes_back())
    trial.judge("stays-up", "dead-destination", service.check_stays_up())
    trial.judge("goes-where-said", "dead-destination", service.check_destination(new, old))
    with service.operation():
        said = expect_exit(service.undo(new), DONE)
    trial.judge("green-is-true", "repeated-undo", service.check_green(said, old))
    trial.judge("stays-up", "repeated-undo", service.check_stays_up())
    trial.wait_for("all hosts to serve the destination", lambda: service.all_serve(old))


def play_broken_apply(trial: Trial) -> None:
    """a release whose apply hook fails in both directions"""
    service = trial.service
    trial.start_hosts()
    old = trial.install()
    with service.operation():
        said = expect_exit(service.release(service.build(apply=["/bin/false"])), ROLLED_BACK, FAILED)
    trial.judge("green-is-true", "broken-apply", service.check_green(said, old))
    trial.judge("comes-back", "broken-apply", service.check_comes_back())
    trial.judge("goes-where-said", "broken-apply", service.check_destination(old, old))

# --- fleets that are sick already ---


@contextmanager
def one_host_left(trial: Trial, suffix: str = "") -> Iterator[None]:
    """The first host would be the canary. The cluster may not know yet that the others are down."""
    service, others = trial.service, trial.hosts[1:]
    with service.trouble(*(f"outage-{host.name}{suffix}" for host in others)):
        trial.wait_for("the others to be down", lambda: all(service.ask_version(host) == DOWN for host in others))
        yield


def play_sick_fleet(trial: Trial) -> None:
    """a fix and an undo, each when the running version has crashed on two of three hosts"""
    service = trial.service
    trial.start_hosts()
    old = trial.install()
    with one_host_left(trial, f"-{old}"), service.operation():
        said = expect_exit(service.release(new := service.build()), DONE)
        trial.judge("green-is-true", "sick-fix", service.check_green(said, new))
        trial.wait_for("all hosts to serve the fix", lambda: service.all_serve(new))
    trial.judge("stays-up", "sick-fix", service.check_one_served())
    with one_host_left(trial, f"-{new}"), service.operation():
        trial.judge("green-is-true", "sick-undo", service.check_green(expect_exit(service.undo(new), DONE), old))
    trial.judge("stays-up", "sick-undo", service.check_one_served())
    trial.judge("goes-where-said", "sick-undo", service.check_destination(new, old))


def play_last_host(trial: Trial) -> None:
    """a release while two of three hosts can't run any version, and then the command that status prints"""
    def find_advice() -> list[str]:
        time.sleep(1)
        return re.findall(r"autonomy (rollout (?:retry|recover) .*)", trial.command("status"))
    service = trial.service
    trial.start_hosts()
    trial.install()
    with one_host_left(trial):
        trial.wait_for("both crashes on record", lambda: all(
            trial.cluster.change("GET", f"/v1/hosts/{host.name}", None)[1]["artifacts"][0]["verdict"] == "down" for host in trial.hosts[1:]))
        with service.operation():
            expect_exit(service.release(version := service.build(), wait_s=1), UNDER_WAY)
            comes_true(find_advice, 2 * PATIENCE_S)
        trial.judge("stays-up", "last-host", service.check_one_served())
        for advice in find_advice()[:1]:
            trial.command(*shlex.split(advice))
        is_out = comes_true(lambda: service.read_plan(version)["phase"] == "completed" and service.ask_version(trial.hosts[0]) == version,
                            PATIENCE_S)
        trial.judge("way-out", "last-host", [] if is_out else ["no advice of status has completed the release"])
    trial.judge("comes-back", "last-host", service.check_comes_back())

# --- kill switches ---


def define_switch(trial: Trial, name: str) -> None:
    """A flag that is on, and a kill switch of the same name."""
    trial.command("flags", "define", name, "--type", "bool", "--default", "true", "--safe", "false")
    trial.command("kill-switch", "define", name, "--flags", name)
    trial.wait_for(f"the flag {name}", lambda: all(host.read_flag(name) for host in trial.hosts))


def activate_switch(trial: Trial, name: str, first: int = 0) -> None:
    trial.cluster.change("POST", f"/v1/kill-switches/{name}/activate", {"reason": "chaos"}, PATIENCE_S, first)


def check_obeyed(trial: Trial, name: str) -> list[str]:
    """Waits for the hosts, and returns which of them don't obey."""
    def find_faults() -> list[str]:
        return [f"{host.name} doesn't obey the kill switch" for host in trial.hosts if host.read_flag(name) is not False]
    began = time.monotonic()
    comes_true(lambda: not find_faults(), PATIENCE_S)
    trial.run.say(f"trial {trial.name}: waited {time.monotonic() - began:.1f} s for the kill switch {name}")
    return find_faults()


def count_failed_requests(host: Host) -> int:
    return (host.folder / "log").read_text().count("no answer")


def play_lost_node(trial: Trial) -> None:
    """a kill switch while a host's node is killed, and another while it is frozen"""
    host, nodes = trial.hosts[0], {node.url: node for node in trial.cluster.nodes}
    trial.start_hosts()
    define_switch(trial, "killed")
    home = nodes[host.ask_node()]
    home.end()
    activate_switch(trial, "killed")
    trial.judge("stop-arrives", "killed-node", check_obeyed(trial, "killed"))
    home.start()
    trial.cluster.wait_well("the restart")
    define_switch(trial, "frozen")
    trial.wait_for("the second stream", lambda: host.ask_node("second_url") not in ("", host.ask_node()))
    home = nodes[host.ask_node()]
    home.send(signal.SIGSTOP)
    activate_switch(trial, "frozen", first=trial.cluster.nodes.index(home) + 1)
    failed = count_failed_requests(host)
    trial.judge("stop-arrives", "frozen-node", check_obeyed(trial, "frozen") or (
        [f"{host.name} obeyed only after a timeout"] if count_failed_requests(host) > failed else []))

# --- recovery ---


def get_ahead(trial: Trial) -> Callable[[], list[str]]:
    """Gives the host a version and a kill switch that the saved state lacks. Returns a check that it still has both."""
    host, version = trial.hosts[0], trial.install(no_rollback=True)
    activate_switch(trial, "cart")
    trial.judge("stop-arrives", "calm", check_obeyed(trial, "cart"))
    workers = host.service_workers()

    def check_unmoved() -> list[str]:
        return ([f"{host.name} has stopped its worker of version {version}"] if host.service_workers() != workers else []) + (
            [f"{host.name} has lifted the kill switch"] if host.read_flag("cart") is not False else [])
    return check_unmoved


def play_restore(trial: Trial) -> None:
    """the cluster is restored from a backup that is older than what its host has"""
    node = trial.cluster.nodes[0]
    trial.start_hosts()
    define_switch(trial, "cart")
    trial.install()
    backup = json.loads(trial.command("backup", "create", "--output", "json"))
    copy = shutil.copytree(backup["path"], node.folder / "copy" / backup["backup_id"])
    old_id = node.status(PATIENCE_S)["cluster_id"]
    check_unmoved = get_ahead(trial)
    node.end()
    shutil.rmtree(node.data)
    subprocess.run([node.program, "backup", "restore", copy, "--config", node.folder / "config.yaml", "--confirm", "--reason", "chaos",
                    "--operator", OPERATOR], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    trial.cluster.start()
    trial.wait_for("the host to ask the restored cluster", lambda: check_unmoved() or old_id in trial.command("fleet", "status"))
    comes_true(check_unmoved, LINGER_S)
    trial.judge("recovery-moves-nothing", "restore", check_unmoved())
    said = expect_exit(trial.service.command("fleet", "adopt", old_id, "--reason", "chaos"), DONE, REFUSED)
    comes_true(check_unmoved, PATIENCE_S if said.code == DONE else LINGER_S)
    trial.judge("recovery-moves-nothing", "adoption", check_unmoved())


def play_reverted_disks(trial: Trial) -> None:
    """the cluster returns from an older copy of its disk, and takes unrelated changes"""
    node = trial.cluster.nodes[0]
    trial.start_hosts()
    define_switch(trial, "cart")
    define_switch(trial, "other")
    trial.install()
    node.end(signal.SIGTERM)
    shutil.copytree(node.data, node.folder / "copy")
    trial.cluster.start()
    check_unmoved = get_ahead(trial)
    lost_index = node.status(PATIENCE_S)["applied_index"]
    node.end()
    shutil.rmtree(node.data)
    (node.folder / "copy").rename(node.data)
    trial.cluster.start()
    for number in range(lost_index):
        trial.cluster.change("PUT", "/v1/flags/other", {"value": number % 2 == 1, "reason": "chaos"})
    comes_true(check_unmoved, PATIENCE_S)
    trial.judge("recovery-moves-nothing", "reverted-disks", check_unmoved())


TRIALS = {
    "undo": Script(play_undo, hosts=3),
    # Its hosts are past a new version's first minute, as they are for most of a real stage.
    "outage": Script(play_outage, hosts=2, limits={"crash_seconds": 1}),
    "canary-outage": Script(play_canary_outage, hosts=2),
    "new-host": Script(play_new_host, hosts=2),
    "dead-destination": Script(play_dead_destination, hosts=2),
    "broken-apply": Script(play_broken_apply, hosts=1),
    "sick-fleet": Script(play_sick_fleet, hosts=3, limits={"crash_seconds": 1}),
    "last-host": Script(play_last_host, hosts=3, limits={"crash_seconds": 1}),
    "lost-node": Script(play_lost_node, hosts=1, nodes=3),
    "restore": Script(play_restore, hosts=1),
    "reverted-disks": Script(play_reverted_disks, hosts=1),
}
