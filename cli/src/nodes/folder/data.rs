//! Checks the blocks, indexes and write-ahead log of a node's folder.

use super::{Checked, FolderChecks, ValidFiles};
use crate::testnet::{blocks::last_block, copy::copy};
use ledger::{
    block::Header,
    store::{StoreError, Wal, volume},
    units::Height,
};
use node::{
    config::NodeDir,
    diagnosis::{FolderFault, FolderFaultKind as Kind},
    past::Past,
    runtime::faults_of_stopped,
    versions,
};

impl FolderChecks {
    pub(super) fn add_data(&mut self, dir: &NodeDir, files: &ValidFiles) {
        self.add("formats", check_formats(dir));
        // A running node has checked the rest itself.
        if dir.is_running() {
            return;
        }
        if !files.once.from_backup {
            self.add("wal", check_wal(dir));
        }
        let Some(genesis) = &files.genesis else {
            return;
        };
        let block = stored_block(dir);
        let own = genesis.chain_id();
        if let Some(Header { chain, .. }) = block.as_ref().filter(|block| block.chain != own) {
            let message = format!(
                "its genesis.json defines chain {own:.12}, but the node's blocks belong to chain \
                 {chain:.12}"
            );
            let fault = FolderFault::new(Kind::BadFile, message);
            self.add(
                "genesis",
                Err(fault.help("put the right genesis.json back")),
            );
        }
        self.add("problems", Ok("none".into()));
        for fault in faults_of_stopped(dir, genesis, block.as_ref()) {
            self.add("problems", Err(fault));
        }
    }
}

/// The last block of a stopped node. That of a restored chain may still be in the folder `past`.
fn stored_block(dir: &NodeDir) -> Option<Header> {
    let first = || Some(Past::open(&dir.past()).ok()??.first_block().ok()?.header);
    last_block(dir).or_else(first)
}

/// Damage to the write-ahead log is the only one that a node cannot repair. Checks a copy, because
/// opening the log cuts off what a crash has left.
fn check_wal(dir: &NodeDir) -> Checked {
    let scratch = tempfile::tempdir().map_err(not_copied)?;
    copy(&dir.wal(), scratch.path()).map_err(not_copied)?;
    let has_other_key = matches!(
        dir.key().and_then(|key| dir.has_other_signer(&key)),
        Ok(true)
    );
    match Wal::open(scratch.path(), Height(u64::MAX)) {
        Ok(Some(_)) if has_other_key => Ok(
            "made for another key: this one begins the chain unless a peer shows a block. If no other node has the chain, use `tintype restore`"
                .into(),
        ),
        Ok(Some(_)) => Ok("intact".into()),
        Ok(None) => Ok("missing: the node learns from its peers when it may vote".into()),
        // The check of the formats reports this.
        Err(StoreError::Newer { .. }) => Ok("not checked".into()),
        Err(error) => {
            let (copy, own) = (scratch.path().to_string_lossy(), dir.wal());
            let found = error.to_string().replace(&*copy, &own.to_string_lossy());
            Err(FolderFault::new(Kind::DamagedWal, found).help("start the node once with --from-backup, as a wiped validator"))
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn not_copied(error: std::io::Error) -> FolderFault {
    FolderFault::new(
        Kind::NotChecked,
        format!("cannot copy files to check them: {error}"),
    )
    .help("run this as the node's user, with TMPDIR set to a folder that has room")
}

fn check_formats(dir: &NodeDir) -> Checked {
    versions::check_files(dir).map_err(|error| unsupported(&error))?;
    if !dir.is_running() {
        check_indexes(dir)?;
    }
    Ok("supported".into())
}

fn unsupported(error: &StoreError) -> FolderFault {
    match error {
        StoreError::Newer { .. } | StoreError::NewerIndex { .. } => {
            FolderFault::new(Kind::NewerData, error.to_string())
                .help("run the version of tintype that last used this folder")
        }
        _ => FolderFault::new(Kind::NotChecked, error.to_string()),
    }
}

/// Checks copies, because reading the version of an index rewrites its files.
fn check_indexes(dir: &NodeDir) -> Checked<()> {
    let scratch = tempfile::tempdir().map_err(not_copied)?;
    let copies = NodeDir::new(scratch.path());
    for (from, to) in [
        (dir.index(), copies.index()),
        (dir.history(), copies.history()),
    ] {
        let names = volume::content(&from).map_err(|error| unsupported(&error))?;
        // The sealed partitions are nearly all of an index, and its version is not in them.
        for name in names.iter().filter(|name| *name != "sealed") {
            copy(&from.join(name), &to.join(name)).map_err(not_copied)?;
        }
    }
    versions::check_indexes(&copies).map_err(|mut error| {
        if let StoreError::NewerIndex { path, .. } = &mut error {
            *path = dir.path().join(path.file_name().unwrap_or_default());
        }
        unsupported(&error)
    })
}
