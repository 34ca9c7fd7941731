//! The parsed rows of a file, as operations in a temporary file, and their hash.
//!
//! The hash covers what the rows mean, and not how they were saved: neither the form of the file, of
//! an address or of a number, nor the order of the columns.

use super::{RowSet, fingerprint::Fingerprint};
use crate::rows::{Cell, Row, RowFile, RowPlace, invalid};
use client::{Error, Result};
use ledger::{
    codec,
    hash::{Address, Hash},
    keys::{PublicKey, SecretKey},
    store::frames,
    text::{Identity, IdentityError},
    transaction::{Operation, TRANSACTION_BYTES_MAX},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, BufReader, BufWriter},
    path::Path,
};

/// Checking so many rows takes 800 MB of memory.
const ROWS_MAX: usize = 100_000_000;

/// How a list was read when it was begun. Its marker has this, unless release `c937a96` wrote it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListReading {
    /// Whether the chain had its unit.
    pub has_unit: bool,
    /// Whether its protocol had memos.
    pub sends_memos: bool,
    /// The hash of each column of memos or references. One that is added later contradicts nothing.
    pub columns: BTreeMap<String, Hash>,
    /// Whether a row fails if its reference was applied. Release `672a7a2` paid such rows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub checks_references: bool,
    /// Whether such a row is paid if the reference went to another recipient. Release `82478d4`
    /// failed it, and advised paying it by itself, so its lists must not pay it later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub compares_recipients: bool,
    /// The column whose texts are sent as references.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference_column: Option<String>,
    /// Whether the user has said that the column `reference` has only memos.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_references: bool,
    /// What the user has said about the amounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale: Option<AmountScale>,
}

/// What the numbers in a list mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AmountScale {
    /// They are in the chain's unit.
    Unit,
    /// They are the integers that the ledger stores.
    Raw,
}

/// What a list does with the references of its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReferenceUse {
    Absent,
    /// An earlier release has begun the list, so an applied reference only gives a warning.
    Reported,
    /// A row fails if its reference is applied.
    Checked,
    /// The same, unless the transaction with that reference has paid only other accounts.
    CheckedByRecipient,
    /// Each row with a reference is a transaction of its own, which records it.
    Sent,
}

pub struct RowList {
    file: File,
    count: usize,
    pub(super) hash: Hash,
    /// The space of an import.
    pub(super) space: Option<String>,
    /// How many addresses are in hex, which has no checksum.
    pub(super) in_hex: u64,
    pub(super) reading: Option<ListReading>,
    pub(super) references: ReferenceUse,
    /// How many rows record a reference, and so need no marker.
    pub(super) referenced: usize,
    /// Whether the user has named the column of references, and so vouches for what it means.
    pub(super) has_named_references: bool,
    /// `None` for an import.
    pub(super) fingerprint: Option<Fingerprint>,
    /// Why the list must not be begun. An earlier release may have begun it all the same.
    pub(super) objection: Option<Error>,
    /// The columns that have no effect.
    pub(super) ignored: Vec<String>,
    pub(super) memo_columns: Vec<String>,
    pub(super) warnings: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ListRow {
    pub operation: Operation,
    pub memo: Option<Operation>,
    pub reference: Option<String>,
    /// Whether the recipient is in hex that none of the user's keys and names confirms.
    pub is_unchecked: bool,
}

impl ListRow {
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        std::iter::once(&self.operation).chain(&self.memo)
    }
}

/// The accounts that a file can name, and whose keys it must not have.
#[derive(Default)]
pub struct KnownAccounts {
    by_name: BTreeMap<String, Address>,
    addresses: BTreeSet<Address>,
    seeds: BTreeSet<[u8; 32]>,
}

impl KnownAccounts {
    pub fn new(by_name: BTreeMap<String, Address>, keys: &[SecretKey]) -> Self {
        let owners = keys.iter().map(SecretKey::address);
        Self {
            addresses: by_name.values().copied().chain(owners).collect(),
            seeds: keys.iter().filter_map(SecretKey::try_seed).collect(),
            by_name,
        }
    }

    /// The account in a cell, and whether it is in hex that nothing confirms.
    pub fn address(&self, row: &Row<'_>, column: &str) -> Result<(Address, bool)> {
        let text = row.filled(column)?;
        let why = match Identity::parse(text) {
            Ok(Identity::Address(bytes)) => return Ok((Address(bytes), false)),
            Ok(Identity::Bare(bytes)) if self.seeds.contains(&bytes) => {
                return Err(row.invalid(format_args!(
                    "`{column}` is a secret key, and would become public"
                )));
            }
            Ok(Identity::Bare(bytes)) if !self.addresses.contains(&PublicKey(bytes).address()) => {
                return Ok((Address(bytes), !self.addresses.contains(&Address(bytes))));
            }
            Ok(_) => IdentityError::IsPublicKey.to_string(),
            Err(why @ IdentityError::Checksum) => why.to_string(),
            Err(_) => match self.by_name.get(text) {
                Some(address) => return Ok((*address, false)),
                None => "it is neither an address nor the name of an account".to_owned(),
            },
        };
        Err(row.wrong_cell(column, &why))
    }
}

impl RowList {
    /// Reads records. Each value is the cell of `value_column`, or else the row as a JSON object.
    /// `check` can refuse a key or a value. Without `keeps_totals`, a new list may have no row of totals.
    pub fn records(
        path: &Path,
        space: &str,
        (key_column, value_column): (&str, Option<&str>),
        keeps_totals: bool,
        check: &dyn Fn(&Operation) -> Result,
    ) -> Result<Self> {
        let columns = Vec::from_iter(std::iter::once(key_column).chain(value_column));
        let mut objection = None;
        let list = Self::read(
            &RowFile::open(path, &columns)?,
            Some(space),
            &mut |row, digest| {
                let key = row.filled(key_column)?;
                if key != row.text(key_column)? {
                    return Err(row
                        .invalid(format_args!("the key {key:?} has spaces around it"))
                        .help("remove them"));
                }
                if let Some(name) = row.total_name(key_column).filter(|_| !keeps_totals) {
                    objection.get_or_insert_with(|| {
                        let (file, place) = (recovery::files::input::name(path), row.place);
                        invalid(format_args!(
                            "{file}: {place}: {name:?} looks like a row of totals, not a record"
                        ))
                        .help("delete the line, or give --keep-totals if it is a record")
                    });
                }
                digest.update(codec::encode(key));
                let value = match value_column {
                    Some(column) if row.cell(column).is_none() => {
                        return Err(row.invalid(format_args!("`{column}` is missing")));
                    }
                    Some(column) => {
                        digest.update(codec::encode(&comparable(row.text(column)?)));
                        row.text(column)?.to_owned()
                    }
                    None => as_object(row, digest)?,
                };
                let operation = Operation::Put {
                    space: space.to_owned(),
                    key: key.into(),
                    value: value.into_bytes(),
                    expected: None,
                };
                check(&operation).map_err(|error| row.invalid(error))?;
                Ok(ListRow {
                    operation,
                    memo: None,
                    reference: None,
                    is_unchecked: false,
                })
            },
        )?;
        Ok(Self { objection, ..list })
    }

    pub(super) fn read(
        source: &RowFile<'_>,
        space: Option<&str>,
        parse: &mut dyn FnMut(&Row<'_>, &mut Sha256) -> Result<ListRow>,
    ) -> Result<Self> {
        let (file, mut count) = (tempfile::tempfile().map_err(spool_error)?, 0);
        let mut digest = Sha256::new_with_prefix(codec::encode(&space));
        let mut spool = BufWriter::new(&file);
        source.read(&mut |row| {
            count += 1;
            if count > ROWS_MAX {
                return Err(row.invalid(format_args!("a list may have {ROWS_MAX} rows")));
            }
            let written = frames::write(&mut spool, &(row.place, parse(row, &mut digest)?));
            written.map(drop).map_err(spool_error)
        })?;
        spool
            .into_inner()
            .map_err(|e| spool_error(e.into_error()))?;
        Ok(Self {
            file,
            count,
            hash: Hash(digest.finalize().into()),
            space: space.map(str::to_owned),
            in_hex: 0,
            reading: None,
            references: ReferenceUse::Absent,
            referenced: 0,
            has_named_references: false,
            fingerprint: None,
            objection: None,
            ignored: Vec::new(),
            memo_columns: Vec::new(),
            warnings: Vec::new(),
        })
    }

    pub(super) const fn len(&self) -> usize {
        self.count
    }

    /// The rows of a group that record a reference. The group's marker has the others.
    pub(super) fn referenced_in(&self, group: &[ListRow]) -> RowSet {
        if self.references != ReferenceUse::Sent {
            return 0;
        }
        let rows = group
            .iter()
            .enumerate()
            .filter(|(_, row)| row.reference.is_some());
        rows.fold(0, |all, (at, _)| all | 1 << at)
    }

    pub(super) fn rows(&self) -> Result<impl Iterator<Item = Result<(RowPlace, ListRow)>> + use<>> {
        let mut file = BufReader::new(SpoolReader(self.file.try_clone().map_err(spool_error)?, 0));
        Ok((0..self.count).map(move |_| frames::read(&mut file).map_err(spool_error)))
    }
}

/// Reads from an offset of its own, since the clones of a file share theirs.
struct SpoolReader(File, u64);

impl io::Read for SpoolReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = std::os::unix::fs::FileExt::read_at(&self.0, buffer, self.1)?;
        self.1 += count as u64;
        Ok(count)
    }
}

/// The cells of CSV become strings, and those of JSON keep their types.
fn as_object(row: &Row<'_>, digest: &mut Sha256) -> Result<String> {
    let (mut fields, mut filled) = (Vec::new(), BTreeMap::new());
    for (name, cell) in &row.cells {
        let (json, text) = match cell {
            Cell::Undecoded => return Err(row.undecoded(name)),
            _ if name.contains(char::REPLACEMENT_CHARACTER) => return Err(row.undecoded(name)),
            Cell::Text(text) => (serde_json::Value::from(&**text).to_string(), &**text),
            Cell::Json("null") => ("null".to_owned(), ""),
            Cell::Json(json) => ((*json).to_owned(), *json),
        };
        match (name.is_empty(), text.is_empty()) {
            (true, true) => continue,
            (true, false) => return Err(row.invalid("a value is in a column without a name")),
            (false, true) => {}
            (false, false) => drop(filled.insert(name.to_lowercase(), comparable(text))),
        }
        fields.push(format!("{}:{json}", serde_json::Value::from(*name)));
    }
    digest.update(codec::encode(&filled));
    Ok(format!("{{{}}}", fields.join(",")))
}

/// JSON in a cell is the same in any layout.
fn comparable(text: &str) -> String {
    // A longer cell fits into no transaction, and could take a hundred times its size as a tree.
    let nested = (text.starts_with(['{', '[']) && text.len() <= TRANSACTION_BYTES_MAX)
        .then(|| serde_json::from_str::<serde_json::Value>(text).ok());
    nested
        .flatten()
        .map_or_else(|| text.to_owned(), |json| json.to_string())
}

#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn spool_error(error: io::Error) -> Error {
    recovery::error::io_error("cannot hold the rows in", &std::env::temp_dir(), &error)
        .help("set TMPDIR to a folder with more room")
}
