"""A node's calls to the outside go through `outside.proxy`. The proxy is a real tinyproxy, and only it knows where the names are."""
from access.test_sso_providers import egress_proxy
from harness import Cluster, main, wait_for
from network import free_port
from trail.test_alerts import Alerts

PASSWORD = "not-for-the-log"


def test_alerts_and_issuers_use_the_proxy() -> None:
    port, own_port = free_port(), free_port()
    settings = f"outside:\n  proxy: http://ann:{PASSWORD}@127.0.0.1:{port}\n  no_proxy: prometheus, .inside.example\n"
    with Cluster(1, extra=settings, secure=True) as cluster:
        cluster.make_people_admins()
        alerts = Alerts(cluster)
        upstream = f'Upstream http 127.0.0.1:{alerts.receiver.server_port} ".example"\n'

        def add_issuer(*more: str) -> str:
            return str(alerts.run("rbac", "issuer", "add", "sso", "--url", "https://sso.example", "--client-id", "autonomy",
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


if __name__ == "__main__":
    main(globals())
