//! What is known about a node. Whoever gathers these facts chooses no remedy.

use super::obstacle::Observations;
use crate::{replica::NotVoting, signer::SignerState};
use api_types::{Problem, Remedy, RemedyKind, RemedyValidator, TestnetFault};
use ledger::{
    keys::PublicKey,
    units::{Height, TimestampMs},
};

#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// In the order in which a starting node meets them.
    pub folder: Vec<FolderFault>,
    /// Whether `tintype testnet start` is what starts the node.
    pub has_launcher: bool,
    pub node: NodeFacts,
    pub injected: Vec<TestnetFault>,
    /// Whether another node of the chain is ahead of this one, and still gets new blocks.
    pub quorum_commits: bool,
}

#[derive(Clone, Debug, Default)]
pub enum NodeFacts {
    /// No process holds the folder's lock.
    #[default]
    Stopped,
    Paused,
    /// The node does not answer, although it has a process or is on another host.
    Unreachable,
    /// A command has the node's status.
    Answered(AnswerFacts),
    /// The node examines itself.
    Running(Box<RuntimeFacts>),
}

/// Something that is wrong with a node's folder or its host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FolderFault {
    pub kind: FolderFaultKind,
    /// The error code with which the node refuses to start.
    pub code: String,
    pub message: String,
    /// The details of the remedy, such as which setting to change. May be empty.
    pub help: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FolderFaultKind {
    NoConfig,
    NoGenesis,
    /// The key, the genesis, the settings or the options are invalid, or do not fit the data.
    BadFile,
    JoinUnfinished,
    /// A restore has given the folder's key to a new chain.
    Replaced,
    NewerData,
    DamagedWal,
    /// A block of the log cannot be executed.
    UnusableBlock,
    PortInUse,
    /// The host does not have an address or a volume that the node needs.
    Unavailable,
    DiskFull,
    /// The node has failed for a reason that only its log explains.
    Unexplained,
    DiskLow,
    /// The check itself has failed.
    NotChecked,
    AbandonedBranch,
    /// The folder contains evidence of double signing.
    Evidence,
    /// Damage has left a gap in the node's history.
    Gap,
    /// The last block has this time, which has not come yet.
    BlockInFuture(TimestampMs),
}

impl FolderFault {
    pub fn new(kind: FolderFaultKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            code: "node_failed".into(),
            message: message.into(),
            help: String::new(),
        }
    }

    #[must_use]
    pub fn help(self, help: impl Into<String>) -> Self {
        Self {
            help: help.into(),
            ..self
        }
    }
}

impl FolderFaultKind {
    /// Whether each start fails until somebody changes a file or the command line.
    pub const fn needs_operator(self) -> bool {
        matches!(
            self,
            Self::NoConfig
                | Self::NoGenesis
                | Self::BadFile
                | Self::JoinUnfinished
                | Self::Replaced
                | Self::NewerData
                | Self::DamagedWal
        )
    }

    pub(super) const fn prevents_start(self) -> bool {
        // For example, the host may get its address later.
        let may_pass = matches!(
            self,
            Self::UnusableBlock
                | Self::PortInUse
                | Self::Unavailable
                | Self::DiskFull
                | Self::Unexplained
        );
        may_pass || self.needs_operator()
    }
}

/// What a node's status says, including the node's own diagnosis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AnswerFacts {
    pub problems: Vec<Problem>,
    pub remedies: Vec<Remedy>,
    /// Describes how the node's clock differs from that of the command.
    pub wrong_clock: Option<String>,
    pub has_diverged: bool,
    pub is_syncing: bool,
    pub is_stalled: bool,
    /// The node is not ready yet, or is a validator that does not vote yet.
    pub is_starting: bool,
}

/// What a running node observes. Each text describes the observation that its field names.
#[derive(Clone, Debug, Default)]
pub struct RuntimeFacts {
    pub node_key: Option<PublicKey>,
    pub is_validator: bool,
    /// Gathered only if blocks are missing, for the command of a restore.
    pub validators: Vec<RemedyValidator>,
    pub last_block_time: Option<TimestampMs>,
    pub network: Observations,
    /// The name of a peer that is connected to a second process with this node's key.
    pub key_shared_at: Option<String>,

    pub needs_upgrade: Option<String>,
    pub went_back: Option<String>,
    pub before_genesis: Option<String>,
    /// No block comes, and no peer has a later one.
    pub is_stalled: bool,
    /// The height that consensus cannot finish.
    pub stalled_height: Option<Height>,
    /// Whose votes or block that height needs. `None` if its block is already arriving.
    pub waiting_for: Option<String>,
    pub absent_validators: Vec<Problem>,
    /// The node has no state, and cannot build one from the genesis.
    pub lacks_state: bool,
    /// The block log ends before a block that the node once had.
    pub lacks_own_blocks: bool,
    /// Set if no peer has those blocks either.
    pub lost_blocks: Option<String>,

    /// The certificates of other validators contain none of this validator's votes.
    pub votes_missing: bool,
    pub not_voting: Option<(String, NotVoting)>,
    pub signer: Option<SignerFacts>,
    pub double_signers: Vec<String>,
    pub has_diverged: bool,
    pub differing_roots: Vec<Problem>,

    pub wrong_clocks: Vec<String>,
    pub block_in_future: Option<String>,
    /// Another validator's clock agrees with that of this node.
    pub is_clock_confirmed: bool,
    /// Each with what ends that job's failure.
    pub failing_jobs: Vec<(String, RemedyKind)>,
    /// A peer has older blocks, which this node is fetching.
    pub is_backfilling: bool,
    /// A block is damaged, so a restart may lose the state until a snapshot has it.
    pub has_unsaved_state: bool,
}

#[derive(Clone, Debug)]
pub struct SignerFacts {
    pub address: String,
    pub state: SignerState,
}
