"""How values get into `settings set`: from a terminal, a file or the command line. What a worker has is read from its process."""
import contextlib
import json
import os
import select
import subprocess
import termios
import time
import tty

from support.edge import Archive, Host
from support.harness import Cluster, cli, cli_env, main, wait_for
from services.redis_shop import PROD, environment_of
from support.terminal import Terminal
from agent.test_edge_fleet import enrol
from rollout.test_release import release, run

SET = "settings", "set", "shop", *PROD, "--prove", "1s"
PEM = ["-----BEGIN PRIVATE KEY-----\r", *["hunter2" * 9 + "\r"] * 3, "-----END PRIVATE KEY-----\r"]
BEGINS, ENDS = "\x1b[200~", "\x1b[201~"


@contextlib.contextmanager
def shop(secure=True, is_fixed=True):
    with Cluster(1, secure=secure) as cluster:
        if secure:
            cluster.make_people_admins()
        with Host([cluster.nodes[0].url], name="web-0", labels={"env": "prod"}, limits={"crash_seconds": 1},
                  **enrol(cluster, "web-0")) as host:
            wait_for("the host on record", lambda: cluster.nodes[0].ask("GET", "/v1/hosts/web-0").status == 200)
            if secure and is_fixed:
                run(cluster, "fleet", "label", "web-0", "env=prod")
            release(cluster, Archive(cluster.folder, {"name": "shop", "version": "1", "worker": {"command": ["sleep", "600"]}}), *PROD, "--wait")
            yield cluster, host


def shown(cluster):
    scopes = json.loads(cli(cli_env(cluster), "settings", "show", "shop", "-o", "json").stdout)["scopes"]
    return {row["name"]: row["value"] for scope in scopes for row in scope["values"]}


def status(cluster):
    return " ".join(cli(cli_env(cluster), "status", check=False).stdout.split())


def paste(terminal, prompt, pieces, pause_s=0.0):
    terminal.wait_for_raw(prompt, "the prompt")
    assert terminal.screen.marks_pastes
    for number, piece in enumerate(pieces):
        time.sleep(pause_s if number else 0)
        terminal.type(piece)


def finish(terminal):
    """The exit code, after checking that nothing was shown, or is left for a shell."""
    code = terminal.end()
    terminal.given_back()
    tty.setraw(terminal.slave, termios.TCSANOW)
    assert not select.select([terminal.slave], [], [], 0.2)[0], f"left for the shell: {os.read(terminal.slave, 100)}"
    assert "hunter2" not in terminal.raw, terminal.raw
    return code


def test_paste_that_is_not_one_line_is_refused_and_taken_whole():
    env = {"AUTONOMY_ORCHESTRATOR_URL": "http://127.0.0.1:1"}
    for pieces, pause_s, why in ((["".join(PEM)], 0, "several lines"), (PEM, 1, "several lines"), (["hunter2\rhunter2"], 0, "several lines"),
                                 ([BEGINS + "hunter2\r", "hunter2\x1b[2", "01~"], 1.5, "several lines"),
                                 (["hunter2" * 500] * 5 + ["\r"], 0, "too long"), (["hunter2\x1b[Dx\r"], 0, "control character")):
        with Terminal([*SET, "--operator", "ann", "--reason", "r", "--secret", "KEY", "--secret", "NEXT"], env, columns=200) as terminal:
            paste(terminal, "KEY: ", pieces, pause_s)
            assert finish(terminal) == 2 and why in terminal.raw and "--secret KEY=@FILE" in terminal.raw, terminal.raw
            assert "NEXT" not in terminal.raw
    with Terminal([*SET, "--operator", "ann", "--reason", "r", "--secret", "KEY"], env) as terminal:
        paste(terminal, "KEY: ", [BEGINS + "hunter2\r", "\x03", "hunter2\r" + ENDS], 0.5)
        assert finish(terminal) == 130
    for words in ("--secret", "KEY=@-"), ("--from-file", "-"):
        with Terminal([*SET, "--operator", "ann", "--reason", "r", *words], env, columns=200) as terminal:
            assert finish(terminal) == 2 and "--secret NAME=@FILE" in terminal.raw


def test_long_line_and_edited_line_reach_the_worker():
    long = "".join(f"{number:04}-" for number in range(1200))
    with shop() as (cluster, host):
        words = [*SET, "--reason", "r", "--secret", "LONG", "--secret", "MARKED", "--secret", "TYPED"]
        with Terminal(words, cli_env(cluster, AUTONOMY_TIMEOUT="30s"), columns=200) as terminal:
            paste(terminal, "LONG: ", [long[:3000], long[3000:], "\r\n"], 0.3)
            paste(terminal, "MARKED: ", ["\x1b[20", "0~hunter2", ENDS, "\r"], 0.3)
            paste(terminal, "TYPED: ", ["wrong\x15two bad\x17wordé\x7fs\r"])
            assert finish(terminal) == 0, terminal.raw
        assert {"LONG": long, "MARKED": "hunter2", "TYPED": "two words"}.items() <= environment_of(host).items()
        with Terminal(["login", cluster.nodes[0].url], {**cli_env(cluster), "AUTONOMY_TOKEN": ""}, columns=200) as terminal:
            paste(terminal, "token: ", PEM, 0.2)
            assert finish(terminal) == 2 and "--token-file FILE" in terminal.raw, terminal.raw


# A line, a part of its refusal, the line after following that advice, and its value.
AMBIGUOUS = [("A=hunter2 # note", "comment to a line", "# note\nA=hunter2", "hunter2"),
             ('B="hunter2" # note', "comment to a line", '# note\nB="hunter2"', "hunter2"),
             (r"C=CORP\hunter2", "single quotes", r"C='CORP\hunter2'", r"CORP\hunter2"),
             (r'D={"hunter2":"a\nb"}', "single quotes", r"""D='{"hunter2":"a\nb"}'""", r'{"hunter2":"a\nb"}'),
             (r'E="hunter2\nb"', "begin a new line", "E='hunter2\nb'", "hunter2\nb"),
             ("F=hunter2#1", "single quotes", "F='hunter2#1'", "hunter2#1"),
             ('G="$hunter2"', "single quotes", "G='$hunter2'", "$hunter2"),
             ("H=hunter2's", "double quotes", 'H="hunter2\'s"', "hunter2's"),
             ("export I=hunter2 b", "single quotes", "export I='hunter2 b'", "hunter2 b"),
             ("J=hunter2\\", "join a line", "J=hunter2b", "hunter2b"),
             ("K=~/hunter2", "single quotes", "K='~/hunter2'", "~/hunter2"),
             ("L=hunter2&b", "single quotes", "L='hunter2&b'", "hunter2&b"),
             ("M= hunter2", "remove the blank", "M=hunter2", "hunter2"),
             ("N=hunter2\u00a0", "single quotes", "N='hunter2\u00a0'", "hunter2\u00a0"),
             ("O='hunter2''b'", "closing quote", "O=\"hunter2'b\"", "hunter2'b"),
             ("# hunter2\\", "remove the backslash", "# hunter2\nexport P=1", "1")]


def test_line_with_two_readings_is_refused_and_the_advice_works():
    with shop() as (cluster, host):
        file = cluster.folder / "shop.env"
        others = [("FIRST=hunter2", "earlier line"), ("A='${hunter2}'", "--secret NAME=@FILE"), (r"A=\\hunter2\b", "--secret NAME=@FILE"),
                  ("A='hunter2\r\nb'", "LF line endings"), ("A='hunter2", "isn't closed"), ("hunter2", "isn't NAME=VALUE"),
                  ("A=hunter2\rB=1", "LF line endings")]
        for line, advice, *_ in AMBIGUOUS + others:
            file.write_text(f"\ufeffFIRST='a\nb'\r\n{line}\r\n")
            said = run(cluster, *SET, "--from-file", str(file), code=2)
            assert "shop.env: line 3 " in said and advice in said and "hunter2" not in said, (line, said)
        assert shown(cluster) == {}
        file.write_text("".join(f"{fixed}\n" for _, _, fixed, _ in AMBIGUOUS))
        expected = {name: row[3] for name, row in zip("ABCDEFGHIJKLMNOP", AMBIGUOUS, strict=True)}
        run(cluster, *SET, "--from-file", str(file))
        assert expected.items() <= environment_of(host).items()
        shell = subprocess.check_output(["sh", "-ac", '. "$0"; env -0', file], text=True)
        assert {f"{name}={value}" for name, value in expected.items()} <= set(shell.split("\0"))


def test_name_of_a_secret_makes_one():
    with shop(is_fixed=False) as (cluster, host):
        for more in (), ("--request-id", "once"):
            said = run(cluster, *SET, "DB_PASSWORD=hunter2", "POOL=5", *more, code=1)
            assert "--plain DB_PASSWORD" in said and "fleet label web-0" in said and "hunter2" not in said, said
        assert shown(cluster) == {}
        run(cluster, *SET, "DB_PASSWORD=open", "--plain", "DB_PASSWORD")
        assert shown(cluster) == {"DB_PASSWORD": "open"} and environment_of(host)["DB_PASSWORD"] == "open"
        assert "every viewer can read: DB_PASSWORD" in status(cluster)
        run(cluster, "fleet", "label", "web-0", "env=prod")
        assert "hunter2" not in run(cluster, *SET, "DB_PASSWORD=hunter2", "apiKey=hunter2", "SECRET_KEY_BASE=hunter2", "TOKEN_TTL=5")
        assert "every viewer can read: DB_PASSWORD." in run(cluster, "settings", "undo", "shop", *PROD, code=1)
        assert shown(cluster) == {"DB_PASSWORD": None, "apiKey": None, "SECRET_KEY_BASE": None, "TOKEN_TTL": "5"}
        assert environment_of(host)["DB_PASSWORD"] == "hunter2" and "every viewer" not in status(cluster)
        run(cluster, "settings", "undo", "shop", *PROD, "--despite", "plain", "--prove", "1s")
        assert shown(cluster) == {"DB_PASSWORD": "open"}


def test_without_security_a_name_makes_no_secret():
    with shop(secure=False) as (cluster, host):
        run(cluster, *SET, "DB_PASSWORD=open")
        assert shown(cluster) == {"DB_PASSWORD": "open"} and environment_of(host)["DB_PASSWORD"] == "open"
        assert "every viewer" not in status(cluster)


if __name__ == "__main__":
    main(globals())
