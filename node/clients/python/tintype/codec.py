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
import struct
import types
import typing
from collections.abc import Callable, Sequence
from functools import cache
from itertools import groupby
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
    return hashlib.sha256(tag.to_bytes() + b"".join(content)).digest()


def encode(value: Any) -> bytes:
    """Encodes a dataclass."""
    return encode_as(type(value), value)


def encode_as(kind: Any, value: Any) -> bytes:
    """Encodes a value of a type from the table above."""
    out = bytearray()
    _format(kind, None).write(value, out)
    return bytes(out)


def decode(kind: type[T], data: bytes, absent: str | None = None) -> T:
    """Decodes a dataclass. Raises `ValueError` unless `data` is exactly its encoding.

    `absent` names an integer field, at any depth, that an older encoding lacks. It is read as 0.
    """
    values: list[T] = []
    try:
        end = _format(kind, absent).read(data, 0, values)
    except struct.error:
        raise ValueError(_ENDS_EARLY) from None
    if end != len(data):
        raise ValueError(f"{len(data) - end} bytes are left over")
    return values[0]


def from_json(kind: type[T], document: Any) -> T:
    """Reads a dataclass from decoded JSON, and ignores unknown fields. Raises `ValueError` if a field is missing or has
    another type."""
    value: T = _format(kind, None).load(document)
    return value


def with_fields(value: T, **fields: Any) -> T:
    """Like `dataclasses.replace`, in a fifth of the time, for what is done to each transaction. It does not run
    `__post_init__`, and keeps cached properties, so the new fields must not invalidate either."""
    copy = object.__new__(type(value))
    vars(copy).update(vars(value), **fields)
    return copy


def _from_hex(text: object, size: int) -> bytes:
    """Raises `ValueError` unless the text is the hex of `size` bytes."""
    # `fromhex` skips white space, so both lengths matter.
    if not isinstance(text, str) or len(text) != 2 * size or len(data := bytes.fromhex(text)) != size:
        raise ValueError(f"expected {2 * size} hex digits")
    return data


_ENDS_EARLY = "the data ends too early"
_read_flag = struct.Struct(">B").unpack_from
_read_variant = struct.Struct(">I").unpack_from
_read_length = struct.Struct(">Q").unpack_from


class _Format:
    """How the values of one type are written, read, and loaded from JSON."""

    def write(self, value: Any, out: bytearray) -> None:
        raise NotImplementedError

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        """Appends the value that begins at the offset `at`, and returns the offset of its end. Raises `ValueError`, or
        `struct.error` if the data ends too early."""
        raise NotImplementedError

    def load(self, document: Any) -> Any:
        raise ValueError("this type has no form in JSON")


class _Sized(_Format):
    """A type with a fixed size. `code` is its format for `struct`, and `is_text` says whether it is hex in Python."""

    def __init__(self, size: int, code: str, is_text: bool) -> None:
        self.size = size
        self.code = code
        self.is_text = is_text
        self.alone = _Run([self])

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        return self.alone.read(data, at, values)


class _Run(_Format):
    """Reads neighbouring values of fixed sizes with one call of `struct`."""

    def __init__(self, items: Sequence[_Sized]) -> None:
        self.layout = struct.Struct(">" + "".join(item.code for item in items))
        self.texts_from_end = [at - len(items) for at, item in enumerate(items) if item.is_text]

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        values += self.layout.unpack_from(data, at)
        for text in self.texts_from_end:
            values[text] = values[text].hex()
        return at + self.layout.size


class _Int(_Sized):
    def __init__(self, size: int) -> None:
        super().__init__(size, {2: "H", 4: "I", 8: "Q"}[size], is_text=False)
        self.end = 1 << 8 * size

    def write(self, value: Any, out: bytearray) -> None:
        if not 0 <= value < self.end:
            raise ValueError(f"{value} does not fit into {self.size} bytes")
        out += value.to_bytes(self.size, "big")

    def load(self, document: Any) -> int:
        if type(document) is not int or not 0 <= document < self.end:
            raise ValueError(f"expected an integer of {self.size} bytes")
        return document


class _Absent(_Format):
    """An integer that an older encoding lacks."""

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        values.append(0)
        return at


class _Bool(_Format):
    def write(self, value: Any, out: bytearray) -> None:
        out.append(bool(value))

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        values.append(_flag_at(data, at))
        return at + 1

    def load(self, document: Any) -> bool:
        if not isinstance(document, bool):
            raise ValueError("expected true or false")
        return document


def _flag_at(data: bytes, at: int) -> bool:
    (number,) = _read_flag(data, at)
    if number > 1:
        raise ValueError("a flag must be 0 or 1")
    return bool(number)


class _Fixed(_Sized):
    """Bytes of a fixed size."""

    def __init__(self, size: int, is_text: bool) -> None:
        super().__init__(size, f"{size}s", is_text)

    def write(self, value: Any, out: bytearray) -> None:
        data = _from_hex(value, self.size) if self.is_text else value
        if len(data) != self.size:
            raise ValueError(f"expected {self.size} bytes")
        out += data

    def load(self, document: Any) -> str | bytes:
        data = _from_hex(document, self.size)
        return data.hex() if self.is_text else data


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

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        end: int = at + 8 + _read_length(data, at)[0]
        if end > len(data):
            raise ValueError(_ENDS_EARLY)
        values.append(data[at + 8 : end])
        return end

    def load(self, document: Any) -> Any:
        if not isinstance(document, str):
            raise ValueError("expected bytes in hex")
        return bytes.fromhex(document)


class _Text(_Bytes):
    def write(self, value: Any, out: bytearray) -> None:
        super().write(value.encode(), out)

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        end = super().read(data, at, values)
        values[-1] = values[-1].decode()
        return end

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

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        (count,) = _read_length(data, at)
        items: list[Any] = []
        at += 8
        for _ in range(count):
            at = self.item.read(data, at, items)
        values.append(tuple(items))
        return at

    def load(self, document: Any) -> tuple[Any, ...]:
        if document is None:
            return ()
        if not isinstance(document, list):
            raise ValueError("expected a list")
        return tuple([self.item.load(item) for item in document])


class _Option(_Format):
    def __init__(self, item: _Format) -> None:
        self.item = item

    def write(self, value: Any, out: bytearray) -> None:
        out.append(value is not None)
        if value is not None:
            self.item.write(value, out)

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        if _flag_at(data, at):
            return self.item.read(data, at + 1, values)
        values.append(None)
        return at + 1

    def load(self, document: Any) -> Any:
        return None if document is None else self.item.load(document)


class _Struct(_Format):
    def __init__(self, kind: type, absent: str | None) -> None:
        self.kind = kind
        hints = typing.get_type_hints(kind, include_extras=True)
        # Keyword-only fields are not part of the format: this package sets them.
        names = [field.name for field in dataclasses.fields(kind) if not field.kw_only]
        self.fields = [(name, _Absent() if name == absent else _format(hints[name], absent)) for name in names]
        self.json_fields = [(name.removesuffix("_"), item) for name, item in self.fields]
        # What `read` goes through: the fields, with each run of fixed sizes as one.
        self.parts: list[_Format] = []
        for is_sized, group in groupby((item for _, item in self.fields), lambda item: isinstance(item, _Sized)):
            items: list[Any] = list(group)
            self.parts += [_Run(items)] if is_sized else items

    def write(self, value: Any, out: bytearray) -> None:
        for name, item in self.fields:
            item.write(getattr(value, name), out)

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        fields: list[Any] = []
        for part in self.parts:
            at = part.read(data, at, fields)
        values.append(self.kind(*fields))
        return at

    def load(self, document: Any) -> Any:
        if isinstance(document, str):
            data = bytes.fromhex(document)
            return self.kind._decode_any(data) if hasattr(self.kind, "_decode_any") else decode(self.kind, data)
        if not isinstance(document, dict):
            raise ValueError(f"expected an object for {self.kind.__name__}")
        values = []
        for name, item in self.json_fields:
            try:
                values.append(item.load(document.get(name)))
            except ValueError as error:
                raise ValueError(f"{name}: {getattr(error, 'message', error)}") from None
        return self.kind(*values)


class _Variants(_Format):
    def __init__(self, variants: list[type], absent: str | None) -> None:
        self.variants = variants
        self.absent = absent

    def write(self, value: Any, out: bytearray) -> None:
        out += self.variants.index(type(value)).to_bytes(4, "big")
        _format(type(value), None).write(value, out)

    def read(self, data: bytes, at: int, values: list[Any]) -> int:
        (number,) = _read_variant(data, at)
        if number >= len(self.variants):
            raise ValueError(f"there is no variant {number}")
        return _format(self.variants[number], self.absent).read(data, at + 4, values)


def _make_format(kind: Any, absent: str | None) -> _Format:
    if kind in (bool, bytes, str):
        return {bool: _Bool, bytes: _Bytes, str: _Text}[kind]()
    origin, parts = typing.get_origin(kind), typing.get_args(kind)
    if origin is Annotated:
        base, size, *prefix = parts
        if prefix:
            return _Identity(size, *prefix)
        return _Int(size) if base is int else _Fixed(size, is_text=base is str)
    if origin is tuple:
        return _List(_format(parts[0], absent))
    if origin in (typing.Union, types.UnionType):
        return _Option(_format(parts[0], absent))
    if issubclass(kind, Choice) and Choice in kind.__bases__:
        return _Variants(kind.variants, absent)
    return _Struct(kind, absent)


_format: Callable[[Any, str | None], _Format] = cache(_make_format)
