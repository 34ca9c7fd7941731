"""Verifies saved answers about the state: an entry, its absence, a reference, or a picture."""

import json
from dataclasses import replace
from typing import Any

from .codec import U64, Address, Hash, decode
from .entries import (
    PARAMETERS,
    PICTURES,
    VALIDATORS,
    AccountEntry,
    Key,
    RecordEntry,
    SpaceEntry,
    ValidatorsEntry,
    account_key,
    hashed_key,
    record_key,
    space_key,
)
from .genesis import Genesis
from .light import Unproven
from .meaning import REFERENCES_SPACE, ReferenceValue, reference_key
from .operations import Parameters, ReportWaiting
from .pictures import PREFIX_DIGITS, Picture, PicturesEntry
from .saved_fields import Checked, Fields, as_json, evidence_in, require_fields
from .transactions import Transaction
from .tree import verify_proof
from .trust_path import Malformed, Trust, read_field, verify_saved_header

# What the command line adds to a proof of absence, because it exits with an error.
ABSENCE_ERROR = {
    "code": "not_found",
    "message": "the entry in the field absent does not exist (proven)",
    "help": "check this proof with tintype verify answer",
}


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def text_or_none(content: bytes) -> str | None:
    try:
        return content.decode()
    except UnicodeDecodeError:
        return None


def _look_up(trust: Trust, document: Fields, path: Any, key: Key) -> tuple[bytes | None, Checked]:
    """The value that the proof shows, if any, and a result that names only the state."""
    proof = evidence_in(document, "proof")
    if document.get("header") and document.get("certificate"):
        header, fields = verify_saved_header(trust, document, path)
        # The blocks from before a restore can be verified, but their states are not those of this chain.
        if isinstance(trust, Genesis) and header.chain != trust.chain_id:
            raise ValueError(f"the header belongs to another chain, {header.chain[:12]}")
        state = Checked("", header.height, header.state_root, header, fields.pop("trust_path"))
    elif document["height"] == 0 and isinstance(trust, Genesis) and trust.continues is None:
        state, fields = Checked("", 0, trust.state_root.hex(), None, None), {}
    else:
        raise Unproven(f"it has no certificate for height {read_field(U64, document['height'])}")
    named = {"height": state.height, "state_root": state.state_root}
    require_fields(document, named)
    found = verify_proof(read_field(bytes, proof), bytes.fromhex(state.state_root), key.place)
    # Two names can have the same place. Only the key shows which one the entry has.
    value = found.value if found and found.key == key.encoded else None
    return value, replace(state, evidence={**named, **fields, "proof": proof})


def _entry(trust: Trust, document: Fields, path: Any, key: Key, kind: type) -> tuple[Any, Checked]:
    value, state = _look_up(trust, document, path, key)
    if value is None:
        raise ValueError("its proof shows no such entry")
    return decode(kind, value), state


def _matching(document: Fields, state: Checked, about: str, proven: Fields, *never_proven: str) -> Checked:
    require_fields(document, proven)
    return replace(state, about=about, proven=proven, never_proven=never_proven)


def check_account(trust: Trust, document: Fields, path: Any) -> Checked:
    address = read_field(Hash, document["address"])
    entry, state = _entry(trust, document, path, account_key(address), AccountEntry)
    return _matching(
        document, state, f"account {address}", {"address": address, **as_json(entry)}, "name", "next_nonce"
    )


def check_space(trust: Trust, document: Fields, path: Any) -> Checked:
    name = read_field(str, document["space"])
    entry, state = _entry(trust, document, path, space_key(name), SpaceEntry)
    proven = {"space": name, **as_json(entry)}
    return _matching(document, state, f"space {_quoted(name)}", proven, "records", "bytes", "records_root")


def check_record(trust: Trust, document: Fields, path: Any) -> Checked:
    space, key = read_field(str, document["space"]), read_field(bytes, document["key_hex"])
    entry, state = _entry(trust, document, path, record_key(space, key), RecordEntry)
    name = {"space": space, "key": key.decode(errors="replace"), "key_hex": key.hex()}
    proven = {**name, **vars(entry), "value": text_or_none(entry.value), "value_hex": entry.value.hex()}
    return _matching(document, state, f"record {_quoted(name['key'])} in space {_quoted(space)}", proven)


def check_parameters(trust: Trust, document: Fields, path: Any) -> Checked:
    entry, state = _entry(trust, document, path, hashed_key(PARAMETERS), Parameters)
    return _matching(document, state, "the parameters", {"parameters": as_json(entry)})


def check_validators(trust: Trust, document: Fields, path: Any) -> Checked:
    entry, state = _entry(trust, document, path, hashed_key(VALIDATORS), ValidatorsEntry)
    validators = as_json(entry.current)
    proven = {"validators": validators, "total_power": sum(one["power"] for one in validators)}
    checked = _matching(document, state, "the validators", proven, "name")
    shown = proven | {"validators": [one | {"name": None} for one in validators]}
    return replace(checked, proven=shown, evidence=checked.evidence | proven)


def check_reference(trust: Trust, document: Fields, path: Any) -> Checked:
    record = check_record(trust, evidence_in(document, "record"), path)
    account, _, text = record.proven["key"].partition("/")
    if record.proven["space"] != REFERENCES_SPACE or not text:
        raise ValueError("its record is not that of a reference")
    applied, height = decode(ReferenceValue, bytes.fromhex(record.proven["value_hex"])), record.proven["written_at"]
    proven = {"account": account, "reference": text, **as_json(applied), "height": height}
    evidence = {"record": record.verified_fields}
    if (block := document.get("applied_in")) and isinstance(trust, Genesis):
        header, evidence["applied_in"] = verify_saved_header(trust, block, block.get("trust_path"))
        if header.height != height:
            raise ValueError("`applied_in` is not the block that applied it")
        proven["time"] = header.time
    about = f"reference {_quoted(text)} of account {account}, applied at height {height}"
    return _matching(document, replace(record, evidence=evidence), about, proven)


def _absent_entry(absent: Fields) -> tuple[Key, Fields, str]:
    """The entry that `absent` names, its own fields, and what its absence means."""
    match absent:
        case {"kind": "account", "address": given}:
            address = read_field(Address, given)
            return account_key(address), {"address": address}, f"account {address}, which does not exist"
        case {"kind": "space", "space": str(space)}:
            return space_key(space), {"space": space}, f"space {_quoted(space)}, which does not exist"
        case {"kind": "record", "space": str(space), "key_hex": str(key_hex)}:
            key = read_field(bytes, key_hex)
            about = f"record {_quoted(text_or_none(key) or f'0x{key_hex}')} in space {_quoted(space)}"
            return record_key(space, key), {"space": space, "key_hex": key_hex}, f"{about}, which does not exist"
        case {"kind": "reference", "account": given, "reference": str(text)}:
            account = read_field(Address, given)
            about = f"reference {_quoted(text)} of account {account}, which is not recorded up to this height"
            key_of_record = record_key(REFERENCES_SPACE, reference_key(account, text))
            return key_of_record, {"account": account, "reference": text}, about
    raise Malformed("`absent` names no entry")


def check_absence(trust: Trust, document: Fields, path: Any) -> Checked:
    key, name, about = _absent_entry(document["absent"])
    value, state = _look_up(trust, document, path, key)
    if value is not None:
        raise ValueError("it reports that there is no such entry, but the proof shows one")
    proven = {"absent": {"kind": document["absent"]["kind"], **name}}
    evidence = state.evidence | ({"error": ABSENCE_ERROR} if "error" in document else {})
    return replace(state, about=about, proven=proven, evidence=evidence)


def check_pending(trust: Trust, document: Fields, path: Any) -> Checked:
    """Verifies that a transaction was pending at some nodes at a snapshot height."""
    pictures, state = _entry(trust, document, path, hashed_key(PICTURES), PicturesEntry)
    picture, id = read_field(Picture, document["picture"]), read_field(Hash, document["transaction"])
    if not pictures.certifies(picture):
        raise ValueError("the state does not certify this picture")
    reports = [Transaction.decode(read_field(bytes, text)) for text in document["reports"]]
    nodes = {page: report.node for report in picture.reports for page in report.pages}
    has_whole_id = False
    for report in reports:
        page = report.operations[0]
        if report.id not in nodes or not isinstance(page, ReportWaiting):
            raise ValueError("a report is not part of the picture")
        is_listed = id in page.from_clients or id in page.from_other_nodes
        if not is_listed and id[:PREFIX_DIGITS] not in page.from_validators:
            raise ValueError("the reports do not list the transaction")
        has_whole_id |= is_listed
    # Two transactions can have the same first bytes, so one report must have the whole id.
    if not has_whole_id:
        raise ValueError("the reports do not list the transaction")
    if len({report.id for report in reports}) < len(reports):
        raise ValueError("a report is repeated")
    evidence = {"picture": as_json(picture), "pictures": as_json(pictures), "reports": document["reports"]}
    require_fields(document, evidence)
    about = f"transaction {id}, which was pending at {len(reports)} of the nodes at height {picture.height}"
    proven = {"transaction": id, "waited_with": [nodes[report.id] for report in reports]}
    return _matching(document, replace(state, evidence=state.evidence | evidence), about, proven)
