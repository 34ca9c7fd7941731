//! `tintype keys`: manages the client keys in a testnet's folder.

use crate::{
    failure::{Failure, Result},
    names::{
        Names, is_ambiguous_name, passphrase,
        typed::{TypedIdentities, unknown_hex},
    },
    nodes::context::Context,
    output::table::{fields, table},
    testnet::{create::make_dir, lock::lock_testnet, seeded},
};
use clap::Subcommand;
use client::{Client, api, paths};
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    text::secrets::concealed,
};
use node::config::{
    KeyFile, encrypt_key, is_stdin, link_account, random_key, with_public_key, write_key_text,
};
use serde::Serialize;
use serde_json::json;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// Create a key; the first transfer to it creates its account
    Add {
        /// Name of the new key
        name: String,
        /// Encrypt it with a passphrase
        #[arg(long)]
        protect: bool,
    },
    /// Set, change or remove the passphrase of a key
    Protect {
        /// Name of the key
        name: String,
        /// Read the new passphrase from this file [default: that of --passphrase-file, or ask]
        #[arg(long, value_name = "FILE")]
        new_passphrase_file: Option<PathBuf>,
        /// Store the key without a passphrase
        #[arg(long, conflicts_with = "new_passphrase_file")]
        remove: bool,
    },
    /// Set the account that a key signs for, after `tx key replace` on another host
    Account {
        /// Name of the key
        name: String,
        /// Name or address of the account
        account: String,
        /// Confirm an address in hex that no node knows. Hex has no checksum
        #[arg(long)]
        new_address: bool,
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
        /// File from `keys export`, or an Ed25519 key from OpenSSL or ssh-keygen, or the PKCS #11 URI of one; `-` reads standard input
        file: PathBuf,
    },
    /// Print a secret key, or write it to a file that only you can read
    ///
    /// A key with a passphrase stays encrypted. A key that has replaced another one is exported with its account.
    Export {
        /// Name of the key
        name: String,
        /// Output file [default: standard output]
        file: Option<PathBuf>,
        /// Export a key that has a passphrase as its unencrypted seed
        #[arg(long)]
        plain: bool,
    },
}

/// The public part of a key, as printed.
#[derive(Clone, Debug, Serialize)]
struct KeyInfo {
    name: String,
    address: Address,
    public_key: PublicKey,
    /// The forms with a checksum, which commands accept without `--new-address`.
    address_text: String,
    public_key_text: String,
    /// The address again, if the key has replaced that account's first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<Address>,
}

impl KeyInfo {
    fn of(name: &str, key: &SecretKey) -> Self {
        Self::new(name, (key.public_key(), key.address()))
    }

    fn new(name: &str, (public_key, address): (PublicKey, Address)) -> Self {
        Self {
            name: name.to_owned(),
            address,
            public_key,
            address_text: address.to_bech32(),
            public_key_text: public_key.to_bech32(),
            account: Some(address).filter(|address| *address != public_key.address()),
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
        KeysCommand::Add { name, protect } => {
            let (file, key) = (free_file(&names, name)?, random_key());
            let passphrase = protect.then(|| passphrase::choose(None)).transpose()?;
            store(context, (name, &file), &key, &text_of(&key, passphrase)?)
        }
        KeysCommand::Import { name, file } => {
            let (key, text) = import(&names, file)?;
            seeded::check_key(&key, context.dir.files())?;
            store(context, (name, &free_file(&names, name)?), &key, &text)
        }
        KeysCommand::Protect {
            name,
            new_passphrase_file,
            remove,
        } => {
            let (file, key) = (client_key(&names, name)?, names.secret(name)?);
            let new = (!remove).then(|| passphrase::choose(new_passphrase_file.as_deref()));
            let text = text_of(&key, new.transpose()?)?;
            // The link holds for both forms of the key, so it comes first.
            link_account(&file, key.signs_for())?;
            write_key_text(&file, &text, true)?;
            show(context, &names, name)
        }
        KeysCommand::Account {
            name,
            account,
            new_address,
        } => {
            let mut typed = TypedIdentities::new(&names);
            let (file, account) = (client_key(&names, name)?, typed.address(account)?);
            // Payments to the key's name will go to this address.
            if typed.is_unchecked(&account.0) && !new_address && !has_account(context, &account) {
                return Err(unknown_hex(&account.0));
            }
            let own = names.identity(name)?.0.address();
            link_account(&file, Some(account).filter(|account| *account != own))?;
            publish_name(context);
            show(context, &names, name)
        }
        KeysCommand::List => list(context, &names),
        KeysCommand::Show { name } => {
            let name = name.clone().or_else(|| names.own_name()).ok_or_else(|| {
                Failure::usage("which key? This is not a node's folder")
                    .help("give a name, or set --dir to the folder of a node")
            })?;
            show(context, &names, &name)
        }
        KeysCommand::Export { name, file, plain } => {
            export(context, &names, name, file.as_deref(), *plain)
        }
    }
}

fn has_account(context: &Context, address: &Address) -> bool {
    let ask = |client: Client| client.get::<api::Account>(&paths::account(address)).is_ok();
    context.client().is_ok_and(ask)
}

fn show(context: &Context, names: &Names, name: &str) -> Result {
    let info = find(names, name)?;
    context.out.result(&info, || info.text());
    Ok(())
}

/// A node could not start with a key that these commands have changed.
fn client_key(names: &Names, name: &str) -> Result<PathBuf> {
    let file = names.file_of(name)?;
    match names.key_file(name).is_ok_and(|own| own == file) {
        true => Ok(file),
        false => Err(Failure::usage("this is not the name of a client's key")
            .help("see `tintype keys list`; `tintype signer` protects a validator's key")),
    }
}

/// What the file of a key has.
fn text_of(key: &SecretKey, passphrase: Option<Zeroizing<String>>) -> Result<Zeroizing<String>> {
    let seed = key
        .try_seed()
        .ok_or_else(|| Failure::usage("an HSM does not give its key away"))?;
    let encrypted = passphrase
        .map(|passphrase| encrypt_key(key, &passphrase))
        .transpose();
    let encrypted = encrypted.map_err(|error| Failure::failed("key_locked", error.to_string()))?;
    Ok(Zeroizing::new(
        encrypted.unwrap_or_else(|| hex::encode(seed)),
    ))
}

/// The file for a new key with this name.
fn free_file(names: &Names, name: &str) -> Result<PathBuf> {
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
    Ok(file)
}

fn store(context: &Context, (name, file): (&str, &Path), key: &SecretKey, text: &str) -> Result {
    if let Some(dir) = file.parent() {
        make_dir(dir)?;
    }
    create_key_file(file, key, text)?;
    publish_name(context);
    let info = KeyInfo::of(name, key);
    context.out.result(&info, || info.text());
    Ok(())
}

/// The key is stored, so nothing may fail the command now.
fn publish_name(context: &Context) {
    context.dir.reload();
    let testnet = context.dir.files();
    if let Err(failure) = lock_testnet(testnet).and_then(|_lock| testnet.publish_accounts()) {
        let note = format!("warning: the explorer cannot show this name: {failure}");
        context.out.note(&note);
    }
}

/// Leaves no key without its link, since it would stand for another account.
fn create_key_file(file: &Path, key: &SecretKey, text: &str) -> Result {
    write_key_text(file, text, false)?;
    Ok(link_account(file, key.signs_for()).inspect_err(|_| drop(std::fs::remove_file(file)))?)
}

fn all(names: &Names) -> Result<Vec<KeyInfo>> {
    let found = names.client_keys()?;
    found
        .iter()
        .map(|name| Ok(KeyInfo::new(name, names.identity(name)?)))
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
    let by_prefix = || names.identity(&names.address(text).ok()?.to_bech32()).ok();
    let key = names
        .identity(text)
        .or_else(|failure| by_prefix().ok_or(failure))?;
    let is_named = names.is_node(text) || names.key_file(text).is_ok_and(|file| file.is_file());
    let name = names.name_of(&key.1).filter(|_| !is_named);
    Ok(KeyInfo::new(name.as_deref().unwrap_or(text), key))
}

/// Reads a key. A public key or an address looks like a seed, and anybody could sign with it.
/// Also returns the text to store, which is protected like the file.
fn import(names: &Names, file: &Path) -> Result<(SecretKey, Zeroizing<String>)> {
    let source = KeyFile::import(file)?;
    let key = source.open(&passphrase::of_key)?;
    if let Some(uri) = source.device_uri() {
        return Ok((key.clone(), Zeroizing::new(with_public_key(&key, uri))));
    }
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
        None => text_of(&key, passphrase_of(&source, file)?).map(|text| (key, text)),
    }
}

/// Like [`text_of`], with the account of a key that has replaced another. An export travels
/// without the link beside it, and the seed alone stands for another account.
fn exported_text(
    name: &str,
    key: &SecretKey,
    passphrase: Option<Zeroizing<String>>,
) -> Result<Zeroizing<String>> {
    let is_protected = passphrase.is_some();
    let text = text_of(key, passphrase)?;
    let Some(account) = key.signs_for() else {
        return Ok(text);
    };
    if is_protected {
        return Ok(Zeroizing::new(KeyFile::text_with_account(&text, &account)));
    }
    let mut document = json!(KeyInfo::of(name, key));
    document["seed"] = json!(*text);
    Ok(Zeroizing::new(document.to_string()))
}

fn export(
    context: &Context,
    names: &Names,
    name: &str,
    file: Option<&Path>,
    plain: bool,
) -> Result {
    let source = names.file_of(name)?;
    let stored = KeyFile::read(&source)?;
    let key = stored.open(&passphrase::of_key)?;
    let passphrase = passphrase_of(&stored, &source)?.filter(|_| !plain);
    let is_encrypted = passphrase.is_some();
    let text = exported_text(name, &key, passphrase)?;
    let mut document = json!(KeyInfo::of(name, &key));
    if let Some(file) = file.filter(|file| !is_stdin(file)) {
        create_key_file(file, &key, &text)?;
        let file = file.display().to_string();
        document["file"] = json!(file);
        context.out.result(&document, || {
            if is_encrypted {
                return format!("exported {name} to {file}, encrypted with its passphrase");
            }
            format!("exported {name} to {file}; anyone who can read this file can sign as {name}")
        });
        return Ok(());
    }
    if is_encrypted {
        document["encrypted_key"] = json!(*text);
    } else {
        document["seed"] = json!(*text_of(&key, None)?);
    }
    context.out.result(&document, || text.to_string());
    Ok(())
}

/// The passphrase that has opened a key file, if that is encrypted.
fn passphrase_of(key: &KeyFile, file: &Path) -> Result<Option<Zeroizing<String>>> {
    let is_encrypted = key.is_protected() && key.device_uri().is_none();
    let passphrase = is_encrypted.then(|| passphrase::of_key(file)).transpose();
    passphrase.map_err(|error| Failure::failed("key_locked", error.to_string()))
}
