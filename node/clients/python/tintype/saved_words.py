"""Holds the unproven fields of a saved transaction against what is proven.

Files of earlier releases and answers of the HTTP API repeat words of the node, such as `movements`. A reader may look
at these, so they must not contradict the proof (`docs/internals/formats.md`, "Files of earlier releases").
"""

from typing import Any

from .blocks import PROTOCOL_VERSION
from .meaning import Call, action_of
from .operations import ActAs, Transfer
from .programs import program_address
from .saved_fields import Fields
from .transactions import Transaction


def check_words(
    saved: Fields, transaction: Transaction, is_applied: bool, receipt: Fields | None, protocol: int, is_known: bool
) -> None:
    """Raises `ValueError` for a field that cannot be true. `is_known` says whether all operations are recognized."""
    message, failed_operation, fee = saved.get("message"), saved.get("failed_operation"), saved.get("fee")
    if message is not None and (message == "applied") != is_applied:
        _require("message", bool(receipt and receipt["error"] and receipt["error"]["message"] == message))
    if failed_operation is not None:
        is_position = _is_amount(failed_operation) and failed_operation < len(transaction.operations)
        _require("failed_operation", is_position and not is_applied)
    if fee is not None and receipt:
        _require("fee", _is_amount(fee) and fee == receipt["fee"])
    if (movements := saved.get("movements")) is None:
        return
    _require("movements", isinstance(movements, list) and all(map(_is_movement, movements)))
    fees = [one for one in movements if one["kind"] == "fee"]
    _require("movements", len(fees) <= 1 and all(one.get("from") == transaction.sender for one in fees))
    paid_fee = sum(one["amount"] for one in fees)
    _require("movements", not receipt or paid_fee == receipt["fee"])
    _require("fee", fee is None or (_is_amount(fee) and fee == paid_fee))
    transfers = [(one.get("from"), one.get("to"), one["amount"]) for one in movements if one["kind"] == "transfer"]
    _require("movements", not is_known or transfers == (_payments(transaction) if is_applied else []))
    _require("movements", all(_is_possible(one, is_applied, receipt, protocol) for one in movements))


def _payments(transaction: Transaction) -> list[tuple[str, str, int]]:
    payer, payments = transaction.sender, []
    for operation in transaction.operations:
        match action_of(operation) or operation:
            case ActAs(account):
                payer = account
            case Transfer(to, amount) if amount > 0:
                payments.append((payer, to, amount))
            case Call(program, amount=amount) if amount > 0:
                payments.append((payer, program_address(program), amount))
    return payments


def _is_possible(movement: Fields, is_applied: bool, receipt: Fields | None, protocol: int) -> bool:
    payer, payee = movement.get("from"), movement.get("to")
    match movement["kind"]:
        case "transfer" | "fee":
            return True
        case "deposit":
            return is_applied and payee is None
        case "refund":
            return is_applied and payer is None
        case "payout":
            calls = receipt["calls"] if receipt else ()
            return any(program_address(call["program"]) == payer and payee in call["paid"] for call in calls)
    return protocol > PROTOCOL_VERSION


def _is_movement(movement: Any) -> bool:
    return isinstance(movement, dict) and isinstance(movement.get("kind"), str) and _is_amount(movement.get("amount"))


def _is_amount(value: Any) -> bool:
    return type(value) is int and 0 <= value < 1 << 64


def _require(field: str, is_possible: bool) -> None:
    if not is_possible:
        raise ValueError(f"its field `{field}` does not match its proof")
