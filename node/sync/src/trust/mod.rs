//! Finds the validators whose signatures make a snapshot trustworthy.
//!
//! Trust begins with the genesis, the node's own last block, or a *checkpoint* that the operator
//! names. If the blocks from there on are gone, peers' headers lead to the present validators.
//! Otherwise a node that cannot verify a snapshot executes the blocks.
//!
//! A checkpoint above the node's last block always comes first. So no node jumps over one that it
//! has not checked, or accepts a snapshot below it.

mod checkpoint;
mod follower;
mod headers;

pub use follower::{FollowStep, HeaderFollower, ProvenHeader};

use crate::{SyncFacts, Time};
use checkpoint::CheckpointSearch;
use headers::HeaderSearch;
use ledger::{
    light::{Checkpoint, LightBlock, TRUSTING_PERIOD_MS, TrustedHeader},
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
    /// The checkpoint's block, if the validators follow from it. A node keeps it with the snapshot,
    /// as a record of the check.
    pub checkpoint: Option<Box<LightBlock>>,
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
    /// Whether the node cannot fall back on blocks, and so must follow any change of validators.
    needs_snapshot: bool,
    phase: SearchPhase<P>,
}

enum SearchPhase<P> {
    Checkpoint(CheckpointSearch<P>),
    NeedsHeaders(HeadersFrom),
    Headers(HeadersFrom, Box<HeaderSearch<P>>),
    Decided(Result<(), TrustFailure>),
    Finished,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum HeadersFrom {
    /// The node's last block, or the genesis.
    OwnBlock,
    Checkpoint,
}

impl<P: Copy + Ord> TrustSearch<P> {
    pub fn for_new_node(
        checkpoint: Option<Checkpoint>,
        now: Time,
        facts: &SyncFacts<'_, P>,
    ) -> Self {
        let needs_snapshot = facts.genesis.continues.is_some() || facts.is_next_block_gone();
        Self::new(checkpoint, Height(1), needs_snapshot, now, facts)
    }

    pub(crate) fn new(
        checkpoint: Option<Checkpoint>,
        height_min: Height,
        needs_snapshot: bool,
        now: Time,
        facts: &SyncFacts<'_, P>,
    ) -> Self {
        let own = facts.height();
        let is_expired = facts
            .tip
            .as_ref()
            .is_some_and(|(_, head)| has_expired(head.header.time, now.unix));
        let phase = match checkpoint.filter(|checkpoint| checkpoint.height > own) {
            Some(newer) => SearchPhase::Checkpoint(CheckpointSearch::new(newer, now.elapsed)),
            None if is_expired => SearchPhase::Decided(Err(TrustFailure::Expired(own))),
            None if needs_snapshot => SearchPhase::NeedsHeaders(HeadersFrom::OwnBlock),
            None => SearchPhase::Decided(Ok(())),
        };
        Self {
            trust: Trust {
                validators: facts.validators().clone(),
                height_min,
                checkpoint: None,
            },
            needs_snapshot,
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
                    Some(Ok(block)) => self.accept_checkpoint(block),
                    Some(Err(failure)) => self.phase = SearchPhase::Decided(Err(failure)),
                    None => {}
                }
            }
            SearchPhase::Headers(_, search) => search.handle(input, &mut outputs),
            SearchPhase::NeedsHeaders(_) | SearchPhase::Decided(_) | SearchPhase::Finished => {}
        }
        self.advance(now.elapsed, facts, &mut outputs);
        outputs
    }

    fn accept_checkpoint(&mut self, block: LightBlock) {
        // Clients that trust the genesis need the headers that lead to other validators.
        self.phase = if block.validators == self.trust.validators {
            self.after_checkpoint()
        } else {
            SearchPhase::NeedsHeaders(HeadersFrom::OwnBlock)
        };
        self.trust = Trust {
            validators: block.validators.clone(),
            height_min: self.trust.height_min.max(block.header.height),
            checkpoint: Some(Box::new(block)),
        };
    }

    const fn after_checkpoint(&self) -> SearchPhase<P> {
        if self.needs_snapshot {
            SearchPhase::NeedsHeaders(HeadersFrom::Checkpoint)
        } else {
            SearchPhase::Decided(Ok(()))
        }
    }

    fn first_header(&self, from: HeadersFrom, facts: &SyncFacts<'_, P>) -> Option<TrustedHeader> {
        let block = match (from, &facts.tip) {
            (HeadersFrom::Checkpoint, _) => *self.trust.checkpoint.clone()?,
            (HeadersFrom::OwnBlock, Some((_, head))) => {
                LightBlock::new(head.clone(), facts.validators().clone())
            }
            (HeadersFrom::OwnBlock, None) => return TrustedHeader::genesis(facts.genesis).ok(),
        };
        TrustedHeader::block(block.checkpoint(), block).ok()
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
                SearchPhase::NeedsHeaders(from) => match self.first_header(from, facts) {
                    Some(first) => {
                        let search = HeaderSearch::start(first, now, facts, outputs);
                        SearchPhase::Headers(from, Box::new(search))
                    }
                    None => SearchPhase::Decided(Ok(())),
                },
                SearchPhase::Headers(from, search) if search.is_finished(now) => {
                    let proven = search.finish(facts, outputs);
                    // A checkpoint outranks headers that begin with older keys.
                    if from == HeadersFrom::OwnBlock && self.trust.checkpoint.is_some() {
                        self.after_checkpoint()
                    } else {
                        if let Some(validators) = proven {
                            self.trust.validators = validators;
                        }
                        SearchPhase::Decided(Ok(()))
                    }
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
