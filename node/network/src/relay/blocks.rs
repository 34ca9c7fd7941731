//! Queues the decided blocks that a follower's source has sent, and gives them to the replica.
//!
//! A block lists only the ids of its transactions, which come in other feeds and on other paths.
//! So missing ones are fetched only when those feeds have reached the positions that the block
//! names. Otherwise a second copy would be added to what is on its way.

use super::{LAG_MAX, Relay};
use crate::{
    feed::{FeedId, FeedPosition},
    io::Fetched,
    packet::DecidedBlock,
    peers::Peers,
};
use ledger::{certificate::Certificate, hash::BlockHash, keys::PublicKey, units::Height};
use replica::{Input, MissingData, PeerHead, message::Message};
use std::{collections::BTreeMap, time::Duration};

const QUEUED_MAX: u64 = 512;
const QUEUED_BYTES_MAX: u64 = 16 << 20;
/// After so many answers without any of its transactions, a block is fetched as a whole.
const EMPTY_ANSWERS_MAX: u32 = 3;
/// A relay of votes needs no feed of blocks once it has decided so many in a row from the votes.
const DECIDED_ITSELF_MIN: u32 = 3;

#[derive(Debug)]
struct QueuedDecision {
    block: DecidedBlock,
    from: PublicKey,
    arrived_at: Duration,
    /// Whether it came before this node followed the feeds, which then have not brought its
    /// transactions.
    precedes_feeds: bool,
    /// Whether the replica has got it.
    is_released: bool,
    /// When the fetch of its missing transactions began.
    fetches_since: Option<Duration>,
    /// How many peers have had none of its missing transactions.
    empty_answers: u32,
}

#[derive(Debug, Default)]
pub(super) struct BlockQueue {
    committed: Height,
    queued: BTreeMap<Height, QueuedDecision>,
    arrived_at: Option<Duration>,
    /// When the source has last brought a block that was committed, or had no chance to.
    useful_at: Duration,
    /// When a block from the feed was last committed.
    fed_at: Option<Duration>,
    /// Whether blocks were fetched since the last commit.
    has_fetched: bool,
    /// The first queued block, when the replica was told of the gap before it.
    reported_gap: Option<Height>,
    decided_itself: u32,
    /// What the released block lacks, and when to fetch it at the latest.
    deferred: Option<(Vec<MissingData>, Duration)>,
    released_at: Duration,
}

impl BlockQueue {
    pub fn new(committed: Height, now: Duration) -> Self {
        Self {
            committed,
            useful_at: now,
            ..Self::default()
        }
    }

    /// The last block that is committed, or queued without a gap before it.
    pub fn last_in_row(&self) -> Height {
        let mut last = self.committed;
        while self.queued.contains_key(&last.next()) {
            last = last.next();
        }
        last
    }

    /// Whether this node has committed a block that it did not have to fetch.
    pub const fn has_been_current(&self) -> bool {
        self.fed_at.is_some() || self.decided_itself > 0
    }

    pub fn due(&self) -> Option<Duration> {
        self.deferred.as_ref().map(|(_, until)| *until)
    }

    /// Whether the released block has been waiting for its transactions for a while.
    pub fn is_waiting(&self, now: Duration) -> bool {
        self.deferred.is_some() && now >= self.released_at + LAG_MAX / 4
    }
}

/// Tells the replica that a peer has the blocks up to `height`.
fn claim(peer: PublicKey, height: Height) -> Input {
    Input::PeerHead(PeerHead {
        peer,
        height,
        block: BlockHash::default(),
        proven: false,
    })
}

impl Relay {
    /// Whether this node decides the blocks from the votes that it relays, and needs no feed of them.
    pub(super) const fn decides_blocks(&self) -> bool {
        self.gets_all_votes && self.blocks.decided_itself >= DECIDED_ITSELF_MIN
    }

    /// Returns whether the block is new. It is then relayed at once, unverified, so that the time
    /// to execute it does not add up along a path.
    pub fn receive_block(&mut self, from: PublicKey, block: &DecidedBlock, now: Duration) -> bool {
        let height = block.height();
        let queue = &self.blocks;
        let queued_bytes: u64 = queue.queued.values().map(|one| one.block.bytes()).sum();
        if self.source_of(&FeedId::Blocks) != Some(from)
            || height > queue.committed.after(QUEUED_MAX)
            || queued_bytes >= QUEUED_BYTES_MAX
        {
            return false;
        }
        self.expect_positions(&block.positions, now);
        let position = FeedPosition::of_block(height);
        self.progress.record(FeedId::Blocks, position, now);
        let queue = &mut self.blocks;
        if height <= queue.committed || queue.queued.contains_key(&height) {
            return false;
        }
        queue.arrived_at = Some(now);
        let queued = QueuedDecision {
            block: block.clone(),
            from,
            arrived_at: now,
            precedes_feeds: self.is_behind || queue.fed_at.is_none(),
            is_released: false,
            fetches_since: None,
            empty_answers: 0,
        };
        queue.queued.insert(height, queued);
        true
    }

    /// A peer has proven its height.
    pub fn expect_block(&mut self, head: &PeerHead, now: Duration) {
        if head.proven && head.height > self.blocks.committed {
            let position = FeedPosition::of_block(head.height);
            self.expect_positions(&[(FeedId::Blocks, position)].into(), now);
        }
    }

    /// What the replica should get now. Call this after each other method.
    pub fn release_block(&mut self, now: Duration) -> Vec<Input> {
        let next_height = self.blocks.committed.next();
        let Some(mut first) = self.blocks.queued.first_entry() else {
            return Vec::new();
        };
        let height = *first.key();
        let first = first.get_mut();
        if height > next_height {
            let is_new = self.blocks.reported_gap.replace(height) != Some(height);
            return Vec::from_iter(is_new.then(|| claim(first.from, height)));
        }
        if std::mem::replace(&mut first.is_released, true) {
            return Vec::new();
        }
        self.blocks.released_at = now;
        let messages = first.block.proposal.iter().chain([&first.block.votes]);
        let input = |message: &Message| Input::Message {
            from: first.from,
            message: message.clone(),
        };
        messages.map(input).collect()
    }

    /// Takes what the replica lacks of proposed blocks. Returns what should be fetched now.
    pub fn defer_fetch(&mut self, missing: Vec<MissingData>) -> Vec<MissingData> {
        let queue = &mut self.blocks;
        let next = queue.queued.get(&queue.committed.next());
        let Some(next) = next.filter(|next| next.is_released && !missing.is_empty()) else {
            queue.deferred = None;
            return missing;
        };
        let from_source = |mut missing: MissingData| {
            missing.holders.insert(0, next.from);
            missing.are_envelopes_delayed = false;
            missing
        };
        let missing = missing.into_iter().map(from_source).collect();
        if next.fetches_since.is_some() {
            return missing;
        }
        queue.deferred = Some((missing, Duration::ZERO));
        Vec::new()
    }

    /// The deferred fetch, once the feeds will not bring its transactions. Call this after each other method.
    pub fn take_due_fetch(&mut self, now: Duration) -> Option<Vec<MissingData>> {
        let queue = &mut self.blocks;
        let (_, until) = queue.deferred.as_mut()?;
        if let Some(next) = queue.queued.get_mut(&queue.committed.next()) {
            let awaited = next.block.positions.iter().filter(|(feed, position)| {
                self.sources.contains_key(feed) && !self.progress.has_reached(feed, **position)
            });
            let active_at =
                awaited.map(|(feed, _)| self.progress.advanced_at(feed).max(next.arrived_at));
            let silent_at = active_at.max().map_or(now, |at| at + LAG_MAX);
            // A feed that is only slow gets twice as long as one that brings nothing.
            *until = silent_at.min(next.arrived_at + 2 * LAG_MAX);
            if now < *until {
                return None;
            }
            next.fetches_since = Some(now);
        }
        queue.deferred.take().map(|(missing, _)| missing)
    }

    /// Whether the feeds are bringing this block and its transactions, so that fetching it would
    /// only add load. To fetch the transactions of one block after the other is hardly faster than
    /// a busy chain, so a new node would take seconds to catch up.
    pub fn brings_whole_block(&self, height: Height, now: Duration) -> bool {
        let queued = self.blocks.queued.get(&height);
        self.brings_block(height, now) && queued.is_none_or(|one| !one.precedes_feeds)
    }

    fn brings_block(&self, height: Height, now: Duration) -> bool {
        let is_recent = |at: Duration| now < at + LAG_MAX;
        match self.blocks.queued.range(height..).next() {
            Some((first, one)) => {
                *first == height
                    && one.block.proposal.is_some()
                    && one.empty_answers < EMPTY_ANSWERS_MAX
                    && (!one.is_released
                        || self.blocks.deferred.is_some()
                        || is_recent(one.fetches_since.unwrap_or(self.blocks.released_at)))
            }
            None => self.blocks.arrived_at.is_some_and(is_recent),
        }
    }

    /// Whether a node that is behind should give up its feeds until it has caught up. Lagging a few
    /// blocks is normal at the end of a path, and so is a short gap while a source is replaced.
    pub fn is_catching_up(&self, is_behind: bool, now: Duration) -> bool {
        let is_fed = self.brings_block(self.blocks.committed.next(), now);
        let has_lost_feed = self.blocks.fed_at.is_none_or(|at| now >= at + 2 * LAG_MAX);
        is_behind && !is_fed && has_lost_feed
    }

    pub fn has_queued_blocks(&self) -> bool {
        self.blocks.last_in_row() > self.blocks.committed.next()
    }

    /// Peers find transactions only in their last few blocks. If those of the released block were
    /// not found, this returns what makes the replica fetch the whole block.
    pub fn record_answer(&mut self, answer: &Fetched, now: Duration) -> Option<Input> {
        if matches!(answer, Fetched::Bodies(_) | Fetched::Blocks(_)) {
            self.progress.lacked_at = now;
        }
        let queue = &mut self.blocks;
        queue.has_fetched |= matches!(answer, Fetched::Blocks(blocks) if !blocks.is_empty());
        let height = queue.last_in_row();
        let next = queue.queued.get_mut(&queue.committed.next())?;
        let is_missing = matches!(answer, Fetched::Bodies(bodies) if bodies.is_empty());
        if !is_missing || next.fetches_since.is_none() {
            return None;
        }
        next.empty_answers = next.empty_answers.saturating_add(1);
        (next.empty_answers == EMPTY_ANSWERS_MAX).then(|| claim(next.from, height))
    }

    /// A block is final. `held` is its proposal if the router has it, and `votes` its certificate.
    /// Returns the block for this node's own subscribers, unless they have got it on its arrival.
    pub fn commit(
        &mut self,
        peers: &mut Peers,
        certificate: &Certificate,
        held: Option<Message>,
        votes: Message,
        now: Duration,
    ) -> Option<DecidedBlock> {
        let decided_blocks = self.decides_blocks();
        let queue = &mut self.blocks;
        queue.committed = certificate.height;
        queue.deferred = None;
        let queued = queue.queued.remove(&certificate.height);
        queue
            .queued
            .retain(|height, _| *height > certificate.height);
        queue.decided_itself = match held {
            Some(_) => queue.decided_itself.saturating_add(1),
            None => 0,
        };
        let fits = |block: &DecidedBlock| {
            matches!(&block.proposal, Some(Message::Proposal(signed, _))
                if (signed.proposal.round, signed.proposal.block) == (certificate.round, certificate.block))
        };
        let fed = queued.map(|one| one.block).filter(fits);
        if fed.is_some() {
            queue.fed_at = Some(now);
        }
        let was_fetched = std::mem::take(&mut queue.has_fetched);
        let source = self.sources.get(&FeedId::Blocks);
        if fed.is_some() && !was_fetched || held.is_some() || self.is_behind {
            queue.useful_at = now;
        } else if source.is_some_and(|one| now >= one.since.max(queue.useful_at) + 2 * LAG_MAX) {
            // What it has queued would each delay a fetch.
            queue.queued.clear();
            self.suspect_block_source(peers, now);
        }
        if decided_blocks != self.decides_blocks() {
            self.wake();
        }
        let positions = self.progress.take_advanced();
        fed.is_none().then_some(DecidedBlock {
            proposal: held,
            votes,
            positions,
        })
    }

    pub(super) fn suspect_block_source(&mut self, peers: &mut Peers, now: Duration) {
        self.suspect_source(peers, FeedId::Blocks, now);
        self.progress.forget(&FeedId::Blocks);
        self.blocks.useful_at = now;
        self.blocks.arrived_at = None;
    }
}
