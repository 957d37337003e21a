"""What a program gets from an OFREP answer, with OpenFeature's provider for each language.

Only the providers for JavaScript are packaged for these tests, and test_flags.py runs them. The rules here restate what the source of each
does, in github.com/open-feature/LANGUAGE-sdk-contrib at the commit that its row names."""
import urllib.parse
from collections.abc import Callable
from typing import Any, NamedTuple

DEFAULT = "the default in the program's code"


class Provider(NamedTuple):
    commit: str
    required: tuple[str, ...] = ()  # members without which it throws
    obeys_disabled: bool = False  # that reason means the default, whatever the value is
    takes_whole_floats: bool = True  # 1 serves a program that asks for a float
    escape: Callable[[str], str] = urllib.parse.quote


PROVIDERS = {
    "Go": Provider("7cbb8dc", obeys_disabled=True),
    "Python": Provider("92c5f49", required=("reason", "variant"), takes_whole_floats=False),
    "Ruby": Provider("29c5b51", required=("key", "value", "reason", "variant"), obeys_disabled=True, takes_whole_floats=False,
                     escape=urllib.parse.quote_plus),
    "Java": Provider("7acf6a1e", required=("metadata",), takes_whole_floats=False),
    ".NET": Provider("6a5a7a7", escape=lambda key: urllib.parse.quote(key, safe="")),
    "Rust": Provider("0755435"),
    "JavaScript": Provider("9750615d", required=("key",)),
}


def resolve(provider: Provider, kind: type, status: int, answer: dict[str, Any]) -> Any:
    """For a program that asks for a value of this kind."""
    if status != 200 or any(name not in answer for name in provider.required) or (provider.obeys_disabled and answer["reason"] == "DISABLED"):
        return DEFAULT
    value = answer.get("value")
    return value if type(value) is kind or (kind is float and type(value) is int and provider.takes_whole_floats) else DEFAULT
