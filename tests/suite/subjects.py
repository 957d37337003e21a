"""Says which end-to-end tests a changed file concerns. A subject is a folder of tests/e2e, a tier, or one program."""
import re

from tiers import ORDINARY, ROOT, Row

EVERY_SUBJECT = "every subject"
# A folder with the name of a folder of tests/e2e selects it, and needs no row: fsm/rollout, node/api/rollout, tools/autonomy/rollout.
BY_NAME = re.compile(r"(?:fsm|node/api|node|tools/autonomy|tests/e2e)/(\w+)/.*")
# Each row that matches counts. `*` stays within a folder, so a new folder needs a row; `**` doesn't.
TABLE = {
    "consensus/** base/kv/* base/disk/* node/scrub/* node/backup/*": "cluster failing-calls chaos",
    "node/membership/* node/split_brain/* node/state/* node/copier/* node/offline/*": "cluster",
    "agent/**": "agent fleet flags",
    "node/monitor/*": "rollout",
    "node/probe/**": "drill chaos",
    "node/files/* base/archive/*": "rollout agent",
    "base/httpd/* node/http/* node/api/*": "api",
    "base/httpd/*": "access agent",
    "node/alerts/* node/audit/*": "trail",
    "node/login/* node/security/* base/crypto/*": "access",
    "base/evaluation/*": "flags",
    "tools/autonomy/* tools/autonomy/client/* tools/autonomy/mcp/*": "cli",
    "docs/** *.md": "manual",
    "base/schema/* base/levels.h fsm/build.c fsm/cluster/level* fsm/cluster/migration* fsm/migrations/* fsm/**schema.c fsm/rollout/record/*"
    " fsm/retired/* node/retired/* agent/retired/*"
    " agent/install/journal.* agent/sync/* node/fleet/sync* tests/released/** tests/next/* tests/e2e/*/released*": "upgrade upgrades",
    "chaos/** tools/* tools/load/* tests/suite/* tests/tidy/* .ci/*": "tools",
    "chaos/faults/* chaos/check/* chaos/workload/* chaos/drill/* tools/chaos tools/drill": "chaos",
    "chaos/calls/* tools/failing-calls": "failing-calls",
    "tests/e2e/console/browser.py": "api interop",
    "docs/metrics/* docs/examples/client.* docs/proxy.md docs/sso.md node/api/openapi* tests/npm/*": "interop",
    "docs/recipes.md tests/e2e/**recipes.py agent/core/drain.c agent/confine/*": "recipes",
    "cmake/debian/** cmake/*package* cmake/install.cmake cmake/portable/* tools/package tools/portable.sh base/process/portable.*"
    " tools/in-debian13 tests/e2e/package/test_*package.py tests/e2e/package/test_tarball.py tests/e2e/package/bare_root.sh": "package packages",
    "tools/Containerfile tools/image docs/examples/containers/** tests/e2e/package/test_containers* agent/confine/*"
    " tests/e2e/upgrade/test_confinement.py": "containers",
    "CMake* cmake/* base/* base/document/* base/net/* base/process/* base/schema/* fsm/* node/* node/client/* node/requests/*"
    " tests/CMakeLists.txt tests/support/*.c tests/e2e/* tests/e2e/support/* tests/e2e/external/* tests/e2e/services/*"
    " tests/e2e/package/machine.py": EVERY_SUBJECT,
    ".* .github/** LICENSE tests/.clang-tidy tests/unit/** tests/fuzz/** tests/support/*": "",  # every run checks these
}
ROWS = [(re.compile(re.escape(pattern).replace(r"\*\*", ".*").replace(r"\*", "[^/]*")), [names] if names == EVERY_SUBJECT else names.split())
        for patterns, names in TABLE.items() for pattern in patterns.split()]


def find_subjects(path: str) -> set[str] | None:
    """None if no row has the path."""
    if "/" in path and path.endswith(".md") and not path.startswith("docs/"):
        return set()  # the checks read a folder's README, and no test does
    found = [names for pattern, names in ROWS if pattern.fullmatch(path)]
    if program := re.fullmatch(r"tests/(e2e/(?:.*/)?test_\w+)\.py", path):
        found.append([program[1]])
    if (named := BY_NAME.fullmatch(path)) and (ROOT / "tests/e2e" / named[1]).is_dir():
        found.append([named[1]])
    return {name for names in found for name in names} if found else None


def check_table(paths: list[str]) -> None:
    """Raises ValueError if a change to one of these files would select nothing unnoticed."""
    if unknown := sorted({path.rpartition("/")[0] or path for path in paths if find_subjects(path) is None}):
        raise ValueError(f"tests/suite/subjects.py has no row for {', '.join(unknown)}; add one that names its end-to-end tests")


def list_subjects(changed: list[str]) -> set[str]:
    return {name for path in changed for name in find_subjects(path) or ()}


def subject_of(row: Row) -> str:
    return row.program.split("/")[1] if row.tier in ORDINARY else row.tier
