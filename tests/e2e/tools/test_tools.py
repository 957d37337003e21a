"""tools/up and tools/down do what they say: again, after a kill, with what an earlier run chose, and nothing else's."""
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import urllib.request

from support.harness import BIN, ROOT, UP_BUILD, Skip, in_parallel, main, wait_for
from support.network import free_base_port
from support.terminal import Terminal


def tool(name, *arguments, check=True):
    run = subprocess.run([str(ROOT / "tools" / name), *arguments], capture_output=True, text=True, timeout=300, check=False)
    if check and run.returncode:
        raise AssertionError(f"{name}: exit {run.returncode}\n{run.stdout}\n{run.stderr}")
    return run


def status(folder, node):
    url = (folder / node / "url").read_text().strip()
    with urllib.request.urlopen(url + "/v1/ha/status", timeout=10) as answer:
        return json.load(answer)


def has_voters(folder, count):
    """Without waiting: tools/up has, until the leader knew of them. The others hear of it later."""
    voters = {f"n{i}": "voter" for i in range(1, count + 1)}
    return any({m["name"]: m["role"] for m in status(folder, name)["members"]} == voters for name in voters)


def pids(folder):
    return {n: int((folder / n / "pid").read_text()) for n in ("n1", "n2", "n3") if (folder / n / "pid").exists()}


def runs(pid):
    """A process that nobody has reaped yet doesn't run."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):  # reaped before the open, or before the read
        return False


def test_up_is_repeatable_and_down_stops_what_it_started():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-tools-")) / "run"
    base = str(free_base_port())
    try:
        tool("up", "--dir", str(folder), "--base-port", base, UP_BUILD)
        first = pids(folder)
        assert has_voters(folder, 3)
        tool("up", "--dir", str(folder))
        assert pids(folder) == first, "what runs is left alone"
        subprocess.run(["kill", "-9", str(first["n2"])], check=True)
        wait_for("its end", lambda: not runs(first["n2"]))
        tool("up", "--dir", str(folder))
        second = pids(folder)
        assert second["n2"] != first["n2"] and second["n1"] == first["n1"] and second["n3"] == first["n3"]
        env = (folder / "env").read_text()
        for name in ("AUTONOMY_ORCHESTRATOR_URL", "AUTONOMY_ORCHESTRATOR_FALLBACK_URLS", "AUTONOMY_OPERATOR", "AUTONOMY_AUDIT_DIR", "AUTONOMY_CONFIG_FILE", "PATH"):
            assert name in env, name
        cluster_id = status(folder, "n1")["cluster_id"]
        tool("up", "--dir", str(folder), "--nodes", "5")
        assert has_voters(folder, 5), "three grow to five voters"
        assert pids(folder) == second, "and run on"
        tool("down", "--dir", str(folder))
        assert [p for p in second.values() if runs(p)] == []
        tool("up", "--dir", str(folder))
        assert status(folder, "n1")["cluster_id"] == cluster_id, "data stays"
        tool("up", "--dir", str(folder), "--fresh", "--base-port", base, UP_BUILD)
        assert status(folder, "n1")["cluster_id"] != cluster_id, "fresh means from nothing"
    finally:
        tool("down", "--dir", str(folder), check=False)
        shutil.rmtree(folder.parent, ignore_errors=True)


def test_two_at_once_make_one_cluster_and_agents_are_remembered():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-tools-")) / "run"
    first = ["--dir", str(folder), "--base-port", str(free_base_port()), "--nodes", "1", "--agents", "1", UP_BUILD]

    def agent_is_up():
        """Without waiting: tools/up has."""
        subprocess.run([str(BIN / "edgectl"), "--socket", str(folder / "a1/ctl.sock"), "status"], check=True, capture_output=True)
        with urllib.request.urlopen((folder / "n1/url").read_text() + "/v1/hosts/a1", timeout=10) as answer:
            return json.load(answer)["silent_since"] is None

    try:
        said = []
        in_parallel(2, lambda _: said.append(tool("up", *first).stderr))
        assert any("waiting for another tools/up, which starts" in text for text in said), said
        assert agent_is_up() and (folder / "a1/edged.yaml").read_text().count("state_dir") == 1
        tool("down", "--dir", str(folder))
        tool("up", "--dir", str(folder))
        assert agent_is_up()
    finally:
        tool("down", "--dir", str(folder), check=False)
        shutil.rmtree(folder.parent, ignore_errors=True)


def test_up_refuses_the_ports_of_another_cluster():
    with tempfile.TemporaryDirectory(prefix="autonomy-tools-") as name:
        first, second, base = pathlib.Path(name, "first"), pathlib.Path(name, "second"), free_base_port()
        try:
            tool("up", "--dir", str(first), "--base-port", str(base), "--nodes", "1", UP_BUILD)
            for nodes in "12":
                run = tool("up", "--dir", str(second), "--base-port", str(base), "--nodes", nodes, UP_BUILD, check=False)
                assert run.returncode == 1 and f"port {base + 1}, which is in use" in run.stderr, run
            assert has_voters(first, 1) and not list(second.iterdir()), "nothing has joined, and another port can still be chosen"
        finally:
            for folder in first, second:
                tool("down", "--dir", str(folder), check=False)


def test_wrong_usage_is_told_with_exit_2():
    for arguments in (["--nodes", "0"], ["--nodes"], ["--base-port", "80"], ["--what"]):
        with tempfile.TemporaryDirectory(prefix="autonomy-usage-") as folder:
            run = tool("up", "--dir", folder, *arguments, check=False)
        assert run.returncode == 2, (arguments, run)
    assert tool("test", "--what", check=False).returncode == 2
    assert tool("down", "--what", check=False).returncode == 2
    for name in ("up", "down", "test", "soak", "package", "release", "build-in-container", "in-debian13", "mutate", "regenerate"):
        run = tool(name, "--help", check=False)
        assert run.returncode in (0,), (name, run)
        assert "tools/" in run.stdout


def test_a_machine_without_the_packages_gets_them():
    """Goal: the first command on a new machine installs, and doesn't end in silence.
    Method: the real function under the tools' own `set -e`, with a dpkg-query that knows nothing and an apt-get that only writes down."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-packages-"))
    try:
        for name, text in {"dpkg-query": "exit 1", "apt-get": f'echo "$@" >>{folder}/asked', "apt-cache": "echo bookworm-backports"}.items():
            (folder / name).write_text(f"#!/bin/sh\n{text}\n")
            (folder / name).chmod(0o755)
        script = f"set -euo pipefail; PATH={folder}:$PATH; . {ROOT}/tools/lib.sh; as_root() {{ \"$@\"; }}; need_packages"
        run = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=60, check=False)
        asked = (folder / "asked").read_text() if (folder / "asked").exists() else ""
        assert run.returncode == 0 and "libraft-dev" in asked and "librocksdb-dev" in asked, (run, asked)
    finally:
        shutil.rmtree(folder)


def test_retired_backports_are_explained_and_leave_no_source():
    """The real apt, with an /etc/apt of its own, whose mirror has bookworm alone. An earlier version has left its source there."""
    if subprocess.run(["unshare", "--map-root-user", "--mount", "true"], check=False).returncode:
        raise Skip("NOT CHECKED: no mount namespace can be made here")
    with tempfile.TemporaryDirectory(prefix="autonomy-apt-") as name:
        folder = pathlib.Path(name)
        for part in "apt/sources.list.d", "apt/apt.conf.d", "lists/partial", "mirror/dists/bookworm/main/binary-all":
            (folder / part).mkdir(parents=True)
        (folder / "mirror/dists/bookworm/main/binary-all/Packages").touch()
        (folder / "mirror/dists/bookworm/Release").write_text("Codename: bookworm\nComponents: main\nArchitectures: all\nSHA256:\n"
                                                              f" {hashlib.sha256().hexdigest()} 0 main/binary-all/Packages\n")
        for file, suite in ("sources.list", "bookworm"), ("sources.list.d/autonomy-backports.list", "bookworm-backports"):
            (folder / "apt" / file).write_text(f"deb [trusted=yes arch=all] file:{folder}/mirror {suite} main\n")
        (folder / "apt/apt.conf").write_text(f'Dir::State::Lists "{folder}/lists";\nDir::Cache "{folder}";\nAPT::Sandbox::User "root";\n')
        script = f"""mount --bind {folder}/apt /etc/apt; . {ROOT}/tools/lib.sh; root={folder}
            distribution() {{ echo debian12; }}; dpkg-query() {{ false; }}; packages() {{ echo libraft-dev; }}
            (need_packages) || echo "exit $?"; apt-get update"""
        run = subprocess.run(["unshare", "--map-root-user", "--mount", "bash", "-euo", "pipefail", "-c", script], stdin=subprocess.DEVNULL,
                             capture_output=True, text=True, timeout=120, check=False)
        assert run.returncode == 0 and "exit 3" in run.stdout and "tools/build-in-container" in run.stderr, run
        assert not list((folder / "apt/sources.list.d").iterdir())


def private_apt(folder):
    """A script that makes the real apt resolve against a mirror and a list of installed packages in `folder`, and simulate the installation.
    Both libraries are installed at version 1. The mirror has version 2 of each, and still has version 1 of libkept."""
    def entry(name, version, more=""):
        library = name.removesuffix("-dev")
        depends = f"Depends: {library} (= {version})\n" * (name != library)
        return f"Package: {name}\nSource: {library[3:]}\nVersion: {version}\nArchitecture: all\nMaintainer: x\nDescription: x\n{depends}{more}\n"

    for part in "etc/apt/preferences.d", "etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial":
        (folder / part).mkdir(parents=True)
    (folder / "status").write_text("".join(entry(name, 1, "Status: install ok installed\n") for name in ("libkept", "libgone")))
    (folder / "Packages").write_text("".join(entry(name + kind, version, "Filename: x.deb\nSize: 1\n") for kind in ("", "-dev")
                                             for name, version in (("libkept", 1), ("libkept", 2), ("libgone", 2))))
    (folder / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{folder} ./\n")
    (folder / "apt.conf").write_text(f'Dir "{folder}";\nDir::State::status "{folder}/status";\nAPT::Get::Simulate "true";\n')
    return f"""set -euo pipefail; . {ROOT}/tools/lib.sh; root={folder}; export APT_CONFIG={folder}/apt.conf DPKG_ADMINDIR={folder}
        distribution() {{ echo debian13; }}; packages() {{ echo "$@"; }}; as_root() {{ "$@"; }}; need_packages """


def test_installing_asks_first_and_upgrades_only_what_it_must():
    with tempfile.TemporaryDirectory(prefix="autonomy-apt-") as name:
        script, logs = private_apt(pathlib.Path(name)), pathlib.Path(name, "build/logs")
        for answers, code, steps in ("n", 3, []), ("yn", 3, ["apt-update"]), ("yy", 0, ["apt-install", "apt-update"]):
            with Terminal([], {"AUTONOMY_ASSUME_YES": ""}, program=["bash", "-c", script + "libkept-dev libgone-dev"], lenient=True) as terminal:
                for answer, question in zip(answers, ("libgone-dev", "must also: upgrade libgone")):
                    terminal.wait_for_raw(f"{question}\r\nContinue?", "the question")
                    os.write(terminal.master, f"{answer}\n".encode())
                assert terminal.process.wait(300) == code
            assert sorted(log.stem for log in logs.glob("*")) == steps
        installed = {line.split()[1] for line in (logs / "apt-install.log").read_text().splitlines() if line.startswith("Inst ")}
        assert installed == {"libkept-dev", "libgone-dev", "libgone"}, installed


def test_a_step_prints_one_line_or_the_end_of_its_log():
    with tempfile.TemporaryDirectory(prefix="autonomy-apt-") as name:
        script = private_apt(pathlib.Path(name))
        good, bad = (subprocess.run(["bash", "-c", script + package], capture_output=True, text=True, check=False)
                     for package in ("libkept-dev", "nosuch"))
        assert good.returncode == 0 and len((good.stdout + good.stderr).splitlines()) == 3, good
        assert bad.returncode == 3 and f"apt-install.log:\n{pathlib.Path(name, 'build/logs/apt-install.log').read_text()}" in bad.stderr, bad


def test_cmake_says_what_to_do_about_another_libraft():
    with tempfile.TemporaryDirectory(prefix="autonomy-libraft-") as folder:
        pathlib.Path(folder, "raft.pc").write_text("Name: raft\nDescription: as in Ubuntu 24.04\nVersion: 0.22.0\n")
        run = subprocess.run(["cmake", "-S", ROOT, "-B", folder], env={**os.environ, "PKG_CONFIG_PATH": folder},
                             capture_output=True, text=True, check=False)
        assert run.returncode and "tools/build-in-container" in run.stderr, run


def test_a_build_without_a_type_is_optimised():
    with tempfile.TemporaryDirectory(prefix="autonomy-untyped-") as folder:
        subprocess.run(["cmake", "-S", str(ROOT), "-B", folder, "-DAUTONOMY_TESTS=OFF"], check=True, capture_output=True, timeout=300)
        commands = [row["command"] for row in json.loads((pathlib.Path(folder) / "compile_commands.json").read_text())]
        assert commands and all(" -O2 " in command for command in commands), commands[:1]


def test_the_reasons_of_failures_come_last():
    """Goal: who sees only the last 100 lines of tools/test knows why. Method: ctest's own log of programs that fail in each way."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="autonomy-failures-"))
    try:
        programs = {
            "e2e/two": "for i in range(300): print('noise', i)\nassert False, 'the reason of two'",
            "e2e/fine": "print('all is well')",
            "unit/dies": "import os; print('the last words', flush=True); os.abort()",
            "unit/c": "print('[ RUN      ] test_it\\n[  ERROR   ] --- 0x1 != 0x2\\n[  FAILED  ] test_it\\n[  FAILED  ] 1 test(s)'); raise SystemExit(1)",
            "e2e/slow": "import time; print('it waits', flush=True); time.sleep(60)",
        }
        head = f"import sys; sys.path.insert(0, '{ROOT}/tests/e2e'); from support.harness import main\n"
        for number, (name, text) in enumerate(programs.items()):
            script = folder / f"{number}.py"
            if name == "e2e/two":
                text = head + "def test_good(): print('not of interest')\ndef test_bad():\n  " + text.replace("\n", "\n  ") + "\nmain(globals())"
            script.write_text(text)
            with open(folder / "CTestTestfile.cmake", "a") as tests:
                tests.write(f'add_test({name} "python3" "{script}")\nset_tests_properties({name} PROPERTIES TIMEOUT {5 if name == "e2e/slow" else 60})\n')
        assert subprocess.run(["ctest"], cwd=folder, capture_output=True, timeout=120, check=False).returncode != 0
        script = f". {ROOT}/tools/lib.sh; show_failures {folder}/Testing/Temporary/LastTest.log"
        said = subprocess.run(["bash", "-euc", script], capture_output=True, text=True, timeout=60, check=True).stdout
        for words in ("AssertionError: the reason of two", "e2e/two: not ok - test_bad: the reason of two", "noise 299", "the last words", "0x1 != 0x2",
                      "unit/c: [  FAILED  ] test_it", "it waits"):
            assert words in said, (words, said)
        assert len(said.splitlines()) < 100 and "well" not in said and "of interest" not in said and "noise 200" not in said, said
    finally:
        shutil.rmtree(folder)


main(globals())
