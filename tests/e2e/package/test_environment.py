"""What the programs take from where they run: variables, the host's name, being process 1, having no home."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from typing import Iterator, Sequence

from support.harness import BIN, PATIENCE_S, Cluster, Skip, cli, cli_env, main, wait_for

EVERYWHERE = "data_dir: /var/lib/x\nbootstrap: true\ninsecure: true\napi: {listen: '0.0.0.0:7101'}\nwire: {listen: '[::]:7201'}\n"


def usable(*words: str) -> tuple[str, ...]:
    tried = subprocess.run([*words, "true"], capture_output=True, text=True, check=False)
    if tried.returncode:
        raise Skip(f"NOT CHECKED: no namespaces: {tried.stderr.strip()}")
    return words


def check(text: str, prefix: Sequence[str] = (), **variables: str) -> str:
    """The settings that a file leads to, or why it is refused."""
    run = subprocess.run([*prefix, str(BIN / "autonomyd"), "--check-config", "--config", "-"], input=text, text=True, timeout=PATIENCE_S,
                         env={"PATH": os.environ["PATH"], **variables}, capture_output=True, check=False)
    assert run.returncode == (0 if run.stdout else 1), run
    return run.stdout.partition("all settings:\n")[2].replace('"', "").replace("'", "") + run.stderr


def test_variables_fill_values_and_a_missing_one_is_refused() -> None:
    text = "name: n-${N}\ndata_dir: ${DIR}/a$b/${N}\napi: {threads: '${N}', names: ['lb.${DOMAIN}']}\njoin: ['http://n1.${DOMAIN}:7101']\n"
    shown = check(text, N="3", DIR="/srv", DOMAIN="example.net")
    for line in "name: n-3", "data_dir: /srv/a$b/3", "threads: 3", "- lb.example.net", "- http://n1.example.net:7101":
        assert line in shown, shown
    refused = check(text, N="3", DIR="/srv")
    assert ":4: join: the environment variable DOMAIN isn't set" in refused and ":3: api.names:" in refused, refused
    assert "is not a name" in check(text, N="3\ninsecure: true", DIR="/srv", DOMAIN="example.net"), "a value is never read as YAML"
    assert "isn't UTF-8" in check(text, N="3", DIR="/srv", DOMAIN="\udcff")
    assert "DIR is too long, or holds ${ itself" in check(text, N="3", DIR="/${N}", DOMAIN="example.net")


def test_a_folder_that_has_such_a_name_keeps_it() -> None:
    with tempfile.TemporaryDirectory() as folder:
        text = f"name: n1\nbootstrap: true\ndata_dir: {folder}/${{N}}\n"
        assert f"data_dir: {folder}/3\n" in check(text, N="3")
        os.mkdir(f"{folder}/${{N}}")
        assert f"data_dir: {folder}/${{N}}\n" in check(text, N="3")


def test_name_and_addresses_come_from_the_host() -> None:
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "hosts").write_text("127.0.0.1 localhost\n10.1.2.3 pod-0.pods.example.net pod-0\n")
        pathlib.Path(folder, "nsswitch.conf").write_text("hosts: files\n")
        mounts = " && ".join(f"mount --bind {folder}/{name} /etc/{name}" for name in ("hosts", "nsswitch.conf"))

        def on(host: str, text: str = EVERYWHERE, **variables: str) -> str:
            return check(text, usable("unshare", "-rmu", "sh", "-c", f'{mounts} && hostname "$0" && exec "$@"', host), **variables)

        shown = on("pod-0")
        for line in "name: pod-0\n", "advertise_url: http://pod-0.pods.example.net:7101\n", "advertise: pod-0.pods.example.net:7201\n":
            assert line in shown, shown
        assert "name: web\n" in on("web.example.net")
        assert "advertise: [fd00::5]:7201\n" in on("pod-0", AUTONOMY_HOST="fd00::5")
        assert "unknown, isn't found" in on("unknown")
        assert "name is missing" in on("localhost") and "calls itself" in on("localhost")
        assert "advertise: 127.0.0.1:7201\n" in on("pod-0", "data_dir: /x\nbootstrap: true\n", AUTONOMY_HOST="other"), "as in earlier releases"


def test_what_is_shown_for_a_relative_data_dir_is_taken() -> None:
    text = "name: n1\nbootstrap: true\ndata_dir: data\n"
    assert "dir: data/security\n" in check(text)
    assert check(text + "tls: {dir: data/security}\n") == check(text)


def children(pid: int) -> list[int]:
    """Zombies included."""
    return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@contextlib.contextmanager
def as_first_process(program: str, config: pathlib.Path) -> Iterator[tuple["subprocess.Popen[bytes]", int]]:
    """With two children that it knows nothing of, as a probe leaves them behind."""
    prefix = usable("unshare", "-rpf", "--mount-proc", "--kill-child", "sh", "-c", 'sleep 100 & sleep 100 & exec "$@"', "sh")
    log = config.with_name("first.log")
    with open(log, "wb") as output, subprocess.Popen([*prefix, str(BIN / program), "--config", str(config)], stderr=output) as outer:
        try:
            wait_for("its start", lambda: re.search("ready=yes|agent started", log.read_text()))
            first = children(outer.pid)[0]
            *orphans, _ = children(first)  # by age
            assert len(orphans) == 2
            for pid in orphans:
                os.kill(pid, signal.SIGKILL)
            wait_for("no zombies", lambda: not set(orphans) & set(children(first)))
            yield outer, first
        finally:
            outer.kill()


def test_process_1_reaps_and_ends_as_the_program_does() -> None:
    cluster = Cluster(1, secure=False)
    agent = cluster.folder / "edged.yaml"
    agent.write_text(f"name: web-1\nurls: ['{cluster.nodes[0].url}']\nstate_dir: {cluster.folder}/agent\nlog: stderr\n")
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        for program, config in ("autonomyd", cluster.nodes[0].config), ("edged", agent):
            with as_first_process(program, config) as (outer, first):
                os.kill(first, signal.SIGTERM)
                assert outer.wait(PATIENCE_S) == 0
        with as_first_process("autonomyd", cluster.nodes[0].config) as (outer, first):
            os.kill(children(first)[0], signal.SIGKILL)
            assert outer.wait(PATIENCE_S) == 128 + signal.SIGKILL


def test_one_signal_to_both_processes_is_not_impatience() -> None:
    cluster = Cluster(1, secure=False)
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        with as_first_process("autonomyd", cluster.nodes[0].config) as (outer, first):
            node, = children(first)
            os.kill(node, signal.SIGTERM)
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has stopped already
                status = pathlib.Path(f"/proc/{node}/status")
                wait_for("its arrival, or the two would merge", lambda: any(re.search(r"ShdPnd:\s0+\n", status.read_text()) for _ in range(200)))
                os.kill(first, signal.SIGTERM)
            assert outer.wait(PATIENCE_S) == 0


def test_without_a_home_commands_work_and_a_login_makes_no_token() -> None:
    with Cluster(1, secure=True) as cluster:
        env = cli_env(cluster, HOME="", XDG_CONFIG_HOME="", XDG_CACHE_HOME="", AUTONOMY_TOKEN=cluster.security.admin, AUTONOMY_OPERATOR="")
        assert cli(env, "ha", "status").stderr == ""
        for home, why in ("", "neither HOME nor XDG_CONFIG_HOME is set"), ("/dev/null", "can't be written"):
            told = cli({**env, "HOME": home}, "login", cluster.nodes[0].url, "--operator", "new@example.com",
                       stdin=cluster.security.admin, check=False)
            assert told.returncode == 1 and why in told.stderr and "AUTONOMY_TOKEN" in told.stderr, told
        assert b"new@example.com" not in cluster.nodes[0].ask("GET", "/v1/credentials").body
        told = cli(env, "config", "set", "orchestrator.url", cluster.nodes[0].url, check=False)
        assert told.returncode == 1 and "next: set HOME" in told.stderr, told


def test_help_lists_only_commands_that_exist() -> None:
    def ask(*words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([str(BIN / "autonomyd"), *words, "--help"], capture_output=True, text=True, check=False)

    general = ask().stdout
    commands = [one.split() for line in re.findall(r"^  autonomyd ([a-z].*) --help$", general, re.M) for one in line.split("|")]
    assert len(commands) >= 9, commands
    for words in commands:
        told = ask(*words)
        assert told.returncode == 0 and told.stdout != general and f"autonomyd {' '.join(words)}" in told.stdout, told


if __name__ == "__main__":
    main(globals())
