//! Recognises the rows in which a spreadsheet adds up the others.

use super::{Cell, Row, RowPlace};

/// What spreadsheets and people call such a row, in lower case.
const TOTAL_NAMES: [&str; 16] = [
    "total",
    "totals",
    "grand total",
    "subtotal",
    "sub-total",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "zwischensumme",
    "ergebnis",
    "gesamtergebnis",
    "totale",
    "totaal",
    "total général",
    "total general",
];

impl Row<'_> {
    /// The name of a total, if the row is from a spreadsheet and has one in `column` or in its first
    /// filled cell.
    pub(crate) fn total_name(&self, column: &str) -> Option<&str> {
        if !matches!(self.place, RowPlace::Line(_)) {
            return None;
        }
        let first = self.cells.iter().find_map(|(_, cell)| match cell {
            Cell::Text(text) if !text.trim().is_empty() => Some(text.trim()),
            _ => None,
        });
        let own = self.text(column).ok().map(str::trim);
        own.into_iter().chain(first).find(|text| is_total(text))
    }
}

/// True for `Total`, `TOTAL:` and `Total (3 rows)`, and false for `total:eu` and `Total Ltd`.
fn is_total(text: &str) -> bool {
    let name = text.split_once(" (").map_or(text, |(name, _)| name);
    TOTAL_NAMES.contains(&name.trim_end_matches([':', ' ']).to_lowercase().as_str())
}
