//! Turns the entries of a state into rows, and back. The rows have every byte of the entries.

use super::{
    database::{ALL, Database},
    tables::{ACCOUNTS, Field, OTHER_ENTRIES, RECORDS, SPACES, STATE, Table, TableRow, as_text},
};
use client::Result;
use ledger::{
    codec,
    hash::Address,
    state::{
        entries::{Account, KEY_BYTES_MAX, Key, Record, Space},
        places::PlaceFinder,
        tree::{Change, Op, Place, Tree},
    },
    units::{Amount, Height, Nonce, Version},
};

/// So many entries are added to the tree at once.
const BATCH_ENTRIES: usize = 10_000;

pub(super) fn row_of(key: &[u8], value: &[u8]) -> (&'static Table, TableRow) {
    let other = || {
        (
            &OTHER_ENTRIES,
            vec![Field::Bytes(key.to_vec()), Field::Bytes(value.to_vec())],
        )
    };
    typed_row(key, value).unwrap_or_else(other)
}

fn typed_row(key: &[u8], value: &[u8]) -> Option<(&'static Table, TableRow)> {
    // Empty if the text of the key is exact.
    let raw_key = |parts: &[&[u8]]| {
        let is_exact = parts.iter().all(|part| as_text(part).is_some());
        Field::Bytes(if is_exact { Vec::new() } else { key.to_vec() })
    };
    Some(match codec::decode_unchecked(key, KEY_BYTES_MAX).ok()? {
        Key::Account(address) => {
            let Account {
                balance,
                nonce,
                entries,
                deposit,
            } = codec::decode_unchecked(value, value.len()).ok()?;
            let numbers = [balance.0, nonce.0, entries, deposit.0].map(Field::Number);
            (
                &ACCOUNTS,
                [Field::hex(address)].into_iter().chain(numbers).collect(),
            )
        }
        Key::Space(name) => {
            let space: Space = codec::decode_unchecked(value, value.len()).ok()?;
            let (name, writers) = (
                name.as_bytes(),
                serde_json::json!(space.writers).to_string(),
            );
            let texts = [
                Field::lossy(name),
                raw_key(&[name]),
                Field::hex(space.owner),
                Field::Text(writers),
            ];
            (
                &SPACES,
                texts
                    .into_iter()
                    .chain([space.changes, space.deposit.0].map(Field::Number))
                    .collect(),
            )
        }
        Key::Record { space, key } => {
            let record: Record = codec::decode_unchecked(value, value.len()).ok()?;
            let mut row = vec![
                Field::lossy(space.as_bytes()),
                Field::lossy(&key),
                raw_key(&[space.as_bytes(), &key]),
            ];
            row.extend(Field::value(&record.value));
            row.extend([Field::Number(record.version.0), Field::hex(record.writer)]);
            row.extend([record.written_at.0, record.deposit.0].map(Field::Number));
            (&RECORDS, row)
        }
        _ => return None,
    })
}

/// The encoded key and value. `None` unless [`row_of`] gives exactly this row for them.
fn entry_of(table: &Table, row: &[Field]) -> Option<(Vec<u8>, Vec<u8>)> {
    let text = |field: &Field| Some(as_text(field.bytes()?)?.to_owned());
    let address = |field: &Field| const_hex::decode_to_array(field.bytes()?).ok().map(Address);
    let or_raw = |key: Key, raw: &Field| {
        Some(raw.bytes()?).map(|raw| {
            if raw.is_empty() {
                key.encode()
            } else {
                raw.to_vec()
            }
        })
    };
    let (key, value) = match row {
        [owner, balance, nonce, entries, deposit] => {
            let account = Account {
                balance: Amount(balance.number()?),
                nonce: Nonce(nonce.number()?),
                entries: entries.number()?,
                deposit: Amount(deposit.number()?),
            };
            (
                Key::Account(address(owner)?).encode(),
                codec::encode(&account),
            )
        }
        [name, raw_key, owner, writers, changes, deposit] => {
            let space = Space {
                owner: address(owner)?,
                writers: serde_json::from_slice(writers.bytes()?).ok()?,
                changes: changes.number()?,
                deposit: Amount(deposit.number()?),
            };
            (
                or_raw(Key::Space(text(name)?), raw_key)?,
                codec::encode(&space),
            )
        }
        [
            space,
            key,
            raw_key,
            value,
            raw_value,
            version,
            writer,
            written_at,
            deposit,
        ] => {
            let record = Record {
                value: value.bytes().or(raw_value.bytes())?.to_vec(),
                version: Version(version.number()?),
                writer: address(writer)?,
                written_at: Height(written_at.number()?),
                deposit: Amount(deposit.number()?),
            };
            let (space, key) = (text(space)?, key.bytes()?.to_vec());
            (
                or_raw(Key::Record { space, key }, raw_key)?,
                codec::encode(&record),
            )
        }
        [key, value] => (key.bytes()?.to_vec(), value.bytes()?.to_vec()),
        _ => return None,
    };
    let (its_table, its_row) = row_of(&key, &value);
    (its_table.name == table.name && its_row == row).then_some((key, value))
}

/// Builds the tree of the state's tables. `on_stray` gets each row that is no entry.
pub(super) fn load_tree(
    database: &mut dyn Database,
    on_stray: &mut dyn FnMut(&'static Table, TableRow),
) -> Result<Tree> {
    let (mut tree, mut places) = (Tree::default(), PlaceFinder::default());
    for table in STATE {
        let mut batch = Vec::new();
        let mut add = |batch: &mut Vec<(Place, Vec<u8>, Vec<u8>)>,
                       on_stray: &mut dyn FnMut(&'static Table, TableRow)| {
            batch.sort_by_key(|(place, ..)| *place);
            let (mut changes, mut last) = (Vec::new(), None);
            for (place, key, value) in batch.iter() {
                // Only a table that has lost its primary key has an entry twice.
                if last.replace(place) == Some(place) || tree.contains(place) {
                    on_stray(table, row_of(key, value).1);
                } else {
                    let (place, op) = (*place, Op::Put { key, value });
                    changes.push(Change { place, op });
                }
            }
            let applied = tree.apply(&changes);
            batch.clear();
            applied.map_err(|why| super::database::failure(table.name, &why))
        };
        database.scan(table, ALL, &mut |row| {
            match entry_of(table, &row)
                .and_then(|(key, value)| Some((places.of(&key)?, key, value)))
            {
                Some(entry) => batch.push(entry),
                None => on_stray(table, row),
            }
            match batch.len() < BATCH_ENTRIES {
                true => Ok(()),
                false => add(&mut batch, on_stray),
            }
        })?;
        add(&mut batch, on_stray)?;
    }
    Ok(tree)
}
