//! Releases the transactions of this node's clients to the peers, as far as the credit of the
//! network core allows, and repairs the loss of envelopes.
//!
//! A transaction is not proposed before the credit covers it, because a quorum would have to fetch it.

use super::{
    Replica,
    io::{Effect, NetworkCommand, Now, Pace, Timer},
    mempool::Source,
    message::{NOTICE_IDS_MAX, REPEATED_BYTES_MAX},
};
use ledger::{
    hash::{Address, TxId},
    keys::PublicKey,
    transaction::VerifiedTransaction,
    units::Height,
};
use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

/// The shortest time between two announcements of a pending transaction.
pub(super) const ANNOUNCE_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Pacing {
    pub pace: Pace,
    /// The bytes of all transactions that were released since the start.
    released: u64,
    /// The pages of reports that are not released yet: this node's, and adopted ones. They go first.
    pages: VecDeque<VerifiedTransaction>,
    /// The nodes whose pending reports this node announces like its own.
    adopted_reporters: BTreeSet<Address>,
    /// The last released transaction, if it ends beyond the credit.
    in_transit: Option<VerifiedTransaction>,
    /// Whether a peer may have missed everything, so that no announcement should wait longer.
    has_new_peer: bool,
}

impl Default for Pacing {
    fn default() -> Self {
        Self {
            pace: Pace::UNLIMITED,
            released: 0,
            pages: VecDeque::new(),
            adopted_reporters: BTreeSet::new(),
            in_transit: None,
            has_new_peer: false,
        }
    }
}

impl Pacing {
    const fn room(&self) -> u64 {
        self.pace.credit.saturating_sub(self.released)
    }
}

impl Replica {
    pub(crate) fn set_pace(&mut self, pace: Pace, now: Now) {
        self.pacing.has_new_peer |= pace.streams_opened != self.pacing.pace.streams_opened;
        self.pacing.pace = pace;
        self.release_transactions(now);
    }

    pub(crate) fn release_transactions(&mut self, now: Now) {
        self.release_report();
        if self.pacing.room() == 0 {
            return;
        }
        let released = self
            .mempool
            .release(self.pacing.room(), &self.state, now.unix);
        for same_epoch in released.chunk_by(|a, b| a.0 == b.0) {
            let transactions = same_epoch.iter().map(|(_, one)| one.clone());
            self.send_to_peers(transactions.collect(), same_epoch[0].0);
        }
    }

    /// Also drops the waiting pages that no block may contain any more.
    pub(crate) fn queue_pages(&mut self, pages: Vec<VerifiedTransaction>) {
        self.pacing.pages.retain(|page| {
            let mut report = page.report().into_iter();
            report.any(|report| self.state.accepts_report(&page.sender(), report))
        });
        self.pacing.pages.extend(pages);
    }

    pub(crate) fn release_report(&mut self) {
        if self.pacing.released <= self.pacing.pace.credit
            && let Some(covered) = self.pacing.in_transit.take()
        {
            self.allow_proposing(covered);
        }
        while self.pacing.room() > 0
            && let Some(page) = self.pacing.pages.pop_front()
        {
            self.send_to_peers(vec![page], self.mempool.epoch());
        }
    }

    /// Only the last of the transactions may end beyond the credit.
    fn send_to_peers(&mut self, transactions: Vec<VerifiedTransaction>, epoch: Height) {
        for transaction in &transactions {
            self.pacing.released += transaction.encoded_bytes();
            if self.pacing.released > self.pacing.pace.credit {
                self.mempool.withhold(transaction);
                self.pacing.in_transit = Some(transaction.clone());
            } else if transaction.report().is_some() {
                self.allow_proposing(transaction.clone());
            }
        }
        self.send(NetworkCommand::Release {
            transactions,
            epoch,
        });
    }

    fn allow_proposing(&mut self, transaction: VerifiedTransaction) {
        if transaction.report().is_some() {
            // It is refused if its picture has closed meanwhile.
            let _ = self.mempool.add(transaction, Source::Client, &self.state);
        } else {
            self.mempool.stop_withholding();
        }
    }

    /// Announces this node's and adopted reports, and the released transactions that have been pending for long.
    pub(crate) fn announce(&mut self) {
        let epoch = self.mempool.epoch();
        let adopted = &mut self.pacing.adopted_reporters;
        adopted.retain(|node| !self.mempool.report_pages(node).is_empty());
        let reporters = [&self.address].into_iter().chain(adopted.iter());
        let pages = reporters.flat_map(|node| self.mempool.report_pages(node));
        let pages = pages.take(NOTICE_IDS_MAX / 2);
        let mut due: Vec<_> = pages.map(|page| (epoch, page)).collect();
        let has_new_peer = std::mem::take(&mut self.pacing.has_new_peer);
        let room = NOTICE_IDS_MAX - due.len();
        due.extend(self.mempool.take_due_announcements(room, has_new_peer));
        if !due.is_empty() {
            self.send(NetworkCommand::Announce(due));
        }
        self.emit(Effect::SetTimer(Timer::Announce, ANNOUNCE_EVERY));
    }

    pub(crate) fn ask_for_announced(
        &mut self,
        peer: PublicKey,
        mut ids: Vec<TxId>,
        is_repeated: bool,
    ) {
        if is_repeated {
            ids.iter().for_each(|id| self.adopt_announced(id));
        }
        ids.retain(|id| self.mempool.get(id).is_none());
        if !ids.is_empty() && !self.mempool.is_full() {
            self.send(NetworkCommand::Ask { peer, ids });
        }
    }

    fn adopt_announced(&mut self, id: &TxId) {
        let page = self.mempool.get(id).filter(|one| one.report().is_some());
        match page.map(|page| page.sender()) {
            Some(reporter) if reporter == self.address => {}
            Some(reporter) => _ = self.pacing.adopted_reporters.insert(reporter),
            None => self.mempool.adopt_announced(id),
        }
    }

    /// What does not fit into one answer is announced again, so that the peer can ask for it.
    pub(crate) fn resend(&mut self, peer: PublicKey, ids: &[TxId]) {
        let mut transactions = Vec::new();
        let mut bytes = 0;
        for id in ids {
            if bytes >= REPEATED_BYTES_MAX {
                self.mempool.announce_soon(id);
            } else if let Some((epoch, transaction)) = self.mempool.with_epoch(id) {
                bytes += transaction.encoded_bytes();
                transactions.push((epoch, transaction));
            }
        }
        self.send(NetworkCommand::Resend { peer, transactions });
    }
}
