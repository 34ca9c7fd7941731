//! `tintype keys`: manages the client keys in a testnet's folder.

use crate::{
    failure::{Failure, Result},
    names::{Names, is_ambiguous_name},
    nodes::context::Context,
    output::table::{fields, table},
};
use clap::Subcommand;
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    text::secrets::concealed,
};
use node::config::{import_key, is_stdin, random_key, read_key, write_key};
use serde::Serialize;
use serde_json::json;
use std::path::{Path, PathBuf};

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// Create a key; the first transfer to it creates its account
    Add {
        /// Name of the new key
        name: String,
    },
    /// List all keys
    List,
    /// Show the address and public key of a key
    Show {
        /// Name of a key or node, or an address [default: the node of this folder]
        name: Option<String>,
    },
    /// Import a key from a file
    Import {
        /// Name of the imported key
        name: String,
        /// File from `keys export`, or an Ed25519 key from OpenSSL or ssh-keygen; `-` reads standard input
        file: PathBuf,
    },
    /// Print the secret seed of a key, or write it to a file that only you can read
    Export {
        /// Name of the key
        name: String,
        /// Output file [default: standard output]
        file: Option<PathBuf>,
    },
}

/// The public part of a key, as printed.
#[derive(Clone, Debug, Serialize)]
struct KeyInfo {
    name: String,
    address: Address,
    public_key: PublicKey,
}

impl KeyInfo {
    fn of(name: &str, key: &SecretKey) -> Self {
        let (name, address, public_key) = (name.to_owned(), key.address(), key.public_key());
        Self {
            name,
            address,
            public_key,
        }
    }

    fn text(&self) -> String {
        fields(&[
            ("name", self.name.clone()),
            ("address", self.address.to_bech32()),
            ("public key", self.public_key.to_bech32()),
        ])
    }
}

pub fn run(context: &Context, command: &KeysCommand) -> Result {
    let names = Names::of(&context.dir);
    match command {
        KeysCommand::Add { name } => store(context, &names, name, &random_key()),
        KeysCommand::Import { name, file } => store(context, &names, name, &import(&names, file)?),
        KeysCommand::List => list(context, &names),
        KeysCommand::Show { name } => {
            let name = name.clone().or_else(|| names.own_name()).ok_or_else(|| {
                Failure::usage("which key? This is not a node's folder")
                    .help("give a name, or set --dir to the folder of a node")
            })?;
            let info = find(&names, &name)?;
            context.out.result(&info, || info.text());
            Ok(())
        }
        KeysCommand::Export { name, file } => export(context, &names, name, file.as_deref()),
    }
}

fn store(context: &Context, names: &Names, name: &str, key: &SecretKey) -> Result {
    let file = names.key_file(name)?;
    if is_ambiguous_name(name) {
        let message = format!(
            "invalid key name {}: it looks like an address",
            concealed(name)
        );
        return Err(Failure::usage(message).help("choose a name that is not a hexadecimal number"));
    }
    if let Some(other) = names.lookalike(name)? {
        let message = format!(
            "{name} differs from {other} only in case, so one would get what is meant for the other"
        );
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    if names.is_node(name) {
        let message = format!("a node of this testnet is already named {name}");
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    if file.exists() {
        let message = format!("key {name:?} already exists: {}", file.display());
        return Err(Failure::failed("exists", message).help("choose another name"));
    }
    if let Some(dir) = file.parent() {
        std::fs::create_dir_all(dir)
            .map_err(|e| Failure::io("cannot create the folder", dir, &e))?;
    }
    write_key(&file, key)?;
    let info = KeyInfo::of(name, key);
    context.out.result(&info, || info.text());
    Ok(())
}

fn all(names: &Names) -> Result<Vec<KeyInfo>> {
    let found = names.client_keys()?;
    found
        .iter()
        .map(|name| Ok(KeyInfo::of(name, &read_key(&names.key_file(name)?)?)))
        .collect()
}

fn list(context: &Context, names: &Names) -> Result {
    let keys = all(names)?;
    context.out.result(&json!({"keys": keys}), || {
        let row = |k: &KeyInfo| {
            vec![
                k.name.clone(),
                k.address.to_bech32(),
                k.public_key.to_bech32(),
            ]
        };
        let rows: Vec<Vec<String>> = keys.iter().map(row).collect();
        table(&["NAME", "ADDRESS", "PUBLIC-KEY"], &rows)
    });
    Ok(())
}

fn find(names: &Names, text: &str) -> Result<KeyInfo> {
    let by_prefix = || names.secret(&names.address(text).ok()?.to_bech32()).ok();
    let key = names
        .secret(text)
        .or_else(|failure| by_prefix().ok_or(failure))?;
    let is_named = names.is_node(text) || names.key_file(text).is_ok_and(|file| file.is_file());
    let name = names.name_of(&key.address()).filter(|_| !is_named);
    Ok(KeyInfo::of(name.as_deref().unwrap_or(text), &key))
}

/// Reads a key. A public key or an address looks like a seed, and anybody could sign with it.
fn import(names: &Names, file: &Path) -> Result<SecretKey> {
    let key = import_key(file)?;
    let readings = [PublicKey(key.seed()).address(), Address(key.seed())];
    match readings.iter().find_map(|address| names.name_of(address)) {
        Some(name) => {
            let message = format!(
                "{} has the public key or the address of {name}, not a secret key",
                file.display()
            );
            Err(Failure::failed("key_malformed", message)
                .help("`tintype keys export NAME FILE` creates a key file"))
        }
        None => Ok(key),
    }
}

fn export(context: &Context, names: &Names, name: &str, file: Option<&Path>) -> Result {
    let key = names.secret(name)?;
    let mut document = json!(KeyInfo::of(name, &key));
    if let Some(file) = file.filter(|file| !is_stdin(file)) {
        write_key(file, &key)?;
        let file = file.display().to_string();
        document["file"] = json!(file);
        context.out.result(&document, || {
            format!("exported {name} to {file}; anyone who can read this file can sign as {name}")
        });
        return Ok(());
    }
    let seed = hex::encode(key.seed());
    document["seed"] = json!(seed);
    context.out.result(&document, || seed.clone());
    Ok(())
}
