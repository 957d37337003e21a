"""An agent of a release is killed in each step of a switch, and of the return after a failed one. This build's agent ends the work.

Method: every command of the artifact names its step, and blocks while the test holds that step."""
import contextlib

from support.edge import Archive, ControlPlane, Host, add_file, text_of
from support.harness import main, wait_for
from support.released import last_released, releases

STEP = b'''#!/bin/sh
echo "$1" >>"$EDGED_DATA/steps"
while [ -e "$EDGED_DATA/hold-$1" ]; do sleep 0.05; done
'''
WORKER = b'''#!/bin/sh
trap 'trap "" TERM; rm -f "$EDGED_DATA/serving"; ./step stop-$1; exit' TERM
./step start-$1
[ $1 != bad ] || exit 1
echo $1 >"$EDGED_DATA/serving"
while :; do sleep 0.1; done
'''


def pack(host, version):
    def fill(tar):
        add_file(tar, "step", STEP, 0o755)
        add_file(tar, "serve", WORKER, 0o755)
    probe = {"command": ["/bin/sh", "-c", f'grep -qx {version} "$EDGED_DATA/serving"'], "every": "200ms"}
    about = {"name": "shop", "version": version, "worker": {"command": ["serve", version], "probe": probe, "start_within": "2m"},
             **{hook: ["step", f"{hook}-{version}"] for hook in ("check", "before", "apply")}}
    return Archive(host.folder, about, fill, mode="w")


def hand_over(release_of, version, step):
    with contextlib.closing(ControlPlane()) as plane, contextlib.ExitStack() as stack:
        host = stack.push(Host([plane.url]))
        host.start(program=last_released("edged", release_of))
        data, offer = host.artifact("shop") / "data", pack(host, version).offer("second")
        plane.want(pack(host, "old").offer("first"))
        plane.wait_runs("shop", "old")
        (data / "steps").unlink()
        (data / f"hold-{step}").touch()
        plane.want(offer)
        wait_for(step, lambda: step in text_of(data / "steps").split())
        host.kill()
        host.start()
        (data / f"hold-{step}").unlink()
        assert plane.wait_dealt(offer)["failed"] == (version == "bad"), step
        runs = "old" if version == "bad" else version
        plane.wait_runs("shop", runs)
        steps = text_of(data / "steps").split()
        assert text_of(data / "serving").strip() == runs and steps.index(f"apply-{runs}") < steps.index(f"start-{runs}"), (step, steps)
        assert f"before-{version}" not in steps[steps.index("stop-old"):] and steps.count(f"start-{runs}") == 1, (step, steps)
        wait_for("one keeper, between two probes", lambda: len(host.processes("keeper")) == 1)  # it forks for each


def hand_over_switch(release_of):
    for step in "check-new", "before-new", "stop-old", "apply-new", "start-new":
        hand_over(release_of, "new", step)


def hand_over_return(release_of):
    for step in "start-bad", "apply-old", "start-old":
        hand_over(release_of, "bad", step)


def test_switch_is_finished():
    hand_over_switch(releases()[-1].name)


def test_return_is_finished():
    hand_over_return(releases()[-1].name)


if __name__ == "__main__":
    main(globals())
