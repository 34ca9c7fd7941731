//! Key files are built here from a test key, so that the repository has nothing that looks secret.

use super::*;
use ledger::test_chain::key;
use pkcs8::{LineEnding, der::pem::encode_string};
use ssh_key::{
    private::{Ed25519Keypair, Ed25519PrivateKey},
    public::Ed25519PublicKey,
};

/// What `openssl genpkey` writes. The last byte of the algorithm is 112 for Ed25519.
fn der(algorithm: u8) -> Vec<u8> {
    let head = [
        48, 46, 2, 1, 0, 48, 5, 6, 3, 43, 101, algorithm, 4, 34, 4, 32,
    ];
    [&head[..], &key(1).seed()].concat()
}

fn pem(label: &str, der: &[u8]) -> String {
    encode_string(label, LineEnding::LF, der).unwrap()
}

fn openssh(public: u8) -> String {
    let pair = Ed25519Keypair {
        public: Ed25519PublicKey(key(public).public_key().0),
        private: Ed25519PrivateKey::from_bytes(&key(1).seed()),
    };
    let text = ssh_key::PrivateKey::from(pair).to_openssh(LineEnding::LF);
    text.unwrap().to_string()
}

fn exported(public: u8) -> String {
    let (seed, public_key) = (hex::encode(key(1).seed()), key(public).public_key());
    serde_json::json!({"name": "a", "seed": seed, "public_key": public_key}).to_string()
}

#[test]
fn every_format_gives_the_same_key_however_it_was_saved() {
    let seed = hex::encode(key(1).seed());
    let prefixed = format!("0x{}", seed.to_uppercase());
    let mut files = vec![der(112)];
    for text in [
        seed,
        prefixed,
        exported(1),
        pem("PRIVATE KEY", &der(112)),
        openssh(1),
    ] {
        let windows = format!("\u{feff}{text}\n\n").replace('\n', " \r\n");
        files.push(windows.encode_utf16().flat_map(u16::to_le_bytes).collect());
        files.extend([windows, text.replace('\n', "\r"), text].map(String::into_bytes));
    }
    for file in files {
        assert_eq!(
            parse_key(&file).map(|key| key.seed()),
            Ok(key(1).seed()),
            "{file:?}"
        );
    }
}

#[test]
fn what_is_no_usable_key_is_refused_with_its_cause() {
    use KeyFormatError::{Algorithm, Damaged, Encrypted, Public, Unknown};
    let public_key = key(1).public_key();
    for (text, cause) in [
        ("ab".repeat(31), Unknown),
        (public_key.to_bech32(), Public),
        (format!(r#"{{"public_key": "{public_key}"}}"#), Public),
        ("ssh-ed25519 AAAA".to_owned(), Public),
        (pem("PUBLIC KEY", &public_key.0), Public),
        (pem("ENCRYPTED PRIVATE KEY", &der(112)), Encrypted),
        (pem("PRIVATE KEY", &der(110)), Algorithm),
        (pem("PRIVATE KEY", &der(112)[..40]), Damaged),
        (exported(2), Damaged),
        (openssh(2), Damaged),
    ] {
        assert_eq!(parse_key(text.as_bytes()).err(), Some(cause), "{text}");
    }
}
