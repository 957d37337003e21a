"""Writes the files of tools/fingerprint. Two builds that behave alike get the same bytes."""
import json
import pathlib
import subprocess
import sys
import tarfile

from support.harness import BIN, ROOT, Cluster
from support.network import isolate
from support.released import releases

SIMULATOR_SEEDS = range(1, 41)


def output_of(program, *arguments, stdin=""):
    text = subprocess.run([BIN / program, *arguments], input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout
    assert text, f"{program} printed nothing"
    return text


def read_help():
    pages = [output_of("autonomy", option) for option in ("--help", "--help-markdown", "--help-man")]
    return "".join(pages + [output_of(program, "--help") for program in ("autonomyd", "edged", "edgectl")])


def read_mcp_tools():
    hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "fingerprint", "version": "1"}}
    messages = [{"id": 1, "method": "initialize", "params": hello}, {"id": 2, "method": "tools/list"}]
    answers = output_of("autonomy", "mcp", stdin="".join(json.dumps({"jsonrpc": "2.0", **message}) + "\n" for message in messages))
    tools = json.loads(answers.splitlines()[-1])["result"]["tools"]
    return json.dumps(sorted(tools, key=lambda tool: tool["name"]), indent=1)


def ask_new_node(path):
    with Cluster(1) as cluster:
        answer = cluster.nodes[0].ask("GET", path)
        assert answer.status == 200, answer
        return answer


def read_openapi():
    return json.dumps(ask_new_node("/openapi.json").json(), indent=1, sort_keys=True)


def read_metrics():
    """Names, types and help texts. Values and labels differ from run to run."""
    return "".join(line for line in ask_new_node("/metrics").body.decode().splitlines(True) if line.startswith("#"))


def read_traces():
    traces = [output_of("sim", "--seed", str(seed), "--minutes", "2").splitlines()[-1] for seed in SIMULATOR_SEEDS]
    return "".join(f"seed {seed}: {trace}\n" for seed, trace in zip(SIMULATOR_SEEDS, traces))


def replay_released_logs() -> str:
    run = subprocess.run([BIN / "unit_fsm_test_released_logs"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
    return run.stdout


def read_views() -> str:
    lines = []
    with tarfile.open(releases()[-1] / "logs.tar.xz") as archive:
        for member in archive:
            log = archive.extractfile(member).read()
            text = subprocess.run([BIN / "log_views"], input=log, stdout=subprocess.PIPE, check=True).stdout.decode()
            assert text, f"{member.name} gave no view"
            lines += [f"{member.name} {line}" for line in text.splitlines(True)]
    assert lines, "no recorded logs were found"
    return "".join(lines)


READERS = {"views.txt": read_views, "help.txt": read_help, "mcp.json": read_mcp_tools, "openapi.json": read_openapi, "metrics.txt": read_metrics,
           "digests.txt": lambda: output_of("log_digests"), "released.txt": replay_released_logs, "traces.txt": read_traces}

if __name__ == "__main__":
    isolate()
    folder = pathlib.Path(sys.argv[1])
    folder.mkdir(parents=True, exist_ok=True)
    for name in sys.argv[2:] or READERS:
        print(f"writing {folder / name}", flush=True)
        (folder / name).write_text(READERS[name]())
