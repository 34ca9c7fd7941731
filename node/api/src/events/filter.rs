//! Selects the transactions of a block that a client has asked for, and makes their event.

use crate::{
    blocks::{add_movements, detail},
    extract::EventsQuery,
    handle::NodeView,
    inclusion::BlockProofs,
    types::{BlockEvent, Receipt, TransactionDetail},
};
use ledger::{
    block::CommittedBlock,
    movement::BlockMovements,
    state::{block_subjects, entries::Key, failed_calls, legacy::transaction_id},
    units::Height,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
    time::Duration,
};
use tokio::time::Instant;

/// While its filter selects nothing, a client gets a block without transactions this often. So it
/// can continue from there, even if the node then removes old blocks.
const POSITION_INTERVAL: Duration = Duration::from_secs(5);
/// The same in blocks, for a fast chain and for a stream that catches up. A node that keeps fewer
/// than four times as many sends them more often.
const POSITION_INTERVAL_BLOCKS: u64 = 100;

/// A block in which any number of filters can look up their transactions.
pub(super) struct IndexedBlock {
    committed: CommittedBlock,
    /// The positions of the transactions that are about each subject.
    positions: BTreeMap<Key, Vec<u32>>,
    reports: u64,
    /// How many earlier blocks the node had when it read this one.
    kept_blocks: u64,
    /// Made by the first stream that sends a proof.
    proofs: OnceLock<BlockProofs>,
    /// Read by the first stream that sends details.
    movements: OnceLock<Option<BlockMovements>>,
}

impl IndexedBlock {
    pub(super) fn new(committed: CommittedBlock, earliest: Height) -> Self {
        let mut positions = BTreeMap::<Key, Vec<u32>>::new();
        for (position, subjects) in (0..).zip(block_subjects(&committed)) {
            for subject in subjects {
                positions.entry(subject).or_default().push(position);
            }
        }
        let all = committed.block.transactions.iter();
        let reports = all.filter(|one| one.transaction.is_made_by_node()).count() as u64;
        Self {
            kept_blocks: committed.block.header.height.0.saturating_sub(earliest.0),
            committed,
            positions,
            reports,
            proofs: OnceLock::new(),
            movements: OnceLock::new(),
        }
    }

    pub(super) const fn height(&self) -> Height {
        self.committed.block.header.height
    }

    /// Roughly the memory that it takes, with its tree.
    pub(super) fn bytes(&self) -> usize {
        const BYTES_PER_ITEM: usize = 320;
        let all = &self.committed.block.transactions;
        let encoded: usize = all.iter().map(|one| ledger::codec::encode(one).len()).sum();
        encoded + BYTES_PER_ITEM * (all.len() + self.positions.len())
    }

    fn about(&self, subject: &Key) -> impl Iterator<Item = u32> + use<'_> {
        self.positions.get(subject).into_iter().flatten().copied()
    }

    fn about_records(&self, space: &str, prefix: &[u8]) -> BTreeSet<u32> {
        let first = Key::Record {
            space: space.to_owned(),
            key: prefix.to_vec(),
        };
        let has_prefix = |subject: &Key| match subject {
            Key::Record { space: its, key } => its == space && key.starts_with(prefix),
            _ => false,
        };
        let records = self.positions.range(first..);
        let records = records.take_while(|(subject, _)| has_prefix(subject));
        records
            .flat_map(|(_, positions)| positions)
            .copied()
            .collect()
    }

    /// The event with the ids of the transactions at these positions.
    pub(super) fn summary(&self, selected: &[u32], has_proof: bool) -> BlockEvent {
        let CommittedBlock {
            block, certificate, ..
        } = &self.committed;
        let (header, all) = (&block.header, &block.transactions);
        let ids = selected
            .iter()
            .map(|at| transaction_id(header.protocol_version, &all[*at as usize]));
        let mut event = BlockEvent {
            transactions: all.len() as u64,
            reports: self.reports,
            header: has_proof.then(|| Box::new(header.clone())),
            certificate: has_proof.then(|| Box::new(certificate.clone())),
            ..BlockEvent::new(header, certificate.round, ids.collect())
        };
        event.derive_facts();
        event
    }

    /// The event with the details of the transactions at these positions.
    pub(super) fn event(
        &self,
        node: &dyn NodeView,
        selected: &[u32],
        has_proof: bool,
    ) -> BlockEvent {
        let committed = &self.committed;
        let mut event = self.summary(selected, has_proof);
        let mut details = Vec::from_iter(selected.iter().filter_map(|at| detail(committed, *at)));
        event.receipts = Receipt::all_in(&committed.block.transactions, selected);
        TransactionDetail::derive_all(&mut details, event.receipts.clone());
        let read = || node.movements(&committed.block.header);
        let movements = self.movements.get_or_init(read);
        add_movements(committed, movements.as_ref(), &mut details);
        if has_proof {
            self.add_proofs(&mut details);
        }
        event.details = Some(details);
        event
    }

    /// Each page of receipts is sent once, or an event would grow with the square of its calls.
    fn add_proofs(&self, details: &mut [TransactionDetail]) {
        let proofs = self
            .proofs
            .get_or_init(|| BlockProofs::new(&self.committed));
        let mut sent_pages = BTreeSet::new();
        for detail in details {
            detail.inclusion = proofs.inclusion(detail.index);
            if let Some(inclusion) = &mut detail.inclusion
                && let Some(page) = &mut inclusion.receipt_page
                && !sent_pages.insert(page.index)
            {
                page.transaction = String::new();
            }
        }
    }
}

pub(super) struct Filter {
    pub query: EventsQuery,
    pub key_prefix: Option<Vec<u8>>,
}

impl Filter {
    pub(super) const fn has_filter(&self) -> bool {
        self.query.account.is_some() || self.query.space.is_some()
    }

    pub(super) const fn has_details(&self) -> bool {
        self.query.details || self.has_filter()
    }

    /// The positions of the selected transactions. `None` if there is a filter, and nothing matches.
    pub(super) fn select(&self, block: &IndexedBlock) -> Option<Vec<u32>> {
        let in_space = (self.query.space.as_ref()).map(|space| self.in_space(block, space));
        let selected: Vec<u32> = match (self.query.account, in_space) {
            (None, None) => {
                return Some(
                    (0..)
                        .take(block.committed.block.transactions.len())
                        .collect(),
                );
            }
            (None, Some(in_space)) => in_space.into_iter().collect(),
            (Some(account), in_space) => block
                .about(&Key::Account(account))
                .filter(|at| in_space.as_ref().is_none_or(|all| all.contains(at)))
                .collect(),
        };
        Some(selected).filter(|selected| !selected.is_empty())
    }

    fn in_space(&self, block: &IndexedBlock, space: &str) -> BTreeSet<u32> {
        if let Some(prefix) = &self.key_prefix {
            return block.about_records(space, prefix);
        }
        let mut positions = BTreeSet::from_iter(block.about(&Key::Space(space.to_owned())));
        if self.query.failed {
            positions.extend(block.about(&failed_calls(space)));
        }
        positions
    }
}

/// The blocks that a filter has left out since its last event.
#[derive(Clone, Copy)]
pub(super) struct QuietBlocks {
    first: Height,
    /// From then on, the newest block is sent even if the filter selects nothing of it.
    position_due: Instant,
}

impl QuietBlocks {
    pub(super) fn at_opening(first: Height) -> Self {
        Self {
            first,
            position_due: Instant::now(),
        }
    }

    pub(super) fn after_event(first: Height) -> Self {
        Self {
            first,
            position_due: Instant::now() + POSITION_INTERVAL,
        }
    }

    /// Whether to send a block of which the filter selects nothing.
    pub(super) fn needs_position(&self, block: &IndexedBlock, newest: Height) -> bool {
        let count = block.height().next().0.saturating_sub(self.first.0);
        let is_due = count >= block.kept_blocks / 4 || self.position_due <= Instant::now();
        count >= POSITION_INTERVAL_BLOCKS || block.height() == newest && is_due
    }
}
