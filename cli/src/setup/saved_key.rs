//! Gives a node's folder a key that has been kept elsewhere, for `init --key` and `join --key`.
//!
//! Nothing says what such a key has signed, so the folder gets no write-ahead log.

use crate::{
    failure::{Failure, Result},
    names::passphrase,
    testnet::{create::now, seeded},
};
use ledger::{genesis::Genesis, keys::SecretKey, store::volume, units::TimestampMs};
use node::config::{KeyFile, NodeDir, write_key};
use std::path::Path;

/// A genesis of this age is taken for that of a chain that has begun, where no node can say.
const NEW_CHAIN_MS_MAX: u64 = 3_600_000;

pub fn has_wal(dir: &NodeDir) -> Result<bool> {
    Ok(!volume::content(&dir.wal())?.is_empty())
}

/// Reads the key, and checks that it fits what is left in the folder.
pub fn read(file: &Path, dir: &NodeDir) -> Result<SecretKey> {
    let source = KeyFile::import(file)?;
    if source.device_uri().is_some() {
        return Err(Failure::usage("a node's own key cannot be in an HSM")
            .help("leave --key out, and give the key to `tintype signer`"));
    }
    let key = source.open(&passphrase::of_key)?;
    seeded::check_node_key(&key)?;
    let fits = if dir.key_file().exists() {
        dir.key()?.public_key() == key.public_key()
    } else {
        !has_wal(dir)? || dir.has_key(&key)
    };
    if !fits {
        let message = format!("{} is the folder of another key", dir.path().display());
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    Ok(key)
}

/// A public key looks like a secret one, and anybody could sign with it.
pub fn refuse_public(key: &SecretKey, genesis: &Genesis) -> Result {
    let mut keys = genesis.validators.iter().map(|one| one.public_key);
    if keys.any(|public| [public.0, public.address().0].contains(&key.seed())) {
        return Err(
            Failure::usage("--key has a public key or an address, not a secret key")
                .help("use a copy of the file `key` from the node's folder"),
        );
    }
    Ok(())
}

/// With `may_be_new`, the key votes at once if its peers show that the chain has not begun.
pub fn install(dir: &NodeDir, key: &SecretKey, may_be_new: bool) -> Result {
    dir.claim_volumes()?;
    if !has_wal(dir)? {
        dir.write_signer(key)?;
        if may_be_new {
            let genesis_min = TimestampMs(now().0.saturating_sub(NEW_CHAIN_MS_MAX));
            dir.mark_key_as_copied(Some(genesis_min))?;
        }
    }
    if !dir.key_file().exists() {
        write_key(&dir.key_file(), key)?;
    }
    Ok(())
}
