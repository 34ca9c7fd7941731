"""The operations that replace the key of an account, or the owner of a space or a program."""

from .codec import Address, PublicKey
from .inputs import checked
from .keys import role_in_this_program
from .meaning import program_put
from .operations import Put
from .programs import checked_name

_GIVEN = "_given"


def replace_key(public_key: str) -> Put:
    """From this block on, only that key signs for the sender's account: see `SecretKey.for_account`. The old key
    then fails with `wrong_key`."""
    digits = checked(PublicKey, public_key, "the new key", role_in_this_program)
    return _noting(program_put(b"", "key", digits), public_key)


def set_space_owner(space: str, owner: str) -> Put:
    """Gives a space of the sender to another account."""
    return _set_owner("space-owner", checked(str, space, "the space"), owner)


def set_program_owner(program: str, owner: str) -> Put:
    """Gives the right to replace a program's code to another account."""
    return _set_owner("program-owner", checked_name(program), owner)


def given_identity(operation: Put) -> str | None:
    """The key or the owner in the form that the caller gave. Only bare hex can be of the wrong kind."""
    return vars(operation).get(_GIVEN)


def _set_owner(verb: str, name: str, owner: str) -> Put:
    return _noting(program_put(b"", verb, checked(Address, owner, "the owner", role_in_this_program), name), owner)


def _noting(operation: Put, identity: str) -> Put:
    vars(operation)[_GIVEN] = identity
    return operation
