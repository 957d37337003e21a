"""A short chaos run on real nodes, and the promises of tools/chaos itself: verdicts, exit codes, nothing left behind."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import types

from support.edge import listens
from support.harness import BIN, ROOT, Skip, main, wait_for

sys.path.insert(0, str(ROOT / "chaos/faults"))
import fleet  # pylint: disable=wrong-import-position
import world  # pylint: disable=wrong-import-position

# One of each sort, and quick ones. None that preloads a library: so does AddressSanitizer.
FAULTS = ("kill-leader,kill-all,thaw-leader,isolate-leader,majority,one-way,resets,corrupt-mark,wipe,second-cluster,failover,malformed,"
          "move-all,names-slow,block-leader-api,block-port")


def need_namespaces():
    prefix, why = world.isolation()
    if prefix is None:
        raise Skip(f"NO REAL CHAOS WAS MADE: no network namespaces here: {why}")


class Folder:
    def __enter__(self):
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-chaos-"))
        return self.path

    def __exit__(self, *_):
        shutil.rmtree(self.path, ignore_errors=True)


def words(out, *more):
    return [sys.executable, str(ROOT / "chaos/faults/main.py"), "--bin", str(BIN), "--out", str(out), *more]


def processes_of(folder):
    """Those that name the folder on their command line."""
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if str(folder).encode() in (path / "cmdline").read_bytes():
                found.append(path.name)
        except OSError:
            pass
    return found


def judge(path):
    return subprocess.run([str(BIN / "chaos-check"), str(path)], capture_output=True, text=True, timeout=120, check=False)


def lies_are_found(path):
    """The same history with one thing untrue is rejected: a stale read, a lost update, a doubled one, two leaders, half a transfer."""
    lines = path.read_text().splitlines()

    def index_of(*words):
        return next(i for i in range(len(lines) * 2 // 3, len(lines)) if all(w in lines[i] for w in words))

    read = json.loads(lines[i := index_of('"kind":"read","key"', '"outcome":"ok"', '"value":')])
    older = next(json.loads(l) for l in lines if f'"key":"{read["key"]}"' in l and '"value":' in l and '"kind":"set"' in l and '"outcome":"ok"' in l)
    stale = lines[:i] + [json.dumps(dict(read, value=older["value"], version=older["version"]))] + lines[i + 1:]
    audit = index_of('"type":"audit"', '"event":"flags.set"', '"request":"c')
    both = json.loads(lines[j := index_of('"kind":"read","parts"', '"outcome":"ok"')])
    both["parts"][0]["value"] += 1
    leader = next(json.loads(l) for l in lines if '"type":"leader"' in l)
    events = [i for i, l in enumerate(lines) if '"type":"event"' in l and '-e0"' in l]
    lies = {"a stale read": stale, "a lost update": lines[:audit] + lines[audit + 1:],
            "a doubled update": lines + [json.dumps(dict(json.loads(lines[audit]), seq=10**6, index=10**6))],
            "half a transfer": lines[:j] + [json.dumps(both)] + lines[j + 1:],
            "two leaders": lines + [json.dumps(dict(leader, node="n9"))],
            "a stream without its first record": lines[:events[0]] + lines[events[0] + 1:],
            "a stream without its last record": lines[:events[-1]] + lines[events[-1] + 1:],
            "a damage that nobody noticed": lines + ['{"type":"damage","node":"n1","what":"a flipped bit","begin_ns":1}']}
    changed = path.with_name("lie.jsonl")
    changed.write_text("\n".join(lines) + "\n")
    assert judge(changed).returncode == 0, judge(changed)
    for name, text in lies.items():
        changed.write_text("\n".join(text) + "\n")
        run = judge(changed)
        assert run.returncode == 1, (name, run)


def test_three_nodes_under_faults_keep_their_promises():
    need_namespaces()
    with Folder() as folder:
        run = subprocess.run(words(folder / "run", "--nodes", "3", "--minutes", "0.5", "--faults", FAULTS, "--seed", "7", "--rate", "200",
                                   "--clients", "24", "--probe"), capture_output=True, text=True, timeout=400, check=False)
        print(run.stdout[-1500:])
        if run.returncode == 3:
            raise Skip(f"NO REAL CHAOS WAS MADE: {run.stderr.strip()[-300:]}")
        if run.returncode:
            for log in sorted((folder / "run/nodes").glob("*/log")):
                print(f"--- {log.parent.name} ---\n{log.read_text(errors='replace')[-2000:]}")
        assert run.returncode == 0, (run.returncode, run.stdout[-3000:], run.stderr[-1000:])
        assert (folder / "run/history.jsonl").stat().st_size > 100000
        assert "no violation" in run.stdout.splitlines()[-1], run.stdout
        verdict = json.loads((folder / "run/verdict.json").read_text())
        page = (folder / "run/report.html").read_text()
        made = {json.loads(l)["name"] for l in (folder / "run/history.jsonl").read_text().splitlines() if '"type":"fault"' in l}
        assert made and {row["fault"] for row in verdict["availability"]} == made | {""}, verdict["availability"]
        assert all(d["detected"] and json.dumps(d["what"]) in page for d in verdict["damages"]), verdict["damages"]
        assert all(f'"name":"{name}"' in page for name in made), made
        lies_are_found(folder / "run/history.jsonl")


def test_a_secure_cluster_under_faults_serves_the_proven_only():
    need_namespaces()
    with Folder() as folder:
        run = subprocess.run(words(folder / "run", "--secure", "--nodes", "3", "--minutes", "0.3", "--seed", "3", "--rate", "100", "--faults",
                                   "revoke-token,new-authority,stranger,kill-leader", "--each"),
                             capture_output=True, text=True, timeout=400, check=False)
        assert run.returncode == 0 and "no violation" in run.stdout.splitlines()[-1], (run.returncode, run.stdout[-3000:], run.stderr[-1000:])
        made = {json.loads(l)["name"] for l in (folder / "run/history.jsonl").read_text().splitlines() if '"type":"fault"' in l}
        assert {"revoke-token", "new-authority", "stranger"} <= made, made


def test_what_hosts_must_not_run_is_seen():
    """A real agent with its worker, and no control plane: what the harness is told of them is untrue, or is made so."""
    with Folder() as folder:
        said = []
        run = types.SimpleNamespace(world=world.Loopback(), bin=BIN, out=folder, cluster=types.SimpleNamespace(nodes=[], security=None),
                                    arguments=types.SimpleNamespace(seed=1), violation=said.append)
        hosts = fleet.Fleet(run, 1)
        host = hosts.hosts[0]
        try:
            version = hosts.build("1.0")
            host.start()
            wait_for("the agent", lambda: listens(host.folder / "ctl.sock"))
            subprocess.run([str(BIN / "edgectl"), "--socket", str(host.folder / "ctl.sock"), "activate", str(version.archive)],
                           check=True, timeout=60)
            assert hosts.look() == [] and hosts.runs == {"h1": "1.0"}, hosts.look()
            hosts.taken_back.add("1.0")
            hosts.settle(-fleet.SETTLED_S)
            assert said == ["60 s after the last fault h1 runs 1.0, which was taken back"], said
            hosts.taken_back.clear()
            with subprocess.Popen(["sleep", "60"], env={"EDGED_RUN": f"{host.state}/"}) as second:
                wait_for("the second worker to be seen", lambda: hosts.look() == ["h1 has 2 workers"])  # not before it has its environment
                second.kill()
            about = host.state / "artifacts/shop/current/about"
            about.chmod(0o644)
            about.write_text("1.1")
            assert hosts.look() == ["h1 runs 1.0, and its about is of another version"], hosts.look()
            host.process.kill()
            host.process.wait()
            assert "ended with -9" in host.crash(), host.crash()
        finally:
            hosts.close()


def test_an_interrupted_or_killed_run_leaves_nothing():
    need_namespaces()
    for sig in (signal.SIGINT, signal.SIGKILL):
        with Folder() as folder:
            out = folder / "run"
            run = subprocess.Popen(words(out, "--nodes", "3", "--faults", "kill"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                   start_new_session=True)
            wait_for("nodes that run", lambda: len(processes_of(out / "nodes")) >= 3)
            run.send_signal(sig)
            assert run.wait(60) == (130 if sig == signal.SIGINT else -signal.SIGKILL)
            wait_for("all processes gone", lambda: not processes_of(out))
            assert str(out) not in pathlib.Path("/proc/mounts").read_text()
            if sig == signal.SIGINT:
                assert (out / "history.jsonl").exists()


def test_an_interrupt_that_python_drops_still_ends_the_run():
    """The first one lands in a finalizer. The cleanup outlasts the next one, and isn't cut short."""
    program = """
import time, world
class Slow:
    def __del__(self):
        print("in a finalizer", flush=True)
        time.sleep(600)
with world.ending_with_the_input():
    try:
        Slow()
        time.sleep(600)
    finally:
        time.sleep(2.5)
        print("cleaned up")
"""
    with subprocess.Popen([sys.executable, "-c", program], cwd=ROOT / "chaos/faults", stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as run:
        try:
            assert run.stdout.readline() == "in a finalizer\n"
            out, errors = run.communicate(timeout=60)
        finally:
            run.kill()
    assert out == "cleaned up\n" and "Exception ignored" in errors, (out, errors)


def test_wrong_usage_is_told_from_a_violation():
    with Folder() as folder:
        for more in (["--nodes", "1"], ["--faults", "nonsense"], ["--minutes", "x"], ["--nodes"]):
            run = subprocess.run(words(folder / "run", *more), capture_output=True, text=True, timeout=60, check=False)
            assert run.returncode == 2, (more, run)
        listed = subprocess.run([str(ROOT / "tools/chaos"), "--list"], capture_output=True, text=True, timeout=60, check=True).stdout
        for name in ("kill", "isolate-leader", "disk-full", "corrupt-log", "wipe", "clock-jump"):
            assert f"  {name} " in listed, listed


def test_without_namespaces_it_says_so_and_runs_on_loopback():
    with Folder() as folder:
        run = subprocess.run(words(folder / "run", "--nodes", "3", "--minutes", "0.02", "--faults", "kill,isolate-leader", "--no-namespaces"),
                             capture_output=True, text=True, timeout=200, check=False)
        assert run.returncode == 0, run
        assert "NO NETWORK NAMESPACES" in run.stderr and "isolate-leader is left out" in run.stdout, run


def test_a_harness_that_fails_proves_nothing():
    """An exception in a fault, and one around the whole run: exit 3, and nowhere a good verdict."""
    plants = {"in a fault": """
import catalog
@catalog.fault("broken", "planted", "the harness fails")
def broken(run):
    with run.fault("broken"):
        raise RuntimeError("planted in a fault")
""", "around the run": """
import catalog, run
catalog.fault("broken", "planted", "never made")(None)
def start_clients(self):
    raise RuntimeError("planted around the run")
run.Run.start_clients = start_clients
"""}
    for name, text in plants.items():
        with Folder() as folder:
            (folder / "sitecustomize.py").write_text(f"import sys\nsys.path.insert(0, {str(ROOT / 'chaos/faults')!r})\n{text}")
            run = subprocess.run(words(folder / "run", "--nodes", "3", "--minutes", "0.005", "--faults", "broken", "--no-namespaces"),
                                 env=dict(os.environ, PYTHONPATH=str(folder)), capture_output=True, text=True, timeout=200, check=False)
            assert run.returncode == 3, run
            assert f"planted {name}" in run.stdout and "NOT PROVEN" in run.stdout.splitlines()[-1], run
            assert "no violation" not in run.stdout + run.stderr, run


def run_planted(text: str) -> "subprocess.CompletedProcess[str]":
    with Folder() as folder:
        (folder / "sitecustomize.py").write_text(f"import sys\nsys.path.insert(0, {str(ROOT / 'chaos/faults')!r})\n{text}")
        return subprocess.run(words(folder / "run", "--nodes", "3", "--minutes", "0.005", "--faults", "kill-leader", "--agents", "0", "--no-namespaces"),
                              env=dict(os.environ, PYTHONPATH=str(folder)), capture_output=True, text=True, timeout=200, check=False)


def test_a_failed_setup_is_no_violation_but_a_long_gap_is() -> None:
    run = run_planted("import common, run\nrun.Run.start_clients = lambda _: common.wait_for('clients', bool, 0)")
    assert run.returncode == 3 and "the setup failed" in run.stderr and "VIOLATION" not in run.stdout, run
    run = run_planted("import common\ncommon.SINGLE_FAULT_GAP_S = 0")
    assert run.returncode == 1 and "kill-leader hit one node" in run.stdout, run


def test_a_soak_without_anything_to_do_is_no_success():
    with Folder() as folder:
        without = [w for kind in ("sim", "chaos", "mutants", "fuzz", "kills", "calls") for w in ("--without", kind)]
        soak = [sys.executable, str(ROOT / "chaos/soak/main.py"), "--out", str(folder)]
        for more, code in ((["--hours", "0.001", *without], 3), (["--hours", "-1"], 2), (["--hours", "1", "--without", "nothing"], 2)):
            run = subprocess.run([*soak, *more], capture_output=True, text=True, timeout=60, check=False)
            assert run.returncode == code, (more, run)


main(globals())
