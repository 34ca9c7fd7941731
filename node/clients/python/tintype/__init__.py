"""A client for Tintype: send transactions, read the ledger, follow its blocks, and verify every answer without trusting
a node."""

from .access import replace_key, set_program_owner, set_space_owner
from .answers import Account, Block, BlockEvent, Members, Record, Space, Status, TransactionDetail, TransactionStatus
from .client import Client
from .errors import (
    BlocksUndoneWarning,
    Error,
    InputError,
    NotVerifiedError,
    RefusedError,
    UndecidedError,
    UnreachableError,
)
from .forms import format_address, format_public_key, parse_address, parse_public_key
from .genesis import Genesis
from .history import History
from .key_range import RecordRange
from .keys import SecretKey, address_of
from .light import Checkpoint
from .meaning import (
    ApproveFees,
    ApproveMember,
    ApproveNetwork,
    ApproveProtocol,
    ApproveValidator,
    Call,
    Deploy,
    ReceiptsPage,
    Renounce,
    ReplaceKey,
    SetProgramOwner,
    SetSpaceOwner,
    SignFor,
    Step,
    action_of,
    call_of,
)
from .movements import Movement
from .programs import call, deploy, program_address, renounce
from .proof_checker import ProofChecker
from .receipts import CallResult, Program, ProgramError, ProgramEvent, QueryResult, Receipt
from .sender import Sender
from .statement import ProvenParts, Statement, StatementLine
from .transactions import (
    ActAs,
    Approve,
    ChangeParameters,
    ChangeValidator,
    CreateSpace,
    Delete,
    Operation,
    Parameters,
    Put,
    SetWriters,
    TakeSnapshot,
    Transaction,
    Transfer,
)

__all__ = [
    "Account",
    "ActAs",
    "Approve",
    "ApproveFees",
    "ApproveMember",
    "ApproveNetwork",
    "ApproveProtocol",
    "ApproveValidator",
    "Block",
    "BlockEvent",
    "BlocksUndoneWarning",
    "Call",
    "CallResult",
    "ChangeParameters",
    "ChangeValidator",
    "Checkpoint",
    "Client",
    "CreateSpace",
    "Delete",
    "Deploy",
    "Error",
    "Genesis",
    "History",
    "InputError",
    "Members",
    "Movement",
    "NotVerifiedError",
    "Operation",
    "Parameters",
    "Program",
    "ProgramError",
    "ProgramEvent",
    "ProofChecker",
    "ProvenParts",
    "Put",
    "QueryResult",
    "Receipt",
    "ReceiptsPage",
    "Record",
    "RecordRange",
    "RefusedError",
    "Renounce",
    "ReplaceKey",
    "SecretKey",
    "Sender",
    "SetProgramOwner",
    "SetSpaceOwner",
    "SetWriters",
    "SignFor",
    "Space",
    "Statement",
    "StatementLine",
    "Status",
    "Step",
    "TakeSnapshot",
    "Transaction",
    "TransactionDetail",
    "TransactionStatus",
    "Transfer",
    "UndecidedError",
    "UnreachableError",
    "action_of",
    "address_of",
    "call",
    "call_of",
    "deploy",
    "format_address",
    "format_public_key",
    "parse_address",
    "parse_public_key",
    "program_address",
    "renounce",
    "replace_key",
    "set_program_owner",
    "set_space_owner",
]
