//! Runs the consensus library, and handles its effects.
//!
//! The library implements Tendermint (Buchman, Kwon, Milosevic 2018) as a coroutine that yields effects. This module does what it leaves
//! to its host, and what keeps a node from voting twice:
//!
//! - A signature, and all that led to it, is durable before it leaves the replica.
//! - The sign guard returns the earlier vote or proposal if the same height, round and step is signed again.
//! - Timers of an earlier height never reach the library, whose timeouts have no height.
//! - Certificates count only known signers, each once, and every signature is verified.
//! - Verified signatures are remembered, since the library asks for them again.
//!
//! The module `verify` checks certificates.
//!
//! # Trust
//! The caller has verified the sender and the signature of every input from outside.

mod guard;
mod host;
mod queries;
mod records;
mod remote_votes;
#[cfg(test)]
mod tests;
mod verify;

pub use records::{polka_of, round_of};

use super::{
    evidence::{Conflicts, conflicts},
    journal::{Journal, JournalError},
    malachite_context::{self as types, Address, Chain, Content, Height, Vote, to_ledger_round},
    message::{SignedProposal, SignedVote, VoteSet, WalRecord, from_core_proposal, from_core_vote},
    signature_cache::SignatureCache,
    waiting::{ConsensusStep, WaitingFor},
};
use arc_malachitebft_core_consensus::{
    self as library, ConsensusMsg, Effect, Input, LivenessMsg, Params, Resumable, Resume,
    SignedConsensusMsg, State, process,
};
use arc_malachitebft_core_types as core;
use core::{
    LinearTimeouts, NilOrVal, RoundCertificate, RoundCertificateType, Timeout, ValuePayload,
    VoteExtensionPolicy, VoteType,
};
use guard::SignGuard;
use host::Host;
use ledger::{
    codec,
    hash::{BlockHash, ChainId},
    keys::{PublicKey, SecretKey, Signature},
    units::{Height as LedgerHeight, Round as LedgerRound},
    validators::ValidatorSet as LedgerSet,
};
use records::{input_of, record_of};
use std::time::Duration;

/// The library keeps inputs for the next height only, since its validators are known.
const QUEUED_HEIGHTS_MAX: usize = 2;
/// Inputs that the library keeps for the next height. Their signatures are verified, so only validators can fill the room.
const QUEUED_INPUTS_MAX: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimerId(pub u64);

/// What consensus asks the replica to do, in order.
#[derive(Debug)]
pub enum Action {
    PublishVote(SignedVote),
    /// Publish a proposal with its block.
    PublishProposal(SignedProposal),
    /// Publish this node's own proposal again, if there is one, since others may have missed it.
    RepublishProposal,
    /// Publish a quorum's prevotes for a block.
    PublishPolka(VoteSet),
    /// Publish votes that prove that a round is over, or that a later one has begun.
    PublishRound {
        /// Whether the votes only allow skipping to a later round. Otherwise they are a quorum's precommits.
        skip: bool,
        votes: VoteSet,
    },
    /// Call [`Consensus::timer_expired`] after this time.
    Timer(TimerId, Duration),
    /// Create a block and propose it in this round.
    Propose(LedgerHeight, LedgerRound),
    /// Block sync has fetched this block, and its certificate is valid: check the block.
    ValidateSynced(LedgerHeight, LedgerRound, BlockHash, ledger::hash::Address),
    /// The certificate of a block that was fetched by block sync is invalid.
    RejectSynced(String),
    /// This block is decided.
    Decided(ledger::certificate::Certificate),
    /// These validators have signed conflicting messages at this height.
    ReportConflicts(LedgerHeight, Conflicts),
    /// The height is finished.
    Finalized,
}

/// Why consensus cannot go on. The node must stop.
#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    /// The disk has failed.
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("the consensus library has failed: {0}")]
    Library(String),
}

impl From<library::Error<Chain>> for ConsensusError {
    fn from(error: library::Error<Chain>) -> Self {
        Self::Library(error.to_string())
    }
}

/// This node's part in consensus, for one height after another.
pub struct Consensus {
    library: State<Chain>,
    host: Host,
}

/// How long a replica waits in the first round. Each later round adds half of these values. The first round is shorter if its proposer has
/// failed recently, see the module `proposers`. All rounds are longer on a slow network, see `latency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The wait for a proposal. Each height whose proposer is offline costs this time.
    pub propose: Duration,
    /// The wait for late votes, once a quorum has voted.
    pub vote: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            propose: Duration::from_millis(500),
            vote: Duration::from_millis(300),
        }
    }
}

impl Consensus {
    /// Prepares consensus for the height after `decided`. It begins with [`start`](Self::start).
    pub fn new(
        key: SecretKey,
        chain: ChainId,
        decided: LedgerHeight,
        set: &LedgerSet,
        timeouts: Timeouts,
        verified: SignatureCache,
    ) -> Self {
        Self::with_signer((key, None), chain, decided, set, timeouts, verified)
    }

    /// Like [`Self::new`]. With a signer, the validator is that of the signer's key.
    pub fn with_signer(
        (key, signer): (
            SecretKey,
            Option<std::sync::Arc<dyn super::remote::RemoteSigner>>,
        ),
        chain: ChainId,
        decided: LedgerHeight,
        set: &LedgerSet,
        timeouts: Timeouts,
        verified: SignatureCache,
    ) -> Self {
        let own = signer.as_ref().map_or(key.public_key(), |s| s.public_key());
        let address = Address(own.address());
        let params = Params {
            address,
            threshold_params: core::ThresholdParams::default(),
            value_payload: ValuePayload::ProposalAndParts,
            enabled: true,
        };
        let library = State::new(
            Chain,
            Height(decided.next()),
            set.into(),
            params,
            QUEUED_HEIGHTS_MAX,
            QUEUED_INPUTS_MAX,
        );
        let host = Host {
            guard: SignGuard::new(key, chain),
            remote: signer.map(remote_votes::RemoteVotes::new),
            timers: Vec::new(),
            next_timer: 0,
            replaying: false,
            has_signed: false,
            verified,
            first_round: timeouts,
            learned: timeouts,
            validators: set.len(),
            timeouts,
            actions: Vec::new(),
        };
        Self { library, host }
    }

    /// Sets the timeouts for the first round of the next height. Call this before [`start`](Self::start).
    pub const fn set_first_round(&mut self, timeouts: Timeouts) {
        self.host.first_round = timeouts;
    }

    /// Sets the timeouts from which those of the later rounds grow.
    pub const fn set_learned(&mut self, timeouts: Timeouts) {
        self.host.learned = timeouts;
    }

    /// Starts a height, and replays its records from the write-ahead log. If `votes` is false, this node only follows.
    ///
    /// # Errors
    /// [`ConsensusError`]. Do not use this value any more after an error.
    pub fn start(
        &mut self,
        height: LedgerHeight,
        set: &LedgerSet,
        votes: bool,
        wal: &[WalRecord],
        journal: &mut dyn Journal,
    ) -> Result<(), ConsensusError> {
        self.library.params.enabled = votes;
        // Report conflicts that came after the end of the last height. Starting the next one would discard them.
        let driver = &mut self.library.driver;
        let late = conflicts(driver.take_vote_evidence(), driver.take_proposal_evidence());
        self.host.report_conflicts(self.library.height().0, late);
        let host = &mut self.host;
        host.validators = set.len();
        host.timers.clear();
        host.guard.forget_below(height);
        host.remote.iter_mut().for_each(|r| r.begin_height());
        for record in wal {
            host.guard.remember(record);
        }
        let inputs: Vec<Input<Chain>> = wal
            .iter()
            .filter_map(|record| input_of(height, record))
            .collect();
        host.replaying = true;
        // `is_restart` is false even after a crash: true would discard pending inputs.
        self.feed(
            Input::StartHeight(
                Height(height),
                set.into(),
                false,
                None,
                VoteExtensionPolicy::Disabled,
            ),
            journal,
        )?;
        self.library
            .record_recovered_own_precommit_extensions(inputs.iter());
        self.library.index_wal_entries(inputs.iter());
        for input in inputs {
            self.feed(input, journal)?;
        }
        self.library.reset_entries_index();
        self.host.replaying = false;
        Ok(())
    }

    /// Makes what this node has signed durable. Call this before a signature leaves the replica, as
    /// an effect or in a certificate. One that is lost before that was never seen by anybody.
    pub fn sync_signatures(&mut self, journal: &mut dyn Journal) -> Result<(), JournalError> {
        if std::mem::take(&mut self.host.has_signed) {
            journal.sync()
        } else {
            Ok(())
        }
    }

    /// Counts and publishes the votes that the signer signs now, and did not before.
    pub fn ask_signer_again(&mut self, journal: &mut dyn Journal) -> Result<(), ConsensusError> {
        let signed = self.host.remote.as_mut().map(|votes| votes.retry(journal));
        for vote in signed.transpose()?.into_iter().flatten() {
            self.host.actions.push(Action::PublishVote(vote));
            self.feed(Input::Vote(vote.into()), journal)?;
        }
        Ok(())
    }

    /// Removes and returns what consensus has asked for since the last call.
    pub fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.host.actions)
    }

    /// Whether a signature of a vote or proposal is valid. Valid signatures are remembered.
    pub fn verify(&mut self, content: Content, key: &PublicKey, signature: &Signature) -> bool {
        self.host.verified.is_valid(content, key, signature)
    }

    /// Tells consensus that a timer has expired. Returns whether the timer still mattered.
    pub fn timer_expired(
        &mut self,
        id: TimerId,
        journal: &mut dyn Journal,
    ) -> Result<bool, ConsensusError> {
        let Some(index) = self.host.timers.iter().position(|(_, timer)| *timer == id) else {
            return Ok(false);
        };
        let (timeout, _) = self.host.timers.swap_remove(index);
        self.feed(Input::TimeoutElapsed(timeout), journal)?;
        Ok(true)
    }

    /// Passes one input to the library.
    ///
    /// # Errors
    /// [`ConsensusError`]. Do not use this value any more after an error.
    pub fn feed(
        &mut self,
        input: Input<Chain>,
        journal: &mut dyn Journal,
    ) -> Result<(), ConsensusError> {
        self.process(input, journal)?;
        self.leave_lost_round();
        Ok(())
    }

    /// All inputs go through this function.
    fn process(
        &mut self,
        input: Input<Chain>,
        journal: &mut dyn Journal,
    ) -> Result<(), ConsensusError> {
        let library = &mut self.library;
        let host = &mut self.host;
        process!(
            input: input, state: library, metrics: &(),
            // An error returns and drops the coroutine half-way, so the caller must stop the node.
            with: effect => Ok::<_, ConsensusError>(host.handle(effect, journal)?)
        )
    }

    /// Ends the wait for late precommits if a quorum has precommitted nil: then this round cannot decide anything.
    fn leave_lost_round(&mut self) {
        let round = self.library.round();
        let waiting = Timeout::precommit(round);
        let timer = self.host.timers.iter().find(|(t, _)| *t == waiting);
        let Some((_, id)) = timer.copied() else {
            return;
        };
        let driver = &self.library.driver;
        let nil = driver.votes().per_round(round).map_or(0, |round| {
            let votes = round.votes();
            votes.get_weight(VoteType::Precommit, &NilOrVal::Nil)
        });
        let total = core::ValidatorSet::total_voting_power(driver.validator_set());
        if self
            .library
            .params
            .threshold_params
            .quorum
            .is_met(nil, total)
        {
            self.host.actions.push(Action::Timer(id, Duration::ZERO));
        }
    }
}
