//! Finds another node for a transaction that stays pending.
//!
//! A node that is cut off still accepts transactions, and on an idle chain it is not even behind.
//! So the sender asks the other nodes about the transaction. A node gets the bytes only if gossip
//! has not brought them, and at most once, so that an overloaded chain gets little further load.

use super::{
    nodes::SenderNodes,
    outcome::{claims_death, code_of, is_verdict_on},
};
use crate::{Client, paths};
use api_types::{Account, TransactionAnswer, TransactionStatusKind};
use ledger::{codec, transaction::SignedTransaction};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// How long another node may be silent.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Gossip gets the time that the transaction needs at this rate.
const SLOW_BYTES_PER_MS: u64 = 16;
/// So many of the newest nodes are asked in one turn.
const ASKED_NODES_MAX: usize = 8;

pub(super) struct Spread<'a> {
    signed: &'a SignedTransaction,
    /// The URLs of the nodes that were given the transaction.
    offered: BTreeSet<String>,
    offered_at: Instant,
}

impl<'a> Spread<'a> {
    pub fn new(signed: &'a SignedTransaction, first: &Client) -> Self {
        Self {
            signed,
            offered: [first.url().to_owned()].into(),
            offered_at: Instant::now(),
        }
    }

    /// Returns a node that has decided the transaction or has just accepted it, and its answer.
    pub fn better_node(&mut self, nodes: &SenderNodes<'_>) -> Option<(Client, TransactionAnswer)> {
        let others = nodes.others().into_iter().take(ASKED_NODES_MAX);
        let id = self.signed.id();
        others.take_while(|_| nodes.has_time()).find_map(|node| {
            let path = paths::transaction(&id) + "?wait=0";
            let answer = match node.get_within::<TransactionAnswer>(&path, ANSWER_TIMEOUT) {
                Ok(known) if is_decided(&known) => known,
                Err(error) if error.code == "not_found" => self.offer(&node).filter(|answer| {
                    answer.status == TransactionStatusKind::Pending || is_decided(answer)
                })?,
                _ => return None,
            };
            is_verdict_on(&answer, &id).then_some((node, answer))
        })
    }

    /// Returns the node's answer, unless the transaction is not due for this node.
    fn offer(&mut self, node: &Client) -> Option<TransactionAnswer> {
        let encoded = codec::encode(self.signed);
        let on_link = Duration::from_millis(encoded.len() as u64 / SLOW_BYTES_PER_MS);
        if self.offered.contains(node.url())
            || self.offered_at.elapsed() < on_link
            || !self.has_earlier_nonces(node)
        {
            return None;
        }
        self.offered.insert(node.url().to_owned());
        let answers = node.upload(paths::TRANSACTIONS, &[hex::encode(encoded)], ANSWER_TIMEOUT);
        self.offered_at = Instant::now();
        let [answer]: [TransactionAnswer; 1] = answers.ok()?;
        Some(answer)
    }

    /// Behind a backlog of its own account, the transaction gains nothing at another node.
    fn has_earlier_nonces(&self, node: &Client) -> bool {
        let transaction = &self.signed.transaction;
        let path = paths::account(&transaction.account());
        let account = || node.get_within::<Account>(&path, ANSWER_TIMEOUT);
        !transaction.uses_nonce()
            || account().is_ok_and(|found| found.next_nonce >= transaction.nonce)
    }
}

/// Whether the node claims that a block contains the transaction, or that none ever will.
fn is_decided(answer: &TransactionAnswer) -> bool {
    answer.height.is_some() || answer.is_rejected() && claims_death(code_of(answer))
}
