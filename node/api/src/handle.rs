//! The interface of a running node, which the HTTP API uses.
//!
//! A [`Handle`] is cheap to clone, and every task may use it. It describes the process
//! ([`Backend`]), and shows the chain only through a [`NodeView`], which has one height. A view is
//! lent to a closure, so no request can hold one, and its state, while it waits. A node that
//! follows only some spaces has no [`ChainReader`] and no [`Submitter`].
//!
//! Most reads use what the replica has published, and do not wait for consensus. Two ask the
//! replica's thread and wait for their turn: [`StateReader::next_nonce`] and
//! [`Submitter::pending_transactions`].

pub use crate::tasks::BoxFuture;
pub use api_types::{
    Backfill, ChartSample, Event, FailedSnapshot, Origin, Outages, Snapshot, SnapshotList, Status,
    SyncProgress, Upgrade, VotesIncluded,
};
use ledger::{
    block::{CertifiedHeader, CommittedBlock, Header},
    envelope::Attestation,
    genesis::Genesis,
    hash::{Address, Hash, StateRoot, TxId, ValidatorSetHash},
    heights::Heights,
    keys::PublicKey,
    light::LightBlock,
    movement::BlockMovements,
    state::{
        FailedOperation, Preview, State, StateView, entries::Key, key_order::KeyRange,
        tree::Subtree,
    },
    transaction::{IdentifiedTransaction, SignedTransaction, VerifiedTransaction},
    units::{Height, Nonce, TimestampMs},
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use node_folder::past::Past;
pub use replica::{
    DropCause, Refusal,
    status::{Inclusion, TransactionStatus},
};
use std::{sync::Arc, time::Duration};
use tokio::sync::broadcast;

/// Time from one sample of [`Backend::charts`] to the next.
pub const CHART_INTERVAL: Duration = Duration::from_secs(5);
/// Views that one answer may take. A slow read can meet pruning every time. Its last answer is
/// still true: `pruned`, `pending`, or a history that covers fewer blocks.
pub(crate) const VIEWS_MAX: usize = 3;

/// The place of a transaction in the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub height: Height,
    /// The position in the block, from 0.
    pub index: u32,
}

impl Position {
    /// A position after all transactions.
    pub const LAST: Self = Self {
        height: Height(u64::MAX),
        index: u32::MAX,
    };

    /// The position directly before this one.
    #[must_use]
    pub const fn previous(self) -> Self {
        let Self { height, index } = self;
        match index.checked_sub(1) {
            Some(index) => Self { height, index },
            None => Self {
                height: Height(height.0.saturating_sub(1)),
                index: u32::MAX,
            },
        }
    }
}

/// A part of the history of an account, a space or a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryPage {
    /// The positions of the transactions, newest first.
    pub positions: Vec<Position>,
    /// The end of this page, if older transactions follow.
    pub next: Option<Position>,
    /// The first and the last block that the history covers.
    pub from: Height,
    pub to: Height,
}

/// Why a node cannot return the requested data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error("this node does not have {0}")]
    Unknown(String),
    /// The data is older than everything that this node keeps.
    #[error("this node has no data from before height {earliest}")]
    Pruned { earliest: Height },
    /// The state is older than those that this node keeps. The node may still have the block.
    #[error(
        "this node does not keep the state of that height; its oldest state is that of height {earliest}"
    )]
    StateGone { earliest: Height },
    #[error("the chain has not reached height {asked}; its latest height is {latest}")]
    Future { asked: Height, latest: Height },
    /// Several hashes start with the requested prefix.
    #[error("the prefix {0} is ambiguous")]
    Ambiguous(String),
    /// The node has no state or no final block yet.
    #[error("this node cannot answer yet: {0}")]
    NotReady(String),
    /// A limit on concurrent work is reached.
    #[error("this node is busy: {0}")]
    Busy(String),
    /// The node follows only some spaces, so it has no blocks.
    #[error("this node follows only some spaces and does not have this data")]
    FollowsSpaces,
    /// Reading from or writing to the disk has failed.
    #[error("cannot read the data: {0}")]
    Failed(String),
}

impl ReadError {
    pub fn of_past(error: &std::io::Error) -> Self {
        Self::Failed(format!("the folder `past`: {error}"))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BlockName {
    Height(Height),
    /// A unique prefix of the block's hash, with at least 8 hex digits.
    Hash(String),
    Latest,
}

/// A running node: what it says about itself, and which abilities it has.
pub trait Backend: Send + Sync + 'static {
    /// Calls `read` once, with a view of the newest height.
    fn with_view(&self, read: &mut dyn FnMut(&dyn NodeView));
    /// Fails if this node accepts no transactions.
    fn submitter(&self) -> Result<&dyn Submitter, Refusal>;
    fn genesis(&self) -> &Genesis;
    /// Whether the node with this key is connected to this one, or is this one.
    fn is_connected(&self, node: &PublicKey) -> Option<bool>;
    /// Whether the chain accepts only validators and members as peers.
    fn is_private(&self) -> bool;
    /// Whether this is the key of a validator or a member, by the newest state.
    fn is_member(&self, key: &PublicKey) -> bool;
    /// How long ago the newest vote of another validator arrived.
    fn last_vote_age(&self, validator: &PublicKey) -> Option<Duration>;
    /// The newest attestation of each validator, up to `height`.
    fn attestations(&self, height: Height) -> Vec<Attestation>;
    /// Why nothing that this node has of the chain may be served: the chain has left its branch, or
    /// the node has lost blocks that it has confirmed.
    fn why_abandoned(&self) -> Option<String>;
    /// Samples of the last hour, oldest first.
    fn charts(&self) -> Vec<ChartSample>;
    /// The times in which this node has seen validators absent.
    fn outages(&self) -> Outages;
    /// Returns a receiver for all events from now on.
    fn subscribe(&self) -> broadcast::Receiver<Arc<Event>>;
    /// What came before the block log of a restored chain.
    fn past(&self) -> Option<&Past>;
    /// Where the transaction at this position failed, if it did and the node remembers it.
    fn failed_operation(&self, position: Position) -> Option<FailedOperation>;
    /// Takes a snapshot of the newest state, without waiting for the next snapshot height.
    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>>;
}

/// A node at one height, with the range of blocks that it had then. The mempool, the connections
/// and the files of snapshots are not part of the chain, and are read as they are now.
pub trait NodeView: StateReader {
    fn backend(&self) -> &dyn Backend;
    /// Whether a read has met a change that this view cannot hide, such as a block that was pruned.
    fn is_outdated(&self) -> bool;
    /// Fails if this node has no blocks.
    fn chain(&self) -> Result<&dyn ChainReader, ReadError>;
    fn status(&self) -> Status;
    fn peers(&self) -> api_types::Peers;
    fn nodes(&self) -> api_types::Nodes;
    /// All metrics in Prometheus's text format.
    fn metrics(&self) -> String;
}

/// The states and snapshots of a node, with the headers that certify them.
pub trait StateReader {
    /// The certified header of the last committed block. `None` at the genesis.
    fn head(&self) -> Option<CertifiedHeader>;
    /// A block's header with everything that a light client needs to verify it.
    fn light_block(&self, name: &BlockName) -> Result<LightBlock, ReadError>;
    /// The validator set with this hash. `None` if the chain has not had it since this node's history begins.
    fn validator_set(&self, hash: &ValidatorSetHash) -> Option<ValidatorSet>;
    /// The state after a height, or the newest one. Only recent states are in memory. A node that follows only some spaces returns its part
    /// of the state.
    fn state(&self, height: Option<Height>) -> Result<StateView, ReadError>;
    /// Keeps the state of this height in memory for a while, because a client has read a page of it and will ask for more.
    fn keep_for_reader(&self, height: Height);
    /// This node's own state at a height for which a peer has reported another state root, if it is kept for a comparison. It may differ
    /// from the chain's state.
    fn disputed(&self, height: Height) -> Option<StateView>;
    /// The state root after a height, as computed by this node.
    fn root(&self, height: Height) -> Result<StateRoot, ReadError>;
    /// The nonce for an account's next transaction, after those that are pending. Blocks while the
    /// replica is busy, for up to five seconds.
    fn next_nonce(&self, address: &Address) -> Nonce;
    /// The first `limit` keys of a range. `records` is one version of the space's subtree.
    fn first_keys(
        &self,
        space: &str,
        records: Option<Subtree>,
        range: &KeyRange,
        limit: usize,
    ) -> Result<Vec<Vec<u8>>, ReadError>;
    fn snapshots(&self) -> SnapshotList;
    fn manifest(&self, height: Height) -> Result<Vec<u8>, ReadError>;
    fn chunk(&self, height: Height, id: Hash) -> Result<Vec<u8>, ReadError>;
}

/// What only a node has that executes every block.
pub trait ChainReader {
    fn block(&self, name: &BlockName) -> Result<CommittedBlock, ReadError>;
    /// The first height that searches by id or hash have covered. Fails with [`ReadError::Pruned`]
    /// if the node has lost blocks of this view, since a miss proves nothing then.
    fn searched_from(&self) -> Result<Height, ReadError>;
    /// The certified header of the last block before this node's history, if the node has it. It came with a snapshot.
    fn snapshot_header(&self) -> Option<CertifiedHeader>;
    /// The first header from `height` on that this node keeps without its block.
    fn kept_header(&self, height: Height) -> Result<Option<LightBlock>, ReadError>;
    /// The full id of the transaction whose id starts with `prefix`.
    fn transaction_id(&self, prefix: &str) -> Result<TxId, ReadError>;
    fn transaction(&self, id: &TxId) -> TransactionStatus;
    /// The movements of a block, if the node has stored them.
    fn movements(&self, header: &Header) -> Option<BlockMovements>;
    fn heights_with_movements(&self) -> Heights;
    /// The newest transactions that are about an account, a space or a record, or the newest ones before a position.
    fn history(
        &self,
        subject: &Key,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError>;
    /// The latest state, and the time that the next block would have now.
    fn state_for_programs(&self) -> Result<(State, TimestampMs), ReadError>;
    /// The protocol version in force, and how far an upgrade is.
    fn upgrade(&self) -> Result<Upgrade, ReadError>;
}

/// Accepts transactions, and knows those that are in no block yet.
pub trait Submitter: Sync {
    /// Submits transactions to the mempool, and returns the status of each, in the same order: [`TransactionStatus::Dropped`] if it was refused,
    /// [`TransactionStatus::Committed`] if it is in a block already.
    fn submit(
        &self,
        transactions: Vec<IdentifiedTransaction>,
    ) -> BoxFuture<'_, Vec<TransactionStatus>>;
    /// Waits until a transaction is committed or dropped, or until `timeout` has passed. Returns its status at that time.
    fn wait_for(&self, id: TxId, timeout: Duration) -> BoxFuture<'_, TransactionStatus>;
    /// What a transaction would do in the next block, as far as this node knows. Nothing is sent.
    fn preview(&self, transaction: Untrusted<SignedTransaction>) -> Result<Preview, Refusal>;
    /// Makes a validator's approval of an upgrade durable, and passes it on.
    fn approve_upgrade(&self, approval: Untrusted<SignedTransaction>) -> Result<(), Refusal>;
    /// The ids of all transactions in the mempool, oldest first.
    fn pending_ids(&self) -> Vec<TxId>;
    /// Those of the given transactions that are pending.
    fn pending_transactions(&self, ids: Vec<TxId>) -> BoxFuture<'_, Vec<SignedTransaction>>;
    /// The transactions that this node keeps for a picture and that no block has, ordered by id.
    fn pictured(&self, height: Height, after: TxId) -> Vec<VerifiedTransaction>;
}

impl dyn Backend {
    /// Makes an answer from one view. If that view turns out to be outdated, starts over.
    pub fn read<T>(&self, read: impl Fn(&dyn NodeView) -> T) -> T {
        let mut views = 0;
        loop {
            views += 1;
            let mut answer = None;
            self.with_view(&mut |view| {
                let made = read(view);
                if !view.is_outdated() || views == VIEWS_MAX {
                    answer = Some(made);
                }
            });
            if let Some(answer) = answer {
                return answer;
            }
        }
    }
}

impl dyn NodeView + '_ {
    pub fn genesis(&self) -> &Genesis {
        self.backend().genesis()
    }

    pub fn past(&self) -> Option<&Past> {
        self.backend().past()
    }

    pub fn movements(&self, header: &Header) -> Option<BlockMovements> {
        self.chain().ok()?.movements(header)
    }

    pub fn transaction(&self, id: &TxId) -> TransactionStatus {
        let known = self.chain().map(|chain| chain.transaction(id));
        known.unwrap_or(TransactionStatus::Unknown)
    }

    /// See [`ChainReader::searched_from`]. A node without blocks has searched none.
    pub fn searched_from(&self) -> Result<Height, ReadError> {
        match self.chain() {
            Ok(chain) => chain.searched_from(),
            Err(_) => Ok(self.status().height.next()),
        }
    }
}

/// The questions that every node answers, even without the ability. Clients of a node that follows
/// only some spaces rely on an empty list or "unknown" here, and would not expect an error.
impl dyn Backend {
    pub async fn wait_for(&self, id: TxId, timeout: Duration) -> TransactionStatus {
        match self.submitter() {
            Ok(submitter) => submitter.wait_for(id, timeout).await,
            Err(_) => TransactionStatus::Unknown,
        }
    }

    pub fn pending_ids(&self) -> Vec<TxId> {
        self.submitter().map_or(Vec::new(), Submitter::pending_ids)
    }

    pub async fn pending_transactions(&self, ids: Vec<TxId>) -> Vec<SignedTransaction> {
        match self.submitter() {
            Ok(submitter) => submitter.pending_transactions(ids).await,
            Err(_) => Vec::new(),
        }
    }

    pub fn pictured(&self, height: Height, after: TxId) -> Vec<VerifiedTransaction> {
        let kept = self.submitter().map(|pool| pool.pictured(height, after));
        kept.unwrap_or_default()
    }
}

/// The light block of a block that the node has, or of the last block before its history.
pub fn light_block_of(node: &dyn NodeView, name: &BlockName) -> Result<LightBlock, ReadError> {
    let chain = node.chain()?;
    if let (Some(past), BlockName::Height(height)) = (node.past(), name)
        && past.has(*height)
    {
        let unknown = || ReadError::Unknown(format!("the validator set of height {height}"));
        return past
            .light_block(*height)
            .map_err(|e| ReadError::of_past(&e))?
            .ok_or_else(unknown);
    }
    let is_requested = |last_before: &CertifiedHeader| match name {
        BlockName::Height(height) => *height == last_before.header.height,
        // The node has no block, so the one before its history is the latest.
        BlockName::Latest => true,
        BlockName::Hash(_) => false,
    };
    let certified = match chain.block(name) {
        Ok(committed) => CertifiedHeader {
            header: committed.block.header,
            certificate: committed.certificate,
        },
        Err(pruned @ ReadError::Pruned { .. }) => {
            match (chain.snapshot_header().filter(is_requested), name) {
                // A kept certificate has the signers that link it to the earlier validators.
                (Some(last), _) => match chain.kept_header(last.header.height) {
                    Ok(Some(kept)) if kept.header == last.header => return Ok(kept),
                    _ => last,
                },
                (None, BlockName::Height(height)) => {
                    let kept = chain.kept_header(*height)?;
                    return kept
                        .filter(|kept| kept.header.height == *height)
                        .ok_or(pruned);
                }
                (None, _) => return Err(pruned),
            }
        }
        Err(why) => return Err(why),
    };
    let header = &certified.header;
    if let Some(validators) = node.validator_set(&header.validators) {
        return Ok(LightBlock::new(certified, validators));
    }
    // A backfilled block lacks its validator set if no peer had it. Clients must still find the kept
    // headers that lead past it, as they did before the backfill.
    match chain.kept_header(header.height)? {
        Some(kept) if kept.header == *header => Ok(kept),
        Some(kept) if kept.header.height > header.height => Err(ReadError::Pruned {
            earliest: kept.header.height,
        }),
        _ => Err(ReadError::Unknown(format!(
            "the validator set of height {}",
            header.height
        ))),
    }
}

/// The light block of `height`. If that is pruned, the next one that the node has.
pub fn light_block_or_later(node: &dyn NodeView, height: Height) -> Result<LightBlock, ReadError> {
    match node.light_block(&BlockName::Height(height)) {
        Err(ReadError::Pruned { earliest }) => match node.chain()?.kept_header(height)? {
            Some(kept) if kept.header.height < earliest => Ok(kept),
            _ => node.light_block(&BlockName::Height(earliest)),
        },
        found => found,
    }
}

pub type Handle = Arc<dyn Backend>;
