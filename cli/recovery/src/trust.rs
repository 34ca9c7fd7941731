//! What a snapshot is verified with: a genesis, or trusted blocks. Their age is not limited.

use crate::error::{io_error, not_found, not_verified};
use client::{Error, ErrorKind, Result};
use ledger::{
    hash::ChainId,
    light::{
        Checkpoint, Clock, FollowError, HeaderPath, LightBlock, LightError, TrustRoot,
        TrustedHeader,
    },
    newer::NewerData,
    state::legacy::StoredGenesis,
    units::Height,
};
use node_folder::config::parse_genesis;
use snapshot::{
    archive::ArchiveError,
    manifest::{Manifest, ManifestError, UntrustedManifest},
};
use std::{cell::RefCell, path::Path};

const REPLACE_HELP: &str = "copy or download the snapshot again, or get it from another source: \
    `tintype snapshot export latest NEW_FILE` exports one from a running node";

#[derive(Clone, Debug)]
pub enum Trust {
    Genesis(Box<StoredGenesis>),
    /// Trusted blocks, at least one. The nearest one is used.
    Blocks(Checkpoint, Vec<Checkpoint>),
    /// The snapshot itself: only its certificate and its hashes are checked.
    SelfSigned,
}

/// Reads the genesis of any release.
pub fn read_genesis(path: &Path) -> Result<StoredGenesis> {
    let text = crate::files::input::text(path, crate::files::input::TEXT_BYTES_MAX)?;
    parse_genesis(&text, StoredGenesis::from_json).map_err(|error| {
        let message = format!("{}: {error}", path.display());
        Error::failed("genesis_malformed", message)
    })
}

impl Trust {
    /// Verifies a header, and returns those in between that this took. `what` names the snapshot.
    ///
    /// For a pruned height, `fetch` may return the next header that there is.
    pub fn prove(
        &self,
        what: &str,
        target: &LightBlock,
        known: &HeaderPath,
        fetch: &mut dyn FnMut(Height) -> Result<LightBlock>,
    ) -> Result<HeaderPath> {
        let root = match self {
            Self::SelfSigned => TrustRoot::Block(target.checkpoint()),
            Self::Genesis(genesis) => {
                let set = genesis
                    .content
                    .validator_set()
                    .map_err(|e| invalid_snapshot("the genesis", &e))?;
                TrustRoot::Header(TrustedHeader::first_validators(
                    genesis.chain,
                    set,
                    genesis.content.base_height(),
                ))
            }
            Self::Blocks(first, more) => {
                let distance =
                    |block: &&Checkpoint| block.height.0.abs_diff(target.header.height.0);
                TrustRoot::Block(
                    *more
                        .iter()
                        .chain([first])
                        .min_by_key(distance)
                        .unwrap_or(first),
                )
            }
        };
        let fetch = RefCell::new(fetch);
        let exact = |height| match fetch.borrow_mut()(height)? {
            later if later.header.height > height => Err(not_found("it is pruned")),
            block => Ok(block),
        };
        let or_later = |height| fetch.borrow_mut()(height).ok();
        let path = root.verify_across_gaps(target, &Clock::TIMELESS, known, exact, or_later);
        path.map_err(|error| match error {
            FollowError::Light { source, .. } => manifest_failure(what, &source.into()),
            FollowError::Fetch { source, .. } if source.kind == ErrorKind::Unreachable => source,
            FollowError::Fetch { height, source } => {
                let message = format!("cannot verify the snapshot {what} without the header of height {height}: {source}");
                not_verified(message)
                    .help(format!("trust the snapshot's block with --trust {}:HASH, and leave out --genesis", target.header.height))
            }
            error => invalid_snapshot(what, &error),
        })
    }

    /// Verifies a manifest without a node, with the headers that were stored beside it.
    pub fn verify(
        &self,
        what: &str,
        claimed: UntrustedManifest,
        headers: &HeaderPath,
    ) -> Result<Manifest> {
        let block = claimed.light_block();
        self.prove(what, &block, headers, &mut |_| {
            Err(not_found("it is not in the archive"))
        })?;
        claimed
            .verify_block(block.checkpoint())
            .map_err(|error| manifest_failure(what, &error))
    }
}

/// The failure for two sources with certified blocks that cannot be on one chain.
pub fn forked(height: Height, one: &str, other: &str) -> Error {
    let message = format!("{one} and {other} have conflicting certified blocks at height {height}");
    Error::new(ErrorKind::NotVerified, "forked", message)
        .help("the chain has forked or was set back; use only the sources of one side, or --to-height below the fork")
}

/// The failure for a manifest that was not verified.
pub fn manifest_failure(what: &str, error: &ManifestError) -> Error {
    if let ManifestError::Newer(found) = error {
        return newer_snapshot(what, *found);
    }
    if let ManifestError::Light(LightError::OtherChain { found, expected }) = error {
        let message =
            format!("the snapshot {what} belongs to chain {found:.12}, and not to {expected:.12}");
        return not_verified(message)
            .help("use the genesis of the snapshot's chain, or get another snapshot");
    }
    let message = format!("the snapshot {what} is invalid: {error}");
    let failure = not_verified(message);
    match error {
        ManifestError::Light(LightError::TooFar { .. }) => failure.help(
            "the validators have changed too much since the genesis; trust the snapshot's block with --trust HEIGHT:HASH",
        ),
        ManifestError::Light(error) if !error.is_misbehaviour() => {
            failure.help("use a newer version of tintype")
        }
        _ => failure.help("get the snapshot from another source"),
    }
}

/// The failure for an archive that is invalid or cannot be read.
pub fn archive_failure(what: &str, error: &ArchiveError) -> Error {
    if let Some(found) = error.newer() {
        return newer_snapshot(what, found);
    }
    match error {
        ArchiveError::Io(error) => io_error("cannot read", what.as_ref(), error),
        ArchiveError::Manifest(error) => manifest_failure(what, error),
        _ => invalid_snapshot(what, error).help(REPLACE_HELP),
    }
}

/// The failure for a snapshot of a newer program. Scripts rely on its code and its exit code.
pub fn newer_snapshot(what: &str, found: NewerData) -> Error {
    let message = format!("the snapshot {what} has {found}");
    not_verified(message).help("use a newer version of tintype")
}

/// Refuses to add to or delete from a place that has this snapshot, if it is of another chain.
pub fn check_same_chain(what: &str, found: &UntrustedManifest, chain: ChainId) -> Result {
    let found = found.chain_claimed();
    if found == chain {
        return Ok(());
    }
    let message =
        format!("{what} is a backup of chain {found:.12}, and the node runs chain {chain:.12}");
    Err(Error::failed("other_chain", message)
        .help("use a new folder or prefix for each chain, also after a restore or --fresh"))
}

pub fn invalid_snapshot(what: &str, error: &dyn std::fmt::Display) -> Error {
    let message = format!("{what} is invalid: {error}");
    not_verified(message).help("get the snapshot from another source")
}

/// The failure for an invalid list of waiting transactions. The state beside it can still be valid.
pub fn invalid_picture(what: &str, error: &dyn std::fmt::Display) -> Error {
    invalid_snapshot(what, error).help(REPLACE_HELP)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::snapshot;

    fn is_verified(snapshot: &Manifest, first: Checkpoint, more: &[Checkpoint]) -> bool {
        let claimed = UntrustedManifest::decode(&snapshot.encode()).unwrap();
        Trust::Blocks(first, more.to_vec())
            .verify("", claimed, &HeaderPath::new())
            .is_ok()
    }

    /// When two snapshots are compared, `--trust` is given for each.
    #[test]
    fn each_snapshot_is_verified_with_the_block_of_its_height() {
        let [older, newer] = [5, 9].map(|height| snapshot(height, None).manifest);
        let at = |snapshot: &Manifest| Checkpoint {
            height: snapshot.height(),
            hash: snapshot.block(),
        };
        for (first, second) in [(&older, &newer), (&newer, &older)] {
            assert!(is_verified(&older, at(first), &[at(second)]));
            assert!(is_verified(&newer, at(first), &[at(second)]));
        }
        assert!(!is_verified(&newer, at(&older), &[]));
        let wrong_hash = Checkpoint {
            hash: at(&older).hash,
            ..at(&newer)
        };
        assert!(!is_verified(&newer, at(&older), &[wrong_hash]));
    }
}
