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

/// A write-ahead log, which may have had the only proof of the last block.
pub(super) struct UnreadableWal {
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
    pub wals: Vec<UnreadableWal>,
    pub intact_wals: Vec<IntactWal>,
}

impl Sources {
    /// A possible reason why a block is missing.
    pub(crate) fn first_unreadable(&self) -> Option<String> {
        let wal = self.unreadable.wals.first().map(|wal| &wal.why);
        self.unreadable.histories.first().or(wal).cloned()
    }

    /// `last` is the last recovered block, and `voters` are the validators of the next one.
    /// `wants_all` is false if the user has chosen that height.
    pub(crate) fn judge_unreadable(
        &mut self,
        last: Height,
        voters: &ValidatorSet,
        wants_all: bool,
    ) {
        let parts = std::mem::take(&mut self.unreadable);
        // Gaps after the first block are reported by themselves.
        if self.blocks.next_after(Height::GENESIS) == Some(Height(1)) {
            self.warnings.extend(parts.histories);
        } else {
            self.completeness.damage.extend(parts.histories);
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
        for wal in parts.wals {
            let may_hide_block = voters.is_quorum(power)
                && wal.lost_up_to.is_none_or(|height| height > last)
                && !wal.owner.is_some_and(has_intact_wal);
            self.left_out.has_unknown_end |= may_hide_block;
            if may_hide_block && wants_all {
                let gap = format!("block {} may have been final: {}", last.next(), wal.why);
                self.completeness.damage.push(gap);
            } else {
                self.warnings.push(wal.why);
            }
        }
    }
}
