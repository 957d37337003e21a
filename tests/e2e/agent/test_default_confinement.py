"""Without `confine`: which versions are confined, and what they can still do. Real workers, hooks and probes try each access."""
import contextlib
import json
import shutil

from support.edge import ControlPlane, edgectl, text_of
from support.harness import BIN, Cluster, Skip, cli, cli_env, main, wait_for
from support.released import last_released
from agent.test_edge_confine import FORBIDDEN, TRIES, Site, other_kernel
from agent.test_edge_fleet import enrol

ALLOWED = {"own_files", "signals", "sockets", "end"}
TOKEN = FORBIDDEN["token"]


def need_landlock(site):
    if "Landlock is unavailable" in json.dumps(site.read("/v1/doctor")):
        raise Skip("NOT CHECKED: this kernel has no Landlock")


@contextlib.contextmanager
def offered(**settings):
    """@return a host, and a function that offers it a version of shop and gives the host's report"""
    def offer(version, confine=True, action="activate", worker=None, **more):
        if version not in archives:
            archives[version] = site.make_archive("shop", version, worker, **more)
        wanted = archives[version].offer(f"offer-{plane.index}", confine=confine, action=action)
        plane.want(wanted)
        return plane.wait_dealt(wanted)
    archives = {}
    with contextlib.closing(ControlPlane()) as plane, Site([plane.url], confine=None, **settings) as site:
        if not settings:
            need_landlock(site)
        yield site, offer


def reboot(site, program=None, **changes):
    site.restart(program, **changes)
    edgectl(site, "restart", "shop")


def test_a_release_confines_every_command_and_leaves_the_rest_of_the_host_open():
    def trying(kind):
        return ["sh", "-c", f'out=$EDGED_DATA/tried-{kind}; [ -e $out ] || (sh tries >$out.new && mv $out.new $out); echo same']

    def release(path):
        cli(cli_env(cluster), "release", path, "--prove", "1s", "--wait", "60s", timeout_s=90)
    hooks = "check", "hold", "compare", "before", "apply", "drain", "undrain"
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        with Site([cluster.nodes[0].url], confine=None, **enrol(cluster, "web-1")) as site:
            need_landlock(site)
            (site.folder / "uploads").mkdir()
            (site.folder / "uploads").chmod(0o777)
            site.add_billing()
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            assert not (site.state / "for-workers").exists(), "no file moves before the first confined version"
            for version in "12":
                worker = {"probe": {"command": trying("probe"), "timeout": "30s"}, "after_stop": trying("after_stop")}
                release(site.pack("shop", version, worker, **{kind: trying(kind) for kind in hooks}))
            expected = ALLOWED | ({"truncate"} if "can truncate" in edgectl(site, "doctor") else set())
            assert set(site.run("shop", TRIES).split()) == expected
            for kind in *hooks, "probe", "after_stop":  # a check comes before the link to its own files
                assert set((site.artifact("shop") / f"data/tried-{kind}").read_text().split()) | {"own_files"} == expected, kind
            assert "`confine: false`" in site.run("shop", "! edgectl uninstall billing")
            assert "billing 1 isn't confined" in site.run("billing", f"{TOKEN} && edgectl doctor"), "it came by hand, and may command the agent"

            flag = {"state": "ENABLED", "variants": {"one": "crimson"}, "defaultVariant": "one"}
            (cluster.folder / "flags.json").write_text(json.dumps({"flags": {"colour": flag}}))
            cli(cli_env(cluster), "flags", "import", str(cluster.folder / "flags.json"), "--reason", "a test")
            wait_for("the flag", lambda: "crimson" in text_of(site.state / "flags.json"))
            edgectl(site, "activate", site.pack("later"))
            site.run("later", "cd -P ../current; test ../../data/pid -ef $EDGED_DATA/pid")
            site.run("shop", """set -e; test $HOME = $EDGED_DATA; echo >$TOP/uploads/file; mv $TOP/uploads/file .
                rm $(mktemp) $(mktemp -p /var/tmp)
                grep -q crimson $STATE/flags.json; cat $STATE/artifacts/later/current/artifact.yaml $TOP/edged.yaml >/dev/null
                curl -sf --unix-socket $EDGED_SOCKET http://edged/ofrep/v1/evaluate/flags/colour -d {} >/dev/null""")
            site.run("shop", "cat $STATE/artifacts/later/data/pid", code=1)


def test_a_version_that_has_run_here_unconfined_stays_so():
    with offered() as (site, offer):
        offer("1", confine=False)
        offer("2")
        for _ in range(2):
            site.run("shop", TOKEN, code=1)
            reboot(site)
        offer("1", action="revert")
        for _ in range(2):
            site.run("shop", TOKEN)
            reboot(site)
        assert "shop 1 isn't confined" in json.dumps(site.read("/v1/doctor"))
        offer("2")
        site.run("shop", TOKEN, code=1)
        reboot(site, confine=False)
        site.run("shop", f"{TOKEN} && test $HOME = $EDGED_DATA")
        offer("3")
        site.run("shop", f'{TOKEN} && [ "$HOME" != $EDGED_DATA ]')


def test_an_artifact_that_comes_later_has_the_same_layout():
    with offered() as (site, offer):
        offer("1")
        for name in "later", "last":
            edgectl(site, "activate", site.pack(name))
            site.run(name, "cd -P ../current; cat ../../../shop/current/artifact.yaml ../../data/pid ../../current/artifact.yaml >/dev/null")
            site.run("shop", f"cd -P ../current; cat ../../../{name}/current/artifact.yaml >/dev/null")
            site.run("shop", f"cat ../../{name}/data/pid", code=1)
            site.run("shop", f"touch ../../{name}/versions/file", code=1)


def test_a_host_that_does_not_confine_has_tried_nothing():
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        urls, env = [cluster.nodes[0].url], cli_env(cluster)
        with Site(urls, confine=False, **enrol(cluster, "web-1")) as first:
            cli(env, "wait", "settled", "--hosts", "web-1")
            first.restart()
            cli(env, "release", first.pack("shop"), "--prove", "1s", "--wait", "60s", timeout_s=90)
            with Site(urls, confine=None, **{**enrol(cluster, "web-2"), "name": "web-2"}) as new:
                need_landlock(new)
                new.wait_well("shop")
                new.run("shop", "grep -q 'NoNewPrivs:.0' /proc/self/status")


def test_a_kernel_that_gains_or_loses_landlock_stops_nothing():
    without = other_kernel("error=EOPNOTSUPP")
    with offered(through=without) as (site, offer):
        assert not offer("1")["failed"]
        assert "warning: Landlock is unavailable" in edgectl(site, "doctor")
        site.through = ()
        reboot(site)
        need_landlock(site)
        site.run("shop", TOKEN)
        offer("2")
        site.run("shop", TOKEN, code=1)
        site.through = without
        reboot(site)
        site.run("shop", f"{TOKEN} && test $HOME = $EDGED_DATA")


def test_the_failure_names_the_setting():
    if not shutil.which("sudo"):
        raise Skip("NOT CHECKED: install sudo")
    sudo, needs = ["sudo", "-n", "true"], "sudo needs `confine: false`"
    with offered() as (site, offer):
        if "run as root" in edgectl(site, "doctor"):
            raise Skip("NOT CHECKED: root needs no new privileges")
        assert needs in offer("1", worker={"command": sudo})["detail"]
        assert needs in offer("2", check=sudo)["detail"]
        assert needs in offer("3", worker={"probe": {"command": sudo}, "start_within": "5s"})["detail"]
        assert "it is confined" in offer("4", check=["sh", "-c", TOKEN])["detail"]
        assert "confine" not in offer("5", confine=False, check=sudo)["detail"]


def test_the_agent_of_0_7_takes_over_and_hands_back():
    old = last_released("edged", "0.7.0")
    with offered() as (site, offer):
        offer("1")
        offer("2")
        offer("1", action="revert")
        site.wait_verified("shop")
        reboot(site, old)
        site.run("shop", TOKEN)
        reboot(site, BIN / "edged")
        site.run("shop", TOKEN, code=1)
        for version in "23":  # one that was rolled back, perhaps because it was confined, and a new one
            site.restart(old)
            assert not offer(version)["failed"]
            reboot(site, BIN / "edged")
            site.run("shop", TOKEN)


if __name__ == "__main__":
    main(globals())
