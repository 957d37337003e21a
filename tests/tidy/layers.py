#!/usr/bin/env python3
"""Dependencies run one way, and each library has one owner: checked from the includes.

The table below is the rule; docs/concepts.md shows it as a picture. Fails when it has looked at no file.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]

CONSENSUS = ["consensus/consensus.h", "consensus/detect.h", "consensus/machine.h"]

# folder: what it may include besides itself (a folder, or one header)
MAY_INCLUDE = {
    "base": [],
    "fsm": ["base/", "fsm/trail/audit.h"],  # itself; of its rooms it knows no more than what a record looks like
    "consensus": ["base/"],
    "tools": ["base/", "fsm/trail/audit.h", "fsm/trail/audit_view.h", "fsm/trail/record_text.h", "fsm/rollout/health/monitor_rule.h", "fsm/rollout/record/plan.h", "fsm/rollout/rollback/targets.h"],
    "chaos": ["base/", "fsm/", "consensus/", "node/", "tools/load/response.h", "tools/load/options.h", "tools/load/channel.h"],
}

# The rooms of node/, from the top: each may include those below it. The settings (node/config.h) are data that all of them read, but for
# HTTP, which sees the node through one door, and the client, which other programs use, too.
ROOMS = ["node", "node/offline", "node/backup", "node/split_brain", "node/membership", "node/fleet", "node/monitor", "node/alerts", "node/login", "node/http", "node/flags", "base/evaluation",
         "node/requests", "node/audit", "node/state", "node/client", "node/security", "agent", "agent/relay", "agent/serve"]
for place, room in enumerate(ROOMS):
    MAY_INCLUDE[room] = ["base/", "fsm/", *CONSENSUS, "node/config.h", *(f"{below}/" for below in ROOMS[place + 1:] if below not in ("agent", "agent/relay", "agent/serve"))]
MAY_INCLUDE["node/http"] = ["base/", "fsm/", *CONSENSUS, "node/flags/", "base/evaluation/", "node/requests/service.h", "node/requests/outcome.h", "node/requests/voters.h"]
MAY_INCLUDE["node/flags"] = ["base/", "fsm/", "base/evaluation/"]
MAY_INCLUDE["base/evaluation"] = ["base/"]
MAY_INCLUDE["node/client"] = ["base/"]
MAY_INCLUDE["agent"] = ["base/", "base/evaluation/", "agent/relay/", "agent/serve/"]  # a program of its own, on hosts that are no nodes
MAY_INCLUDE["agent/relay"] = ["base/", "agent/serve/"]
MAY_INCLUDE["agent/serve"] = ["base/"]

# The rooms of fsm/, and which others each may include; what stands in fsm/ itself is for all of them, and brings them together.
FSM_ROOMS = {
    "fsm/access": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/incident/incident.h"],  # keys of members; what commands touch
    "fsm/attention": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/trail/audit.h"],
    "fsm/cluster": [],
    "fsm/flags": ["fsm/rollout/monitor/monitor.h"],  # a monitor that sees trouble keeps a switch on
    "fsm/preview": ["fsm/flags/", "fsm/rollout/", "fsm/fleet/"],
    "fsm/rollout": ["fsm/cluster/", "fsm/flags/", "fsm/fleet/"],
    "fsm/fleet": ["fsm/rollout/"],
    "fsm/incident": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/fleet/", "fsm/trail/"],
    "fsm/trail": ["fsm/cluster/", "fsm/flags/", "fsm/rollout/", "fsm/incident/incident.h"],
}
for room, others in FSM_ROOMS.items():
    MAY_INCLUDE[room] = ["base/", *others]

# These bring the rooms together.
for module in ("answers", "build", "commands", "tick"):
    MAY_INCLUDE[f"fsm/{module}.c"] = ["base/", "fsm/"]

# folders whose README has a tree of their files
TREES = ["base", "fsm", "node", "agent", "node/http", "agent/relay", "tools/autonomy"]

# header of a library, or one that brings it: the only files that may include it
OWNERS = {
    r"rocksdb/.*": ["base/kv/kv.c", "base/kv/kv_options.[ch]"],
    r"msgpack.*": ["base/schema/*.c"],
    r"jansson\.h": ["base/schema/*.c", "base/document*.c", "base/schema/json_text.c", "base/schema/json_line.c", "base/jwt*.c", "base/net/refusal.c", "fsm/*view*.c", "fsm/*/*view*.c", "fsm/rollout/rollback/targets.c", "node/*.c", "node/*/*.c", "node/http/*", "base/evaluation/*", "tools/autonomy/*", "tools/autonomy/mcp/*",
                   "chaos/*/*"],
    r"raft\.h|raft/.*": ["consensus/engine*"],
    r"uv\.h": ["base/process/worker.c", "base/process/wake.c", "consensus/wire.c", "consensus/wire_*", "node/*.c", "node/*/*.c", "node/node_internal.h", "chaos/*/*"],
    r"microhttpd\.h": ["node/http/*", "agent/serve/serve.c"],
    r"curl/.*|base/http_call\.h": ["base/http_call.[ch]", "node/client/*", "node/state/transfer_http.c", "agent/*", "agent/relay/courier*", "tools/autonomy/*", "tools/autonomy/mcp/*"],
    r"yaml\.h": ["base/document*.c"],
    r"zlib\.h": ["base/archive/gzip.c"],
    r"systemd/.*": ["node/supervisor.c"],
    r"archive(_entry)?\.h|base/tarball_internal\.h": ["base/tarball*"],
    r"nghttp2/.*": ["tools/load/grpc.c"],
    r"gnutls/.*": ["base/hash.c", "base/crypto/content_md5.c", "base/crypto/tls.c", "base/crypto/authority.c", "base/crypto/certificate.c", "base/crypto/signature.c", "base/crypto/jwt.c", "tools/load/channel.c"],
    r"pthread\.h|threads\.h": ["base/clock.c", "base/process/worker.c", "base/net/resolver.c", "base/kv/kv.c", "base/crypto/tls.c", "fsm/moment.c", "node/*.c", "node/*/*.c", "node/http/*",
                            "agent/install/unit_internal.h", "agent/relay/*.h", "chaos/calls/slow_calls.c"],
}

# calls of libraft that were seen to corrupt, drop or crash (docs/decisions/0002): absent everywhere
FORBIDDEN_CALLS = r"\b(raft_apply|raft_barrier|raft_start|raft_add|raft_assign|raft_remove|raft_transfer|raft_recover|raft_bootstrap|raft_uv_\w+)\s*\("


def folder_of(path):
    """The file itself if it has a rule of its own, the room of node/ or fsm/, else the first folder."""
    if str(path) in MAY_INCLUDE:
        return str(path)
    room = str(path.parent)
    return room if room in ROOMS or room in FSM_ROOMS else path.parts[0]


def allowed(header, folder):
    parent = str(pathlib.PurePath(header).parent)
    if parent == folder or (folder in FSM_ROOMS and parent == "fsm") or (folder not in (*ROOMS, "fsm") and header.startswith(folder + "/")):
        return True
    return any(header == rule or (rule.endswith("/") and header.startswith(rule)) for rule in MAY_INCLUDE[folder])


def check(path, text):
    folder = folder_of(path)
    if path.match("node/http/*.h") and not re.match(r"/\*(?:(?!\*/).)*^ \* Threads: \S", text, re.S | re.M):
        yield f"{path}: its first comment doesn't say `Threads: ...`, on which its functions are called"
    for line_number, line in enumerate(text.splitlines(), 1):
        include = re.match(r'\s*#\s*include\s*([<"])([^>"]+)[>"]', line)
        if include and include[1] == '"' and not allowed(include[2], folder):
            yield f"{path}:{line_number}: {folder}/ may not include {include[2]}"
        if include:
            for pattern, owners in OWNERS.items():
                if re.fullmatch(pattern, include[2]) and not any(path.match(owner) for owner in owners):
                    yield f"{path}:{line_number}: {include[2]} belongs to {', '.join(owners)}"
        forbidden = re.search(FORBIDDEN_CALLS, line)
        if forbidden and not line.lstrip().startswith(("*", "/*", "//")):
            yield f"{path}:{line_number}: {forbidden[1]}() is one of libraft's calls that must not be used"


def drawing(files):
    """The rooms of node/ and whom each includes, as node/README.md shows them."""
    arrows = {(room, str(pathlib.PurePath(header).parent)) for path, text in files for room in [str(path.parent)]
              for header in re.findall(r'#\s*include "([^"]+)"', text) if header != "node/config.h"}
    names = [pathlib.PurePath(room).name for room in ROOMS]
    width = max(map(len, names))
    return "".join(f"{name:<{width}} {'──>' if any((room, to) in arrows and to != room for to in ROOMS) else '   '} "
                   f"{'  '.join((n if to != room and (room, to) in arrows else ' ' * len(n)) for n, to in zip(names, ROOMS))}".rstrip() + "\n"
                   for name, room in zip(names, ROOMS))


def check_drawing(files):
    if drawing(files) not in (ROOT / "node/README.md").read_text():
        yield "node/README.md draws other arrows between the rooms than there are; these are:\n" + drawing(files)


def check_tree(paths, text, name_of_text="node/README.md"):
    """Every module stands in the tree of its README, under its room: each .c file, and each header that has none, but for *internal.h."""
    tree = dict(re.findall(r"^(\w+)/ {2,}.*\n((?:\n?  .*\n)+)", text, re.M))
    for path in paths:
        is_module = path.suffix == ".c" or (path.with_suffix(".c") not in paths and not path.stem.endswith("internal"))
        if is_module and not re.search(rf"\b{path.stem}\b", tree.get(path.parent.name, "")):
            yield f"{path} is missing in the tree of {name_of_text}"
    for room, rows in tree.items():
        for name in re.findall(r"^  (\w+(?:, \w+)*) ", rows, re.M):
            yield from (f"{name_of_text}: there is no {room}/{one}" for one in name.split(", ")
                        if not any(path.stem == one and path.parent.name == room for path in paths))
    if not tree:
        yield f"{name_of_text} has no tree of files"


def trees(paths):
    """Each README with a tree, and the files that stand in it: those that have no other one nearer."""
    files = {folder: [] for folder in TREES}
    for path in paths:
        nearest = next((str(folder) for folder in path.parents if str(folder) in files), None)
        if nearest:
            files[nearest].append(path)
    return files.items()


def self_test():
    """The rules bite: each planted violation is found."""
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
        "agent/x.c": '#include "fsm/rollout/record/plan.h"',
        "agent/relay/x.c": '#include "agent/agent.h"',
        "node/http/x.c": '#include "node/requests/mailbox.h"',
        "node/http/x.h": "/* What it does. */\n/** Threads: any. */\nvoid x(void);",
        "tools/autonomy/x.c": '#include "fsm/store.h"',
        "node/kv.c": "#include <rocksdb/c.h>",
        "consensus/engine.c": "    raft_apply(raft, request, buffers, 2, done);",
    }
    tree = "state/   the state\n  gone     isn't there\n"
    return [f"self test: {name}: {text} was not found" for name, text in planted.items()
            if not list(check(pathlib.Path(name), text))] + \
        ([] if len(list(check_tree([pathlib.Path("node/state/x.c")], tree))) == 2 else ["self test: a wrong tree was not found"])


def main():
    files = [(path.relative_to(ROOT), path.read_text()) for folder in ("base", "fsm", "consensus", "node", "tools", "chaos")
             for path in sorted((ROOT / folder).rglob("*.[ch]"))]
    errors = self_test() + [error for path, text in files for error in check(path, text)]
    errors += check_drawing([(path, text) for path, text in files if path.parts[0] == "node"])
    for folder, paths in trees([path for path, _ in files]):
        errors += check_tree(paths, (ROOT / folder / "README.md").read_text(), f"{folder}/README.md")
    for error in errors:
        print(error)
    if not files or errors:
        print(f"not ok - layers: {len(errors)} errors in {len(files)} files")
        return 1
    print(f"ok - layers hold in {len(files)} files")
    print("ok - every planted violation of the layers is found")
    return 0


sys.exit(main())
