"""What a worker's process gets from `environment_file`. The judge is systemd's own library."""
import ctypes
import glob
import itertools
import os
import pathlib
import random

from support.edge import Host, edgectl, text_of
from support.harness import Skip, main
from agent.test_edge_programs import pack

SAMPLES = b'''# a comment\r\n; another\nV_CRLF=a\r\n  V_BLANKS = a b \t\nV_QUOTE="a\\"b\\n\\$"\nV_SLASH=a\\b\\\\c\\ \nV_LONG=a\\\n  b
V_KEY='one\ntwo'\nV_EMPTY=\nV_HASH=a # b\nV_TWICE=1\nV_TWICE=\xc3\xa9\n'''


def read_with_systemd(path):
    libraries = glob.glob("/usr/lib/*/systemd/libsystemd-shared-*.so")
    if not libraries:
        raise Skip("NOT CHECKED: install systemd")
    found = ctypes.POINTER(ctypes.c_char_p)()
    assert ctypes.CDLL(libraries[0]).load_env_file(None, bytes(path), ctypes.byref(found)) == 0
    return set(itertools.takewhile(bool, found))


def read_worker(host):
    variables = pathlib.Path(f"/proc/{host.wait_well('web')['worker']['pid']}/environ").read_bytes().split(b"\0")
    return {variable for variable in variables if variable.startswith(b"V_")}


def activate(host, version, code=0, **worker):
    return edgectl(host, "activate", pack(host, version, ["sleep", "1000"], environment_file=str(host.folder / "env"), **worker), code=code)


def make_dice():
    seed = os.environ.get("AUTONOMY_SEED", "1")
    print(f"seed {seed}")
    return random.Random(seed)


def make_line(dice, number):
    """Quoted parts, then a bare one. Its quotes are closed, so it can't swallow the next line."""
    def draw(*more):
        return "".join(dice.choices([*"a \t#;=$`", *("\\" + letter for letter in 'an \\"$`\n'), *more], k=dice.randrange(5)))
    quoted = [dice.choice(["'" + draw(*'"\r\n\\') + "'", '"' + draw(*"'\r\n") + '"', " "]) for _ in range(dice.randrange(3))]
    return (f"V_{number}=" + "".join(quoted) + draw("a'", 'a"') + dice.choice(["\n", "\r\n", "\r"])).encode()


def test_file_is_read_as_systemd_reads_it():
    with Host([]) as host:
        file, dice = host.folder / "env", make_dice()
        file.write_bytes(SAMPLES + b"".join(make_line(dice, number) for number in range(900)) + b"V_LAST=a \\")
        activate(host, "1")
        expected = read_with_systemd(file)
        assert len(expected) == 910 and read_worker(host) == expected, read_worker(host) ^ expected


def test_faults_are_named_without_the_content():
    with Host([]) as host:
        for text, why in ((b"A='1\n2'\r\nB=\"hunter2\n", "line 3 has a quote that isn't closed"),
                          (b"export A=hunter2", "line 1 isn't NAME=VALUE"),
                          ("A=hunter2".encode("utf-16"), "save it as UTF-8")):
            (host.folder / "env").write_bytes(text)
            said = activate(host, "1", code=1)
            assert why in said and "hunter2" not in said + host.log(), said
        (host.folder / "env").write_bytes("V_A=1\r\n".encode("utf-8-sig"))
        activate(host, "2")
        assert read_worker(host) == {b"V_A=1"}


def read_literally(line):
    """What a worker got from an agent before 0.5.0."""
    name, _, value = line.lstrip().partition("=")
    is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "'\""
    return f"{name}={value[1:-1] if is_quoted else value}".encode()


def restart_agent(host):
    host.stop()
    host.start()


def test_upgrade_changes_no_password():
    with Host([]) as host:
        file, dice = host.folder / "env", make_dice()
        lines = [f" V_{number}=" + "".join(dice.choices("a \t\r\\'\"#=", k=dice.randrange(6))) for number in range(900)]
        file.write_text("")
        activate(host, "1")
        host.stop()
        (host.artifact("web") / "systemd-syntax").unlink()  # those agents made no such file
        file.write_text("".join(f"{line}\n" for line in lines))
        host.start()
        edgectl(host, "restart", "web")
        assert read_worker(host) == set(map(read_literally, lines))

        file.write_text("V_PASSWORD=hunter\\2\nV_SAME=1\n")
        restart_agent(host)
        activate(host, "2")
        assert read_worker(host) == {b"V_PASSWORD=hunter\\2", b"V_SAME=1"}
        for log in host.log(), text_of(host.artifact("web") / "worker/log"):
            assert "V_PASSWORD" in log and "V_SAME" not in log and "hunter" not in log, log
        edgectl(host, "activate", pack(host, "no-file", ["sleep", "1000"]))
        restart_agent(host)
        activate(host, "3")
        assert b"V_PASSWORD=hunter\\2" in read_worker(host), "a version without the file mustn't change it for those that are kept"

        file.write_text("V_PASSWORD='hunter\\2'\n")
        restart_agent(host)
        activate(host, "4")
        assert read_worker(host) == {b"V_PASSWORD=hunter\\2"} and not text_of(host.artifact("web") / "worker/log")
        file.write_bytes(SAMPLES)
        edgectl(host, "restart", "web")
        assert read_worker(host) == read_with_systemd(file)


if __name__ == "__main__":
    main(globals())
