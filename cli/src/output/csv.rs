//! Prints the list in a command's JSON document as CSV.

use super::Output;
use books::spreadsheet::CsvWriter;
use serde_json::value::RawValue;
use std::{collections::BTreeMap, io};

/// The field of a document that has its list, and the fields of an item that become columns.
#[derive(Clone, Copy, Debug)]
pub struct CsvList {
    pub field: &'static str,
    pub columns: &'static [&'static str],
}

impl CsvList {
    pub(super) fn print(self, out: Output, document: &str) -> io::Result<()> {
        let fields: BTreeMap<&str, &RawValue> = serde_json::from_str(document)?;
        let field = |name| fields.get(name).map_or("null", |json| json.get());
        let items: Vec<&RawValue> = serde_json::from_str(field(self.field))?;
        out.stream(&mut |to| {
            let mut writer = CsvWriter::new(to, self.columns)?;
            items.iter().try_for_each(|item| writer.row(item))?;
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
