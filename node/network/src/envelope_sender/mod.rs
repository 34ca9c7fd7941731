//! Sends the transactions of this node's clients to its peers, as fast as the links carry them. It
//! is a pure state machine beside the replica: transactions and acknowledgements go in, and
//! [`Transmission`]s and a [`Pace`] come out.
//!
//! # Protocol
//! - Transactions travel in signed *envelopes*, on the direct stream to each peer, once. Each link
//!   has a window of unacknowledged bytes, so a vote never finds a long queue before it.
//! - The replica releases transactions only up to a *credit*: two windows beyond what a quorum has
//!   acknowledged. The rest waits in its mempool. No peer gets a whole envelope beyond the credit.
//!   So whatever a proposer has, a quorum has a moment later, and a block needs no round trip to
//!   find that out.
//! - A peer that is slower than a quorum skips envelopes, and fetches blocks. While it catches up,
//!   it asks for a pause.
//! - Transactions that stay pending are announced by their ids, and a peer asks for those it lacks.
//! - If a peer has no such stream, as with an older binary, gossipsub carries the envelopes to all
//!   peers instead. The other links still set the pace.
//!
//! # Trust
//! Acknowledgements are not verified. A peer that acknowledges too early makes others fetch
//! transactions. One that is silent is left out of the quorum, and each block adds a little to the
//! credit in any case. So no peer can keep a transaction out of the chain.

mod flag;
mod link;
mod log;
#[cfg(test)]
mod tests;
mod window;

use ledger::{
    codec,
    envelope::{ENVELOPE_TRANSACTIONS_MAX, Envelope},
    hash::{Address, ChainId, TxId},
    keys::{PublicKey, SecretKey, Signature},
    transaction::VerifiedTransaction,
    units::{Height, Power},
    validators::ValidatorSet,
};
use link::PacedLink;
use log::{EnvelopeLog, SealedEnvelope};
use replica::{
    Input, Pace,
    message::{GossipNotice, PROPOSAL_TRANSACTIONS_MAX, REPEATED_BYTES_MAX},
};
use std::{cmp::Reverse, collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

/// An envelope is sealed when its transactions have this many bytes.
const FILL_BYTES: u64 = 256 << 10;
/// The minimum time between two envelopes. Transactions that arrive in between share one. A quiet
/// node sends each at once.
const COLLECT: Duration = Duration::from_millis(3);
/// The replica hears of a credit when it has changed by this much, so that an envelope has several
/// transactions. It must be less than the smallest window, or the last change may never be told.
const CREDIT_STEP: u64 = window::BYTES_MIN * 3 / 4;
/// What each block adds to the credit while no peer acknowledges anything.
const CREDIT_PER_BLOCK: u64 = 64 << 10;
/// Otherwise each block adds this for each millisecond since the last: less than any link carries.
const CREDIT_PER_MS: u64 = 4;
/// The ids of a proposal should reach a quorum in this time, well within the timeout of a round.
const PROPOSAL_MS: u64 = 200;
/// A proposal may always have this many ids. They take as long on the slowest supported link.
const PROPOSAL_TRANSACTIONS_MIN: usize = 512;
/// Peers that get a direct copy although they are neither validators nor configured: the oldest.
const STRANGERS_MAX: usize = 32;
/// A link counts as saturated when it has had a backlog for this long.
const SATURATED_AFTER: Duration = Duration::from_secs(3);

/// A connected peer, as the network reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnvelopePeer {
    pub key: PublicKey,
    pub is_configured: bool,
    pub route: EnvelopeRoute,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EnvelopeRoute {
    /// A direct stream with this number, which is higher for a newer one.
    Direct(u64),
    /// An older binary, which cannot acknowledge anything. It counts as having every envelope.
    Older,
    /// Any other peer that only gossipsub reaches.
    Gossipsub,
}

/// Something to send to one peer on its direct stream, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transmission {
    Piece {
        number: u64,
        envelope: Arc<[u8]>,
        range: Range<usize>,
    },
    /// The peer acknowledges this number when it arrives.
    Probe(u64),
    Notice(GossipNotice),
}

/// All that is to be sent.
#[derive(Debug, Default)]
pub struct Outgoing {
    pub direct: Vec<(PublicKey, Transmission)>,
    /// Encoded envelopes for gossipsub.
    pub published: Vec<Arc<[u8]>>,
    /// The signatures of the new envelopes for direct streams.
    pub sealed: Vec<Signature>,
}

/// Times count from any fixed moment, on a clock that never goes back.
#[derive(Debug)]
pub struct EnvelopeSender {
    key: SecretKey,
    chain: ChainId,
    /// How many times this node has started, and how many envelopes it has sealed since.
    incarnation: u64,
    sequence: u64,
    /// The address by which peers know this node, and the validators. `None` until the replica runs.
    validators: Option<(Address, ValidatorSet)>,
    peers: Vec<EnvelopePeer>,
    links: BTreeMap<PublicKey, PacedLink>,
    streams_opened: u64,
    probes: u64,
    /// Transactions for the next envelope, and the epoch in which they were accepted.
    collected: Vec<VerifiedTransaction>,
    collected_bytes: u64,
    collected_epoch: Height,
    next_seal: Duration,
    log: EnvelopeLog,
    credit: u64,
    /// The credit that blocks have earned, whatever peers acknowledge, and the time of the last block.
    credit_min: u64,
    committed_at: Duration,
    /// What the replica has last been told.
    told: Option<Pace>,
    is_behind: bool,
    outgoing: Outgoing,
}

impl EnvelopeSender {
    pub fn new(key: SecretKey, chain: ChainId) -> Self {
        Self {
            key,
            chain,
            incarnation: 0,
            sequence: 0,
            validators: None,
            peers: Vec::new(),
            links: BTreeMap::new(),
            streams_opened: 0,
            probes: 0,
            collected: Vec::new(),
            collected_bytes: 0,
            collected_epoch: Height::GENESIS,
            next_seal: Duration::ZERO,
            log: EnvelopeLog::default(),
            credit: 0,
            credit_min: 0,
            committed_at: Duration::ZERO,
            told: None,
            is_behind: true,
            outgoing: Outgoing::default(),
        }
    }

    /// The replica runs. `incarnation` counts the node's starts.
    pub fn begin(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
        self.is_behind = false;
    }

    /// Call this at the start and after each block. `own` is the address by which peers know this node.
    pub fn follow_chain(&mut self, own: Address, validators: &ValidatorSet, now: Duration) {
        let since = now.saturating_sub(std::mem::replace(&mut self.committed_at, now));
        let is_known = |known: &(_, ValidatorSet)| known.0 == own && known.1 == *validators;
        if !self.validators.as_ref().is_some_and(is_known) {
            self.validators = Some((own, validators.clone()));
            self.choose_links(now);
        } else {
            let since_ms = u64::try_from(since.as_millis()).unwrap_or(0);
            let earned = match self.credit_of_peers(now) {
                Some(_) => CREDIT_PER_BLOCK.min(CREDIT_PER_MS * since_ms),
                None => CREDIT_PER_BLOCK,
            };
            self.credit_min = self.credit.max(self.credit_min).min(self.released()) + earned;
        }
    }

    /// Whether this node is catching up. It then gets transactions in blocks, and asks for a pause.
    pub const fn set_behind(&mut self, is_behind: bool) {
        self.is_behind = is_behind || self.validators.is_none();
    }

    /// Replaces the list of connected peers.
    pub fn set_peers(&mut self, peers: Vec<EnvelopePeer>, now: Duration) {
        let is_new = |peer: &&EnvelopePeer| !self.peers.contains(peer);
        self.streams_opened += peers.iter().filter(is_new).count() as u64;
        self.peers = peers;
        self.choose_links(now);
    }

    fn choose_links(&mut self, now: Duration) {
        let stream = |peer: &EnvelopePeer| match peer.route {
            EnvelopeRoute::Direct(stream) => Some((stream, *peer)),
            EnvelopeRoute::Older | EnvelopeRoute::Gossipsub => None,
        };
        let mut direct: Vec<_> = self.peers.iter().filter_map(stream).collect();
        direct.sort_by_key(|(stream, _)| *stream);
        let mut before = std::mem::take(&mut self.links);
        let mut strangers = 0;
        for (stream, peer) in direct {
            let is_stranger = !peer.is_configured && self.power_of(&peer.key.address()).is_none();
            strangers += usize::from(is_stranger);
            if is_stranger && strangers > STRANGERS_MAX {
                continue;
            }
            let known = before.remove(&peer.key);
            let link = known.filter(|link| link.stream == stream);
            let link = link.unwrap_or_else(|| PacedLink::new(peer.key, stream, &self.log, now));
            self.links.insert(peer.key, link);
        }
    }

    /// Adds transactions that the replica has released. It accepted them in `epoch`.
    pub fn add(&mut self, transactions: Vec<VerifiedTransaction>, epoch: Height, now: Duration) {
        if epoch != self.collected_epoch {
            // An envelope has one epoch.
            self.flush(now);
            self.collected_epoch = epoch;
        }
        for transaction in transactions {
            let bytes = transaction.encoded_bytes();
            // The others need not wait until the credit covers a large one.
            if self.released() + bytes > self.credit && bytes > CREDIT_STEP {
                self.flush(now);
            }
            self.collected_bytes += bytes;
            self.collected.push(transaction);
            if self.collected_bytes >= FILL_BYTES
                || self.collected.len() >= ENVELOPE_TRANSACTIONS_MAX
            {
                self.flush(now);
            }
        }
    }

    /// Seals the collected transactions without waiting for more. A proposal may contain them.
    pub fn flush(&mut self, now: Duration) {
        if self.collected.is_empty() {
            return;
        }
        let transactions = std::mem::take(&mut self.collected);
        let envelope = self.seal(&transactions, self.collected_epoch, self.needs_gossipsub());
        let bytes = std::mem::take(&mut self.collected_bytes);
        self.log.push(envelope, bytes);
        self.next_seal = now + COLLECT;
    }

    fn needs_gossipsub(&self) -> bool {
        self.links.len() < self.peers.len()
    }

    fn seal(
        &mut self,
        transactions: &[VerifiedTransaction],
        epoch: Height,
        is_published: bool,
    ) -> SealedEnvelope {
        let number = self.sequence;
        self.sequence += 1;
        let signed = transactions.iter().map(|t| t.signed().clone()).collect();
        let id = (self.incarnation, number);
        let envelope = Envelope::seal(&self.key, &self.chain, id, epoch, signed);
        let bytes: Arc<[u8]> = codec::encode(&envelope).into();
        if is_published {
            self.outgoing.published.push(Arc::clone(&bytes));
        } else {
            self.outgoing.sealed.push(envelope.signature);
        }
        SealedEnvelope {
            number,
            bytes,
            is_published,
        }
    }

    /// Seals the first of some transactions that were sent before, each with its epoch.
    fn seal_again(
        &mut self,
        transactions: Vec<(Height, VerifiedTransaction)>,
        is_published: bool,
    ) -> Vec<SealedEnvelope> {
        let mut by_epoch = BTreeMap::<Height, Vec<VerifiedTransaction>>::new();
        let mut bytes = 0;
        for (epoch, transaction) in transactions {
            if bytes >= REPEATED_BYTES_MAX {
                break;
            }
            bytes += transaction.encoded_bytes();
            by_epoch.entry(epoch).or_default().push(transaction);
        }
        let seal = |(epoch, all): (Height, Vec<_>)| self.seal(&all, epoch, is_published);
        by_epoch.into_iter().map(seal).collect()
    }

    /// Counts a proposal that was just sent to the validators, so that envelopes yield to it.
    pub fn record_proposal(&mut self, transactions: usize) {
        let Some((_, validators)) = &self.validators else {
            return;
        };
        let links = self.links.values_mut();
        for link in links.filter(|link| validators.get(&link.address).is_some()) {
            link.window
                .record_sent((transactions * size_of::<TxId>()) as u64);
        }
    }

    /// Tells peers the ids of transactions that were sent a while ago and are still pending.
    pub fn announce(&mut self, transactions: Vec<(Height, VerifiedTransaction)>, now: Duration) {
        let ids: Vec<TxId> = transactions.iter().map(|(_, one)| one.id()).collect();
        for link in self.links.values_mut() {
            if link.keeps_up(&self.log) {
                link.may_ask = true;
                link.notify(GossipNotice::Have(ids.clone()), &mut self.outgoing.direct);
            }
        }
        // Peers may ignore the announcements of a stranger, or have to relay its transactions again.
        let is_validator = self
            .validators
            .as_ref()
            .is_some_and(|(own, set)| set.get(own).is_some());
        let has_room = |link: &PacedLink| u64::from(link.backlog_since().is_none());
        let is_saturated =
            self.of_quorum(|link| link.sets_pace(now).then(|| has_room(link))) == Some(0);
        if (self.needs_gossipsub() || !is_validator) && !is_saturated {
            self.seal_again(transactions, true);
        }
    }

    /// Sends a peer the transactions that it has asked for.
    pub fn resend(&mut self, peer: &PublicKey, transactions: Vec<(Height, VerifiedTransaction)>) {
        for envelope in self.seal_again(transactions, false) {
            if let Some(link) = self.links.get_mut(peer) {
                link.send_first(envelope);
            }
        }
    }

    /// Asks a peer for transactions that it has announced.
    pub fn ask(&mut self, peer: &PublicKey, ids: Vec<TxId>) {
        if let Some(link) = self.links.get_mut(peer) {
            link.notify(GossipNotice::Want(ids), &mut self.outgoing.direct);
        }
    }

    pub fn acknowledge(&mut self, peer: &PublicKey, probe: u64, now: Duration) {
        if let Some(link) = self.links.get_mut(peer) {
            link.acknowledge(probe, &self.log, self.credit, now);
        }
    }

    /// Handles a peer's notice. Returns an input for the replica if the notice needs the mempool.
    pub fn receive(
        &mut self,
        peer: PublicKey,
        notice: GossipNotice,
        now: Duration,
    ) -> Option<Input> {
        let link = self.links.get_mut(&peer)?;
        match notice {
            GossipNotice::Pause(is_paused) => {
                self.streams_opened += u64::from(link.paused.is_set() && !is_paused);
                link.paused.record(is_paused, now);
                None
            }
            GossipNotice::Backlog(has_backlog) => {
                link.peer_backlog.record(has_backlog, now);
                None
            }
            GossipNotice::Have(ids) => link
                .accepts_announcement(now)
                .then_some(Input::Announced { peer, ids }),
            GossipNotice::Want(ids) => {
                std::mem::take(&mut link.may_ask).then_some(Input::Wanted { peer, ids })
            }
        }
    }

    /// Does what is due, and returns what is to be sent. Call this after each other method.
    pub fn poll(&mut self, now: Duration) -> Outgoing {
        if now >= self.next_seal {
            self.flush(now);
        }
        // Without peers, new transactions wait in the mempool.
        let unchanged = self.credit.min(self.released() + CREDIT_PER_BLOCK);
        let of_peers = self.credit_of_peers(now).unwrap_or(unchanged);
        self.credit = of_peers.max(self.credit_min);
        let out = &mut self.outgoing.direct;
        for link in self.links.values_mut() {
            if link.asked_to_pause.take_notice(self.is_behind, now) {
                link.notify(GossipNotice::Pause(self.is_behind), out);
            }
            link.send(&self.log, self.credit, &mut self.probes, now, out);
        }
        let sent_to_all = self.links.values().map(PacedLink::next).min();
        self.log
            .trim(sent_to_all.unwrap_or(u64::MAX), self.credit, now);
        std::mem::take(&mut self.outgoing)
    }

    /// When to call [`Self::poll`] at the latest. Call it each second in any case.
    pub fn next_tick(&self) -> Option<Duration> {
        let seal = (!self.collected.is_empty()).then_some(self.next_seal);
        let links = self.links.values().filter_map(PacedLink::next_tick);
        links.chain(seal).min()
    }

    const fn released(&self) -> u64 {
        self.log.end() + self.collected_bytes
    }

    fn power_of(&self, address: &Address) -> Option<u64> {
        let (_, validators) = self.validators.as_ref()?;
        Some(validators.get(address)?.power.0)
    }

    /// The address and the `measure` of each link that has one, and of each older peer.
    fn measures(&self, measure: impl Fn(&PacedLink) -> Option<u64>) -> Vec<(Address, u64)> {
        let links = self.links.values();
        let links = links.filter_map(|link| Some((link.address, measure(link)?)));
        let older = self
            .peers
            .iter()
            .filter(|p| p.route == EnvelopeRoute::Older);
        let older = older.map(|peer| (peer.key.address(), u64::MAX));
        links.chain(older).collect()
    }

    /// The highest `measure` that the links to a quorum reach. Without a quorum it is that of the
    /// fastest peer, which may be a relay.
    fn of_quorum(&self, measure: impl Fn(&PacedLink) -> Option<u64>) -> Option<u64> {
        let (own, validators) = self.validators.as_ref()?;
        let mut measures = self.measures(measure);
        measures.retain(|(address, _)| address != own);
        measures.sort_by_key(|(_, value)| Reverse(*value));
        let mut power = 0;
        let mut with_own = [(*own, u64::MAX)]
            .into_iter()
            .chain(measures.iter().copied());
        let of_quorum = with_own.find(|(address, _)| {
            power += self.power_of(address).unwrap_or(0);
            validators.is_quorum(Power(power))
        });
        let (_, value) = of_quorum.or(measures.first().copied())?;
        Some(value)
    }

    fn credit_of_peers(&self, now: Duration) -> Option<u64> {
        self.of_quorum(|link| link.sets_pace(now).then(|| link.credit()))
    }

    fn pace(&self, now: Duration) -> Pace {
        let rate = self.of_quorum(|link| Some(link.window.rate(now)));
        let bytes = rate.unwrap_or(u64::MAX) / 1000 * PROPOSAL_MS;
        let ids = usize::try_from(bytes).unwrap_or(usize::MAX) / size_of::<TxId>();
        // In steps, so that the replica is not told of every change.
        let ids = ids.clamp(PROPOSAL_TRANSACTIONS_MIN, PROPOSAL_TRANSACTIONS_MAX);
        let step = ids.next_power_of_two() / 8;
        let delayed = self
            .links
            .values()
            .filter(|link| link.peer_backlog.is_set());
        let delayed = delayed.map(|link| link.address);
        Pace {
            credit: self.credit,
            proposal_transactions_max: ids / step * step,
            delayed_senders: delayed.filter(|a| self.power_of(a).is_some()).collect(),
            streams_opened: self.streams_opened,
        }
    }

    /// The pace for the replica, if it has changed enough since the last call.
    pub fn take_pace(&mut self, now: Duration) -> Option<Pace> {
        let pace = self.pace(now);
        let is_known = self.told.as_ref().is_some_and(|told| {
            pace.credit.abs_diff(told.credit) < CREDIT_STEP
                && pace.proposal_transactions_max == told.proposal_transactions_max
                && pace.delayed_senders == told.delayed_senders
                && pace.streams_opened == told.streams_opened
        });
        (!is_known).then(|| self.told.insert(pace).clone())
    }

    /// Whether the replica waits for the credit that [`Self::take_pace`] would give it.
    pub fn has_awaited_credit(&self) -> bool {
        self.told.as_ref().is_some_and(|told| {
            self.released() >= told.credit && self.credit.saturating_sub(told.credit) >= CREDIT_STEP
        })
    }

    /// Whether a peer has said that transactions for this node wait there.
    pub fn expects_backlog(&self) -> bool {
        self.links.values().any(|link| link.peer_backlog.is_set())
    }

    /// The peers for which transactions have been waiting for seconds.
    pub fn saturated_links(&self, now: Duration) -> Vec<PublicKey> {
        let is_saturated = |link: &&PacedLink| {
            let since = link.backlog_since();
            link.sets_pace(now) && since.is_some_and(|since| now >= since + SATURATED_AFTER)
        };
        let saturated = self.links.values().filter(is_saturated);
        saturated.map(|link| link.key).collect()
    }
}
