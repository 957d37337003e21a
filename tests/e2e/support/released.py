"""What releases left behind in tests/released/VERSION/, and how it is told apart from what a node answers now.

content.json is what the release itself answered over its data: populate.py took it by look(), and test_released.py takes another one
from the build under test. A member that is new is fine; one that is gone or has another value is a difference.

`tests/e2e/run released` builds the programs of the last release, and prints their folder.
"""
import contextlib
import fcntl
import hashlib
import json
import os
import pathlib
import re
import subprocess
import tarfile
import tempfile
import time
from typing import Any, Dict, Iterator, List, Optional
from unittest import mock

from support.harness import BIN, ROOT, Node, Skip, cli, cli_env, find_libfaketime, wait_for

RELEASED = ROOT / "tests/released"
CACHE = (pathlib.Path.home() / ".cache/autonomy/released").resolve()
PROGRAMS = ("autonomyd", "autonomy", "edged")
NOT_KEPT = {"lock", "reserve", "checkpoints", "LOG", "LOCK"}  # made anew by each start
# What names one of a list's objects, so that others may come between them.
NAMES = ("host_id", "plan_id", "key", "backup_id", "seq", "term", "node_id", "stage_id", "kind", "name", "scope", "revision")
# Commands that only look; scripts read what they print with --output json.
LOOKS = ("rollout plan list", "rollout plan describe --plan-id back-waits", "rollout stuck --threshold 1ms", "flags list", "flags get limits",
         "rollback preview --target rollout_plan --resource soaking", "kill-switch list", "ha status", "ha quorum status",
         "cluster members list", "cluster upgrade status", "ha backup list", "migrate plan", "audit query --resource DISABLE_NEW",
         "audit export --resource DISABLE_NEW", "audit verify", "version --server")
RECORDED_AS = {"cluster members list": "ha members list", "cluster upgrade status": "ha level show"}  # the keys in each release's content.json
MEASURED = ("commit_ms", "lag_ms", "round_trip_ms", "sync_ms", "stale")  # of a member; not on record
Json = Dict[str, Any]


def releases() -> List[pathlib.Path]:
    """Their folders, the oldest first."""
    found = sorted((f.parent for f in RELEASED.glob("*/content.json")), key=lambda f: [int(n) for n in re.findall("[0-9]+", f.name)])
    assert found, f"no release in {RELEASED}"
    return found


def is_retired(release: pathlib.Path) -> bool:
    """Is its data below this build's floor, so that a node converts it?"""
    return release != releases()[-1]


def content(release: pathlib.Path) -> Json:
    found: Json = json.loads((release / "content.json").read_text())
    return found


def git(*arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(["git", "-C", str(ROOT), *arguments], capture_output=True, text=True, check=False)


def last_release(version: str = "") -> str:
    """The commit that it was built from. A test that is only about one release names its version, and so fails after the next one."""
    assert version in ("", releases()[-1].name), f"only the last release's programs are built, not those of {version}"
    build = re.fullmatch(r"autonomyd \S+ \(([0-9a-f]+)\)", content(releases()[-1])["build"])
    assert build, "the release doesn't say what it was built from"
    if git("cat-file", "-e", f"{build[1]}^{{commit}}").returncode:
        raise Skip(f"this checkout has no history with {build[1]}, the commit of a release")
    return build[1]


def build_programs(commit: str, preset: str, folder: pathlib.Path) -> None:
    """The build folder has the preset's name, for the compiler's cache. A newer compiler's warnings are no errors in a release."""
    with tempfile.TemporaryDirectory(prefix="autonomy-release-") as tree:
        script = f"""git clone --quiet --shared --no-checkout "$1" .
            git checkout --quiet --detach {commit}
            cmake --preset release -B build/{preset} -DAUTONOMY_WERROR=OFF -DAUTONOMY_LTO={'ON' if preset == 'release' else 'OFF'}
            cmake --build build/{preset} --target {' '.join(PROGRAMS)}
            cd build/{preset}/bin
            install -D -t "$2.new" {' '.join(PROGRAMS)}
            mv "$2.new" "$2" """
        built = subprocess.run(["bash", "-ec", script, "build", ROOT, folder], cwd=tree, capture_output=True, text=True, check=False)
        assert built.returncode == 0, built.stdout[-3000:] + built.stderr[-3000:]


def last_released(name: str = "autonomyd", version: str = "", preset: str = "optimised") -> pathlib.Path:
    """A program of the last release. All checkouts share it. A comparison of speed needs `release`."""
    compiler = hashlib.sha256(subprocess.check_output(["cc", "--version"])).hexdigest()[:8]
    folder = CACHE / f"{last_release(version)}-{preset}-{compiler}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run side by side
        if not folder.exists():
            build_programs(last_release(version), preset, folder)
    return folder / name


def keep(data: pathlib.Path, archive: pathlib.Path, *names: str) -> None:
    """All of a folder, or what is named. Packed alike from alike folders: names in order, nobody's ids."""
    def kept(info: tarfile.TarInfo) -> Optional[tarfile.TarInfo]:
        name = pathlib.PurePath(info.name).name
        info.uid = info.gid = 0
        info.uname = info.gname = ""
        return None if name in NOT_KEPT or name.startswith("LOG.old") else info

    with tarfile.open(archive, "w:xz") as tar:
        for name in names or sorted(path.name for path in data.iterdir()):
            tar.add(data / name, name, filter=kept)
    print(f"{archive.name}: {archive.stat().st_size} bytes")


def unpack(release: pathlib.Path, archive: str, data: pathlib.Path) -> None:
    """A node's data folder, as it was when its node had stopped, or was killed."""
    data.mkdir(parents=True)
    with tarfile.open(release / archive) as tar:
        tar.extractall(data)


@contextlib.contextmanager
def clock_after(release: pathlib.Path, seconds: int = 1) -> Iterator[float]:
    """For the programs that are started meanwhile, that many seconds have passed since the release's node stopped. Yields that time."""
    with tarfile.open(release / "stopped.tar.xz") as tar:
        stopped = max(member.mtime for member in tar)
    linked = subprocess.run(["ldd", str(BIN / "autonomyd")], capture_output=True, text=True, check=True).stdout
    sanitizer = re.findall(r"=> (\S*/libasan\S*)", linked)  # it insists on being loaded first
    libraries = " ".join([*sanitizer, *os.environ.get("LD_PRELOAD", "").split(), find_libfaketime()])
    # ASan's first malloc() would read the clock, and libfaketime then calls malloc(). Tests replace ASAN_OPTIONS, but ASan reads this too.
    with mock.patch.dict(os.environ, LD_PRELOAD=libraries, LSAN_OPTIONS="allocator_release_to_os_interval_ms=-1",
                         FAKETIME=f"{stopped + seconds - time.time():+.0f}", DONT_FAKE_MONOTONIC="1"):
        yield stopped + seconds


def ask(node: Node, path: str) -> Any:
    answer = node.ask("GET", path)
    assert answer.status == 200, f"{path}: {answer!r}"
    return answer.json()


def pages(node: Node, path: str) -> Iterator[Json]:
    """Every item of a list, page by page."""
    cursor = ""
    while True:
        page = ask(node, f"{path}{'&' if '?' in path else '?'}limit=1000{cursor}")
        yield from page["items"]
        if not page["next_cursor"]:
            return
        cursor = f"&cursor={page['next_cursor']}"


def without(item: Json, *names: str) -> Json:
    return {k: v for k, v in item.items() if k not in names}


def plan(node: Node, plan_id: str) -> Json:
    """A plan without what moves with the clock (a soak that ends, a plan that gets stuck) and without sentences that are made for the answer."""
    found = without(ask(node, f"/v1/rollouts/{plan_id}"), "condition", "rank", "text", "detail", "since")
    for stage in found["stages"]:
        stage.pop("unproven", None)
        stage["gates"] = [without(g, "detail", *(["passed"] if g["kind"] == "time_soak" else [])) for g in stage["gates"]]
    if found.get("guard"):
        found["guard"] = without(found["guard"], "progress", "requests", "waits")
    if found["revert"]:
        del found["revert"]["message"]
    return found


def trail(node: Node) -> List[Json]:
    """All records of the audit trail, oldest first."""
    return list(pages(node, "/v1/audit?order=asc"))


def look(node: Node) -> Json:
    """All that the cluster has on record, but for its audit trail, and the node's own address and build."""
    rows = list(pages(node, "/v1/rollouts"))
    status = ask(node, "/v1/ha/status")
    return {
        "cluster_id": status["cluster_id"],
        "rollouts": [plan(node, row["plan_id"]) for row in rows],
        "rollout_rows": rows,
        "phases": {phase: [{"plan_id": row["plan_id"]} for row in pages(node, f"/v1/rollouts?phase={phase}")]
                   for phase in sorted({row["phase"] for row in rows})},
        "flags": [without(flag, "index") for flag in pages(node, "/v1/flags")],
        "kill_switches": list(pages(node, "/v1/kill-switches")),
        "members": [without(m, "url", "address", "version", "level", "applied_index", "reachable", "leader", *MEASURED)
                    for m in status["members"]],
        "epochs": [epoch for epoch in ask(node, "/v1/ha/epochs?limit=1000")["items"] if epoch["ended_at"]],
        "backups": list(pages(node, "/v1/ha/backups")),
        "hosts": [without(host, "silent_since") for host in pages(node, "/v1/hosts")],
    }


def look_at_level_3(node: Node) -> Json:
    """The records that came with level 3."""
    incidents = list(pages(node, "/v1/incidents"))
    return {
        "label": ask(node, "/v1/cluster"),
        "incidents": {row["title"]: {**row, "attached": {one["name"]: one for one in row["attached"]}} for row in incidents},
        "alert_rules": ask(node, "/v1/alerts/rules")["items"],
    }


def fields(value: Any, where: str = "") -> Iterator[str]:
    """Where a value has members, whatever they are."""
    if isinstance(value, dict):
        for key, member in value.items():
            yield f"{where}.{key}"
            yield from fields(member, f"{where}.{key}")
    elif isinstance(value, list):
        for item in value:
            yield from fields(item, f"{where}[]")


def printed_fields(node: Node) -> Dict[str, List[str]]:
    """Of each command that looks, the members of what it prints."""
    wait_for("the node's report", lambda: ask(node, "/v1/ha/level")["members"])
    said = {line: cli(cli_env(node.cluster), *line.split(), *([] if "export" in line else ["--output", "json"])).stdout for line in LOOKS}
    return {RECORDED_AS.get(line, line): sorted(set(fields(json.loads(text)))) for line, text in said.items()}


def named(items: List[Any]) -> str:
    """By which member the objects of a list are told apart; "": it is no list of such objects."""
    for name in NAMES:
        if items and all(isinstance(i, dict) and name in i for i in items):
            return name
    return ""


def differences(was: Any, now: Any, where: str = "") -> Iterator[str]:
    """What is gone or has changed."""
    if isinstance(was, dict) and isinstance(now, dict):
        for key, value in was.items():
            if key in now:
                yield from differences(value, now[key], f"{where}/{key}")
            else:
                yield f"{where}/{key} is gone"
    elif isinstance(was, list) and isinstance(now, list) and (named(was) or not was) and all(isinstance(item, dict) for item in now):
        name = named(was)
        there = {item[name]: item for item in now if name in item}
        for item in was:
            if item[name] in there:
                yield from differences(item, there[item[name]], f"{where}/{item[name]}")
            else:
                yield f"{where}/{item[name]} is gone"
    elif was != now or type(was) is not type(now):
        yield f"{where} was {was!r}, and is {now!r}"


if __name__ == "__main__":
    print(f"programs of release {releases()[-1].name} ... ", end="", flush=True)
    try:
        print(last_released().parent)
    except Skip as skip:  # the tests that need it will say so, too
        print(skip)
