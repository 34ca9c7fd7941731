//! The inputs and effects of a replica.

use super::{
    Timeouts, TimerId, VotingStart,
    evidence::Equivocation,
    mempool,
    message::{Message, WalRecord},
    remote::RemoteSigner,
    signature_cache::SignatureCache,
};
use crate::{Alarm, Journal};
use ledger::{
    block::{Block, CertifiedHeader},
    certificate::Certificate,
    hash::{Address, BlockHash, ChainId, TxId},
    keys::{PublicKey, SecretKey},
    state::{ExecutedBlock, State},
    transaction::VerifiedTransaction,
    units::{Height, Round, TimestampMs},
    upgrade::ApprovalPool,
};
use std::{sync::Arc, time::Duration};

/// The current time, passed in by the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    /// The wall clock. Proposers use it as the time of their blocks.
    pub unix: TimestampMs,
}

/// What one step may use besides the replica itself.
pub(crate) struct StepContext<'a> {
    pub now: Now,
    pub journal: &'a mut dyn Journal,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub key: SecretKey,
    /// If this is set, the replica is the validator of its key, and `key` signs nothing.
    pub signer: Option<Arc<dyn RemoteSigner>>,
    pub chain: ChainId,
    /// The first height begins when this time has passed.
    pub genesis_time: TimestampMs,
    /// The highest protocol version whose blocks this replica executes.
    pub protocol_max: u32,
    /// Whether a validator waits to hear how far its peers are before it signs anything.
    pub asks_peers_first: bool,
    pub timeouts: Timeouts,
    /// How long an idle chain pauses between two blocks.
    pub idle: Duration,
    pub mempool: mempool::Limits,
    pub signatures: SignatureCache,
}

#[derive(Clone, Debug)]
pub struct Start {
    /// The state after the last committed block.
    pub state: State,
    /// The last committed block. `None` at the genesis.
    pub head: Option<CertifiedHeader>,
    /// The records of the next height in the write-ahead log, in order.
    pub wal: Vec<WalRecord>,
    /// From which height on the node may vote.
    pub voting: VotingStart,
    /// Transactions that this node accepted before it was restarted, each with the node's height at that time. It serves as the epoch: both
    /// are below the same snapshot heights.
    pub restored: Vec<(Height, VerifiedTransaction)>,
}

/// A timer and its purpose. Outdated timers do nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Consensus(TimerId),
    /// Ends the pause before this height.
    Idle(Height),
    /// Lets transactions end that pause, although a report is still on its way.
    DelayedReport(Height),
    /// The transactions that arrived during a slow commit are in the mempool.
    AfterSlowCommit,
    /// Checks whether other nodes are ahead.
    BlockSync(Height),
    /// Asks the signer again for what it has not signed.
    Signer,
    /// The time in this block's header has come.
    BlockTimeReached(BlockHash),
    /// Announces transactions that clients gave this node and that are in no block yet, since their envelope may have been lost.
    Announce,
    /// Counts how long a starting validator has waited for its peers.
    Startup,
    /// An account whose calls wait gets fuel again.
    Fuel,
}

/// What the links allow, as the network core has measured it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pace {
    /// How many bytes of transactions the replica may have released to the network since its start.
    pub credit: u64,
    /// The most ids that reach a quorum in time.
    pub proposal_transactions_max: usize,
    /// The validators that have transactions for this node that wait for the link.
    pub delayed_senders: Vec<Address>,
    /// Rises when a peer may have missed what was sent before.
    pub streams_opened: u64,
}

impl Pace {
    /// The pace of a replica that has not been told one.
    pub const UNLIMITED: Self = Self {
        credit: u64::MAX,
        proposal_transactions_max: usize::MAX,
        delayed_senders: Vec::new(),
        streams_opened: 0,
    };

    pub const fn are_envelopes_delayed(&self) -> bool {
        !self.delayed_senders.is_empty()
    }
}

#[derive(Clone, Debug)]
pub enum Input {
    Timer(Timer),
    Pace(Pace),
    /// A peer has these transactions of its clients.
    Announced {
        peer: PublicKey,
        ids: Vec<TxId>,
        /// Whether this node should announce them in turn.
        is_repeated: bool,
    },
    /// A peer lacks these of the transactions that this node has announced.
    Wanted {
        peer: PublicKey,
        ids: Vec<TxId>,
    },
    Message {
        /// The peer that forwarded the message.
        from: PublicKey,
        message: Message,
    },
    /// Transactions in the envelope of a validator.
    ValidatorTransactions {
        transactions: Vec<VerifiedTransaction>,
        /// The last snapshot height that the node had committed when it accepted them.
        epoch: Height,
    },
    /// The same for the envelope of a follower.
    FollowerTransactions {
        transactions: Vec<VerifiedTransaction>,
        epoch: Height,
        forwarding: Forwarding,
    },
    /// Transactions that were requested for a block.
    Bodies(Vec<VerifiedTransaction>),
    PeerHead(PeerHead),
    /// All approvals of upgrades that this node has. The caller stores them and repeats this input.
    UpgradeApprovals(ApprovalPool),
    PeerDisconnected(PublicKey),
    /// Committed blocks that were requested. The caller has verified the transactions' signatures, and that the bodies match the headers
    /// ([`ledger::untrusted::Untrusted::verify_body`]).
    Blocks {
        peer: PublicKey,
        /// The blocks in ascending order.
        blocks: Vec<(Arc<Block>, Certificate)>,
    },
}

/// What a node does with the transactions of a follower that its mempool accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forwarding {
    /// Other nodes get them in another way.
    Keep,
    /// This peer has sent them to a quorum. Send them to all other nodes.
    PassOn(PublicKey),
    /// Send them like those of this node's clients.
    Adopt,
}

/// The last block that a peer has reported.
#[derive(Clone, Copy, Debug)]
pub struct PeerHead {
    pub peer: PublicKey,
    pub height: Height,
    pub block: BlockHash,
    /// Whether the certificate was verified, as far as this node knows the validators of that
    /// height. A peer at the genesis has nothing to prove.
    pub proven: bool,
}

/// What this node lacks of a block of the current height.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingData {
    pub block: BlockHash,
    pub part: MissingPart,
    /// The validators that have voted for the block, and then its proposer.
    pub holders: Vec<PublicKey>,
    pub has_quorum_support: bool,
    /// Whether transactions for this node wait at a validator.
    pub are_envelopes_delayed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MissingPart {
    /// The proposal of the round in which a quorum has voted for the block.
    Proposal(Height, Round),
    /// The ids are in ascending order.
    Bodies(Vec<TxId>),
}

/// Committed blocks that this node lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingBlocks {
    pub from: Height,
    /// The peers that claim to have the first one. Those that have proven it come first.
    pub holders: Vec<PublicKey>,
    pub is_far_behind: bool,
}

/// What the replica asks of the network core.
#[derive(Clone, Debug)]
pub enum NetworkCommand {
    Broadcast(Message),
    /// All that is missing of the current height's blocks. It replaces the previous list.
    FetchProposed(Vec<MissingData>),
    FetchBlocks(MissingBlocks),
    /// Add these transactions of this node's clients to its feed. It had committed the snapshot height `epoch` last when it accepted them.
    Release {
        transactions: Vec<VerifiedTransaction>,
        epoch: Height,
    },
    /// See [`Forwarding::PassOn`].
    PassOn {
        peer: PublicKey,
        transactions: Vec<VerifiedTransaction>,
        epoch: Height,
    },
    /// Tell peers that this node has these transactions of its clients. Each has its epoch.
    Announce(Vec<(Height, VerifiedTransaction)>),
    /// Ask a peer for transactions that it has announced.
    Ask {
        peer: PublicKey,
        ids: Vec<TxId>,
    },
    /// Send a peer the announced transactions that it lacks.
    Resend {
        peer: PublicKey,
        transactions: Vec<(Height, VerifiedTransaction)>,
    },
}

/// Something that the runtime must do. Effects must be applied in order.
#[derive(Clone, Debug)]
pub enum Effect {
    Network(NetworkCommand),
    /// Return this timer as an input after the given time.
    SetTimer(Timer, Duration),
    /// A block is final and durable.
    Committed(Arc<Committed>),
    /// Transactions have entered the mempool, or left it without being in a block.
    Mempool(Vec<mempool::MempoolChange>),
    /// Store this evidence against a validator. An alarm follows.
    Evidence(Equivocation),
    /// Keep this state: the chain has a different one at the same height. This allows comparing them. An alarm follows.
    Diverged(State),
    Alarm(Alarm),
    /// A peer has done something that no honest node does.
    Fault {
        peer: PublicKey,
        what: String,
    },
}

/// A final block and its result.
#[derive(Clone, Debug)]
pub struct Committed {
    pub block: Arc<Block>,
    pub certificate: Certificate,
    /// The state after the block, and the outcome of each transaction.
    pub executed: ExecutedBlock,
    /// At a snapshot height, the transactions that wait here after the block.
    pub waiting: Vec<VerifiedTransaction>,
}
