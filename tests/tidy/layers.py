#!/usr/bin/env python3
"""Dependencies run one way, each library has one owner, and no file lies loose at the top of tests/e2e.

The rules name folders, so a new file needs no entry here. Includes are checked everywhere; in fsm/rollout, so is every use of a function.
"""
import fnmatch
import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
CONSENSUS = ["consensus/consensus.h", "consensus/call.h", "consensus/detect.h", "consensus/machine.h"]
SERVICE = ["node/requests/service.h", "node/requests/outcome.h", "node/requests/voters.h", "node/requests/margin.h", "node/requests/bulletin.h",
           "node/requests/warnings.h", "node/requests/several.h"]

# The folders of node/, from the top. Each may include those after it.
NODE_ORDER = [f"node/{name}/" for name in ("offline retired drill backup split_brain membership fleet alerts monitor login scrub copier "
                                            "api http files flags requests audit state client security").split()]

# The layers of fsm/rollout, from the bottom. Each may use those before it; fsm/rollout/README.md describes them.
# fsm/fleet has its places too, so that no call gets upwards through it.
ROLLOUT_ORDER = ["fsm/rollout/health/", "fsm/fleet/agents.", "fsm/fleet/host_row.", "fsm/fleet/host_guess.", "fsm/fleet/host_status.",
                 "fsm/fleet/host_invariants.", "fsm/fleet/host.", "fsm/fleet/evidence.", "fsm/rollout/turns/standing.",
                 "fsm/fleet/lease.", "fsm/fleet/maintenance.", "fsm/fleet/host_offer.",
                 "fsm/rollout/record/", "fsm/rollout/kinds/", "fsm/rollout/storage/",
                 "fsm/fleet/restart_request.", "fsm/fleet/older/older.", "fsm/fleet/stored/restart_record.", "fsm/fleet/older/restart_orders.", "fsm/fleet/restart.",
                 "fsm/fleet/host_labels_record.", *(f"fsm/fleet/settings/settings{name}." for name in ("", "_record", "_environments", "_hosts")),
                 "fsm/rollout/gates/", "fsm/fleet/older/budget_restart.", "fsm/fleet/older/rates.", "fsm/rollout/turns/", "fsm/fleet/evidence_harm.",
                 "fsm/rollout/wanted/", "fsm/rollout/wanted/rescue.", "fsm/rollout/wanted/wanted_revision.",
                 *(f"fsm/rollout/{name}/" for name in "stages hosts progress policy commands monitor".split()),
                 "fsm/fleet/", "fsm/rollout/view/", "fsm/rollout/rollback/", "fsm/fleet/adoption_view.", "fsm/fleet/host_view."]

FOR_ALL = ["base/", "fsm/retired/marks.h"]  # tests/tidy/levels.py limits the uses of the latter

# What a folder may include besides those and itself: folders, or single headers. The longest path that fits a file counts.
MAY_INCLUDE = {
    "agent/": ["agent/"],
    "agent/core/": ["agent/settings.h", "agent/install/journal.h", "agent/worker/keeper", "agent/worker/sample.h"],  # for their structs
    "agent/relay/": ["agent/serve/", "agent/retired/retired.h"],
    "agent/serve/": [],
    "base/": [],
    "chaos/": ["fsm/", "consensus/", "node/", "tools/load/response.h", "tools/load/options.h", "tools/load/channel.h",
               "agent/sync/node_choice.h", "agent/sync/patience.h", "agent/sync/sync_state.h", "agent/flags/flags_state.h",
               "agent/core/core.h", "agent/core/steps.h", "agent/sync/artifact_report.h", "agent/sync/second_state.h"],
    "consensus/": [],
    "tools/": ["fsm/trail/audit.h", "fsm/trail/audit_view.h", "fsm/trail/events.h", "fsm/trail/record_text.h", "fsm/fleet/host_list_view.h",
               "fsm/rollout/health/monitor_rule.h", "fsm/rollout/health/release_score.h", "fsm/rollout/gates/guard.h",
               "fsm/rollout/record/plan.h", "fsm/rollout/policy/policy.h", "fsm/rollout/rollback/targets.h", "fsm/drill/", "node/probe/probe.h"],

    "node/": ["fsm/", *CONSENSUS, "node/"],
    **{folder: ["fsm/", *CONSENSUS, "node/config.h", *NODE_ORDER[place:]] for place, folder in enumerate(NODE_ORDER)},
    # The server and the routes are one library, which sees the node only through its service.
    **{folder: ["fsm/", *CONSENSUS, *SERVICE, "node/api/", "node/http/", "node/files/", "node/flags/"] for folder in ("node/api/", "node/http/")},
    "node/drill/": ["fsm/", *CONSENSUS, *NODE_ORDER[1:], "node/probe/probe.h"],
    "node/files/": [],
    "node/flags/": ["fsm/"],
    "node/client/": [],
    "node/probe/": ["fsm/", "node/probe/check/"],
    "node/probe/check/": [],

    # Every subject may include the files of fsm/ itself. Of those, only five know the subjects.
    "fsm/": ["fsm/trail/audit.h", "generated/"],
    **{f"fsm/{name}.c": ["fsm/"] for name in ("answers", "answers_view", "build", "commands", "tick")},
    "fsm/access/": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/incident/incident.h"],
    "fsm/attention/": ["fsm/cluster/", "fsm/drill/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/trail/audit.h", "fsm/access/issuer",
                       "fsm/access/audience.h", "fsm/trail/alert.h"],
    "fsm/cluster/": ["fsm/retired/retired.h"],
    "fsm/drill/": ["fsm/flags/", "fsm/fleet/host.h", "fsm/rollout/", "fsm/incident/incident.h"],
    "fsm/flags/": ["fsm/rollout/health/", "fsm/rollout/monitor/monitor.h", "fsm/rollout/policy/enforce.h"],  # these can keep a switch on
    "fsm/fleet/": ["fsm/rollout/", "fsm/access/credential.h", "fsm/flags/kill_switch.h", "fsm/flags/freeze.h", "fsm/trail/audit.h",
                   "fsm/trail/audit_attempt.h"],
    "fsm/incident/": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/trail/", "fsm/attention/serving.h"],
    "fsm/migrations/": ["fsm/cluster/", "fsm/fleet/", "fsm/rollout/"],
    "fsm/preview/": ["fsm/flags/", "fsm/rollout/", "fsm/fleet/"],
    "fsm/retired/": ["fsm/"],
    "fsm/rollout/": ["fsm/cluster/", "fsm/flags/", "fsm/fleet/", "fsm/trail/events.h", "fsm/access/roles.h", "fsm/access/limit.h"],
    "fsm/trail/": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/incident/incident.h"],
}

# A library's headers, and the only files that may include them. A star also matches slashes.
OWNERS = {
    r"rocksdb/.*": ["base/kv/kv.c", "base/kv/kv_internal.h", "base/kv/kv_options.?", "base/kv/kv_purge.c"],
    r"msgpack.*": ["base/schema/*.c"],
    r"jansson\.h": ["base/schema/*.c", "base/document/*.c", "base/crypto/jwt*.c", "base/net/refusal.c", "base/evaluation/*", "fsm/*view.c",
                    "fsm/flags/safe_value.c", "base/switch_reach.c", "node/probe/*",
                    "fsm/rollout/rollback/targets.c", "node/*.c", "node/http/*", "node/api/*", "agent/*.c", "tools/autonomy/*", "chaos/*"],
    r"raft\.h|raft/.*": ["consensus/engine*"],
    r"uv\.h": ["base/process/*.c", "base/httpd/loop.h", "consensus/wire.c", "consensus/wire_*", "node/*.c", "node/node_internal.h", "chaos/*"],
    r"llhttp\.h|http_parser\.h": ["base/httpd/parser.c"],
    r"curl/.*|base/net/http_call\.h": ["base/net/http_call.?", "node/client/*", "node/state/transfer_http.c", "agent/*", "tools/autonomy/*"],
    r"yaml\.h": ["base/document/*.c"],
    r"xxhash\.h": ["fsm/fsm.c"],
    r"zlib\.h": ["base/archive/gzip.c"],
    r"systemd/.*": ["node/supervisor.c"],
    r"archive(_entry)?\.h|base/archive/tarball_internal\.h": ["base/archive/tarball*"],
    r"nghttp2/.*": ["base/httpd/http2.c", "tools/load/grpc.c"],
    r"gnutls/.*": ["base/hash.c", "base/crypto/*.c", "tools/load/channel.c"],
    r"pthread\.h|threads\.h": ["base/*.c", "base/httpd/loop.h", "base/kv/kv_internal.h", "base/process/thread.h", "fsm/moment.c", "node/*.c", "node/http/*", "agent/*", "chaos/calls/slow_calls.c", "chaos/sim/whole/fake_*"],
}

# What judges a worker's health, and the only files of fsm/ and node/ that may use it. Views ask fsm/attention/serving.h instead.
# Handlers, and the previews and sentences that explain their decisions, ask fsm/rollout/turns/standing.h.
STANDING = "fsm/rollout/turns/standing.c"
JUDGES = ["fsm/attention/serving.c", STANDING, *(f"fsm/fleet/{name}.?" for name in ("evidence", "host_status", "host_row", "host_guess")),
          "fsm/incident/check_quiet.c"]  # a released check, which is bound by digests
HEALTH_TESTS = {
    r"text_given\([\w>.\[\]-]*told(?:\.|->)version\)|ARTIFACT_(?:HEALTHY|UNHEALTHY|CRASHING)|(?:facts|status)(?:\.|->)health [!=]=": JUDGES,
    r"evidence_says_up\b": [STANDING, "fsm/fleet/*", "node/fleet/sync.c"],
    r"(?:standing_last|standing_is_down\w*|evidence_is_failing)\b": ["fsm/fleet/*", "fsm/rollout/*"],
    r"host_is_in_maintenance\b": [STANDING, *(f"fsm/fleet/{name}" for name in ("host.h", "host_status.c", "maintenance.c", "drain.c"))],
}

# Calls of libraft that were seen to corrupt, drop or crash (docs/decisions/0002).
FORBIDDEN_CALLS = r"\b(raft_(?:apply|barrier|start|add|assign|remove|transfer|recover|bootstrap|uv_\w+))\s*\("
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]', re.M)
DEFINITION = re.compile(r"^(?!static)\w[^(;={]*?(\w+)\([^;{]*\)\n\{", re.M)


def strip_comments_and_strings(text: str) -> str:
    return re.sub(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""", "", text, flags=re.S)


def find_longest(path: str, prefixes: list[str]) -> str:
    return max((prefix for prefix in prefixes if path.startswith(prefix)), key=len, default="")


def may_include(path: str, header: str) -> bool:
    folder, home = (find_longest(name, list(MAY_INCLUDE)) for name in (path, header))
    return home == folder or (home == "fsm/" and path.startswith("fsm/")) or header.startswith((*FOR_ALL, *MAY_INCLUDE[folder]))


def check_file(path: str, text: str) -> Iterator[str]:
    if find_longest(path, list(MAY_INCLUDE)) in ("fsm/", "node/") and path.count("/") > 1:
        yield f"{path}: its folder is new; give it a place in tests/tidy/layers.py"
    if re.fullmatch(r"node/(http|api)/.*\.h", path) and not re.match(r"/\*(?:(?!\*/).)*^ \* Threads: \S", text, re.S | re.M):
        yield f"{path}: its first comment doesn't say `Threads: ...`, on which its functions are called"
    for quote, header in INCLUDE.findall(text):
        if quote == '"' and not may_include(path, header):
            yield f"{path} may not include {header}"
        for pattern, owners in OWNERS.items():
            if re.fullmatch(pattern, header) and not any(fnmatch.fnmatch(path, owner) for owner in owners):
                yield f"{path}: {header} belongs to {', '.join(owners)}"
    code = strip_comments_and_strings(text)
    for pattern, judges in HEALTH_TESTS.items():
        if path.startswith(("fsm/", "node/")) and not any(fnmatch.fnmatch(path, judge) for judge in judges):
            yield from (f"{path} judges health by {test}; ask serving.h, or standing.h in a handler" for test in re.findall(pattern, code))
    for name in re.findall(FORBIDDEN_CALLS, code):
        yield f"{path}: {name}() is one of libraft's calls that must not be used"


def find_rollout_uses(files: dict[str, str]) -> Iterator[tuple[str, str, str]]:
    """Each include, call or function pointer within the layers: the file that has it, the name, and the file that it leads to."""
    code = {path: strip_comments_and_strings(text) for path, text in files.items() if find_longest(path, ROLLOUT_ORDER)}
    homes = {name: path for path, text in code.items() for name in DEFINITION.findall(text)}
    for path, text in code.items():
        if path.startswith("fsm/rollout/"):
            yield from ((path, header, header) for _, header in INCLUDE.findall(files[path]) if header in code)
        if path.endswith(".c"):
            names = set(re.findall(r"(?<![.>])(?<!struct )\b\w+", text))
            yield from ((path, name, homes[name]) for name in sorted(names & set(homes)))


def check_rollout(files: dict[str, str]) -> Iterator[str]:
    for path in files:
        if path.startswith("fsm/rollout/") and not find_longest(path, ROLLOUT_ORDER):
            yield f"{path} is in no layer of fsm/rollout"
    for path, name, home in find_rollout_uses(files):
        own, other = (ROLLOUT_ORDER.index(find_longest(file, ROLLOUT_ORDER)) for file in (path, home))
        if other > own:
            yield f"{path} uses {name}, which is in a higher layer: {ROLLOUT_ORDER[other]}"


def check_files(files: dict[str, str]) -> list[str]:
    return [error for path, text in files.items() for error in check_file(path, text)] + list(check_rollout(files))


def find_loose_fixtures() -> list[str]:
    return [f"tests/e2e/{path.name} lies loose; move it to its subject's folder, or to a shared one (tests/README.md#fixtures)"
            for path in sorted((ROOT / "tests/e2e").glob("[!.]*")) if path.is_file() and path.name not in ("run", "README.md")]


def self_test(files: dict[str, str]) -> list[str]:
    """Each planted violation is found."""
    planted = {
        "base/x.c": '#include "fsm/fsm.h"',
        "fsm/x.c": '#include "consensus/consensus.h"',
        "fsm/y.c": "#include <uv.h>",
        "fsm/z.c": '#include "base/net/http_call.h"',
        "fsm/apply.c": '#include "fsm/trail/audit_store.h"',
        "fsm/cluster/x.c": '#include "fsm/rollout/record/plan.h"',
        "consensus/x.c": '#include "fsm/fsm.h"',
        "consensus/log.c": "#include <raft.h>",
        "node/x.c": '#include "consensus/engine.h"',
        "node/state/x.c": '#include "node/requests/service.h"',
        "node/backup/x.c": '#include "node/node.h"',
        "node/client/x.c": '#include "node/config.h"',
        "node/drill/x.c": '#include "chaos/check/report.h"',
        "tools/autonomy/y.c": '#include "chaos/check/report.h"',
        "agent/x.c": '#include "fsm/rollout/record/plan.h"',
        "agent/relay/x.c": '#include "agent/agent.h"',
        "node/http/x.c": '#include "node/requests/mailbox.h"',
        "node/http/x.h": "/* What it does. */\n/** Threads: any. */\nvoid x(void);",
        "tools/autonomy/x.c": '#include "fsm/store.h"',
        "node/kv.c": "#include <rocksdb/c.h>",
        "consensus/engine.c": "    raft_apply(raft, request, buffers, 2, done);",
        "fsm/attention/x.c": "    return text_given(row->told.version);",
        "fsm/attention/y.c": "    return standing_is_down(host, row);",
        "fsm/rollout/hosts/y.c": "    return host_is_in_maintenance(host);",
        "fsm/rollout/hosts/x.c": "    return host_last_status(row).health == ARTIFACT_CRASHING;",
        "node/new/x.c": "",
        "fsm/rollout/x.c": "",
        "fsm/rollout/storage/x.c": '#include "fsm/rollout/gates/gates.h"',
        "fsm/rollout/storage/y.c": "    judge = plan_stage_done;",
    }
    gates = {path: text for path, text in files.items() if path.startswith("fsm/rollout/gates/")}
    return [f"self test: {path}: {text} was not found" for path, text in planted.items()
            if not any(error.startswith(path) for error in check_files({**gates, path: text}))]


def main() -> int:
    files = {str(path.relative_to(ROOT)): path.read_text() for folder in sorted({rule.split("/")[0] for rule in MAY_INCLUDE})
             for path in sorted((ROOT / folder).rglob("*.[ch]"))}
    errors, uses = self_test(files) + check_files(files) + find_loose_fixtures(), len(list(find_rollout_uses(files)))
    for error in errors:
        print(error)
    if not uses or errors:
        print(f"not ok - layers: {len(errors)} errors in {len(files)} files")
        return 1
    print(f"ok - layers hold in {len(files)} files; none of {uses} uses within fsm/rollout goes upwards")
    print("ok - every planted violation of the layers is found")
    return 0


sys.exit(main())
