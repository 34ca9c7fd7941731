"""Finds the seed of an Ed25519 key in the files that Tintype, OpenSSL and ssh-keygen write.

`docs/vectors/forms.json` has the verdicts that all readers share. The loaders of `cryptography`
cannot give them: what they accept differs between versions, and they ignore a wrong public key.
They only decrypt.
No error has a part of the content, or is chained to an error that has one.
"""

import base64
import io
import json
import re
from contextlib import suppress
from typing import NamedTuple

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_der_private_key

from .errors import InputError
from .forms import hex_of_32_bytes

# Large enough for any RSA key, so that its error can name the cause.
KEY_FILE_BYTES_MAX = 64 << 10
KEY_ERROR = "key_malformed"

_PEM_BLOCK = re.compile("-----BEGIN ([^-]*)-----([^-]*)")
_PUBLIC_KEY = re.compile(r"ttpub1|ssh-|ecdsa-|sk-|---- begin ssh2 public", re.IGNORECASE)
# A tag, and a length below 65,536 in its shortest form.
_DER_HEAD = re.compile(rb"(.)(?:([\0-\x7f])|\x81([\x80-\xff])|\x82([^\0].))", re.DOTALL)
_INTEGER, _BIT_STRING, _OCTET_STRING, _SEQUENCE, _ATTRIBUTES = 0x02, 0x03, 0x04, 0x30, 0xA0
# What precedes the public key, by its tag. Older versions of the library ring wrap it once more.
_PUBLIC_HEADS = {0x81: b"\0", 0xA1: b"\x03\x21\0"}
_ED25519 = bytes.fromhex("06032b6570")
_SSH_MAGIC, _SSH_TYPE, _SSH_PADDING = b"openssh-key-v1\0", b"\0\0\0\x0bssh-ed25519", bytes(range(1, 17))

_FORMATS = "give 64 hex digits, the output of `tintype keys export`, or an Ed25519 key of OpenSSL or ssh-keygen"


class KeyFile(NamedTuple):
    """The seed, and what the file says that it belongs to."""

    seed: bytes
    public_key: object = None
    address: object = None
    account: object = None


def read_key_file(content: str | bytes, name: str, passphrase: str | bytes | None = None) -> KeyFile:
    """Raises `InputError` that names the cause. `name` says there where the content is from."""
    if len(content) > KEY_FILE_BYTES_MAX:
        raise _refused(name, "is too long for a key")
    if isinstance(content, bytes) and (key := _from_der(content, name)):
        return key
    text = (_text_of(content) if isinstance(content, bytes) else content).lstrip("\ufeff").strip()
    if text.startswith("{"):
        return _from_export(text, name, passphrase)
    if "-----BEGIN " in text:
        return _from_pem(text, name, passphrase)
    return KeyFile(_from_hex(text, name))


def damaged(name: str) -> InputError:
    return _refused(name, "is damaged, or its secret does not belong to its public key", "copy it again")


def _text_of(content: bytes) -> str:
    """PowerShell saves UTF-16. The words around a key may be in any encoding."""
    for start, encoding in ((rb"\xff\xfe|[\x01-\x7f]\0", "utf-16-le"), (rb"\xfe\xff|\0[\x01-\x7f]", "utf-16-be")):
        if re.match(start, content):
            with suppress(UnicodeDecodeError):
                return content.decode(encoding)
    return content.decode(errors="replace")


def _from_hex(text: str, name: str) -> bytes:
    if digits := hex_of_32_bytes(text):
        return bytes.fromhex(digits)
    if _PUBLIC_KEY.match(text):
        raise _only_public(name)
    if text.lower().startswith("tt1"):
        raise _refused(name, "is an address, not a secret key")
    raise _refused(name, "is not a key" if text else "is empty")


def _from_export(text: str, name: str, passphrase: str | bytes | None) -> KeyFile:
    """Reads the document of `tintype keys export --json`."""
    document = None
    with suppress(ValueError, RecursionError):
        document = json.loads(text)
    if document is None:
        raise _refused(name, "is damaged: it is not valid JSON")
    if isinstance(encrypted := document.get("encrypted_key"), str):
        return _from_pem(encrypted, name, passphrase)
    seed, public_key = document.get("seed"), document.get("public_key")
    if seed is None:
        raise _refused(name, "is JSON without a `seed`") if public_key is None else _only_public(name)
    if not isinstance(seed, str) or not (digits := hex_of_32_bytes(seed)):
        raise _refused(name, "has a `seed` that is not 64 hex digits")
    return KeyFile(bytes.fromhex(digits), public_key, document.get("address"), document.get("account"))


def _from_pem(text: str, name: str, passphrase: str | bytes | None) -> KeyFile:
    """Reads the one secret key among the blocks, however their lines are wrapped."""
    blocks = _PEM_BLOCK.findall(text)
    secret = [(label, body) for label, body in blocks if label.endswith("PRIVATE KEY")]
    if not secret:
        is_public = any(label.endswith(("PUBLIC KEY", "CERTIFICATE")) for label, _ in blocks)
        raise _only_public(name) if is_public else _refused(name, "is PEM without a secret key")
    if len(secret) > 1:
        raise _refused(name, "has several secret keys", "keep one of them in the file")
    label, body = secret[0]
    if label == "ENCRYPTED PRIVATE KEY":
        if passphrase is None:
            raise _encrypted(name)
        listed = re.search(r"^\s*Public key: (\S+)", text, re.MULTILINE)
        account = re.search(r"^\s*Account: (tt1\S*)", text, re.MULTILINE)
        seed = _decrypted(_pem_content(body, name), name, passphrase)
        return KeyFile(seed, listed[1] if listed else None, account=account[1] if account else None)
    if not (read := {"PRIVATE KEY": _from_der, "OPENSSH PRIVATE KEY": _from_openssh}.get(label)):
        raise _other_algorithm(name)
    if key := read(_pem_content(body, name), name):
        return key
    raise damaged(name)


def _pem_content(body: str, name: str) -> bytes:
    digits = "".join(body.split()).rstrip("=")
    if not re.fullmatch("[A-Za-z0-9+/]*", digits) or len(digits) % 4 == 1:
        raise damaged(name)
    return base64.b64decode(digits + "=" * (-len(digits) % 4))


def _decrypted(data: bytes, name: str, passphrase: str | bytes) -> bytes:
    """The seed in encrypted PKCS #8."""
    key = None
    with suppress(ValueError, TypeError, UnsupportedAlgorithm):
        key = load_der_private_key(data, passphrase.encode() if isinstance(passphrase, str) else passphrase)
    if key is None:
        raise _refused(name, "has another passphrase, or is damaged", "give it without a line break at its end")
    if not isinstance(key, Ed25519PrivateKey):
        raise _other_algorithm(name)
    return key.private_bytes_raw()


def _der_values(data: bytes) -> list[tuple[int, bytes]]:
    """The tags and contents of the values. There are none if the data is not DER."""
    values, at = [], 0
    while at < len(data) and (head := _DER_HEAD.match(data, at)):
        at = head.end() + int.from_bytes(head[2] or head[3] or head[4], "big")
        values.append((head[1][0], data[head.end() : at]))
    return values if at == len(data) else []


def _from_der(data: bytes, name: str) -> KeyFile | None:
    """Reads PKCS #8 of version 1 or 2 (RFC 5958). `None` if the data is no key in DER."""
    outer = _der_values(data)
    fields = _der_values(outer[0][1]) if [tag for tag, _ in outer] == [_SEQUENCE] else []
    tags = [tag for tag, _ in fields]
    if tags == [_SEQUENCE, _BIT_STRING]:
        raise _only_public(name)
    if tags == [_SEQUENCE, _OCTET_STRING]:
        raise _encrypted(name)
    if tags[:3] != [_INTEGER, _SEQUENCE, _OCTET_STRING]:
        return None
    version, algorithm, secret = (value for _, value in fields[:3])
    if not algorithm.startswith(_ED25519):
        raise _other_algorithm(name)
    if version in (b"\0", b"\1") and secret[:2] == b"\x04\x20" and len(secret) == 34:
        match fields[4:] if tags[3:4] == [_ATTRIBUTES] else fields[3:]:
            case []:
                return KeyFile(secret[2:])
            case [(tag, value)] if value[:-32] == _PUBLIC_HEADS.get(tag):
                return KeyFile(secret[2:], value[-32:].hex())
    raise damaged(name)


def _from_openssh(data: bytes, name: str) -> KeyFile | None:
    """Reads the format of OpenSSH's `PROTOCOL.key`."""
    source = io.BytesIO(data)

    def take(size: int) -> bytes:
        if source.tell() + size > len(data):
            raise damaged(name)
        return source.read(size)

    def number() -> int:
        return int.from_bytes(take(4), "big")

    if take(len(_SSH_MAGIC)) != _SSH_MAGIC:
        return None
    cipher, derivation, options = take(number()), take(number()), take(number())
    count, public = number(), take(number())
    if cipher != b"none":
        raise _encrypted(name)
    if not public.startswith(_SSH_TYPE):
        raise _other_algorithm(name)
    size = number()
    if (derivation, options, count, size % 8, source.tell() + size) != (b"none", b"", 1, 0, len(data)):
        return None
    check, check_again, public_again = number(), number(), take(len(public))
    pair, _comment = take(number()), take(number())
    is_whole = check == check_again and public == public_again == _SSH_TYPE + b"\0\0\0\x20" + pair[32:]
    is_padded = _SSH_PADDING.startswith(source.read())
    return KeyFile(pair[:32], pair[32:].hex()) if is_whole and is_padded and len(pair) == 64 else None


def _encrypted(name: str) -> InputError:
    help = "for PKCS #8 in PEM, give `passphrase=`; else remove it from a copy, with `openssl pkey` or `ssh-keygen -p`"
    return _refused(name, "is encrypted", help)


def _other_algorithm(name: str) -> InputError:
    return _refused(name, "is not an Ed25519 key", "create one: `openssl genpkey -algorithm ed25519`")


def _only_public(name: str) -> InputError:
    return _refused(name, "is a public key, which cannot sign", "give the secret key that belongs to it")


def _refused(name: str, cause: str, help: str = _FORMATS) -> InputError:
    return InputError(KEY_ERROR, f"{name} {cause}", help)
