//! What a malicious validator signs: votes, proposals, valid and invalid blocks, and transactions of its own account.

use super::{Head, Validator, lock, replica_thread::now};
use crate::{direct, pause::wait_until};
use ledger::{
    block::{Header, transaction_ids_hash},
    certificate::{BlockProposal, SignedContent, Vote, VoteKind},
    codec,
    envelope::Envelope,
    genesis::PROTOCOL_VERSION,
    hash::{BlockHash, ChainId, StateRoot, TxId},
    keys::SecretKey,
    state::Execution,
    transaction::{Operation, SignedTransaction, Transaction, VerifiedTransaction},
    units::{Height, Nonce, Round, TimestampMs},
    untrusted::Untrusted,
};
use node::replica::message::{CompactBlock, Message, SignedProposal, SignedVote};
use p2p::Bulk;
use std::{sync::atomic::Ordering, time::Duration};

/// Number of transactions in one of its envelopes. Small, so that large transactions fit, too.
const ENVELOPE_TRANSACTIONS: usize = 4;
/// How long the nodes may take to acknowledge an envelope.
const ACKNOWLEDGE_LIMIT: Duration = Duration::from_secs(2);

pub fn random_bytes() -> [u8; 32] {
    let mut bytes = [0; 32];
    ledger::random::fill(&mut bytes);
    bytes
}

pub fn random_number(below: u32) -> u32 {
    ledger::random::number() as u32 % below
}

/// Signs a transaction that never expires.
pub fn sign(
    chain: ChainId,
    key: &SecretKey,
    nonce: u64,
    operations: Vec<Operation>,
) -> SignedTransaction {
    let transaction = Transaction {
        chain,
        sender: key.public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(u64::MAX),
        operations,
    };
    transaction.sign(key)
}

impl Validator {
    pub fn publish_vote(&self, kind: VoteKind, height: Height, round: u32, on: Option<BlockHash>) {
        self.publish(&Message::Vote(self.vote(kind, height, round, on)));
    }

    pub fn vote(
        &self,
        kind: VoteKind,
        height: Height,
        round: u32,
        block: Option<BlockHash>,
    ) -> SignedVote {
        let vote = Vote {
            kind,
            height,
            round: Round(round),
            block,
            validator: self.key.address(),
        };
        let signature = vote.sign(&self.chain, &self.key);
        SignedVote { vote, signature }
    }

    /// The rounds below `end` of the next height in which this validator proposes.
    pub fn own_rounds(&self, head: &Head, end: u32) -> Vec<u32> {
        let (set, height) = (head.state.next_validators(), head.next_height());
        let is_own =
            |round: &u32| set.proposer(height, Round(*round)).address == self.key.address();
        (0..end).filter(is_own).collect()
    }

    /// Makes a valid block after `head`, first proposed in `round`. Its time is `later_ms` in the future. Returns `None` if the
    /// transactions cannot be executed.
    pub fn valid_block(
        &self,
        head: &Head,
        transactions: &[VerifiedTransaction],
        round: u32,
        later_ms: u64,
    ) -> Option<CompactBlock> {
        let mut execution = Execution::new(&head.state);
        for transaction in transactions {
            execution.apply(transaction).ok()?;
        }
        let executed = execution.finish();
        let mut block = self.block(
            head,
            transactions.iter().map(|t| t.id()).collect(),
            round,
            later_ms,
        );
        let sets = executed.state.validators();
        block.header.transactions_root = executed.transactions_root();
        block.header.state_root = executed.state.root();
        block.header.validators = sets.current.hash();
        block.header.next_validators = sets.next.hash();
        Some(block)
    }

    /// Makes a block after `head` with these transactions and a random state root.
    pub fn block(
        &self,
        head: &Head,
        transactions: Vec<TxId>,
        round: u32,
        later_ms: u64,
    ) -> CompactBlock {
        let parent = &head.certified;
        let time = now().unix.0.max(parent.header.time.0 + 1) + later_ms;
        let header = Header {
            protocol_version: PROTOCOL_VERSION,
            chain: self.chain,
            height: head.next_height(),
            round: Round(round),
            parent: parent.header.hash(),
            parent_certificate: parent.certificate.hash(),
            time: TimestampMs(time),
            proposer: self.key.address(),
            transaction_ids: transaction_ids_hash(transactions.iter().copied()),
            transactions_root: Default::default(),
            state_root: StateRoot(random_bytes()),
            validators: parent.header.next_validators,
            next_validators: head.state.validators().after_next.hash(),
        };
        CompactBlock {
            header,
            transactions,
            parent_certificate: Some(parent.certificate.clone()),
        }
    }

    /// Signs a proposal for a block. `proof_of_lock` is the round in which a quorum supposedly prevoted the block.
    pub fn proposal(
        &self,
        block: &CompactBlock,
        round: u32,
        proof_of_lock: Option<u32>,
    ) -> Message {
        let proposal = BlockProposal {
            height: block.header.height,
            round: Round(round),
            block: block.header.hash(),
            proof_of_lock: proof_of_lock.map(Round),
            proposer: self.key.address(),
        };
        let signature = proposal.sign(&self.chain, &self.key);
        Message::Proposal(
            SignedProposal {
                proposal,
                signature,
            },
            Box::new(block.clone()),
        )
    }

    /// The next nonce of its account after `head`.
    pub fn nonce(&self, head: &Head) -> u64 {
        head.state
            .account(&self.key.address())
            .map_or(0, |account| account.nonce.0)
    }

    /// Signs a transaction of its own account.
    pub fn transaction(&self, nonce: u64, operations: Vec<Operation>) -> VerifiedTransaction {
        let signed = Untrusted::new(sign(self.chain, &self.key, nonce, operations));
        signed.verify(&self.chain).expect("it has just been signed")
    }

    /// Sends transactions, so that all nodes have them in their mempools.
    pub fn send_transactions(&self, transactions: &[VerifiedTransaction]) {
        for part in transactions.chunks(ENVELOPE_TRANSACTIONS) {
            let sequence = self.envelopes.fetch_add(1, Ordering::Relaxed);
            let signed = part
                .iter()
                .map(|transaction| transaction.signed().clone())
                .collect();
            let number = (u64::MAX / 2, sequence);
            let envelope = Envelope::seal(&self.key, &self.chain, number, Height(0), signed);
            direct::send_envelope(&self.network, codec::encode(&envelope));
            direct::send_bulk(&self.network, Bulk::Probe(sequence));
            // A stream drops the oldest envelopes if too many wait. A stopped node never answers.
            let _ = wait_until("the nodes have the envelope", ACKNOWLEDGE_LIMIT, || {
                let acknowledged = lock(&self.acknowledged);
                let has_it = |info: &p2p::PeerInfo| acknowledged.get(&info.peer) >= Some(&sequence);
                self.network.peers().iter().all(has_it).then_some(())
            });
        }
    }
}
