//! The file `signer`: the public key that a folder's write-ahead log was made for.
//!
//! A new folder has a log that says "never signed". That is true only of the key that was made with
//! it, and not of an older key that is then copied or mounted in its place.

use super::{ConfigError, NodeDir};
use ledger::{keys::SecretKey, store::disk::write_atomic};
use std::{fs, io::ErrorKind, path::PathBuf};

impl NodeDir {
    fn signer_file(&self) -> PathBuf {
        self.path().join("signer")
    }

    pub fn write_signer(&self, key: &SecretKey) -> Result<(), ConfigError> {
        let line = format!("{}\n", key.public_key().to_bech32());
        Ok(write_atomic(&self.signer_file(), line.as_bytes())?)
    }

    /// Whether this is the node's key. A linked one can be out of reach while the node is stopped.
    pub fn has_key(&self, key: &SecretKey) -> bool {
        match self.key() {
            Ok(own) => own.address() == key.address(),
            Err(_) => {
                self.signer_file().exists() && matches!(self.has_other_signer(key), Ok(false))
            }
        }
    }

    /// Whether the folder was made for another key. A folder of an earlier release does not say.
    ///
    /// # Errors
    /// If the file exists and cannot be read.
    pub fn has_other_signer(&self, key: &SecretKey) -> Result<bool, ConfigError> {
        match fs::read(self.signer_file()) {
            Ok(line) => Ok(line.trim_ascii() != key.public_key().to_bech32().as_bytes()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(ConfigError::io(&self.signer_file(), error)),
        }
    }
}
