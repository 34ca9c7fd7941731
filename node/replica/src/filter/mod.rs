//! Decides which consensus messages a node forwards and processes, so that a single validator cannot flood the others.
//!
//! - Votes and proposals: two different ones for each signer, round and step. Two prove that the signer has double-signed. Only rounds
//!   near this node's own count; a node reaches rounds further ahead by sets of votes.
//! - Sets of votes: one for each kind, round and block, in any round. They cannot be forged, since a set must [prove](super::signer) its
//!   claim. Locks and late nodes depend on them.
//! - Votes of past heights, within the same limits: they are not forwarded, but may prove that their signer has double-signed.
//! - Repeated messages: again after a second, since a node repeats a message only when it may have been lost.
//! - Messages of heights whose validators are not known yet: one for each peer and second, as a hint that others are ahead.

use super::{
    Now,
    message::{Message, VoteSet},
};
use ledger::{
    certificate::VoteKind,
    hash::{Address, BlockHash},
    keys::PublicKey,
    units::{Height, Round, TimestampMs},
};
use std::collections::{BTreeMap, HashMap};

/// How many rounds ahead of this node's own single votes count. Each allows a validator four more votes at each height.
const ROUNDS_AHEAD_MAX: u32 = 2;
/// How many rounds back they count. A late precommit can still decide an earlier round.
const ROUNDS_BEHIND_MAX: u32 = 10;
/// How many heights back votes count. They can still prove that a validator is present, or has double-signed.
pub const HEIGHTS_BEHIND_MAX: u64 = 64;
/// Different messages of one signer for one round and step.
const DIFFERENT_MAX: usize = 2;
/// Sets of votes that are remembered for one height, which is several hundred rounds. If there are more, the oldest rounds are forgotten.
const SETS_MAX: usize = 1024;
/// How long a repeated message is ignored. Validators repeat theirs after five seconds or more.
const REPEAT_AFTER_MS: u64 = 1000;
/// Peers whose hints are remembered. If there are more, all are forgotten.
const HINTS_MAX: usize = 1024;

/// What a signer chose: the block, and for a proposal its proof of lock.
type SignedChoice = (Option<BlockHash>, Option<Round>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MessageKind {
    Proposal,
    Prevote,
    Precommit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SetKind {
    Polka,
    RoundEnded,
    RoundSkipped,
}

/// The position and content of a message, and its signer.
#[derive(Clone, Copy, Debug)]
enum Subject {
    Signed(Round, MessageKind, Address, SignedChoice),
    Set(Round, SetKind, Option<BlockHash>),
}

/// The messages that were let through at one height, and when they last were.
#[derive(Debug, Default)]
struct PassedMessages {
    signed: BTreeMap<(Round, MessageKind, Address), Vec<(SignedChoice, TimestampMs)>>,
    sets: BTreeMap<(Round, SetKind, Option<BlockHash>), TimestampMs>,
}

/// Remembers which messages were let through.
#[derive(Debug, Default)]
pub struct MessageFilter {
    heights: BTreeMap<Height, PassedMessages>,
    hints: HashMap<PublicKey, TimestampMs>,
}

impl MessageFilter {
    /// Whether a message is new. `round` is this node's own round at the height `current_height`. If the message's signatures are valid, call
    /// [`record_passed`](Self::record_passed) next.
    pub fn is_wanted(
        &self,
        message: &Message,
        (current_height, round): (Height, Round),
        now: Now,
    ) -> bool {
        let height = message.height();
        if height < lowest_wanted(current_height) {
            return false;
        }
        let round = if height == current_height {
            round
        } else {
            Round(0)
        };
        let passed = self.heights.get(&height);
        match subject(message) {
            Subject::Signed(at, step, signer, choice) => {
                let first = round.0.saturating_sub(ROUNDS_BEHIND_MAX);
                let last = round.0.saturating_add(ROUNDS_AHEAD_MAX);
                let before = passed.and_then(|p| p.signed.get(&(at, step, signer)));
                let before = before.map_or(&[][..], Vec::as_slice);
                let same = before.iter().find(|(s, _)| *s == choice);
                (first..=last).contains(&at.0)
                    && same.map_or(before.len() < DIFFERENT_MAX, |(_, at)| may_repeat(*at, now))
            }
            Subject::Set(at, kind, block) => passed
                .and_then(|p| p.sets.get(&(at, kind, block)))
                .is_none_or(|at| may_repeat(*at, now)),
        }
    }

    /// Records that a message was let through. Forgets heights and rounds that no longer count.
    pub fn record_passed(
        &mut self,
        message: &Message,
        (current_height, round): (Height, Round),
        now: Now,
    ) {
        while let Some(entry) = self.heights.first_entry()
            && *entry.key() < lowest_wanted(current_height)
        {
            entry.remove();
        }
        let passed = self.heights.entry(message.height()).or_default();
        match subject(message) {
            Subject::Signed(at, step, signer, choice) => {
                if message.height() == current_height {
                    let first = Round(round.0.saturating_sub(ROUNDS_BEHIND_MAX));
                    while let Some(entry) = passed.signed.first_entry()
                        && entry.key().0 < first
                    {
                        entry.remove();
                    }
                }
                let before = passed.signed.entry((at, step, signer)).or_default();
                before.retain(|(s, _)| *s != choice);
                before.push((choice, now.unix));
            }
            Subject::Set(at, kind, block) => {
                passed.sets.insert((at, kind, block), now.unix);
                if passed.sets.len() > SETS_MAX {
                    passed.sets.pop_first();
                }
            }
        }
    }

    /// Whether a peer's hint that others are far ahead counts now. If so, it is recorded.
    pub fn accepts_hint(&mut self, from: PublicKey, now: Now) -> bool {
        if self
            .hints
            .get(&from)
            .is_some_and(|at| !may_repeat(*at, now))
        {
            return false;
        }
        if self.hints.len() >= HINTS_MAX {
            self.hints.clear();
        }
        self.hints.insert(from, now.unix);
        true
    }
}

const fn lowest_wanted(current_height: Height) -> Height {
    Height(current_height.0.saturating_sub(HEIGHTS_BEHIND_MAX))
}

/// Whether a message may be repeated. This also holds if the clock was set back.
const fn may_repeat(at: TimestampMs, now: Now) -> bool {
    now.unix.0.abs_diff(at.0) >= REPEAT_AFTER_MS
}

fn subject(message: &Message) -> Subject {
    let set = |votes: &VoteSet, kind| {
        let round = votes.0.first().map_or(Round(0), |v| v.vote.round);
        let block = votes.common_block();
        Subject::Set(round, kind, block.filter(|_| kind != SetKind::RoundSkipped))
    };
    match message {
        Message::Vote(signed) => {
            let vote = &signed.vote;
            let kind = match vote.kind {
                VoteKind::Prevote => MessageKind::Prevote,
                VoteKind::Precommit => MessageKind::Precommit,
            };
            Subject::Signed(vote.round, kind, vote.validator, (vote.block, None))
        }
        Message::Proposal(signed, _) => {
            let p = &signed.proposal;
            let choice = (Some(p.block), p.proof_of_lock);
            Subject::Signed(p.round, MessageKind::Proposal, p.proposer, choice)
        }
        Message::Polka(votes) => set(votes, SetKind::Polka),
        Message::RoundEnded(votes) => set(votes, SetKind::RoundEnded),
        Message::RoundSkipped(votes) => set(votes, SetKind::RoundSkipped),
    }
}

#[cfg(test)]
mod tests;
