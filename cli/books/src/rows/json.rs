//! Reads JSON objects: in a list, one on each line, or in the only list of an object around them.

use super::{Cell, ROW_BYTES_MAX, Row, RowPlace, invalid, is_named, repeated};
use client::Result;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;
use std::{
    fmt,
    io::{BufRead, Read},
};

pub(super) fn read(
    mut text: impl BufRead,
    columns: &[&str],
    on_row: &mut dyn FnMut(&Row<'_>) -> Result,
) -> Result {
    let is_list = peek(&mut text, b"")? == Some(b'[');
    text.consume(usize::from(is_list));
    for number in 1.. {
        let place = RowPlace::Object(number);
        match peek(&mut text, b",")? {
            Some(b'{') => {}
            None if !is_list => break,
            None => {
                return Err(invalid(format_args!(
                    "the list ends without a `]` before {place}: the file may be cut off"
                )));
            }
            Some(b']') if is_list => {
                text.consume(1);
                return peek(&mut text, b"")?
                    .map_or(Ok(()), |_| Err(invalid("text follows the list")));
            }
            Some(_) => return Err(invalid(format_args!("{place} is not a JSON object"))),
        }
        let mut limited = text.by_ref().take(ROW_BYTES_MAX);
        let fields = Fields::deserialize(&mut serde_json::Deserializer::from_reader(&mut limited));
        let Fields(fields) = fields.map_err(|why| match limited.limit() {
            0 => invalid(format_args!("{place} has more than {ROW_BYTES_MAX} bytes"))
                .help("save a long list without an object around it"),
            _ => invalid(format_args!("{place}: {why} of that row")),
        })?;
        if let Some(list) = wrapped(&fields, columns)
            && !is_list
            && number == 1
            && peek(&mut text, b"")?.is_none()
        {
            let list: &mut dyn BufRead = &mut list.as_bytes();
            return read(list, columns, on_row);
        }
        on_row(&row(place, &fields)?)?;
    }
    Ok(())
}

/// The only list of objects in an object that is no row.
fn wrapped<'a>(fields: &'a [(String, Box<RawValue>)], columns: &[&str]) -> Option<&'a str> {
    let is_row = fields
        .iter()
        .any(|(name, _)| columns.iter().any(|column| is_named(name, column)));
    let is_list = |json: &&str| {
        json.strip_prefix('[')
            .is_some_and(|rest| rest.trim_start().starts_with('{'))
    };
    let mut lists = fields.iter().map(|(_, value)| value.get()).filter(is_list);
    lists.next().filter(|_| !is_row && lists.next().is_none())
}

fn row(place: RowPlace, fields: &[(String, Box<RawValue>)]) -> Result<Row<'_>> {
    if let Some(name) = repeated(fields.iter().map(|(name, _)| name.as_str())) {
        return Err(invalid(format_args!(
            "{place}: it has the field `{name}` twice"
        )));
    }
    let cells = fields.iter().map(|(name, value)| {
        let text = value
            .get()
            .starts_with('"')
            .then(|| serde_json::from_str(value.get()));
        let text =
            text.map(|text| text.map_or(Cell::Undecoded, |text: String| Cell::Text(text.into())));
        (name.trim(), text.unwrap_or(Cell::Json(value.get())))
    });
    Ok(Row {
        place,
        cells: cells.collect(),
        may_have_decimal_comma: false,
        commas_before_digits: &[],
    })
}

/// Skips white space and the bytes of `skipped`, and returns the next byte.
fn peek(text: &mut impl BufRead, skipped: &[u8]) -> Result<Option<u8>> {
    loop {
        match text.fill_buf().map_err(invalid)?.first().copied() {
            Some(byte) if byte.is_ascii_whitespace() || skipped.contains(&byte) => text.consume(1),
            next => return Ok(next),
        }
    }
}

/// The fields of an object. A map would drop one of two with the same name, and round numbers.
struct Fields(Vec<(String, Box<RawValue>)>);

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(from: D) -> std::result::Result<Self, D::Error> {
        from.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> std::result::Result<Self, A::Error> {
        while let Some(field) = map.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}
