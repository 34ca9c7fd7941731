//! Sources of transactions: a client that makes payments, and validators that approve changes of the validator set.

use super::{Event, Simulation, Violation};
use ledger::{
    hash::Address,
    keys::SecretKey,
    transaction::{Operation, Proposal, SignedTransaction, Transaction, VerifiedTransaction},
    units::{Amount, Height, Nonce, Power},
    untrusted::Untrusted,
};

/// When the client is this many transactions ahead of the committed nonce, it starts again from the committed one.
const AHEAD_MAX: u64 = 50;
/// How often validators send approvals, in simulated microseconds.
const APPROVE_EVERY_US: u64 = 400_000;
/// Number of blocks after which they approve the next change.
const BLOCKS_PER_CHANGE: u64 = 6;

impl Simulation {
    /// Sends a payment through a random node. If that node crashes, the payment can be lost; the client then sends it again.
    pub(super) fn send_payment(&mut self) -> Result<(), Violation> {
        let pause = 1_000_000 / self.world.transactions_per_second.max(1);
        self.schedule(pause, Event::SendPayment);
        if self.world.transactions_per_second == 0 {
            return Ok(());
        }
        let node = usize::try_from(self.random.below(self.nodes.len() as u64)).unwrap_or(0);
        let Some(replica) = &self.nodes[node].replica else {
            return Ok(());
        };
        let account = replica
            .state()
            .account(&self.client.address())
            .unwrap_or_default();
        if self.client_nonce.0 > account.nonce.0 + AHEAD_MAX || self.client_nonce < account.nonce {
            self.client_nonce = account.nonce;
        }
        let next = replica.next_nonce(&self.client.address());
        let next = next.map_err(|error| self.unexpected(node, error.to_string()))?;
        self.client_nonce = next.next();
        let to = Address([u8::try_from(next.0 % 251).unwrap_or(0); 32]);
        let amount = Amount(1);
        let transaction = self.signed(&self.client, next, Operation::Transfer { to, amount });
        self.submit(node, transaction)
    }

    /// Lets every running validator approve the current change. The joining nodes become validators one after another, then leave one after
    /// another, and so on.
    pub(super) fn send_approvals(&mut self) -> Result<(), Violation> {
        self.schedule(APPROVE_EVERY_US, Event::SendApprovals);
        let joining = self.world.joining as u64;
        let height = self.committed.last_key_value().map_or(0, |(h, _)| h.0);
        let change = height / BLOCKS_PER_CHANGE;
        let candidate = self.nodes.len() - 1 - usize::try_from(change % joining).unwrap_or(0);
        let joins = (change / joining).is_multiple_of(2);
        let operation = Operation::Approve {
            proposal: Proposal::Validator {
                public_key: self.nodes[candidate].key.public_key(),
                power: Power(u64::from(joins)),
            },
        };
        for node in 0..self.nodes.len() {
            let key = self.nodes[node].key.clone();
            let Some(replica) = &self.nodes[node].replica else {
                continue;
            };
            if replica
                .state()
                .next_validators()
                .get(&key.address())
                .is_none()
            {
                continue;
            }
            let nonce = replica.next_nonce(&key.address());
            let nonce = nonce.map_err(|error| self.unexpected(node, error.to_string()))?;
            let transaction = self.signed(&key, nonce, operation.clone());
            self.submit(node, transaction)?;
        }
        Ok(())
    }

    pub(super) fn submit(
        &mut self,
        node: usize,
        transaction: VerifiedTransaction,
    ) -> Result<(), Violation> {
        let id = transaction.id();
        let mut accepted_at = None;
        self.let_act(node, |replica, now, disk| {
            let height = replica.state().height();
            let (answers, effects) = replica.submit(vec![transaction.clone()], now, disk)?;
            if answers.iter().all(Result::is_ok) {
                accepted_at = Some(height);
            }
            Ok(effects)
        })?;
        // A node that crashed meanwhile gave no answer.
        let node_runs = self.nodes[node].replica.is_some();
        if let Some(height) = accepted_at.filter(|_| node_runs) {
            self.submissions.accept(node, id, height);
            self.nodes[node].disk.store_accepted(height, transaction);
        }
        Ok(())
    }

    #[allow(
        clippy::expect_used,
        reason = "the simulation's own transactions are valid"
    )]
    fn signed(&self, key: &SecretKey, nonce: Nonce, operation: Operation) -> VerifiedTransaction {
        let chain = self.origin.chain;
        let signed: SignedTransaction = Transaction {
            chain,
            sender: key.public_key(),
            nonce,
            last_valid: Height(u64::MAX),
            operations: vec![operation],
        }
        .sign(key);
        Untrusted::new(signed)
            .verify(&chain)
            .expect("a valid transaction")
    }
}
