//! Prints the list in a command's JSON document as CSV.

use super::Output;
use books::spreadsheet::CsvWriter;
use serde_json::value::{RawValue, to_raw_value};
use std::{collections::BTreeMap, io};

/// A JSON object whose values stay as they were written, however large or deep.
type Fields<'a> = BTreeMap<&'a str, &'a RawValue>;

type WriteRows<'a> = dyn FnMut(&mut CsvWriter<'static, &mut dyn io::Write>) -> io::Result<()> + 'a;

/// The field of a document that has its list, and the fields of an item that become columns.
#[derive(Clone, Copy, Debug)]
pub struct CsvList {
    pub field: &'static str,
    pub columns: &'static [&'static str],
    pub has_bom: bool,
}

impl CsvList {
    pub fn writer<W: io::Write>(self, mut to: W) -> io::Result<CsvWriter<'static, W>> {
        if self.has_bom {
            write!(to, "\u{feff}")?;
        }
        CsvWriter::new(to, self.columns)
    }

    pub(super) fn print(self, out: Output, document: &str) -> io::Result<()> {
        let fields: Fields = serde_json::from_str(document)?;
        let field = |name| fields.get(name).map_or("null", |json| json.get());
        let items: Vec<&RawValue> = serde_json::from_str(field(self.field))?;
        self.print_rows(out, field("verified") != "false", &mut |writer| {
            for item in &items {
                match self.columns.contains(&"operations") {
                    true => decoded(item)?.map_or(Ok(()), |item| writer.row(&item))?,
                    false if self.field == "lines" => {
                        writer.row(&statement_line(item, &fields)?)?
                    }
                    false => writer.json_row(item.get())?,
                }
            }
            Ok(())
        });
        Ok(())
    }

    /// Prints the header, and the rows that `write` writes.
    pub(crate) fn print_rows(self, out: Output, verified: bool, write: &mut WriteRows<'_>) {
        out.stream(&mut |to| {
            let mut writer = self.writer(to)?;
            write(&mut writer)?;
            writer.finish()
        });
        // A table has no place for this.
        if !verified {
            out.note("warning: the list is not verified");
        }
    }
}

/// A transaction with each action in the place of the operation that encodes it. `None` for a page
/// of receipts, which only repeats what other transactions did.
fn decoded(transaction: &RawValue) -> io::Result<Option<Box<RawValue>>> {
    let mut fields: Fields = serde_json::from_str(transaction.get())?;
    let list = |name| fields.get(name).map_or("[]", |json| json.get());
    if fields
        .get("role")
        .is_some_and(|role| role.get() == r#""receipts""#)
    {
        return Ok(None);
    }
    let mut operations: Vec<Fields> = serde_json::from_str(list("operations"))?;
    for mut action in serde_json::from_str::<Vec<Fields>>(list("actions"))? {
        let position = action
            .remove("operation")
            .and_then(|json| json.get().parse::<usize>().ok());
        if let Some(operation) = position.and_then(|position| operations.get_mut(position)) {
            *operation = action;
        }
    }
    let operations = to_raw_value(&operations)?;
    fields.insert("operations", &operations);
    Ok(Some(to_raw_value(&fields)?))
}

/// A line with what its statement says for all of them, and with its amounts in the chain's unit.
fn statement_line(
    line: &RawValue,
    statement: &Fields<'_>,
) -> io::Result<BTreeMap<String, Box<RawValue>>> {
    let mut line: BTreeMap<String, Box<RawValue>> = serde_json::from_str(line.get())?;
    line.extend(
        statement
            .get("closed")
            .map(|&closed| ("closed".into(), closed.to_owned())),
    );
    if let Some(unit) = statement.get("unit") {
        let unit: ledger::currency::Unit = serde_json::from_str(unit.get())?;
        line.insert("unit".into(), to_raw_value(unit.symbol())?);
        for name in ["change", "balance"] {
            if let Some(amount) = line.get(name).and_then(|json| json.get().parse().ok()) {
                line.insert(
                    format!("{name}_in_unit"),
                    RawValue::from_string(unit.decimal(amount))?,
                );
            }
        }
    }
    Ok(line)
}
