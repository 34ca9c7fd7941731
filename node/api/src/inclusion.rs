//! Proves that a block contains a transaction.
//!
//! All senders of a block ask at the same moment, so the trees of the last few blocks that were
//! asked for are kept, and each is built once.

use super::{
    past,
    types::{InclusionProof, ReceiptPageProof, TransactionAnswer, TransactionProof},
};
use crate::handle::{BlockName, NodeView};
use ledger::{
    block::{CertifiedHeader, CommittedBlock, TransactionTree},
    codec,
    hash::BlockHash,
    program::receipt::BlockReceipts,
    protocol,
    state::{Code, legacy::transaction_id},
    transaction::SignedTransaction,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

/// A tree takes 66 bytes for each transaction, plus the block's pages of receipts.
const TREES_MAX: usize = 8;

/// What a block's proofs are cut from.
pub(super) struct BlockProofs {
    pub certified: CertifiedHeader,
    tree: TransactionTree,
    outcomes: Vec<Code>,
    /// The position of each transaction that has a receipt, with that of its page.
    page_positions: BTreeMap<u32, u32>,
    /// The pages of receipts in hex, by their position.
    pages: BTreeMap<u32, String>,
}

impl BlockProofs {
    pub fn new(committed: &CommittedBlock) -> Self {
        let (header, all) = (&committed.block.header, &committed.block.transactions);
        let ids = if header.protocol_version == protocol::LEGACY {
            Vec::from_iter(all.iter().map(|one| transaction_id(protocol::LEGACY, one)))
        } else {
            SignedTransaction::ids(all)
        };
        let receipts = BlockReceipts::of(all);
        let (mut page_positions, mut pages) = (BTreeMap::new(), BTreeMap::new());
        for index in (0..).take(all.len()) {
            if let Some((_, at)) = receipts.with_page(index)
                && let (Ok(position), Some(page)) = (u32::try_from(at), all.get(at))
            {
                page_positions.insert(index, position);
                let encode = || const_hex::encode(codec::encode(page));
                pages.entry(position).or_insert_with(encode);
            }
        }
        Self {
            certified: CertifiedHeader {
                header: header.clone(),
                certificate: committed.certificate.clone(),
            },
            tree: TransactionTree::new(ids.into_iter().zip(&committed.outcomes)),
            outcomes: committed.outcomes.iter().map(|one| one.code).collect(),
            page_positions,
            pages,
        }
    }

    /// `None` if the block has no transaction at `index`.
    pub fn inclusion(&self, index: u32) -> Option<InclusionProof> {
        let mut proof = self.path(index)?;
        if let Some(&at) = self.page_positions.get(&index) {
            let page = self.path(at)?;
            proof.receipt_page = Some(ReceiptPageProof {
                transaction: self.pages.get(&at)?.clone(),
                index: page.index,
                outcome: page.outcome,
                path: page.path,
            });
        }
        Some(proof)
    }

    fn path(&self, index: u32) -> Option<InclusionProof> {
        let outcome = *self.outcomes.get(index as usize)?;
        Some(InclusionProof::new(&self.tree.path(index)?, outcome))
    }

    fn add_to(&self, answer: &mut TransactionAnswer) {
        if let Some(inclusion) = answer.index.and_then(|index| self.inclusion(index)) {
            answer.proof = Some(Box::new(TransactionProof {
                inclusion,
                header: self.certified.header.clone(),
                certificate: self.certified.certificate.clone(),
            }));
        }
    }
}

/// Empty while the block is read, and `None` if it cannot be read.
type TreeSlot = Arc<OnceLock<Option<BlockProofs>>>;

/// The blocks whose proofs were asked for last, the newest first.
#[derive(Default)]
pub(super) struct RecentTrees(Mutex<VecDeque<(BlockHash, TreeSlot)>>);

impl RecentTrees {
    /// Adds the proof to an answer if that needs no block to be read. Returns whether it did.
    pub fn try_prove(&self, answer: &mut TransactionAnswer) -> bool {
        let slot = answer.block_hash.map(|hash| self.slot(hash));
        let Some(Some(proofs)) = slot.as_ref().and_then(|slot| slot.get()) else {
            return false;
        };
        proofs.add_to(answer);
        true
    }

    /// Adds the proof to an answer about a transaction in a block, if the node has that block.
    pub fn prove(&self, node: &dyn NodeView, answer: &mut TransactionAnswer) {
        let (Some(height), Some(hash)) = (answer.height, answer.block_hash) else {
            return;
        };
        let read = || {
            let block = past::block(node, &BlockName::Height(height)).ok()?;
            (block.block.header.hash() == hash).then(|| BlockProofs::new(&block))
        };
        if let Some(proofs) = self.slot(hash).get_or_init(read) {
            proofs.add_to(answer);
        }
    }

    fn slot(&self, hash: BlockHash) -> TreeSlot {
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // A read that has failed may succeed now.
        recent.retain(|(_, slot)| !matches!(slot.get(), Some(None)));
        if let Some((_, slot)) = recent.iter().find(|(known, _)| *known == hash) {
            return slot.clone();
        }
        let slot = TreeSlot::default();
        recent.push_front((hash, slot.clone()));
        recent.truncate(TREES_MAX);
        slot
    }
}
