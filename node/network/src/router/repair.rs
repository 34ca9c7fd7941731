//! Gets a node the messages that it has missed.
//!
//! A validator whose height makes no progress sends a summary of what it holds to two peers, in
//! turn. They answer with the rest, or with the decided block. It does not ask while new messages
//! keep arriving, and asks less often each time. So a slow round causes little more work.

use super::{
    Decision, Router,
    held::{HeldHeight, HeldMessage},
    needs::helpers,
};
use crate::{
    packet::{HeldSummary, Packet},
    peers::Peers,
};
use ledger::{hash::Address, keys::PublicKey};
use std::{sync::Arc, time::Duration};

/// A height is stuck this long after its last new message: less than the timeouts of a round.
pub(super) const STUCK_AFTER: Duration = Duration::from_millis(250);
/// The longest time between two requests, also if faulty validators trickle new votes.
pub(super) const STUCK_PAUSE_MAX: Duration = Duration::from_secs(2);
/// The pauses grow in steps of this many validators: with 100, they are four times as long.
const VALIDATORS_PER_PAUSE: usize = 32;
/// After this many requests without an own vote, the chosen relays may be faulty. Other relays
/// are then chosen, and for a while more of them.
const DOUBT_RELAYS_AFTER: u32 = 4;
const DOUBT_RELAYS_FOR: Duration = Duration::from_secs(30);
/// A peer gets messages again at most this often, and fewer at once than may wait there.
pub(super) const REPEAT_PAUSE: Duration = Duration::from_millis(200);
/// A proposal is large, and may wait this long on a busy link. A second copy would only add to that.
const PROPOSAL_IN_FLIGHT_MAX: Duration = Duration::from_secs(1);
const REPEATED_VOTES_MAX: usize = 448;

#[derive(Debug, Default)]
pub(super) struct StuckTimer {
    pub due: Option<Duration>,
    latest: Duration,
    /// Stretches all pauses in a large network.
    factor: u32,
    /// The requests since this node's last message.
    requests: u32,
}

impl StuckTimer {
    pub fn new(validators: usize) -> Self {
        Self {
            factor: u32::try_from(validators.div_ceil(VALIDATORS_PER_PAUSE)).unwrap_or(1),
            ..Self::default()
        }
    }

    pub fn start(&mut self, now: Duration) {
        if self.due.is_none() {
            self.restart(now);
        }
    }

    fn restart(&mut self, now: Duration) {
        self.latest = now + STUCK_PAUSE_MAX * self.factor;
        self.record_progress(false, now);
    }

    pub fn record_progress(&mut self, is_own: bool, now: Duration) {
        if is_own {
            self.requests = 0;
        }
        let pause = STUCK_AFTER * self.factor * 2_u32.saturating_pow(self.requests);
        self.due = Some(self.latest.min(now + pause));
    }
}

impl Router {
    pub(super) fn ask_for_help(&mut self, peers: &mut Peers, now: Duration) {
        peers.expect_traffic(now);
        self.stuck.requests = self.stuck.requests.saturating_add(1);
        self.stuck.restart(now);
        self.turn = self.turn.wrapping_add(1);
        let is_in_doubt =
            self.stuck.requests >= DOUBT_RELAYS_AFTER && self.stuck.requests.is_power_of_two();
        if is_in_doubt {
            self.doubts_relays_until = Some(now + DOUBT_RELAYS_FOR);
            self.relay_turn = self.relay_turn.wrapping_add(1);
        }
        if self.stuck.requests >= DOUBT_RELAYS_AFTER {
            self.stranger_turn = self.stranger_turn.wrapping_add(1);
            self.has_due_greetings = true;
        }
        let Some(height) = self.height else {
            return;
        };
        let mut summary = self
            .held
            .entry(height)
            .or_default()
            .summary(height, &self.voters[0]);
        if is_in_doubt {
            // A busy replica may have dropped a vote that the router holds.
            summary.votes.clear();
            summary.sets.clear();
        }
        let asked = helpers(peers, &self.validators, self.turn);
        let asked = asked.into_iter().map(|peer| peer.link.key).collect();
        self.routes.push(super::Route::Direct(
            asked,
            vec![Arc::new(Packet::Holds(summary))],
        ));
    }

    /// Answers [`Packet::Holds`].
    pub fn help(
        &mut self,
        peers: &mut Peers,
        from: &PublicKey,
        summary: &HeldSummary,
        now: Duration,
    ) {
        let (height, own, address) = (summary.height, peers.own, from.address());
        let Some(peer) = peers.listener_mut(&address).map(|peer| &mut peer.votes) else {
            return;
        };
        let is_served = !peer.served.is_empty() || self.validators.contains(&address);
        if !is_served || now < peer.repeat_from {
            return;
        }
        peer.repeat_from = now + REPEAT_PAUSE;
        if !self.validators.contains(&own) && self.height == Some(height) {
            // This relay may have got no message that would have started its timer.
            self.stuck.start(now);
        }
        let decision = self.decision.iter();
        let decision = decision.filter(|decision| decision.certificate.height == height);
        let mut messages: Vec<_> = decision.flat_map(Decision::messages).collect();
        let held = self.held.get(&height).into_iter().flat_map(HeldHeight::all);
        messages.extend(held.filter(|held| held.signer != Some(address)).cloned());
        messages.retain(|held| {
            let was_sent = held
                .signer
                .is_some_and(|signer| peer.served.contains(&signer));
            !(was_sent && held.proposed().is_some() && now < held.held_at + PROPOSAL_IN_FLIGHT_MAX)
        });
        let voters = &self.voters[usize::from(Some(height) > self.height)];
        messages.retain(|held| !held.is_in(summary, voters));
        self.send_again(peers, address, messages);
    }

    /// Sends a peer what it needs of the messages that have come before it asked.
    pub(super) fn repeat(&mut self, peers: &mut Peers, address: Address, now: Duration) {
        let Some(peer) = peers.listener_mut(&address).map(|peer| &mut peer.votes) else {
            return;
        };
        if now < peer.repeat_from {
            self.due_repeats.insert(address);
            return;
        }
        // A validator asks one or two peers for the sets, instead of getting them from each.
        let asks_itself = self.validators.contains(&address);
        let repeated = std::mem::replace(&mut peer.repeated, peer.served.clone());
        let is_needed = |held: &&HeldMessage| match &held.signer {
            Some(signer) => peer.served.contains(signer) && !repeated.contains(signer),
            None => !peer.served.is_empty() && repeated.is_empty() && !asks_itself,
        };
        let held = self.held.values().flat_map(HeldHeight::all);
        let messages = Vec::from_iter(held.filter(is_needed).cloned());
        if !messages.is_empty() {
            peer.repeat_from = now + REPEAT_PAUSE;
            self.send_again(peers, address, messages);
        }
    }

    /// Leaves out the oldest votes if there are too many.
    fn send_again(&mut self, peers: &Peers, address: Address, messages: Vec<HeldMessage>) {
        let (votes, others): (Vec<_>, Vec<_>) =
            messages.into_iter().partition(|held| held.vote().is_some());
        let newest = &votes[votes.len().saturating_sub(REPEATED_VOTES_MAX)..];
        self.send(peers, others.iter().chain(newest), |peer| {
            peer.address == address
        });
    }
}
