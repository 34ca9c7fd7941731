//! `tokens.json`: the hashes of the tokens with which apps use a node's API.
//!
//! A token has 256 random bits, so its hash is no secret and needs no salt.

use super::{
    ConfigError, NodeDir,
    files::{decode_text, read_bytes},
};
use ledger::{hash::Hash, store::disk::write_atomic};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    fmt, io,
    path::{Path, PathBuf},
};

pub const TOKENS_MAX: usize = 1000;
/// How each token begins, so that people and scanners can tell it from a key.
pub const TOKEN_PREFIX: &str = "tttok_";
const FILE_BYTES_MAX: u64 = 1 << 20;

/// What a token allows. Each scope includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TokenScope {
    Read,
    /// Also submits signed transactions.
    Send,
    /// Also changes the node.
    Admin,
}

impl fmt::Display for TokenScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct StoredToken {
    pub name: String,
    pub scope: TokenScope,
    pub sha256: Hash,
}

impl StoredToken {
    /// A random token, and what is stored of it.
    pub fn new(name: &str, scope: TokenScope) -> (String, Self) {
        let mut secret = [0; 32];
        ledger::random::fill(&mut secret);
        let token = format!("{TOKEN_PREFIX}{}", hex::encode(secret));
        let stored = Self {
            name: name.into(),
            scope,
            sha256: hash_token(&token),
        };
        (token, stored)
    }
}

pub fn hash_token(token: &str) -> Hash {
    Hash(Sha256::digest(token).into())
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TokensFile {
    tokens: Vec<StoredToken>,
}

/// None if there is no file.
pub fn read_tokens(path: &Path) -> Result<Vec<StoredToken>, ConfigError> {
    let text = match read_bytes(path, FILE_BYTES_MAX).and_then(decode_text) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        text => text.map_err(|error| ConfigError::io(path, error))?,
    };
    // The message of serde would quote a token that somebody has pasted into the file.
    let file = serde_json::from_str(&text).map_err(|error| ConfigError::Malformed {
        path: path.to_owned(),
        line: error.line(),
        message: "expected `tokens`, each with `name`, `scope` and `sha256`".into(),
    });
    file.map(|TokensFile { tokens }| tokens)
}

impl NodeDir {
    pub fn tokens_file(&self) -> PathBuf {
        self.path().join("tokens.json")
    }

    /// Replaces the file. A running node notices that with the next request.
    pub fn write_tokens(&self, tokens: Vec<StoredToken>) -> Result<(), ConfigError> {
        let path = self.tokens_file();
        let text = serde_json::to_string_pretty(&TokensFile { tokens })
            .map_err(|error| ConfigError::io(&path, io::Error::other(error)))?;
        Ok(write_atomic(&path, (text + "\n").as_bytes())?)
    }
}
