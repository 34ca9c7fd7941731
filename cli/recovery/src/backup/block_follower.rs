//! Appends a chain's blocks to a backup. Each is verified as the child of the one before.

use crate::{
    fetch::blocks::{fetch_after, fetch_header_or_later, from_any_unless_pruned},
    layout::{
        gaps::BlockGap,
        segments::{self, BlockSegment},
    },
    place::BackupPlace,
    trust::{Trust, forked},
};
use client::{Client, Error, Result, first_valid_answer, light_block};
use ledger::{block::Header, light::HeaderPath, units::Height};

/// A smaller segment is written again with the next blocks, so that a quiet chain makes few objects.
const SEGMENT_BYTES_MIN: usize = 128 << 10;
pub const NEW_PLACE: &str = "keep this backup, and start another one in a new folder or prefix";

/// Where the blocks of a backup go on.
pub enum Resumed {
    NotBegun,
    Following(Box<BlockFollower>),
    /// No node has the block of this height any more.
    Behind(Height),
}

pub struct BlockFollower {
    place: BackupPlace,
    tail: BlockSegment,
    /// The last block that is stored.
    pub last: Header,
}

impl BlockFollower {
    /// Begins after a verified header.
    pub fn after(place: &BackupPlace, last: &Header) -> Self {
        let tail = BlockSegment {
            first: last.height.next(),
            ..BlockSegment::default()
        };
        Self {
            place: place.clone(),
            tail,
            last: last.clone(),
        }
    }

    /// Continues after the last intact block, if there is one and the nodes still have the next.
    pub fn resume(
        place: &BackupPlace,
        nodes: &[Client],
        trust: &Trust,
        known: &HeaderPath,
    ) -> Result<Resumed> {
        let start = segments::start(place)?.map(Height::next);
        let after_gap = BlockGap::list(place)?.pop().map(|gap| gap.to.next());
        let Some(first) = segments::list(place)?.pop_last().or(start).max(after_gap) else {
            return Ok(Resumed::NotBegun);
        };
        let tail = BlockSegment::read(place, first)?;
        let height = tail.next().previous().unwrap_or_default();
        let fetch = |at: Height| {
            let found = from_any_unless_pruned(nodes, |node| light_block(node, &at.to_string()));
            found.map_err(|failure| {
                let message = format!(
                    "cannot continue {} after its last block, {height}: {failure}",
                    place.name()
                );
                Error { message, ..failure }.help(format!(
                    "use a --node that has this block; if none has, {NEW_PLACE}"
                ))
            })
        };
        let own = tail.blocks.last().map(|own| &own.block.header);
        // The nodes' blocks may begin right after the last stored one.
        let Some(theirs) = fetch(height)?.map_or_else(|| fetch(height.next()), |b| Ok(Some(b)))?
        else {
            return Ok(Resumed::Behind(tail.next()));
        };
        trust.prove(&place.name(), &theirs, known, &mut |height| {
            fetch_header_or_later(nodes, height)
        })?;
        let theirs = theirs.header;
        let last = match own.or(known.get(&height).map(|snapshot| &snapshot.header)) {
            Some(own) if theirs.height == height.next() && theirs.parent == own.hash() => {
                own.clone()
            }
            None if theirs.height == height.next() => return Ok(Resumed::Behind(tail.next())),
            own if theirs.height == height && own.is_none_or(|own| *own == theirs) => theirs,
            _ => return Err(forked(height, &place.name(), "the node").help(NEW_PLACE)),
        };
        let place = place.clone();
        Ok(Resumed::Following(Box::new(Self { place, tail, last })))
    }

    /// Stores the next blocks, if there are any. After a failure it can be called again. The failure
    /// `pruned` says that all nodes have pruned them.
    pub fn store_more(&mut self, nodes: &[Client]) -> Result {
        let blocks = first_valid_answer(nodes, |node| {
            fetch_after(node, &self.last, &mut self.tail.validators)
        })?;
        let Some(last) = blocks.last().map(|block| block.block.header.clone()) else {
            return Ok(());
        };
        let before = self.tail.blocks.len();
        self.tail.blocks.extend(blocks);
        let written = self.tail.write(&self.place);
        let bytes = written.inspect_err(|_| self.tail.blocks.truncate(before))?;
        if bytes >= SEGMENT_BYTES_MIN {
            self.tail.first = last.height.next();
            self.tail.blocks.clear();
            self.tail
                .validators
                .retain(|hash, _| *hash == last.next_validators);
        }
        self.last = last;
        Ok(())
    }
}

/// The stored header of a height, if the place has it.
pub fn stored_header(place: &BackupPlace, height: Height) -> Result<Option<Header>> {
    let first = segments::list(place)?.range(..=height).next_back().copied();
    let segment = first
        .map(|first| BlockSegment::read(place, first))
        .transpose()?;
    Ok(segment.and_then(|segment| Some(segment.get(height)?.block.header.clone())))
}
