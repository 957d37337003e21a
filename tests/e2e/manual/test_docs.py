"""Every command in the documents is run: each ```sh block of a file, in order, in one shell, against a fresh cluster.

A comment `<!-- test: COMMAND -->` before a block prepares what a reader would have at that point. A block after `<!-- on: HOSTS -->` needs
hosts of its own: test_package.py runs it. One after `<!-- file: PATH -->` is written there. Blocks of another kind hold no commands:
a line there that begins with one of the project's commands is an error. docs/reference/cli.md is generated, and checked by its own test.
"""
import contextlib
import os
import pathlib
import re
import signal
import subprocess

from edge import Host
from examples import check_output, shown_examples, tutorial_script
from harness import BIN, ROOT, SECURE, Cluster, cli_env, curl_with_token, main
from network import free_port
from agent.test_edge_fleet import enrol
from runbooks import in_a_checkout, unexplained_variables

GENERATED = {"docs/reference/cli.md"}
TUTORIAL = {"docs/tutorial.md"}  # starts its own cluster: test_first_hour.py
RECOVERED = {"docs/runbooks/adopt-hosts.md"}  # needs a cluster that went back in time: test_adoption.py
# On hosts of their own: test_package.py. For the `on:` blocks of docs/edge.md, see test_edge_package.py and test_edge_control.py.
MACHINES = {"docs/install.md", "docs/security.md", "docs/runbooks/backup-restore.md", "docs/runbooks/quorum-loss.md",
            "docs/runbooks/skip-entry.md", "docs/provisioning.md"}
# These start, test or stop a whole cluster of their own; tests/e2e/tools/test_tools.py and test_bench.py run them, and the gate is tools/test.
ELSEWHERE = re.compile(r"^\s*(tools/(up|down|test|soak|bench|chaos|sim|fuzz|drill|failing-calls)\b|\. run/env)")
COMMAND = re.compile(r"^\s*(\$ )?(autonomy|autonomyd|curl|jq|tools/\w+|docs/examples/\S+) ")


# With encryption a node is invited instead (test_security.py), and a host needs a token of its own (test_hosts.py).
PLAIN = {"docs/edge.md", "docs/runbooks/replace-node.md", "docs/runbooks/host.md"}

# For pages whose reader already has a running agent.
GIVEN_AGENT = """given_agent() {
    (edged --config "$1" >/dev/null 2>&1 &)
    edgectl --socket "$(sed -n 's/^state_dir: //p' "$1")/ctl.sock" wait settled
    if grep -q ^urls: "$1"; then autonomy wait settled --hosts "$(sed -n 's/^name: //p' "$1")"; fi
}
"""


def documents():
    files = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    elsewhere = GENERATED | TUTORIAL | RECOVERED | MACHINES | (PLAIN if SECURE else set())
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


def run_document(path):
    script, commands = [], 0
    for kind, start, lines in blocks(path.read_text()):
        if kind in ("sh", "test"):
            kept = [l for l in lines if not ELSEWHERE.match(l)]
            script.append(f"echo '## {path.name}:{start}' >&2\n" + "\n".join(kept))
            commands += sum(1 for l in kept if COMMAND.match(l))
        else:
            for offset, line in enumerate(lines):
                assert not COMMAND.match(line), f"{path.name}:{start + offset}: a command outside a ```sh block: {line}"
    if commands == 0:
        return 0
    with Cluster(3) as cluster:
        env = dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}", ASAN_OPTIONS="detect_leaks=1", AUTONOMY_TIMEOUT="30s",
                   **cli_env(cluster))
        text = curl_with_token(cluster, cli_env(cluster)) + GIVEN_AGENT + "\n".join(script)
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
            stack.enter_context(Host([cluster.nodes[0].url], name=name, values={"PORT": str(free_port())}, **enrol(cluster, name)))
        run("autonomy wait settled --hosts a1,a2,a3")
        run("".join(re.findall(r"^cat >hello.*?^autonomy artifact build.*?\n", tutorial_script(), re.M | re.S)))
        good, broken = shown_examples("releases.md")
        check(good)
        check(broken, 8)
        run(good[0].replace("hello-1", "hello-3"))
        (undo,) = shown_examples("waiting.md")
        check(undo)
        run(undo[0])  # the page says that a script can repeat it


def test_every_command_in_the_documents_runs():
    total, files = 0, documents()
    assert files, "no document was looked at"
    for path in files:
        total += run_document(path)
    assert total > 0, "no command was found in the documents"
    print(f"{total} commands in {len(files)} documents")


main(globals())
