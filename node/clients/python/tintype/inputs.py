"""Checks what a program passes in, before anything is signed or sent.

The annotations of the formats say what each value must be. The result is an immutable copy with
addresses in hex, so a list or a buffer that changes later does not change what is signed. No error
repeats a value, which may be a secret.
"""

import dataclasses
import operator
import re
import types
import typing
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import cache
from typing import Annotated, Any, SupportsIndex

from .codec import U64, Choice
from .errors import InputError
from .forms import ADDRESS_PREFIX, PUBLIC_KEY_PREFIX, parse, plain_hex
from .keys import ADDRESS, PUBLIC_KEY, SEED, SecretKey, role_in_this_program

# Says what 64 hex digits are known to be, such as `PUBLIC_KEY`, or `None`.
Roles = Callable[[str], str | None]

_WANTED_ROLES = {ADDRESS_PREFIX: ADDRESS, PUBLIC_KEY_PREFIX: PUBLIC_KEY}
_SURROGATE = re.compile("[\ud800-\udfff]")
_Binary = bytes | bytearray | memoryview


def only_seeds(digits: str) -> str | None:
    """The roles for reads: an account may exist at any address, but no node may see a secret."""
    return SEED if role_in_this_program(digits) == SEED else None


def checked(kind: Any, value: object, name: str, roles: Roles = only_seeds) -> Any:
    """A copy of a value of a type of `codec`. Raises `InputError`, in which it is called `name`."""
    origin, parts = _shape(kind)
    if origin is Annotated:
        return _integer(value, parts[1], name) if parts[0] is int else _hex(value, parts, name, roles)
    if origin is tuple:
        return _items(parts[0], value, name, roles)
    if origin in (typing.Union, types.UnionType):
        return None if value is None else checked(parts[0], value, name, roles)
    if kind is bytes:
        return _bytes(value, name)
    if not isinstance(value, kind):
        help = "pass several operations as `send(*operations)`" if isinstance(value, list | tuple) else ""
        raise wrong_type(name, kind.__name__, value, help if issubclass(kind, Choice) else "")
    if isinstance(value, str) and _SURROGATE.search(value):
        raise InputError("malformed", f"{name} is not valid Unicode")
    if kind in (str, bool):
        return value
    if Choice in kind.__bases__:
        # The first match is the variant itself, also for an instance of a program's subclass.
        variant = next((variant for variant in kind.variants if isinstance(value, variant)), None)
        if variant is None:
            raise wrong_type(name, f"one of the kinds of {kind.__name__}", value)
        kind = variant
    return kind(*[checked(hint, getattr(value, field), f"`{field}` of {name}", roles) for field, hint in _fields(kind)])


def checked_height(height: int | None, name: str) -> int | None:
    return None if height is None else _integer(height, typing.get_args(U64)[1], f"`{name}`")


def checked_key(key: bytes | str, name: str = "the key") -> bytes:
    """The key of a record to read. Text stands for its UTF-8."""
    encoded: bytes = checked(str, key, name).encode() if isinstance(key, str) else checked(bytes, key, name)
    return encoded


def checked_hash(digits: str, name: str) -> str:
    """A hash or its first digits, to look something up. The node checks the digits."""
    digits = plain_hex(checked(str, digits, name))
    if only_seeds(digits):
        raise InputError("malformed", f"{name} is {SEED}")
    return digits


def checked_secret_key(key: SecretKey) -> SecretKey:
    """Also accepts what signs like one, such as a key in a hardware module."""
    if not all(hasattr(key, name) for name in ("sign", "public_key")):
        raise wrong_type("the key", "SecretKey", key, "use `SecretKey.load(path)` or `SecretKey(seed)`")
    return key


def role_for(key: SecretKey, digits: str) -> str | None:
    """Which part of the signing key, or of another in this program, lower-case hex is."""
    for name, role in (("address", ADDRESS), ("public_key", PUBLIC_KEY), ("seed", SEED)):
        if getattr(key, name, None) == digits:
            return role
    return role_in_this_program(digits)


def refuse_seed(key: SecretKey, content: bytes, name: str) -> None:
    """Raises `InputError` if the content is the seed of the signing key, or contains its hex."""
    seed = getattr(key, "seed", None)
    if isinstance(seed, str) and (seed.encode() in content.lower() or (len(content) == 32 and content.hex() == seed)):
        raise InputError("malformed", f"{name} has the sender's secret key", "everybody can read the chain")


def wrong_type(name: str, wanted: str, value: object, help: str = "") -> InputError:
    found = "None" if value is None else type(value).__name__
    return InputError("malformed", f"{name} must be {wanted}, not {found}", help)


def _integer(value: object, size: int, name: str) -> int:
    if type(value) is not int and (isinstance(value, bool) or not isinstance(value, SupportsIndex)):
        raise wrong_type(name, "int", value)
    number = operator.index(value)
    if not 0 <= number < 1 << 8 * size:
        raise InputError("malformed", f"{name} must be from 0 to {(1 << 8 * size) - 1}")
    return number


def _bytes(value: Any, name: str) -> bytes:
    if isinstance(value, _Binary):
        return bytes(value)
    # Other buffers, such as `mmap`. The bytes of larger items would depend on the machine.
    with suppress(TypeError), memoryview(value) as view:
        if view.ndim == view.itemsize == 1:
            return bytes(view)
    raise wrong_type(name, "bytes", value, "use `text.encode()`" if isinstance(value, str) else "")


def _hex(value: object, parts: tuple[Any, ...], name: str, roles: Roles) -> str:
    _, size, *prefix = parts
    if prefix:
        digits, wanted = parse(value, prefix[0], name), _WANTED_ROLES[prefix[0]]
        if (role := roles(digits)) not in (None, wanted):
            raise InputError("malformed", f"{name} is {role}, not {wanted}", f"give {wanted}, best as {prefix[0]}1...")
        return digits
    digits = checked_hash(typing.cast(str, value), name)
    if len(digits) != 2 * size or digits.strip("0123456789abcdef"):
        raise InputError("malformed", f"{name} must be {2 * size} hex digits")
    return digits


def _items(kind: Any, value: object, name: str, roles: Roles) -> tuple[Any, ...]:
    # An iterator would be empty when its operation is sent for the second time.
    if not isinstance(value, Collection) or isinstance(value, str | _Binary):
        raise wrong_type(name, "a tuple or a list", value, "write a single item as `(item,)`")
    return tuple(checked(kind, item, f"item {at} of {name}", roles) for at, item in enumerate(value, start=1))


@cache
def _shape(kind: Any) -> tuple[Any, tuple[Any, ...]]:
    return typing.get_origin(kind), typing.get_args(kind)


@cache
def _fields(kind: type) -> Sequence[tuple[str, Any]]:
    hints = typing.get_type_hints(kind, include_extras=True)
    return [(field.name, hints[field.name]) for field in dataclasses.fields(kind)]
