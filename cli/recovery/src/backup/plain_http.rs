//! The record of the nodes to which a backup may send a secret over plain HTTP without an option.
//!
//! Releases up to 0.1.7 sent tokens that way, and their Compose file and manifest rely on it. If an
//! upgrade stopped such a backup, pruning would leave a gap in it. So a backup that has begun
//! without this record keeps the URLs of its next start, as a stored remote keeps its URL.

use crate::{layout::segments, place::BackupPlace};
use client::Result;

/// One URL per line. It is empty in a backup that began with it.
const RECORD: &str = "plain-http";
const RECORD_BYTES_MAX: usize = 1 << 20;

/// Whether the backup in `place` has always sent its secrets to these URLs in clear.
pub fn allows(place: &BackupPlace, urls: &[String]) -> Result<bool> {
    let Some(record) = place.get_one(RECORD.into(), RECORD_BYTES_MAX)? else {
        return has_begun(place);
    };
    let record = String::from_utf8_lossy(&record);
    Ok(urls
        .iter()
        .all(|url| record.lines().any(|line| line == url)))
}

/// Writes the record, unless it exists. A new backup must call this before it stores anything.
pub(crate) fn record(place: &BackupPlace, urls: &[String]) -> Result {
    if place.get_one(RECORD.into(), RECORD_BYTES_MAX)?.is_some() {
        return Ok(());
    }
    let kept = if has_begun(place)? { urls } else { &[] };
    place.put(vec![(RECORD.into(), kept.join("\n").into_bytes())])
}

fn has_begun(place: &BackupPlace) -> Result<bool> {
    Ok(segments::start(place)?.is_some() || !segments::list(place)?.is_empty())
}
