"""The manifests of docs/containers.md hold against the published schemas of Kubernetes and Compose, and the programs accept what is in them.

test_containers.py runs them."""
import copy
import json
import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from support.harness import BIN, Security, Skip, cli, main
from package.manifests import EXAMPLES, Json, documents, kubernetes_object
from external.npm import node_modules
from external.unpacked import unpacked


def faults(schema: Json, document: Json) -> list[str]:
    try:
        import jsonschema  # type: ignore[import]
    except ImportError:
        raise Skip("NOT CHECKED: no python3-jsonschema") from None
    return [f"{list(fault.absolute_path)}: {fault.message[:300]}" for fault in jsonschema.Draft7Validator(schema).iter_errors(document)]


def misspellings(document: Any, free: set[str]) -> Iterator[tuple[str, Any]]:
    """For each field, its name and a copy of the document in which it is misspelt. `free` names the maps whose keys are yours to choose."""
    for key, value in document.items() if isinstance(document, dict) else enumerate(document) if isinstance(document, list) else ():
        if isinstance(key, str):
            yield key, {f"{name}z" if name == key else name: member for name, member in document.items()}
        for name, wrong in misspellings(value, free) if key not in free else ():
            changed = copy.copy(document)
            changed[key] = wrong
            yield name, changed


def strict(schema: Json) -> Json:
    """Unknown fields are errors, as with `kubectl apply --validate=strict`."""
    if isinstance(schema.get("$ref"), str):
        return {"$ref": f"#/definitions/{schema['$ref'].rstrip('#')}"}
    return {"additionalProperties": False, **schema} if schema.get("properties") else schema


def kubernetes_schemas() -> Json:
    """By name. kubernetes-models has a module for each definition of the OpenAPI document that Kubernetes publishes.
    It must stay at version 4: later ones ship only compiled validators."""
    modules = node_modules()
    paths = [*modules.glob("kubernetes-models/_schemas/*.mjs"), *modules.glob("@kubernetes-models/apimachinery/_schemas/*.mjs")]
    found = (re.search(r'const schema = (\{.*\});\s*export .*register\("([^"]+)"', path.read_text(), re.S) for path in paths)
    return {module[2]: json.loads(module[1], object_hook=strict) for module in found if module}


def test_statefulset_holds_against_the_schema_of_kubernetes() -> None:
    definitions, caught = kubernetes_schemas(), 0
    for found in documents("statefulset.yaml") + documents("rescue.yaml"):
        group = found["apiVersion"].replace("/", ".") if "/" in found["apiVersion"] else "core.v1"
        schema = {**definitions[f"io.k8s.api.{group}.{found['kind']}"], "definitions": definitions}
        assert not faults(schema, found), faults(schema, found)
        free = {"data", "labels", "matchLabels", "requests", "limits"} | ({"selector"} if found["kind"] == "Service" else set())
        for name, wrong in misspellings(found, free):
            assert faults(schema, wrong), f"{found['kind']}: a misspelt {name} passes"
            caught += 1
    assert caught > 100, caught


def test_rescue_pod_matches_the_nodes() -> None:
    node, rescue = kubernetes_object("StatefulSet", "autonomy")["spec"]["template"]["spec"], documents("rescue.yaml")[0]["spec"]
    assert rescue["securityContext"] == node["securityContext"] and all(volume in rescue["volumes"] for volume in node["volumes"])
    for key in ("image", "securityContext", "volumeMounts"):
        assert rescue["containers"][0][key] == node["containers"][0][key], key


def test_compose_holds_against_its_schema() -> None:
    path = next(unpacked("docker-compose").rglob("compose_spec.json"), None)
    if not path:
        raise Skip("NOT CHECKED: the schema of Compose is in Debian 12's docker-compose")
    schema, (compose,) = json.loads(path.read_text()), documents("compose.yaml")
    assert not faults(schema, compose), faults(schema, compose)
    wrong = list(misspellings(compose["services"]["n1"], {"environment"}))
    assert wrong and all(faults(schema, {"services": {"n1": service}}) for _, service in wrong)


def test_programs_accept_the_examples() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        secrets = str(Security(folder).authority.parent)
        for text in (kubernetes_object("ConfigMap", "autonomy")["data"]["autonomyd.yaml"], (EXAMPLES / "compose-node.yaml").read_text()):
            (folder / "node.yaml").write_text(re.sub("/var/(lib|backups)/autonomy", name, text).replace("/run/secrets/authority", secrets))
            subprocess.run([BIN / "autonomyd", "--check-config", "--config", folder / "node.yaml"], stdout=subprocess.DEVNULL, check=True,
                           env={**os.environ, "NAMESPACE": "default", "AUTONOMY_HOST": "n1"})
        cli({}, "artifact", "build", str(EXAMPLES / "worker"), "--archive", f"{name}/worker.tar.gz")
    version = cli({}, "--version").stdout.split()[1]
    assert documents("compose.yaml")[0]["x-node"]["image"] == f"localhost/autonomy:{version}", "as tools/image names it"


if __name__ == "__main__":
    main(globals())
