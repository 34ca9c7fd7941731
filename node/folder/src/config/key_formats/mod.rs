//! Reads a secret key as this program, OpenSSL or ssh-keygen wrote it. No error has any part of it.
//!
//! `docs/vectors/forms.json` has the verdicts that all readers share.

use super::error::KeyFormatError;
use base64::{
    Engine, alphabet,
    engine::{GeneralPurpose, general_purpose::NO_PAD},
};
use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};
use ledger::{keys::SecretKey, text::Identity};
use pkcs8::der::{Decode, Tagged, asn1::AnyRef};
use serde_json::Value;
use std::str::FromStr;

/// The object identifier of Ed25519 in DER, by RFC 8410.
const ED25519: [u8; 5] = [6, 3, 43, 101, 112];
/// The field in which `keys export --json` has the text of an encrypted key file.
const ENCRYPTED_FIELD: &str = "encrypted_key";
const PEM_BEGIN: &str = "-----BEGIN ";
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    NO_PAD.with_decode_allow_trailing_bits(true),
);
/// How the public forms of this program and of OpenSSH begin.
const PUBLIC_STARTS: [&str; 6] = [
    "tt1",
    "ttpub1",
    "ssh-",
    "ecdsa-",
    "sk-",
    "---- begin ssh2 public",
];

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const SEQUENCE: u8 = 0x30;
const ATTRIBUTES: u8 = 0xa0;
const PUBLIC_KEY: u8 = 0x81;
/// Older versions of the library ring wrap the public key once more.
const WRAPPED_PUBLIC_KEY: u8 = 0xa1;

type Parsed = Result<SecretKey, KeyFormatError>;

/// Reads a seed in hex, the document of `keys export --json`, PKCS #8 as PEM or DER, or OpenSSH's format.
pub fn parse_key(bytes: &[u8]) -> Parsed {
    if let Some(parsed) = from_der(bytes) {
        return parsed;
    }
    let text = text_of(bytes);
    match text.trim() {
        text if text.starts_with('{') => from_document(text),
        text if text.contains(PEM_BEGIN) => from_pem(text),
        text => from_hex(text),
    }
}

/// The secret keys that publishing these bytes would give away. A PEM file can have several.
pub fn keys_in(bytes: &[u8]) -> Vec<SecretKey> {
    match parse_key(bytes) {
        Err(KeyFormatError::Several) => pem_blocks(&text_of(bytes))
            .flat_map(|(label, body)| from_pem_block(label, body))
            .collect(),
        parsed => parsed.into_iter().collect(),
    }
}

/// The words around a key may be in any encoding. The shared verdicts also accept UTF-16 without a
/// byte order mark.
fn text_of(bytes: &[u8]) -> String {
    let unmarked = match bytes {
        [1..=0x7f, 0, ..] => UTF_16LE,
        [0, 1..=0x7f, ..] => UTF_16BE,
        _ => UTF_8,
    };
    let (text, _, _) = unmarked.decode(bytes);
    text.trim_start_matches('\u{feff}').to_owned()
}

fn from_hex(text: &str) -> Parsed {
    if let Ok(Identity::Bare(seed)) = Identity::parse(text) {
        return Ok(SecretKey::from_seed(seed));
    }
    let text = text.to_ascii_lowercase();
    if PUBLIC_STARTS.iter().any(|start| text.starts_with(start)) {
        Err(KeyFormatError::Public)
    } else {
        Err(KeyFormatError::Unknown)
    }
}

fn from_document(text: &str) -> Parsed {
    fn is_absent_or<T: FromStr + PartialEq>(field: Option<&Value>, wanted: &T) -> bool {
        field.is_none_or(|field| {
            let named = field.as_str().and_then(|text| text.parse::<T>().ok());
            named.as_ref() == Some(wanted)
        })
    }

    let document: Value = serde_json::from_str(text).map_err(|_| KeyFormatError::Damaged)?;
    let field = |name| document.get(name).filter(|value| !value.is_null());
    let key = match (field("seed"), field("public_key")) {
        (Some(Value::String(seed)), _) => from_hex(seed)?,
        (None, _) if field(ENCRYPTED_FIELD).is_some() => return Err(KeyFormatError::Encrypted),
        (None, Some(_)) => return Err(KeyFormatError::Public),
        _ => return Err(KeyFormatError::Unknown),
    };
    let key = match field("account").map(|account| account.as_str()?.parse().ok()) {
        Some(account) => key.for_account(account.ok_or(KeyFormatError::Damaged)?),
        None => key,
    };
    let matches = is_absent_or(field("public_key"), &key.public_key())
        && is_absent_or(field("address"), &key.address());
    matches.then_some(key).ok_or(KeyFormatError::Damaged)
}

/// The encrypted key file in a document of `keys export --json`.
pub(super) fn exported_file(bytes: &[u8]) -> Option<String> {
    let document: Value = serde_json::from_str(&text_of(bytes)).ok()?;
    Some(document.get(ENCRYPTED_FIELD)?.as_str()?.to_owned())
}

/// The label and the body of each block. A body ends at its first dash, which base64 does not have.
fn pem_blocks(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(PEM_BEGIN).skip(1).filter_map(|block| {
        let (label, rest) = block.split_once("-----")?;
        Some((label, rest.split('-').next()?))
    })
}

/// Reads the one secret key among the blocks. Certificates and descriptions may surround it.
fn from_pem(text: &str) -> Parsed {
    let mut secret = pem_blocks(text).filter(|(label, _)| label.ends_with("PRIVATE KEY"));
    let is_public = |label: &str| label.ends_with("PUBLIC KEY") || label.ends_with("CERTIFICATE");
    match (secret.next(), secret.next()) {
        (Some((label, body)), None) => from_pem_block(label, body),
        (Some(_), Some(_)) => Err(KeyFormatError::Several),
        _ if pem_blocks(text).any(|(label, _)| is_public(label)) => Err(KeyFormatError::Public),
        _ => Err(KeyFormatError::Unknown),
    }
}

fn from_pem_block(label: &str, body: &str) -> Parsed {
    let bytes = decode_body(body).ok_or(KeyFormatError::Damaged);
    match label {
        "PRIVATE KEY" => from_der(&bytes?).unwrap_or(Err(KeyFormatError::Damaged)),
        "OPENSSH PRIVATE KEY" => from_openssh(&bytes?),
        "ENCRYPTED PRIVATE KEY" => Err(KeyFormatError::Encrypted),
        _ => Err(KeyFormatError::Algorithm),
    }
}

/// Tools wrap at 64, 70 or 76 columns or not at all, and pasting adds spaces.
fn decode_body(body: &str) -> Option<Vec<u8>> {
    let digits: String = body.split_whitespace().collect();
    BASE64.decode(digits.trim_end_matches('=')).ok()
}

/// The content of the first PEM block with this label.
pub(super) fn decode_pem(bytes: &[u8], wanted: &str) -> Option<Vec<u8>> {
    let text = text_of(bytes);
    let (_, body) = pem_blocks(&text).find(|(label, _)| *label == wanted)?;
    decode_body(body)
}

/// Reads PKCS #8 of version 1 or 2 (RFC 5958). `None` if the bytes are no key in DER.
fn from_der(bytes: &[u8]) -> Option<Parsed> {
    let values = Vec::<AnyRef<'_>>::from_der(bytes).ok()?;
    let fields = values.iter().map(|any| (any.tag().octet(), any.value()));
    Some(match fields.collect::<Vec<_>>().as_slice() {
        [(SEQUENCE, _), (BIT_STRING, _)] => Err(KeyFormatError::Public),
        [(SEQUENCE, _), (OCTET_STRING, _)] => Err(KeyFormatError::Encrypted),
        [
            (INTEGER, version),
            (SEQUENCE, algorithm),
            (OCTET_STRING, secret),
            rest @ ..,
        ] => {
            if algorithm.starts_with(&ED25519) {
                from_pkcs8(version, secret, rest)
            } else {
                Err(KeyFormatError::Algorithm)
            }
        }
        _ => return None,
    })
}

fn from_pkcs8(version: &[u8], secret: &[u8], rest: &[(u8, &[u8])]) -> Parsed {
    let ([0 | 1], [OCTET_STRING, 32, seed @ ..]) = (version, secret) else {
        return Err(KeyFormatError::Damaged);
    };
    let seed = seed.try_into().map_err(|_| KeyFormatError::Damaged)?;
    let ([(ATTRIBUTES, _), rest @ ..] | rest) = rest;
    match rest {
        [] => Ok(SecretKey::from_seed(seed)),
        [
            (PUBLIC_KEY, [0, public_key @ ..])
            | (WRAPPED_PUBLIC_KEY, [BIT_STRING, 33, 0, public_key @ ..]),
        ] => with_public_key(seed, public_key),
        _ => Err(KeyFormatError::Damaged),
    }
}

fn from_openssh(bytes: &[u8]) -> Parsed {
    let key = ssh_key::PrivateKey::from_bytes(bytes).map_err(|error| match error {
        ssh_key::Error::AlgorithmUnknown | ssh_key::Error::AlgorithmUnsupported { .. } => {
            KeyFormatError::Algorithm
        }
        _ => KeyFormatError::Damaged,
    })?;
    if key.is_encrypted() {
        return Err(KeyFormatError::Encrypted);
    }
    let pair = key.key_data().ed25519().ok_or(KeyFormatError::Algorithm)?;
    with_public_key(pair.private.to_bytes(), &pair.public.0)
}

fn with_public_key(seed: [u8; 32], public_key: &[u8]) -> Parsed {
    let key = SecretKey::from_seed(seed);
    let matches = public_key == key.public_key().0;
    matches.then_some(key).ok_or(KeyFormatError::Damaged)
}

#[cfg(test)]
mod tests;
