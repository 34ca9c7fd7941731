//! Sealing: hashes the nodes that a batch or a build has changed, from the bottom up.
//!
//! Batches and builds first put all entries in place, and mark the nodes that must be hashed as *pending*. Sealing collects these
//! nodes by level and hashes the lowest level first. Nodes of one level do not depend on each other, so they are hashed
//! together.
//!
//! For each collected node, a job has the memory cells with the hashes of its children and the cell for its own hash. Every hash
//! is stored in such a cell, in the node above or in the page, so a level reads its input where the level below wrote it.

use super::digest;
use super::node::{InnerNode, Loaded, Node, Subtree};
use super::page::{self, Page, PageNode, PageParts, Slot, SummaryCell};
use super::summary::InnerMessage;
use std::cell::Cell;
use triomphe::Arc;

/// The most level buffers that a thread keeps for reuse, and the most jobs that such a buffer may have room for.
const SPARE_LEVELS_MAX: usize = 32;
const SPARE_JOBS_MAX: usize = 1024;

thread_local! {
    /// Empty buffers for reuse. Allocating them for every group of changes made batches 8 % slower with 8 versions of the tree in
    /// use.
    static SPARE: Cell<Vec<Vec<Job<'static>>>> = const { Cell::new(Vec::new()) };
}

/// Hashes all pending nodes of a subtree. A node that is not pending has no pending nodes below it.
pub(super) fn seal(subtree: &mut Subtree) {
    if !subtree.sum.is_pending() {
        return;
    }
    let mut levels = Levels {
        levels: Vec::new(),
        spare: SPARE.take().into_iter().map(recycled).collect(),
    };
    levels.gather(subtree, 0);
    SPARE.set(levels.hash().into_iter().map(recycled).collect());
}

impl Subtree {
    pub(super) fn from_page(page: Page) -> Self {
        let mut subtree = Self::unsealed(page);
        seal(&mut subtree);
        subtree
    }

    /// The two children; `None` for a single entry.
    pub fn children(&self) -> Option<(Self, Self)> {
        if self.totals().entries == 1 {
            return None;
        }
        match self.opened().node.loaded() {
            Loaded::Inner(inner) => Some((inner.left.clone(), inner.right.clone())),
            Loaded::Page(page) => {
                let (_, middle) = page::split(page.places(), 0..page.len());
                let slots: Vec<Slot<'_>> = page.slots().collect();
                let (left, right) = slots.split_at(middle);
                Some((
                    Self::from_page(Page::pack(left)),
                    Self::from_page(Page::pack(right)),
                ))
            }
        }
    }
}

/// Clears a buffer and changes its lifetime, so that it can be reused. (Collecting into a vector with the same layout keeps the
/// allocation.)
fn recycled<'a>(mut jobs: Vec<Job<'_>>) -> Vec<Job<'a>> {
    jobs.clear();
    jobs.into_iter().map(|_| unreachable!("cleared")).collect()
}

type Children<'t> = (u16, SummaryCell<'t>, SummaryCell<'t>);

/// A node to be hashed after its children.
struct Job<'t> {
    children: Children<'t>,
    hash: &'t Cell<[u8; 32]>,
}

impl Job<'_> {
    #[inline]
    fn message(&self) -> InnerMessage {
        let (bit, left, right) = &self.children;
        InnerMessage {
            bit: *bit,
            left: left.sum(),
            right: right.sum(),
        }
    }
}

/// Jobs by their distance from the root of the sealed subtree.
struct Levels<'t> {
    levels: Vec<Vec<Job<'t>>>,
    spare: Vec<Vec<Job<'t>>>,
}

impl<'t> Levels<'t> {
    /// Collects the pending nodes of a subtree.
    fn gather(&mut self, subtree: &'t mut Subtree, level: usize) -> SummaryCell<'t> {
        let pending = subtree.sum.is_pending();
        let totals = subtree.sum.totals;
        let hash = Cell::from_mut(&mut subtree.sum.hash.0);
        if pending {
            let children = match &mut subtree.node {
                Node::Page(page) => {
                    let (page, top) = page.parts();
                    self.gather_children(&page, &top, level + 1)
                }
                Node::Inner(inner) => {
                    let Some(InnerNode::Loaded(inner)) = Arc::get_mut(inner) else {
                        unreachable!("a pending node is new: it is in memory, and not shared")
                    };
                    let left = self.gather(&mut inner.left, level + 1);
                    let right = self.gather(&mut inner.right, level + 1);
                    (inner.bit, left, right)
                }
            };
            self.push(level, Job { children, hash });
        }
        SummaryCell { hash, totals }
    }

    /// Collects the pending nodes below a node inside a page.
    fn gather_children(
        &mut self,
        page: &PageParts<'t>,
        node: &PageNode,
        level: usize,
    ) -> Children<'t> {
        let (bit, left, right) = page.children(node);
        let mut gather = |child: &PageNode| {
            let cell = page.summary_cell(child);
            if page.is_pending(child) {
                let children = self.gather_children(page, child, level + 1);
                let hash = cell.hash;
                self.push(level, Job { children, hash });
            }
            cell
        };
        (bit, gather(&left), gather(&right))
    }

    #[inline]
    fn push(&mut self, level: usize, job: Job<'t>) {
        while self.levels.len() <= level {
            self.levels.push(self.spare.pop().unwrap_or_default());
        }
        self.levels[level].push(job);
    }

    /// Runs all jobs. Returns the buffers for reuse.
    fn hash(mut self) -> Vec<Vec<Job<'t>>> {
        while let Some(jobs) = self.levels.pop() {
            digest::inner_nodes(&jobs, Job::message, |job, hash| job.hash.set(hash));
            if self.spare.len() < SPARE_LEVELS_MAX && jobs.capacity() <= SPARE_JOBS_MAX {
                self.spare.push(jobs);
            }
        }
        self.spare
    }
}
