//! Prints the list in a command's JSON document as CSV.

use super::Output;
use books::spreadsheet::CsvWriter;
use serde_json::value::{RawValue, to_raw_value};
use std::{collections::BTreeMap, io};

/// A JSON object whose values stay as they were written, however large or deep.
type Fields<'a> = BTreeMap<&'a str, &'a RawValue>;

/// The field of a document that has its list, and the fields of an item that become columns.
#[derive(Clone, Copy, Debug)]
pub struct CsvList {
    pub field: &'static str,
    pub columns: &'static [&'static str],
}

impl CsvList {
    pub(super) fn print(self, out: Output, document: &str) -> io::Result<()> {
        let fields: Fields = serde_json::from_str(document)?;
        let field = |name| fields.get(name).map_or("null", |json| json.get());
        let items: Vec<&RawValue> = serde_json::from_str(field(self.field))?;
        out.stream(&mut |to| {
            let mut writer = CsvWriter::new(to, self.columns)?;
            for item in &items {
                match self.columns.contains(&"operations") {
                    true => decoded(item)?.map_or(Ok(()), |item| writer.row(&item))?,
                    false => writer.row(item)?,
                }
            }
            writer.finish()
        });
        // A table has no place for these.
        if field("next") != "null" {
            out.note(&format!(
                "warning: the list goes on at {}; see --help for how to get more",
                field("next")
            ));
        } else if field("complete") == "false" {
            out.note(
                "warning: the list may be incomplete; run the command without --csv to see why",
            );
        }
        if field("verified") == "false" {
            out.note("warning: the list is not verified");
        }
        Ok(())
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
