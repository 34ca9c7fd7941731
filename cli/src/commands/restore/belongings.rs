//! Takes an operator's own files along to a restored chain: keys, names, tokens and credentials.
//!
//! Secrets come only from the folder beside `--key`, because a source may be another operator's.

use super::RestoreArgs;
use crate::{
    failure::{Failure, Result},
    home::inherited::{self, AccountNames},
    nodes::credentials,
    testnet::Testnet,
};
use ledger::{
    genesis::Genesis,
    store::{disk, volume},
};
use node::config::{Config, NodeDir, is_name, read_genesis, read_tokens};
use std::{fs, path::Path};

/// The accounts' names in the genesis of the chain that `new` continues, and beside that file.
pub fn names(args: &RestoreArgs, own: Option<&NodeDir>, new: &Genesis) -> Result<AccountNames> {
    let sources = args
        .from
        .iter()
        .map(|source| NodeDir::new(source).genesis_file());
    let files = own.map(NodeDir::genesis_file).into_iter();
    let files = files.chain(args.trust.genesis.clone()).chain(sources);
    let is_old = |old: &Genesis| {
        new.continues
            .is_some_and(|last| last.chain_id == old.chain_id())
    };
    let old = files
        .filter(|file| file.is_file())
        .find_map(|file| read_genesis(&file).ok().filter(is_old));
    let trusted = own
        .map(NodeDir::path)
        .or_else(|| args.trust.genesis.as_ref()?.parent());
    let mut names = trusted
        .map(inherited::read)
        .transpose()?
        .unwrap_or_default();
    names.extend(old.iter().flat_map(inherited::of_genesis));
    Ok(names)
}

/// Copies what the new folder does not have yet. Returns a sentence about the keys.
pub fn copy_secrets(old: &NodeDir, new: &NodeDir) -> Result<String> {
    for (url, stored) in credentials::read(old.path())? {
        credentials::store(new.path(), &url, &stored)?;
    }
    if !new.tokens_file().exists() && old.tokens_file().exists() {
        new.write_tokens(read_tokens(&old.tokens_file())?)?;
    }
    let [from, to] = [old, new].map(|dir| Testnet::at(dir.path()).keys_dir());
    if !from.is_dir() || !old.config_file().exists() || old == new {
        return Ok(format!(
            "To use the old accounts, copy their keys to {}.",
            to.display()
        ));
    }
    disk::create_dir(&to)?;
    let mut left = Vec::new();
    for name in disk::names(&from)? {
        if volume::is_foreign(&name) && !is_name(&name) {
            continue;
        }
        let (file, copy) = (from.join(&name), to.join(&name));
        if file.is_file() && !copy.exists() {
            copy_key(&file, &copy).map_err(|error| Failure::io("cannot copy", &file, &error))?;
        } else if !file.is_file() || fs::read(&file).ok() != fs::read(&copy).ok() {
            left.push(name);
        }
    }
    disk::fsync_dir(&to)?;
    let except = match left.is_empty() {
        true => String::new(),
        false => format!(", except {}: copy these yourself", left.join(", ")),
    };
    Ok(format!(
        "The keys in {} were copied{except}.",
        from.display()
    ))
}

/// Copies the certificate and its key, if the settings expect them inside the new folder.
pub fn copy_tls_files(config: &Config, old: &NodeDir, new: &NodeDir) -> Result {
    let home = std::path::absolute(new.path()).unwrap_or_default();
    for file in (config.http.tls_certificate.iter()).chain(&config.http.tls_key) {
        // The path is absolute if the new folder has taken the place of the old one.
        let inside = file.strip_prefix(&home).unwrap_or(file);
        let (from, to) = (old.path().join(inside), home.join(inside));
        if from.is_file() && !to.exists() {
            let folder = to.parent().unwrap_or(&home);
            disk::create_dir(folder)?;
            copy_key(&from, &to).map_err(|error| Failure::io("cannot copy", &from, &error))?;
            disk::fsync_dir(folder)?;
        }
    }
    Ok(())
}

/// A link stays one, so that its secret reaches no further disk.
fn copy_key(from: &Path, to: &Path) -> std::io::Result<()> {
    if from.is_symlink() {
        return std::os::unix::fs::symlink(from.canonicalize()?, to);
    }
    let mut copy = tempfile::NamedTempFile::new_in(to.parent().unwrap_or(Path::new(".")))?;
    std::io::copy(&mut fs::File::open(from)?, &mut copy)?;
    copy.as_file().sync_all()?;
    Ok(copy.persist(to).map(drop)?)
}
