//! Applies the effects of replicas in the simulation, and checks what they sign and commit.

use super::{Event, Simulation, Violation, fetching::Fetch};
use ledger::{
    block::Block,
    certificate::BlockProposal,
    hash::{Domain, StateRoot, TxId, ValidatorSetHash},
    keys::PublicKey,
    transaction::{Operation, VerifiedTransaction},
    units::Height,
};
use node::replica::{Alarm, Effect, Input, Timer, evidence::Equivocation, message::Message};
use std::time::Duration;

impl Simulation {
    pub(super) fn apply_effects(
        &mut self,
        node: usize,
        effects: Vec<Effect>,
    ) -> Result<(), Violation> {
        // A node can also crash between two effects. The remaining ones are then lost.
        let crash_at = match self.world.crash_every {
            Some(n) if self.random.below(n * 2) == 0 => {
                Some(usize::try_from(self.random.below(effects.len() as u64 + 1)).unwrap_or(0))
            }
            _ => None,
        };
        for (i, effect) in effects.into_iter().enumerate() {
            if crash_at == Some(i) {
                self.crash(node);
                return Ok(());
            }
            self.apply_effect(node, effect)?;
        }
        Ok(())
    }

    fn apply_effect(&mut self, node: usize, effect: Effect) -> Result<(), Violation> {
        let from = self.nodes[node].key.public_key();
        let others = (0..self.nodes.len()).filter(|o| *o != node);
        match effect {
            Effect::Broadcast(Message::Proposal(..)) if self.world.silent_proposer && node == 0 => {
            }
            Effect::Broadcast(message) => {
                self.add_to_trace(&ledger::codec::encode(&message));
                self.check_signed_once(&message)?;
                self.remember_block(&message);
                if node == 0 && self.world.malicious && self.random.chance(50) {
                    return Ok(());
                }
                for other in others {
                    self.send_forged_copy(other, &message);
                    self.send(
                        other,
                        &Input::Message {
                            from,
                            message: message.clone(),
                        },
                    );
                }
            }
            Effect::SetTimer(timer, after) => self.set_timer(node, timer, after),
            Effect::FetchProposal {
                targets,
                height,
                round,
                block,
            } => {
                let wanted = Fetch::Proposal(height, round, block);
                self.fetch_from_some(node, &targets.validators, &wanted);
            }
            Effect::FetchBodies {
                targets,
                block,
                missing,
            } => self.fetch_from_some(node, &targets.validators, &Fetch::Bodies(block, missing)),
            Effect::FetchBlocks { from, height, max } => {
                self.fetch(node, &from, Fetch::Blocks(height, max));
            }
            Effect::Gossip {
                transactions,
                epoch,
            } => self.gossip(node, transactions, epoch),
            Effect::Committed(committed) => {
                let root = committed.executed.state.root();
                self.check_commit(node, &committed.block, root)?;
                if node == 0 && self.world.malicious {
                    self.misbehave();
                }
            }
            Effect::Evidence(found) => self.check_evidence(node, &found)?,
            Effect::Mempool(changes) => {
                let replica = self.nodes[node].replica.as_ref();
                let height = replica.map(|r| r.state().height()).unwrap_or_default();
                self.submissions.record(node, &changes, height);
            }
            Effect::Alarm(Alarm::Equivocation { .. }) | Effect::Diverged(_) => {}
            Effect::Alarm(Alarm::NeedsUpgrade { height, .. }) => {
                self.replace_program(node, height)?
            }
            Effect::Alarm(alarm) => return Err(self.unexpected(node, format!("{alarm:?}"))),
            Effect::Fault { what, .. } => return Err(self.unexpected(node, what)),
        }
        Ok(())
    }

    /// Sends transactions that a node has accepted to all others.
    fn gossip(&mut self, from: usize, transactions: Vec<VerifiedTransaction>, epoch: Height) {
        let is_malicious = from == 0 && self.world.malicious;
        let (transactions, epoch) = match is_malicious {
            true => self.falsify(transactions, epoch),
            false => (transactions, epoch),
        };
        let input = Input::GossipedTransactions {
            transactions,
            epoch,
            from_validator: true,
        };
        for other in (0..self.nodes.len()).filter(|other| *other != from) {
            self.send(other, &input);
        }
    }

    /// Sends a forged copy of a proposal, as a peer without a key could: the proposer's signature with a changed list of transactions.
    fn send_forged_copy(&mut self, to: usize, message: &Message) {
        let Message::Proposal(proposal, compact) = message else {
            return;
        };
        if !self.random.chance(self.world.forged_percent) {
            return;
        }
        let mut forged = compact.clone();
        match self.random.below(3) {
            0 if !forged.transactions.is_empty() => drop(forged.transactions.pop()),
            1 if !forged.transactions.is_empty() => forged.transactions.reverse(),
            _ => forged.transactions.push(TxId([0xF0; 32])),
        }
        let input = Input::Message {
            from: self.client.public_key(),
            message: Message::Proposal(*proposal, forged),
        };
        self.schedule(1, Event::Deliver(to, input));
    }

    pub(super) fn unexpected(&self, node: usize, what: String) -> Violation {
        Violation::Unexpected {
            seed: self.world.seed,
            node,
            what,
        }
    }

    /// Checks that evidence is valid, and that it does not accuse an honest validator.
    fn check_evidence(&mut self, node: usize, found: &Equivocation) -> Result<(), Violation> {
        let is_guilty = self.can_sign_twice(&found.validator);
        let why = match found.verify() {
            Ok(()) if is_guilty => {
                self.report.equivocations += u64::from(self.is_honest(node));
                return Ok(());
            }
            Ok(()) => "the validator is honest".into(),
            Err(error) => error.to_string(),
        };
        Err(Violation::FalseAccusation {
            seed: self.world.seed,
            node,
            accused: found.validator,
            why,
        })
    }

    fn set_timer(&mut self, node: usize, timer: Timer, after: Duration) {
        let after_us = u64::try_from(after.as_micros()).unwrap_or(u64::MAX / 2);
        self.schedule(after_us, Event::Deliver(node, Input::Timer(timer)));
    }

    /// The node with this key. If two nodes share the key, a random one of them, because a peer cannot tell them apart.
    pub(super) fn index_of(&mut self, key: &PublicKey) -> Option<usize> {
        let nodes = self.nodes.iter().enumerate();
        let matching: Vec<usize> = nodes
            .filter(|(_, n)| n.key.public_key() == *key)
            .map(|(i, _)| i)
            .collect();
        match matching.as_slice() {
            [] | [_] => matching.first().copied(),
            _ => {
                let one = self.random.below(matching.len() as u64);
                matching.get(usize::try_from(one).unwrap_or(0)).copied()
            }
        }
    }

    /// Checks a committed block against the blocks of the other nodes, and against what this node committed before.
    fn check_commit(
        &mut self,
        node: usize,
        block: &Block,
        root: StateRoot,
    ) -> Result<(), Violation> {
        let (height, hash) = (block.header.height, block.hash());
        self.add_to_trace(hash.as_bytes());
        let seed = self.world.seed;
        match self.committed.get(&height) {
            Some((a, _)) if *a != hash => {
                return Err(Violation::ConflictingBlocks {
                    seed,
                    height,
                    a: *a,
                    b: hash,
                });
            }
            Some((_, a)) if *a != root => {
                let what =
                    format!("state root {root:.8} after height {height}, others have {a:.8}");
                return Err(self.unexpected(node, what));
            }
            Some(_) => {}
            None => {
                let of_clients = block.transactions.iter().filter(|t| is_of_client(t));
                self.report.transactions += of_clients.count() as u64;
                self.record_protocol(block);
                self.count_set_change(block.header.validators);
                self.committed.insert(height, (hash, root));
            }
        }
        let acknowledged = &mut self.nodes[node].acknowledged;
        if height <= *acknowledged {
            return Err(Violation::Lost { seed, node, height });
        }
        *acknowledged = height;
        Ok(())
    }

    fn count_set_change(&mut self, set: ValidatorSetHash) {
        if self.last_set.is_some_and(|last| last != set) {
            self.report.set_changes += 1;
        }
        self.last_set = Some(set);
    }

    /// Checks that a key never signs two different votes or proposals for the same height, round and step.
    fn check_signed_once(&mut self, message: &Message) -> Result<(), Violation> {
        let seed = self.world.seed;
        let (position, what, content) = match message {
            Message::Vote(v) => {
                let position = (
                    v.vote.validator,
                    v.vote.height,
                    v.vote.round,
                    Some(v.vote.kind),
                );
                (position, "votes", ledger::codec::encode(&v.vote.block))
            }
            Message::Proposal(p, _) => {
                let BlockProposal {
                    height,
                    round,
                    block,
                    proof_of_lock,
                    proposer,
                } = p.proposal;
                let content = ledger::codec::encode(&(block, proof_of_lock));
                ((proposer, height, round, None), "proposals", content)
            }
            Message::Polka(_) | Message::RoundEnded(_) | Message::RoundSkipped(_) => return Ok(()),
        };
        if self.can_sign_twice(&position.0) {
            return Ok(());
        }
        let content = ledger::hash::hash(Domain::Vote, &content);
        let first = *self.signed.entry(position).or_insert(content);
        if first == content {
            return Ok(());
        }
        let (validator, height, round, _) = position;
        Err(Violation::SignedTwice {
            seed,
            validator,
            what,
            height,
            round,
        })
    }
}

fn is_of_client(transaction: &VerifiedTransaction) -> bool {
    transaction.uses_nonce() && !matches!(transaction.operations[..], [Operation::Approve { .. }])
}
