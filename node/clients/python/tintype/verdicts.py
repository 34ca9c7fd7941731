"""Gives transactions to one node, and accepts only its well-formed verdict on each."""

from .answers import TransactionStatus
from .codec import encode_as
from .errors import Error, error_from
from .node import Node, api_path
from .proof_checker import Document, read_unproven
from .transactions import Transaction

# Below the 1 MiB that nginx passes on by default.
BODY_BYTES_MAX = 900 << 10
SUBMIT_SECONDS = 5.0
# A transaction with one of these errors can be in no block, whatever the state is.
INVALID = {"malformed", "invalid_signature", "operation_count", "out_of_bounds", "too_large", "report_not_alone"}


def submit(node: Node, transactions: list[Transaction]) -> list[TransactionStatus]:
    """Sends transactions to one node, and returns their statuses. Sends fewer if they would be too large for one
    request."""
    size = 0
    encoded: list[bytes] = []
    for transaction in transactions:
        size += len(transaction.encoded)
        if encoded and size > BODY_BYTES_MAX:
            break
        encoded.append(transaction.encoded)
    status, answers = node.request(api_path("transactions"), encode_as(tuple[bytes, ...], encoded), SUBMIT_SECONDS)
    if status >= 300 or not isinstance(answers, list) or len(answers) != len(encoded):
        raise error_from(answers, status)
    return [read_verdict(node, answer, sent) for answer, sent in zip(answers, transactions, strict=False)]


def read_verdict(node: Node, answer: Document, transaction: Transaction) -> TransactionStatus:
    """Reads what a node says about a transaction. Raises `Error` if it says anything else."""
    status = read_unproven(TransactionStatus, answer)
    # A node knows no id of bytes that it cannot decode.
    is_undecoded = status.id is None and status.height is None and status.code in INVALID
    is_well_formed = {
        "committed": status.height is not None and status.code is None,
        "failed": status.code is not None,
        "pending": status.height is None,
        "unknown": status.height is None,
    }.get(status.status, False)
    if not is_well_formed or not (status.id == transaction.id or is_undecoded):
        raise Error("bad_answer", f"{node.url} gave no verdict on transaction {transaction.id}")
    return status
