"""Hosts reboot under real systemd, from the packages: the gunicorn recipe under load, with the loop of docs/edge.md and without it."""
import csv
import os
import re
import subprocess

from support.examples import example_files
from support.harness import ROOT, main, wait_for
from support.live_files import text_of
from package.machine import Machine, plug_in
from manual.test_recipes import SHOP
from package.test_afternoon import serve, shell, site, write_files
from services.recipes import PAGE, repeating

LOOP, = re.findall(r"^for host in .*?^done\n", (ROOT / "docs/edge.md").read_text(), re.M | re.S)
RECIPE = PAGE.split("\n## gunicorn behind HAProxy\n")[1].split("\n## ")[0]
FIRST_HOST = 3  # in 10.77.0.0/24, after the balancer and the node
NETWORK = """[Unit]
Before=network.target
Wants=network.target
[Service]
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/ip link delete lan
[Install]
WantedBy=multi-user.target
"""
CLIENTS = """import threading, urllib.request
def visit():
    while True:
        try:
            said = urllib.request.urlopen("http://10.77.0.1:8080/", timeout=60).read().decode()
        except Exception as error:
            said = repr(error)
        with open("/root/answers", "a") as answers:
            answers.write(said + "\\n")
for _ in range(4):
    threading.Thread(target=visit).start()
"""
JOB = {"job/artifact.yaml": "name: job\nversion: v1\nworker: {command: [sh, run], stop_signal: INT, stop_after: 1m}\n",
       "job/run": "trap 'sleep 5; curl -s http://10.77.0.1:8080/ >$EDGED_DATA/result; exit' INT\nwhile :; do sleep 1 & wait; done\n"}


def read_balancer(balancer: Machine) -> list[tuple[str, str]]:
    """Each host's status, and the failures that HAProxy has hidden by a retry."""
    rows = csv.DictReader(shell(balancer, "echo show stat | socat -t 10 - TCP:10.77.0.1:9999").splitlines())
    return [(row["status"], row["wretr"]) for row in rows if re.fullmatch(r"a\d", row["svname"])]


def set_up_shop(balancer: Machine, hosts: list[Machine]) -> None:
    text = re.sub(r"10\.0\.0\.(\d+)", lambda found: f"10.77.0.{1 if found[1] == '10' else int(found[1]) + FIRST_HOST - 1}", RECIPE)
    write_files(balancer, {**dict(re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", text, re.S)), "shop/app.py": SHOP, "clients.py": CLIENTS, **JOB})
    for i, host in enumerate(hosts):
        write_files(host, {"/etc/systemd/system/lan.service": NETWORK})
        shell(host, f"echo 'values: {{HOST: a{i + 1}, ADDRESS: 10.77.0.{FIRST_HOST + i}}}' >>/etc/autonomy/edged.yaml;"
                    "systemctl enable --now lan; systemctl restart edged")
    shell(balancer, "systemd-run haproxy -db -n 100 -f /root/haproxy.cfg")
    for name in "shop", "job":
        shell(balancer, f"autonomy artifact build {name}; autonomy release {name}-v1.tar.gz --prove 1s --wait")
    wait_for("all hosts in the balancer", lambda: read_balancer(balancer) == [("UP", "0")] * 3)
    shell(balancer, "systemd-run python3 /root/clients.py")


def run_loop(balancer: Machine, hosts: list[Machine]) -> None:
    """Its `ssh` and `autonomy` enter the machines' namespaces."""
    def boot_hosts() -> None:
        for i, host in enumerate(hosts):
            if host.process.poll() is None:
                continue
            (balancer.folder / host.name).unlink()
            host.boot_again()
            plug_in(host, balancer, FIRST_HOST + i)
            wait_for("its agent", lambda host=host: host.run("edgectl", "status", check=False).stdout.count("in maintenance") == 2)
            assert not host.processes("gunicorn") and "No problems" in shell(balancer, "autonomy status")
            booted.append(host)
            (balancer.folder / host.name).write_text(str(host.pid))
    booted: list[Machine] = []
    for host in hosts:
        (balancer.folder / host.name).write_text(str(host.pid))
    functions = f"""enter() {{ pid=$1; shift; nsenter -t "$pid" -m -u -i -n -p -C --root --wd "$@"; }}
        ssh() {{ pid=$(cat "$1") && shift && enter "$pid" sh -c "$*"; }}
        autonomy() {{ enter {balancer.pid} autonomy "$@"; }}\n"""
    with repeating(boot_hosts):
        subprocess.run(["bash", "-c", functions + LOOP.replace("web-1 web-2 web-3", "web-0 web-1 web-2")],
                       cwd=balancer.folder, check=True, timeout=600, env={"PATH": os.defpath + ":/usr/sbin", "HOME": "/root"})
    assert booted == hosts


def test_no_request_fails_and_no_job_is_cut_short() -> None:
    with site(1, 3, "haproxy", "gunicorn", "python3-prometheus-client", "socat", "sudo", "iproute2") as (balancer, _, hosts):
        set_up_shop(balancer, hosts)
        host, result = hosts[0], "/var/lib/edged/artifacts/job/data/result"
        workers = host.processes("gunicorn")
        shell(host, "systemctl restart edged; until edgectl status; do sleep 0.1; done")
        assert workers and host.processes("gunicorn") == workers and not host.path(result).exists()

        host.run("systemctl", "poweroff", check=False)
        host.process.wait(360)
        assert read_balancer(balancer)[0] == ("MAINT", "0")
        host.boot_again()
        plug_in(host, balancer, FIRST_HOST)
        assert text_of(host.path(result)) == "v1", "the job had its signal, its time and the network"
        wait_for("its undrain", lambda: read_balancer(balancer)[0] == ("UP", "0"))

        run_loop(balancer, hosts)
        wait_for("all hosts back, without a retry", lambda: read_balancer(balancer) == [("UP", "0")] * 3)
        answers = text_of(balancer.path("/root/answers")).splitlines()
        assert set(answers) == {"v1"}, set(answers)
        print(f"{len(answers)} requests")


def test_ordered_units_outlive_the_drain_and_doctor_names_the_others() -> None:
    """The drain takes three seconds, and then asks the service of docs/services.md, and nginx for a released file."""
    ask = "sleep 3; for url in 8081 8080/page; do curl -fs http://127.0.0.1:$url; done >$EDGED_DATA/seen"
    nginx = "server { listen 8080; root /var/lib/edged/artifacts/shop/current; }"
    units = {**example_files("/etc/polkit"), **example_files("/etc/systemd/system/shop"), **example_files("/etc/systemd/system/nginx")}
    unordered = {path: text.replace("Before=edged.service", "") for path, text in units.items()}
    with site(1, 1, "nginx", "polkitd", "dbus", "busybox-static", "iproute2") as (laptop, _, (host,)):
        def power_off() -> list[str]:
            host.run("systemctl", "poweroff", check=False)
            host.process.wait(360)
            host.boot_again()
            wait_for("the undrain", lambda: "drain" not in (said := host.run("edgectl", "status", check=False).stdout) and "shop" in said)
            return text_of(host.path("/var/lib/edged/artifacts/shop/data/seen")).split()
        write_files(host, {**unordered, "/etc/nginx/conf.d/site.conf": nginx})
        shell(host, "usermod -aG edged www-data; systemctl daemon-reload; systemctl enable shop nginx; systemctl restart nginx")
        write_files(laptop, {"shop/bin/serve": f"#!/bin/sh\n{serve('shop', 8081)}", "shop/page": "nginx\n",
                             "shop/artifact.yaml": f"{example_files('shop/')['shop/artifact.yaml']}drain: [sh, -c, '{ask}']\n"})
        shell(laptop, "chmod -R 755 shop; autonomy artifact build shop; autonomy release shop-v1.tar.gz --prove 1s")
        said = shell(host, "edgectl doctor", code=1)
        assert "shop.service may stop before the agent has drained" in said and "warning: nginx.service may stop" in said, said
        assert power_off() == []
        write_files(host, units)
        assert "may stop" not in shell(host, "systemctl daemon-reload; edgectl doctor || true")
        assert power_off() == ["shop", "nginx"]


def test_nightly_job_runs_the_released_files() -> None:
    """The recipe's timer fires every second here."""
    recipe = PAGE.split("\n## A nightly job\n")[1].replace("03:00", "*:*:*\nAccuracySec=1ms")
    files = dict(re.findall(r"`(\S+)`:\n```\w+\n(.*?)```", recipe, re.S))
    with site(1, 1, "busybox-static", "iproute2") as (laptop, _, (host,)):
        write_files(host, {path: text for path, text in files.items() if path.startswith("/etc")})
        for version, script, code in ("v1", "echo ran v1", 0), ("v2", "exit 1", 8), ("v3", "echo ran v3", 0):
            write_files(laptop, {"report/artifact.yaml": files["report/artifact.yaml"].replace("v1", version),
                                 "report/bin/report": f"#!/bin/sh\n{script}\n"})
            shell(laptop, f"chmod -R 755 report; autonomy artifact build report; autonomy release report-{version}.tar.gz --prove 1s", code)
            shell(host, "systemctl reset-failed; systemctl enable --now report.timer")
            wait_for("its run", lambda version=version, code=code: code or f"ran {version}" in shell(host, "journalctl -u report"))


if __name__ == "__main__":
    main(globals(), own_network=False)
