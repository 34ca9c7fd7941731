//! Decides whether other sources stand in for the parts of folders that cannot be read.
//!
//! That is known only when all blocks are executed. A part with a stand-in gives a warning, and any
//! other makes the recovery incomplete.

use super::Sources;
use ledger::{
    hash::Address,
    units::{Height, Power},
    validators::ValidatorSet,
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LostPart {
    /// The end of a block log, or all of it.
    Blocks,
    /// Records of a write-ahead log.
    Votes,
    /// The whole write-ahead log beside an intact block log, as after `--from-backup`.
    RemovedVotes,
}

/// A part of a folder that may have had the only proof of the last block.
pub(super) struct LostEnd {
    pub part: LostPart,
    pub why: String,
    pub owner: Option<Address>,
    /// The highest height that a lost record can have, if that is known.
    pub lost_up_to: Option<Height>,
}

pub(super) struct IntactWal {
    pub owner: Address,
    /// The last block that its folder knows of. An old copy says nothing about later votes.
    pub reached: Height,
}

#[derive(Default)]
pub(super) struct UnreadableParts {
    /// Folders of blocks, whose heights are unknown.
    pub histories: Vec<String>,
    pub ends: Vec<LostEnd>,
    pub intact_wals: Vec<IntactWal>,
}

impl Sources {
    /// A possible reason why a block is missing.
    pub(crate) fn first_unreadable(&self) -> Option<String> {
        let end = self.unreadable.ends.first().map(|end| &end.why);
        self.unreadable.histories.first().or(end).cloned()
    }

    /// `last` is the last recovered block, and `voters` are the validators of the next one.
    /// `wants_all` is false if the user has chosen that height.
    pub(crate) fn judge_unreadable(
        &mut self,
        last: Height,
        voters: &ValidatorSet,
        wants_all: bool,
        has_all_blocks: bool,
    ) {
        let parts = std::mem::take(&mut self.unreadable);
        // Gaps after the first block are reported by themselves.
        if has_all_blocks || self.blocks.next_after(Height::GENESIS) == Some(Height(1)) {
            self.warnings.extend_from_slice(&parts.histories);
        } else {
            let lost = |why| format!("older blocks are missing: {why}");
            self.completeness
                .lost
                .extend(parts.histories.iter().map(lost));
        }
        let has_intact_wal = |owner: Address| {
            let mut intact = parts.intact_wals.iter();
            intact.any(|wal| wal.owner == owner && wal.reached >= last)
        };
        // A validator writes its precommit to its own log before it sends it.
        let possible_signers = voters.iter().filter(|voter| {
            let address = voter.public_key.address();
            !has_intact_wal(address) || self.votes.has_precommitted(&address, last.next())
        });
        let power = Power(possible_signers.map(|voter| voter.power.0).sum());
        for end in parts.ends {
            let is_voter = end.owner.is_some_and(|owner| voters.get(&owner).is_some());
            let may_hide_block = voters.is_quorum(power)
                && end.lost_up_to.is_none_or(|height| height > last)
                && !end.owner.is_some_and(has_intact_wal)
                && (is_voter || end.part != LostPart::RemovedVotes);
            self.left_out.has_unknown_end |= may_hide_block;
            let is_gap = may_hide_block && wants_all;
            let gap = format!("block {} may have been final: {}", last.next(), end.why);
            match end.part {
                // Its intact block log has all that this node has called final.
                LostPart::RemovedVotes => self.completeness.damage.extend(is_gap.then_some(gap)),
                _ if is_gap => self.completeness.lost.push(gap),
                _ if parts.histories.contains(&end.why) => {}
                _ => self.warnings.push(end.why),
            }
        }
    }
}
