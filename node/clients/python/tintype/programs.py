"""The operations on programs. Each is a `Put` without a space (`docs/formats-programs.md`)."""

from __future__ import annotations

import json
import re
from typing import Any, NamedTuple

from .codec import U64, tagged_hash
from .entries import PLACE_TAG
from .errors import InputError
from .inputs import checked
from .transactions import Operation, Put

_NAME = "[A-Za-z0-9][A-Za-z0-9._-]{0,63}"
_METHOD = "[A-Za-z0-9_]{1,64}"
_KEY = re.compile(f"(?:deploy|renounce)/({_NAME})|call/({_NAME})/({_METHOD})/([0-9]+)".encode())
# The arguments of a query travel in the head of a request, with up to three bytes for each.
QUERY_ARGUMENTS_BYTES_MAX = 8 << 10


def deploy(program: str, code: bytes) -> Put:
    """Puts a WebAssembly module on the chain, or replaces the code of the sender's own program."""
    code = checked(bytes, code, "the code")
    if not code.startswith(b"\0asm"):
        raise InputError(
            "malformed", "the code is no WebAssembly module", "read it from `tintype program build`'s file"
        )
    return Put("", f"deploy/{checked_name(program)}".encode(), code)


def call(program: str, method: str, arguments: object = None, *, amount: int = 0) -> Put:
    """Pays `amount` to a program, and runs a method. `arguments` are sent as JSON."""
    key = f"call/{checked_name(program)}/{checked_method(method)}/{checked(U64, amount, 'the amount')}"
    return Put("", key.encode(), arguments_json(arguments).encode())


def renounce(program: str) -> Put:
    """Gives up the right to replace a program's code, for good."""
    return Put("", f"renounce/{checked_name(program)}".encode(), b"")


def program_address(program: str) -> str:
    """The account of a program. No key has this address."""
    return tagged_hash(PLACE_TAG, b"program/", checked_name(program).encode()).hex()


class Target(NamedTuple):
    """The program that an operation is about."""

    program: str
    is_free_call: bool


def target_of(operation: Operation) -> Target | None:
    """For an operation in a block, which has checked its form."""
    found = _KEY.fullmatch(operation.key) if isinstance(operation, Put) and not operation.space else None
    return Target((found[1] or found[2]).decode(), found[4] == b"0") if found else None


class Call(NamedTuple):
    program: str
    method: str
    arguments: Any
    """`None` if there are none, and bytes if they are not JSON."""
    amount: int


def call_of(operation: Operation) -> Call | None:
    """Reads what `call` has made. `None` for any other operation."""
    if not isinstance(operation, Put) or operation.space:
        return None
    found = _KEY.fullmatch(operation.key)
    if not found or not found[2]:
        return None
    try:
        arguments = json.loads(operation.value) if operation.value else None
    except (ValueError, RecursionError):
        arguments = operation.value
    return Call(found[2].decode(), found[3].decode(), arguments, int(found[4]))


def checked_name(program: str) -> str:
    if not re.fullmatch(_NAME, checked(str, program, "the program")):
        rule = "has 1 to 64 letters, digits, '-', '_' and '.', and begins with a letter or digit"
        raise InputError("malformed", f"a program's name {rule}")
    return program


def checked_method(method: str) -> str:
    if not re.fullmatch(_METHOD, checked(str, method, "the method")):
        raise InputError("malformed", "the name of a method has 1 to 64 letters, digits and '_'")
    return method


def arguments_json(arguments: object) -> str:
    """Empty for `None`."""
    try:
        return "" if arguments is None else json.dumps(arguments, separators=(",", ":"), allow_nan=False)
    except (TypeError, ValueError, RecursionError) as error:
        raise InputError("malformed", f"the arguments cannot be written as JSON: {error}") from None


def query_arguments(arguments: object) -> str:
    text = arguments_json(arguments)
    if len(text) > QUERY_ARGUMENTS_BYTES_MAX:
        message = f"a query may have {QUERY_ARGUMENTS_BYTES_MAX} bytes of arguments"
        raise InputError("malformed", message, "make a dry run of the call")
    return text
