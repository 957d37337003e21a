"""Keys, tokens and logins as years of use treat them: wrong clocks and names, open files, a host that is added again."""
import json
import os
import re
import socket
import subprocess

os.environ["AUTONOMY_SECURITY"] = "on"

# pylint: disable=wrong-import-position
from support.edge import Host, edgectl  # noqa: E402
from support.harness import BIN, PEOPLE, ROOT, Cluster, cli, cli_env, find_libfaketime, main, wait_for  # noqa: E402


def autonomyd(*arguments: object, code: int = 0, stdin: str = "") -> str:
    run = subprocess.run([str(BIN / "autonomyd"), *map(str, arguments)], input=stdin, capture_output=True, text=True, timeout=60, check=False)
    assert run.returncode == code, run
    return run.stdout + run.stderr


def clock(offset: str) -> dict[str, str]:
    return {"LD_PRELOAD": find_libfaketime(), "FAKETIME": offset, "DONT_FAKE_MONOTONIC": "1",
            "ASAN_OPTIONS": "detect_leaks=0:verify_asan_link_order=0"}


def test_login_checks_what_later_commands_check() -> None:
    with Cluster(1) as cluster:
        node, security = cluster.wait_leader(), cluster.security
        home = {"HOME": str(cluster.folder / "ann"), "XDG_CONFIG_HOME": ""}
        pin = autonomyd("pin", "--dir", security.folder).strip()
        assert pin == autonomyd("admin-token", "--dir", security.folder).split()[1]
        token, kept = security.issue(node, "ann@example.com"), cluster.folder / "ann/.config/autonomy/credentials"
        late = cli({**home, **clock("-3d")}, "login", node.url, "--pin", pin, check=False, stdin=token)
        assert late.returncode == 4 and re.search(r"this machine's clock is (3d|72h) behind the node's", late.stderr), late
        mapped = node.url.replace("127.0.0.1", "[::ffff:127.0.0.1]")  # the same place under a name that the node doesn't know
        other = cli(home, "login", mapped, "--pin", pin, check=False, stdin=token)
        if socket.has_ipv6 and other.returncode != 3:
            assert other.returncode == 4 and "must be one of: 127.0.0.1, " in other.stderr and "clock" not in other.stderr, other
        assert not kept.exists()
        cli(home, "login", node.url, "--pin", pin, stdin=token)
        assert not cli(home, "whoami").stderr
        kept.chmod(0o644)
        assert f"chmod o-r {kept}" in cli(home, "whoami").stderr


def test_list_marks_tokens_that_end() -> None:
    with Cluster(1) as cluster:
        env = cli_env(cluster)
        for name, time in (("short", "1h"), ("soon", "10d"), ("long", "90d")):
            cli(env, "access", "token", "issue", name, "--for", time, "--reason", "r")
        ends = {line.split()[1]: line.split("  ")[-1].strip()
                for line in cli({**env, **clock("+2h")}, "access", "token", "list").stdout.splitlines()}
        assert (ends["short"], ends["soon"], ends["long"]) == ("ENDED", "ends in 10d", "-"), ends


def test_check_opens_the_keys_that_a_start_opens() -> None:
    cluster = Cluster(1)
    node = cluster.nodes[0]
    with cluster:
        node.stop()
        check, key = ("--check-config", "--config", node.config), node.folder / "security/authority.key"
        assert "chmod" not in autonomyd(*check)
        key.chmod(0o644)
        assert f"chmod o-r {key}" in autonomyd(*check)
        node.start()
        cluster.wait_leader()
        assert node.wait_logged(f"chmod o-r {key}")
        node.stop()
        (node.folder / "data/node.key").write_text("damaged")
        assert "node.key is damaged" in autonomyd(*check, code=1)
        (node.folder / "data/node.key").unlink()
        autonomyd(*check)
        assert not (node.folder / "data/node.key").exists()
        node.config.write_text(node.config.read_text().replace("tls:\n",
                                                               "tls:\n  listen: 127.0.0.1:1\n  certificate: /no.pem\n  key: /no.key\n"))
        assert "/no.pem" in autonomyd(*check, code=1)
        key.unlink()
        assert "there is no authority yet" in autonomyd(*check, code=1)


def test_invitation_comes_from_a_file_or_a_pipe() -> None:
    with Cluster(1) as cluster:
        node, folder = cluster.wait_leader(), cluster.security.folder
        (folder / "autonomyd.yaml").write_text(node.config.read_text())
        printed, pin = autonomyd("invite", "--dir", folder, "--nodes", "2"), autonomyd("pin", "--dir", folder).strip()
        (cluster.folder / "invitation").write_text(re.findall(r"join-\S+", printed)[0] + "\r\n")
        for name, source, text, code in (("n2", "-", printed, 0), ("n3", cluster.folder / "invitation", "", 0), ("n4", "-", "nothing", 1)):
            new = cluster.folder / name
            said = autonomyd("join", "--name", name, "--host", "127.0.0.1", "--dir", new, "--data-dir", new / "data",
                             "--invitation-file", source,
                             "--pin", pin, node.url, stdin=text, code=code)
            assert (new / "data/security/authority.key").exists() == (code == 0), said


def test_host_that_is_added_again_keeps_its_settings() -> None:
    with Cluster(1) as cluster:
        for person in PEOPLE:
            cluster.wait_leader().ask("PUT", f"/v1/roles/{person}/admin", {"reason": "test"})
        wait_for("its URL on record",
                 lambda: cluster.nodes[0].url in cli(cli_env(cluster), "cluster", "members", "list", "--output", "json").stdout)
        etc = cluster.folder / "etc"
        etc.mkdir()
        settings, token = etc / "edged.yaml", etc / "edged.token"

        def add(code: int = 0) -> str:
            script = cli(cli_env(cluster), "fleet", "add", "web-1").stdout.replace("/etc/autonomy", str(etc)).replace("systemctl", "true")
            run = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=False)
            assert run.returncode == code, run
            return run.stderr
        settings.write_text((ROOT / "cmake/debian/edged.yaml").read_text())
        add()
        mine, first = settings.read_text() + 'values: {PORT: "8081"}\n', token.read_text()
        assert mine.startswith("name: web-1\n")
        settings.write_text(mine)
        assert "stay as they are" in add() and settings.read_text() == mine and token.read_text() != first
        second = token.read_text()
        for text, words in ((mine.replace("web-1", '"web-10"'), "another name"), (mine.replace("https", "http"), "no node of this cluster"),
                            (json.dumps({"urls": [cluster.nodes[0].url]}), "lacks the line")):
            settings.write_text(text)
            assert words in add(code=1) and token.read_text() == second

        token.chmod(0o644)
        with Host([cluster.nodes[0].url], token_file=str(token)) as host:
            wait_for("the host", lambda: cluster.wait_leader().ask("GET", "/v1/hosts/web-1").status == 200)
            assert f"chmod o-r {token}" in edgectl(host, "doctor") and host.wait_logged(f"chmod o-r {token}")


if __name__ == "__main__":
    main(globals())
