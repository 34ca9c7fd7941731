//! How a command line names a snapshot: by its height, as `latest`, or by a file or an S3 URL.
//!
//! A file may be called `15` or `latest`. Commands that mainly read files prefer the file
//! ([`height_unless_file`]), and commands that mainly ask a node prefer the height
//! ([`SnapshotName`]). `./15` is always the file.

use recovery::fetch::node_snapshot::SnapshotHeight;
use std::{path::Path, str::FromStr};

#[derive(Clone, Debug)]
pub enum SnapshotName {
    OnNode(SnapshotHeight),
    Stored(String),
}

impl FromStr for SnapshotName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(height) => Ok(Self::OnNode(height)),
            Err(_) if text == "-" || text.starts_with("s3://") || exists(text) => {
                Ok(Self::Stored(text.to_owned()))
            }
            Err(_) => Err("expected a height, `latest` or an existing file".into()),
        }
    }
}

pub fn height_unless_file(text: &str) -> Option<SnapshotHeight> {
    text.parse().ok().filter(|_| !exists(text))
}

/// A broken link counts: a link named `latest` must not silently become another snapshot.
fn exists(path: &str) -> bool {
    Path::new(path).symlink_metadata().is_ok()
}
