"""Addresses, public keys and numbers as people read and type them.

The first two are 32 bytes, so their hex forms cannot be told apart, and a mistyped digit gives
another valid one. Their bech32m forms (BIP 350) have a prefix and a checksum. No error repeats the
text, which may be a secret that was pasted by mistake.
"""

import re
from functools import reduce
from operator import xor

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
# The last character before the checksum has that padding, which is zero.
_DATA = re.compile(f"[{_ALPHABET}]{{{_DATA_CHARS - 1}}}[qs][{_ALPHABET}]{{{_CHECKSUM_CHARS}}}")
_TO_GROUPS = bytes.maketrans(_ALPHABET.encode(), bytes(range(32)))
_TO_BASE_32 = str.maketrans(_ALPHABET, "0123456789abcdefghijklmnopqrstuv")
# What the division adds for each value of the 5 bits that overflow.
_FEEDBACK = [reduce(xor, (one for bit, one in enumerate(_GENERATORS) if top >> bit & 1), 0) for top in range(32)]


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
    is_well_formed = typed in (text, text.upper()) and _DATA.fullmatch(data)
    if not is_well_formed or _remainder(found, data.encode().translate(_TO_GROUPS)) != _BECH32M_CONSTANT:
        message = f"the checksum of {name} is wrong: a character is mistyped, missing, or in another case"
        raise InputError("malformed", message, "copy it again")
    if found != prefix:
        raise InputError("malformed", f"{name} is {_MEANINGS[found]}, not {wanted}", help)
    return f"{int(data[:_DATA_CHARS].translate(_TO_BASE_32), 32) >> _PADDING_BITS:064x}"


def _encode(prefix: str, number: int) -> str:
    data = _groups(number << _PADDING_BITS, _DATA_CHARS)
    checksum = _remainder(prefix, data + bytes(_CHECKSUM_CHARS)) ^ _BECH32M_CONSTANT
    return prefix + "1" + "".join(_ALPHABET[group] for group in data + _groups(checksum, _CHECKSUM_CHARS))


def _groups(number: int, count: int) -> bytes:
    """The number in groups of 5 bits, the highest first."""
    return bytes(number >> 5 * place & 31 for place in reversed(range(count)))


def _remainder(prefix: str, groups: bytes) -> int:
    """Divides the polynomial with the coefficients of the prefix and the groups by the generator of bech32's code."""
    letters, remainder = prefix.encode(), 1
    for group in (*[letter >> 5 for letter in letters], 0, *[letter & 31 for letter in letters], *groups):
        remainder = (remainder & 0x1FFFFFF) << 5 ^ group ^ _FEEDBACK[remainder >> 25]
    return remainder
