"""Whatever the last release offered to its users, the build under test offers, too: routes, fields, commands, flags, exit codes, metrics, settings.

Goal: nobody's script, client or configuration breaks with an upgrade. Method: what the release said of itself (tests/released/VERSION/interface)
against what the build says. That the comparison finds what is gone is shown with copies that lack one thing each.
"""
import json
import re
from typing import Callable, Dict, List

from support.harness import Cluster, main
from upgrade.interface import PRINTED, SERVED, Interface, missing, of_release, printed, read, refused_settings
from support.released import releases

# What may be another than a release had it, and why. Whoever adds a line breaks somebody's script: say so in the release notes.
ALLOWED = {
    r"gone: autonomy (rbac|monitor|rollout plan (delete|nodes)|ha (backup (activate|download|verify)|check|drill|level|members|probe))( .*)?":
        "second spellings; the release has each of these commands under its other name too, which is compared",
    r"gone: autonomy fleet adopt --despite( .*)?": "every cluster that this build serves refused it",
}
Files = Dict[str, str]


def files_now() -> Files:
    with Cluster(1) as cluster:
        files = {name: cluster.nodes[0].ask("GET", path).body.decode() for name, path in SERVED.items()}
    files.update({name: printed(words) for name, words in PRINTED.items()})
    return files


def not_allowed(found: List[str]) -> List[str]:
    return [line for line in found if not any(re.fullmatch(allowed, line) for allowed in ALLOWED)]


def test_what_a_release_offered_is_offered() -> None:
    now, release = read(files_now()), releases()[-1]
    was = of_release(release / "interface")
    assert len(was.offers) > 5000 and len(was.demands) > 200 and len(was.bounds) > 500, "hardly anything was read"
    found = not_allowed(missing(was, now))
    settings = json.loads((release / "interface/settings.json").read_text())
    found += refused_settings(settings)
    assert not found, f"users of {release.name} would miss, or be asked for:\n" + "\n".join(found)
    print(f"{release.name}: {len(was.offers)} offers, {len(was.demands)} demands, {len(was.bounds)} bounds, {len(settings)} settings")


def cut(name: str, pattern: str, instead: str = "") -> Callable[[Files], None]:
    """One thing less, or another, in a text."""
    def change(files: Files) -> None:
        text = re.sub(pattern, instead, files[name], count=1, flags=re.M | re.S)
        assert text != files[name], f"{name} has no {pattern}"
        files[name] = text
    return change


def edit(change_document: Callable[[Dict], object]) -> Callable[[Files], None]:
    """The same in /openapi.json."""
    def change(files: Files) -> None:
        document = json.loads(files["openapi.json"])
        change_document(document)
        files["openapi.json"] = json.dumps(document)
    return change


def schema(document: Dict, name: str) -> Dict:
    found: Dict = document["components"]["schemas"][name]
    return found


def arguments(document: Dict, path: str) -> List[Dict]:
    found: List[Dict] = document["paths"][path]["get"]["parameters"]
    return found


BREAKS = {
    "gone: GET /v1/flags/{key}": edit(lambda d: d["paths"].pop("/v1/flags/{key}")),
    "gone: GET /v1/audit query category": edit(lambda d: arguments(d, "/v1/audit").remove(
        next(a for a in arguments(d, "/v1/audit") if a.get("name") == "category"))),
    "gone: POST /v1/rollouts body.start_at": edit(lambda d: schema(d, "PlanInput")["properties"].pop("start_at")),
    "gone: GET /v1/rollouts/{plan_id} 200.revert.converged": edit(lambda d: schema(d, "Plan")["properties"]["revert"]["properties"].pop("converged")),
    "gone: GET /v1/rollouts/{plan_id} 200.phase is always there": edit(lambda d: schema(d, "Plan")["required"].remove("phase")),
    "gone: POST /v1/rollouts/{plan_id}/recover body.pace takes the word staged":
        edit(lambda d: schema(d, "RecoverInput")["properties"]["pace"]["enum"].remove("staged")),
    "demanded: POST /v1/rollouts body reason is required": edit(lambda d: schema(d, "PlanInput")["required"].append("reason")),
    "demanded: POST /v1/rollouts body colour is required":
        edit(lambda d: schema(d, "PlanInput").update(properties={**schema(d, "PlanInput")["properties"], "colour": {"type": "string"}},
                                                     required=["colour"])),
    "demanded: GET /v1/flags header X-Token is required":
        edit(lambda d: arguments(d, "/v1/flags").append({"in": "header", "name": "X-Token", "required": True, "schema": {}})),
    "narrower: POST /v1/rollouts body.stages maxItems": edit(lambda d: schema(d, "PlanInput")["properties"]["stages"].update(maxItems=63)),
    "gone: code plan_terminal of status 409": cut("openapi.json", '"plan_terminal",'),
    "gone: metric autonomy_build_info: gauge": cut("metrics.txt", "^# TYPE autonomy_build_info.*?\n"),
    "gone: autonomy rollout stuck": cut("autonomy.md", "^## rollout stuck\n.*?(?=^## )"),
    "gone: autonomy rollout recover --pace": cut("autonomy.md", r"(^## rollout recover\n(?:(?!^## ).)*?)^\| `--pace .*?\n", r"\1"),
    "gone: autonomy rollout recover --policy takes the word keep": cut("autonomy.md", "`revert`, `keep`", "`revert`"),
    "gone: autonomy flags set takes any number of words": cut("autonomy.md", r"flags set KEY=VALUE\.\.\.", "flags set KEY=VALUE"),
    "demanded: autonomy flags list --operator is required": cut("autonomy.md", "(?<=^## flags list\n)(.*?or set AUTONOMY_OPERATOR)", r"\1; required"),
    "gone: autonomy exit code 5": cut("autonomy.txt", r"\b5\s+outcome unknown", "outcome unknown"),
    "gone: autonomyd exit code 70": cut("autonomyd.txt", "70 failed while running"),
    "gone: autonomyd --check-config": cut("autonomyd.txt", "--check-config", "--check"),
    "gone: autonomyd backup verify": cut("autonomyd-backup.txt", "  autonomyd backup verify BACKUP .*?\n.*autonomyd backup verify .*?\n"),
}


def test_what_is_gone_is_found() -> None:
    folder = releases()[-1] / "interface"
    was, good = of_release(folder), {f.name: f.read_text() for f in folder.iterdir()}
    assert not missing(was, read(good))
    for expected, change in BREAKS.items():
        files = dict(good)
        change(files)
        found = not_allowed(missing(was, read(files)))
        assert expected in found, f"{expected} is not among {found}"
    settings = json.loads((folder / "settings.json").read_text())
    assert "api.surprise" in "".join(refused_settings({**settings, "api.surprise": ["1"]}))
    assert "api.threads" in "".join(refused_settings({**settings, "api.threads": ["1", "65"]}))


def test_what_is_new_breaks_nothing() -> None:
    was = of_release(releases()[-1] / "interface")
    more = Interface(was.offers | {"GET /v1/new", "autonomy new"}, was.demands | {("GET /v1/new", "a body is required")},
                     {**was.bounds, "GET /v1/new query limit maximum": 1})
    assert not missing(was, more)
    assert missing(more, was), "the comparison has a direction"


main(globals())
