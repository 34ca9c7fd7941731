//! Formats tables for people. Text from the network is escaped, see [`visible`].

pub use ledger::text::shown::{counted, fields, grouped, short, visible};

use textwrap::{Options, WordSplitter};

/// A longer cell does not widen its column, or one large value would be padded into every row.
const COLUMN_CHARACTERS_MAX: usize = 256;

/// Formats rows under headers. Each column is as wide as its widest cell, and no cell is cut.
pub fn table(headers: &[&str], rows: &[Vec<String>]) -> String {
    let mut columns = Columns::new(headers);
    for row in rows {
        columns.fit(row);
    }
    let lines = rows.iter().map(|row| columns.line(row));
    std::iter::once(columns.line(headers))
        .chain(lines)
        .collect()
}

/// The widths of a table's columns, for rows that are not all in memory.
pub(crate) struct Columns(Vec<usize>);

impl Columns {
    pub fn new(headers: &[&str]) -> Self {
        let mut columns = Self(vec![0; headers.len()]);
        columns.fit(headers);
        columns
    }

    /// Widens the columns for a row.
    pub fn fit(&mut self, row: &[impl AsRef<str>]) {
        for (width, cell) in self.0.iter_mut().zip(row) {
            let length = visible(cell.as_ref()).chars().count();
            if length <= COLUMN_CHARACTERS_MAX {
                *width = length.max(*width);
            }
        }
    }

    /// Formats a row, with its line break.
    pub fn line(&self, row: &[impl AsRef<str>]) -> String {
        let cells = row.iter().map(|cell| visible(cell.as_ref())).zip(&self.0);
        let cells = Vec::from_iter(cells.map(|(cell, &width)| format!("{cell:width$}")));
        format!("{}\n", cells.join("  ").trim_end())
    }
}

pub fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".into(), |v| v.to_string())
}

/// Breaks a sentence at spaces, and within words that are too long.
pub(crate) fn wrap(text: &str, columns: usize) -> Vec<String> {
    // An option such as `--keep-bytes` must stay in one line.
    let options = Options::new(columns).word_splitter(WordSplitter::NoHyphenation);
    let lines = textwrap::wrap(text, options);
    lines.into_iter().map(String::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let forged = "5\r\nverified  yes\u{1b}[1A\u{7}\u{9b}\u{202e}";
        let shown = r"5\r\nverified  yes\u{1b}[1A\u{7}\u{9b}\u{202e}";
        assert_eq!(
            fields(&[("value", forged.into())]),
            format!("value  {shown}\n")
        );
        assert_eq!(
            table(&["A"], &[vec![forged.into()]]),
            format!("A\n{shown}\n")
        );
        assert_eq!(visible("Grüße, 世界"), "Grüße, 世界");
    }

    #[test]
    fn numbers_are_grouped_by_thousands() {
        let texts = [0, 7, 999, 1000, 1_234_567].map(grouped);
        assert_eq!(texts, ["0", "7", "999", "1,000", "1,234,567"]);
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [
            vec!["node0".into(), "1".into()],
            vec!["n".into(), "22".into()],
        ];
        assert_eq!(
            table(&["NODE", "X"], &rows),
            "NODE   X\nnode0  1\nn      22\n"
        );
    }
}
