"""What the search holds the product to. docs/internals/reliability.md explains each promise."""

from enum import Enum


class Promise(Enum):
    RULES = "Execution follows the manual"
    ONCE = "What is committed has one effect"
    LIVE = "The network keeps committing blocks"
    FINAL = '"Failed" is final'
    TWO = "Two identical payments are separate transactions"
    REFERENCE = "A reference is applied once, and a retry returns the first result"
    RECEIVE = "An app receives each incoming payment once, and in order"
    REPEAT = "The repeat of an undecided call takes its transaction over"
    SLIP = "Nothing is signed for hex that nobody knows, or for an amount with two readings"
    CURRENT = "A read of the present is current, or fails"
    WAITED = "Pending transactions survive a restart or a restore"
    REFUSAL = "A refused transaction does not block others"
    BACKLOG = "No payment fails because it overtook a backlog"
    READ = "A read finds a node that has the data, uses a single height, and reports missing data"
    NUMBER = "A number stays that number"
    COMMAND = "No valid value crashes a command"
    LOAD = "`testnet load` either rolls back for good, or fails"
    PAST = "Old blocks survive every restore"
    UNDONE = "A restore says what it undoes"
    REPLACED = "A replaced chain stays stopped"
    STATEMENT = "A statement adds up, or reports missing data"
    ROW = "A row of a list is applied once"
    MIRROR = "A mirror matches the chain, or stops"
    MEMORY = "A state stays within its budget"
    CLOSED = "A private chain serves only validators and members"
    TOKEN = "A token grants the access in its scope until it is removed"
    KEY = "A replaced key can no longer sign for its account"
    REMEDY = "A stalled node prints the steps to recover"
    FAULT = "An injected fault is in effect when its command returns"
    LAYOUT = "A node without discovery has only the links that were configured"
    VERDICT = "A verdict rests on evidence, and every node has the evidence"
    READY = "A node is ready only while it follows the chain"
    TRUST = "A node never jumps over a trusted block that it has not checked"
    HISTORY = "A node keeps the blocks that its limits say to keep, and fills its gap"
    HEALTH = "`status` and `doctor` fail when an operator needs to act"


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
