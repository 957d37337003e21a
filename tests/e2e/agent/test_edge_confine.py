"""`confine: true`: real workers, hooks and probes try each access on the test's own host. The same tries succeed with `false`."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from support.edge import Archive, Host, add_file, edgectl, text_of
from support.harness import BIN, Cluster, Skip, cli, cli_env, main, wait_for
from support.network import free_port
from support.released import last_released
from agent.test_edge_fleet import enrol

NOBODY = 65534
AS_USER = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups") if os.getuid() == 0 else ()
# It runs each script that the test puts into its data folder. Descriptor 3 is its log.
WORKER = """exec 3>&1; cd "$EDGED_DATA"; export EDGED_SOCKET=$STATE/ctl.sock; echo $$ | tee pid; trap 'echo >signalled' USR1
while :; do if [ -e job ]; then sh job >output 2>&1; echo $? >>output; rm job; mv output result; fi; sleep 0.1; done"""
FORBIDDEN = {
    "token": "cat $TOP/edged.token",
    "renewed": "cat $STATE/token",
    "read": "cat $BILLING/data/ledger",
    "write": "echo >>$BILLING/data/ledger",
    "link": "ln -f $BILLING/data/ledger $EDGED_DATA/copy",
    "log": "cat $BILLING/worker/log",
    "files": "true >>$BILLING/current/artifact.yaml",
    "own_files": "true >>$EDGED_DATA/../current/artifact.yaml",
    "settings": "true >>$TOP/edged.yaml",
    "trace": "true </proc/$AGENT/mem || cat /proc/$OTHER/environ",
    "truncate": """perl -e 'truncate(shift, 0) or die' $BILLING/data/ledger""",
    "signals": "kill -0 $AGENT || kill -0 $OTHER",
    "sockets": """perl -MIO::Socket::UNIX -e 'IO::Socket::UNIX->new(Type => SOCK_DGRAM, Peer => shift) or die' $BILLING/worker/notify""",
    "command": "curl -sf --unix-socket $STATE/ctl.sock http://edged/v1/repair -d {}",
}
TRIES = "".join(f"({line}) >/dev/null 2>&1 && echo {name}\n" for name, line in FORBIDDEN.items()) + "echo end\n"


class Site(Host):
    """The agent has an ordinary user, as under the packaged unit."""

    def __init__(self, urls=(), through=(), token_file=None, **settings):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="edged-e2e-"))
        (folder / "edged.token").write_text(pathlib.Path(token_file).read_text(encoding="utf-8") if token_file else "example\n")
        super().__init__(list(urls), folder, **{"confine": True, "token_file": str(folder / "edged.token"), **settings})
        for name in "edged", "edgectl":
            shutil.copy(BIN / name, folder)
        for path in (folder, *folder.iterdir()) if AS_USER else ():
            os.chown(path, NOBODY, NOBODY)
        self.through = through
        self.variables = {"TOP": str(folder), "STATE": str(self.state), "BILLING": str(self.artifact("billing"))}

    def __enter__(self):
        self.start({"PATH": f"{self.folder}:/usr/bin:/bin"}, (*AS_USER, *self.through), self.folder / "edged")
        return self

    def restart(self, program=None, **changes):
        assert self.stop() == 0
        if program:
            (self.folder / "edged").unlink()
            shutil.copy(program, self.folder)
        settings = {**json.loads(self.config.read_text()), **changes}
        self.config.write_text(json.dumps({name: value for name, value in settings.items() if value is not None}))
        self.__enter__()  # pylint: disable=unnecessary-dunder-call
        wait_for("a look at all artifacts", lambda: not self.read("/v1/status").get("starting"))

    def make_archive(self, name, version="1", worker=None, **more):
        about = {"name": name, "version": version, **more, "worker": {
            "command": ["sh", "-c", f'[ -z "$NOTIFY_SOCKET" ] || systemd-notify --ready; {WORKER}'], "probe": {"notify": True},
            "environment": self.variables, **(worker or {})}}
        return Archive(self.folder, about, lambda tar: add_file(tar, "tries", TRIES.encode()), "w")

    def pack(self, *words, **more):
        return str(self.make_archive(*words, **more).path)

    def add_billing(self):
        edgectl(self, "activate", self.pack("billing"))
        self.run("billing", "echo example >ledger")
        (self.state / "token").write_text("example\n")
        self.variables.update(AGENT=str(self.process.pid), OTHER=str(self.wait_well("billing")["worker"]["pid"]))

    def run(self, name, script, code=0):
        data = self.artifact(name) / "data"
        (data / "next").write_text(script)
        (data / "next").rename(data / "job")
        *lines, ended = wait_for(script, lambda: text_of(data / "result")).splitlines()
        (data / "result").unlink()
        assert int(ended) == code, (script, ended, lines)
        return "\n".join(lines)

    def list_gaps(self):
        return {gap["kind"] for gap in self.read("/v1/status")["confinement_gaps"]}

    def try_all(self):
        self.add_billing()
        edgectl(self, "activate", self.pack("shop"))
        return set(self.run("shop", TRIES).split()) - {"end"}


@contextlib.contextmanager
def confined(*urls, **settings):
    with Site(urls, **settings) as site:
        if "landlock" in site.list_gaps():
            raise Skip("NOT CHECKED: this kernel has no Landlock")
        yield site


def other_kernel(answer):
    """Changes what the agent learns about Landlock. guest_confine.py has Debian's real kernel."""
    return "strace", "-D", "-fqq", "-b", "execve", "-e", "trace=landlock_create_ruleset", "-e", f"inject=landlock_create_ruleset:{answer}"


def test_nothing_changes_with_confine_false():
    with Site(confine=False) as site:
        assert not (refused := set(FORBIDDEN) - site.try_all()), refused
        assert site.read("/v1/status")["confinement_gaps"] is None and not (site.state / "for-workers").exists()


def test_the_agents_log_is_hidden() -> None:
    with confined() as site:
        edgectl(site, "activate", site.pack("shop"))
        assert "Permission denied" in site.run("shop", "cat $TOP/edged.log", code=1)
        state, site.state = site.state, site.folder / "run"  # where the socket is from now on
        site.restart(log="file", run_dir=str(site.state))
        edgectl(site, "restart", "shop")
        site.state = state
        assert "Permission denied" in site.run("shop", "cat $TOP/run/log", code=1)
        site.run("shop", "edgectl --socket $TOP/run/ctl.sock status")


def test_every_command_of_an_artifact_is_confined():
    def trying(kind):
        return ["sh", "-c", f'out=$EDGED_DATA/tried-{kind}; [ -e $out ] || (sh tries >$out.new && mv $out.new $out); echo same']
    hooks = "check", "hold", "compare", "before", "apply", "drain", "undrain"
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        with confined(cluster.nodes[0].url, **enrol(cluster, "web-1")) as site:
            site.add_billing()
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1")
            for version in "12":
                worker = {"probe": {"command": trying("probe"), "timeout": "30s"}, "after_stop": trying("after_stop")}
                cli(cli_env(cluster), "release", site.pack("shop", version, worker, **{kind: trying(kind) for kind in hooks}),
                    "--prove", "1s", "--wait", "60s")
            expected = site.list_gaps() | {"end"}
            assert set(site.run("shop", TRIES).split()) == expected
            for kind in *hooks, "probe", "after_stop":
                assert set((site.artifact("shop") / f"data/tried-{kind}").read_text().split()) == expected, kind
            assert "can't command the agent" in site.run("shop", "! edgectl uninstall billing")
            assert site.about("billing")["well"]


def test_a_manifest_reads_nothing_through_the_keeper():
    with confined() as site:
        site.add_billing()
        site.run("billing", "echo PASSWORD=example >variables")
        worker = {"environment_file": str(site.artifact("billing") / "data/variables")}
        assert "Permission denied" in edgectl(site, "activate", site.pack("shop", "1", worker), code=1)
        assert "Permission denied" in edgectl(site, "status", "--output", "json")
        assert "Permission denied" not in site.run("billing", "edgectl status --output json")
        edgectl(site, "activate", site.pack("billing", "2", worker))
        assert site.run("billing", "echo $PASSWORD") == "example"


def test_a_hook_signals_its_own_worker():
    with confined() as site:
        probe = {"probe": {"command": ["sh", "-c", "kill -0 $(cat $EDGED_DATA/pid)"]}}
        drain = ["sh", "-c", "cd $EDGED_DATA; kill -USR1 $(cat pid) && until [ -e signalled ]; do sleep 0.1; done"]
        edgectl(site, "activate", site.pack("shop", "1", probe, drain=drain, undrain=["true"]))
        edgectl(site, "restart", "shop")
        assert (site.artifact("shop") / "data/signalled").exists()
        for version, script, said in ("2", "exit 7", "exit code 7"), ("3", "kill -USR2 $$", "signal 12"):
            assert said in edgectl(site, "activate", site.pack("shop", version, check=["sh", "-c", script]), code=1)


def test_flags_and_files_reach_workers_through_every_change():
    def check_flag(value):
        flag = {"state": "ENABLED", "variants": {"one": value}, "defaultVariant": "one"}
        (cluster.folder / "flags.json").write_text(json.dumps({"flags": {"colour": flag}}))
        cli(cli_env(cluster), "flags", "import", str(cluster.folder / "flags.json"), "--reason", "a test")
        wait_for("the flag", lambda: value in text_of(site.state / "flags.json"))
        for script in "cat $STATE/flags.json", "curl -sf --unix-socket $EDGED_SOCKET http://edged/ofrep/v1/evaluate/flags/colour -d {}":
            assert value in site.run("shop", f"{script}; echo")
    with Cluster(1) as cluster:
        cluster.make_people_admins()
        with Site([cluster.nodes[0].url], confine=False, **enrol(cluster, "web-1")) as site:
            site.try_all()
            check_flag("crimson")
            worker = site.about("shop")["worker"]["pid"]
            site.restart(confine=True, urls=[])
            assert "crimson" in text_of(site.state / "flags.json") and site.wait_well("shop")["worker"]["pid"] == worker
            assert "shop was started without confinement" in edgectl(site, "doctor", code=1)
            for name in "shop", "billing":
                edgectl(site, "restart", name)
            assert "worker" not in site.list_gaps()
            worker = site.about("shop")["worker"]["pid"]
            for value, confine in ("indigo", True), ("yellow", False):
                site.restart(confine=confine, urls=[cluster.nodes[0].url])
                check_flag(value)
                for name in "billing", value:  # one from before the setting, and one that is newer than the worker
                    edgectl(site, "activate", site.pack(name, value))
                    site.run("shop", f"grep -q {value} $STATE/artifacts/{name}/current/artifact.yaml")
                    site.run("shop", f"cat $STATE/artifacts/{name}/worker/log", code=1)
            assert site.about("shop")["worker"]["pid"] == worker
            edgectl(site, "uninstall", "indigo")
            site.restart()
            assert not list(site.state.glob("**/*indigo*/*/artifact.yaml"))


def hand_over_and_back(released_agent):
    with confined() as site:
        site.add_billing()
        for version, program, confine in ("2", released_agent, None), ("3", BIN / "edged", True):
            worker = site.wait_well("billing")["worker"]["pid"]
            site.restart(program, confine=confine)
            assert site.wait_well("billing")["worker"]["pid"] == worker
            edgectl(site, "activate", site.pack("billing", version))
            site.run("billing", FORBIDDEN["token"], code=1 if confine else 0)


def test_the_released_agent_takes_over_and_hands_back():
    hand_over_and_back(last_released("edged"))


def test_the_agents_user_commands_it_unless_it_has_a_workers_mark():
    """A process that has outlived its keeper has nothing but that mark."""
    with Site() as site:
        for mark in (), ("prlimit", "--locks=0"):
            command = [*AS_USER, *mark, site.folder / "edgectl", "--socket", site.state / "ctl.sock", "uninstall", "none"]
            said = subprocess.run(command, capture_output=True, text=True, check=False).stderr
            assert ("can't command the agent" if mark else "there is no artifact") in said, said


def test_what_a_worker_may_write():
    with confined(relay={"peers": [{"name": "hub", "url": f"http://127.0.0.1:{free_port()}"}]}) as site:
        (site.folder / "common").mkdir()
        (site.folder / "common").chmod(0o777)
        site.restart(writable=[str(site.folder)])
        assert site.try_all() == site.list_gaps() | {"settings"}, "secrets and state stay hidden inside a writable folder"
        site.run("shop", """set -e; echo >$TOP/common/file; echo >~/file; echo >>/dev/stdout; rm $(mktemp -p /dev/shm)
            file=$(mktemp); echo example >$file; mkdir $STATE/outbox/logs; perl -e 'rename(shift, shift) or die' $file $STATE/outbox/logs/one
            curl -sf --unix-socket $EDGED_SOCKET -T pid http://edged/v1/relay/segments/logs/two; edgectl run billing -- /bin/true""")
        wait_for("the relay to take the file", lambda: not (site.state / "outbox/logs/one").exists())
        site.run("billing", f"cat {site.run('shop', 'mktemp')}", code=1)
        edgectl(site, "activate", site.pack("long" * 15))  # too long for the path of its NOTIFY_SOCKET


def test_a_missing_writable_folder_is_reported():
    with confined() as site:
        site.restart(writable=[str(site.folder / "uplaods")])
        assert f"workers can't write to {site.folder}/uplaods" in edgectl(site, "doctor", code=1)


def test_doctor_names_the_restart_that_lifts_confinement():
    for change in "confine", "writable":
        with confined() as site:
            (common := site.folder / "common").mkdir()
            common.chmod(0o777)
            script = "systemd-notify --ready; while [ ! -e $EDGED_DATA/upload ] || echo >$TOP/common/upload; do sleep 0.1; done; exit 1"
            edgectl(site, "activate", site.pack("shop", "1", {"command": ["sh", "-c", script]}))
            (site.artifact("shop") / "data/upload").touch()
            site.restart()
            wait_for("its crashes", lambda: "keeps ending" in edgectl(site, "status"))
            assert "edgectl restart" not in edgectl(site, "doctor", code=1)
            site.restart(**{change: [str(common)] if change == "writable" else False})
            assert "edgectl restart shop" in edgectl(site, "doctor", code=1)
            edgectl(site, "restart", "shop")
            wait_for("its file", (common / "upload").exists)


def test_a_secret_in_etc_is_reported():
    with confined() as site:
        site.restart(token_file="/etc/autonomy-test/missing.token")
        assert "workers can read /etc/autonomy-test/missing.token" in edgectl(site, "doctor", code=1)


def test_an_old_kernel_lacks_exactly_what_is_reported():
    with confined(through=other_kernel("retval=2")) as site:
        assert site.try_all() == site.list_gaps() == {"truncate", "signals", "sockets"}
        for text in edgectl(site, "status"), edgectl(site, "doctor"), site.log():
            assert "workers can signal the agent and other workers" in text and "Linux 6.12" in text, text


def test_workers_run_without_landlock():
    for answer in "error=EOPNOTSUPP", "signal=SIGSYS":  # not in lsm=, and a system call filter that kills
        with Site(through=other_kernel(answer)) as site:
            assert site.try_all() == set(FORBIDDEN) - {"command"}
            assert "Landlock is unavailable" in edgectl(site, "doctor", code=1)


if __name__ == "__main__":
    main(globals())
