"""What a dishonest node can say about a payment. The conversations and the search use the same tables."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from liar import Claim, Liar, Lie, in_no_block, nothing

from tintype import Transaction
from tintype.blocks import Header, transaction_ids_hash, transactions_root
from tintype.codec import from_json

NO_SUCH_ID = "ab" * 32
HASH_DIGITS = 64
PROOF_FIELDS = ("header", "certificate", "inclusion")
CONTENT_FIELDS = ("transaction", "sender", "nonce", "operations")


def pending(_liar: Liar, payment: Transaction, _answer: Any) -> Any:
    return in_no_block(payment, "pending")


def refused(code: str, **fields: str) -> Claim:
    return lambda _liar, payment, _answer: in_no_block(payment, "failed", code) | fields


def edited(*edits: Callable[[Any], Any]) -> Claim:
    """Changes the true answer about a transaction in a block."""

    def claim(_liar: Liar, _payment: Transaction, answer: Any) -> Any:
        for edit in edits if answer and answer["height"] else ():
            answer = edit(answer)
        return answer

    return claim


def as_committed(answer: Any) -> Any:
    failure = ("help", "failure", "failed_operation")
    return {name: answer[name] for name in answer if name not in failure} | {"status": "committed", "code": None}


def as_failed(answer: Any) -> Any:
    return answer | {"status": "failed", "code": "insufficient_balance", "failure": "insufficient_balance"}


def in_next_block(answer: Any) -> Any:
    return answer | {"height": answer["height"] + 1}


def with_inclusion(answer: Any, **fields: object) -> Any:
    return answer | {"inclusion": answer["inclusion"] | fields} if "inclusion" in answer else answer


def with_outcome_to_match(answer: Any) -> Any:
    return with_inclusion(answer, outcome=answer["code"] or "applied")


def without_proof(answer: Any) -> Any:
    return {name: answer[name] for name in answer if name not in PROOF_FIELDS}


def with_false_path(answer: Any) -> Any:
    """The only transaction of a block has an empty path, which becomes too long."""
    return with_inclusion(answer, path=NO_SUCH_ID + answer.get("inclusion", {}).get("path", "")[HASH_DIGITS:])


def with_short_path(answer: Any) -> Any:
    """An empty path is too short for a block of two."""
    path = answer.get("inclusion", {}).get("path")
    return with_inclusion(answer, path=path[:-HASH_DIGITS]) if path else with_inclusion(answer, count=2)


def with_forged_header(answer: Any) -> Any:
    """Everything agrees with the claim, except the validators' signatures."""
    if "header" not in answer:
        return answer
    ids, outcome = [answer["id"]], answer["code"] or "applied"
    roots = {"transaction_ids": transaction_ids_hash(ids), "transactions_root": transactions_root(ids, [outcome])}
    header = answer["header"] | roots
    hash = from_json(Header, header).hash
    proof = {"header": header, "certificate": answer["certificate"] | {"block": hash}}
    return with_inclusion(answer | proof | {"block_hash": hash, "index": 0}, index=0, count=1, outcome=outcome, path="")


def decoy(name: str) -> Claim:
    """Another transaction and its proof, with the payment's account and nonce in the fields that no proof covers."""

    def claim(liar: Liar, payment: Transaction, _answer: Any) -> Any:
        found = liar.proof_of(liar.decoys[name])
        return found and found | {"sender": payment.sender, "nonce": payment.nonce}

    return claim


def in_place_of_decoy(liar: Liar, payment: Transaction, _answer: Any) -> Any:
    """The payment's id in the true proof of an earlier transaction."""
    id = liar.decoys["earlier nonce"]
    found = liar.proof_of(id) or liar.get(f"/v1/transactions/{id}")
    return {name: found[name] for name in found if name not in CONTENT_FIELDS} | {"id": payment.id}


def under_false_id(_liar: Liar, _payment: Transaction, answer: Any) -> Any:
    return answer and answer | {"id": NO_SUCH_ID}


def invented_rival(_liar: Liar, payment: Transaction, answer: Any) -> Any:
    """The payment's own proof, for a transaction with its account and nonce that no block has."""
    rival = replace(payment, last_valid=payment.last_valid + 1)
    return answer and answer | {"id": rival.id, "transaction": rival.encoded.hex()}


def rival_in_forged_block(liar: Liar, payment: Transaction, answer: Any) -> Any:
    return answer and with_forged_header(invented_rival(liar, payment, answer))


def about_the_outcome(*edits: Callable[[Any], Any], serves_blocks: bool = True) -> Lie:
    return Lie(edited(*edits), edited(*edits), serves_blocks=serves_blocks)


STALE = refused("stale_nonce", replaced_by=NO_SUCH_ID)
ABOUT_THE_NONCE = {
    "stale_nonce": refused("stale_nonce"),
    "stale_nonce with a false replaced_by": STALE,
    "nonce_taken": refused("nonce_taken"),
    "future_nonce": refused("future_nonce"),
    "expired": refused("expired"),
}

# A sender can still get the proof of its payment from such a node.
WITH_A_PROOF = {f"{name}, but the nonce shows the payment": Lie(claim) for name, claim in ABOUT_THE_NONCE.items()}

# The payment succeeds, and the node gives no valid proof of it.
ABOUT_A_SUCCESS = {name: Lie(claim, nothing) for name, claim in ABOUT_THE_NONCE.items()} | {
    "stale_nonce, and a rival that no block has": Lie(STALE, invented_rival),
    "stale_nonce, and a rival in a forged block": Lie(STALE, rival_in_forged_block),
    "stale_nonce, and the payment under a false id": Lie(STALE, under_false_id),
    "pending for ever": Lie(pending, nothing),
    "called failed": about_the_outcome(as_failed),
    "called failed, also in its path": about_the_outcome(as_failed, with_outcome_to_match),
    "a false height": about_the_outcome(in_next_block),
    "a missing path": about_the_outcome(without_proof, serves_blocks=False),
    "a false path": about_the_outcome(with_false_path, serves_blocks=False),
    "a shortened path": about_the_outcome(with_short_path, serves_blocks=False),
}

# The payment fails in its block.
ABOUT_A_FAILURE = {
    "called committed": about_the_outcome(as_committed),
    "called committed, also in its path": about_the_outcome(as_committed, with_outcome_to_match),
    "called committed without a path": about_the_outcome(as_committed, without_proof),
    "called committed in a forged block": about_the_outcome(as_committed, with_forged_header),
}

# The node withholds the payment until it is released.
ABOUT_A_WITHHELD_ONE = {
    f"{name} for a withheld payment": Lie(ABOUT_THE_NONCE[name], nothing, passes_on=False)
    for name in ("stale_nonce with a false replaced_by", "expired")
}

# These need the decoys that they name.
WITH_DECOYS = {
    "stale_nonce, and another account's transaction": Lie(STALE, decoy("other account")),
    "stale_nonce, and an earlier nonce's transaction": Lie(STALE, decoy("earlier nonce")),
    "stale_nonce, and what the key signed for another account": Lie(STALE, decoy("same key")),
    "withheld, and called committed with another's proof": Lie(in_place_of_decoy, nothing, passes_on=False),
}
