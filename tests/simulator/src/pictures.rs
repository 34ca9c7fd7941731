//! Checks the pictures of waiting transactions against what the simulation knows.
//!
//! Every transaction that a node accepted before the block of a snapshot height is exactly one of these: in a block up to that height, in
//! the node's own list, or dropped by the node before. And no list has a transaction that was accepted later.

use super::{Simulation, Violation};
use ledger::{
    block::CommittedBlock,
    hash::{Address, TxId},
    picture::{TxIdPrefix, WaitingReport},
    transaction::VerifiedTransaction,
    units::{Height, Nonce},
};
use replica::mempool::MempoolChange;
use std::collections::{BTreeMap, BTreeSet};

/// What happened to the transactions that clients submitted.
#[derive(Default)]
pub(super) struct Submissions {
    /// For each node and each transaction that it accepted, the node's height at that time.
    accepted: BTreeMap<(usize, TxId), Height>,
    /// For each transaction, the lowest height at which a node took it from a client.
    admitted: BTreeMap<TxId, Height>,
    /// For each node and each transaction that it dropped, the node's height at that time.
    dropped: BTreeMap<(usize, TxId), Height>,
    /// The sender, the nonce and the last valid height of each accepted transaction.
    terms: BTreeMap<TxId, (Address, Nonce, Height)>,
    /// Nodes that have lost their data, and with it the transactions that they had accepted.
    wiped: BTreeSet<usize>,
}

impl Submissions {
    pub(super) fn accept(
        &mut self,
        node: usize,
        transaction: &VerifiedTransaction,
        height: Height,
    ) {
        let id = transaction.id();
        let terms = (
            transaction.sender(),
            transaction.nonce,
            transaction.last_valid,
        );
        self.terms.insert(id, terms);
        self.accepted.entry((node, id)).or_insert(height);
    }

    /// A node has put a transaction into its mempool. It may send it to peers and crash before it answers,
    /// or be wiped and take it again at a lower height.
    pub(super) fn admit(&mut self, id: TxId, height: Height) {
        let lowest = self.admitted.entry(id).or_insert(height);
        *lowest = height.min(*lowest);
    }

    pub(super) fn record(&mut self, node: usize, changes: &[MempoolChange], height: Height) {
        for change in changes {
            if let MempoolChange::Dropped { id, .. } = change {
                self.dropped.entry((node, *id)).or_insert(height);
            }
        }
    }

    pub(super) fn record_wipe(&mut self, node: usize) {
        self.wiped.insert(node);
    }

    /// The first height at which any node accepted the transaction.
    fn first_accepted(&self, id: &TxId) -> Option<Height> {
        self.admitted.get(id).copied()
    }
}

/// A validator's report for one snapshot height, from the blocks that contain its pages.
type Reports = BTreeMap<(Height, Address), Vec<WaitingReport>>;

/// The chain's blocks, as far as pictures need them.
struct Chain {
    committed_at: BTreeMap<TxId, Height>,
    nonce_used_at: BTreeMap<(Address, Nonce), Height>,
    reports: Reports,
}

impl Chain {
    fn new<'a>(blocks: impl Iterator<Item = &'a CommittedBlock>) -> Self {
        let mut nonce_used_at = BTreeMap::new();
        let mut committed_at = BTreeMap::new();
        let mut reports = Reports::new();
        for CommittedBlock { block, .. } in blocks {
            for signed in &block.transactions {
                let transaction = &signed.transaction;
                if transaction.uses_nonce() {
                    let used = (transaction.sender.address(), transaction.nonce);
                    nonce_used_at.insert(used, block.header.height);
                }
                match transaction.report() {
                    Some(report) => reports
                        .entry((report.height, transaction.sender.address()))
                        .or_default()
                        .push(report.clone()),
                    None => drop(committed_at.insert(signed.id(), block.header.height)),
                }
            }
        }
        Self {
            committed_at,
            nonce_used_at,
            reports,
        }
    }
}

impl Simulation {
    /// Checks the complete reports of honest nodes.
    pub(super) fn check_pictures(&mut self) -> Result<(), Violation> {
        let chain = Chain::new(self.chain.values().map(|committed| &**committed));
        self.report.false_reports = self.count_false_reports(&chain);
        for ((height, validator), pages) in &chain.reports {
            let of_validator = |node: &usize| self.nodes[*node].address == *validator;
            let node = (0..self.nodes.len()).find(of_validator);
            let is_complete = pages.last().is_some_and(|page| page.is_last);
            let is_checked =
                |node: &usize| self.is_honest(*node) && !self.submissions.wiped.contains(node);
            let Some(node) = node.filter(|node| is_complete && is_checked(node)) else {
                continue;
            };
            let what = self.check_report(&chain, node, *height, pages);
            what.map_err(|what| Violation::FalsePicture {
                seed: self.world.seed,
                node,
                height: *height,
                what,
            })?;
            self.report.pictures += 1;
            self.report.waiting += pages
                .iter()
                .map(|p| p.from_clients.len() as u64)
                .sum::<u64>();
        }
        Ok(())
    }

    /// The number of reports that list a transaction that no node has accepted. Only the malicious validator makes such reports.
    fn count_false_reports(&self, chain: &Chain) -> u64 {
        let is_invented = |id: &TxId| self.submissions.first_accepted(id).is_none();
        let is_false = |page: &WaitingReport| page.from_clients.iter().any(is_invented);
        let reports = chain.reports.values();
        reports.filter(|pages| pages.iter().any(is_false)).count() as u64
    }

    fn check_report(
        &self,
        chain: &Chain,
        node: usize,
        height: Height,
        pages: &[WaitingReport],
    ) -> Result<(), String> {
        let own: BTreeSet<TxId> = pages.iter().flat_map(|p| p.from_clients.clone()).collect();
        let is_committed = |id: &TxId| chain.committed_at.get(id).is_some_and(|at| *at <= height);
        let of_node = self.submissions.accepted.range((node, TxId([0; 32]))..);
        for ((_, id), accepted_at) in of_node.take_while(|((of, _), _)| *of == node) {
            let dropped_at = self.submissions.dropped.get(&(node, *id));
            // A crash can hide the report of a drop, so the reasons that the chain shows count too.
            let is_void = |(sender, nonce, last_valid): &(Address, Nonce, Height)| {
                let used_at = chain.nonce_used_at.get(&(*sender, *nonce));
                *last_valid <= height || used_at.is_some_and(|at| *at <= height)
            };
            let is_dropped = dropped_at.is_some_and(|at| *at <= height)
                || self.submissions.terms.get(id).is_some_and(is_void);
            let is_before = *accepted_at < height;
            let found = [own.contains(id), is_committed(id)];
            let is_right = match found {
                [true, true] => false,
                [true, false] => is_before,
                [false, true] => true,
                [false, false] => !is_before || is_dropped,
            };
            if !is_right {
                return Err(format!(
                    "transaction {id:.8}, accepted at height {accepted_at}: listed {}, committed {}, dropped at {dropped_at:?}",
                    found[0], found[1]
                ));
            }
        }
        let unknown = own
            .iter()
            .find(|id| !self.submissions.accepted.contains_key(&(node, **id)));
        if let Some(id) = unknown {
            return Err(format!("transaction {id:.8} was never accepted"));
        }
        self.check_received(height, pages)
    }

    /// Checks that transactions from other nodes were accepted before the picture. Only a dishonest node can have given them a false epoch.
    fn check_received(&self, height: Height, pages: &[WaitingReport]) -> Result<(), String> {
        let prefixes: BTreeSet<TxIdPrefix> = pages
            .iter()
            .flat_map(|p| p.from_validators.clone())
            .collect();
        let ids = self.submissions.accepted.keys().map(|(_, id)| id);
        let received: BTreeSet<&TxId> = ids
            .filter(|id| prefixes.contains(&TxIdPrefix::from(*id)))
            .collect();
        let late = received.iter().find(|id| {
            let accepted_at = self.submissions.first_accepted(id);
            let was_dishonest = |node| self.submissions.accepted.contains_key(&(node, ***id));
            let mut dishonest = (0..self.nodes.len()).filter(|node| !self.is_honest(*node));
            accepted_at.is_none_or(|at| at >= height) && !dishonest.any(was_dishonest)
        });
        match late {
            Some(id) => Err(format!(
                "transaction {id:.8} was accepted after the picture"
            )),
            None => Ok(()),
        }
    }
}
