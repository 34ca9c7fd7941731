//! Accepts transactions from this node's clients, from other nodes, and from before a restart.

use crate::{
    Answers, Replica,
    io::{Effect, Forwarding, NetworkCommand, Now},
    mempool::Source,
};
use ledger::{transaction::VerifiedTransaction, units::Height};

/// The transactions whose senders are read from the state together.
const GROUP_TRANSACTIONS: usize = 64;

impl Replica {
    /// Adds transactions of this node's clients to the mempool, which holds the new ones for the peers.
    pub(crate) fn add_client_transactions(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
    ) -> Answers {
        let mut answers = Answers::new();
        self.in_groups(transactions, |replica, transaction| {
            let id = transaction.id();
            let added = replica
                .mempool
                .add(transaction, Source::Client, &replica.state);
            answers.push(added.map(|_| id));
        });
        self.report_mempool();
        answers
    }

    /// Returns the transactions to the mempool that this node accepted before a restart. Refused ones are reported as dropped.
    /// The others are held until the first [`Pace`](crate::Pace) or submission.
    pub(crate) fn restore_transactions(&mut self, restored: Vec<(Height, VerifiedTransaction)>) {
        for (epoch, transaction) in restored {
            let source = Source::Restored { epoch };
            let _ = self.mempool.add(transaction, source, &self.state);
        }
        self.report_mempool();
    }

    /// Reports changes in the mempool. This must happen before any answer or block that depends on them.
    pub(crate) fn report_mempool(&mut self) {
        let changes = self.mempool.take_changes();
        if !changes.is_empty() {
            self.emit(Effect::Mempool(changes));
        }
    }

    /// Adds transactions that another node has accepted to the mempool.
    pub(crate) fn add_peer_transactions(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        source: Source,
    ) {
        self.in_groups(transactions, |replica, transaction| {
            // Refusals are normal here: envelopes may arrive out of order or repeatedly.
            let _ = replica.mempool.add(transaction, source, &replica.state);
        });
        self.report_mempool();
    }

    /// Only what the mempool accepts goes further, so a follower cannot make others carry garbage.
    pub(crate) fn add_follower_transactions(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        epoch: Height,
        forwarding: Forwarding,
        now: Now,
    ) {
        let source = match forwarding {
            Forwarding::Adopt => Source::Adopted { epoch },
            Forwarding::Keep | Forwarding::PassOn(_) => Source::Peer {
                epoch,
                from_validator: false,
            },
        };
        let mut new = Vec::new();
        self.in_groups(transactions, |replica, transaction| {
            let added = replica
                .mempool
                .add(transaction.clone(), source, &replica.state);
            if added == Ok(true) {
                new.push(transaction);
            }
        });
        self.report_mempool();
        match forwarding {
            Forwarding::PassOn(peer) if !new.is_empty() => self.send(NetworkCommand::PassOn {
                peer,
                transactions: new,
                epoch,
            }),
            Forwarding::Adopt => {
                new.retain(|transaction| transaction.report().is_some());
                self.queue_pages(new);
                self.release_transactions(now);
            }
            Forwarding::Keep | Forwarding::PassOn(_) => {}
        }
    }

    /// Calls `add` with each transaction, when its sender's account can be read quickly.
    fn in_groups(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        mut add: impl FnMut(&mut Self, VerifiedTransaction),
    ) {
        let mut rest = transactions.into_iter();
        while let Some(group) = rest.as_slice().chunks(GROUP_TRANSACTIONS).next() {
            self.state.prepare_senders(group);
            rest.by_ref()
                .take(GROUP_TRANSACTIONS)
                .for_each(|one| add(self, one));
        }
    }
}
