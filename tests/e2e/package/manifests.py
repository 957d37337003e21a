"""The examples of docs/containers.md, as data."""
from typing import Any

from support.harness import ROOT, Skip

Json = dict[str, Any]
EXAMPLES = ROOT / "docs/examples/containers"


def parse(text: str) -> list[Json]:
    try:
        import yaml  # type: ignore[import]
    except ImportError:
        raise Skip("NOT CHECKED: reading the manifests needs python3-yaml") from None
    return list(yaml.safe_load_all(text))


def documents(name: str) -> list[Json]:
    return parse((EXAMPLES / name).read_text())


def kubernetes_object(kind: str, name: str) -> Json:
    return next(found for found in documents("statefulset.yaml") if (found["kind"], found["metadata"]["name"]) == (kind, name))
