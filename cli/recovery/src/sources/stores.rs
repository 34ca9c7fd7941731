//! The blocks of all sources. One intact copy of a block is enough, and two different ones are a fork.

use crate::{
    error::not_found,
    fetch::blocks::BlockSpool,
    layout::{
        gaps::BlockGap,
        segments::{self, BlockSegment, OlderRecordCopies},
    },
    place::BackupPlace,
    trust::forked,
};
use client::Result;
use ledger::{
    block::CommittedBlock,
    hash::{BlockHash, ChainId},
    heights::{Heights, merged, within, without},
    light::LightBlock,
    state::legacy::decode_block,
    store::LogRemains,
    units::Height,
};
use node_folder::past::{KnownValidators, Past, check_alone};
use std::{collections::BTreeMap, ops::RangeInclusive};

enum BlockStore {
    Log(ChainId, LogRemains),
    Past(Past),
    Spool(BlockSpool),
    /// The names of all segments by their first heights, and the one that was read last.
    Segments(BackupPlace, BTreeMap<Height, String>, BlockSegment),
}

struct NamedStore {
    name: String,
    /// The heights that it should have.
    ranges: Vec<RangeInclusive<Height>>,
    store: BlockStore,
}

#[derive(Default)]
pub struct BlockStores {
    stores: Vec<NamedStore>,
    pub validators: KnownValidators,
    /// The first unreadable block of each source.
    pub faults: BTreeMap<String, String>,
    /// What backups have missed. It is no part of their ranges.
    gaps: Vec<BlockGap>,
    /// The older blocks that backups were still to store.
    wanted: Heights,
    /// The older blocks of backups that have lost `older/record`. They may be gone with it.
    unrecorded: Heights,
    /// The heights that earlier restores have undone.
    pub undone: Heights,
}

impl BlockStores {
    fn add(&mut self, name: &str, mut ranges: Heights, store: BlockStore) {
        ranges.retain(|range| !range.is_empty());
        self.stores.push(NamedStore {
            name: name.to_owned(),
            ranges,
            store,
        });
    }

    pub(super) fn add_log(&mut self, name: &str, chain: ChainId, log: LogRemains) {
        let ranges = between(log.first(), log.last());
        self.add(name, ranges, BlockStore::Log(chain, log));
    }

    pub(super) fn add_past(&mut self, name: &str, past: Past) {
        self.undone.extend_from_slice(past.undone());
        for set in past.validators().values() {
            self.validators.insert(set.hash(), set.clone());
        }
        self.add(name, past.ranges().to_vec(), BlockStore::Past(past));
    }

    pub(super) fn add_spool(&mut self, name: &str, spool: BlockSpool) {
        let ranges = between(spool.heights().next(), spool.heights().next_back());
        self.add(name, ranges, BlockStore::Spool(spool));
    }

    /// A backup should have all blocks between its snapshots, from where it began to follow them.
    pub(super) fn add_segments(
        &mut self,
        place: &BackupPlace,
        oldest: Height,
        newest: Height,
    ) -> Result {
        self.add_older(place, oldest)?;
        let firsts = segments::list(place)?;
        let expected = segments::start(place)?.map(|start| start.max(oldest).next());
        let first = expected.into_iter().chain(firsts.first().copied()).min();
        let tail = firsts
            .last()
            .map(|last| BlockSegment::read(place, *last))
            .transpose()?
            .unwrap_or_default();
        // Damage at the end hides at least one more block.
        let end = Height(tail.next().0.saturating_sub(tail.damage.is_none().into()));
        let names = firsts
            .iter()
            .map(|at| (*at, segments::object_name(*at)))
            .collect();
        let store = BlockStore::Segments(place.clone(), names, BlockSegment::default());
        let mut ranges = Vec::new();
        if let Some(mut first) = first {
            // Retention may have deleted everything before a gap.
            for gap in BlockGap::list(place)? {
                if gap.to >= first {
                    let from = gap.from.max(first);
                    ranges.push(first..=from.previous().unwrap_or_default());
                    self.gaps.push(BlockGap { from, ..gap });
                    first = gap.to.next();
                }
            }
            ranges.push(first..=end.max(newest));
        }
        self.add(&place.name(), ranges, store);
        Ok(())
    }

    fn add_older(&mut self, place: &BackupPlace, oldest: Height) -> Result {
        // The record is read first, because a running backup writes it last.
        let copies = OlderRecordCopies::read(place)?;
        self.faults
            .extend(copies.damage.clone().map(|why| (place.name(), why)));
        let has_original = copies.original.is_some();
        let is_missing_both = !has_original && copies.copy.is_none() && copies.damage.is_none();
        let mut record = copies.into_record();
        let listed = segments::list_older(place)?;
        let kept = [segments::first_kept(place, oldest)?..=Height(u64::MAX)];
        if !has_original {
            let mut had = std::mem::take(&mut record.stored);
            // Without the copy, only the emptied folder is left, and not where its blocks began.
            if is_missing_both && listed.is_empty() && segments::has_older_folder(place) {
                had = between(Some(Height(1)), segments::start(place)?);
            }
            self.unrecorded.extend(within(&had, &kept));
        }
        self.wanted.extend(within(&record.wanted, &kept));
        self.undone.extend(record.undone);
        let names = listed
            .iter()
            .map(|one| (*one.start(), segments::older_name(one)));
        let store = BlockStore::Segments(place.clone(), names.collect(), BlockSegment::default());
        let ranges = merged(within(&record.stored, &kept).into_iter().chain(listed));
        self.add(&place.name(), ranges, store);
        Ok(())
    }

    /// The heights that a source should have.
    pub fn heights(&self) -> Heights {
        merged(self.ranges().cloned())
    }

    /// Like [`Self::heights`], without the damaged blocks of logs. It reads each log whole.
    pub fn intact_heights(&self) -> Heights {
        let intact = |one: &NamedStore| {
            let BlockStore::Log(_, log) = &one.store else {
                return one.ranges.clone();
            };
            let heights = one
                .ranges
                .iter()
                .flat_map(|run| run.start().0..=run.end().0);
            let is_damaged = |height: &Height| !matches!(log.read(*height), Ok(Some(_)));
            let damaged = heights.map(Height).filter(is_damaged).map(|at| at..=at);
            without(&one.ranges, &merged(damaged))
        };
        merged(self.stores.iter().flat_map(intact))
    }

    /// The gaps of backups that the other sources do not fill.
    pub fn open_gaps(&self) -> Vec<BlockGap> {
        let heights = self.heights();
        let is_open = |gap: &BlockGap| !without(&[gap.from..=gap.to], &heights).is_empty();
        self.gaps.iter().copied().filter(is_open).collect()
    }

    /// The older blocks that a backup was still to store, and that no source has.
    pub fn still_wanted(&self) -> Heights {
        merged(without(&self.wanted, &self.heights()))
    }

    /// The older blocks that a backup has lost together with their record, and that no source has.
    pub fn deleted_older(&self) -> Heights {
        merged(without(&self.unrecorded, &self.heights()))
    }

    /// Adds the blocks that other sources have at these heights.
    pub(super) fn add_within(&mut self, other: Self, heights: &[RangeInclusive<Height>]) {
        self.validators.extend(other.validators);
        self.undone.extend(other.undone);
        self.wanted.extend(within(&other.wanted, heights));
        self.unrecorded.extend(within(&other.unrecorded, heights));
        for mut store in other.stores {
            store.ranges = within(&store.ranges, heights);
            self.stores.push(store);
        }
    }

    fn ranges(&self) -> impl Iterator<Item = &RangeInclusive<Height>> {
        self.stores.iter().flat_map(|store| &store.ranges)
    }

    pub fn last(&self) -> Option<Height> {
        self.ranges().map(|range| *range.end()).max()
    }

    /// The lowest height above `height` that a source should have.
    pub fn next_after(&self, height: Height) -> Option<Height> {
        self.ranges()
            .filter(|range| *range.end() > height)
            .map(|range| height.next().max(*range.start()))
            .min()
    }

    /// The block of a height, and a source that has it. Its certificate is valid if its validators
    /// are known.
    pub fn get(&mut self, height: Height) -> Result<Option<(CommittedBlock, String)>> {
        let mut found: Option<(CommittedBlock, String)> = None;
        for NamedStore {
            name,
            ranges,
            store,
        } in &mut self.stores
        {
            if !ranges.iter().any(|range| range.contains(&height)) {
                continue;
            }
            let read = store.read(height, &mut self.validators)?;
            if let BlockStore::Segments(.., segment) = store
                && let Some(why) = &segment.damage
            {
                self.faults
                    .entry(name.clone())
                    .or_insert_with(|| why.clone());
            }
            let checked = match (read, &found) {
                (Ok(block), Some((first, _))) if block.block.header == first.block.header => {
                    continue;
                }
                (Ok(block), _) if block.block.header.height != height => {
                    Err("it has another height".into())
                }
                (read, _) => {
                    read.and_then(|block| check_alone(&block, &self.validators).map(|()| block))
                }
            };
            match (checked, &found) {
                (Ok(_), Some((_, first))) => return Err(forked(height, first, name)),
                (Ok(block), None) => found = Some((block, name.clone())),
                (Err(why), _) => {
                    self.faults
                        .entry(name.clone())
                        .or_insert_with(|| format!("block {height} in {name}: {why}"));
                }
            }
        }
        Ok(found)
    }

    pub(super) fn hash_of(&mut self, height: Height) -> Result<Option<BlockHash>> {
        Ok(self.get(height)?.map(|(one, _)| one.block.header.hash()))
    }

    pub fn light_block(&mut self, height: Height) -> Result<LightBlock> {
        let missing = || not_found("no source has it");
        let (found, _) = self.get(height)?.ok_or_else(missing)?;
        let validators = self.validators.get(&found.block.header.validators);
        Ok(LightBlock {
            validators: validators.ok_or_else(missing)?.clone(),
            header: found.block.header,
            certificate: found.certificate,
        })
    }
}

fn between(first: Option<Height>, last: Option<Height>) -> Heights {
    Vec::from_iter(first.zip(last).map(|(first, last)| first..=last))
}

impl BlockStore {
    /// The inner error is damage. The outer one, such as a lost connection, ends the recovery.
    fn read(
        &mut self,
        height: Height,
        validators: &mut KnownValidators,
    ) -> Result<std::result::Result<CommittedBlock, String>> {
        let missing = || "it is missing".to_owned();
        Ok(match self {
            Self::Log(chain, log) => {
                log.read(height)
                    .map_err(|e| e.to_string())
                    .and_then(|record| {
                        let block = decode_block(&record.ok_or_else(missing)?)
                            .map_err(|e| e.to_string())?;
                        (block.block.header.chain == *chain)
                            .then_some(block)
                            .ok_or_else(|| "it is of another chain".into())
                    })
            }
            Self::Past(past) => past.block(height).map_err(|e| e.to_string()),
            Self::Spool(spool) => spool.get(height)?.ok_or_else(missing),
            Self::Segments(place, names, segment) => {
                if let Some((first, name)) = names
                    .range(..=height)
                    .next_back()
                    .filter(|(first, _)| **first != segment.first)
                {
                    *segment = BlockSegment::read_named(place, *first, name)?;
                    validators.append(&mut segment.validators);
                }
                segment
                    .get(height)
                    .cloned()
                    .ok_or_else(|| segment.damage.clone().unwrap_or_else(missing))
            }
        })
    }
}
