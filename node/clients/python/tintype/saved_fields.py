"""Reads a saved answer, and compares its fields with those that were verified."""

import json
import math
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from .blocks import Header
from .errors import Error
from .files import decode_text
from .light import Unproven

# The most unproven fields that a report names. No release writes more than a few dozen.
UNPROVEN_FIELDS_MAX = 1000
# Nodes can change the last digit of a fraction when they parse it.
FRACTION_ERROR_MAX = 1e-15

Fields = dict[str, Any]

_UNKNOWN = object()


@dataclass(frozen=True)
class Checked:
    """The result of the check for one kind of answer."""

    about: str
    height: int
    state_root: str
    header: Header | None
    """`None` for the genesis state."""
    trust_path: Fields | None
    proven: Fields = field(default_factory=dict)
    """The verified fields that the answer is about."""
    evidence: Fields = field(default_factory=dict)
    """The other verified fields, such as the proof itself."""
    never_proven: tuple[str, ...] = ()
    """The fields that are reported first and without their paths, if the file has them."""

    @property
    def verified_fields(self) -> Fields:
        return {"verified": True, "node_says": {}, **self.proven, **self.evidence}

    def unproven_fields(self, document: Fields) -> tuple[str, ...]:
        further = sorted(_mismatches(document, {**self.verified_fields, "trust_path": self.trust_path}))
        names = {path.rpartition(".")[2] for path in further}
        first = (name for name in self.never_proven if name in names)
        return (*first, *(path for path in further if path.rpartition(".")[2] not in self.never_proven))


def unreadable(why: str) -> Error:
    return Error(
        "bad_answer", f"cannot read the answer: {why}", "use a saved proof as it was written, and do not change it"
    )


def parse_answer(content: str | bytes) -> Fields:
    try:
        document = json.loads(decode_text(content) or "", object_pairs_hook=_unique_fields)
    except (ValueError, RecursionError):
        # An error of `json` keeps the text, which may be a key file. So it is not chained.
        document = None
    if not isinstance(document, dict):
        raise unreadable("it is not a JSON object")
    # `tintype query` puts these under `node_says`. The API's own answers have them at the top level.
    if isinstance(node_says := document.get("node_says"), dict):
        for name in node_says.keys() & {"next_nonce", "records", "bytes", "records_root"}:
            document.setdefault(name, node_says[name])
    return document


def _unique_fields(pairs: list[tuple[str, Any]]) -> Fields:
    """`json` keeps the last of two values, while a person may read the first."""
    fields = dict(pairs)
    if len(fields) < len(pairs):
        [(name, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise unreadable(f"the field `{name[:64]}` is repeated")
    return fields


def evidence_in(document: Fields, name: str) -> Any:
    """A field without which the answer cannot be verified."""
    if document.get(name) is None:
        raise Unproven(f"its field `{name}` is missing")
    return document[name]


def require_fields(document: Fields, verified: Fields) -> None:
    """Raises `ValueError` if the document contradicts one of the verified fields."""
    for path, differs in _mismatches(document, verified).items():
        if differs:
            raise ValueError(f"its field `{path}` does not match its proof")


def is_confirmed(saved: Any, verified: Any) -> bool:
    return not any(_mismatches({"": saved}, {"": verified}).values())


def _mismatches(document: Fields, fields: Fields) -> dict[str, bool]:
    """The fields of the document that are not confirmed, by paths such as `operations.amount`. The
    value is true if the field is contradicted, and false if nothing is known about it."""
    found: dict[str, bool] = {}

    def compare(saved: Any, verified: Any, path: tuple[str, ...]) -> None:
        if isinstance(saved, dict) and isinstance(verified, dict):
            for name, value in saved.items():
                compare(value, verified.get(name, _UNKNOWN), (*path, name))
        elif isinstance(saved, list) and isinstance(verified, list) and len(saved) == len(verified):
            for one, other in zip(saved, verified, strict=True):
                compare(one, other, path)
        elif not _is_same(saved, None if verified is _UNKNOWN else verified):
            name = ".".join(path)
            found[name] = found.get(name, False) or verified is not _UNKNOWN
            if len(found) > UNPROVEN_FIELDS_MAX:
                raise unreadable(f"it has more than {UNPROVEN_FIELDS_MAX} unknown fields")

    compare(document, fields, ())
    return found


def _is_same(saved: Any, verified: Any) -> bool:
    if isinstance(saved, float) and isinstance(verified, float):
        return math.isclose(saved, verified, rel_tol=FRACTION_ERROR_MAX)
    return type(saved) is type(verified) and bool(saved == verified)


def as_json(value: Any) -> Any:
    """A dataclass without bytes, as the HTTP API shows it."""
    if isinstance(value, tuple):
        return [as_json(item) for item in value]
    return {name: as_json(item) for name, item in vars(value).items()} if hasattr(value, "__dict__") else value
