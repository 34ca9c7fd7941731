//! Files with secrets: the node's key (the seed as 64 hex digits) and the API token.
//!
//! They are created for their owner alone. A key may also be open to its group, because that is how
//! Kubernetes and systemd hand a secret of root to a service.

use super::{
    ConfigError, KeyFormatError,
    files::{is_stdin, read_bytes, read_text},
    key_formats::parse_key,
};
use ledger::{keys::SecretKey, store::disk::fsync_dir};
use rustix::{
    fs::{Access, access},
    io::Errno,
};
use std::{
    fs,
    io::{ErrorKind, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt},
    path::Path,
};

/// Far more than any key with its comments.
pub const KEY_BYTES_MAX: u64 = 64 << 10;

/// Reads a key file, whoever else can read it.
pub fn import_key(path: &Path) -> Result<SecretKey, ConfigError> {
    let parsed = match read_bytes(path, KEY_BYTES_MAX) {
        Ok(bytes) => parse_key(&bytes),
        Err(error) if error.kind() == ErrorKind::FileTooLarge => Err(KeyFormatError::Unknown),
        Err(error) => return Err(ConfigError::io(path, error)),
    };
    parsed.map_err(|why| ConfigError::KeyMalformed {
        path: path.to_owned(),
        why,
    })
}

/// Reads a key file.
///
/// # Errors
/// If the file holds no valid key, or if it is open to all users. The first is checked first: nobody should change the permissions of a
/// file that was named by mistake.
pub fn read_key(path: &Path) -> Result<SecretKey, ConfigError> {
    let key = import_key(path)?;
    check_mode(path).map(|()| key)
}

pub(super) fn check_mode(path: &Path) -> Result<(), ConfigError> {
    if is_stdin(path) {
        return Ok(());
    }
    let metadata = fs::metadata(path).map_err(|e| ConfigError::io(path, e))?;
    let mode = metadata.permissions().mode() & 0o777;
    // A pipe, as of `<(command)`, keeps nothing that others could read later.
    if metadata.is_file() && mode & 0o007 != 0 {
        let is_own = metadata.uid() == rustix::process::geteuid().as_raw();
        let is_read_only = access(path, Access::WRITE_OK) == Err(Errno::ROFS);
        return Err(ConfigError::KeyExposed {
            path: path.to_owned(),
            mode,
            advice: advice(path, is_own && !is_read_only),
        });
    }
    Ok(())
}

/// How to close a key to other users. `chmod 600` would lock this user out of another's file.
fn advice(path: &Path, can_change: bool) -> String {
    if can_change {
        format!("run `chmod 600 {}`", path.display())
    } else {
        "give it mode 0440 and a group of this user, at the place that it comes from. In \
                  Kubernetes, set `defaultMode: 0440` for the secret and `fsGroup` for the pod"
            .to_owned()
    }
}

pub fn random_key() -> SecretKey {
    let mut seed = [0; 32];
    ledger::random::fill(&mut seed);
    SecretKey::from_seed(seed)
}

/// Writes a key to a new file that only its owner can read.
///
/// # Errors
/// If the file already exists, or cannot be written.
pub fn write_key(path: &Path, key: &SecretKey) -> Result<(), ConfigError> {
    write_secret(path, &hex::encode(key.seed()))
}

/// Reads the token from a file, or writes a random one to it.
pub(super) fn ensure_token(path: &Path) -> Result<String, ConfigError> {
    if let Some(token) = read_token(path) {
        return Ok(token);
    }
    let mut token = [0; 32];
    ledger::random::fill(&mut token);
    let token = hex::encode(token);
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            return Err(ConfigError::io(path, error));
        }
        _ => write_secret(path, &token)?,
    }
    Ok(token)
}

/// The token in a file, or `None` if it cannot be read or is empty.
pub(super) fn read_token(path: &Path) -> Option<String> {
    let text = read_text(path).ok()?;
    let token = text.trim();
    (!token.is_empty()).then(|| token.to_owned())
}

/// Creates a file for its owner alone. Its content and its name are durable when this returns.
pub(super) fn write_secret(path: &Path, secret: &str) -> Result<(), ConfigError> {
    let mut file = fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
        .map_err(|e| ConfigError::io(path, e))?;
    writeln!(file, "{secret}")
        .and_then(|()| file.sync_all())
        .map_err(|e| ConfigError::io(path, e))
        .and_then(|()| sync_name(path))
        // Half a secret would only keep the next attempt from writing it.
        .inspect_err(|_| drop(fs::remove_file(path)))
}

/// Makes it durable that a file was created, replaced or removed.
pub(super) fn sync_name(path: &Path) -> Result<(), ConfigError> {
    let folder = path.parent().filter(|one| !one.as_os_str().is_empty());
    Ok(fsync_dir(folder.unwrap_or(Path::new(".")))?)
}
