//! The nodes that one call of a sender can use, and the time that it has.

use super::trust::SenderTrust;
use crate::{Client, Error, ErrorKind, ProofChecker, Result, SeenBlock, paths};
use api_types::Status;
use ledger::{block::Header, hash::ChainId, units::Height};
use std::{
    cell::Cell,
    time::{Duration, Instant},
};

/// A socket's timeout can end this much before the deadline that it was set for.
const TIMER_TICK: Duration = Duration::from_millis(20);
/// The least time that a node gets before another one is tried.
const SHARE_MIN: Duration = Duration::from_secs(1);

pub(super) struct SenderNodes<'a> {
    /// Never empty.
    pub all: &'a [Client],
    /// The index of the node in use. It outlasts the call.
    pub current: &'a Cell<usize>,
    pub chain: ChainId,
    pub trust: &'a SenderTrust,
    pub deadline: Option<Instant>,
    /// Whether a transaction that stays pending goes to other nodes, too.
    pub spreads_pending: bool,
}

impl SenderNodes<'_> {
    pub fn time_left(&self) -> Option<Duration> {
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

    pub const fn has_others(&self) -> bool {
        self.all.len() > 1
    }

    /// The node in use, for the next few requests.
    pub fn node(&self) -> Client {
        self.at(self.current.get())
    }

    pub fn at(&self, index: usize) -> Client {
        self.limited(&self.all[index])
    }

    /// Verifies a node's answers, however old its state is: a payment is also sent on a stalled chain.
    pub fn checker<'b>(&self, node: &'b Client) -> Result<ProofChecker<'b>> {
        let genesis = self.trust.genesis(self.chain, node)?.clone();
        Ok(ProofChecker::new(Some(genesis), node).any_age())
    }

    /// Repeats a read of the node in use with the other nodes, as long as it finds none reachable.
    pub fn ask<T>(&self, read: impl Fn() -> Result<T>) -> Result<T> {
        let mut result = read();
        for _ in 1..self.all.len() {
            match &result {
                Err(e) if e.kind == ErrorKind::Unreachable && self.replace() => result = read(),
                _ => break,
            }
        }
        result
    }

    /// A node that hangs must leave time for the others, so it gets a third of what is left.
    fn limited(&self, node: &Client) -> Client {
        let node = node.clone().with_deadline(self.deadline);
        match self.time_left() {
            Some(left) if self.has_others() => node.within((left / 3).max(SHARE_MIN)),
            _ => node,
        }
    }

    /// Chooses a node that answers and follows the chain, another one if possible. Returns false if
    /// there is none, or no choice.
    pub fn replace(&self) -> bool {
        let (current, count) = (self.current.get(), self.all.len());
        let mut order: Vec<usize> = (1..=count).map(|step| (current + step) % count).collect();
        order.sort_by_key(|&index| self.all[index].url() == self.all[current].url());
        let is_usable = |index: &usize| {
            let status = self.limited(&self.all[*index]).get::<Status>(paths::STATUS);
            status.is_ok_and(|status| status.chain_id == self.chain && status.spaces.is_empty())
        };
        let in_time = |_: &usize| self.has_others() && self.has_time();
        let found = order.into_iter().take_while(in_time).find(is_usable);
        found.inspect(|index| self.current.set(*index)).is_some()
    }

    /// The indexes of the other nodes that answer and follow the chain, the newest first.
    pub fn others(&self) -> Vec<usize> {
        let all = self
            .all
            .iter()
            .map(|node| node.clone().with_deadline(self.deadline));
        let wanted = (self.chain, Height::GENESIS);
        self.node()
            .others_at(&Vec::from_iter(all), wanted, Duration::ZERO)
    }

    /// Moves to the newest node, if that is ahead of the node in use. The node in use may
    /// have caught up since its last answer, so the caller asks again in either case.
    pub fn move_to_newest(&self) {
        let height = |node: Client| node.head(Duration::ZERO).map(|head| head.height);
        if let Some(&newest) = self.others().first()
            && height(self.limited(&self.all[newest])) > height(self.node())
        {
            self.current.set(newest);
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
        self.all.iter().for_each(|node| node.remember(block));
    }
}
