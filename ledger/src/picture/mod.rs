//! Pictures: the transactions that were waiting in the whole network at a snapshot height.
//!
//! A snapshot has the state after a block. A picture adds what was under way at that moment. When a node has committed the block of a
//! snapshot height, it reports the transactions that wait with it and that were accepted before that block ([`WaitingReport`]).
//! Proposers put the reports into the next blocks, and the state keeps the ids of the reports ([`Pictures`]). So all nodes agree on the
//! same picture, and the state roots certify the last [`PICTURES_MAX`] of them. `docs/internals/pictures.md` has the algorithm and its proof.
//!
//! # Trust
//! A node can lie in its own report, but not in those of others. Each validator has its turns as a proposer while a picture is open, so
//! the others cannot leave out its report, unless the next snapshot height comes first. Other nodes can report if their keys have
//! accounts, but only [`OTHER_NODES_MAX`] of them, with one page each. So whoever has money can put false reports there, beside the
//! validators' own. A node that has reported once is expected to report again, and named if it does not.

mod budget;

pub use budget::{REPORTS_BLOCK_SHARE, ReportBudget};

use crate::{
    codec,
    hash::{Address, Domain, Hash, TxId, fixed_bytes, hash},
    units::{Height, Nonce},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Range,
};

/// A picture accepts reports for at least this many blocks, unless the next snapshot height comes first.
pub const REPORT_BLOCKS_MIN: u64 = 32;
/// The most pages that a report may have. 16 pages of 256 KiB list 125,000 transactions, which is all that a mempool holds.
pub const REPORT_PAGES_MAX: usize = 16;
/// Marks a report that may be signed by its hash, from protocol 11 on.
pub const HASHED_REPORT_NONCE: Nonce = Nonce(1);
/// The most nodes in a picture that are not validators.
pub const OTHER_NODES_MAX: usize = 16;
/// The pictures that the state certifies. Older ones are forgotten.
pub const PICTURES_MAX: usize = 128;
/// The most transactions that are listed as in flight. One false report can claim many, once for each other validator.
pub const IN_FLIGHT_MAX: usize = 500_000;

/// The first half of a transaction's id. It identifies a transaction that another report lists in full. Nobody can find two transactions with
/// the same 16 bytes, so the list of an honest node cannot be mistaken for one of another transaction.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct TxIdPrefix(pub [u8; 16]);

fixed_bytes!(TxIdPrefix, 16);

impl From<&TxId> for TxIdPrefix {
    fn from(id: &TxId) -> Self {
        let mut prefix = [0; 16];
        prefix.copy_from_slice(&id.0[..16]);
        Self(prefix)
    }
}

impl TxIdPrefix {
    /// The lowest id with this prefix. A request for it means any id with the prefix.
    pub fn padded(&self) -> TxId {
        let mut id = [0; 32];
        id[..16].copy_from_slice(&self.0);
        TxId(id)
    }
}

/// One page of a node's report: transactions that waited with it after the block at `height`, and that were accepted before that
/// block. All lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingReport {
    pub height: Height,
    /// The number of the page. The first is 0.
    pub page: u32,
    pub is_last: bool,
    /// Transactions that the node accepted from its own clients.
    pub from_clients: Vec<TxId>,
    /// Transactions from nodes that are not validators.
    pub from_other_nodes: Vec<TxId>,
    /// Transactions from other validators, which list them in full.
    pub from_validators: Vec<TxIdPrefix>,
}

impl WaitingReport {
    /// Splits a report into pages of at most `page_bytes` bytes. The result is incomplete if it would have more than
    /// [`REPORT_PAGES_MAX`] pages: then no page is marked as the last one.
    pub fn into_pages(mut self, page_bytes: usize) -> Vec<Self> {
        let mut pages = Vec::new();
        while pages.len() < REPORT_PAGES_MAX {
            let mut room = page_bytes.saturating_sub(Self::HEAD_BYTES);
            let page = Self {
                height: self.height,
                page: u32::try_from(pages.len()).unwrap_or(u32::MAX),
                from_clients: take_first(&mut self.from_clients, &mut room, 32),
                from_other_nodes: take_first(&mut self.from_other_nodes, &mut room, 32),
                from_validators: take_first(&mut self.from_validators, &mut room, 16),
                is_last: self.from_clients.is_empty()
                    && self.from_other_nodes.is_empty()
                    && self.from_validators.is_empty(),
            };
            let is_last = page.is_last;
            pages.push(page);
            if is_last {
                break;
            }
        }
        pages
    }

    /// The bytes of an encoded page and its transaction, without the lists' items.
    const HEAD_BYTES: usize = 256;

    /// How many full ids fit on a page of this size.
    pub const fn ids_per_page(page_bytes: u64) -> u64 {
        page_bytes.saturating_sub(Self::HEAD_BYTES as u64) / 32
    }
}

/// Removes and returns as many items from the start of a list as fit into `room`.
fn take_first<T>(items: &mut Vec<T>, room: &mut usize, item_bytes: usize) -> Vec<T> {
    let count = items.len().min(*room / item_bytes);
    *room -= count * item_bytes;
    let rest = items.split_off(count);
    std::mem::replace(items, rest)
}

/// What the state knows of one node's report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportPages {
    pub node: Address,
    /// Whether the node votes on the block after the picture's height.
    pub is_validator: bool,
    /// The transactions that contain the pages, in order.
    pub pages: Vec<TxId>,
    pub is_complete: bool,
}

impl ReportPages {
    const fn new(node: Address, is_validator: bool) -> Self {
        Self {
            node,
            is_validator,
            pages: Vec::new(),
            is_complete: false,
        }
    }

    /// The numbers of the pages that the node can still add.
    fn open_pages(&self) -> Range<usize> {
        let next = self.pages.len();
        match self.is_complete {
            true => next..next,
            false => next..pages_max(self.is_validator),
        }
    }
}

/// The reports for one snapshot height.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Picture {
    pub height: Height,
    /// An entry for each validator who votes on the next block, and for other nodes that have reported for this picture or an earlier one,
    /// sorted by address.
    pub reports: Vec<ReportPages>,
}

/// Why a report may not be in the next block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    #[error("there is no picture yet")]
    NoPicture,
    #[error("the report is for height {found}, the open picture is that of height {expected}")]
    Height { found: Height, expected: Height },
    #[error("the picture accepted reports up to height {0}")]
    Closed(Height),
    #[error("{0} was not a validator at the picture's height, and has no account")]
    NoAccount(Address),
    #[error("{OTHER_NODES_MAX} nodes that are not validators have reported already")]
    TooManyNodes,
    #[error("the report is complete")]
    Complete,
    #[error("the report's next page is {expected}, not {found}")]
    Page { found: u32, expected: u32 },
}

pub const fn pages_max(is_validator: bool) -> usize {
    if is_validator { REPORT_PAGES_MAX } else { 1 }
}

impl Picture {
    /// The picture of `height`, without reports. `validators` vote on the next block. `others` are expected to report, too.
    pub fn new(height: Height, validators: &ValidatorSet, others: &[Address]) -> Self {
        let others = others.iter().filter(|node| validators.get(node).is_none());
        let others = others.map(|node| ReportPages::new(*node, false));
        let validators = validators.iter().map(|v| ReportPages::new(v.address, true));
        let mut reports: Vec<ReportPages> = validators.chain(others).collect();
        reports.sort_by_key(|report| report.node);
        Self { height, reports }
    }

    /// The last height whose block may contain reports. Until then, every validator has its turn as a proposer.
    pub fn closes_after(&self) -> Height {
        self.height
            .after(REPORT_BLOCKS_MIN.max(self.validators() as u64))
    }

    /// How many of the expected nodes are validators.
    pub fn validators(&self) -> usize {
        self.reports.iter().filter(|r| r.is_validator).count()
    }

    /// Whether each expected node has sent all pages that it may send.
    pub fn has_all_reports(&self) -> bool {
        let mut reports = self.reports.iter();
        reports.all(|report| report.open_pages().is_empty())
    }

    /// The nodes that were expected to report and are not validators, and from which nothing has come.
    pub fn absent_others(&self) -> Vec<Address> {
        let others = self.reports.iter().filter(|report| !report.is_validator);
        let absent = others.filter(|report| report.pages.is_empty());
        absent.map(|report| report.node).collect()
    }

    fn find(&self, node: &Address) -> Result<usize, usize> {
        self.reports.binary_search_by_key(node, |r| r.node)
    }

    pub fn has_validator(&self, node: &Address) -> bool {
        let entry = self.find(node).ok().and_then(|at| self.reports.get(at));
        entry.is_some_and(|entry| entry.is_validator)
    }

    /// The numbers of the pages that a node can still add. Empty if its report is complete, or if there is no room for it.
    fn open_pages(&self, node: &Address) -> Range<usize> {
        let entry = self.find(node).ok().and_then(|at| self.reports.get(at));
        match entry {
            Some(entry) => entry.open_pages(),
            None => {
                let others = self.reports.iter().filter(|r| !r.is_validator);
                0..pages_max(false) * usize::from(others.count() < OTHER_NODES_MAX)
            }
        }
    }

    /// Whether a page of a node's report can be in the block at height `at`, or in a later one after the pages before it.
    pub fn accepts(&self, node: &Address, report: &WaitingReport, at: Height) -> bool {
        let expects_page = self.open_pages(node).contains(&(report.page as usize));
        expects_page && report.height == self.height && at <= self.closes_after()
    }

    /// Adds a page of a node's report. `id` is the transaction that contains it, in the block at height `at`.
    ///
    /// # Errors
    /// [`ReportError`]; then nothing changes.
    pub fn add(
        &mut self,
        node: Address,
        report: &WaitingReport,
        id: TxId,
        at: Height,
    ) -> Result<(), ReportError> {
        if report.height != self.height {
            let (found, expected) = (report.height, self.height);
            return Err(ReportError::Height { found, expected });
        }
        if at > self.closes_after() {
            return Err(ReportError::Closed(self.closes_after()));
        }
        let (open, found) = (self.open_pages(&node), self.find(&node));
        if open.is_empty() {
            return Err(match found {
                Ok(_) => ReportError::Complete,
                Err(_) => ReportError::TooManyNodes,
            });
        }
        if report.page as usize != open.start {
            let expected = u32::try_from(open.start).unwrap_or(u32::MAX);
            let found = report.page;
            return Err(ReportError::Page { found, expected });
        }
        let index = found.unwrap_or_else(|index| {
            self.reports.insert(index, ReportPages::new(node, false));
            index
        });
        if let Some(entry) = self.reports.get_mut(index) {
            entry.pages.push(id);
            entry.is_complete = report.is_last;
        }
        Ok(())
    }

    /// The hash that later states keep.
    pub fn hash(&self) -> Hash {
        hash(Domain::Picture, &codec::encode(self))
    }
}

/// An earlier picture, as the state keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierPicture {
    pub height: Height,
    /// [`Picture::hash`] when it was closed.
    pub hash: Hash,
    /// The nodes that were expected to report and are not validators, and from which nothing has come.
    pub absent: Vec<Address>,
}

/// The pictures that the state certifies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pictures {
    pub newest: Picture,
    /// The others, oldest first.
    pub earlier: Vec<EarlierPicture>,
    /// Whether somebody has asked for a snapshot since. It is taken once the newest one is old enough.
    pub is_requested: bool,
}

impl Pictures {
    /// The heights of all pictures, oldest first.
    pub fn heights(&self) -> impl Iterator<Item = Height> {
        let earlier = self.earlier.iter().map(|picture| picture.height);
        earlier.chain([self.newest.height])
    }

    /// Whether this is the newest picture, or one of the earlier ones.
    pub fn contains(&self, picture: &Picture) -> bool {
        let is_same = |e: &EarlierPicture| e.height == picture.height && e.hash == picture.hash();
        self.newest == *picture || self.earlier.iter().any(is_same)
    }

    /// The nodes that the picture of `height` expected, that are not validators, and that have not reported for it.
    pub fn absent_others(&self, height: Height) -> Vec<Address> {
        if self.newest.height == height {
            return self.newest.absent_others();
        }
        let picture = self.earlier.iter().find(|e| e.height == height);
        picture.map(|e| e.absent.clone()).unwrap_or_default()
    }

    pub fn first(height: Height, validators: &ValidatorSet) -> Self {
        Self {
            newest: Picture::new(height, validators, &[]),
            earlier: Vec::new(),
            is_requested: false,
        }
    }

    /// Closes the newest picture and opens that of `height`. `has_account` says whether a node can report without being a validator.
    #[must_use]
    pub fn open_next(
        self,
        height: Height,
        validators: &ValidatorSet,
        has_account: impl Fn(&Address) -> bool,
    ) -> Self {
        let Self {
            newest: closed,
            mut earlier,
            ..
        } = self;
        earlier.push(EarlierPicture {
            height: closed.height,
            hash: closed.hash(),
            absent: closed.absent_others(),
        });
        // A node is forgotten when no picture has its report any more.
        let is_gone = |node: &Address| {
            let absent = earlier.iter().filter(|e| e.absent.contains(node));
            absent.count() == PICTURES_MAX
        };
        let nodes = closed.reports.iter().map(|report| report.node);
        let mut others: Vec<Address> = nodes
            .filter(|node| validators.get(node).is_none())
            .filter(|node| has_account(node) && !is_gone(node))
            .collect();
        others.truncate(OTHER_NODES_MAX);
        let surplus = (earlier.len() + 1).saturating_sub(PICTURES_MAX);
        earlier.drain(..surplus);
        Self {
            newest: Picture::new(height, validators, &others),
            earlier,
            is_requested: false,
        }
    }
}

/// A node's report with all its pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PicturePart {
    pub node: Address,
    pub is_validator: bool,
    pub is_complete: bool,
    pub from_clients: BTreeSet<TxId>,
    pub from_other_nodes: BTreeSet<TxId>,
    pub from_validators: BTreeSet<TxIdPrefix>,
}

/// Transactions that one node had accepted, and another did not have yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlight {
    pub from: Address,
    pub to: Address,
    pub transactions: Vec<TxId>,
}

impl PicturePart {
    /// Whether the node can have accepted transactions that it has not reported. The single page of a node that is not a validator may have
    /// no room for all that it got from validators. That comes last, so the rest is there.
    pub fn is_missing(&self) -> bool {
        !self.is_complete && (self.is_validator || self.from_validators.is_empty())
    }

    /// The number of transactions that waited with the node.
    pub fn waiting(&self) -> usize {
        self.from_clients.len() + self.from_other_nodes.len() + self.from_validators.len()
    }

    pub fn has(&self, id: &TxId) -> bool {
        self.from_clients.contains(id)
            || self.from_other_nodes.contains(id)
            || self.from_validators.contains(&TxIdPrefix::from(id))
    }
}

impl Picture {
    /// Joins the pages of each report. `None` if one of the picture's pages is missing.
    pub fn parts(&self, pages: &BTreeMap<TxId, WaitingReport>) -> Option<Vec<PicturePart>> {
        let part = |report: &ReportPages| {
            let pages: Option<Vec<_>> = report.pages.iter().map(|id| pages.get(id)).collect();
            let pages = pages?;
            Some(PicturePart {
                node: report.node,
                is_validator: report.is_validator,
                is_complete: report.is_complete,
                from_clients: pages
                    .iter()
                    .flat_map(|page| page.from_clients.clone())
                    .collect(),
                from_other_nodes: pages
                    .iter()
                    .flat_map(|page| page.from_other_nodes.clone())
                    .collect(),
                from_validators: pages
                    .iter()
                    .flat_map(|page| page.from_validators.clone())
                    .collect(),
            })
        };
        self.reports.iter().map(part).collect()
    }
}

/// All transactions that waited anywhere.
pub fn waiting(parts: &[PicturePart]) -> BTreeSet<TxId> {
    let listed = parts
        .iter()
        .flat_map(|part| part.from_clients.union(&part.from_other_nodes));
    listed.copied().collect()
}

/// The transactions that waited with some nodes, but are in no list in full: those that a validator accepted and has not reported.
pub fn listed_by_prefix(parts: &[PicturePart]) -> BTreeSet<TxIdPrefix> {
    let in_full: BTreeSet<TxIdPrefix> = waiting(parts).iter().map(TxIdPrefix::from).collect();
    let listed = parts.iter().flat_map(|part| &part.from_validators);
    listed.filter(|id| !in_full.contains(id)).copied().collect()
}

/// The transactions that were on their way from one node to another. What a node without a complete report had is unknown.
/// Returns at most [`IN_FLIGHT_MAX`] ids.
pub fn in_flight(parts: &[PicturePart]) -> Vec<InFlight> {
    let (mut all, mut room) = (Vec::new(), IN_FLIGHT_MAX);
    for from in parts {
        for to in parts {
            if from.node == to.node || !to.is_complete {
                continue;
            }
            let missing = from.from_clients.iter().filter(|id| !to.has(id));
            let transactions: Vec<TxId> = missing.copied().take(room).collect();
            room -= transactions.len();
            if !transactions.is_empty() {
                all.push(InFlight {
                    from: from.node,
                    to: to.node,
                    transactions,
                });
            }
        }
    }
    all
}

#[cfg(test)]
mod tests;
