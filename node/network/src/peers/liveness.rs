//! Judges whether each peer responds. All parts of the core read this one judgement.
//!
//! - A peer *owes* an acknowledgement for each probe. Probes follow bulk data. They also go to the
//!   peers that this node relies on, if those stay quiet while transactions or votes are in motion,
//!   or a block is overdue.
//! - A peer that owes one, and has sent nothing for half its timeout, is *late*. Other peers are
//!   then probed, which shows who could replace it. Such a *survey* covers fewer if they are slow.
//! - It is *silent* when the timeout is over, and another peer has acknowledged a probe that was sent
//!   after it became late. So a node that is itself frozen, overloaded or cut off blames nobody.
//! - Its next acknowledgement ends the silence. It gets new roles once it has had time to catch up.
//!
//! # Trust
//! A peer can acknowledge probes and still withhold a feed. The relay then *suspects* it for a while.

use super::{
    Peer, Peers,
    standing::{ROUND_TRIP_MAX, Standing, TIMEOUT_MIN},
};
use ledger::keys::PublicKey;
use std::time::Duration;

/// How long a peer that this node relies on may stay quiet before it is probed.
const QUIET_MAX: Duration = Duration::from_millis(100);
/// A peer that has been silent has a backlog, and may learn only then that it is behind.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(3);
pub const SUSPECTED_FOR: Duration = Duration::from_secs(30);
/// A node whose inputs wait longer than this is overloaded.
pub const OWN_DELAY_MAX: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct Watch {
    /// Since when the peers that this node relies on should have sent something.
    expects_since: Option<Duration>,
    surveyed_at: Duration,
    /// When the newest probe was sent that any peer has acknowledged.
    answered_up_to: Duration,
    overloaded_at: Option<Duration>,
    /// Whether the link to a responsive peer has a lasting backlog. Late peers then get more time,
    /// because queues grow faster than the measured round trips, and a needless change of sources
    /// would add to the load.
    is_congested: bool,
    /// Whether a peer has gained or lost its fitness for roles.
    has_changed: bool,
}

impl Peer {
    pub fn standing(&self) -> Standing {
        let suspected = self.liveness.suspected_at.map(Standing::Suspected);
        let doubt = suspected.or(self.liveness.returned_at.map(|_| Standing::Late));
        self.liveness.standing.max(doubt.unwrap_or_default())
    }

    pub fn is_silent(&self) -> bool {
        self.liveness.standing == Standing::Silent
    }

    pub const fn heard_at(&self) -> Duration {
        self.liveness.heard_at
    }

    pub const fn record_heard(&mut self, now: Duration) {
        self.liveness.heard_at = now;
    }

    pub const fn suspect(&mut self, now: Duration) {
        self.liveness.suspected_at = Some(now);
    }

    fn is_relied_on(&self) -> bool {
        let mut signers = self
            .votes
            .requested
            .iter()
            .flat_map(|needs| needs.signers.keys());
        self.feeds.is_relied_on || signers.any(|signer| *signer != self.address)
    }

    fn shows_congestion(&self) -> bool {
        self.sender.backlog_length() >= Some(TIMEOUT_MIN) && self.standing() == Standing::Responsive
    }

    /// When it becomes late and when silent, unless it acknowledges a probe.
    fn deadlines(&self, is_congested: bool, votes: bool) -> Option<(Duration, Duration)> {
        let (owes_since, timeout) = (self.sender.window.waits_since()?, self.liveness.timeout());
        // What it sends shows that it is alive, but excuses a missing acknowledgement only for a while.
        let since = self
            .liveness
            .heard_at
            .clamp(owes_since, owes_since + 3 * ROUND_TRIP_MAX);
        let has_queue = is_congested || self.sender.peer_backlog.is_set();
        let holds_up_chain = votes && self.leads_to_validator();
        let allowance = ROUND_TRIP_MAX * u32::from(has_queue && !holds_up_chain);
        Some((since + timeout / 2, since + timeout + allowance))
    }
}

impl Peers {
    /// Transactions or votes are in motion, or the chain is overdue.
    pub fn expect_traffic(&mut self, now: Duration) {
        self.watch.expects_since.get_or_insert(now);
    }

    /// A peer has acknowledged a probe that was sent at `sent_at`.
    pub fn record_acknowledgement(&mut self, key: &PublicKey, sent_at: Duration, now: Duration) {
        let Some(peer) = self.by_address.get_mut(&key.address()) else {
            return;
        };
        if peer.is_silent() {
            self.watch.has_changed = true;
            peer.liveness.returned_at = Some(now);
        }
        self.watch.answered_up_to = self.watch.answered_up_to.max(sent_at);
        peer.liveness.record_round_trip(sent_at, now);
        peer.liveness.standing = Standing::Responsive;
        peer.record_heard(now);
    }

    pub const fn record_overload(&mut self, now: Duration) {
        self.watch.overloaded_at = Some(now);
    }

    /// Whether this node may itself be the reason why something has not arrived since a time.
    pub fn was_overloaded_since(&self, since: Duration) -> bool {
        self.watch.overloaded_at >= Some(since)
    }

    /// Renews the judgements, and requests probes. Returns whether roles must be assigned anew.
    pub fn review(&mut self, now: Duration) -> bool {
        let (is_congested, votes) = (self.all().any(Peer::shows_congestion), self.votes());
        let watch = &mut self.watch;
        watch.is_congested = is_congested;
        let expected_since = watch
            .expects_since
            .take_if(|since| now >= *since + QUIET_MAX);
        let mut needs_survey = false;
        for peer in self.by_address.values_mut() {
            let known = &mut peer.liveness;
            let before = (known.suspected_at, known.returned_at);
            known.suspected_at.take_if(|at| now >= *at + SUSPECTED_FOR);
            known
                .returned_at
                .take_if(|at| now >= *at + CATCHES_UP_WITHIN);
            watch.has_changed |= before != (known.suspected_at, known.returned_at);
            match peer.deadlines(is_congested, votes) {
                None => {
                    let is_quiet = Some(peer.liveness.heard_at) < expected_since;
                    peer.sender.wants_probe |= is_quiet && peer.is_relied_on();
                }
                Some((late_at, _)) if now < late_at || peer.is_silent() => {}
                Some((late_at, silent_at))
                    if now >= silent_at && watch.answered_up_to >= late_at =>
                {
                    peer.liveness.standing = Standing::Silent;
                    watch.has_changed = true;
                }
                Some((late_at, _)) => {
                    peer.liveness.standing = Standing::Late;
                    let matters = peer.is_relied_on() || peer.sender.backlog_since().is_some();
                    needs_survey |=
                        matters && watch.surveyed_at.min(watch.answered_up_to) < late_at;
                }
            }
        }
        if needs_survey && now >= watch.surveyed_at + TIMEOUT_MIN {
            self.survey(now);
        }
        std::mem::take(&mut self.watch.has_changed)
    }

    /// Probes peers in turn, so that about one probe is on its way on average. When processors are
    /// overloaded, some peer is always late, and probing all would cost a third of the throughput.
    fn survey(&mut self, now: Duration) {
        self.watch.surveyed_at = now;
        let all = self.by_address.values_mut();
        let mut peers =
            Vec::from_iter(all.filter(|peer| peer.liveness.standing == Standing::Responsive));
        peers.sort_by_key(|peer| peer.liveness.measured_at);
        let mut round_trips = Duration::ZERO;
        for peer in peers {
            peer.sender.wants_probe = true;
            round_trips += peer.liveness.round_trip.unwrap_or_default();
            if round_trips >= TIMEOUT_MIN {
                break;
            }
        }
    }

    /// When [`Self::review`] may have work.
    pub fn next_review(&self, now: Duration) -> Option<Duration> {
        let owing = self.all().filter(|peer| !peer.is_silent());
        let next_survey = self.watch.surveyed_at + TIMEOUT_MIN;
        let votes = self.votes();
        let deadlines = owing.filter_map(|peer| peer.deadlines(self.watch.is_congested, votes));
        deadlines
            .flat_map(|(late_at, silent_at)| [late_at, late_at.max(next_survey), silent_at])
            .filter(|at| *at > now)
            .min()
    }

    /// When the peers that have stayed quiet are probed.
    pub fn next_check(&self) -> Option<Duration> {
        self.watch.expects_since.map(|since| since + QUIET_MAX)
    }
}
