//! A stream of encoded values, for files that are written once and may exceed one encoding.
//!
//! ```text
//! frame: length u32 ‖ CRC-32 of the value u32 ‖ encoded value
//! ```

use super::disk::{fsync_dir, parent_of, temporary_name};
use crate::codec::{self, ENCODED_BYTES_MAX};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fs::{self, File},
    io::{self, BufWriter, ErrorKind, Read, Write},
    path::Path,
};

pub use crc32fast::hash as checksum;

/// The error for data that was read, and is wrong.
pub fn damaged(why: &(impl ToString + ?Sized)) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why.to_string())
}

/// Writes one frame, and returns its size in bytes.
pub fn write<T: Serialize + ?Sized>(to: &mut impl Write, value: &T) -> io::Result<u64> {
    let bytes = codec::encode(value);
    let length = u32::try_from(bytes.len())
        .ok()
        .filter(|_| bytes.len() <= ENCODED_BYTES_MAX);
    let length = length.ok_or_else(|| io::Error::other("a value is too large to be stored"))?;
    to.write_all(&length.to_be_bytes())?;
    to.write_all(&checksum(&bytes).to_be_bytes())?;
    to.write_all(&bytes)?;
    Ok(8 + u64::from(length))
}

/// Reads one frame. Memory is allocated only for bytes that are there.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if the frame is missing, truncated or damaged.
pub fn read<T: DeserializeOwned>(from: &mut impl Read) -> io::Result<T> {
    codec::decode_unchecked(&read_content(from)?, ENCODED_BYTES_MAX).map_err(|e| damaged(&e))
}

/// Like [`read`], for a frame that somebody else wrote: it must have the canonical encoding.
pub fn read_untrusted<T: Serialize + DeserializeOwned>(from: &mut impl Read) -> io::Result<T> {
    codec::decode(&read_content(from)?, ENCODED_BYTES_MAX).map_err(|e| damaged(&e))
}

fn read_content(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut take = |count: usize| {
        let mut bytes = Vec::new();
        from.take(count.min(ENCODED_BYTES_MAX) as u64)
            .read_to_end(&mut bytes)?;
        (bytes.len() == count)
            .then_some(bytes)
            .ok_or_else(|| damaged("the data ends too early"))
    };
    let (length, expected): (u32, u32) = codec::decode_first(&take(8)?).map_err(|e| damaged(&e))?;
    let bytes = take(length as usize)?;
    if checksum(&bytes) != expected {
        return Err(damaged("a checksum is wrong"));
    }
    Ok(bytes)
}

/// Replaces a file with what `fill` writes. A crash leaves the old content or the new.
pub fn replace_file(
    path: &Path,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let temporary = temporary_name(path);
    let mut file = BufWriter::new(File::create(&temporary)?);
    fill(&mut file)?;
    file.into_inner()?.sync_all()?;
    fs::rename(&temporary, path)?;
    fsync_dir(parent_of(path)).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_or_missing_byte_is_noticed() {
        let mut bytes = Vec::new();
        assert_eq!(write(&mut bytes, &7u16).unwrap(), 10);
        assert_eq!(bytes[..4], [0, 0, 0, 2]);
        assert_eq!(read::<u16>(&mut &bytes[..]).unwrap(), 7);
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            for mut wrong in [&changed[..], &bytes[..at]] {
                assert_eq!(
                    read::<u16>(&mut wrong).unwrap_err().kind(),
                    ErrorKind::InvalidData
                );
            }
        }
    }
}
