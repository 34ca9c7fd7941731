//! Reads a secret key as this program, OpenSSL or ssh-keygen wrote it. No error has any part of it.

use super::{error::KeyFormatError, files::decode_text};
use ledger::{keys::SecretKey, text::Identity};
use pkcs8::{ObjectIdentifier, PrivateKeyInfo, SecretDocument};
use serde_json::Value;

/// Ed25519, by RFC 8410.
const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
/// In PKCS #8 the seed is an octet string of 32 bytes.
const SEED_HEAD: [u8; 2] = [4, 32];

type Parsed = Result<SecretKey, KeyFormatError>;

/// Reads a seed in hex, the document of `keys export --json`, PKCS #8 as PEM or DER, or OpenSSH's format.
pub fn parse_key(bytes: &[u8]) -> Parsed {
    if let Ok(info) = PrivateKeyInfo::try_from(bytes) {
        return from_pkcs8(&info);
    }
    let text = decode_text(bytes.to_vec()).map_err(|_| KeyFormatError::Unknown)?;
    match text.trim() {
        text if text.starts_with('{') => from_document(text),
        text if text.contains("-----BEGIN ") => from_pem(text),
        text if text.starts_with("ssh-") => Err(KeyFormatError::Public),
        text => from_hex(text),
    }
}

fn from_hex(text: &str) -> Parsed {
    match Identity::parse(text) {
        Ok(Identity::Bare(seed)) => Ok(SecretKey::from_seed(seed)),
        Ok(_) => Err(KeyFormatError::Public),
        Err(_) => Err(KeyFormatError::Unknown),
    }
}

fn from_document(text: &str) -> Parsed {
    let document: Value = serde_json::from_str(text).map_err(|_| KeyFormatError::Damaged)?;
    let field = |name| document.get(name).and_then(Value::as_str);
    match (field("seed"), field("public_key")) {
        (Some(seed), None) => from_hex(seed),
        (Some(seed), Some(public_key)) => from_hex(seed).and_then(|key| {
            let matches = public_key.parse() == Ok(key.public_key());
            matches.then_some(key).ok_or(KeyFormatError::Damaged)
        }),
        (None, Some(_)) => Err(KeyFormatError::Public),
        (None, None) => Err(KeyFormatError::Unknown),
    }
}

fn from_pem(text: &str) -> Parsed {
    // Pasting adds spaces and empty lines, and `openssl -text` adds a description.
    let mut lines = text
        .split(['\r', '\n'])
        .map(str::trim)
        .filter(|line| !line.is_empty());
    let begin = lines.find(|line| line.starts_with("-----BEGIN "));
    let label = begin
        .unwrap_or_default()
        .trim_matches('-')
        .trim_start_matches("BEGIN ");
    let body: Vec<&str> = lines
        .take_while(|line| !line.starts_with("-----"))
        .collect();
    let pem = format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        body.join("\n")
    );
    match label {
        "PRIVATE KEY" => {
            let (_, der) = SecretDocument::from_pem(&pem).map_err(|_| KeyFormatError::Damaged)?;
            from_pkcs8(&der.decode_msg().map_err(|_| KeyFormatError::Damaged)?)
        }
        "OPENSSH PRIVATE KEY" => from_openssh(&pem),
        "ENCRYPTED PRIVATE KEY" => Err(KeyFormatError::Encrypted),
        "PUBLIC KEY" | "CERTIFICATE" => Err(KeyFormatError::Public),
        _ => Err(KeyFormatError::Algorithm),
    }
}

fn from_pkcs8(info: &PrivateKeyInfo<'_>) -> Parsed {
    if info.algorithm.oid != ED25519 {
        return Err(KeyFormatError::Algorithm);
    }
    let seed = info
        .private_key
        .strip_prefix(&SEED_HEAD)
        .unwrap_or_default();
    let seed = seed.try_into().map_err(|_| KeyFormatError::Damaged)?;
    with_public_key(seed, info.public_key)
}

fn from_openssh(pem: &str) -> Parsed {
    let key = ssh_key::PrivateKey::from_openssh(pem).map_err(|error| match error {
        ssh_key::Error::AlgorithmUnknown | ssh_key::Error::AlgorithmUnsupported { .. } => {
            KeyFormatError::Algorithm
        }
        _ => KeyFormatError::Damaged,
    })?;
    if key.is_encrypted() {
        return Err(KeyFormatError::Encrypted);
    }
    let pair = key.key_data().ed25519().ok_or(KeyFormatError::Algorithm)?;
    with_public_key(pair.private.to_bytes(), Some(&pair.public.0))
}

fn with_public_key(seed: [u8; 32], public_key: Option<&[u8]>) -> Parsed {
    let key = SecretKey::from_seed(seed);
    let matches = public_key.is_none_or(|bytes| bytes == key.public_key().0);
    matches.then_some(key).ok_or(KeyFormatError::Damaged)
}

#[cfg(test)]
mod tests;
