"""The operations on programs."""

import json
import re

from .codec import U64, tagged_hash
from .entries import PLACE_TAG
from .errors import InputError
from .inputs import checked
from .meaning import METHOD, NAME, program_put
from .operations import Put

# The arguments of a query travel in the head of a request, with up to three bytes for each.
QUERY_ARGUMENTS_BYTES_MAX = 8 << 10


def deploy(program: str, code: bytes) -> Put:
    """Puts a WebAssembly module on the chain, or replaces the code of the sender's own program."""
    code = checked(bytes, code, "the code")
    if not code.startswith(b"\0asm"):
        raise InputError(
            "malformed", "the code is no WebAssembly module", "read it from `tintype program build`'s file"
        )
    return program_put(code, "deploy", checked_name(program))


def call(program: str, method: str, arguments: object = None, *, amount: int = 0) -> Put:
    """Pays `amount` to a program, and runs a method. `arguments` are sent as JSON."""
    words = checked_name(program), checked_method(method), checked(U64, amount, "the amount")
    return program_put(arguments_json(arguments).encode(), "call", *words)


def renounce(program: str) -> Put:
    """Gives up the right to replace a program's code, for good."""
    return program_put(b"", "renounce", checked_name(program))


def program_address(program: str) -> str:
    """The account of a program. No key has this address."""
    return tagged_hash(PLACE_TAG, b"program/", checked_name(program).encode()).hex()


def is_program(space: str, owner: str) -> bool:
    """Whether a space is a program's. Nobody has the key of that owner, so only a deployment creates it."""
    return bool(re.fullmatch(NAME, space)) and owner == program_address(space)


def checked_name(program: str) -> str:
    if not re.fullmatch(NAME, checked(str, program, "the program")):
        rule = "has 1 to 64 letters, digits, '-', '_' and '.', and begins with a letter or digit"
        raise InputError("malformed", f"a program's name {rule}")
    return program


def checked_method(method: str) -> str:
    if not re.fullmatch(METHOD, checked(str, method, "the method")):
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
