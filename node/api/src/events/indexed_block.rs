//! A block that streams share: it finds transactions by their subjects, and makes their events.

use crate::{
    Api,
    blocks::{add_movements, detail},
    error::ApiError,
    handle::{BlockName, NodeView},
    inclusion::BlockProofs,
    past,
    types::{BlockEvent, Receipt, TransactionDetail},
};
use ledger::{
    block::CommittedBlock,
    codec,
    movement::BlockMovements,
    program::receipt::BlockReceipts,
    state::{block_subjects, entries::Key, legacy::transaction_id},
    units::Height,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::sync::OnceCell;

/// An event with at most this many bytes of transactions, about ten transfers, is made on the
/// connection's own thread.
const QUICK_BYTES_MAX: usize = 2 << 10;

/// A block in which any number of filters can look up their transactions.
pub(super) struct IndexedBlock {
    committed: CommittedBlock,
    /// The positions of the transactions that are about each subject.
    positions: BTreeMap<Key, Vec<u32>>,
    reports: u64,
    /// How many earlier blocks the node had when it read this one.
    pub kept_blocks: u64,
    movements: Option<BlockMovements>,
    /// The encoded size of each transaction.
    sizes: Vec<usize>,
    /// The positions of the transactions that have a receipt.
    with_receipt: BTreeSet<u32>,
    /// Made for the first stream that sends a proof.
    proofs: OnceCell<BlockProofs>,
}

impl IndexedBlock {
    pub(super) fn read(node: &dyn NodeView, height: Height) -> Result<Self, ApiError> {
        let committed = past::block(node, &BlockName::Height(height))?;
        let earliest = node.chain()?.searched_from().unwrap_or(height);
        let mut positions = BTreeMap::<Key, Vec<u32>>::new();
        for (position, subjects) in (0..).zip(block_subjects(&committed)) {
            for subject in subjects {
                positions.entry(subject).or_default().push(position);
            }
        }
        let all = &committed.block.transactions;
        let reports = all.iter().filter(|one| one.transaction.is_made_by_node());
        let receipts = BlockReceipts::of(all);
        let has_receipt = |at: &u32| receipts.get(*at).is_some();
        Ok(Self {
            positions,
            reports: reports.count() as u64,
            kept_blocks: height.0.saturating_sub(earliest.0),
            movements: node.movements(&committed.block.header),
            sizes: all.iter().map(|one| codec::encode(one).len()).collect(),
            with_receipt: (0..).take(all.len()).filter(has_receipt).collect(),
            proofs: OnceCell::new(),
            committed,
        })
    }

    /// Builds the block's tree of transactions, unless another stream has done so.
    pub(super) async fn prepare_proofs(self: &Arc<Self>, api: &Api) -> Result<(), ApiError> {
        let build = async || {
            let (_permit, block) = (api.limits.replays.acquire().await, Arc::clone(self));
            api.blocking(move |_| Ok(BlockProofs::new(&block.committed)))
                .await
        };
        self.proofs.get_or_try_init(build).await.map(drop)
    }

    /// Whether making the event of these transactions takes less time than handing it to a thread.
    pub(super) fn is_quick(&self, selected: &[u32]) -> bool {
        let bytes: usize = selected.iter().map(|at| self.sizes[*at as usize]).sum();
        bytes <= QUICK_BYTES_MAX && !self.has_receipts(selected)
    }

    fn has_receipts(&self, selected: &[u32]) -> bool {
        selected.iter().any(|at| self.with_receipt.contains(at))
    }

    pub(super) const fn height(&self) -> Height {
        self.committed.block.header.height
    }

    pub(super) fn all_positions(&self) -> Vec<u32> {
        (0..).take(self.sizes.len()).collect()
    }

    /// Roughly the memory that it takes, with its tree.
    pub(super) fn bytes(&self) -> usize {
        const BYTES_PER_ITEM: usize = 320;
        let movements = codec::encode(&self.movements).len();
        let encoded = self.sizes.iter().sum::<usize>() + movements;
        encoded + BYTES_PER_ITEM * (self.sizes.len() + self.positions.len())
    }

    pub(super) fn about(&self, subject: &Key) -> impl Iterator<Item = u32> + use<'_> {
        self.positions.get(subject).into_iter().flatten().copied()
    }

    pub(super) fn about_records<'a>(
        &'a self,
        space: &'a str,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = u32> {
        let first = Key::Record {
            space: space.to_owned(),
            key: prefix.to_vec(),
        };
        let has_prefix = move |subject: &Key| match subject {
            Key::Record { space: its, key } => its == space && key.starts_with(prefix),
            _ => false,
        };
        let records = self.positions.range(first..);
        let records = records.take_while(move |(subject, _)| has_prefix(subject));
        records.flat_map(|(_, positions)| positions).copied()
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

    /// The event with the details of the transactions at these positions. Their proofs must have
    /// been [prepared](Self::prepare_proofs).
    pub(super) fn event(&self, selected: &[u32], has_proof: bool) -> BlockEvent {
        let committed = &self.committed;
        let mut event = self.summary(selected, has_proof);
        let mut details = Vec::from_iter(selected.iter().filter_map(|at| detail(committed, *at)));
        if self.has_receipts(selected) {
            event.receipts = Receipt::all_in(&committed.block.transactions, selected);
        }
        TransactionDetail::derive_all(&mut details, event.receipts.clone());
        add_movements(committed, self.movements.as_ref(), &mut details);
        if let Some(proofs) = self.proofs.get().filter(|_| has_proof) {
            Self::add_proofs(proofs, &mut details);
        }
        event.details = Some(details);
        event
    }

    /// Each page of receipts is sent once, or an event would grow with the square of its calls.
    fn add_proofs(proofs: &BlockProofs, details: &mut [TransactionDetail]) {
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
