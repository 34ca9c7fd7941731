//! The nodes that one call of a sender can use, and the time that it has.

use super::trust::SenderTrust;
use crate::{
    CancelToken, Client, Error, ErrorKind, NodeHead, NodePool, ProofChecker, Result, Retry,
    SeenBlock, paths, pool::others_at,
};
use api_types::Status;
use ledger::{block::Header, hash::ChainId, units::Height};
use std::time::{Duration, Instant};

/// A socket's timeout can end this much before the deadline that it was set for.
const TIMER_TICK: Duration = Duration::from_millis(20);
/// The least time that a node gets before another one is tried.
const SHARE_MIN: Duration = Duration::from_secs(1);

pub(super) struct SenderNodes<'a> {
    pub pool: &'a NodePool,
    pub chain: ChainId,
    pub trust: &'a SenderTrust,
    pub deadline: Option<Instant>,
    /// Ends the time early.
    pub cancel: &'a CancelToken,
    /// Whether a transaction that stays pending goes to other nodes, too.
    pub spreads_pending: bool,
}

impl SenderNodes<'_> {
    pub fn time_left(&self) -> Option<Duration> {
        if self.cancel.is_cancelled() {
            return Some(Duration::ZERO);
        }
        let left = |deadline: Instant| deadline.saturating_duration_since(Instant::now());
        self.deadline.map(left)
    }

    pub fn has_time(&self) -> bool {
        self.time_left().is_none_or(|left| left > TIMER_TICK)
    }

    /// Sleeps, but not beyond the deadline.
    pub fn pause(&self, delay: Duration) {
        std::thread::sleep(delay.min(self.time_left().unwrap_or(delay)));
    }

    pub fn has_others(&self) -> bool {
        self.pool.all().len() > 1
    }

    /// The node in use, for the next few requests.
    pub fn node(&self) -> Client {
        self.limited(self.pool.node())
    }

    /// Verifies a node's answers, however old its state is: a payment is also sent on a stalled chain.
    pub fn checker<'b>(&self, node: &'b Client) -> Result<ProofChecker<'b>> {
        let genesis = self.trust.genesis(self.chain, node)?.clone();
        Ok(ProofChecker::new(Some(genesis), node).any_age())
    }

    /// Repeats a read of the node in use with other nodes, while its error is worth a retry.
    pub fn ask<T>(&self, read: impl Fn() -> Result<T>) -> Result<T> {
        let has_failed = |read: &Result<T>| matches!(read, Err(e) if e.retry() != Retry::Never);
        self.repeat_while(has_failed, read)
    }

    /// Runs `attempt`, and again with another node while it `has_failed`, at most once for each node.
    pub fn repeat_while<T>(&self, has_failed: impl Fn(&T) -> bool, attempt: impl Fn() -> T) -> T {
        let mut result = attempt();
        for _ in 1..self.pool.all().len() {
            if !has_failed(&result) || !self.replace() {
                break;
            }
            result = attempt();
        }
        result
    }

    /// A node that hangs must leave time for the others, so it gets a third of what is left.
    pub fn limited(&self, node: &Client) -> Client {
        let node = node.clone().with_deadline(self.deadline);
        match self.time_left() {
            Some(left) if self.has_others() => node.within((left / 3).max(SHARE_MIN)),
            _ => node,
        }
    }

    /// Chooses a node that answers and follows the chain, another one if possible. Returns false if
    /// there is none, or no choice.
    pub fn replace(&self) -> bool {
        let is_usable = |node: &Client| {
            let status = self.limited(node).get::<Status>(paths::STATUS);
            status.is_ok_and(|status| NodeHead::of(&status).has_blocks_of(self.chain))
        };
        self.has_others()
            && self
                .pool
                .switch_to_next(|node| self.has_time() && is_usable(node))
    }

    /// The other nodes that answer and follow the chain, the newest first.
    pub fn others(&self) -> Vec<Client> {
        let all = self.pool.all().iter().cloned();
        let all = Vec::from_iter(all.map(|node| node.with_deadline(self.deadline)));
        let wanted = (self.chain, Height::GENESIS);
        let others = others_at(self.pool.node(), &all, wanted, Duration::ZERO);
        others.into_iter().cloned().collect()
    }

    /// Moves to the newest node, if that is ahead of the node in use. The node in use may
    /// have caught up since its last answer, so the caller asks again in either case.
    pub fn move_to_newest(&self) {
        let height = |node: Client| node.head(Duration::ZERO).map(|head| head.height);
        if let Some(newest) = self.others().first()
            && height(self.limited(newest)) > height(self.node())
        {
            self.pool.switch_to(newest);
        }
    }

    /// Another program can take the address of a node that has died. Its errors say nothing about
    /// this chain.
    pub fn unless_replaced(&self, error: Error) -> Error {
        let status = || self.node().get::<Status>(paths::STATUS);
        match error.kind != ErrorKind::Unreachable
            && status().is_ok_and(|status| status.chain_id != self.chain)
        {
            true => self.replaced_node(),
            false => error,
        }
    }

    pub fn replaced_node(&self) -> Error {
        let node = self.node();
        let mut message = format!("another chain runs at the address of {}", node.name());
        if let Some(head) = node.head(Duration::ZERO) {
            message += &format!(": {:.12}, not {:.12}", head.chain, self.chain);
        }
        Error::new(ErrorKind::Unreachable, "unreachable", message)
            .help("check the nodes with `tintype status`; a new chain needs a new sender")
    }

    /// Lets every client read what a transaction in this verified block wrote.
    pub fn remember(&self, header: &Header) {
        let block = SeenBlock::from(header);
        self.pool.all().iter().for_each(|node| node.remember(block));
    }
}
