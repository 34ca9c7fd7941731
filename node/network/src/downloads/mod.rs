//! Tracks the data that this node lacks, builds the requests for it, and judges the answers.
//!
//! The replica gets only what was requested. The transactions of a proposed block are requested
//! only when envelopes are no longer likely to bring them, because a second copy would add load.

use crate::{
    fetcher::{FetchAction, FetchPolicy, Fetcher, OpenRequest, RequestId},
    io::{Fetched, NetworkEffect, Wanted},
    peers::{FetchVerdict, Peer, Peers},
};
use ledger::{hash::BlockHash, keys::PublicKey, units::Height};
use replica::{Input, MissingBlocks, MissingData, MissingPart, message::Message};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub const BODIES_ASKED_MAX: usize = 4096;
/// Blocks that are requested from the peer that has helped last, and from others.
const BLOCKS_MAX: u32 = 64;
const BLOCKS_TO_TRY: u32 = 8;
/// The longest wait for envelopes that are being verified: a quarter of the wait for a proposal.
const ENVELOPES_WAIT_MAX: Duration = Duration::from_millis(125);
/// How long a backlog of envelopes is awaited while the round depends on this node's vote.
const BACKLOG_WAIT: Duration = Duration::from_millis(300);
/// The same once a quorum has voted.
const BACKLOG_WAIT_AFTER_QUORUM: Duration = Duration::from_millis(900);
/// A download counts as running for this long after its last bytes.
const DOWNLOAD_PAUSE_MAX: Duration = Duration::from_secs(3);
/// A download that takes longer no longer explains why this node is behind.
const USUAL_DOWNLOAD_MAX: Duration = Duration::from_secs(60);
/// A peer may withhold blocks from this request on. An honest one may lose the first two.
const WITHHOLDS_FROM: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FetchKey {
    Proposal(BlockHash),
    Bodies(BlockHash),
    Blocks,
    Ticket(u64),
}

impl FetchKey {
    const fn of(missing: &MissingData) -> Self {
        match missing.part {
            MissingPart::Proposal(..) => Self::Proposal(missing.block),
            MissingPart::Bodies(_) => Self::Bodies(missing.block),
        }
    }

    const fn is_proposed(self) -> bool {
        matches!(self, Self::Proposal(_) | Self::Bodies(_))
    }

    const fn ticket(self) -> Option<u64> {
        match self {
            Self::Ticket(ticket) => Some(ticket),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub struct Downloads {
    pub fetcher: Fetcher<FetchKey>,
    /// All that is still missing. The replica and the callers bound their number.
    wanted: BTreeMap<FetchKey, Wanted>,
    requested: BTreeMap<RequestId, Wanted>,
    /// Since when a backlog of envelopes is expected to bring the transactions.
    awaits_backlog: BTreeMap<FetchKey, Duration>,
}

impl Downloads {
    pub fn new(own: &PublicKey) -> Self {
        Self {
            fetcher: Fetcher::new(own),
            wanted: BTreeMap::new(),
            requested: BTreeMap::new(),
            awaits_backlog: BTreeMap::new(),
        }
    }

    /// Replaces the missing data of the current height's blocks.
    pub fn want_proposed(
        &mut self,
        all: Vec<MissingData>,
        now: Duration,
        effects: &mut Vec<NetworkEffect>,
    ) {
        self.retain_proposed(&Vec::from_iter(all.iter().map(FetchKey::of)));
        for missing in all {
            let key = FetchKey::of(&missing);
            let policy = if missing.are_envelopes_delayed {
                FetchPolicy::PROPOSED_ON_BUSY_LINK
            } else {
                FetchPolicy::PROPOSED
            };
            self.fetcher.want(key, policy, missing.holders, now);
            if missing.has_quorum_support {
                // A request that a partition has lost must not cost the round of a locked block.
                self.fetcher.hurry(key, now);
            }
            let wanted = match missing.part {
                MissingPart::Proposal(height, round) => {
                    Wanted::Proposal(height, round, missing.block)
                }
                MissingPart::Bodies(ids) => Wanted::Bodies(ids),
            };
            if self.wanted.insert(key, wanted).is_none() && matches!(key, FetchKey::Bodies(_)) {
                if missing.are_envelopes_delayed {
                    self.awaits_backlog.insert(key, now);
                } else {
                    self.fetcher.start_at(key, now + ENVELOPES_WAIT_MAX);
                    effects.push(NetworkEffect::AwaitEnvelopes(missing.block));
                }
            }
            if let Some(&since) = self.awaits_backlog.get(&key) {
                let wait = if missing.has_quorum_support {
                    BACKLOG_WAIT_AFTER_QUORUM
                } else {
                    BACKLOG_WAIT
                };
                self.fetcher.start_at(key, since + wait);
            }
        }
    }

    fn retain_proposed(&mut self, kept: &[FetchKey]) {
        let keys = self.wanted.keys().copied();
        for key in Vec::from_iter(keys.filter(|key| key.is_proposed() && !kept.contains(key))) {
            self.end(key);
        }
    }

    fn end(&mut self, key: FetchKey) {
        self.fetcher.cancel(key);
        self.wanted.remove(&key);
        self.awaits_backlog.remove(&key);
    }

    pub fn envelopes_handled(&mut self, block: BlockHash, now: Duration) {
        self.fetcher.start_at(FetchKey::Bodies(block), now);
    }

    pub fn want_blocks(&mut self, missing: MissingBlocks, now: Duration) {
        let is_under_way = |key: &FetchKey| {
            matches!(key, FetchKey::Bodies(_)) && self.fetcher.is_under_way(*key, now)
        };
        // The block would bring all its transactions a second time.
        if !missing.is_far_behind && self.wanted.keys().any(is_under_way) {
            return;
        }
        let wanted = Wanted::Blocks {
            from: missing.from,
            max: BLOCKS_MAX,
        };
        self.wanted.insert(FetchKey::Blocks, wanted);
        self.fetcher
            .want(FetchKey::Blocks, FetchPolicy::BLOCKS, missing.holders, now);
    }

    pub fn want_for_caller(
        &mut self,
        ticket: u64,
        wanted: Wanted,
        holders: Vec<PublicKey>,
        now: Duration,
    ) {
        let policy = match wanted {
            Wanted::Blocks { .. } => FetchPolicy::BACKFILL,
            _ => FetchPolicy::BACKGROUND,
        };
        self.wanted.insert(FetchKey::Ticket(ticket), wanted);
        self.fetcher
            .want(FetchKey::Ticket(ticket), policy, holders, now);
    }

    pub fn commit(&mut self, peers: &mut Peers, height: Height, now: Duration) {
        self.retain_proposed(&[]);
        for peer in peers.all_mut() {
            peer.reputation.asked_for_blocks = 0;
        }
        if matches!(self.wanted.get(&FetchKey::Blocks), Some(Wanted::Blocks { from, .. }) if *from <= height)
        {
            // The open requests stay, because they may bring later blocks.
            self.fetcher
                .want(FetchKey::Blocks, FetchPolicy::BLOCKS, Vec::new(), now);
        }
    }

    /// Judges an answer, and returns the part of it that the replica needs.
    pub fn receive(
        &mut self,
        peers: &mut Peers,
        id: RequestId,
        answer: Fetched,
        now: Duration,
    ) -> Option<Input> {
        let requested = self.requested.remove(&id)?;
        let OpenRequest { key, peer, .. } = *self.fetcher.requests().get(&id)?;
        // Forged blocks of an unknown peer must not end the download from a validator.
        let awaits_validator = !peers.is_validator(&peer.address())
            && self.fetcher.is_under_way(key, now)
            && self
                .arriving(now)
                .any(|one| one.key == key && peers.is_validator(&one.peer.address()));
        let (verdict, input) = match (answer, self.wanted.get_mut(&key)?, requested) {
            (Fetched::ForCaller, ..) => {
                self.fetcher.finish(peers, id, FetchVerdict::Unchecked, now);
                self.end(key);
                return None;
            }
            (Fetched::Proposal(message), Wanted::Proposal(.., block), _)
                if proposes(&message, block) =>
            {
                (
                    FetchVerdict::Unchecked,
                    Some(Input::Message {
                        from: peer,
                        message,
                    }),
                )
            }
            (Fetched::Bodies(mut bodies), Wanted::Bodies(missing), _) => {
                // Otherwise a peer could make this node repeat its request endlessly.
                bodies.retain(|body| missing.binary_search(&body.id()).is_ok());
                let received = BTreeSet::from_iter(bodies.iter().map(|body| body.id()));
                missing.retain(|id| !received.contains(id));
                let verdict = match (bodies.is_empty(), missing.is_empty()) {
                    (true, _) => FetchVerdict::Missing,
                    (false, false) => FetchVerdict::Partial,
                    (false, true) => FetchVerdict::Complete,
                };
                (verdict, Some(Input::Bodies(bodies)))
            }
            (
                Fetched::Blocks(mut blocks),
                Wanted::Blocks { from: needed, .. },
                Wanted::Blocks { from, max },
            ) => {
                let heights = (0..u64::from(max)).map(|offset| from.after(offset));
                let pairs = heights.zip(&blocks);
                let count = pairs
                    .take_while(|(height, (block, _))| block.header.height == *height)
                    .count();
                blocks.truncate(count);
                if let Some(peer) = peers.get_mut(&peer).filter(|_| count > 0) {
                    peer.reputation.asked_for_blocks = 0;
                }
                let verdict = if blocks.is_empty() {
                    FetchVerdict::Missing
                } else if awaits_validator {
                    FetchVerdict::Unchecked
                } else if from.after(count as u64) <= *needed {
                    FetchVerdict::Partial
                } else {
                    FetchVerdict::Complete
                };
                (verdict, Some(Input::Blocks { peer, blocks }))
            }
            (Fetched::Nothing, ..) => (FetchVerdict::Missing, None),
            _ => (FetchVerdict::Failed, None),
        };
        // Peers that have pruned a block must not take every turn from one that has failed once.
        // The last sender is also asked for a block that it has not claimed.
        let has_claimed = key == FetchKey::Blocks && !self.fetcher.is_best(&peer);
        let verdict = match verdict {
            FetchVerdict::Missing if has_claimed => FetchVerdict::Failed,
            verdict => verdict,
        };
        self.fetcher.finish(peers, id, verdict, now);
        if verdict == FetchVerdict::Complete {
            self.end(key);
        }
        let no_blocks = Input::Blocks {
            peer,
            blocks: Vec::new(),
        };
        input.or((key == FetchKey::Blocks).then_some(no_blocks))
    }

    pub fn poll(&mut self, peers: &mut Peers, now: Duration, effects: &mut Vec<NetworkEffect>) {
        for action in self.fetcher.poll(peers, now) {
            match action {
                FetchAction::Request(id, peer, key) => {
                    if let Some(peer) = peers.get_mut(&peer).filter(|_| key == FetchKey::Blocks) {
                        let asked = &mut peer.reputation.asked_for_blocks;
                        *asked = asked.saturating_add(1);
                    }
                    effects.extend(self.request(id, peer, key));
                }
                FetchAction::Cancel(id) => {
                    self.requested.remove(&id);
                    effects.push(NetworkEffect::Cancel(id));
                }
                FetchAction::GiveUp(key) => {
                    self.end(key);
                    effects.extend(key.ticket().map(NetworkEffect::GaveUp));
                }
            }
        }
    }

    fn request(&mut self, id: RequestId, peer: PublicKey, key: FetchKey) -> Option<NetworkEffect> {
        let wanted = match self.wanted.get(&key)? {
            Wanted::Bodies(ids) => Wanted::Bodies(ids[..ids.len().min(BODIES_ASKED_MAX)].to_vec()),
            Wanted::Blocks { from, .. }
                if key == FetchKey::Blocks && !self.fetcher.is_best(&peer) =>
            {
                Wanted::Blocks {
                    from: *from,
                    max: BLOCKS_TO_TRY,
                }
            }
            wanted => wanted.clone(),
        };
        self.requested.insert(id, wanted.clone());
        Some(NetworkEffect::Request {
            id,
            peer,
            wanted,
            ticket: key.ticket(),
        })
    }

    /// The replica's requests whose answers are arriving.
    fn arriving(&self, now: Duration) -> impl Iterator<Item = &OpenRequest<FetchKey>> {
        self.fetcher.requests().values().filter(move |request| {
            request.key.ticket().is_none()
                && request
                    .progress_at
                    .is_some_and(|at| now < at + DOWNLOAD_PAUSE_MAX)
        })
    }

    pub fn is_downloading(&self, now: Duration) -> bool {
        self.arriving(now)
            .any(|request| now < request.sent_at + USUAL_DOWNLOAD_MAX)
    }

    /// A slow answer is not withheld. A peer that has lied is asked last, and so perhaps never.
    pub fn peers_withholding_blocks(&self, peers: &Peers, now: Duration) -> Vec<PublicKey> {
        let withholds = |peer: &&Peer| {
            let is_sending = self
                .arriving(now)
                .any(|request| request.peer == peer.link.key);
            peer.reputation.has_lied
                || peer.reputation.asked_for_blocks >= WITHHOLDS_FROM && !is_sending
        };
        peers
            .all()
            .filter(withholds)
            .map(|peer| peer.link.key)
            .collect()
    }
}

fn proposes(message: &Message, block: &BlockHash) -> bool {
    matches!(message, Message::Proposal(signed, _) if signed.proposal.block == *block)
}

#[cfg(test)]
mod tests;
