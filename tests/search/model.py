"""The rules of protocols 5 to 11, as docs/internals/formats-recovery.md and docs/guide/programs.md give them.

It knows one program, `vault/`. The only figure that it takes from the product is a call's fuel.
"""

import json
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from tintype import (
    Approve,
    ChangeParameters,
    ChangeValidator,
    CreateSpace,
    Delete,
    Operation,
    Put,
    SetWriters,
    TakeSnapshot,
    Transaction,
    Transfer,
    address_of,
    call_of,
    program_address,
)

FUEL_MAX = 10_000_000
CODE_PART_BYTES = 64 * 1024
PROGRAM_FAILED = "unsound_change"


class Failure(Exception):
    """An operation has failed with this outcome code."""


@dataclass(frozen=True)
class Record:
    value: bytes
    version: int
    writer: str
    written_at: int
    deposit: int


@dataclass(frozen=True)
class Space:
    owner: str
    writers: tuple[str, ...]
    changes: int = 0


@dataclass(frozen=True)
class Settings:
    """What validators can change. A change applies from the next block on."""

    entry_deposit: int
    operations_max: int
    per_kib: int = 0
    per_million_fuel: int = 0
    collector: str = ""
    has_unit: bool = False


@dataclass(frozen=True)
class Access:
    """Who may connect, and who signs. A restore that goes back keeps the newest that its sources have."""

    is_private: bool = False
    members: frozenset[str] = frozenset()
    # The public key of each account whose first key has been replaced.
    keys: dict[str, str] = field(default_factory=dict)

    def after(self, change: Any) -> Access:
        match change:
            case {"add_member": key}:
                return replace(self, members=self.members | {key})
            case {"remove_member": key}:
                return replace(self, members=self.members - {key})
        return replace(self, is_private=change == "private")


class Movement(NamedTuple):
    kind: str
    sender: str | None
    recipient: str | None
    amount: int

    def change_of(self, account: str) -> int:
        return self.amount * ((self.recipient == account) - (self.sender == account))


@dataclass
class Effect:
    outcome: str = "applied"
    movements: tuple[Movement, ...] = ()
    results: list[int] = field(default_factory=list)
    events: list[int] = field(default_factory=list)
    # The accounts, spaces and records in whose histories the transaction belongs.
    subjects: set[str | tuple[str, bytes]] = field(default_factory=set)
    # The programs whose failed calls it is among.
    failed_at: set[str] = field(default_factory=set)


def reserved(*words: str) -> Put:
    return Put("", "/".join(words).encode(), b"")


def words_of(operation: Operation) -> list[str]:
    """The parts of a reserved key. Other operations have none."""
    return operation.key.decode().split("/") if isinstance(operation, Put) and not operation.space else []


def own_operations(transaction: Transaction) -> tuple[Operation, ...]:
    """Without the one with which a new key names its account."""
    return transaction.operations[:-1] if transaction.signs_for else transaction.operations


def note(kind: str, text: str) -> Put:
    """A memo or a reference."""
    return Put("", kind.encode(), text.encode())


def text_of(kind: str, operations: tuple[Operation, ...]) -> str | None:
    return next((one.value.decode() for one in operations if isinstance(one, Put) and words_of(one) == [kind]), None)


def memos_of(operations: tuple[Operation, ...]) -> list[str | None]:
    """One for each movement of the kind `transfer`."""
    amounts = (getattr(call_of(one) or one, "amount", 0) for one in operations)
    return [text_of("memo", operations[at + 1 : at + 2]) for at, amount in enumerate(amounts) if amount]


def programs_of(operations: tuple[Operation, ...]) -> set[str]:
    return {words[1] for words in map(words_of, operations) if words and words[0] in ("deploy", "call", "renounce")}


def uses_programs(operations: tuple[Operation, ...]) -> bool:
    return bool(programs_of(operations))


def is_approval(operation: Operation) -> bool:
    is_reserved = words_of(operation) in (["fees"], ["validator"], ["network"], ["unit"])
    return is_reserved or isinstance(operation, Approve | TakeSnapshot)


@dataclass
class Model:
    protocol: int
    settings: Settings
    approved: Settings
    height: int = 0
    balances: dict[str, int] = field(default_factory=dict)
    nonces: dict[str, int] = field(default_factory=dict)
    spaces: dict[str, Space] = field(default_factory=dict)
    records: dict[tuple[str, bytes], Record] = field(default_factory=dict)
    # The owner of each program, and who has paid which deposit for each part of its code.
    programs: dict[str, tuple[str | None, tuple[tuple[str, int], ...]]] = field(default_factory=dict)
    # The powers at this height, the next, and the one after.
    validators: tuple[dict[str, int], ...] = ()
    approvals: dict[Operation, frozenset[str]] = field(default_factory=dict)
    access: Access = field(default_factory=Access)
    # The transaction and the height of each account's references.
    references: dict[tuple[str, str], tuple[str, int]] = field(default_factory=dict)
    # Those of the last transaction.
    movements: tuple[Movement, ...] = ()

    @classmethod
    def first(cls, genesis: Any) -> Model:
        settings = Settings(genesis["parameters"]["entry_deposit"], genesis["parameters"]["operations_max"])
        access = Access("members" in genesis, frozenset(genesis.get("members", ())))
        return cls(genesis["protocol_version"], settings, settings, access=access).continued_by(genesis)

    def continued_by(self, genesis: Any) -> Model:
        """The state with the validators and the further balances of a genesis."""
        model = self.copy()
        powers = {address_of(one["public_key"]): one["power"] for one in genesis["validators"]}
        model.validators = (powers,) * 3
        for address in powers:
            model._credit(address, 0)
        for account in genesis["accounts"]:
            model._credit(account["address"], account["balance"])
        return model

    def copy(self) -> Model:
        tables: dict[str, Any] = {name: dict(value) for name, value in vars(self).items() if isinstance(value, dict)}
        return replace(self, **tables)

    def next_block(self, protocol: int) -> Model:
        sets = (*self.validators[1:], self.validators[2])
        return replace(self.copy(), height=self.height + 1, protocol=protocol, settings=self.approved, validators=sets)

    def fee(self, transaction: Transaction, fuel: int = FUEL_MAX) -> int:
        if transaction.sender in self.validators[0] and all(map(is_approval, transaction.operations)):
            return 0
        fuel *= uses_programs(transaction.operations)
        for_bytes = -(-len(transaction.encoded) * self.settings.per_kib // 1024)
        return for_bytes - (-fuel * self.settings.per_million_fuel // 1_000_000)

    def can_pay(self, transaction: Transaction) -> bool:
        return self.balances.get(transaction.sender, -1) >= self.fee(transaction)

    def signs_for(self, public_key: str, account: str) -> bool:
        replaced = self.access.keys.get(account)
        return public_key == replaced if replaced else address_of(public_key) == account

    def has_right_key(self, transaction: Transaction) -> bool:
        return self.signs_for(transaction.public_key, transaction.sender)

    def is_peer(self, public_key: str) -> bool:
        """Whether a node with this key may connect once the chain is private."""
        return public_key in self.access.members or any(address_of(public_key) in one for one in self.validators[1:])

    def is_dead(self, transaction: Transaction) -> bool:
        """Whether neither this block nor a later one can have the transaction. The search brings no key back."""
        is_used = transaction.nonce < self.nonces.get(transaction.sender, 0)
        return is_used or transaction.last_valid < self.height or not self.has_right_key(transaction)

    def admits(self, transaction: Transaction) -> bool:
        is_next = transaction.nonce == self.nonces.get(transaction.sender, 0)
        return is_next and not self.is_dead(transaction) and self.can_pay(transaction)

    def execute(self, transaction: Transaction, fuel: int) -> Effect:
        """A transaction that fails uses its nonce and pays its fee, and changes nothing else."""
        sender, prepaid, fee = transaction.sender, self.fee(transaction), self.fee(transaction, fuel)
        self.nonces[sender], self.movements = transaction.nonce + 1, ()
        self.balances[sender] -= prepaid
        draft, effect = self.copy(), Effect(subjects={sender})
        try:
            if reference := text_of("reference", transaction.operations):
                require((sender, reference) not in self.references, "already_approved")
                draft.references[sender, reference] = (transaction.id, self.height)
            for operation in own_operations(transaction):
                draft._apply(sender, operation, effect)
            vars(self).update(vars(draft))
        except Failure as failure:
            effect = Effect(str(failure), subjects={sender}, failed_at=programs_of(transaction.operations))
        self.balances[sender] += prepaid
        self._move("fee", sender, self.settings.collector, fee)
        effect.movements = self.movements
        return effect

    def total(self, program: str) -> int:
        record = self.records.get((program, b"total"))
        return int(record.value) if record else 0

    def _apply(self, sender: str, operation: Operation, effect: Effect) -> None:
        match operation:
            case TakeSnapshot() | Put("", b"memo"):
                pass
            case Put("", b"reference"):
                self._take_deposit(sender, self.settings.entry_deposit)
            case _ if is_approval(operation):
                self._approve(sender, operation)
            case Transfer(to, amount):
                self._transfer(sender, to, amount)
                effect.subjects.add(to)
            case CreateSpace(name, writers):
                self._create_space(sender, name, Space(sender, tuple(sorted(set(writers)))))
                effect.subjects.add(name)
            case SetWriters(name, writers):
                require(name in self.spaces, "space_not_found")
                require(self.spaces[name].owner == sender, "not_the_owner")
                self.spaces[name] = replace(self.spaces[name], writers=tuple(sorted(set(writers))))
                effect.subjects.add(name)
            case Put("", _, value) if uses_programs((operation,)):
                self._use_program(sender, words_of(operation), value, effect)
            case Put(""):
                self._hand_over(sender, words_of(operation), effect)
            case Put(name, key) | Delete(name, key):
                require(name in self.spaces, "space_not_found")
                require(sender in (self.spaces[name].owner, *self.spaces[name].writers), "not_a_writer")
                before = self.records.get((name, key))
                require(operation.if_version in (None, before.version if before else 0), "version_mismatch")
                self._write(sender, name, key, operation.value if isinstance(operation, Put) else None, effect)
            case _:
                raise AssertionError(f"the model lacks {operation}")

    def _credit(self, address: str, amount: int) -> None:
        self.balances[address] = self.balances.get(address, 0) + amount

    def _move(self, kind: str, sender: str | None, recipient: str | None, amount: int) -> None:
        if amount:
            self.movements += (Movement(kind, sender, recipient, amount),)
            if sender:
                self._credit(sender, -amount)
            if recipient:
                self._credit(recipient, amount)

    def _take_deposit(self, payer: str, amount: int) -> None:
        require(amount <= self.balances[payer], "insufficient_for_deposit")
        self._move("deposit", payer, None, amount)

    def _replace_deposit(self, writer: str, deposit: int, before: Record | None) -> None:
        """Whoever replaces their own record pays, or gets back, only the difference."""
        kept = min(deposit, before.deposit) if before and before.writer == writer else 0
        self._take_deposit(writer, deposit - kept)
        if before:
            self._move("refund", None, before.writer, before.deposit - kept)

    def _transfer(self, sender: str, to: str, amount: int, kind: str = "transfer") -> None:
        require(amount <= self.balances[sender], "insufficient_balance")
        deposit = self.settings.entry_deposit * (to not in self.balances)
        self._credit(to, 0)
        self._move(kind, sender, to, amount)
        self._take_deposit(sender, deposit)

    def _create_space(self, payer: str, name: str, space: Space) -> None:
        require(name not in self.spaces, "space_exists")
        self._take_deposit(payer, self.settings.entry_deposit)
        self.spaces[name] = space

    def _deposit_for(self, value: bytes) -> int:
        return self.settings.entry_deposit * (max(1, -(-len(value) // 1024)) if self.protocol >= 6 else 1)

    def _write(self, writer: str, name: str, key: bytes, value: bytes | None, effect: Effect) -> None:
        space = self.spaces[name] = replace(self.spaces[name], changes=self.spaces[name].changes + 1)
        before = self.records.pop((name, key), None)
        require(value is not None or before is not None, "record_not_found")
        if value is None:
            self._replace_deposit(writer, 0, before)
        else:
            keeps = self.protocol < 6 and before and before.writer == writer
            deposit = before.deposit if before and keeps else self._deposit_for(value)
            self._replace_deposit(writer, deposit, before)
            self.records[name, key] = Record(value, space.changes, writer, self.height, deposit)
        effect.subjects |= {name, (name, key)}

    def _use_program(self, sender: str, words: list[str], value: bytes, effect: Effect) -> None:
        action, name, *rest = words
        address = program_address(name)
        effect.subjects.add(name)
        if action == "deploy" and name not in self.programs:
            self._transfer(sender, address, 0)
            self._create_space(sender, name, Space(address, ()))
            self.programs[name] = (sender, ())
        require(name in self.programs, PROGRAM_FAILED)
        if action == "call":
            self._transfer(sender, address, int(rest[1]))
            effect.results.append(self._run(sender, name, rest[0], json.loads(value or "null"), effect))
            return
        owner, held = self.programs[name]
        require(owner == sender, PROGRAM_FAILED)
        if action == "deploy":
            for payer, deposit in held:
                self._move("refund", None, payer, deposit)
            starts = range(0, len(value), CODE_PART_BYTES)
            held = tuple((sender, self._deposit_for(value[at : at + CODE_PART_BYTES])) for at in starts)
            for payer, deposit in held:
                self._take_deposit(payer, deposit)
        self._write_program(sender, name)
        self.programs[name] = (sender if action == "deploy" else None, held)

    def _write_program(self, sender: str, name: str) -> None:
        """One more record has the owner and the hash of the code."""
        key, deposit = (f"program/{program_address(name)}", b"program"), self._deposit_for(b"")
        self._replace_deposit(sender, deposit, self.records.get(key))
        self.records[key] = Record(b"", 1, sender, self.height, deposit)

    def _hand_over(self, sender: str, words: list[str], effect: Effect) -> None:
        match words:
            case ["key", public_key]:
                self.access = replace(self.access, keys=self.access.keys | {sender: public_key})
                return
            case ["space-owner", owner, name]:
                require(name in self.spaces, "space_not_found")
                require(self.spaces[name].owner == sender, "not_the_owner")
                self._transfer(sender, owner, 0)
                self.spaces[name] = replace(self.spaces[name], owner=owner)
            case ["program-owner", owner, name]:
                require(name in self.programs, "space_not_found")
                require(self.programs[name][0] == sender, "not_the_owner")
                self._transfer(sender, owner, 0)
                self._write_program(sender, name)
                self.programs[name] = (owner, self.programs[name][1])
            case _:
                raise AssertionError(f"the model lacks {words}")
        effect.subjects |= {name, owner}

    def _run(self, caller: str, name: str, method: str, arguments: Any, effect: Effect) -> int:
        address = program_address(name)
        if method == "count":
            keys = (number.to_bytes(4, "big") for number in range(arguments["from"], arguments["to"]))
            return sum((arguments["space"], key) in self.records for key in keys)
        if method == "add":
            total = self.total(name) + arguments["by"]
            require(-(2**127) <= total < 2**127, PROGRAM_FAILED)
            self._write(caller, name, b"total", str(total).encode(), effect)
            effect.events.append(total)
        elif method == "pay":
            require(arguments["amount"] <= self.balances[address], PROGRAM_FAILED)
            self._transfer(caller, arguments["to"], 0)
            self._transfer(address, arguments["to"], arguments["amount"], "payout")
            effect.subjects.add(arguments["to"])
            return self.balances[address]
        else:
            require(method == "total", PROGRAM_FAILED)
        return self.total(name)

    def _approve(self, sender: str, operation: Operation) -> None:
        voters = self.validators[0]
        require(sender in voters, "not_a_validator")
        settings, powers, access = self.approved, dict(self.validators[2]), self.access
        match operation:
            case Approve(ChangeParameters(parameters)):
                settings = replace(settings, entry_deposit=parameters.entry_deposit)
                settings = replace(settings, operations_max=parameters.operations_max)
            case Approve(ChangeValidator(public_key, power)):
                powers[address_of(public_key)] = power
            case Put(key=b"fees", value=value):
                settings = replace(settings, **json.loads(value))
            case Put(key=b"unit"):
                settings = replace(settings, has_unit=True)
            case Put(key=b"network", value=value):
                access = access.after(json.loads(value))
            case Put(value=value):
                change = json.loads(value)
                powers[address_of(change["public_key"])] = change["power"]
        powers = {address: power for address, power in powers.items() if power}
        require((settings, powers, access) != (self.approved, self.validators[2], self.access), "unsound_change")
        require(sender not in self.approvals.get(operation, ()), "already_approved")
        signers = self.approvals[operation] = self.approvals.get(operation, frozenset()) | {sender}
        if 3 * sum(voters.get(signer, 0) for signer in signers) > 2 * sum(voters.values()):
            del self.approvals[operation]
            self.approved, self.validators, self.access = settings, (*self.validators[:2], powers), access
            for address in (*powers, *([settings.collector] if settings.per_kib or settings.per_million_fuel else [])):
                self._credit(address, 0)


def require(condition: bool, otherwise: str) -> None:
    if not condition:
        raise Failure(otherwise)
