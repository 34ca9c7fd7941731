"""Addresses, public keys and numbers as people read and type them.

The first two are 32 bytes, so their hex forms cannot be told apart, and a mistyped digit gives
another valid one. Their bech32m forms (BIP 350) have a prefix and a checksum. No error repeats the
text, which may be a secret that was pasted by mistake.
"""

import re
from collections.abc import Iterable

from .errors import InputError

ADDRESS_PREFIX = "tt"
PUBLIC_KEY_PREFIX = "ttpub"
# A shorter text is taken for a name, and not for a damaged bech32m form.
BECH32_CHARS_MIN = 40

_MEANINGS = {ADDRESS_PREFIX: "an address", PUBLIC_KEY_PREFIX: "a public key"}
_HEX = re.compile("[0-9a-f]{64}")
_NUMBER = re.compile(r"\+?([0-9]+(_[0-9]+)*|[1-9][0-9]{0,2}(,[0-9]{3})+)")
_ALPHABET = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_GENERATORS = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)
_BECH32M_CONSTANT = 0x2BC830A3
# A character has 5 bits, so 4 bits of padding follow the 256.
_DATA_CHARS, _PADDING_BITS, _CHECKSUM_CHARS = 52, 4, 6


def parse_address(text: str) -> str:
    """The lower-case hex of an address that is `tt1...` or hex. Raises `InputError`."""
    return parse(text, ADDRESS_PREFIX, "the address")


def parse_public_key(text: str) -> str:
    """The lower-case hex of a public key that is `ttpub1...` or hex. Raises `InputError`."""
    return parse(text, PUBLIC_KEY_PREFIX, "the public key")


def format_address(address: str) -> str:
    """An address as `tt1...`, the form to show to people."""
    return _encode(ADDRESS_PREFIX, int(parse_address(address), 16))


def format_public_key(public_key: str) -> str:
    """A public key as `ttpub1...`, the form to show to people."""
    return _encode(PUBLIC_KEY_PREFIX, int(parse_public_key(public_key), 16))


def parse_number(text: str) -> int:
    """Reads a whole number such as `1000`, `1_000` or `1,000`. Raises `ValueError`."""
    if not _NUMBER.fullmatch(text.strip()) or (number := int(text.replace(",", ""))) >> 64:
        raise ValueError("expected a whole number from 0 to 2^64 - 1, such as 1000, 1_000 or 1,000")
    return number


def plain_hex(text: str) -> str:
    """Removes the white space, upper case and `0x` that other tools write."""
    return text.strip().lower().removeprefix("0x")


def hex_of_32_bytes(text: str) -> str | None:
    """The lower-case digits, or `None` if the text is something else."""
    digits = plain_hex(text)
    return digits if _HEX.fullmatch(digits) else None


def parse(text: object, prefix: str, name: str) -> str:
    """Reads hex, or bech32m with this prefix. `name` says in an error which value is meant."""
    wanted = _MEANINGS[prefix]
    help = f"give {wanted} as {prefix}1... or as 64 hex digits"
    if not isinstance(text, str):
        raise InputError("malformed", f"{name} must be {wanted} as str, not {type(text).__name__}", help)
    if digits := hex_of_32_bytes(text):
        return digits
    typed, text = text.strip(), text.strip().lower()
    found, _, data = text.partition("1")
    if found not in _MEANINGS or len(text) < BECH32_CHARS_MIN:
        raise InputError("malformed", f"{name} is neither 64 hex digits, nor begins with {prefix}1", help)
    number = 0
    for character in data[:_DATA_CHARS]:
        number = number << 5 | max(_ALPHABET.find(character), 0)
    number >>= _PADDING_BITS
    # Encoding again checks the alphabet, the length, the padding and the checksum at once.
    encoded = _encode(found, number)
    if typed not in (encoded, encoded.upper()):
        message = f"the checksum of {name} is wrong: a character is mistyped, missing, or in another case"
        raise InputError("malformed", message, "copy it again")
    if found != prefix:
        raise InputError("malformed", f"{name} is {_MEANINGS[found]}, not {wanted}", help)
    return f"{number:064x}"


def _encode(prefix: str, number: int) -> str:
    data = _groups(number << _PADDING_BITS, _DATA_CHARS)
    expanded = [*(byte >> 5 for byte in prefix.encode()), 0, *(byte & 31 for byte in prefix.encode())]
    checksum = _remainder([*expanded, *data, *[0] * _CHECKSUM_CHARS]) ^ _BECH32M_CONSTANT
    return prefix + "1" + "".join(_ALPHABET[group] for group in data + _groups(checksum, _CHECKSUM_CHARS))


def _groups(number: int, count: int) -> list[int]:
    """The number in groups of 5 bits, the highest first."""
    return [number >> 5 * place & 31 for place in reversed(range(count))]


def _remainder(groups: Iterable[int]) -> int:
    """Divides the polynomial with these coefficients by the generator of bech32's BCH code."""
    remainder = 1
    for group in groups:
        overflow, remainder = divmod(remainder << 5 | group, 1 << 30)
        for bit, generator in enumerate(_GENERATORS):
            if overflow >> bit & 1:
                remainder ^= generator
    return remainder
