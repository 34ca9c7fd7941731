//! Finds what the sources have, or know of, after the last block that a recovery takes.

use super::{BlockStores, Sources};
use crate::{
    archive::{collect::next_blocks, loaded::LoadedArchive},
    fetch::blocks::BlockSpool,
    layout::objects::manifests,
    place::BackupPlace,
    sources::undone::Undone,
};
use client::{Client, ErrorKind, Result, api, paths};
use ledger::{
    block::Header,
    codec,
    hash::{ChainId, TxId},
    outcome::{Code, Outcome},
    state::{State, access::LaterAccess, legacy::transaction_id},
    transaction::{SignedTransaction, VerifiedTransaction},
    units::Height,
    validators::ValidatorSet,
};
use node_folder::past::KnownValidators;
use std::collections::BTreeMap;

/// How many bytes of blocks are fetched from a node only to list their transactions.
const FETCHED_BYTES_MAX: usize = 256 << 20;

/// Blocks that the sources have, and that are not meant to be recovered.
#[derive(Default)]
pub struct LeftOut {
    pub blocks: BlockStores,
    /// The chain is known to have had this block.
    reached: Height,
    /// Whether damage may hide blocks that no source knows of.
    pub(super) has_unknown_end: bool,
}

/// The users' transactions of a block. Votes alone do not show their outcomes.
type Committed = Vec<(TxId, Option<Code>)>;

impl LeftOut {
    /// An archive's picture is certified by a later block. With `drops`, its own blocks stay out.
    pub(super) fn add_archive(&mut self, archive: &mut LoadedArchive, drops: bool) {
        self.has_unknown_end |= archive.supplement.is_err();
        if let Ok(Some(supplement)) = &mut archive.supplement {
            self.reached = self.reached.max(supplement.certified_at());
            if drops {
                let blocks = std::mem::take(&mut supplement.blocks);
                self.blocks.add_spool(&archive.name, blocks);
            }
        }
    }

    /// A place of which only one snapshot is named can have all later blocks.
    pub(super) fn add_place(&mut self, place: &BackupPlace) -> Result {
        if let Some(named) = place.height()
            && let Some((newest, _)) = manifests(place)?.pop()
        {
            self.reached = self.reached.max(newest);
            self.blocks.add_segments(place, named, newest)?;
        }
        Ok(())
    }

    /// A running node has gone on since its snapshot. What it does not send counts as unread.
    pub(super) fn add_node(&mut self, node: &Client, snapshot: &Header) -> Result {
        let head = node.get::<api::Status>(paths::STATUS)?.height;
        let (mut spool, mut validators) = (BlockSpool::default(), KnownValidators::new());
        let (mut last, mut bytes) = (snapshot.clone(), 0);
        while last.height < head
            && bytes < FETCHED_BYTES_MAX
            && let Ok(page) = next_blocks(node, &last, &mut validators)
        {
            for committed in page {
                spool.push(&committed)?;
                bytes += codec::encode(&committed).len();
                last = committed.block.header;
            }
        }
        self.reached = self.reached.max(head);
        self.blocks.add_spool(node.name(), spool);
        self.blocks.validators.extend(validators);
        Ok(())
    }
}

impl Sources {
    /// Reads all blocks after `last`. What is carried with the outcome that it had is not undone.
    pub fn undone_after(
        &mut self,
        last: Height,
        carried: &[(VerifiedTransaction, Outcome)],
    ) -> Result<Undone> {
        let carried = carried.iter().map(|(t, outcome)| (t.id(), outcome.code));
        let carried: BTreeMap<TxId, Code> = carried.collect();
        let (mut undone, mut read, mut end) = (Undone::default(), 0, last);
        self.read_after(last, |height, committed| {
            for (id, code) in committed {
                if code.is_none() || carried.get(&id) != code.as_ref() {
                    undone.push(id);
                }
            }
            (read, end) = (read + 1, height);
        })?;
        let stored = self.blocks.last().max(self.left_out.blocks.last());
        let known = self.reached.max(self.left_out.reached);
        undone.blocks = end.max(known).max(stored.unwrap_or_default()).0 - last.0;
        undone.unread_blocks = undone.blocks - read;
        undone.complete = undone.unread_blocks == 0 && !self.left_out.has_unknown_end;
        let expected_end = end.max(self.reached).max(stored.unwrap_or_default());
        let is_intact = read == expected_end.0 - last.0 && !self.left_out.has_unknown_end;
        undone.sources_end_early = is_intact && undone.unread_blocks > 0;
        Ok(undone)
    }

    /// The state, with the members and the keys that the later blocks have left.
    ///
    /// A block counts only if the sources show its validators, and these have certified it.
    /// Also returns whether all blocks have counted.
    pub fn with_later_access(&mut self, state: State, chain: ChainId) -> Result<(State, bool)> {
        let (last, mut voters) = (state.height(), Some(state.next_validators().clone()));
        let (mut access, mut heights) = (LaterAccess::after(state), Vec::new());
        self.read_after(last, |height, _| heights.push(height))?;
        let mut unread = heights.len();
        for height in heights {
            let stores = [&mut self.blocks, &mut self.left_out.blocks];
            let found = (stores.into_iter()).find_map(|store| store.get(height).ok()?);
            let Some((committed, _)) = found else {
                continue;
            };
            let (header, certificate) = (&committed.block.header, &committed.certificate);
            let known = |hash| {
                let stores = [&self.blocks, &self.left_out.blocks].into_iter();
                let sets = stores.filter_map(|store| store.validators.get(hash));
                let mut sets = voters.iter().chain(sets);
                sets.find(|set| set.hash() == *hash).cloned()
            };
            let certifies = |set: &ValidatorSet| {
                let verified = certificate.verify_for(height, header.hash(), &chain, set);
                verified.is_ok()
            };
            let Some(set) = known(&header.validators).filter(certifies) else {
                continue;
            };
            (voters, unread) = (known(&header.next_validators), unread - 1);
            let transactions = committed.block.clone().from_own_log().transactions;
            let all = transactions.iter().zip(&committed.outcomes);
            for (applied, _) in all.filter(|(_, outcome)| outcome.code == Code::Applied) {
                access.add(applied, height, &set);
            }
        }
        Ok((access.kept(), unread == 0))
    }

    /// Passes each readable block after `last` to `visit`, in order.
    pub fn read_after(&mut self, last: Height, mut visit: impl FnMut(Height, Committed)) -> Result {
        let mut next = Some(last.next());
        while let Some(height) = next {
            next = match self.committed_at(height)? {
                Some(committed) => {
                    visit(height, committed);
                    Some(height.next())
                }
                None => {
                    let stores = [&self.blocks, &self.left_out.blocks].into_iter();
                    stores.filter_map(|s| s.next_after(height)).min()
                }
            };
        }
        Ok(())
    }

    fn committed_at(&mut self, height: Height) -> Result<Option<Committed>> {
        let is_of_user = |signed: &SignedTransaction| !signed.transaction.is_made_by_node();
        for stores in [&mut self.blocks, &mut self.left_out.blocks] {
            let committed = match stores.get(height) {
                Ok(Some((committed, _))) => committed,
                Ok(None) => continue,
                // A restore to a height below a fork must stay possible.
                Err(failure) if failure.kind == ErrorKind::NotVerified => return Ok(None),
                Err(failure) => return Err(failure),
            };
            let protocol = committed.block.header.protocol_version;
            let all = committed.block.transactions.iter().zip(&committed.outcomes);
            let sent = all.filter(|(signed, _)| is_of_user(signed));
            let listed = sent.map(|(s, outcome)| (transaction_id(protocol, s), Some(outcome.code)));
            return Ok(Some(listed.collect()));
        }
        let voted = self.blocks.validators.iter().find_map(|(hash, voters)| {
            let (block, _) = self.votes.certified(height, voters)?;
            (block.header.validators == *hash).then_some(block)
        });
        Ok(voted.map(|block| {
            let sent = block.transactions.iter().filter(|t| is_of_user(t.signed()));
            sent.map(|transaction| (transaction.id(), None)).collect()
        }))
    }
}
