"""Prints the public names of the Python client in a folder, with their members and parameters."""

import importlib
import inspect
import json
import sys
from collections.abc import Iterator
from typing import Any


def parameters(name: str, function: Any) -> Iterator[str]:
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        yield f"{name}({parameter.name})"
        if parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
            yield f"{name}({parameter.name} at {position})"
        if parameter.default is not parameter.empty:
            yield f"{name}({parameter.name} optional)"


def members(item: Any) -> Iterator[str]:
    if inspect.isfunction(item):
        yield from parameters("", item)
    for owner in getattr(item, "__mro__", ()):
        if owner.__module__.startswith("tintype"):
            for name in (*vars(owner), *inspect.get_annotations(owner)):
                if name == "__init__" or not name.startswith("_"):
                    yield name
                    member = getattr(item, name, None)
                    if inspect.isfunction(member) or inspect.ismethod(member):
                        yield from parameters(name, member)


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    client = importlib.import_module("tintype")
    print(json.dumps({name: list(members(getattr(client, name))) for name in client.__all__}))
