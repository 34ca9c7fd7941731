//! The folders in which a testnet is built, and the move of a complete one into place.

use crate::{
    failure::{Failure, Result},
    testnet::{Testnet, layout::SENTRIES_FILE, remove},
};
use ledger::store::disk;
use recovery::restore::report::REPORT_FILE;
use std::{fs, io::ErrorKind, path::Path};

/// Creates a folder and its missing parents, durably.
pub fn make_dir(dir: &Path) -> Result {
    disk::create_dir(dir).map_err(|error| {
        let failure = Failure::from(error);
        if failure.code != "io" {
            return failure;
        }
        // The parent may be a file, or a place such as /proc. Whatever the system's error is, the folder cannot be created there.
        Failure {
            code: "not_writable".into(),
            ..failure
        }
        .help("choose a writable folder with --dir or TINTYPE_DIR")
    })
}

pub(super) fn remove_staging(staging: &Testnet) -> Result {
    match fs::remove_dir_all(staging.dir()) {
        Err(e) if e.kind() != ErrorKind::NotFound => {
            Err(Failure::io("cannot remove", staging.dir(), &e))
        }
        _ => Ok(()),
    }
}

/// Moves the nodes from the staging folder to the testnet's folder, and the genesis last, durably.
pub(super) fn move_into_place(testnet: &Testnet, staging: &Testnet) -> Result {
    let rename = |from: &Path, to: &Path| {
        fs::rename(from, to).map_err(|e| Failure::io("cannot move", from, &e))
    };
    for node in staging.nodes()? {
        rename(node.dir.path(), testnet.node_dir(&node.name).path())?;
    }
    // An interrupted creation with other options may have left it.
    remove(&testnet.dir().join(SENTRIES_FILE))?;
    for name in [REPORT_FILE, SENTRIES_FILE] {
        let file = staging.dir().join(name);
        if file.exists() {
            rename(&file, &testnet.dir().join(name))?;
        }
    }
    disk::fsync_dir(testnet.dir())?;
    rename(&staging.genesis_file(), &testnet.genesis_file())?;
    Ok(disk::fsync_dir(testnet.dir())?)
}
