//! `snapshot verify` and `import`: reads snapshots from files, object stores and nodes.

use crate::{
    archives::{completeness::CompletenessArgs, download::NamedArchive, trust::TrustArgs},
    failure::{Exit, Failure, Result},
    nodes::context::Context,
};
use ::node::versions;
use ledger::{light::Checkpoint, store::DirLock};
use recovery::{
    archive::{
        completeness::Completeness,
        loaded::{store_failure, write_chunks},
        report::{ArchiveReport, VALID},
        stored::StoredSnapshot,
    },
    observer::Observer,
    trust::Trust,
};
use snapshot::store::Store;

/// Verifies a snapshot completely. A file needs no node.
///
/// # Errors
/// Exit code 4 with the first error.
pub fn verify(
    context: &Context,
    from: &str,
    trust: &TrustArgs,
    completeness: CompletenessArgs,
) -> Result {
    let trust = trust.resolve(context)?;
    let named = NamedArchive::get(context, from, || Ok(trust.clone()))?;
    let mut stored = StoredSnapshot::open(&named.location, &trust)?;
    let advance = context.out.progress(stored.manifest().totals().bytes);
    let bytes = stored.for_each_chunk(&mut |chunk| {
        advance(chunk.chunk.subtree().totals().bytes);
        Ok(())
    });
    drop(advance);
    let (mut bytes, supplement) = (bytes?, stored.supplement()?);
    if let StoredSnapshot::File(_, archive, _) = &stored {
        bytes = archive.offset();
    }
    let found = Completeness::of(stored.manifest().header(), supplement.as_ref());
    let complete = completeness.check(context, &found)?;
    let report = ArchiveReport::of(
        named.origin().unwrap_or(stored.name()),
        stored.manifest(),
        bytes,
    )
    .with_picture(supplement.as_ref(), complete);
    context.out.result(&report, || report.text(VALID));
    Ok(())
}

/// Imports a snapshot into the folder of a stopped node. The node starts from it.
///
/// # Errors
/// Exit code 4 if the snapshot is invalid. Nothing is imported then.
pub fn import(
    context: &Context,
    from: &str,
    node: Option<&str>,
    trust: Option<Checkpoint>,
) -> Result {
    let dir = context.node_dir(node)?;
    // A testnet's node that lost its data gets the testnet's genesis when it starts.
    let genesis = dir.genesis().or_else(|error| {
        let of_testnet = context.dir.genesis();
        of_testnet.map_err(|_| Failure::from(error))
    })?;
    let chain = genesis.chain_id();
    let trust = match trust {
        Some(block) => Trust::Blocks(block, Vec::new()),
        None => Trust::Genesis(Box::new(genesis.into())),
    };
    let named = NamedArchive::get(context, from, || Ok(trust.clone()))?;
    let mut stored = StoredSnapshot::open(&named.location, &trust)?;
    if stored.manifest().header().chain != chain {
        let message = format!(
            "{} is from chain {}, but the node in {} is on chain {chain}",
            stored.name(),
            stored.manifest().header().chain,
            dir.path().display()
        );
        return Err(Failure::new(Exit::Disagreement, "other_chain", message));
    }
    let snapshots = versions::check_files(&dir)?;
    let _lock = DirLock::acquire(dir.path()).map_err(|error| match error {
        ledger::store::StoreError::Locked { .. } => {
            let message = format!("the node in {} is running", dir.path().display());
            Failure::failed("node_running", message).help("stop the node before the import")
        }
        error => error.into(),
    })?;
    let store = Store::open_supported(&snapshots).map_err(|e| store_failure(&e))?;
    let advance = context.out.progress(stored.manifest().totals().bytes);
    let imported = import_chunks(&store, &mut stored, &*advance);
    drop(advance);
    if imported.is_err() {
        // Frees the disk space. The node's next start would do it, too.
        let _ = store.sweep();
    }
    // The imported bytes end with the chunks.
    let file = std::fs::metadata(&named.location)
        .ok()
        .filter(std::fs::Metadata::is_file);
    let report = ArchiveReport::of(
        named.origin().unwrap_or(stored.name()),
        stored.manifest(),
        file.map_or(imported?, |file| file.len()),
    );
    let verified = format!(
        "yes; the node in {} will start from it, unless it has a newer snapshot",
        dir.path().display()
    );
    context.out.result(&report, || report.text(&verified));
    Ok(())
}

fn import_chunks(store: &Store, stored: &mut StoredSnapshot, advance: &dyn Fn(u64)) -> Result<u64> {
    let manifest = stored.manifest().clone();
    let _pin = store.pin(manifest.chunk_ids());
    let bytes = write_chunks(store, manifest.id(), |write| {
        stored.for_each_chunk(&mut |chunk| {
            advance(chunk.chunk.subtree().totals().bytes);
            write(chunk)
        })
    })?;
    // The node needs only the state, but an import accepts no more than `verify` does.
    stored.supplement()?;
    store
        .put_manifest(&manifest)
        .map_err(|e| store_failure(&e))?;
    Ok(bytes)
}

#[cfg(test)]
#[path = "../../../recovery/src/fixtures.rs"]
mod fixtures;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Output;
    use ::node::config::{Config, NodeDir};
    use ledger::units::Height;

    /// Imports a snapshot that is split into chunks of `cut` bytes into a new node's folder. Returns the heights of the snapshots that the
    /// node then has.
    fn imported(cut: Option<u64>) -> Result<Vec<Height>> {
        let snapshot = fixtures::snapshot(7, cut);
        let folder = tempfile::tempdir().unwrap();
        let file = snapshot.export(folder.path());
        let dir = NodeDir::new(folder.path());
        dir.write_config(&Config::named("new")).unwrap();
        std::fs::write(dir.genesis_file(), snapshot.genesis.to_json()).unwrap();
        let context = Context {
            out: Output::new(true),
            dir: crate::home::Home::at(folder.path()),
            dir_given: true,
            nodes: Vec::new(),
        };
        let done = import(&context, &file, None, None);
        let manifests = Store::open(&dir.snapshots()).unwrap().manifests();
        assert!(done.is_ok() || manifests.is_empty());
        done.map(|()| manifests.iter().map(|m| m.height()).collect())
    }

    /// Other nodes would ban a node that offers a snapshot with different chunks.
    #[test]
    fn a_snapshot_with_other_chunk_boundaries_is_rejected() {
        assert_eq!(imported(None), Ok(vec![Height(7)]));
        let refused = imported(Some(100 << 10)).unwrap_err();
        assert_eq!(refused.exit, Exit::Disagreement, "{refused}");
        assert!(refused.message.contains("the chain's is"), "{refused}");
    }
}
