//! A malicious validator: it proposes and votes at random, and sends different messages to each of the others. It lies about the transactions
//! that wait with it.
//!
//! It is the first node. To follow the chain it runs an honest replica, some of whose messages it also sends.

use super::{Event, Simulation};
use ledger::{
    block::Header,
    certificate::{BlockProposal, Certificate, SignedContent, Vote, VoteKind},
    hash::{BlockHash, Domain, StateRoot, hash},
    state::Execution,
    transaction::{Operation, Transaction, VerifiedTransaction},
    units::{Height, Round, TimestampMs},
    untrusted::Untrusted,
};
use node::replica::{
    Input,
    message::{CompactBlock, Message, SignedProposal, SignedVote},
};

/// How often it sends new messages, in simulated microseconds.
const EVERY_US: u64 = 150_000;
/// It proposes and votes in rounds below this one.
const ROUNDS: u32 = 12;
/// Number of other validators' blocks that it remembers and proposes again.
const BLOCKS_REMEMBERED: usize = 8;
const YEAR_MS: u64 = 365 * 86_400_000;

impl Simulation {
    /// Remembers a block that a validator proposed, for the malicious one.
    pub(super) fn remember_block(&mut self, message: &Message) {
        if let Message::Proposal(_, block) = message
            && self.world.malicious
        {
            self.seen_blocks.truncate(BLOCKS_REMEMBERED - 1);
            self.seen_blocks.insert(0, block.as_ref().clone());
        }
    }

    /// Sends random messages now, and again after a while.
    pub(super) fn misbehave_again(&mut self) {
        self.schedule(EVERY_US, Event::Misbehave);
        self.misbehave();
    }

    /// Sends random messages about the current height.
    pub(super) fn misbehave(&mut self) {
        let Some(replica) = &self.nodes[0].replica else {
            return;
        };
        let height = replica.state().height().next();
        let set = replica.state().next_validators().clone();
        let me = self.nodes[0].key.address();
        let is_own = |round: &Round| set.proposer(height, *round).address == me;
        let own_rounds: Vec<Round> = (0..ROUNDS).map(Round).filter(is_own).collect();
        let Some(first) = own_rounds.first().copied() else {
            return;
        };
        let mut blocks: Vec<CompactBlock> = self.seen_blocks.clone();
        blocks.retain(|b| b.header.height == height);
        for _ in 0..=self.random.below(4) {
            blocks.extend(self.random_block(height, first));
        }
        let mut messages = Vec::new();
        for block in &blocks {
            for round in &own_rounds {
                if self.random.chance(60) {
                    messages.push(self.random_proposal(block, *round));
                }
            }
        }
        for _ in 0..self.random.below(8) {
            messages.push(self.random_vote(height, &blocks));
        }
        self.send_shuffled(&messages);
    }

    /// Changes what the validator tells others about transactions: its reports lack some of its clients' and have one that does not exist, and
    /// some transactions pretend to be from before the last snapshot.
    pub(super) fn falsify(
        &mut self,
        transactions: Vec<VerifiedTransaction>,
        epoch: Height,
    ) -> (Vec<VerifiedTransaction>, Height) {
        let epoch = match self.random.chance(50) {
            true => Height::GENESIS,
            false => epoch,
        };
        let mut changed = Vec::new();
        for transaction in transactions {
            let Some(report) = transaction.report() else {
                changed.push(transaction);
                continue;
            };
            let mut report = report.clone();
            report.from_clients.retain(|_| self.random.chance(50));
            let invented = self.random.below(u64::MAX).to_be_bytes();
            report
                .from_clients
                .push(hash(Domain::Vote, &invented).into());
            report.from_clients.sort_unstable();
            let forged = Transaction {
                operations: vec![Operation::ReportWaiting(report)],
                ..Transaction::clone(&transaction)
            };
            let signed = Untrusted::new(forged.sign(&self.nodes[0].key));
            changed.extend(signed.verify(&self.origin.chain));
        }
        (changed, epoch)
    }

    /// Sends most of the messages to each node, with random delays and so in a different order.
    fn send_shuffled(&mut self, messages: &[Message]) {
        let from = self.nodes[0].key.public_key();
        for to in 1..self.nodes.len() {
            for message in messages {
                let delay = match self.random.below(10) {
                    0 => continue,
                    1 | 2 => self.random.below(1_000_000),
                    _ => self.random.below(5_000),
                };
                let message = message.clone();
                let input = Input::Message { from, message };
                self.schedule(delay, Event::Deliver(to, input));
            }
        }
    }

    /// Makes a block. Most are valid; some have a time far in the future or a wrong state root.
    fn random_block(&mut self, height: Height, round: Round) -> Option<CompactBlock> {
        let ahead_ms = match self.random.below(6) {
            0 => YEAR_MS,
            1 => 15_000,
            _ => self.random.below(3),
        };
        let is_valid = !self.random.chance(20);
        let transactions_max = if self.random.chance(50) { 10 } else { 0 };
        let now = self.now().unix;
        let replica = self.nodes[0].replica.as_ref()?;
        let mut execution = Execution::new(replica.state());
        replica.mempool().fill(&mut execution, transactions_max);
        let executed = execution.finish();
        let sets = executed.state.validators();
        let parent = replica.head();
        let certificate = parent.map(|parent| &parent.certificate);
        let earliest = parent.map_or(0, |parent| parent.header.time.0 + 1);
        let header = Header {
            protocol_version: replica.state().protocol_version(),
            chain: self.origin.chain,
            height,
            round,
            parent: certificate.map(|c| c.block).unwrap_or_default(),
            parent_certificate: certificate.map(Certificate::hash).unwrap_or_default(),
            time: TimestampMs(now.0.max(earliest) + ahead_ms),
            proposer: self.nodes[0].key.address(),
            transaction_ids: executed.transaction_ids(),
            transactions_root: executed.transactions_root(),
            state_root: if is_valid {
                executed.state.root()
            } else {
                StateRoot::default()
            },
            validators: sets.current.hash(),
            next_validators: sets.next.hash(),
        };
        Some(CompactBlock {
            header,
            transactions: executed.outcomes.iter().map(|(id, _)| *id).collect(),
            parent_certificate: certificate.cloned(),
        })
    }

    fn random_round(&mut self) -> Round {
        Round(u32::try_from(self.random.below(ROUNDS.into())).unwrap_or(0))
    }

    fn random_proposal(&mut self, block: &CompactBlock, round: Round) -> Message {
        let claims_lock = self.random.chance(25);
        let proposal = BlockProposal {
            height: block.header.height,
            round,
            block: block.header.hash(),
            proof_of_lock: claims_lock.then(|| self.random_round()),
            proposer: self.nodes[0].key.address(),
        };
        let signed = SignedProposal {
            proposal,
            signature: proposal.sign(&self.origin.chain, &self.nodes[0].key),
        };
        Message::Proposal(signed, Box::new(block.clone()))
    }

    fn random_vote(&mut self, height: Height, blocks: &[CompactBlock]) -> Message {
        let any = usize::try_from(self.random.below(blocks.len() as u64 + 1)).unwrap_or(0);
        let block: Option<BlockHash> = blocks.get(any).map(|b| b.header.hash());
        let vote = Vote {
            kind: if self.random.chance(50) {
                VoteKind::Prevote
            } else {
                VoteKind::Precommit
            },
            height,
            round: if self.random.chance(50) {
                Round(0)
            } else {
                self.random_round()
            },
            block,
            validator: self.nodes[0].key.address(),
        };
        let signature = vote.sign(&self.origin.chain, &self.nodes[0].key);
        Message::Vote(SignedVote { vote, signature })
    }
}
