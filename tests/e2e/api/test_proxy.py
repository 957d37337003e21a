"""The configurations of docs/proxy.md, in Debian's nginx and haproxy, with the command line and OpenFeature's web client behind them."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
from collections.abc import Iterator
from typing import Any

from support.edge import Host
from support.examples import check_output, shown_examples
from support.harness import PATIENCE_S, ROOT, Cluster, Node, cli, cli_env, main, wait_for
from support.network import free_port
from agent.test_edge_fleet import enrol
from flags.test_flags import Programs, define, set_flag
from rollout.test_uploads import pack_large, stored
from external.unpacked import library_folders, unpacked

NAME = "autonomy.localhost"  # libcurl resolves it without a name server; other clients use 127.0.0.1
FLAGS = {"flags": {"shown": {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "on", "safe": "off"}}}
TEMPORARY = "".join(f"{kind}_temp_path {kind}; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


def printed(heading: str, kind: str) -> str:
    """The block of this kind under a heading of the page."""
    section = (ROOT / "docs/proxy.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    (block,) = re.findall(rf"```{kind}\n(.*?)```", section, re.S)
    return str(block)


def own_port(node: Node) -> int:
    """For tls.listen: the harness keeps two numbers free after those of the nodes."""
    return int(node.cluster.base_port + (len(node.cluster.nodes) + node.number if node.number < 3 else 104))


class Site:
    """A secure cluster, and the company's certificates for it and its proxies."""

    def __init__(self, nodes: int, extra: str = "") -> None:
        self.cluster = Cluster(nodes, extra, secure=True)
        self.ssl = self.cluster.folder / "ssl"
        self.ssl.mkdir()
        make = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
        for more in (["-subj", "/CN=company", "-addext", "keyUsage=critical,keyCertSign", "-keyout", "company.key", "-out", "company.pem"],
                     ["-subj", f"/CN={NAME}", "-addext", f"subjectAltName=DNS:{NAME},IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE",
                      "-CA", "company.pem", "-CAkey", "company.key", "-keyout", "autonomy.key", "-out", "autonomy.pem"]):
            subprocess.run([*make, *more], cwd=self.ssl, check=True, capture_output=True)
        shutil.copy(self.ssl / "autonomy.key", self.ssl / "autonomy.pem.key")
        shutil.copy(self.cluster.security.authority, self.ssl)
        self.both = self.ssl / "both.pem"
        self.both.write_text((self.ssl / "company.pem").read_text() + (self.ssl / "authority.pem").read_text())
        api = printed("On each node", "yaml").replace("autonomy.example.net", NAME).replace("10.0.0.0/28", "127.0.0.0/28")
        for node in self.cluster.nodes:
            own = f"tls:\n  listen: 127.0.0.1:{own_port(node)}\n  certificate: {self.ssl}/autonomy.pem\n  key: {self.ssl}/autonomy.key\n"
            text = node.config.read_text().replace("api:\n", api + "  connections_per_address: 1\n")  # nothing works without api.proxies
            node.config.write_text(text.replace("tls:\n", own))

    def localize(self, text: str, port: int) -> str:
        for number in (1, 2, 3):
            node = self.cluster.nodes[(number - 1) % len(self.cluster.nodes)]
            text = text.replace(f"n{number}.example.net:7101", f"127.0.0.1:{node.port}")
            text = text.replace(f"n{number}.example.net:8443", f"127.0.0.1:{own_port(node)}")
        text = text.replace("listen 443", f"listen 127.0.0.1:{port}").replace("bind :443", f"bind 127.0.0.1:{port}")
        return text.replace("autonomy.example.net", NAME).replace("/etc/ssl", str(self.ssl))

    def ask(self, port: int, method: str, path: str, body: Any = None, **headers: str) -> int:
        """@return the status; 0: no answer"""
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=PATIENCE_S, context=ssl.create_default_context(cafile=self.both))
        try:
            proven = self.cluster.nodes[0].headers(**headers)
            connection.request(method, path, body and json.dumps(body), {**proven, "Content-Type": "application/json"})
            return connection.getresponse().status
        except (OSError, http.client.HTTPException):
            return 0
        finally:
            connection.close()


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def proxy(program: str, text: str, port: int, under: pathlib.Path) -> Iterator[subprocess.Popen[bytes]]:
    folder = under / f"proxy-{port}"
    folder.mkdir()
    if program == "nginx":
        module = unpacked("libnginx-mod-stream") / "usr/lib/nginx/modules/ngx_stream_module.so"
        body = text if text.startswith("stream") else f"http {{ access_log off; {TEMPORARY}\n{text}}}"
        text = f"load_module {module}; daemon off; master_process off; pid pid; events {{}}\n{body}"
    (folder / "conf").write_text(text)
    arguments = ["-e", "stderr", "-p", ".", "-c", "conf"] if program == "nginx" else ["-db", "-n", "200", "-f", "conf"]
    with open(folder / "log", "wb") as log:
        process = subprocess.Popen([str(unpacked(program) / "usr/sbin" / program), *arguments], cwd=folder, stdout=log, stderr=log,
                                   env={**os.environ, "LD_LIBRARY_PATH": ":".join(library_folders(program))})
    try:
        wait_for(f"{program} to listen", lambda: process.poll() is not None or listens(port))
        assert process.poll() is None, f"{program} doesn't start"
        yield process
    except BaseException:
        print(f"--- {program} at {port} ---\n{(folder / 'log').read_text()[-2000:]}")
        raise
    finally:
        process.kill()
        process.wait()


def web_client(cluster: Cluster, url: str, stack: contextlib.ExitStack, authorities: pathlib.Path | None = None) -> Programs:
    programs = stack.enter_context(Programs(cluster, authorities))
    programs.do("web", url, cluster.nodes[0].headers().get("Authorization", "").removeprefix("Bearer "), {"targetingKey": "u"})
    programs.do("wait", "shown", True)
    return programs


def reach(node: Node) -> tuple[int, int]:
    answer = node.ask("GET", "/v1/kill-switches/DISABLE_NEW/reach").json()
    return answer.get("clients"), answer.get("behind")


def log_in(site: Site, port: int, ends_tls: bool) -> dict[str, str]:
    """@return the environment of somebody who has logged in at the balancer's name"""
    env = {"HOME": str(site.cluster.folder / f"home-{port}"), "XDG_CONFIG_HOME": "", "no_proxy": "*", "AUTONOMY_ASSUME_YES": "1"}
    token, url = site.cluster.security.tokens["oncall@example.com"], f"https://{NAME}:{port}"
    if ends_tls:
        cli({**env, "AUTONOMY_CA_FILE": str(site.ssl / "company.pem")}, "login", url, stdin=token)
    else:
        cli(env, "login", url, "--pin", site.cluster.security.run("pin").stdout.split()[0], stdin=token)
    return env


def test_each_proxy_serves_through_a_restart_of_each_node() -> None:
    """All four at once. While a node is away, a command through each works, and each one's web client follows the change."""
    site = Site(3)
    with site.cluster as cluster, contextlib.ExitStack() as stack:
        define(cluster, FLAGS)
        cluster.wait_equal()
        people, pages = [], []
        for heading in ("nginx, ending TLS", "haproxy, ending TLS", "nginx, passing TLS through", "haproxy, passing TLS through"):
            program, port = heading.split(",")[0], free_port()
            stack.enter_context(proxy(program, site.localize(printed(heading, program), port), port, cluster.folder))
            people.append(log_in(site, port, "ending" in heading))
            command, shown = shown_examples("proxy.md")[0]
            check_output(shown, cli(people[-1], *command.replace("autonomy.example.net", f"{NAME}:{port}").split()[1:]).stdout)
            pages.append(web_client(cluster, f"https://127.0.0.1:{port}", stack, site.both))
            for host, status in ((NAME, 200), ("elsewhere.example.com", 403)):
                page = {"Host": f"{host}:{port}", "Origin": f"https://{host}:{port}"}
                assert site.ask(port, "PUT", "/v1/flags/PROMPT_MODE", {"value": "full", "reason": "r"}, **page) == status, (heading, host)
        for node, how, value in zip(cluster.nodes, (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM), (False, True, False)):
            node.kill(how)
            for env in people:
                cli(env, "flags", "set", f"shown={json.dumps(value)}", "--reason", "test")
                assert json.loads(cli(env, "flags", "get", "shown", "--output", "json").stdout)["value"] is value
            node.start()
            for programs in pages:
                programs.do("wait", "shown", value)
            cluster.wait_ready()
        set_flag(cluster, "shown", True)
        for programs in pages:
            programs.do("wait", "shown", True)
        wait_for("four streams", lambda: sum(reach(node)[0] for node in cluster.nodes) == 4)
        cli(people[1], "kill-switch", "activate", "DISABLE_NEW", "--reason", "test")
        cli(people[0], "kill-switch", "status", "DISABLE_NEW", "--wait", "120s", timeout_s=180)
        for programs, env in zip(pages, people):
            programs.do("wait", "shown", False)
            assert "shown" in cli(env, "events", "--since", "0", "--event-type", "flags.set", "--limit", "12").stdout


def test_hosts_are_set_up_through_a_proxy() -> None:
    site = Site(1)
    with site.cluster as cluster:
        assert cluster.nodes[0].ask("PUT", "/v1/roles/oncall@example.com/admin", {"reason": "test"}).status == 200
        for heading in ("nginx, ending TLS", "nginx, passing TLS through"):
            port, ends_tls, host = free_port(), "ending" in heading, Host([])
            url, name = f"https://{NAME}:{port}", f"web-{port}"
            with proxy("nginx", site.localize(printed(heading, "nginx"), port), port, cluster.folder):
                env = log_in(site, port, ends_tls)
                host.config.unlink()
                for _ in ("a new host", "a new token"):
                    script = cli(env, "fleet", "add", name, "--url", url).stdout
                    subprocess.run(["sh", "-c", script.replace("/etc/autonomy", str(host.folder)).replace("systemctl", "true")], check=True)
                settings = host.config.read_text()
                assert f'urls: ["{url}"]\n' in settings
                host.config.write_text(f"{settings}state_dir: {host.state}\n" + (f"ca_file: {site.ssl}/company.pem\n" if ends_tls else ""))
                with host:
                    cli(env, "wait", "settled", "--hosts", name, "--timeout", "50s")
                assert "needs encryption" in cli(env, "fleet", "add", name, "--url", f"http://{NAME}:{port}", check=False).stderr


def test_uploads_through_nginx_are_sent_once_and_survive_a_dead_node() -> None:
    """With max_fails=0, nginx tries the dead node in every round, so a small file meets as many failures as a large one would."""
    site = Site(3)
    with site.cluster as cluster:
        cluster.make_people_admins()
        with Host([node.url for node in cluster.nodes], name="web-1", **enrol(cluster, "web-1")) as host:
            cli(cli_env(cluster), "wait", "settled", "--hosts", "web-1", "--timeout", "50s")
            for version, setting in (("1", "fail_timeout=2s"), ("2", "fail_timeout=2s"), ("3", "max_fails=0")):
                archive, port, log = pack_large(cluster, version, 16), free_port(), cluster.folder / f"access-{version}"
                text = site.localize(printed("nginx, ending TLS", "nginx"), port).replace("server {", f"server {{ access_log {log} short;")
                text = text.replace("fail_timeout=2s", setting)
                with proxy("nginx", "log_format short '$request_method $status $request_length';" + text, port, cluster.folder):
                    env = log_in(site, port, True)
                    if version == "2":
                        cluster.nodes[2].kill()
                        cluster.wait_leader()
                    cli(env, "release", str(archive.path), "--prove", "1s", "--reason", "test", "--timeout", "30s", timeout_s=180)
                assert json.loads((host.artifact("rules") / "current/artifact.yaml").read_text())["version"] == version
                assert sum(stored(node, archive).exists() for node in cluster.nodes) >= 2
                puts = [line.split() for line in log.read_text().splitlines() if line.startswith("PUT")]
                times = sum(int(size) for _, _, size in puts) / archive.path.stat().st_size
                failures = sum(status == "502" for _, status, _ in puts)
                print(f"# version {version}: sent {times:.2f} times, with {failures} failures")
                assert times >= 1 and (failures > 6 if version == "3" else times < 1.5)


def test_flags_under_a_path_prefix() -> None:
    """The web client finds its stream under the prefix, and nothing but flags is served there."""
    port = free_port()
    site = Site(1, printed("Path prefixes", "yaml").replace("shop.example.com", f"127.0.0.1:{port}"))
    first = printed("nginx, ending TLS", "nginx")
    above = first[:first.index("server {")] + "".join(re.findall(r"^    (proxy_.*\n)", first, re.M))
    with site.cluster as cluster, contextlib.ExitStack() as stack:
        define(cluster, FLAGS)
        stack.enter_context(proxy("nginx", site.localize(above + printed("Path prefixes", "nginx"), port), port, cluster.folder))
        programs = web_client(cluster, f"https://127.0.0.1:{port}/flags", stack, site.both)
        wait_for("its stream", lambda: reach(cluster.nodes[0]) == (1, 0))
        set_flag(cluster, "shown", False)
        programs.do("wait", "shown", False)
        assert site.ask(port, "POST", "/flags/ofrep/v1/evaluate/flags", Origin=f"https://127.0.0.1:{port}") == 200
        for path in ("/flags/v1/flags", "/flags/ofrep/../v1/flags", "/v1/flags/../../flags/ofrep/x"):
            assert site.ask(port, "GET", path) == 404, path


def test_a_client_is_behind_until_it_has_fetched() -> None:
    """nginx with its defaults passes events on. One that is told to hold them back keeps `status --wait` from succeeding."""
    with Cluster(1, secure=False) as cluster, contextlib.ExitStack() as stack:
        define(cluster, FLAGS)
        node, env = cluster.nodes[0], cli_env(cluster)

        def behind_nginx(setting: str) -> Programs:
            port = free_port()
            text = f"server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass {node.url}; {setting} }} }}"
            stack.enter_context(proxy("nginx", text, port, cluster.folder))
            return web_client(cluster, f"http://127.0.0.1:{port}", stack)

        plain = behind_nginx("")
        wait_for("its stream", lambda: reach(node) == (1, 0))
        deaf = behind_nginx("proxy_ignore_headers X-Accel-Buffering; proxy_buffer_size 1m; proxy_buffers 4 1m; proxy_busy_buffers_size 1m;")
        wait_for("the second stream", lambda: reach(node)[0] == 2)
        cli(env, "kill-switch", "activate", "DISABLE_NEW", "--reason", "test")
        plain.do("wait", "shown", False)
        wait_for("one that knows", lambda: reach(node) == (2, 1))
        assert cli(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "1s", check=False).returncode == 1
        assert deaf.do("get", "web", "boolean", "shown", False, None)["value"] is True
        deaf.process.kill()
        cli(env, "kill-switch", "status", "DISABLE_NEW", "--wait", "50s")


if __name__ == "__main__":
    main(globals())
