//! Converts the entries of a state from and to protocol 2.

use super::{NO_DEPOSIT, with_deposit, without_deposit};
use crate::{
    codec,
    hash::{Address, Domain, hash},
    state::{
        UnreadableEntry, apply,
        entries::{APPROVAL_BLOCKS, Approval, KEY_BYTES_MAX, Key},
        tree::{Change, EntryRef, Op, Place, StateMemory, Tree},
    },
    transaction::Proposal,
    units::Height,
};

/// How many entries are converted before they go into the new tree.
const BATCH_ENTRIES: usize = 1 << 16;

type OwnedEntry = (Place, Vec<u8>, Vec<u8>);

/// The place and the encoding that a key had.
pub fn old_key(key: &Key) -> (Place, Vec<u8>) {
    let Key::Approvals(Proposal::Parameters(_)) = key else {
        return (key.place(), key.encode());
    };
    let (mut place, encoded) = (key.place(), without_deposit(key));
    place.0[1..].copy_from_slice(&hash(Domain::Place, &encoded).0[..31]);
    (place, encoded)
}

/// The place of the only kind of key that no longer decodes.
pub fn place_of_old_key(encoded: &[u8]) -> Option<Place> {
    match with_deposit(encoded).ok()? {
        key @ Key::Approvals(Proposal::Parameters(_)) => Some(old_key(&key).0),
        _ => None,
    }
}

/// The bytes that today's value has more at its end.
pub const fn added_bytes(key: &Key) -> &'static [u8] {
    match key {
        Key::Validators | Key::Approvals(_) => &[],
        _ => &NO_DEPOSIT,
    }
}

/// Today's tree for one of protocol 2. Its approvals count as given at `height`.
pub fn to_current(tree: &Tree, height: Height) -> Result<Tree, UnreadableEntry> {
    convert(tree, |entry| {
        let key = codec::decode(entry.key, KEY_BYTES_MAX).or_else(|_| with_deposit(entry.key));
        let key: Key = key.ok()?;
        let value = if let Key::Approvals(_) = key {
            let validators: Vec<Address> = codec::decode(entry.value, usize::MAX).ok()?;
            let last_valid = height.after(APPROVAL_BLOCKS);
            let approvals = validators.into_iter().map(|validator| Approval {
                validator,
                last_valid,
            });
            codec::encode(&Vec::from_iter(approvals))
        } else {
            [entry.value, added_bytes(&key)].concat()
        };
        Some((key.place(), key.encode(), value))
    })
}

/// The tree of protocol 2 for today's tree of a genesis, which has no approvals.
pub fn genesis_to_old(tree: &Tree) -> Result<Tree, UnreadableEntry> {
    convert(tree, |entry| {
        let value = entry
            .value
            .strip_suffix(added_bytes(&codec::decode_first(entry.key).ok()?))?;
        Some((entry.place, entry.key.to_vec(), value.to_vec()))
    })
}

fn convert(
    tree: &Tree,
    one: impl Fn(EntryRef<'_>) -> Option<OwnedEntry>,
) -> Result<Tree, UnreadableEntry> {
    let mut entries = tree
        .iter()
        .map(|entry| one(entry).ok_or(UnreadableEntry(entry.place)));
    let mut converted = Tree::default();
    loop {
        let batch: Vec<OwnedEntry> = entries
            .by_ref()
            .take(BATCH_ENTRIES)
            .collect::<Result<_, _>>()?;
        if batch.is_empty() {
            return Ok(converted);
        }
        let changes = batch.iter().map(|(place, key, value)| Change {
            place: *place,
            op: Op::Put { key, value },
        });
        converted = apply(
            converted,
            &Vec::from_iter(changes),
            StateMemory::of_process(),
        );
    }
}
