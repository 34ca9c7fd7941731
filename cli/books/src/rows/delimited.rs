//! Reads CSV and TSV. The header is the first line that has the wanted columns, and shows which
//! character separates them.

use super::{Cell, ROW_BYTES_MAX, Row, RowPlace, invalid, is_named, repeated};
use client::Result;
use csv::ByteRecord;
use std::io::{BufRead, Read};

/// The header must be within so many bytes and lines.
pub(super) const HEAD_BYTES: usize = 64 << 10;
const TITLE_LINES_MAX: usize = 50;
const DELIMITERS: [u8; 4] = *b",;\t|";

pub(super) fn read(
    mut text: impl BufRead,
    columns: &[&str],
    on_row: &mut dyn FnMut(&Row<'_>) -> Result,
) -> Result {
    let head = text.fill_buf().map_err(invalid)?;
    let found = DELIMITERS.iter().rev().filter_map(|delimiter| {
        let mut lines = Lines::new(head, *delimiter);
        Some((find_header(&mut lines, columns).ok()??.0.len(), *delimiter))
    });
    let Some((_, delimiter)) = found.max_by_key(|(count, _)| *count) else {
        return Err(no_header(head, columns));
    };
    let mut lines = Lines::new(text, delimiter);
    let (names, titles) =
        find_header(&mut lines, columns)?.ok_or_else(|| invalid("it has no header"))?;
    if let Some(name) = repeated(names.iter().map(String::as_str)) {
        return Err(invalid(format_args!("two columns are called `{name}`")));
    }
    let wanted = |at: &usize| columns.iter().any(|column| is_named(&names[*at], column));
    let wanted = Vec::from_iter((0..names.len()).filter(wanted));
    let may_be_row =
        |filled: &[usize]| filled.len() >= 2 && wanted.iter().all(|at| filled.contains(at));
    // A comma too many moves an empty cell past the end, unless the last column is always filled.
    let cells_max = match wanted.contains(&(names.len() - 1)) {
        true => usize::MAX,
        false => lines.cells.len(),
    };
    if let Some((line, _)) = titles.iter().find(|(_, filled)| may_be_row(filled)) {
        let why = format_args!("line {line} may be a row, but is above the header");
        return Err(invalid(why).help("move the header to the top, or delete that line"));
    }
    // If the header has a space after each separator, that belongs to the separator.
    let mut others = lines.cells.iter().skip(1).take(names.len() - 1);
    lines.skips_space = names.len() > 1 && others.all(|name| name.starts_with(b" "));
    while let Some(line) = lines.next()? {
        let cell = |bytes| {
            std::str::from_utf8(bytes).map_or(Cell::Undecoded, |text| Cell::Text(text.into()))
        };
        let row = Row {
            place: RowPlace::Line(line),
            cells: names
                .iter()
                .map(String::as_str)
                .zip(lines.cells.iter().map(cell))
                .collect(),
            may_have_decimal_comma: delimiter != b',',
            commas_before_digits: &lines.commas_before_digits,
        };
        // Spreadsheets leave out empty cells at the end. A line without a separator is a footer.
        let is_footer = lines.cells.len() == 1 && names.len() > 1;
        if is_footer
            || lines.cells.len() > cells_max
            || lines.cells.iter().skip(names.len()).any(is_filled)
        {
            let why = format_args!(
                "the header has {1} cells, and this line has {0}",
                lines.cells.len(),
                names.len()
            );
            return Err(row
                .invalid(why)
                .help("delete the line if it is no row; put a value in double quotes if it contains the separator"));
        }
        on_row(&row)?;
    }
    Ok(())
}

fn is_filled(cell: &[u8]) -> bool {
    !cell.trim_ascii().is_empty()
}

/// The names of the columns. Also the lines above them, each with the positions of its filled cells.
type Header = (Vec<String>, Vec<(u64, Vec<usize>)>);

fn find_header(lines: &mut Lines<impl BufRead>, columns: &[&str]) -> Result<Option<Header>> {
    let mut titles = Vec::new();
    while titles.len() < TITLE_LINES_MAX
        && let Some(line) = lines.next()?
    {
        let name = |cell| String::from_utf8_lossy(cell).trim().to_owned();
        let mut names: Vec<String> = lines.cells.iter().map(name).collect();
        if columns
            .iter()
            .all(|column| names.iter().any(|name| is_named(name, column)))
        {
            while names.pop_if(|name| name.is_empty()).is_some() {}
            return Ok(Some((names, titles)));
        }
        let filled = (0..names.len()).filter(|at| !names[*at].is_empty());
        titles.push((line, filled.collect()));
    }
    Ok(None)
}

fn no_header(head: &[u8], columns: &[&str]) -> client::Error {
    if !is_filled(head) {
        return invalid("it has no rows");
    }
    if head.windows(2).any(|pair| pair == b"{\"") {
        return invalid("it has text before its JSON")
            .help("delete the text before the first bracket");
    }
    let wanted: Vec<String> = columns.iter().map(|name| format!("`{name}`")).collect();
    invalid(format_args!(
        "it has no header with {}",
        wanted.join(" and ")
    ))
    .help(format!(
        "name the columns in a line at the top, such as {}",
        columns.join(",")
    ))
}

/// Splits a text into records, and leaves out the empty ones.
///
/// The reader of the crate `csv` accepts any use of quotes, so one stray quote would swallow the rows
/// after it without an error.
struct Lines<R> {
    text: R,
    delimiter: u8,
    /// The number of lines that were read.
    count: u64,
    skips_space: bool,
    cells: ByteRecord,
    commas_before_digits: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Within {
    Start,
    Plain,
    Quotes,
    AfterQuote,
}

impl<R: BufRead> Lines<R> {
    fn new(text: R, delimiter: u8) -> Self {
        Self {
            text,
            delimiter,
            count: 0,
            skips_space: false,
            cells: ByteRecord::new(),
            commas_before_digits: Vec::new(),
        }
    }

    /// Reads the next record into `cells`, and returns its first line.
    fn next(&mut self) -> Result<Option<u64>> {
        loop {
            let line = self.count + 1;
            let wrong = |why| invalid(format_args!("line {line}: {why}"));
            if !self.read_record().map_err(wrong)? {
                return Ok(None);
            }
            if self.cells.iter().any(is_filled) {
                return Ok(Some(line));
            }
        }
    }

    fn read_record(&mut self) -> std::result::Result<bool, String> {
        const STRAY: &str =
            "a double quote is not closed, or text follows it; write a quote within quotes twice";
        self.cells.clear();
        self.commas_before_digits.clear();
        let (mut cell, mut within, mut has_bytes) = (Vec::new(), Within::Start, false);
        let mut text = self.text.by_ref().take(ROW_BYTES_MAX);
        while let Some(byte) = take_byte(&mut text, None)? {
            has_bytes = true;
            let is_break = matches!(byte, b'\n' | b'\r');
            let is_pair = byte == b'\r' && take_byte(&mut text, Some(b'\n'))?.is_some();
            self.count += u64::from(is_break);
            within = match (within, byte) {
                (Within::Quotes, b'"') => Within::AfterQuote,
                // The line ends of a file may change, and its rows must stay the same.
                (Within::Quotes, _) | (Within::AfterQuote, b'"') => {
                    cell.push(if is_pair { b'\n' } else { byte });
                    Within::Quotes
                }
                _ if is_break => {
                    self.cells.push_field(&cell);
                    return Ok(true);
                }
                _ if byte == self.delimiter => {
                    if byte == b',' && within == Within::Plain {
                        let rest = text.fill_buf().map_err(|e| e.to_string())?;
                        if rest.first().is_some_and(u8::is_ascii_digit) {
                            self.commas_before_digits.push(self.cells.len());
                        }
                    }
                    self.cells.push_field(&cell);
                    cell.clear();
                    if self.skips_space {
                        take_byte(&mut text, Some(b' '))?;
                    }
                    Within::Start
                }
                (Within::Start, b'"') => {
                    cell.clear();
                    Within::Quotes
                }
                (Within::AfterQuote, b' ') => Within::AfterQuote,
                (Within::AfterQuote, _) => return Err(STRAY.into()),
                (Within::Start | Within::Plain, _) => {
                    cell.push(byte);
                    if byte == b' ' { within } else { Within::Plain }
                }
            };
        }
        match within {
            Within::Quotes => Err(STRAY.into()),
            _ if text.limit() == 0 => Err(format!("it has more than {ROW_BYTES_MAX} bytes")),
            _ => {
                self.cells.push_field(&cell);
                Ok(has_bytes)
            }
        }
    }
}

/// Takes the next byte, if there is one and it is the `only` one wanted.
fn take_byte(text: &mut impl BufRead, only: Option<u8>) -> std::result::Result<Option<u8>, String> {
    let next = text.fill_buf().map_err(|e| e.to_string())?.first().copied();
    let next = next.filter(|byte| only.is_none_or(|only| only == *byte));
    text.consume(usize::from(next.is_some()));
    Ok(next)
}
