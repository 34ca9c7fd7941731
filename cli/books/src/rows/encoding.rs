//! Turns UTF-16 into UTF-8, and removes a byte order mark.

use super::{delimited::HEAD_BYTES, invalid};
use client::Result;
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{Cursor, Read};

/// The first read of the result is a full one, unless the text is shorter. Bytes that are not UTF-8
/// pass unchanged, so that only a cell that is used is refused for them.
pub(super) fn as_utf8(file: impl Read) -> Result<impl Read> {
    let mut text = DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .build(file);
    let mut head = Vec::new();
    let mut start = text.by_ref().take(HEAD_BYTES as u64);
    start.read_to_end(&mut head).map_err(invalid)?;
    // A tool may have added a second mark, which would become part of the first column's name.
    while head.starts_with("\u{feff}".as_bytes()) {
        head.drain(..3);
    }
    let why = match head.as_slice() {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            "it is a workbook or an archive, and not text"
        }
        [0, ..] | [_, 0, ..] => "it is not text in UTF-8 or UTF-16 with a byte order mark",
        _ => return Ok(Cursor::new(head).chain(text)),
    };
    Err(invalid(why).help("save the sheet as CSV in UTF-8"))
}
