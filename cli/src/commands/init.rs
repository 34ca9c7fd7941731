//! `tintype init`: creates a node's folder with a key and a configuration, for a node outside a testnet.

use super::settings::{SettingsArgs, host_config};
use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    output::table::fields,
    testnet::network_config::peer_id,
};
use clap::Args;
use ledger::{hash::Address, keys::PublicKey, store::disk::write_atomic};
use node::config::{NodeDir, read_genesis};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct InitArgs {
    /// Name of the node [default: name of the folder]
    #[arg(long)]
    pub name: Option<String>,
    /// Join the chain of this genesis.json; the file is copied into the folder
    #[arg(long, value_name = "FILE")]
    pub genesis: Option<PathBuf>,
    #[command(flatten)]
    pub settings: SettingsArgs,
}

/// The public identity of a node, as printed by `init --json` and read by `genesis`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeIdentity {
    pub name: String,
    pub address: Address,
    pub public_key: PublicKey,
    #[serde(default)]
    pub peer_id: String,
    #[serde(default)]
    pub dir: String,
}

/// The folder for a new node.
pub(super) fn folder(context: &Context) -> Result<NodeDir> {
    if !context.dir_given {
        return Err(Failure::usage(
            "--dir is required: the folder for the new node",
        ));
    }
    let dir = NodeDir::new(&context.dir);
    dir.check_volumes()?;
    Ok(dir)
}

pub(super) fn has_wal(dir: &NodeDir) -> Result<bool> {
    Ok(!ledger::store::volume::content(&dir.wal())?.is_empty())
}

pub fn run(context: &Context, args: &InitArgs) -> Result {
    let (dir, shown) = (folder(context)?, context.dir.display());
    if dir.config_file().exists() || dir.key_file().exists() || has_wal(&dir)? {
        let message = format!("{shown} already contains a node");
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    let name = args.name.clone().unwrap_or_else(|| context.folder_name());
    let config = args.settings.over(host_config(&name), context.out)?;
    let genesis = args.genesis.as_deref().map(read_genesis).transpose()?;
    let has_genesis = dir.genesis_file().exists();
    if let Some(given) = genesis.as_ref().filter(|_| has_genesis)
        && given.chain_id() != dir.genesis()?.chain_id()
    {
        let message = format!("{shown} already contains the genesis of another chain");
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    std::fs::create_dir_all(dir.path())
        .map_err(|e| Failure::io("cannot create the folder", dir.path(), &e))?;
    if let Some(genesis) = genesis.filter(|_| !has_genesis) {
        write_atomic(&dir.genesis_file(), genesis.to_json().as_bytes())?;
    }
    dir.write_config(&config)?;
    let key = dir.create_identity()?;
    let public_key = key.public_key();
    let identity = NodeIdentity {
        name,
        address: key.address(),
        public_key,
        peer_id: peer_id(&public_key),
        dir: shown.to_string(),
    };
    context.out.result(&identity, || {
        fields(&[
            ("name", identity.name.clone()),
            ("address", identity.address.to_bech32()),
            ("public key", identity.public_key.to_bech32()),
            ("peer id", identity.peer_id.clone()),
            ("next", next_step(&dir)),
        ])
    });
    Ok(())
}

pub(super) fn next_step(dir: &NodeDir) -> String {
    let genesis = dir.genesis_file();
    match genesis.exists() {
        true => format!("run `tintype node --dir {}`", dir.path().display()),
        false => format!(
            "create {} with `tintype genesis`, or copy it there",
            genesis.display()
        ),
    }
}
