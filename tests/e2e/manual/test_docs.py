"""Every command in the documents is run: each ```sh block of a file, in order, in one shell, against a fresh cluster.

A comment `<!-- test: COMMAND -->` before a block prepares what a reader would have at that point; one that begins with `|` checks the output of
the command before it. A block after `<!-- on: HOSTS -->` needs
hosts of its own: test_package.py runs it. One after `<!-- file: PATH -->` is written there. Blocks of another kind hold no commands:
a line there that begins with one of the project's commands is an error. docs/reference/cli.md is generated, and checked by its own test.
"""
import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess

from support.edge import Host
from support.examples import check_output, shown_examples, tutorial_script
from support.harness import BIN, ROOT, SECURE, Cluster, as_root, cli, cli_env, curl_with_token, main
from support.network import free_port
from agent.test_edge_fleet import enrol
from support.runbooks import in_a_checkout, unexplained_variables

GENERATED = {"docs/reference/cli.md"}
TUTORIAL = {"docs/tutorial.md"}  # starts its own cluster: test_first_hour.py
RECOVERED = {"docs/runbooks/adopt-hosts.md"}  # needs a cluster that went back in time: test_adoption.py
SERVICES = {"docs/environments.md", "docs/settings.md"}  # need a running service: test_environments.py and test_settings.py
# On hosts of their own: test_package.py. For the `on:` blocks of docs/edge.md, see test_edge_package.py and test_edge_control.py.
MACHINES = {"docs/install.md", "docs/security.md", "docs/runbooks/backup-restore.md", "docs/runbooks/quorum-loss.md",
            "docs/runbooks/skip-entry.md", "docs/provisioning.md"}
# These start, test or stop a whole cluster of their own; tests/e2e/tools/test_tools.py and test_bench.py run them, and the gate is tools/test.
ELSEWHERE = re.compile(r"^\s*(tools/(up|down|test|soak|bench|chaos|sim|fuzz|drill|failing-calls)\b|\. run/env)")
COMMAND = re.compile(r"^\s*(\$ )?(autonomy|autonomyd|curl|jq|tools/\w+|docs/examples/\S+) ")


# With encryption a node is invited instead (test_security.py), and a host needs a token of its own (test_hosts.py).
PLAIN = {"docs/edge.md", "docs/one-off.md", "docs/runbooks/replace-node.md", "docs/runbooks/host.md"}

# For pages whose reader already has a running agent.
GIVEN_AGENT = """given_agent() {
    (edged --config "$1" >/dev/null 2>&1 &)
    edgectl --socket "$(sed -n 's/^state_dir: //p' "$1")/ctl.sock" wait settled
    if grep -q ^urls: "$1"; then autonomy wait settled --hosts "$(sed -n 's/^name: //p' "$1")"; fi
}
as_admin() { AUTONOMY_TOKEN=$ADMIN_TOKEN AUTONOMY_OPERATOR=tester@example.com "$@"; }
given_token() {
    [ -n "$ADMIN_TOKEN" ] || return 0
    (umask 077; as_admin autonomy fleet add "$1" | grep -o "[^ ']* sha256:[^ ']*" >"$1.token")
    echo "token_file: $PWD/$1.token" >>"$1.yaml"
}
"""
# A host whose worker keeps asking its agent for a flag, and writes down the answer.
GIVEN_READER = r"""given_reader() {
    printf 'name: web-1\nurls: [%s]\nstate_dir: %s\nflags: {listen: "%s"}\n' "$AUTONOMY_ORCHESTRATOR_URL" "$PWD/web-1" "$FLAGS_AT" >web-1.yaml
    given_token web-1
    given_agent web-1.yaml
    trap 'edgectl --socket web-1/ctl.sock uninstall --all' EXIT
    cat >checkout <<END
#!/bin/sh
cd "\$EDGED_DATA"
while sleep 0.3; do curl -sf http://$FLAGS_AT/ofrep/v1/evaluate/flags/$1 -d '{"context": {"targetingKey": "user-17"}}' >new && mv new seen; done
END
    autonomy artifact build checkout --name checkout --version 2.4.0
    as_admin autonomy release checkout-2.4.0.tar.gz --prove 1s
}
reader_sees() { timeout 60 sh -c "until jq -e '.value == $1' web-1/artifacts/checkout/data/seen; do sleep 0.2; done"; }
"""
# A host in production with two services. One has a command, which ends at once only for `migrate`.
GIVEN_SHOP = r"""given_shop() {
    printf 'name: web-1\nurls: [%s]\nstate_dir: %s\nlabels: {env: prod}\n' "$AUTONOMY_ORCHESTRATOR_URL" "$PWD/web-1" >web-1.yaml
    given_token web-1
    given_agent web-1.yaml
    trap 'edgectl --socket web-1/ctl.sock uninstall --all' EXIT
    for name in shop shop-jobs; do
        mkdir $name
        printf '#!/bin/sh\n[ "$1" = migrate ] || { echo working; exec sleep 600; }\n' >$name/serve
        chmod +x $name/serve
        printf 'name: %s\nversion: "1"\nworker: {command: [./serve]}\ncommands: {manage: [./serve, "..."]}\n' $name >$name/artifact.yaml
        autonomy artifact build $name
        as_admin autonomy release $name-1.tar.gz --prove 1s
    done
}
given_long_command() {
    autonomy run shop manage --labels env=prod --reason test -- backfill &
    timeout 60 sh -c 'until grep -qs . web-1/artifacts/shop/one-off/log; do sleep 0.2; done'
}
"""
# With security on, their reader has only the roles that the page's block for an admin assigns.
WITH_ROLES = (ROOT / "docs/flags.md", ROOT / "docs/plans.md")


def documents():
    files = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    elsewhere = GENERATED | TUTORIAL | RECOVERED | SERVICES | MACHINES | (PLAIN if SECURE else set())
    return [f for f in files if str(f.relative_to(ROOT)) not in elsewhere]


def blocks(text):
    """(kind, first line number, lines) of each fenced block, and of each test comment and each file as kind "test"."""
    kind, start, lines, hosts, file = None, 0, [], False, None
    for number, line in enumerate(text.splitlines(), 1):
        comment = re.match(r"<!-- test: (.*) -->$", line)
        fence = re.match(r"\s*```(\w*)\s*$", line)
        hosts = hosts or line.startswith("<!-- on: ")
        file = file or re.match(r"<!-- file: (.*) -->$", line)
        if kind is None and comment:
            yield "test", number, [comment[1]]
        elif fence and kind is None:
            kind, start, lines = fence[1] or "text", number + 1, []
        elif fence:
            if file:
                yield "test", start, [f"cat >{file[1]} <<'END'", *lines, "END"]
            elif not hosts:
                yield kind, start, lines
            kind, hosts, file = None, False, None
        elif kind is not None:
            lines.append(line)


def assign_printed_roles(cluster: Cluster, page: str) -> None:
    """The admin is the harness itself, and none of the page's people."""
    block, = re.findall(r"<!-- on: an admin's machine -->\n```sh\n(.*?)```", page, re.S)
    for line in "autonomy access assign tester@example.com --role admin --reason installed", *block.splitlines():
        cli(cli_env(cluster, **as_root(cluster)), *shlex.split(line)[1:])


def run_document(path, secure=SECURE):
    script, commands = [], 0
    for kind, start, lines in blocks(path.read_text()):
        if kind in ("sh", "test"):
            kept = [l for l in lines if not ELSEWHERE.match(l)]
            if kind == "test" and lines[0].startswith("| "):
                script[-1] += " " + lines[0]
                continue
            script.append(f"echo '## {path.name}:{start}' >&2\n" + "\n".join(kept))
            commands += sum(1 for l in kept if COMMAND.match(l))
        else:
            for offset, line in enumerate(lines):
                assert not COMMAND.match(line), f"{path.name}:{start + offset}: a command outside a ```sh block: {line}"
    if commands == 0:
        return 0
    with Cluster(3, secure=secure) as cluster:
        if secure and path in WITH_ROLES:
            assign_printed_roles(cluster, path.read_text())
        env = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", ASAN_OPTIONS="detect_leaks=1", AUTONOMY_TIMEOUT="30s",
                   ADMIN_TOKEN=cluster.security.admin if secure else "", FLAGS_AT=f"127.0.0.1:{free_port()}", **cli_env(cluster))
        text = curl_with_token(cluster, cli_env(cluster)) + GIVEN_AGENT + GIVEN_READER + GIVEN_SHOP + "\n".join(script)
        if path.parent.name == "runbooks":
            text = in_a_checkout(text, cluster.nodes[0].data)
        (cluster.folder / "docs").symlink_to(ROOT / "docs")  # for the examples
        with subprocess.Popen(["bash", "-euo", "pipefail", "-c", text], env=env, cwd=cluster.folder, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True) as run:
            try:
                output, errors = run.communicate(timeout=300)
            finally:
                try:
                    os.killpg(run.pid, signal.SIGKILL)  # nodes that a page started again
                except ProcessLookupError:
                    pass
        assert run.returncode == 0, f"{path.name}: exit {run.returncode}\n{output[-2000:]}\n{errors[-3000:]}"
    return commands


def test_pages_explain_the_variables_in_their_commands():
    """A reader has neither the test's environment nor the page's comments."""
    assert unexplained_variables('Set `A`.\n<!-- test: B=1 -->\n```sh\nC=1\necho "$A $B $C ${D//x/y}"\n```\n') == {"B", "D"}
    pages = sorted((ROOT / "docs").rglob("*.md"))
    of_manifests = {"PORT"}  # the agent fills it in, not the shell
    found = {page.name: names for page in pages if (names := unexplained_variables(page.read_text()) - of_manifests)}
    assert pages and not found, found


def test_guides_that_continue_the_tutorial_print_what_they_show():
    """The opening examples of releases.md and waiting.md, with the tutorial's archives and three hosts."""
    def run(script, code=0):
        done = subprocess.run(["bash", "-ec", script], env=env, cwd=cluster.folder, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)
        assert done.returncode == code, done
        return done.stdout

    def check(example, code=0):
        varying = r"canary a\d|about \w+|\w+@[\w.]+"
        check_output(re.sub(varying, "X", example[1]), re.sub(varying, "X", run(example[0], code)))

    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        cluster.make_people_admins()
        env = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", AUTONOMY_TIMEOUT="30s", **cli_env(cluster))
        for name in "a1", "a2", "a3":
            stack.enter_context(Host([cluster.nodes[0].url], name=name, labels={"env": "prod"},
                                     values={"PORT": str(free_port())}, **enrol(cluster, name)))
        run("autonomy wait settled --hosts a1,a2,a3")
        run("".join(re.findall(r"^cat >hello.*?^autonomy artifact build.*?\n", tutorial_script(), re.M | re.S)))
        good, broken = shown_examples("releases.md")
        check(good)
        check(broken, 8)
        run(good[0].replace("hello-1", "hello-3").replace("--labels env=prod", "--all-hosts"))
        (undo,) = shown_examples("waiting.md")
        check(undo)
        run(undo[0])  # the page says that a script can repeat it


def test_the_printed_roles_suffice_for_flags() -> None:
    assert run_document(ROOT / "docs/flags.md", secure=True) > 0


def test_every_command_in_the_documents_runs():
    total, files = 0, documents()
    assert files, "no document was looked at"
    for path in files:
        total += run_document(path)
    assert total > 0, "no command was found in the documents"
    print(f"{total} commands in {len(files)} documents")


main(globals())
