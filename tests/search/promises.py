"""What the search holds the product to. docs/reliability.md explains each promise."""

from enum import Enum


class Promise(Enum):
    RULES = "Execution follows the manual"
    ONCE = "What is committed has one effect"
    LIVE = "The network goes on"
    FINAL = '"Failed" is final'
    TWO = "Two payments are two"
    REFERENCE = "A reference is applied once, and a repeat gets the first result"
    WAITED = "What waited fares as it would have"
    REFUSAL = "One refusal holds nothing else up"
    BACKLOG = "No payment fails because it passed a backlog"
    READ = "A read finds a node that has the data, reads one height, and says what it lacks"
    NUMBER = "A number stays that number"
    COMMAND = "No legal value ends a command"
    LOAD = "`testnet load` holds or refuses"
    PAST = "The past survives every restore"
    UNDONE = "A restore says what it undoes"
    REPLACED = "A replaced chain stays stopped"
    STATEMENT = "A statement adds up, or says what it lacks"
    ROW = "A row of a list is applied once"
    MIRROR = "A mirror equals the chain, or stops"
    MEMORY = "A state stays within its budget"
    CLOSED = "A private chain serves only validators and members"
    TOKEN = "A token allows its scope, until it is removed"
    KEY = "A replaced key signs nothing"
    REMEDY = "A node that stands says how to go on"
    FAULT = "An injected fault is in effect when its command returns"
    HEALTH = "`status` and `doctor` fail when an operator is needed"


class Broken(Exception):
    def __init__(self, promise: Promise, why: str) -> None:
        super().__init__(f"{promise.value}: {why:.900}")
        self.promise = promise


class Findings:
    """The broken promises of the seed that this process runs. Usually the first one ends it."""

    keeps_going = False
    found: dict[str, Broken] = {}


def expect(holds: object, promise: Promise, why: str) -> None:
    if not holds:
        broken = Broken(promise, why)
        # After these, the model and the chain have parted.
        if not Findings.keeps_going or promise in (Promise.RULES, Promise.LIVE, Promise.LOAD):
            raise broken
        Findings.found.setdefault(str(broken), broken)
