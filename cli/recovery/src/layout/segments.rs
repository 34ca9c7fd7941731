//! The blocks of a backup. The object `blocks/HEIGHT` has consecutive blocks from this height on, as
//! [`Section`]s, each after its validators. `older/FROM-TO` has the same for blocks that were added
//! later, from before the backup's start or from its gaps.

use crate::{place::BackupPlace, trust::invalid_snapshot};
use client::Result;
use ledger::{
    block::CommittedBlock, codec::ENCODED_BYTES_MAX, heights::Heights, store::frames, units::Height,
};
use node_folder::past::KnownValidators;
use serde::{Deserialize, Serialize};
use snapshot::archive::Section;
use std::{collections::BTreeSet, ops::RangeInclusive};

const BLOCKS: &str = "blocks";
const START: &str = "start";
const OLDER: &str = "older";
const OLDER_RECORD: &str = "older/record";
/// Outside the folder, so that it is not deleted together with the blocks that it lists.
const OLDER_RECORD_COPY: &str = "older-record";
/// A node's largest answer, after a small segment.
const SEGMENT_BYTES_MAX: usize = 2 * ENCODED_BYTES_MAX;

pub fn object_name(first: Height) -> String {
    format!("{BLOCKS}/{:020}", first.0)
}

pub fn older_name(heights: &RangeInclusive<Height>) -> String {
    format!("{OLDER}/{:020}-{:020}", heights.start().0, heights.end().0)
}

/// The heights of each segment of older blocks, lowest first.
pub fn list_older(place: &BackupPlace) -> Result<Heights> {
    let parse = |name: &str| {
        let (from, to) = name.split_once('-')?;
        let range = Height(from.parse().ok().filter(|from| *from > 0)?)..=to.parse().ok()?;
        (!range.is_empty() && older_name(&range) == format!("{OLDER}/{name}")).then_some(range)
    };
    let mut found = Heights::new();
    place.list(OLDER, &mut |name, _| found.extend(parse(name)))?;
    found.sort_by_key(|range| *range.start());
    Ok(found)
}

/// What a backup knows about its older blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OlderRecord {
    /// These were stored, so that their loss shows.
    pub stored: Heights,
    /// A node has these, and the backup does not have them yet.
    pub wanted: Heights,
    /// The heights at which a replaced chain had other blocks.
    pub undone: Heights,
}

impl OlderRecord {
    pub fn write(&self, place: &BackupPlace) -> Result {
        let mut bytes = Vec::new();
        frames::write(&mut bytes, self).map_err(|e| invalid_snapshot(OLDER_RECORD, &e))?;
        let names = [OLDER_RECORD, OLDER_RECORD_COPY];
        place.put(names.map(|name| (name.into(), bytes.clone())).into())
    }
}

/// The intact ones of the two objects that contain a backup's [`OlderRecord`].
#[derive(Debug)]
pub struct OlderRecordCopies {
    pub original: Option<OlderRecord>,
    /// Releases up to 0.1.7 neither write nor update it.
    pub copy: Option<OlderRecord>,
    pub damage: Option<String>,
}

impl OlderRecordCopies {
    pub fn read(place: &BackupPlace) -> Result<Self> {
        let mut damage = None;
        let mut read = |name: &str| -> Result<Option<OlderRecord>> {
            let bytes = place.get_one(name.into(), ENCODED_BYTES_MAX)?;
            match bytes.map(|bytes| frames::read(&mut &bytes[..])).transpose() {
                Ok(record) => Ok(record),
                Err(why) => {
                    damage = Some(format!("{name} in {} is damaged: {why}", place.name()));
                    Ok(None)
                }
            }
        };
        Ok(Self {
            original: read(OLDER_RECORD)?,
            copy: read(OLDER_RECORD_COPY)?,
            damage,
        })
    }

    /// The newest record. A backup that has never had older blocks has an empty one.
    pub fn into_record(self) -> OlderRecord {
        self.original.or(self.copy).unwrap_or_default()
    }
}

/// Whether the folder `older/` exists. A backup creates it only to put a file there, and never
/// deletes the record. A bucket has no folders.
pub fn has_older_folder(place: &BackupPlace) -> bool {
    matches!(place, BackupPlace::Folder(root) if root.join(OLDER).is_dir())
}

/// Records that all blocks after this height are stored from now on, so that their loss shows.
pub fn mark_start(place: &BackupPlace, height: Height) -> Result {
    place.put(vec![(format!("{START}/{:020}", height.0), Vec::new())])
}

/// The height of [`mark_start`]. `None` if the place has only exports.
pub fn start(place: &BackupPlace) -> Result<Option<Height>> {
    Ok(heights_in(place, START)?.pop_first())
}

/// The first heights of all segments.
pub fn list(place: &BackupPlace) -> Result<BTreeSet<Height>> {
    heights_in(place, BLOCKS)
}

fn heights_in(place: &BackupPlace, folder: &str) -> Result<BTreeSet<Height>> {
    let mut found = BTreeSet::new();
    place.list(folder, &mut |name, _| {
        found.extend(name.parse::<Height>().ok().filter(|_| name.len() == 20))
    })?;
    Ok(found)
}

/// The lowest block that retention keeps, given the oldest snapshot. It deletes no block while the
/// backup still has the snapshot that it began with.
pub fn first_kept(place: &BackupPlace, oldest: Height) -> Result<Height> {
    Ok(match start(place)? {
        Some(start) if start < oldest => oldest.next(),
        _ => Height(1),
    })
}

/// Deletes the segments that have no block from [`first_kept`] on, but never the last one.
pub fn delete_up_to(place: &BackupPlace, oldest: Height) -> Result {
    let first = first_kept(place, oldest)?;
    let mut older = list_older(place)?;
    older.retain(|range| *range.end() < first);
    place.delete(&Vec::from_iter(older.iter().map(older_name)))?;
    let mut old: Vec<String> = list(place)?
        .range(..=first)
        .copied()
        .map(object_name)
        .collect();
    old.pop();
    place.delete(&old)
}

/// The content of one object. Only its checksums are verified.
#[derive(Debug, Default)]
pub struct BlockSegment {
    pub first: Height,
    /// The blocks up to the first damage.
    pub blocks: Vec<CommittedBlock>,
    pub validators: KnownValidators,
    pub damage: Option<String>,
}

impl BlockSegment {
    pub fn read(place: &BackupPlace, first: Height) -> Result<Self> {
        Self::read_named(place, first, &object_name(first))
    }

    pub fn read_older(place: &BackupPlace, heights: &RangeInclusive<Height>) -> Result<Self> {
        Self::read_named(place, *heights.start(), &older_name(heights))
    }

    pub fn read_named(place: &BackupPlace, first: Height, name: &str) -> Result<Self> {
        let bytes = place
            .get_one(name.to_owned(), SEGMENT_BYTES_MAX)?
            .unwrap_or_default();
        let (mut rest, mut segment) = (
            &bytes[..],
            Self {
                first,
                ..Self::default()
            },
        );
        let why = loop {
            match frames::read(&mut rest) {
                Ok(Section::End) if rest.is_empty() => return Ok(segment),
                Ok(Section::Validators(set)) => drop(segment.validators.insert(set.hash(), set)),
                Ok(Section::Block(block)) if block.block.header.height == segment.next() => {
                    segment.blocks.push(*block)
                }
                Ok(_) => break "it has an unexpected section".to_owned(),
                Err(error) => break error.to_string(),
            }
        };
        segment.damage = Some(format!("{name} in {} is damaged: {why}", place.name()));
        Ok(segment)
    }

    /// Creates or replaces the object, and returns its size in bytes.
    pub fn write(&self, place: &BackupPlace) -> Result<usize> {
        self.write_named(place, object_name(self.first))
    }

    pub fn write_older(&self, place: &BackupPlace) -> Result {
        let heights = self.first..=self.next().previous().unwrap_or_default();
        self.write_named(place, older_name(&heights)).map(drop)
    }

    fn write_named(&self, place: &BackupPlace, name: String) -> Result<usize> {
        let (mut bytes, mut unwritten) = (Vec::new(), self.validators.clone());
        let sections = self.blocks.iter().flat_map(|block| {
            let set = unwritten
                .remove(&block.block.header.validators)
                .map(Section::Validators);
            set.into_iter()
                .chain([Section::Block(Box::new(block.clone()))])
        });
        for section in sections.chain([Section::End]) {
            frames::write(&mut bytes, &section).map_err(|e| invalid_snapshot("a block", &e))?;
        }
        let size = bytes.len();
        place.put(vec![(name, bytes)]).map(|()| size)
    }

    /// The height after the last block.
    pub fn next(&self) -> Height {
        self.first.after(self.blocks.len() as u64)
    }

    pub fn get(&self, height: Height) -> Option<&CommittedBlock> {
        self.blocks
            .get(usize::try_from(height.0.checked_sub(self.first.0)?).ok()?)
    }
}
