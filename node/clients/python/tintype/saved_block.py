"""Verifies a saved block, or a saved transaction with its block.

What a transaction does is decoded from its signed bytes, and shown as `tintype verify answer` shows it.
"""

import json
import re
from dataclasses import replace
from typing import Any

from .blocks import PROTOCOL_VERSION, Header, transaction_ids_hash, transactions_root
from .codec import U32, Hash
from .meaning import (
    PROGRAM_FAILED,
    Call,
    ReceiptsPage,
    Unrecognized,
    action_of,
    actions_of,
    failure_of,
    memo_in,
    reference_in,
    role_of,
    uses_programs,
)
from .operations import Approve, ChangeValidator, Delete, Operation, Put, ReportWaiting
from .saved_fields import Checked, Fields, as_json, evidence_in, require_fields
from .saved_state import text_or_none
from .transactions import Transaction
from .trust_path import Trust, read_field, verify_saved_header

# What a block with details contains besides the signed transactions and their outcomes.
DETAILS_NOT_PROVEN = (
    "sent_transactions",
    "role",
    "actions",
    "reference",
    "memo",
    "failure",
    "failed_operation",
    "receipt",
    "receipts",
    "movements",
    "fee",
)
# Nodes show a program's JSON as its text if it is nested more deeply.
DEPTH_MAX = 120


def check_block(trust: Trust, document: Fields, path: Any) -> Checked:
    header, certified = verify_saved_header(trust, document, path)
    ids = list(read_field(tuple[Hash, ...], document["transactions"]))
    outcomes = list(read_field(tuple[str, ...], evidence_in(document, "outcomes")))
    if (transaction_ids_hash(ids), transactions_root(ids, outcomes)) != (
        header.transaction_ids,
        header.transactions_root,
    ):
        raise ValueError("the block has other transactions")
    details = None
    if (saved := document.get("transactions_detail")) is not None:
        details = [
            {"id": id, "height": header.height, "index": index, "time": header.time, "outcome": outcome}
            | _content(_decoded(id, detail["transaction"], header))
            | {"transaction": detail["transaction"]}
            for index, (id, outcome, detail) in enumerate(zip(ids, outcomes, saved, strict=True))
        ]
    proven = {"transactions": ids, "outcomes": outcomes, "transactions_detail": details}
    names = ("height", "hash", "parent", "time", "round", "proposer", "state_root")
    fields = {name: getattr(header, name) for name in names}
    require_fields(document, fields | proven)
    checked = Checked(f"block {header.height}", header.height, header.state_root, header, certified.pop("trust_path"))
    evidence = fields | certified | {"complete": details is not None}
    return replace(
        checked, proven=proven, evidence=evidence, never_proven=() if details is None else DETAILS_NOT_PROVEN
    )


def check_transaction(trust: Trust, document: Fields, path: Any) -> Checked:
    block = check_block(trust, evidence_in(document, "block"), path)
    header, ids, index = block.header, block.proven["transactions"], read_field(U32, evidence_in(document, "index"))
    if header is None or index >= len(ids):
        raise ValueError("it does not match its block")
    transaction = _decoded(ids[index], document["transaction"], header)
    operations, outcome = transaction.operations, block.proven["outcomes"][index]
    evidence = {"block": block.verified_fields, "transaction": document["transaction"], "complete": True}
    receipt = None
    if uses_programs(operations):
        evidence["receipt_page"] = evidence_in(document, "receipt_page")
        receipt = _receipt(Transaction.decode(read_field(bytes, evidence["receipt_page"])), ids, index)
    failure = None if outcome == "applied" else failure_of(outcome, operations)
    # The outcome alone does not tell a failed program from an unsound change.
    if failure == PROGRAM_FAILED and not (receipt and receipt["error"]):
        failure = outcome
    proven = {
        "id": transaction.id,
        "status": "failed" if failure else "committed",
        "height": header.height,
        "time": header.time,
        "block_hash": header.hash,
        "state_root": header.state_root,
        "index": index,
        **_content(transaction),
        "reference": reference_in(operations),
        "receipt": receipt,
    }
    if receipt:
        proven |= {name: value for name, value in receipt.items() if name not in ("id", "page", "error")}
        proven["program_error"] = receipt["error"]
    # Two releases describe a transaction differently if only one knows all its operations.
    saved_actions = document.get("actions") or () if header.protocol_version > PROTOCOL_VERSION else ()
    if Unrecognized() not in actions_of(operations) and all(one["kind"] != "unrecognized" for one in saved_actions):
        actions = [{"operation": at, **shown} for at, one in enumerate(operations) if (shown := _action(one))]
        proven |= {"role": role_of(transaction), "actions": actions, "memo": memo_in(operations)}
        proven |= {"code": failure, "failure": failure}
    require_fields(document, proven)
    about = f"transaction {transaction.id}, which {'failed' if failure else 'was applied'}"
    return replace(block, about=about, proven=proven, evidence=evidence, never_proven=("message",))


def _decoded(id: str, encoded: object, header: Header) -> Transaction:
    transaction = Transaction.decode(read_field(bytes, encoded), protocol=header.protocol_version)
    if transaction.id != id:
        raise ValueError("it has the content of another transaction")
    return transaction


def _content(transaction: Transaction) -> Fields:
    operations = [_operation(one) for one in transaction.operations]
    return {"sender": transaction.sender, "nonce": transaction.nonce, "operations": operations}


def _operation(operation: Operation) -> Fields:
    fields = as_json(operation)
    match operation:
        case Approve(proposal):
            kind = "approve_validator" if isinstance(proposal, ChangeValidator) else "approve_parameters"
            return {"kind": kind, **as_json(proposal)}
        case ReportWaiting(height, _, _, from_clients, from_other_nodes, from_validators):
            fields = {"height": height, "transactions": len(from_clients + from_other_nodes + from_validators)}
        case Put(key=key) | Delete(key=key):
            fields |= {"key": key.decode(errors="replace"), "key_hex": key.hex()}
    if isinstance(operation, Put):
        fields |= {"value": text_or_none(operation.value), "value_hex": operation.value.hex()}
    return {"kind": re.sub("(?<=.)(?=[A-Z])", "_", type(operation).__name__).lower(), **fields}


def _action(operation: Operation) -> Fields | None:
    match action := action_of(operation):
        case None:
            return None
        case Call() if isinstance(operation, Put):
            arguments, _ = _program_json(text_or_none(operation.value), None)
            return {"kind": action.kind, **action._asdict(), "arguments": arguments}
        case ReceiptsPage():
            return {"kind": action.kind}
    return {"kind": action.kind, **vars(action)}


def _receipt(page: Transaction, ids: list[str], index: int) -> Fields:
    """The receipt of the transaction at `index`, from a page in the same block."""
    match actions_of(page.operations):
        case [ReceiptsPage(value)] if page.id in ids and len(page.operations) == 1:
            found = next((one for one in json.loads(value) if one["index"] == index), None)
        case _:
            found = None
    if found is None:
        raise ValueError("its receipt is not in its block")
    calls, events = [], []
    exact: dict[str, list[str | None]] = {"results": [], "events": []}
    for call in found["calls"]:
        result, text = _program_json(call["result"], call["result"])
        calls.append({"program": call["program"], "result": result, "paid": call["paid"], "written": call["written"]})
        exact["results"].append(text)
        for event in call["events"]:
            data, text = _program_json(event["data"], event["data"])
            events.append({"program": call["program"], "name": event["name"], "data": data})
            exact["events"].append(text)
    receipt = {"id": ids[index], "fuel": found["fuel"], "fee": found["fee"], "error": found["error"], "page": page.id}
    receipt |= {"result": calls[-1]["result"] if calls else None, "events": events, "calls": calls}
    return receipt | {"exact": exact} if any(exact["results"] + exact["events"]) else receipt


def _program_json(text: str | None, otherwise: object) -> tuple[Any, str | None]:
    """A program's JSON as nodes show it, or `otherwise` if the text is not JSON. Also returns the text
    if it is shown in another form: nested too deeply, or with an integer beyond 64 bits as a string."""
    large: list[str] = []

    def read_integer(digits: str) -> int | str:
        if len(digits) <= len(str(2**64)) and -(2**63) <= int(digits) < 2**64:
            return int(digits)
        large.append(digits)
        return digits

    try:
        shown = json.loads(text or "", parse_int=read_integer, parse_constant=int)
        if _depth(shown) > DEPTH_MAX:
            return text, text
    except RecursionError:
        return text, text
    except ValueError:
        return otherwise, None
    return shown, text if large else None


def _depth(value: Any) -> int:
    if not isinstance(value, dict | list):
        return 0
    return 1 + max(map(_depth, value.values() if isinstance(value, dict) else value), default=0)
