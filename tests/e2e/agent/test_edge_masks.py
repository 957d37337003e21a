"""What a worker was given stays masked for as long as its log lasts, however its secrets change meanwhile."""
import contextlib
import json
import os
import signal

from support.edge import edgectl, text_of
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.released import last_released
from agent.test_edge_confine import Site
from agent.test_edge_fleet import enrol

SAY = 'echo "login shop/$DB" >&3'


def rotate(path, value):
    path.with_suffix(".new").write_text(f"DB=marker-{value}\n")
    path.with_suffix(".new").rename(path)


def test_values_from_before_a_rotation_stay_masked():
    def read_views(lines):
        def read_logs():
            logs = cli(env, "logs", "shop", check=False).stdout
            return logs.count("login shop/") == lines and logs
        return wait_for(f"{lines} lines", read_logs) + cli(env, "status", "shop", check=False).stdout + json.dumps(site.about("shop"))
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        env = cli_env(cluster)
        with Site([cluster.nodes[0].url], confine=None, **enrol(cluster, "web-1")) as site:
            (site.folder / "secrets").mkdir()
            rotate(path := site.folder / "secrets/shop.env", "first")
            probe = ["sh", "-c", 'test ! -e $EDGED_DATA/trouble || { echo "probe as shop/$DB"; sleep 1; exit 1; }']
            cli(env, "wait", "settled", "--hosts", "web-1")
            worker = {"environment_file": str(path), "probe": {"command": probe, "every": "200ms", "timeout": "30s"}}
            cli(env, "release", site.pack("shop", "1", worker), "--prove", "1s", "--wait", "60s", timeout_s=90)
            site.run("shop", SAY)
            rotate(path, "second")
            crash(site)
            site.run("shop", SAY)
            (site.artifact("shop") / "data/trouble").touch()
            for value in "third", "fourth", "fifth":  # only probes get these
                rotate(path, value)
                wait_for("a probe with it", lambda value=value: value in text_of(site.state / "masks/shop/probe"))
            rotate(path, "last")
            site.restart()
            wait_for("the probe's words", lambda: "probe as" in site.about("shop")["why"])
            seen = read_views(2) + site.log()
            assert "marker-" not in seen and seen.count("shop/***DB***") >= 3, seen
            assert "marker-first" in text_of(site.artifact("shop") / "worker/log")
            if "Landlock is unavailable" not in json.dumps(site.read("/v1/doctor")):
                assert "Permission denied" in site.run("shop", "cat $STATE/masks/shop/worker", code=1)

            (site.artifact("shop") / "data/trouble").unlink()
            edgectl(site, "restart", "shop")
            previous = cli(env, "logs", "shop", "--previous").stdout
            assert previous.count("login shop/***DB***") == 2, previous
            edgectl(site, "restart", "shop")
            stored = "".join(map(text_of, (site.state / "masks/shop").iterdir()))
            assert "marker-last" in stored and "marker-first" not in stored, "they go with their log"


@contextlib.contextmanager
def enrolled():
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        with Site([cluster.nodes[0].url], confine=None, **enrol(cluster, "web-1")) as site:
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            yield cluster, site


def crash(site):
    pid = int(text_of(site.artifact("shop") / "data/pid"))
    os.kill(pid, signal.SIGKILL)  # its keeper starts another, which continues the log
    wait_for("the next worker", lambda: text_of(site.artifact("shop") / "data/pid").strip() not in ("", str(pid)))


def test_the_keeper_of_0_7_has_its_values_stored():
    with enrolled() as (cluster, site):
        rotate(path := site.folder / "shop.env", "first")
        site.restart(last_released("edged", "0.7.0"))
        edgectl(site, "activate", site.pack("shop", "1", {"environment_file": str(path)}))
        site.restart(BIN / "edged")
        cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
        for value in "first", "second":
            wait_for("its value", lambda value=value: value in text_of(site.state / "masks/shop/worker"))
            site.run("shop", SAY)
            rotate(path, "second" if value == "first" else "last")
            crash(site)
        seen = cli(cli_env(cluster), "logs", "shop").stdout
        assert seen.count("login shop/***DB***") == 2 and "marker-" not in seen + site.log(), seen


def test_masks_of_another_scope_last_as_long_as_its_worker():
    def stored():
        return "".join(map(text_of, (site.state / "masks/shop").glob("*")))
    with enrolled() as (cluster, site):
        def run(*words):
            cli(cli_env(cluster), *words, "--reason", "test", timeout_s=90)
        run("settings", "set", "shop", "--labels", "region=eu", "POOL=5", "--despite", "empty")
        rotate(path := site.folder / "shop.env", "first")
        run("release", site.pack("shop", "1", {"environment_file": str(path)}, check=["true"]), "--prove", "1s", "--wait", "60s")
        site.run("shop", "test $POOL = 5")
        rotate(path, "second")
        site.restart(labels={"region": "us"})  # `fleet label` would ask for a drain
        wait_for("the move", (site.state / "masks/shop/worker.moved").exists)
        site.run("shop", SAY)
        assert "login shop/***DB***" in cli(cli_env(cluster), "logs", "shop").stdout
        crash(site)
        wait_for("the next worker's masks", lambda: "marker-second" in stored())
        assert "marker-first" not in stored() + "".join(map(text_of, site.artifact("shop").glob("worker/log*")))


def test_a_hook_is_masked_with_what_it_got():
    with Site(confine=None) as site:
        rotate(path := site.folder / "shop.env", "first")
        path.chmod(0o666)
        check = ["sh", "-c", f'echo DB=marker-second >{path}; echo "login shop/$DB"; exit 1']
        said = edgectl(site, "activate", site.pack("shop", "1", {"environment_file": str(path)}, check=check), code=1)
        assert "login shop/***DB***" in said and "marker-" not in said + site.log(), said


def test_output_is_not_kept_while_its_secrets_cannot_be_stored():
    with Site(confine=None) as site:
        rotate(path := site.folder / "shop.env", "first")
        (site.state / "masks").mkdir(mode=0o555)
        edgectl(site, "activate", site.pack("shop", "1", {"environment_file": str(path)}))
        site.run("shop", SAY)
        site.wait_logged("output isn't kept")
        assert "marker-" not in text_of(site.artifact("shop") / "worker/log")
        (site.state / "masks").chmod(0o777)
        site.run("shop", SAY)
        wait_for("the line", lambda: "marker-first" in text_of(site.artifact("shop") / "worker/log"))
        assert "marker-first" in text_of(site.state / "masks/shop/worker")


if __name__ == "__main__":
    main(globals())
