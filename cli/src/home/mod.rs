//! The folder that a command works in: a testnet, the folder of one node, or a folder with remotes.
//!
//! A command opens its [`Home`] once, and all clones share what was read. Opening reads nothing, so
//! a command pays only for the files that it needs.
//!
//! | part | read |
//! |---|---|
//! | the genesis | when first needed, and again if the file has changed, as under a live view |
//! | the [`AddressBook`] | when first needed, and again after [`Home::reload`] |
//! | the remotes | each time, because the file is small |

mod address_book;
pub mod inherited;
#[cfg(test)]
mod tests;

pub use address_book::AddressBook;

use crate::{
    failure::{Failure, Result},
    testnet::Testnet,
};
use ledger::{
    genesis::Genesis,
    hash::{Address, ChainId},
};
use node::config::{ConfigError, NodeDir, Remote, read_remotes, remotes_file};
use std::{
    ffi::OsStr,
    ops::Deref,
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::SystemTime,
};

/// The folder of `--dir`, whether it exists or not. It dereferences to its path.
#[derive(Clone, Debug)]
pub struct Home(Arc<OpenedHome>);

#[derive(Debug)]
struct OpenedHome {
    files: Testnet,
    genesis: Mutex<Option<Arc<LoadedGenesis>>>,
    address_book: Mutex<Option<Arc<AddressBook>>>,
}

#[derive(Debug)]
struct LoadedGenesis {
    /// The inode, size and modification time that the file had before it was read.
    version: Option<(u64, u64, SystemTime)>,
    genesis: Genesis,
    chain_id: OnceLock<ChainId>,
}

impl Home {
    pub fn at(dir: impl AsRef<Path>) -> Self {
        Self(Arc::new(OpenedHome {
            files: Testnet::at(dir.as_ref()),
            genesis: Mutex::default(),
            address_book: Mutex::default(),
        }))
    }

    /// The files of the folder. Each kind of folder names them as a testnet does.
    pub fn files(&self) -> &Testnet {
        &self.0.files
    }

    /// The folder as that of one node, if it is one.
    pub fn own_node(&self) -> Option<NodeDir> {
        Some(NodeDir::new(self)).filter(|dir| dir.config_file().is_file())
    }

    pub fn has_genesis(&self) -> bool {
        self.files().genesis_file().exists()
    }

    /// The folder may exist without a chain, because `keys add` creates it.
    pub fn names_chain(&self) -> bool {
        self.has_genesis() || remotes_file(self).exists()
    }

    pub fn genesis(&self) -> Result<Genesis> {
        Ok(self.load_genesis()?.genesis.clone())
    }

    /// `None` without the file. One that cannot be read is an error, so that it disables no check.
    pub fn genesis_if_any(&self) -> Result<Option<Genesis>> {
        self.has_genesis().then(|| self.genesis()).transpose()
    }

    /// The chain that the folder is for: that of its genesis, or else that of its remotes.
    pub fn chain_id(&self) -> Result<Option<ChainId>> {
        if !self.has_genesis() {
            return Ok(self.remotes()?.iter().find_map(|remote| remote.chain_id));
        }
        let loaded = self.load_genesis()?;
        let hash = || loaded.genesis.chain_id();
        Ok(Some(*loaded.chain_id.get_or_init(hash)))
    }

    /// # Errors
    /// `config_malformed` if the file is invalid.
    pub fn remotes(&self) -> Result<Vec<Remote>> {
        let help = "fix the file, or delete it and add the nodes again with `tintype remote add`";
        read_remotes(self).map_err(|error| match error {
            ConfigError::Malformed { .. } | ConfigError::Value { .. } => {
                Failure::from(error).help(help)
            }
            error => error.into(),
        })
    }

    /// Whether the node with this address is known to have left. Only a testnet's folder can tell,
    /// because it contains all of its nodes.
    pub fn has_left(&self, address: &Address) -> bool {
        let nodes = self.files().nodes().unwrap_or_default();
        let local = nodes
            .iter()
            .map(|node| Some(node.dir.key().ok()?.public_key()));
        let remotes = self.remotes().unwrap_or_default().into_iter();
        let mut keys = local.chain(remotes.map(|remote| remote.public_key));
        // A node whose key is unknown may be this one.
        !nodes.is_empty() && keys.all(|key| key.is_some_and(|key| key.address() != *address))
    }

    pub fn address_book(&self) -> Arc<AddressBook> {
        let mut book = lock(&self.0.address_book);
        Arc::clone(book.get_or_insert_with(|| Arc::new(AddressBook::read(self))))
    }

    /// Forgets the names. A command calls this after it has added or changed keys or nodes.
    pub fn reload(&self) {
        *lock(&self.0.address_book) = None;
    }

    fn load_genesis(&self) -> Result<Arc<LoadedGenesis>> {
        let file = self.files().genesis_file().metadata().ok();
        let version = file.and_then(|file| Some((file.ino(), file.len(), file.modified().ok()?)));
        let mut loaded = lock(&self.0.genesis);
        if let Some(loaded) = loaded.as_ref().filter(|loaded| loaded.version == version) {
            return Ok(Arc::clone(loaded));
        }
        let new = LoadedGenesis {
            version,
            genesis: self.files().genesis()?,
            chain_id: OnceLock::new(),
        };
        Ok(Arc::clone(loaded.insert(Arc::new(new))))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Deref for Home {
    type Target = Path;

    fn deref(&self) -> &Path {
        self.files().dir()
    }
}

impl AsRef<Path> for Home {
    fn as_ref(&self) -> &Path {
        self
    }
}

impl AsRef<OsStr> for Home {
    fn as_ref(&self) -> &OsStr {
        self.as_os_str()
    }
}
