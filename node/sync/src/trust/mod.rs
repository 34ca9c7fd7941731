//! Finds the validators whose signatures make a snapshot trustworthy.
//!
//! Trust begins with the genesis, the node's own last block, or a *checkpoint* that the operator
//! names. If the blocks from there on are gone, peers' headers lead to the present validators.
//! Otherwise a node that cannot verify a snapshot executes the blocks.

mod checkpoint;
mod follower;
mod headers;

pub use follower::{FollowStep, HeaderFollower, ProvenHeader};

use crate::{SyncFacts, Time};
use checkpoint::CheckpointSearch;
use headers::HeaderSearch;
use ledger::{
    light::{Checkpoint, LightBlock, TRUSTING_PERIOD_MS},
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};
use std::time::Duration;

/// How often a search needs [`TrustInput::Tick`].
pub const TICK_EVERY: Duration = Duration::from_millis(100);

/// The validators whose signatures are trusted, and the lowest height at which they are.
#[derive(Clone, Debug)]
pub struct Trust {
    pub validators: ValidatorSet,
    pub height_min: Height,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrustFailure {
    /// The node's last block is too old (see [`has_expired`]), and there is no newer checkpoint.
    Expired(Height),
    NoCheckpoint {
        checkpoint: Checkpoint,
        why: String,
    },
}

#[derive(Clone, Debug)]
pub enum TrustInput<P> {
    /// The first input, and one every [`TICK_EVERY`].
    Tick,
    /// The answer to [`TrustOutput::Ask`].
    Header {
        peer: P,
        height: Height,
        answer: HeaderAnswer,
    },
}

#[derive(Clone, Debug)]
pub enum HeaderAnswer {
    /// An encoded [`LightBlock`], if the peer is honest.
    Bytes(Vec<u8>),
    NotFound,
    Failed,
}

impl HeaderAnswer {
    /// The unverified header, if the answer has one.
    pub fn decode(&self) -> Option<LightBlock> {
        match self {
            Self::Bytes(bytes) => LightBlock::decode(bytes).ok(),
            Self::NotFound | Self::Failed => None,
        }
    }
}

#[derive(Debug)]
pub enum TrustOutput<P> {
    Ask {
        peer: P,
        height: Height,
    },
    /// Store these verified headers, so that clients and other nodes can follow them, too.
    KeepHeaders(Vec<LightBlock>),
    CheckpointMissing {
        checkpoint: Checkpoint,
        why: String,
    },
    CheckpointReceived {
        checkpoint: Checkpoint,
        peer: P,
    },
    /// A peer has sent another block than the checkpoint.
    OtherBlock {
        checkpoint: Checkpoint,
        peer: P,
        why: String,
    },
    /// The last output.
    Done(Result<Trust, TrustFailure>),
}

/// Whether a header is too old for its validators to be trusted. They may have sold or lost their
/// keys since. The validators of the genesis do not expire.
pub const fn has_expired(time: TimestampMs, now: TimestampMs) -> bool {
    now.0.saturating_sub(time.0) > TRUSTING_PERIOD_MS
}

pub struct TrustSearch<P> {
    /// The result so far.
    trust: Trust,
    has_checkpoint: bool,
    phase: SearchPhase<P>,
}

enum SearchPhase<P> {
    Checkpoint(CheckpointSearch<P>),
    NeedsHeaders,
    Headers(Box<HeaderSearch<P>>),
    Decided(Result<(), TrustFailure>),
    Finished,
}

impl<P: Copy + Ord> TrustSearch<P> {
    pub fn for_new_node(
        checkpoint: Option<Checkpoint>,
        now: Time,
        facts: &SyncFacts<'_, P>,
    ) -> Self {
        let needs_snapshot = facts.genesis.continues.is_some() || facts.is_next_block_gone();
        let phase = match checkpoint {
            Some(checkpoint) => {
                SearchPhase::Checkpoint(CheckpointSearch::new(checkpoint, now.elapsed))
            }
            None if needs_snapshot => SearchPhase::NeedsHeaders,
            None => SearchPhase::Decided(Ok(())),
        };
        Self::new(facts.genesis_validators.clone(), Height(1), phase)
    }

    pub(crate) fn for_node_with_state(
        checkpoint: Option<Checkpoint>,
        height_min: Height,
        are_blocks_gone: bool,
        now: Time,
        facts: &SyncFacts<'_, P>,
    ) -> Self {
        let own = facts.height();
        let is_expired = facts
            .tip
            .as_ref()
            .is_some_and(|(_, head)| has_expired(head.header.time, now.unix));
        let phase = if is_expired {
            match checkpoint.filter(|checkpoint| checkpoint.height > own) {
                Some(newer) => SearchPhase::Checkpoint(CheckpointSearch::new(newer, now.elapsed)),
                None => SearchPhase::Decided(Err(TrustFailure::Expired(own))),
            }
        } else if are_blocks_gone {
            SearchPhase::NeedsHeaders
        } else {
            SearchPhase::Decided(Ok(()))
        };
        Self::new(facts.validators().clone(), height_min, phase)
    }

    const fn new(validators: ValidatorSet, height_min: Height, phase: SearchPhase<P>) -> Self {
        Self {
            trust: Trust {
                validators,
                height_min,
            },
            has_checkpoint: matches!(phase, SearchPhase::Checkpoint(_)),
            phase,
        }
    }

    pub fn handle(
        &mut self,
        now: Time,
        facts: &SyncFacts<'_, P>,
        input: TrustInput<P>,
    ) -> Vec<TrustOutput<P>> {
        let mut outputs = Vec::new();
        match &mut self.phase {
            SearchPhase::Checkpoint(search) => {
                match search.handle(now.elapsed, facts, input, &mut outputs) {
                    Some(Ok(trust)) => self.accept_checkpoint(trust, facts),
                    Some(Err(failure)) => self.phase = SearchPhase::Decided(Err(failure)),
                    None => {}
                }
            }
            SearchPhase::Headers(search) => search.handle(input, &mut outputs),
            SearchPhase::NeedsHeaders | SearchPhase::Decided(_) | SearchPhase::Finished => {}
        }
        self.advance(now.elapsed, facts, &mut outputs);
        outputs
    }

    fn accept_checkpoint(&mut self, trust: Trust, facts: &SyncFacts<'_, P>) {
        // Clients that trust the genesis need the headers that lead to other validators.
        self.phase = if facts.tip.is_none() && trust.validators != *facts.genesis_validators {
            SearchPhase::NeedsHeaders
        } else {
            SearchPhase::Decided(Ok(()))
        };
        self.trust.validators = trust.validators;
        self.trust.height_min = self.trust.height_min.max(trust.height_min);
    }

    /// Passes through all phases that wait for nothing.
    fn advance(
        &mut self,
        now: Duration,
        facts: &SyncFacts<'_, P>,
        outputs: &mut Vec<TrustOutput<P>>,
    ) {
        loop {
            self.phase = match std::mem::replace(&mut self.phase, SearchPhase::Finished) {
                SearchPhase::NeedsHeaders => match HeaderSearch::start(now, facts, outputs) {
                    Some(search) => SearchPhase::Headers(Box::new(search)),
                    None => SearchPhase::Decided(Ok(())),
                },
                SearchPhase::Headers(search) if search.is_finished(now) => {
                    // A checkpoint outranks headers that begin with the old keys of the genesis.
                    if let Some(validators) = search.finish(facts, outputs)
                        && !self.has_checkpoint
                    {
                        self.trust.validators = validators;
                    }
                    SearchPhase::Decided(Ok(()))
                }
                SearchPhase::Decided(result) => {
                    outputs.push(TrustOutput::Done(result.map(|()| self.trust.clone())));
                    SearchPhase::Finished
                }
                waiting => {
                    self.phase = waiting;
                    return;
                }
            };
        }
    }
}

#[cfg(test)]
mod tests;
