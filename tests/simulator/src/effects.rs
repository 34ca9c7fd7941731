//! Gives a replica an input, checks its invariants, and applies its effects.

use super::{Event, Node, Simulation, Violation, disk::Disk};
use ledger::keys::PublicKey;
use node_network::{FetchVerdict, NetworkInput, Packet};
use replica::{
    Alarm, ConsensusError, Effect, Input, NetworkCommand, Now, Replica,
    message::Message,
    signer::{is_signed_for, signer},
};
use std::fmt;

impl Simulation {
    pub(super) fn step(&mut self, node: usize, input: Input) -> Result<(), Violation> {
        self.let_act(node, |replica, now, disk| replica.step(input, now, disk))
    }

    /// Gives a replica an input, unless it is a message that a real node would filter out.
    pub(super) fn step_filtered(&mut self, node: usize, input: Input) -> Result<(), Violation> {
        match input {
            Input::Message { from, message } => self.receive_message(node, from, message),
            input => self.step(node, input),
        }
    }

    fn receive_message(
        &mut self,
        node: usize,
        from: PublicKey,
        message: Message,
    ) -> Result<(), Violation> {
        let now = self.now(node);
        let Node {
            replica: Some(replica),
            filter,
            ..
        } = &mut self.nodes[node]
        else {
            return Ok(());
        };
        let current = replica.state().height().next();
        let is_forged = match &message {
            Message::Proposal(signed, compact) => !is_signed_for(&signed.proposal, compact),
            _ => false,
        };
        if is_forged || message.height() > current.next() {
            // The replica must handle these itself.
            return self.step(node, Input::Message { from, message });
        }
        let sets = replica.state().validators();
        let set = match message.height().cmp(&current) {
            std::cmp::Ordering::Less => &sets.current,
            std::cmp::Ordering::Equal => &sets.next,
            std::cmp::Ordering::Greater => &sets.after_next,
        };
        let at = (current, replica.round());
        let is_wanted = filter.is_wanted(&message, at, now);
        // No simulated node forges a signature.
        let is_relayed = is_wanted && signer(&message, set, |_, _, _| true).is_ok();
        if is_wanted {
            filter.record_passed(&message, at, now);
        }
        if is_relayed {
            let packet = Packet::Message(message.clone());
            self.drive_from_replica(node, NetworkInput::Packet { from, packet })?;
        }
        if is_wanted || self.world.unfiltered {
            self.step(node, Input::Message { from, message })?;
        }
        Ok(())
    }

    /// Lets a replica do something, if it runs, and carries out its effects.
    pub(super) fn let_act(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Replica, Now, &mut Disk) -> Result<Vec<Effect>, ConsensusError>,
    ) -> Result<(), Violation> {
        let now = self.now(node);
        let Node {
            disk,
            machine,
            replica: Some(replica),
            ..
        } = &mut self.nodes[node]
        else {
            return Ok(());
        };
        machine.begin_step();
        let result = act(replica, now, disk);
        self.end_step(node, result)
    }

    pub(super) fn end_step(
        &mut self,
        node: usize,
        result: Result<Vec<Effect>, ConsensusError>,
    ) -> Result<(), Violation> {
        self.report.steps += 1;
        self.occupy(node);
        self.check_written(node)?;
        match result {
            // The checks read every pending transaction, of which a load has thousands.
            Ok(effects) if self.has_load() && !self.report.steps.is_multiple_of(256) => {
                self.apply_effects(node, effects)
            }
            Ok(effects) => {
                self.check_replica(node)?;
                self.apply_effects(node, effects)?;
                self.check_accepted(node)
            }
            Err(ConsensusError::Journal(_)) => {
                self.crash(node);
                Ok(())
            }
            Err(ConsensusError::Library(what)) => Err(self.unexpected(node, what)),
        }
    }

    fn check_replica(&mut self, node: usize) -> Result<(), Violation> {
        let Some(replica) = &self.nodes[node].replica else {
            return Ok(());
        };
        let seed = self.world.seed;
        let broken = |what| Violation::BrokenInvariant { seed, node, what };
        replica.check_invariants().map_err(broken)?;
        let height = self.nodes[node].acknowledged;
        if replica.state().height() < height {
            return Err(Violation::Lost { seed, node, height });
        }
        if self.is_honest(node) {
            self.record_round(replica.state().height().next(), replica.round())
        } else {
            Ok(())
        }
    }

    fn apply_effects(&mut self, node: usize, effects: Vec<Effect>) -> Result<(), Violation> {
        // A node can also crash between two effects. The remaining ones are then lost.
        let crash_at = match self.world.crash_every {
            Some(n) if self.random.below(n * 2) == 0 => Some(self.random.index(effects.len())),
            _ => None,
        };
        let mut has_voted = false;
        for (i, effect) in effects.into_iter().enumerate() {
            if crash_at == Some(i) {
                self.crash(node);
            }
            if self.nodes[node].replica.is_none() {
                return Ok(());
            }
            has_voted |= matches!(
                effect,
                Effect::Network(NetworkCommand::Broadcast(Message::Vote(_)))
            );
            self.apply_effect(node, effect)?;
        }
        if has_voted {
            self.change_links_after_vote()
        } else {
            Ok(())
        }
    }

    fn apply_effect(&mut self, node: usize, effect: Effect) -> Result<(), Violation> {
        match effect {
            Effect::Network(command) => self.command_core(node, command)?,
            Effect::SetTimer(timer, after) => {
                let Node { clock, started, .. } = self.nodes[node];
                let event = Event::Timer {
                    node,
                    started,
                    timer,
                };
                self.schedule(self.busy_us(node) + clock.true_us(after), event);
            }
            Effect::Committed(committed) => {
                self.check_commit(node, &committed)?;
                self.record_lag(node, committed.certificate.height);
                self.record_block_statuses(node, &committed.block);
                let sets = committed.executed.state.validators().clone();
                self.drive_from_replica(
                    node,
                    NetworkInput::Committed(committed.certificate.clone(), sets),
                )?;
                self.take_snapshot(node, &committed);
                self.misbehave(node);
            }
            Effect::Evidence(found) => self.check_evidence(node, &found)?,
            Effect::Mempool(changes) => {
                // The disk may have later blocks of the same step already.
                let height = self.nodes[node].acknowledged;
                self.submissions.record(node, &changes, height);
                self.accepted.record_changes(node, &changes);
                self.record_mempool_changes(node, changes);
            }
            Effect::Alarm(Alarm::Equivocation { .. }) | Effect::Diverged(_) => {}
            Effect::Alarm(Alarm::NeedsUpgrade { height, .. }) => {
                self.replace_program(node, height)?
            }
            Effect::Alarm(alarm) => return Err(self.unexpected(node, format!("{alarm:?}"))),
            Effect::Fault { peer, what } => {
                self.drive_from_replica(node, NetworkInput::Verdict(peer, FetchVerdict::Invalid))?;
                let peer = self.nodes.iter().position(|other| other.public_key == peer);
                self.check_accusation(node, peer.unwrap_or(usize::MAX), &what)?;
            }
        }
        Ok(())
    }

    fn command_core(&mut self, node: usize, mut command: NetworkCommand) -> Result<(), Violation> {
        match &mut command {
            NetworkCommand::Broadcast(Message::Proposal(..))
                if self.world.silent_proposer && node == 0 =>
            {
                return Ok(());
            }
            NetworkCommand::Broadcast(message) => {
                self.note(format_args!("node {node} sends {}", Summary(message)));
                self.add_to_trace(&ledger::codec::encode(message));
                self.check_signed_once(message)?;
                self.overhear(node, message);
            }
            NetworkCommand::Release {
                transactions,
                epoch,
            } => {
                if self.is_malicious(node) {
                    (*transactions, *epoch) =
                        self.falsify(node, std::mem::take(transactions), *epoch);
                }
                self.remember_sent(&*transactions);
            }
            NetworkCommand::PassOn { transactions, .. } => self.remember_sent(&*transactions),
            NetworkCommand::Announce(transactions)
            | NetworkCommand::Resend { transactions, .. } => {
                self.remember_sent(transactions.iter().map(|(_, one)| one));
            }
            _ => {}
        }
        self.drive_from_replica(node, NetworkInput::Command(command))
    }
}

/// A message in a line of the log.
pub(super) struct Summary<'a>(pub(super) &'a Message);

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, votes) = match self.0 {
            Message::Proposal(signed, _) => {
                let p = signed.proposal;
                write!(f, "Proposal {}/{} {:.8}", p.height, p.round, p.block)?;
                return (p.proof_of_lock).map_or(Ok(()), |round| write!(f, " locked in {round}"));
            }
            Message::Vote(vote) => ("", std::slice::from_ref(vote)),
            Message::Polka(votes) => ("Polka of ", &votes.0[..]),
            Message::RoundEnded(votes) => ("RoundEnded with ", &votes.0[..]),
            Message::RoundSkipped(votes) => ("RoundSkipped with ", &votes.0[..]),
        };
        let Some(vote) = votes.first().map(|signed| signed.vote) else {
            return f.write_str(kind);
        };
        write!(f, "{kind}{:?} {}/{} ", vote.kind, vote.height, vote.round)?;
        match vote.block {
            Some(block) => write!(f, "{block:.8}"),
            None => f.write_str("nil"),
        }
    }
}
