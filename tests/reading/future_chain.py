"""A made-up chain of a protocol that does not exist yet.

It is a proxy for a testnet with one validator. From one height on, it gives each header another
version, and signs the header again with the validator's key. In these blocks, a transfer of `GIFT`
becomes an operation that no client knows, with the same effect on the state.
"""

import json
import threading
from dataclasses import asdict, replace
from typing import Any

from harness.program import HTTP, Program, fetch, request

from tintype import Put, SecretKey, Transaction, Transfer
from tintype.blocks import VOTE_TAG, Certificate, Header, transaction_ids_hash, transactions_root, vote_content
from tintype.codec import decode, encode, from_json

GIFT = 777
NEW_OPERATION = {"kind": "put", "space": "", "key": "gift", "key_hex": b"gift".hex(), "value": "", "value_hex": ""}


def submitted(body: bytes) -> list[str]:
    """The transactions of a request in hex. The Python client sends them as bytes."""
    if body.startswith(b"["):
        return list(json.loads(body))
    return [one.hex() for one in decode(tuple[bytes, ...], body)]


class FutureChain:
    def __init__(self, program: Program, version: int, first_height: int) -> None:
        self.node = program.url("testnet/node0")
        self.validator = SecretKey.load(program.folder / "testnet/node0/key")
        self.version = version
        self.next_height = first_height
        self.lock = threading.Lock()
        # Maps real bytes to the made-up bytes that replace them, both in hex.
        self.replacements: dict[str, str] = {}
        self.headers: dict[int, Header] = {}
        self.gifts: set[str] = set()

    def answer(self, path: str, body: bytes | None) -> tuple[int, bytes] | None:
        """For `harness.proxy.proxy`."""
        if path.startswith("/v1/log/"):
            with HTTP.open(self.node + path) as response:
                return 200, bytes.fromhex(self.translate(response.read().hex()))
        if path.startswith(("/v1/genesis", "/v1/snapshots/")):
            return None
        for real, made_up in list(self.replacements.items()):
            path = path.replace(made_up, real)
        status, text = request(self.node + path, body and submitted(body))
        return status, json.dumps(json.loads(self.translate(text), object_hook=self.rewrite_object)).encode()

    def translate(self, text: str) -> str:
        with self.lock:
            latest = fetch(f"{self.node}/v1/light/latest")["header"]["height"]
            while self.next_height <= latest:
                self.rewrite_block(fetch(f"{self.node}/v1/blocks/{self.next_height}?details=true"))
                self.next_height += 1
            # A header contains the hash of its parent, so it must be replaced before that hash.
            for real in sorted(self.replacements, key=len, reverse=True):
                text = text.replace(real, self.replacements[real])
        return text

    def rewrite_object(self, fields: dict[str, Any]) -> dict[str, Any]:
        if "next_validators" in fields and fields["height"] in self.headers:
            return asdict(self.headers[fields["height"]]) | {"new_field": 1}
        if fields.get("transaction") in self.gifts:
            return fields | {"operations": [NEW_OPERATION], "actions": [{"operation": 0, "kind": "gift"}]}
        if fields.get("kind") == "transfer" and fields["amount"] == GIFT:
            return fields | {"kind": "gift"}
        return fields

    def rewrite_block(self, block: dict[str, Any]) -> None:
        ids = [self.rewrite_transaction(one["transaction"]) for one in block["transactions_detail"]]
        real = from_json(Header, block["header"])
        header = replace(
            real,
            protocol_version=self.version,
            parent=self.replacements.get(real.parent, real.parent),
            transaction_ids=transaction_ids_hash(ids),
            transactions_root=transactions_root(ids, block["outcomes"]),
        )
        certificate = replace(from_json(Certificate, block["certificate"]), block=header.hash)
        vote = vote_content(certificate, header.chain, self.validator.address)
        self.headers[header.height] = header
        self.replacements[encode(real).hex()] = encode(header).hex()
        self.replacements[real.hash] = header.hash
        self.replacements[certificate.signatures[0].signature] = self.validator.sign(VOTE_TAG, vote)

    def rewrite_transaction(self, digits: str) -> str:
        real = Transaction.decode(bytes.fromhex(digits))
        match real.operations:
            case [Transfer(amount=amount)] if amount == GIFT:
                # Clients rely on the validators to verify the sender's signature.
                gift = replace(real, operations=(Put("", b"gift", b""),))
                self.gifts.add(gift.encoded.hex())
                self.replacements[digits] = gift.encoded.hex()
                self.replacements[real.id] = gift.id
                return gift.id
        return real.id
