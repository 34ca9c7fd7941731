//! Keeps the headers that light clients need of blocks that this node does not have, in
//! `DIR/validators/headers/HEIGHT`.
//!
//! These are the last header of each validator set and the first one of the next. They lead from
//! any trusted header to the present. Only the validators change their set, so the number needs no
//! bound. Clients verify the headers, so a damaged file misleads nobody.

use ledger::{
    codec,
    light::LightBlock,
    store::{
        StoreError,
        disk::{create_dir, names, write_atomic},
    },
    units::Height,
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

pub struct KeptHeaders {
    dir: PathBuf,
}

impl KeptHeaders {
    pub fn new(validators_dir: &Path) -> Self {
        let dir = validators_dir.join("headers");
        Self { dir }
    }

    /// The header is durable when this returns.
    pub fn keep(&self, block: &LightBlock) -> Result<(), StoreError> {
        create_dir(&self.dir)?;
        let path = self.dir.join(block.header.height.to_string());
        write_atomic(&path, &codec::encode(block))
    }

    /// The kept header of this height, or else the next one.
    pub fn at_or_after(&self, height: Height) -> io::Result<Option<LightBlock>> {
        if !self.dir.is_dir() {
            return Ok(None);
        }
        let names = names(&self.dir).map_err(io::Error::other)?;
        let heights = names.iter().filter_map(|name| name.parse().ok());
        let Some(next) = heights.filter(|kept: &u64| *kept >= height.0).min() else {
            return Ok(None);
        };
        let bytes = fs::read(self.dir.join(next.to_string()))?;
        LightBlock::decode(&bytes)
            .map(Some)
            .map_err(io::Error::other)
    }
}
