//! Why a node does not accept a transaction.

use ledger::{hash::TxId, state::Inadmissible, transaction::TransactionError, units::Nonce};

/// For each transaction its id, or why it was refused.
pub type Answers = Vec<Result<TxId, Refusal>>;

/// Why a node does not accept a transaction, or has dropped it. The replica returns most of these. The runtime adds `NonceUsedElsewhere`,
/// `DroppedBefore`, `NotReady`, `NotStored`, `FollowsSpaces` and `Upgrade`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The transaction is invalid in every state.
    #[error(transparent)]
    Invalid(#[from] TransactionError),
    /// The transaction cannot be in the next block.
    #[error(transparent)]
    Inadmissible(#[from] Inadmissible),
    #[error(
        "another transaction of this account with nonce {nonce} is already pending ({by}); the next free nonce is {next}"
    )]
    NonceTaken {
        nonce: Nonce,
        /// The next free nonce.
        next: Nonce,
        by: TxId,
    },
    #[error("nonce {nonce} of this account was used by transaction {by}; the next is {next}")]
    NonceUsed {
        nonce: Nonce,
        by: TxId,
        /// The next free nonce.
        next: Nonce,
    },
    /// The nonce was used in a block that this node does not have. The block may contain this same transaction.
    #[error(
        "nonce {nonce} of this account was used by this transaction or another one, in a block that this node does not have"
    )]
    NonceUsedElsewhere { nonce: Nonce },
    /// The transaction waited for one with an earlier nonce, and the mempool needed its place.
    #[error(
        "the mempool was full and dropped this transaction, which waited for one with an earlier nonce; other nodes may still have it"
    )]
    Evicted,
    #[error("this node dropped the transaction before its last start, because {0}")]
    DroppedBefore(DropCause),
    #[error("the mempool is full: {pending} transactions are pending")]
    PoolFull { pending: usize },
    #[error("this account has too many pending transactions: {pending}")]
    SenderFull { pending: usize },
    /// The node is still catching up, is overloaded, or is stopping.
    #[error("this node cannot accept transactions at the moment: {0}")]
    NotReady(String),
    /// The disk has failed, or the node stops. The mempool already has the transaction.
    #[error(
        "this node has the transaction and cannot write it to its disk ({0}); if the node stops now, the transaction may be lost"
    )]
    NotStored(String),
    #[error("this node follows only some spaces and does not accept transactions")]
    FollowsSpaces,
    /// The approval of an upgrade does not count.
    #[error(transparent)]
    Upgrade(#[from] ledger::upgrade::UpgradeError),
}

/// What the file `accepted` keeps of the reason for a drop. The numbers are part of its format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[repr(u8)]
pub enum DropCause {
    #[error("the mempool had no room for it")]
    Evicted = 1,
    #[error("its sender could not pay the fee")]
    Unpaid = 2,
    #[error("another transaction with its nonce was pending")]
    NonceTaken = 3,
    #[error("it had more bytes than the chain allowed")]
    TooLarge = 4,
    #[error("it had more operations than the chain allowed")]
    OperationCount = 5,
    #[error("an operation exceeded a limit of the chain")]
    OutOfBounds = 6,
    #[error("the key of its account had been replaced")]
    WrongKey = 7,
}

impl DropCause {
    pub const ALL: [Self; 7] = [
        Self::Evicted,
        Self::Unpaid,
        Self::NonceTaken,
        Self::TooLarge,
        Self::OperationCount,
        Self::OutOfBounds,
        Self::WrongKey,
    ];

    /// Whether every node drops such a transaction, so that it is of no use to wait for it.
    pub const fn holds_everywhere(self) -> bool {
        !matches!(self, Self::Evicted | Self::NonceTaken)
    }
}

impl From<&Refusal> for DropCause {
    fn from(refusal: &Refusal) -> Self {
        match refusal {
            Refusal::DroppedBefore(cause) => *cause,
            Refusal::NonceTaken { .. } => Self::NonceTaken,
            Refusal::Inadmissible(Inadmissible::Fee { .. }) => Self::Unpaid,
            Refusal::Invalid(error) | Refusal::Inadmissible(Inadmissible::Limits(error)) => {
                match error {
                    TransactionError::TooLarge { .. } => Self::TooLarge,
                    TransactionError::OperationCount { .. } => Self::OperationCount,
                    TransactionError::WrongKey(_) => Self::WrongKey,
                    _ => Self::OutOfBounds,
                }
            }
            _ => Self::Evicted,
        }
    }
}

impl Refusal {
    /// Whether no later block can contain the transaction, whoever still has it.
    pub const fn is_final(&self) -> bool {
        matches!(
            self,
            Self::NonceUsed { .. }
                | Self::NonceUsedElsewhere { .. }
                | Self::Inadmissible(
                    Inadmissible::StaleNonce { .. } | Inadmissible::Expired { .. }
                )
        )
    }

    /// The other transaction with the same nonce, if that is the reason.
    pub const fn nonce_taken_by(&self) -> Option<TxId> {
        match self {
            Self::NonceTaken { by, .. } | Self::NonceUsed { by, .. } => Some(*by),
            _ => None,
        }
    }
}
