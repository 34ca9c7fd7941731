//! A trusted block, as users write it.

use crate::{hash::BlockHash, text::parse_number, units::Height};
use serde::{Deserialize, Serialize};

/// A block that a trusted source has named by height and hash. Written as `HEIGHT:HASH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    pub height: Height,
    pub hash: BlockHash,
}

/// The text is not of the form `HEIGHT:HASH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected HEIGHT:HASH, where HASH is the block's hash (64 hex digits)")]
pub struct ParseCheckpointError;

impl std::str::FromStr for Checkpoint {
    type Err = ParseCheckpointError;

    fn from_str(text: &str) -> Result<Self, ParseCheckpointError> {
        let (height, hash) = text.split_once(':').ok_or(ParseCheckpointError)?;
        Ok(Self {
            height: Height(parse_number(height).map_err(|_| ParseCheckpointError)?),
            hash: hash.parse().map_err(|_| ParseCheckpointError)?,
        })
    }
}

impl std::fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.height, self.hash)
    }
}

impl Serialize for Checkpoint {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Checkpoint {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
