//! Where pending transactions come from, and since when they count as accepted.

use super::Mempool;
use ledger::{
    hash::{Address, TxId},
    units::{Height, Nonce},
};

/// Where a transaction comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A client of this node, which gets an answer.
    Client,
    /// A client of this node, before a restart. Earlier transactions of the account may have gone through other nodes.
    Restored { epoch: Height },
    /// A follower that relies on this node to send the transaction on.
    Adopted { epoch: Height },
    /// Another node.
    Peer {
        /// The last snapshot height that the node had committed when it accepted the transaction.
        epoch: Height,
        from_validator: bool,
    },
}

impl Source {
    pub(super) const fn is_client(self) -> bool {
        matches!(self, Self::Client | Self::Restored { .. })
    }

    /// Whether this node sends and announces the transaction.
    pub(super) const fn is_own(self) -> bool {
        !matches!(self, Self::Peer { .. })
    }
}

impl Mempool {
    /// The epoch of a transaction, and whether another validator reports it.
    pub(super) const fn origin(&self, source: Source) -> (Height, bool) {
        match source {
            Source::Client => (self.epoch, false),
            Source::Restored { epoch } | Source::Adopted { epoch } => (epoch, false),
            Source::Peer {
                epoch,
                from_validator,
            } => (epoch, from_validator),
        }
    }

    /// Records that a pending transaction was also accepted elsewhere. It counts from when the first node accepted it.
    pub(super) fn merge_source(&mut self, sender: &Address, nonce: Nonce, source: Source) {
        let (epoch, from_validator) = self.origin(source);
        let queue = self.senders.get_mut(sender);
        let Some(pending) = queue.and_then(|queue| queue.pending.get_mut(&nonce)) else {
            return;
        };
        pending.epoch = pending.epoch.min(epoch);
        self.listed_in_full += u64::from(pending.from_validator && !from_validator);
        pending.from_validator &= from_validator;
        pending.is_of_client |= source.is_client();
        if from_validator && self.own.contains(&pending.arrival) && !pending.has_returned {
            pending.has_returned = true;
            self.echoes += 1;
        }
        // Another node has sent it, so it need not be held.
        let is_also_from_peer = if source.is_own() {
            self.own.insert(pending.arrival)
        } else {
            self.own.contains(&pending.arrival)
        };
        if is_also_from_peer {
            self.backlog.mark_sent(pending);
        }
    }

    /// Announces a pending transaction from now on, like one of this node's clients.
    pub(crate) fn adopt_announced(&mut self, id: &TxId) {
        let pending = self.by_id.get(id).and_then(|transaction| {
            let queue = self.senders.get_mut(&transaction.sender())?;
            queue.pending.get_mut(&transaction.nonce)
        });
        if let Some(pending) = pending.filter(|pending| self.own.insert(pending.arrival)) {
            self.backlog.mark_sent(pending);
        }
    }
}
