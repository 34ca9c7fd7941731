//! Turns UTF-16 into UTF-8, and removes a byte order mark.

use super::invalid;
use client::Result;
use std::io::{self, BufReader, BufWriter, Cursor, Read, Seek, Write};

/// The first read of the result is a full one, unless the text is shorter.
pub(super) fn as_utf8(mut file: Box<dyn Read>) -> Result<Box<dyn Read>> {
    let mut head = Vec::new();
    let length = super::delimited::HEAD_BYTES as u64;
    file.by_ref()
        .take(length)
        .read_to_end(&mut head)
        .map_err(invalid)?;
    let unit: fn([u8; 2]) -> u16 = match head.as_slice() {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            return Err(invalid("it is a workbook or an archive, and not text")
                .help("save the sheet as CSV in UTF-8"));
        }
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => u16::from_be_bytes,
        _ => {
            while head.starts_with("\u{feff}".as_bytes()) {
                head.drain(..3);
            }
            return Ok(Box::new(Cursor::new(head).chain(file)));
        }
    };
    let converted = convert(Cursor::new(head).chain(file), unit);
    Ok(Box::new(converted.map_err(|why| {
        invalid(format_args!("cannot read it as UTF-16: {why}"))
    })?))
}

fn convert(from: impl Read, unit: fn([u8; 2]) -> u16) -> io::Result<std::fs::File> {
    let (mut bytes, mut failure) = (BufReader::new(from).bytes(), None);
    let units = std::iter::from_fn(|| {
        let first = bytes.next()?;
        let second = bytes
            .next()
            .unwrap_or(Err(io::ErrorKind::UnexpectedEof.into()));
        let pair = first.and_then(|first| Ok([first, second?]));
        pair.map_err(|error| failure = Some(error)).ok().map(unit)
    });
    let mut to = BufWriter::new(tempfile::tempfile()?);
    for character in char::decode_utf16(units.skip_while(|unit| *unit == 0xfeff)) {
        let character = character.map_err(io::Error::other)?;
        to.write_all(character.encode_utf8(&mut [0; 4]).as_bytes())?;
    }
    let mut file = to.into_inner()?;
    failure.map_or_else(|| file.rewind().map(|()| file), Err)
}
