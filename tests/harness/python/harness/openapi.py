"""Flattens OpenAPI documents, so that tests find their fields whatever their schemas are called."""

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any


def schemas(api: Any) -> Iterator[tuple[str, str, Any]]:
    """Each route, with the path and the schema of each field of its query, request and answers."""

    def walk(schema: Any, path: str, inside: tuple[str, ...] = ()) -> Iterator[tuple[str, Any]]:
        yield path, schema
        if (name := schema.get("$ref", "").rpartition("/")[2]) and name not in inside:
            yield from walk(api["components"]["schemas"][name], path, (*inside, name))
        for part in schema.get("allOf", []) + schema.get("anyOf", []) + schema.get("oneOf", []):
            yield from walk(part, path, inside)
        for field, inner in schema.get("properties", {}).items():
            yield from walk(inner, f"{path}.{field}", inside)
        if schema.get("items"):
            yield from walk(schema["items"], f"{path}[]", inside)

    for path, methods in api["paths"].items():
        for method, route in methods.items():
            query = [one for one in route.get("parameters", []) if one["in"] == "query"]
            roots = [("?", {"required": [one["name"] for one in query if one.get("required")]})]
            roots += [(f"?{one['name']}", one.get("schema", {})) for one in query]
            for kind, body in {"request": route.get("requestBody", {}), **route["responses"]}.items():
                for media, content in body.get("content", {}).items():
                    schema = {} if media == "application/octet-stream" else content.get("schema", {})
                    roots.append((kind if kind in ("request", "200") else "error", schema))
            title = f"route {method.upper()} {re.sub('{.*?}', '{}', path)}"
            yield from ((title, *found) for root, schema in roots for found in walk(schema, root))


def routes(api: Any) -> dict[str, set[str]]:
    """The names of each route's fields, and the values of its enumerations."""
    found: dict[str, set[str]] = defaultdict(set)
    for route, path, schema in schemas(api):
        found[route] |= {path, *(f"{path}={value}" for value in schema.get("enum", []))} - {"?"}
    return dict(found)
