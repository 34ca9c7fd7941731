//! What must hold for a replica between any two inputs. The simulator checks it after every step.
//! A node never does, because the check reads every collection.

use super::{Replica, waiting::HeightPhase};

/// The timers of a round: for the proposal, the prevotes, the precommits, and repeating messages.
const TIMER_KINDS: usize = 4;

impl Replica {
    /// Checks that the parts of the replica agree with each other and stay within their bounds.
    ///
    /// # Errors
    /// The first invariant that does not hold. Only a bug can break one.
    pub fn check_invariants(&self) -> Result<(), &'static str> {
        let mut invariants = self.agreements().into_iter().chain(self.bounds());
        match invariants.find(|(_, holds)| !holds) {
            Some((what, _)) => Err(what),
            None => self.mempool.check_invariants(&self.state),
        }
    }

    fn agreements(&self) -> [(&'static str, bool); 7] {
        let height = self.state.height();
        let next = self.next_height();
        let is_deciding = !self.halted && self.phase == HeightPhase::UnderWay;
        [
            (
                "the head is the certified block of the state",
                self.head.as_ref().map_or(height.0 == 0, |head| {
                    (head.header.height, head.certificate.height) == (height, height)
                        && head.header.state_root == self.state.root()
                }),
            ),
            (
                "a finished height is followed by a pause or by the next one",
                self.halted || self.phase != HeightPhase::Finished,
            ),
            (
                "consensus decides the height after the state",
                !is_deciding || self.consensus.height() == next,
            ),
            (
                "a height that is under way has a timer",
                !is_deciding || self.consensus.timer_count() > 0,
            ),
            (
                "the node has the block of its own proposal",
                self.proposed.is_none_or(|signed| {
                    signed.proposal.height == next
                        && self.candidates.block(&signed.proposal.block).is_some()
                }),
            ),
            (
                "the missing transactions of a block are being fetched",
                self.fetching == self.missing_outlines(),
            ),
            ("every effect was returned", self.effects.is_empty()),
        ]
    }

    fn bounds(&self) -> [(&'static str, bool); 7] {
        let next = self.next_height();
        let set = self.state.next_validators();
        let first_early = match self.phase {
            HeightPhase::UnderWay => next.next(),
            HeightPhase::Pausing | HeightPhase::Finished => next,
        };
        let sets = self.state.validators();
        // Each round has at most one block with a quorum. Malachite forgets those of old rounds.
        let quorums_max = self.round().0 as usize + 1 + self.consensus.polkas().count();
        let signers_max = sets.next.len().max(sets.after_next.len());
        [
            (
                "early messages are of the next two heights that have not begun",
                (self.early.keys()).all(|height| (first_early..=next.next()).contains(height)),
            ),
            (
                "early messages are within their bounds",
                (self.early.values()).all(|early| early.is_bounded(signers_max)),
            ),
            (
                "proposed blocks are of rounds within reach, and a few for each",
                self.candidates
                    .is_bounded(|round| self.consensus.is_within_reach(round), quorums_max),
            ),
            (
                "consensus has at most one timer of each kind",
                self.consensus.timer_count() <= TIMER_KINDS,
            ),
            (
                "block sync is within its bounds",
                self.block_sync.is_bounded(next),
            ),
            (
                "recent votes are within their bounds",
                self.recent_votes.is_bounded(),
            ),
            (
                "the records of proposers are within their bounds",
                self.proposers.is_bounded(set.len() + sets.current.len()),
            ),
        ]
    }
}
