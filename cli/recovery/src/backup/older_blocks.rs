//! Adds to a backup the blocks that the nodes have from before its start and from its gaps, with
//! those of the chains that this one continues.
//!
//! It goes backwards, so the parent hash of a stored block verifies each page before it is written.
//! Below a hole, the genesis verifies a block of its own chain. One of an earlier chain has only its
//! certificate there, as in a restore.

use crate::{
    backup::block_follower::stored_header,
    fetch::blocks::{fetch_header_or_later, fetch_page, from_any_unless_pruned},
    layout::{
        gaps::BlockGap,
        objects::{BucketSnapshot, manifests},
        segments::{self, BlockSegment, OlderRecord, OlderRecordCopies},
    },
    place::BackupPlace,
    trust::{Trust, invalid_snapshot},
};
use client::{Client, Error, Result, api, light_block, paths};
use ledger::{
    hash::{BlockHash, ChainId},
    heights::{Heights, merged, within, without},
    light::HeaderPath,
    units::Height,
};
use node_folder::past::check_alone;
use std::time::{Duration, Instant};

/// As many blocks as a node sends in one page.
const SPAN_MAX: u64 = 256;
/// The most ranges that are taken from a node. Each restore adds one or two.
const RANGES_MAX: usize = 1024;
/// How often the nodes are asked what they have. One that was down may have more.
const PLAN_EVERY: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

pub struct OlderBlocks<'a> {
    place: &'a BackupPlace,
    trust: &'a Trust,
    chain: ChainId,
    /// Its `wanted` has a range for each that a node offers, because a node may take one back.
    record: OlderRecord,
    saved: OlderRecord,
    /// The recorded gaps that are still open.
    gaps: Heights,
    /// The parent of the block that was stored last.
    below: Option<(Height, BlockHash)>,
    /// How many blocks are expected to fit a page.
    span: u64,
    plan_at: Instant,
    /// The caller keeps the failure of the last attempt here.
    pub failure: Option<Error>,
    /// What was stored since the caller has last taken this.
    pub unreported: Heights,
}

impl<'a> OlderBlocks<'a> {
    pub fn new(place: &'a BackupPlace, trust: &'a Trust, chain: ChainId) -> Self {
        Self {
            place,
            trust,
            chain,
            record: OlderRecord::default(),
            saved: OlderRecord::default(),
            gaps: Heights::new(),
            below: None,
            span: SPAN_MAX,
            plan_at: Instant::now(),
            failure: None,
            unreported: Heights::new(),
        }
    }

    /// Records what is to be stored up to `start`, so that the backup is incomplete until it has it.
    pub fn announce(&mut self, nodes: &[Client], start: Height) -> Result {
        self.plan(nodes, start).and_then(|()| self.save())
    }

    /// Call this after retention or a gap.
    pub fn plan_again(&mut self) {
        self.plan_at = Instant::now();
    }

    pub fn is_due(&self) -> bool {
        self.plan_at <= Instant::now() || (self.failure.is_none() && !self.record.wanted.is_empty())
    }

    /// How many blocks are still to be stored, or lost in gaps.
    pub fn missing(&self) -> u64 {
        let all = merged(self.record.wanted.iter().chain(&self.gaps).cloned());
        all.iter().map(|one| one.end().0 - one.start().0 + 1).sum()
    }

    /// Stores blocks for about this long. After a failure it can be called again.
    pub fn store(&mut self, nodes: Result<Vec<Client>>, limit: Duration) -> Result {
        let deadline = Instant::now() + limit;
        let stored = nodes.and_then(|nodes| {
            if self.plan_at <= Instant::now() {
                self.plan(&nodes, segments::start(self.place)?.unwrap_or_default())?;
            }
            let mut stored = Ok(());
            while stored.is_ok() && !self.record.wanted.is_empty() && Instant::now() < deadline {
                stored = self.store_page(&nodes);
            }
            stored.and(self.save())
        });
        if stored.is_err() {
            self.plan_at = Instant::now() + RETRY_INTERVAL;
        }
        stored
    }

    fn plan(&mut self, nodes: &[Client], start: Height) -> Result {
        let (mut offered, mut undone) = (Heights::new(), Heights::new());
        let answers = Vec::from_iter(nodes.iter().map(|node| offer(node, self.chain)));
        if let Some(Err(failure)) = answers
            .first()
            .filter(|_| answers.iter().all(Result::is_err))
        {
            return Err(failure.clone());
        }
        for (blocks, its_undone) in answers.into_iter().flatten() {
            offered.extend(blocks);
            undone.extend(its_undone);
        }
        let oldest = manifests(self.place)?.first().map(|(height, _)| *height);
        let kept =
            [segments::first_kept(self.place, oldest.unwrap_or_default())?..=Height(u64::MAX)];
        let stored = segments::list_older(self.place)?;
        let gaps = BlockGap::list(self.place)?.into_iter();
        let gaps = Vec::from_iter(gaps.map(|gap| gap.from..=gap.to));
        self.gaps = without(&within(&gaps, &kept), &stored);
        let mut lacking = without(&within(&[Height(1)..=start], &kept), &stored);
        lacking.extend_from_slice(&self.gaps);
        let saved = OlderRecordCopies::read(self.place)?;
        let needs_repair = saved.damage.is_some() || saved.original != saved.copy;
        self.saved = saved.into_record();
        self.record = OlderRecord {
            stored: merged(stored.into_iter().chain(self.saved.stored.clone())),
            wanted: within(&offered, &lacking),
            undone: merged(undone.into_iter().chain(self.saved.undone.clone())),
        };
        self.record.undone.truncate(RANGES_MAX);
        if needs_repair {
            self.record.write(self.place)?;
        }
        self.plan_at = Instant::now() + PLAN_EVERY;
        Ok(())
    }

    fn save(&mut self) -> Result {
        if self.record != self.saved {
            self.record.write(self.place)?;
            self.saved.clone_from(&self.record);
        }
        Ok(())
    }

    /// Stores the highest wanted blocks, or learns to ask for fewer.
    fn store_page(&mut self, nodes: &[Client]) -> Result {
        self.record.wanted.sort_by_key(|range| *range.end());
        let Some((lowest, top)) = self.record.wanted.last().map(|r| (*r.start(), *r.end())) else {
            return Ok(());
        };
        let first = lowest.max(Height(top.0.saturating_sub(self.span - 1)));
        let hash = self.hash_of(top, nodes)?;
        match from_any_unless_pruned(nodes, |node| fetch_up_to(node, first, top, hash))? {
            // The node has pruned this range since it offered it.
            None if first == top => drop(self.record.wanted.pop()),
            None => self.span = 1,
            Some(page) if page.next() <= top => self.span = page.blocks.len() as u64,
            Some(page) => {
                page.write_older(self.place)?;
                let parent = page.blocks.first().map(|one| one.block.header.parent);
                self.below = first.previous().zip(parent);
                self.span = (self.span * 2).min(SPAN_MAX);
                let stored = [first..=top];
                self.record.wanted = without(&self.record.wanted, &stored);
                self.gaps = without(&self.gaps, &stored);
                for all in [&mut self.record.stored, &mut self.unreported] {
                    *all = merged(all.iter().chain(&stored).cloned());
                }
            }
        }
        Ok(())
    }

    /// The hash that the block of this height must have, if anything proves it.
    fn hash_of(&self, height: Height, nodes: &[Client]) -> Result<Option<BlockHash>> {
        if let Some((_, hash)) = self.below.filter(|(at, _)| *at == height) {
            return Ok(Some(hash));
        }
        let older = segments::list_older(self.place)?;
        let child = match older.iter().find(|range| *range.start() == height.next()) {
            Some(range) => {
                let segment = BlockSegment::read_older(self.place, range)?;
                segment.blocks.first().map(|one| one.block.header.clone())
            }
            None => stored_header(self.place, height.next())?,
        };
        if let Some(child) = child {
            return Ok(Some(child.parent));
        }
        match (
            BucketSnapshot::open(self.place, Some(height), &Trust::SelfSigned),
            self.trust,
        ) {
            (Ok(snapshot), _) => Ok(Some(snapshot.manifest.block())),
            (Err(failure), _) if failure.code != "not_found" => Err(failure),
            (_, Trust::Genesis(genesis)) if height > genesis.content.base_height() => {
                let proven = from_any_unless_pruned(nodes, |node| {
                    let block = light_block(node, &height.to_string())?;
                    let fetch = &mut |at| fetch_header_or_later(nodes, at);
                    self.trust
                        .prove(node.name(), &block, &HeaderPath::new(), fetch)?;
                    Ok(block.header.hash())
                })?;
                // No block matches this hash, in case a node sends one without its header.
                Ok(Some(proven.unwrap_or_default()))
            }
            _ => Ok(None),
        }
    }
}

/// The heights that a node has blocks for, and those that restores have undone.
fn offer(node: &Client, chain: ChainId) -> Result<(Heights, Heights)> {
    let status: api::Status = node.get(paths::STATUS)?;
    if status.chain_id != chain {
        let message = format!("{} runs another chain", node.name());
        return Err(Error::failed("other_chain", message));
    }
    let past: api::PastHeights = node.get(paths::PAST)?;
    let ranges = |all: &[api::HeightRange]| -> Heights {
        all.iter()
            .take(RANGES_MAX)
            .map(|one| one.from..=one.to)
            .collect()
    };
    Ok((ranges(&past.blocks), ranges(&past.undone)))
}

/// At least one block from `first` on. If they reach `top`, they are verified with its hash.
fn fetch_up_to(
    node: &Client,
    first: Height,
    top: Height,
    mut hash: Option<BlockHash>,
) -> Result<BlockSegment> {
    let invalid = |height: Height, why: &str| {
        invalid_snapshot(&format!("block {height} from {}", node.name()), &why)
    };
    let mut page = BlockSegment {
        first,
        blocks: fetch_page(node, &paths::log(&first))?,
        ..BlockSegment::default()
    };
    page.blocks
        .truncate(usize::try_from(top.0 - first.0 + 1).unwrap_or(usize::MAX));
    if page.blocks.is_empty() {
        return Err(invalid(first, "it is missing"));
    }
    if page.next() <= top {
        return Ok(page);
    }
    for (block, height) in page.blocks.iter().rev().zip((first.0..=top.0).rev()) {
        let (header, height) = (&block.block.header, Height(height));
        if header.height != height || hash.is_some_and(|hash| hash != header.hash()) {
            return Err(invalid(height, "it is not the parent of the next block"));
        }
        if !page.validators.contains_key(&header.validators) {
            match light_block(node, &height.to_string()) {
                Ok(light) => drop(
                    page.validators
                        .insert(light.validators.hash(), light.validators),
                ),
                // The sources of a restore may have lacked the set.
                Err(error) if error.code == "not_found" => {}
                Err(error) => return Err(error),
            }
        }
        check_alone(block, &page.validators).map_err(|why| invalid(height, &why))?;
        hash = Some(header.parent);
    }
    Ok(page)
}
