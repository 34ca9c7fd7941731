"""Asks the chain about bare hex, which has no checksum: is it mistyped, or of the wrong kind?

Hex whose account does not exist may be mistyped, so the caller must confirm it. An address is the hash of a public key.
So if hex has no account and its hash has one, it is a public key, and in the opposite case an address.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice

from .access import given_identity
from .client import Client
from .errors import Error, InputError, RefusedError
from .forms import hex_of_32_bytes
from .inputs import Roles
from .keys import address_of, was_made_here
from .meaning import (
    ApproveFees,
    ApproveMember,
    ApproveValidator,
    Deploy,
    ReplaceKey,
    SetProgramOwner,
    SetSpaceOwner,
    action_of,
    actions_of,
)
from .operations import ActAs, CreateSpace, Operation, Put, SetWriters, Transfer
from .programs import program_address
from .references import is_absence
from .transactions import operation_name

# Texts that are looked up one by one for one round of signing. For more, the list of all accounts
# is read, unless it is longer than `ACCOUNTS_MAX`.
LOOKUPS_MAX = 32
ACCOUNTS_MAX = 10_000
# Texts that have passed, and are not looked up again.
PASSED_MAX = 100_000


@dataclass(frozen=True)
class Bare:
    """Hex that was given as an address or as a public key."""

    digits: str
    is_address: bool
    may_be_new: bool
    """Whether it needs no account: the caller has confirmed it, or this program has had its key."""

    @property
    def account(self) -> str:
        """The account that exists if the hex is right."""
        return self.digits if self.is_address else address_of(self.digits)

    def problem(self, exists: Callable[[str], bool]) -> Callable[[str], InputError] | None:
        """Returns a function that makes the error from the name of the value."""
        meant, other = self.account, address_of(self.digits) if self.is_address else self.digits
        if self.may_be_new:
            # Anybody can create the other account, so that alone proves nothing.
            return self._wrong_kind if exists(other) and not exists(meant) else None
        if exists(meant):
            return None
        return self._wrong_kind if exists(other) else self._unknown

    def _wrong_kind(self, name: str) -> InputError:
        if self.is_address:
            message = f"{name} is the public key of an account, not an address"
            return InputError("malformed", message, "give its address, which begins with tt1")
        message = f"{name} is the address of an account, not a public key"
        return InputError("malformed", message, "give its public key, which begins with ttpub1")

    def _unknown(self, name: str) -> InputError:
        prefix = "tt1" if self.is_address else "ttpub1"
        message = f"{name} is hex that neither the chain nor this program knows, so a digit may be wrong"
        help = f"ask its owner for the form {prefix}..., which has a checksum, or check it and pass `new_address=True`"
        return InputError("new_address", message, help)


def bare_in(operations: Sequence[Operation], roles: Roles, is_confirmed: bool) -> dict[Bare, str]:
    """The hex of valid operations that `roles` does not know, with its names for errors."""
    found: dict[Bare, str] = {}
    for at, operation in enumerate(operations, start=1):
        for name, text in _identities(operation):
            if not isinstance(text, str) or not (digits := hex_of_32_bytes(text)) or roles(digits) is not None:
                continue
            is_address = name != "`public_key`"
            if was_made_here(digits if is_address else address_of(digits)):
                continue
            # `ActAs` gives nothing away.
            may_be_new = is_confirmed or isinstance(operation, ActAs) or digits in _deployed(operations)
            found.setdefault(Bare(digits, is_address, may_be_new), f"{name} of {operation_name(at, len(operations))}")
    return found


def _deployed(operations: Sequence[Operation]) -> set[str]:
    return {program_address(one.program) for one in actions_of(operations) if isinstance(one, Deploy)}


def _identities(operation: Operation) -> Iterator[tuple[str, object]]:
    given = given_identity(operation) if isinstance(operation, Put) else None
    match action_of(operation) or operation:
        case Transfer(to):
            yield "`to`", to
        case ActAs(account):
            yield "`account`", account
        case CreateSpace(_, writers) | SetWriters(_, writers):
            yield from ((f"item {at} of `writers`", text) for at, text in enumerate(writers, start=1))
        case SetSpaceOwner(_, owner) | SetProgramOwner(_, owner):
            yield "`owner`", given or owner
        case ApproveFees(collector=collector):
            yield "`collector`", collector
        case ReplaceKey(public_key) | ApproveMember(public_key, True):
            yield "`public_key`", given or public_key
        # A validator that was added by mistake must be removable.
        case ApproveValidator(public_key, power) if power != 0:
            yield "`public_key`", public_key


class MixUps:
    """Finds hex that is unknown, or of the wrong kind. Only one thread may use it."""

    def __init__(self) -> None:
        self._passed: set[Bare] = set()
        # The last list of all accounts. An account is never deleted, so it serves many rounds of signing.
        self._listed: set[str] = set()

    def find(self, client: Client, texts: Iterable[Bare]) -> dict[Bare, Callable[[str], InputError]]:
        """The texts that must not be signed, as in `Bare.problem`. Raises `Error` if no node answers."""
        if len(self._passed) > PASSED_MAX:
            self._passed.clear()
        unknown = [bare for bare in dict.fromkeys(texts) if bare not in self._passed]
        unknown = [bare for bare in unknown if bare.account not in self._listed]
        accounts = _all_accounts(client) if len(unknown) > LOOKUPS_MAX else None
        self._listed = accounts or self._listed
        if accounts is None:
            # Of confirmed hex, a sample shows whether a whole list is of the wrong kind.
            unknown = [bare for at, bare in enumerate(unknown) if at < LOOKUPS_MAX or not bare.may_be_new]
        exists = partial(_has_account, client) if accounts is None else accounts.__contains__
        problems = {}
        for bare in unknown:
            if problem := bare.problem(exists):
                problems[bare] = problem
            else:
                self._passed.add(bare)
        return problems


def _has_account(client: Client, address: str) -> bool:
    try:
        client.account(address)
    except RefusedError as error:
        if not is_absence(error):
            raise
        return False
    return True


def _all_accounts(client: Client) -> set[str] | None:
    """The addresses of all accounts. `None` if there are too many, or a proxy does not serve the list."""
    with suppress(Error):
        addresses = {account.address for account in islice(client.accounts(), ACCOUNTS_MAX + 1)}
        return addresses if len(addresses) <= ACCOUNTS_MAX else None
    return None
