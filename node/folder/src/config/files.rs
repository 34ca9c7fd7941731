//! Reads the files that people write or name: bounded in size, and as text in the encodings that
//! editors and shells save. The path `-` is standard input.

use super::ConfigError;
use encoding_rs::{Encoding, UTF_8};
use std::{
    fs::File,
    io::{self, ErrorKind, Read},
    os::fd::AsFd,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

/// Largest text file, in bytes. A genesis with very many accounts is the largest.
pub const TEXT_BYTES_MAX: u64 = 64 << 20;

static IS_STDIN_TAKEN: AtomicBool = AtomicBool::new(false);

pub fn is_stdin(path: &Path) -> bool {
    path == Path::new("-")
}

/// Opens a file or standard input. That works once, since a second reader would find it empty.
pub fn open_input(path: &Path) -> io::Result<File> {
    if !is_stdin(path) {
        return File::open(path);
    }
    if IS_STDIN_TAKEN.swap(true, Ordering::Relaxed) {
        return Err(io::Error::other("only one argument can be standard input"));
    }
    Ok(io::stdin().as_fd().try_clone_to_owned()?.into())
}

/// Reads a file unchanged.
///
/// # Errors
/// [`ErrorKind::FileTooLarge`], before anything is read if the size is known.
pub fn read_bytes(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let file = open_input(path)?;
    let mut bytes = Vec::new();
    let metadata = file.metadata()?;
    // A pipe or a device has no size.
    if metadata.is_file() && metadata.len() > bytes_max
        || file.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max
    {
        let message = format!("it has more than {bytes_max} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
/// [`ErrorKind::InvalidData`] for any other encoding, because a guess would change the text.
pub fn decode_text(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    let mut bytes = bytes.as_ref();
    if Encoding::for_bom(bytes).is_none_or(|(encoding, _)| encoding == UTF_8) {
        // One invalid byte is enough to refuse a file, and each would grow to three.
        bytes = &bytes[..bytes.len().min(Encoding::utf8_valid_up_to(bytes) + 1)];
    }
    let (text, _, has_errors) = UTF_8.decode(bytes);
    // UTF-32, and UTF-16 without a mark, can decode without errors, but then contain NULs.
    if let Some(at) = text.find(|c| c == '\0' || has_errors && c == char::REPLACEMENT_CHARACTER) {
        let line = 1 + text[..at].matches('\n').count();
        let message = format!(
            "line {line} is not text in UTF-8 or UTF-16 with a byte order mark: save it as UTF-8"
        );
        return Err(io::Error::new(ErrorKind::InvalidData, message));
    }
    let mut text = text.into_owned();
    text.drain(..text.len() - text.trim_start_matches('\u{feff}').len());
    Ok(text)
}

pub fn read_text(path: &Path) -> Result<String, ConfigError> {
    let text = read_bytes(path, TEXT_BYTES_MAX).and_then(decode_text);
    text.map_err(|e| ConfigError::io(path, e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_the_same_in_each_encoding() {
        let text = "[\"grün 🌍 \u{fffd}\"]\r\n";
        assert_eq!(decode_text(text).unwrap(), text);
        for saved in [format!("\u{feff}{text}"), format!("\u{feff}\u{feff}{text}")] {
            let little = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [little, big, saved.into_bytes()] {
                assert_eq!(decode_text(bytes).unwrap(), text);
            }
        }
    }

    #[test]
    fn other_encodings_are_refused() {
        let latin = decode_text(b"[\n\"gr\xfcn\"]").unwrap_err();
        assert!(latin.to_string().contains("line 2"), "{latin}");
        for unmarked in [b"[\0]\0", b"\0[\0]"] {
            let error = decode_text(unmarked).unwrap_err();
            assert!(error.to_string().contains("byte order mark"), "{error}");
        }
        for bytes in [&b"\xff\xfe\0\0[\0\0\0"[..], b"\xff\xfe[", b"\xff\xfe\0\xd8"] {
            decode_text(bytes).unwrap_err();
        }
    }

    #[test]
    fn an_endless_file_ends_at_the_limit() {
        let error = read_bytes(Path::new("/dev/zero"), 100).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::FileTooLarge);
    }
}
