//! `tintype init`: creates a node's folder with a key and a configuration, for a node outside a testnet.

use super::{
    saved_key::{self, has_wal},
    settings::{SettingsArgs, host_config},
};
use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
    output::table::fields,
    testnet::network_config::peer_id,
};
use clap::Args;
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    store::{
        disk::{names, write_atomic},
        volume,
    },
};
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
    /// Use this saved key, and no new one. If its chain has begun, a validator first learns from the others where it may vote
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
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

pub fn run(context: &Context, args: &InitArgs) -> Result {
    let (dir, shown) = (folder(context)?, context.dir.display());
    let saved = args.key.as_deref().map(|file| saved_key::read(file, &dir));
    let saved = saved.transpose()?;
    let is_taken = match saved {
        Some(_) => dir.config_file().exists() && dir.key_file().exists(),
        None => dir.config_file().exists() || dir.key_file().exists() || has_wal(&dir)?,
    };
    if is_taken {
        let message = format!("{shown} already contains a node");
        return Err(Failure::failed("exists", message).help(
            "choose another --dir; to complete a node that has lost files, add `--key FILE`",
        ));
    }
    let name = args.name.clone().unwrap_or_else(|| context.folder_name());
    let config = match dir.config_file().exists() {
        true => dir.config()?,
        false => host_config(&name),
    };
    let config = args.settings.over(config, context.out)?;
    let genesis = args.genesis.as_deref().map(read_genesis).transpose()?;
    let has_genesis = dir.genesis_file().exists();
    if let Some(given) = genesis.as_ref().filter(|_| has_genesis)
        && given.chain_id() != dir.genesis()?.chain_id()
    {
        let message = format!("{shown} already contains the genesis of another chain");
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    let key = all_or_nothing(&dir, || {
        if let Some(genesis) = genesis.filter(|_| !has_genesis) {
            write_atomic(&dir.genesis_file(), genesis.to_json().as_bytes())?;
        }
        let key = match saved {
            Some(key) => adopt(context, &dir, &key).map(|()| key)?,
            None => dir.create_identity()?,
        };
        Ok(dir.write_config(&config).map(|()| key)?)
    })?;
    let public_key = key.public_key();
    let identity = NodeIdentity {
        name: config.name,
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

/// Creates the folder and runs `fill`. If that fails, the files that it has added are removed.
pub(super) fn all_or_nothing<T>(dir: &NodeDir, fill: impl FnOnce() -> Result<T>) -> Result<T> {
    let existed = dir.path().exists();
    std::fs::create_dir_all(dir.path())
        .map_err(|e| Failure::io("cannot create the folder", dir.path(), &e))?;
    let before = content_with_hidden(dir)?;
    let had_wal = has_wal(dir)?;
    fill().inspect_err(|_| {
        let mut added = content_with_hidden(dir).unwrap_or_default();
        added.retain(|name| !before.contains(name));
        let added = added.iter().map(|name| dir.path().join(name));
        for path in added.chain((!had_wal).then(|| dir.wal())) {
            let _ = volume::clear(&path);
        }
        if !existed {
            let _ = std::fs::remove_dir(dir.path());
        }
    })
}

/// A program's project has hidden files of its own, such as `.gitignore`.
fn content_with_hidden(dir: &NodeDir) -> Result<Vec<String>> {
    let mut all = names(dir.path())?;
    all.retain(|name| name.starts_with('.'));
    all.extend(volume::content(dir.path())?);
    Ok(all)
}

/// A validator that needs no other one has nobody to ask whether its chain has begun.
fn adopt(context: &Context, dir: &NodeDir, key: &SecretKey) -> Result {
    if dir.genesis_file().exists() {
        let genesis = dir.genesis()?;
        saved_key::refuse_public(key, &genesis)?;
        if node::runtime::decides_alone(&genesis, key.public_key()) && !has_wal(dir)? {
            context.out.note(
                "warning: this key decides alone. If its chain has run before, do not start this \
                 node: use `tintype restore` with a backup, or with the folder of another node",
            );
        }
    }
    saved_key::install(dir, key, true)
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
