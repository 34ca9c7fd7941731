//! Accepts transactions from this node's clients, from other nodes, and from before a restart.

use crate::replica::{Answers, Refusal, Replica, io::Effect, mempool::Source};
use ledger::{hash::TxId, transaction::VerifiedTransaction, units::Height};
use std::collections::BTreeMap;

/// The transactions whose senders are read from the state together.
const GROUP_TRANSACTIONS: usize = 64;

impl Replica {
    /// Adds transactions of this node's clients to the mempool, and gossips the new ones.
    pub(crate) fn add_client_transactions(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
    ) -> Answers {
        let (mut new, mut answers) = (Vec::new(), Answers::new());
        self.in_groups(transactions, |replica, transaction| {
            answers.push(replica.add_own(transaction, Source::Client, &mut new));
        });
        self.report_mempool();
        self.gossip_now(new);
        answers
    }

    /// Returns the transactions to the mempool that this node accepted before a restart. Refused ones are reported as dropped.
    pub(crate) fn restore_transactions(&mut self, restored: Vec<(Height, VerifiedTransaction)>) {
        let mut new = Vec::new();
        for (epoch, transaction) in restored {
            let mut added = Vec::new();
            let _ = self.add_own(transaction, Source::Restored { epoch }, &mut added);
            new.extend(added.into_iter().map(|transaction| (epoch, transaction)));
        }
        self.report_mempool();
        self.gossip(new);
    }

    /// Adds a transaction to the mempool, and to `new` if it was not there.
    fn add_own(
        &mut self,
        transaction: VerifiedTransaction,
        source: Source,
        new: &mut Vec<VerifiedTransaction>,
    ) -> Result<TxId, Refusal> {
        let id = transaction.id();
        if self.mempool.add(transaction.clone(), source, &self.state)? {
            new.push(transaction);
        }
        Ok(id)
    }

    /// Gossips transactions that were accepted in the current epoch.
    pub(crate) fn gossip_now(&mut self, transactions: Vec<VerifiedTransaction>) {
        if !transactions.is_empty() {
            let epoch = self.mempool.epoch();
            self.emit(Effect::Gossip {
                transactions,
                epoch,
            });
        }
    }

    /// Gossips transactions with their epochs.
    pub(crate) fn gossip(&mut self, transactions: Vec<(Height, VerifiedTransaction)>) {
        let mut by_epoch: BTreeMap<Height, Vec<VerifiedTransaction>> = BTreeMap::new();
        for (epoch, transaction) in transactions {
            by_epoch.entry(epoch).or_default().push(transaction);
        }
        for (epoch, transactions) in by_epoch {
            self.emit(Effect::Gossip {
                transactions,
                epoch,
            });
        }
    }

    /// Reports changes in the mempool. This must happen before any answer or block that depends on them.
    pub(crate) fn report_mempool(&mut self) {
        let changes = self.mempool.take_changes();
        if !changes.is_empty() {
            self.emit(Effect::Mempool(changes));
        }
    }

    /// Adds transactions that another node has accepted to the mempool.
    pub(crate) fn add_gossiped_transactions(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        source: Source,
    ) {
        self.in_groups(transactions, |replica, transaction| {
            // Refusals are normal here: gossip may arrive out of order or repeatedly.
            let _ = replica.mempool.add(transaction, source, &replica.state);
        });
        self.report_mempool();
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
