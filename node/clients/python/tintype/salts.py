"""Makes equal operations different transactions, also if their key cannot salt its signatures."""

import secrets

from .blocks import LightBlock
from .client import Client
from .errors import RefusedError
from .keys import SecretKey
from .meaning import REFERENCES_PROTOCOL, SALT_BYTES, role_of, with_salt
from .node import api_path
from .proof_checker import read_unproven
from .submission import Submission


def can_salt(key: SecretKey) -> bool:
    """False for a key with its own way to sign, such as a device."""
    return isinstance(key, SecretKey) and getattr(key.sign, "__func__", None) is SecretKey.sign


def add_salts(client: Client, key: SecretKey, batch: list[Submission]) -> None:
    """Gives the unsigned submissions of such a key a salt operation, if the chain's protocol has it."""
    unsigned = [] if can_salt(key) else [one for one in batch if not one.versions and role_of(one) == "user"]
    if unsigned and _protocol(client) >= REFERENCES_PROTOCOL:
        for submission in unsigned:
            submission.operations = with_salt(submission.operations, secrets.token_bytes(SALT_BYTES))


def _protocol(client: Client) -> int:
    try:
        latest = client.ask(lambda node: read_unproven(LightBlock, node.get(api_path("light", "latest"))))
    except RefusedError:
        return 0  # The chain has no block yet.
    return latest.header.protocol_version
