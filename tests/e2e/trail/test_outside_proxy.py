"""A node's calls to the outside go through `outside.proxy`. The proxy is a real tinyproxy, and only it knows where the names are."""
import pathlib
import subprocess
import tempfile
import urllib.parse

from access.test_sso_providers import egress_proxy
from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.network import free_port
from trail.test_alerts import Alerts

PASSWORD = "not-for-the-log"
ODD = "hunter@hunter", "hunter#hunter", "12#hunter", "hunter/hunter", "hunter?hunter", "hunter hunter"


def test_alerts_and_issuers_use_the_proxy() -> None:
    port, own_port = free_port(), free_port()
    settings = f"outside:\n  proxy: http://ann:{PASSWORD}@127.0.0.1:{port}\n  no_proxy: prometheus, .inside.example\n"
    with Cluster(1, extra=settings, secure=True) as cluster:
        cluster.make_people_admins()
        alerts = Alerts(cluster)
        upstream = f'Upstream http 127.0.0.1:{alerts.receiver.server_port} ".example"\n'

        def add_issuer(*more: str) -> str:
            return str(alerts.run("access", "issuer", "add", "sso", "--url", "https://sso.example", "--client-id", "autonomy",
                                  "--domain", "example.com", "--reason", "a test", *more).stderr)

        assert f"port {port}" in add_issuer()
        assert f"port {own_port}" in add_issuer("--proxy", f"http://127.0.0.1:{own_port}")
        with egress_proxy(cluster.folder, port, f"BasicAuth ann {PASSWORD}\n{upstream}"):
            alerts.add("local")
            for name in "pager.example", "notinside.example", "chat.INSIDE.example":
                alerts.run("alerts", "targets", "add", name.lower(), "--url", f"http://{name}/", "--reason", "a test")
            alerts.run("kill-switch", "activate", "DISABLE_NEW", "--reason", "a test")
            wait_for("the direct call to fail", lambda: 'target=chat.inside.example' in cluster.nodes[0].log())
            wait_for("the other alerts", lambda: len(alerts.receiver.heard) == 3)
        assert {path: "Via" in heard[0][0] for path, heard in alerts.receiver.heard.items()} == {
            "/local": False, "http://pager.example:80/": True, "http://notinside.example:80/": True}
        assert PASSWORD not in str([alerts.outputs, cluster.nodes[0].log()])


def test_wrong_password_is_blamed_on_the_proxy_and_ports_bypass_it() -> None:
    port = free_port()
    direct = "LISTED.example:80, other.example:8,other.example:800"
    with Cluster(1, extra=f"outside:\n  proxy: http://ann:{PASSWORD}@127.0.0.1:{port}\n  no_proxy: '{direct}'\n") as cluster:
        alerts = Alerts(cluster)

        def try_target(url: str) -> str:
            alerts.run("alerts", "targets", "add", "chat", "--url", url, "--topics", "kill-switch", "--reason", "a test")
            done = alerts.run("alerts", "targets", "test", "chat", check=False)
            return str(done.stdout + done.stderr)

        assert "the proxy can't be reached" in try_target("http://pager.example/")
        with egress_proxy(cluster.folder, port, "BasicAuth ann another-password\n"):
            for url in "http://pager.example/", "https://pager.example/", "http://other.example/", "https://listed.example/":
                said = try_target(url)
                assert f"the proxy http://127.0.0.1:{port} answered 40" in said and "check the user and password" in said, said
            said = try_target("http://listed.example/")
            assert "the host isn't found" in said or "where the host is" in said, said
        alerts.receiver.answers["http://pager.example:80/"] = 401, {}
        upstream = f'Upstream http 127.0.0.1:{alerts.receiver.server_port} ".example"\n'
        with egress_proxy(cluster.folder, port, f"BasicAuth ann {PASSWORD}\n{upstream}"):
            assert "chat didn't take it: it answered 401" in try_target("http://pager.example/")
        assert PASSWORD not in str([alerts.outputs, cluster.nodes[0].log()])


def test_password_that_breaks_its_url_is_refused_unseen() -> None:
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder, "node.yaml")

        def check(setting: str, password: str) -> tuple[bool, str]:
            line = setting.replace("URL", f'"http://ann:{password}@127.0.0.1:3128"')
            file.write_text(f"name: n1\nbootstrap: true\ndata_dir: {folder}/data\n{line}")
            done = subprocess.run([BIN / "autonomyd", "--config", file, "--check-config"], capture_output=True, text=True)
            assert "hunter" not in done.stdout + done.stderr, done
            return done.returncode == 0, done.stderr

        for setting in "outside: {proxy: URL}", "prometheus: {url: URL}", "join: [URL]", "api: {advertise_url: URL}":
            for password in ODD:
                is_taken, said = check(setting, password)
                assert not is_taken and "@ as %40, # as %23" in said, said
            is_taken, said = check(setting, urllib.parse.quote("hunter@#/? %", safe=""))
            assert is_taken, said
        assert not check("outside: {proxy: URL}", "hunter" * 200)[0]
        file.write_text(f'name: web-1\nstate_dir: {folder}/state\nurls: ["http://ann:hunter#hunter@127.0.0.1:1"]\n')
        said = subprocess.run([BIN / "edged", "--config", file, "--check-config"], capture_output=True, text=True).stderr
        assert "urls[0]: in its user and password" in said and "hunter" not in said, said
    for password in ODD:
        url = f"http://ann:{password}@127.0.0.1:1"
        proxied = {"AUTONOMY_ORCHESTRATOR_URL": "http://n1.localhost:1", "http_proxy": url, "no_proxy": "", "NO_PROXY": ""}
        for env in {"AUTONOMY_ORCHESTRATOR_URL": url}, proxied:
            said = cli(env, "status", "--timeout", "300ms", check=False).stderr
            assert "@ as %40, # as %23" in said and "hunter" not in said, said


def test_alert_target_with_a_password_is_refused_unseen() -> None:
    with Cluster(1) as cluster:
        def add(url: str) -> subprocess.CompletedProcess[str]:
            return cli(cli_env(cluster), "alerts", "targets", "add", "chat", "--url", url, "--topics", "outage", "--reason", "r", check=False)

        for password in ODD:
            done = add(f"http://ann:{password}@127.0.0.1:1/hook")
            assert done.returncode != 0 and "hunter" not in done.stdout + done.stderr, done
        for url in "http://127.0.0.1:1/webhookb2/one@two/hook", "http://[::1]/hook", "http://[::1]:1/hook":
            assert add(url).returncode == 0, url


if __name__ == "__main__":
    main(globals())
