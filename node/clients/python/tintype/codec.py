"""The canonical encoding of everything that is signed, hashed or proven, and the hashes (`docs/internals/formats.md`).

A format is a frozen dataclass. The types of its fields say how they are encoded:

| type | encoding |
|---|---|
| `U16`, `U32`, `U64` | an integer with 2, 4 or 8 bytes, big-endian |
| `bool` | 1 byte |
| `Hash`, `Signature`, `IdPrefix` | 32, 64 or 16 bytes. In Python and in JSON they are lower-case hex |
| `Address`, `PublicKey` | like `Hash`. `from_json` also reads their other forms |
| `Bytes32` | 32 bytes, also in Python |
| `bytes`, `str` | the length as `U64`, then the bytes |
| `tuple[T, ...]` | the number of items as `U64`, then the items |
| `T | None` | 1 byte: 0 for `None`, or 1 and the value |
| a dataclass | its fields in order |
| a direct subclass of `Choice` | the number of the subclass as `U32`, then its fields |

Each value has exactly one encoding, and `decode` refuses all others.

`from_json` reads the same types from an answer of the HTTP API. A dataclass is an object there, or the hex of its
encoding, which its method `_decode_any` reads if it has one. A missing list is empty. The field `from_` is
`from` there.
"""

from __future__ import annotations

import dataclasses
import hashlib
import types
import typing
from typing import Annotated, Any, ClassVar, TypeVar

from .forms import ADDRESS_PREFIX, PUBLIC_KEY_PREFIX, parse

T = TypeVar("T")

U16 = Annotated[int, 2]
U32 = Annotated[int, 4]
U64 = Annotated[int, 8]
Hash = Annotated[str, 32]
Address = Annotated[str, 32, ADDRESS_PREFIX]
PublicKey = Annotated[str, 32, PUBLIC_KEY_PREFIX]
Signature = Annotated[str, 64]
IdPrefix = Annotated[str, 16]
Bytes32 = Annotated[bytes, 32]


class Choice:
    """The base of a type with several variants. Its subclasses are the variants, numbered from 0 in the order of
    declaration."""

    variants: ClassVar[list[type]]

    def __init_subclass__(cls) -> None:
        if Choice in cls.__bases__:
            cls.variants = []
        else:
            cls.variants.append(cls)


def tagged_hash(tag: int, *content: bytes) -> bytes:
    """The SHA-256 hash of a tag byte and the content."""
    return hashlib.sha256(bytes([tag]) + b"".join(content)).digest()


def encode(value: Any) -> bytes:
    """Encodes a dataclass."""
    return encode_as(type(value), value)


def encode_as(kind: Any, value: Any) -> bytes:
    """Encodes a value of a type from the table above."""
    out = bytearray()
    _format(kind).write(value, out)
    return bytes(out)


def decode(kind: type[T], data: bytes, absent: str | None = None) -> T:
    """Decodes a dataclass. Raises `ValueError` unless `data` is exactly its encoding.

    `absent` names an integer field, at any depth, that an older encoding lacks. It is read as 0.
    """
    source = _Source(data, absent)
    value: T = _format(kind).read(source)
    if source.at != len(data):
        raise ValueError(f"{len(data) - source.at} bytes are left over")
    return value


def from_json(kind: type[T], document: Any) -> T:
    """Reads a dataclass from decoded JSON, and ignores unknown fields. Raises `ValueError` if a field is missing or has
    another type."""
    value: T = _format(kind).load(document)
    return value


def check_hex(text: object, size: int) -> str:
    """Returns `text` in lower case. Raises `ValueError` unless it is the hex of `size` bytes."""
    if not isinstance(text, str) or len(text) != 2 * size or not text.isascii() or not text.isalnum():
        raise ValueError(f"expected {2 * size} hex digits")
    return bytes.fromhex(text).hex()


class _Source:
    """Bytes that are being decoded."""

    def __init__(self, data: bytes, absent: str | None = None) -> None:
        self.data = data
        self.absent = absent
        self.at = 0

    def take(self, size: int) -> bytes:
        end = self.at + size
        if end > len(self.data):
            raise ValueError("the data ends too early")
        taken = self.data[self.at : end]
        self.at = end
        return taken

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big")


class _Format:
    """How the values of one type are written, read, and loaded from JSON."""

    def write(self, value: Any, out: bytearray) -> None:
        raise NotImplementedError

    def read(self, source: _Source) -> Any:
        raise NotImplementedError

    def load(self, document: Any) -> Any:
        raise ValueError("this type has no form in JSON")


class _Int(_Format):
    def __init__(self, size: int) -> None:
        self.size = size

    def write(self, value: Any, out: bytearray) -> None:
        if not 0 <= value < 1 << 8 * self.size:
            raise ValueError(f"{value} does not fit into {self.size} bytes")
        out += value.to_bytes(self.size, "big")

    def read(self, source: _Source) -> int:
        return source.number(self.size)

    def load(self, document: Any) -> int:
        if type(document) is not int or not 0 <= document < 1 << 8 * self.size:
            raise ValueError(f"expected an integer of {self.size} bytes")
        return document


class _Bool(_Format):
    def write(self, value: Any, out: bytearray) -> None:
        out.append(bool(value))

    def read(self, source: _Source) -> bool:
        number = source.number(1)
        if number > 1:
            raise ValueError("a flag must be 0 or 1")
        return number == 1

    def load(self, document: Any) -> bool:
        if not isinstance(document, bool):
            raise ValueError("expected true or false")
        return document


class _Fixed(_Format):
    """Bytes of a fixed size. `is_text` says whether they are hex in Python."""

    def __init__(self, size: int, is_text: bool) -> None:
        self.size = size
        self.is_text = is_text

    def write(self, value: Any, out: bytearray) -> None:
        data = bytes.fromhex(check_hex(value, self.size)) if self.is_text else value
        if len(data) != self.size:
            raise ValueError(f"expected {self.size} bytes")
        out += data

    def read(self, source: _Source) -> str | bytes:
        data = source.take(self.size)
        return data.hex() if self.is_text else data

    def load(self, document: Any) -> str | bytes:
        text = check_hex(document, self.size)
        return text if self.is_text else bytes.fromhex(text)


class _Identity(_Fixed):
    """An address or a public key, as its bech32m prefix says."""

    def __init__(self, size: int, prefix: str) -> None:
        super().__init__(size, is_text=True)
        self.prefix = prefix

    def load(self, document: Any) -> str:
        return parse(document, self.prefix, "the value")


class _Bytes(_Format):
    def write(self, value: Any, out: bytearray) -> None:
        out += len(value).to_bytes(8, "big") + value

    def read(self, source: _Source) -> bytes:
        return source.take(source.number(8))

    def load(self, document: Any) -> bytes:
        if not isinstance(document, str):
            raise ValueError("expected bytes in hex")
        return bytes.fromhex(document)


class _Text(_Format):
    def write(self, value: Any, out: bytearray) -> None:
        _Bytes().write(value.encode(), out)

    def read(self, source: _Source) -> str:
        return _Bytes().read(source).decode()

    def load(self, document: Any) -> str:
        if not isinstance(document, str):
            raise ValueError("expected text")
        return document


class _List(_Format):
    def __init__(self, item: _Format) -> None:
        self.item = item

    def write(self, value: Any, out: bytearray) -> None:
        out += len(value).to_bytes(8, "big")
        for item in value:
            self.item.write(item, out)

    def read(self, source: _Source) -> tuple[Any, ...]:
        items = []
        for _ in range(source.number(8)):
            items.append(self.item.read(source))
        return tuple(items)

    def load(self, document: Any) -> tuple[Any, ...]:
        if document is None:
            return ()
        if not isinstance(document, list):
            raise ValueError("expected a list")
        return tuple(self.item.load(item) for item in document)


class _Option(_Format):
    def __init__(self, item: _Format) -> None:
        self.item = item

    def write(self, value: Any, out: bytearray) -> None:
        out.append(value is not None)
        if value is not None:
            self.item.write(value, out)

    def read(self, source: _Source) -> Any:
        return self.item.read(source) if _Bool().read(source) else None

    def load(self, document: Any) -> Any:
        return None if document is None else self.item.load(document)


class _Struct(_Format):
    def __init__(self, kind: type) -> None:
        self.kind = kind
        hints = typing.get_type_hints(kind, include_extras=True)
        # Keyword-only fields are not part of the format: this package sets them.
        fields = [field.name for field in dataclasses.fields(kind) if not field.kw_only]
        self.fields = [(name, _format(hints[name])) for name in fields]

    def write(self, value: Any, out: bytearray) -> None:
        for name, item in self.fields:
            item.write(getattr(value, name), out)

    def read(self, source: _Source) -> Any:
        return self.kind(*[0 if name == source.absent else item.read(source) for name, item in self.fields])

    def load(self, document: Any) -> Any:
        if isinstance(document, str):
            data = bytes.fromhex(document)
            return self.kind._decode_any(data) if hasattr(self.kind, "_decode_any") else decode(self.kind, data)
        if not isinstance(document, dict):
            raise ValueError(f"expected an object for {self.kind.__name__}")
        values = []
        for name, item in self.fields:
            try:
                values.append(item.load(document.get(name.removesuffix("_"))))
            except ValueError as error:
                raise ValueError(f"{name}: {getattr(error, 'message', error)}") from None
        return self.kind(*values)


class _Variants(_Format):
    def __init__(self, variants: list[type]) -> None:
        self.variants = variants

    def write(self, value: Any, out: bytearray) -> None:
        out += self.variants.index(type(value)).to_bytes(4, "big")
        _format(type(value)).write(value, out)

    def read(self, source: _Source) -> Any:
        number = source.number(4)
        if number >= len(self.variants):
            raise ValueError(f"there is no variant {number}")
        return _format(self.variants[number]).read(source)


_formats: dict[Any, _Format] = {}


def _format(kind: Any) -> _Format:
    """The format of a type. It is made once."""
    if kind not in _formats:
        _formats[kind] = _make_format(kind)
    return _formats[kind]


def _make_format(kind: Any) -> _Format:
    if kind in (bool, bytes, str):
        return {bool: _Bool, bytes: _Bytes, str: _Text}[kind]()
    origin, parts = typing.get_origin(kind), typing.get_args(kind)
    if origin is Annotated:
        base, size, *prefix = parts
        if prefix:
            return _Identity(size, *prefix)
        return _Int(size) if base is int else _Fixed(size, is_text=base is str)
    if origin is tuple:
        return _List(_format(parts[0]))
    if origin in (typing.Union, types.UnionType):
        return _Option(_format(parts[0]))
    if issubclass(kind, Choice) and Choice in kind.__bases__:
        return _Variants(kind.variants)
    return _Struct(kind)
