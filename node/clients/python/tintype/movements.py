"""Movements: the reasons for which balances change. No proof covers them."""

from dataclasses import dataclass, field

from .codec import U32, U64, Hash


@dataclass(frozen=True)
class Movement:
    kind: str
    """`transfer`, `fee`, `deposit`, `refund` of a deposit, or `payout` of a program. Later nodes may add kinds."""
    from_: Hash | None
    """The account that pays. `None` for a refund."""
    to: Hash | None
    """The account that receives. `None` for a deposit, which its entry keeps."""
    amount: U64
    verified: bool = field(default=False, kw_only=True)
    """Always false. A statement proves only the sum of its lines."""

    def change_of(self, address: str) -> int:
        """What it adds to the balance of the account with this address in hex."""
        return self.amount * ((self.to == address) - (self.from_ == address))


@dataclass(frozen=True)
class PlacedMovement(Movement):
    """A movement, and its transaction."""

    id: Hash
    height: U64
    index: U32
    """The position of the transaction in its block, from 0."""
    time: U64
    """The time of the block, in milliseconds since the Unix epoch."""


@dataclass(frozen=True)
class ListedMovement(PlacedMovement):
    memo: str | None
    reference: str | None


@dataclass(frozen=True)
class HeightRange:
    from_: U64
    to: U64


@dataclass(frozen=True)
class MovementsPage:
    """A page of the movements of an account from the height `since` to `until`, newest first."""

    movements: tuple[ListedMovement, ...]
    next: str | None
    since: U64
    until: U64
    missing: tuple[HeightRange, ...]
    """Of these heights, the page has at most the transfers."""
