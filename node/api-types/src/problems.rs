//! What is wrong with a node or its chain. People read a problem's message, and programs its kind.

use ledger::{hash::Address, units::Height};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProblemKind {
    /// The node has no peers, or they send no blocks.
    CannotFollow,
    /// Consensus cannot finish `height`.
    Stalled,
    /// The votes of `validator` are missing from `height` on.
    ValidatorAbsent,
    /// `validator` has signed another state root than this node's at `height`.
    RootDiffers,
    /// The node's own state differs from the certified state.
    Diverged,
    NeedsUpgrade,
    /// The chain was rolled back, and the node has blocks that it no longer contains.
    AbandonedBranch,
    BeforeGenesis,
    LostBlocks,
    /// The node's memory may hold the only copy of the state.
    UnsavedState,
    NotVoting,
    /// The node votes, but no certificate contains its votes.
    VotesMissing,
    Signer,
    KeyShared,
    DoubleSigning,
    ClockWrong,
    JobFailing,
    /// A file or a setting of the node's folder, or something that its host lacks.
    Folder,
    /// A kind of a later release.
    #[serde(other)]
    Unknown,
}

/// A condition that needs an operator's attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Problem {
    /// Such as `stalled`, `validator_absent` or `job_failing`. Later versions may add kinds.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub kind: ProblemKind,
    /// The other validator, for `validator_absent` and `root_differs`.
    pub validator: Option<Address>,
    /// The height, for these two kinds and `stalled`.
    pub height: Option<Height>,
    /// One sentence, for people. Its words may change.
    pub message: String,
}

impl Problem {
    pub fn new(kind: ProblemKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            validator: None,
            height: None,
            message: message.into(),
        }
    }

    #[must_use]
    pub fn about(self, validator: Address, height: Height) -> Self {
        Self {
            validator: Some(validator),
            height: Some(height),
            ..self
        }
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}
