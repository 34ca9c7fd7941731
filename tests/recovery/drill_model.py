"""The rules of protocols 6 to 9 for the drill's transactions, written without the program's code."""

from dataclasses import dataclass, field, replace

from tintype import Approve, CreateSpace, Delete, Operation, Put, TakeSnapshot, Transaction, Transfer

SPACE = "drill"
BALANCE = 1_000_000_000
ENTRY_DEPOSIT = 1


@dataclass(frozen=True)
class Entry:
    value: str
    version: int
    writer: str
    written_at: int
    deposit: int


@dataclass
class Model:
    """Accounts of the genesis, and one space in which all of them may write and can pay deposits."""

    balances: dict[str, int]
    nonces: dict[str, int]
    records: dict[str, Entry] = field(default_factory=dict)
    changes: int = 0

    def execute(self, transaction: Transaction, height: int) -> str:
        """Returns the outcome code. A transaction that fails uses its nonce, and changes nothing else."""
        sender = transaction.sender
        assert transaction.nonce == self.nonces[sender], (
            f"doubled or out of order: {transaction.id} has nonce {transaction.nonce}, not {self.nonces[sender]}"
        )
        self.nonces[sender] += 1
        draft = replace(self, balances=dict(self.balances), records=dict(self.records))
        for operation in transaction.operations:
            if failure := draft._apply(sender, operation, height):
                return failure
        self.balances, self.records, self.changes = draft.balances, draft.records, draft.changes
        return "applied"

    def _apply(self, sender: str, operation: Operation, height: int) -> str | None:
        match operation:
            case Transfer(to, amount):
                if amount > self.balances[sender]:
                    return "insufficient_balance"
                self.balances[sender] -= amount
                self.balances[to] += amount
            case CreateSpace():
                self.balances[sender] -= ENTRY_DEPOSIT
            case Put() | Delete():
                return self._change(sender, operation, height)
            case _:
                assert isinstance(operation, Approve | TakeSnapshot), f"the model lacks {operation}"
        return None

    def _change(self, sender: str, operation: Put | Delete, height: int) -> str | None:
        key = operation.key.decode()
        before = self.records.pop(key, None)
        if operation.if_version not in (None, before.version if before else 0):
            return "version_mismatch"
        self.changes += 1
        if before:
            self.balances[before.writer] += before.deposit
        if isinstance(operation, Delete):
            return None if before else "record_not_found"
        deposit = ENTRY_DEPOSIT * max(1, (len(operation.value) + 1023) // 1024)
        self.balances[sender] -= deposit
        self.records[key] = Entry(operation.value.decode(), self.changes, sender, height, deposit)
        return None
