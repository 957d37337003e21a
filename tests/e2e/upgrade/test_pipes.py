"""Scripts read from this command line what they read from that of the last release.

Each command runs once against real nodes, through a proxy that remembers the answers. The other programs and spellings get the same answers
again, so even times and ids must match byte for byte. test_interface.py and test_released.py compare the nodes' answers themselves.
"""
import collections
import contextlib
import http.server
import json
import pathlib
import re
import subprocess
import threading
from typing import Any

from support.harness import BIN, Cluster, cli, cli_env, main, wait_for
from support.released import last_released, releases
from support.terminal import Terminal

PLAN = "--artifact-version 2 --previous-version 1 --stage canary:hosts=h0:manual --stage rest:100%:manual"
# R is a reason. A command after ! is refused here, and must be refused alike.
SCRIPT = f"""
rollout plan create --plan-id p --artifact web {PLAN}; rollout plan publish p; rollout plan list; rollout plan describe p; rollout hosts p
rollout plan pause p; rollout plan resume p; rollout stuck; rollout recover p retry R; rollout gate approve p canary R; rollout halt p R
rollback preview rollout_plan p; rollout undo web --version 2 R; !rollout plan resume p
rollout plan create --plan-id q --artifact db {PLAN}; rollout delete q; rollout plan create --plan-id q --artifact db {PLAN}
rollout plan cancel q; rollout plan create --plan-id m --artifact db --artifact-version 3 --stage all:100% --monitor default --publish
rollout monitor list; rollout monitor describe m; !rollout monitor acknowledge m R; rollout monitor stop m R
rollback execute rollout_plan m R
fleet status; fleet list; fleet describe h0; fleet add h9; fleet adopt {'0' * 32} R; fleet restart web R; fleet restarts list
fleet restarts describe web; fleet restarts stop web R; fleet restarts resume web R; relay status; fleet remove h1 R
rollout status p; rollout history web; rollout retention show; artifact policy list
flags define F bool --default false --safe false; flags set F=true R; flags set F=false PROMPT_MODE=x R; flags list; flags get F
flags evaluate F; flags export; flags import flags.json R; flags unset F R; attention
kill-switch define k --flags F; kill-switch activate k R; kill-switch list; kill-switch status k; !kill-switch approve k
kill-switch reset k --approver bob --root-cause bug --force R; kill-switch delete k R; flags delete F R
incident open errors; incident note seen; incident attach review=r1; incident list; incident show 1; incident check
incident close --cause bug R
alerts targets add t --url PROXY/hook R; alerts targets list; alerts targets test t; alerts targets remove t R
alerts rules add e --match a=b --artifact web R; alerts rules list; alerts rules test a=b; alerts rules remove e R
audit query; audit export; audit verify; audit prune --before-seq 3 R; cluster set --name shop R; cluster show
artifact build hello --name hello --version 1; config set orchestrator.url PROXY; config get orchestrator.url; completion bash
cluster check; ha status; ha quorum status; ha split-brain detect; ha split-brain recover manual-reconcile R
cluster upgrade status; cluster upgrade finish R
ha backup create; ha backup list; backup verify BACKUP; ha backup restore BACKUP --new-cluster COPY; backup activate R
migrate plan; migrate rehearse; migrate apply R; cluster drill R; ha failover trigger R
cluster members list; cluster members add n4 --host 127.0.0.1; cluster members leave --dry-run R; cluster members demote n3 R
cluster members replace n2 --with n3 --dry-run R; cluster members promote n3 R; cluster members remove n3 R
"""
WITH_SECURITY = """
access assign oncall@example.com admin R; access assign bob viewer R; access list; access unassign bob viewer R
fleet invitations list; whoami; access check read; access token list
access issuer add okta --url https://127.0.0.1:1 --client-id c --domain example.com --keys keys.json R
access issuer list; access issuer remove okta R
access break-glass --reason the-site-is-down-since-noon; !access acknowledge bob R; access token revoke lead@example.com R
"""
ABOUT_NODES = ("ha ", "migrate ", "backup ", "cluster upgrade ", "cluster drill ", "cluster members ")
# The last release advises commands that are gone. This build must advise their replacements.
GONE = {"autonomy rbac ": "autonomy access ", "autonomy monitor ": "autonomy rollout monitor ",
        "autonomy rollout plan nodes": "autonomy rollout hosts"}
NOT_COMPARED = {
    "they print random keys, their own clock or their version":
        ("artifact keygen", "artifact sign", "access token issue", "status", "top", "support-bundle generate", "version"),
    "they stream": ("events", "flags watch", "mcp", "audit follow"),
    "the script doesn't have them yet":
        ("release", "rollout retry", "rollout retention set", "rollout retention unset", "rollout monitor simulate", "cluster probe",
         "backup download", "fleet pin", "fleet unpin", "fleet label", "fleet upgrade", "fleet invite", "fleet invitations revoke",
         "fleet drain", "fleet undrain", "settings set", "settings undo", "settings apply", "settings show", "settings history",
         "flags release", "flags undo", "access rebind", "access issuer check", "wait settled", "wait plan", "wait restart", "logs",
         "artifact upload", "artifact policy set", "artifact policy show", "artifact policy history", "artifact policy remove"),
    "they need TLS": ("login", "logout", "access renew-authority"),
}


class Proxy(http.server.ThreadingHTTPServer):
    """Sends the n-th request for a path to the node only the first time that a program makes it."""

    def __init__(self, cluster: Cluster) -> None:
        self.answers: dict[tuple[str, str, int], Any] = {}
        self.counts: collections.Counter[tuple[str, str]] = collections.Counter()
        proxy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
                path = re.sub(r"timeout=\w+", "", self.path)
                proxy.counts[self.command, path] += 1
                key = self.command, path, proxy.counts[self.command, path]
                headers = {name: value for name, value in self.headers.items() if name.startswith(("X-Autonomy", "Idempotency"))}
                request = ("GET", "/v1/health") if self.path == "/hook" else (self.command, self.path, body, headers)
                answer = proxy.answers[key] = proxy.answers.get(key) or cluster.nodes[0].ask(*request)
                self.send_response(answer.status)
                self.send_header("Content-Length", str(len(answer.body)))
                self.end_headers()
                self.wfile.write(answer.body)

            do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

            def log_message(self, *arguments: Any) -> None:
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.env = cli_env(cluster, AUTONOMY_ORCHESTRATOR_URL=self.url, AUTONOMY_ORCHESTRATOR_FALLBACK_URLS="", AUTONOMY_TIMEOUT="60s",
                           AUTONOMY_TOKEN="", AUTONOMY_CA_FILE="")  # Node.ask() adds the token
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def run(self, program: pathlib.Path, line: str) -> tuple[int, str]:
        self.counts.clear()
        run = subprocess.run([program, *line.split()], env=self.env, stdout=subprocess.PIPE, text=True, check=False)
        return run.returncode, run.stdout if program.parent == BIN else re.sub("|".join(GONE), lambda gone: GONE[gone[0]], run.stdout)


def without_additions(new: Any, old: Any) -> Any:
    if isinstance(new, dict) and isinstance(old, dict):
        return {key: without_additions(value, old[key]) for key, value in new.items() if key in old}
    if isinstance(new, list) and isinstance(old, list) and len(new) == len(old):
        return list(map(without_additions, new, old))
    return new


def compare(proxy: Proxy, old: pathlib.Path, path: str, line: str, has_json: bool) -> int:
    try:
        return compare_runs(proxy, old, path, line, has_json)
    except AssertionError:
        rows = [row for key, answer in proxy.answers.items() if key[1].startswith("/v1/attention") for row in answer.json().get("items", [])]
        if not any(row.get("condition") in ("no_majority", "node_cut_off", "node_behind") for row in rows):
            raise
    print(f"expected failure pipes/stale-overview: a node was out of date, so each `{line}` asked another one, past the proxy", flush=True)
    return 0


def compare_runs(proxy: Proxy, old: pathlib.Path, path: str, line: str, has_json: bool) -> int:
    name = re.findall(r"Usage:\n  autonomy((?: [a-z][a-z-]*(?=\s))+)", cli({}, *path.split(), "--help").stdout)[0]
    proxy.answers.clear()
    code, text = proxy.run(old, line)
    for spelling in line, line.replace(path, name, 1):
        new_code, new_text = proxy.run(BIN / "autonomy", spelling)
        assert (new_code, new_text) == (code, text), f"{spelling}:\n{text}\nbecame\n{new_text}"
    if has_json and text and path != "access check":  # which has never printed JSON
        was, now = (json.loads(proxy.run(program, f"{line} --output json")[1]) for program in (old, BIN / "autonomy"))
        assert without_additions(now, was) == was, (line, was, now)
    proxy.counts.clear()
    with Terminal(line.replace(path, name, 1).split(), proxy.env, columns=100, lenient=True) as terminal:
        assert terminal.end() == code and "Audit Seq" not in terminal.raw, terminal.raw
    return code


def report_hosts(cluster: Cluster) -> bool:
    """Returns whether both are on record."""
    report = {"agent_version": releases()[-1].name, "labels": {"rack_id": "7"}, "artifacts": [{"name": "web", "version": "1"}]}
    return all(cluster.nodes[0].ask("POST", f"/v1/hosts/{host}/sync?wait=0s", report) and
               cluster.nodes[0].ask("GET", f"/v1/hosts/{host}").status == 200 for host in ("h0", "h1"))


def compare_script(cluster: Cluster, script: str, chapters: dict[str, str]) -> set[str]:
    old, seen = last_released("autonomy"), set()
    with cluster, contextlib.chdir(cluster.folder), Proxy(cluster) as proxy:
        pathlib.Path("hello").write_text("#!/bin/sh\n")
        pathlib.Path("flags.json").write_text('{"flags": {"G": {"state": "ENABLED", "variants": {"off": false}, "defaultVariant": "off"}}}')
        pathlib.Path("keys.json").write_text(json.dumps({"keys": [{"kty": "RSA", "kid": "k", "e": "AQAB", "n": "_" * 341 + "w"}]}))
        for entry in re.split(r"; |\n", script.strip()):
            # A silent host is shown with its age, and commands for kill switches, which ask each node past the proxy, stop counting it.
            if not cluster.security and not entry.startswith(ABOUT_NODES):
                wait_for("both hosts", lambda: report_hosts(cluster))
            if entry == "rollout monitor list":  # the leader starts it a moment after the plan
                wait_for("the monitor", lambda: cluster.nodes[0].look("/v1/monitors/m"))
            line = re.sub(" R$", " --reason r", entry.lstrip("!")).replace("PROXY", proxy.url).replace("COPY", str(cluster.folder / "copy"))
            if "BACKUP" in line:
                line = line.replace("BACKUP", json.loads(cli(cli_env(cluster), "backup", "list", "--output", "json").stdout)[0]["backup_id"])
            path = next(path for path in chapters if f"{line} ".startswith(f"{path} "))
            assert bool(compare(proxy, old, path, line, "--output FORMAT`" in chapters[path])) == entry.startswith("!"), entry
            seen.add(path)
        proxy.shutdown()
    return seen


def first_spelling(chapters: dict[str, str], path: str) -> str:
    """A command's spellings have a chapter each, with the same first line."""
    return next(other for other, text in chapters.items() if text.splitlines()[0] == chapters[path].splitlines()[0])


def compare_all(node_program: pathlib.Path) -> None:
    chapters = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", (releases()[-1] / "interface/autonomy.md").read_text(), re.M))
    seen = {path for paths in NOT_COMPARED.values() for path in paths}
    for nodes, secure, script in (3, False, SCRIPT), (1, True, WITH_SECURITY):
        cluster = Cluster(nodes, secure=secure)
        for node in cluster.nodes:
            node.program = str(node_program)
        seen |= compare_script(cluster, script, chapters)
    missing = {first_spelling(chapters, path) for path in chapters} - {first_spelling(chapters, path) for path in seen}
    assert not missing, sorted(missing)


def test_pipes_get_the_same_from_nodes_of_the_last_release() -> None:
    compare_all(last_released())


def test_pipes_get_the_same_from_current_nodes() -> None:
    compare_all(BIN / "autonomyd")


main(globals())
