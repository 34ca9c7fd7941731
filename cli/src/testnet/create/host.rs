//! Creates the folder of one node of a restored chain, on a host that has only its own key.

use super::{
    staging::{make_dir, remove_staging},
    successor::WORKSPACE,
};
use crate::{
    failure::{Failure, Result},
    files::write_public,
    output::observer::NOTES,
    testnet::{Testnet, lock::lock_testnet},
};
use ledger::{
    genesis::Genesis,
    keys::SecretKey,
    store::{Wal, volume},
};
use node::config::{Config, NodeDir, write_key};
use recovery::{
    files::workspace::Workspace,
    restore::{replaced, replay::Recovery, report::RestoreReport},
};

/// The folder may be new, or come from `tintype init` with this key. The genesis is written last,
/// after `complete`, so an interrupted run can be repeated. `complete` returns whether the key
/// gets this chain for the first time, as far as is known.
pub fn create_host(
    dir: &NodeDir,
    config: &Config,
    key: &SecretKey,
    load: impl FnOnce(&mut Workspace) -> Result<(Recovery, Genesis)>,
    complete: impl FnOnce(&Genesis, &mut RestoreReport) -> Result<bool>,
) -> Result<RestoreReport> {
    make_dir(dir.path())?;
    let folder = Testnet::at(dir.path());
    let (_lock, staging) = (lock_testnet(&folder)?, folder.staging());
    let has_data = !staging.dir().exists()
        && (volume::is_used(&dir.snapshots()) || volume::is_used(&dir.past()));
    let has_other_key = dir.key_file().exists() && dir.key()?.address() != key.address();
    if has_data
        || has_other_key
        || [dir.genesis_file(), dir.ledger(), dir.accepted()]
            .iter()
            .any(|path| volume::is_used(path))
    {
        let message = format!(
            "{} has the data or the key of another node or chain",
            dir.path().display()
        );
        return Err(Failure::failed("exists", message).help("choose a new folder with --dir"));
    }
    dir.claim_volumes()?;
    [dir.snapshots(), dir.past()]
        .iter()
        .try_for_each(|left| volume::clear(left))?;
    remove_staging(&staging)?;
    let prepare = || -> Result<_> {
        let mut workspace = Workspace::create(&staging.dir().join(WORKSPACE), NOTES)?;
        let (recovery, genesis) = load(&mut workspace)?;
        let report = RestoreReport::new(&recovery, &genesis)?;
        let first = recovery.write_first_block(&genesis, std::slice::from_ref(key), workspace)?;
        Ok((first, genesis, report))
    };
    let (first, genesis, mut report) = prepare().inspect_err(|_| {
        // The second one succeeds only if the folder is empty.
        let _ = (remove_staging(&staging), std::fs::remove_dir(dir.path()));
    })?;
    for path in [NodeDir::snapshots, NodeDir::past, NodeDir::first_state]
        .iter()
        .filter(|path| path(&first).exists())
    {
        volume::move_to(&path(&first), &path(dir))?;
    }
    if !dir.config().is_ok_and(|own| own == *config) {
        dir.write_config(config)?;
    }
    if !dir.key_file().exists() {
        write_key(&dir.key_file(), key)?;
    }
    if volume::is_used(&dir.wal()) {
        volume::set_aside(&dir.wal(), "set-aside")?;
    }
    // The folder may have been emptied for its new chain.
    replaced::unmark(dir)?;
    dir.write_signer(key)?;
    match complete(&genesis, &mut report)? || config.signer.is_some() {
        true => Wal::create_never_signed(&dir.wal())?,
        false => dir.mark_key_as_copied(None)?,
    }
    write_public(&dir.genesis_file(), genesis.to_json().as_bytes())?;
    remove_staging(&staging).map(|()| report)
}
