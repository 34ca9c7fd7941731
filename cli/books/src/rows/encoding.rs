//! Turns UTF-16 into UTF-8, and removes a byte order mark.

use super::{delimited::HEAD_BYTES, invalid};
use client::Result;
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{self, BufRead, BufReader, Cursor, Read};

/// The first read of the result is a full one, unless the text is shorter. Bytes that are not UTF-8
/// pass unchanged, so that only a cell that is used is refused for them.
pub(super) fn as_utf8(file: Box<dyn Read>) -> Result<impl Read> {
    let mut file = BufReader::new(file);
    let start = file.fill_buf().map_err(invalid)?;
    let is_utf16 = matches!(start, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    let decoded = DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .build(file);
    let mut text: Box<dyn Read> = if is_utf16 {
        Box::new(Undamaged(decoded, [0; 3]))
    } else {
        Box::new(decoded)
    };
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

/// Fails where the decoder has replaced damaged UTF-16, which would otherwise reach the chain as a
/// changed memo or value. It remembers the last three bytes.
struct Undamaged<R>(R, [u8; 3]);

impl<R: Read> Read for Undamaged<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        for &byte in &buffer[..count] {
            self.1 = [self.1[1], self.1[2], byte];
            if self.1 == "\u{fffd}".as_bytes() {
                return Err(io::Error::other("its UTF-16 text has a damaged character"));
            }
        }
        Ok(count)
    }
}
