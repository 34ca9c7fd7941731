//! Builds the state tree of the records that a genesis generates, group by group on all cores, so that all records are never in
//! memory beside the tree.
//!
//! 1. Compute the place of every record, and sort the record numbers by it. This takes 16 bytes a record.
//! 2. Split them by the first bits of the place into groups of about equal size. Each group is one subtree.
//! 3. Create the records of each group, build their subtree, and drop the records.
//! 4. Join the subtrees.
//!
//! The tree is the same as if the records had been inserted in any other way.
//!
//! Cost: seven hashes a record, over all cores. Memory: the tree, the record numbers, and one group for each thread.

use super::{
    encoded,
    entries::{Key, Record},
    tree::{BuildError, EntryRef, Place, Subtree, Tree},
};
use crate::{
    genesis::{Generated, GenesisError},
    hash::Address,
    parallel::prelude::*,
    units::{Amount, Height, Version},
};

/// The approximate number of records in a group. They take some megabytes.
const GROUP_RECORDS: u64 = 16 << 10;

/// The tree of all records of `generated`, written by `writer` at height 0.
pub(super) fn tree(generated: Generated, writer: Address) -> Result<Tree, GenesisError> {
    let mut numbered: Vec<(u64, u64)> = (0..generated.count)
        .into_par_iter()
        .map(|number| (sort_key(&place(&generated, number)), number))
        .collect();
    numbered.par_sort_unstable_by(Ord::cmp);
    let bits = (generated.count / GROUP_RECORDS).checked_ilog2();
    let group = |sort_key: u64| bits.map_or(0, |bits| sort_key.checked_shr(64 - bits).unwrap_or(0));
    let groups: Vec<&[(u64, u64)]> = numbered
        .chunk_by(|(a, _), (b, _)| group(*a) == group(*b))
        .collect();
    let subtrees = groups
        .into_par_iter()
        .map(|group| build_group(&generated, writer, group))
        .collect::<Result<Vec<Option<Subtree>>, BuildError>>()
        .map_err(|_| GenesisError::GeneratedTwice)?;
    drop(numbered);
    let subtrees: Vec<Subtree> = subtrees.into_iter().flatten().collect();
    Tree::join(&subtrees).map_err(|_| GenesisError::GeneratedTwice)
}

fn build_group(
    generated: &Generated,
    writer: Address,
    group: &[(u64, u64)],
) -> Result<Option<Subtree>, BuildError> {
    let mut records: Vec<(Place, Vec<u8>, Vec<u8>)> = group
        .iter()
        .map(|(_, number)| record(generated, writer, *number))
        .collect();
    // They are already in order unless two places share 64 bits.
    records.sort_unstable_by_key(|(place, ..)| *place);
    let entries = records.iter().map(|(place, key, value)| EntryRef {
        place: *place,
        key,
        value,
    });
    Ok(Tree::build(entries)?.top().cloned())
}

fn record(generated: &Generated, writer: Address, number: u64) -> (Place, Vec<u8>, Vec<u8>) {
    let name = (
        Generated::SPACE.to_owned(),
        generated.key(number).into_bytes(),
    );
    let record = Record {
        value: generated.value(number).to_vec(),
        // As if the records had been written one after the other. The change counter of the space has the version of the last
        // one.
        version: Version(number.saturating_add(1)),
        writer,
        written_at: Height::GENESIS,
        deposit: Amount(0),
    };
    encoded(&name, &record)
}

fn place(generated: &Generated, number: u64) -> Place {
    let (space, key) = (
        Generated::SPACE.to_owned(),
        generated.key(number).into_bytes(),
    );
    Key::Record { space, key }.place()
}

/// The 64 bits after those that all records of the space share. They sort like the places.
fn sort_key(place: &Place) -> u64 {
    let (_, hash) = place.0.split_at(8);
    hash.first_chunk()
        .map_or(0, |bits| u64::from_be_bytes(*bits))
}
