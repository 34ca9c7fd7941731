//! Builds the state tree of the records that a genesis generates, group by group on all cores, so that all records are never in
//! memory beside the tree.
//!
//! 1. Compute the place of every record, and sort the record numbers by it. This takes 16 bytes a record, so many records
//!    are first divided into rounds by their places, which takes one.
//! 2. Split them by the first bits of the place into groups of about equal size. Each group is one subtree.
//! 3. Create the records of each group, build their subtree, and drop the records.
//! 4. Join the subtrees.
//!
//! The tree is the same as if the records had been inserted in any other way.
//!
//! Cost: seven hashes a record, over all cores. Memory: the tree or its budget, the record numbers of a round, and one group for each thread.

use super::{
    encoded,
    entries::{Key, Record},
    tree::{BuildError, ENTRY_OVERHEAD_BYTES, EntryRef, Place, StateMemory, Subtree, Totals, Tree},
};
use crate::{
    genesis::{Generated, GenesisError},
    hash::Address,
    parallel::prelude::*,
    units::{Amount, Height, Version},
};

/// The approximate number of records in a group. They take some megabytes.
const GROUP_RECORDS: u64 = 16 << 10;
/// The approximate number of records in a round.
const ROUND_RECORDS: u64 = 2 << 20;

/// The tree of all records of `generated`, written by `writer` at height 0.
pub(super) fn tree(generated: Generated, writer: Address) -> Result<Tree, GenesisError> {
    in_rounds(generated, writer, ROUND_RECORDS)
}

fn in_rounds(
    generated: Generated,
    writer: Address,
    round_records: u64,
) -> Result<Tree, GenesisError> {
    let key_of = |number: u64| sort_key(&place(&generated, number));
    let bits_for = |records: u64| (generated.count / records).checked_ilog2().unwrap_or(0);
    let leading = |sort_key: u64, bits: u32| sort_key.checked_shr(64 - bits).unwrap_or(0);
    let round_bits = bits_for(round_records).min(u8::BITS);
    let round_of = |number: u64| match round_bits {
        0 => 0,
        bits => leading(key_of(number), bits).to_le_bytes()[0],
    };
    let rounds: Vec<u8> = (0..generated.count).into_par_iter().map(round_of).collect();
    let (group_bits, memory) = (bits_for(GROUP_RECORDS), memory_for(&generated, writer));
    let mut subtrees = Vec::new();
    for round in (0..=u8::MAX).take(1 << round_bits) {
        let numbers = (0..).zip(&rounds).filter(|(_, its)| **its == round);
        let numbers: Vec<u64> = numbers.map(|(number, _)| number).collect();
        let numbered = numbers.into_par_iter().map(|n| (key_of(n), n));
        let mut numbered: Vec<(u64, u64)> = numbered.collect();
        numbered.par_sort_unstable_by(Ord::cmp);
        let groups: Vec<&[(u64, u64)]> = numbered
            .chunk_by(|(a, _), (b, _)| leading(*a, group_bits) == leading(*b, group_bits))
            .collect();
        let keep = |subtree: Subtree| memory.map(|m| m.within(&subtree)).unwrap_or(subtree);
        let built = groups
            .into_par_iter()
            .map(|group| Ok(build_group(&generated, writer, group)?.map(keep)))
            .collect::<Result<Vec<Option<Subtree>>, BuildError>>()
            .map_err(|_| GenesisError::GeneratedTwice)?;
        subtrees.extend(built.into_iter().flatten());
    }
    Tree::join(&subtrees).map_err(|_| GenesisError::GeneratedTwice)
}

/// The budget, if the records do not fit into it. They all have about the same size.
fn memory_for(generated: &Generated, writer: Address) -> Option<&'static StateMemory> {
    let (_, key, value) = record(generated, writer, 0);
    let bytes = (key.len() + value.len()) as u64 + ENTRY_OVERHEAD_BYTES;
    StateMemory::needed_for(Totals {
        entries: generated.count,
        bytes: generated.count.saturating_mul(bytes),
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_do_not_change_the_tree() {
        let (generated, writer) = (
            Generated {
                count: 700,
                seed: 3,
            },
            Address([1; 32]),
        );
        let root = |records| in_rounds(generated, writer, records).unwrap().root();
        assert_eq!([root(1), root(100)], [root(ROUND_RECORDS); 2]);
    }
}
