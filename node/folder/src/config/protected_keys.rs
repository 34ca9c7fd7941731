//! Key files that need a passphrase or a device, and the account that a key signs for.
//!
//! A protected file has PKCS #8 with PBES2, which OpenSSL and most libraries open, or the URI of a
//! key in an HSM. A line before that has the public key, so that listing keys asks for nothing.

use super::{
    ConfigError, KeyFormatError,
    files::{is_stdin, read_bytes, read_text},
    hsm,
    key_formats::{decode_pem, exported_file, parse_key},
    keys::{KEY_BYTES_MAX, check_mode, sync_name, write_secret},
};
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    store::disk::{remove_file, write_atomic},
};
use pkcs8::{
    AlgorithmIdentifierRef, EncryptedPrivateKeyInfo, LineEnding, ObjectIdentifier, PrivateKeyInfo,
    pkcs5::{self, pbes2},
};
use std::{
    io,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

const ENCRYPTED: &str = "ENCRYPTED PRIVATE KEY";
const PUBLIC_KEY_LINE: &str = "Public key: ";
const ACCOUNT_LINE: &str = "Account: ";
const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
/// What OWASP advises for PBKDF2 with SHA-256. Scrypt of equal strength exceeds OpenSSL's limits.
const ITERATIONS: u32 = 600_000;

/// Gets the passphrase of a key file, or the PIN of its device.
pub type AskPassphrase<'a> = &'a dyn Fn(&Path) -> io::Result<Zeroizing<String>>;

/// The content of a key file of any kind.
pub struct KeyFile {
    path: PathBuf,
    bytes: Zeroizing<Vec<u8>>,
}

impl KeyFile {
    /// Reads a file, whoever else can read it.
    pub fn import(path: &Path) -> Result<Self, ConfigError> {
        let file = |bytes: Vec<u8>| Self {
            path: path.to_owned(),
            bytes: Zeroizing::new(exported_file(&bytes).map_or(bytes, String::into_bytes)),
        };
        match read_bytes(path, KEY_BYTES_MAX) {
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => Ok(file(Vec::new())),
            read => read.map(file).map_err(|e| ConfigError::io(path, e)),
        }
    }

    /// Like [`Self::import`], but refuses a key that is open to all users.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let file = Self::import(path)?;
        if file.is_protected() || parse_key(&file.bytes).is_ok() {
            check_mode(path)?;
        }
        Ok(file)
    }

    fn line(&self, start: &str) -> Option<&str> {
        let text = std::str::from_utf8(&self.bytes).ok()?;
        let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        lines.find(|line| line.starts_with(start))
    }

    /// The URI of the key, if a device has it.
    pub fn device_uri(&self) -> Option<&str> {
        self.line(hsm::SCHEME)
    }

    pub fn is_protected(&self) -> bool {
        self.device_uri().is_some() || decode_pem(&self.bytes, ENCRYPTED).is_some()
    }

    /// The public key and its account, without a passphrase. `None` if the file does not say.
    pub fn identity(&self) -> Result<Option<(PublicKey, Address)>, ConfigError> {
        let (key, account) = if self.is_protected() {
            (self.listed_key(), None)
        } else {
            let key = parse_key(&self.bytes).map_err(|why| self.malformed(why))?;
            (Some(key.public_key()), key.signs_for())
        };
        let account = self.account()?.or(account);
        Ok(key.map(|key| (key, account.unwrap_or_else(|| key.address()))))
    }

    /// The account that is noted beside the file, or else in a line of a protected file.
    fn account(&self) -> Result<Option<Address>, ConfigError> {
        let line = self.line(ACCOUNT_LINE).filter(|_| self.is_protected());
        // Files of other tools can have any words before the key.
        let text = line
            .and_then(|line| line.strip_prefix(ACCOUNT_LINE))
            .filter(|text| text.starts_with("tt1"));
        let listed = text
            .map(str::parse)
            .transpose()
            .map_err(|_| self.malformed(KeyFormatError::Damaged))?;
        Ok(linked_account(&self.path)?.or(listed))
    }

    /// Adds the account to the text of a protected key file.
    pub fn text_with_account(text: &str, account: &Address) -> String {
        format!("{ACCOUNT_LINE}{}\n{text}", account.to_bech32())
    }

    fn listed_key(&self) -> Option<PublicKey> {
        let line = self.line(PUBLIC_KEY_LINE)?;
        line.strip_prefix(PUBLIC_KEY_LINE)?.parse().ok()
    }

    pub fn open(&self, ask: AskPassphrase<'_>) -> Result<SecretKey, ConfigError> {
        let locked = |why: String| ConfigError::KeyLocked {
            path: self.path.clone(),
            why,
        };
        let passphrase = || ask(&self.path).map_err(|error| error.to_string());
        let key = match (self.device_uri(), decode_pem(&self.bytes, ENCRYPTED)) {
            (Some(uri), _) => hsm::open(uri, &passphrase).map_err(|error| match error {
                hsm::OpenError::Lasting(why) | hsm::OpenError::Refused(why) => locked(why),
                hsm::OpenError::Away(why) => ConfigError::DeviceAway {
                    path: self.path.clone(),
                    why,
                },
            })?,
            (None, Some(der)) => {
                let unsupported = || {
                    locked(format!(
                        "it is damaged, or its encryption is not supported: convert it with `openssl \
                         pkcs8 -topk8 -v2 aes-256-cbc -v2prf hmacWithSHA256 -in {} -out NEW_FILE`",
                        self.path.display()
                    ))
                };
                let info = EncryptedPrivateKeyInfo::try_from(der.as_slice()).ok();
                let info = info.filter(|info| info.encryption_algorithm.pbes2().is_some());
                let info = info.ok_or_else(unsupported)?;
                let plain = info.decrypt(passphrase().map_err(locked)?.as_bytes());
                let plain = plain.map_err(|error| match error {
                    pkcs8::Error::EncryptedPrivateKey(
                        pkcs5::Error::UnsupportedAlgorithm { .. }
                        | pkcs5::Error::AlgorithmParametersInvalid { .. },
                    ) => unsupported(),
                    _ => locked("the passphrase is wrong".into()),
                })?;
                parse_key(plain.as_bytes()).map_err(|why| self.malformed(why))?
            }
            (None, None) => parse_key(&self.bytes).map_err(|why| self.malformed(why))?,
        };
        if self.listed_key().is_some_and(|own| own != key.public_key()) {
            return Err(self.malformed(KeyFormatError::Damaged));
        }
        Ok(match self.account()? {
            Some(account) => key.for_account(account),
            None => key,
        })
    }

    fn malformed(&self, why: KeyFormatError) -> ConfigError {
        let path = self.path.clone();
        ConfigError::KeyMalformed { path, why }
    }
}

/// The text of a file that has this key under a passphrase.
pub fn encrypt_key(key: &SecretKey, passphrase: &str) -> io::Result<String> {
    let seed = Zeroizing::new(key.try_seed().ok_or(io::ErrorKind::Unsupported)?);
    let octets = Zeroizing::new([&[4, 32], seed.as_slice()].concat());
    let algorithm = AlgorithmIdentifierRef {
        oid: ED25519,
        parameters: None,
    };
    let mut salt = [0; 16];
    let mut iv = [0; 16];
    ledger::random::fill(&mut salt);
    ledger::random::fill(&mut iv);
    let encrypt = || -> pkcs8::Result<_> {
        let scheme = pbes2::Parameters::pbkdf2_sha256_aes256cbc(ITERATIONS, &salt, &iv)?;
        let info = PrivateKeyInfo::new(algorithm, &octets);
        let encrypted = info.encrypt_with_params(scheme, passphrase)?;
        Ok(encrypted.to_pem(ENCRYPTED, LineEnding::LF)?)
    };
    let pem = encrypt().map_err(|error| io::Error::other(error.to_string()))?;
    Ok(with_public_key(key, &pem))
}

/// The text of a protected key file.
pub fn with_public_key(key: &SecretKey, content: &str) -> String {
    let public_key = key.public_key().to_bech32();
    format!("{PUBLIC_KEY_LINE}{public_key}\n{}", content.trim_end())
}

/// Writes a new key file that only its owner can read, or with `replaces` takes the place of one.
pub fn write_key_text(path: &Path, text: &str, replaces: bool) -> Result<(), ConfigError> {
    if !replaces {
        return write_secret(path, text);
    }
    // A link must not be left pointing at the old form.
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let new = beside(&path, "new");
    remove_file(&new)?;
    write_secret(&new, text)?;
    ledger::store::disk::rename(&new, &path)?;
    sync_name(&path)
}

/// The file that says which account the key in `path` signs for.
pub fn account_link(path: &Path) -> PathBuf {
    beside(path, "account")
}

/// Notes beside a key file which account the key signs for. `None` stands for its own.
pub fn link_account(path: &Path, account: Option<Address>) -> Result<(), ConfigError> {
    let link = account_link(path);
    if let Some(account) = account {
        let line = format!("{}\n", account.to_bech32());
        return Ok(write_atomic(&link, line.as_bytes())?);
    }
    if link.is_symlink() || link.exists() {
        remove_file(&link)?;
        sync_name(&link)?;
    }
    Ok(())
}

fn linked_account(path: &Path) -> Result<Option<Address>, ConfigError> {
    let link = account_link(path);
    if is_stdin(path) || !link.exists() {
        return Ok(None);
    }
    let account = read_text(&link)?.trim().parse();
    account.map(Some).map_err(|_| ConfigError::Malformed {
        path: link,
        line: 1,
        message: "expected the address of an account".into(),
    })
}

/// No key has such a name, because it begins with a dot.
fn beside(path: &Path, ending: &str) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.{ending}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Other tools choose the length of the salt, and an imported file is stored as it is.
    #[test]
    fn a_file_with_a_long_salt_opens() {
        let seed = [7; 32];
        let octets = [&[4, 32], seed.as_slice()].concat();
        let algorithm = AlgorithmIdentifierRef {
            oid: ED25519,
            parameters: None,
        };
        let scheme = pbes2::Parameters::pbkdf2_sha256_aes256cbc(1_000, &[1; 64], &[2; 16]).unwrap();
        let info = PrivateKeyInfo::new(algorithm, &octets);
        let encrypted = info.encrypt_with_params(scheme, "secret").unwrap();
        let pem = encrypted.to_pem(ENCRYPTED, LineEnding::LF).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        std::fs::write(&path, pem.as_bytes()).unwrap();

        let file = KeyFile::import(&path).unwrap();
        let key = file.open(&|_| Ok("secret".to_owned().into())).unwrap();
        assert_eq!(key.try_seed(), Some(seed));
    }
}
