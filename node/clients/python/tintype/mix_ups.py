"""Asks the chain whether bare hex is a public key in place of an address, or the reverse.

An address is the hash of a public key. So if hex has no account and its hash has one, it is a
public key, and in the opposite case an address. The answers are not verified: a node that lies here
refuses a transaction, which it can do anyway.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from .access import given_identity
from .client import PAGE_ITEMS, Client
from .errors import Error, InputError, RefusedError, bad_answer
from .forms import hex_of_32_bytes
from .inputs import Roles
from .keys import address_of
from .meaning import ReplaceKey, action_of
from .node import Node, api_path
from .transactions import (
    ActAs,
    Approve,
    ChangeValidator,
    CreateSpace,
    Operation,
    Put,
    SetWriters,
    Transfer,
    operation_name,
)

# Texts that are looked up one by one for one round of signing. For more, the list of all accounts
# is read, unless it has more pages than `PAGES_MAX`.
LOOKUPS_MAX = 32
PAGES_MAX = 10
# Texts that have passed, and are not looked up again.
PASSED_MAX = 10_000


@dataclass(frozen=True)
class Bare:
    """Hex that was given as an address or as a public key, and may be the other."""

    digits: str
    is_address: bool

    def is_wrong(self, exists: Callable[[str], bool]) -> bool:
        hashed = address_of(self.digits)
        meant, other = (self.digits, hashed) if self.is_address else (hashed, self.digits)
        # Anybody can create the other account, so that alone proves nothing.
        return exists(other) and not exists(meant)

    def error(self, name: str) -> InputError:
        if self.is_address:
            message = f"{name} is the public key of an account, not an address"
            return InputError("malformed", message, "give its address, which begins with tt1")
        message = f"{name} is the address of an account, not a public key"
        return InputError("malformed", message, "give its public key, which begins with ttpub1")


def bare_in(operations: Sequence[Operation], roles: Roles) -> dict[Bare, str]:
    """The hex of valid operations that `roles` does not know, with its names for errors."""
    found: dict[Bare, str] = {}
    for at, operation in enumerate(operations, start=1):
        for name, text in _identities(operation):
            if (digits := hex_of_32_bytes(text)) and roles(digits) is None:
                bare = Bare(digits, is_address=name != "`public_key`")
                found.setdefault(bare, f"{name} of {operation_name(at, len(operations))}")
    return found


def _identities(operation: Operation) -> Iterator[tuple[str, str]]:
    match operation:
        case Transfer():
            yield "`to`", operation.to
        case ActAs():
            yield "`account`", operation.account
        case CreateSpace() | SetWriters():
            yield from ((f"item {at} of `writers`", text) for at, text in enumerate(operation.writers, start=1))
        case Put() if given := given_identity(operation):
            yield "`public_key`" if isinstance(action_of(operation), ReplaceKey) else "`owner`", given
        # A validator that was added by mistake must be removable.
        case Approve(ChangeValidator(public_key, power)) if power != 0:
            yield "`public_key`", public_key


class MixUps:
    """Finds hex of the wrong kind. Only one thread may use it."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._passed: set[Bare] = set()

    def find(self, texts: Iterable[Bare]) -> set[Bare]:
        """Those that are of the wrong kind. Raises `Error` if no node answers."""
        if len(self._passed) > PASSED_MAX:
            self._passed.clear()
        unknown = [bare for bare in dict.fromkeys(texts) if bare not in self._passed]
        accounts = None
        if len(unknown) > LOOKUPS_MAX:
            # A proxy may not serve the list.
            with suppress(Error):
                accounts = self._client.ask(_all_accounts)
        if accounts is None:
            unknown = unknown[:LOOKUPS_MAX]
        exists = self._exists if accounts is None else accounts.__contains__
        wrong = {bare for bare in unknown if bare.is_wrong(exists)}
        self._passed.update(set(unknown) - wrong)
        return wrong

    def _exists(self, address: str) -> bool:
        return self._client.ask(partial(_has_account, address=address))


def _has_account(node: Node, address: str) -> bool:
    try:
        return node.get(api_path("accounts", address)).get("address") == address
    except RefusedError as error:
        if error.code != "not_found":
            raise
        return False


def _all_accounts(node: Node) -> set[str] | None:
    """The addresses of all accounts, or `None` if there are too many."""
    addresses: set[str] = set()
    after = None
    for _ in range(PAGES_MAX):
        page = node.get(api_path("accounts", after=after, limit=PAGE_ITEMS))
        try:
            addresses.update(account["address"] for account in page["accounts"])
        except (KeyError, TypeError):
            raise bad_answer(200, f"{node.url} gave no list of accounts", "ask another node") from None
        if (after := page.get("next_after")) is None:
            return addresses
    return None
