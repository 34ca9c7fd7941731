"""The operations of a transaction, in the forms that blocks have."""

from dataclasses import dataclass

from .codec import U32, U64, Address, Choice, Hash, IdPrefix, PublicKey


@dataclass(frozen=True)
class Parameters:
    """The limits of a chain."""

    block_bytes_max: U64
    transaction_bytes_max: U64
    operations_max: U32
    key_bytes_max: U32
    value_bytes_max: U32
    entries_per_account_max: U64
    chunk_bytes_max: U64
    snapshot_interval: U64
    entry_deposit: U64
    """The deposit for an entry of the state. From protocol 6 on, a record costs this for each started KiB of its value,
    and at least once."""


class Proposal(Choice):
    """A change to the chain that validators can approve."""


@dataclass(frozen=True)
class ChangeValidator(Proposal):
    """Adds a validator or changes its power. Power 0 removes it."""

    public_key: PublicKey
    power: U64


@dataclass(frozen=True)
class ChangeParameters(Proposal):
    parameters: Parameters


class Operation(Choice):
    """A change to the state. A transaction applies either all of its operations or none."""


@dataclass(frozen=True)
class Transfer(Operation):
    """Transfers an amount. The receiver's account is created if it does not exist."""

    to: Address
    amount: U64


@dataclass(frozen=True)
class CreateSpace(Operation):
    """Creates a space for records. The sender becomes its owner, and the accounts in `writers` may write, too."""

    space: str
    writers: tuple[Address, ...] = ()


@dataclass(frozen=True)
class SetWriters(Operation):
    """Replaces the writers of a space. Only its owner may do this."""

    space: str
    writers: tuple[Address, ...]


@dataclass(frozen=True)
class Put(Operation):
    """Writes a record. With `if_version`, this fails unless the record has this version; version 0 means that there is
    no record.

    A put with an empty `space` writes no record: `action_of` says what it does.
    """

    space: str
    key: bytes
    value: bytes
    if_version: U64 | None = None


@dataclass(frozen=True)
class Delete(Operation):
    """Deletes a record. With `if_version`, this fails unless the record has this version."""

    space: str
    key: bytes
    if_version: U64 | None = None


@dataclass(frozen=True)
class Approve(Operation):
    """Approves a change to the chain, as a validator."""

    proposal: Proposal


@dataclass(frozen=True)
class ReportWaiting(Operation):
    """One page of a node's report of waiting transactions. Nodes send these by themselves."""

    height: U64
    page: U32
    is_last: bool
    from_clients: tuple[Hash, ...]
    from_other_nodes: tuple[Hash, ...]
    from_validators: tuple[IdPrefix, ...]


@dataclass(frozen=True)
class TakeSnapshot(Operation):
    """Asks all nodes to take a snapshot."""


@dataclass(frozen=True)
class ActAs(Operation):
    """Applies the operations after this one as another account. Only possible on a fork that was made for this."""

    account: Address
