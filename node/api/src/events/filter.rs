//! Selects the transactions of a block that a client has asked for, and makes their event.

use crate::{
    blocks::{add_movements, detail},
    extract::EventsQuery,
    handle::NodeView,
    types::{BlockEvent, Receipt},
};
use ledger::{
    block::CommittedBlock,
    state::{block_subjects, entries::Key, failed_calls, legacy::transaction_id},
};
use std::collections::{BTreeMap, BTreeSet};

/// A block in which any number of filters can look up their transactions.
pub(super) struct IndexedBlock {
    committed: CommittedBlock,
    /// The positions of the transactions that are about each subject.
    positions: BTreeMap<Key, Vec<u32>>,
    reports: u64,
}

impl IndexedBlock {
    pub(super) fn new(committed: CommittedBlock) -> Self {
        let mut positions = BTreeMap::<Key, Vec<u32>>::new();
        for (position, subjects) in (0..).zip(block_subjects(&committed)) {
            for subject in subjects {
                positions.entry(subject).or_default().push(position);
            }
        }
        let all = committed.block.transactions.iter();
        let reports = all.filter(|one| one.transaction.is_made_by_node()).count() as u64;
        Self {
            committed,
            positions,
            reports,
        }
    }

    /// Roughly the memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        const BYTES_PER_ITEM: usize = 256;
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

    /// The event with the details of the transactions at these positions.
    pub(super) fn event(
        &self,
        node: &dyn NodeView,
        selected: &[u32],
        has_details: bool,
    ) -> BlockEvent {
        let committed = &self.committed;
        let (header, all) = (&committed.block.header, &committed.block.transactions);
        let details = || selected.iter().filter_map(|at| detail(committed, *at));
        let ids = selected
            .iter()
            .map(|at| transaction_id(header.protocol_version, &all[*at as usize]));
        let mut event = BlockEvent {
            transactions: all.len() as u64,
            reports: self.reports,
            details: has_details.then(|| details().collect()),
            ..BlockEvent::new(header, committed.certificate.round, ids.collect())
        };
        if has_details {
            event.receipts = Receipt::all_in(all, selected);
        }
        event.derive_facts();
        if let Some(details) = &mut event.details {
            add_movements(node, committed, details);
        }
        event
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

    /// The positions of the selected transactions. `None` if the client gets no event for this block.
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
