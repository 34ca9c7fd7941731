//! What a snapshot is verified with: the genesis, or the hash of its block.

use crate::{
    context::Context,
    failure::{Exit, Failure, Result},
    testnet::Testnet,
};
use clap::Args;
use ledger::{
    genesis::Genesis,
    hash::ChainId,
    light::{Checkpoint, LightError},
    newer::NewerData,
};
use snapshot::{
    archive::ArchiveError,
    manifest::{Manifest, ManifestError, UntrustedManifest},
};
use std::path::{Path, PathBuf};

#[derive(Clone, Debug, Default, Args)]
pub struct TrustArgs {
    /// Trust this block, not the genesis, to verify the snapshot (repeatable)
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Vec<Checkpoint>,
    /// Verify the snapshot with this genesis [default: genesis.json in the folder set with --dir]
    #[arg(long, value_name = "FILE", conflicts_with = "trust")]
    pub genesis: Option<PathBuf>,
}

#[derive(Debug)]
pub enum Trust {
    /// The validator set of a genesis.
    Genesis(Box<Genesis>),
    /// Trusted blocks, at least one. A snapshot is verified with the block of its height.
    Blocks(Checkpoint, Vec<Checkpoint>),
    /// The validators of an earlier snapshot, which was verified.
    Snapshot(Box<Manifest>),
    /// The snapshot itself: only its certificate and its hashes are checked.
    SelfSigned,
}

impl TrustArgs {
    /// The trust given by the options, if any.
    ///
    /// # Errors
    /// If the genesis cannot be read.
    pub fn given(&self) -> Result<Option<Trust>> {
        match (&self.genesis, self.trust.split_first()) {
            (_, Some((first, more))) => Ok(Some(Trust::Blocks(*first, more.to_vec()))),
            (Some(path), None) => read_genesis(path).map(Trust::Genesis).map(Some),
            (None, None) => Ok(None),
        }
    }

    /// The trust given by the options, or else the local genesis.
    pub fn resolve(&self, context: &Context) -> Result<Trust> {
        if let Some(trust) = self.given()? {
            return Ok(trust);
        }
        let genesis = Testnet::at(&context.dir).genesis().map_err(|_| {
            let message = format!(
                "cannot verify the snapshot: there is no genesis.json in {}",
                context.dir.display()
            );
            Failure::usage(message)
                .help("set --dir to the folder with the chain's genesis.json, --genesis to the file, or --trust to a block")
        })?;
        Ok(Trust::Genesis(Box::new(genesis)))
    }
}

fn read_genesis(path: &Path) -> Result<Box<Genesis>> {
    let bytes = std::fs::read(path).map_err(|error| Failure::io("cannot read", path, &error))?;
    let genesis = Genesis::from_json(&bytes).map_err(|error| {
        let message = format!("{} is not a valid genesis: {error}", path.display());
        Failure::failed("genesis_malformed", message)
    })?;
    Ok(Box::new(genesis))
}

impl Trust {
    pub fn verify(
        &self,
        claimed: UntrustedManifest,
    ) -> std::result::Result<Manifest, ManifestError> {
        match self {
            Self::SelfSigned => {
                let claimed_block = claimed.block_claimed();
                claimed.verify_block(claimed_block)
            }
            Self::Genesis(genesis) => {
                let trusted = genesis
                    .validator_set()
                    .map_err(|error| ManifestError::Trusted(error.to_string()))?;
                claimed.verify(&genesis.chain_id(), &trusted)
            }
            Self::Snapshot(earlier) => {
                claimed.verify(&earlier.header().chain, earlier.validators())
            }
            Self::Blocks(first, more) => {
                let height = claimed.height_claimed();
                let same_height = more.iter().find(|block| block.height == height);
                claimed.verify_block(*same_height.unwrap_or(first))
            }
        }
    }
}

/// The failure for a manifest that was not verified.
pub fn manifest_failure(what: &str, error: &ManifestError) -> Failure {
    if let ManifestError::Newer(found) = error {
        return newer_snapshot(what, *found);
    }
    if let ManifestError::Light(LightError::OtherChain { found, expected }) = error {
        let message =
            format!("the snapshot {what} belongs to chain {found:.12}, and not to {expected:.12}");
        return Failure::new(Exit::Disagreement, "verification_failed", message)
            .help("use the genesis of the snapshot's chain, or get another snapshot");
    }
    let message = format!("the snapshot {what} is invalid: {error}");
    let failure = Failure::new(Exit::Disagreement, "verification_failed", message);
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
pub fn archive_failure(what: &str, error: &ArchiveError) -> Failure {
    if let Some(found) = error.newer() {
        return newer_snapshot(what, found);
    }
    match error {
        ArchiveError::Io(error) => Failure::io("cannot read", what.as_ref(), error),
        ArchiveError::Manifest(error) => manifest_failure(what, error),
        ArchiveError::Picture => invalid_picture(what, error),
        _ => invalid_snapshot(what, error),
    }
}

/// The failure for a snapshot of a newer program. Scripts rely on its code and its exit code.
pub fn newer_snapshot(what: &str, found: NewerData) -> Failure {
    let message = format!("the snapshot {what} has {found}");
    Failure::new(Exit::Disagreement, "verification_failed", message)
        .help("use a newer version of tintype")
}

/// Refuses to add to or delete from a place that has this snapshot, if it is of another chain.
pub fn check_same_chain(what: &str, found: &UntrustedManifest, chain: ChainId) -> Result {
    let found = found.chain_claimed();
    if found == chain {
        return Ok(());
    }
    let message =
        format!("{what} is a backup of chain {found:.12}, and the node runs chain {chain:.12}");
    Err(Failure::failed("other_chain", message)
        .help("use a new folder or prefix for each chain, also after a restore or --fresh"))
}

/// The failure for an invalid snapshot.
pub fn invalid_snapshot(what: &str, error: &dyn std::fmt::Display) -> Failure {
    let message = format!("{what} is invalid: {error}");
    Failure::new(Exit::Disagreement, "verification_failed", message)
        .help("get the snapshot from another source")
}

/// The failure for an invalid list of waiting transactions. The state beside it can still be valid.
pub fn invalid_picture(what: &str, error: &dyn std::fmt::Display) -> Failure {
    invalid_snapshot(what, error).help(
        "restore the state without the waiting transactions: `tintype restore --in-flight drop`",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::snapshot::fixtures::snapshot;

    fn is_verified(snapshot: &Manifest, first: Checkpoint, more: &[Checkpoint]) -> bool {
        let claimed = UntrustedManifest::decode(&snapshot.encode()).unwrap();
        Trust::Blocks(first, more.to_vec()).verify(claimed).is_ok()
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
