//! Remembers which transaction has used a nonce, and which others were refused because of it.
//!
//! A client that sends through several nodes may sign two transactions with the same nonce. Each node keeps the first one and refuses the
//! other, so different nodes may keep different ones. With this record, each node can report the other transaction as dropped as soon as
//! a block decides.

use crate::{digest_map::DigestMap, fair_queue::FairQueue};
use ledger::{
    hash::{Address, TxId},
    units::Nonce,
};
use std::collections::{BTreeMap, VecDeque};

/// Used nonces that are remembered: those of the last three seconds at 20,000 transactions a second.
const USED_MAX: usize = 1 << 16;
/// Refused transactions that are remembered until their nonce is used. If there are more, the oldest one of the account that has most is
/// forgotten.
const COMPETING_MAX: u64 = 10_000;

/// The nonces that were used last, and the transactions that compete for unused ones.
#[derive(Debug, Default)]
pub(super) struct Nonces {
    /// The used nonces of each account, which ascend.
    used: DigestMap<Address, VecDeque<(Nonce, TxId)>>,
    /// The account of each, oldest first.
    used_order: VecDeque<Address>,
    competing: FairQueue<Address, (Nonce, TxId)>,
    competing_numbers: BTreeMap<(Address, Nonce, TxId), u64>,
}

impl Nonces {
    /// The transaction that used a nonce, if that was recently.
    pub(super) fn used_by(&self, sender: Address, nonce: Nonce) -> Option<TxId> {
        let used = self.used.get(&sender)?;
        let at = used.binary_search_by_key(&nonce, |(nonce, _)| *nonce);
        Some(used[at.ok()?].1)
    }

    /// Whether both records are within their limits, and agree with their indexes.
    pub(super) fn is_bounded(&self) -> bool {
        self.used.values().map(VecDeque::len).sum::<usize>() == self.used_order.len()
            && self.used_order.len() <= USED_MAX
            && self.competing.weight() == self.competing_numbers.len() as u64
            && self.competing.weight() <= COMPETING_MAX
    }

    /// Remembers a transaction that was refused because another one with its nonce is pending.
    pub(super) fn add_competing(&mut self, sender: Address, nonce: Nonce, id: TxId) {
        let key = (sender, nonce, id);
        if self.competing_numbers.contains_key(&key) {
            return;
        }
        let number = self.competing.push(sender, 1, (nonce, id));
        self.competing_numbers.insert(key, number);
        while self.competing.weight() > COMPETING_MAX {
            let Some(number) = self.competing.oldest_of_heaviest(|_| true) else {
                return;
            };
            let owner = self.competing.heaviest();
            if let (Some(owner), Some((nonce, id))) = (owner, self.competing.remove(number)) {
                self.competing_numbers.remove(&(owner, nonce, id));
            }
        }
    }

    /// Records which transaction has used a nonce. Returns those that competed for it, which can no longer be in any block.
    pub(super) fn record_used(&mut self, sender: Address, nonce: Nonce, id: TxId) -> Vec<TxId> {
        self.used.entry(sender).or_default().push_back((nonce, id));
        self.used_order.push_back(sender);
        if self.used_order.len() > USED_MAX
            && let Some(oldest) = self.used_order.pop_front()
            && let Some(used) = self.used.get_mut(&oldest)
        {
            used.pop_front();
            if used.is_empty() {
                self.used.remove(&oldest);
            } else if used.len() < used.capacity() / 4 {
                used.shrink_to(used.len() * 2);
            }
        }
        if self.competing.is_empty() {
            return Vec::new();
        }
        let of_nonce = (sender, nonce, TxId([0; 32]))..=(sender, nonce, TxId([0xFF; 32]));
        let found = self.competing_numbers.range(of_nonce);
        let found: Vec<_> = found.map(|(key, number)| (*key, *number)).collect();
        for (key, number) in &found {
            self.competing_numbers.remove(key);
            self.competing.remove(*number);
        }
        let ids = found.into_iter().map(|((_, _, competitor), _)| competitor);
        ids.filter(|competitor| *competitor != id).collect()
    }
}
