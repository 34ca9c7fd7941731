//! Keeps the headers that light clients need of blocks that this node does not have, in
//! `DIR/validators/headers/HEIGHT`.
//!
//! These are the last header of each validator set and the first one of the next, and the headers
//! by which the node has jumped to a snapshot. They lead from the genesis to the present. There are
//! a few for each change that the validators approve, so their number needs no bound. Clients
//! verify the headers, so a damaged file misleads nobody.

use ledger::{
    block::{CertifiedHeader, CommittedBlock},
    codec,
    hash::ValidatorSetHash,
    light::LightBlock,
    store::{
        LogReader, StoreError,
        disk::{create_dir, names, write_atomic},
    },
    units::Height,
    validators::ValidatorSet,
};
use std::{
    fs, io,
    ops::RangeInclusive,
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

    /// The header is durable when this returns. If it is kept already, its certificate stays:
    /// another one may lack the signers that link it to the earlier validators.
    pub fn keep(&self, block: &LightBlock) -> Result<(), StoreError> {
        let kept = self.at_or_after(block.header.height).ok().flatten();
        if kept.is_some_and(|kept| kept.header == block.header) {
            return Ok(());
        }
        create_dir(&self.dir)?;
        let path = self.dir.join(block.header.height.to_string());
        write_atomic(&path, &codec::encode(block))
    }

    /// Keeps the two headers around each change of the validators in these blocks of `log`, before
    /// they go. Bisection finds them, so a change that is undone again may be passed over.
    pub fn keep_changes(
        &self,
        log: &LogReader,
        heights: RangeInclusive<Height>,
        validators: &dyn Fn(&ValidatorSetHash) -> Option<ValidatorSet>,
    ) -> Result<(), StoreError> {
        let (low, high) = heights.into_inner();
        let (first, last) = (read_header(log, low)?, read_header(log, high)?);
        let before = first.as_ref().map(|first| first.header.validators);
        if before == last.map(|last| last.header.next_validators) {
            return Ok(());
        }
        if low < high {
            let middle = Height(low.0.midpoint(high.0));
            self.keep_changes(log, low..=middle, validators)?;
            return self.keep_changes(log, middle.next()..=high, validators);
        }
        for certified in [first, read_header(log, low.next())?].into_iter().flatten() {
            if let Some(set) = validators(&certified.header.validators) {
                self.keep(&LightBlock::new(certified, set))?;
            }
        }
        Ok(())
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

/// `None` for a damaged block, too. That must not stop the pruning: its header is lost either way.
fn read_header(log: &LogReader, height: Height) -> Result<Option<CertifiedHeader>, StoreError> {
    let record = match log.read(height) {
        Err(error) if error.is_damage() => None,
        read => read?,
    };
    let committed = record.and_then(|record| CommittedBlock::from_log(&record.payload).ok());
    Ok(committed.map(|committed| CertifiedHeader {
        header: committed.block.header,
        certificate: committed.certificate,
    }))
}
