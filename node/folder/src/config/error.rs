//! Why a node's folder cannot be used.

use ledger::genesis::GenesisError;
use std::{
    io,
    path::{Path, PathBuf},
};

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// Replacing a file or creating the write-ahead log failed.
    #[error(transparent)]
    Store(#[from] ledger::store::StoreError),
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    /// `tintype.toml` is not valid TOML, or has a wrong field.
    #[error("{path}, line {line}: {message}")]
    Malformed {
        path: PathBuf,
        /// Counted from 1.
        line: usize,
        message: String,
    },
    #[error("{path}: {field} is {value}, but must be {wanted}")]
    Value {
        path: PathBuf,
        /// Name of the setting, for example `snapshots.keep`.
        field: &'static str,
        value: String,
        /// Describes the valid values.
        wanted: &'static str,
    },
    #[error("other users can read {path} (mode {mode:o}): {advice}")]
    KeyExposed {
        path: PathBuf,
        mode: u32,
        advice: String,
    },
    #[error("{path} is not a key file: {why}")]
    KeyMalformed { path: PathBuf, why: KeyFormatError },
    #[error("cannot use {path} for TLS: {why}")]
    Tls { path: PathBuf, why: String },
    #[error("{path}: {source}")]
    Genesis { path: PathBuf, source: GenesisError },
    /// The passphrase is missing or wrong, or the key's device refuses it.
    #[error("cannot open the key {}: {why}", path.display())]
    KeyLocked { path: PathBuf, why: String },
    /// Trying again is safe, because it spends no attempt on a PIN.
    #[error("cannot open the key {}: {why}", path.display())]
    DeviceAway { path: PathBuf, why: String },
}

/// Why a file has no usable key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyFormatError {
    #[error("expected 64 hex digits, or a key from `keys export`, OpenSSL or ssh-keygen")]
    Unknown,
    #[error("it has a public key or an address, and no secret key")]
    Public,
    #[error("it has a passphrase: remove that from a copy, with `openssl pkey` or `ssh-keygen -p`")]
    Encrypted,
    #[error("its key is not an Ed25519 key")]
    Algorithm,
    #[error("it is damaged, or its secret does not belong to its public key")]
    Damaged,
    #[error("it has several secret keys: keep one of them in the file")]
    Several,
}

impl ConfigError {
    pub fn io(path: &Path, source: io::Error) -> Self {
        let path = path.to_owned();
        Self::Io { path, source }
    }
}
