//! Finds out with few requests which of many entries exist in a state.

use client::{Client, Error, Result, api, paths};
use ledger::{
    codec,
    state::{
        entries::Key,
        tree::{Place, PlaceRange, Prefix, RANGE_PROOF_BYTES_MAX, RangeProof},
    },
    transaction::Operation,
};

/// A request takes about as long as this many entries of a page.
const ENTRIES_PER_REQUEST: usize = 32;

/// The entries that rows write, each as the 64 bits of its place that follow their common prefix.
pub(super) struct Targets {
    subtree: PlaceRange,
    offset: usize,
    /// Sorted.
    pub digits: Vec<u64>,
}

/// The account that a row pays, or the record that it writes.
pub(super) fn place_of(operation: &Operation) -> Place {
    match operation.clone() {
        Operation::Transfer { to, .. } => Key::Account(to).place(),
        Operation::Put { space, key, .. } => Key::Record { space, key }.place(),
        _ => Place::default(),
    }
}

impl Targets {
    /// For the records of an import into `space`, or else for recipients.
    pub fn of_rows(space: Option<&str>) -> Self {
        match space {
            Some(space) => Self::below(Key::space_subtree(space), 8),
            None => Self::below(Key::accounts_subtree(), 1),
        }
    }

    pub fn below(prefix: Prefix, offset: usize) -> Self {
        Self {
            subtree: prefix.into(),
            offset,
            digits: Vec::new(),
        }
    }

    pub fn digits_of(&self, place: &Place) -> u64 {
        place.0[self.offset..]
            .first_chunk()
            .map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }

    /// Passes the targets that exist, and their values, to `on_entry`. Pages skip to the next target,
    /// so this takes no more requests than there are targets. Where a page has few of them, as in a
    /// large state, each is asked for alone.
    pub fn find(
        &self,
        node: &Client,
        state: &api::StateProof,
        on_entry: &mut dyn FnMut(&Place, &[u8]),
    ) -> Result {
        let wrong = |why: &dyn std::fmt::Display| {
            Error::failed("bad_answer", format!("{}: {why}", node.name()))
        };
        let (mut rest, mut is_sparse) = (self.digits.as_slice(), false);
        while let Some((first, others)) = rest.split_first() {
            let mut range = self.subtree;
            range.from.0[self.offset..][..8].copy_from_slice(&first.to_be_bytes());
            if is_sparse {
                range.to.0[self.offset..][..8].copy_from_slice(&first.to_be_bytes());
            }
            let path = format!(
                "{}?from={}&to={}",
                paths::state_entries(&state.height),
                range.from,
                range.to
            );
            let bytes = const_hex::decode(node.get::<api::StateRange>(&path)?.proof)
                .map_err(|e| wrong(&e))?;
            let proof: RangeProof =
                codec::decode(&bytes, RANGE_PROOF_BYTES_MAX).map_err(|e| wrong(&e))?;
            let page = proof
                .verify(state.state_root, range)
                .map_err(|e| wrong(&e))?;
            for entry in &page.entries {
                let digits = self.digits_of(&entry.place);
                if rest.binary_search(&digits).is_ok() {
                    on_entry(&entry.place, entry.value);
                }
            }
            let end = page.next.map(|next| self.digits_of(&next));
            let covered = others.partition_point(|digits| match is_sparse {
                true => digits == first,
                false => end.is_none_or(|end| *digits < end),
            });
            is_sparse |= covered * ENTRIES_PER_REQUEST < page.entries.len();
            rest = &others[covered..];
        }
        Ok(())
    }
}
