"""An interface as what it offers and what it demands, and what a client of one release misses in another.

Both are plain sentences, made of what the builds say of themselves: /openapi.json, /metrics, the reference that `autonomy` prints, the
help of `autonomyd`. A later build may offer more. It may not offer less, nor demand more of a client where the release was content.
"""
import json
import pathlib
import re
import subprocess
import tempfile
from typing import Any, Dict, Iterator, List, NamedTuple, Set, Tuple

from support.harness import BIN

# Of each stored file, where it comes from.
SERVED = {"openapi.json": "/openapi.json", "metrics.txt": "/metrics"}
PRINTED = {"autonomy.md": ("autonomy", "--help-markdown"), "autonomy.txt": ("autonomy", "help", "all"),
           "autonomyd.txt": ("autonomyd", "--help"), "autonomyd-backup.txt": ("autonomyd", "backup", "--help"),
           "autonomyd-recover.txt": ("autonomyd", "recover", "force-quorum", "--help")}
WIDER_THAN = {"has the pattern ^[A-Za-z0-9][ /:A-Za-z0-9._-]{0,127}$": "has the pattern ^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$"}
BOUNDS = {"maximum": 1, "maxLength": 1, "maxItems": 1, "maxProperties": 1, "x-max-bytes": 1, "x-max-ms": 1,
          "minimum": -1, "minLength": -1, "minItems": -1, "x-min-ms": -1}
Json = Dict[str, Any]


def spelled_out(page: str) -> str:
    """The command line's reference with a chapter for each spelling of a command, and a row there for each global flag."""
    head, *chapters = re.split(r"^(?=## )", page, flags=re.M)
    rows = {flag: row for row, flag in re.findall(r"^(\| `(?:-\w, )?(--[\w-]+).*) \|$", head, re.M)}

    def rows_of(line: re.Match[str]) -> str:
        return "".join((re.sub(r"default [^;]+", default, rows[flag]) if default else rows[flag]) + "; required" * bool(required) + " |\n"
                       for flag, default, required in re.findall(r"`(--[\w-]+)`(?: \((default \w+)\))?( \(required\))?", line[0]))

    for chapter in chapters:
        name, whole = chapter[3:].partition("\n")[0], re.sub(r"^Global flags: .*\n", rows_of, chapter, flags=re.M)
        for spelling in (name, *re.findall(r"(?:Also spelled|replaces calls it) `(.*)`", chapter)):
            head += re.sub(rf"^(## |autonomy ){name}", rf"\g<1>{spelling}", whole, flags=re.M)
    return head


def printed(words: Tuple[str, ...]) -> str:
    text = subprocess.run([str(BIN / words[0]), *words[1:]], capture_output=True, text=True, check=True, timeout=60).stdout
    return spelled_out(text) if "--help-markdown" in words else text


class Interface(NamedTuple):
    """A demand begins with what it is made of: it is none of a client that the release didn't know of that."""
    offers: Set[str]
    demands: Set[Tuple[str, str]]
    bounds: Dict[str, float]  # the larger, the more is taken


def missing(was: Interface, now: Interface) -> List[str]:
    """What a client of the interface that was would meet."""
    found = [f"gone: {offer}" for offer in was.offers - now.offers]
    found += [f"demanded: {of} {demand}" for of, demand in now.demands - was.demands
              if of in was.offers and (of, WIDER_THAN.get(demand)) not in was.demands]
    found += [f"narrower: {bound}" for bound, value in now.bounds.items()
              if bound.rsplit(" ", 1)[0] in was.offers and value < was.bounds.get(bound, float("inf"))]
    return sorted(found)


def of_release(folder: pathlib.Path) -> Interface:
    return read({f.name: f.read_text() for f in folder.iterdir()})


def read(files: Dict[str, str]) -> Interface:
    found = Interface(set(), set(), {})
    read_openapi(found, json.loads(files["openapi.json"]))
    found.offers.update(f"metric {name}: {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", files["metrics.txt"], re.M))
    read_commands(found, files["autonomy.md"])
    for name in PRINTED:
        read_program(found, name.split(".")[0].replace("-", " "), files[name])
    return found


# --- HTTP ---


def resolve(document: Json, schema: Any) -> Any:
    while isinstance(schema, dict) and "$ref" in schema:
        node: Any = document
        for part in schema["$ref"].removeprefix("#/").split("/"):
            node = node[part]
        schema = node
    return schema


def parts(document: Json, schema: Json) -> Iterator[Json]:
    """The schema and what it is joined from."""
    schema = resolve(document, schema)
    yield schema
    for part in schema.get("allOf", []) + schema.get("anyOf", []):
        yield from parts(document, part)


def members(document: Json, schema: Json, where: str) -> Iterator[Tuple[str, str, Json, bool]]:
    """(place, its parent's, schema, required) of everything below a schema."""
    for part in parts(document, schema):
        for name, member in part.get("properties", {}).items():
            yield f"{where}.{name}", where, resolve(document, member), name in part.get("required", [])
            yield from members(document, member, f"{where}.{name}")
        for inside in ("items", "additionalProperties"):
            if isinstance(part.get(inside), dict):
                yield f"{where}[]", where, resolve(document, part[inside]), False
                yield from members(document, part[inside], f"{where}[]")


def read_input(found: Interface, where: str, parent: str, schema: Json, required: bool) -> None:
    """One value that a client sends."""
    found.offers.add(where)
    kinds = [schema["type"]] if "type" in schema else ["string", "integer", "number", "boolean", "array", "object"]
    kinds += ["null"] * (schema.get("nullable", False) or "type" not in schema) + ["integer"] * ("number" in kinds)
    found.offers.update(f"{where} takes {kind}" for kind in kinds)
    found.offers.update(f"{where} takes the word {word}" for word in schema.get("enum", []))
    if required:
        found.demands.add((parent, f"{where.removeprefix(parent).strip(' .')} is required"))
    for name in {"pattern", "format"} & set(schema):
        found.demands.add((where, f"has the {name} {schema[name]}"))
    for name in set(BOUNDS) & set(schema):
        found.bounds[f"{where} {name}"] = schema[name] * BOUNDS[name]


def read_output(found: Interface, where: str, schema: Json, required: bool) -> None:
    """One value that a client reads."""
    found.offers.add(where)
    if required:
        found.offers.add(f"{where} is always there")
    if "type" in schema:
        found.offers.add(f"{where} is of type {schema['type']}")
        if not schema.get("nullable"):
            found.offers.add(f"{where} is never null")


def read_openapi(found: Interface, document: Json) -> None:
    for path, item in document["paths"].items():
        if path.startswith("/v1/internal/"):  # between nodes: clusters of two builds are what tests that
            continue
        for method, operation in item.items():
            route = f"{method.upper()} {path}"
            found.offers.add(route)
            for parameter in operation["parameters"]:
                parameter = resolve(document, parameter)
                if parameter["in"] != "path":  # those are known by their place
                    read_input(found, f"{route} {parameter['in']} {parameter['name']}", route, parameter["schema"],
                               parameter.get("required", False))
            read_body(found, document, route, operation.get("requestBody", {}))
            for status, response in operation["responses"].items():
                read_response(found, document, route, status, resolve(document, response))


def read_body(found: Interface, document: Json, route: str, body: Json) -> None:
    if body.get("required"):
        found.demands.add((route, "a body is required"))
    for kind, media in body.get("content", {}).items():
        found.offers.update((f"{route} body", f"{route} body as {kind}"))
        for where, parent, schema, required in members(document, media["schema"], f"{route} body"):
            read_input(found, where, parent, schema, required)


def read_response(found: Interface, document: Json, route: str, status: str, response: Json) -> None:
    """Which refusals a route has may change. What one looks like, and its codes, may not."""
    where = f"{route} {status}" if status.startswith("2") else "a problem"
    found.offers.add(where)
    if status.startswith("2"):
        found.offers.update(f"{where} header {name}" for name in response.get("headers", {}))
    for kind, media in response.get("content", {}).items():
        found.offers.add(f"{where} as {kind}")
        for place, _, schema, required in members(document, media["schema"], where):
            read_output(found, place, schema, required)
            if place == "a problem.code":
                found.offers.update(f"code {word} of status {status}" for word in schema.get("enum", []))


# --- the programs ---


def read_commands(found: Interface, page: str) -> None:
    """The reference that `autonomy` prints: a chapter for each command, a row for each flag."""
    found.offers.update(f"environment {name}" for name in re.findall(r"AUTONOMY_[A-Z_]+", page))
    for chapter in re.split(r"^## ", page, flags=re.M)[1:]:
        command = "autonomy " + chapter.split("\n", 1)[0]
        found.offers.add(command)
        read_words(found, command, re.findall(r"```\n(.*)\n```", chapter)[0].removeprefix(command))
        for letter, flag, value, about in re.findall(r"^\| `(?:-(\w), )?(--[\w-]+)(?: ([^`]+))?` \| (.*) \|$", chapter, re.M):
            where = f"{command} {flag}"
            found.offers.add(where)
            found.offers.add(f"{where} {'takes a value' if value else 'stands alone'}")
            if value.startswith("["):
                found.offers.add(f"{where} stands alone")
            if letter:
                found.offers.add(f"{command} -{letter}")
            words = re.search(r"; one of (`[^;]*`)", about)
            found.offers.update(f"{where} takes the word {word}" for word in re.findall(r"`([^`]+)`", words[1] if words else ""))
            standard = re.search(r"; default ([^;]+)", about)
            if words and standard:  # a script reads what it has always got
                found.offers.add(f"{where} is {standard[1]} when absent")
            found.offers.update(f"{where} {note}" for note in ("may be repeated", "or set") if f"; {note}" in about)
            if about.endswith("; required"):
                found.demands.add((command, f"{flag} is required"))


def read_words(found: Interface, command: str, synopsis: str) -> None:
    """What stands behind a command's name: " KEY [VALUE]... --reason REASON [flags]"."""
    words = re.split(r" \[?--", synopsis)[0].replace("[flags]", "").split()
    for i, word in enumerate(words, 1):
        found.offers.add(f"{command} takes {i} words")
        found.offers.update(f"{command} takes the word {choice}" for choice in word.split("|") if "|" in word)
        if word.endswith("..."):
            found.offers.add(f"{command} takes any number of words")
        if not word.startswith("["):
            found.demands.add((command, f"needs {i} words"))


def read_program(found: Interface, program: str, text: str) -> None:
    """A program's help: its exit codes; of autonomyd also its verbs and options, which stand nowhere else."""
    for codes in re.findall(r"Exit codes: (.*)", " ".join(text.split())):
        found.offers.update(f"{program} exit code {code}" for code in re.findall(r"(?:^|[,;] |also )(\d+) ", codes))
    if program.startswith("autonomyd"):
        found.offers.update(f"{program} {option}" for option in re.findall(r"--[a-z-]+", text))
        found.offers.update(re.findall(r"^  (autonomyd(?: [a-z][a-z-]*)*)", text, re.M))


# --- the settings ---


def refused_settings(settings: Dict[str, List[str]]) -> List[str]:
    """Why the build under test doesn't take configurations that a release took: with the first value of each setting, the second, ..."""
    found = []
    with tempfile.TemporaryDirectory() as folder:
        config = pathlib.Path(folder) / "config.yaml"
        subprocess.run([str(BIN / "autonomyd"), "init", "--name", "n1", "--host", "127.0.0.1", "--dir", folder, "--data-dir", f"{folder}/first"],
                       check=True, capture_output=True)
        keys = {"tls.dir": f"{folder}/first/security", "tls.certificate": f"{folder}/first/security/authority.pem",
                "tls.key": f"{folder}/first/security/authority.key"}  # the check opens them
        for i in range(max(len(values) for values in settings.values())):
            chosen: Json = {path: values[min(i, len(values) - 1)] for path, values in settings.items()}
            chosen.update({"data_dir": f"{folder}/data", "wire.listen": "127.0.0.1:7201", "join": settings["join"]})
            chosen.update({path: file for path, file in keys.items() if chosen.get(path)})
            if "audit.compress" in chosen:  # no release compresses segments of the largest size
                chosen["audit.compress"] = "true" if i == 0 else "false"
            config.write_text(json.dumps(nested(chosen), indent=1))  # which is YAML, too
            run = subprocess.run([str(BIN / "autonomyd"), "--check-config", "--config", str(config)], capture_output=True, text=True,
                                 check=False, timeout=60)
            if run.returncode:
                found.append(f"settings: {run.stderr.strip()}")
    return found


def nested(settings: Json) -> Json:
    """{"api.listen": "x"} as {"api": {"listen": "x"}}."""
    found: Json = {}
    for path, value in settings.items():
        *sections, name = path.split(".")
        place = found
        for section in sections:
            place = place.setdefault(section, {})
        place[name] = value
    return found
