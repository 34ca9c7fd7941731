"""Ed25519 keys, addresses and signatures."""

from __future__ import annotations

import copy
import hashlib
import os
from collections import OrderedDict
from contextlib import suppress
from pathlib import Path
from weakref import WeakValueDictionary

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from . import zip215
from .codec import tagged_hash
from .errors import InputError
from .files import decode_text, read_file
from .forms import format_address, format_public_key, parse_address, parse_public_key
from .key_formats import KEY_ERROR, KEY_FILE_BYTES_MAX, damaged, read_key_file

ADDRESS_TAG = 0x11

# What 64 hex digits can be, in the words of an error.
ADDRESS, PUBLIC_KEY, SEED = "an address", "a public key", "the seed of a secret key"

# The keys that this program holds, by the hex of each of their parts. It is weak, so that a key
# which the program drops is gone.
_held: WeakValueDictionary[str, SecretKey] = WeakValueDictionary()
# The addresses of the keys that this program has created or loaded, also if it has dropped them. Oldest first.
_made: OrderedDict[str, None] = OrderedDict()
MADE_MAX = 100_000


class SecretKey:
    """A key that signs transactions. Whoever has it controls the account at its address."""

    signs_for: str | None = None
    """The account, if this key has replaced its first one."""
    # `_held` knows the seed only as long as the key exists of which this one is a copy.
    _original: SecretKey | None = None

    def __init__(self, seed: str, *, passphrase: str | bytes | None = None) -> None:
        """Imports a key from its seed, which is 64 hex digits, or from the text of a key file: see `load`. The hex may
        begin with `0x`."""
        if not isinstance(seed, str):
            message = f"the seed must be str, not {type(seed).__name__}"
            raise InputError(KEY_ERROR, message, "give 64 hex digits, or use `SecretKey.load` for a file")
        self._key, account = _read(seed, "the text", passphrase)
        self.public_key: str = self._key.public_key().public_bytes_raw().hex()
        self._set_account(account)
        _made[address_of(self.public_key)] = None
        if len(_made) > MADE_MAX:
            _made.popitem(last=False)

    def _set_account(self, account: str) -> None:
        self.address: str = account
        self.signs_for = None if account == address_of(self.public_key) else account
        for digits in (address_of(self.public_key), account, self.public_key, self.seed):
            _held.setdefault(digits, self)

    def for_account(self, account: str) -> SecretKey:
        """The same key, for an account whose key it has replaced. Its transactions and its `address` are then that
        account's."""
        digits = parse_address(account)
        if (role := role_in_this_program(digits)) not in (None, ADDRESS):
            raise InputError("malformed", f"the account is {role}, not {ADDRESS}", "give its address, best as tt1...")
        key = copy.copy(self)
        key._original = self
        key._set_account(digits)
        return key

    @classmethod
    def create(cls) -> SecretKey:
        """Creates a random key."""
        return cls(os.urandom(32).hex())

    @classmethod
    def load(cls, path: str | os.PathLike[str], *, passphrase: str | bytes | None = None) -> SecretKey:
        """Reads a key file, such as `testnet/keys/alice`, the document of `tintype keys export
        --json`, or an Ed25519 key of OpenSSL or ssh-keygen. `passphrase` opens a file of `tintype keys protect` or
        OpenSSL, but not one of ssh-keygen. The file has at most 64 KiB, in UTF-8 or UTF-16.

        If the key has replaced an account's first one, that account is taken from the document of `keys export`, or
        from the note that the command line keeps beside its key file. Raises `OSError` or `InputError`.
        """
        secret, account = _read(read_file(path, KEY_FILE_BYTES_MAX, KEY_ERROR), str(path), passphrase)
        key, account = cls(secret.private_bytes_raw().hex()), _linked_account(path) or account
        return key if account == key.address else key.for_account(account)

    @property
    def address_bech32(self) -> str:
        """The address as `tt1...`, the form to show to people."""
        return format_address(self.address)

    @property
    def public_key_bech32(self) -> str:
        """The public key as `ttpub1...`, the form to show to people."""
        return format_public_key(self.public_key)

    @property
    def seed(self) -> str:
        """The seed, to store the key. Keep it secret."""
        return self._key.private_bytes_raw().hex()

    def sign(self, tag: int, content: bytes) -> str:
        """Signs `content`. The tag says what it is, so that a signature for one purpose is not valid for another."""
        return self._key.sign(_signed_message(tag, content)).hex()

    def _sign_salted(self, tag: int, content: bytes) -> str:
        """Like `sign`, but each call gives another signature.

        `cryptography` takes no salt. So it signs the message behind a salt, which gives (R, r + k'a) with a secret
        nonce r that belongs to this message and salt alone. Adding (k - k')a makes that a signature of the message.
        Neither the first signature nor k' may leave this function: with the result, they reveal the key a.
        """
        message, public_key = _signed_message(tag, content), bytes.fromhex(self.public_key)
        salted = b"salt" + os.urandom(32) + message
        first = self._key.sign(salted)
        k, other = (_number(hashlib.sha512(first[:32] + public_key + one).digest()) for one in (message, salted))
        secret = _number(hashlib.sha512(self._key.private_bytes_raw()).digest()[:32]) & (2**254 - 8) | 2**254
        s = (_number(first[32:]) + (k - other) % zip215.ORDER * secret) % zip215.ORDER
        return (first[:32] + s.to_bytes(32, "little")).hex()

    def __repr__(self) -> str:
        return f"SecretKey(of {self.address})"


def _linked_account(path: str | os.PathLike[str]) -> str | None:
    """The account that `tintype tx key replace` or `tintype keys account` has noted beside a key file."""
    file = Path(os.fsdecode(path))
    link = file.with_name(f".{file.name}.account")
    if not os.path.isfile(link):
        return None
    with suppress(InputError):
        return parse_address((decode_text(read_file(link, KEY_FILE_BYTES_MAX, KEY_ERROR)) or "").strip())
    raise InputError(KEY_ERROR, f"{link} has no address", "write it again with `tintype keys account`")


def _read(content: str | bytes, name: str, passphrase: str | bytes | None) -> tuple[Ed25519PrivateKey, str]:
    """The key, and the account that it signs for."""
    file = read_key_file(content, name, passphrase)
    # Either looks like a seed, and anybody could sign with it.
    if (role := role_in_this_program(file.seed.hex())) in (ADDRESS, PUBLIC_KEY):
        raise InputError(KEY_ERROR, f"{name} is {role}, not a secret key", "give the secret key that belongs to it")
    key = Ed25519PrivateKey.from_private_bytes(file.seed)
    public_key = key.public_key().public_bytes_raw().hex()
    with suppress(InputError):
        account = address_of(public_key) if file.account is None else parse_address(str(file.account))
        parts = ((file.public_key, parse_public_key, public_key), (file.address, parse_address, account))
        if all(named is None or (isinstance(named, str) and parse(named) == own) for named, parse, own in parts):
            return key, account
    raise damaged(name)


def role_in_this_program(digits: str) -> str | None:
    """Which part of a key that the program holds these lower-case hex digits are, if any."""
    if (key := _held.get(digits)) is None:
        return None
    return {key.public_key: PUBLIC_KEY, key.seed: SEED}.get(digits, ADDRESS)


def was_made_here(address: str) -> bool:
    """Whether this program has had the key of this address, so that its hex has no typo."""
    return address in _made


def address_of(public_key: str) -> str:
    """The address of the account that a key controls."""
    return tagged_hash(ADDRESS_TAG, bytes.fromhex(parse_public_key(public_key))).hex()


def verify(public_key: str, tag: int, content: bytes, signature: str) -> bool:
    """Whether the signature is valid by the chain's rules."""
    return verify_message(bytes.fromhex(public_key), _signed_message(tag, content), bytes.fromhex(signature))


def verify_message(public_key: bytes, message: bytes, signature: bytes) -> bool:
    """Like `verify`, for the bytes that are really signed.

    `cryptography` is fast, and whatever it accepts is valid. It refuses some signatures that are valid by the chain's
    rules, so those are checked again.
    """
    try:
        Ed25519PublicKey.from_public_bytes(public_key).verify(signature, message)
        return True
    except (InvalidSignature, ValueError):
        return zip215.verify(public_key, message, signature)


def _signed_message(tag: int, content: bytes) -> bytes:
    return b"tintype" + bytes([tag]) + content


def _number(encoded: bytes) -> int:
    return int.from_bytes(encoded, "little")
