//! Seals this node's own envelopes, and repairs their loss with announcements.

use super::{Uplink, pace::CREDIT_STEP};
use crate::{
    feed::FeedPosition,
    greeting::Needs,
    link::{FeedLog, LinkPriority, LogItem, SealedEnvelope},
    peers::{Peer, Peers},
};
use ledger::{
    codec,
    envelope::{ENVELOPE_TRANSACTIONS_MAX, Envelope},
    hash::TxId,
    transaction::VerifiedTransaction,
    units::Height,
};
use replica::message::{LinkNotice, REPEATED_BYTES_MAX};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// An envelope is sealed when its transactions have this many bytes.
const FILL_BYTES: u64 = 256 << 10;
/// The minimum time between two envelopes. Transactions that arrive in between share one. A quiet
/// node sends each at once.
pub(super) const COLLECT: Duration = Duration::from_millis(3);
/// The peers that get a short announcement although they are not on the usual path. They take
/// turns. If one lacks a transaction, that path may have failed.
const OTHERS_ANNOUNCED_TO: usize = 4;
const SHORT_ANNOUNCEMENT_IDS_MAX: usize = 32;
/// While transactions wait for the links, pending ones are rarely lost, and a second copy would add
/// load. Followers then get only short announcements, and only this often.
const BUSY_ANNOUNCEMENT_PAUSE: Duration = Duration::from_secs(10);

impl Uplink {
    /// Adds transactions that the replica has released. It accepted them in `epoch`.
    pub fn add(&mut self, transactions: Vec<VerifiedTransaction>, epoch: Height, now: Duration) {
        if epoch != self.collected_epoch {
            // An envelope has one epoch.
            self.flush(now);
            self.collected_epoch = epoch;
        }
        for transaction in transactions {
            let bytes = transaction.encoded_bytes();
            // Otherwise the collected transactions would wait until the credit covers this large one.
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
        let (envelope, position) = self.seal(&transactions, self.collected_epoch);
        let length = std::mem::take(&mut self.collected_bytes);
        let log = self.logs.entry(self.own_feed).or_default();
        log.push(LogItem::Envelope(envelope), position, length, None);
        self.next_seal = now + COLLECT;
    }

    /// Adds a follower's transactions to this validator's feed. The validators that the follower
    /// reaches have them already, so they use no credit.
    pub fn pass_on(
        &mut self,
        transactions: &[VerifiedTransaction],
        epoch: Height,
        follower: Arc<Needs>,
    ) {
        let (envelope, position) = self.seal(transactions, epoch);
        let log = self.logs.entry(self.own_feed).or_default();
        log.push(LogItem::Envelope(envelope), position, 0, Some(follower));
    }

    /// The newest item of this node's own feed, if it is recent.
    pub fn own_position(&self) -> Option<FeedPosition> {
        self.logs.get(&self.own_feed)?.newest()
    }

    /// The bytes of all transactions that the replica has released.
    pub fn released(&self) -> u64 {
        self.logs.get(&self.own_feed).map_or(0, FeedLog::end) + self.collected_bytes
    }

    fn seal(
        &mut self,
        transactions: &[VerifiedTransaction],
        epoch: Height,
    ) -> (SealedEnvelope, FeedPosition) {
        let id = (self.incarnation, self.sequence);
        self.sequence += 1;
        let signed = transactions.iter().map(|t| t.signed().clone()).collect();
        let envelope = Envelope::seal(&self.key, &self.chain, id, epoch, signed);
        let sealed = SealedEnvelope {
            number: self.next_number(),
            bytes: codec::encode(&envelope).into(),
        };
        (sealed, FeedPosition::of_envelope(&envelope.id))
    }

    /// Tells peers the ids of transactions that were sent a while ago and are still pending.
    pub fn announce(&mut self, peers: &mut Peers, ids: &[TxId], now: Duration) {
        let own_feed = self.own_feed;
        let is_busy = self.is_held_back(peers, now);
        let may_be_lost = !is_busy || now >= self.doubted_at + BUSY_ANNOUNCEMENT_PAUSE;
        if may_be_lost {
            self.doubted_at = now;
        }
        let (usual, mut others): (Vec<_>, Vec<_>) = peers
            .listeners_mut()
            .filter(|peer| peer.sender.is_ready_for_announcement())
            .filter(|peer| !peer.sender.is_behind(&self.logs, own_feed, u64::MAX))
            .partition(|peer| peer.sender.priority_of(&own_feed) == Some(LinkPriority::Validator));
        others.sort_by_key(|peer| {
            (
                peer.is_silent(),
                peer.sender.announced_at,
                !peer.is_validator,
            )
        });
        others.truncate(OTHERS_ANNOUNCED_TO);
        for peer in usual.into_iter().chain(others) {
            let link = &mut peer.sender;
            let is_usual = link.priority_of(&own_feed) == Some(LinkPriority::Validator);
            let count = if is_usual && (peer.is_validator || !is_busy) {
                ids.len()
            } else if may_be_lost {
                ids.len().min(SHORT_ANNOUNCEMENT_IDS_MAX)
            } else {
                continue;
            };
            link.may_ask = true;
            link.announced_at = now;
            let notice = link.notice(LinkNotice::Have(ids[..count].to_vec()));
            self.outgoing.direct.push((peer.link.key, notice));
        }
    }

    /// Sends a peer the first of the transactions that it has asked for, each with its epoch.
    pub fn resend(&mut self, peer: &mut Peer, transactions: Vec<(Height, VerifiedTransaction)>) {
        let mut by_epoch = BTreeMap::<Height, Vec<VerifiedTransaction>>::new();
        let mut bytes = 0;
        for (epoch, transaction) in transactions {
            if bytes >= REPEATED_BYTES_MAX {
                break;
            }
            bytes += transaction.encoded_bytes();
            by_epoch.entry(epoch).or_default().push(transaction);
        }
        for (epoch, all) in by_epoch {
            peer.sender.send_first(self.seal(&all, epoch).0);
        }
    }

    /// Asks a peer for transactions that it has announced.
    pub fn ask(&mut self, peer: &mut Peer, ids: Vec<TxId>) {
        let notice = peer.sender.notice(LinkNotice::Want(ids));
        self.outgoing.direct.push((peer.link.key, notice));
    }
}
