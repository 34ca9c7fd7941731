//! Gives a folder with remotes its root of trust: the genesis of their chain.
//!
//! The chain id is the hash of the genesis, so a folder that knows the id need not trust the node
//! that sends the file. A folder that knows no id trusts the first remote that answers.

use super::{REMOTE_TIMEOUT, context::Context};
use crate::failure::{Exit, Failure, Result};
use client::{Client, paths};
use ledger::{genesis::Genesis, hash::ChainId};
use node::config::NodeDir;
use std::{
    fs::Permissions, io, io::Write, os::unix::fs::PermissionsExt, path::Path, time::Duration,
};

/// A genesis with many accounts has megabytes.
const GENESIS_TIMEOUT: Duration = Duration::from_secs(60);

/// The folder's genesis. If it has only remotes, as when they did not answer `remote add`, the
/// genesis is fetched from `node` and saved.
///
/// # Errors
/// If there is a genesis that cannot be read, or the node does not send that of the remotes' chain.
pub fn pinned_genesis(context: &Context, node: &Client) -> Result<Option<Genesis>> {
    let dir = &context.dir;
    if dir.has_genesis() {
        return dir.genesis().map(Some);
    }
    let is_remote = dir.remotes()?.iter().any(|one| one.url == node.url());
    let chain = match dir.chain_id()? {
        Some(chain) => chain,
        None if is_remote => node.status(REMOTE_TIMEOUT)?.chain_id,
        None => return Ok(None),
    };
    let (genesis, bytes) = fetch_genesis(node, chain)?;
    let file = dir.files().genesis_file();
    if may_pin(dir) && save_new(&file, &bytes).is_ok() {
        let note = format!("pinned chain {chain} in {}", file.display());
        context.out.note(&note);
    }
    Ok(Some(genesis))
}

/// In a node's folder the genesis also decides which chain the node runs, so only its operator
/// puts one there.
pub fn may_pin(dir: &Path) -> bool {
    !NodeDir::new(dir).config_file().exists()
}

/// Returns the genesis of `chain`, and its file.
///
/// # Errors
/// `verification_failed` if the node sends another one.
pub fn fetch_genesis(client: &Client, chain: ChainId) -> Result<(Genesis, Vec<u8>)> {
    let (status, bytes) = client.download(paths::GENESIS, GENESIS_TIMEOUT)?;
    if status != 200 {
        return Err(client.error_from(paths::GENESIS, status, &bytes).into());
    }
    if let Ok(genesis) = Genesis::from_json(&bytes)
        && genesis.chain_id() == chain
    {
        return Ok((genesis, bytes));
    }
    let name = client.name();
    let message = format!("{name} did not send the genesis of chain {chain}");
    Err(
        Failure::new(Exit::Disagreement, "verification_failed", message)
            .help("use another node, or copy genesis.json into the folder"),
    )
}

/// Several reads may do this at once, and hold no lock.
fn save_new(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut builder = tempfile::Builder::new();
    let builder = builder.permissions(Permissions::from_mode(0o666));
    let mut new = builder.tempfile_in(file.parent().unwrap_or(file))?;
    new.write_all(bytes)?;
    new.as_file().sync_all()?;
    new.persist_noclobber(file)?;
    std::fs::File::open(file.parent().unwrap_or(file))?.sync_all()
}
