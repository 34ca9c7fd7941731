//! What a signer has signed at its last height, and so what it may sign. It does no I/O.
//!
//! These rules hold whichever nodes ask, and whatever they have forgotten:
//! - Heights and rounds go back only to repeat an answer. Each step has one message.
//! - After a precommit for a block, a prevote for another block needs a node that knows of that
//!   lock or a later one. Otherwise it becomes a prevote for nil, which is always safe.

#[cfg(test)]
mod tests;

use crate::replica::remote::Signable;
use ledger::{
    certificate::{BlockProposal, Vote, VoteKind},
    hash::BlockHash,
    keys::PublicKey,
    units::{Height, Round, TimestampMs},
};
use serde::{Deserialize, Serialize};

/// The rounds whose messages are kept. They fit into a slot of the guard's file.
const ROUNDS_KEPT: u32 = 32;
const EARLIER_VOTES_KEPT: usize = 8;
/// A key whose guard is new may have voted this far above what its node shows.
const UNKNOWN_HEIGHTS: u64 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guard {
    /// Nothing is signed below this height. `None` until it is known what the key has signed before.
    pub floor: Option<Height>,
    /// The active node.
    pub holder: Option<PublicKey>,
    /// When the newest certificate ends. The next one must end later.
    pub certified_until: TimestampMs,
    pub height: Height,
    round: Round,
    lock: Option<(Round, BlockHash)>,
    proposals: Vec<BlockProposal>,
    votes: Vec<Vote>,
    /// The last votes of the height before. The node that had them may be lost before any peer has.
    earlier: Vec<Vote>,
}

impl Guard {
    /// Makes a node that decides `next` the active one, unless that would be in the middle of a height.
    pub fn take_over(&mut self, node: PublicKey, next: Height) -> bool {
        if self.holder.is_some() {
            if next <= self.height {
                return false;
            }
            self.floor = self.floor.map(|floor| floor.max(self.height.next()));
        }
        self.holder = Some(node);
        true
    }

    /// Takes the operator's word that the key has signed nothing else from `height` on. Returns false
    /// if the chain was already past it when the guard began: the word was about an earlier guard.
    pub fn vote_from(&mut self, height: Height) -> bool {
        let is_current = (self.floor).is_some_and(|floor| floor <= height.after(UNKNOWN_HEIGHTS));
        if is_current {
            self.floor = Some(height);
        }
        is_current
    }

    /// Records and returns what to sign for the active node. `first` is the chain's first height.
    pub fn admit(&mut self, asked: Signable, first: Height) -> Option<Signable> {
        match asked {
            Signable::Proposal(proposal) => {
                let is_new = self.reach(proposal.height, proposal.round, first)?;
                match self.proposals.iter().find(|p| p.round == proposal.round) {
                    Some(before) => (*before == proposal).then_some(asked),
                    None => is_new
                        .then(|| self.proposals.push(proposal))
                        .map(|()| asked),
                }
            }
            Signable::Vote { vote, lock } => {
                let step = |v: &Vote| (v.height, v.round, v.kind);
                if let Some(&vote) = self.earlier.iter().find(|v| step(v) == step(&vote)) {
                    return Some(Signable::Vote { vote, lock });
                }
                let is_new = self.reach(vote.height, vote.round, first)?;
                let vote = match self.votes.iter().find(|v| step(v) == step(&vote)) {
                    Some(before) => *before,
                    None => is_new.then(|| self.record(vote, lock))?,
                };
                Some(Signable::Vote { vote, lock })
            }
            Signable::Report(_) | Signable::HashedReport(_) | Signable::Root(_) => Some(asked),
        }
    }

    /// Moves on to a round. Returns whether it is the last one, or `None` if its height is over.
    fn reach(&mut self, height: Height, round: Round, first: Height) -> Option<bool> {
        let unknown = match height <= first {
            true => Height::GENESIS,
            false => height.after(UNKNOWN_HEIGHTS),
        };
        if height < self.height.max(*self.floor.get_or_insert(unknown)) {
            return None;
        }
        if height > self.height {
            (self.height, self.round, self.lock) = (height, round, None);
            self.proposals.clear();
            self.earlier = std::mem::take(&mut self.votes);
            let older = self.earlier.len().saturating_sub(EARLIER_VOTES_KEPT);
            self.earlier.drain(..older);
        }
        self.round = self.round.max(round);
        let oldest = Round(self.round.0.saturating_sub(ROUNDS_KEPT));
        self.proposals.retain(|proposal| proposal.round >= oldest);
        self.votes.retain(|vote| vote.round >= oldest);
        Some(round == self.round)
    }

    fn record(&mut self, mut vote: Vote, known_lock: Option<Round>) -> Vote {
        match (vote.kind, vote.block, self.lock) {
            (VoteKind::Precommit, Some(block), _) => self.lock = Some((vote.round, block)),
            (VoteKind::Prevote, Some(block), Some((round, locked)))
                if (block != locked || round == vote.round) && known_lock < Some(round) =>
            {
                vote.block = None;
            }
            _ => {}
        }
        self.votes.push(vote);
        vote
    }
}
