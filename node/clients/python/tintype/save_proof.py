"""Collects an answer from one node with all that `verify_answer` needs to verify it later."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from .block_details import get_detailed_block
from .blocks import LightBlock
from .codec import U64, Address, decode
from .errors import Error, InputError, RefusedError, error_from
from .genesis import Genesis
from .inclusion import with_proof
from .inputs import checked, checked_hash, checked_key
from .light import Unproven
from .marks import read_light_block
from .meaning import REFERENCES_SPACE, ReferenceValue, reference_key
from .node import Node, api_path
from .proof_checker import HASH_DIGITS_MIN, read_unproven
from .references import checked_reference
from .saved_fields import Fields, as_json
from .saved_proof import only_proven
from .trust_path import record_path


@dataclass(frozen=True)
class ProofSource:
    """A node, the genesis at which its proofs start, and the height of the state to read."""

    node: Node
    genesis: Genesis
    height: int | None

    def text_of(self, document: Fields) -> str:
        certified = document.get("record") or document
        path = self._path_to(certified) if certified.get("header") else None
        return only_proven(document | {"trust_path": path}, self.genesis)

    def _path_to(self, answer: Fields) -> Fields:
        return record_path(self.genesis, answer, self._light_block, self._light_block_or_later)

    def _light_block(self, height: int) -> LightBlock:
        try:
            return read_light_block(self.node, height)
        except RefusedError as error:
            raise Unproven(f"it needs the block of height {height}: {error.message}") from error

    def _light_block_or_later(self, height: int) -> LightBlock | None:
        try:
            return read_unproven(LightBlock, self.node.get(api_path("light", height, or_later="true")))
        except Error:
            return None

    def entry(self, segments: tuple[str | bytes, ...], name: Fields, field: str) -> Fields:
        """`field` is the one that tells this kind of answer from others."""
        status, answer = self.node.request(api_path(*segments, height=self.height, proof="true"))
        if isinstance(answer, dict) and "absence" in answer:
            return {**answer["absence"], "absent": name}
        if not isinstance(answer, dict) or "error" in answer:
            raise error_from(answer, status)
        return {field: None, **answer, **{key: value for key, value in name.items() if key != "kind"}}

    def record(self, space: str, key: bytes) -> Fields:
        name = {"kind": "record", "space": space, "key_hex": key.hex()}
        return self.entry(("spaces", space, "records", key), name, "key_hex")

    def reference(self, account: str, text: str) -> Fields:
        record, name = (
            self.record(REFERENCES_SPACE, reference_key(account, text)),
            {"account": account, "reference": text},
        )
        if "absent" in record:
            return record | {"absent": {"kind": "reference", **name}}
        applied = decode(ReferenceValue, bytes.fromhex(record["value_hex"]))
        document: Fields = {**name, **as_json(applied), "height": record["written_at"], "record": record}
        try:
            block = as_json(self._light_block(record["written_at"]))
            del block["validators"]
            return document | {"applied_in": block | {"trust_path": self._path_to(block)}}
        except Unproven:
            # The reference outlives its block, and is then proven without the time.
            return document

    def block(self, name: int | str) -> Fields:
        block = get_detailed_block(self.node, name)
        has_hash = isinstance(name, str) and len(name) >= HASH_DIGITS_MIN and block["hash"].startswith(name)
        if "transactions" not in block or not (has_hash or str(name) in ("latest", str(block["height"]))):
            raise ValueError("it is another block than requested")
        return block

    def transaction(self, id: str) -> Fields:
        answer = self.node.get(with_proof(api_path("transactions", id)))
        if answer["height"] is None:
            message = f"the transaction is in no block: its status is {answer['status']}"
            raise RefusedError("not_found", message, "save its proof once it is committed")
        if not answer["id"].startswith(id):
            raise ValueError("it is another transaction than requested")
        return {
            name: answer.get(name) for name in ("id", "status", "transaction", "inclusion", "header", "certificate")
        }


def reader_of(subject: Fields) -> Callable[[ProofSource], Fields]:
    """Checks the arguments that name the subject of a proof, and says how to read it."""
    given = {name: value for name, value in subject.items() if value is not None and value is not False}
    account = checked(Address, given["account"], "the account") if "account" in given else ""
    space = checked(str, given.get("space", ""), "the space")
    match sorted(given):
        case ["transaction"]:
            return partial(ProofSource.transaction, id=checked_hash(given["transaction"], "the id"))
        case ["block"]:
            block = given["block"]
            name = checked_hash(block, "the block") if isinstance(block, str) else checked(U64, block, "the height")
            return partial(ProofSource.block, name=name)
        case ["account"]:
            return lambda source: source.entry(
                ("accounts", account), {"kind": "account", "address": account}, "balance"
            )
        case ["account", "reference"]:
            return partial(ProofSource.reference, account=account, text=checked_reference(given["reference"]))
        case ["space"] if space:
            return lambda source: source.entry(("spaces", space), {"kind": "space", "space": space}, "owner")
        case ["key", "space"] if space and given["key"]:
            return partial(ProofSource.record, space=space, key=checked_key(given["key"]))
        case ["validators" | "parameters" as kind]:
            return lambda source: source.entry((kind,), {"kind": kind}, kind)
    message = "a proof is about one transaction, block, account, reference, space or record"
    raise InputError("malformed", message, "give `transaction=id`, for example; names and keys have at least one byte")
