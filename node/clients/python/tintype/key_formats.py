"""Finds the seed of an Ed25519 key in the texts that Tintype, OpenSSL and ssh-keygen write.

No error has a part of the text, or is chained to an error that has one.
"""

from __future__ import annotations

import base64
import json
import re
from contextlib import suppress

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from .errors import InputError
from .files import decode_text
from .forms import hex_of_32_bytes

# Large enough for any RSA key, so that its error can name the cause.
KEY_FILE_BYTES_MAX = 64 << 10
KEY_ERROR = "key_malformed"

_PEM_LABEL = re.compile("-----BEGIN ([A-Z0-9 ]+)-----")
_PUBLIC_KEY = re.compile(r"ttpub1|ssh-|ecdsa-|sk-|---- begin ssh2 public", re.IGNORECASE)
# An OpenSSH key begins with this, and goes on with the name of its cipher.
_SSH_MAGIC, _SSH_NO_CIPHER = b"openssh-key-v1\0", b"\0\0\0\x04none"

_FORMATS = "give 64 hex digits, the output of `tintype keys export`, or an Ed25519 key of OpenSSL or ssh-keygen"


def read_seed(content: str | bytes, name: str) -> bytes:
    """Raises `InputError` that names the cause. `name` says there where the content is from."""
    if len(content) > KEY_FILE_BYTES_MAX:
        raise _refused(name, "is too long for a key")
    text = decode_text(content)
    if text is None:
        raise _refused(name, "is not text", "convert a DER file with `openssl pkey -inform DER -in FILE -out NEW`")
    text = "\n".join(line.strip() for line in text.strip().splitlines())
    if digits := hex_of_32_bytes(text):
        return bytes.fromhex(digits)
    if text.startswith("{"):
        return _from_export(text, name)
    if labels := _PEM_LABEL.findall(text):
        return _from_pem(text, labels, name)
    if _PUBLIC_KEY.match(text):
        raise _only_public(name)
    if text.lower().startswith("tt1"):
        raise _refused(name, "is an address, not a secret key")
    raise _refused(name, "is not a key" if text else "is empty")


def _from_export(text: str, name: str) -> bytes:
    """Reads the document of `tintype keys export --json`."""
    document = None
    with suppress(ValueError, RecursionError):
        document = json.loads(text)
    match document:
        case {"seed": str(seed)} if digits := hex_of_32_bytes(seed):
            return bytes.fromhex(digits)
        case {"seed": _}:
            raise _refused(name, "has a `seed` that is not 64 hex digits")
        case {"public_key": _}:
            raise _only_public(name)
        case None:
            raise _refused(name, "is not valid JSON")
    raise _refused(name, "is JSON without a `seed`")


def _from_pem(text: str, labels: list[str], name: str) -> bytes:
    private = [label for label in labels if label.endswith("PRIVATE KEY")]
    if not private:
        is_public = any(label.endswith(("PUBLIC KEY", "CERTIFICATE")) for label in labels)
        raise _only_public(name) if is_public else _refused(name, "is PEM without a secret key")
    if len(private) > 1:
        raise _refused(name, "has several secret keys", "keep one of them in the file")
    is_ssh = private == ["OPENSSH PRIVATE KEY"]
    if is_ssh and _has_ssh_cipher(text):
        raise _refused(name, "is encrypted", "remove the passphrase from a copy: `ssh-keygen -p -N '' -f COPY`")
    if private == ["ENCRYPTED PRIVATE KEY"]:
        raise _refused(name, "is encrypted", "decrypt it: `openssl pkey -in FILE -out NEW`")
    other_kind = _refused(name, "is not an Ed25519 key", "create one: `openssl genpkey -algorithm ed25519`")
    if not is_ssh and private != ["PRIVATE KEY"]:
        raise other_kind
    load = serialization.load_ssh_private_key if is_ssh else serialization.load_pem_private_key
    try:
        key = load(text.encode() + b"\n", None)
    except UnsupportedAlgorithm:
        failure = other_kind
    except (ValueError, TypeError):
        failure = _refused(name, "is a damaged key file", "copy it again")
    else:
        if isinstance(key, Ed25519PrivateKey):
            return key.private_bytes_raw()
        failure = other_kind
    raise failure


def _has_ssh_cipher(text: str) -> bool:
    """Versions of `cryptography` differ in what they raise for an encrypted key."""
    with suppress(ValueError):
        data = base64.b64decode(text.partition("OPENSSH PRIVATE KEY-----")[2].strip()[:32])
        return data.startswith(_SSH_MAGIC) and not data.startswith(_SSH_MAGIC + _SSH_NO_CIPHER)
    return False


def _only_public(name: str) -> InputError:
    return _refused(name, "is a public key, which cannot sign", "give the secret key that belongs to it")


def _refused(name: str, cause: str, help: str = _FORMATS) -> InputError:
    return InputError(KEY_ERROR, f"{name} {cause}", help)
