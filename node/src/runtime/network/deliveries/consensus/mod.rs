//! Checks the consensus messages of direct streams. Valid ones go to the router,
//! which relays them, and to the replica.

use crate::{
    replica::{
        Input, Now,
        filter::MessageFilter,
        message::{Message, SignedVote},
        signature_cache::SignatureCache,
        signer::{SignerError, signer},
    },
    runtime::{
        monitoring::instruments::DropReason,
        services::{Services, replica_handle::ReplicaRequest},
        threads::clock::now,
    },
};
use ledger::{
    keys::PublicKey,
    state::{State, entries::ValidatorSets},
    units::{Height, Round},
    validators::ValidatorSet,
};
use node_network::{Heartbeat, NetworkInput, Packet};
use p2p::{Delivery, Peer, Verdict};

/// The most votes that are verified in one batch, before their messages are checked one by one.
const BATCH_VOTES_MAX: usize = 256;

/// Checks messages in the order of their arrival.
pub(super) fn check(
    services: &Services,
    checker: &mut MessageChecker,
    batch: impl Iterator<Item = Delivery>,
    on_heartbeat: impl Fn(Peer, &Heartbeat),
) {
    let messages: Vec<_> = batch
        .filter_map(|delivery| decode(services, delivery, &on_heartbeat))
        .collect();
    if let Some(state) = services.chain.newest_state() {
        let all = messages.iter().map(|(_, message)| message);
        checker.verify_together(all, &ChainPosition::of(services, &state));
    }
    for (delivery, message) in messages {
        pass_on(services, checker, delivery, message);
    }
}

/// Also handles the packets that are no consensus messages.
fn decode(
    services: &Services,
    delivery: Delivery,
    on_heartbeat: impl Fn(Peer, &Heartbeat),
) -> Option<(Delivery, Message)> {
    match Packet::decode(&delivery.data) {
        Ok(Packet::Message(message)) => return Some((delivery, message)),
        Ok(packet) => {
            if let Packet::Heartbeat(heartbeat) = &packet {
                on_heartbeat(delivery.from, heartbeat);
            }
            services.peers.driver.step(NetworkInput::Packet {
                from: services.peers.network.key_of(delivery.from),
                packet,
            });
        }
        Err(_) => services.drop_delivery(&delivery, DropReason::Malformed),
    }
    None
}

fn pass_on(
    services: &Services,
    checker: &mut MessageChecker,
    delivery: Delivery,
    message: Message,
) {
    let newest = services.chain.newest_state();
    let Some(state) = newest.filter(|_| services.replica.is_running()) else {
        return services.drop_delivery(&delivery, DropReason::NotReady);
    };
    let from = services.peers.network.key_of(delivery.from);
    let timing = match checker.check(&message, from, &ChainPosition::of(services, &state)) {
        Ok(timing) => timing,
        Err(reason) => return services.drop_delivery(&delivery, reason),
    };
    if timing != MessageTiming::FarAhead {
        services.peers.driver.step(NetworkInput::Packet {
            from,
            packet: Packet::Message(message.clone()),
        });
        if let Message::Vote(SignedVote { vote, .. }) = &message {
            let is_direct = from.address() == vote.validator;
            services.monitor.absence.record_vote(vote, is_direct);
        }
    }
    // A verdict wakes the network's thread. Here it is only credit, which a validator does not need.
    if state.next_validators().get(&from.address()).is_none() {
        services
            .peers
            .network
            .verdict(delivery.id, delivery.from, timing.verdict());
    }
    let request = ReplicaRequest::FromPeer {
        input: Input::Message { from, message },
        report_accepted: None,
        permit: delivery.permit,
    };
    if !services.replica.send(request) {
        services
            .monitor
            .instruments
            .count_dropped(DropReason::QueueFull);
    }
}

/// When a consensus message has arrived that the replica needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MessageTiming {
    InTime,
    /// The vote no longer counts, but it shows that its signer is present, or has voted twice.
    Late,
    /// The validators of its height are not known yet, so it is not verified. The replica only
    /// needs to know that somebody is so far ahead.
    FarAhead,
}

impl MessageTiming {
    const fn verdict(self) -> Verdict {
        match self {
            Self::InTime => Verdict::Keep,
            Self::Late | Self::FarAhead => Verdict::Ignore,
        }
    }
}

/// This node's position in the chain when it checks a message.
struct ChainPosition<'a> {
    current_height: Height,
    round: Round,
    sets: &'a ValidatorSets,
    now: Now,
}

impl<'a> ChainPosition<'a> {
    fn of(services: &Services, state: &'a State) -> Self {
        Self {
            current_height: state.height().next(),
            round: services.replica.round(),
            sets: state.validators(),
            now: now(),
        }
    }

    /// The validators that may sign a message.
    fn signers(&self, message: &Message) -> Result<&'a ValidatorSet, DropReason> {
        match message.height().0.checked_sub(self.current_height.0) {
            None if matches!(message, Message::Vote(_)) => Ok(&self.sets.current),
            None => Err(DropReason::Late),
            Some(0) => Ok(&self.sets.next),
            Some(1) => Ok(&self.sets.after_next),
            Some(_) => Err(DropReason::Ahead),
        }
    }
}

/// Checks consensus messages, and remembers the earlier ones that the next verdict depends on.
pub(super) struct MessageChecker {
    verified: SignatureCache,
    filter: MessageFilter,
}

impl MessageChecker {
    pub(super) fn new(verified: SignatureCache) -> Self {
        let filter = MessageFilter::default();
        Self { verified, filter }
    }

    /// Verifies the votes that [`Self::check`] is going to need, so that it finds them in the cache.
    fn verify_together<'a>(&self, all: impl Iterator<Item = &'a Message>, at: &ChainPosition<'_>) {
        let position = (at.current_height, at.round);
        let wanted = all.filter(|message| self.filter.is_wanted(message, position, at.now));
        let known = wanted.filter_map(|message| Some((message, at.signers(message).ok()?)));
        let worthwhile = known.filter(|(message, set)| {
            !message.votes().is_empty() && signer(message, set, |_, _, _| true).is_ok()
        });
        let votes = worthwhile.flat_map(|(message, set)| {
            message
                .votes()
                .iter()
                .filter_map(|SignedVote { vote, signature }| {
                    Some((*vote, set.get(&vote.validator)?.public_key, *signature))
                })
        });
        self.verified.verify_together(votes.take(BATCH_VOTES_MAX));
    }

    /// Decides whether the replica needs a consensus message.
    fn check(
        &mut self,
        message: &Message,
        from: PublicKey,
        at: &ChainPosition<'_>,
    ) -> Result<MessageTiming, DropReason> {
        let set = match at.signers(message) {
            Err(DropReason::Ahead) if self.filter.accepts_hint(from, at.now) => {
                return Ok(MessageTiming::FarAhead);
            }
            set => set?,
        };
        let position = (at.current_height, at.round);
        if !self.filter.is_wanted(message, position, at.now) {
            return Err(DropReason::Superfluous);
        }
        let verified = &self.verified;
        let is_valid = |content, key: &_, signature: &_| verified.is_valid(content, key, signature);
        signer(message, set, is_valid).map_err(|error| match error {
            SignerError::NotAllowed => DropReason::UnknownSigner,
            SignerError::Unproven => DropReason::Unproven,
            SignerError::Forged => DropReason::Forged,
        })?;
        self.filter.record_passed(message, position, at.now);
        Ok(if message.height() < at.current_height {
            MessageTiming::Late
        } else {
            MessageTiming::InTime
        })
    }
}

#[cfg(test)]
mod tests;
