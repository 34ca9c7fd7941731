//! The pure core of a node: consensus, mempool and execution as one state machine.
//!
//! [`Replica::step`] takes one [`Input`] and the time, and returns [`Effect`]s for the runtime to apply in order. [`Replica::submit`]
//! takes a client's transactions, and also returns the answers. The disk is an argument ([`Journal`]), because a signature
//! and its reasons must be durable before any effect shows it. The [`Stopwatch`] that times execution is passed in, too.
//! There is no other clock, no network and no randomness: the same inputs give the same
//! effects. So a simulation can run a whole network in one thread from one seed, and replay every failure.
//!
//! # The life of a block
//!
//! A proposer fills a block from its mempool, executes it, and publishes the header and the *ids* of the transactions. The other
//! validators assemble the block from their own mempools, and fetch the missing transactions. They execute the block. It is valid if the
//! header is correct about the parent, the proposer, the transactions and the state after them. The complete block is in the write-ahead
//! log before any vote on it. When a quorum has precommitted, the block and its certificate are written to the block log. The next height
//! begins at once if there is work, and otherwise after a pause. The first transaction ends the pause, and so does a sign that others
//! have begun.
//!
//! # Trust
//!
//! A message counts only when its signer is known and its signature is valid. A block counts only when this node has executed it. If a
//! block is certified but invalid here, *this* node has diverged: it raises an alarm and stops voting. It also stops at a
//! certified block whose rules it lacks, and then names the version that it needs.

pub mod alarm;
mod candidates;
pub mod consensus;
mod corruption;
pub mod digest_map;
mod early;
pub mod evidence;
pub mod fair_queue;
pub mod filter;
mod heights;
mod inputs;
mod invariants;
mod io;
pub mod journal;
mod latency;
pub mod malachite_context;
pub mod mempool;
pub mod message;
mod pacing;
mod proposal;
mod proposers;
mod recent_votes;
mod refusal;
pub mod remote;
mod reporting;
pub mod signature_cache;
pub mod signer;
mod startup;
pub mod status;
#[cfg(test)]
mod tests;
mod timing;
mod validation;
mod voting;
mod waiting;

pub use alarm::Alarm;
pub use consensus::{ConsensusError, Timeouts, TimerId};
pub use io::{
    Committed, Config, Effect, Forwarding, Input, MissingBlocks, MissingData, MissingPart,
    NetworkCommand, Now, Pace, PeerHead, Start, Timer,
};
pub use journal::{Journal, JournalError};
#[doc(hidden)]
pub use malachite_context as library_types;
pub use refusal::{Answers, DropCause, Refusal};
pub use timing::Stopwatch;
pub use voting::{NotVoting, VotingStart};
pub use waiting::{ConsensusStep, WaitingFor};

use candidates::Candidates;
use consensus::Consensus;
use early::EarlyMessages;
use inputs::peer_blocks::BlockSync;
use io::StepContext;
use latency::QuorumLatency;
use ledger::{
    block::CertifiedHeader,
    hash::{Address, BlockHash, TxId},
    state::{State, UnreadableEntry, entries::Account},
    transaction::VerifiedTransaction,
    units::{Height, Nonce, Round},
    upgrade::ApprovalPool,
};
use mempool::{Mempool, Source};
use message::SignedProposal;
use pacing::{ANNOUNCE_EVERY, Pacing};
use proposers::Proposers;
use recent_votes::RecentVotes;
use startup::Startup;
use std::{collections::BTreeMap, sync::Arc};
use timing::{ExecutionTimer, StoppedWatch};
use waiting::HeightPhase;

/// One node's consensus, mempool and execution.
pub struct Replica {
    config: Config,
    address: Address,
    consensus: Consensus,
    state: State,
    head: Option<CertifiedHeader>,
    candidates: Candidates,
    mempool: Mempool,
    /// The pages of the last report, until the signer has signed them.
    unsigned_report: Option<ledger::picture::WaitingReport>,
    pacing: Pacing,
    block_sync: BlockSync,
    voting: VotingStart,
    /// `None` once this node has begun a height that was not known to be decided.
    startup: Option<Startup>,
    /// The highest block that a peer has proven to be final.
    decided: Height,
    /// Whether this node was removed from the validators since its start.
    was_removed: bool,
    /// Whether a block since the last snapshot height has requested a snapshot.
    awaits_snapshot: bool,
    /// Whether the present pause is for a report, so that transactions do not end it.
    awaits_report: bool,
    /// Whether [`Timer::Fuel`] is set.
    has_fuel_timer: bool,
    phase: HeightPhase,
    /// Whether this node disagrees with the chain, or lacks its rules. Then it does not continue.
    halted: bool,
    /// Set only in a testnet, see [`Self::corrupt_balance`].
    account_to_corrupt: Option<Address>,
    upgrade_approvals: ApprovalPool,
    /// This node's own proposal in the latest round of this height, to be published again.
    proposed: Option<SignedProposal>,
    /// This node's own block of this height, if executing it took too long for its round.
    late_block: Option<BlockHash>,
    execution_timer: ExecutionTimer,
    proposers: Proposers,
    latency: QuorumLatency,
    /// What the network core was last asked to fetch.
    fetching: Vec<inputs::bodies::MissingOutline>,
    /// Whether [`Timer::AfterSlowCommit`] is set.
    collects_transactions: bool,
    /// Messages of heights that have not begun here: of the next one, and during a pause also of the one after it. Others send these only
    /// once, so a node that is one height late needs to keep them.
    early: BTreeMap<Height, EarlyMessages>,
    recent_votes: RecentVotes,
    effects: Vec<Effect>,
}

impl Replica {
    /// Like [`Self::start_timed`], for a replica whose blocks end only by their bytes and fuel.
    pub fn start(
        config: Config,
        start: Start,
        now: Now,
        journal: &mut dyn Journal,
    ) -> Result<(Self, Vec<Effect>), ConsensusError> {
        Self::start_timed(config, start, now, journal, Arc::new(StoppedWatch))
    }

    /// Starts a replica from its disk, and replays the write-ahead log.
    ///
    /// # Errors
    /// [`ConsensusError`]: the node must stop.
    pub fn start_timed(
        config: Config,
        start: Start,
        now: Now,
        journal: &mut dyn Journal,
        stopwatch: Arc<dyn Stopwatch>,
    ) -> Result<(Self, Vec<Effect>), ConsensusError> {
        let Start {
            state,
            head,
            wal,
            voting,
            restored,
        } = start;
        let key = config.signer.as_ref().map(|signer| signer.public_key());
        let address = key.unwrap_or_else(|| config.key.public_key()).address();
        let consensus = Consensus::with_signer(
            (config.key.clone(), config.signer.clone()),
            config.chain,
            state.height(),
            state.next_validators(),
            config.timeouts,
            config.signatures.clone(),
        );
        let mut replica = Self {
            address,
            consensus,
            head,
            candidates: Candidates::default(),
            mempool: Mempool::new(config.mempool, state.last_snapshot_height())
                .reported_by(address)
                .holding_until_released(),
            unsigned_report: None,
            pacing: Pacing::default(),
            block_sync: BlockSync::default(),
            voting,
            startup: None,
            decided: Height::GENESIS,
            was_removed: false,
            awaits_snapshot: false,
            awaits_report: false,
            has_fuel_timer: false,
            phase: HeightPhase::UnderWay,
            halted: false,
            account_to_corrupt: None,
            upgrade_approvals: ApprovalPool::default(),
            proposed: None,
            late_block: None,
            execution_timer: ExecutionTimer::new(stopwatch, config.timeouts.propose),
            proposers: Proposers::default(),
            latency: QuorumLatency::default(),
            fetching: Vec::new(),
            collects_transactions: false,
            early: BTreeMap::new(),
            recent_votes: RecentVotes::default(),
            effects: Vec::new(),
            config,
            state,
        };
        let step = &mut StepContext { now, journal };
        replica.voting.begin(replica.state.height());
        replica.emit(Effect::SetTimer(Timer::Announce, ANNOUNCE_EVERY));
        replica.set_signer_timer();
        // Before any block: a report of waiting transactions must contain them.
        replica.restore_transactions(restored);
        replica.begin_first_height(wal, step)?;
        let effects = replica.finish(step)?;
        Ok((replica, effects))
    }

    /// The state after the last committed block.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// The last committed block's header and certificate. `None` at the genesis.
    pub const fn head(&self) -> Option<&CertifiedHeader> {
        self.head.as_ref()
    }

    pub const fn mempool(&self) -> &Mempool {
        &self.mempool
    }

    /// Returns a transaction that is pending or in a proposed block, for a peer that lacks it.
    pub fn transaction(&self, id: &TxId) -> Option<&VerifiedTransaction> {
        self.mempool
            .get(id)
            .or_else(|| self.candidates.transaction(id))
    }

    /// The nonce for an account's next transaction, after its pending ones.
    pub fn next_nonce(&self, address: &Address) -> Result<Nonce, UnreadableEntry> {
        let account: Account = self.state.entry(address)?.unwrap_or_default();
        Ok(self.mempool.next_nonce(address, account.nonce))
    }

    /// Whether this node votes at the current height: it is a validator, knows what it has signed, and agrees with the chain.
    pub fn is_voting(&self) -> bool {
        let set = self.state.next_validators();
        let may_vote = self.voting.may_vote(self.next_height()) && self.can_sign();
        !self.halted && set.get(&self.address).is_some() && may_vote
    }

    /// False for a spare node, and for one whose signer does not answer.
    fn can_sign(&self) -> bool {
        self.config.signer.as_ref().is_none_or(|s| s.is_active())
    }

    /// Why this validator does not vote yet. `None` if it votes, has diverged or is no validator.
    pub fn why_not_voting(&self) -> Option<NotVoting> {
        let set = self.state.next_validators();
        set.get(&self.address).filter(|_| !self.halted)?;
        self.voting
            .why_not_voting(self.state.height(), set, &self.address)
    }

    /// What the current height waits for. `None` between two heights, and if this node disagrees with the chain.
    pub fn waiting_for(&self) -> Option<WaitingFor> {
        let is_deciding = !self.halted && self.phase == HeightPhase::UnderWay;
        is_deciding.then(|| self.consensus.waiting_for())
    }

    /// The current round of the height after [`state`](Self::state), or 0 if that height has not begun.
    pub fn round(&self) -> Round {
        if self.consensus.height() == self.next_height() {
            self.consensus.round()
        } else {
            Round(0)
        }
    }

    /// Processes one input.
    ///
    /// # Errors
    /// [`ConsensusError`]: the node must stop, and start again from its disk.
    pub fn step(
        &mut self,
        input: Input,
        now: Now,
        journal: &mut dyn Journal,
    ) -> Result<Vec<Effect>, ConsensusError> {
        let step = &mut StepContext { now, journal };
        // A node that disagrees with the chain neither follows it nor signs anything. But it passes on
        // the transactions of its clients.
        if !self.halted || matches!(input, Input::Pace(_)) {
            self.handle(input, step)?;
        }
        self.finish(step)
    }

    fn handle(&mut self, input: Input, step: &mut StepContext<'_>) -> Result<(), ConsensusError> {
        match input {
            Input::Timer(timer) => self.handle_timer(timer, step)?,
            Input::Pace(pace) => self.set_pace(pace, step.now),
            Input::Announced {
                peer,
                ids,
                is_repeated,
            } => self.ask_for_announced(peer, ids, is_repeated),
            Input::Wanted { peer, ids } => self.resend(peer, &ids),
            Input::Message { from, message } => self.receive(from, message, step)?,
            Input::ValidatorTransactions {
                transactions,
                epoch,
            } => {
                let source = Source::Peer {
                    epoch,
                    from_validator: true,
                };
                self.receive_bodies(&transactions, step)?;
                self.add_peer_transactions(transactions, source);
            }
            Input::FollowerTransactions {
                transactions,
                epoch,
                forwarding,
            } => {
                self.receive_bodies(&transactions, step)?;
                self.add_follower_transactions(transactions, epoch, forwarding, step.now);
            }
            Input::Bodies(transactions) => self.receive_bodies(&transactions, step)?,
            Input::PeerHead(head) => self.receive_peer_head(head),
            Input::UpgradeApprovals(approvals) => {
                self.upgrade_approvals = approvals;
                let may_begin =
                    self.phase == HeightPhase::Pausing && !self.is_before_genesis(step.now);
                if may_begin && self.upgrade_quorum().is_some() {
                    self.begin_height(step)?;
                }
            }
            Input::PeerDisconnected(peer) => self.block_sync.forget(&peer),
            Input::Blocks { peer, blocks } => self.receive_blocks(peer, &blocks, step)?,
        }
        Ok(())
    }

    /// Submits the transactions of this node's clients to the mempool. A node that disagrees with the chain accepts them too, since
    /// others can put them into blocks.
    ///
    /// # Errors
    /// [`ConsensusError`]: the node must stop, and start again from its disk.
    pub fn submit(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        now: Now,
        journal: &mut dyn Journal,
    ) -> Result<(Answers, Vec<Effect>), ConsensusError> {
        let answers = self.add_client_transactions(transactions);
        self.release_transactions(now);
        Ok((answers, self.finish(&mut StepContext { now, journal })?))
    }

    /// The height after [`state`](Self::state), which this node decides next.
    fn next_height(&self) -> Height {
        self.state.height().next()
    }

    fn emit(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    fn send(&mut self, command: NetworkCommand) {
        self.emit(Effect::Network(command));
    }

    /// Ends a step. This is the only way for effects to leave the replica.
    fn finish(&mut self, step: &mut StepContext<'_>) -> Result<Vec<Effect>, ConsensusError> {
        self.run_consensus(step)?;
        self.fetch_missing_data();
        self.execution_timer.end_step(step.now.unix);
        self.consensus.sync_signatures(step.journal)?;
        Ok(std::mem::take(&mut self.effects))
    }
}
