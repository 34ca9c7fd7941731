//! Reads a list of payments as a whole: its amounts, its payer, its memos, and what it ignores.

use super::{
    fingerprint::FingerprintBuilder,
    list::{AmountScale, KnownAccounts, ListReading, ListRow, ReferenceUse, RowList},
};
use crate::rows::{AmountColumn, CURRENCY_COLUMNS, Row, RowFile, RowPlace, is_named};
use client::Result;
use ledger::{
    codec,
    currency::Unit,
    hash::{Address, Hash},
    reference,
    transaction::Operation,
    units::Amount,
};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const PAYER_COLUMNS: [&str; 3] = ["from", "payer", "sender"];
/// The first of these that a row has filled is its memo, unless it is sent as a reference.
const MEMO_COLUMNS: [&str; 2] = ["memo", "reference"];
/// Each object in JSON can bring new columns.
const COLUMNS_MAX: usize = 1_000;
/// Each row with a reference takes about 100 bytes of memory, and 300 bytes of the state.
const REFERENCES_MAX: usize = 1_000_000;
/// Each name of a program takes a request.
const PROGRAMS_MAX: usize = 1_000;

const ONLY_A_MEMO: &str = "if the column does not identify a payment, as with an employee's number, give --memo-column reference; \
    if another column does, name it with --reference-column";

#[derive(Default)]
struct MemoColumn<'a> {
    name: &'a str,
    digest: Sha256,
    /// The rows that have a text here, and those whose memo it is.
    filled: u64,
    sent: u64,
}

/// What a row has besides its recipient.
struct PaymentCells {
    amount: Amount,
    memo: Option<Operation>,
    reference: Option<String>,
}

pub struct PaymentRules<'a> {
    pub known: &'a KnownAccounts,
    /// Finds the account of a program by its name.
    pub find_program: &'a dyn Fn(&str) -> Option<Address>,
    /// Whether a name that is no account may be meant as a program.
    pub suggests_program: &'a dyn Fn(&str) -> bool,
    pub payer: Address,
    /// That of the chain.
    pub unit: Option<&'a Unit>,
    /// What the user has said about the amounts.
    pub scale: Option<AmountScale>,
    /// Whether the user has said that no other cell belongs to an amount.
    pub trusts_columns: bool,
    pub memo_column: Option<&'a str>,
    pub reference_column: Option<&'a str>,
    /// Whether the chain's protocol has memos.
    pub sends_memos: bool,
    /// Can refuse a memo or a reference.
    pub check: &'a dyn Fn(&Operation) -> Result,
}

impl PaymentRules<'_> {
    /// Reads each row by itself, and only its columns `to` and `amount`.
    pub(super) fn read_as_released(&self, file: &RowFile<'_>) -> Result<RowList> {
        self.read_with(file, &[], &|_| false, &mut |row, _| {
            Ok(PaymentCells {
                amount: Amount(row.amount("amount")?),
                memo: None,
                reference: None,
            })
        })
    }

    /// A list that was begun keeps its meaning if the chain gets its unit or memos between two runs.
    pub(super) fn read(&self, file: &RowFile<'_>, begun: Option<&ListReading>) -> Result<RowList> {
        let scale = self.scale.or_else(|| begun?.scale);
        let is_in_unit = scale == Some(AmountScale::Unit);
        let unit = self
            .unit
            .filter(|_| is_in_unit || begun.is_none_or(|it| it.has_unit));
        let mut amounts = AmountColumn::of(file, "amount", unit, is_in_unit)?;
        if scale == Some(AmountScale::Raw) {
            amounts.read_raw();
        }
        if self.trusts_columns {
            amounts.trust_columns();
        }
        // The marker's hash has settled the amounts of a list that was begun.
        if begun.is_some() {
            amounts.trust_earlier_reading();
        }
        let is_only_memo = self
            .memo_column
            .is_some_and(|name| is_named(name, "reference"));
        let ignores_references = begun.map_or(is_only_memo, |it| it.ignores_references);
        let reference_column = self.reference_column.or(match begun {
            Some(begun) => begun.reference_column.as_deref(),
            None => (self.sends_memos && !is_only_memo).then_some("reference"),
        });
        let is_reference =
            |name: &str| reference_column.is_some_and(|column| is_named(name, column));
        let sends_memos = self.sends_memos && begun.is_none_or(|it| it.sends_memos);
        let names = match self.memo_column {
            Some(name) => vec![name],
            None => Vec::from_iter(MEMO_COLUMNS.into_iter().filter(|name| !is_reference(name))),
        };
        let mut memos = Vec::from_iter(names.into_iter().map(|name| MemoColumn {
            name,
            ..MemoColumn::default()
        }));
        let is_used = |name: &str| {
            let currencies = CURRENCY_COLUMNS.iter().filter(|_| unit.is_some());
            is_reference(name)
                || PAYER_COLUMNS
                    .iter()
                    .chain(currencies)
                    .any(|column| is_named(name, column))
        };
        let mut seen = BTreeMap::new();
        let mut has_references = false;
        let texts = MEMO_COLUMNS
            .into_iter()
            .chain(self.memo_column)
            .chain(reference_column);
        let texts = Vec::from_iter(texts);
        let mut list = self.read_with(file, &texts, &is_used, &mut |row, digest| {
            self.check_payer(row)?;
            let reference = if let Some(column) = reference_column {
                let text = self.reference(row, (column, begun.is_none()), &mut seen)?;
                if let Some(text) = text {
                    // With the usual hash, an earlier release would find no markers and pay again.
                    digest.update(codec::encode(text));
                }
                text
            } else {
                let text = row.text("reference").unwrap_or_default().trim();
                (1..=reference::REFERENCE_BYTES_MAX)
                    .contains(&text.len())
                    .then_some(text)
            };
            has_references |= reference.is_some();
            Ok(PaymentCells {
                amount: amounts.read(row)?,
                memo: self.memo(row, &mut memos, sends_memos)?,
                reference: reference.map(str::to_owned),
            })
        })?;
        list.warnings.extend(amounts.warnings()?);
        let checks_references = begun.is_none_or(|it| it.checks_references);
        let compares_recipients = begun.is_none_or(|it| it.compares_recipients);
        let reference_column = reference_column.filter(|_| has_references);
        list.referenced = seen.len();
        list.has_named_references = self.reference_column.is_some();
        list.references = match reference_column {
            Some(_) => ReferenceUse::Sent,
            None if !has_references || ignores_references || !self.sends_memos => {
                ReferenceUse::Absent
            }
            None if checks_references && compares_recipients => ReferenceUse::CheckedByRecipient,
            None if checks_references => ReferenceUse::Checked,
            None => ReferenceUse::Reported,
        };
        let mut columns = BTreeMap::new();
        for column in memos.into_iter().filter(|column| column.filled > 0) {
            let name = column.name.trim().to_lowercase();
            if column.sent == column.filled {
                list.ignored.retain(|other| !is_named(other, &name));
            }
            list.memo_columns
                .extend((column.sent > 0).then(|| name.clone()));
            columns.insert(name, Hash(column.digest.finalize().into()));
        }
        if !sends_memos && !columns.is_empty() {
            list.warnings.push(
                "the memos are not sent: only a list that begins under protocol 11 has them".into(),
            );
        }
        list.reading = Some(ListReading {
            has_unit: unit.is_some(),
            sends_memos,
            columns,
            checks_references,
            compares_recipients,
            reference_column: reference_column.map(str::to_owned),
            ignores_references,
            scale,
        });
        Ok(list)
    }

    /// `texts` are the columns that tell equal payments apart.
    fn read_with(
        &self,
        file: &RowFile<'_>,
        texts: &[&str],
        is_used: &dyn Fn(&str) -> bool,
        rest: &mut impl FnMut(&Row<'_>, &mut Sha256) -> Result<PaymentCells>,
    ) -> Result<RowList> {
        let (mut in_hex, mut columns) = (0, Vec::<String>::new());
        let mut programs = BTreeMap::new();
        let mut fingerprint = FingerprintBuilder::new(texts);
        let mut list = RowList::read(file, None, &mut |row, digest| {
            let (to, is_hex) = self.recipient(row, &mut programs)?;
            let PaymentCells {
                amount,
                memo,
                reference,
            } = rest(row, digest)?;
            for (at, (name, _)) in row.cells.iter().enumerate() {
                let is_known = columns
                    .get(at)
                    .into_iter()
                    .chain(&columns)
                    .any(|known| is_named(known, name));
                if !is_known && columns.len() < COLUMNS_MAX {
                    columns.push(name.trim().into());
                }
            }
            in_hex += u64::from(is_hex);
            digest.update(codec::encode(&(to, amount)));
            fingerprint.add(row, to, amount);
            Ok(ListRow {
                operation: Operation::Transfer { to, amount },
                memo,
                reference,
                is_unchecked: is_hex,
            })
        })?;
        list.fingerprint = Some(fingerprint.finish());
        columns.retain(|name| !(is_used(name) || is_named(name, "to") || is_named(name, "amount")));
        (list.in_hex, list.ignored) = (in_hex, columns);
        Ok(list)
    }

    /// Like [`KnownAccounts::address`], but also takes `program:NAME`. Anybody can deploy a program
    /// under a free name, so a bare name that is mistyped in a list must not pay it.
    fn recipient(
        &self,
        row: &Row<'_>,
        programs: &mut BTreeMap<String, Address>,
    ) -> Result<(Address, bool)> {
        self.known.address(row, "to").or_else(|unknown| {
            let text = row.filled("to")?;
            let Some(name) = text.strip_prefix("program:") else {
                if (self.suggests_program)(text) {
                    return Err(
                        unknown.help(format!("to pay the program {text}, write `program:{text}`"))
                    );
                }
                return Err(unknown);
            };
            if let Some(address) = programs.get(name) {
                return Ok((*address, false));
            }
            let address = (self.find_program)(name).ok_or(unknown)?;
            if programs.len() == PROGRAMS_MAX {
                return Err(row
                    .invalid(format_args!("a list may name {PROGRAMS_MAX} programs"))
                    .help("use their addresses"));
            }
            programs.insert(name.to_owned(), address);
            Ok((address, false))
        })
    }

    /// The reference to send with a row. `seen` has the hashes of those before it.
    fn reference<'r>(
        &self,
        row: &'r Row<'_>,
        (column, is_new): (&str, bool),
        seen: &mut BTreeMap<[u8; 32], RowPlace>,
    ) -> Result<Option<&'r str>> {
        let (text, help) = if self.reference_column.is_some() {
            (
                row.filled(column)?,
                "with --reference-column, each row needs a reference of its own",
            )
        } else {
            (row.text(column)?.trim(), ONLY_A_MEMO)
        };
        if text.is_empty() {
            return Ok(None);
        }
        if is_new && self.reference_column.is_none() && is_reformatted_number(text) {
            let why = "it looks like a number that a spreadsheet has reformatted, and would not match the original";
            return Err(row.wrong_cell(column, why).help(
                "format the column as text; if the value is right, give --reference-column reference",
            ));
        }
        let operation = reference::operation(text)
            .map_err(|why| row.wrong_cell(column, &why.to_string()).help(help))?;
        (self.check)(&operation).map_err(|error| row.invalid(error))?;
        if let Some(first) = seen.insert(Sha256::digest(text).into(), row.place) {
            return Err(row
                .wrong_cell(column, &format!("{first} has the same"))
                .help(help));
        }
        if seen.len() > REFERENCES_MAX {
            return Err(row
                .invalid(format_args!("a list may have {REFERENCES_MAX} references"))
                .help("split the file"));
        }
        Ok(Some(text))
    }

    fn check_payer(&self, row: &Row<'_>) -> Result {
        let help = "a list has one payer, which --from names: split the file, or rename the column if it means something else";
        for column in PAYER_COLUMNS {
            if !row.text(column)?.trim().is_empty()
                && self
                    .known
                    .address(row, column)
                    .map_err(|why| why.help(help))?
                    .0
                    != self.payer
            {
                return Err(row.wrong_cell(column, "it names another payer").help(help));
            }
        }
        Ok(())
    }

    fn memo(
        &self,
        row: &Row<'_>,
        columns: &mut [MemoColumn<'_>],
        sends: bool,
    ) -> Result<Option<Operation>> {
        let (mut found, help) = (None, "correct it, or rename the column to send no memos");
        for column in columns {
            let text = row
                .text(column.name)
                .or_else(|error| if sends { Err(error) } else { Ok("") })?;
            // A memo has one line, and programs differ in how they end the lines of a cell.
            let text = Vec::from_iter(text.split_whitespace()).join(" ");
            column.digest.update(codec::encode(&text));
            column.filled += u64::from(!text.is_empty());
            if sends && found.is_none() && !text.is_empty() {
                let memo = reference::memo(&text)
                    .map_err(|why| row.wrong_cell(column.name, &why.to_string()).help(help))?;
                (self.check)(&memo).map_err(|error| row.invalid(error))?;
                (found, column.sent) = (Some(memo), column.sent + 1);
            }
        }
        Ok(found)
    }
}

/// True for `1001.0` and `1.23457E+11`, and false for `2026.03` and `12E4`.
fn is_reformatted_number(text: &str) -> bool {
    let has_float_ending = text.ends_with(".0") || text.contains("E+") || text.contains("e+");
    has_float_ending && text.replace(',', ".").parse::<f64>().is_ok()
}
