"""Requests a block with its transactions, in pages if they are too large for one answer."""

from typing import Any

from .errors import Error
from .node import Node, api_path


def get_detailed_block(node: Node, name: int | str) -> dict[str, Any]:
    """The answer is not verified."""
    try:
        return node.get(api_path("blocks", name, details="true"))
    except Error as error:
        if error.code != "too_large":
            raise
    block = node.get(api_path("blocks", name))
    details: list[Any] = []
    try:
        while len(details) < len(block["transactions"]):
            page = node.get(api_path("blocks", block["height"], details="true", **{"from": len(details)}))
            if not page["transactions_detail"]:
                raise Error("bad_answer", "a page of the block's transactions is empty", "ask another node")
            details += page["transactions_detail"]
    except (KeyError, TypeError) as error:
        raise Error("bad_answer", "the answer is not a block", "ask another node") from error
    return block | {"transactions_detail": details}
