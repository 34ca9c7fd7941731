//! Reports which transactions wait here, and holds the pages of all nodes' reports that are in no block yet. See [`ledger::picture`].
//!
//! Reports use no nonce, wait for no place behind other transactions, and do not start a block on an idle chain. A validator has at most
//! [`ledger::picture::REPORT_PAGES_MAX`] pages here, and all other nodes together have [`OTHER_NODES_MAX`]. So nobody can displace the pages
//! of a validator.

use super::{Mempool, Source};
use ledger::{
    hash::{Address, TxId},
    picture::{OTHER_NODES_MAX, REPORTS_BLOCK_SHARE, ReportBudget, TxIdPrefix, WaitingReport},
    state::{Execution, State},
    transaction::VerifiedTransaction,
    units::Height,
};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct Reports {
    /// By node and number of the page.
    pages: BTreeMap<(Address, u32), VerifiedTransaction>,
    accepted: u64,
}

impl Reports {
    pub(super) const fn accepted_total(&self) -> u64 {
        self.accepted
    }

    pub(super) fn get(&self, id: &TxId) -> Option<&VerifiedTransaction> {
        self.pages.values().find(|page| page.id() == *id)
    }

    /// Whether one of the next blocks may contain each page. This bounds their number.
    pub(super) fn are_acceptable(&self, head: &State) -> bool {
        let mut pages = self.pages.iter();
        pages.all(|((node, _), page)| page.report().is_some_and(|r| head.accepts_report(node, r)))
    }

    /// The pages of one node.
    pub(super) fn of(&self, node: &Address) -> Vec<VerifiedTransaction> {
        let pages = self.pages.range((*node, 0)..=(*node, u32::MAX));
        pages.map(|(_, page)| page.clone()).collect()
    }

    /// Adds a page, if one of the next blocks may contain it. Returns whether it is new.
    pub(super) fn add(&mut self, transaction: VerifiedTransaction, head: &State) -> bool {
        let node = transaction.sender();
        let Some(report) = transaction.report() else {
            return false;
        };
        let key = (node, report.page);
        let height = report.height;
        let is_newer = self.pages.get(&key).is_none_or(|page| {
            let pending = page.report().map(|pending| pending.height);
            pending < Some(height)
        });
        let has_room = self.pages.contains_key(&key) || self.has_room(&node, head);
        if !is_newer || !has_room || !head.accepts_report(&node, report) {
            return false;
        }
        self.pages.insert(key, transaction);
        self.accepted += 1;
        true
    }

    fn has_room(&self, node: &Address, head: &State) -> bool {
        let validators = head.next_validators();
        let nodes = self.pages.keys().map(|(node, _)| node);
        let others = nodes.filter(|node| validators.get(node).is_none());
        validators.get(node).is_some() || others.count() < OTHER_NODES_MAX
    }

    /// Puts the pages into a block whose turn has come, as far as its share allows. Those of validators come first.
    pub(super) fn fill(&self, execution: &mut Execution<'_>) -> Vec<VerifiedTransaction> {
        let reserved = execution.bytes_left() / REPORTS_BLOCK_SHARE;
        let mut taken = Vec::new();
        let validators = execution.parent().next_validators();
        let is_of_validator =
            |page: &&VerifiedTransaction| validators.get(&page.sender()).is_some();
        let (first, others): (Vec<_>, Vec<_>) = self.pages.values().partition(is_of_validator);
        for page in first.into_iter().chain(others) {
            let fits = page.encoded_bytes() + reserved <= execution.bytes_left();
            if fits && execution.apply(page).is_ok() {
                taken.push(page.clone());
            }
        }
        taken
    }

    /// Removes the pages that no later block may contain.
    pub(super) fn remove_settled(&mut self, head: &State) {
        self.pages.retain(|(node, _), page| {
            let report = page.report();
            report.is_some_and(|report| head.accepts_report(node, report))
        });
    }
}

impl Mempool {
    /// Limits the pool to what this node can report.
    #[must_use]
    pub fn reported_by(self, node: Address) -> Self {
        Self {
            reporter: Some(node),
            ..self
        }
    }

    /// Whether this node's report would have no room for one more transaction.
    pub(super) fn is_report_full(&self, source: Source, head: &State) -> bool {
        let (Some(node), validators) = (self.reporter, head.next_validators()) else {
            return false;
        };
        let budget = ReportBudget::new(head.parameters(), validators.len());
        match source {
            // It was accepted already.
            Source::Restored { .. } => false,
            _ if validators.get(&node).is_some() => self.count() as u64 >= budget.ids(),
            // The single page of another node may leave out all but one of these.
            Source::Peer {
                from_validator: true,
                ..
            } => false,
            _ => {
                self.listed_in_full + 1 >= WaitingReport::ids_per_page(budget.page_bytes)
                    && head.has_account_with_own_key(&node)
            }
        }
    }

    /// The transactions that [`Self::report`] lists.
    pub fn pictured(&self, height: Height) -> Vec<VerifiedTransaction> {
        let queues = self.queues().into_values();
        queues
            .flat_map(|queue| queue.pending.values())
            .filter(|p| p.epoch < height)
            .map(|p| p.transaction.clone())
            .collect()
    }

    /// The transactions that were accepted before the block of a snapshot height and still wait after it.
    pub fn report(&self, height: Height) -> WaitingReport {
        let mut report = WaitingReport {
            height,
            ..WaitingReport::default()
        };
        let pending = self
            .senders
            .values()
            .flat_map(|queue| queue.pending.values());
        for pending in pending.filter(|pending| pending.epoch < height) {
            let id = pending.transaction.id();
            if pending.is_of_client {
                report.from_clients.push(id);
            } else if pending.from_validator {
                report.from_validators.push(TxIdPrefix::from(&id));
            } else {
                report.from_other_nodes.push(id);
            }
        }
        report.from_clients.sort_unstable();
        report.from_other_nodes.sort_unstable();
        report.from_validators.sort_unstable();
        report
    }

    /// The pages of a node's report that are in no block yet.
    pub fn report_pages(&self, node: &Address) -> Vec<VerifiedTransaction> {
        self.reports.of(node)
    }
}
