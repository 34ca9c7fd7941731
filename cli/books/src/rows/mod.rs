//! Reads the rows of a CSV, TSV, JSON or JSON Lines file, one at a time.
//!
//! The content says which form a file has, and its name does not matter. Nothing is guessed that
//! could change a value or lose a row: the error then names the row and the cause.

mod amount;
mod column;
mod currencies;
mod delimited;
mod encoding;
mod json;
mod other_readings;
#[cfg(test)]
mod tests;
mod totals;

pub use column::AmountColumn;
pub use currencies::CURRENCY_COLUMNS;

use client::{Error, Result};
use std::{
    borrow::Cow,
    fmt::{self, Display},
    fs::File,
    io::{BufRead, BufReader, Read, Seek},
    path::Path,
};

/// The most bytes of one row, and of a JSON object that wraps the rows.
pub const ROW_BYTES_MAX: u64 = 4 << 20;
/// The code of an error about the content of a file.
pub const INVALID_FILE_CODE: &str = "invalid_file";

/// Where a row is, as an editor or a spreadsheet counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum RowPlace {
    /// In CSV and TSV, with the header and empty lines.
    Line(u64),
    /// The number of a JSON object, from 1.
    Object(u64),
}

impl Display for RowPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Line(line) => write!(f, "line {line}"),
            Self::Object(number) => write!(f, "row {number}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cell<'a> {
    Text(Cow<'a, str>),
    /// Any JSON but a string, as it was written.
    Json(&'a str),
    /// Bytes in an encoding that is not known.
    Undecoded,
}

#[derive(Debug)]
pub struct Row<'a> {
    pub place: RowPlace,
    /// With the names of their columns.
    pub cells: Vec<(&'a str, Cell<'a>)>,
    /// Whether a comma in a number may stand before a fraction.
    may_have_decimal_comma: bool,
    /// The positions of the unquoted cells that end at a comma right before a digit.
    commas_before_digits: &'a [usize],
}

impl<'a> Row<'a> {
    /// Upper and lower case do not differ in the names of columns.
    pub fn cell(&self, column: &str) -> Option<&Cell<'a>> {
        let found = self.cells.iter().find(|(name, _)| is_named(name, column));
        found.map(|(_, cell)| cell)
    }

    /// The text of a cell, unchanged. It is empty for a JSON null, and if the row lacks the column.
    pub fn text(&self, column: &str) -> Result<&str> {
        match self.cell(column) {
            Some(Cell::Text(text)) => Ok(text),
            None | Some(Cell::Json("null")) => Ok(""),
            Some(Cell::Json(json)) => Ok(json),
            Some(Cell::Undecoded) => Err(self.undecoded(column)),
        }
    }

    /// The text of a cell without the spaces around it. It is not empty.
    pub fn filled(&self, column: &str) -> Result<&str> {
        match self.text(column)?.trim() {
            "" => Err(self.invalid(format_args!("`{column}` is empty or missing"))),
            text => Ok(text),
        }
    }

    /// A whole number, read without regard to other rows, as release `c937a96` did.
    pub fn amount(&self, column: &str) -> Result<u64> {
        amount::parse(self.filled(column)?, |found| {
            self.usual_decimal_mark(column, found)
        })
        .and_then(|decimal| decimal.as_whole())
        .map_err(|why| self.wrong_cell(column, why.text()))
    }

    /// The name and text of the next cell, if the comma before it could be part of a number.
    fn digits_after(&self, column: &str) -> Option<(&str, &str)> {
        self.commas_before_digits
            .iter()
            .find_map(|at| match self.cells.get(*at..)? {
                [(own, _), (name, Cell::Text(text)), ..] if is_named(own, column) => {
                    Some((*name, text.trim()))
                }
                _ => None,
            })
    }

    fn is_json(&self, column: &str) -> bool {
        matches!(self.cell(column), Some(Cell::Json(_)))
    }

    /// What the form of the file says about a point or a comma before three digits.
    fn usual_decimal_mark(&self, column: &str, found: char) -> Option<bool> {
        match self.is_json(column) {
            true => Some(true),
            false => (found == ',' && !self.may_have_decimal_comma).then_some(false),
        }
    }

    pub fn wrong_cell(&self, column: &str, why: &str) -> Error {
        let text = self.text(column).unwrap_or_default().trim();
        let shown = ledger::text::secrets::concealed(&text.chars().take(80).collect::<String>());
        self.invalid(format_args!("`{column}` is {shown:?}: {why}"))
    }

    pub fn invalid(&self, why: impl Display) -> Error {
        invalid(format_args!("{}: {why}", self.place))
    }

    pub(crate) fn undecoded(&self, column: &str) -> Error {
        self.invalid(format_args!("`{column}` is not text in UTF-8 or UTF-16"))
            .help("save the file as UTF-8")
    }
}

/// A file that can be read several times, also if it is standard input.
pub struct RowFile<'a> {
    file: File,
    name: String,
    columns: &'a [&'a str],
}

impl<'a> RowFile<'a> {
    /// `-` is standard input. `columns` are those that the file must have; they show where its header is.
    pub fn open(path: &Path, columns: &'a [&'a str]) -> Result<Self> {
        Ok(Self {
            file: recovery::files::input::seekable(path)?,
            name: recovery::files::input::name(path),
            columns,
        })
    }

    /// Passes each row to `on_row`.
    ///
    /// # Errors
    /// [`INVALID_FILE_CODE`], also for a file without rows. Errors of `on_row` get the file's name.
    pub fn read(&self, on_row: &mut dyn FnMut(&Row<'_>) -> Result) -> Result {
        let file = (&self.file).rewind().and_then(|()| self.file.try_clone());
        let read = file
            .map_err(invalid)
            .and_then(|file| read_from(Box::new(file), self.columns, on_row));
        read.map_err(|error| Error {
            message: format!("{}: {error}", self.name),
            ..error
        })
    }
}

fn read_from(
    file: Box<dyn Read>,
    columns: &[&str],
    on_row: &mut dyn FnMut(&Row<'_>) -> Result,
) -> Result {
    let mut text = BufReader::with_capacity(delimited::HEAD_BYTES, encoding::as_utf8(file)?);
    let head = text.fill_buf().map_err(invalid)?.trim_ascii_start();
    // A title may begin with a bracket, too.
    let is_json = match head {
        [b'[', rest @ ..] => matches!(
            rest.trim_ascii_start().first(),
            None | Some(b'{' | b'[' | b']' | b'"')
        ),
        head => head.starts_with(b"{"),
    };
    let mut has_rows = false;
    let on_row = &mut |row: &Row<'_>| {
        has_rows = true;
        on_row(row)
    };
    match is_json {
        true => json::read(text, columns, on_row)?,
        false => delimited::read(text, columns, on_row)?,
    }
    has_rows
        .then_some(())
        .ok_or_else(|| invalid("it has no rows"))
}

pub(crate) fn is_named(name: &str, column: &str) -> bool {
    let (name, column) = (name.trim(), column.trim());
    name.eq_ignore_ascii_case(column)
        || !name.is_ascii() && name.to_lowercase() == column.to_lowercase()
}

/// The first name that two columns have.
fn repeated<'a>(names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut seen = std::collections::BTreeSet::new();
    names
        .filter(|name| !name.is_empty())
        .find(|name| !seen.insert(name.trim().to_lowercase()))
}

pub(crate) fn invalid(why: impl Display) -> Error {
    Error::failed(INVALID_FILE_CODE, why.to_string())
}
