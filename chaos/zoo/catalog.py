"""Finds the cases: the zoo's own, and those in the files of --more."""
import inspect
import pathlib
import sys
import types

import artifact
import cases_bad
import cases_good
import fleet
import host
import shop
from shop import Bad, Case, Good


def kind_of(case: type[Case]) -> str:
    return "bad" if issubclass(case, Bad) else "good"


def find_cases(files: list[pathlib.Path]) -> list[type[Case]]:
    """A file needs no imports: it sees the zoo's names, and those of the files before it."""
    names = {name: value for module in (shop, artifact, host, fleet, cases_bad, cases_good)
             for name, value in vars(module).items() if not name.startswith("__")}
    for number, file in enumerate(files):
        module = sys.modules[f"more_{number}"] = types.ModuleType("more")  # inspect finds a class's source through it
        vars(module).update(names, __name__=f"more_{number}", __file__=str(file))
        exec(compile(file.read_bytes(), str(file), "exec"), vars(module))
        names = vars(module)
    return [it for it in names.values() if inspect.isclass(it) and issubclass(it, (Bad, Good)) and it not in (Bad, Good)]
