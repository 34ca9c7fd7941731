"""Verifies a saved block, or a saved transaction with its path. Earlier releases saved its whole block.

What a transaction does is decoded from its signed bytes, and shown as `tintype verify answer` shows it.
"""

import json
import re
from dataclasses import replace
from typing import Any, NamedTuple

from .blocks import PROTOCOL_VERSION, Header, transaction_ids_hash, transactions_root
from .codec import U32, Hash
from .inclusion import Inclusion
from .light import Unproven
from .meaning import (
    PROGRAM_FAILED,
    REFERENCES_PROTOCOL,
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
from .saved_fields import Checked, Fields, as_json, evidence_in, is_confirmed, require_fields
from .saved_state import text_or_none
from .saved_words import check_words
from .transactions import Transaction
from .trust_path import Malformed, Trust, read_field, verify_saved_header

# The fields of a block with details that are listed by their bare names if they are not proven.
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
    details, described = None, {}
    if (saved := document.get("transactions_detail")) is not None:
        transactions = [_decoded(id, detail["transaction"], header) for id, detail in zip(ids, saved, strict=True)]
        details = [
            {"id": one.id, "height": header.height, "index": index, "time": header.time, "outcome": outcomes[index]}
            | _content(one)
            | {"transaction": saved[index]["transaction"]}
            for index, one in enumerate(transactions)
        ]
        described = _described(document, details, transactions, header)
    proven = {"transactions": ids, "outcomes": outcomes, "transactions_detail": details}
    names = ("height", "hash", "parent", "time", "round", "proposer", "state_root")
    fields = {name: getattr(header, name) for name in names}
    require_fields(document, fields | proven | described)
    checked = Checked(f"block {header.height}", header.height, header.state_root, header, certified.pop("trust_path"))
    evidence = fields | certified | described | {"complete": details is not None}
    return replace(
        checked, proven=proven, evidence=evidence, never_proven=() if details is None else DETAILS_NOT_PROVEN
    )


def _described(document: Fields, details: list[Fields], transactions: list[Transaction], header: Header) -> Fields:
    """The details of a block with the facts of each transaction, and the number of sent transactions."""

    def comparable(saved: Fields, facts: Fields) -> Fields:
        # Releases before protocol 11 described some transactions in other ways.
        if header.protocol_version >= REFERENCES_PROTOCOL:
            return facts
        return {name: fact for name, fact in facts.items() if name not in saved or is_confirmed(saved[name], fact)}

    receipts = {index: found for one in transactions for index, found in _receipts_in(one).items()}
    items = []
    for index, (saved, transaction) in enumerate(zip(document["transactions_detail"], transactions, strict=True)):
        receipt = _receipt(receipts[index], transaction.id) if index in receipts else None
        facts = _facts(saved, transaction, details[index]["outcome"], receipt, header)
        items.append(details[index] | comparable(saved, facts))
    sent = sum(role_of(one) not in ("report", "receipts", "step") for one in transactions)
    return {"transactions_detail": items} | comparable(document, {"sent_transactions": sent})


def check_transaction(trust: Trust, document: Fields, path: Any) -> Checked:
    has_block = document.get("block") is not None
    if has_block and document.get("inclusion") is not None:
        raise Malformed("it has both a block and an inclusion")
    place = (_in_block if has_block else _on_path)(trust, document, path)
    header, transaction, receipt = place.header, place.transaction, None
    if place.page is not None:
        if (found := _receipts_in(place.page).get(place.position)) is None:
            raise ValueError("its receipt is not in its block")
        receipt = _receipt(found, transaction.id)
    facts = _facts(document, transaction, place.outcome, receipt, header)
    is_applied = place.outcome == "applied"
    proven = {
        "id": transaction.id,
        "status": "committed" if is_applied else "failed",
        "height": header.height,
        "time": header.time,
        "block_hash": header.hash,
        "state_root": header.state_root,
        "index": place.position,
        **_content(transaction),
        **facts,
    }
    if receipt:
        proven |= {name: value for name, value in receipt.items() if name not in ("id", "page", "error")}
        proven["program_error"] = receipt["error"]
    evidence = place.evidence | {"transaction": document["transaction"], "complete": True}
    if "failure" in facts:
        proven["code"] = facts["failure"]
        # The HTTP API names the outcome.
        if not is_applied and document.get("code") == place.outcome:
            evidence["code"] = place.outcome
    require_fields(document, proven | {name: evidence[name] for name in evidence.keys() & {"code"}})
    about = f"transaction {transaction.id}, which {'was applied' if is_applied else 'failed'}"
    return Checked(about, header.height, header.state_root, header, place.trust_path, proven, evidence, ("message",))


class _Place(NamedTuple):
    """A transaction that is proven to be in a block."""

    header: Header
    trust_path: Fields | None
    transaction: Transaction
    position: int
    outcome: str
    page: Transaction | None
    """The page of receipts in the same block, if it uses programs."""
    evidence: Fields


def _on_path(trust: Trust, document: Fields, path: Any) -> _Place:
    saved, encoded, _, _ = (
        evidence_in(document, name) for name in ("inclusion", "transaction", "header", "certificate")
    )
    header, certified = verify_saved_header(trust, document, path)
    inclusion: Inclusion = read_field(Inclusion, saved)
    transaction = Transaction.decode(read_field(bytes, encoded), protocol=header.protocol_version)
    inclusion.verify(transaction.id, header)
    page, shown = None, {name: saved[name] for name in ("index", "count", "outcome", "path")}
    if uses_programs(transaction.operations):
        if (page := inclusion.verified_page(header)) is None:
            raise Unproven("its field `inclusion.receipt_page` is missing")
        shown["receipt_page"] = {
            name: saved["receipt_page"][name] for name in ("transaction", "index", "outcome", "path")
        }
    trust_path = certified.pop("trust_path")
    return _Place(
        header, trust_path, transaction, inclusion.index, inclusion.outcome, page, certified | {"inclusion": shown}
    )


def _in_block(trust: Trust, document: Fields, path: Any) -> _Place:
    block = check_block(trust, document["block"], path)
    header, ids, index = block.header, block.proven["transactions"], read_field(U32, evidence_in(document, "index"))
    if header is None or index >= len(ids):
        raise ValueError("it does not match its block")
    transaction = _decoded(ids[index], document["transaction"], header)
    page, evidence = None, {"block": block.verified_fields}
    if uses_programs(transaction.operations):
        evidence["receipt_page"] = evidence_in(document, "receipt_page")
        page = Transaction.decode(read_field(bytes, evidence["receipt_page"]))
        if page.id not in ids:
            raise ValueError("its receipt is not in its block")
    return _Place(header, block.trust_path, transaction, index, block.proven["outcomes"][index], page, evidence)


def _facts(saved: Fields, transaction: Transaction, outcome: str, receipt: Fields | None, header: Header) -> Fields:
    """What follows from a transaction's bytes, outcome and receipt. Also checks the node's words in `saved`."""
    operations, protocol = transaction.operations, header.protocol_version
    # Two releases describe a transaction differently if only one knows all its operations.
    saved_actions = saved.get("actions") or () if protocol > PROTOCOL_VERSION else ()
    is_known = Unrecognized() not in actions_of(operations) and all(
        one["kind"] != "unrecognized" for one in saved_actions
    )
    check_words(saved, transaction, outcome == "applied", receipt, protocol, is_known)
    facts: Fields = {"reference": reference_in(operations), "receipt": receipt}
    if not is_known:
        return facts
    failure = None if outcome == "applied" else failure_of(outcome, operations)
    # The outcome alone does not tell a failed program from an unsound change.
    if failure == PROGRAM_FAILED and not (receipt and receipt["error"]):
        failure = outcome
    actions = [{"operation": at, **shown} for at, one in enumerate(operations) if (shown := _action(one))]
    return facts | {"role": role_of(transaction), "actions": actions, "memo": memo_in(operations), "failure": failure}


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


def _receipts_in(page: Transaction) -> dict[int, Fields]:
    """The receipts of a page, by the positions of their transactions. Empty for any other transaction."""
    match actions_of(page.operations):
        case [ReceiptsPage(value)] if len(page.operations) == 1:
            return {one["index"]: one | {"page": page.id} for one in json.loads(value)}
    return {}


def _receipt(found: Fields, id: str) -> Fields:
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
    receipt = {"id": id, **{name: found[name] for name in ("fuel", "fee", "error", "page")}}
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
