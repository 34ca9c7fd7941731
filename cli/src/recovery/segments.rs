//! The blocks of a backup. The object `blocks/HEIGHT` has consecutive blocks from this height on, as
//! [`Section`]s, each after its validators.

use super::{place::BackupPlace, trust::invalid_snapshot};
use crate::failure::Result;
use ledger::{block::CommittedBlock, codec::ENCODED_BYTES_MAX, store::frames, units::Height};
use node::past::KnownValidators;
use snapshot::archive::Section;
use std::collections::BTreeSet;

const BLOCKS: &str = "blocks";
const START: &str = "start";
/// A node's largest answer, after a small segment.
const SEGMENT_BYTES_MAX: usize = 2 * ENCODED_BYTES_MAX;

fn object_name(first: Height) -> String {
    format!("{BLOCKS}/{:020}", first.0)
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
    place.list(folder, |name, _| {
        found.extend(name.parse::<Height>().ok().filter(|_| name.len() == 20))
    })?;
    Ok(found)
}

/// Deletes the segments that have no block after `height`, but never the last one.
pub fn delete_up_to(place: &BackupPlace, height: Height) -> Result {
    let mut old: Vec<String> = list(place)?
        .range(..=height.next())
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
        let bytes = place
            .get_one(object_name(first), SEGMENT_BYTES_MAX)?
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
        segment.damage = Some(format!(
            "{} in {} is damaged: {why}",
            object_name(first),
            place.name()
        ));
        Ok(segment)
    }

    /// Creates or replaces the object, and returns its size in bytes.
    pub fn write(&self, place: &BackupPlace) -> Result<usize> {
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
        place
            .put(vec![(object_name(self.first), bytes)])
            .map(|()| size)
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
