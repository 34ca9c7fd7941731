//! Turns what nodes claim about a sent transaction into proof.
//!
//! | conclusion | proof |
//! |---|---|
//! | it is in a block, with this outcome | its path under a certified header |
//! | another transaction has used its nonce | the bytes of that transaction, and their path |
//! | it has expired | the account's unused nonce, in a state from its last valid height on |
//!
//! Headers are verified from the genesis of the chain that the transaction is signed for.

use super::nodes::SenderNodes;
use crate::{Client, Result, paths, proven_receipt, transaction::with_proof};
use api_types::{Account, TransactionAnswer, TransactionStatusKind};
use ledger::{
    hash::TxId,
    transaction::SignedTransaction,
    units::{Height, Nonce},
};
use std::time::Duration;

/// How much longer than its wait a node's answer may take.
pub(super) const WAIT_SLACK: Duration = Duration::from_secs(5);

/// What is proven about a transaction.
pub(super) enum Fate {
    InBlock(TransactionAnswer),
    /// No block contains it, and none ever will. The verdict says why.
    Dead(TransactionAnswer),
}

pub(super) struct Evidence<'a> {
    pub nodes: &'a SenderNodes<'a>,
    pub signed: &'a SignedTransaction,
    pub id: TxId,
}

impl<'a> Evidence<'a> {
    pub fn new(nodes: &'a SenderNodes<'a>, signed: &'a SignedTransaction) -> Self {
        let id = signed.id();
        Self { nodes, signed, id }
    }

    /// Asks for the transaction with its proof, and lets the node wait for the block.
    pub fn look_up(
        &self,
        node: &Client,
        seconds: u64,
        slack: Duration,
    ) -> Result<TransactionAnswer> {
        let path = format!("{}?wait={seconds}", paths::transaction(&self.id));
        node.get_within(&with_proof(&path), Duration::from_secs(seconds) + slack)
    }

    /// Verifies a node's claim that the transaction is in a block.
    pub fn in_block(
        &self,
        node: &Client,
        mut answer: TransactionAnswer,
    ) -> Result<TransactionAnswer> {
        if answer.proof.is_none() {
            // The answer to a `POST` has no proof, and says less about a failure than a lookup.
            answer = self.look_up(node, 0, WAIT_SLACK)?;
        }
        let checker = self.nodes.checker(node)?;
        let Some(proof) = answer.proof.take() else {
            return Err(checker.unverified_answer("it has no proof"));
        };
        checker.verify_transaction(self.id, &answer, &proof)?;
        let header = proof.header;
        let receipt = proven_receipt(self.id, &proof.inclusion, &header);
        answer.facts.receipt = receipt.filter(|receipt| receipt.error.is_some());
        if header.chain != self.signed.transaction.chain {
            return Err(checker.invalid_answer("its block is of another chain"));
        }
        self.nodes.remember(&header);
        (answer.verified, answer.facts.last_valid) = (Some(self.nodes.trust.is_given()), None);
        Ok(answer)
    }

    /// What this node can prove. `None` if it is nothing, whatever the reason.
    pub fn fate(&self, node: &Client) -> Option<Fate> {
        if let Ok(claim) = self.look_up(node, 0, WAIT_SLACK)
            && claim.height.is_some()
            && let Ok(verdict) = self.in_block(node, claim)
        {
            return Some(Fate::InBlock(verdict));
        }
        if !self.signed.transaction.uses_nonce() {
            return None;
        }
        if let Some(fate) = self.by_nonce(node) {
            return Some(fate);
        }
        let last_valid = self.signed.transaction.last_valid;
        let height = self.nonce_unused_at(node).filter(|at| *at >= last_valid)?;
        let message = format!(
            "the transaction was valid up to height {last_valid}, the next block is {}",
            height.next()
        );
        Some(Fate::Dead(self.rejection("expired", message)))
    }

    /// What follows from the transaction that has provably used the nonce.
    fn by_nonce(&self, node: &Client) -> Option<Fate> {
        let own = &self.signed.transaction;
        let path = paths::nonce(&own.account(), &own.nonce) + "?proof=true";
        let mut found: TransactionAnswer = node.get(&path).ok()?;
        let signed = found.content.take()?.signed()?;
        let (id, other, proof) = (signed.id(), &signed.transaction, found.proof.as_ref()?);
        if id == self.id {
            return self.in_block(node, found).ok().map(Fate::InBlock);
        }
        let is_rival = other.uses_nonce()
            && (other.chain, other.account(), other.nonce) == (own.chain, own.account(), own.nonce)
            && proof.header.chain == own.chain;
        let checker = self.nodes.checker(node).ok()?;
        if !is_rival || checker.verify_transaction(id, &found, proof).is_err() {
            return None;
        }
        let message = format!(
            "nonce {} of this account was used by transaction {id}",
            own.nonce
        );
        let mut verdict = self.rejection("stale_nonce", message);
        verdict.replaced_by = Some(id);
        Some(Fate::Dead(verdict))
    }

    /// The height of this node's state, if the account has provably not used the nonce there.
    pub fn nonce_unused_at(&self, node: &Client) -> Option<Height> {
        let own = &self.signed.transaction;
        let path = paths::account(&own.account()) + "?proof=true";
        let checker = self.nodes.checker(node).ok()?;
        let (next, height) = match checker.get_verified::<Account>(&path, &own.account()) {
            Ok((found, _)) => (found.account.nonce, found.state_proof.height),
            Err(error) => (Nonce(0), error.absent_at()?),
        };
        (next <= own.nonce).then_some(height)
    }

    fn rejection(&self, code: &str, message: String) -> TransactionAnswer {
        let help = "this transaction is in no block, and never will be; sign a new one";
        TransactionAnswer {
            code: Some(code.into()),
            help: Some(help.into()),
            ..TransactionAnswer::new(self.id, TransactionStatusKind::Failed, message)
        }
    }
}
