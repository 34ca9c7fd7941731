"""Verifies a saved answer offline, like `tintype verify answer` (`docs/internals/formats.md`, "Saved proof").

The check for each kind of answer returns the fields that it has verified, decoded from the proof and
never copied from the file. Whatever else the file contains is reported as not proven.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import saved_block, saved_state
from .errors import Error, NotVerifiedError
from .genesis import Genesis
from .inputs import wrong_type
from .light import Checkpoint, Unproven, UnsupportedProtocol
from .saved_fields import Checked, Fields, parse_answer, unreadable
from .trust_path import Malformed, Trust

OLD_KEYS_ASSUMPTION = (
    "no keys with a third of the voting power, at any height since the genesis, have signed a false chain, even "
    "after they were retired. To do without this assumption, trust the hash of this block from a source that you trust"
)

# The check for each kind of answer, by the field that only this kind has.
CHECKS: dict[str, Callable[[Trust, Fields, Any], Checked]] = {
    "operations": saved_block.check_transaction,
    "transactions": saved_block.check_block,
    "balance": saved_state.check_account,
    "key_hex": saved_state.check_record,
    "owner": saved_state.check_space,
    "operations_hash": saved_state.check_reference,
    "absent": saved_state.check_absence,
    "validators": saved_state.check_validators,
    "parameters": saved_state.check_parameters,
    "waited_with": saved_state.check_pending,
}


@dataclass(frozen=True, kw_only=True)
class VerifiedAnswer:
    """What a saved proof shows. It has the fields of `tintype verify answer --json`."""

    about: str
    height: int
    state_root: str
    block_hash: str | None
    """`None` for the genesis state, like `time`."""
    time: int | None
    verified: bool
    proven: dict[str, Any]
    """What the proof covers, as JSON. Rely only on this, and not on the file."""
    not_proven: tuple[str, ...]
    """The fields of the file that no proof covers."""
    assumption: str | None
    """What must be true of old keys. `None` if the result rests on no signature."""


def verify_answer(text: str | bytes, trust: Genesis | Checkpoint) -> VerifiedAnswer:
    """Verifies what `Client.save_proof` or `tintype query --proof --json` wrote, without any node.

    Read the facts from the result's `proven`, and check that they are about what you asked.

    A `Checkpoint` must be the answer's own block. Raises `NotVerifiedError` with the code
    `verification_failed` if the answer is false, and with `unverified` if its proof is incomplete or
    needs another genesis. A text that is no saved proof raises `Error` with `bad_answer`.
    """
    if not isinstance(trust, Genesis | Checkpoint):
        raise wrong_type(
            "`trust`", "Genesis or Checkpoint", trust, "use `Genesis.load(path)` or `Checkpoint.parse(text)`"
        )
    if not isinstance(text, str | bytes):
        raise wrong_type("the saved proof", "str or bytes", text, "pass the content of the file")
    document = parse_answer(text)
    checked = _check(trust, document)
    header = checked.header
    return VerifiedAnswer(
        about=checked.about,
        height=checked.height,
        state_root=checked.state_root,
        block_hash=header.hash if header else None,
        time=header.time if header else None,
        verified=True,
        proven=checked.proven,
        not_proven=checked.unproven_fields(document),
        assumption=OLD_KEYS_ASSUMPTION if header and isinstance(trust, Genesis) else None,
    )


def only_proven(document: Fields, genesis: Genesis) -> str:
    """Verifies a node's answer, and returns the text of a file with its verified fields alone."""
    checked = _check(genesis, document)
    fields: Fields = checked.verified_fields | {"trust_path": checked.trust_path}
    for part in (fields, fields.get("record", {})):
        part.pop("node_says", None)
    return json.dumps(fields)


def _check(trust: Trust, document: Fields) -> Checked:
    # A forged payment must not pass because the file also contains a true block.
    kinds = [field for field in CHECKS if field in document]
    if len(kinds) > 1:
        raise unreadable("it mixes several types of answer")
    if not kinds and not {"status", "id"} <= document.keys():
        raise unreadable("unknown type of answer")
    try:
        return CHECKS[kinds[0] if kinds else "operations"](trust, document, document.get("trust_path"))
    except Malformed as error:
        raise unreadable(str(error)) from None
    except (AttributeError, LookupError, TypeError, UnicodeError):
        raise unreadable("a field is missing or malformed") from None
    except ValueError as error:
        raise _explained(error, document, trust) from error


def _explained(error: ValueError, document: Fields, trust: Trust) -> Error:
    """Tells a false answer from an incomplete one, and from one that needs another genesis."""
    needed = _chain_of(document)
    if isinstance(trust, Genesis) and needed not in (None, trust.chain_id):
        message = (
            f"cannot verify the answer: it needs the genesis of chain {needed}, not that of chain {trust.chain_id[:12]}"
        )
        help = "use the genesis.json that was in use when the answer was saved; each restore makes a new one"
        return NotVerifiedError("unverified", message, help, {"needed_chain_id": needed})
    if isinstance(error, UnsupportedProtocol):
        return NotVerifiedError("unverified", str(error), error.help, {"protocol": error.version})
    if isinstance(error, Unproven):
        help = "the proof is incomplete, so the answer may be true or false; save it again"
        return NotVerifiedError("unverified", f"cannot verify the answer: {error}", help)
    return NotVerifiedError("verification_failed", f"the answer is invalid: {error}", "do not rely on this file")


def _chain_of(document: Fields) -> str | None:
    """The chain whose genesis the answer claims to need."""
    match document.get("trust_path"), document.get("block") or document.get("record") or document:
        case ({"chain_id": str(chain)}, {"header": dict()}) | (_, {"header": {"chain": str(chain)}}):
            return chain[:64]
    return None
