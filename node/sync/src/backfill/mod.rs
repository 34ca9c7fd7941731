//! Plans the backfill: which blocks to request, which peers have them, and whether an answer is correct.
//!
//! The plan goes down from the lowest block that the node has. That block's header contains the hashes of its parent and of the parent's
//! certificate. So the next lower block is identified before anybody is asked, and so on down to the first.
//!
//! # Trust
//! Nothing is trusted from a peer. A block must have the hash that the block above it names. Its transactions must match its header, and
//! their outcomes its transactions root. Its certificate is taken from the block above and not from the peer. Only the figures beside the
//! outcomes are not verified ([`CommittedBlock::outcomes`]).
//!
//! # Bounds
//! Memory holds at most one segment of 16 MiB and one answer. If an answer has fewer blocks than requested, the next request asks only for
//! that many.

use crate::heads::PeerStatus;
use ledger::{
    block::CommittedBlock,
    certificate::Certificate,
    codec,
    hash::BlockHash,
    store::{BlockRecord, SegmentLimits},
    units::Height,
};
use node_network::FetchVerdict;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// How long [`BackfillStep::Wait`] lasts.
pub const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The shortest and the longest pause between two steps.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(2);
const BLOCKS_PER_REQUEST_MAX: u64 = 64;
/// After an answer with fewer bytes, the next request asks for more blocks.
const ANSWER_BYTES: usize = 1 << 20;
/// Collected blocks are written when they have this many bytes, which makes one file of the log.
const SEGMENT_BYTES: u64 = 16 << 20;

/// A peer, and the range of blocks that it says it has.
#[derive(Clone, Copy, Debug)]
pub struct PeerBlocks<P> {
    pub peer: P,
    pub earliest: Height,
    pub latest: Height,
}

impl<P: Copy> PeerBlocks<P> {
    pub fn of_all(peers: &BTreeMap<P, PeerStatus>) -> Vec<Self> {
        let blocks = |(peer, status): (&P, &PeerStatus)| Self {
            peer: *peer,
            earliest: status.earliest_block,
            latest: status.height,
        };
        peers.iter().map(blocks).collect()
    }
}

/// The pause after a step that took this long, so that a backfill uses at most half of the time.
pub fn pause_after(took: Duration) -> Duration {
    took.clamp(PAUSE_MIN, PAUSE_MAX)
}

/// A request for `count` blocks, starting at `from`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockRequest<P> {
    pub holders: Vec<P>,
    pub from: Height,
    pub count: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackfillStep<P> {
    /// Send this request, and report the result.
    Request(BlockRequest<P>),
    /// Write the collected blocks: [`BackfillPlan::take_segment`].
    Write,
    /// No peer can help now.
    Wait,
    /// The node has the first block.
    Done,
}

/// An answer that no honest peer sends.
#[derive(Debug, thiserror::Error)]
pub enum WrongAnswer {
    /// The answer is not a valid block.
    #[error("block {height} is invalid: {why}")]
    InvalidBlock { height: Height, why: String },
    /// The answer is a valid block, but not the chain's block at this height.
    #[error("block {height} has the hash {found}, but the chain has {expected}")]
    OtherBlock {
        height: Height,
        found: BlockHash,
        expected: BlockHash,
    },
    #[error("got {found} blocks instead of {asked}")]
    TooManyBlocks { found: usize, asked: u64 },
}

/// What identifies the next lower block.
struct NextBlock {
    height: Height,
    hash: BlockHash,
    certificate: Certificate,
}

impl NextBlock {
    /// The parent of a block. `None` for the first block.
    fn below(block: &CommittedBlock, base: Height) -> Option<Self> {
        let header = &block.block.header;
        let height = header.height.previous().filter(|h| *h > base)?;
        let certificate = block.block.parent_certificate.clone()?;
        let hash = header.parent;
        Some(Self {
            height,
            hash,
            certificate,
        })
    }

    /// Checks that a peer's answer is this block, and returns it as a record for the log.
    fn verify(&self, bytes: &[u8]) -> Result<(BlockRecord, CommittedBlock), WrongAnswer> {
        let height = self.height;
        let invalid = |why: String| WrongAnswer::InvalidBlock { height, why };
        let claimed = CommittedBlock::decode(bytes).map_err(|e| invalid(e.to_string()))?;
        let found = claimed.claim().block.header.hash();
        let expected = self.hash;
        if found != expected {
            return Err(WrongAnswer::OtherBlock {
                height,
                found,
                expected,
            });
        }
        let mut block = claimed.verify_body().map_err(|e| invalid(e.to_string()))?;
        block
            .verified_outcomes()
            .map_err(|e| invalid(e.to_string()))?;
        block.certificate = self.certificate.clone();
        let record = BlockRecord {
            height,
            block_hash: found.into(),
            payload: codec::encode(&block),
        };
        Ok((record, block))
    }
}

/// Plans the requests from the log's lowest block down to the first block.
pub struct BackfillPlan {
    wanted: Option<NextBlock>,
    /// The height before the lowest block to fetch.
    base: Height,
    /// Blocks that are not yet written, in ascending order. They end just below the log's lowest block.
    collected: VecDeque<BlockRecord>,
    collected_bytes: u64,
    segment: SegmentLimits,
    blocks_per_request: u64,
    /// The size at which peers end an answer.
    batch_bytes: usize,
    /// Whether the last request has got no answer.
    is_unanswered: bool,
    asks_all_holders: bool,
}

impl BackfillPlan {
    pub fn below(lowest: &CommittedBlock, base: Height) -> Self {
        Self {
            wanted: NextBlock::below(lowest, base),
            base,
            collected: VecDeque::new(),
            collected_bytes: 0,
            segment: SegmentLimits {
                bytes: SEGMENT_BYTES,
                blocks: u64::MAX,
            },
            blocks_per_request: BLOCKS_PER_REQUEST_MAX,
            batch_bytes: usize::MAX,
            is_unanswered: false,
            asks_all_holders: false,
        }
    }

    /// Makes the segments smaller. Pruning removes only whole ones.
    pub fn limit_segments(&mut self, limits: SegmentLimits) {
        self.segment.bytes = limits.bytes.min(SEGMENT_BYTES);
        self.segment.blocks = limits.blocks;
    }

    fn has_full_segment(&self) -> bool {
        self.collected_bytes >= self.segment.bytes
            || self.collected.len() as u64 >= self.segment.blocks
    }

    /// The block that is needed next, unless the collected ones must be written first.
    pub fn wanted(&self) -> Option<Height> {
        let wanted = self.wanted.as_ref().filter(|_| !self.has_full_segment())?;
        Some(wanted.height)
    }

    /// What to do next, given the blocks that peers have.
    pub fn next<P: Copy>(&mut self, peers: &[PeerBlocks<P>]) -> BackfillStep<P> {
        let Some(wanted) = self.wanted.as_ref().map(|wanted| wanted.height) else {
            return if self.collected.is_empty() {
                BackfillStep::Done
            } else {
                BackfillStep::Write
            };
        };
        if self.has_full_segment() {
            return BackfillStep::Write;
        }
        let holders = peers
            .iter()
            .filter(|peer| (peer.earliest..=peer.latest).contains(&wanted));
        // A false claim to have few blocks must not shrink all requests, and a false claim to have
        // many must not shut out the other holders.
        let all_earliest = holders.clone().map(|holder| holder.earliest);
        let earliest = if self.asks_all_holders {
            all_earliest.max()
        } else {
            all_earliest.min()
        };
        let is_unanswered = std::mem::take(&mut self.is_unanswered);
        let Some(earliest) = earliest.filter(|_| !is_unanswered) else {
            // Write the collected blocks now, so that they are not lost, however long the wait is.
            return if self.collected.is_empty() {
                BackfillStep::Wait
            } else {
                BackfillStep::Write
            };
        };
        let lowest = wanted
            .0
            .saturating_sub(self.blocks_per_request.saturating_sub(1));
        let from = Height(lowest.max(earliest.0).max(1));
        BackfillStep::Request(BlockRequest {
            holders: holders
                .filter(|holder| holder.earliest <= from)
                .map(|holder| holder.peer)
                .collect(),
            from,
            count: u32::try_from(wanted.0 - from.0 + 1).unwrap_or(u32::MAX),
        })
    }

    pub const fn record_no_answer(&mut self) {
        self.is_unanswered = true;
        self.asks_all_holders = true;
    }

    /// Processes a peer's answer: blocks in ascending order from the requested height on. It may have fewer than requested.
    ///
    /// # Errors
    /// [`WrongAnswer`] if the answer is wrong. The correct blocks above the wrong one are kept.
    pub fn record_answer(
        &mut self,
        asked: u32,
        blocks: &[impl AsRef<[u8]>],
    ) -> Result<FetchVerdict, WrongAnswer> {
        let found = blocks.len() as u64;
        let asked = u64::from(asked);
        if found > asked {
            let found = blocks.len();
            return Err(WrongAnswer::TooManyBlocks { found, asked });
        }
        if found == 0 {
            return Ok(FetchVerdict::Failed);
        }
        if found < asked {
            // The answer ends too early to be checked against the block above. Ask for fewer blocks, so that all fit into one answer.
            self.blocks_per_request = found;
            // Ask the same peer again. Otherwise a liar could keep all requests small with short
            // answers, which are never verified.
            return Ok(FetchVerdict::Partial);
        }
        let bytes: usize = blocks.iter().map(|block| block.as_ref().len()).sum();
        for block in blocks.iter().rev() {
            let Some(wanted) = &self.wanted else {
                break;
            };
            let (record, block) = wanted.verify(block.as_ref())?;
            self.collected_bytes += record.payload.len() as u64;
            self.collected.push_front(record);
            self.wanted = NextBlock::below(&block, self.base);
        }
        if bytes < ANSWER_BYTES.min(self.batch_bytes / 3) {
            self.blocks_per_request = self
                .blocks_per_request
                .saturating_mul(2)
                .min(BLOCKS_PER_REQUEST_MAX);
        }
        self.asks_all_holders = false;
        Ok(FetchVerdict::Complete)
    }

    /// Sets the size at which peers end an answer. Requests stay below it, since a part is of no use.
    pub const fn set_batch_bytes(&mut self, bytes: usize) {
        self.batch_bytes = bytes;
    }

    /// Removes a segment of the highest collected blocks, and returns them in ascending order. They
    /// belong before the first block of the log.
    pub fn take_segment(&mut self) -> Vec<BlockRecord> {
        let mut segment = Vec::new();
        let mut bytes = 0;
        while bytes < self.segment.bytes
            && (segment.len() as u64) < self.segment.blocks
            && let Some(record) = self.collected.pop_back()
        {
            bytes += record.payload.len() as u64;
            segment.push(record);
        }
        segment.reverse();
        let left = self
            .collected
            .iter()
            .map(|record| record.payload.len() as u64);
        self.collected_bytes = left.sum();
        segment
    }
}

#[cfg(test)]
mod tests;
